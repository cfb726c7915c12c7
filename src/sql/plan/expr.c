// Binds the operators of an expression.
// SPDX-License-Identifier: Apache-2.0
//
// An expression is bound from its leaves upward. Each operator then has typed operands, converts
// them to the types that it needs, and gets a type of its own. SQLite knows none of these types,
// so a conversion is a change of the tree, which replaces the operand in place.
#include <ctype.h>

#include "lib/base/hex.h"
#include "sql/plan/state.h"

static void bind_node(struct binder *binder, struct syntax_expr *expr);

static struct syntax_expr **list_new(struct binder *binder, size_t count)
{
    return plan_node_array(binder, count, sizeof(struct syntax_expr *));
}

/* --- values ----------------------------------------------------------------------------------- */

/* A blob is written as x'0a1b'. */
static bool is_blob_literal(const struct syntax_expr *expr)
{
    return expr->kind == SYNTAX_EXPR_LITERAL && tolower(expr->text.data[0]) == 'x';
}

static struct syntax_data_type literal_type(const struct syntax_expr *literal)
{
    struct slice text = literal->text;
    int64_t integer;
    if (text.data[0] == '\'')
        return BINDER_TYPE(TEXT);
    if (is_blob_literal(literal))
        return BINDER_TYPE(BLOB);
    if (plan_node_is_null(literal))
        return BINDER_TYPE(ANY);
    if (isalpha(text.data[0]))
        return BINDER_CONDITION; /* TRUE or FALSE */
    bool is_hexadecimal = text.size > 1 && tolower(text.data[1]) == 'x';
    /* SQLite reads a decimal integer that exceeds 64 bits as a real. */
    return is_hexadecimal || text_parse_i64(text, &integer) ? BINDER_TYPE(INTEGER)
                                                            : BINDER_TYPE(REAL);
}

/* The number of a parameter such as $1 is kept in column. */
static void bind_parameter(struct binder *binder, struct syntax_expr *expr)
{
    uint64_t number;
    if (expr->text.data[0] != '$' ||
        !text_parse_u64(slice_make(expr->text.data + 1, expr->text.size - 1), &number))
        return;
    CHECK(number >= 1 && number <= binder->plan->parameter_count);
    expr->column = (size_t)number;
    expr->type = binder->plan->parameters[number - 1];
}

static void bind_negation(struct binder *binder, struct syntax_expr *expr)
{
    struct syntax_expr *value = expr->operands;
    struct syntax_data_type type = value->type;
    /* SQLite has no value for months, so the interval itself is negated. */
    if (value->kind == SYNTAX_EXPR_INTERVAL && value->months != 0) {
        value->months = -value->months;
        value->interval_ms = -value->interval_ms;
        plan_node_replace(expr, value);
        return;
    }
    /* A DECIMAL must not reach SQLite's arithmetic; see the README. */
    if (type.kind == SYNTAX_DECIMAL) {
        plan_node_call(binder, value, "leat_decimal_negate");
        plan_node_replace(expr, value);
        expr->type = type;
        return;
    }
    plan_dialect_operands(binder, expr);
    plan_cast_number(binder, value);
    enum syntax_type kind = value->type.kind;
    if (kind == SYNTAX_INTEGER || kind == SYNTAX_REAL || kind == SYNTAX_SPAN)
        expr->type = value->type;
    expr->shape =
        plan_idiom_is_interval(binder, value) ? SYNTAX_SHAPE(DURATION) : SYNTAX_SHAPE(NUMBER);
    if (kind == SYNTAX_INTEGER)
        plan_dialect_arithmetic(binder, expr); /* the lowest integer overflows */
}

static void bind_unary(struct binder *binder, struct syntax_expr *expr)
{
    struct syntax_expr *value = expr->operands;
    plan_document_decode(binder, value);
    if (slice_equal_text(expr->text, "NOT")) {
        plan_cast_condition(binder, value);
        expr->type = BINDER_CONDITION;
    } else if (slice_equal_text(expr->text, "+")) {
        expr->type = value->type;
        expr->time = value->time;
    } else if (slice_equal_text(expr->text, "~")) {
        plan_cast_number(binder, value);
        expr->type = BINDER_TYPE(INTEGER);
    } else {
        bind_negation(binder, expr);
    }
}

/* --- comparisons ------------------------------------------------------------------------------ */

static size_t width_of(const struct syntax_expr *expr)
{
    if (expr->kind == SYNTAX_EXPR_SUBQUERY)
        return expr->query->columns.count;
    return expr->kind == SYNTAX_EXPR_ROW ? plan_node_count(expr->operands) : 1;
}

/* Puts a SELECT that converts the columns of a subquery in its place, if it converts any. */
static void query_convert(struct syntax_query **query, struct syntax_query *converted)
{
    for (size_t i = 0; i < converted->columns.count; i++) {
        struct syntax_result *column = &converted->columns.list[i];
        column->type = column->expr->type;
        if (column->expr->kind != SYNTAX_EXPR_NAME)
            *query = converted;
    }
}

/* Returns the first of the values that an operand contributes to a comparison. */
static struct syntax_expr *first_cell(struct syntax_expr *operand, struct syntax_query *converted)
{
    if (converted)
        return converted->cores->items;
    return operand->kind == SYNTAX_EXPR_ROW ? operand->operands : operand;
}

const struct syntax_result *plan_expr_column_behind(const struct syntax_expr *value)
{
    value = plan_idiom_origin(value);
    if (value->kind == SYNTAX_EXPR_COLLATE)
        return plan_expr_column_behind(value->operands);
    if (value->kind == SYNTAX_EXPR_SUBQUERY && value->query->cores->columns.count > 0)
        return plan_expr_column_behind(value->query->cores->columns.list[0].expr);
    bool is_column = value->kind == SYNTAX_EXPR_NAME && value->from &&
                     value->column < value->from->columns.count;
    return is_column ? &value->from->columns.list[value->column] : NULL;
}

/* A numeric field matches the keys that spell its number. In the list of IN, only the affinity of
 * the left side counts. */
static void convert_beside_key(struct binder *binder, const struct syntax_expr *comparison,
                               struct syntax_expr **cells, size_t count)
{
    struct plan *plan = binder->plan;
    bool is_list = comparison->kind == SYNTAX_EXPR_IN && !comparison->query;
    const struct syntax_result *field = NULL;
    bool has_key = false;
    for (size_t i = 0; i < count && binder->request->is_ad_hoc; i++) {
        const struct syntax_result *column = plan_expr_column_behind(cells[i]);
        if (column && column->is_numeric_beside_key && (i == 0 || !is_list))
            field = column;
        has_key |= column && plan_node_is(column->name, "_key");
    }
    if (!field || !has_key)
        return;
    struct plan_constant *partner = plan_node_array(binder, 1, sizeof(*partner));
    *partner = (struct plan_constant){.next = plan->key_partners, .column = field->name};
    plan->key_partners = partner;
    /* A topic's own _key is looked up, and its value is not reused. */
    bool is_own_key =
        cells[0]->from && !cells[0]->from->query && plan_expr_column_behind(cells[0]) != field;
    plan->has_key_list |= comparison->query && !is_own_key;
    for (size_t i = 0; i < count && binder->request->converts_keys; i++)
        plan_node_call(binder, cells[i], PLAN_NUMERIC);
}

/* Converts the operands of a comparison to common types. An operand is a value, a row or a
 * subquery, and IN may have a subquery after them. cells has one column of each at a time.
 *
 * A conversion inside a subquery could change its groups or its order. Its columns are therefore
 * converted in a SELECT around it, which is used only if there was anything to convert. */
static void compare(struct binder *binder, struct syntax_expr *expr)
{
    struct syntax_expr *operands = expr->operands;
    struct syntax_query **query = expr->query ? &expr->query : NULL;
    size_t width = width_of(operands), count = plan_node_count(operands), at = 0;
    size_t cell_count = query ? count + 1 : count;
    bool is_list = expr->kind == SYNTAX_EXPR_IN && width == 1;
    plan_idiom_comparison(binder, operands);
    struct syntax_expr **cells = list_new(binder, count + 1);
    struct syntax_query **converted =
        plan_node_array(binder, count + 1, sizeof(struct syntax_query *));
    for (struct syntax_expr *operand = operands; operand; operand = operand->next, at++) {
        if (width_of(operand) != width)
            return; /* SQLite refuses this */
        if (operand->kind == SYNTAX_EXPR_SUBQUERY && width > 1)
            converted[at] = plan_query_enclose(binder, operand->query);
        cells[at] = first_cell(operand, converted[at]);
    }
    if (query && (*query)->columns.count != width)
        return;
    if (query) {
        converted[count] = plan_query_enclose(binder, *query);
        cells[count] = converted[count]->cores->items;
    }
    for (size_t column = 0; column < width; column++) {
        plan_document_decode_mixed(binder, cells, cell_count, true);
        plan_type_compare(binder, cells, cell_count);
        convert_beside_key(binder, expr, cells, cell_count);
        plan_idiom_adapt(binder, cells, count, is_list);
        if (query)
            plan_idiom_adapt_column(binder, cells[count], cells[0]);
        for (size_t i = 0; i < cell_count; i++)
            cells[i] = cells[i]->next;
    }
    at = 0;
    for (struct syntax_expr *operand = operands; operand; operand = operand->next, at++)
        if (converted[at])
            query_convert(&operand->query, converted[at]);
    if (query)
        query_convert(query, converted[count]);
    if (is_list)
        plan_idiom_extend_list(binder, expr);
}

/* Returns true if a value of the list can cause a conversion of literals. */
static bool converts_literals(const struct syntax_expr *list)
{
    for (const struct syntax_expr *expr = list; expr; expr = expr->next)
        if (plan_type_is_encoded(expr->type) || expr->type.kind == SYNTAX_TIMESTAMP ||
            expr->type.kind == SYNTAX_BOOLEAN || plan_order_is_inner_time(expr) ||
            (expr->kind == SYNTAX_EXPR_SUBQUERY && width_of(expr) > 1) ||
            (expr->kind == SYNTAX_EXPR_ROW && converts_literals(expr->operands)))
            return true;
    return false;
}

/* A key is text if it is UTF-8 without a zero byte, so a blob with such bytes must become text to
 * equal it. */
static void match_key(struct binder *binder, struct syntax_expr *operands)
{
    bool has_key = false, has_blob = false;
    for (const struct syntax_expr *key = operands; key; key = key->next)
        has_key |= key->kind == SYNTAX_EXPR_NAME && key->type.kind == SYNTAX_ANY &&
                   plan_node_is(key->names[key->name_count - 1], "_key");
    for (struct syntax_expr *blob = operands; blob && has_key; blob = blob->next) {
        if (!is_blob_literal(blob))
            continue;
        has_blob = true;
        struct slice digits = slice_make(blob->text.data + 2, blob->text.size - 3);
        size_t size = digits.size / 2;
        uint8_t *bytes = plan_node_array(binder, size + 1, 1);
        bool is_closed = blob->text.data[blob->text.size - 1] == '\'';
        if (is_closed && hex_read(digits, HEX_ANY, bytes) && !memchr(bytes, 0, size) &&
            text_is_utf8(slice_make(bytes, size)))
            plan_node_replace(blob, plan_node_quoted(binder, slice_make(bytes, size)));
    }
    if (has_blob)
        plan_node_unpack(binder, operands);
}

/* With a base, the terms after WHEN are compared with it. Without one, they are conditions. */
static void bind_case(struct binder *binder, struct syntax_expr *expr)
{
    size_t count = plan_node_count(expr->operands), test_count = 0, result_count = 0;
    struct syntax_expr **tests = list_new(binder, count), **results = list_new(binder, count);
    struct syntax_expr *operand = expr->operands;
    if (expr->has_base) {
        tests[test_count++] = operand;
        operand = operand->next;
    }
    for (; operand && operand->next; operand = operand->next->next) {
        tests[test_count++] = operand;
        results[result_count++] = operand->next;
    }
    if (operand)
        results[result_count++] = operand;
    if (expr->has_base) {
        plan_document_decode_mixed(binder, tests, test_count, true);
        bool is_document = plan_document_is_field(tests[0]);
        for (size_t i = 0; i < test_count && is_document; i++)
            plan_document_normalize(binder, tests[i]);
        plan_type_compare(binder, tests, test_count);
        plan_idiom_adapt(binder, tests, test_count, false);
    }
    for (size_t i = 0; i < test_count && !expr->has_base; i++)
        plan_cast_condition(binder, tests[i]);
    expr->type = plan_type_unify(binder, results, result_count);
    expr->shape = plan_nested_common(results, result_count);
}

/* --- other operators -------------------------------------------------------------------------- */

enum binary_kind {
    BINARY_ARITHMETIC,
    BINARY_LOGIC,
    BINARY_EQUALITY,
    BINARY_ORDER,
    BINARY_BITS,
    BINARY_CONCATENATION,
    BINARY_PATH,       /* -> */
    BINARY_PATH_VALUE, /* ->> */
    BINARY_PATTERN,    /* LIKE, GLOB, REGEXP and MATCH */
};

static enum binary_kind binary_kind_of(const struct syntax_expr *expr)
{
    static const char *const signs[] = {[BINARY_ARITHMETIC] = "+ - * / %",
                                        [BINARY_LOGIC] = "AND OR",
                                        [BINARY_EQUALITY] = "= == <> !=",
                                        [BINARY_ORDER] = "< <= > >=",
                                        [BINARY_BITS] = "& | << >>",
                                        [BINARY_CONCATENATION] = "||",
                                        [BINARY_PATH] = "->",
                                        [BINARY_PATH_VALUE] = "->>"};
    const struct syntax_expr *right = expr->operands->next;
    if (slice_equal_text(expr->text, "IS") || slice_equal_text(expr->text, "IS NOT")) {
        /* x IS TRUE tests a condition, and does not compare x with 1. */
        bool is_test =
            right->kind == SYNTAX_EXPR_LITERAL && plan_node_is(right->text, "TRUE FALSE");
        return is_test ? BINARY_LOGIC : BINARY_EQUALITY;
    }
    for (size_t kind = 0; kind < COUNT_OF(signs); kind++)
        if (plan_node_is(expr->text, signs[kind]))
            return (enum binary_kind)kind;
    return BINARY_PATTERN;
}

static struct syntax_data_type binary_type(enum binary_kind kind)
{
    switch (kind) {
    case BINARY_BITS:
        return BINDER_TYPE(INTEGER);
    case BINARY_CONCATENATION:
        return BINDER_TYPE(TEXT);
    case BINARY_PATH:
        return BINDER_TYPE(JSON);
    case BINARY_PATH_VALUE:
        return BINDER_TYPE(ANY);
    default:
        return BINDER_CONDITION;
    }
}

static bool is_path(enum binary_kind kind)
{
    return kind == BINARY_PATH || kind == BINARY_PATH_VALUE;
}

/* A parameter beside a string operator is a string. One in a path may also be an index. */
static void convert_operand(struct binder *binder, enum binary_kind kind,
                            struct syntax_expr *operand)
{
    if (kind == BINARY_LOGIC)
        plan_cast_condition(binder, operand);
    else if (kind == BINARY_BITS)
        plan_cast_number(binder, operand);
    else if (is_path(kind) || !plan_type_infer(binder, operand, BINDER_TYPE(TEXT)))
        plan_cast_text(binder, operand);
}

static void bind_binary(struct binder *binder, struct syntax_expr *expr)
{
    enum binary_kind kind = binary_kind_of(expr);
    const struct syntax_expr *right = expr->operands->next;
    /* The dialect refuses || and - for JSON, to which PostgreSQL gives another meaning. */
    for (struct syntax_expr *operand = expr->operands; operand; operand = operand->next)
        if (kind == BINARY_BITS || kind == BINARY_PATTERN || (operand == right && is_path(kind)) ||
            (kind == BINARY_ARITHMETIC && (operand == right || !slice_equal_text(expr->text, "-"))))
            plan_document_decode(binder, operand);
    if (kind == BINARY_ARITHMETIC) {
        plan_arithmetic_bind(binder, expr);
        return;
    }
    if (plan_dialect_binary(binder, expr))
        return;
    expr->type = binary_type(kind);
    if (kind == BINARY_EQUALITY || kind == BINARY_ORDER) {
        if (kind == BINARY_EQUALITY)
            match_key(binder, expr->operands);
        else
            plan_order_rank(binder, expr->operands);
        plan_idiom_make_list(binder, expr);
        compare(binder, expr);
        if (kind == BINARY_EQUALITY)
            plan_document_compare(binder, expr);
        return;
    }
    for (struct syntax_expr *operand = expr->operands; operand; operand = operand->next)
        convert_operand(binder, kind, operand);
    if (kind == BINARY_CONCATENATION)
        for (struct syntax_expr *operand = expr->operands; operand; operand = operand->next)
            plan_dialect_text(binder, operand);
    plan_dialect_logic(binder, expr);
    if (is_path(kind))
        plan_cast_plain_names(binder, expr->operands, right);
}

void plan_expr_bind_cast(struct binder *binder, struct syntax_expr *cast)
{
    bool is_json = plan_dialect_is_on(binder) && plan_node_is(cast->text, "JSON JSONB");
    plan_cast_bind(binder, cast);
    if (is_json)
        cast->shape = (struct syntax_shape){SYNTAX_SHAPE_DECLARED, SLICE_LITERAL("JSON")};
}

static void bind_subscript(struct binder *binder, struct syntax_expr *expr)
{
    enum syntax_type kind = expr->operands->type.kind;
    const struct syntax_expr *key = expr->operands->next;
    struct slice name = plan_node_string(binder, key);
    int64_t index;
    bool may_be_index = name.data ? text_parse_i64(name, &index) : key->type.kind != SYNTAX_TEXT;
    if (plan_dialect_is_on(binder) && plan_document_is(expr->operands) && may_be_index)
        plan_node_refuse(binder, expr->range,
                         "A subscript counts from 1, and JSON from 0. Write x -> key, such as "
                         "x -> 0 for the first element.");
    if (plan_dialect_is_on(binder) && plan_document_is(expr->operands) &&
        plan_has(binder->plan, PLAN_JSON_SUBSCRIPTS)) {
        expr->text = SLICE_LITERAL("->");
        (void)plan_dialect_binary(binder, expr);
        return;
    }
    if (kind != SYNTAX_ANY && kind != SYNTAX_JSON && kind != SYNTAX_TEXT)
        plan_node_refuse(binder, expr->range, "A value of the type %s has no elements.",
                         plan_type_name(expr->operands->type));
    plan_cast_number(binder, expr->operands->next);
    plan_nested_subscript(binder, expr);
}

static void bind_operator(struct binder *binder, struct syntax_expr *expr)
{
    switch (expr->kind) {
    case SYNTAX_EXPR_UNARY:
        bind_unary(binder, expr);
        break;
    case SYNTAX_EXPR_BINARY:
        bind_binary(binder, expr);
        break;
    case SYNTAX_EXPR_BETWEEN:
    case SYNTAX_EXPR_IN:
        if (converts_literals(expr->operands))
            plan_node_unpack(binder, expr->operands);
        if (expr->kind == SYNTAX_EXPR_IN)
            match_key(binder, expr->operands);
        else
            plan_order_rank(binder, expr->operands);
        compare(binder, expr);
        if (expr->kind == SYNTAX_EXPR_IN)
            plan_document_compare(binder, expr);
        expr->type = BINDER_CONDITION;
        break;
    case SYNTAX_EXPR_CASE:
        bind_case(binder, expr);
        break;
    case SYNTAX_EXPR_CAST:
        plan_expr_bind_cast(binder, expr);
        break;
    case SYNTAX_EXPR_COLLATE:
        expr->type = expr->operands->type;
        break;
    case SYNTAX_EXPR_SUBSCRIPT:
        bind_subscript(binder, expr);
        break;
    case SYNTAX_EXPR_SUBQUERY:
        if (expr->query->columns.count > 0) {
            expr->type = expr->query->columns.list[0].type;
            expr->shape = expr->query->columns.list[0].shape;
            plan_dialect_subquery(binder, expr);
        }
        break;
    case SYNTAX_EXPR_EXISTS:
        expr->type = BINDER_CONDITION;
        break;
    default:
        break;
    }
}

/* Months have no fixed length, so such an interval must be used up by the operator above it. */
static void refuse_months(struct binder *binder, const struct syntax_expr *expr)
{
    if (expr->kind == SYNTAX_EXPR_INTERVAL && expr->months != 0)
        plan_node_refuse(binder, expr->range,
                         "An interval of months or years can only be added to a time or "
                         "subtracted from one.");
}

/* SQLite would ask a topic for every column, and its hash table would store them all. */
static void drop_star(struct binder *binder, const struct syntax_query *query)
{
    struct syntax_core *core = query->cores;
    if (!binder->request->is_ad_hoc || core->next || !core->from || core->items->next ||
        core->items->kind != SYNTAX_EXPR_STAR || core->items->name_count > 0 || core->group ||
        core->distinct_on || query->order || query->offset)
        return;
    core->items = plan_node_literal(binder, SLICE_LITERAL("1"));
    core->items->alias = SLICE_LITERAL("_one");
}

/* Only + and - can use up an interval of months, so their operands are checked after the binding.
 */
static void bind_operation(struct binder *binder, struct syntax_expr *expr)
{
    bool is_sign = (expr->kind == SYNTAX_EXPR_BINARY || expr->kind == SYNTAX_EXPR_UNARY) &&
                   plan_node_is(expr->text, "+ -");
    struct syntax_expr *first = expr->operands, *second = first ? first->next : NULL;
    for (struct syntax_expr *operand = first; operand; operand = operand->next) {
        bind_node(binder, operand);
        if (!plan_dialect_is_on(binder) &&
            !(operand == first && syntax_tree_is_operator(expr, "-> ->>")))
            plan_document_decode(binder, operand);
        if (!is_sign)
            refuse_months(binder, operand);
    }
    if (expr->kind == SYNTAX_EXPR_EXISTS)
        drop_star(binder, expr->query);
    if (expr->query && !plan_array_list(binder, expr))
        plan_query_bind(binder, expr->query);
    bind_operator(binder, expr);
    /* A negated interval has replaced its sign, and is left to the operator above. */
    bool is_negated_interval = !second && expr->kind == SYNTAX_EXPR_INTERVAL;
    if (!is_sign || !first || is_negated_interval)
        return;
    refuse_months(binder, first);
    if (second)
        refuse_months(binder, second);
}

static void bind_node(struct binder *binder, struct syntax_expr *expr)
{
    const struct syntax_token *list = binder->plan->tree.tokens.list;
    if (expr->kind == SYNTAX_EXPR_LITERAL) {
        expr->type = literal_type(expr);
    } else if (expr->kind == SYNTAX_EXPR_INTERVAL) {
        expr->type = BINDER_TYPE(SPAN);
        expr->is_changed |= expr->interval_ms < 0 || list[expr->range.begin].kind == SYNTAX_PERIOD;
    } else if (expr->kind == SYNTAX_EXPR_PARAMETER && expr->origin) {
        plan_function_take_argument(binder, expr);
    } else if (expr->copy) {
        plan_function_bind(binder, expr);
    } else if (expr->kind == SYNTAX_EXPR_PARAMETER) {
        bind_parameter(binder, expr);
    } else if (expr->kind == SYNTAX_EXPR_NAME) {
        plan_name_bind(binder, expr);
    } else if (expr->kind == SYNTAX_EXPR_CALL) {
        plan_call_bind(binder, expr);
    } else {
        bind_operation(binder, expr);
        plan_match_compare(binder, expr);
    }
}

void plan_expr_bind(struct binder *binder, struct syntax_expr *expr)
{
    bind_node(binder, expr);
    refuse_months(binder, expr);
}

void plan_expr_bind_condition(struct binder *binder, struct syntax_expr *expr)
{
    plan_expr_bind(binder, expr);
    plan_cast_condition(binder, expr);
}
