// A durable reader with acknowledgement, as a pure state machine: what became of each offset.
// SPDX-License-Identifier: Apache-2.0
#include "state/share/cursor.h"

#include <stdlib.h>
#include <string.h>

#define RUNS_MIN 8
/* An in-flight batch comes whole so often at least. */
#define THROTTLE_MIN 2

void share_cursor_init(struct cursor *cursor, struct budget *budget, int64_t start,
                       const struct cursor_limits *limits)
{
    *cursor = (struct cursor){.start = start,
                              .end = start,
                              .budget = budget,
                              .window_max = limits->window_max,
                              .count_max = limits->count_max};
}

void share_cursor_deinit(struct cursor *cursor)
{
    if (cursor->runs)
        budget_release(cursor->budget, cursor->run_capacity * sizeof(*cursor->runs));
    free(cursor->runs);
    cursor->runs = NULL;
    cursor->run_count = cursor->run_capacity = 0;
}

/* --- runs --- */

/* Room for extra runs more, so that what follows cannot fail. */
static enum err reserve(struct cursor *cursor, size_t extra)
{
    size_t wanted = cursor->run_count + extra;
    if (wanted <= cursor->run_capacity)
        return ERR_OK;
    size_t capacity = MAX(MAX(cursor->run_capacity * 2, wanted), (size_t)RUNS_MIN);
    size_t more = (capacity - cursor->run_capacity) * sizeof(*cursor->runs);
    if (!budget_charge(cursor->budget, more))
        return ERR_NO_MEMORY;
    struct cursor_run *runs = realloc(cursor->runs, capacity * sizeof(*runs));
    if (!runs) {
        budget_release(cursor->budget, more);
        return ERR_NO_MEMORY;
    }
    cursor->runs = runs;
    cursor->run_capacity = capacity;
    return ERR_OK;
}

/* The run that ends beyond offset, or run_count. */
static size_t find(const struct cursor *cursor, int64_t offset)
{
    size_t low = 0, high = cursor->run_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (cursor->runs[middle].next > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

/* A run begins at offset; its index. There is room. */
static size_t cut(struct cursor *cursor, int64_t offset)
{
    size_t index = find(cursor, offset);
    if (index == cursor->run_count || cursor->runs[index].first >= offset)
        return index;
    CHECK(cursor->run_count < cursor->run_capacity);
    struct cursor_run *run = &cursor->runs[index];
    memmove(run + 1, run, (cursor->run_count - index) * sizeof(*run));
    cursor->run_count++;
    run[0].next = offset;
    run[1].first = offset;
    return index + 1;
}

/* The end moves, over offsets in this state. There is room. */
static void extend(struct cursor *cursor, int64_t end, enum cursor_state state)
{
    if (end <= cursor->end)
        return;
    CHECK(cursor->run_count < cursor->run_capacity);
    cursor->runs[cursor->run_count++] =
        (struct cursor_run){.first = cursor->end, .next = end, .state = state};
    cursor->end = end;
}

static bool is_over(const struct cursor_run *run)
{
    return run->state == CURSOR_DONE || run->state == CURSOR_DEAD;
}

/* What is over and over again need not be told apart by count. */
static bool is_same(const struct cursor_run *a, const struct cursor_run *b)
{
    if (a->state != b->state)
        return false;
    if (is_over(a))
        return true;
    return a->count == b->count && a->batch_first == b->batch_first &&
           a->batch_next == b->batch_next && a->is_rejected == b->is_rejected &&
           (a->state != CURSOR_LOCKED ||
            (a->owner == b->owner && a->deadline_ms == b->deadline_ms));
}

static void tidy(struct cursor *cursor)
{
    size_t kept = 0, from = 0;
    while (from < cursor->run_count && is_over(&cursor->runs[from]))
        cursor->start = cursor->runs[from++].next;
    for (; from < cursor->run_count; from++) {
        const struct cursor_run *run = &cursor->runs[from];
        if (kept == 0 || !is_same(&cursor->runs[kept - 1], run)) {
            cursor->runs[kept++] = *run;
            continue;
        }
        /* The share coordinator would ignore a finished run with fewer deliveries than it knows. */
        struct cursor_run *before = &cursor->runs[kept - 1];
        before->next = run->next;
        before->count = MAX(before->count, run->count);
    }
    cursor->run_count = kept;
}

static enum cursor_state state_failed(const struct cursor *cursor)
{
    return cursor->has_dead_letters ? CURSOR_ARCHIVING : CURSOR_DEAD;
}

/* Free again, unless it was delivered often enough. */
static void unlock(const struct cursor *cursor, struct cursor_run *run)
{
    run->state = run->count >= cursor->count_max ? state_failed(cursor) : CURSOR_FREE;
    run->owner = 0;
    run->deadline_ms = 0;
}

/* --- delivering --- */

int64_t share_cursor_wanted(const struct cursor *cursor, int64_t from)
{
    for (size_t i = find(cursor, from); i < cursor->run_count; i++)
        if (cursor->runs[i].state == CURSOR_FREE)
            return MAX(cursor->runs[i].first, from);
    return cursor->end - cursor->start < cursor->window_max ? MAX(cursor->end, from) : -1;
}

/* Deliveries from which on an in-flight batch comes in parts. */
static int16_t throttle_from(const struct cursor *cursor)
{
    return MAX((int16_t)(cursor->count_max / 2 + cursor->count_max % 2), (int16_t)THROTTLE_MIN);
}

/* With two deliveries nothing is left to tell one record from another. */
static bool is_last_chance(const struct cursor *cursor, const struct cursor_run *run)
{
    return cursor->count_max > THROTTLE_MIN && run->count >= cursor->count_max - 1;
}

/* How many offsets of a free run may join the delivery; 0: it is over. */
static int64_t delivery_room(const struct cursor *cursor, struct cursor_delivery *delivery,
                             const struct cursor_run *run)
{
    int16_t from = throttle_from(cursor);
    if (!delivery->is_throttled && run->count >= from && delivery->count == 0) {
        int shift = MIN(run->count - from + 1, 62);
        delivery->is_throttled = true;
        delivery->batch_first = run->batch_first;
        delivery->left = MAX((run->batch_next - run->batch_first) >> shift, (int64_t)1);
    }
    bool is_apart = delivery->is_throttled
                        ? run->count == 0 || run->batch_first != delivery->batch_first
                        : run->count >= from;
    bool is_alone = is_last_chance(cursor, run);
    if (is_apart || (is_alone && delivery->count > 0))
        return 0;
    if (is_alone)
        return 1;
    return delivery->is_throttled ? delivery->left : INT64_MAX;
}

static void delivery_add(const struct cursor *cursor, struct cursor_delivery *delivery,
                         const struct cursor_run *run)
{
    int64_t count = run->next - run->first;
    delivery->count += count;
    if (delivery->is_throttled)
        delivery->left -= count;
    delivery->is_over =
        delivery->is_throttled && (delivery->left <= 0 || run->count >= cursor->count_max);
}

/* The run at index is delivered for the first time: with the batch of the log before it, if that is
 * what the same reader was just given. */
static void batch_begin(const struct cursor *cursor, size_t index, const struct cursor_lock *lock)
{
    struct cursor_run *run = &cursor->runs[index];
    struct cursor_run *before = index > 0 ? run - 1 : NULL;
    run->batch_first = MAX(lock->first, cursor->start);
    run->batch_next = lock->next;
    if (!before || before->state != CURSOR_LOCKED || before->owner != lock->owner ||
        before->deadline_ms != lock->deadline_ms || before->count != 1 ||
        before->batch_next != run->batch_first ||
        (lock->split > 0 && run->first - before->batch_first >= lock->split))
        return;
    before->batch_next = run->batch_next;
    run->batch_first = before->batch_first;
}

/* A part of the free run at index, up to before until; returns where that ends. There is room. */
static int64_t run_lock(struct cursor *cursor, size_t index, int64_t until,
                        const struct cursor_lock *lock)
{
    int64_t first = cursor->runs[index].first;
    int64_t room = delivery_room(cursor, lock->delivery, &cursor->runs[index]);
    if (room == 0) {
        lock->delivery->is_over = true;
        return first;
    }
    until = until - first > room ? first + room : until;
    cut(cursor, until);
    struct cursor_run *run = &cursor->runs[index];
    if (run->count == 0)
        batch_begin(cursor, index, lock);
    run->state = CURSOR_LOCKED;
    run->count++;
    run->owner = lock->owner;
    run->deadline_ms = lock->deadline_ms;
    lock->locked(lock->arg, run);
    delivery_add(cursor, lock->delivery, run);
    return until;
}

enum err share_cursor_lock(struct cursor *cursor, struct cursor_lock *lock)
{
    lock->count = 0;
    enum err err = reserve(cursor, 5);
    if (err)
        return err;
    int64_t first = MAX(lock->first, cursor->start);
    if (first > cursor->end)
        extend(cursor, first, CURSOR_FREE);
    int64_t limit = cursor->start + cursor->window_max;
    int64_t fresh = MAX(first, cursor->end);
    fresh = lock->count_max < INT64_MAX - fresh ? fresh + lock->count_max : INT64_MAX;
    extend(cursor, MIN(MIN(lock->next, limit), fresh), CURSOR_FREE);
    int64_t next = MIN(lock->next, cursor->end);
    int64_t left = lock->count_max;
    while (first < next && left > 0 && !lock->delivery->is_over) {
        err = reserve(cursor, 2);
        if (err)
            break;
        size_t index = cut(cursor, first);
        int64_t until = MIN(cursor->runs[index].next, next);
        if (cursor->runs[index].state == CURSOR_FREE) {
            until = run_lock(cursor, index, MIN(until, first + left), lock);
            left -= until - first;
        }
        first = until;
    }
    lock->count = lock->count_max - left;
    tidy(cursor);
    return lock->count > 0 ? ERR_OK : err;
}

enum err share_cursor_kill(struct cursor *cursor, int64_t first, int64_t next)
{
    if (next <= cursor->start || next <= first)
        return ERR_OK;
    enum err err = reserve(cursor, 3);
    if (err)
        return err;
    first = MAX(first, cursor->start);
    size_t index = cut(cursor, first);
    size_t end = cut(cursor, next);
    for (; index < end; index++)
        if (cursor->runs[index].state == CURSOR_FREE)
            cursor->runs[index].state = CURSOR_DEAD;
    if (first <= cursor->end)
        extend(cursor, next, CURSOR_DEAD);
    tidy(cursor);
    return ERR_OK;
}

enum err share_cursor_archive(struct cursor *cursor, int64_t first, int64_t next)
{
    enum err err = first <= cursor->start && next >= cursor->end ? ERR_OK : reserve(cursor, 2);
    if (err)
        return err;
    size_t index = cut(cursor, first);
    for (size_t end = cut(cursor, next); index < end; index++)
        if (cursor->runs[index].state == CURSOR_ARCHIVING)
            cursor->runs[index].state = CURSOR_DEAD;
    tidy(cursor);
    return ERR_OK;
}

size_t share_cursor_archiving_count(const struct cursor *cursor)
{
    size_t count = 0;
    for (size_t i = 0; i < cursor->run_count; i++)
        count += cursor->runs[i].state == CURSOR_ARCHIVING;
    return count;
}

enum err share_cursor_trim(struct cursor *cursor, int64_t start)
{
    if (start <= cursor->start)
        return ERR_OK;
    enum err err = reserve(cursor, 1);
    if (err)
        return err;
    size_t index = cut(cursor, start);
    memmove(cursor->runs, cursor->runs + index,
            (cursor->run_count - index) * sizeof(*cursor->runs));
    cursor->run_count -= index;
    cursor->start = start;
    cursor->end = MAX(cursor->end, start);
    tidy(cursor);
    return ERR_OK;
}

/* --- acknowledging --- */

bool share_cursor_holds(const struct cursor *cursor, uint64_t owner, int64_t first, int64_t next)
{
    if (first >= next)
        return false;
    if (next > cursor->end)
        return false;
    for (size_t i = find(cursor, first); i < cursor->run_count && cursor->runs[i].first < next; i++)
        if (cursor->runs[i].state != CURSOR_LOCKED || cursor->runs[i].owner != owner)
            return false;
    return true;
}

/* Offsets of acknowledgements that have one verb: a walk over them. */
struct step {
    const struct cursor_ack *ack;
    const struct cursor_ack *end;
    int64_t first;
    int64_t next;
    enum cursor_verb verb;
};

/* What follows behind step.next; at the end first is INT64_MAX. */
static void step_next(struct step *step)
{
    if (step->ack < step->end && step->next == step->ack->next)
        step->ack++;
    if (step->ack == step->end) {
        step->first = step->next = INT64_MAX;
        return;
    }
    const struct cursor_ack *ack = step->ack;
    step->first = MAX(step->next, ack->first);
    step->next = ack->next;
    step->verb = (enum cursor_verb)ack->verbs[0];
    if (ack->verb_count == 1)
        return;
    size_t at = (size_t)(step->first - ack->first);
    step->verb = (enum cursor_verb)ack->verbs[at];
    while (++at < ack->verb_count && ack->verbs[at] == (int8_t)step->verb)
        ;
    step->next = ack->first + (int64_t)at;
}

static void run_acknowledge(const struct cursor *cursor, struct cursor_run *run,
                            enum cursor_verb verb, int64_t deadline_ms)
{
    CHECK(run->state == CURSOR_LOCKED);
    switch (verb) {
    case CURSOR_ACCEPT:
        run->state = CURSOR_DONE;
        break;
    case CURSOR_RELEASE:
        unlock(cursor, run);
        break;
    case CURSOR_RENEW:
        run->deadline_ms = deadline_ms;
        break;
    case CURSOR_GAP:
        run->state = CURSOR_DEAD;
        break;
    case CURSOR_REJECT:
        run->state = state_failed(cursor);
        run->is_rejected = true;
        break;
    }
}

/* Runs that the acknowledgements add at most: each step ends one, each acknowledgement begins one.
 */
static size_t runs_added(const struct cursor_ack *acks, size_t count)
{
    size_t added = count;
    struct step step = {.ack = acks, .end = acks + count};
    for (step_next(&step); step.first != INT64_MAX; step_next(&step))
        added++;
    return added;
}

enum err share_cursor_acknowledge(struct cursor *cursor, const struct cursor_ack *acks,
                                  size_t count, int64_t deadline_ms)
{
    size_t added = runs_added(acks, count), before = cursor->run_count;
    enum err err = reserve(cursor, added);
    if (err)
        return err;
    /* One walk, however many verbs there are: from the end of the room to its beginning. */
    const struct cursor_run *from = cursor->runs + added;
    memmove(cursor->runs + added, cursor->runs, before * sizeof(*from));
    cursor->run_count = 0;
    struct step step = {.ack = acks, .end = acks + count};
    step_next(&step);
    for (size_t i = 0; i < before; i++) {
        struct cursor_run run = from[i];
        for (int64_t end = run.next; run.first < end; run.first = run.next) {
            while (step.next <= run.first)
                step_next(&step);
            bool is_told = step.first <= run.first;
            run.next = MIN(end, is_told ? step.next : step.first);
            struct cursor_run *to = &cursor->runs[cursor->run_count++];
            *to = run;
            if (is_told)
                run_acknowledge(cursor, to, step.verb, deadline_ms);
        }
    }
    tidy(cursor);
    return ERR_OK;
}

bool share_cursor_release(struct cursor *cursor, uint64_t owner)
{
    bool is_changed = false;
    for (size_t i = 0; i < cursor->run_count; i++) {
        struct cursor_run *run = &cursor->runs[i];
        if (run->state != CURSOR_LOCKED || run->owner != owner)
            continue;
        unlock(cursor, run);
        is_changed = true;
    }
    tidy(cursor);
    return is_changed;
}

bool share_cursor_expire(struct cursor *cursor, int64_t now_ms)
{
    bool is_changed = false;
    for (size_t i = 0; i < cursor->run_count; i++) {
        struct cursor_run *run = &cursor->runs[i];
        if (run->state != CURSOR_LOCKED || run->deadline_ms > now_ms)
            continue;
        unlock(cursor, run);
        is_changed = true;
    }
    tidy(cursor);
    return is_changed;
}

int64_t share_cursor_over(const struct cursor *cursor)
{
    int64_t count = 0;
    for (size_t i = 0; i < cursor->run_count; i++)
        if (is_over(&cursor->runs[i]))
            count += cursor->runs[i].next - cursor->runs[i].first;
    return count;
}

int64_t share_cursor_deadline_ms(const struct cursor *cursor)
{
    int64_t deadline_ms = CURSOR_NEVER_MS;
    for (size_t i = 0; i < cursor->run_count; i++)
        if (cursor->runs[i].state == CURSOR_LOCKED)
            deadline_ms = MIN(deadline_ms, cursor->runs[i].deadline_ms);
    return deadline_ms;
}

/* --- restoring --- */

/* Kafka's rule for what two brokers say of a record: more has happened to it. */
static bool is_later(const struct cursor_run *run, const struct cursor_run *known)
{
    return run->count > known->count || (run->count == known->count && run->state > known->state);
}

enum err share_cursor_restore(struct cursor *cursor, const struct cursor_run *run)
{
    bool is_state = run->state == CURSOR_FREE || run->state == CURSOR_ARCHIVING || is_over(run);
    if (run->first < 0 || run->next <= run->first || run->count < 0 || !is_state)
        return ERR_CORRUPT;
    if (run->next <= cursor->start)
        return ERR_OK;
    enum err err = reserve(cursor, 4);
    if (err)
        return err;
    int64_t first = MAX(run->first, cursor->start);
    extend(cursor, first, CURSOR_FREE);
    extend(cursor, run->next, CURSOR_FREE);
    size_t index = cut(cursor, first);
    size_t end = cut(cursor, run->next);
    for (; index < end; index++) {
        struct cursor_run *known = &cursor->runs[index];
        if (!is_later(run, known))
            continue;
        known->state = run->state;
        known->count = run->count;
        /* The cause is not stored. Kafka infers it in the same way. */
        known->is_rejected = run->state == CURSOR_ARCHIVING && run->count < cursor->count_max;
        known->batch_first = run->count > 0 ? first : 0; /* as far as that is known */
        known->batch_next = run->count > 0 ? run->next : 0;
    }
    return ERR_OK;
}

void share_cursor_restored(struct cursor *cursor)
{
    tidy(cursor);
}
