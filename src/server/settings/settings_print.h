// Prints every setting with its value and origin (leatd --check).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Writes one line per setting (name, value, origin), then the ignored settings with reasons.
 * Passwords and tokens are omitted. out->failed is set if out of memory. */
void server_settings_print(const struct server_settings *settings, struct text *out);
