// The cache of fetch sessions of a core.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/session.h"

#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/shrinkable.h"

#define HURRY_NS        UINT64_C(500000000) /* followers learn of a new leader within this time */
#define SPARE_RESTS_MAX SHRINKABLE("kafka: spare watches of fetch sessions", 128u, 1)

/* --- resting partitions ----------------------------------------------------------------------- */

/* Outlives the rest of its partition until the watch is done. */
struct kafka_session_rest {
    struct broker_watch watch;
    struct list node; /* in kafka_sessions.rests */
    struct kafka_sessions *sessions;
    struct kafka_session *session;
    struct kafka_session_partition *partition; /* NULL: it does not rest any more */
};

static struct kafka_session_rest *rest_new(struct kafka_sessions *sessions)
{
    struct list *node = list_pop_front(&sessions->spare_rests);
    if (!node)
        return calloc(1, sizeof(struct kafka_session_rest));
    sessions->spare_count--;
    return LIST_ENTRY(node, struct kafka_session_rest, node);
}

static void rest_free(struct kafka_session_rest *rest)
{
    struct kafka_sessions *sessions = rest->sessions;
    list_remove(&rest->node);
    budget_release(sessions->budget, sizeof(*rest));
    if (sessions->spare_count == SPARE_RESTS_MAX) {
        free(rest);
        return;
    }
    list_push_front(&sessions->spare_rests, &rest->node);
    sessions->spare_count++;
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

void kafka_session_wake_served(struct kafka_session *session)
{
    list_for_each_safe (node, following, &session->served)
        rest_end(LIST_ENTRY(node, struct kafka_session_partition, node));
}

/* Whether a fetch for want would find nothing until the partition's watch fires. */
static bool rest_holds(const struct kafka_session_partition *partition,
                       const struct kafka_session_want *want)
{
    return partition->rest && partition->rest->watch.is_exact &&
           partition->rest->watch.offset == want->offset &&
           partition->want.leader_epoch == want->leader_epoch && want->last_epoch < 0;
}

void kafka_session_wake_all(struct kafka_session *session)
{
    kafka_session_wake_served(session);
    list_for_each_safe (node, following, &session->resting)
        rest_end(LIST_ENTRY(node, struct kafka_session_partition, node));
}

/* A consumer may leave without closing its session, and a watch is larger than its partition. */
static void rests_expire(struct core *core, struct core_timer *timer)
{
    struct kafka_sessions *sessions = CONTAINER_OF(timer, struct kafka_sessions, timer);
    uint64_t now_ns = core_now_ns(core);
    list_for_each (node, &sessions->list) {
        struct kafka_session *session = LIST_ENTRY(node, struct kafka_session, node);
        if (session->replica.id >= 0 || session->resting_count == 0)
            continue;
        if (!session->busy && now_ns - session->used_ns >= KAFKA_SESSION_REST_NS)
            kafka_session_wake_all(session);
        else
            core_timer_set(core, timer, now_ns + KAFKA_SESSION_REST_NS);
    }
}

/* The rests of consumers only save work, so they leave a quarter of the memory to others. */
static bool rest_charge(const struct kafka_session *session)
{
    struct budget *budget = session->sessions->budget;
    if (session->replica.id < 0 && budget_total(budget) > budget->size_max / 4 * 3)
        return false;
    return budget_charge(budget, sizeof(struct kafka_session_rest));
}

void kafka_session_watch_init(struct broker_watch *watch, const struct broker_read *read)
{
    watch->offset = read->replica ? read->offset : read->high_watermark;
    watch->read_committed = false;
    watch->is_replica = read->replica != NULL;
    watch->version = read->version;
    watch->is_exact = !read->replica;
    watch->epoch = read->epoch;
    watch->log_start = read->log_start;
}

bool kafka_session_rest(struct kafka_session *session, struct kafka_session_partition *partition,
                        struct broker_partition *watched, const struct broker_read *read)
{
    struct kafka_sessions *sessions = session->sessions;
    struct budget *budget = sessions->budget;
    CHECK(!partition->rest);
    if (session->dropped || !rest_charge(session))
        return false;
    struct kafka_session_rest *rest = rest_new(sessions);
    if (!rest) {
        budget_release(budget, sizeof(*rest));
        return false;
    }
    rest->watch.call.done = rest_watched;
    kafka_session_watch_init(&rest->watch, read);
    rest->sessions = sessions;
    rest->session = session;
    rest->partition = partition;
    list_push_back(&sessions->rests, &rest->node);
    partition->rest = rest;
    list_remove(&partition->node);
    bool is_served = rest->watch.offset != partition->want.offset;
    list_push_back(is_served ? &session->served : &session->resting, &partition->node);
    session->resting_count++;
    broker_watch_arm(read->call.origin, watched, &rest->watch);
    if (session->replica.id < 0 && !core_timer_is_set(&sessions->timer)) {
        sessions->core = read->call.origin;
        core_timer_set(sessions->core, &sessions->timer,
                       core_now_ns(sessions->core) + KAFKA_SESSION_REST_NS);
    }
    return true;
}

/* --- the cache -------------------------------------------------------------------------------- */

void kafka_session_cache_init(struct kafka_sessions *sessions, struct budget *budget,
                              size_t count_max, uint64_t seed)
{
    *sessions = (struct kafka_sessions){.budget = budget, .count_max = count_max};
    map_init(&sessions->map, seed);
    list_init(&sessions->list);
    list_init(&sessions->rests);
    list_init(&sessions->spare_rests);
    core_timer_init(&sessions->timer, rests_expire);
}

void kafka_session_cache_deinit(struct kafka_sessions *sessions)
{
    struct list *node;
    if (sessions->core)
        core_timer_cancel(sessions->core, &sessions->timer);
    while ((node = list_pop_front(&sessions->rests)) != NULL) {
        struct kafka_session_rest *rest = LIST_ENTRY(node, struct kafka_session_rest, node);
        if (rest->partition)
            rest_detach(rest);
        broker_watch_forget(&rest->watch);
        rest_free(rest);
    }
    while ((node = list_pop_front(&sessions->spare_rests)) != NULL)
        free(LIST_ENTRY(node, struct kafka_session_rest, node));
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
                                      .replica = {.id = -1, .epoch = -1},
                                      .refs = 2,
                                      .charged = sizeof(*session),
                                      .created_ns = now_ns,
                                      .used_ns = now_ns};
    map_init(&session->map, random);
    list_init(&session->partitions);
    list_init(&session->resting);
    list_init(&session->served);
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
    bool had_rests = session->resting_count > 0;
    kafka_session_wake_all(session);
    if (had_rests && session->on_wake) /* a waiting fetch must now watch them itself */
        session->on_wake(session->wake_arg);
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
        if (rest_holds(partition, want)) {
            list_remove(&partition->node);
            list_push_back(&session->resting, &partition->node);
        } else {
            rest_end(partition);
        }
        partition->want = *want;
        partition->want.topic = topic;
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
