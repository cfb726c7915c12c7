// Fetches records for this node's replicas from each leader, in an incremental fetch session.
// SPDX-License-Identifier: Apache-2.0
//
// A round is one Fetch for all replicas that one broker leads, followed by the appends and
// truncations that its response requires. The next Fetch starts when these are durable, because its
// offset tells the leader which records this node can no longer lose.
//
// A lagging replica fetches ahead while its appends are still being written. Its fetch offset then
// overstates what is durable. This is safe because the offset is below the high watermark that the
// leader reported in the same epoch: a leader, Kafka's included, adds a replica to the ISR only
// once it reaches the high watermark, and a lower offset never moves the high watermark.
//
// In a session (KIP-227) a Fetch lists only the partitions whose position has changed, and the
// response only those with new data. A round examines only the partitions that are due, so idle
// partitions cost nothing. If the leader opens no session, all partitions are due in every round.
//
// A new leader commits nothing until its followers fetch from it. A Fetch that is waiting there for
// other partitions is therefore abandoned after an election.
#include "cluster/replication/fetcher.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/replication/fetcher_state.h"
#include "cluster/replication/reserve.h"
#include "cluster/replication/throttle.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define FETCH_WAIT_MS  500
#define OVERDUE_MS     20         /* a Fetch that finds records returns sooner */
#define FETCH_SIZE_MIN (32 << 10) /* its response counts as a small charge */
#define FETCH_SIZE_MAX SHRINKABLE("cluster: bytes of a replica's fetch", 10 << 20, 1024)
/* A lagging replica syncs once per this many bytes. */
#define PARTITION_SIZE_MAX SHRINKABLE("cluster: fetched bytes of a partition", 4 << 20, 256)
#define FULL_SIZE_MAX      (64 << 10) /* of a partition while the disk is full */
/* Fetching pauses above this many unsynced bytes. */
#define AHEAD_SIZE_MAX     SHRINKABLE("cluster: unsynced bytes of a fetcher", 8u << 20, 256)
#define REQUEST_TIMEOUT_MS 30000
#define EARLIEST           (-2)
#define FETCH_MIN          13 /* the first version with topic ids */
#define LATEST_TIERED      (-5)
#define LATEST_TIERED_MIN  9 /* the first version of ListOffsets that has it */
#define LIST_OFFSETS_MIN   4 /* the first version with the leader epoch */

_Static_assert(sizeof(struct store_log_key) == 20, "keys of the map of parts have no padding");

void cluster_fetcher_schedule(struct cluster_fetch_session *session, uint64_t wait_ms)
{
    struct core *core = session->all->options.home->core;
    core_timer_set(core, &session->timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

bool cluster_fetcher_is_free(const struct cluster_fetch_session *session)
{
    return !session->is_busy && (session->in_flight == 0 ||
                                 (session->is_ahead && session->unsynced_bytes < AHEAD_SIZE_MAX));
}

/* --- partitions ------------------------------------------------------------------------------- */

bool cluster_fetcher_owns(const struct cluster_fetch_session *session,
                          const struct cluster_replica *replica)
{
    return replica && replica->leader == session->leader && replica->log && replica->is_assigned &&
           !replica->must_go;
}

static void due_add(struct cluster_fetch_session *session, struct fetch_partition *part)
{
    if (list_empty(&part->due_node))
        list_push_back(&session->due, &part->due_node);
}

struct fetch_partition *cluster_fetcher_part_due(struct cluster_fetch_session *session,
                                                 const struct store_log_key *key)
{
    struct fetch_partition *part = map_get(&session->parts, slice_make(key, sizeof(*key)));
    if (part)
        due_add(session, part);
    return part;
}

/* Returns false if out of memory. */
static bool part_add(struct cluster_fetch_session *session, const struct store_log_key *key)
{
    if (cluster_fetcher_part_due(session, key))
        return true;
    struct fetch_partition *part = calloc(1, sizeof(*part));
    if (!part)
        return false;
    part->key = *key;
    if (!map_put(&session->parts, slice_make(&part->key, sizeof(part->key)), part, NULL)) {
        free(part);
        return false;
    }
    list_push_back(&session->due, &part->due_node);
    return true;
}

static void part_free(struct cluster_fetch_session *session, struct fetch_partition *part)
{
    (void)map_remove(&session->parts, slice_make(&part->key, sizeof(part->key)));
    list_remove(&part->due_node);
    free(part);
}

void cluster_fetcher_session_end(struct cluster_fetch_session *session)
{
    struct fetch_partition *part;
    size_t position = 0;
    while ((part = map_next(&session->parts, &position))) {
        part->is_in_session = false;
        due_add(session, part);
    }
    session->session_count = 0;
    session->session_epoch = 0;
}

/* --- requests --------------------------------------------------------------------------------- */

/* Builds a ListOffsets request for the leader's log start offset, instead of a Fetch. */
static bool log_start_request(struct cluster_fetch_session *session,
                              struct cluster_replica *replica, struct cluster_request *outgoing)
{
    struct kafka_list_offsets_request *request = &session->list_offsets;
    struct kafka_list_offsets_request_topic *topic =
        arena_alloc_array(&session->arena, 1, sizeof(*topic));
    struct kafka_list_offsets_request_partition *partition =
        arena_alloc_array(&session->arena, 1, sizeof(*partition));
    const struct cluster_image *image = session->all->options.home->image;
    struct slice name;
    if (!topic || !partition || !image ||
        !cluster_image_topic_name(image, &replica->key.topic, &name))
        return false;
    kafka_list_offsets_request_init(request);
    request->replica_id = session->all->options.node_id;
    request->topics = topic;
    request->topics_count = 1;
    topic->name = arena_copy(&session->arena, name);
    topic->partitions = partition;
    topic->partitions_count = 1;
    partition->partition_index = (int32_t)replica->key.partition;
    partition->current_leader_epoch = replica->leader_epoch;
    partition->timestamp = replica->is_behind_disk ? LATEST_TIERED : EARLIEST;
    session->lost = replica->key;
    outgoing->request = &kafka_list_offsets_request_codec;
    outgoing->response = &kafka_list_offsets_response_codec;
    outgoing->message = request;
    outgoing->done = cluster_fetcher_listed;
    outgoing->version_min = replica->is_behind_disk ? LATEST_TIERED_MIN : LIST_OFFSETS_MIN;
    return true;
}

static bool is_throttled(const struct cluster_replica *replica)
{
    return replica->follower_throttle && store_log_end(replica->log) < replica->leader_end;
}

/* Whether the replica can be fetched now. If not, *out_retry_ns may be lowered to the retry
 * time. */
static bool is_ready(const struct cluster_fetch_session *session,
                     const struct cluster_replica *replica, uint64_t *out_retry_ns)
{
    uint64_t now_ns = core_now_ns(session->all->options.home->core);
    if (!cluster_fetcher_owns(session, replica) || replica->isr || replica->awaits_directory ||
        store_log_state(replica->log) != ERR_OK)
        return false;
    uint64_t free_ns =
        is_throttled(replica) ? cluster_throttle_free_ns(replica->follower_throttle) : 0;
    if (free_ns > now_ns) {
        *out_retry_ns = MIN(*out_retry_ns, free_ns);
        return false;
    }
    bool is_idle = replica->in_flight == 0 || (replica->ahead_epoch == replica->leader_epoch &&
                                               store_log_end(replica->log) < replica->leader_end);
    if (is_idle && replica->retry_ns <= now_ns && replica->repair.step <= CLUSTER_REPAIR_PROBE)
        return true;
    uint64_t retry_ns =
        replica->retry_ns > now_ns ? replica->retry_ns : now_ns + FETCHER_RETRY_MS * NS_PER_MS;
    *out_retry_ns = MIN(*out_retry_ns, retry_ns);
    return false;
}

/* Sets the partition's fetch position. Without disk space, a replica that is not needed fetches
 * below its log end, only to learn the log start offset; at its log end it would count as caught
 * up. A probe sends no log start offset, so that the leader does not take the probe's offset as the
 * replica's log end. A stream always follows, because its side log has the removals. */
static void part_aim(const struct cluster_fetch_session *session, struct fetch_partition *part,
                     const struct cluster_replica *replica)
{
    struct kafka_fetch_request_partition *sent = &part->sent;
    kafka_fetch_request_partition_init(sent);
    sent->partition = (int32_t)replica->key.partition;
    sent->current_leader_epoch = replica->leader_epoch;
    sent->read_round = replica->round;
    part->end =
        replica->in_flight > 0 ? store_log_end(replica->log) : store_log_durable(replica->log);
    CHECK(!replica->isr && !replica->awaits_directory); /* invariants 9 and 19 */
    /* Invariant 7: no leader relies on an offset that is not durable. */
    CHECK(part->end <= store_log_durable(replica->log) || part->end < replica->leader_end);
    if (replica->repair.step == CLUSTER_REPAIR_PROBE) {
        part->purpose = FETCH_PROBE;
        sent->fetch_offset = replica->repair.offset;
        sent->partition_max_bytes = PARTITION_SIZE_MAX;
        return;
    }
    sent->log_start_offset = store_log_start(replica->log);
    if (session->lacks_space && !replica->partner && !cluster_reserve_follows(replica)) {
        part->purpose = FETCH_LOG_START;
        /* The leader may move its high watermark to this offset, which could be inside a batch. */
        int64_t below = MIN(part->end - 1, replica->mark.high_watermark);
        sent->fetch_offset = MAX(below, store_remote_local_start(replica->log));
        return;
    }
    part->purpose = FETCH_REPLICATE;
    bool is_inside = part->inside.epoch == replica->leader_epoch && part->inside.base == part->end;
    sent->fetch_offset = is_inside ? part->inside.start : part->end;
    sent->last_fetched_epoch = store_log_epoch_last(replica->log);
    sent->partition_max_bytes = PARTITION_SIZE_MAX;
    if (is_throttled(replica))
        sent->partition_max_bytes = cluster_throttle_portion(
            replica->follower_throttle, core_now_ns(session->all->options.home->core));
    if (session->lacks_space)
        sent->partition_max_bytes = FULL_SIZE_MAX;
}

static bool is_same(const struct kafka_fetch_request_partition *a,
                    const struct kafka_fetch_request_partition *b)
{
    return a->fetch_offset == b->fetch_offset && a->log_start_offset == b->log_start_offset &&
           a->current_leader_epoch == b->current_leader_epoch &&
           a->last_fetched_epoch == b->last_fetched_epoch && a->read_round == b->read_round &&
           a->partition_max_bytes == b->partition_max_bytes;
}

static void part_request(struct cluster_fetch_session *session, struct fetch_partition *part,
                         const struct cluster_replica *replica)
{
    struct kafka_fetch_request *request = &session->fetch;
    struct kafka_fetch_request_partition before = part->sent;
    part_aim(session, part, replica);
    list_remove(&part->due_node);
    if (part->is_in_session && is_same(&before, &part->sent))
        return;
    session->session_count += !part->is_in_session;
    part->is_in_session = true;
    part->is_outdated = false;
    session->is_urgent |= part->purpose == FETCH_REPLICATE && !replica->partner &&
                          replica->confirmed_epoch != replica->leader_epoch;
    struct kafka_fetch_request_topic *topic = &request->topics[request->topics_count++];
    kafka_fetch_request_topic_init(topic);
    topic->topic_id = part->key.topic;
    topic->partitions = &part->sent;
    topic->partitions_count = 1;
}

/* Removes the partition from the session. It stays due because the request points to it; the next
 * round adds it again or frees it. */
static void part_forget(struct cluster_fetch_session *session, struct fetch_partition *part)
{
    struct kafka_fetch_request *request = &session->fetch;
    struct kafka_fetch_request_forgotten_topic *topic =
        &request->forgotten_topics_data[request->forgotten_topics_data_count++];
    kafka_fetch_request_forgotten_topic_init(topic);
    topic->topic_id = part->key.topic;
    topic->partitions = &part->sent.partition;
    topic->partitions_count = 1;
    part->is_in_session = false;
    session->session_count--;
}

/* Frees the due partitions that are no longer fetched here, and counts the rest. Sets *out_lost to
 * a replica whose offset is out of range, if there is one. */
static size_t due_count(struct cluster_fetch_session *session, struct cluster_replica **out_lost)
{
    size_t count = 0;
    uint64_t retry_ns = UINT64_MAX;
    list_for_each_safe (node, following, &session->due) {
        struct fetch_partition *part = LIST_ENTRY(node, struct fetch_partition, due_node);
        struct cluster_replica *replica =
            cluster_replicas_find(session->all->options.home->replicas, &part->key);
        if (!part->is_in_session && !cluster_fetcher_owns(session, replica)) {
            part_free(session, part);
            continue;
        }
        count++;
        if (replica && replica->is_out_of_range && replica->repair.step == CLUSTER_REPAIR_NONE &&
            is_ready(session, replica, &retry_ns))
            *out_lost = replica;
    }
    return count;
}

/* Returns false if out of memory. */
static bool fetch_fill(struct cluster_fetch_session *session, size_t count, uint64_t *out_retry_ns)
{
    struct kafka_fetch_request *request = &session->fetch;
    kafka_fetch_request_init(request);
    session->is_urgent = false;
    request->topics = arena_alloc_array(&session->arena, count + 1, sizeof(*request->topics));
    request->forgotten_topics_data =
        arena_alloc_array(&session->arena, count + 1, sizeof(*request->forgotten_topics_data));
    if (!request->topics || !request->forgotten_topics_data)
        return false;
    list_for_each_safe (node, following, &session->due) {
        struct fetch_partition *part = LIST_ENTRY(node, struct fetch_partition, due_node);
        const struct cluster_replica *replica =
            cluster_replicas_find(session->all->options.home->replicas, &part->key);
        bool is_wanted = replica && is_ready(session, replica, out_retry_ns);
        if (is_wanted && !(part->is_in_session && part->is_outdated)) {
            part_request(session, part, replica);
            continue;
        }
        if (is_wanted)
            *out_retry_ns = core_now_ns(session->all->options.home->core);
        if (part->is_in_session)
            part_forget(session, part);
    }
    return true;
}

/* The leader fills its response in request order. Rotating the order keeps replicas that are far
 * behind from starving the others. */
static void fetch_rotate(struct cluster_fetch_session *session)
{
    struct kafka_fetch_request *request = &session->fetch;
    size_t count = request->topics_count, first = session->rounds++ % count;
    struct kafka_fetch_request_topic *topics =
        arena_alloc_array(&session->arena, count, sizeof(*topics));
    if (!topics)
        return;
    memcpy(topics, request->topics + first, (count - first) * sizeof(*topics));
    memcpy(topics + count - first, request->topics, first * sizeof(*topics));
    request->topics = topics;
}

/* A response that does not fit into the memory would be requested again and again. It is held
 * twice while it is appended, and other sessions need room too. */
static int32_t fetch_size(struct core *core)
{
    const struct budget *budget = reactor_budget(core_reactor(core));
    size_t limit = budget->size_max - budget->spare_size / 2, used = budget_used(budget);
    size_t size = (limit - MIN(used, limit)) / 4;
    return (int32_t)MIN(MAX(size, (size_t)FETCH_SIZE_MIN), (size_t)FETCH_SIZE_MAX);
}

/* Returns false if there is nothing to fetch now; the timer is then set for any pending retry. */
static bool fetch_request(struct cluster_fetch_session *session, size_t count,
                          struct cluster_request *outgoing)
{
    const struct cluster_fetcher_options *options = &session->all->options;
    struct kafka_fetch_request *request = &session->fetch;
    uint64_t retry_ns = UINT64_MAX, wait_ms = FETCH_WAIT_MS,
             now_ns = core_now_ns(options->home->core);
    if (!fetch_fill(session, count, &retry_ns)) {
        cluster_fetcher_schedule(session, FETCHER_RETRY_MS);
        return false;
    }
    if (session->session_count == 0) {
        session->session_epoch = 0;
        if (retry_ns < UINT64_MAX)
            core_timer_set(options->home->core, &session->timer, retry_ns);
        return false;
    }
    if (session->session_epoch == 0)
        fetch_rotate(session);
    request->replica_state.replica_id = options->node_id;
    request->replica_state.replica_epoch = options->home->standing.broker_epoch;
    request->replica_id = options->node_id;
    request->session_id = session->session_id; /* with epoch 0 it closes the old session */
    request->session_epoch = session->session_epoch;
    if (retry_ns < UINT64_MAX) /* return in time for another replica's retry */
        wait_ms = MIN(wait_ms, (retry_ns - MIN(retry_ns, now_ns)) / NS_PER_MS + 1);
    /* The leader sends consumers here as soon as it has the request. */
    request->max_wait_ms = session->is_urgent ? 0 : (int32_t)wait_ms;
    request->is_disk_full = session->lacks_space;
    request->min_bytes = 1;
    request->max_bytes = fetch_size(options->home->core);
    outgoing->request = &kafka_fetch_request_codec;
    outgoing->response = &kafka_fetch_response_codec;
    outgoing->message = request;
    outgoing->done = cluster_fetcher_fetched;
    outgoing->version_min = FETCH_MIN;
    return true;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_fetch_session *session =
        CONTAINER_OF(timer, struct cluster_fetch_session, timer);
    const struct cluster_fetcher_options *options = &session->all->options;
    struct cluster_request outgoing = {.timeout_ms = REQUEST_TIMEOUT_MS, .arg = session};
    struct cluster_replica *lost = NULL;
    struct cluster_address address;
    if (session->is_overdue && cluster_channel_is_busy(session->channel))
        cluster_channel_abort(session->channel, "it leads another partition now");
    session->is_overdue = false;
    if (!cluster_fetcher_is_free(session))
        return;
    arena_reset(&session->arena);
    bool lacks_space = cluster_replicas_lack_space(options->home->replicas);
    bool can_ask =
        cluster_brokers_find(&options->between, options->home->image, session->leader, &address) &&
        options->home->standing.broker_epoch >= 0;
    if (!can_ask || lacks_space != session->lacks_space)
        cluster_fetcher_session_end(session);
    session->lacks_space = lacks_space;
    size_t count = due_count(session, &lost);
    if (count == 0 && session->session_count == 0)
        return;
    if (!can_ask || (lost && !log_start_request(session, lost, &outgoing))) {
        cluster_fetcher_schedule(session, FETCHER_RETRY_MS);
        return;
    }
    if (!lost && !fetch_request(session, count, &outgoing))
        return;
    session->is_busy = true;
    session->sent_ns = core_now_ns(core);
    cluster_channel_send(session->channel, &address, &outgoing);
}

/* --- the set of fetchers ---------------------------------------------------------------------- */

static void session_free(struct cluster_fetch_session *session)
{
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(session->all->options.home->replicas, &position)))
        if (replica->fetch_session == session) {
            replica->fetch_session = NULL;
            replica->ahead_epoch = -1;
        }
    core_timer_cancel(session->all->options.home->core, &session->timer);
    cluster_channel_free(session->channel);
    struct fetch_partition *part;
    position = 0;
    while ((part = map_next(&session->parts, &position)))
        free(part);
    map_deinit(&session->parts);
    arena_deinit(&session->arena);
    free(session);
}

/* Finds or creates the fetch session for a leader, which then exists until the fetcher is freed.
 * Returns NULL if out of memory. */
static struct cluster_fetch_session *session_get(struct cluster_fetcher *fetcher, int32_t leader)
{
    struct cluster_fetch_session *session = fetcher->first;
    while (session && session->leader != leader)
        session = session->next;
    if (session)
        return session;
    session = calloc(1, sizeof(*session));
    if (!session)
        return NULL;
    (void)snprintf(session->name, sizeof(session->name), "broker-%d-fetcher-%u",
                   fetcher->options.node_id, core_id(fetcher->options.home->core));
    session->all = fetcher;
    session->leader = leader;
    session->channel = cluster_channel_new(fetcher->options.home->core, session->name,
                                           fetcher->options.between.secure);
    arena_init(&session->arena, 0);
    map_init(&session->parts, core_random(fetcher->options.home->core));
    list_init(&session->due);
    core_timer_init(&session->timer, timer_run);
    if (!session->channel) {
        session_free(session);
        return NULL;
    }
    session->next = fetcher->first;
    fetcher->first = session;
    return session;
}

/* New partitions can wait, because reopening the session costs time for each of its partitions. */
static void overdue_check(struct cluster_fetch_session *session,
                          const struct cluster_replica *replica)
{
    const struct fetch_partition *part = cluster_fetcher_part_due(session, &replica->key);
    uint64_t retry_ns = UINT64_MAX;
    if (!session->is_busy || part->is_in_session || replica->leader_epoch == 0 ||
        !is_ready(session, replica, &retry_ns))
        return;
    session->is_overdue = true;
    core_timer_set(session->all->options.home->core, &session->timer,
                   session->sent_ns + OVERDUE_MS * NS_PER_MS);
}

void cluster_fetcher_touch(struct cluster_fetcher *fetcher, const struct cluster_replica *replica)
{
    if (replica->leader >= 0 && replica->leader != fetcher->options.node_id) {
        struct cluster_fetch_session *session = session_get(fetcher, replica->leader);
        if (!session || !part_add(session, &replica->key))
            cluster_replicas_recheck(fetcher->options.home->replicas);
        else
            overdue_check(session, replica);
    }
    for (struct cluster_fetch_session *each = fetcher->first; each; each = each->next)
        if (cluster_fetcher_part_due(each, &replica->key) && cluster_fetcher_is_free(each))
            cluster_fetcher_schedule(each, 0);
}

void cluster_fetcher_update(struct cluster_fetcher *fetcher, const struct cluster_dirty *dirty)
{
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next_of(fetcher->options.home->replicas, dirty, &position)))
        cluster_fetcher_touch(fetcher, replica);
}

void cluster_fetcher_renew(struct cluster_fetcher *fetcher)
{
    for (struct cluster_fetch_session *each = fetcher->first; each; each = each->next)
        if (cluster_brokers_renew(&fetcher->options.between, fetcher->options.home->image,
                                  each->leader, each->channel) &&
            cluster_fetcher_is_free(each))
            cluster_fetcher_schedule(each, 0);
}

struct cluster_fetcher *cluster_fetcher_new(const struct cluster_fetcher_options *options)
{
    struct cluster_fetcher *fetcher = calloc(1, sizeof(*fetcher));
    if (!fetcher)
        return NULL;
    fetcher->options = *options;
    return fetcher;
}

void cluster_fetcher_free(struct cluster_fetcher *fetcher)
{
    if (!fetcher)
        return;
    while (fetcher->first) {
        struct cluster_fetch_session *session = fetcher->first;
        fetcher->first = session->next;
        session_free(session);
    }
    free(fetcher);
}
