// Chooses the parts of the log that have the next messages of the sessions that wait for a read.
// SPDX-License-Identifier: Apache-2.0
//
// A record of the log can have thousands of messages, of which a session may want only one. A read
// therefore takes only the wanted messages, but many at once, so that they share its fixed cost.
#include "lib/base/shrinkable.h"
#include "mqtt/shard/state.h"

#define PARTS_MAX      256
#define ENTRIES_MAX    SHRINKABLE("mqtt: entries that a read considers", 4096u, 1)
#define TOTAL_SIZE_MAX ((size_t)1 << 20)
#define GAP_SIZE_MAX   512 /* between two messages; reading it is cheaper than a second part */

struct plan {
    struct mqtt_shard_part parts[PARTS_MAX];
    size_t count;
    size_t size;
    size_t size_max;
    size_t share_size; /* of the cache, for messages that a session cannot send yet */
    unsigned entry_count;
};

static bool is_full(const struct plan *plan)
{
    return plan->count == PARTS_MAX || plan->size > plan->size_max ||
           plan->entry_count >= ENTRIES_MAX;
}

static bool follows_closely(const struct mqtt_shard_part *part, const struct mqtt_message *message)
{
    uint32_t end_distance = part->distance - part->size;
    return part->offset == message->offset && message->distance <= end_distance &&
           end_distance - message->distance <= GAP_SIZE_MAX;
}

static void message_add(struct plan *plan, const struct mqtt_message *message)
{
    if (plan->count == 0 || !follows_closely(&plan->parts[plan->count - 1], message))
        plan->parts[plan->count++] =
            (struct mqtt_shard_part){.offset = message->offset, .distance = message->distance};
    struct mqtt_shard_part *part = &plan->parts[plan->count - 1];
    uint32_t size = part->distance - message->distance + message->size;
    plan->size += size - part->size;
    part->size = size;
}

/* The cache could evict messages that are read too early, so a session gets its next message and
 * the others that it can send now. Beyond these, it gets only its share. */
static void client_add(struct plan *plan, const struct mqtt_shard *shard,
                       const struct mqtt_client *client)
{
    const struct mqtt_queue *queue = &client->queue;
    size_t sendable_size = mqtt_queue_room(shard, client), size = 0;
    for (uint32_t i = queue->next; i < queue->count && !is_full(plan); i++) {
        const struct mqtt_entry *entry = &queue->at[i];
        if (entry->id && i >= client->window)
            sendable_size = 0;
        size += entry->message->size;
        if (i > queue->next && size > MAX(sendable_size, plan->share_size))
            break;
        plan->entry_count++;
        if (mqtt_queue_needs_body(entry))
            message_add(plan, entry->message);
    }
}

void mqtt_prefetch_start(struct mqtt_shard *shard, struct mqtt_message *first)
{
    size_t size_max = shard->options.cache_size_max / 2;
    struct plan plan = {.size_max = MIN(size_max, TOTAL_SIZE_MAX),
                        .share_size = size_max / MAX(shard->by_token.count, 1)};
    list_for_each (node, &shard->readers) {
        client_add(&plan, shard, LIST_ENTRY(node, struct mqtt_client, ready));
        if (is_full(&plan))
            break;
    }
    CHECK(!shard->reading && plan.count > 0 && plan.parts[0].offset == first->offset);
    first->refs++;
    shard->reading = first;
    shard->has_failed |=
        !shard->options.ops->read_parts(shard->options.arg, plan.parts, plan.count);
}
