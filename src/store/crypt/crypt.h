// An os table that encrypts the files of one data directory, and passes everything else on.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

#define STORE_CRYPT_KEY_SIZE 32

struct store_crypt;

/* Wraps inner. Paths of encrypted files must begin with dir, spelled exactly so. The data key is
 * copied. Returns NULL if out of memory. */
struct store_crypt *store_crypt_new(struct os *inner, const char *dir,
                                    const uint8_t key[STORE_CRYPT_KEY_SIZE]);
/* Erases the keys. crypt may be NULL. */
void store_crypt_free(struct store_crypt *crypt);
/* In this table an encrypted file is never cached for pread_cached, and sendfile must not be used
 * on it. */
struct os *store_crypt_os(struct store_crypt *crypt);
/* Returns true if os came from store_crypt_os(). */
bool store_crypt_is_on(const struct os *os);
/* Returns the size on disk of a file with size bytes of contents. path is relative to the data
 * directory. */
uint64_t store_crypt_stored_size(const struct os *os, const char *path, uint64_t size);
