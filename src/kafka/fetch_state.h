// A fetch on its way: its partitions, its reads, its wait. Shared by fetch.c and fetch_read.c.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/wire/kafka_fetch.h"

#include "broker/selector.h"
#include "kafka/redirects.h"
#include "kafka/request.h"
#include "kafka/session.h"
#include "lib/base/shrinkable.h"

/* Reads started at the same time, so that many idle partitions do not cost a turn each. */
#define KAFKA_FETCH_READS_MAX SHRINKABLE("kafka: reads of a fetch at a time", 64u, 1)

struct fetch_part {
    struct kafka_session_want want;
    struct kafka_session_partition *cached; /* NULL without a session */
    struct broker_partition *partition;     /* NULL: unknown */
    const struct broker_topic *topic;       /* referenced by the fetch; NULL if unknown */
    uint64_t mask;                          /* at the fetch's guard_generation */
    struct kafka_request *request;
    size_t size_max; /* its share of the response, for the next read */
    int16_t error;
    int32_t preferred; /* the follower to which the consumer is sent, or -1 */
    bool is_followed;  /* another node leads; each read finds partition, which is a reference */
    bool wants_one;    /* the next read returns one batch even if it exceeds size_max */
    bool watched;
    bool is_current; /* its watch has seen no change, so a read would find the same again */
    struct kafka_fetch_response_epoch_end_offset diverging; /* epoch -1: none */
    struct kafka_chunks chunks;
    struct broker_read read;
    union { /* the calls before a read; undefined until they are used */
        struct broker_selector_choice choice;
        struct broker_selector_follower follower;
        struct broker_epoch_end epoch;
    };
};

static inline struct kafka_redirects_position kafka_fetch_position(const struct fetch_part *part)
{
    return (struct kafka_redirects_position){&part->topic->id, part->want.index, part->want.offset};
}

/* Zeroes a read, except the room for its error message, which is most of its memory. */
static inline void kafka_fetch_read_clear(struct broker_read *read)
{
    const size_t rest = offsetof(struct broker_read, call.diag) + sizeof(read->call.diag);
    memset(read, 0, offsetof(struct broker_read, call.diag));
    read->call.diag.text[0] = 0;
    memset((uint8_t *)read + rest, 0, sizeof(*read) - rest);
}

/* Whether the leader has a read round that the replica has not confirmed. */
static inline bool kafka_fetch_has_round(const struct fetch_part *part)
{
    return part->read.round != 0 && part->read.round != part->want.round;
}

struct fetch_watch {
    struct broker_watch watch;
    struct fetch_part *part;
};

struct kafka_leaders;

struct fetch {
    struct kafka_fetch_request asked;
    struct kafka_fetch_response response;
    struct kafka_leaders *leaders;                 /* that the answer names; NULL: none */
    struct kafka_fetch_response_partition **moved; /* that they are about, in the same order */
    bool has_moved;
    struct kafka_request *request;
    struct broker_replica sender;
    const struct broker_replica *replica; /* of a cluster, that copies; NULL: a client */
    struct kafka_session *session;        /* held; NULL: none */
    bool incremental;
    const char *listener;      /* set if a leader may send this consumer to a follower */
    uint64_t guard_generation; /* of the ACLs by which the partitions were admitted */
    struct fetch_part *parts;
    size_t part_count;
    size_t part_capacity;               /* also of topics and watches */
    const struct broker_topic **topics; /* references held */
    size_t topic_count;
    /* reading */
    size_t size_max;
    size_t size;     /* found so far */
    size_t counted;  /* of what the client waits for: size, and what the limits left out */
    size_t next;     /* part to be read next */
    size_t reading;  /* reads in flight */
    bool forced;     /* the one read that may exceed the limits has been made */
    bool is_rewound; /* the parts after a first batch beyond its limit have been read again */
    bool is_full;    /* the remaining parts only report their offsets */
    bool cut_short;  /* an error, a divergence: do not wait */
    /* waiting */
    uint64_t deadline_ns;
    struct core_timer timer;
    struct core_task resume; /* ends a wait that has no watch */
    struct fetch_watch *watches;
    size_t watching;
    bool waiting;
    bool has_resting; /* some parts have begun to rest; a refill removes them before the answer */
    bool expired;     /* respond with the available records */
    void (*done)(struct kafka_request *request);
};

/* Whether the reader has everything of a partition that was read. */
static inline bool kafka_fetch_is_idle(const struct fetch *fetch, const struct fetch_part *part)
{
    if (part->error || part->read.call.err || part->chunks.count > 0 || part->preferred >= 0 ||
        part->diverging.epoch >= 0 || part->read.offset != part->want.offset)
        return false;
    return fetch->replica ? part->read.is_idle : part->want.offset == part->read.high_watermark;
}

/* Reloads the session's partitions if some have begun or stopped resting. If memory runs out, the
 * fetch takes as many as it has room for. Nothing is read or watched during the call. */
void kafka_fetch_refill(struct fetch *fetch);
/* Reads all partitions, waits until there is enough or the time is over, then calls done once:
 * perhaps inside this call. */
void kafka_fetch_read_start(struct fetch *fetch);
/* Ends the waiting. */
void kafka_fetch_read_expire(struct fetch *fetch);
/* Releases the records that were read from one partition. */
void kafka_fetch_read_drop(struct fetch_part *part);
/* Gives back what was read, and the partitions of followers. */
void kafka_fetch_read_release(struct fetch *fetch);
