// Builds record batches, and copies batches without some of their records.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/codec.h"

/* Borrowed until build_add returns. */
struct build_record {
    int64_t timestamp_ms; /* -1: none */
    struct slice key;     /* may be null */
    struct slice value;   /* may be null */
    const struct record_header *headers;
    size_t header_count;
};

/* Collects records and writes them as one batch. */
struct build {
    struct codec_output records;
    /* Set attributes, leader epoch and producer fields before build_finish. */
    struct batch_header header;
    int level; /* of the codec in attributes; CODEC_LEVEL_DEFAULT at first */
    /* Offsets without a record before the next one, which sets it to 0. No effect on the first. */
    uint32_t skipped;
};

/* size_max: limit on the whole batch before compression, in bytes. */
void build_init(struct build *build, size_t size_max);
void build_deinit(struct build *build);
/* Like build_init, but keeps the memory. */
void build_reset(struct build *build);
void build_restart(struct build *build, size_t size_max);
/* ERR_TOO_LARGE: the batch would exceed size_max or the format's limit; ERR_INVALID: a header
 * without key, or timestamps further apart than 64 bits; ERR_NO_MEMORY. After an error the record
 * is not added. */
enum err build_add(struct build *build, const struct build_record *record);
/* Appends the batch (base offset 0) to out. ERR_INVALID: no records, or a level that the codec
 * lacks; ERR_UNSUPPORTED: unknown codec; ERR_TOO_LARGE, ERR_NO_MEMORY. After an error out->size is
 * unchanged. The records stay until build_reset. */
enum err build_finish(struct build *build, struct codec_output *out);

/* The size of the batch if it is not compressed. */
static inline size_t build_size(const struct build *build)
{
    return BATCH_HEADER_SIZE + build->records.size;
}
/* Writes the batch, which has records and no codec, to memory for build_size() bytes. It lacks the
 * CRC, which batch_seal() sets: for a batch that is appended, the log does so. */
void build_write(struct build *build, uint8_t *out);

/* Whether the record at offset is deleted. */
typedef bool (*build_deleted_fn)(void *arg, int64_t offset);

/* Appends a copy of batch without the deleted records: same base offset, last offset delta,
 * sequences, producer fields, timestamps and codec, with a valid CRC and without the deleted bytes.
 * If all records are deleted: an empty batch with record_count 0 and no codec. out->size_max limits
 * both the decompressed records and the result. ERR_TRUNCATED, ERR_CORRUPT (checks the CRC first,
 * so that damage is never given a valid CRC), ERR_UNSUPPORTED, ERR_TOO_LARGE, ERR_NO_MEMORY;
 * out->size is then unchanged. */
enum err build_without(struct slice batch, build_deleted_fn deleted, void *arg,
                       struct codec_output *out);
/* The records of a batch kept by compaction: at least one. */
struct build_kept {
    const uint8_t *bits;       /* bit i % 8 of byte i / 8: keep record i */
    int64_t delete_horizon_ms; /* -1: set none; else the batch must not have one yet (KIP-534) */
};
/* Appends the batch with only the kept records: same offsets, sequences, producer fields, epoch and
 * codec. The greatest timestamp is that of the kept records, except with LogAppendTime. header and
 * records (uncompressed, all of them) belong to a checked batch. A delete horizon replaces the base
 * timestamp, and the deltas are adapted. Errors as build_without; ERR_INVALID: no record kept, or
 * timestamps too far apart. */
enum err build_compacted(const struct batch_header *header, struct slice records,
                         const struct build_kept *kept, struct codec_output *out);
/* Appends a batch without records, producer and timestamps for the offsets from header->base_offset
 * to the last; epoch and offsets are the header's. */
enum err build_empty(const struct batch_header *header, struct codec_output *out);
/* Appends the batch recompressed with another codec (the topic's compression.type). header and
 * records as for build_compacted; out->size_max limits only the result. Errors as build_finish. */
enum err build_recompressed(const struct batch_header *header, struct slice records,
                            enum batch_codec codec, int level, struct codec_output *out);
