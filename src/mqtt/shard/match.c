// Keeps the subscriptions and their groups, and finds the queues for a published message.
// SPDX-License-Identifier: Apache-2.0
#include "mqtt/shard/state.h"

/* These limits let the records of a whole session fit into one chunk. */
#define FILTERS_SIZE_MAX ((size_t)16 << 20)
#define COPIES_MAX       1000000
#define FILTER_OVERHEAD  24
/* A session that ends with its connection may have these filters in the margin of a full budget. */
#define FILTERS_SIZE_AT_MEMORY_LIMIT 1024

#define SHARE_PREFIX "$share/"

/* Returns the filter inside that of a shared subscription, or a null slice. */
static struct slice shared_filter(struct slice filter)
{
    size_t start = sizeof(SHARE_PREFIX) - 1;
    if (filter.size <= start || memcmp(filter.data, SHARE_PREFIX, start) != 0)
        return SLICE_NULL;
    const uint8_t *slash = memchr(filter.data + start, '/', filter.size - start);
    return slash ? slice_make(slash + 1, filter.size - (size_t)(slash + 1 - filter.data))
                 : SLICE_NULL;
}

/* Spells a topic or a filter as a subject, so that lib/interest matches by the rules of MQTT. The
 * first token is the account, marked for topics that begin with "$", which wildcards do not match.
 * A last token is added, so that "a/#" matches "a". Levels get a prefix, as they may be empty. */
static struct slice subject_of(struct mqtt_shard *shard, const struct mqtt_account *account,
                               struct slice topic, bool is_filter)
{
    struct text *out = &shard->subject;
    uint8_t root[18] = {topic.size > 0 && topic.data[0] == '$' ? '$' : '_'};
    size_t root_size = 1;
    for (uint64_t number = account->number; number > 0; number >>= 4)
        root[root_size++] = (uint8_t)('a' + (number & 15));
    text_clear(out);
    text_add(out, slice_make(root, root_size));
    for (size_t start = 0, end = 0; start <= topic.size; start = ++end) {
        while (end < topic.size && topic.data[end] != '/')
            end++;
        uint8_t only = is_filter && end == start + 1 ? topic.data[start] : 0;
        if (only == '#' && end == topic.size) {
            text_add(out, SLICE_LITERAL(".>"));
            shard->has_failed |= out->failed;
            return text_slice(out);
        }
        text_add(out, only == '+' ? SLICE_LITERAL(".*") : SLICE_LITERAL("._"));
        size_t at = out->size;
        if (only != '+' && end > start)
            text_add(out, slice_make(topic.data + start, end - start));
        for (; at < out->size; at++)
            out->data[at] = (char)(out->data[at] == '.' ? '/' : out->data[at]);
    }
    text_add(out, SLICE_LITERAL(".e"));
    shard->has_failed |= out->failed;
    return text_slice(out);
}

/* --- subscriptions ---------------------------------------------------------------------------- */

struct mqtt_subscription *mqtt_match_find(struct mqtt_shard *shard, struct mqtt_client *client,
                                          struct slice filter)
{
    text_clear(&shard->subject);
    text_add(&shard->subject, slice_make(&client->number, sizeof(client->number)));
    text_add(&shard->subject, filter);
    shard->has_failed |= shard->subject.failed;
    return shard->has_failed ? NULL : map_get(&shard->subscriptions, text_slice(&shard->subject));
}

static struct slice key_of(const struct mqtt_subscription *subscription)
{
    return slice_make(subscription->key, sizeof(uint64_t) + subscription->filter_size);
}

static struct mqtt_subscription *subscription_new(struct mqtt_shard *shard,
                                                  struct mqtt_client *client, struct slice filter)
{
    size_t size = sizeof(struct mqtt_subscription) + sizeof(uint64_t) + filter.size;
    struct mqtt_subscription *subscription = mqtt_shard_allocate(shard, size);
    if (!subscription)
        return NULL;
    subscription->client = client;
    subscription->size = (uint32_t)size;
    subscription->filter_size = (uint32_t)filter.size;
    memcpy(subscription->key, &client->number, sizeof(uint64_t));
    slice_put(subscription->key + sizeof(uint64_t), filter);
    list_init(&subscription->member);
    list_init(&subscription->ring);
    list_push_back(&client->subscriptions, &subscription->node);
    client->filter_size += (uint32_t)filter.size + FILTER_OVERHEAD;
    shard->stats.subscriptions++;
    shard->has_failed |= !map_put(&shard->subscriptions, key_of(subscription), subscription, NULL);
    return subscription;
}

/* The allocation of a subject is larger by what the trie needs for it, so that this is charged. */
static size_t subject_charge(struct slice subject)
{
    return 2 * subject.size + 64;
}

static void interest_enter(struct mqtt_shard *shard, struct mqtt_subscription *subscription,
                           struct slice filter)
{
    struct slice subject = subject_of(shard, subscription->client->account, filter, true);
    uint8_t *copy = shard->has_failed ? NULL : mqtt_shard_allocate(shard, subject.size);
    if (!copy)
        return;
    budget_charge_always(shard->options.budget, subject_charge(subject));
    memcpy(copy, subject.data, subject.size);
    interest_set(&subscription->interest, slice_make(copy, subject.size), 0);
    shard->has_failed |= interest_add(shard->interest, &subscription->interest) != ERR_OK;
}

void mqtt_match_open_group(struct mqtt_shard *shard, struct mqtt_client *group)
{
    struct slice filter = shared_filter(group->name);
    struct mqtt_subscription *subscription = mqtt_match_find(shard, group, filter);
    if (!subscription && !(subscription = subscription_new(shard, group, filter)))
        return;
    subscription->options = 1 | WIRE_MQTT_OPTION_KEEP_RETAIN;
    if (!subscription->interest.text)
        interest_enter(shard, subscription, filter);
}

static struct mqtt_client *group_of(struct mqtt_shard *shard, const struct mqtt_client *member,
                                    struct slice name)
{
    struct mqtt_client *group = mqtt_client_find(&member->account->groups, name);
    if (group || !(group = mqtt_client_new(shard, ++shard->counter)))
        return group;
    mqtt_client_describe(shard, group,
                         &(struct mqtt_item){.flags = MQTT_ITEM_IS_GROUP,
                                             .queued_max = member->queued_max,
                                             .account = member->account->name,
                                             .name = name});
    if (!mqtt_client_enter(shard, group))
        return NULL;
    mqtt_client_record(shard, group, 0);
    mqtt_match_open_group(shard, group);
    return group;
}

void mqtt_match_activate(struct mqtt_shard *shard, struct mqtt_subscription *subscription)
{
    struct mqtt_client *client = subscription->client;
    struct slice filter = mqtt_state_filter(subscription);
    if (!(subscription->options & WIRE_MQTT_OPTION_QOS) || subscription->interest.text ||
        subscription->group)
        return;
    if (!shared_filter(filter).data) {
        interest_enter(shard, subscription, filter);
    } else if ((subscription->group = group_of(shard, client, filter))) {
        list_push_back(&subscription->group->members, &subscription->ring);
        subscription->group->member_count++;
        list_remove(&subscription->node);
        list_push_front(&client->subscriptions, &subscription->node);
        mqtt_queue_wake(shard, client);
    }
}

/* A group ends with its last member, and its messages with it (MQTT 5, section 4.8.2). */
static void deactivate(struct mqtt_shard *shard, struct mqtt_subscription *subscription)
{
    struct slice subject = interest_subject(&subscription->interest);
    struct mqtt_client *group = subscription->group;
    if (subject.data) {
        interest_remove(shard->interest, &subscription->interest);
        budget_release(shard->options.budget, subject_charge(subject));
        mqtt_shard_release(shard, (void *)subject.data, subject.size);
        subscription->interest = (struct interest_sub){0};
    }
    if (!group)
        return;
    list_remove(&subscription->ring);
    subscription->group = NULL;
    list_remove(&subscription->member);
    list_remove(&subscription->node);
    list_push_back(&subscription->client->subscriptions, &subscription->node);
    if (--group->member_count == 0 && shard->is_started)
        mqtt_client_end(shard, group);
}

void mqtt_match_remove(struct mqtt_shard *shard, struct mqtt_subscription *take_subscription)
{
    struct mqtt_subscription *subscription = take_subscription;
    deactivate(shard, subscription);
    map_remove(&shard->subscriptions, key_of(subscription));
    list_remove(&subscription->node);
    subscription->client->filter_size -= subscription->filter_size + FILTER_OVERHEAD;
    shard->stats.subscriptions--;
    mqtt_shard_release(shard, subscription, subscription->size);
}

struct mqtt_subscription *mqtt_match_set(struct mqtt_shard *shard, struct mqtt_client *client,
                                         const struct mqtt_item *item)
{
    struct mqtt_subscription *subscription = mqtt_match_find(shard, client, item->topic);
    if (!subscription && !(subscription = subscription_new(shard, client, item->topic)))
        return NULL;
    subscription->options = (uint8_t)item->flags;
    subscription->id = (uint32_t)item->subscription_id;
    mqtt_chunk_record(shard, &(struct mqtt_item){.kind = MQTT_ITEM_SUBSCRIPTION,
                                                 .session = client->number,
                                                 .flags = subscription->options,
                                                 .subscription_id = subscription->id,
                                                 .topic = item->topic});
    if (!(subscription->options & WIRE_MQTT_OPTION_QOS))
        deactivate(shard, subscription);
    return subscription;
}

static bool admits_subscription(struct mqtt_shard *shard, const struct mqtt_client *client,
                                struct slice filter, bool is_new, size_t copy_count)
{
    if ((is_new && client->filter_size + filter.size > FILTERS_SIZE_MAX) ||
        client->queue.copy_count + copy_count > COPIES_MAX) {
        shard->stats.refused++;
        return false;
    }
    if (!is_new && copy_count == 0)
        return true;
    bool may_use_margin =
        client->expiry_s == 0 && client->filter_size + filter.size <= FILTERS_SIZE_AT_MEMORY_LIMIT;
    return (may_use_margin || mqtt_shard_admits(shard)) &&
           mqtt_shard_admits_entries(shard, copy_count);
}

enum wire_mqtt_reason mqtt_match_subscribe(struct mqtt_shard *shard, struct mqtt_client *client,
                                           const struct mqtt_item *request)
{
    bool is_new = !mqtt_match_find(shard, client, request->topic);
    bool wants_retained = !shared_filter(request->topic).data &&
                          !(request->flags & WIRE_MQTT_OPTION_RETAINED_NEVER) &&
                          (is_new || !(request->flags & WIRE_MQTT_OPTION_RETAINED_NEW));
    struct text found = {0};
    size_t count = wants_retained ? mqtt_retained_find(shard, client, request, &found) : 0;
    if (!admits_subscription(shard, client, request->topic, is_new, count)) {
        text_deinit(&found);
        return WIRE_MQTT_QUOTA;
    }
    struct mqtt_subscription *subscription = mqtt_match_set(shard, client, request);
    if (subscription)
        mqtt_match_activate(shard, subscription);
    mqtt_retained_copy(shard, client, request, &found);
    text_deinit(&found);
    client->is_catching_up |= count > 0;
    return WIRE_MQTT_OK;
}

/* --- publishing ------------------------------------------------------------------------------- */

static struct mqtt_subscription *receiver_at(const struct interest_match *match, uint32_t index,
                                             const struct mqtt_client *publisher)
{
    struct mqtt_subscription *subscription =
        CONTAINER_OF(match->plain[index], struct mqtt_subscription, interest);
    bool is_own = subscription->client == publisher;
    return is_own && subscription->options & WIRE_MQTT_OPTION_NO_LOCAL ? NULL : subscription;
}

/* A session of version 5 gets one copy for all its subscriptions, with the highest QoS. */
static void merge(const struct mqtt_subscription *subscription, int qos, bool keeps)
{
    struct mqtt_client *client = subscription->client;
    bool is_retained = keeps || (client->merged_flags & MQTT_ITEM_RETAIN);
    client->merged_flags = (uint8_t)(MAX(qos, client->merged_flags & MQTT_ITEM_QOS) |
                                     (is_retained ? MQTT_ITEM_RETAIN : 0));
    if (subscription->id != 0)
        client->merged_id = client->merged_id != 0 ? WIRE_MQTT_SEVERAL_IDS : subscription->id;
}

static void receivers_queue(struct mqtt_shard *shard, const struct interest_match *match,
                            const struct mqtt_client *publisher, struct mqtt_message *message,
                            bool is_retained)
{
    for (uint32_t i = 0; i < match->plain_count; i++) {
        const struct mqtt_subscription *subscription = receiver_at(match, i, publisher);
        if (!subscription)
            continue;
        bool keeps = is_retained && subscription->options & WIRE_MQTT_OPTION_KEEP_RETAIN;
        int qos = MIN(message->qos, subscription->options & WIRE_MQTT_OPTION_QOS);
        if (subscription->client->flags & MQTT_ITEM_IS_GROUP)
            mqtt_queue_share(shard, subscription->client, message, keeps);
        else if (subscription->client->flags & MQTT_ITEM_IS_V3)
            mqtt_queue_add(
                shard, subscription->client,
                (struct mqtt_entry){.message = message,
                                    .flags = (uint8_t)(qos | (keeps ? MQTT_ITEM_RETAIN : 0))});
        else
            merge(subscription, qos, keeps);
    }
    for (uint32_t i = 0; i < match->plain_count; i++) {
        struct mqtt_client *client =
            CONTAINER_OF(match->plain[i], struct mqtt_subscription, interest)->client;
        if (client->merged_flags == 0)
            continue;
        mqtt_queue_add(shard, client,
                       (struct mqtt_entry){.message = message,
                                           .subscription_id = client->merged_id,
                                           .flags = client->merged_flags});
        client->merged_flags = 0;
        client->merged_id = 0;
    }
}

/* Messages are refused somewhat before the budget is full. Their writes and the last growth of the
 * queues would otherwise take the margin that a returning client needs for its subscriptions. */
static bool has_headroom(struct mqtt_shard *shard)
{
    const struct budget *budget = shard->options.budget;
    if (budget_total(budget) + budget->spare_size / 2 < budget->size_max - budget->spare_size)
        return true;
    budget_refused(budget);
    shard->stats.refused++;
    return false;
}

/* A will is not refused, because its client cannot repeat it. */
static enum wire_mqtt_reason admit(struct mqtt_shard *shard, const struct mqtt_account *account,
                                   const struct mqtt_item *item, size_t receivers)
{
    size_t size = mqtt_item_weight(item);
    if (item->kind == MQTT_ITEM_WILL)
        return WIRE_MQTT_OK;
    if (size > MQTT_SHARD_MESSAGE_SIZE_MAX)
        return WIRE_MQTT_TOO_LARGE;
    if (account->message_bytes + size >
        shard->options.ops->storage_max(shard->options.arg, account->name)) {
        shard->stats.refused++;
        return WIRE_MQTT_QUOTA;
    }
    return has_headroom(shard) && mqtt_shard_admits_entries(shard, receivers) ? WIRE_MQTT_OK
                                                                              : WIRE_MQTT_QUOTA;
}

enum wire_mqtt_reason mqtt_match_publish(struct mqtt_shard *shard, struct mqtt_account *account,
                                         struct mqtt_client *publisher,
                                         const struct mqtt_item *item)
{
    static const struct interest_match none = {0};
    const struct interest_match *match = &none;
    bool is_retained = item->flags & MQTT_ITEM_RETAIN, is_wanted = false;
    struct mqtt_message *message = NULL;
    if (item->flags & MQTT_ITEM_QOS &&
        interest_match(shard->interest, subject_of(shard, account, item->topic, false), &match))
        shard->has_failed = true;
    for (uint32_t i = 0; i < match->plain_count && !is_wanted; i++)
        is_wanted = receiver_at(match, i, publisher) != NULL;
    if (is_wanted || (is_retained && item->payload.size > 0)) {
        enum wire_mqtt_reason reason = admit(shard, account, item, match->plain_count);
        if (reason != WIRE_MQTT_OK)
            return reason;
        struct mqtt_item record = *item;
        record.kind = MQTT_ITEM_MESSAGE;
        record.number = ++shard->counter;
        record.flags &= MQTT_ITEM_QOS | MQTT_ITEM_RETAIN | MQTT_ITEM_EXPIRES;
        record.account = account->name;
        /* The added millisecond lets a message with an interval of 0 reach a connected client. */
        if (item->flags & MQTT_ITEM_EXPIRES)
            record.time_ms =
                (uint64_t)shard->now_ms + (uint32_t)item->expiry_s * UINT64_C(1000) + 1;
        if (!(message = mqtt_body_store(shard, &record)))
            return WIRE_MQTT_QUOTA;
        /* The entries of a will may use the margin of a full budget, but no more. */
        if (is_wanted &&
            (item->kind != MQTT_ITEM_WILL || mqtt_shard_admits_entries(shard, match->plain_count)))
            receivers_queue(shard, match, publisher, message, is_retained);
    }
    if (is_retained)
        mqtt_retained_set(shard, account, item->topic, item->payload.size > 0 ? message : NULL,
                          mqtt_retained_publisher(publisher));
    if (message)
        mqtt_body_unref(shard, message);
    return is_wanted ? WIRE_MQTT_OK : WIRE_MQTT_NO_SUBSCRIBERS;
}
