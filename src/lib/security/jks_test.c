// Reads stores that Java's keytool wrote, with right and wrong passwords and with damage.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include "lib/security/jks.h"

#include <cmocka.h>
#include <openssl/provider.h>

#define KEYSTORE   SOURCES "fuzz/corpus/security_jks/keystore.jks"
#define TRUSTSTORE SOURCES "fuzz/corpus/security_jks/truststore.jks"
#define JAVA_8     SOURCES "test/kafka/stores/java8.p12"

enum { SAMPLE_SIZE_MAX = 4096 };

static struct slice sample(const char *path, uint8_t *bytes)
{
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    size_t size = fread(bytes, 1, SAMPLE_SIZE_MAX, file);
    assert_int_equal(fclose(file), 0);
    return slice_make(bytes, size);
}

static void test_passwords(void **state)
{
    static const struct {
        const char *path, *password, *key_password;
        const char *words; /* the expected error; NULL for success */
        int count;
        bool wants_key;
    } cases[] = {
        {KEYSTORE, "store-secret", "key-secret", NULL, 2, true},
        {KEYSTORE, "store-secret", NULL, "wrong password for the private key", 0, true},
        {KEYSTORE, "wrong", "key-secret", "wrong password, or", 0, true},
        {KEYSTORE, NULL, NULL, "it needs a password", 0, true},
        {KEYSTORE, "store-secret", NULL, NULL, 2, false},
        {TRUSTSTORE, "trust-sécret", NULL, NULL, 1, false},
        {TRUSTSTORE, NULL, NULL, NULL, 1, false},
        {TRUSTSTORE, "trust-secret", NULL, "wrong password, or", 0, false},
        {TRUSTSTORE, NULL, NULL, "it holds no private key", 0, true},
        {JAVA_8, "store-secret", NULL, NULL, 2, true},
        {JAVA_8, "wrong", NULL, "wrong password", 0, true},
    };
    uint8_t bytes[SAMPLE_SIZE_MAX];
    int had_legacy = OSSL_PROVIDER_available(NULL, "legacy");
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct security_tls_key from = {.name = "store",
                                        .certificates = sample(cases[i].path, bytes),
                                        .password = cases[i].password,
                                        .key_password = cases[i].key_password};
        struct tls_keys keys;
        struct diag diag = {""};
        enum err err = security_tls_keys_read(&from, cases[i].wants_key, &keys, &diag);
        if (cases[i].words ? err != ERR_INVALID || !strstr(diag.text, cases[i].words)
                           : err != ERR_OK)
            fail_msg("case %zu: %s", i, diag.text);
        if (!err)
            assert_int_equal(sk_X509_num(keys.certificates), cases[i].count);
        security_tls_keys_free(&keys);
    }
    assert_int_equal(OSSL_PROVIDER_available(NULL, "legacy"), had_legacy);
}

static void test_truncation(void **state)
{
    uint8_t bytes[SAMPLE_SIZE_MAX];
    struct security_tls_key from = {.name = "store", .certificates = sample(KEYSTORE, bytes)};
    while (from.certificates.size-- > 4) {
        struct tls_keys keys;
        struct diag diag = {""};
        assert_int_equal(security_tls_keys_read(&from, false, &keys, &diag), ERR_INVALID);
        security_tls_keys_free(&keys);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_passwords),
                                       cmocka_unit_test(test_truncation)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
