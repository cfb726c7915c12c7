// Compares a replica with the other replicas before it leads, and hands over if it lacks records.
// SPDX-License-Identifier: Apache-2.0
//
// A disk that was restored from a snapshot looks like one that has only lost power, to this node
// and to the controllers. A replica is therefore unverified until a leader has accepted it into the
// ISR in this run. If it is elected before that, it serves nothing, so that no follower truncates
// its log, and asks the other replicas for their positions with DescribeLogDirs. It waits for one
// that is eligible too (KIP-966), since one of the two disks is intact, or else for all of them.
//
// To hand over, it adds the other replica to the ISR and reports its own directory as LOST.
#include "cluster/replication/recovery.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/replication/log_dirs.h"
#include "cluster/replication/positions.h"
#include "cluster/replication/replication.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "lib/wire/kafka_alter_partition.h"

#define WAIT_MS            10000 /* for replicas that are down or do not respond */
#define RETRY_MS           200
#define REQUEST_TIMEOUT_MS 5000
#define PARTITIONS_MAX     SHRINKABLE("cluster: partitions compared in a request", 1000u, 1)
#define ALTER_MIN          3 /* the first version with broker epochs (KIP-903) */

enum progress { UNASKED, FAILED, ANSWERED };

/* The state of the question to another replica. */
struct witness {
    int32_t id;
    enum progress progress;
    bool is_wanted;   /* its broker is live and has not answered */
    bool is_eligible; /* it is an eligible leader replica */
    bool is_lost;
};

/* The comparison for one partition. It may outlive its replica. */
struct check {
    struct store_log_key key;
    int32_t leader_epoch;
    int32_t partition_epoch; /* of the witnesses; -1 makes the next step list them again */
    uint64_t deadline_ns;
    struct witness *witnesses;
    size_t witness_count;
    bool is_confirmed; /* an eligible replica has reported its positions */
    int32_t successor; /* the replica that is furthest ahead, or -1 */
    int64_t successor_epoch;
    struct cluster_positions successor_positions;
    bool is_handing_over; /* the successor is in the ISR, or may get there */
    bool has_successor;   /* the metadata shows it there */
};

/* A partition in a request. The response counts only if the partition has not changed since. */
struct asked {
    struct store_log_key key;
    int32_t partition_epoch;
};

/* The requests to one other broker. */
struct peer {
    struct peer *next;
    struct cluster_recovery *recovery;
    int32_t id;
    struct cluster_channel *channel;
    uint64_t retry_ns;  /* no question is repeated before this time */
    struct arena arena; /* for the request in flight */
    struct kafka_describe_log_dirs_request request;
    struct asked *asked; /* one for each topic of the request */
};

struct cluster_recovery {
    struct cluster_recovery_options options;
    struct map checks; /* by key */
    struct peer *peers;
    struct core_timer timer;
    struct cluster_client_request pending;
    struct kafka_alter_partition_request request;
    struct arena arena; /* for that request */
    bool is_pending;
    char name[48];
};

static uint64_t now_of(const struct cluster_recovery *recovery)
{
    return core_now_ns(recovery->options.home->core);
}

static void wake_in(struct cluster_recovery *recovery, uint64_t wait_ms)
{
    core_timer_set(recovery->options.home->core, &recovery->timer,
                   now_of(recovery) + wait_ms * NS_PER_MS);
}

static bool lists(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* --- one partition ---------------------------------------------------------------------------- */

static struct check *check_find(const struct cluster_recovery *recovery,
                                const struct store_log_key *key)
{
    return map_get(&recovery->checks, slice_make(key, sizeof(*key)));
}

/* Returns NULL if out of memory. */
static struct check *check_new(struct cluster_recovery *recovery, const struct store_log_key *key)
{
    struct check *check = malloc(sizeof(*check));
    if (!check)
        return NULL;
    *check = (struct check){
        .key = *key, .partition_epoch = -1, .deadline_ns = now_of(recovery) + WAIT_MS * NS_PER_MS};
    if (map_put(&recovery->checks, slice_make(&check->key, sizeof(check->key)), check, NULL))
        return check;
    free(check);
    return NULL;
}

static void check_free(struct cluster_recovery *recovery, struct check *check)
{
    (void)map_remove(&recovery->checks, slice_make(&check->key, sizeof(check->key)));
    free(check->witnesses);
    free(check);
}

/* Forgets all answers. Returns false if out of memory. */
static bool check_restart(struct cluster_recovery *recovery, struct check *check,
                          const struct kafka_partition_record *partition)
{
    struct witness *witnesses = calloc(partition->replicas_count + 1, sizeof(*witnesses));
    if (!witnesses)
        return false;
    free(check->witnesses);
    if (check->is_handing_over) /* a replica is known to be ahead, so it gets a full wait again */
        check->deadline_ns = now_of(recovery) + WAIT_MS * NS_PER_MS;
    *check = (struct check){.key = check->key,
                            .leader_epoch = partition->leader_epoch,
                            .partition_epoch = partition->partition_epoch,
                            .deadline_ns = check->deadline_ns,
                            .witnesses = witnesses,
                            .successor = -1};
    for (size_t i = 0; i < partition->replicas_count; i++) {
        int32_t id = partition->replicas[i];
        if (id != recovery->options.node_id)
            witnesses[check->witness_count++] = (struct witness){
                .id = id,
                .is_eligible = lists(partition->eligible_leader_replicas,
                                     partition->eligible_leader_replicas_count, id),
                .is_lost = cluster_log_dirs_is_lost(partition, id)};
    }
    return true;
}

/* Marks the witnesses to ask. Returns true if the wait is over; *out_missing is then a broker that
 * has not answered although it was needed, or -1. */
static bool witnesses_await(const struct cluster_recovery *recovery, struct check *check,
                            int32_t *out_missing)
{
    const struct cluster_home *home = recovery->options.home;
    bool is_late =
        now_of(recovery) >= check->deadline_ns && now_of(recovery) < home->standing.lease_until_ns;
    struct arena arena;
    arena_init(&arena, 0);
    *out_missing = -1;
    for (size_t i = 0; i < check->witness_count; i++) {
        struct witness *witness = &check->witnesses[i];
        struct kafka_register_broker_record broker;
        witness->is_wanted = false;
        if (check->is_confirmed || witness->progress == ANSWERED ||
            !cluster_image_broker(home->image, witness->id, &arena, &broker))
            continue;
        witness->is_wanted = !broker.fenced && !broker.in_controlled_shutdown;
        is_late &= !witness->is_wanted || witness->progress == FAILED;
        *out_missing = witness->id;
    }
    arena_deinit(&arena);
    return *out_missing < 0 || is_late;
}

static void outcome_report(const struct cluster_recovery *recovery, const struct check *check,
                           int32_t missing)
{
    struct logger *logger = core_logger(recovery->options.home->core);
    struct slice name = SLICE_LITERAL("a deleted topic");
    (void)!cluster_image_topic_name(recovery->options.home->image, &check->key.topic, &name);
    if (check->successor >= 0)
        log_info(logger, "cluster",
                 "broker %d has records of %.*s-%u that this replica lacks, and will lead instead",
                 check->successor, (int)name.size, (const char *)name.data, check->key.partition);
    else if (missing >= 0)
        log_info(logger, "cluster",
                 "leading %.*s-%u without a comparison with broker %d, which is not available",
                 (int)name.size, (const char *)name.data, check->key.partition, missing);
}

/* Whether the metadata lists the successor's replica in a directory that its broker had before a
 * restore. It cannot be elected then, and corrects that only while the partition has a leader. */
static bool successor_awaits_directory(const struct cluster_recovery *recovery,
                                       const struct check *check,
                                       const struct kafka_partition_record *partition)
{
    size_t count = MIN(partition->replicas_count, partition->directories_count), at = 0;
    struct kafka_register_broker_record broker;
    struct arena arena;
    while (at < count && partition->replicas[at] != check->successor)
        at++;
    if (at == count || be64_get(partition->directories[at].bytes) == 0) /* a reserved id */
        return false;
    arena_init(&arena, 0);
    bool is_former =
        cluster_image_broker(recovery->options.home->image, check->successor, &arena, &broker) &&
        broker.log_dirs_count > 0;
    for (size_t i = 0; is_former && i < broker.log_dirs_count; i++)
        is_former = !uuid_equal(&broker.log_dirs[i], &partition->directories[at]);
    arena_deinit(&arena);
    return is_former;
}

/* Returns false if the check has ended. */
static bool check_step(struct cluster_recovery *recovery, struct check *check,
                       struct cluster_replica *replica,
                       const struct kafka_partition_record *partition)
{
    int32_t self = recovery->options.node_id, missing;
    bool is_shared = partition->isr_count > 1 && lists(partition->isr, partition->isr_count, self);
    check->has_successor = check->is_handing_over && is_shared;
    cluster_log_dirs_yield(replica, check->has_successor &&
                                        !successor_awaits_directory(recovery, check, partition));
    if (check->has_successor)
        return true;
    replica->is_verified = is_shared;
    if (is_shared || partition->leader != self)
        return false;
    if (check->partition_epoch != partition->partition_epoch &&
        !check_restart(recovery, check, partition))
        return true;
    if (check->is_handing_over || !witnesses_await(recovery, check, &missing))
        return true;
    outcome_report(recovery, check, missing);
    for (size_t i = 0; i < check->witness_count; i++)
        check->witnesses[i].is_wanted = false;
    check->is_handing_over = check->successor >= 0;
    replica->is_verified = !check->is_handing_over;
    return check->is_handing_over;
}

static void check_run(struct cluster_recovery *recovery, struct check *check)
{
    const struct cluster_home *home = recovery->options.home;
    struct cluster_replica *replica = cluster_replicas_find(home->replicas, &check->key);
    struct kafka_partition_record partition;
    struct arena arena;
    arena_init(&arena, 0);
    if (!replica || !replica->log || replica->must_go) {
        check_free(recovery, check);
    } else if (cluster_image_partition(home->image, &check->key.topic,
                                       (int32_t)check->key.partition, &arena, &partition) &&
               !check_step(recovery, check, replica, &partition)) {
        if (replica->is_verified)
            cluster_replicas_changed(replica);
        check_free(recovery, check);
    }
    arena_deinit(&arena);
}

/* --- questions to other brokers --------------------------------------------------------------- */

/* Returns NULL if the check has no such witness. */
static struct witness *witness_find(const struct check *check, int32_t id)
{
    for (size_t i = 0; i < check->witness_count; i++)
        if (check->witnesses[i].id == id)
            return &check->witnesses[i];
    return NULL;
}

static void positions_take(const struct peer *peer, const struct store_log_key *key,
                           const struct kafka_describe_log_dirs_response_partition *other)
{
    const struct cluster_replica *replica =
        cluster_replicas_find(peer->recovery->options.home->replicas, key);
    struct check *check = check_find(peer->recovery, key);
    struct witness *witness = check ? witness_find(check, peer->id) : NULL;
    if (!replica || !witness || witness->progress != ANSWERED || check->is_handing_over ||
        other->logs_count == 0)
        return;
    struct cluster_positions positions = cluster_positions_of(other);
    bool is_ahead = cluster_positions_is_ahead(other, witness->is_eligible, replica);
    if (witness->is_lost) { /* it cannot be elected before it has reported its directory again */
        witness->progress = is_ahead ? FAILED : ANSWERED;
        return;
    }
    check->is_confirmed |= witness->is_eligible;
    if (!is_ahead || (check->successor >= 0 &&
                      !cluster_positions_are_later(&positions, &check->successor_positions)))
        return;
    check->successor = peer->id;
    check->successor_epoch = cluster_channel_epoch(peer->channel);
    check->successor_positions = positions;
}

static void progress_set(const struct peer *peer, enum progress progress)
{
    for (size_t i = 0; i < peer->request.topics_count; i++) {
        const struct check *check = check_find(peer->recovery, &peer->asked[i].key);
        struct witness *witness = check ? witness_find(check, peer->id) : NULL;
        if (witness && check->partition_epoch == peer->asked[i].partition_epoch)
            witness->progress = progress;
    }
}

/* A Java broker or an earlier release answers without positions. */
static void described(void *arg, const void *message, const char *why)
{
    struct peer *peer = arg;
    const struct cluster_home *home = peer->recovery->options.home;
    const struct kafka_describe_log_dirs_response *response = home->image ? message : NULL;
    progress_set(peer, response ? ANSWERED : FAILED);
    peer->retry_ns = now_of(peer->recovery) + RETRY_MS * NS_PER_MS;
    wake_in(peer->recovery, 0);
    if (response && response->error_code != KAFKA_NONE)
        log_warn(core_logger(home->core), "cluster",
                 "cannot compare replicas with broker %d (error %d): this node needs Describe on "
                 "the cluster",
                 peer->id, response->error_code);
    for (size_t d = 0; response && d < response->results_count; d++)
        for (size_t t = 0; t < response->results[d].topics_count; t++) {
            const struct kafka_describe_log_dirs_response_topic *topic =
                &response->results[d].topics[t];
            struct store_log_key key;
            bool is_known = cluster_image_topic(home->image, topic->name, &key.topic);
            for (size_t p = 0; is_known && p < topic->partitions_count; p++) {
                key.partition = (uint32_t)topic->partitions[p].partition_index;
                positions_take(peer, &key, &topic->partitions[p]);
            }
        }
}

/* Returns false if out of memory. */
static bool question_add(struct peer *peer, const struct check *check)
{
    struct kafka_describe_log_dirs_request *request = &peer->request;
    struct slice name = SLICE_NULL;
    int32_t *index = arena_alloc(&peer->arena, sizeof(*index));
    if (cluster_image_topic_name(peer->recovery->options.home->image, &check->key.topic, &name))
        name = arena_copy(&peer->arena, name);
    if (!index || !name.data)
        return false;
    *index = (int32_t)check->key.partition;
    peer->asked[request->topics_count] = (struct asked){check->key, check->partition_epoch};
    request->topics[request->topics_count++] = (struct kafka_describe_log_dirs_request_topic){
        .topic = name, .partitions = index, .partitions_count = 1};
    return true;
}

/* Partitions that have not been asked for come first, so that all get their turn. */
static void peer_ask(struct peer *peer)
{
    struct cluster_recovery *recovery = peer->recovery;
    struct kafka_describe_log_dirs_request *request = &peer->request;
    size_t count = MIN(recovery->checks.count, (size_t)PARTITIONS_MAX);
    struct cluster_address address;
    arena_reset(&peer->arena);
    kafka_describe_log_dirs_request_init(request);
    request->wants_logs = true;
    request->topics = arena_alloc_array(&peer->arena, count, sizeof(*request->topics));
    peer->asked = arena_alloc_array(&peer->arena, count, sizeof(*peer->asked));
    if (!request->topics || !peer->asked)
        return;
    enum progress end = peer->retry_ns <= now_of(recovery) ? ANSWERED : FAILED;
    for (enum progress progress = UNASKED; progress < end; progress++) {
        const struct check *check;
        size_t position = 0;
        while (request->topics_count < count && (check = map_next(&recovery->checks, &position))) {
            const struct witness *witness = witness_find(check, peer->id);
            if (witness && witness->is_wanted && witness->progress == progress &&
                !question_add(peer, check))
                break;
        }
    }
    if (request->topics_count == 0)
        return;
    if (!cluster_brokers_find(&recovery->options.between, recovery->options.home->image, peer->id,
                              &address)) {
        progress_set(peer, FAILED);
        return;
    }
    struct cluster_request outgoing = {.request = &kafka_describe_log_dirs_request_codec,
                                       .message = request,
                                       .response = &kafka_describe_log_dirs_response_codec,
                                       .version_min = 2,
                                       .timeout_ms = REQUEST_TIMEOUT_MS,
                                       .done = described,
                                       .arg = peer};
    cluster_channel_send(peer->channel, &address, &outgoing);
}

/* Without memory, the next round tries again. */
static void peer_add(struct cluster_recovery *recovery, int32_t id)
{
    struct peer *peer = recovery->peers;
    while (peer && peer->id != id)
        peer = peer->next;
    if (peer || !(peer = calloc(1, sizeof(*peer))))
        return;
    peer->channel = cluster_channel_new(recovery->options.home->core, recovery->name,
                                        recovery->options.between.secure);
    if (!peer->channel) {
        free(peer);
        return;
    }
    peer->recovery = recovery;
    peer->id = id;
    arena_init(&peer->arena, 0);
    peer->next = recovery->peers;
    recovery->peers = peer;
}

static void peers_free(struct cluster_recovery *recovery)
{
    struct peer *peer;
    while ((peer = recovery->peers)) {
        recovery->peers = peer->next;
        cluster_channel_free(peer->channel);
        arena_deinit(&peer->arena);
        free(peer);
    }
}

/* --- adding the successors to the ISRs -------------------------------------------------------- */

static int16_t code_of(const void *response)
{
    return ((const struct kafka_alter_partition_response *)response)->error_code;
}

/* A request is repeated until the metadata shows a change, because its effect may be unknown. Only
 * a successor that has been fenced or restarted is given up. */
static void altered(struct cluster_client_request *pending, const void *message, const char *why)
{
    struct cluster_recovery *recovery = CONTAINER_OF(pending, struct cluster_recovery, pending);
    const struct kafka_alter_partition_response *response = message;
    recovery->is_pending = false;
    for (size_t t = 0; response && t < response->topics_count; t++)
        for (size_t p = 0; p < response->topics[t].partitions_count; p++) {
            const struct kafka_alter_partition_response_partition *partition =
                &response->topics[t].partitions[p];
            struct check *check =
                check_find(recovery, &(struct store_log_key){response->topics[t].topic_id,
                                                             (uint32_t)partition->partition_index});
            if (!check || partition->error_code != KAFKA_INELIGIBLE_REPLICA)
                continue;
            check->partition_epoch = -1;
            check->deadline_ns = now_of(recovery) + WAIT_MS * NS_PER_MS;
        }
}

/* Returns false if out of memory. */
static bool change_add(struct cluster_recovery *recovery, const struct check *check)
{
    struct kafka_alter_partition_request *request = &recovery->request;
    struct kafka_alter_partition_request_partition *partition =
        arena_alloc(&recovery->arena, sizeof(*partition));
    struct kafka_alter_partition_request_broker_state *states =
        arena_alloc_array(&recovery->arena, 2, sizeof(*states));
    if (!partition || !states)
        return false;
    states[0] = (struct kafka_alter_partition_request_broker_state){request->broker_id,
                                                                    request->broker_epoch};
    states[1] = (struct kafka_alter_partition_request_broker_state){check->successor,
                                                                    check->successor_epoch};
    *partition = (struct kafka_alter_partition_request_partition){
        .partition_index = (int32_t)check->key.partition,
        .leader_epoch = check->leader_epoch,
        .new_isr_with_epochs = states,
        .new_isr_with_epochs_count = 2,
        .partition_epoch = check->partition_epoch};
    request->topics[request->topics_count++] = (struct kafka_alter_partition_request_topic){
        .topic_id = check->key.topic, .partitions = partition, .partitions_count = 1};
    return true;
}

static void successors_add(struct cluster_recovery *recovery)
{
    struct kafka_alter_partition_request *request = &recovery->request;
    struct check *check;
    size_t position = 0;
    arena_reset(&recovery->arena);
    kafka_alter_partition_request_init(request);
    request->broker_id = recovery->options.node_id;
    request->broker_epoch = recovery->options.home->standing.broker_epoch;
    request->topics =
        arena_alloc_array(&recovery->arena, recovery->checks.count, sizeof(*request->topics));
    while (request->topics && (check = map_next(&recovery->checks, &position)))
        if (check->is_handing_over && check->partition_epoch >= 0 && !check->has_successor &&
            !change_add(recovery, check))
            break;
    if (request->topics_count == 0)
        return;
    recovery->pending =
        (struct cluster_client_request){.request = &kafka_alter_partition_request_codec,
                                        .message = request,
                                        .response = &kafka_alter_partition_response_codec,
                                        .version_min = ALTER_MIN,
                                        .code = code_of,
                                        .done = altered};
    recovery->is_pending = cluster_replication_ask(recovery->options.home, &recovery->pending);
}

/* --- all partitions --------------------------------------------------------------------------- */

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_recovery *recovery = CONTAINER_OF(timer, struct cluster_recovery, timer);
    struct check *check;
    size_t position = 0;
    while (recovery->options.home->image && (check = map_next(&recovery->checks, &position)))
        check_run(recovery, check);
    if (recovery->checks.count == 0) {
        peers_free(recovery);
        return;
    }
    wake_in(recovery, RETRY_MS);
    if (!recovery->options.home->image)
        return;
    position = 0;
    while ((check = map_next(&recovery->checks, &position)))
        for (size_t i = 0; i < check->witness_count; i++)
            if (check->witnesses[i].is_wanted)
                peer_add(recovery, check->witnesses[i].id);
    for (struct peer *peer = recovery->peers; peer; peer = peer->next)
        if (!cluster_channel_is_busy(peer->channel))
            peer_ask(peer);
    if (!recovery->is_pending)
        successors_add(recovery);
}

/* A registration removes a broker from every ISR, except as its only member. In metadata that has
 * this process's registration, a larger ISR with this node is therefore the work of a leader, and a
 * partition in its first leader epoch is newer than the process. Without log directories in the
 * metadata, no leader can hand over. */
static bool is_beyond_doubt(const struct cluster_recovery *recovery,
                            const struct kafka_partition_record *partition)
{
    int32_t self = recovery->options.node_id;
    if (!lists(partition->isr, partition->isr_count, self))
        return false;
    return partition->replicas_count == 1 ||
           (recovery->options.home->standing.may_end &&
            (partition->isr_count > 1 || partition->leader_epoch == 0 ||
             partition->directories_count == 0));
}

void cluster_recovery_update(struct cluster_recovery *recovery, const struct cluster_dirty *dirty)
{
    const struct cluster_home *home = recovery->options.home;
    const struct kafka_partition_record *partition;
    struct cluster_dirty_walk walk;
    cluster_dirty_walk_begin(dirty, home->image, &walk);
    while ((partition = cluster_dirty_walk_next(&walk))) {
        struct store_log_key key = {partition->topic_id, (uint32_t)partition->partition_id};
        struct cluster_replica *replica = cluster_replicas_find(home->replicas, &key);
        if (!replica || replica->is_verified || check_find(recovery, &key))
            continue;
        replica->is_verified = is_beyond_doubt(recovery, partition);
        if (!replica->is_verified && replica->log && home->standing.may_end &&
            partition->leader == recovery->options.node_id && !check_new(recovery, &key))
            cluster_replicas_recheck(home->replicas);
    }
    if (recovery->checks.count > 0)
        wake_in(recovery, 0);
}

struct cluster_recovery *cluster_recovery_new(const struct cluster_recovery_options *options)
{
    struct cluster_recovery *recovery = calloc(1, sizeof(*recovery));
    if (!recovery)
        return NULL;
    recovery->options = *options;
    (void)snprintf(recovery->name, sizeof(recovery->name), "broker-%d-recovery", options->node_id);
    map_init(&recovery->checks, core_random(options->home->core));
    arena_init(&recovery->arena, 0);
    core_timer_init(&recovery->timer, timer_run);
    return recovery;
}

void cluster_recovery_free(struct cluster_recovery *recovery)
{
    struct check *check;
    size_t position = 0;
    if (!recovery)
        return;
    core_timer_cancel(recovery->options.home->core, &recovery->timer);
    peers_free(recovery);
    while ((check = map_next(&recovery->checks, &position)))
        check_free(recovery, check);
    map_deinit(&recovery->checks);
    arena_deinit(&recovery->arena);
    free(recovery);
}
