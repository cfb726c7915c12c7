// Joins adjacent ranges without a match, and keeps the long ones.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/skips.h"

#include <string.h>

#include "jetstream/index/memory.h"
#include "lib/base/shrinkable.h"

/* Fewer sequences are scanned again quickly. */
#define LENGTH_MIN SHRINKABLE("jetstream/index: shortest skipped range", 16384U, 1)

static void keep_open(struct jetstream_skips *skips, struct budget *budget, uint64_t first_seq)
{
    const size_t size = sizeof(*skips->ranges);
    if (skips->count > 0 && skips->ranges[0].to <= first_seq) {
        memmove(skips->ranges, skips->ranges + 1, (skips->count - 1) * size);
        skips->ranges[skips->count - 1] = skips->open;
        return;
    }
    struct jetstream_skip *ranges = jetstream_memory_resize(
        budget, skips->ranges, skips->count * size, (skips->count + 1) * size);
    if (!ranges)
        return;
    skips->ranges = ranges;
    skips->ranges[skips->count++] = skips->open;
}

void jetstream_skips_add(struct jetstream_skips *skips, struct budget *budget,
                         struct jetstream_skip range, uint64_t first_seq)
{
    struct jetstream_skip *open = &skips->open;
    if (range.from <= open->to) {
        open->to = MAX(open->to, range.to);
        return;
    }
    if (open->to - open->from >= LENGTH_MIN && open->to > first_seq)
        keep_open(skips, budget, first_seq);
    *open = range;
}

uint64_t jetstream_skips_pass(const struct jetstream_skips *skips, uint64_t seq)
{
    size_t low = 0, high = skips->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (skips->ranges[middle].to <= seq)
            low = middle + 1;
        else
            high = middle;
    }
    const struct jetstream_skip *range = low < skips->count ? &skips->ranges[low] : &skips->open;
    return range->from <= seq ? MAX(seq, range->to) : seq;
}

void jetstream_skips_deinit(struct jetstream_skips *skips, struct budget *budget)
{
    (void)jetstream_memory_resize(budget, skips->ranges, skips->count * sizeof(*skips->ranges), 0);
    *skips = (struct jetstream_skips){.count = 0};
}
