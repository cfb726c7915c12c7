// The life of a session: connections, takeover, wills and expiry.
// SPDX-License-Identifier: Apache-2.0
#include "mqtt/shard/state.h"

#define SPARE_SIZE_MAX ((size_t)256 << 10) /* of a lane's tickets */

struct mqtt_client *mqtt_client_new(struct mqtt_shard *shard, uint64_t number)
{
    struct mqtt_client *client = mqtt_shard_allocate(shard, sizeof(*client));
    if (!client)
        return NULL;
    client->number = number;
    list_init(&client->subscriptions);
    list_init(&client->members);
    list_init(&client->incoming);
    list_init(&client->attached);
    list_init(&client->ready);
    list_init(&client->dirty);
    heap_node_init(&client->timer);
    list_push_back(&shard->clients, &client->age);
    return client;
}

int mqtt_client_compare(const struct tree_node *a, const struct tree_node *b)
{
    return slice_compare(CONTAINER_OF(a, const struct mqtt_client, by_name)->name,
                         CONTAINER_OF(b, const struct mqtt_client, by_name)->name);
}

struct mqtt_client *mqtt_client_find(const struct tree *tree, struct slice name)
{
    const struct mqtt_client key = {.name = name};
    struct tree_node *node = tree_find(tree, &key.by_name);
    return node ? CONTAINER_OF(node, struct mqtt_client, by_name) : NULL;
}

static struct tree *tree_of(const struct mqtt_client *client)
{
    return client->flags & MQTT_ITEM_IS_GROUP ? &client->account->groups
                                              : &client->account->clients;
}

void mqtt_client_describe(struct mqtt_shard *shard, struct mqtt_client *client,
                          const struct mqtt_item *item)
{
    client->flags = item->flags & (MQTT_ITEM_IS_GROUP | MQTT_ITEM_IS_V3 | MQTT_ITEM_WAS_PRESENT);
    client->expiry_s = (uint32_t)item->expiry_s;
    client->queued_max = item->queued_max ? (uint32_t)MIN(item->queued_max, MQTT_SHARD_QUEUED_MAX)
                                          : MQTT_SHARD_QUEUED_DEFAULT;
    if (client->name.data)
        return;
    uint8_t *names = mqtt_shard_allocate(shard, item->name.size + item->user.size + 1);
    if (!names)
        return;
    slice_put(slice_put(names, item->name), item->user);
    client->name = slice_make(names, item->name.size);
    client->user = slice_make(names + item->name.size, item->user.size);
    client->account = mqtt_shard_account(shard, item->account);
}

bool mqtt_client_enter(struct mqtt_shard *shard, struct mqtt_client *client)
{
    if (!client->account || tree_insert(tree_of(client), &client->by_name))
        return false;
    shard->stats.sessions += !(client->flags & MQTT_ITEM_IS_GROUP);
    return true;
}

/* --- records ---------------------------------------------------------------------------------- */

void mqtt_client_record(struct mqtt_shard *shard, struct mqtt_client *client, unsigned flags)
{
    flags |= client->flags | (client->will.data ? MQTT_ITEM_HAS_WILL : 0u);
    uint64_t tag = client->overtaken_tag << MQTT_SESSION_TAG_SHIFT;
    mqtt_chunk_record(shard, &(struct mqtt_item){
                                 .kind = MQTT_ITEM_SESSION,
                                 .session = client->number,
                                 .flags = flags | tag,
                                 .token = client->token,
                                 .expiry_s = client->expiry_s,
                                 .time_ms = client->token ? 0 : (uint64_t)client->time_ms,
                                 .queued_max = client->queued_max,
                                 .account = client->account->name,
                                 .name = client->name,
                                 .user = client->user,
                             });
}

static bool will_read(struct slice bytes, struct mqtt_item *out)
{
    return !mqtt_item_read(&bytes, out) && out->kind == MQTT_ITEM_WILL;
}

static void will_record(struct mqtt_shard *shard, const struct mqtt_client *client)
{
    struct mqtt_item will;
    if (!will_read(client->will, &will))
        return;
    will.session = client->number;
    mqtt_chunk_record(shard, &will);
}

static uint64_t incoming_key(const struct mqtt_client *client, uint16_t id)
{
    return (uint64_t)((uintptr_t)client / sizeof(*client)) << 16 | id;
}

struct mqtt_incoming *mqtt_client_incoming(struct mqtt_shard *shard, struct mqtt_client *client,
                                           uint16_t id)
{
    return map_get_u64(&shard->incoming, incoming_key(client, id));
}

uint64_t mqtt_client_ticket(struct mqtt_shard *shard, const struct mqtt_client *client)
{
    /* Session numbers may be evenly spaced, so they are mixed. */
    size_t lane = (client->number * UINT64_C(0x9e3779b97f4a7c15) >> 32) % TICKET_LANES;
    struct text *spare = &shard->lanes[lane].spare;
    uint64_t ticket;
    if (spare->size == 0)
        return ticket_first(shard->producer_base + shard->lanes[lane].count++ * TICKET_LANES +
                            lane);
    spare->size -= sizeof(ticket);
    memcpy(&ticket, spare->data + spare->size, sizeof(ticket));
    return ticket;
}

/* A ticket of an earlier load is not continued: after a restore, a topic may know its successor. */
static void ticket_return(struct mqtt_shard *shard, uint64_t ticket)
{
    uint64_t index = ticket_producer(ticket) - shard->producer_base,
             next = ticket_successor(ticket);
    struct text *spare = &shard->lanes[index % TICKET_LANES].spare;
    if (!next || index / TICKET_LANES >= shard->lanes[index % TICKET_LANES].count ||
        spare->size >= SPARE_SIZE_MAX)
        return;
    text_add(spare, slice_make(&next, sizeof(next)));
    if (spare->failed) {
        text_deinit(spare);
        text_init(spare);
    }
}

static void incoming_free(struct mqtt_shard *shard, struct mqtt_client *client,
                          struct mqtt_incoming *take_incoming)
{
    map_remove_u64(&shard->incoming, incoming_key(client, take_incoming->id));
    list_remove(&take_incoming->node);
    ticket_return(shard, take_incoming->number);
    mqtt_shard_release(shard, take_incoming, sizeof(*take_incoming));
}

void mqtt_client_set_incoming(struct mqtt_shard *shard, struct mqtt_client *client,
                              const struct mqtt_item *item)
{
    struct mqtt_incoming *incoming = mqtt_client_incoming(shard, client, (uint16_t)item->id);
    uint64_t flags = item->flags | client->accepted_tag << MQTT_INCOMING_TAG_SHIFT;
    mqtt_chunk_record(shard, &(struct mqtt_item){.kind = MQTT_ITEM_INCOMING,
                                                 .session = client->number,
                                                 .id = item->id,
                                                 .number = item->number,
                                                 .flags = flags});
    if (item->number == 0) {
        if (incoming)
            incoming_free(shard, client, incoming);
        return;
    }
    if (!incoming) {
        if (!(incoming = mqtt_shard_allocate(shard, sizeof(*incoming))))
            return;
        incoming->id = (uint16_t)item->id;
        list_push_back(&client->incoming, &incoming->node);
        mqtt_shard_index(shard, &shard->incoming, incoming_key(client, incoming->id), incoming);
    }
    incoming->number = item->number;
    incoming->is_forwarded = item->flags & MQTT_ITEM_IS_FORWARDED;
}

static struct mqtt_item subscription_item(enum mqtt_item_kind kind, const struct list *node)
{
    const struct mqtt_subscription *subscription =
        LIST_ENTRY(node, const struct mqtt_subscription, node);
    return (struct mqtt_item){.kind = kind,
                              .token = subscription->client->token,
                              .session = subscription->client->number,
                              .flags = subscription->options,
                              .subscription_id = subscription->id,
                              .topic = mqtt_state_filter(subscription)};
}

void mqtt_client_rewrite(struct mqtt_shard *shard, struct mqtt_client *client)
{
    mqtt_client_record(shard, client, MQTT_ITEM_IS_FULL);
    mqtt_queue_record(shard, client);
    if (client->flags & MQTT_ITEM_IS_GROUP)
        return;
    will_record(shard, client);
    list_for_each (node, &client->subscriptions) {
        struct mqtt_item item = subscription_item(MQTT_ITEM_SUBSCRIPTION, node);
        mqtt_chunk_record(shard, &item);
    }
    list_for_each (node, &client->incoming) {
        const struct mqtt_incoming *incoming = LIST_ENTRY(node, struct mqtt_incoming, node);
        mqtt_client_set_incoming(shard, client,
                                 &(struct mqtt_item){.id = incoming->id,
                                                     .number = incoming->number,
                                                     .flags = incoming->is_forwarded});
    }
}

/* --- wills ------------------------------------------------------------------------------------ */

void mqtt_client_set_will(struct mqtt_shard *shard, struct mqtt_client *client, struct slice will)
{
    mqtt_shard_release(shard, (void *)client->will.data, client->will.size);
    uint8_t *copy = will.size > 0 ? mqtt_shard_allocate(shard, will.size) : NULL;
    client->will = copy ? slice_make(memcpy(copy, will.data, will.size), will.size) : SLICE_NULL;
}

/* The caller records the removal of the will, in the same chunk as its message. */
static void will_publish(struct mqtt_shard *shard, struct mqtt_client *client)
{
    struct slice account = client->account->name;
    struct mqtt_front *host;
    struct mqtt_item will;
    if (will_read(client->will, &will) &&
        shard->options.ops->will_is_allowed(shard->options.arg, account, &will) &&
        (host = mqtt_shard_front(shard, MQTT_SHARD_FRONT_HOST))) {
        mqtt_match_publish(shard, client->account, client, &will);
        mqtt_chunk_event(shard, host,
                         &(struct mqtt_item){.kind = MQTT_ITEM_WILL_DUE,
                                             .account = account,
                                             .payload = client->will});
        shard->stats.wills++;
    }
    mqtt_client_set_will(shard, client, SLICE_NULL);
}

/* --- deadlines -------------------------------------------------------------------------------- */

static int64_t will_ms(const struct mqtt_client *client)
{
    struct mqtt_item will;
    return will_read(client->will, &will) ? client->time_ms + (int64_t)(uint32_t)will.delay_s * 1000
                                          : INT64_MAX;
}

static int64_t end_ms(const struct mqtt_client *client)
{
    return client->expiry_s == MQTT_NEVER || client->flags & MQTT_ITEM_IS_GROUP
               ? INT64_MAX
               : client->time_ms + (int64_t)client->expiry_s * 1000;
}

static int64_t resend_ms(const struct mqtt_client *client)
{
    return client->wait_ms && client->queue.next > 0 ? client->time_ms + client->wait_ms
                                                     : INT64_MAX;
}

void mqtt_client_schedule(struct mqtt_shard *shard, struct mqtt_client *client)
{
    const struct mqtt_queue *queue = &client->queue;
    int64_t due_ms = client->front   ? resend_ms(client)
                     : client->token ? client->time_ms
                                     : MIN(will_ms(client), end_ms(client));
    if (queue->sent_count < queue->count && queue->at[queue->sent_count].message->expires_ms)
        due_ms = MIN(due_ms, queue->at[queue->sent_count].message->expires_ms);
    due_ms = MIN(due_ms, mqtt_sweep_due_ms(queue));
    if (due_ms == INT64_MAX || (client->timer.linked && (int64_t)client->timer.key <= due_ms))
        return;
    heap_remove(&shard->timers, &client->timer);
    heap_insert(&shard->timers, &client->timer, (uint64_t)MAX(due_ms, 0));
}

/* Publishes the will and ends the session of a disconnected client, if their times have come. */
static bool absence_check(struct mqtt_shard *shard, struct mqtt_client *client)
{
    /* An interval of 0 must not depend on the clock, which may have been set back. */
    if (client->expiry_s == 0 || end_ms(client) <= shard->now_ms) {
        mqtt_client_end(shard, client);
        return false;
    }
    if (will_ms(client) <= MAX(shard->now_ms, client->time_ms)) {
        will_publish(shard, client);
        mqtt_client_record(shard, client, 0);
    }
    return true;
}

bool mqtt_client_check(struct mqtt_shard *shard, struct mqtt_client *client)
{
    if (client->token && !client->front && client->time_ms <= shard->now_ms)
        return mqtt_client_disconnect(shard, client, WIRE_MQTT_OK);
    if (!client->token && !(client->flags & MQTT_ITEM_IS_GROUP) && !absence_check(shard, client))
        return false;
    if (client->front && resend_ms(client) <= shard->now_ms) {
        client->queue.next = 0;
        mqtt_queue_wake(shard, client);
    }
    mqtt_queue_expire(shard, client);
    mqtt_client_schedule(shard, client);
    return true;
}

/* --- connections ------------------------------------------------------------------------------ */

unsigned mqtt_client_copy_flags(const struct mqtt_client *client)
{
    if (!client->is_catching_up)
        return 0;
    return MQTT_ITEM_HAS_COPIES | (client->queue.has_qos0_copy ? 0u : MQTT_ITEM_KEEPS_COPIES);
}

void mqtt_client_detach(struct mqtt_shard *shard, struct mqtt_client *client)
{
    client->front = NULL;
    client->queue.next = client->owed_size = 0;
    list_remove(&client->attached);
    list_remove(&client->ready);
}

void mqtt_client_attach(struct mqtt_shard *shard, struct mqtt_client *client,
                        struct mqtt_front *front, const struct mqtt_item *request)
{
    mqtt_client_detach(shard, client);
    client->front = front;
    client->window = (uint16_t)MAX(MIN(request->window, UINT16_MAX), 1u);
    client->wait_ms = (uint32_t)request->wait_ms;
    client->time_ms = shard->now_ms;
    client->is_catching_up = request->kind == MQTT_ITEM_ATTACH || client->queue.copy_count > 0;
    list_push_back(&front->clients, &client->attached);
    mqtt_queue_wake(shard, client);
}

bool mqtt_client_disconnect(struct mqtt_shard *shard, struct mqtt_client *client,
                            enum wire_mqtt_reason reason)
{
    if (client->front && reason != WIRE_MQTT_OK)
        mqtt_chunk_event(
            shard, client->front,
            &(struct mqtt_item){.kind = MQTT_ITEM_ENDED, .token = client->token, .flags = reason});
    mqtt_client_detach(shard, client);
    map_remove_u64(&shard->by_token, client->token);
    client->token = 0;
    client->time_ms = shard->now_ms;
    client->is_refusing = false;
    if (!absence_check(shard, client))
        return false;
    mqtt_queue_take_back(shard, client, false);
    mqtt_client_record(shard, client, 0);
    if (!list_empty(&client->dirty))
        mqtt_queue_record_cursor(shard, client);
    mqtt_client_schedule(shard, client);
    return true;
}

void mqtt_client_end(struct mqtt_shard *shard, struct mqtt_client *take_client)
{
    struct mqtt_client *client = take_client;
    struct list *node;
    CHECK(!client->front && client->member_count == 0);
    if (shard->is_started)
        mqtt_queue_take_back(shard, client, true);
    while ((node = list_first(&client->subscriptions)))
        mqtt_match_remove(shard, LIST_ENTRY(node, struct mqtt_subscription, node));
    if (shard->is_started)
        will_publish(shard, client);
    while ((node = list_first(&client->incoming)))
        incoming_free(shard, client, LIST_ENTRY(node, struct mqtt_incoming, node));
    mqtt_chunk_record(shard, &(struct mqtt_item){.kind = MQTT_ITEM_END, .session = client->number});
    mqtt_client_set_will(shard, client, SLICE_NULL);
    mqtt_queue_clear(shard, client);
    if (client->account && mqtt_client_find(tree_of(client), client->name) == client) {
        tree_remove(tree_of(client), &client->by_name);
        shard->stats.sessions -= !(client->flags & MQTT_ITEM_IS_GROUP);
    }
    map_remove_u64(&shard->by_number, client->number);
    heap_remove(&shard->timers, &client->timer);
    list_remove(&client->age);
    list_remove(&client->ready);
    list_remove(&client->dirty);
    mqtt_shard_release(shard, (void *)client->name.data, client->name.size + client->user.size + 1);
    mqtt_shard_release(shard, client, sizeof(*client));
}

/* Ends what a new connection replaces, and returns the session if that is resumed. */
static struct mqtt_client *take_over(struct mqtt_shard *shard, struct mqtt_client *client,
                                     const struct mqtt_item *request)
{
    if (client->token ? !mqtt_client_disconnect(shard, client, WIRE_MQTT_TAKEN_OVER)
                      : !absence_check(shard, client))
        return NULL;
    if (!(request->flags & MQTT_ITEM_IS_CLEAN) && slice_equal(client->user, request->user))
        return client;
    mqtt_client_end(shard, client);
    return NULL;
}

/* known is the session with the request's client identifier, or NULL. */
static bool admits_connection(struct mqtt_shard *shard, const struct mqtt_client *known,
                              const struct mqtt_item *request)
{
    bool is_persistent = request->expiry_s > 0, has_will = request->payload.size > 0;
    /* A known client may always return, because only that empties its queue. */
    if (known && (known->expiry_s > 0 || !is_persistent))
        return true;
    /* A connection that leaves nothing behind may use the margin of a full budget. */
    return is_persistent || has_will ? mqtt_shard_admits(shard)
                                     : mqtt_shard_admits_entries(shard, 1);
}

/* Only one CONNECT waits for a connection, so an earlier one takes the session first. */
static struct mqtt_client *latest_client(struct mqtt_shard *shard, struct mqtt_account *account,
                                         struct slice name)
{
    const struct mqtt_client *client = mqtt_client_find(&account->clients, name);
    if (client && client->token)
        mqtt_takeover_finish(shard, client->token);
    return mqtt_client_find(&account->clients, name);
}

/* Returns NULL with the refusal OK if the request waits. */
static struct mqtt_client *connection_begin(struct mqtt_shard *shard, struct mqtt_front *front,
                                            const struct mqtt_item *request, bool has_waited,
                                            enum wire_mqtt_reason *out_refusal)
{
    struct mqtt_account *account = mqtt_shard_account(shard, request->account);
    *out_refusal = WIRE_MQTT_QUOTA;
    if (!account)
        return NULL;
    struct mqtt_client *client = has_waited ? mqtt_client_find(&account->clients, request->name)
                                            : latest_client(shard, account, request->name);
    /* Another user must neither read nor delete the queue of a session that has not expired. */
    if (client && client->expiry_s > 0 && !slice_equal(client->user, request->user)) {
        if (client->token || absence_check(shard, client)) {
            *out_refusal = WIRE_MQTT_BAD_CLIENT_ID;
            return NULL;
        }
        client = NULL;
    }
    /* A request that has waited was admitted before, and its predecessor has ended for it. */
    if (!has_waited && !admits_connection(shard, client, request))
        return NULL;
    if (!has_waited && client && mqtt_takeover_hold(shard, front, request, client)) {
        *out_refusal = WIRE_MQTT_OK;
        return NULL;
    }
    if (client)
        client = take_over(shard, client, request);
    bool is_present = client != NULL;
    if (!client && !(client = mqtt_client_new(shard, ++shard->counter)))
        return NULL;
    mqtt_client_describe(shard, client, request);
    client->flags = (request->flags & MQTT_ITEM_IS_V3) | (is_present ? MQTT_ITEM_WAS_PRESENT : 0);
    if (!is_present && !mqtt_client_enter(shard, client))
        return NULL;
    client->token = request->token;
    client->accepted_tag = client->refused_tag = client->overtaken_tag = 0;
    mqtt_shard_index(shard, &shard->by_token, client->token, client);
    mqtt_client_set_will(shard, client, request->payload);
    mqtt_client_record(shard, client, 0);
    will_record(shard, client);
    return client;
}

void mqtt_client_connect(struct mqtt_shard *shard, struct mqtt_front *front,
                         const struct mqtt_item *request, bool has_waited)
{
    /* A known token means that the front repeats a request whose answer was lost. */
    struct mqtt_client *client = map_get_u64(&shard->by_token, request->token);
    enum wire_mqtt_reason refusal;
    if (!client && !(client = connection_begin(shard, front, request, has_waited, &refusal))) {
        if (refusal != WIRE_MQTT_OK)
            mqtt_chunk_event(shard, front,
                             &(struct mqtt_item){.kind = MQTT_ITEM_ENDED,
                                                 .token = request->token,
                                                 .flags = refusal});
        return;
    }
    mqtt_client_attach(shard, client, front, request);
    list_for_each (node, &client->subscriptions) {
        struct mqtt_item item = subscription_item(MQTT_ITEM_RESTORED, node);
        mqtt_chunk_event(shard, front, &item);
    }
    mqtt_chunk_event(shard, front,
                     &(struct mqtt_item){.kind = MQTT_ITEM_CONNECTED,
                                         .token = client->token,
                                         .flags = (client->flags & MQTT_ITEM_WAS_PRESENT) |
                                                  mqtt_client_copy_flags(client)});
}
