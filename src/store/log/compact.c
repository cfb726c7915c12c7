// Compaction: on each core one log at a time is cleaned, in the background and within a budget.
// SPDX-License-Identifier: Apache-2.0
//
// A timer chooses a log that waits (compact_plan.c). Its dirty part, what no cleaning has seen
// yet, is read for its keys (compact_slice.c, compact_keys.c); then all its sealed segments are
// read again from the beginning, and what stays of them (compact_judge.c) is written into new ones
// (compact_output.c), several into one where they have become small. Each new segment takes the
// place of its inputs when it is whole and durable (compact_swap.c). Nothing else depends on it: a
// cleaning may be called off or killed anywhere, and the next one begins again. A log that is not
// compacted by key has only the segments with many deleted bytes rewritten (compact_waste.c).
//
// Work is done by a helper, about a mebibyte at a time. Between two slices the run rests as long as
// it has worked, and longer where log.cleaner.io.max.bytes.per.second says so. Memory is charged to
// the budget. The reads of a log's segments wait while files take each other's place: the swap
// begins when none is under way, and ends after four syncs of a folder.
#include "store/log/compact_run.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/base/text.h"
#include "store/log/read.h"
#include "store/log/segment_job.h"

/* grows for a larger batch */
#define COMPACT_WINDOW_SIZE SHRINKABLE("store: compaction window", 256u << 10, 64)
#define COMPACT_STUCK_SHARE 16 /* stuck logs get this part of the runs while others wait */
#define COMPACT_DRAWN_SHARE 2  /* this part of the runs goes to any waiting log */
#define COMPACT_REST_MIN_NS NS_PER_MS
#define COMPACT_PAUSE_NS    (NS_PER_S / 10) /* between two runs */

static void next_slice(struct compact_run *run);
static void run_end(struct compact_run *run);

static void timer_set(struct log_core *home, uint64_t delay_ns)
{
    home->compact_due_ns = core_now_ns(home->core) + delay_ns;
    core_timer_set(home->core, &home->compact_timer, home->compact_due_ns);
}

void compact_hurry(struct log_core *home)
{
    if (home->compact_due_ns > core_now_ns(home->core) + NS_PER_S)
        timer_set(home, NS_PER_S);
}

static uint64_t backoff_ns(const struct log_core *home)
{
    int64_t ms = SHRINKABLE("store: cleaner interval", home->compaction.backoff_ms, 200);
    return (uint64_t)MIN(ms, INT64_MAX / NS_PER_MS_SIGNED) * NS_PER_MS;
}

/* --- a run --- */

static void run_free(struct compact_run *run)
{
    struct log_core *home = run->home;
    core_timer_cancel(home->core, &run->timer);
    run->log->compaction.run = NULL;
    home->compact = NULL;
    compact_keys_deinit(&run->keys);
    atomic_fetch_sub(&home->store->keys_lent_bytes, run->claim.borrowed_size);
    compact_judge_deinit(&run->judge);
    compact_output_deinit(&run->output);
    epochs_deinit(&run->scope.epochs);
    segment_file_unref(run->file);
    free(run->window.data);
    index_deinit(&run->index);
    for (uint32_t i = 0; i < run->input_count; i++)
        free(run->inputs[i].sample);
    free(run->inputs);
    free(run->dir);
    free(run);
    budget_release(reactor_budget(home->store->options.reactor), COMPACT_BUFFERS_SIZE);
}

static void rested(struct core *core, struct core_timer *timer)
{
    next_slice(CONTAINER_OF(timer, struct compact_run, timer));
}

static struct compact_run *run_new(struct store_log *log)
{
    struct log_core *home = log->home;
    if (!budget_charge(reactor_budget(home->store->options.reactor), COMPACT_BUFFERS_SIZE))
        return NULL;
    struct compact_run *run = calloc(1, sizeof(*run));
    if (!run) {
        budget_release(reactor_budget(home->store->options.reactor), COMPACT_BUFFERS_SIZE);
        return NULL;
    }
    char dir[LOG_PATH_SIZE];
    log_dir_path(log, dir);
    run->log = log;
    run->home = home;
    run->dir = strdup(dir);
    run->started_ns = core_now_ns(home->core);
    core_timer_init(&run->timer, rested);
    compact_judge_init(&run->judge);
    compact_output_init(&run->output, home->store->os, run->dir);
    epochs_init(&run->scope.epochs);
    index_init(&run->index);
    run->window.capacity = COMPACT_WINDOW_SIZE;
    run->window.data = malloc(run->window.capacity);
    log->compaction.run = home->compact = run;
    if (run->dir && run->window.data)
        return run;
    run_free(run);
    return NULL;
}

/* The waiting logs of one kind. */
struct candidates {
    struct store_log *urgent; /* the most urgent one; NULL: none */
    struct store_log *drawn;  /* a random one */
    uint64_t urgency;
    uint64_t count;
};

static void candidates_add(struct candidates *candidates, struct store_log *log, uint64_t urgency)
{
    if (++candidates->count == 1 || core_random(log->home->core) % candidates->count == 0)
        candidates->drawn = log;
    if (urgency > candidates->urgency) {
        candidates->urgent = log;
        candidates->urgency = urgency;
    }
}

/* A log that is written faster than it is cleaned stays the most urgent one, and must not get all
 * runs. */
static struct store_log *candidates_choose(const struct candidates *candidates, struct core *core)
{
    bool is_drawn = candidates->count > 1 && core_random(core) % COMPACT_DRAWN_SHARE == 0;
    return is_drawn ? candidates->drawn : candidates->urgent;
}

/* The urgency of keys is a ratio and that of waste is a size, so either could always be the greater
 * one. While both kinds of logs wait, each therefore gets half of the time. */
static struct store_log *kind_choose(struct log_core *home, struct store_log *by_key,
                                     struct store_log *by_waste)
{
    if (by_key && by_waste)
        return home->compact_lead_ns < 0 ? by_key : by_waste;
    home->compact_lead_ns = 0;
    return by_key ? by_key : by_waste;
}

static void kind_account(const struct compact_run *run)
{
    int64_t used_ns = (int64_t)(core_now_ns(run->home->core) - run->started_ns + COMPACT_PAUSE_NS);
    run->home->compact_lead_ns += run->log->config->compact ? used_ns : -used_ns;
}

/* The best of the logs here; what is running already is left alone. */
static void tick(struct core *core, struct core_timer *timer)
{
    struct log_core *home = CONTAINER_OF(timer, struct log_core, compact_timer);
    struct candidates by_key = {0}, by_waste = {0}, stuck = {0};
    timer_set(home, backoff_ns(home));
    if (home->compact || home->store->is_draining || home->store->is_closing || home->is_kept)
        return;
    list_for_each (node, &home->all) {
        struct store_log *log = LIST_ENTRY(node, struct store_log, all_node);
        if (log_disk_is_full(home->store) && log->config->compact)
            continue; /* the size of its output is unknown */
        uint64_t its = compact_plan_urgency(log);
        struct candidates *kind = log->config->compact ? &by_key : &by_waste;
        if (its > 0)
            candidates_add(log->compaction.is_stuck ? &stuck : kind, log, its);
    }
    struct store_log *keyed = candidates_choose(&by_key, core);
    struct store_log *best = kind_choose(home, keyed, candidates_choose(&by_waste, core));
    /* A log on which runs make no progress stays urgent, so such logs are drawn at random. */
    if (stuck.drawn && (!best || core_random(core) % COMPACT_STUCK_SHARE == 0))
        best = stuck.drawn;
    /* If a drawn log makes no progress, the urgent ones must not wait for a whole interval. */
    if ((by_key.urgent || by_waste.urgent) && best != by_key.urgent && best != by_waste.urgent)
        compact_hurry(home);
    struct compact_run *run = best ? run_new(best) : NULL;
    if (!run)
        return;
    run->phase = COMPACT_OPEN;
    if (best->state == LOG_OPEN)
        compact_log_opened(best);
    else
        log_wake(best);
}

void compact_start(struct log_core *home)
{
    core_timer_init(&home->compact_timer, tick);
    if (backoff_ns(home) > 0)
        timer_set(home, backoff_ns(home));
}

void store_compact_set(struct store *store, struct core *core,
                       const struct store_compaction *compaction)
{
    struct log_core *home = log_core_of(store, core);
    if (home->compaction.backoff_ms == 0)
        return;
    home->compaction = *compaction;
    if (core_timer_is_set(&home->compact_timer))
        timer_set(home, backoff_ns(home));
}

void compact_log_opened(struct store_log *log)
{
    struct compact_run *run = log->compaction.run;
    if (!run || run->phase != COMPACT_OPEN)
        return;
    log_decode(log);
    bool is_over = run->is_cancelled || run->home->is_kept;
    enum err err = is_over ? ERR_CANCELLED : compact_plan_make(run);
    if (err == ERR_OK) {
        next_slice(run);
        return;
    }
    if (err == ERR_NOT_FOUND) /* Without keys, the log was opened to look at its segments. */
        err = log->config->compact ? ERR_CANCELLED : ERR_OK;
    run->cause = err;
    run_end(run);
}

/* --- its end --- */

static void run_log(const struct compact_run *run)
{
    const struct store_log *log = run->log;
    bool has_failed = run->cause != ERR_OK && run->cause != ERR_CANCELLED;
    if (has_failed && log_failure_is_news(run->home, run->cause))
        log_warn(log->store->logger, "store", "compaction failed log=%s error=%s",
                 log_name(&log->key).text, err_name(run->cause));
    else if (run->cause == ERR_OK && (run->judge.is_compact || run->bytes_before > 0))
        log_info(
            log->store->logger, "store",
            "compacted log=%s end=%lld before_bytes=%llu bytes=%llu keys=%llu ms=%llu",
            log_name(&log->key).text, (long long)run->end, (unsigned long long)run->bytes_before,
            (unsigned long long)run->bytes_after, (unsigned long long)run->keys.count,
            (unsigned long long)((core_now_ns(run->home->core) - run->started_ns) / NS_PER_MS));
}

static void swapped_end_set(struct store_log *log, int64_t end)
{
    int64_t lead = MAX(end - log->compaction.clean_end, (int64_t)0);
    log->compaction.swapped_lead = (uint32_t)MIN(lead, (int64_t)UINT32_MAX);
}

static void run_end(struct compact_run *run)
{
    struct store_log *log = run->log;
    struct log_core *home = run->home;
    bool is_done = run->cause == ERR_OK;
    bool is_changed = run->bytes_before > 0;
    if (run->judge.transactions.over_count > 0 && log->transactions) {
        transactions_forget(log->transactions, run->judge.transactions.over,
                            run->judge.transactions.over_count);
        is_changed = true;
    }
    if (is_done && run->is_judged && run->judge.is_compact) {
        is_changed = is_changed || log->compaction.clean_end < run->end ||
                     log->compaction.horizon_ms != run->judge.horizon_min_ms;
        int64_t swapped_end = store_log_compacted_end(log);
        log->compaction.clean_end = MAX(log->compaction.clean_end, run->end);
        swapped_end_set(log, swapped_end);
        log->compaction.horizon_ms = run->judge.horizon_min_ms;
    }
    bool has_advanced = is_changed || (is_done && !run->judge.is_compact);
    log->compaction.is_stuck = !has_advanced;
    compact_waste_end(run);
    compact_plan_note(log);
    kind_account(run);
    run_log(run);
    run_free(run);
    if (is_changed && !log_is_offline(log) && log->quiet.purpose != LOG_IS_DELETED) {
        log->checkpoint.is_forced = true;
        checkpoint_queue(log);
    }
    if (is_done && has_advanced && !log->store->is_draining) /* more may wait */
        timer_set(home, MIN(backoff_ns(home), COMPACT_PAUSE_NS));
    log_retain_unlink(log);
    /* A log that closed before it is lean would be opened and sampled again. */
    if (is_done && !log->config->compact &&
        (compact_plan_urgency(log) > 0 || !log->compaction.is_lean))
        log->waking.is_visit = false;
    log_wake_undo(log);
    log_settle_check(log);
}

void compact_cancel(struct store_log *log)
{
    struct compact_run *run = log->compaction.run;
    if (!run || run->is_cancelled)
        return;
    run->is_cancelled = true;
    if (run->is_at_work || (run->phase == COMPACT_OPEN && log->state == LOG_WAKING))
        return; /* it comes back */
    log->compaction.is_swap_wanted = log->compaction.is_swapping = false;
    core_timer_cancel(run->home->core, &run->timer);
    next_slice(run);
    read_wake(log);
}

void compact_config_check(struct store_log *log)
{
    const struct compact_run *run = log->compaction.run;
    if (run && !log->config->compact && (run->judge.is_compact || log->config->remote))
        compact_cancel(log);
}

void compact_drop(struct store_log *log)
{
    if (log->compaction.run)
        run_free(log->compaction.run);
}

/* --- slices --- */

static uint64_t rest_ns(struct compact_run *run)
{
    const struct store *store = run->home->store;
    double rate = run->home->compaction.bytes_per_s / store->core_count;
    double disk_ns = rate > 0 ? (double)run->slice_bytes / rate * (double)NS_PER_S : 0;
    uint64_t rest = run->slice_ns;
    if (disk_ns > (double)(2 * run->slice_ns))
        rest = (uint64_t)MIN(disk_ns, 3600e9) - run->slice_ns;
    run->owed_ns += rest;
    if (run->owed_ns < COMPACT_REST_MIN_NS)
        return 0;
    rest = run->owed_ns;
    run->owed_ns = 0;
    return rest;
}

static void slice_run(struct core_work *work)
{
    compact_slice_run(CONTAINER_OF(work, struct compact_run, work));
}

static void slice_done(struct core *core, struct core_work *work)
{
    struct compact_run *run = CONTAINER_OF(work, struct compact_run, work);
    struct store_log *log = run->log;
    run->is_at_work = false;
    run->home->job_count--;
    if (run->damage_first >= 0)
        store_damage_add(log->store, core, &log->key, run->damage_first, run->damage_next);
    core_task_post(core, &run->home->finish_task);
    uint64_t rest = run->err == ERR_OK && !run->is_cancelled ? rest_ns(run) : 0;
    if (rest > 0 && run->phase != COMPACT_SWAP && !log->store->is_closing)
        core_timer_set(core, &run->timer, core_now_ns(core) + rest);
    else
        next_slice(run);
}

static void submit(struct compact_run *run)
{
    run->is_at_work = true;
    run->home->job_count++;
    run->work.run = slice_run;
    run->work.done = slice_done;
    core_work_submit(run->home->core, CORE_LANE_BULK, &run->work);
}

static bool lacks_room(const struct compact_run *run)
{
    const struct store *store = run->log->store;
    return run->judge.is_compact ? log_disk_is_full(store)
                                 : compact_output_size(&run->output) > compact_waste_room(store);
}

static void next_slice(struct compact_run *run)
{
    struct store_log *log = run->log;
    if (log->store->is_closing)
        return; /* goes with the log */
    if (run->cause == ERR_OK)
        run->cause = run->is_cancelled || log_is_offline(log) ? ERR_CANCELLED : run->err;
    if (run->cause == ERR_OK && run->phase == COMPACT_CHOOSE) {
        read_file_widen(&run->window, COMPACT_WINDOW_SIZE);
        run->cause = compact_waste_choose(run);
    }
    if (run->cause == ERR_OK && run->output.file && lacks_room(run))
        run->cause = ERR_DISK_FULL; /* what it would free is less urgent than what it takes */
    bool is_over = run->phase == COMPACT_END || (run->cause != ERR_OK && !run->output.file);
    if (is_over) {
        run_end(run);
        return;
    }
    if (run->cause != ERR_OK)
        run->phase = COMPACT_DISCARD;
    log->compaction.is_swap_wanted = run->phase == COMPACT_SWAP;
    if (log->compaction.is_swap_wanted)
        compact_swap_check(log);
    else
        submit(run);
}

/* --- the swap --- */

/* Are the inputs what they were? A trim may have taken the first ones. */
static bool inputs_are_there(const struct compact_run *run)
{
    for (uint32_t i = run->group; i < run->at; i++) {
        const struct segment *segment = segment_find(run->log, run->inputs[i].base);
        if (!segment || segment->size != run->inputs[i].size)
            return false;
    }
    return true;
}

static void swap_run(struct core_work *work)
{
    struct segment_job *job = CONTAINER_OF(work, struct segment_job, work);
    struct compact_run *run = job->log->compaction.run;
    int64_t *bases = calloc(run->at - run->group, sizeof(*bases));
    run->is_swap_begun = false;
    job->err = bases ? ERR_OK : ERR_NO_MEMORY;
    for (uint32_t i = run->group; bases && i < run->at; i++)
        bases[i - run->group] = run->inputs[i].base;
    if (bases)
        job->err = compact_swap_run(&run->output, bases, run->at - run->group, &run->is_swap_begun);
    free(bases);
}

static void purges_note(struct compact_run *run)
{
    struct log_compaction *compaction = &run->log->compaction;
    bool is_replica = run->log->retention.high != INT64_MAX;
    CHECK(!is_replica || run->judge.purged_end <= compaction->clean_end); /* invariant 22 */
    compaction->purge_count += run->judge.purged_end > 0;
    compaction->purged_end = MAX(compaction->purged_end, run->judge.purged_end);
    run->judge.purged_end = 0;
}

static void swap_install(struct compact_run *run)
{
    struct store_log *log = run->log;
    struct segment *segment = segment_find(log, run->output.base);
    /* Invariant 10: a replay writes nothing into the replaced segments. */
    CHECK(run->output.offset_end <= log->checkpoint.segment_base);
    uint64_t before = segment->size;
    for (uint32_t i = run->group + 1; i < run->at; i++) {
        struct segment *other = segment_find(log, run->inputs[i].base);
        before += other->size;
        segment->modified_ms = MAX(segment->modified_ms, other->modified_ms);
        segment_remove(log, other);
    }
    segment->size = (uint32_t)run->output.written;
    compact_sample_free(log, segment);
    segment_index_clear(log, segment);
    segment->index = run->output.index;
    segment->index_from = 0;
    segment_index_limit(log, segment);
    index_init(&run->output.index);
    segment_file_replace(log, segment, run->output.file);
    run->output.file = NULL;
    log->compaction.layout++;
    if (run->judge.is_compact)
        swapped_end_set(log, MAX(store_log_compacted_end(log), run->end));
    purges_note(run);
    tail_forget(log, run->output.offset_end); /* it has the batches as they were before */
    log->segments.sealed_bytes += segment->size;
    log->segments.sealed_bytes -= MIN(log->segments.sealed_bytes, before);
    if (!run->judge.is_hole_left)
        (void)!holes_remove(&log->holes, &run->judge.holes, run->output.base,
                            run->output.offset_end); /* what stays is only asked in vain */
    run->bytes_before += before;
    run->bytes_after += segment->size;
    run->group = run->at;
    run->phase = COMPACT_REWRITE;
}

static void swap_done(struct core *core, struct core_work *work)
{
    struct segment_job *job = CONTAINER_OF(work, struct segment_job, work);
    struct store_log *log = job->log;
    struct compact_run *run = log->compaction.run;
    run->is_at_work = false;
    run->err = job->err;
    segment_job_end(job);
    log->compaction.is_swap_wanted = log->compaction.is_swapping = false;
    if (run->err == ERR_OK) {
        swap_install(run);
    } else if (run->is_swap_begun) { /* the next start ends it */
        segment_file_unref(run->output.file);
        run->output.file = NULL;
        log_offline(log, "a compacted segment could not be swapped in");
        /* The files no longer match the segments, and a reader would skip records as damaged. */
        log->state = LOG_CLOSED;
        read_fail_all(log, ERR_OFFLINE);
    }
    segment_job_free(job);
    log_mark_dirty(log);
    read_wake(log);
    next_slice(run);
    log_settle_check(log);
}

void compact_swap_check(struct store_log *log)
{
    struct compact_run *run = log->compaction.run;
    if (!log->compaction.is_swap_wanted || !run || run->is_at_work || log->job ||
        log->state != LOG_OPEN || log->store->is_closing)
        return;
    log->compaction.is_swapping = true;
    if (!list_empty(&log->readers.jobs))
        return;
    struct segment_job *job = inputs_are_there(run) ? segment_job_new(log, sizeof(*job)) : NULL;
    if (!job) {
        compact_cancel(log);
        return;
    }
    run->is_at_work = true;
    segment_job_submit(job, swap_run, swap_done);
}
