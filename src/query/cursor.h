// Walks the records of a topic for SQLite, and gives their columns.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/heap.h"
#include "query/plan.h"
#include "query/reader.h"
#include "query/topic.h"

struct query_cursor_part {
    struct query_reader reader;
    struct heap_node node; /* merged: by offset */
    bool is_open;
};

struct query_cursor {
    struct query_topic *topic;
    struct query_plan plan;
    struct text key; /* that records must have */
    bool has_key;
    struct text equal; /* that the field plan.equal_column must have */
    bool has_equal;
    bool is_end;
    int64_t time_ms;   /* of a row that stands for many records, */
    int64_t newest_ms; /* and of the next one; INT64_MIN: that is of another partition */
    struct query_cursor_part *parts; /* merged: one a partition, else one */
    uint32_t part_count;
    uint32_t partition; /* the next one to open */
    struct heap heap;
    struct query_cursor_part *at; /* has the record */
    struct query_wanted wanted;
    uint32_t *places; /* of each field in wanted; UINT32_MAX: not wanted */
    bool is_extracted;
    bool has_failed; /* memory was short while fields were extracted */
    bool is_decoded;
    struct slice value; /* then: that of the record, or its JSON in decoded */
    struct text decoded;
    const struct query_lookup *lookup; /* has the records; NULL: the log has */
    sqlite3_stmt *found;               /* of the lookup */
    struct query_recent *recent;       /* likewise */
    struct text scratch;
};

void query_cursor_init(struct query_cursor *cursor, struct query_topic *topic);
void query_cursor_deinit(struct query_cursor *cursor);
/* Goes to the first record. ERR_NOT_FOUND: there is none, and is_end is set. */
NODISCARD enum err query_cursor_start(struct query_cursor *cursor, const struct query_plan *plan);
/* Likewise, for a plan of query_recent_choose. */
NODISCARD enum err query_cursor_start_recent(struct query_cursor *cursor, const char *text,
                                             int count, sqlite3_value **values);
NODISCARD enum err query_cursor_next(struct query_cursor *cursor);
void query_cursor_column(struct query_cursor *cursor, sqlite3_context *context, int column);
/* A number that no other record of the topic has: by it SQLite leaves out what it found before. */
int64_t query_cursor_row(const struct query_cursor *cursor);
