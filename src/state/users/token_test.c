// Tests of delegation tokens: storage, permissions for changes, and expiry.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/base64.h"
#include "state/users/token_state.h"

#define FIXTURE_MODULES &users_token_module
#include "broker/broker_fixture.h"

#define HOUR_MS INT64_C(3600000)
#define DAY_MS  (24 * HOUR_MS)

static void create_fn(struct core *core, void *arg)
{
    users_token_create(core, arg);
}

static void change_fn(struct core *core, void *arg)
{
    users_token_change(core, arg);
}

static struct users_token_create create(struct fixture *f, int64_t life_ms)
{
    static const struct slice renewers[] = {SLICE_LITERAL("bob"), SLICE_LITERAL("carol")};
    struct users_token_create call = {.owner = SLICE_LITERAL("alice"),
                                      .requester = SLICE_LITERAL("admin"),
                                      .renewers = renewers,
                                      .renewer_count = COUNT_OF(renewers),
                                      .life_ms = life_ms};
    assert_int_equal(fixture_call(f, f->core_count - 1, &call.call, create_fn, &call), ERR_OK);
    return call;
}

static enum err change(struct fixture *f, const struct users_token *token,
                       struct users_token_change *call)
{
    call->hmac = slice_make(token->hmac, sizeof(token->hmac));
    return fixture_call(f, f->core_count - 1, &call->call, change_fn, call);
}

struct look {
    const char *id;
    bool is_there;
    int64_t expires_ms;
    uint8_t hmac[USERS_TOKEN_HMAC_SIZE];
    size_t count;
};

static void look_fn(struct core *core, void *arg)
{
    struct look *look = arg;
    const struct users_token *token = users_token_find(core, slice_text(look->id));
    look->is_there = token != NULL;
    look->count = users_token_count(core);
    if (!token)
        return;
    look->expires_ms = token->expires_ms;
    memcpy(look->hmac, token->hmac, sizeof(look->hmac));
    assert_true(slice_equal_text(token->owner, "alice"));
    assert_true(slice_equal_text(token->requester, "admin"));
    assert_true(users_token_belongs(token, SLICE_LITERAL("alice")));
    assert_true(users_token_belongs(token, SLICE_LITERAL("carol")));
    assert_false(users_token_belongs(token, SLICE_LITERAL("admin")));
}

static struct look look_for(struct fixture *f, unsigned core, const char *id)
{
    struct look look = {.id = id};
    fixture_on(f, core, look_fn, &look);
    return look;
}

static void tokens_survive_a_restart(void **state)
{
    struct fixture *f = fixture_new(2);
    struct users_token_create made = create(f, 0);
    assert_int_equal(made.out.max_ms - made.out.issued_ms, 7 * DAY_MS);
    assert_int_equal(made.out.expires_ms - made.out.issued_ms, DAY_MS);
    struct users_token_create shorter = create(f, HOUR_MS);
    assert_int_equal(shorter.out.expires_ms - shorter.out.issued_ms, HOUR_MS);
    assert_int_equal(shorter.out.max_ms, shorter.out.expires_ms);
    fixture_stop(f);
    fixture_start(f);
    struct look look = look_for(f, 1, made.out_id);
    assert_true(look.is_there);
    assert_int_equal(look.count, 2);
    assert_int_equal(look.expires_ms, made.out.expires_ms);
    assert_memory_equal(look.hmac, made.out.hmac, sizeof(look.hmac));
    fixture_free(f);
}

static void owners_and_renewers_change_the_end(void **state)
{
    struct fixture *f = fixture_new(2);
    struct users_token_create made = create(f, 0);
    struct users_token_change call = {.user = SLICE_LITERAL("admin"), .is_renewal = true};
    assert_int_equal(change(f, &made.out, &call), ERR_ACCESS);
    call = (struct users_token_change){
        .user = SLICE_LITERAL("bob"), .is_renewal = true, .period_ms = HOUR_MS};
    assert_int_equal(change(f, &made.out, &call), ERR_OK);
    assert_true(call.out_expires_ms < made.out.issued_ms + 2 * HOUR_MS);
    assert_int_equal(look_for(f, 0, made.out_id).expires_ms, call.out_expires_ms);
    call = (struct users_token_change){.user = SLICE_LITERAL("alice"), .period_ms = INT64_MAX};
    assert_int_equal(change(f, &made.out, &call), ERR_OK);
    assert_int_equal(call.out_expires_ms, made.out.max_ms);
    struct users_token other = made.out;
    other.hmac[63] ^= 1;
    assert_int_equal(change(f, &other, &call), ERR_NOT_FOUND);
    call.period_ms = 0;
    assert_int_equal(change(f, &made.out, &call), ERR_OK);
    struct look look = look_for(f, 1, made.out_id);
    assert_false(look.is_there);
    assert_int_equal(look.count, 1); /* the next change removes it */
    assert_int_equal(change(f, &made.out, &call), ERR_TIMEOUT);
    struct users_token_create next = create(f, 0);
    assert_int_equal(look_for(f, 1, next.out_id).count, 1);
    call = (struct users_token_change){.user = SLICE_LITERAL("carol"), .period_ms = -1};
    assert_int_equal(change(f, &next.out, &call), ERR_OK);
    assert_in_range(call.out_expires_ms, next.out.issued_ms, next.out.expires_ms - 1);
    assert_int_equal(look_for(f, 1, next.out_id).count, 0);
    fixture_free(f);
}

/* Kafka 4.3 derived this password from the same secret and id. */
static void the_password_is_kafkas(void **state)
{
    uint8_t hmac[USERS_TOKEN_HMAC_SIZE], text[88];
    assert_true(users_token_sign(SLICE_LITERAL("throwaway"),
                                 SLICE_LITERAL("LMpPEvlOToaKeU9NBuytcQ"), hmac));
    assert_int_equal(base64_write(slice_make(hmac, sizeof(hmac)), BASE64_PADDED, text), 88);
    assert_memory_equal(text,
                        "+ffV66N4ZhxY+sk9LYGNGneNCZln9Gn9/j/tz+mUOa+uCsVaOGiq5lzhYlsraEoHbxnBn9Zgr1"
                        "6SfLBcC5bI8A==",
                        sizeof(text));
}

static void a_record_is_kafkas(void **state)
{
    struct codec_output text, renewers;
    codec_output_init(&text, INT32_MAX);
    codec_output_init(&renewers, INT32_MAX);
    users_token_record_put_user(&(struct form_out){.out = &renewers}, SLICE_LITERAL("b"));
    struct users_token token = {.id = SLICE_LITERAL("id"),
                                .owner = SLICE_LITERAL("a"),
                                .requester = SLICE_LITERAL("r"),
                                .renewers = slice_make(renewers.data, renewers.size),
                                .renewer_count = 1,
                                .issued_ms = 1,
                                .max_ms = 2,
                                .expires_ms = 3};
    assert_int_equal(users_token_record_encode(&token, &text), ERR_OK);
    static const char expected[] = "\1\12\0\7User:a\7User:r\2\7User:b\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0"
                                   "\2\0\0\0\0\0\0\0\3\3id";
    assert_int_equal(text.size, sizeof(expected));
    assert_memory_equal(text.data, expected, sizeof(expected));
    codec_output_deinit(&text);
    codec_output_deinit(&renewers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tokens_survive_a_restart),
        cmocka_unit_test(owners_and_renewers_change_the_end),
        cmocka_unit_test(the_password_is_kafkas),
        cmocka_unit_test(a_record_is_kafkas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
