// Draws a sample of a segment's records, and follows their deletion.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/compact_sample.h"

#include <stdlib.h>

#include "lib/base/hash.h"
#include "store/log/compact_run.h"

/* --- on a worker thread ----------------------------------------------------------------------- */

/* Returns the position of the next point, or the segment's size after the last one. */
static uint64_t point_position(const struct compact_run *run, const struct compact_sample *sample)
{
    uint64_t size = run->scope.limit;
    if (sample->count == COMPACT_SAMPLE_COUNT)
        return size;
    const uint64_t key[2] = {run->log->store->seed, (uint64_t)run->scope.base};
    uint64_t random = hash_siphash(key, slice_make(&sample->count, sizeof(sample->count)));
    return (sample->count * size + random % size) / COMPACT_SAMPLE_COUNT;
}

static void point_add(struct compact_sample *sample, int64_t delta, bool is_live)
{
    int64_t before = sample->count > 0 ? sample->deltas[sample->count - 1] : 0;
    sample->deltas[sample->count] = (uint32_t)MAX(delta, before);
    sample->is_live[sample->count++] = is_live;
}

/* Moves the run's step to the batch that has the byte at this position. */
static enum err batch_seek(struct compact_run *run, uint64_t position, struct batch_header *header)
{
    uint32_t indexed = index_position_before(&run->index, (uint32_t)position);
    if (indexed > run->step.position)
        run->step = (struct read_step){indexed, -1};
    for (;;) {
        enum err err = read_file_header(&run->window, &run->scope, &run->step, header);
        if (err != ERR_OK || position < (uint64_t)run->step.position + header->size)
            return err;
        run->step.position += header->size;
        run->step.expected = batch_last_offset(header) + 1;
    }
}

static enum err records_read(struct compact_run *run, const struct batch_header *header,
                             struct slice *out)
{
    const uint8_t *bytes;
    ssize_t got = read_file_get(&run->window, run->step.position, header->size, &bytes);
    if (got < 0)
        return err_from_errno((int)-got);
    run->slice_bytes += (uint64_t)got;
    struct slice batch = slice_make(bytes, (size_t)got);
    if (!read_file_check(&run->scope, batch))
        return ERR_CORRUPT;
    enum err err = codec_batch_records(batch, &run->judge.plain, out);
    return err == ERR_OK || err == ERR_NO_MEMORY ? err : ERR_CORRUPT;
}

/* The records share the stored size of their batch in proportion to their plain sizes. */
static enum err batch_draw(struct compact_run *run, const struct batch_header *header,
                           struct compact_sample *sample)
{
    struct slice rest = SLICE_NULL;
    bool is_shared = header->record_count > 0 && header->last_offset_delta > 0;
    enum err err = is_shared ? records_read(run, header, &rest) : ERR_OK;
    if (err != ERR_OK)
        return err;
    struct record record = {0};
    uint64_t plain_size = rest.size, begin = run->step.position, position;
    while ((position = point_position(run, sample)) < begin + header->size) {
        uint64_t plain_position = (position - begin) * plain_size / header->size;
        while (plain_size - rest.size <= plain_position && record_next(&rest, &record) == ERR_OK)
            ;
        point_add(sample, header->base_offset + record.offset_delta - run->scope.base, true);
    }
    return ERR_OK;
}

enum err compact_sample_draw(struct compact_run *run, struct compact_sample *sample)
{
    struct batch_header header;
    CHECK(sample->count < COMPACT_SAMPLE_COUNT && run->scope.limit > 0);
    run->window.capacity = MIN(run->window.capacity, READ_SEEK_SIZE);
    run->slice_bytes += MIN(run->window.capacity, run->scope.limit / COMPACT_SAMPLE_COUNT);
    enum err err = batch_seek(run, point_position(run, sample), &header);
    if (err == ERR_OK)
        err = batch_draw(run, &header, sample);
    if (err != ERR_CORRUPT)
        return err;
    point_add(sample, 0, false); /* never counted, because a rewrite would keep these bytes */
    return ERR_OK;
}

/* --- on the core ------------------------------------------------------------------------------ */

static void point_delete(struct compact_sample *sample, uint32_t at)
{
    sample->deleted_count += sample->is_live[at];
    sample->is_live[at] = false;
}

void compact_sample_install(struct store_log *log, struct segment *segment,
                            struct compact_sample *take_sample)
{
    CHECK(!segment->sample && take_sample->count == COMPACT_SAMPLE_COUNT);
    budget_charge_always(log_budget(log), sizeof(*take_sample));
    segment->sample = take_sample;
    for (uint32_t i = 0; i < COMPACT_SAMPLE_COUNT; i++) {
        int64_t offset = segment->base + take_sample->deltas[i];
        if (offset < log->start || holes_has(&log->holes, offset))
            point_delete(take_sample, i);
    }
}

void compact_sample_delete(struct segment *segment, int64_t first, int64_t next)
{
    struct compact_sample *sample = segment ? segment->sample : NULL;
    if (!sample)
        return;
    uint32_t low = 0, high = COMPACT_SAMPLE_COUNT;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (segment->base + sample->deltas[middle] < first)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < COMPACT_SAMPLE_COUNT && segment->base + sample->deltas[low] < next; low++)
        point_delete(sample, low);
}

void compact_sample_give_up(struct compact_sample *sample)
{
    sample->deleted_count = 0;
    sample->is_tried = true;
}

uint64_t compact_sample_deleted_bytes(const struct segment *segment)
{
    return (uint64_t)segment->size * segment->sample->deleted_count / COMPACT_SAMPLE_COUNT;
}

void compact_sample_free(struct store_log *log, struct segment *segment)
{
    if (segment->sample)
        budget_release(log_budget(log), sizeof(*segment->sample));
    free(segment->sample);
    segment->sample = NULL;
}
