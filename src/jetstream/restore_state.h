// State shared by the restore*.c files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/backup.h"
#include "jetstream/node/ask.h"
#include "jetstream/stream/gap_batch.h"
#include "jetstream/stream/state.h"
#include "jetstream/transfer.h"
#include "lib/record/s2.h"

#define JETSTREAM_RESTORE_TIMEOUT_NS UINT64_C(30000000000)

struct restore_consumer {
    struct list node;
    struct text name;
    struct text config;
    struct text state; /* encoded */
    bool is_transient;
};

struct jetstream_restore {
    struct list node; /* in jetstream_instance.restores */
    struct jetstream *js;
    struct jetstream_account *account;
    struct jetstream_request *request; /* until the response with the upload subject is sent */
    bool is_marked;                    /* writing the mark has finished, with mark_err */
    enum err mark_err;
    struct jetstream_stream *stream; /* a reference, once the stream exists */
    uint64_t asker;                  /* the user who may send chunks */
    struct bus_service service;
    struct jetstream_transfer transfer; /* from the client */
    struct text subject;
    struct slice name; /* points into subject */
    uint64_t first_seq;
    uint64_t last_seq;
    struct core_task task;
    struct core_timer timer;
    struct list chunks;
    size_t waiting; /* bytes of queued chunks */
    struct s2_decoder s2;
    struct jetstream_backup backup;
    struct jetstream_gap_batch builder;
    uint64_t build_seq; /* first sequence in the current batch */
    uint64_t next_seq;  /* sequence of the next record */
    struct broker_append append;
    struct broker_punch punch;
    int64_t *deleted; /* offsets */
    size_t deleted_count;
    size_t deleted_capacity;
    struct list consumers;
    unsigned calls_in_flight;
    /* a stored consumer or retention scan record keeps the restored messages */
    bool is_held;
    bool has_end;          /* the backup's end entry was read */
    bool is_over;          /* failed or completed */
    char description[128]; /* reason for the failure */
    bool is_stored;        /* only the response is left */
    /* In a cluster: */
    bool has_begun;                   /* a client or a joining node has claimed it */
    struct jetstream_question *piece; /* the joining node's batches that are being appended */
    struct core_message message;      /* to core 0 and back, for sync */
    struct jetstream_ask sync;
};

/* Returns NULL if out of memory. */
struct jetstream_restore *jetstream_restore_new(struct jetstream_account *account,
                                                struct slice name, uint64_t first_seq);
/* Returns NULL if the stream is not being restored. */
struct jetstream_restore *jetstream_restore_of(const struct jetstream_stream *stream);
/* Fails the restore, which is freed later. */
void jetstream_restore_fail(struct jetstream_restore *restore, const char *description);
/* These enclose a call that keeps the restore alive. The second fails the restore on an error, and
 * returns false if the restore is over; it may have been freed. */
void jetstream_restore_call_started(struct jetstream_restore *restore);
bool jetstream_restore_call_ended(struct jetstream_restore *restore, enum err err,
                                  const char *what);
/* Sends the client the response of a STREAM.CREATE, and frees the restore. */
void jetstream_restore_respond(struct jetstream_restore *restore);
/* jetstream_restore_attach() for a cluster stream. */
bool jetstream_restore_cluster_attach(struct jetstream_stream *stream);

/* Adds a message, deletion or consumer of the backup to the restore. After ERR_BUSY, the item must
 * be passed again once the collected records are in the log. */
enum err jetstream_restore_item_add(struct jetstream_restore *restore,
                                    const struct jetstream_backup_item *item);
