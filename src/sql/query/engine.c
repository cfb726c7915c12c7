// Opens SQLite, restricts queries to reading, and creates tables on demand.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/engine.h"

#include <stdio.h>
#include <stdlib.h>

#include "sql/query/binding.h"
#include "sql/query/catalog.h"
#include "sql/query/column_names.h"
#include "sql/query/count.h"
#include "sql/query/error.h"
#include "sql/query/explain.h"
#include "sql/query/group.h"
#include "sql/query/match_table.h"
#include "sql/query/probes.h"
#include "sql/query/pushdown.h"
#include "sql/query/system.h"
#include "sql/query/table_names.h"
#include "sql/query/tables.h"
#include "sql/query/topic.h"
#include "sql/query/views.h"

#define NAME_SIZE_MAX  256
#define SORT_SHARE     8   /* a sort may use this fraction (1/n) of the memory for queries */
#define SORT_PAGES_MIN 250 /* SQLite buffers at least this many pages before it spills to files */
#define PAGE_SIZE_MIN  ((size_t)4096)
#define PAGE_SIZE_MAX  ((size_t)65536)

/* --- opening ---------------------------------------------------------------------------------- */

static int authorize(void *arg, int action, const char *first, const char *second,
                     const char *database, const char *inner)
{
    const struct query_engine *engine = arg;
    if (engine->is_trusted ||
        (action == SQLITE_FUNCTION &&
         (query_probes_index(engine, second) >= 0 ||
          (engine->has_match_table && query_match_table_is_function(second)) ||
          (engine->plan.has_groups && query_group_is_function(second)))))
        return SQLITE_OK;
    return query_sandbox_authorize(action, second);
}

static int execute(struct query_engine *engine, const char *sql)
{
    engine->is_trusted = true;
    int result = sqlite3_exec(engine->db, sql, NULL, NULL, NULL);
    engine->is_trusted = false;
    return result;
}

/* Sets how much a sort buffers in memory before it spills to files, and the page size of those
 * files. */
static int set_sort_size(struct query_engine *engine)
{
    char sql[96];
    size_t size = engine->meter->memory->budget->size_max / QUERY_MEMORY_SHARE / SORT_SHARE;
    size_t page_size = PAGE_SIZE_MIN;
    /* A query that waits for records keeps the pages of its schema for a long time. */
    while (!engine->is_tail && page_size < PAGE_SIZE_MAX && page_size * 2 * SORT_PAGES_MIN <= size)
        page_size *= 2;
    (void)snprintf(sql, sizeof(sql), "PRAGMA page_size = %zu; PRAGMA cache_size = -%zu", page_size,
                   size / 1024 + 1);
    return execute(engine, sql);
}

static int configure(struct query_engine *engine)
{
    sqlite3 *db = engine->db;
    sqlite3_set_authorizer(db, authorize, engine);
    engine->sandbox.meter = engine->meter;
    int result = query_sandbox_apply(&engine->sandbox, db);
    if (!result)
        result = sqlite3_create_module(db, "leat_topic", &query_topic_module, engine);
    if (!result)
        result = sqlite3_create_module(db, "leat_system", &query_system_module, engine);
    if (!result)
        result = sqlite3_create_module(db, "leat_columns", &query_catalog_module, engine);
    if (!result)
        result = execute(engine,
                         "ATTACH ':memory:' AS sys; PRAGMA temp_store = FILE;"
                         /* use these tables once now: their first use creates them, which
                          * the authorizer would deny to a query */
                         "SELECT 1 FROM json_each('[]'), json_tree('[]'), generate_series(1, 0)");
    return result ? result : set_sort_size(engine);
}

enum err query_engine_open(struct query_engine *engine)
{
    engine->error_at = SIZE_MAX;
    arena_init(&engine->arena, engine->meter->memory->budget->size_max / QUERY_MEMORY_SHARE);
    int result =
        sqlite3_open_v2(":memory:", &engine->db,
                        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, "leat");
    if (!result)
        result = configure(engine);
    return result ? query_engine_fail(engine, result) : ERR_OK;
}

void query_engine_close(struct query_engine *engine)
{
    CHECK(sqlite3_close(engine->db) == SQLITE_OK);
    engine->db = NULL;
    free(engine->text);
    text_deinit(&engine->match_row);
    query_binding_close(engine);
    arena_deinit(&engine->arena);
    while (engine->topics) {
        struct query_topic *topic = engine->topics;
        engine->topics = topic->next;
        query_topic_close(topic);
    }
}

/* --- errors ----------------------------------------------------------------------------------- */

static enum err fail(struct query_engine *engine, enum err err)
{
    engine->meter->err = err;
    return err;
}

enum err query_engine_fail(struct query_engine *engine, int result)
{
    struct query_meter *meter = engine->meter;
    if (meter->err) /* a table or the progress handler has set a more specific error */
        return meter->err;
    int at = sqlite3_error_offset(engine->db);
    engine->error_at = at < 0 ? SIZE_MAX : (size_t)at;
    switch (result & 0xff) {
    case SQLITE_NOMEM:
        diag_set(
            &meter->diag,
            "The query exceeded the memory limit for queries. Select fewer columns or groups.");
        return fail(engine, ERR_NO_MEMORY);
    case SQLITE_FULL:
        diag_set(&meter->diag, "The query exceeded the disk space limit for sorting.");
        return fail(engine, ERR_LIMIT);
    case SQLITE_INTERRUPT:
        diag_set(&meter->diag, "The query was cancelled.");
        return fail(engine, ERR_CANCELLED);
    default:
        query_error_explain(engine, sqlite3_errmsg(engine->db));
        if (at >= 0 && engine->select.has_additions)
            engine->error_at = syntax_select_origin(&engine->select, (size_t)at);
        engine->error_at = query_binding_origin(engine, engine->error_at);
        return fail(engine, ERR_INVALID);
    }
}

/* --- the text --------------------------------------------------------------------------------- */

static enum err text_set(struct query_engine *engine, struct slice sql)
{
    struct text text;
    text_init(&text);
    if (query_binding_set_row_keys(engine))
        return query_engine_fail(engine, SQLITE_NOMEM);
    if (engine->select.has_additions)
        syntax_select_rewrite(&engine->select, &text);
    else
        text_add(&text, sql);
    free(engine->text);
    engine->text = text.data;
    engine->sql = text_slice(&text);
    return text.failed ? query_engine_fail(engine, SQLITE_NOMEM) : ERR_OK;
}

static enum err text_parse(struct query_engine *engine, struct slice sql)
{
    struct syntax_error error;
    struct syntax_tokens *tokens = &engine->select.tokens;
    engine->select = (struct syntax_select){.has_lookups = true};
    *tokens = (struct syntax_tokens){.text = sql, .arena = &engine->arena, .error = &error};
    enum err err = syntax_select_parse(&engine->select);
    tokens->error = NULL;
    /* SQLite reports the errors in its own dialect. */
    bool is_ours = engine->select.has_additions ||
                   (err == ERR_INVALID && error.offset < sql.size &&
                    sql.data[error.offset] != '(' && sql.data[error.offset] != ')');
    if (!err || (err == ERR_INVALID && !is_ours))
        return text_set(engine, sql);
    engine->meter->diag = error.diag;
    engine->error_at = query_binding_origin(engine, error.offset);
    return fail(engine, err);
}

/* Renames the tables as when the topics were opened, which was in the reverse order of the list. */
static void text_disambiguate(struct query_engine *engine, const struct query_topic *topic)
{
    if (topic->next)
        text_disambiguate(engine, topic->next);
    query_table_names_disambiguate(engine->text, topic->table, engine->spellings,
                                   &engine->spelling_count);
}

static int match_table_add(struct query_engine *engine)
{
    if (engine->plan.match_count == 0 || engine->has_match_table)
        return SQLITE_OK;
    engine->is_trusted = engine->has_match_table = true;
    int result = query_match_table_register(engine);
    engine->is_trusted = false;
    return result;
}

static enum err text_bind(struct query_engine *engine)
{
    enum err err = query_binding_bind(engine);
    if (!err && (query_probes_register(engine) || match_table_add(engine) ||
                 (engine->plan.has_groups && query_group_register(engine))))
        err = query_engine_fail(engine, SQLITE_NOMEM);
    if (!err)
        err = text_parse(engine, engine->plan.sql.data ? engine->plan.sql : engine->written);
    engine->has_new_fields = false;
    engine->spelling_count = 0;
    if (!err && engine->topics)
        text_disambiguate(engine, engine->topics);
    return err;
}

/* Makes each use of the newest topic, whose name is written as given, a use of LATEST. */
static enum err text_use_latest(struct query_engine *engine, const char *name)
{
    struct syntax_select *select = &engine->select;
    for (struct syntax_table *table = select->tables; table; table = table->next)
        if (table->kind == SYNTAX_TABLE_TOPIC &&
            slice_equal_text(syntax_token_inner(&select->tokens.list[table->name_at]), name)) {
            table->kind = SYNTAX_TABLE_LATEST;
            select->has_additions = true;
        }
    enum err err = text_set(engine, select->tokens.text);
    engine->spelling_count = 0;
    if (!err)
        text_disambiguate(engine, engine->topics);
    return err;
}

/* --- tables ----------------------------------------------------------------------------------- */

static enum err create_table(struct query_engine *engine, const char *schema, const char *name,
                             const char *module)
{
    char *sql = sqlite3_mprintf("CREATE VIRTUAL TABLE %s.\"%w\" USING %s", schema, name, module);
    int result = sql ? execute(engine, sql) : SQLITE_NOMEM;
    sqlite3_free(sql);
    return result ? query_engine_fail(engine, result) : ERR_OK;
}

const struct query_table *query_engine_find_system(const struct query_engine *engine,
                                                   const char *name)
{
    for (size_t i = 0; i < QUERY_TABLES_COUNT; i++)
        if (sqlite3_stricmp(query_tables[i].name, name) == 0)
            return &query_tables[i];
    for (size_t i = 0; i < engine->options->table_count; i++)
        if (sqlite3_stricmp(engine->options->tables[i].name, name) == 0)
            return &engine->options->tables[i];
    return NULL;
}

static enum err create_system_table(struct query_engine *engine, const char *name)
{
    const struct query_table *table = query_engine_find_system(engine, name);
    if (!table) {
        diag_set(
            &engine->meter->diag,
            "There is no table sys.%s. The system tables are topics, partitions, settings, "
            "tables, columns, groups, lag, connections, users, acls, metrics, history, errors, "
            "queries, sources, views and functions.",
            name);
        engine->fault = SYNTAX_FAULT_NO_TABLE;
        return fail(engine, ERR_INVALID);
    }
    engine->systems[engine->system_count++] = table;
    return create_table(engine, "sys", table->name, table->fill ? "leat_system" : "leat_columns");
}

static enum err refuse_topic(struct query_engine *engine, enum query_source_status status,
                             const char *name)
{
    char near[NAME_SIZE_MAX];
    struct query_meter *meter = engine->meter;
    const struct query_source source = {.replies = engine->replies, .caller = engine->caller};
    if (status == QUERY_SOURCE_FAILED || status == QUERY_SOURCE_FORBIDDEN)
        return fail(engine, status == QUERY_SOURCE_FAILED ? ERR_IO : ERR_ACCESS);
    if (status == QUERY_SOURCE_UNREADABLE)
        return fail(engine, ERR_INVALID);
    engine->fault = SYNTAX_FAULT_NO_TABLE;
    if (query_engine_find_system(engine, name))
        diag_set(&meter->diag, "There is no topic %s. Did you mean sys.%s?", name, name);
    else if (query_source_suggest(&source, slice_text(name), near, sizeof(near)))
        diag_set(&meter->diag, "There is no topic %s. Did you mean %s?", name, near);
    else
        diag_set(&meter->diag, "There is no topic %s.", name);
    return fail(engine, ERR_INVALID);
}

static bool is_created(const struct query_engine *engine, const char *name)
{
    for (const struct query_topic *topic = engine->topics; topic; topic = topic->next)
        if (slice_equal_text(query_source_name(&topic->source), name))
            return true;
    return false;
}

static enum err create_topic_table(struct query_engine *engine, const char *name)
{
    char real[NAME_SIZE_MAX];
    size_t spelling = (uint8_t)name[0] - (size_t)QUERY_TABLE_NAMES_FIRST;
    (void)snprintf(real, sizeof(real), "%s", name);
    if (spelling < engine->spelling_count)
        real[0] = engine->spellings[spelling];
    if (is_created(engine, name)) { /* SQLite reads orders.eu as table eu in schema orders */
        diag_set(&engine->meter->diag, "Put the topic name in double quotes: \"%s\".", name);
        return fail(engine, ERR_INVALID);
    }
    struct query_topic *topic = query_binding_take(engine, real);
    enum query_source_status status =
        topic ? QUERY_SOURCE_OK : query_topic_open(engine, slice_text(real), name, &topic);
    if (status)
        return refuse_topic(engine, status, real);
    topic->table[0] = name[0];
    query_table_names_disambiguate(engine->text, name, engine->spellings, &engine->spelling_count);
    topic->next = engine->topics;
    engine->topics = topic;
    bool needs_latest = topic->is_changing && !engine->is_tail && !engine->plan.sql.data;
    enum err err = needs_latest ? text_use_latest(engine, real) : ERR_OK;
    if (!err)
        err = query_column_names_apply(&topic->fields, engine->text, !engine->converts_keys,
                                       engine->meter);
    return err ? err : create_table(engine, "main", name, "leat_topic");
}

static enum err recreate_topic_table(struct query_engine *engine, struct query_topic *topic)
{
    char *sql = sqlite3_mprintf("DROP TABLE main.\"%w\"", topic->table);
    int result = sql ? execute(engine, sql) : SQLITE_NOMEM;
    sqlite3_free(sql);
    topic->is_changed = false;
    enum err err = result ? query_engine_fail(engine, result)
                          : query_column_names_apply(&topic->fields, engine->text,
                                                     !engine->converts_keys, engine->meter);
    return err ? err : create_table(engine, "main", topic->table, "leat_topic");
}

static enum err recreate_changed_tables(struct query_engine *engine)
{
    enum err err = ERR_OK;
    for (struct query_topic *topic = engine->topics; topic && !err; topic = topic->next)
        if (topic->is_changed)
            err = recreate_topic_table(engine, topic);
    return err;
}

/* Returns the unqualified name of the column that SQLite reports as missing, or null for any other
 * message. */
static struct slice missing_column(const struct query_engine *engine, const char *message)
{
    static const char missing[] = "no such column: ", joined[] = "cannot join using column ";
    const char *end = strstr(message, " - column not present");
    if (end && strncmp(message, joined, sizeof(joined) - 1) == 0) {
        message += sizeof(joined) - 1;
        return slice_make(message, (size_t)(end - message));
    }
    if (strncmp(message, missing, sizeof(missing) - 1) != 0)
        return SLICE_NULL;
    return query_table_names_column(engine->text, message + sizeof(missing) - 1);
}

static enum err create_column(struct query_engine *engine, struct slice name, int result)
{
    enum err err = query_column_names_add(engine, name);
    if (err)
        return query_engine_fail(engine, err == ERR_NO_MEMORY ? SQLITE_NOMEM : result);
    engine->has_new_fields = engine->plan.sql.data != NULL;
    return recreate_changed_tables(engine);
}

/* Creates the table or column that SQLite reports as missing. Other errors fail the query. */
static enum err create_missing(struct query_engine *engine, int result)
{
    static const char missing[] = "no such table: ";
    const char *message = sqlite3_errmsg(engine->db);
    char name[NAME_SIZE_MAX];
    struct slice column = result == SQLITE_ERROR ? missing_column(engine, message) : SLICE_NULL;
    if (column.size > 0)
        return create_column(engine, column, result);
    if (result != SQLITE_ERROR || strncmp(message, missing, sizeof(missing) - 1) != 0)
        return query_engine_fail(engine, result);
    message += sizeof(missing) - 1;
    if (strlen(message) >= sizeof(name))
        return query_engine_fail(engine, result);
    if (engine->table_count++ == QUERY_ENGINE_TABLES_MAX) {
        diag_set(&engine->meter->diag, "The query has more than %d tables.",
                 QUERY_ENGINE_TABLES_MAX);
        return fail(engine, ERR_LIMIT);
    }
    memcpy(name, message, strlen(message) + 1);
    return sqlite3_strnicmp(name, "sys.", 4) == 0 ? create_system_table(engine, name + 4)
                                                  : create_topic_table(engine, name);
}

/* --- the query -------------------------------------------------------------------------------- */

static enum err check_statement(struct query_engine *engine, sqlite3_stmt *statement,
                                const char *rest)
{
    struct query_meter *meter = engine->meter;
    sqlite3_stmt *more = NULL;
    const char *end = (const char *)engine->sql.data + engine->sql.size;
    int result = statement ? sqlite3_prepare_v3(engine->db, rest, (int)(end - rest), 0, &more, NULL)
                           : SQLITE_OK;
    sqlite3_finalize(more);
    if (!statement)
        diag_set(&meter->diag, "The query is empty.");
    else if (more || result)
        diag_set(&meter->diag, "Only one statement is allowed per query.");
    else
        return ERR_OK;
    return fail(engine, ERR_INVALID);
}

/* Returns true if the query only counts and must be prepared again with the weighted count(). */
static bool begins_counting(struct query_engine *engine)
{
    bool may = !engine->is_counting && engine->topics && !engine->topics->next &&
               engine->system_count == 0;
    struct query_count count = {.column = QUERY_COLUMN_PARTITION,
                                .time_column = QUERY_COLUMN_TIMESTAMP};
    engine->is_counting |= may && query_count_detect(engine->db, engine->text, &count) &&
                           query_count_set_weight(engine->db, &engine->row_count) == SQLITE_OK;
    engine->counts_times |= may && count.has_times;
    return may && engine->is_counting;
}

static enum err create_hidden_topics(struct query_engine *engine)
{
    enum err err = ERR_OK;
    for (const char *name; !err && (name = query_binding_hidden(engine));)
        err = create_topic_table(engine, name);
    return err;
}

/* Makes the next preparation safe from the fault that query_column_names_check_affinity() finds. */
static enum err avoid_affinity(struct query_engine *engine)
{
    if (!engine->plan.sql.data) { /* the binder cannot rewrite an unparsed statement */
        int result = execute(engine, "PRAGMA automatic_index = OFF");
        return result ? query_engine_fail(engine, result) : ERR_OK;
    }
    query_column_names_drop_affinity(engine);
    enum err err = text_bind(engine);
    return err ? err : recreate_changed_tables(engine);
}

static enum err prepare(struct query_engine *engine, struct slice sql, sqlite3_stmt **out)
{
    bool was_unsafe = false;
    engine->written = sql;
    enum err err = text_bind(engine);
    err = err ? err : create_hidden_topics(engine);
    while (!err && query_meter_check(engine->meter)) {
        const char *rest;
        sqlite3_stmt *statement;
        int result = sqlite3_prepare_v3(engine->db, engine->text, (int)engine->sql.size, 0,
                                        &statement, &rest);
        err = result ? create_missing(engine, result) : check_statement(engine, statement, rest);
        if (!err && !result && engine->has_new_fields) {
            err = text_bind(engine); /* a * now has more columns */
        } else if (!err && !result && !begins_counting(engine)) {
            bool is_unsafe = false;
            if (!was_unsafe)
                err = query_column_names_check_affinity(engine, statement, &is_unsafe);
            was_unsafe |= is_unsafe;
            if (!err && is_unsafe) {
                err = avoid_affinity(engine);
            } else if (!err && !(err = query_binding_finish(engine, statement))) {
                *out = statement;
                return ERR_OK;
            }
        }
        sqlite3_finalize(statement);
    }
    query_binding_choose_error(engine);
    return engine->meter->err;
}

/* Returns the text after EXPLAIN or EXPLAIN QUERY PLAN, if it begins with that. */
static struct slice explained(struct slice sql, enum syntax_dialect dialect)
{
    struct slice rest = sql;
    struct syntax_token first = syntax_token_next(&rest);
    if (!syntax_token_is(&first, "EXPLAIN"))
        return sql;
    struct slice after = rest;
    struct syntax_token second = syntax_token_next(&after), third = syntax_token_next(&after);
    bool has_plan = syntax_token_is(&second, "QUERY") && syntax_token_is(&third, "PLAN");
    return has_plan && dialect == SYNTAX_SQLITE ? after : rest;
}

enum err query_engine_prepare(struct query_engine *engine, struct slice sql, sqlite3_stmt **out)
{
    struct slice select = engine->is_tail ? sql : explained(sql, engine->dialect);
    bool is_explain = select.size < sql.size;
    sqlite3_stmt *statement = NULL;
    enum err err = query_views_expand(engine, select);
    /* SQLite explains its own dialect, but knows no view or function. */
    if (!err && is_explain && engine->dialect == SYNTAX_SQLITE && !engine->views.uses)
        return prepare(engine, sql, out);
    if (!err)
        err = prepare(engine, engine->views.text, is_explain ? &statement : out);
    sqlite3_finalize(statement);
    if (!err)
        return is_explain ? query_explain_prepare(engine, out) : ERR_OK;
    syntax_views_locate(&engine->views, &engine->error_at, &engine->meter->diag);
    if (engine->error_at != SIZE_MAX)
        engine->error_at += sql.size - select.size;
    return err;
}

struct diag query_engine_take_note(struct query_engine *engine)
{
    struct diag note = engine->note;
    if (engine->misfit_count > 1)
        diag_set(&note, "%.400s The query has read %llu records that do not match their source.",
                 engine->note.text, (unsigned long long)engine->misfit_count);
    engine->note.text[0] = 0;
    engine->misfit_count = 0;
    return note;
}
