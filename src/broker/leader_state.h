// Cluster partitions that this node leads, and calls sent to other nodes; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/replication.h"
#include "broker/state.h"

struct cluster_image;
struct cluster_replica;

/* A partition that this node leads, as core 0 knows it. */
struct broker_led {
    struct tree_node node;
    struct store_log_key key;
    struct broker_partition *partition; /* a reference */
    struct core_message begun;
    struct core_message ended;
};

struct broker_leader {
    struct broker_replication replication;
    struct list node; /* in broker_core.leaders */
    struct core *core;
    struct broker_led *led;
    struct cluster_replica *replica;
    struct broker_partition *partition;
    struct list waiting;     /* appends above the high watermark, by broker_call.node */
    struct core_timer timer; /* fires when a waiting append times out */
    uint64_t deadline_ns;    /* expiry of timer */
    struct list trims;       /* trims that a live follower has yet to apply, by broker_call.node */
    struct core_timer trim_timer;
    /* These offsets enclose the damage that readers have skipped above the high watermark. */
    int64_t skipped_first;
    int64_t skipped_next;
    /* The partition epoch at which replication.version was last incremented. */
    int32_t partition_epoch;
    /* Of a side log: the calls of broker_stream_confirm(), by broker_call.node. */
    struct list confirming; /* calls that wait for the newest round */
    struct list next_round;
    struct core_timer round_timer;
    bool is_round_announced; /* a follower may know the newest round */
};

/* Whether the lease is valid. If not, the controllers may have elected another leader. */
bool broker_leader_has_lease(const struct broker_leader *leader);
/* Returns the offset below which followers may fetch. */
int64_t broker_leader_offered(const struct broker_leader *leader);
/* Whether a failed write has removed records that followers may have. The next leader may still
 * commit them. */
bool broker_leader_has_lost_records(const struct broker_leader *leader);
/* True until the high watermark reaches the start of this leader epoch. Until then it may be below
 * offsets that the previous leader has served. */
bool broker_leader_is_behind(const struct broker_leader *leader);
/* Returns the log of a closed, idle partition to the cluster. is_stopped: the reactor has
 * stopped. */
void broker_leader_return(struct broker_partition *partition, bool is_stopped);
/* Call after the reactor has stopped. */
void broker_leader_close(struct core *core);

/* --- led.c: core 0's list of the partitions that any core leads --- */
void broker_led_init(struct broker *broker);
/* Call on the home core when the leadership of the partition begins, and when it ends. The caller
 * allocates the entry with malloc(). */
void broker_led_begin(struct core *core, struct broker_led *led,
                      struct broker_partition *partition);
void broker_led_end(struct core *core, struct broker_led *take_led);
/* Core 0: gives a new topic version its partitions and its side log, as far as they are led. */
void broker_led_fill(const struct broker *broker, const struct broker_topic *topic);
/* Call after the reactor has stopped. */
void broker_led_close(struct broker *broker);

/* --- rounds.c: read rounds; leader is that of a side log --- */
void broker_rounds_init(struct broker_leader *leader);
void broker_rounds_join(struct broker_leader *leader, struct broker_call *call);
/* Call when a follower has fetched or the ISR has changed. */
void broker_rounds_check(struct broker_leader *leader);
void broker_rounds_fail(struct broker_leader *leader, enum err err);

/* --- followed.c --- */
/* Lends a follower's log to a partition that only reads and deletes. Returns NULL if out of
 * memory. broker_partition_close() gives it back. */
struct broker_partition *broker_followed_open(struct core *core, struct cluster_replica *replica);
/* Returns a reference to the partition through which consumers read the follower's log, or NULL if
 * they cannot now. */
struct broker_partition *broker_followed_share(struct core *core, struct cluster_replica *replica);
/* Closes those partitions. Call after the reactor has stopped. */
void broker_followed_close(struct core *core);
/* Like broker_leader_return(). */
void broker_followed_return(struct broker_partition *partition, bool is_stopped);

/* --- stream.c --- */
/* Ends the stream's term, if it has one, because this node no longer leads it. */
void broker_stream_deposed(struct core *core, const struct uuid *topic_id);
/* Call after the reactor has stopped. */
void broker_stream_close(struct core *core);

/* --- cluster.c --- */
/* Records that this node has gained or lost leadership of a partition of the topic.
 * broker_cluster_update() applies the change later. */
void broker_cluster_leader_changed(struct broker *broker, const struct uuid *topic_id);
/* Implements the `updated` callback of struct cluster_leaders_ops. */
bool broker_cluster_update(struct core *core, const struct cluster_image *image);
/* Schedules an update of the cluster's topics after this node's own settings have changed. */
void broker_cluster_settings_changed(struct broker *broker);
/* Call after the reactor has stopped. */
void broker_cluster_close(struct broker *broker);

/* --- cluster_settings.c --- */
/* Updates the defaults. Returns false if out of memory. */
NODISCARD bool broker_cluster_settings_update(struct core *core, struct cluster_defaults *defaults,
                                              const struct cluster_image *image);
/* Returns a reference to a topic's effective settings, or NULL if out of memory. Call
 * broker_cluster_settings_update() first. Appends the names of ignored settings to ignored, which
 * may be NULL. */
struct topic_settings *broker_cluster_settings_of(const struct cluster_defaults *defaults,
                                                  const struct cluster_image *image,
                                                  struct slice name, struct text *ignored);
void broker_cluster_settings_close(struct cluster_defaults *defaults);

/* --- cluster_read.c --- */
struct cluster_read;
/* Moves the records of another broker's response into read. On an error they are dropped. */
enum err broker_cluster_read_take(struct core *core, struct cluster_read *remote,
                                  struct broker_read *read);
/* Marks read as refused if the other broker has stopped it at damage (loss.h). */
void broker_cluster_read_refusal(struct core *core, const struct cluster_read *remote,
                                 struct broker_read *read);

/* --- cluster_requests.c: the remote halves of calls in broker.h --- */
void broker_cluster_producer_id_get(struct core *core, struct broker_producer_id *call);
void broker_cluster_marker_write(struct core *core, const struct broker_topic *topic,
                                 int32_t partition, struct broker_marker *marker);
void broker_cluster_topic_create(struct core *core, struct broker_topic_create *create);
void broker_cluster_topic_delete(struct core *core, const struct broker_topic *topic,
                                 struct broker_topic_delete *delete);

/* --- cluster_append.c --- */
/* Implements broker_append() with may_forward, for an existing partition of a cluster topic. */
void broker_cluster_append(struct core *core, const struct broker_topic *topic, int32_t partition,
                           struct broker_append *append);
/* Frees the producers of a topic that has left the cluster's view; busy ones follow. On core 0. */
void broker_cluster_append_forget(struct core *core, const struct broker_topic *topic);
/* Call after the reactor has stopped. */
void broker_cluster_append_close(struct broker *broker);
