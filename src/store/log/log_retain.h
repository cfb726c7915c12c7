// Retention, and the periodic maintenance of each log that applies it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

struct log_core;
struct log_entry;

struct log_retention {
    bool is_running;
    bool is_due;           /* the log is being opened in order to apply retention */
    bool is_leader;        /* of a replica */
    unsigned unlink_count; /* jobs that remove files */
    int64_t oldest_ms;     /* greatest timestamp of the oldest segment; -1 if unknown */
    int64_t high;          /* a replica's high watermark; INT64_MAX if not a replica */
};

/* Whether retention waits for the log's owner or for the bucket. */
bool log_retain_is_held(const struct store_log *log);
/* Applies retention during the log's periodic maintenance, even if the log is closed. */
void log_retain_turn(struct store_log *log);
/* Drops the segments that exceed the topic's time and size limits. */
void log_retain_check(struct store_log *log);
int64_t log_retain_oldest_ms(const struct store_log *log);
/* Removes the files of segments below the log's start. */
void log_retain_unlink(struct store_log *log);
/* Begins an empty segment, so that the active one can be rewritten. done is called when that is
 * durable, possibly synchronously. ERR_BUSY: the active segment is empty, or is being sealed. */
void log_retain_seal(struct store_log *log, store_done_fn done, void *arg);
/* Applies a durable entry of the kind START or HOLES. extra is its body after the head. */
void log_retain_committed(struct log_entry *entry, struct slice extra);

/* --- log_turn.c --- */
void log_turn_init(struct log_core *home);
/* Schedules the log's periodic maintenance. The log must have a home core. */
void log_turn_add(struct store_log *log);
/* Does nothing if the log is not scheduled. The log must still have its home core. */
void log_turn_remove(struct store_log *log);
