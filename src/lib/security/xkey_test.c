// Tests that a message encrypted by the NATS library decrypts, and that modified messages do not.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/xkey.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "lib/base/base64.h"

#define PUBLIC "XBQFU4S5FJFN73VRUKPBP3OWEHA3OWJ65DG3YRFMNRFLNYXYAXJDZ6RI"
#define TEXT   SLICE_LITERAL("hello curve")

/* TEXT, encrypted by the secret key a0 a1 a2 ... for PUBLIC, which is also the public key of a1 a1
 * a2 ... */
#define SEALED                                                                                     \
    SLICE_LITERAL("eGt2MW4fOLL69e1sEf8xCbmxCO4gRyXkUZRRyO43qiEtXKpgiGgOl4OkrEmymnSFHE8SZTN4bQ==")

static void make_secret(uint8_t first, uint8_t out[SECURITY_NKEY_BYTES])
{
    out[0] = first;
    for (size_t i = 1; i < SECURITY_NKEY_BYTES; i++)
        out[i] = (uint8_t)(0xa0 + i);
}

static void test_vectors(void **state)
{
    uint8_t secret[SECURITY_NKEY_BYTES], key[SECURITY_NKEY_BYTES], sealed[128], again[128],
        out[128];
    char text[SECURITY_NKEY_TEXT_SIZE];
    size_t size, out_size;
    make_secret(0xa1, secret);
    security_xkey_public(secret, key);
    security_nkey_encode(SECURITY_NKEY_CURVE, key, text);
    assert_memory_equal(text, PUBLIC, sizeof(text));
    assert_true(base64_read(SEALED, BASE64_PADDED, sealed, &size));
    assert_true(security_xkey_open(secret, key, slice_make(sealed, size), out, &out_size));
    assert_true(slice_equal(slice_make(out, out_size), TEXT));
    make_secret(0xa0, secret);
    assert_true(security_xkey_seal(secret, key, sealed + 4, TEXT, again));
    assert_int_equal(size, TEXT.size + SECURITY_XKEY_OVERHEAD);
    assert_memory_equal(again, sealed, size);
}

static void test_others(void **state)
{
    uint8_t secret[SECURITY_NKEY_BYTES], key[SECURITY_NKEY_BYTES], sealed[128], out[128];
    size_t size, out_size;
    make_secret(0xa1, secret);
    security_xkey_public(secret, key);
    assert_true(base64_read(SEALED, BASE64_PADDED, sealed, &size));
    for (size_t i = 0; i < size; i++) {
        assert_false(security_xkey_open(secret, key, slice_make(sealed, i), out, &out_size));
        sealed[i] ^= 1;
        assert_false(security_xkey_open(secret, key, slice_make(sealed, size), out, &out_size));
        sealed[i] ^= 1;
    }
    make_secret(0xb1, secret);
    assert_false(security_xkey_open(secret, key, slice_make(sealed, size), out, &out_size));
    memset(key, 0, sizeof(key));
    assert_false(security_xkey_seal(secret, key, sealed + 4, TEXT, out));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_vectors),
        cmocka_unit_test(test_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
