// Reads parts of batches from the tail, and from open segments in one job.
// SPDX-License-Identifier: Apache-2.0
//
// The job holds references to its files, and the caller verifies the bytes. It therefore need not
// exclude a truncation or a compaction, as other reads do.
#include "store/log/store_parts.h"

#include <stdlib.h>

#include "store/log/read_file.h"

/* An index entry mostly leads straight to a large batch, so the search reads little at a time. */
#define SEEK_SIZE   512
#define FOUND_COUNT 256

/* A batch that the job has found. Its further parts need no search. */
struct found {
    int64_t offset; /* that was sought */
    uint64_t end;
    uint32_t size; /* 0: none */
};

static bool is_in_batch(const struct store_part *part, int64_t base_offset, uint32_t size)
{
    return base_offset <= part->offset && part->distance <= size;
}

static uint32_t position_find(const struct store_log *log, struct read_window *window,
                              const struct store_part *part)
{
    struct read_step step = {part->position, -1};
    if (part->thinned_base >= 0) {
        char path[LOG_PATH_SIZE];
        const struct read_scope scope = {
            .base = part->thinned_base, .limit = LOG_SEGMENT_SIZE_MAX, .offset_end = INT64_MAX};
        segment_path(log, scope.base, ".log", path);
        read_file_approach(window, &scope, path, part->offset, &step);
    }
    return step.position;
}

static bool batch_find(const struct store_log *log, struct read_window *window,
                       const struct store_part *part, struct found *out)
{
    struct batch_header header;
    const uint8_t *bytes;
    window->fd = part->file->file.fd;
    window->size = 0;
    window->error = 0;
    uint64_t end = position_find(log, window, part);
    do {
        if (read_file_get(window, end, BATCH_HEADER_SIZE, &bytes) != BATCH_HEADER_SIZE ||
            batch_header_read(slice_make(bytes, BATCH_HEADER_SIZE), &header) != ERR_OK)
            return false;
        end += header.size;
    } while (batch_last_offset(&header) < part->offset);
    if (header.base_offset > part->offset)
        return false;
    *out = (struct found){.offset = part->offset, .end = end, .size = header.size};
    return true;
}

static bool from_file(const struct store_log *log, struct read_window *window,
                      const struct store_part *part, struct found *found)
{
    bool is_known = found->size > 0 && found->offset == part->offset;
    return (is_known || batch_find(log, window, part, found)) && part->distance <= found->size &&
           window->os->ops->pread(window->os, part->file->file.fd, part->data, part->size,
                                  found->end - part->distance) == (ssize_t)part->size;
}

static void parts_run(struct core_work *work)
{
    const struct store_parts *parts = CONTAINER_OF(work, struct store_parts, work);
    struct read_window window = {.os = parts->log->store->os};
    struct found found[FOUND_COUNT] = {0};
    read_file_widen(&window, SEEK_SIZE);
    for (size_t i = 0; i < parts->count; i++) {
        const struct store_part *part = &parts->items[i];
        if (part->file &&
            !from_file(parts->log, &window, part, &found[(uint64_t)part->offset % FOUND_COUNT]))
            memset(part->data, 0, part->size);
    }
    free(window.data);
}

static void parts_done(struct core *core, struct core_work *work)
{
    struct store_parts *parts = CONTAINER_OF(work, struct store_parts, work);
    for (size_t i = 0; i < parts->count; i++)
        segment_file_unref(parts->items[i].file);
    parts->log->home->job_count--;
    log_settle_check(parts->log);
    parts->done(parts);
}

static bool from_tail(const struct tail *tail, const struct store_part *part)
{
    uint64_t number = tail_find(tail, part->offset);
    const struct tail_batch *batch = number < tail->next ? tail_at(tail, number) : NULL;
    if (!batch || !is_in_batch(part, batch->base_offset, batch->bytes.size))
        return false;
    struct slice bytes = buf_range_slice(batch->bytes);
    memcpy(part->data, bytes.data + bytes.size - part->distance, part->size);
    return true;
}

/* Sets the part's file, and the position at which the search for its batch begins. */
static bool locate(struct store_log *log, struct store_part *part)
{
    if (log->state != LOG_OPEN || log->compaction.is_swapping)
        return false;
    struct segment *segment = segment_at(log, part->offset);
    if (!segment || segment->base > part->offset || !segment->file || segment->index_from > 0)
        return false;
    segment_touch(log, segment);
    atomic_fetch_add(&segment->file->file.refs, 1);
    part->file = segment->file;
    part->position = index_position(&segment->index, segment->base, part->offset);
    part->thinned_base = segment->index.thinned > 0 ? segment->base : -1;
    log->behind_until_s = log_now_s(log) + LOG_BEHIND_S;
    return true;
}

void store_parts_read(struct store_log *log, struct store_parts *parts)
{
    log->is_used = true;
    for (size_t i = 0; i < parts->count; i++) {
        struct store_part *part = &parts->items[i];
        CHECK(part->size <= part->distance);
        part->file = NULL;
        if (!from_tail(&log->tail, part) && !locate(log, part))
            memset(part->data, 0, part->size);
    }
    parts->log = log;
    parts->work = (struct core_work){.run = parts_run, .done = parts_done};
    log->home->job_count++;
    core_work_submit(log->home->core, CORE_LANE_BULK, &parts->work);
}
