// Tests the choice of nodes for a stream, with a directory that the test fills itself.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/meta/placement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "lib/bus/peers.h"

#define NODE_COUNT 4 /* with the ids from 1 on */
#define STREAM_MAX 8

struct stream {
    struct jetstream_stream_config config;
    struct jetstream_entry entry;
    struct jetstream_row row;
    uint8_t name;
};

struct world {
    struct bus_peers peers;
    struct bus bus;
    struct jetstream js;
    struct jetstream_nodes_item items[NODE_COUNT];
    struct jetstream_nodes nodes;
    struct jetstream_directory directory;
    struct stream streams[STREAM_MAX];
    size_t stream_count;
    char result[NODE_COUNT + 1];
    struct jetstream_api_error error;
};

static int compare_rows(const struct tree_node *a, const struct tree_node *b)
{
    return slice_compare(
        CONTAINER_OF(a, const struct jetstream_directory_stream, node)->entry->name,
        CONTAINER_OF(b, const struct jetstream_directory_stream, node)->entry->name);
}

static int world_open(void **state)
{
    struct world *world = calloc(1, sizeof(*world));
    assert_non_null(world);
    for (int32_t i = 0; i < NODE_COUNT; i++)
        world->items[i] = (struct jetstream_nodes_item){
            .node = {.id = i + 1, .memory_size_max = -1, .storage_size_max = -1},
            .is_online = true};
    world->peers.cluster_name = SLICE_LITERAL("east");
    world->bus.peers = &world->peers;
    world->js.bus = &world->bus;
    world->nodes.items = world->items;
    world->nodes.count = NODE_COUNT;
    world->directory.js = &world->js;
    world->directory.nodes = &world->nodes;
    tree_init(&world->directory.rows, compare_rows);
    *state = world;
    return 0;
}

static int world_close(void **state)
{
    free(*state);
    return 0;
}

/* Returns the ids of the chosen nodes as digits, or the description of the error. */
static const char *fill(struct world *world, struct jetstream_placement *placement)
{
    if (!jetstream_placement_fill(&world->directory, placement, &world->error))
        return jetstream_api_error_description(&world->error);
    memset(world->result, 0, sizeof(world->result));
    for (size_t i = 0; i < placement->nodes.count; i++)
        world->result[i] = (char)('0' + placement->nodes.ids[i]);
    return world->result;
}

/* Places a new stream like fill(), and on success adds it to the directory. */
static const char *create(struct world *world, const struct jetstream_stream_config *config)
{
    struct jetstream_placement placement = {.config = config};
    const char *result = fill(world, &placement);
    if (result != world->result)
        return result;
    assert_true(world->stream_count < STREAM_MAX);
    struct stream *stream = &world->streams[world->stream_count++];
    stream->name = (uint8_t)('A' + world->stream_count);
    stream->config = *config;
    stream->entry = (struct jetstream_entry){.account = SLICE_LITERAL("$G"),
                                             .name = slice_make(&stream->name, 1),
                                             .config = &stream->config,
                                             .desired = placement.nodes};
    stream->row.stream.entry = &stream->entry;
    assert_null(tree_insert(&world->directory.rows, &stream->row.stream.node));
    return result;
}

#define CREATE(...) create(world, &(struct jetstream_stream_config){__VA_ARGS__})
#define NO_PEERS    "no suitable peers for placement"

static void replicas_and_leaders_are_spread_evenly(void **state)
{
    struct world *world = *state;
    unsigned replicas[NODE_COUNT] = {0}, leaders[NODE_COUNT] = {0};
    for (size_t i = 0; i < STREAM_MAX; i++) {
        const char *ids = CREATE(.replicas = 3);
        assert_int_equal(strlen(ids), 3);
        assert_true(ids[0] != ids[1] && ids[0] != ids[2] && ids[1] != ids[2]);
        leaders[ids[0] - '1']++;
        for (; *ids; ids++)
            replicas[*ids - '1']++;
    }
    for (size_t i = 0; i < NODE_COUNT; i++) {
        assert_int_equal(replicas[i], 3 * STREAM_MAX / NODE_COUNT);
        assert_int_equal(leaders[i], STREAM_MAX / NODE_COUNT);
    }
}

static void a_temporary_leader_does_not_count(void **state)
{
    struct world *world = *state;
    struct jetstream_members *members =
        malloc(sizeof(*members) + 2 * sizeof(struct jetstream_member));
    assert_non_null(members);
    *members = (struct jetstream_members){.leader = 2, .count = 2};
    for (int32_t i = 0; i < 2; i++)
        members->items[i] = (struct jetstream_member){.id = i + 1, .is_in_sync = true};
    world->nodes.count = 2;
    assert_string_equal(CREATE(.replicas = 2), "12");
    world->streams[0].entry.desired.count = 0;
    world->streams[0].row.members = members;
    assert_string_equal(CREATE(.replicas = 2), "21");
    free(members);
}

static void only_a_minority_of_a_new_stream_may_be_offline(void **state)
{
    struct world *world = *state;
    world->items[0].is_online = world->items[1].is_online = false;
    assert_string_equal(CREATE(.replicas = 3), "341");
    struct jetstream_placement replacement = {.config = &world->streams[0].config,
                                              .row = &world->streams[0].row,
                                              .nodes = {{3, 4}, 2},
                                              .excluded = &world->items[0].node};
    assert_string_equal(fill(world, &replacement), NO_PEERS ", peer offline");
    world->items[1].is_online = true;
    assert_string_equal(fill(world, &replacement), "342");
    world->items[1].is_online = world->items[2].is_online = false;
    assert_string_equal(CREATE(.replicas = 3), NO_PEERS ", peer offline");
}

static void tags_and_the_cluster_restrict_the_nodes(void **state)
{
    struct world *world = *state;
    struct slice zones[] = {SLICE_LITERAL("az:a"), SLICE_LITERAL("az:b")};
    struct slice not_a = SLICE_LITERAL("!az:a");
    for (size_t i = 0; i < NODE_COUNT; i++) {
        world->items[i].node.tags = &zones[i / 2];
        world->items[i].node.tag_count = 1;
    }
    world->js.options.unique_tag = SLICE_LITERAL("az:");
    assert_string_equal(CREATE(.replicas = 2), "13");
    assert_string_equal(CREATE(.replicas = 3), NO_PEERS ", server tag not unique");
    assert_string_equal(CREATE(.replicas = 2, .placement_tags = zones, .placement_tag_count = 1),
                        "21");
    world->js.options.unique_tag = SLICE_NULL;
    assert_string_equal(CREATE(.replicas = 3, .placement_tags = zones, .placement_tag_count = 1),
                        NO_PEERS ", tags not matched ['az:a']");
    assert_string_equal(CREATE(.replicas = 3, .placement_tags = &not_a, .placement_tag_count = 1),
                        NO_PEERS ", tags excluded ['az:a']");
    assert_string_equal(CREATE(.replicas = 1, .placement_cluster = SLICE_LITERAL("west")),
                        NO_PEERS);
    assert_string_equal(CREATE(.replicas = 1, .placement_cluster = SLICE_LITERAL("east")), "4");
}

static void reserved_and_used_bytes_take_room(void **state)
{
    struct world *world = *state;
    for (size_t i = 0; i < NODE_COUNT; i++)
        world->items[i].node.storage_size_max = 100;
    assert_string_equal(CREATE(.replicas = 3, .max_bytes = 60), "123");
    assert_string_equal(CREATE(.replicas = 2, .max_bytes = 41), NO_PEERS ", insufficient storage");
    assert_string_equal(CREATE(.replicas = 2, .max_bytes = 40), "42");
    struct jetstream_stream_config larger = {.replicas = 3, .max_bytes = 61};
    struct jetstream_placement growth = {
        .config = &larger, .row = &world->streams[0].row, .nodes = world->streams[0].entry.desired};
    assert_false(jetstream_placement_may_grow(&world->directory, &growth, &world->error));
    assert_int_equal(world->error.error, JETSTREAM_ERROR_STORAGE_RESOURCES_EXCEEDED);
    world->streams[0].row.size = world->streams[1].row.size = 95;
    assert_string_equal(CREATE(.replicas = 1, .max_bytes = 6), NO_PEERS ", insufficient storage");
    assert_string_equal(CREATE(.replicas = 1, .max_bytes = 6, .storage = JETSTREAM_STORAGE_MEMORY),
                        "3");
}

static void leaving_and_full_nodes_get_no_replica(void **state)
{
    struct world *world = *state;
    world->items[0].node.wanted = BROKER_REGISTRY_EVACUATING;
    assert_string_equal(CREATE(.replicas = 3), "234");
    world->items[0].node.wanted = BROKER_REGISTRY_REMOVED;
    world->js.options.limits.replicated_max = 1;
    assert_string_equal(CREATE(.replicas = 2), NO_PEERS ", max_ha_assets reached");
    assert_string_equal(CREATE(.replicas = 1), "3");
}

static void a_node_with_full_memory_comes_last(void **state)
{
    struct world *world = *state;
    world->items[0].node.is_memory_full = true;
    for (int i = 0; i < 3; i++)
        assert_null(strchr(CREATE(.replicas = 3), '1'));
    assert_non_null(strchr(CREATE(.replicas = (int)COUNT_OF(world->items)), '1'));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_open, world_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(replicas_and_leaders_are_spread_evenly),
        TEST(a_temporary_leader_does_not_count),
        TEST(only_a_minority_of_a_new_stream_may_be_offline),
        TEST(tags_and_the_cluster_restrict_the_nodes),
        TEST(reserved_and_used_bytes_take_room),
        TEST(a_node_with_full_memory_comes_last),
        TEST(leaving_and_full_nodes_get_no_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
