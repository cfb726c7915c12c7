// The way of a log's entries to the journal and back.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/journal.h"
#include "store/log_format.h"
#include "store/segment.h"

struct log_core;
struct transactions;
struct transactions_marker;

enum log_entry_kind { LOG_ENTRY_DATA, LOG_ENTRY_START, LOG_ENTRY_HOLES };

/* What an entry needs whose batches go straight to a segment. */
struct log_extent {
    struct journal_direct direct;
    struct segment_file *file; /* one reference */
    struct list joined;        /* log_entry: the batches behind the first */
    uint32_t size;             /* of the first batch alone, as place and next_offset */
    struct log_place place;
    int64_t next_offset;
    struct slice parts[]; /* one a batch, and behind them the bytes of the entry's body */
};

/* One journal entry: queued in its log, then in flight. */
struct log_entry {
    struct journal_entry journal;
    struct list node;
    struct store_log *log;
    enum log_entry_kind kind;
    enum err err;
    uint64_t number; /* DATA: first batch in the tail */
    uint32_t batch_count;
    uint32_t size;          /* of the batches */
    struct list appends;    /* store_append */
    struct log_place place; /* behind the entry */
    int64_t next_offset;    /* the log's end behind the entry */
    uint8_t head[LOG_HEAD_SIZE];
    struct log_extent *extent; /* owned; NULL: the batch goes into the journal */
    int64_t start;             /* START */
    int64_t *offsets;          /* HOLES; owned */
    size_t offset_count;
    uint8_t *extra; /* HOLES; owned */
    store_done_fn done;
    void *arg;
};

struct log_commit {
    unsigned inflight_count;
    bool is_dirty : 1;    /* on home->dirty */
    bool is_finished : 1; /* on home->finished */
    bool has_sealed : 1;  /* a segment, since the last look at retention */
    bool must_carry : 1;  /* the next data entry carries the partial block in front of it */
    /* Entries failed: the log waits for the others in flight, then goes back. */
    enum err failure : 16;
    uint64_t lsn_next;
    uint64_t lsn;             /* of the newest committed entry */
    uint64_t carry_lsn;       /* of the entry that carried the block */
    int64_t durable_reported; /* to on_durable; -1: that the log is offline */
    uint64_t queue_bytes;
    struct list queue;    /* log_entry, not in the journal yet */
    struct list inflight; /* log_entry */
    struct list done_entries;
    struct list done_appends;
    struct list duplicates; /* store_append that wait for an original */
    struct list dirty_node;
    struct list finished_node;
};

/* --- log_append.c --- */
/* May the batch use the reserve of a full disk? */
bool log_append_is_control(const struct store_append *append);
/* Producers and transactions learn of an appended batch; marker NULL: the batch is not a marker.
 * Also in replay. ERR_NO_MEMORY. */
NODISCARD enum err log_batch_known(struct store_log *log, const struct batch_header *header,
                                   const struct transactions_marker *marker, int64_t now_ms);
/* NULL: out of memory. */
struct transactions *log_transactions_new(struct store_log *log);
/* NULL: out of memory. */
struct log_entry *log_entry_new(struct store_log *log, enum log_entry_kind kind);
/* On its log's core; its extent is gone. */
void log_entry_free(struct log_entry *entry);
/* Frees the entries that the core keeps for reuse; all entries are charged to the budget. */
void log_entries_free(struct log_core *home);
void log_entry_queue(struct store_log *log, struct log_entry *entry);

/* --- log_commit.c --- */
/* The core's journal takes what is queued. */
void log_flush_task(struct core *core, struct core_task *task);
/* Callers get the results of what has ended. */
void log_finish_task(struct core *core, struct core_task *task);
/* Gives up the extent: the batches that joined go back to the front of queue. */
void log_extent_free(struct log_entry *entry, struct list *queue);
/* The log goes back to what is committed; nothing is in flight. */
void log_rollback(struct store_log *log);
int64_t log_durable(const struct store_log *log);
