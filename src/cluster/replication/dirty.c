// Collects the keys of changed partitions in an array.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/dirty.h"

#include <stdlib.h>

void cluster_dirty_deinit(struct cluster_dirty *dirty)
{
    free(dirty->keys);
    *dirty = (struct cluster_dirty){0};
}

void cluster_dirty_add(struct cluster_dirty *dirty, const struct store_log_key *key)
{
    if (!dirty->is_all && dirty->count == dirty->capacity) {
        size_t capacity = MAX(2 * dirty->capacity, 16);
        struct store_log_key *grown = reallocarray(dirty->keys, capacity, sizeof(*grown));
        dirty->is_all = !grown;
        if (grown) {
            dirty->keys = grown;
            dirty->capacity = capacity;
        }
    }
    if (!dirty->is_all)
        dirty->keys[dirty->count++] = *key;
}

static void topic_add(struct cluster_dirty *dirty, const struct cluster_image *image,
                      const struct uuid *topic)
{
    for (const struct cluster_entry *entry = cluster_image_partition_first(image, topic); entry;
         entry = cluster_image_partition_next(entry))
        if (!list_empty(&entry->here))
            cluster_dirty_add(dirty, &(struct store_log_key){
                                         *topic, (uint32_t)cluster_image_partition_index(entry)});
    /* Each changed setting adds the topic's partitions again. Once the set is that large, a scan of
     * all partitions is cheaper. */
    dirty->is_all |= dirty->count > 2 * cluster_image_here(image);
}

void cluster_dirty_add_changes(struct cluster_dirty *dirty, const struct cluster_image *image,
                               uint64_t since)
{
    for (uint64_t i = since; i != cluster_image_here_changes(image) && !dirty->is_all; i++) {
        struct cluster_image_change change;
        if (!cluster_image_here_changed(image, i, &change) || uuid_is_zero(&change.topic))
            dirty->is_all = true;
        else if (change.partition < 0)
            topic_add(dirty, image, &change.topic);
        else
            cluster_dirty_add(dirty,
                              &(struct store_log_key){change.topic, (uint32_t)change.partition});
    }
}

void cluster_dirty_move(struct cluster_dirty *dirty, struct cluster_dirty *from)
{
    dirty->is_all |= from->is_all;
    for (size_t i = 0; i < from->count; i++)
        cluster_dirty_add(dirty, &from->keys[i]);
    cluster_dirty_deinit(from);
}

void cluster_dirty_walk_begin(const struct cluster_dirty *dirty, const struct cluster_image *image,
                              struct cluster_dirty_walk *walk)
{
    cluster_image_walk_begin(image, &walk->all);
    walk->dirty = dirty;
    walk->image = image;
    walk->position = 0;
}

const struct kafka_partition_record *cluster_dirty_walk_next(struct cluster_dirty_walk *walk)
{
    struct cluster_image_walk *all = &walk->all;
    if (walk->dirty->is_all)
        return cluster_image_walk_next(all);
    while (walk->position < walk->dirty->count) {
        const struct store_log_key *key = &walk->dirty->keys[walk->position++];
        const struct cluster_entry *entry =
            cluster_image_partition_entry(walk->image, &key->topic, (int32_t)key->partition);
        if (!entry || list_empty(&entry->here))
            continue;
        arena_reset(&all->arena);
        if (cluster_record_decode(entry->value, &all->arena, &all->record, NULL) == ERR_OK)
            return &all->record.partition;
        all->has_failed = true;
    }
    cluster_image_walk_end(all);
    return NULL;
}
