// The operations through which a stream stores its state: removals, consumers and source positions.
// SPDX-License-Identifier: Apache-2.0
//
// There are two stores. A local stream uses the topic __jetstream (jetstream/local), and a cluster
// stream uses cuts (jetstream/replica). All other rooms of a stream work with both.
#pragma once

#include "broker/hook.h"

struct jetstream_barrier_wait;
struct jetstream_dispatcher;
struct jetstream_state_record;
struct jetstream_stream;
struct jetstream_wait;

typedef void (*jetstream_state_done_fn)(void *arg, enum err err);

/* The reasons for which a store holds back the work of an open stream. */
enum jetstream_store_hold {
    JETSTREAM_HOLD_APPENDS = 1,  /* no message may be appended for a moment */
    JETSTREAM_HOLD_REQUESTS = 2, /* new requests wait, so that a publish does not wait forever */
    JETSTREAM_HOLD_STALLED = 4,  /* nothing can be committed, so requests fail */
};

/* An operation that is marked as optional may be NULL. Each done is called once, possibly
 * synchronously. */
struct jetstream_store_ops {
    /* --- The partition, and the life of the stream. --- */
    const struct broker_hook_ops *hook;
    /* Returns the partition with the messages, or NULL for a replica between two terms. */
    struct broker_partition *(*partition)(const struct jetstream_stream *stream);
    /* Connects the stream with the subjects of a new configuration. */
    enum err (*bind)(struct jetstream_stream *stream);
    /* The hook is installed. Completes the index, and then calls jetstream_lifecycle_opened(). */
    void (*load)(struct jetstream_stream *stream);
    /* The stream has an index that ends at this offset, from a checkpoint or empty. */
    void (*read_from)(struct jetstream_stream *stream, int64_t offset);
    void (*restored)(struct jetstream_stream *stream); /* optional: it has its consumers again */
    void (*opened)(struct jetstream_stream *stream);   /* optional: it serves */
    void (*restart)(struct jetstream_stream *stream);  /* closes it and builds it from its log */
    void (*closed)(struct jetstream_stream *stream);   /* optional */
    void (*released)(struct jetstream_stream *stream); /* optional: frees the store's memory */
    /* A message of the log is missing from the index for lack of memory. */
    void (*unindexed)(struct jetstream_stream *stream, uint64_t seq);

    /* --- Removals. --- */
    /* Messages have left the index. is_queued is false if a hole was dropped for lack of memory. */
    void (*removed)(struct jetstream_stream *stream, bool is_queued);
    /* Drops a message that the log reports as deleted or damaged. */
    void (*unreadable)(struct jetstream_stream *stream, uint64_t seq);
    /* Optional: a client has requested the removals so far. */
    void (*requested)(struct jetstream_stream *stream);
    /* Writes the removals so far to the log. done may be NULL; it is called when they are durable,
     * even for messages that are not durable yet. After an error, the next flush repeats them. */
    void (*flush)(struct jetstream_stream *stream, jetstream_state_done_fn done, void *arg);
    /* Like flush, but the log may still have the messages when done is called. */
    void (*commit)(struct jetstream_stream *stream, jetstream_state_done_fn done, void *arg);
    /* Whether a change that is stored now cannot become durable before the removals so far. */
    bool (*is_settled)(const struct jetstream_stream *stream);
    /* Optional: whether a stream that opens has every removal that a client has seen, as of the
     * message *out_seq. If not, it serves only after its retention scan. */
    bool (*has_removals)(const struct jetstream_stream *stream, uint64_t *out_seq);

    /* --- Records (state_store.h). --- */
    void (*put)(struct jetstream_stream *stream, const struct jetstream_state_record *record,
                jetstream_state_done_fn done, void *arg);
    /* Optional: stores the changed source positions, unless the store finds them by itself. */
    void (*store_positions)(struct jetstream_stream *stream, jetstream_state_done_fn done,
                            void *arg);
    void (*consumer_init)(struct jetstream_dispatcher *dispatcher);
    void (*consumer_deinit)(struct jetstream_dispatcher *dispatcher);
    /* Calls done when the current state of a consumer that persists is durable, or its deletion. */
    void (*consumer_store)(struct jetstream_dispatcher *dispatcher, jetstream_state_done_fn done,
                           void *arg);
    /* Stores the consumer soon if its state has changed. */
    void (*consumer_schedule)(struct jetstream_dispatcher *dispatcher);
    /* Optional: the consumer may have begun or ceased to persist. */
    void (*consumer_review)(struct jetstream_dispatcher *dispatcher);
    void (*consumer_erase)(struct jetstream_dispatcher *dispatcher);

    /* --- Checkpoints. --- */
    /* Optional: returns a number for the changes so far. A checkpoint that has them is written only
     * when is_covered accepts that number. */
    uint64_t (*cover)(struct jetstream_stream *stream);
    bool (*is_covered)(const struct jetstream_stream *stream, uint64_t cover);
    bool keeps_memory_storage; /* streams and consumers with memory storage survive a restart */
    bool has_ids; /* it has the message ids and source positions, so that checkpoints omit them */
    bool records_holes;  /* it records the holes of a flush for the next start: removals.h */
    bool shares_damage;  /* its consumers are in __jetstream, whose damage concerns all streams */
    bool verifies_index; /* it detects a checkpoint that does not match the log */

    /* --- Consistency with other copies. A store that has the only copy needs none of these. --- */
    unsigned (*holds)(const struct jetstream_stream *stream); /* enum jetstream_store_hold */
    /* Whether a message whose acceptance depends on the stream's contents may be appended now. */
    bool (*admits_conditional)(struct jetstream_stream *stream);
    /* Calls wait->done when a response from the current state may be sent: barrier.h. */
    void (*barrier)(struct jetstream_stream *stream, struct jetstream_barrier_wait *wait,
                    bool with_consumers);
    /* Whether the index lacks a message that a later leader may have. */
    bool (*has_uncommitted)(const struct jetstream_stream *stream);
    /* Whether consumers may deliver. If not, await_delivery has the results of a read: read.h. */
    bool (*may_deliver)(const struct jetstream_stream *stream);
    enum err (*await_delivery)(struct jetstream_stream *stream, struct jetstream_wait *wait);
    /* An append that was sent at this time is committed. */
    void (*confirmed)(struct jetstream_stream *stream, uint64_t sent_ns);
    /* Whether the publisher of a failed or unindexed message should try again: error 10008. */
    bool (*is_passing)(enum err err, bool is_unindexed);

    const char *moved_text; /* optional: explains ERR_MOVED to a publisher */
};
