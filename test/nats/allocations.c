// A library for LD_PRELOAD that counts heap allocations in the file that LEAT_ALLOCATIONS names.
// SPDX-License-Identifier: Apache-2.0
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* The allocator of glibc, under its second names. */
void *glibc_malloc(size_t size) __asm__("__libc_malloc");
void *glibc_calloc(size_t count, size_t size) __asm__("__libc_calloc");
void *glibc_realloc(void *old, size_t size) __asm__("__libc_realloc");

static _Atomic uint64_t *allocation_count;

__attribute__((constructor)) static void count_open(void)
{
    const char *path = getenv("LEAT_ALLOCATIONS");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    void *shared = mmap(NULL, sizeof(*allocation_count), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (shared == MAP_FAILED)
        abort();
    allocation_count = shared;
    (void)close(fd);
}

static void *counted(void *memory)
{
    if (allocation_count)
        atomic_fetch_add(allocation_count, 1);
    return memory;
}

void *malloc(size_t size)
{
    return counted(glibc_malloc(size));
}

void *calloc(size_t nmemb, size_t size)
{
    return counted(glibc_calloc(nmemb, size));
}

void *realloc(void *ptr, size_t size)
{
    return counted(glibc_realloc(ptr, size));
}
