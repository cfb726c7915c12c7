// Messages with a per-message TTL, ordered by expiry time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/base/err.h"

struct jetstream_ttl_entry {
    int64_t until_ms;
    uint64_t seq;
};

/* A binary min-heap. A zeroed struct is an empty heap. */
struct jetstream_ttl {
    struct jetstream_ttl_entry *entries;
    size_t count;
    size_t capacity;
};

void jetstream_ttl_deinit(struct jetstream_ttl *ttl, struct budget *budget);
NODISCARD enum err jetstream_ttl_add(struct jetstream_ttl *ttl, struct budget *budget, uint64_t seq,
                                     int64_t until_ms);
/* Returns NULL if the heap is empty. */
const struct jetstream_ttl_entry *jetstream_ttl_first(const struct jetstream_ttl *ttl);
void jetstream_ttl_remove_first(struct jetstream_ttl *ttl);
