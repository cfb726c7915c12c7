// Finds the operations of a plan whose results may differ between two sets of libraries.
// SPDX-License-Identifier: Apache-2.0
//
// State has the results of expressions, and a chain retracts a row by evaluating them again. If a
// result has changed, a sum is wrong from then on, without an error. Probes alone could miss such a
// change, so any other version of SQLite counts as different, except in the operations listed here.
//
// The generated SQL shows the functions, including the binder's own calls. Only the bound
// statement has the types, which show where SQLite converts between a real and its text.
#include "sql/operator/library.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/crc32c.h"
#include "sql/function/fixed.h"
#include "sql/function/function.h"
#include "sql/operator/plan.h"
#include "sql/query/json.h"

#define PROBE_COUNT  256
#define POSITION_MAX 1000000

/* The differences between two fingerprints. */
enum difference {
    DIFFERS_SQLITE = 1 << 0,
    DIFFERS_FIXED = 1 << 1, /* the state has SQLite's results where Leat now has its own */
    DIFFERS_MATHEMATICS = 1 << 2,
    DIFFERS_ICU = 1 << 3,
};

/* Any other function of SQLite depends on its version, and any other of Leat on nothing. */
static const struct {
    const char *names;
    unsigned differences; /* that may change their results */
} operations[] = {
    {"abs sign ceil ceiling floor trunc sqrt mod pi coalesce ifnull iif nullif typeof likely "
     "unlikely likelihood count min max row_number rank dense_rank percent_rank cume_dist ntile "
     "lag lead first_value last_value nth_value length substr substring trim ltrim rtrim instr "
     "replace glob hex unicode char zeroblob",
     0},
    {"round sum total avg -> ->>", DIFFERS_FIXED},
    {"lower upper like", DIFFERS_ICU},
    {"json_each json_tree jsonb_each jsonb_tree", DIFFERS_SQLITE},
    {"acos acosh asin asinh atan atan2 atanh cos cosh exp ln log log10 log2 pow power sin sinh tan "
     "tanh",
     DIFFERS_SQLITE | DIFFERS_MATHEMATICS},
    {"leat_acos leat_asin leat_exp leat_ln leat_log leat_power", DIFFERS_MATHEMATICS},
};

/* --- fingerprints ----------------------------------------------------------------------------- */

struct operator_library operator_library_probe(void)
{
    static double (*const functions[])(double) = {acos, asin, asinh, atan, atanh, cos, cosh, exp,
                                                  log,  log2, log10, sin,  sinh,  tan, tanh};
    uint32_t conversions = 0, mathematics = 0;
    for (int i = 1; i <= PROBE_COUNT; i++) {
        double x = (double)i / (PROBE_COUNT + 1);
        double results[COUNT_OF(functions) + 3] = {pow(x, 1 / x), atan2(x, 1 / x), acosh(1 / x)};
        for (size_t k = 0; k < COUNT_OF(functions); k++)
            results[3 + k] = functions[k](x);
        mathematics = crc32c(mathematics, results, sizeof(results));
        char text[80];
        (void)sqlite3_snprintf(sizeof(text), text, "%!.15g %!.20e", x, ldexp(x, i));
        conversions = crc32c(conversions, text, strlen(text));
    }
    return (struct operator_library){.version = sqlite3_libversion_number(),
                                     .conversions = (int64_t)conversions + 1,
                                     .mathematics = mathematics,
                                     .has_icu = sqlite3_compileoption_used("ENABLE_ICU")};
}

static unsigned differences_find(const struct operator_library *earlier,
                                 const struct operator_library *now)
{
    bool is_recorded = earlier->conversions != 0;
    unsigned differences = earlier->has_icu != now->has_icu ? DIFFERS_ICU : 0;
    if (earlier->version != now->version || earlier->conversions != now->conversions)
        differences |= DIFFERS_SQLITE;
    if (is_recorded && earlier->mathematics != now->mathematics)
        differences |= DIFFERS_MATHEMATICS;
    if (!is_recorded && !function_fixed_is_reference(earlier->version))
        differences |= DIFFERS_FIXED;
    return differences;
}

/* --- the generated SQL ------------------------------------------------------------------------ */

struct search {
    const struct operator_plan *plan;
    unsigned differences;
    char found[96]; /* the first operation that they may change, or empty */
};

static void found_set(struct search *search, const char *kind, struct slice name)
{
    if (!search->found[0])
        (void)snprintf(search->found, sizeof(search->found), "%s %.*s", kind, (int)name.size,
                       name.data);
}

static unsigned operation_differences(const struct syntax_token *name)
{
    const struct syntax_token word = {.kind = name->kind == SYNTAX_SIGN ? SYNTAX_SIGN : SYNTAX_WORD,
                                      .text = syntax_token_inner(name)};
    for (size_t i = 0; i < COUNT_OF(operations); i++)
        if (syntax_token_is(&word, operations[i].names))
            return operations[i].differences;
    const struct function *function = function_find_name(word.text);
    return function && function->flags & FUNCTION_SQLITE ? DIFFERS_SQLITE : 0;
}

/* SQLite's conversions have an error of a few parts in 2^64 before they round to a double. That
 * matters only for a number that is almost halfway between two doubles, or has an extreme size. */
static bool is_read_alike(const struct syntax_token *number)
{
    long double exact = strtold((const char *)number->text.data, NULL), error = exact * 0x1p-60L;
    bool is_extreme = exact != 0 && (exact < 1e-30L || exact > 1e30L);
    int64_t integer;
    return text_parse_i64(number->text, &integer) ||
           (!is_extreme && (double)(exact - error) == (double)(exact + error));
}

static void sql_search(struct search *search, const char *sql)
{
    struct slice rest = slice_text(sql ? sql : "");
    struct syntax_token before = {0};
    for (struct syntax_token token; (token = syntax_token_next(&rest)).kind; before = token) {
        if (syntax_token_is_name(&before) && syntax_token_is(&token, "(") &&
            operation_differences(&before) & search->differences)
            found_set(search, "the function", syntax_token_inner(&before));
        if (syntax_token_is(&token, "-> ->> like") &&
            operation_differences(&token) & search->differences)
            found_set(search, "the operator", token.text);
        if (token.kind == SYNTAX_NUMBER && search->differences & DIFFERS_SQLITE &&
            !is_read_alike(&token))
            found_set(search, "the number", token.text);
    }
}

/* --- the bound statement ---------------------------------------------------------------------- */

static bool may_be_real(const struct syntax_expr *expr)
{
    return expr->type.kind == SYNTAX_REAL ||
           (expr->type.kind == SYNTAX_ANY && expr->kind != SYNTAX_EXPR_LITERAL);
}

static bool converts_real(const struct syntax_expr *expr)
{
    if (expr->kind == SYNTAX_EXPR_CAST)
        return expr->target.kind == SYNTAX_TEXT && may_be_real(expr->operands);
    size_t count = 0, index = 0;
    for (const struct syntax_expr *operand = expr->operands; operand; operand = operand->next)
        count++;
    const struct function *function =
        expr->kind == SYNTAX_EXPR_CALL ? function_find(expr->text, count) : NULL;
    bool takes_text = syntax_tree_is_operator(expr, "|| LIKE GLOB");
    for (const struct syntax_expr *operand = expr->operands; operand; operand = operand->next) {
        if (function)
            takes_text = function_argument(function, index++) == FUNCTION_TAKES_TEXT;
        if (takes_text && may_be_real(operand))
            return true;
    }
    return false;
}

/* Of a value without a type, only the sample tells. */
static bool may_be_text(const struct operator_plan *plan, const struct syntax_expr *expr)
{
    if (expr->kind != SYNTAX_EXPR_NAME || expr->type.kind != SYNTAX_ANY)
        return expr->type.kind == SYNTAX_TEXT;
    for (size_t i = 0; i < plan->summary.input_count; i++) {
        const struct query_field *field =
            query_fields_find(&plan->sources[i].fields, expr->names[expr->name_count - 1]);
        if (field && field->seen & 1U << QUERY_JSON_TEXT)
            return true;
    }
    return false;
}

/* Returns true if SQLite may read a string as a real. */
static bool parses_real(const struct operator_plan *plan, const struct syntax_expr *expr)
{
    size_t count = 0, index = 0;
    bool has_real = false;
    for (const struct syntax_expr *operand = expr->operands; operand; operand = operand->next) {
        count++;
        has_real |= operand->type.kind == SYNTAX_REAL && operand->kind != SYNTAX_EXPR_LITERAL;
    }
    const struct function *function =
        expr->kind == SYNTAX_EXPR_CALL ? function_find(expr->text, count) : NULL;
    bool takes_number = syntax_tree_is_operator(expr, "+ - * / %") ||
                        (expr->kind == SYNTAX_EXPR_UNARY && slice_equal_text(expr->text, "-")) ||
                        (expr->kind == SYNTAX_EXPR_CAST && expr->target.kind == SYNTAX_REAL) ||
                        (has_real && syntax_tree_is_operator(expr, "= <> < <= > >= IS"));
    for (const struct syntax_expr *operand = expr->operands; operand; operand = operand->next) {
        if (function)
            takes_number =
                function_argument(function, index++) == FUNCTION_TAKES_NUMBER ||
                syntax_token_is(&(struct syntax_token){.kind = SYNTAX_WORD, .text = expr->text},
                                "sum total avg abs round");
        if (takes_number && may_be_text(plan, operand))
            return true;
    }
    return false;
}

/* Version 3.40 reduces a position of substr() to 32 bits, and later versions do not. */
static bool is_small(const struct syntax_expr *expr)
{
    int64_t number;
    if (plan_chain_constant(expr, &number))
        return llabs(number) < POSITION_MAX;
    if (syntax_tree_is_operator(expr, "+ -"))
        return is_small(expr->operands) && is_small(expr->operands->next);
    return expr->kind == SYNTAX_EXPR_CALL &&
           (slice_equal_text(expr->text, "length") || slice_equal_text(expr->text, "instr"));
}

static bool expr_visit(void *arg, const struct syntax_expr *expr, struct text *out)
{
    const struct search *search = arg;
    bool is_substr =
        expr->kind == SYNTAX_EXPR_CALL && expr->operands &&
        (slice_equal_text(expr->text, "substr") || slice_equal_text(expr->text, "substring"));
    for (const struct syntax_expr *at = is_substr ? expr->operands->next : NULL; at; at = at->next)
        if (!is_small(at))
            found_set(arg, "a computed position in", expr->text);
    if (converts_real(expr) || parses_real(search->plan, expr))
        found_set(arg, "a conversion between REAL and TEXT in",
                  expr->kind == SYNTAX_EXPR_CAST ? SLICE_LITERAL("CAST") : expr->text);
    return false;
}

static enum err input_describe(void *arg, struct slice name, struct operator_topic *out,
                               struct diag *diag)
{
    const struct operator_plan *plan = ((const struct search *)arg)->plan;
    for (size_t i = 0; i < plan->summary.input_count; i++) {
        struct slice exact = plan->summary.inputs[i].name;
        if (slice_equal(exact, name) || (!out->fields && syntax_token_alike(exact, name)))
            *out = (struct operator_topic){.name = exact, .fields = &plan->sources[i].fields};
    }
    return out->fields ? ERR_OK : ERR_INVALID;
}

static enum err statement_search(struct search *search)
{
    const struct operator_plan_request request = {.describe = input_describe, .arg = search};
    struct operator_binding binding = {.request = &request};
    struct syntax_error error = {0};
    struct text printed = {0};
    enum err err = operator_plan_bind(&binding, &search->plan->statement, &error);
    /* The printer visits every expression, including those of subqueries. */
    const struct syntax_printer printer = {.tree = &binding.bound.tree,
                                           .out = &printed,
                                           .is_canonical = true,
                                           .replace = expr_visit,
                                           .arg = search};
    if (!err)
        syntax_tree_print(&printer, binding.bound.tree.query);
    else if (err != ERR_NO_MEMORY)
        found_set(search, "a statement that", SLICE_LITERAL("this version cannot examine"));
    text_deinit(&printed);
    arena_deinit(&binding.arena);
    return err == ERR_NO_MEMORY ? err : ERR_OK;
}

/* --- the verdict ------------------------------------------------------------------------------ */

/* The copies of tables that a pass keeps have the values of records, and no results. */
static bool has_state(const struct operator_plan *plan)
{
    for (size_t i = 0; i < plan->chain.stage_count; i++)
        if (plan->chain.stages[i].kind > PLAN_UNION || plan->chain.stages[i].is_changing)
            return true;
    return plan->kind != OPERATOR_PASS && plan->kind != OPERATOR_CHAIN;
}

static void explain(const struct search *search, int64_t earlier, int64_t now, struct diag *diag)
{
    diag_set(diag,
             "The state was computed with SQLite %d.%d.%d, and this server has %s%d.%d.%d. The "
             "query uses %s, whose results may differ. Run a build with the earlier libraries, or "
             "replace the query with the option rebuild = true.",
             (int)(earlier / 1000000), (int)(earlier / 1000 % 1000), (int)(earlier % 1000),
             earlier == now ? "another processor, C library or build of " : "",
             (int)(now / 1000000), (int)(now / 1000 % 1000), (int)(now % 1000), search->found);
}

enum err operator_library_check(const struct operator_plan *plan,
                                const struct operator_library *earlier,
                                enum operator_library_verdict *out, struct diag *diag)
{
    const struct operator_library now = operator_library_probe();
    if (earlier->conversions == 0 && earlier->version == now.version) {
        bool is_alike = function_fixed_is_reference(now.version) || !has_state(plan);
        *out = is_alike ? OPERATOR_LIBRARY_VALID : OPERATOR_LIBRARY_VALID_AS_IS;
        return ERR_OK;
    }
    struct search search = {plan, has_state(plan) ? differences_find(earlier, &now) : 0, ""};
    if (search.differences) {
        sql_search(&search, plan->scan_sql);
        sql_search(&search, plan->result_sql);
        for (size_t i = 0; i < plan->chain.stage_count; i++)
            sql_search(&search, plan->chain.stages[i].sql);
    }
    if (search.differences & DIFFERS_SQLITE && statement_search(&search))
        return ERR_NO_MEMORY;
    if (search.found[0])
        explain(&search, earlier->version, now.version, diag);
    *out = search.found[0] ? OPERATOR_LIBRARY_INVALID : OPERATOR_LIBRARY_VALID;
    return ERR_OK;
}
