// Reports each replica's log directory to the controllers (KIP-858), or LOST if the disk is full.
// SPDX-License-Identifier: Apache-2.0
//
// A replica in the LOST directory can neither lead nor be in sync, but its broker stays live:
// reads, deletions and retention continue, and partitions that no other replica can lead stay here.
// A full disk also keeps the replicas that min.insync.replicas needs (reserve.c), whereas a disk
// that does not respond keeps none that it can give up.
// The same request corrects assignments to a directory that this node had before its disk was
// replaced. A damaged replica is reported as LOST while repairs.c works on it, and so is a leader
// that hands over.
#include "cluster/replication/log_dirs.h"

#include <stdlib.h>

#include "cluster/replication/isr.h"
#include "cluster/replication/replication.h"
#include "cluster/replication/reserve.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "lib/wire/kafka_assign_replicas_to_dirs.h"
#include "lib/wire/kafka_elect_leaders.h"

#define CHECK_MS 500
/* A follower that stays LOST for this long may need the leader to continue. */
#define RETURN_MS 10000
/* Per request; Kafka sends at most 2250. */
#define PARTITIONS_MAX SHRINKABLE("cluster: directories assigned in a request", 2000u, 4)
#define RESERVED       100 /* directory ids below this value have special meanings */

static const struct uuid lost = {{[15] = 2}};

struct cluster_log_dirs {
    struct cluster_log_dirs_options options;
    struct core_timer timer;
    struct cluster_client_request pending;
    struct kafka_assign_replicas_to_dirs_request request;
    struct kafka_assign_replicas_to_dirs_request_directory directories[2]; /* LOST, then ours */
    struct kafka_elect_leaders_request election;
    struct arena arena;       /* for the request in flight */
    uint64_t out_changes;     /* cluster_marks.out_changes at the last check */
    size_t yielding;          /* of the replicas that the request reports as LOST */
    const char *disk_problem; /* why the disk takes no records, or NULL */
    bool is_full;             /* that is the problem, so the disk still takes small writes */
    bool is_pending;
    bool has_moved;  /* the last check reassigned replicas; elections may still be needed */
    bool must_check; /* the metadata or the disk state has changed */
};

static void wake_in(struct cluster_log_dirs *log_dirs, uint64_t wait_ms)
{
    struct core *core = log_dirs->options.home->core;
    core_timer_set(core, &log_dirs->timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

static void request_send(struct cluster_log_dirs *log_dirs)
{
    log_dirs->is_pending = cluster_replication_ask(log_dirs->options.home, &log_dirs->pending);
    log_dirs->must_check |= !log_dirs->is_pending;
}

/* --- choosing a replica's directory ----------------------------------------------------------- */

static bool is_reserved(const struct uuid *id)
{
    return be64_get(id->bytes) == 0 && be64_get(id->bytes + 8) < RESERVED;
}

/* Returns the directory that the metadata lists for this node's replica, or NULL. */
static const struct uuid *directory_of(const struct cluster_log_dirs *log_dirs,
                                       const struct kafka_partition_record *partition)
{
    for (size_t i = 0; i < partition->replicas_count && i < partition->directories_count; i++)
        if (partition->replicas[i] == log_dirs->options.node_id)
            return &partition->directories[i];
    return NULL;
}

/* Whether this is a directory that the node had before its disk was replaced. id may be NULL. */
static bool is_former(const struct cluster_log_dirs *log_dirs, const struct uuid *id)
{
    return id && !uuid_equal(id, &log_dirs->options.directory_id) && !is_reserved(id);
}

bool cluster_log_dirs_is_lost(const struct kafka_partition_record *partition, int32_t broker)
{
    for (size_t i = 0; i < partition->replicas_count && i < partition->directories_count; i++)
        if (partition->replicas[i] == broker)
            return uuid_equal(&partition->directories[i], &lost);
    return false;
}

bool cluster_log_dirs_awaits(const struct cluster_home *home, const struct cluster_replica *replica,
                             int64_t offset)
{
    if (!home->image || offset < replica->isr->high_watermark)
        return false;
    struct kafka_partition_record partition;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_known = cluster_image_partition(home->image, &replica->key.topic,
                                            cluster_replicas_index(replica), &arena, &partition);
    bool is_so = false;
    for (size_t i = 0; is_known && i < partition.eligible_leader_replicas_count; i++) {
        int32_t id = partition.eligible_leader_replicas[i];
        const struct cluster_follower_state *follower = cluster_isr_follower(replica->isr, id);
        is_so |= follower && cluster_log_dirs_is_lost(&partition, id) &&
                 core_now_ns(home->core) < follower->progress_ns + RETURN_MS * NS_PER_MS;
    }
    arena_deinit(&arena);
    return is_so;
}

/* The controllers remove a LOST replica from the ISR, but would accept it again, and the next write
 * would then wait for it. A stream's follower may return, because a purge that frees its disk needs
 * a commit. */
bool cluster_log_dirs_keeps_out(const struct cluster_image *image,
                                const struct cluster_replica *replica, int32_t broker)
{
    struct kafka_partition_record partition;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_out = !replica->partner &&
                  cluster_image_partition(image, &replica->key.topic,
                                          (int32_t)replica->key.partition, &arena, &partition) &&
                  cluster_log_dirs_is_lost(&partition, broker);
    arena_deinit(&arena);
    return is_out;
}

void cluster_log_dirs_yield(struct cluster_replica *replica, bool yields)
{
    cluster_replicas_marks(replica->set)->out_changes += replica->yields != yields;
    replica->yields = yields;
}

/* Whether the partition stays available without this replica. A follower leaves only if two others
 * are in sync, since the leader's disk may be just as full. */
static bool can_leave(const struct cluster_log_dirs *log_dirs,
                      const struct kafka_partition_record *partition)
{
    size_t others = 0;
    bool is_in_sync = false;
    for (size_t i = 0; i < partition->isr_count; i++) {
        bool is_here = partition->isr[i] == log_dirs->options.node_id;
        is_in_sync |= is_here;
        others += !is_here && !cluster_log_dirs_is_lost(partition, partition->isr[i]);
    }
    if (partition->leader == log_dirs->options.node_id)
        return others > 0;
    return partition->leader >= 0 && is_in_sync && others > 1;
}

/* On a full disk, a leader leaves only for followers that can take records. A follower waits for
 * its leader's decision, unless it cannot copy a batch. */
static bool must_leave(const struct cluster_log_dirs *log_dirs,
                       const struct cluster_replica *replica,
                       const struct kafka_partition_record *partition)
{
    if (!log_dirs->disk_problem || !can_leave(log_dirs, partition))
        return false;
    if (!log_dirs->is_full || !replica || replica->has_failed)
        return true;
    if (!cluster_replicas_lack_space(replica->set))
        return false;
    if (partition->leader != log_dirs->options.node_id)
        return replica->err == ERR_DISK_FULL;
    return replica->isr && cluster_isr_can_spare_leader(replica->isr);
}

static bool must_stay_out(const struct cluster_log_dirs *log_dirs,
                          const struct cluster_replica *replica,
                          const struct kafka_partition_record *partition)
{
    bool can_help = log_dirs->is_full && replica && replica->log && replica->is_missed;
    return log_dirs->disk_problem && partition->leader >= 0 && !can_help;
}

/* Whether the partition has no leader, and another broker still has the directory of its replica. A
 * node whose disk was replaced must then not claim its own: the controllers would elect it if it
 * was the last leader, and the other replica would be truncated to nothing. */
static bool awaits_survivor(struct cluster_log_dirs *log_dirs,
                            const struct kafka_partition_record *partition)
{
    const struct cluster_image *image = log_dirs->options.home->image;
    size_t count = MIN(partition->replicas_count, partition->directories_count);
    for (size_t i = 0; partition->leader < 0 && i < count; i++) {
        struct kafka_register_broker_record broker;
        if (partition->replicas[i] == log_dirs->options.node_id ||
            !cluster_image_broker(image, partition->replicas[i], &log_dirs->arena, &broker))
            continue;
        for (size_t k = 0; k < broker.log_dirs_count; k++)
            if (uuid_equal(&broker.log_dirs[k], &partition->directories[i]))
                return true;
    }
    return false;
}

/* Returns the directory that the replica should move to, or NULL if it needs no change. */
static struct kafka_assign_replicas_to_dirs_request_directory *
directory_wanted(struct cluster_log_dirs *log_dirs, const struct kafka_partition_record *partition)
{
    const struct uuid *now = directory_of(log_dirs, partition);
    if (!now)
        return NULL;
    struct store_log_key key = {partition->topic_id, (uint32_t)partition->partition_id};
    struct cluster_replica *replica = cluster_replicas_find(log_dirs->options.home->replicas, &key);
    struct cluster_replica *side = replica ? replica->partner : NULL;
    bool is_in_repair = (replica && replica->repair.is_out) || (side && side->repair.is_out);
    bool yields = replica && replica->yields;
    if (uuid_equal(now, &lost)) {
        if (is_in_repair || yields || must_stay_out(log_dirs, replica, partition))
            return NULL;
        if (replica)
            replica->repair.is_returning = true;
        if (side)
            side->repair.is_returning = true;
        return &log_dirs->directories[1];
    }
    log_dirs->yielding += yields;
    if (is_in_repair || yields || must_leave(log_dirs, replica, partition))
        return &log_dirs->directories[0];
    return is_former(log_dirs, now) && !awaits_survivor(log_dirs, partition)
               ? &log_dirs->directories[1]
               : NULL;
}

/* --- elections -------------------------------------------------------------------------------- */

/* An empty log may be on a new disk, and its election would truncate the other replicas. */
static bool has_records(const struct cluster_log_dirs *log_dirs,
                        const struct kafka_partition_record *partition)
{
    struct store_log_key key = {partition->topic_id, (uint32_t)partition->partition_id};
    struct cluster_replica *replica = cluster_replicas_find(log_dirs->options.home->replicas, &key);
    return replica && replica->log && store_log_end(replica->log) > 0 &&
           !is_former(log_dirs, directory_of(log_dirs, partition));
}

/* Whether the partition has no leader and this node is eligible, or was the last leader while none
 * is. This happens when all disks were full at once, when a leader had given up before all nodes
 * crashed, or when the disk of the only replica was replaced, since controllers hold no election
 * when a directory comes back. */
static bool could_lead(const struct cluster_log_dirs *log_dirs,
                       const struct kafka_partition_record *partition)
{
    const int32_t *ids =
        partition->isr_count ? partition->isr : partition->eligible_leader_replicas;
    size_t count =
        partition->isr_count ? partition->isr_count : partition->eligible_leader_replicas_count;
    if (partition->leader >= 0 || cluster_log_dirs_is_lost(partition, log_dirs->options.node_id))
        return false;
    if (count == 0 && (partition->replicas_count == 1 || has_records(log_dirs, partition))) {
        ids = partition->last_known_elr; /* the last leader */
        count = partition->last_known_elr_count;
    }
    for (size_t i = 0; i < count; i++)
        if (ids[i] == log_dirs->options.node_id)
            return true;
    return false;
}

static int16_t election_code(const void *response)
{
    return ((const struct kafka_elect_leaders_response *)response)->error_code;
}

static void elected(struct cluster_client_request *pending, const void *message, const char *why)
{
    struct cluster_log_dirs *log_dirs = CONTAINER_OF(pending, struct cluster_log_dirs, pending);
    log_dirs->is_pending = false;
    log_dirs->must_check = true; /* more elections may be needed */
}

/* Requests leader elections, for one topic at a time. */
static void elect(struct cluster_log_dirs *log_dirs, const struct cluster_image *image)
{
    struct cluster_image_walk walk;
    const struct kafka_partition_record *partition;
    struct kafka_elect_leaders_request_topic *topic =
        arena_alloc_array(&log_dirs->arena, 1, sizeof(*topic));
    int32_t *partitions = arena_alloc_array(&log_dirs->arena, PARTITIONS_MAX, sizeof(*partitions));
    struct uuid id = {{0}};
    struct slice name;
    if (!topic || !partitions)
        return;
    cluster_image_walk_begin(image, &walk);
    while ((partition = cluster_image_walk_next(&walk)))
        if (topic->partitions_count < PARTITIONS_MAX && could_lead(log_dirs, partition) &&
            (uuid_is_zero(&id) || uuid_equal(&id, &partition->topic_id))) {
            id = partition->topic_id;
            partitions[topic->partitions_count++] = partition->partition_id;
        }
    if (uuid_is_zero(&id) || !cluster_image_topic_name(image, &id, &name))
        return;
    topic->topic = arena_copy(&log_dirs->arena, name);
    topic->partitions = partitions;
    kafka_elect_leaders_request_init(&log_dirs->election);
    log_dirs->election.topic_partitions = topic;
    log_dirs->election.topic_partitions_count = 1;
    log_dirs->pending = (struct cluster_client_request){
        .request = &kafka_elect_leaders_request_codec,
        .message = &log_dirs->election,
        .response = &kafka_elect_leaders_response_codec,
        .code = election_code,
        .done = elected,
    };
    request_send(log_dirs);
}

/* --- AssignReplicasToDirs --------------------------------------------------------------------- */

static bool directory_add(struct cluster_log_dirs *log_dirs,
                          struct kafka_assign_replicas_to_dirs_request_directory *directory,
                          const struct kafka_partition_record *partition)
{
    struct kafka_assign_replicas_to_dirs_request_partition *one =
        arena_alloc_array(&log_dirs->arena, 1, sizeof(*one));
    if (!directory->topics)
        directory->topics =
            arena_alloc_array(&log_dirs->arena, PARTITIONS_MAX, sizeof(*directory->topics));
    if (!one || !directory->topics || directory->topics_count == PARTITIONS_MAX)
        return false;
    one->partition_index = partition->partition_id;
    directory->topics[directory->topics_count++] =
        (struct kafka_assign_replicas_to_dirs_request_topic){
            .topic_id = partition->topic_id, .partitions = one, .partitions_count = 1};
    return true;
}

/* Partitions that do not fit are sent in the next request. */
static void directories_fill(struct cluster_log_dirs *log_dirs, const struct cluster_image *image)
{
    struct cluster_image_walk walk;
    const struct kafka_partition_record *partition;
    bool has_room = true;
    log_dirs->yielding = 0;
    log_dirs->directories[0] = (struct kafka_assign_replicas_to_dirs_request_directory){.id = lost};
    log_dirs->directories[1] = (struct kafka_assign_replicas_to_dirs_request_directory){
        .id = log_dirs->options.directory_id};
    cluster_image_walk_begin(image, &walk);
    while ((partition = cluster_image_walk_next(&walk))) {
        struct kafka_assign_replicas_to_dirs_request_directory *wanted =
            directory_wanted(log_dirs, partition);
        has_room = has_room && (!wanted || directory_add(log_dirs, wanted, partition));
    }
    log_dirs->must_check |= !has_room;
}

static int16_t code_of(const void *response)
{
    return ((const struct kafka_assign_replicas_to_dirs_response *)response)->error_code;
}

/* The outcome for each partition arrives through the metadata. */
static void on_response(struct cluster_client_request *pending, const void *message,
                        const char *why)
{
    struct cluster_log_dirs *log_dirs = CONTAINER_OF(pending, struct cluster_log_dirs, pending);
    log_dirs->is_pending = false;
    if (message && code_of(message) == KAFKA_NONE)
        return;
    log_debug(core_logger(log_dirs->options.home->core), "cluster",
              "cannot assign replicas to log directories: %s error=%d", message ? "" : why,
              message ? code_of(message) : 0);
    log_dirs->must_check = true;
}

static void assign(struct cluster_log_dirs *log_dirs, const struct cluster_image *image)
{
    struct kafka_assign_replicas_to_dirs_request *request = &log_dirs->request;
    arena_reset(&log_dirs->arena);
    directories_fill(log_dirs, image);
    size_t leaving = log_dirs->directories[0].topics_count;
    size_t coming = log_dirs->directories[1].topics_count;
    log_dirs->has_moved = leaving + coming > 0;
    if (!log_dirs->has_moved) {
        elect(log_dirs, image);
        return;
    }
    if (leaving > log_dirs->yielding)
        log_warn(core_logger(log_dirs->options.home->core), "cluster",
                 "%s: handing %zu partition%s over to other brokers",
                 log_dirs->disk_problem ? log_dirs->disk_problem
                                        : "replicas need a repair or a rebuild",
                 leaving, leaving == 1 ? "" : "s");
    if (coming > 0)
        log_info(core_logger(log_dirs->options.home->core), "cluster",
                 "the replicas of %zu partition%s may rejoin the in-sync replicas", coming,
                 coming == 1 ? "" : "s");
    kafka_assign_replicas_to_dirs_request_init(request);
    request->broker_id = log_dirs->options.node_id;
    request->broker_epoch = log_dirs->options.home->standing.broker_epoch;
    request->directories = leaving ? log_dirs->directories : &log_dirs->directories[1];
    request->directories_count = (size_t)(leaving > 0) + (coming > 0);
    log_dirs->pending = (struct cluster_client_request){
        .request = &kafka_assign_replicas_to_dirs_request_codec,
        .message = request,
        .response = &kafka_assign_replicas_to_dirs_response_codec,
        .code = code_of,
        .done = on_response,
    };
    request_send(log_dirs);
}

/* --- scheduling ------------------------------------------------------------------------------- */

static void disk_check(struct cluster_log_dirs *log_dirs)
{
    const struct cluster_home *home = log_dirs->options.home;
    bool is_stalled = cluster_replicas_are_stalled(home->replicas);
    log_dirs->is_full = !is_stalled && cluster_replication_is_disk_full(home);
    const char *problem = is_stalled          ? "the disk does not respond"
                          : log_dirs->is_full ? "the disk is full"
                                              : NULL;
    /* The metadata does not show when a follower has space again. */
    log_dirs->must_check |= problem != log_dirs->disk_problem || log_dirs->is_full;
    log_dirs->disk_problem = problem;
    uint64_t changes = cluster_replicas_marks(home->replicas)->out_changes;
    log_dirs->must_check |= changes != log_dirs->out_changes;
    log_dirs->out_changes = changes;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_log_dirs *log_dirs = CONTAINER_OF(timer, struct cluster_log_dirs, timer);
    const struct cluster_image *image = log_dirs->options.home->image;
    disk_check(log_dirs);
    bool is_live = log_dirs->options.home->standing.is_live;
    if (log_dirs->must_check && image && is_live && !log_dirs->is_pending) {
        log_dirs->must_check = false;
        assign(log_dirs, image);
    }
    wake_in(log_dirs, CHECK_MS);
}

/* False in the common case: the partition has a leader and the replica's directory is correct. */
static bool needs_check(struct cluster_log_dirs *log_dirs,
                        const struct kafka_partition_record *partition)
{
    return could_lead(log_dirs, partition) ||
           cluster_log_dirs_is_lost(partition, log_dirs->options.node_id) ||
           directory_wanted(log_dirs, partition);
}

/* The controllers would accept a replica with a former directory into the ISR, but not elect it. If
 * it were the last one there, they would elect no other replica either. */
static void fetch_allow(const struct cluster_log_dirs *log_dirs,
                        const struct kafka_partition_record *partition)
{
    struct store_log_key key = {partition->topic_id, (uint32_t)partition->partition_id};
    struct cluster_replica *replica = cluster_replicas_find(log_dirs->options.home->replicas, &key);
    if (!replica)
        return;
    cluster_reserve_update(replica, log_dirs->options.home->image, partition,
                           log_dirs->options.in_sync_min);
    replica->awaits_directory = is_former(log_dirs, directory_of(log_dirs, partition));
    if (replica->partner)
        replica->partner->awaits_directory = replica->awaits_directory;
}

void cluster_log_dirs_update(struct cluster_log_dirs *log_dirs, const struct cluster_image *image,
                             const struct cluster_dirty *dirty)
{
    struct cluster_dirty_walk walk;
    const struct kafka_partition_record *partition;
    log_dirs->must_check |= dirty->is_all || log_dirs->has_moved;
    cluster_dirty_walk_begin(dirty, image, &walk);
    while ((partition = cluster_dirty_walk_next(&walk))) {
        fetch_allow(log_dirs, partition);
        log_dirs->must_check = log_dirs->must_check || needs_check(log_dirs, partition);
    }
    log_dirs->must_check |= walk.all.has_failed;
}

struct cluster_log_dirs *cluster_log_dirs_new(const struct cluster_log_dirs_options *options)
{
    struct cluster_log_dirs *log_dirs = calloc(1, sizeof(*log_dirs));
    if (!log_dirs)
        return NULL;
    log_dirs->options = *options;
    arena_init(&log_dirs->arena, 0);
    core_timer_init(&log_dirs->timer, timer_run);
    wake_in(log_dirs, CHECK_MS);
    return log_dirs;
}

void cluster_log_dirs_free(struct cluster_log_dirs *log_dirs)
{
    if (!log_dirs)
        return;
    core_timer_cancel(log_dirs->options.home->core, &log_dirs->timer);
    arena_deinit(&log_dirs->arena);
    free(log_dirs);
}
