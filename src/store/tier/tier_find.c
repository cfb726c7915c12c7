// Finds records by time in the bucket: names select the object, and its index the block.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/record/codec.h"
#include "store/tier/state.h"

#define RECORDS_SIZE_MAX (256u << 20) /* of one decompressed batch */

struct search {
    const struct tier_scope *scope;
    struct tier_find *find;
    int64_t min_ms; /* a search for the greatest timestamp raises it with each record it finds */
    struct text index, block;
};

static bool is_over(const struct search *search)
{
    return search->find->offset >= 0 && !search->find->want_max;
}

static void found(struct search *search, const struct batch_header *header, int64_t offset,
                  int64_t ms)
{
    search->find->offset = offset;
    search->find->found_ms = ms;
    search->find->epoch = header->leader_epoch;
    search->min_ms = ms + (ms < INT64_MAX);
}

static enum err batch_search(struct search *search, const struct tier_piece *piece,
                             struct slice batch, const struct batch_header *header)
{
    struct codec_output scratch;
    struct slice records;
    struct record record;
    if (header->max_timestamp_ms < search->min_ms || batch_last_offset(header) < piece->first ||
        header->base_offset >= piece->next)
        return ERR_OK;
    if (search->find->is_rough) {
        found(search, header, MAX(header->base_offset, piece->first), header->max_timestamp_ms);
        return ERR_OK;
    }
    codec_output_init(&scratch, RECORDS_SIZE_MAX);
    enum err err = codec_batch_records(batch, &scratch, &records);
    while (!err && !is_over(search) && record_next(&records, &record) == ERR_OK) {
        int64_t offset = header->base_offset + record.offset_delta;
        int64_t ms = header->attributes & BATCH_LOG_APPEND_TIME
                         ? header->max_timestamp_ms
                         : header->base_timestamp_ms + record.timestamp_delta_ms;
        if (offset >= piece->first && offset < piece->next && ms >= search->min_ms)
            found(search, header, offset, ms);
    }
    codec_output_deinit(&scratch);
    return err == ERR_NO_MEMORY ? err : ERR_OK; /* as on the disk, other batches are skipped */
}

static bool is_lost(const struct search *search, enum err err, int64_t first, int64_t next)
{
    return err == ERR_CORRUPT && tier_walk_loss_end(search->scope, first) >= next;
}

static enum err block_search(struct search *search, const struct tier_piece *piece,
                             const struct tier_block *block)
{
    struct batch_header header;
    if (block->max_ms < search->min_ms || block->end <= piece->first || block->base >= piece->next)
        return ERR_OK;
    enum err err = tier_walk_block(search->scope, &piece->object, block, &search->block);
    if (is_lost(search, err, MAX(block->base, piece->first), MIN(block->end, piece->next)))
        return ERR_OK;
    struct slice rest = text_slice(&search->block);
    while (!err && !is_over(search) && batch_header_read(rest, &header) == ERR_OK) {
        err = batch_search(search, piece, slice_make(rest.data, header.size), &header);
        rest = slice_make(rest.data + header.size, rest.size - header.size);
    }
    return err;
}

static enum err piece_search(void *arg, const struct tier_piece *piece)
{
    struct search *search = arg;
    struct tier_index index;
    search->find->seen_ms = MAX(search->find->seen_ms, piece->object.max_ms);
    if (piece->object.max_ms < search->min_ms || piece->object.data_size == 0)
        return ERR_OK;
    enum err err = tier_walk_index(search->scope, &piece->object, &search->index, &index);
    if (is_lost(search, err, piece->first, piece->next))
        return ERR_OK;
    for (uint32_t i = 0; !err && search->find->want_max && i < index.block_count; i++) {
        struct tier_block block = tier_object_block_at(&index, i);
        if (block.base >= piece->first && block.end <= piece->next &&
            tier_walk_loss_end(search->scope, block.base) == block.base)
            search->min_ms = MAX(search->min_ms, block.max_ms);
    }
    for (uint32_t i = 0; !err && !is_over(search) && i < index.block_count; i++) {
        struct tier_block block = tier_object_block_at(&index, i);
        err = block_search(search, piece, &block);
    }
    return !err && is_over(search) ? TIER_WALK_STOP : err;
}

/* The timestamp in a name counts only if the whole object belongs to the log, and can be read. */
static enum err piece_bound(void *arg, const struct tier_piece *piece)
{
    struct search *search = arg;
    if (piece->first == piece->object.base && piece->next == piece->object.end &&
        search->scope->losses.size == 0)
        search->min_ms = MAX(search->min_ms, piece->object.max_ms);
    return ERR_OK;
}

enum err tier_find(const struct tier_scope *scope, struct tier_find *find)
{
    struct search search = {scope, find, find->want_max ? 0 : find->timestamp_ms, {0}, {0}};
    struct tier_walk walk = {.scope = scope,
                             .cursor = MAX(scope->first, find->offset_min),
                             .to = scope->start,
                             .each = piece_search,
                             .arg = &search,
                             .passes_losses = true};
    struct tier_walk bound = walk;
    bound.each = piece_bound;
    find->offset = find->seen_ms = -1;
    enum err err = find->want_max ? tier_walk(&bound) : ERR_OK;
    if (!err)
        err = tier_walk(&walk);
    if (!err && !is_over(&search) && walk.cursor < walk.to)
        err = tier_walk_gap(&walk);
    text_deinit(&search.index);
    text_deinit(&search.block);
    return err;
}

/* --- on the log's core ------------------------------------------------------------------------ */

void tier_find_note(struct tier_log *state, int64_t start)
{
    const struct store_log *log = state->log;
    if (log->tier.depth == 0)
        state->newest.ms = -1;
    else if (state->newest.end < log->start)
        return;
    for (uint32_t i = 0; i < log->segments.count && log->segments.items[i]->base < start; i++) {
        const struct segment *segment = log->segments.items[i];
        if (segment->index_from != 0 || segment->unverified_to > 0)
            return;
        state->newest.ms = MAX(state->newest.ms, segment->index.timestamp_max_ms);
    }
    state->newest.end = start;
}

struct local_search {
    struct store_lookup lookup;
    struct store_lookup *outer;
    struct tier_find remote;
};

static void answer(struct store_lookup *lookup, const struct tier_find *find, enum err result)
{
    lookup->result = result;
    lookup->offset = find->offset;
    lookup->found_timestamp_ms = find->found_ms;
    lookup->leader_epoch = find->epoch;
    lookup->done(lookup);
}

void tier_find_fail(struct store_lookup *lookup, enum err err)
{
    lookup->result = err == ERR_CORRUPT ? ERR_IO : err; /* ERR_CORRUPT comes with a result */
    lookup->offset = lookup->found_timestamp_ms = -1;
    lookup->done(lookup);
}

static void local_done(struct store_lookup *lookup)
{
    struct local_search *local = CONTAINER_OF(lookup, struct local_search, lookup);
    if (lookup->result && lookup->result != ERR_CORRUPT)
        tier_find_fail(local->outer, lookup->result);
    else if (lookup->offset < 0 || lookup->found_timestamp_ms <= local->remote.found_ms)
        answer(local->outer, &local->remote, lookup->result);
    else
        answer(local->outer,
               &(struct tier_find){.offset = lookup->offset,
                                   .found_ms = lookup->found_timestamp_ms,
                                   .epoch = lookup->leader_epoch},
               lookup->result);
    free(local);
}

void tier_find_finish(struct store_log *log, struct store_lookup *lookup,
                      const struct tier_find *find)
{
    if (find->offset < 0) {
        log_find_local(log, lookup, find->want_max);
        return;
    }
    if (!find->want_max) {
        answer(lookup, find, ERR_OK);
        return;
    }
    struct local_search *local = malloc(sizeof(*local));
    if (!local) {
        tier_find_fail(lookup, ERR_NO_MEMORY);
        return;
    }
    *local = (struct local_search){*lookup, lookup, *find};
    local->lookup.done = local_done;
    log_find_local(log, &local->lookup, true);
}
