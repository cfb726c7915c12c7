// Hints that load memory into the processor's cache before it is used.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stddef.h>

#define PREFETCH_LINE_SIZE 64

/* Starts to load size bytes, at least one. Never faults, even if the address is invalid. */
static inline void prefetch_range(const void *start, size_t size)
{
    const char *bytes = start;
    for (size_t at = 0; at < size; at += PREFETCH_LINE_SIZE)
        __builtin_prefetch(bytes + at);
    __builtin_prefetch(bytes + size - 1);
    /* GCC removes calls to a function whose only effect is to prefetch. */
    __asm__ volatile("");
}
