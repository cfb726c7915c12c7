// Writes an entry only if it still has the version that the caller has read.
// SPDX-License-Identifier: Apache-2.0
//
// A write that has lost must not reach the log. Readers cannot be trusted to ignore it, because
// nodes of release f0a057f6 apply every record, and compaction would keep it in place of the
// winner. The leader cannot evaluate a condition either, since it may be such a node. But every
// leader writes only the first batch with a given producer id and sequence number, and answers any
// other with the offset of the first.
//
// Each conditional write therefore also sets the entry condition/last, the mark, and derives its
// producer id from the offset of the previous mark. Writers that have read the same conditional
// writes use the same id, so the log takes one of them. The mark names its writer. The others read
// it, check their condition again, and try the next id. The mark is never deleted, so all nodes
// find the same last one, however much has been compacted. An id from the entry's own version would
// fail there: a deleted entry has no version on which all nodes agree.
//
// A leader forgets an unused producer id after a day. An attempt therefore first reads the topic to
// its end, so that its id is not an old one. A batch with an unknown outcome is sent again under
// the same id until a mark follows, which writes it at most once.
//
// A node makes one conditional write at a time. Without a cluster, that alone orders them.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/registry/state.h"
#include "broker/state.h"
#include "cluster/appends.h"
#include "lib/base/units.h"

#define MARK_KEY "condition/last"
/* Controllers allocate producer ids from 0 upwards. */
#define PRODUCER_FIRST (INT64_C(1) << 62)
#define RETRY_NS       (50 * NS_PER_MS)

enum outcome {
    OUTCOME_NONE, /* no batch can have been written */
    OUTCOME_OPEN,
    OUTCOME_WON,
    OUTCOME_UNKNOWN, /* the mark that would tell is lost */
};

struct condition {
    struct list node;
    struct broker_registry *registry;
    struct broker_registry_call *call;
    uint64_t deadline_ns;
    struct core_timer timer;
    struct broker_registry_call step;
    struct slice key; /* the entry that must still have the version */
    int64_t version;
    struct broker_registry_change change;
    char mark[32];
    enum outcome outcome;
    int64_t producer_id;
    int64_t taken_offset; /* where the leader has a batch with that id, or -1 */
    bool is_first_try;    /* with that id */
    struct buf_range batch;
    struct broker_append local;
    struct cluster_append remote;
    uint8_t bytes[];
};

static struct condition *first_of(struct broker_registry *registry)
{
    struct list *node = list_first(&registry->conditions);
    return node ? LIST_ENTRY(node, struct condition, node) : NULL;
}

static void attempt_in(struct condition *condition, uint64_t delay_ns)
{
    struct core *core = condition->registry->core;
    broker_hold(core); /* so that the caller gets a result at shutdown */
    core_timer_set(core, &condition->timer, core_now_ns(core) + delay_ns);
}

static void condition_free(struct condition *condition)
{
    list_remove(&condition->node);
    core_timer_cancel(condition->registry->core, &condition->timer);
    buf_unref(condition->batch.buf);
    free(condition);
}

static void condition_end(struct condition *condition, enum err err)
{
    struct broker_registry *registry = condition->registry;
    struct broker_registry_call *call = condition->call;
    call->err = err && condition->outcome != OUTCOME_NONE ? ERR_TIMEOUT : err;
    list_remove(&condition->node);
    struct condition *next = first_of(registry);
    if (next)
        attempt_in(next, 0);
    condition_free(condition);
    call->done(call);
}

void broker_registry_condition_notice(struct broker_registry *registry,
                                      const struct broker_tracker_record *record)
{
    struct condition *condition = first_of(registry);
    if (!slice_equal_text(record->key, MARK_KEY))
        return;
    registry->mark_end = MAX(registry->mark_end, record->offset + 1);
    if (!condition || condition->outcome != OUTCOME_OPEN ||
        record->producer_id < condition->producer_id)
        return;
    condition->outcome = slice_equal_text(record->value, condition->mark) ? OUTCOME_WON
                         : record->producer_id == condition->producer_id  ? OUTCOME_NONE
                                                                          : OUTCOME_UNKNOWN;
}

/* --- appending -------------------------------------------------------------------------------- */

static void append_end(struct condition *condition, enum err err, int64_t base_offset)
{
    bool is_refused =
        (err == ERR_LIMIT && base_offset < 0) || err == ERR_TOO_LARGE || err == ERR_ACCESS;
    condition->taken_offset = err ? -1 : base_offset;
    if (is_refused && condition->is_first_try) {
        condition->outcome = OUTCOME_NONE;
        condition_end(condition, err);
    } else {
        attempt_in(condition, err ? RETRY_NS : 0);
    }
}

static void local_done(struct broker_call *call)
{
    struct condition *condition = CONTAINER_OF(call, struct condition, local.call);
    free(condition->local.faults);
    append_end(condition, call->err, condition->local.base_offset);
}

static void remote_done(struct cluster_append *remote)
{
    append_end(CONTAINER_OF(remote, struct condition, remote), remote->err,
               remote->err ? -1 : remote->base_offset);
}

/* Every batch has two records, so that the leader takes it for a repeat of any other. */
static enum err batch_make(struct condition *condition)
{
    const struct broker_registry_change changes[] = {
        {SLICE_LITERAL(MARK_KEY), slice_text(condition->mark)}, condition->change};
    buf_unref(condition->batch.buf);
    condition->batch.buf = NULL;
    condition->producer_id = PRODUCER_FIRST + condition->registry->mark_end;
    return broker_registry_write_build(condition->registry->core, changes, COUNT_OF(changes),
                                       condition->producer_id, &condition->batch);
}

static void batch_send(struct condition *condition)
{
    struct broker_registry *registry = condition->registry;
    condition->is_first_try = condition->outcome == OUTCOME_NONE;
    enum err err = condition->is_first_try ? batch_make(condition) : ERR_OK;
    if (err) {
        condition_end(condition, err);
        return;
    }
    condition->outcome = OUTCOME_OPEN;
    if (broker_partition_at(registry->topic, 0)) {
        condition->local = (struct broker_append){.call.done = local_done,
                                                  .batch = condition->batch,
                                                  .origin = BROKER_ORIGIN_SERVER,
                                                  .acks_all = true,
                                                  .wait_ns = BROKER_REGISTRY_WAIT_MS * NS_PER_MS,
                                                  .base_offset = -1};
        broker_append(registry->core, registry->topic, 0, &condition->local);
        return;
    }
    condition->remote = (struct cluster_append){.done = remote_done,
                                                .topic = registry->topic->id,
                                                .batch = buf_range_slice(condition->batch),
                                                .is_of_registry = true};
    broker_cluster_append_send(registry->core, &condition->remote);
}

static void stored(struct broker_registry_call *step)
{
    condition_end(CONTAINER_OF(step, struct condition, step), step->err);
}

/* --- attempts --------------------------------------------------------------------------------- */

/* A lack of memory can stop the tracker between a mark and its change. */
static bool has_whole_write(const struct broker_registry *registry)
{
    return registry->mark_end == 0 || registry->tracker.offset > registry->mark_end;
}

static void synced(struct broker_registry_call *step)
{
    struct condition *condition = CONTAINER_OF(step, struct condition, step);
    struct broker_registry *registry = condition->registry;
    CHECK(condition == first_of(registry)); /* invariant 5: only the first one sees the marks */
    if (step->err) {
        condition_end(condition, step->err == ERR_TIMEOUT ? ERR_MOVED : step->err);
    } else if (condition->outcome == OUTCOME_WON) {
        condition_end(condition, ERR_OK);
    } else if (condition->outcome == OUTCOME_UNKNOWN) {
        condition_end(condition, ERR_TIMEOUT);
    } else if (condition->outcome == OUTCOME_OPEN && condition->taken_offset >= 0 &&
               registry->tracker.offset > condition->taken_offset) {
        /* The mark is damaged. Later writes must not use its producer id again. */
        registry->mark_end = MAX(registry->mark_end, condition->taken_offset + 1);
        condition_end(condition, ERR_TIMEOUT);
    } else if (broker_registry_version(registry, condition->key) != condition->version) {
        condition_end(condition, ERR_CONCURRENT);
    } else if (!broker_cluster_is_on(registry->core)) {
        step->done = stored;
        broker_registry_write(registry, 0, &condition->change, 1, step);
    } else if (core_now_ns(registry->core) >= condition->deadline_ns) {
        condition_end(condition, ERR_MOVED);
    } else if (registry->topic && has_whole_write(registry)) {
        batch_send(condition);
    } else {
        attempt_in(condition, RETRY_NS);
    }
}

static void attempt(struct core *core, struct core_timer *timer)
{
    struct condition *condition = CONTAINER_OF(timer, struct condition, timer);
    condition->step.done = synced;
    broker_registry_sync(condition->registry, &condition->step);
    broker_release(core);
}

void broker_registry_condition_write(struct broker_registry *registry, struct slice guard,
                                     int64_t version, const struct broker_registry_change *change,
                                     struct broker_registry_call *call)
{
    struct core *core = registry->core;
    struct slice key = change->key, value = change->value;
    struct condition *condition =
        calloc(1, sizeof(*condition) + guard.size + key.size + value.size);
    if (!condition) {
        broker_registry_write_fail(registry, call, ERR_NO_MEMORY);
        return;
    }
    condition->registry = registry;
    condition->call = call;
    condition->deadline_ns = core_now_ns(core) + BROKER_REGISTRY_WAIT_MS * NS_PER_MS;
    condition->version = version;
    condition->key = slice_make(condition->bytes, guard.size);
    uint8_t *after_guard = slice_put(condition->bytes, guard);
    condition->change.key = slice_make(after_guard, key.size);
    uint8_t *after_key = slice_put(after_guard, key);
    if (value.data)
        condition->change.value = slice_make(memcpy(after_key, value.data, value.size), value.size);
    (void)snprintf(condition->mark, sizeof(condition->mark), "%d %016" PRIx64,
                   broker_node_id(broker_of(core)), core_random(core));
    core_timer_init(&condition->timer, attempt);
    broker_registry_require(registry);
    list_push_back(&registry->conditions, &condition->node);
    if (condition == first_of(registry))
        attempt_in(condition, 0);
}

void broker_registry_write_if(struct broker_registry *registry, int64_t version,
                              const struct broker_registry_change *change,
                              struct broker_registry_call *call)
{
    broker_registry_condition_write(registry, change->key, version, change, call);
}

void broker_registry_condition_deinit(struct broker_registry *registry)
{
    list_for_each_safe (node, following, &registry->conditions)
        condition_free(LIST_ENTRY(node, struct condition, node));
}
