// Evaluates a scan that only selects columns and compares them with literals, without SQLite.
// SPDX-License-Identifier: Apache-2.0
//
// It reads the SQL of plan_fast_sql.c. SQLite still evaluates every other scan, and every record
// for which it would convert a value.
#include <ctype.h>

#include "sql/operator/plan.h"

enum constant { ALWAYS_NULL = -1, ALWAYS_ONE = -2 };

struct test {
    int column;
    const char *accepts; /* has 'y' for the outcomes less, equal and greater that pass */
    struct query_value literal;
};

struct operator_direct {
    int *columns; /* of the input, or an enum constant */
    size_t test_count;
    struct test tests[] COUNTED_BY(test_count);
};

/* --- planning --------------------------------------------------------------------------------- */

struct parser {
    struct operator_planner *planner;
    struct slice rest;
};

static bool skip(struct parser *parser, const char *words)
{
    struct slice rest = parser->rest;
    struct syntax_token token = syntax_token_next(&rest);
    parser->rest = syntax_token_is(&token, words) ? rest : parser->rest;
    return syntax_token_is(&token, words);
}

static bool column_parse(struct parser *parser, int *out)
{
    struct operator_plan *plan = parser->planner->plan;
    if (!skip(parser, "t0") || !skip(parser, "."))
        return false;
    struct syntax_token token = syntax_token_next(&parser->rest);
    struct slice name = syntax_token_unquote(&token, &plan->arena);
    /* The table's own window_start is not in quotes. */
    *out = name.data && token.kind != SYNTAX_WORD
               ? operator_plan_column(&plan->sources[0], (const char *)name.data)
               : -1;
    return *out >= 0;
}

static bool result_parse(struct parser *parser, int *out)
{
    struct slice rest = parser->rest;
    bool is_one = slice_equal_text(syntax_token_next(&rest).text, "1");
    *out = is_one ? ALWAYS_ONE : ALWAYS_NULL;
    if (is_one)
        parser->rest = rest;
    else if (!skip(parser, "NULL") && !column_parse(parser, out))
        return false;
    if (skip(parser, "AS"))
        (void)syntax_token_next(&parser->rest);
    return true;
}

/* No affinity changes a string that begins with a letter, or a number beside a field that is not
 * TEXT. */
static bool literal_parse(struct parser *parser, struct test *test)
{
    struct operator_plan *plan = parser->planner->plan;
    struct syntax_token token = syntax_token_next(&parser->rest);
    int field = test->column - QUERY_COLUMN_FIELDS;
    if (token.kind == SYNTAX_STRING) {
        test->literal = (struct query_value){.type = SQLITE_TEXT,
                                             .bytes = syntax_token_unquote(&token, &plan->arena)};
        return test->literal.bytes.size > 0 && isalpha(test->literal.bytes.data[0]);
    }
    test->literal = query_value_integer(0);
    return field >= 0 && plan->sources[0].fields.list[field].type.kind != SYNTAX_TEXT &&
           text_parse_i64(token.text, &test->literal.integer);
}

static bool test_parse(struct parser *parser, struct test *test)
{
    static const char *const signs[][2] = {{"=", "-y-"},  {"<>", "y-y"}, {"<", "y--"},
                                           {"<=", "yy-"}, {">", "--y"},  {">=", "-yy"}};
    while (skip(parser, "("))
        continue;
    if (!column_parse(parser, &test->column))
        return false;
    for (size_t i = 0; i < COUNT_OF(signs) && !test->accepts; i++)
        test->accepts = skip(parser, signs[i][0]) ? signs[i][1] : NULL;
    /* The printer encloses each comparison, so the other parentheses can only group ANDs. */
    if (!test->accepts || !literal_parse(parser, test) || !skip(parser, ")"))
        return false;
    while (skip(parser, ")"))
        continue;
    return true;
}

void operator_direct_plan(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    struct parser parser = {planner, slice_text(plan->scan_sql)};
    struct test tests[OPERATOR_TERMS_MAX] = {0};
    size_t count = 0;
    int *columns = operator_plan_allocate(planner, plan->scan_count + 1, sizeof(*columns));
    bool fits = columns && skip(&parser, "SELECT");
    for (size_t i = 0; i < plan->scan_count && fits; i++)
        fits = (i == 0 || skip(&parser, ",")) && result_parse(&parser, &columns[i]);
    static const char *const words[] = {"FROM", "main", ".", "leat_new_0", "AS", "t0"};
    for (size_t i = 0; i < COUNT_OF(words) && fits; i++)
        fits = skip(&parser, words[i]);
    while (fits && skip(&parser, count ? "AND" : "WHERE"))
        fits = count < COUNT_OF(tests) && test_parse(&parser, &tests[count++]);
    if (!fits || syntax_token_next(&parser.rest).kind)
        return;
    struct operator_direct *direct =
        operator_plan_allocate(planner, 1, sizeof(*direct) + count * sizeof(*tests));
    if (!direct)
        return;
    *direct = (struct operator_direct){.columns = columns, .test_count = count};
    memcpy(direct->tests, tests, count * sizeof(*tests));
    plan->direct = direct;
    plan->is_streaming = false;
}

/* --- evaluating ------------------------------------------------------------------------------- */

bool operator_direct_run(struct operator_task *task)
{
    const struct operator_plan *plan = task->plan;
    const struct operator_direct *direct = plan->direct;
    for (const struct test *test = direct->tests; test < direct->tests + direct->test_count;
         test++) {
        struct query_value value = operator_scan_column(task, test->column);
        if (value.type == SQLITE_NULL)
            return !operator_cells_is_nan(&value);
        if (query_values_has_bytes(&value) != query_values_has_bytes(&test->literal))
            return false;
        int order = query_values_compare(&value, &test->literal);
        if (test->accepts[1 + (order > 0) - (order < 0)] != 'y')
            return true;
    }
    for (size_t i = 0, first = plan->key_count + plan->extra_count; i < plan->scan_count; i++) {
        int column = direct->columns[i];
        struct query_value value = column >= 0            ? operator_scan_column(task, column)
                                   : column == ALWAYS_ONE ? query_value_integer(1)
                                                          : QUERY_VALUE_NULL;
        if (query_values_has_bytes(&value) && i - first < plan->function_count &&
            plan->functions[i - first] >= OPERATOR_SUM &&
            plan->functions[i - first] <= OPERATOR_AVG) {
            text_clear(&task->rows);
            return false;
        }
        query_values_put(&task->rows, &value, 1);
    }
    return true;
}
