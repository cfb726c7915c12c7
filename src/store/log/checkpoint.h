// Log checkpoints: a log's state in the catalogue, which makes older journal entries obsolete.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

#define CHECKPOINT_KEY_SIZE 21
#define CHECKPOINT_GONE     "gone" /* replaces the checkpoint of a log being deleted */
/* The key of a log that cannot exist. Its entry is no checkpoint, but marks the data format. */
#define CHECKPOINT_SENTINEL ((struct store_log_key){.partition = UINT32_MAX})

struct log_core;
struct log_publish;
struct tail_write;

/* LOG_CP_QUEUED: waiting to start. LOG_CP_CUT: the next flush with nothing in flight takes the cut,
 * which is the state that the checkpoint will store. The enum is one byte, because a server may
 * have 100,000 logs. */
enum log_checkpoint_state {
    LOG_CP_NONE,
    LOG_CP_QUEUED,
    LOG_CP_CUT,
    LOG_CP_WRITE,
    LOG_CP_PUBLISH,
} __attribute__((packed));

struct log_checkpoint {
    enum log_checkpoint_state state;
    bool is_wanted_again;        /* requested while one was in progress */
    bool is_forced;              /* taken even without new journal entries */
    uint32_t pause_until_s;      /* backoff after a failure; 0 if none */
    uint64_t lsn;                /* the published checkpoint covers the journal up to here */
    int64_t segment_base;        /* the published checkpoint covers all segments below this base */
    struct log_publish *publish; /* the checkpoint in progress */
    struct list node;            /* in the core's queue */
    struct slice encoded;        /* epochs, producers etc. from the catalogue, until log_decode() */
};

/* Checkpoints that share one sync of the whole file system. */
struct checkpoint_group {
    struct core_work work;
    struct list waiting; /* tail_write whose bytes are all written */
    struct list syncing;
    unsigned waiting_count;
    unsigned writing_count; /* writes that will join waiting */
    bool in_flight;
    int dir_fd; /* opened before any write, so that the sync reports all errors */
    enum err err;
};

struct slice checkpoint_key(const struct store_log_key *key, uint8_t out[CHECKPOINT_KEY_SIZE]);
/* Returns false if bytes is not a checkpoint key. */
bool checkpoint_key_read(struct slice bytes, struct store_log_key *out);
/* Requests a checkpoint. After a failure, the log pauses before the next one. */
void checkpoint_queue(struct store_log *log);
/* Stores the state of an idle log as its checkpoint, even if its files hold more. */
void checkpoint_replace(struct store_log *log);
/* Cancels a checkpoint that has not been cut yet. */
void checkpoint_cancel(struct store_log *log);
/* Takes the cut. Called by the flush when the log has nothing in flight. */
void checkpoint_cut(struct store_log *log);
/* Called when writing the segments for the checkpoint has completed or failed. */
void checkpoint_written(struct store_log *log, enum err err);
/* Starts queued checkpoints, up to the concurrency limit. */
void checkpoint_pump(struct log_core *home);
/* Whether the disk is full and a checkpoint on the log's core has just failed. The disk counts as
 * full at its reserve, where checkpoints still succeed. */
bool checkpoint_lacks_space(const struct store_log *log);
/* Whether the drain has used up its time for checkpoints. */
bool checkpoint_is_late(const struct log_core *home);
/* Whether the checkpoint will share a sync. If so, its write must start now. */
bool checkpoint_group_join(struct log_core *home);
/* Queues a completed write for the shared sync. A failed write ends at once. */
void checkpoint_group_add(struct tail_write *write);
