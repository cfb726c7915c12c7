// Local topics that are joining the cluster; they are not served until their records are copied.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/metadata/image.h"
#include "lib/base/text.h"
#include "store/store.h"

struct cluster_replicas;

#define CLUSTER_JOINING_NAME_MAX 249

/* A topic that is joining the cluster. */
struct cluster_joining_topic {
    struct list node;
    struct uuid from;  /* id of the local topic */
    struct uuid topic; /* id of the cluster topic; zero until it exists */
    /* no client can have written to the cluster topic; it has at most copied records */
    bool is_empty;
    bool has_moved;    /* the cluster topic is authoritative; delete the local one */
    uint64_t until_ns; /* deadline for the cluster topic to appear */
    struct slice name; /* points into name_bytes */
    uint8_t name_bytes[CLUSTER_JOINING_NAME_MAX];
};

struct cluster_joining {
    struct core *core;
    struct store *store;
    struct list all; /* of cluster_joining_topic.node */
    bool has_failed; /* an entry could not be allocated */
};

void cluster_joining_init(struct cluster_joining *joining, struct core *core, struct store *store);
void cluster_joining_deinit(struct cluster_joining *joining);
/* Loads a catalogue entry at startup. */
void cluster_joining_found(struct cluster_joining *joining, struct slice key, struct slice value);
/* Links a newly created topic, which this node is to lead, to the entry that expects its name. */
void cluster_joining_link(struct cluster_joining *joining, const struct uuid *topic,
                          const struct cluster_image *image);
/* Appends the ids of the cluster topics that are still waiting for their records. */
void cluster_joining_held(const struct cluster_joining *joining, struct text *out);

/* The remaining functions are for the join room, on core 0. */

/* Only the replicas of core 0 have the entries. */
struct cluster_joining *cluster_replicas_joining(struct cluster_replicas *replicas);
/* Returns NULL if the local topic is not joining. */
struct cluster_joining_topic *cluster_joining_find(const struct cluster_joining *joining,
                                                   const struct uuid *from);
/* Expects a cluster topic of this name within a minute; image may already contain it. Returns NULL
 * if out of memory. */
struct cluster_joining_topic *cluster_joining_expect(struct cluster_joining *joining,
                                                     const struct uuid *from, struct slice name,
                                                     const struct cluster_image *image);
/* Stores the entry in the catalogue; it is durable when done is called. */
void cluster_joining_store(struct cluster_joining *joining,
                           const struct cluster_joining_topic *joiner, store_done_fn done,
                           void *arg);
/* Removes and frees the entry. done may be called synchronously. */
void cluster_joining_end(struct cluster_joining *joining, struct cluster_joining_topic *take_joiner,
                         store_done_fn done, void *arg);
