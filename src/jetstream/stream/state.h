// JetStream's state on one core: accounts, streams, publishes, consumers and requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/hook.h"
#include "broker/statelog/statelog.h"
#include "jetstream/consumer/ack_subject.h"
#include "jetstream/consumer/consumer.h"
#include "jetstream/index/dedup.h"
#include "jetstream/stream/options.h"
#include "jetstream/stream/record.h"
#include "jetstream/stream/store.h"
#include "lib/base/metrics.h"
#include "lib/base/subject_transform.h"
#include "lib/base/tree.h"
#include "lib/base/units.h"
#include "lib/bus/bus.h"
#include "lib/json/json.h"

#define JETSTREAM_API_LEVEL 5
/* How long an append to a cluster stream waits for the followers. Clients wait 5 s by default. */
#define JETSTREAM_COMMIT_WAIT_NS UINT64_C(4000000000)

struct jetstream_node;
struct jetstream_front;
struct jetstream_question;

/* A NATS account, which has its own streams. */
struct jetstream_account {
    struct list node;
    struct jetstream *js;
    struct bus_account limits; /* its number and name are not used; see the two fields below */
    uint32_t number;           /* UINT32_MAX if the account is not configured */
    struct slice name;
    struct slice ack_scope;    /* "<domain>.<hash>." with has_scoped_acks; otherwise empty */
    struct tree streams;       /* struct jetstream_stream, by name */
    struct subject_set claims; /* their subjects: claims.h */
    size_t unclaimed_count;    /* streams that are missing there for lack of memory */
    struct bus_service api;    /* $JS.API.> */
    struct bus_service acks;
    struct bus_service flow;
    /* The account that has `sizes` and the two counts: this one, or that of core 0 for a stream
     * that has left that core. */
    struct jetstream_account *counted;
    _Atomic uint64_t sizes[2]; /* total bytes of its streams, by enum jetstream_storage */
    bool has_tiers;            /* in a cluster: the limits depend on the number of replicas */
    struct bus_account tiers[BUS_TIER_COUNT];
    /* In a home: the bytes that count towards the limits in the whole cluster, as the meta leader
     * last reported them and with the changes here since. See jetstream_account_slot(). */
    int64_t used[BUS_TIER_COUNT * 2];
    _Atomic uint64_t request_count;
    _Atomic uint64_t error_count;
    uint8_t text[]; /* storage for name and ack_scope */
};

/* The cached authorization of a creator (creator.h). All zeros means that nothing is cached. */
struct jetstream_creator_cache {
    uint64_t generation; /* users_generation at the last check */
    int64_t until_ms;    /* wall-clock time of the next check */
    bool is_authorized;
};

struct jetstream_request;
struct jetstream_stream;

/* The calls from streams up to the API and to restores. jetstream_open() sets them. */
struct jetstream_upcall_ops {
    bool (*api_receive)(struct bus_service *service, struct bus_message *message);
    /* Queues a request for the cluster; see jetstream_api_enqueue(). */
    bool (*api_enqueue)(struct jetstream_account *account, struct bus_message *message,
                        bool is_unavailable);
    /* A front calls this instead of subscribing to the account's API. */
    enum err (*account_enable)(struct jetstream_account *account);
    /* Sends an error response and frees the request. */
    void (*api_refuse)(struct jetstream_request *request,
                       const struct jetstream_api_error *api_error);
    /* Serves a request on the core of its stream, which cannot return to core 0: guests.h. */
    void (*api_lend)(struct jetstream_request *request);
    /* These four are described in jetstream/restore.h. */
    bool (*restore_attach)(struct jetstream_stream *stream);
    int64_t (*restore_first_offset)(const struct jetstream_stream *stream);
    void (*restore_detach)(struct jetstream_stream *stream);
    void (*restore_ready)(struct jetstream_stream *stream);
    /* For a front: consults the directory. */
    const struct jetstream_stream_config *(*cluster_config)(const struct jetstream_account *account,
                                                            struct slice name);
    /* Passes an acknowledgement or a flow control response to the region of its stream. */
    bool (*ack_forward)(const struct jetstream_account *account, bool is_flow,
                        struct bus_message *message);
    /* For a home: writes the member "cluster" of a stream's or a consumer's info. */
    void (*cluster_write)(struct json_writer *w, const struct jetstream_stream *stream,
                          bool is_consumer);
    /* Reading the stored state of consumers has finished with this result. */
    void (*state_loaded)(struct jetstream *js, enum err err);
};

/* The calls from streams and accounts up to jetstream/spread. */
struct jetstream_spread_ops {
    /* The receivers of an account's three services, which subscribe on every core. */
    bool (*receive_api)(struct bus_service *service, struct bus_message *message);
    bool (*receive_ack)(struct bus_service *service, struct bus_message *message);
    bool (*receive_flow)(struct bus_service *service, struct bus_message *message);
    /* Subscribes to the stream's subjects on every core. */
    enum err (*bind)(struct jetstream_stream *stream);
    /* The stream has opened or, if it is a placeholder, is needed on core 0. */
    void (*review)(struct jetstream_stream *stream);
};

enum jetstream_role {
    JETSTREAM_ROLE_SINGLE, /* core 0 of a server without a JetStream cluster */
    JETSTREAM_ROLE_GUESTS, /* another core of that server: the streams that have moved there */
    JETSTREAM_ROLE_FRONT,  /* core 0 of a cluster's node: the API, and the node's local streams */
    JETSTREAM_ROLE_HOME,   /* any core of such a node: the cluster streams of that core */
};

/* The state that only a home has. */
struct jetstream_home {
    struct jetstream_replicas *replicas; /* replica.c */
    int64_t used[2]; /* bytes of all replicas of the node, by enum jetstream_storage */
};

/* The tasks of consumers and sources in the current turn: crowd.h. */
struct jetstream_crowd {
    uint64_t turn_ns;
    unsigned task_count;
    uint64_t until_ns; /* they yield before this time */
};

/* The shared state of a set of streams on one core. The room above embeds it in its own. */
struct jetstream {
    enum jetstream_role role;
    struct jetstream_node *node;   /* shared by a front and its homes: node/node.h */
    struct jetstream_front *front; /* of a front: node/node.h */
    struct jetstream_home home;
    struct jetstream_gateway *gateway; /* gateway/gateway.h; only on core 0, and with gateways */
    struct jetstream_distant *distant; /* distant/distant.h; NULL without gateways */
    struct jetstream_spread *spread;   /* NULL unless streams can move between cores */
    const struct jetstream_spread_ops *spread_ops;
    /* The instance that has the state topic, `sizes` and the counts of batches: this one, or that
     * of core 0 in the role GUESTS. */
    struct jetstream *counted;
    struct jetstream_options options;
    const struct jetstream_upcall_ops *upcalls;
    struct core *core;
    struct bus *bus;
    struct budget *budget;
    bool is_ready;    /* consumers are loaded and requests are served */
    bool is_draining; /* the server is stopping */

    struct list accounts;             /* struct jetstream_account; $G comes first */
    struct jetstream_account *global; /* $G */
    struct core_task account_task;
    uint64_t users_generation; /* incremented when accounts or users change */
    _Atomic uint64_t sizes[2]; /* total stream bytes, by enum jetstream_storage */
    struct list requests;      /* struct jetstream_request, in arrival order */
    struct list unanswered;    /* every request that has not been freed */
    struct core_task request_task;
    struct jetstream_crowd crowd;

    /* The state store: state_store.c. Only local streams use its topic. */
    struct statelog log;
    struct map loaded; /* records of streams that have not opened yet, by topic id */
    uint64_t damage;   /* fingerprint of the unreadable records (damage.h); 0 if none */

    size_t holds;                                 /* pending operations that a drain waits for */
    void (*holds_released)(struct jetstream *js); /* NULL unless draining */
    void (*saved)(struct jetstream *js); /* called when the final checkpoints are written */
    size_t saves_left;
    struct jetstream_windows *windows; /* window.h; NULL before the first read */
    struct list orphans;               /* struct jetstream_source whose origin does not exist */
    struct list externals; /* struct jetstream_source whose origin's account or region can change */
    const struct jetstream_source_ops *feed_ops; /* source.h; NULL unless clustered */
    struct list unread;  /* struct jetstream_stream: loading streams first, then cold streams */
    struct map zones;    /* time zones used by schedules: zones.h */
    struct text scratch; /* backs the message that was read last */
    struct jetstream_ack_subject ack_subject;    /* ack subject of the message sent last */
    struct jetstream_dispatcher *ack_dispatcher; /* target of the last ack, or NULL */
    struct build build;                          /* memory for the next batch */
    _Atomic size_t atomic_count;                 /* open atomic batches of all streams */
    _Atomic size_t fast_count;
    struct metric_counter dropped; /* publishes dropped for lack of room */
};

/* A response that waits until it is linearizable (barrier.h). The owner sets done. */
struct jetstream_barrier_wait {
    void (*done)(struct jetstream_barrier_wait *wait, enum err err);
    struct list node;
    uint64_t seq;
    uint64_t cut;
    uint64_t round;
};

/* An API request, from its arrival until its response. */
struct jetstream_request {
    struct list node;
    struct list unanswered; /* in jetstream.unanswered */
    struct jetstream *js;
    struct jetstream_account *account;
    struct buf *buf; /* a reference; the slices below point into it */
    struct slice subject;
    struct slice reply;
    uint64_t asker; /* see lib/bus/asker.h */
    struct slice header;
    struct slice body;
    struct slice client;      /* client info as JSON; null if unknown */
    struct slice run_as;      /* run-as identity (broker/run_as.h); null if unrestricted */
    struct bus_origin origin; /* of the messages in the response, with the mask that applies */
    const char *type;         /* response type; empty if the response is not JSON */
    uint64_t omitted_seq; /* a get of the next message has skipped the messages up to this one */
    uint64_t reset_seq;   /* CONSUMER.RESET has moved the consumer to this sequence */
    char identity[8];     /* of the stream, for a header of the response; empty if not wanted */
    bool is_counted;
    bool is_cluster;                     /* it is not for the local streams of a cluster member */
    bool is_unavailable;                 /* there is no leader for it */
    bool needs_newer_api;                /* the client requires a newer server */
    struct jetstream_direct *direct;     /* state of a DIRECT.GET with several responses */
    struct jetstream_restore *restore;   /* a restore that waits for its topic */
    struct jetstream_purge *purge;       /* a purge in progress */
    struct jetstream_listing *listing;   /* a subject listing in progress */
    struct jetstream_question *question; /* of a joining node, which gets the response */
    struct jetstream_regional *regional; /* api_gateway.c */
    struct jetstream_roster *roster;     /* roster.c */
    bool is_placed;                      /* another region has sent it here: bus.h */
    bool is_located;                     /* it stays in this region */
    struct slice created;                /* name of the consumer that it created */
    struct slice created_in;             /* the stream of that consumer, if it waits for this */
    bool is_silent;                      /* do not send status 503 (no responders) */
    bool is_restored;                    /* STREAM.CREATE: only reports a restored stream */
    bool is_settled;                     /* jetstream_limits_settle() has finished, */
    enum err settle_err;                 /* with this result */
    bool needs_origins;        /* it adds a mirror or a source, whose origin must stay on core 0 */
    bool is_lent;              /* core 0 has passed it to the core of its stream */
    bool is_checked;           /* STREAM.UPDATE: that core has accepted the configuration, */
    uint64_t checked_seq;      /* when this was the last durable sequence */
    bool is_done;              /* the operation is complete; only respond */
    struct text out;           /* the response */
    struct json_writer writer; /* appends to out */
    struct arena arena;
    struct jetstream_stream
        *stream; /* a reference: the cluster stream that it has entered, or NULL */
    struct jetstream_barrier_wait barrier;
    void (*confirmed)(struct jetstream_request *request); /* jetstream_api_confirm_read() */
    size_t header_size; /* of a response that is not JSON, at the start of out */
};

enum jetstream_stage {
    JETSTREAM_STAGE_COLD,    /* the log has not been read yet */
    JETSTREAM_STAGE_LOADING, /* the log is being read */
    JETSTREAM_STAGE_STALE,   /* the log lost messages and will be read again */
    JETSTREAM_STAGE_OPEN,
    JETSTREAM_STAGE_BROKEN, /* the log cannot be read; retried later */
    JETSTREAM_STAGE_CLOSED,
};

/* A waiter for a message that must be read first (read.h). */
struct jetstream_wait {
    void (*ready)(struct jetstream_wait *wait); /* retry now; never called synchronously */
    struct list node; /* list_init() it first; list_remove() cancels the wait */
};

/* Message schedules of a stream: schedules.h. */
struct jetstream_schedules {
    struct map by_subject; /* struct jetstream_scheduled */
    struct map by_seq;
    struct tree due;
};

/* The calls from the lower rooms of a stream to the higher ones. lifecycle.c sets them. */
struct jetstream_event_ops {
    void (*released)(struct jetstream_stream *stream); /* the last reference is gone */
    /* The consumer is done with the messages of its step, which retention may now remove. */
    void (*finished)(struct jetstream_dispatcher *dispatcher);
    void (*inactive)(struct jetstream_dispatcher *dispatcher); /* the consumer must be deleted */
    void (*copying)(struct jetstream_dispatcher *dispatcher);  /* a consumer for copiers runs */
    /* Replaces expired messages, each the last of its subject, with delete markers. Returns ERR_OK
     * if it has replaced at least one, ERR_AGAIN if it should be called again soon, and another
     * error if the markers are refused for now. */
    enum err (*last_expired)(struct jetstream_stream *stream, const uint64_t *seqs, size_t count);
    void (*pruned)(struct jetstream_stream *stream); /* a long removal has ended */
    /* The memory is full. Returns true if the inbox should wait; it is then resumed. */
    bool (*lacks_memory)(struct jetstream_stream *stream);
};

/* The state that all rooms of a stream share. Each room declares the struct with the rest of its
 * state. */
struct jetstream_stream {
    struct tree_node node;
    struct slice name;
    struct jetstream *js;
    struct jetstream_account *account;
    unsigned refs;
    bool is_listed;      /* in its account's tree; a follower is not */
    bool is_counted;     /* in a home: changes of its size are added to `used` */
    bool is_placeholder; /* it stays cold, and stands for a stream that is on another core */
    bool is_leaving;     /* it starts no background work, so that it can move to another core */
    unsigned pins;       /* long operations that keep it on its core */
    struct jetstream_stream **cached; /* a pointer to it that is cleared when it closes, or NULL */
    uint64_t size;                    /* its share of the account's sizes */
    uint64_t claimed; /* also in those sizes, for accepted messages that are not indexed yet */
    int64_t created_ns;
    const struct broker_topic *topic; /* a reference */

    struct jetstream_stream_config *config;
    struct jetstream_record_context place;
    uint8_t prefix[256 + 8];            /* storage for place.key_prefix */
    struct subject_transform transform; /* valid if has_transform */
    bool has_transform;
    bool is_masked;                         /* a mask covers the stream, */
    uint64_t mask_generation;               /* at this generation of the table of masks */
    struct jetstream_creator_cache creator; /* cached authorization of the stream's creator */
    struct jetstream_claim *claims;         /* in the arena of config; NULL if out of memory */

    enum jetstream_stage stage;
    enum err failure;    /* of the last attempt to read the log */
    bool is_follower;    /* it has an index, which it keeps equal to its leader's */
    bool is_deleted;     /* the topic is being deleted */
    bool is_new;         /* created during this run, so no record of it can be lost */
    bool is_suspended;   /* consumer-based retention is suspended: damage.h */
    uint64_t damage;     /* fingerprint of its consumers that cannot be restored */
    bool is_pruning;     /* a long removal is in progress: prune.h */
    uint64_t gate_seq;   /* unless 0, the retention scan must reach it before the stream serves */
    struct list waiting; /* struct jetstream_request, until the stream is available */

    struct broker_hook_set hook_set; /* has the log's start and end when loading began */
    struct jetstream_index *index;
    struct jetstream_dedup dedup; /* message ids */
    struct jetstream_schedules schedules;
    uint64_t next_seq;      /* sequence of the next message */
    uint64_t durable_seq;   /* messages up to here are durable */
    uint64_t checkpoint_at; /* next_seq at which a checkpoint may be due */
    struct list early;      /* struct jetstream_wait for messages that are not durable */
    unsigned appends_in_flight;
    size_t in_flight_size; /* bytes of messages that are not durable yet */

    const struct jetstream_store_ops *store;
    const struct jetstream_event_ops *events;
    struct jetstream_sources *sources;         /* source/source.h */
    struct jetstream_dispatchers *dispatchers; /* delivery/dispatcher.h */
    struct jetstream_limits *limits;           /* retention/limits.h */
    struct jetstream_publishing *publishing;   /* publish/state.h */
    struct jetstream_checkpoint *checkpoint;   /* checkpoint/checkpoint_state.h; may be NULL */
    struct jetstream_lifecycle *lifecycle;     /* lifecycle/lifecycle.h */
    struct jetstream_replica *replica;         /* replica/replica_state.h; NULL in a local stream */
};

/* Whether the streams belong to a server without a JetStream cluster. */
static inline bool jetstream_state_is_single(const struct jetstream *js)
{
    return js->role == JETSTREAM_ROLE_SINGLE || js->role == JETSTREAM_ROLE_GUESTS;
}

static inline int64_t jetstream_state_now_ns(const struct jetstream *js)
{
    return core_wall_ms(js->core) * NS_PER_MS_SIGNED;
}
