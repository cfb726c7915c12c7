// The state file: its schema, its statements and its errors.
// SPDX-License-Identifier: Apache-2.0
//
// The file is a SQLite database. Every column named data ends with the little-endian CRC-32C of
// its other bytes, because SQLite does not notice damage inside a value. The server's VFS also
// checks each page, which covers the keys.
//   meta     the schema, the progress, and the caller's mark
//   entries  the changelog records 'g'
//   state    the same for a chain; a wide value is replaced by the id of its row in the next table
//   wide     those values
//   rows_I   the rows in the changelog records 'h' of input I, or the copy of a table
//   pieces   the pieces of rows that are indexed in memory instead (resident.c)
//   tombstones  the keys that were deleted from tables since these were last read to their ends
//   spool    result rows of a window that did not fit into one step
//   results  the same for a stage PLAN_PARTITION of a chain
//   revision the changelog records 'n'
#include <stdlib.h>

#include "lib/base/crc32c.h"
#include "sql/function/function.h"
#include "sql/operator/chain_core.h"
#include "sql/operator/resident.h"
#include "sql/query/vfs.h"

#define SMALL_DATA_SIZE 512

struct operator_prepared {
    struct operator_prepared *next;
    sqlite3_stmt *statement;
    size_t input;
    int probe;
};

static const char *const texts[] = {
#define SQL(name, text) text,
#include "sql/operator/file.def"
#undef SQL
};

/* --- errors ----------------------------------------------------------------------------------- */

void operator_file_fail(struct operator_task *task, enum err err, const char *message)
{
    if (task->err)
        return;
    task->err = err;
    if (!message && err == ERR_NO_MEMORY)
        diag_set(&task->diag, "The query exceeded the memory limit for queries. Compute smaller "
                              "values, or raise the setting memory.");
    else if (!message)
        diag_set(&task->diag, "The query's state cannot be used: %s.", err_text(err));
    else if (message != task->diag.text)
        diag_set(&task->diag, "%s", message);
}

bool operator_file_check(struct operator_task *task, int result)
{
    const struct query_meter *meter = task->options.meter;
    if (result == SQLITE_OK || result == SQLITE_DONE || result == SQLITE_ROW)
        return result == SQLITE_ROW && !task->err;
    if (meter->err)
        operator_file_fail(task, meter->err, meter->diag.text);
    switch (result & 0xff) {
    case SQLITE_NOMEM:
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
        break;
    case FUNCTION_UNAVAILABLE:
        operator_file_fail(task, ERR_IO,
                           "This server cannot read a time zone of the query. Check its name, and "
                           "the package tzdata.");
        break;
    case SQLITE_FULL:
        operator_file_fail(task, ERR_DISK_FULL, NULL);
        break;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
    case SQLITE_CONSTRAINT:
    case SQLITE_ERROR: /* these statements are valid unless the schema is damaged */
        operator_file_fail(task, ERR_CORRUPT, NULL);
        break;
    default:
        operator_file_fail(task, result == SQLITE_IOERR_NOMEM ? ERR_NO_MEMORY : ERR_IO, NULL);
    }
    return false;
}

struct slice operator_file_bytes(struct operator_task *task, const struct text *text)
{
    if (text->failed)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    return slice_or_empty(text_slice(text));
}

void *operator_file_allocate(struct operator_task *task, struct arena *arena, size_t size)
{
    void *memory = arena_alloc_array(arena, 1, size);
    if (!memory)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    task->produced_size += size;
    return memory;
}

struct slice operator_file_copy(struct operator_task *task, struct arena *arena, struct slice bytes)
{
    struct slice copy = arena_copy(arena, bytes);
    if (bytes.data && !copy.data)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    task->produced_size += copy.size;
    return copy;
}

void operator_file_take(struct operator_task *task, struct slice *bytes, struct query_value *out,
                        size_t count)
{
    if (query_values_take(bytes, out, count))
        return;
    operator_file_fail(task, ERR_CORRUPT, NULL);
    for (size_t i = 0; i < count; i++)
        out[i] = QUERY_VALUE_NULL;
}

/* --- statements ------------------------------------------------------------------------------- */

static void expand(const struct operator_task *task, const struct operator_query *query,
                   struct text *sql)
{
    for (const char *at = texts[query->sql]; *at; at++) {
        if (*at != '$')
            text_add(sql, slice_make(at, 1));
        else if (*++at == 'r')
            text_add_format(sql, "rows_%zu", query->input);
        else if (*at == 's')
            text_add_text(sql, "ifnull(data, (SELECT data FROM wide WHERE id = state.wide)), wide "
                               "FROM state WHERE stage = ?1");
        else if (*at == 'p')
            text_add_format(sql, "probe_%d", query->probe);
        else
            for (int i = 0; i < task->plan->sources[query->input].probe_count; i++)
                text_add_format(sql, ", ?%d", 6 + i);
    }
}

/* Several cursors can use the same query at once, so each gets a statement that is not running. */
static sqlite3_stmt *prepare(struct operator_task *task, const struct operator_query *query)
{
    struct operator_prepared *prepared = task->prepared[query->sql];
    for (; prepared; prepared = prepared->next)
        if (prepared->input == query->input && prepared->probe == query->probe &&
            !sqlite3_stmt_busy(prepared->statement))
            return prepared->statement;
    struct text sql = {0};
    sqlite3_stmt *statement = NULL;
    expand(task, query, &sql);
    prepared = sql.failed ? NULL : malloc(sizeof(*prepared));
    (void)operator_file_check(
        task, prepared ? sqlite3_prepare_v2(task->connection.db, sql.data, -1, &statement, NULL)
                       : SQLITE_NOMEM);
    text_deinit(&sql);
    if (!statement) {
        free(prepared);
        return NULL;
    }
    *prepared = (struct operator_prepared){task->prepared[query->sql], statement, query->input,
                                           query->probe};
    task->prepared[query->sql] = prepared;
    return statement;
}

static int bind_data(sqlite3_stmt *statement, struct slice data, uint8_t small[SMALL_DATA_SIZE])
{
    uint8_t *copy = data.size + 4 <= SMALL_DATA_SIZE ? small : malloc(data.size + 4);
    if (!copy)
        return SQLITE_NOMEM;
    memcpy(copy, data.data, data.size);
    le32_put(copy + data.size, crc32c(0, data.data, data.size));
    return sqlite3_bind_blob64(statement, 5, copy, data.size + 4,
                               copy == small ? SQLITE_STATIC : free);
}

sqlite3_stmt *operator_file_query(struct operator_task *task, const struct operator_query *query)
{
    sqlite3_stmt *statement = task->err ? NULL : prepare(task, query);
    int count = statement ? sqlite3_bind_parameter_count(statement) : 0, result = SQLITE_OK;
    /* A statement that stores data returns no rows. It ends within this call, and the next call
     * binds all its parameters again, so they need no copies. */
    uint8_t small[SMALL_DATA_SIZE];
    bool ends = count >= 5;
    CHECK(!ends || sqlite3_column_count(statement) == 0);
    for (int i = 1; i <= count && !result; i++) {
        struct slice key = slice_or_empty(query->blobs[0]);
        if (i <= 3)
            result = sqlite3_bind_int64(statement, i, query->numbers[i - 1]);
        else if (i == 4)
            result = sqlite3_bind_blob64(statement, i, key.data, key.size,
                                         ends ? SQLITE_STATIC : SQLITE_TRANSIENT);
        else if (i == 5)
            result = bind_data(statement, slice_or_empty(query->blobs[1]), small);
        else
            result = sqlite3_bind_int64(statement, i, (int64_t)query->hashes[i - 6]);
    }
    (void)operator_file_check(task, result);
    return operator_file_next(task, statement);
}

sqlite3_stmt *operator_file_next(struct operator_task *task, sqlite3_stmt *rows)
{
    if (rows && !task->err && operator_file_check(task, sqlite3_step(rows)))
        return rows;
    (void)sqlite3_reset(rows);
    return NULL;
}

int64_t operator_file_number(struct operator_task *task, const struct operator_query *query)
{
    sqlite3_stmt *rows = operator_file_query(task, query);
    int64_t number = rows && sqlite3_column_type(rows, 0) != SQLITE_NULL
                         ? sqlite3_column_int64(rows, 0)
                         : OPERATOR_NEVER;
    (void)sqlite3_reset(rows);
    return number;
}

struct slice operator_file_blob(struct operator_task *task, sqlite3_stmt *rows, int column)
{
    const void *data = sqlite3_column_blob(rows, column);
    size_t size = (size_t)sqlite3_column_bytes(rows, column);
    if (!data && size > 0)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    return data ? slice_make(data, size) : SLICE_LITERAL("");
}

struct slice operator_file_data(struct operator_task *task, sqlite3_stmt *rows, int column)
{
    struct slice data = operator_file_blob(task, rows, column);
    if (data.size >= 4 &&
        le32_get(data.data + data.size - 4) == crc32c(0, data.data, data.size - 4))
        return slice_make(data.data, data.size - 4);
    operator_file_fail(task, ERR_CORRUPT, NULL);
    return SLICE_LITERAL("");
}

void operator_file_execute(struct operator_task *task, const char *sql)
{
    if (!task->err)
        (void)operator_file_check(task, sqlite3_exec(task->connection.db, sql, NULL, NULL, NULL));
}

/* --- opening ---------------------------------------------------------------------------------- */

static void add_rows_table(const struct operator_plan *plan, size_t input, struct text *sql)
{
    bool is_table = plan->summary.inputs[input].is_table;
    int probe_count = plan->sources[input].probe_count;
    /* In a table, time is the partition and key is the record's. Otherwise key is the session's. */
    text_add_format(sql, "CREATE TABLE rows_%zu (id INTEGER PRIMARY KEY, time, key, data", input);
    for (int i = 0; i < probe_count; i++)
        text_add_format(sql, ", probe_%d", i);
    text_add_text(sql, is_table ? ", UNIQUE (key, time));" : ");");
    for (int i = 0; i < probe_count; i++)
        text_add_format(sql, "CREATE INDEX probe_%zu_%d ON rows_%zu (probe_%d, time);", input, i,
                        input, i);
    if (!is_table)
        text_add_format(sql, "CREATE INDEX time_%zu ON rows_%zu (time);", input, input);
    if (!is_table && plan->kind == OPERATOR_SESSIONS)
        text_add_format(sql, "CREATE INDEX key_%zu ON rows_%zu (key, time);", input, input);
}

/* The comments in the schema name everything that the contents depend on. */
static void add_schema(const struct operator_plan *plan, struct text *sql)
{
    text_add_format(sql,
                    "/* %08x */ CREATE TABLE meta (id INTEGER PRIMARY KEY, data);"
                    "CREATE TABLE entries (time, key, data, PRIMARY KEY (time, key)) WITHOUT ROWID;"
                    "CREATE TABLE spool (id INTEGER PRIMARY KEY, data);",
                    crc32c(0, plan->saved.data, plan->saved.size));
    if (plan->kind == OPERATOR_CHAIN)
        text_add_text(sql, "CREATE TABLE state (stage, key, wide, data, "
                           "PRIMARY KEY (stage, key)) WITHOUT ROWID;"
                           "CREATE TABLE wide (id INTEGER PRIMARY KEY, data);"
                           "CREATE TABLE results (stage, run, key, count, "
                           "PRIMARY KEY (stage, run, key)) WITHOUT ROWID;");
    if (operator_resident_applies(plan))
        text_add_text(sql, "CREATE TABLE pieces (id INTEGER PRIMARY KEY, input, data);");
    for (size_t input = 0; input < plan->summary.input_count; input++) {
        const struct operator_source *source = &plan->sources[input];
        if (plan->kind == OPERATOR_CHAIN ||
            (plan->kind < OPERATOR_WINDOWS && !plan->summary.inputs[input].is_table))
            continue;
        text_add_format(sql, "/* %08x %08x */", crc32c(0, source->probes, sizeof(source->probes)),
                        crc32c(0, source->used, source->used_count * sizeof(*source->used)));
        add_rows_table(plan, input, sql);
    }
}

static void schema_check(struct operator_task *task)
{
    struct text sql = {0};
    add_schema(task->plan, &sql);
    if (task->options.may_revise)
        text_add_format(&sql,
                        "/* %zu */ CREATE TABLE revision (key PRIMARY KEY, data) WITHOUT ROWID;",
                        task->options.generation);
    struct slice schema = operator_file_bytes(task, &sql);
    if (operator_file_number(task, &(struct operator_query){.sql = OPERATOR_SQL_PAGES}) <= 1) {
        operator_file_execute(task, "BEGIN");
        operator_file_execute(task, sql.data);
        (void)operator_file_query(
            task, &(struct operator_query){OPERATOR_SQL_META_SET, .blobs[1] = schema});
        operator_file_execute(task, "COMMIT");
    }
    sqlite3_stmt *rows =
        operator_file_query(task, &(struct operator_query){.sql = OPERATOR_SQL_META_GET});
    if (!rows || !slice_equal(operator_file_data(task, rows, 0), schema))
        operator_file_fail(task, ERR_CORRUPT, NULL);
    (void)sqlite3_reset(rows);
    text_deinit(&sql);
}

void operator_file_prepare_user(struct operator_task *task, const char *sql, sqlite3_stmt **out)
{
    int result =
        sql && !task->err ? sqlite3_prepare_v2(task->connection.db, sql, -1, out, NULL) : 0;
    if (result == SQLITE_ERROR)
        operator_file_fail(task, ERR_INVALID, sqlite3_errmsg(task->connection.db));
    (void)operator_file_check(task, result);
}

void operator_file_open(struct operator_task *task)
{
    struct operator_connection *connection = &task->connection;
    *connection = (struct operator_connection){
        .sandbox = {.meter = task->options.meter, .keeps_functions = task->options.keeps_functions},
        .plan = task->plan,
        .task = task};
    int result = sqlite3_open_v2(task->options.path, &connection->db,
                                 SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
                                 task->options.vfs);
    int reserved_size = QUERY_VFS_CHECKSUM_SIZE;
    if (!result)
        result = sqlite3_file_control(connection->db, "main", SQLITE_FCNTL_RESERVE_BYTES,
                                      &reserved_size);
    char *pragmas = sqlite3_mprintf(
        "PRAGMA page_size = %d;"
        "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL;"
        "PRAGMA synchronous = NORMAL; PRAGMA secure_delete = OFF;"
        "PRAGMA journal_size_limit = 16777216; PRAGMA temp_store = FILE;"
        "PRAGMA cell_size_check = ON; PRAGMA cache_size = -%llu",
        QUERY_VFS_PAGE_SIZE, (unsigned long long)task->options.cache_size / 1024 + 1);
    (void)operator_file_check(task, pragmas ? result : SQLITE_NOMEM);
    operator_file_execute(task, pragmas);
    sqlite3_free(pragmas);
    /* Each write of a chain changes many pages, and a checkpoint copies only their last versions.
     */
    if (task->plan->kind == OPERATOR_CHAIN)
        operator_file_execute(task, "PRAGMA wal_autocheckpoint = 4000");
    if (!task->err)
        (void)operator_file_check(task, operator_table_add_all(connection));
    schema_check(task);
    /* It is not part of the checked schema, so that the files of earlier releases stay valid. */
    for (size_t i = 0; i < task->plan->summary.input_count; i++)
        if (task->plan->summary.inputs[i].is_table)
            operator_file_execute(task, "CREATE TABLE IF NOT EXISTS tombstones (input, key, part, "
                                        "time, PRIMARY KEY (input, key)) WITHOUT ROWID");
    operator_scan_open(task);
    operator_file_prepare_user(task, task->plan->scan_sql, &task->scan);
    operator_file_prepare_user(task, task->plan->result_sql, &task->result);
    if (task->plan->kind == OPERATOR_CHAIN && !task->err)
        operator_chain_open(task);
}

void operator_file_close(struct operator_task *task)
{
    operator_chain_close(task);
    operator_resident_release(task);
    operator_scan_close(task);
    sqlite3_finalize(task->scan);
    sqlite3_finalize(task->result);
    task->scan = task->result = NULL;
    for (size_t i = 0; i < COUNT_OF(task->prepared); i++)
        while (task->prepared[i]) {
            struct operator_prepared *prepared = task->prepared[i];
            task->prepared[i] = prepared->next;
            sqlite3_finalize(prepared->statement);
            free(prepared);
        }
    CHECK(sqlite3_close(task->connection.db) == SQLITE_OK);
    task->connection.db = NULL;
}

void operator_file_remove(struct operator_task *task)
{
    static const char *const suffixes[] = {"-wal", "-journal", ""};
    sqlite3_vfs *vfs = sqlite3_vfs_find(task->options.vfs);
    for (size_t i = 0; vfs && i < COUNT_OF(suffixes) && !task->err; i++) {
        char *path = sqlite3_mprintf("%s%s", task->options.path, suffixes[i]);
        int result = path ? vfs->xDelete(vfs, path, 0) : SQLITE_NOMEM;
        sqlite3_free(path);
        if (result != SQLITE_IOERR_DELETE_NOENT)
            (void)operator_file_check(task, result);
    }
}
