// Tests of a partition that has both replication and a hook.
// SPDX-License-Identifier: Apache-2.0
#include "broker/hook.h"

#include "broker/broker_fixture.h"
#include "broker/replication.h"

/* Both mocks record their callbacks in trace: replication in upper case, the hook in lower case. */
struct both {
    struct fixture *f;
    const struct broker_topic *topic;
    struct broker_partition *partition;
    struct broker_replication replication;
    struct broker_hook hook;
    struct broker_hook_set set;
    enum err replication_err; /* results of the two admit callbacks */
    enum err hook_err;
    int64_t high_watermark; /* for high_watermark_fn() */
    bool has_moved;
    struct text trace;
};

static struct both *of_replication(struct broker_replication *replication, const char *event)
{
    struct both *both = CONTAINER_OF(replication, struct both, replication);
    text_add_format(&both->trace, "%s ", event);
    return both;
}

static struct both *of_hook(struct broker_hook *hook, const char *event)
{
    struct both *both = CONTAINER_OF(hook, struct both, hook);
    text_add_format(&both->trace, "%s ", event);
    return both;
}

static enum err replication_admit(struct broker_replication *replication,
                                  struct broker_append *append)
{
    return of_replication(replication, "ADMIT")->replication_err;
}

static void replication_appended(struct broker_replication *replication)
{
    of_replication(replication, "APPENDED");
}

static bool replication_hold(struct broker_replication *replication, struct broker_append *append)
{
    of_replication(replication, "HOLD");
    return false;
}

static void replication_durable(struct broker_replication *replication)
{
    of_replication(replication, "DURABLE");
}

static void replication_trimmed(struct broker_replication *replication)
{
    of_replication(replication, "TRIMMED");
}

static void replication_closed(struct broker_replication *replication)
{
    of_replication(replication, "CLOSED");
}

static enum err hook_admit(struct broker_hook *hook, struct broker_append *append)
{
    return of_hook(hook, "admit")->hook_err;
}

static void hook_appended(struct broker_hook *hook, const struct broker_append *append)
{
    of_hook(hook, "appended");
}

static void hook_visible(struct broker_hook *hook, int64_t high_watermark)
{
    text_add_format(&of_hook(hook, "visible")->trace, "%lld ", (long long)high_watermark);
}

static void hook_trimmed(struct broker_hook *hook, int64_t start)
{
    text_add_format(&of_hook(hook, "trimmed")->trace, "%lld ", (long long)start);
}

static void hook_closed(struct broker_hook *hook)
{
    of_hook(hook, "closed");
}

static const struct broker_replication_ops replication_ops = {
    .admit = replication_admit,
    .appended = replication_appended,
    .hold = replication_hold,
    .durable = replication_durable,
    .trimmed = replication_trimmed,
    .closed = replication_closed,
};

static const struct broker_hook_ops hook_ops = {
    .admit = hook_admit,
    .appended = hook_appended,
    .visible = hook_visible,
    .trimmed = hook_trimmed,
    .closed = hook_closed,
};

/* --- steps on core 0 -------------------------------------------------------------------------- */

static void hook_set_fn(struct core *core, void *arg)
{
    struct both *both = arg;
    broker_hook_set(core, both->partition, &both->set);
}

static void hook_unset_fn(struct core *core, void *arg)
{
    broker_hook_unset(core, ((struct both *)arg)->partition);
}

static void replication_set_fn(struct core *core, void *arg)
{
    struct both *both = arg;
    both->partition->replication = &both->replication;
    both->partition->high_watermark = 0;
}

static void replication_unset_fn(struct core *core, void *arg)
{
    struct both *both = arg;
    both->partition->replication = NULL;
    both->partition->high_watermark = INT64_MAX;
}

static void high_watermark_fn(struct core *core, void *arg)
{
    struct both *both = arg;
    broker_partition_high_watermark_set(both->partition, both->high_watermark);
}

static void move_fn(struct core *core, void *arg)
{
    struct both *both = arg;
    both->has_moved = broker_move_start(core, both->partition, 1);
}

/* The store fixture does not report a new log start offset by itself. */
static void trim_fn(struct core *core, void *arg)
{
    struct store_log *log = ((struct both *)arg)->partition->log;
    log->start = 2;
    log->events->on_start(log->arg, log);
}

static void delete_fn(struct core *core, void *arg)
{
    broker_topic_delete(core, arg);
}

/* --- the fixture ------------------------------------------------------------------------------ */

static int both_setup(void **state)
{
    struct both *both = *state = calloc(1, sizeof(*both));
    text_init(&both->trace);
    both->f = fixture_new(2);
    assert_int_equal(fixture_create(both->f, 0, "t", 1), ERR_OK);
    both->topic = fixture_find(both->f, 0, "t");
    both->partition = broker_partition_at(both->topic, 0);
    both->replication.ops = &replication_ops;
    both->hook.ops = &hook_ops;
    both->set.hook = &both->hook;
    assert_int_equal(fixture_call(both->f, 0, &both->set.call, hook_set_fn, both), ERR_OK);
    fixture_on(both->f, 0, replication_set_fn, both);
    return 0;
}

static int both_teardown(void **state)
{
    struct both *both = *state;
    broker_topic_unref(both->topic);
    fixture_free(both->f);
    text_deinit(&both->trace);
    free(both);
    return 0;
}

/* Appends three records from core 0, so the commit's callbacks have run on return. */
static enum err append(struct both *both, bool is_from_hook)
{
    enum broker_origin origin = is_from_hook ? BROKER_ORIGIN_HOOK : BROKER_ORIGIN_CLIENT;
    struct fixture_append a = {.topic = "t", .append = {.acks_all = true, .origin = origin}};
    int64_t now_ms = os_posix()->ops->wall_ms(os_posix());
    return fixture_append(both->f, 0, &a,
                          fixture_batch(&(struct fixture_batch_options){3, 10, now_ms, 0}));
}

static void expect(struct both *both, const char *trace)
{
    assert_string_equal(both->trace.size > 0 ? both->trace.data : "", trace);
    text_deinit(&both->trace);
    text_init(&both->trace);
}

static void high_watermark_set(struct both *both, int64_t offset)
{
    both->high_watermark = offset;
    fixture_on(both->f, 0, high_watermark_fn, both);
}

static void expect_pinned(struct both *both)
{
    fixture_on(both->f, 0, move_fn, both);
    assert_false(both->has_moved);
}

/* --- tests ------------------------------------------------------------------------------------ */

static void records_are_visible_only_below_the_high_watermark(void **state)
{
    struct both *both = *state;
    assert_int_equal(append(both, false), ERR_OK);
    expect(both, "ADMIT admit APPENDED appended HOLD DURABLE visible 0 ");
    high_watermark_set(both, 3);
    expect(both, "visible 3 ");
    assert_int_equal(append(both, false), ERR_OK);
    expect(both, "ADMIT admit APPENDED appended HOLD DURABLE visible 3 ");
    high_watermark_set(both, 6);
    expect(both, "visible 6 ");
}

static void either_admit_rejects_the_batch(void **state)
{
    struct both *both = *state;
    both->hook_err = ERR_INVALID;
    assert_int_equal(append(both, false), ERR_INVALID);
    expect(both, "ADMIT admit ");
    both->replication_err = ERR_LIMIT;
    assert_int_equal(append(both, false), ERR_LIMIT);
    expect(both, "ADMIT ");
    assert_int_equal(broker_hook_end(both->partition), 0);
}

static void a_batch_from_the_hook_skips_only_the_hooks_admit(void **state)
{
    struct both *both = *state;
    both->hook_err = ERR_INVALID;
    assert_int_equal(append(both, true), ERR_OK);
    expect(both, "ADMIT APPENDED appended HOLD DURABLE visible 0 ");
    both->replication_err = ERR_LIMIT;
    assert_int_equal(append(both, true), ERR_LIMIT);
    expect(both, "ADMIT ");
}

static void replication_remains_when_the_hook_is_detached(void **state)
{
    struct both *both = *state;
    fixture_on(both->f, 0, hook_unset_fn, both);
    assert_int_equal(append(both, false), ERR_OK);
    high_watermark_set(both, 3);
    expect(both, "ADMIT APPENDED HOLD DURABLE ");
    expect_pinned(both);
    assert_int_equal(fixture_call(both->f, 0, &both->set.call, hook_set_fn, both), ERR_OK);
    assert_int_equal(both->set.next, 3);
    assert_int_equal(append(both, false), ERR_OK);
    expect(both, "ADMIT admit APPENDED appended HOLD DURABLE visible 3 ");
}

static void the_hook_remains_when_replication_is_detached(void **state)
{
    struct both *both = *state;
    fixture_on(both->f, 0, replication_unset_fn, both);
    assert_int_equal(append(both, false), ERR_OK);
    expect(both, "admit appended visible 3 ");
    expect_pinned(both);
}

static void trim_and_close_reach_both(void **state)
{
    struct both *both = *state;
    struct broker_topic_delete delete = {.id = both->topic->id};
    assert_int_equal(append(both, false), ERR_OK);
    expect(both, "ADMIT admit APPENDED appended HOLD DURABLE visible 0 ");
    fixture_on(both->f, 0, trim_fn, both);
    expect(both, "TRIMMED trimmed 2 ");
    assert_int_equal(fixture_call(both->f, 0, &delete.call, delete_fn, &delete), ERR_OK);
    expect(both, "CLOSED closed ");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, both_setup, both_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(records_are_visible_only_below_the_high_watermark),
        TEST(either_admit_rejects_the_batch),
        TEST(a_batch_from_the_hook_skips_only_the_hooks_admit),
        TEST(replication_remains_when_the_hook_is_detached),
        TEST(the_hook_remains_when_replication_is_detached),
        TEST(trim_and_close_reach_both),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
