// Waking a log on first use: what its folder holds, what the journal gives back, its last block.
// SPDX-License-Identifier: Apache-2.0
//
// Until a log wakes nothing of it was touched since the start. Bytes that the journal holds are
// written to the segments again: a crash may have torn any of their blocks. Then each segment that
// the journal speaks of is cut where the log says it ends, and files behind the last are remnants
// of what nobody was promised.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/record/segment_name.h"
#include "store/disk/write_all.h"
#include "store/log/compact.h"
#include "store/log/segment_job.h"

#define WAKE_COPY_SIZE  SHRINKABLE("store: replay buffer", 1u << 20, 512)
#define SHORT_NAMED_MAX 20

struct opening_found {
    int64_t base;
    uint64_t size;
    int64_t modified_ms;
    bool is_index; /* an index file of that segment; only while the directory is listed */
};

struct log_opening {
    struct segment_job job;             /* first */
    const struct log_restore *restores; /* the log's, which rest meanwhile */
    uint32_t restore_count;
    struct log_place place;
    uint8_t *block; /* the log's, to be read; NULL: the log has it */
    struct opening_found *found;
    uint32_t found_count;
    uint32_t found_capacity;
    bool is_unfinished; /* names that a cleaning left behind are there */
    bool want_name;
    bool is_unreadable; /* the last block; all other steps have succeeded */
    bool is_awaited;    /* counted in the core's awaited_count */
};

static void opening_free(struct log_opening *opening)
{
    free(opening->found);
    segment_job_free(&opening->job);
}

/* --- on the helper --- */

/* Sets *out to the base offset of the file's segment. */
static bool index_name_parse(const char *name, int64_t *out)
{
    const char *suffix = strchr(name, '.');
    char segment[32];
    if (!suffix || (strcmp(suffix, ".index") != 0 && strcmp(suffix, ".timeindex") != 0))
        return false;
    (void)snprintf(segment, sizeof(segment), "%.*s.log", (int)(suffix - name), name);
    return segment_name_parse(segment, out);
}

static void list_found(void *arg, const char *name, bool is_directory)
{
    struct log_opening *opening = arg;
    int64_t base;
    if (is_directory || opening->job.err != ERR_OK)
        return;
    opening->is_unfinished = opening->is_unfinished || compact_swap_is_remnant(name);
    bool is_index = index_name_parse(name, &base);
    if (!is_index && !segment_name_parse(name, &base))
        return;
    if (opening->found_count == opening->found_capacity) {
        uint32_t capacity = opening->found_capacity ? opening->found_capacity * 2 : 8;
        struct opening_found *grown = realloc(opening->found, capacity * sizeof(*grown));
        if (!grown) {
            opening->job.err = ERR_NO_MEMORY;
            return;
        }
        opening->found = grown;
        opening->found_capacity = capacity;
    }
    opening->found[opening->found_count++] =
        (struct opening_found){.base = base, .is_index = is_index};
}

static void found_path(const struct log_opening *opening, int64_t base, char *out)
{
    (void)snprintf(out, LOG_PATH_SIZE, "%s/%020lld.log", opening->job.dir, (long long)base);
}

/* A segment precedes its index files. */
static int found_compare(const void *a, const void *b)
{
    const struct opening_found *one = a, *other = b;
    if (one->base != other->base)
        return one->base < other->base ? -1 : 1;
    return one->is_index - other->is_index;
}

/* Leaves only the segments in the list. A crash during the removal of a segment may have left its
 * index files, which nothing else would remove. */
static void stray_indexes_remove(struct log_opening *opening)
{
    char path[LOG_PATH_SIZE];
    uint32_t kept = 0;
    if (opening->job.err != ERR_OK || opening->found_count == 0)
        return;
    qsort(opening->found, opening->found_count, sizeof(*opening->found), found_compare);
    for (uint32_t i = 0; i < opening->found_count; i++) {
        struct opening_found found = opening->found[i];
        if (!found.is_index) {
            opening->found[kept++] = found;
        } else if (kept == 0 || opening->found[kept - 1].base != found.base) {
            found_path(opening, found.base, path);
            index_file_remove(opening->job.os, path);
        }
    }
    opening->found_count = kept;
}

static enum err files_list(struct log_opening *opening)
{
    struct os *os = opening->job.os;
    int error = os->ops->list(os, opening->job.dir, list_found, opening);
    if (error < 0 && error != -ENOENT)
        return err_from_errno(-error);
    if (opening->is_unfinished) { /* a rewrite was: then look again */
        enum err err = compact_swap_recover(os, opening->job.dir);
        if (err != ERR_OK)
            return err;
        opening->is_unfinished = false;
        opening->found_count = 0;
        return files_list(opening);
    }
    stray_indexes_remove(opening);
    char path[LOG_PATH_SIZE];
    uint32_t kept = 0;
    for (uint32_t i = 0; i < opening->found_count && opening->job.err == ERR_OK; i++) {
        struct opening_found found = opening->found[i];
        struct os_stat stat;
        found_path(opening, found.base, path);
        if (found.base > opening->place.segment_base) {
            log_warn(opening->job.log->store->logger, "store",
                     "removing a leftover segment file=%s", path);
            error = os->ops->unlink(os, path);
            if (error < 0)
                return err_from_errno(-error);
            index_file_remove(os, path);
            opening->want_name = true; /* else a crash brings it back, when it no longer shows */
            continue;
        }
        error = os->ops->stat(os, path, &stat);
        if (error == -ENOENT) /* what was below the log's start when it closed is being removed */
            continue;
        if (error < 0)
            return err_from_errno(-error);
        found.size = stat.size_bytes;
        found.modified_ms = stat.modified_ms;
        opening->found[kept++] = found;
    }
    opening->found_count = kept;
    if (opening->job.err == ERR_OK && opening->want_name)
        opening->job.err = segment_job_sync_dir(&opening->job, opening->job.dir);
    return opening->job.err;
}

static enum err read_all(struct os *os, int fd, uint8_t *out, size_t size, uint64_t offset)
{
    size_t have = 0;
    while (have < size) {
        ssize_t got = os->ops->pread(os, fd, out + have, size - have, offset + have);
        if (got == -EINTR)
            continue;
        if (got < 0)
            return err_from_errno((int)-got);
        if (got == 0)
            return ERR_TRUNCATED;
        have += (size_t)got;
    }
    return ERR_OK;
}

static enum err restore_one(struct log_opening *opening, struct job_segment *segment,
                            const struct log_restore *restore, uint8_t *buffer)
{
    int from = journal_piece_file(restore->piece)->fd;
    for (uint32_t done = 0; done < restore->size;) {
        uint32_t part = MIN(restore->size - done, WAKE_COPY_SIZE);
        enum err err = read_all(opening->job.os, from, buffer, part, restore->piece_offset + done);
        struct iovec bytes = {buffer, part};
        if (err == ERR_OK)
            err = write_all(opening->job.os, segment->file->file.fd, &bytes, 1,
                            (uint64_t)restore->position + done);
        if (err != ERR_OK)
            return err;
        done += part;
        atomic_fetch_add_explicit(&opening->job.log->home->restored_count, 1, memory_order_relaxed);
    }
    return ERR_OK;
}

static struct job_segment *segment_of(struct log_opening *opening, int64_t base)
{
    for (uint32_t i = 0; i < opening->job.segment_count; i++) {
        if (opening->job.segments[i].base == base)
            return &opening->job.segments[i];
    }
    return NULL;
}

static enum err restore_all(struct log_opening *opening)
{
    uint8_t *buffer = malloc(WAKE_COPY_SIZE);
    enum err err = buffer ? ERR_OK : ERR_NO_MEMORY;
    for (uint32_t i = 0; i < opening->restore_count && err == ERR_OK; i++) {
        struct job_segment *segment = segment_of(opening, opening->restores[i].segment_base);
        if (segment)
            err = restore_one(opening, segment, &opening->restores[i], buffer);
    }
    free(buffer);
    return err;
}

/* A lost disk has thousands: reading tells of each what is missing. */
static void short_log(const struct log_opening *opening, const struct job_segment *segment,
                      uint64_t size)
{
    struct store *store = opening->job.log->store;
    unsigned before = atomic_fetch_add_explicit(&store->short_count, 1, memory_order_relaxed);
    if (before < SHORT_NAMED_MAX)
        log_error(store->logger, "store",
                  "a segment is shorter than it was file=%s/%020lld.log size=%llu wanted=%u",
                  opening->job.dir, (long long)segment->base, (unsigned long long)size,
                  segment->size);
    else if (before == SHORT_NAMED_MAX)
        log_error(store->logger, "store", "more segments are shorter than they were");
}

static enum err segments_cut(struct log_opening *opening)
{
    struct os *os = opening->job.os;
    for (uint32_t i = 0; i < opening->job.segment_count; i++) {
        const struct job_segment *segment = &opening->job.segments[i];
        struct os_stat stat;
        /* where the log goes on, the last block may be nowhere else: the next batch covers the rest
         */
        uint64_t size = segment->size;
        if (segment->base == opening->place.segment_base)
            size = (size + LOG_BLOCK_SIZE - 1) & ~(uint64_t)(LOG_BLOCK_SIZE - 1);
        int error = os->ops->fstat(os, segment->file->file.fd, &stat);
        if (error == 0 && stat.size_bytes > size)
            error = os->ops->truncate(os, segment->file->file.fd, size);
        if (error < 0)
            return err_from_errno(-error);
        if (stat.size_bytes < segment->size)
            short_log(opening, segment, stat.size_bytes);
    }
    return ERR_OK;
}

static enum err block_read(struct log_opening *opening)
{
    struct job_segment *segment = segment_of(opening, opening->place.segment_base);
    uint32_t rest = opening->place.size & (LOG_BLOCK_SIZE - 1);
    if (!segment || rest == 0)
        return ERR_OK;
    enum err err = read_all(opening->job.os, segment->file->file.fd, opening->block, rest,
                            opening->place.size - rest);
    opening->is_unreadable = err == ERR_IO;
    return err == ERR_TRUNCATED ? ERR_OK : err;
}

static void wake_run(struct core_work *work)
{
    struct log_opening *opening = CONTAINER_OF(work, struct log_opening, job.work);
    enum err err = files_list(opening);
    for (uint32_t i = 0; i < opening->job.segment_count && err == ERR_OK; i++)
        err = segment_job_open(&opening->job, &opening->job.segments[i]);
    if (err == ERR_OK && opening->restore_count > 0)
        err = restore_all(opening);
    if (err == ERR_OK)
        err = segments_cut(opening);
    if (err == ERR_OK && opening->block)
        err = block_read(opening);
    opening->job.err = err;
}

/* --- on the core --- */

static enum err found_add(struct store_log *log, const struct opening_found *found)
{
    struct segment *segment = segment_find(log, found->base);
    if (segment) {
        segment->modified_ms = MAX(segment->modified_ms, found->modified_ms);
        return ERR_OK;
    }
    if (found->size > LOG_SEGMENT_SIZE_MAX)
        return ERR_OK;
    segment = segment_add(log, found->base);
    if (!segment)
        return ERR_NO_MEMORY;
    segment->size = segment->index_from = (uint32_t)found->size;
    segment->modified_ms = found->modified_ms;
    segment->first_ms = -1;
    segment->is_named = true;
    segment->is_sealed = true;
    segment->is_cut = true;
    return ERR_OK;
}

static void segments_take(struct log_opening *opening)
{
    struct store_log *log = opening->job.log;
    segment_job_give(&opening->job);
    for (uint32_t i = 0; i < opening->job.segment_count; i++) {
        struct segment *segment = segment_find(log, opening->job.segments[i].base);
        if (!segment)
            continue;
        segment->is_dirty = true;
        if (opening->restore_count > 0) /* else opening it is no change */
            segment->modified_ms = core_wall_ms(log->home->core);
        segment->is_cut = segment->base < log->place.segment_base;
    }
    log->segments.sealed_bytes = 0;
    for (uint32_t i = 0; i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        segment->is_sealed = segment->base < log->place.segment_base;
        if (segment->is_sealed)
            log->segments.sealed_bytes += segment->size;
    }
}

static void opened(struct store_log *log)
{
    log->state = LOG_OPEN;
    log->waking.is_listed = true;
    free(log->waking.restores);
    log->waking.restores = NULL;
    log->waking.restore_count = 0;
    log_mark_dirty(log);
    read_wake(log);
    if (log->retention.is_due)
        log_retain_check(log);
    log->retention.is_due = false;
    compact_log_opened(log);
    if (log->checkpoint.state == LOG_CP_NONE && log->pieces.count == 0)
        log_wake_undo(log);
}

/* A failed read has changed nothing, so the log stays online unless a write waits for it. */
static void wake_failed(struct store_log *log, enum err err, bool is_unreadable)
{
    bool has_writes = !list_empty(&log->commit.queue) || log->checkpoint.state == LOG_CP_CUT;
    log->state = LOG_CLOSED;
    if (log_failure_is_news(log->home, err))
        log_error(log->store->logger, "store", "a log cannot be opened log=%s error=%s",
                  log_name(&log->key).text, err_name(err));
    /* The end of a compaction resumes the waiting reads, which would take unlisted segments for
     * lost ones. A run that was cancelled earlier waits for the opening, and ends here too. */
    read_fail_all(log, err);
    compact_cancel(log);
    compact_log_opened(log);
    if (is_unreadable && !has_writes) {
        char path[LOG_PATH_SIZE];
        segment_path(log, log->place.segment_base, ".log", path);
        store_damage_unreadable(log, path, MAX(log->start, log->place.segment_base));
    } else if (!err_is_passing(err)) {
        log_offline(log, "its files cannot be opened");
        return;
    }
    if (!has_writes)
        return; /* who reads it wakes it again */
    /* the flush comes again later */
    if (!log->commit.is_dirty)
        list_push_back(&log->home->dirty, &log->commit.dirty_node);
    log->commit.is_dirty = true;
    core_timer_set(log->home->core, &log->home->retry, core_now_ns(log->home->core) + LOG_RETRY_NS);
}

static void wake_done(struct core *core, struct core_work *work)
{
    struct log_opening *opening = CONTAINER_OF(work, struct log_opening, job.work);
    struct store_log *log = opening->job.log;
    segment_job_end(&opening->job);
    if (opening->is_awaited)
        atomic_fetch_sub(&log->home->awaited_count, 1);
    enum err err = opening->job.err;
    for (uint32_t i = 0; i < opening->found_count && err == ERR_OK; i++)
        err = found_add(log, &opening->found[i]);
    if (err == ERR_OK) {
        segments_take(opening);
        opened(log);
    } else {
        wake_failed(log, opening->job.is_sync_failed ? ERR_OFFLINE : err, opening->is_unreadable);
    }
    opening_free(opening);
    log_settle_check(log);
}

/* Room for the last partial block, which the job reads; what is in it already stays. */
static bool block_make(struct store_log *log)
{
    uint32_t rest = log->place.size & (LOG_BLOCK_SIZE - 1);
    if (log->waking.is_listed || rest == 0)
        return true;
    free(log->tail.block);
    log->tail.block = calloc(1, rest);
    log->tail.block_number = log->tail.committed;
    return log->tail.block != NULL;
}

/* Segments wholly below the log's start: their files went when the start was durable, perhaps
 * without a checkpoint since. One that is still there is found in the folder, and goes then. */
static void deleted_forget(struct store_log *log)
{
    while (log->segments.count > 1 && log->segments.items[1]->base <= log->start)
        segment_remove(log, log->segments.items[0]);
}

void log_wake(struct store_log *log)
{
    if (log->state != LOG_CLOSED || log_is_offline(log) || log->job)
        return;
    log_decode(log);
    /* room for its segment's part in the job comes with it */
    struct segment_job *job =
        segment_place(log) == ERR_OK ? segment_job_new(log, sizeof(struct log_opening)) : NULL;
    if (!job || !block_make(log)) {
        if (job)
            segment_job_free(job);
        wake_failed(log, ERR_NO_MEMORY, false);
        return;
    }
    if (log->waking.is_new && !log->waking.is_listed) {
        segment_job_free(job);
        opened(log);
        return;
    }
    if (!log->waking.is_listed)
        deleted_forget(log);
    /* going back after a failure (log_rollback) only looks for remnants */
    for (uint32_t i = 0; i < log->segments.count && !log->waking.is_listed; i++) {
        struct segment *segment = log->segments.items[i];
        if (segment->base <= log->place.segment_base && segment->size > 0)
            (void)segment_job_add(job, segment);
    }
    log->state = LOG_WAKING;
    log->waking.is_visit = list_empty(&log->readers.reads) && list_empty(&log->readers.lookups) &&
                           list_empty(&log->commit.queue);
    struct log_opening *opening = CONTAINER_OF(job, struct log_opening, job);
    opening->place = log->place;
    opening->block = log->waking.is_listed ? NULL : log->tail.block;
    opening->restores = log->waking.restores;
    opening->restore_count = log->waking.restore_count;
    segment_job_submit(job, wake_run, wake_done);
}

void log_wake_for_write(struct store_log *log)
{
    log_wake(log);
    if (log->state != LOG_WAKING)
        return;
    struct log_opening *opening = CONTAINER_OF(log->job, struct log_opening, job);
    if (opening->is_awaited)
        return;
    opening->is_awaited = true;
    atomic_fetch_add(&log->home->awaited_count, 1);
}

void log_rest(struct store_log *log)
{
    /* Invariant 5: a log closes only when a checkpoint covers all of it. */
    CHECK(log->pieces.count == 0 && log->tail.first == log->tail.next);
    log->waking.is_visit = false;
    log->retention.oldest_ms = log_retain_oldest_ms(log);
    if (log->segments.count == 1 && log->retention.oldest_ms < log->place.first_ms)
        log->retention.oldest_ms = log->place.first_ms; /* its greatest timestamp is not less */
    compact_plan_note(log);
    while (log->segments.count > 0)
        segment_remove(log, log->segments.items[0]);
    log->state = LOG_CLOSED;
    log->waking.is_listed = false;
    log->waking.is_new = false;
    list_remove(&log->commit.dirty_node); /* what is closed and dirty wakes */
    log->commit.is_dirty = false;
    tail_block_free(log);
    log->commit.must_carry = (log->place.size & (LOG_BLOCK_SIZE - 1)) != 0;
}

void log_wake_undo(struct store_log *log)
{
    bool is_used = log->tail.next > log->tail.first || !list_empty(&log->commit.queue) ||
                   !list_empty(&log->readers.reads) || !list_empty(&log->readers.jobs);
    log->waking.is_visit = log->waking.is_visit && !is_used;
    if (log->waking.is_visit && log_activity(log) == LOG_SETTLED)
        log_rest(log);
}

/* A file is found again at its size, so what lies behind a sealed segment must have been cut. */
static bool are_cut(const struct store_log *log)
{
    for (uint32_t i = 0; i < log->segments.count; i++) {
        const struct segment *segment = log->segments.items[i];
        if (segment->base < log->place.segment_base && !segment->is_cut)
            return false;
    }
    return true;
}

void log_wake_end(struct store_log *log)
{
    const struct tail *tail = &log->tail;
    if (log->store->is_draining || log->checkpoint.is_forced || tail->written < tail->next ||
        !are_cut(log) || compact_plan_urgency(log) > 0 || log_activity(log) != LOG_SETTLED)
        return;
    uint64_t before = tail->cached_bytes;
    tail_clear(log);
    tail_cache_account(log, before);
    log_rest(log);
}
