// Collects the sequences of changed messages.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/changes.h"

#include <stdlib.h>

#include "jetstream/index/memory.h"

#define CAPACITY_MIN ((size_t)16)

void jetstream_changes_abandon(struct jetstream_changes *changes)
{
    if (changes->seqs)
        jetstream_memory_resize(changes->budget, changes->seqs,
                                changes->capacity * sizeof(*changes->seqs), 0);
    *changes = (struct jetstream_changes){.from_seq = 0};
}

static bool grow(struct jetstream_changes *changes)
{
    size_t capacity = MAX(changes->capacity * 2, CAPACITY_MIN);
    if (changes->count > changes->work_left || (changes->budget && budget_is_full(changes->budget)))
        return false;
    uint64_t *seqs =
        jetstream_memory_resize(changes->budget, changes->seqs, changes->capacity * sizeof(*seqs),
                                capacity * sizeof(*seqs));
    if (!seqs)
        return false;
    changes->seqs = seqs;
    changes->capacity = capacity;
    return true;
}

void jetstream_changes_append(struct jetstream_changes *changes, uint64_t seq)
{
    if (changes->count < changes->capacity || grow(changes))
        changes->seqs[changes->count++] = seq;
    else
        jetstream_changes_abandon(changes);
}

static int compare(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return left < right ? -1 : left > right;
}

void jetstream_changes_sort(struct jetstream_changes *changes)
{
    size_t count = 0;
    if (changes->count > changes->sorted_count)
        qsort(changes->seqs, changes->count, sizeof(*changes->seqs), compare);
    for (size_t i = 0; i < changes->count && changes->seqs[i] < changes->from_seq; i++)
        if (count == 0 || changes->seqs[i] != changes->seqs[count - 1])
            changes->seqs[count++] = changes->seqs[i];
    changes->count = changes->sorted_count = count;
}
