// Lists the tables on core 0, and finds the columns of each by preparing SELECT * for it.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/catalog.h"

#include <stdlib.h>

#include "broker/query_names.h"
#include "broker/tenant.h"
#include "lib/base/hash.h"
#include "lib/wire/postgres_value.h"
#include "sql/query/postgres_types.h"
#include "sql/query/steps.h"
#include "sql/query/system.h"
#include "sql/query/tables.h"
#include "sql/query/topic.h"

/* As in PostgreSQL, the identifiers of the system's own objects are below those of the users'. */
#define OID_SYSTEM 12000
#define OID_USER   16384

#define STEP_TOPICS 256

/* The columns of sys.columns. */
enum column { SCHEMA, TABLE, OID, POSITION, NAME, TYPE, TYPE_OID, TYPE_MODIFIER, TYPE_SIZE, KEY };
enum { TABLES_OID = 3 }; /* sys.tables also begins with the schema and the name */

/* --- sys.tables ------------------------------------------------------------------------------- */

static void add_system(struct query_rows *rows, const struct query_table *table, size_t index)
{
    query_rows_add_text(rows, SLICE_LITERAL("sys"));
    query_rows_add_text(rows, slice_text(table->name));
    query_rows_add_text(rows, SLICE_LITERAL("system"));
    query_rows_add_integer(rows, (int64_t)(OID_SYSTEM + index));
    query_rows_add_integer(rows, 0);
}

/* Counts the columns of a source's PRIMARY KEY. */
static void add_key(struct query_rows *rows, struct slice text)
{
    struct arena arena;
    struct syntax_statement source = {0};
    struct syntax_error error;
    arena_init(&arena, 0);
    if (text.size > 0 && syntax_parse(&arena, text, &source, &error) == ERR_NO_MEMORY)
        query_rows_fail(rows);
    query_rows_add_integer(rows, (int64_t)source.key_count);
    arena_deinit(&arena);
}

/* Clients look a table up by its identifier in a later query, possibly on another node. It is a
 * hash of the name, and the next free number after a collision. */
static void add_table(struct query_rows *rows, struct slice name, const char *kind,
                      struct map *taken)
{
    static const uint64_t key[2];
    uint64_t oid = OID_USER + hash_siphash(key, name) % (1u << 30);
    while (map_get_u64(taken, oid))
        oid++;
    if (!map_put_u64(taken, oid, rows, NULL))
        query_rows_fail(rows);
    query_rows_add_text(rows, SLICE_LITERAL("public"));
    query_rows_add_name(rows, name);
    query_rows_add_text(rows, slice_text(kind));
    query_rows_add_integer(rows, (int64_t)oid);
}

static void add_topic(struct query_rows *rows, const struct broker_topic *topic, struct map *taken)
{
    const struct query_options *options = query_rows_options(rows);
    struct query_declaration declaration = {0};
    if (options->views &&
        options->views->find(options->views_arg, query_rows_caller(rows), topic->name).data)
        return; /* the view hides it */
    if (options->describe)
        options->describe(options->describe_arg, topic, &declaration);
    bool is_internal = topic->internal || broker_query_names_has(topic->name);
    add_table(rows, topic->name,
              is_internal          ? "internal"
              : declaration.fields ? "view"
                                   : "topic",
              taken);
    add_key(rows, declaration.source);
}

struct listing {
    const struct broker_topic *topic;
    struct map taken;
    struct query_rows *rows;
};

static void add_plain_view(void *arg, struct slice stored)
{
    struct listing *listing = arg;
    add_table(listing->rows, stored, "plain view", &listing->taken);
    query_rows_add_integer(listing->rows, 0);
}

static bool listing_next(void *state, struct core *core, struct query_rows *rows)
{
    const struct query_options *options = query_rows_options(rows);
    const struct broker_caller *caller = query_rows_caller(rows);
    struct listing *listing = state;
    if (query_steps_next_topic(core, &listing->topic)) {
        struct slice name = listing->topic->name;
        if (broker_tenant_has_topic(caller->principal, name) &&
            broker_authorizer_allows(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_DESCRIBE, name))
            add_topic(rows, listing->topic, &listing->taken);
        return true;
    }
    if (options->views)
        options->views->list(options->views_arg, caller, add_plain_view, listing);
    map_deinit(&listing->taken);
    for (size_t i = 0; i < QUERY_TABLES_COUNT; i++)
        add_system(rows, &query_tables[i], i);
    for (size_t i = 0; i < options->table_count; i++)
        add_system(rows, &options->tables[i], QUERY_TABLES_COUNT + i);
    return false;
}

void query_catalog_fill(void *arg, struct core *core, struct query_rows *rows)
{
    struct listing listing = {.rows = rows};
    map_init(&listing.taken, core_random(core));
    query_steps_run(
        core, rows,
        &(struct query_steps_options){listing_next, &listing, sizeof(listing), STEP_TOPICS});
}

/* --- sys.columns ------------------------------------------------------------------------------ */

struct columns_table {
    sqlite3_vtab base;
    struct query_engine *engine;
    struct query_rows *tables; /* sys.tables; NULL until first read */
};

struct columns_cursor {
    sqlite3_vtab_cursor base;
    size_t row;         /* in tables */
    int filtered;       /* TABLE or OID if only tables with that value are wanted, else SCHEMA */
    sqlite3_value *key; /* that value */
    struct text all;    /* the columns of that table, as in a RowDescription */
    struct text places; /* two bytes for each column: its place in the primary key, or 0 */
    struct slice rest;
    struct wire_postgres_column column;
    int64_t position;
};

static struct columns_table *table_of(sqlite3_vtab *base)
{
    return CONTAINER_OF(base, struct columns_table, base);
}

static struct columns_cursor *cursor_of(sqlite3_vtab_cursor *base)
{
    return CONTAINER_OF(base, struct columns_cursor, base);
}

static int table_connect(sqlite3 *db, void *arg, int count, const char *const *words,
                         sqlite3_vtab **out, char **message)
{
    int result = sqlite3_declare_vtab(db, "CREATE TABLE columns(" QUERY_CATALOG_COLUMNS ")");
    struct columns_table *table = result ? NULL : calloc(1, sizeof(*table));
    if (!table)
        return result ? result : SQLITE_NOMEM;
    table->engine = arg;
    *out = &table->base;
    return SQLITE_OK;
}

/* If this were table_connect(), SQLite would expose the module as a table. */
static int table_create(sqlite3 *db, void *arg, int count, const char *const *words,
                        sqlite3_vtab **out, char **message)
{
    return table_connect(db, arg, count, words, out, message);
}

static int table_disconnect(sqlite3_vtab *base)
{
    struct columns_table *table = table_of(base);
    query_system_free(table->tables);
    free(table);
    return SQLITE_OK;
}

/* The costs make SQLite choose the tables first, because each one is sampled. */
static int table_plan(sqlite3_vtab *base, sqlite3_index_info *info)
{
    info->estimatedCost = 1e15;
    info->estimatedRows = 20000;
    for (int i = 0; i < info->nConstraint; i++) {
        const struct sqlite3_index_constraint *term = &info->aConstraint[i];
        if (!term->usable || term->op != SQLITE_INDEX_CONSTRAINT_EQ ||
            (term->iColumn != TABLE && term->iColumn != OID) ||
            sqlite3_stricmp(sqlite3_vtab_collation(info, i), "BINARY") != 0)
            continue;
        info->idxNum = term->iColumn;
        info->aConstraintUsage[i].argvIndex = 1;
        info->estimatedCost = 1e5;
        info->estimatedRows = 20;
        break;
    }
    return SQLITE_OK;
}

/* A table that the caller may not read, or that has just been deleted, has no columns. */
static int describe(struct columns_cursor *cursor, const struct columns_table *table)
{
    const struct query_engine *outer = table->engine;
    struct query_engine engine = {.options = outer->options,
                                  .replies = outer->replies,
                                  .meter = outer->meter,
                                  .caller = outer->caller};
    struct slice schema = query_snapshot_text(table->tables, cursor->row, SCHEMA);
    struct slice name = query_snapshot_text(table->tables, cursor->row, TABLE);
    sqlite3_stmt *statement = NULL;
    char *sql = sqlite3_mprintf("SELECT * FROM %s\"%w\"",
                                slice_equal_text(schema, "sys") ? "sys." : "", name.data);
    if (!sql)
        return SQLITE_NOMEM;
    enum err err = query_engine_open(&engine);
    if (!err)
        err = query_engine_prepare(&engine, slice_text(sql), &statement);
    for (int i = 0; !err && i < sqlite3_column_count(statement); i++) {
        struct wire_postgres_column column = query_postgres_types_column(&engine, statement, i);
        const struct query_field *field =
            engine.topics && !engine.views.uses
                ? query_fields_find(&engine.topics->fields, column.name)
                : NULL;
        wire_postgres_add_column(&cursor->all, &column);
        wire_postgres_add_int16(&cursor->places, field ? (uint16_t)field->key_place : 0);
        cursor->all.failed |= !column.name.data || cursor->places.failed;
    }
    sqlite3_finalize(statement);
    query_engine_close(&engine);
    sqlite3_free(sql);
    if (err == ERR_ACCESS || err == ERR_INVALID)
        outer->meter->err = ERR_OK;
    return outer->meter->err ? SQLITE_ERROR : cursor->all.failed ? SQLITE_NOMEM : SQLITE_OK;
}

static bool is_wanted(const struct columns_cursor *cursor, const struct query_rows *tables)
{
    if (cursor->filtered == OID)
        return query_snapshot_integer(tables, cursor->row, TABLES_OID) ==
               sqlite3_value_int64(cursor->key);
    return cursor->filtered != TABLE ||
           slice_equal_text(query_snapshot_text(tables, cursor->row, TABLE),
                            (const char *)sqlite3_value_text(cursor->key));
}

/* Moves to the first column of the first wanted table from the current row on. */
static int cursor_seek(struct columns_cursor *cursor)
{
    const struct columns_table *table = table_of(cursor->base.pVtab);
    for (; cursor->row < query_snapshot_count(table->tables); cursor->row++) {
        if (!is_wanted(cursor, table->tables))
            continue;
        text_clear(&cursor->all);
        text_clear(&cursor->places);
        int result = describe(cursor, table);
        cursor->rest = text_slice(&cursor->all);
        cursor->position = 1;
        if (result || wire_postgres_next_column(&cursor->rest, &cursor->column))
            return result;
    }
    return SQLITE_OK;
}

static int cursor_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    struct columns_cursor *cursor = calloc(1, sizeof(*cursor));
    if (!cursor)
        return SQLITE_NOMEM;
    *out = &cursor->base;
    return SQLITE_OK;
}

static int cursor_close(sqlite3_vtab_cursor *base)
{
    struct columns_cursor *cursor = cursor_of(base);
    sqlite3_value_free(cursor->key);
    text_deinit(&cursor->all);
    text_deinit(&cursor->places);
    free(cursor);
    return SQLITE_OK;
}

static int cursor_filter(sqlite3_vtab_cursor *base, int number, const char *text, int count,
                         sqlite3_value **values)
{
    struct columns_table *table = table_of(base->pVtab);
    struct columns_cursor *cursor = cursor_of(base);
    sqlite3_value_free(cursor->key);
    cursor->key = count > 0 ? sqlite3_value_dup(values[0]) : NULL;
    cursor->filtered = number;
    cursor->row = 0;
    if (count > 0 && !cursor->key)
        return SQLITE_NOMEM;
    int result =
        table->tables
            ? SQLITE_OK
            : query_system_read(table->engine, &query_tables[QUERY_TABLES_TABLES], &table->tables);
    return result ? result : cursor_seek(cursor);
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
    struct columns_cursor *cursor = cursor_of(base);
    cursor->position++;
    if (wire_postgres_next_column(&cursor->rest, &cursor->column))
        return SQLITE_OK;
    cursor->row++;
    return cursor_seek(cursor);
}

static int cursor_eof(sqlite3_vtab_cursor *base)
{
    return cursor_of(base)->row >= query_snapshot_count(table_of(base->pVtab)->tables);
}

static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    const struct query_rows *tables = table_of(base->pVtab)->tables;
    const struct columns_cursor *cursor = cursor_of(base);
    const struct wire_postgres_type_info *type = wire_postgres_value_type(cursor->column.type);
    const uint8_t *place = text_slice(&cursor->places).data + 2 * (cursor->position - 1);
    const struct slice texts[KEY + 1] = {[SCHEMA] =
                                             query_snapshot_text(tables, cursor->row, SCHEMA),
                                         [TABLE] = query_snapshot_text(tables, cursor->row, TABLE),
                                         [NAME] = cursor->column.name,
                                         [TYPE] = slice_text(type->sql_name)};
    const int64_t numbers[] = {[OID] = query_snapshot_integer(tables, cursor->row, TABLES_OID),
                               [POSITION] = cursor->position,
                               [TYPE_OID] = type->type,
                               [TYPE_MODIFIER] = cursor->column.modifier,
                               [TYPE_SIZE] = type->size,
                               [KEY] = be16_get(place)};
    if (texts[column].data)
        sqlite3_result_text64(context, (const char *)texts[column].data, texts[column].size,
                              SQLITE_TRANSIENT, SQLITE_UTF8);
    else
        sqlite3_result_int64(context, numbers[column]);
    return SQLITE_OK;
}

static int cursor_row(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    *out = (sqlite3_int64)(cursor_of(base)->row << 16) + cursor_of(base)->position;
    return SQLITE_OK;
}

const sqlite3_module query_catalog_module = {
    .xCreate = table_create,
    .xConnect = table_connect,
    .xBestIndex = table_plan,
    .xDisconnect = table_disconnect,
    .xDestroy = table_disconnect,
    .xOpen = cursor_open,
    .xClose = cursor_close,
    .xFilter = cursor_filter,
    .xNext = cursor_next,
    .xEof = cursor_eof,
    .xColumn = cursor_column,
    .xRowid = cursor_row,
};
