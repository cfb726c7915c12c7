// Manages leadership, and sends the ISR changes of all partitions in one AlterPartition request.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/leaders.h"

#include <stdlib.h>

#include "cluster/replication/log_dirs.h"
#include "cluster/replication/offer.h"
#include "cluster/replication/replication.h"
#include "cluster/replication/tiered.h"
#include "lib/base/backoff.h"
#include "lib/base/text.h"
#include "lib/base/text_setting.h"
#include "lib/base/units.h"
#include "lib/wire/kafka_alter_partition.h"

#define RETRY_MS     50
#define STALL_CHECKS 5 /* within the stall time */
#define ALTER_MIN    3 /* the first version with broker epochs (KIP-903) */
/* A follower that has died is fenced within one session, or two if the active controller fails too.
 * A follower that is still live after this many is running, and cannot reach its leader. */
#define CUT_OFF_SESSIONS    3
#define HANDOVER_FACTOR_MAX 64
#define REACH_CHECK_MS      1000

struct cluster_leaders {
    struct cluster_leaders_options options;
    struct core_timer timer; /* checks for lagging followers */
    struct core_timer send_timer;
    struct core_timer stall_timer;
    struct core_timer reach_timer;
    struct core_timer bucket_timer;
    uint64_t reach_ns;   /* when that timer last ran */
    struct list waiting; /* replicas whose followers may stall, by waiting_node */
    struct cluster_client_request pending;
    struct kafka_alter_partition_request request;
    struct arena arena; /* for the request in flight */
    bool is_pending;
};

static struct cluster_moment moment_of(const struct cluster_leaders *leaders,
                                       const struct cluster_replica *replica)
{
    return (struct cluster_moment){core_now_ns(leaders->options.home->core),
                                   store_log_durable(replica->log)};
}

static void wake_in(struct cluster_leaders *leaders, struct core_timer *timer, uint64_t wait_ms)
{
    struct core *core = leaders->options.home->core;
    core_timer_set(core, timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

static bool is_led(const struct cluster_replica *replica)
{
    return replica->isr && replica->holder;
}

static void moved(struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    cluster_marks_high_raise(replica, replica->isr->high_watermark);
    leaders->options.ops->moved(replica->holder);
}

/* Returns the replica whose state holds the membership of the ISR. */
static struct cluster_replica *main_of(struct cluster_replica *replica)
{
    return replica->isr->main ? replica->partner : replica;
}

/* Call when the ISR has changed, which may release the high watermarks of both logs. */
static void members_changed(struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    struct cluster_replica *logs[] = {replica, replica->isr->side ? replica->partner : NULL};
    for (size_t i = 0; i < COUNT_OF(logs) && logs[i]; i++) {
        (void)cluster_isr_advance(logs[i]->isr, moment_of(leaders, logs[i]));
        moved(leaders, logs[i]);
    }
}

/* --- ISR changes ------------------------------------------------------------------------------ */

static enum cluster_isr_outcome outcome_of(int16_t code)
{
    switch (code) {
    case KAFKA_NONE:
        return CLUSTER_ISR_OUTCOME_DONE;
    case KAFKA_INELIGIBLE_REPLICA:
    case KAFKA_OPERATION_NOT_ATTEMPTED:
        return CLUSTER_ISR_OUTCOME_REFUSED;
    case KAFKA_INVALID_UPDATE_VERSION:
    case KAFKA_FENCED_LEADER_EPOCH:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_INVALID_REQUEST:
    case KAFKA_NEW_LEADER_ELECTED:
        return CLUSTER_ISR_OUTCOME_WAIT;
    default:
        return CLUSTER_ISR_OUTCOME_AGAIN;
    }
}

static void response_take(struct cluster_leaders *leaders, const struct uuid *topic,
                          const struct kafka_alter_partition_response_partition *partition)
{
    struct store_log_key key = {*topic, (uint32_t)partition->partition_index};
    struct cluster_replica *replica = cluster_replicas_find(leaders->options.home->replicas, &key);
    if (!replica || !is_led(replica) || !replica->isr->is_pending)
        return;
    enum cluster_isr_outcome outcome = outcome_of(partition->error_code);
    if (outcome == CLUSTER_ISR_OUTCOME_DONE && partition->leader_epoch != replica->isr->epoch)
        outcome = CLUSTER_ISR_OUTCOME_WAIT;
    if (partition->error_code != KAFKA_NONE)
        log_debug(core_logger(leaders->options.home->core), "cluster",
                  "an ISR change failed with error %d", partition->error_code);
    cluster_isr_resolve(replica->isr, outcome, partition->isr, partition->isr_count,
                        partition->partition_epoch);
    members_changed(leaders, replica);
}

static void on_response(struct cluster_client_request *pending, const void *message,
                        const char *why)
{
    struct cluster_leaders *leaders = CONTAINER_OF(pending, struct cluster_leaders, pending);
    const struct kafka_alter_partition_response *response = message;
    leaders->is_pending = false;
    if (response && response->error_code == KAFKA_NONE)
        for (size_t i = 0; i < response->topics_count; i++)
            for (size_t j = 0; j < response->topics[i].partitions_count; j++)
                response_take(leaders, &response->topics[i].topic_id,
                              &response->topics[i].partitions[j]);
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(leaders->options.home->replicas, &position)))
        if (replica->is_in_request && is_led(replica) && replica->isr->is_pending &&
            (!response || response->error_code != KAFKA_NONE))
            cluster_isr_resolve(replica->isr, CLUSTER_ISR_OUTCOME_AGAIN, NULL, 0, 0);
    wake_in(leaders, &leaders->send_timer, RETRY_MS);
}

static int16_t code_of(const void *response)
{
    return ((const struct kafka_alter_partition_response *)response)->error_code;
}

static bool waits(const struct cluster_replica *replica)
{
    return is_led(replica) && replica->isr->is_pending && !replica->isr->is_sent;
}

static bool partition_add(struct cluster_leaders *leaders, struct cluster_replica *replica,
                          struct kafka_alter_partition_request_topic *topic)
{
    const struct cluster_isr *isr = replica->isr;
    struct kafka_alter_partition_request_partition *partition =
        arena_alloc_array(&leaders->arena, 1, sizeof(*partition));
    struct kafka_alter_partition_request_broker_state *states =
        arena_alloc_array(&leaders->arena, isr->follower_count + 1, sizeof(*states));
    if (!partition || !states)
        return false;
    *topic = (struct kafka_alter_partition_request_topic){
        .topic_id = replica->key.topic, .partitions = partition, .partitions_count = 1};
    *partition = (struct kafka_alter_partition_request_partition){
        .partition_index = (int32_t)replica->key.partition,
        .leader_epoch = isr->epoch,
        .new_isr_with_epochs = states,
        .new_isr_with_epochs_count = 1,
        .partition_epoch = isr->partition_epoch,
    };
    states[0] = (struct kafka_alter_partition_request_broker_state){
        leaders->options.node_id, leaders->options.home->standing.broker_epoch};
    for (size_t i = 0; i < isr->follower_count; i++)
        if (isr->followers[i].is_proposed)
            states[partition->new_isr_with_epochs_count++] =
                (struct kafka_alter_partition_request_broker_state){isr->followers[i].id,
                                                                    isr->followers[i].broker_epoch};
    return true;
}

/* Sends all pending changes in one request; later changes go into the next. */
static void send_run(struct core *core, struct core_timer *timer)
{
    struct cluster_leaders *leaders = CONTAINER_OF(timer, struct cluster_leaders, send_timer);
    struct kafka_alter_partition_request *request = &leaders->request;
    struct cluster_replica *replica;
    size_t position = 0, count = 0;
    if (leaders->is_pending)
        return;
    while ((replica = cluster_replicas_next(leaders->options.home->replicas, &position)))
        count += waits(replica);
    if (count == 0)
        return;
    arena_reset(&leaders->arena);
    kafka_alter_partition_request_init(request);
    request->broker_id = leaders->options.node_id;
    request->broker_epoch = leaders->options.home->standing.broker_epoch;
    request->topics = arena_alloc_array(&leaders->arena, count, sizeof(*request->topics));
    position = 0;
    while (request->topics &&
           (replica = cluster_replicas_next(leaders->options.home->replicas, &position))) {
        replica->is_in_request =
            waits(replica) &&
            partition_add(leaders, replica, &request->topics[request->topics_count]);
        request->topics_count += replica->is_in_request;
        if (replica->is_in_request)
            replica->isr->is_sent = true;
    }
    if (request->topics_count == 0) {
        wake_in(leaders, &leaders->send_timer, RETRY_MS);
        return;
    }
    leaders->is_pending = true;
    leaders->pending = (struct cluster_client_request){
        .request = &kafka_alter_partition_request_codec,
        .message = request,
        .response = &kafka_alter_partition_response_codec,
        .version_min = ALTER_MIN,
        .code = code_of,
        .done = on_response,
    };
    if (!cluster_replication_ask(leaders->options.home, &leaders->pending))
        on_response(&leaders->pending, NULL, err_text(ERR_NO_MEMORY));
}

static void isr_check(struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    struct cluster_replica *main = main_of(replica);
    main->isr->is_full = cluster_replicas_lack_space(main->set);
    if (cluster_isr_propose(main->isr, moment_of(leaders, main)) && !leaders->is_pending)
        wake_in(leaders, &leaders->send_timer, 0);
}

/* Call when the followers have got something to fetch. */
static void stall_watch(struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    if (leaders->options.stall_ms == 0 || !list_empty(&replica->waiting_node))
        return;
    list_push_back(&leaders->waiting, &replica->waiting_node);
    if (!core_timer_is_set(&leaders->stall_timer))
        wake_in(leaders, &leaders->stall_timer, leaders->options.stall_ms / STALL_CHECKS + 1);
}

/* A stalled follower may leave the ISR, and one that was joining it holds nothing back any more. */
static void stall_run(struct core *core, struct core_timer *timer)
{
    struct cluster_leaders *leaders = CONTAINER_OF(timer, struct cluster_leaders, stall_timer);
    list_for_each_safe (node, following, &leaders->waiting) {
        struct cluster_replica *replica = LIST_ENTRY(node, struct cluster_replica, waiting_node);
        isr_check(leaders, replica);
        if (cluster_isr_advance(replica->isr, moment_of(leaders, replica)))
            moved(leaders, replica);
        if (!cluster_isr_is_waiting(replica->isr))
            list_remove(node);
    }
    if (!list_empty(&leaders->waiting))
        wake_in(leaders, timer, leaders->options.stall_ms / STALL_CHECKS + 1);
}

/* Runs at Kafka's interval, half the lag time. Also resends changes whose outcome has not yet
 * appeared in the metadata. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_leaders *leaders = CONTAINER_OF(timer, struct cluster_leaders, timer);
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(leaders->options.home->replicas, &position))) {
        if (!is_led(replica))
            continue;
        if (!leaders->is_pending)
            replica->isr->is_sent = false;
        isr_check(leaders, replica);
        /* a lagging follower may no longer hold back the high watermark */
        cluster_leaders_grown(replica);
    }
    if (!leaders->is_pending)
        wake_in(leaders, &leaders->send_timer, 0);
    wake_in(leaders, &leaders->timer, leaders->options.lag_ms / 2);
}

/* --- fetches and log growth ------------------------------------------------------------------- */

/* Only a broker that the metadata shows as live may join the ISR. */
static bool may_join(const struct cluster_image *image, const struct cluster_replica *replica,
                     const struct cluster_follower_state *follower)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_fine = cluster_image_broker(image, follower->id, &arena, &broker) && !broker.fenced &&
                   !broker.in_controlled_shutdown && broker.broker_epoch == follower->broker_epoch;
    arena_deinit(&arena);
    return is_fine && !cluster_log_dirs_keeps_out(image, replica, follower->id);
}

/* Returns the broker's epoch from the metadata, or -1 if it is not registered. */
static int64_t broker_epoch_of(const struct cluster_image *image, int32_t id)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_known = image && cluster_image_broker(image, id, &arena, &broker);
    int64_t epoch = is_known ? broker.broker_epoch : -1;
    arena_deinit(&arena);
    return epoch;
}

enum err cluster_leaders_fetched(struct cluster_replica *replica, int32_t id, int64_t broker_epoch,
                                 struct cluster_span has, bool is_disk_full)
{
    struct cluster_leaders *leaders = replica->leaders;
    const struct cluster_image *image = leaders->options.home->image;
    struct cluster_follower_state *follower = cluster_isr_follower(replica->isr, id);
    struct cluster_moment at = moment_of(leaders, replica);
    if (!follower || !image)
        return ERR_EPOCH_UNKNOWN;
    if (cluster_offer_is_broken(replica))
        return ERR_MOVED;
    if (follower->broker_epoch != broker_epoch) {
        if (broker_epoch >= 0 && broker_epoch < broker_epoch_of(image, id))
            return ERR_MOVED;
        follower->broker_epoch = broker_epoch;
        follower->may_join = false;
    }
    if (!follower->may_join)
        follower->may_join = may_join(image, replica, follower);
    follower->start = has.first;
    follower->is_full = is_disk_full;
    cluster_isr_fetched(replica->isr, follower, has.next, at);
    if (cluster_isr_advance(replica->isr, at))
        moved(leaders, replica);
    if (!cluster_isr_has(replica->isr, id) || is_disk_full)
        isr_check(leaders, replica);
    return ERR_OK;
}

static bool is_alive(const struct cluster_image *image, int32_t id)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_so = !image || (cluster_image_broker(image, id, &arena, &broker) && !broker.fenced);
    arena_deinit(&arena);
    return is_so;
}

int64_t cluster_leaders_low_watermark(const struct cluster_replica *replica)
{
    const struct cluster_image *image = replica->leaders->options.home->image;
    int64_t low = store_log_start(replica->log);
    for (size_t i = 0; i < replica->isr->follower_count; i++) {
        const struct cluster_follower_state *follower = &replica->isr->followers[i];
        if (follower->start < low && is_alive(image, follower->id))
            low = follower->start;
    }
    return low;
}

bool cluster_leaders_has_lease(const struct cluster_replica *replica)
{
    const struct cluster_home *home = replica->leaders->options.home;
    return replica->isr->follower_count == 0 ||
           core_now_ns(home->core) < home->standing.lease_until_ns;
}

void cluster_leaders_grown(struct cluster_replica *replica)
{
    struct cluster_leaders *leaders = replica->leaders;
    if (store_log_state(replica->log) != ERR_OK)
        cluster_replication_offline(leaders->options.home);
    if (cluster_offer_is_broken(replica))
        cluster_replicas_changed(main_of(replica));
    if (cluster_isr_advance(replica->isr, moment_of(leaders, replica)))
        moved(leaders, replica);
    stall_watch(leaders, replica);
}

void cluster_leaders_round_begin(struct cluster_replica *side)
{
    cluster_isr_round_begin(side->isr, core_now_ns(side->leaders->options.home->core));
    stall_watch(side->leaders, side);
}

/* --- followers that are out of reach ---------------------------------------------------------- */

static bool is_electable(const struct kafka_partition_record *partition, int32_t id)
{
    bool is_alone = partition->isr_count == 1;
    const int32_t *ids = is_alone ? partition->eligible_leader_replicas : partition->isr;
    size_t count = is_alone ? partition->eligible_leader_replicas_count : partition->isr_count;
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* Whether too few followers fetch for writes to succeed, while enough live ones do not fetch that
 * they could serve the partition among themselves. */
static bool is_cut_off(const struct cluster_leaders *leaders, const struct cluster_replica *replica)
{
    const struct cluster_image *image = leaders->options.home->image;
    const struct cluster_isr *isr = replica->isr;
    struct kafka_partition_record partition;
    struct arena arena;
    int32_t reached = 1, others = 0;
    bool has_successor = false;
    for (size_t i = 0; i < isr->follower_count; i++)
        reached += !cluster_isr_is_silent(isr, i, leaders->reach_ns);
    if (reached >= isr->in_sync_min || !image)
        return false;
    arena_init(&arena, 0);
    bool is_known = cluster_image_partition(image, &replica->key.topic,
                                            (int32_t)replica->key.partition, &arena, &partition);
    for (size_t i = 0; is_known && i < isr->follower_count; i++) {
        int32_t id = isr->followers[i].id;
        if (!cluster_isr_is_silent(isr, i, leaders->reach_ns) || !is_alive(image, id) ||
            cluster_log_dirs_is_lost(&partition, id))
            continue;
        others++;
        has_successor |= is_electable(&partition, id);
    }
    arena_deinit(&arena);
    return has_successor && others >= isr->in_sync_min;
}

/* If no replica reaches another, the leadership goes round; each turn then takes twice as long.
 * Returns true if the replica has begun to yield. */
static bool reach_check(const struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    const struct cluster_home *home = leaders->options.home;
    struct cluster_isr *isr = replica->isr;
    uint64_t now_ns = core_now_ns(home->core);
    uint64_t first_ns = CUT_OFF_SESSIONS * home->standing.session_ms * NS_PER_MS;
    uint64_t wait_ns = backoff_delay(first_ns, HANDOVER_FACTOR_MAX * first_ns, replica->handovers);
    if (now_ns >= home->standing.lease_until_ns || !is_cut_off(leaders, replica)) {
        isr->cut_off_ns = 0;
        cluster_log_dirs_yield(replica, false);
        if (!cluster_isr_lacks_replicas(isr) && !cluster_isr_is_waiting(isr))
            replica->handovers = 0;
        return false;
    }
    /* After a pause of this node, the followers have had no chance to fetch. */
    if (isr->cut_off_ns == 0 || now_ns - leaders->reach_ns > home->standing.session_ms * NS_PER_MS +
                                                                 REACH_CHECK_MS * NS_PER_MS)
        isr->cut_off_ns = now_ns;
    if (replica->yields || now_ns - isr->cut_off_ns < wait_ns)
        return false;
    replica->handovers++;
    cluster_log_dirs_yield(replica, true);
    return true;
}

static void reach_run(struct core *core, struct core_timer *timer)
{
    struct cluster_leaders *leaders = CONTAINER_OF(timer, struct cluster_leaders, reach_timer);
    struct cluster_replica *replica;
    size_t position = 0, count = 0;
    while ((replica = cluster_replicas_next(leaders->options.home->replicas, &position)))
        if (is_led(replica) && !cluster_replicas_is_side(replica))
            count += reach_check(leaders, replica);
    if (count > 0)
        log_warn(core_logger(core), "cluster",
                 "live followers do not reach this node: handing %zu partition%s over to them",
                 count, count == 1 ? "" : "s");
    leaders->reach_ns = core_now_ns(core);
    wake_in(leaders, timer, REACH_CHECK_MS);
}

/* --- gaining and losing leadership ------------------------------------------------------------ */

int32_t cluster_leaders_in_sync_min(const struct cluster_image *image, struct slice topic,
                                    int32_t of_file)
{
    const struct cluster_entry *layers[] = {
        cluster_image_default_first(image, false),
        cluster_image_default_first(image, true),
        cluster_image_setting_first(image, CLUSTER_RESOURCE_TOPIC, topic),
    };
    int64_t found = MAX(of_file, 1);
    struct arena arena;
    arena_init(&arena, 0);
    for (size_t i = 0; i < COUNT_OF(layers); i++)
        for (const struct cluster_entry *each = layers[i]; each;
             each = cluster_image_setting_next(each)) {
            struct cluster_record record;
            int64_t value;
            if (cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK &&
                slice_equal_text(record.config.name, "min.insync.replicas") &&
                text_setting_i64(record.config.value, &value) && value > 0 && value <= INT32_MAX)
                found = value;
        }
    arena_deinit(&arena);
    return (int32_t)found;
}

static void isr_refresh(struct cluster_leaders *leaders, struct cluster_replica *replica,
                        const struct cluster_image *image)
{
    struct slice name;
    if (cluster_image_topic_name(image, &replica->key.topic, &name))
        replica->isr->in_sync_min =
            cluster_leaders_in_sync_min(image, name, leaders->options.in_sync_min);
    for (size_t i = 0; i < replica->isr->follower_count; i++)
        replica->isr->followers[i].may_join = may_join(image, replica, &replica->isr->followers[i]);
    isr_check(leaders, replica);
}

/* The high watermark starts at the value from this replica's last Fetch, or the value stored before
 * a restart. Fetch requests from the in-sync replicas advance it from there. */
static bool leader_begin(struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    CHECK(replica->in_flight == 0 && !replica->is_read);              /* invariant 9 */
    CHECK(replica->is_verified || cluster_replicas_is_side(replica)); /* invariant 21 */
    int64_t end = store_log_durable(replica->log);
    replica->isr = cluster_isr_new(leaders->options.lag_ms * NS_PER_MS);
    replica->leaders = leaders;
    if (!replica->isr)
        return false;
    replica->isr->stall_ns = leaders->options.stall_ms * NS_PER_MS;
    replica->isr->end = end;
    replica->isr->high_watermark =
        MIN(MAX(replica->mark.high_watermark, store_remote_local_start(replica->log)), end);
    return true;
}

/* Applies the metadata to one log, and begins to serve it. Returns false if out of memory. */
static bool log_update(struct cluster_leaders *leaders, struct cluster_replica *replica,
                       const struct kafka_partition_record *partition)
{
    bool is_fine = (replica->isr || leader_begin(leaders, replica)) &&
                   cluster_isr_update(replica->isr, leaders->options.node_id, partition,
                                      moment_of(leaders, replica)) == ERR_OK;
    if (is_fine)
        cluster_offer_update(replica, partition);
    if (is_fine && !replica->holder)
        replica->holder = leaders->options.ops->begin(leaders->options.home->core, replica);
    if (!replica->holder) {
        cluster_isr_free(replica->isr);
        replica->isr = NULL;
        return false;
    }
    stall_watch(leaders, replica);
    return is_fine;
}

/* Ends the leadership of a partition, and with it that of its side log. */
static void leader_stop(struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    struct cluster_replica *logs[] = {replica, replica->partner};
    void *holders[COUNT_OF(logs)] = {NULL};
    if (replica->is_verified) /* otherwise recovery.c decides */
        cluster_log_dirs_yield(replica, false);
    for (size_t i = 0; i < COUNT_OF(logs) && logs[i]; i++) {
        holders[i] = logs[i]->holder;
        logs[i]->holder = NULL;
        list_remove(&logs[i]->waiting_node);
    }
    for (size_t i = 0; i < COUNT_OF(logs); i++)
        if (holders[i])
            leaders->options.ops->end(holders[i]);
}

/* Ends the leadership, and makes the controllers begin a new leader epoch. They do that anyway for
 * a log that is offline, because its node fences itself. */
static void leader_resign(struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    struct slice name = SLICE_LITERAL("a deleted topic");
    (void)!cluster_image_topic_name(leaders->options.home->image, &replica->key.topic, &name);
    if (replica->holder)
        log_warn(
            core_logger(leaders->options.home->core), "cluster",
            "cannot write records of %.*s-%u that followers may have: giving up its leadership",
            (int)name.size, (const char *)name.data, replica->key.partition);
    leader_stop(leaders, replica);
    cluster_log_dirs_yield(replica, store_log_state(replica->log) == ERR_OK);
}

/* Returns false if out of memory. */
static bool leader_update(struct cluster_leaders *leaders, struct cluster_replica *replica,
                          const struct cluster_image *image)
{
    struct cluster_replica *side =
        replica->partner && replica->partner->log ? replica->partner : NULL;
    struct kafka_partition_record partition;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_fine = cluster_image_partition(image, &replica->key.topic,
                                           (int32_t)replica->key.partition, &arena, &partition) &&
                   log_update(leaders, replica, &partition) &&
                   (!side || log_update(leaders, side, &partition));
    arena_deinit(&arena);
    if (!is_fine) {
        if (side) /* one log alone must not decide who is in sync */
            leader_stop(leaders, replica);
        return false;
    }
    CHECK(replica->holder && (!side || side->holder)); /* invariant 16: both are served */
    if (side)
        cluster_isr_link(replica->isr, side->isr);
    isr_refresh(leaders, replica, image);
    members_changed(leaders, replica);
    return true;
}

/* Whether the log can be served now. If not, another update follows when it can. */
static bool is_free(struct cluster_replica *replica)
{
    bool is_so =
        replica->isr ? replica->holder != NULL : replica->in_flight == 0 && !replica->is_read;
    replica->is_awaited |= !is_so;
    return is_so && !replica->must_go;
}

/* Whether the topic is still waiting for the records of a local topic. */
static bool is_held(const struct cluster_home *home, const struct uuid *topic)
{
    for (size_t at = 0; at < home->held.size; at += sizeof(topic->bytes))
        if (memcmp(home->held.data + at, topic->bytes, sizeof(topic->bytes)) == 0)
            return true;
    return false;
}

static void bucket_run(struct core *core, struct core_timer *timer)
{
    struct cluster_leaders *leaders = CONTAINER_OF(timer, struct cluster_leaders, bucket_timer);
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(leaders->options.home->replicas, &position)))
        if (replica->awaits_bucket && replica->leader == leaders->options.node_id)
            cluster_replicas_changed(replica);
}

static bool awaits_bucket(struct cluster_leaders *leaders, struct cluster_replica *replica)
{
    replica->awaits_bucket = !replica->isr && cluster_tiered_holds(leaders->options.home, replica);
    if (replica->awaits_bucket && !core_timer_is_set(&leaders->bucket_timer))
        wake_in(leaders, &leaders->bucket_timer, CLUSTER_TIERED_POLL_MS);
    return replica->awaits_bucket;
}

void cluster_leaders_update(struct cluster_leaders *leaders, const struct cluster_image *image,
                            const struct cluster_dirty *dirty)
{
    struct cluster_replica *replica;
    size_t position = 0;
    bool is_fine = true;
    while (
        (replica = cluster_replicas_next_of(leaders->options.home->replicas, dirty, &position))) {
        if (cluster_replicas_is_side(replica))
            continue;
        bool is_here = replica->log && replica->is_assigned && !replica->must_go &&
                       replica->leader == leaders->options.node_id && replica->is_verified &&
                       !leaders->options.home->standing.has_new_disk &&
                       !is_held(leaders->options.home, &replica->key.topic);
        if (!is_here)
            leader_stop(leaders, replica);
        else if (cluster_offer_needs_epoch(replica))
            leader_resign(leaders, replica);
        else if (is_free(replica) && (!replica->partner || is_free(replica->partner)) &&
                 !awaits_bucket(leaders, replica))
            is_fine &= leader_update(leaders, replica, image);
    }
    if (!is_fine)
        cluster_replicas_recheck(leaders->options.home->replicas);
}

/* --- creation and shutdown -------------------------------------------------------------------- */

struct cluster_leaders *cluster_leaders_new(const struct cluster_leaders_options *options)
{
    struct cluster_leaders *leaders = calloc(1, sizeof(*leaders));
    if (!leaders)
        return NULL;
    leaders->options = *options;
    arena_init(&leaders->arena, 0);
    core_timer_init(&leaders->timer, timer_run);
    core_timer_init(&leaders->send_timer, send_run);
    core_timer_init(&leaders->stall_timer, stall_run);
    core_timer_init(&leaders->reach_timer, reach_run);
    core_timer_init(&leaders->bucket_timer, bucket_run);
    wake_in(leaders, &leaders->reach_timer, REACH_CHECK_MS);
    list_init(&leaders->waiting);
    wake_in(leaders, &leaders->timer, options->lag_ms / 2);
    return leaders;
}

void cluster_leaders_end(struct cluster_leaders *leaders)
{
    struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(leaders->options.home->replicas, &position)))
        if (!cluster_replicas_is_side(replica))
            leader_stop(leaders, replica);
}

void cluster_leaders_free(struct cluster_leaders *leaders)
{
    if (!leaders)
        return;
    core_timer_cancel(leaders->options.home->core, &leaders->timer);
    core_timer_cancel(leaders->options.home->core, &leaders->send_timer);
    core_timer_cancel(leaders->options.home->core, &leaders->stall_timer);
    core_timer_cancel(leaders->options.home->core, &leaders->reach_timer);
    core_timer_cancel(leaders->options.home->core, &leaders->bucket_timer);
    while (list_pop_front(&leaders->waiting))
        ;
    arena_deinit(&leaders->arena);
    free(leaders);
}
