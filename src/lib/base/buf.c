// Buffer pools: one a core hands out, any core gives back.
// SPDX-License-Identifier: Apache-2.0
//
// Small buffers are cut one after the other from slabs, bigger ones are mapped one by one. A free
// buffer goes onto the pool's return stack, pushed by any core and taken as a whole by the owner.
// When enough is kept already, the freeing core gives the memory back to the kernel itself: a
// mapping is unmapped, a piece of a slab loses its pages, and the slab goes with its last piece.
// So memory never waits for a sleeping owner. Pieces given up are not cut again: that costs
// addresses, not memory.
//
// Under load, the bytes in flight vary by more than the pool may keep, and faulting in a new page
// costs more than receiving, checking and writing its bytes. A busy pool therefore keeps all its
// buffers while the budget has ample room. Its owner then has a timer, which returns the excess.
//
// The kernel takes back only whole pages, which have 16 or 64 KiB on some machines. Buffers that
// are smaller than a page therefore share a buffer of one page, which stays charged until the last
// of them is given up.
#include "lib/base/buf.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/base/buf_reclaim.h"
#include "lib/base/poison.h"

#define PAGE_SIZE_BYTES 4096
#define CLASS_SHIFT_MIN 12 /* 4 KiB */
#define CLASS_SHIFT_FINE                                                                           \
    16 /* 64 KiB; above: four steps a doubling, so that at most a fifth is lost */
#define CLASS_SHIFT_MAX     24 /* 16 MiB; above: mapped exactly, never kept */
#define CLASS_COUNT_COARSE  (CLASS_SHIFT_FINE - CLASS_SHIFT_MIN + 1)
#define CLASS_COUNT         (CLASS_COUNT_COARSE + 4 * (CLASS_SHIFT_MAX - CLASS_SHIFT_FINE))
#define CLASS_NONE          CLASS_COUNT
#define CLASS_STEPS_MAX     3 /* from the class that was asked for to a substitute */
#define SLAB_SIZE           ((size_t)1 << 20)
#define SLAB_PIECE_SIZE_MAX ((size_t)64 * 1024)
#define BUSY_SIZE           ((size_t)1 << 20)  /* handed out between two ticks */
#define UNUSED_TICKS        20                 /* after these, a free buffer is not needed */
#define TICK_SIZE_MAX       ((size_t)16 << 20) /* given up in a tick, because that takes time */
#define ROOM_EIGHTHS        5 /* of the budget: if more is in use, no excess is kept */

/* refs: one a piece, one while the pool still cuts from it. */
struct slab {
    _Atomic uint32_t refs;
    size_t used; /* owner only */
    uint8_t *data;
};

struct pool_buf {
    struct buf buf;
    struct slab *slab; /* NULL: a mapping of its own */
    struct buf *page;  /* the shared page that has the data, or NULL */
    unsigned class;
    uint32_t free_tick; /* of the pool, when the buffer entered a free list */
};

struct buf_pool {
    struct budget *budget;
    size_t size_keep_max;
    size_t page_size;         /* of the kernel */
    buf_pressure_fn pressure; /* owner only */
    void *pressure_arg;
    struct slab *slab;              /* owner only: being cut */
    struct buf *page;               /* owner only: the shared page that is being cut */
    size_t page_used;               /* owner only */
    struct buf *free[CLASS_COUNT];  /* owner only */
    uint64_t get_count;             /* owner only */
    uint64_t last_get[CLASS_COUNT]; /* owner only: get_count when the class was last asked for */
    size_t handed_size;             /* owner only: since the last tick */
    uint32_t tick;                  /* owner only */
    uint32_t busy_tick;             /* owner only */
    _Alignas(64) struct buf *_Atomic returned;
    _Atomic bool is_ticking;  /* the owner will call buf_pool_tick() again */
    _Atomic size_t size_free; /* in free and returned */
    _Atomic size_t refs;      /* one a buffer that has memory, one for the owner */
};

/* On the return stack: the pool is closed, nothing may be pushed any more. */
#define RETURNED_CLOSED ((struct buf *)1)

static uint8_t *map_memory(size_t size)
{
    void *data = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return data == MAP_FAILED ? NULL : data;
}

/* One huge page, where the kernel has one: the disk takes it as one piece. It must be aligned, and
 * asked for before anybody touches it. */
static uint8_t *map_huge(void)
{
    uint8_t *data = map_memory(2 * BUF_HUGE_SIZE);
    if (!data)
        return NULL;
    size_t before = -(uintptr_t)data & (BUF_HUGE_SIZE - 1);
    if (before > 0)
        (void)munmap(data, before);
    data += before;
    (void)munmap(data + BUF_HUGE_SIZE, BUF_HUGE_SIZE - before);
    (void)madvise(data, BUF_HUGE_SIZE, MADV_HUGEPAGE);
    return data;
}

static void slab_unref(struct slab *slab)
{
    if (atomic_fetch_sub_explicit(&slab->refs, 1, memory_order_acq_rel) != 1)
        return;
    /* fails only when the process has too many mappings; no page is left in it anyway */
    (void)munmap(slab->data, SLAB_SIZE);
    free(slab);
}

static struct slab *slab_new(void)
{
    struct slab *slab = malloc(sizeof(*slab));
    if (!slab)
        return NULL;
    slab->data = map_memory(SLAB_SIZE);
    if (!slab->data) {
        free(slab);
        return NULL;
    }
    /* a huge page would be more than the pieces are charged for; without such pages it fails */
    (void)madvise(slab->data, SLAB_SIZE, MADV_NOHUGEPAGE);
    slab->used = 0;
    atomic_init(&slab->refs, 1);
    return slab;
}

static void pool_unref(struct buf_pool *pool)
{
    if (atomic_fetch_sub_explicit(&pool->refs, 1, memory_order_acq_rel) == 1)
        free(pool);
}

static size_t round_to_pages(const struct buf_pool *pool, size_t size)
{
    return (size + pool->page_size - 1) & ~(pool->page_size - 1);
}

/* Gives the memory of a free buffer back to the kernel; any core. */
static void give_up_pages(struct buf *buf)
{
    struct pool_buf *pooled = CONTAINER_OF(buf, struct pool_buf, buf);
    struct buf_pool *pool = buf->pool;
    size_t size = round_to_pages(pool, buf->capacity);
    UNPOISON(buf->data, size);
    if (pooled->slab) {
        CHECK(size == buf->capacity); /* or the kernel would zero the next piece too */
        CHECK(madvise(buf->data, size, MADV_DONTNEED) == 0);
        slab_unref(pooled->slab);
    } else {
        /* fails only when the process has too many mappings; then the pages go all the same */
        if (munmap(buf->data, size) != 0)
            CHECK(madvise(buf->data, size, MADV_DONTNEED) == 0);
    }
    budget_release(pool->budget, size);
    free(pooled);
    pool_unref(pool);
}

static void page_unref(struct buf *page)
{
    if (page && atomic_fetch_sub_explicit(&page->refs, 1, memory_order_acq_rel) == 1)
        give_up_pages(page);
}

static void page_stop_cutting(struct buf_pool *pool)
{
    page_unref(pool->page);
    pool->page = NULL;
}

static void give_up(struct buf *buf)
{
    struct pool_buf *pooled = CONTAINER_OF(buf, struct pool_buf, buf);
    if (!pooled->page) {
        give_up_pages(buf);
        return;
    }
    page_unref(pooled->page);
    free(pooled);
}

/* Takes over everything that came back. */
static void drain(struct buf_pool *pool, struct buf *replacement)
{
    struct buf *buf = atomic_exchange_explicit(&pool->returned, replacement, memory_order_acq_rel);
    while (buf) {
        struct buf *next = buf->next;
        struct pool_buf *pooled = CONTAINER_OF(buf, struct pool_buf, buf);
        pooled->free_tick = pool->tick;
        buf->next = pool->free[pooled->class];
        pool->free[pooled->class] = buf;
        buf = next;
    }
}

static struct buf *free_pop(struct buf_pool *pool, unsigned class)
{
    struct buf *buf = pool->free[class];
    pool->free[class] = buf->next;
    atomic_fetch_sub_explicit(&pool->size_free, buf->capacity, memory_order_relaxed);
    return buf;
}

static void give_up_free(struct buf_pool *pool)
{
    for (unsigned class = 0; class < CLASS_COUNT; class ++) {
        while (pool->free[class])
            give_up(free_pop(pool, class));
    }
    if (pool->page && buf_is_exclusive(pool->page))
        page_stop_cutting(pool);
}

static bool may_keep_excess(const struct buf_pool *pool)
{
    return atomic_load_explicit(&pool->is_ticking, memory_order_relaxed) &&
           budget_total(pool->budget) <= pool->budget->size_max / 8 * ROOM_EIGHTHS;
}

static size_t excess_size(const struct buf_pool *pool)
{
    size_t size = atomic_load_explicit(&pool->size_free, memory_order_relaxed);
    return size > pool->size_keep_max ? size - pool->size_keep_max : 0;
}

/* Gives up excess buffers that have been free for that many ticks, the largest first. */
static void give_up_unused(struct buf_pool *pool, uint32_t tick_count)
{
    size_t size = 0;
    for (unsigned class = CLASS_COUNT; class -- > 0;) {
        struct buf **link = &pool->free[class];
        while (*link && size < TICK_SIZE_MAX && excess_size(pool) > 0) {
            struct buf *buf = *link;
            if (pool->tick - CONTAINER_OF(buf, struct pool_buf, buf)->free_tick < tick_count) {
                link = &buf->next;
                continue;
            }
            *link = buf->next;
            size += buf->capacity;
            atomic_fetch_sub_explicit(&pool->size_free, buf->capacity, memory_order_relaxed);
            give_up(buf);
        }
    }
}

bool buf_pool_is_busy(const struct buf_pool *pool)
{
    return pool->handed_size >= BUSY_SIZE && pool->size_keep_max > 0;
}

bool buf_pool_tick(struct buf_pool *pool)
{
    pool->tick++;
    if (buf_pool_is_busy(pool))
        pool->busy_tick = pool->tick;
    pool->handed_size = 0;
    /* Other cores stop adding to the excess one tick before the last. */
    bool was_ticking = atomic_exchange_explicit(
        &pool->is_ticking, pool->tick - pool->busy_tick < UNUSED_TICKS, memory_order_relaxed);
    drain(pool, NULL);
    give_up_unused(pool, may_keep_excess(pool) ? UNUSED_TICKS : 0);
    return was_ticking || pool->busy_tick == pool->tick || excess_size(pool) > 0;
}

/* Makes room to keep a new buffer, at the expense of the classes that were asked for least
 * recently. The sizes of an earlier load could otherwise fill the pool for ever, and every buffer
 * of the present load would be mapped, faulted in and unmapped. */
static void give_up_stale(struct buf_pool *pool, size_t size)
{
    while (size <= pool->size_keep_max && !may_keep_excess(pool) &&
           atomic_load_explicit(&pool->size_free, memory_order_relaxed) + size >
               pool->size_keep_max) {
        unsigned oldest = CLASS_NONE;
        for (unsigned class = 0; class < CLASS_COUNT; class ++)
            if (pool->free[class] &&
                (oldest == CLASS_NONE || pool->last_get[class] < pool->last_get[oldest]))
                oldest = class;
        if (oldest == CLASS_NONE)
            return; /* the others are on the return stack */
        give_up(free_pop(pool, oldest));
    }
}

void buf_pool_reclaim(struct buf_pool *pool, size_t size)
{
    if (pool->pressure)
        pool->pressure(pool->pressure_arg, size);
    drain(pool, NULL);
    give_up_free(pool);
}

/* Charges the budget; under pressure the memory kept for reuse goes first, then others' caches. */
static bool charge(struct buf_pool *pool, size_t size)
{
    if (budget_try(pool->budget, size, BUDGET_PASSES))
        return true;
    drain(pool, NULL);
    give_up_free(pool);
    if (budget_try(pool->budget, size, BUDGET_PASSES))
        return true;
    buf_pool_reclaim(pool, size);
    return budget_charge_passing(pool->budget, size);
}

/* The smallest class that holds size bytes. */
static unsigned class_of(size_t size)
{
    unsigned shift = CLASS_SHIFT_MIN;
    while (((size_t)1 << shift) < size)
        shift++;
    if (shift <= CLASS_SHIFT_FINE)
        return shift - CLASS_SHIFT_MIN;
    size_t half = (size_t)1 << (shift - 1), step = half / 4;
    unsigned steps = (unsigned)((size - half + step - 1) / step); /* 1 to 4 */
    return CLASS_COUNT_COARSE + 4 * (shift - 1 - CLASS_SHIFT_FINE) + steps - 1;
}

static size_t class_size(unsigned class)
{
    if (class < CLASS_COUNT_COARSE)
        return (size_t)1 << (CLASS_SHIFT_MIN + class);
    unsigned fine = class - CLASS_COUNT_COARSE;
    size_t half = (size_t)1 << (CLASS_SHIFT_FINE + fine / 4);
    return half + half / 4 * (fine % 4 + 1);
}

static bool cut_from_slab(struct buf_pool *pool, struct pool_buf *pooled, size_t size)
{
    if (pool->slab && pool->slab->used + size > SLAB_SIZE) {
        slab_unref(pool->slab);
        pool->slab = NULL;
    }
    if (!pool->slab)
        pool->slab = slab_new();
    struct slab *slab = pool->slab;
    if (!slab)
        return false;
    pooled->buf.data = slab->data + slab->used;
    pooled->slab = slab;
    slab->used += size;
    atomic_fetch_add_explicit(&slab->refs, 1, memory_order_relaxed);
    return true;
}

static struct buf *make_of_pages(struct buf_pool *pool, unsigned class, size_t size)
{
    size_t charged = round_to_pages(pool, size);
    if (!charge(pool, charged))
        return NULL;
    struct pool_buf *pooled = calloc(1, sizeof(*pooled));
    if (!pooled)
        goto fail;
    pooled->class = class;
    pooled->buf.capacity = (uint32_t)size;
    pooled->buf.pool = pool;
    if (size <= SLAB_PIECE_SIZE_MAX) {
        if (!cut_from_slab(pool, pooled, size))
            goto fail;
    } else {
        pooled->buf.data = size == BUF_HUGE_SIZE ? map_huge() : map_memory(size);
        if (!pooled->buf.data)
            goto fail;
    }
    atomic_fetch_add_explicit(&pool->refs, 1, memory_order_relaxed);
    atomic_init(&pooled->buf.refs, 1);
    return &pooled->buf;
fail:
    budget_release(pool->budget, charged);
    free(pooled);
    return NULL;
}

/* The page has the charge and the reference to the pool for all of its buffers. */
static struct buf *cut_from_page(struct buf_pool *pool, unsigned class, size_t size)
{
    if (!pool->page || pool->page_used + size > pool->page_size) {
        page_stop_cutting(pool);
        pool->page = make_of_pages(pool, CLASS_NONE, pool->page_size);
        pool->page_used = 0;
    }
    struct pool_buf *pooled = pool->page ? calloc(1, sizeof(*pooled)) : NULL;
    if (!pooled)
        return NULL;
    pooled->class = class;
    pooled->page = buf_ref(pool->page);
    pooled->buf.data = pool->page->data + pool->page_used;
    pooled->buf.capacity = (uint32_t)size;
    pooled->buf.pool = pool;
    atomic_init(&pooled->buf.refs, 1);
    pool->page_used += size;
    return &pooled->buf;
}

static struct buf *make(struct buf_pool *pool, unsigned class, size_t size)
{
    return size < pool->page_size ? cut_from_page(pool, class, size)
                                  : make_of_pages(pool, class, size);
}

/* The buffer has no references left; any core. */
static void come_home(struct buf *buf)
{
    struct buf_pool *pool = buf->pool;
    size_t size = buf->capacity;
    if (CONTAINER_OF(buf, struct pool_buf, buf)->class == CLASS_NONE) {
        give_up(buf);
        return;
    }
    size_t before = atomic_fetch_add_explicit(&pool->size_free, size, memory_order_relaxed);
    if (before + size > pool->size_keep_max && !may_keep_excess(pool)) {
        atomic_fetch_sub_explicit(&pool->size_free, size, memory_order_relaxed);
        give_up(buf);
        return;
    }
    POISON(buf->data, size);
    struct buf *head = atomic_load_explicit(&pool->returned, memory_order_relaxed);
    do {
        if (head == RETURNED_CLOSED) {
            give_up(buf);
            return;
        }
        buf->next = head;
    } while (!atomic_compare_exchange_weak_explicit(&pool->returned, &head, buf,
                                                    memory_order_acq_rel, memory_order_relaxed));
}

struct buf_pool *buf_pool_new(struct budget *budget, size_t size_keep_max)
{
    struct buf_pool *pool = aligned_alloc(_Alignof(struct buf_pool), sizeof(*pool));
    if (!pool)
        return NULL;
    memset(pool, 0, sizeof(*pool));
    pool->budget = budget;
    pool->size_keep_max = size_keep_max;
    pool->page_size = (size_t)getpagesize();
    atomic_init(&pool->returned, NULL);
    atomic_init(&pool->is_ticking, false);
    atomic_init(&pool->size_free, 0);
    atomic_init(&pool->refs, 1);
    return pool;
}

void buf_pool_pressure_set(struct buf_pool *pool, buf_pressure_fn pressure, void *arg)
{
    pool->pressure = pressure;
    pool->pressure_arg = arg;
}

void buf_pool_free(struct buf_pool *pool)
{
    if (!pool)
        return;
    drain(pool, RETURNED_CLOSED);
    give_up_free(pool);
    page_stop_cutting(pool);
    if (pool->slab)
        slab_unref(pool->slab);
    pool->slab = NULL;
    pool_unref(pool);
}

/* Requests of varying sizes would need a stock in each class. While memory is ample, a somewhat
 * larger buffer is therefore better than a new one. A huge page has no substitute. */
static unsigned class_with_free(const struct buf_pool *pool, unsigned class)
{
    if (pool->free[class] || class < CLASS_COUNT_COARSE || class_size(class) == BUF_HUGE_SIZE ||
        !may_keep_excess(pool))
        return class;
    for (unsigned larger = class + 1; larger < MIN(class + CLASS_STEPS_MAX + 1, CLASS_COUNT);
         larger++)
        if (pool->free[larger])
            return larger;
    return class;
}

struct buf *buf_pool_get(struct buf_pool *pool, size_t size)
{
    if (size > UINT32_MAX - PAGE_SIZE_BYTES)
        return NULL;
    if (size > (size_t)1 << CLASS_SHIFT_MAX) {
        size_t rounded = (size + PAGE_SIZE_BYTES - 1) & ~((size_t)PAGE_SIZE_BYTES - 1);
        return make(pool, CLASS_NONE, rounded);
    }
    unsigned class = class_of(size);
    pool->last_get[class] = ++pool->get_count;
    pool->handed_size += size;
    if (!pool->free[class])
        drain(pool, NULL);
    class = class_with_free(pool, class);
    if (!pool->free[class]) {
        give_up_stale(pool, class_size(class));
        return make(pool, class, class_size(class));
    }
    struct buf *buf = free_pop(pool, class);
    buf->next = NULL;
    UNPOISON(buf->data, buf->capacity);
    atomic_store_explicit(&buf->refs, 1, memory_order_relaxed);
    return buf;
}

struct buf *buf_new(size_t size)
{
    if (size > UINT32_MAX - PAGE_SIZE_BYTES)
        return NULL;
    struct buf *buf = calloc(1, sizeof(*buf));
    if (!buf)
        return NULL;
    size_t alignment = size >= PAGE_SIZE_BYTES ? PAGE_SIZE_BYTES : _Alignof(max_align_t);
    size_t rounded = (MAX(size, 1) + alignment - 1) & ~(alignment - 1);
    buf->data = aligned_alloc(alignment, rounded);
    if (!buf->data) {
        free(buf);
        return NULL;
    }
    buf->capacity = (uint32_t)size;
    atomic_init(&buf->refs, 1);
    return buf;
}

void buf_unref(struct buf *buf)
{
    if (!buf)
        return;
    uint32_t before = atomic_fetch_sub_explicit(&buf->refs, 1, memory_order_acq_rel);
    CHECK(before != 0); /* invariant 2 */
    if (before != 1)
        return;
    if (buf->pool) {
        come_home(buf);
        return;
    }
    free(buf->data);
    free(buf);
}
