// Maps files into memory.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/map.h"

#include <sys/mman.h>
#include <unistd.h>

static bool read_all(struct os *os, int fd, uint8_t *out, size_t from, size_t size)
{
    for (size_t done = from; done < size;) {
        ssize_t got = os->ops->pread(os, fd, out + done, size - done, done);
        if (got <= 0)
            return false;
        done += (size_t)got;
    }
    return true;
}

static bool read_units(struct os *os, int fd, uint8_t *out, size_t size,
                       const struct os_map_units *units)
{
    for (size_t first = 0, end = 0; first < units->count; first = ++end) {
        while (end < units->count && units->bits[end / 8] >> end % 8 & 1)
            end++;
        if (!read_all(os, fd, out, first * units->size, MIN(end * units->size, size)))
            return false;
    }
    return true;
}

void *os_map(struct os *os, int fd, size_t size, const struct os_map_units *needed)
{
    bool is_file = os == os_posix();
    int flags = MAP_PRIVATE | MAP_NORESERVE | (is_file ? 0 : MAP_ANONYMOUS);
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, flags, is_file ? fd : -1, 0);
    if (memory == MAP_FAILED)
        return NULL;
    if (is_file || read_units(os, fd, memory, size, needed))
        return memory;
    (void)munmap(memory, size);
    return NULL;
}

void os_map_end(const void *memory, size_t size)
{
    (void)munmap((void *)(uintptr_t)memory, size);
}

void os_map_forget(const void *memory, size_t size)
{
    uintptr_t mask = (uintptr_t)sysconf(_SC_PAGESIZE) - 1;
    uintptr_t start = ((uintptr_t)memory + mask) & ~mask;
    uintptr_t end = ((uintptr_t)memory + size) & ~mask;
    if (start < end)
        (void)madvise((void *)start, end - start, MADV_DONTNEED);
}
