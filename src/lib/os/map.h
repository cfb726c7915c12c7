// Memory-mapped files, which are paged in on access.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

/* A bitmap that selects among the first `count` parts of a file, each of `size` bytes. */
struct os_map_units {
    const uint8_t *bits;
    size_t count;
    size_t size;
};

/* Maps the first size bytes of a file privately: writes to the memory do not reach the file, but
 * later writes to the file may be visible. A file that only `os` can read is copied instead, and
 * then only the needed units have their content. Returns NULL on failure. */
void *os_map(struct os *os, int fd, size_t size, const struct os_map_units *needed);
void os_map_end(const void *memory, size_t size);
/* Removes the whole pages within a part of a mapping from resident memory. The caller must not use
 * that part again. */
void os_map_forget(const void *memory, size_t size);
