// Writes an object without records for the offsets that were trimmed before they had a copy.
// SPDX-License-Identifier: Apache-2.0
//
// Readers stop there as at damage, but retention passes. The object has the stamp of the start,
// so exactly the histories that have given up these records name it.
//
// A gap can also be an object that is only missing, at which readers must wait. A log is copied in
// order, so the offsets that it still had when it copied a later object had a copy too.
#include "store/tier/tier_fill.h"

#include <inttypes.h>

#include "store/tier/state.h"

/* Appends the index and the state, and sets their sizes. */
static bool parts_write(struct tier_object *object, const struct epochs *epochs, struct text *out)
{
    struct text state = {0};
    tier_object_index_end(out, NULL, 0);
    tier_object_state_write(&state, epochs, SLICE_NULL);
    object->index_size = (uint32_t)out->size;
    object->state_size = (uint32_t)state.size;
    text_add(out, text_slice(&state));
    bool is_built = !state.failed && !out->failed;
    text_deinit(&state);
    return is_built;
}

static bool frames_write(const struct tier_key *master, const char *name, struct slice plain,
                         struct text *out)
{
    static const uint8_t tag[TIER_SEAL_TAG_SIZE];
    struct tier_key key;
    if (!tier_seal_derive(master, slice_text(name), &key))
        return false;
    for (size_t at = 0; at < plain.size; at += TIER_SEAL_FRAME_SIZE) {
        size_t size = MIN(plain.size - at, (size_t)TIER_SEAL_FRAME_SIZE), position = out->size;
        text_add(out, slice_make(plain.data + at, size));
        text_add(out, slice_make(tag, sizeof(tag)));
        if (out->failed || !tier_seal_frame(&key, at / TIER_SEAL_FRAME_SIZE,
                                            (uint8_t *)out->data + position, size))
            return false;
    }
    return true;
}

static enum err object_put(const struct tier *tier, const struct tier_scope *scope,
                           struct tier_object object)
{
    struct os *os = tier->store->os;
    struct text plain = {0}, sealed = {0};
    const struct text *bytes = object.key_id ? &sealed : &plain;
    os->ops->random(os, &object.id, sizeof(object.id));
    enum err err = parts_write(&object, &scope->epochs, &plain) ? ERR_OK : ERR_NO_MEMORY;
    const struct tier_name name = tier_object_name(scope->dir, &object);
    if (!err && object.key_id &&
        !frames_write(&scope->keys->key, name.text, text_slice(&plain), &sealed))
        err = ERR_NO_MEMORY;
    if (!err)
        err = s3_put(scope->client, name.text,
                     &(struct s3_body){.size = bytes->size, .data = bytes->data});
    if (!err)
        log_warn(tier->store->logger, "bucket",
                 "the trimmed offsets %" PRId64 " to %" PRId64 " have no copy, so their records "
                 "are lost; readers stop at the object %s until leat topic accept-loss skips them",
                 object.base, object.end - 1, name.text);
    text_deinit(&plain);
    text_deinit(&sealed);
    return err;
}

static enum err following_found(void *arg, const struct tier_piece *piece)
{
    *(struct tier_object *)arg = piece->object;
    return TIER_WALK_STOP;
}

/* Finds the log's start at the time when the object after the gap was copied, or 0 if that is
 * unknown. The object's epochs begin there. */
static enum err start_after(const struct tier_walk *gap, int64_t *out_start)
{
    struct tier_object following = {0};
    struct epochs epochs = {0};
    enum err err = tier_walk(&(struct tier_walk){.scope = gap->scope,
                                                 .cursor = gap->gap_end,
                                                 .to = gap->to,
                                                 .each = following_found,
                                                 .arg = &following});
    if (!err && following.end > 0)
        err = tier_walk_state(gap->scope, &following, &epochs, NULL);
    *out_start = !err && epochs.count > 0 ? epochs.entries[0].start_offset : 0;
    epochs_deinit(&epochs);
    return err == ERR_CORRUPT ? ERR_OK : err;
}

static enum err gap_fill(const struct tier *tier, const struct tier_walk *gap,
                         struct tier_start cancelled)
{
    const struct tier_scope *scope = gap->scope;
    int64_t lost_end = gap->gap_end, first, next;
    /* With a trim to the very end of a gap, the operator gives up a missing object. */
    enum err err = cancelled.offset == gap->gap_end ? ERR_OK : start_after(gap, &lost_end);
    lost_end = MIN(lost_end, MIN(gap->gap_end, cancelled.offset));
    for (int64_t base = gap->cursor; !err && base < lost_end;) {
        struct tier_object object = {.base = base,
                                     .max_ms = TIER_WALK_EXPIRED_MS,
                                     .stamp = cancelled.stamp,
                                     .epoch = epochs_at(&scope->epochs, base),
                                     .key_id = scope->keys->key.id};
        tier_walk_epoch(&scope->epochs, object.epoch, &first, &next);
        int64_t count = MIN(lost_end, next) - base; /* invariant 1 */
        CHECK(count > 0);
        base = object.end = base + MIN(count, (int64_t)INT32_MAX);
        err = object_put(tier, scope, object);
    }
    return err;
}

enum err tier_fill(const struct tier *tier, const struct tier_scope *scope,
                   const struct tier_history *history, struct tier_start cancelled)
{
    struct tier_scope whole = *scope;
    struct tier_walk walk = {
        .scope = &whole, .cursor = MAX(history->first, scope->first), .to = history->end};
    enum err err = ERR_OK;
    whole.epochs = history->epochs;
    while (!err && !(err = tier_walk(&walk)) && walk.cursor < MIN(walk.to, cancelled.offset)) {
        err = walk.has_other_key ? tier_walk_gap(&walk) : gap_fill(tier, &walk, cancelled);
        walk.cursor = walk.gap_end;
    }
    return err;
}
