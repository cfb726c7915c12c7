// What the NATS room keeps on each core, and what all cores share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <netinet/in.h>

#include "broker/broker.h"
#include "broker/subject.h"
#include "lib/base/map.h"
#include "lib/base/metrics.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject_set.h"
#include "lib/interest/interest.h"
#include "lib/reactor/conn.h"
#include "lib/security/throttle.h"
#include "lib/security/tls.h"
#include "nats/auth/error.h"
#include "nats/delivery/options.h"

enum nats_limit {
    NATS_ID_SIZE = 56,
    NATS_COPY_MAX = 1024,     /* a payload up to this is copied, a larger one referenced */
    NATS_PARCEL_ENTRIES = 64, /* messages in one parcel */
    NATS_HOPS_MAX = 3,  /* a message to a queue group looks for a member on so many more cores */
    NATS_STALL_MS = 10, /* a producer waits so long for a slow consumer */
    NATS_FULL_PERCENT = 75, /* of the pending bytes, from where producers wait */
};

/* The size of the buffers for what several connections get alike. */
#define NATS_FILL_SIZE SHRINKABLE("nats: shared output buffer", (size_t)65536, 1)
/* A connection with so many parcels in flight waits. */
#define NATS_PARCELS_OUT_MAX  SHRINKABLE("nats: parcels in flight", (size_t)32, 1)
#define NATS_PARCELS_FREE_MAX SHRINKABLE("nats: spare parcels", (size_t)64, 1)

struct nats;
struct nats_core;
struct nats_parcel;
struct nats_announcement;
struct nats_live;
struct nats_bus;
struct nats_callouts;
struct nats_events;
struct nats_trace;
struct nats_routes;
struct nats_peers;
struct nats_loads;
struct nats_route_change;
struct nats_leaves_change;
struct nats_view_core;
struct nats_conn;
struct nats_message;

/* The events that a room of the family reports to a room above it. nats.c fills in the table. */
struct nats_ops {
    /* The core has received the interest of all other cores. */
    void (*interest_complete)(struct nats_core *home);
    /* A subscription that readers of partitions may have served has ended on the core. */
    void (*view_unsubscribed)(struct nats_core *home);
    /* Core 0. The subjects that are bound to the topic have changed. */
    void (*topic_rebound)(struct nats *nats, const struct broker_topic *topic);
    /* Core 0. This node's subscriptions have changed, and it has routes. */
    void (*interest_changed)(struct nats_core *home, const struct nats_route_change *change);
    /* A core that serves leaf nodes. The subscriptions of this node or of a peer have changed. */
    void (*leaf_interest_changed)(struct nats_core *home, const struct nats_leaves_change *change);
    /* Any core of a server with gateways. Returns whether the leaf cluster from which the message
     * has come has members in a queue group of this name. */
    bool (*leaf_has_members)(struct nats_core *home, const struct nats_message *message,
                             struct slice group);
    /* Core 0. Another core has asked for all interest, which includes that of the peers. */
    void (*interest_requested)(struct nats_routes *routes, unsigned core);
    /* The addresses of the peers for clients have changed on the core. */
    void (*urls_changed)(struct nats_core *home);
    /* An account has more connections in the cluster than its limit. Called on every core. */
    void (*limit_exceeded)(struct nats_core *home);
    /* Core 0. The resolver has built a configuration. An error means that it does not apply. */
    enum err (*config_resolved)(struct nats *nats, struct nats_config *config);
};

struct nats_counters {
    struct metric_counter opened;
    struct metric_counter closed[NATS_REASON_COUNT];
    struct metric_counter here; /* connections now */
    struct metric_counter subscriptions;
    struct metric_counter in_messages;
    struct metric_counter in_bytes;
    struct metric_counter out_messages;
    struct metric_counter out_bytes;
    struct metric_counter stalls;  /* producers that waited for slow consumers */
    struct metric_counter dropped; /* messages that nobody got for lack of memory */
};

/* The listener for WebSocket clients; see nats/client/websocket.h. */
struct nats_websocket {
    struct nats_config *config; /* a reference to the first one, whose block `websocket` holds until
                                   the end; NULL: there is no such listener */
    struct websocket *websocket;
    char host[INET6_ADDRSTRLEN];
    uint16_t port;
    bool has_tls;
};

struct nats {
    struct nats_options options;
    const struct nats_ops *ops;
    struct nats_core *cores; /* one a core */
    unsigned core_count;
    unsigned leaf_core_count; /* the first cores serve leaf nodes; 0 without `leafnodes` */
    struct slice view_prefix; /* null: topics are not seen as subjects */
    uint8_t view_prefix_text[BROKER_SUBJECT_PREFIX_SIZE_MAX];
    char id[NATS_ID_SIZE + 1]; /* the public key of secret */
    uint8_t secret[SECURITY_NKEY_BYTES];
    char xkey[NATS_ID_SIZE + 1]; /* the public key of xkey_secret */
    uint8_t xkey_secret[SECURITY_NKEY_BYTES];
    char host[INET6_ADDRSTRLEN];
    uint16_t port;
    char mqtt_host[INET6_ADDRSTRLEN];
    uint16_t mqtt_port; /* 0: there is no such listener */
    char leaf_host[INET6_ADDRSTRLEN];
    uint16_t leaf_port;  /* 0: no leaf connections are accepted */
    unsigned leaf_count; /* core 0: leaf connections */
    int64_t opened_ms;
    int64_t configured_ms; /* core 0 */
    uint64_t opened_ns;
    uint64_t conn_id_last;      /* core 0 */
    struct nats_websocket ws;   /* does not change while connections are there */
    struct map shared_accounts; /* core 0: struct nats_account_shared, by the name of the account */
    uint32_t shared_count;
    _Atomic uint32_t front_stream_count; /* subscriptions of streams that only core 0 has */
    _Atomic uint64_t response_count;     /* that name the server */
    _Atomic bool has_withheld;           /* answers.c has logged a withheld message */
    _Atomic size_t output_size;          /* the memory of all struct nats_output */
    _Atomic size_t output_count;
    _Atomic size_t slow_count;        /* among them */
    _Atomic uint64_t departure_count; /* of connections that change cores */
    _Atomic uint64_t arrival_count;
    _Atomic unsigned survey_count;   /* reports that visit the cores, during which no move begins */
    _Atomic uint64_t unpinned_count; /* logins that resolver_pinned_accounts has refused */

    /* The state of the rooms above, which declare these structs. */
    struct nats_live *live;          /* core 0 */
    struct nats_resolver *resolver;  /* does not change */
    struct nats_routes *routes;      /* NULL without `cluster` and `gateway`; does not change */
    struct nats_routes *gateways;    /* NULL without `gateway`; does not change */
    struct nats_leaves *leaves;      /* NULL without `leafnodes`; does not change */
    struct nats_closed_ring *closed; /* core 0 */
    struct nats_events *events;      /* core 0 */
    struct security_tls *tls;        /* core 0; NULL: none */
    struct nats_callouts *callouts;  /* core 0 */
    struct nats_creators *creators;  /* core 0; NULL: none yet */
    struct nats_lame *lame;          /* core 0; NULL: not */
    struct nats_evict *evict;        /* core 0; NULL without routes */
};

/* What went from and to clients. */
struct nats_traffic {
    uint64_t in_messages;
    uint64_t in_bytes;
    uint64_t out_messages;
    uint64_t out_bytes;
};

/* An account on one core: who subscribes to what there. */
struct nats_account_state {
    struct nats_core *home;
    struct interest *interest;
    struct slice view_prefix; /* null: the account sees no topics as subjects; $G alone does */
    uint32_t account;         /* number of its tenant; 0: $G */
    struct nats_traffic past; /* of its connections that were closed here */
    uint64_t slow_consumers;  /* that were closed here */
};

struct nats_core {
    struct nats *nats;
    struct core *core;
    struct nats_bus *bus;
    struct nats_config *config;
    struct security_throttle throttle;          /* of the logins of clients and routes */
    bool is_guarded;                            /* there is an authorizer: authorizer.h */
    bool shares_replies;                        /* leat.nats.replies is shared */
    struct nats_account_state global;           /* $G */
    struct nats_account_state **account_states; /* the other accounts, by number; NULL: not here */
    uint32_t account_state_count;               /* room in spaces */
    struct interest *view_interest;             /* filters below the view's prefix */
    struct interest *bound_interest;            /* filters that are bound to topics */
    struct subject_set bound_filters;           /* the same, to find overlaps */
    struct list bounds;                         /* struct nats_bound */
    struct broker_topic_listener bound_listener, bound_cluster_listener;
    struct nats_streams *streams; /* streams.h; NULL: there is no authorizer */
    struct nats_view_core *view;  /* nats/view/view_live.h */
    struct list conns;            /* struct nats_conn.node */
    struct list arrivals;         /* struct nats_move: connections that come here */
    struct list leavings;         /* struct nats_move: that go, until they have settled */
    struct list switched;         /* struct nats_move_switched */
    struct map zones;             /* time zones of user JWTs: lib/os/zones.h */
    uint64_t config_serial;       /* of config */
    bool is_lame;
    bool has_queue_rules;     /* there are peers, loads or leaves: queue.h chooses members */
    struct nats_peers *peers; /* peers.h; NULL without a cluster */
    struct nats_loads *loads; /* queue_load.h; NULL unless queue groups are least_loaded */

    struct list outputs; /* struct nats_output */
    struct core_timer output_timer;
    struct map pauses; /* pace.c */
    struct list pause_order;
    struct core_timer pause_timer;
    size_t *parcel_sizes; /* of this core's deliveries that are on their way to each core */

    struct buf *fill; /* text that several connections get */
    uint32_t fill_used;
    uint8_t *head; /* scratch of deliver.c */
    size_t head_capacity;
    struct nats_sub *finished; /* got their last message; removed after the publish */
    struct nats_conn *endings; /* wait for nats_delivery_ops.deliver_end */
    struct slice named_groups; /* by the leaf node or gateway whose message is being published */
    uint64_t spread_serial; /* counts the messages that go to queue groups, if there are leaves */
    bool is_spreading;      /* such a message is being published */

    bool is_listening; /* asked the others for their interest */
    unsigned snapshots_missing;
    bool *listeners; /* cores that want to hear of this one's interest */
    unsigned listener_count;
    struct nats_announcement **announcements; /* for each core, not sent yet */
    struct core_task announce_task;
    /* Only with gateways. It counts the new filters of this core, and every core may read it. */
    _Atomic uint64_t filter_serial;
    uint64_t *filter_serials; /* of each core, as far as its announcements have arrived */
    /* The interest_options.announce of its accounts; may be NULL. */
    void (*announce)(void *arg, struct slice subject, struct slice queue, uint32_t count);

    struct nats_trace *trace; /* of the message being published; NULL: none */

    struct nats_conn *publisher;    /* whose input is being processed; only if has_queue_rules */
    struct nats_parcel *parcel_now; /* its messages are being delivered; NULL: one from here */
    struct nats_parcel **parcels;   /* for each core, being filled */
    unsigned parcels_open;
    struct nats_parcel *parcels_free;
    unsigned parcels_free_count;

    struct map requests;       /* that other accounts may answer; see account_import.c */
    struct list request_order; /* oldest first */

    struct nats_counters counters;
};

static inline struct nats_core *nats_state_of(const struct core *core)
{
    return core_slot_get(core, CORE_SLOT_NATS);
}
