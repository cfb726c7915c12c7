// Tests shadow files: after any crash there is one complete directory with all its pieces.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/shadow_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "lib/os/fake.h"

#define PATH   "/shelf"
#define PIECES 40
#define ROUNDS 12

/* The directory lists the pieces; each piece is filled with its number. */
struct list_of_pieces {
    uint64_t number;
    struct jetstream_extent copies[PIECES];
};

struct fixture {
    struct os_fake *fake;
    struct jetstream_shadow_file shadow;
    uint64_t dice;
    uint32_t content[PIECES]; /* first word of each piece */
    struct list_of_pieces list;
};

static uint64_t below(struct fixture *f, uint64_t count)
{
    f->dice = f->dice * 6364136223846793005U + 1442695040888963407U;
    return (f->dice >> 33) % count;
}

static void check(struct fixture *f, const struct list_of_pieces *list)
{
    size_t size;
    const uint8_t *mapped = jetstream_shadow_file_map(&f->shadow, &size);
    assert_non_null(mapped);
    for (size_t i = 0; i < PIECES; i++) {
        const struct jetstream_extent *extent = &list->copies[i];
        uint64_t start = (uint64_t)extent->unit * JETSTREAM_SHADOW_FILE_UNIT;
        assert_true(jetstream_shadow_file_check(&f->shadow, extent));
        assert_true(start + extent->size <= size);
        assert_int_equal(mapped[start], (uint8_t)(list->number + i) & 0x7f);
    }
    os_map_end(mapped, size);
}

/* Rewrites some pieces. The number in the directory determines their contents. */
static enum err publish(struct fixture *f, struct list_of_pieces *list, uint8_t **memory)
{
    struct jetstream_shadow_file_part parts[PIECES];
    list->number++;
    for (size_t i = 0; i < PIECES; i++) {
        uint32_t size = (uint32_t)(1 + below(f, below(f, 2) ? 4096 : 30000));
        memory[i] = realloc(memory[i], size);
        assert_non_null(memory[i]);
        memset(memory[i], (uint8_t)(list->number + i) & 0x7f, size);
        list->copies[i] = (struct jetstream_extent){.size = size};
        parts[i] = (struct jetstream_shadow_file_part){memory[i], &list->copies[i]};
    }
    size_t half = below(f, PIECES);
    enum err err = jetstream_shadow_file_write(&f->shadow, parts, half);
    if (!err)
        err = jetstream_shadow_file_write(&f->shadow, parts + half, PIECES - half);
    if (!err)
        err = jetstream_shadow_file_publish(&f->shadow, slice_make(list, sizeof(*list)));
    for (size_t i = 0; i < PIECES && !err; i++)
        err = jetstream_shadow_file_mark(&f->shadow, &list->copies[i]);
    return err;
}

static void run(uint64_t seed)
{
    struct fixture f = {.fake = os_fake_new(seed), .dice = seed};
    struct os *os = os_fake_os(f.fake);
    struct list_of_pieces known = {.number = 0};
    uint8_t *memory[PIECES] = {NULL};
    struct slice directory;
    assert_int_equal(jetstream_shadow_file_open(&f.shadow, os, PATH, &directory), ERR_OK);
    assert_null(directory.data);
    int root = os->ops->open(os, "/", OS_OPEN_READ | OS_OPEN_DIRECTORY);
    assert_int_equal(os->ops->fsync(os, root), 0);
    (void)os->ops->close(os, root);
    for (int round = 0; round < ROUNDS; round++) {
        struct list_of_pieces next = known;
        uint64_t now = os_fake_operation_count(f.fake);
        os_fake_cut_power(f.fake, now + 1 + below(&f, 60), below(&f, 2));
        enum err err = ERR_OK;
        while (!err) {
            known = next;
            err = publish(&f, &next, memory);
        }
        jetstream_shadow_file_close(&f.shadow);
        os_fake_crash(f.fake, below(&f, 1000000), OS_FAKE_CRASH_RANDOM);
        assert_int_equal(jetstream_shadow_file_open(&f.shadow, os, PATH, &directory), ERR_OK);
        if (!directory.data) {
            assert_int_equal(known.number, 0);
            continue;
        }
        assert_int_equal(directory.size, sizeof(known));
        const struct list_of_pieces *found = (const void *)directory.data;
        assert_true(found->number == known.number || found->number == known.number + 1);
        known = *found;
        free((void *)(uintptr_t)directory.data);
        for (size_t i = 0; i < PIECES; i++)
            assert_int_equal(jetstream_shadow_file_mark(&f.shadow, &known.copies[i]), ERR_OK);
        check(&f, &known);
    }
    assert_true(known.number > 0);
    assert_true(os_fake_size(f.fake, PATH, false) < (int64_t)PIECES * 30000 * 5);
    for (size_t i = 0; i < PIECES; i++)
        free(memory[i]);
    jetstream_shadow_file_close(&f.shadow);
    os_fake_free(f.fake);
}

static void a_crash_leaves_one_directory_whole(void **state)
{
    for (uint64_t seed = 1; seed <= 60; seed++)
        run(seed);
}

static void damage_is_found(void **state)
{
    struct fixture f = {.fake = os_fake_new(1), .dice = 1};
    struct os *os = os_fake_os(f.fake);
    uint8_t *memory[PIECES] = {NULL};
    struct slice directory;
    struct list_of_pieces list = {.number = 0};
    assert_int_equal(jetstream_shadow_file_open(&f.shadow, os, PATH, &directory), ERR_OK);
    assert_int_equal(publish(&f, &list, memory), ERR_OK);
    check(&f, &list);
    uint64_t start = (uint64_t)list.copies[7].unit * JETSTREAM_SHADOW_FILE_UNIT;
    assert_int_equal(os_fake_flip(f.fake, PATH, start + list.copies[7].size - 1, 3), 0);
    assert_false(jetstream_shadow_file_check(&f.shadow, &list.copies[7]));
    assert_true(jetstream_shadow_file_check(&f.shadow, &list.copies[8]));
    start = (uint64_t)f.shadow.directory.unit * JETSTREAM_SHADOW_FILE_UNIT;
    jetstream_shadow_file_close(&f.shadow);
    assert_int_equal(os_fake_flip(f.fake, PATH, start + 5, 1), 0);
    assert_int_equal(jetstream_shadow_file_open(&f.shadow, os, PATH, &directory), ERR_OK);
    assert_null(directory.data);
    jetstream_shadow_file_close(&f.shadow);
    for (size_t i = 0; i < PIECES; i++)
        free(memory[i]);
    os_fake_free(f.fake);
}

/* The newest mapping's pieces are preserved; the space of earlier mappings is reused. */
static void a_new_mapping_frees_the_one_before(void **state)
{
    struct fixture f = {.fake = os_fake_new(1), .dice = 1};
    uint8_t *memory[PIECES] = {NULL};
    struct slice directory;
    struct list_of_pieces list = {.number = 0};
    assert_int_equal(jetstream_shadow_file_open(&f.shadow, os_fake_os(f.fake), PATH, &directory),
                     ERR_OK);
    assert_int_equal(publish(&f, &list, memory), ERR_OK);
    for (int round = 0; round < 30; round++) {
        struct list_of_pieces mapped = list;
        check(&f, &mapped);
        for (int i = 0; i < 3; i++)
            assert_int_equal(publish(&f, &list, memory), ERR_OK);
        for (size_t i = 0; i < PIECES; i++)
            assert_true(jetstream_shadow_file_check(&f.shadow, &mapped.copies[i]));
    }
    assert_true(os_fake_size(f.fake, PATH, false) < (int64_t)PIECES * 30000 * 3);
    for (size_t i = 0; i < PIECES; i++)
        free(memory[i]);
    jetstream_shadow_file_close(&f.shadow);
    os_fake_free(f.fake);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crash_leaves_one_directory_whole),
        cmocka_unit_test(damage_is_found),
        cmocka_unit_test(a_new_mapping_frees_the_one_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
