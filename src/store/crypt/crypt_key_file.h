// The file data.key: the data key of a directory, wrapped by the master key.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/crypt/crypt.h"

enum store_crypt_key_file_size {
    STORE_CRYPT_KEY_FILE_RECORD_SIZE = 88,
    STORE_CRYPT_KEY_FILE_SIZE = 4096 + STORE_CRYPT_KEY_FILE_RECORD_SIZE,
    STORE_CRYPT_MASTER_SIZE_MAX = 65536,
    STORE_CRYPT_MASTER_SIZE_STRONG = 32, /* a shorter master key gets a warning */
};

/* These numbers are stored. */
enum store_crypt_phase {
    STORE_CRYPT_ENCRYPTED = 1,
    STORE_CRYPT_ENCRYPT_COPY = 2,   /* files with the suffix .converted are encrypted */
    STORE_CRYPT_ENCRYPT_RENAME = 3, /* all files are encrypted */
    STORE_CRYPT_DECRYPT_COPY = 4,   /* files without the suffix are encrypted */
    STORE_CRYPT_DECRYPT_RENAME = 5, /* no file is encrypted */
};
enum store_crypt_wrap { STORE_CRYPT_WRAP_AES = 0, STORE_CRYPT_WRAP_CHACHA = 1 };

/* Identifies a key without revealing it: 16 hexadecimal digits. */
struct store_crypt_fingerprint {
    char text[17];
};

struct store_crypt_key_file {
    enum store_crypt_phase phase;
    enum store_crypt_wrap wrap;
    uint32_t log_count;                         /* directories in logs/ when a conversion began */
    struct store_crypt_fingerprint fingerprint; /* of the master key */
    bool has_damaged_copy;
    uint8_t record[STORE_CRYPT_KEY_FILE_RECORD_SIZE];
};

/* The text is empty if memory ran out. */
struct store_crypt_fingerprint store_crypt_key_file_fingerprint(struct slice key);
/* Returns the master key in the contents of a key file or the output of a key command. A byte order
 * mark and the white space after a key that is text do not belong to it. */
struct slice store_crypt_key_file_master(struct slice contents);
/* Parses the contents of data.key. Returns false if both copies are damaged. */
NODISCARD bool store_crypt_key_file_parse(struct slice bytes, struct store_crypt_key_file *out);
/* Returns false if master is not the key that wrapped the data key. */
NODISCARD bool store_crypt_key_file_unwrap(const struct store_crypt_key_file *file,
                                           struct slice master,
                                           uint8_t out_key[STORE_CRYPT_KEY_SIZE]);
/* Wraps the data key together with file's phase, wrap and log_count, and updates its other fields.
 * Returns false if out of memory. */
NODISCARD bool store_crypt_key_file_wrap(struct store_crypt_key_file *file, struct os *os,
                                         struct slice master,
                                         const uint8_t key[STORE_CRYPT_KEY_SIZE]);
/* Produces the contents of data.key. */
void store_crypt_key_file_put(const struct store_crypt_key_file *file,
                              uint8_t out[STORE_CRYPT_KEY_FILE_SIZE]);
