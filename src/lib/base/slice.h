// A borrowed range of bytes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>
#include <string.h>

#include "lib/base/check.h"
#include "lib/base/endian.h"

/* Does not own its bytes. data == NULL means null, which some protocols distinguish from empty. */
struct slice {
    const uint8_t *data;
    size_t size;
};

#define SLICE_NULL          ((struct slice){NULL, 0})
#define SLICE_LITERAL(text) ((struct slice){(const uint8_t *)(text), sizeof(text) - 1})

static inline struct slice slice_make(const void *data, size_t size)
{
    return (struct slice){data, size};
}

static inline struct slice slice_text(const char *text)
{
    return (struct slice){(const uint8_t *)text, text ? strlen(text) : 0};
}

/* Empty instead of null. */
static inline struct slice slice_or_empty(struct slice slice)
{
    return slice.data ? slice : slice_text("");
}

static inline bool slice_equal(struct slice a, struct slice b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

/* Inline version for short slices: compares words; the last may overlap the one before. */
static inline bool slice_equal_short(struct slice a, struct slice b)
{
    size_t at = 0;
    if (a.size != b.size)
        return false;
    if (a.size >= 8) {
        for (; a.size - at > 8; at += 8)
            if (le64_get(a.data + at) != le64_get(b.data + at))
                return false;
        at = a.size - 8;
        return le64_get(a.data + at) == le64_get(b.data + at);
    }
    if (a.size >= 4) {
        at = a.size - 4;
        return le32_get(a.data) == le32_get(b.data) &&
               le32_get(a.data + at) == le32_get(b.data + at);
    }
    while (at < a.size && a.data[at] == b.data[at])
        at++;
    return at == a.size;
}

/* Copies the bytes, up to 64 without a call; returns the place behind the copy. */
static INLINE uint8_t *slice_put(uint8_t *to, struct slice from)
{
    const uint8_t *at = from.data;
    size_t size = from.size;
    if (size > 64) { /* gcc makes a slow `rep movs` of a memcpy whose size has a known limit */
        memmove(to, at, size);
    } else if (size > 32) { /* the second half overlaps the first */
        memcpy(to, at, 32);
        memcpy(to + size - 32, at + size - 32, 32);
    } else if (size >= 16) {
        memcpy(to, at, 16);
        memcpy(to + size - 16, at + size - 16, 16);
    } else if (size >= 8) {
        memcpy(to, at, 8);
        memcpy(to + size - 8, at + size - 8, 8);
    } else if (size >= 4) {
        memcpy(to, at, 4);
        memcpy(to + size - 4, at + size - 4, 4);
    } else if (size > 0) {
        to[0] = at[0];
        to[size / 2] = at[size / 2];
        to[size - 1] = at[size - 1];
    }
    return to + size;
}

static inline bool slice_equal_text(struct slice a, const char *text)
{
    return slice_equal(a, slice_text(text));
}

/* Bytewise order; a prefix comes first: < 0, 0, > 0. */
int slice_compare(struct slice a, struct slice b);
