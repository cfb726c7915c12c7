// Tests that a change of the metadata marks the partitions that it concerns, and no others.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include "cluster/replication/dirty.h"

#include <cmocka.h>

#define NODE      7
#define IDLE_SIZE 5000

static const struct uuid idle = {{1}}, busy = {{2}};

struct world {
    struct budget budget;
    struct cluster_image *image;
    struct cluster_dirty dirty;
    uint64_t seen;
};

static void apply(struct world *world, const struct cluster_record *record)
{
    struct wire_writer w;
    wire_writer_init_growing(&w);
    cluster_record_encode(record, &w);
    assert_int_equal(cluster_image_apply(world->image, wire_writer_output(&w), NULL), ERR_OK);
    wire_writer_deinit(&w);
}

static void partition_put(struct world *world, struct uuid topic, int32_t index, int32_t replica)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_PARTITION};
    kafka_partition_record_init(&record.partition);
    record.partition.topic_id = topic;
    record.partition.partition_id = index;
    record.partition.replicas = &replica;
    record.partition.replicas_count = 1;
    apply(world, &record);
}

static void topic_put(struct world *world, const char *name, struct uuid id, int32_t count)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_TOPIC};
    record.topic = (struct kafka_topic_record){.name = slice_text(name), .topic_id = id};
    apply(world, &record);
    for (int32_t i = 0; i < count; i++)
        partition_put(world, id, i, NODE);
}

static void setting_put(struct world *world, enum cluster_resource type, const char *resource)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_CONFIG};
    record.config = (struct kafka_config_record){.resource_type = (int8_t)type,
                                                 .resource_name = slice_text(resource),
                                                 .name = SLICE_LITERAL("name"),
                                                 .value = SLICE_LITERAL("1")};
    apply(world, &record);
}

/* Returns a mask of the busy topic's partitions changed since the last call, or -1 for all. */
static int changed(struct world *world)
{
    int bits = 0;
    cluster_dirty_deinit(&world->dirty);
    cluster_dirty_add_changes(&world->dirty, world->image, world->seen);
    world->seen = cluster_image_here_changes(world->image);
    if (world->dirty.is_all)
        return -1;
    for (size_t i = 0; i < world->dirty.count; i++) {
        assert_true(uuid_equal(&world->dirty.keys[i].topic, &busy));
        bits |= 1 << world->dirty.keys[i].partition;
    }
    return bits;
}

static int setup(void **state)
{
    struct world *world = calloc(1, sizeof(*world));
    assert_non_null(world);
    budget_init(&world->budget, 64 << 20);
    world->image = cluster_image_new(&world->budget);
    cluster_image_watch(world->image, NODE, 1);
    topic_put(world, "idle", idle, IDLE_SIZE);
    assert_int_equal(changed(world), -1); /* the first image */
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;
    cluster_dirty_deinit(&world->dirty);
    cluster_image_free(world->image);
    free(world);
    return 0;
}

static void test_changes_of_one_topic(void **state)
{
    struct world *world = *state;
    struct cluster_record removal = {.type = CLUSTER_RECORD_REMOVE_TOPIC};
    removal.remove_topic.topic_id = busy;
    assert_int_equal(changed(world), 0);
    topic_put(world, "busy", busy, 3);
    assert_int_equal(changed(world), 7);
    partition_put(world, busy, 1, NODE + 1); /* reassigned to another node */
    assert_int_equal(changed(world), 2);
    partition_put(world, busy, 1, NODE + 2);
    assert_int_equal(changed(world), 0);
    setting_put(world, CLUSTER_RESOURCE_TOPIC, "busy");
    assert_int_equal(changed(world), 5);
    apply(world, &removal);
    assert_int_equal(changed(world), 5);
}

static void test_changes_of_all_or_of_none(void **state)
{
    struct world *world = *state;
    setting_put(world, CLUSTER_RESOURCE_GROUP, "idle");
    setting_put(world, CLUSTER_RESOURCE_BROKER, "8");
    assert_int_equal(changed(world), 0);
    setting_put(world, CLUSTER_RESOURCE_BROKER, "7");
    assert_int_equal(changed(world), -1);
    setting_put(world, CLUSTER_RESOURCE_BROKER, "");
    assert_int_equal(changed(world), -1);
    topic_put(world, "busy", busy, IDLE_SIZE); /* overflows the image's change history */
    assert_int_equal(changed(world), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_changes_of_one_topic, setup, teardown),
        cmocka_unit_test_setup_teardown(test_changes_of_all_or_of_none, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
