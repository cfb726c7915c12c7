// Finds and deletes the copies that were written before their records were compacted.
// SPDX-License-Identifier: Apache-2.0
//
// A topic can be compacted while its tiering is off. Its earlier objects then still match its
// offsets and epochs, but have records that compaction has removed. The leader copies the compacted
// range again, in order. Objects are listed before the new copy is written, so that a leader never
// deletes the copy that its successor has written meanwhile.
#include "store/tier/state.h"

struct search {
    const struct tier_scope *scope;
    struct tier_renewal *renewal;
};

static enum err object_found(void *arg, const struct tier_piece *whole)
{
    const struct search *search = arg;
    const struct tier_scope *scope = search->scope;
    struct tier_renewal *renewal = search->renewal;
    const struct tier_object *object = &whole->object, *wanted = &renewal->wanted;
    if (object->end > wanted->end)
        return TIER_WALK_STOP;
    if (object->epoch != wanted->epoch || (object->key_id != 0 && object->key_id != scope->key->id))
        return ERR_OK;
    if (object->base == wanted->base && object->end == wanted->end &&
        object->data_size == wanted->data_size && object->max_ms == wanted->max_ms)
        renewal->exists = true;
    else if (scope->first < scope->start && object->base < scope->start)
        return ERR_OK; /* it has records that are not on the disk */
    else if (renewal->older.size == TIER_DELETE_COUNT_MAX * sizeof(*object))
        renewal->has_more = true;
    else
        text_add(&renewal->older, slice_make(object, sizeof(*object)));
    return renewal->older.failed ? ERR_NO_MEMORY : ERR_OK;
}

enum err tier_renew_find(const struct tier_scope *scope, struct tier_renewal *renewal)
{
    struct search search = {scope, renewal};
    return tier_walk_objects(scope, renewal->wanted.base, object_found, &search);
}

enum err tier_renew_finish(const struct tier_scope *scope, const struct tier_renewal *renewal)
{
    struct tier_object object;
    enum err err = ERR_OK;
    for (size_t at = 0; !err && at < renewal->older.size; at += sizeof(object)) {
        memcpy(&object, renewal->older.data + at, sizeof(object));
        err = s3_delete(scope->client, tier_object_name(scope->dir, &object).text);
    }
    return err;
}
