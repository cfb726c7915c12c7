// The in-memory SQLite database of one query, whose tables are topics and system tables.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "sql/plan/plan.h"
#include "sql/query/meter.h"
#include "sql/query/query.h"
#include "sql/query/sandbox.h"
#include "sql/query/source.h"
#include "sql/query/table_names.h"
#include "sql/syntax/views.h"

enum query_engine_limit {
    QUERY_ENGINE_TABLES_MAX = 64, /* per query */
    QUERY_ENGINE_SQL_SIZE_MAX = 1 << 20,
};

/* Used only on the query thread. */
struct query_engine {
    const struct query_options *options;
    struct query_reply_queue *replies;
    struct query_meter *meter;
    const struct broker_caller *caller;
    struct query_key_cache *keys;    /* NULL: LATEST always scans */
    struct query_schedule *schedule; /* NULL: scans use no other thread */
    bool is_tail;                    /* EMIT CHANGES or SUBSCRIBE */
    bool typed_output;
    bool is_defining; /* the query is part of a definition, which has read all earlier ones */
    /* As in struct plan_request. They may be set before query_engine_prepare(). */
    enum syntax_dialect dialect;
    struct slice time_zone;
    const struct syntax_data_type *parameters;
    size_t parameter_count;
    bool has_untyped_parameters;
    /* query_engine_prepare() sets these. types has an entry for each column of the statement, and
     * is NULL if all are SYNTAX_ANY. plan is zeroed if only SQLite understands the text. */
    const struct syntax_data_type *types;
    const bool *fields_encoded; /* beside types; see plan_document_is_field() */
    struct plan plan;
    /* private to the engine */
    sqlite3 *db;
    struct syntax_views views;
    struct slice written; /* the query as the user wrote it, with the queries of its plain views */
    struct arena plan_arena;
    struct syntax_error plan_error;
    struct query_binding_topic *bound_topics; /* see sql/query/binding.h */
    bool has_new_fields;                      /* since the query was bound */
    bool has_new_type;                        /* this binding has changed how a field is read */
    char *text; /* copy of the query text; table names in it may be rewritten */
    struct slice sql;
    char spellings[QUERY_TABLE_NAMES_MAX];
    size_t spelling_count;
    size_t error_at;            /* byte offset in the text; SIZE_MAX if unknown */
    enum syntax_fault fault;    /* of the error ERR_INVALID */
    struct query_topic *topics; /* topics that the query uses, last opened first */
    /* system tables used, in order of creation */
    const struct query_table *systems[QUERY_ENGINE_TABLES_MAX];
    size_t system_count;
    size_t table_count;    /* topics plus system tables */
    bool converts_keys;    /* see query_column_names_drop_affinity() */
    bool is_counting;      /* count-only query: a row represents many records (sql/query/count.h) */
    bool counts_times;     /* the rows also carry a partition's minimum and maximum timestamp */
    int64_t row_count;     /* number of records that the current row represents */
    struct diag note;      /* warning that the result may be incomplete; empty if none */
    uint64_t misfit_count; /* records that do not match their source; note names the first */
    struct query_group_table *groups; /* see sql/query/group.c */
    /* See sql/query/match_table.c. The columns are those of the condition that is running. */
    bool has_match_table;
    struct text match_row;
    const struct query_value *match_columns;
    size_t match_column_count;
    struct query_sandbox sandbox;
    struct arena arena;          /* holds select */
    struct syntax_select select; /* the bound query; has_additions if text differs from it */
    bool is_trusted;             /* the engine's own statements bypass the authorizer */
};

/* On an error, all these functions set the meter's err and diag. */
enum err query_engine_open(struct query_engine *engine);
void query_engine_close(struct query_engine *engine);
/* Prepares the query, creating a table for each topic that it uses. Call it once per engine. */
enum err query_engine_prepare(struct query_engine *engine, struct slice sql, sqlite3_stmt **out);
/* Returns the note with the number of records that do not match their source, and clears both. */
struct diag query_engine_take_note(struct query_engine *engine);
/* Returns the system table of that name, or NULL. */
const struct query_table *query_engine_find_system(const struct query_engine *engine,
                                                   const char *name);
/* Converts a failed SQLite result code into the meter's error, and returns that error. */
enum err query_engine_fail(struct query_engine *engine, int result);
