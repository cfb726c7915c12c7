// Tests the buffer pools under the rules of kernels with different page sizes.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>

#include <cmocka.h>

#include "lib/base/buf.h"

#define KIB        ((size_t)1024)
#define MIB        (1024 * KIB)
#define SPACE_SIZE (64 * MIB)

/* The imitated kernel hands out each address once, and knows which pages have been written. */
static size_t page_size;
static uint8_t *space;
static size_t space_used;
static bool is_resident[SPACE_SIZE / (4 * KIB)];

/* The linker sends the pool's calls here. */
int base_buf_pages_test_page_size(void) __asm__("__wrap_getpagesize");
void *base_buf_pages_test_map(void *address, size_t size) __asm__("__wrap_mmap");
int base_buf_pages_test_unmap(void *address, size_t size) __asm__("__wrap_munmap");
int base_buf_pages_test_advise(void *address, size_t size, int advice) __asm__("__wrap_madvise");

static size_t whole_pages(size_t size)
{
    return (size + page_size - 1) / page_size * page_size;
}

static void residence_set(const uint8_t *data, size_t size, bool value)
{
    size_t start = (size_t)(data - space);
    for (size_t page = start / page_size; page * page_size < start + size; page++)
        is_resident[page] = value;
}

static size_t resident_size(void)
{
    size_t size = 0;
    for (size_t page = 0; page < space_used / page_size; page++)
        size += is_resident[page] ? page_size : 0;
    return size;
}

int base_buf_pages_test_page_size(void)
{
    return (int)page_size;
}

void *base_buf_pages_test_map(void *address, size_t size)
{
    uint8_t *data = space + space_used;
    space_used += whole_pages(size);
    assert_true(space_used <= SPACE_SIZE);
    return data;
}

int base_buf_pages_test_unmap(void *address, size_t size)
{
    if ((uintptr_t)address % page_size != 0) {
        errno = EINVAL;
        return -1;
    }
    memset(address, 0, whole_pages(size));
    residence_set(address, size, false);
    return 0;
}

int base_buf_pages_test_advise(void *address, size_t size, int advice)
{
    return advice == MADV_DONTNEED ? base_buf_pages_test_unmap(address, size) : 0;
}

static int setup(void **state)
{
    page_size = *(size_t *)*state;
    space = aligned_alloc(page_size, SPACE_SIZE);
    space_used = 0;
    return space ? 0 : -1;
}

static int teardown(void **state)
{
    free(space);
    return 0;
}

static struct buf *get_filled(struct buf_pool *pool, size_t size, uint8_t byte)
{
    struct buf *buf = buf_pool_get(pool, size);
    assert_non_null(buf);
    assert_int_equal((uintptr_t)buf->data % (4 * KIB), 0);
    memset(buf->data, byte, buf->capacity);
    residence_set(buf->data, buf->capacity, true);
    return buf;
}

static void check_and_unref(struct buf *buf, uint8_t byte)
{
    for (size_t at = 0; buf && at < buf->capacity; at += KIB)
        assert_int_equal(buf->data[at], byte);
    buf_unref(buf);
}

static void test_live_buffers_keep_their_bytes_and_their_charge(void **state)
{
    static const size_t sizes_kib[] = {4, 4, 4, 8, 8, 16, 32, 64, 80};
    struct buf *bufs[50] = {0};
    struct budget budget;
    unsigned seed = 1;
    budget_init(&budget, SPACE_SIZE);
    struct buf_pool *pool = buf_pool_new(&budget, 32 * KIB);
    for (int step = 0; step < 1000; step++) {
        size_t index = (size_t)rand_r(&seed) % COUNT_OF(bufs);
        size_t size = sizes_kib[(size_t)rand_r(&seed) % COUNT_OF(sizes_kib)] * KIB;
        check_and_unref(bufs[index], (uint8_t)(index + 1));
        bufs[index] = get_filled(pool, size, (uint8_t)(index + 1));
        assert_int_equal(resident_size(), budget_used(&budget));
    }
    buf_pool_free(pool);
    for (size_t index = 0; index < COUNT_OF(bufs); index++)
        check_and_unref(bufs[index], (uint8_t)(index + 1));
    assert_int_equal(resident_size(), 0);
    assert_int_equal(budget_used(&budget), 0);
}

static void test_small_buffers_share_pages_and_yield_them(void **state)
{
    struct buf *bufs[MIB / (4 * KIB)];
    struct budget budget;
    budget_init(&budget, MIB);
    struct buf_pool *pool = buf_pool_new(&budget, MIB);
    for (size_t i = 0; i < COUNT_OF(bufs); i++)
        bufs[i] = get_filled(pool, 4 * KIB, 1);
    for (size_t i = 0; i < COUNT_OF(bufs); i++)
        check_and_unref(bufs[i], 1);
    buf_unref(get_filled(pool, MIB, 2));
    buf_pool_free(pool);
    assert_int_equal(budget_used(&budget), 0);
}

int main(void)
{
    int failed_count = 0;
    for (size_t size = 4 * KIB; size <= 64 * KIB; size *= 4) {
        const struct CMUnitTest tests[] = {
            cmocka_unit_test_prestate_setup_teardown(
                test_live_buffers_keep_their_bytes_and_their_charge, setup, teardown, &size),
            cmocka_unit_test_prestate_setup_teardown(test_small_buffers_share_pages_and_yield_them,
                                                     setup, teardown, &size),
        };
        print_message("Pages have %zu bytes.\n", size);
        failed_count += cmocka_run_group_tests(tests, NULL, NULL);
    }
    return failed_count;
}
