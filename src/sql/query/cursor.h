// The virtual table cursor: iterates over the records of a topic and returns their columns.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/heap.h"
#include "sql/query/pushdown.h"
#include "sql/query/reader.h"
#include "sql/query/topic.h"

struct query_cursor_part {
    struct query_reader reader;
    struct heap_node node; /* for merging partitions by offset */
    bool is_open;
};

struct query_cursor {
    struct query_topic *topic;
    struct query_pushdown plan;
    struct text key; /* required record key */
    bool has_key;
    struct text equal; /* required value of equal_field */
    size_t equal_field;
    bool has_equal;
    bool is_end;
    bool is_newest;    /* it returns only the records in the topic's newest */
    bool is_plain;     /* it reads all records in order and as stored, whatever the query needs */
    bool ignores_end;  /* its caller takes records that are newer than the query, if need be */
    bool catches_up;   /* it reads on after the span, until it has all stable records */
    int64_t known_end; /* if it is beyond the span: it takes the place of the span's end */
    int64_t time_ms;   /* timestamp of the current row when it represents many records */
    /* newest timestamp of a counted partition, for a second row; INT64_MIN if none is due */
    int64_t newest_ms;
    struct query_cursor_part *parts; /* one per partition when merging, otherwise one */
    uint32_t part_count;
    uint32_t partition; /* next partition to open */
    struct heap heap;
    struct query_cursor_part *at; /* the part that holds the current record */
    struct query_row row;
    uint64_t scanned_count;      /* of a sequential scan */
    struct query_ahead *ahead;   /* has its next records, or NULL */
    const struct slice *located; /* the wanted members of the current record's value, or NULL */
    bool is_misfit;              /* the current record is counted in the engine's misfit_count */
    bool is_extracted;           /* row shows the current record */
    bool is_decoded;
    struct slice value; /* if is_decoded: the record's value, or its JSON in decoded */
    struct text decoded;
    struct text marks;
    struct query_lookup *lookup;           /* of a plan with equalities, or NULL */
    bool is_found;                         /* the rows come from lookup instead of the log */
    struct query_recent *recent;           /* source of the rows for a newest-first plan, or NULL */
    struct query_key_lookup *by_key;       /* source of the rows for a lookup in LATEST, or NULL */
    struct query_stream_rows *stream_rows; /* selects the rows of LATEST in a stream, or NULL */
    struct text scratch;
};

void query_cursor_init(struct query_cursor *cursor, struct query_topic *topic);
void query_cursor_deinit(struct query_cursor *cursor);
/* Moves to the first record. Returns ERR_NOT_FOUND and sets is_end if there are no records. */
enum err query_cursor_start(struct query_cursor *cursor, const struct query_pushdown *plan);
/* Whether LATEST needs no further test of the rows. */
bool query_cursor_has_only_newest(const struct query_cursor *cursor);
/* Like query_cursor_start(), for a plan from query_recent_choose(). */
enum err query_cursor_start_recent(struct query_cursor *cursor, const char *text, int count,
                                   sqlite3_value **values);
enum err query_cursor_next(struct query_cursor *cursor);
void query_cursor_column(struct query_cursor *cursor, sqlite3_context *context, int column);
/* Returns a column of the current record. Its bytes are valid until the next call. */
struct query_value query_cursor_value(struct query_cursor *cursor, int column);
/* Returns the fields of the current record, as that record alone has them. */
struct query_row *query_cursor_fields(struct query_cursor *cursor);
/* Returns true if the current record is a truncate event of Debezium. */
bool query_cursor_truncates(struct query_cursor *cursor);
/* Returns a row id that is unique within the topic. SQLite uses it to skip duplicates. */
int64_t query_cursor_row(const struct query_cursor *cursor);

struct query_cursor_origin {
    const struct query_source *source;
    struct slice view_prefix;
    int32_t partition;
    bool is_delivered; /* the batch has the attribute BATCH_DELIVERED */
};
/* Returns the NATS subject of a stored record, or null. It may be built in scratch. */
struct slice query_cursor_subject(const struct query_cursor_origin *origin, struct slice whole,
                                  struct text *scratch);
