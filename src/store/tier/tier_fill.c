// Writes an object with one empty batch for each gap that the undoing of a trim would expose.
// SPDX-License-Identifier: Apache-2.0
//
// Readers pass such a batch as they do after a compaction. The object has the stamp of the start,
// so exactly the histories that have given up these records name it.
#include "store/tier/tier_fill.h"

#include <inttypes.h>

#include "lib/record/build.h"
#include "store/tier/state.h"

/* With 0, retention would wait here as if the records had been written during the restore. */
#define EXPIRED_MS 1

/* Appends the three parts, and sets their sizes. */
static bool parts_write(struct tier_object *object, const struct epochs *epochs, struct text *out)
{
    const struct batch_header header = {.base_offset = object->base,
                                        .last_offset_delta =
                                            (int32_t)(object->end - object->base - 1),
                                        .leader_epoch = object->epoch};
    const struct tier_block block = {
        .base = object->base, .end = object->end, .max_ms = -1, .size = BATCH_HEADER_SIZE};
    struct text index = {0}, state = {0};
    struct codec_output batch;
    codec_output_init(&batch, BATCH_HEADER_SIZE);
    tier_object_index_add(&index, &block);
    tier_object_index_end(&index, NULL, 0);
    tier_object_state_write(&state, epochs, SLICE_NULL);
    bool is_built = build_empty(&header, &batch) == ERR_OK && !index.failed && !state.failed;
    if (is_built) {
        DCHECK(tier_object_block_check(&block, slice_make(batch.data, batch.size)));
        text_add(out, slice_make(batch.data, batch.size));
        text_add(out, text_slice(&index));
        text_add(out, text_slice(&state));
    }
    object->data_size = block.size;
    object->index_size = (uint32_t)index.size;
    object->state_size = (uint32_t)state.size;
    codec_output_deinit(&batch);
    text_deinit(&index);
    text_deinit(&state);
    return is_built && !out->failed;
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
                 "are lost; readers skip them because of the object %s",
                 object.base, object.end - 1, name.text);
    text_deinit(&plain);
    text_deinit(&sealed);
    return err;
}

enum err tier_fill(const struct tier *tier, const struct tier_scope *scope,
                   const struct tier_history *history, struct tier_start cancelled)
{
    struct tier_scope whole = *scope;
    struct tier_walk walk = {.scope = &whole,
                             .cursor = MAX(history->first, scope->first),
                             .to = MIN(history->end, cancelled.offset)};
    enum err err = ERR_OK;
    whole.epochs = history->epochs;
    while (!err && !(err = tier_walk(&walk)) && walk.cursor < walk.to) {
        struct tier_object object = {.base = walk.cursor,
                                     .max_ms = EXPIRED_MS,
                                     .stamp = cancelled.stamp,
                                     .epoch = epochs_at(&whole.epochs, walk.cursor),
                                     .key_id = scope->keys->key.id};
        int64_t first, next;
        if (walk.has_other_key)
            return tier_walk_gap(&walk);
        tier_walk_epoch(&whole.epochs, object.epoch, &first, &next);
        int64_t count = MIN(walk.gap_end, next) - object.base; /* invariant 1 */
        CHECK(count > 0);
        walk.cursor = object.end = object.base + MIN(count, (int64_t)INT32_MAX);
        err = object_put(tier, &whole, object);
    }
    return err;
}
