// Executes the requests of the fronts.
// SPDX-License-Identifier: Apache-2.0
//
// After a change of leader a front repeats its unanswered requests, some of which may have taken
// effect. Only a message with QoS 0 or 1, and the retained messages of a subscription, then repeat.
#include "lib/base/point.h"
#include "lib/json/json.h"
#include "mqtt/shard/state.h"

#define LIST_SIZE ((size_t)256 << 10)
/* A step is a request, or a session, message or entry that it adds. */
#define STEPS_PER_RUN SHRINKABLE("mqtt: steps of requests in a run", 32768u, 8)

/* --- publishing ------------------------------------------------------------------------------- */

/* Whether a repeated message may have been refused before a later one was accepted. A message with
 * QoS 1 leaves no record of its acceptance, so this holds for all up to the refused one. */
static bool is_overtaken(const struct mqtt_client *client, const struct mqtt_item *request)
{
    uint64_t qos = client ? request->flags & MQTT_ITEM_QOS : 0;
    return (qos >= 2 && request->tag < client->accepted_tag) ||
           (qos >= 1 && client->overtaken_tag > 0 && request->tag <= client->overtaken_tag);
}

/* A refusal is recorded only with the next stored message, because a full disk may be its cause. */
static void refusal_record(struct mqtt_shard *shard, struct mqtt_client *client)
{
    if (client->refused_tag <= client->overtaken_tag)
        return;
    client->overtaken_tag = client->refused_tag;
    mqtt_client_record(shard, client, 0);
}

static void publish(struct mqtt_shard *shard, struct mqtt_client *client,
                    const struct mqtt_item *request, struct mqtt_item *result)
{
    struct mqtt_account *account =
        client ? client->account : mqtt_shard_account(shard, request->account);
    bool is_once = client && (request->flags & MQTT_ITEM_QOS) >= 2;
    const struct mqtt_incoming *incoming =
        is_once ? mqtt_client_incoming(shard, client, (uint16_t)request->id) : NULL;
    if (incoming) {
        result->number = incoming->number;
        result->flags = MQTT_ITEM_IS_REPEATED | (incoming->is_forwarded ? 1u : 0u);
        return;
    }
    size_t recorded_size = shard->open.records.size;
    /* A 3.1.1 client learns of a refusal only by the end of its connection, and then repeats the
     * message, which later ones must not have overtaken. */
    if (!account || is_overtaken(client, request) || (client && client->is_refusing) ||
        (is_once && !mqtt_shard_admits(shard)))
        result->id = WIRE_MQTT_QUOTA;
    else
        result->id = mqtt_match_publish(shard, account, client, request);
    if (result->id >= WIRE_MQTT_UNSPECIFIED) {
        SOMETIMES("mqtt: a message with QoS 2 is refused", is_once);
        if (client && request->flags & MQTT_ITEM_QOS) {
            client->is_refusing = client->flags & MQTT_ITEM_IS_V3;
            client->refused_tag = MAX(client->refused_tag, request->tag);
        }
    } else if (is_once) {
        client->accepted_tag = request->tag;
        result->number = mqtt_client_ticket(shard, client);
        mqtt_client_set_incoming(shard, client,
                                 &(struct mqtt_item){.id = request->id, .number = result->number});
    }
    if (client && shard->open.records.size > recorded_size)
        refusal_record(shard, client);
}

static enum wire_mqtt_reason incoming_change(struct mqtt_shard *shard, struct mqtt_client *client,
                                             const struct mqtt_item *request)
{
    const struct mqtt_incoming *incoming =
        mqtt_client_incoming(shard, client, (uint16_t)request->id);
    struct mqtt_item change = {.id = request->id};
    if (!incoming)
        return WIRE_MQTT_ID_NOT_FOUND;
    if (request->kind == MQTT_ITEM_FORWARDED) {
        change.number = incoming->number;
        change.flags = MQTT_ITEM_IS_FORWARDED;
    }
    mqtt_client_set_incoming(shard, client, &change);
    return WIRE_MQTT_OK;
}

/* --- administration --------------------------------------------------------------------------- */

static void client_describe(struct json_writer *w, const struct mqtt_client *client)
{
    size_t count = 0;
    list_for_each (node, &client->subscriptions)
        count++;
    json_object(w, NULL);
    json_string(w, "client_id", client->name);
    json_string(w, "user", client->user);
    json_text(w, "version", client->flags & MQTT_ITEM_IS_V3 ? "3.1.1" : "5");
    json_bool(w, "connected", client->token != 0);
    if (!client->token)
        json_int(w, "disconnected_ms", client->time_ms);
    if (client->expiry_s != MQTT_NEVER)
        json_uint(w, "expiry_s", client->expiry_s);
    json_uint(w, "subscriptions", count);
    json_uint(w, "queued", client->queue.count - client->queue.sent_count);
    json_uint(w, "in_flight", client->queue.sent_count);
    json_bool(w, "dropping", client->is_dropping);
    json_bool(w, "will", client->will.data != NULL);
    json_end(w);
}

/* The groups are on the first page. "more" tells that a page after the last session follows. */
static struct slice list_write(struct mqtt_shard *shard, const struct mqtt_item *request)
{
    static const struct mqtt_account empty = {0};
    const struct mqtt_account *account = map_get(&shard->accounts, request->account);
    const struct mqtt_client key = {.name = request->name};
    struct json_writer *w = JSON_WRITER(&shard->subject, JSON_PLAIN);
    account = account ? account : &empty;
    text_clear(w->out);
    json_object(w, NULL);
    json_uint(w, "total", account->clients.count);
    json_uint(w, "retained", account->retained.count);
    json_uint(w, "message_bytes", account->message_bytes);
    json_array(w, "sessions");
    const struct tree_node *node = tree_at_least(&account->clients, &key.by_name);
    if (node && mqtt_client_compare(node, &key.by_name) == 0)
        node = tree_next(node);
    for (; node && w->out->size < LIST_SIZE; node = tree_next(node))
        client_describe(w, CONTAINER_OF(node, const struct mqtt_client, by_name));
    json_end(w);
    json_bool(w, "more", node != NULL);
    json_array(w, "groups");
    for (node = key.name.size ? NULL : tree_first(&account->groups); node; node = tree_next(node)) {
        const struct mqtt_client *group = CONTAINER_OF(node, const struct mqtt_client, by_name);
        json_object(w, NULL);
        json_string(w, "filter", group->name);
        json_uint(w, "members", group->member_count);
        json_uint(w, "queued", group->queue.count);
        json_end(w);
    }
    json_end(w);
    json_end(w);
    shard->has_failed |= w->out->failed;
    return text_slice(w->out);
}

static enum wire_mqtt_reason delete_run(struct mqtt_shard *shard, const struct mqtt_item *request)
{
    const struct mqtt_account *account = map_get(&shard->accounts, request->account);
    struct mqtt_client *client =
        account ? mqtt_client_find(&account->clients, request->name) : NULL;
    if (!client)
        return WIRE_MQTT_ID_NOT_FOUND;
    if (!client->token || mqtt_client_disconnect(shard, client, WIRE_MQTT_ADMINISTRATIVE))
        mqtt_client_end(shard, client);
    return WIRE_MQTT_OK;
}

/* --- dispatch --------------------------------------------------------------------------------- */

static enum wire_mqtt_reason unsubscribe(struct mqtt_shard *shard, struct mqtt_client *client,
                                         struct slice filter)
{
    struct mqtt_subscription *subscription = mqtt_match_find(shard, client, filter);
    if (!subscription)
        return WIRE_MQTT_NO_SUBSCRIPTION;
    mqtt_chunk_record(shard, &(struct mqtt_item){.kind = MQTT_ITEM_UNSUBSCRIPTION,
                                                 .session = client->number,
                                                 .topic = filter});
    mqtt_match_remove(shard, subscription);
    return WIRE_MQTT_OK;
}

/* Returns whether the request has a result. */
static bool client_serve(struct mqtt_shard *shard, struct mqtt_client *client,
                         const struct mqtt_item *request, struct mqtt_item *result)
{
    switch (request->kind) {
    case MQTT_ITEM_DISCONNECT:
        if (request->flags & MQTT_ITEM_DROPS_WILL)
            mqtt_client_set_will(shard, client, SLICE_NULL);
        if (request->flags & MQTT_ITEM_SETS_EXPIRY)
            client->expiry_s = (uint32_t)request->expiry_s;
        mqtt_client_disconnect(shard, client, WIRE_MQTT_OK);
        return false;
    case MQTT_ITEM_SUBSCRIBE:
        result->id = mqtt_match_subscribe(shard, client, request);
        result->flags = MQTT_ITEM_OF_SUBSCRIBE | mqtt_client_copy_flags(client);
        return true;
    case MQTT_ITEM_UNSUBSCRIBE:
        result->id = unsubscribe(shard, client, request->topic);
        return true;
    case MQTT_ITEM_PUBLISH:
        publish(shard, client, request, result);
        return true;
    case MQTT_ITEM_RELEASE:
    case MQTT_ITEM_FORWARDED:
        result->id = incoming_change(shard, client, request);
        return request->kind == MQTT_ITEM_RELEASE;
    case MQTT_ITEM_ACKNOWLEDGE:
        mqtt_queue_acknowledge(shard, client, request);
        return false;
    case MQTT_ITEM_CREDIT:
        client->owed_size -= (uint32_t)MIN(request->number, client->owed_size);
        mqtt_queue_wake(shard, client);
        return false;
    default:
        return false;
    }
}

static void serve(struct mqtt_shard *shard, struct mqtt_front *front,
                  const struct mqtt_item *request, size_t size)
{
    struct mqtt_client *client = map_get_u64(&shard->by_token, request->token);
    struct mqtt_item result = {
        .kind = MQTT_ITEM_RESULT, .token = request->token, .tag = request->tag, .position = size};
    bool has_result = request->kind == MQTT_ITEM_LIST || request->kind == MQTT_ITEM_DELETE;
    if (request->kind == MQTT_ITEM_CONSUMED) {
        front->sent_size -= MIN(request->number, front->sent_size);
        mqtt_queue_wake_front(shard, front);
    } else if (request->kind == MQTT_ITEM_CONNECT && request->token) {
        mqtt_takeover_cancel(shard, request->token); /* it may wait for an earlier link */
        mqtt_client_connect(shard, front, request, false);
    } else if (request->kind == MQTT_ITEM_LIST) {
        result.payload = list_write(shard, request);
    } else if (request->kind == MQTT_ITEM_DELETE) {
        result.id = delete_run(shard, request);
    } else if (client && request->kind == MQTT_ITEM_ATTACH) {
        mqtt_client_attach(shard, client, front, request);
        mqtt_takeover_announce(shard, client);
    } else if (client) {
        has_result = client_serve(shard, client, request, &result);
    } else if (request->kind == MQTT_ITEM_PUBLISH &&
               (request->flags & MQTT_ITEM_IS_ANONYMOUS || !(request->flags & MQTT_ITEM_QOS))) {
        /* The client will not repeat a retained message with QoS 0 on its next connection. */
        publish(shard, NULL, request, &result);
        has_result = true;
    } else if (request->kind != MQTT_ITEM_DISCONNECT) {
        result.kind = MQTT_ITEM_ENDED;
        result.flags = WIRE_MQTT_UNAVAILABLE;
        has_result = true;
    }
    if (request->kind == MQTT_ITEM_DISCONNECT) {
        mqtt_takeover_cancel(shard, request->token);
        mqtt_takeover_finish(shard, request->token);
    }
    if (has_result)
        mqtt_chunk_event(shard, front, &result);
}

/* --- the backlog ------------------------------------------------------------------------------ */

struct deferred {
    struct list node; /* in shard.backlog */
    struct mqtt_front *front;
    struct slice rest; /* of bytes */
    size_t size;
    uint8_t bytes[] COUNTED_BY(size);
};

/* Returns the requests for which this run has no steps left. */
static struct slice serve_some(struct mqtt_shard *shard, struct mqtt_front *front,
                               struct slice requests)
{
    struct mqtt_item request;
    while (shard->request_steps < STEPS_PER_RUN) {
        size_t left = requests.size;
        uint64_t counter = shard->counter;
        if (shard->has_failed || !shard->is_started || mqtt_item_read(&requests, &request))
            return SLICE_NULL;
        serve(shard, front, &request, left - requests.size);
        shard->request_steps += 1 + shard->counter - counter;
        front->done_size += left - requests.size;
        mqtt_chunk_touch(shard, front);
        mqtt_chunk_boundary(shard);
    }
    return requests;
}

bool mqtt_request_run(struct mqtt_shard *shard)
{
    list_for_each_safe (node, following, &shard->backlog) {
        struct deferred *deferred = LIST_ENTRY(node, struct deferred, node);
        deferred->rest = serve_some(shard, deferred->front, deferred->rest);
        if (deferred->rest.size > 0)
            break;
        list_remove(node);
        mqtt_shard_release(shard, deferred, sizeof(*deferred) + deferred->size);
    }
    shard->request_steps = 0;
    return !list_empty(&shard->backlog);
}

void mqtt_request_drain(struct mqtt_shard *shard)
{
    while (mqtt_request_run(shard))
        continue;
}

/* The backlog is bounded, because each front limits its unanswered requests. */
void mqtt_request_input(struct mqtt_shard *shard, uint64_t id, struct slice requests,
                        int64_t now_ms)
{
    struct mqtt_front *front = mqtt_shard_front(shard, id);
    CHECK(shard->is_started && id != MQTT_SHARD_FRONT_HOST);
    shard->now_ms = now_ms;
    struct slice rest = list_empty(&shard->backlog) ? serve_some(shard, front, requests) : requests;
    struct deferred *deferred =
        rest.size > 0 ? mqtt_shard_allocate(shard, sizeof(*deferred) + rest.size) : NULL;
    if (!deferred)
        return;
    deferred->front = front;
    deferred->size = rest.size;
    deferred->rest = slice_make(memcpy(deferred->bytes, rest.data, rest.size), rest.size);
    list_push_back(&shard->backlog, &deferred->node);
}
