// The interface of a partition's log: appends, reads, truncation, deletion and damage.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"
#include "lib/record/batch.h"
#include "store/index/aborted_range.h"
#include "store/journal/log_key.h"

struct store;     /* all of it: data folder, catalogue, journals */
struct store_log; /* one partition's log; used only on its home core */

typedef void (*store_done_fn)(void *arg, enum err err);

/* A topic's settings as the log needs them; shared, immutable, counted by the caller. */
struct store_log_config {
    uint32_t segment_size_bytes;
    int64_t segment_ms;
    int64_t segment_jitter_ms;
    int64_t retention_ms;    /* -1: for ever */
    int64_t retention_bytes; /* -1: any size */
    uint32_t index_interval_bytes;
    bool async;             /* leat.durability=async: batches are acknowledged before the sync */
    int64_t flush_messages; /* async only: greatest number of messages between two syncs; */
    int64_t flush_ms;       /* greatest time between them. INT64_MAX: no limit */
    int64_t producer_expiry_ms;
    bool retain;                 /* cleanup.policy contains delete */
    bool compact;                /* cleanup.policy contains compact; the fields below are for it */
    double compact_ratio;        /* part of a log that must be dirty before it is compacted */
    int64_t compact_lag_min_ms;  /* younger segments are not compacted */
    int64_t compact_lag_max_ms;  /* older dirty segments are, whatever the ratio */
    int64_t delete_retention_ms; /* lifetime of a tombstone that is the last record of its key */
    bool remote;                 /* old records go to the bucket; see store_remote.h */
    bool remote_is_paused;       /* no further records are copied */
    bool remote_is_dropped;      /* without remote: the records that are only there are deleted */
    int64_t local_retention_ms;  /* with remote: the limits for the disk; -1: none */
    int64_t local_retention_bytes;
};

struct store_log_events {
    /* store_log_durable() has grown, the log went offline, or it went back behind a failed write.
     * At most once a commit. */
    void (*on_durable)(void *arg, struct store_log *log);
    /* store_log_start() has grown, durably. */
    void (*on_start)(void *arg, struct store_log *log);
    /* Whether retention must wait. The store asks again at its next check. May be NULL. */
    bool (*holds_retention)(void *arg, struct core *core);
};

/* The log that catalogue and journals have under this key, or an empty one. Touches no file. core:
 * the log's home. ERR_NO_MEMORY. */
enum err store_log_new(struct store *store, struct core *core, struct store_log_key key,
                       const struct store_log_config *config, struct store_log **out);
/* For a new log whose key another one had before, on its core, before its first append: no start
 * takes what journals have of the earlier one for its records. nth: greater than that of the one
 * before, or 0 if that has written nothing since the start. ERR_BUSY: the earlier one is not gone
 * yet. After an error the log can only be freed. done is called possibly synchronously. */
void store_log_begin(struct store_log *log, uint32_t nth, store_done_fn done, void *arg);
/* On core 0: the log of this key has been deleted, and its files are not gone yet. */
bool store_log_is_leaving(const struct store *store, const struct store_log_key *key);
void store_log_events_set(struct store_log *log, const struct store_log_events *events, void *arg);
/* config must stay valid until it is replaced or the log is gone. A change of async makes a
 * checkpoint. */
void store_log_config_set(struct store_log *log, const struct store_log_config *config);
/* Frees the log's memory; the next start has the log again. Allowed after a drain or a detach, when
 * no core has run since store_log_new(), and when the reactor has ended without a drain: appends
 * that wait for room in the journal then go without a word. */
void store_log_free(struct store_log *log);
/* Frees the log, and deletes its catalogue entry, then its files in the background. done is called
 * on the log's core once the deletion is durable. */
void store_log_delete(struct store_log *take_log, store_done_fn done, void *arg);
#define STORE_STRAY_FOLDER "stray"
/* As store_log_delete(), but writes all records to the segments first, and renames the log's folder
 * to stray/<its name>.<time in ms>, where the caller removes it later. The files are deleted if the
 * rename fails, or if the server stops before it. */
void store_log_set_aside(struct store_log *take_log, store_done_fn done, void *arg);

/* Prepares the log for another core: commits all appends, makes a checkpoint, then calls done(OK).
 * New appends get ERR_MOVED. */
void store_log_detach(struct store_log *log, store_done_fn done, void *arg);
/* Call on the log's new core, after store_log_detach() was done. */
void store_log_attach(struct store_log *log, struct core *core);

/* start: first readable offset. end: offset of the next batch. durable, at most end: all records
 * below it are on disk, or, in an async log, accepted. */
int64_t store_log_start(const struct store_log *log);
int64_t store_log_end(const struct store_log *log);
int64_t store_log_durable(const struct store_log *log);
/* Compaction has removed records only for newer ones below this offset. */
int64_t store_log_compacted_end(const struct store_log *log);
/* The last stable offset (KIP-98): below it all transactions have ended, durably. */
int64_t store_log_stable(const struct store_log *log);
/* Bytes in segments, for DescribeLogDirs and retention. */
uint64_t store_log_size(const struct store_log *log);
enum err store_log_state(const struct store_log *log); /* OK, ERR_OFFLINE */

/* One batch. The caller has called batch_check() and applied the topic's rules. */
struct store_append {
    struct buf_range batch;     /* the store takes a reference of its own, and stamps in place: base
                                   offset, epoch and, with append_time, timestamps and CRC */
    struct batch_header header; /* of the batch; updated as stamped */
    int32_t leader_epoch;
    int64_t time_min_ms; /* with append_time: used if the clock is earlier */
    bool append_time;
    bool owns_gap;        /* store_log_append_at(): the empty batches get this batch's epoch */
    bool is_open;         /* the batch has no CRC yet: the store sets it */
    bool may_use_reserve; /* a batch of up to 64 KiB may use the disk reserve */
    bool is_verified;     /* the batch may begin a transaction, unless the log has a marker of its
                             producer at verify_end or behind */
    bool marker_strict;   /* a marker's epoch must be above that of the transaction it ends */
    int64_t verify_end;   /* out, with ERR_UNVERIFIED: the log's end */
    bool must_be_known;   /* refuse the batch if its producer is new: other new producers wait */
    bool lacks_room;      /* out, with ERR_BUSY: memory for producers is short; batches of known
                             producers can be appended */
    int64_t base_offset;  /* out; of a duplicate: the original's, as the times in header */
    enum err result;      /* out: OK or ERR_DUPLICATE (both durable), or why the append failed */
    void (*done)(struct store_append *append); /* on the log's core, when durable or failed */
    /* the store's */
    struct list node;
    int64_t end_offset;
    bool is_placed;
};
/* OK: base_offset is set, store_log_end() has grown, and done is called once, never inside this
 * call. After an error nothing was appended, and done is not called: ERR_SEQUENCE, ERR_FENCED,
 * ERR_DISK_FULL, ERR_BUSY (memory is short: retry), ERR_OFFLINE, ERR_MOVED, ERR_TOO_LARGE; of
 * transactions: ERR_UNVERIFIED (the batch would begin one), ERR_TXN_STATE (the batch is not
 * transactional, but its producer's transaction is open), ERR_COORDINATOR_FENCED (marker). A
 * duplicate of one of the producer's last five batches returns OK, and its result is ERR_DUPLICATE
 * when the original is durable. */
enum err store_log_append(struct store_log *log, struct store_append *append);
/* Appends a batch that another log accepted: for replicas, restores, imports. The batch keeps its
 * offsets, leader epoch and timestamps. Its sequence and transaction are not checked, but recorded.
 * Empty batches fill the offsets between the log's end and the batch, perhaps also when an error
 * follows. Errors of store_log_append(), and ERR_OUT_OF_RANGE: the batch begins below the log's
 * end; ERR_FENCED: the batch's epoch is below the log's. */
enum err store_log_append_at(struct store_log *log, struct store_append *append);

/* For callers that gather many small changes into one append: run is called once, on core, just
 * before core's journal takes the next group. That is at the end of this turn, or when the next
 * commit begins if one is in flight or waiting. Waiting for run delays no record. */
struct store_gather {
    struct list node; /* the caller calls list_init() once; list_remove() cancels the call */
    void (*run)(struct store_gather *gather);
};

/* One piece of a read's answer: in memory, or in a file. */
struct store_chunk {
    struct buf_range bytes; /* one reference, when bytes.buf */
    struct conn_file *file; /* one reference, when not NULL */
    uint64_t file_offset;
    size_t size;
};

struct store_read {
    int64_t offset;       /* the answer starts with the batch that holds this offset */
    int64_t offset_limit; /* exclusive: no batch at or beyond it */
    size_t size_max;
    bool want_one;     /* at least one batch, even if it is larger than size_max */
    bool want_memory;  /* no chunks in files: the caller decodes the records */
    bool want_aborted; /* fill aborted; offset_limit is at most store_log_stable() */
    /* out; the caller owns chunks until store_read_release() */
    struct store_chunk *chunks;
    unsigned chunk_count;
    size_t size;                   /* sum; whole batches only */
    int64_t offset_next;           /* first offset after the last batch returned */
    struct store_aborted *aborted; /* transactions with records in the answer, by first offset */
    uint32_t aborted_count;
    enum err result;
    void (*done)(struct store_read *read);
    /* the store's */
    struct list node;
    struct budget *aborted_budget; /* the list's memory is charged to it */
};
/* OK: the answer is there, perhaps empty (size 0); done is not called. ERR_AGAIN: a helper reads or
 * checks files; done is called with the result. ERR_OUT_OF_RANGE. ERR_CORRUPT: offset_next is the
 * first good offset behind the damage. */
enum err store_log_read(struct store_log *log, struct store_read *read);
void store_read_release(struct store_read *read);

/* A search that may read files. done is called on the log's core, possibly synchronously. */
struct store_lookup {
    int64_t timestamp_ms;       /* in */
    int64_t offset_min;         /* in: records before it do not count */
    bool is_rough;              /* in: the first record of the batch will do, which is not opened */
    int64_t offset;             /* out; -1: no such record */
    int64_t found_timestamp_ms; /* out */
    int32_t leader_epoch;       /* out: of the batch */
    enum err result;            /* ERR_CORRUPT: the outputs are valid, but omit damaged records */
    void (*done)(struct store_lookup *lookup);
    struct list node;
    void *private;
};
/* Finds the first durable record whose timestamp is at least timestamp_ms. */
void store_log_find_time(struct store_log *log, struct store_lookup *lookup);
/* Finds the record with the greatest timestamp. */
void store_log_find_max_time(struct store_log *log, struct store_lookup *lookup);

/* The greatest of the log's epochs that is at most epoch, and its end offset (KIP-101). False:
 * none. */
bool store_log_epoch_end(const struct store_log *log, int32_t epoch, int32_t *out_epoch,
                         int64_t *out_end);
int32_t store_log_epoch_last(const struct store_log *log);
/* Leader epoch of the batch that holds offset; -1: unknown. */
int32_t store_log_epoch_at(const struct store_log *log, int64_t offset);

/* Moves the log's start to offset (DeleteRecords); -1: to the durable end. done is called when the
 * new start is durable, possibly synchronously. ERR_OUT_OF_RANGE. */
void store_log_start_set(struct store_log *log, int64_t offset, store_done_fn done, void *arg);
/* Deletes single records below the durable end: no reader gets them again. done is called when the
 * deletion is durable, possibly synchronously. ERR_OUT_OF_RANGE. */
void store_log_punch(struct store_log *log, const int64_t *offsets, size_t count,
                     store_done_fn done, void *arg);
/* Removes every batch that holds offset or lies behind it: for replicas and restores. Producers,
 * transactions, epochs and indexes are as before these batches. done is called when the truncation
 * is durable; new appends get ERR_BUSY until then, and later ones go to a new file.
 * ERR_OUT_OF_RANGE: offset lies below the log's start. ERR_BUSY: retry. A log has one truncation,
 * detach or deletion at a time. done is called possibly synchronously. */
void store_log_truncate(struct store_log *log, int64_t offset, store_done_fn done, void *arg);
/* Removes all records: the empty log begins at offset, which may be any that is not negative. As
 * store_log_truncate(). */
void store_log_restart(struct store_log *log, int64_t offset, store_done_fn done, void *arg);

/* A producer that the log knows, for DescribeProducers. */
struct store_producer {
    int64_t producer_id;
    int16_t epoch;
    int32_t last_sequence;     /* -1: no batch in this epoch */
    int64_t last_timestamp_ms; /* of its last batch or marker */
    int32_t coordinator_epoch; /* of its last marker; -1: none */
    int64_t transaction_first; /* first offset of its open transaction; -1: none */
};
typedef void (*store_producer_fn)(void *arg, const struct store_producer *producer);
void store_log_producer_each(const struct store_log *log, store_producer_fn fn, void *arg);

/* Calls fn for each damaged range of offsets [first, next) found so far. */
typedef void (*store_damage_fn)(void *arg, struct store_log_key key, int64_t first, int64_t next);
void store_damage_each(struct store *store, store_damage_fn fn, void *arg);
/* Calls fn once for each damage of a log that is found from now on, on core 0; damage found by the
 * start is reported inside store_logs_claimed(). fn writes the log line. Without fn the store
 * writes one, with the topic's id. */
void store_damage_watch(struct store *store, store_damage_fn fn, void *arg);
