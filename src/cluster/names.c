// Looks up the name of each registered broker; a name can outlast a registration.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/names.h"

#include "cluster/state.h"
#include "lib/wire/kafka_describe_log_dirs.h"

void cluster_names_set(struct cluster *cluster, cluster_names_fn name_of)
{
    cluster->name_of = name_of;
}

bool cluster_names_describe(const struct cluster *cluster, struct arena *arena,
                            struct kafka_describe_log_dirs_response_result *out)
{
    const struct cluster_image *image = cluster_observer_image(cluster->observer);
    const struct cluster_entry *entry = cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
    size_t count_max = cluster_image_count(image, CLUSTER_RECORD_REGISTER_BROKER);
    out->node_names = arena_alloc_array(arena, count_max + 1, sizeof(*out->node_names));
    if (!out->node_names)
        return false;
    for (; entry && cluster->name_of; entry = cluster_image_next(entry)) {
        struct cluster_record record;
        if (cluster_record_decode(entry->value, arena, &record, NULL) != ERR_OK)
            return false;
        int32_t id = record.register_broker.broker_id;
        struct slice name = cluster->name_of(cluster->core, id, arena);
        if (name.data)
            out->node_names[out->node_names_count++] =
                (struct kafka_describe_log_dirs_response_node_name){.node_id = id, .name = name};
    }
    return true;
}
