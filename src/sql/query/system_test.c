// Tests that the rows of a system table count in the memory budget.
// SPDX-License-Identifier: Apache-2.0
#include "broker/broker_fixture.h"
#include "sql/query/query.h"

struct reading {
    struct budget *budget;
    size_t row_count;
    size_t charged_size;
    bool has_failed;
};

static struct slice text_at(size_t row)
{
    const struct slice texts[] = {SLICE_NULL, SLICE_LITERAL(""), SLICE_LITERAL("text")};
    return texts[row / 2 % COUNT_OF(texts)];
}

static void fill(void *arg, struct core *core, struct query_rows *rows)
{
    const struct reading *reading = arg;
    for (size_t i = 0; i < reading->row_count; i++)
        query_rows_add_text(rows, text_at(i));
    query_rows_end(rows);
}

static void filled(void *arg, const struct query_rows *rows)
{
    struct reading *reading = arg;
    reading->charged_size = budget_used(reading->budget);
    reading->has_failed = query_snapshot_failed(rows);
    for (size_t i = 0; i < query_snapshot_count(rows); i++) {
        struct slice text = query_snapshot_text(rows, i, 0);
        CHECK(slice_equal(text, text_at(i)) && !text.data == !text_at(i).data);
    }
}

static void table_read(struct core *core, void *arg)
{
    struct reading *reading = arg;
    size_t used = budget_used(reading->budget);
    query_snapshot(&(struct query_table){"t", "a TEXT", fill, arg}, core, NULL, filled, arg);
    reading->charged_size -= used;
    CHECK(budget_used(reading->budget) == used);
}

static void a_full_budget_refuses_only_large_tables(void **state)
{
    struct fixture *f = fixture_new(1);
    struct reading large = {.budget = &f->budget, .row_count = 300000};
    struct reading small = {.budget = &f->budget, .row_count = 1000};
    fixture_on(f, 0, table_read, &large);
    assert_false(large.has_failed);
    assert_in_range(large.charged_size, 16 * large.row_count, 24 * large.row_count);
    budget_charge_always(&f->budget, f->budget.size_max);
    fixture_on(f, 0, table_read, &large);
    fixture_on(f, 0, table_read, &small);
    budget_release(&f->budget, f->budget.size_max);
    assert_true(large.has_failed);
    assert_false(small.has_failed);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_full_budget_refuses_only_large_tables)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
