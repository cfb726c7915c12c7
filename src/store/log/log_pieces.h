// A log's references to the journal files that it needs until a checkpoint covers them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/journal/journal.h"

struct store_log;

/* A journal file with live entries of the log, up to lsn_last. For the log's last file, lsn_last is
 * not kept up to date: its entries extend to the newest committed one. */
struct log_piece {
    struct journal_piece *piece;
    uint64_t lsn_last;
};

struct log_pieces {
    struct journal_piece *last; /* the last of items; NULL if there are none */
    uint32_t count;
    uint32_t capacity;
    struct log_piece *items;
    struct list live_node; /* in the core's list of logs that need journal files */
};

/* Records that an entry of the log is in this journal file. May fail with ERR_NO_MEMORY. */
enum err log_pieces_add(struct store_log *log, struct journal_piece *piece, uint64_t lsn);
/* Reserves room for the journal files that the queued entries may use. May fail with
 * ERR_NO_MEMORY. */
enum err log_pieces_reserve(struct store_log *log);
/* Releases the journal files that hold only entries up to lsn. */
void log_pieces_release(struct store_log *log, uint64_t lsn);
/* Drops all references, but keeps the files for the next start. */
void log_pieces_keep(struct store_log *log);
