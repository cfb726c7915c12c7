// Caches the OCSP responses for the server's certificates in the data directory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"

/* Copies the response and writes it in the background. If that fails, the next start fetches it
 * again. */
void server_staple_file_write(struct core *core, const char *data_dir, size_t listener,
                              struct slice response);
/* Reads the cached response into memory (SECURITY_OCSP_SIZE_MAX bytes); returns null if there is
 * none. Call before clients are admitted. */
struct slice server_staple_file_read(struct core *core, const char *data_dir, size_t listener,
                                     uint8_t *memory);
