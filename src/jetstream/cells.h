// A slab allocator for millions of small objects with 30-bit addresses.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/edition.h"

/* Sizes are counted in cells of 8 bytes. */
enum {
    JETSTREAM_CELLS_PIECE_MAX = 32, /* cells */
    JETSTREAM_CELLS_PAGE_BITS = 9,
    JETSTREAM_CELLS_PAGE_SIZE = 1 << JETSTREAM_CELLS_PAGE_BITS,
};

struct jetstream_page {
    uint64_t *data;
    uint32_t generation; /* for the caller: see jetstream_cells_renew() */
    uint32_t edition;
    struct jetstream_copy copy;
};

struct jetstream_cells {
    struct budget *budget;
    struct jetstream_edition edition; /* copy-on-write state, also used for the index's blocks */
    struct jetstream_page *pages;
    uint32_t page_count;
    uint32_t page_capacity;
    /* size of the newest page in cells; the first page starts small and grows */
    uint32_t page_size;
    uint32_t used;  /* cells used in the newest page */
    uint32_t least; /* minimum object size in cells */
    uint32_t piece_count;
    uint32_t generation;
    uint64_t sizes;                               /* bit n: free list n is not empty */
    uint32_t free[JETSTREAM_CELLS_PIECE_MAX + 1]; /* free lists by size, linked through cell 0 */
};

void jetstream_cells_init(struct jetstream_cells *cells, struct budget *budget, uint32_t least);
/* Frees all objects. */
void jetstream_cells_deinit(struct jetstream_cells *cells);
/* Allocates an object of `count` cells and returns its address, or 0 if out of memory. Objects may
 * move in memory; only their addresses are stable. */
uint32_t jetstream_cells_take(struct jetstream_cells *cells, uint32_t count);
/* Like jetstream_cells_take(), but never allocates a page. */
uint32_t jetstream_cells_reuse(struct jetstream_cells *cells, uint32_t count);
void jetstream_cells_give(struct jetstream_cells *cells, uint32_t address, uint32_t count);
/* Shrinks an object to `smaller` cells and frees the rest. */
void jetstream_cells_cut(struct jetstream_cells *cells, uint32_t address, uint32_t count,
                         uint32_t smaller);

/* No object at or after the returned address has ever been allocated. */
static inline uint32_t jetstream_cells_end(const struct jetstream_cells *cells)
{
    return cells->page_count ? (cells->page_count - 1) * JETSTREAM_CELLS_PAGE_SIZE + cells->used
                             : 0;
}

/* Assigns a new, unused generation to the page that holds an object. */
static inline void jetstream_cells_renew(struct jetstream_cells *cells, uint32_t address)
{
    cells->pages[address >> JETSTREAM_CELLS_PAGE_BITS].generation = ++cells->generation;
}

/* Returns a pointer for reading. To write, use jetstream_cells_own(), which may move the page and
 * invalidate earlier pointers. */
static inline void *jetstream_cells_at(const struct jetstream_cells *cells, uint32_t address)
{
    return cells->pages[address >> JETSTREAM_CELLS_PAGE_BITS].data +
           (address & (JETSTREAM_CELLS_PAGE_SIZE - 1));
}

/* Makes the page writable in the current copy-on-write epoch. */
void jetstream_cells_take_page(struct jetstream_cells *cells, uint32_t page);

static inline void *jetstream_cells_own(struct jetstream_cells *cells, uint32_t address)
{
    uint32_t page = address >> JETSTREAM_CELLS_PAGE_BITS;
    if (cells->pages[page].edition != cells->edition.number)
        jetstream_cells_take_page(cells, page);
    return jetstream_cells_at(cells, address);
}
