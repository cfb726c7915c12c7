// What JetStream keeps on core 0: streams, their publishes and consumers, requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/metrics.h"
#include "base/subject_transform.h"
#include "base/tree.h"
#include "broker/keeper.h"
#include "interest/exchange.h"
#include "jetstream/ack_text.h"
#include "jetstream/consumer.h"
#include "jetstream/jetstream.h"
#include "jetstream/record.h"
#include "jetstream/repeats.h"
#include "jetstream/ttl.h"
#include "statelog/statelog.h"

#define JETSTREAM_NS_PER_MS INT64_C(1000000)
#define JETSTREAM_API_LEVEL 5

struct interest;
struct jetstream_outlet;
struct jetstream_checkpoint;

/* An account of clients: its streams are its own. */
struct jetstream_account {
    struct list node;
    struct jetstream *js;
    struct exchange_account limits; /* number and name are below */
    uint32_t number;                /* UINT32_MAX: the configuration does not have it */
    struct slice name;
    struct tree streams;         /* struct jetstream_stream, by name */
    struct exchange_service api; /* $JS.API.> */
    struct exchange_service acks;
    struct exchange_service flow;
    uint64_t sizes[2]; /* of all streams, by enum jetstream_storage */
    uint64_t request_count;
    uint64_t error_count;
    uint8_t text[]; /* name */
};

/* What is known of a maker's permissions: maker.h. Zeros: nothing. */
struct jetstream_maker {
    uint64_t generation; /* of the users who were asked about */
    int64_t until_ms;    /* wall clock: asked again then */
    bool counts;
};

struct jetstream {
    struct jetstream_options options;
    struct core *core;
    struct exchange *exchange;
    struct budget *budget;
    struct list accounts;             /* struct jetstream_account; $G comes first */
    struct jetstream_account *global; /* $G */
    struct core_task account_task;
    uint64_t users_generation; /* another number after each change of accounts and users */
    struct list requests;      /* struct jetstream_request that arrived, in order */
    struct core_task begin_task;
    unsigned begin_left; /* steps before requests are served */
    struct core_task request_task;
    size_t waiting_count; /* requests without an answer */
    struct broker_topic_listener topics;
    struct statelog log; /* records of consumers: memo.c */
    struct map kept;     /* of streams that have not opened yet, by topic id */
    uint64_t damage;     /* fingerprint of the records that cannot be read (damage.h); 0: none */
    struct core_timer load_timer; /* after a temporary error, the records are read again */
    enum err load_err;            /* that error; ERR_OK once they are read */
    size_t holds;                 /* a drain waits for */
    void (*memos_drained)(struct jetstream *js); /* NULL: no drain */
    void (*drained)(void *arg);
    void *drained_arg;
    void (*saved)(struct jetstream *js); /* the last checkpoints are written */
    size_t saves_left;
    struct list restores;  /* of streams: restore.c */
    struct list snapshots; /* snapshot.c */
    struct list windows;   /* read.c */
    struct list orphans;   /* struct jetstream_inlet whose origin does not exist */
    size_t window_count;
    struct map zones;                    /* that schedules have named: zones.h */
    struct text scratch;                 /* of the message that was read last */
    struct jetstream_ack_text ack_text;  /* of the message that was sent last */
    struct jetstream_outlet *ack_outlet; /* that was found last; NULL: none */
    struct build build;                  /* memory for the next batch */
    bool is_ready;                       /* consumers are loaded: requests are served */
    uint64_t sizes[2];                   /* of all streams, by enum jetstream_storage */
    size_t atomic_count;                 /* of all streams */
    size_t fast_count;
    struct metric_counter dropped; /* publishes, for lack of room */
};

/* A request of a client, until it is answered. */
struct jetstream_request {
    struct list node;
    struct jetstream *js;
    struct jetstream_account *account;
    struct buf *buf; /* a reference; the slices lie in it */
    struct slice subject;
    struct slice reply;
    struct slice header;
    struct slice body;
    struct slice client;  /* JSON about it; null: not known */
    struct slice mandate; /* broker/mandate.h: its right to lasting work; null: any */
    const char *type;     /* of the response; empty: not JSON */
    bool is_counted;
    bool asks_too_much;                /* the client wants a newer server */
    struct jetstream_direct *direct;   /* of a DIRECT.GET with several answers */
    struct jetstream_restore *restore; /* that waits for its topic */
    struct jetstream_purge *purge;     /* that has begun */
    struct jetstream_listing *listing; /* of subjects, that has begun */
    struct slice made;                 /* name of the consumer that it has made */
    bool is_silent;                    /* no answer is better than an error */
    bool is_restored;                  /* STREAM.CREATE: only reports a restored stream */
    bool is_settled;                   /* jetstream_limits_settle() has ended, */
    enum err settle_err;               /* with this result */
    bool is_done;                      /* what it asks for is made; the answer is due */
    struct text out;                   /* the response */
    struct arena arena;
};

enum jetstream_stage {
    JETSTREAM_STAGE_COLD,    /* the log has not been read yet */
    JETSTREAM_STAGE_LOADING, /* it is being read */
    JETSTREAM_STAGE_STALE,   /* its log has lost messages: it waits to be read again */
    JETSTREAM_STAGE_OPEN,
    JETSTREAM_STAGE_BROKEN, /* it cannot be read; tried again later */
    JETSTREAM_STAGE_CLOSED,
};

/* Who waits for a message that must be read first: read.h. */
struct jetstream_wait {
    void (*ready)(struct jetstream_wait *wait); /* ask again; never called inside a call */
    struct list node; /* list_init() it first; list_remove() cancels the wait */
};

/* Last values of a stream that counts. */
struct jetstream_counters {
    struct map by_subject;
    struct list used; /* the one used last comes first */
    size_t size;      /* bytes */
    struct jetstream_wait wait;
};

/* Message schedules of a stream: schedules.h. */
struct jetstream_schedules {
    struct map by_subject; /* struct schedule */
    struct map by_seq;
    struct tree due;
    struct core_timer timer;
    struct jetstream_wait wait;
};

/* A message that was published on a subject of the stream. */
struct jetstream_publish {
    struct buf_range payload;
    uint32_t header_size;
    bool has_ref; /* of payload.buf; else a later message of the inbox has it */
    struct slice subject;
    struct slice reply;
    bool is_own;                  /* of the server, not of a client */
    bool is_denied;               /* who publishes may not write to the stream */
    struct exchange_trace *trace; /* NULL: none */
};

/* Messages that went from the index and are still in the log. */
struct jetstream_sweep {
    struct core_timer timer; /* the log hears of them soon */
    int64_t *holes;          /* offsets */
    size_t count;
    size_t capacity;
    size_t flushes;                 /* on their way to the log */
    struct jetstream_flush *newest; /* of them; a new one ends behind it. NULL: none */
    uint64_t trimmed_seq;           /* the log has heard of all below */
};

/* The search for messages that nobody needs: release.h. */
struct jetstream_release {
    struct core_task task;
    uint64_t seq;      /* where it goes on */
    uint64_t gate;     /* until it is there, requests and consumers wait; 0: they need not */
    uint64_t held_seq; /* the last one of a backup without consumers; 0: none */
};

/* A subject of a stream. */
struct jetstream_subject_service {
    struct exchange_service service;
    struct jetstream_stream *stream;
};

struct jetstream_stream {
    struct tree_node node;
    struct slice name;
    struct jetstream *js;
    struct jetstream_account *account;
    uint64_t size; /* what the account's sizes count of it */
    unsigned refs;
    int64_t created_ns;
    const struct broker_topic *topic; /* a reference */
    struct jetstream_stream_config *config;
    struct jetstream_place place;
    struct subject_transform transform; /* has_transform */
    bool has_transform;
    struct subject_transform republish; /* has_republish */
    bool has_republish;
    struct list copies;           /* that are republished once their messages are durable */
    bool republishes_nothing;     /* who made the stream may not */
    struct jetstream_maker maker; /* of config */
    uint8_t prefix[256 + 8];      /* of place */
    struct jetstream_subject_service *subjects;
    size_t subject_count;

    struct broker_keeper keeper;
    struct broker_keeper_set keeping;
    struct core_timer keep_timer;
    struct core_timer reopen_timer;
    uint64_t stale_ns;    /* when a write failed last; 0: never */
    unsigned stale_count; /* writes that failed in close succession */
    bool is_kept;         /* the partition has the keeper */
    bool is_deleted;      /* the topic is being deleted */
    bool is_new;          /* created after the start: none of its records can have been lost */
    bool is_suspended;    /* retention by consumers removes nothing: damage.h */
    uint64_t damage;      /* fingerprint of its consumers that cannot be restored */
    unsigned failures;    /* attempts in a row that could not read the log */
    enum err failure;     /* of the last one */
    enum jetstream_stage stage;
    struct jetstream_load *load; /* while it is loading */
    struct jetstream_index *index;
    int64_t applied;                         /* max_msgs_per_subject that all subjects keep */
    struct jetstream_checkpoint *checkpoint; /* NULL: none yet */
    uint64_t checkpoint_at;                  /* next_seq from which one may be due */
    struct jetstream_repeats repeats;        /* message ids */
    struct core_timer ids_timer;             /* expires them while no messages arrive */
    struct budget_overhead overhead;         /* the stream and its configuration */
    uint64_t next_seq;                       /* of the next message */
    uint64_t durable_seq;                    /* all up to this one are on disk */
    struct list waiting;                     /* struct jetstream_request, until it is open */
    struct list early; /* struct jetstream_wait for messages that are not durable */

    struct jetstream_publish *inbox;
    size_t inbox_count;
    size_t inbox_capacity;
    size_t inbox_size;   /* bytes of payload */
    struct list atomics; /* struct jetstream_atomic: batches that are not committed */
    size_t atomic_count;
    struct map fasts; /* struct jetstream_fast, by id */
    struct jetstream_counters counters;
    unsigned appends_out;
    size_t out_size; /* bytes of messages that are not durable yet */
    struct core_task publish_task;

    struct jetstream_sweep sweep;
    struct jetstream_release release;
    struct list prunes; /* that have begun: prune.h */
    struct core_task prune_task;
    struct jetstream_ttl ttl;
    struct jetstream_schedules schedules;
    struct map special;       /* sequence << 2 | enum jetstream_special, by sequence */
    struct core_timer expiry; /* of the oldest message, or the next one with a time to live */
    int64_t expiry_ms;        /* wall clock: when expiry is due, while it is set */

    struct tree outlets;
    struct list hungry;         /* of outlets that wait for messages */
    uint64_t told_seq;          /* they have heard of all up to this one */
    struct interest *concerns;  /* concern.h; NULL: few consumers */
    struct list inlets;         /* struct jetstream_inlet: mirror or sources */
    struct list followers;      /* inlets of other streams, which copy this one */
    struct list bookmarks;      /* struct jetstream_bookmark: positions in sources */
    uint64_t bookmarks_seq;     /* of this stream: the last run's record knows all up to it */
    uint64_t bookmarks_version; /* of what is in memory, */
    uint64_t bookmarks_stored;  /* and of the newest durable record */
};

static inline int64_t jetstream_state_now_ns(const struct jetstream *js)
{
    return core_wall_ms(js->core) * JETSTREAM_NS_PER_MS;
}
