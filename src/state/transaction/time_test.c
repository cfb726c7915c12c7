// Transactions as time passes: ids expire, calls wait and give up, what fails is tried again.
// SPDX-License-Identifier: Apache-2.0
#include "state/transaction/transaction.h"
#define FIXTURE_MODULES &group_module, &transaction_module
#include "state/group/fixture.h"

#define DAY_MS    INT64_C(86400000)
#define STEPS_MAX 20000 /* of 1 ms; a wait must not reach the transaction's timeout */
#define ADDS      16

static struct fixture *new_with(void **state, struct group_clock *clock)
{
    group_clock_init(clock);
    struct fixture *f = fixture_groups_new(*(unsigned *)*state, clock);
    fixture_stop(f);
    f->settings.transaction_state_log_num_partitions = 2;
    fixture_start(f);
    assert_int_equal(fixture_create(f, 0, "orders", ADDS), ERR_OK);
    return f;
}

static void init_fn(struct core *core, void *arg)
{
    transaction_init(core, arg);
}

static void add_fn(struct core *core, void *arg)
{
    transaction_add(core, arg);
}

static void end_fn(struct core *core, void *arg)
{
    transaction_end(core, arg);
}

static void describe_fn(struct core *core, void *arg)
{
    transaction_describe(core, arg);
}

static void list_fn(struct core *core, void *arg)
{
    transaction_list(core, arg);
}

static enum err claim(struct fixture *f, struct transaction_call *out)
{
    struct transaction_init init = {
        .of = {.id = SLICE_LITERAL("id"), .producer_id = -1, .epoch = -1}, .timeout_ms = 60000};
    enum err err = fixture_call(f, f->core_count - 1, &init.of.call, init_fn, &init);
    *out = (struct transaction_call){
        .id = init.of.id, .producer_id = init.of.producer_id, .epoch = init.of.epoch};
    return err;
}

static enum err add(struct fixture *f, const struct transaction_call *producer, int32_t partition,
                    bool verify_only)
{
    struct transaction_place place = {.topic = SLICE_LITERAL("orders"), .partition = partition};
    struct transaction_add call = {
        .of = *producer, .verify_only = verify_only, .places = &place, .place_count = 1};
    enum err err = fixture_call(f, f->core_count - 1, &call.of.call, add_fn, &call);
    return err ? err : place.err;
}

static enum err end(struct fixture *f, const struct transaction_call *producer, bool commit)
{
    struct transaction_end call = {.of = *producer, .commit = commit};
    return fixture_call(f, f->core_count - 1, &call.of.call, end_fn, &call);
}

/* Its state, or "" when nobody knows it. */
static void describe(struct fixture *f, char out[32])
{
    struct transaction_describe call = {.of.id = SLICE_LITERAL("id")};
    arena_init(&call.arena, 1 << 16);
    enum err err = fixture_call(f, 0, &call.of.call, describe_fn, &call);
    snprintf(out, 32, "%s", err ? "" : call.state);
    arena_deinit(&call.arena);
}

static void await_state(struct fixture *f, struct group_clock *clock, const char *expected)
{
    char text[32];
    for (unsigned i = 0; describe(f, text), strcmp(text, expected) != 0; i++) {
        fixture_polled(i);
        group_clock_pass(clock, f, i < STEPS_MAX ? 1 : 0);
    }
}

static size_t count(struct fixture *f)
{
    struct transaction_list call = {0};
    arena_init(&call.arena, 1 << 16);
    assert_int_equal(fixture_call(f, f->core_count - 1, &call.call, list_fn, &call), ERR_OK);
    arena_deinit(&call.arena);
    return call.count;
}

static void what_nobody_uses_is_forgotten(void **state)
{
    struct group_clock clock;
    struct transaction_call producer, later;
    struct fixture *f = new_with(state, &clock);
    assert_int_equal(count(f), 0);
    assert_int_equal(claim(f, &producer), ERR_OK);
    assert_int_equal(count(f), 1);
    for (unsigned day = 0; day < 6; day++)
        group_clock_pass(&clock, f, DAY_MS);
    assert_int_equal(add(f, &producer, 0, false), ERR_OK); /* its time begins anew */
    assert_int_equal(end(f, &producer, true), ERR_OK);
    await_state(f, &clock, "CompleteCommit"); /* from here on it is old */
    for (unsigned day = 0; day < 6; day++)
        group_clock_pass(&clock, f, DAY_MS);
    assert_int_equal(count(f), 1);
    group_clock_pass(&clock, f, 2 * DAY_MS);
    await_state(f, &clock, "");
    assert_int_equal(add(f, &producer, 0, false), ERR_PRODUCER_MAPPING);
    fixture_drain_stop(f);
    fixture_start(f);
    assert_int_equal(count(f), 0);
    assert_int_equal(claim(f, &later), ERR_OK);
    assert_int_not_equal(later.producer_id, producer.producer_id);
    fixture_drain_stop(f);
    fixture_start(f);
    fixture_free(f);
}

struct late {
    struct core_message message;
    struct transaction_init init;
    sem_t done;
};

static void late_done(struct broker_call *call)
{
    sem_post(&CONTAINER_OF(call, struct late, init.of.call)->done);
}

static void late_run(struct core *core, struct core_message *message)
{
    transaction_init(core, &CONTAINER_OF(message, struct late, message)->init);
}

struct late_end {
    struct core_message message;
    struct transaction_end end;
    sem_t done;
};

static void late_end_done(struct broker_call *call)
{
    sem_post(&CONTAINER_OF(call, struct late_end, end.of.call)->done);
}

static void late_end_run(struct core *core, struct core_message *message)
{
    transaction_end(core, &CONTAINER_OF(message, struct late_end, message)->end);
}

/* Commits while no marker can be written: decided, and not answered. */
static void end_unseen(struct fixture *f, struct group_clock *clock,
                       const struct transaction_call *producer, struct late_end *late)
{
    *late =
        (struct late_end){.message.run = late_end_run, .end = {.of = *producer, .commit = true}};
    late->end.of.call.done = late_end_done;
    sem_init(&late->done, 0, 0);
    atomic_store(&f->store.is_refusing_markers, true);
    core_send_from_outside(reactor_core(f->reactor, f->core_count - 1), &late->message);
    await_state(f, clock, "PrepareCommit");
    fixture_on(f, f->core_count - 1, fixture_nothing, NULL);
    assert_int_not_equal(sem_trywait(&late->done), 0);
}

/* Who hears that a transaction is committed finds its records. */
static void an_end_is_answered_when_readers_see_it(void **state)
{
    struct group_clock clock;
    struct transaction_call producer;
    struct late_end late;
    char text[32];
    struct fixture *f = new_with(state, &clock);
    assert_int_equal(claim(f, &producer), ERR_OK);
    assert_int_equal(add(f, &producer, 0, false), ERR_OK);
    end_unseen(f, &clock, &producer, &late);
    atomic_store(&f->store.is_refusing_markers, false);
    group_clock_pass(&clock, f, 1000); /* they are tried again */
    while (sem_wait(&late.done) != 0) {
    }
    assert_int_equal(late.end.of.call.err, ERR_OK);
    describe(f, text);
    assert_string_equal(text, "CompleteCommit");
    sem_destroy(&late.done);
    fixture_drain_stop(f);
    fixture_start(f);
    fixture_free(f);
}

/* Markers cannot be written: the decision stands, what comes next waits, then gives up. */
static void markers_are_tried_until_they_are_there(void **state)
{
    struct group_clock clock;
    struct transaction_call producer;
    struct late_end ended;
    char text[32];
    struct fixture *f = new_with(state, &clock);
    struct late late = {.message.run = late_run,
                        .init = {.of = {.call.done = late_done,
                                        .id = SLICE_LITERAL("id"),
                                        .producer_id = -1,
                                        .epoch = -1},
                                 .timeout_ms = 60000}};
    sem_init(&late.done, 0, 0);
    assert_int_equal(claim(f, &producer), ERR_OK);
    assert_int_equal(add(f, &producer, 0, false), ERR_OK);
    end_unseen(f, &clock, &producer, &ended);
    core_send_from_outside(reactor_core(f->reactor, f->core_count - 1), &late.message);
    fixture_forwarded(f);
    assert_int_not_equal(sem_trywait(&late.done), 0);
    group_clock_pass(&clock, f, TRANSACTION_WAIT_MS + 100);
    while (sem_wait(&late.done) != 0) {
    }
    assert_int_equal(late.init.of.call.err, ERR_CONCURRENT);
    assert_int_not_equal(sem_trywait(&ended.done), 0);
    group_clock_pass(&clock, f, TRANSACTION_VISIBLE_MS);
    while (sem_wait(&ended.done) != 0) {
    }
    assert_int_equal(ended.end.of.call.err, ERR_OK);
    describe(f, text);
    assert_string_equal(text, "PrepareCommit");
    atomic_store(&f->store.is_refusing_markers, false);
    await_state(f, &clock, "CompleteCommit");
    assert_int_equal(end(f, &producer, true), ERR_OK);
    sem_destroy(&late.done);
    sem_destroy(&ended.done);
    fixture_drain_stop(f);
    fixture_start(f);
    fixture_free(f);
}

static void timeouts_have_a_range(void **state)
{
    struct group_clock clock;
    struct fixture *f = new_with(state, &clock);
    static const int32_t wrong[] = {0, -1, 900001, INT32_MAX};
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        struct transaction_init init = {
            .of = {.id = SLICE_LITERAL("id"), .producer_id = -1, .epoch = -1},
            .timeout_ms = wrong[i]};
        assert_int_equal(fixture_call(f, 0, &init.of.call, init_fn, &init), ERR_TXN_TIMEOUT);
    }
    assert_int_equal(count(f), 0);
    fixture_free(f);
}

/* Many partitions join at once, from batches that came together: one write takes them. */
struct adds {
    struct fixture *f;
    struct transaction_add calls[ADDS];
    struct transaction_place places[ADDS];
    unsigned left;
    sem_t done;
};

static struct adds adds;

static void adds_done(struct broker_call *call)
{
    CHECK(call->err == ERR_OK);
    if (--adds.left == 0)
        sem_post(&adds.done);
}

static void adds_fn(struct core *core, void *arg)
{
    for (unsigned i = 0; i < ADDS; i++)
        transaction_add(core, &adds.calls[i]);
}

static unsigned long log_batches(const struct fixture *f)
{
    unsigned long batches = 0;
    for (const struct fixture_kept *kept = f->store.kept; kept; kept = kept->next)
        batches += kept->count;
    return batches;
}

static void adds_that_come_together_are_one_write(void **state)
{
    struct group_clock clock;
    struct transaction_call producer;
    struct fixture *f = new_with(state, &clock);
    assert_int_equal(claim(f, &producer), ERR_OK);
    sem_init(&adds.done, 0, 0);
    adds.left = ADDS;
    for (unsigned i = 0; i < ADDS; i++) {
        adds.places[i] =
            (struct transaction_place){.topic = SLICE_LITERAL("orders"), .partition = (int32_t)i};
        adds.calls[i] =
            (struct transaction_add){.of = producer, .places = &adds.places[i], .place_count = 1};
        adds.calls[i].of.call.done = adds_done;
    }
    fixture_on(f, f->core_count - 1, adds_fn, NULL);
    while (sem_wait(&adds.done) != 0) {
    }
    for (unsigned i = 0; i < ADDS; i++)
        assert_int_equal(add(f, &producer, (int32_t)i, true), ERR_OK);
    fixture_drain_stop(f);
    /* The claim, and one for the first and at most one for those that came while it was written. */
    assert_in_range(log_batches(f), 2, 1 + ADDS / 2);
    fixture_start(f);
    for (unsigned i = 0; i < ADDS; i++)
        assert_int_equal(add(f, &producer, (int32_t)i, true), ERR_OK);
    fixture_drain_stop(f);
    fixture_start(f);
    fixture_free(f);
    sem_destroy(&adds.done);
}

/* Where nothing can be written, what is due is tried now and then, not all the time. */
static void what_cannot_be_written_waits(void **state)
{
    struct group_clock clock;
    struct transaction_call producer;
    struct fixture *f = new_with(state, &clock);
    assert_int_equal(claim(f, &producer), ERR_OK);
    assert_int_equal(add(f, &producer, 0, false), ERR_OK);
    atomic_store(&f->store.is_failing, true);
    atomic_store(&f->store.failures, 0);
    /* Its timeout is 60 s. On a busy disk an earlier write can outlast all 200 passes. */
    for (unsigned i = 0; i < 200 || (i < 100000 && atomic_load(&f->store.failures) < 2); i++)
        group_clock_pass(&clock, f, 1000);
    assert_in_range(atomic_load(&f->store.failures), 2, 40);
    struct transaction_call other;
    assert_int_equal(claim(f, &other), ERR_IO); /* told, although it would have to fence first */
    atomic_store(&f->store.is_failing, false);
    await_state(f, &clock, "CompleteAbort");
    atomic_store(&f->store.is_failing, true);
    atomic_store(&f->store.failures, 0);
    /* Ids are kept for 7 days. */
    for (unsigned i = 0; i < 200 || (i < 100000 && atomic_load(&f->store.failures) < 2); i++)
        group_clock_pass(&clock, f, i < 8 ? DAY_MS : 1000);
    assert_in_range(atomic_load(&f->store.failures), 2, 40);
    atomic_store(&f->store.is_failing, false);
    await_state(f, &clock, "");
    fixture_drain_stop(f);
    fixture_start(f);
    fixture_free(f);
}

/* The checks are 10 s apart and begin with the start, so the first after 65 s is at 70 s. */
static void a_late_transaction_lives_until_the_next_check(void **state)
{
    char text[32];
    struct group_clock clock;
    struct transaction_call producer;
    struct fixture *f = new_with(state, &clock);
    assert_int_equal(claim(f, &producer), ERR_OK);
    group_clock_pass(&clock, f, 5000);
    assert_int_equal(add(f, &producer, 0, false), ERR_OK);
    group_clock_pass(&clock, f, 64000);
    assert_int_equal(add(f, &producer, 1, false), ERR_OK);
    describe(f, text);
    assert_string_equal(text, "Ongoing");
    group_clock_pass(&clock, f, 1000);
    assert_int_equal(end(f, &producer, true), ERR_FENCED);
    await_state(f, &clock, "CompleteAbort");
    fixture_free(f);
}

static void only_new_ids_are_refused_at_the_memory_limit(void **state)
{
    struct group_clock clock;
    struct transaction_call producer;
    struct transaction_init init = {
        .of = {.id = SLICE_LITERAL("new"), .producer_id = -1, .epoch = -1}, .timeout_ms = 60000};
    struct fixture *f = new_with(state, &clock);
    assert_int_equal(claim(f, &producer), ERR_OK);
    fixture_drain_stop(f);
    f->budget.spare_size = f->budget.size_max / 8;
    size_t full_size = f->budget.size_max - f->budget.spare_size;
    budget_charge_always(&f->budget, full_size);
    fixture_start(f);
    assert_int_equal(count(f), 1);
    assert_int_equal(fixture_call(f, 0, &init.of.call, init_fn, &init), ERR_NO_MEMORY);
    static const char *const of_queries[] = {"__queries", "__queries.state.a.0", "\1_query.a.0"};
    for (size_t i = 0; i < COUNT_OF(of_queries); i++) {
        struct transaction_init own = {
            .of = {.id = slice_text(of_queries[i]), .producer_id = -1, .epoch = -1},
            .timeout_ms = 60000};
        assert_int_equal(fixture_call(f, 0, &own.of.call, init_fn, &own), ERR_OK);
    }
    assert_int_equal(claim(f, &producer), ERR_OK);
    assert_int_equal(add(f, &producer, 0, false), ERR_OK);
    assert_int_equal(end(f, &producer, true), ERR_OK);
    await_state(f, &clock, "CompleteCommit");
    budget_release(&f->budget, full_size);
    assert_int_equal(fixture_call(f, 0, &init.of.call, init_fn, &init), ERR_OK);
    fixture_free(f);
}

/* The coordinator forgets an id when it moves, which can happen between an add and its offsets. */
static void offsets_of_a_forgotten_id_can_be_retried(void **state)
{
    struct group_clock clock;
    struct fixture *f = new_with(state, &clock);
    struct group_offset offset = {.topic = SLICE_LITERAL("orders")};
    struct group_offset_commit commit = {.group_id = SLICE_LITERAL("g"),
                                         .generation = -1,
                                         .offsets = &offset,
                                         .offset_count = 1,
                                         .transactional_id = SLICE_LITERAL("id")};
    assert_int_equal(fixture_call(f, 0, &commit.call, fixture_commit_fn, &commit), ERR_LOADING);
    fixture_free(f);
}

int main(void)
{
    static unsigned one = 1, three = 3;
#define ON_CORES(test)                                                                             \
    {#test " (1 core)", test, NULL, NULL, &one},                                                   \
    {                                                                                              \
#test " (3 cores)", test, NULL, NULL, &three                                               \
    }
    const struct CMUnitTest tests[] = {
        ON_CORES(what_nobody_uses_is_forgotten),
        ON_CORES(markers_are_tried_until_they_are_there),
        ON_CORES(timeouts_have_a_range),
        ON_CORES(adds_that_come_together_are_one_write),
        ON_CORES(what_cannot_be_written_waits),
        ON_CORES(an_end_is_answered_when_readers_see_it),
        ON_CORES(a_late_transaction_lives_until_the_next_check),
        ON_CORES(only_new_ids_are_refused_at_the_memory_limit),
        ON_CORES(offsets_of_a_forgotten_id_can_be_retried),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
