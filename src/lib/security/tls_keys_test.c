// Reads PKCS#12 trust stores with and without a MAC and a password.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <openssl/pkcs12.h>

#include "lib/security/tls_keys.h"

static X509 *certificate_new(void)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    X509 *certificate = X509_new();
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 60);
    assert_int_equal(X509_set_pubkey(certificate, key), 1);
    assert_true(X509_sign(certificate, key, EVP_sha256()) > 0);
    EVP_PKEY_free(key);
    return certificate;
}

static void test_trust_stores(void **state)
{
    static const struct {
        const char *written; /* NULL if the store is not encrypted */
        bool has_mac;
        const char *given;
        const char *words; /* expected error; NULL for success */
    } cases[] = {
        {NULL, false, NULL, NULL},
        {NULL, false, "unused", NULL},
        {"secret", false, "secret", NULL},
        {"secret", false, NULL, "it needs a password"},
        {"secret", false, "wrong", "wrong password"},
        {"", true, NULL, NULL},
        {"secret", true, "secret", NULL},
        {"secret", true, NULL, "it needs a password"},
        {"secret", true, "wrong", "wrong password"},
    };
    X509 *certificate = certificate_new();
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        uint8_t *bytes = NULL;
        struct tls_keys keys;
        struct diag diag = {0};
        PKCS12 *store = PKCS12_create(cases[i].written, NULL, NULL, certificate, NULL, -1,
                                      cases[i].written ? 0 : -1, 1, cases[i].has_mac ? 1 : -1, 0);
        int size = i2d_PKCS12(store, &bytes);
        assert_true(size > 0);
        const struct security_tls_key from = {.name = "trust.p12",
                                              .certificates = slice_make(bytes, (size_t)size),
                                              .password = cases[i].given};
        enum err err = security_tls_keys_read(&from, false, &keys, &diag);
        if (cases[i].words ? !err || !strstr(diag.text, cases[i].words) : err != ERR_OK)
            fail_msg("case %zu: %s", i, diag.text);
        if (!err)
            assert_int_equal(X509_cmp(sk_X509_value(keys.certificates, 0), certificate), 0);
        security_tls_keys_free(&keys);
        OPENSSL_free(bytes);
        PKCS12_free(store);
    }
    X509_free(certificate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_trust_stores)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
