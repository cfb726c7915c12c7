// Passes the rows of the outbox to a receiver in order, and repeats each attempt that fails.
// SPDX-License-Identifier: Apache-2.0
//
// Each call of continuous_delivery_run() takes one action, so the task checks the creator's rights
// before every attempt. A failed attempt does not fail the task, because a restart would send the
// earlier rows of its batch again each time.
//
// When all rows of a batch have their answer, one transaction deletes the batch and writes the dead
// letters of the refused ones. A crash therefore repeats attempts, but loses no row and doubles no
// dead letter. That transaction has no progress record, because a restore would then begin after
// the rest of the outbox. The counts of dead letters are stored with the next step.
#include "sql/continuous/delivery.h"

#include <stdlib.h>

#include "lib/base/backoff.h"
#include "lib/base/units.h"
#include "sql/continuous/shared.h"

#define BACKOFF_NS     (250 * NS_PER_MS) /* doubles with each failure */
#define BACKOFF_NS_MAX (16 * NS_PER_S)

static struct continuous_batch *first_of(const struct continuous_task *task)
{
    return LIST_ENTRY(task->outbox.next, struct continuous_batch, node);
}

struct slice continuous_delivery_rest(const struct continuous_delivery *delivery)
{
    const struct codec_output *records = &first_of(delivery->task)->build.records;
    CHECK(delivery->done_size <= records->size);
    return slice_make(records->data + delivery->done_size, records->size - delivery->done_size);
}

/* --- the status ------------------------------------------------------------------------------- */

static void status_update(struct continuous_task *task, const struct diag *reason)
{
    struct continuous_status *status = &task->status;
    if (reason && strcmp(status->reason.text, reason->text) != 0)
        log_warn(core_logger(task->core), "continuous", "query %s is retrying: %s",
                 (const char *)task->query->definition->statement.name.data, reason->text);
    if (reason)
        status->reason = *reason;
    else
        status->reason.text[0] = 0;
    status->state = reason ? CONTINUOUS_STATE_RETRYING : CONTINUOUS_STATE_RUNNING;
}

/* The rows that wait in the outbox count as lag, so that an outage never shows a lag of 0. Before
 * the task's first look, the lag is unknown. */
static void lag_update(struct continuous_task *task)
{
    int64_t lag = MAX(continuous_task_lag(task), (int64_t)0);
    list_for_each (node, &task->outbox)
        lag += LIST_ENTRY(node, struct continuous_batch, node)->build.header.record_count;
    task->status.lag = task->look_ns ? lag : -1;
    continuous_status_publish(task->query->continuous->shared);
}

/* --- answers ---------------------------------------------------------------------------------- */

/* The dead letter keeps the headers, such as the id by which the receiver's log can be searched. */
enum err continuous_delivery_reject(struct continuous_delivery *delivery, struct record row,
                                    const char *reason)
{
    struct continuous_task *task = delivery->task;
    struct record_header *headers = calloc((size_t)row.header_count + 1, sizeof(*headers));
    if (!headers)
        return ERR_NO_MEMORY;
    struct build_record record = {.timestamp_ms = first_of(task)->build.header.base_timestamp_ms +
                                                  row.timestamp_delta_ms,
                                  .key = row.key,
                                  .value = row.value,
                                  .headers = headers};
    while (record.header_count < (size_t)row.header_count &&
           record_headers_next(&row.headers, &headers[record.header_count]) == ERR_OK)
        record.header_count++;
    enum err err = continuous_output_reject(task, record, "refused", reason);
    free(headers);
    return err;
}

void continuous_delivery_answered(struct continuous_delivery *delivery, size_t size, enum err err)
{
    delivery->failure_count = 0;
    delivery->done_size += size;
    if (!err && delivery->task->waiting_count == 0)
        status_update(delivery->task, NULL);
    continuous_task_done(delivery->task, err);
}

void continuous_delivery_save(struct continuous_delivery *delivery)
{
    struct continuous_task *task = delivery->task;
    enum err err = continuous_output_requeue(task, delivery->done_size);
    delivery->done_size = delivery->failure_count = 0;
    if (err)
        continuous_task_done(task, err);
    else
        continuous_port_commit(task);
}

void continuous_delivery_failed(struct continuous_delivery *delivery, const struct diag *reason,
                                uint64_t pause_ns)
{
    struct continuous_task *task = delivery->task;
    uint64_t delay_ns = backoff_delay(BACKOFF_NS, BACKOFF_NS_MAX, delivery->failure_count++);
    delivery->retry_ns = core_now_ns(task->core) + MAX(delay_ns, pause_ns);
    status_update(task, reason);
    continuous_task_done(task, ERR_OK);
}

/* --- attempts --------------------------------------------------------------------------------- */

/* Unlike a stream, a receiver gets nothing while its sink is paused: it may be the reason. */
enum err continuous_delivery_admit(struct continuous_task *task)
{
    return task->query->definition->is_paused
               ? continuous_task_fail(task, CONTINUOUS_HALT_ERROR, CONTINUOUS_TASK_PAUSED)
               : ERR_OK;
}

bool continuous_delivery_is_due(const struct continuous_task *task)
{
    const struct continuous_delivery *delivery = task->delivery;
    return !list_empty(&task->outbox) ||
           (delivery->ops->is_idle_due && delivery->ops->is_idle_due(delivery));
}

enum err continuous_delivery_send(struct continuous_delivery *delivery,
                                  struct continuous_courier_call *call)
{
    struct continuous_query *query = delivery->task->query;
    delivery->call = call;
    call->endpoint = continuous_external_endpoint(query->continuous, query->definition);
    return continuous_courier_send(&query->continuous->courier, call);
}

const struct continuous_courier_call *continuous_delivery_call(const struct continuous_task *task)
{
    return task->delivery ? task->delivery->call : NULL;
}

static enum err batch_end(struct continuous_task *task)
{
    enum err err = continuous_output_dequeue(task);
    task->delivery->done_size = 0;
    if (!err)
        continuous_port_commit(task);
    return err;
}

/* The wait ends with a look at the inputs, which keeps the lag current. */
static void wait_end(struct core *core, struct core_timer *timer)
{
    struct continuous_task *task = CONTAINER_OF(timer, struct continuous_delivery, timer)->task;
    enum err err = task->must_stop ? ERR_CANCELLED : task->port.err;
    if (err) {
        continuous_task_done(task, err);
        return;
    }
    task->look_ns = core_now_ns(core);
    task->is_woken = true; /* the next look would find no news */
    continuous_port_look(task);
}

void continuous_delivery_run(struct continuous_task *task)
{
    struct continuous_delivery *delivery = task->delivery;
    uint64_t now_ns = core_now_ns(task->core);
    bool is_idle = list_empty(&task->outbox);
    bool is_waiting = !is_idle && now_ns < delivery->retry_ns;
    if (!is_idle && (delivery->done_size == 0 || delivery->failure_count > 0))
        lag_update(task);
    task->port.err = ERR_OK;
    enum err err = is_waiting                                     ? ERR_OK
                   : is_idle                                      ? delivery->ops->idle(delivery)
                   : continuous_delivery_rest(delivery).size == 0 ? batch_end(task)
                                                                  : delivery->ops->send(delivery);
    if (!is_waiting && !err)
        return;
    task->port.err = err;
    core_timer_set(task->core, &delivery->timer,
                   err ? now_ns : MIN(delivery->retry_ns, now_ns + NS_PER_S));
}

/* --- starting and stopping -------------------------------------------------------------------- */

void *continuous_delivery_open(struct continuous_task *task, size_t size,
                               const struct continuous_delivery_ops *ops)
{
    CHECK(size >= sizeof(*task->delivery));
    struct continuous_delivery *delivery = task->delivery = calloc(1, size);
    if (!delivery)
        return NULL;
    delivery->ops = ops;
    delivery->task = task;
    core_timer_init(&delivery->timer, wait_end);
    return delivery;
}

void continuous_delivery_cancel(struct continuous_task *task)
{
    struct continuous_delivery *delivery = task->delivery;
    if (!delivery)
        return;
    bool is_withdrawn = delivery->call && continuous_courier_withdraw(delivery->call);
    if (delivery->ops->cancel(delivery) || is_withdrawn || core_timer_is_set(&delivery->timer))
        core_timer_set(task->core, &delivery->timer, 0);
}

void continuous_delivery_discard(struct continuous_task *task)
{
    if (task->delivery)
        task->delivery->done_size = 0;
}

void continuous_delivery_close(struct continuous_task *task)
{
    struct continuous_delivery *delivery = task->delivery;
    if (!delivery)
        return;
    CHECK(!core_timer_is_set(&delivery->timer));
    delivery->ops->deinit(delivery);
    free(delivery);
    task->delivery = NULL;
}
