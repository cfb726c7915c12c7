// Searches the rows of one partition for the matches of a pattern, ad hoc and continuously.
// SPDX-License-Identifier: Apache-2.0
//
// One *attempt* is open at a time: that of the oldest row at which a match can still begin. When it
// ends, the next one reads the stored rows again from its own start. The caller stores the rows,
// numbered from 0, each with a *note* that the search writes.
#pragma once

#include "sql/function/decimal.h"
#include "sql/match/automaton.h"
#include "sql/match/match.h"
#include "sql/query/values.h"

#define QUERY_MATCH_DECODED_COUNT 4

struct query_match;

struct query_match_row {
    struct slice values; /* as query_values_put() writes them; null after an error */
    struct slice note;   /* empty at first */
};

struct query_match_ops {
    /* The result is valid until the row gets another note. */
    struct query_match_row (*row)(struct query_match *search, int64_t number);
    void (*annotate)(struct query_match *search, int64_t number, struct slice note);
    /* Runs match->sql over these columns. Returns NULL, or why the condition has no result. */
    const char *(*test)(struct query_match *search, const struct query_value *columns,
                        bool *out_holds);
};

enum query_match_phase { QUERY_MATCH_IDLE, QUERY_MATCH_READING, QUERY_MATCH_WRITING };

/* These are stored, in this order. All are 0 for a new partition. */
struct query_match_state {
    int64_t count; /* of the rows; the caller increases it */
    int64_t phase;
    int64_t start;    /* the first row of the attempt */
    int64_t next;     /* the row that it reads or writes next */
    int64_t deadline; /* with WITHIN, the first time that is too late for it */
    int64_t size;     /* of the rows that it has read */
    int64_t end;      /* of its best match so far, or -1 */
    int64_t link;     /* to the step of that match at its last row */
    int64_t resume;   /* WRITING: the start of the next attempt */
    int64_t match_count;
    int64_t matched_end; /* no later row has been in a match */
    int64_t failed_from; /* the attempts from this start on have found that nothing matches */
};

struct query_match_label {
    int64_t row;
    unsigned variable;
};

struct query_match_room {
    uint8_t bytes[FUNCTION_DECIMAL_SIZE];
};

enum query_match_event {
    QUERY_MATCH_WAITS,     /* for a row, for the deadline or for the end */
    QUERY_MATCH_CONTINUES, /* it has done a bounded part of its work */
    QUERY_MATCH_WRITES,    /* outputs has a result, which is valid until the next call */
    QUERY_MATCH_REJECTS,   /* the row `current` has a problem; the search can continue */
};

struct query_match {
    const struct match *match;
    const struct query_match_ops *ops;
    struct query_match_state state;
    /* The caller sets these two before a call. */
    int64_t horizon; /* no further row has an earlier time; INT64_MIN if that is not known */
    bool has_ended;  /* there is no further row */
    /* The results of a call. */
    enum err err; /* ERR_NO_MEMORY or ERR_CORRUPT; the search must then be loaded again */
    int64_t current;
    struct query_value *outputs;
    const char *problem;
    bool is_too_large; /* the problem is a limit */
    /* The reach of PREV and NEXT, and whether the partition's state must outlive its attempts. */
    int64_t lookback, lookahead;
    bool keeps_state;
    /* Private */
    struct match_automaton automaton;
    bool is_local;   /* no condition depends on the variables of other rows */
    int64_t number;  /* of the current match, or 0 for NULL */
    bool is_matched; /* the current row is written as part of a match */
    struct query_value *columns;
    struct query_match_room *rooms;
    struct query_value *decoded;
    int64_t decoded_rows[QUERY_MATCH_DECODED_COUNT];
    struct text note, scratch;
    struct text labels;         /* WRITING: the variable of each row, in a byte */
    struct text running, final; /* WRITING: the registers of the outputs */
};

/* Errors: ERR_NO_MEMORY. The caller deinitializes the search also then. */
enum err query_match_init(struct query_match *search, const struct match *match,
                          const struct query_match_ops *ops);
void query_match_deinit(struct query_match *search);
/* Begins with a new partition if the bytes are null, and otherwise continues a saved one. */
void query_match_load(struct query_match *search, struct slice saved);
void query_match_save(const struct query_match *search, struct text *out);
/* Call it until it waits. Rows before state.start - lookback are no longer needed afterwards. */
enum query_match_event query_match_advance(struct query_match *search);
