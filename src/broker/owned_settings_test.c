// Tests when the default retention of a partition waits, and the warning about a long wait.
// SPDX-License-Identifier: Apache-2.0
#include "broker/owned_settings.h"

#include "broker/broker_fixture.h"
#include "broker/query_names.h"
#include "lib/base/units.h"

#define WARNING                                                                                    \
    "WARN broker: the default retention waits until __queries can be read topic=t partition=0\n"

static struct fixture *f;
static _Atomic uint64_t skipped_ns;
static unsigned warning_count;

static uint64_t mono_ns(struct os *os)
{
    return os_posix()->ops->mono_ns(os) + skipped_ns;
}

static int64_t logger_now_ms(struct logger *logger)
{
    return 0;
}

static void logger_write(struct logger *logger, struct slice line)
{
    warning_count += memmem(line.data, line.size, WARNING, strlen(WARNING)) != NULL;
}

static int set_up(void **state)
{
    static struct logger logger = {LOG_WARN, logger_write, logger_now_ms};
    static struct os_ops ops;
    static struct os os = {&ops};
    ops = *os_posix()->ops;
    ops.mono_ns = mono_ns;
    f = fixture_new(1);
    fixture_stop(f);
    f->os = &os;
    f->logger = &logger;
    fixture_start(f);
    warning_count = 0;
    assert_int_equal(fixture_create(f, 0, "t", 1), ERR_OK);
    return 0;
}

static int tear_down(void **state)
{
    fixture_free(f);
    return 0;
}

static void definitions_create(void)
{
    struct broker_topic_create create = {.name = SLICE_LITERAL(BROKER_QUERY_NAMES_TOPIC),
                                         .partition_count = 1,
                                         .replication_factor = -1,
                                         .internal = true};
    assert_int_equal(fixture_call(f, 0, &create.call, fixture_create_fn, &create), ERR_OK);
}

static void ask(struct core *core, void *is_held)
{
    const struct broker_topic *topic =
        broker_topic_find(core, BROKER_SCOPE_LOCAL, SLICE_LITERAL("t"));
    *(bool *)is_held = broker_owned_settings_hold_retention(core, broker_partition_at(topic, 0));
}

static void turn(struct core *core, void *arg)
{
    core_timer_set(core, arg, 0);
}

static void turned(struct core *core, struct core_timer *timer)
{
    sem_post(&f->sem);
}

/* A core reads the clock once in a turn, so this waits for a later one. */
static void skip_s(uint64_t seconds)
{
    struct core_timer timer;
    core_timer_init(&timer, turned);
    skipped_ns += seconds * NS_PER_S;
    fixture_on(f, 0, turn, &timer);
    while (sem_wait(&f->sem) != 0) {
    }
}

static bool is_held_after(uint64_t seconds)
{
    bool is_held;
    skip_s(seconds);
    fixture_on(f, 0, ask, &is_held);
    return is_held;
}

static void confirm(struct core *core, void *keyed)
{
    struct slice name = slice_text(keyed);
    CHECK(broker_owned_settings_announce(core, &name, 1) == ERR_OK);
    broker_owned_settings_confirm(core, core_now_ns(core));
}

static void definitions_read(const char *keyed)
{
    skip_s(1);
    fixture_on(f, 0, confirm, (void *)(uintptr_t)keyed);
}

/* With NULL, the topic inherits the limit. */
static void retention_set(const char *value)
{
    const struct broker_topic *topic = fixture_find(f, 0, "t");
    struct broker_setting_change change = {SLICE_LITERAL("retention.ms"), slice_text(value),
                                           value ? BROKER_SETTING_SET : BROKER_SETTING_DELETE};
    struct broker_settings_alter alter = {
        .topic_id = topic->id, .changes = &change, .change_count = 1};
    broker_topic_unref(topic);
    skip_s(1);
    assert_int_equal(fixture_call(f, 0, &alter.call, fixture_alter_fn, &alter), ERR_OK);
}

static void only_an_inherited_limit_waits(void **state)
{
    assert_false(is_held_after(0));
    definitions_create();
    assert_true(is_held_after(0));
    definitions_read("other");
    assert_false(is_held_after(0));
    definitions_read("t");
    assert_true(is_held_after(0));
    assert_true(is_held_after(7200));
    retention_set("1000");
    assert_false(is_held_after(0));
    assert_int_equal(warning_count, 0);
}

static void a_long_wait_is_reported_once(void **state)
{
    definitions_create();
    assert_true(is_held_after(0));
    assert_int_equal(warning_count, 0);
    assert_true(is_held_after(61));
    assert_int_equal(warning_count, 1);
    assert_true(is_held_after(7200));
    assert_int_equal(warning_count, 1);
    definitions_read("other");
    assert_false(is_held_after(0));
}

/* No check sees the end of a wait if the topic gets a limit of its own. */
static void each_wait_has_its_own_minute(void **state)
{
    definitions_create();
    assert_true(is_held_after(0));
    for (unsigned count = 0; count < 2; count++) {
        retention_set("-1");
        assert_false(is_held_after(7200));
        retention_set(NULL);
        assert_true(is_held_after(0));
        assert_int_equal(warning_count, count);
        assert_true(is_held_after(61));
        assert_int_equal(warning_count, count + 1);
    }
}

static void ask_without_metadata(struct core *core, void *is_held)
{
    struct broker_core *here = broker_core(core);
    struct broker_partition *partition =
        broker_partition_at(broker_topic_find(core, BROKER_SCOPE_LOCAL, SLICE_LITERAL("t")), 0);
    unsigned topics = here->cluster_topics;
    here->broker->cluster = (struct cluster *)here; /* neither pointer is followed */
    partition->leader = (struct broker_leader *)here;
    here->cluster_topics = CLUSTER_TOPICS_GONE;
    *(bool *)is_held = broker_owned_settings_hold_retention(core, partition);
    here->broker->cluster = NULL;
    partition->leader = NULL;
    here->cluster_topics = topics;
}

static void a_leader_without_metadata_waits(void **state)
{
    bool is_held;
    fixture_on(f, 0, ask_without_metadata, &is_held);
    assert_true(is_held);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_an_inherited_limit_waits, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_wait_is_reported_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_wait_has_its_own_minute, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_leader_without_metadata_waits, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
