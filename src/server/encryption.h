// Fetches the master keys that the settings name, and applies them to the data directory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/server.h"
#include "store/crypt/crypt.h"

/* All functions block. options.os is the table without encryption. */
struct server_encryption {
    struct server_options options;
    const char *credentials_dir; /* systemd's CREDENTIALS_DIRECTORY; may be NULL */
};

/* Converts the directory if it is plain. *out is NULL if no key is configured or needed. */
enum err server_encryption_open(const struct server_encryption *encryption,
                                struct store_crypt **out, struct diag *diag);
enum err server_encryption_decrypt(const struct server_encryption *encryption, struct diag *diag);
/* Applies the keys of reloaded settings to the open directory, and logs the result. */
void server_encryption_reload(const struct server_encryption *encryption,
                              const struct server_settings *settings, bool is_encrypted);
/* Fails if a key cannot be read. Key commands are not run, and credentials are not read. */
enum err server_encryption_check(struct os *os, const struct server_settings *settings,
                                 struct diag *diag);
