// The structures of the service: a front on each core, and the links and the host on core 0.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/tracker.h"
#include "cluster/admin.h"
#include "lib/bus/peers.h"
#include "lib/record/build.h"
#include "mqtt/session/session.h"
#include "mqtt/shard/shard.h"

#define MQTT_REPLICAS_MAX 5
#define MQTT_CACHE_LINE   64
#define MQTT_TAKEOVER_MS  1000 /* for which a CONNECT waits for the previous connection */

/* The sessions of one core. */
struct mqtt_session_front {
    struct mqtt_service *service;
    struct core *core;
    struct map sessions; /* by token */
    struct list connecting;
    struct list yielding; /* sessions that read their last packets before a takeover */
    /* Requests: those before done_size are answered, and those before sent_size have left. */
    struct text requests;
    size_t done_size;
    size_t sent_size;
    size_t sifted_size; /* of the requests after they were last rebuilt */
    struct budget_overhead overhead;
    uint64_t generation;    /* of the link; 0 while there is none */
    uint64_t consumed_size; /* of the events that have not been reported */
    uint64_t progress_ns;   /* since when requests have waited without an answer */
    bool has_asked;         /* for a link */
    struct core_task flush;
    struct core_timer timer;
    struct core_timer yield_timer;
    struct core_timer probe_timer;
} __attribute__((aligned(MQTT_CACHE_LINE)));

/* One end of the ordered stream between a node's fronts and the shard. A generation names one
 * unbroken stream to one load of the shard. */
struct mqtt_link {
    struct list node;
    int32_t node_id; /* of the other end; BUS_NODE_NONE for this node */
    uint32_t serial; /* the upper half of its fronts' ids */
    uint32_t core_count;
    uint64_t generation;
    uint64_t sent_count;
    uint64_t received_count;
    uint64_t heard_ns;
};

/* Runs the shard while this node leads the topic. */
struct mqtt_host {
    const struct broker_topic *topic; /* referenced from the first write until the shard is lost */
    struct mqtt_shard *shard;
    bool is_serving;
    bool is_appending;
    bool is_trimming;
    bool is_creating;
    enum err err_last; /* so that a lasting failure is logged once */
    uint64_t retry_ns;
    uint64_t gather_ns;
    uint64_t warned_ns;
    uint64_t lost_count; /* that has been logged */
    struct broker_append append;
    struct broker_trim trim;
    struct broker_tracker tracker;
    struct mqtt_parts *parts; /* the read of parts that is in progress, or NULL */
    struct build build;
    struct core_task run;
    struct core_task read;
    struct core_timer timer;
    struct core_timer repeat;
    struct map limits; /* by the hash of an account's name: its storage limit plus 1 */
    uint64_t limits_ns;
    struct broker_topic_create create;
    struct cluster_admin admin;
    int32_t replicas[MQTT_REPLICAS_MAX];
    struct broker_setting_pair settings[8];
    struct cluster_admin_setting cluster_settings[8];
    char in_sync_min[12];
};

struct mqtt_service {
    struct mqtt_service_options options;
    struct core *core;       /* core 0, to which all but the fronts belong */
    struct bus_peers *peers; /* NULL if the topic is local */
    struct mqtt_session_front *fronts;
    unsigned front_count;
    bool is_used; /* a front has asked for a link */
    bool is_stopping;
    bool is_closed;
    bool is_linked;
    bool has_linked; /* at any time since the start */
    bool has_warned;
    uint64_t down_ns;
    uint64_t beat_ns;
    struct mqtt_link link; /* to the shard */
    struct list links;     /* to the nodes that use this node's shard */
    uint32_t serial;
    struct mqtt_host host;
    struct core_timer timer;
    struct broker_topic_listener topics;
    struct bus_peer_listener routes;
    struct bus_endpoint endpoint;
};

/* Bytes between a front and core 0. Without bytes, it tells a front the link's generation, and asks
 * core 0 for a link. */
struct mqtt_parcel {
    struct core_message message;
    struct mqtt_service *service;
    uint64_t generation;
    unsigned core;
    struct text bytes;
};

/* --- service.c --- */
/* Checks the topic, its leader and the links in the next turn. */
void mqtt_service_wake(struct mqtt_service *service);
/* Until it knows the cluster's streams and bindings, a node would acknowledge their messages and
 * publish wills without storing them, and its ACLs would deny every will. */
bool mqtt_service_knows_streams(const struct mqtt_service *service);

/* --- session.c --- */
void mqtt_session_front_init(struct mqtt_session_front *front, struct mqtt_service *service,
                             struct core *core);
/* Cancels the front's task and timers. */
void mqtt_session_front_stop(struct mqtt_session_front *front);
void mqtt_session_front_deinit(struct mqtt_session_front *front);
/* Handles a parcel on the front's core. */
void mqtt_session_arrive(struct core *core, struct core_message *message);

/* --- link.c --- */
void mqtt_link_open(struct mqtt_service *service);
void mqtt_link_close(struct mqtt_service *service);
/* Handles a parcel on core 0. */
void mqtt_link_arrive(struct core *core, struct core_message *message);
void mqtt_link_send_events(struct mqtt_service *service, uint64_t front, struct text *take_events);
/* Ends the links to this node's shard. */
void mqtt_link_drop_all(struct mqtt_service *service);
/* Follows the leader, sends heartbeats and detects silence. The topic may be NULL. */
void mqtt_link_update(struct mqtt_service *service, const struct broker_topic *topic);

/* --- host.c --- */
void mqtt_host_init(struct mqtt_service *service);
void mqtt_host_deinit(struct mqtt_service *service);
/* Loads or gives up the shard. The topic may be NULL. Returns true if it must be called again. */
bool mqtt_host_update(struct mqtt_service *service, const struct broker_topic *topic);
/* Runs the shard at the end of the turn. */
void mqtt_host_wake(struct mqtt_service *service);
/* Logs a failure, and delays the next attempt. */
void mqtt_host_complain(struct mqtt_service *service, const char *what, enum err err,
                        const char *why);

/* --- parts.c --- */
/* The shard's operation read_parts, whose argument is the service. */
bool mqtt_parts_read(void *arg, const struct mqtt_shard_part *wanted, size_t count);

/* --- create.c --- */
/* Creates the topic, unless that is in progress or must wait. */
void mqtt_create_topic(struct mqtt_service *service);
