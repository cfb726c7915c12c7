// Compares the buckets in the registrations of the brokers.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/metadata/buckets.h"

#include "lib/base/slice_prefix.h"

static struct slice feature_find(const struct kafka_register_broker_record *broker,
                                 const char *prefix)
{
    for (size_t i = 0; i < broker->features_count; i++)
        if (slice_has_prefix_text(broker->features[i].name, prefix))
            return broker->features[i].name;
    return SLICE_NULL;
}

bool cluster_buckets_find(const struct cluster_image *image, int32_t node_id, const char *feature,
                          struct cluster_buckets *out)
{
    const struct cluster_entry *entry = cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
    struct arena arena;
    arena_init(&arena, 0);
    *out = (struct cluster_buckets){.without = -1, .different = -1};
    for (; entry; entry = cluster_image_next(entry)) {
        struct cluster_record record;
        const struct kafka_register_broker_record *broker = &record.register_broker;
        if (cluster_record_decode(entry->value, &arena, &record, NULL))
            break;
        struct slice bucket = feature_find(broker, CLUSTER_BUCKETS_FEATURE);
        bool restores = feature_find(broker, CLUSTER_BUCKETS_RESTORES).data != NULL;
        out->is_used |= bucket.data != NULL;
        out->has_restore |= restores;
        out->restores |= restores && broker->broker_id == node_id && !broker->fenced;
        if (!bucket.data)
            out->without = broker->broker_id;
        else if (feature && !slice_equal_text(bucket, feature))
            out->different = broker->broker_id;
    }
    arena_deinit(&arena);
    return entry == NULL;
}
