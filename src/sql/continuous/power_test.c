// Cuts the power at each write of a workload with statements and steps, and checks the results.
// SPDX-License-Identifier: Apache-2.0
//
// One run takes a snapshot of the simulated disk before each operation that changes it. Each
// snapshot then suffers a crash, and the workload continues with its first unconfirmed action.
// LEAT_CUT_STRIDE=1 tries all snapshots; the default is a sample.
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "lib/os/fake.h"
#include "lib/os/priority.h"
#include "sql/continuous/state.h"
#include "sql/query/vfs.h"
#include "state/group/group.h"
#include "state/transaction/transaction.h"

#define TURN_NS   1000000
#define TURNS_MAX 20000
#define RECORDS   6 /* in each batch */
#define CREATE    "CREATE MATERIALIZED VIEW IF NOT EXISTS "
#define OPTIONS   "idle = 'off', commit = '1ms') AS "
#define ODD       "SELECT ts FROM t WHERE ts % 2"
#define SUMS      "SELECT k, sum(ts) AS s FROM t GROUP BY k"
#define WINDOWS   "SELECT k, window_start, count(*) n FROM TUMBLE(t, ts, 10) WHERE k GROUP BY 1, 2"
#define PAIRS                                                                                      \
    "SELECT a.ts, b.ts AS b FROM t a JOIN t b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + 9 "    \
    "WHERE a.k"

/* An action without a statement appends a batch. The last two batches close all windows. */
static const struct action {
    const char *sql;
    int32_t partition;
    int64_t offset;
    int first_ms;
} actions[] = {
    {.partition = 0, .offset = 0, .first_ms = 100},
    {.sql = "CREATE SOURCE IF NOT EXISTS t (k INTEGER, ts INTEGER, WATERMARK FOR ts AS ts - 0)"},
    {.sql = CREATE "odd WITH (" OPTIONS ODD},
    {.sql = CREATE "windows WITH (parallelism = 2, " OPTIONS WINDOWS},
    {.partition = 1, .offset = 0, .first_ms = 105},
    {.sql = CREATE "brief WITH (parallelism = 2, " OPTIONS SUMS},
    {.sql = CREATE "sums WITH (" OPTIONS SUMS},
    {.sql = CREATE "pairs WITH (on_error = 'skip', " OPTIONS PAIRS},
    {.partition = 0, .offset = RECORDS, .first_ms = 125},
    {.sql = "DROP MATERIALIZED VIEW IF EXISTS brief"},
    {.partition = 1, .offset = RECORDS, .first_ms = 10}, /* late */
    {.partition = 0, .offset = 2 * RECORDS, .first_ms = 9000},
    {.partition = 1, .offset = 2 * RECORDS, .first_ms = 9000},
};

struct cut {
    struct os_fake_snapshot *snapshot;
    size_t action_count; /* that were confirmed */
};

static struct {
    struct os_fake *fake;
    const struct os_ops *plain;
    struct os_ops ops;
    sqlite3_vfs vfs;
    struct budget budget;
    struct broker_settings settings;
    struct reactor *reactor;
    struct core *core;
    struct store *store;
    struct broker *broker;
    struct query *query;
    struct continuous *continuous;
    struct {
        os_thread_fn run;
        void *arg;
    } threads[8];
    size_t thread_count;
    struct os_queue *work_queue; /* of the thread that is running */
    size_t action_count;
    bool is_recording;
    struct text cuts; /* an array of struct cut */
    bool is_done;
    struct query_call *call;
    struct text rows;
} world;

static const struct broker_caller caller = {.principal = &security_principal_anonymous};

/* --- threads without concurrency -------------------------------------------------------------- */

/* These replace lib/os/queue.c. A thread's function is called again and again. It returns when it
 * has no work, and runs the core while it waits for a reply. */
struct os_queue {
    struct os_work *first;
};

struct os_queue *os_queue_new(struct os *os)
{
    return calloc(1, sizeof(struct os_queue));
}

void os_queue_free(struct os_queue *queue)
{
    free(queue);
}

void os_queue_close(struct os_queue *queue)
{
}

void os_queue_push(struct os_queue *queue, struct os_work *work)
{
    struct os_work **end = &queue->first;
    while (*end)
        end = &(*end)->next;
    work->next = NULL;
    *end = work;
}

struct os_work *os_queue_pop(struct os_queue *queue)
{
    world.work_queue = world.work_queue ? world.work_queue : queue;
    for (int i = 0; !queue->first && queue != world.work_queue; i++) {
        assert_true(i < TURNS_MAX);
        core_run_once(world.core, 0);
    }
    struct os_work *work = queue->first;
    queue->first = work ? work->next : NULL;
    return work;
}

void os_priority_lower(void)
{
}

static int thread_start(struct os *os, const char *name, os_thread_fn fn, void *arg,
                        uint64_t *out_id)
{
    if (strcmp(name, "continuous") != 0 && strcmp(name, "query") != 0)
        return -ENOTSUP;
    assert_true(world.thread_count < COUNT_OF(world.threads));
    world.threads[world.thread_count].run = fn;
    world.threads[world.thread_count++].arg = arg;
    return 0;
}

static void thread_join(struct os *os, uint64_t id)
{
}

static void turns(int count)
{
    for (; count > 0; count--) {
        os_fake_advance(world.fake, TURN_NS);
        core_run_once(world.core, 0);
        for (size_t i = 0; i < world.thread_count; i++) {
            world.work_queue = NULL;
            world.threads[i].run(world.threads[i].arg);
        }
    }
}

static void wait_until_done(void)
{
    for (int i = 0; !world.is_done; i++) {
        assert_true(i < TURNS_MAX);
        turns(1);
    }
    world.is_done = false;
}

/* --- the disk --------------------------------------------------------------------------------- */

static void cut_add(void)
{
    if (!world.is_recording)
        return;
    const struct cut cut = {os_fake_snapshot_new(world.fake), world.action_count};
    text_add(&world.cuts, slice_make(&cut, sizeof(cut)));
}

static ssize_t cut_pwritev(struct os *os, int fd, const struct iovec *parts, int count,
                           uint64_t offset)
{
    cut_add();
    return world.plain->pwritev(os, fd, parts, count, offset);
}

static int cut_fdatasync(struct os *os, int fd)
{
    cut_add();
    return world.plain->fdatasync(os, fd);
}

static int cut_fsync(struct os *os, int fd)
{
    cut_add();
    return world.plain->fsync(os, fd);
}

static int cut_truncate(struct os *os, int fd, uint64_t size)
{
    cut_add();
    return world.plain->truncate(os, fd, size);
}

static int cut_unlink(struct os *os, const char *path)
{
    cut_add();
    return world.plain->unlink(os, path);
}

static int cut_rename(struct os *os, const char *from, const char *to)
{
    cut_add();
    return world.plain->rename(os, from, to);
}

static int vfs_delete(sqlite3_vfs *vfs, const char *path, int must_sync)
{
    return cut_unlink(os_fake_os(world.fake), path) ? SQLITE_IOERR_DELETE_NOENT : SQLITE_OK;
}

static int vfs_access(sqlite3_vfs *vfs, const char *path, int flags, int *out)
{
    *out = os_fake_size(world.fake, path, false) > 0;
    return SQLITE_OK;
}

/* --- the server ------------------------------------------------------------------------------- */

static const struct security_principal *creator_find(void *arg,
                                                     const struct continuous_creator *creator)
{
    return &security_principal_anonymous;
}

static void describe(void *arg, const struct broker_topic *topic, struct query_declaration *out)
{
    continuous_describe(world.continuous, topic, out);
}

static void server_open(void)
{
    static const struct broker_module *const modules[] = {&group_module, &transaction_module, NULL};
    struct os *os = os_fake_os(world.fake);
    struct diag diag = {.text = ""};
    query_vfs_init(&world.vfs, sqlite3_vfs_find("unix"), os);
    world.vfs.zName = "simulated";
    world.vfs.xDelete = vfs_delete;
    world.vfs.xAccess = vfs_access;
    assert_int_equal(sqlite3_vfs_register(&world.vfs, true), SQLITE_OK);
    const struct reactor_options reactor = {.os = os, .budget = &world.budget, .core_count = 1};
    assert_int_equal(reactor_open(&reactor, &world.reactor), ERR_OK);
    world.core = reactor_core(world.reactor, 0);
    const struct store_options store = {.reactor = world.reactor,
                                        .os = os,
                                        .data_dir = "/data",
                                        .journal_size_max_bytes = 8 << 20,
                                        .journal_piece_bytes = 256 << 10,
                                        .direct_size_min_bytes = 1 << 20,
                                        .cache_size_max_bytes = 1 << 20,
                                        .open_files_max = 64};
    if (store_open(&store, &world.store, &diag))
        fail_msg("%s", diag.text);
    const struct broker_options broker = {.reactor = world.reactor,
                                          .store = world.store,
                                          .os = os,
                                          .settings = &world.settings,
                                          .modules = modules,
                                          .view_prefix = SLICE_LITERAL("kafka"),
                                          .data_dir = "/data"};
    if (broker_open(&broker, &world.broker, &diag))
        fail_msg("%s", diag.text);
    const struct query_options query = {.reactor = world.reactor, .describe = describe};
    assert_int_equal(query_open(&query, &world.query), ERR_OK);
    const struct continuous_options continuous = {.reactor = world.reactor,
                                                  .query = world.query,
                                                  .data_dir = "/data",
                                                  .creator_find = creator_find};
    assert_int_equal(continuous_open(&continuous, &world.continuous), ERR_OK);
}

static void server_close(void)
{
    continuous_stop(world.continuous);
    for (int i = 0; continuous_is_active(world.continuous); i++) {
        assert_true(i < TURNS_MAX);
        turns(1);
    }
    turns(20);
    continuous_close(world.continuous);
    assert_int_equal(sqlite3_vfs_unregister(&world.vfs), SQLITE_OK);
    query_close(world.query);
    broker_close(world.broker);
    store_close(world.store);
    reactor_close(world.reactor);
    world.thread_count = 0;
    assert_int_equal(budget_used(&world.budget), 0);
}

/* --- the workload ----------------------------------------------------------------------------- */

static void call_done(struct broker_call *call)
{
    assert_int_equal(call->err, ERR_OK);
    world.is_done = true;
}

static void statement_done(void *arg, const struct continuous_result *result)
{
    if (result->err)
        fail_msg("%s", result->message.text);
    world.is_done = true;
}

static const struct broker_topic *topic_find(const char *name)
{
    return broker_topic_find(world.core, BROKER_SCOPE_LOCAL, slice_text(name));
}

static struct broker_partition_state state_of(const struct broker_topic *topic, int32_t partition)
{
    struct broker_partition_state state = {.call.done = call_done};
    broker_partition_state(world.core, broker_partition_at(topic, partition), &state);
    wait_until_done();
    return state;
}

static void batch_append(const struct action *action)
{
    struct build build;
    char value[64];
    build_init(&build, 1 << 20);
    for (int i = 0; i < RECORDS; i++) {
        bool is_last = action->first_ms == 9000;
        (void)snprintf(value, sizeof(value), "{\"k\":%d,\"ts\":%d}", is_last ? 0 : 1 + i % 3,
                       action->first_ms + 3 * i);
        const struct build_record record = {.timestamp_ms = core_wall_ms(world.core),
                                            .value = slice_text(value)};
        assert_int_equal(build_add(&build, &record), ERR_OK);
    }
    struct broker_append append = {
        .call.done = call_done,
        .batch = {buf_new(build_size(&build)), 0, (uint32_t)build_size(&build)},
        .is_open = true,
        .acks_all = true};
    build_write(&build, append.batch.buf->data);
    broker_append(world.core, topic_find("t"), action->partition, &append);
    wait_until_done();
    buf_unref(append.batch.buf);
    build_deinit(&build);
}

static void workload_run(void)
{
    for (; world.action_count < COUNT_OF(actions); turns(10)) {
        const struct action *action = &actions[world.action_count];
        const struct continuous_request request = {
            .sql = slice_text(action->sql), .caller = &caller, .done = statement_done};
        if (action->sql) {
            continuous_execute(world.continuous, &request);
            wait_until_done();
        } else if (state_of(topic_find("t"), action->partition).high_watermark == action->offset) {
            batch_append(action);
        }
        world.action_count++;
    }
    turns(500);
}

/* --- checks ----------------------------------------------------------------------------------- */

static void rows_output(void *arg, struct slice bytes)
{
    text_add(&world.rows, bytes);
    query_continue(world.call);
}

static void rows_done(void *arg, const struct query_end *end)
{
    if (end->err)
        fail_msg("%s", end->message);
    world.is_done = true;
}

/* The caller frees the result. */
static char *rows_of(const char *sql)
{
    const struct query_request request = {
        .sql = slice_text(sql), .caller = &caller, .output = rows_output, .done = rows_done};
    world.rows = (struct text){0};
    world.call = query_start(world.query, &request);
    wait_until_done();
    assert_non_null(world.rows.data);
    return world.rows.data;
}

static void check_same(const char *output, const char *expected)
{
    char *found = rows_of(output), *wanted = rows_of(expected);
    assert_string_equal(found, wanted);
    free(found);
    free(wanted);
}

static void file_count(void *arg, const char *name, bool is_directory)
{
    *(size_t *)arg += strcmp(name + strlen(name) - 3, ".db") == 0;
}

static void check_results(void)
{
    check_same("SELECT count(*) AS n FROM t", "SELECT 36 AS n");
    check_same("SELECT ts FROM odd ORDER BY 1", ODD " ORDER BY 1");
    check_same("SELECT k, s FROM sums ORDER BY 1", SUMS " ORDER BY 1");
    check_same("SELECT k, window_start, n FROM windows ORDER BY 1, 2",
               "SELECT * FROM (" WINDOWS ") WHERE window_start >= 100 ORDER BY 1, 2");
    check_same("SELECT ts, b FROM pairs ORDER BY 1, 2", PAIRS " AND a.ts >= 100 ORDER BY 1, 2");
    check_same("SELECT ts FROM \"windows.dead\" ORDER BY 1",
               "SELECT ts FROM t WHERE ts < 100 ORDER BY 1");
    const struct continuous_query *windows =
        continuous_find(world.continuous, CONTINUOUS_KEY_QUERY, SLICE_LITERAL("windows"));
    for (int32_t i = 0; i < 2; i++) {
        struct broker_partition_state state = state_of(
            broker_topic_find_id(world.core, BROKER_SCOPE_LOCAL, &windows->definition->by_key.id),
            i);
        assert_true(state.high_watermark > 0);
        assert_int_equal(state.log_start, state.high_watermark);
    }
    /* The dropped view has left nothing. Seven tasks remain, and these topics: the input, two
     * internal ones, four views with their state, three for dead letters and one by key. */
    size_t count = 0;
    assert_int_equal(world.ops.list(os_fake_os(world.fake), "/data/continuous", file_count, &count),
                     0);
    assert_int_equal(count, 7);
    assert_int_equal(broker_topic_count(world.core), 15);
}

static void results_survive_each_power_cut(void **state)
{
    uint64_t stride = 41, seed = 1;
    (void)!text_parse_u64(slice_text(getenv("LEAT_CUT_STRIDE")), &stride);
    (void)!text_parse_u64(slice_text(getenv("LEAT_SEED")), &seed);
    struct broker_topic_create create = {.call.done = call_done,
                                         .name = SLICE_LITERAL("t"),
                                         .partition_count = 2,
                                         .replication_factor = 1};
    server_open();
    broker_topic_create(world.core, &create);
    wait_until_done();
    world.is_recording = true;
    workload_run();
    check_results();
    server_close();
    world.is_recording = false;
    const struct cut *cuts = (const struct cut *)world.cuts.data;
    size_t count = world.cuts.size / sizeof(*cuts);
    print_message("%zu cuts, with the stride %d\n", count, (int)stride);
    for (size_t i = seed % stride; i < count; i += stride) {
        os_fake_snapshot_restore(world.fake, cuts[i].snapshot);
        os_fake_crash(world.fake, seed + i,
                      (seed + i) % 3 ? OS_FAKE_CRASH_RANDOM : OS_FAKE_CRASH_LOSE_ALL);
        world.action_count = cuts[i].action_count;
        server_open();
        workload_run();
        check_results();
        server_close();
    }
    for (size_t i = 0; i < count; i++)
        os_fake_snapshot_free(cuts[i].snapshot);
    text_deinit(&world.cuts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(results_survive_each_power_cut)};
    world.fake = os_fake_new(1);
    struct os *os = os_fake_os(world.fake);
    world.plain = os->ops;
    world.ops = *os->ops;
    world.ops.thread_start = thread_start;
    world.ops.thread_join = thread_join;
    world.ops.pwritev = cut_pwritev;
    world.ops.fdatasync = cut_fdatasync;
    world.ops.fsync = cut_fsync;
    world.ops.truncate = cut_truncate;
    world.ops.unlink = cut_unlink;
    world.ops.rename = cut_rename;
    os->ops = &world.ops;
    budget_init(&world.budget, 256 << 20);
    broker_settings_init(&world.settings);
    world.settings.transaction_state_log_num_partitions = 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    os_fake_free(world.fake);
    return failed;
}
