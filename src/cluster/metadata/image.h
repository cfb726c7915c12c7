// The metadata image: the state of a cluster, built from the records of its metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// The image stores each object (a broker, a topic, a partition, a setting, ...) as the one record
// that describes it completely, in the newest record version. Writing all entries therefore
// produces a snapshot, and the same log gives the same bytes whether it was read from its start or
// from a snapshot.
#pragma once

#include "cluster/metadata/record.h"
#include "lib/base/budget.h"
#include "lib/base/list.h"
#include "lib/base/tree.h"

struct cluster_image; /* belongs to one core */

struct cluster_entry {
    struct tree_node node;
    struct slice key;   /* begins with the record's type; see image.c */
    struct slice value; /* a whole record, for cluster_record_decode() */
    struct list here;   /* linked if the partition has a replica on the watched node */
};

/* Config resource types, as numbered in Kafka's protocol. */
enum cluster_resource {
    CLUSTER_RESOURCE_TOPIC = 2,
    CLUSTER_RESOURCE_BROKER = 4, /* the empty name means all brokers */
    CLUSTER_RESOURCE_LOGGER = 8,
    CLUSTER_RESOURCE_METRICS = 16,
    CLUSTER_RESOURCE_GROUP = 32,
};

/* Entries are charged to the budget. Returns NULL if out of memory. */
struct cluster_image *cluster_image_new(struct budget *budget);
void cluster_image_free(struct cluster_image *image); /* accepts NULL */

/* Makes the image track the partitions with a replica on node_id. Call before the first record.
 * serial must differ between successive images, so that their change counters do not overlap. */
void cluster_image_watch(struct cluster_image *image, int32_t node_id, uint32_t serial);
size_t cluster_image_here(const struct cluster_image *image); /* number of local replicas */

/* Iterates over the partitions with a local replica. The image must not change meanwhile. */
struct cluster_image_walk {
    const struct list *first; /* the list's head */
    const struct list *next;
    struct arena arena;
    struct cluster_record record;
    bool has_failed; /* out: a partition was skipped because memory ran out */
};
void cluster_image_walk_begin(const struct cluster_image *image, struct cluster_image_walk *walk);
/* The result is valid until the next call. NULL ends the walk and releases its memory. */
const struct kafka_partition_record *cluster_image_walk_next(struct cluster_image_walk *walk);
/* Ends a walk early. */
void cluster_image_walk_end(struct cluster_image_walk *walk);

/* Applies one record outside any transaction. Errors: ERR_CORRUPT (the record is inconsistent with
 * the image) and ERR_UNSUPPORTED (see cluster_record_decode()), both with a message; ERR_NO_MEMORY.
 * After an error the image is incomplete and must be rebuilt. */
enum err cluster_image_apply(struct cluster_image *image, struct slice value, struct diag *diag);

/* Iterate over the entries of one type in key order: REGISTER_BROKER, TOPIC, PARTITION, CONFIG,
 * DELEGATION_TOKEN, USER_SCRAM_CREDENTIAL, FEATURE_LEVEL, CLIENT_QUOTA, PRODUCER_IDS,
 * ACCESS_CONTROL_ENTRY, REGISTER_CONTROLLER. Entries are valid until the next change. NULL marks
 * the end. */
const struct cluster_entry *cluster_image_first(const struct cluster_image *image,
                                                enum cluster_record_type type);
const struct cluster_entry *cluster_image_next(const struct cluster_entry *entry);
size_t cluster_image_count(const struct cluster_image *image, enum cluster_record_type type);

/* Slices in out are valid until the next change; arrays are allocated in the arena. Returns false
 * if not found or out of memory. */
NODISCARD bool cluster_image_broker(const struct cluster_image *image, int32_t id,
                                    struct arena *arena, struct kafka_register_broker_record *out);
NODISCARD bool cluster_image_topic(const struct cluster_image *image, struct slice name,
                                   struct uuid *out_id);
NODISCARD bool cluster_image_topic_name(const struct cluster_image *image, const struct uuid *id,
                                        struct slice *out_name);
/* Finds the next topic in name order, or the first if after is null. Returns false at the end. */
NODISCARD bool cluster_image_topic_after(const struct cluster_image *image, struct slice after,
                                         struct slice *out_name, struct uuid *out_id);
/* Whether the name is one of Kafka's internal topics. In a cluster, the names of Leat's own
 * internal topics are ordinary client topics. */
bool cluster_image_topic_is_internal(struct slice name);
/* Counts topic changes: creation, deletion, new partitions and new settings. */
uint64_t cluster_image_topic_changes(const struct cluster_image *image);
/* Finds the topic of a change by its number. Returns false if the change is no longer kept or
 * belongs to another image. */
NODISCARD bool cluster_image_topic_changed(const struct cluster_image *image, uint64_t change,
                                           struct uuid *out_id);
/* Like the previous two, but also for changes of any partition's leader, ISR or replicas. */
uint64_t cluster_image_state_changes(const struct cluster_image *image);
NODISCARD bool cluster_image_state_changed(const struct cluster_image *image, uint64_t change,
                                           struct uuid *out_id);
/* Iterate over a topic's partitions in index order. NULL marks the end. */
const struct cluster_entry *cluster_image_partition_first(const struct cluster_image *image,
                                                          const struct uuid *topic);
const struct cluster_entry *cluster_image_partition_next(const struct cluster_entry *entry);
int32_t cluster_image_partition_index(const struct cluster_entry *entry);
/* Returns NULL if the partition does not exist. */
const struct cluster_entry *cluster_image_partition_entry(const struct cluster_image *image,
                                                          const struct uuid *topic, int32_t index);
/* Like cluster_image_broker(). */
NODISCARD bool cluster_image_partition(const struct cluster_image *image, const struct uuid *topic,
                                       int32_t index, struct arena *arena,
                                       struct kafka_partition_record *out);
/* Iterate over the settings of a resource. NULL marks the end. */
const struct cluster_entry *cluster_image_setting_first(const struct cluster_image *image,
                                                        enum cluster_resource type,
                                                        struct slice resource);
const struct cluster_entry *cluster_image_setting_next(const struct cluster_entry *entry);
/* The cluster-wide broker settings or, with is_own, the settings of the watched node. */
const struct cluster_entry *cluster_image_default_first(const struct cluster_image *image,
                                                        bool is_own);
/* Counts changes of the cluster-wide broker settings, of the watched node's settings, and of the
 * subscriptions to client metrics. */
uint64_t cluster_image_default_changes(const struct cluster_image *image);
/* Counts the changes that affect local replicas: changes of their partitions, of their topics'
 * settings, of the defaults, and of brokers. */
uint64_t cluster_image_here_changes(const struct cluster_image *image);
struct cluster_image_change {
    struct uuid topic; /* zero: the change concerns all topics */
    int32_t partition; /* -1: all partitions of the topic */
};
/* Looks up one change. Returns false if it is no longer kept or belongs to another image. */
NODISCARD bool cluster_image_here_changed(const struct cluster_image *image, uint64_t change,
                                          struct cluster_image_change *out);
/* Counts ACL changes. */
uint64_t cluster_image_acl_changes(const struct cluster_image *image);
/* Counts client quota changes. */
uint64_t cluster_image_quota_changes(const struct cluster_image *image);
/* Counts changes of SCRAM users and delegation tokens. */
uint64_t cluster_image_user_changes(const struct cluster_image *image);
/* Returns the finalized level of a feature, or 0 if it is not set. */
int16_t cluster_image_feature(const struct cluster_image *image, const char *name);
