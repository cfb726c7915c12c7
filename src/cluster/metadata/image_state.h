// Private state of the metadata image.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/metadata/image.h"

/* The first key byte of entries that map a topic name to its id; no record has this type. */
#define IMAGE_TOPIC_NAME 0xff
#define IMAGE_KINDS      256
/* Size of the change history. A reader that falls further behind must scan all topics. */
#define IMAGE_CHANGES_KEPT 1024

struct cluster_image {
    struct budget *budget;
    struct tree entries;        /* cluster_entry */
    size_t counts[IMAGE_KINDS]; /* by the first byte of the key */
    int32_t node_id;            /* set by cluster_image_watch(); -1 if unset */
    size_t here;
    struct list partitions_here; /* of cluster_entry.here */
    uint64_t topic_changes;
    struct uuid topics_changed[IMAGE_CHANGES_KEPT]; /* ring buffer, by change number */
    uint64_t state_changes;
    struct uuid states_changed[IMAGE_CHANGES_KEPT]; /* likewise */
    uint64_t here_changes;
    struct cluster_image_change here_changed[IMAGE_CHANGES_KEPT]; /* likewise */
    uint64_t acl_changes;
    uint64_t quota_changes;
    uint64_t user_changes;
    uint64_t default_changes;
    struct wire_writer key; /* key of the entry being looked up or changed */
    struct wire_writer value;
    struct arena arena; /* reset after each change */
};

/* Records a change for cluster_image_here_changes(). A NULL topic means all topics. */
void cluster_image_here_note(struct cluster_image *image, const struct uuid *topic,
                             int32_t partition);
/* Begins a key; the caller appends its parts to image->key. */
void cluster_image_key(struct cluster_image *image, uint8_t kind);
/* Appends a size-prefixed string, for a key part that is not the last. */
void cluster_image_key_text(struct cluster_image *image, struct slice text);
struct cluster_entry *cluster_image_find(const struct cluster_image *image, struct slice key);
/* Returns the first entry whose key starts with prefix, or NULL. */
struct cluster_entry *cluster_image_find_prefix(const struct cluster_image *image,
                                                struct slice prefix);
/* Inserts or replaces the entry with the key in image->key. */
enum err cluster_image_put_bytes(struct cluster_image *image, struct slice value);
enum err cluster_image_put(struct cluster_image *image, const struct cluster_record *record);
/* entry may be NULL. */
void cluster_image_remove(struct cluster_image *image, struct cluster_entry *entry);
/* Removes every entry whose key begins with image->key. */
void cluster_image_remove_prefix(struct cluster_image *image);
/* Decodes an entry into image->arena. */
enum err cluster_image_decode(struct cluster_image *image, const struct cluster_entry *entry,
                              struct cluster_record *out);
