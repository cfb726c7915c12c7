// Topics as Kafka clients see them: at a member of a cluster the cluster's, else this node's own.
// SPDX-License-Identifier: Apache-2.0
//
// Coordinators of groups and transactions look at topics through these functions alone. Of a
// cluster's topic a partition is there when this node leads it, else it is NULL.
#pragma once

#include "broker/broker.h"

struct cluster;
struct cluster_image;
struct cluster_work;

/* Before the reactor runs: this node holds partitions of the cluster. */
void broker_cluster_join(struct broker *broker, struct cluster *cluster,
                         const struct cluster_work *work);
bool broker_cluster_is_on(const struct core *core);
/* Whether the topics of the cluster are known, or there is none: after a start it takes a moment.
 */
bool broker_cluster_is_known(const struct core *core);

/* cluster_options.log_config; arg is the broker. Also works at a member that leads nothing. */
bool broker_cluster_log_config(void *arg, const struct cluster_image *image, struct slice topic,
                               struct store_log_config *out);

/* As broker_topic_find() and its like. */
const struct broker_topic *broker_cluster_topic(struct core *core, struct slice name);
const struct broker_topic *broker_cluster_topic_with_id(struct core *core, const struct uuid *id);
const struct broker_topic *broker_cluster_topic_after(struct core *core, struct slice name);
/* As broker_topic_listen(), for the topics of a cluster: also called when this node leads other
 * partitions of one than before. Without a cluster it is never called. */
void broker_cluster_listen(struct core *core, struct broker_topic_listener *listener);
/* For a listener, while it is called: this node has only now come to know the cluster, and the
 * topic may be an old one. */
bool broker_cluster_is_new(const struct core *core);

/* --- For clients who do not ask the leader themselves --- */
/* As broker_append(), by whoever leads the partition, and done when all replicas in sync have the
 * batch, which is not compressed. Of what one core sends to a partition the order is kept. err
 * also: OFFLINE (no replica leads), LIMIT (too few in sync). With TIMEOUT and MOVED it may be
 * written. */
void broker_cluster_append(struct core *core, const struct broker_topic *topic, int32_t partition,
                           struct broker_append *append);
/* As broker_read() with read_committed, of a partition of a cluster that another broker leads; on
 * core 0. Waits there for a moment when nothing is new. err also: MOVED, it can be tried again;
 * ACCESS, this node may not read the topic. */
void broker_cluster_read(struct core *core, const struct broker_topic *topic, int32_t partition,
                         struct broker_read *read);
/* Finds the high watermark of such a partition, and nothing else of its state; errors likewise. */
void broker_cluster_state(struct core *core, const struct broker_topic *topic, int32_t partition,
                          struct broker_partition_state *call);

/* --- For the coordinator of transactions, on core 0 --- */
/* As broker_producer_id_get(): at a member of a cluster the controllers give out the ids. */
void broker_cluster_producer_id_get(struct core *core, struct broker_producer_id *call);
/* As broker_marker_write(), by whoever leads the partition. name stays valid until done. Errors
 * beside FENCED, COORDINATOR_FENCED and NOT_FOUND (there is no such partition): try again. */
void broker_cluster_marker_write(struct core *core, struct slice name, int32_t partition,
                                 struct broker_marker *marker);

struct cluster_share;
/* At a member of a cluster, on core 0: asks the broker that coordinates the state of a share group;
 * cluster/shares.h. This node is not asked. */
void broker_cluster_share_ask(struct core *core, struct cluster_share *share);

struct cluster_groups;
/* Finds the groups that other brokers of a cluster coordinate, on core 0; cluster/groups.h. False,
 * and nothing is done: there is no cluster. */
bool broker_cluster_groups_ask(struct core *core, struct cluster_groups *groups);
struct cluster_commit;
/* At a member of a cluster, on core 0: moves a group that another broker coordinates;
 * cluster/commits.h. The caller's rights have been checked. */
void broker_cluster_commit(struct core *core, struct cluster_commit *commit);

/* What the cluster has set for a group. Nothing without a cluster, and on other cores than 0. */
void broker_cluster_group_settings(const struct core *core, struct slice group_id,
                                   void (*found)(void *arg, struct slice name, struct slice value),
                                   void *arg);

struct broker_caller;
/* As broker_topic_create(): at a member of a cluster a controller makes the topic in the name of
 * caller, who may be NULL; its principal stays until done. ERR_OK also if it has taken too long for
 * this node to hear of the topic. */
void broker_cluster_topic_create(struct core *core, struct broker_topic_create *create,
                                 const struct broker_caller *caller);

/* As broker_topic_delete(): at a member of a cluster a controller deletes the topic, if it is the
 * cluster's, in the name of caller, whose principal stays until done. err also: TIMEOUT, it may be
 * deleted. ERR_OK also if it has taken too long for this node to hear of it. */
void broker_cluster_topic_delete(struct core *core, struct broker_topic_delete *delete,
                                 const struct broker_caller *caller);

/* For broker_read.replica: a leader reads its own log up to its end. */
extern const struct broker_replica broker_cluster_self;
