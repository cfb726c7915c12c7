// Cuts a bound SELECT into stages, each of which has at most one kind of state.
// SPDX-License-Identifier: Apache-2.0
//
// Rows pass between stages with a weight: positive to add them, negative to retract them. Stateful
// stages address their input by position, and the MAP before them computes those columns.
#pragma once

#include "sql/plan/plan.h"

/* In the SQL of a stage, this function returns a column of the current input row, counted from 0.
 * In a join, the columns of the right row follow those of the left row. */
#define PLAN_CHAIN_COLUMN "leat_column"
/* The table of a PLAN_PARTITION stage, whose columns are c0, c1 and so on. */
#define PLAN_CHAIN_ROWS "leat_rows"
/* The name of the value of a PLAN_CLOCK stage, by which a saved plan shows that it has one. */
#define PLAN_CHAIN_BOUND "leat_bound"
#define PLAN_CHAIN_ALL   INT64_MAX /* the limit of a PLAN_TOP that sorts the rows of each window */
#define PLAN_CHAIN_EACH_WINDOW                                                                     \
    "DISTINCT, LIMIT and OVER apply to each window separately. To apply them across windows, "     \
    "use EMIT CHANGES, or write the windows to a view and query that."

enum plan_stage_kind {
    /* The named columns of an input. For a changing input it keeps the row of each key, and a
     * record retracts the previous row of its key. */
    PLAN_SCAN,
    /* The rows of sql for each row: a filter, a projection, a window or an UNNEST. */
    PLAN_MAP,
    PLAN_UNION, /* the rows of both inputs */
    /* The keys and then the results of functions. Without keys it always has one row. */
    PLAN_AGGREGATE,
    /* The first limit rows of each key by orders, each followed by its place from 1. Ties go to
     * the lower values of the remaining columns. */
    PLAN_TOP,
    /* The rows of sql over all rows of one key. It is evaluated again when they change, and serves
     * every query that has no incremental stage. */
    PLAN_PARTITION,
    /* The left row and then the right row; for SEMI and ANTI only the left row. */
    PLAN_JOIN,
    /* Each row of an append-only input, followed by the results of functions, when it is complete.
     * The rows of a key are ordered by time.column, by orders, and then by partition and offset. */
    PLAN_OVER,
    /* Each row of an append-only input, followed by the start and the end of its session. */
    PLAN_SESSION,
    /* The rows of a changing input whose first column has the comparison with the present value of
     * sql. That value reads the clock, so rows come and go without a record. */
    PLAN_CLOCK,
    /* The outputs of a pattern over an append-only input, followed by a serial number. The rows
     * are ordered as in PLAN_OVER. */
    PLAN_MATCH,
};

enum plan_comparison { PLAN_LESS, PLAN_LESS_OR_EQUAL, PLAN_GREATER_OR_EQUAL, PLAN_GREATER };

enum plan_function {
    PLAN_COUNT,
    PLAN_SUM,
    PLAN_TOTAL,
    PLAN_AVG,
    PLAN_MIN,
    PLAN_MAX,
    PLAN_DECIMAL_SUM,
    PLAN_VAR_POP,
    PLAN_VAR_SAMP,
    PLAN_STDDEV_POP,
    PLAN_STDDEV_SAMP,
    /* Only in PLAN_OVER. */
    PLAN_ROW_NUMBER,
    PLAN_LAG,
    PLAN_FIRST_VALUE,
    PLAN_LAST_VALUE,
};

/* A FILTER is part of the argument, which is NULL where it does not hold. */
struct plan_call {
    enum plan_function function;
    int argument; /* a column; -1 for count(*) and row_number() */
    bool is_distinct;
    /* OVER: the frame begins this many rows, or this much time in the column's unit, before the
     * row; -1 is UNBOUNDED. For PLAN_LAG it is the distance in rows. */
    int64_t preceding;
    bool is_range;
    int fallback; /* PLAN_LAG: the column of the default, or -1 */
};

struct plan_order {
    int column;
    bool is_descending;
    bool has_nulls_first;
};

/* A row is complete when its value of the column, in milliseconds, is below the watermark minus
 * lag_ms. A row that arrives when it is already complete is late. */
struct plan_time {
    int column; /* -1: rows never become complete */
    int64_t lag_ms;
    int64_t units_per_ms; /* 1 or 1000 */
};

enum plan_join {
    PLAN_INNER,
    PLAN_LEFT,
    PLAN_RIGHT,
    PLAN_FULL,
    /* A left join of an append-only input with the last version of its key up to its time. The
     * right rows are the versions. Both inputs have a time, and that of the left one completes. */
    PLAN_AS_OF,
    PLAN_SEMI,
    PLAN_ANTI,
};

/* Where a stage runs in a parallel query. */
enum plan_part {
    PLAN_FRONT, /* it keeps nothing of the streams, so any task can run it */
    PLAN_BACK,  /* it has state, or follows a stage that has */
    PLAN_TABLE, /* it computes the table of a lookup */
};

struct plan_stage {
    enum plan_stage_kind kind;
    size_t inputs[2]; /* earlier stages; a stage may be the input of several */
    size_t column_count;
    bool is_changing; /* it may retract rows */
    /* MAP, PARTITION, CLOCK and MATCH: a SELECT. JOIN: the rest of the condition as an expression,
     * or NULL. */
    const char *sql;
    /* MAP: for each column, the input column that it copies or -1. Set only if the stage gives one
     * row for each row. If it has no -1, sql need not run. */
    const int *copies;
    /* The first key_count columns of the input group or partition it. A join compares those of both
     * inputs, and NULL matches nothing. */
    size_t key_count;
    /* AGGREGATE, TOP and PARTITION: if set, it is one of the keys; the stage then writes a key only
     * when it is complete, and forgets it. OVER and SESSION: the order of rows. JOIN: for each
     * input, a complete row can match no later row and is forgotten. If both are set, the join is
     * append-only: it writes a pair at once, and a row without a match when that is complete. */
    struct plan_time time[2];
    /* With both times: the lag of each input's time attribute. A row below the watermark minus this
     * is late, and its partners are at most time[side].lag_ms - late_lag_ms[!side] after it. */
    int64_t late_lag_ms[2];
    /* SCAN */
    const struct plan_topic *topic;
    const struct slice *names;
    bool is_lookup; /* it is read to its end before the streams */
    /* AGGREGATE and OVER */
    const struct plan_call *calls;
    size_t call_count;
    /* TOP, OVER and MATCH */
    const struct plan_order *orders;
    size_t order_count;
    int64_t limit;
    /* JOIN. With is_lookup, left rows are not kept, and changes on the right revise nothing. */
    enum plan_join join;
    /* SESSION, in the unit of the time column */
    int64_t gap;
    enum plan_comparison comparison; /* CLOCK */
    const struct match *match;
    enum plan_part part;
    /* For each input of PLAN_FRONT to a stage of PLAN_BACK: the columns that choose a row's task.
     * Without any, it is the first task. */
    const int *routes[2];
    size_t route_count;
};

struct plan_chain {
    const struct plan_stage *stages; /* the last one gives the result */
    size_t stage_count;
    /* The columns of the last stage are those of the SELECT, and then hidden ones. */
    struct syntax_results columns;
    /* The columns that form the key of an output record. In a changing result they identify a row
     * at the end of each epoch; there are none if it has at most one row. */
    const int *key;
    size_t key_count;
    bool has_record_key;  /* the key is an input record's _key, which may be NULL */
    int timestamp_column; /* gives the timestamp of an output record in milliseconds, or -1 */
    bool uses_watermark;
    bool has_parts;    /* the stages have part and routes, which plans of version 3 do not save */
    bool is_divisible; /* the stages with state have a common key */
    /* These two are not saved, and are also set after an error. */
    const char *note;   /* a warning for the creator, or NULL */
    bool has_lossy_key; /* the error is that _key gives different rows the same value */
};

/* The chain is in the arena of the plan's tokens. Errors, described in the error of those tokens:
 * ERR_INVALID for a query that cannot run continuously, and ERR_NO_MEMORY. */
enum err plan_chain_build(const struct plan *plan, struct plan_chain *out);
/* Returns true if the stage is a join that never forgets the records of a stream. */
bool plan_chain_keeps_streams(const struct plan_chain *chain, size_t stage);
/* Appends a line that describes a stage and the bound of its state, for EXPLAIN. */
void plan_chain_explain(const struct plan_chain *chain, size_t stage, struct text *out);

/* Returns true if both expressions, which may be NULL, always have the same value. */
bool plan_chain_same(const struct syntax_expr *a, const struct syntax_expr *b);
/* Returns false unless the expression is a constant integer or duration. */
NODISCARD bool plan_chain_constant(const struct syntax_expr *expr, int64_t *out);
/* Visits an expression and, where visit returns true, its parts outside subqueries. */
void plan_chain_walk(const struct syntax_expr *expr,
                     bool (*visit)(void *arg, const struct syntax_expr *expr), void *arg);
