// Reads a log's tail from memory.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "store/log/read.h"

bool read_chunk_add(struct store_read *read, const struct store_chunk *take_chunk)
{
    if ((read->chunk_count & (read->chunk_count - 1)) == 0) {
        unsigned capacity = read->chunk_count ? read->chunk_count * 2 : 1;
        struct store_chunk *grown = realloc(read->chunks, capacity * sizeof(*grown));
        if (!grown)
            return false;
        read->chunks = grown;
    }
    read->chunks[read->chunk_count++] = *take_chunk;
    read->size += take_chunk->size;
    return true;
}

/* Compaction merges removed batches into one empty batch, so the log of a follower that is behind
 * can end inside it. Kafka's follower stops for good at a batch that begins before its log end. */
bool read_gap_shorten(const struct store_log *log, const struct store_read *read,
                      struct slice bytes, uint8_t out[BATCH_HEADER_SIZE])
{
    struct batch_header header;
    if (log->retention.high == INT64_MAX || batch_header_read(bytes, &header) != ERR_OK ||
        header.base_offset >= read->offset || header.size != BATCH_HEADER_SIZE ||
        header.producer_id >= 0)
        return false;
    header.last_offset_delta = (int32_t)(batch_last_offset(&header) - read->offset);
    header.base_offset = read->offset;
    batch_header_write(out, &header);
    return true;
}

/* May the batch follow what was read? */
static bool fits(const struct store_read *read, const struct tail_batch *batch)
{
    return batch->last_offset < read->offset_limit &&
           (read->size + batch->bytes.size <= read->size_max ||
            (read->size == 0 && read->want_one));
}

static bool chunk_extend(struct store_read *read, struct buf_range bytes)
{
    struct store_chunk *last = read->chunk_count ? &read->chunks[read->chunk_count - 1] : NULL;
    if (!last || last->bytes.buf != bytes.buf ||
        last->bytes.offset + last->bytes.size != bytes.offset)
        return false;
    last->bytes.size += bytes.size;
    last->size += bytes.size;
    read->size += bytes.size;
    return true;
}

/* Adds the shortened form of the batch at *number, if it needs shortening, and advances *number. */
static enum err from_gap(struct store_log *log, struct store_read *read, uint64_t *number)
{
    uint8_t gap[BATCH_HEADER_SIZE];
    const struct tail_batch *batch = *number < log->tail.next ? tail_at(&log->tail, *number) : NULL;
    if (!batch || batch->bytes.size != sizeof(gap) || !fits(read, batch) ||
        !read_gap_shorten(log, read, buf_range_slice(batch->bytes), gap))
        return ERR_OK;
    struct buf *buf = buf_pool_get(core_buffers(log->home->core), sizeof(gap));
    struct store_chunk chunk = {.bytes = {buf, 0, sizeof(gap)}, .size = sizeof(gap)};
    if (!buf || !read_chunk_add(read, &chunk)) {
        buf_unref(buf);
        return ERR_BUSY;
    }
    memcpy(buf->data, gap, sizeof(gap));
    read->offset_next = batch->last_offset + 1;
    (*number)++;
    return ERR_OK;
}

enum err read_from_tail(struct store_log *log, struct store_read *read)
{
    uint64_t number = tail_find(&log->tail, read->offset);
    read->offset_next = read->offset;
    if (from_gap(log, read, &number) != ERR_OK)
        return ERR_BUSY;
    for (; number < log->tail.next; number++) {
        const struct tail_batch *batch = tail_at(&log->tail, number);
        if (!fits(read, batch))
            break;
        read->offset_next = batch->last_offset + 1;
        if (chunk_extend(read, batch->bytes))
            continue;
        struct store_chunk chunk = {.bytes = batch->bytes, .size = batch->bytes.size};
        buf_ref(batch->bytes.buf);
        if (!read_chunk_add(read, &chunk)) {
            buf_unref(batch->bytes.buf);
            store_read_release(read);
            return ERR_BUSY;
        }
    }
    if (read->size > 0 && log->tail.cached_bytes > 0) {
        list_remove(&log->tail.cache_node);
        list_push_back(&log->home->cache, &log->tail.cache_node);
    }
    return ERR_OK;
}
