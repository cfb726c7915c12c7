// Lays out the groups of a fold as an earlier plan did, so that a replacement can keep their state.
// SPDX-License-Identifier: Apache-2.0
//
// A group has a slot for each column and each aggregate. A slot that the new query does not use
// stays in the layout but gets NULL from then on, so no later query may use it again.
//
// A layout is a list of values (query/values.c): for each slot its function or -1, whether it is
// used, and its SQL. A plan with an inherited layout is saved as MARK, the layout, and the rest.
#include "sql/operator/plan.h"

#define MARK (-1) /* in place of the version */

static bool is_alike(struct slice a, struct slice b)
{
    for (;;) {
        struct syntax_token left = syntax_token_next(&a), right = syntax_token_next(&b);
        if (!left.kind || !right.kind || !slice_equal(left.text, right.text))
            return !left.kind && !right.kind;
    }
}

static bool slot_take(struct slice *layout, struct operator_slot *out)
{
    out->function = (int)query_values_take_integer(layout);
    out->is_usable = query_values_take_integer(layout);
    out->sql = query_values_take_bytes(layout);
    out->is_used = false;
    out->scan = NULL;
    return out->sql.data && out->function >= OPERATOR_SLOT_COLUMN &&
           out->function <= OPERATOR_DISTINCT;
}

void operator_plan_keep_begin(struct slice layout, bool is_columns, struct operator_slots *out)
{
    struct operator_slot slot;
    size_t index = 0;
    out->own_count = out->count;
    for (struct slice rest = layout; slot_take(&rest, &slot);)
        if (is_columns == (slot.function == OPERATOR_SLOT_COLUMN) && index++ >= out->own_count &&
            out->count < OPERATOR_TERMS_MAX)
            out->list[out->count++] = slot;
    out->kept_count = out->count;
}

size_t operator_plan_keep_slot(struct operator_slots *slots, int function, const char *sql)
{
    size_t found = slots->count;
    /* Stored plans repeat a repeated aggregate, but not a repeated column. */
    for (size_t i = function == OPERATOR_SLOT_COLUMN ? slots->count : slots->kept_count; i-- > 0;) {
        struct operator_slot *slot = &slots->list[i];
        if (slot->is_usable && slot->function == function &&
            (i < slots->kept_count && i >= slots->own_count ? is_alike(slot->sql, slice_text(sql))
                                                            : slice_equal_text(slot->sql, sql))) {
            slot->is_used = true;
            found = i;
        }
    }
    if (found == slots->count && found < OPERATOR_TERMS_MAX)
        slots->list[slots->count++] =
            (struct operator_slot){slice_text(sql), NULL, function, true, true};
    return found;
}

static void slots_add(struct operator_planner *planner, const struct operator_slots *slots,
                      struct text *list, struct text *layout)
{
    for (const struct operator_slot *slot = slots->list; slot < slots->list + slots->count;
         slot++) {
        const struct query_value values[] = {query_value_integer(slot->function),
                                             query_value_integer(slot->is_used),
                                             query_value_blob(slot->sql)};
        query_values_put(layout, values, COUNT_OF(values));
        text_add_format(&planner->signature, "%d %.*s;", slot->function, (int)slot->sql.size,
                        (const char *)slot->sql.data);
        text_add_text(list, list->size ? ", " : "");
        text_add(list, !slot->is_used ? SLICE_LITERAL("NULL")
                       : slot->scan   ? slice_text(slot->scan)
                                      : slot->sql);
    }
}

static void row_declare(struct operator_planner *planner, size_t column_count)
{
    sqlite3_stmt *scan = operator_plan_prepare(planner, planner->plan->scan_sql);
    planner->plan->row_columns =
        planner->plan->size_ms ? "window_start, window_end" : "leat_start, leat_end";
    for (size_t i = 0; i < planner->plan->function_count; i++)
        operator_plan_add_column(planner, operator_plan_format(planner, "_a%d", (int)i), NULL, 0);
    for (size_t i = 0; i < column_count; i++)
        operator_plan_add_column(planner, operator_plan_format(planner, "_c%d", (int)i), scan,
                                 (int)i);
    sqlite3_finalize(scan);
}

void operator_plan_keep_end(struct operator_planner *planner, const struct operator_slots *columns,
                            const struct operator_slots *calls, const char *head, const char *tail)
{
    struct operator_plan *plan = planner->plan;
    struct text slots = {0}, layout = {0};
    for (; plan->function_count < calls->count; plan->function_count++)
        plan->functions[plan->function_count] =
            (enum operator_function)calls->list[plan->function_count].function;
    text_add_format(&planner->signature, "keys %zu;", plan->key_count);
    slots_add(planner, columns, &slots, &layout);
    slots_add(planner, calls, &slots, &layout);
    size_t layout_size = layout.size;
    plan->layout.data = (const uint8_t *)operator_plan_keep(planner, &layout);
    plan->layout.size = planner->err ? 0 : layout_size;
    const char *list = operator_plan_keep(planner, &slots);
    plan->scan_sql =
        operator_plan_format(planner, "%s SELECT %s%s", head, *list ? list : "1", tail);
    row_declare(planner, columns->count);
}

/* --- saved plans ------------------------------------------------------------------------------ */

struct slice operator_plan_keep_take(struct slice *saved)
{
    struct slice rest = *saved;
    if (query_values_take_integer(&rest) != MARK)
        return SLICE_NULL;
    struct slice layout = query_values_take_bytes(&rest);
    *saved = rest;
    return layout;
}

void operator_plan_keep_put(struct slice layout, struct text *out)
{
    const struct query_value head[] = {query_value_integer(MARK), query_value_blob(layout)};
    query_values_put(out, head, layout.data ? COUNT_OF(head) : 0);
}

/* Returns true if a JSON field that the earlier plan may have stored is now read in another form.
 */
static bool has_new_form(const struct operator_source *source,
                         const struct operator_source *earlier)
{
    for (size_t i = 0; i < earlier->used_count; i++) {
        if (earlier->used[i] < QUERY_COLUMN_FIELDS)
            continue;
        const struct query_field *old =
            &earlier->fields.list[earlier->used[i] - QUERY_COLUMN_FIELDS];
        const struct query_field *new = query_fields_find(&source->fields, slice_text(old->name));
        if (new &&new->is_encoded && !old->is_encoded && old->type.kind == SYNTAX_JSON)
            return true;
    }
    return false;
}

bool operator_plan_continues(const struct operator_plan *plan, const struct operator_plan *earlier)
{
    struct slice own = plan->layout, other = earlier->layout;
    struct operator_slot slot, earlier_slot;
    bool is_kept = slice_equal(plan->summary.signature, earlier->summary.signature) &&
                   plan->summary.input_count == earlier->summary.input_count;
    for (size_t i = 0; is_kept && plan->kind != OPERATOR_PASS && i < plan->summary.input_count; i++)
        is_kept = !has_new_form(&plan->sources[i], &earlier->sources[i]);
    while (is_kept && slot_take(&own, &slot) && slot_take(&other, &earlier_slot))
        is_kept = earlier_slot.is_usable || !slot.is_usable;
    return is_kept;
}

static bool is_same_type(struct syntax_data_type a, struct syntax_data_type b)
{
    return a.kind == b.kind && a.precision == b.precision && a.scale == b.scale;
}

bool operator_plan_has_same_select(const struct operator_plan *plan,
                                   const struct operator_plan *earlier)
{
    return is_alike(plan->summary.statement->select, earlier->summary.statement->select);
}

static bool is_same_text(const char *a, const char *b)
{
    return strcmp(a ? a : "", b ? b : "") == 0;
}

/* A type that comes from a sample may change by itself. */
static bool is_same_field(const struct query_field *a, const struct query_field *b)
{
    bool are_declared = a->type.kind != SYNTAX_ANY && b->type.kind != SYNTAX_ANY &&
                        !a->is_inferred && !b->is_inferred;
    return is_same_text(a->computed, b->computed) &&
           (!are_declared || (is_same_type(a->type, b->type) && a->format == b->format));
}

/* A computed column may use any earlier one, so all of those count as used. */
static bool has_same_fields(const struct operator_source *source,
                            const struct operator_source *earlier)
{
    bool is_computed = false, is_same = true;
    for (size_t i = earlier->fields.count; is_same && i-- > 0;) {
        const struct query_field *old = &earlier->fields.list[i];
        const struct query_field *new = query_fields_find(&source->fields, slice_text(old->name));
        bool is_used = is_computed;
        for (size_t j = 0; j < earlier->used_count; j++)
            is_used |= earlier->used[j] == QUERY_COLUMN_FIELDS + (int)i;
        is_computed |= is_used && old->computed;
        is_same = !is_used || !new || is_same_field(old, new);
    }
    return is_same && is_same_text(source->fields.time_zone, earlier->fields.time_zone);
}

bool operator_plan_has_same_columns(const struct operator_plan *plan,
                                    const struct operator_plan *earlier)
{
    for (size_t i = 0; i < plan->summary.input_count; i++)
        for (size_t j = 0; j < earlier->summary.input_count; j++)
            if (slice_equal(plan->summary.inputs[i].name, earlier->summary.inputs[j].name) &&
                (plan->summary.input_count != earlier->summary.input_count || i == j) &&
                !has_same_fields(&plan->sources[i], &earlier->sources[j]))
                return false;
    return true;
}

/* Splits the SQL at the first use of a keyword outside parentheses. Returns the part before it. */
static struct slice cut_at(struct slice *sql, const char *keyword)
{
    const uint8_t *start = sql->data;
    int depth = 0;
    for (struct syntax_token token; (token = syntax_token_next(sql)).kind;) {
        depth += syntax_token_is(&token, "(") - syntax_token_is(&token, ")");
        if (depth == 0 && syntax_token_is(&token, keyword))
            break;
    }
    return slice_make(start, (size_t)(sql->data - start));
}

/* Returns true if the SQL has only SELECT and FROM, with one table or subquery at each level. */
static bool reads_all(struct slice sql)
{
    bool is_in_list = false;
    for (struct syntax_token token; (token = syntax_token_next(&sql)).kind;) {
        if (syntax_token_is(&token, "SELECT FROM"))
            is_in_list = syntax_token_is(&token, "SELECT");
        else if (syntax_token_is(&token, "DISTINCT") ||
                 (!is_in_list && syntax_token_is(&token, ", JOIN WHERE GROUP HAVING LIMIT UNION "
                                                         "EXCEPT INTERSECT WITH")))
            return false;
    }
    return true;
}

/* A pass has no state. The signature has all stages of a chain, and all slots of a fold. */
bool operator_plan_has_same_state(const struct operator_plan *plan,
                                  const struct operator_plan *earlier)
{
    if (plan->kind == OPERATOR_PASS || plan->kind == OPERATOR_CHAIN)
        return true;
    struct slice own = slice_text(plan->scan_sql), other = slice_text(earlier->scan_sql);
    if (!plan->layout.data || !earlier->layout.data)
        return is_alike(own, other);
    if (reads_all(own) && reads_all(other))
        return true;
    bool has_same_head = is_alike(cut_at(&own, "SELECT"), cut_at(&other, "SELECT"));
    (void)cut_at(&own, "FROM");
    (void)cut_at(&other, "FROM");
    return has_same_head && is_alike(own, other);
}

const char *operator_plan_lost_column(const struct operator_plan *reader, size_t input,
                                      const struct operator_plan *plan,
                                      const struct operator_plan *earlier)
{
    const struct operator_source *source = &reader->sources[input];
    const char *missing = NULL;
    for (size_t i = 0; i < source->used_count; i++) {
        if (source->used[i] < QUERY_COLUMN_FIELDS)
            continue;
        const struct query_field *used =
            &source->fields.list[source->used[i] - QUERY_COLUMN_FIELDS];
        const struct query_field *old = query_fields_find(&earlier->fields, slice_text(used->name));
        const struct query_field *new = query_fields_find(&plan->fields, slice_text(used->name));
        if (old && !new && !plan->is_copy)
            missing = used->name;
        else if (old && new && used->is_inferred && used->type.kind != SYNTAX_ANY &&
                 !used->type.is_numeric && !is_same_type(old->type, new->type))
            return used->name;
    }
    return missing;
}

enum err operator_plan_inherit(struct operator_plan **plan, const struct operator_plan *earlier,
                               struct query_meter *meter)
{
    struct operator_plan *heir = NULL;
    struct syntax_error error;
    struct text saved = {0};
    /* A plan of this version inherits the layout while it is created. */
    if (operator_plan_continues(*plan, earlier) || (*plan)->version == OPERATOR_PLAN_FAST ||
        !(*plan)->layout.data || !earlier->layout.data)
        return ERR_OK;
    operator_plan_keep_put(earlier->layout, &saved);
    text_add(&saved, (*plan)->saved);
    enum err err = saved.failed ? ERR_NO_MEMORY
                                : operator_plan_load(text_slice(&saved), earlier->frozen, meter,
                                                     &heir, &error);
    text_deinit(&saved);
    if (err)
        return err == ERR_INVALID ? ERR_OK : err; /* both layouts together have too many slots */
    bool is_kept = operator_plan_continues(heir, earlier);
    operator_plan_free(is_kept ? *plan : heir);
    if (is_kept)
        *plan = heir;
    return ERR_OK;
}
