// Lists the objects of a log, and reads their parts.
// SPDX-License-Identifier: Apache-2.0
#include "store/tier/tier_walk.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "store/tier/tier_mapping.h"

#define START_PREFIX  "start-"
#define ACCEPT_FORMAT "leat topic accept-loss TOPIC %" PRId64 "-%" PRId64 " -p PARTITION"

/* --- listings --------------------------------------------------------------------------------- */

struct listing {
    const struct tier_scope *scope;
    enum err (*each_object)(void *arg, const struct tier_piece *whole);
    enum err (*each_start)(void *arg, struct tier_start start);
    void *arg;
};

static struct slice rest_of(struct slice text, size_t at)
{
    return slice_make(text.data + MIN(at, text.size), text.size - MIN(at, text.size));
}

/* Invariant 9. Returns false, and the result of the entry, if the listing must omit it. */
static bool is_listed(const struct tier_scope *scope, const struct s3_entry *entry,
                      struct tier_stamp stamp, enum err *out_err)
{
    enum tier_standing standing = tier_ledger_standing(scope->ledger, stamp);
    *out_err = standing == TIER_UNKNOWN && scope->needs_all ? ERR_FENCED : ERR_OK;
    if (standing == TIER_UNKNOWN)
        atomic_store(&scope->ledger->is_doubted, true);
    if (*out_err)
        diag_set(scope->diag,
                 "the ledger does not name the object %.*s; if this data comes from a backup, "
                 "put that back, which discards the writes since, and start with --recover bucket",
                 (int)entry->key.size, (const char *)entry->key.data);
    return standing == TIER_NAMED || (standing == TIER_DISREGARDED && scope->has_disregarded);
}

static enum err object_listed(void *arg, const struct s3_entry *entry)
{
    const struct listing *listing = arg;
    struct tier_piece whole = {.modified_ms = entry->modified_ms};
    struct slice name = rest_of(entry->key, strlen(listing->scope->dir));
    if (name.size > 0 && name.data[0] > '9') /* the starts of many days may follow */
        return TIER_WALK_STOP;
    enum err err = ERR_OK;
    if (!tier_object_parse(name, &whole.object) || entry->size != tier_object_size(&whole.object) ||
        !is_listed(listing->scope, entry, whole.object.stamp, &err))
        return err;
    whole.first = whole.object.base;
    whole.next = whole.object.end;
    return listing->each_object(listing->arg, &whole);
}

enum err tier_walk_objects(const struct tier_scope *scope, int64_t offset,
                           enum err (*each)(void *arg, const struct tier_piece *whole), void *arg)
{
    struct listing listing = {.scope = scope, .each_object = each, .arg = arg};
    struct tier_name after;
    /* The dot sorts after the hyphen that follows an object's end. */
    (void)snprintf(after.text, sizeof(after.text), "%s%020" PRId64 ".", scope->dir, offset);
    enum err err = s3_list(scope->client, &(struct s3_listing){.prefix = scope->dir,
                                                               .after = after.text,
                                                               .each = object_listed,
                                                               .arg = &listing});
    return err == TIER_WALK_STOP ? ERR_OK : err;
}

void tier_walk_epoch(const struct epochs *epochs, int32_t epoch, int64_t *out_first,
                     int64_t *out_next)
{
    uint32_t at = 0, above = epochs->count;
    while (at < above) {
        uint32_t middle = at + (above - at) / 2;
        if (epochs->entries[middle].epoch <= epoch)
            at = middle + 1;
        else
            above = middle;
    }
    *out_next = at < epochs->count ? epochs->entries[at].start_offset : INT64_MAX;
    if (at > 0 && epochs->entries[at - 1].epoch == epoch)
        *out_first = epochs->entries[at - 1].start_offset;
    else
        *out_first = epoch < 0 ? 0 : *out_next;
}

static enum err piece_take(void *arg, const struct tier_piece *whole)
{
    struct tier_walk *walk = arg;
    struct tier_piece piece = *whole;
    tier_walk_epoch(&walk->scope->epochs, piece.object.epoch, &piece.first, &piece.next);
    piece.first = MAX(MAX(piece.first, whole->first), walk->cursor);
    piece.next = MIN(MIN(piece.next, whole->next), walk->to);
    if (piece.first >= piece.next)
        return ERR_OK;
    if (!tier_keys_has(walk->scope->keys, piece.object.key_id)) {
        walk->has_other_key |= piece.first == walk->cursor;
        return ERR_OK;
    }
    if (piece.first > walk->cursor) {
        walk->gap_end = MIN(walk->gap_end, piece.first);
        return ERR_OK;
    }
    enum err err = walk->each ? walk->each(walk->arg, &piece) : ERR_OK;
    walk->is_stopped = err != ERR_OK;
    if (err)
        return err;
    walk->cursor = piece.next;
    walk->gap_end = walk->gap_end > walk->cursor ? walk->gap_end : walk->to;
    walk->has_other_key = false;
    /* After an unclean election, the next piece can be in an object that was listed earlier. */
    walk->is_repeated = piece.next < whole->next;
    return walk->is_repeated || walk->cursor == walk->to ? TIER_WALK_STOP : ERR_OK;
}

int64_t tier_walk_loss_end(const struct tier_scope *scope, int64_t offset)
{
    int64_t span[2];
    for (size_t at = 0; at < scope->losses.size; at += sizeof(span)) {
        memcpy(span, scope->losses.data + at, sizeof(span));
        if (span[0] <= offset && offset < span[1])
            return span[1];
    }
    return offset;
}

/* An object that is put back is read again, because only the offsets without one are passed. */
static enum err gap_pass(struct tier_walk *walk)
{
    int64_t next = MIN(tier_walk_loss_end(walk->scope, walk->cursor), walk->gap_end);
    const struct tier_piece piece = {
        .object = {.base = walk->cursor, .end = next, .max_ms = TIER_WALK_EXPIRED_MS},
        .first = walk->cursor,
        .next = next};
    if (next <= walk->cursor)
        return ERR_OK;
    enum err err = walk->each ? walk->each(walk->arg, &piece) : ERR_OK;
    if (!err)
        walk->cursor = next;
    walk->is_repeated = !err;
    return err == TIER_WALK_STOP ? ERR_OK : err;
}

enum err tier_walk(struct tier_walk *walk)
{
    enum err err = ERR_OK;
    walk->is_repeated = true;
    while (!err && walk->is_repeated && walk->cursor < walk->to) {
        walk->is_repeated = walk->is_stopped = walk->has_other_key = false;
        walk->gap_end = walk->to;
        err = tier_walk_objects(walk->scope, walk->cursor, piece_take, walk);
        if (!err && walk->passes_losses && !walk->is_repeated && !walk->is_stopped)
            err = gap_pass(walk);
    }
    return err;
}

enum err tier_walk_gap(const struct tier_walk *walk)
{
    if (walk->has_other_key)
        diag_set(walk->scope->diag,
                 "the object with offset %" PRId64 " needs another key than bucket.key_file",
                 walk->cursor);
    else if (atomic_load(&walk->scope->ledger->is_doubted))
        diag_set(walk->scope->diag,
                 "the ledger names no complete object for the offsets %" PRId64 " to %" PRId64
                 ", and the bucket may have a later history than this server",
                 walk->cursor, walk->gap_end - 1);
    else
        diag_set(walk->scope->diag,
                 "the bucket has no complete object for the offsets %" PRId64 " to %" PRId64
                 "; put it back, or skip them with: " ACCEPT_FORMAT,
                 walk->cursor, walk->gap_end - 1, walk->cursor, walk->gap_end - 1);
    return ERR_NOT_FOUND;
}

/* --- the parts of an object ------------------------------------------------------------------- */

static enum err frames_read(const struct tier_scope *scope, const struct tier_object *object,
                            uint64_t position, size_t size, struct text *out)
{
    const struct tier_name name = tier_object_name(scope->dir, object);
    uint64_t number = position / TIER_SEAL_FRAME_SIZE, from = number * TIER_SEAL_FRAME_SIZE;
    uint64_t to = MIN((position + size + TIER_SEAL_FRAME_SIZE - 1) / TIER_SEAL_FRAME_SIZE *
                          TIER_SEAL_FRAME_SIZE,
                      tier_object_plain_size(object));
    struct tier_key key;
    size_t done = 0, skip = position - from;
    const struct tier_key *master = tier_keys_find(scope->keys, object->key_id);
    CHECK(master); /* no walk returns an object without its key */
    if (!tier_seal_derive(master, slice_text(name.text), &key))
        return ERR_NO_MEMORY;
    enum err err = s3_get_range(scope->client, name.text, tier_seal_size(from),
                                tier_seal_size(to - from), out);
    for (size_t at = 0; !err && done < size; skip = 0) {
        uint8_t *frame = (uint8_t *)out->data + at;
        size_t frame_size = MIN(out->size - at - TIER_SEAL_TAG_SIZE, (size_t)TIER_SEAL_FRAME_SIZE);
        size_t part = MIN(frame_size - skip, size - done);
        if (!tier_seal_frame_open(&key, number++, frame, frame_size))
            return ERR_CORRUPT;
        memmove(out->data + done, frame + skip, part);
        done += part;
        at += frame_size + TIER_SEAL_TAG_SIZE;
    }
    out->size = done;
    return err;
}

static enum err part_read(const struct tier_scope *scope, const struct tier_object *object,
                          uint64_t position, size_t size, struct text *out)
{
    if (object->key_id)
        return frames_read(scope, object, position, size, out);
    return s3_get_range(scope->client, tier_object_name(scope->dir, object).text, position, size,
                        out);
}

/* Returns whether to read a part again, because it may have been damaged in transit. */
static bool is_repeated(const struct tier_scope *scope, const struct tier_object *object,
                        const struct tier_block *block, enum err err, unsigned *attempts)
{
    if (err != ERR_CORRUPT)
        return false;
    if (++*attempts < 2)
        return true;
    const struct tier_name name = tier_object_name(scope->dir, object);
    /* A log that is about to continue after the bucket needs the object's state. */
    if (scope->needs_all)
        diag_set(scope->diag,
                 "the object %s is damaged; replace it, or move it out of the bucket, which gives "
                 "up its records",
                 name.text);
    else
        diag_set(scope->diag,
                 "the object %s is damaged; replace it, or skip the damage with: " ACCEPT_FORMAT,
                 name.text, block ? block->base : object->base,
                 (block ? block->end : object->end) - 1);
    return false;
}

enum err tier_walk_index(const struct tier_scope *scope, const struct tier_object *object,
                         struct text *out, struct tier_index *out_index)
{
    unsigned attempts = 0;
    enum err err;
    do {
        err = part_read(scope, object, object->data_size, object->index_size, out);
        if (!err && !tier_object_index_parse(object, text_slice(out), out_index))
            err = ERR_CORRUPT;
    } while (is_repeated(scope, object, NULL, err, &attempts));
    return err;
}

/* A batch has the epoch of its own cluster. After a restore, the log may number it differently. */
static void epoch_stamp(struct text *block, int32_t epoch)
{
    uint8_t *data = (uint8_t *)block->data;
    struct batch_header header;
    for (size_t at = 0; !batch_header_read(slice_make(data + at, block->size - at), &header);
         at += header.size)
        if (header.leader_epoch >= 0 && header.leader_epoch != epoch)
            batch_stamp(data + at, header.base_offset, epoch);
}

enum err tier_walk_block(const struct tier_scope *scope, const struct tier_object *object,
                         const struct tier_block *block, struct text *out)
{
    unsigned attempts = 0;
    enum err err;
    do {
        err = part_read(scope, object, block->position, block->size, out);
        if (!err && !tier_object_block_check(block, text_slice(out)))
            err = ERR_CORRUPT;
    } while (is_repeated(scope, object, block, err, &attempts));
    if (!err && object->epoch >= 0)
        epoch_stamp(out, MAX(object->epoch - tier_mapping_shift(scope), 0));
    return err;
}

enum err tier_walk_batch(const struct tier_scope *scope, const struct tier_object *object,
                         int64_t offset, struct batch_header *out)
{
    struct text bytes = {0};
    struct tier_index index;
    enum err err = tier_walk_index(scope, object, &bytes, &index);
    if (!err) {
        struct tier_block block =
            tier_object_block_at(&index, tier_object_block_find(&index, offset));
        err = tier_walk_block(scope, object, &block, &bytes);
    }
    struct slice rest = text_slice(&bytes);
    while (!err && !(err = batch_header_read(rest, out)) && batch_last_offset(out) < offset)
        rest = rest_of(rest, out->size);
    text_deinit(&bytes);
    return err;
}

enum err tier_walk_state(const struct tier_scope *scope, const struct tier_object *object,
                         struct epochs *out_epochs, struct text *out_producers)
{
    struct text bytes = {0};
    struct slice producers = SLICE_NULL;
    unsigned attempts = 0;
    enum err err;
    do {
        err = part_read(scope, object, (uint64_t)object->data_size + object->index_size,
                        object->state_size, &bytes);
        if (!err)
            err = tier_object_state_parse(text_slice(&bytes), out_epochs, &producers);
    } while (is_repeated(scope, object, NULL, err, &attempts));
    if (!err && out_producers) {
        text_add(out_producers, producers);
        err = out_producers->failed ? ERR_NO_MEMORY : ERR_OK;
    }
    text_deinit(&bytes);
    return err;
}

enum err tier_walk_put(const struct tier_scope *scope, const char *key, struct s3_body body)
{
    enum err err = s3_put(scope->client, key, &body);
    if (err != ERR_INVALID || !body.only_if_absent)
        return err;
    body.only_if_absent = false;
    return s3_put(scope->client, key, &body);
}

/* --- the start -------------------------------------------------------------------------------- */

struct tier_name tier_walk_start_name(const char *dir, struct tier_start start)
{
    struct tier_name name;
    int size = snprintf(name.text, sizeof(name.text), "%s" START_PREFIX "%020" PRId64 "-%" PRId64,
                        dir, start.offset, (int64_t)start.epoch + 1);
    if (start.stamp.number > 0)
        (void)snprintf(name.text + size, sizeof(name.text) - (size_t)size, "-%" PRIu64 "-%" PRIu64,
                       start.stamp.writer, start.stamp.number);
    return name;
}

bool tier_walk_start_parse(struct slice name, struct tier_start *out)
{
    uint64_t fields[4] = {0};
    (void)tier_object_numbers(name, strlen(START_PREFIX), fields, COUNT_OF(fields));
    if (fields[0] > INT64_MAX || fields[1] > INT32_MAX)
        return false;
    *out = (struct tier_start){(int64_t)fields[0], (int32_t)fields[1] - 1,
                               .stamp = {fields[2], fields[3]}};
    return slice_equal_text(name, tier_walk_start_name("", *out).text);
}

static enum err start_listed(void *arg, const struct s3_entry *entry)
{
    const struct listing *listing = arg;
    struct tier_start start;
    enum err err = ERR_OK;
    if (!tier_walk_start_parse(rest_of(entry->key, strlen(listing->scope->dir)), &start) ||
        !is_listed(listing->scope, entry, start.stamp, &err))
        return err;
    start.modified_ms = entry->modified_ms;
    return listing->each_start(listing->arg, start);
}

enum err tier_walk_starts(const struct tier_scope *scope, int64_t offset,
                          enum err (*each)(void *arg, struct tier_start start), void *arg)
{
    struct listing listing = {.scope = scope, .each_start = each, .arg = arg};
    struct tier_name prefix, after;
    (void)snprintf(prefix.text, sizeof(prefix.text), "%s" START_PREFIX, scope->dir);
    (void)snprintf(after.text, sizeof(after.text), "%s" START_PREFIX "%020" PRId64, scope->dir,
                   offset);
    enum err err = s3_list(scope->client, &(struct s3_listing){.prefix = prefix.text,
                                                               .after = after.text,
                                                               .each = start_listed,
                                                               .arg = &listing});
    return err == TIER_WALK_STOP ? ERR_OK : err;
}
