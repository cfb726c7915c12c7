// Tests the overlap search against pairwise comparison.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/overlap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "lib/base/subject.h"

#define SUBJECTS_MAX 6
#define PAIRS_MAX    65

typedef bool(compare_fn)(struct slice a, struct slice b);

static bool is_subset(struct slice a, struct slice b)
{
    return subject_is_subset(a, b) || subject_is_subset(b, a);
}

static bool has_pair(const struct slice *subjects, size_t count, compare_fn *compare)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t j = i + 1; j < count; j++) {
            if (compare(subjects[i], subjects[j]))
                return true;
        }
    }
    return false;
}

/* Checks the first subjects against the rest, repeated enough to bypass the pairwise shortcut. */
static void check_between(const struct slice *subjects, size_t count)
{
    struct slice many[SUBJECTS_MAX * PAIRS_MAX];
    size_t half = count / 2;
    size_t others = count - half;
    bool overlaps = false;
    for (size_t i = 0; i < others * PAIRS_MAX; i++)
        many[i] = subjects[half + i % others];
    for (size_t i = 0; i < half * others; i++)
        overlaps |= subject_collide(subjects[i / others], subjects[half + i % others]);
    assert_int_equal(jetstream_overlap_between(subjects, half, subjects + half, others), overlaps);
    assert_int_equal(jetstream_overlap_between(subjects, half, many, others * PAIRS_MAX), overlaps);
}

/* Both methods must agree on pseudo-random lists of short subjects. */
static void agrees_with_pairs(void **state)
{
    static const char *const tokens[] = {"a", "b", "a-b", "*", ">", "ab"};
    uint64_t seed = 1;
    unsigned found = 0;
    for (unsigned round = 0; round < 100000; round++) {
        char texts[SUBJECTS_MAX][32];
        struct slice subjects[SUBJECTS_MAX];
        size_t pair[2] = {0, 0};
        seed = seed * UINT64_C(6364136223846793005) + 1442695040888963407;
        uint64_t bits = seed >> 8;
        size_t count = bits % (SUBJECTS_MAX + 1);
        for (size_t i = 0; i < count; i++) {
            size_t size = 0;
            for (unsigned left = 3; left > 0; left--) {
                bits = bits * UINT64_C(2862933555777941757) + 3037000493;
                const char *token = tokens[(bits >> 33) % COUNT_OF(tokens)];
                size += (size_t)snprintf(texts[i] + size, sizeof(texts[i]) - size, "%s%s",
                                         size > 0 ? "." : "", token);
                if (*token == '>' || (bits >> 50) % 3 == 0)
                    break;
            }
            subjects[i] = slice_make(texts[i], size);
        }
        enum jetstream_overlap result = jetstream_overlap_find(subjects, count, pair);
        assert_int_equal(result, has_pair(subjects, count, subject_collide));
        if (result == JETSTREAM_OVERLAP_FOUND) {
            found++;
            assert_true(pair[0] < pair[1]);
            assert_true(subject_collide(subjects[pair[0]], subjects[pair[1]]));
        }
        result = jetstream_overlap_find_subset(subjects, count, pair);
        assert_int_equal(result, has_pair(subjects, count, is_subset));
        if (round % 16 == 0)
            check_between(subjects, count);
    }
    assert_in_range(found, 1000, 99000);
}

static void gives_up_on_too_many_wildcards(void **state)
{
    const size_t count = 20000;
    char(*texts)[16] = calloc(count, sizeof(*texts));
    struct slice *subjects = calloc(count, sizeof(*subjects));
    size_t pair[2];
    assert_true(texts && subjects);
    for (size_t i = 0; i < count; i++) {
        int size = i % 2 ? snprintf(texts[i], sizeof(*texts), "*.a%zu.x", i)
                         : snprintf(texts[i], sizeof(*texts), "b%zu.*.y", i);
        subjects[i] = slice_make(texts[i], (size_t)size);
    }
    assert_int_equal(jetstream_overlap_find(subjects, count, pair), JETSTREAM_OVERLAP_UNKNOWN);
    for (size_t i = 0; i < count; i++)
        subjects[i] = slice_make(texts[i], (size_t)snprintf(texts[i], sizeof(*texts), "a%zu.>", i));
    assert_int_equal(jetstream_overlap_find(subjects, count, pair), JETSTREAM_OVERLAP_NONE);
    free(texts);
    free(subjects);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(agrees_with_pairs),
        cmocka_unit_test(gives_up_on_too_many_wildcards),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
