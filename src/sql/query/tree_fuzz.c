// Fuzzes the parser of syntax trees against SQLite.
// SPDX-License-Identifier: Apache-2.0
//
// The parser must accept every SELECT that SQLite accepts, and a canonical print of it must parse
// again and give the same rows.
#include <sqlite3.h>

#include "sql/syntax/tree.h"

#define STEPS_MAX      20000 /* instructions of one statement */
#define VALUE_SIZE_MAX 10000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int stop(void *arg)
{
    return 1;
}

/* Returns false if SQLite refuses the text, or fails before its last row. */
static bool run(sqlite3 *db, struct slice sql, struct text *rows)
{
    sqlite3_stmt *statement = NULL;
    const char *text = (const char *)sql.data, *end = NULL;
    int result = sqlite3_prepare_v2(db, text, (int)sql.size, &statement, &end);
    if (result != SQLITE_OK || end != text + sql.size || sqlite3_column_count(statement) == 0 ||
        !sqlite3_stmt_readonly(statement))
        result = SQLITE_ERROR;
    while (result != SQLITE_ERROR && (result = sqlite3_step(statement)) == SQLITE_ROW)
        for (int i = 0; i < sqlite3_column_count(statement); i++) {
            text_add_format(rows, " %d:", sqlite3_column_type(statement, i));
            text_add_text(rows, sqlite3_column_text(statement, i)
                                    ? (const char *)sqlite3_column_text(statement, i)
                                    : "");
        }
    (void)sqlite3_finalize(statement);
    return result == SQLITE_DONE;
}

/* Returns true for text that Leat reads differently on purpose, or whose rows vary. */
static bool is_exempt(struct slice text)
{
    struct syntax_token previous = {0}, token;
    bool is_query = false;
    if (memmem(text.data, text.size, "::", 2) || memchr(text.data, 0, text.size))
        return true;
    for (struct slice rest = text; (token = syntax_token_next(&rest)).kind; previous = token) {
        struct syntax_token word = {.kind = SYNTAX_WORD, .text = syntax_token_inner(&token)};
        bool is_attached = previous.text.data + previous.text.size == token.text.data;
        is_query |= !previous.kind && syntax_token_is(&token, "SELECT WITH VALUES");
        if ((is_attached && token.text.data[0] == '[') ||
            (previous.kind == SYNTAX_OTHER && syntax_token_is(&token, "(")) ||
            syntax_token_is(&word, "INTERVAL EMIT ARRAY DATE TIME TIMESTAMP DATETIME JULIANDAY "
                                   "STRFTIME UNIXEPOCH RANDOM RANDOMBLOB CURRENT_TIME CURRENT_DATE "
                                   "CURRENT_TIMESTAMP STRING UUID BYTEA BYTES BINARY VARBINARY "
                                   "JSON JSONB NUMERIC DECIMAL"))
            return true;
    }
    return !is_query;
}

static bool print(struct arena *arena, struct slice text, bool is_canonical, struct text *out)
{
    struct syntax_error error = {.offset = SIZE_MAX};
    struct syntax_tree tree = {.tokens = {.text = text, .arena = arena, .error = &error}};
    struct syntax_printer printer = {.tree = &tree, .out = out, .is_canonical = is_canonical};
    if (syntax_tree_parse(&tree)) {
        CHECK(error.offset == SIZE_MAX || error.offset <= text.size);
        /* The limits are no failures of the grammar. */
        return strstr(error.diag.text, "too ") != NULL;
    }
    syntax_tree_print(&printer, tree.query);
    return true;
}

static void compare(sqlite3 *db, struct arena *arena, struct slice text, bool is_canonical)
{
    struct text printed = {0}, again = {0}, rows = {0}, printed_rows = {0};
    bool is_parsed = print(arena, text, is_canonical, &printed);
    if (!is_exempt(text) && run(db, text, &rows)) {
        CHECK(is_parsed);
        CHECK(printed.size == 0 || print(arena, text_slice(&printed), true, &again));
        /* A canonical print renames columns that have no alias, so SQLite may refuse it. */
        if (printed.size > 0 && run(db, text_slice(&printed), &printed_rows))
            CHECK(slice_equal(text_slice(&rows), text_slice(&printed_rows)));
    }
    text_deinit(&printed);
    text_deinit(&again);
    text_deinit(&rows);
    text_deinit(&printed_rows);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    sqlite3 *db = NULL;
    struct arena arena;
    if (size == 0)
        return 0;
    arena_init(&arena, 0);
    CHECK(sqlite3_open(":memory:", &db) == SQLITE_OK);
    CHECK(sqlite3_exec(db,
                       "CREATE TABLE t(a, b, c); INSERT INTO t VALUES (1, 'x', NULL), (2, '5', "
                       "0.5), (0, 'X', 7); CREATE TABLE u(a); INSERT INTO u VALUES (1), (3)",
                       NULL, NULL, NULL) == SQLITE_OK);
    CHECK(sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, NULL) == SQLITE_OK);
    (void)sqlite3_limit(db, SQLITE_LIMIT_LENGTH, VALUE_SIZE_MAX);
    sqlite3_progress_handler(db, STEPS_MAX, stop, NULL);
    compare(db, &arena, slice_make(data, size), false);
    compare(db, &arena, slice_make(data, size), true);
    (void)sqlite3_close(db);
    arena_deinit(&arena);
    return 0;
}
