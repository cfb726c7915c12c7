// The metadata image: the state of a cluster, built from the records of its metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// The image keeps each thing (a broker, a topic, a partition, a setting, ...) as the one record
// that describes it completely, in the newest version. Writing all entries therefore writes a
// snapshot, and the same log gives the same bytes, whether it was read from its start or from a
// snapshot.
#pragma once

#include "base/budget.h"
#include "base/list.h"
#include "base/tree.h"
#include "cluster/record.h"

struct cluster_image; /* belongs to one core */

struct cluster_entry {
    struct tree_node node;
    struct slice key;   /* begins with the record's type; see image.c */
    struct slice value; /* a whole record, for cluster_record_decode() */
    struct list here;   /* of a partition with a replica on the node of cluster_image_watch() */
};

/* What settings are about, as the protocol numbers it. */
enum cluster_resource {
    CLUSTER_RESOURCE_TOPIC = 2,
    CLUSTER_RESOURCE_BROKER = 4, /* "": all brokers */
    CLUSTER_RESOURCE_LOGGER = 8,
    CLUSTER_RESOURCE_METRICS = 16,
    CLUSTER_RESOURCE_GROUP = 32,
};

/* Its entries are charged to the budget. NULL: out of memory. */
struct cluster_image *cluster_image_new(struct budget *budget);
void cluster_image_free(struct cluster_image *image); /* NULL is allowed */

/* Before the first record: partitions that have a replica on this node are told apart. serial:
 * another one for each image that a reader may take for the one before. */
void cluster_image_watch(struct cluster_image *image, int32_t node_id, uint32_t serial);
size_t cluster_image_here(const struct cluster_image *image); /* how many */

/* All of these, one after another, while the image does not change. */
struct cluster_image_walk {
    const struct list *first; /* the list's head */
    const struct list *next;
    struct arena arena;
    struct cluster_record record;
    bool has_failed; /* out: one was left out, for want of memory */
};
void cluster_image_walk_begin(const struct cluster_image *image, struct cluster_image_walk *walk);
/* Valid until the next call; NULL: no more, and the walk is over. */
const struct kafka_partition_record *cluster_image_walk_next(struct cluster_image_walk *walk);
/* Before it is over. */
void cluster_image_walk_end(struct cluster_image_walk *walk);

/* Applies one record outside any transaction. ERR_CORRUPT: the record does not fit the image;
 * ERR_UNSUPPORTED: see cluster_record_decode(); both with words. ERR_NO_MEMORY. After an error the
 * image is not complete and must be built again. */
NODISCARD enum err cluster_image_apply(struct cluster_image *image, struct slice value,
                                       struct diag *diag);

/* The entries of one type, in the order of their keys: REGISTER_BROKER, TOPIC, PARTITION, CONFIG,
 * DELEGATION_TOKEN, USER_SCRAM_CREDENTIAL, FEATURE_LEVEL, CLIENT_QUOTA, PRODUCER_IDS,
 * ACCESS_CONTROL_ENTRY, REGISTER_CONTROLLER. Valid until the next change. NULL: no more. */
const struct cluster_entry *cluster_image_first(const struct cluster_image *image,
                                                enum cluster_record_type type);
const struct cluster_entry *cluster_image_next(const struct cluster_entry *entry);
size_t cluster_image_count(const struct cluster_image *image, enum cluster_record_type type);

/* Slices of out are valid until the next change; arrays are in the arena. False: there is none, or
 * no memory. */
NODISCARD bool cluster_image_broker(const struct cluster_image *image, int32_t id,
                                    struct arena *arena, struct kafka_register_broker_record *out);
NODISCARD bool cluster_image_topic(const struct cluster_image *image, struct slice name,
                                   struct uuid *out_id);
NODISCARD bool cluster_image_topic_name(const struct cluster_image *image, const struct uuid *id,
                                        struct slice *out_name);
/* The next topic in the order of names; after null: the first. False: no more. */
NODISCARD bool cluster_image_topic_after(const struct cluster_image *image, struct slice after,
                                         struct slice *out_name, struct uuid *out_id);
/* Kafka's own topics. What Leat alone has for itself is not among them: in a cluster such a topic
 * is a client's. */
bool cluster_image_topic_is_internal(struct slice name);
/* How often topics came, went, or got other partitions or settings. */
uint64_t cluster_image_topic_changes(const struct cluster_image *image);
/* The topic of one of these changes, counted from 0. False: it is forgotten, or of another image.
 */
NODISCARD bool cluster_image_topic_changed(const struct cluster_image *image, uint64_t change,
                                           struct uuid *out_id);
/* A topic's partitions in their order; NULL: no more. */
const struct cluster_entry *cluster_image_partition_first(const struct cluster_image *image,
                                                          const struct uuid *topic);
const struct cluster_entry *cluster_image_partition_next(const struct cluster_entry *entry);
int32_t cluster_image_partition_index(const struct cluster_entry *entry);
/* NULL: there is none. */
const struct cluster_entry *cluster_image_partition_entry(const struct cluster_image *image,
                                                          const struct uuid *topic, int32_t index);
/* As cluster_image_broker(). */
NODISCARD bool cluster_image_partition(const struct cluster_image *image, const struct uuid *topic,
                                       int32_t index, struct arena *arena,
                                       struct kafka_partition_record *out);
/* The settings of a resource; NULL: no more. */
const struct cluster_entry *cluster_image_setting_first(const struct cluster_image *image,
                                                        enum cluster_resource type,
                                                        struct slice resource);
const struct cluster_entry *cluster_image_setting_next(const struct cluster_entry *entry);
/* The cluster-wide settings; with is_own, those of the node given to cluster_image_watch(). */
const struct cluster_entry *cluster_image_default_first(const struct cluster_image *image,
                                                        bool is_own);
/* Another number after each change of these settings. */
uint64_t cluster_image_default_changes(const struct cluster_image *image);
/* Counts what concerns the replicas here: changes of their partitions, of their topics' settings,
 * of the defaults, and of brokers. */
uint64_t cluster_image_here_changes(const struct cluster_image *image);
struct cluster_image_change {
    struct uuid topic; /* zero: the change concerns all topics */
    int32_t partition; /* -1: all of the topic */
};
/* Looks up one change. Returns false if it is no longer kept or belongs to another image. */
NODISCARD bool cluster_image_here_changed(const struct cluster_image *image, uint64_t change,
                                          struct cluster_image_change *out);
/* Another number after each change of an ACL. */
uint64_t cluster_image_acl_changes(const struct cluster_image *image);
/* Another number after each change of a client quota. */
uint64_t cluster_image_quota_changes(const struct cluster_image *image);
/* The finalized level of a feature; 0: not set. */
int16_t cluster_image_feature(const struct cluster_image *image, const char *name);
