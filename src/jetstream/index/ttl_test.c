// Compares the timers with an array, and bounds their memory.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/ttl.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MESSAGES 2000
#define MANY     UINT64_C(100000)
#define MONTH_MS UINT64_C(2592000000)

/* The sequence of an entry is 0 if its message has no timer. */
struct model {
    struct jetstream_ttl_entry entries[MESSAGES];
};

static uint64_t draw(uint64_t *random, uint64_t limit)
{
    *random = *random * 6364136223846793005u + 1442695040888963407u;
    return (*random >> 24) % limit;
}

/* Has a few gaps that need all bytes of a field. */
static uint64_t seq_of(size_t i)
{
    return 1 + i + ((uint64_t)(i / 700) << 60);
}

static void add(struct jetstream_ttl *ttl, struct model *model, size_t i, uint64_t *random)
{
    struct jetstream_ttl_entry entry = {seq_of(i), JETSTREAM_TTL_NO_END, JETSTREAM_SPECIAL_NONE};
    struct jetstream_ttl_entry *known = &model->entries[i];
    uint64_t kind = draw(random, 1000);
    if (known->seq == 0)
        *known = entry;
    if (kind < 10)
        known->special = entry.special = (enum jetstream_special)(1 + kind % 2);
    else if (kind < 12)
        known->until_ms = entry.until_ms = kind % 2 ? INT64_MAX - 1 : INT64_MIN;
    else
        known->until_ms = entry.until_ms = (int64_t)draw(random, 1 + i / 4);
    assert_int_equal(jetstream_ttl_add(ttl, entry), ERR_OK);
}

/* Returns the position of the earliest timer. */
static size_t check_first(const struct jetstream_ttl *ttl, const struct model *model)
{
    size_t count = 0, first = 0;
    for (size_t i = 0; i < MESSAGES; i++)
        if (model->entries[i].seq > 0 &&
            (count++ == 0 || model->entries[i].until_ms < model->entries[first].until_ms))
            first = i;
    assert_int_equal(ttl->count, count);
    if (count > 0) {
        assert_true(jetstream_ttl_first_ms(ttl) == model->entries[first].until_ms);
        assert_int_equal(jetstream_ttl_first_seq(ttl), seq_of(first));
    }
    return first;
}

static void check_image(struct jetstream_ttl_image *image, const struct model *model)
{
    struct jetstream_ttl_entry entries[JETSTREAM_TTL_BLOCK_ROWS];
    size_t count = 0, at = 0;
    for (size_t i = 0; i < MESSAGES; i++) {
        const struct jetstream_ttl_entry *known = &model->entries[i];
        if (known->seq < image->first_seq)
            continue;
        for (; at == count; at = 0)
            count = jetstream_ttl_image_read(image, entries);
        assert_true(entries[at].seq == known->seq && entries[at].until_ms == known->until_ms);
        assert_int_equal(entries[at++].special, known->special);
    }
    assert_int_equal(at, count);
}

static void timers_and_their_images_equal_an_array(void **state)
{
    struct model model = {0};
    struct jetstream_ttl ttl;
    struct budget budget;
    uint64_t random = 1;
    budget_init(&budget, 8000);
    jetstream_ttl_init(&ttl, &budget);
    for (size_t round = 0; round < 120; round++) {
        struct model before = model;
        struct jetstream_ttl_image image;
        assert_true(jetstream_ttl_image_init(&image, &ttl, seq_of(draw(&random, MESSAGES))));
        for (size_t step = 0; step < 400; step++) {
            size_t first = check_first(&ttl, &model), i = draw(&random, MESSAGES);
            assert_int_equal(jetstream_ttl_special(&ttl, seq_of(i)), model.entries[i].special);
            if (draw(&random, 10) < (round % 20 < 10 ? 9U : 1U)) {
                add(&ttl, &model, i, &random);
                continue;
            }
            i = step % 3 ? i : first;
            jetstream_ttl_remove(&ttl, seq_of(i));
            model.entries[i] = (struct jetstream_ttl_entry){.seq = 0};
        }
        size_t end = draw(&random, round % 7 ? 20 : MESSAGES);
        jetstream_ttl_trim(&ttl, seq_of(end));
        for (size_t i = 0; i < end; i++)
            model.entries[i] = (struct jetstream_ttl_entry){.seq = 0};
        check_image(&image, &before);
        jetstream_ttl_image_deinit(&image);
    }
    jetstream_ttl_clear(&ttl);
    assert_int_equal(budget_total(&budget), 0);
}

/* Adds MANY timers in scattered order, with times that are up to a month apart. */
static void fill(struct jetstream_ttl *ttl, struct budget *budget)
{
    uint64_t random = 1;
    jetstream_ttl_init(ttl, budget);
    for (uint64_t i = 0; i < MANY; i++) {
        struct jetstream_ttl_entry entry = {.seq = 1 + i * 7919 % MANY,
                                            .until_ms = (int64_t)draw(&random, MONTH_MS)};
        assert_int_equal(jetstream_ttl_add(ttl, entry), ERR_OK);
    }
}

static void memory_follows_the_live_timers(void **state)
{
    struct jetstream_ttl ttl;
    struct budget budget;
    budget_init(&budget, SIZE_MAX);
    fill(&ttl, &budget);
    assert_in_range(budget_used(&budget), MANY, 8 * MANY);
    while (ttl.count > MANY / 200)
        jetstream_ttl_remove(&ttl, jetstream_ttl_first_seq(&ttl));
    assert_in_range(budget_used(&budget), 1, 16 * ttl.count);
    jetstream_ttl_clear(&ttl);
}

static void timers_beyond_the_budget_leave_room_for_connections(void **state)
{
    struct jetstream_ttl ttl;
    struct budget budget;
    budget_init(&budget, MANY);
    budget.spare_size = MANY / 8;
    fill(&ttl, &budget);
    assert_false(budget_admits_write(&budget));
    assert_true(budget_charge_passing(&budget, budget.spare_size / 2));
    jetstream_ttl_clear(&ttl);
    assert_true(budget_admits_write(&budget));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(timers_and_their_images_equal_an_array),
        cmocka_unit_test(memory_follows_the_live_timers),
        cmocka_unit_test(timers_beyond_the_budget_leave_room_for_connections),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
