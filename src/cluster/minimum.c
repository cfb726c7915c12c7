// Looks in the metadata image for partitions that wait for an eligible leader replica.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/minimum.h"

#include "cluster/metadata/image.h"
#include "cluster/state.h"

struct slice cluster_minimum_stored(const struct cluster_image *image, struct slice topic)
{
    const struct cluster_entry *each =
        topic.size > 0 ? cluster_image_setting_first(image, CLUSTER_RESOURCE_TOPIC, topic)
                       : cluster_image_default_first(image, false);
    struct slice value = SLICE_NULL;
    struct arena arena;
    arena_init(&arena, 0);
    for (; each && !value.data; each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        if (cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK &&
            slice_equal_text(record.config.name, CLUSTER_MINIMUM_NAME))
            value = record.config.value;
    }
    arena_deinit(&arena);
    return value;
}

static bool is_safe(const struct cluster_image *image, const struct cluster_entry *entry,
                    struct arena *arena, struct diag *why)
{
    struct cluster_record record;
    const struct kafka_partition_record *partition = &record.partition;
    struct slice name = SLICE_LITERAL("");
    if (cluster_record_decode(entry->value, arena, &record, why) != ERR_OK)
        return false;
    if (partition->leader >= 0 ||
        partition->eligible_leader_replicas_count + partition->last_known_elr_count == 0)
        return true;
    (void)!cluster_image_topic_name(image, &partition->topic_id, &name);
    diag_set(why,
             CLUSTER_MINIMUM_NAME " cannot change while %.*s-%d has no leader, because the "
                                  "controller would forget which replicas may lead; start them",
             (int)MIN(name.size, 80), (const char *)name.data, partition->partition_id);
    return false;
}

bool cluster_minimum_may_change(const struct cluster_image *image, struct slice topic,
                                struct diag *why)
{
    struct arena arena;
    struct uuid id;
    bool may = true;
    if (topic.size > 0 && !cluster_image_topic(image, topic, &id))
        return true;
    const struct cluster_entry *each = topic.size > 0
                                           ? cluster_image_partition_first(image, &id)
                                           : cluster_image_first(image, CLUSTER_RECORD_PARTITION);
    arena_init(&arena, 0);
    while (each && may) {
        arena_reset(&arena);
        may = is_safe(image, each, &arena, why);
        each = topic.size > 0 ? cluster_image_partition_next(each) : cluster_image_next(each);
    }
    arena_deinit(&arena);
    return may;
}

/* The controller ignores a topic's unchanged value, but not an unchanged cluster-wide one. */
static bool has_effect(const struct cluster_image *image,
                       const struct cluster_minimum_change *change)
{
    struct slice stored = cluster_minimum_stored(image, change->topic);
    if (!change->value.data || !stored.data)
        return change->value.data || stored.data;
    return change->topic.size == 0 || !slice_equal(stored, change->value);
}

static void check_serve(struct cluster_call *call)
{
    struct cluster_minimum_check *check = CONTAINER_OF(call, struct cluster_minimum_check, call);
    const struct cluster_image *image = cluster_state_image(call->cluster);
    for (size_t i = 0; i < check->count; i++) {
        struct cluster_minimum_change *change = &check->changes[i];
        if (!image)
            diag_set(&change->refusal, CLUSTER_MINIMUM_NAME
                     " cannot change until this node has loaded the cluster's metadata");
        else if (has_effect(image, change))
            (void)cluster_minimum_may_change(image, change->topic, &change->refusal);
    }
    cluster_call_finish(call, ERR_OK);
}

void cluster_minimum_check(struct cluster *cluster, struct core *core,
                           struct cluster_minimum_check *check)
{
    cluster_call_send(cluster, core, &check->call, check_serve);
}
