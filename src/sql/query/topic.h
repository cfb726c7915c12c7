// Topics as SQLite virtual tables.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/decode.h"
#include "sql/query/engine.h"
#include "sql/query/fields.h"
#include "sql/query/history.h"
#include "sql/query/newest.h"
#include "sql/query/reader.h"
#include "sql/query/row.h"

#define QUERY_TOPIC_CACHE 8 /* number of partitions with a batch cache */

enum query_topic_search { QUERY_TOPIC_ABSENT, QUERY_TOPIC_FOUND, QUERY_TOPIC_UNKNOWN };

/* A topic that a query uses; it lives as long as the engine. */
struct query_topic {
    struct query_topic *next;
    struct query_engine *engine;
    struct query_source source;
    struct query_decode decode;
    struct query_fields fields;
    struct query_row_context context; /* while the table exists */
    char *table;                      /* table name in the database */
    struct query_lookup *lookups;     /* see sql/query/lookup.h */
    uint32_t plan_count;              /* that SQLite has asked for */
    int64_t record_count;             /* estimate */
    int64_t lookup_cost; /* of the lookups by key so far, in records; see key_lookup.h */
    bool is_recent; /* a newest-first scan (recent.h) is reading the topic, so any order will do */
    bool is_view;
    bool is_changing;               /* a view that replaces rows writes the topic */
    bool is_changed;                /* fields were added since the table was created */
    enum query_topic_search search; /* the result for the last missing field */
    /* If set, a scan of the log skips the records for which this returns false. */
    bool (*admits)(void *arg, int32_t partition, int64_t offset);
    void *admits_arg;
    struct query_history history;
    struct query_newest newest;
    struct query_stream_newest *stream_newest; /* see sql/query/stream_rows.h; may be NULL */
    struct query_reader_cache cache[QUERY_TOPIC_CACHE];
};

/* Opens the topic and discovers its fields in a sample of its newest records. */
enum query_source_status query_topic_open(struct query_engine *engine, struct slice name,
                                          const char *table, struct query_topic **out);
void query_topic_close(struct query_topic *topic);
/* Searches for a record that has the field. Returns QUERY_TOPIC_UNKNOWN if the topic is too large
 * or cannot be read. */
enum query_topic_search query_topic_search(struct query_topic *topic, struct slice name);
/* Returns the batch cache for readers of the partition, or NULL if it has no cache. */
struct query_reader_cache *query_topic_cache(struct query_topic *topic, uint32_t partition);
/* Returns the name of a built-in column, or NULL if index is past the last one. */
const char *query_topic_column(size_t index);
bool query_topic_is_column(struct slice name);
/* Drops fields that have the name of a built-in column, which they would hide. */
void query_topic_drop_fields(struct query_fields *fields);
/* Appends the definitions of the built-in columns and of the fields, separated by commas. */
void query_topic_add_columns(const struct query_fields *fields, struct text *sql);
/* Unlike the two functions above, these cover both the built-in columns and the JSON fields. */
size_t query_topic_column_count(const struct query_topic *topic);
const char *query_topic_name_of(const struct query_topic *topic, size_t column);
const char *query_topic_type_of(const struct query_topic *topic, size_t column);
/* Returns the columns that identify a row of LATEST, as in struct query_pushdown. */
uint64_t query_topic_key_columns(const struct query_topic *topic);
/* Whether a scan of LATEST must expect that a write removes the key's record (stream_rows.h). */
bool query_topic_replaces_at_once(const struct query_topic *topic);

extern const sqlite3_module query_topic_module;
