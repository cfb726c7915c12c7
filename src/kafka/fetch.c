// Fetch: which partitions (with sessions, KIP-227), what was found, and the answer.
// SPDX-License-Identifier: Apache-2.0
#include "broker/loss.h"
#include "broker/query_names.h"
#include "broker/stream.h"
#include "broker/topic_name.h"
#include "kafka/authorizer.h"
#include "kafka/conn.h"
#include "kafka/error.h"
#include "kafka/fetch_state.h"
#include "kafka/handlers.h"
#include "kafka/leaders.h"
#include "kafka/quota.h"
#include "kafka/routing.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "kafka/usage.h"
#include "kafka/users.h"

#define FETCH_RACK_VERSION   11 /* a consumer may read from a follower */
#define FETCH_BY_ID_VERSION  13
#define FETCH_LEADER_VERSION 16 /* the answer names the leader that the client looks for */

static bool by_id(const struct kafka_request *request)
{
    return request->version >= FETCH_BY_ID_VERSION;
}

/* --- the answer ------------------------------------------------------------------------------- */

static void answer_error(struct kafka_request *request, int16_t code)
{
    struct kafka_fetch_response response;
    kafka_fetch_response_init(&response);
    response.error_code = code;
    kafka_request_answer(request, &kafka_fetch_response_codec, &response);
}

/* False: out of memory. Without its list no record can be given to a reader of committed ones. */
static bool part_answer_aborted(const struct fetch *fetch, const struct fetch_part *part,
                                struct kafka_fetch_response_partition *out)
{
    static const struct kafka_fetch_response_aborted_transaction none;
    uint32_t count = part->chunks.count ? part->read.store.aborted_count : 0;
    if (fetch->asked.isolation_level != 1)
        return true;
    /* empty, not null */
    out->aborted_transactions = (struct kafka_fetch_response_aborted_transaction *)&none;
    if (count == 0)
        return true;
    struct kafka_fetch_response_aborted_transaction *list =
        arena_alloc_array(&fetch->request->arena, count, sizeof(*list));
    if (!list)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        kafka_fetch_response_aborted_transaction_init(&list[i]);
        list[i].producer_id = part->read.store.aborted[i].producer_id;
        list[i].first_offset = part->read.store.aborted[i].first_offset;
    }
    out->aborted_transactions = list;
    out->aborted_transactions_count = count;
    return true;
}

static void part_answer(const struct fetch *fetch, struct fetch_part *part,
                        struct kafka_fetch_response_partition *out)
{
    kafka_fetch_response_partition_init(out);
    out->partition_index = part->want.index;
    out->error_code = part->error;
    out->high_watermark = -1;
    out->records.bytes = SLICE_LITERAL("");
    if (fetch->replica && part->read.replica &&
        (part->error == KAFKA_OFFSET_OUT_OF_RANGE ||
         part->error == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE))
        out->log_start_offset = part->read.log_start;
    if (part->error == KAFKA_CORRUPT_MESSAGE && part->read.call.err == ERR_CORRUPT)
        out->damage_next = broker_loss_refused_end(&part->read);
    if (part->error)
        return;
    out->read_round = part->read.round;
    if (part->want.offset < part->read.purged_end) {
        out->purged_end = part->read.purged_end;
        out->purged_version = part->read.purged_version;
    }
    if (fetch->asked.wants_compacted_end)
        out->compacted_end = part->read.compacted_end;
    out->high_watermark = part->read.high_watermark;
    out->last_stable_offset = part->read.last_stable;
    out->log_start_offset = part->read.log_start;
    out->diverging_epoch = part->diverging;
    out->preferred_read_replica = part->preferred;
    if (part->preferred >= 0)
        kafka_redirects_add(fetch->request, kafka_fetch_position(part));
    if (!part_answer_aborted(fetch, part, out)) {
        out->error_code = kafka_error_of_fetch(ERR_NO_MEMORY);
        return;
    }
    if (part->chunks.count) {
        out->records.size = part->read.store.size;
        out->records.gap = &part->chunks;
        kafka_usage_add_records(fetch->request, 0,
                                part->read.store.offset_next - part->read.offset);
    }
}

static bool part_is_included(const struct fetch *fetch, const struct fetch_part *part,
                             const struct kafka_fetch_response_partition *out)
{
    if (!fetch->session)
        return true;
    struct kafka_session_news news = {
        .error = out->error_code,
        .has_records = part->chunks.count > 0,
        .diverges = part->diverging.epoch >= 0,
        .has_round = kafka_fetch_has_round(part),
        .high_watermark = out->high_watermark,
        .log_start = out->log_start_offset,
    };
    bool is_news = kafka_session_update(fetch->session, part->cached, &news);
    /* A consumer's partitions rest only when it has shown that it uses its session. */
    bool is_at_end = kafka_fetch_is_idle(fetch, part) ||
                     (!fetch->replica && news.has_records &&
                      part->read.store.offset_next == part->read.high_watermark);
    if (!news.error && is_at_end && (fetch->replica || fetch->incremental))
        (void)kafka_session_rest(fetch->session, part->cached, part->partition, &part->read);
    return is_news || part->preferred >= 0 || !fetch->incremental;
}

static bool same_topic(const struct kafka_session_want *a, const struct kafka_session_want *b)
{
    return uuid_equal(&a->topic_id, &b->topic_id) && slice_equal(a->topic, b->topic);
}

/* More than the client may have now: nothing comes, and it fetches the same again (KIP-219). */
static void fetch_answer_later(struct kafka_request *request)
{
    const struct fetch *fetch = request->state;
    struct kafka_fetch_response response;
    kafka_fetch_response_init(&response);
    if (fetch->session && fetch->incremental && !fetch->session->dropped)
        response.session_id = fetch->session->id;
    else if (fetch->session)
        kafka_session_drop(fetch->session);
    kafka_request_answer(request, &kafka_fetch_response_codec, &response);
}

/* Replicas copy what a member of a cluster leads; a single node has none. */
static int16_t part_judge_replica(const struct fetch *fetch, const struct broker_topic *topic)
{
    if (!kafka_authorizer_allows_cluster(fetch->request, SECURITY_ACL_CLUSTER_ACTION))
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (topic && !fetch->request->is_of_node &&
        (broker_topic_name_is_hidden(topic->name) || broker_query_names_is_private(topic->name)))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return kafka_core(fetch->request->core)->kafka->cluster ? KAFKA_NONE
                                                            : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

static int16_t part_judge(const struct fetch *fetch, struct fetch_part *part)
{
    const struct kafka_request *request = fetch->request;
    if (fetch->replica)
        return part_judge_replica(fetch, part->topic);
    return by_id(request) ? kafka_authorizer_read_by_id(request, part->topic, &part->mask)
                          : kafka_authorizer_read(request, part->want.topic, &part->mask);
}

/* The ACLs or masks have changed since the partitions were authorized. Records that the caller may
 * no longer read are not sent. If only the mask has changed, the client fetches them again. */
static void fetch_ask_again(struct fetch *fetch)
{
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct fetch_part *part = &fetch->parts[i];
        if (!part->error)
            part->error = part_judge(fetch, part);
        if (part->mask != part->read.mask)
            kafka_fetch_read_drop(part);
    }
}

static void leaders_found(struct kafka_request *request)
{
    const struct fetch *fetch = request->state;
    const struct kafka_leaders *leaders = fetch->leaders;
    struct kafka_fetch_response *response = &((struct fetch *)request->state)->response;
    response->node_endpoints =
        kafka_request_alloc(request, leaders->node_count, sizeof(*response->node_endpoints));
    if (!response->node_endpoints)
        return;
    for (size_t i = 0; i < leaders->count; i++)
        fetch->moved[i]->current_leader = (struct kafka_fetch_response_leader){
            leaders->places[i].leader, leaders->places[i].epoch};
    for (size_t i = 0; i < leaders->node_count; i++)
        response->node_endpoints[response->node_endpoints_count++] =
            (struct kafka_fetch_response_node_endpoint){
                .node_id = leaders->nodes[i]->id,
                .host = leaders->nodes[i]->host,
                .port = leaders->nodes[i]->port,
                .rack = leaders->nodes[i]->rack,
            };
    kafka_request_answer(request, &kafka_fetch_response_codec, response);
}

/* False: there is nothing to add to the answer, or nobody who knows it. */
static bool leaders_ask(struct fetch *fetch)
{
    struct kafka_request *request = fetch->request;
    if (!fetch->has_moved || request->version < FETCH_LEADER_VERSION)
        return false;
    struct kafka_leaders *leaders = kafka_leaders_new(request, fetch->part_count);
    fetch->leaders = leaders;
    fetch->moved = arena_alloc_array(&request->arena, fetch->part_count, sizeof(*fetch->moved));
    if (!leaders || !fetch->moved)
        return false;
    for (size_t i = 0; i < fetch->response.responses_count; i++) {
        const struct kafka_fetch_response_topic *topic = &fetch->response.responses[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            struct kafka_fetch_response_partition *partition = &topic->partitions[j];
            if (!kafka_leaders_changed(partition->error_code))
                continue;
            fetch->moved[leaders->count] = partition;
            leaders->places[leaders->count++] = (struct kafka_leaders_partition){
                .topic_id = topic->topic_id, .partition = partition->partition_index};
        }
    }
    return kafka_leaders_find(leaders, leaders_found);
}

/* False: out of memory, and the request has been rejected. */
static bool fetch_fill(struct fetch *fetch)
{
    struct kafka_request *request = fetch->request;
    struct kafka_fetch_response *response = &fetch->response;
    kafka_fetch_response_init(response);
    response->session_id = fetch->session && !fetch->session->dropped ? fetch->session->id : 0;
    struct kafka_fetch_response_partition *outs =
        kafka_request_alloc(request, fetch->part_count, sizeof(*outs));
    if (!outs)
        return false;
    response->responses =
        kafka_request_alloc(request, fetch->part_count, sizeof(*response->responses));
    if (!response->responses)
        return false;
    struct kafka_fetch_response_topic *topic = NULL;
    const struct kafka_session_want *last = NULL;
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct fetch_part *part = &fetch->parts[i];
        part_answer(fetch, part, outs);
        fetch->has_moved |= kafka_leaders_changed(outs->error_code);
        if (!part_is_included(fetch, part, outs))
            continue;
        if (!last || !same_topic(last, &part->want)) {
            topic = &response->responses[response->responses_count++];
            kafka_fetch_response_topic_init(topic);
            topic->topic = part->want.topic;
            topic->topic_id = part->want.topic_id;
            topic->partitions = outs;
        }
        last = &part->want;
        topic->partitions_count++;
        outs++;
    }
    return true;
}

static void fetch_answer(struct kafka_request *request)
{
    struct fetch *fetch = request->state;
    if (kafka_users_drop_if_removed(request))
        return;
    if (fetch->guard_generation != kafka_authorizer_generation(request))
        fetch_ask_again(fetch);
    if (!fetch->replica && kafka_quota_fetch(request, fetch->size))
        fetch_answer_later(request);
    else if (fetch_fill(fetch) && !leaders_ask(fetch))
        kafka_request_answer(request, &kafka_fetch_response_codec, &fetch->response);
}

static void fetch_release(struct kafka_request *request)
{
    struct fetch *fetch = request->state;
    kafka_fetch_read_release(fetch);
    for (size_t i = 0; i < fetch->topic_count; i++)
        broker_topic_unref(fetch->topics[i]);
    if (fetch->session) {
        fetch->session->busy = false;
        kafka_session_unref(fetch->session);
    }
}

static void fetch_cancel(struct kafka_request *request)
{
    kafka_fetch_read_expire(request->state);
}

/* --- partitions of the request or session ----------------------------------------------------- */

static struct kafka_session_want want_of(const struct kafka_request *request,
                                         const struct kafka_fetch_request_topic *topic,
                                         const struct kafka_fetch_request_partition *partition)
{
    return (struct kafka_session_want){
        .topic = by_id(request) ? SLICE_NULL : topic->topic,
        .topic_id = topic->topic_id,
        .index = partition->partition,
        .leader_epoch = partition->current_leader_epoch,
        .last_epoch = partition->last_fetched_epoch,
        .size_max_bytes = partition->partition_max_bytes,
        .offset = partition->fetch_offset,
        .log_start = partition->log_start_offset,
        .round = partition->read_round,
    };
}

static size_t asked_count(const struct kafka_fetch_request *asked)
{
    size_t count = 0;
    for (size_t i = 0; i < asked->topics_count; i++)
        count += asked->topics[i].partitions_count;
    return count;
}

/* Gives the fetch empty arrays. Returns false if there is no memory; it then keeps the old ones. */
static bool parts_reserve(struct fetch *fetch, size_t count)
{
    struct arena *arena = &fetch->request->arena;
    CHECK(count <= SIZE_MAX / sizeof(struct fetch_part)); /* each is in memory already */
    kafka_request_arena_bound(fetch->request);
    struct fetch_part *parts = arena_alloc(arena, count * sizeof(*parts));
    const struct broker_topic **topics = arena_alloc_array(arena, count, sizeof(*fetch->topics));
    if (!kafka_request_arena_charge(fetch->request) || !parts || !topics)
        return false;
    fetch->parts = parts;
    fetch->topics = topics;
    fetch->watches = NULL;
    fetch->part_capacity = count;
    return true;
}

static bool fetch_parts_alloc(struct fetch *fetch, size_t count)
{
    if (parts_reserve(fetch, count))
        return true;
    kafka_request_reject_memory(fetch->request);
    return false;
}

static struct fetch_part *part_add(struct fetch *fetch)
{
    struct fetch_part *part = &fetch->parts[fetch->part_count++];
    memset(part, 0, offsetof(struct fetch_part, read));
    kafka_fetch_read_clear(&part->read);
    return part;
}

/* False: the request has been rejected. */
static bool parts_from_request(struct fetch *fetch)
{
    const struct kafka_fetch_request *asked = &fetch->asked;
    if (!fetch_parts_alloc(fetch, asked_count(asked)))
        return false;
    for (size_t i = 0; i < asked->topics_count; i++)
        for (size_t j = 0; j < asked->topics[i].partitions_count; j++)
            part_add(fetch)->want =
                want_of(fetch->request, &asked->topics[i], &asked->topics[i].partitions[j]);
    return true;
}

static size_t session_awake_count(const struct kafka_session *session)
{
    return session->count - session->resting_count;
}

/* After a change of the ACLs, a consumer is authorized again for its resting partitions too. */
static void session_guard(const struct fetch *fetch)
{
    uint64_t generation = kafka_authorizer_generation(fetch->request);
    if (!fetch->replica && fetch->session->guard_generation != generation)
        kafka_session_wake_all(fetch->session);
    fetch->session->guard_generation = generation;
}

/* Commits wait for a replica that has reached the high watermark, so its records must not wait for
 * the backlog of other partitions. Every second fetch keeps the order, so that none starves. */
static bool goes_first(const struct fetch *fetch, const struct kafka_session_partition *cached)
{
    return fetch->replica && fetch->asked.session_epoch % 2 == 1 && cached->high_watermark >= 0 &&
           cached->want.offset >= cached->high_watermark;
}

static void parts_copy_some(struct fetch *fetch, bool are_first)
{
    list_for_each (node, &fetch->session->partitions) {
        if (fetch->part_count == fetch->part_capacity)
            break;
        struct kafka_session_partition *cached =
            LIST_ENTRY(node, struct kafka_session_partition, node);
        if (goes_first(fetch, cached) != are_first)
            continue;
        struct fetch_part *part = part_add(fetch);
        part->want = cached->want;
        part->cached = cached;
    }
}

static void parts_copy(struct fetch *fetch)
{
    fetch->session->has_woken = false;
    parts_copy_some(fetch, true);
    parts_copy_some(fetch, false);
}

static bool parts_from_session(struct fetch *fetch)
{
    kafka_session_wake_served(fetch->session);
    session_guard(fetch);
    if (!fetch_parts_alloc(fetch, session_awake_count(fetch->session)))
        return false;
    parts_copy(fetch);
    return true;
}

/* Another node's own reads, as for a query, must have the latest records. */
static bool may_follow(const struct fetch *fetch, const struct broker_topic *topic, int32_t index)
{
    const struct kafka_request *request = fetch->request;
    return !fetch->replica && request->version >= FETCH_RACK_VERSION &&
           (!request->is_of_node || fetch->asked.rack_id.size > 0) &&
           broker_topic_has(topic, index) && !topic->stream_config;
}

static void part_resolve(struct fetch *fetch, struct fetch_part *part,
                         const struct broker_topic *topic)
{
    part->request = fetch->request;
    part->topic = topic;
    part->preferred = -1;
    part->diverging = (struct kafka_fetch_response_epoch_end_offset){-1, -1};
    struct broker_partition *partition = NULL;
    if (topic)
        partition = fetch->replica ? broker_stream_log_at(topic, part->want.index)
                                   : broker_partition_at(topic, part->want.index);
    int16_t refused = part_judge(fetch, part);
    if (refused)
        part->error = refused;
    else if (!partition && fetch->replica)
        part->error = KAFKA_NOT_LEADER_OR_FOLLOWER; /* the follower may have newer metadata */
    else if (!partition && may_follow(fetch, topic, part->want.index))
        part->is_followed = true;
    else if (!partition)
        part->error =
            kafka_topic_absence(fetch->request, topic, part->want.index,
                                by_id(fetch->request) && !topic ? KAFKA_UNKNOWN_TOPIC_ID
                                                                : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    else
        part->partition = partition;
}

static void fetch_resolve(struct fetch *fetch)
{
    struct core *core = fetch->request->core;
    fetch->guard_generation = kafka_authorizer_generation(fetch->request);
    const struct broker_topic *topic = NULL;
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct fetch_part *part = &fetch->parts[i];
        if (i == 0 || !same_topic(&part->want, &fetch->parts[i - 1].want)) {
            topic = by_id(fetch->request)
                        ? kafka_topic_find_id(fetch->request, &part->want.topic_id)
                        : kafka_topic_named(core, part->want.topic);
            if (topic)
                fetch->topics[fetch->topic_count++] = broker_topic_ref(topic);
        }
        part_resolve(fetch, part, topic);
    }
}

void kafka_fetch_refill(struct fetch *fetch)
{
    session_guard(fetch);
    if (!fetch->session->has_woken && !fetch->has_resting)
        return;
    kafka_fetch_read_release(fetch);
    for (size_t i = 0; i < fetch->topic_count; i++)
        broker_topic_unref(fetch->topics[i]);
    fetch->part_count = fetch->topic_count = 0;
    fetch->has_resting = false;
    size_t count = session_awake_count(fetch->session);
    /* The capacity doubles, so that any number of refills takes a bounded amount of memory. */
    size_t capacity = MIN(MAX(count, 2 * fetch->part_capacity), fetch->session->count);
    if (count > fetch->part_capacity && !parts_reserve(fetch, capacity))
        fetch->cut_short = true;
    parts_copy(fetch);
    fetch_resolve(fetch);
    /* A replica receives every change at once. A consumer's topic or leader may be gone. */
    fetch->cut_short |= fetch->replica != NULL;
    for (size_t i = 0; i < fetch->part_count; i++)
        fetch->cut_short |= fetch->parts[i].error != KAFKA_NONE;
}

/* --- sessions --------------------------------------------------------------------------------- */

static const struct security_principal *principal_of(const struct fetch *fetch)
{
    return kafka_conn_principal(fetch->request->conn);
}

static void session_hold(struct fetch *fetch, struct kafka_session *session)
{
    fetch->session = session;
    session->busy = true;
}

static struct kafka_session *session_new(const struct fetch *fetch)
{
    struct core *core = fetch->request->core;
    struct kafka_sessions *sessions = &kafka_core(core)->sessions;
    if (!fetch->replica)
        return kafka_session_cache_new(sessions, asked_count(&fetch->asked), core_now_ns(core),
                                       core_random(core));
    if (part_judge_replica(fetch, NULL) != KAFKA_NONE)
        return NULL;
    return kafka_session_cache_new_replica(sessions, fetch->replica, core_now_ns(core),
                                           core_random(core));
}

/* Opens a session with what is asked for; without room there is none, which is fine. */
static bool session_open(struct fetch *fetch)
{
    struct kafka_request *request = fetch->request;
    struct kafka_session *session = session_new(fetch);
    if (!session)
        return parts_from_request(fetch);
    session->by_id = by_id(request);
    session->owner = security_principal_ref(principal_of(fetch));
    for (size_t i = 0; i < fetch->asked.topics_count; i++) {
        const struct kafka_fetch_request_topic *topic = &fetch->asked.topics[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            struct kafka_session_want want = want_of(request, topic, &topic->partitions[j]);
            if (!kafka_session_put(session, &want)) {
                kafka_session_drop(session);
                kafka_session_unref(session);
                return parts_from_request(fetch);
            }
        }
    }
    session_hold(fetch, session);
    return parts_from_session(fetch);
}

/* False: no memory; the session is gone. */
static bool session_change(struct fetch *fetch, struct kafka_session *session)
{
    const struct kafka_fetch_request *asked = &fetch->asked;
    for (size_t i = 0; i < asked->topics_count; i++)
        for (size_t j = 0; j < asked->topics[i].partitions_count; j++) {
            struct kafka_session_want want =
                want_of(fetch->request, &asked->topics[i], &asked->topics[i].partitions[j]);
            if (!kafka_session_put(session, &want)) {
                kafka_session_drop(session);
                return false;
            }
        }
    for (size_t i = 0; i < asked->forgotten_topics_data_count; i++) {
        const struct kafka_fetch_request_forgotten_topic *topic = &asked->forgotten_topics_data[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            struct kafka_session_want want = {.topic = session->by_id ? SLICE_NULL : topic->topic,
                                              .topic_id = topic->topic_id,
                                              .index = topic->partitions[j]};
            kafka_session_forget(session, &want);
        }
    }
    return true;
}

/* Of the session that is asked for; NULL: there is none. */
static int16_t session_fault(struct fetch *fetch, const struct kafka_session *session)
{
    if (session && !security_principal_is_same(session->owner, principal_of(fetch)))
        return KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (!session)
        return KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (session->replica.id != (fetch->replica ? fetch->sender.id : -1) ||
        (fetch->replica && session->replica.epoch != fetch->sender.epoch))
        return KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (session->busy || session->epoch != fetch->asked.session_epoch)
        return KAFKA_INVALID_FETCH_SESSION_EPOCH;
    return session->by_id == by_id(fetch->request) ? KAFKA_NONE
                                                   : KAFKA_FETCH_SESSION_TOPIC_ID_ERROR;
}

/* False: answered with an error, or rejected. */
static bool session_continue(struct fetch *fetch)
{
    struct kafka_request *request = fetch->request;
    struct kafka_session *session =
        kafka_session_cache_find(&kafka_core(request->core)->sessions, fetch->asked.session_id);
    int16_t code = session_fault(fetch, session);
    if (!code && !session_change(fetch, session))
        code = KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (code) {
        answer_error(request, code);
        return false;
    }
    if (session->count == 0) {
        kafka_session_drop(session);
        return parts_from_request(fetch);
    }
    fetch->incremental = true;
    kafka_session_use(session, core_now_ns(request->core));
    session_hold(fetch, kafka_session_ref(session));
    return parts_from_session(fetch);
}

static bool fetch_parts(struct fetch *fetch)
{
    const struct kafka_fetch_request *asked = &fetch->asked;
    bool whole = asked->session_epoch == KAFKA_SESSION_EPOCH_INITIAL ||
                 asked->session_epoch == KAFKA_SESSION_EPOCH_FINAL;
    if (!whole)
        return session_continue(fetch);
    struct kafka_session *old =
        asked->session_id ? kafka_session_cache_find(&kafka_core(fetch->request->core)->sessions,
                                                     asked->session_id)
                          : NULL;
    if (old && security_principal_is_same(old->owner, principal_of(fetch)))
        kafka_session_drop(old);
    return asked->session_epoch == KAFKA_SESSION_EPOCH_FINAL ? parts_from_request(fetch)
                                                             : session_open(fetch);
}

/* --- the request ------------------------------------------------------------------------------ */

static void replica_take(struct fetch *fetch)
{
    const struct kafka_fetch_request *asked = &fetch->asked;
    bool has_state = fetch->request->version >= 15;
    fetch->sender.id = has_state ? asked->replica_state.replica_id : asked->replica_id;
    fetch->sender.epoch = has_state ? asked->replica_state.replica_epoch : -1;
    fetch->sender.is_disk_full = asked->is_disk_full;
    fetch->replica = fetch->sender.id >= 0 ? &fetch->sender : NULL;
}

void kafka_fetch_handle(struct kafka_request *request)
{
    struct fetch *fetch = kafka_request_alloc(request, 1, sizeof(*fetch));
    request->state = fetch;
    if (!fetch || !kafka_request_decode(request, &kafka_fetch_request_codec, &fetch->asked))
        return;
    fetch->request = request;
    fetch->done = fetch_answer;
    replica_take(fetch);
    if (kafka_routing_fetch_reject(request, fetch->replica != NULL))
        return;
    if (!fetch->replica && broker_selector_applies(request->core, fetch->asked.rack_id))
        fetch->listener = kafka_conn_listener(request->conn)->name;
    fetch->size_max = (size_t)MAX(
        MIN(fetch->asked.max_bytes, broker_settings_now(request->core)->fetch_max_bytes), 0);
    if (!fetch->replica)
        fetch->size_max = kafka_quota_fetch_max(request, fetch->size_max);
    fetch->deadline_ns =
        core_now_ns(request->core) + (uint64_t)MAX(fetch->asked.max_wait_ms, 0) * 1000000;
    request->release = fetch_release;
    request->cancel = fetch_cancel;
    if (!fetch_parts(fetch))
        return;
    fetch_resolve(fetch);
    kafka_fetch_read_start(fetch);
}
