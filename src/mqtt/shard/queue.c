// The queues of sessions and groups: delivery within the windows, acknowledgements and cursors.
// SPDX-License-Identifier: Apache-2.0
//
// An entry gets its packet identifier when it is queued, so every connection and every leader
// sends it with the same one.
#include "lib/base/varint.h"
#include "mqtt/shard/state.h"

#define LAZY_MS             100
#define ID_COUNT            65535
#define CLIENT_OWED_SIZE    ((size_t)256 << 10)
#define FRONT_OWED_SIZE_MIN ((size_t)1 << 20) /* a front reports its progress in such steps */
#define FRONT_OWED_SIZE_MAX ((size_t)4 << 20)
#define SENDS_PER_TURN      SHRINKABLE("mqtt: sends in the turn of one session", 64u, 1)
#define STEPS_PER_RUN       SHRINKABLE("mqtt: steps in a run", 8192u, 2)
/* A cursor lists the entries in flight. With more than these, it is too large for every write. */
#define SHORT_CURSOR_COUNT_MAX 128

/* --- entries ---------------------------------------------------------------------------------- */

static unsigned qos_of(const struct mqtt_entry *entry)
{
    return MIN(entry->flags & MQTT_ITEM_QOS, 2);
}

static bool queue_resize(struct mqtt_shard *shard, struct mqtt_queue *queue, uint32_t capacity)
{
    size_t size = sizeof(*queue->at);
    struct mqtt_entry *memory = capacity ? mqtt_shard_allocate(shard, capacity * size) : NULL;
    if (capacity && !memory)
        return false;
    if (memory && queue->count > 0)
        memcpy(memory, queue->at, queue->count * size);
    mqtt_shard_release(shard, queue->memory, queue->capacity * size);
    queue->memory = queue->at = memory;
    queue->capacity = capacity;
    return true;
}

void mqtt_queue_fit(struct mqtt_shard *shard, struct mqtt_queue *queue)
{
    if (queue->capacity > queue->count)
        queue_resize(shard, queue, queue->count);
}

/* Equal queues all grow at the same message, which is admitted only once. Near the limit, their
 * steps are therefore so small that together they fit into the budget's spare part. */
static uint32_t growth_of(const struct mqtt_shard *shard, const struct mqtt_queue *queue)
{
    const struct budget *budget = shard->options.budget;
    bool is_ample = budget_total(budget) + queue->count * sizeof(*queue->at) < budget->size_max / 2;
    return queue->count / (is_ample ? 2 : 64) + 2;
}

bool mqtt_queue_reserve(struct mqtt_shard *shard, struct mqtt_queue *queue, uint32_t count)
{
    size_t used = queue->memory ? (size_t)(queue->at - queue->memory) + queue->count : 0;
    return used + count <= queue->capacity ||
           queue_resize(shard, queue, queue->count + MAX(count, growth_of(shard, queue)));
}

void mqtt_queue_append(struct mqtt_shard *shard, struct mqtt_client *client,
                       const struct mqtt_entry *entry)
{
    struct mqtt_queue *queue = &client->queue;
    if (!mqtt_queue_reserve(shard, queue, 1))
        return;
    /* Invariant 3. */
    DCHECK(queue->count == 0 || queue->at[queue->count - 1].position < entry->position);
    queue->at[queue->count++] = *entry;
    queue->has_qos0_copy = (queue->copy_count > 0 && queue->has_qos0_copy) || qos_of(entry) == 0;
    queue->copy_count += (entry->flags & MQTT_ITEM_IS_COPY) != 0;
    queue->shared_count += entry->group != 0;
    if (entry->id)
        queue->id_last = entry->id;
    queue->change_count++;
    mqtt_state_note_expiry(queue, entry->message->expires_ms);
    entry->message->refs++;
    shard->stats.queued++;
}

/* A cursor that a QoS 2 exchange depends on is written before the packet leaves. Any other may
 * wait, because its loss only repeats messages with QoS 0 or 1. */
static void cursor_changed(struct mqtt_shard *shard, struct mqtt_client *client, bool is_urgent)
{
    if (client->is_urgent || (!is_urgent && !list_empty(&client->dirty)))
        return;
    if (!is_urgent && list_empty(&shard->lazy))
        shard->lazy_ms = shard->now_ms + LAZY_MS;
    client->is_urgent = is_urgent;
    list_remove(&client->dirty);
    list_push_back(is_urgent ? &shard->urgent : &shard->lazy, &client->dirty);
}

/* Counts the first entry that has not been sent as sent. */
static void advance(struct mqtt_queue *queue)
{
    const struct mqtt_entry *entry = &queue->at[queue->sent_count++];
    queue->position = MAX(queue->position, entry->position);
    queue->copy_count -= (entry->flags & MQTT_ITEM_IS_COPY) != 0;
    queue->shared_count -= entry->group != 0;
    queue->change_count++;
}

/* Removes an entry that has been sent, or the first of the others. */
static void entry_remove(struct mqtt_shard *shard, struct mqtt_client *client, uint32_t index)
{
    struct mqtt_queue *queue = &client->queue;
    CHECK(index <= queue->sent_count && index < queue->count);
    if (index == queue->sent_count)
        advance(queue);
    mqtt_body_unref(shard, queue->at[index].message);
    memmove(queue->at + 1, queue->at, index * sizeof(*queue->at));
    queue->at++;
    queue->count--;
    queue->sent_count--;
    queue->next -= index < queue->next;
    shard->stats.queued--;
    if (queue->count == 0) {
        queue_resize(shard, queue, 0);
        client->is_dropping = false;
    }
    cursor_changed(shard, client, false);
}

void mqtt_queue_clear(struct mqtt_shard *shard, struct mqtt_client *client)
{
    struct mqtt_queue *queue = &client->queue;
    for (uint32_t i = 0; i < queue->count; i++)
        mqtt_body_unref(shard, queue->at[i].message);
    shard->stats.queued -= queue->count;
    queue_resize(shard, queue, 0);
    *queue = (struct mqtt_queue){0};
}

static void entry_record(struct mqtt_shard *shard, const struct mqtt_client *client,
                         const struct mqtt_entry *entry)
{
    mqtt_chunk_record(shard, &(struct mqtt_item){.kind = MQTT_ITEM_ENTRY,
                                                 .session = client->number,
                                                 .position = entry->position,
                                                 .number = entry->message->number,
                                                 .id = entry->id,
                                                 .flags = entry->flags,
                                                 .subscription_id = entry->subscription_id,
                                                 .tag = entry->group});
}

static void ready_add(struct mqtt_shard *shard, struct mqtt_client *client)
{
    if (!list_empty(&client->ready))
        return;
    if (client->flags & MQTT_ITEM_IS_GROUP) {
        list_push_back(&shard->groups, &client->ready);
    } else if (client->front) {
        list_push_back(&client->front->ready, &client->ready);
        mqtt_queue_wake_front(shard, client->front);
    }
}

static void drop_report(struct mqtt_shard *shard, struct mqtt_client *client)
{
    if (!client->is_dropping)
        shard->options.ops->overflowed(shard->options.arg, client->account->name, client->name);
    client->is_dropping = true;
    shard->stats.dropped++;
}

static bool give_back(struct mqtt_shard *shard, struct mqtt_client *client, uint32_t index);

void mqtt_queue_add(struct mqtt_shard *shard, struct mqtt_client *client, struct mqtt_entry entry)
{
    struct mqtt_queue *queue = &client->queue;
    entry.position = ++shard->counter;
    entry.id = qos_of(&entry) ? (uint16_t)(queue->id_last % ID_COUNT + 1) : 0;
    mqtt_queue_append(shard, client, &entry);
    entry_record(shard, client, &entry);
    uint32_t own_count = queue->count - queue->sent_count - queue->copy_count - queue->shared_count;
    if (!entry.group && own_count > client->queued_max) {
        while (give_back(shard, client, queue->sent_count))
            entry_remove(shard, client, queue->sent_count);
        drop_report(shard, client);
        entry_remove(shard, client, queue->sent_count);
        /* Without the cursor, a load would find both the new entry and the dropped one. */
        cursor_changed(shard, client, queue->sent_count <= SHORT_CURSOR_COUNT_MAX);
    }
    ready_add(shard, client);
    if (entry.message->expires_ms || client->is_dropping)
        mqtt_client_schedule(shard, client);
}

void mqtt_queue_expire(struct mqtt_shard *shard, struct mqtt_client *client)
{
    const struct mqtt_queue *queue = &client->queue;
    while (queue->sent_count < queue->count &&
           mqtt_state_is_expired(shard, queue->at[queue->sent_count].message)) {
        if (shard->expiry_steps++ >= MQTT_EXPIRY_STEPS)
            return;
        shard->stats.expired++;
        entry_remove(shard, client, queue->sent_count);
        ready_add(shard, client);
    }
    if (mqtt_sweep_run(shard, client))
        ready_add(shard, client);
}

/* --- cursors ---------------------------------------------------------------------------------- */

void mqtt_queue_record_cursor(struct mqtt_shard *shard, struct mqtt_client *client)
{
    const struct mqtt_queue *queue = &client->queue;
    struct text *list = &shard->subject;
    text_clear(list);
    for (uint32_t i = 0; i < queue->sent_count; i++) {
        uint8_t bytes[VARINT_U64_SIZE_MAX];
        uint64_t value = (queue->position - queue->at[i].position) << 1 |
                         ((queue->at[i].flags & MQTT_ITEM_IS_RELEASED) != 0);
        text_add(list, slice_make(bytes, varint_u64_put(bytes, value)));
    }
    shard->has_failed |= list->failed;
    mqtt_chunk_record(shard, &(struct mqtt_item){.kind = MQTT_ITEM_CURSOR,
                                                 .session = client->number,
                                                 .position = queue->position,
                                                 .id = queue->id_last,
                                                 .payload = text_slice(list)});
    list_remove(&client->dirty);
    client->is_urgent = false;
}

void mqtt_queue_record(struct mqtt_shard *shard, struct mqtt_client *client)
{
    for (uint32_t i = 0; i < client->queue.count; i++)
        entry_record(shard, client, &client->queue.at[i]);
    mqtt_queue_record_cursor(shard, client);
}

void mqtt_queue_load_cursor(struct mqtt_shard *shard, struct mqtt_client *client,
                            const struct mqtt_item *cursor)
{
    struct mqtt_queue *queue = &client->queue;
    struct slice list = cursor->payload;
    uint32_t kept = 0;
    while (queue->sent_count < queue->count &&
           queue->at[queue->sent_count].position <= cursor->position)
        advance(queue);
    for (uint32_t i = 0; i < queue->sent_count; i++) {
        struct mqtt_entry entry = queue->at[i];
        uint64_t distance = cursor->position - entry.position, value = 0;
        size_t size;
        while ((size = varint_u64_get(list.data, list.size, &value)) && value >> 1 > distance)
            list = slice_make(list.data + size, list.size - size);
        if (size && value >> 1 == distance) {
            entry.flags |= value & 1 ? MQTT_ITEM_IS_RELEASED : 0;
            queue->at[kept++] = entry;
        } else {
            mqtt_body_unref(shard, entry.message);
        }
    }
    uint32_t gone = queue->sent_count - kept;
    if (gone > 0) {
        memmove(queue->at + gone, queue->at, kept * sizeof(*queue->at));
        queue->at += gone;
    }
    queue->count -= gone;
    queue->sent_count = kept;
    queue->position = MAX(queue->position, cursor->position);
    queue->id_last = (uint16_t)cursor->id;
    shard->stats.queued -= gone;
    if (queue->count == 0)
        queue_resize(shard, queue, 0);
}

/* --- groups ----------------------------------------------------------------------------------- */

static bool has_room(const struct mqtt_client *client)
{
    return client->queue.count < MIN(client->window, client->queued_max);
}

/* Returns the next member that can send a message at once. The others leave the list until
 * mqtt_queue_wake(), so that a large group of busy members costs nothing. */
static const struct mqtt_subscription *member_next(struct mqtt_client *group)
{
    struct list *node;
    while ((node = list_pop_front(&group->attached))) {
        const struct mqtt_subscription *member = LIST_ENTRY(node, struct mqtt_subscription, member);
        const struct mqtt_client *client = member->client;
        if (client->front && has_room(client) && client->owed_size < CLIENT_OWED_SIZE) {
            list_push_back(&group->attached, node);
            return member;
        }
    }
    return NULL;
}

static void member_give(struct mqtt_shard *shard, const struct mqtt_subscription *member,
                        struct mqtt_message *message, bool is_retained, uint32_t skips)
{
    bool keeps = is_retained && member->options & WIRE_MQTT_OPTION_KEEP_RETAIN;
    mqtt_queue_add(shard, member->client,
                   (struct mqtt_entry){.message = message,
                                       .subscription_id = member->id,
                                       .group = (uint32_t)member->group->number,
                                       .skips = skips,
                                       .flags = keeps ? 1 | MQTT_ITEM_RETAIN : 1});
}

static void group_add(struct mqtt_shard *shard, struct mqtt_client *group,
                      struct mqtt_message *message, bool is_retained)
{
    mqtt_queue_add(
        shard, group,
        (struct mqtt_entry){.message = message, .flags = is_retained ? 1 | MQTT_ITEM_RETAIN : 1});
}

void mqtt_queue_share(struct mqtt_shard *shard, struct mqtt_client *group,
                      struct mqtt_message *message, bool is_retained)
{
    const struct mqtt_subscription *member = group->queue.count == 0 ? member_next(group) : NULL;
    if (member)
        member_give(shard, member, message, is_retained, 0);
    else
        group_add(shard, group, message, is_retained);
}

static struct mqtt_subscription *membership_at(const struct mqtt_client *client, struct list *node)
{
    struct mqtt_subscription *member =
        node == &client->subscriptions ? NULL : LIST_ENTRY(node, struct mqtt_subscription, node);
    return member && member->group ? member : NULL;
}

/* Returns the subscription through which a group has given the entry, or NULL. */
static const struct mqtt_subscription *origin_of(const struct mqtt_client *client,
                                                 const struct mqtt_entry *entry)
{
    const struct mqtt_subscription *member = membership_at(client, client->subscriptions.next);
    for (; entry->group && member; member = membership_at(client, member->node.next))
        if ((uint32_t)member->group->number == entry->group)
            return member;
    return NULL;
}

/* Offers a message that a member cannot take to the members after it: in the first round only to
 * connected members. It waits beside the member's own messages, under the limit of the group. In
 * the group's queue it would be offered to the same member again and again. */
static void pass_on(struct mqtt_shard *shard, const struct mqtt_subscription *from,
                    struct mqtt_entry entry)
{
    struct mqtt_client *group = from->group;
    const struct mqtt_subscription *member = from;
    bool has_met_full = false;
    while (++entry.skips < 2 * group->member_count) {
        struct list *next =
            member->ring.next == &group->members ? group->members.next : member->ring.next;
        member = LIST_ENTRY(next, struct mqtt_subscription, ring);
        const struct mqtt_client *client = member->client;
        if (member == from || (!client->token && entry.skips < group->member_count))
            continue;
        if (client->queue.shared_count < group->queued_max) {
            group->is_dropping &= client->queue.shared_count > 0;
            member_give(shard, member, entry.message, entry.flags & MQTT_ITEM_RETAIN, entry.skips);
            return;
        }
        has_met_full = true;
    }
    if (has_met_full)
        drop_report(shard, group);
}

/* Queues an entry again for the group from which it came. Returns false if there is none. */
static bool give_back(struct mqtt_shard *shard, struct mqtt_client *client, uint32_t index)
{
    const struct mqtt_entry *entry = &client->queue.at[index];
    const struct mqtt_subscription *member = origin_of(client, entry);
    if (member)
        group_add(shard, member->group, entry->message, entry->flags & MQTT_ITEM_RETAIN);
    return member != NULL;
}

void mqtt_queue_take_back(struct mqtt_shard *shard, struct mqtt_client *client, bool is_all)
{
    const struct mqtt_queue *queue = &client->queue;
    for (uint32_t i = 0; i < queue->count && (is_all || i <= queue->sent_count);) {
        if (give_back(shard, client, i) && !is_all)
            entry_remove(shard, client, i);
        else
            i++;
    }
}

/* Returns false when the group can pass on no more. */
static bool group_step(struct mqtt_shard *shard, struct mqtt_client *group)
{
    const struct mqtt_subscription *member = group->queue.count > 0 ? member_next(group) : NULL;
    if (!member)
        return false;
    member_give(shard, member, group->queue.at->message, group->queue.at->flags & MQTT_ITEM_RETAIN,
                0);
    entry_remove(shard, group, 0);
    mqtt_client_schedule(shard, group);
    return true;
}

/* --- delivery --------------------------------------------------------------------------------- */

void mqtt_queue_wake_front(struct mqtt_shard *shard, struct mqtt_front *front)
{
    if (list_empty(&front->busy))
        list_push_back(&shard->busy, &front->busy);
}

void mqtt_queue_wake(struct mqtt_shard *shard, struct mqtt_client *client)
{
    struct mqtt_subscription *member = membership_at(client, client->subscriptions.next);
    if (!client->front)
        return;
    ready_add(shard, client);
    for (; member; member = membership_at(client, member->node.next)) {
        if (list_empty(&member->member))
            list_push_back(&member->group->attached, &member->member);
        ready_add(shard, member->group);
    }
}

static void release_send(struct mqtt_shard *shard, const struct mqtt_client *client, uint64_t id,
                         enum wire_mqtt_reason reason)
{
    mqtt_chunk_event(
        shard, client->front,
        &(struct mqtt_item){
            .kind = MQTT_ITEM_RELEASED, .token = client->token, .id = id, .flags = reason});
}

void mqtt_queue_acknowledge(struct mqtt_shard *shard, struct mqtt_client *client,
                            const struct mqtt_item *request)
{
    struct mqtt_queue *queue = &client->queue;
    uint32_t index = 0;
    while (index < queue->sent_count && queue->at[index].id != request->id)
        index++;
    struct mqtt_entry *entry = index < queue->sent_count ? &queue->at[index] : NULL;
    if (request->flags == WIRE_MQTT_PUBREC && !(entry && qos_of(entry) == 2)) {
        if (client->front)
            release_send(shard, client, request->id, WIRE_MQTT_ID_NOT_FOUND);
        return;
    }
    if (!entry || (request->flags == WIRE_MQTT_PUBACK && qos_of(entry) != 1))
        return;
    if (client->front)
        client->time_ms = shard->now_ms;
    if (qos_of(entry) == 2 && !(entry->flags & MQTT_ITEM_IS_RELEASED))
        cursor_changed(shard, client, true);
    /* For QoS 1, PUBCOMP means that the front has skipped the message. */
    const struct mqtt_subscription *member =
        request->flags == WIRE_MQTT_PUBCOMP ? origin_of(client, entry) : NULL;
    if (member)
        pass_on(shard, member, *entry);
    if (request->flags != WIRE_MQTT_PUBREC) {
        entry_remove(shard, client, index);
        mqtt_queue_wake(shard, client);
        return;
    }
    entry->flags |= MQTT_ITEM_IS_RELEASED;
    if (index < queue->next)
        release_send(shard, client, entry->id, WIRE_MQTT_OK);
}

static void publish_send(struct mqtt_shard *shard, struct mqtt_client *client,
                         const struct mqtt_entry *entry, bool is_duplicate)
{
    const struct mqtt_message *message = entry->message;
    struct slice body = slice_make(message->body, message->size);
    struct mqtt_item item;
    CHECK(!mqtt_item_read(&body, &item));
    item.kind = MQTT_ITEM_DELIVER;
    item.token = client->token;
    item.id = entry->id;
    item.subscription_id = entry->subscription_id;
    item.flags = (item.flags & MQTT_ITEM_EXPIRES) | qos_of(entry) |
                 (entry->flags & MQTT_ITEM_RETAIN) | (is_duplicate ? MQTT_ITEM_IS_DUPLICATE : 0u);
    if (message->expires_ms > shard->now_ms)
        item.expiry_s = (uint64_t)(message->expires_ms - 1 - shard->now_ms + 999) / 1000;
    client->owed_size += (uint32_t)mqtt_item_weight(&item);
    if (client->front->message == message->number) {
        item.flags |= MQTT_ITEM_IS_SAME;
        item.topic = item.properties = item.payload = SLICE_NULL;
    }
    client->front->message = message->number;
    mqtt_chunk_event(shard, client->front, &item);
    shard->stats.delivered++;
}

/* The identifiers in flight increase from the first, so the next is free unless they wrap. */
static bool id_is_free(const struct mqtt_queue *queue)
{
    if (queue->next == 0 || queue->next < queue->sent_count)
        return true;
    int first = queue->at[0].id, last = queue->at[queue->next - 1].id;
    return (queue->at[queue->next].id + ID_COUNT - first) % ID_COUNT >
           (last + ID_COUNT - first) % ID_COUNT;
}

bool mqtt_queue_needs_body(const struct mqtt_entry *entry)
{
    return !entry->message->body && !entry->message->is_lost &&
           !(entry->flags & MQTT_ITEM_IS_RELEASED);
}

/* Handles the next entry. Returns false if the session must wait. */
static bool client_step(struct mqtt_shard *shard, struct mqtt_client *client)
{
    struct mqtt_queue *queue = &client->queue;
    if (queue->next == queue->count)
        return false;
    const struct mqtt_entry *entry = &queue->at[queue->next];
    bool is_new = queue->next == queue->sent_count;
    bool is_released = entry->flags & MQTT_ITEM_IS_RELEASED;
    bool is_late = is_new && mqtt_state_is_expired(shard, entry->message);
    if (is_late || (entry->message->is_lost && !is_released)) {
        shard->stats.expired += is_late;
        entry_remove(shard, client, queue->next);
        return true;
    }
    if (client->owed_size >= CLIENT_OWED_SIZE ||
        (qos_of(entry) && (queue->next >= client->window || !id_is_free(queue))))
        return false;
    if (mqtt_queue_needs_body(entry)) {
        list_push_back(&shard->readers, &client->ready);
        return false;
    }
    if (is_released)
        release_send(shard, client, entry->id, WIRE_MQTT_OK);
    else
        publish_send(shard, client, entry, !is_new);
    if (!qos_of(entry)) {
        entry_remove(shard, client, queue->next);
        return true;
    }
    if (is_new) {
        advance(queue);
        cursor_changed(shard, client, qos_of(entry) == 2);
    }
    if (queue->next++ == 0)
        client->time_ms = shard->now_ms;
    return true;
}

/* The events on their way are not charged, and the allocator keeps their memory afterwards. */
static bool front_has_room(const struct mqtt_shard *shard, const struct mqtt_front *front)
{
    size_t size_max = MIN(shard->options.budget->size_max / 64, FRONT_OWED_SIZE_MAX);
    return front->sent_size + front->events.size < MAX(size_max, FRONT_OWED_SIZE_MIN);
}

size_t mqtt_queue_room(const struct mqtt_shard *shard, const struct mqtt_client *client)
{
    bool may_send = client->owed_size < CLIENT_OWED_SIZE && front_has_room(shard, client->front);
    return may_send ? CLIENT_OWED_SIZE - client->owed_size : 0;
}

/* Gives a turn to a session that is in no list. Returns the number of its steps. */
static unsigned client_run(struct mqtt_shard *shard, struct mqtt_client *client)
{
    unsigned steps = 0;
    bool has_more = true;
    while (steps++ < SENDS_PER_TURN && front_has_room(shard, client->front) && has_more)
        has_more = client_step(shard, client);
    if (client->is_catching_up && client->queue.copy_count == 0 &&
        client->queue.next == client->queue.sent_count) {
        client->is_catching_up = false;
        mqtt_chunk_event(shard, client->front,
                         &(struct mqtt_item){.kind = MQTT_ITEM_CAUGHT_UP, .token = client->token});
    }
    if (has_more)
        ready_add(shard, client);
    else if (has_room(client) && list_empty(&client->ready) &&
             membership_at(client, client->subscriptions.next)) {
        mqtt_queue_wake(shard, client); /* entries may have gone without an acknowledgement */
        list_remove(&client->ready);
    }
    mqtt_client_schedule(shard, client);
    return steps;
}

/* The sessions whose messages have been read go first, before the cache evicts those. */
static void readers_run(struct mqtt_shard *shard, bool may_read)
{
    struct list *node;
    while (!shard->reading && (node = list_first(&shard->readers))) {
        struct mqtt_client *client = LIST_ENTRY(node, struct mqtt_client, ready);
        const struct mqtt_queue *queue = &client->queue;
        if (queue->next < queue->count && mqtt_queue_needs_body(&queue->at[queue->next])) {
            if (may_read)
                mqtt_prefetch_start(shard, queue->at[queue->next].message);
            return;
        }
        list_remove(node);
        client_run(shard, client);
    }
}

bool mqtt_queue_run(struct mqtt_shard *shard)
{
    struct list *node;
    unsigned steps = 0;
    readers_run(shard, false);
    for (; steps < STEPS_PER_RUN / 2 && (node = list_first(&shard->groups)); steps++) {
        list_remove(node);
        if (group_step(shard, LIST_ENTRY(node, struct mqtt_client, ready)))
            list_push_back(&shard->groups, node);
    }
    while (steps < STEPS_PER_RUN && (node = list_pop_front(&shard->busy))) {
        struct mqtt_front *front = LIST_ENTRY(node, struct mqtt_front, busy);
        if (!front_has_room(shard, front) || !(node = list_pop_front(&front->ready)))
            continue;
        steps += client_run(shard, LIST_ENTRY(node, struct mqtt_client, ready));
        mqtt_queue_wake_front(shard, front);
    }
    mqtt_chunk_clean(shard); /* reads first, or busy sessions would starve it */
    readers_run(shard, true);
    return !list_empty(&shard->busy) || !list_empty(&shard->groups);
}
