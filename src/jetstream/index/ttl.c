// Keeps the timers of messages in packed blocks, in the order of their sequences.
// SPDX-License-Identifier: Apache-2.0
//
// A block has a row for each timer. A field is stored as its distance from the block's lowest
// value, in as few bytes as the block needs, so a timer usually takes 2 to 6 bytes. One tree finds
// the block of a sequence, and another the block with the earliest timer.
#include "jetstream/index/ttl.h"

#include <stdlib.h>
#include <string.h>

#include "lib/base/endian.h"
#include "lib/base/shrinkable.h"

#define ROWS_MAX                                                                                   \
    SHRINKABLE("jetstream/index: timers in a block", (size_t)JETSTREAM_TTL_BLOCK_ROWS, 4)
#define ROWS_SPARE 8 /* a new block has room for this many more rows, and for a quarter more */

enum field {
    FIELD_SEQ,
    FIELD_TIME, /* the distance plus 1; 0 if the timer has no end */
    FIELD_SPECIAL,
    FIELD_COUNT,
};

struct layout {
    uint64_t base_seq; /* above all sequences of the previous block */
    int64_t base_ms;
    uint8_t starts[FIELD_COUNT + 1]; /* in a row; the last is the size of a row */
};

/* A block is never empty. While an image shares it, only its nodes and refs may change. */
struct jetstream_ttl_block {
    struct tree_node by_seq;
    struct tree_node by_time;
    struct layout layout;
    int64_t first_ms;                /* of its earliest timer */
    struct budget_overhead overhead; /* its size is 0 if the block is charged */
    uint16_t refs;
    uint16_t count;
    uint16_t capacity;
    uint8_t rows[];
};

/* --- rows ------------------------------------------------------------------------------------- */

static size_t row_size(const struct layout *layout)
{
    return layout->starts[FIELD_COUNT];
}

static uint64_t field_max(const struct layout *layout, enum field field)
{
    size_t size = (size_t)(layout->starts[field + 1] - layout->starts[field]);
    return size > 0 ? UINT64_MAX >> (64 - 8 * size) : 0;
}

static uint64_t field_get(const struct jetstream_ttl_block *block, size_t row, enum field field)
{
    const struct layout *layout = &block->layout;
    return le64_get(block->rows + row * row_size(layout) + layout->starts[field]) &
           field_max(layout, field);
}

static uint64_t time_encode(const struct layout *layout, int64_t until_ms)
{
    return until_ms == JETSTREAM_TTL_NO_END ? 0
                                            : (uint64_t)until_ms - (uint64_t)layout->base_ms + 1;
}

static uint64_t seq_at(const struct jetstream_ttl_block *block, size_t row)
{
    return block->layout.base_seq + field_get(block, row, FIELD_SEQ);
}

static INLINE int64_t time_at(const struct jetstream_ttl_block *block, size_t row)
{
    uint64_t value = field_get(block, row, FIELD_TIME);
    return value > 0 ? (int64_t)((uint64_t)block->layout.base_ms + value - 1)
                     : JETSTREAM_TTL_NO_END;
}

static struct jetstream_ttl_entry entry_at(const struct jetstream_ttl_block *block, size_t row)
{
    return (struct jetstream_ttl_entry){
        seq_at(block, row), time_at(block, row),
        (enum jetstream_special)field_get(block, row, FIELD_SPECIAL)};
}

static bool fits(const struct layout *layout, const struct jetstream_ttl_entry *entry)
{
    return entry->seq >= layout->base_seq && entry->until_ms >= layout->base_ms &&
           entry->seq - layout->base_seq <= field_max(layout, FIELD_SEQ) &&
           time_encode(layout, entry->until_ms) <= field_max(layout, FIELD_TIME) &&
           entry->special <= field_max(layout, FIELD_SPECIAL);
}

static void row_set(struct jetstream_ttl_block *block, size_t row,
                    const struct jetstream_ttl_entry *entry)
{
    const struct layout *layout = &block->layout;
    uint8_t *at = block->rows + row * row_size(layout);
    uint64_t following = le64_get(at + row_size(layout)); /* the wide writes reach into it */
    le64_put(at, entry->seq - layout->base_seq);
    le64_put(at + layout->starts[FIELD_TIME], time_encode(layout, entry->until_ms));
    le64_put(at + layout->starts[FIELD_SPECIAL], entry->special);
    le64_put(at + row_size(layout), following);
}

/* Moves the rows from `from` on, so that they begin at `to`. */
static void rows_move(struct jetstream_ttl_block *block, size_t from, size_t to)
{
    size_t size = row_size(&block->layout);
    CHECK(block->refs == 1); /* a worker thread may be reading a shared block */
    memmove(block->rows + to * size, block->rows + from * size, (block->count - from) * size);
    block->count = (uint16_t)(block->count + to - from);
}

/* Returns the first row at or after seq, or block->count if there is none. */
static size_t row_of(const struct jetstream_ttl_block *block, uint64_t seq)
{
    size_t low = 0, high = block->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (seq_at(block, middle) < seq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_at(const struct jetstream_ttl_block *block, size_t row, uint64_t seq)
{
    return row < block->count && seq_at(block, row) == seq;
}

/* Copies the rows [from, to), and returns their number. */
static size_t unpack(const struct jetstream_ttl_block *block, size_t from, size_t to,
                     struct jetstream_ttl_entry *out)
{
    for (size_t row = from; row < to; row++)
        out[row - from] = entry_at(block, row);
    return to - from;
}

/* --- blocks ----------------------------------------------------------------------------------- */

static struct layout layout_for(const struct jetstream_ttl_entry *entries, size_t count)
{
    struct layout layout = {.base_seq = entries[0].seq, .base_ms = JETSTREAM_TTL_NO_END};
    uint64_t bits[FIELD_COUNT] = {[FIELD_SEQ] = entries[count - 1].seq - entries[0].seq};
    for (size_t i = 0; i < count; i++)
        layout.base_ms = MIN(layout.base_ms, entries[i].until_ms);
    for (size_t i = 0; i < count; i++) {
        bits[FIELD_TIME] |= time_encode(&layout, entries[i].until_ms);
        bits[FIELD_SPECIAL] |= entries[i].special;
    }
    for (size_t field = 0; field < FIELD_COUNT; field++) {
        layout.starts[field + 1] = layout.starts[field];
        for (; bits[field] > 0; bits[field] >>= 8)
            layout.starts[field + 1]++;
    }
    return layout;
}

/* Fields are accessed as whole words, so one word follows the rows. */
static size_t block_size(const struct layout *layout, size_t capacity)
{
    return sizeof(struct jetstream_ttl_block) + capacity * row_size(layout) + sizeof(uint64_t);
}

static size_t charge_of(const struct jetstream_ttl_block *block)
{
    return block_size(&block->layout, block->capacity) + BUDGET_MALLOC_SIZE;
}

/* Returns NULL if out of memory. */
static struct jetstream_ttl_block *
block_new(struct budget *budget, const struct jetstream_ttl_entry *entries, size_t count)
{
    CHECK(count > 0 && count <= ROWS_MAX);
    struct layout layout = layout_for(entries, count);
    size_t capacity = MIN(count + count / 4 + ROWS_SPARE, ROWS_MAX);
    struct jetstream_ttl_block *block = calloc(1, block_size(&layout, capacity));
    if (!block)
        return NULL;
    *block = (struct jetstream_ttl_block){.layout = layout,
                                          .first_ms = layout.base_ms,
                                          .overhead.budget = budget,
                                          .refs = 1,
                                          .count = (uint16_t)count,
                                          .capacity = (uint16_t)capacity};
    for (size_t row = 0; row < count; row++)
        row_set(block, row, &entries[row]);
    /* Stored timers must load, and must leave the spare memory to connections. */
    if (budget_used(budget) < budget->size_max - budget->spare_size)
        budget_charge_always(budget, charge_of(block));
    else
        budget_overhead_set(&block->overhead, charge_of(block));
    return block;
}

static void block_unref(struct jetstream_ttl_block *block)
{
    if (--block->refs > 0)
        return;
    if (block->overhead.size == 0)
        budget_release(block->overhead.budget, charge_of(block));
    budget_overhead_set(&block->overhead, 0);
    free(block);
}

static struct jetstream_ttl_block *block_by_seq(const struct tree_node *node)
{
    return node ? CONTAINER_OF((struct tree_node *)(uintptr_t)node, struct jetstream_ttl_block,
                               by_seq)
                : NULL;
}

static struct jetstream_ttl_block *block_by_time(const struct tree_node *node)
{
    return CONTAINER_OF((struct tree_node *)(uintptr_t)node, struct jetstream_ttl_block, by_time);
}

static int compare_seqs(const struct tree_node *a, const struct tree_node *b)
{
    uint64_t left = block_by_seq(a)->layout.base_seq, right = block_by_seq(b)->layout.base_seq;
    return left < right ? -1 : left > right;
}

static int compare_times(const struct tree_node *a, const struct tree_node *b)
{
    const struct jetstream_ttl_block *left = block_by_time(a), *right = block_by_time(b);
    if (left->first_ms != right->first_ms)
        return left->first_ms < right->first_ms ? -1 : 1;
    return compare_seqs(&left->by_seq, &right->by_seq);
}

/* Returns the block where the sequence belongs, or NULL if there are no timers. */
static struct jetstream_ttl_block *block_of(const struct jetstream_ttl *ttl, uint64_t seq)
{
    struct jetstream_ttl_block *last = block_by_seq(tree_last(&ttl->by_seq));
    if (!last || last->layout.base_seq <= seq)
        return last;
    const struct jetstream_ttl_block key = {.layout.base_seq = seq};
    struct tree_node *node = tree_at_most(&ttl->by_seq, &key.by_seq);
    return block_by_seq(node ? node : tree_first(&ttl->by_seq));
}

static void block_link(struct jetstream_ttl *ttl, struct jetstream_ttl_block *block)
{
    const struct tree_node *same = tree_insert(&ttl->by_seq, &block->by_seq);
    CHECK(!same);
    (void)tree_insert(&ttl->by_time, &block->by_time);
}

static void block_drop(struct jetstream_ttl *ttl, struct jetstream_ttl_block *block)
{
    tree_remove(&ttl->by_seq, &block->by_seq);
    tree_remove(&ttl->by_time, &block->by_time);
    block_unref(block);
}

static void block_set_first(struct jetstream_ttl *ttl, struct jetstream_ttl_block *block,
                            int64_t first_ms)
{
    if (first_ms == block->first_ms)
        return;
    tree_remove(&ttl->by_time, &block->by_time);
    block->first_ms = first_ms;
    (void)tree_insert(&ttl->by_time, &block->by_time);
}

/* Replaces a block, which may be NULL, with one or two that have the entries. Returns false,
 * without a change, if out of memory. */
static bool block_replace(struct jetstream_ttl *ttl, struct jetstream_ttl_block *old,
                          const struct jetstream_ttl_entry *entries, size_t count)
{
    size_t split = count > ROWS_MAX ? count / 2 : count;
    struct jetstream_ttl_block *first = block_new(ttl->budget, entries, split), *second = NULL;
    if (!first)
        return false;
    if (split < count && !(second = block_new(ttl->budget, entries + split, count - split))) {
        block_unref(first);
        return false;
    }
    if (old)
        block_drop(ttl, old);
    block_link(ttl, first);
    if (second)
        block_link(ttl, second);
    return true;
}

/* --- adding ----------------------------------------------------------------------------------- */

void jetstream_ttl_init(struct jetstream_ttl *ttl, struct budget *budget)
{
    *ttl = (struct jetstream_ttl){.budget = budget, .unsaved_seq = UINT64_MAX};
    tree_init(&ttl->by_seq, compare_seqs);
    tree_init(&ttl->by_time, compare_times);
}

/* Puts the entry in the place of the rows [from, to), which are one or none. */
static bool put(struct jetstream_ttl *ttl, struct jetstream_ttl_block *block, size_t from,
                size_t to, const struct jetstream_ttl_entry *entry)
{
    struct jetstream_ttl_entry entries[JETSTREAM_TTL_BLOCK_ROWS + 1];
    /* Messages arrive in order, so a split of the last block would leave all blocks half empty. */
    if (!block || (from == ROWS_MAX && !tree_next(&block->by_seq)))
        return block_replace(ttl, NULL, entry, 1);
    if (from == to && block->refs == 1 && block->count < block->capacity &&
        fits(&block->layout, entry)) {
        rows_move(block, from, from + 1);
        row_set(block, from, entry);
        block_set_first(ttl, block, MIN(block->first_ms, entry->until_ms));
        return true;
    }
    size_t count = unpack(block, 0, from, entries);
    entries[count++] = *entry;
    count += unpack(block, to, block->count, entries + count);
    return block_replace(ttl, block, entries, count);
}

enum err jetstream_ttl_add(struct jetstream_ttl *ttl, struct jetstream_ttl_entry entry)
{
    struct jetstream_ttl_block *block = block_of(ttl, entry.seq);
    struct jetstream_ttl_entry old = {.until_ms = JETSTREAM_TTL_NO_END};
    size_t row = block ? row_of(block, entry.seq) : 0;
    bool has_old = block && is_at(block, row, entry.seq);
    if (has_old)
        old = entry_at(block, row);
    if (entry.until_ms == JETSTREAM_TTL_NO_END)
        entry.until_ms = old.until_ms;
    if (!entry.special)
        entry.special = old.special;
    if (entry.until_ms == old.until_ms && entry.special == old.special)
        return ERR_OK;
    if (!put(ttl, block, row, row + has_old, &entry))
        return ERR_NO_MEMORY;
    ttl->count += !has_old;
    ttl->special_count += entry.special && !old.special;
    ttl->unsaved_seq = MIN(ttl->unsaved_seq, entry.seq);
    return ERR_OK;
}

/* --- removing --------------------------------------------------------------------------------- */

/* Returns the neighbour at node if it is small enough to join `count` rows, and otherwise NULL. */
static struct jetstream_ttl_block *joinable(const struct tree_node *node, size_t count)
{
    struct jetstream_ttl_block *block = block_by_seq(node);
    return block && block->count + count <= ROWS_MAX / 2 ? block : NULL;
}

/* Replaces a block with one that lacks the rows [from, to), and has those of small neighbours. */
static void repack(struct jetstream_ttl *ttl, struct jetstream_ttl_block *block, size_t from,
                   size_t to)
{
    struct jetstream_ttl_entry entries[JETSTREAM_TTL_BLOCK_ROWS];
    struct jetstream_ttl_block *before =
        joinable(tree_prev(&block->by_seq), block->count - (to - from));
    size_t count = 0;
    if (before) {
        count = unpack(before, 0, before->count, entries);
        block_drop(ttl, before);
    }
    count += unpack(block, 0, from, entries + count);
    count += unpack(block, to, block->count, entries + count);
    struct jetstream_ttl_block *after = joinable(tree_next(&block->by_seq), count);
    if (after) {
        count += unpack(after, 0, after->count, entries + count);
        block_drop(ttl, after);
    }
    bool has_memory = block_replace(ttl, block, entries, count);
    CHECK(has_memory); /* as in jetstream_cow_copy(), a removal must not fail */
}

/* Returns the earliest time of the rows [from, to). */
static int64_t earliest_ms(const struct jetstream_ttl_block *block, size_t from, size_t to)
{
    int64_t least_ms = JETSTREAM_TTL_NO_END;
    for (size_t row = from; row < to && least_ms > block->first_ms; row++) {
        int64_t until_ms = time_at(block, row);
        least_ms = MIN(least_ms, until_ms);
    }
    return least_ms;
}

static void remove_rows(struct jetstream_ttl *ttl, struct jetstream_ttl_block *block, size_t from,
                        size_t to)
{
    size_t left = block->count - (to - from);
    ttl->count -= to - from;
    for (size_t row = from; row < to && field_max(&block->layout, FIELD_SPECIAL) > 0; row++)
        ttl->special_count -= field_get(block, row, FIELD_SPECIAL) > 0;
    if (left == 0) {
        block_drop(ttl, block);
    } else if (block->refs > 1 || 2 * left + ROWS_SPARE < block->capacity) {
        repack(ttl, block, from, to);
    } else {
        bool has_first = earliest_ms(block, from, to) == block->first_ms;
        rows_move(block, to, from);
        if (has_first)
            block_set_first(ttl, block, earliest_ms(block, 0, left));
    }
}

void jetstream_ttl_remove(struct jetstream_ttl *ttl, uint64_t seq)
{
    struct jetstream_ttl_block *block = block_of(ttl, seq);
    size_t row = block ? row_of(block, seq) : 0;
    if (block && is_at(block, row, seq))
        remove_rows(ttl, block, row, row + 1);
}

void jetstream_ttl_trim(struct jetstream_ttl *ttl, uint64_t seq)
{
    struct jetstream_ttl_block *block;
    while ((block = block_by_seq(tree_first(&ttl->by_seq))) && seq_at(block, 0) < seq)
        remove_rows(ttl, block, 0, row_of(block, seq));
}

void jetstream_ttl_clear(struct jetstream_ttl *ttl)
{
    jetstream_ttl_trim(ttl, UINT64_MAX);
    CHECK(ttl->count == 0 && ttl->special_count == 0);
}

/* --- reading ---------------------------------------------------------------------------------- */

enum jetstream_special jetstream_ttl_special(const struct jetstream_ttl *ttl, uint64_t seq)
{
    const struct jetstream_ttl_block *block = ttl->special_count > 0 ? block_of(ttl, seq) : NULL;
    size_t row = block ? row_of(block, seq) : 0;
    return block && is_at(block, row, seq) ? entry_at(block, row).special : JETSTREAM_SPECIAL_NONE;
}

int64_t jetstream_ttl_until_ms(const struct jetstream_ttl *ttl, uint64_t seq)
{
    const struct jetstream_ttl_block *block = block_of(ttl, seq);
    size_t row = block ? row_of(block, seq) : 0;
    return block && is_at(block, row, seq) ? time_at(block, row) : JETSTREAM_TTL_NO_END;
}

int64_t jetstream_ttl_first_ms(const struct jetstream_ttl *ttl)
{
    return ttl->count > 0 ? block_by_time(tree_first(&ttl->by_time))->first_ms
                          : JETSTREAM_TTL_NO_END;
}

uint64_t jetstream_ttl_first_seq(const struct jetstream_ttl *ttl)
{
    CHECK(ttl->count > 0);
    const struct jetstream_ttl_block *block = block_by_time(tree_first(&ttl->by_time));
    size_t row = 0;
    while (row < block->count && time_at(block, row) != block->first_ms)
        row++;
    CHECK(row < block->count);
    return seq_at(block, row);
}

bool jetstream_ttl_image_init(struct jetstream_ttl_image *image, struct jetstream_ttl *ttl,
                              uint64_t first_seq)
{
    struct jetstream_ttl_block *block = block_of(ttl, first_seq);
    *image = (struct jetstream_ttl_image){.first_seq = first_seq};
    if (block &&
        !(image->blocks = malloc(ttl->by_seq.count * sizeof(struct jetstream_ttl_block *))))
        return false;
    for (; block; block = block_by_seq(tree_next(&block->by_seq))) {
        block->refs++;
        image->blocks[image->count++] = block;
    }
    ttl->unsaved_seq = UINT64_MAX;
    return true;
}

void jetstream_ttl_image_deinit(struct jetstream_ttl_image *image)
{
    for (size_t i = 0; i < image->count; i++)
        block_unref(image->blocks[i]);
    free(image->blocks);
    *image = (struct jetstream_ttl_image){.count = 0};
}

size_t jetstream_ttl_image_read(struct jetstream_ttl_image *image,
                                struct jetstream_ttl_entry out[JETSTREAM_TTL_BLOCK_ROWS])
{
    CHECK(image->read_count < image->count);
    const struct jetstream_ttl_block *block = image->blocks[image->read_count++];
    return unpack(block, row_of(block, image->first_seq), block->count, out);
}
