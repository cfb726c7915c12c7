// The batches that a sink has written to PostgreSQL, kept for a database that loses commits.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/task.h"

/* A zeroed search begins at the end of the history. */
struct continuous_history_search {
    int64_t previous_id; /* the batch that follows this one is wanted */
    enum continuous_history_state {
        CONTINUOUS_HISTORY_SEARCHING,
        CONTINUOUS_HISTORY_FOUND,
        CONTINUOUS_HISTORY_ABSENT
    } state;
    struct text batch; /* if it was found: a whole record batch, as the outbox has it */
    /* private: the offsets that are being read, and the next one of them */
    int64_t offset_first;
    int64_t offset_end;
    int64_t offset;
};

/* Both run on the task's thread. */
/* Adds the batches of the outbox to the step's transaction. Errors: ERR_NO_MEMORY. */
enum err continuous_history_save(struct continuous_task *task, int64_t wall_ms);
/* Reads a part of the history. After a batch was found, the search for its successor continues
 * there. Errors: those of continuous_port_fetch(). */
enum err continuous_history_search(struct continuous_task *task,
                                   struct continuous_history_search *search);
