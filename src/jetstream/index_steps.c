// Records and replays the changes of an index.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index_steps.h"

#define NAMED             ((uint32_t)JETSTREAM_INDEX_STEP_NAMED)
#define SIZE_MAX_OF_STEPS ((size_t)64 << 20) /* bytes; more are not worth the memory */

struct step {
    uint32_t what;
    uint32_t a;
    uint32_t b;
};
struct named {
    struct step step;
    uint32_t seq[2];
    uint32_t time_ms[2];
};
_Static_assert(sizeof(struct step) == 12 && sizeof(struct named) == 28, "layout of the file");

/* --- recording -------------------------------------------------------------------------------- */

void jetstream_index_steps_start(struct jetstream_index *index)
{
    text_deinit(&index->steps);
    index->steps_overhead.budget = index->budget;
    budget_overhead_set(&index->steps_overhead, 0);
    index->has_steps = true;
}

bool jetstream_index_steps_take(struct jetstream_index *index, struct text *out)
{
    bool is_whole = index->has_steps && !index->steps.failed;
    if (!is_whole)
        return false;
    if (out->size > 0) {
        text_add(out, slice_make(index->steps.data, index->steps.size));
    } else {
        struct text taken = index->steps;
        index->steps = *out;
        *out = taken;
    }
    jetstream_index_steps_start(index);
    return !out->failed;
}

static void add(struct jetstream_index *index, const void *step, size_t size)
{
    if (index->steps.size < SIZE_MAX_OF_STEPS) {
        text_add(&index->steps, slice_make(step, size));
    } else {
        text_deinit(&index->steps);
        index->has_steps = false;
    }
    budget_overhead_round(&index->steps_overhead, index->steps.size);
}

void jetstream_index_steps_add(struct jetstream_index *index,
                               const struct jetstream_message *message,
                               const struct jetstream_chain *chain)
{
    uint64_t distance = chain->count > 0 ? message->seq - chain->last_seq : NAMED;
    int64_t later_ms = message->time_ms - index->last_ms;
    if (distance < NAMED && message->seq == index->next_seq && later_ms == (int32_t)later_ms) {
        struct step step = {(uint32_t)distance, message->size, (uint32_t)later_ms};
        add(index, &step, sizeof(step));
        return;
    }
    struct named named = {.step = {NAMED, message->size, (uint32_t)message->subject.size}};
    memcpy(named.seq, &message->seq, sizeof(named.seq));
    memcpy(named.time_ms, &message->time_ms, sizeof(named.time_ms));
    add(index, &named, sizeof(named));
    if (message->subject.size > 0 && index->has_steps)
        add(index, message->subject.data, message->subject.size);
}

void jetstream_index_steps_again(struct jetstream_index *index, uint32_t size)
{
    struct step step = {1, size, 0};
    add(index, &step, sizeof(step));
}

void jetstream_index_steps_note(struct jetstream_index *index, enum jetstream_index_step what,
                                uint64_t seq)
{
    struct step step = {(uint32_t)what, (uint32_t)seq, (uint32_t)(seq >> 32)};
    add(index, &step, sizeof(step));
}

/* --- replay ----------------------------------------------------------------------------------- */

/* Returns the subject of a live message, or 0 if the message does not exist. */
static uint32_t subject_at(const struct jetstream_index *index, uint64_t seq)
{
    const struct jetstream_block *block = index->blocks[jetstream_index_place(index, seq)].block;
    size_t row = jetstream_block_row(block, seq);
    if (row >= block->rows || jetstream_block_seq(block, row) != seq ||
        !jetstream_block_has(block, row))
        return 0;
    return (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT,
                                         jetstream_block_entry(block, row));
}

static enum err add_next(struct jetstream_index *index, const struct step *step)
{
    uint32_t subject =
        step->what < index->next_seq ? subject_at(index, index->next_seq - step->what) : 0;
    if (!subject)
        return ERR_CORRUPT;
    struct jetstream_message message = {
        .seq = index->next_seq,
        .time_ms = index->last_ms + (int32_t)step->b,
        .size = step->a,
        .subject = jetstream_subjects_name(&index->subjects,
                                           jetstream_subjects_at(&index->subjects, subject)),
    };
    index->subjects.recent = subject; /* avoids the subject lookup */
    return jetstream_index_add(index, &message);
}

static enum err add_named(struct jetstream_index *index, struct slice *steps)
{
    struct named named;
    struct jetstream_message message;
    if (steps->size < sizeof(named))
        return ERR_CORRUPT;
    memcpy(&named, steps->data, sizeof(named));
    *steps = slice_make(steps->data + sizeof(named), steps->size - sizeof(named));
    memcpy(&message.seq, named.seq, sizeof(message.seq));
    memcpy(&message.time_ms, named.time_ms, sizeof(message.time_ms));
    message.size = named.step.a;
    message.subject = slice_make(steps->data, named.step.b);
    if (named.step.b > steps->size || message.seq < index->next_seq)
        return ERR_CORRUPT;
    *steps = slice_make(steps->data + named.step.b, steps->size - named.step.b);
    return jetstream_index_add(index, &message);
}

/* Replaying one delta follows a chain of dependent cache misses. Prefetching for this many deltas
 * at once overlaps the misses. */
#define AHEAD 64

struct ahead {
    size_t count;
    uint64_t seqs[AHEAD]; /* the previous message on each delta's subject */
    size_t entries[AHEAD];
    const struct jetstream_block *blocks[AHEAD];
};

static void ask_for(const struct jetstream_block *block, enum jetstream_block_field field,
                    size_t row)
{
    const struct jetstream_block_place *place = &block->fields[field];
    __builtin_prefetch(block->data + (place->start + row * place->stride) / 8);
}

/* Finds the messages that the next deltas refer to, skipping any not yet in the index. */
static void find_ahead(const struct jetstream_index *index, struct slice steps, struct ahead *out)
{
    struct step step;
    uint64_t seq = index->next_seq;
    out->count = 0;
    for (size_t i = 0; i < AHEAD && steps.size >= sizeof(step); i++) {
        memcpy(&step, steps.data, sizeof(step));
        size_t size = step.what == NAMED ? sizeof(struct named) + step.b : sizeof(step);
        steps = slice_make(steps.data + MIN(size, steps.size), steps.size - MIN(size, steps.size));
        if (step.what < seq && seq - step.what < index->next_seq)
            out->seqs[out->count++] = seq - step.what;
        seq += step.what <= NAMED;
    }
}

static void look_ahead(const struct jetstream_index *index, struct slice steps)
{
    struct ahead ahead;
    find_ahead(index, steps, &ahead);
    for (size_t i = 0; i < ahead.count; i++) {
        const struct jetstream_block *block =
            index->blocks[jetstream_index_place(index, ahead.seqs[i])].block;
        ahead.blocks[i] = block;
        __builtin_prefetch(block);
        __builtin_prefetch((const uint8_t *)block + 64);
        __builtin_prefetch((const uint8_t *)block + 128);
    }
    for (size_t i = 0; i < ahead.count; i++) {
        ahead.entries[i] = jetstream_block_row(ahead.blocks[i], ahead.seqs[i]);
        ask_for(ahead.blocks[i], JETSTREAM_BLOCK_ENTRY, ahead.entries[i]);
    }
    for (size_t i = 0; i < ahead.count; i++) {
        const struct jetstream_block *block = ahead.blocks[i];
        ahead.entries[i] =
            ahead.entries[i] < block->rows ? jetstream_block_entry(block, ahead.entries[i]) : 0;
        ask_for(block, JETSTREAM_BLOCK_SUBJECT, MIN(ahead.entries[i], block->entries));
    }
    for (size_t i = 0; i < ahead.count; i++) {
        const struct jetstream_block *block = ahead.blocks[i];
        if (ahead.entries[i] < block->entries)
            __builtin_prefetch(jetstream_cells_at(
                &index->subjects.cells,
                (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, ahead.entries[i])));
    }
}

enum err jetstream_index_steps_apply(struct jetstream_index *index, struct slice steps)
{
    enum err err = ERR_OK;
    for (size_t i = 0; steps.size > 0 && !err; i++) {
        struct step step;
        if (steps.size < sizeof(step))
            return ERR_CORRUPT;
        if (i % AHEAD == 0)
            look_ahead(index, steps);
        memcpy(&step, steps.data, sizeof(step));
        if (step.what == NAMED) {
            err = add_named(index, &steps);
            continue;
        }
        uint64_t seq = step.a | (uint64_t)step.b << 32;
        if (step.what < NAMED)
            err = add_next(index, &step);
        else if (step.what == JETSTREAM_INDEX_STEP_REMOVE)
            err = jetstream_index_remove(index, seq) ? ERR_OK : ERR_CORRUPT;
        else if (step.what == JETSTREAM_INDEX_STEP_TRIM)
            (void)jetstream_index_trim(index, seq);
        else if (step.what == JETSTREAM_INDEX_STEP_SKIP)
            jetstream_index_skip_to(index, seq);
        else
            err = ERR_CORRUPT;
        steps = slice_make(steps.data + sizeof(step), steps.size - sizeof(step));
    }
    return err;
}
