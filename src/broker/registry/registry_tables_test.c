// Tests that a change in the registry decodes only its own entries, and that memory is counted.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "broker/authorizer_state.h"
#include "broker/registry/state.h"
#define FIXTURE_MODULES &broker_registry_module
#include "broker/broker_fixture.h"

#define MANY 1100

/* Sets the ACLs with the numbers in a range, and then has the table adopt them. */
struct step {
    unsigned start, end;
    uint8_t id; /* is only in the value; 0 deletes */
    bool is_new_topic;
    size_t count, copied_count, changed_count; /* as expected afterwards */
};

struct run {
    const struct step *step;
    int64_t offset;
    size_t count, copied_count, changed_count;
    size_t registry_size, compiled_size; /* the growth of the overhead */
};

static void acl_apply(struct broker_registry *registry, struct run *run, unsigned number)
{
    struct text key = {0}, value = {0};
    char name[16];
    (void)snprintf(name, sizeof(name), "t%u", number);
    const struct security_acl acl = {.resource = SECURITY_ACL_TOPIC,
                                     .pattern = SECURITY_ACL_LITERAL,
                                     .name = slice_text(name),
                                     .principal = SLICE_LITERAL("User:carl"),
                                     .host = SLICE_LITERAL("*"),
                                     .operation = SECURITY_ACL_READ,
                                     .permission = SECURITY_ACL_ALLOW};
    broker_authorizer_record_encode(&(struct uuid){{run->step->id, 1}}, &acl, &value);
    text_add_text(&key, "table/");
    CHECK(!broker_authorizer_import(text_slice(&value), &key, NULL));
    CHECK(!broker_registry_apply(registry, run->offset++, text_slice(&key),
                                 run->step->id ? text_slice(&value) : SLICE_NULL));
    text_deinit(&key);
    text_deinit(&value);
}

static void step_fn(struct core *core, void *arg)
{
    struct run *run = arg;
    struct broker_registry *registry = broker_registry_of(core);
    const struct budget *budget = reactor_budget(core_reactor(core));
    const struct authorizer_entry *entry;
    size_t before = atomic_load(&budget->overhead);
    if (run->step->is_new_topic) {
        broker_registry_restart(registry);
        run->offset = 0;
    }
    for (unsigned i = run->step->start; i < run->step->end; i++)
        acl_apply(registry, run, i);
    broker_registry_pass_end(registry);
    run->registry_size = atomic_load(&budget->overhead) - before;
    registry->stale_tables = 1u << BROKER_TABLE_ACL;
    broker_registry_tables_update(registry);
    run->compiled_size = atomic_load(&budget->overhead) - before - run->registry_size;
    run->count = broker_table_count(core, BROKER_TABLE_ACL);
    run->copied_count = broker_table_now(core, BROKER_TABLE_ACL)->entries.count;
    run->changed_count = 0;
    for (size_t at = 0; (entry = broker_table_next(core, BROKER_TABLE_ACL, &at));)
        run->changed_count += entry->id.bytes[0] == run->step->id;
}

static void a_table_follows_the_registry(void **state)
{
    static const struct broker_authorizer_options authorizer = {0};
    static const struct step steps[] = {
        {0, MANY, 1, false, MANY, MANY, MANY},
        {MANY, MANY + 2, 2, false, MANY + 2, 2, 2},
        {MANY + 1, MANY + 3, 3, false, MANY + 3, MANY + 3, 2},
        {0, 3, 0, false, MANY, MANY, 0},
        {0, 1, 4, false, MANY + 1, 1, 1},
        {5, 10, 5, true, 5, 5, 5},
    };
    struct fixture *f = fixture_new(1);
    struct run run = {0};
    fixture_stop(f);
    f->authorizer = &authorizer;
    fixture_start(f);
    for (run.step = steps; run.step < steps + COUNT_OF(steps); run.step++) {
        fixture_on(f, 0, step_fn, &run);
        assert_int_equal(run.count, run.step->count);
        assert_int_equal(run.copied_count, run.step->copied_count);
        assert_int_equal(run.changed_count, run.step->changed_count);
        if (run.step == steps) {
            assert_in_range(run.registry_size, 64 * MANY, 512 * MANY);
            assert_in_range(run.compiled_size, 64 * MANY, 512 * MANY);
        }
    }
    fixture_stop(f);
    assert_int_equal(atomic_load(&f->budget.overhead), 0);
    fixture_start(f);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_table_follows_the_registry)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
