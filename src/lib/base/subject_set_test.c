// Tests that a subject set finds exactly the overlapping subjects, in few steps.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/subject_set.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "lib/base/subject.h"

enum { ENTRIES = 2000, NAME_SIZE = 32 };

struct world {
    struct subject_set set;
    struct subject_set_entry entries[ENTRIES];
    char names[ENTRIES][NAME_SIZE];
};

static size_t draw(uint64_t *random, size_t count)
{
    *random = *random * UINT64_C(6364136223846793005) + 1;
    return (size_t)(*random >> 33) % count;
}

/* The tokens sort before, between and after the wildcards and the dot. */
static struct slice random_subject(uint64_t *random, char *out)
{
    static const char *const TOKENS[] = {"$", "*", "*a", "1", ">a", "a", "a-", "ab", ">"};
    size_t size = 0;
    for (size_t left = 1 + draw(random, 4); left > 0; left--)
        size += (size_t)snprintf(out + size, NAME_SIZE - size, "%s.",
                                 TOKENS[draw(random, COUNT_OF(TOKENS) - (left > 1))]);
    return slice_make(out, size - 1);
}

static void finds_what_collides(void **state)
{
    static struct world world;
    uint64_t random = 1;
    char name[NAME_SIZE];
    subject_set_init(&world.set);
    for (size_t i = 0; i < ENTRIES; i++) {
        world.entries[i].scope = (uint32_t)draw(&random, 3) * 2;
        world.entries[i].subject = random_subject(&random, world.names[i]);
        subject_set_add(&world.set, &world.entries[i]);
    }
    for (size_t count = ENTRIES; count > 0; count--) {
        struct subject_set_search search = {&world.set, (uint32_t)draw(&random, 3) * 2,
                                            random_subject(&random, name), SIZE_MAX};
        size_t expected = 0;
        for (size_t i = 0; i < count; i++)
            expected += world.entries[i].scope == search.scope &&
                        subject_collide(world.entries[i].subject, search.filter);
        for (struct subject_set_entry *at = NULL; (at = subject_set_next(&search, at)); expected--)
            assert_true(at->scope == search.scope && subject_collide(at->subject, search.filter));
        assert_int_equal(expected, 0);
        subject_set_remove(&world.set, &world.entries[count - 1]);
    }
}

static void skips_unrelated_subjects(void **state)
{
    static const char *const FILTERS[] = {"s.eu.77", "s.*.77", "*.*.77", "s.eu.77.>", "t.>", "s"};
    static struct world world;
    subject_set_init(&world.set);
    for (size_t i = 0; i < ENTRIES; i++) {
        (void)snprintf(world.names[i], NAME_SIZE, "s.*.%zu", i);
        world.entries[i].scope = 5;
        world.entries[i].subject = slice_text(world.names[i]);
        subject_set_add(&world.set, &world.entries[i]);
    }
    for (size_t i = 0; i < COUNT_OF(FILTERS); i++) {
        struct subject_set_search search = {&world.set, 5, slice_text(FILTERS[i]), 8};
        struct subject_set_entry *found = subject_set_next(&search, NULL);
        assert_ptr_equal(found, i < 3 ? &world.entries[77] : NULL);
        assert_null(found ? subject_set_next(&search, found) : NULL);
        assert_true(search.steps_left > 0);
    }
    struct subject_set_search search = {&world.set, 5, slice_text("s.*.77"), 1};
    assert_null(subject_set_next(&search, NULL));
    assert_int_equal(search.steps_left, 0);
    uint32_t scope = 0;
    assert_true(subject_set_next_scope(&world.set, &scope));
    assert_int_equal(scope, 5);
    assert_false(subject_set_next_scope(&world.set, &scope));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_what_collides),
        cmocka_unit_test(skips_unrelated_subjects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
