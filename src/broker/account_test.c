// Tests that stored names are unique to each account and convert back to the original.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "broker/account.h"
#include "lib/security/principal.h"

struct world {
    struct arena arena;
    struct broker_account shop;
    struct broker_account other; /* its name starts with the name of shop */
};

static void open_world(struct world *w)
{
    arena_init(&w->arena, 0);
    assert_true(broker_account_init(&w->shop, SLICE_LITERAL("SHOP"), &w->arena));
    assert_true(broker_account_init(&w->other, SLICE_LITERAL("SHOP.2"), &w->arena));
}

static void topics_come_back(void **state)
{
    static const char *const names[] = {"orders", "a.b_c-D", "_5F", "__stream.SHOP.x", "0"};
    struct world w;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    open_world(&w);
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        struct slice stored = broker_account_topic(&w.shop, slice_text(names[i]), &w.arena);
        assert_int_equal(broker_topic_name_validate(stored), BROKER_TOPIC_NAME_OK);
        assert_true(broker_account_has_topic(&w.shop, stored));
        assert_false(broker_account_has_topic(&w.other, stored));
        assert_false(broker_account_has_topic(NULL, stored));
        assert_true(slice_equal_text(broker_account_topic_plain(stored, memory), names[i]));
    }
    assert_true(slice_equal_text(broker_account_topic(&w.other, SLICE_LITERAL("a.b"), &w.arena),
                                 "__stream.SHOP_2E2.a_2Eb"));
    arena_deinit(&w.arena);
}

static void what_no_topic_is_called_stays_impossible(void **state)
{
    static const char *const names[] = {"", ".", "..", "a b", "$x", "__consumer_offsets"};
    struct world w;
    open_world(&w);
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        struct slice stored = broker_account_topic(&w.shop, slice_text(names[i]), &w.arena);
        assert_int_not_equal(broker_topic_name_validate(stored), BROKER_TOPIC_NAME_OK);
    }
    assert_null(broker_account_topic(&w.shop, SLICE_NULL, &w.arena).data);
    arena_deinit(&w.arena);
}

static void ids_come_back(void **state)
{
    struct world w;
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    open_world(&w);
    struct slice stored = broker_account_id(&w.other, SLICE_LITERAL("mail.1"), &w.arena);
    assert_true(slice_equal_text(stored, "\1SHOP_2E2.mail.1"));
    assert_true(slice_equal_text(broker_account_id_plain(stored), "mail.1"));
    assert_true(slice_equal_text(broker_account_of(stored, memory), "SHOP.2"));
    assert_true(broker_account_has_id(&w.other, stored));
    assert_false(broker_account_has_id(&w.shop, stored));
    assert_false(broker_account_has_id(NULL, stored));
    assert_true(broker_account_has_id(NULL, SLICE_LITERAL("mail.1")));
    assert_null(broker_account_of(SLICE_LITERAL("mail.1"), memory).data);
    assert_true(slice_equal(broker_account_id(&w.shop, SLICE_NULL, &w.arena),
                            w.shop.ids)); /* the default */
    arena_deinit(&w.arena);
}

static void groups_meet_topics_of_their_account(void **state)
{
    struct world w;
    open_world(&w);
    struct slice group = broker_account_id(&w.shop, SLICE_LITERAL("g"), &w.arena);
    struct slice own = broker_account_topic(&w.shop, SLICE_LITERAL("t"), &w.arena);
    struct slice foreign = broker_account_topic(&w.other, SLICE_LITERAL("t"), &w.arena);
    assert_true(broker_account_is_shared(group, own));
    assert_false(broker_account_is_shared(group, foreign));
    assert_false(broker_account_is_shared(group, SLICE_LITERAL("t")));
    assert_true(broker_account_is_shared(SLICE_LITERAL("g.1"), SLICE_LITERAL("t")));
    assert_false(broker_account_is_shared(SLICE_LITERAL("g.1"), own));
    arena_deinit(&w.arena);
}

static void prefixes_follow_principals(void **state)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    char long_name[BROKER_ACCOUNT_SIZE_MAX + 2] = {0};
    struct security_principal who = {.account = SLICE_LITERAL("SHOP")};
    assert_true(slice_equal_text(broker_account_prefix(&who, memory), "\1SHOP."));
    who.is_system = true;
    assert_null(broker_account_prefix(&who, memory).data);
    assert_null(broker_account_prefix(&security_principal_anonymous, memory).data);
    memset(long_name, 'A', sizeof(long_name) - 1);
    who = (struct security_principal){.account = slice_text(long_name)};
    assert_true(slice_equal_text(broker_account_prefix(&who, memory), "\1*."));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(topics_come_back),
        cmocka_unit_test(what_no_topic_is_called_stays_impossible),
        cmocka_unit_test(ids_come_back),
        cmocka_unit_test(groups_meet_topics_of_their_account),
        cmocka_unit_test(prefixes_follow_principals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
