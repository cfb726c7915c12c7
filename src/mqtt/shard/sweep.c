// Removes the expired messages that wait behind an unexpired one in a queue.
// SPDX-License-Identifier: Apache-2.0
//
// A cursor can remove only the first entries, and a load cannot drop an entry by its time, because
// a later cursor may show that it was sent. A sweep therefore records the remaining queue again.
//
// A queue is scanned after an eighth of it has changed, or when a quarter of it has expired. It is
// swept only if an eighth has expired. The work is thus linear in the number of queued messages.
#include "mqtt/shard/state.h"

#define CHANGED_PART 8
#define DUE_PART     4
#define SWEPT_PART   8
#define RETRY_MS     1000
/* The remaining lifetimes are counted in buckets, 8 for each power of 2. */
#define LIFETIME_BITS 42 /* suffice for an expiry interval in milliseconds */
#define BUCKET_COUNT  (8 * (LIFETIME_BITS - 2))

static unsigned bucket_of(int64_t lifetime_ms)
{
    uint64_t ms = (uint64_t)MIN(MAX(lifetime_ms, 0), (INT64_C(1) << LIFETIME_BITS) - 1);
    unsigned shift = (unsigned)(60 - __builtin_clzll(ms | 8));
    return 8 * shift + (unsigned)(ms >> shift);
}

static int64_t bucket_last_ms(unsigned bucket)
{
    unsigned shift = bucket < 8 ? 0 : bucket / 8 - 1;
    return ((int64_t)(bucket - 8 * shift + 1) << shift) - 1;
}

uint32_t mqtt_sweep_plan(const struct mqtt_shard *shard, struct mqtt_queue *queue)
{
    uint32_t counts[BUCKET_COUNT] = {0}, sum = 0;
    queue->change_count = 0;
    queue->first_expiry_ms = queue->sweep_ms = 0;
    for (uint32_t i = queue->sent_count; i < queue->count; i++) {
        int64_t expires_ms = queue->at[i].message->expires_ms;
        if (expires_ms)
            counts[bucket_of(expires_ms - shard->now_ms)]++;
        mqtt_state_note_expiry(queue, expires_ms);
    }
    for (unsigned i = 0; i < BUCKET_COUNT && queue->first_expiry_ms && !queue->sweep_ms; i++) {
        sum += counts[i];
        if (sum > (queue->count - 1) / DUE_PART)
            queue->sweep_ms = shard->now_ms + bucket_last_ms(i);
    }
    return counts[0];
}

int64_t mqtt_sweep_due_ms(const struct mqtt_queue *queue)
{
    bool has_changed = queue->change_count > queue->count / CHANGED_PART;
    int64_t due_ms = has_changed ? queue->first_expiry_ms : queue->sweep_ms;
    return due_ms && queue->count - queue->sent_count > 1 ? due_ms : INT64_MAX;
}

/* The queue gets a new array. The old one keeps the expired entries for mqtt_sweep_release(). */
static void sweep(struct mqtt_shard *shard, struct mqtt_queue *queue, uint32_t expired_count)
{
    struct mqtt_queue *swept = &shard->swept;
    uint32_t count = queue->count - expired_count, kept = 0;
    struct mqtt_entry *memory = mqtt_shard_allocate(shard, count * sizeof(*memory));
    if (!memory)
        return;
    *swept =
        (struct mqtt_queue){.memory = queue->memory, .at = queue->at, .capacity = queue->capacity};
    for (uint32_t i = 0; i < queue->count; i++) {
        const struct mqtt_entry entry = queue->at[i];
        if (i < queue->sent_count || !mqtt_state_is_expired(shard, entry.message)) {
            memory[kept++] = entry;
            continue;
        }
        queue->copy_count -= (entry.flags & MQTT_ITEM_IS_COPY) != 0;
        queue->shared_count -= entry.group != 0;
        swept->at[swept->count++] = entry;
    }
    CHECK(kept == count);
    queue->memory = queue->at = memory;
    queue->capacity = queue->count = count;
    shard->stats.queued -= expired_count;
    shard->stats.expired += expired_count;
}

bool mqtt_sweep_run(struct mqtt_shard *shard, struct mqtt_client *client)
{
    struct mqtt_queue *queue = &client->queue;
    CHECK(!shard->swept.memory);
    if (mqtt_sweep_due_ms(queue) > shard->now_ms)
        return false;
    /* A full disk would refuse a large chunk, for which all acknowledgements would then wait. */
    if (shard->options.ops->storage_max(shard->options.arg, SLICE_NULL) == 0) {
        queue->first_expiry_ms = queue->sweep_ms = shard->now_ms + RETRY_MS;
        return false;
    }
    shard->expiry_steps += queue->count;
    uint32_t expired_count = mqtt_sweep_plan(shard, queue);
    if (expired_count <= (queue->count - 1) / SWEPT_PART)
        return false;
    sweep(shard, queue, expired_count);
    (void)mqtt_sweep_plan(shard, queue);
    mqtt_client_record(shard, client, MQTT_ITEM_IS_FULL);
    mqtt_queue_record(shard, client);
    return true;
}

void mqtt_sweep_release(struct mqtt_shard *shard)
{
    struct mqtt_queue *swept = &shard->swept;
    for (; swept->count > 0 && shard->expiry_steps < MQTT_EXPIRY_STEPS; shard->expiry_steps++)
        mqtt_body_unref(shard, swept->at[--swept->count].message);
    if (swept->count > 0)
        return;
    mqtt_shard_release(shard, swept->memory, swept->capacity * sizeof(*swept->at));
    swept->memory = NULL;
}
