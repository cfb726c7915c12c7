// Reads a partition of a statelog from its beginning, record by record.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/statelog/statelog.h"
#include "lib/base/shrinkable.h"
#include "lib/record/codec.h"

/* Bytes read at once. */
#define REPLAY_READ_BYTES SHRINKABLE("broker: read of a state log", (size_t)1 << 20, 128)

static void replay_read(struct statelog_partition *partition);

static void note_damage(struct statelog_partition *partition, int64_t offset)
{
    partition->damage =
        ((partition->damage + (uint64_t)offset) * UINT64_C(0x9e3779b97f4a7c15) >> 1) + 1;
}

static enum err replay_record(struct statelog_partition *partition,
                              const struct batch_header *header, const struct record *record)
{
    enum err err = partition->statelog->ops->record(partition, header, record);
    if (err == ERR_NO_MEMORY)
        return err;
    if (err)
        note_damage(partition, statelog_offset(header, record));
    if (err)
        log_warn(core_logger(partition->statelog->core), "broker",
                 "skipped a record of internal state: %s topic=%.*s partition=%u offset=%lld",
                 err_text(err), (int)statelog_topic(partition)->name.size,
                 (const char *)statelog_topic(partition)->name.data, partition->index,
                 (long long)statelog_offset(header, record));
    return ERR_OK;
}

static enum err replay_batch(struct statelog_partition *partition, struct slice batch,
                             struct codec_output *scratch)
{
    struct batch_header header;
    enum err err = batch_check(batch, &header);
    struct slice records;
    if (!err)
        err = codec_batch_records(batch, scratch, &records);
    struct record record;
    while (!err && (err = record_next(&records, &record)) == ERR_OK)
        err = replay_record(partition, &header, &record);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err replay_bytes(struct statelog_partition *partition, struct slice bytes)
{
    struct codec_output scratch;
    codec_output_init(&scratch, STATELOG_BATCH_SIZE_MAX);
    enum err err = ERR_OK;
    struct batch_header header;
    while (err != ERR_NO_MEMORY && bytes.size >= BATCH_HEADER_SIZE &&
           batch_header_read(bytes, &header) == ERR_OK && header.size <= bytes.size) {
        err = replay_batch(partition, slice_make(bytes.data, header.size), &scratch);
        partition->read_bytes += header.size;
        if (err && err != ERR_NO_MEMORY) {
            note_damage(partition, header.base_offset);
            log_error(core_logger(partition->statelog->core), "broker",
                      "skipped a batch of internal state: %s topic=%.*s partition=%u offset=%lld",
                      err_text(err), (int)statelog_topic(partition)->name.size,
                      (const char *)statelog_topic(partition)->name.data, partition->index,
                      (long long)header.base_offset);
        }
        bytes = slice_make(bytes.data + header.size, bytes.size - header.size);
    }
    codec_output_deinit(&scratch);
    return err == ERR_NO_MEMORY ? err : ERR_OK;
}

/* The pieces in one row: a batch may lie across two of them. */
static enum err replay_chunks(struct statelog_partition *partition, const struct store_read *read)
{
    struct slice whole;
    uint8_t *copy = NULL;
    if (read->chunk_count == 1) {
        whole = buf_range_slice(read->chunks[0].bytes);
    } else {
        copy = malloc(read->size);
        if (!copy)
            return ERR_NO_MEMORY;
        size_t at = 0;
        for (unsigned i = 0; i < read->chunk_count; i++) {
            struct slice piece = buf_range_slice(read->chunks[i].bytes);
            CHECK(piece.data && piece.size <= read->size - at);
            memcpy(copy + at, piece.data, piece.size);
            at += piece.size;
        }
        whole = slice_make(copy, at);
    }
    enum err err = replay_bytes(partition, whole);
    free(copy);
    return err;
}

/* ERR_OK: read on from read->offset. ERR_NOT_FOUND: that was all. */
static enum err replay_take(struct statelog_partition *partition)
{
    struct broker_read *read = &partition->read;
    enum err err = read->call.err;
    if (err == ERR_OUT_OF_RANGE && read->offset < read->log_start) {
        read->offset = read->log_start;
        return ERR_OK;
    }
    if (err == ERR_CORRUPT && read->store.offset_next > read->offset) {
        log_error(core_logger(partition->statelog->core), "broker",
                  "skipped damaged internal state: topic=%.*s partition=%u first=%lld "
                  "next=%lld",
                  (int)statelog_topic(partition)->name.size,
                  (const char *)statelog_topic(partition)->name.data, partition->index,
                  (long long)read->offset, (long long)read->store.offset_next);
        note_damage(partition, read->offset);
        note_damage(partition, read->store.offset_next);
        read->offset = read->store.offset_next;
        return ERR_OK;
    }
    if (err)
        return err;
    if (read->store.size == 0 && read->store.offset_next <= read->offset)
        return ERR_NOT_FOUND;
    if (read->store.size == 0) {
        read->offset = read->store.offset_next;
        return ERR_OK;
    }
    err = replay_chunks(partition, &read->store);
    read->offset = read->store.offset_next;
    broker_read_release(read);
    return err;
}

static void replay_done(struct broker_call *call)
{
    struct statelog_partition *partition = CONTAINER_OF(call, struct statelog_partition, read.call);
    struct core *core = partition->statelog->core;
    enum err err = replay_take(partition);
    if (err == ERR_OK)
        replay_read(partition);
    else
        partition->read_done(partition, err == ERR_NOT_FOUND ? ERR_OK : err);
    broker_release(core);
}

static void replay_read(struct statelog_partition *partition)
{
    int64_t offset = partition->read.offset;
    partition->read =
        (struct broker_read){.call.done = replay_done,
                             .offset = offset,
                             .epoch = BROKER_EPOCH_ANY,
                             .size_max = REPLAY_READ_BYTES,
                             .replica = partition->topic ? &broker_cluster_self : NULL,
                             .want_one = true,
                             .want_memory = true};
    /* A drain that ended between two reads would close the log during the second. */
    broker_hold(partition->statelog->core);
    broker_read(partition->statelog->core,
                broker_partition_at(statelog_topic(partition), (int32_t)partition->index),
                &partition->read);
}

void statelog_replay_start(struct statelog_partition *partition)
{
    partition->read.offset = 0;
    partition->read_bytes = 0;
    partition->damage = 0;
    replay_read(partition);
}
