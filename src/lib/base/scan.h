// Finds the end of a word in text, eight bytes at a time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stddef.h>

#include "lib/base/endian.h"

/* Sets the top bit of each byte up to ' '. Only the lowest mark is reliable: a borrow may set
 * higher ones. */
static inline uint64_t scan_marks(uint64_t bytes)
{
    return (bytes - UINT64_C(0x2121212121212121)) & ~bytes & UINT64_C(0x8080808080808080);
}

/* The first byte from at on that ends a word: any byte up to ' '. Returns end if there is none.
 * Never reads at or beyond end. */
static inline const uint8_t *scan_word(const uint8_t *at, const uint8_t *end)
{
    for (; end - at >= 8; at += 8) {
        uint64_t marks = scan_marks(le64_get(at));
        if (marks != 0)
            return at + __builtin_ctzll(marks) / 8;
    }
    while (at != end && *at > ' ')
        at++;
    return at;
}
