// What leaves a log with time, and the turn of each log to look for that.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

struct log_core;

struct log_retention {
    bool is_running;
    bool is_due;           /* retention woke the log */
    unsigned unlink_count; /* jobs that remove files */
    int64_t oldest_ms;     /* greatest timestamp of the oldest segment; -1: not known */
    int64_t high;          /* a replica's high watermark; INT64_MAX: the log is not a replica */
};

/* Retention on the log's turn, also of a closed log. */
void log_retain_turn(struct store_log *log);
/* Drops what the topic's limits on time and size let go. */
void log_retain_check(struct store_log *log);
int64_t log_retain_oldest_ms(const struct store_log *log);
/* Removes the files of segments below the log's start. */
void log_retain_unlink(struct store_log *log);

/* --- log_turn.c --- */
void log_turn_init(struct log_core *home);
/* The log has its home. */
void log_turn_add(struct store_log *log);
/* Harmless for a log without a turn. The log still has its home. */
void log_turn_remove(struct store_log *log);
