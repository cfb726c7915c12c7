// Write-behind: committed batches of a log's tail go to its segments, on a helper thread.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/tail_write.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/shrinkable.h"
#include "store/disk/write_all.h"
#include "store/log/read_file.h"

#define WRITE_PART_MAX    128
#define WRITE_SMALL_SIZE  512u /* batches up to this size are copied together before a write */
#define WRITE_GATHER_SIZE (32u << 10) /* on the worker thread's stack */
#define INDEX_SAVE_MIN    64u         /* entries; a walk over what so few speak of takes no time */
#define INDEX_WALK_MAX    (16u << 20) /* a reader rejects index files with a larger gap */

static void write_free(struct tail_write *write)
{
    if (write->buffer)
        write->job.log->home->has_huge_write = false;
    for (uint32_t i = 0; i < write->item_count; i++)
        buf_unref(write->items[i].bytes.buf);
    buf_unref(write->buffer);
    free(write->items);
    segment_job_free(&write->job);
}

/* --- on the helper --- */

static enum err err_of(ssize_t result)
{
    return result >= 0 ? ERR_OK : err_from_errno((int)-result);
}

static void space_reserve(struct tail_write *write)
{
    struct os *os = write->job.os;
    for (uint32_t i = 0; i < write->job.segment_count; i++) {
        const struct job_segment *segment = &write->job.segments[i];
        if (segment->space.size > 0) /* when it fails the write tells */
            (void)os->ops->reserve(os, segment->file->file.fd, segment->space.offset,
                                   segment->space.size);
    }
}

/* How many items from first on are one run of bytes in one segment, and its size. */
static uint32_t run_count(const struct tail_write *write, uint32_t first, uint64_t *out_size)
{
    const struct write_item *items = write->items + first;
    uint64_t size = 0;
    uint32_t count = 0;
    while (first + count < write->item_count && items[count].segment == items->segment &&
           items[count].position == items->position + size)
        size += items[count++].bytes.size;
    *out_size = size;
    return count;
}

/* A commit can start the writes of many logs, but only a few run at a time. Those without the huge
 * page therefore copy through the worker thread's stack, and hold no buffer while they wait. */
static enum err run_write_uncached(struct tail_write *write, const struct write_item *items,
                                   uint32_t count)
{
    const struct job_segment *segment = &write->job.segments[items->segment];
    _Alignas(OS_UNCACHED_BLOCK_SIZE) uint8_t bytes[UNCACHED_CALM_SIZE];
    struct buf on_stack = {.data = bytes, .capacity = sizeof(bytes)};
    struct uncached out = {.os = write->job.os,
                           .fd = segment->file->file.fd,
                           .fd_uncached = segment->uncached_fd,
                           .buffer = write->buffer ? write->buffer : &on_stack,
                           .piece = write->buffer ? write->piece : on_stack.capacity,
                           .speed = &write->written};
    enum err err = ERR_OK;
    uncached_begin(&out, items->position);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = uncached_add(&out, buf_range_slice(items[i].bytes));
    return err == ERR_OK ? uncached_end(&out) : err;
}

/* The parts of one write. Copying a small batch here costs less than a part costs in the kernel. */
struct write_parts {
    struct iovec parts[WRITE_PART_MAX];
    int count;
    bool is_gathering; /* the last part ends at gathered + gathered_size */
    size_t gathered_size;
    uint8_t gathered[WRITE_GATHER_SIZE];
};

/* Returns false if the batch does not fit. */
static bool parts_add(struct write_parts *self, struct slice bytes)
{
    bool is_small = bytes.size <= WRITE_SMALL_SIZE;
    if (self->count == WRITE_PART_MAX ||
        (is_small && self->gathered_size + bytes.size > sizeof(self->gathered)))
        return false;
    if (is_small) {
        bytes.data = memcpy(self->gathered + self->gathered_size, bytes.data, bytes.size);
        self->gathered_size += bytes.size;
    }
    if (is_small && self->is_gathering)
        self->parts[self->count - 1].iov_len += bytes.size;
    else
        self->parts[self->count++] = (struct iovec){(void *)(uintptr_t)bytes.data, bytes.size};
    self->is_gathering = is_small;
    return true;
}

static enum err run_write(const struct tail_write *write, const struct write_item *items,
                          uint32_t count)
{
    const struct job_segment *segment = &write->job.segments[items->segment];
    struct write_parts parts;
    enum err err = ERR_OK;
    for (uint32_t done = 0; done < count && err == ERR_OK;) {
        uint64_t offset = items[done].position;
        parts.count = 0;
        parts.is_gathering = false;
        parts.gathered_size = 0;
        while (done < count && parts_add(&parts, buf_range_slice(items[done].bytes)))
            done++;
        err = write_all(write->job.os, segment->file->file.fd, parts.parts, parts.count, offset);
    }
    return err;
}

static enum err items_write(struct tail_write *write)
{
    enum err err = ERR_OK;
    space_reserve(write);
    for (uint32_t i = 0; i < write->item_count && err == ERR_OK;) {
        const struct write_item *items = write->items + i;
        uint64_t size;
        uint32_t count = run_count(write, i, &size);
        bool is_uncached = write->is_uncached && size >= UNCACHED_SIZE_MIN &&
                           write->job.segments[items->segment].uncached_fd >= 0;
        err =
            is_uncached ? run_write_uncached(write, items, count) : run_write(write, items, count);
        i += count;
    }
    return err;
}

/* Finds the greatest timestamp of the batches between the index files' last entry and index_from.
 * Returns false if it is unknown. */
static bool gap_time_find(struct os *os, const struct job_segment *segment, const char *path,
                          int64_t *out_ms)
{
    struct index saved;
    index_init(&saved);
    enum err err = index_file_load(os, path, segment->index_from, &saved, NULL);
    struct read_step step = {saved.count > 0 ? saved.entries[saved.count - 1].position : 0, -1};
    index_deinit(&saved);
    if (err != ERR_OK || segment->index_from - step.position > INDEX_WALK_MAX)
        return false;
    const struct read_scope scope = {
        .base = segment->base, .limit = segment->index_from, .offset_end = INT64_MAX};
    struct read_window window = {.os = os, .fd = segment->file->file.fd};
    struct batch_header header = {0};
    int64_t max_ms = INT64_MIN;
    read_file_widen(&window, READ_SEEK_SIZE);
    while ((err = read_file_header(&window, &scope, &step, &header)) == ERR_OK &&
           read_file_is_intact(&window, &scope, step.position, header.size)) {
        max_ms = MAX(max_ms, header.max_timestamp_ms);
        step = (struct read_step){step.position + header.size, batch_last_offset(&header) + 1};
    }
    free(window.data);
    if (err != ERR_NOT_FOUND)
        return false;
    *out_ms = max_ms;
    return true;
}

/* Raises encoded time entries to at least min_ms, and drops the redundant entries. */
static void times_raise(struct text *times, int64_t min_ms)
{
    uint8_t *bytes = (uint8_t *)times->data;
    size_t end = 0;
    while (end < times->size && (int64_t)be64_get(bytes + end) <= min_ms)
        end += INDEX_TIME_ENTRY_SIZE;
    if (end == 0)
        return;
    be64_put(bytes, (uint64_t)min_ms);
    memmove(bytes + INDEX_TIME_ENTRY_SIZE, bytes + end, times->size - end);
    times->size -= end - INDEX_TIME_ENTRY_SIZE;
}

/* An entry must have the greatest timestamp up to its batch. An incomplete index omits the batches
 * before index_from, so its first save adds their times. */
static bool index_append(struct os *os, struct job_segment *segment, const char *path)
{
    int64_t gap_ms;
    if (segment->index_below == segment->index_from) {
        if (!gap_time_find(os, segment, path, &gap_ms)) {
            index_file_remove(os, path);
            return false;
        }
        times_raise(&segment->entries.times, gap_ms);
    }
    return index_file_append(os, path, &segment->entries, segment->index_below);
}

static void index_write(struct tail_write *write, struct job_segment *segment)
{
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/%020lld.log", write->job.dir, (long long)segment->base);
    bool ok = segment->index_below > 0 ? index_append(write->job.os, segment, path)
                                       : index_file_replace(write->job.os, path, &segment->entries);
    segment->index_outcome = ok ? INDEX_SAVED : INDEX_LOST;
}

static enum err segment_end(struct tail_write *write, struct job_segment *segment)
{
    struct os *os = write->job.os;
    struct os_stat stat;
    int error = 0;
    if (segment->is_cut) {
        error = os->ops->fstat(os, segment->file->file.fd, &stat);
        /* also of the right size: what was reserved behind it goes back */
        if (error == 0 && stat.size_bytes >= segment->size)
            error = os->ops->truncate(os, segment->file->file.fd, segment->size);
    }
    if (error == 0 && segment->entry_count > 0)
        index_write(write, segment);
    if (error == 0 && segment->want_sync && !write->is_grouped) {
        error = os->ops->fdatasync(os, segment->file->file.fd);
        write->job.is_sync_failed = write->job.is_sync_failed || error < 0;
    }
    return err_of(error);
}

static void work_run(struct core_work *work)
{
    struct tail_write *write = CONTAINER_OF(work, struct tail_write, job.work);
    enum err err = ERR_OK;
    for (uint32_t i = 0; i < write->job.segment_count && err == ERR_OK; i++)
        err = segment_job_open(&write->job, &write->job.segments[i]);
    if (err == ERR_OK)
        err = items_write(write);
    for (uint32_t i = 0; i < write->job.segment_count && err == ERR_OK; i++)
        err = segment_end(write, &write->job.segments[i]);
    bool want_name = write->want_name && !write->is_grouped;
    if (err == ERR_OK && want_name)
        err = segment_job_sync_dir(&write->job, write->job.dir);
    if (err == ERR_OK && want_name)
        err = segment_job_sync_dir(&write->job, write->job.dir_parent);
    write->job.err = err;
}

/* --- on the core --- */

/* What the files have is not known when older entries came from them meanwhile. They are made anew
 * when they are lost, too; but only who has all entries can do that. */
static void index_saved(const struct job_segment *from, struct segment *segment)
{
    bool is_unknown = from->index_from != segment->index_from ||
                      from->entries.is_unverified != (segment->unverified_to > 0);
    bool is_lost = from->index_outcome == INDEX_LOST && segment->index_from == 0;
    if (is_unknown || is_lost)
        segment->index.saved = 0;
    else if (from->index_outcome != INDEX_AS_BEFORE)
        segment->index.saved += from->entry_count;
}

static void marks_set(struct tail_write *write)
{
    for (uint32_t i = 0; i < write->job.segment_count; i++) {
        struct segment *segment = segment_find(write->job.log, write->job.segments[i].base);
        if (!segment)
            continue;
        if (write->job.segments[i].want_sync && write->job.err == ERR_OK)
            segment->is_dirty = false;
        if (write->job.segments[i].is_cut && write->job.err == ERR_OK)
            segment->is_cut = true;
        if (write->want_name && write->job.err == ERR_OK)
            segment->is_named = true;
        if (write->job.segments[i].entry_count == 0)
            continue;
        index_saved(&write->job.segments[i], segment);
        segment_index_limit(write->job.log, segment);
    }
}

static void work_done(struct core *core, struct core_work *work)
{
    struct tail_write *write = CONTAINER_OF(work, struct tail_write, job.work);
    segment_job_give(&write->job);
    if (write->is_grouped)
        checkpoint_group_add(write);
    else
        tail_write_finish(write);
}

static bool are_synced(const struct store_log *log)
{
    for (uint32_t i = 0; i < log->segments.count; i++) {
        if (log->segments.items[i]->is_dirty)
            return false;
    }
    return true;
}

bool tail_write_frees_files(const struct store_log *log)
{
    const struct tail *tail = &log->tail;
    if (tail->written >= tail->committed || log->quiet.purpose != LOG_STAYS)
        return false;
    const struct tail_batch *batch = tail_at(tail, tail->written);
    if (batch->last_offset >= log->start || (batch->position == 0 && tail->stuck_blocks == 0))
        return false; /* its segment is needed, or no file is in the way */
    const struct segment *next = segment_after(log, batch->segment_base);
    return next && next->base <= log->start;
}

void tail_write_finish(struct tail_write *write)
{
    struct store_log *log = write->job.log;
    enum err err = write->job.err;
    segment_job_end(&write->job);
    marks_set(write);
    journal_speed_add(log->home->journal, &write->written);
    if (err == ERR_OK) {
        uint64_t before = log->tail.cached_bytes, unwritten = log->tail.unwritten_bytes;
        tail_written(&log->tail, write->number);
        /* Invariant 3: a checkpoint is published after its data is written and synced. */
        CHECK(log->tail.written >= write->number);
        CHECK(!write->is_checkpoint || are_synced(log));
        tail_unwritten_account(log, unwritten);
        tail_cache_account(log, before);
    } else if (write->job
                   .is_sync_failed) { /* for lack of space too: its pages may count as clean */
        log_offline(log, "a sync of a segment failed");
    } else if (!err_is_passing(err)) {
        log_offline(log, "a write to a segment failed");
    }
    bool was_checkpoint = write->is_checkpoint;
    write_free(write);
    if (was_checkpoint)
        checkpoint_written(log, err);
    /* The start may have moved during the write. On a full disk, no later entry frees its files. */
    log_retain_unlink(log);
    if (err == ERR_OK && tail_write_frees_files(log))
        tail_write_start(log, false);
    log_mark_dirty(log);
    log_settle_check(log);
}

static void item_add(struct tail_write *write, const struct tail_batch *batch)
{
    struct segment *segment = segment_find(write->job.log, batch->segment_base);
    CHECK(segment);
    struct job_segment *into = segment_job_add(&write->job, segment);
    struct segment_space space = segment_reserve(write->job.log, segment, batch->position,
                                                 batch->position + batch->bytes.size);
    if (space.size > 0 && into->space.size == 0)
        into->space = space;
    else if (space.size > 0)
        into->space.size = space.offset + space.size - into->space.offset;
    segment->is_dirty = true;
    buf_ref(batch->bytes.buf);
    write->items[write->item_count++] =
        (struct write_item){(uint32_t)(into - write->job.segments), batch->position, batch->bytes};
}

static enum err items_add(struct tail_write *write)
{
    struct tail *tail = &write->job.log->tail;
    size_t count = (size_t)(tail->committed - tail->written);
    write->number = tail->committed;
    write->items = malloc((count + 1) * sizeof(*write->items));
    if (!write->items)
        return ERR_NO_MEMORY;
    for (uint64_t i = tail->written; i < tail->committed; i++) {
        if (tail_at(tail, i)->is_written)
            continue;
        tail_at(tail, i)->is_uncached = write->is_uncached;
        item_add(write, tail_at(tail, i));
    }
    return ERR_OK;
}

/* The entries that the segment's index files lack, when they are worth it. */
static void index_take(struct job_segment *into, const struct segment *segment, uint32_t count_min)
{
    const struct index *index = &segment->index;
    uint32_t count = index->count - index->saved;
    if (count == 0 || segment->has_unknown_times || (count < count_min && !into->is_cut) ||
        index_encode(index, index->saved, &into->entries.offsets, &into->entries.times) != ERR_OK)
        return;
    into->entry_count = count;
    into->entries.is_unverified = segment->unverified_to > 0;
    into->index_from = segment->index_from;
    into->index_below =
        index->saved > 0 ? index->entries[index->saved].position : segment->index_from;
}

/* Segments that need more than bytes: to be synced, named, cut. */
static void segments_add(struct tail_write *write)
{
    struct store_log *log = write->job.log;
    unsigned wanted = log->store->options.index_save_min;
    uint32_t count_min =
        wanted ? wanted : SHRINKABLE("store: unsaved index entries", INDEX_SAVE_MIN, 1);
    for (uint32_t i = 0; i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        bool cut = segment->is_sealed && !segment->is_cut;
        bool sync = write->is_checkpoint && (segment->is_dirty || cut);
        bool open = log->is_direct_wanted && segment->base == log->next.segment_base;
        if (!sync && !cut && !open && !segment->is_index_due)
            continue;
        struct job_segment *into = segment_job_add(&write->job, segment);
        into->want_sync = sync;
        into->is_cut = cut;
        write->want_name =
            write->want_name || ((write->is_checkpoint || open) && !segment->is_named);
        segment->is_dirty = segment->is_dirty || cut;
        index_take(into, segment, segment->is_index_due ? 1 : count_min);
        segment->is_index_due = false;
    }
    log->is_direct_wanted = false;
}

static bool may_start(const struct store_log *log, bool for_checkpoint)
{
    if (log->job || log->compaction.is_swap_wanted || log->state != LOG_OPEN || log_is_offline(log))
        return false;
    /* A drain that timed out has left the batches in the journal, and the log may be freed now. */
    if (log->home->is_drained)
        return false;
    /* the cut waits for nothing to be on its way, and writes all the same */
    return for_checkpoint || log->checkpoint.state != LOG_CP_CUT;
}

/* A commit waits in the disk's queue behind a piece that was there before it: where groups are
 * small, that is what those wait for who have little on its way. */
static uint32_t piece_size(const struct store_log *log)
{
    bool is_calm = journal_group_bytes(log->home->journal) < JOURNAL_UNCACHED_SIZE_MIN;
    return is_calm ? UNCACHED_CALM_SIZE : UNCACHED_BUFFER_SIZE;
}

bool tail_write_start(struct store_log *log, bool for_checkpoint)
{
    if (!may_start(log, for_checkpoint))
        return false;
    bool is_read_from_memory = log_is_read_from_memory(log);
    /* A checkpoint syncs the cached bytes of all logs in one burst, which would delay commits. */
    uint64_t uncached_min = for_checkpoint ? UNCACHED_SIZE_MIN : LOG_WRITE_SIZE_MIN;
    bool is_uncached =
        is_read_from_memory && !log->home->is_short && log->tail.unwritten_bytes >= uncached_min;
    struct buf *buffer = NULL;
    if (is_uncached && !log->home->has_huge_write)
        buffer = buf_pool_get(core_buffers(log->home->core), BUF_HUGE_SIZE);
    /* for lack of memory it may have been started meanwhile */
    struct segment_job *job =
        may_start(log, for_checkpoint) ? segment_job_new(log, sizeof(struct tail_write)) : NULL;
    if (!job) {
        buf_unref(buffer);
        return false;
    }
    struct tail_write *write = CONTAINER_OF(job, struct tail_write, job);
    write->is_checkpoint = for_checkpoint;
    write->buffer = buffer;
    write->piece = piece_size(log);
    write->is_uncached = is_uncached;
    log->home->has_huge_write = log->home->has_huge_write || buffer;
    write->job.is_uncached = is_uncached || (is_read_from_memory && log->is_direct_wanted);
    if (items_add(write) != ERR_OK) {
        write_free(write);
        return false;
    }
    write->is_grouped = for_checkpoint && checkpoint_group_join(log->home);
    segments_add(write);
    segment_job_submit(job, work_run, work_done);
    return true;
}
