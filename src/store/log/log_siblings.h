// Lets a small commit wait briefly for the clients of the previous one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"

#define LOG_SIBLINGS_WAIT_NS_MAX 500000u
#define LOG_SIBLINGS_COUNT_MIN   8           /* a commit does not wait for fewer records */
#define LOG_SIBLINGS_BYTES_MAX   (32u << 10) /* a commit of this size has no need of more */

struct log_core;
struct store_log;

/* The counts include only records whose acknowledgement waits for the commit. */
struct log_siblings {
    struct core_timer timer;
    uint64_t queued_count;   /* since the last commit began */
    uint64_t commit_count;   /* in the commit that is in flight */
    uint64_t expected_count; /* of the next commit; 0 if it does not wait */
    uint64_t first_count;    /* queued when the wait began; 0 before that */
    uint64_t begin_ns;       /* of the last commit */
    uint64_t until_ns;       /* the latest end of the wait */
    bool is_small;           /* the last commit was below LOG_SIBLINGS_BYTES_MAX */
    bool has_gained;         /* records arrived while the last commit waited */
};

void log_siblings_init(struct log_core *home);
/* Counts the records of a batch that the log has queued. */
void log_siblings_add(struct store_log *log, uint64_t count);
/* Call when the journal is idle and a commit is due. Returns true if the commit must wait; the next
 * append or a timer then posts the flush task again. Otherwise the commit counts as begun. */
bool log_siblings_wait(struct log_core *home);
/* Call before appends complete. If a commit has ended, decides how the next one waits. */
void log_siblings_committed(struct log_core *home);
