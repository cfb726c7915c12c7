// Quiesces a log to move it to another core, to truncate it, or to delete it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

struct log_core;

struct log_truncation;

/* Why a log is being quiesced. It accepts no appends meanwhile. */
enum log_purpose { LOG_STAYS, LOG_MOVES, LOG_IS_TRUNCATED, LOG_IS_DELETED };

struct log_quiet {
    enum log_purpose purpose; /* LOG_MOVES lasts until the log has its new core */
    bool is_awaited;          /* log_move_check() resumes once nothing is in flight */
    /* Set by store_log_set_aside(): the log's directory is renamed instead of removed. */
    bool keeps_files;
    bool is_repeated;   /* a detach has asked for its second checkpoint */
    store_done_fn done; /* for LOG_MOVES and LOG_IS_DELETED */
    union {
        void *arg;                         /* for done */
        struct log_truncation *truncation; /* for LOG_IS_TRUNCATED */
    };
};

/* --- log_move.c --- */
/* Stops accepting appends and checkpoints the whole log. quiet holds the purpose and its
 * arguments. */
void log_quiet(struct store_log *log, struct log_quiet quiet);
/* Resumes the move, truncation or deletion if the log is idle. May free the log. */
void log_move_check(struct store_log *log);
/* Removes the directory of a deleted log in the background, then its entry in the catalogue. */
void log_move_unclaimed(struct store *store, const struct store_log_key *key);
/* Repeats the deletion of this core's log with the key, if it has failed. Returns false if there is
 * no such deletion, or if the catalogue has recorded it by now. */
bool log_move_retry(struct log_core *home, const struct store_log_key *key);
/* Leaves the pending directory removals to the next start. */
void log_move_forget(struct log_core *home);

/* --- log_truncate.c --- */
/* Runs the next step of the truncation. The log must have nothing in flight. */
void log_truncate_continue(struct store_log *log);
/* Frees an unfinished truncation at shutdown. */
void log_truncate_drop(struct store_log *log);
/* Receives the result of checkpoint_replace(). */
void log_truncate_stored(struct store_log *log, enum err err);
