// The cache of fetch sessions of a core.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/session.h"

#include <stdlib.h>

#include "lib/base/endian.h"

#define HURRY_NS UINT64_C(500000000) /* followers learn of a new leader within this time */

/* --- resting partitions ----------------------------------------------------------------------- */

/* Outlives the rest of its partition until the watch is done. */
struct kafka_session_rest {
    struct broker_watch watch;
    struct list node; /* in kafka_sessions.rests */
    struct budget *budget;
    struct kafka_session *session;
    struct kafka_session_partition *partition; /* NULL: it does not rest any more */
};

static void rest_free(struct kafka_session_rest *rest)
{
    list_remove(&rest->node);
    budget_release(rest->budget, sizeof(*rest));
    free(rest);
}

static void rest_detach(struct kafka_session_rest *rest)
{
    struct kafka_session_partition *partition = rest->partition;
    list_remove(&partition->node);
    list_push_back(&rest->session->partitions, &partition->node);
    rest->session->resting_count--;
    rest->session->has_woken = true;
    partition->rest = NULL;
    rest->partition = NULL;
}

static void rest_end(struct kafka_session_partition *partition)
{
    struct kafka_session_rest *rest = partition->rest;
    if (!rest)
        return;
    rest_detach(rest);
    broker_watch_disarm(rest->watch.call.origin, &rest->watch);
}

static void rest_watched(struct broker_call *call)
{
    struct kafka_session_rest *rest = CONTAINER_OF(call, struct kafka_session_rest, watch.call);
    if (rest->partition) {
        rest_detach(rest);
        if (rest->session->on_wake)
            rest->session->on_wake(rest->session->wake_arg);
    }
    rest_free(rest);
}

void kafka_session_rest(struct kafka_session *session, struct kafka_session_partition *partition,
                        struct broker_partition *watched, const struct broker_read *read)
{
    struct budget *budget = session->sessions->budget;
    if (session->dropped || !budget_charge(budget, sizeof(struct kafka_session_rest)))
        return;
    struct kafka_session_rest *rest = calloc(1, sizeof(*rest));
    if (!rest) {
        budget_release(budget, sizeof(*rest));
        return;
    }
    rest->watch.call.done = rest_watched;
    rest->watch.offset = read->offset;
    rest->watch.is_replica = true;
    rest->watch.version = read->version;
    rest->budget = budget;
    rest->session = session;
    rest->partition = partition;
    list_push_back(&session->sessions->rests, &rest->node);
    partition->rest = rest;
    list_remove(&partition->node);
    list_push_back(&session->resting, &partition->node);
    session->resting_count++;
    broker_watch_arm(read->call.origin, watched, &rest->watch);
}

/* --- the cache -------------------------------------------------------------------------------- */

void kafka_session_cache_init(struct kafka_sessions *sessions, struct budget *budget,
                              size_t count_max, uint64_t seed)
{
    *sessions = (struct kafka_sessions){.budget = budget, .count_max = count_max};
    map_init(&sessions->map, seed);
    list_init(&sessions->list);
    list_init(&sessions->rests);
}

void kafka_session_cache_deinit(struct kafka_sessions *sessions)
{
    struct list *node;
    while ((node = list_pop_front(&sessions->rests)) != NULL) {
        struct kafka_session_rest *rest = LIST_ENTRY(node, struct kafka_session_rest, node);
        if (rest->partition)
            rest_detach(rest);
        broker_watch_forget(&rest->watch);
        rest_free(rest);
    }
    while ((node = list_first(&sessions->list)) != NULL)
        kafka_session_drop(LIST_ENTRY(node, struct kafka_session, node));
    map_deinit(&sessions->map);
}

void kafka_session_cache_hurry(struct kafka_sessions *sessions, uint64_t now_ns)
{
    bool is_hurried = now_ns < sessions->hurry_until_ns;
    sessions->hurry_until_ns = now_ns + HURRY_NS;
    if (is_hurried)
        return;
    list_for_each (node, &sessions->list) {
        struct kafka_session *session = LIST_ENTRY(node, struct kafka_session, node);
        if (session->replica.id >= 0 && session->on_wake)
            session->on_wake(session->wake_arg);
    }
}

struct kafka_session *kafka_session_cache_find(struct kafka_sessions *sessions, int32_t id)
{
    return map_get_u64(&sessions->map, (uint64_t)id);
}

/* Who goes for a new session of count partitions: one that nobody uses, else an old one that is
 * smaller. */
static struct kafka_session *sessions_victim(struct kafka_sessions *sessions, size_t count,
                                             uint64_t now_ns)
{
    struct kafka_session *victim = NULL;
    list_for_each (node, &sessions->list) {
        struct kafka_session *session = LIST_ENTRY(node, struct kafka_session, node);
        if (session->busy)
            continue;
        if (now_ns - session->used_ns > KAFKA_SESSION_IDLE_NS)
            return session;
        if (now_ns - session->created_ns > KAFKA_SESSION_IDLE_NS && session->count < count &&
            session->replica.id < 0 && (!victim || session->count < victim->count))
            victim = session;
    }
    return victim;
}

struct kafka_session *kafka_session_cache_new(struct kafka_sessions *sessions, size_t count,
                                              uint64_t now_ns, uint64_t random)
{
    if (sessions->count >= sessions->count_max) {
        struct kafka_session *victim = sessions_victim(sessions, count, now_ns);
        if (!victim)
            return NULL;
        kafka_session_drop(victim);
    }
    int32_t id = (int32_t)(random & INT32_MAX);
    while (id == 0 || kafka_session_cache_find(sessions, id))
        id = id == INT32_MAX ? 1 : id + 1;
    if (!budget_charge(sessions->budget, sizeof(struct kafka_session)))
        return NULL;
    struct kafka_session *session = calloc(1, sizeof(*session));
    if (!session || !map_put_u64(&sessions->map, (uint64_t)id, session, NULL)) {
        budget_release(sessions->budget, sizeof(*session));
        free(session);
        return NULL;
    }
    *session = (struct kafka_session){.sessions = sessions,
                                      .id = id,
                                      .epoch = 1,
                                      .replica = {-1, -1},
                                      .refs = 2,
                                      .charged = sizeof(*session),
                                      .created_ns = now_ns,
                                      .used_ns = now_ns};
    map_init(&session->map, random);
    list_init(&session->partitions);
    list_init(&session->resting);
    list_push_back(&sessions->list, &session->node);
    sessions->count++;
    return session;
}

struct kafka_session *kafka_session_cache_new_replica(struct kafka_sessions *sessions,
                                                      const struct broker_replica *replica,
                                                      uint64_t now_ns, uint64_t random)
{
    struct kafka_session *victim = NULL;
    list_for_each_safe (node, following, &sessions->list) {
        struct kafka_session *each = LIST_ENTRY(node, struct kafka_session, node);
        bool is_superseded =
            each->replica.id == replica->id && each->replica.epoch < replica->epoch;
        if (each->replica.id < 0)
            victim = victim ? victim : each;
        else if (!each->busy && (is_superseded || now_ns - each->used_ns > KAFKA_SESSION_IDLE_NS))
            kafka_session_drop(each);
    }
    if (victim && sessions->count >= sessions->count_max)
        kafka_session_drop(victim);
    struct kafka_session *session = kafka_session_cache_new(sessions, 0, now_ns, random);
    if (session)
        session->replica = *replica;
    return session;
}

/* --- one session ------------------------------------------------------------------------------ */

struct kafka_session *kafka_session_ref(struct kafka_session *session)
{
    session->refs++;
    return session;
}

void kafka_session_unref(struct kafka_session *session)
{
    if (--session->refs > 0)
        return;
    struct list *node;
    while ((node = list_pop_front(&session->partitions)) != NULL)
        free(LIST_ENTRY(node, struct kafka_session_partition, node));
    map_deinit(&session->map);
    security_principal_unref(session->owner);
    budget_release(session->sessions->budget, session->charged);
    free(session);
}

void kafka_session_drop(struct kafka_session *session)
{
    if (session->dropped)
        return;
    session->dropped = true;
    list_for_each_safe (node, following, &session->resting)
        rest_end(LIST_ENTRY(node, struct kafka_session_partition, node));
    list_remove(&session->node);
    session->sessions->count--;
    CHECK(map_remove_u64(&session->sessions->map, (uint64_t)session->id) == session);
    kafka_session_unref(session);
}

void kafka_session_use(struct kafka_session *session, uint64_t now_ns)
{
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    session->used_ns = now_ns;
    if (session->dropped)
        return;
    list_remove(&session->node);
    list_push_back(&session->sessions->list, &session->node);
}

/* --- partitions ------------------------------------------------------------------------------- */

#define KEY_NAME_SIZE_MAX INT16_MAX

/* A partition's key: index, then id or name. */
static size_t key_size(const struct kafka_session_want *want)
{
    return 4 + (want->topic.size ? want->topic.size : sizeof(want->topic_id.bytes));
}

static void key_write(const struct kafka_session_want *want, uint8_t *out)
{
    be32_put(out, (uint32_t)want->index);
    if (want->topic.size)
        memcpy(out + 4, want->topic.data, want->topic.size);
    else
        memcpy(out + 4, want->topic_id.bytes, sizeof(want->topic_id.bytes));
}

static size_t partition_cost(size_t size)
{
    return sizeof(struct kafka_session_partition) + size + 2 * sizeof(void *) * 4;
}

static struct kafka_session_partition *partition_find(struct kafka_session *session,
                                                      const struct kafka_session_want *want)
{
    uint8_t key[4 + KEY_NAME_SIZE_MAX];
    if (want->topic.size > KEY_NAME_SIZE_MAX)
        return NULL;
    key_write(want, key);
    return map_get(&session->map, slice_make(key, key_size(want)));
}

bool kafka_session_put(struct kafka_session *session, const struct kafka_session_want *want)
{
    struct kafka_session_partition *partition = partition_find(session, want);
    if (partition) {
        struct slice topic = partition->want.topic;
        partition->want = *want;
        partition->want.topic = topic;
        rest_end(partition);
        return true;
    }
    size_t size = key_size(want), cost = partition_cost(size);
    if (want->topic.size > KEY_NAME_SIZE_MAX || !budget_charge(session->sessions->budget, cost))
        return false;
    partition = malloc(sizeof(*partition) + size);
    if (!partition) {
        budget_release(session->sessions->budget, cost);
        return false;
    }
    *partition = (struct kafka_session_partition){
        .want = *want, .high_watermark = -1, .log_start = -1, .key_size = size};
    key_write(want, partition->key);
    partition->want.topic = slice_make(partition->key + 4, want->topic.size);
    if (!map_put(&session->map, slice_make(partition->key, size), partition, NULL)) {
        budget_release(session->sessions->budget, cost);
        free(partition);
        return false;
    }
    list_push_back(&session->partitions, &partition->node);
    session->charged += cost;
    session->count++;
    return true;
}

void kafka_session_forget(struct kafka_session *session, const struct kafka_session_want *want)
{
    struct kafka_session_partition *partition = partition_find(session, want);
    if (!partition)
        return;
    size_t cost = partition_cost(partition->key_size);
    rest_end(partition);
    map_remove(&session->map, slice_make(partition->key, partition->key_size));
    list_remove(&partition->node);
    session->charged -= cost;
    session->count--;
    budget_release(session->sessions->budget, cost);
    free(partition);
}

bool kafka_session_update(struct kafka_session *session, struct kafka_session_partition *partition,
                          const struct kafka_session_news *news)
{
    bool tell = news->has_records || news->diverges || news->has_round ||
                news->high_watermark != partition->high_watermark ||
                news->log_start != partition->log_start;
    partition->high_watermark = news->high_watermark;
    partition->log_start = news->log_start;
    if (news->error) {
        partition->high_watermark = -1; /* told again when the error is gone */
        tell = true;
    }
    if (news->has_records) {
        list_remove(&partition->node);
        list_push_back(&session->partitions, &partition->node);
    }
    return tell;
}
