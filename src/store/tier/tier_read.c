// Serves reads below the local start from a cache, which jobs fill.
// SPDX-License-Identifier: Apache-2.0
//
// A read needs three entries: a window of the listing, the index of an object, and a block. It
// starts a job for the first missing entry, and retries whenever a job of its core ends. A job
// outlives the read that started it. A block that a sequential reader has not finished is not
// evicted while it is in use, so that many partitions wait for space instead of evicting each
// other's blocks. Any other read loads one block, which may be evicted as soon as it is read.
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "store/log/read.h"
#include "store/tier/state.h"

#define WINDOW_PIECE_COUNT SHRINKABLE("store: tier listing", 256, 2)
/* per log; above it, unused entries are evicted */
#define ENTRY_COUNT_MAX SHRINKABLE("store: tier cache entries", 64u, 2)
#define AHEAD_COUNT     4 /* blocks */
#define READ_WAIT_NS    (500 * NS_PER_MS)
#define FAILING_WAIT_NS (100 * NS_PER_MS) /* the other partitions of the fetch wait as well */
#define LOOKUP_WAIT_NS  (3 * NS_PER_S)
#define POLL_NS         (10 * NS_PER_MS)
#define IN_USE_NS       (2 * NS_PER_S)
#define FAILED_NS       NS_PER_S
#define KEPT_NS         (30 * NS_PER_S)

enum kind { KIND_WINDOW, KIND_INDEX, KIND_BLOCK, KIND_FOUND };

struct entry {
    struct tier_work work;
    struct list node; /* in the log's entries */
    struct list use_node;
    enum kind kind;
    bool is_loading;
    bool is_consumed;
    bool is_read;
    bool is_sequential; /* a sequential reader has read it, or it was loaded ahead of one */
    uint64_t used_ns;
    int64_t first; /* the offsets that it serves; a window has one until it is loaded */
    int64_t next;
    struct tier_object object; /* INDEX and BLOCK */
    struct text bytes;         /* WINDOW: its pieces. INDEX: the index. BLOCK: its aborted list. */
    struct tier_index index;
    struct tier_block block;
    struct buf *buf;
    size_t scratch_size;    /* charged while it is loading */
    uint32_t hint_position; /* where the last read has ended */
    int64_t hint_offset;
    struct tier_find find;
};

struct waiter {
    struct list node;
    struct tier_log *state; /* one reference */
    struct store_read *read;
    struct store_lookup *lookup; /* if read is NULL */
    bool want_max;
    uint64_t deadline_ns;
};

static void waiters_serve(struct tier_core *home);

/* --- on a thread of the pool ------------------------------------------------------------------ */

static enum err piece_add(void *arg, const struct tier_piece *piece)
{
    struct text *pieces = arg;
    if (pieces->size == WINDOW_PIECE_COUNT * sizeof(*piece))
        return TIER_WALK_STOP;
    text_add(pieces, slice_make(piece, sizeof(*piece)));
    return pieces->failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err entry_run(struct tier_work *work)
{
    struct entry *entry = CONTAINER_OF(work, struct entry, work);
    const struct tier_scope *scope = &work->scope;
    struct text bytes = {0};
    if (entry->kind == KIND_FOUND)
        return tier_find(scope, &entry->find);
    if (entry->kind == KIND_INDEX)
        return tier_walk_index(scope, &entry->object, &entry->bytes, &entry->index);
    if (entry->kind == KIND_WINDOW) {
        struct tier_walk walk = {.scope = scope,
                                 .cursor = entry->first,
                                 .to = scope->start,
                                 .each = piece_add,
                                 .arg = &entry->bytes,
                                 .passes_losses = true};
        enum err err = tier_walk(&walk);
        return err || entry->bytes.size > 0 ? err : tier_walk_gap(&walk);
    }
    enum err err = tier_walk_block(scope, &entry->object, &entry->block, &bytes);
    if (!err)
        memcpy(entry->buf->data, bytes.data, entry->block.size);
    text_deinit(&bytes);
    return err;
}

/* --- entries ---------------------------------------------------------------------------------- */

static void entry_release(struct tier_work *work)
{
    struct entry *entry = CONTAINER_OF(work, struct entry, work);
    if (entry->buf)
        atomic_fetch_sub(&work->owner->home->tier->cache_size, entry->block.size);
    buf_unref(entry->buf);
    text_deinit(&entry->bytes);
}

/* A loading entry is dropped only with its log's state, and is freed when its job ends. */
static void entry_drop(struct entry *entry)
{
    list_remove(&entry->node);
    list_remove(&entry->use_node);
    if (!entry->is_loading)
        tier_work_free(&entry->work);
}

static const struct tier_piece *pieces_of(const struct entry *window)
{
    return (const void *)window->bytes.data;
}

/* Whether the entry's part of an object is damaged, and its loss is accepted. */
static bool is_lost(const struct entry *entry)
{
    return entry->work.job.err == ERR_CORRUPT &&
           (entry->kind == KIND_INDEX || entry->kind == KIND_BLOCK) &&
           tier_walk_loss_end(&entry->work.scope, entry->first) >= entry->next;
}

static void entry_end(struct tier_work *work)
{
    struct entry *entry = CONTAINER_OF(work, struct entry, work);
    struct tier_log *state = work->owner;
    struct tier_core *home = state->home;
    /* Retention may have deleted the object, or another leader may have a copy. */
    bool is_deleted = entry->kind != KIND_FOUND && entry->first < log_tier_first(state->log);
    list_for_each_safe (node, following, &state->entries) {
        struct entry *other = LIST_ENTRY(node, struct entry, node);
        if (work->job.err && other->kind == KIND_WINDOW && !other->is_loading &&
            !other->work.job.err && entry->kind != KIND_WINDOW)
            entry_drop(other);
    }
    entry->is_loading = false;
    entry->used_ns = tier_state_now_ns(state);
    budget_release(log_budget(state->log), entry->scratch_size);
    work->charged -= entry->scratch_size;
    if (work->job.err && !is_deleted && !is_lost(entry)) {
        tier_log_report(state, TIER_DUTY_READ, work->job.diag.text);
        state->read_failed = entry->first;
    } else if (!work->job.err && entry->kind == KIND_WINDOW) {
        entry->next = pieces_of(entry)[entry->bytes.size / sizeof(struct tier_piece) - 1].next;
    } else if (!work->job.err && entry->kind != KIND_INDEX && entry->first <= state->read_failed &&
               state->read_failed < entry->next) {
        tier_log_report(state, TIER_DUTY_READ, NULL);
    }
    waiters_serve(home);
}

static bool is_unused(const struct entry *entry, uint64_t now_ns)
{
    bool is_finished = entry->is_consumed || (entry->is_read && !entry->is_sequential);
    return !entry->is_loading && (is_finished || now_ns - entry->used_ns > IN_USE_NS);
}

static struct entry *entry_new(struct tier_log *state, enum kind kind, int64_t first, int64_t next)
{
    static const struct tier_work_ops ops = {TIER_LANE_READ, entry_run, entry_end, entry_release};
    unsigned count = 0;
    list_for_each_safe (node, following, &state->entries) {
        struct entry *old = LIST_ENTRY(node, struct entry, node);
        if (++count > ENTRY_COUNT_MAX && is_unused(old, tier_state_now_ns(state)))
            entry_drop(old);
    }
    struct entry *entry = tier_work_new(state, &ops, sizeof(*entry));
    if (entry) {
        entry->kind = kind;
        entry->first = first;
        entry->next = next;
    }
    return entry;
}

/* Charges the entry and submits its job. Returns ERR_AGAIN, or ERR_BUSY after freeing it. */
static enum err entry_load(struct entry *entry, size_t size)
{
    struct tier_log *state = entry->work.owner;
    if (entry->bytes.failed || !tier_work_charge(&entry->work, size + entry->scratch_size)) {
        tier_work_free(&entry->work);
        return ERR_BUSY;
    }
    entry->is_loading = true;
    list_push_front(&state->entries, &entry->node);
    list_push_back(&state->home->entries, &entry->use_node);
    tier_work_submit(&entry->work);
    return ERR_AGAIN;
}

static bool is_expired(const struct entry *entry, uint64_t now_ns)
{
    uint64_t life_ns = entry->work.job.err ? FAILED_NS : entry->is_consumed ? IN_USE_NS : KEPT_NS;
    return now_ns - entry->used_ns > life_ns;
}

/* Returns ERR_OK, ERR_AGAIN while the entry is loading, or ERR_LOADING if it has failed.
 * ERR_CORRUPT means that its records are given up. */
static enum err entry_use(struct entry *entry)
{
    struct tier_core *home = entry->work.owner->home;
    if (entry->is_loading || entry->work.job.err)
        return entry->is_loading ? ERR_AGAIN : is_lost(entry) ? ERR_CORRUPT : ERR_LOADING;
    entry->used_ns = core_now_ns(home->core);
    list_remove(&entry->use_node);
    list_push_back(&home->entries, &entry->use_node);
    return ERR_OK;
}

static struct entry *entry_find(struct tier_log *state, enum kind kind, int64_t offset)
{
    list_for_each (node, &state->entries) {
        struct entry *entry = LIST_ENTRY(node, struct entry, node);
        if (entry->kind == kind && entry->first <= offset && offset < entry->next)
            return entry;
    }
    return NULL;
}

/* A share group reads a block again if it has acquired only a part. It must not then wait for the
 * blocks that were loaded ahead of it. */
static bool is_only_ahead(const struct entry *entry, const struct tier_log *state)
{
    return entry->work.owner == state && entry->is_sequential && !entry->is_read &&
           !entry->is_loading;
}

/* One block is always admitted, whatever its size. A core cannot evict the blocks of other cores,
 * so a core without a block may exceed the limit. Its readers could otherwise starve. */
static bool room_make(const struct tier_log *state, size_t size, bool is_ahead)
{
    struct tier_core *home = state->home;
    struct tier *tier = home->tier;
    size_t size_max = is_ahead ? tier->cache_size_max / 4 * 3 : tier->cache_size_max;
    bool has_block = false;
    list_for_each_safe (node, following, &home->entries) {
        struct entry *entry = LIST_ENTRY(node, struct entry, use_node);
        if (atomic_load(&tier->cache_size) + size <= size_max)
            return true;
        if (entry->kind == KIND_BLOCK && (is_unused(entry, core_now_ns(home->core)) ||
                                          (!is_ahead && is_only_ahead(entry, state))))
            entry_drop(entry);
        else if (entry->kind == KIND_BLOCK)
            has_block = true;
    }
    size_t used = atomic_load(&tier->cache_size);
    return used + size <= size_max ||
           (!is_ahead && (used == 0 || (!has_block && used < 2 * size_max)));
}

static enum err block_load(struct entry *index, int64_t offset, bool is_ahead, int64_t *out_next)
{
    struct tier_log *state = index->work.owner;
    const struct tier_block block =
        tier_object_block_at(&index->index, tier_object_block_find(&index->index, offset));
    *out_next = MIN(block.end, index->next);
    index->is_consumed = false;
    struct entry *entry =
        room_make(state, block.size, is_ahead)
            ? entry_new(state, KIND_BLOCK, MAX(block.base, index->first), *out_next)
            : NULL;
    if (!entry)
        return ERR_BUSY;
    entry->object = index->object;
    entry->block = block;
    entry->is_sequential = is_ahead;
    entry->hint_offset = block.base;
    entry->scratch_size = block.size;
    for (uint32_t i = 0; i < index->index.aborted_count; i++) {
        const struct store_aborted aborted = tier_object_aborted_at(&index->index, i);
        if (aborted.first_offset < block.end && aborted.last_offset >= block.base)
            text_add(&entry->bytes, slice_make(&aborted, sizeof(aborted)));
    }
    entry->buf = buf_pool_get(core_buffers(state->home->core), block.size);
    entry->bytes.failed |= !entry->buf;
    if (entry->buf)
        atomic_fetch_add(&state->home->tier->cache_size, block.size);
    index->is_consumed = *out_next == index->next;
    return entry_load(entry, entry->bytes.size);
}

/* Starts to load the index of the object with the offset, or the window that names it. Returns
 * ERR_CORRUPT if the records are lost. */
static enum err index_load(struct tier_log *state, int64_t offset, int64_t *out_next)
{
    struct entry *window = entry_find(state, KIND_WINDOW, offset);
    if (!window) {
        window = entry_new(state, KIND_WINDOW, offset, offset + 1);
        return window ? entry_load(window, WINDOW_PIECE_COUNT * sizeof(struct tier_piece))
                      : ERR_BUSY;
    }
    enum err err = entry_use(window);
    if (err)
        return err;
    const struct tier_piece *piece = pieces_of(window);
    while (piece->next <= offset)
        piece++;
    if (piece->object.data_size <= TIER_BLOCK_SIZE)
        *out_next = piece->next;
    if (piece->object.data_size == 0)
        return ERR_CORRUPT;
    struct entry *index = entry_new(state, KIND_INDEX, piece->first, piece->next);
    if (!index)
        return ERR_BUSY;
    index->object = piece->object;
    return entry_load(index, piece->object.index_size);
}

/* Sets *out_block if it is loaded, or starts the next job for it. *out_next becomes the offset
 * after the block if that is known. ERR_BUSY means that there is no room. */
static enum err resolve(struct tier_log *state, int64_t offset, bool is_ahead,
                        struct entry **out_block, int64_t *out_next)
{
    struct entry *block = entry_find(state, KIND_BLOCK, offset);
    if (block) {
        *out_block = block;
        *out_next = block->next;
        return entry_use(block);
    }
    struct entry *index = entry_find(state, KIND_INDEX, offset);
    if (!index)
        return index_load(state, offset, out_next);
    enum err err = entry_use(index);
    if (index->object.data_size <= TIER_BLOCK_SIZE || err == ERR_CORRUPT)
        *out_next = index->next;
    return err ? err : block_load(index, offset, is_ahead, out_next);
}

/* --- reads ------------------------------------------------------------------------------------ */

static bool aborted_select(const struct entry *entry, struct store_read *read)
{
    const struct store_aborted *all = (const void *)entry->bytes.data;
    struct budget *budget = log_budget(entry->work.owner->log);
    struct text found = {0};
    for (size_t i = 0; i < entry->bytes.size / sizeof(*all); i++)
        if (all[i].first_offset < read->offset_next && all[i].last_offset >= read->offset)
            text_add(&found, slice_make(&all[i], sizeof(*all)));
    if (found.failed || !budget_charge_passing(budget, found.size)) {
        text_deinit(&found);
        return false;
    }
    read->aborted = (void *)found.data;
    read->aborted_count = (uint32_t)(found.size / sizeof(*all));
    read->aborted_budget = budget;
    return true;
}

static enum err block_read(struct entry *entry, struct store_read *read)
{
    uint32_t from = read->offset >= entry->hint_offset ? entry->hint_position : 0, to = from;
    int64_t limit = MIN(read->offset_limit, entry->next), next = read->offset;
    struct batch_header header;
    while (!batch_header_read(slice_make(entry->buf->data + to, entry->block.size - to), &header) &&
           header.base_offset < limit) {
        if (batch_last_offset(&header) < read->offset) {
            from = to += header.size;
            continue;
        }
        if (to - from + header.size > read->size_max && (to > from || !read->want_one))
            break;
        to += header.size;
        next = batch_last_offset(&header) + 1;
    }
    if (to == from)
        return ERR_OK;
    const struct store_chunk chunk = {.bytes = {entry->buf, from, to - from}, .size = to - from};
    if (!read_chunk_add(read, &chunk))
        return ERR_BUSY;
    buf_ref(entry->buf);
    read->offset_next = next;
    if (read->want_aborted && !aborted_select(entry, read)) {
        store_read_release(read);
        read->offset_next = read->offset;
        return ERR_BUSY;
    }
    entry->is_read = true;
    entry->hint_position = to;
    entry->hint_offset = next;
    entry->is_consumed = next >= entry->next;
    return ERR_OK;
}

/* Returns the reader that continues at the offset, or NULL. It may have used only a part of its
 * last read, or skip fewer offsets than that had. */
static struct tier_reader *reader_find(struct tier_log *state, int64_t offset)
{
    for (unsigned i = 0; i < TIER_READER_COUNT; i++) {
        struct tier_reader *reader = &state->readers[i];
        if (offset > reader->first && offset - reader->next < reader->next - reader->first)
            return reader;
    }
    return NULL;
}

/* A new reader, for which `reader` is NULL, replaces the least recent one. */
static void reader_note(struct tier_log *state, const struct tier_reader *reader,
                        const struct store_read *read)
{
    size_t index = reader ? (size_t)(reader - state->readers) : TIER_READER_COUNT - 1;
    memmove(&state->readers[1], &state->readers[0], index * sizeof(state->readers[0]));
    state->readers[0] = (struct tier_reader){.first = read->offset, .next = read->offset_next};
}

/* A block identifies its reader even after other reads have displaced that from `readers`. */
static bool continues_in(const struct entry *block, int64_t offset)
{
    return block && (block->is_read || block->is_sequential) && offset == block->hint_offset;
}

static enum err read_try(struct tier_log *state, struct store_read *read)
{
    struct entry *block = NULL;
    int64_t next = -1;
    if (read->offset < log_tier_first(state->log))
        return ERR_OUT_OF_RANGE;
    enum err err = resolve(state, read->offset, false, &block, &next);
    if (err == ERR_CORRUPT)
        read->offset_next = next;
    if (err == ERR_CORRUPT && read->offset <= state->read_failed && state->read_failed < next)
        tier_log_report(state, TIER_DUTY_READ, NULL);
    const struct tier_reader *reader = reader_find(state, read->offset);
    bool is_sequential = reader || continues_in(block, read->offset);
    if (!err) {
        block->is_sequential |= is_sequential;
        err = block_read(block, read);
    }
    if (!err && read->chunk_count > 0)
        reader_note(state, reader, read);
    /* A read that is limited to a batch header triggers no read-ahead. */
    bool goes_on =
        is_sequential && (!err || err == ERR_AGAIN) && read->size_max > BATCH_HEADER_SIZE;
    for (unsigned i = 0; goes_on && i < AHEAD_COUNT && next >= 0 && next < state->log->start; i++) {
        int64_t offset = next;
        next = -1;
        goes_on = resolve(state, offset, true, &block, &next) != ERR_BUSY;
    }
    return err;
}

/* --- lookups ---------------------------------------------------------------------------------- */

/* Returns ERR_OK after it has completed the lookup or passed it on. */
static enum err lookup_try(struct tier_log *state, struct store_lookup *lookup, bool want_max)
{
    struct store_log *log = state->log;
    if (!want_max && state->newest.end >= log->start && state->newest.ms < lookup->timestamp_ms) {
        log_find_local(log, lookup, false);
        return ERR_OK;
    }
    list_for_each_safe (node, following, &state->entries) {
        struct entry *entry = LIST_ENTRY(node, struct entry, node);
        if (entry->kind != KIND_FOUND || entry->find.timestamp_ms != lookup->timestamp_ms ||
            entry->find.offset_min != lookup->offset_min || entry->find.want_max != want_max ||
            entry->find.is_rough != lookup->is_rough)
            continue;
        enum err err = entry_use(entry);
        if (err)
            return err;
        const struct tier_find find = entry->find;
        bool is_final = find.offset >= 0 && !want_max;
        if ((find.offset < 0 || find.offset >= log_tier_first(log)) &&
            (is_final || entry->next == log->start)) {
            if (!is_final && find.offset_min <= entry->first && state->newest.end <= log->start) {
                state->newest.end = log->start;
                state->newest.ms = find.seen_ms;
            }
            entry->is_consumed = true;
            tier_find_finish(log, lookup, &find);
            return ERR_OK;
        }
        entry_drop(entry); /* the log start or the local start has moved */
    }
    struct entry *entry = entry_new(state, KIND_FOUND, log_tier_first(log), log->start);
    if (!entry)
        return ERR_BUSY;
    entry->find = (struct tier_find){.timestamp_ms = lookup->timestamp_ms,
                                     .offset_min = lookup->offset_min,
                                     .want_max = want_max,
                                     .is_rough = lookup->is_rough};
    entry->scratch_size = TIER_BLOCK_SIZE;
    return entry_load(entry, 0);
}

/* --- waiting ---------------------------------------------------------------------------------- */

static bool must_wait(enum err err)
{
    return err == ERR_AGAIN || err == ERR_BUSY || err == ERR_LOADING;
}

/* A read that cannot succeed also waits; otherwise its client would retry it at once. */
static bool waiter_add(const struct waiter *wanted, enum err err)
{
    struct tier_log *state = wanted->state;
    struct tier_core *home = state->home;
    struct waiter *waiter = malloc(sizeof(*waiter));
    if (!waiter)
        return false;
    *waiter = *wanted;
    waiter->deadline_ns =
        core_now_ns(home->core) + (!wanted->read                     ? LOOKUP_WAIT_NS
                                   : err == ERR_BUSY                 ? POLL_NS
                                   : state->problems[TIER_DUTY_READ] ? FAILING_WAIT_NS
                                                                     : READ_WAIT_NS);
    state->refs++;
    list_push_back(&home->waiters, &waiter->node);
    if (!core_timer_is_set(&home->wait_timer))
        core_timer_set(home->core, &home->wait_timer, core_now_ns(home->core) + POLL_NS);
    return true;
}

/* Returns false if the waiter must wait longer. */
static bool waiter_serve(struct waiter *waiter)
{
    struct tier_log *state = waiter->state;
    enum err err = !state->log    ? ERR_LOADING
                   : waiter->read ? read_try(state, waiter->read)
                                  : lookup_try(state, waiter->lookup, waiter->want_max);
    if (must_wait(err) && state->log && tier_state_now_ns(state) < waiter->deadline_ns)
        return false;
    err = must_wait(err) ? ERR_LOADING : err;
    if (waiter->read) {
        waiter->read->result = err;
        waiter->read->done(waiter->read);
    } else if (err) {
        tier_find_fail(waiter->lookup, err);
    }
    return true;
}

static void waiter_free(struct waiter *waiter)
{
    tier_log_unref(waiter->state);
    free(waiter);
}

static void waiters_serve(struct tier_core *home)
{
    struct list waiters, *node;
    list_init(&waiters);
    list_splice_back(&waiters, &home->waiters);
    while ((node = list_pop_front(&waiters))) {
        struct waiter *waiter = LIST_ENTRY(node, struct waiter, node);
        if (waiter_serve(waiter))
            waiter_free(waiter);
        else
            list_push_back(&home->waiters, node);
    }
    if (!list_empty(&home->waiters) && !core_timer_is_set(&home->wait_timer))
        core_timer_set(home->core, &home->wait_timer, core_now_ns(home->core) + POLL_NS);
}

static void wait_timer_run(struct core *core, struct core_timer *timer)
{
    waiters_serve(CONTAINER_OF(timer, struct tier_core, wait_timer));
}

enum err tier_read(struct store_log *log, struct store_read *read)
{
    enum err err = read_try(log->tier.state, read);
    if (!must_wait(err))
        return err;
    return waiter_add(&(struct waiter){.state = log->tier.state, .read = read}, err) ? ERR_AGAIN
                                                                                     : ERR_LOADING;
}

void tier_read_lookup(struct store_log *log, struct store_lookup *lookup, bool want_max)
{
    const struct waiter waiter = {.state = log->tier.state, .lookup = lookup, .want_max = want_max};
    enum err err = lookup_try(waiter.state, lookup, want_max);
    if (err && !waiter_add(&waiter, err))
        tier_find_fail(lookup, ERR_NO_MEMORY);
}

void tier_read_init(struct tier_core *home)
{
    list_init(&home->entries);
    list_init(&home->waiters);
    core_timer_init(&home->wait_timer, wait_timer_run);
}

void tier_read_tick(struct tier_core *home)
{
    list_for_each_safe (node, following, &home->entries) {
        struct entry *entry = LIST_ENTRY(node, struct entry, use_node);
        if (!entry->is_loading && is_expired(entry, core_now_ns(home->core)))
            entry_drop(entry);
    }
}

void tier_read_forget(struct tier_log *state)
{
    list_for_each_safe (node, following, &state->entries)
        entry_drop(LIST_ENTRY(node, struct entry, node));
}

void tier_read_stop(struct tier_core *home)
{
    struct list *node;
    while ((node = list_pop_front(&home->waiters)))
        waiter_free(LIST_ENTRY(node, struct waiter, node));
    core_timer_cancel(home->core, &home->wait_timer);
}
