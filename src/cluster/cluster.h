// The face of the room: this node as a broker under Apache Kafka's controllers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"
#include "cluster/membership.h"

struct cluster; /* lives on core 0 */
struct cluster_image;
struct cluster_leads_ops;
struct cluster_replicas;

/* How many partitions and replicas one of Kafka's own topics begins with, when this node is the
 * first one that needs it. */
struct cluster_internal_topic {
    int32_t partitions;
    int16_t replicas;
    int16_t in_sync_min; /* 0: the cluster's */
    bool is_kept_whole;  /* no record replaces an older one of its key: its coordinator trims it */
};

struct cluster_options {
    struct reactor *reactor;
    const char *data_dir;
    int32_t node_id;
    const char *cluster_id; /* which cluster it must be; NULL: the data folder's, or any */
    const char *rack;       /* NULL: none */
    const struct cluster_address *controllers; /* some of them, at least one */
    size_t controller_count;
    const struct cluster_endpoint *endpoints;
    size_t endpoint_count;
    struct cluster_internal_topic offsets_topic;
    struct cluster_internal_topic transactions_topic;
    struct cluster_internal_topic shares_topic;
    struct cluster_replicas *replicas; /* cluster/replicas.h; lives longer than the cluster */
    const char *between;               /* the listener by which brokers reach each other */
    /* One reference of each, also on failure; NULL: bytes are plain. */
    struct security_tls *take_controller_tls;
    struct security_tls *take_between_tls;
    const struct cluster_login *controller_login; /* NULL: none */
    const struct cluster_login *between_login;
    /* cluster/leads.h: who serves partitions that this node leads. NULL: it leads none, and fences
     * itself when it has copies. */
    const struct cluster_leads_ops *leads;
    void *leads_arg;
    /* Called when the metadata is there, and after each change of its ACLs. False: again, soon. */
    bool (*adopt_acls)(void *arg, const struct cluster_image *image);
    void *adopt_arg;
    /* The same for client quotas. NULL: they are not enforced. */
    bool (*adopt_quotas)(struct core *core, const struct cluster_image *image);
    /* The effective settings of a topic's logs: the topic's own, then this broker's, then those of
     * all brokers, then the file's. Runs on core 0. Returns false if memory runs out. */
    bool (*log_config)(void *arg, const struct cluster_image *image, struct slice topic,
                       struct store_log_config *out);
    void *log_config_arg;
    int32_t in_sync_min;   /* min.insync.replicas of the file; 0: not set */
    uint64_t lag_ms;       /* replica.lag.time.max.ms */
    uint64_t session_ms;   /* broker.session.timeout.ms of the controllers */
    unsigned heartbeat_ms; /* broker.heartbeat.interval.ms; 0: Kafka's default */
    bool stays_fenced;     /* no client and no broker is sent here */
    bool is_cordoned;      /* replicas come here only when an administrator assigns them */
};

/* Before reactor_run(); options' texts and arrays live as long as the cluster. Errors come with
 * words: the data folder is another node's or another cluster's. */
NODISCARD enum err cluster_open(const struct cluster_options *options, struct cluster **out,
                                struct diag *diag);
/* Core 0: leaves in order, then closes all connections; done is called once, later. */
void cluster_leave(struct cluster *cluster, void (*done)(void *arg), void *arg);
void cluster_close(struct cluster *cluster); /* NULL is allowed */
/* What this node knows of the metadata log, and how it reads it. */
struct cluster_quorum_state {
    int32_t leader_id; /* -1: unknown */
    int32_t epoch;
    int64_t offset; /* behind the last record that is known to be committed */
    struct cluster_traffic traffic;
};
/* Core 0. */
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
struct cluster_wanted;

/* What coordinators and NATS clients on this node ask of the cluster, on core 0. Whoever is handed
 * these functions works without a cluster, too. */
struct cluster_work {
    /* The metadata, valid until it changes; NULL: not known. */
    const struct cluster_image *(*metadata)(const struct cluster *cluster);
    void (*write_marker)(struct cluster *cluster, struct cluster_marker *marker);
    void (*get_producer_id)(struct cluster *cluster, struct cluster_producer_id *asked);
    void (*create_topic)(struct cluster *cluster, struct cluster_wanted *wanted);
    void (*delete_topic)(struct cluster *cluster, struct cluster_removal *removal);
    void (*append)(struct cluster *cluster, struct cluster_append *append);
    void (*read)(struct cluster *cluster, struct cluster_read *read);
    void (*ask_size)(struct cluster *cluster, struct cluster_size *size);
    void (*ask_groups)(struct cluster *cluster, struct cluster_groups *groups);
    void (*commit)(struct cluster *cluster, struct cluster_commit *commit);
    void (*ask_share)(struct cluster *cluster, struct cluster_share *share);
};
extern const struct cluster_work cluster_work;

/* The options' own. */
struct cluster_replicas *cluster_replicas_of(const struct cluster *cluster);

/* Core 0: calls fn for each replica of this node with damage at offsets first to next - 1. The
 * range may be empty. */
typedef void (*cluster_damage_fn)(void *arg, struct slice topic, uint32_t partition, int64_t first,
                                  int64_t next);
void cluster_report_damage(const struct cluster *cluster, cluster_damage_fn fn, void *arg);
/* Core 0: appends a JSON object: this node's state, the brokers; with_topics: topics, too. */
void cluster_report(const struct cluster *cluster, bool with_topics, struct text *out);
