// SQLite for one query: a database in memory whose tables are topics and what the server knows.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "query/meter.h"
#include "query/query.h"
#include "query/source.h"
#include "query/spelling.h"

enum query_engine_limit {
    QUERY_ENGINE_TABLES_MAX = 64, /* of one query */
    QUERY_ENGINE_SQL_SIZE_MAX = 1 << 20,
};

/* On the query thread alone. */
struct query_engine {
    const struct query_options *options;
    struct query_desk *desk;
    struct query_meter *meter;
    const struct broker_caller *caller;
    bool is_tail; /* EMIT CHANGES */
    /* the engine's own */
    sqlite3 *db;
    char *text; /* of the query; names in it may change */
    struct slice sql;
    char spellings[QUERY_SPELLING_MAX];
    size_t spelling_count;
    size_t error_at;            /* byte of the text; SIZE_MAX: unknown */
    struct query_topic *topics; /* those that the text names, the newest first */
    const struct query_table *systems[QUERY_ENGINE_TABLES_MAX]; /* likewise, in their order */
    size_t system_count;
    size_t table_count; /* of both kinds */
    bool is_counting;   /* the query only counts: a row stands for many records (query/count.h) */
    bool counts_times;  /* then: its rows have the least and the greatest time of a partition */
    int64_t row_count;  /* for how many the current one does */
    struct diag note;   /* why rows are missing that nobody could say; empty: none are */
    unsigned progress_count;
    bool is_trusted; /* a statement of the engine itself may do everything */
};

/* Errors of all functions: the meter's err and diag say what is wrong. */
NODISCARD enum err query_engine_open(struct query_engine *engine);
void query_engine_close(struct query_engine *engine);
/* Makes tables of the topics that the text names. Once an engine. */
NODISCARD enum err query_engine_prepare(struct query_engine *engine, struct slice sql,
                                        sqlite3_stmt **out);
/* After a step with this result. */
enum err query_engine_fail(struct query_engine *engine, int result);
