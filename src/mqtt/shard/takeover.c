// Holds a CONNECT until the previous connection with its client identifier has ended.
// SPDX-License-Identifier: Apache-2.0
//
// The two connections may have different fronts, so a CONNECT can overtake the DISCONNECT that its
// client has sent before. The old front therefore gets ENDED while its token is still valid. The
// front responds with the client's DISCONNECT if it has one. Otherwise it sends a DISCONNECT that
// keeps the will. Fronts of release 0.5 respond too. Nothing is recorded, because the new front
// repeats the CONNECT on a new link.
#include "mqtt/shard/state.h"

struct takeover {
    struct heap_node timer;
    uint64_t old_token;
    uint64_t new_token;
    uint64_t front; /* an id, because the front may be detached meanwhile */
    size_t size;
    uint8_t connect[] COUNTED_BY(size);
};

void mqtt_takeover_announce(struct mqtt_shard *shard, const struct mqtt_client *client)
{
    if (client->front && map_get_u64(&shard->takeovers, client->token))
        mqtt_chunk_event(shard, client->front,
                         &(struct mqtt_item){.kind = MQTT_ITEM_ENDED,
                                             .token = client->token,
                                             .flags = WIRE_MQTT_TAKEN_OVER});
}

/* A lost front may repeat a DISCONNECT on its next link. That wait counts from the loss, so that
 * the clients of a dead node are delayed only at first. */
static int64_t deadline_ms(const struct mqtt_shard *shard, const struct mqtt_client *client)
{
    const struct mqtt_shard_options *options = &shard->options;
    if (client->front)
        return shard->now_ms + options->takeover_ms;
    int64_t lost_ms = MIN(client->time_ms - options->grace_ms, shard->now_ms);
    return lost_ms + MIN(options->takeover_ms, options->grace_ms);
}

bool mqtt_takeover_hold(struct mqtt_shard *shard, struct mqtt_front *front,
                        const struct mqtt_item *request, const struct mqtt_client *client)
{
    int64_t due_ms = deadline_ms(shard, client);
    struct text bytes = {0};
    if (!client->token || due_ms <= shard->now_ms)
        return false;
    mqtt_item_write(&bytes, request);
    shard->has_failed |= bytes.failed;
    struct takeover *takeover =
        bytes.failed ? NULL : mqtt_shard_allocate(shard, sizeof(*takeover) + bytes.size);
    if (takeover) {
        *takeover = (struct takeover){.old_token = client->token,
                                      .new_token = request->token,
                                      .front = front->id,
                                      .size = bytes.size};
        slice_put(takeover->connect, text_slice(&bytes));
        heap_node_init(&takeover->timer);
        heap_insert(&shard->takeover_timers, &takeover->timer, (uint64_t)MAX(due_ms, 0));
        mqtt_shard_index(shard, &shard->takeovers, takeover->old_token, takeover);
        mqtt_shard_index(shard, &shard->takeovers, takeover->new_token, takeover);
        mqtt_takeover_announce(shard, client);
        mqtt_chunk_event(shard, front, request);
    }
    text_deinit(&bytes);
    return true;
}

static void takeover_end(struct mqtt_shard *shard, struct takeover *take_takeover, bool is_executed)
{
    struct mqtt_front *front = map_get_u64(&shard->fronts, take_takeover->front);
    struct slice bytes = slice_make(take_takeover->connect, take_takeover->size);
    struct mqtt_item request;
    heap_remove(&shard->takeover_timers, &take_takeover->timer);
    map_remove_u64(&shard->takeovers, take_takeover->old_token);
    map_remove_u64(&shard->takeovers, take_takeover->new_token);
    if (is_executed && front && !shard->has_failed && !mqtt_item_read(&bytes, &request))
        mqtt_client_connect(shard, front, &request, true);
    mqtt_shard_release(shard, take_takeover, sizeof(*take_takeover) + take_takeover->size);
}

void mqtt_takeover_finish(struct mqtt_shard *shard, uint64_t token)
{
    struct takeover *takeover = map_get_u64(&shard->takeovers, token);
    if (takeover && takeover->old_token == token)
        takeover_end(shard, takeover, true);
}

void mqtt_takeover_cancel(struct mqtt_shard *shard, uint64_t token)
{
    struct takeover *takeover = map_get_u64(&shard->takeovers, token);
    if (takeover && takeover->new_token == token)
        takeover_end(shard, takeover, false);
}

void mqtt_takeover_expire(struct mqtt_shard *shard)
{
    struct heap_node *first = heap_first(&shard->takeover_timers);
    takeover_end(shard, CONTAINER_OF(first, struct takeover, timer), true);
}
