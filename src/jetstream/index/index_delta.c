// Records and replays the changes of an index.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/index_delta.h"

#define NAMED           ((uint32_t)JETSTREAM_INDEX_DELTA_NAMED)
#define DELTAS_SIZE_MAX ((size_t)64 << 20) /* bytes; more are not worth the memory */

struct delta {
    uint32_t what;
    uint32_t a;
    uint32_t b;
};
struct named {
    struct delta delta;
    uint32_t seq[2];
    uint32_t time_ms[2];
};
_Static_assert(sizeof(struct delta) == 12 && sizeof(struct named) == 28, "layout of the file");

/* --- recording -------------------------------------------------------------------------------- */

void jetstream_index_delta_start(struct jetstream_index *index)
{
    text_deinit(&index->deltas);
    index->deltas_overhead.budget = index->budget;
    budget_overhead_set(&index->deltas_overhead, 0);
    index->has_deltas = true;
}

bool jetstream_index_delta_take(struct jetstream_index *index, struct text *out)
{
    bool is_whole = index->has_deltas && !index->deltas.failed;
    if (!is_whole)
        return false;
    if (out->size > 0) {
        text_add(out, slice_make(index->deltas.data, index->deltas.size));
    } else {
        struct text taken = index->deltas;
        index->deltas = *out;
        *out = taken;
    }
    jetstream_index_delta_start(index);
    return !out->failed;
}

static void add(struct jetstream_index *index, const void *delta, size_t size)
{
    if (index->deltas.size < DELTAS_SIZE_MAX) {
        text_add(&index->deltas, slice_make(delta, size));
    } else {
        text_deinit(&index->deltas);
        index->has_deltas = false;
    }
    budget_overhead_round(&index->deltas_overhead, index->deltas.size);
}

void jetstream_index_delta_add(struct jetstream_index *index,
                               const struct jetstream_message *message,
                               const struct jetstream_chain *chain)
{
    uint64_t distance = chain->count > 0 ? message->seq - chain->last_seq : NAMED;
    int64_t later_ms = message->time_ms - index->last_ms;
    if (distance < NAMED && message->seq == index->next_seq && later_ms == (int32_t)later_ms) {
        struct delta delta = {(uint32_t)distance, message->size, (uint32_t)later_ms};
        add(index, &delta, sizeof(delta));
        return;
    }
    struct named named = {.delta = {NAMED, message->size, (uint32_t)message->subject.size}};
    memcpy(named.seq, &message->seq, sizeof(named.seq));
    memcpy(named.time_ms, &message->time_ms, sizeof(named.time_ms));
    add(index, &named, sizeof(named));
    if (message->subject.size > 0 && index->has_deltas)
        add(index, message->subject.data, message->subject.size);
}

void jetstream_index_delta_record(struct jetstream_index *index,
                                  enum jetstream_index_delta_kind what, uint64_t seq)
{
    struct delta delta = {(uint32_t)what, (uint32_t)seq, (uint32_t)(seq >> 32)};
    add(index, &delta, sizeof(delta));
}

/* --- replay ----------------------------------------------------------------------------------- */

/* Returns the subject of a live message, or 0 if the message does not exist. */
static uint32_t subject_at(const struct jetstream_index *index, uint64_t seq)
{
    const struct jetstream_block *block = index->blocks[jetstream_index_locate(index, seq)].block;
    size_t row = jetstream_block_row(block, seq);
    if (row >= block->rows || jetstream_block_seq(block, row) != seq ||
        !jetstream_block_has(block, row))
        return 0;
    return (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT,
                                         jetstream_block_entry(block, row));
}

static enum err add_next(struct jetstream_index *index, const struct delta *delta)
{
    uint32_t subject =
        delta->what < index->next_seq ? subject_at(index, index->next_seq - delta->what) : 0;
    if (!subject)
        return ERR_CORRUPT;
    struct jetstream_message message = {
        .seq = index->next_seq,
        .time_ms = index->last_ms + (int32_t)delta->b,
        .size = delta->a,
        .subject = jetstream_subjects_name(&index->subjects,
                                           jetstream_subjects_at(&index->subjects, subject)),
    };
    index->subjects.recent = subject; /* avoids the subject lookup */
    return jetstream_index_add(index, &message);
}

static enum err add_named(struct jetstream_index *index, struct slice *deltas)
{
    struct named named;
    struct jetstream_message message;
    if (deltas->size < sizeof(named))
        return ERR_CORRUPT;
    memcpy(&named, deltas->data, sizeof(named));
    *deltas = slice_make(deltas->data + sizeof(named), deltas->size - sizeof(named));
    memcpy(&message.seq, named.seq, sizeof(message.seq));
    memcpy(&message.time_ms, named.time_ms, sizeof(message.time_ms));
    message.size = named.delta.a;
    message.subject = slice_make(deltas->data, named.delta.b);
    if (named.delta.b > deltas->size || message.seq < index->next_seq)
        return ERR_CORRUPT;
    *deltas = slice_make(deltas->data + named.delta.b, deltas->size - named.delta.b);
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

static void prefetch_field(const struct jetstream_block *block, enum jetstream_block_field field,
                           size_t row)
{
    const struct jetstream_block_place *place = &block->fields[field];
    __builtin_prefetch(block->data + (place->start + row * place->stride) / 8);
}

/* Finds the messages that the next deltas refer to, skipping any not yet in the index. */
static void find_ahead(const struct jetstream_index *index, struct slice deltas, struct ahead *out)
{
    struct delta delta;
    uint64_t seq = index->next_seq;
    out->count = 0;
    for (size_t i = 0; i < AHEAD && deltas.size >= sizeof(delta); i++) {
        memcpy(&delta, deltas.data, sizeof(delta));
        size_t size = delta.what == NAMED ? sizeof(struct named) + delta.b : sizeof(delta);
        deltas =
            slice_make(deltas.data + MIN(size, deltas.size), deltas.size - MIN(size, deltas.size));
        if (delta.what < seq && seq - delta.what < index->next_seq)
            out->seqs[out->count++] = seq - delta.what;
        seq += delta.what <= NAMED;
    }
}

static void look_ahead(const struct jetstream_index *index, struct slice deltas)
{
    struct ahead ahead;
    find_ahead(index, deltas, &ahead);
    for (size_t i = 0; i < ahead.count; i++) {
        const struct jetstream_block *block =
            index->blocks[jetstream_index_locate(index, ahead.seqs[i])].block;
        ahead.blocks[i] = block;
        __builtin_prefetch(block);
        __builtin_prefetch((const uint8_t *)block + 64);
        __builtin_prefetch((const uint8_t *)block + 128);
    }
    for (size_t i = 0; i < ahead.count; i++) {
        ahead.entries[i] = jetstream_block_row(ahead.blocks[i], ahead.seqs[i]);
        prefetch_field(ahead.blocks[i], JETSTREAM_BLOCK_ENTRY, ahead.entries[i]);
    }
    for (size_t i = 0; i < ahead.count; i++) {
        const struct jetstream_block *block = ahead.blocks[i];
        ahead.entries[i] =
            ahead.entries[i] < block->rows ? jetstream_block_entry(block, ahead.entries[i]) : 0;
        prefetch_field(block, JETSTREAM_BLOCK_SUBJECT, MIN(ahead.entries[i], block->entries));
    }
    for (size_t i = 0; i < ahead.count; i++) {
        const struct jetstream_block *block = ahead.blocks[i];
        if (ahead.entries[i] < block->entries)
            __builtin_prefetch(jetstream_slab_at(
                &index->subjects.slab,
                (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, ahead.entries[i])));
    }
}

enum err jetstream_index_delta_apply(struct jetstream_index *index, struct slice deltas)
{
    enum err err = ERR_OK;
    for (size_t i = 0; deltas.size > 0 && !err; i++) {
        struct delta delta;
        if (deltas.size < sizeof(delta))
            return ERR_CORRUPT;
        if (i % AHEAD == 0)
            look_ahead(index, deltas);
        memcpy(&delta, deltas.data, sizeof(delta));
        if (delta.what == NAMED) {
            err = add_named(index, &deltas);
            continue;
        }
        uint64_t seq = delta.a | (uint64_t)delta.b << 32;
        if (delta.what < NAMED)
            err = add_next(index, &delta);
        else if (delta.what == JETSTREAM_INDEX_DELTA_REMOVE)
            err = jetstream_index_remove(index, seq) ? ERR_OK : ERR_CORRUPT;
        else if (delta.what == JETSTREAM_INDEX_DELTA_TRIM)
            (void)jetstream_index_trim(index, seq);
        else if (delta.what == JETSTREAM_INDEX_DELTA_SKIP)
            jetstream_index_skip_to(index, seq);
        else
            err = ERR_CORRUPT;
        deltas = slice_make(deltas.data + sizeof(delta), deltas.size - sizeof(delta));
    }
    return err;
}
