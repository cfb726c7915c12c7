// The record batch, magic 2: header, check, stamp, iterate.
// SPDX-License-Identifier: Apache-2.0
//
// Layout (Kafka protocol guide, "Record Batch"), all integers big-endian:
//    0 base_offset i64        21 attributes i16          43 producer_id i64
//    8 length i32 (what       23 last_offset_delta i32   51 producer_epoch i16
//      follows this field)    27 base_timestamp i64      53 base_sequence i32
//   12 leader_epoch i32       35 max_timestamp i64       57 record_count i32
//   16 magic i8 = 2                                      61 records
//   17 crc u32 (CRC-32C of byte 21 to the end)
// A record: length, attributes i8, timestamp delta, offset delta, key, value, header count, headers
// (key, value); numbers are zigzag varints, bytes follow their length, null is length -1.
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

#define BATCH_HEADER_SIZE 61
/* Bytes before those counted by length: base_offset and length. */
#define BATCH_PREFIX_SIZE 12
/* The format; older ones have their number at the same place. */
#define BATCH_MAGIC     2
#define BATCH_MAGIC_AT  16
#define BATCH_CRC_BEGIN 21
/* The smallest record (null key, null value, no headers) and the smallest header of a record. */
#define RECORD_SIZE_MIN        7
#define RECORD_HEADER_SIZE_MIN 2

enum batch_codec {
    BATCH_CODEC_NONE,
    BATCH_CODEC_GZIP,
    BATCH_CODEC_SNAPPY,
    BATCH_CODEC_LZ4,
    BATCH_CODEC_ZSTD,
};

enum batch_attributes {
    BATCH_CODEC_MASK = 0x07,
    BATCH_LOG_APPEND_TIME = 0x08,
    BATCH_TRANSACTIONAL = 0x10,
    BATCH_CONTROL = 0x20,
    BATCH_DELETE_HORIZON = 0x40,
    /* Leat's own, ignored by Kafka clients: subscribers got the records at publish time. */
    BATCH_DELIVERED = 0x4000,
};

struct batch_header {
    int64_t base_offset;
    uint32_t size; /* whole batch in bytes, prefix included */
    int32_t leader_epoch;
    uint32_t crc;
    uint16_t attributes;
    int32_t last_offset_delta;
    int64_t base_timestamp_ms;
    int64_t max_timestamp_ms;
    int64_t producer_id; /* -1: none */
    int16_t producer_epoch;
    int32_t base_sequence;
    int32_t record_count;
};

static inline int64_t batch_last_offset(const struct batch_header *header)
{
    return header->base_offset + header->last_offset_delta;
}

static inline enum batch_codec batch_codec(const struct batch_header *header)
{
    return (enum batch_codec)(header->attributes & BATCH_CODEC_MASK);
}

/* Reads the header at the start of bytes. ERR_TRUNCATED: fewer than BATCH_HEADER_SIZE bytes;
 * ERR_CORRUPT: magic is not 2, length too small, negative counts, last offset beyond 64 bits. The
 * batch may be longer than bytes: compare size. */
enum err batch_header_read(struct slice bytes, struct batch_header *out);
/* Checks that the batch is complete and its CRC correct; ERR_TRUNCATED or ERR_CORRUPT. */
enum err batch_check(struct slice bytes, struct batch_header *out);
/* Checks a producer's batch (after batch_check): last_offset_delta == record_count - 1, count >= 1,
 * a known codec, none of the server's attributes (control, append time, delete horizon, delivered),
 * epoch and sequence if there is a producer id, a producer id if transactional. ERR_INVALID with a
 * message in diag (may be NULL). Does not decompress. */
enum err batch_check_produced(const struct batch_header *header, struct diag *diag);
/* The CRC stored in the batch; covers the bytes from BATCH_CRC_BEGIN to the end. */
uint32_t batch_crc_get(const uint8_t *batch);
/* Sets base offset and leader epoch in place; the CRC does not cover them. batch has a whole
 * header. */
void batch_stamp(uint8_t *batch, int64_t base_offset, int32_t leader_epoch);
/* Sets LogAppendTime and max_timestamp and updates the CRC. size: the whole batch. */
void batch_stamp_append_time(uint8_t *batch, size_t size, int64_t append_time_ms);
/* Sets max_timestamp and updates the CRC. size: the whole batch. */
void batch_set_max_timestamp(uint8_t *batch, size_t size, int64_t max_timestamp_ms);
/* Writes all header fields, magic and the CRC (header->crc is ignored). batch has header->size
 * bytes, with the records already in place. */
void batch_header_write(uint8_t *batch, const struct batch_header *header);
/* The same without the CRC, which batch_seal() sets. */
void batch_header_write_open(uint8_t *batch, const struct batch_header *header);
/* Sets the CRC. size: the whole batch. */
void batch_seal(uint8_t *batch, size_t size);

struct record_header {
    struct slice key;
    struct slice value; /* may be null */
};

/* One record. Slices point into the (decompressed) records. */
struct record {
    int64_t offset_delta;
    int64_t timestamp_delta_ms;
    struct slice key;     /* may be null */
    struct slice value;   /* may be null */
    struct slice headers; /* encoded, for record_headers_next */
    int32_t header_count;
    struct slice whole; /* the record as stored, with its length prefix */
};

/* The record header that names the record's NATS subject if the key does not. */
#define RECORD_SUBJECT_HEADER "Leat-Subject"

/* Reads the next uncompressed record and advances cursor. ERR_NOT_FOUND: end. ERR_CORRUPT: fields
 * and headers do not fill the record's length exactly; cursor is unchanged. */
enum err record_next(struct slice *cursor, struct record *out);
/* The same for record.headers; keys are never null. */
enum err record_headers_next(struct slice *cursor, struct record_header *out);
/* The smallest and greatest difference of a record's timestamp from the batch's base timestamp. */
struct batch_deltas {
    int64_t min_ms;
    int64_t max_ms;
};

/* A cheap check of a batch's uncompressed records: their lengths add up to the batch, and their
 * number is the header's, at least one. ERR_CORRUPT. */
enum err batch_check_count(const struct batch_header *header, struct slice records,
                           struct batch_deltas *out);
/* Checks a batch's uncompressed records against its header: their number, no bytes after the last,
 * ascending offsets within the batch. ERR_CORRUPT. */
enum err batch_check_records(const struct batch_header *header, struct slice records);
