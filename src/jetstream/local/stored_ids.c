// Stores message ids as records in __jetstream, before their messages are deleted from the log.
// SPDX-License-Identifier: Apache-2.0
//
// Each record continues where the previous one has ended, and a small one is extended. It is named
// "*ids n", where n is a slot that is used again when the record's ids have expired, so that the
// topic has few keys. The state has four fields for each id: sequence, time (ms) and size as
// varints, and the id.
#include "jetstream/local/stored_ids.h"

#include <stdio.h>
#include <stdlib.h>

#include "jetstream/publish/publish.h"
#include "jetstream/publish/state.h"
#include "jetstream/stream/state_store.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"
#include "lib/base/varint.h"

#define NAME           "*ids "
#define INHERITED_NAME NAME "inherited" /* only in memory */
/* A record ends with the id that exceeds it. */
#define RECORD_SIZE    SHRINKABLE("jetstream/local: record of ids", (size_t)512 << 10, SMALL_SIZE)
#define SMALL_SIZE     4096
#define SLOT_COUNT_MAX ((size_t)1 << 24)

struct jetstream_stored_ids {
    uint64_t seq;         /* the ids up to this sequence are stored */
    uint64_t writing_seq; /* the last sequence in the pending write, or 0 */
    uint64_t owed_seq;    /* the greatest sequence for which a write has failed */
    uint64_t *slots;      /* the last sequence of each record; 0 if the slot is free */
    size_t slot_count;
    size_t slot;        /* of the last write */
    uint64_t first_seq; /* where the next record begins, unless it is 0 */
    bool is_small;      /* the pending record */
    struct list waits;
};

struct wait {
    struct list node;
    uint64_t seq;
    jetstream_state_done_fn done;
    void *arg;
};

/* Returns NULL if out of memory. */
static struct jetstream_stored_ids *ids_get(struct jetstream_stream *stream)
{
    struct jetstream_stored_ids **ids = &stream->publishing->stored_ids;
    if (!*ids && (*ids = calloc(1, sizeof(**ids))))
        list_init(&(*ids)->waits);
    return *ids;
}

static bool slot_set(struct jetstream_stored_ids *ids, size_t slot, uint64_t seq)
{
    if (slot >= ids->slot_count) {
        uint64_t *slots =
            slot < SLOT_COUNT_MAX ? reallocarray(ids->slots, slot + 1, sizeof(*slots)) : NULL;
        if (!slots)
            return false;
        memset(slots + ids->slot_count, 0, (slot + 1 - ids->slot_count) * sizeof(*slots));
        ids->slots = slots;
        ids->slot_count = slot + 1;
    }
    ids->slots[slot] = seq;
    return true;
}

/* Returns the first sequence from seq on whose id has not expired, or UINT64_MAX. */
static uint64_t first_from(const struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_dedup_iter at = jetstream_dedup_from(&stream->dedup, seq);
    struct jetstream_dedup_entry entry;
    return jetstream_dedup_next(&stream->dedup, &at, &entry) ? entry.seq : UINT64_MAX;
}

/* --- the format ------------------------------------------------------------------------------- */

/* Adds the ids from first to last, until out has size bytes. Returns the last sequence added. */
static uint64_t encode(const struct jetstream_stream *stream, uint64_t first, uint64_t last,
                       size_t size, struct text *out)
{
    struct jetstream_dedup_iter at = jetstream_dedup_from(&stream->dedup, first);
    struct jetstream_dedup_entry entry;
    uint64_t seq = 0;
    while (out->size < size && jetstream_dedup_next(&stream->dedup, &at, &entry) &&
           entry.seq <= last) {
        uint8_t head[3 * VARINT_U64_SIZE_MAX];
        size_t used = varint_u64_put(head, entry.seq);
        used += varint_u64_put(head + used, (uint64_t)entry.time_ms);
        used += varint_u64_put(head + used, entry.id.size);
        text_add(out, slice_make(head, used));
        text_add(out, entry.id);
        seq = entry.seq;
    }
    return seq;
}

static bool number_take(struct slice *rest, uint64_t *out)
{
    size_t size = rest->size > 0 ? varint_u64_get(rest->data, rest->size, out) : 0;
    if (size > 0)
        *rest = slice_make(rest->data + size, rest->size - size);
    return size > 0;
}

static bool entry_take(struct slice *rest, struct jetstream_dedup_entry *out)
{
    uint64_t seq, time_ms, size;
    if (!number_take(rest, &seq) || !number_take(rest, &time_ms) || !number_take(rest, &size) ||
        size > rest->size)
        return false;
    *out = (struct jetstream_dedup_entry){slice_make(rest->data, size), seq, (int64_t)time_ms};
    *rest = slice_make(rest->data + size, rest->size - size);
    return true;
}

/* --- writing ---------------------------------------------------------------------------------- */

/* A null state erases the record. */
static void put(struct jetstream_stream *stream, size_t slot, struct slice state,
                jetstream_state_done_fn done)
{
    char name[32];
    (void)snprintf(name, sizeof(name), NAME "%zu", slot);
    const struct jetstream_state_record record = {.name = slice_text(name),
                                                  .config =
                                                      state.data ? SLICE_LITERAL("{}") : SLICE_NULL,
                                                  .state = state};
    jetstream_state_store_put(stream, &record, done, stream);
}

static void erased(void *arg, enum err err)
{
}

/* Erases the records that end before seq, except for the one in the slot `kept`. */
static void erase_before(struct jetstream_stream *stream, uint64_t seq, size_t kept)
{
    struct jetstream_stored_ids *ids = stream->publishing->stored_ids;
    for (size_t slot = 0; ids && slot < ids->slot_count; slot++) {
        if (slot == kept || ids->slots[slot] == 0 || ids->slots[slot] >= seq)
            continue;
        ids->slots[slot] = 0;
        put(stream, slot, SLICE_NULL, erased);
    }
}

static void written(void *arg, enum err err);

/* The flushes that wait keep the stream alive. */
static void write_next(struct jetstream_stream *stream)
{
    struct jetstream_stored_ids *ids = stream->publishing->stored_ids;
    uint64_t oldest_seq = first_from(stream, 0);
    struct text state = {0};
    size_t slot = ids->slot;
    /* After a failed write, too, the same record is written again. */
    if (ids->first_seq == 0) {
        slot = 0;
        while (slot < ids->slot_count && ids->slots[slot] >= oldest_seq)
            slot++;
        ids->slot = slot;
        ids->first_seq = ids->seq + 1;
        erase_before(stream, oldest_seq, slot);
    }
    ids->writing_seq = encode(stream, ids->first_seq, stream->durable_seq, RECORD_SIZE, &state);
    ids->is_small = state.size < SMALL_SIZE;
    if (state.failed || !slot_set(ids, slot, ids->writing_seq))
        written(stream, ERR_NO_MEMORY);
    else
        put(stream, slot, text_slice(&state), written);
    text_deinit(&state);
}

static void written(void *arg, enum err err)
{
    struct jetstream_stream *stream = jetstream_stream_ref(arg);
    struct jetstream_stored_ids *ids = stream->publishing->stored_ids;
    if (!err) {
        ids->seq = MAX(ids->seq, ids->writing_seq);
        ids->first_seq = ids->is_small ? ids->first_seq : 0;
    }
    /* A closed stream is deleted, or its successor has the ids and the slots. */
    uint64_t unstored_seq =
        stream->stage == JETSTREAM_STAGE_CLOSED ? UINT64_MAX : first_from(stream, ids->seq + 1);
    /* A callback may add a wait, which starts no write while writing_seq is set. */
    for (struct list *node; (node = list_first(&ids->waits));) {
        struct wait *wait = LIST_ENTRY(node, struct wait, node);
        if (!err && MIN(wait->seq, stream->durable_seq) >= unstored_seq)
            break;
        if (err)
            ids->owed_seq = MAX(ids->owed_seq, wait->seq);
        list_remove(node);
        wait->done(wait->arg, err);
        free(wait);
    }
    ids->writing_seq = 0;
    if (!list_empty(&ids->waits))
        write_next(stream);
    jetstream_stream_unref(stream);
}

void jetstream_stored_ids_store(struct jetstream_stream *stream, uint64_t seq,
                                jetstream_state_done_fn done, void *arg)
{
    struct jetstream_stored_ids *ids = stream->publishing->stored_ids;
    seq = MAX(seq, ids ? ids->owed_seq : 0);
    if (stream->stage == JETSTREAM_STAGE_CLOSED ||
        stream->config->storage != JETSTREAM_STORAGE_FILE ||
        first_from(stream, ids ? ids->seq + 1 : 0) > MIN(seq, stream->durable_seq)) {
        done(arg, ERR_OK);
        return;
    }
    ids = ids_get(stream);
    struct wait *wait = ids ? malloc(sizeof(*wait)) : NULL;
    if (!wait) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *wait = (struct wait){.seq = seq, .done = done, .arg = arg};
    list_push_back(&ids->waits, &wait->node);
    if (ids->writing_seq == 0)
        write_next(stream);
}

/* --- loading ---------------------------------------------------------------------------------- */

/* Adds the ids of a state to an array of struct jetstream_dedup_entry, and returns the last
 * sequence. */
static uint64_t collect(struct slice state, struct text *entries)
{
    struct jetstream_dedup_entry entry = {.seq = 0};
    while (entry_take(&state, &entry))
        text_add(entries, slice_make(&entry, sizeof(entry)));
    return entry.seq;
}

/* Does the same for all records in memory, and notes their slots. */
static enum err collect_records(struct jetstream_stream *stream, struct text *entries)
{
    const struct jetstream_state_entry *record;
    for (size_t at = 0; (record = jetstream_state_store_next(stream, &at));) {
        struct jetstream_state_value value;
        uint64_t slot;
        if (!slice_has_prefix_text(record->name, NAME) ||
            !jetstream_state_store_decode(record->value, &value))
            continue;
        struct jetstream_stored_ids *ids = ids_get(stream);
        uint64_t seq = collect(value.state, entries);
        struct slice number =
            slice_make(record->name.data + strlen(NAME), record->name.size - strlen(NAME));
        if (!ids || entries->failed)
            return ERR_NO_MEMORY;
        if (!text_parse_u64(number, &slot) || slot >= SLOT_COUNT_MAX)
            continue;
        if (!slot_set(ids, slot, seq))
            return ERR_NO_MEMORY;
        ids->seq = MAX(ids->seq, seq);
    }
    return ERR_OK;
}

static int compare_entries(const void *a, const void *b)
{
    uint64_t left = ((const struct jetstream_dedup_entry *)a)->seq;
    uint64_t right = ((const struct jetstream_dedup_entry *)b)->seq;
    return left < right ? -1 : left > right;
}

/* Replaces the stream's ids. Those after the end of the log belong to messages that are lost. */
static enum err replace(struct jetstream_stream *stream, struct jetstream_dedup_entry *entries,
                        size_t count, struct slice last_id)
{
    uint64_t seq = 0, end_seq = MAX(stream->next_seq - 1, (uint64_t)stream->hook_set.next);
    int64_t from_ms =
        core_wall_ms(stream->js->core) - stream->config->duplicate_window_ns / NS_PER_MS_SIGNED;
    enum err err = ERR_OK;
    qsort(entries, count, sizeof(*entries), compare_entries);
    jetstream_dedup_expire(&stream->dedup, INT64_MAX);
    for (size_t i = 0; i < count && entries[i].seq <= end_seq && !err; i++) {
        if (entries[i].time_ms < from_ms) /* it must not need memory */
            continue;
        if (entries[i].seq > seq)
            err = jetstream_dedup_add(&stream->dedup, entries[i].id, entries[i].seq,
                                      entries[i].time_ms);
        seq = entries[i].seq;
    }
    struct jetstream_stored_ids *ids = stream->publishing->stored_ids;
    ids->seq = MIN(ids->seq, end_seq);
    ids->first_seq = MIN(ids->first_seq, end_seq + 1);
    return err || seq == end_seq ? err : jetstream_dedup_set_last(&stream->dedup, last_id);
}

enum err jetstream_stored_ids_load(struct jetstream_stream *stream)
{
    struct text entries = {0}, own = {0}, last_id = {0};
    enum err err = collect_records(stream, &entries);
    if (!err && entries.size > 0) {
        (void)encode(stream, 0, UINT64_MAX, SIZE_MAX, &own);
        (void)collect(text_slice(&own), &entries);
        text_add(&last_id, stream->dedup.last);
        err = entries.failed || own.failed || last_id.failed
                  ? ERR_NO_MEMORY
                  : replace(stream, (void *)entries.data,
                            entries.size / sizeof(struct jetstream_dedup_entry),
                            text_slice(&last_id));
    }
    if (!err) {
        jetstream_publish_expire(stream);
        erase_before(stream, first_from(stream, 0), SIZE_MAX);
    }
    text_deinit(&entries);
    text_deinit(&own);
    text_deinit(&last_id);
    return err;
}

/* --- closing ---------------------------------------------------------------------------------- */

bool jetstream_stored_ids_inherit(struct jetstream_stream *stream,
                                  const struct jetstream_stream *closed)
{
    const struct jetstream_stored_ids *old = closed->publishing->stored_ids;
    struct text value = {0};
    if (!old)
        return true;
    struct jetstream_stored_ids *ids = ids_get(stream);
    if (!ids)
        return false;
    ids->seq = old->seq;
    ids->owed_seq = old->owed_seq;
    ids->slot = old->slot;
    ids->first_seq = old->first_seq;
    for (size_t slot = old->slot_count; slot-- > 0;)
        if (!slot_set(ids, slot, old->slots[slot]))
            return false;
    jetstream_state_store_encode_head(0, SLICE_LITERAL("{}"), &value);
    /* A stream that has never opened has no durable sequence, and its records are still loaded. */
    bool has_any = encode(closed, 0, closed->durable_seq, SIZE_MAX, &value) > 0;
    bool is_kept =
        !value.failed &&
        (!has_any || jetstream_state_store_remember(stream, SLICE_LITERAL(INHERITED_NAME),
                                                    text_slice(&value), 0) == ERR_OK);
    text_deinit(&value);
    return is_kept;
}

void jetstream_stored_ids_close(struct jetstream_stream *stream)
{
    struct text entries = {0};
    if (!stream->is_deleted)
        return;
    if (!stream->publishing->stored_ids) /* it may never have opened */
        (void)collect_records(stream, &entries);
    text_deinit(&entries);
    erase_before(stream, UINT64_MAX, SIZE_MAX);
}

void jetstream_stored_ids_free(struct jetstream_stream *stream)
{
    if (stream->publishing->stored_ids)
        free(stream->publishing->stored_ids->slots);
    free(stream->publishing->stored_ids);
}
