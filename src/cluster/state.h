// The state of struct cluster; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/appends.h"
#include "cluster/cluster.h"
#include "cluster/commits.h"
#include "cluster/control/identity.h"
#include "cluster/coordinators.h"
#include "cluster/create.h"
#include "cluster/groups.h"
#include "cluster/markers.h"
#include "cluster/producer_ids.h"
#include "cluster/reads.h"
#include "cluster/remove.h"
#include "cluster/replication/leaders.h"
#include "cluster/replication/replication.h"
#include "cluster/replication/strays.h"
#include "cluster/replication/throttle.h"
#include "cluster/shares.h"
#include "cluster/sizes.h"
#include "lib/wire/kafka_describe_cluster.h"

struct cluster {
    struct cluster_options options;
    struct core *core;
    struct cluster_identity identity;
    struct uuid incarnation; /* constant, so that any core may read it */
    struct cluster_quorum quorum;
    struct cluster_observer *observer; /* every component is NULL after leaving */
    struct cluster_lifecycle *lifecycle;
    struct cluster_client *client; /* sends requests to other brokers only if this node can lead */
    struct cluster_channel *channel;         /* for discovering the cluster id; then NULL */
    struct cluster_replication *replication; /* stopped, but not NULL, after leaving */
    struct core_timer recheck;
    struct cluster_strays *strays;
    struct cluster_voters *voters; /* NULL unless Leat runs the controllers */
    struct cluster_throttles throttles;
    struct list rpcs;       /* cluster/rpc.c: requests in progress */
    uint64_t here_changes;  /* cluster_image_here_changes() at the last update of the replicas */
    uint64_t topic_changes; /* cluster_image_topic_changes() at that update */
    const struct cluster_image *image_adopted; /* the image whose ACLs are applied */
    uint64_t acl_changes;                      /* ACL change count of that image */
    uint64_t quota_changes;   /* cluster_image_quota_changes() of the applied quotas */
    uint64_t user_changes;    /* likewise for users and tokens */
    uint64_t default_changes; /* likewise for the cluster-wide settings, plus 1 */
    struct list listeners;    /* struct cluster_listener */
    struct map creations;     /* cluster/create.c: topic creations in progress, by name */
    struct list expected;     /* cluster/create.c: recent automatic creations, oldest first */
    struct map expected_by_name;
    struct core_timer expected_timer;
    struct list descriptions; /* cluster/configs.c: calls that wait for their timer */
    uint64_t features;        /* their levels, as the broker last saw them */
    cluster_create_holder_fn creation_holder;         /* may be NULL */
    cluster_create_partitions_fn creation_partitions; /* may be NULL */
    int16_t creation_replicas;                        /* 0: the controller's default */
    struct diag creation_error; /* error of the last creation; empty on success */
    struct cluster_producer_ids producer_ids;
    struct kafka_describe_cluster_request request;
    struct core_task task; /* starts the cluster */
    struct core_timer timer;
    struct writing *writing; /* the pending write of the identity, or NULL */
    struct core_task leaving;
    void (*done)(void *arg);
    void *done_arg;
    struct diag why;
    struct diag halt; /* why the observer has stopped reading the metadata; otherwise empty */
    void (*on_halt)(void *arg, const char *why); /* cluster/verdict.h; may be NULL */
    void *halt_arg;
    unsigned errors_logged; /* bit set of the errors already logged */
    bool can_lead;          /* the node is configured to lead partitions, and has not left */
    bool is_observing;
    bool is_unconfirmed;   /* no controller has accepted the configured cluster id yet */
    bool is_cordon_logged; /* the warning that the controllers ignore the cordon was logged */
    bool is_leaving;
    bool is_closed;   /* the reactor has stopped, so pending requests get no result */
    bool lacks_acls;  /* the cluster's newest ACLs have not been applied */
    bool has_failed;  /* a log that this node led has failed */
    bool is_fencing;  /* the lifecycle has been told that the node must be fenced */
    bool is_assigned; /* replicas are assigned to this node */
    bool (*is_node_leaving)(struct core *core, int32_t node); /* cluster/leaving.h; may be NULL */
    /* cluster/names.h; may be NULL */
    struct slice (*name_of)(struct core *core, int32_t node, struct arena *arena);
    char name[16];
    char observer_name[32];
};

/* Returns the metadata image, valid until it changes, or NULL if it is not loaded. */
static inline const struct cluster_image *cluster_state_image(const struct cluster *cluster)
{
    return cluster->observer ? cluster_observer_image(cluster->observer) : NULL;
}
