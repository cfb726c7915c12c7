// A slab allocator for millions of small objects with 30-bit addresses.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/cow.h"

/* Sizes are counted in cells of 8 bytes. */
enum {
    JETSTREAM_SLAB_OBJECT_MAX = 32, /* cells */
    JETSTREAM_SLAB_PAGE_BITS = 9,
    JETSTREAM_SLAB_PAGE_SIZE = 1 << JETSTREAM_SLAB_PAGE_BITS,
};

struct jetstream_slab_page {
    uint64_t *data;
    uint32_t generation; /* for the caller: see jetstream_slab_renew() */
    uint32_t epoch;
    struct jetstream_extent extent;
};

struct jetstream_slab {
    struct budget *budget;
    struct jetstream_cow_epoch epoch; /* copy-on-write state, also used for the index's blocks */
    struct jetstream_slab_page *pages;
    uint32_t page_count;
    uint32_t page_capacity;
    /* size of the newest page in cells; the first page starts small and grows */
    uint32_t page_size;
    uint32_t used;  /* cells used in the newest page */
    uint32_t least; /* minimum object size in cells */
    uint32_t object_count;
    uint32_t generation;
    uint64_t sizes;                               /* bit n: free list n is not empty */
    uint32_t free[JETSTREAM_SLAB_OBJECT_MAX + 1]; /* free lists by size, linked through cell 0 */
};

void jetstream_slab_init(struct jetstream_slab *slab, struct budget *budget, uint32_t least);
/* Frees all objects. */
void jetstream_slab_deinit(struct jetstream_slab *slab);
/* Allocates an object of `count` cells and returns its address, or 0 if out of memory. Objects may
 * move in memory; only their addresses are stable. */
uint32_t jetstream_slab_alloc(struct jetstream_slab *slab, uint32_t count);
/* Like jetstream_slab_alloc(), but never allocates a page. */
uint32_t jetstream_slab_reuse(struct jetstream_slab *slab, uint32_t count);
void jetstream_slab_free(struct jetstream_slab *slab, uint32_t address, uint32_t count);
/* Shrinks an object to `smaller` cells and frees the rest. */
void jetstream_slab_shrink(struct jetstream_slab *slab, uint32_t address, uint32_t count,
                           uint32_t smaller);

/* No object at or after the returned address has ever been allocated. */
static inline uint32_t jetstream_slab_end(const struct jetstream_slab *slab)
{
    return slab->page_count ? (slab->page_count - 1) * JETSTREAM_SLAB_PAGE_SIZE + slab->used : 0;
}

/* Assigns a new, unused generation to the page that holds an object. */
static inline void jetstream_slab_renew(struct jetstream_slab *slab, uint32_t address)
{
    slab->pages[address >> JETSTREAM_SLAB_PAGE_BITS].generation = ++slab->generation;
}

/* Returns a pointer for reading. To write, use jetstream_slab_mut(), which may move the page and
 * invalidate earlier pointers. */
static inline void *jetstream_slab_at(const struct jetstream_slab *slab, uint32_t address)
{
    return slab->pages[address >> JETSTREAM_SLAB_PAGE_BITS].data +
           (address & (JETSTREAM_SLAB_PAGE_SIZE - 1));
}

/* Makes the page writable in the current copy-on-write epoch. */
void jetstream_slab_page_mut(struct jetstream_slab *slab, uint32_t page);

static inline void *jetstream_slab_mut(struct jetstream_slab *slab, uint32_t address)
{
    uint32_t page = address >> JETSTREAM_SLAB_PAGE_BITS;
    if (slab->pages[page].epoch != slab->epoch.number)
        jetstream_slab_page_mut(slab, page);
    return jetstream_slab_at(slab, address);
}
