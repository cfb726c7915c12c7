// Batches of statelog records that several writers fill, and the free lists for them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/statelog/statelog.h"

/* Buffers for building a batch; reused once it is sent. */
struct statelog_builder {
    struct list node;
    struct build build;
    struct codec_output key;
    struct codec_output value;
};

/* Records for one partition. */
struct statelog_batch {
    struct broker_append append;
    struct list node; /* in a list of its statelog_memory */
    struct statelog_partition *partition;
    struct list writes;               /* for the coordinator: complete writes, in record order */
    unsigned open;                    /* for the coordinator: number of writes being filled */
    struct statelog_builder *builder; /* NULL once sent */
};

/* Creates an empty batch, or returns NULL if out of memory. After sending, done is called with
 * batch->append.call, never synchronously, and must free the batch. */
struct statelog_batch *statelog_batch_new(struct statelog_partition *partition,
                                          void (*done)(struct broker_call *call));
/* Frees a batch that has completed or will not be sent. */
void statelog_batch_free(struct statelog_batch *take_batch);
/* Adds the record in the builder's key and value; a tombstone has no value. */
enum err statelog_batch_add(struct statelog_batch *batch, bool is_tombstone);
/* Sends the batch at once. The partition's shared batch, if there is one, is sent first. */
void statelog_batch_send(struct statelog_batch *batch);

/* Returns the partition's shared batch for this turn, creating it if needed. Returns NULL if out of
 * memory, or if the partition's home is another core, whose journal has its own schedule. */
struct statelog_batch *statelog_batch_gather(struct statelog_partition *partition,
                                             void (*done)(struct broker_call *call));
/* Schedules a shared batch from statelog_batch_gather() to be sent with the journal's next commit,
 * or sends it at once if it is full. A drain of the broker waits for the batch. */
void statelog_batch_send_gathered(struct statelog_batch *batch);
/* Unlinks an unsent gathered batch for the caller to free, or returns NULL. Call after the reactor
 * has stopped. */
struct statelog_batch *statelog_batch_take_gathered(struct statelog *log);

/* For statelog.c. */
void statelog_batch_init(struct statelog *log);
void statelog_batch_deinit(struct statelog *log);
