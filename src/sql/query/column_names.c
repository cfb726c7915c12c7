// Resolves each column name in a query to a member of the JSON values.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/column_names.h"

#include "sql/query/error.h"

/* --- spellings -------------------------------------------------------------------------------- */

struct naming {
    struct query_fields *fields;
    struct query_meter *meter;
    bool has_key_affinity;
};

static void name_is_used(void *arg, struct slice name, bool is_compared_with_key)
{
    const struct naming *naming = arg;
    struct query_meter *meter = naming->meter;
    struct query_field *field = query_fields_find(naming->fields, name);
    if (!field)
        return;
    field->is_compared_with_key |= is_compared_with_key && naming->has_key_affinity;
    if (field->is_named && field->is_ambiguous && !slice_equal_text(name, field->spelling)) {
        meter->err = ERR_INVALID;
        diag_set(&meter->diag,
                 "The fields %s and %.*s differ only in case, so SQL treats them as one column. "
                 "Use _value ->> '%s' for one of them.",
                 field->spelling, (int)name.size, (const char *)name.data, field->spelling);
    }
    if (field->is_named && !slice_equal_text(name, field->name))
        return;
    field->is_named = true;
    memcpy(field->spelling, name.data, name.size);
    if (field->has_spellings)
        memcpy(field->name, name.data, name.size);
}

enum err query_column_names_apply(struct query_fields *fields, char *sql, bool has_key_affinity,
                                  struct query_meter *meter)
{
    query_table_names_visit(sql, name_is_used, &(struct naming){fields, meter, has_key_affinity});
    return meter->err;
}

static bool has_numeric_beside_key(const struct query_engine *engine)
{
    for (const struct query_topic *topic = engine->topics; topic; topic = topic->next)
        for (size_t i = 0; i < topic->fields.count; i++)
            if (topic->fields.list[i].is_compared_with_key &&
                query_fields_is_numeric_beside_key(&topic->fields.list[i]))
                return true;
    return false;
}

/* The tokens show only a name that stands right beside _key, while the binder follows aliases. */
static bool lacks_affinity(const struct query_engine *engine)
{
    for (const struct plan_constant *partner = engine->plan.key_partners; partner;
         partner = partner->next)
        for (const struct query_topic *topic = engine->topics; topic; topic = topic->next) {
            const struct query_field *field = query_fields_find(&topic->fields, partner->column);
            if (field && !field->is_compared_with_key)
                return true;
        }
    return false;
}

enum err query_column_names_check_affinity(struct query_engine *engine, sqlite3_stmt *statement,
                                           bool *out_is_unsafe)
{
    sqlite3_stmt *steps = NULL;
    *out_is_unsafe = engine->plan.has_key_list || lacks_affinity(engine);
    if (*out_is_unsafe || sqlite3_stmt_isexplain(statement) || !has_numeric_beside_key(engine))
        return ERR_OK;
    char *text = sqlite3_mprintf("EXPLAIN QUERY PLAN %s", sqlite3_sql(statement));
    bool was_trusted = engine->is_trusted;
    engine->is_trusted = true;
    int result = text ? sqlite3_prepare_v2(engine->db, text, -1, &steps, NULL) : SQLITE_NOMEM;
    while (!result && (result = sqlite3_step(steps)) == SQLITE_ROW) {
        const char *step = (const char *)sqlite3_column_text(steps, 3);
        *out_is_unsafe |= step && (strstr(step, "MATERIALIZE ") || strstr(step, " AUTOMATIC "));
        result = step ? SQLITE_OK : SQLITE_NOMEM;
    }
    sqlite3_finalize(steps);
    engine->is_trusted = was_trusted;
    sqlite3_free(text);
    return result == SQLITE_DONE ? ERR_OK : query_engine_fail(engine, result);
}

void query_column_names_drop_affinity(struct query_engine *engine)
{
    engine->converts_keys = true;
    for (struct query_topic *topic = engine->topics; topic; topic = topic->next)
        for (size_t i = 0; i < topic->fields.count; i++) {
            topic->is_changed |= topic->fields.list[i].is_compared_with_key;
            topic->fields.list[i].is_compared_with_key = false;
        }
}

/* --- fields that the sample lacks ------------------------------------------------------------- */

static enum err field_add(struct query_topic *topic, struct slice name)
{
    topic->is_changed = true;
    return query_fields_add(&topic->fields, name) ? ERR_OK : ERR_NO_MEMORY;
}

static bool may_add(const struct query_topic *topic, struct slice name)
{
    return !topic->fields.is_declared && topic->fields.count < QUERY_FIELDS_NAMED_MAX &&
           !query_topic_is_column(name) && !query_fields_find(&topic->fields, name);
}

/* A name that no record has is probably a typo, so it remains an error. If a topic could not be
 * searched completely, or the query waits for new records, the field is added anyway, with a
 * note. */
enum err query_column_names_add(struct query_engine *engine, struct slice name)
{
    enum err err = ERR_NOT_FOUND;
    for (struct query_topic *topic = engine->topics; topic; topic = topic->next) {
        topic->search = may_add(topic, name) ? query_topic_search(topic, name) : QUERY_TOPIC_ABSENT;
        if (engine->meter->err)
            return engine->meter->err;
        if (topic->search == QUERY_TOPIC_FOUND && (err = field_add(topic, name)))
            return err;
    }
    if (!err)
        return ERR_OK;
    for (struct query_topic *topic = engine->topics; topic; topic = topic->next) {
        if (topic->search != QUERY_TOPIC_UNKNOWN && !(engine->is_tail && may_add(topic, name)))
            continue;
        query_error_note_field(engine, name);
        if ((err = field_add(topic, name)))
            return err;
    }
    return err;
}
