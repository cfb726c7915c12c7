// Files as memory that is read from the disk where it is looked at.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "os/os.h"

/* The first size bytes of a file, as memory of one's own: the file does not get what is written
 * there. What is written to the file later may show. NULL: the kernel refuses. */
void *os_map(struct os *os, int fd, size_t size);
void os_map_end(const void *memory, size_t size);
/* Removes the whole pages within a part of a mapping from resident memory. The caller must not use
 * that part again. */
void os_map_forget(const void *memory, size_t size);
