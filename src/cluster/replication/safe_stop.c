// Counts the other in-sync replicas of each partition.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/safe_stop.h"

#include "cluster/replication/leaders.h"

static void partition_check(const struct cluster_image *image, int32_t node_id, int32_t of_file,
                            const struct kafka_partition_record *partition,
                            struct cluster_safe_stop *out)
{
    struct slice name;
    size_t others = partition->isr_count;
    for (size_t i = 0; i < partition->isr_count; i++)
        others -= partition->isr[i] == node_id;
    if (!cluster_image_topic_name(image, &partition->topic_id, &name) ||
        (others == partition->isr_count && partition->leader != node_id))
        return; /* the partition does not depend on this node */
    int32_t in_sync_min = cluster_leaders_in_sync_min(image, name, of_file);
    size_t wanted = MIN((size_t)in_sync_min, partition->replicas_count);
    if (others > 0 && others >= wanted)
        return;
    out->without_leader += others == 0;
    out->without_replicas += others > 0;
    if (out->why.text[0] && (others > 0 || out->without_leader > 1))
        return; /* why already names the first partition of the more severe kind */
    if (others == 0)
        diag_set(&out->why, "no other broker has all records of %.*s-%d%s", (int)name.size,
                 (const char *)name.data, partition->partition_id,
                 partition->replicas_count > 1 ? " yet" : ": its only replica is here");
    else
        diag_set(&out->why, "%.*s-%d would have %zu in sync, and min.insync.replicas is %d",
                 (int)name.size, (const char *)name.data, partition->partition_id, others,
                 in_sync_min);
}

void cluster_safe_stop_check(const struct cluster_image *image, int32_t node_id,
                             int32_t in_sync_min, struct cluster_safe_stop *out)
{
    struct cluster_image_walk walk;
    const struct kafka_partition_record *partition;
    *out = (struct cluster_safe_stop){0};
    if (!image) {
        diag_set(&out->why, "the cluster's metadata is not loaded yet");
        return;
    }
    cluster_image_walk_begin(image, &walk);
    while ((partition = cluster_image_walk_next(&walk)))
        partition_check(image, node_id, in_sync_min, partition, out);
}
