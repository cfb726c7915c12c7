// Stores each message once, keeps the recent ones in memory, and reads the others from the log.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/crc32c.h"
#include "lib/base/point.h"
#include "mqtt/shard/state.h"

struct mqtt_message *mqtt_body_message(struct mqtt_shard *shard, uint64_t number)
{
    struct mqtt_message *message = map_get_u64(&shard->by_message, number);
    if (message || !(message = mqtt_shard_allocate(shard, sizeof(*message))))
        return message;
    message->number = number;
    message->offset = -1;
    list_init(&message->age);
    list_init(&message->cached);
    if (map_put_u64(&shard->by_message, number, message, NULL))
        return message;
    mqtt_shard_release(shard, message, sizeof(*message));
    shard->has_failed = true;
    return NULL;
}

void mqtt_body_describe(struct mqtt_shard *shard, struct mqtt_message *message,
                        const struct mqtt_item *item, size_t size)
{
    if (message->account || !(message->account = mqtt_shard_account(shard, item->account)))
        return;
    message->size = (uint32_t)size;
    message->qos = mqtt_item_message(item).qos;
    message->expires_ms = (int64_t)item->time_ms;
    message->account->message_bytes += size;
    shard->stats.message_bytes += size;
}

void mqtt_body_place(struct mqtt_message *message, int64_t offset, struct slice rest)
{
    CHECK(message->size <= rest.size);
    message->offset = offset;
    message->distance = (uint32_t)rest.size;
    message->checksum = crc32c(0, rest.data, message->size);
}

static void body_set(struct mqtt_shard *shard, struct mqtt_message *message, const void *bytes)
{
    message->body = mqtt_shard_allocate(shard, message->size);
    if (!message->body)
        return;
    memcpy(message->body, bytes, message->size);
    shard->cache_size += message->size;
}

static void body_drop(struct mqtt_shard *shard, struct mqtt_message *message)
{
    if (message->body)
        shard->cache_size -= message->size;
    mqtt_shard_release(shard, message->body, message->size);
    message->body = NULL;
    list_remove(&message->cached);
}

struct mqtt_message *mqtt_body_store(struct mqtt_shard *shard, const struct mqtt_item *item)
{
    struct text *records = &shard->open.records;
    size_t start = records->size;
    mqtt_chunk_record(shard, item);
    shard->has_failed |= records->failed;
    struct mqtt_message *message = records->failed ? NULL : mqtt_body_message(shard, item->number);
    if (!message)
        return NULL;
    message->refs = 1;
    mqtt_body_describe(shard, message, item, records->size - start);
    body_set(shard, message, records->data + start);
    list_push_back(&shard->open.messages, &message->age);
    return shard->has_failed ? NULL : message;
}

void mqtt_body_free(struct mqtt_shard *shard, struct mqtt_message *take_message)
{
    body_drop(shard, take_message);
    if (take_message->account)
        take_message->account->message_bytes -= take_message->size;
    shard->stats.message_bytes -= take_message->size;
    list_remove(&take_message->age);
    map_remove_u64(&shard->by_message, take_message->number);
    mqtt_shard_release(shard, take_message, sizeof(*take_message));
}

/* During the load, a later item of the chunk may still name a message that has no references. */
void mqtt_body_unref(struct mqtt_shard *shard, struct mqtt_message *message)
{
    CHECK(message->refs > 0);
    if (--message->refs > 0)
        return;
    if (shard->is_started)
        mqtt_body_free(shard, message);
    else if (list_empty(&message->cached))
        list_push_back(&shard->released, &message->cached);
}

/* No later chunk can name these. The references from before the log's start are unknown, but a
 * round of cleaning records them all before it records their messages again. */
void mqtt_body_free_released(struct mqtt_shard *shard)
{
    struct list *node;
    while ((node = list_pop_front(&shard->released))) {
        struct mqtt_message *message = LIST_ENTRY(node, struct mqtt_message, cached);
        if (message->refs == 0)
            mqtt_body_free(shard, message);
    }
}

void mqtt_body_cache(struct mqtt_shard *shard, struct mqtt_message *message)
{
    if (message->body && list_empty(&message->cached))
        list_push_back(&shard->cache, &message->cached);
}

/* The newest body stays, so that a message larger than the cache can be delivered. */
void mqtt_body_evict(struct mqtt_shard *shard)
{
    size_t size_max =
        FAULT_POINT("mqtt: the cache of messages is emptied") ? 0 : shard->options.cache_size_max;
    while (shard->cache_size > size_max && shard->cache.next != shard->cache.prev)
        body_drop(shard, LIST_ENTRY(shard->cache.next, struct mqtt_message, cached));
}

void mqtt_body_read(struct mqtt_shard *shard, struct mqtt_message *message)
{
    if (shard->reading)
        return;
    CHECK(!message->body && message->offset >= 0);
    message->refs++;
    shard->reading = message;
    shard->options.ops->read(shard->options.arg, message->offset);
}

void mqtt_body_fill(struct mqtt_shard *shard, struct slice items)
{
    struct mqtt_item item;
    for (const uint8_t *at = items.data; !mqtt_item_read(&items, &item); at = items.data) {
        struct mqtt_message *message =
            item.kind == MQTT_ITEM_MESSAGE ? map_get_u64(&shard->by_message, item.number) : NULL;
        if (!message || message->body || message->size != (size_t)(items.data - at) ||
            message->checksum != crc32c(0, at, message->size))
            continue;
        body_set(shard, message, at);
        mqtt_body_cache(shard, message);
    }
}

void mqtt_body_filled(struct mqtt_shard *shard, int64_t offset_next)
{
    struct mqtt_message *message = shard->reading;
    shard->reading = NULL;
    if (message->body) { /* it must outlast its neighbours */
        list_remove(&message->cached);
        mqtt_body_cache(shard, message);
    } else if (message->offset < offset_next && !shard->has_failed) {
        message->is_lost = true;
        shard->stats.lost++;
    }
    mqtt_body_unref(shard, message);
}

/* Only a read of the whole record distinguishes damage from a temporary failure (invariant 9). */
void mqtt_body_parts_filled(struct mqtt_shard *shard)
{
    const struct mqtt_message *message = shard->reading;
    SOMETIMES("mqtt: a message is read without the rest of its record", message->body);
    if (message->body)
        mqtt_body_filled(shard, message->offset);
    else
        shard->options.ops->read(shard->options.arg, message->offset);
}
