// Tests that queries see only what their caller may read or describe, and can be cancelled.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/query_fixture.h"

static const struct slice supers[] = {SLICE_LITERAL("User:admin")};
static const struct broker_authorizer_options authorizer = {.super_users = supers,
                                                            .super_user_count = 1};
static struct fixture *fixture;
static struct query *query;

static int setup(void **state)
{
    fixture = fixture_new(1);
    assert_int_equal(fixture_create(fixture, 0, "orders", 1), ERR_OK);
    fixture_stop(fixture);
    fixture->authorizer = &authorizer;
    fixture_start(fixture);
    query = query_fixture_open(fixture);
    return 0;
}

static int teardown(void **state)
{
    query_fixture_close(fixture, query);
    return 0;
}

static void expect(const char *user, const char *sql, enum err err, const char *words)
{
    const struct security_principal_options options = {.login = SECURITY_LOGIN_PASSWORD,
                                                       .name = slice_text(user)};
    const struct security_principal *principal = security_principal_new(&options);
    struct run run = {.query = query, .caller.principal = principal};
    if (run_query(fixture, &run, sql) != err)
        fail_msg("%s: %s", sql, run.diag.text);
    assert_string_equal(err ? run.diag.text : (const char *)text_slice(&run.out).data, words);
    text_deinit(&run.out);
    security_principal_unref(principal);
}

static void topics_of_others_are_not_there(void **state)
{
    expect("admin", "SELECT count(*) AS n FROM orders", ERR_OK, "{\"n\":0}\n");
    expect("admin", "SELECT name FROM sys.topics", ERR_OK, "{\"name\":\"orders\"}\n");
    expect("alice", "SELECT * FROM orders", ERR_ACCESS, "alice may not read the topic orders.");
    /* the error does not reveal whether the topic exists */
    expect("alice", "SELECT * FROM order", ERR_INVALID,
           "Syntax error near \"order\". If this is a topic name, put it in double quotes.");
    expect("alice", "SELECT * FROM invoices", ERR_ACCESS, "alice may not read the topic invoices.");
    expect("alice", "SELECT count(*) AS n FROM sys.topics", ERR_OK, "{\"n\":0}\n");
    expect("alice", "SELECT count(*) AS n FROM sys.settings", ERR_OK, "{\"n\":0}\n");
}

static void a_cancelled_query_ends(void **state)
{
    struct run run = {
        .query = query, .caller.principal = &security_principal_anonymous, .is_cancelling = true};
    assert_int_equal(
        run_query(fixture, &run,
                  "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"),
        ERR_CANCELLED);
    assert_int_equal(run.pieces, 1);
    text_deinit(&run.out);
}

static void memory_is_bounded(void **state)
{
    expect("alice", "SELECT length(randomblob(100000000))", ERR_NO_MEMORY,
           "The query exceeded the memory limit for queries. Select fewer columns or groups.");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(topics_of_others_are_not_there),
        cmocka_unit_test(a_cancelled_query_ends),
        cmocka_unit_test(memory_is_bounded),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
