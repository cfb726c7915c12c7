// Creates and loads the shard, and runs its timers.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/hash.h"
#include "mqtt/shard/state.h"

#define TIMERS_PER_RUN SHRINKABLE("mqtt: timers in a run", 1024, 1)
/* Stored numbers and times are below this, so that sums of them cannot overflow. */
/* The first allocation of a queue, and an entry's record. */
#define ENTRY_COST   (2 * sizeof(struct mqtt_entry) + BUDGET_MALLOC_SIZE + 32)
#define NUMBER_LIMIT ((uint64_t)1 << 62)

/* --- memory ----------------------------------------------------------------------------------- */

void *mqtt_shard_allocate(struct mqtt_shard *shard, size_t size)
{
    void *memory = calloc(1, size);
    if (!memory) {
        shard->has_failed = true;
        return NULL;
    }
    budget_charge_always(shard->options.budget, size + BUDGET_MALLOC_SIZE);
    shard->stats.memory_bytes += size + BUDGET_MALLOC_SIZE;
    return memory;
}

void mqtt_shard_release(struct mqtt_shard *shard, void *take_memory, size_t size)
{
    if (!take_memory)
        return;
    free(take_memory);
    budget_release(shard->options.budget, size + BUDGET_MALLOC_SIZE);
    shard->stats.memory_bytes -= size + BUDGET_MALLOC_SIZE;
}

void mqtt_shard_index(struct mqtt_shard *shard, struct map *map, uint64_t key, void *value)
{
    shard->has_failed |= !map_put_u64(map, key, value, NULL);
}

bool mqtt_shard_admits(struct mqtt_shard *shard)
{
    bool admits = budget_admits(shard->options.budget);
    shard->stats.refused += !admits;
    return admits;
}

bool mqtt_shard_admits_entries(struct mqtt_shard *shard, size_t count)
{
    bool admits = budget_charge(shard->options.budget, count * ENTRY_COST);
    if (admits)
        budget_release(shard->options.budget, count * ENTRY_COST);
    shard->stats.refused += !admits;
    return admits;
}

struct mqtt_account *mqtt_shard_account(struct mqtt_shard *shard, struct slice name)
{
    struct mqtt_account *account = map_get(&shard->accounts, slice_or_empty(name));
    if (account || !(account = mqtt_shard_allocate(shard, sizeof(*account) + name.size)))
        return account;
    slice_put((uint8_t *)(account + 1), name);
    account->name = slice_make(account + 1, name.size);
    account->number = shard->accounts.count;
    tree_init(&account->clients, mqtt_client_compare);
    tree_init(&account->groups, mqtt_client_compare);
    tree_init(&account->retained, mqtt_retained_compare);
    if (map_put(&shard->accounts, account->name, account, NULL))
        return account;
    mqtt_shard_release(shard, account, sizeof(*account) + name.size);
    shard->has_failed = true;
    return NULL;
}

/* --- fronts ----------------------------------------------------------------------------------- */

struct mqtt_front *mqtt_shard_front(struct mqtt_shard *shard, uint64_t id)
{
    struct mqtt_front *front = map_get_u64(&shard->fronts, id);
    if (front || !(front = mqtt_shard_allocate(shard, sizeof(*front))))
        return front;
    front->id = id;
    list_init(&front->clients);
    list_init(&front->ready);
    list_init(&front->busy);
    list_init(&front->dirty);
    if (map_put_u64(&shard->fronts, id, front, NULL))
        return front;
    mqtt_shard_release(shard, front, sizeof(*front));
    shard->has_failed = true;
    return NULL;
}

void mqtt_shard_detach(struct mqtt_shard *shard, uint64_t id, int64_t now_ms)
{
    mqtt_request_drain(shard); /* the backlog refers to the front */
    struct mqtt_front *front = map_remove_u64(&shard->fronts, id);
    struct list *node;
    if (!front)
        return;
    shard->now_ms = now_ms;
    while ((node = list_first(&front->clients))) {
        struct mqtt_client *client = LIST_ENTRY(node, struct mqtt_client, attached);
        mqtt_client_detach(shard, client);
        client->time_ms = now_ms + shard->options.grace_ms;
        mqtt_client_schedule(shard, client);
    }
    list_remove(&front->busy);
    list_remove(&front->dirty);
    text_deinit(&front->events);
    mqtt_shard_release(shard, front, sizeof(*front));
}

/* --- loading ---------------------------------------------------------------------------------- */

static struct mqtt_client *client_named(struct mqtt_shard *shard, uint64_t number)
{
    struct mqtt_client *client = map_get_u64(&shard->by_number, number);
    if (!client && (client = mqtt_client_new(shard, number)))
        mqtt_shard_index(shard, &shard->by_number, number, client);
    return client;
}

static void entry_load(struct mqtt_shard *shard, struct mqtt_client *client,
                       const struct mqtt_item *item)
{
    const struct mqtt_queue *queue = &client->queue;
    struct mqtt_entry entry = {.position = item->position,
                               .message = mqtt_body_message(shard, item->number),
                               .subscription_id = (uint32_t)item->subscription_id,
                               .group = (uint32_t)item->tag,
                               .id = (uint16_t)item->id,
                               .flags = (uint8_t)item->flags};
    bool is_last = queue->count == 0 || queue->at[queue->count - 1].position < entry.position;
    if (entry.message && is_last && entry.position > queue->position)
        mqtt_queue_append(shard, client, &entry);
}

static void client_load(struct mqtt_shard *shard, struct mqtt_client *client,
                        const struct mqtt_item *item, struct slice bytes)
{
    struct mqtt_subscription *subscription;
    switch (item->kind) {
    case MQTT_ITEM_SESSION:
        mqtt_client_describe(shard, client, item);
        if (client->token != item->token)
            client->accepted_tag = 0;
        client->overtaken_tag = item->flags >> MQTT_SESSION_TAG_SHIFT;
        client->token = item->flags & MQTT_ITEM_IS_GROUP ? 0 : item->token;
        client->time_ms = (int64_t)item->time_ms;
        if (!(item->flags & MQTT_ITEM_HAS_WILL))
            mqtt_client_set_will(shard, client, SLICE_NULL);
        if (item->flags & MQTT_ITEM_IS_FULL)
            mqtt_queue_clear(shard, client);
        break;
    case MQTT_ITEM_WILL:
        mqtt_client_set_will(shard, client, bytes);
        break;
    case MQTT_ITEM_END:
        mqtt_client_end(shard, client);
        break;
    case MQTT_ITEM_SUBSCRIPTION:
        mqtt_match_set(shard, client, item);
        break;
    case MQTT_ITEM_UNSUBSCRIPTION:
        if ((subscription = mqtt_match_find(shard, client, item->topic)))
            mqtt_match_remove(shard, subscription);
        break;
    case MQTT_ITEM_ENTRY:
        entry_load(shard, client, item);
        break;
    case MQTT_ITEM_CURSOR:
        mqtt_queue_load_cursor(shard, client, item);
        break;
    default:
        client->accepted_tag = item->flags >> MQTT_INCOMING_TAG_SHIFT;
        mqtt_client_set_incoming(shard, client, item);
    }
}

static void item_load(struct mqtt_shard *shard, const struct mqtt_item *item, struct slice bytes,
                      int64_t offset, size_t rest_size)
{
    struct mqtt_message *message = NULL;
    struct mqtt_account *account;
    struct mqtt_client *client;
    switch (item->kind) {
    case MQTT_ITEM_MARK:
        break;
    case MQTT_ITEM_MESSAGE:
        if (!(message = mqtt_body_message(shard, item->number)))
            break;
        mqtt_body_describe(shard, message, item, bytes.size);
        if (message->size != bytes.size) /* not a copy of the first record with this number */
            break;
        mqtt_body_place(message, offset, slice_make(bytes.data, bytes.size + rest_size));
        list_remove(&message->age);
        list_push_back(&shard->messages, &message->age);
        break;
    case MQTT_ITEM_RETAINED:
        if (item->number)
            message = mqtt_body_message(shard, item->number);
        if ((account = mqtt_shard_account(shard, item->account)))
            mqtt_retained_set(shard, account, item->topic, message, item->tag);
        break;
    default:
        if ((client = client_named(shard, item->session)))
            client_load(shard, client, item, bytes);
    }
}

enum err mqtt_shard_load(struct mqtt_shard *shard, int64_t offset, struct slice chunk)
{
    struct mqtt_item item;
    struct slice rest = chunk;
    enum err err;
    CHECK(!shard->is_started);
    shard->stats.log_bytes += chunk.size;
    shard->offset_next = offset + 1;
    for (const uint8_t *at = rest.data; !(err = mqtt_item_read(&rest, &item)); at = rest.data) {
        uint64_t number = item.kind == MQTT_ITEM_INCOMING ? 0 : item.number;
        uint64_t highest = MAX(MAX(item.session, number), item.position);
        if (item.kind >= MQTT_ITEM_CONNECT || highest >= NUMBER_LIMIT ||
            item.time_ms >= NUMBER_LIMIT)
            return ERR_CORRUPT;
        shard->counter = MAX(shard->counter, highest);
        item_load(shard, &item, slice_make(at, (size_t)(rest.data - at)), offset, rest.size);
        if (shard->has_failed)
            return ERR_NO_MEMORY;
    }
    mqtt_body_free_released(shard);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* Only damage leaves a session without its own record, or two with one name or token. */
static void clients_enter(struct mqtt_shard *shard)
{
    list_for_each_safe (node, following, &shard->clients) {
        struct mqtt_client *client = LIST_ENTRY(node, struct mqtt_client, age);
        if (!client->account) {
            shard->stats.lost++;
            mqtt_client_end(shard, client);
        }
    }
    for (struct list *node = shard->clients.prev, *before; node != &shard->clients; node = before) {
        struct mqtt_client *client = LIST_ENTRY(node, struct mqtt_client, age);
        before = node->prev;
        if (!mqtt_client_enter(shard, client)) {
            mqtt_client_end(shard, client);
            continue;
        }
        if (map_get_u64(&shard->by_token, client->token))
            client->token = 0;
        if (client->token) {
            mqtt_shard_index(shard, &shard->by_token, client->token, client);
            client->time_ms = shard->now_ms + shard->options.grace_ms;
        }
    }
}

static void clients_activate(struct mqtt_shard *shard)
{
    list_for_each (node, &shard->clients) {
        struct mqtt_client *client = LIST_ENTRY(node, struct mqtt_client, age);
        mqtt_queue_fit(shard, &client->queue); /* or else the load could outgrow the budget */
        (void)mqtt_sweep_plan(shard, &client->queue); /* a message may have followed its entry */
        if (client->flags & MQTT_ITEM_IS_GROUP) {
            mqtt_match_open_group(shard, client);
        } else {
            list_for_each_safe (link, following, &client->subscriptions)
                mqtt_match_activate(shard, LIST_ENTRY(link, struct mqtt_subscription, node));
        }
        mqtt_client_schedule(shard, client);
    }
    list_for_each_safe (node, following, &shard->clients) {
        struct mqtt_client *client = LIST_ENTRY(node, struct mqtt_client, age);
        if (client->flags & MQTT_ITEM_IS_GROUP && client->member_count == 0)
            mqtt_client_end(shard, client);
    }
}

void mqtt_shard_start(struct mqtt_shard *shard, int64_t now_ms)
{
    struct mqtt_message *message;
    size_t position = 0;
    shard->now_ms = now_ms;
    clients_enter(shard);
    map_deinit(&shard->by_number);
    map_init(&shard->by_number, shard->options.seed);
    while ((message = map_next(&shard->by_message, &position))) {
        message->is_lost = !message->account;
        shard->stats.lost += message->is_lost && message->refs > 0;
        if (message->refs == 0)
            mqtt_body_free(shard, message);
    }
    map_shrink(&shard->by_message);
    shard->is_started = true;
    clients_activate(shard);
    list_for_each (node, &shard->retained)
        mqtt_retained_schedule(shard, LIST_ENTRY(node, struct mqtt_retained, age));
}

/* --- running ---------------------------------------------------------------------------------- */

static int64_t first_ms(const struct heap *heap)
{
    const struct heap_node *first = heap_first(heap);
    return first ? (int64_t)first->key : INT64_MAX;
}

static void timers_run(struct mqtt_shard *shard)
{
    shard->expiry_steps = 0;
    mqtt_sweep_release(shard);
    for (int i = 0; i < TIMERS_PER_RUN && first_ms(&shard->timers) <= shard->now_ms &&
                    shard->expiry_steps < MQTT_EXPIRY_STEPS;
         i++) {
        struct heap_node *node = heap_first(&shard->timers);
        heap_remove(&shard->timers, node);
        mqtt_client_check(shard, CONTAINER_OF(node, struct mqtt_client, timer));
        mqtt_sweep_release(shard);
        mqtt_chunk_boundary(shard);
    }
    for (int i = 0; i < TIMERS_PER_RUN && first_ms(&shard->takeover_timers) <= shard->now_ms; i++) {
        mqtt_takeover_expire(shard);
        mqtt_chunk_boundary(shard);
    }
    for (int i = 0; i < TIMERS_PER_RUN && first_ms(&shard->retained_timers) <= shard->now_ms; i++) {
        struct mqtt_retained *retained =
            CONTAINER_OF(heap_first(&shard->retained_timers), struct mqtt_retained, timer);
        shard->stats.expired++;
        mqtt_retained_set(shard, retained->account, retained->topic, NULL, 0);
        mqtt_chunk_boundary(shard);
    }
}

void mqtt_shard_hurry(struct mqtt_shard *shard)
{
    mqtt_request_drain(shard);
    shard->lazy_ms = 0;
}

enum err mqtt_shard_run(struct mqtt_shard *shard, int64_t now_ms, int64_t *out_next_ms)
{
    CHECK(shard->is_started);
    if (shard->has_failed)
        return ERR_NO_MEMORY;
    shard->now_ms = now_ms;
    bool has_more = mqtt_request_run(shard);
    if (shard->has_failed)
        return ERR_NO_MEMORY;
    timers_run(shard);
    has_more |= mqtt_queue_run(shard) || shard->swept.memory;
    mqtt_body_evict(shard);
    mqtt_chunk_flush(shard);
    shard->stats.connected = shard->by_token.count;
    budget_overhead_round(&shard->overhead,
                          map_size(&shard->by_token) + map_size(&shard->subscriptions) +
                              map_size(&shard->incoming) + map_size(&shard->by_message));
    if (shard->has_failed)
        return ERR_NO_MEMORY;
    int64_t next_ms = MIN(first_ms(&shard->timers), first_ms(&shard->retained_timers));
    next_ms = MIN(next_ms, first_ms(&shard->takeover_timers));
    if (!list_empty(&shard->lazy))
        next_ms = MIN(next_ms, shard->lazy_ms);
    *out_next_ms = has_more ? now_ms : next_ms;
    return ERR_OK;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

const struct mqtt_shard_stats *mqtt_shard_stats(const struct mqtt_shard *shard)
{
    return &shard->stats;
}

#define MAPS(shard)                                                                                \
    {                                                                                              \
        &(shard)->accounts, &(shard)->by_number, &(shard)->by_token, &(shard)->subscriptions,      \
            &(shard)->incoming, &(shard)->by_message, &(shard)->fronts, &(shard)->takeovers        \
    }

struct mqtt_shard *mqtt_shard_new(const struct mqtt_shard_options *options)
{
    struct mqtt_shard *shard = calloc(1, sizeof(*shard));
    if (!shard)
        return NULL;
    struct map *maps[] = MAPS(shard);
    struct list *lists[] = {
        &shard->clients, &shard->retained, &shard->messages,      &shard->cache,
        &shard->busy,    &shard->groups,   &shard->readers,       &shard->chunks,
        &shard->urgent,  &shard->lazy,     &shard->stale_clients, &shard->stale_retained,
    };
    shard->options = *options;
    /* The seed of the maps stays secret. The base has 48 bits, and leaves room for counting. */
    uint64_t random = hash_siphash((uint64_t[2]){options->seed, 0}, SLICE_LITERAL("tickets"));
    shard->producer_base = ((random >> 16) / TICKET_LANES + 1) * TICKET_LANES;
    shard->overhead.budget = options->budget;
    for (size_t i = 0; i < COUNT_OF(maps); i++)
        map_init(maps[i], options->seed);
    for (size_t i = 0; i < COUNT_OF(lists); i++)
        list_init(lists[i]);
    list_init(&shard->dirty_fronts);
    list_init(&shard->released);
    list_init(&shard->backlog);
    heap_init(&shard->timers);
    heap_init(&shard->retained_timers);
    heap_init(&shard->takeover_timers);
    mqtt_chunk_init(&shard->open);
    /* The trie is not charged, because a stored subscription must load whatever the budget. */
    shard->interest =
        interest_new(&(struct interest_options){.seed = {options->seed, ~options->seed}});
    if (shard->interest)
        return shard;
    free(shard);
    return NULL;
}

void mqtt_shard_free(struct mqtt_shard *take_shard)
{
    struct mqtt_shard *shard = take_shard;
    struct list *node;
    void *value;
    if (!shard)
        return;
    struct map *maps[] = MAPS(shard);
    shard->is_started = false;
    mqtt_request_drain(shard);
    shard->swept.count = 0; /* all messages are freed below */
    mqtt_sweep_release(shard);
    for (size_t position = 0; (value = map_next(&shard->fronts, &position));)
        mqtt_shard_detach(shard, ((struct mqtt_front *)value)->id, 0);
    while (heap_first(&shard->takeover_timers)) /* without their fronts, they are only freed */
        mqtt_takeover_expire(shard);
    list_splice_back(&shard->clients, &shard->stale_clients);
    list_for_each (link, &shard->clients)
        list_for_each_safe (one, following,
                            &LIST_ENTRY(link, struct mqtt_client, age)->subscriptions)
            mqtt_match_remove(shard, LIST_ENTRY(one, struct mqtt_subscription, node));
    while ((node = list_first(&shard->clients)))
        mqtt_client_end(shard, LIST_ENTRY(node, struct mqtt_client, age));
    list_splice_back(&shard->retained, &shard->stale_retained);
    while ((node = list_first(&shard->retained))) {
        struct mqtt_retained *retained = LIST_ENTRY(node, struct mqtt_retained, age);
        mqtt_retained_set(shard, retained->account, retained->topic, NULL, 0);
    }
    for (size_t position = 0; (value = map_next(&shard->by_message, &position));)
        mqtt_body_free(shard, value);
    mqtt_chunk_free_all(shard);
    for (size_t position = 0; (value = map_next(&shard->accounts, &position));)
        mqtt_shard_release(shard, value,
                           sizeof(struct mqtt_account) + ((struct mqtt_account *)value)->name.size);
    for (size_t i = 0; i < COUNT_OF(maps); i++)
        map_deinit(maps[i]);
    CHECK(shard->stats.memory_bytes == 0);
    budget_overhead_set(&shard->overhead, 0);
    interest_free(shard->interest);
    text_deinit(&shard->subject);
    for (size_t i = 0; i < TICKET_LANES; i++)
        text_deinit(&shard->lanes[i].spare);
    free(shard);
}
