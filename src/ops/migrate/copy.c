// Copies batches, rewriting their producer ids and leader epoch for the cluster.
// SPDX-License-Identifier: Apache-2.0
#include "ops/migrate/copy.h"

#include <stdlib.h>

#define READ_SIZE ((size_t)4 << 20)
#define RETRY_NS  UINT64_C(20000000)

struct append {
    struct store_append append;
    struct migrate_copy *copy;
};

static void read_next(struct migrate_copy *copy);
static void append_all(struct migrate_copy *copy);

static void copy_return(struct core *core, struct core_message *message)
{
    struct migrate_copy *copy = CONTAINER_OF(message, struct migrate_copy, message);
    copy->done(copy, copy->err);
}

static void result_send(struct migrate_copy *copy, enum err err)
{
    copy->err = err;
    copy->message.run = copy_return;
    core_send(copy->core, 0, &copy->message);
}

static void end(struct migrate_copy *copy, enum err err)
{
    buf_unref(copy->buf);
    copy->buf = NULL;
    copy->to->in_flight--;
    cluster_replicas_rest(copy->to);
    result_send(copy, err);
}

static void schedule(struct migrate_copy *copy, uint64_t wait_ns)
{
    core_timer_set(copy->core, &copy->timer, core_now_ns(copy->core) + wait_ns);
}

/* Returns the reason why the copy must stop, or ERR_OK. */
static enum err stop_reason(const struct migrate_copy *copy)
{
    if (*copy->is_stopping)
        return ERR_CLOSED;
    return copy->to->must_go || copy->to->isr ? ERR_MOVED : ERR_OK;
}

/* --- finishing -------------------------------------------------------------------------------- */

static void start_set(void *arg, enum err err)
{
    end(arg, err);
}

/* Applies the source's log start offset, which may be inside the first batch. */
static void start_take(struct migrate_copy *copy)
{
    if (copy->start > store_log_start(copy->to->log))
        store_log_start_set(copy->to->log, copy->start, start_set, copy);
    else
        end(copy, ERR_OK);
}

/* Builds an empty batch at the source's last offset, whose record was lost or compacted, so that
 * both logs end at the same offset. */
static enum err gap_batch_build(struct migrate_copy *copy)
{
    struct batch_header header = {
        .base_offset = copy->end - 1,
        .size = BATCH_HEADER_SIZE,
        .max_timestamp_ms = -1,
        .base_timestamp_ms = -1,
        .producer_id = -1,
        .producer_epoch = -1,
        .base_sequence = -1,
    };
    copy->buf = buf_pool_get(core_buffers(copy->core), BATCH_HEADER_SIZE);
    if (!copy->buf)
        return ERR_NO_MEMORY;
    batch_header_write(copy->buf->data, &header);
    copy->size = BATCH_HEADER_SIZE;
    copy->at = copy->replaced = 0;
    return ERR_OK;
}

/* Called when all visible records are in the replica. */
static void records_end(struct migrate_copy *copy)
{
    if (copy->step == MIGRATE_COPY_RECORDS) {
        end(copy, ERR_OK);
        return;
    }
    if (copy->next < copy->end) { /* the rest is not durable yet */
        schedule(copy, RETRY_NS);
        return;
    }
    if (store_log_end(copy->to->log) >= copy->end) {
        start_take(copy);
        return;
    }
    enum err err = gap_batch_build(copy);
    if (err)
        end(copy, err);
    else
        append_all(copy);
}

/* --- appends ---------------------------------------------------------------------------------- */

static void step_end(struct migrate_copy *copy, enum err err)
{
    if (err && !copy->err)
        copy->err = err;
    if (--copy->in_flight > 0)
        return;
    if (copy->err && copy->err != ERR_BUSY)
        end(copy, copy->err);
    else if (copy->at < copy->size)
        schedule(copy, copy->err ? RETRY_NS : 0);
    else
        read_next(copy);
}

static void append_done(struct store_append *append)
{
    struct append *step = CONTAINER_OF(append, struct append, append);
    struct migrate_copy *copy = step->copy;
    enum err err = append->result == ERR_DUPLICATE ? ERR_OK : append->result;
    free(step);
    step_end(copy, err);
}

static enum err append_one(struct migrate_copy *copy, const struct batch_header *header)
{
    struct append *step = calloc(1, sizeof(*step));
    if (!step)
        return ERR_NO_MEMORY;
    step->copy = copy;
    step->append = (struct store_append){.batch = {copy->buf, (uint32_t)copy->at, header->size},
                                         .header = *header,
                                         .done = append_done};
    enum err err = store_log_append_at(copy->to->log, &step->append);
    if (err)
        free(step);
    else
        copy->in_flight++;
    return err;
}

static void id_given(struct broker_call *call)
{
    struct migrate_copy *copy = CONTAINER_OF(call, struct migrate_copy, id.call);
    enum err err = call->err;
    if (!err)
        err = migrate_ids_add(copy->ids, copy->old_id, copy->id.producer_id);
    step_end(copy, err);
}

static void id_request(struct migrate_copy *copy, int64_t old_id)
{
    copy->old_id = old_id;
    copy->in_flight++;
    copy->id = (struct broker_producer_id){.call.done = id_given, .scope = BROKER_SCOPE_CLUSTER};
    broker_producer_id_get(copy->core, &copy->id);
}

static void begun(void *arg, enum err err)
{
    struct migrate_copy *copy = arg;
    copy->has_begun = !err;
    step_end(copy, err);
}

/* Resets the replica, which may contain records from an earlier attempt. */
static void begin_at(struct migrate_copy *copy, int64_t offset)
{
    copy->in_flight++;
    store_log_restart(copy->to->log, offset, begun, copy);
}

/* Appends as many whole batches as possible, starting at copy->at. */
static void append_all(struct migrate_copy *copy)
{
    enum err err = ERR_OK;
    copy->in_flight++; /* keeps the step from ending before this function does */
    copy->err = ERR_OK;
    while (!err && copy->size - copy->at >= BATCH_HEADER_SIZE) {
        uint8_t *bytes = copy->buf->data + copy->at;
        struct batch_header header;
        err = batch_check(slice_make(bytes, copy->size - copy->at), &header);
        if (!err && !copy->has_begun) {
            begin_at(copy, header.base_offset);
            break;
        }
        if (!err && copy->at >= copy->replaced)
            err = migrate_ids_replace(copy->ids, bytes, &header);
        if (err == ERR_NOT_FOUND) {
            id_request(copy, header.producer_id);
            err = ERR_OK;
            break;
        }
        copy->replaced = copy->at + header.size;
        if (!err)
            err = append_one(copy, &header);
        if (err)
            break;
        copy->at += header.size;
        copy->bytes += header.size;
    }
    step_end(copy, err);
}

/* --- reads ------------------------------------------------------------------------------------ */

/* Concatenates the chunks into a private buffer, where the batches can be modified. */
static enum err chunks_take(struct migrate_copy *copy)
{
    const struct store_read *read = &copy->read.store;
    buf_unref(copy->buf);
    copy->buf = buf_pool_get(core_buffers(copy->core), read->size);
    copy->size = copy->at = copy->replaced = 0;
    if (!copy->buf)
        return ERR_NO_MEMORY;
    for (unsigned i = 0; i < read->chunk_count; i++) {
        struct slice piece = buf_range_slice(read->chunks[i].bytes);
        CHECK(piece.data && piece.size <= read->size - copy->size);
        memcpy(copy->buf->data + copy->size, piece.data, piece.size);
        copy->size += piece.size;
    }
    return ERR_OK;
}

/* Returns ERR_OK if there are records, ERR_AGAIN to read again, or ERR_NOT_FOUND at the end. */
static enum err read_take(struct migrate_copy *copy)
{
    struct broker_read *read = &copy->read;
    enum err err = read->call.err;
    if (err == ERR_OUT_OF_RANGE && copy->next < read->log_start) {
        copy->next = copy->start = read->log_start; /* retention has deleted the next records */
        return ERR_AGAIN;
    }
    bool is_damaged = err == ERR_CORRUPT && read->store.offset_next > copy->next;
    if (err && !is_damaged)
        return err;
    int64_t before = copy->next;
    copy->next = MAX(before, read->store.offset_next);
    if (is_damaged || read->store.size == 0)
        return copy->next > before ? ERR_AGAIN : ERR_NOT_FOUND;
    err = read->last_stable < read->high_watermark ? ERR_TXN_STATE : chunks_take(copy);
    broker_read_release(read);
    return err;
}

static void read_done(struct broker_call *call)
{
    struct migrate_copy *copy = CONTAINER_OF(call, struct migrate_copy, read.call);
    enum err err = read_take(copy);
    if (err == ERR_OK)
        append_all(copy);
    else if (err == ERR_AGAIN)
        read_next(copy);
    else if (err == ERR_NOT_FOUND && !copy->has_begun) {
        copy->size = copy->at = 0;
        copy->err = ERR_OK;
        begin_at(copy, copy->next); /* empty log: reset, then read again */
    } else if (err == ERR_NOT_FOUND)
        records_end(copy);
    else
        end(copy, err);
}

static void read_next(struct migrate_copy *copy)
{
    enum err err = stop_reason(copy);
    if (err) {
        end(copy, err);
        return;
    }
    copy->read = (struct broker_read){.call.done = read_done,
                                      .offset = copy->next,
                                      .epoch = BROKER_EPOCH_ANY,
                                      .size_max = READ_SIZE,
                                      .want_one = true,
                                      .want_memory = true};
    broker_read(copy->core, copy->from, &copy->read);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct migrate_copy *copy = CONTAINER_OF(timer, struct migrate_copy, timer);
    enum err err = stop_reason(copy);
    if (err)
        end(copy, err);
    else if (copy->at < copy->size)
        append_all(copy);
    else
        read_next(copy);
}

/* --- entry points ----------------------------------------------------------------------------- */

static void state_known(struct broker_call *call)
{
    struct migrate_copy *copy = CONTAINER_OF(call, struct migrate_copy, state.call);
    if (call->err) {
        end(copy, call->err);
        return;
    }
    copy->end = copy->state.end;
    if (copy->step == MIGRATE_COPY_RECORDS)
        copy->next = copy->start = copy->state.log_start;
    read_next(copy);
}

static void copy_arrive(struct core *core, struct core_message *message)
{
    struct migrate_copy *copy = CONTAINER_OF(message, struct migrate_copy, message);
    copy->to = cluster_replicas_find(copy->home->replicas, &copy->key);
    if (!copy->to || !copy->to->log) {
        result_send(copy, ERR_MOVED);
        return;
    }
    copy->to->in_flight++;
    copy->size = copy->at = 0;
    copy->state = (struct broker_partition_state){.call.done = state_known};
    broker_partition_state(copy->core, copy->from, &copy->state);
}

static void copy_send(struct migrate_copy *copy)
{
    copy->message.run = copy_arrive;
    core_send(cluster_homes_at(copy->home->all, 0)->core, core_id(copy->core), &copy->message);
}

void migrate_copy_start(struct migrate_copy *copy)
{
    copy->core = copy->home->core;
    core_timer_init(&copy->timer, timer_run);
    copy->step = MIGRATE_COPY_RECORDS;
    copy->has_begun = false;
    copy->bytes = 0;
    copy_send(copy);
}

void migrate_copy_finish(struct migrate_copy *copy)
{
    copy->step = MIGRATE_COPY_END;
    copy_send(copy);
}

void migrate_copy_drop(struct migrate_copy *copy)
{
    if (copy->core)
        core_timer_cancel(copy->core, &copy->timer);
    buf_unref(copy->buf);
    copy->buf = NULL;
}
