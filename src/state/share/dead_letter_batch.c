// Builds a batch of dead letters in Kafka's format, with or without the records themselves.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdio.h>

#include "lib/base/shrinkable.h"
#include "state/share/share_state.h"

/* Only a batch with a single letter may be larger. */
#define BATCH_SIZE_MAX   SHRINKABLE("share: batch of dead letters", (size_t)512 << 10, 128)
#define RECORDS_SIZE_MAX ((size_t)64 << 20) /* of one batch of the source, decompressed */

/* Walks over the records of a read in the order of their offsets. */
struct source {
    struct codec_output bytes;
    struct codec_output scratch;
    struct slice batches; /* after the current one */
    struct slice records; /* of the current batch */
    int64_t base_offset;
    int64_t next; /* the first offset after the current batch */
};

static enum err source_open(struct source *source, const struct store_read *read)
{
    enum err err = ERR_OK;
    *source = (struct source){0};
    codec_output_init(&source->bytes, SIZE_MAX);
    codec_output_init(&source->scratch, RECORDS_SIZE_MAX);
    for (unsigned i = 0; read && i < read->chunk_count && !err; i++)
        err = codec_output_add(&source->bytes, buf_range_slice(read->chunks[i].bytes));
    source->batches = slice_make(source->bytes.data, source->bytes.size);
    return err;
}

/* Moves to the first batch that ends after offset. A damaged batch appears to have no records. */
static enum err source_advance(struct source *source, int64_t offset)
{
    struct batch_header header;
    while (source->next <= offset) {
        struct slice rest = source->batches;
        source->records = SLICE_NULL;
        if (batch_header_read(rest, &header) || header.size > rest.size)
            return ERR_OK;
        struct slice batch = slice_make(rest.data, header.size);
        source->batches = slice_make(rest.data + header.size, rest.size - header.size);
        source->base_offset = header.base_offset;
        source->next = batch_last_offset(&header) + 1;
        if (source->next <= offset || header.attributes & BATCH_CONTROL ||
            batch_check(batch, &header))
            continue;
        enum err err = codec_batch_records(batch, &source->scratch, &source->records);
        if (err == ERR_NO_MEMORY)
            return err;
        if (err)
            source->records = SLICE_NULL;
    }
    return ERR_OK;
}

/* Returns ERR_NOT_FOUND if the offset has no readable record. */
static enum err source_find(struct source *source, int64_t offset, struct record *out)
{
    enum err err = source_advance(source, offset);
    if (err)
        return err;
    struct slice rest = source->records;
    struct record record;
    while (record_next(&rest, &record) == ERR_OK &&
           record.offset_delta <= offset - source->base_offset) {
        source->records = rest;
        if (record.offset_delta == offset - source->base_offset) {
            *out = record;
            return ERR_OK;
        }
    }
    return ERR_NOT_FOUND;
}

/* record may be NULL. */
static enum err letter_add(struct share_letter_batch *batch, const struct share_letter_run *run,
                           int64_t offset, const struct record *record)
{
    char partition[16], position[24], count[8];
    if (batch->needs_key && !(record && record->key.data)) {
        batch->keyless_count++;
        return ERR_OK;
    }
    (void)snprintf(partition, sizeof(partition), "%" PRId32, batch->partition);
    (void)snprintf(position, sizeof(position), "%" PRId64, offset);
    (void)snprintf(count, sizeof(count), "%d", run->count);
    const struct record_header headers[] = {
        {SLICE_LITERAL("__dlq.errors.topic"), batch->topic},
        {SLICE_LITERAL("__dlq.errors.partition"), slice_text(partition)},
        {SLICE_LITERAL("__dlq.errors.offset"), slice_text(position)},
        {SLICE_LITERAL("__dlq.errors.group"), batch->group},
        {SLICE_LITERAL("__dlq.errors.delivery.count"), slice_text(count)},
        {SLICE_LITERAL("__dlq.errors.message"),
         slice_text(run->is_rejected ? "Offset rejected by client."
                                     : "Offset delivery count exceeded the threshold.")},
    };
    return build_add(&batch->build,
                     &(struct build_record){.timestamp_ms = batch->timestamp_ms,
                                            .key = record ? record->key : SLICE_NULL,
                                            .value = record ? record->value : SLICE_NULL,
                                            .headers = headers,
                                            .header_count = COUNT_OF(headers)});
}

/* Returns ERR_TOO_LARGE if the letter needs a new batch. */
static enum err offset_add(struct share_letter_batch *batch, struct source *source,
                           const struct share_letter_run *run, int64_t offset)
{
    bool is_first = offset == batch->runs[0].first;
    struct record record;
    if (!is_first && (offset >= batch->limit || build_size(&batch->build) >= BATCH_SIZE_MAX))
        return ERR_TOO_LARGE;
    enum err err = source_find(source, offset, &record);
    if (!err)
        err = letter_add(batch, run, offset, &record);
    if (err == ERR_NOT_FOUND || (err == ERR_TOO_LARGE && is_first)) {
        err = letter_add(batch, run, offset, NULL);
        batch->bare_count += !err && batch->records && !batch->needs_key;
    }
    if (!err)
        batch->next = offset + 1;
    return err;
}

enum err share_dead_letter_batch_build(struct share_letter_batch *batch)
{
    struct source source;
    build_init(&batch->build, batch->size_max);
    batch->next = batch->runs[0].first;
    batch->bare_count = batch->keyless_count = 0;
    enum err err = source_open(&source, batch->records);
    for (size_t i = 0; i < batch->run_count && !err; i++)
        for (int64_t offset = batch->runs[i].first; offset < batch->runs[i].next && !err; offset++)
            err = offset_add(batch, &source, &batch->runs[i], offset);
    codec_output_deinit(&source.bytes);
    codec_output_deinit(&source.scratch);
    return err == ERR_TOO_LARGE && batch->next > batch->runs[0].first ? ERR_OK : err;
}
