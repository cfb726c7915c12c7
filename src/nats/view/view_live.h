// Delivery of records from the log to subscribers: the watched partitions and their readers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/shrinkable.h"
#include "lib/base/uuid.h"
#include "lib/record/codec.h"
#include "nats/view/view.h"

/* The readers of one core. */
struct nats_view_core {
    struct list readers; /* struct nats_reader that live here */
    size_t reader_count;
    struct core_task view_task;
    struct core_task recheck_task;
    size_t recheck_left; /* readers, from the first on, that may be wanted no more */
};

/* Returns NULL if out of memory. */
struct nats_view_core *nats_view_live_core_new(void);
/* NULL is allowed. */
void nats_view_live_core_free(struct nats_view_core *view);

/* All readers; core 0. */
struct nats_live;

enum err nats_view_live_open(struct nats *nats);
void nats_view_live_close(struct nats *nats);

/* Limit on topics, partitions or readers visited in one turn. */
#define NATS_LIVE_STEPS_MAX SHRINKABLE("nats: partitions visited in a step", 1000u, 1)

/* conn has subscribed to a filter that may match records: pauses its input until all later appends
 * will reach it. */
void nats_view_live_subscribe(struct nats_conn *conn, struct slice filter);
/* Core 0. The same for a peer's subscription, for which nothing waits. */
void nats_view_live_want(struct nats_core *home, struct slice filter);
/* Such a subscription was removed on this core. */
void nats_view_live_recheck(struct nats_core *home);
/* Core 0: the topic's binding has changed. */
void nats_view_live_rebound(struct nats *nats, const struct broker_topic *topic);

/* A watched partition: owned by one core at a time, and sent by message to its partition's home.
 * Made and freed on core 0. */
/* A partly sent batch: the next round continues in it. */
struct nats_opened {
    int64_t base_offset;
    uint32_t crc;
    size_t left;                  /* unsent bytes of its records; 0: none open */
    struct codec_output unpacked; /* its decompressed records, if compressed and memory allows */
    size_t charged;
};

struct nats_reader {
    struct core_message message;      /* for moving to another core */
    struct core_message started;      /* to core 0, once: all later appends will be sent */
    struct list node;                 /* in its core's readers */
    struct nats_core *home;           /* NULL: in transit */
    const struct broker_topic *topic; /* a reference */
    int32_t partition;
    int64_t offset; /* of the next record to send; -1: start with the next append */
    bool has_started;
    bool is_ending; /* no subscription left, or the partition is deleted */
    bool is_gone; /* the partition is deleted, or another reader may have taken this one's place */
    bool is_locating;
    bool is_watching;
    bool is_waiting;     /* until its core knows the interest of all others */
    bool is_refused;     /* the leader does not let this node read, which has been told */
    uint64_t located_ns; /* since when the next offset is asked for; 0: it is not */
    struct core_timer timer;
    struct broker_partition_state state;
    struct broker_watch watch;
    struct broker_read read;
    struct nats_source source;
    struct nats_opened opened;
    /* core 0's */
    struct list all;
    struct list starting; /* until started, in order of seq */
    uint64_t seq;
    bool is_started;
    bool is_back; /* it ended before core 0 learned that it had started */
    uint8_t key[20];
    size_t subject_size;
    uint8_t subject[BROKER_SUBJECT_VIEW_SIZE_MAX]; /* below the prefix; empty: no view */
};

/* view_reader.c */
/* Sends the reader to its partition's home. */
void nats_view_reader_send(struct nats_core *home, struct nats_reader *reader);
/* Whether a subscription on any core needs its records, as far as this core knows. */
bool nats_view_reader_is_wanted(struct nats_core *home, const struct nats_reader *reader);
/* Ends this core's readers without subscriptions, over several turns if there are many. */
void nats_view_reader_recheck(struct nats_core *home);
void nats_view_reader_recheck_run(struct core *core, struct core_task *task);
/* This core has received the interest of all others. */
void nats_view_reader_listening(struct nats_core *home);
/* view_live.c, core 0: messages of readers. */
void nats_view_live_started(struct core *core, struct core_message *message);
void nats_view_live_returns(struct core *core, struct core_message *message);
/* view_live.c, core 0: the partition's next subscriber gets a new reader. */
void nats_view_live_forget(struct nats_live *live, const struct nats_reader *reader);

enum nats_live_result {
    NATS_LIVE_MORE,   /* more records may follow */
    NATS_LIVE_END,    /* end of the partition */
    NATS_LIVE_PAUSE,  /* receivers are slow, or memory is short */
    NATS_LIVE_NOBODY, /* no subscription left */
};

/* view_send.c: sends the batches in reader->read and advances reader->offset. */
enum nats_live_result nats_view_send_batches(struct nats_core *home, struct nats_reader *reader);
/* Frees the decompressed records. */
void nats_view_send_forget(struct budget *budget, struct nats_reader *reader);
