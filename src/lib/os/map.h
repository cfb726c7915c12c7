// Memory-mapped files, which are paged in on access.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

/* Maps the first size bytes of a file privately: writes to the memory do not reach the file, but
 * later writes to the file may be visible. Returns NULL on failure. */
void *os_map(struct os *os, int fd, size_t size);
void os_map_end(const void *memory, size_t size);
/* Removes the whole pages within a part of a mapping from resident memory. The caller must not use
 * that part again. */
void os_map_forget(const void *memory, size_t size);
