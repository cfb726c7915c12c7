// Tests the table of unacknowledged messages against a plain array.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/unacked.h"

// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
// clang-format on
#include <stdlib.h>

#define MESSAGES_MAX 20000

static const int64_t WAITS[] = {1000, 5000};

struct known {
    uint64_t count; /* deliveries; 0: absent */
    int64_t deadline;
    uint64_t queued; /* order in the redelivery queue; 0: not queued */
};

struct plain {
    struct known messages[MESSAGES_MAX + 1];
    uint64_t last;
    uint64_t count;
    uint64_t order;
    int64_t now;
    uint64_t random;
};

static uint64_t pick(struct plain *plain, uint64_t below)
{
    plain->random = plain->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (plain->random >> 33) % below;
}

static void check(struct plain *plain, struct jetstream_unacked *unacked)
{
    uint64_t count = 0, redelivered = 0, wanted = 0, first = 0;
    int64_t deadline = INT64_MAX;
    for (uint64_t seq = 1; seq <= plain->last; seq++) {
        const struct known *known = &plain->messages[seq];
        const struct jetstream_unacked_message *found = jetstream_unacked_find(unacked, seq);
        assert_int_equal(found ? found->count : 0, known->count);
        if (known->count == 0)
            continue;
        assert_int_equal(found->seq, seq);
        first = first ? first : seq;
        count++;
        redelivered += known->count > 1;
        if (known->queued == 0)
            deadline = MIN(deadline, known->deadline);
        else if (!wanted || known->queued < plain->messages[wanted].queued)
            wanted = seq;
    }
    assert_int_equal(unacked->count, count);
    assert_int_equal(unacked->redelivered, redelivered);
    assert_int_equal(jetstream_unacked_deadline(unacked), deadline);
    const struct jetstream_unacked_message *found = jetstream_unacked_peek_queue(unacked);
    assert_int_equal(found ? found->seq : 0, wanted);
    found = jetstream_unacked_first(unacked);
    assert_int_equal(found ? found->seq : 0, first);
}

static void deliver(struct plain *plain, struct jetstream_unacked *unacked)
{
    assert_true(jetstream_unacked_reserve(unacked));
    struct jetstream_unacked_message *again = jetstream_unacked_peek_queue(unacked);
    if (again) {
        struct known *known = &plain->messages[again->seq];
        jetstream_unacked_resend(unacked, again, plain->now);
        *known = (struct known){known->count + 1, plain->now + WAITS[1], 0};
    } else if (plain->last < MESSAGES_MAX - 3) {
        plain->last += 1 + (pick(plain, 4) == 0 ? pick(plain, 3) : 0);
        plain->messages[plain->last] = (struct known){1, plain->now + WAITS[0], 0};
        jetstream_unacked_add(unacked, plain->last, plain->last, plain->now);
    }
}

static void expire(struct plain *plain, struct jetstream_unacked *unacked)
{
    struct jetstream_unacked_message *message = NULL;
    size_t count = 0;
    while ((message = jetstream_unacked_due(unacked, plain->now))) {
        assert_true(plain->messages[message->seq].deadline <= plain->now);
        assert_int_equal(jetstream_unacked_enqueue(unacked, message), ERR_OK);
        count++;
    }
    if (count > 0)
        jetstream_unacked_sort(unacked, count);
    for (uint64_t seq = 1; seq <= plain->last; seq++) {
        struct known *known = &plain->messages[seq];
        if (known->count > 0 && known->queued == 0 && known->deadline <= plain->now) {
            known->queued = ++plain->order;
            count--;
        }
    }
    assert_int_equal(count, 0);
}

static void change(struct plain *plain, struct jetstream_unacked *unacked)
{
    uint64_t seq = plain->last - pick(plain, MIN(plain->last, 200));
    struct jetstream_unacked_message *message = jetstream_unacked_find(unacked, seq);
    struct known *known = &plain->messages[seq];
    if (!message)
        return;
    uint64_t what = pick(plain, 10);
    if (what < 7) {
        jetstream_unacked_remove(unacked, message);
        known->count = 0;
    } else if (what < 8) {
        assert_int_equal(jetstream_unacked_touch(unacked, message, plain->now), ERR_OK);
        known->deadline = plain->now + WAITS[known->count > 1];
        known->queued = 0;
    } else {
        assert_int_equal(jetstream_unacked_enqueue(unacked, message), ERR_OK);
        known->queued = known->queued ? known->queued : ++plain->order;
    }
}

static void agrees_with_a_plain_array(void **state)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct plain *plain = calloc(1, sizeof(*plain));
        struct jetstream_unacked unacked;
        struct budget budget;
        budget_init(&budget, (size_t)1 << 30);
        plain->random = seed;
        jetstream_unacked_init(&unacked, &budget, WAITS, 2);
        for (int i = 0; i < 30000; i++) {
            uint64_t what = pick(plain, 20 + seed);
            plain->now += (int64_t)pick(plain, 4);
            if (what < 10 + seed)
                deliver(plain, &unacked);
            else if (plain->last > 0 && what < 20 + seed - 1)
                change(plain, &unacked);
            else
                expire(plain, &unacked);
            if (i % 200 == 0)
                check(plain, &unacked);
        }
        check(plain, &unacked);
        jetstream_unacked_clear(&unacked);
        jetstream_unacked_deinit(&unacked);
        assert_int_equal(budget_used(&budget), 0);
        free(plain);
    }
}

static void empty_tables_are_small(void **state)
{
    struct jetstream_unacked unacked;
    struct budget budget;
    budget_init(&budget, (size_t)1 << 30);
    jetstream_unacked_init(&unacked, &budget, WAITS, 2);
    for (int round = 0; round < 2; round++) {
        for (uint64_t seq = 1; seq <= 100000; seq++) {
            assert_true(jetstream_unacked_reserve(&unacked));
            jetstream_unacked_add(&unacked, seq, seq, 0);
            if (seq % 3 == 0)
                assert_int_equal(
                    jetstream_unacked_enqueue(&unacked, jetstream_unacked_find(&unacked, seq)),
                    ERR_OK);
        }
        for (uint64_t seq = 100000; seq >= 1; seq--)
            jetstream_unacked_remove(&unacked, jetstream_unacked_find(&unacked, seq));
        assert_true(budget_used(&budget) <= 3072);
    }
    jetstream_unacked_deinit(&unacked);
    assert_int_equal(budget_used(&budget), 0);
}

static void works_without_memory(void **state)
{
    struct jetstream_unacked unacked;
    struct budget budget;
    budget_init(&budget, 0);
    jetstream_unacked_init(&unacked, &budget, WAITS, 2);
    assert_false(jetstream_unacked_reserve(&unacked));
    budget.size_max = 4096;
    assert_true(jetstream_unacked_reserve(&unacked));
    jetstream_unacked_add(&unacked, 5, 1, 100);
    budget.size_max = 0;
    struct jetstream_unacked_message *message = jetstream_unacked_find(&unacked, 5);
    assert_int_equal(jetstream_unacked_touch(&unacked, message, 200), ERR_NO_MEMORY);
    assert_int_equal(jetstream_unacked_enqueue(&unacked, message), ERR_NO_MEMORY);
    assert_int_equal(jetstream_unacked_deadline(&unacked), 1100);
    assert_ptr_equal(jetstream_unacked_due(&unacked, 1100), message);
    jetstream_unacked_deinit(&unacked);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(agrees_with_a_plain_array),
        cmocka_unit_test(empty_tables_are_small),
        cmocka_unit_test(works_without_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
