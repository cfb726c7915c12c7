// Looks up broker addresses, leaders and coordinators in the metadata image.
// SPDX-License-Identifier: Apache-2.0
#include "base/hash.h"
#include "cluster/state.h"

/* Metadata encoding: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL. */
static int16_t protocol_of(const struct cluster_secure *secure)
{
    return (int16_t)((secure->tls ? 1 : 0) + (secure->login ? 2 : 0));
}

static bool endpoint_find(const struct cluster_between *between,
                          const struct kafka_register_broker_record *broker,
                          struct cluster_address *out)
{
    for (size_t i = 0; i < broker->end_points_count; i++) {
        const struct kafka_register_broker_record_broker_endpoint *each = &broker->end_points[i];
        if (!slice_equal_text(each->name, between->listener) ||
            each->security_protocol != protocol_of(&between->secure) ||
            each->host.size > NAMES_HOST_SIZE_MAX)
            continue;
        memcpy(out->host, each->host.data, each->host.size);
        out->host[each->host.size] = 0;
        out->port = each->port;
        out->epoch = broker->broker_epoch;
        return true;
    }
    return false;
}

bool cluster_brokers_find(const struct cluster_between *between, int32_t id,
                          struct cluster_address *out)
{
    const struct cluster_image *image = cluster_observer_image(between->observer);
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_found = image && cluster_image_broker(image, id, &arena, &broker) &&
                    endpoint_find(between, &broker, out);
    arena_deinit(&arena);
    return is_found;
}

bool cluster_brokers_renew(const struct cluster_between *between, int32_t id,
                           struct cluster_channel *channel)
{
    struct cluster_address address;
    bool is_new = cluster_channel_is_busy(channel) && cluster_brokers_find(between, id, &address) &&
                  address.epoch != cluster_channel_epoch(channel);
    if (is_new)
        cluster_channel_break(channel, "it has restarted");
    return is_new;
}

int32_t cluster_brokers_leader(const struct cluster *cluster, const struct uuid *topic,
                               int32_t partition)
{
    const struct cluster_image *image =
        cluster->observer ? cluster_observer_image(cluster->observer) : NULL;
    struct kafka_partition_record found = {.leader = -1};
    struct arena arena;
    arena_init(&arena, 0);
    bool is_there = image && cluster_image_partition(image, topic, partition, &arena, &found);
    arena_deinit(&arena);
    return is_there ? found.leader : -1;
}

int32_t cluster_brokers_coordinator(const struct cluster *cluster, struct slice topic,
                                    struct slice id)
{
    const struct cluster_image *image =
        cluster->observer ? cluster_observer_image(cluster->observer) : NULL;
    struct uuid topic_id;
    uint32_t count = 0;
    if (!image || !cluster_image_topic(image, topic, &topic_id))
        return -1;
    for (const struct cluster_entry *each = cluster_image_partition_first(image, &topic_id); each;
         each = cluster_image_partition_next(each))
        count++;
    return count > 0 ? cluster_brokers_leader(cluster, &topic_id,
                                              (int32_t)(hash_java_magnitude(id) % count))
                     : -1;
}
