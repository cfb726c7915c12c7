// The setting of field masking: the file with the secret of hash rules.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Applies the block 'masking' or the property leat.masking.hash.key.file. Returns ERR_NOT_FOUND
 * for any other pair. */
enum err server_settings_masking(struct server_settings *settings, const struct conf_pair *pair,
                                 struct diag *diag);
/* Reads the key, if a file is set. */
enum err server_settings_masking_finish(struct server_settings *settings,
                                        const struct conf_source *source, struct diag *diag);
