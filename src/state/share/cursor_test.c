// The durable reader with acknowledgement, against a table of single offsets.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "state/share/cursor.h"

#define OFFSETS 400
#define STEPS   4000
#define SEEDS   24
#define OWNERS  3
#define WINDOW  60
#define COUNTS  4

struct place {
    enum cursor_state state;
    int16_t count;
    uint64_t owner;
    int64_t deadline_ms;
    int64_t batch_first;
    int64_t batch_next;
};

struct model {
    struct budget budget;
    struct cursor cursor;
    struct place places[OFFSETS];
    int64_t start;
    int64_t end;
    int64_t now_ms;
    uint64_t seed;
};

static int64_t pick(struct model *model, int64_t below)
{
    model->seed = model->seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return below <= 0 ? 0 : (int64_t)((model->seed >> 33) % (uint64_t)below);
}

static const struct cursor_limits limits = {.window_max = WINDOW, .count_max = COUNTS};

static void model_front(struct model *model)
{
    while (model->start < model->end && (model->places[model->start].state == CURSOR_DONE ||
                                         model->places[model->start].state == CURSOR_DEAD))
        model->start++;
}

static void model_unlock(struct place *place)
{
    place->state = place->count >= COUNTS ? CURSOR_DEAD : CURSOR_FREE;
}

/* The runs say of every offset what the table says, and are as few as they can be. */
static void model_check(const struct model *model)
{
    const struct cursor *cursor = &model->cursor;
    int64_t at = cursor->start;
    assert_int_equal(cursor->start, model->start);
    assert_int_equal(cursor->end, model->end);
    assert_true(cursor->end - cursor->start <= WINDOW + 40);
    for (size_t i = 0; i < cursor->run_count; i++) {
        const struct cursor_run *run = &cursor->runs[i];
        assert_int_equal(run->first, at);
        assert_true(run->next > run->first);
        for (; at < run->next; at++) {
            assert_int_equal(run->state, model->places[at].state);
            if (run->state == CURSOR_FREE || run->state == CURSOR_LOCKED)
                assert_int_equal(run->count, model->places[at].count);
            if (run->state == CURSOR_LOCKED)
                assert_int_equal(run->owner, model->places[at].owner);
            if (run->state == CURSOR_FREE || run->state == CURSOR_LOCKED) {
                assert_int_equal(run->batch_first, model->places[at].batch_first);
                assert_int_equal(run->batch_next, model->places[at].batch_next);
            }
        }
    }
    assert_int_equal(at, cursor->end);
}

static void locked(void *arg, const struct cursor_run *run)
{
    *(int64_t *)arg += run->next - run->first;
}

/* One offset after the other, as Kafka decides it; how many are locked. */
static int64_t model_lock(struct model *model, const struct cursor_lock *lock, int64_t first)
{
    int64_t count = 0, left = 0;
    const struct place *head = NULL; /* of an in-flight batch that comes in parts */
    for (int64_t i = first; i < MIN(lock->next, model->end) && count < lock->count_max; i++) {
        struct place *place = &model->places[i];
        if (place->state != CURSOR_FREE)
            continue;
        if (!head && place->count >= COUNTS / 2 && count == 0) {
            head = place;
            left = (place->batch_next - place->batch_first) >> (place->count - COUNTS / 2 + 1);
        }
        bool is_apart = head ? place->batch_next == 0 || place->batch_first != head->batch_first
                             : place->count >= COUNTS / 2;
        if (is_apart || (place->count == COUNTS - 1 && count > 0))
            break;
        if (place->count == 0) {
            place->batch_first = MAX(lock->first, model->start);
            place->batch_next = lock->next;
        }
        place->state = CURSOR_LOCKED;
        place->count++;
        place->owner = lock->owner;
        place->deadline_ms = lock->deadline_ms;
        count++;
        if (place->count == COUNTS || (head && count >= left))
            break;
    }
    return count;
}

static void step_lock(struct model *model)
{
    int64_t told = 0;
    int64_t first = share_cursor_wanted(&model->cursor, model->start);
    if (first < 0)
        return;
    int64_t wanted = first;
    first += pick(model, 4) == 0 ? pick(model, 5) : 0;
    if (first == wanted)
        first = MAX(first - pick(model, 8), (int64_t)0); /* the batch that has it */
    int64_t next = MIN(MAX(first, wanted) + 1 + pick(model, 20), (int64_t)OFFSETS);
    struct cursor_delivery delivery = {0};
    struct cursor_lock lock = {.delivery = &delivery,
                               .owner = 1 + (uint64_t)pick(model, OWNERS),
                               .deadline_ms = model->now_ms + 1 + pick(model, 50),
                               .first = first,
                               .next = next,
                               .count_max = 1 + pick(model, 12),
                               .split = 1,
                               .locked = locked,
                               .arg = &told};
    if (first >= next)
        return;
    assert_int_equal(share_cursor_lock(&model->cursor, &lock), ERR_OK);
    for (; model->end < first; model->end++)
        model->places[model->end].state = CURSOR_FREE;
    first = MAX(first, model->start);
    int64_t room = MIN(MIN(next, model->start + WINDOW), MAX(first, model->end) + lock.count_max);
    model->end = MAX(model->end, room);
    assert_int_equal(lock.count, model_lock(model, &lock, first));
    assert_int_equal(told, lock.count);
    assert_int_equal(delivery.count, lock.count);
    if (first <= wanted)
        assert_true(lock.count > 0); /* what was wanted can be had */
}

/* Two acknowledgements in one, the first with a verb for each offset. */
static void step_acknowledge(struct model *model)
{
    int8_t verbs[8];
    int64_t first = model->start + pick(model, WINDOW);
    int64_t middle = first + 1 + pick(model, (int64_t)COUNT_OF(verbs));
    int64_t next = middle + 1 + pick(model, 3);
    uint64_t owner = 1 + (uint64_t)pick(model, OWNERS);
    const int8_t last = (int8_t)pick(model, CURSOR_RENEW + 1);
    for (size_t i = 0; i < COUNT_OF(verbs); i++)
        verbs[i] = pick(model, 2) ? last : (int8_t)pick(model, CURSOR_RENEW + 1);
    const struct cursor_ack acks[] = {{first, middle, verbs, (size_t)(middle - first)},
                                      {middle, next, &last, 1}};
    bool holds = next <= model->end;
    for (int64_t i = first; i < next && holds; i++)
        holds = model->places[i].state == CURSOR_LOCKED && model->places[i].owner == owner;
    assert_int_equal(share_cursor_holds(&model->cursor, owner, first, next), holds);
    if (!holds)
        return;
    int64_t deadline_ms = model->now_ms + 30;
    assert_int_equal(share_cursor_acknowledge(&model->cursor, acks, 2, deadline_ms), ERR_OK);
    for (int64_t i = first; i < next; i++) {
        struct place *place = &model->places[i];
        int8_t verb = i < middle ? verbs[i - first] : last;
        if (verb == CURSOR_RENEW)
            place->deadline_ms = deadline_ms;
        else if (verb == CURSOR_RELEASE)
            model_unlock(place);
        else
            place->state = verb == CURSOR_ACCEPT ? CURSOR_DONE : CURSOR_DEAD;
    }
}

static void step_time(struct model *model)
{
    int64_t due_ms = CURSOR_NEVER_MS;
    bool changed = false;
    model->now_ms += 1 + pick(model, 20);
    for (int64_t i = model->start; i < model->end; i++) {
        struct place *place = &model->places[i];
        if (place->state != CURSOR_LOCKED)
            continue;
        due_ms = MIN(due_ms, place->deadline_ms);
        if (place->deadline_ms > model->now_ms)
            continue;
        model_unlock(place);
        changed = true;
    }
    assert_int_equal(share_cursor_deadline_ms(&model->cursor), due_ms);
    assert_int_equal(share_cursor_expire(&model->cursor, model->now_ms), changed);
}

static void step_release(struct model *model)
{
    uint64_t owner = 1 + (uint64_t)pick(model, OWNERS);
    bool changed = false;
    for (int64_t i = model->start; i < model->end; i++) {
        struct place *place = &model->places[i];
        if (place->state != CURSOR_LOCKED || place->owner != owner)
            continue;
        model_unlock(place);
        changed = true;
    }
    assert_int_equal(share_cursor_release(&model->cursor, owner), changed);
}

static void step_gone(struct model *model)
{
    int64_t first = model->start + pick(model, WINDOW);
    int64_t next = MIN(first + 1 + pick(model, 10), (int64_t)OFFSETS);
    if (first > model->end || first >= next)
        return;
    if (pick(model, 2) == 0) {
        assert_int_equal(share_cursor_kill(&model->cursor, first, next), ERR_OK);
        for (; model->end < next; model->end++)
            model->places[model->end].state = CURSOR_FREE;
        for (int64_t i = first; i < next; i++)
            if (model->places[i].state == CURSOR_FREE)
                model->places[i].state = CURSOR_DEAD;
        return;
    }
    first = model->start + pick(model, 5);
    assert_int_equal(share_cursor_trim(&model->cursor, first), ERR_OK);
    model->start = MAX(model->start, first);
    model->end = MAX(model->end, first);
}

/* Written down and read back: what was held is as before its delivery, the rest as it was. */
static void step_restart(struct model *model)
{
    struct cursor again;
    share_cursor_init(&again, &model->budget, model->start, &limits);
    for (size_t i = model->cursor.run_count; i-- > 0;) {
        struct cursor_run run = model->cursor.runs[i];
        if (run.state == CURSOR_LOCKED) {
            run.state = CURSOR_FREE;
            run.count--;
        }
        assert_int_equal(share_cursor_restore(&again, &run), ERR_OK);
        for (int64_t at = run.first; at < run.next; at++) {
            model->places[at].count = run.count;
            model->places[at].batch_first = run.count > 0 ? run.first : 0;
            model->places[at].batch_next = run.count > 0 ? run.next : 0;
        }
    }
    share_cursor_restored(&again);
    share_cursor_deinit(&model->cursor);
    model->cursor = again;
    for (int64_t i = model->start; i < model->end; i++)
        if (model->places[i].state == CURSOR_LOCKED)
            model->places[i].state = CURSOR_FREE;
}

static void test_model(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct model model = {.seed = seed};
        budget_init(&model.budget, (size_t)1 << 20);
        share_cursor_init(&model.cursor, &model.budget, 0, &limits);
        for (int step = 0; step < STEPS && model.end + 64 < OFFSETS; step++) {
            static void (*const steps[])(struct model *) = {
                step_lock, step_acknowledge, step_lock,    step_acknowledge,
                step_time, step_acknowledge, step_release, step_gone};
            if (pick(&model, 40) == 0)
                step_restart(&model);
            else
                steps[pick(&model, COUNT_OF(steps))](&model);
            model_front(&model);
            model_check(&model);
        }
        share_cursor_deinit(&model.cursor);
        assert_int_equal(budget_used(&model.budget), 0);
    }
}

/* A record that is never accepted comes as often as allowed, then never again. */
static void test_poison(void **state)
{
    struct budget budget;
    struct cursor cursor;
    int64_t told = 0;
    budget_init(&budget, 1 << 16);
    share_cursor_init(&cursor, &budget, 7, &limits);
    for (int i = 0; i < COUNTS; i++) {
        struct cursor_delivery delivery = {0};
        struct cursor_lock lock = {.delivery = &delivery,
                                   .owner = 1,
                                   .deadline_ms = i,
                                   .first = 7,
                                   .next = 8,
                                   .count_max = 5,
                                   .locked = locked,
                                   .arg = &told};
        assert_int_equal(share_cursor_wanted(&cursor, 0), 7);
        assert_int_equal(share_cursor_lock(&cursor, &lock), ERR_OK);
        assert_int_equal(share_cursor_deadline_ms(&cursor), i);
        assert_true(share_cursor_expire(&cursor, i));
    }
    assert_int_equal(told, COUNTS);
    assert_int_equal(cursor.start, 8);
    assert_int_equal(share_cursor_wanted(&cursor, 0), 8);
    share_cursor_deinit(&cursor);
}

/* A reader that cannot process one record of a batch and releases all that it was given with it. */
struct bad_reader {
    int64_t bad;
    int64_t first; /* of this delivery */
    int64_t next;
    int64_t deliveries;
    int64_t accepted;
};

static void bad_told(void *arg, const struct cursor_run *run)
{
    struct bad_reader *reader = arg;
    reader->first = reader->next == 0 ? run->first : reader->first;
    reader->next = run->next;
}

/* Batches of the log of `step` records; sizes is what the first deliveries have. */
static void bad_read(struct cursor *cursor, int64_t step, const int64_t *sizes, size_t size_count)
{
    struct bad_reader reader = {.bad = 3};
    int64_t count = 100, wanted;
    while ((wanted = share_cursor_wanted(cursor, 0)) < count && wanted >= 0) {
        struct cursor_delivery delivery = {0};
        reader.next = 0;
        for (int64_t first = wanted / step * step; first < count && !delivery.is_over;
             first += step) {
            struct cursor_lock lock = {.delivery = &delivery,
                                       .owner = 1,
                                       .deadline_ms = 5,
                                       .first = first,
                                       .next = first + step,
                                       .count_max = step,
                                       .split = 500,
                                       .locked = bad_told,
                                       .arg = &reader};
            assert_int_equal(share_cursor_lock(cursor, &lock), ERR_OK);
        }
        if ((size_t)reader.deliveries < size_count)
            assert_int_equal(delivery.count, sizes[reader.deliveries]);
        reader.deliveries++;
        bool is_bad = reader.first <= reader.bad && reader.bad < reader.next;
        reader.accepted += is_bad ? 0 : delivery.count;
        const int8_t verb = is_bad ? CURSOR_RELEASE : CURSOR_ACCEPT;
        const struct cursor_ack ack = {reader.first, reader.next, &verb, 1};
        assert_int_equal(share_cursor_acknowledge(cursor, &ack, 1, 0), ERR_OK);
    }
    assert_int_equal(cursor->start, count);
    assert_int_equal(reader.accepted, count - 1); /* only the bad one was given up */
}

/* The sizes are those that Kafka 4.3 delivers with a limit of five. */
static void test_one_bad_record_is_isolated(void **state)
{
    static const struct cursor_limits five = {.window_max = 2000, .count_max = 5};
    static const int64_t sizes[] = {100, 100, 100, 50, 1, 1, 1, 1};
    struct budget budget;
    budget_init(&budget, 1 << 20);
    for (int64_t step = 1; step <= 100; step += 99) { /* batches of the log delivered together */
        struct cursor cursor;
        share_cursor_init(&cursor, &budget, 0, &five);
        bad_read(&cursor, step, sizes, COUNT_OF(sizes));
        share_cursor_deinit(&cursor);
    }
}

/* What cannot be had for lack of memory changes nothing. */
static void test_no_memory(void **state)
{
    struct budget budget;
    struct cursor cursor;
    int64_t told = 0;
    budget_init(&budget, 8);
    share_cursor_init(&cursor, &budget, 0, &limits);
    struct cursor_delivery delivery = {0};
    struct cursor_lock lock = {.delivery = &delivery,
                               .first = 0,
                               .next = 9,
                               .count_max = 9,
                               .locked = locked,
                               .arg = &told};
    assert_int_equal(share_cursor_lock(&cursor, &lock), ERR_NO_MEMORY);
    assert_int_equal(share_cursor_kill(&cursor, 0, 5), ERR_NO_MEMORY);
    const struct cursor_run run = {.first = 2, .next = 4, .state = CURSOR_LOCKED};
    assert_int_equal(share_cursor_restore(&cursor, &run), ERR_CORRUPT);
    assert_int_equal(cursor.end, 0);
    share_cursor_deinit(&cursor);
}

/* Acknowledgements for which there is no memory leave all records held, and what needs none works
 * without. */
static void test_acknowledged_together_or_not_at_all(void **state)
{
    struct budget budget;
    struct cursor cursor;
    int64_t told = 0;
    budget_init(&budget, 10 * sizeof(struct cursor_run));
    share_cursor_init(&cursor, &budget, 0, &limits);
    struct cursor_delivery delivery = {0};
    struct cursor_lock lock = {.delivery = &delivery,
                               .owner = 1,
                               .deadline_ms = 30,
                               .next = 12,
                               .count_max = 12,
                               .locked = locked,
                               .arg = &told};
    assert_int_equal(share_cursor_lock(&cursor, &lock), ERR_OK);
    const int8_t verbs[] = {CURSOR_ACCEPT,  CURSOR_ACCEPT, CURSOR_RELEASE, CURSOR_ACCEPT,
                            CURSOR_RELEASE, CURSOR_ACCEPT, CURSOR_RELEASE, CURSOR_ACCEPT,
                            CURSOR_RELEASE, CURSOR_ACCEPT, CURSOR_RELEASE, CURSOR_ACCEPT};
    const struct cursor_ack each[] = {{0, 2, verbs, 1}, {2, 12, verbs + 2, 10}};
    assert_int_equal(share_cursor_acknowledge(&cursor, each, 2, 0), ERR_NO_MEMORY);
    assert_int_equal(cursor.start, 0);
    assert_true(share_cursor_holds(&cursor, 1, 0, 12));
    const struct cursor_ack all = {0, 12, verbs, 1};
    assert_int_equal(share_cursor_acknowledge(&cursor, &all, 1, 0), ERR_OK);
    assert_int_equal(cursor.start, 12);
    share_cursor_deinit(&cursor);
}

static void lock_ignored(void *arg, const struct cursor_run *run)
{
}

/* Delivers the offset, and acknowledges it with the verb. */
static void deliver(struct cursor *cursor, int64_t offset, int8_t verb)
{
    struct cursor_delivery delivery = {0};
    struct cursor_lock lock = {.delivery = &delivery,
                               .owner = 1,
                               .first = offset,
                               .next = offset + 1,
                               .count_max = 1,
                               .locked = lock_ignored};
    assert_int_equal(share_cursor_lock(cursor, &lock), ERR_OK);
    assert_int_equal(lock.count, 1);
    const struct cursor_ack ack = {offset, offset + 1, &verb, 1};
    assert_int_equal(share_cursor_acknowledge(cursor, &ack, 1, 0), ERR_OK);
}

static void test_dead_letters_hold_the_start(void **state)
{
    struct budget budget;
    struct cursor cursor;
    budget_init(&budget, 1 << 20);
    share_cursor_init(&cursor, &budget, 0, &limits);
    cursor.has_dead_letters = true;
    deliver(&cursor, 0, CURSOR_GAP);
    deliver(&cursor, 1, CURSOR_REJECT);
    for (int i = 0; i < COUNTS; i++)
        deliver(&cursor, 2, CURSOR_RELEASE);
    deliver(&cursor, 3, CURSOR_RELEASE);
    assert_int_equal(cursor.start, 1);
    assert_int_equal(share_cursor_archiving_count(&cursor), 2);
    assert_true(cursor.runs[0].is_rejected && !cursor.runs[1].is_rejected);
    assert_int_equal(share_cursor_wanted(&cursor, 0), 3);
    assert_int_equal(share_cursor_over(&cursor), 0);
    assert_int_equal(share_cursor_archive(&cursor, 2, 4), ERR_OK);
    assert_int_equal(cursor.start, 1);
    assert_int_equal(share_cursor_archive(&cursor, 0, INT64_MAX), ERR_OK);
    assert_int_equal(cursor.start, 3);
    assert_int_equal(share_cursor_wanted(&cursor, 0), 3);
    share_cursor_deinit(&cursor);
}

/* Of two states of an offset, the share coordinator keeps the one with more deliveries. */
static void test_a_finished_run_overrides_the_stored_state(void **state)
{
    struct budget budget;
    struct cursor cursor, stored;
    budget_init(&budget, 1 << 20);
    share_cursor_init(&cursor, &budget, 0, &limits);
    share_cursor_init(&stored, &budget, 0, &limits);
    deliver(&cursor, 1, CURSOR_ACCEPT);
    for (int i = 0; i < 3; i++) {
        deliver(&cursor, 2, i < 2 ? CURSOR_RELEASE : CURSOR_ACCEPT);
        for (size_t j = 0; j < cursor.run_count; j++)
            assert_int_equal(share_cursor_restore(&stored, &cursor.runs[j]), ERR_OK);
        share_cursor_restored(&stored);
    }
    assert_int_equal(share_cursor_wanted(&stored, 1), 3);
    share_cursor_deinit(&cursor);
    share_cursor_deinit(&stored);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_model),
        cmocka_unit_test(test_poison),
        cmocka_unit_test(test_one_bad_record_is_isolated),
        cmocka_unit_test(test_no_memory),
        cmocka_unit_test(test_acknowledged_together_or_not_at_all),
        cmocka_unit_test(test_dead_letters_hold_the_start),
        cmocka_unit_test(test_a_finished_run_overrides_the_stored_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
