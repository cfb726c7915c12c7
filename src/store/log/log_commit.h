// The commit path of a log: its entries, from the queue through the journal to completion.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/journal/journal.h"
#include "store/log/log_format.h"
#include "store/log/segment.h"

struct log_core;
struct transactions;
struct transactions_marker;

enum log_entry_kind { LOG_ENTRY_DATA, LOG_ENTRY_START, LOG_ENTRY_HOLES };

/* Extra state of an entry whose batches are written directly to a segment. */
struct log_extent {
    struct journal_direct direct;
    struct segment_file *file; /* one reference */
    struct list joined;        /* log_entry: the batches after the first */
    uint32_t size;             /* of the first batch only, like place and next_offset */
    struct log_place place;
    int64_t next_offset;
    struct slice parts[]; /* one per batch, followed by the bytes of the entry's body */
};

/* One journal entry: queued in its log, then in flight. */
struct log_entry {
    struct journal_entry journal;
    struct list node;
    struct store_log *log;
    enum log_entry_kind kind;
    enum err err;
    uint64_t number; /* DATA: number of its first batch in the tail */
    uint32_t batch_count;
    uint32_t size;          /* of the batches */
    struct list appends;    /* store_append */
    struct log_place place; /* segment position after the entry */
    int64_t next_offset;    /* the log's end after the entry */
    /* DATA: copied from the first batch. With many logs, reading its tail slot is a cache miss. */
    int64_t base_offset;
    int64_t max_timestamp_ms;
    struct slice batch; /* the tail holds the reference */
    uint8_t head[LOG_HEAD_SIZE];
    struct log_extent *extent; /* owned; NULL if the batch goes into the journal */
    int64_t start;             /* START */
    bool is_seal;              /* START: see log_retain_seal() */
    int64_t *offsets;          /* HOLES; owned */
    size_t offset_count;
    uint8_t *extra; /* HOLES, and a START that is only local; owned */
    store_done_fn done;
    void *arg;
};

struct log_commit {
    unsigned inflight_count;
    bool is_dirty : 1;    /* on home->dirty or home->delayed */
    bool is_finished : 1; /* on home->finished */
    bool has_sealed : 1;  /* a segment was sealed since the last retention check */
    /* The next data entry must also contain the partial block at the end of the segment. */
    bool must_carry : 1;
    /* Set when an entry fails: the log waits for the others in flight, then rolls back. */
    enum err failure : 16;
    uint64_t lsn_next;
    uint64_t lsn;             /* of the newest committed entry */
    uint64_t carry_lsn;       /* LSN of the last entry that contained such a partial block */
    int64_t durable_reported; /* last reported to on_durable; -1 once reported offline */
    uint64_t queue_bytes;
    struct list queue;    /* log_entry, not in the journal yet */
    struct list inflight; /* log_entry */
    struct list done_entries;
    struct list done_appends;
    struct list waits; /* store_append: duplicates, and without done, store_sync.wait */
    struct list dirty_node;
    struct list finished_node;
};

/* --- log_append.c --- */
/* Whether the batch may use the space reserved for a full disk. */
bool log_append_is_control(const struct store_append *append);
/* Updates the producer and transaction state for an appended or replayed batch. marker is NULL
 * unless the batch is a transaction marker. May fail with ERR_NO_MEMORY. */
enum err log_batch_known(struct store_log *log, const struct batch_header *header,
                         const struct transactions_marker *marker, int64_t now_ms);
/* Returns NULL if out of memory. */
struct transactions *log_transactions_new(struct store_log *log);
/* Returns NULL if out of memory. */
struct log_entry *log_entry_new(struct store_log *log, enum log_entry_kind kind);
/* Call on the log's core, after the entry's extent is freed. */
void log_entry_free(struct log_entry *entry);
/* Frees the entries that the core keeps for reuse. All entries are charged to the budget. */
void log_entries_free(struct log_core *home);
void log_entry_queue(struct store_log *log, struct log_entry *entry);

/* --- log_delay.c --- */
void log_delay_init(struct log_core *home);
/* Like log_mark_dirty(), but the flush may be delayed if the log has async. */
void log_delay_or_flush(struct store_log *log);
/* Makes the delayed logs part of the next flush. The caller posts that flush. */
void log_delay_end(struct log_core *home);

/* --- log_direct.c --- */
/* Returns true if many logs in the list have queued batches. Direct writes need a sync for each. */
bool log_direct_has_many(const struct list *dirty);
/* Returns the size from which the queue's batches are written directly, or UINT32_MAX. */
uint32_t log_direct_batch_min(const struct store_log *log, bool is_among_many);
bool log_direct_is_large(const struct log_entry *entry, uint32_t batch_min);

/* --- log_wait.c --- */
/* Call after a commit, or after the rollback that follows a failure. */
void log_wait_finish(struct store_log *log, enum err failure);

/* --- log_commit.c --- */
/* Task that submits the queued entries to the core's journal. */
void log_flush_task(struct core *core, struct core_task *task);
/* Task that reports completed operations to their callers. */
void log_finish_task(struct core *core, struct core_task *task);
/* Frees the extent, and returns the batches that joined it to the front of queue. */
void log_extent_free(struct log_entry *entry, struct list *queue);
/* Rolls the log back to its committed state. Nothing may be in flight. */
void log_rollback(struct store_log *log);
int64_t log_durable(const struct store_log *log);
