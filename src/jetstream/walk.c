// Splits the result of a log read into batches and records.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/walk.h"

#include <stdlib.h>

#include "base/varint.h"

#define UNPACKED_SIZE_MAX ((size_t)64 << 20)

/* Whether every chunk ends at a batch boundary. */
static bool is_even(const struct store_read *read)
{
    for (unsigned i = 0; i < read->chunk_count; i++) {
        struct slice piece = buf_range_slice(read->chunks[i].bytes);
        struct batch_header header;
        while (piece.size > 0) {
            if (batch_header_read(piece, &header) || header.size > piece.size)
                return false;
            piece = slice_make(piece.data + header.size, piece.size - header.size);
        }
    }
    return true;
}

enum err jetstream_walk_start(struct jetstream_walk *walk, const struct broker_read *read)
{
    const struct store_read *store = &read->store;
    *walk = (struct jetstream_walk){.read = read};
    codec_output_init(&walk->unpacked, UNPACKED_SIZE_MAX);
    if (store->chunk_count < 2 || is_even(store))
        return ERR_OK;
    size_t at = 0;
    walk->row = malloc(store->size);
    if (!walk->row)
        return ERR_NO_MEMORY;
    for (unsigned i = 0; i < store->chunk_count; i++) {
        struct slice piece = buf_range_slice(store->chunks[i].bytes);
        CHECK(piece.data && piece.size <= store->size - at);
        memcpy(walk->row + at, piece.data, piece.size);
        at += piece.size;
    }
    return ERR_OK;
}

void jetstream_walk_end(struct jetstream_walk *walk)
{
    codec_output_deinit(&walk->unpacked);
    free(walk->row);
    *walk = (struct jetstream_walk){0};
}

static bool next_piece(struct jetstream_walk *walk)
{
    const struct store_read *store = &walk->read->store;
    if (walk->next >= (walk->row ? 1 : store->chunk_count))
        return false;
    walk->rest = walk->row ? slice_make(walk->row, store->size)
                           : buf_range_slice(store->chunks[walk->next].bytes);
    walk->next++;
    return true;
}

static bool next_batch(struct jetstream_walk *walk)
{
    while (walk->rest.size == 0)
        if (!next_piece(walk))
            return false;
    if (batch_header_read(walk->rest, &walk->header) || walk->header.size > walk->rest.size) {
        walk->rest = SLICE_NULL; /* not expected: the store has validated it */
        return next_batch(walk);
    }
    walk->batch = slice_make(walk->rest.data, walk->header.size);
    walk->rest =
        slice_make(walk->rest.data + walk->header.size, walk->rest.size - walk->header.size);
    walk->whole = SLICE_NULL;
    walk->records = SLICE_NULL;
    walk->mark_count = 0;
    return true;
}

static enum err open_batch(struct jetstream_walk *walk)
{
    if (walk->header.record_count == 0 || walk->header.attributes & BATCH_CONTROL ||
        broker_read_is_aborted(walk->read, &walk->header))
        return ERR_OK;
    walk->records = walk->whole;
    if (walk->whole.data)
        return ERR_OK;
    walk->unpacked.size = 0;
    enum err err = codec_batch_records(walk->batch, &walk->unpacked, &walk->records);
    /* Batches written by JetStream need no validation beyond their checksum, which was verified. */
    bool is_ours =
        walk->header.attributes & BATCH_DELIVERED && batch_codec(&walk->header) == BATCH_CODEC_NONE;
    if (!err && !is_ours)
        err = batch_check_records(&walk->header, walk->records);
    if (err)
        walk->records = SLICE_NULL;
    else
        walk->whole = walk->records;
    return err == ERR_NO_MEMORY || !err ? err : ERR_CORRUPT;
}

enum err jetstream_walk_next(struct jetstream_walk *walk, struct record *out)
{
    while (walk->records.size == 0) {
        if (!next_batch(walk))
            return ERR_NOT_FOUND;
        enum err err = open_batch(walk);
        if (err)
            return err;
    }
    return record_next(&walk->records, out);
}

/* Skips records by their lengths, starting at the nearest mark, if the batch has a record for every
 * offset. */
static void pass(struct jetstream_walk *walk, int64_t offset)
{
    const struct batch_header *header = &walk->header;
    struct slice *rest = &walk->records;
    if (header->record_count != header->last_offset_delta + 1 || rest->size == 0)
        return;
    int64_t wanted = offset - header->base_offset;
    int64_t distance = header->record_count / JETSTREAM_WALK_MARKS + 1;
    int64_t mark = MIN(wanted / distance, (int64_t)walk->mark_count);
    if (mark > 0)
        *rest = slice_make(rest->data + walk->marks[mark - 1], rest->size - walk->marks[mark - 1]);
    for (int64_t passed = mark * distance; passed < wanted && rest->size > 0;) {
        int32_t size = 0;
        jetstream_walk_prefetch(*rest);
        size_t whole = varint_i32_get(rest->data, rest->size, &size);
        if (whole == 0 || size < 0 || (size_t)size > rest->size - whole) {
            *rest = SLICE_NULL;
            return;
        }
        whole += (size_t)size;
        *rest = slice_make(rest->data + whole, rest->size - whole);
        if (++passed == (walk->mark_count + 1) * distance)
            walk->marks[walk->mark_count++] = (uint32_t)(walk->whole.size - rest->size);
    }
}

enum err jetstream_walk_seek(struct jetstream_walk *walk, int64_t offset)
{
    bool is_here = walk->batch.data && offset >= walk->header.base_offset;
    if (!is_here) {
        walk->next = 0;
        walk->rest = SLICE_NULL;
        walk->batch = SLICE_NULL;
    }
    while (!walk->batch.data || batch_last_offset(&walk->header) < offset) {
        if (!next_batch(walk)) {
            walk->batch = SLICE_NULL;
            return ERR_NOT_FOUND;
        }
    }
    enum err err = walk->header.base_offset > offset ? ERR_NOT_FOUND : open_batch(walk);
    if (!err)
        pass(walk, offset);
    return err;
}
