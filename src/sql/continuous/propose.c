// Writes a definition to the cluster's topic __queries, unless another node has written one first.
// SPDX-License-Identifier: Apache-2.0
//
// All nodes write with the same transactional id, so a claim aborts what another node has begun. A
// node appends its record, reads all that precedes it, and commits only if that contains no
// definition that it has not applied. The outcome is then taken from the topic, not from the
// coordinator's response, which may be lost.
#include <inttypes.h>

#include "cluster/create.h"
#include "sql/continuous/change.h"
#include "sql/continuous/shared.h"

#define TIMEOUT_NS     UINT64_C(30000000000)
#define BACKOFF_NS_MAX UINT64_C(400000000)

#define SHARED_OF(pointer, member) CONTAINER_OF(pointer, struct continuous_shared, proposal.member)

/* A node that has been cut off must still find the tombstones, so they are kept for ten years. */
#define TOMBSTONE_MS INT64_C(315360000000)
static const char *const settings[][2] = {{"cleanup.policy", "compact"},
                                          {"delete.retention.ms", "315360000000"},
                                          {"segment.bytes", "16777216"},
                                          {"max.message.bytes", "8388608"},
                                          {"compression.type", "producer"},
                                          {"unclean.leader.election.enable", "false"},
                                          {"message.timestamp.type", "LogAppendTime"}};
_Static_assert(COUNT_OF(settings) <= CONTINUOUS_CHANGE_SETTINGS_MAX, "a change has room for them");

static void finish(struct continuous_shared *shared, enum err err)
{
    build_deinit(&shared->proposal.build);
    continuous_settle_stored(shared->continuous->change, err);
}

static bool is_over(const struct continuous_shared *shared)
{
    return shared->continuous->is_stopping ||
           core_now_ns(shared->continuous->core) >= shared->proposal.deadline_ns;
}

/* The delay is random, so that two nodes do not keep fencing each other. */
static void retry(struct continuous_shared *shared, enum err err)
{
    struct core *core = shared->continuous->core;
    if (continuous_shared_first(shared) != INT64_MAX)
        finish(shared, ERR_CONCURRENT);
    else if (is_over(shared) || err == ERR_ACCESS || err == ERR_TOO_LARGE || err == ERR_INVALID)
        finish(shared, err == ERR_CONCURRENT ? ERR_BUSY : err);
    else
        core_timer_set(core, &shared->proposal.timer,
                       core_now_ns(core) + core_random(core) % BACKOFF_NS_MAX);
}

static void abort_done(struct continuous_transaction *transaction, enum err err)
{
    struct continuous_shared *shared = SHARED_OF(transaction, transaction);
    retry(shared, shared->proposal.err);
}

static void abort_and_retry(struct continuous_shared *shared, enum err err)
{
    shared->proposal.err = err;
    continuous_transaction_end(&shared->proposal.transaction, false, abort_done);
}

static void wait_for_tracker(struct continuous_shared *shared)
{
    shared->proposal.is_waiting = true;
    continuous_shared_hurry(shared);
    continuous_propose_resume(shared);
}

/* After an error the transaction may still be open. A claim ends it one way or the other. */
static void reclaim_done(struct continuous_transaction *transaction, enum err err)
{
    wait_for_tracker(SHARED_OF(transaction, transaction));
}

static void commit_done(struct continuous_transaction *transaction, enum err err)
{
    if (err && err != ERR_FENCED)
        continuous_transaction_claim(transaction, transaction->continuous, transaction->request.id,
                                     reclaim_done);
    else
        wait_for_tracker(SHARED_OF(transaction, transaction));
}

void continuous_propose_resume(struct continuous_shared *shared)
{
    struct continuous_proposal *proposal = &shared->proposal;
    bool has_arrived = shared->tracker.offset >= proposal->offset + proposal->is_decided;
    if (!proposal->is_waiting || (!has_arrived && !is_over(shared)))
        return;
    int64_t first = continuous_shared_first(shared);
    proposal->is_waiting = false;
    if (!proposal->is_decided && has_arrived && first == INT64_MAX) {
        proposal->is_decided = true;
        continuous_transaction_end(&proposal->transaction, true, commit_done);
    } else if (!proposal->is_decided) {
        abort_and_retry(shared, ERR_BUSY);
    } else if (first == proposal->offset) {
        shared->continuous->change->query->offset = first;
        continuous_shared_skip(shared);
        finish(shared, ERR_OK);
    } else if (has_arrived) {
        retry(shared, ERR_BUSY);
    } else {
        diag_set(&shared->continuous->change->diag,
                 "the cluster has not confirmed it in time. It may still take effect");
        finish(shared, ERR_TIMEOUT);
    }
}

static void append_done(struct broker_call *call)
{
    struct continuous_shared *shared = SHARED_OF(call, append.local.call);
    continuous_transaction_release(&shared->proposal.append);
    shared->proposal.offset = shared->proposal.append.local.base_offset;
    if (call->err)
        abort_and_retry(shared, call->err);
    else
        wait_for_tracker(shared);
}

static void add_done(struct continuous_transaction *transaction, enum err err)
{
    struct continuous_shared *shared = SHARED_OF(transaction, transaction);
    struct continuous_proposal *proposal = &shared->proposal;
    const struct broker_topic *topic = continuous_shared_topic(shared);
    /* Offsets can be compared only once the tracker has begun with this topic. */
    if (err || !topic || !uuid_equal(&topic->id, &shared->topic_id)) {
        abort_and_retry(shared, err ? err : ERR_AGAIN);
        return;
    }
    proposal->build.header.attributes = BATCH_TRANSACTIONAL;
    proposal->build.header.producer_id = transaction->request.producer_id;
    proposal->build.header.producer_epoch = transaction->request.epoch;
    proposal->build.header.base_sequence = 0;
    proposal->append.local.call.done = append_done;
    continuous_transaction_append(transaction, topic, 0, &proposal->build, &proposal->append);
}

static void claim_done(struct continuous_transaction *transaction, enum err err)
{
    struct continuous_shared *shared = SHARED_OF(transaction, transaction);
    shared->proposal.place = (struct transaction_place){.topic = SLICE_LITERAL(CONTINUOUS_TOPIC)};
    if (err)
        retry(shared, err);
    else
        continuous_transaction_add(transaction, &shared->proposal.place, 1, add_done);
}

static void create_done(struct broker_call *call)
{
    struct continuous_shared *shared = SHARED_OF(call, create.call);
    if (call->err == ERR_INVALID)
        shared->continuous->change->diag = call->diag;
    retry(shared, call->err ? call->err : ERR_AGAIN);
}

static void attempt(struct core *core, struct core_timer *timer)
{
    struct continuous_shared *shared = SHARED_OF(timer, timer);
    struct continuous_proposal *proposal = &shared->proposal;
    struct broker_setting_pair *pairs = shared->continuous->change->settings;
    const struct broker_topic *topic = continuous_shared_topic(shared);
    proposal->is_decided = false;
    /* A client may have created the topic, and then retention would delete the definitions. */
    if (topic && (strcmp(topic->config->cleanup_policy, "compact") != 0 ||
                  topic->config->delete_retention_ms < TOMBSTONE_MS)) {
        diag_set(&shared->continuous->change->diag,
                 "the topic " CONTINUOUS_TOPIC " must have cleanup.policy=compact and "
                 "delete.retention.ms=%" PRId64 ". If a client has created it, delete it",
                 TOMBSTONE_MS);
        finish(shared, ERR_INVALID);
        return;
    }
    if (topic) {
        continuous_transaction_claim(&proposal->transaction, shared->continuous,
                                     SLICE_LITERAL(CONTINUOUS_TOPIC), claim_done);
        return;
    }
    for (size_t i = 0; i < COUNT_OF(settings); i++)
        pairs[i] =
            (struct broker_setting_pair){slice_text(settings[i][0]), slice_text(settings[i][1])};
    proposal->create =
        (struct broker_topic_create){.call.done = create_done,
                                     .scope = BROKER_SCOPE_CLUSTER,
                                     .name = SLICE_LITERAL(CONTINUOUS_TOPIC),
                                     .partition_count = 1,
                                     .replication_factor = CLUSTER_CREATE_ON_QUERY_NODES,
                                     .settings = pairs,
                                     .setting_count = COUNT_OF(settings),
                                     .internal = true};
    broker_topic_create(core, &proposal->create);
}

void continuous_propose(struct continuous_shared *shared, const struct build_record *record)
{
    struct continuous_proposal *proposal = &shared->proposal;
    struct core *core = shared->continuous->core;
    proposal->deadline_ns = core_now_ns(core) + TIMEOUT_NS;
    core_timer_init(&proposal->timer, attempt);
    build_init(&proposal->build, STATELOG_BATCH_SIZE_MAX);
    enum err err = build_add(&proposal->build, record);
    if (err)
        finish(shared, err);
    else
        attempt(core, &proposal->timer);
}
