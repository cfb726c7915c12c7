// The brokers, topics and partitions that clients see: this node's own, or those of its cluster.
// SPDX-License-Identifier: Apache-2.0
//
// A listing reads the local topics on any core, or the metadata image on core 0. It is open for one
// turn. Its results are in the caller's arena, so that another core can use them later.
#pragma once

#include "broker/broker.h"
#include "cluster/metadata/record.h"

struct cluster;
struct cluster_entry;
struct cluster_image;

struct broker_listing_node {
    int32_t id;
    struct slice host; /* on the client's listener; null if the broker lacks that listener */
    int32_t port;
    struct slice rack;
    bool is_fenced;
};

struct broker_listing {
    struct arena *arena;
    struct cluster *cluster;         /* NULL lists the local topics */
    const char *listener;            /* the client's; it has the same name on all brokers */
    struct broker_listing_node self; /* without a cluster, the only broker */
    /* out */
    struct core *core;
    const struct cluster_image *image; /* NULL without a cluster */
    struct slice cluster_id;
    struct broker_listing_node *nodes; /* all registered brokers, sorted by id */
    size_t node_count;
    /* This node if it is alive, else a random live one, else -1. Any broker forwards requests. */
    int32_t controller_id;
    bool has_failed; /* a function below ran out of memory, so the results are incomplete */
};

/* Errors: ERR_LOADING (the node has no metadata, or has left its cluster), ERR_NO_MEMORY. */
enum err broker_listing_open(struct broker_listing *listing, struct core *core);
/* These two allocate in the listing's arena, and set has_failed if they cannot. */
void *broker_listing_alloc(struct broker_listing *listing, size_t count, size_t size);
struct slice broker_listing_copy(struct broker_listing *listing, struct slice text);

/* --- Brokers --- */

/* Returns NULL if the broker is not registered. */
const struct broker_listing_node *broker_listing_node(const struct broker_listing *listing,
                                                      int32_t id);
/* Whether the broker, which may be NULL, is unfenced and has the client's listener. */
bool broker_listing_is_alive(const struct broker_listing_node *node);

/* The numbers are those of Kafka's protocol. */
enum broker_coordinator {
    BROKER_COORDINATOR_GROUP,
    BROKER_COORDINATOR_TRANSACTION,
    BROKER_COORDINATOR_SHARE,
};
/* Returns NULL if no live broker coordinates the key. If the cluster lacks the coordinators' topic,
 * this starts its creation. */
const struct broker_listing_node *broker_listing_coordinator(const struct broker_listing *listing,
                                                             enum broker_coordinator type,
                                                             struct slice key);

/* --- Topics --- */

/* Valid while the listing is open. */
struct broker_listing_topic {
    struct slice name;
    struct uuid id;
    uint32_t partition_count;
    bool is_internal;                 /* clients should leave it out of their lists */
    bool is_unlisted;                 /* it is described only to a client that names it */
    const struct broker_topic *local; /* private */
};
/* These four return false if there is no such topic. */
bool broker_listing_find(const struct broker_listing *listing, struct slice name,
                         struct broker_listing_topic *out);
bool broker_listing_find_id(const struct broker_listing *listing, const struct uuid *id,
                            struct broker_listing_topic *out);
/* Finds only the name of a cluster's topic, which unlike its description has a constant cost. */
bool broker_listing_name(const struct broker_listing *listing, const struct uuid *id,
                         struct slice *out);
/* Finds the next topic in name order, or the first if name is null. */
bool broker_listing_after(const struct broker_listing *listing, struct slice name,
                          struct broker_listing_topic *out);
size_t broker_listing_topic_count(const struct broker_listing *listing);
/* Returns true once for a name whose topic was deleted less than a minute ago. Core 0 only. */
bool broker_listing_is_back(const struct broker_listing *listing, struct slice name);

struct broker_listing_ids {
    int32_t *ids; /* not NULL, even if count is 0 */
    size_t count;
};
struct broker_listing_partition {
    int32_t leader; /* -1 if the client can reach none */
    int32_t leader_epoch;
    bool lacks_listener; /* the partition has a leader, but not on the client's listener */
    struct broker_listing_ids replicas;
    struct broker_listing_ids in_sync;
    struct broker_listing_ids offline;
    struct broker_listing_ids eligible; /* the eligible leader replicas of KIP-966 */
    struct broker_listing_ids last_eligible;
};
struct broker_listing_partition broker_listing_partition(struct broker_listing *listing,
                                                         const struct broker_listing_topic *topic,
                                                         uint32_t index);

/* --- What only a cluster's metadata has. Without a cluster, these functions find nothing. --- */

struct broker_listing_feature {
    struct slice name;
    int16_t min, max; /* the levels that this node supports */
    int16_t level;    /* the finalized level; 0 if there is none */
};
struct broker_listing_features {
    const struct broker_listing_feature *items;
    size_t count;
    int64_t epoch;
};
/* Leaves *out unchanged without a cluster. */
void broker_listing_features(struct broker_listing *listing, struct broker_listing_features *out);

size_t broker_listing_record_count(const struct broker_listing *listing,
                                   enum cluster_record_type type);
/* Iterates over the records of a type in key order. Start with *position NULL; returns false at the
 * end. The strings in *out are valid while the listing is open. */
bool broker_listing_record_next(struct broker_listing *listing, enum cluster_record_type type,
                                const struct cluster_entry **position, struct cluster_record *out);
