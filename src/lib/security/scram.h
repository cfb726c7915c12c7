// The server side of SCRAM-SHA-256 and -512 (RFC 5802, 7677), without I/O or randomness.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

/* The values match Kafka's requests and metadata records. */
enum security_scram_hash { SECURITY_SCRAM_SHA_256 = 1, SECURITY_SCRAM_SHA_512 = 2 };

enum security_scram_limit {
    SECURITY_SCRAM_KEY_MAX = 64, /* size of a SHA-512 key */
    SECURITY_SCRAM_SALT_MAX = 128,
    SECURITY_SCRAM_ITERATIONS_MIN = 4096,
    SECURITY_SCRAM_ITERATIONS_MAX = 16384,
    /* limit on each client message and on the server's first message */
    SECURITY_SCRAM_MESSAGE_MAX = 2048,
    SECURITY_SCRAM_NONCE_SIZE = 24, /* the server's part of the nonce */
};

/* The stored form of a password, which is not enough to log in. */
struct security_scram_keys {
    enum security_scram_hash hash;
    int32_t iterations;
    size_t salt_size;
    uint8_t salt[SECURITY_SCRAM_SALT_MAX];
    uint8_t stored_key[SECURITY_SCRAM_KEY_MAX];
    uint8_t server_key[SECURITY_SCRAM_KEY_MAX];
};

/* Returns the size of each key in bytes. */
size_t security_scram_key_size(enum security_scram_hash hash);
/* Derives both keys using the hash, salt and iterations already set. Takes milliseconds, so run it
 * on a worker thread. Returns false if OpenSSL is out of memory. */
NODISCARD bool security_scram_derive(struct security_scram_keys *keys, struct slice password);
/* Like security_scram_derive(), but starts from the salted password that AlterUserScramCredentials
 * sends, and is therefore fast. */
NODISCARD bool security_scram_derive_salted(struct security_scram_keys *keys, struct slice salted);
/* Verifies a password against keys. Takes milliseconds, so run it on a worker thread. */
bool security_scram_check(const struct security_scram_keys *keys, struct slice password);
/* Derives a salt in the format of Kafka's tools from secret and name, and sets the minimum
 * iterations. The result is deterministic, so clients cannot distinguish unknown from known
 * users. */
NODISCARD bool security_scram_salt(struct security_scram_keys *keys, struct slice secret,
                                   struct slice name);

/* One exchange: call security_scram_first(), security_scram_offer() and security_scram_final() in
 * this order. */
struct security_scram {
    /* size of the first part of `text`: the client's first message without its header */
    size_t first_size;
    size_t size;     /* size of `text`: that part, a comma and the server's first message */
    size_t nonce_at; /* offset of the combined nonce in text */
    size_t nonce_size;
    size_t name_size;
    /* Set this before the first message if the protocol has already named the user, as PostgreSQL's
     * does. The message's name is then ignored, and the client may announce channel binding. */
    struct slice user;
    bool is_token; /* the name is a delegation token's id */
    uint8_t name[SECURITY_SCRAM_MESSAGE_MAX];
    uint8_t text[2 * SECURITY_SCRAM_MESSAGE_MAX];
    uint8_t reply[8 + SECURITY_SCRAM_KEY_MAX * 2];
    size_t reply_size;
};

/* Parses the client's first message and sets name to the user to look up. Returns false if it is
 * malformed or requests channel binding or a different authorization identity. */
NODISCARD bool security_scram_first(struct security_scram *scram, struct slice message);
/* Returns the server's first message. nonce is SECURITY_SCRAM_NONCE_SIZE printable bytes, fresh for
 * each login. */
struct slice security_scram_offer(struct security_scram *scram,
                                  const struct security_scram_keys *keys, const uint8_t *nonce);
/* Verifies the client's final message and, on success, stores the server's final message in
 * scram. */
NODISCARD bool security_scram_final(struct security_scram *scram,
                                    const struct security_scram_keys *keys, struct slice message);
