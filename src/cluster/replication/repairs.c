// Decides when a damaged replica hands over its leadership, is truncated, and may lead again.
// SPDX-License-Identifier: Apache-2.0
//
// A repair truncates the log at the damage, and replication copies the rest again. Truncation
// removes good records too, so it has three conditions:
//   - Enough other replicas are in sync: two, or all if there are fewer.
//   - A probe has read everything from the damage to the high watermark from the leader.
//   - The replica is not in sync and cannot be elected. Its log directory is reported as LOST
//     (KIP-858), even across restarts, until the replica has caught up.
// A leader first reports its directory as LOST, which makes the controllers elect another replica.
//
// Damaged records that are not committed must not be skipped, because the records after them would
// then be committed. A source would continue after copies that it has lost, and a producer would
// get an acknowledgement for a repetition of a lost batch. The leader hands over instead, and its
// uncommitted records are truncated as after any change of the leader.
//
// A rebuild is a repair of the whole log, for a follower that has missed a purge. That follower
// cannot be in sync before, so it does not wait for a second other replica, and saves a copy of its
// log instead.
#include "cluster/replication/repairs.h"

#include <stdlib.h>

#include "cluster/replication/fetcher.h"
#include "cluster/replication/isr.h"
#include "cluster/replication/log_dirs.h"
#include "cluster/replication/tails.h"
#include "lib/base/backoff.h"
#include "lib/base/units.h"

#define CHECK_MS 250
/* time limit for leaving the ISR, since producers wait for a probing replica that is in sync */
#define LEAVE_MS          10000
#define REST_MS           10000 /* doubles with each failure */
#define REST_MS_MAX       (UINT64_C(256) * REST_MS)
#define HOPELESS_FAILURES 2
#define RECHECK_MS        2000

struct cluster_repairs {
    struct cluster_repairs_options options;
    struct cluster_marks *marks;
    struct core_timer timer;
    struct core_task task;
};

/* The state of a replica according to the metadata. */
struct status {
    struct slice topic;
    int32_t leader;
    int32_t leader_epoch;
    size_t others; /* other replicas that are in sync and able to lead */
    bool has_spare;
    bool is_leader;
    bool is_in_sync;
    bool is_eligible; /* an eligible leader replica (KIP-966) */
    bool is_lost;
    bool can_be_lost; /* the metadata has log directory assignments */
};

static uint64_t now_ns(const struct cluster_replica *replica)
{
    return core_now_ns(cluster_replicas_marks(replica->set)->core);
}

static const char *kind_of(const struct cluster_replica *replica)
{
    return cluster_replicas_is_side(replica) ? "side log" : "replica";
}

static bool is_damaged(const struct cluster_replica *replica)
{
    struct cluster_span span = cluster_marks_damage(replica);
    return span.next > span.first;
}

static bool status_of(const struct cluster_repairs *repairs, const struct cluster_image *image,
                      const struct cluster_replica *replica, struct status *out)
{
    struct kafka_partition_record partition;
    struct arena arena;
    int32_t self = repairs->options.node_id;
    *out = (struct status){0};
    arena_init(&arena, 0);
    bool is_known = cluster_image_topic_name(image, &replica->key.topic, &out->topic) &&
                    cluster_image_partition(image, &replica->key.topic,
                                            cluster_replicas_index(replica), &arena, &partition);
    for (size_t i = 0; is_known && i < partition.isr_count; i++) {
        int32_t id = partition.isr[i];
        out->is_in_sync |= id == self;
        out->others += id != self && !cluster_log_dirs_is_lost(&partition, id);
    }
    for (size_t i = 0; is_known && i < partition.eligible_leader_replicas_count; i++)
        out->is_eligible |= partition.eligible_leader_replicas[i] == self;
    if (is_known) {
        out->leader = partition.leader;
        out->leader_epoch = partition.leader_epoch;
        out->has_spare = out->others > 1 || (out->others == 1 && partition.replicas_count == 2);
        out->is_leader = partition.leader == self;
        out->is_lost = cluster_log_dirs_is_lost(&partition, self);
        out->can_be_lost = repairs->options.may_lead && partition.directories_count > 0;
    }
    arena_deinit(&arena);
    return is_known;
}

static bool is_excluded(const struct status *status)
{
    return !status->is_in_sync && (status->can_be_lost ? status->is_lost : !status->is_eligible);
}

/* --- uncommitted damage ----------------------------------------------------------------------- */

/* A replica that may be elected has all committed records. Its position counts only if the metadata
 * knows the process that has reported it, because a later one may have an empty disk. */
static bool has_committed(const struct cluster_image *image,
                          const struct kafka_partition_record *partition,
                          const struct cluster_follower_state *follower, struct arena *arena)
{
    struct kafka_register_broker_record broker;
    bool is_electable = false;
    for (size_t i = 0; i < partition->isr_count; i++)
        is_electable |= partition->isr[i] == follower->id;
    for (size_t i = 0; i < partition->eligible_leader_replicas_count; i++)
        is_electable |= partition->eligible_leader_replicas[i] == follower->id;
    return is_electable && !cluster_log_dirs_is_lost(partition, follower->id) &&
           cluster_image_broker(image, follower->id, arena, &broker) &&
           follower->broker_epoch <= broker.broker_epoch;
}

/* Returns true if the damaged records at this offset are known to be uncommitted. The log then ends
 * there for the followers, and is truncated when a follower has taken over. The high watermark
 * alone proves nothing, because that of a new leader may be outdated. Neither does a follower that
 * has not fetched in this epoch. */
static bool discard_if_uncommitted(struct cluster_replica *replica, int64_t offset)
{
    const struct cluster_image *image = cluster_replicas_marks(replica->set)->home->image;
    struct cluster_isr *isr = replica->isr;
    struct kafka_partition_record partition;
    struct arena arena;
    if (offset < isr->high_watermark)
        return false;
    if (isr->damage_offset >= isr->high_watermark && offset >= isr->damage_offset)
        return true;
    arena_init(&arena, 0);
    bool can_hand_over =
        image &&
        cluster_image_partition(image, &replica->key.topic, cluster_replicas_index(replica), &arena,
                                &partition) &&
        partition.directories_count > 0;
    for (size_t i = 0; can_hand_over && i < isr->follower_count; i++)
        if (isr->followers[i].end >= 0 && isr->followers[i].end <= offset &&
            has_committed(image, &partition, &isr->followers[i], &arena))
            isr->damage_offset = offset;
    arena_deinit(&arena);
    return isr->damage_offset == offset;
}

bool cluster_repairs_may_skip(struct cluster_replica *replica, struct cluster_span damage,
                              bool is_replica)
{
    const struct cluster_home *home = cluster_replicas_marks(replica->set)->home;
    bool is_elsewhere = cluster_isr_is_elsewhere(replica->isr, damage.first, damage.next);
    /* A replica that has the records may never become the successor that a small ISR lacks: it can
     * be down, or stopped by damage in a stream's other log. */
    bool may_discard = !is_elsewhere || cluster_isr_lacks_replicas(replica->isr);
    bool is_discarded = may_discard && discard_if_uncommitted(replica, damage.first);
    bool is_given_up = is_elsewhere ? !is_replica && cluster_repairs_are_hopeless(replica)
                                    : !cluster_log_dirs_awaits(home, replica, damage.first);
    bool may_skip = is_given_up && !is_discarded;
    replica->repair.is_needed |= !may_skip;
    return may_skip;
}

/* --- the probe -------------------------------------------------------------------------------- */

bool cluster_repairs_probed(struct cluster_replica *replica, struct slice records,
                            int64_t high_watermark)
{
    struct cluster_repair *repair = &replica->repair;
    while (records.size >= BATCH_HEADER_SIZE) {
        struct batch_header header;
        if (batch_header_read(records, &header) != ERR_OK)
            return false;
        if (header.size > records.size)
            break;
        if (batch_check(records, &header) != ERR_OK)
            return false;
        repair->offset = MAX(repair->offset, batch_last_offset(&header) + 1);
        records = slice_make(records.data + header.size, records.size - header.size);
    }
    if (repair->offset >=
        MIN(MAX(high_watermark, replica->mark.high_watermark), store_log_end(replica->log)))
        repair->step = CLUSTER_REPAIR_VERIFIED;
    return true;
}

void cluster_repairs_give_up(struct cluster_replica *replica, bool is_damaged)
{
    struct cluster_repair *repair = &replica->repair;
    repair->step = CLUSTER_REPAIR_NONE;
    repair->failures += is_damaged;
    repair->rest_ns =
        now_ns(replica) + backoff_delay(REST_MS, REST_MS_MAX, repair->failures) * NS_PER_MS;
}

bool cluster_repairs_are_hopeless(const struct cluster_replica *replica)
{
    return replica->repair.failures >= HOPELESS_FAILURES;
}

void cluster_repairs_rebuild(struct cluster_replica *replica)
{
    CHECK(replica->repair.step == CLUSTER_REPAIR_NONE);
    replica->repair.must_rebuild = true;
    replica->repair.leader_epoch = replica->leader_epoch;
    cluster_marks_repair_request(replica);
}

static bool may_probe(const struct cluster_replica *replica, const struct status *status)
{
    bool is_due = replica->repair.must_rebuild || (is_damaged(replica) && status->has_spare);
    return is_due && status->leader >= 0 && !status->is_leader &&
           (status->can_be_lost || is_excluded(status)) && !replica->repair.is_returning &&
           store_log_state(replica->log) == ERR_OK && !cluster_replicas_lack_space(replica->set);
}

static void probe_begin(struct cluster_replica *replica, const struct status *status)
{
    struct cluster_repair *repair = &replica->repair;
    repair->step = CLUSTER_REPAIR_PROBE;
    repair->leader_epoch = status->leader_epoch;
    repair->from = repair->offset = cluster_marks_damage(replica).first;
    repair->deadline_ns = now_ns(replica) + LEAVE_MS * NS_PER_MS;
    if (!repair->must_rebuild)
        return;
    repair->from = repair->offset = store_log_start(replica->log);
    if (cluster_repairs_are_hopeless(replica)) /* a permanent copy replaces the probe */
        repair->step = CLUSTER_REPAIR_VERIFIED;
}

/* --- work on the log -------------------------------------------------------------------------- */

static void work_begin(struct cluster_replica *replica)
{
    replica->repair.step = CLUSTER_REPAIR_BUSY;
    replica->in_flight++;
}

/* The cluster_repairs may have been freed by now. */
static void work_end(struct cluster_replica *replica)
{
    replica->repair.step = CLUSTER_REPAIR_NONE;
    replica->in_flight--;
    cluster_replicas_rest(replica);
}

static void truncate_done(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    /* A truncation reads the batches that it removes, unless it empties the log. */
    if (err == ERR_IO && replica->log)
        cluster_marks_distrust(replica);
    if (err)
        cluster_repairs_give_up(replica, false);
    else
        replica->repair.failures = 0;
    replica->repair.must_rebuild = false; /* the next response decides again */
    work_end(replica);
}

static void truncate_recorded(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    CHECK(replica->mark.is_truncated &&
          replica->repair.step == CLUSTER_REPAIR_BUSY); /* invariant 14 */
    int64_t start = store_log_start(replica->log);
    int64_t from = MAX(replica->repair.from, store_remote_local_start(replica->log));
    if (err)
        truncate_done(replica, err);
    else
        cluster_replicas_truncate(replica, from, from == start, truncate_done);
}

static void truncate_begin(struct cluster_repairs *repairs, struct cluster_replica *replica,
                           const struct status *status)
{
    /* Invariant 14: the leader has supplied the records, and this replica cannot be elected. */
    CHECK(replica->repair.step == CLUSTER_REPAIR_VERIFIED && !status->is_in_sync &&
          !status->is_leader);
    CHECK(replica->repair.leader_epoch == status->leader_epoch);
    log_warn(core_logger(repairs->options.home->core), "cluster",
             "truncating the %s %s of %.*s-%d to offset %lld and fetching it again from "
             "broker %d",
             replica->repair.must_rebuild ? "outdated" : "damaged", kind_of(replica),
             (int)status->topic.size, (const char *)status->topic.data,
             cluster_replicas_index(replica), (long long)replica->repair.from, status->leader);
    work_begin(replica);
    replica->repair.copy.is_permanent |= cluster_repairs_are_hopeless(replica);
    replica->mark.is_truncated = true;
    replica->leader_end = MAX(replica->leader_end, replica->mark.high_watermark);
    cluster_marks_save(replica, truncate_recorded, replica);
}

/* Whether a rebuild would remove records that are not known to be on two other disks. */
static bool needs_copy(const struct cluster_replica *replica, const struct status *status)
{
    return replica->repair.must_rebuild && replica->repair.copy.time_ms == 0 &&
           store_log_start(replica->log) < store_log_end(replica->log) &&
           (status->others < 2 || cluster_repairs_are_hopeless(replica));
}

static void copy_done(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    struct cluster_repair *repair = &replica->repair;
    repair->step = err ? CLUSTER_REPAIR_NONE : CLUSTER_REPAIR_VERIFIED;
    if (!err)
        return;
    repair->copy.time_ms = 0;
    repair->rest_ns =
        now_ns(replica) + backoff_delay(REST_MS, REST_MS_MAX, repair->copy_failures++) * NS_PER_MS;
}

static void copy_begin(struct cluster_repairs *repairs, struct cluster_replica *replica,
                       const struct status *status)
{
    struct cluster_repair *repair = &replica->repair;
    int64_t end = store_log_end(replica->log);
    struct diag name;
    diag_set(&name, "%.*s-%d", (int)status->topic.size, (const char *)status->topic.data,
             cluster_replicas_index(replica));
    repair->step = CLUSTER_REPAIR_BUSY;
    repair->copy =
        (struct cluster_repair_copy){.time_ms = core_wall_ms(repairs->options.home->core),
                                     .end = end,
                                     .epoch = store_log_epoch_at(replica->log, end - 1)};
    if (!cluster_tails_keep(repairs->options.home, replica, repair->copy.time_ms, &name, copy_done))
        copy_done(replica, ERR_NO_MEMORY);
}

/* After an unclean election, the replica may have caught up with a log that lacks the records. */
static void copy_release(struct cluster_repairs *repairs, const struct cluster_replica *replica)
{
    const struct cluster_repair_copy *copy = &replica->repair.copy;
    if (copy->time_ms != 0 && !copy->is_permanent && store_log_durable(replica->log) >= copy->end &&
        store_log_epoch_at(replica->log, copy->end - 1) == copy->epoch)
        cluster_tails_release(repairs->options.home, replica, copy->time_ms);
}

struct check {
    struct store_read read;
    struct cluster_replica *replica;
};

static void check_done(struct store_read *read)
{
    struct check *check = CONTAINER_OF(read, struct check, read);
    struct cluster_replica *replica = check->replica;
    if (read->result == ERR_OK && read->size > 0 &&
        (!replica->mark.is_damage_found || replica->mark.is_unreadable))
        cluster_marks_damage_clear(replica);
    /* No reader may skip an unreadable record, so any other replica is a better leader. */
    replica->repair.is_needed |= read->result == ERR_IO && replica->isr;
    replica->repair.recheck_ns = now_ns(replica) + RECHECK_MS * NS_PER_MS;
    replica->mark.is_unreadable |= read->result == ERR_IO && !replica->mark.is_damage_found;
    replica->mark.is_damage_found = true;
    store_read_release(read);
    free(check);
    work_end(replica);
}

/* Reads the first damaged offset again if only an earlier run has seen the damage, since the file
 * may have been restored, or if a read has failed, since the disk may work again. */
static void check_begin(struct cluster_replica *replica)
{
    struct check *check = calloc(1, sizeof(*check));
    if (!check)
        return;
    check->replica = replica;
    check->read = (struct store_read){.offset = cluster_marks_damage(replica).first,
                                      .offset_limit = store_log_durable(replica->log),
                                      .size_max = 1,
                                      .want_one = true,
                                      .want_memory = true,
                                      .done = check_done};
    list_init(&check->read.node);
    work_begin(replica);
    enum err err = store_log_read(replica->log, &check->read);
    if (err == ERR_AGAIN)
        return;
    check->read.result = err;
    check_done(&check->read);
}

/* --- one replica ------------------------------------------------------------------------------ */

static void report(struct cluster_repairs *repairs, struct cluster_replica *replica,
                   const struct status *status)
{
    struct logger *logger = core_logger(repairs->options.home->core);
    struct cluster_mark *mark = &replica->mark;
    struct cluster_span span = cluster_marks_damage(replica);
    struct slice topic = status->topic;
    if (span.next > span.first && !mark->is_damage_reported)
        log_error(logger, "cluster",
                  "records are damaged or missing on disk topic=%.*s partition=%d "
                  "offsets=%lld..%lld%s",
                  (int)topic.size, (const char *)topic.data, cluster_replicas_index(replica),
                  (long long)span.first, (long long)span.next - 1,
                  cluster_replicas_is_side(replica) ? " log=side" : "");
    mark->is_damage_reported = true;
    bool has_caught_up =
        replica->leader_end >= 0 && store_log_durable(replica->log) >= replica->leader_end;
    /* After an unclean election this log is the partition's only source of records. */
    if (!mark->is_truncated || !(has_caught_up || (status->is_leader && status->others == 0)))
        return;
    mark->is_truncated = false;
    cluster_marks_save(replica, NULL, NULL);
    cluster_replicas_stream_changed(replica);
    if (has_caught_up)
        log_info(logger, "cluster", "the %s of %.*s-%d has caught up after its repair",
                 kind_of(replica), (int)topic.size, (const char *)topic.data,
                 cluster_replicas_index(replica));
}

static void step_next(struct cluster_repairs *repairs, struct cluster_replica *replica,
                      const struct status *status)
{
    struct cluster_repair *repair = &replica->repair;
    repair->must_rebuild &= repair->leader_epoch == status->leader_epoch;
    if (repair->step != CLUSTER_REPAIR_NONE &&
        (!may_probe(replica, status) || repair->leader_epoch != status->leader_epoch))
        repair->step = CLUSTER_REPAIR_NONE;
    if (repair->step == CLUSTER_REPAIR_NONE) {
        if (now_ns(replica) >= repair->rest_ns && may_probe(replica, status))
            probe_begin(replica, status);
    } else if (!is_excluded(status)) {
        if (now_ns(replica) >= repair->deadline_ns)
            cluster_repairs_give_up(replica, false);
    } else if (repair->step == CLUSTER_REPAIR_VERIFIED && !replica->isr &&
               replica->in_flight == 0) {
        if (needs_copy(replica, status))
            copy_begin(repairs, replica, status);
        else
            truncate_begin(repairs, replica, status);
    }
    /* Two damaged replicas must not pass the leadership back and forth without a pause. */
    if (repair->is_needed && !status->is_leader) {
        repair->is_needed = false;
        if (repair->step == CLUSTER_REPAIR_NONE && !replica->mark.is_truncated)
            repair->rest_ns = MAX(repair->rest_ns, now_ns(replica) + REST_MS * NS_PER_MS);
    }
}

static bool must_be_out(const struct cluster_replica *replica, const struct status *status)
{
    const struct cluster_repair *repair = &replica->repair;
    if (repair->is_returning)
        return false;
    if (replica->mark.is_truncated) /* without a leader, an operator may want an unclean election */
        return status->leader >= 0 || status->is_in_sync || status->is_eligible;
    if (!status->is_leader)
        return repair->step != CLUSTER_REPAIR_NONE;
    return is_damaged(replica) && now_ns(replica) >= repair->rest_ns &&
           (status->has_spare || (repair->is_needed && status->others > 0));
}

static void replica_check(struct cluster_repairs *repairs, struct cluster_replica *replica,
                          const struct status *status)
{
    struct cluster_repair *repair = &replica->repair;
    bool is_due = replica->mark.is_unreadable && repair->step == CLUSTER_REPAIR_NONE &&
                  replica->in_flight == 0 && now_ns(replica) >= repair->recheck_ns;
    if (is_damaged(replica) && (!replica->mark.is_damage_found || is_due)) {
        if (replica->in_flight == 0)
            check_begin(replica);
        return;
    }
    repair->is_returning &= status->is_lost;
    report(repairs, replica, status);
    step_next(repairs, replica, status);
    bool is_out = must_be_out(replica, status);
    repairs->marks->out_changes += is_out != repair->is_out;
    repair->is_out = is_out;
    if (is_damaged(replica) || replica->mark.is_truncated || is_out || repair->must_rebuild)
        return;
    copy_release(repairs, replica);
    *repair = (struct cluster_repair){.is_returning = repair->is_returning};
    cluster_marks_damage_clear(replica);
    list_remove(&replica->mark.damaged_node);
}

/* --- all replicas ----------------------------------------------------------------------------- */

static void check_later(struct core *core, struct core_task *task)
{
    struct cluster_repairs *repairs = CONTAINER_OF(task, struct cluster_repairs, task);
    if (!core_timer_is_set(&repairs->timer) && !list_empty(&repairs->marks->damaged))
        core_timer_set(core, &repairs->timer, core_now_ns(core) + CHECK_MS * NS_PER_MS);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_repairs *repairs = CONTAINER_OF(timer, struct cluster_repairs, timer);
    const struct cluster_image *image = repairs->options.home->image;
    list_for_each_safe (node, following, &repairs->marks->damaged) {
        struct cluster_replica *replica =
            LIST_ENTRY(node, struct cluster_replica, mark.damaged_node);
        struct status status;
        if (!image || !replica->log || !replica->is_assigned || replica->must_go ||
            replica->repair.step == CLUSTER_REPAIR_BUSY ||
            !status_of(repairs, image, replica, &status))
            continue;
        enum cluster_repair_step before = replica->repair.step;
        replica_check(repairs, replica, &status);
        if (replica->repair.step != before)
            cluster_fetcher_touch(repairs->options.fetcher, replica);
    }
    check_later(core, &repairs->task);
}

static void on_damage(void *arg)
{
    struct cluster_repairs *repairs = arg;
    core_task_post(repairs->options.home->core, &repairs->task);
}

struct cluster_repairs *cluster_repairs_new(const struct cluster_repairs_options *options)
{
    struct cluster_repairs *repairs = calloc(1, sizeof(*repairs));
    if (!repairs)
        return NULL;
    repairs->options = *options;
    repairs->marks = cluster_replicas_marks(options->home->replicas);
    repairs->marks->on_damage = on_damage;
    repairs->marks->damage_arg = repairs;
    core_timer_init(&repairs->timer, timer_run);
    core_task_init(&repairs->task, check_later);
    on_damage(repairs);
    return repairs;
}

void cluster_repairs_free(struct cluster_repairs *repairs)
{
    if (!repairs)
        return;
    repairs->marks->on_damage = NULL;
    core_timer_cancel(repairs->options.home->core, &repairs->timer);
    core_task_cancel(&repairs->task);
    free(repairs);
}
