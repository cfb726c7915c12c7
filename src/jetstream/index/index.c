// The index of a stream's live messages: updates and queries.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/index.h"

#include "jetstream/index/index_delta.h"
#include "jetstream/index/index_state.h"
#include "jetstream/index/memory.h"
#include "lib/base/shrinkable.h"
#include "lib/os/map.h"

/* Blocks with fewer rows are not worth repacking. */
#define ROWS_WORTH_PACKING 4
#define BLOCK_MESSAGES     SHRINKABLE("jetstream/index: rows", 1024U, 4)

static const struct jetstream_block *open_block(const struct jetstream_index *index)
{
    return index->blocks[index->block_end - 1].block;
}

static struct jetstream_cow_epoch *epoch_of(struct jetstream_index *index)
{
    return &index->subjects.slab.epoch;
}

static NOINLINE void take_block(struct jetstream_index *index, struct jetstream_index_block *at)
{
    at->block =
        jetstream_cow_mut(epoch_of(index), index->budget, at->epoch, at->block, at->block->size);
    at->epoch = epoch_of(index)->number;
}

struct jetstream_block *jetstream_index_mut(struct jetstream_index *index, size_t place)
{
    struct jetstream_index_block *at = &index->blocks[place];
    if (at->epoch != epoch_of(index)->number)
        take_block(index, at);
    return at->block;
}

/* Installs a new block in the current copy-on-write epoch. */
static void set_block(struct jetstream_index *index, size_t place, struct jetstream_block *block)
{
    epoch_of(index)->size += block->size;
    index->blocks[place] = (struct jetstream_index_block){
        .first_seq = block->first_seq, .block = block, .epoch = epoch_of(index)->number};
}

/* Frees a block without touching mapped memory. */
static void free_block(struct jetstream_index *index, size_t place)
{
    const struct jetstream_index_block *at = &index->blocks[place];
    if (!jetstream_cow_is_pinned(epoch_of(index), at->epoch, at->block))
        jetstream_block_free(index->budget, at->block);
}

static void start_block(struct jetstream_index *index, struct jetstream_block *block)
{
    block->rows = block->entries = block->low = 0;
    block->first_seq = index->next_seq;
    block->time_max_ms = INT64_MAX; /* while empty, so that block times ascend */
    block->version = ++index->versions;
    set_block(index, index->block_end - 1, block);
}

struct jetstream_index *jetstream_index_new(const struct jetstream_index_options *options)
{
    struct jetstream_index *index =
        jetstream_memory_resize(options->budget, NULL, 0, sizeof(*index));
    if (!index)
        return NULL;
    *index = (struct jetstream_index){
        .budget = options->budget,
        .next_seq = MAX(options->first_seq, 1),
        .block_messages = MIN(options->block_messages ? options->block_messages : BLOCK_MESSAGES,
                              JETSTREAM_BLOCK_MESSAGES),
        .is_time_ordered = true,
    };
    jetstream_subjects_init(&index->subjects, index->budget);
    struct jetstream_block *block =
        jetstream_block_open(index->budget, NULL, index->block_messages);
    index->blocks = jetstream_memory_resize(index->budget, NULL, 0, sizeof(*index->blocks));
    if (!block || !index->blocks) {
        jetstream_block_free(index->budget, block);
        jetstream_memory_resize(index->budget, index->blocks,
                                index->blocks ? sizeof(*index->blocks) : 0, 0);
        jetstream_memory_resize(index->budget, index, sizeof(*index), 0);
        return NULL;
    }
    index->block_end = index->block_capacity = 1;
    block->number = 1;
    start_block(index, block);
    return index;
}

void jetstream_index_release(struct jetstream_index *index)
{
    for (size_t i = index->block_start; i < index->block_end; i++)
        free_block(index, i);
    jetstream_memory_resize(index->budget, index->blocks,
                            index->block_capacity * sizeof(*index->blocks), 0);
    budget_overhead_set(&epoch_of(index)->written, 0);
    budget_overhead_set(&index->deltas_overhead, 0);
    jetstream_subjects_deinit(&index->subjects);
    text_deinit(&index->deltas);
    jetstream_memory_resize(index->budget, index, sizeof(*index), 0);
}

void jetstream_index_free(struct jetstream_index *index)
{
    if (!index)
        return;
    CHECK(index->filter_count == 0);
    struct jetstream_cow_epoch epoch = *epoch_of(index);
    jetstream_index_release(index);
    if (epoch.mapped)
        os_map_end(epoch.mapped, epoch.mapped_size);
}

uint32_t jetstream_index_size_memory(size_t subject_size, size_t header_size, size_t payload_size)
{
    size_t size = subject_size + header_size + payload_size + 16;
    return size > UINT32_MAX ? UINT32_MAX : (uint32_t)size;
}

uint32_t jetstream_index_size(size_t subject_size, size_t header_size, size_t payload_size)
{
    size_t size = 30 + subject_size + (header_size ? 4 + header_size : 0) + payload_size;
    return (uint32_t)MIN(size, UINT32_MAX);
}

/* --- Block lookup --- */

size_t jetstream_index_locate(const struct jetstream_index *index, uint64_t seq)
{
    const struct jetstream_index_block *blocks = index->blocks;
    size_t low = index->block_start;
    size_t high = index->block_end - 1;
    if (blocks[high].first_seq <= seq)
        return high;
    /* blocks[high] starts after seq. The first guess assumes full blocks. */
    if (seq > blocks[low].first_seq) {
        size_t guess = low + (size_t)MIN((seq - blocks[low].first_seq) / index->block_messages,
                                         high - low - 1);
        if (blocks[guess].first_seq <= seq)
            low = guess;
        else
            high = guess;
        if (low + 1 < high && blocks[low + 1].first_seq > seq)
            high = low + 1;
    }
    while (low + 1 < high) {
        size_t middle = (low + high) / 2;
        if (blocks[middle].first_seq <= seq)
            low = middle;
        else
            high = middle;
    }
    return low;
}

/* Block numbers are consecutive and wrap around; removed blocks leave gaps. */
size_t jetstream_index_numbered(const struct jetstream_index *index, uint32_t number)
{
    size_t low = index->block_start;
    uint32_t first = index->blocks[low].block->number;
    uint32_t distance = number - first;
    if (distance > open_block(index)->number - first)
        return SIZE_MAX;
    size_t high = MIN(low + distance, index->block_end - 1);
    if (index->blocks[high].block->number == number)
        return high;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (index->blocks[middle].block->number - first < distance)
            low = middle + 1;
        else
            high = middle;
    }
    return index->blocks[low].block->number == number ? low : SIZE_MAX;
}

size_t jetstream_index_entry(const struct jetstream_index *index,
                             const struct jetstream_block *block, uint32_t subject)
{
    if (block != open_block(index))
        return jetstream_block_find(block, subject);
    const struct jetstream_chain *chain = jetstream_subjects_at(&index->subjects, subject);
    bool is_there = chain->count && block->live && chain->last_seq >= block->first_seq;
    return is_there ? chain->open_entry : block->entries;
}

uint64_t jetstream_index_first(const struct jetstream_index *index, uint32_t subject)
{
    const struct jetstream_chain *chain = jetstream_subjects_at(&index->subjects, subject);
    if (chain->count == 1)
        return chain->last_seq;
    if (subject == index->known_subject)
        return index->known_first;
    size_t place = jetstream_index_numbered(index, chain->first_block);
    CHECK(place != SIZE_MAX);
    const struct jetstream_block *block = index->blocks[place].block;
    size_t entry = jetstream_index_entry(index, block, subject);
    return jetstream_block_seq(block, jetstream_block_get(block, JETSTREAM_BLOCK_FIRST, entry));
}

/* --- Add --- */

static bool reserve_place(struct jetstream_index *index)
{
    if (index->block_end < index->block_capacity)
        return true;
    size_t count = index->block_end - index->block_start;
    if (index->block_start > count / 2) {
        memmove(index->blocks, index->blocks + index->block_start, count * sizeof(*index->blocks));
        index->block_start = 0;
        index->block_end = count;
        return true;
    }
    size_t capacity = index->block_capacity * 2;
    struct jetstream_index_block *blocks = jetstream_memory_resize(
        index->budget, index->blocks, index->block_capacity * sizeof(*blocks),
        capacity * sizeof(*blocks));
    if (!blocks)
        return false;
    index->blocks = blocks;
    index->block_capacity = capacity;
    return true;
}

/* Packs the open block and reuses its memory for the next one. */
static bool seal(struct jetstream_index *index)
{
    if (!reserve_place(index))
        return false;
    struct jetstream_block *open = jetstream_index_mut(index, index->block_end - 1);
    struct jetstream_block *packed = jetstream_block_pack(index->budget, open, false);
    if (!packed)
        return false;
    packed->version = ++index->versions;
    set_block(index, index->block_end++ - 1, packed);
    open->number += open->number == UINT32_MAX ? 2 : 1; /* 0 means none */
    open->live = 0;
    open->bytes = 0;
    start_block(index, open);
    return true;
}

/* Rebuilds the open block to drop removed messages or to grow it. */
static bool renew_open(struct jetstream_index *index)
{
    size_t place = index->block_end - 1;
    struct jetstream_block *block =
        jetstream_block_open(index->budget, open_block(index), index->block_messages);
    if (!block)
        return false;
    free_block(index, place);
    block->version = ++index->versions;
    set_block(index, place, block);
    for (size_t i = 0; i < block->entries; i++) {
        uint32_t subject = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, i);
        jetstream_subjects_mut(&index->subjects, subject)->open_entry = (uint16_t)i;
    }
    return true;
}

/* Makes room for one more message in the open block. */
static bool reserve(struct jetstream_index *index, uint64_t seq)
{
    const struct jetstream_block *block = open_block(index);
    bool is_far = seq - block->first_seq > UINT32_MAX;
    if (block->rows < block->row_capacity && block->entries < block->entry_capacity && !is_far)
        return true;
    if (block->live == 0)
        start_block(index, jetstream_index_mut(index, index->block_end - 1));
    else if (is_far || block->live > index->block_messages / 2)
        return seal(index);
    else
        return renew_open(index);
    return true;
}

/* Adds an entry to the open block for a subject that has none there yet. */
static size_t add_entry(struct jetstream_index *index, struct jetstream_block *open,
                        uint32_t subject, size_t row)
{
    struct jetstream_chain *chain = jetstream_subjects_mut(&index->subjects, subject);
    DCHECK(jetstream_index_is_mutable(index, open, index->block_end - 1)); /* invariant 7 */
    size_t entry = open->entries++;
    uint32_t previous = 0;
    if (chain->count > 0) {
        size_t place = jetstream_index_locate(index, chain->last_seq);
        struct jetstream_block *block = jetstream_index_mut(index, place);
        size_t last = jetstream_block_row(block, chain->last_seq);
        jetstream_block_set(block, JETSTREAM_BLOCK_NEXT, jetstream_block_entry(block, last),
                            open->number);
        previous = block->number;
    } else {
        chain->first_block = open->number;
        index->subject_count++;
    }
    jetstream_block_set(open, JETSTREAM_BLOCK_SUBJECT, entry, subject);
    jetstream_block_set(open, JETSTREAM_BLOCK_NEXT, entry, 0);
    jetstream_block_set(open, JETSTREAM_BLOCK_PREVIOUS, entry, previous);
    jetstream_block_set(open, JETSTREAM_BLOCK_FIRST, entry, row);
    jetstream_block_set(open, JETSTREAM_BLOCK_COUNT, entry, 0);
    chain->open_entry = (uint16_t)entry;
    return entry;
}

enum err jetstream_index_add(struct jetstream_index *index, const struct jetstream_message *message)
{
    CHECK(message->seq >= index->next_seq);
    if (message->subject.size > JETSTREAM_INDEX_SUBJECT_SIZE_MAX)
        return ERR_TOO_LARGE;
    if (index->messages == UINT32_MAX || !reserve(index, message->seq))
        return ERR_NO_MEMORY;
    uint32_t subject = jetstream_subjects_add(&index->subjects, message->subject);
    if (!subject)
        return ERR_NO_MEMORY;
    struct jetstream_block *open = jetstream_index_mut(index, index->block_end - 1);
    if (open->rows == 0) {
        index->blocks[index->block_end - 1].first_seq = open->first_seq = message->seq;
        open->time_max_ms = message->time_ms;
    }
    size_t row = open->rows;
    size_t entry = jetstream_index_entry(index, open, subject);
    if (entry == open->entries)
        entry = add_entry(index, open, subject, row);
    uint64_t count = jetstream_block_get(open, JETSTREAM_BLOCK_COUNT, entry);
    jetstream_block_set(open, JETSTREAM_BLOCK_COUNT, entry, count + 1);
    jetstream_block_append(open, message->time_ms, message->seq, message->size, entry);
    struct jetstream_chain *chain = jetstream_subjects_mut(&index->subjects, subject);
    if (index->has_deltas)
        jetstream_index_delta_add(index, message, chain);
    if (chain->count == 1) {
        index->known_subject = subject;
        index->known_first = chain->last_seq;
    }
    chain->count++;
    chain->last_seq = message->seq;
    index->is_time_ordered =
        index->messages == 0 || (index->is_time_ordered && message->time_ms >= index->last_ms);
    index->messages++;
    index->bytes += message->size;
    index->added += message->size;
    index->next_seq = message->seq + 1;
    index->last_ms = message->time_ms;
    return ERR_OK;
}

void jetstream_index_skip_to(struct jetstream_index *index, uint64_t seq)
{
    if (seq <= index->next_seq)
        return;
    if (index->has_deltas)
        jetstream_index_delta_record(index, JETSTREAM_INDEX_DELTA_SKIP, seq);
    index->next_seq = seq;
}

/* --- Remove --- */

static void drop_block(struct jetstream_index *index, size_t place)
{
    free_block(index, place);
    if (place - index->block_start < index->block_end - place) {
        memmove(index->blocks + index->block_start + 1, index->blocks + index->block_start,
                (place - index->block_start) * sizeof(*index->blocks));
        index->block_start++;
    } else {
        memmove(index->blocks + place, index->blocks + place + 1,
                (index->block_end - place - 1) * sizeof(*index->blocks));
        index->block_end--;
    }
}

/* Returns the position of the previous block in a subject's chain, or SIZE_MAX if none. */
static size_t place_before(const struct jetstream_index *index, const struct jetstream_block *block,
                           size_t entry, uint32_t subject)
{
    uint32_t previous = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_PREVIOUS, entry);
    size_t place = previous ? jetstream_index_numbered(index, previous) : SIZE_MAX;
    if (place == SIZE_MAX)
        return SIZE_MAX;
    const struct jetstream_block *before = index->blocks[place].block;
    size_t found = jetstream_block_find(before, subject);
    bool is_there =
        found < before->entries && jetstream_block_get(before, JETSTREAM_BLOCK_COUNT, found);
    return is_there ? place : SIZE_MAX;
}

/* Unlinks a block from the chain of a subject that has no messages left in it. */
static void unchain(struct jetstream_index *index, const struct jetstream_block *block,
                    size_t entry, uint32_t subject)
{
    struct jetstream_chain *chain = jetstream_subjects_mut(&index->subjects, subject);
    uint32_t next = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_NEXT, entry);
    size_t place = place_before(index, block, entry, subject);
    struct jetstream_block *before = place == SIZE_MAX ? NULL : jetstream_index_mut(index, place);
    const struct jetstream_block *open = open_block(index);
    /* If this was the chain's first block, the next block's link to it is cleared only in the open
     * block, where that is cheap and lets the block pack smaller. */
    if (next && (before || next == open->number)) {
        struct jetstream_block *after =
            jetstream_index_mut(index, jetstream_index_numbered(index, next));
        jetstream_block_set(after, JETSTREAM_BLOCK_PREVIOUS,
                            jetstream_index_entry(index, after, subject),
                            before ? before->number : 0);
    }
    if (!before) {
        chain->first_block = next;
        return;
    }
    size_t last = jetstream_block_find(before, subject);
    jetstream_block_set(before, JETSTREAM_BLOCK_NEXT, last, next);
    if (!next)
        chain->last_seq =
            jetstream_block_seq(before, jetstream_block_last(before, last, before->rows));
}

/* Removes a message from its subject's chain, after its removal from the block. */
static void leave_chain(struct jetstream_index *index, struct jetstream_block *block, size_t row,
                        size_t entry)
{
    uint32_t subject = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, entry);
    struct jetstream_chain *chain = jetstream_subjects_mut(&index->subjects, subject);
    uint64_t left = jetstream_block_get(block, JETSTREAM_BLOCK_COUNT, entry) - 1;
    index->known_subject = 0;
    jetstream_block_set(block, JETSTREAM_BLOCK_COUNT, entry, left);
    if (left == 0) {
        unchain(index, block, entry, subject);
    } else {
        if (jetstream_block_get(block, JETSTREAM_BLOCK_FIRST, entry) == row)
            jetstream_block_set(block, JETSTREAM_BLOCK_FIRST, entry,
                                jetstream_block_next(block, entry, row));
        if (chain->last_seq == jetstream_block_seq(block, row))
            chain->last_seq = jetstream_block_seq(block, jetstream_block_last(block, entry, row));
    }
    if (--chain->count == 0)
        index->subject_count--;
    jetstream_index_log_add(index, jetstream_block_seq(block, row), subject);
}

/* After a removal, drops an empty block or repacks a sparse one. */
static void repack(struct jetstream_index *index, size_t place)
{
    const struct jetstream_block *block = index->blocks[place].block;
    if (place == index->block_end - 1) {
        if (block->live == 0)
            start_block(index, jetstream_index_mut(index, place));
        return;
    }
    if (block->live == 0) {
        drop_block(index, place);
        return;
    }
    if (block->live > block->rows / 2 || block->rows < ROWS_WORTH_PACKING)
        return;
    struct jetstream_block *packed = jetstream_block_pack(index->budget, block, true);
    if (!packed)
        return;
    packed->version = ++index->versions;
    uint64_t first_seq = index->blocks[place].first_seq;
    free_block(index, place);
    set_block(index, place, packed);
    index->blocks[place].first_seq = first_seq;
}

static bool find_row(const struct jetstream_index *index, uint64_t seq, size_t *out_place,
                     size_t *out_row)
{
    *out_place = jetstream_index_locate(index, seq);
    const struct jetstream_block *block = index->blocks[*out_place].block;
    *out_row = jetstream_block_row(block, seq);
    return *out_row < block->rows && jetstream_block_seq(block, *out_row) == seq &&
           jetstream_block_has(block, *out_row);
}

bool jetstream_index_remove(struct jetstream_index *index, uint64_t seq)
{
    size_t place = 0;
    size_t row = 0;
    if (!find_row(index, seq, &place, &row))
        return false;
    if (index->has_deltas)
        jetstream_index_delta_record(index, JETSTREAM_INDEX_DELTA_REMOVE, seq);
    struct jetstream_block *block = jetstream_index_mut(index, place);
    size_t entry = jetstream_block_entry(block, row);
    index->messages--;
    index->bytes -= jetstream_block_size(block, row);
    jetstream_block_remove(block, row);
    leave_chain(index, block, row, entry);
    DCHECK(jetstream_index_is_mutable(index, block, place)); /* invariant 7 */
    repack(index, place);
    return true;
}

/* Removes the first block with all its messages. */
static void trim_block(struct jetstream_index *index)
{
    const struct jetstream_block *block = index->blocks[index->block_start].block;
    for (size_t i = block->low; i < block->rows && index->filter_count > 0; i++)
        if (jetstream_block_has(block, i)) /* filters update their counts from the log */
            jetstream_index_log_add(index, jetstream_block_seq(block, i),
                                    (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT,
                                                                  jetstream_block_entry(block, i)));
    for (size_t i = 0; i < block->entries; i++) {
        uint32_t count = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_COUNT, i);
        if (count == 0)
            continue;
        uint32_t subject = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, i);
        struct jetstream_chain *chain = jetstream_subjects_mut(&index->subjects, subject);
        chain->first_block = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_NEXT, i);
        chain->count -= count;
        if (chain->count == 0) {
            index->subject_count--;
            jetstream_index_log_add(index, 0, subject);
        }
    }
    index->known_subject = 0;
    index->messages -= block->live;
    index->bytes -= block->bytes;
    drop_block(index, index->block_start);
}

/* Removes all messages at once. */
static void clear(struct jetstream_index *index)
{
    jetstream_index_log_clear(index);
    jetstream_subjects_deinit(&index->subjects);
    while (index->block_end - index->block_start > 1)
        free_block(index, index->block_start++);
    index->blocks[0] = index->blocks[index->block_start];
    struct jetstream_index_block *blocks = jetstream_memory_resize(
        index->budget, index->blocks, index->block_capacity * sizeof(*blocks), sizeof(*blocks));
    index->block_capacity = blocks ? 1 : index->block_capacity;
    index->blocks = blocks ? blocks : index->blocks;
    index->block_start = 0;
    index->block_end = 1;
    struct jetstream_block *open = jetstream_index_mut(index, 0);
    open->live = 0;
    open->bytes = 0;
    index->messages = index->bytes = index->subject_count = 0;
    index->known_subject = 0;
    start_block(index, open);
}

uint64_t jetstream_index_part(const struct jetstream_index *index, size_t blocks)
{
    size_t place = index->block_start + blocks;
    return place < index->block_end ? index->blocks[place].first_seq : index->next_seq;
}

uint64_t jetstream_index_trim(struct jetstream_index *index, uint64_t seq)
{
    uint64_t before = index->messages;
    if (index->has_deltas)
        jetstream_index_delta_record(index, JETSTREAM_INDEX_DELTA_TRIM, seq);
    bool has_deltas = index->has_deltas;
    index->has_deltas = false; /* the trim record covers all removals */
    if (seq >= index->next_seq && before > 0)
        clear(index);
    while (index->messages > 0) {
        const struct jetstream_index_block *first = &index->blocks[index->block_start];
        const struct jetstream_block *block = first->block;
        bool is_whole = block != open_block(index) && first[1].first_seq <= seq;
        if (is_whole) {
            trim_block(index);
            continue;
        }
        uint64_t first_seq = jetstream_block_seq(block, block->low);
        if (first_seq >= seq)
            break;
        (void)jetstream_index_remove(index, first_seq);
    }
    jetstream_index_skip_to(index, seq);
    index->has_deltas = has_deltas;
    return before - index->messages;
}

/* --- Queries --- */

bool jetstream_index_get(const struct jetstream_index *index, uint64_t seq,
                         struct jetstream_message *out)
{
    size_t place = 0;
    size_t row = 0;
    if (!find_row(index, seq, &place, &row))
        return false;
    const struct jetstream_block *block = index->blocks[place].block;
    uint32_t subject = (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT,
                                                     jetstream_block_entry(block, row));
    *out = (struct jetstream_message){
        .seq = seq,
        .time_ms = jetstream_block_time(block, row),
        .size = jetstream_block_size(block, row),
        .subject = jetstream_subjects_name(&index->subjects,
                                           jetstream_subjects_at(&index->subjects, subject)),
    };
    return true;
}

uint64_t jetstream_index_next(const struct jetstream_index *index, uint64_t seq)
{
    for (size_t i = jetstream_index_locate(index, seq); i < index->block_end; i++) {
        const struct jetstream_block *block = index->blocks[i].block;
        size_t row = MAX(jetstream_block_row(block, seq), block->low);
        while (row < block->rows && !jetstream_block_has(block, row))
            row++;
        if (row < block->rows)
            return jetstream_block_seq(block, row);
    }
    return 0;
}

uint64_t jetstream_index_last(const struct jetstream_index *index, uint64_t seq)
{
    for (size_t i = jetstream_index_locate(index, seq) + 1; i-- > index->block_start;) {
        const struct jetstream_block *block = index->blocks[i].block;
        size_t row = seq == UINT64_MAX ? block->rows : jetstream_block_row(block, seq + 1);
        while (row > block->low)
            if (jetstream_block_has(block, --row))
                return jetstream_block_seq(block, row);
    }
    return 0;
}

void jetstream_index_state(const struct jetstream_index *index, struct jetstream_index_state *out)
{
    const struct jetstream_block *first = index->blocks[index->block_start].block;
    *out = (struct jetstream_index_state){
        .messages = index->messages,
        .bytes = index->bytes,
        .first_seq = first->live ? jetstream_block_seq(first, first->low) : index->next_seq,
        .last_seq = index->next_seq - 1,
        .first_ms = first->live ? jetstream_block_time(first, first->low) : 0,
        .last_ms = index->last_ms,
        .subject_count = index->subject_count,
    };
    out->deleted = index->next_seq - out->first_seq - out->messages;
}

uint64_t jetstream_index_deleted(const struct jetstream_index *index, uint64_t from)
{
    struct jetstream_index_state state;
    jetstream_index_state(index, &state);
    uint64_t seq = MAX(from, state.first_seq);
    for (size_t i = jetstream_index_locate(index, seq); i < index->block_end; i++) {
        const struct jetstream_block *block = index->blocks[i].block;
        size_t row = jetstream_block_row(block, seq);
        if (block->live == block->rows && block->fields[JETSTREAM_BLOCK_SEQ].bits == 0 &&
            row < block->rows && jetstream_block_seq(block, row) == seq) {
            seq += block->rows - row;
            continue;
        }
        for (; row < block->rows; row++, seq++)
            if (jetstream_block_seq(block, row) != seq || !jetstream_block_has(block, row))
                return seq;
    }
    return seq < index->next_seq ? seq : 0;
}

uint64_t jetstream_index_at_time(const struct jetstream_index *index, int64_t time_ms)
{
    size_t low = index->block_start;
    size_t high = index->is_time_ordered ? index->block_end : low;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (index->blocks[middle].block->time_max_ms < time_ms)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < index->block_end; low++) {
        const struct jetstream_block *block = index->blocks[low].block;
        if (block->time_max_ms < time_ms)
            continue;
        for (size_t row = block->low; row < block->rows; row++)
            if (jetstream_block_time(block, row) >= time_ms && jetstream_block_has(block, row))
                return jetstream_block_seq(block, row);
    }
    return 0;
}

static void describe(const struct jetstream_index *index, uint32_t subject,
                     struct jetstream_subject *out)
{
    const struct jetstream_chain *chain = jetstream_subjects_at(&index->subjects, subject);
    *out = (struct jetstream_subject){.name = jetstream_subjects_name(&index->subjects, chain),
                                      .count = chain->count,
                                      .first_seq = jetstream_index_first(index, subject),
                                      .last_seq = chain->last_seq};
}

bool jetstream_index_subject(const struct jetstream_index *index, struct slice name,
                             struct jetstream_subject *out)
{
    uint32_t subject = jetstream_subjects_find(&index->subjects, name);
    if (!subject || jetstream_subjects_at(&index->subjects, subject)->count == 0)
        return false;
    describe(index, subject, out);
    return true;
}

bool jetstream_index_subject_after(const struct jetstream_index *index, struct slice filter,
                                   struct slice after, struct jetstream_subject *out)
{
    uint32_t subject = jetstream_subjects_after(&index->subjects, filter, after);
    while (subject) {
        const struct jetstream_chain *chain = jetstream_subjects_at(&index->subjects, subject);
        if (chain->count > 0) {
            describe(index, subject, out);
            return true;
        }
        subject = jetstream_subjects_after(&index->subjects, filter,
                                           jetstream_subjects_name(&index->subjects, chain));
    }
    return false;
}
