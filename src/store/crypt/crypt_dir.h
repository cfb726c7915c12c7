// Opens a data directory with its master key: creates, converts and rotates as the keys demand.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/log.h"
#include "store/crypt/crypt_key_file.h"

struct store_crypt_dir {
    struct os *os;
    const char *path;
    struct logger *logger; /* may be NULL */
    struct slice key;      /* the master key; empty if none is configured */
    struct slice previous_key;
    enum store_crypt_wrap wrap;
    /* Called before a conversion begins, with the table that reads the directory as it is. It must
     * fail if the directory is not a complete data directory. May be NULL. */
    enum err (*verify)(void *arg, struct os *os, struct diag *diag);
    void *arg;
};

/* Call this before the store opens. With a key, it encrypts a directory that is plain, resumes an
 * interrupted encryption, and replaces previous_key with key. *out is NULL for a plain directory
 * without a key. A wrong or missing key gives ERR_ACCESS and changes nothing. */
enum err store_crypt_dir_open(const struct store_crypt_dir *dir, struct store_crypt **out,
                              struct diag *diag);
/* Converts an encrypted directory to a plain one, or resumes that. */
enum err store_crypt_dir_decrypt(const struct store_crypt_dir *dir, struct diag *diag);
/* Replaces previous_key with key while this process has the store open. Does nothing if key is
 * already in use. */
enum err store_crypt_dir_rotate(const struct store_crypt_dir *dir, struct diag *diag);
