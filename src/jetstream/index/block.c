// Bit-packed blocks of consecutive messages and their subjects.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/block.h"

#include <string.h>

#include "jetstream/index/memory.h"

/* A field with more bits than this must be byte-aligned. */
#define ODD_BITS_MAX  56
#define ROWS_AT_FIRST 16

/* The layout of a new block, and how its entries map to the block being copied. */
struct plan {
    uint8_t bits[JETSTREAM_BLOCK_FIELDS];
    size_t rows;
    size_t entries;
    size_t entry_count;
    uint16_t order[JETSTREAM_BLOCK_MESSAGES]; /* new entry to old entry */
    uint16_t place[JETSTREAM_BLOCK_MESSAGES]; /* old entry to new entry */
    uint16_t first[JETSTREAM_BLOCK_MESSAGES]; /* new entry to the row of its first message */
};

static uint8_t bits_of(uint64_t value)
{
    uint8_t bits = value ? (uint8_t)(64 - __builtin_clzll(value)) : 0;
    return bits > ODD_BITS_MAX ? 64 : bits;
}

/* --- Memory --- */

static struct jetstream_block *allocate(struct budget *budget, const struct plan *plan,
                                        bool is_optional)
{
    struct jetstream_block_place fields[JETSTREAM_BLOCK_FIELDS];
    size_t strides[2] = {0};
    for (size_t i = 0; i < JETSTREAM_BLOCK_FIELDS; i++) {
        size_t *stride = &strides[i >= JETSTREAM_BLOCK_MESSAGE_FIELDS];
        fields[i] =
            (struct jetstream_block_place){.start = (uint32_t)*stride, .bits = plan->bits[i]};
        *stride += plan->bits[i];
    }
    if (plan->bits[JETSTREAM_BLOCK_TIME] > ODD_BITS_MAX)
        strides[0] = (strides[0] + 7) / 8 * 8;
    size_t start = (plan->rows * strides[0] + 7) / 8 * 8;
    for (size_t i = 0; i < JETSTREAM_BLOCK_FIELDS; i++) {
        bool is_entry = i >= JETSTREAM_BLOCK_MESSAGE_FIELDS;
        fields[i].start += is_entry ? (uint32_t)start : 0;
        fields[i].stride = (uint16_t)strides[is_entry];
    }
    /* Add 8 bytes, because fields are read with 64-bit loads. */
    size_t size = sizeof(struct jetstream_block) + (start + plan->entries * strides[1] + 7) / 8 + 8;
    if (is_optional && budget) {
        if (!budget_try(budget, size, BUDGET_STAYS))
            return NULL;
        budget_release(budget, size);
    }
    struct jetstream_block *block = jetstream_memory_resize(budget, NULL, 0, size);
    if (!block)
        return NULL;
    memset(block, 0, size);
    block->size = size;
    block->row_capacity = (uint16_t)plan->rows;
    block->entry_capacity = (uint16_t)plan->entries;
    memcpy(block->fields, fields, sizeof(fields));
    return block;
}

void jetstream_block_free(struct budget *budget, struct jetstream_block *block)
{
    if (block)
        jetstream_memory_resize(budget, block, block->size, 0);
}

/* --- Copying --- */

struct row {
    int64_t time_ms;
    uint64_t seq;
    uint32_t size;
    size_t entry;
};

/* Most copied rows come from the open block and can be read without shifts. */
static INLINE struct row row_at(const struct jetstream_block *block, size_t row)
{
    if (block->fields[JETSTREAM_BLOCK_ENTRY].bits != 16)
        return (struct row){jetstream_block_time(block, row), jetstream_block_seq(block, row),
                            jetstream_block_size(block, row), jetstream_block_entry(block, row)};
    const uint8_t *at = block->data + row * JETSTREAM_BLOCK_OPEN_ROW_SIZE;
    return (struct row){(int64_t)le64_get(at), block->first_seq + le32_get(at + 8),
                        le32_get(at + 12), at[16] | (size_t)at[17] << 8};
}

/* Selects the entries that have messages, keeping their order. */
static void plan_entries(struct plan *plan, const struct jetstream_block *block)
{
    for (size_t i = 0; i < block->entries; i++)
        if (jetstream_block_get(block, JETSTREAM_BLOCK_COUNT, i))
            plan->order[plan->entry_count++] = (uint16_t)i;
}

/* Sorts the entries by subject address, with a radix sort from the lowest byte. */
static void sort_entries(struct plan *plan, const struct jetstream_block *block)
{
    uint32_t keys[JETSTREAM_BLOCK_MESSAGES];
    uint16_t other[JETSTREAM_BLOCK_MESSAGES];
    uint32_t differing = 0;
    for (size_t i = 0; i < block->entries; i++)
        keys[i] = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, i);
    for (size_t i = 0; i < plan->entry_count; i++)
        differing |= keys[plan->order[i]] ^ keys[plan->order[0]];
    for (unsigned shift = 0; shift < 32 && differing >> shift; shift += 8) {
        uint16_t starts[257] = {0};
        for (size_t i = 0; i < plan->entry_count; i++)
            starts[1 + (keys[plan->order[i]] >> shift & 255)]++;
        for (size_t i = 0; i < 256; i++)
            starts[i + 1] = (uint16_t)(starts[i + 1] + starts[i]);
        for (size_t i = 0; i < plan->entry_count; i++)
            other[starts[keys[plan->order[i]] >> shift & 255]++] = plan->order[i];
        memcpy(plan->order, other, plan->entry_count * sizeof(*other));
    }
}

/* Writes fields sequentially. jetstream_block_set() would stall on each preceding store. */
struct writer {
    uint8_t *at;
    uint64_t bits; /* contents of the byte at `at` */
    unsigned count;
};

/* `value` must fit into `bits`. Also zeroes up to 8 bytes after the field. */
static INLINE void put(struct writer *writer, uint64_t value, unsigned bits)
{
    if (bits == 0)
        return;
    if (bits > ODD_BITS_MAX) { /* the field is byte-aligned */
        le64_put(writer->at, value);
        writer->at += 8;
        return;
    }
    writer->bits |= value << writer->count;
    writer->count += bits;
    le64_put(writer->at, writer->bits);
    writer->at += writer->count / 8;
    writer->bits >>= writer->count & ~7U;
    writer->count &= 7;
}

static void copy_rows(struct jetstream_block *to, struct plan *plan,
                      const struct jetstream_block *from)
{
    const uint8_t *bits = plan->bits;
    struct writer writer = {.at = to->data};
    uint16_t count = 0;
    for (size_t i = 0; i < plan->entry_count; i++) {
        plan->place[plan->order[i]] = (uint16_t)i;
        plan->first[i] = UINT16_MAX;
    }
    for (size_t i = from->low; i < from->rows; i++) {
        struct row row = row_at(from, i);
        if (row.entry >= from->entries)
            continue;
        size_t entry = plan->place[row.entry];
        put(&writer, (uint64_t)row.time_ms - (uint64_t)to->time_min_ms, bits[JETSTREAM_BLOCK_TIME]);
        put(&writer, row.seq - to->first_seq, bits[JETSTREAM_BLOCK_SEQ]);
        put(&writer, row.size - to->size_min, bits[JETSTREAM_BLOCK_SIZE]);
        put(&writer, entry, bits[JETSTREAM_BLOCK_ENTRY]);
        if (bits[JETSTREAM_BLOCK_TIME] > ODD_BITS_MAX)
            put(&writer, 0, -writer.count & 7);
        plan->first[entry] = MIN(plan->first[entry], count);
        count++;
    }
    CHECK(count == from->live);
    to->rows = to->live = count;
}

/* Must run after copy_rows(), which also zeroes the first bytes of the entries. */
static void copy_entries(struct jetstream_block *to, const struct plan *plan,
                         const struct jetstream_block *from)
{
    struct writer writer = {.at = to->data + to->fields[JETSTREAM_BLOCK_SUBJECT].start / 8};
    for (size_t i = 0; i < plan->entry_count; i++)
        for (enum jetstream_block_field field = JETSTREAM_BLOCK_SUBJECT;
             field < JETSTREAM_BLOCK_FIELDS; field++)
            put(&writer,
                field == JETSTREAM_BLOCK_FIRST ? plan->first[i]
                                               : jetstream_block_get(from, field, plan->order[i]),
                plan->bits[field]);
    to->entries = (uint16_t)plan->entry_count;
}

struct jetstream_block *jetstream_block_open(struct budget *budget,
                                             const struct jetstream_block *like,
                                             uint32_t messages_max)
{
    struct plan plan = {.bits = {64, 32, 32, 16, 32, 32, 32, 16, 16}};
    plan.rows = MIN(messages_max, ROWS_AT_FIRST);
    plan.entries = MIN(messages_max, ROWS_AT_FIRST / 2);
    if (like) {
        plan_entries(&plan, like);
        plan.rows =
            like->live > like->row_capacity / 2 ? like->row_capacity * 2U : like->row_capacity;
        plan.entries = plan.entry_count > like->entry_capacity / 2U ? like->entry_capacity * 2U
                                                                    : like->entry_capacity;
        plan.rows = MIN(plan.rows, messages_max);
        plan.entries = MIN(plan.entries, plan.rows);
    }
    struct jetstream_block *block = allocate(budget, &plan, false);
    if (!block || !like)
        return block;
    block->number = like->number;
    block->time_max_ms = like->time_max_ms;
    block->bytes = like->bytes;
    block->first_seq = like->live ? jetstream_block_seq(like, like->low) : like->first_seq;
    copy_rows(block, &plan, like);
    copy_entries(block, &plan, like);
    return block;
}

static uint64_t greatest(const struct jetstream_block *block, enum jetstream_block_field field,
                         const struct plan *plan)
{
    uint64_t value = 0;
    for (size_t i = 0; i < plan->entry_count; i++)
        value = MAX(value, jetstream_block_get(block, field, plan->order[i]));
    return value;
}

struct jetstream_block *jetstream_block_pack(struct budget *budget,
                                             const struct jetstream_block *block, bool is_optional)
{
    struct plan plan = {.rows = block->live};
    plan_entries(&plan, block);
    plan.entries = plan.entry_count;
    sort_entries(&plan, block);
    int64_t time_min = INT64_MAX;
    int64_t time_max = INT64_MIN;
    uint32_t size_min = UINT32_MAX;
    uint32_t size_max = 0;
    size_t last = block->low;
    for (size_t i = block->low; i < block->rows; i++) {
        struct row row = row_at(block, i);
        if (row.entry >= block->entries)
            continue;
        last = i;
        time_min = MIN(time_min, row.time_ms);
        time_max = MAX(time_max, row.time_ms);
        size_min = MIN(size_min, row.size);
        size_max = MAX(size_max, row.size);
    }
    uint64_t first_seq = jetstream_block_seq(block, block->low);
    uint64_t span = jetstream_block_seq(block, last) - first_seq;
    plan.bits[JETSTREAM_BLOCK_TIME] = bits_of((uint64_t)time_max - (uint64_t)time_min);
    plan.bits[JETSTREAM_BLOCK_SEQ] = span + 1 == block->live ? 0 : bits_of(span);
    plan.bits[JETSTREAM_BLOCK_SIZE] = bits_of(size_max - size_min);
    plan.bits[JETSTREAM_BLOCK_ENTRY] = bits_of(plan.entry_count);
    plan.bits[JETSTREAM_BLOCK_SUBJECT] = bits_of(greatest(block, JETSTREAM_BLOCK_SUBJECT, &plan));
    plan.bits[JETSTREAM_BLOCK_NEXT] = 32;
    /* If no entry has a previous block now, none ever will. */
    plan.bits[JETSTREAM_BLOCK_PREVIOUS] = greatest(block, JETSTREAM_BLOCK_PREVIOUS, &plan) ? 32 : 0;
    plan.bits[JETSTREAM_BLOCK_FIRST] = bits_of(block->live - 1U);
    plan.bits[JETSTREAM_BLOCK_COUNT] = bits_of(greatest(block, JETSTREAM_BLOCK_COUNT, &plan));
    struct jetstream_block *packed = allocate(budget, &plan, is_optional);
    if (!packed)
        return NULL;
    packed->number = block->number;
    packed->time_min_ms = time_min;
    packed->time_max_ms = time_max;
    packed->bytes = block->bytes;
    packed->size_min = size_min;
    packed->first_seq = first_seq;
    packed->span = (uint32_t)span;
    copy_rows(packed, &plan, block);
    copy_entries(packed, &plan, block);
    return packed;
}

/* --- Search --- */

/* Returns the first row whose ascending field is at least `value`. `value` must be above that of
 * row 0 and at most `last`, that of the last row. Values are usually evenly spread, so the search
 * interpolates first. */
static size_t find(const struct jetstream_block *block, enum jetstream_block_field field,
                   size_t last_row, uint64_t last, uint64_t value)
{
    size_t low = 0;
    size_t high = last_row;
    uint64_t low_value = field == JETSTREAM_BLOCK_SEQ ? 0 : jetstream_block_get(block, field, low);
    uint64_t high_value = last;
    for (unsigned guesses = 4; high - low > 1;) {
        size_t middle = (low + high) / 2;
        if (guesses > 0) {
            guesses--;
            middle = low + (size_t)((value - low_value) * (high - low) / (high_value - low_value));
            middle = MIN(MAX(middle, low + 1), high - 1);
        }
        uint64_t found = jetstream_block_get(block, field, middle);
        if (found < value) {
            low = middle;
            low_value = found;
        } else {
            high = middle;
            high_value = found;
        }
    }
    return high;
}

size_t jetstream_block_row(const struct jetstream_block *block, uint64_t seq)
{
    if (seq <= block->first_seq)
        return 0;
    uint64_t distance = seq - block->first_seq;
    if (distance < block->rows && jetstream_block_seq(block, (size_t)distance) == seq)
        return (size_t)distance;
    if (block->rows == 0 || block->fields[JETSTREAM_BLOCK_SEQ].bits == 0)
        return block->rows;
    size_t row = block->rows - 1U;
    uint64_t last =
        block->span ? block->span : jetstream_block_get(block, JETSTREAM_BLOCK_SEQ, row);
    return distance > last ? block->rows : find(block, JETSTREAM_BLOCK_SEQ, row, last, distance);
}

size_t jetstream_block_next(const struct jetstream_block *block, size_t entry, size_t row)
{
    while (row < block->rows && jetstream_block_entry(block, row) != entry)
        row++;
    return row;
}

size_t jetstream_block_last(const struct jetstream_block *block, size_t entry, size_t row)
{
    do {
        CHECK(row > 0);
        row--;
    } while (jetstream_block_entry(block, row) != entry);
    return row;
}

size_t jetstream_block_find(const struct jetstream_block *block, uint32_t subject)
{
    if (block->entries == 0)
        return 0;
    size_t entry = block->entries - 1U;
    uint64_t last = jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, entry);
    if (subject > last)
        return block->entries;
    if (subject <= jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, 0))
        entry = 0;
    else
        entry = find(block, JETSTREAM_BLOCK_SUBJECT, entry, last, subject);
    return jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, entry) == subject ? entry
                                                                                 : block->entries;
}

void jetstream_block_remove(struct jetstream_block *block, size_t row)
{
    block->bytes -= jetstream_block_size(block, row);
    jetstream_block_set(block, JETSTREAM_BLOCK_ENTRY, row, UINT64_MAX);
    block->live--;
    while (block->low < block->rows && !jetstream_block_has(block, block->low))
        block->low++;
}
