// Reads, watches and appends for a task, and runs its transactions.
// SPDX-License-Identifier: Apache-2.0
#include "service/continuous/port.h"

#include <stdio.h>
#include <stdlib.h>

#include "service/continuous/task.h"

/* In the stored name of an account, '_' is followed by two hexadecimal digits. */
#define NO_ACCOUNT             "_query."
#define TRANSACTION_TIMEOUT_MS 60000
#define APPEND_WAIT_NS         UINT64_C(30000000000)

#define TASK_OF(pointer, member) CONTAINER_OF(pointer, struct continuous_task, port.member)

struct slice continuous_port_state_name(const struct uuid *state_id, char *memory)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(state_id, id);
    (void)snprintf(memory, CONTINUOUS_PORT_NAME_SIZE, BROKER_TOPIC_NAME_HIDDEN NO_ACCOUNT "%s", id);
    return slice_text(memory);
}

struct slice continuous_port_transactional_id(const struct uuid *state_id, uint32_t task_index,
                                              char *memory)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(state_id, id);
    (void)snprintf(memory, CONTINUOUS_PORT_NAME_SIZE, "%c" NO_ACCOUNT "%s.%u", BROKER_ACCOUNT_MARK,
                   id, task_index);
    return slice_text(memory);
}

/* --- the transactional id --------------------------------------------------------------------- */

void continuous_port_fence(struct core *core, struct slice id, struct transaction_init *init,
                           void (*done)(struct broker_call *call))
{
    *init = (struct transaction_init){
        .of = {.call.done = done, .id = id, .producer_id = -1, .epoch = -1},
        .timeout_ms =
            MIN(TRANSACTION_TIMEOUT_MS, broker_settings_now(core)->transaction_max_timeout_ms)};
    transaction_init(core, init);
}

static void transaction_fail(struct continuous_task *task, enum err err)
{
    continuous_task_done(task, continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                                    "The transaction failed: %s.", err_text(err)));
}

static void claim_done(struct broker_call *call)
{
    struct continuous_task *task = TASK_OF(call, init.of.call);
    task->port.producer_id = task->port.init.of.producer_id;
    task->port.epoch = task->port.init.of.epoch;
    if (call->err)
        transaction_fail(task, call->err);
    else
        continuous_task_done(task, ERR_OK);
}

void continuous_port_claim(struct continuous_task *task)
{
    struct continuous_port *port = &task->port;
    struct slice id = continuous_port_transactional_id(&task->query->definition->state.id,
                                                       task->index, port->transactional_id);
    port->is_in_transaction = false;
    continuous_port_fence(task->core, id, &port->init, claim_done);
}

/* --- appending -------------------------------------------------------------------------------- */

static void batch_append(struct continuous_batch *batch, void (*done)(struct broker_call *call))
{
    struct core *core = batch->task->core;
    size_t size = build_size(&batch->build);
    struct buf *buf = buf_pool_get(core_buffers(core), size);
    batch->append = (struct broker_append){.call.done = done,
                                           .batch = {.buf = buf, .size = (uint32_t)size},
                                           .internal = batch->topic->internal,
                                           .is_open = true,
                                           .is_verified = true,
                                           .verify_end = INT64_MAX,
                                           .acks_all = true,
                                           .wait_ns = APPEND_WAIT_NS};
    if (!buf) {
        broker_call_fail(core, &batch->append.call, ERR_NO_MEMORY);
        return;
    }
    build_write(&batch->build, buf->data);
    broker_append(core, batch->topic, batch->partition, &batch->append);
}

/* Frees the batch of a completed append, and reports an error as the task's failure. A stream that
 * refuses a batch may only be full, so that is tried again. */
static enum err batch_end(struct continuous_batch *batch)
{
    const struct broker_call *call = &batch->append.call;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    struct slice name = batch->topic->internal
                            ? SLICE_LITERAL("the state topic")
                            : broker_account_topic_plain(batch->topic->name, memory);
    bool is_final = !batch->topic->stream_config &&
                    (call->err == ERR_RECORD_INVALID || call->err == ERR_TIMESTAMP ||
                     call->err == ERR_TOO_LARGE || call->err == ERR_INVALID);
    enum err err = call->err;
    if (err && !batch->task->port.err)
        (void)continuous_task_fail(
            batch->task, is_final ? CONTINUOUS_HALT_ERROR : CONTINUOUS_HALT_RETRY,
            "The query cannot write to %.*s: %s.", (int)name.size, (const char *)name.data,
            call->diag.text[0] ? call->diag.text : err_text(err));
    buf_unref(batch->append.batch.buf);
    free(batch->append.faults);
    continuous_output_free(batch);
    return err;
}

/* --- committing ------------------------------------------------------------------------------- */

static struct transaction_call call_of(const struct continuous_port *port,
                                       void (*done)(struct broker_call *call))
{
    return (struct transaction_call){.call.done = done,
                                     .id = slice_text(port->transactional_id),
                                     .producer_id = port->producer_id,
                                     .epoch = port->epoch};
}

static void end_done(struct broker_call *call)
{
    struct continuous_task *task = TASK_OF(call, end.of.call);
    task->port.is_in_transaction = call->err != ERR_OK;
    if (call->err)
        transaction_fail(task, call->err);
    else
        continuous_task_done(task, ERR_OK);
}

static void append_done(struct broker_call *call)
{
    struct continuous_batch *batch = CONTAINER_OF(call, struct continuous_batch, append.call);
    struct continuous_task *task = batch->task;
    struct continuous_port *port = &task->port;
    if (batch->progress_index >= 0)
        port->progress_offset = batch->append.base_offset + batch->progress_index;
    enum err err = batch_end(batch);
    port->err = port->err ? port->err : err;
    if (--port->pending_count > 0)
        return;
    if (port->err) {
        continuous_task_done(task, port->err);
        return;
    }
    port->end = (struct transaction_end){.of = call_of(port, end_done), .commit = true};
    transaction_end(task->core, &port->end);
}

static void add_done(struct broker_call *call)
{
    struct continuous_task *task = TASK_OF(call, add.of.call);
    free(task->port.places);
    if (call->err) {
        transaction_fail(task, call->err);
        return;
    }
    list_for_each (node, &task->batches) {
        task->port.pending_count++;
        batch_append(LIST_ENTRY(node, struct continuous_batch, node), append_done);
    }
}

void continuous_port_commit(struct continuous_task *task)
{
    struct continuous_port *port = &task->port;
    size_t count = 0;
    list_for_each (node, &task->batches)
        count++;
    port->places = calloc(MAX(count, (size_t)1), sizeof(*port->places));
    if (!port->places) {
        transaction_fail(task, ERR_NO_MEMORY);
        return;
    }
    port->add = (struct transaction_add){.of = call_of(port, add_done), .places = port->places};
    list_for_each (node, &task->batches) {
        const struct continuous_batch *batch = LIST_ENTRY(node, struct continuous_batch, node);
        if (batch->is_first)
            port->places[port->add.place_count++] = (struct transaction_place){
                .topic = batch->topic->name, .partition = batch->partition};
    }
    port->err = ERR_OK;
    port->is_in_transaction = true;
    transaction_add(task->core, &port->add);
}

/* --- the outbox ------------------------------------------------------------------------------- */

static void tombstone_done(struct broker_call *call)
{
    struct continuous_batch *batch = CONTAINER_OF(call, struct continuous_batch, append.call);
    struct continuous_task *task = batch->task;
    continuous_task_done(task, batch_end(batch));
}

static void deliver_done(struct broker_call *call)
{
    struct continuous_batch *batch = CONTAINER_OF(call, struct continuous_batch, append.call);
    struct continuous_task *task = batch->task;
    uint32_t number = batch->number;
    enum err err = batch_end(batch);
    batch = err ? NULL : continuous_output_tombstone(task, number);
    if (batch)
        batch_append(batch, tombstone_done);
    else
        continuous_task_done(task, err ? err : ERR_NO_MEMORY);
}

/* Only one batch is unconfirmed at a time, so the target recognizes a repeat by its sequence. */
void continuous_port_deliver(struct continuous_task *task)
{
    struct continuous_batch *batch = LIST_ENTRY(task->outbox.next, struct continuous_batch, node);
    task->port.err = ERR_OK;
    batch->topic = task->target.topic;
    batch_append(batch, deliver_done);
}

/* --- the by-key topic ------------------------------------------------------------------------- */

/* After an error, the trim that follows the next step deletes these records too. */
static void trim_done(struct broker_call *call)
{
    continuous_task_done(TASK_OF(call, trim.call), ERR_OK);
}

void continuous_port_trim(struct continuous_task *task)
{
    const struct continuous_partition *own = &task->partitions[task->partition_count - 1];
    task->port.trim = (struct broker_trim){.call.done = trim_done, .offset = own->position};
    if (own->position > own->log_start)
        broker_trim(task->core, broker_partition_at(task->by_key.topic, (int32_t)own->index),
                    &task->port.trim);
    else
        continuous_task_done(task, ERR_OK);
}

/* --- offsets and watches ---------------------------------------------------------------------- */

static void looks_done(struct broker_routed_batch *looks)
{
    struct continuous_task *task = TASK_OF(looks, looks);
    enum err err = ERR_OK;
    for (size_t i = 0; i < looks->count && !err; i++) {
        const struct broker_routed_call *look = &looks->list[i];
        struct continuous_partition *partition = &task->partitions[i];
        if (look->err) {
            err = continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                       "Partition %d of %s cannot be read: %s.", look->partition,
                                       partition->input->stored->name, err_text(look->err));
            break;
        }
        partition->log_start = look->log_start;
        partition->stable = look->end;
        partition->end = broker_topic_is_in_cluster(task->core, look->topic)
                             ? look->end
                             : look->read.high_watermark;
    }
    free(looks->list);
    continuous_task_done(task, err);
}

void continuous_port_look(struct continuous_task *task)
{
    struct broker_routed_batch *looks = &task->port.looks;
    *looks = (struct broker_routed_batch){
        .done = looks_done,
        .list = calloc(task->partition_count + 1, sizeof(*looks->list)),
        .count = task->partition_count};
    if (!looks->list) {
        continuous_task_done(task, ERR_NO_MEMORY);
        return;
    }
    for (size_t i = 0; i < looks->count; i++) {
        const struct continuous_partition *partition = &task->partitions[i];
        looks->list[i] = (struct broker_routed_call){.topic = partition->input->source.topic,
                                                     .partition = (int32_t)partition->index,
                                                     .is_committed = true};
    }
    broker_routed_all_ends(task->core, looks);
}

static void watch_done(struct broker_call *call)
{
    struct continuous_task *task =
        CONTAINER_OF(call, struct continuous_partition, watch.call)->input->task;
    task->port.armed_count--;
    continuous_task_wake(task);
}

/* A watch that is still armed needs no change, because its partition has not grown. */
void continuous_port_watch(struct continuous_task *task)
{
    for (size_t i = 0; i < task->partition_count; i++) {
        struct continuous_partition *partition = &task->partitions[i];
        if (partition->watch.armed || !partition->is_read)
            continue;
        partition->watch = (struct broker_watch){
            .call.done = watch_done, .offset = partition->stable, .read_committed = true};
        task->port.armed_count++;
        broker_watch_arm(
            task->core,
            broker_partition_at(partition->input->source.topic, (int32_t)partition->index),
            &partition->watch);
    }
}

void continuous_port_unwatch(struct continuous_task *task)
{
    for (size_t i = 0; i < task->partition_count; i++)
        broker_watch_disarm(task->core, &task->partitions[i].watch);
}

/* --- reading ---------------------------------------------------------------------------------- */

void continuous_port_release(struct continuous_task *task)
{
    if (task->port.is_fetch_held)
        broker_read_release(&task->port.fetch.read);
    task->port.is_fetch_held = false;
}

static void fetch_done(struct broker_routed_call *routed)
{
    struct continuous_port *port = CONTAINER_OF(routed, struct continuous_port, fetch);
    port->is_fetch_held = !routed->err;
    query_core_call_reply(&port->fetch_call);
}

static void fetch_serve(struct core *core, struct query_core_call *core_call)
{
    struct continuous_task *task = TASK_OF(core_call, fetch_call);
    struct continuous_port *port = &task->port;
    continuous_port_release(task);
    port->fetch = (struct broker_routed_call){.done = fetch_done,
                                              .topic = port->asked->topic,
                                              .partition = port->asked->partition,
                                              .is_committed = true,
                                              .read = {.offset = port->asked->offset,
                                                       .size_max = port->asked->size_max,
                                                       .mask = port->asked->mask,
                                                       .want_one = true}};
    broker_routed_read(core, &port->fetch, port->asked->offset_limit);
}

enum err continuous_port_fetch(struct continuous_task *task,
                               const struct continuous_port_fetch *fetch, struct query_batches *out)
{
    struct continuous_port *port = &task->port;
    port->asked = fetch;
    port->fetch_call.run = fetch_serve;
    query_core_call_send(task->job.replies, &port->fetch_call);
    bool is_answered = query_core_call_wait(&port->fetch_call);
    CHECK(is_answered); /* the reply queue is stopped only when no job is running */
    const struct query_batches_source source = {
        .os = task->job.meter.os,
        .read = &port->fetch.read,
        .range = {fetch->offset, fetch->offset_limit ? fetch->offset_limit : INT64_MAX, INT64_MIN}};
    return port->fetch.err ? port->fetch.err : query_batches_fill(out, &source);
}
