// Logs that come to rest for good: to move to another core, to be truncated, or to be deleted.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

struct log_core;

struct log_truncation;

/* What a log comes to rest for. It takes no appends meanwhile. */
enum log_purpose { LOG_STAYS, LOG_MOVES, LOG_IS_TRUNCATED, LOG_IS_DELETED };

struct log_quiet {
    enum log_purpose purpose; /* MOVES: until the log has its new core */
    bool is_awaited;          /* log_move_check() resumes when nothing of the log is on its way */
    bool keeps_files;         /* MOVES, then IS_DELETED: store_log_set_aside() */
    store_done_fn done;       /* MOVES, IS_DELETED */
    union {
        void *arg;                         /* for done */
        struct log_truncation *truncation; /* IS_TRUNCATED */
    };
};

/* --- log_move.c --- */
/* The log takes no more appends, and makes a checkpoint of all that it has. quiet: the purpose, and
 * what belongs to it. */
void log_quiet(struct store_log *log, struct log_quiet quiet);
/* Resumes the move, truncation or deletion when the log is idle. The log may be gone then. */
void log_move_check(struct store_log *log);
/* Removes the folder of a deleted log in the background, then its entry in the catalogue. */
void log_move_unclaimed(struct store *store, const struct store_log_key *key);
/* Folders that wait to be removed are left to the next start. */
void log_move_forget(struct log_core *home);

/* --- log_truncate.c --- */
/* Nothing of the log is on its way. */
void log_truncate_continue(struct store_log *log);
/* Frees a truncation that has not ended: the process ends. */
void log_truncate_drop(struct store_log *log);
/* The result of checkpoint_replace(). */
void log_truncate_stored(struct store_log *log, enum err err);
