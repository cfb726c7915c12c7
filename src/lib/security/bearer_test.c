// Tests tokens and key sets: one valid token and each reason for rejection.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/security/bearer.h"
#include "lib/security/bearer_sample.h"

#define BEGAN_MS INT64_C(1797600000000)
#define ENDS_MS  INT64_C(1797600100000) /* expiry of the expired sample */

struct fixture {
    struct arena arena;
    struct security_bearer bearer;
    struct security_bearer_claims claims;
};

static int setup(void **state)
{
    static const struct slice audience = SLICE_LITERAL("leat");
    static struct fixture f;
    struct diag diag;
    f = (struct fixture){.bearer = {.skew_ms = 30000, .audiences = &audience, .audience_count = 1}};
    arena_init(&f.arena, 1 << 20);
    assert_int_equal(
        security_bearer_load(&f.bearer, SLICE_LITERAL(BEARER_SAMPLE_SET), &f.arena, &diag), ERR_OK);
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    security_bearer_deinit(&f->bearer);
    arena_deinit(&f->arena);
    return 0;
}

/* Returns NULL if the token is valid. */
static const char *why_not(struct fixture *f, const char *token, int64_t now_ms)
{
    return security_bearer_check(&f->bearer, slice_text(token), now_ms, &f->arena, &f->claims);
}

static void test_valid(void **state)
{
    struct fixture *f = *state;
    assert_null(why_not(f, BEARER_SAMPLE_VALID, BEGAN_MS));
    assert_true(slice_equal_text(f->claims.subject, "olga"));
    assert_int_equal(f->claims.expires_ms, INT64_C(2209032000000));
    f->bearer.subject_claim = SLICE_LITERAL("iss");
    assert_null(why_not(f, BEARER_SAMPLE_VALID, BEGAN_MS));
    assert_true(slice_equal_text(f->claims.subject, "https://idp.example"));
    f->bearer.subject_claim = SLICE_LITERAL("email");
    assert_string_equal(why_not(f, BEARER_SAMPLE_VALID, BEGAN_MS),
                        "the token has no subject (sub)");
}

static void test_expired(void **state)
{
    struct fixture *f = *state;
    assert_null(why_not(f, BEARER_SAMPLE_EXPIRED, ENDS_MS + 29999));
    assert_string_equal(why_not(f, BEARER_SAMPLE_EXPIRED, ENDS_MS + 30000),
                        "the token has expired");
}

static void test_meant_for_others(void **state)
{
    static const struct slice audiences[] = {SLICE_LITERAL("nobody"), SLICE_LITERAL("leat")};
    struct fixture *f = *state;
    f->bearer.audience_count = 0;
    assert_string_equal(
        why_not(f, BEARER_SAMPLE_OTHERS, BEGAN_MS),
        "the token has an audience (aud), but sasl.oauthbearer.expected.audience is not set");
    f->bearer.audiences = audiences;
    f->bearer.audience_count = 2;
    f->bearer.issuer = SLICE_LITERAL("https://idp.example");
    assert_null(why_not(f, BEARER_SAMPLE_VALID, BEGAN_MS));
    assert_string_equal(why_not(f, BEARER_SAMPLE_OTHERS, BEGAN_MS),
                        "the token has the wrong audience (aud)");
    f->bearer.issuer = SLICE_LITERAL("https://idp.example/");
    assert_string_equal(why_not(f, BEARER_SAMPLE_VALID, BEGAN_MS),
                        "the token has the wrong issuer (iss)");
}

static void test_forged(void **state)
{
    struct fixture *f = *state;
    char token[] = BEARER_SAMPLE_VALID;
    char *claims = strchr(token, '.') + 1;
    claims[20] ^= 1;
    assert_string_equal(why_not(f, token, BEGAN_MS), "the token's signature is wrong");
    /* {"alg":"none"}, {"alg":"HS256","kid":"k1"}, {"alg":"ES256","kid":"k1"}, {"alg":"RS256",
     * "kid":"k2"} */
    assert_non_null(why_not(f, "eyJhbGciOiJub25lIn0.e30.", BEGAN_MS));
    assert_non_null(why_not(f, "eyJhbGciOiJub25lIn0.e30.AAAA", BEGAN_MS));
    assert_non_null(why_not(f, "eyJhbGciOiJIUzI1NiIsImtpZCI6ImsxIn0.e30.AAAA", BEGAN_MS));
    assert_string_equal(why_not(f, "eyJhbGciOiJFUzI1NiIsImtpZCI6ImsxIn0.e30.AAAA", BEGAN_MS),
                        "no key in the set matches the token's key id and algorithm");
    assert_string_equal(why_not(f, "eyJhbGciOiJSUzI1NiIsImtpZCI6ImsyIn0.e30.AAAA", BEGAN_MS),
                        "no key in the set matches the token's key id and algorithm");
    assert_non_null(why_not(f, "", BEGAN_MS));
    assert_non_null(why_not(f, "..", BEGAN_MS));
    assert_non_null(why_not(f, "a.b", BEGAN_MS));
}

static void test_sets(void **state)
{
    static const char *const wrong[] = {
        "",
        "[]",
        "{}",
        "{\"keys\": 1}",
        "{\"keys\": []}",
        "{\"keys\": [1]}",
        "{\"keys\": [{\"kty\":\"oct\",\"k\":\"AA\"}]}",
        "{\"keys\": [{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}]}",
        "{\"keys\": [{\"kty\":\"RSA\",\"kty\":\"RSA\"}]}",
        "{\"keys\": [{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"AAAA\",\"y\":\"AAAA\"}]}",
    };
    struct fixture *f = *state;
    struct security_bearer bearer = {0};
    struct diag diag;
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_int_equal(security_bearer_load(&bearer, slice_text(wrong[i]), &f->arena, &diag),
                         ERR_INVALID);
}

/* The example of RFC 7515, appendix A.3: its signature is valid but its claims are not. */
static void test_curve(void **state)
{
    static const char set[] = "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\","
                              "\"x\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\","
                              "\"y\":\"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0\"}]}";
    static const char token[] =
        "eyJhbGciOiJFUzI1NiJ9."
        "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0"
        "cnVlfQ."
        "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q";
    struct fixture *f = *state;
    struct diag diag;
    security_bearer_deinit(&f->bearer);
    assert_int_equal(security_bearer_load(&f->bearer, SLICE_LITERAL(set), &f->arena, &diag),
                     ERR_OK);
    assert_string_equal(why_not(f, token, BEGAN_MS), "the token has no iat or no exp claim");
    char forged[sizeof(token)];
    memcpy(forged, token, sizeof(token));
    forged[sizeof(token) - 10] ^= 1;
    assert_string_equal(why_not(f, forged, BEGAN_MS), "the token's signature is wrong");
}

static void test_messages(void **state)
{
    static const char *const wrong[] = {
        "",
        "n,,",
        "n,,\x01",
        "n,,\x01\x01",
        "n,,\x01"
        "auth=Basic x\x01\x01",
        "n,,\x01"
        "auth=Bearer x\x01",
        "n,,\x01"
        "auth=Bearer x",
        "y,,\x01"
        "auth=Bearer x\x01\x01",
        "n,b=c,\x01"
        "auth=Bearer x\x01\x01",
    };
    struct slice token, other;
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_false(security_bearer_message(slice_text(wrong[i]), &token, &other));
    assert_true(security_bearer_message(SLICE_LITERAL("n,a=zoe,\x01"
                                                      "auth=Bearer x.y\x01key=value\x01\x01"),
                                        &token, &other));
    assert_true(slice_equal_text(token, "x.y"));
    assert_true(slice_equal_text(other, "zoe"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_valid, setup, teardown),
        cmocka_unit_test_setup_teardown(test_expired, setup, teardown),
        cmocka_unit_test_setup_teardown(test_meant_for_others, setup, teardown),
        cmocka_unit_test_setup_teardown(test_forged, setup, teardown),
        cmocka_unit_test_setup_teardown(test_sets, setup, teardown),
        cmocka_unit_test_setup_teardown(test_curve, setup, teardown),
        cmocka_unit_test(test_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
