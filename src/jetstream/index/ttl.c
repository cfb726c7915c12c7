// A heap of messages ordered by expiry time.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/ttl.h"

#include "jetstream/index/memory.h"

#define CAPACITY_MIN 64

void jetstream_ttl_deinit(struct jetstream_ttl *ttl, struct budget *budget)
{
    (void)jetstream_memory_resize(budget, ttl->entries, ttl->capacity * sizeof(*ttl->entries), 0);
    *ttl = (struct jetstream_ttl){0};
}

enum err jetstream_ttl_add(struct jetstream_ttl *ttl, struct budget *budget, uint64_t seq,
                           int64_t until_ms)
{
    if (ttl->count == ttl->capacity) {
        size_t capacity = MAX(ttl->capacity * 2, (size_t)CAPACITY_MIN);
        size_t size = sizeof(*ttl->entries);
        struct jetstream_ttl_entry *entries = jetstream_memory_grow_always(
            budget, ttl->entries, ttl->capacity * size, capacity * size);
        if (!entries)
            return ERR_NO_MEMORY;
        ttl->entries = entries;
        ttl->capacity = capacity;
    }
    size_t at = ttl->count++;
    for (; at > 0 && ttl->entries[(at - 1) / 2].until_ms > until_ms; at = (at - 1) / 2)
        ttl->entries[at] = ttl->entries[(at - 1) / 2];
    ttl->entries[at] = (struct jetstream_ttl_entry){until_ms, seq};
    return ERR_OK;
}

const struct jetstream_ttl_entry *jetstream_ttl_first(const struct jetstream_ttl *ttl)
{
    return ttl->count > 0 ? ttl->entries : NULL;
}

void jetstream_ttl_remove_first(struct jetstream_ttl *ttl)
{
    struct jetstream_ttl_entry last = ttl->entries[--ttl->count];
    size_t at = 0;
    for (size_t child = 1; child < ttl->count; child = at * 2 + 1) {
        if (child + 1 < ttl->count &&
            ttl->entries[child + 1].until_ms < ttl->entries[child].until_ms)
            child++;
        if (ttl->entries[child].until_ms >= last.until_ms)
            break;
        ttl->entries[at] = ttl->entries[child];
        at = child;
    }
    ttl->entries[at] = last;
}
