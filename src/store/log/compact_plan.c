// Which log is to be compacted, and what of it.
// SPDX-License-Identifier: Apache-2.0
//
// A segment takes part when it is sealed and when a published checkpoint covers it: a replay then
// writes nothing into it. In a replica it must also lie below the high watermark. A log that is
// closed is judged by the numbers of its checkpoint, so that checking many is cheap.
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "store/log/compact_run.h"

#define URGENCY_FORCED ((uint64_t)1 << 40)

static int64_t segment_end(const struct store_log *log, uint32_t at)
{
    return log->segments.items[at + 1]->base;
}

bool compact_plan_may_rewrite(const struct store_log *log, uint32_t at)
{
    const struct segment *segment = log->segments.items[at];
    return at + 1 < log->segments.count && segment->is_sealed && segment->is_cut &&
           segment_end(log, at) <= log->checkpoint.segment_base &&
           segment_end(log, at) <= log->retention.high &&
           segment_end(log, at) <= transactions_stable(log->transactions, log->committed);
}

struct sums {
    uint64_t clean_bytes;
    uint64_t dirty_bytes; /* that may be compacted now */
    uint64_t later_bytes; /* sealed, but no checkpoint covers them */
    int64_t dirty_ms;     /* timestamp of the first dirty segment; -1: not known */
};

static void sums_make(const struct store_log *log, struct sums *sums)
{
    *sums = (struct sums){.dirty_ms = -1};
    for (uint32_t i = 0; i + 1 < log->segments.count; i++) {
        const struct segment *segment = log->segments.items[i];
        if (segment_end(log, i) <= log->start)
            continue;
        if (segment_end(log, i) <= log->compaction.clean_end) {
            sums->clean_bytes += segment->size;
            continue;
        }
        if (sums->dirty_bytes + sums->later_bytes == 0)
            sums->dirty_ms = segment->first_ms >= 0 ? segment->first_ms : segment->modified_ms;
        if (compact_plan_may_rewrite(log, i))
            sums->dirty_bytes += segment->size;
        else if (segment->is_sealed)
            sums->later_bytes += segment->size;
    }
}

void compact_plan_note(struct store_log *log)
{
    struct sums sums;
    if (log->state != LOG_OPEN || !log->config->compact)
        return;
    sums_make(log, &sums);
    log->compaction.clean_bytes = sums.clean_bytes;
    log->compaction.dirty_ms = sums.dirty_bytes + sums.later_bytes > 0 ? sums.dirty_ms : -1;
}

static bool is_past(const struct store_log *log, int64_t since_ms, int64_t lag_ms)
{
    int64_t now_ms = core_wall_ms(log->home->core);
    return since_ms >= 0 && now_ms - since_ms > lag_ms;
}

/* A replica purges only below the clean end in its checkpoint, which thus bounds its purges after a
 * crash (invariant 22). */
static int64_t purge_limit(const struct store_log *log)
{
    if (log->retention.high == INT64_MAX)
        return INT64_MAX;
    bool is_delayed = core_now_ns(log->home->core) < log->compaction.purges_from_ns;
    return is_delayed ? 0 : log->compaction.clean_end;
}

static bool has_expired(const struct store_log *log)
{
    return log->compaction.horizon_ms >= 0 && is_past(log, log->compaction.horizon_ms, 0) &&
           purge_limit(log) > 0;
}

/* In permille of what could be compacted, or more when it must be. */
static uint64_t keys_urgency(struct store_log *log)
{
    const struct store_log_config *config = log->config;
    struct sums sums = {.clean_bytes = log->compaction.clean_bytes,
                        .dirty_ms = log->compaction.dirty_ms};
    if (log->state == LOG_OPEN)
        sums_make(log, &sums);
    else
        sums.dirty_bytes = log->segments.sealed_bytes -
                           MIN(log->segments.sealed_bytes, log->compaction.clean_bytes);
    bool is_forced = is_past(log, sums.dirty_ms, config->compact_lag_max_ms);
    uint64_t dirty = sums.dirty_bytes + sums.later_bytes;
    uint64_t all = sums.clean_bytes + dirty;
    bool is_young = config->compact_lag_min_ms > 0 && sums.dirty_ms >= 0 &&
                    !is_past(log, sums.dirty_ms, config->compact_lag_min_ms);
    bool is_dirty = dirty > 0 && !is_young &&
                    (is_forced || (double)dirty > config->compact_ratio * (double)all);
    bool is_covered = log->state == LOG_OPEN ? sums.dirty_bytes > 0 : log->pieces.count == 0;
    if (is_dirty && !is_covered) {
        checkpoint_queue(log);
        return 0;
    }
    if (!is_dirty && !has_expired(log))
        return 0;
    return 1 + (is_forced ? URGENCY_FORCED : 0) +
           (all > 0 ? sums.dirty_bytes * COMPACT_URGENCY_WHOLE / all : 0);
}

uint64_t compact_plan_urgency(struct store_log *log)
{
    if (log->refuses != ERR_OK || log->compaction.run || log->state == LOG_WAKING ||
        (log->state == LOG_CLOSED && log->job) || log->place.segment_base < 0)
        return 0;
    if (log->checkpoint.is_forced || log->checkpoint.state == LOG_CP_PUBLISH) {
        /* what the last cleaning forgot must be so for good before the next relies on it */
        checkpoint_queue(log);
        return 0;
    }
    return log->config->compact ? keys_urgency(log) : compact_waste_urgency(log);
}

/* --- the plan --- */

static enum err inputs_make(struct compact_run *run)
{
    const struct store_log *log = run->log;
    bool is_compact = log->config->compact;
    run->inputs = calloc(log->segments.count + 1, sizeof(*run->inputs));
    if (!run->inputs)
        return ERR_NO_MEMORY;
    for (uint32_t i = 0; i + 1 < log->segments.count && compact_plan_may_rewrite(log, i); i++) {
        if (segment_end(log, i) <= log->start)
            continue;
        run->inputs[run->input_count++] =
            (struct compact_input){.base = log->segments.items[i]->base,
                                   .offset_end = segment_end(log, i),
                                   .size = log->segments.items[i]->size,
                                   .is_wanted = is_compact};
    }
    return run->input_count > 0 ? ERR_OK : ERR_NOT_FOUND;
}

static enum err latest_take(struct compact_judge *judge, const struct store_log *log)
{
    if (log->retention.high == INT64_MAX || !log->producers.known)
        return ERR_OK;
    list_for_each (node, &log->producers.known->by_use) {
        const struct producers_entry *entry = LIST_ENTRY(node, struct producers_entry, node);
        for (unsigned i = 0; i < entry->batch_count; i++)
            if (!map_put_u64(&judge->latest, (uint64_t)entry->batches[i].base_offset, judge, NULL))
                return ERR_NO_MEMORY;
    }
    return ERR_OK;
}

static enum err scope_make(struct compact_run *run)
{
    const struct store_log *log = run->log;
    run->scope.index_interval = log_index_interval(log);
    run->output.index_interval = log_index_interval(log);
    enum err err = ERR_OK;
    for (uint32_t i = 0; i < log->epochs.count && err == ERR_OK; i++)
        err = epochs_add(&run->scope.epochs, log->epochs.entries[i].epoch,
                         log->epochs.entries[i].start_offset);
    if (err == ERR_OK && log->config->compact)
        err = holes_copy(&log->holes, &run->judge.holes);
    if (err == ERR_OK)
        err = latest_take(&run->judge, log);
    if (err == ERR_OK)
        err = compact_transactions_take(&run->judge.transactions, log->transactions,
                                        core_random(run->home->core));
    return err;
}

/* The dirty part, and memory for its keys. */
static enum err keys_make(struct compact_run *run)
{
    struct store_log *log = run->log;
    struct store *store = log->store;
    run->judge.dirty = MAX(log->compaction.clean_end, run->inputs[0].base);
    run->is_over = has_expired(log);
    run->judge.is_compact = true;
    run->judge.end = run->end;
    run->judge.purge_limit = purge_limit(log);
    run->judge.now_ms = core_wall_ms(run->home->core);
    run->judge.horizon_ms =
        run->judge.now_ms + MIN(log->config->delete_retention_ms, INT64_MAX - run->judge.now_ms);
    if (run->judge.dirty >= run->end)
        return ERR_OK;
    for (unsigned i = 0; i < COUNT_OF(run->keys.hash_keys); i++)
        run->keys.hash_keys[i] = core_random(run->home->core);
    uint64_t wanted = (uint64_t)(run->end - run->judge.dirty);
    size_t size_max = SHRINKABLE("store: key table", run->home->compaction.keys_bytes_max, 256);
    run->claim = compact_keys_claim(&store->keys_lent_bytes, wanted, size_max, store->core_count);
    if (!compact_keys_init(&run->keys, log_budget(log), wanted, run->claim.size))
        return ERR_BUSY;
    run->judge.keys = &run->keys;
    run->phase = COMPACT_MAP;
    return ERR_OK;
}

enum err compact_plan_make(struct compact_run *run)
{
    struct store_log *log = run->log;
    enum err err = inputs_make(run);
    if (err == ERR_OK)
        err = scope_make(run);
    if (err != ERR_OK)
        return err;
    run->end = run->inputs[run->input_count - 1].offset_end;
    run->segment_size_bytes = log->config->segment_size_bytes;
    run->lag_min_ms = log->config->compact_lag_min_ms;
    run->phase = COMPACT_REWRITE;
    return log->config->compact ? keys_make(run) : compact_waste_plan(run);
}
