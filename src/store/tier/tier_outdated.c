// Finds objects that were written before compaction removed records from their range.
// SPDX-License-Identifier: Apache-2.0
//
// A topic can be compacted while its tiering is off. Its earlier objects still match its offsets
// and epochs, so the removed records would return once the segment has left the disk. Such a
// segment stays until an operator has removed the objects; a deposed leader must not delete them.
//
// Neither sign suffices alone: replicas compact independently, so their sizes differ, and a copied
// data directory has later times.
#include "store/tier/state.h"

#define LISTING_PRECISION_MS 1000 /* S3 rounds the time of an object down */

struct search {
    const struct tier_scope *scope;
    const struct tier_outdated_segment *segment;
    int64_t modified_ms; /* of the segment's file */
    uint64_t size;       /* of all objects that share offsets with it */
    bool has_older;
    struct tier_object older;
};

bool tier_outdated_prepare(const struct store_log *log, struct tier_outdated *out)
{
    int64_t end = log->compaction.clean_end;
    *out = (struct tier_outdated){.clean_end = end,
                                  .layout = log->compaction.layout,
                                  .limit = end > log->start ? log->start : INT64_MAX};
    if (end <= log->start || log->state != LOG_OPEN || !log->config->remote)
        return true;
    out->limit = INT64_MAX;
    for (uint32_t i = 0; i + 1 < log->segments.count && log->segments.items[i]->base < end; i++) {
        const struct segment *segment = log->segments.items[i];
        int64_t next = log->segments.items[i + 1]->base;
        char path[LOG_PATH_SIZE];
        if (next <= log->start)
            continue;
        if (out->count == TIER_OUTDATED_SEGMENT_COUNT_MAX) {
            out->limit = segment->base;
            break;
        }
        /* Objects need not have the trimmed part of a segment, so its size proves nothing. */
        out->segments[out->count++] =
            (struct tier_outdated_segment){.first = MAX(segment->base, log->start),
                                           .next = next,
                                           .size = segment->base < log->start ? 0 : segment->size,
                                           .path_at = out->paths.size};
        segment_path(log, segment->base, ".log", path);
        text_add(&out->paths, slice_make(path, strlen(path) + 1));
    }
    return !out->paths.failed;
}

/* Objects that a walk would pass over count too, because a read from a later offset may use them.
 */
static enum err object_found(void *arg, const struct tier_piece *whole)
{
    struct search *search = arg;
    int64_t first, next;
    tier_walk_epoch(&search->scope->epochs, whole->object.epoch, &first, &next);
    first = MAX(MAX(first, whole->first), search->segment->first);
    if (first >= MIN(MIN(next, whole->next), search->segment->next))
        return ERR_OK;
    search->size += whole->object.data_size;
    if (!search->has_older && whole->modified_ms + LISTING_PRECISION_MS <= search->modified_ms) {
        search->has_older = true;
        search->older = whole->object;
    }
    return ERR_OK;
}

enum err tier_outdated_find(const struct tier_work *work, struct tier_outdated *outdated)
{
    struct os *os = work->tier->store->os;
    for (unsigned i = 0; i < outdated->count && !outdated->is_found; i++) {
        const struct tier_outdated_segment *segment = &outdated->segments[i];
        const char *path = outdated->paths.data + segment->path_at;
        struct os_stat stat;
        if (os->ops->stat(os, path, &stat) < 0) {
            diag_set(work->scope.diag, "cannot read the time of %s", path);
            return ERR_IO;
        }
        struct search search = {
            .scope = &work->scope, .segment = segment, .modified_ms = stat.modified_ms};
        enum err err = tier_walk_objects(&work->scope, segment->first, object_found, &search);
        if (err)
            return err;
        outdated->is_found = search.has_older && search.size > segment->size;
        if (outdated->is_found) {
            outdated->limit = segment->first;
            outdated->object = search.older;
        }
    }
    return ERR_OK;
}

int64_t tier_outdated_limit(const struct tier_outdated *outdated, const struct store_log *log)
{
    bool is_current = !log->compaction.run && log->compaction.layout == outdated->layout &&
                      log->compaction.clean_end == outdated->clean_end;
    return is_current ? outdated->limit : log->start;
}

void tier_outdated_explain(const struct tier_outdated *outdated, const struct tier_scope *scope,
                           bool leads, struct diag *out)
{
    /* Only the leader copies the records again, and only those on its own disk. */
    bool is_on_disk = MAX(outdated->object.base, scope->first) >= scope->start;
    diag_set(out,
             "the object %s has records that compaction has removed, so no segment leaves the "
             "disk; %s",
             tier_object_name(scope->dir, &outdated->object).text,
             !leads ? "the partition's leader reports the remedy"
             : is_on_disk
                 ? "move that object out of the bucket"
                 : "trim the partition to that object's end, which discards all older records");
}
