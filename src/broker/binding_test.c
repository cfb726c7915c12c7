// Tests of nats.subjects: what it may be, that no two topics share a subject, and who is told.
// SPDX-License-Identifier: Apache-2.0
#include "broker/binding.h"

#include <stdio.h>

#include "broker/broker_fixture.h"
#include "lib/base/subject.h"

static enum err create(struct fixture *f, const char *name, const char *subjects)
{
    struct broker_setting_pair pair = {slice_text(BROKER_BINDING_NAME), slice_text(subjects)};
    struct broker_topic_create ask = {.name = slice_text(name),
                                      .partition_count = 1,
                                      .replication_factor = -1,
                                      .settings = &pair,
                                      .setting_count = 1};
    return fixture_call(f, f->core_count - 1, &ask.call, fixture_create_fn, &ask);
}

static enum err alter(struct fixture *f, const char *name, enum broker_setting_op op,
                      const char *subjects)
{
    const struct broker_topic *topic = fixture_find(f, 0, name);
    struct broker_setting_change change = {slice_text(BROKER_BINDING_NAME), slice_text(subjects),
                                           op};
    struct broker_settings_alter ask = {
        .topic_id = topic->id, .changes = &change, .change_count = 1};
    broker_topic_unref(topic);
    return fixture_call(f, f->core_count - 1, &ask.call, fixture_alter_fn, &ask);
}

static void delete_fn(struct core *core, void *arg)
{
    broker_topic_delete(core, arg);
}

static void check_text(struct fixture *f, const char *name, const char *subjects)
{
    for (unsigned i = 0; i < f->core_count; i++) {
        const struct broker_topic *topic = fixture_find(f, i, name);
        assert_non_null(topic);
        assert_string_equal(topic->binding ? topic->binding->text : "", subjects);
        broker_topic_unref(topic);
    }
}

static void a_binding_is_a_list_of_subjects(void **state)
{
    static const char *const WRONG[] = {"a..b",  "a b",    "a.>.b",    ".a", "a,a",     "a.*,*.b",
                                        "$JS.>", "$SYS.a", "_INBOX.>", ",",  "kafka.x", "kafka.>"};
    struct fixture *f = fixture_new(2);
    for (size_t i = 0; i < COUNT_OF(WRONG); i++)
        assert_int_equal(create(f, "wrong", WRONG[i]), ERR_INVALID);
    assert_int_equal(create(f, "t", " orders.> , bills.*.a,x"), ERR_OK);
    check_text(f, "t", "orders.>,bills.*.a,x");
    assert_int_equal(alter(f, "t", BROKER_SETTING_APPEND, "y.*"), ERR_OK);
    assert_int_equal(alter(f, "t", BROKER_SETTING_SUBTRACT, "bills.*.a,none"), ERR_OK);
    check_text(f, "t", "orders.>,x,y.*");
    assert_int_equal(alter(f, "t", BROKER_SETTING_APPEND, "orders.a"), ERR_INVALID);
    assert_int_equal(alter(f, "t", BROKER_SETTING_SET, ""), ERR_OK);
    check_text(f, "t", "");
    fixture_free(f);
}

static void no_two_topics_share_a_subject(void **state)
{
    struct fixture *f = fixture_new(2);
    assert_int_equal(create(f, "a", "orders.*"), ERR_OK);
    assert_int_equal(create(f, "b", "orders.>"), ERR_INVALID);
    assert_int_equal(create(f, "b", "orders.1"), ERR_INVALID);
    assert_int_equal(create(f, "b", "bills"), ERR_OK);
    assert_int_equal(alter(f, "b", BROKER_SETTING_APPEND, "*.x"), ERR_INVALID);
    check_text(f, "b", "bills");
    /* What was given back can be had, what was taken cannot. */
    assert_int_equal(alter(f, "a", BROKER_SETTING_SET, "stock"), ERR_OK);
    assert_int_equal(alter(f, "b", BROKER_SETTING_APPEND, "orders.>"), ERR_OK);
    assert_int_equal(alter(f, "a", BROKER_SETTING_SET, "orders.1"), ERR_INVALID);
    const struct broker_topic *topic = fixture_find(f, 0, "b");
    struct broker_topic_delete ask = {.id = topic->id};
    broker_topic_unref(topic);
    assert_int_equal(fixture_call(f, 0, &ask.call, delete_fn, &ask), ERR_OK);
    assert_int_equal(alter(f, "a", BROKER_SETTING_SET, "orders.1"), ERR_OK);
    fixture_free(f);
}

static void bindings_survive_a_restart(void **state)
{
    struct fixture *f = fixture_new(2);
    assert_int_equal(create(f, "a", "orders.>"), ERR_OK);
    fixture_stop(f);
    fixture_start(f);
    check_text(f, "a", "orders.>");
    assert_int_equal(create(f, "b", "orders.1"), ERR_INVALID);
    fixture_free(f);
}

struct heard {
    struct broker_topic_listener listener;
    unsigned count;
    size_t before;
    size_t after;
};

static void heard_fn(struct broker_topic_listener *listener, const struct broker_topic *before,
                     const struct broker_topic *after)
{
    struct heard *heard = CONTAINER_OF(listener, struct heard, listener);
    heard->count++;
    heard->before = before && before->binding ? before->binding->count : 0;
    heard->after = after && after->binding ? after->binding->count : 0;
}

static void listen_fn(struct core *core, void *arg)
{
    struct heard *heard = arg;
    heard->listener.changed = heard_fn;
    broker_topic_listen(core, &heard->listener);
}

static void a_core_is_told_what_changed(void **state)
{
    struct fixture *f = fixture_new(2);
    struct heard heard = {0};
    fixture_on(f, 1, listen_fn, &heard);
    assert_int_equal(fixture_create(f, 0, "plain", 1), ERR_OK);
    assert_int_equal(heard.count, 1);
    assert_int_equal(create(f, "a", "x,y"), ERR_OK);
    assert_int_equal(heard.count, 2);
    assert_int_equal(heard.after, 2);
    assert_int_equal(alter(f, "a", BROKER_SETTING_SUBTRACT, "x"), ERR_OK);
    assert_int_equal(heard.before, 2);
    assert_int_equal(heard.after, 1);
    assert_int_equal(alter(f, "a", BROKER_SETTING_DELETE, ""), ERR_OK);
    assert_int_equal(heard.count, 4);
    assert_int_equal(heard.after, 0);
    fixture_free(f);
}

static void servers_own_subjects_are_known(void **state)
{
    assert_true(broker_binding_is_reserved(SLICE_LITERAL("$JS.API")));
    assert_true(broker_binding_is_reserved(SLICE_LITERAL("_INBOX.a.b")));
    assert_true(broker_binding_is_reserved(SLICE_LITERAL("$SYS")));
    assert_false(broker_binding_is_reserved(SLICE_LITERAL("_INBOX2.a")));
    assert_false(broker_binding_is_reserved(SLICE_LITERAL("$KV.a")));
    assert_false(broker_binding_is_reserved(SLICE_LITERAL("a.$JS")));
    assert_false(broker_binding_is_reserved(SLICE_LITERAL("")));
}

/* A filter of up to three tokens out of few, so that many collide. */
static void random_filter(uint64_t *seed, char out[16])
{
    static const char *const tokens[] = {"a", "b", "a-b", "*", ">"};
    size_t size = 0;
    *seed = *seed * UINT64_C(6364136223846793005) + 1442695040888963407u;
    uint64_t random = *seed >> 32;
    unsigned count = 1 + random % 3;
    for (unsigned i = 0; i < count; i++) {
        random /= 7;
        const char *token = tokens[random % (i + 1 == count ? 5 : 4)];
        size += (size_t)snprintf(out + size, 16 - size, "%s%s", i > 0 ? "." : "", token);
    }
}

static struct broker_binding *bind_to(const char *filter)
{
    struct broker_binding *binding = NULL;
    struct broker_setting_change change = {slice_text(BROKER_BINDING_NAME), slice_text(filter),
                                           BROKER_SETTING_SET};
    struct diag diag;
    assert_int_equal(broker_binding_change(&binding, &change, &diag), ERR_OK);
    return binding;
}

/* The order of claims finds what comparing with each of them finds. */
static void claims_agree_with_each_pair(void **state)
{
    (void)state;
    uint64_t seed = 7;
    for (unsigned round = 0; round < 300; round++) {
        struct binding_claims claims;
        struct broker_binding *claimed[12];
        struct uuid id = {{0}}, other = {{1}};
        broker_binding_claims_init(&claims);
        for (size_t i = 0; i < COUNT_OF(claimed); i++) {
            char filter[16];
            random_filter(&seed, filter);
            struct broker_binding *next = bind_to(filter);
            struct diag diag = {""};
            bool collides = false;
            for (size_t k = 0; k < i; k++)
                collides |= subject_collide(claimed[k]->filters[0], next->filters[0]);
            enum err err = broker_binding_check_among(&claims, SLICE_NULL, &other, next, &diag);
            if (err != (collides ? ERR_INVALID : ERR_OK))
                fail_msg("%s: %s", filter, collides ? "a collision is not seen" : diag.text);
            assert_int_equal(broker_binding_check_among(&claims, SLICE_NULL, &id, next, &diag),
                             ERR_OK); /* its own */
            assert_int_equal(broker_binding_claim_among(&claims, &id, next), ERR_OK);
            claimed[i] = next;
        }
        broker_binding_free_claims(&claims);
        for (size_t i = 0; i < COUNT_OF(claimed); i++)
            broker_binding_unref(claimed[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_binding_is_a_list_of_subjects),
        cmocka_unit_test(no_two_topics_share_a_subject),
        cmocka_unit_test(bindings_survive_a_restart),
        cmocka_unit_test(a_core_is_told_what_changed),
        cmocka_unit_test(servers_own_subjects_are_known),
        cmocka_unit_test(claims_agree_with_each_pair),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
