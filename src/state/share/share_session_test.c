// Tests that a share fetch visits only the partitions that have changed, and misses no change.
// SPDX-License-Identifier: Apache-2.0
#include "state/share/share.h"
#define FIXTURE_MODULES &group_module, &share_module
#include "broker/staleness_fixture.h"
#include "state/group/fixture.h"
#include "state/share/share_state.h"

#define PARTITION_COUNT 40
#define FOR_EVER_MS     600000

struct member {
    struct fixture *f;
    struct uuid topic_id;
    const char *id;
    int32_t epoch;
    struct share_call call;
    struct share_call_part named[PARTITION_COUNT];
    size_t named_count;
    struct cursor_ack ack;
    bool is_reloading; /* the next fetch finds a node without metadata */
    sem_t answered;
};

static void starts_set_fn(struct core *core, void *arg)
{
    share_alter_offsets(core, arg);
}

static void starts_set(struct fixture *f, const struct uuid *topic_id, int64_t start)
{
    struct share_start *parts = calloc(PARTITION_COUNT, sizeof(*parts));
    for (int32_t i = 0; i < PARTITION_COUNT; i++)
        parts[i] = (struct share_start){.topic_id = *topic_id, .index = i, .start = start};
    struct share_start_call set = {
        .group_id = SLICE_LITERAL("g"), .parts = parts, .part_count = PARTITION_COUNT};
    assert_int_equal(fixture_call(f, 0, &set.call, starts_set_fn, &set), ERR_OK);
    free(parts);
}

static struct fixture *group_open(struct uuid *out_topic_id)
{
    struct fixture *f = fixture_new(1);
    assert_int_equal(fixture_create(f, 0, "orders", PARTITION_COUNT), ERR_OK);
    const struct broker_topic *topic = fixture_find(f, 0, "orders");
    *out_topic_id = topic->id;
    broker_topic_unref(topic);
    starts_set(f, out_topic_id, 0);
    return f;
}

static void produce(struct fixture *f, int32_t index)
{
    const struct fixture_batch_options batch = {.count = 1, .size = 10, .timestamp_ms = 1};
    struct fixture_append append = {.topic = "orders", .partition = index};
    assert_int_equal(fixture_append(f, 0, &append, fixture_batch(&batch)), ERR_OK);
}

static void fetch_done(struct broker_call *call)
{
    struct member *m = CONTAINER_OF(call, struct member, call.call);
    share_call_release(&m->call);
    sem_post(&m->answered);
}

static void serve_fn(struct core *core, void *call)
{
    share_serve(core, call);
}

/* Core 0 serves the call at once. */
static void reloading_serve(struct core *core, void *call)
{
    fixture_while_reloading(core, serve_fn, call);
}

static void fetch_fn(struct core *core, void *arg)
{
    struct member *m = arg;
    if (m->is_reloading)
        reloading_serve(core, &m->call);
    else
        share_serve(core, &m->call);
    m->is_reloading = false;
}

static void fetch_send(struct member *m, int32_t wait_ms)
{
    arena_deinit(&m->call.arena);
    m->call = (struct share_call){.call.done = fetch_done,
                                  .group_id = SLICE_LITERAL("g"),
                                  .member_id = slice_text(m->id),
                                  .epoch = m->epoch++,
                                  .is_fetch = true,
                                  .wait_ms = wait_ms,
                                  .size_max = 1 << 20,
                                  .record_max = 100,
                                  .named = m->named,
                                  .named_count = m->named_count};
    m->named_count = 0;
    arena_init(&m->call.arena, 0);
    fixture_on(m->f, 0, fetch_fn, m);
}

/* Returns the last partition with records, or -1. */
static int32_t fetch_recv(struct member *m)
{
    int32_t index = -1;
    while (sem_wait(&m->answered) != 0) {
    }
    assert_int_equal(m->call.call.err, ERR_OK);
    for (size_t i = 0; i < m->call.part_count; i++) {
        assert_int_equal(m->call.parts[i]->err, ERR_OK);
        assert_int_equal(m->call.parts[i]->ack_err, ERR_OK);
        if (m->call.parts[i]->lock_count > 0)
            index = m->call.parts[i]->index;
    }
    return index;
}

/* The next fetch acknowledges the partition's first record. */
static void acknowledge(struct member *m, int32_t index, const int8_t *verb)
{
    m->ack = (struct cursor_ack){.first = 0, .next = 1, .verbs = verb, .verb_count = 1};
    m->named[m->named_count++] = (struct share_call_part){
        .topic_id = m->topic_id, .index = index, .acks = &m->ack, .ack_count = 1};
}

static struct member *member_open(struct fixture *f, const struct uuid *topic_id, const char *id)
{
    struct member *m = calloc(1, sizeof(*m));
    m->f = f;
    m->topic_id = *topic_id;
    m->id = id;
    sem_init(&m->answered, 0, 0);
    for (int32_t i = 0; i < PARTITION_COUNT; i++)
        m->named[m->named_count++] = (struct share_call_part){.topic_id = *topic_id, .index = i};
    fetch_send(m, 0);
    assert_int_equal(fetch_recv(m), -1);
    return m;
}

static void member_close(struct member *m)
{
    m->epoch = -1;
    fetch_send(m, 0);
    assert_int_equal(fetch_recv(m), -1);
    arena_deinit(&m->call.arena);
    sem_destroy(&m->answered);
    free(m);
}

static void watches_count_fn(struct core *core, void *arg)
{
    const struct share_group *group =
        share_coordinator_group(share_coordinator_get(core), SLICE_LITERAL("g"), false);
    list_for_each (node, &group->cursors) {
        const struct broker_watch *watch = &LIST_ENTRY(node, struct share_cursor, node)->watch;
        *(size_t *)arg += watch->armed && !watch->cancelling;
    }
}

static void a_fetch_visits_only_what_has_changed(void **state)
{
    static const int8_t accept = CURSOR_ACCEPT;
    struct uuid topic_id;
    struct fixture *f = group_open(&topic_id);
    struct member *m = member_open(f, &topic_id, "m");
    for (int32_t i = 0; i < 10; i++) {
        if (i % 2 == 0)
            produce(f, i);
        fetch_send(m, FOR_EVER_MS);
        if (i % 2 == 1)
            produce(f, i);
        assert_int_equal(fetch_recv(m), i);
        assert_in_range(m->call.part_count, 1, 3); /* the new record, and the last two */
        acknowledge(m, i, &accept);
    }
    member_close(m);
    size_t watch_count = 0;
    fixture_on(f, 0, watches_count_fn, &watch_count);
    assert_in_range(watch_count, 0, 2);
    fixture_free(f);
}

static void a_released_record_wakes_another_member(void **state)
{
    static const int8_t release = CURSOR_RELEASE;
    struct uuid topic_id;
    struct fixture *f = group_open(&topic_id);
    struct member *first = member_open(f, &topic_id, "a"), *second = member_open(f, &topic_id, "b");
    produce(f, 7);
    fetch_send(first, FOR_EVER_MS);
    assert_int_equal(fetch_recv(first), 7);
    fetch_send(second, 0);
    assert_int_equal(fetch_recv(second), -1);
    fetch_send(second, FOR_EVER_MS);
    acknowledge(first, 7, &release);
    member_close(first);
    assert_int_equal(fetch_recv(second), 7);
    assert_int_equal(second->call.part_count, 1);
    member_close(second);
    fixture_free(f);
}

static void a_new_start_offset_ends_a_rest(void **state)
{
    struct uuid topic_id;
    struct fixture *f = group_open(&topic_id);
    produce(f, 7);
    starts_set(f, &topic_id, 1000);
    struct member *m = member_open(f, &topic_id, "m");
    starts_set(f, &topic_id, 0);
    fetch_send(m, FOR_EVER_MS);
    assert_int_equal(fetch_recv(m), 7);
    fetch_send(m, FOR_EVER_MS);
    produce(f, 8);
    assert_int_equal(fetch_recv(m), 8);
    member_close(m);
    fixture_free(f);
}

/* This is the state of a group that could not be rebuilt for lack of memory. */
static void group_void_fn(struct core *core, void *arg)
{
    struct group_entry *entry = group_coordinator_find(core, SLICE_LITERAL("g"));
    group_entry_clear(entry);
    entry->turn.is_void = true;
}

static void a_fetch_may_be_repeated_while_its_group_is_rebuilt(void **state)
{
    struct uuid topic_id;
    struct fixture *f = group_open(&topic_id);
    struct member *m = member_open(f, &topic_id, "a");
    assert_int_equal(fixture_create(f, 0, "unread", 1), ERR_OK);
    const struct broker_topic *topic = fixture_find(f, 0, "unread");
    m->named[m->named_count++] = (struct share_call_part){.topic_id = topic->id};
    broker_topic_unref(topic);
    fixture_on(f, 0, group_void_fn, NULL);
    fetch_send(m, 0);
    while (sem_wait(&m->answered) != 0) {
    }
    assert_int_equal(m->named[0].err, ERR_LOADING);
    member_close(m);
    fixture_free(f);
}

static void alter_fn(struct core *core, void *arg)
{
    group_settings_alter(core, arg);
}

static void no_fetch_gets_the_defaults_while_the_metadata_is_read_again(void **state)
{
    const struct broker_setting_change change = {SLICE_LITERAL("share.isolation.level"),
                                                 SLICE_LITERAL("read_committed"),
                                                 BROKER_SETTING_SET};
    struct broker_settings_alter alter = {
        .name = SLICE_LITERAL("g"), .changes = &change, .change_count = 1};
    struct uuid topic_id;
    struct fixture *f = group_open(&topic_id);
    assert_int_equal(fixture_call(f, 0, &alter.call, alter_fn, &alter), ERR_OK);
    struct member *m = member_open(f, &topic_id, "a");
    m->is_reloading = true;
    fetch_send(m, 0);
    while (sem_wait(&m->answered) != 0) {
    }
    assert_int_equal(m->call.call.err, ERR_OK);
    assert_true(group_settings_is_read_committed(&m->call.settings));
    struct share_call first = {
        .group_id = SLICE_LITERAL("new"), .member_id = SLICE_LITERAL("b"), .is_fetch = true};
    assert_int_equal(fixture_call(f, 0, &first.call, reloading_serve, &first), ERR_LIMIT);
    member_close(m);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fetch_visits_only_what_has_changed),
        cmocka_unit_test(a_released_record_wakes_another_member),
        cmocka_unit_test(a_new_start_offset_ends_a_rest),
        cmocka_unit_test(a_fetch_may_be_repeated_while_its_group_is_rebuilt),
        cmocka_unit_test(no_fetch_gets_the_defaults_while_the_metadata_is_read_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
