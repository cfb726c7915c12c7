// Binds time windows, and writes the SQL of the items that select.h does not know.
// SPDX-License-Identifier: Apache-2.0
//
// A window is an item of FROM that has its bounds and then the columns of its input. Flink's older
// form, GROUP BY TUMBLE(...), is first turned into such an item, so that later passes need not
// know about it.
//
// SQLite has no time windows, so each becomes a subquery. syntax/select.h rewrites the plain ones
// from their tokens. The others get their SQL here.
#include <inttypes.h>

#include "sql/plan/state.h"

#define HOUR_MS INT64_C(3600000)
#define DAY_MS  (24 * HOUR_MS)

/* --- windows in FROM -------------------------------------------------------------------------- */

/* Returns whether the statement may continue without a column. An open input gets it as a field in
 * the next pass. An ad-hoc query leaves the error to SQLite. */
static bool defers_column(struct binder *binder, struct syntax_from *input, struct slice name)
{
    if (input->columns.is_open && plan_name_add_field(binder, input, name))
        return true;
    return binder->request->is_ad_hoc || binder->needs_pass;
}

/* Returns the column of the input that a time or a key names, or NULL if it is not known yet. */
static const struct syntax_result *bind_column(struct binder *binder, struct syntax_from *from,
                                               struct syntax_expr *name)
{
    struct syntax_from *input = from->left;
    size_t column = plan_name_find(binder, &input->columns, name->names[0]);
    if (column == SIZE_MAX) {
        if (!defers_column(binder, input, name->names[0])) {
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
    int64_t size_ms_max = from->size_ms + (from->zone.data ? HOUR_MS : 0);
    /* How far each bound can be below the time of a row in its window. */
    const int64_t lags[] = {size_ms_max - 1, -1, 0};
    for (size_t i = 0; i < PLAN_BOUND_COUNT; i++)
        bounds[i] = (struct syntax_result){
            .name = slice_text(names[i]),
            .type = time->type.kind == SYNTAX_TIMESTAMP ? time->type : BINDER_MILLIS,
            .time = {time->time.is_set, time->time.is_set ? time->time.lag_ms + lags[i] : 0},
            .is_hidden = i == PLAN_BOUND_TIME};
    /* A session has no greatest length, so its start can lag without limit. */
    if (from->kind == SYNTAX_FROM_SESSION)
        bounds[PLAN_BOUND_START].time = (struct syntax_time){0};
}

/* Returns whether syntax/select.h can rewrite the window. */
static bool is_plain(const struct syntax_from *from)
{
    struct syntax_data_type type = from->time_column->type;
    bool has_micros = type.kind == SYNTAX_TIMESTAMP && type.precision == 6;
    bool is_shifted = from->offset_ms != 0 || from->zone.data;
    return from->kind != SYNTAX_FROM_CUMULATE && !has_micros && !is_shifted &&
           !from->left->schema.data;
}

void plan_window_bind(struct binder *binder, struct syntax_from *from)
{
    struct syntax_expr *time = from->time_column;
    binder->time_column = time->names[0];
    plan_from_bind_table(binder, from->left);
    const struct syntax_result *column = bind_column(binder, from, time);
    for (struct syntax_expr *key = from->arguments; key; key = key->next)
        (void)bind_column(binder, from, key);
    enum syntax_type kind = time->type.kind;
    if (kind != SYNTAX_ANY && kind != SYNTAX_INTEGER && kind != SYNTAX_TIMESTAMP)
        plan_node_refuse(binder, time->range,
                         "A window needs a TIMESTAMP or an integer of milliseconds, but %s is %s. "
                         "Cast it in a subquery or in a computed column of the source.",
                         (const char *)time->names[0].data, plan_type_name(time->type));
    if (!from->left->topic && column && column->shape.kind == SYNTAX_SHAPE_INNER_TIME)
        binder->plan->warning = "A window over a subquery leaves out the nested times that are "
                                "strings. Cast the time to TIMESTAMP in the subquery.";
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
    if (!is_plain(from))
        plan_window_defer(binder, (struct binder_deferred){.from = from});
}

/* --- windows in GROUP BY ---------------------------------------------------------------------- */

/* Returns the milliseconds of an interval or an integer, or 0 for any other expression. */
static int64_t duration_of(const struct syntax_expr *expr)
{
    int64_t ms;
    if (expr->kind == SYNTAX_EXPR_INTERVAL && expr->months == 0)
        return expr->interval_ms;
    if (expr->kind != SYNTAX_EXPR_LITERAL || !text_parse_i64(expr->text, &ms))
        return 0;
    return ms <= SYNTAX_DURATION_MS_MAX ? ms : 0;
}

/* A window has one input, so its time and its keys need no table in their names. */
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

static enum syntax_from_kind kind_of(const struct syntax_expr *call)
{
    if (plan_node_is(call->text, "hop"))
        return SYNTAX_FROM_HOP;
    return plan_node_is(call->text, "tumble") ? SYNTAX_FROM_TUMBLE : SYNTAX_FROM_SESSION;
}

static bool has_valid_durations(const struct syntax_from *from)
{
    return from->size_ms > 0 && from->slide_ms > 0 && from->size_ms % from->slide_ms == 0 &&
           from->size_ms / from->slide_ms <= SYNTAX_HOP_WINDOWS_MAX;
}

static struct syntax_from *window_of(struct binder *binder, const struct syntax_expr *call)
{
    struct syntax_from *from = plan_node_array(binder, 1, sizeof(*from));
    from->kind = kind_of(call);
    bool is_hop = from->kind == SYNTAX_FROM_HOP;
    size_t argument_count = is_hop ? 3 : 2;
    if (plan_node_count(call->operands) == argument_count) {
        from->time_column = bare_name(binder, call->operands);
        from->slide_ms = duration_of(call->operands->next);
        from->size_ms = is_hop ? duration_of(call->operands->next->next) : from->slide_ms;
    }
    if (!has_valid_durations(from))
        plan_node_refuse(binder, call->range,
                         "Write GROUP BY TUMBLE(time, size), HOP(time, slide, size) or "
                         "SESSION(time, gap), with durations such as INTERVAL '1' MINUTE. The "
                         "size is a multiple of the slide, and at most 100,000 slides.");
    from->range = call->range;
    from->is_changed = true;
    return from;
}

/* The other terms of GROUP BY are the keys of a session: each key has sessions of its own. */
static void session_keys_add(struct binder *binder, struct syntax_from *window,
                             const struct syntax_expr *group, const struct syntax_expr *call)
{
    struct syntax_expr **end = &window->arguments;
    for (const struct syntax_expr *key = group; key; key = key->next)
        if (key != call) {
            *end = bare_name(binder, key);
            end = &(*end)->next;
        }
}

/* Puts window_start and window_end in place of the call. */
static void group_by_bounds(struct binder *binder, struct syntax_expr *call)
{
    struct syntax_expr *second = plan_node_name(binder, SLICE_NULL, SLICE_LITERAL("window_end"));
    plan_node_replace(call, plan_node_name(binder, SLICE_NULL, SLICE_LITERAL("window_start")));
    second->next = call->next;
    call->next = second;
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
    if (is_session)
        session_keys_add(binder, window, core->group, call);
    /* The window takes the place of its table, so qualified names must find the window. */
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
    group_by_bounds(binder, call);
    return true;
}

/* --- SQL -------------------------------------------------------------------------------------- */

/* The variables of these templates:
 *
 *   $n  the input                   $s  the size, or the gap of a session
 *   $a  its columns                 $d  the slide
 *   $t  its time column             $c  the number of slides in a window
 *   $m  that time in milliseconds   $o  the offset
 *   $u  the units of a millisecond  $z  the zone
 *   $k  the keys of a session       $S, $D  the time, rounded down to the size or to the slide
 *
 * A row belongs to several windows of HOP or CUMULATE, so it is joined with the numbers _hop. A row
 * begins or ends a session if its neighbor is further away than the gap. */
#define HAS_TIME " WHERE typeof($t) = 'integer'"
#define HOPS                                                                                       \
    "(WITH RECURSIVE _hops(_hop) AS (SELECT 0 UNION ALL SELECT _hop + 1 FROM _hops WHERE _hop + "  \
    "1 < $c) "
/* SQLite's remainder has the sign of its left operand, and a time can be negative. */
#define FLOOR(unit) "$t - (($t - $o) % " unit " + " unit ") % " unit
static const char *const templates[] = {
    [SYNTAX_FROM_TUMBLE] =
        "(SELECT $S AS window_start, $S + $s AS window_end, $a FROM $n" HAS_TIME ")",
    [SYNTAX_FROM_HOP] =
        HOPS "SELECT $D - _hop * $d AS window_start, $D - _hop * $d + $s AS window_end, "
             "$a FROM $n CROSS JOIN _hops" HAS_TIME ")",
    [SYNTAX_FROM_CUMULATE] =
        HOPS "SELECT $S AS window_start, $S + (_hop + 1) * $d AS window_end, "
             "$a FROM $n CROSS JOIN _hops" HAS_TIME " AND $t < $S + (_hop + 1) * $d)",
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

static void write_keys(const struct syntax_from *from, struct text *out)
{
    for (const struct syntax_expr *key = from->arguments; key; key = key->next) {
        text_add_text(out, key == from->arguments ? "PARTITION BY " : ", ");
        syntax_tree_print_quoted(out, key->names[0], '"');
    }
}

static void write_time(const struct syntax_from *from, const char *function, struct text *out)
{
    text_add_format(out, "%s(", function);
    syntax_tree_print_quoted(out, from->time_column->names[0], '"');
    text_add_text(out, ")");
}

/* The bounds have the unit of the time column, which is microseconds for TIMESTAMP(6). */
static int64_t number_of(const struct syntax_from *from, char letter)
{
    int64_t units = from->columns.list[PLAN_BOUND_START].type.precision == 6 ? 1000 : 1;
    switch (letter) {
    case 's':
        return from->size_ms * units;
    case 'd':
        return from->slide_ms * units;
    case 'o':
        return from->offset_ms * units;
    case 'c':
        return from->size_ms / from->slide_ms;
    default:
        CHECK(letter == 'u');
        return units;
    }
}

static void write_template(const struct syntax_printer *printer, const struct syntax_from *from,
                           const char *pattern)
{
    struct text *out = printer->out;
    for (const char *at = pattern; *at; at++) {
        if (*at != '$') {
            text_add(out, slice_make(at, 1));
            continue;
        }
        switch (*++at) {
        case 'n':
            syntax_tree_print_from(printer, from->left);
            break;
        case 'a':
            write_columns(from, out);
            break;
        case 't':
            write_time(from, "", out);
            break;
        case 'm':
            write_time(from, number_of(from, 'u') > 1 ? "epoch_ms" : "", out);
            break;
        case 'k':
            write_keys(from, out);
            break;
        case 'z':
            syntax_tree_print_quoted(out, from->zone, '\'');
            break;
        case 'S':
            write_template(printer, from, FLOOR("$s"));
            break;
        case 'D':
            write_template(printer, from, FLOOR("$d"));
            break;
        default:
            text_add_format(out, "%" PRId64, number_of(from, *at));
        }
    }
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

void plan_window_defer(struct binder *binder, struct binder_deferred entry)
{
    struct binder_deferred *added = plan_node_array(binder, 1, sizeof(*added));
    *added = entry;
    *binder->deferred_end = added;
    binder->deferred_end = &added->next;
}

/* An item is noted after the items inside it, whose SQL it therefore includes. */
void plan_window_write(struct binder *binder)
{
    struct syntax_printer printer = {.tree = &binder->plan->tree, .out = &binder->scratch};
    for (const struct binder_deferred *use = binder->deferred; use; use = use->next) {
        if (use->joins_of) {
            plan_outer_write(binder, use);
            continue;
        }
        if (use->core) {
            plan_group_write(binder, use->core, use->order);
            continue;
        }
        if (use->from->match)
            plan_match_write(&printer, use->from->match);
        else if (use->from->kind == SYNTAX_FROM_QUERY)
            write_lateral(&printer, use->from);
        else
            write_template(&printer, use->from,
                           use->from->zone.data ? zoned : templates[use->from->kind]);
        plan_node_charge(binder, binder->scratch.size);
        use->from->sql = plan_node_take_text(binder);
    }
}
