// Copies the records of a scan into blocks, in which parser threads locate the wanted fields.
// SPDX-License-Identifier: Apache-2.0
//
// The query takes the blocks in the order of the scan, and converts and evaluates the values
// itself. Its sums, ties and notes are therefore the same with any number of threads. A parser
// only reads JSON, and calls neither SQLite nor a core.
#include "sql/query/ahead.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "sql/query/schedule.h"

#define BLOCKS_MAX  (2 + 2 * QUERY_PARSERS_MAX)
#define BYTES_SIZE  SHRINKABLE("query: block for a parser", (size_t)192 << 10, 64)
#define VALUES_MAX  ((size_t)4096) /* of a block; at least those of one record */
#define RECORDS_MAX ((size_t)1024)
#define GAP_COUNT   32

_Static_assert(VALUES_MAX >= QUERY_FIELDS_NAMED_MAX, "a block has room for one record");

struct entry {
    struct record record;
    int64_t offset;
    int64_t timestamp_ms;
    int32_t partition;
    int16_t attributes;
};

/* Between its submission and its return, only the parser uses it. */
struct block {
    struct os_work work;
    struct os_queue *returned;
    bool is_out; /* only the query's thread uses this */
    bool is_located;
    struct query_wanted wanted;
    struct query_gap gaps[GAP_COUNT];
    size_t count;
    struct entry entries[RECORDS_MAX];
    struct slice values[VALUES_MAX]; /* wanted.count for each record */
    uint8_t bytes[];
};

struct query_ahead {
    struct query_cursor *cursor;
    query_ahead_read_fn read;
    struct os_queue *returned;
    struct query_block memory[BLOCKS_MAX];
    size_t block_count;
    size_t first, filled_count;       /* the blocks are a ring */
    size_t index;                     /* of the next record in the first block */
    struct query_cursor_part *unread; /* it is on a record that no block has yet, or NULL */
    enum err err;                     /* follows the records */
    struct query_cursor_part shown;
};

static struct block *block_at(const struct query_ahead *ahead, size_t distance)
{
    return ahead->memory[(ahead->first + distance) % ahead->block_count].data;
}

/* --- on a parser's thread --------------------------------------------------------------------- */

static void locate(struct os_work *work)
{
    struct block *block = CONTAINER_OF(work, struct block, work);
    bool has_memory = true;
    for (size_t i = 0; i < block->count && has_memory; i++) {
        block->wanted.values = &block->values[i * block->wanted.count];
        has_memory = query_fields_extract(&block->wanted, block->entries[i].record.value);
    }
    block->is_located = has_memory;
    os_queue_push(block->returned, work);
}

/* --- on the query's thread -------------------------------------------------------------------- */

static struct slice moved(struct slice part, struct slice whole, const uint8_t *copy)
{
    return part.data ? slice_make(copy + (part.data - whole.data), part.size) : part;
}

static void fill(struct query_ahead *ahead, struct block *block)
{
    size_t size = 0, count_max = MIN(RECORDS_MAX, VALUES_MAX / block->wanted.count);
    for (block->count = 0; block->count < count_max; ahead->unread = NULL) {
        if (!ahead->unread && (ahead->err = ahead->read(ahead->cursor)))
            return;
        ahead->unread = ahead->unread ? ahead->unread : ahead->cursor->at;
        const struct query_reader *reader = &ahead->unread->reader;
        struct slice whole = reader->record.whole;
        if (whole.size > BYTES_SIZE - size)
            return;
        const uint8_t *copy = memcpy(block->bytes + size, whole.data, whole.size);
        size += whole.size;
        block->entries[block->count++] =
            (struct entry){.record = {.key = moved(reader->record.key, whole, copy),
                                      .value = moved(reader->record.value, whole, copy),
                                      .whole = slice_make(copy, whole.size)},
                           .offset = reader->offset,
                           .timestamp_ms = reader->timestamp_ms,
                           .partition = reader->options.partition,
                           .attributes = reader->header.attributes};
    }
}

static void fill_all(struct query_ahead *ahead)
{
    struct query_schedule *schedule = ahead->cursor->topic->engine->schedule;
    while (ahead->filled_count < ahead->block_count && !ahead->err) {
        struct block *block = block_at(ahead, ahead->filled_count);
        fill(ahead, block);
        if (block->count == 0)
            return;
        ahead->filled_count++;
        block->is_located = false;
        block->is_out = query_schedule_parse(schedule, &block->work);
    }
}

static void await(struct query_ahead *ahead, const struct block *block)
{
    while (block->is_out)
        CONTAINER_OF(os_queue_pop(ahead->returned), struct block, work)->is_out = false;
}

enum err query_ahead_next(struct query_ahead *ahead)
{
    struct query_cursor *cursor = ahead->cursor;
    if (ahead->filled_count > 0 && ahead->index == block_at(ahead, 0)->count) {
        ahead->first++;
        ahead->filled_count--;
        ahead->index = 0;
    }
    cursor->located = NULL;
    if (ahead->index == 0)
        fill_all(ahead);
    if (ahead->filled_count == 0) { /* the end, or a record that is too large for a block */
        cursor->at = ahead->unread;
        ahead->unread = NULL;
        return ahead->err;
    }
    const struct block *block = block_at(ahead, 0);
    await(ahead, block);
    const struct entry *entry = &block->entries[ahead->index];
    struct query_reader *reader = &ahead->shown.reader;
    reader->record = entry->record;
    reader->offset = entry->offset;
    reader->timestamp_ms = entry->timestamp_ms;
    reader->options.partition = entry->partition;
    reader->header.attributes = entry->attributes;
    cursor->at = &ahead->shown;
    if (block->is_located)
        cursor->located = &block->values[ahead->index * block->wanted.count];
    ahead->index++;
    return ERR_OK;
}

struct query_ahead *query_ahead_new(struct query_cursor *cursor, query_ahead_read_fn read)
{
    const struct query_engine *engine = cursor->topic->engine;
    const struct query_wanted *wanted =
        query_row_locatable(&cursor->row, cursor->at->reader.record.value);
    size_t parser_count = query_schedule_parser_count(engine->schedule);
    struct query_ahead *ahead = wanted && parser_count > 0 ? calloc(1, sizeof(*ahead)) : NULL;
    if (!ahead)
        return NULL;
    *ahead = (struct query_ahead){
        .cursor = cursor, .read = read, .returned = os_queue_new(engine->meter->os)};
    while (ahead->returned && ahead->block_count < 2 + 2 * parser_count &&
           query_meter_reserve(engine->meter->memory, &ahead->memory[ahead->block_count],
                               sizeof(struct block) + BYTES_SIZE)) {
        struct block *block = ahead->memory[ahead->block_count++].data;
        memset(block, 0, offsetof(struct block, entries));
        block->work.run = locate;
        block->returned = ahead->returned;
        block->wanted = (struct query_wanted){.fields = wanted->fields,
                                              .count = wanted->count,
                                              .gaps = block->gaps,
                                              .gap_count = GAP_COUNT};
    }
    if (ahead->block_count >= 2)
        return ahead;
    query_ahead_free(ahead);
    return NULL;
}

void query_ahead_free(struct query_ahead *ahead)
{
    if (!ahead)
        return;
    for (size_t i = 0; i < ahead->block_count; i++)
        await(ahead, block_at(ahead, i));
    for (size_t i = 0; i < ahead->block_count; i++)
        query_meter_release(ahead->cursor->topic->engine->meter->memory, &ahead->memory[i]);
    os_queue_free(ahead->returned);
    free(ahead);
}
