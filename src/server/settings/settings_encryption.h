// Settings of encryption at rest: where the master key and the previous one come from.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Each returns ERR_NOT_FOUND for a key that it does not know. The first takes the top-level block
 * 'encryption' and Kafka's properties leat.encryption.*; the second takes a pair of the block
 * 'jetstream'. */
enum err server_settings_encryption(struct server_settings *settings, const struct conf_pair *pair,
                                    struct diag *diag);
enum err server_settings_encryption_jetstream(struct server_settings *settings,
                                              const struct conf_pair *pair, struct diag *diag);
