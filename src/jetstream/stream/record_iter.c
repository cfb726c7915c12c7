// Splits the result of a log read into batches and records.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/record_iter.h"

#include <stdlib.h>

#include "lib/base/varint.h"

#define UNPACKED_SIZE_MAX ((size_t)64 << 20)

/* Whether every chunk ends at a batch boundary. */
static bool is_batch_aligned(const struct store_read *read)
{
    for (unsigned i = 0; i < read->chunk_count; i++) {
        struct slice chunk = buf_range_slice(read->chunks[i].bytes);
        struct batch_header header;
        while (chunk.size > 0) {
            if (batch_header_read(chunk, &header) || header.size > chunk.size)
                return false;
            chunk = slice_make(chunk.data + header.size, chunk.size - header.size);
        }
    }
    return true;
}

enum err jetstream_record_iter_start(struct jetstream_record_iter *iter,
                                     const struct broker_read *read)
{
    const struct store_read *store = &read->store;
    *iter = (struct jetstream_record_iter){.read = read};
    codec_output_init(&iter->unpacked, UNPACKED_SIZE_MAX);
    if (store->chunk_count < 2 || is_batch_aligned(store))
        return ERR_OK;
    size_t at = 0;
    iter->row = malloc(store->size);
    if (!iter->row)
        return ERR_NO_MEMORY;
    for (unsigned i = 0; i < store->chunk_count; i++) {
        struct slice chunk = buf_range_slice(store->chunks[i].bytes);
        CHECK(chunk.data && chunk.size <= store->size - at);
        memcpy(iter->row + at, chunk.data, chunk.size);
        at += chunk.size;
    }
    return ERR_OK;
}

void jetstream_record_iter_end(struct jetstream_record_iter *iter)
{
    codec_output_deinit(&iter->unpacked);
    free(iter->row);
    *iter = (struct jetstream_record_iter){0};
}

static bool next_chunk(struct jetstream_record_iter *iter)
{
    const struct store_read *store = &iter->read->store;
    if (iter->next >= (iter->row ? 1 : store->chunk_count))
        return false;
    iter->rest = iter->row ? slice_make(iter->row, store->size)
                           : buf_range_slice(store->chunks[iter->next].bytes);
    iter->next++;
    return true;
}

static bool next_batch(struct jetstream_record_iter *iter)
{
    while (iter->rest.size == 0)
        if (!next_chunk(iter))
            return false;
    if (batch_header_read(iter->rest, &iter->header) || iter->header.size > iter->rest.size) {
        iter->rest = SLICE_NULL; /* not expected: the store has validated it */
        return next_batch(iter);
    }
    iter->batch = slice_make(iter->rest.data, iter->header.size);
    iter->rest =
        slice_make(iter->rest.data + iter->header.size, iter->rest.size - iter->header.size);
    iter->whole = SLICE_NULL;
    iter->records = SLICE_NULL;
    iter->mark_count = 0;
    return true;
}

static enum err open_batch(struct jetstream_record_iter *iter)
{
    if (iter->header.record_count == 0 || iter->header.attributes & BATCH_CONTROL ||
        broker_read_is_aborted(iter->read, &iter->header))
        return ERR_OK;
    iter->records = iter->whole;
    if (iter->whole.data)
        return ERR_OK;
    iter->unpacked.size = 0;
    enum err err = codec_batch_records(iter->batch, &iter->unpacked, &iter->records);
    /* Batches written by JetStream need no validation beyond their checksum, which was verified. */
    bool is_ours =
        iter->header.attributes & BATCH_DELIVERED && batch_codec(&iter->header) == BATCH_CODEC_NONE;
    if (!err && !is_ours)
        err = batch_check_records(&iter->header, iter->records);
    if (err)
        iter->records = SLICE_NULL;
    else
        iter->whole = iter->records;
    return err == ERR_NO_MEMORY || !err ? err : ERR_CORRUPT;
}

enum err jetstream_record_iter_next(struct jetstream_record_iter *iter, struct record *out)
{
    while (iter->records.size == 0) {
        if (!next_batch(iter))
            return ERR_NOT_FOUND;
        enum err err = open_batch(iter);
        if (err)
            return err;
    }
    return record_next(&iter->records, out);
}

/* Skips records by their lengths, starting at the nearest mark, if the batch has a record for every
 * offset. */
static void skip_to(struct jetstream_record_iter *iter, int64_t offset)
{
    const struct batch_header *header = &iter->header;
    struct slice *rest = &iter->records;
    if (header->record_count != header->last_offset_delta + 1 || rest->size == 0)
        return;
    int64_t wanted = offset - header->base_offset;
    int64_t distance = header->record_count / JETSTREAM_RECORD_ITER_MARKS + 1;
    int64_t mark = MIN(wanted / distance, (int64_t)iter->mark_count);
    if (mark > 0)
        *rest = slice_make(rest->data + iter->marks[mark - 1], rest->size - iter->marks[mark - 1]);
    for (int64_t passed = mark * distance; passed < wanted && rest->size > 0;) {
        int32_t size = 0;
        jetstream_record_iter_prefetch(*rest);
        size_t whole = varint_i32_get(rest->data, rest->size, &size);
        if (whole == 0 || size < 0 || (size_t)size > rest->size - whole) {
            *rest = SLICE_NULL;
            return;
        }
        whole += (size_t)size;
        *rest = slice_make(rest->data + whole, rest->size - whole);
        if (++passed == (iter->mark_count + 1) * distance)
            iter->marks[iter->mark_count++] = (uint32_t)(iter->whole.size - rest->size);
    }
}

enum err jetstream_record_iter_seek(struct jetstream_record_iter *iter, int64_t offset)
{
    bool is_here = iter->batch.data && offset >= iter->header.base_offset;
    if (!is_here) {
        iter->next = 0;
        iter->rest = SLICE_NULL;
        iter->batch = SLICE_NULL;
    }
    while (!iter->batch.data || batch_last_offset(&iter->header) < offset) {
        if (!next_batch(iter)) {
            iter->batch = SLICE_NULL;
            return ERR_NOT_FOUND;
        }
    }
    enum err err = iter->header.base_offset > offset ? ERR_NOT_FOUND : open_batch(iter);
    if (!err)
        skip_to(iter, offset);
    return err;
}
