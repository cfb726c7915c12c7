// Encodes and validates the names, indexes and states of objects.
// SPDX-License-Identifier: Apache-2.0
//
// The keys of a log begin with "logs/TOPICID/PARTITION/":
//   END-BASE-EPOCH-TIME-DATA-INDEX-STATE-KEY-ID-STAMP.v2   the offsets [BASE, END)
//   start-OFFSET-EPOCH-STAMP                               empty; the highest is the log's start
//   owner                                                  see tier_owner.c
//   mapping                                                see tier_mapping.c
// STAMP is WRITER-NUMBER (tier_ledger.h). Without one, as in release 0.4, the suffix is ".v1".
// All numbers are decimal. END and OFFSET have 20 digits, so that a listing is in log order. EPOCH
// is one above the leader epoch, which may be -1. TIME is the greatest timestamp. DATA, INDEX and
// STATE are the sizes of the object's three parts, KEY identifies its key, and ID is random.
//
// The data is record batches, as in a segment. The other parts are little-endian:
//   index  for each block: base i64, end i64, greatest timestamp i64, position u32, size u32;
//          for each aborted transaction with records in the object, by first offset: producer id
//          i64, first offset i64, offset of its marker i64; their count u32; CRC-32C u32
//   state  the log's epochs and producers as in its checkpoint; the size of the epochs u32;
//          CRC-32C u32
// If KEY is not 0, all three parts together are encrypted (tier_seal.c).
#include "store/tier/tier_object.h"

#include <inttypes.h>
#include <stdio.h>

#include "lib/base/crc32c.h"
#include "lib/base/endian.h"

#define BLOCK_SIZE   32u
#define ABORTED_SIZE 24u
#define FOOT_SIZE    8u

size_t tier_object_numbers(struct slice name, size_t at, uint64_t *out, size_t count)
{
    size_t found = 0;
    for (size_t end = at; found < count && at < name.size; at = ++end) {
        while (end < name.size && name.data[end] >= '0' && name.data[end] <= '9')
            end++;
        if (!text_parse_u64(slice_make(name.data + at, end - at), &out[found]))
            break;
        found++;
    }
    return found;
}

struct tier_name tier_object_name(const char *dir, const struct tier_object *object)
{
    struct tier_name name;
    char suffix[48] = ".v1";
    if (object->stamp.number > 0)
        (void)snprintf(suffix, sizeof(suffix), "-%" PRIu64 "-%" PRIu64 ".v2", object->stamp.writer,
                       object->stamp.number);
    int size = snprintf(
        name.text, sizeof(name.text),
        "%s%020" PRId64 "-%" PRId64 "-%" PRId64 "-%" PRId64 "-%u-%u-%u-%u-%" PRIu64 "%s", dir,
        object->end, object->base, (int64_t)object->epoch + 1, object->max_ms, object->data_size,
        object->index_size, object->state_size, object->key_id, object->id, suffix);
    CHECK(size > 0 && (size_t)size < sizeof(name.text));
    return name;
}

bool tier_object_parse(struct slice name, struct tier_object *out)
{
    static const uint64_t limits[] = {INT64_MAX, INT64_MAX, INT32_MAX, INT64_MAX,
                                      INT32_MAX, INT32_MAX, INT32_MAX, UINT32_MAX};
    uint64_t fields[COUNT_OF(limits) + 3] = {0};
    (void)tier_object_numbers(name, 0, fields, COUNT_OF(fields));
    for (size_t i = 0; i < COUNT_OF(limits); i++)
        if (fields[i] > limits[i])
            return false;
    const struct tier_object object = {.end = (int64_t)fields[0],
                                       .base = (int64_t)fields[1],
                                       .epoch = (int32_t)fields[2] - 1,
                                       .max_ms = (int64_t)fields[3],
                                       .data_size = (uint32_t)fields[4],
                                       .index_size = (uint32_t)fields[5],
                                       .state_size = (uint32_t)fields[6],
                                       .key_id = (uint32_t)fields[7],
                                       .id = fields[8],
                                       .stamp = {fields[9], fields[10]}};
    if (object.base >= object.end || object.index_size < FOOT_SIZE ||
        object.state_size < FOOT_SIZE ||
        !slice_equal_text(name, tier_object_name("", &object).text))
        return false;
    *out = object;
    return true;
}

uint64_t tier_object_plain_size(const struct tier_object *object)
{
    return (uint64_t)object->data_size + object->index_size + object->state_size;
}

uint64_t tier_object_size(const struct tier_object *object)
{
    uint64_t size = tier_object_plain_size(object);
    return object->key_id ? tier_seal_size(size) : size;
}

/* --- the index -------------------------------------------------------------------------------- */

static void foot_add(struct text *out, uint32_t number)
{
    uint8_t bytes[sizeof(uint32_t)];
    le32_put(bytes, number);
    text_add(out, slice_make(bytes, sizeof(bytes)));
    le32_put(bytes, out->failed ? 0 : crc32c(0, out->data, out->size));
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

/* Verifies the checksum, and removes the footer from the bytes. */
static bool foot_take(struct slice *bytes, uint32_t *out_number)
{
    if (bytes->size < FOOT_SIZE ||
        crc32c(0, bytes->data, bytes->size - 4) != le32_get(bytes->data + bytes->size - 4))
        return false;
    bytes->size -= FOOT_SIZE;
    *out_number = le32_get(bytes->data + bytes->size);
    return true;
}

void tier_object_index_add(struct text *out, const struct tier_block *block)
{
    uint8_t bytes[BLOCK_SIZE];
    le64_put(bytes, (uint64_t)block->base);
    le64_put(bytes + 8, (uint64_t)block->end);
    le64_put(bytes + 16, (uint64_t)block->max_ms);
    le32_put(bytes + 24, block->position);
    le32_put(bytes + 28, block->size);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

void tier_object_index_end(struct text *out, const struct store_aborted *aborted, uint32_t count)
{
    uint8_t bytes[ABORTED_SIZE];
    for (uint32_t i = 0; i < count; i++) {
        le64_put(bytes, (uint64_t)aborted[i].producer_id);
        le64_put(bytes + 8, (uint64_t)aborted[i].first_offset);
        le64_put(bytes + 16, (uint64_t)aborted[i].last_offset);
        text_add(out, slice_make(bytes, sizeof(bytes)));
    }
    foot_add(out, count);
}

struct tier_block tier_object_block_at(const struct tier_index *index, uint32_t at)
{
    CHECK(at < index->block_count);
    const uint8_t *in = index->blocks + (size_t)at * BLOCK_SIZE;
    return (struct tier_block){(int64_t)le64_get(in), (int64_t)le64_get(in + 8),
                               (int64_t)le64_get(in + 16), le32_get(in + 24), le32_get(in + 28)};
}

uint32_t tier_object_block_find(const struct tier_index *index, int64_t offset)
{
    uint32_t at = 0;
    while (tier_object_block_at(index, at).end <= offset)
        at++;
    return at;
}

struct store_aborted tier_object_aborted_at(const struct tier_index *index, uint32_t at)
{
    CHECK(at < index->aborted_count);
    const uint8_t *in = index->aborted + (size_t)at * ABORTED_SIZE;
    return (struct store_aborted){(int64_t)le64_get(in), (int64_t)le64_get(in + 8),
                                  (int64_t)le64_get(in + 16)};
}

bool tier_object_index_parse(const struct tier_object *object, struct slice bytes,
                             struct tier_index *out)
{
    struct tier_index index = {.blocks = bytes.data};
    if (!foot_take(&bytes, &index.aborted_count) || index.aborted_count > bytes.size / ABORTED_SIZE)
        return false;
    size_t blocks_size = bytes.size - (size_t)index.aborted_count * ABORTED_SIZE;
    int64_t offset = object->base;
    uint64_t position = 0;
    index.block_count = (uint32_t)(blocks_size / BLOCK_SIZE);
    index.aborted = bytes.data + blocks_size;
    for (uint32_t i = 0; i < index.block_count; i++) {
        struct tier_block block = tier_object_block_at(&index, i);
        if (block.base != offset || block.end <= offset || block.position != position ||
            block.size < BATCH_HEADER_SIZE)
            return false;
        offset = block.end;
        position += block.size;
    }
    if (blocks_size % BLOCK_SIZE != 0 || offset != object->end || position != object->data_size)
        return false;
    *out = index;
    return true;
}

bool tier_object_block_check(const struct tier_block *block, struct slice bytes)
{
    int64_t offset = block->base;
    struct batch_header header;
    while (bytes.size > 0) {
        if (batch_check(bytes, &header) || header.base_offset != offset ||
            batch_last_offset(&header) >= block->end)
            return false;
        offset = batch_last_offset(&header) + 1;
        bytes = slice_make(bytes.data + header.size, bytes.size - header.size);
    }
    return offset == block->end;
}

/* --- the state -------------------------------------------------------------------------------- */

void tier_object_state_write(struct text *out, const struct epochs *epochs, struct slice producers)
{
    CHECK(out->size == 0);
    out->failed |= epochs_encode(epochs, out) != ERR_OK;
    uint32_t epochs_size = (uint32_t)out->size;
    text_add(out, slice_or_empty(producers));
    foot_add(out, epochs_size);
}

enum err tier_object_state_parse(struct slice bytes, struct epochs *out_epochs,
                                 struct slice *out_producers)
{
    uint32_t size;
    if (!foot_take(&bytes, &size) || size > bytes.size)
        return ERR_CORRUPT;
    *out_producers = slice_make(bytes.data + size, bytes.size - size);
    return epochs_decode(out_epochs, slice_make(bytes.data, size));
}
