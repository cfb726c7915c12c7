// One query from its start to its end, in turns of the query thread.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/list.h"
#include "query/engine.h"
#include "query/output.h"

enum query_call_phase {
    QUERY_CALL_NEW,
    QUERY_CALL_WORKS,
    QUERY_CALL_FLUSHES, /* EMIT CHANGES: all new records were read, and their rows leave */
    QUERY_CALL_RESTS,   /* until there are more */
    QUERY_CALL_ENDS,    /* all that remains is output */
};

/* The piece of output that core 0 has. */
enum query_call_piece {
    QUERY_CALL_FREE,    /* none */
    QUERY_CALL_OUT,     /* its reader has not continued */
    QUERY_CALL_AWAITED, /* likewise, and the query waits for that */
};

struct query_call {
    struct os_work work;     /* in the thread's queue, or on the thread */
    struct os_queue *todo;   /* the thread's queue */
    size_t *lane_count;      /* core 0: of the thread's queries */
    bool has_piece_arrived;  /* on core 0, and awaits query_continue */
    bool has_dropped_output; /* on core 0, after a cancellation */
    struct query *query;
    struct list node; /* core 0: of all queries */
    struct query_request request;
    struct broker_caller caller;
    struct core_message piece_message;
    struct core_message end_message;
    _Atomic int piece_state; /* enum query_call_piece */
    struct text piece;
    struct query_end end;
    /* the query thread's */
    struct query_desk *desk;
    struct query_meter meter;
    struct query_engine engine;
    struct query_output output;
    sqlite3_stmt *statement;
    uint64_t left_ns; /* of the time limit */
    uint64_t spent_ns;
    uint64_t sent_ns; /* when output was sent last */
    uint64_t rows;
    uint64_t rows_max;
    enum query_call_phase phase;
    bool is_tail;            /* EMIT CHANGES */
    struct query_tail *tail; /* core 0: while the query rests */
};

/* On the query thread: goes on until the query has ended, waits for its reader or has had its turn.
 */
void query_call_run(struct query_call *call);
