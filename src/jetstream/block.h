// Some successive messages of a stream and their subjects, each field with as few bits as it needs.
// SPDX-License-Identifier: Apache-2.0
//
// A block has two tables. A row of the first is a message; its entry tells the subject, and
// JETSTREAM_BLOCK_GONE that the message was removed. A row of the second, an entry, is a subject
// with its first message and their count in this block, and the numbers of the next and the
// previous block that have it. Entries are in order of subjects, but for the open block, whose
// fields are wide and take everything.
#pragma once

#include "base/budget.h"
#include "base/endian.h"

#define JETSTREAM_BLOCK_MESSAGES 1024 /* at most */

enum jetstream_block_field {
    JETSTREAM_BLOCK_TIME,  /* since time_min_ms */
    JETSTREAM_BLOCK_SEQ,   /* since first_seq; 0 bits: no sequence is missing */
    JETSTREAM_BLOCK_SIZE,  /* more than size_min */
    JETSTREAM_BLOCK_ENTRY, /* all bits: the message was removed */
    JETSTREAM_BLOCK_MESSAGE_FIELDS,
    JETSTREAM_BLOCK_SUBJECT = JETSTREAM_BLOCK_MESSAGE_FIELDS, /* the address of its chain */
    JETSTREAM_BLOCK_NEXT,                                     /* a block's number; 0: none */
    JETSTREAM_BLOCK_PREVIOUS, /* also a number that is in use no more */
    JETSTREAM_BLOCK_FIRST,    /* row of the first message */
    JETSTREAM_BLOCK_COUNT,    /* messages; 0: the other fields mean nothing */
    JETSTREAM_BLOCK_FIELDS,
};

struct jetstream_block_place {
    uint32_t start; /* bits from data to the field in row 0 */
    uint16_t stride;
    uint16_t bits;
};

struct jetstream_block {
    uint64_t first_seq; /* of row 0 */
    int64_t time_min_ms;
    int64_t time_max_ms;
    uint64_t bytes;   /* of the messages that are there */
    uint64_t version; /* another one whenever entries get other indexes */
    size_t size;      /* of this memory */
    uint32_t number;
    uint32_t size_min;
    uint32_t span; /* of a packed block: from the first to the last sequence */
    uint16_t rows;
    uint16_t row_capacity;
    uint16_t live; /* messages that are there */
    uint16_t low;  /* no message is there below this row */
    uint16_t entries;
    uint16_t entry_capacity;
    struct jetstream_block_place fields[JETSTREAM_BLOCK_FIELDS];
    uint8_t data[];
};

static inline uint64_t jetstream_block_get(const struct jetstream_block *block,
                                           enum jetstream_block_field field, size_t row)
{
    const struct jetstream_block_place *place = &block->fields[field];
    size_t bit = place->start + row * place->stride;
    if (place->bits == 0)
        return 0;
    return le64_get(block->data + bit / 8) >> bit % 8 & ~UINT64_C(0) >> (64 - place->bits);
}

static inline void jetstream_block_set(struct jetstream_block *block,
                                       enum jetstream_block_field field, size_t row, uint64_t value)
{
    const struct jetstream_block_place *place = &block->fields[field];
    size_t bit = place->start + row * place->stride;
    if (place->bits == 0)
        return;
    uint64_t mask = (~UINT64_C(0) >> (64 - place->bits)) << bit % 8;
    uint64_t others = le64_get(block->data + bit / 8) & ~mask;
    le64_put(block->data + bit / 8, others | (value << bit % 8 & mask));
}

/* Bytes of a row of an open block, whose fields are whole words. */
#define JETSTREAM_BLOCK_OPEN_ROW_SIZE 18

/* Adds a row to an open block that has room for it. */
static inline void jetstream_block_append(struct jetstream_block *block, int64_t time_ms,
                                          uint64_t seq, uint32_t size, size_t entry)
{
    uint8_t *at = block->data + (size_t)block->rows++ * JETSTREAM_BLOCK_OPEN_ROW_SIZE;
    DCHECK(block->fields[JETSTREAM_BLOCK_TIME].stride == JETSTREAM_BLOCK_OPEN_ROW_SIZE * 8);
    le64_put(at, (uint64_t)time_ms);
    le32_put(at + 8, (uint32_t)(seq - block->first_seq));
    le32_put(at + 12, size);
    at[16] = (uint8_t)entry;
    at[17] = (uint8_t)(entry >> 8);
    block->live++;
    block->bytes += size;
    block->time_max_ms = MAX(block->time_max_ms, time_ms);
}

static inline uint64_t jetstream_block_seq(const struct jetstream_block *block, size_t row)
{
    bool has_gaps = block->fields[JETSTREAM_BLOCK_SEQ].bits > 0;
    return block->first_seq +
           (has_gaps ? jetstream_block_get(block, JETSTREAM_BLOCK_SEQ, row) : row);
}

static inline int64_t jetstream_block_time(const struct jetstream_block *block, size_t row)
{
    return (int64_t)((uint64_t)block->time_min_ms +
                     jetstream_block_get(block, JETSTREAM_BLOCK_TIME, row));
}

static inline uint32_t jetstream_block_size(const struct jetstream_block *block, size_t row)
{
    return block->size_min + (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SIZE, row);
}

/* At least block->entries: the message was removed. */
static inline size_t jetstream_block_entry(const struct jetstream_block *block, size_t row)
{
    return jetstream_block_get(block, JETSTREAM_BLOCK_ENTRY, row);
}

static inline bool jetstream_block_has(const struct jetstream_block *block, size_t row)
{
    return jetstream_block_entry(block, row) < block->entries;
}

/* An open block with room for `like` and more; like NULL: an empty one. Up to messages_max. NULL:
 * out of memory. */
struct jetstream_block *jetstream_block_open(struct budget *budget,
                                             const struct jetstream_block *like,
                                             uint32_t messages_max);
/* A small copy without what was removed. is_optional: nobody hears that memory was refused. */
struct jetstream_block *jetstream_block_pack(struct budget *budget,
                                             const struct jetstream_block *block, bool is_optional);
void jetstream_block_free(struct budget *budget, struct jetstream_block *block);

/* The first row at or behind seq; block->rows: none. */
size_t jetstream_block_row(const struct jetstream_block *block, uint64_t seq);
/* The first message of the entry at or behind the row; block->rows: none. */
size_t jetstream_block_next(const struct jetstream_block *block, size_t entry, size_t row);
/* The last message of the entry before the row, which has one. */
size_t jetstream_block_last(const struct jetstream_block *block, size_t entry, size_t row);
/* The entry of a subject in a packed block; block->entries: none. */
size_t jetstream_block_find(const struct jetstream_block *block, uint32_t subject);
/* Marks a message as removed; its entry stays as it is. */
void jetstream_block_remove(struct jetstream_block *block, size_t row);
