// Binds the calls of functions, as sql/function/function.def describes them.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/nearest.h"
#include "sql/function/decimal.h"
#include "sql/function/format.h"
#include "sql/function/function.h"
#include "sql/plan/state.h"

#define DAY_MS INT64_C(86400000)

/* The properties of the arguments before their conversion. */
struct arguments {
    struct syntax_data_type common;
    struct syntax_shape shape; /* of the common arguments */
    struct syntax_time time;   /* of the first time */
    uint8_t time_digits;
    bool has_only_integers;
};

static bool is(const struct syntax_expr *call, const char *names)
{
    return plan_node_is(call->text, names);
}

static void rename_call(struct syntax_expr *call, const char *name)
{
    call->is_changed |= !slice_equal_text(call->text, name);
    call->text = slice_text(name);
}

/* --- Flink's names for columns ---------------------------------------------------------------- */

static bool bind_as_column(struct binder *binder, struct syntax_expr *call)
{
    static const char *const columns[][2] = {
        {"proctime", "_timestamp"},
        {"tumble_start hop_start session_start", "window_start"},
        {"tumble_end hop_end session_end", "window_end"},
        {"tumble_rowtime hop_rowtime session_rowtime tumble_proctime hop_proctime session_proctime",
         "window_time"},
    };
    size_t i = 0;
    while (i < COUNT_OF(columns) && !is(call, columns[i][0]))
        i++;
    if (i == COUNT_OF(columns))
        return false;
    if (i > 0 && !(binder->scope && binder->scope->has_window))
        plan_node_refuse(binder, call->range,
                         "This function needs TUMBLE, HOP or SESSION in GROUP BY. With a window "
                         "in FROM, use %s.",
                         columns[i][1]);
    plan_node_replace(call, plan_node_name(binder, SLICE_NULL, slice_text(columns[i][1])));
    plan_name_bind(binder, call);
    return true;
}

/* --- OVER ------------------------------------------------------------------------------------- */

/* The amount of a RANGE frame gets the unit of the value that orders the rows. */
static void bind_bound(struct binder *binder, const struct syntax_window *window,
                       struct syntax_expr *amount)
{
    if (!amount)
        return;
    plan_expr_bind(binder, amount);
    plan_cast_number(binder, amount);
    if (window->unit != SYNTAX_FRAME_RANGE || !window->order)
        return;
    struct syntax_expr *key = window->order->expr;
    bool is_interval = amount->kind == SYNTAX_EXPR_INTERVAL;
    if (key->type.kind == SYNTAX_DECIMAL)
        plan_node_refuse(binder, amount->range,
                         "A RANGE frame with a distance cannot be ordered by a DECIMAL. Cast it "
                         "to REAL, or use ROWS.");
    if (key->type.kind == SYNTAX_DATE && is_interval) {
        amount->interval_ms /= DAY_MS;
        amount->is_changed = true;
    } else if (key->type.kind == SYNTAX_TIMESTAMP && key->type.precision == 6 && is_interval) {
        amount->interval_ms *= 1000;
        amount->is_changed = true;
    } else if (plan_type_is_encoded(key->type) && key->type.precision == 6) {
        plan_node_operate(binder, amount, "*", "1000");
    }
}

static void bind_order(struct binder *binder, struct syntax_order *list)
{
    for (struct syntax_order *order = list; order; order = order->next) {
        plan_expr_bind(binder, order->expr);
        plan_order_key(binder, order->expr);
        plan_dialect_order(binder, order);
    }
}

/* Returns true if the argument may be JSON text. SQLite would order such text by its bytes. */
static bool takes_document(const struct binder *binder, const struct syntax_expr *call,
                           enum function_argument takes)
{
    if (is(call, "concat concat_ws format"))
        return plan_dialect_is_on(binder);
    if (takes == FUNCTION_TAKES_COMMON)
        return plan_dialect_is_on(binder) && (!is(call, "min max") || !call->operands->next);
    return takes == FUNCTION_TAKES_JSON ||
           (takes == FUNCTION_TAKES_ANY &&
            (is(call, "count") ||
             (call->text.size >= 4 && plan_node_is(slice_make(call->text.data, 4), "json"))));
}

static void bind_parts(struct binder *binder, struct syntax_expr *call,
                       const struct function *function)
{
    size_t index = 0;
    for (struct syntax_expr *argument = call->operands; argument; argument = argument->next) {
        enum function_argument takes =
            function ? function_argument(function, index++) : FUNCTION_TAKES_ANY;
        if (takes == FUNCTION_TAKES_UNIT && argument->kind == SYNTAX_EXPR_NAME &&
            argument->name_count == 1 &&
            plan_node_is(argument->names[0], "year quarter month week day hour minute second "
                                             "millisecond microsecond"))
            plan_node_replace(argument, plan_node_quoted(binder, argument->names[0]));
        plan_expr_bind(binder, argument);
        if (!function || !takes_document(binder, call, takes))
            plan_document_decode(binder, argument);
    }
    if (call->filter)
        plan_expr_bind_condition(binder, call->filter);
    bind_order(binder, call->order);
    struct syntax_window *window = call->over;
    if (!window)
        return;
    for (struct syntax_expr *key = window->partition; key; key = key->next) {
        plan_expr_bind(binder, key);
        plan_document_key(binder, key);
    }
    bind_order(binder, window->order);
    bind_bound(binder, window, window->start.amount);
    bind_bound(binder, window, window->end.amount);
}

/* --- decimals --------------------------------------------------------------------------------- */

static void bind_round(struct binder *binder, struct syntax_expr *call)
{
    struct syntax_expr *value = call->operands;
    struct syntax_data_type from = value->type;
    enum function_decimal_rounding rounding = is(call, "round")   ? FUNCTION_DECIMAL_NEAREST
                                              : is(call, "trunc") ? FUNCTION_DECIMAL_TRUNCATE
                                              : is(call, "floor") ? FUNCTION_DECIMAL_FLOOR
                                                                  : FUNCTION_DECIMAL_CEILING;
    struct syntax_expr *digits = value->next;
    struct slice number = digits ? plan_node_number(binder, digits) : SLICE_LITERAL("0");
    int64_t scale = from.scale;
    if (!number.data || !text_parse_i64(number, &scale))
        scale = from.scale;
    if (digits)
        plan_cast_number(binder, digits);
    value->next = NULL;
    rename_call(call, "leat_decimal_round");
    call->type = plan_type_decimal(from.precision - from.scale + 1,
                                   (int)MAX(MIN(scale, (int64_t)from.scale), (int64_t)0));
    plan_node_append_integer(binder, call, from.scale);
    plan_node_append(call, digits ? digits : plan_node_literal(binder, number));
    plan_node_append_integer(binder, call, rounding);
    plan_node_append_integer(binder, call, call->type.precision);
    plan_node_append_integer(binder, call, call->type.scale);
}

/* An average is a sum and a count, which every operator can maintain. */
static void bind_sum(struct binder *binder, struct syntax_expr *call)
{
    bool is_average = is(call, "avg"), is_total = is(call, "total");
    call->type = plan_type_decimal(FUNCTION_DECIMAL_DIGITS_MAX, call->operands->type.scale);
    rename_call(call, "leat_decimal_sum");
    if (is_average) {
        struct syntax_expr *count = plan_node_copy(binder, call);
        rename_call(count, "count");
        count->type = BINDER_TYPE(INTEGER);
        plan_node_enclose(binder, call, SYNTAX_EXPR_BINARY, "/");
        plan_node_append(call, count);
        plan_arithmetic_decimal(binder, call, '/');
    } else if (is_total) {
        plan_cast_number(binder, call);
        plan_node_call(binder, call, "ifnull");
        plan_node_append(call, plan_node_literal(binder, SLICE_LITERAL("0.0")));
        call->type = BINDER_TYPE(REAL);
    }
}

/* Returns false if no argument is a DECIMAL. */
static bool bind_decimal(struct binder *binder, struct syntax_expr *call)
{
    const struct syntax_expr *value = call->operands;
    if (is(call, "mod") &&
        (value->type.kind == SYNTAX_DECIMAL || value->next->type.kind == SYNTAX_DECIMAL)) {
        plan_arithmetic_decimal(binder, call, '%');
    } else if (value->type.kind != SYNTAX_DECIMAL) {
        return false;
    } else if (is(call, "sum avg total")) {
        bind_sum(binder, call);
    } else if (is(call, "abs sign")) {
        call->type = is(call, "abs") ? value->type : BINDER_TYPE(INTEGER);
        rename_call(call, is(call, "abs") ? "leat_decimal_abs" : "leat_decimal_sign");
    } else {
        bind_round(binder, call);
    }
    return true;
}

/* --- arguments and results -------------------------------------------------------------------- */

/* SQLite's date functions take a Julian day, or seconds before the modifier 'unixepoch'. */
static void convert_clock(struct binder *binder, struct syntax_expr *time)
{
    if (!time->next || !plan_node_is(plan_node_string(binder, time->next), "unixepoch auto"))
        plan_nested_reveal(binder, time);
    if (time->type.kind != SYNTAX_TIMESTAMP) {
        plan_cast_text(binder, time);
        return;
    }
    struct slice modifier = time->next ? plan_node_string(binder, time->next) : SLICE_NULL;
    bool wants_seconds = plan_node_is(modifier, "unixepoch auto");
    /* The bounds of a window over a field of seconds are seconds already. */
    if (wants_seconds && time->type.is_numeric &&
        !(time->kind == SYNTAX_EXPR_NAME &&
          plan_node_is(time->names[time->name_count - 1], "_timestamp")))
        return;
    plan_cast_to(binder, time, BINDER_TIMESTAMP(3), false);
    if (wants_seconds) {
        plan_node_operate(binder, time, "/", "1000.0");
    } else {
        plan_node_operate(binder, time, "/", "86400000.0");
        plan_node_operate(binder, time, "+", "2440587.5");
    }
}

static void convert_micros(struct binder *binder, const struct syntax_expr *call,
                           struct syntax_expr *argument, struct arguments *arguments)
{
    if (plan_idiom_is_interval(binder, argument) && !is(call, "epoch_ms epoch_us") &&
        !plan_node_is(plan_node_string(binder, call->operands), "epoch"))
        plan_node_refuse(binder, argument->range,
                         "An INTERVAL is a number of milliseconds and has no calendar fields. "
                         "Divide it by another one, such as INTERVAL '1' HOUR.");
    plan_nested_reveal(binder, argument);
    if (arguments->time_digits == 0)
        arguments->time = argument->time;
    bool is_micros = argument->type.kind == SYNTAX_TIMESTAMP && argument->type.precision == 6;
    arguments->time_digits = MAX(arguments->time_digits, (uint8_t)(is_micros ? 6 : 3));
    plan_cast_to(binder, argument, BINDER_TIMESTAMP(6), false);
}

/* SQLite's functions take the JSON in a column for a string, and its booleans for numbers. A value
 * has a mark until SQLite sorts it, and afterwards only the sample shows its form. */
static void convert_json(struct binder *binder, struct syntax_expr *argument)
{
    bool is_passed = plan_document_is_passed(binder, argument);
    if (is_passed && plan_document_is_encoded(argument)) {
        plan_node_call(binder, argument, "leat_encoded");
        argument->type = BINDER_TYPE(JSON);
        return;
    }
    bool is_name = argument->kind == SYNTAX_EXPR_NAME;
    bool is_member =
        argument->kind == SYNTAX_EXPR_CALL && is(argument, "leat_member leat_subscript");
    bool is_nested = argument->type.kind == SYNTAX_JSON
                         ? is_name || is_passed
                         : plan_nested_is_sampled(argument->shape) && !is_member;
    bool is_unknown = is_name && plan_idiom_is_open(argument) && !argument->shape.kind;
    int forms = is_nested ? FUNCTION_ANY_NESTED : 0;
    if (plan_dialect_is_on(binder) && plan_idiom_is_open(argument))
        forms |= argument->shape.kind == SYNTAX_SHAPE_TRUTH ? FUNCTION_ANY_TRUTH
                 : is_name || is_member                     ? FUNCTION_MARKED_TRUTH
                                                            : 0;
    if (plan_dialect_is_on(binder) && is_passed)
        forms |= FUNCTION_MARKED_TRUTH;
    if ((!forms && !is_unknown) || !plan_has(binder->plan, PLAN_JSON_ARGUMENTS)) {
        plan_cast_json(binder, argument);
        return;
    }
    plan_node_call(binder, argument, "leat_nested");
    plan_node_append_integer(binder, argument, forms);
    argument->type = BINDER_TYPE(JSON);
}

static struct arguments convert_arguments(struct binder *binder, struct syntax_expr *call,
                                          const struct function *function)
{
    struct arguments arguments = {.has_only_integers = true};
    struct syntax_expr **common =
        plan_node_array(binder, plan_node_count(call->operands), sizeof(struct syntax_expr *));
    size_t index = 0, common_count = 0;
    for (struct syntax_expr *argument = call->operands; argument; argument = argument->next) {
        enum function_argument takes = function_argument(function, index++);
        if (function->flags & FUNCTION_CLOCK)
            convert_clock(binder, argument);
        else if (takes == FUNCTION_TAKES_COMMON)
            common[common_count++] = argument;
        else if (takes == FUNCTION_TAKES_MICROS)
            convert_micros(binder, call, argument, &arguments);
        else if (takes == FUNCTION_TAKES_NUMBER)
            plan_cast_number(binder, argument);
        else if (takes == FUNCTION_TAKES_JSON)
            convert_json(binder, argument);
        else if (takes == FUNCTION_TAKES_ANY && is(call, "iif bool_and bool_or"))
            plan_cast_condition(binder, argument);
        else if (takes != FUNCTION_TAKES_ANY || strncmp(function->target, "json", 4) == 0 ||
                 (is(call, "typeof") && argument->type.kind == SYNTAX_DECIMAL))
            plan_cast_text(binder, argument);
        arguments.has_only_integers &= argument->type.kind == SYNTAX_INTEGER;
    }
    arguments.common = plan_type_unify(binder, common, common_count);
    if (is(call, "nullif") && common_count == 2)
        plan_idiom_adapt(binder, common, common_count, false);
    bool compares_field = is(call, "nullif") && common_count == 2 &&
                          arguments.common.kind == SYNTAX_JSON &&
                          (plan_document_is_field(common[0]) || plan_document_is_field(common[1]));
    for (size_t i = 0; i < common_count && compares_field; i++)
        plan_document_normalize(binder, common[i]);
    arguments.shape = plan_nested_common(common, common_count);
    return arguments;
}

/* Returns how far date_trunc and date_bin can move a time back, or -1. */
static int64_t bucket_lag_ms(struct binder *binder, const struct syntax_expr *call)
{
    static const struct {
        const char *names;
        int64_t ms;
    } units[] = {{"millisecond", 1},     {"second", 1000},         {"minute", 60000},
                 {"hour", 3600000},      {"day", DAY_MS},          {"week", 7 * DAY_MS},
                 {"month", 31 * DAY_MS}, {"quarter", 92 * DAY_MS}, {"year", 366 * DAY_MS}};
    const struct syntax_expr *first = call->operands;
    if (is(call, "date_bin leat_time_bucket"))
        return first->kind == SYNTAX_EXPR_INTERVAL ? first->interval_ms - 1 : -1;
    if (!is(call, "date_trunc"))
        return is(call, "epoch_ms") ? 0 : -1;
    bool has_zone = binder->request->time_zone.data || first->next->next;
    for (size_t i = 0; i < COUNT_OF(units); i++)
        if (plan_node_is(plan_node_string(binder, first), units[i].names))
            return units[i].ms - 1 + (has_zone && units[i].ms >= 3600000 ? 3600000 : 0);
    return -1;
}

static struct syntax_data_type result_type(const struct syntax_expr *call,
                                           const struct function *function,
                                           const struct arguments *arguments)
{
    static const enum syntax_type kinds[] = {
        [FUNCTION_GIVES_INTEGER] = SYNTAX_INTEGER, [FUNCTION_GIVES_REAL] = SYNTAX_REAL,
        [FUNCTION_GIVES_TEXT] = SYNTAX_TEXT,       [FUNCTION_GIVES_BLOB] = SYNTAX_BLOB,
        [FUNCTION_GIVES_JSON] = SYNTAX_JSON,       [FUNCTION_GIVES_BOOLEAN] = SYNTAX_BOOLEAN,
        [FUNCTION_GIVES_DATE] = SYNTAX_DATE};
    switch (function->result) {
    case FUNCTION_GIVES_CONDITION:
        return BINDER_CONDITION;
    case FUNCTION_GIVES_TIMESTAMP_3:
        return BINDER_TIMESTAMP(3);
    case FUNCTION_GIVES_TIMESTAMP_6:
        return BINDER_TIMESTAMP(6);
    case FUNCTION_GIVES_TIMESTAMP:
        return BINDER_TIMESTAMP(MAX(arguments->time_digits, (uint8_t)3));
    case FUNCTION_GIVES_COMMON:
        return arguments->common;
    case FUNCTION_GIVES_NUMBER:
        if (call->operands->type.kind == SYNTAX_REAL)
            return BINDER_TYPE(REAL);
        return arguments->has_only_integers ? BINDER_TYPE(INTEGER) : BINDER_TYPE(ANY);
    default:
        return (struct syntax_data_type){.kind = kinds[function->result]};
    }
}

/* SQLite 3.40 has no ORDER BY in aggregates. leat_ordered_array takes the value as JSON, a letter
 * for each key, and the keys; see function.def. */
static void bind_ordered(struct binder *binder, struct syntax_expr *call)
{
    bool is_text = is(call, "group_concat");
    struct syntax_expr *value = call->operands, *separator = value->next;
    if (call->over || (!is_text && !is(call, "json_group_array")))
        plan_node_refuse(binder, call->range,
                         "Only array_agg and string_agg without OVER take an ORDER BY. Order the "
                         "rows in a subquery, or in OVER.");
    if (separator && plan_node_has_columns(separator))
        plan_node_refuse(binder, separator->range,
                         "With ORDER BY, the separator must be a constant. Append a varying one to "
                         "the value with ||.");
    value->next = NULL;
    if (is_text)
        plan_node_enclose(binder, value, SYNTAX_EXPR_CAST, "TEXT");
    plan_node_call(binder, value, "json_quote");
    text_add_text(&binder->scratch, call->is_distinct ? "u" : "-");
    text_add_text(&binder->scratch, is_text ? "n" : "-");
    for (const struct syntax_order *order = call->order; order; order = order->next)
        text_add(&binder->scratch,
                 slice_make(&"AaDd"[order->is_descending * 2 + order->has_nulls_first], 1));
    plan_node_append(call, plan_node_quoted(binder, plan_node_take_text(binder)));
    for (const struct syntax_order *order = call->order; order; order = order->next)
        plan_node_append(call, order->expr);
    rename_call(call, "leat_ordered_array");
    call->order = NULL;
    call->is_distinct = false;
    call->type = BINDER_TYPE(JSON);
    if (!is_text)
        return;
    plan_node_call(binder, call, "array_join");
    plan_node_append(call, separator ? separator : plan_node_quoted(binder, SLICE_LITERAL(",")));
    call->type = BINDER_TYPE(TEXT);
}

/* --- calls ------------------------------------------------------------------------------------ */

static bool reads_clock(struct binder *binder, const struct syntax_expr *call)
{
    bool is_now = plan_node_count(call->operands) <= (size_t)is(call, "strftime");
    for (const struct syntax_expr *argument = call->operands; argument; argument = argument->next)
        is_now |= plan_node_is(plan_node_string(binder, argument), "now");
    return is_now;
}

static _Noreturn void refuse_function(struct binder *binder, const struct syntax_expr *call)
{
    const struct function *function = function_find_name(call->text);
    struct nearest nearest;
    if (function && !(function->flags & FUNCTION_INTERNAL))
        plan_node_refuse(binder, call->range, "Wrong number of arguments to function %s().",
                         function->name);
    nearest_init(&nearest, call->text);
    for (size_t i = 0; (function = function_at(i)); i++)
        if (!(function->flags & FUNCTION_INTERNAL))
            nearest_offer(&nearest, slice_text(function->name));
    binder->fault = SYNTAX_FAULT_NO_FUNCTION;
    plan_node_refuse(binder, call->range, "There is no function %s.%s%s%s",
                     (const char *)call->text.data, nearest.best.data ? " Did you mean " : "",
                     (const char *)slice_or_empty(nearest.best).data, nearest.best.data ? "?" : "");
}

/* In a sliding frame, min() and max() of SQLite 3.40 ignore their FILTER. */
static void fold_filter(struct binder *binder, struct syntax_expr *call)
{
    struct syntax_expr *value = call->filter;
    plan_node_call(binder, value, "iif");
    value->type = call->operands->type;
    plan_node_append(value, call->operands);
    plan_node_append(value, plan_node_literal(binder, SLICE_LITERAL("NULL")));
    value->range = (struct syntax_range){0};
    call->operands = value;
    call->filter = NULL;
    call->is_changed = true;
}

/* SQLite 3.40 miscounts separators when an empty string leaves the frame of group_concat(). With
 * EXCLUDE, it computes each frame from its rows. */
static void forbid_removal(struct binder *binder, struct syntax_expr *call)
{
    if (call->over->exclude.data)
        return;
    struct syntax_window *window = plan_node_array(binder, 1, sizeof(*window));
    *window = *call->over;
    window->exclude = SLICE_LITERAL("NO OTHERS");
    call->over = window;
    call->is_changed = true;
}

static void bind_known(struct binder *binder, struct syntax_expr *call,
                       const struct function *function)
{
    rename_call(call, function->target);
    call->is_volatile = function->flags & FUNCTION_VOLATILE ||
                        (function->flags & FUNCTION_CLOCK && reads_clock(binder, call));
    binder->plan->is_deterministic &= !call->is_volatile;
    call->is_random = is(call, "random rand randomblob");
    binder->random_count += call->is_random;
    call->is_aggregate = function->flags & FUNCTION_AGGREGATE && !call->over;
    if (call->is_aggregate && (!binder->scope || !binder->scope->core))
        plan_node_refuse(binder, call->range, "An aggregate is not allowed here.");
    if (call->is_aggregate)
        binder->scope->core->is_aggregate = true;
    if (call->over && call->filter && function->flags & FUNCTION_AGGREGATE && is(call, "min max"))
        fold_filter(binder, call);
    if (call->over && is(call, "group_concat") &&
        (call->over->start.direction >= 0 || call->over->start.amount))
        forbid_removal(binder, call);
    if (call->order && !(function->flags & FUNCTION_ORDERED)) {
        call->order = NULL;
        call->is_changed = true;
    }
    if (function->flags & FUNCTION_DECIMAL && bind_decimal(binder, call))
        return;
    struct arguments arguments = convert_arguments(binder, call, function);
    struct syntax_data_type type = result_type(call, function, &arguments);
    if (call->operands && is(call, "json_extract json_type json_array_length"))
        plan_cast_plain_names(binder, call->operands, call->operands->next);
    if (is(call, "date_part") &&
        plan_node_is(plan_node_string(binder, call->operands),
                     "year isoyear quarter month week day dow isodow doy hour minute"))
        type = BINDER_TYPE(INTEGER);
    int64_t lag_ms = arguments.time.is_set ? bucket_lag_ms(binder, call) : -1;
    if (function->flags & FUNCTION_ZONE)
        plan_node_append_zone(binder, call);
    if (type.kind == SYNTAX_TIMESTAMP && type.precision == 3 &&
        function->result != FUNCTION_GIVES_COMMON) {
        call->type = BINDER_TIMESTAMP(6);
        plan_node_operate(binder, call, "/", "1000");
    }
    call->type = type;
    call->shape = function->result == FUNCTION_GIVES_NUMBER || is(call, "date_part")
                      ? SYNTAX_SHAPE(NUMBER)
                      : arguments.shape;
    if (type.kind == SYNTAX_REAL && is(call, "sum avg abs") &&
        plan_idiom_is_interval(binder, call->operands))
        call->shape = SYNTAX_SHAPE(DURATION);
    if (lag_ms >= 0)
        call->time = (struct syntax_time){true, arguments.time.lag_ms + lag_ms};
    if (call->order)
        bind_ordered(binder, call);
    else if (is(call, "round"))
        plan_idiom_round(binder, call);
}

/* As in PostgreSQL, TIMESTAMP '2024-06-10 12:00' AT TIME ZONE z is that local time in z. */
static void localize_literal(struct binder *binder, struct syntax_expr *call)
{
    const size_t date_size = strlen("2024-06-10");
    const struct syntax_expr *time = call->operands->next;
    if (time->kind != SYNTAX_EXPR_CAST || !plan_node_is(time->text, "TIMESTAMP"))
        return;
    struct slice text = plan_node_string(binder, time->operands);
    if (text.size >= date_size && !strpbrk((const char *)text.data + date_size, "+-Zz"))
        plan_idiom_localize(binder, call);
}

/* PostgreSQL's array_agg() of no rows is NULL. */
static void nullify_empty(struct binder *binder, struct syntax_expr *call, const char *empty)
{
    plan_node_call(binder, call, "nullif");
    plan_node_append(call, plan_node_quoted(binder, slice_text(empty)));
    call->type = BINDER_TYPE(JSON);
}

/* Turns the order of WITHIN GROUP into the first argument. Returns true for percentile_disc. */
static bool rewrite_within_group(struct binder *binder, struct syntax_expr *call)
{
    struct syntax_order *order = call->order;
    if (!call->is_within_group || is(call, "listagg string_agg array_agg"))
        return false;
    bool is_discrete = is(call, "percentile_disc");
    if (!is(call, "percentile_cont percentile_disc") || order->next ||
        (is_discrete && order->is_descending) || plan_node_count(call->operands) != 1 ||
        call->operands->kind == SYNTAX_EXPR_CALL)
        plan_node_refuse(binder, call->range,
                         "WITHIN GROUP takes listagg, or percentile_cont and an ascending "
                         "percentile_disc with one fraction and one key. For mode(), group by the "
                         "value, and take the first row by count(*).");
    if (order->is_descending) {
        plan_node_enclose(binder, call->operands, SYNTAX_EXPR_UNARY, "-");
        plan_node_operate(binder, call->operands, "+", "1");
    }
    order->expr->next = call->operands;
    call->operands = order->expr;
    call->order = NULL;
    return is_discrete;
}

/* rollup.c gives it its value. */
static bool bind_grouping(struct binder *binder, struct syntax_expr *call)
{
    if (!is(call, "grouping") || !binder->scope || !binder->scope->core ||
        binder->scope->core->set_count == 0)
        return false;
    bind_parts(binder, call, NULL);
    call->type = BINDER_TYPE(INTEGER);
    return true;
}

/* PostgreSQL's array_length(a, 1) is NULL for an empty array. */
static void rewrite_array_length(struct binder *binder, struct syntax_expr *call)
{
    if (!is(call, "array_length") || plan_node_count(call->operands) != 2)
        return;
    if (!plan_node_is(plan_node_number(binder, call->operands->next), "1"))
        plan_node_refuse(binder, call->operands->next->range,
                         "The dimension must be 1. For an inner array, write cardinality(a[1]).");
    call->operands->next = NULL;
    plan_node_call(binder, call, "nullif");
    plan_node_append_integer(binder, call, 0);
    call->operands->is_changed = true;
}

/* Otherwise, every record would become a dead letter. */
static void check_pattern(struct binder *binder, const struct syntax_expr *call)
{
    bool parses = is(call, "to_timestamp parse_timestamp unix_timestamp to_date");
    if ((!parses &&
         !is(call, "to_char date_format format_timestamp timestamptostring from_unixtime")) ||
        plan_node_count(call->operands) < 2 || binder->request->is_ad_hoc ||
        !plan_has(binder->plan, PLAN_CONSTANT_PATTERNS))
        return;
    struct function_format format = {.pattern = plan_node_string(binder, call->operands->next),
                                     .dialect = is(call, "to_char") ? FUNCTION_FORMAT_POSTGRES
                                                                    : FUNCTION_FORMAT_JAVA};
    bool is_valid =
        !format.pattern.data || (parses ? function_format_choose(&format)
                                        : function_format_print(&format, 0, &binder->scratch));
    text_clear(&binder->scratch);
    if (!is_valid)
        plan_node_refuse(binder, call->operands->next->range,
                         "This is not a supported pattern of a time, such as '%s'.",
                         format.dialect == FUNCTION_FORMAT_POSTGRES ? "YYYY-MM-DD HH24:MI:SS"
                                                                    : "yyyy-MM-dd HH:mm:ss");
}

void plan_call_bind(struct binder *binder, struct syntax_expr *call)
{
    if (plan_match_bind_call(binder, call) || bind_as_column(binder, call) ||
        bind_grouping(binder, call))
        return;
    bool is_first_percentile = rewrite_within_group(binder, call);
    rewrite_array_length(binder, call);
    if (is(call, "timezone") && plan_node_count(call->operands) == 2)
        localize_literal(binder, call);
    if (plan_entries_find(call->text))
        plan_node_refuse(binder, call->range,
                         "There is no function %s in an expression. Call it in FROM, as in SELECT "
                         "t.* FROM orders, %s(document) AS t.",
                         (const char *)call->text.data, (const char *)call->text.data);
    const struct function *function = function_find(call->text, plan_node_count(call->operands));
    if (function ? function->flags & FUNCTION_INTERNAL
                 : !binder->request->is_ad_hoc || function_find_name(call->text) ||
                       strncmp((const char *)call->text.data, "leat_", 5) == 0)
        refuse_function(binder, call);
    bind_parts(binder, call, function);
    if (function) {
        plan_idiom_call(binder, call); /* it may call another function */
        if (plan_dialect_call(binder, call))
            return;
        plan_order_extreme(binder, call);
        if (is(call, "json_typeof jsonb_typeof") && call->operands->type.kind == SYNTAX_JSON &&
            !plan_document_is_encoded(call->operands))
            plan_document_normalize(binder, call->operands);
        if (call->is_distinct && call->operands)
            plan_document_key(binder, call->operands);
        check_pattern(binder, call);
        if (call->is_within_group && is(call, "percentile_cont percentile_disc") &&
            (call->operands->type.kind == SYNTAX_TIMESTAMP ||
             call->operands->type.kind == SYNTAX_DATE))
            plan_node_refuse(binder, call->range,
                             "A percentile is a number. Order by extract(epoch FROM time), and "
                             "give the result to to_timestamp().");
        if (is_first_percentile)
            rename_call(call, "leat_percentile_first");
        bool is_array =
            is(call, "json_agg jsonb_agg") || (is(call, "array_agg") && plan_dialect_is_on(binder));
        if (is(call, "to_json to_jsonb") && call->operands->type.kind == SYNTAX_JSON &&
            plan_document_is_encoded(call->operands))
            rename_call(call, "leat_encoded"); /* it keeps the JSON null */
        bool is_to_json = is(call, "to_json to_jsonb");
        bool is_object = is(call, "json_object_agg jsonb_object_agg");
        bind_known(binder, call, function_find(call->text, plan_node_count(call->operands)));
        plan_order_choose(binder, call);
        if (is_object) /* SQLite would write a member without a name */
            plan_node_call(binder, call->operands, "leat_name");
        if (is_to_json) /* it is NULL for NULL */
            nullify_empty(binder, call, "null");
        if (is_array || is_object)
            nullify_empty(binder, call, is_array ? "[]" : "{}");
        plan_dialect_result(binder, call);
        if (call->over && is(call, "arg_min arg_max"))
            rename_call(call, is(call, "arg_min") ? "leat_over_arg_min" : "leat_over_arg_max");
        return;
    }
    for (struct syntax_expr *argument = call->operands; argument; argument = argument->next)
        plan_cast_text(binder, argument);
}
