// Long subjects are appended to a page, and moved out of pages that become sparse.
// SPDX-License-Identifier: Apache-2.0
//
// Page layout, little-endian: used u32 (bytes, including this header), live u32 (bytes of live
// names). The names follow, each aligned to 8 bytes: address of its chain u32 (0: removed), size
// u32, bytes.
#include "jetstream/index/long_subjects.h"

#include "jetstream/index/memory.h"
#include "jetstream/index/subjects.h"

#define FIRST_PAGE_SIZE 1024  /* small, as many streams have only one long subject */
#define PAGE_SIZE       16384 /* a larger name gets a page of its own */
#define SPARSE          4     /* a page is evacuated when at most a quarter is in use */

struct page {
    uint32_t used;
    uint32_t live;
};
struct name {
    uint32_t chain;
    uint32_t size;
};
_Static_assert(sizeof(struct page) == JETSTREAM_LONG_SUBJECTS_HEAD_SIZE, "layout of the file");
_Static_assert(sizeof(struct name) == JETSTREAM_LONG_SUBJECTS_HEAD_SIZE, "layout of the file");

static uint32_t size_of(uint32_t name_size)
{
    return (uint32_t)sizeof(struct name) + (name_size + 7) / 8 * 8;
}

/* Returns the page for writing, which may move it. */
static struct page *page_mut(struct jetstream_subjects *subjects, uint32_t page)
{
    struct jetstream_long_subjects_page *at = &subjects->names.pages[page];
    struct jetstream_cow_epoch *epoch = &subjects->slab.epoch;
    if (at->epoch != epoch->number) {
        at->bytes = jetstream_cow_mut(epoch, subjects->slab.budget, at->epoch, at->bytes, at->size);
        at->epoch = epoch->number;
    }
    return (struct page *)(void *)at->bytes;
}

static struct name *name_at(struct page *page, uint32_t at)
{
    return (struct name *)(void *)((uint8_t *)page + at);
}

static void set_place(struct jetstream_subjects *subjects, uint32_t chain, uint32_t page,
                      uint32_t at)
{
    struct jetstream_long_subjects_ref place = {page, at};
    memcpy(jetstream_subjects_mut(subjects, chain)->name, &place, sizeof(place));
}

static bool add_page(struct jetstream_subjects *subjects, uint32_t room)
{
    struct jetstream_long_subjects *names = &subjects->names;
    struct budget *budget = subjects->slab.budget;
    if (names->count == names->capacity) {
        uint32_t capacity = names->capacity ? names->capacity * 2 : 1;
        struct jetstream_long_subjects_page *pages = jetstream_memory_resize(
            budget, names->pages, names->capacity * sizeof(*pages), capacity * sizeof(*pages));
        if (!pages)
            return false;
        names->pages = pages;
        names->capacity = capacity;
    }
    uint32_t size = names->count == 0 ? FIRST_PAGE_SIZE : PAGE_SIZE;
    size = MAX(size, room + (uint32_t)sizeof(struct page));
    struct page *page = jetstream_memory_resize(budget, NULL, 0, size);
    if (!page)
        return false;
    memset(page, 0, size);
    page->used = sizeof(*page);
    names->current = names->count++;
    names->pages[names->current] = (struct jetstream_long_subjects_page){
        .bytes = (uint8_t *)page, .size = size, .epoch = subjects->slab.epoch.number};
    subjects->slab.epoch.size += size;
    return true;
}

bool jetstream_long_subjects_add(struct jetstream_subjects *subjects, uint32_t chain,
                                 struct slice name)
{
    struct jetstream_long_subjects *names = &subjects->names;
    uint32_t size = size_of((uint32_t)name.size);
    struct page *page = names->count > 0 ? page_mut(subjects, names->current) : NULL;
    if (!page || names->pages[names->current].size - page->used < size) {
        if (!add_page(subjects, size))
            return false;
        page = page_mut(subjects, names->current);
    }
    uint32_t at = page->used;
    struct name *new = name_at(page, at);
    *new = (struct name){chain, (uint32_t)name.size};
    memcpy(new + 1, name.data, name.size);
    page->used += size;
    page->live += size;
    set_place(subjects, chain, names->current, at);
    return true;
}

/* Frees an empty page and moves the last page into its slot. */
static void drop(struct jetstream_subjects *subjects, uint32_t page)
{
    struct jetstream_long_subjects *names = &subjects->names;
    uint32_t last = names->count - 1;
    if (page != last) {
        /* page_mut() copies the last page if a running checkpoint expects it in its old slot. */
        const struct page *moved = page_mut(subjects, last);
        for (uint32_t at = sizeof(*moved); at < moved->used;) {
            const struct name *name = name_at((struct page *)(uintptr_t)moved, at);
            if (name->chain)
                set_place(subjects, name->chain, page, at);
            at += size_of(name->size);
        }
    }
    const struct jetstream_long_subjects_page *gone = &names->pages[page];
    jetstream_cow_free(&subjects->slab.epoch, subjects->slab.budget, gone->epoch, gone->bytes,
                       gone->size);
    names->pages[page] = names->pages[last];
    names->count = last;
    if (names->current == page)
        names->current = last > 0 ? last - 1 : 0;
    else if (names->current == last)
        names->current = page;
    if (last == 0)
        jetstream_long_subjects_free(subjects);
}

/* Moves the remaining names to the current page. Stops early if out of memory. */
static void evacuate(struct jetstream_subjects *subjects, uint32_t page)
{
    struct page *from = page_mut(subjects, page);
    for (uint32_t at = sizeof(*from); at < from->used && from->live > 0;) {
        struct name *name = name_at(from, at);
        uint32_t size = size_of(name->size);
        if (name->chain &&
            !jetstream_long_subjects_add(subjects, name->chain, slice_make(name + 1, name->size)))
            return;
        from->live -= name->chain ? size : 0;
        name->chain = 0;
        at += size;
    }
    drop(subjects, page);
}

void jetstream_long_subjects_remove(struct jetstream_subjects *subjects,
                                    struct jetstream_long_subjects_ref place)
{
    uint32_t number = place.page;
    struct page *page = page_mut(subjects, number);
    struct name *name = name_at(page, place.at);
    page->live -= size_of(name->size);
    name->chain = 0;
    if (page->live == 0)
        drop(subjects, number);
    else if (number != subjects->names.current &&
             page->live <= subjects->names.pages[number].size / SPARSE)
        evacuate(subjects, number);
}

void jetstream_long_subjects_free(struct jetstream_subjects *subjects)
{
    struct jetstream_long_subjects *names = &subjects->names;
    for (uint32_t i = 0; i < names->count; i++)
        jetstream_cow_free(&subjects->slab.epoch, subjects->slab.budget, names->pages[i].epoch,
                           names->pages[i].bytes, names->pages[i].size);
    (void)jetstream_memory_resize(subjects->slab.budget, names->pages,
                                  names->capacity * sizeof(*names->pages), 0);
    *names = (struct jetstream_long_subjects){0};
}
