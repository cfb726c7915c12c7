// Turns the rows of a step into records of a topic or a stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/task.h"

/* The target's rules for each row. on_error applies to a row that breaks a rule. */
struct continuous_rows_rules {
    bool limits_timestamps;   /* by message.timestamp.before.max.ms and after.max.ms */
    bool needs_keys;          /* the target is compacted */
    struct slice bucket;      /* "$KV.NAME." if the target is a bucket */
    int64_t message_size_max; /* of a stream; -1: none */
};

/* Adds the rows of task.result to the batches for task.target, or for the by-key topic in the first
 * stage of a parallel query. On a thread. */
enum err continuous_rows_write(struct continuous_task *task, struct continuous_rows_rules rules);
