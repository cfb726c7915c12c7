// Reference-counted, aligned, reusable buffers: read once, shared by the disk and many readers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/base/slice.h"

struct buf_pool;

/* A buffer of this size is one huge page, if possible. */
#define BUF_HUGE_SIZE ((size_t)2 << 20)

/* data is 4096-byte aligned for capacities >= 4096 and never moves. Only the holder of the sole
 * reference may change referenced bytes. */
struct buf {
    _Atomic uint32_t refs;
    uint32_t capacity;
    uint8_t *data;
    struct buf_pool *pool; /* NULL: plain heap memory */
    struct buf *next;      /* in the pool's free list */
};

/* A range of a buffer; whether it holds a reference is documented at its owner. */
struct buf_range {
    struct buf *buf;
    uint32_t offset;
    uint32_t size;
};

/* Frees at least size bytes of caches, if they have as many; called on the owner's core, inside
 * buf_pool_get. */
typedef void (*buf_pressure_fn)(void *arg, size_t size);

/* One per core. Size classes are powers of two from 4 KiB to 64 KiB, then four per doubling. Keeps
 * up to size_keep_max bytes of freed memory for reuse and unmaps the rest. */
struct buf_pool *buf_pool_new(struct budget *budget, size_t size_keep_max);
/* pressure is called when the budget refuses; NULL: none. */
void buf_pool_pressure_set(struct buf_pool *pool, buf_pressure_fn pressure, void *arg);
/* Frees the pool once its last buffer is returned. */
void buf_pool_free(struct buf_pool *pool);
/* Returns a buffer with capacity >= size and one reference. NULL: over budget or out of memory. */
struct buf *buf_pool_get(struct buf_pool *pool, size_t size);
/* Makes a buffer outside any pool, not charged to a budget; for tests and small control data. */
struct buf *buf_new(size_t size);

static inline struct buf *buf_ref(struct buf *buf)
{
    atomic_fetch_add_explicit(&buf->refs, 1, memory_order_relaxed);
    return buf;
}
/* Any core; the last reference returns the buffer to its pool. NULL is allowed. */
void buf_unref(struct buf *buf);

/* Whether the caller holds the only reference, so that bytes not handed out may change. */
static inline bool buf_is_exclusive(const struct buf *buf)
{
    return atomic_load_explicit(&buf->refs, memory_order_acquire) == 1;
}

static inline struct slice buf_range_slice(struct buf_range range)
{
    return slice_make(range.buf ? range.buf->data + range.offset : NULL, range.size);
}
