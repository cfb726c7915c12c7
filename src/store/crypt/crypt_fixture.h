// Lets a test of the simulated disk run with encryption: LEAT_TEST_ENCRYPTED=1 selects it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdlib.h>

#include "store/crypt/crypt.h"

static inline bool store_crypt_fixture_is_on(void)
{
    return getenv("LEAT_TEST_ENCRYPTED") != NULL;
}

/* Returns the table for the test: os, or one that encrypts the data directory dir. Free *out_crypt,
 * which may be NULL, with store_crypt_free(). */
static inline struct os *store_crypt_fixture_os(struct os *os, const char *dir,
                                                struct store_crypt **out_crypt)
{
    static const uint8_t key[STORE_CRYPT_KEY_SIZE] = "the data key of the unit tests";
    *out_crypt = NULL;
    if (!store_crypt_fixture_is_on())
        return os;
    *out_crypt = store_crypt_new(os, dir, key);
    CHECK(*out_crypt);
    return store_crypt_os(*out_crypt);
}
