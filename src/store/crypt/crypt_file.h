// One open encrypted file, read and written at any position.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>

#include "lib/os/mutex.h"
#include "lib/os/os.h"
#include "store/crypt/crypt_cipher.h"

/* Orders the changes of a file. All descriptors of a file share one, and so may other files. */
struct store_crypt_file_lock {
    struct os_mutex mutex;
    _Atomic uint64_t change_count; /* odd during a change */
};

struct store_crypt_file {
    struct os *os; /* holds the ciphertext */
    int fd;
    bool is_uncached;
    const EVP_CIPHER *xts;
    uint8_t key[STORE_CRYPT_FILE_KEY_SIZE];
    struct store_crypt_file_lock *lock;
};

/* Convert between the size of the contents and the size on disk. */
uint64_t store_crypt_file_stored_size(uint64_t size);
uint64_t store_crypt_file_plain_size(uint64_t stored_size);

/* These behave like the functions of the os table, on any thread. */
ssize_t store_crypt_file_read(const struct store_crypt_file *file, void *data, size_t size,
                              uint64_t offset);
ssize_t store_crypt_file_write(const struct store_crypt_file *file, const struct iovec *parts,
                               int count, uint64_t offset);
int store_crypt_file_truncate(const struct store_crypt_file *file, uint64_t size);
