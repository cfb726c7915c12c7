// Finds the brokers whose registration has the feature of continuous queries.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/query_nodes.h"

#include "cluster/metadata/image.h"
#include "cluster/state.h"

bool cluster_query_nodes_has(const struct cluster *cluster, int32_t broker)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    struct kafka_register_broker_record found;
    struct arena arena;
    arena_init(&arena, 0);
    bool has = image && cluster_image_broker(image, broker, &arena, &found) &&
               cluster_query_nodes_is(&found);
    arena_deinit(&arena);
    return has;
}

static bool nodes_collect(const struct cluster_image *image, bool with_cordoned,
                          struct arena *arena, struct cluster_query_nodes *out)
{
    const struct cluster_entry *entry = cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
    out->count = out->live_count = out->cordoned_count = 0;
    for (; entry; entry = cluster_image_next(entry)) {
        struct cluster_record record;
        const struct kafka_register_broker_record *broker = &record.register_broker;
        if (cluster_record_decode(entry->value, arena, &record, NULL))
            return false;
        if (!cluster_query_nodes_is(broker))
            continue;
        if (broker->cordoned_log_dirs_count > 0 && !with_cordoned) {
            out->ids[out->count + out->cordoned_count++] = broker->broker_id;
            continue;
        }
        if (out->cordoned_count > 0)
            out->ids[out->count + out->cordoned_count] = out->ids[out->count];
        size_t at =
            broker->fenced || broker->in_controlled_shutdown ? out->count : out->live_count++;
        out->ids[out->count++] = out->ids[at];
        out->ids[at] = broker->broker_id;
    }
    return true;
}

bool cluster_query_nodes_list(const struct cluster *cluster, struct arena *arena,
                              struct cluster_query_nodes *out)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    *out = (struct cluster_query_nodes){.is_founded = cluster->voters != NULL};
    if (!image)
        return true;
    out->ids = arena_alloc_array(arena, cluster_image_count(image, CLUSTER_RECORD_REGISTER_BROKER),
                                 sizeof(*out->ids));
    return out->ids && nodes_collect(image, false, arena, out) &&
           (out->live_count > 0 || nodes_collect(image, true, arena, out));
}
