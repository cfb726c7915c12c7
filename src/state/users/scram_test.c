// Tests of SCRAM users: storage, changes, restarts, several cores.
// SPDX-License-Identifier: Apache-2.0
#include "state/users/scram_state.h"

#define FIXTURE_MODULES &users_module
#include "broker/broker_fixture.h"

static void alter_fn(struct core *core, void *arg)
{
    users_scram_alter(core, arg);
}

static enum err alter(struct fixture *f, const struct users_scram_change *changes, size_t count)
{
    struct users_scram_alter call = {.changes = changes, .change_count = count};
    return fixture_call(f, f->core_count - 1, &call.call, alter_fn, &call);
}

static struct security_scram_keys keys_of(enum security_scram_hash hash, const char *password)
{
    struct security_scram_keys keys = {.hash = hash};
    assert_true(security_scram_salt(&keys, SLICE_LITERAL("x"), SLICE_LITERAL("y")));
    assert_true(security_scram_derive(&keys, slice_text(password)));
    return keys;
}

struct look {
    const char *name;
    enum security_scram_hash hash;
    bool has_keys;
    struct security_scram_keys keys;
    size_t count;
    uint8_t secret[32];
    char account[8];
};

static void look_fn(struct core *core, void *arg)
{
    struct look *look = arg;
    const struct security_scram_keys *keys =
        users_scram_find(core, slice_text(look->name), look->hash);
    struct slice secret = users_scram_secret(core);
    struct users_scram_user user;
    size_t position = 0;
    look->has_keys = keys != NULL;
    if (keys)
        look->keys = *keys;
    for (look->count = 0; users_scram_next(core, &position, &user);)
        look->count++;
    assert_int_equal(look->count, users_scram_count(core));
    struct slice account = users_scram_account(core, slice_text(look->name));
    assert_in_range(account.size, 0, sizeof(look->account) - 1);
    if (account.data)
        memcpy(look->account, account.data, account.size);
    if (secret.data)
        memcpy(look->secret, secret.data, sizeof(look->secret));
}

static struct look look_for(struct fixture *f, unsigned core, const char *name,
                            enum security_scram_hash hash)
{
    struct look look = {.name = name, .hash = hash};
    fixture_on(f, core, look_fn, &look);
    return look;
}

static void users_come_and_go(void **state)
{
    struct fixture *f = fixture_new(2);
    struct security_scram_keys small = keys_of(SECURITY_SCRAM_SHA_256, "a");
    struct security_scram_keys large = keys_of(SECURITY_SCRAM_SHA_512, "b");
    enum err alice = ERR_OK, bob = ERR_OK;
    struct users_scram_change changes[] = {
        {SLICE_LITERAL("alice"), SLICE_NULL, SECURITY_SCRAM_SHA_256, &small, &alice},
        {SLICE_LITERAL("alice"), SLICE_NULL, SECURITY_SCRAM_SHA_512, &large, &alice},
        {SLICE_LITERAL("bob"), SLICE_NULL, SECURITY_SCRAM_SHA_256, &small, &bob},
        {SLICE_LITERAL("bob"), SLICE_NULL, SECURITY_SCRAM_SHA_512, NULL, &bob},
    };
    assert_int_equal(alter(f, changes, COUNT_OF(changes)), ERR_OK);
    assert_int_equal(alice, ERR_OK);
    assert_int_equal(bob, ERR_NOT_FOUND); /* so none of bob's changes is applied */
    struct look look = look_for(f, 0, "alice", SECURITY_SCRAM_SHA_512);
    assert_true(look.has_keys);
    assert_int_equal(look.count, 2);
    assert_memory_equal(look.keys.stored_key, large.stored_key, 64);
    assert_false(look_for(f, 0, "bob", SECURITY_SCRAM_SHA_256).has_keys);
    fixture_stop(f);
    fixture_start(f);
    struct look after = look_for(f, 1, "alice", SECURITY_SCRAM_SHA_256);
    assert_true(after.has_keys);
    assert_memory_equal(after.keys.server_key, small.server_key, 32);
    assert_int_equal(after.keys.iterations, small.iterations);
    assert_memory_equal(after.secret, look.secret, sizeof(look.secret));
    changes[0].keys = NULL;
    assert_int_equal(alter(f, changes, 1), ERR_OK);
    assert_int_equal(look_for(f, 0, "alice", SECURITY_SCRAM_SHA_256).count, 1);
    fixture_free(f);
}

/* A client logs in with a name only, without an account. */
static void a_name_belongs_to_one_account(void **state)
{
    struct fixture *f = fixture_new(2);
    struct security_scram_keys keys = keys_of(SECURITY_SCRAM_SHA_256, "a");
    enum err err = ERR_OK;
    struct users_scram_change change = {SLICE_LITERAL("carl"), SLICE_LITERAL("SH.P"),
                                        SECURITY_SCRAM_SHA_256, &keys, &err};
    assert_int_equal(alter(f, &change, 1), ERR_OK);
    assert_int_equal(err, ERR_OK);
    fixture_stop(f);
    fixture_start(f);
    for (unsigned core = 0; core < 2; core++) {
        struct look look = look_for(f, core, "carl", SECURITY_SCRAM_SHA_256);
        assert_true(look.has_keys);
        assert_string_equal(look.account, "SH.P");
    }
    change.account = SLICE_NULL;
    change.hash = SECURITY_SCRAM_SHA_512; /* even though this hash is still unused */
    assert_int_equal(alter(f, &change, 1), ERR_OK);
    assert_int_equal(err, ERR_EXISTS);
    change.hash = SECURITY_SCRAM_SHA_256;
    change.keys = NULL;
    err = ERR_OK;
    assert_int_equal(alter(f, &change, 1), ERR_OK);
    assert_int_equal(err, ERR_NOT_FOUND);
    assert_true(look_for(f, 0, "carl", SECURITY_SCRAM_SHA_256).has_keys);
    fixture_free(f);
}

/* The expected bytes are the record that Kafka's tools print for user dave. */
static void a_record_is_kafkas(void **state)
{
    struct security_scram_keys keys = keys_of(SECURITY_SCRAM_SHA_256, "dave-s");
    struct text text;
    text_init(&text);
    users_scram_record_encode(SLICE_LITERAL("dave"), &keys, &text);
    static const uint8_t start[] = {1, 11, 0, 5, 'd', 'a', 'v', 'e', 1, 27};
    assert_memory_equal(text.data, start, sizeof(start));
    assert_int_equal(text.size, sizeof(start) + 26 + 2 * 33 + 4 + 1);
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(users_come_and_go),
        cmocka_unit_test(a_name_belongs_to_one_account),
        cmocka_unit_test(a_record_is_kafkas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
