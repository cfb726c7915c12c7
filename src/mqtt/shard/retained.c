// Keeps the retained messages in the order of their topics, and finds the matches of a filter.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/hash.h"
#include "mqtt/shard/state.h"

#define PREFETCH_DISTANCE 8 /* messages */

static struct mqtt_retained *retained_of(const struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct mqtt_retained, by_topic) : NULL;
}

/* The separator sorts first, so that all topics below a level directly follow it. */
static int topics_compare(struct slice a, struct slice b)
{
    for (size_t i = 0; i < a.size && i < b.size; i++)
        if (a.data[i] != b.data[i])
            return (a.data[i] == '/' ? -1 : a.data[i]) - (b.data[i] == '/' ? -1 : b.data[i]);
    return (a.size > b.size) - (a.size < b.size);
}

int mqtt_retained_compare(const struct tree_node *a, const struct tree_node *b)
{
    return topics_compare(CONTAINER_OF(a, const struct mqtt_retained, by_topic)->topic,
                          CONTAINER_OF(b, const struct mqtt_retained, by_topic)->topic);
}

uint64_t mqtt_retained_publisher(const struct mqtt_client *client)
{
    static const uint64_t key[2] = {0, 0}; /* the hash is stored */
    return client ? hash_siphash(key, client->name) : 0;
}

void mqtt_retained_record(struct mqtt_shard *shard, const struct mqtt_retained *retained)
{
    mqtt_chunk_record(shard, &(struct mqtt_item){
                                 .kind = MQTT_ITEM_RETAINED,
                                 .number = retained->message ? retained->message->number : 0,
                                 .tag = retained->publisher,
                                 .account = retained->account->name,
                                 .topic = retained->topic,
                             });
}

void mqtt_retained_schedule(struct mqtt_shard *shard, struct mqtt_retained *retained)
{
    heap_remove(&shard->retained_timers, &retained->timer);
    if (retained->message && retained->message->expires_ms)
        heap_insert(&shard->retained_timers, &retained->timer,
                    (uint64_t)retained->message->expires_ms);
}

void mqtt_retained_set(struct mqtt_shard *shard, struct mqtt_account *account, struct slice topic,
                       struct mqtt_message *message, uint64_t publisher)
{
    const struct mqtt_retained key = {.topic = topic};
    struct mqtt_retained *retained = retained_of(tree_find(&account->retained, &key.by_topic));
    size_t size = sizeof(*retained) + topic.size;
    if (!retained) {
        if (!message || !(retained = mqtt_shard_allocate(shard, size)))
            return;
        slice_put((uint8_t *)(retained + 1), topic);
        retained->topic = slice_make(retained + 1, topic.size);
        retained->account = account;
        heap_node_init(&retained->timer);
        tree_insert(&account->retained, &retained->by_topic);
        list_push_back(&shard->retained, &retained->age);
        shard->stats.retained++;
    }
    if (message)
        message->refs++;
    if (retained->message)
        mqtt_body_unref(shard, retained->message);
    retained->message = message;
    retained->publisher = publisher;
    mqtt_retained_record(shard, retained);
    mqtt_retained_schedule(shard, retained);
    if (message)
        return;
    tree_remove(&account->retained, &retained->by_topic);
    list_remove(&retained->age);
    shard->stats.retained--;
    mqtt_shard_release(shard, retained, size);
}

/* --- matching --------------------------------------------------------------------------------- */

enum verdict { MATCHES, DIFFERS, SEEK, STOP };

/* Returns the level that begins at the position, which may be the end. */
static struct slice level_at(struct slice topic, size_t start)
{
    size_t end = start;
    while (end < topic.size && topic.data[end] != '/')
        end++;
    return slice_make(topic.data + start, end - start);
}

/* Sets the first size bytes of the topic, followed by more, as the place at which to continue. */
static enum verdict seek(struct text *out, struct slice topic, size_t size, struct slice more)
{
    text_clear(out);
    text_add(out, slice_make(topic.data, size));
    text_add(out, more);
    return out->failed ? STOP : SEEK;
}

/* Compares a topic with a filter. A mismatch skips all topics that differ for the same reason, so
 * that a search costs as much as the levels that its wildcards stand for. */
static enum verdict judge(struct slice filter, struct slice topic, struct text *out_seek)
{
    const struct slice after = SLICE_LITERAL("\0"); /* follows everything below a level */
    size_t wildcard_end = SIZE_MAX;                 /* of the last level that "+" has matched */
    size_t f = 0, t = 0;
    while (f <= filter.size) {
        struct slice wanted = level_at(filter, f);
        bool is_rest = slice_equal_text(wanted, "#"), is_any = slice_equal_text(wanted, "+");
        if (f == 0 && (is_rest || is_any) && topic.size > 0 && topic.data[0] == '$')
            return seek(out_seek, topic, 0, SLICE_LITERAL("%"));
        if (is_rest)
            return MATCHES;
        if (t > topic.size)
            return DIFFERS;
        struct slice level = level_at(topic, t);
        int order = is_any ? 0 : topics_compare(level, wanted);
        if (order < 0)
            return seek(out_seek, topic, t, wanted);
        if (order > 0)
            break;
        if (is_any)
            wildcard_end = t + level.size;
        f += wanted.size + 1;
        t += level.size + 1;
    }
    if (f > filter.size && t > topic.size)
        return MATCHES;
    return wildcard_end == SIZE_MAX ? STOP : seek(out_seek, topic, wildcard_end, after);
}

size_t mqtt_retained_find(struct mqtt_shard *shard, const struct mqtt_client *client,
                          const struct mqtt_item *subscribe, struct text *out)
{
    const struct tree *tree = &client->account->retained;
    struct mqtt_retained *retained = retained_of(tree_first(tree));
    bool skips_own = subscribe->flags & WIRE_MQTT_OPTION_NO_LOCAL;
    uint64_t own = skips_own ? mqtt_retained_publisher(client) : 0;
    while (retained) {
        __builtin_prefetch(retained->by_topic.right);
        enum verdict verdict = judge(subscribe->topic, retained->topic, &shard->subject);
        if (verdict == STOP)
            break;
        if (verdict == SEEK) {
            const struct mqtt_retained key = {.topic = text_slice(&shard->subject)};
            retained = retained_of(tree_at_least(tree, &key.by_topic));
            continue;
        }
        if (verdict == MATCHES && !(skips_own && retained->publisher == own))
            text_add(out, slice_make(&retained->message, sizeof(struct mqtt_message *)));
        retained = retained_of(tree_next(&retained->by_topic));
    }
    shard->has_failed |= shard->subject.failed || out->failed;
    return out->size / sizeof(struct mqtt_message *);
}

/* The order of the topics is not that of their memory, so most of the time goes to cache misses. */
void mqtt_retained_copy(struct mqtt_shard *shard, struct mqtt_client *client,
                        const struct mqtt_item *subscribe, const struct text *found)
{
    struct mqtt_message *const *messages = (const void *)found->data;
    size_t count = found->size / sizeof(struct mqtt_message *);
    if (!mqtt_queue_reserve(shard, &client->queue, (uint32_t)count))
        return;
    for (size_t i = 0; i < count; i++) {
        const struct mqtt_message *later = messages[MIN(i + PREFETCH_DISTANCE, count - 1)];
        __builtin_prefetch(&later->number);
        __builtin_prefetch(&later->refs);
        uint64_t qos = MIN(messages[i]->qos, subscribe->flags & WIRE_MQTT_OPTION_QOS);
        mqtt_queue_add(shard, client,
                       (struct mqtt_entry){
                           .message = messages[i],
                           .subscription_id = (uint32_t)subscribe->subscription_id,
                           .flags = (uint8_t)(qos | MQTT_ITEM_RETAIN | MQTT_ITEM_IS_COPY),
                       });
    }
}
