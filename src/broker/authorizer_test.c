// Tests the authorizer: ACLs are durable, reach every core and apply to the right principals.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "broker/authorizer_state.h"
#include "broker/broker_fixture.h"
#include "cluster/metadata/image.h"

static const struct slice supers[] = {SLICE_LITERAL("User:admin")};
static const struct broker_authorizer_options authorizer = {.super_users = supers,
                                                            .super_user_count = 1};

static struct fixture *guarded_new(void)
{
    struct fixture *f = fixture_new(2);
    fixture_stop(f);
    f->authorizer = &authorizer;
    fixture_start(f);
    return f;
}

static struct security_acl acl(const char *user, enum security_acl_operation operation,
                               const char *topic)
{
    return (struct security_acl){.resource = SECURITY_ACL_TOPIC,
                                 .pattern = SECURITY_ACL_LITERAL,
                                 .name = slice_text(topic),
                                 .principal = slice_text(user),
                                 .host = SLICE_LITERAL("*"),
                                 .operation = operation,
                                 .permission = SECURITY_ACL_ALLOW};
}

struct change {
    struct broker_authorizer_alter alter;
    struct fixture *f;
};

static void changed(struct broker_call *call)
{
    sem_post(&CONTAINER_OF(call, struct change, alter.call)->f->sem);
}

static void change_fn(struct core *core, void *arg)
{
    struct change *change = arg;
    change->alter.call.done = changed;
    broker_authorizer_alter(core, &change->alter);
}

static enum err change(struct fixture *f, unsigned core, struct broker_authorizer_alter alter)
{
    struct change change = {alter, f};
    fixture_on(f, core, change_fn, &change);
    sem_wait(&f->sem);
    return change.alter.call.err;
}

struct question {
    const char *user;
    const char *account; /* NULL for $G */
    enum security_acl_operation operation;
    const char *topic;
    bool is_allowed;
    size_t count;
};

static void ask_fn(struct core *core, void *arg)
{
    struct question *question = arg;
    struct security_principal principal = {.name = slice_text(question->user),
                                           .account = slice_text(question->account)};
    const struct broker_caller caller = {.principal = &principal};
    size_t position = 0;
    question->is_allowed = broker_authorizer_allows(
        core, &caller, SECURITY_ACL_TOPIC, question->operation, slice_text(question->topic));
    while (broker_authorizer_next(core, &position))
        question->count++;
}

static struct question ask(struct fixture *f, unsigned core, const char *user,
                           enum security_acl_operation operation)
{
    struct question question = {.user = user, .operation = operation, .topic = "orders"};
    fixture_on(f, core, ask_fn, &question);
    return question;
}

static bool may_read(struct fixture *f, const char *user, const char *account, const char *topic)
{
    struct question question = {
        .user = user, .account = account, .operation = SECURITY_ACL_READ, .topic = topic};
    fixture_on(f, 1, ask_fn, &question);
    return question.is_allowed;
}

static void accounts_have_acls_of_their_own(void **state)
{
    struct fixture *f = guarded_new();
    const struct security_acl all = acl("User:*", SECURITY_ACL_READ, "*");
    const struct security_acl one = acl("User:carl", SECURITY_ACL_READ, "my.orders");
    struct broker_authorizer_alter global = {.add = &all, .add_count = 1};
    struct broker_authorizer_alter shop = {
        .account = SLICE_LITERAL("\1SHOP."), .add = &one, .add_count = 1};
    assert_int_equal(change(f, 0, global), ERR_OK);
    assert_int_equal(change(f, 0, shop), ERR_OK);
    for (unsigned life = 0; life < 2; life++) {
        assert_true(may_read(f, "carl", "SHOP", "__stream.SHOP.my_2Eorders"));
        assert_false(may_read(f, "carl", "SHOP", "__stream.SHOP.other"));
        assert_false(may_read(f, "dora", "SHOP", "__stream.SHOP.my_2Eorders"));
        assert_false(may_read(f, "carl", "SHOP", "my.orders"));
        assert_false(may_read(f, "carl", "BANK", "__stream.BANK.my_2Eorders"));
        assert_false(may_read(f, "carl", "BANK", "__stream.SHOP.my_2Eorders"));
        assert_true(may_read(f, "admin", "BANK", "__stream.BANK.x"));
        assert_false(may_read(f, "admin", "BANK", "__stream.SHOP.x"));
        assert_true(may_read(f, "carl", NULL, "my.orders"));
        assert_false(may_read(f, "admin", NULL, "__stream.SHOP.x"));
        assert_int_equal(ask(f, 0, "carl", SECURITY_ACL_READ).count, 1);
        fixture_stop(f);
        fixture_start(f);
    }
    shop.remove = shop.add;
    shop.remove_count = 1;
    shop.add_count = 0;
    assert_int_equal(change(f, 0, shop), ERR_OK);
    assert_false(may_read(f, "carl", "SHOP", "__stream.SHOP.my_2Eorders"));
    fixture_free(f);
}

static void without_an_authorizer_everybody_may_do_everything(void **state)
{
    struct fixture *f = fixture_new(1);
    assert_true(ask(f, 0, "alice", SECURITY_ACL_WRITE).is_allowed);
    fixture_free(f);
}

static void acls_hold_on_every_core_and_after_a_restart(void **state)
{
    struct fixture *f = guarded_new();
    const struct security_acl both[] = {acl("User:alice", SECURITY_ACL_READ, "orders"),
                                        acl("User:alice", SECURITY_ACL_READ, "orders")};
    assert_true(ask(f, 1, "admin", SECURITY_ACL_DELETE).is_allowed);
    assert_false(ask(f, 0, "alice", SECURITY_ACL_READ).is_allowed);
    assert_int_equal(change(f, 1, (struct broker_authorizer_alter){.add = both, .add_count = 2}),
                     ERR_OK);
    for (unsigned life = 0; life < 2; life++) {
        for (unsigned core = 0; core < 2; core++) {
            assert_true(ask(f, core, "alice", SECURITY_ACL_READ).is_allowed);
            assert_false(ask(f, core, "alice", SECURITY_ACL_WRITE).is_allowed);
            assert_false(ask(f, core, "bob", SECURITY_ACL_READ).is_allowed);
            assert_int_equal(ask(f, core, "alice", SECURITY_ACL_READ).count, 1);
        }
        fixture_stop(f);
        fixture_start(f);
    }
    assert_int_equal(
        change(f, 0, (struct broker_authorizer_alter){.remove = both, .remove_count = 2}), ERR_OK);
    assert_false(ask(f, 1, "alice", SECURITY_ACL_READ).is_allowed);
    assert_true(ask(f, 1, "admin", SECURITY_ACL_READ).is_allowed);
    fixture_free(f);
}

static void a_record_is_read_back_whole_or_not_at_all(void **state)
{
    struct security_acl in = acl("User:alice", SECURITY_ACL_READ, "orders"), out;
    struct uuid id = {.bytes = {7}}, found;
    struct text text;
    text_init(&text);
    broker_authorizer_record_encode(&id, &in, &text);
    assert_int_equal(broker_authorizer_record_decode(text_slice(&text), &found, &out), ERR_OK);
    assert_true(uuid_equal(&id, &found) && slice_equal(in.name, out.name));
    assert_int_equal(out.operation, SECURITY_ACL_READ);
    for (size_t size = 0; size < text.size; size++)
        assert_int_equal(broker_authorizer_record_decode(slice_make(text.data, size), &found, &out),
                         ERR_CORRUPT);
    text_deinit(&text);
}

static void copied_fn(struct core *core, void *arg)
{
    *(size_t *)arg = broker_table_now(core, BROKER_TABLE_ACL)->entries.count;
}

/* Returns the number of entries that the last change copied and compiled. */
static size_t copied(struct fixture *f)
{
    size_t count = 0;
    fixture_on(f, 1, copied_fn, &count);
    return count;
}

static void additions_to_many_acls_copy_few(void **state)
{
    enum { MANY = 1100, MORE = 300 };
    static char names[MANY + MORE][8];
    static struct security_acl acls[MANY + MORE];
    struct fixture *f = guarded_new();
    for (size_t i = 0; i < COUNT_OF(acls); i++) {
        (void)snprintf(names[i], sizeof(names[i]), "t%zu", i);
        acls[i] = acl("User:carl", SECURITY_ACL_READ, names[i]);
    }
    struct security_acl deny = acl("User:*", SECURITY_ACL_READ, "t7");
    deny.permission = SECURITY_ACL_DENY;
    const struct slice shop = SLICE_LITERAL("\1SHOP.");
    const struct {
        struct broker_authorizer_alter alter;
        size_t copied;
        size_t count;        /* of $G */
        bool may_read[2][2]; /* t7 and t8, in $G and in SHOP */
    } steps[] = {
        {{.account = shop, .add = &acls[7], .add_count = 1}, 1, 0, {{0, 0}, {1, 0}}},
        {{.add = acls, .add_count = MANY}, MANY + 1, MANY, {{1, 1}, {1, 0}}},
        {{.add = &deny, .add_count = 1}, 1, MANY + 1, {{0, 1}, {1, 0}}},
        {{.add = &acls[8], .add_count = 1}, 1, MANY + 1, {{0, 1}, {1, 0}}},
        {{.account = shop, .add = &acls[8], .add_count = 1}, 2, MANY + 1, {{0, 1}, {1, 1}}},
        {{.remove = &deny, .remove_count = 1}, 1, MANY, {{1, 1}, {1, 1}}},
        {{.remove = &acls[8], .remove_count = 1}, MANY + 1, MANY - 1, {{1, 0}, {1, 1}}},
        {{.add = &acls[MANY], .add_count = MORE},
         MANY + MORE + 1,
         MANY + MORE - 1,
         {{1, 0}, {1, 1}}},
        {{.remove = &acls[6], .remove_count = 2, .add = &acls[7], .add_count = 2},
         MANY + MORE + 1,
         MANY + MORE - 1,
         {{1, 1}, {1, 1}}},
    };
    for (size_t i = 0; i < COUNT_OF(steps); i++) {
        assert_int_equal(change(f, 0, steps[i].alter), ERR_OK);
        assert_int_equal(copied(f), steps[i].copied);
        assert_int_equal(ask(f, 1, "carl", SECURITY_ACL_READ).count, steps[i].count);
        assert_int_equal(may_read(f, "carl", NULL, "t7"), steps[i].may_read[0][0]);
        assert_int_equal(may_read(f, "carl", NULL, "t8"), steps[i].may_read[0][1]);
        assert_int_equal(may_read(f, "carl", "SHOP", "__stream.SHOP.t7"), steps[i].may_read[1][0]);
        assert_int_equal(may_read(f, "carl", "SHOP", "__stream.SHOP.t8"), steps[i].may_read[1][1]);
    }
    fixture_free(f);
}

static void adopt_fn(struct core *core, void *image)
{
    CHECK(broker_authorizer_adopt(broker_of(core), image));
}

/* Lets carl read the topic under the ACL id, or removes that id if the topic is NULL. */
static void image_set(struct cluster_image *image, uint16_t number, const char *topic)
{
    struct uuid id = {{1, (uint8_t)number, (uint8_t)(number >> 8)}};
    struct cluster_record record = {.type = CLUSTER_RECORD_REMOVE_ACCESS_CONTROL_ENTRY,
                                    .remove_access_control_entry.id = id};
    struct wire_writer w;
    if (topic)
        record = (struct cluster_record){
            .type = CLUSTER_RECORD_ACCESS_CONTROL_ENTRY,
            .access_control_entry = {.id = id,
                                     .resource_type = SECURITY_ACL_TOPIC,
                                     .resource_name = slice_text(topic),
                                     .pattern_type = SECURITY_ACL_LITERAL,
                                     .principal = SLICE_LITERAL("User:carl"),
                                     .host = SLICE_LITERAL("*"),
                                     .operation = SECURITY_ACL_READ,
                                     .permission_type = SECURITY_ACL_ALLOW}};
    wire_writer_init_growing(&w);
    cluster_record_encode(&record, &w);
    assert_int_equal(cluster_image_apply(image, wire_writer_output(&w), NULL), ERR_OK);
    wire_writer_deinit(&w);
}

/* Random changes reuse ids, and give one ACL several ids. */
static void changes_check(struct fixture *f, struct cluster_image *image)
{
    static const char *const topics[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    const char *granted[4] = {NULL};
    uint32_t seed = 1;
    for (unsigned step = 0; step < 200; step++) {
        seed = seed * 1664525u + 1013904223u;
        size_t slot = seed >> 30;
        granted[slot] = granted[slot] ? NULL : topics[(seed >> 16) % COUNT_OF(topics)];
        image_set(image, (uint16_t)(0x8000 + 85 * slot), granted[slot]);
        if (seed >> 24 & 1)
            continue;
        fixture_on(f, 0, adopt_fn, image);
        for (size_t i = 0; i < COUNT_OF(topics); i++) {
            struct question question = {
                .user = "carl", .operation = SECURITY_ACL_READ, .topic = topics[i]};
            bool is_granted = false;
            for (size_t j = 0; j < COUNT_OF(granted); j++)
                is_granted |= granted[j] == topics[i];
            fixture_on(f, 0, ask_fn, &question);
            assert_int_equal(question.is_allowed, is_granted);
        }
    }
}

static void additions_to_many_acls_of_a_cluster_copy_few(void **state)
{
    enum { MANY = 1100 };
    struct fixture *f = guarded_new();
    struct budget budget;
    budget_init(&budget, SIZE_MAX);
    struct cluster_image *image = cluster_image_new(&budget);
    for (unsigned i = 0; i < MANY; i++) {
        char name[8];
        (void)snprintf(name, sizeof(name), "t%u", i);
        image_set(image, (uint16_t)i, name);
    }
    fixture_on(f, 0, adopt_fn, image);
    image_set(image, MANY, "orders");
    fixture_on(f, 0, adopt_fn, image);
    assert_int_equal(ask(f, 0, "carl", SECURITY_ACL_READ).count, MANY + 1);
    assert_int_equal(copied(f), 1);
    changes_check(f, image);
    assert_true(ask(f, 0, "carl", SECURITY_ACL_READ).is_allowed);
    cluster_image_free(image);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accounts_have_acls_of_their_own),
        cmocka_unit_test(without_an_authorizer_everybody_may_do_everything),
        cmocka_unit_test(acls_hold_on_every_core_and_after_a_restart),
        cmocka_unit_test(additions_to_many_acls_copy_few),
        cmocka_unit_test(additions_to_many_acls_of_a_cluster_copy_few),
        cmocka_unit_test(a_record_is_read_back_whole_or_not_at_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
