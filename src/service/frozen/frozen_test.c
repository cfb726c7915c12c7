// Tests the plans that are chosen while a cluster has nodes of earlier versions.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "service/frozen/frozen.h"
#include "service/operator/operator_fixture.h"

static enum err describe(void *arg, struct slice name, struct operator_topic *out,
                         struct diag *diag)
{
    out->source = arg;
    return ERR_OK;
}

/* Returns the minor number of the oldest version that can load the plan, or 0 if it is refused. */
static int version_of(const char *source_text, const char *text, int oldest_node)
{
    struct syntax_statement source, statement;
    struct operator_plan *plan = NULL;
    struct syntax_error error;
    struct fixture f;
    struct arena arena;
    fixture_init(&f);
    arena_init(&arena, 0);
    assert_int_equal(syntax_parse(&arena, slice_text(source_text), &source, &error), ERR_OK);
    assert_int_equal(syntax_parse(&arena, slice_text(text), &statement, &error), ERR_OK);
    const struct operator_plan_request request = {.statement = &statement,
                                                  .describe = describe,
                                                  .arg = &source,
                                                  .meter = &f.meter,
                                                  .frozen = frozen_plan,
                                                  .is_legacy = oldest_node <= 3,
                                                  .has_0_4 = oldest_node <= 4};
    int version = 0;
    if (!operator_plan_new(&request, &plan, &error)) {
        struct slice saved = operator_plan_saved(plan);
        version = operator_plan_is_legacy(saved) ? 3 : operator_plan_is_after_0_4(saved) ? 5 : 4;
    }
    operator_plan_free(plan);
    arena_deinit(&arena);
    return version;
}

static void every_node_can_load_the_plan(void **state)
{
    const char *source = "CREATE SOURCE t (n INTEGER, o JSON)";
    const char *path = "CREATE MATERIALIZED VIEW v AS SELECT o.a FROM t";
    const char *real = "CREATE MATERIALIZED VIEW v AS SELECT coalesce(n, 0.5) AS x FROM t";
    assert_int_equal(version_of(source, path, 5), 5);
    assert_int_equal(version_of(source, path, 4), 4);
    assert_int_equal(version_of(source, path, 3), 0);
    assert_int_equal(version_of(source, real, 4), 4);
    assert_int_equal(version_of(source, real, 3), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_node_can_load_the_plan)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
