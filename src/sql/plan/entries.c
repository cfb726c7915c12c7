// PostgreSQL's table functions over JSON, such as jsonb_array_elements and jsonb_each.
// SPDX-License-Identifier: Apache-2.0
//
// Each becomes json_each(leat_entries(x, form)). SQLite's json_each alone would turn true into 1
// and drop the quotes of a string, so leat_entries first replaces each value with a string.
#include "sql/plan/state.h"

static const struct binder_entries {
    const char *names;
    const char *form; /* the argument of leat_entries */
    bool has_key;
    bool is_json;
    bool is_named_value; /* otherwise the column has the name of the table */
} functions[] = {
    {"json_array_elements jsonb_array_elements", "aj", .is_json = true, .is_named_value = true},
    {"json_array_elements_text jsonb_array_elements_text", "at", .is_named_value = true},
    /* json_each is SQLite's function in both dialects, because it also takes an array. */
    {"jsonb_each", "oj", .has_key = true, .is_json = true, .is_named_value = true},
    {"json_each_text jsonb_each_text", "ot", .has_key = true, .is_named_value = true},
    {"json_object_keys jsonb_object_keys", "ok", .has_key = false},
};

const struct binder_entries *plan_entries_find(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(functions); i++)
        if (plan_node_is(name, functions[i].names))
            return &functions[i];
    return NULL;
}

static struct syntax_result column_of(struct slice name, struct syntax_expr *expr,
                                      struct syntax_data_type type)
{
    expr->type = type;
    return (struct syntax_result){.name = name, .type = type, .expr = expr};
}

static struct syntax_result value_of(struct binder *binder, struct binder_item *item,
                                     struct slice name)
{
    struct syntax_expr *value = plan_name_column(binder, item, BINDER_EACH_VALUE);
    if (!item->entries->is_json)
        return column_of(name, value, BINDER_TYPE(TEXT));
    plan_node_call(binder, value, "json_extract_path"); /* an empty path only marks it as JSON */
    return column_of(name, value, BINDER_TYPE(JSON));
}

void plan_entries_bind(struct binder *binder, struct binder_item *item)
{
    enum { COLUMNS_MAX = 3 };
    struct syntax_from *from = item->from;
    const struct binder_entries *entries = item->entries;
    struct syntax_result *list = plan_node_array(binder, COLUMNS_MAX, sizeof(*list));
    size_t count = 0;
    if (plan_node_count(from->arguments) != 1 || (entries->has_key && from->has_ordinality) ||
        plan_node_count(from->column_names) > 1U + (entries->has_key || from->has_ordinality))
        plan_node_refuse(binder, from->range, "Write %s(document) AS t(%s.",
                         (const char *)from->name.data,
                         entries->has_key ? "key, value)"
                                          : "value), or add WITH ORDINALITY AS t(value, position)");
    from->alias = item->name;
    if (entries->has_key)
        list[count++] =
            column_of(SLICE_LITERAL("key"), plan_name_column(binder, item, BINDER_EACH_KEY),
                      BINDER_TYPE(TEXT));
    list[count++] =
        value_of(binder, item, entries->is_named_value ? SLICE_LITERAL("value") : item->name);
    if (from->has_ordinality) {
        struct syntax_expr *position = plan_name_column(binder, item, BINDER_EACH_KEY);
        plan_node_operate(binder, position, "+", "1");
        list[count++] = column_of(SLICE_LITERAL("ordinality"), position, BINDER_TYPE(INTEGER));
    }
    size_t at = 0;
    for (const struct syntax_expr *name = from->column_names; name; name = name->next)
        list[at++].name = name->names[0];
    /* In PostgreSQL, the name of a table with one column also stands for that column. */
    if (count == 1 && !syntax_token_alike(list[0].name, item->name)) {
        list[count] = value_of(binder, item, item->name);
        list[count++].is_hidden = true;
    }
    item->renamed = (struct syntax_results){.list = list, .count = count};
    item->merges = plan_node_array(binder, count, sizeof(*item->merges));
    from->name = SLICE_LITERAL("json_each");
    from->column_names = NULL;
    from->has_ordinality = false;
    from->is_changed = true;
}

void plan_entries_convert(struct binder *binder, const struct binder_entries *entries,
                          struct syntax_expr *argument)
{
    plan_node_call(binder, argument, "leat_entries");
    plan_node_append(argument, plan_node_quoted(binder, slice_text(entries->form)));
}
