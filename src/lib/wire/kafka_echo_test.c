// Tests that a response begins with the names and indexes of its request.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "lib/wire/kafka_describe_groups.h"
#include "lib/wire/kafka_list_offsets.h"
#include "lib/wire/kafka_write_txn_markers.h"

static void test_topics_and_partitions(void **state)
{
    struct kafka_list_offsets_request_partition partitions[] = {{.partition_index = 7},
                                                                {.partition_index = 3}};
    struct kafka_list_offsets_request_topic topics[] = {
        {.name = SLICE_LITERAL("a"), .partitions = partitions, .partitions_count = 2},
        {.name = SLICE_LITERAL("b"), .partitions = partitions, .partitions_count = 1},
        {.name = SLICE_LITERAL("c")}};
    struct kafka_list_offsets_request request = {.topics = topics, .topics_count = 3};
    struct kafka_list_offsets_response response;
    struct arena arena;
    size_t count;
    arena_init(&arena, 0);
    assert_true(kafka_list_offsets_response_codec.echo(&request, &response, &arena, &count));
    assert_int_equal(count, 3);
    assert_int_equal(response.topics_count, 3);
    assert_true(slice_equal_text(response.topics[1].name, "b"));
    assert_int_equal(response.topics[0].partitions_count, 2);
    assert_int_equal(response.topics[0].partitions[1].partition_index, 3);
    assert_int_equal(response.topics[0].partitions[1].offset, -1); /* the schema's default */
    assert_int_equal(response.topics[2].partitions_count, 0);
    assert_non_null(response.topics[2].partitions); /* empty, not null */
    arena_deinit(&arena);
}

/* The request has plain numbers where the response has structs. */
static void test_markers(void **state)
{
    int32_t indexes[] = {4, 9};
    struct kafka_write_txn_markers_request_topic topic = {
        .name = SLICE_LITERAL("a"), .partition_indexes = indexes, .partition_indexes_count = 2};
    struct kafka_write_txn_markers_request_marker markers[] = {
        {.producer_id = 11, .topics = &topic, .topics_count = 1},
        {.producer_id = 12, .topics = &topic, .topics_count = 1}};
    struct kafka_write_txn_markers_request request = {.markers = markers, .markers_count = 2};
    struct kafka_write_txn_markers_response response;
    struct arena arena;
    size_t count;
    arena_init(&arena, 0);
    assert_true(kafka_write_txn_markers_response_codec.echo(&request, &response, &arena, &count));
    assert_int_equal(count, 4);
    assert_int_equal(response.markers[1].producer_id, 12);
    assert_int_equal(response.markers[1].topics[0].partitions[1].partition_index, 9);
    arena_deinit(&arena);
}

static void test_names(void **state)
{
    struct slice groups[] = {SLICE_LITERAL("one"), SLICE_LITERAL("two")};
    struct kafka_describe_groups_request request = {.groups = groups, .groups_count = 2};
    struct kafka_describe_groups_response response;
    struct arena arena;
    size_t count;
    arena_init(&arena, 0);
    assert_true(kafka_describe_groups_response_codec.echo(&request, &response, &arena, &count));
    assert_int_equal(count, 2);
    assert_true(slice_equal_text(response.groups[1].group_id, "two"));
    assert_int_equal(response.groups[1].authorized_operations, INT32_MIN);
    arena_deinit(&arena);
}

static void test_no_memory(void **state)
{
    struct kafka_list_offsets_request_topic topics[1000] = {{.name = SLICE_LITERAL("a")}};
    struct kafka_list_offsets_request request = {.topics = topics, .topics_count = 1000};
    struct kafka_list_offsets_response response;
    struct arena arena;
    size_t count;
    arena_init(&arena, 1000);
    assert_false(kafka_list_offsets_response_codec.echo(&request, &response, &arena, &count));
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_topics_and_partitions),
        cmocka_unit_test(test_markers),
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_no_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
