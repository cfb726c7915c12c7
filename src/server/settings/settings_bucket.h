// The block 'bucket' and its Kafka properties.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Returns ERR_NOT_FOUND if the pair is neither the block nor one of its properties. */
enum err server_settings_bucket(struct server_settings *settings, const struct conf_pair *pair,
                                struct diag *diag);
/* Adds Amazon's environment variables, reads the key file, and checks the result. */
enum err server_settings_bucket_finish(struct server_settings *settings,
                                       const struct conf_source *source, struct diag *diag);
