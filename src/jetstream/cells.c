// A slab allocator: objects are carved from pages and recycled through free lists by size.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/cells.h"

#include "jetstream/memory.h"

#define FIRST_PAGE_SIZE 64 /* initial size in cells */
#define PAGES_MAX       ((uint32_t)1 << (30 - JETSTREAM_CELLS_PAGE_BITS))

void jetstream_cells_init(struct jetstream_cells *cells, struct budget *budget, uint32_t least)
{
    *cells = (struct jetstream_cells){
        .budget = budget, .edition.number = 1, .least = least, .generation = 1};
}

static size_t page_bytes(const struct jetstream_cells *cells, uint32_t page)
{
    uint32_t size = page + 1 == cells->page_count ? cells->page_size : JETSTREAM_CELLS_PAGE_SIZE;
    return size * sizeof(uint64_t);
}

void jetstream_cells_take_page(struct jetstream_cells *cells, uint32_t page)
{
    struct jetstream_page *at = &cells->pages[page];
    at->data = jetstream_edition_take(&cells->edition, cells->budget, at->edition, at->data,
                                      page_bytes(cells, page));
    at->edition = cells->edition.number;
}

void jetstream_cells_deinit(struct jetstream_cells *cells)
{
    for (uint32_t i = 0; i < cells->page_count; i++)
        jetstream_edition_free(&cells->edition, cells->budget, cells->pages[i].edition,
                               cells->pages[i].data, page_bytes(cells, i));
    jetstream_memory_resize(cells->budget, cells->pages,
                            cells->page_capacity * sizeof(*cells->pages), 0);
    *cells = (struct jetstream_cells){.budget = cells->budget,
                                      .edition = cells->edition,
                                      .least = cells->least,
                                      .generation = cells->generation + 1};
}

static void push(struct jetstream_cells *cells, uint32_t address, uint32_t count)
{
    CHECK(count <= JETSTREAM_CELLS_PIECE_MAX);
    *(uint64_t *)jetstream_cells_own(cells, address) = cells->free[count];
    cells->free[count] = address;
    cells->sizes |= UINT64_C(1) << count;
}

static uint32_t pop(struct jetstream_cells *cells, uint32_t count)
{
    uint32_t address = cells->free[count];
    cells->free[count] = (uint32_t) * (uint64_t *)jetstream_cells_at(cells, address);
    if (!cells->free[count])
        cells->sizes &= ~(UINT64_C(1) << count);
    return address;
}

/* Tries a free object of this size, then splits a larger one, then uses the newest page. */
static uint32_t find(struct jetstream_cells *cells, uint32_t count)
{
    if (cells->free[count])
        return pop(cells, count);
    uint64_t larger = cells->sizes >> (count + cells->least);
    if (larger) {
        uint32_t rest = cells->least + (uint32_t)__builtin_ctzll(larger);
        uint32_t address = pop(cells, count + rest);
        push(cells, address + count, rest);
        return address;
    }
    if (cells->used + count > cells->page_size)
        return 0;
    cells->used += count;
    return (cells->page_count - 1) * JETSTREAM_CELLS_PAGE_SIZE + cells->used - count;
}

uint32_t jetstream_cells_reuse(struct jetstream_cells *cells, uint32_t count)
{
    uint32_t address = find(cells, count);
    cells->piece_count += address != 0;
    return address;
}

static bool grow_first_page(struct jetstream_cells *cells)
{
    size_t size = cells->page_size * sizeof(uint64_t);
    struct jetstream_page *first = &cells->pages[0];
    uint64_t *page = jetstream_memory_resize(cells->budget, NULL, 0, size * 2);
    if (!page)
        return false;
    memcpy(page, first->data, size);
    jetstream_edition_free(&cells->edition, cells->budget, first->edition, first->data, size);
    first->data = page;
    first->edition = cells->edition.number;
    cells->page_size *= 2;
    return true;
}

static bool reserve_page(struct jetstream_cells *cells)
{
    if (cells->page_count < cells->page_capacity)
        return true;
    uint32_t capacity = cells->page_capacity ? cells->page_capacity * 2 : 1;
    struct jetstream_page *pages =
        jetstream_memory_resize(cells->budget, cells->pages, cells->page_capacity * sizeof(*pages),
                                capacity * sizeof(*pages));
    if (!pages)
        return false;
    cells->pages = pages;
    cells->page_capacity = capacity;
    return true;
}

static bool add_page(struct jetstream_cells *cells)
{
    if (cells->page_count == 1 && cells->page_size < JETSTREAM_CELLS_PAGE_SIZE)
        return grow_first_page(cells);
    uint32_t size = cells->page_count ? JETSTREAM_CELLS_PAGE_SIZE : FIRST_PAGE_SIZE;
    if (cells->page_count == PAGES_MAX || !reserve_page(cells))
        return false;
    uint64_t *page = jetstream_memory_resize(cells->budget, NULL, 0, size * sizeof(*page));
    if (!page)
        return false;
    uint32_t rest = cells->page_size - cells->used;
    if (rest >= cells->least)
        push(cells, cells->page_count * JETSTREAM_CELLS_PAGE_SIZE - rest, rest);
    cells->used = cells->page_count == 0; /* address 0 means none */
    cells->page_size = size;
    cells->pages[cells->page_count++] = (struct jetstream_page){
        .data = page, .generation = cells->generation, .edition = cells->edition.number};
    cells->edition.size += size * sizeof(*page);
    return true;
}

uint32_t jetstream_cells_take(struct jetstream_cells *cells, uint32_t count)
{
    CHECK(count >= cells->least && count <= JETSTREAM_CELLS_PIECE_MAX);
    uint32_t address = jetstream_cells_reuse(cells, count);
    while (!address && add_page(cells))
        address = jetstream_cells_reuse(cells, count);
    return address;
}

void jetstream_cells_cut(struct jetstream_cells *cells, uint32_t address, uint32_t count,
                         uint32_t smaller)
{
    push(cells, address + smaller, count - smaller);
}

void jetstream_cells_give(struct jetstream_cells *cells, uint32_t address, uint32_t count)
{
    push(cells, address, count);
    if (--cells->piece_count == 0)
        jetstream_cells_deinit(cells);
}
