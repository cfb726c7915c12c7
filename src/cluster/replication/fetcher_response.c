// Applies Fetch responses: appends records unchanged, and truncates replicas that have diverged.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "cluster/replication/fetcher_state.h"
#include "cluster/replication/reserve.h"
#include "cluster/replication/tails.h"
#include "cluster/replication/throttle.h"
#include "lib/base/backoff.h"
#include "lib/base/units.h"

#define REFUSED_MS 16    /* initial backoff; doubles with each error */
#define COPY_MS    50    /* within this time, a few diverging records are usually copied */
#define BUCKET_MS  50    /* interval for polling a request to the bucket */
#define TIERED_MS  30000 /* retry interval for records that are in tiered storage */

static void replica_wait(struct cluster_replica *replica, struct cluster_fetch_session *session,
                         enum err err)
{
    replica->err = err;
    replica->retry_ns =
        core_now_ns(session->all->options.home->core) + FETCHER_RETRY_MS * NS_PER_MS;
}

/* A new leader may learn of its election slightly later than this node, so the first waits are
 * short. */
static void replica_refused(struct cluster_replica *replica, struct cluster_fetch_session *session)
{
    uint64_t wait_ms = backoff_delay(REFUSED_MS, FETCHER_RETRY_MS, replica->refusals);
    replica->err = ERR_AGAIN;
    replica->retry_ns = core_now_ns(session->all->options.home->core) + wait_ms * NS_PER_MS;
    replica->refusals++;
}

/* The append queue drains with the next commit. A follower that always waited for long would never
 * catch up with a busy leader, so the waits grow only while it appends nothing. */
static void replica_queue_wait(struct cluster_replica *replica,
                               struct cluster_fetch_session *session, bool has_appended)
{
    if (has_appended)
        replica->refusals = 0;
    replica_refused(replica, session);
    replica->err = ERR_BUSY;
}

/* Formats the partition's name for log messages, such as "orders-0". */
static void name_fill(const struct cluster_fetch_session *session,
                      const struct cluster_replica *replica, struct diag *out)
{
    const struct cluster_image *image = session->all->options.home->image;
    struct slice name = SLICE_LITERAL("a deleted topic");
    if (image)
        (void)!cluster_image_topic_name(image, &replica->key.topic, &name);
    diag_set(out, "%.*s-%d%s", (int)name.size, (const char *)name.data,
             cluster_replicas_index(replica),
             cluster_replicas_is_side(replica) ? " (side log)" : "");
}

/* --- appends and truncations ------------------------------------------------------------------ */

static void step_begin(struct cluster_fetch_session *session, struct cluster_replica *replica)
{
    CHECK(!replica->isr); /* invariant 9: a follower does not write to a log that is served */
    session->in_flight++;
    replica->in_flight++;
    replica->fetch_session = session;
}

/* Wakes the fetch session for the replica's new leader, which was waiting for this I/O to
 * finish. */
static void other_wake(struct cluster_fetch_session *session, int32_t leader)
{
    for (struct cluster_fetch_session *each = session->all->first; each; each = each->next)
        if (each->leader == leader && cluster_fetcher_is_free(each))
            cluster_fetcher_schedule(each, 0);
}

/* Ends an append or a truncation. The replica's fetch session may have been freed in the
 * meantime. */
static void step_end(struct cluster_replica *replica, enum err err)
{
    struct cluster_fetch_session *session = replica->fetch_session;
    CHECK(replica->in_flight > 0 && !replica->isr); /* invariant 9: the owner has not changed */
    if (--replica->in_flight == 0)
        replica->fetch_session = NULL;
    if (err && session)
        replica_wait(replica, session, err);
    if (session) {
        session->in_flight--;
        if (cluster_fetcher_is_free(session))
            cluster_fetcher_schedule(session, 0);
        if (replica->in_flight == 0 && replica->leader != session->leader)
            other_wake(session, replica->leader);
    }
    cluster_replicas_rest(replica);
}

struct append {
    struct store_append append;
    struct cluster_replica *replica;
    uint32_t size;
};

static void append_done(struct store_append *append)
{
    struct append *step = CONTAINER_OF(append, struct append, append);
    struct cluster_replica *replica = step->replica;
    enum err err = append->result == ERR_DUPLICATE ? ERR_OK : append->result;
    if (replica->fetch_session)
        replica->fetch_session->unsynced_bytes -= step->size;
    free(step);
    step_end(replica, err);
}

static void step_done(void *arg, enum err err)
{
    step_end(arg, err);
}

/* Whether the leader lacks committed records of a stream from this offset on. It has then lost its
 * disk or won an unclean election, and this replica keeps its records and stays out of the ISR. */
static bool leader_lacks(struct cluster_fetch_session *session, struct cluster_replica *replica,
                         int64_t offset)
{
    struct diag name;
    if (!replica->partner || offset >= replica->mark.high_watermark)
        return false;
    name_fill(session, replica, &name);
    if (replica->refusal != KAFKA_OFFSET_OUT_OF_RANGE)
        log_error(core_logger(session->all->options.home->core), "cluster",
                  "broker %d leads %s but lacks its committed records from offset %lld on, so this "
                  "replica keeps them and does not follow: stop that broker and elect this one",
                  session->leader, name.text, (long long)offset);
    replica->refusal = KAFKA_OFFSET_OUT_OF_RANGE;
    replica_wait(replica, session, ERR_CORRUPT);
    return true;
}

static void truncate_to(struct cluster_fetch_session *session, struct cluster_replica *replica,
                        int64_t offset)
{
    struct diag name;
    name_fill(session, replica, &name);
    log_info(core_logger(session->all->options.home->core), "cluster",
             "truncating the replica of %s from offset %lld to %lld, where it diverges from the "
             "leader's log",
             name.text, (long long)store_log_end(replica->log), (long long)offset);
    step_begin(session, replica);
    cluster_replicas_truncate(replica, offset, false, step_done);
}

static void restart(struct cluster_fetch_session *session, struct cluster_replica *replica,
                    int64_t offset)
{
    step_begin(session, replica);
    cluster_replicas_truncate(replica, offset, true, step_done);
}

/* The leader's log begins inside this batch. The empty replica moves back to the batch's base
 * offset, fetches the batch again, and then adopts the leader's log start. */
static void restart_inside(struct cluster_fetch_session *session, struct cluster_replica *replica,
                           int64_t base)
{
    struct fetch_partition *part = cluster_fetcher_part_due(session, &replica->key);
    part->inside.base = base;
    part->inside.start = store_log_end(replica->log);
    part->inside.epoch = replica->leader_epoch;
    restart(session, replica, base);
}

/* An empty log still has the epoch of its last deleted record. A leader that lacks this epoch would
 * report the divergence for ever, so the log forgets it. */
static void diverge_empty(struct cluster_fetch_session *session, struct cluster_replica *replica,
                          int64_t leader_end)
{
    int64_t end = store_log_end(replica->log);
    struct diag name;
    if (leader_lacks(session, replica, MIN(end, leader_end)))
        return;
    name_fill(session, replica, &name);
    log_info(core_logger(session->all->options.home->core), "cluster",
             "restarting the empty replica of %s at offset %lld, because its deleted records "
             "diverge from the leader's log",
             name.text, (long long)end);
    restart(session, replica, end);
}

/* The logs diverge after the last batch of the newest common epoch (KIP-101, KIP-595). */
static void diverge(struct cluster_fetch_session *session, struct cluster_replica *replica,
                    const struct kafka_fetch_response_epoch_end_offset *leader)
{
    struct diag name;
    int32_t epoch;
    int64_t end = store_log_start(replica->log);
    if (end == store_log_end(replica->log)) {
        diverge_empty(session, replica, leader->end_offset);
        return;
    }
    if (store_log_epoch_end(replica->log, leader->epoch, &epoch, &end))
        end = MIN(end, leader->end_offset);
    end = MAX(end, store_log_start(replica->log));
    if (end >= store_log_end(replica->log)) {
        /* no progress: the response is inconsistent */
        replica_wait(replica, session, ERR_CORRUPT);
        return;
    }
    if (leader_lacks(session, replica, end))
        return;
    name_fill(session, replica, &name);
    if (cluster_tails_secure(session->all->options.home, replica, end, &name))
        truncate_to(session, replica, end);
    else if (replica->tail_err)
        replica_wait(replica, session, replica->tail_err);
    else /* the leader reports the divergence again */
        replica->retry_ns = core_now_ns(session->all->options.home->core) + COPY_MS * NS_PER_MS;
}

/* Returns ERR_AGAIN if the replica must be truncated first; the batch is then fetched again. */
static enum err batch_append(struct cluster_fetch_session *session, struct cluster_replica *replica,
                             struct buf_range range, const struct batch_header *header)
{
    int64_t end = store_log_end(replica->log);
    if (batch_last_offset(header) < end)
        return ERR_OK; /* already in the log */
    if (header->base_offset < end) {
        if (replica->in_flight > 0)
            return ERR_AGAIN;
        if (store_log_start(replica->log) == end)
            restart_inside(session, replica, header->base_offset);
        else
            truncate_to(session, replica, header->base_offset);
        return ERR_AGAIN;
    }
    struct append *step = calloc(1, sizeof(*step));
    if (!step)
        return ERR_NO_MEMORY;
    step->replica = replica;
    step->size = header->size;
    step->append =
        (struct store_append){.batch = range,
                              .header = *header,
                              .may_use_reserve = cluster_reserve_may_copy(replica, header),
                              .done = append_done};
    step_begin(session, replica);
    enum err err = store_log_append_at(replica->log, &step->append);
    if (err) {
        free(step);
        session->in_flight--;
        if (--replica->in_flight == 0)
            replica->fetch_session = NULL;
        return err;
    }
    session->unsynced_bytes += header->size;
    return ERR_OK;
}

/* Appends whole batches; a partial batch at the end is fetched again. */
static enum err records_append(struct cluster_fetch_session *session,
                               struct cluster_replica *replica, struct slice records)
{
    enum err err = ERR_OK;
    size_t at = 0;
    while (!err && records.size - at >= BATCH_HEADER_SIZE) {
        struct slice rest = slice_make(records.data + at, records.size - at);
        struct batch_header header;
        err = batch_header_read(rest, &header);
        if (!err && header.size > rest.size)
            break;
        if (!err)
            err = batch_check(rest, &header);
        if (!err && header.leader_epoch > replica->leader_epoch)
            break; /* from a leader epoch that the metadata does not have yet */
        if (err)
            break;
        struct slice batch = slice_make(rest.data, header.size);
        err =
            batch_append(session, replica, cluster_channel_range(session->channel, batch), &header);
        at += header.size;
    }
    return err == ERR_AGAIN ? ERR_OK : err;
}

/* --- responses -------------------------------------------------------------------------------- */

/* Moves the replica's log start to the leader's. */
static void start_take(struct cluster_fetch_session *session, struct cluster_replica *replica,
                       int64_t start)
{
    if (start <= store_log_start(replica->log) || start > store_log_durable(replica->log))
        return;
    step_begin(session, replica);
    store_log_start_set(replica->log, start, step_done, replica);
}

/* A replica that is empty or ends before the leader's log start offset restarts there. Any other
 * keeps its records: the leader's log is shorter, and a later Fetch reports where they diverge. */
static void start_found(struct cluster_fetch_session *session, struct cluster_replica *replica,
                        int64_t start)
{
    struct diag name;
    replica->is_out_of_range = false;
    if (start <= store_log_end(replica->log) &&
        store_log_start(replica->log) < store_log_end(replica->log)) {
        start_take(session, replica, start);
        replica_wait(replica, session, ERR_AGAIN);
        return;
    }
    if (leader_lacks(session, replica, start))
        return;
    name_fill(session, replica, &name);
    log_info(core_logger(session->all->options.home->core), "cluster",
             "restarting the replica of %s at offset %lld, the start of the leader's log",
             name.text, (long long)start);
    restart(session, replica, start);
}

/* The replica drops its records and continues after the last record that its leader has copied. The
 * other replicas of the session are fetched while it waits for the bucket. */
static void copy_found(struct cluster_fetch_session *session, struct cluster_replica *replica,
                       const struct kafka_list_offsets_response_partition *last)
{
    struct core *core = session->all->options.home->core;
    const struct store_remote_range range = {replica->leader_start, last->offset + 1,
                                             last->leader_epoch};
    struct diag name;
    bool is_ahead = range.end > MAX(store_log_end(replica->log), range.start);
    enum err err = is_ahead ? store_remote_prepare(replica->log, &range) : ERR_BUSY;
    replica->is_out_of_range = err == ERR_AGAIN;
    if (err) {
        replica_wait(replica, session, err);
        if (err == ERR_AGAIN)
            replica->retry_ns = core_now_ns(core) + BUCKET_MS * NS_PER_MS;
        return;
    }
    name_fill(session, replica, &name);
    log_info(core_logger(core), "cluster",
             "restarting the replica of %s after the records that are in the bucket", name.text);
    step_begin(session, replica);
    cluster_replicas_resume(replica, step_done);
}

/* The log start of a partition takes a ListOffsets request. That of a side log is in the
 * response. */
static void range_missed(struct cluster_fetch_session *session, struct cluster_replica *replica,
                         int64_t start)
{
    if (!cluster_replicas_is_side(replica))
        replica->is_out_of_range = true;
    else if (start >= 0 && replica->in_flight == 0)
        start_found(session, replica, start);
    else
        replica_refused(replica, session);
}

/* Decides whether the next records can be fetched before these are durable. */
static void ahead_update(struct cluster_fetch_session *session, struct cluster_replica *replica,
                         int64_t offset_before)
{
    int64_t end = store_log_end(replica->log);
    if (end <= offset_before || end >= replica->leader_end)
        return;
    replica->ahead_epoch = replica->leader_epoch;
    session->is_ahead = true;
}

/* Returns the reason why a retry cannot resolve the error, or NULL if it might. */
static const char *permanent_reason(int16_t code)
{
    switch (code) {
    case KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE:
        return "the records that this node lacks are in tiered storage, which it cannot read; "
               "give it the leader's bucket, or reassign the replica";
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
        return "this node is not authorized; allow it ClusterAction on the cluster";
    case KAFKA_UNSUPPORTED_VERSION:
        return "the leader cannot send the records in this version of Fetch";
    default:
        return NULL;
    }
}

static void refusal_take(struct cluster_fetch_session *session, struct cluster_replica *replica,
                         int16_t code)
{
    struct core *core = session->all->options.home->core;
    const char *reason = permanent_reason(code);
    struct diag name;
    name_fill(session, replica, &name);
    if (reason && code != replica->refusal)
        log_error(core_logger(core), "cluster", "cannot replicate %s from broker %d (error %d): %s",
                  name.text, session->leader, code, reason);
    else if (!replica->err)
        log_info(core_logger(core), "cluster",
                 "replication of %s is delayed: broker %d returned error %d%s", name.text,
                 session->leader, code,
                 code == KAFKA_NOT_LEADER_OR_FOLLOWER ? ", because it is not the leader" : "");
    replica->refusal = code;
    replica_refused(replica, session);
    if (code == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE) {
        replica->err = ERR_UNSUPPORTED;
        replica->retry_ns = core_now_ns(core) + TIERED_MS * NS_PER_MS;
    }
}

static void probe_take(struct cluster_fetch_session *session, struct cluster_replica *replica,
                       const struct kafka_fetch_response_partition *partition)
{
    int16_t code = partition->error_code;
    struct diag name;
    if (code == KAFKA_NONE) {
        replica->leader_end = partition->high_watermark;
        if (cluster_repairs_probed(replica, partition->records.bytes, partition->high_watermark))
            return;
        code = KAFKA_CORRUPT_MESSAGE;
    }
    bool is_damaged = code == KAFKA_CORRUPT_MESSAGE || code == KAFKA_KAFKA_STORAGE_ERROR;
    if (!is_damaged && code != KAFKA_OFFSET_OUT_OF_RANGE && !permanent_reason(code)) {
        refusal_take(session, replica, code);
        return;
    }
    name_fill(session, replica, &name);
    log_warn(core_logger(session->all->options.home->core), "cluster",
             "cannot repair the %s replica of %s now: broker %d cannot supply offset %lld "
             "(error %d)",
             replica->repair.must_rebuild ? "outdated" : "damaged", name.text, session->leader,
             (long long)replica->repair.offset, code);
    cluster_repairs_give_up(replica, is_damaged);
}

/* Whether the leader's records may continue this log (invariant 32). If not, they come again. */
static bool purges_allow(struct cluster_fetch_session *session, struct cluster_replica *replica,
                         const struct kafka_fetch_response_partition *partition)
{
    struct cluster_purged purged = {partition->purged_end, partition->purged_version};
    enum cluster_purges_verdict verdict = cluster_purges_admit(replica, purged);
    struct diag name;
    if (verdict == CLUSTER_PURGES_INHERIT) {
        step_begin(session, replica);
        cluster_purges_inherit(replica, purged.end, step_done);
    }
    if (verdict != CLUSTER_PURGES_REBUILD) {
        replica->repair.must_rebuild = false;
        return verdict == CLUSTER_PURGES_APPEND;
    }
    name_fill(session, replica, &name);
    if (!replica->repair.must_rebuild)
        log_warn(
            core_logger(session->all->options.home->core), "cluster",
            "the replica of %s must be rebuilt: it ends at offset %lld, and broker %d may have "
            "removed tombstones or transaction markers below offset %lld",
            name.text, (long long)store_log_end(replica->log), session->leader,
            (long long)purged.end);
    cluster_repairs_rebuild(replica);
    start_take(session, replica, partition->log_start_offset); /* the probe begins there */
    replica_wait(replica, session, ERR_AGAIN);
    return false;
}

static void records_take(struct cluster_fetch_session *session, struct cluster_replica *replica,
                         const struct fetch_partition *part,
                         const struct kafka_fetch_response_partition *partition)
{
    enum err err = ERR_OK, before = replica->err;
    struct diag name;
    replica->err = ERR_OK;
    if (replica->follower_throttle && part->end < partition->high_watermark)
        cluster_throttle_charge(replica->follower_throttle,
                                core_now_ns(session->all->options.home->core),
                                partition->records.bytes.size);
    if (partition->records.bytes.size > 0)
        err = records_append(session, replica, partition->records.bytes);
    cluster_marks_high_raise(replica, MIN(partition->high_watermark, store_log_end(replica->log)));
    start_take(session, replica, partition->log_start_offset); /* even on a full disk */
    if (!err) {
        ahead_update(session, replica, part->end);
        return;
    }
    if (err == ERR_BUSY)
        replica_queue_wait(replica, session, store_log_end(replica->log) > part->end);
    else
        replica_wait(replica, session, err);
    if (err == before)
        return;
    name_fill(session, replica, &name);
    log_warn(core_logger(session->all->options.home->core), "cluster",
             "cannot append to the replica of %s at offset %lld: %s", name.text,
             (long long)part->end, err_text(err));
}

/* Whether the replica is unchanged since the request was sent to the leader. */
static bool is_current(const struct cluster_fetch_session *session,
                       const struct fetch_partition *part, const struct cluster_replica *replica)
{
    if (!part->is_in_session || !cluster_fetcher_owns(session, replica) || replica->isr ||
        part->sent.current_leader_epoch != replica->leader_epoch)
        return false;
    if (part->purpose == FETCH_PROBE)
        return replica->repair.step == CLUSTER_REPAIR_PROBE &&
               replica->repair.offset == part->sent.fetch_offset;
    return replica->repair.step == CLUSTER_REPAIR_NONE && store_log_end(replica->log) == part->end;
}

static void confirmed_set(struct cluster_replica *replica, int32_t epoch)
{
    if (replica->partner || replica->confirmed_epoch == epoch)
        return;
    replica->confirmed_epoch = epoch;
    cluster_replicas_stream_changed(replica);
}

/* A response omits a partition of the request if the leader has no objection and no news. */
static void requested_confirm(struct cluster_fetch_session *session)
{
    for (size_t i = 0; session->is_urgent && i < session->fetch.topics_count; i++) {
        const struct fetch_partition *part =
            CONTAINER_OF(session->fetch.topics[i].partitions, struct fetch_partition, sent);
        struct cluster_replica *replica =
            cluster_replicas_find(session->all->options.home->replicas, &part->key);
        if (replica && part->purpose == FETCH_REPLICATE && is_current(session, part, replica))
            confirmed_set(replica, replica->leader_epoch);
    }
}

/* The replicas no longer learn what is committed, so their consumers must ask the leader. */
static void all_unconfirm(struct cluster_fetch_session *session)
{
    const struct fetch_partition *part;
    size_t position = 0;
    while ((part = map_next(&session->parts, &position))) {
        struct cluster_replica *replica =
            cluster_replicas_find(session->all->options.home->replicas, &part->key);
        if (cluster_fetcher_owns(session, replica))
            confirmed_set(replica, -1);
    }
}

static void partition_take(struct cluster_fetch_session *session, struct fetch_partition *part,
                           const struct kafka_fetch_response_partition *partition)
{
    struct cluster_replica *replica =
        cluster_replicas_find(session->all->options.home->replicas, &part->key);
    if (replica)
        replica->ahead_epoch = -1;
    part->is_outdated = !replica || !is_current(session, part, replica);
    if (part->is_outdated)
        return;
    bool is_accepted = part->purpose == FETCH_REPLICATE && partition->error_code == KAFKA_NONE &&
                       partition->diverging_epoch.epoch < 0;
    confirmed_set(replica, is_accepted ? replica->leader_epoch : -1);
    if (partition->read_round != 0)
        replica->round = partition->read_round;
    if (part->purpose == FETCH_PROBE) {
        probe_take(session, replica, partition);
        return;
    }
    replica->is_behind_disk = partition->error_code == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE &&
                              replica->config.remote && partition->log_start_offset >= 0;
    replica->is_out_of_range = replica->is_behind_disk;
    if (replica->is_behind_disk) {
        replica->leader_start = partition->log_start_offset;
        return;
    }
    if (partition->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        memset(&part->inside, 0, sizeof(part->inside));
        range_missed(session, replica, partition->log_start_offset);
        return;
    }
    if (partition->error_code != KAFKA_NONE) {
        refusal_take(session, replica, partition->error_code);
        return;
    }
    if (part->purpose == FETCH_REPLICATE && partition->diverging_epoch.epoch >= 0) {
        replica->err = ERR_OK;
        /* The high watermark is not valid for this log yet, and the session would not repeat it. */
        part->is_outdated = true;
        if (replica->in_flight == 0)
            diverge(session, replica, &partition->diverging_epoch);
        return;
    }
    /* Within a session the leader omits a partition for which it has nothing new. */
    bool was_caught_up =
        session->session_epoch > 0 && replica->leader_end >= 0 && replica->leader_end <= part->end;
    if (was_caught_up || partition->high_watermark <= part->end)
        replica->caught_up_ns = core_now_ns(session->all->options.home->core);
    if (replica->err != ERR_BUSY)
        replica->refusals = 0;
    replica->refusal = KAFKA_NONE;
    replica->leader_end = partition->high_watermark;
    if (part->purpose == FETCH_LOG_START) {
        start_take(session, replica, partition->log_start_offset);
        replica_wait(replica, session, ERR_DISK_FULL);
        return;
    }
    part->is_outdated =
        partition->records.bytes.size > 0 && !purges_allow(session, replica, partition);
    if (part->is_outdated)
        return;
    records_take(session, replica, part, partition);
    part->is_outdated = partition->log_start_offset > store_log_durable(replica->log);
}

static void round_end(struct cluster_fetch_session *session, uint64_t wait_ms)
{
    session->is_busy = false;
    if (cluster_fetcher_is_free(session))
        cluster_fetcher_schedule(session, wait_ms);
}

/* The leader has lost or evicted the session, which is not a failure. */
static bool is_session_lost(const struct cluster_fetch_session *session,
                            const struct kafka_fetch_response *response)
{
    return response && session->session_epoch > 0 &&
           (response->error_code == KAFKA_FETCH_SESSION_ID_NOT_FOUND ||
            response->error_code == KAFKA_INVALID_FETCH_SESSION_EPOCH ||
            response->error_code == KAFKA_FETCH_SESSION_TOPIC_ID_ERROR);
}

void cluster_fetcher_fetched(void *arg, const void *message, const char *why)
{
    struct cluster_fetch_session *session = arg;
    const struct kafka_fetch_response *response = message;
    struct logger *logger = core_logger(session->all->options.home->core);
    session->is_ahead = false;
    if (is_session_lost(session, response) || (!response && session->is_overdue)) {
        cluster_fetcher_session_end(session);
        round_end(session, 0);
        return;
    }
    if (!response || response->error_code != KAFKA_NONE) {
        cluster_fetcher_session_end(session);
        all_unconfirm(session);
        if (!session->is_failing && response)
            log_warn(logger, "cluster", "cannot fetch from broker %d: it returned error %d",
                     session->leader, response->error_code);
        else if (!session->is_failing)
            log_warn(logger, "cluster", "cannot fetch from broker %d: %s", session->leader, why);
        session->is_failing = true;
        round_end(session, FETCHER_RETRY_MS);
        return;
    }
    if (session->is_failing)
        log_info(logger, "cluster", "resumed fetching from broker %d", session->leader);
    session->is_failing = false;
    requested_confirm(session);
    for (size_t i = 0; i < response->responses_count; i++) {
        const struct kafka_fetch_response_topic *topic = &response->responses[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            struct store_log_key key = {topic->topic_id,
                                        (uint32_t)topic->partitions[j].partition_index};
            struct fetch_partition *part = cluster_fetcher_part_due(session, &key);
            if (part)
                partition_take(session, part, &topic->partitions[j]);
        }
    }
    session->session_id = response->session_id;
    if (response->session_id == 0)
        cluster_fetcher_session_end(session);
    else
        session->session_epoch = session->session_epoch % INT32_MAX + 1;
    round_end(session, 0);
}

/* --- offset out of range ---------------------------------------------------------------------- */

void cluster_fetcher_listed(void *arg, const void *message, const char *why)
{
    struct cluster_fetch_session *session = arg;
    const struct kafka_list_offsets_response *response = message;
    struct cluster_replica *replica =
        cluster_replicas_find(session->all->options.home->replicas, &session->lost);
    bool is_fine = response && response->topics_count == 1 &&
                   response->topics[0].partitions_count == 1 &&
                   response->topics[0].partitions[0].error_code == KAFKA_NONE;
    bool is_wanted = is_fine && cluster_fetcher_owns(session, replica) && !replica->isr &&
                     replica->repair.step == CLUSTER_REPAIR_NONE;
    if (is_wanted && replica->is_behind_disk && replica->in_flight == 0 && !replica->is_read)
        copy_found(session, replica, &response->topics[0].partitions[0]);
    else if (is_wanted && !replica->is_behind_disk)
        start_found(session, replica, response->topics[0].partitions[0].offset);
    else if (!response)
        log_info(core_logger(session->all->options.home->core), "cluster",
                 "cannot get the log start offset from broker %d: %s", session->leader, why);
    round_end(session, is_fine ? 0 : FETCHER_RETRY_MS);
}
