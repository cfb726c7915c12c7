// The state of all MQTT sessions and retained messages, as a state machine without I/O.
// SPDX-License-Identifier: Apache-2.0
//
// A request changes the memory at once and adds records to the open chunk. The events that follow
// from it leave only when that chunk and all earlier ones are committed. After a failed write the
// host frees the shard and loads a new one, and the fronts repeat their unanswered requests.
#pragma once

#include "lib/base/budget.h"
#include "mqtt/shard/item.h"

#define MQTT_SHARD_QUEUED_DEFAULT   100000
#define MQTT_SHARD_QUEUED_MAX       1000000
#define MQTT_SHARD_MESSAGE_SIZE_MAX ((size_t)32 << 20)
#define MQTT_SHARD_CHUNK_SIZE_MAX   ((size_t)128 << 20)
/* The front that gets WILL_DUE. It sends no requests. */
#define MQTT_SHARD_FRONT_HOST 0

struct mqtt_shard;

/* Consecutive items in the value of a record. */
struct mqtt_shard_part {
    int64_t offset;
    uint32_t distance; /* from the first byte to the end of the value */
    uint32_t size;
};

/* None of these may call the shard. */
struct mqtt_shard_ops {
    /* Appends one record, and later calls mqtt_chunk_written(). There is one write at a time. */
    void (*write)(void *arg, struct slice chunk);
    /* Passes some records from this offset on to mqtt_body_fill(), and then calls
     * mqtt_body_filled(). There is one read at a time. */
    void (*read)(void *arg, int64_t offset);
    /* The same for parts of records, which may be damaged or missing. It ends with
     * mqtt_body_parts_filled(). Returns false if out of memory. */
    bool (*read_parts)(void *arg, const struct mqtt_shard_part *parts, size_t count);
    /* The records before the offset are no longer needed. */
    void (*trim)(void *arg, int64_t offset);
    void (*send)(void *arg, uint64_t front, struct text *take_events);
    /* Whether no other shard can have been loaded from this log since. */
    bool (*has_lease)(void *arg);
    /* Returns how many bytes of messages the account may store now; 0 if the disk is full. */
    uint64_t (*storage_max)(void *arg, struct slice account);
    bool (*will_is_allowed)(void *arg, struct slice account, const struct mqtt_item *will);
    /* The queue of the session is full, and has begun to drop its oldest messages. */
    void (*overflowed)(void *arg, struct slice account, struct slice name);
};

struct mqtt_shard_options {
    const struct mqtt_shard_ops *ops;
    void *arg;
    struct budget *budget;
    uint64_t seed;
    size_t cache_size_max; /* of the messages in memory; the others are read from the log */
    size_t slack_size;     /* the log is cleaned when it exceeds twice the state by this much */
    uint32_t grace_ms;     /* for a connection to be attached again after its front was lost */
    uint32_t takeover_ms;  /* for which a CONNECT waits for the previous connection to end */
};

struct mqtt_shard_stats {
    uint64_t sessions;
    uint64_t connected;
    uint64_t subscriptions;
    uint64_t queued; /* entries of all queues, including those in flight */
    uint64_t retained;
    uint64_t message_bytes;
    uint64_t memory_bytes;
    uint64_t log_bytes;
    /* The following count from the load of the shard. */
    uint64_t delivered;
    uint64_t dropped; /* from full queues */
    uint64_t expired;
    uint64_t refused; /* requests, for lack of memory or storage */
    uint64_t lost;    /* messages and sessions whose records are damaged */
    uint64_t wills;
};

/* Returns NULL if out of memory. */
struct mqtt_shard *mqtt_shard_new(const struct mqtt_shard_options *options);
/* A write or read in progress must not be reported afterwards. NULL is allowed. */
void mqtt_shard_free(struct mqtt_shard *take_shard);
const struct mqtt_shard_stats *mqtt_shard_stats(const struct mqtt_shard *shard);

/* Applies the next record of the log. ERR_UNSUPPORTED: a later release has written it.
 * ERR_CORRUPT, ERR_NO_MEMORY. After an error the shard can only be freed. */
enum err mqtt_shard_load(struct mqtt_shard *shard, int64_t offset, struct slice chunk);
/* Ends the loading. The functions below may be called only after this one. */
void mqtt_shard_start(struct mqtt_shard *shard, int64_t now_ms);

/* Executes the requests of a front, which is the part of one core that has connections. Once
 * a run has no steps left, the remaining requests are copied and wait for later runs. */
void mqtt_request_input(struct mqtt_shard *shard, uint64_t front, struct slice requests,
                        int64_t now_ms);
/* Forgets a front. Its connections end unless they are attached again in time. */
void mqtt_shard_detach(struct mqtt_shard *shard, uint64_t front, int64_t now_ms);
void mqtt_chunk_written(struct mqtt_shard *shard, int64_t offset);
void mqtt_body_fill(struct mqtt_shard *shard, struct slice items);
void mqtt_body_parts_filled(struct mqtt_shard *shard);
/* The read has passed all readable records before offset_next. */
void mqtt_body_filled(struct mqtt_shard *shard, int64_t offset_next);
/* Lets the next run write the changes that would otherwise wait for up to 100 ms. */
void mqtt_shard_hurry(struct mqtt_shard *shard);
/* Does a bounded amount of work; call it after any of the functions above. Sets the time for the
 * next call, which is INT64_MAX if there is none. After ERR_NO_MEMORY the shard can only be
 * freed. */
enum err mqtt_shard_run(struct mqtt_shard *shard, int64_t now_ms, int64_t *out_next_ms);
