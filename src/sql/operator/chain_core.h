// The declarations that the files of a chain's core share with each other and with the task.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/chain.h"

/* A larger row is a dead letter, so that a key of the state can hold a row and its own keys. */
#define OPERATOR_CHAIN_ROW_SIZE_MAX (OPERATOR_ROWS_SIZE_MAX / 2)

/* These are stored. */
enum operator_phase {
    OPERATOR_READING,
    OPERATOR_SETTLING, /* the stages flush, so that lookups see all changes of their tables */
    OPERATOR_FLUSHING, /* the epoch ends */
    OPERATOR_CLOSING,
};

struct operator_epoch {
    enum operator_phase phase;
    size_t node_index;    /* the stage whose flush or close is due */
    int64_t timestamp_ms; /* the greatest of its records, or that of an earlier epoch */
    bool is_first;        /* or it reads a table again; it lasts until the inputs are complete */
    bool has_tables;      /* the tables have been read to their ends */
    bool is_unsettled;    /* a table has changed since the last flush */
    uint32_t rereads;     /* a bit for each table whose next records are read again */
};

/* The relation of the cache to the file (chain_cache.c). */
struct operator_store {
    struct arena earlier; /* the values that the step has replaced */
    struct text progress; /* the record 'p' of the last commit, while is_ahead */
    int64_t write_ms;     /* the monotonic time at which the file is due, or OPERATOR_NEVER */
    size_t logged_size;   /* these three count from the last write of the file */
    size_t passed_count;
    int64_t growth;
    int64_t step_growth;
    size_t charged_size;
    bool is_used;    /* a step has run since the last restore */
    bool is_ahead;   /* the file lacks the last commit */
    bool may_defer;  /* the commit of this step need not write the file */
    bool must_empty; /* the next commit writes the file and empties the cache */
};

enum operator_outcome { OPERATOR_UNDONE, OPERATOR_DEFERRED, OPERATOR_WRITTEN };

struct operator_chain {
    /* The stages, and then one for the output, whose state also has the records of the core. */
    struct operator_node *nodes;
    size_t node_count;
    struct plan_stage output_stage;
    struct operator_epoch epoch;
    bool is_loaded; /* the epoch and the queues match the file */
    bool has_clock; /* a stage is a PLAN_CLOCK */
    bool has_lookups;
    bool has_changing_scans;
    uint32_t rereads; /* the tables of operator_reread(), for the next step */
    int64_t pending_ms;
    struct operator_store store;
    struct operator_node *running;
    const struct query_value *columns; /* for leat_column() */
    size_t column_count;
    struct text key, value;
};

static inline struct operator_node *operator_chain_output(const struct operator_task *task)
{
    return &task->chain->nodes[task->chain->node_count - 1];
}

static inline size_t operator_chain_input_count(const struct plan_stage *stage)
{
    return stage->kind == PLAN_SCAN                                ? 0
           : stage->kind == PLAN_UNION || stage->kind == PLAN_JOIN ? 2
                                                                   : 1;
}

extern const struct operator_stage_ops operator_chain_scan_ops, operator_chain_output_ops;

/* chain.c */
void operator_chain_open(struct operator_task *task); /* after the file */
void operator_chain_close(struct operator_task *task);
void operator_chain_evaluate(struct operator_task *task);
/* Returns the statement of a stage that has SQL, for sqlite3_free(), or NULL if out of memory. */
char *operator_chain_sql(const struct plan_stage *stage);

/* chain_condition.c */
#define OPERATOR_CONDITION_TERMS_MAX 32
struct operator_condition {
    int64_t numbers[OPERATOR_CONDITION_TERMS_MAX]; /* in postfix order */
    uint8_t codes[OPERATOR_CONDITION_TERMS_MAX];
    size_t count; /* 0: SQLite must evaluate it */
};
void operator_chain_condition_parse(const char *sql, size_t column_count,
                                    struct operator_condition *out);
/* Returns false if SQLite must evaluate the condition for these columns. */
bool operator_chain_condition_test(const struct operator_condition *condition,
                                   const struct query_value *columns, bool *out_holds);

/* chain_epoch.c */
void operator_chain_load_epoch(struct operator_task *task);
void operator_chain_save_epoch(struct operator_task *task);
/* Empties a queue whose rows have all been taken. */
void operator_chain_clear_queue(struct operator_node *node);

/* chain_row.c */
/* Reads the first row of a queue into out, except for its values and side. Returns its size. */
size_t operator_chain_peek(struct operator_task *task, struct slice queue,
                           struct operator_delta *out);
/* Makes the dead letters of the failed rows that still exist. Returns false if it must yield. */
bool operator_chain_report_failures(struct operator_node *output);

/* chain_reference.c */
/* Appends a row to a key, or its digest if it is wide. Returns what the value must then end with.
 */
struct slice operator_chain_put_row(const struct operator_node *node, struct text *key,
                                    struct slice row);
/* The way from one side of a join to the rows in the state of a scan. */
struct operator_reference {
    struct operator_node *scan; /* NULL: the join must store the rows */
    int *columns;               /* of the scan */
    size_t column_count;
    struct text row;
};
void operator_chain_reference_open(struct operator_node *join, size_t side,
                                   struct operator_reference *out);
void operator_chain_reference_close(struct operator_reference *reference);
/* Returns the row as the join has taken it. It is valid until the next call. */
struct slice operator_chain_reference_row(struct operator_reference *reference, struct slice name);

/* chain_scan.c */
/* Returns the stored row of a table. A missing one fails the task. */
struct slice operator_chain_scan_row(struct operator_node *scan, struct slice name);
/* Gives the current record to the scans of its input. Returns the size of their rows. */
size_t operator_chain_scan_record(struct operator_task *task);
/* Makes the scans of a table retract, when they flush, the rows that have no record from now on. */
void operator_chain_scan_reread(struct operator_task *task, size_t input);

/* chain_split.c */
/* SPLIT: these replace the stages of PLAN_BACK and the output. */
extern const struct operator_stage_ops operator_chain_send_ops, operator_chain_send_output_ops;
/* KEYED: applies the current record of the by-key topic. Returns the size of its row. */
size_t operator_chain_receive(struct operator_task *task);

/* chain_state.c */
/* Like operator_chain_set() for a key that is known to be absent, which can save a statement. */
void operator_chain_add(struct operator_node *node, struct slice key, struct slice value);
/* Adds to the number with which the value of a key begins, and sets the rest of that value. The key
 * is absent while the number is 0. */
void operator_chain_add_weight(struct operator_node *node, struct slice key, int64_t weight,
                               struct slice rest);

/* chain_cache.c */
void operator_chain_cache_open(struct operator_node *node);
void operator_chain_cache_close(struct operator_task *task);
/* Gives the step's changes to the changelog. They are valid until the step is settled. */
void operator_chain_log(struct operator_task *task);
/* Call it at the end of a step. Returns the time at which another one must write the file. */
int64_t operator_chain_schedule(struct operator_task *task);
/* Writes all changes in the file's open transaction, or returns false if they can wait. */
bool operator_chain_write(struct operator_task *task);
/* Call it when that transaction has ended. It cannot fail. */
void operator_chain_settle(struct operator_task *task, enum operator_outcome outcome);
/* Applies a changelog record 'g' to the file, while the cache is empty. */
void operator_chain_restore(struct operator_task *task, struct slice key, struct slice value);
