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
#include "cluster/followers.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/followers_state.h"
#include "cluster/observer.h"

#define FETCH_WAIT_MS      500
#define FETCH_SIZE_MAX     (10 << 20)
#define PARTITION_SIZE_MAX (4 << 20) /* a lagging replica syncs once per this many bytes */
#define AHEAD_SIZE_MAX     (8 << 20) /* fetching pauses above this many unsynced bytes */
#define ASK_TIMEOUT_MS     30000
#define EARLIEST           (-2)
#define FETCH_MIN          13 /* the first version with topic ids */
#define LIST_OFFSETS_MIN   4  /* the first version with the leader epoch */

_Static_assert(sizeof(struct store_log_key) == 20, "keys of the map of parts have no padding");

void cluster_followers_go_on(struct cluster_follower *follower, uint64_t wait_ms)
{
    struct core *core = follower->all->options.core;
    core_timer_set(core, &follower->timer, core_now_ns(core) + wait_ms * FOLLOWERS_NS_PER_MS);
}

bool cluster_followers_is_free(const struct cluster_follower *follower)
{
    return !follower->is_in_answer &&
           (follower->under_way == 0 ||
            (follower->is_ahead && follower->unsynced_bytes < AHEAD_SIZE_MAX));
}

/* --- partitions ------------------------------------------------------------------------------- */

bool cluster_followers_owns(const struct cluster_follower *follower,
                            const struct cluster_replica *replica)
{
    return replica && replica->leader == follower->leader && replica->log && replica->is_assigned &&
           !replica->must_go;
}

static void due_add(struct cluster_follower *follower, struct follower_part *part)
{
    if (list_empty(&part->due_node))
        list_push_back(&follower->due, &part->due_node);
}

struct follower_part *cluster_followers_part_due(struct cluster_follower *follower,
                                                 const struct store_log_key *key)
{
    struct follower_part *part = map_get(&follower->parts, slice_make(key, sizeof(*key)));
    if (part)
        due_add(follower, part);
    return part;
}

/* Returns false if out of memory. */
static bool part_add(struct cluster_follower *follower, const struct store_log_key *key)
{
    if (cluster_followers_part_due(follower, key))
        return true;
    struct follower_part *part = calloc(1, sizeof(*part));
    if (!part)
        return false;
    part->key = *key;
    if (!map_put(&follower->parts, slice_make(&part->key, sizeof(part->key)), part, NULL)) {
        free(part);
        return false;
    }
    list_push_back(&follower->due, &part->due_node);
    return true;
}

static void part_free(struct cluster_follower *follower, struct follower_part *part)
{
    (void)map_remove(&follower->parts, slice_make(&part->key, sizeof(part->key)));
    list_remove(&part->due_node);
    free(part);
}

void cluster_followers_session_end(struct cluster_follower *follower)
{
    struct follower_part *part;
    size_t position = 0;
    while ((part = map_next(&follower->parts, &position))) {
        part->is_in_session = false;
        due_add(follower, part);
    }
    follower->session_count = 0;
    follower->session_epoch = 0;
}

/* --- requests --------------------------------------------------------------------------------- */

/* Builds a ListOffsets request for the leader's log start offset, instead of a Fetch. */
static bool lost_ask(struct cluster_follower *follower, struct cluster_replica *replica,
                     struct cluster_ask *ask)
{
    struct kafka_list_offsets_request *request = &follower->list_offsets;
    struct kafka_list_offsets_request_topic *topic =
        arena_alloc_array(&follower->arena, 1, sizeof(*topic));
    struct kafka_list_offsets_request_partition *partition =
        arena_alloc_array(&follower->arena, 1, sizeof(*partition));
    const struct cluster_image *image =
        cluster_observer_image(follower->all->options.between.observer);
    struct slice name;
    if (!topic || !partition || !image ||
        !cluster_image_topic_name(image, &replica->key.topic, &name))
        return false;
    kafka_list_offsets_request_init(request);
    request->replica_id = follower->all->options.node_id;
    request->topics = topic;
    request->topics_count = 1;
    topic->name = arena_copy(&follower->arena, name);
    topic->partitions = partition;
    topic->partitions_count = 1;
    partition->partition_index = (int32_t)replica->key.partition;
    partition->current_leader_epoch = replica->leader_epoch;
    partition->timestamp = EARLIEST;
    follower->lost = replica->key;
    ask->request = &kafka_list_offsets_request_codec;
    ask->response = &kafka_list_offsets_response_codec;
    ask->message = request;
    ask->done = cluster_followers_listed;
    ask->version_min = LIST_OFFSETS_MIN;
    return true;
}

/* Whether the replica can be fetched now. If not, *out_retry_ns may be lowered to the retry
 * time. */
static bool is_ready(const struct cluster_follower *follower, const struct cluster_replica *replica,
                     uint64_t *out_retry_ns)
{
    uint64_t now_ns = core_now_ns(follower->all->options.core);
    if (!cluster_followers_owns(follower, replica) || replica->lead ||
        store_log_state(replica->log) != ERR_OK)
        return false;
    bool is_idle = replica->under_way == 0 || replica->ahead_epoch == replica->leader_epoch;
    if (is_idle && replica->retry_ns <= now_ns && replica->repair.step <= CLUSTER_REPAIR_PROBE)
        return true;
    uint64_t retry_ns = replica->retry_ns > now_ns
                            ? replica->retry_ns
                            : now_ns + FOLLOWERS_RETRY_MS * FOLLOWERS_NS_PER_MS;
    *out_retry_ns = MIN(*out_retry_ns, retry_ns);
    return false;
}

/* Sets the partition's fetch position. Without disk space the replica fetches below its log end,
 * only to learn the log start offset; at its log end it would count as caught up, and the leader
 * would wait for it to replicate the next record. A probe sends no log start offset, so that the
 * leader does not take the probe's offset as the replica's log end. */
static void part_aim(const struct cluster_follower *follower, struct follower_part *part,
                     const struct cluster_replica *replica)
{
    struct kafka_fetch_request_partition *sent = &part->sent;
    kafka_fetch_request_partition_init(sent);
    sent->partition = (int32_t)replica->key.partition;
    sent->current_leader_epoch = replica->leader_epoch;
    part->end =
        replica->under_way > 0 ? store_log_end(replica->log) : store_log_durable(replica->log);
    if (replica->repair.step == CLUSTER_REPAIR_PROBE) {
        part->purpose = FOLLOWER_PROBES;
        sent->fetch_offset = replica->repair.offset;
        sent->partition_max_bytes = PARTITION_SIZE_MAX;
        return;
    }
    sent->log_start_offset = store_log_start(replica->log);
    if (follower->lacks_space) {
        part->purpose = FOLLOWER_LOOKS;
        sent->fetch_offset = MAX(part->end - 1, sent->log_start_offset);
        return;
    }
    part->purpose = FOLLOWER_COPIES;
    bool is_inside = part->inside.epoch == replica->leader_epoch && part->inside.base == part->end;
    sent->fetch_offset = is_inside ? part->inside.start : part->end;
    sent->last_fetched_epoch = store_log_epoch_last(replica->log);
    sent->partition_max_bytes = PARTITION_SIZE_MAX;
}

static bool is_same(const struct kafka_fetch_request_partition *a,
                    const struct kafka_fetch_request_partition *b)
{
    return a->fetch_offset == b->fetch_offset && a->log_start_offset == b->log_start_offset &&
           a->current_leader_epoch == b->current_leader_epoch &&
           a->last_fetched_epoch == b->last_fetched_epoch &&
           a->partition_max_bytes == b->partition_max_bytes;
}

static void part_ask(struct cluster_follower *follower, struct follower_part *part,
                     const struct cluster_replica *replica)
{
    struct kafka_fetch_request *request = &follower->fetch;
    struct kafka_fetch_request_partition before = part->sent;
    part_aim(follower, part, replica);
    list_remove(&part->due_node);
    if (part->is_in_session && is_same(&before, &part->sent))
        return;
    follower->session_count += !part->is_in_session;
    part->is_in_session = true;
    part->is_outdated = false;
    struct kafka_fetch_request_topic *topic = &request->topics[request->topics_count++];
    kafka_fetch_request_topic_init(topic);
    topic->topic_id = part->key.topic;
    topic->partitions = &part->sent;
    topic->partitions_count = 1;
}

/* Removes the partition from the session. It stays due because the request points to it; the next
 * round adds it again or frees it. */
static void part_forget(struct cluster_follower *follower, struct follower_part *part)
{
    struct kafka_fetch_request *request = &follower->fetch;
    struct kafka_fetch_request_forgotten_topic *topic =
        &request->forgotten_topics_data[request->forgotten_topics_data_count++];
    kafka_fetch_request_forgotten_topic_init(topic);
    topic->topic_id = part->key.topic;
    topic->partitions = &part->sent.partition;
    topic->partitions_count = 1;
    part->is_in_session = false;
    follower->session_count--;
}

/* Frees the due partitions that are no longer fetched here, and counts the rest. Sets *out_lost to
 * a replica whose offset is out of range, if there is one. */
static size_t due_count(struct cluster_follower *follower, struct cluster_replica **out_lost)
{
    size_t count = 0;
    uint64_t retry_ns = UINT64_MAX;
    list_for_each_safe (node, following, &follower->due) {
        struct follower_part *part = LIST_ENTRY(node, struct follower_part, due_node);
        struct cluster_replica *replica =
            cluster_replicas_find(follower->all->options.replicas, &part->key);
        if (!part->is_in_session && !cluster_followers_owns(follower, replica)) {
            part_free(follower, part);
            continue;
        }
        count++;
        if (replica && replica->is_out_of_range && replica->repair.step == CLUSTER_REPAIR_NONE &&
            is_ready(follower, replica, &retry_ns))
            *out_lost = replica;
    }
    return count;
}

/* Returns false if out of memory. */
static bool fetch_fill(struct cluster_follower *follower, size_t count, uint64_t *out_retry_ns)
{
    struct kafka_fetch_request *request = &follower->fetch;
    kafka_fetch_request_init(request);
    request->topics = arena_alloc_array(&follower->arena, count + 1, sizeof(*request->topics));
    request->forgotten_topics_data =
        arena_alloc_array(&follower->arena, count + 1, sizeof(*request->forgotten_topics_data));
    if (!request->topics || !request->forgotten_topics_data)
        return false;
    list_for_each_safe (node, following, &follower->due) {
        struct follower_part *part = LIST_ENTRY(node, struct follower_part, due_node);
        const struct cluster_replica *replica =
            cluster_replicas_find(follower->all->options.replicas, &part->key);
        bool is_wanted = replica && is_ready(follower, replica, out_retry_ns);
        if (is_wanted && !(part->is_in_session && part->is_outdated)) {
            part_ask(follower, part, replica);
            continue;
        }
        if (is_wanted)
            *out_retry_ns = core_now_ns(follower->all->options.core);
        if (part->is_in_session)
            part_forget(follower, part);
    }
    return true;
}

/* The leader fills its response in request order. Rotating the order keeps replicas that are far
 * behind from starving the others. */
static void fetch_rotate(struct cluster_follower *follower)
{
    struct kafka_fetch_request *request = &follower->fetch;
    size_t count = request->topics_count, first = follower->turns++ % count;
    struct kafka_fetch_request_topic *topics =
        arena_alloc_array(&follower->arena, count, sizeof(*topics));
    if (!topics)
        return;
    memcpy(topics, request->topics + first, (count - first) * sizeof(*topics));
    memcpy(topics + count - first, request->topics, first * sizeof(*topics));
    request->topics = topics;
}

/* Returns false if there is nothing to fetch now; the timer is then set for any pending retry. */
static bool fetch_ask(struct cluster_follower *follower, size_t count, struct cluster_ask *ask)
{
    const struct cluster_followers_options *options = &follower->all->options;
    struct kafka_fetch_request *request = &follower->fetch;
    uint64_t retry_ns = UINT64_MAX, wait_ms = FETCH_WAIT_MS, now_ns = core_now_ns(options->core);
    if (!fetch_fill(follower, count, &retry_ns)) {
        cluster_followers_go_on(follower, FOLLOWERS_RETRY_MS);
        return false;
    }
    if (follower->session_count == 0) {
        follower->session_epoch = 0;
        if (retry_ns < UINT64_MAX)
            core_timer_set(options->core, &follower->timer, retry_ns);
        return false;
    }
    if (follower->session_epoch == 0)
        fetch_rotate(follower);
    request->replica_state.replica_id = options->node_id;
    request->replica_state.replica_epoch = cluster_membership_epoch(options->membership);
    request->replica_id = options->node_id;
    request->session_id = follower->session_id; /* with epoch 0 it closes the old session */
    request->session_epoch = follower->session_epoch;
    if (retry_ns < UINT64_MAX) /* return in time for another replica's retry */
        wait_ms = MIN(wait_ms, (retry_ns - MIN(retry_ns, now_ns)) / FOLLOWERS_NS_PER_MS + 1);
    request->max_wait_ms = (int32_t)wait_ms;
    request->min_bytes = 1;
    request->max_bytes = FETCH_SIZE_MAX;
    ask->request = &kafka_fetch_request_codec;
    ask->response = &kafka_fetch_response_codec;
    ask->message = request;
    ask->done = cluster_followers_fetched;
    ask->version_min = FETCH_MIN;
    return true;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_follower *follower = CONTAINER_OF(timer, struct cluster_follower, timer);
    const struct cluster_followers_options *options = &follower->all->options;
    struct cluster_ask ask = {.timeout_ms = ASK_TIMEOUT_MS, .arg = follower};
    struct cluster_replica *lost = NULL;
    struct cluster_address address;
    if (!cluster_followers_is_free(follower))
        return;
    arena_reset(&follower->arena);
    bool lacks_space = cluster_replicas_lack_space(options->replicas);
    bool can_ask = cluster_brokers_find(&options->between, follower->leader, &address) &&
                   cluster_membership_epoch(options->membership) >= 0;
    if (!can_ask || lacks_space != follower->lacks_space)
        cluster_followers_session_end(follower);
    follower->lacks_space = lacks_space;
    size_t count = due_count(follower, &lost);
    if (count == 0 && follower->session_count == 0)
        return;
    if (!can_ask || (lost && !lost_ask(follower, lost, &ask))) {
        cluster_followers_go_on(follower, FOLLOWERS_RETRY_MS);
        return;
    }
    if (!lost && !fetch_ask(follower, count, &ask))
        return;
    follower->is_in_answer = true;
    cluster_channel_ask(follower->channel, &address, &ask);
}

/* --- the set of fetchers ---------------------------------------------------------------------- */

static void follower_free(struct cluster_follower *follower)
{
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(follower->all->options.replicas, &position)))
        if (replica->turn == follower) {
            replica->turn = NULL;
            replica->ahead_epoch = -1;
        }
    core_timer_cancel(follower->all->options.core, &follower->timer);
    cluster_channel_free(follower->channel);
    struct follower_part *part;
    position = 0;
    while ((part = map_next(&follower->parts, &position)))
        free(part);
    map_deinit(&follower->parts);
    arena_deinit(&follower->arena);
    free(follower);
}

/* Finds or creates the fetcher for a leader; it is kept for good. Returns NULL if out of memory. */
static struct cluster_follower *follower_get(struct cluster_followers *followers, int32_t leader)
{
    struct cluster_follower *follower = followers->first;
    while (follower && follower->leader != leader)
        follower = follower->next;
    if (follower)
        return follower;
    follower = calloc(1, sizeof(*follower));
    if (!follower)
        return NULL;
    (void)snprintf(follower->name, sizeof(follower->name), "broker-%d-fetcher-0",
                   followers->options.node_id);
    follower->all = followers;
    follower->leader = leader;
    follower->channel = cluster_channel_new(followers->options.core, follower->name,
                                            followers->options.between.secure);
    arena_init(&follower->arena, 0);
    map_init(&follower->parts, core_random(followers->options.core));
    list_init(&follower->due);
    core_timer_init(&follower->timer, timer_run);
    if (!follower->channel) {
        follower_free(follower);
        return NULL;
    }
    follower->next = followers->first;
    followers->first = follower;
    return follower;
}

void cluster_followers_touch(struct cluster_followers *followers,
                             const struct cluster_replica *replica)
{
    if (replica->leader >= 0 && replica->leader != followers->options.node_id) {
        struct cluster_follower *follower = follower_get(followers, replica->leader);
        if (!follower || !part_add(follower, &replica->key))
            cluster_replicas_again(followers->options.replicas);
    }
    for (struct cluster_follower *each = followers->first; each; each = each->next)
        if (cluster_followers_part_due(each, &replica->key) && cluster_followers_is_free(each))
            cluster_followers_go_on(each, 0);
}

void cluster_followers_update(struct cluster_followers *followers,
                              const struct cluster_dirty *dirty)
{
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next_of(followers->options.replicas, dirty, &position)))
        cluster_followers_touch(followers, replica);
}

void cluster_followers_renew(struct cluster_followers *followers)
{
    for (struct cluster_follower *each = followers->first; each; each = each->next)
        if (cluster_brokers_renew(&followers->options.between, each->leader, each->channel) &&
            cluster_followers_is_free(each))
            cluster_followers_go_on(each, 0);
}

struct cluster_followers *cluster_followers_new(const struct cluster_followers_options *options)
{
    struct cluster_followers *followers = calloc(1, sizeof(*followers));
    if (!followers)
        return NULL;
    followers->options = *options;
    return followers;
}

void cluster_followers_free(struct cluster_followers *followers)
{
    if (!followers)
        return;
    while (followers->first) {
        struct cluster_follower *follower = followers->first;
        followers->first = follower->next;
        follower_free(follower);
    }
    free(followers);
}
