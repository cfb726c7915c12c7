// Leads a task through its stages on core 0, and decides what follows a failure.
// SPDX-License-Identifier: Apache-2.0
//
// Each input record must affect a query's output exactly once, although the process can die at any
// moment and the task can move to another node. A step changes four things: the output, the dead
// letters, the operator's state and the positions in the input. If one were stored without the
// others, a restart would lose or repeat records. All four are therefore records of one Kafka
// transaction, with the state and the positions in the task's partition of the state topic. The
// transaction coordinator provides atomicity and fences an earlier run of the task, and replication
// takes the state to the next node. The runtime needs no commit protocol of its own.
//
// The operator needs its state by key, and that may exceed memory, so it works on an SQLite file.
// The file cannot take part in the transaction. It is only a cache: it commits afterwards (FINISH),
// with the offset that it has reached in the state topic. A crash in between leaves the file
// behind, and the next start applies the rest (RESTORE). In the opposite order, the file could have
// changes that were aborted, and nothing could undo them.
//
// A stream takes no transactions. Its batches are committed to the state topic as an outbox, and
// then appended one at a time (DELIVER), so that the stream recognizes a repeat by its sequence. A
// file for an Iceberg table is likewise committed first and added afterwards; see sink.h.
//
// A user's SQL may run for long, so it runs on a thread (STEP). Rights, topics and transactions
// belong to core 0 (LOOK, COMMIT). The task alternates between the two with at most one job or call
// pending, so its fields need no lock, and no thread waits for a commit. The next step does not
// begin before the commit has ended. Overlapping them would hide that latency, but an abort would
// then have to undo two steps. Instead, a step takes in more records when more have arrived.
//
// All failures take one path. The task aborts its transaction, closes its file and forgets what it
// has in memory, and then starts as it does after a crash. That costs a restore even for a small
// error, but no stage needs code to undo its work, and every failure exercises the recovery.
#include "sql/continuous/task.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/mask.h"
#include "lib/base/backoff.h"
#include "lib/base/point.h"
#include "lib/base/units.h"
#include "sql/continuous/letters.h"
#include "sql/continuous/rights.h"
#include "sql/continuous/share.h"
#include "sql/continuous/shared.h"

#define BACKOFF_NS     (100 * NS_PER_MS) /* doubles with each failure */
#define BACKOFF_NS_MAX (64 * BACKOFF_NS)
#define POLL_NS_MIN    (10 * NS_PER_MS)
#define POLL_SHARE     4              /* the interval is 1/n of the time since the last step */
#define DELAY_NS_MAX   (2 * NS_PER_S) /* a look that is later or slower suggests a frozen node */
#define DISTURBED_IDLES                                                                            \
    3 /* after that, no partition is idle for this many times the option idle                      \
       */

static void advance(struct continuous_task *task);

static struct continuous_threads *threads_of(const struct continuous_task *task)
{
    return &task->query->continuous->threads;
}

enum err continuous_task_fail(struct continuous_task *task, enum continuous_halt halt,
                              const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(task->diag.text, sizeof(task->diag.text), format, arguments);
    va_end(arguments);
    task->failure = halt;
    return ERR_CANCELLED;
}

static void halt(struct continuous_task *task, enum err err)
{
    struct continuous_status *status = &task->status;
    if (!task->failure)
        (void)continuous_task_fail(task, CONTINUOUS_HALT_RETRY, "The query cannot continue: %s.",
                                   err_text(err));
    continuous_follow_request(task);
    task->halt = task->failure;
    task->failure_count++;
    task->stage = CONTINUOUS_STAGE_CLOSE;
    bool is_retry = task->halt == CONTINUOUS_HALT_RETRY;
    bool may_unmask =
        task->halt == CONTINUOUS_HALT_ERROR && continuous_letters_has_masked_source(task->query);
    if (!task->query->definition->is_paused && strcmp(status->reason.text, task->diag.text) != 0)
        log_warn(core_logger(task->core), "continuous", "query %s is %s: %s",
                 (const char *)task->query->definition->statement.name.data,
                 is_retry ? "retrying" : "paused",
                 may_unmask ? "see sys.queries; the reason may quote a masked field"
                            : task->diag.text);
    status->state = is_retry ? CONTINUOUS_STATE_RETRYING : CONTINUOUS_STATE_PAUSED;
    status->reason = task->diag;
    status->has_pending = status->is_behind = true;
    continuous_status_publish(task->query->continuous->shared);
}

/* --- jobs ------------------------------------------------------------------------------------- */

static enum err job_run(struct continuous_job *job)
{
    struct continuous_task *task = CONTAINER_OF(job, struct continuous_task, job);
    for (size_t i = 0; i < task->input_count; i++)
        task->inputs[i].decode.replies = job->replies;
    return task->work(task);
}

static void job_done(struct continuous_job *job, enum err err)
{
    struct continuous_task *task = CONTAINER_OF(job, struct continuous_task, job);
    continuous_port_release(task);
    continuous_share_update(task);
    continuous_task_done(task, err);
}

void continuous_task_submit(struct continuous_task *task,
                            enum err (*work)(struct continuous_task *task))
{
    task->work = work;
    task->is_busy = true;
    continuous_threads_submit(threads_of(task), &task->job,
                              task->stage == CONTINUOUS_STAGE_FINISH ||
                                  task->stage == CONTINUOUS_STAGE_CLOSE);
}

static void call(struct continuous_task *task, void (*port)(struct continuous_task *task))
{
    task->is_busy = true;
    port(task);
}

static enum err evaluator_close(struct continuous_task *task)
{
    operator_close(task->evaluator);
    task->evaluator = NULL;
    return ERR_OK;
}

/* --- starting and stopping -------------------------------------------------------------------- */

/* Returns the task's partition of the state topic if this node leads it, or else NULL. */
static const struct broker_partition *led_partition(const struct continuous_task *task)
{
    const struct broker_topic *topic =
        broker_topic_find_id(task->core, BROKER_SCOPE_CLUSTER, &task->query->definition->state.id);
    return topic ? broker_partition_at(topic, (int32_t)task->index) : NULL;
}

static bool belongs_here(const struct continuous_task *task)
{
    return !task->query->continuous->shared || led_partition(task);
}

static void start(struct continuous_task *task)
{
    task->stage = CONTINUOUS_STAGE_CLAIM;
    task->halt = task->failure = CONTINUOUS_HALT_NONE;
    task->must_stop = task->must_restart = false;
    task->limit_check_ns = task->due_ns = 0;
    task->status.has_pending = task->status.is_behind = true;
    task->published_crc = 0;
    task->is_announcing = task->is_announced = false;
    task->result = (struct operator_result){0};
    atomic_store(&task->job.meter.is_cancelled, false);
    if (task->status.state != CONTINUOUS_STATE_RETRYING)
        task->status.state = CONTINUOUS_STATE_STARTING;
    continuous_share_open(task);
    enum err err = continuous_topics_open(task);
    if (!err && !task->state.topic)
        err = continuous_topics_check(task);
    if (err)
        halt(task, err);
}

static void stop(struct continuous_task *task, bool must_restart)
{
    if (task->stage == CONTINUOUS_STAGE_STOPPED || (task->must_stop && must_restart))
        return;
    task->must_stop = true;
    task->must_restart = must_restart;
    atomic_store(&task->job.meter.is_cancelled, true);
    if (task->sink->cancel)
        task->sink->cancel(task);
    /* The timer runs advance(), so that nothing happens within a topic listener. */
    core_timer_set(task->core, &task->timer, 0);
}

/* Returns false while something remains to be closed; it then calls advance() again. */
static bool close_next(struct continuous_task *task)
{
    task->stage = CONTINUOUS_STAGE_CLOSE;
    core_timer_cancel(task->core, &task->timer);
    if (task->sink->discard)
        task->sink->discard(task);
    continuous_output_clear(task);
    continuous_share_end_step(task);
    if (task->port.is_in_transaction)
        call(task, continuous_port_claim);
    else if (task->evaluator)
        continuous_task_submit(task, evaluator_close);
    else if (task->port.armed_count > 0)
        continuous_port_unwatch(task);
    else
        return true;
    return false;
}

static void halted_wait(struct continuous_task *task)
{
    uint64_t delay_ns = task->halt == CONTINUOUS_HALT_RETRY
                            ? backoff_delay(BACKOFF_NS, BACKOFF_NS_MAX, task->failure_count - 1)
                            : NS_PER_S;
    task->stage = CONTINUOUS_STAGE_HALTED;
    core_timer_set(task->core, &task->timer, core_now_ns(task->core) + delay_ns);
}

/* Returns true if the task has started again. */
static bool wind_down(struct continuous_task *task)
{
    if (!close_next(task))
        return false;
    if (!task->must_stop) {
        halted_wait(task);
        return false;
    }
    continuous_topics_close(task);
    continuous_share_close(task);
    bool restarts = task->must_restart && belongs_here(task);
    if (restarts && continuous_shared_is_synced(task->query->continuous->shared)) {
        start(task);
        return true;
    }
    if (restarts) /* another node may have led meanwhile */
        continuous_unsettle(task->query);
    task->stage = CONTINUOUS_STAGE_STOPPED;
    task->query->continuous->active_count--;
    continuous_proceed(task->query->continuous);
    return false;
}

/* --- running ---------------------------------------------------------------------------------- */

static enum err authorize(struct continuous_task *task)
{
    uint64_t now_ns = core_now_ns(task->core);
    enum err err = continuous_rights_renew(task->query, &task->caller, &task->diag);
    /* No mask applies to the by-key topic, whose rows were read through the masks already. */
    for (size_t i = 0; !err && i < MIN(task->input_count, task->query->definition->input_count);
         i++)
        task->inputs[i].mask =
            broker_mask_find(task->core, &task->caller, task->inputs[i].stored->stored);
    if (!err && now_ns >= task->limit_check_ns) {
        err = continuous_rights_check_state(task->query, &task->diag);
        task->limit_check_ns = err ? 0 : now_ns + NS_PER_S;
    }
    task->failure = err ? CONTINUOUS_HALT_RIGHTS : CONTINUOUS_HALT_NONE;
    return err;
}

/* Checks what must hold before each read and write. The outbox of a paused query is delivered,
 * because it is committed. */
static enum err admit(struct continuous_task *task)
{
    if (task->query->definition->is_paused && list_empty(&task->outbox))
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR, CONTINUOUS_TASK_PAUSED);
    /* The halt closes the task's file, which leaves memory for clients and for other tasks. */
    if (continuous_share_has_too_many_files(task))
        return continuous_wait_fail_files(task);
    if (continuous_letters_must_wait(task->query))
        return continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                    "The query waits a few seconds, until all nodes protect what "
                                    "it derives from a masked source.");
    enum err err = authorize(task);
    return err ? err : continuous_topics_check(task);
}

void continuous_task_disturb(struct continuous_task *task)
{
    uint64_t idle_ms =
        (uint64_t)MIN(task->query->definition->statement.options.idle_ms, (int64_t)INT32_MAX);
    task->idle_from_ns = core_now_ns(task->core) + DISTURBED_IDLES * idle_ms * NS_PER_MS;
}

static void look(struct continuous_task *task)
{
    core_timer_cancel(task->core, &task->timer);
    task->is_woken = false;
    task->look_ns = core_now_ns(task->core);
    if (task->due_ns && task->look_ns > task->due_ns + DELAY_NS_MAX)
        continuous_task_disturb(task);
    task->due_ns = 0;
    task->serial = task->query->continuous->serial;
    (void)continuous_frontier_follow(task);
    call(task, continuous_port_look);
}

/* Returns the time of the next step, or UINT64_MAX if only new records call for one. */
static uint64_t due_ns(const struct continuous_task *task)
{
    const struct operator_result *result = &task->result;
    uint64_t commit_ns = (uint64_t)task->query->definition->statement.options.commit_ms * NS_PER_MS;
    if (task->look_ns != 0 && continuous_parallel_is_ahead(task))
        return core_now_ns(task->core) + NS_PER_S;
    bool has_input = task->status.lag > task->waiting_count;
    if (task->look_ns == 0 || result->has_more || (has_input && task->has_moved))
        return 0;
    if (has_input)
        return task->look_ns + MAX(commit_ns, BACKOFF_NS);
    if (task->is_woken || task->awaits_view)
        return task->look_ns + commit_ns;
    if (result->due_ms >= (int64_t)(UINT64_MAX / NS_PER_MS))
        return UINT64_MAX;
    return MAX((uint64_t)MAX(result->due_ms, (int64_t)0) * NS_PER_MS,
               task->look_ns + MAX(commit_ns, NS_PER_MS));
}

/* Polls become rarer while nothing happens, down to one in a second. */
static uint64_t poll_ns(const struct continuous_task *task)
{
    uint64_t commit_ns = (uint64_t)task->query->definition->statement.options.commit_ms * NS_PER_MS;
    uint64_t interval_ns = MIN((task->look_ns - task->step_ns) / POLL_SHARE, NS_PER_S);
    return task->look_ns + MAX(MAX(interval_ns, commit_ns), POLL_NS_MIN);
}

/* Returns the stage that is due, or sets the timer. While both are due, the steps of a sink
 * alternate with the tidying of its target. */
static enum continuous_stage wait_for_step(struct continuous_task *task)
{
    uint64_t at_ns = due_ns(task), now_ns = core_now_ns(task->core);
    uint64_t tidy_ns = task->sink->tidy_due_ns ? task->sink->tidy_due_ns(task) : UINT64_MAX;
    task->has_tidied = tidy_ns <= now_ns && !task->has_tidied && task->look_ns != 0;
    if (task->has_tidied)
        return CONTINUOUS_STAGE_TIDY;
    task->is_polling =
        at_ns > now_ns && !task->is_woken && !continuous_port_watch(task) && poll_ns(task) < at_ns;
    at_ns = task->is_polling ? poll_ns(task) : at_ns;
    if (at_ns <= now_ns)
        return CONTINUOUS_STAGE_LOOK;
    task->due_ns = at_ns == UINT64_MAX ? 0 : at_ns;
    if (MIN(at_ns, tidy_ns) != UINT64_MAX)
        core_timer_set(task->core, &task->timer, MIN(at_ns, tidy_ns));
    return CONTINUOUS_STAGE_WAIT;
}

/* The timer keeps the status current during a stage that may have to wait. */
static void stall_watch(struct continuous_task *task)
{
    core_timer_set(task->core, &task->timer, core_now_ns(task->core) + NS_PER_S);
}

static void stall_report(struct continuous_task *task)
{
    stall_watch(task);
    continuous_wait_report(task);
    if (task->stage == CONTINUOUS_STAGE_STEP && task->is_busy && !task->is_measuring) {
        task->is_measuring = true;
        continuous_port_measure(task);
    }
}

/* Begins the work of the current stage. Returns true if another stage has been entered instead. */
static bool stage_begin(struct continuous_task *task)
{
    bool is_checked = task->stage == CONTINUOUS_STAGE_LOOK ||
                      task->stage == CONTINUOUS_STAGE_DELIVER ||
                      task->stage == CONTINUOUS_STAGE_TIDY;
    enum err err = is_checked ? admit(task) : ERR_OK;
    if (err) {
        halt(task, err);
        return true;
    }
    switch (task->stage) {
    case CONTINUOUS_STAGE_CLAIM:
        call(task, continuous_port_claim);
        return false;
    case CONTINUOUS_STAGE_RESTORE:
        stall_watch(task);
        continuous_task_submit(task, continuous_restore_run);
        return false;
    case CONTINUOUS_STAGE_DELIVER:
        stall_watch(task);
        call(task, task->sink->deliver);
        return false;
    case CONTINUOUS_STAGE_LOOK:
        look(task);
        return false;
    case CONTINUOUS_STAGE_STEP:
        stall_watch(task);
        continuous_share_begin_step(task);
        continuous_task_submit(task, continuous_step_run);
        return false;
    case CONTINUOUS_STAGE_COMMIT:
        if (continuous_status_announce(task->query->continuous->shared, task))
            call(task, continuous_port_commit);
        return false;
    case CONTINUOUS_STAGE_FINISH:
        continuous_task_submit(task, continuous_step_finish);
        return false;
    case CONTINUOUS_STAGE_TRIM:
        call(task, continuous_port_trim);
        return false;
    case CONTINUOUS_STAGE_TIDY:
        continuous_task_submit(task, task->sink->tidy);
        return false;
    case CONTINUOUS_STAGE_WAIT:
        task->stage = wait_for_step(task);
        return task->stage != CONTINUOUS_STAGE_WAIT;
    default:
        return false;
    }
}

static void advance(struct continuous_task *task)
{
    bool goes_on = true;
    while (goes_on && !task->is_busy && !task->is_measuring &&
           task->stage != CONTINUOUS_STAGE_STOPPED)
        goes_on = task->must_stop || task->stage == CONTINUOUS_STAGE_CLOSE ? wind_down(task)
                                                                           : stage_begin(task);
}

void continuous_task_measured(struct continuous_task *task, int64_t growth)
{
    task->is_measuring = false;
    if (task->stage == CONTINUOUS_STAGE_STEP)
        task->status.lag = MAX(task->status.lag, task->step_lag + growth);
    continuous_status_publish(task->query->continuous->shared);
    advance(task);
}

/* A step counts when its output has reached the target. */
static enum continuous_stage step_end(struct continuous_task *task)
{
    if (list_empty(&task->outbox)) /* otherwise the memory is still in use */
        continuous_output_clear(task);
    continuous_share_end_step(task);
    if (task->sink->must_deliver(task))
        return CONTINUOUS_STAGE_DELIVER;
    if (task->is_stepping) {
        continuous_task_note_step(task);
        continuous_share_note_delivery(task);
    }
    task->is_stepping = false;
    return CONTINUOUS_STAGE_WAIT;
}

static void defaults_warn(const struct continuous_task *task)
{
    if (task->role != OPERATOR_SPLIT && operator_plan_summary(task->query->plan)->waits &&
        continuous_step_on_idle(task) == OPERATOR_IDLE_UNKNOWN)
        log_warn(core_logger(task->core), "continuous", "query %s: %s",
                 (const char *)task->query->definition->statement.name.data, OPERATOR_IDLE_ADVICE);
}

/* Returns the stage that follows the successful work of the current one. */
static enum continuous_stage stage_after(struct continuous_task *task)
{
    switch (task->stage) {
    case CONTINUOUS_STAGE_CLAIM:
        return CONTINUOUS_STAGE_RESTORE;
    case CONTINUOUS_STAGE_RESTORE:
        if (task->restore_offset >= 0)
            return CONTINUOUS_STAGE_RESTORE;
        SOMETIMES("continuous: a start finds an outbox", !list_empty(&task->outbox));
        continuous_task_note_progress(task);
        defaults_warn(task);
        if (task->mark.offset > 0) /* it has run before */
            continuous_task_disturb(task);
        task->is_stepping = false;
        task->look_ns = 0;
        return step_end(task);
    case CONTINUOUS_STAGE_LOOK:
        if (core_now_ns(task->core) > task->look_ns + DELAY_NS_MAX)
            continuous_task_disturb(task);
        if (task->is_polling && !task->port.has_news)
            return CONTINUOUS_STAGE_WAIT;
        task->step_ns = task->look_ns;
        task->is_stepping = true;
        task->status.lag = task->step_lag = continuous_task_lag(task);
        return CONTINUOUS_STAGE_STEP;
    case CONTINUOUS_STAGE_STEP:
    case CONTINUOUS_STAGE_FINISH:
        /* Readers must know that output is out of order before they can see it. */
        task->is_behind |= task->stage == CONTINUOUS_STAGE_STEP && continuous_frontier_follow(task);
        task->status.is_behind |= task->is_behind;
        if (task->is_holding) {
            task->is_polling = false;
            return CONTINUOUS_STAGE_LOOK;
        }
        if (task->stage == CONTINUOUS_STAGE_STEP && !list_empty(&task->batches))
            return CONTINUOUS_STAGE_COMMIT;
        /* An empty step trims too, in case a crash came between a commit and its trim. */
        return task->role == OPERATOR_KEYED ? CONTINUOUS_STAGE_TRIM : step_end(task);
    case CONTINUOUS_STAGE_COMMIT:
        return CONTINUOUS_STAGE_FINISH;
    case CONTINUOUS_STAGE_TIDY:
        task->sink->tidied(task);
        return CONTINUOUS_STAGE_WAIT;
    default:
        return step_end(task);
    }
}

void continuous_task_done(struct continuous_task *task, enum err err)
{
    task->is_busy = false;
    continuous_status_publish(task->query->continuous->shared);
    if (task->stage == CONTINUOUS_STAGE_HALTED) {
        task->status.lag = err ? -1 : continuous_task_lag(task);
        halted_wait(task);
    } else if (!task->must_stop && task->stage != CONTINUOUS_STAGE_CLOSE) {
        if (!err && FAULT_POINT("continuous: a task fails after a stage"))
            err = ERR_NO_MEMORY;
        if (err)
            halt(task, err);
        else
            task->stage = stage_after(task);
    }
    advance(task);
}

void continuous_task_wake(struct continuous_task *task)
{
    task->is_woken = true;
    if (task->stage == CONTINUOUS_STAGE_WAIT || task->stage == CONTINUOUS_STAGE_CLOSE ||
        task->stage == CONTINUOUS_STAGE_COMMIT)
        advance(task);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct continuous_task *task = CONTAINER_OF(timer, struct continuous_task, timer);
    if (!task->must_stop &&
        (task->stage == CONTINUOUS_STAGE_STEP || task->stage == CONTINUOUS_STAGE_COMMIT ||
         task->stage == CONTINUOUS_STAGE_RESTORE || task->stage == CONTINUOUS_STAGE_DELIVER))
        stall_report(task);
    else if (task->stage != CONTINUOUS_STAGE_HALTED || task->must_stop)
        advance(task);
    else if (task->halt == CONTINUOUS_HALT_RETRY ||
             (task->halt == CONTINUOUS_HALT_RIGHTS && authorize(task) == ERR_OK))
        stop(task, true);
    else if (task->status.is_known)
        call(task, continuous_port_look);
}

/* --- all tasks of a query --------------------------------------------------------------------- */

uint32_t continuous_task_count(const struct continuous_definition *definition)
{
    return definition->statement.options.parallelism * (definition->by_key.stored.data ? 2 : 1);
}

enum err continuous_task_new_all(struct continuous_query *query)
{
    struct continuous *continuous = query->continuous;
    if (query->tasks)
        return ERR_OK;
    uint32_t count = continuous_task_count(query->definition);
    query->tasks = calloc(count, sizeof(*query->tasks));
    if (!query->tasks)
        return ERR_NO_MEMORY;
    query->task_count = count;
    continuous->task_count += count;
    budget_charge_always(reactor_budget(continuous->options.reactor),
                         count * sizeof(*query->tasks));
    for (uint32_t i = 0; i < count; i++) {
        struct continuous_task *task = &query->tasks[i];
        task->query = query;
        task->core = continuous->core;
        task->index = i;
        task->role = continuous_parallel_role(query->definition, i);
        task->status = (struct continuous_status){.lag = -1,
                                                  .watermark_ms = OPERATOR_NO_TIME,
                                                  .behind_partition = -1,
                                                  .output_watermark_ms = OPERATOR_NO_TIME,
                                                  .has_pending = true,
                                                  .is_behind = true};
        task->published = (struct continuous_published){.status = task->status, .node = -1};
        task->job.run = job_run;
        task->job.done = job_done;
        list_init(&task->batches);
        list_init(&task->outbox);
        core_timer_init(&task->timer, timer_run);
    }
    return ERR_OK;
}

enum err continuous_task_start_all(struct continuous_query *query)
{
    if (continuous_task_new_all(query))
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < query->task_count && !query->continuous->is_stopping; i++) {
        struct continuous_task *task = &query->tasks[i];
        if (task->stage != CONTINUOUS_STAGE_STOPPED || !belongs_here(task))
            continue;
        SOMETIMES("continuous: a task takes over from another node",
                  task->published.node >= 0 &&
                      task->published.node != broker_node_id(broker_of(task->core)));
        query->continuous->active_count++;
        task->status.state = CONTINUOUS_STATE_STARTING;
        task->status.reason.text[0] = 0;
        task->failure_count = 0;
        task->attempt.err = ERR_OK;
        task->doubt = task->doubt ? CONTINUOUS_DOUBT_DISMISSED : CONTINUOUS_DOUBT_NONE;
        start(task);
        advance(task);
    }
    continuous_frontier_request(query);
    return ERR_OK;
}

void continuous_task_stop_all(struct continuous_query *query)
{
    for (size_t i = 0; i < query->task_count; i++)
        stop(&query->tasks[i], false);
}

bool continuous_task_are_stopped(const struct continuous_query *query)
{
    for (size_t i = 0; i < query->task_count; i++)
        if (query->tasks[i].stage != CONTINUOUS_STAGE_STOPPED)
            return false;
    return true;
}

void continuous_task_free_all(struct continuous_query *query)
{
    struct continuous *continuous = query->continuous;
    continuous->task_count -= query->task_count;
    budget_release(reactor_budget(continuous->options.reactor),
                   query->task_count * sizeof(*query->tasks));
    free(query->tasks);
    query->tasks = NULL;
    query->task_count = 0;
}

/* Starts or stops the task if this node has gained or lost its partition of the state topic. */
static void leader_notice(struct continuous_task *task)
{
    const struct broker_partition *led = led_partition(task);
    if (task->stage == CONTINUOUS_STAGE_STOPPED) {
        if (led && task->query->definition->phase == CONTINUOUS_READY)
            continuous_unsettle(task->query);
    } else if (!task->state.topic ||
               led != broker_partition_at(task->state.topic, (int32_t)task->index)) {
        stop(task, true);
    }
}

void continuous_task_notice(struct continuous_query *query, struct slice stored)
{
    const struct continuous_definition *definition = query->definition;
    bool is_used = slice_equal(stored, definition->target.stored) ||
                   slice_equal(stored, definition->dead.stored) ||
                   (query->continuous->shared && slice_equal(stored, definition->by_key.stored));
    for (size_t i = 0; i < definition->input_count; i++)
        is_used |= slice_equal(stored, definition->inputs[i].stored);
    for (size_t i = 0; is_used && i < query->task_count; i++)
        stop(&query->tasks[i], true);
    bool is_state = query->continuous->shared && slice_equal(stored, definition->state.stored);
    for (size_t i = 0; is_state && i < query->task_count; i++)
        leader_notice(&query->tasks[i]);
}
