// Query planning: the conditions and ordering that SQLite pushes down to a topic's log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "sql/query/batches.h"

/* Columns of every topic; fields of its JSON values follow. */
enum query_column {
    QUERY_COLUMN_TOPIC,
    QUERY_COLUMN_PARTITION,
    QUERY_COLUMN_OFFSET,
    QUERY_COLUMN_TIMESTAMP,
    QUERY_COLUMN_KEY,
    QUERY_COLUMN_VALUE,
    QUERY_COLUMN_HEADERS,
    QUERY_COLUMN_SUBJECT,
    QUERY_COLUMN_SIZE,
    QUERY_COLUMN_RAW_KEY, /* the stored bytes; hidden from SELECT * */
    QUERY_COLUMN_RAW_VALUE,
    QUERY_COLUMN_RAW_HEADERS,
    QUERY_COLUMN_TIME_TYPES,
    QUERY_COLUMN_FIELDS,
};

enum query_pushdown_order {
    QUERY_PUSHDOWN_ANY = 0, /* one partition after another, each in ascending order */
    QUERY_PUSHDOWN_BACKWARD = 1,
    QUERY_PUSHDOWN_MERGED = 2, /* all partitions merged by offset */
    QUERY_PUSHDOWN_RECENT = 4, /* by timestamp, newest first; see sql/query/recent.h */
};

enum query_pushdown_limit {
    QUERY_PUSHDOWN_MERGED_MAX = 64, /* maximum number of merged partitions; each needs buffers */
    QUERY_PUSHDOWN_KEYS_MAX = 32,   /* SQLite passes whole lists only among the first 32 values */
    QUERY_PUSHDOWN_EQUALS_MAX = 16, /* a hash table ignores further equalities */
};

/* Topic statistics for query_pushdown_choose(), which implements SQLite's xBestIndex. */
struct query_pushdown_topic {
    uint32_t partition_count;
    int64_t record_count;              /* estimate over all partitions */
    bool replaces_at_once;             /* see query_topic_replaces_at_once() */
    int looked_up_column;              /* SYNTAX_LOOKED_UP */
    int keys[QUERY_PUSHDOWN_KEYS_MAX]; /* the columns that identify a row of LATEST, besides _key */
    size_t key_count;
    uint64_t key_probes; /* bit n: the probe n is _key as a number, which its index also serves */
    uint32_t serial;     /* identifies this plan among the topic's plans */
    /* Returns true if the query compares the column with a parameter or a similar value. */
    bool (*is_constant)(const void *arg, int column);
    /* Estimates the records that have one value of the column, or returns 0 for very few. */
    double (*matches_of)(void *arg, int column);
    void *arg;
};
/* Returns true if the topic is read as LATEST, and only a forward scan finds all its keys. */
bool query_pushdown_is_forward(const struct query_pushdown_topic *topic,
                               const sqlite3_index_info *info);
/* Returns true if the topic is read as LATEST, with = or IN on all columns of a key. */
bool query_pushdown_has_key(const struct query_pushdown_topic *topic, sqlite3_index_info *info);
NODISCARD int query_pushdown_choose(const struct query_pushdown_topic *topic,
                                    sqlite3_index_info *info);

/* The chosen plan with its values. */
struct query_pushdown {
    uint64_t columns; /* bit n: column n is used; bit 63 covers all higher columns */
    int order;        /* enum query_pushdown_order */
    struct query_range offsets;
    struct query_range partitions; /* the range [low, high) */
    sqlite3_value *key;            /* required key; NULL matches any */
    bool is_key_exact;             /* the key is a constant string, which SQLite does not recheck */
    uint32_t serial;
    /* The equalities that a hash table can serve. */
    struct query_pushdown_equal {
        int index; /* of a column, or of one of the plan's probes */
        bool is_probe;
        bool is_fixed;     /* the value is probably the same in every scan */
        bool matches_null; /* the operator is IS */
        sqlite3_value *value;
    } equals[QUERY_PUSHDOWN_EQUALS_MAX];
    size_t equal_count;
    /* A lookup in LATEST: the columns of a key, with a value or the list of IN for each */
    struct query_pushdown_key {
        int column;
        bool is_list;
        sqlite3_value *value;
    } keys[QUERY_PUSHDOWN_KEYS_MAX];
    size_t key_count;
    bool is_latest;
    bool has_time_bound;
    bool is_empty;      /* no record can match */
    bool has_text_time; /* a lower bound on _timestamp is a non-numeric string */
};
void query_pushdown_read(struct query_pushdown *plan, int number, const char *text,
                         sqlite3_value **values);
/* Returns true if a record is in the plan's ranges, which SQLite does not recheck. */
bool query_pushdown_admits(const struct query_pushdown *plan, int64_t partition, int64_t offset,
                           int64_t timestamp_ms);
/* Returns true if _key is TEXT rather than a BLOB. A key with a zero byte is usually a binary
 * number. */
bool query_pushdown_key_is_text(struct slice key);
