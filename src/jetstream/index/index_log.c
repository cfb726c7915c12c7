// A log of an index's recent removals, from which filters update their counts.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/index_state.h"

#include "jetstream/index/memory.h"
#include "lib/base/shrinkable.h"

#define LOG_AT_FIRST SHRINKABLE("jetstream/index: log of removals", 32U, 2)
#define LOG_MAX      65536
/* A filter that falls behind the log must recount; the log is sized to make that rare. */
#define MESSAGES_PER_REMOVAL 64

/* Drops the oldest removal, and its subject if that was the subject's last message. */
static void forget(struct jetstream_index *index)
{
    uint32_t subject = index->log[index->log_start % index->log_capacity].subject;
    const struct jetstream_chain *chain = jetstream_subjects_at(&index->subjects, subject);
    if (chain->count == 0 && chain->first_block == (uint32_t)index->log_start)
        jetstream_subjects_remove(&index->subjects, subject);
    index->log_start++;
}

void jetstream_index_log_clear(struct jetstream_index *index)
{
    while (index->log_start < index->log_end)
        forget(index);
    index->log_start = ++index->log_end;
}

static void grow(struct jetstream_index *index)
{
    size_t capacity = index->log_capacity * 2;
    size_t size = capacity * sizeof(*index->log);
    if (capacity > LOG_MAX || capacity > index->messages / MESSAGES_PER_REMOVAL ||
        (index->budget && budget_is_full(index->budget)))
        return;
    struct jetstream_removal *log = jetstream_memory_resize(index->budget, NULL, 0, size);
    if (!log)
        return;
    for (uint64_t i = index->log_start; i < index->log_end; i++)
        log[i % capacity] = index->log[i % index->log_capacity];
    jetstream_memory_resize(index->budget, index->log, size / 2, 0);
    index->log = log;
    index->log_capacity = capacity;
}

void jetstream_index_log_add(struct jetstream_index *index, uint64_t seq, uint32_t subject)
{
    const struct jetstream_chain *chain = jetstream_subjects_at(&index->subjects, subject);
    if (index->log_capacity == 0) {
        if (chain->count == 0)
            jetstream_subjects_remove(&index->subjects, subject);
        return;
    }
    if (chain->count == 0)
        jetstream_subjects_mut(&index->subjects, subject)->first_block = (uint32_t)index->log_end;
    if (index->log_end - index->log_start == index->log_capacity)
        grow(index);
    if (index->log_end - index->log_start == index->log_capacity)
        forget(index);
    index->log[index->log_end++ % index->log_capacity] =
        (struct jetstream_removal){.seq = seq, .subject = subject};
}

bool jetstream_index_attach(struct jetstream_index *index)
{
    if (index->log_capacity == 0) {
        index->log =
            jetstream_memory_resize(index->budget, NULL, 0, LOG_AT_FIRST * sizeof(*index->log));
        if (!index->log)
            return false;
        index->log_capacity = LOG_AT_FIRST;
    }
    index->filter_count++;
    return true;
}

void jetstream_index_detach(struct jetstream_index *index)
{
    if (--index->filter_count > 0)
        return;
    jetstream_index_log_clear(index);
    jetstream_memory_resize(index->budget, index->log, index->log_capacity * sizeof(*index->log),
                            0);
    index->log = NULL;
    index->log_capacity = 0;
}
