// Decides when a log that is not compacted by key is rewritten to free the space of its deletions.
// SPDX-License-Identifier: Apache-2.0
//
// Waste is the bytes of holes and of records below the log's start. A log is wasteful when they are
// two fifths of it. The segments that reach this share are then rewritten, which copies at most
// three bytes for two that it frees. A segment with deletions counts as waste in full until it has
// a sample (compact_sample.h). The active segment cannot have one, so a wasteful log seals it if it
// is an eighth of the log. The log thus shrinks to 5/3 * 8/7 of its live bytes, or less.
#include <stdlib.h>

#include "store/log/compact_run.h"

#define WASTE_PERCENT 40
#define ACTIVE_SHARE  8
/* Less waste is not worth the syncs of a rewrite. */
#define WASTE_SIZE_MIN SHRINKABLE("store: tolerated waste", 1u << 20, 256)
/* This amount of waste does not wait for the next regular search. */
#define WASTE_SIZE_URGENT (16 * WASTE_SIZE_MIN)
/* Preceding segments are merged into a rewritten one up to this part of the freed bytes. */
#define MERGE_SHARE 2
/* Holes also cost memory and slow down reads, so a segment is rewritten when they are this part of
 * its offsets, whatever their size. */
#define HOLES_SHARE 2

static bool has_waste_share(uint64_t waste_bytes, uint64_t size)
{
    return waste_bytes > 0 && waste_bytes * 100 >= size * WASTE_PERCENT;
}

/* The segments of a tiered log are compared with their objects, and leave the disk anyway. */
static bool is_tiered(const struct store_log *log)
{
    return log->config->remote || log->tier.depth > 0 || log->tier.claimed > 0;
}

static bool is_wasteful(const struct store_log *log, uint64_t waste_bytes)
{
    return waste_bytes >= WASTE_SIZE_MIN && has_waste_share(waste_bytes, store_log_size(log)) &&
           !is_tiered(log);
}

static int64_t segment_end(const struct store_log *log, uint32_t at)
{
    return at + 1 < log->segments.count ? log->segments.items[at + 1]->base : log->committed;
}

static uint64_t segment_waste(const struct store_log *log, const struct segment *segment,
                              int64_t end)
{
    if (end <= log->start) /* its file is about to be removed */
        return 0;
    if (segment->sample)
        return compact_sample_deleted_bytes(segment);
    bool has_deletions = segment->base < log->start || holes_any(&log->holes, segment->base, end);
    return has_deletions ? segment->size : 0;
}

static uint64_t log_waste(const struct store_log *log)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < log->segments.count; i++)
        bytes += segment_waste(log, log->segments.items[i], segment_end(log, i));
    return bytes;
}

/* Whether the sealed segment is to be sampled or, if it has a sample, rewritten. */
static bool is_due(const struct store_log *log, const struct segment *segment, int64_t end,
                   bool is_log_wasteful)
{
    if (end <= log->start || segment->size == 0)
        return false;
    if (is_log_wasteful && has_waste_share(segment_waste(log, segment, end), segment->size))
        return true;
    uint64_t hole_count = holes_count(&log->holes, segment->base, end);
    return hole_count * HOLES_SHARE >= (uint64_t)(end - segment->base) &&
           !(segment->sample && segment->sample->is_tried);
}

uint64_t compact_waste_room(const struct store *store)
{
    return log_disk_is_full(store) ? store->options.free_space_min_bytes / 2 / store->core_count
                                   : UINT64_MAX;
}

static bool has_room(const struct store_log *log, const struct segment *segment)
{
    return !segment->sample || segment->size - compact_sample_deleted_bytes(segment) <
                                   compact_waste_room(log->store) / 2;
}

/* --- choosing a log --------------------------------------------------------------------------- */

void compact_waste_note(struct store_log *log, int64_t first, int64_t next)
{
    log->compaction.is_lean = false;
    compact_sample_delete(segment_at(log, next - 1), first, next);
}

/* A fast writer would otherwise leave a whole interval of waste. */
void compact_waste_sealed(struct store_log *log)
{
    if (log->holes.count > 0 && !log->compaction.is_lean &&
        store_log_size(log) >= WASTE_SIZE_URGENT)
        compact_hurry(log->home);
}

/* A closed log has no list of segments. Without holes, only the first one can have waste. */
static bool closed_may_be_wasteful(const struct store_log *log)
{
    struct slice encoded = log->checkpoint.encoded;
    uint64_t size = store_log_size(log);
    if (encoded.data ? log_checkpoint_has_holes(encoded) : log->holes.count > 0)
        return is_wasteful(log, size);
    return log->start > 0 && log->start != log->place.segment_base &&
           is_wasteful(log, MIN(size, log->config->segment_size_bytes));
}

static bool is_seal_due(const struct store_log *log)
{
    const struct segment *active = segment_find(log, log->place.segment_base);
    return active->size >= MAX(WASTE_SIZE_MIN, store_log_size(log) / ACTIVE_SHARE) &&
           segment_waste(log, active, log->committed) > 0;
}

static void sealed(void *arg, enum err err)
{
    if (err == ERR_OK)
        checkpoint_queue(arg);
}

uint64_t compact_waste_urgency(struct store_log *log)
{
    if (log->compaction.is_lean)
        return 0;
    if (log->state != LOG_OPEN)
        return closed_may_be_wasteful(log);
    uint64_t waste_bytes = log_waste(log);
    bool is_log_wasteful = is_wasteful(log, waste_bytes), is_waiting = false, is_covered = true;
    for (uint32_t i = 0; log->segments.items[i]->base < log->place.segment_base; i++) {
        const struct segment *segment = log->segments.items[i];
        if (!is_due(log, segment, segment_end(log, i), is_log_wasteful))
            continue;
        if (compact_plan_may_rewrite(log, i) && has_room(log, segment))
            return 1 + MIN(waste_bytes / WASTE_SIZE_MIN, COMPACT_URGENCY_WHOLE);
        is_waiting = true;
        is_covered = !is_log_wasteful || segment_end(log, i) <= log->checkpoint.segment_base;
    }
    bool must_seal = is_log_wasteful && is_seal_due(log);
    log->compaction.is_lean = !is_waiting && !must_seal;
    if (must_seal)
        log_retain_seal(log, sealed, log);
    else if (!is_covered)
        checkpoint_queue(log);
    if ((must_seal || !is_covered) && waste_bytes >= WASTE_SIZE_URGENT && log->holes.count > 0)
        compact_hurry(log->home);
    return 0;
}

/* --- choosing its segments -------------------------------------------------------------------- */

enum err compact_waste_plan(struct compact_run *run)
{
    const struct store_log *log = run->log;
    bool is_log_wasteful = is_wasteful(log, log_waste(log));
    for (uint32_t i = 0; i < run->input_count; i++) {
        struct compact_input *input = &run->inputs[i];
        const struct segment *segment = segment_find(log, input->base);
        if (segment->sample || !is_due(log, segment, input->offset_end, is_log_wasteful))
            continue;
        input->sample = calloc(1, sizeof(*input->sample));
        if (!input->sample)
            return ERR_NO_MEMORY;
    }
    run->phase = COMPACT_SAMPLE;
    return ERR_OK;
}

static void samples_install(struct compact_run *run)
{
    for (uint32_t i = 0; i < run->input_count; i++) {
        struct compact_input *input = &run->inputs[i];
        struct segment *segment = segment_find(run->log, input->base);
        if (segment && input->sample && input->sample->count == COMPACT_SAMPLE_COUNT)
            compact_sample_install(run->log, segment, input->sample);
        else
            free(input->sample);
        input->sample = NULL;
    }
}

enum err compact_waste_choose(struct compact_run *run)
{
    const struct store_log *log = run->log;
    samples_install(run);
    bool is_log_wasteful = is_wasteful(log, log_waste(log));
    uint64_t size_max = MIN(run->segment_size_bytes, compact_waste_room(log->store) / 2);
    uint64_t merge_bytes = 0; /* that may still be copied to reduce the number of files */
    for (uint32_t i = run->input_count; i-- > 0;) {
        struct compact_input *input = &run->inputs[i];
        const struct segment *segment = segment_find(log, input->base);
        if (!segment || input->offset_end <= log->start)
            break;
        input->is_due = segment->sample && has_room(log, segment) &&
                        is_due(log, segment, input->offset_end, is_log_wasteful);
        if (input->is_due) {
            input->waste_bytes = (uint32_t)compact_sample_deleted_bytes(segment);
            merge_bytes = MIN(merge_bytes + input->waste_bytes / MERGE_SHARE, size_max / 4);
        }
        bool is_merged = !input->is_due && input->size < merge_bytes && !is_tiered(log);
        if (!input->is_due)
            merge_bytes = is_merged ? merge_bytes - input->size : 0;
        input->is_wanted = input->is_due || is_merged;
    }
    run->segment_size_bytes = (uint32_t)size_max;
    run->judge.start = is_tiered(log) ? 0 : log->start;
    run->at = 0;
    run->phase = COMPACT_REWRITE;
    /* The holes are copied last, so that they include every deletion that the samples count. */
    return holes_copy(&log->holes, &run->judge.holes);
}

void compact_waste_end(struct compact_run *run)
{
    samples_install(run);
    for (uint32_t i = 0; i < run->input_count && run->cause == ERR_OK; i++) {
        const struct segment *segment = segment_find(run->log, run->inputs[i].base);
        /* A rewritten segment has lost its sample. */
        if (run->inputs[i].is_due && segment && segment->sample)
            compact_sample_give_up(segment->sample);
    }
}
