// Tests SCRAM with an exchange recorded from Apache Kafka, key derivation and invalid messages.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/base/base64.h"
#include "lib/security/scram_client.h"
#include "lib/security/scram_fixture.h"

/* User dave with the password dave-s on Apache Kafka 4.3. */
#define CLIENT_NONCE "fyko+d2lbbFgONRv9qkxdawL"
#define SERVER_NONCE "11gr7l2qkmbpjijdl7o3rgg5iu"
#define SALT         "1g163sb0ovb4t0d97cp13nkg6e"

static struct security_scram_keys dave(void)
{
    struct security_scram_keys keys = {.hash = SECURITY_SCRAM_SHA_256, .iterations = 4096};
    keys.salt_size = strlen(SALT);
    memcpy(keys.salt, SALT, strlen(SALT));
    assert_true(security_scram_derive(&keys, SLICE_LITERAL("dave-s")));
    return keys;
}

static void test_keys(void **state)
{
    struct security_scram_keys keys = dave();
    uint8_t text[64];
    size_t size = base64_write(slice_make(keys.stored_key, 32), BASE64_PADDED, text);
    assert_true(
        slice_equal_text(slice_make(text, size), "PHNCzdyEe1kRDkaOegtwt31+j2uuufgZ46s316z28R8="));
    size = base64_write(slice_make(keys.server_key, 32), BASE64_PADDED, text);
    assert_true(
        slice_equal_text(slice_make(text, size), "2U/qlMTRCbNRFrq4yUCZu5U5iL4/YKvRubVK3P/q2M0="));
    assert_true(security_scram_check(&keys, SLICE_LITERAL("dave-s")));
    assert_false(security_scram_check(&keys, SLICE_LITERAL("dave-t")));
    assert_false(security_scram_check(&keys, SLICE_LITERAL("")));
}

/* Kafka's server nonce has a different length than Leat's. */
static void recorded(struct security_scram *scram)
{
    static const char server_first[] =
        ",r=" CLIENT_NONCE SERVER_NONCE ",s=MWcxNjNzYjBvdmI0dDBkOTdjcDEzbmtnNmU=,i=4096";
    assert_true(security_scram_first(scram, SLICE_LITERAL("n,,n=dave,r=" CLIENT_NONCE)));
    assert_true(slice_equal_text(slice_make(scram->name, scram->name_size), "dave"));
    memcpy(scram->text + scram->first_size, server_first, strlen(server_first));
    scram->nonce_at = scram->first_size + 3;
    scram->nonce_size = strlen(CLIENT_NONCE SERVER_NONCE);
    scram->size = scram->first_size + strlen(server_first);
}

static void test_recorded(void **state)
{
    static struct security_scram scram;
    struct security_scram_keys keys = dave();
    recorded(&scram);
    assert_true(
        security_scram_final(&scram, &keys,
                             SLICE_LITERAL("c=biws,r=" CLIENT_NONCE SERVER_NONCE
                                           ",p=GEg/FrLvomUpRvcUkAANSfylrVmFu9pKo7THhxgbL/E=")));
    assert_true(slice_equal_text(slice_make(scram.reply, scram.reply_size),
                                 "v=/NoQgCqZKT1qeApXQ6W16J+dXK/TlLwCpAkEwodhS7U="));
    /* the proof of another password; a foreign nonce (CVE-2024-56128) */
    assert_false(
        security_scram_final(&scram, &keys,
                             SLICE_LITERAL("c=biws,r=" CLIENT_NONCE SERVER_NONCE
                                           ",p=HEg/FrLvomUpRvcUkAANSfylrVmFu9pKo7THhxgbL/E=")));
    assert_false(
        security_scram_final(&scram, &keys,
                             SLICE_LITERAL("c=biws,r=" CLIENT_NONCE "xxxx"
                                           ",p=GEg/FrLvomUpRvcUkAANSfylrVmFu9pKo7THhxgbL/E=")));
}

static void exchange(enum security_scram_hash hash)
{
    static struct security_scram scram;
    uint8_t twice[256];
    struct security_scram_keys keys = {.hash = hash};
    assert_true(security_scram_salt(&keys, SLICE_LITERAL("secret"), SLICE_LITERAL("a,b")));
    assert_true(security_scram_derive(&keys, SLICE_LITERAL("pw")));
    assert_true(security_scram_first(&scram, SLICE_LITERAL("n,a=a=2Cb,n=a=2Cb,r=abc,x=1")));
    assert_true(slice_equal_text(slice_make(scram.name, scram.name_size), "a,b"));
    struct slice offer =
        security_scram_offer(&scram, &keys, (const uint8_t *)"0123456789abcdefghijklmn");
    assert_memory_equal(offer.data, "r=abc0123456789abcdefghijklmn,s=", 32);
    struct slice nonce = slice_make(scram.text + scram.nonce_at, scram.nonce_size);
    assert_true(security_scram_final(&scram, &keys, scram_prove(&scram, &keys, "pw", nonce)));
    assert_false(security_scram_final(&scram, &keys, scram_prove(&scram, &keys, "px", nonce)));
    /* librdkafka before 2.6.1 */
    memcpy(twice, "abc", 3);
    memcpy(twice + 3, nonce.data, nonce.size);
    assert_true(security_scram_final(
        &scram, &keys, scram_prove(&scram, &keys, "pw", slice_make(twice, nonce.size + 3))));
    assert_false(security_scram_final(
        &scram, &keys, scram_prove(&scram, &keys, "pw", slice_make(twice, nonce.size))));
}

static void test_exchange(void **state)
{
    exchange(SECURITY_SCRAM_SHA_256);
    exchange(SECURITY_SCRAM_SHA_512);
}

static void test_refused(void **state)
{
    static const char *const wrong[] = {
        "",
        "n,,",
        "n,",
        "y,,n=a,r=b",
        "p=tls-unique,,n=a,r=b",
        "n,a=b,n=a,r=b",
        "n,,n=,r=b",
        "n,,n=a,r=",
        "n,,n=a",
        "n,,n=a=2c,r=b",
        "n,,n=a=,r=b",
        "n,,r=b,n=a",
        "n,,n=a,r=b c",
        "n,,n=a,r=b,x",
        "n,,m=1,n=a,r=b",
    };
    static struct security_scram scram;
    char longest[SECURITY_SCRAM_MESSAGE_MAX + 1];
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_false(security_scram_first(&scram, slice_text(wrong[i])));
    memset(longest, 'r', sizeof(longest));
    memcpy(longest, "n,,n=a,r=", 9);
    assert_false(security_scram_first(&scram, slice_make(longest, sizeof(longest))));
    assert_false(security_scram_first(&scram, slice_make(longest, sizeof(longest) - 1)));
    assert_true(security_scram_first(&scram, SLICE_LITERAL("n,,n=id,r=b,tokenauth=true")));
    assert_true(scram.is_token);
    assert_true(security_scram_first(&scram, SLICE_LITERAL("n,,n=id,r=b,tokenauth=false")));
    assert_false(scram.is_token);
}

/* The same exchange from the client side must reproduce the messages of Kafka's client. */
static void test_client(void **state)
{
    static const char offer[] =
        "r=" CLIENT_NONCE SERVER_NONCE ",s=MWcxNjNzYjBvdmI0dDBkOTdjcDEzbmtnNmU=,i=4096";
    static struct security_scram_client client;
    struct security_scram_login login = {.hash = SECURITY_SCRAM_SHA_256,
                                         .name = SLICE_LITERAL("dave"),
                                         .password = SLICE_LITERAL("dave-s"),
                                         .nonce = SLICE_LITERAL(CLIENT_NONCE)};
    assert_true(slice_equal_text(security_scram_client_first(&client, &login),
                                 "n,,n=dave,r=" CLIENT_NONCE));
    assert_true(slice_equal_text(security_scram_client_final(&client, SLICE_LITERAL(offer)),
                                 "c=biws,r=" CLIENT_NONCE SERVER_NONCE
                                 ",p=GEg/FrLvomUpRvcUkAANSfylrVmFu9pKo7THhxgbL/E="));
    assert_true(security_scram_client_verify(
        &client, SLICE_LITERAL("v=/NoQgCqZKT1qeApXQ6W16J+dXK/TlLwCpAkEwodhS7U=")));
    assert_false(security_scram_client_verify(
        &client, SLICE_LITERAL("v=/NoQgCqZKT1qeApXQ6W16J+dXK/TlLwCpAkEwodhS7V=")));
    static const char *const wrong[] = {"",
                                        "r=",
                                        "r=abc,s=AA==,i=1",
                                        "r=" CLIENT_NONCE ",s=AA==,i=1",
                                        "r=" CLIENT_NONCE "x,s=A,i=1",
                                        "r=" CLIENT_NONCE "x,s=AA==",
                                        "r=" CLIENT_NONCE "x,s=AA==,i=99999999"};
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        (void)security_scram_client_first(&client, &login);
        assert_null(security_scram_client_final(&client, slice_text(wrong[i])).data);
    }
}

static void test_made_up_salt(void **state)
{
    struct security_scram_keys a = {.hash = SECURITY_SCRAM_SHA_256}, b = a, c = a;
    assert_true(security_scram_salt(&a, SLICE_LITERAL("secret"), SLICE_LITERAL("zoe")));
    assert_true(security_scram_salt(&b, SLICE_LITERAL("secret"), SLICE_LITERAL("zoe")));
    assert_true(security_scram_salt(&c, SLICE_LITERAL("secret"), SLICE_LITERAL("zoey")));
    assert_int_equal(a.salt_size, 26);
    assert_int_equal(a.iterations, 4096);
    assert_memory_equal(a.salt, b.salt, a.salt_size);
    assert_memory_not_equal(a.salt, c.salt, a.salt_size);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_keys),         cmocka_unit_test(test_recorded),
        cmocka_unit_test(test_exchange),     cmocka_unit_test(test_refused),
        cmocka_unit_test(test_made_up_salt), cmocka_unit_test(test_client),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
