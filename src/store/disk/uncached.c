// Large writes past the page cache: whole blocks from an aligned buffer, partial ones through it.
// SPDX-License-Identifier: Apache-2.0
//
// New pages of a cache that nobody reads cost more than all else about a write: memory to be found,
// a copy into it, a look at each page when it goes to the disk. Bytes that readers get from memory
// are copied into one buffer instead, again and again the same, and the disk takes them from there.
// A first or last block that is not whole costs a small write of its own, through the page cache.
// The caller can make the first one whole (uncached_front) and the last one, too (is_last: with
// zeros). The kernel keeps both ways coherent, page by page.
#include "store/disk/uncached.h"

#include <errno.h>

#include "store/disk/write_all.h"

#define COPY_SIZE_MIN 512
#define COPY_AHEAD    2048

typedef uint64_t lane __attribute__((vector_size(16), aligned(1), may_alias));
struct lanes {
    lane lane[4];
};

int uncached_open(struct os *os, const char *path)
{
    int fd = os->ops->open(os, path, OS_OPEN_WRITE | OS_OPEN_UNCACHED);
    return fd >= 0 ? fd : UNCACHED_FD_REFUSED;
}

void uncached_begin(struct uncached *self, uint64_t offset)
{
    self->piece = self->piece > 0 ? self->piece : self->buffer->capacity;
    DCHECK(self->piece % OS_UNCACHED_BLOCK_SIZE == 0 && self->piece <= self->buffer->capacity);
    self->begin = self->end = (uint32_t)(offset % OS_UNCACHED_BLOCK_SIZE);
    self->block = offset - self->begin;
}

void uncached_front(struct uncached *self, struct slice bytes)
{
    DCHECK(self->begin == self->end && bytes.size == self->begin);
    memcpy(self->buffer->data, bytes.data, bytes.size);
    self->begin = 0;
}

/* The buffer's bytes up to there, through the page cache. */
static enum err write_cached(struct uncached *self, uint32_t to)
{
    struct iovec part = {self->buffer->data + self->begin, to - self->begin};
    enum err err = write_all(self->os, self->fd, &part, 1, self->block + self->begin);
    self->begin = to;
    return err;
}

static ssize_t write_timed(struct uncached *self, const struct iovec *part)
{
    struct os *os = self->os;
    uint64_t before_ns = self->speed ? os->ops->mono_ns(os) : 0;
    ssize_t done = os->ops->pwritev(os, self->fd_uncached, part, 1, self->block + self->begin);
    if (self->speed && done > 0) {
        struct disk_speed one = {(uint64_t)done, os->ops->mono_ns(os) - before_ns};
        disk_speed_add(self->speed, &one);
    }
    return done;
}

/* The same for whole blocks, past it. */
static enum err write_uncached(struct uncached *self, uint32_t to)
{
    while (self->begin < to) {
        struct iovec part = {self->buffer->data + self->begin, to - self->begin};
        ssize_t done = write_timed(self, &part);
        if (done == -EINTR)
            continue;
        if (done < 0 && done != -EINVAL && done != -EOPNOTSUPP)
            return err_from_errno((int)-done);
        self->begin += done > 0 ? (uint32_t)done : 0;
        /* other sizes are asked for here, or it was short: the other way does it or tells why not
         */
        if (done <= 0 || self->begin % OS_UNCACHED_BLOCK_SIZE != 0)
            return write_cached(self, to);
    }
    return ERR_OK;
}

static enum err flush(struct uncached *self)
{
    const uint32_t mask = OS_UNCACHED_BLOCK_SIZE - 1;
    uint32_t first = MIN((self->begin + mask) & ~mask, self->end);
    enum err err = first > self->begin ? write_cached(self, first) : ERR_OK;
    uint32_t last = MAX(self->end & ~mask, first);
    if (err == ERR_OK && last > first)
        err = write_uncached(self, last);
    if (err == ERR_OK && self->end > last)
        err = write_cached(self, self->end);
    return err;
}

/* The C library copies much with one instruction, which on some processors takes ten times as long
 * when the two places differ by a few bytes modulo a page. This does not. Both places have usually
 * left the processor's caches by now, so they are loaded ahead. */
static void copy(uint8_t *to, const uint8_t *from, size_t size)
{
    if (size < COPY_SIZE_MIN) {
        memcpy(to, from, size);
        return;
    }
    size_t first = MIN(size, -(uintptr_t)to & (sizeof(struct lanes) - 1));
    memcpy(to, from, first);
    to += first;
    from += first;
    size -= first;
    for (; size >= sizeof(struct lanes); size -= sizeof(struct lanes)) {
        __builtin_prefetch(from + MIN(size, COPY_AHEAD), 0, 2);
        __builtin_prefetch(to + MIN(size, COPY_AHEAD / 2), 1);
        *(struct lanes *)to = *(const struct lanes *)from;
        to += sizeof(struct lanes);
        from += sizeof(struct lanes);
    }
    memcpy(to, from, size);
}

enum err uncached_add(struct uncached *self, struct slice bytes)
{
    const uint32_t capacity = self->piece;
    while (bytes.size > 0) {
        uint32_t size = (uint32_t)MIN(bytes.size, capacity - self->end);
        copy(self->buffer->data + self->end, bytes.data, size);
        self->end += size;
        bytes = slice_make(bytes.data + size, bytes.size - size);
        if (self->end < capacity)
            continue;
        enum err err = flush(self);
        if (err != ERR_OK)
            return err;
        uncached_begin(self, self->block + capacity);
    }
    return ERR_OK;
}

enum err uncached_end(struct uncached *self)
{
    uint32_t rest = -self->end & (OS_UNCACHED_BLOCK_SIZE - 1);
    if (self->is_last && self->end > self->begin) {
        memset(self->buffer->data + self->end, 0, rest);
        self->end += rest;
    }
    return flush(self);
}
