// State shared by the restore*.c files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/backup.h"
#include "jetstream/gocompat/s2.h"
#include "jetstream/stream/gap_batch.h"
#include "jetstream/stream/state.h"
#include "jetstream/transfer.h"

struct restore_consumer {
    struct list node;
    struct text name;
    struct text config;
    struct text state; /* encoded */
    bool is_transient;
};

struct jetstream_restore {
    struct list node; /* in js->restores */
    struct jetstream *js;
    struct jetstream_account *account;
    struct jetstream_request *request; /* until the response with the upload subject is sent */
    bool is_marked;                    /* writing the mark has finished, with mark_err */
    enum err mark_err;
    struct jetstream_stream *stream; /* a reference, once the stream exists */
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
    struct jetstream_s2 s2;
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
};

/* Adds a message, deletion or consumer of the backup to the restore. After ERR_BUSY, the item must
 * be passed again once the collected records are in the log. */
NODISCARD enum err jetstream_restore_item_add(struct jetstream_restore *restore,
                                              const struct jetstream_backup_item *item);
