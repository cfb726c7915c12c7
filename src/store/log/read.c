// Reading a log: from memory when it is there, else from the segments by a job on a helper.
// SPDX-License-Identifier: Apache-2.0
//
// Every read of a segment verifies its batches, even if an earlier read has done so. A cached page
// proves nothing, because it may have been evicted, and loaded again from a damaged disk.
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/shrinkable.h"
#include "lib/reactor/core_work.h"
#include "lib/record/build.h"
#include "store/log/read.h"

#define READ_BUFFER_MIN     SHRINKABLE("store: least read buffer", 64u << 10, 4096)
#define READ_BUFFER_MAX     SHRINKABLE("store: read buffer", 8u << 20, 4096)
#define READ_STEP_SIZE      SHRINKABLE("store: read step", 128u << 10, 64)
#define READ_LIGHT_SIZE_MAX SHRINKABLE("store: batch rebuilt on the core", 32u << 10, 64)

struct read_job {
    struct core_work work;
    struct list node; /* log->readers.jobs */
    struct store_log *log;
    struct store_read *read;
    struct read_scope scope;
    struct read_window window;
    struct segment_file *file; /* one reference; NULL: open it */
    bool has_index;            /* the segment's index is complete */
    bool is_thinned;           /* its file has more entries */
    bool is_indexed;           /* index is set */
    uint32_t index_to;
    struct index index; /* out, when !has_index */
    struct read_step step;
    int64_t offset;
    int64_t offset_limit;
    uint32_t size_max;
    bool want_one;
    bool is_full; /* out: more batches follow, but not within size_max */
    struct buf *buffer;
    uint32_t size; /* out */
    uint32_t position;
    uint32_t wanted; /* out: the buffer must be as large */
    int64_t offset_next;
    int64_t damage_first; /* out; -1: none */
    int64_t damage_next;
    enum err err;
    /* rebuild */
    int64_t *holes;
    size_t hole_count;
    struct codec_output rebuilt;
    char path[LOG_PATH_SIZE];
};

static enum err from_segment(struct store_log *log, struct store_read *read, int64_t base,
                             uint32_t buffer_size);

void store_read_release(struct store_read *read)
{
    for (unsigned i = 0; i < read->chunk_count; i++) {
        buf_unref(read->chunks[i].bytes.buf);
        struct conn_file *file = read->chunks[i].file;
        if (file && atomic_fetch_sub(&file->refs, 1) == 1)
            file->close(file);
    }
    free(read->chunks);
    if (read->aborted && read->aborted_budget)
        budget_release(read->aborted_budget, read->aborted_count * sizeof(*read->aborted));
    free(read->aborted);
    read->chunks = NULL;
    read->chunk_count = 0;
    read->aborted = NULL;
    read->aborted_count = 0;
    read->size = 0;
}

/* Whether the log has forgotten what a read below its start needs: the file and its holes, or the
 * aborted transactions. Other such reads succeed, so that frequent trims cannot starve a reader. */
static bool is_forgotten(const struct store_log *log, const struct store_read *read)
{
    return log->segments.count == 0 || read->offset < log->segments.items[0]->base ||
           (read->want_aborted && log->transactions);
}

static void finish(struct store_log *log, struct store_read *read, enum err err)
{
    bool is_in_bucket = read->offset >= log_tier_first(log);
    bool is_overtaken = read->offset < log->start && err != ERR_CANCELLED;
    if (is_overtaken && (is_in_bucket || is_forgotten(log, read))) {
        store_read_release(read);
        read->offset_next = is_in_bucket ? read->offset_next : read->offset;
        err = is_in_bucket ? ERR_LOADING : ERR_OUT_OF_RANGE;
    }
    read->result = err == ERR_OK ? read_aborted_add(log, read) : err;
    read->done(read);
}

/* --- without what was deleted --- */

/* Returns the index of the first hole at or after the offset. */
static size_t hole_find(const struct read_job *job, int64_t offset)
{
    size_t low = 0, high = job->hole_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (job->holes[middle] < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool hole_at(void *arg, int64_t offset)
{
    const struct read_job *job = arg;
    size_t at = hole_find(job, offset);
    return at < job->hole_count && job->holes[at] == offset;
}

static enum err rebuild_bytes(struct read_job *job, struct slice bytes)
{
    while (bytes.size > 0) {
        struct batch_header header;
        enum err err = batch_header_read(bytes, &header);
        if (err != ERR_OK || header.size > bytes.size)
            return ERR_CORRUPT;
        struct slice batch = slice_make(bytes.data, header.size);
        size_t at = hole_find(job, header.base_offset);
        bool is_holed = at < job->hole_count && job->holes[at] <= batch_last_offset(&header);
        err = is_holed ? build_without(batch, hole_at, job, &job->rebuilt)
                       : codec_output_add(&job->rebuilt, batch);
        if (err != ERR_OK)
            return err;
        bytes = slice_make(bytes.data + header.size, bytes.size - header.size);
    }
    return ERR_OK;
}

static void rebuild_run(struct core_work *work)
{
    struct read_job *job = CONTAINER_OF(work, struct read_job, work);
    job->err = ERR_OK;
    for (unsigned i = 0; i < job->read->chunk_count && job->err == ERR_OK; i++)
        job->err = rebuild_bytes(job, buf_range_slice(job->read->chunks[i].bytes));
}

static void job_free(struct read_job *job)
{
    list_remove(&job->node);
    job->log->home->job_count--;
    segment_file_unref(job->file);
    epochs_deinit(&job->scope.epochs);
    index_deinit(&job->index);
    codec_output_deinit(&job->rebuilt);
    free(job->window.data);
    free(job->holes);
    buf_unref(job->buffer);
    log_settle_check(job->log);
    free(job);
}

static struct read_job *job_new(struct store_log *log, struct store_read *read)
{
    struct read_job *job = calloc(1, sizeof(*job));
    if (!job)
        return NULL;
    job->log = log;
    job->read = read;
    job->damage_first = -1;
    index_init(&job->index);
    epochs_init(&job->scope.epochs);
    codec_output_init(&job->rebuilt, INT32_MAX);
    list_push_back(&log->readers.jobs, &job->node);
    log->home->job_count++;
    return job;
}

/* Replaces the read's chunks with the result, and frees the job. */
static enum err rebuild_end(struct read_job *job)
{
    struct core *core = job->log->home->core;
    struct store_read *read = job->read;
    enum err err = job->err;
    store_read_release(read);
    struct buf *buf = NULL;
    if (err == ERR_OK && job->rebuilt.size > 0) {
        buf = buf_pool_get(core_buffers(core), job->rebuilt.size);
        err = buf ? ERR_OK : ERR_BUSY;
    }
    if (buf) {
        struct store_chunk chunk = {.bytes = {buf, 0, (uint32_t)job->rebuilt.size},
                                    .size = job->rebuilt.size};
        memcpy(buf->data, job->rebuilt.data, job->rebuilt.size);
        if (!read_chunk_add(read, &chunk)) {
            buf_unref(buf);
            err = ERR_BUSY;
        }
    }
    job_free(job);
    return err;
}

static void rebuild_done(struct core *core, struct core_work *work)
{
    struct read_job *job = CONTAINER_OF(work, struct read_job, work);
    struct store_read *read = job->read;
    struct store_log *log = job->log;
    finish(log, read, rebuild_end(job));
}

/* Whether the read has one small uncompressed batch, for which a worker thread costs more than the
 * work. */
static bool is_light(const struct store_read *read)
{
    struct batch_header header;
    return read->size <= READ_LIGHT_SIZE_MAX &&
           batch_header_read(buf_range_slice(read->chunks[0].bytes), &header) == ERR_OK &&
           header.size == read->size && batch_codec(&header) == BATCH_CODEC_NONE;
}

/* The chunks are in memory. Returns ERR_AGAIN if a worker thread does the work. */
static enum err rebuild_start(struct store_log *log, struct store_read *read)
{
    struct read_job *job = job_new(log, read);
    if (!job) {
        store_read_release(read);
        return ERR_BUSY;
    }
    const struct store_chunk *first = &read->chunks[0];
    int64_t from = (int64_t)be64_get(first->bytes.buf->data + first->bytes.offset);
    uint64_t count = holes_count(&log->holes, from, read->offset_next);
    job->holes = malloc((size_t)count * sizeof(int64_t));
    if (!job->holes) {
        store_read_release(read);
        job_free(job);
        return ERR_BUSY;
    }
    holes_list(&log->holes, from, job->holes, count);
    job->hole_count = count;
    if (is_light(read)) {
        rebuild_run(&job->work);
        return rebuild_end(job);
    }
    job->work.run = rebuild_run;
    job->work.done = rebuild_done;
    core_work_submit_large(log->home->core, CORE_LANE_BULK, &job->work);
    return ERR_AGAIN;
}

static bool has_holes(const struct store_log *log, const struct store_read *read)
{
    if (read->size == 0 || log->holes.count == 0)
        return false;
    const struct store_chunk *first = &read->chunks[0];
    int64_t from = (int64_t)be64_get(first->bytes.buf->data + first->bytes.offset);
    return holes_any(&log->holes, from, read->offset_next);
}

/* --- from a segment, on the helper --- */

enum err read_segment_open(struct os *os, const char *path, struct segment_file **out)
{
    int fd = segment_open_path(os, "", path, false);
    if (fd < 0)
        return err_from_errno(-fd);
    *out = segment_file_new(os, fd);
    if (*out)
        return ERR_OK;
    os->ops->close(os, fd);
    return ERR_NO_MEMORY;
}

static enum err job_open(struct read_job *job)
{
    enum err err = ERR_OK;
    if (!job->file)
        err = read_segment_open(job->window.os, job->path, &job->file);
    if (err == ERR_OK)
        job->window.fd = job->file->file.fd;
    return err;
}

static void damage_note(struct read_job *job, int64_t first, int64_t next)
{
    if (first >= next)
        return;
    if (job->damage_first < 0)
        job->damage_first = first;
    job->damage_next = next;
}

/* Steps over damage; CORRUPT when the wanted offset is in it. */
static enum err pass_damage(struct read_job *job)
{
    int64_t first = job->step.expected >= 0 ? job->step.expected : job->offset;
    enum err err = read_file_resync(&job->window, &job->scope, &job->step);
    if (err != ERR_OK && err != ERR_NOT_FOUND)
        return err;
    int64_t next = job->scope.offset_end;
    struct batch_header header;
    if (err == ERR_OK) {
        err = read_file_header(&job->window, &job->scope, &job->step, &header);
        if (err != ERR_OK)
            return err;
        next = header.base_offset;
        job->step.expected = next;
    }
    DCHECK(!job->window.error); /* invariant 7: a failed read is not damage */
    damage_note(job, first, next);
    if (job->offset >= next)
        return ERR_OK;
    job->offset_next = next;
    return ERR_CORRUPT;
}

/* To the batch that holds the offset, or the first behind it. */
static enum err seek(struct read_job *job, struct batch_header *header)
{
    struct read_step before = job->step;
    for (;;) {
        enum err err = read_file_header(&job->window, &job->scope, &job->step, header);
        if (err == ERR_CORRUPT) {
            read_file_blame(&job->window, &job->scope, &before, &job->step);
            err = pass_damage(job);
            if (err != ERR_OK)
                return err;
            before = job->step;
            continue;
        }
        if (err != ERR_OK || batch_last_offset(header) >= job->offset)
            return err;
        before = job->step;
        job->step.position += header->size;
        job->step.expected = batch_last_offset(header) + 1;
    }
}

/* Extends the buffer's bytes from `have` to `size`. Fails only if the first batch, of first_size
 * bytes, cannot be read. */
static ssize_t buffer_fill(struct read_job *job, uint32_t have, uint32_t size, uint32_t first_size)
{
    struct os *os = job->window.os;
    while (have < size) {
        ssize_t got = os->ops->pread(os, job->window.fd, job->buffer->data + have, size - have,
                                     (uint64_t)job->position + have);
        if (got < 0 && have < first_size && size > first_size) {
            size = first_size; /* the read of an encrypted file fails as a whole */
            continue;
        }
        if (got < 0 && have < first_size)
            return got;
        if (got <= 0)
            break;
        have += (uint32_t)got;
    }
    return have;
}

/* Takes whole good batches from the buffer. Returns the number of bytes that the buffer must have
 * for the next batch or its header, or 0 if no further batch will be taken. */
static uint64_t gather(struct read_job *job, uint32_t have)
{
    for (;;) {
        struct slice rest = slice_make(job->buffer->data + job->size, have - job->size);
        struct batch_header header;
        if (rest.size < BATCH_HEADER_SIZE)
            return (uint64_t)job->size + BATCH_HEADER_SIZE;
        if (batch_header_read(rest, &header) != ERR_OK ||
            header.base_offset != job->step.expected ||
            batch_last_offset(&header) >= MIN(job->scope.offset_end, job->offset_limit))
            return 0;
        uint64_t end = (uint64_t)job->size + header.size;
        job->is_full = job->size > 0 && end > MIN(job->size_max, job->buffer->capacity);
        if (job->is_full)
            return 0;
        if (end > have)
            return end;
        if (!read_file_check(&job->scope, slice_make(rest.data, header.size)))
            return 0;
        job->size += header.size;
        job->step.expected = job->offset_next = batch_last_offset(&header) + 1;
    }
}

/* Reads in steps, so that a batch is verified while it is in the processor's cache, and little is
 * read of a batch that does not fit. */
static enum err buffer_gather(struct read_job *job, uint32_t first_size)
{
    /* The header after the last batch that fits shows whether more follow. */
    uint64_t needed = (uint64_t)MAX(first_size, job->size_max) + BATCH_HEADER_SIZE;
    uint32_t size_max = MIN(job->buffer->capacity, job->scope.limit - job->position);
    uint64_t wanted = first_size;
    for (uint32_t have = 0; wanted > have && wanted <= size_max;) {
        uint64_t step = MAX(wanted + BATCH_HEADER_SIZE, (uint64_t)have + READ_STEP_SIZE);
        uint32_t size = (uint32_t)MIN(MIN(step, needed), size_max);
        ssize_t got = buffer_fill(job, have, size, first_size);
        if (got < 0)
            return err_from_errno((int)-got);
        have = (uint32_t)got;
        wanted = gather(job, have);
        if (have < size)
            break;
    }
    job->is_full |= wanted > job->buffer->capacity;
    return ERR_OK;
}

static enum err read_batches(struct read_job *job, const struct batch_header *header)
{
    if (batch_last_offset(header) >= job->offset_limit)
        return ERR_OK;
    if (header->size > job->size_max && !job->want_one)
        return ERR_OK;
    if (header->size > job->buffer->capacity) {
        job->wanted = header->size;
        return ERR_OK;
    }
    job->position = job->step.position;
    job->step.expected = header->base_offset;
    enum err err = buffer_gather(job, header->size);
    if (err != ERR_OK || job->size > 0)
        return err;
    /* it claimed offsets that were not its own: those wanted may come behind it */
    err = pass_damage(job);
    return err == ERR_OK ? ERR_AGAIN : err;
}

static void segment_run(struct core_work *work)
{
    struct read_job *job = CONTAINER_OF(work, struct read_job, work);
    struct batch_header header;
    enum err err = job_open(job);
    if (err == ERR_OK && !job->has_index) {
        err = read_file_index(&job->window, &job->scope, job->path, job->index_to, &job->index);
        job->is_indexed = err == ERR_OK;
        if (err == ERR_OK && job->offset > job->scope.base)
            job->step.position = index_position(&job->index, job->scope.base, job->offset);
        job->step.expected = job->step.position == 0 ? job->scope.base : -1;
    }
    read_file_widen(&job->window, SHRINKABLE("store: seek window", READ_SEEK_SIZE, 64));
    if (err == ERR_OK && job->is_thinned)
        read_file_approach(&job->window, &job->scope, job->path, job->offset, &job->step);
    while (err == ERR_OK || err == ERR_AGAIN) {
        err = seek(job, &header);
        if (err == ERR_OK)
            err = read_batches(job, &header);
        if (err == ERR_OK)
            break;
    }
    if (err == ERR_NOT_FOUND && job->offset < job->scope.offset_end) {
        /* the file ends too early */
        damage_note(job, MAX(job->offset, job->step.expected), job->scope.offset_end);
        job->offset_next = job->scope.offset_end;
        err = ERR_CORRUPT;
    }
    job->err = err;
}

/* --- back on the core --- */

static void job_results(struct read_job *job)
{
    struct store_log *log = job->log;
    struct segment *segment = segment_find(log, job->scope.base);
    if (job->damage_first >= 0 && segment) /* otherwise the log itself has removed the file */
        store_damage_add(log->store, log->home->core, &log->key, job->damage_first,
                         job->damage_next);
    if (job->err == ERR_IO && segment)
        store_damage_unreadable(log, job->path, job->offset);
    if (!segment || !job->file)
        return;
    atomic_fetch_add(&job->file->file.refs, 1);
    segment_file_set(log, segment, job->file);
    if (job->is_indexed)
        read_index_install(log, segment, &job->index, job->index_to, &job->window);
}

static enum err chunk_take(struct read_job *job)
{
    struct store_read *read = job->read;
    uint32_t end = job->position + job->size;
    struct segment *segment = segment_find(job->log, job->scope.base);
    job->file->is_reread |= job->position < job->file->bypassed_end;
    if (job->is_full && segment && segment->file == job->file)
        read_ahead(job->log, read, segment, (struct read_place){end, job->offset_next},
                   job->size_max);
    struct store_chunk chunk = {.size = job->size};
    uint8_t *data = job->buffer->data;
    bool is_shortened = read_gap_shorten(job->log, read, slice_make(data, job->size), data);
    if (is_shortened || read->want_memory || job->log->holes.count > 0) {
        chunk.bytes = (struct buf_range){job->buffer, 0, job->size};
        buf_ref(job->buffer);
    } else {
        chunk.file = &job->file->file;
        chunk.file_offset = job->position;
        atomic_fetch_add(&chunk.file->refs, 1);
    }
    if (read_chunk_add(read, &chunk))
        return ERR_OK;
    buf_unref(chunk.bytes.buf);
    if (chunk.file)
        segment_file_unref(job->file);
    return ERR_BUSY;
}

/* The segment has nothing at or behind the offset: the next one, or the tail. */
static enum err go_on(struct store_log *log, struct store_read *read, int64_t base)
{
    for (uint32_t i = 0; i < log->segments.count; i++) {
        if (log->segments.items[i]->base <= base)
            continue;
        if (log->tail.next > log->tail.first &&
            tail_at(&log->tail, log->tail.first)->base_offset <= log->segments.items[i]->base)
            break;
        return from_segment(log, read, log->segments.items[i]->base, 0);
    }
    enum err err = read_from_tail(log, read);
    if (err == ERR_OK && has_holes(log, read))
        err = rebuild_start(log, read);
    return err;
}

static enum err job_outcome(struct read_job *job)
{
    struct store_log *log = job->log;
    struct store_read *read = job->read;
    if (job->wanted > 0)
        return from_segment(log, read, job->scope.base, job->wanted);
    if (job->err == ERR_NOT_FOUND)
        return go_on(log, read, job->scope.base);
    read->offset_next = job->offset_next;
    if (job->err != ERR_OK)
        return job->err;
    if (job->size == 0)
        return ERR_OK;
    enum err err = chunk_take(job);
    if (err == ERR_OK && log->holes.count > 0 && has_holes(log, read))
        err = rebuild_start(log, read);
    return err;
}

static void segment_done(struct core *core, struct core_work *work)
{
    struct read_job *job = CONTAINER_OF(work, struct read_job, work);
    struct store_read *read = job->read;
    struct store_log *log = job->log;
    job_results(job);
    enum err err = job_outcome(job);
    job_free(job);
    if (err != ERR_AGAIN)
        finish(log, read, err);
}

uint32_t read_segment_limit(const struct store_log *log, const struct segment *segment)
{
    const struct tail *tail = &log->tail;
    const struct tail_batch *first = tail->next > tail->first ? tail_at(tail, tail->first) : NULL;
    return first && first->segment_base == segment->base ? MIN(segment->size, first->position)
                                                         : segment->size;
}

bool read_scope_fill(struct store_log *log, const struct segment *segment, struct read_scope *scope)
{
    scope->base = segment->base;
    scope->limit = read_segment_limit(log, segment);
    scope->offset_end = log->committed;
    scope->index_interval = log_index_interval(log);
    const struct segment *next = segment_after(log, segment->base);
    if (next)
        scope->offset_end = MIN(scope->offset_end, next->base);
    if (log->tail.next > log->tail.first) {
        const struct tail_batch *first = tail_at(&log->tail, log->tail.first);
        if (first->segment_base == segment->base)
            scope->offset_end = first->base_offset;
    }
    for (uint32_t i = 0; i < log->epochs.count; i++) {
        const struct epochs_entry *entry = &log->epochs.entries[i];
        if (epochs_add(&scope->epochs, entry->epoch, entry->start_offset) != ERR_OK)
            return false;
    }
    return true;
}

/* Returns a smaller buffer if the requested size does not fit into the budget. Otherwise a leader
 * at its memory limit would send its followers nothing, and could not even commit a deletion. */
static struct buf *buffer_get(struct core *core, size_t size, size_t size_min)
{
    for (;; size /= 2) {
        struct buf *buffer = buf_pool_get(core_buffers(core), MAX(size, size_min));
        if (buffer || size <= size_min)
            return buffer;
    }
}

static enum err from_segment(struct store_log *log, struct store_read *read, int64_t base,
                             uint32_t buffer_size)
{
    struct segment *segment = segment_find(log, base);
    if (!segment)
        return ERR_OUT_OF_RANGE;
    struct read_job *job = job_new(log, read);
    if (!job)
        return ERR_BUSY;
    /* Thousands of small logs may be read at once, as at the start of a node with many streams. */
    size_t size = MIN(read->size_max, (size_t)segment->size + BATCH_HEADER_SIZE);
    job->buffer =
        buffer_get(log->home->core, MIN(size, READ_BUFFER_MAX), MAX(buffer_size, READ_BUFFER_MIN));
    if (!job->buffer || !read_scope_fill(log, segment, &job->scope)) {
        job_free(job);
        return ERR_BUSY;
    }
    job->offset = job->offset_next = read->offset;
    job->offset_limit = read->offset_limit;
    job->size_max = (uint32_t)MIN(read->size_max, UINT32_MAX);
    job->want_one = read->want_one;
    job->window.os = log->store->os;
    job->window.capacity = 0;
    job->has_index = segment->index_from == 0;
    job->is_thinned = job->has_index && segment->index.thinned > 0;
    job->index_to = segment->index_from;
    if (job->has_index && read->offset > base)
        job->step.position = index_position(&segment->index, base, read->offset);
    job->step.expected = job->step.position == 0 ? base : -1;
    if (segment->file) {
        atomic_fetch_add(&segment->file->file.refs, 1);
        job->file = segment->file;
    }
    segment_path(log, base, ".log", job->path);
    job->work.run = segment_run;
    job->work.done = segment_done;
    core_work_submit(log->home->core, CORE_LANE_BULK, &job->work);
    return ERR_AGAIN;
}

/* --- the face --- */

enum err read_open(struct store_log *log, struct store_read *read)
{
    const struct tail *tail = &log->tail;
    bool in_tail =
        tail->next > tail->first && tail_at(tail, tail->first)->base_offset <= read->offset;
    struct segment *segment = in_tail ? NULL : segment_at(log, read->offset);
    if (segment && segment->base > read->offset) { /* its file is gone */
        store_damage_add(log->store, log->home->core, &log->key, read->offset, segment->base);
        read->offset_next = segment->base;
        return ERR_CORRUPT;
    }
    DCHECK(!segment || !log->compaction.is_swapping); /* invariant 11 */
    enum err err = segment ? read_ahead_take(log, read, segment) : read_from_tail(log, read);
    if (err == ERR_NOT_FOUND)
        return from_segment(log, read, segment->base, 0);
    if (err == ERR_OK && has_holes(log, read))
        err = rebuild_start(log, read);
    return err;
}

void read_wake(struct store_log *log)
{
    struct list reads;
    if (log->compaction.is_swapping)
        return;
    list_init(&reads);
    list_splice_back(&reads, &log->readers.reads);
    struct list *node;
    while ((node = list_pop_front(&reads))) {
        struct store_read *read = LIST_ENTRY(node, struct store_read, node);
        enum err err = read->offset < log->start ? ERR_OUT_OF_RANGE : read_open(log, read);
        if (err != ERR_AGAIN)
            finish(log, read, err);
    }
    log_find_wake(log);
}

void read_fail_all(struct store_log *log, enum err err)
{
    struct list *node;
    while ((node = list_pop_front(&log->readers.reads)))
        finish(log, LIST_ENTRY(node, struct store_read, node), err);
    log_find_wake(log);
}
