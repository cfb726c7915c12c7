// Stores subjects that are too long to fit inline in their chains in separate pages.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/cow.h"
#include "lib/base/slice.h"

struct jetstream_subjects;

#define JETSTREAM_LONG_SUBJECTS_HEAD_SIZE 8 /* header size in bytes, of a page and of a name */

struct jetstream_long_subjects_page {
    uint8_t *bytes; /* see long_subjects.c for the layout */
    uint32_t size;
    uint32_t epoch;
    struct jetstream_extent extent;
};

struct jetstream_long_subjects {
    struct jetstream_long_subjects_page *pages;
    uint32_t count;
    uint32_t capacity;
    uint32_t current; /* the page to which names are appended */
};

/* The location of a name. It is stored in the chain and updated when the name moves. */
struct jetstream_long_subjects_ref {
    uint32_t page;
    uint32_t at; /* byte offset of the name's header */
};

/* Copies a name and assigns it to the chain at this address. Returns false if out of memory. */
NODISCARD bool jetstream_long_subjects_add(struct jetstream_subjects *subjects, uint32_t chain,
                                           struct slice name);
/* Cannot fail. Other names may move. */
void jetstream_long_subjects_remove(struct jetstream_subjects *subjects,
                                    struct jetstream_long_subjects_ref place);
/* Frees all names, except for mapped memory. */
void jetstream_long_subjects_free(struct jetstream_subjects *subjects);

static inline const uint8_t *jetstream_long_subjects_at(const struct jetstream_long_subjects *names,
                                                        struct jetstream_long_subjects_ref place)
{
    return names->pages[place.page].bytes + place.at + JETSTREAM_LONG_SUBJECTS_HEAD_SIZE;
}
