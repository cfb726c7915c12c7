// Tests a stream's subjects: lookup, order and filtering.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/subjects.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "lib/base/text.h"

static const char *const NAMES[] = {"a", "b",   "a.b",   "a.c",  "ab", "a-b",   "a-b.c",
                                    "",  "a/b", "a.b.c", "b1.a", "b1", "c.c.c", "a."};

static void expect(const struct jetstream_subjects *subjects, struct slice filter,
                   const char *wanted)
{
    struct text text;
    struct slice name = SLICE_NULL;
    uint32_t address = 0;
    text_init(&text);
    text_add_text(&text, "");
    while ((address = jetstream_subjects_after(subjects, filter, name))) {
        name = jetstream_subjects_name(subjects, jetstream_subjects_at(subjects, address));
        text_add(&text, name);
        text_add_text(&text, " ");
    }
    assert_string_equal(text.data, wanted);
    text_deinit(&text);
}

static void subjects_come_in_order_and_by_filter(void **state)
{
    struct jetstream_subjects subjects;
    jetstream_subjects_init(&subjects, NULL);
    expect(&subjects, SLICE_NULL, "");
    for (size_t i = 0; i < COUNT_OF(NAMES); i++) {
        assert_int_equal(jetstream_subjects_find(&subjects, slice_text(NAMES[i])), 0);
        uint32_t address = jetstream_subjects_add(&subjects, slice_text(NAMES[i]));
        assert_int_equal(jetstream_subjects_add(&subjects, slice_text(NAMES[i])), address);
    }
    expect(&subjects, SLICE_NULL, " a a-b a-b.c a. a.b a.b.c a.c a/b ab b b1 b1.a c.c.c ");
    expect(&subjects, slice_text(">"), "a a-b a-b.c a.b a.b.c a.c a/b ab b b1 b1.a c.c.c ");
    expect(&subjects, slice_text("a.*"), "a.b a.c ");
    expect(&subjects, slice_text("*.c"), "a-b.c a.c ");
    expect(&subjects, slice_text("*.*.c"), "a.b.c c.c.c ");
    expect(&subjects, slice_text("a.>"), "a.b a.b.c a.c ");
    expect(&subjects, slice_text("a-b"), "a-b ");
    expect(&subjects, slice_text("c"), "");
    jetstream_subjects_deinit(&subjects);
}

static void removed_subjects_leave_no_memory(void **state)
{
    struct budget budget;
    struct jetstream_subjects subjects;
    char name[300];
    budget_init(&budget, SIZE_MAX / 2);
    jetstream_subjects_init(&subjects, &budget);
    memset(name, 'n', sizeof(name));
    for (size_t size = 0; size < sizeof(name); size++)
        assert_int_not_equal(jetstream_subjects_add(&subjects, slice_make(name, size)), 0);
    for (size_t size = 0; size < sizeof(name); size++) {
        uint32_t address = jetstream_subjects_find(&subjects, slice_make(name, size));
        assert_int_not_equal(address, 0);
        jetstream_subjects_remove(&subjects, address);
        assert_int_equal(jetstream_subjects_find(&subjects, slice_make(name, size)), 0);
    }
    assert_int_equal(budget_used(&budget), 0);
    jetstream_subjects_deinit(&subjects);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(subjects_come_in_order_and_by_filter),
        cmocka_unit_test(removed_subjects_leave_no_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
