// The broker on a cluster member: membership, topic events and requests to other coordinators.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

struct broker_stream_config_found;
struct broker_stream_config_retain;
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
/* A stopping node loses sight of the cluster's topics before its clients have gone. It must not
 * report that a topic does not exist, or that nothing stores their messages. */
bool broker_cluster_has_left(const struct core *core);

/* Returns why a cluster member cannot serve topics to the clients of an account now, or NULL. */
const char *broker_cluster_account_error(const struct core *core);

/* Implements cluster_options.log_config. Also works on a member that leads no
 * partitions. */
bool broker_cluster_log_config(struct core *core, const struct cluster_image *image,
                               struct slice topic, struct store_log_config *out);

/* Implements cluster_options.node_setting, for the settings of ignored_config.def. */
const char *broker_cluster_node_setting(void *arg, const char *name);

/* Like broker_topic_listen(), for cluster topics. The listener is also called when this node gains
 * or loses leadership of a partition. It is never called without a cluster. */
void broker_cluster_listen(struct core *core, struct broker_topic_listener *listener);
/* For use inside a listener: true during the initial load of the cluster's metadata, when the
 * reported topic may have existed for a long time. */
bool broker_cluster_is_new(const struct core *core);

/* The controllers do not store the settings nats.stream and nats.subjects. This supplies them for
 * the topics of the cluster's streams. */
struct broker_cluster_streams {
    /* Fills in a zeroed struct. Returns false if the topic is not a stream. */
    bool (*find)(struct broker_cluster_streams *streams, const struct uuid *topic_id,
                 struct broker_stream_config_found *out);
    /* Updates the stream, and ends the call with broker_call_finish(). */
    void (*retain)(struct broker_cluster_streams *streams,
                   struct broker_stream_config_retain *retain);
};
/* Sets the source of these settings, or with NULL removes it. Core 0 only. */
void broker_cluster_streams_set(struct core *core, struct broker_cluster_streams *streams);
/* Publishes a new version of the topic, after the result of find has changed. Core 0 only. */
void broker_cluster_stream_changed(struct core *core, const struct uuid *topic_id);
/* Changes the limits of a cluster's stream. Any core. */
void broker_cluster_stream_retain(struct core *core, struct broker_stream_config_retain *retain);

struct cluster_share;
/* Sends a request to the share coordinator of a share group, which must be another broker; see
 * cluster/shares.h. Cluster members only, on core 0. */
void broker_cluster_share_send(struct core *core, struct cluster_share *share);

struct cluster_append;
/* Sends one batch to a partition that another broker leads; see cluster/appends.h. Cluster members
 * only, on core 0. */
void broker_cluster_append_send(struct core *core, struct cluster_append *append);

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

/* For broker_read.replica: lets a leader read its own log up to the log end offset. */
extern const struct broker_replica broker_cluster_self;
