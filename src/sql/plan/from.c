// Binds the items of FROM and their joins.
// SPDX-License-Identifier: Apache-2.0
#include "sql/plan/state.h"

static struct syntax_results columns_new(struct binder *binder, size_t count)
{
    plan_node_charge(binder, count * 8);
    return (struct syntax_results){
        .list = plan_node_array(binder, count, sizeof(struct syntax_result)), .count = count};
}

void plan_from_use(struct syntax_from *from, size_t column)
{
    from->columns.list[column].is_used = true;
    if (from->kind == SYNTAX_FROM_LATEST)
        plan_from_use(from->left, column);
    else if (from->left && column >= PLAN_BOUND_COUNT)
        plan_from_use(from->left, column - PLAN_BOUND_COUNT);
}

/* --- topics ----------------------------------------------------------------------------------- */

/* Every pass meets the uses in the same order, and only the first asks the caller. */
static const struct plan_topic *describe(struct binder *binder, const struct syntax_from *from)
{
    const struct plan_request *request = binder->request;
    if (!*binder->use_next) {
        struct binder_use *use = plan_node_array(binder, 1, sizeof(*use));
        struct diag diag = {0};
        if (!request->describe)
            plan_node_refuse(binder, from->range, "This expression cannot read a table.");
        enum err err =
            request->describe(request->arg, from, binder->time_column, &use->topic, &diag);
        if (err) {
            (void)syntax_token_fail(&binder->plan->tree.tokens, from->range.begin, "%s", diag.text);
            plan_node_exit(binder, err);
        }
        *binder->use_next = use;
        binder->plan->table_count++;
    }
    const struct plan_topic *topic = (*binder->use_next)->topic;
    binder->use_next = &(*binder->use_next)->next;
    return topic;
}

static void bind_topic(struct binder *binder, struct syntax_from *from)
{
    const struct plan_topic *topic = from->topic = describe(binder, from);
    size_t count = topic->columns.count;
    for (const struct binder_field *field = binder->fields; field; field = field->next)
        count++;
    struct syntax_results *columns = &from->columns;
    *columns = columns_new(binder, count);
    columns->is_open = topic->columns.is_open;
    for (columns->count = 0; columns->count < topic->columns.count; columns->count++) {
        columns->list[columns->count] = topic->columns.list[columns->count];
        columns->list[columns->count].is_used = false;
    }
    for (const struct binder_field *field = binder->fields; field; field = field->next)
        if (columns->is_open && slice_equal(field->topic, topic->name) &&
            plan_name_find(binder, &topic->columns, field->name) == SIZE_MAX)
            columns->list[columns->count++].name = field->name;
}

static void latest_take_columns(struct binder *binder, struct syntax_from *from)
{
    const struct syntax_results *inner = &from->left->columns;
    from->columns = columns_new(binder, inner->count);
    from->columns.is_open = inner->is_open;
    for (size_t i = 0; i < inner->count; i++) {
        from->columns.list[i] = inner->list[i];
        from->columns.list[i].time = (struct syntax_time){0};
    }
}

static void make_latest(struct binder *binder, struct syntax_from *from)
{
    struct syntax_from *topic = plan_node_array(binder, 1, sizeof(*topic));
    *topic = *from;
    topic->alias = SLICE_NULL;
    topic->is_changed = true;
    *from = (struct syntax_from){.kind = SYNTAX_FROM_LATEST,
                                 .range = from->range,
                                 .alias = from->alias,
                                 .left = topic,
                                 .is_implicit = true,
                                 .is_changed = true};
    latest_take_columns(binder, from);
}

/* The usual names of a processing time count as one, unless a source gives them a WATERMARK. */
static bool is_processing_time(struct binder *binder, const struct syntax_expr *time)
{
    if (time->kind != SYNTAX_EXPR_NAME)
        return time->kind == SYNTAX_EXPR_CALL &&
               plan_node_is(time->text, "proctime now current_timestamp");
    struct slice name = time->names[time->name_count - 1];
    for (const struct binder_item *item = binder->scope->items; item; item = item->next) {
        const struct syntax_results *columns = &item->from->columns;
        size_t at = plan_name_find(binder, columns, name);
        if (item->from->topic && at != SIZE_MAX &&
            (time->name_count == 1 || plan_name_is_item(item, time->names[0])) &&
            (columns->list[at].is_processing || columns->list[at].time.is_set))
            return columns->list[at].is_processing;
    }
    return plan_node_is(name, "proctime proc_time p_time processing_time");
}

/* The item keeps its time in arguments. Only a chain can evaluate it, so its SQL is a stand-in. */
static void bind_versions(struct binder *binder, struct syntax_from *from)
{
    const struct plan_topic *topic = from->left->topic;
    if (binder->request->is_ad_hoc)
        plan_node_refuse(binder, from->arguments->range,
                         "Only a continuous query can join the version at an event time. Use a "
                         "materialized view, or AS OF PROCTIME() for the newest row of each key.");
    if (!topic || !topic->has_versions)
        plan_node_refuse(binder, from->range,
                         "The version at an event time needs a source with a PRIMARY KEY and "
                         "without Debezium's envelope. AS OF PROCTIME() joins the newest row.");
    plan_expr_bind(binder, from->arguments);
    from->sql = SLICE_LITERAL("(SELECT NULL)");
}

static void bind_latest(struct binder *binder, struct syntax_from *from)
{
    if (from->arguments && is_processing_time(binder, from->arguments))
        from->arguments = NULL;
    binder->time_column = SLICE_NULL;
    if (from->left->kind == SYNTAX_FROM_TOPIC)
        bind_topic(binder, from->left);
    else
        plan_from_bind_table(binder, from->left);
    latest_take_columns(binder, from);
    if (from->arguments)
        bind_versions(binder, from);
}

/* --- subqueries ------------------------------------------------------------------------------- */

void plan_from_take_columns(struct binder *binder, struct syntax_from *from,
                            const struct syntax_results *results)
{
    const struct syntax_expr *names = from->column_names;
    struct syntax_results *columns = &from->columns;
    if (names && plan_node_count(names) != results->count && !binder->needs_pass)
        plan_node_refuse(binder, from->range, "This table has %zu columns, but %zu names for them.",
                         results->count, plan_node_count(names));
    *columns = columns_new(binder, results->count);
    columns->is_open = results->is_open && !names;
    for (columns->count = 0; columns->count < results->count; columns->count++) {
        const struct syntax_result *result = &results->list[columns->count];
        struct slice base = names ? names->names[names->name_count - 1] : result->name, name = base;
        for (unsigned i = 1; plan_name_find(binder, columns, name) != SIZE_MAX; i++)
            name = plan_node_format(binder, "%s:%u", (const char *)base.data, i);
        columns->list[columns->count] = (struct syntax_result){
            .name = name,
            .type = result->type,
            .time = result->time,
            .shape = result->shape,
            .is_encoded_field = result->type.kind == SYNTAX_JSON && from->query &&
                                plan_document_returns_field(from->query, columns->count)};
        names = names ? names->next : NULL;
    }
}

static void bind_recursive(struct binder *binder, struct syntax_from *from)
{
    struct binder_recursion *recursion = binder->recursion;
    while (recursion && !syntax_token_alike(recursion->from->name, from->name))
        recursion = recursion->outer;
    if (!recursion || !recursion->from->query->cores->columns.list)
        plan_node_refuse(binder, from->range,
                         "The first SELECT of the recursive query %s cannot read that query.",
                         (const char *)from->name.data);
    struct syntax_from named = *recursion->from;
    plan_from_take_columns(binder, &named, &named.query->cores->columns);
    from->columns = named.columns;
    from->columns.is_open = false;
    for (size_t i = 0; i < from->columns.count; i++) {
        const struct syntax_expr *first = named.query->cores->columns.list[i].expr;
        const struct syntax_result *behind = first ? plan_expr_column_behind(first) : NULL;
        from->columns.list[i].time = (struct syntax_time){0};
        from->columns.list[i].is_numeric_beside_key = behind && behind->is_numeric_beside_key;
    }
    recursion->is_used = true;
}

/* SQLite would copy a random expression into each place that names its column. */
static void fix_random_columns(struct binder *binder, struct syntax_from *from)
{
    struct syntax_with *with = from->with;
    bool has_random = false;
    for (const struct syntax_core *core = from->query->cores; core; core = core->next)
        has_random |= core->has_random_column;
    if (!has_random || !plan_has(binder->plan, PLAN_RANDOM_COLUMNS))
        return;
    binder->plan->has_random_column = true;
    if (!binder->request->is_ad_hoc || (with && with->is_recursive))
        return;
    if (with && !with->hides_topic)
        with->shared = with->shared ? with->shared : from->query;
    else
        plan_query_fence(binder, from->query);
}

/* The view gets a name, which bind.c defines before the query. */
static void view_hoist(struct binder *binder, struct syntax_from *from)
{
    struct binder_view *view = plan_node_array(binder, 1, sizeof(*view));
    *view = (struct binder_view){binder->views, from};
    binder->views = view;
    from->sql = plan_node_format(binder, "_view%zu", binder->view_count++);
}

static void bind_subquery(struct binder *binder, struct syntax_from *from)
{
    struct binder_scope *scope = binder->scope;
    enum syntax_dialect dialect = binder->dialect;
    bool was_in_view = binder->is_in_view;
    struct binder_recursion *outer = binder->recursion;
    if (from->name.data) {
        binder->recursion = plan_node_array(binder, 1, sizeof(*binder->recursion));
        *binder->recursion = (struct binder_recursion){.outer = outer, .from = from};
    }
    binder->scope = from->is_view ? NULL : from->is_lateral ? scope : scope->outer;
    binder->dialect = from->is_view ? from->dialect : dialect;
    binder->is_in_view |= from->is_view;
    plan_query_bind(binder, from->query);
    binder->is_in_view = was_in_view;
    binder->dialect = dialect;
    binder->scope = scope;
    binder->recursion = outer;
    fix_random_columns(binder, from);
    plan_from_take_columns(binder, from, &from->query->columns);
    if (from->is_view && binder->request->is_ad_hoc)
        view_hoist(binder, from);
}

/* --- functions -------------------------------------------------------------------------------- */

/* The types of the arguments are not known yet, but the step shows that they are times. */
static bool is_time_series(struct binder *binder, const struct syntax_from *from)
{
    if (from->kind != SYNTAX_FROM_FUNCTION || !plan_node_is(from->name, "generate_series") ||
        plan_node_count(from->arguments) != 3)
        return false;
    const struct syntax_expr *step = from->arguments->next->next;
    while (step->kind == SYNTAX_EXPR_UNARY || syntax_tree_is_operator(step, "*"))
        step = step->operands->next && step->operands->kind <= SYNTAX_EXPR_NAME &&
                       step->operands->kind != SYNTAX_EXPR_INTERVAL
                   ? step->operands->next
                   : step->operands;
    struct slice text = plan_node_string(binder, step);
    return step->kind == SYNTAX_EXPR_INTERVAL ||
           (step->kind == SYNTAX_EXPR_CAST && step->target.kind == SYNTAX_SPAN) ||
           (text.data && strpbrk((const char *)text.data, "dhmswy:") != NULL);
}

static void bind_time_series(struct binder *binder, struct syntax_expr *start)
{
    struct syntax_expr *step = start->next->next;
    const struct syntax_expr *literal = step->kind == SYNTAX_EXPR_CAST ? step->operands : step;
    struct slice text = plan_node_string(binder, literal);
    int64_t ms;
    int32_t months = literal->months;
    if ((!text.data || syntax_token_interval(text, SLICE_NULL, &ms, &months)) && months != 0)
        plan_node_refuse(binder, step->range,
                         "Months have no fixed length. Select date_add('month', value, start) FROM "
                         "generate_series(0, 11).");
    for (struct syntax_expr *argument = start; argument; argument = argument->next) {
        plan_expr_bind(binder, argument);
        plan_cast_to(binder, argument, argument == step ? BINDER_TYPE(SPAN) : BINDER_TIMESTAMP(3),
                     false);
    }
    plan_node_enclose(binder, step, SYNTAX_EXPR_CAST, "INTEGER");
}

static void bind_function(struct binder *binder, struct syntax_from *from)
{
    static const char *const each[] = {"key",    "value",   "type", "atom", "id",
                                       "parent", "fullkey", "path", "json", "root"};
    if (plan_node_is(from->name, "generate_series")) {
        from->columns = columns_new(binder, 1);
        from->columns.list[0].name = SLICE_LITERAL("value");
        from->columns.list[0].type =
            is_time_series(binder, from) ? BINDER_TIMESTAMP(3) : BINDER_TYPE(INTEGER);
    } else if (plan_node_is(from->name, "unnest json_each json_tree jsonb_tree") ||
               plan_entries_find(from->name)) {
        from->columns = columns_new(binder, COUNT_OF(each));
        bool is_short = plan_dialect_is_on(binder) && plan_node_is(from->name, "json_each");
        for (size_t i = 0; i < COUNT_OF(each); i++)
            from->columns.list[i] = (struct syntax_result){
                .name = slice_text(each[i]), .is_hidden = i >= (is_short ? 2 : COUNT_OF(each) - 2)};
    } else if (binder->request->is_ad_hoc) {
        from->columns = columns_new(binder, 0);
        from->columns.is_open = true;
    } else {
        binder->fault = SYNTAX_FAULT_NO_TABLE;
        plan_node_refuse(binder, from->range,
                         "There is no table function %s. Use UNNEST, json_each or json_tree.",
                         (const char *)from->name.data);
    }
}

/* As in Flink, several names for an array of rows stand for its members. Returns NULL for
 * anything else. */
static const struct slice *member_names(struct binder *binder, const struct syntax_from *from,
                                        struct syntax_shape shape)
{
    size_t count = plan_node_count(from->column_names);
    if (count < 2U + from->has_ordinality || !plan_nested_is_array(shape))
        return NULL;
    count -= from->has_ordinality;
    struct slice *names = plan_node_array(binder, count, sizeof(*names));
    struct syntax_shape row = plan_nested_shape(binder, shape, SLICE_NULL);
    size_t member_count = plan_nested_members(binder, row, names, count);
    if (member_count != count)
        plan_node_refuse(binder, from->range,
                         "UNNEST of this array takes one name for its element, or one for each "
                         "member of a row. Add WITH ORDINALITY for the position.");
    return names;
}

/* Gives UNNEST its element or the members of that, and its position. For an object it has the key
 * and the value. shape is that of the argument. */
static void rename_function(struct binder *binder, struct binder_item *item,
                            struct syntax_shape shape)
{
    struct syntax_from *from = item->from;
    bool is_series = plan_node_is(from->name, "generate_series");
    const struct syntax_expr *names = from->column_names;
    const struct slice *members = member_names(binder, from, shape);
    size_t name_count = plan_node_count(names);
    if (from->columns.is_open || (!members && name_count > (is_series ? 1U : 2U)) ||
        (is_series && from->has_ordinality) ||
        (plan_node_is(from->name, "unnest") && plan_node_count(from->arguments) != 1))
        plan_node_refuse(binder, from->range,
                         "Write UNNEST(array) AS t(element), UNNEST(array) WITH ORDINALITY AS "
                         "t(element, position), or UNNEST(object) AS t(key, value).");
    bool is_object = !members && name_count == 2 && !from->has_ordinality;
    struct syntax_results renamed =
        columns_new(binder, members ? name_count : 1U + (is_object || from->has_ordinality));
    item->merges = plan_node_array(binder, renamed.count, sizeof(*item->merges));
    from->alias = item->name;
    for (size_t i = 0; i < renamed.count; i++) {
        bool is_position = from->has_ordinality && i + 1 == renamed.count;
        bool is_key = is_series || is_position || (is_object && i == 0);
        struct syntax_expr *value =
            plan_name_column(binder, item, is_key ? BINDER_EACH_KEY : BINDER_EACH_VALUE);
        if (!is_key)
            plan_nested_element(binder, value, shape);
        if (is_position) {
            plan_node_operate(binder, value, "+", "1");
            value->type = BINDER_TYPE(INTEGER);
        } else if (members) {
            plan_nested_follow(binder, value, &members[i], 1);
        }
        struct slice name = i ? SLICE_LITERAL("ordinality") : item->name;
        renamed.list[i] = (struct syntax_result){.name = names ? names->names[0] : name,
                                                 .type = value->type,
                                                 .shape = value->shape,
                                                 .expr = value};
        names = names ? names->next : NULL;
    }
    item->renamed = renamed;
    item->is_object = is_object && plan_node_is(from->name, "unnest");
    from->name = plan_node_is(from->name, "unnest") ? SLICE_LITERAL("json_each") : from->name;
    from->column_names = NULL;
    from->has_ordinality = false;
    from->is_changed = true;
}

/* --- items ------------------------------------------------------------------------------------ */

void plan_from_bind_table(struct binder *binder, struct syntax_from *from)
{
    if (from->is_recursive) {
        bind_recursive(binder, from);
    } else if (from->kind == SYNTAX_FROM_TOPIC) {
        bind_topic(binder, from);
        if (from->topic->is_changing)
            make_latest(binder, from);
    } else if (from->match) {
        plan_match_bind(binder, from);
    } else if (from->kind == SYNTAX_FROM_QUERY) {
        bind_subquery(binder, from);
    } else if (from->kind == SYNTAX_FROM_FUNCTION) {
        bind_function(binder, from);
    } else if (from->kind == SYNTAX_FROM_JOIN) {
        plan_node_refuse(binder, from->range, "Put this join into a subquery.");
    } else if (from->kind == SYNTAX_FROM_LATEST) {
        bind_latest(binder, from);
    } else {
        plan_window_bind(binder, from);
    }
    binder->time_column = SLICE_NULL;
}

/* SQLite sees the columns of json_each, so every name of the scope needs its table. */
static void qualify_all(struct binder *binder)
{
    struct binder_scope *scope = binder->scope;
    size_t number = 0;
    for (struct binder_item *item = scope->items; item; item = item->next, number++)
        if (!item->name.data) {
            item->name = item->from->alias = plan_node_format(binder, "_table%zu", number);
            item->from->is_changed = true;
        }
}

static struct binder_item *add_item(struct binder *binder, struct syntax_from *from)
{
    struct binder_scope *scope = binder->scope;
    struct binder_item *item = plan_node_array(binder, 1, sizeof(*item)), **end = &scope->items;
    size_t use_count = scope->use_count;
    bool is_unnest = from->kind == SYNTAX_FROM_FUNCTION && plan_node_is(from->name, "unnest");
    struct syntax_shape shape =
        is_unnest && from->arguments && plan_has(binder->plan, PLAN_NESTED_ELEMENTS)
            ? plan_name_shape(binder, from->arguments)
            : SYNTAX_SHAPE(NONE);
    plan_from_bind_table(binder, from);
    const struct syntax_from *named = from;
    while (named->left)
        named = named->left;
    item->from = from;
    item->name = from->alias.data ? from->alias : named->name;
    item->merges = plan_node_array(binder, from->columns.count, sizeof(*item->merges));
    while (*end)
        end = &(*end)->next;
    *end = item;
    scope->item_count++;
    item->is_packed = from->kind == SYNTAX_FROM_QUERY && scope->use_count != use_count;
    from->is_lateral &= item->is_packed;
    if (item->is_packed)
        plan_window_defer(binder, (struct binder_deferred){.from = from});
    item->entries = from->kind == SYNTAX_FROM_FUNCTION ? plan_entries_find(from->name) : NULL;
    if (item->entries)
        plan_entries_bind(binder, item);
    else if (from->kind == SYNTAX_FROM_FUNCTION &&
             (is_unnest || from->column_names || from->has_ordinality ||
              (from->alias.data && is_time_series(binder, from))))
        rename_function(binder, item, shape);
    for (size_t i = 0; i < plan_name_columns(item)->count && plan_dialect_is_on(binder); i++) {
        struct binder_place *place = *scope->place_end = plan_node_array(binder, 1, sizeof(*place));
        *place = (struct binder_place){.item = item, .column = i};
        scope->place_end = &place->next;
    }
    scope->must_qualify |= item->is_packed || item->renamed.list;
    if (scope->must_qualify)
        qualify_all(binder);
    return item;
}

/* --- joins ------------------------------------------------------------------------------------ */

struct side {
    struct binder_item *item;
    size_t column;
};

/* Searches the items from first up to end. */
static struct side side_find(struct binder *binder, struct binder_item *first,
                             const struct binder_item *end, struct slice name)
{
    for (struct binder_item *item = first; item != end; item = item->next) {
        size_t column = plan_name_find(binder, plan_name_columns(item), name);
        if (column != SIZE_MAX && !item->merges[column].is_skipped)
            return (struct side){item, column};
    }
    return (struct side){0};
}

static struct syntax_expr *side_value(struct binder *binder, struct side side)
{
    const struct syntax_expr *merged = side.item->merges[side.column].value;
    return merged ? plan_node_copy(binder, merged)
                  : plan_name_column(binder, side.item, side.column);
}

static void merge(struct binder *binder, struct syntax_from *join, struct side left,
                  struct side right)
{
    struct syntax_expr *equal = side_value(binder, left), *other = side_value(binder, right);
    struct syntax_data_type a = equal->type, b = other->type;
    if (binder->scope->must_qualify ||
        ((plan_type_is_encoded(a) || plan_type_is_encoded(b)) &&
         (a.kind != b.kind || a.scale != b.scale ||
          (a.kind == SYNTAX_TIMESTAMP && a.precision != b.precision))))
        plan_node_refuse(binder, join->right->range,
                         "The columns named %s must be converted for this join. Use ON.",
                         (const char *)plan_name_columns(left.item)->list[left.column].name.data);
    bool has_document = plan_document_is_field(equal) || plan_document_is_field(other);
    binder->scope->joins_documents |= has_document;
    if (has_document && a.kind != b.kind) {
        plan_document_decode(binder, equal);
        plan_document_decode(binder, other);
    }
    plan_node_enclose(binder, equal, SYNTAX_EXPR_BINARY, "=");
    plan_node_append(equal, other);
    equal->type = BINDER_CONDITION;
    if (has_document && a.kind == b.kind)
        plan_document_compare(binder, equal);
    if (join->on) {
        plan_node_enclose(binder, join->on, SYNTAX_EXPR_BINARY, "AND");
        plan_node_append(join->on, equal);
        join->on->type = BINDER_CONDITION;
    } else {
        join->on = equal;
    }
    right.item->merges[right.column].is_skipped = true;
    binder->scope->turn += !join->is_natural;
    left.item->merges[left.column].turn = binder->scope->turn;
    if (join->join < SYNTAX_JOIN_RIGHT)
        return;
    struct syntax_expr *value = side_value(binder, join->join == SYNTAX_JOIN_FULL ? left : right);
    if (join->join == SYNTAX_JOIN_FULL) {
        plan_node_call(binder, value, "coalesce");
        plan_node_append(value, side_value(binder, right));
        value->type = a.kind == b.kind ? a : BINDER_TYPE(ANY);
        value->type.precision = a.kind == b.kind ? MAX(a.precision, b.precision) : 0;
    }
    left.item->merges[left.column].value = value;
}

static void side_add_field(struct binder *binder, const struct syntax_expr *name,
                           struct binder_item *first, const struct binder_item *end)
{
    struct binder_item *item = first;
    while (item != end && !item->from->columns.is_open)
        item = item->next;
    if ((item == end || !plan_name_add_field(binder, item->from, name->names[0])) &&
        !binder->request->is_ad_hoc && !binder->needs_pass)
        plan_node_refuse(binder, name->range, "USING needs a column %s on both sides of the join.",
                         (const char *)name->names[0].data);
}

/* No two records are equal in the columns that every topic has, so those are not compared. */
static void bind_natural(struct binder *binder, struct syntax_from *join, struct binder_item *first,
                         struct binder_item *second)
{
    struct syntax_expr *names = NULL, **end = &names;
    size_t count = 0;
    bool are_records = side_find(binder, first, second, SLICE_LITERAL("_topic")).item &&
                       side_find(binder, second, NULL, SLICE_LITERAL("_topic")).item;
    for (struct binder_item *item = second; item; item = item->next)
        for (size_t i = 0; i < plan_name_columns(item)->count; i++) {
            const struct syntax_result *column = &plan_name_columns(item)->list[i];
            struct side left = side_find(binder, first, second, column->name);
            if (!left.item || column->is_hidden || item->merges[i].is_skipped ||
                (are_records && plan_node_is(column->name, PLAN_RECORD_COLUMNS)))
                continue;
            if (count++ == BINDER_USING_MAX)
                plan_node_refuse(binder, join->right->range,
                                 "A NATURAL JOIN compares at most %d columns.", BINDER_USING_MAX);
            merge(binder, join, left, (struct side){item, i});
            *end = plan_node_name(binder, SLICE_NULL, column->name);
            end = &(*end)->next;
        }
    if (!are_records || binder->needs_pass)
        return;
    if (!names)
        plan_node_refuse(binder, join->right->range,
                         "The tables of this NATURAL JOIN have no known field in common. Use USING "
                         "or ON.");
    join->using = names;
    join->is_natural = false;
    join->is_changed = true;
}

static void bind_using(struct binder *binder, struct syntax_from *join, struct binder_item *first,
                       struct binder_item *second)
{
    if (plan_node_count(join->using) > BINDER_USING_MAX)
        plan_node_refuse(binder, join->right->range, "USING takes at most %d columns.",
                         BINDER_USING_MAX);
    for (const struct syntax_expr *name = join->using; name; name = name->next) {
        struct side left = side_find(binder, first, second, name->names[0]);
        struct side right = side_find(binder, second, NULL, name->names[0]);
        if (!left.item)
            side_add_field(binder, name, first, second);
        if (!right.item)
            side_add_field(binder, name, second, NULL);
        if (left.item && right.item)
            merge(binder, join, left, right);
    }
    if (join->is_natural)
        bind_natural(binder, join, first, second);
}

/* In PostgreSQL, a join begins with its merged columns: in the order of USING, or in that of the
 * left side for a NATURAL JOIN, whose columns share a turn. */
static void places_move(struct binder *binder, struct binder_place **front, size_t turn)
{
    for (; turn <= binder->scope->turn; turn++)
        for (struct binder_place **link = front, *place; (place = *link);) {
            plan_node_charge(binder, 1);
            if (place->item->merges[place->column].turn != turn) {
                link = &place->next;
                continue;
            }
            *link = place->next;
            place->next = *front;
            *front = place;
            link = link == front ? &place->next : link;
            front = &place->next;
        }
}

/* Returns the first item. */
static struct binder_item *add_items(struct binder *binder, struct syntax_from *from)
{
    if (from->kind != SYNTAX_FROM_JOIN)
        return add_item(binder, from);
    struct binder_place **front = binder->scope->place_end;
    struct binder_item *first = add_items(binder, from->left);
    struct binder_item *second = add_items(binder, from->right);
    if (from->is_natural && from->on)
        plan_node_refuse(binder, from->on->range, "A NATURAL JOIN has no ON.");
    size_t turn = binder->scope->turn + 1;
    binder->scope->turn += from->is_natural;
    bind_using(binder, from, first, second);
    places_move(binder, front, turn);
    for (struct binder_item *item = first; item && from->alias.data; item = item->next)
        item->join_name = from->alias;
    return first;
}

static void bind_arguments(struct binder *binder, const struct binder_item *item)
{
    for (struct syntax_expr *argument = item->from->arguments; argument;
         argument = argument->next) {
        plan_expr_bind(binder, argument);
        if (plan_type_is_encoded(argument->type))
            plan_node_refuse(binder, argument->range,
                             "A table function does not take a %s. Cast it to BIGINT, or give a "
                             "series of times a step such as INTERVAL '1' HOUR.",
                             plan_type_name(argument->type));
        if (plan_node_is(item->name, "_elements") && plan_dialect_is_on(binder) &&
            plan_has(binder->plan, PLAN_NULL_ARRAYS)) { /* the parser's form of = ANY */
            plan_node_call(binder, argument, "coalesce");
            plan_node_append(argument, plan_node_quoted(binder, SLICE_LITERAL("[null]")));
        }
        if (item->is_object)
            plan_nested_need_object(binder, argument);
        if (item->entries)
            plan_entries_convert(binder, item->entries, argument);
    }
}

void plan_from_bind(struct binder *binder, struct syntax_from *from)
{
    binder->scope->place_end = &binder->scope->places;
    (void)add_items(binder, from);
    binder->scope->must_qualify |=
        binder->scope->joins_documents || plan_outer_must_qualify(binder);
    if (binder->scope->places && binder->scope->turn > 0) /* a * is then expanded */
        qualify_all(binder);
    for (const struct binder_item *item = binder->scope->items; item; item = item->next)
        if (is_time_series(binder, item->from))
            bind_time_series(binder, item->from->arguments);
        else if (item->from->kind == SYNTAX_FROM_FUNCTION)
            bind_arguments(binder, item);
}

/* SQLite 3.40 tests a constant term of an inner join once, and then also skips the unmatched rows
 * of a later RIGHT JOIN. It tests a term with random() for each row. */
static void unfix_terms(struct binder *binder, struct syntax_expr *on)
{
    if (on->kind == SYNTAX_EXPR_BINARY && slice_equal_text(on->text, "AND")) {
        unfix_terms(binder, on->operands);
        unfix_terms(binder, on->operands->next);
    } else if (!plan_node_has_columns(on)) {
        plan_node_operate(binder, on, "OR", "random() IS NULL");
    }
}

static void unfix_joins(struct binder *binder, struct syntax_from *from)
{
    for (; from->kind == SYNTAX_FROM_JOIN; from = from->left)
        if (from->join >= SYNTAX_JOIN_RIGHT)
            return; /* it has done this for the joins before it */
        else if (from->join != SYNTAX_JOIN_LEFT && from->on)
            unfix_terms(binder, from->on);
}

void plan_from_bind_conditions(struct binder *binder, struct syntax_from *from)
{
    if (from->kind != SYNTAX_FROM_JOIN)
        return;
    plan_from_bind_conditions(binder, from->left);
    plan_from_bind_conditions(binder, from->right);
    if (from->on && !from->using && !from->is_natural)
        plan_expr_bind_condition(binder, from->on);
    if (binder->scope->joins_documents) {
        from->using = NULL;
        from->is_natural = false;
        from->is_changed = true;
    }
    if (from->join >= SYNTAX_JOIN_RIGHT && binder->request->is_ad_hoc)
        unfix_joins(binder, from->left);
}
