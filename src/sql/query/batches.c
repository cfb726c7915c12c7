// Finds the visible batches in the chunks of a read.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/batches.h"

#include <stdlib.h>

static bool batch_is_wanted(const struct broker_read *read, const struct batch_header *header,
                            const struct query_range *range)
{
    return header->record_count > 0 && !(header->attributes & BATCH_CONTROL) &&
           header->base_offset < range->high && batch_last_offset(header) >= range->low &&
           header->max_timestamp_ms >= range->time_min_ms && !broker_read_is_aborted(read, header);
}

static enum err batch_add(struct query_batches *batches, const struct query_batch *batch)
{
    if (batches->count == batches->capacity) {
        size_t capacity = batches->capacity ? batches->capacity * 2 : 64;
        struct query_batch *grown = reallocarray(batches->list, capacity, sizeof(*grown));
        if (!grown)
            return ERR_NO_MEMORY;
        batches->list = grown;
        batches->capacity = capacity;
    }
    batches->list[batches->count++] = *batch;
    return ERR_OK;
}

static enum err batch_take(struct query_batches *batches, const struct query_batches_source *source,
                           const struct query_batch *batch)
{
    batches->record_count += batch->header.record_count;
    const struct batch_header *header = &batch->header;
    bool is_whole = header->base_offset + header->record_count == batch_last_offset(header) + 1;
    batches->first_base = MIN(batches->first_base, header->base_offset);
    if (is_whole && header->base_offset <= batches->whole_end)
        batches->whole_end = MAX(batches->whole_end, batch_last_offset(header) + 1);
    return batch_is_wanted(source->read, &batch->header, &source->range) ? batch_add(batches, batch)
                                                                         : ERR_OK;
}

/* Adds the complete batches in piece to the list. */
static enum err piece_take(struct query_batches *batches, struct slice piece, bool is_checked,
                           const struct query_batches_source *source)
{
    struct query_batch batch;
    while (piece.size > 0) {
        enum err err = is_checked ? batch_header_read(piece, &batch.header)
                                  : batch_check(piece, &batch.header);
        if (err || batch.header.size > piece.size)
            return err ? err : ERR_TRUNCATED;
        batch.bytes = slice_make(piece.data, batch.header.size);
        piece = slice_make(piece.data + batch.header.size, piece.size - batch.header.size);
        err = batch_take(batches, source, &batch);
        if (err)
            return err;
    }
    return ERR_OK;
}

static enum err file_get(struct os *os, const struct store_chunk *chunk, uint64_t at, void *data,
                         size_t size)
{
    for (size_t have = 0; have < size;) {
        ssize_t got = os->ops->pread(os, chunk->file->fd, (uint8_t *)data + have, size - have,
                                     chunk->file_offset + at + have);
        if (got <= 0)
            return ERR_IO;
        have += (size_t)got;
    }
    return ERR_OK;
}

/* --- contiguous copy -------------------------------------------------------------------------- */

static enum err copy_fill(struct query_batches *batches, struct os *os,
                          const struct store_read *store)
{
    size_t at = 0;
    enum err err = ERR_OK;
    if (batches->copy_capacity < store->size) {
        free(batches->copy);
        batches->copy = malloc(store->size);
        batches->copy_capacity = batches->copy ? store->size : 0;
        if (!batches->copy)
            return ERR_NO_MEMORY;
    }
    for (unsigned i = 0; i < store->chunk_count && !err; i++) {
        const struct store_chunk *chunk = &store->chunks[i];
        CHECK(chunk->size <= store->size - at);
        if (chunk->file)
            err = file_get(os, chunk, 0, batches->copy + at, chunk->size);
        else
            memcpy(batches->copy + at, buf_range_slice(chunk->bytes).data, chunk->size);
        at += chunk->size;
    }
    return err;
}

/* --- headers only ----------------------------------------------------------------------------- */

/* Returns true if everything that was read is within the range. */
static bool is_inside(const struct query_batches_source *source)
{
    const struct broker_read *read = source->read;
    return source->range.time_min_ms == INT64_MIN && read->offset >= source->range.low &&
           read->store.offset_next <= source->range.high;
}

static enum err headers_take(struct query_batches *batches, const struct store_chunk *chunk,
                             const struct query_batches_source *source)
{
    uint8_t bytes[BATCH_HEADER_SIZE];
    struct query_batch batch = {.bytes = SLICE_NULL};
    for (uint64_t at = 0; at < chunk->size; at += batch.header.size) {
        if (chunk->size - at < sizeof(bytes))
            return ERR_CORRUPT;
        enum err err = file_get(source->os, chunk, at, bytes, sizeof(bytes));
        if (!err)
            err = batch_header_read(slice_make(bytes, sizeof(bytes)), &batch.header);
        if (!err && batch.header.base_offset < source->range.low)
            err = ERR_CORRUPT; /* the first batch is only partly in the range */
        if (!err && source->counts_times && !(batch.header.attributes & BATCH_LOG_APPEND_TIME))
            err = ERR_NOT_FOUND;
        if (!err)
            err = batch_take(batches, source, &batch);
        if (err)
            return err;
    }
    return ERR_OK;
}

/* --- the list --------------------------------------------------------------------------------- */

static void batches_clear(struct query_batches *batches, const struct broker_read *read)
{
    batches->whole_end = read->offset;
    batches->count = 0;
    batches->first_base = INT64_MAX;
    batches->record_count = 0;
}

/* Returns ERR_TRUNCATED if a contiguous copy is needed: a batch spans two chunks, or a chunk is in
 * a file. */
static enum err pieces_take(struct query_batches *batches,
                            const struct query_batches_source *source)
{
    const struct store_read *store = &source->read->store;
    bool headers_do = source->is_counting && is_inside(source);
    enum err err = ERR_OK;
    for (unsigned i = 0; i < store->chunk_count && !err; i++) {
        const struct store_chunk *chunk = &store->chunks[i];
        if (!chunk->file)
            err = piece_take(batches, buf_range_slice(chunk->bytes), true, source);
        else if (!headers_do || headers_take(batches, chunk, source))
            err = ERR_TRUNCATED;
    }
    return err;
}

enum err query_batches_fill(struct query_batches *batches,
                            const struct query_batches_source *source)
{
    const struct store_read *store = &source->read->store;
    batches_clear(batches, source->read);
    enum err err = pieces_take(batches, source);
    if (err != ERR_TRUNCATED)
        return err;
    batches_clear(batches, source->read);
    err = copy_fill(batches, source->os, store);
    if (!err)
        err = piece_take(batches, slice_make(batches->copy, store->size), false, source);
    return err == ERR_TRUNCATED ? ERR_CORRUPT : err;
}

void query_batches_deinit(struct query_batches *batches)
{
    free(batches->list);
    free(batches->copy);
    *batches = (struct query_batches){0};
}
