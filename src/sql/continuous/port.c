// Reads, watches and appends for a task, and runs its transactions.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/port.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/append.h"
#include "broker/leader.h"
#include "broker/query_ids.h"
#include "lib/base/point.h"
#include "sql/continuous/task.h"

#define TASK_OF(pointer, member) CONTAINER_OF(pointer, struct continuous_task, port.member)

struct slice continuous_port_state_name(const struct continuous *continuous,
                                        const struct uuid *state_id, char *memory)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(state_id, id);
    (void)snprintf(memory, CONTINUOUS_PORT_NAME_SIZE, "%s%s",
                   continuous->shared ? BROKER_QUERY_NAMES_STATE
                                      : BROKER_TOPIC_NAME_HIDDEN BROKER_QUERY_IDS_ACCOUNT,
                   id);
    return slice_text(memory);
}

struct slice continuous_port_transactional_id(const struct continuous_query *query,
                                              uint32_t task_index, char *memory)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&query->definition->state.id, id);
    if (query->continuous->shared)
        (void)snprintf(memory, CONTINUOUS_PORT_NAME_SIZE, BROKER_QUERY_NAMES_STATE "%s.%u", id,
                       task_index);
    else
        (void)snprintf(memory, CONTINUOUS_PORT_NAME_SIZE, "%c" BROKER_QUERY_IDS_ACCOUNT "%s.%u",
                       BROKER_ACCOUNT_MARK, id, task_index);
    return slice_text(memory);
}

/* --- the transactional id --------------------------------------------------------------------- */

static void transaction_fail(struct continuous_task *task, enum err err)
{
    continuous_task_done(task, continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                                    "The transaction failed: %s.",
                                                    broker_append_internal_text(err)));
}

static void claim_done(struct continuous_transaction *transaction, enum err err)
{
    struct continuous_task *task = TASK_OF(transaction, transaction);
    if (err)
        transaction_fail(task, err);
    else
        continuous_task_done(task, ERR_OK);
}

/* A deposed leader must not fence its successor, and a new one must not restore before it knows
 * which steps are committed. Each step appends to this very partition, so it commits only if the
 * node has led the partition ever since. */
void continuous_port_claim(struct continuous_task *task)
{
    struct continuous_port *port = &task->port;
    struct continuous *continuous = task->query->continuous;
    struct slice id =
        continuous_port_transactional_id(task->query, task->index, port->transactional_id);
    port->is_in_transaction = false;
    if (continuous->shared &&
        !broker_leader_is_established(broker_partition_at(task->state.topic, (int32_t)task->index)))
        continuous_task_done(
            task, continuous_task_fail(
                      task, CONTINUOUS_HALT_RETRY,
                      "The cluster has not confirmed that this node leads the state topic."));
    else
        continuous_transaction_claim(&port->transaction, continuous, id, claim_done);
}

/* --- appending -------------------------------------------------------------------------------- */

static struct continuous_batch *batch_of(struct broker_call *call)
{
    return CONTAINER_OF(call, struct continuous_batch, append.local.call);
}

static void batch_append(struct continuous_batch *batch, void (*done)(struct broker_call *call))
{
    batch->append.local.call.done = done;
    continuous_transaction_append(&batch->task->port.transaction, batch->topic, batch->partition,
                                  &batch->build, &batch->append);
}

/* Frees the batch of a completed append, and reports an error as the task's failure. A stream that
 * refuses a batch for another reason than its size may only be full, so that is tried again. */
static enum err batch_end(struct continuous_batch *batch)
{
    const struct broker_call *call = &batch->append.local.call;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    struct slice name = batch->topic->internal
                            ? SLICE_LITERAL("the state topic")
                            : broker_account_topic_plain(batch->topic->name, memory);
    bool is_final =
        call->err == ERR_TOO_LARGE ||
        (!batch->topic->stream_config && (call->err == ERR_RECORD_INVALID ||
                                          call->err == ERR_TIMESTAMP || call->err == ERR_INVALID));
    enum err err = call->err;
    if (err && !batch->task->port.err)
        (void)continuous_task_fail(
            batch->task, is_final ? CONTINUOUS_HALT_ERROR : CONTINUOUS_HALT_RETRY,
            "The query cannot write to %.*s: %s.", (int)name.size, (const char *)name.data,
            call->diag.text[0] ? call->diag.text : err_text(err));
    continuous_transaction_release(&batch->append);
    continuous_output_free(batch);
    return err;
}

/* --- committing ------------------------------------------------------------------------------- */

static void sequences_reset(const struct continuous_destination *destination)
{
    for (size_t i = 0; destination->topic && i < destination->topic->partition_count; i++)
        destination->slots[i].sequence = 0;
}

static void end_done(struct continuous_transaction *transaction, enum err err)
{
    struct continuous_task *task = TASK_OF(transaction, transaction);
    task->port.is_in_transaction = err != ERR_OK;
    if (task->query->continuous->shared) {
        sequences_reset(&task->target);
        sequences_reset(&task->dead);
        sequences_reset(&task->state);
        sequences_reset(&task->by_key);
        sequences_reset(&task->history);
    }
    if (err)
        transaction_fail(task, err);
    else
        continuous_task_done(task, ERR_OK);
}

static void append_done(struct broker_call *call);

/* Appends as many batches as a partition can queue, and at least one. A step that overflowed the
 * queue by itself would fail each time that it is repeated. */
static void batches_append(struct continuous_task *task)
{
    size_t size = 0;
    DCHECK(task->port.pending_count == 0);
    list_for_each (node, &task->batches) {
        struct continuous_batch *batch = LIST_ENTRY(node, struct continuous_batch, node);
        size += build_size(&batch->build);
        if (task->port.pending_count > 0 && size > BROKER_APPEND_QUEUE_SIZE_MAX)
            break;
        task->port.pending_count++;
        batch_append(batch, append_done);
    }
}

static void append_done(struct broker_call *call)
{
    struct continuous_batch *batch = batch_of(call);
    struct continuous_task *task = batch->task;
    struct continuous_port *port = &task->port;
    if (batch->progress_index >= 0)
        port->progress_offset = batch->append.local.base_offset + batch->progress_index;
    enum err err = batch_end(batch);
    port->err = port->err ? port->err : err;
    if (--port->pending_count > 0)
        return;
    if (port->err) {
        continuous_task_done(task, port->err);
        return;
    }
    if (!list_empty(&task->batches)) {
        batches_append(task);
        return;
    }
    /* Invariant 1: every batch of the step is in the transaction. */
    DCHECK(port->is_in_transaction);
    continuous_transaction_end(&port->transaction, true, end_done);
}

static void add_done(struct continuous_transaction *transaction, enum err err)
{
    struct continuous_task *task = TASK_OF(transaction, transaction);
    free(task->port.places);
    if (err) {
        transaction_fail(task, err);
        return;
    }
    batches_append(task);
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
    count = 0;
    list_for_each (node, &task->batches) {
        const struct continuous_batch *batch = LIST_ENTRY(node, struct continuous_batch, node);
        if (batch->is_first)
            port->places[count++] = (struct transaction_place){.topic = batch->topic->name,
                                                               .partition = batch->partition};
    }
    port->err = ERR_OK;
    port->is_in_transaction = true;
    continuous_transaction_add(&port->transaction, port->places, count, add_done);
}

/* --- the outbox ------------------------------------------------------------------------------- */

static void tombstone_done(struct broker_call *call)
{
    struct continuous_batch *batch = batch_of(call);
    struct continuous_task *task = batch->task;
    continuous_task_done(task, batch_end(batch));
}

static void deliver_done(struct broker_call *call)
{
    struct continuous_batch *batch = batch_of(call);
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

static void remote_trim_done(struct cluster_trim *trim)
{
    continuous_task_done(TASK_OF(trim, remote_trim), ERR_OK);
}

void continuous_port_trim(struct continuous_task *task)
{
    const struct continuous_partition *own = &task->partitions[task->partition_count - 1];
    const struct broker_topic *topic = task->by_key.topic;
    struct broker_partition *led = broker_partition_at(topic, (int32_t)own->index);
    if (own->position <= own->log_start) {
        continuous_task_done(task, ERR_OK);
    } else if (led) {
        task->port.trim = (struct broker_trim){.call.done = trim_done, .offset = own->position};
        broker_trim(task->core, led, &task->port.trim);
    } else {
        task->port.remote_trim = (struct cluster_trim){.done = remote_trim_done,
                                                       .topic_id = topic->id,
                                                       .name = topic->name,
                                                       .partition = (int32_t)own->index,
                                                       .offset = own->position};
        cluster_trims_send(task->query->continuous->options.cluster, &task->port.remote_trim);
    }
}

/* --- offsets and watches ---------------------------------------------------------------------- */

/* A look at a cluster's partition finds only one end. So there the list has each partition twice,
 * first for the last stable offset and then for the high watermark. */
static void looks_done(struct broker_routed_batch *looks)
{
    struct continuous_task *task = TASK_OF(looks, looks);
    enum err err = ERR_OK;
    task->port.has_news = false;
    for (size_t i = 0; i < task->partition_count; i++) {
        const struct broker_routed_call *look = &looks->list[i];
        const struct broker_routed_call *high = look + (looks->count - task->partition_count);
        struct continuous_partition *partition = &task->partitions[i];
        if (look->err || high->err) {
            struct diag why;
            broker_routed_explain(look->err ? look : high, &why);
            err = continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                       "Partition %d of %s cannot be read: %s.", look->partition,
                                       partition->input->stored->name, why.text);
            break;
        }
        int64_t end = high == look ? look->read.high_watermark : MAX(high->end, look->end);
        task->port.has_news |= partition->stable != look->end || partition->end != end;
        int32_t leader = broker_routed_leader(task->core, &look->topic->id, look->partition);
        if (partition->leader >= 0 && partition->leader != leader)
            continuous_task_disturb(task);
        partition->leader = leader;
        partition->log_start = look->log_start;
        partition->stable = partition->looked = look->end;
        if (partition->position >= 0 && partition->position + 1 < look->end &&
            FAULT_POINT("continuous: the stable end of an input is inside a batch"))
            partition->stable--;
        partition->end = end;
    }
    free(looks->list);
    continuous_task_done(task, err);
}

/* Returns false if out of memory. */
static bool looks_begin(struct continuous_task *task, size_t count,
                        void (*done)(struct broker_routed_batch *looks))
{
    struct broker_routed_batch *looks = &task->port.looks;
    *looks = (struct broker_routed_batch){
        .done = done, .list = calloc(count + 1, sizeof(*looks->list)), .count = count};
    if (!looks->list)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct continuous_partition *partition =
            &task->partitions[i < task->partition_count ? i : i - task->partition_count];
        looks->list[i] = (struct broker_routed_call){.topic = partition->input->source.topic,
                                                     .partition = (int32_t)partition->index,
                                                     .read_committed = i < task->partition_count,
                                                     .may_retry = true,
                                                     .is_cancelled = &task->job.meter.is_cancelled};
    }
    broker_routed_all_ends(task->core, looks);
    return true;
}

void continuous_port_look(struct continuous_task *task)
{
    if (!looks_begin(task, task->partition_count * (task->query->continuous->shared ? 2 : 1),
                     looks_done))
        continuous_task_done(task, ERR_NO_MEMORY);
}

static void measure_done(struct broker_routed_batch *looks)
{
    struct continuous_task *task = TASK_OF(looks, looks);
    int64_t growth = 0;
    for (size_t i = 0; i < looks->count; i++)
        if (!looks->list[i].err && task->partitions[i].is_read)
            growth += looks->list[i].end - task->partitions[i].looked;
    free(looks->list);
    continuous_task_measured(task, growth);
}

void continuous_port_measure(struct continuous_task *task)
{
    if (!looks_begin(task, task->partition_count, measure_done))
        continuous_task_measured(task, 0);
}

static void watch_done(struct broker_call *call)
{
    struct continuous_task *task =
        CONTAINER_OF(call, struct continuous_partition, watch.call)->input->task;
    task->port.armed_count--;
    continuous_task_wake(task);
}

/* A watch that is still armed needs no change, because its partition has not grown. */
bool continuous_port_watch(struct continuous_task *task)
{
    bool is_whole = true;
    for (size_t i = 0; i < task->partition_count; i++) {
        struct continuous_partition *partition = &task->partitions[i];
        if (partition->watch.armed || !partition->is_read)
            continue;
        struct broker_partition *led =
            broker_partition_at(partition->input->source.topic, (int32_t)partition->index);
        is_whole &= led != NULL;
        if (!led)
            continue;
        partition->watch = (struct broker_watch){
            .call.done = watch_done, .offset = partition->stable, .read_committed = true};
        task->port.armed_count++;
        broker_watch_arm(task->core, led, &partition->watch);
    }
    return is_whole;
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
                                              .read_committed = true,
                                              .may_retry = true,
                                              .is_cancelled = &task->job.meter.is_cancelled,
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
