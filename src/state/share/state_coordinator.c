// The share coordinator of a cluster: stores share group state for the partition leaders.
// SPDX-License-Identifier: Apache-2.0
//
// Each state is stored in the partition of __share_group_state that its key selects, and is kept in
// memory while this node leads that partition. Memory runs ahead of the log: a change that could
// not be written is included in the next record of its key, and its caller gets a retriable error.
#include <stdlib.h>

#include "broker/cluster.h"
#include "state/share/share_state.h"

static struct share_state_partition *partition_of(struct statelog_partition *base)
{
    return CONTAINER_OF(base, struct share_state_partition, base);
}

static struct shares *shares_of(const struct share_state_partition *partition)
{
    return CONTAINER_OF(partition->base.statelog, struct shares, state_log);
}

/* --- states ----------------------------------------------------------------------------------- */

void share_state_coordinator_free(struct share_state_partition *partition,
                                  struct state_entry *state)
{
    struct budget *budget = shares_of(partition)->budget;
    map_remove(&partition->by_key, state->key);
    list_remove(&state->node);
    share_cursor_deinit(&state->cursor);
    budget_release(budget, sizeof(*state) + state->key.size);
    free(state);
}

static void states_free(struct share_state_partition *partition)
{
    struct list *node;
    list_splice_back(&partition->states, &partition->trim.todo);
    while ((node = list_first(&partition->states)))
        share_state_coordinator_free(partition, LIST_ENTRY(node, struct state_entry, node));
}

static void cursor_begin(struct share_state_partition *partition, struct state_entry *state,
                         int64_t start)
{
    static const struct cursor_limits none = {INT64_MAX, INT16_MAX};
    share_cursor_init(&state->cursor, shares_of(partition)->budget, MAX(start, (int64_t)0), &none);
    state->head.start = start;
}

/* Returns NULL if out of memory. */
static struct state_entry *state_new(struct share_state_partition *partition, struct slice key,
                                     const struct share_record_key *of)
{
    struct budget *budget = shares_of(partition)->budget;
    size_t size = sizeof(struct state_entry) + key.size;
    if (!budget_charge(budget, size))
        return NULL;
    struct state_entry *state = calloc(1, size);
    if (state) {
        memcpy(state + 1, key.data, key.size);
        state->key = slice_make(state + 1, key.size);
        state->of = *of;
        state->of.group_id = slice_make(state + 1, of->group_id.size); /* a prefix of the key */
        state->head = (struct share_record_head){.snapshot_epoch = -1};
        cursor_begin(partition, state, -1);
        if (map_put(&partition->by_key, state->key, state, NULL)) {
            list_push_back(&partition->states, &state->node);
            return state;
        }
        free(state);
    }
    budget_release(budget, size);
    return NULL;
}

/* --- loading ---------------------------------------------------------------------------------- */

static void partition_init(struct statelog_partition *base)
{
    struct share_state_partition *partition = partition_of(base);
    map_init(&partition->by_key, core_random(base->statelog->core));
    list_init(&partition->states);
    list_init(&partition->trim.todo);
}

static enum err value_take(struct share_state_partition *partition, struct state_entry *state,
                           bool is_update, struct slice value)
{
    if (is_update)
        return share_record_read_update(value, &state->head, &state->cursor);
    share_cursor_deinit(&state->cursor);
    cursor_begin(partition, state, -1);
    return share_record_read_state(value, &state->head, &state->cursor);
}

static enum err load_record(struct statelog_partition *base, const struct batch_header *header,
                            const struct record *record)
{
    struct share_state_partition *partition = partition_of(base);
    struct share_record_key of;
    struct arena arena;
    enum err err = share_record_read_key(record->key, &of);
    if (err)
        return err;
    arena_init(&arena, 0);
    struct slice key = cluster_shares_key(of.group_id, &of.topic_id, of.index, &arena);
    struct state_entry *state = key.data ? map_get(&partition->by_key, key) : NULL;
    bool is_gone = !record->value.data;
    if (is_gone && state && !of.is_update)
        share_state_coordinator_free(partition, state);
    if (!is_gone && key.data && !state)
        state = state_new(partition, key, &of);
    if (!is_gone)
        err = state ? value_take(partition, state, of.is_update, record->value) : ERR_NO_MEMORY;
    arena_deinit(&arena);
    return err;
}

static void loaded(struct statelog_partition *base, enum err err)
{
    partition_of(base)->log_size = base->read_bytes;
    if (err)
        states_free(partition_of(base));
}

static void leave(struct share_state_partition *partition)
{
    partition->is_leaving = partition->pending > 0;
    if (partition->is_leaving)
        return;
    states_free(partition);
    partition->trim.is_on = false;
    partition->trim.kept_size = 0;
    statelog_left(&partition->base);
}

static void lost(struct statelog_partition *base)
{
    leave(partition_of(base));
}

static const struct statelog_ops coordinator_ops = {
    .topic = SHARE_TOPIC,
    .what = "share group state",
    .segment_bytes = SHARE_SEGMENT_SIZE,
    .partition_size = sizeof(struct share_state_partition),
    .init = partition_init,
    .record = load_record,
    .loaded = loaded,
    .lost = lost,
    .is_eager = true,
};

void share_state_coordinator_open(struct shares *shares)
{
    statelog_init(&shares->state_log, &coordinator_ops, shares->core, 1);
}

void share_state_coordinator_close(struct shares *shares)
{
    for (uint32_t i = 0; i < shares->state_log.partition_count; i++) {
        struct share_state_partition *partition =
            partition_of(statelog_partition_at(&shares->state_log, i));
        states_free(partition);
        map_deinit(&partition->by_key);
    }
    statelog_deinit(&shares->state_log);
}

/* --- writing ---------------------------------------------------------------------------------- */

void share_state_coordinator_written(struct share_state_partition *partition,
                                     struct broker_append *append)
{
    if (append->batch.buf)
        buf_unref(append->batch.buf);
    if (!append->call.err)
        partition->log_size += append->batch.size;
    share_state_coordinator_ended(partition);
}

void share_state_coordinator_ended(struct share_state_partition *partition)
{
    partition->pending--;
    if (partition->is_leaving)
        leave(partition);
    else
        share_state_coordinator_trim(partition);
}

static void written(struct broker_call *call)
{
    struct share_state_call *op = CONTAINER_OF(call, struct share_state_call, append.call);
    struct core *core = shares_of(op->partition)->core;
    share_state_coordinator_written(op->partition, &op->append);
    broker_call_finish(core, &op->call, call->err);
}

/* Writes a snapshot, or a tombstone if state is NULL. The call completes when the record is
 * durable. */
static void call_write(struct share_state_call *op, struct state_entry *state)
{
    struct core *core = shares_of(op->partition)->core;
    const struct share_record_key of = {op->share->group_id, op->share->topic_id,
                                        op->share->partition, false};
    struct build_record record = {.timestamp_ms = core_wall_ms(core)};
    struct codec_output key, value;
    codec_output_init(&key, STATELOG_BATCH_SIZE_MAX);
    codec_output_init(&value, STATELOG_BATCH_SIZE_MAX);
    enum err err = share_record_write_key(&key, &of);
    record.key = slice_make(key.data, key.size);
    if (!err && state) {
        state->head.snapshot_epoch++;
        err = share_record_write_state(&value, &state->head, &state->cursor, record.timestamp_ms);
        record.value = slice_make(value.data, value.size);
    }
    op->append = (struct broker_append){.call.done = written};
    op->partition->pending++;
    if (err)
        broker_call_fail(core, &op->append.call, err);
    else
        statelog_append(op->partition->base.statelog, op->partition->base.index, &record,
                        &op->append);
    codec_output_deinit(&key);
    codec_output_deinit(&value);
}

/* --- requests --------------------------------------------------------------------------------- */

/* Resets the state to the requested start offset. After this and the following handlers succeed,
 * the caller writes the state, unless the handler clears *out_is_write. */

static enum err initialize(struct share_state_partition *partition, struct state_entry *state,
                           const struct cluster_share *share)
{
    if (share->state_epoch >= 0 && state->head.state_epoch > share->state_epoch)
        return ERR_EPOCH_FENCED;
    state->head.state_epoch = share->state_epoch;
    share_cursor_deinit(&state->cursor);
    cursor_begin(partition, state, share->start);
    return ERR_OK;
}

static enum err serve_read(struct share_state_call *op, struct state_entry *state,
                           bool *out_is_write)
{
    struct cluster_share *share = op->share;
    if (state->head.leader_epoch > share->leader_epoch)
        return ERR_FENCED;
    struct cluster_share_run *runs =
        arena_alloc_array(&op->arena, state->cursor.run_count, sizeof(*runs));
    if (!runs)
        return ERR_NO_MEMORY;
    share->state_epoch = state->head.state_epoch;
    share->start = state->head.start < 0 ? -1 : state->cursor.start;
    share->runs = runs;
    share->run_count = share_record_runs(&state->cursor, runs);
    *out_is_write = state->head.leader_epoch < share->leader_epoch;
    state->head.leader_epoch = share->leader_epoch;
    return ERR_OK;
}

static enum err serve_write(struct state_entry *state, const struct cluster_share *share)
{
    if (share->leader_epoch >= 0 && state->head.leader_epoch > share->leader_epoch)
        return ERR_FENCED;
    if (share->state_epoch >= 0 && state->head.state_epoch > share->state_epoch)
        return ERR_EPOCH_FENCED;
    enum err err = share_cursor_trim(&state->cursor, share->start);
    if (!err)
        err = share_record_take_runs(&state->cursor, share->runs, share->run_count);
    share_cursor_restored(&state->cursor);
    if (share->start >= 0 || state->head.start >= 0)
        state->head.start = state->cursor.start;
    return err == ERR_CORRUPT ? ERR_INVALID : err;
}

static void serve_summary(const struct state_entry *state, struct cluster_share *share)
{
    share->state_epoch = state ? state->head.state_epoch : 0;
    share->leader_epoch = state ? state->head.leader_epoch : 0;
    share->start = state && state->head.start >= 0 ? state->cursor.start : -1;
    share->over =
        share->start < 0 ? -1 : (int32_t)MIN(share_cursor_over(&state->cursor), (int64_t)INT32_MAX);
}

static void call_apply(struct share_state_call *op, struct slice key, struct state_entry *state)
{
    struct cluster_share *share = op->share;
    const struct share_record_key of = {share->group_id, share->topic_id, share->partition, false};
    bool is_write = true;
    enum err err = ERR_OK;
    switch (share->verb) {
    case CLUSTER_SHARE_INITIALIZE:
        if (!state)
            state = state_new(op->partition, key, &of);
        err = state ? initialize(op->partition, state, share) : ERR_NO_MEMORY;
        break;
    case CLUSTER_SHARE_READ:
        err = state ? serve_read(op, state, &is_write) : ERR_INVALID;
        break;
    case CLUSTER_SHARE_WRITE:
        err = state ? serve_write(state, share) : ERR_INVALID;
        break;
    case CLUSTER_SHARE_DELETE:
        is_write = state != NULL;
        if (state)
            share_state_coordinator_free(op->partition, state);
        state = NULL;
        break;
    case CLUSTER_SHARE_SUMMARY:
    case CLUSTER_SHARE_VERBS:
        serve_summary(state, share);
        is_write = false;
        break;
    }
    if (err || !is_write)
        broker_call_finish(shares_of(op->partition)->core, &op->call, err);
    else
        call_write(op, state);
}

static void call_serve(struct core *core, struct broker_call *call)
{
    struct share_state_call *op = CONTAINER_OF(call, struct share_state_call, call);
    const struct cluster_share *share = op->share;
    struct statelog_partition *base;
    struct slice key =
        cluster_shares_key(share->group_id, &share->topic_id, share->partition, &op->arena);
    if (!key.data) {
        broker_call_finish(core, call, ERR_NO_MEMORY);
        return;
    }
    if (statelog_enter(&share_coordinator_get(core)->state_log, call, key, false, &base) ==
        STATELOG_WAIT)
        return;
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_CLUSTER, &share->topic_id);
    bool is_there =
        topic && share->partition >= 0 && (uint32_t)share->partition < topic->partition_count;
    if (!base || (!is_there && share->verb != CLUSTER_SHARE_DELETE)) {
        broker_call_finish(core, call, base ? ERR_NOT_FOUND : ERR_MOVED);
        return;
    }
    op->partition = partition_of(base);
    call_apply(op, key, map_get(&op->partition->by_key, key));
}

void share_state_coordinator_serve(struct core *core, struct share_state_call *op)
{
    broker_call_to_owner(core, &op->call, call_serve);
}
