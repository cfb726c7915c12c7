// Finding records by time: the first at or after one, and the one with the greatest.
// SPDX-License-Identifier: Apache-2.0
//
// Segments are asked one after the other, each by a job on a helper that loads its index when it
// must; then the batches in memory. The greatest timestamp is found first, then its first record.
// If that record has been trimmed, a sweep visits each record that is later than all before it.
//
// The times of damaged records are unknown. A lookup that has passed any reports them as a read
// does, and completes with ERR_CORRUPT and the result for the other records.
#include <stdlib.h>

#include "lib/reactor/core_work.h"
#include "lib/record/codec.h"
#include "store/log/read.h"

#define FIND_RECORDS_MAX (256u << 20)

struct find_job {
    struct core_work work;
    struct list node;
    struct store_log *log;
    struct store_lookup *lookup;
    struct read_scope scope;
    struct read_window window;
    struct segment_file *file;
    struct buf_range batch; /* in memory: one reference */
    struct index index;     /* out, when !has_index */
    bool has_index;
    bool is_loading;       /* only the index is wanted, and the damage that it omits */
    bool is_only_loading;  /* no search follows */
    int64_t verify_ms_max; /* unverified indexes without a later time are rebuilt */
    uint32_t index_to;
    struct read_step step;
    int64_t timestamp_ms;
    int64_t start;
    int64_t end;
    int64_t base; /* of the segment asked last */
    int64_t next; /* earlier offsets have been searched */
    enum err err; /* NOT_FOUND: not in this segment */
    int64_t offset;
    int64_t found_ms;
    int32_t epoch;
    bool is_rough;
    bool want_max;
    bool is_sweeping;
    int64_t passed_first; /* all damage so far; passed_next is 0 if there is none */
    int64_t passed_next;
    int64_t damage_first; /* in the segment asked last; equal to damage_next if there is none */
    int64_t damage_next;
    int64_t swept; /* the offset of the sweep's result so far, or -1 */
    char path[LOG_PATH_SIZE];
};

static void go_on(struct find_job *job);

/* --- on a helper --- */

static enum err find_in_records(struct find_job *job, const struct batch_header *header,
                                struct slice records)
{
    struct record record;
    while (record_next(&records, &record) == ERR_OK) {
        int64_t offset = header->base_offset + record.offset_delta;
        int64_t ms = header->attributes & BATCH_LOG_APPEND_TIME
                         ? header->max_timestamp_ms
                         : header->base_timestamp_ms + record.timestamp_delta_ms;
        if (offset < job->start || offset >= job->end || ms < job->timestamp_ms)
            continue;
        job->found_ms = ms;
        job->epoch = header->leader_epoch;
        if (!job->is_sweeping || ms == INT64_MAX) {
            job->offset = offset;
            return ERR_OK;
        }
        job->swept = offset;
        job->timestamp_ms = ms + 1;
    }
    return ERR_NOT_FOUND;
}

static enum err find_in_batch(struct find_job *job, struct slice batch)
{
    struct batch_header header;
    struct codec_output scratch;
    struct slice records;
    if (!read_file_check(&job->scope, batch) || batch_header_read(batch, &header) != ERR_OK)
        return ERR_CORRUPT;
    codec_output_init(&scratch, FIND_RECORDS_MAX);
    enum err err = codec_batch_records(batch, &scratch, &records);
    err = err == ERR_OK ? find_in_records(job, &header, records) : ERR_NOT_FOUND;
    codec_output_deinit(&scratch);
    return err;
}

/* Whether it is the batch, by its header alone. */
static bool batch_is_it(struct find_job *job, const struct batch_header *header)
{
    if (header->max_timestamp_ms < job->timestamp_ms || batch_last_offset(header) < job->start ||
        header->base_offset >= job->end)
        return false;
    job->offset = MAX(header->base_offset, job->start);
    job->found_ms = header->max_timestamp_ms;
    job->epoch = header->leader_epoch;
    return true;
}

static void damage_note(struct find_job *job, int64_t first, int64_t next)
{
    if (first >= next)
        return;
    if (job->damage_first == job->damage_next)
        job->damage_first = first;
    job->damage_next = next;
}

/* Moves the step, whose offset must be known, to the next good batch or to the segment's end. */
static enum err damage_pass(struct find_job *job)
{
    int64_t first = job->step.expected;
    struct batch_header header = {.base_offset = job->scope.offset_end};
    enum err err = read_file_resync(&job->window, &job->scope, &job->step);
    if (err == ERR_OK)
        err = read_file_header(&job->window, &job->scope, &job->step, &header);
    if (err != ERR_OK && err != ERR_NOT_FOUND)
        return err == ERR_CORRUPT ? ERR_IO : err;
    job->step.expected = header.base_offset;
    damage_note(job, first, header.base_offset);
    return ERR_OK;
}

/* A batch with earlier times is verified too, because the time in its header may be the damage. */
static enum err batch_visit(struct find_job *job, const struct batch_header *header)
{
    const uint8_t *bytes = NULL;
    if (job->is_rough && !job->is_loading && batch_is_it(job, header))
        return ERR_OK;
    ssize_t got = read_file_get(&job->window, job->step.position, header->size, &bytes);
    if (got < 0)
        return err_from_errno((int)-got);
    struct slice batch = slice_make(bytes, (size_t)got);
    if (header->max_timestamp_ms >= job->timestamp_ms && !job->is_loading)
        return find_in_batch(job, batch);
    return read_file_check(&job->scope, batch) ? ERR_NOT_FOUND : ERR_CORRUPT;
}

static enum err find_in_segment(struct find_job *job)
{
    const uint32_t from = job->step.position;
    struct read_step before = job->step;
    for (;;) {
        struct batch_header header;
        enum err err = read_file_header(&job->window, &job->scope, &job->step, &header);
        if (err == ERR_NOT_FOUND && job->step.expected >= 0)
            damage_note(job, job->step.expected, job->scope.offset_end); /* a file may be missing */
        if (err == ERR_CORRUPT)
            read_file_blame(&job->window, &job->scope, &before, &job->step);
        else if (err != ERR_OK)
            return err;
        else if (job->step.position + header.size > from)
            err = batch_visit(job, &header);
        else
            err = ERR_NOT_FOUND;
        before = job->step;
        if (err == ERR_NOT_FOUND) {
            job->step.position += header.size;
            job->step.expected = batch_last_offset(&header) + 1;
            continue;
        }
        if (err != ERR_CORRUPT)
            return err;
        /* Only a walk from the segment's start finds the first offset of a damaged batch. */
        if (job->step.expected < 0)
            job->step = (struct read_step){0, job->scope.base};
        else if ((err = damage_pass(job)) != ERR_OK)
            return err;
        before = job->step;
    }
}

/* Where to begin in a segment. */
static struct read_step step_of(const struct find_job *job, const struct index *index, int64_t base,
                                bool has_times)
{
    uint32_t position = has_times ? index_time_position(index, job->timestamp_ms) : 0;
    if (job->start > base)
        position = MAX(position, index_position(index, base, job->start));
    return (struct read_step){position, position == 0 ? base : -1};
}

/* The same, if its index was loaded up to index_to: behind it the log has its own. */
static struct read_step step_loaded(const struct find_job *job)
{
    uint32_t position = MAX(job->index_to, job->step.position);
    if (job->window.is_index_partial)
        return (struct read_step){0, job->scope.base};
    if (job->index.timestamp_max_ms >= job->timestamp_ms)
        return step_of(job, &job->index, job->scope.base, true);
    return (struct read_step){position, position == 0 ? job->scope.base : -1};
}

static void segment_run(struct core_work *work)
{
    struct find_job *job = CONTAINER_OF(work, struct find_job, work);
    enum err err = ERR_OK;
    if (!job->file)
        err = read_segment_open(job->window.os, job->path, &job->file);
    if (err == ERR_NOT_FOUND)
        damage_note(job, job->scope.base, job->scope.offset_end);
    if (err == ERR_OK) {
        job->window.fd = job->file->file.fd;
        if (!job->has_index)
            err = read_file_index(&job->window, &job->scope, job->path, job->index_to, &job->index);
        if (err == ERR_OK && !job->has_index)
            err = read_file_index_verify(&job->window, &job->scope, job->verify_ms_max,
                                         job->index_to, &job->index);
        if (err == ERR_OK && !job->has_index)
            job->step = step_loaded(job);
    }
    read_file_widen(&job->window, READ_SEEK_SIZE);
    if (err == ERR_OK && (!job->is_loading || job->window.is_index_partial))
        err = find_in_segment(job);
    job->err = err;
}

static void batch_run(struct core_work *work)
{
    struct find_job *job = CONTAINER_OF(work, struct find_job, work);
    enum err err = find_in_batch(job, buf_range_slice(job->batch));
    job->err = err == ERR_CORRUPT ? ERR_NOT_FOUND : err; /* the disk has an intact copy */
}

/* --- on the core --- */

static void finish(struct find_job *job, enum err err)
{
    struct store_lookup *lookup = job->lookup;
    struct log_core *home = job->log->home;
    if (job->log->tier.depth > 0 && job->log->start > job->start)
        err = ERR_LOADING; /* a local segment was removed during the search */
    lookup->result = err == ERR_NOT_FOUND ? ERR_OK : err;
    if (lookup->result == ERR_OK && job->passed_next > 0)
        lookup->result = ERR_CORRUPT;
    home->passed_first = job->passed_first;
    home->passed_next = job->passed_next;
    lookup->offset = err == ERR_OK ? job->offset : -1;
    lookup->found_timestamp_ms = err == ERR_OK ? job->found_ms : -1;
    lookup->leader_epoch = err == ERR_OK ? job->epoch : -1;
    list_remove(&job->node);
    segment_file_unref(job->file);
    buf_unref(job->batch.buf);
    epochs_deinit(&job->scope.epochs);
    index_deinit(&job->index);
    free(job->window.data);
    job->log->home->job_count--;
    log_settle_check(job->log);
    free(job);
    lookup->done(lookup);
    home->passed_first = home->passed_next = 0;
}

static void segment_done(struct core *core, struct core_work *work)
{
    struct find_job *job = CONTAINER_OF(work, struct find_job, work);
    struct segment *segment = segment_find(job->log, job->base);
    if (segment && job->damage_next > MAX(job->damage_first, job->start)) {
        store_damage_add(job->log->store, core, &job->log->key, job->damage_first,
                         job->damage_next);
        if (job->damage_first < job->end) {
            job->passed_first = MIN(job->passed_first, MAX(job->damage_first, job->start));
            job->passed_next = MAX(job->passed_next, job->damage_next);
        }
    }
    job->damage_first = job->damage_next = 0;
    if (segment && job->file) {
        segment_file_set(job->log, segment, job->file);
        job->file = NULL;
    }
    if (segment && !job->has_index && (job->err == ERR_OK || job->err == ERR_NOT_FOUND))
        read_index_install(job->log, segment, &job->index, job->index_to, &job->window);
    index_deinit(&job->index);
    segment_file_unref(job->file);
    job->file = NULL;
    if (job->err == ERR_NOT_FOUND || (job->err == ERR_OK && job->is_loading))
        go_on(job);
    else
        finish(job, job->err);
}

static void batch_done(struct core *core, struct core_work *work)
{
    struct find_job *job = CONTAINER_OF(work, struct find_job, work);
    buf_unref(job->batch.buf);
    job->batch.buf = NULL;
    if (job->err == ERR_NOT_FOUND)
        go_on(job);
    else
        finish(job, job->err);
}

/* Returns the position up to which the job must load or verify the segment's index, or 0. */
static uint32_t index_lacking_to(const struct find_job *job, const struct segment *segment)
{
    if (segment->index_from > 0)
        return segment->index_from;
    return segment->index.timestamp_max_ms <= job->verify_ms_max ? segment->unverified_to : 0;
}

static bool ask_segment(struct find_job *job, struct segment *segment)
{
    struct store_log *log = job->log;
    job->base = segment->base;
    epochs_deinit(&job->scope.epochs);
    if (!read_scope_fill(log, segment, &job->scope))
        return false;
    job->next = job->scope.offset_end;
    job->index_to = index_lacking_to(job, segment);
    job->has_index = job->index_to == 0;
    job->window.at = job->window.size = 0;
    job->window.is_index_partial = false;
    job->step = step_of(job, &segment->index, segment->base, !segment->has_unknown_times);
    if (segment->file) {
        atomic_fetch_add(&segment->file->file.refs, 1);
        job->file = segment->file;
    }
    segment_path(log, segment->base, ".log", job->path);
    job->work.run = segment_run;
    job->work.done = segment_done;
    core_work_submit_large(log->home->core, CORE_LANE_BULK, &job->work);
    return true;
}

/* The first segment that may hold what is wanted, outside memory. Batches may leave the memory
 * during a job, so this may be the same segment again. */
static struct segment *segment_next(const struct find_job *job)
{
    const struct store_log *log = job->log;
    const struct tail *tail = &log->tail;
    int64_t files_end = MIN(job->end, log->committed);
    if (tail->next > tail->first)
        files_end = MIN(files_end, tail_at(tail, tail->first)->base_offset);
    for (uint32_t i = 0; i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        int64_t next = i + 1 < log->segments.count ? log->segments.items[i + 1]->base : job->end;
        int64_t end = MIN(files_end, next);
        if (end <= MAX(job->next, segment->base) || segment->size == 0)
            continue;
        /* Retention needs the whole index, even if memory has all records from the start on. */
        if ((job->is_loading ? next : end) <= job->start)
            continue;
        bool is_older =
            !segment->has_unknown_times && segment->index.timestamp_max_ms < job->timestamp_ms;
        if (index_lacking_to(job, segment) == 0 && (job->is_loading || is_older))
            continue;
        return segment;
    }
    return NULL;
}

static bool ask_tail(struct find_job *job)
{
    const struct tail *tail = &job->log->tail;
    uint64_t number = tail_find(tail, MAX(job->start, job->next));
    for (; number < tail->next; number++) {
        const struct tail_batch *batch = tail_at(tail, number);
        if (batch->base_offset >= job->end)
            return false;
        if (batch->max_timestamp_ms < job->timestamp_ms)
            continue;
        struct batch_header header;
        if (job->is_rough && batch_header_read(buf_range_slice(batch->bytes), &header) == ERR_OK &&
            batch_is_it(job, &header)) {
            finish(job, ERR_OK);
            return true;
        }
        job->batch = batch->bytes;
        buf_ref(job->batch.buf);
        job->next = batch->last_offset + 1;
        job->work.run = batch_run;
        job->work.done = batch_done;
        core_work_submit_large(job->log->home->core, CORE_LANE_BULK, &job->work);
        return true;
    }
    return false;
}

/* All indexes are there: the greatest timestamp of the segments from this offset on. */
static int64_t max_time(const struct store_log *log, int64_t base_min)
{
    int64_t max_ms = -1;
    for (uint32_t i = 0; i < log->segments.count; i++) {
        if (log->segments.items[i]->size > 0 && log->segments.items[i]->base >= base_min)
            max_ms = MAX(max_ms, log->segments.items[i]->index.timestamp_max_ms);
    }
    return max_ms;
}

static void go_on(struct find_job *job)
{
    struct segment *segment = segment_next(job);
    if (segment) {
        if (!ask_segment(job, segment))
            finish(job, ERR_NO_MEMORY);
        return;
    }
    if (job->is_loading) {
        job->is_loading = false;
        job->next = 0;
        job->end = log_durable(job->log); /* the indexes cover the batches that came meanwhile */
        job->timestamp_ms = max_time(job->log, 0);
        if (job->timestamp_ms < 0 || job->is_only_loading)
            finish(job, ERR_NOT_FOUND);
        else
            go_on(job);
        return;
    }
    if (ask_tail(job))
        return;
    if (job->want_max && !job->is_sweeping) {
        job->is_sweeping = true;
        job->is_rough = false;
        job->next = 0;
        job->end = log_durable(job->log);
        job->timestamp_ms = MAX(max_time(job->log, job->start), 0);
        go_on(job);
        return;
    }
    job->offset = job->swept;
    finish(job, job->swept >= 0 ? ERR_OK : ERR_NOT_FOUND);
}

void log_find_wake(struct store_log *log)
{
    struct list waiting;
    list_init(&waiting);
    list_splice_back(&waiting, &log->readers.lookups);
    struct list *node;
    while ((node = list_pop_front(&waiting))) {
        struct find_job *job = LIST_ENTRY(node, struct find_job, node);
        list_push_back(&log->readers.jobs, &job->node);
        if (log->state == LOG_OPEN)
            go_on(job);
        else
            finish(job, log_is_offline(log) ? ERR_OFFLINE : ERR_BUSY);
    }
}

static void submit(struct store_log *log, struct store_lookup *lookup, bool want_max,
                   bool is_only_loading)
{
    log_decode(log);
    struct find_job *job = calloc(1, sizeof(*job));
    if (!job) {
        lookup->result = ERR_NO_MEMORY;
        lookup->offset = lookup->found_timestamp_ms = -1;
        lookup->done(lookup);
        return;
    }
    job->log = log;
    job->lookup = lookup;
    job->base = -1;
    job->timestamp_ms = lookup->timestamp_ms;
    job->is_loading = job->want_max = want_max;
    job->is_only_loading = is_only_loading;
    job->verify_ms_max = is_only_loading ? lookup->timestamp_ms : INT64_MAX;
    job->swept = -1;
    job->passed_first = INT64_MAX;
    job->start = MAX(log->start, lookup->offset_min);
    job->is_rough = lookup->is_rough;
    job->end = log_durable(log);
    job->window.os = log->store->os;
    index_init(&job->index);
    epochs_init(&job->scope.epochs);
    log->home->job_count++;
    list_push_back(&log->readers.lookups, &job->node);
    if (log->state != LOG_OPEN && !log_is_offline(log))
        log_wake(log);
    else if (!log->compaction.is_swapping)
        log_find_wake(log);
}

void log_find_local(struct store_log *log, struct store_lookup *lookup, bool want_max)
{
    submit(log, lookup, want_max, false);
}

void log_find_indexes(struct store_log *log, struct store_lookup *lookup)
{
    submit(log, lookup, true, true);
}

static void start(struct store_log *log, struct store_lookup *lookup, bool want_max)
{
    if (MAX(log_tier_first(log), lookup->offset_min) >= log->start) {
        log_find_local(log, lookup, want_max);
    } else if (log->tier.state) {
        log->store->tier_ops->find(log, lookup, want_max);
    } else {
        lookup->result = ERR_IO;
        lookup->offset = lookup->found_timestamp_ms = -1;
        lookup->done(lookup);
    }
}

void store_log_find_time(struct store_log *log, struct store_lookup *lookup)
{
    start(log, lookup, false);
}

void store_log_find_max_time(struct store_log *log, struct store_lookup *lookup)
{
    start(log, lookup, true);
}
