// Tests the pool of threads: order, growth, contexts, names, priorities, failures and stopping.
// SPDX-License-Identifier: Apache-2.0
// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
// clang-format on
#include "lib/os/pool.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/resource.h>

enum { THREADS = 4, SUBMITTERS = 2, ITEMS = 2000, NICE_MAX = 19 };

/* A work that records the properties of its thread. */
struct item {
    struct os_work work;
    unsigned run_count;
    size_t rank; /* among the works of that thread */
    void *context;
    char name[16];
    int nice;
};

static void item_count(struct os_work *work)
{
    CONTAINER_OF(work, struct item, work)->run_count++;
}

/* The context is the thread's count of works. */
static void item_rank(void *context, struct os_work *work)
{
    size_t *count = context;
    CONTAINER_OF(work, struct item, work)->rank = (*count)++;
}

static void item_describe(void *context, struct os_work *work)
{
    struct item *item = CONTAINER_OF(work, struct item, work);
    item->context = context;
    item->nice = getpriority(PRIO_PROCESS, 0);
    CHECK(pthread_getname_np(pthread_self(), item->name, sizeof(item->name)) == 0);
}

static void one_thread_runs_all_work_in_order_before_it_stops(void **state)
{
    struct os_pool pool = {.os = os_posix(), .run = item_rank};
    struct item *items = calloc(ITEMS, sizeof(*items));
    size_t count = 0;
    assert_non_null(items);
    assert_int_equal(os_pool_start_thread(&pool, "only", &count), ERR_OK);
    for (size_t i = 0; i < ITEMS; i++)
        os_pool_submit(&pool, &items[i].work);
    os_pool_stop(&pool);
    assert_int_equal(count, ITEMS);
    for (size_t i = 0; i < ITEMS; i++)
        assert_int_equal(items[i].rank, i);
    assert_int_equal(pool.thread_count, 0);
    os_pool_stop(&pool);
    free(items);
}

struct submitter {
    struct os_pool *pool;
    struct item *items;
    uint64_t id;
};

static void submit_all(void *arg)
{
    struct submitter *submitter = arg;
    for (size_t i = 0; i < ITEMS; i++) {
        submitter->items[i].work.run = item_count;
        os_pool_submit(submitter->pool, &submitter->items[i].work);
    }
}

static void each_work_runs_once_while_the_pool_grows(void **state)
{
    struct os *os = os_posix();
    struct os_pool pool = {.os = os};
    struct item *items = calloc((size_t)SUBMITTERS * ITEMS, sizeof(*items));
    struct submitter submitters[SUBMITTERS];
    assert_non_null(items);
    assert_int_equal(os_pool_start_thread(&pool, "first", NULL), ERR_OK);
    for (size_t i = 0; i < SUBMITTERS; i++) {
        struct submitter *submitter = &submitters[i];
        *submitter = (struct submitter){.pool = &pool, .items = items + i * ITEMS};
        assert_int_equal(os->ops->thread_start(os, "submit", submit_all, submitter, &submitter->id),
                         0);
    }
    for (size_t i = 1; i < THREADS; i++)
        assert_int_equal(os_pool_start_thread(&pool, "later", NULL), ERR_OK);
    assert_int_equal(pool.thread_count, THREADS);
    for (size_t i = 0; i < SUBMITTERS; i++)
        os->ops->thread_join(os, submitters[i].id);
    os_pool_stop(&pool);
    for (size_t i = 0; i < (size_t)SUBMITTERS * ITEMS; i++)
        assert_int_equal(items[i].run_count, 1);
    free(items);
}

struct member {
    const char *name;
    pthread_barrier_t *barrier;
};

/* Keeps its thread until all threads and the test have arrived. */
static void item_meet(void *context, struct os_work *work)
{
    item_describe(context, work);
    (void)pthread_barrier_wait(((struct member *)context)->barrier);
}

static void each_new_thread_takes_waiting_work_with_its_name_and_context(void **state)
{
    struct os_pool pool = {.os = os_posix(), .run = item_meet};
    pthread_barrier_t barrier;
    struct member members[THREADS] = {
        {"a", &barrier}, {"b", &barrier}, {"c", &barrier}, {"fifteen-letters", &barrier}};
    struct item items[THREADS] = {0};
    assert_int_equal(pthread_barrier_init(&barrier, NULL, THREADS + 1), 0);
    assert_int_equal(os_pool_start_thread(&pool, members[0].name, &members[0]), ERR_OK);
    for (size_t i = 0; i < THREADS; i++)
        os_pool_submit(&pool, &items[i].work);
    for (size_t i = 1; i < THREADS; i++)
        assert_int_equal(os_pool_start_thread(&pool, members[i].name, &members[i]), ERR_OK);
    (void)pthread_barrier_wait(&barrier);
    os_pool_stop(&pool);
    for (size_t i = 0; i < THREADS; i++) {
        assert_string_equal(items[i].name, ((struct member *)items[i].context)->name);
        for (size_t j = 0; j < i; j++)
            assert_ptr_not_equal(items[i].context, items[j].context);
    }
    assert_int_equal(pthread_barrier_destroy(&barrier), 0);
}

static int nice_of_pool(bool has_low_priority)
{
    struct os_pool pool = {
        .os = os_posix(), .run = item_describe, .has_low_priority = has_low_priority};
    struct item item = {0};
    assert_int_equal(os_pool_start_thread(&pool, "nice", NULL), ERR_OK);
    os_pool_submit(&pool, &item.work);
    os_pool_stop(&pool);
    return item.nice;
}

static void a_low_priority_applies_only_to_the_threads_of_its_pool(void **state)
{
    int own = getpriority(PRIO_PROCESS, 0);
    assert_int_equal(nice_of_pool(true), MIN(own + 10, NICE_MAX));
    assert_int_equal(nice_of_pool(false), own);
    assert_int_equal(getpriority(PRIO_PROCESS, 0), own);
}

static int start_unless_refused(struct os *os, const char *name, os_thread_fn fn, void *arg,
                                uint64_t *out_id)
{
    if (strcmp(name, "refused") == 0)
        return -EAGAIN;
    return os_posix()->ops->thread_start(os, name, fn, arg, out_id);
}

static void a_failed_start_leaves_the_pool_as_it_was(void **state)
{
    struct os_ops ops = *os_posix()->ops;
    ops.thread_start = start_unless_refused;
    struct os os = {&ops};
    struct os_pool pool = {.os = &os};
    struct item item = {.work.run = item_count};
    assert_int_equal(os_pool_start_thread(&pool, "refused", NULL), ERR_AGAIN);
    assert_int_equal(pool.thread_count, 0);
    assert_null(pool.queue);
    assert_int_equal(os_pool_start_thread(&pool, "granted", NULL), ERR_OK);
    assert_int_equal(os_pool_start_thread(&pool, "refused", NULL), ERR_AGAIN);
    assert_int_equal(pool.thread_count, 1);
    os_pool_submit(&pool, &item.work);
    os_pool_stop(&pool);
    assert_int_equal(item.run_count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_thread_runs_all_work_in_order_before_it_stops),
        cmocka_unit_test(each_work_runs_once_while_the_pool_grows),
        cmocka_unit_test(each_new_thread_takes_waiting_work_with_its_name_and_context),
        cmocka_unit_test(a_low_priority_applies_only_to_the_threads_of_its_pool),
        cmocka_unit_test(a_failed_start_leaves_the_pool_as_it_was),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
