// What SQLite may leave to a topic's log: conditions and order.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "query/batches.h"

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

enum query_plan_order {
    QUERY_PLAN_ANY = 0, /* partition after partition, each forwards */
    QUERY_PLAN_BACKWARD = 1,
    QUERY_PLAN_MERGED = 2, /* all partitions at once, by offset */
    QUERY_PLAN_RECENT = 4, /* by time, the newest first: query/recent.h */
};

enum query_plan_limit {
    QUERY_PLAN_MERGED_MAX = 64, /* partitions; each has buffers */
};

/* What SQLite's planner asks; fills the index information. */
struct query_plan_topic {
    uint32_t partition_count;
    int64_t record_count; /* of all partitions, about */
};
NODISCARD int query_plan_choose(const struct query_plan_topic *topic, sqlite3_index_info *info);

/* The chosen plan with its values. */
struct query_plan {
    uint64_t columns; /* bit n: column n is used; 63: all from there on */
    int order;        /* enum query_plan_order */
    struct query_range offsets;
    struct query_range partitions; /* low to high - 1 */
    sqlite3_value *key;            /* NULL: any */
    bool is_key_exact; /* the key is a constant text, which SQLite does not check again */
    int equal_column;  /* that must have this value; -1: none */
    sqlite3_value *equal;
    bool is_narrow;     /* by other conditions, too */
    bool is_empty;      /* no record can fit */
    bool has_text_time; /* times shall be after a text that is no number */
};
void query_plan_read(struct query_plan *plan, int number, const char *text, sqlite3_value **values);
/* Whether _key is a text or a BLOB. A key with a zero byte is most often a binary number. */
bool query_plan_key_is_text(struct slice key);
