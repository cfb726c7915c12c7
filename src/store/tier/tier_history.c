// Derives a log's range and epochs from the last object of the highest epoch.
// SPDX-License-Identifier: Apache-2.0
#include "store/tier/tier_history.h"

#include <inttypes.h>

#include "store/tier/state.h"
#include "store/tier/tier_fill.h"

#define GAPS_NAMED_MAX 8

/* The trims that a restore undoes. */
struct undo {
    const struct tier_scope *scope;
    int64_t before_ms;
    int64_t oldest;            /* the first offset that an object has; -1: nothing is undone */
    struct tier_start highest; /* of the undone starts; its offset is 0 if there is none */
};

struct search {
    struct undo *undo;
    struct tier_history *history;
    struct tier_object newest;
    struct tier_start start;
};

/* A start whose objects are gone stays, because it may be the only evidence of the log's end. */
static bool is_undone(const struct undo *undo, struct tier_start start)
{
    return undo->oldest >= 0 && start.offset > undo->oldest && start.modified_ms >= undo->before_ms;
}

static enum err newest_found(void *arg, const struct tier_piece *whole)
{
    struct tier_object *newest = arg;
    if (whole->object.epoch >= newest->epoch)
        *newest = whole->object;
    return ERR_OK;
}

static enum err start_found(void *arg, struct tier_start start)
{
    struct search *search = arg;
    int64_t first, next;
    tier_walk_epoch(&search->history->epochs, start.epoch, &first, &next);
    if (is_undone(search->undo, start))
        search->undo->highest = start;
    else if (start.epoch >= search->newest.epoch || (first < next && start.offset <= next))
        search->start = start;
    return ERR_OK;
}

struct earlier {
    const struct epochs_entry *before;
    struct tier_object object;
};

static enum err earlier_found(void *arg, const struct tier_piece *whole)
{
    struct earlier *earlier = arg;
    if (whole->first >= earlier->before->start_offset)
        return TIER_WALK_STOP;
    if (whole->object.epoch >= earlier->object.epoch &&
        whole->object.epoch <= earlier->before->epoch)
        earlier->object = whole->object;
    return ERR_OK;
}

/* An object has only the epochs from the log's start at the time of its copy. If that trim is not
 * in the bucket, or has been undone, an earlier object has the others. */
static enum err epochs_extend(const struct tier_scope *scope, struct tier_history *history,
                              bool *out_has_grown)
{
    const struct epochs_entry *oldest = history->epochs.entries;
    struct earlier earlier = {oldest, {.epoch = -1}};
    struct epochs longer = {0};
    *out_has_grown = false;
    if (history->epochs.count == 0 || oldest->start_offset <= history->first)
        return ERR_OK;
    enum err err = tier_walk_objects(scope, history->first, earlier_found, &earlier);
    if (err || earlier.object.end == 0 || !tier_keys_has(scope->keys, earlier.object.key_id))
        return err;
    err = tier_walk_state(scope, &earlier.object, &longer, NULL);
    epochs_truncate_end(&longer, MIN(oldest->start_offset, earlier.object.end));
    /* The start may have been inside the first batch of the object itself. */
    if (!err && longer.count == 0)
        err = epochs_add(&longer, earlier.object.epoch, earlier.object.base);
    *out_has_grown = !err && longer.count > 0;
    for (uint32_t i = 0; i < history->epochs.count && !err; i++)
        err = epochs_add(&longer, oldest[i].epoch, oldest[i].start_offset);
    epochs_deinit(&history->epochs);
    history->epochs = longer;
    return err;
}

static enum err find(const struct tier_scope *scope, struct undo *undo, struct tier_history *out)
{
    struct search search = {.undo = undo, .history = out, .newest.epoch = -1, .start.epoch = -1};
    struct tier_object *newest = &search.newest;
    const struct tier_mapping *mapping = tier_mapping_shift(scope) > 0 ? scope->mapping : NULL;
    if (mapping) /* late copies by the earlier owner do not count */
        newest->epoch = mapping->shift;
    enum err err = tier_walk_objects(scope, 0, newest_found, newest);
    if (!err && !tier_keys_has(scope->keys, newest->key_id))
        err = tier_walk_gap(
            &(struct tier_walk){.scope = scope, .cursor = newest->base, .has_other_key = true});
    if (!err && newest->end > 0)
        err = tier_walk_state(scope, newest, &out->epochs, NULL);
    if (!err && newest->end == 0 && mapping) {
        newest->end = mapping->end;
        err = tier_mapping_to_bucket(mapping, &(struct epochs){0}, &out->epochs);
    }
    epochs_truncate_end(&out->epochs, newest->end);
    for (bool has_grown = true; !err && has_grown;) {
        err = tier_walk_starts(scope, search.start.offset, start_found, &search);
        out->first = MAX(search.start.offset, mapping ? mapping->first : 0);
        if (!err)
            err = epochs_extend(scope, out, &has_grown);
    }
    out->end = MAX(newest->end, search.start.offset);
    out->epoch = MAX(newest->epoch, search.start.epoch);
    return err;
}

enum err tier_history_find(const struct tier_scope *scope, struct tier_history *out)
{
    return find(scope, &(struct undo){.oldest = -1}, out);
}

static enum err start_cancel(void *arg, struct tier_start start)
{
    const struct undo *undo = arg;
    return is_undone(undo, start)
               ? s3_delete(undo->scope->client, tier_walk_start_name(undo->scope->dir, start).text)
               : ERR_OK;
}

static enum err oldest_found(void *arg, const struct tier_piece *whole)
{
    *(int64_t *)arg = whole->first;
    return TIER_WALK_STOP;
}

/* The starts are deleted last, because only they show a repetition which gaps were trimmed. */
enum err tier_history_restore(const struct tier *tier, const struct tier_scope *scope,
                              struct tier_history *out)
{
    struct undo undo = {.scope = scope, .before_ms = tier->before_ms, .oldest = -1};
    enum err err =
        undo.before_ms > 0 ? tier_walk_objects(scope, 0, oldest_found, &undo.oldest) : ERR_OK;
    if (!err)
        err = find(scope, &undo, out);
    out->first = MAX(out->first, MIN(undo.oldest, out->end));
    if (err || undo.highest.offset == 0)
        return err;
    err = tier_fill(tier, scope, out, undo.highest);
    return err ? err : tier_walk_starts(scope, undo.oldest + 1, start_cancel, &undo);
}

enum err tier_history_gaps(const struct tier_scope *scope, const struct tier_history *history,
                           uint64_t *out_count, struct diag *out_text)
{
    struct tier_scope whole = *scope;
    struct tier_walk walk = {
        .scope = &whole, .cursor = MAX(history->first, scope->first), .to = history->end};
    enum err err;
    whole.epochs = history->epochs;
    *out_count = 0;
    out_text->text[0] = 0;
    while (!(err = tier_walk(&walk)) && walk.cursor < walk.to) {
        const struct diag earlier = *out_text;
        if (walk.has_other_key)
            return tier_walk_gap(&walk);
        if ((*out_count)++ < GAPS_NAMED_MAX)
            diag_set(out_text, "%s%s%" PRId64 " to %" PRId64, earlier.text,
                     earlier.text[0] ? ", " : "", walk.cursor, walk.gap_end - 1);
        walk.cursor = walk.gap_end;
    }
    return err;
}
