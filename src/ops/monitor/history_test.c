// Tests that an allocation failure leaves a gap, and that each partition has its own lag.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/history_fixture.h"

#define STEP_NS ((uint64_t)MONITOR_SERIES_SECONDS * 1000000000)

/* The fake server that the history samples. */
struct world {
    struct fixture *f;
    struct monitor_history *history;
    int64_t written;
    bool is_short;       /* simulate out of memory */
    const char *account; /* the caller's account; NULL for $G */
    struct text text;    /* rendered rows of sys.history */
    sem_t stepped;
};

/* --- a clock that the test advances ----------------------------------------------------------- */

static _Atomic uint64_t now_ns = STEP_NS;

static uint64_t clock_read(struct os *os)
{
    return atomic_load(&now_ns);
}

static struct fixture *fixture_with(struct os *os)
{
    struct fixture *f = calloc(1, sizeof(*f));
    budget_init(&f->budget, 256 << 20);
    broker_settings_init(&f->settings);
    fixture_store_init(&f->store);
    f->core_count = 1;
    f->os = os;
    sem_init(&f->sem, 0, 0);
    fixture_start(f);
    return f;
}

/* --- tables ----------------------------------------------------------------------------------- */

static void topics_fill(void *arg, struct core *core, struct query_rows *rows)
{
    struct world *world = arg;
    const int64_t numbers[] = {1, world->written, 100, 0};
    query_rows_add_text(rows, SLICE_LITERAL("orders"));
    query_rows_add_text(rows, SLICE_LITERAL("id"));
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        query_rows_add_integer(rows, numbers[i]);
    query_rows_add_text(rows, SLICE_NULL);
    query_rows_add_integer(rows, world->written);
    query_rows_add_integer(rows, 0);
    if (world->is_short)
        query_rows_fail(rows);
    query_rows_end(rows);
}

static void add_behind(struct query_rows *rows, const char *group, const char *topic,
                       int64_t partition, int64_t lag, int64_t places)
{
    query_rows_add_text(rows, SLICE_LITERAL("consumer"));
    query_rows_add_text(rows, slice_text(group));
    query_rows_add_text(rows, slice_text(topic));
    query_rows_add_integer(rows, partition);
    query_rows_add_integer(rows, lag);
    query_rows_add_integer(rows, places);
}

static void behind_fill(void *arg, struct core *core, struct query_rows *rows)
{
    add_behind(rows, "a/b", "orders", 0, 5, 2);
    add_behind(rows, "a/b", "orders", 1, 7, 2);
    add_behind(rows, "single", "orders", 0, 9, 1);
    add_behind(rows, "\1SHOP.mail", "__stream.SHOP.sales", 1, 3, 2);
    query_rows_end(rows);
}

/* This table is sampled last. */
static void connections_fill(void *arg, struct core *core, struct query_rows *rows)
{
    struct world *world = arg;
    query_rows_add_integer(rows, 42);
    query_rows_end(rows);
    sem_post(&world->stepped);
}

/* --- reading ---------------------------------------------------------------------------------- */

static void history_fill(void *arg, struct core *core, struct query_rows *rows)
{
    const struct world *world = arg;
    monitor_history_rows(world->history, rows);
}

static void rows_are_there(void *arg, const struct query_rows *rows)
{
    struct world *world = arg;
    text_clear(&world->text);
    for (size_t i = 0; i < query_snapshot_count(rows); i++)
        if (query_snapshot_integer(rows, i, 3) == MONITOR_SERIES_SECONDS) {
            text_add(&world->text, query_snapshot_text(rows, i, 1));
            text_add_text(&world->text, " ");
            text_add(&world->text, slice_or_empty(query_snapshot_text(rows, i, 2)));
            text_add_text(&world->text, " ");
            text_add(&world->text, query_snapshot_text(rows, i, 5));
            text_add_text(&world->text, "\n");
        }
}

static void look(struct core *core, void *arg)
{
    const struct world *world = arg;
    struct security_principal principal = security_principal_anonymous;
    if (world->account)
        principal.account = slice_text(world->account);
    const struct broker_caller caller = {.principal = &principal};
    const struct query_table table = {
        "history",
        "measure TEXT, type TEXT, name TEXT, seconds INTEGER, until INTEGER, numbers TEXT",
        history_fill, arg};
    query_snapshot(&table, core, &caller, rows_are_there, arg);
}

static void expect(struct world *world, const char *line)
{
    fixture_on(world->f, 0, look, world);
    if (!strstr(world->text.data, line))
        fail_msg("no '%s' in:\n%s", line, world->text.data);
}

/* --- the test --------------------------------------------------------------------------------- */

/* Simulates client traffic, so that the server is not idle. */
static void bytes_arrive(struct core *core, void *arg)
{
    metric_add((struct metric_counter *)&core_metrics(core)->bytes_in, 1);
}

static void step(struct world *world)
{
    fixture_on(world->f, 0, bytes_arrive, NULL);
    atomic_fetch_add(&now_ns, STEP_NS);
    fixture_on(world->f, 0, bytes_arrive, NULL); /* wakes the core, so that its timer fires */
    while (sem_wait(&world->stepped) != 0) {
    }
}

static void open_fn(struct core *core, void *arg)
{
    static struct query_table tables[3];
    struct world *world = arg;
    tables[0] = (struct query_table){
        "topics", "name, id, partitions, records, size, internal, subjects, written, cluster",
        topics_fill, world};
    tables[1] = (struct query_table){"behind", "type, group_name, topic, partition, lag, places",
                                     behind_fill, world};
    tables[2] = (struct query_table){"connections", "count", connections_fill, world};
    const struct monitor_history_options options = {
        .reactor = world->f->reactor,
        .store = &world->f->store,
        .topics = &tables[0],
        .lagging = &tables[1],
        .connections = &tables[2],
    };
    assert_int_equal(monitor_history_open(&options, &world->history), ERR_OK);
}

static void stop_fn(struct core *core, void *arg)
{
    const struct world *world = arg;
    monitor_history_stop(world->history);
}

static void without_memory_there_is_a_gap(void **state)
{
    struct os_ops ops = *os_posix()->ops;
    struct os os = {&ops};
    struct world world = {.written = 1000};
    (void)state;
    ops.mono_ns = clock_read;
    sem_init(&world.stepped, 0, 0);
    text_init(&world.text);
    world.f = fixture_with(&os);
    assert_int_equal(fixture_create(world.f, 0, "orders", 1), ERR_OK);
    fixture_on(world.f, 0, open_fn, &world);
    step(&world); /* sets the baselines */
    world.written += 100;
    step(&world);
    expect(&world, "topic orders [10]");
    world.is_short = true;
    world.written += 100;
    step(&world);
    world.is_short = false;
    world.written += 100;
    step(&world);
    expect(&world, "topic orders [10,null,10]"); /* the last is the mean of both steps */
    expect(&world, "partition a/b/orders/0 [5,5,5]");
    expect(&world, "partition a/b/orders/1 [7,7,7]");
    expect(&world, "consumer a/b [12,12,12]");
    expect(&world, "server  [42,42,42]");
    expect(&world, "consumer single [9,9,9]");
    assert_null(strstr(world.text.data, "single/orders"));
    assert_null(strstr(world.text.data, "sales"));
    world.account = "SHOP"; /* sees only its own entries, without the prefix */
    expect(&world, "partition mail/sales/1 [3,3,3]\n");
    expect(&world, "consumer mail [3,3,3]\n");
    assert_null(strstr(world.text.data, "orders"));
    world.account = NULL;
    world.written = -1; /* a leader does not respond */
    step(&world);
    world.written = 1500;
    step(&world);
    expect(&world, "topic orders [10,null,10,null,10]");
    fixture_on(world.f, 0, stop_fn, &world);
    monitor_history_close(world.history);
    text_deinit(&world.text);
    sem_destroy(&world.stepped);
    fixture_free(world.f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_memory_there_is_a_gap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
