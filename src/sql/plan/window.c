// Binds time windows, and writes the SQL of the items that select.h does not know.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "sql/plan/state.h"

#define HOUR_MS INT64_C(3600000)
#define DAY_MS  (24 * HOUR_MS)

/* --- windows in FROM -------------------------------------------------------------------------- */

/* Returns the column of the input that a time or a key names, or NULL if it is not known yet. */
static const struct syntax_result *bind_column(struct binder *binder, struct syntax_from *from,
                                               struct syntax_expr *name)
{
    struct syntax_from *input = from->left;
    size_t column = plan_name_find(binder, &input->columns, name->names[0]);
    if (column == SIZE_MAX) {
        if ((!input->columns.is_open || !plan_name_add_field(binder, input, name->names[0])) &&
            !binder->request->is_ad_hoc && !binder->needs_pass) {
            binder->fault = SYNTAX_FAULT_NO_COLUMN;
            plan_node_refuse(binder, name->range, "There is no column %s.",
                             (const char *)name->names[0].data);
        }
        return NULL;
    }
    plan_from_use(input, column);
    name->from = input;
    name->column = column;
    name->type = input->columns.list[column].type;
    name->time = input->columns.list[column].time;
    return &input->columns.list[column];
}

static void set_bounds(struct syntax_from *from, struct syntax_result *bounds)
{
    static const char *const names[] = {"window_start", "window_end", "window_time"};
    const struct syntax_expr *time = from->time_column;
    /* A local day lasts an hour longer when the clocks go back. */
    const int64_t lags[] = {from->size_ms - 1 + (from->zone.data ? HOUR_MS : 0), -1, 0};
    for (size_t i = 0; i < PLAN_BOUND_COUNT; i++)
        bounds[i] = (struct syntax_result){
            .name = slice_text(names[i]),
            .type = time->type.kind == SYNTAX_TIMESTAMP ? time->type : BINDER_MILLIS,
            .time = {time->time.is_set, time->time.is_set ? time->time.lag_ms + lags[i] : 0},
            .is_hidden = i == PLAN_BOUND_TIME};
    if (from->kind == SYNTAX_FROM_SESSION)
        bounds[PLAN_BOUND_START].time = (struct syntax_time){0};
}

void plan_window_bind(struct binder *binder, struct syntax_from *from)
{
    struct syntax_expr *time = from->time_column;
    binder->time_column = time->names[0];
    plan_from_bind_table(binder, from->left);
    (void)bind_column(binder, from, time);
    for (struct syntax_expr *key = from->arguments; key; key = key->next)
        (void)bind_column(binder, from, key);
    enum syntax_type kind = time->type.kind;
    if (kind != SYNTAX_ANY && kind != SYNTAX_INTEGER && kind != SYNTAX_TIMESTAMP)
        plan_node_refuse(binder, time->range,
                         "A window needs a TIMESTAMP or an integer of milliseconds, but %s is %s. "
                         "Cast it in a subquery or in a computed column of the source.",
                         (const char *)time->names[0].data, plan_type_name(time->type));
    if (from->zone.data && from->size_ms % DAY_MS != 0)
        plan_node_refuse(binder, from->range,
                         "A window with a time zone must last whole days. Use an offset instead.");
    const struct syntax_results *inner = &from->left->columns;
    struct syntax_result *list =
        plan_node_array(binder, PLAN_BOUND_COUNT + inner->count, sizeof(*list));
    set_bounds(from, list);
    for (size_t i = 0; i < inner->count; i++)
        list[PLAN_BOUND_COUNT + i] = inner->list[i];
    /* Statements that read a field of this name are older than the column. */
    if (plan_name_find(binder, inner, list[PLAN_BOUND_TIME].name) != SIZE_MAX)
        list[PLAN_BOUND_TIME].name = SLICE_LITERAL("window_time:1");
    from->columns = (struct syntax_results){list, PLAN_BOUND_COUNT + inner->count, inner->is_open};
    if (from->kind == SYNTAX_FROM_CUMULATE || from->offset_ms != 0 || from->zone.data ||
        from->left->schema.data || (kind == SYNTAX_TIMESTAMP && time->type.precision == 6))
        plan_window_note(binder, from);
}

/* --- windows in GROUP BY ---------------------------------------------------------------------- */

static int64_t duration_of(const struct syntax_expr *expr)
{
    int64_t ms = 0;
    if (expr->kind == SYNTAX_EXPR_INTERVAL && expr->months == 0)
        return expr->interval_ms;
    return expr->kind == SYNTAX_EXPR_LITERAL && text_parse_i64(expr->text, &ms) &&
                   ms <= SYNTAX_DURATION_MS_MAX
               ? ms
               : 0;
}

static struct syntax_expr *bare_name(struct binder *binder, const struct syntax_expr *expr)
{
    if (expr->kind == SYNTAX_EXPR_CALL && plan_node_is(expr->text, "proctime"))
        return plan_node_name(binder, SLICE_NULL, SLICE_LITERAL("_timestamp"));
    if (expr->kind != SYNTAX_EXPR_NAME)
        plan_node_refuse(binder, expr->range,
                         "The time and the keys of a window must be columns. Compute this value "
                         "in a subquery.");
    struct syntax_expr *name =
        plan_node_name(binder, SLICE_NULL, expr->names[expr->name_count - 1]);
    name->range = expr->range;
    name->is_changed = true;
    return name;
}

/* Rows that WHERE removes must not connect sessions, so it moves below the window. */
static struct syntax_from *filter_first(struct binder *binder, struct syntax_core *core)
{
    struct syntax_from *from = plan_node_array(binder, 1, sizeof(*from));
    struct syntax_core *inner = plan_node_array(binder, 1, sizeof(*inner));
    from->kind = SYNTAX_FROM_QUERY;
    from->query = plan_node_array(binder, 1, sizeof(*from->query));
    from->query->cores = inner;
    inner->items = plan_node_array(binder, 1, sizeof(*inner->items));
    inner->items->kind = SYNTAX_EXPR_STAR;
    inner->from = core->from;
    inner->where = core->where;
    core->where = NULL;
    return from;
}

static struct syntax_from *window_of(struct binder *binder, const struct syntax_expr *call)
{
    struct syntax_from *from = plan_node_array(binder, 1, sizeof(*from));
    bool is_hop = plan_node_is(call->text, "hop");
    from->kind = is_hop                               ? SYNTAX_FROM_HOP
                 : plan_node_is(call->text, "tumble") ? SYNTAX_FROM_TUMBLE
                                                      : SYNTAX_FROM_SESSION;
    if (plan_node_count(call->operands) == 2U + is_hop) {
        from->time_column = bare_name(binder, call->operands);
        from->slide_ms = duration_of(call->operands->next);
        from->size_ms = is_hop ? duration_of(call->operands->next->next) : from->slide_ms;
    }
    if (from->size_ms <= 0 || from->slide_ms <= 0 || from->size_ms % from->slide_ms != 0 ||
        from->size_ms / from->slide_ms > SYNTAX_HOP_WINDOWS_MAX)
        plan_node_refuse(binder, call->range,
                         "Write GROUP BY TUMBLE(time, size), HOP(time, slide, size) or "
                         "SESSION(time, gap), with durations such as INTERVAL '1' MINUTE. The "
                         "size is a multiple of the slide, and at most 100,000 slides.");
    from->range = call->range;
    from->is_changed = true;
    return from;
}

bool plan_window_from_group(struct binder *binder, struct syntax_core *core)
{
    struct syntax_expr *call = core->group;
    while (call &&
           (call->kind != SYNTAX_EXPR_CALL || !plan_node_is(call->text, "tumble hop session")))
        call = call->next;
    if (!call)
        return false;
    if (!core->from || core->from->kind == SYNTAX_FROM_JOIN)
        plan_node_refuse(binder, call->range,
                         "A window in GROUP BY needs one table. Put a join into a subquery.");
    struct syntax_from *window = window_of(binder, call);
    bool is_session = window->kind == SYNTAX_FROM_SESSION;
    struct syntax_expr **end = &window->arguments;
    for (const struct syntax_expr *key = core->group; key && is_session; key = key->next)
        if (key != call) {
            *end = bare_name(binder, key);
            end = &(*end)->next;
        }
    window->alias = core->from->alias;
    if (is_session && core->where) {
        window->alias = window->alias.data ? window->alias : core->from->name;
        window->left = filter_first(binder, core);
    } else {
        window->left = core->from;
        window->left->is_changed |= window->alias.data != NULL && !window->left->name.data;
    }
    core->from = window;
    core->is_changed = true;
    struct syntax_expr *second = plan_node_name(binder, SLICE_NULL, SLICE_LITERAL("window_end"));
    plan_node_replace(call, plan_node_name(binder, SLICE_NULL, SLICE_LITERAL("window_start")));
    second->next = call->next;
    call->next = second;
    return true;
}

/* --- SQL -------------------------------------------------------------------------------------- */

/* In these templates, $n is the input, $t its time column, $a its columns, $s the size, $d the
 * slide, $c the number of slides in a window, $o the offset, $k the keys of a session, $z the zone,
 * $u the units of a millisecond, and $m the time in milliseconds. */
#define FLOOR(unit) "$t - (($t - $o) % " unit " + " unit ") % " unit
#define HAS_TIME    " WHERE typeof($t) = 'integer'"
#define HOPS                                                                                       \
    "(WITH RECURSIVE _hops(_hop) AS (SELECT 0 UNION ALL SELECT _hop + 1 FROM _hops WHERE _hop + "  \
    "1 < $c) SELECT "
static const char *const templates[] = {
    [SYNTAX_FROM_TUMBLE] = "(SELECT " FLOOR("$s") " AS window_start, " FLOOR(
        "$s") " + $s AS window_end, $a FROM $n" HAS_TIME ")",
    [SYNTAX_FROM_HOP] = HOPS FLOOR("$d") " - _hop * $d AS window_start, " FLOOR(
        "$d") " - _hop * $d + $s AS window_end, $a FROM $n CROSS JOIN _hops" HAS_TIME ")",
    [SYNTAX_FROM_CUMULATE] = HOPS FLOOR("$s") " AS window_start, " FLOOR(
        "$s") " + (_hop + 1) * $d AS window_end, $a FROM $n CROSS JOIN _hops" HAS_TIME
              " AND $t < " FLOOR("$s") " + (_hop + 1) * $d)",
    [SYNTAX_FROM_SESSION] =
        "(SELECT max(iif(_before IS NULL OR $t - _before > $s, $t, NULL)) OVER ($k ORDER BY $t) AS "
        "window_start, min(iif(_after IS NULL OR _after - $t > $s, $t, NULL)) OVER ($k ORDER BY $t "
        "DESC) + $s AS window_end, $a FROM (SELECT $a, lag($t) OVER ($k ORDER BY $t) AS _before, "
        "lead($t) OVER ($k ORDER BY $t) AS _after FROM $n" HAS_TIME "))",
};
static const char zoned[] =
    "(SELECT leat_window_start($m, $s / $u, $o / $u, $z) * $u AS window_start, "
    "leat_window_end($m, $s / $u, $o / $u, $z) * $u AS window_end, $a FROM $n" HAS_TIME ")";

static void write_columns(const struct syntax_from *from, struct text *out)
{
    const struct syntax_results *columns = &from->left->columns;
    const char *before = "";
    for (size_t i = 0; i < columns->count; i++)
        if (!columns->list[i].is_hidden || columns->list[i].is_used) {
            text_add_text(out, before);
            syntax_tree_print_quoted(out, columns->list[i].name, '"');
            before = ", ";
        }
}

static void write_variable(const struct syntax_printer *printer, const struct syntax_from *from,
                           char letter)
{
    struct text *out = printer->out;
    int64_t units = from->columns.list[PLAN_BOUND_START].type.precision == 6 ? 1000 : 1;
    const int64_t numbers[] = {from->size_ms * units, from->slide_ms * units,
                               from->size_ms / from->slide_ms, from->offset_ms * units, units};
    static const char number_letters[] = "sdcou";
    const char *number = strchr(number_letters, letter);
    if (number) {
        text_add_format(out, "%" PRId64, numbers[number - number_letters]);
    } else if (letter == 'n') {
        syntax_tree_print_from(printer, from->left);
    } else if (letter == 'a') {
        write_columns(from, out);
    } else if (letter == 'z') {
        syntax_tree_print_quoted(out, from->zone, '\'');
    } else if (letter == 'k') {
        for (const struct syntax_expr *key = from->arguments; key; key = key->next) {
            text_add_text(out, key == from->arguments ? "PARTITION BY " : ", ");
            syntax_tree_print_quoted(out, key->names[0], '"');
        }
    } else {
        text_add_text(out, letter == 'm' && units > 1 ? "epoch_ms(" : "(");
        syntax_tree_print_quoted(out, from->time_column->names[0], '"');
        text_add_text(out, ")");
    }
}

static void write_window(const struct syntax_printer *printer, const struct syntax_from *from)
{
    for (const char *at = from->zone.data ? zoned : templates[from->kind]; *at; at++)
        if (*at == '$')
            write_variable(printer, from, *++at);
        else
            text_add(printer->out, slice_make(at, 1));
}

/* Only the arguments of a table function can refer to earlier items in SQLite, so the rows of a
 * lateral subquery pass through JSON. quote() keeps all digits of a real. */
static void write_lateral(const struct syntax_printer *printer, const struct syntax_from *from)
{
    struct text *out = printer->out;
    text_add_text(out, "json_each((WITH _lateral(");
    for (size_t i = 0; i < from->columns.count; i++)
        text_add_format(out, "%s_%zu", i ? ", " : "", i);
    text_add_text(out, ") AS (");
    syntax_tree_print(printer, from->query);
    text_add_text(out, ") SELECT json_group_array(json_array(");
    for (size_t i = 0; i < from->columns.count; i++) {
        struct syntax_data_type type = from->columns.list[i].type;
        text_add_text(out, i ? ", " : "");
        if (type.kind == SYNTAX_DECIMAL)
            text_add_format(out, "leat_decimal_text(_%zu, %d)", i, type.scale);
        else
            text_add_format(out, "iif(typeof(_%zu) = 'real', json(quote(_%zu)), _%zu)", i, i, i);
    }
    text_add_text(out, ")) FROM _lateral))");
}

void plan_window_note(struct binder *binder, struct syntax_from *from)
{
    struct binder_window_use *use = plan_node_array(binder, 1, sizeof(*use));
    use->from = from;
    *binder->window_end = use;
    binder->window_end = &use->next;
}

/* An item is noted after the items inside it, whose SQL it therefore includes. */
void plan_window_write(struct binder *binder)
{
    struct syntax_printer printer = {.tree = &binder->plan->tree, .out = &binder->scratch};
    for (const struct binder_window_use *use = binder->windows; use; use = use->next) {
        if (use->from->kind == SYNTAX_FROM_QUERY)
            write_lateral(&printer, use->from);
        else
            write_window(&printer, use->from);
        plan_node_charge(binder, binder->scratch.size);
        use->from->sql = plan_node_take_text(binder);
    }
}
