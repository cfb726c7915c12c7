// The client side of SCRAM-SHA-256 and -512.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/scram.h"

struct security_scram_client {
    enum security_scram_hash hash;
    struct slice password; /* must outlive the exchange */
    size_t nonce_at;       /* offset in text */
    size_t nonce_size;
    size_t size; /* bytes of text, which both sides sign */
    uint8_t text[4 * SECURITY_SCRAM_MESSAGE_MAX];
    uint8_t message[SECURITY_SCRAM_MESSAGE_MAX];
    uint8_t signature[SECURITY_SCRAM_KEY_MAX]; /* the expected server signature */
};

struct security_scram_login {
    enum security_scram_hash hash;
    struct slice name;
    struct slice password;
    struct slice nonce; /* printable, without commas, fresh for each login */
};

/* Returns the first message, valid until the next call, or null if name or nonce is too long. */
struct slice security_scram_client_first(struct security_scram_client *client,
                                         const struct security_scram_login *login);
/* Returns the final message in reply to the server's first, or null if that is malformed or demands
 * too many iterations. Takes milliseconds. */
struct slice security_scram_client_final(struct security_scram_client *client, struct slice offer);
/* Verifies the server's signature, which proves that the server has the user's keys. */
bool security_scram_client_verify(const struct security_scram_client *client, struct slice reply);
