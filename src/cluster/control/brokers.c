// Looks up broker addresses and broker epochs in the metadata image.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/brokers.h"

/* Metadata encoding: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL. */
static int16_t protocol_of(const struct cluster_security *secure)
{
    return (int16_t)((secure->tls ? 1 : 0) + (secure->login ? 2 : 0));
}

static bool endpoint_find(const struct cluster_inter_broker *between,
                          const struct kafka_register_broker_record *broker,
                          struct cluster_address *out)
{
    for (size_t i = 0; i < broker->end_points_count; i++) {
        const struct kafka_register_broker_record_broker_endpoint *each = &broker->end_points[i];
        if (!slice_equal_text(each->name, between->listener) ||
            each->security_protocol != protocol_of(&between->secure) ||
            each->host.size > DNS_CACHE_HOST_SIZE_MAX)
            continue;
        memcpy(out->host, each->host.data, each->host.size);
        out->host[each->host.size] = 0;
        out->port = each->port;
        out->epoch = broker->broker_epoch;
        return true;
    }
    return false;
}

bool cluster_brokers_find(const struct cluster_inter_broker *between,
                          const struct cluster_image *image, int32_t id,
                          struct cluster_address *out)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_found = image && cluster_image_broker(image, id, &arena, &broker) &&
                    endpoint_find(between, &broker, out);
    arena_deinit(&arena);
    return is_found;
}

bool cluster_brokers_is_fenced(const struct cluster_image *image, int32_t id)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_fenced = image && cluster_image_broker(image, id, &arena, &broker) && broker.fenced;
    arena_deinit(&arena);
    return is_fenced;
}

bool cluster_brokers_renew(const struct cluster_inter_broker *between,
                           const struct cluster_image *image, int32_t id,
                           struct cluster_channel *channel)
{
    struct cluster_address address;
    bool is_new = cluster_channel_is_busy(channel) &&
                  cluster_brokers_find(between, image, id, &address) &&
                  address.epoch != cluster_channel_epoch(channel);
    if (is_new)
        cluster_channel_abort(channel, "it has restarted");
    return is_new;
}
