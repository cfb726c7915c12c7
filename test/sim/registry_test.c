// The registry on three nodes and on a standalone server: conditional writes, locks and crashes.
// SPDX-License-Identifier: Apache-2.0
//
// LEAT_SEED, LEAT_SEEDS and LEAT_TEST_LOG are those of cluster_model_test.c.
#include "broker/registry/lock.h"
#include "broker/state.h"
#include "sim/cluster_model_faults.h"

#define SEED_COUNT 3
#define TROUBLE_MS 40000
#define COUNTER    SLICE_LITERAL("test/counter")
#define PENDING    ERR_AGAIN

struct writer {
    struct history *history;
    struct broker_registry_call call;
    struct broker_registry_listener listener;
    struct broker_registry_lock lock;
    enum err lock_err;
    struct broker_call share;
    int64_t written; /* the value of the pending increment */
};

struct history {
    struct trial trial;
    struct writer writers[BROKERS + 1];
    int64_t versions[4096]; /* one more than the version at which the counter had each value */
    bool is_acked[4096];
    int64_t acked_max;
    unsigned conflicts;
    unsigned unknown;
};

static struct broker_registry *registry_of(struct history *h, int32_t id)
{
    return broker_registry_of(reactor_core(h->trial.nodes[id].host.reactor, 0));
}

static void call_done(struct broker_registry_call *call)
{
}

static struct broker_registry_call *call_of(struct history *h, int32_t id)
{
    h->writers[id].call = (struct broker_registry_call){.done = call_done, .err = PENDING};
    host_wake(&h->trial.nodes[id].host);
    return &h->writers[id].call;
}

/* Starts no node. Returns PENDING if the first node has lost its power. */
static enum err await(struct history *h, const enum err *result)
{
    struct world *world = &h->trial.world;
    uint64_t until_ns = world->now_ns + HEAL_MS * MS;
    while (*result == PENDING && !os_fake_power_is_off(h->trial.nodes[1].host.fake))
        ENSURE(world, world_step(world, until_ns));
    return *result;
}

static struct slice text_or_null(const char *text)
{
    return text ? slice_text(text) : SLICE_NULL;
}

static void write_if(struct history *h, int32_t id, int64_t version, const char *value)
{
    const struct broker_registry_change change = {SLICE_LITERAL("test/a"), text_or_null(value)};
    broker_registry_write_if(registry_of(h, id), version, &change, call_of(h, id));
}

static bool has(struct history *h, int32_t id, const char *key, const char *value)
{
    const struct broker_registry_entry *entry =
        broker_registry_get(registry_of(h, id), slice_text(key));
    return value ? entry && slice_equal_text(entry->value, value) : !entry;
}

static int64_t version_of(struct history *h, int32_t id)
{
    return broker_registry_version(registry_of(h, id), SLICE_LITERAL("test/a"));
}

static void sync_node(struct history *h, int32_t id)
{
    broker_registry_sync(registry_of(h, id), call_of(h, id));
    assert_int_equal(await(h, &h->writers[id].call.err), ERR_OK);
}

static struct history *history_new(uint64_t seed)
{
    struct history *h = calloc(1, sizeof(*h));
    struct trial *t = &h->trial;
    world_init(&t->world, seed);
    controller_open(&t->controller, &t->world);
    for (int32_t id = 1; id <= BROKERS; id++) {
        node_init(&t->nodes[id], &t->world, id, &t->controller.host);
        os_fake_capacity_set(t->nodes[id].host.fake, DISK_BYTES);
        h->writers[id].history = h;
    }
    return h;
}

static void cluster_start(struct history *h)
{
    run(&h->trial, h->trial.world.now_ns + 3000 * MS);
    for (int32_t id = 1; id <= BROKERS; id++)
        sync_node(h, id);
}

static void history_free(struct history *h)
{
    for (int32_t id = 1; id <= BROKERS; id++)
        if (is_up(&h->trial.nodes[id]))
            node_close(&h->trial.nodes[id]);
    controller_close(&h->trial.controller);
    world_deinit(&h->trial.world);
    free(h);
}

/* --- conditional writes ----------------------------------------------------------------------- */

/* All nodes write at once. Returns the only one that succeeds. */
static int32_t race(struct history *h, const char *const values[BROKERS + 1])
{
    int32_t winner = 0;
    for (int32_t id = 1; id <= BROKERS; id++)
        write_if(h, id, version_of(h, id), values[id]);
    for (int32_t id = 1; id <= BROKERS; id++) {
        enum err err = await(h, &h->writers[id].call.err);
        assert_true(err == ERR_CONCURRENT || (err == ERR_OK && !winner));
        winner = err ? winner : id;
    }
    assert_int_not_equal(winner, 0);
    for (int32_t id = 1; id <= BROKERS; id++)
        assert_true(has(h, id, "test/a", values[winner]));
    return winner;
}

/* The first race also creates the topic. */
static void one_node_creates_changes_or_deletes_an_entry(void **state)
{
    static const char *const values[] = {NULL, "one", "two", "three"}, *const none[BROKERS + 1];
    struct history *h = history_new(1);
    cluster_start(h);
    for (int round = 0; round < 2; round++) {
        race(h, values);
        race(h, values);
        race(h, none);
    }
    history_free(h);
}

static void only_a_write_of_the_same_key_is_a_conflict(void **state)
{
    static const char *const keys[] = {NULL, "test/a", "test/b", "test/c"};
    struct history *h = history_new(2);
    cluster_start(h);
    for (int32_t id = 1; id <= BROKERS; id++)
        broker_registry_write_if(
            registry_of(h, id), -1,
            &(struct broker_registry_change){slice_text(keys[id]), SLICE_LITERAL("new")},
            call_of(h, id));
    for (int32_t id = 1; id <= BROKERS; id++)
        assert_int_equal(await(h, &h->writers[id].call.err), ERR_OK);

    /* A node of release f0a057f6 writes without a condition. */
    int64_t version = version_of(h, 1);
    const struct broker_registry_change change = {slice_text(keys[1]), SLICE_LITERAL("plain")};
    broker_registry_write(registry_of(h, 2), 0, &change, 1, call_of(h, 2));
    assert_int_equal(await(h, &h->writers[2].call.err), ERR_OK);
    write_if(h, 1, version, "stale");
    assert_int_equal(await(h, &h->writers[1].call.err), ERR_CONCURRENT);
    assert_true(has(h, 1, keys[1], "plain") && has(h, 1, keys[2], "new") &&
                has(h, 1, keys[3], "new"));
    history_free(h);
}

static int64_t counter_of(const struct broker_registry_entry *entry)
{
    int64_t value = 0;
    assert_true(!entry || text_parse_i64(entry->value, &value));
    return value;
}

/* If a write that has lost were in the log, a value would appear at two versions. */
static void counter_changed(struct broker_registry_listener *listener,
                            const struct broker_registry_entry *entry)
{
    struct history *h = CONTAINER_OF(listener, struct writer, listener)->history;
    int64_t *version = &h->versions[counter_of(entry)];
    ENSURE(&h->trial.world, *version == 0 || *version == entry->offset + 1);
    *version = entry->offset + 1;
}

static void incremented(struct broker_registry_call *call)
{
    struct writer *writer = CONTAINER_OF(call, struct writer, call);
    struct history *h = writer->history;
    h->conflicts += call->err == ERR_CONCURRENT;
    h->unknown += call->err == ERR_TIMEOUT;
    if (call->err)
        return;
    ENSURE(&h->trial.world, !h->is_acked[writer->written] && h->versions[writer->written]);
    h->is_acked[writer->written] = true;
    h->acked_max = MAX(h->acked_max, writer->written);
}

static void increment(struct history *h, int32_t id)
{
    struct writer *writer = &h->writers[id];
    struct broker_registry *registry = registry_of(h, id);
    char value[24];
    writer->written = counter_of(broker_registry_get(registry, COUNTER)) + 1;
    assert_true(writer->written < (int64_t)COUNT_OF(h->versions));
    (void)snprintf(value, sizeof(value), "%lld", (long long)writer->written);
    writer->call = (struct broker_registry_call){.done = incremented, .err = PENDING};
    broker_registry_write_if(registry, broker_registry_version(registry, COUNTER),
                             &(struct broker_registry_change){COUNTER, slice_text(value)},
                             &writer->call);
    host_wake(&h->trial.nodes[id].host);
}

static void writer_start(struct node *node)
{
    struct history *h = CONTAINER_OF(node->host.world, struct history, trial.world);
    struct writer *writer = &h->writers[node->id];
    writer->call.err = ERR_OK;
    writer->listener =
        (struct broker_registry_listener){.prefix = "test/counter", .changed = counter_changed};
    broker_registry_listen(registry_of(h, node->id), &writer->listener);
}

static void interrupt(struct trial *t)
{
    struct node *node = &t->nodes[1 + dice(&t->world, BROKERS)];
    uint64_t kind = dice(&t->world, 4);
    if (kind == 0)
        fault_on_net(t);
    else if (kind == 1 && is_up(node))
        node_kill(t, node, dice(&t->world, 2));
    else if (kind == 2 && is_up(node) && !node->is_leaving)
        node_leave(node);
    else
        node->host.next_turn_ns = later_ns(t, 2 * (uint64_t)SESSION_MS);
}

static void counting_run(struct history *h)
{
    struct trial *t = &h->trial;
    for (int32_t id = 1; id <= BROKERS; id++)
        t->nodes[id].on_start = writer_start;
    cluster_start(h);
    while (t->world.now_ns < TROUBLE_MS * MS) {
        for (int32_t id = 1; id <= BROKERS; id++)
            if (is_up(&t->nodes[id]) && h->writers[id].call.err != PENDING)
                increment(h, id);
        bool is_troubled = dice(&t->world, 25) == 0;
        run(t, later_ns(t, is_troubled ? 10 : 300));
        if (is_troubled)
            interrupt(t);
        faults_end(t, false);
    }
    faults_end(t, true);
    run(t, t->world.now_ns + HEAL_MS / 2 * MS);
    faults_end(t, true);
    for (int32_t id = 1; id <= BROKERS; id++) {
        ENSURE(&t->world, is_up(&t->nodes[id]) && h->writers[id].call.err != PENDING);
        increment(h, id);
        ENSURE(&t->world, await(h, &h->writers[id].call.err) == ERR_OK);
        for (int32_t other = 1; other <= BROKERS; other++) {
            sync_node(h, other);
            ENSURE(&t->world,
                   counter_of(broker_registry_get(registry_of(h, other), COUNTER)) == h->acked_max);
        }
    }
}

static void no_increment_is_lost_while_nodes_fail(void **state)
{
    uint64_t first = number_of("LEAT_SEED", 1);
    uint64_t count = number_of("LEAT_SEEDS", getenv("LEAT_SEED") ? 1 : SEED_COUNT);
    unsigned long long increments = 0, conflicts = 0, unknown = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct history *h = history_new(seed);
        counting_run(h);
        increments += (uint64_t)h->acked_max;
        conflicts += h->conflicts;
        unknown += h->unknown;
        history_free(h);
    }
    print_message("%llu increments, %llu conflicts, %llu unknown outcomes\n", increments, conflicts,
                  unknown);
    assert_true(count < SEED_COUNT || (increments > 10 * count && conflicts > 10 * count));
}

/* --- locks ------------------------------------------------------------------------------------ */

static void lock_done(struct broker_registry_lock *lock, enum err err)
{
    CONTAINER_OF(lock, struct writer, lock)->lock_err = err;
}

static enum err *acquire(struct history *h, int32_t id)
{
    struct writer *writer = &h->writers[id];
    writer->lock =
        (struct broker_registry_lock){.key = SLICE_LITERAL("test/lock"), .done = lock_done};
    writer->lock_err = PENDING;
    broker_registry_lock_acquire(registry_of(h, id), &writer->lock);
    host_wake(&h->trial.nodes[id].host);
    return &writer->lock_err;
}

static void release(struct history *h, int32_t id)
{
    h->writers[id].lock_err = PENDING;
    broker_registry_lock_release(&h->writers[id].lock);
    host_wake(&h->trial.nodes[id].host);
    assert_int_equal(await(h, &h->writers[id].lock_err), ERR_OK);
}

static void a_lock_has_one_holder_until_it_expires(void **state)
{
    struct history *h = history_new(3);
    struct trial *t = &h->trial;
    cluster_start(h);
    assert_int_equal(await(h, acquire(h, 1)), ERR_OK);
    const enum err *second = acquire(h, 2);
    run(t, t->world.now_ns + 1000 * MS);
    assert_int_equal(*second, PENDING);
    release(h, 1);
    assert_int_equal(await(h, second), ERR_OK);
    assert_true(broker_registry_lock_is_safe(&h->writers[2].lock));

    assert_int_equal(await(h, acquire(h, 2)), ERR_OK); /* it has not released the lock */
    assert_int_equal(await(h, acquire(h, 3)), ERR_BUSY);
    run(t, t->world.now_ns + BROKER_REGISTRY_LOCK_SAFE_MS * MS);
    assert_false(broker_registry_lock_is_safe(&h->writers[2].lock));
    assert_int_equal(await(h, acquire(h, 3)), ERR_BUSY);
    run(t, t->world.now_ns + (BROKER_REGISTRY_LOCK_EXPIRY_MS - BROKER_REGISTRY_LOCK_SAFE_MS) * MS);
    assert_int_equal(await(h, acquire(h, 3)), ERR_OK);
    history_free(h);
}

static void shared(struct broker_call *call)
{
    CONTAINER_OF(call, struct writer, share)->call.err = call->err;
}

/* Stores a mask of an account as its table does. */
static enum err mask_store(struct history *h, int32_t id, const char *value)
{
    struct core *core = reactor_core(h->trial.nodes[id].host.reactor, 0);
    const struct broker_setting_pair entry = {SLICE_LITERAL("mask/a.m"), slice_text(value)};
    const enum err *result = &call_of(h, id)->err;
    h->writers[id].share = (struct broker_call){.done = shared};
    broker_of(core)->table_share(core, &entry, 1, &h->writers[id].share);
    return await(h, result);
}

static void a_late_write_of_a_mask_does_not_replace_the_next_one(void **state)
{
    struct history *h = history_new(3);
    cluster_start(h);
    assert_int_equal(await(h, acquire(h, 1)), ERR_OK);
    assert_int_equal(mask_store(h, 1, "first"), ERR_OK);
    run(&h->trial, h->trial.world.now_ns + (BROKER_REGISTRY_LOCK_EXPIRY_MS + 1000) * MS);
    assert_int_equal(await(h, acquire(h, 2)), ERR_OK);
    assert_int_equal(mask_store(h, 2, "next"), ERR_OK);
    assert_int_equal(mask_store(h, 1, "late"), ERR_BUSY);
    sync_node(h, 3);
    assert_true(has(h, 3, "table/mask/a.m", "next"));
    history_free(h);
}

static void a_release_outlasts_a_failure_of_the_meta_leader(void **state)
{
    struct history *h = history_new(5);
    struct trial *t = &h->trial;
    cluster_start(h);
    assert_int_equal(await(h, acquire(h, 1)), ERR_OK);
    release(h, 1);
    run(t, t->world.now_ns + 5000 * MS);
    int32_t leader = broker_registry_leader(registry_of(h, 1));
    int32_t holder = 1 + leader % BROKERS, other = 1 + holder % BROKERS;
    assert_int_equal(await(h, acquire(h, holder)), ERR_OK);
    t->nodes[leader].host.next_turn_ns = UINT64_MAX;
    release(h, holder);
    assert_int_equal(await(h, acquire(h, other)), ERR_OK);
    faults_end(t, true);
    history_free(h);
}

static void the_next_holder_waits_for_the_metadata(void **state)
{
    struct history *h = history_new(3);
    struct trial *t = &h->trial;
    cluster_start(h);
    assert_int_equal(await(h, acquire(h, 1)), ERR_OK);
    int32_t late = broker_registry_leader(registry_of(h, 1)) == 2 ? 3 : 2;
    link_cut(t, t->controller.host.address, t->nodes[late].host.address, UINT64_MAX);
    default_add(&t->controller, "log.retention.bytes", "400000");
    records_write(&t->controller);
    host_wake(&t->controller.host);
    run(t, t->world.now_ns + 600 * MS);
    release(h, 1);
    const enum err *result = acquire(h, late);
    run(t, t->world.now_ns + 600 * MS);
    assert_int_equal(*result, PENDING);
    faults_end(t, true);
    assert_int_equal(await(h, result), ERR_OK);
    history_free(h);
}

/* --- a standalone server ---------------------------------------------------------------------- */

static void alone_start(struct history *h)
{
    struct node *node = &h->trial.nodes[1];
    host_boot(&node->host);
    assert_true(node_store_open(node) && node_broker_open(node));
    sync_node(h, 1);
}

/* Sets test/a and test/b to the value, and deletes or sets test/c. */
static enum err pair_write(struct history *h, const char *value, const char *third)
{
    const struct broker_registry_change changes[] = {
        {SLICE_LITERAL("test/a"), slice_text(value)},
        {SLICE_LITERAL("test/b"), slice_text(value)},
        {SLICE_LITERAL("test/c"), text_or_null(third)}};
    struct broker_registry *registry = registry_of(h, 1);
    assert_int_not_equal(broker_registry_term(registry), 0);
    broker_registry_write(registry, broker_registry_term(registry), changes, COUNT_OF(changes),
                          call_of(h, 1));
    return await(h, &h->writers[1].call.err);
}

static bool has_pair(struct history *h, const char *value, const char *third)
{
    return has(h, 1, "test/a", value) && has(h, 1, "test/b", value) && has(h, 1, "test/c", third);
}

static void a_local_write_is_atomic_at_every_power_cut(void **state)
{
    enum err err = PENDING;
    unsigned cut = 0;
    while (err != ERR_OK) {
        struct history *h = history_new(++cut);
        struct os_fake *fake = h->trial.nodes[1].host.fake;
        alone_start(h);
        assert_int_equal(pair_write(h, "old", ""), ERR_OK);
        os_fake_cut_power(fake, os_fake_operation_count(fake) + cut, false);
        err = pair_write(h, "new", NULL);
        node_kill(&h->trial, &h->trial.nodes[1], true);
        alone_start(h);
        assert_true(has_pair(h, "new", NULL) || (err && has_pair(h, "old", "")));
        history_free(h);
    }
    assert_true(cut > 4);
}

static void local_entries_rest_while_the_node_is_a_member(void **state)
{
    struct history *h = history_new(4);
    struct trial *t = &h->trial;
    alone_start(h);
    const struct broker_registry_change first = {SLICE_LITERAL("test/c"), SLICE_LITERAL("gone")};
    broker_registry_write(registry_of(h, 1), 0, &first, 1, call_of(h, 2));
    assert_int_equal(pair_write(h, "local", NULL), ERR_OK);
    assert_int_equal(h->writers[2].call.err, ERR_OK);
    int64_t version = version_of(h, 1);
    write_if(h, 1, version, "one");
    broker_registry_write_if(
        registry_of(h, 1), version,
        &(struct broker_registry_change){SLICE_LITERAL("test/a"), SLICE_LITERAL("two")},
        call_of(h, 2));
    assert_int_equal(await(h, &h->writers[1].call.err), ERR_OK);
    assert_int_equal(await(h, &h->writers[2].call.err), ERR_CONCURRENT);
    assert_int_equal(await(h, acquire(h, 1)), ERR_OK);
    release(h, 1);

    node_kill(t, &t->nodes[1], false);
    faults_end(t, true);
    cluster_start(h);
    assert_true(has_pair(h, NULL, NULL));
    write_if(h, 1, -1, "shared");
    assert_int_equal(await(h, &h->writers[1].call.err), ERR_OK);

    node_kill(t, &t->nodes[1], false);
    alone_start(h);
    assert_true(has(h, 1, "test/a", "one") && has(h, 1, "test/b", "local") &&
                has(h, 1, "test/c", NULL));
    history_free(h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_node_creates_changes_or_deletes_an_entry),
        cmocka_unit_test(only_a_write_of_the_same_key_is_a_conflict),
        cmocka_unit_test(no_increment_is_lost_while_nodes_fail),
        cmocka_unit_test(a_lock_has_one_holder_until_it_expires),
        cmocka_unit_test(a_late_write_of_a_mask_does_not_replace_the_next_one),
        cmocka_unit_test(a_release_outlasts_a_failure_of_the_meta_leader),
        cmocka_unit_test(the_next_holder_waits_for_the_metadata),
        cmocka_unit_test(a_local_write_is_atomic_at_every_power_cut),
        cmocka_unit_test(local_entries_rest_while_the_node_is_a_member)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
