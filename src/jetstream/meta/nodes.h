// Snapshots of the cluster's JetStream nodes and of the replicas of one partition.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/registry/node.h"
#include "jetstream/config/source_config.h"
#include "jetstream/meta/entry.h"

struct cluster_image;

struct jetstream_nodes_item {
    struct broker_registry_node node;
    bool is_online;                             /* neither fenced nor shutting down */
    char peer_id[JETSTREAM_NAME_HASH_SIZE + 1]; /* nats-server's hash of the name */
};

/* The registered brokers that have an entry in the registry, in the order of their ids. The table
 * is immutable, and any core may hold a reference to it. */
struct jetstream_nodes {
    _Atomic uint32_t refs;
    struct arena arena;
    struct jetstream_nodes_item *items;
    size_t count;
};

/* Returns NULL if out of memory. */
struct jetstream_nodes *jetstream_nodes_new(const struct broker_registry *registry,
                                            const struct cluster_image *image);
/* The following functions accept NULL as an empty table. */
struct jetstream_nodes *jetstream_nodes_ref(struct jetstream_nodes *nodes);
void jetstream_nodes_unref(struct jetstream_nodes *nodes);
/* Whether both tables have the same ids, and the same of them are online. */
bool jetstream_nodes_agree(const struct jetstream_nodes *a, const struct jetstream_nodes *b);
const struct jetstream_nodes_item *jetstream_nodes_find(const struct jetstream_nodes *nodes,
                                                        int32_t id);
/* Finds a node by its name or its peer id. */
const struct jetstream_nodes_item *jetstream_nodes_find_named(const struct jetstream_nodes *nodes,
                                                              struct slice name);
bool jetstream_nodes_is_online(const struct jetstream_nodes *nodes, int32_t id);

struct jetstream_member {
    int32_t id;
    bool is_in_sync;
    bool is_adding; /* these two describe a reassignment in progress */
    bool is_removing;
};

/* The replicas of a partition according to the cluster's metadata. */
struct jetstream_members {
    int32_t leader; /* -1 if there is none */
    int32_t leader_epoch;
    bool is_moving;
    size_t count;
    struct jetstream_member items[];
};

/* Reads partition 0 of the topic; the caller frees the result. Errors: ERR_NOT_FOUND and
 * ERR_NO_MEMORY. */
enum err jetstream_nodes_members(const struct cluster_image *image, const struct uuid *topic_id,
                                 struct jetstream_members **out);
/* Returns NULL if the node has no replica. members may be NULL. */
const struct jetstream_member *jetstream_nodes_member(const struct jetstream_members *members,
                                                      int32_t id);
/* Returns the replicas from before the reassignment in progress or, with is_target, from after it.
 * The leader comes first, then the in-sync replicas, and any beyond five are left out. */
struct jetstream_entry_nodes jetstream_nodes_of_members(const struct jetstream_members *members,
                                                        bool is_target);
