// The block 'endpoints': the addresses to which sinks may send.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Reads the block and its files of secrets, after the rest of the configuration. */
enum err server_settings_endpoints_finish(struct server_settings *settings,
                                          const struct conf_source *source, struct diag *diag);
/* Notes the block. Returns ERR_NOT_FOUND for any other pair. */
enum err server_settings_endpoints(struct server_settings *settings, const struct conf_pair *pair,
                                   struct diag *diag);
