// The execution of one query, in turns on the query threads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/list.h"
#include "sql/query/engine.h"
#include "sql/query/output.h"
#include "sql/query/schedule.h"

enum query_call_phase {
    QUERY_CALL_NEW,
    QUERY_CALL_RUNNING,
    QUERY_CALL_FLUSHING,  /* is_tail: all new records are read; their rows are being sent */
    QUERY_CALL_SUSPENDED, /* is_tail: waiting for new records */
    QUERY_CALL_ENDING,    /* only the remaining output is left to send */
};

/* State of the output chunk that is handed to core 0. */
enum query_call_chunk {
    QUERY_CALL_FREE,    /* core 0 has no chunk */
    QUERY_CALL_OUT,     /* core 0 has a chunk; the client has not called query_continue() */
    QUERY_CALL_AWAITED, /* like QUERY_CALL_OUT, and the query is suspended until that call */
};

struct query_call {
    struct query_turn turn;
    bool has_chunk_arrived;  /* core 0: a chunk is waiting for query_continue() */
    bool has_dropped_output; /* core 0: a chunk was dropped after cancellation */
    bool is_subscription;    /* SUBSCRIBE */
    size_t charged_size;     /* of this struct and its strings */
    struct query *query;
    struct query_tails *tails;
    struct list node; /* core 0: entry in the list of all queries */
    struct query_request request;
    struct broker_caller caller;
    struct core_message chunk_message;
    struct core_message end_message;
    _Atomic uint64_t shown_records, shown_bytes; /* copies of the meter's, for core 0 */
    _Atomic int chunk_state;                     /* enum query_call_chunk */
    struct text chunk;
    struct query_end end;
    /* owned by the query thread */
    struct query_reply_queue replies;
    struct query_meter meter;
    struct query_engine engine;
    struct query_output output;
    sqlite3_stmt *statement;
    struct query_postgres_column *columns; /* QUERY_FORMAT_POSTGRES: in the engine's arena */
    struct syntax_data_type *parameters;   /* that format's declared types; owned */
    uint64_t left_ns;                      /* remainder of the time limit */
    uint64_t spent_ns;
    uint64_t sent_ns; /* time when output was last sent */
    uint64_t rows;
    uint64_t rows_max;
    enum query_call_phase phase;
    bool is_tail; /* EMIT CHANGES or SUBSCRIBE */
    struct query_subscription *subscription;
    struct query_tail *tail; /* core 0: set while the query waits for new records */
};

/* Runs one turn of the query on a query thread: until it ends, has to wait for its client or for
 * new records, or yields the thread to another query. */
void query_call_run(struct query_call *call);
