// The work of a task after CREATE OR REPLACE: rebuilding its state, and correcting its target.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/definition.h"

struct continuous_change;
struct continuous_reads;
struct continuous_task;
struct query_source;
struct record;

/* In their order. A task skips the phases that its change does not need. */
enum continuous_revision_phase {
    CONTINUOUS_REVISION_LIVE,
    CONTINUOUS_REVISION_PURGE,   /* deletes the state of earlier generations */
    CONTINUOUS_REVISION_REPLAY,  /* reads the inputs again, without writing to the target */
    CONTINUOUS_REVISION_CLEAR,   /* forgets the rows of a revision that was replaced itself */
    CONTINUOUS_REVISION_RESTATE, /* computes all rows from the state */
    CONTINUOUS_REVISION_COMPARE, /* reads the view's topic */
    CONTINUOUS_REVISION_RELEASE, /* writes the differences */
};

/* A part of a task, which is stored with its progress. */
struct continuous_revision {
    int64_t generation; /* that the state belongs to */
    int64_t number;     /* the definition's revision that the phases work towards */
    enum continuous_revision_phase phase;
    int64_t partition; /* the next records that PURGE or COMPARE reads */
    int64_t offset;
    struct text boundary; /* how far an earlier generation has written its output */
    /* Not stored */
    size_t topic_count;  /* in the task's progress */
    struct text last[2]; /* the operator's records 'p' and 'b' of the stored generation */
    bool has_last[2];
    struct text encoded;
};

/* --- revision.c: on a thread --- */
void continuous_revision_clear(struct continuous_revision *revision); /* frees its memory */
/* Restores the task's progress. Errors: ERR_CORRUPT, ERR_NO_MEMORY, or a failure of the task. */
enum err continuous_revision_restore(struct continuous_task *task, struct slice value,
                                     int64_t offset);
/* Returns the operator's key for a record of the state topic, or null if the record belongs to
 * another generation. */
struct slice continuous_revision_own_key(struct continuous_task *task, const struct record *record);
/* Begins the work for a new definition. Returns the phase of the next step. */
enum continuous_revision_phase continuous_revision_begin(struct continuous_task *task);
/* Runs a step of a phase other than LIVE, and sets task->result and task->has_moved. */
enum err continuous_revision_step(struct continuous_task *task, struct continuous_reads *reads);
/* Completes the result and the progress of a step of any phase. Errors: ERR_NO_MEMORY. */
enum err continuous_revision_end(struct continuous_task *task, struct continuous_reads *reads,
                                 enum continuous_revision_phase phase);

/* --- replace.c --- */
bool continuous_replace_rebuilds(const struct continuous_change *change);
/* Completes an input of a query that is rebuilt, on a thread. Errors: ERR_INVALID, in diag. */
enum err continuous_replace_input(struct continuous_change *change,
                                  const struct query_source *source, size_t index);
/* Checks that the draft may replace the query, and notes in it what the tasks must do. */
enum err continuous_replace_check(struct continuous_change *change);
/* Fails the change if rows or state of the previous statement would remain without the option
 * keep_old_rows. */
enum err continuous_replace_check_rows(struct continuous_change *change);
