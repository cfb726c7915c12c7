// Topics as Kafka clients see them: the cluster's on a cluster member, otherwise the local ones.
// SPDX-License-Identifier: Apache-2.0
//
// The group and transaction coordinators look up topics only through these functions. In a cluster
// topic, a partition is NULL unless this node leads it.
#pragma once

#include "broker/broker.h"

struct cluster;
struct cluster_image;
struct cluster_ops;

/* Lets this node host partitions of the cluster. Call before the reactor runs. */
void broker_cluster_join(struct broker *broker, struct cluster *cluster,
                         const struct cluster_ops *work);
bool broker_cluster_is_on(const struct core *core);
/* Whether the cluster's topics have been loaded, which takes a moment after startup. Always true
 * without a cluster. */
bool broker_cluster_is_known(const struct core *core);

/* Implements cluster_options.log_config; arg is the broker. Also works on a member that leads no
 * partitions. */
bool broker_cluster_log_config(void *arg, const struct cluster_image *image, struct slice topic,
                               struct store_log_config *out);

/* Like broker_topic_listen(), for cluster topics. The listener is also called when this node gains
 * or loses leadership of a partition. It is never called without a cluster. */
void broker_cluster_listen(struct core *core, struct broker_topic_listener *listener);
/* For use inside a listener: true during the initial load of the cluster's metadata, when the
 * reported topic may have existed for a long time. */
bool broker_cluster_is_new(const struct core *core);

/* --- For clients that do not contact the leader directly --- */
/* Like broker_append(), but routed to the partition's leader; completes when all in-sync replicas
 * have the batch. The batch must be uncompressed. Appends from one core to one partition keep their
 * order. Additional errors: OFFLINE (no leader), LIMIT (too few in-sync replicas). After TIMEOUT or
 * MOVED the batch may have been written. */
void broker_cluster_append(struct core *core, const struct broker_topic *topic, int32_t partition,
                           struct broker_append *append);
/* Like broker_read() with read_committed, for a partition that another broker leads. Core 0 only.
 * The leader waits briefly if it has no new records. Additional errors: MOVED (retriable), ACCESS
 * (this node may not read the topic). */
void broker_cluster_read(struct core *core, const struct broker_topic *topic, int32_t partition,
                         struct broker_read *read);
/* Fetches only the high watermark of such a partition. Errors as for broker_cluster_read(). */
void broker_cluster_state(struct core *core, const struct broker_topic *topic, int32_t partition,
                          struct broker_partition_state *call);

/* --- For the transaction coordinator, on core 0 --- */
/* Like broker_producer_id_get(). On a cluster member the controllers allocate the ids. */
void broker_cluster_producer_id_get(struct core *core, struct broker_producer_id *call);
/* Like broker_marker_write(), but routed to the partition's leader. name must stay valid until
 * done. All errors except FENCED, COORDINATOR_FENCED and NOT_FOUND (no such partition) are
 * retriable. */
void broker_cluster_marker_write(struct core *core, struct slice name, int32_t partition,
                                 struct broker_marker *marker);

struct cluster_share;
/* Sends a request to the share coordinator of a share group, which must be another broker; see
 * cluster/shares.h. Cluster members only, on core 0. */
void broker_cluster_share_send(struct core *core, struct cluster_share *share);

struct cluster_groups;
/* Lists the groups that other brokers coordinate; see cluster/groups.h. Core 0 only. Without a
 * cluster it does nothing and returns false. */
bool broker_cluster_groups_list(struct core *core, struct cluster_groups *groups);
struct cluster_commit;
/* Commits offsets for a group that another broker coordinates; see cluster/commits.h. The caller
 * must already be authorized. Cluster members only, on core 0. */
void broker_cluster_commit(struct core *core, struct cluster_commit *commit);

/* Calls found for each setting of the group in the cluster's metadata. Does nothing without a
 * cluster, or on a core other than 0. */
void broker_cluster_group_settings(const struct core *core, struct slice group_id,
                                   void (*found)(void *arg, struct slice name, struct slice value),
                                   void *arg);

struct broker_caller;
/* Like broker_topic_create(). On a cluster member the controller creates the topic on behalf of
 * caller, which may be NULL; its principal must stay valid until done. The result is ERR_OK even if
 * the wait for the topic to appear in this node's metadata times out. */
void broker_cluster_topic_create(struct core *core, struct broker_topic_create *create,
                                 const struct broker_caller *caller);

/* Like broker_topic_delete(). A cluster topic is deleted by the controller on behalf of caller,
 * whose principal must stay valid until done. Additional error: TIMEOUT (the topic may have been
 * deleted). The result is ERR_OK even if the wait for this node's metadata times out. */
void broker_cluster_topic_delete(struct core *core, struct broker_topic_delete *delete,
                                 const struct broker_caller *caller);

/* For broker_read.replica: lets a leader read its own log up to the log end offset. */
extern const struct broker_replica broker_cluster_self;
