// The room's main interface: runs this node as a broker under Apache Kafka's controllers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/lifecycle.h"
#include "cluster/replication/homes.h"
#include "lib/base/text.h"

struct cluster; /* lives on core 0 */
struct cluster_image;
struct cluster_leaders_ops;

/* The settings with which this node creates one of Kafka's internal topics if it does not exist
 * yet. */
struct cluster_internal_topic {
    int32_t partitions;
    int16_t replicas;
    int16_t in_sync_min; /* 0 for the cluster's default */
    bool is_kept_whole;  /* not compacted; its coordinator trims it */
};

struct cluster_options {
    struct reactor *reactor;
    const char *data_dir;
    int32_t node_id;
    /* the id that the cluster must have. If NULL, the id stored in the data directory is used, or
     * else the id that the controllers report. */
    const char *cluster_id;
    const char *rack;   /* may be NULL */
    bool has_side_logs; /* the node runs clustered JetStream */
    const struct cluster_address
        *controllers; /* bootstrap addresses; see cluster_set_controllers() */
    size_t controller_count;
    const struct cluster_endpoint *endpoints;
    size_t endpoint_count;
    struct cluster_internal_topic offsets_topic;
    struct cluster_internal_topic transactions_topic;
    struct cluster_internal_topic shares_topic;
    struct cluster_homes *homes; /* the replicas; they outlive the cluster */
    const char *between;         /* name of the inter-broker listener */
    /* The cluster takes over one reference to each TLS object, even if cluster_open() fails. NULL
     * means plaintext. */
    struct security_tls *take_controller_tls;
    struct security_tls *take_between_tls;
    const struct cluster_login *controller_login; /* NULL: no SASL */
    const struct cluster_login *between_login;
    /* Callbacks that serve the partitions this node leads; see cluster/replication/leaders.h. If
     * NULL, the node leads no partitions and fences itself when it is assigned replicas. */
    const struct cluster_leaders_ops *leaders;
    /* Called when the metadata is loaded and after each ACL change. If it returns false, it is
     * retried soon. */
    bool (*adopt_acls)(void *arg, const struct cluster_image *image);
    void *adopt_arg;
    /* Likewise for client quotas. If NULL, they are not enforced. */
    bool (*adopt_quotas)(struct core *core, const struct cluster_image *image);
    /* Likewise for SCRAM users and delegation tokens. May be NULL. */
    bool (*adopt_users)(struct core *core, const struct cluster_image *image);
    /* Likewise for the cluster-wide broker settings and client metrics subscriptions. May be NULL.
     */
    bool (*adopt_defaults)(struct core *core, const struct cluster_image *image);
    /* Resolves a topic's log settings. Precedence: the topic's own, this broker's, the cluster-wide
     * defaults, the configuration file. Runs on any core, with that core's excerpt of the metadata.
     * Returns false if out of memory. */
    cluster_log_config_fn log_config;
    /* Returns a dynamic setting of this broker alone, which is stored on the node, or NULL. Runs on
     * core 0, with adopt_arg. May be NULL. */
    const char *(*node_setting)(void *arg, const char *name);
    int32_t in_sync_min;   /* min.insync.replicas from the configuration file; 0 if unset */
    uint64_t lag_ms;       /* replica.lag.time.max.ms */
    uint64_t stall_ms;     /* leat.replica.stall.time.max.ms; 0 if unset */
    uint64_t session_ms;   /* broker.session.timeout.ms of the controllers */
    unsigned heartbeat_ms; /* broker.heartbeat.interval.ms; 0 for Kafka's default */
    bool stays_fenced;     /* never unfence, so clients and brokers are not directed here */
    bool is_cordoned;      /* replicas are placed here only by explicit assignment */
};

/* Call before reactor_run(). The strings and arrays in options must outlive the cluster. Fails with
 * a message if the data directory belongs to another node or cluster. */
enum err cluster_open(const struct cluster_options *options, struct cluster **out,
                      struct diag *diag);
/* Core 0: replaces the bootstrap addresses. A cluster that was opened without any starts at the
 * first call, and must then have this id. The arguments must outlive the cluster. */
void cluster_set_controllers(struct cluster *cluster, const char *cluster_id,
                             const struct cluster_address *controllers, size_t count);
/* Core 0: reports why a cluster without controllers has not started. */
void cluster_set_why(struct cluster *cluster, const struct diag *why);
/* Performs a controlled shutdown, then closes all connections. Core 0 only. done is called once,
 * never synchronously. */
void cluster_leave(struct cluster *cluster, void (*done)(void *arg), void *arg);
void cluster_close(struct cluster *cluster); /* accepts NULL */
/* This node's position in the metadata log, and its traffic with the quorum. */
struct cluster_quorum_state {
    int32_t leader_id; /* -1 if unknown */
    int32_t epoch;
    int64_t offset; /* offset after the last record known to be committed */
    struct cluster_traffic traffic;
};
/* Core 0 only. */
void cluster_report_quorum(const struct cluster *cluster, struct cluster_quorum_state *out);

struct cluster_append;
struct cluster_commit;
struct cluster_groups;
struct cluster_marker;
struct cluster_producer_id;
struct cluster_read;
struct cluster_removal;
struct cluster_share;
struct cluster_size;
struct cluster_create_request;

/* Cluster operations for this node's coordinators and NATS clients, on core 0. They are passed as a
 * table, so their users also work without a cluster. */
struct cluster_ops {
    /* Returns the metadata image, valid until it changes, or NULL if it is not loaded. */
    const struct cluster_image *(*metadata)(const struct cluster *cluster);
    void (*write_marker)(struct cluster *cluster, struct cluster_marker *marker);
    void (*get_producer_id)(struct cluster *cluster, struct cluster_producer_id *asked);
    void (*create_topic)(struct cluster *cluster, struct cluster_create_request *wanted);
    void (*delete_topic)(struct cluster *cluster, struct cluster_removal *removal);
    void (*append)(struct cluster *cluster, struct cluster_append *append);
    void (*read)(struct cluster *cluster, struct cluster_read *read);
    void (*get_size)(struct cluster *cluster, struct cluster_size *size);
    void (*list_groups)(struct cluster *cluster, struct cluster_groups *groups);
    void (*commit)(struct cluster *cluster, struct cluster_commit *commit);
    void (*send_share)(struct cluster *cluster, struct cluster_share *share);
};
extern const struct cluster_ops cluster_ops;

/* changed is called on core 0 after the metadata image may have changed. */
struct cluster_listener {
    void (*changed)(struct cluster_listener *listener);
    struct list node; /* list_remove() unsubscribes, also after cluster_close() */
};
void cluster_listen(struct cluster *cluster, struct cluster_listener *listener);

/* Returns cluster_options.homes. Any core. */
struct cluster_homes *cluster_homes_of(const struct cluster *cluster);
/* Applies all metadata again soon, after a failure or a change of this node's own settings. Core 0
 * only. */
void cluster_recheck(struct cluster *cluster);

/* Core 0: calls fn for each replica of this node with damage at offsets first to next - 1. */
typedef void (*cluster_damage_fn)(void *arg, struct slice topic, uint32_t partition, int64_t first,
                                  int64_t next);
void cluster_report_damage(const struct cluster *cluster, cluster_damage_fn fn, void *arg);
/* Reports this node's state and the brokers as a JSON object, optionally with topics. body is null
 * if memory ran out, and valid during the call, which may be synchronous. Core 0 only. */
void cluster_report(const struct cluster *cluster, bool with_topics,
                    void (*done)(void *arg, struct slice body), void *arg);
