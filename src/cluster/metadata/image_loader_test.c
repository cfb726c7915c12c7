// Tests the image on the log and the snapshot of a real controller, and metadata transactions.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/metadata/image_loader.h"
#include "lib/record/build.h"

#include <cmocka.h>

#define SAMPLE_SIZE_MAX 65536
/* End offset and epoch of the recorded snapshot within the recorded log. */
#define SAMPLE_END   1624
#define SAMPLE_EPOCH 1

struct fixture {
    struct budget budget;
    struct cluster_image_loader loader;
    struct diag diag;
    struct arena arena;
    uint8_t bytes[SAMPLE_SIZE_MAX];
};

static struct slice sample_read(struct fixture *fixture, const char *path)
{
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    size_t size = fread(fixture->bytes, 1, sizeof(fixture->bytes), file);
    (void)fclose(file);
    return slice_make(fixture->bytes, size);
}

static void loader_all(struct fixture *fixture, struct cluster_image_loader *loader,
                       struct slice bytes)
{
    while (bytes.size > 0) {
        struct batch_header header;
        assert_int_equal(batch_header_read(bytes, &header), ERR_OK);
        if (cluster_image_loader_batch(loader, bytes, &fixture->diag) != ERR_OK)
            fail_msg("%s", fixture->diag.text);
        bytes = slice_make(bytes.data + header.size, bytes.size - header.size);
    }
}

static int setup(void **state)
{
    struct fixture *fixture = calloc(1, sizeof(*fixture));
    assert_non_null(fixture);
    budget_init(&fixture->budget, (size_t)1 << 30);
    arena_init(&fixture->arena, 0);
    assert_int_equal(cluster_image_loader_init(&fixture->loader, &fixture->budget, false), ERR_OK);
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    cluster_image_loader_deinit(&fixture->loader);
    arena_deinit(&fixture->arena);
    assert_int_equal(budget_used(&fixture->budget), 0);
    free(fixture);
    return 0;
}

/* --- data recorded from a real controller ----------------------------------------------------- */

static void assert_same(const struct cluster_image *a, const struct cluster_image *b)
{
#define CLUSTER_RECORD(number, name, message)                                                      \
    {                                                                                              \
        const struct cluster_entry *left = cluster_image_first(a, number);                         \
        const struct cluster_entry *right = cluster_image_first(b, number);                        \
        assert_int_equal(cluster_image_count(a, number), cluster_image_count(b, number));          \
        for (; left && right;                                                                      \
             left = cluster_image_next(left), right = cluster_image_next(right)) {                 \
            assert_true(slice_equal(left->key, right->key));                                       \
            assert_int_equal(left->value.size, right->value.size);                                 \
            assert_memory_equal(left->value.data, right->value.data, left->value.size);            \
        }                                                                                          \
        assert_true(!left && !right);                                                              \
    }
#include "cluster/metadata/records.def"
#undef CLUSTER_RECORD
}

static void test_log_and_snapshot_give_the_same_image(void **state)
{
    struct fixture *fixture = *state;
    struct cluster_image_loader snapshot;
    loader_all(fixture, &fixture->loader, sample_read(fixture, SAMPLES "/metadata.log"));
    assert_in_range(fixture->loader.offset_next, 1, SAMPLE_END);
    assert_int_equal(fixture->loader.epoch, SAMPLE_EPOCH);
    assert_int_equal(cluster_image_loader_init(&snapshot, &fixture->budget, true), ERR_OK);
    loader_all(fixture, &snapshot, sample_read(fixture, SAMPLES "/metadata.checkpoint"));
    assert_int_equal(cluster_image_loader_end(&snapshot, SAMPLE_END, SAMPLE_EPOCH, &fixture->diag),
                     ERR_OK);
    assert_int_equal(snapshot.offset_next, SAMPLE_END);
    assert_same(fixture->loader.image, snapshot.image);
    assert_int_equal(cluster_image_feature(snapshot.image, "kraft.version"), 1);
    cluster_image_loader_deinit(&snapshot);
}

/* --- cases that the sample lacks -------------------------------------------------------------- */

/* Loads a NULL-terminated array of records as one batch. */
static enum err loader_records(struct fixture *fixture, const struct cluster_record *const *records)
{
    struct build build;
    struct codec_output out;
    build_init(&build, SAMPLE_SIZE_MAX);
    codec_output_init(&out, SAMPLE_SIZE_MAX);
    for (; *records; records++) {
        struct wire_writer w;
        wire_writer_init_growing(&w);
        cluster_record_encode(*records, &w);
        assert_int_equal(build_add(&build, &(struct build_record){.value = wire_writer_output(&w)}),
                         ERR_OK);
        wire_writer_deinit(&w);
    }
    assert_int_equal(build_finish(&build, &out), ERR_OK);
    batch_stamp(out.data, fixture->loader.offset_next, 1);
    enum err err = cluster_image_loader_batch(&fixture->loader, slice_make(out.data, out.size),
                                              &fixture->diag);
    codec_output_deinit(&out);
    build_deinit(&build);
    return err;
}

#define LOADER(...)                                                                                \
    loader_records(fixture, (const struct cluster_record *const[]){__VA_ARGS__, NULL})

static const struct cluster_record begin = {.type = CLUSTER_RECORD_BEGIN_TRANSACTION};
static const struct cluster_record end = {.type = CLUSTER_RECORD_END_TRANSACTION};
static const struct cluster_record abandon = {.type = CLUSTER_RECORD_ABORT_TRANSACTION};
static const struct cluster_record topic_a = {
    .type = CLUSTER_RECORD_TOPIC,
    .topic = {.name = {(const uint8_t *)"a", 1}, .topic_id = {{1}}},
};
static const struct cluster_record topic_a_again = {
    .type = CLUSTER_RECORD_TOPIC,
    .topic = {.name = {(const uint8_t *)"a", 1}, .topic_id = {{2}}},
};
static const struct cluster_record remove_a = {
    .type = CLUSTER_RECORD_REMOVE_TOPIC,
    .remove_topic = {.topic_id = {{1}}},
};

static size_t topic_count(const struct fixture *fixture)
{
    return cluster_image_count(fixture->loader.image, CLUSTER_RECORD_TOPIC);
}

static void test_transactions_show_when_they_end(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(LOADER(&begin, &topic_a), ERR_OK);
    assert_int_equal(topic_count(fixture), 0);
    assert_int_equal(fixture->loader.offset_next, 2);
    assert_int_equal(LOADER(&abandon, &begin), ERR_OK);
    assert_int_equal(LOADER(&topic_a), ERR_OK);
    assert_int_equal(topic_count(fixture), 0);
    assert_int_equal(LOADER(&end), ERR_OK);
    assert_int_equal(topic_count(fixture), 1);
    assert_int_equal(LOADER(&end), ERR_CORRUPT);
    assert_string_equal(fixture->diag.text,
                        "at offset 6: a metadata transaction ends without having begun");
}

static void test_a_topic_is_made_again_in_one_batch(void **state)
{
    struct fixture *fixture = *state;
    const struct cluster_record partition = {
        .type = CLUSTER_RECORD_PARTITION,
        .partition = {.topic_id = {{1}}, .replicas = (int32_t[]){1}, .replicas_count = 1}};
    const struct cluster_record setting = {.type = CLUSTER_RECORD_CONFIG,
                                           .config = {.resource_type = 2,
                                                      .resource_name = topic_a.topic.name,
                                                      .name = SLICE_LITERAL("retention.ms"),
                                                      .value = SLICE_LITERAL("1")}};
    struct uuid id;
    cluster_image_watch(fixture->loader.image, 1, 1);
    assert_int_equal(LOADER(&topic_a, &partition, &setting), ERR_OK);
    assert_int_equal(cluster_image_here(fixture->loader.image), 1);
    assert_int_equal(LOADER(&topic_a_again), ERR_CORRUPT);
    assert_int_equal(LOADER(&remove_a, &topic_a_again), ERR_OK);
    assert_true(cluster_image_topic(fixture->loader.image, topic_a.topic.name, &id));
    assert_int_equal(id.bytes[0], 2);
    assert_int_equal(cluster_image_here(fixture->loader.image), 0);
    assert_int_equal(topic_count(fixture), 1);
    assert_int_equal(cluster_image_count(fixture->loader.image, CLUSTER_RECORD_PARTITION), 0);
    assert_int_equal(cluster_image_count(fixture->loader.image, CLUSTER_RECORD_CONFIG), 0);
}

static void test_changed_topics_are_told_until_they_are_many(void **state)
{
    struct fixture *fixture = *state;
    const struct cluster_image *image = fixture->loader.image;
    const struct cluster_record partition = {
        .type = CLUSTER_RECORD_PARTITION,
        .partition = {.topic_id = {{1}}, .replicas = (int32_t[]){1}, .replicas_count = 1}};
    struct uuid id = {{0}};
    cluster_image_watch(fixture->loader.image, 1, 1);
    uint64_t seen = cluster_image_topic_changes(image);
    assert_false(cluster_image_topic_changed(image, 0, &id)); /* a change from the previous image */
    assert_true(cluster_image_topic_changed(image, seen, &id));
    assert_int_equal(LOADER(&topic_a, &partition, &remove_a), ERR_OK);
    assert_int_equal(cluster_image_topic_changes(image), seen + 3);
    assert_true(cluster_image_topic_changed(image, seen + 2, &id));
    assert_int_equal(id.bytes[0], 1);
    assert_int_equal(LOADER(&topic_a), ERR_OK);
    for (unsigned i = 0; i < 1024; i++)
        assert_int_equal(LOADER(&partition), ERR_OK);
    assert_false(cluster_image_topic_changed(image, seen + 3, &id));
    assert_true(cluster_image_topic_changed(image, seen + 4, &id));
}

static void test_changes_of_unknown_things_are_refused(void **state)
{
    struct fixture *fixture = *state;
    const struct cluster_record fence = {.type = CLUSTER_RECORD_FENCE_BROKER,
                                         .fence_broker = {.id = 3, .epoch = 9}};
    const struct cluster_record broker = {
        .type = CLUSTER_RECORD_REGISTER_BROKER,
        .register_broker = {.broker_id = 3, .broker_epoch = 9, .fenced = false}};
    const struct cluster_record late = {.type = CLUSTER_RECORD_FENCE_BROKER,
                                        .fence_broker = {.id = 3, .epoch = 8}};
    struct kafka_register_broker_record found;
    assert_int_equal(LOADER(&remove_a), ERR_CORRUPT);
    assert_int_equal(LOADER(&fence), ERR_CORRUPT);
    assert_string_equal(fixture->diag.text,
                        "at offset 0: a record changes broker 3, which is not registered");
    assert_int_equal(LOADER(&broker, &fence), ERR_OK);
    assert_true(cluster_image_broker(fixture->loader.image, 3, &fixture->arena, &found));
    assert_true(found.fenced);
    assert_int_equal(LOADER(&late), ERR_CORRUPT);
}

static void test_a_snapshot_must_be_whole(void **state)
{
    struct fixture *fixture = *state;
    struct cluster_image_loader snapshot;
    struct batch_header header;
    struct slice bytes = sample_read(fixture, SAMPLES "/metadata.checkpoint");
    assert_int_equal(batch_header_read(bytes, &header), ERR_OK);
    assert_int_equal(cluster_image_loader_init(&snapshot, &fixture->budget, true), ERR_OK);
    loader_all(fixture, &snapshot, slice_make(bytes.data, header.size));
    assert_int_equal(cluster_image_loader_end(&snapshot, SAMPLE_END, SAMPLE_EPOCH, &fixture->diag),
                     ERR_CORRUPT);
    cluster_image_loader_deinit(&snapshot);
    fixture->bytes[header.size - 1] ^= 1;
    assert_int_equal(cluster_image_loader_batch(&fixture->loader, bytes, &fixture->diag),
                     ERR_CORRUPT);
}

static void test_a_full_budget_still_admits_records(void **state)
{
    struct fixture *fixture = *state;
    fixture->budget.spare_size = fixture->budget.size_max / 8;
    size_t size = fixture->budget.size_max - fixture->budget.spare_size / 2;
    budget_charge_always(&fixture->budget, size);
    enum err err = LOADER(&begin, &topic_a, &end);
    budget_release(&fixture->budget, size);
    assert_true(err == ERR_OK && topic_count(fixture) == 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_log_and_snapshot_give_the_same_image),
        TEST(test_transactions_show_when_they_end),
        TEST(test_a_topic_is_made_again_in_one_batch),
        TEST(test_changed_topics_are_told_until_they_are_many),
        TEST(test_changes_of_unknown_things_are_refused),
        TEST(test_a_snapshot_must_be_whole),
        TEST(test_a_full_budget_still_admits_records),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
