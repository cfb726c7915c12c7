// Reads the parts of the log that the shard asks for.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/parts.h"
#include "mqtt/session/state.h"

/* A batch ends with the value of its only record, and that record's count of headers. */
#define TRAILER_SIZE 1

/* The bytes of the items follow the array. */
struct mqtt_parts {
    struct broker_parts read;
    struct mqtt_service *service;
    struct store_part items[];
};

static void parts_done(struct broker_call *call)
{
    struct mqtt_parts *parts = CONTAINER_OF(call, struct mqtt_parts, read.call);
    struct mqtt_service *service = parts->service;
    struct mqtt_host *host = &service->host;
    host->parts = NULL;
    if (host->shard) {
        for (size_t i = 0; !call->err && i < parts->read.store.count; i++)
            mqtt_body_fill(host->shard, slice_make(parts->items[i].data, parts->items[i].size));
        mqtt_body_parts_filled(host->shard);
        mqtt_host_wake(service);
    } else {
        mqtt_service_wake(service);
    }
    free(parts);
}

/* The memory is not charged, because a full budget must not stop the queues from shrinking. */
bool mqtt_parts_read(void *arg, const struct mqtt_shard_part *wanted, size_t count)
{
    struct mqtt_service *service = arg;
    size_t size = sizeof(struct mqtt_parts);
    CHECK(!service->host.parts);
    for (size_t i = 0; i < count; i++)
        size += sizeof(struct store_part) + wanted[i].size;
    struct mqtt_parts *parts = malloc(size);
    if (!parts)
        return false;
    parts->service = service;
    parts->read = (struct broker_parts){.call.done = parts_done,
                                        .store = {.items = parts->items, .count = count}};
    uint8_t *data = (uint8_t *)(parts->items + count);
    for (size_t i = 0; i < count; i++) {
        parts->items[i] = (struct store_part){.offset = wanted[i].offset,
                                              .distance = wanted[i].distance + TRAILER_SIZE,
                                              .size = wanted[i].size,
                                              .data = data};
        data += wanted[i].size;
    }
    service->host.parts = parts;
    broker_parts_read(service->core, broker_partition_at(service->host.topic, 0), &parts->read);
    return true;
}
