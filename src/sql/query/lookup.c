// Copies a topic's columns into a temporary database, indexed by one of them.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/lookup.h"

#include <stdlib.h>

#include "sql/query/pushdown.h"

static bool is_used(const struct query_lookup *lookup, size_t column)
{
    return (lookup->columns >> MIN(column, 63) & 1) != 0;
}

static void add_name(struct text *out, const char *name)
{
    char *quoted = sqlite3_mprintf(",\"%w\"", name);
    out->failed |= !quoted;
    if (quoted)
        text_add_text(out, quoted);
    sqlite3_free(quoted);
}

/* Builds the statements that read the topic, create the copy and insert into it. */
static void write_texts(struct query_lookup *lookup, struct text *select, struct text *create,
                        struct text *insert)
{
    const struct query_topic *topic = lookup->topic;
    int place = 1; /* column 0 is the row id */
    text_add_text(select, "SELECT rowid");
    text_add_text(create, "CREATE TABLE rows(r");
    text_add_text(insert, "INSERT INTO rows VALUES(?");
    for (size_t i = 0; i < query_topic_column_count(topic); i++) {
        lookup->positions[i] = is_used(lookup, i) ? place++ : -1;
        if (lookup->positions[i] < 0)
            continue;
        add_name(select, query_topic_name_of(topic, i));
        text_add_format(create, ",c%zu", i);
        text_add_text(insert, ",?");
    }
    add_name(select, query_topic_name_of(topic, (size_t)lookup->column));
    text_add_text(select, " FROM main.");
    char *table = sqlite3_mprintf("\"%w\"", topic->table);
    text_add_text(select, table ? table : "");
    select->failed |= !table;
    sqlite3_free(table);
    /* In some comparisons, a numeric string equals the number. */
    text_add_text(create, ",k NUMERIC)");
    text_add_text(insert, ",?)");
}

static int copy_rows(const struct query_lookup *lookup, const char *select, const char *insert)
{
    struct query_engine *engine = lookup->topic->engine;
    sqlite3_stmt *from = NULL, *to = NULL;
    engine->is_trusted = true;
    int result = sqlite3_prepare_v2(engine->db, select, -1, &from, NULL);
    engine->is_trusted = false;
    if (!result)
        result = sqlite3_prepare_v2(lookup->db, insert, -1, &to, NULL);
    while (!result && (result = sqlite3_step(from)) == SQLITE_ROW) {
        result = SQLITE_OK;
        for (int i = 0; i < sqlite3_column_count(from) && !result; i++)
            result = sqlite3_bind_value(to, i + 1, sqlite3_column_value(from, i));
        if (!result && sqlite3_step(to) != SQLITE_DONE)
            result = sqlite3_errcode(lookup->db);
        (void)sqlite3_reset(to);
    }
    sqlite3_finalize(from);
    sqlite3_finalize(to);
    return result == SQLITE_DONE ? SQLITE_OK : result;
}

static int fill(struct query_lookup *lookup)
{
    struct text select, create, insert;
    text_init(&select);
    text_init(&create);
    text_init(&insert);
    write_texts(lookup, &select, &create, &insert);
    bool has_texts = !select.failed && !create.failed && !insert.failed;
    int result = has_texts
                     ? sqlite3_open_v2(
                           "", &lookup->db,
                           SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, "leat")
                     : SQLITE_NOMEM;
    if (!result)
        result = sqlite3_exec(lookup->db, "PRAGMA journal_mode = OFF; BEGIN", NULL, NULL, NULL);
    if (!result)
        result = sqlite3_exec(lookup->db, create.data, NULL, NULL, NULL);
    if (!result)
        result = copy_rows(lookup, select.data, insert.data);
    if (!result)
        result = sqlite3_exec(lookup->db, "CREATE INDEX by_k ON rows(k); COMMIT", NULL, NULL, NULL);
    text_deinit(&select);
    text_deinit(&create);
    text_deinit(&insert);
    return result;
}

static struct query_lookup *lookup_new(struct query_topic *topic, int column, uint64_t columns)
{
    struct query_lookup *lookup = calloc(1, sizeof(*lookup));
    int *positions = calloc(query_topic_column_count(topic), sizeof(*positions));
    if (!lookup || !positions) {
        free(lookup);
        free(positions);
        return NULL;
    }
    *lookup = (struct query_lookup){.next = topic->lookups,
                                    .topic = topic,
                                    .column = column,
                                    .columns = columns,
                                    .positions = positions};
    topic->lookups = lookup;
    return lookup;
}

struct query_lookup *query_lookup_get(struct query_topic *topic, int column, uint64_t columns,
                                      enum err *out_err)
{
    struct query_lookup *lookup = topic->lookups;
    *out_err = ERR_OK;
    while (lookup && (lookup->column != column || lookup->columns != columns))
        lookup = lookup->next;
    if (!lookup)
        lookup = lookup_new(topic, column, columns);
    if (!lookup || lookup->scans++ < QUERY_LOOKUP_SCANS)
        return NULL;
    int result = lookup->db ? SQLITE_OK : fill(lookup);
    if (result)
        *out_err = query_engine_fail(topic->engine, result);
    return result ? NULL : lookup;
}

void query_lookup_drop(struct query_topic *topic)
{
    while (topic->lookups) {
        struct query_lookup *lookup = topic->lookups;
        topic->lookups = lookup->next;
        (void)sqlite3_close(lookup->db);
        free(lookup->positions);
        free(lookup);
    }
}

sqlite3_stmt *query_lookup_prepare(const struct query_lookup *lookup)
{
    sqlite3_stmt *statement;
    return sqlite3_prepare_v2(lookup->db, "SELECT * FROM rows WHERE k = ?1", -1, &statement, NULL)
               ? NULL
               : statement;
}
