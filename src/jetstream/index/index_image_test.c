// Tests index images: a restored index equals the captured one and behaves the same afterwards.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/index_image.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include <cmocka.h>

#include "jetstream/index/filter.h"
#include "jetstream/index/index_delta.h"

#define SUBJECTS 300
#define LONGEST  600
#define UNITS    20000

/* --- a fake disk that never frees a piece ----------------------------------------------------- */

struct disk {
    uint8_t *bytes;
    uint32_t units;
};

static void disk_write(struct disk *disk, struct jetstream_index_image *image)
{
    for (size_t i = 0; i < image->dirty_count; i++) {
        struct jetstream_extent *extent = &image->pieces[image->dirty[i].piece].extent;
        extent->unit = disk->units;
        disk->units += (extent->size + JETSTREAM_INDEX_UNIT - 1) / JETSTREAM_INDEX_UNIT;
        assert_true(disk->units <= UNITS);
        memcpy(disk->bytes + (size_t)extent->unit * JETSTREAM_INDEX_UNIT, image->dirty[i].memory,
               extent->size);
    }
}

static const void *disk_map(const struct disk *disk, size_t *out_size)
{
    *out_size = (size_t)disk->units * JETSTREAM_INDEX_UNIT;
    void *memory =
        mmap(NULL, *out_size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert_true(memory != MAP_FAILED);
    memcpy(memory, disk->bytes, *out_size);
    return memory;
}

/* --- query results ---------------------------------------------------------------------------- */

static uint64_t mix(uint64_t sum, uint64_t value)
{
    return (sum ^ value) * UINT64_C(0x9e3779b97f4a7c15) + (sum >> 29);
}

static uint64_t mix_text(uint64_t sum, struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        sum = mix(sum, text.data[i]);
    return sum;
}

/* A checksum over the results of all queries. */
static uint64_t sum_of(const struct jetstream_index *index)
{
    struct jetstream_index_state state;
    struct jetstream_message message;
    struct jetstream_subject subject = {.name = SLICE_NULL};
    uint64_t sum = 1;
    jetstream_index_state(index, &state);
    const uint64_t *words = (const uint64_t *)(const void *)&state;
    for (size_t i = 0; i < sizeof(state) / sizeof(*words); i++)
        sum = mix(sum, words[i]);
    for (uint64_t seq = jetstream_index_next(index, 1); seq;
         seq = jetstream_index_next(index, seq + 1)) {
        assert_true(jetstream_index_get(index, seq, &message));
        sum =
            mix_text(mix(mix(sum, seq), (uint64_t)message.time_ms + message.size), message.subject);
    }
    while (jetstream_index_subject_after(index, SLICE_NULL, subject.name, &subject)) {
        sum = mix(mix(mix(sum, subject.count), subject.first_seq), subject.last_seq);
        sum = mix_text(sum, subject.name);
    }
    return sum;
}

/* --- changes ---------------------------------------------------------------------------------- */

struct dice {
    uint64_t state;
};

static uint64_t below(struct dice *dice, uint64_t count)
{
    dice->state = dice->state * 6364136223846793005U + 1442695040888963407U;
    return (dice->state >> 33) % count;
}

/* Applies the same change to both indexes. */
static void change(struct dice *dice, struct jetstream_index *a, struct jetstream_index *b,
                   uint64_t *next)
{
    char name[LONGEST];
    uint64_t kind = below(dice, 1000);
    struct jetstream_index *both[] = {a, b};
    uint64_t seq = below(dice, *next) + 1;
    /* Every third subject is too long to be stored inline in its chain. */
    unsigned number = (unsigned)below(dice, SUBJECTS);
    int width = number % 3 ? 1 : 233 + (int)number;
    (void)snprintf(name, sizeof(name), "subject.%0*u", width, number);
    struct jetstream_message message = {.seq = *next + (kind < 10 ? 3 : 0),
                                        .time_ms = (int64_t)*next * 7,
                                        .size = 60 + (uint32_t)below(dice, 90),
                                        .subject = slice_text(name)};
    for (size_t i = 0; i < COUNT_OF(both); i++) {
        if (kind < 600)
            assert_int_equal(jetstream_index_add(both[i], &message), ERR_OK);
        else if (kind < 995)
            (void)jetstream_index_remove(both[i], seq);
        else
            (void)jetstream_index_trim(both[i], kind == 999 ? *next : seq / 4);
    }
    if (kind < 600)
        *next = message.seq + 1;
}

/* Compares an index that has checkpoints (some failing) and restarts with a plain index. */
static void run(uint64_t seed)
{
    struct dice dice = {seed};
    struct budget budget;
    struct disk disk = {.bytes = test_malloc((size_t)UNITS * JETSTREAM_INDEX_UNIT), .units = 2};
    budget_init(&budget, (size_t)1 << 30);
    struct jetstream_index_options options = {.budget = &budget,
                                              .block_messages = seed % 2 ? 8 : 0};
    struct jetstream_index *index = jetstream_index_new(&options);
    struct jetstream_index *other = jetstream_index_new(&options);
    struct slice all = SLICE_LITERAL("subject.>");
    uint64_t next = 1;
    for (int round = 0; round < 12; round++) {
        struct jetstream_filter *filter =
            below(&dice, 2) ? jetstream_filter_new(index, &all, 1) : NULL;
        for (uint64_t left = below(&dice, 2000); left > 0; left--)
            change(&dice, index, other, &next);
        struct jetstream_index_image image;
        uint64_t sum = sum_of(index);
        assert_int_equal(sum, sum_of(other));
        assert_true(jetstream_index_image(index, &image));
        assert_false(jetstream_index_image(index, &(struct jetstream_index_image){0}));
        for (uint64_t left = below(&dice, 600); left > 0; left--)
            change(&dice, index, other, &next);
        bool is_written = below(&dice, 4) > 0;
        if (is_written) {
            disk_write(&disk, &image);
            size_t size;
            const void *mapped = disk_map(&disk, &size);
            struct jetstream_index *again = jetstream_index_restore(&budget, &image, mapped, size);
            assert_non_null(again);
            assert_int_equal(sum_of(again), sum);
            for (int left = 300; left > 0; left--) {
                uint64_t seq = jetstream_index_next(again, below(&dice, next) + 1);
                (void)jetstream_index_remove(again, seq);
            }
            jetstream_index_free(again);
        }
        while (!jetstream_index_image_end(index, &image, is_written))
            change(&dice, index, other, &next);
        if (is_written && below(&dice, 2)) {
            size_t size;
            const void *mapped = disk_map(&disk, &size);
            jetstream_index_remap(index, mapped, size);
        }
        assert_int_equal(sum_of(index), sum_of(other));
        jetstream_filter_free(filter);
        if (below(&dice, 6) == 0)
            jetstream_index_image_reset(index);
        if (below(&dice, 3) > 0)
            continue;
        assert_true(jetstream_index_image(index, &image));
        disk_write(&disk, &image);
        size_t size;
        const void *mapped = disk_map(&disk, &size);
        struct jetstream_index *again = jetstream_index_restore(&budget, &image, mapped, size);
        jetstream_index_free(index);
        while (!jetstream_index_image_end(NULL, &image, true))
            continue;
        index = again;
    }
    assert_int_equal(sum_of(index), sum_of(other));
    jetstream_index_free(index);
    jetstream_index_free(other);
    assert_int_equal(budget_used(&budget), 0);
    test_free(disk.bytes);
}

static void an_index_is_what_it_was_at_the_cut(void **state)
{
    for (uint64_t seed = 1; seed <= 30; seed++)
        run(seed);
}

/* Replaying the deltas since an image gives the same index, also in two parts. */
static void deltas_replay_from_an_image(uint64_t seed)
{
    struct dice dice = {seed};
    struct disk disk = {.bytes = test_malloc((size_t)UNITS * JETSTREAM_INDEX_UNIT), .units = 2};
    struct jetstream_index_options options = {.block_messages = seed % 2 ? 8 : 0};
    struct jetstream_index *index = jetstream_index_new(&options);
    struct jetstream_index *other = jetstream_index_new(&options);
    struct slice all = SLICE_LITERAL("subject.>");
    struct jetstream_index_image image;
    struct text deltas;
    uint64_t next = 1;
    size_t size;
    text_init(&deltas);
    for (uint64_t left = below(&dice, 3000); left > 0; left--)
        change(&dice, index, other, &next);
    assert_false(jetstream_index_delta_take(index, &deltas));
    struct jetstream_filter *filter = seed % 3 ? jetstream_filter_new(index, &all, 1) : NULL;
    assert_true(jetstream_index_image(index, &image));
    jetstream_index_delta_start(index);
    disk_write(&disk, &image);
    const void *mapped = disk_map(&disk, &size);
    struct jetstream_index *again = jetstream_index_restore(NULL, &image, mapped, size);
    assert_non_null(again);
    for (int part = 0; part < 2; part++) {
        for (uint64_t left = below(&dice, 5000); left > 0; left--)
            change(&dice, index, other, &next);
        jetstream_index_skip_to(index, next += 2);
        jetstream_index_skip_to(other, next);
        assert_true(jetstream_index_delta_take(index, &deltas));
        if (part == 0 && seed % 2)
            continue; /* the deltas of the second part are appended */
        assert_int_equal(jetstream_index_delta_apply(again, text_slice(&deltas)), ERR_OK);
        text_clear(&deltas);
        assert_int_equal(sum_of(again), sum_of(index));
    }
    assert_int_equal(sum_of(index), sum_of(other));
    while (!jetstream_index_image_end(index, &image, true))
        continue;
    jetstream_filter_free(filter);
    jetstream_index_free(again);
    jetstream_index_free(index);
    jetstream_index_free(other);
    text_deinit(&deltas);
    test_free(disk.bytes);
}

static void steps_are_made_again(void **state)
{
    for (uint64_t seed = 1; seed <= 12; seed++)
        deltas_replay_from_an_image(seed);
}

static void steps_of_another_index_are_refused(void **state)
{
    struct jetstream_index *index = jetstream_index_new(&(struct jetstream_index_options){0});
    struct jetstream_message message = {.seq = 1, .size = 50, .subject = SLICE_LITERAL("a")};
    static const uint32_t STEPS[][3] = {
        {1, 50, 0}, {3, 50, 0}, {0, 50, 0}, {1U << 31, 50, 1}, {(1U << 31) + 1, 7, 0}, {UINT32_MAX},
    };
    assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
    for (size_t i = 0; i < COUNT_OF(STEPS); i++)
        assert_int_equal(jetstream_index_delta_apply(index, slice_make(STEPS[i], 12)),
                         i == 0 ? ERR_OK : ERR_CORRUPT);
    assert_int_equal(jetstream_index_delta_apply(index, slice_make(STEPS[0], 11)), ERR_CORRUPT);
    jetstream_index_free(index);
}

static void a_cut_has_what_has_changed(void **state)
{
    struct dice dice = {1};
    struct disk disk = {.bytes = test_malloc((size_t)UNITS * JETSTREAM_INDEX_UNIT), .units = 2};
    struct jetstream_index *index = jetstream_index_new(&(struct jetstream_index_options){0});
    struct jetstream_index_image image;
    for (uint64_t seq = 1; seq <= 200000; seq++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "s.%u", (unsigned)below(&dice, 100));
        struct jetstream_message message = {
            .seq = seq, .time_ms = 1, .size = 50, .subject = slice_text(name)};
        assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
        if (seq < 190000 || seq % 2000 != 0)
            continue;
        assert_true(jetstream_index_image(index, &image));
        assert_true(seq == 190000 ||
                    image.dirty_count < 12); /* blocks of 1,024, and the subjects */
        disk_write(&disk, &image);
        while (!jetstream_index_image_end(index, &image, true))
            continue;
    }
    jetstream_index_free(index);
    test_free(disk.bytes);
}

static void what_the_file_has_takes_no_memory(void **state)
{
    struct budget budget;
    struct disk disk = {.bytes = test_malloc((size_t)UNITS * JETSTREAM_INDEX_UNIT), .units = 2};
    budget_init(&budget, (size_t)1 << 20);
    struct jetstream_index *index =
        jetstream_index_new(&(struct jetstream_index_options){.budget = &budget});
    struct jetstream_index_image image;
    struct jetstream_subject subject;
    for (uint64_t seq = 1; seq <= 500000; seq++) { /* 7 MB of blocks */
        char name[32];
        size_t size;
        (void)snprintf(name, sizeof(name), "s.%u", (unsigned)(seq % 1000));
        struct jetstream_message message = {
            .seq = seq, .time_ms = 1, .size = 50, .subject = slice_text(name)};
        assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
        if (seq % 20000 != 0)
            continue;
        assert_true(jetstream_index_image(index, &image));
        disk_write(&disk, &image);
        while (!jetstream_index_image_end(index, &image, true))
            continue;
        const void *mapped = disk_map(&disk, &size);
        jetstream_index_remap(index, mapped, size);
    }
    assert_true(jetstream_index_subject(index, SLICE_LITERAL("s.7"), &subject));
    assert_int_equal(subject.count, 500);
    assert_int_equal(subject.first_seq, 7);
    jetstream_index_free(index);
    assert_int_equal(budget_used(&budget), 0);
    test_free(disk.bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_index_is_what_it_was_at_the_cut),
        cmocka_unit_test(steps_are_made_again),
        cmocka_unit_test(steps_of_another_index_are_refused),
        cmocka_unit_test(a_cut_has_what_has_changed),
        cmocka_unit_test(what_the_file_has_takes_no_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
