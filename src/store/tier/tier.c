// Keeps a state for each tiered log, schedules the logs' steps, and reports their problems.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "store/tier/state.h"

#define TICK_NS         NS_PER_S
#define BUSY_COUNT_MAX  SHRINKABLE("store: tier jobs of a core", 16u, 1)
#define CACHE_SHARE     8               /* of the memory budget */
#define READ_PROBLEM_NS (60 * NS_PER_S) /* how long a failed read is reported */

static struct budget *budget_of(const struct tier *tier)
{
    return reactor_budget(core_reactor(tier->cores[0].core));
}

/* --- jobs ------------------------------------------------------------------------------------- */

static void mapping_free(struct tier_mapping *mapping)
{
    if (mapping)
        epochs_deinit(&mapping->epochs);
    free(mapping);
}

static enum err work_map(struct tier_work *work)
{
    struct tier_scope *scope = &work->scope;
    if (!scope->mapping) {
        work->loaded = malloc(sizeof(*work->loaded));
        enum err err = work->loaded
                           ? tier_mapping_load(scope, &work->key, work->is_patient, work->loaded)
                           : ERR_NO_MEMORY;
        if (err)
            return err;
        scope->mapping = work->loaded;
    }
    if (work->has_records && scope->start < scope->mapping->end) { /* invariant 8 */
        diag_set(scope->diag, "it has accepted new records at the offsets of the restored records");
        return ERR_FENCED;
    }
    tier_mapping_dir(scope, &scope->mapping->stored, work->key.partition);
    work->must_map = false;
    work->own = scope->epochs;
    epochs_init(&scope->epochs);
    return tier_mapping_to_bucket(scope->mapping, &work->own, &scope->epochs);
}

static enum err work_run(struct tier_job *job, struct s3_client *client)
{
    struct tier_work *work = CONTAINER_OF(job, struct tier_work, job);
    work->scope.client = client;
    if (atomic_load(&work->owner->is_dropped))
        return ERR_CANCELLED;
    enum err err = tier_keys_sync(work->scope.keys, client);
    if (!err && work->must_map)
        err = work_map(work);
    return err ? err : work->ops->run(work);
}

static void work_done(struct tier_job *job)
{
    struct tier_work *work = CONTAINER_OF(job, struct tier_work, job);
    if (work->loaded && work->scope.mapping && !work->owner->mapping) {
        work->owner->mapping = work->loaded;
        work->loaded = NULL;
    }
    if (work->owner->log)
        work->ops->done(work);
    else
        tier_work_free(work);
}

void *tier_work_new(struct tier_log *state, const struct tier_work_ops *ops, size_t size)
{
    struct store_log *log = state->log;
    struct tier_work *work = calloc(1, size);
    if (!work)
        return NULL;
    log_decode(log);
    state->refs++;
    *work = (struct tier_work){
        .job = {.run = work_run, .done = work_done},
        .owner = state,
        .tier = state->home->tier,
        .scope = {.mapping = state->mapping,
                  .first = log_tier_first(log),
                  .start = log->start,
                  .end = MAX(log->start, MIN(log->committed, log->retention.high)),
                  .keys = state->home->tier->keys,
                  .ledger = state->home->tier->ledger,
                  .diag = &work->job.diag},
        .ops = ops,
        .key = log->key,
        .must_map = tier_state_is_replica(log),
        .has_records = log->end > log->start};
    tier_mapping_dir(&work->scope, &log->key.topic, log->key.partition);
    if (work->tier->losses)
        work->tier->losses(state->home->core, &log->key, &work->losses);
    work->scope.losses = text_slice(&work->losses);
    bool is_fine = !log_is_offline(log) && !work->losses.failed &&
                   tier_work_charge(work, size + work->losses.size +
                                              log->epochs.count * sizeof(*log->epochs.entries));
    for (uint32_t i = 0; i < log->epochs.count && is_fine; i++)
        is_fine = !epochs_add(&work->scope.epochs, log->epochs.entries[i].epoch,
                              log->epochs.entries[i].start_offset);
    if (is_fine)
        return work;
    tier_work_free(work);
    return NULL;
}

bool tier_work_charge(struct tier_work *work, size_t size)
{
    if (!budget_try(budget_of(work->tier), size, BUDGET_PASSES))
        return false;
    work->charged += size;
    return true;
}

void tier_work_submit(struct tier_work *work)
{
    tier_pool_submit(work->tier->pool, work->owner->home->core, work->ops->lane, &work->job);
}

static void write_arrives(struct core *core, struct core_message *message)
{
    struct tier_work *work = CONTAINER_OF(message, struct tier_work, job.message);
    work->tier->stamp(work->tier->arg, &work->job);
}

void tier_work_submit_write(struct tier_work *work)
{
    if (!work->tier->stamp) {
        tier_work_submit(work);
        return;
    }
    work->job.core = work->owner->home->core;
    work->job.lane = work->ops->lane;
    work->job.writes = true;
    work->job.message.run = write_arrives;
    core_send(work->job.core, 0, &work->job.message);
}

void tier_work_free(struct tier_work *work)
{
    if (work->ops->release)
        work->ops->release(work);
    budget_release(budget_of(work->tier), work->charged);
    epochs_deinit(&work->scope.epochs);
    epochs_deinit(&work->own);
    text_deinit(&work->losses);
    mapping_free(work->loaded);
    tier_log_unref(work->owner);
    free(work);
}

struct tier_owner tier_work_self(const struct tier_work *work)
{
    struct tier_owner self = {.epoch = MAX(epochs_last(&work->scope.epochs), 0),
                              .has_ledger = work->job.stamp.number > 0};
    memcpy(self.id, work->tier->owner, sizeof(self.id));
    if (work->scope.mapping && !uuid_equal(&work->scope.mapping->stored, &work->key.topic))
        uuid_to_text(&work->key.topic, self.id);
    return self;
}

/* --- logs ------------------------------------------------------------------------------------- */

void tier_log_unref(struct tier_log *state)
{
    if (--state->refs > 0)
        return;
    for (size_t i = 0; i < TIER_DUTY_COUNT; i++)
        free(state->problems[i]);
    mapping_free(state->mapping);
    budget_release(budget_of(state->home->tier), sizeof(*state));
    free(state);
}

void tier_log_report(struct tier_log *state, enum tier_duty duty, const char *problem)
{
    struct diag **known = &state->problems[duty];
    if (problem && !*known) {
        log_warn(state->log->store->logger, "store", "%s: %s log=%s",
                 duty == TIER_DUTY_READ ? "cannot read from the bucket" : "tiering is delayed",
                 problem, log_name(&state->log->key).text);
        *known = malloc(sizeof(**known));
    }
    if (problem) {
        diag_set(*known, "%s", problem);
    } else {
        free(*known);
        *known = NULL;
    }
    if (problem && duty == TIER_DUTY_READ)
        state->read_failed_ns = tier_state_now_ns(state);
}

void tier_log_wake(struct tier_log *state)
{
    if (list_empty(&state->ready_node))
        list_push_back(&state->home->ready, &state->ready_node);
    core_task_post(state->home->core, &state->home->task);
}

static void forget(struct store_log *log)
{
    struct tier_log *state = log->tier.state;
    tier_read_forget(state);
    tier_resume_forget(state);
    state->home->busy_count -= state->is_busy;
    list_remove(&state->node);
    list_remove(&state->ready_node);
    atomic_store(&state->is_dropped, true);
    state->log = NULL;
    log->tier.state = NULL;
    log->keeps_records = false;
    tier_log_unref(state);
}

static void notice(struct store_log *log)
{
    struct tier *tier = log->store->tier;
    struct tier_core *home = &tier->cores[core_id(log->home->core)];
    struct tier_log *state = log->tier.state;
    if (!state && (log->config->remote || log->config->remote_is_dropped || log->tier.depth > 0) &&
        !tier_pool_is_stopped(tier->pool) && (state = malloc(sizeof(*state)))) {
        *state =
            (struct tier_log){.log = log, .home = home, .refs = 1, .marked = -1, .counted = -1};
        budget_charge_always(budget_of(tier), sizeof(*state));
        list_init(&state->ready_node);
        list_init(&state->entries);
        list_push_back(&home->logs, &state->node);
        log->tier.state = state;
        if (!core_timer_is_set(&home->tick))
            core_timer_set(home->core, &home->tick, core_now_ns(home->core) + TICK_NS);
    }
    if (!state)
        return;
    log->keeps_records = tier_state_is_held(tier);
    if (atomic_load(&tier->is_paused) && log->refuses == ERR_OK) {
        state->is_paused = true;
        log->refuses = ERR_BUSY;
    }
    tier_log_wake(state);
}

static int64_t copied(const struct store_log *log)
{
    return log->tier.state->copied;
}

static void task_run(struct core *core, struct core_task *task)
{
    struct tier_core *home = CONTAINER_OF(task, struct tier_core, task);
    struct list *node;
    for (unsigned count = 1;
         home->busy_count < BUSY_COUNT_MAX && (node = list_pop_front(&home->ready)); count++) {
        tier_step(LIST_ENTRY(node, struct tier_log, ready_node));
        if (count % 64 == 0 && core_time_is_up(core)) {
            core_task_post_long(core, task);
            return;
        }
    }
}

/* --- the status ------------------------------------------------------------------------------- */

struct status_message {
    struct core_message message;
    struct tier_core *from;
    struct tier_status status;
};

static void status_arrives(struct core *core, struct core_message *message)
{
    struct status_message *sent = CONTAINER_OF(message, struct status_message, message);
    sent->from->received = sent->status;
    free(sent);
}

static void status_add(struct tier_status *status, struct tier_log *state)
{
    if (tier_state_now_ns(state) - state->read_failed_ns > READ_PROBLEM_NS)
        tier_log_report(state, TIER_DUTY_READ, NULL);
    const struct diag *problem = state->problems[TIER_DUTY_STEP] ? state->problems[TIER_DUTY_STEP]
                                                                 : state->problems[TIER_DUTY_READ];
    status->log_count++;
    if (problem && status->failing_count++ == 0) {
        status->failing = state->log->key;
        status->problem = *problem;
    }
}

static void tick_run(struct core *core, struct core_timer *timer)
{
    struct tier_core *home = CONTAINER_OF(timer, struct tier_core, tick);
    struct tier_status status = {0};
    home->wake_count = 0;
    tier_read_tick(home);
    list_for_each (node, &home->logs) {
        struct tier_log *state = LIST_ENTRY(node, struct tier_log, node);
        status_add(&status, state);
        tier_log_wake(state);
    }
    bool is_same = status.log_count == home->sent.log_count &&
                   status.failing_count + home->sent.failing_count == 0;
    struct status_message *sent = is_same ? NULL : malloc(sizeof(*sent));
    if (sent) {
        *sent = (struct status_message){{.run = status_arrives}, home, status};
        home->sent = status;
        core_send(core, 0, &sent->message);
    }
    if (home->sent.log_count > 0 || status.log_count > 0)
        core_timer_set(core, timer, core_now_ns(core) + TICK_NS);
}

void tier_status(const struct tier *tier, struct tier_status *out)
{
    *out = (struct tier_status){0};
    for (unsigned i = 0; i < tier->core_count; i++) {
        const struct tier_status *one = &tier->cores[i].received;
        if (out->failing_count == 0) {
            out->failing = one->failing;
            out->problem = one->problem;
        }
        out->log_count += one->log_count;
        out->failing_count += one->failing_count;
    }
}

/* --- opening and closing ---------------------------------------------------------------------- */

enum err tier_open(const struct tier_options *options, struct tier **out)
{
    static const struct log_tier_ops ops = {.notice = notice,
                                            .forget = forget,
                                            .copied = copied,
                                            .read = tier_read,
                                            .find = tier_read_lookup,
                                            .prepare = tier_resume_prepare,
                                            .prepare_lead = tier_resume_prepare_lead,
                                            .resume = tier_resume,
                                            .restore = tier_resume_restore};
    struct store *store = options->store;
    struct tier *tier = calloc(1, sizeof(*tier) + store->core_count * sizeof(tier->cores[0]));
    if (!tier)
        return ERR_NO_MEMORY;
    tier->keys = options->keys;
    tier->ledger = options->ledger;
    tier->stamp = options->stamp;
    tier->writer = options->writer;
    tier->store = store;
    tier->pool = options->pool;
    tier->is_halted = options->is_halted;
    tier->losses = options->losses;
    tier->is_held = options->is_held;
    tier->trash_ms = options->trash_ms;
    tier->before_ms = options->before_ms;
    tier->is_key_new = options->is_key_new;
    tier->key_used = options->key_used;
    tier->arg = options->arg;
    tier->core_count = store->core_count;
    for (unsigned i = 0; i < tier->core_count; i++) {
        struct tier_core *home = &tier->cores[i];
        home->tier = tier;
        home->core = store->cores[i].core;
        list_init(&home->logs);
        list_init(&home->ready);
        core_task_init(&home->task, task_run);
        core_timer_init(&home->tick, tick_run);
        tier_read_init(home);
    }
    tier->cache_size_max =
        SHRINKABLE("store: tier cache", budget_of(tier)->size_max / CACHE_SHARE, 256 << 10);
    store->tier = tier;
    store->tier_ops = &ops;
    *out = tier;
    return ERR_OK;
}

void tier_owner_set(struct tier *tier, const char *id)
{
    (void)snprintf(tier->owner, sizeof(tier->owner), "%s", id);
}

void tier_pause(struct tier *tier, bool is_paused)
{
    atomic_store(&tier->is_paused, is_paused);
}

void tier_stop(struct tier *tier)
{
    for (unsigned i = 0; tier && i < tier->core_count; i++) {
        struct tier_core *home = &tier->cores[i];
        struct list *node;
        while ((node = list_first(&home->logs)))
            forget(LIST_ENTRY(node, struct tier_log, node)->log);
        tier_read_stop(home);
        core_task_cancel(&home->task);
        core_timer_cancel(home->core, &home->tick);
    }
}

void tier_close(struct tier *tier)
{
    free(tier);
}
