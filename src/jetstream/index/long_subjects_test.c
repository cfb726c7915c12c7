// Tests long subjects: names survive being moved, and no memory leaks.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/long_subjects.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "jetstream/index/subjects.h"

#define NAMES 2000

/* Name n is the number n followed by one repeated byte. */
static struct slice name_of(uint32_t number, uint8_t *out)
{
    size_t size = 233 + (number % 97 == 0 ? UINT16_MAX - 233 : number % 700);
    memset(out, 'a' + (int)(number % 26), size);
    memcpy(out, &number, sizeof(number));
    return slice_make(out, size);
}

static void expect(const struct jetstream_subjects *subjects, const uint32_t *addresses,
                   uint8_t *memory)
{
    for (uint32_t i = 0; i < NAMES; i++)
        if (addresses[i]) {
            const struct jetstream_chain *chain = jetstream_subjects_at(subjects, addresses[i]);
            assert_true(slice_equal(jetstream_subjects_name(subjects, chain), name_of(i, memory)));
        }
}

static void long_names_stay_what_they_are(void **state)
{
    struct budget budget;
    struct jetstream_subjects subjects;
    uint32_t addresses[NAMES] = {0};
    uint8_t *memory = test_malloc(UINT16_MAX);
    size_t size = 0;
    budget_init(&budget, SIZE_MAX / 2);
    jetstream_subjects_init(&subjects, &budget);
    for (uint32_t i = 0; i < NAMES; i++) {
        addresses[i] = jetstream_subjects_add(&subjects, name_of(i, memory));
        assert_int_not_equal(addresses[i], 0);
    }
    for (uint32_t turn = 0; turn < 9; turn++) { /* removes nine in ten, from all pages */
        for (uint32_t i = turn; i < NAMES; i += 10) {
            jetstream_subjects_remove(&subjects, addresses[i]);
            addresses[i] = 0;
        }
        expect(&subjects, addresses, memory);
    }
    for (uint32_t i = 9; i < NAMES; i += 10)
        size += name_of(i, memory).size;
    assert_true(budget_used(&budget) < size * 5);
    for (uint32_t i = 9; i < NAMES; i += 10)
        jetstream_subjects_remove(&subjects, addresses[i]);
    assert_int_equal(budget_used(&budget), 0);
    jetstream_subjects_deinit(&subjects);
    test_free(memory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(long_names_stay_what_they_are)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
