// Describes topics and system tables to the binder, and applies its result to the engine.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/binding.h"

#include "lib/os/zones.h"
#include "sql/function/time.h"
#include "sql/query/describe.h"
#include "sql/query/pushdown.h"

/* A topic under one spelling of its name. */
struct query_binding_topic {
    struct query_binding_topic *next;
    struct slice name;
    struct query_topic *topic; /* NULL if there is none */
    bool is_taken;
};

static enum err fail(struct query_engine *engine, enum err err, const struct syntax_error *error)
{
    engine->meter->diag = error->diag;
    engine->error_at = error->offset;
    engine->fault = error->fault;
    return engine->meter->err = err;
}

/* --- tables ----------------------------------------------------------------------------------- */

enum err query_binding_find(struct query_engine *engine, struct slice name,
                            struct query_topic **out)
{
    size_t count = 0;
    struct query_binding_topic *entry = engine->bound_topics;
    for (; entry && !slice_equal(entry->name, name); entry = entry->next)
        count++;
    *out = entry ? entry->topic : NULL;
    /* The engine reports a missing topic and too many tables when SQLite asks for them. */
    if (entry || count == QUERY_ENGINE_TABLES_MAX)
        return ERR_OK;
    entry = arena_alloc_array(&engine->arena, 1, sizeof(*entry));
    name = arena_copy(&engine->arena, name);
    if (!entry || !name.data)
        return ERR_NO_MEMORY;
    *entry = (struct query_binding_topic){.next = engine->bound_topics, .name = name};
    engine->bound_topics = entry;
    enum query_source_status status =
        query_topic_open(engine, name, (const char *)name.data, &entry->topic);
    *out = entry->topic;
    if (status == QUERY_SOURCE_FAILED || status == QUERY_SOURCE_FORBIDDEN)
        engine->meter->err = status == QUERY_SOURCE_FAILED ? ERR_IO : ERR_ACCESS;
    else if (status == QUERY_SOURCE_UNREADABLE)
        engine->meter->err = ERR_INVALID;
    return engine->meter->err;
}

/* All uses of a topic share its table. The binder decodes a field for those in the dialect sqlite.
 */
static void json_form_choose(struct query_engine *engine, struct query_fields *fields,
                             enum syntax_dialect dialect)
{
    if (dialect != SYNTAX_POSTGRES && engine->dialect != SYNTAX_POSTGRES)
        return;
    for (struct query_field *field = fields->list; field < fields->list + fields->count; field++) {
        bool encodes = !field->is_encoded && query_fields_may_encode(field);
        engine->has_new_type |= encodes && engine->dialect != SYNTAX_POSTGRES;
        field->is_encoded |= encodes;
    }
}

static enum err describe_topic(struct query_engine *engine, struct query_topic *topic,
                               const struct syntax_from *from, struct slice time_column,
                               struct plan_topic *out)
{
    /* A time column outside the sample is searched for like any other field. */
    struct query_field *time =
        time_column.data ? query_fields_find(&topic->fields, time_column) : NULL;
    bool converts = query_fields_may_be_iso(time);
    enum err err = converts ? query_fields_make_time(&topic->fields, time) : ERR_OK;
    engine->has_new_type |= converts;
    json_form_choose(engine, &topic->fields, from->dialect);
    if (!err)
        err = query_describe(&topic->fields, time ? time_column : SLICE_NULL, &engine->plan_arena,
                             out);
    if (err)
        return err;
    /* The binder leaves a time unconverted in the condition of a join, where it may have an index.
     */
    for (size_t i = 0; i < topic->fields.count; i++)
        out->columns.list[QUERY_COLUMN_FIELDS + i].time.is_set =
            !(topic->fields.list[i].seen & 1U << QUERY_JSON_TEXT);
    /* The rows of a subscription are identified by _key. */
    for (size_t i = 0; i < QUERY_COLUMN_FIELDS; i++)
        out->columns.list[i].is_hidden |=
            from->dialect == SYNTAX_POSTGRES && topic->is_view && topic->fields.count > 0 &&
            !(engine->is_tail && topic->is_changing && i == QUERY_COLUMN_KEY);
    out->name = query_source_name(&topic->source);
    out->is_changing = (out->is_changing || topic->is_changing) && !engine->is_tail;
    return ERR_OK;
}

/* declaration is a list such as "name TEXT, size INTEGER". */
static enum err describe_system(struct arena *arena, const char *declaration,
                                struct syntax_results *out)
{
    size_t count = 1;
    for (const char *at = declaration; *at; at++)
        count += *at == ',';
    *out = (struct syntax_results){.list = arena_alloc_array(arena, count, sizeof(*out->list))};
    if (!out->list)
        return ERR_NO_MEMORY;
    for (struct slice rest = slice_text(declaration); out->count < count;) {
        struct syntax_result *column = &out->list[out->count++];
        struct syntax_token token = syntax_token_next(&rest);
        column->name = syntax_token_unquote(&token, arena);
        if (!column->name.data)
            return ERR_NO_MEMORY;
        while ((token = syntax_token_next(&rest)).kind && !syntax_token_is(&token, ","))
            column->type.kind = syntax_token_is(&token, "INTEGER")   ? SYNTAX_INTEGER
                                : syntax_token_is(&token, "REAL")    ? SYNTAX_REAL
                                : syntax_token_is(&token, "TEXT")    ? SYNTAX_TEXT
                                : syntax_token_is(&token, "BOOLEAN") ? SYNTAX_BOOLEAN
                                                                     : column->type.kind;
    }
    return ERR_OK;
}

/* A table that is neither a topic nor a system table may have any column. */
static enum err describe(void *arg, const struct syntax_from *from, struct slice time_column,
                         const struct plan_topic **out, struct diag *diag)
{
    struct query_engine *engine = arg;
    struct query_topic *topic = NULL;
    struct plan_topic *description = arena_alloc_array(&engine->plan_arena, 1, sizeof(**out));
    const struct query_table *table =
        syntax_token_alike(from->schema, SLICE_LITERAL("sys"))
            ? query_engine_find_system(engine, (const char *)from->name.data)
            : NULL;
    diag_set(diag, "The server is low on memory. Try again later.");
    if (!description)
        return ERR_NO_MEMORY;
    *description = (struct plan_topic){.name = from->name, .columns.is_open = true};
    *out = description;
    if (table)
        return describe_system(&engine->plan_arena, table->columns, &description->columns);
    enum err err = from->schema.data && !syntax_token_alike(from->schema, SLICE_LITERAL("main"))
                       ? ERR_OK
                       : query_binding_find(engine, from->name, &topic);
    return err || !topic ? err : describe_topic(engine, topic, from, time_column, description);
}

const char *query_binding_row_key(struct query_engine *engine, const struct query_fields *fields)
{
    if (fields->key_count == 0)
        return "_raw_key";
    struct text sql = {0};
    for (size_t i = 0; i < fields->count; i++) {
        if (!fields->list[i].key_place)
            continue;
        text_add_text(&sql, sql.size > 0 ? "||','||quote(" : "quote(");
        syntax_tree_print_quoted(&sql, slice_text(fields->list[i].name), '`');
        text_add_text(&sql, ")");
    }
    const char *key =
        sql.failed ? NULL : (const char *)arena_copy(&engine->arena, text_slice(&sql)).data;
    text_deinit(&sql);
    return key;
}

enum err query_binding_set_row_keys(struct query_engine *engine)
{
    const struct syntax_token *tokens = engine->select.tokens.list;
    for (struct syntax_table *table = engine->select.tables; table; table = table->next)
        for (const struct query_binding_topic *entry = engine->bound_topics;
             entry && table->kind == SYNTAX_TABLE_LATEST; entry = entry->next)
            if (entry->topic && entry->topic->fields.key_count > 0 &&
                slice_equal(entry->name, syntax_token_inner(&tokens[table->name_at])) &&
                !(table->row_key = query_binding_row_key(engine, &entry->topic->fields)))
                return ERR_NO_MEMORY;
    return ERR_OK;
}

struct query_topic *query_binding_take(struct query_engine *engine, const char *name)
{
    for (struct query_binding_topic *entry = engine->bound_topics; entry; entry = entry->next)
        if (entry->topic && !entry->is_taken && slice_equal_text(entry->name, name)) {
            entry->is_taken = true;
            return entry->topic;
        }
    return NULL;
}

const char *query_binding_hidden(const struct query_engine *engine)
{
    for (struct query_binding_topic *entry = engine->bound_topics; entry; entry = entry->next)
        if (entry->topic && !entry->is_taken &&
            syntax_token_is(&(struct syntax_token){.kind = SYNTAX_WORD, .text = entry->name},
                            "generate_series json_each json_tree jsonb_each jsonb_tree"))
            return (const char *)entry->name.data;
    return NULL;
}

void query_binding_close(struct query_engine *engine)
{
    for (struct query_binding_topic *entry = engine->bound_topics; entry; entry = entry->next)
        if (entry->topic && !entry->is_taken)
            query_topic_close(entry->topic);
    engine->bound_topics = NULL;
    arena_deinit(&engine->plan_arena);
}

/* --- the query -------------------------------------------------------------------------------- */

static enum err check_zone(struct query_engine *engine)
{
    struct slice name = engine->time_zone;
    struct function_time_zone zone;
    struct map zones;
    map_init(&zones, 0);
    bool is_known = function_time_zone_find(engine->meter->os, &zones, name, &zone);
    os_zones_deinit(&zones);
    if (is_known)
        return ERR_OK;
    diag_set(&engine->meter->diag,
             "There is no time zone %.*s. Use a name such as Europe/Berlin, or an offset such as "
             "+05:30.",
             (int)MIN(name.size, (size_t)80), (const char *)name.data);
    engine->fault = SYNTAX_FAULT_NO_OBJECT;
    return engine->meter->err = ERR_INVALID;
}

enum err query_binding_bind(struct query_engine *engine)
{
    const struct plan_request request = {.text = engine->written,
                                         .arena = &engine->plan_arena,
                                         .error = &engine->plan_error,
                                         .describe = describe,
                                         .arg = engine,
                                         .dialect = engine->dialect,
                                         .time_zone = engine->time_zone,
                                         .parameters = engine->parameters,
                                         .parameter_count = engine->parameter_count,
                                         .has_untyped_parameters = engine->has_untyped_parameters,
                                         .is_ad_hoc = true,
                                         .hashes_groups = true,
                                         .converts_keys = engine->converts_keys};
    if (engine->time_zone.data && check_zone(engine))
        return engine->meter->err;
    enum err err;
    do { /* earlier uses of a topic have not seen what a later use did to its fields */
        engine->has_new_type = false;
        arena_deinit(&engine->plan_arena);
        arena_init(&engine->plan_arena, engine->arena.size_max);
        err = plan_bind(&request, &engine->plan);
    } while (!err && engine->has_new_type);
    if (!err && engine->plan.warning && !engine->note.text[0])
        diag_set(&engine->note, "%s", engine->plan.warning);
    if (!err || engine->meter->err)
        return engine->meter->err;
    /* SQLite would give the text its own meaning. */
    if (err != ERR_INVALID || engine->plan.is_parsed || engine->dialect != SYNTAX_SQLITE ||
        engine->views.uses || engine->plan.tree.has_match)
        return fail(engine, err, &engine->plan_error);
    engine->plan = (struct plan){0};
    return ERR_OK;
}

static bool has_typed_field(const struct query_engine *engine)
{
    for (const struct query_topic *topic = engine->topics; topic; topic = topic->next)
        for (size_t i = 0; i < topic->fields.count; i++) {
            enum syntax_type kind = topic->fields.list[i].type.kind;
            if (kind == SYNTAX_DECIMAL || kind == SYNTAX_DATE || kind == SYNTAX_TIMESTAMP)
                return true;
        }
    return false;
}

/* SQLite appends a number to a name that a subquery repeats. */
static bool is_same_column(const char *actual, struct slice name)
{
    size_t size = strlen(actual);
    return size >= name.size && syntax_token_alike(slice_make(actual, name.size), name) &&
           (size == name.size || actual[name.size] == ':');
}

enum err query_binding_finish(struct query_engine *engine, sqlite3_stmt *statement)
{
    if (!engine->plan.sql.data)
        return has_typed_field(engine) && !sqlite3_stmt_isexplain(statement)
                   ? fail(engine, ERR_INVALID, &engine->plan_error)
                   : ERR_OK;
    const struct syntax_results *columns = &engine->plan.tree.query->columns;
    size_t count = (size_t)sqlite3_column_count(statement), at = 0;
    struct syntax_data_type *types = arena_alloc_array(&engine->plan_arena, count, sizeof(*types));
    bool *encoded = arena_alloc_array(&engine->plan_arena, count, sizeof(*encoded));
    if (!types || !encoded)
        return query_engine_fail(engine, SQLITE_NOMEM);
    /* A * over a window or LATEST also returns the hidden columns that the query names. */
    for (size_t i = 0; i < count && at < columns->count; i++) {
        const char *name = sqlite3_column_name(statement, (int)i);
        const struct syntax_result *column = &columns->list[at];
        if (!name)
            return query_engine_fail(engine, SQLITE_NOMEM);
        if (count - i > columns->count - at && !is_same_column(name, column->name))
            continue;
        types[i] = column->type;
        encoded[i] = column->type.kind == SYNTAX_JSON &&
                     plan_document_returns_field(engine->plan.tree.query, at);
        at++;
    }
    engine->fields_encoded = encoded;
    engine->types = types;
    return ERR_OK;
}

/* --- errors ----------------------------------------------------------------------------------- */

void query_binding_choose_error(struct query_engine *engine)
{
    const struct syntax_error *error = &engine->plan_error;
    if (!engine->plan.sql.data && engine->meter->err == ERR_INVALID && error->diag.text[0] &&
        error->offset != SIZE_MAX && error->offset > engine->error_at)
        (void)fail(engine, ERR_INVALID, error);
}

static bool is_same_token(const struct syntax_token *a, const struct syntax_token *b)
{
    return syntax_token_is_name(a) == syntax_token_is_name(b) &&
           syntax_token_alike(syntax_token_inner(a), syntax_token_inner(b));
}

/* The binder keeps the order of what it rewrites, so the nth token of a spelling stays the nth. */
size_t query_binding_origin(const struct query_engine *engine, size_t offset)
{
    struct slice sql = engine->plan.sql;
    if (!sql.data || offset > sql.size)
        return offset;
    struct slice rest = slice_make(sql.data + offset, sql.size - offset);
    struct syntax_token wanted = syntax_token_next(&rest), token;
    size_t before = 0, origin = SIZE_MAX;
    for (rest = slice_make(sql.data, offset); (token = syntax_token_next(&rest)).kind;)
        before += is_same_token(&token, &wanted);
    for (rest = engine->written; (token = syntax_token_next(&rest)).kind;) {
        if (!is_same_token(&token, &wanted))
            continue;
        origin = (size_t)(token.text.data - engine->written.data);
        if (before-- == 0)
            break;
    }
    return origin;
}
