// Appending to a log: checks, offsets, the place in the segments, and the queue to the journal.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"
#include "lib/record/build.h"
#include "store/log/log.h"
#include "store/log/log_prefetch.h"

/* A log whose start is in its active segment rolls at this size. The segments of a small stream or
 * queue thus stay small, and are removed without a rewrite. */
#define TRIMMED_SEGMENT_SIZE SHRINKABLE("store: trimmed segment", 4u << 20, 1024)
#define SHARED_USE_SHARE     4 /* of a request's buffer, which its large batches must fill */
#define HUGE_BATCH_SIZE      (2u << 20) /* one such batch could take much of the disk's reserve */

static enum err admit(const struct store_log *log, const struct store_append *append)
{
    if (log->refuses != ERR_OK)
        return log->refuses;
    if (log->store->is_draining)
        return ERR_CLOSED;
    enum err refusal = log->tier.state ? atomic_load(&log->store->tier_refusal) : ERR_OK;
    if (refusal)
        return refusal;
    /* one that was accepted elsewhere may be larger: it gets a segment of its own */
    uint32_t size_max = append->is_placed ? LOG_SEGMENT_SIZE_MAX : log->config->segment_size_bytes;
    if (append->batch.size > size_max || append->batch.size > LOG_BATCH_SIZE_MAX ||
        append->batch.size < BATCH_HEADER_SIZE)
        return ERR_TOO_LARGE;
    int64_t base = append->is_placed ? MAX(append->header.base_offset, log->end) : log->end;
    if (base > INT64_MAX - 1 - (int64_t)append->header.last_offset_delta)
        return ERR_LIMIT;
    return ERR_OK;
}

bool log_append_is_control(const struct store_append *append)
{
    return append->may_use_reserve && append->batch.size <= LOG_CONTROL_SIZE_MAX;
}

static bool has_space(const struct store_log *log, const struct store_append *append)
{
    bool is_full = log_disk_is_full(log->store) || journal_is_full(log->home->journal);
    if (log_append_is_control(append) || (!is_full && append->batch.size < HUGE_BATCH_SIZE))
        return true;
    /* A replica cannot choose the size of its batches. */
    if (append->may_use_reserve && append->is_placed)
        return log_space_leaves(log->store, append->batch.size, LOG_SPACE_KEPT_FROM_STATE);
    return !is_full &&
           log_space_leaves(log->store, append->batch.size, LOG_SPACE_KEPT_FROM_RECORDS);
}

static enum err admit_new(const struct store_log *log, const struct store_append *append)
{
    if (!has_space(log, append))
        return ERR_DISK_FULL;
    if (log->home->queue_bytes + append->batch.size >
            SHRINKABLE("store: append queue", LOG_QUEUE_BYTES_MAX, 16 << 10) &&
        log->home->queue_bytes > 0)
        return ERR_BUSY;
    return ERR_OK;
}

/* The batches of a request with many partitions can stay in its buffer, which then ages like an
 * arena. That pays if they fill much of it, which the previous request shows. They do not if their
 * partitions are spread over many cores. */
static bool may_share(struct store_log *log, struct buf_range batch)
{
    struct log_core *home = log->home;
    struct log_shared *shared = &home->shared;
    if (batch.buf != shared->buf || batch.offset < shared->end) {
        bool pays = shared->used >= shared->capacity / SHARED_USE_SHARE &&
                    batch.buf->capacity <= home->cached_bytes_max / 2;
        *shared = (struct log_shared){batch.buf, batch.buf->capacity, .is_kept = pays};
        if (pays)
            tail_cache_age(home, shared->capacity);
    }
    shared->used += batch.size;
    shared->end = batch.offset + batch.size;
    log->shares_buffers |= shared->is_kept;
    return shared->is_kept;
}

/* A small batch must not keep a large buffer alive: it gets a copy. */
static enum err keep(struct store_log *log, struct buf_range batch, struct buf_range *out)
{
    struct log_core *home = log->home;
    uint32_t size = batch.size;
    bool is_large = size > LOG_ARENA_SIZE / 4;
    if ((is_large && may_share(log, batch)) ||
        (size >= LOG_COPY_SIZE_MAX && size >= batch.buf->capacity / LOG_KEEP_SHARE)) {
        *out = batch;
        buf_ref(batch.buf);
        return ERR_OK;
    }
    if (is_large) {
        struct buf *own = buf_pool_get(core_buffers(home->core), size);
        if (!own)
            return ERR_BUSY;
        memcpy(own->data, batch.buf->data + batch.offset, size);
        *out = (struct buf_range){own, 0, size};
        return ERR_OK;
    }
    if (!home->arena || home->arena->capacity - home->arena_used < size) {
        struct buf *arena = buf_pool_get(core_buffers(home->core), LOG_ARENA_SIZE);
        if (!arena)
            return ERR_BUSY;
        buf_unref(home->arena);
        home->arena = arena;
        home->arena_used = 0;
        tail_cache_age(home, LOG_ARENA_SIZE);
        tail_unwritten_limit(home);
    }
    memcpy(home->arena->data + home->arena_used, batch.buf->data + batch.offset, size);
    *out = (struct buf_range){buf_ref(home->arena), home->arena_used, size};
    home->arena_used += size;
    return ERR_OK;
}

/* Of records without a timestamp, or before 1970: when they came. */
static int64_t batch_ms(const struct store_log *log, const struct batch_header *header)
{
    return header->max_timestamp_ms > 0 ? header->max_timestamp_ms : core_wall_ms(log->home->core);
}

/* Logs that began together shall not all begin their next segments together: each segment takes
 * another part of the jitter off its time. */
static int64_t jitter_ms(const struct store_log *log)
{
    int64_t limit_ms = MIN(log->config->segment_jitter_ms, log->config->segment_ms);
    if (limit_ms <= 0)
        return 0;
    uint64_t mixed = log->store->seed ^ le64_get(log->key.topic.bytes) ^
                     le64_get(log->key.topic.bytes + 8) ^ (uint64_t)log->key.partition << 32;
    mixed = (mixed ^ (uint64_t)log->next.segment_base) * 0x9e3779b97f4a7c15u;
    mixed = (mixed ^ mixed >> 32) * 0x9e3779b97f4a7c15u;
    return (int64_t)((mixed ^ mixed >> 32) % (uint64_t)limit_ms);
}

/* Does the batch begin a new segment? Kafka's rules: size, time since its first batch, and offsets
 * that no longer fit into 31 bits. */
static bool must_roll(const struct store_log *log, const struct batch_header *header)
{
    const struct log_place *place = &log->next;
    if (place->segment_base < 0)
        return true;
    if (place->size == 0)
        return false;
    if (log->is_cut_back || FAULT_POINT("log: a segment is rolled early"))
        return true;
    if ((uint64_t)place->size + header->size > log->config->segment_size_bytes)
        return true;
    if (log->start > place->segment_base &&
        (uint64_t)place->size + header->size > TRIMMED_SEGMENT_SIZE)
        return true;
    if (log->end + header->last_offset_delta - place->segment_base > INT32_MAX)
        return true;
    if (header->record_count == 0) /* a copied gap of a compacted log has no timestamp */
        return false;
    /* A truncation finds no age for a segment whose first batch has no timestamp. */
    if (log->config->segment_ms > 0 && place->first_ms < 0)
        return true;
    return log->config->segment_ms > 0 && place->first_ms > 0 &&
           batch_ms(log, header) - place->first_ms > log->config->segment_ms - jitter_ms(log);
}

static enum err place_take(struct store_log *log, const struct batch_header *header)
{
    if (must_roll(log, header)) {
        struct segment *segment = segment_find(log, log->end);
        if (!segment)
            segment = segment_add(log, log->end);
        if (!segment)
            return ERR_NO_MEMORY;
        log->next = (struct log_place){log->end, 0, -1};
        log->is_cut_back = false;
    }
    if (log->next.size <= BATCH_HEADER_SIZE) /* the segment has no record yet */
        log->next.first_ms = batch_ms(log, header);
    return ERR_OK;
}

/* A producer's rules: duplicates, epochs, sequences, transactions. */
static enum err check_batch(struct store_log *log, struct store_append *append,
                            struct producers_batch *out_original)
{
    const struct batch_header *header = &append->header;
    enum err err = producers_check(&log->producers, header, out_original);
    bool is_transactional = header->attributes & BATCH_TRANSACTIONAL;
    /* One that is there already may be of a transaction that is over: its producer must hear so. */
    bool is_settled = err != ERR_OK && err != ERR_SEQUENCE && err != ERR_DUPLICATE;
    if (is_settled || header->producer_id < 0 || (!log->transactions && !is_transactional))
        return err;
    /* Before its sequence: the batches before it may be on their way to be verified. */
    enum err verdict = transactions_check(log->transactions, header);
    if (verdict != ERR_UNVERIFIED)
        return err ? err : verdict;
    /* verified before the transaction ended does not count (KIP-890) */
    int64_t marker_offset = producers_marker_offset(&log->producers, header->producer_id);
    if (append->is_verified && marker_offset < append->verify_end)
        return err ? err : transactions_check_room(log->transactions);
    append->verify_end = log->end;
    return ERR_UNVERIFIED;
}

/* After a restore, a log and a coordinator can be from different moments. Returns true if a batch
 * would then continue an earlier transaction of its producer, or count as a duplicate of that
 * transaction's batch `original`, which may be NULL. The producer must abort, which ends both. */
static bool meets_earlier_transaction(const struct store_log *log,
                                      const struct store_append *append,
                                      const struct producers_batch *original)
{
    const struct batch_header *header = &append->header;
    if (!(header->attributes & BATCH_TRANSACTIONAL))
        return false;
    /* An older coordinator repeats producer epochs. Some clients give a retry new timestamps, so
     * these count only after an election, which follows every restore. */
    if (original)
        return !append->append_time && original->timestamp_ms != header->max_timestamp_ms &&
               epochs_at(&log->epochs, original->base_offset) < append->leader_epoch;
    const struct transactions_open *open =
        transactions_find(log->transactions, header->producer_id);
    return open && open->epoch < header->producer_epoch;
}

/* Is there memory for one more producer? When it is short those go who were silent for longer than
 * clients try again: of this log, and now and then of all. */
static enum err check_room(struct store_log *log, struct store_append *append)
{
    struct log_core *home = log->home;
    int64_t id = append->header.producer_id;
    append->lacks_room = append->must_be_known && !producers_is_known(&log->producers, id);
    if (append->lacks_room)
        return ERR_BUSY;
    if (producers_check_room(&log->producers, id) == ERR_OK)
        return ERR_OK;
    int64_t before_ms = core_wall_ms(home->core) - LOG_PRODUCER_SILENT_MS;
    producers_expire(&log->producers, log->transactions, before_ms);
    if (core_now_ns(home->core) >= home->producers_ns) {
        home->producers_ns = core_now_ns(home->core) + LOG_PRODUCERS_LOOK_NS;
        list_for_each (node, &home->all) {
            struct store_log *each = LIST_ENTRY(node, struct store_log, all_node);
            producers_expire(&each->producers, each->transactions, before_ms);
        }
    }
    append->lacks_room = producers_check_room(&log->producers, id) != ERR_OK;
    if (!append->lacks_room)
        return ERR_OK;
    budget_refused(log_budget(log));
    return ERR_BUSY;
}

static enum err check_marker(const struct store_log *log, const struct store_append *append,
                             const struct transactions_marker *marker)
{
    enum err err =
        producers_check_marker(&log->producers, &append->header, marker->coordinator_epoch);
    if (err != ERR_OK)
        return err;
    /* A commit raises the epoch by at most one, so a higher one is that of a later transaction. */
    const struct transactions_open *open =
        transactions_find(log->transactions, append->header.producer_id);
    if (open && marker->commit && append->header.producer_epoch > open->epoch + 1)
        return ERR_FENCED;
    return transactions_check_marker(log->transactions, &append->header, append->marker_strict);
}

enum err log_batch_known(struct store_log *log, const struct batch_header *header,
                         const struct transactions_marker *marker, int64_t now_ms)
{
    if (marker) {
        enum err err =
            producers_add_marker(&log->producers, header, marker->coordinator_epoch, now_ms);
        if (err == ERR_OK && log->transactions)
            transactions_end(log->transactions, header, marker);
        return err;
    }
    enum err err = producers_add(&log->producers, header, now_ms);
    bool is_transactional =
        (header->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == BATCH_TRANSACTIONAL;
    /* one that compaction has emptied is of a transaction that is over, its marker may be gone */
    if (err != ERR_OK || !is_transactional || header->record_count == 0)
        return err;
    if (!log->transactions)
        log->transactions = log_transactions_new(log);
    return log->transactions ? transactions_add(log->transactions, header, now_ms) : ERR_NO_MEMORY;
}

struct transactions *log_transactions_new(struct store_log *log)
{
    uint64_t seed;
    struct os *os = log->store->os;
    os->ops->random(os, &seed, sizeof(seed));
    return transactions_new(seed, reactor_budget(log->store->options.reactor));
}

static void stamp(struct store_log *log, struct store_append *append)
{
    if (append->is_placed)
        return;
    uint8_t *bytes = append->batch.buf->data + append->batch.offset;
    batch_stamp(bytes, log->end, append->leader_epoch);
    if (append->append_time)
        batch_stamp_append_time(bytes, append->batch.size,
                                MAX(core_wall_ms(log->home->core), append->time_min_ms));
    else if (append->is_open)
        batch_seal(bytes, append->batch.size);
    enum err err = batch_header_read(slice_make(bytes, append->batch.size), &append->header);
    CHECK(err == ERR_OK);
}

/* What deletes may go beyond the budget: it gives space back. */
static struct log_entry *entry_make(struct store_log *log, enum log_entry_kind kind)
{
    struct budget *budget = log_budget(log);
    if (kind != LOG_ENTRY_DATA)
        budget_charge_always(budget, sizeof(struct log_entry));
    else if (!tail_memory_charge(log, sizeof(struct log_entry)))
        return NULL;
    struct log_entry *entry = calloc(1, sizeof(*entry));
    if (!entry)
        budget_release(budget, sizeof(*entry));
    return entry;
}

struct log_entry *log_entry_new(struct store_log *log, enum log_entry_kind kind)
{
    struct log_core *home = log->home;
    struct list *node = list_pop_front(&home->entries_free);
    struct log_entry *entry = node ? LIST_ENTRY(node, struct log_entry, node) : NULL;
    if (entry) {
        home->entries_free_count--;
        log_prefetch_free_entry(home);
        memset(entry, 0, sizeof(*entry));
    } else {
        entry = entry_make(log, kind);
    }
    if (!entry)
        return NULL;
    entry->log = log;
    entry->kind = kind;
    entry->start = -1;
    list_init(&entry->node);
    list_init(&entry->appends);
    list_init(&entry->journal.node);
    return entry;
}

void log_entry_free(struct log_entry *entry)
{
    struct log_core *home = entry->log->home;
    CHECK(!entry->extent);
    free(entry->extra);
    free(entry->offsets);
    if (home->entries_free_count >= SHRINKABLE("store: free entries", LOG_ENTRY_KEEP_MAX, 1)) {
        budget_release(log_budget(entry->log), sizeof(*entry));
        free(entry);
        return;
    }
    /* the one used last is the next: it is in the processor's cache */
    list_push_front(&home->entries_free, &entry->node);
    home->entries_free_count++;
}

void log_entries_free(struct log_core *home)
{
    struct list *node;
    while ((node = list_pop_front(&home->entries_free)))
        free(LIST_ENTRY(node, struct log_entry, node));
    budget_release(reactor_budget(home->store->options.reactor),
                   home->entries_free_count * sizeof(struct log_entry));
    home->entries_free_count = 0;
}

void log_entry_queue(struct store_log *log, struct log_entry *entry)
{
    list_push_back(&log->commit.queue, &entry->node);
    log->commit.queue_bytes += entry->size;
    log->home->queue_bytes += entry->size;
    log_space_charge(log->home, entry->size);
    if (entry->kind == LOG_ENTRY_DATA)
        log_delay_or_flush(log);
    else
        log_mark_dirty(log);
}

static enum err add(struct store_log *log, struct store_append *append,
                    const struct transactions_marker *marker, struct log_entry *entry)
{
    struct buf_range bytes;
    stamp(log, append);
    enum err err = keep(log, append->batch, &bytes);
    if (err != ERR_OK)
        return err;
    const struct batch_header *header = &append->header;
    struct log_place before = log->next;
    uint32_t segment_count = log->segments.count;
    bool was_cut_back = log->is_cut_back;
    entry->number = log->tail.next;
    err = place_take(log, header);
    struct tail_batch batch = {
        .base_offset = header->base_offset,
        .last_offset = batch_last_offset(header),
        .max_timestamp_ms = header->max_timestamp_ms,
        .segment_base = log->next.segment_base,
        .position = log->next.size,
        .bytes = bytes,
    };
    if (err == ERR_OK)
        err = epochs_add(&log->epochs, append->leader_epoch, header->base_offset);
    if (err == ERR_OK)
        err = tail_push(log, &batch);
    if (err != ERR_OK)
        buf_unref(bytes.buf);
    else
        err = log_batch_known(log, header, marker, core_wall_ms(log->home->core));
    if (err != ERR_OK) {
        tail_pop_back(&log->tail, entry->number);
        log_tier_epochs_rollback(log);
        producers_truncate(&log->producers, log->end);
        log->next = before;
        log->is_cut_back = was_cut_back;
        /* The new segment would hide a smaller batch that still fits into the previous one. */
        if (log->segments.count > segment_count)
            segment_remove(log, segment_find(log, log->end));
        return ERR_BUSY;
    }
    log_siblings_add(log, (uint64_t)header->last_offset_delta + 1);
    entry->batch_count = 1;
    entry->size = header->size;
    entry->base_offset = batch.base_offset;
    entry->max_timestamp_ms = batch.max_timestamp_ms;
    entry->batch = buf_range_slice(bytes);
    entry->journal.known_crc = batch_crc_get(append->batch.buf->data + append->batch.offset);
    entry->place = log->next;
    entry->place.size += header->size;
    log->next.size += header->size;
    log->end = batch.last_offset + 1;
    entry->next_offset = log->end;
    return ERR_OK;
}

static enum err check(struct store_log *log, struct store_append *append,
                      struct transactions_marker *marker, bool *out_is_marker,
                      struct producers_batch *out_original)
{
    enum err err = ERR_NOT_FOUND;
    if (append->header.attributes & BATCH_CONTROL)
        err = transactions_marker_read(buf_range_slice(append->batch), &append->header, marker);
    *out_is_marker = err == ERR_OK;
    if (err == ERR_OK)
        return check_marker(log, append, marker);
    if (err == ERR_NOT_FOUND)
        err = check_batch(log, append, out_original);
    if ((err == ERR_OK || err == ERR_DUPLICATE) &&
        meets_earlier_transaction(log, append, err == ERR_DUPLICATE ? out_original : NULL))
        return ERR_TXN_ABORTABLE;
    return err == ERR_OK ? check_room(log, append) : err;
}

/* Checked: into the queue. */
static enum err take(struct store_log *log, struct store_append *append,
                     const struct transactions_marker *marker)
{
    /* Invariants 12 and 18: an offline or deleted log takes no batch. */
    DCHECK(!log_is_offline(log) && log->quiet.purpose != LOG_IS_DELETED);
    struct log_entry *entry = log_entry_new(log, LOG_ENTRY_DATA);
    if (!entry)
        return ERR_BUSY;
    enum err err = add(log, append, marker, entry);
    if (err != ERR_OK) {
        log_entry_free(entry);
        return err;
    }
    append->base_offset = append->header.base_offset;
    append->end_offset = entry->next_offset;
    if (append->done)
        list_push_back(&entry->appends, &append->node);
    if (log->config->async) { /* accepted: nobody waits for the disk */
        list_splice_back(&log->commit.done_appends, &entry->appends);
        log_mark_finished(log);
    }
    log_entry_queue(log, entry);
    return ERR_OK;
}

enum err store_log_append(struct store_log *log, struct store_append *append)
{
    struct producers_batch original = {0};
    struct transactions_marker marker;
    log_decode(log);
    log->is_used = true;
    append->is_placed = false;
    enum err err = admit(log, append);
    if (err != ERR_OK)
        return err;
    list_init(&append->node);
    append->result = ERR_OK;
    append->lacks_room = false;
    bool is_marker = false;
    err = check(log, append, &marker, &is_marker, &original);
    if (err == ERR_DUPLICATE) {
        append->base_offset = original.base_offset;
        append->header.max_timestamp_ms = original.timestamp_ms;
        append->end_offset = original.last_offset + 1;
        CHECK(append->done);
        list_push_back(&log->commit.waits, &append->node);
        log_mark_finished(log);
        return ERR_OK;
    }
    if (err == ERR_SEQUENCE && !has_space(log, append)) /* so the missing batch was refused too */
        return ERR_DISK_FULL;
    if (err == ERR_BUSY) /* The budget is full, perhaps only with batches that can be dropped. */
        tail_cache_pressure(log->home, 0);
    if (err == ERR_OK)
        err = admit_new(log, append);
    if (err != ERR_OK)
        return err;
    return take(log, append, is_marker ? &marker : NULL);
}

/* --- batches of other logs --- */

/* One empty batch for the offsets from the log's end up to next, or as many of them as one can
 * stand for. It belongs to the epoch before, since the next one begins with its first record,
 * unless a leader makes the gap: another replica may have records of that epoch there. */
static enum err fill(struct store_log *log, const struct store_append *behind)
{
    const struct batch_header *next = &behind->header;
    int64_t count = next->base_offset - log->end;
    int32_t epoch = epochs_last(&log->epochs);
    struct batch_header gap = {
        .base_offset = log->end,
        .last_offset_delta = (int32_t)MIN(count - 1, INT32_MAX - 1),
        .leader_epoch = epoch >= 0 && !behind->owns_gap ? epoch : next->leader_epoch,
    };
    struct buf *buf = buf_pool_get(core_buffers(log->home->core), BATCH_HEADER_SIZE);
    struct codec_output out;
    codec_output_init(&out, BATCH_HEADER_SIZE);
    enum err err = buf ? build_empty(&gap, &out) : ERR_BUSY;
    if (err == ERR_OK) {
        struct store_append append = {.batch = {buf, 0, (uint32_t)out.size},
                                      .leader_epoch = gap.leader_epoch,
                                      .is_placed = true};
        memcpy(buf->data, out.data, out.size);
        list_init(&append.node);
        err = batch_header_read(buf_range_slice(append.batch), &append.header);
        CHECK(err == ERR_OK);
        err = admit(log, &append);
        if (err == ERR_OK)
            err = take(log, &append, NULL);
    }
    codec_output_deinit(&out);
    buf_unref(buf);
    return err;
}

enum err store_log_append_at(struct store_log *log, struct store_append *append)
{
    struct transactions_marker marker;
    const struct batch_header *header = &append->header;
    CHECK(!append->is_open); /* the batch stays as it is, checksum included */
    log_decode(log);
    log->is_used = true;
    append->is_placed = true;
    append->leader_epoch = header->leader_epoch;
    append->result = ERR_OK;
    list_init(&append->node);
    enum err err = admit(log, append);
    if (err == ERR_OK && header->base_offset < log->end)
        err = ERR_OUT_OF_RANGE;
    if (err == ERR_OK && header->leader_epoch < epochs_last(&log->epochs))
        err = ERR_FENCED;
    if (err == ERR_OK)
        err = admit_new(log, append);
    bool is_marker = false;
    if (err == ERR_OK && (header->attributes & BATCH_CONTROL)) {
        err = transactions_marker_read(buf_range_slice(append->batch), header, &marker);
        is_marker = err == ERR_OK;
        err = err == ERR_NOT_FOUND ? ERR_OK : err;
    }
    while (err == ERR_OK && log->end < header->base_offset)
        err = fill(log, append);
    return err == ERR_OK ? take(log, append, is_marker ? &marker : NULL) : err;
}
