// The share coordinator of a cluster: stores share group state for the partition leaders.
// SPDX-License-Identifier: Apache-2.0
//
// Each state is stored in the partition of __share_group_state that its key selects, and is kept in
// memory while this node leads that partition. Memory runs ahead of the log: a change that could
// not be written is included in the next record of its key, and its caller gets a retriable error.
#include <stdlib.h>

#include "broker/cluster.h"
#include "queue/share_state.h"

static struct share_kept_partition *partition_of(struct statelog_partition *base)
{
    return CONTAINER_OF(base, struct share_kept_partition, base);
}

static struct shares *shares_of(const struct share_kept_partition *partition)
{
    return CONTAINER_OF(partition->base.statelog, struct shares, kept);
}

/* --- states ----------------------------------------------------------------------------------- */

void queue_keeper_free(struct share_kept_partition *partition, struct kept_state *state)
{
    struct budget *budget = shares_of(partition)->budget;
    map_remove(&partition->by_key, state->key);
    list_remove(&state->node);
    queue_cursor_deinit(&state->cursor);
    budget_release(budget, sizeof(*state) + state->key.size);
    free(state);
}

static void states_free(struct share_kept_partition *partition)
{
    struct list *node;
    list_splice_back(&partition->states, &partition->trim.todo);
    while ((node = list_first(&partition->states)))
        queue_keeper_free(partition, LIST_ENTRY(node, struct kept_state, node));
}

static void cursor_begin(struct share_kept_partition *partition, struct kept_state *state,
                         int64_t start)
{
    static const struct cursor_limits none = {INT64_MAX, INT16_MAX};
    queue_cursor_init(&state->cursor, shares_of(partition)->budget, MAX(start, (int64_t)0), &none);
    state->head.start = start;
}

/* Returns NULL if out of memory. */
static struct kept_state *state_new(struct share_kept_partition *partition, struct slice key,
                                    const struct share_record_key *of)
{
    struct budget *budget = shares_of(partition)->budget;
    size_t size = sizeof(struct kept_state) + key.size;
    if (!budget_charge(budget, size))
        return NULL;
    struct kept_state *state = calloc(1, size);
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
    struct share_kept_partition *partition = partition_of(base);
    map_init(&partition->by_key, core_random(base->statelog->core));
    list_init(&partition->states);
    list_init(&partition->trim.todo);
}

static enum err value_take(struct share_kept_partition *partition, struct kept_state *state,
                           bool is_update, struct slice value)
{
    if (is_update)
        return queue_share_record_read_update(value, &state->head, &state->cursor);
    queue_cursor_deinit(&state->cursor);
    cursor_begin(partition, state, -1);
    return queue_share_record_read_state(value, &state->head, &state->cursor);
}

static enum err load_record(struct statelog_partition *base, const struct batch_header *header,
                            const struct record *record)
{
    struct share_kept_partition *partition = partition_of(base);
    struct share_record_key of;
    struct arena arena;
    enum err err = queue_share_record_read_key(record->key, &of);
    if (err)
        return err;
    arena_init(&arena, 0);
    struct slice key = cluster_shares_key(of.group_id, &of.topic_id, of.index, &arena);
    struct kept_state *state = key.data ? map_get(&partition->by_key, key) : NULL;
    bool is_gone = !record->value.data;
    if (is_gone && state && !of.is_update)
        queue_keeper_free(partition, state);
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

static void leave(struct share_kept_partition *partition)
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

static const struct statelog_ops keeper_ops = {
    .topic = SHARE_TOPIC,
    .what = "share group state",
    .segment_bytes = SHARE_SEGMENT_SIZE,
    .partition_size = sizeof(struct share_kept_partition),
    .init = partition_init,
    .record = load_record,
    .loaded = loaded,
    .lost = lost,
    .is_eager = true,
};

void queue_keeper_open(struct shares *shares)
{
    statelog_init(&shares->kept, &keeper_ops, shares->core, 1);
}

void queue_keeper_close(struct shares *shares)
{
    for (uint32_t i = 0; i < shares->kept.partition_count; i++) {
        struct share_kept_partition *partition =
            partition_of(statelog_partition_at(&shares->kept, i));
        states_free(partition);
        map_deinit(&partition->by_key);
    }
    statelog_deinit(&shares->kept);
}

/* --- writing ---------------------------------------------------------------------------------- */

void queue_keeper_written(struct share_kept_partition *partition, struct broker_append *append)
{
    if (append->batch.buf)
        buf_unref(append->batch.buf);
    if (!append->call.err)
        partition->log_size += append->batch.size;
    queue_keeper_ended(partition);
}

void queue_keeper_ended(struct share_kept_partition *partition)
{
    partition->pending--;
    if (partition->is_leaving)
        leave(partition);
    else
        queue_keeper_trim(partition);
}

static void written(struct broker_call *call)
{
    struct share_keep *keep = CONTAINER_OF(call, struct share_keep, append.call);
    struct core *core = shares_of(keep->partition)->core;
    queue_keeper_written(keep->partition, &keep->append);
    broker_call_finish(core, &keep->call, call->err);
}

/* Writes a snapshot, or a tombstone if state is NULL. The call completes when the record is
 * durable. */
static void keep_write(struct share_keep *keep, struct kept_state *state)
{
    struct core *core = shares_of(keep->partition)->core;
    const struct share_record_key of = {keep->share->group_id, keep->share->topic_id,
                                        keep->share->partition, false};
    struct build_record record = {.timestamp_ms = core_wall_ms(core)};
    struct codec_output key, value;
    codec_output_init(&key, STATELOG_BATCH_SIZE_MAX);
    codec_output_init(&value, STATELOG_BATCH_SIZE_MAX);
    enum err err = queue_share_record_key(&key, &of);
    record.key = slice_make(key.data, key.size);
    if (!err && state) {
        state->head.snapshot_epoch++;
        err = queue_share_record_state(&value, &state->head, &state->cursor, record.timestamp_ms);
        record.value = slice_make(value.data, value.size);
    }
    keep->append = (struct broker_append){.call.done = written};
    keep->partition->pending++;
    if (err)
        broker_call_fail(core, &keep->append.call, err);
    else
        statelog_append(keep->partition->base.statelog, keep->partition->base.index, &record,
                        &keep->append);
    codec_output_deinit(&key);
    codec_output_deinit(&value);
}

/* --- requests --------------------------------------------------------------------------------- */

/* The state must be written after each successful request, unless *out_is_write is cleared. */

static enum err initialize(struct share_kept_partition *partition, struct kept_state *state,
                           const struct cluster_share *share)
{
    if (share->state_epoch >= 0 && state->head.state_epoch > share->state_epoch)
        return ERR_EPOCH_FENCED;
    state->head.state_epoch = share->state_epoch;
    queue_cursor_deinit(&state->cursor);
    cursor_begin(partition, state, share->start);
    return ERR_OK;
}

static enum err answer_read(struct share_keep *keep, struct kept_state *state, bool *out_is_write)
{
    struct cluster_share *share = keep->share;
    if (state->head.leader_epoch > share->leader_epoch)
        return ERR_FENCED;
    struct cluster_share_run *runs =
        arena_alloc_array(&keep->arena, state->cursor.run_count, sizeof(*runs));
    if (!runs)
        return ERR_NO_MEMORY;
    share->state_epoch = state->head.state_epoch;
    share->start = state->head.start < 0 ? -1 : state->cursor.start;
    share->runs = runs;
    share->run_count = queue_share_record_runs(&state->cursor, runs);
    *out_is_write = state->head.leader_epoch < share->leader_epoch;
    state->head.leader_epoch = share->leader_epoch;
    return ERR_OK;
}

static enum err take_write(struct kept_state *state, const struct cluster_share *share)
{
    if (share->leader_epoch >= 0 && state->head.leader_epoch > share->leader_epoch)
        return ERR_FENCED;
    if (share->state_epoch >= 0 && state->head.state_epoch > share->state_epoch)
        return ERR_EPOCH_FENCED;
    enum err err = queue_cursor_trim(&state->cursor, share->start);
    if (!err)
        err = queue_share_record_take_runs(&state->cursor, share->runs, share->run_count);
    queue_cursor_restored(&state->cursor);
    if (share->start >= 0 || state->head.start >= 0)
        state->head.start = state->cursor.start;
    return err == ERR_CORRUPT ? ERR_INVALID : err;
}

static void answer_summary(const struct kept_state *state, struct cluster_share *share)
{
    share->state_epoch = state ? state->head.state_epoch : 0;
    share->leader_epoch = state ? state->head.leader_epoch : 0;
    share->start = state && state->head.start >= 0 ? state->cursor.start : -1;
    share->over =
        share->start < 0 ? -1 : (int32_t)MIN(queue_cursor_over(&state->cursor), (int64_t)INT32_MAX);
}

static void keep_answer(struct share_keep *keep, struct slice key, struct kept_state *state)
{
    struct cluster_share *share = keep->share;
    const struct share_record_key of = {share->group_id, share->topic_id, share->partition, false};
    bool is_write = true;
    enum err err = ERR_OK;
    switch (share->verb) {
    case CLUSTER_SHARE_INITIALIZE:
        if (!state)
            state = state_new(keep->partition, key, &of);
        err = state ? initialize(keep->partition, state, share) : ERR_NO_MEMORY;
        break;
    case CLUSTER_SHARE_READ:
        err = state ? answer_read(keep, state, &is_write) : ERR_INVALID;
        break;
    case CLUSTER_SHARE_WRITE:
        err = state ? take_write(state, share) : ERR_INVALID;
        break;
    case CLUSTER_SHARE_DELETE:
        is_write = state != NULL;
        if (state)
            queue_keeper_free(keep->partition, state);
        state = NULL;
        break;
    case CLUSTER_SHARE_SUMMARY:
    case CLUSTER_SHARE_VERBS:
        answer_summary(state, share);
        is_write = false;
        break;
    }
    if (err || !is_write)
        broker_call_finish(shares_of(keep->partition)->core, &keep->call, err);
    else
        keep_write(keep, state);
}

static void keep_serve(struct core *core, struct broker_call *call)
{
    struct share_keep *keep = CONTAINER_OF(call, struct share_keep, call);
    const struct cluster_share *share = keep->share;
    struct statelog_partition *base;
    struct slice key =
        cluster_shares_key(share->group_id, &share->topic_id, share->partition, &keep->arena);
    if (!key.data) {
        broker_call_finish(core, call, ERR_NO_MEMORY);
        return;
    }
    if (statelog_enter(&queue_share_coordinator(core)->kept, call, key, false, &base) ==
        STATELOG_WAIT)
        return;
    const struct broker_topic *topic = broker_cluster_topic_with_id(core, &share->topic_id);
    bool is_there =
        topic && share->partition >= 0 && (uint32_t)share->partition < topic->partition_count;
    if (!base || (!is_there && share->verb != CLUSTER_SHARE_DELETE)) {
        broker_call_finish(core, call, base ? ERR_NOT_FOUND : ERR_MOVED);
        return;
    }
    keep->partition = partition_of(base);
    keep_answer(keep, key, map_get(&keep->partition->by_key, key));
}

void queue_keeper_ask(struct core *core, struct share_keep *keep)
{
    broker_call_to_owner(core, &keep->call, keep_serve);
}
