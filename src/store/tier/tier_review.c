// Finds damage among a partition's objects, and counts what retention would remove.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "store/tier/state.h"
#include "store/tier/tier_history.h"

struct reviewing {
    struct tier_review *review;
    struct tier_scope scope;
    struct text latest; /* of struct tier_object: the last listed object of each epoch */
};

static void problem_note(struct reviewing *r)
{
    if (r->review->problem_count++ == 0)
        r->review->problem = *r->scope.diag;
    r->scope.diag->text[0] = 0;
}

/* An epoch and an offset identify a record, unless a restore has used both again. */
static enum err overlap_check(struct reviewing *r, const struct tier_object *earlier,
                              const struct tier_object *later)
{
    struct batch_header one, other;
    enum err err = tier_walk_batch(&r->scope, earlier, earlier->end - 1, &one);
    if (!err)
        err = tier_walk_batch(&r->scope, later, earlier->end - 1, &other);
    if (!err && (one.base_offset != other.base_offset || one.crc != other.crc)) {
        diag_set(r->scope.diag, "two objects have different records at offset %" PRId64 ": %s, %s",
                 earlier->end - 1, tier_object_name(r->scope.dir, earlier).text,
                 tier_object_name("", later).text);
        err = ERR_CORRUPT;
    }
    if (err == ERR_CORRUPT)
        problem_note(r);
    return err == ERR_CORRUPT ? ERR_OK : err;
}

static enum err object_found(void *arg, const struct tier_piece *whole)
{
    struct reviewing *r = arg;
    const struct tier_object *object = &whole->object;
    if (whole->next <= r->review->first) {
        r->review->trash_bytes += object->data_size;
        return ERR_OK;
    }
    if (object->data_size == 0 || !tier_keys_has(r->scope.keys, object->key_id))
        return ERR_OK;
    for (size_t at = r->latest.size; at > 0; at -= sizeof(*object)) {
        struct tier_object earlier;
        memcpy(&earlier, r->latest.data + at - sizeof(earlier), sizeof(earlier));
        if (earlier.epoch != object->epoch)
            continue;
        memcpy(r->latest.data + at - sizeof(earlier), object, sizeof(earlier));
        return object->base < earlier.end ? overlap_check(r, &earlier, object) : ERR_OK;
    }
    text_add(&r->latest, slice_make(object, sizeof(*object)));
    return r->latest.failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err piece_count(void *arg, const struct tier_piece *piece)
{
    ((struct tier_review *)arg)->bytes += tier_tidy_bytes(piece);
    return ERR_OK;
}

static enum err piece_expire(void *arg, const struct tier_piece *piece)
{
    struct tier_review *review = arg;
    uint64_t bytes = tier_tidy_bytes(piece), rest = review->bytes - review->expired_bytes;
    if (tier_tidy_time_ms(piece) >= review->expired_ms &&
        (review->retention_bytes < 0 || rest < bytes + (uint64_t)review->retention_bytes))
        return TIER_WALK_STOP;
    review->expired_bytes += bytes;
    review->retained = piece->next;
    return ERR_OK;
}

static enum err pieces_review(struct reviewing *r)
{
    struct tier_review *review = r->review;
    const struct tier_walk whole = {&r->scope, review->first, review->end, .arg = review,
                                    .passes_losses = true};
    struct tier_walk walk = whole;
    enum err err;
    walk.each = piece_count;
    while (!(err = tier_walk(&walk)) && walk.cursor < walk.to) {
        if (tier_walk_gap(&walk))
            problem_note(r);
        walk.cursor = walk.gap_end;
    }
    walk = whole;
    walk.each = piece_expire;
    return err ? err : tier_walk(&walk);
}

enum err tier_review(const struct tier *tier, struct s3_client *client, struct tier_review *review,
                     struct diag *diag)
{
    struct tier_mapping mapping = {.stored = review->key.topic};
    struct reviewing r = {.review = review, .scope = tier_state_scope(tier, client, diag)};
    struct tier_history history = {0};
    enum err err = tier_keys_sync(tier->keys, client);
    if (!err && review->may_be_mapped)
        err = tier_mapping_load(&r.scope, &review->key, false, &mapping);
    r.scope.mapping = &mapping;
    r.scope.losses = review->losses;
    tier_mapping_dir(&r.scope, &mapping.stored, review->key.partition);
    if (!err)
        err = tier_history_find(&r.scope, &history);
    r.scope.epochs = history.epochs;
    review->first = review->retained = history.first;
    review->end = history.end;
    if (!err)
        err = pieces_review(&r);
    if (!err)
        err = tier_walk_objects(&r.scope, 0, object_found, &r);
    if ((err == ERR_CORRUPT || err == ERR_NOT_FOUND) && diag->text[0]) {
        problem_note(&r);
        err = ERR_OK;
    }
    text_deinit(&r.latest);
    epochs_deinit(&history.epochs);
    epochs_deinit(&mapping.epochs);
    return err;
}
