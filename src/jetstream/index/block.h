// A block of consecutive messages and their subjects, with bit-packed fields.
// SPDX-License-Identifier: Apache-2.0
//
// A block has two tables. The first has one row per message; its entry field identifies the
// subject, or has all bits set if the message was removed. The second has one row per subject,
// called an entry: the subject's first message and message count in this block, and the numbers of
// the next and previous blocks that contain the subject. Entries are sorted by subject, except in
// the open block. That is the newest block, which still receives messages and whose fields are wide
// enough for any value.
#pragma once

#include "lib/base/budget.h"
#include "lib/base/endian.h"

#define JETSTREAM_BLOCK_MESSAGES 1024 /* maximum per block */

enum jetstream_block_field {
    JETSTREAM_BLOCK_TIME,  /* relative to time_min_ms */
    JETSTREAM_BLOCK_SEQ,   /* relative to first_seq; 0 bits: no gaps */
    JETSTREAM_BLOCK_SIZE,  /* relative to size_min */
    JETSTREAM_BLOCK_ENTRY, /* all bits set: the message was removed */
    JETSTREAM_BLOCK_MESSAGE_FIELDS,
    JETSTREAM_BLOCK_SUBJECT = JETSTREAM_BLOCK_MESSAGE_FIELDS, /* slab address of its chain */
    JETSTREAM_BLOCK_NEXT,                                     /* a block number; 0: none */
    JETSTREAM_BLOCK_PREVIOUS, /* may name a block that no longer exists */
    JETSTREAM_BLOCK_FIRST,    /* row of the first message */
    JETSTREAM_BLOCK_COUNT,    /* messages; 0: the other fields are invalid */
    JETSTREAM_BLOCK_FIELDS,
};

struct jetstream_block_place {
    uint32_t start; /* bit offset in `data` of the field in row 0 */
    uint16_t stride;
    uint16_t bits;
};

struct jetstream_block {
    uint64_t first_seq; /* sequence of row 0 */
    int64_t time_min_ms;
    int64_t time_max_ms;
    uint64_t bytes;   /* total size of the live messages */
    uint64_t version; /* changes whenever the entries are renumbered */
    size_t size;      /* size of this allocation */
    uint32_t number;
    uint32_t size_min;
    uint32_t span; /* packed blocks only: last sequence minus first sequence */
    uint16_t rows;
    uint16_t row_capacity;
    uint16_t live; /* messages not removed */
    uint16_t low;  /* all rows below this one are removed */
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

/* Row size in bytes of an open block, whose fields are byte-aligned. */
#define JETSTREAM_BLOCK_OPEN_ROW_SIZE 18

/* Appends a row to an open block, which must have room for it. */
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

/* Returns block->entries or more if the message was removed. */
static inline size_t jetstream_block_entry(const struct jetstream_block *block, size_t row)
{
    return jetstream_block_get(block, JETSTREAM_BLOCK_ENTRY, row);
}

static inline bool jetstream_block_has(const struct jetstream_block *block, size_t row)
{
    return jetstream_block_entry(block, row) < block->entries;
}

/* Creates an open block with the contents of `like` (empty if NULL) and room to grow, for at most
 * messages_max messages. Returns NULL if out of memory. */
struct jetstream_block *jetstream_block_open(struct budget *budget,
                                             const struct jetstream_block *like,
                                             uint32_t messages_max);
/* Returns a packed copy without the removed messages. With is_optional, a refusal by the memory
 * budget is not reported. */
struct jetstream_block *jetstream_block_pack(struct budget *budget,
                                             const struct jetstream_block *block, bool is_optional);
void jetstream_block_free(struct budget *budget, struct jetstream_block *block);

/* Returns the first row at or after `seq`, or block->rows if there is none. */
size_t jetstream_block_row(const struct jetstream_block *block, uint64_t seq);
/* Returns the entry's first message at or after `row`, or block->rows if there is none. */
size_t jetstream_block_next(const struct jetstream_block *block, size_t entry, size_t row);
/* Returns the entry's last message before `row`, which must exist. */
size_t jetstream_block_last(const struct jetstream_block *block, size_t entry, size_t row);
/* Returns the entry for a subject in a packed block, or block->entries if there is none. */
size_t jetstream_block_find(const struct jetstream_block *block, uint32_t subject);
/* Marks a message as removed without updating its entry. */
void jetstream_block_remove(struct jetstream_block *block, size_t row);
