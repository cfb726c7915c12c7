// Joins an index that a job has loaded or verified with the entries in memory.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "store/log/read.h"
#include "store/log/tail_write.h"

/* Appends the entries of newer from position to on. Returns false if out of memory. */
static bool join(struct index *older, const struct index *newer, uint32_t to)
{
    const int64_t older_ms = older->timestamp_max_ms; /* also of batches after the last entry */
    if (newer->timestamp_max_ms > older->timestamp_max_ms) {
        older->timestamp_max_ms = newer->timestamp_max_ms;
        older->timestamp_max_offset = newer->timestamp_max_offset;
    }
    if (newer->thinned > 0 && older->saved > 0) /* new files would have fewer entries */
        older->saved = older->count + newer->saved;
    else if (older->saved != older->count + newer->saved)
        older->saved = 0; /* the files must be written again */
    uint32_t first = 0;
    while (first < newer->count && newer->entries[first].position < to)
        first++;
    size_t count = (size_t)older->count + newer->count - first;
    struct index_entry *all = realloc(older->entries, (count + 1) * sizeof(*all));
    if (!all)
        return false;
    for (uint32_t i = first; i < newer->count; i++) {
        all[older->count] = newer->entries[i];
        all[older->count++].timestamp_ms = MAX(older_ms, newer->entries[i].timestamp_ms);
    }
    older->entries = all;
    older->capacity = older->count;
    older->bytes_since = newer->bytes_since;
    older->thinned = newer->thinned;
    return true;
}

void read_index_install(struct store_log *log, struct segment *segment, struct index *older,
                        uint32_t to, const struct read_window *window)
{
    bool is_verification = to > 0 && segment->unverified_to == to && !window->is_index_unverified;
    if ((segment->index_from != to && !is_verification) || !join(older, &segment->index, to))
        return;
    segment_index_clear(log, segment);
    segment->index = *older;
    index_init(older);
    segment->index_from = 0;
    segment->unverified_to = window->is_index_unverified ? to : 0;
    segment->has_unknown_times = window->is_index_partial;
    /* Without new files, the segment would be walked whenever its log opens. */
    segment->is_index_due = window->is_index_rebuilt && segment->index.count > 0;
    segment_index_limit(log, segment);
    if (segment->is_index_due && log->quiet.purpose == LOG_STAYS)
        (void)tail_write_start(log, false);
}
