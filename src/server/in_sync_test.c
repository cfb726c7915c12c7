// Tests that a changed configuration replaces the cluster-wide min.insync.replicas only once.
// SPDX-License-Identifier: Apache-2.0
#include "server/in_sync.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "cluster/metadata/image.h"

/* The linker puts these in place of the cluster's functions; the cluster is just an image. */
extern const struct cluster_ops __wrap_cluster_ops;
void __wrap_cluster_listen(struct cluster *cluster, struct cluster_listener *listener);
bool __wrap_cluster_verdict_is_unfenced(const struct cluster *cluster);
void __wrap_cluster_alter(struct cluster *cluster, struct cluster_alter *alter);

static const struct cluster_image *image_of(const struct cluster *cluster)
{
    return (const void *)cluster;
}

const struct cluster_ops __wrap_cluster_ops = {.metadata = image_of};

void __wrap_cluster_listen(struct cluster *cluster, struct cluster_listener *listener)
{
    list_init(&listener->node);
}

bool __wrap_cluster_verdict_is_unfenced(const struct cluster *cluster)
{
    return true;
}

void __wrap_cluster_alter(struct cluster *cluster, struct cluster_alter *alter)
{
    assert_true(slice_equal_text(alter->settings[0].value, "1"));
}

static void setting_store(struct cluster_image *image, struct slice name, struct slice value)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_CONFIG,
                                    .config = {.resource_type = CLUSTER_RESOURCE_BROKER,
                                               .resource_name = SLICE_LITERAL(""),
                                               .name = name,
                                               .value = value}};
    struct wire_writer w;
    wire_writer_init_growing(&w);
    cluster_record_encode(&record, &w);
    assert_int_equal(cluster_image_apply(image, wire_writer_output(&w), NULL), ERR_OK);
    wire_writer_deinit(&w);
}

static void value_store(struct cluster_image *image, const char *value)
{
    setting_store(image, SLICE_LITERAL("min.insync.replicas"), slice_text(value));
}

/* The file has changed from 2 to 1, and the node's request ends with this result. Returns whether
 * it and another node with that change send a request when the next metadata still has 2. */
static bool alters_again(enum err result)
{
    struct budget budget;
    budget_init(&budget, 1 << 20);
    struct cluster_image *image = cluster_image_new(&budget);
    struct server_settings settings = {.cluster.in_sync_min = 1};
    struct server_options options = {.settings = &settings};
    struct server_in_sync in_sync;
    server_in_sync_open(&in_sync, &options, (void *)image);
    settings.cluster.is_self_managed = true; /* only now, so that no file is read */
    in_sync.previous = 2;
    struct server_in_sync other = in_sync;

    value_store(image, "2");
    in_sync.listener.changed(&in_sync.listener);
    assert_true(in_sync.is_altering);
    in_sync.alter.err = result;
    in_sync.alter.done(&in_sync.alter);
    if (result == ERR_OK) {
        for (size_t i = 0; i < in_sync.alter.setting_count; i++)
            setting_store(image, in_sync.alter.settings[i].name, in_sync.alter.settings[i].value);
        value_store(image, "2");
    }
    in_sync.listener.changed(&in_sync.listener);
    other.listener.changed(&other.listener);
    assert_int_equal(other.is_altering, in_sync.is_altering);

    server_in_sync_close(&in_sync);
    cluster_image_free(image);
    return in_sync.is_altering;
}

static void an_administrators_return_to_the_old_value_stays(void **state)
{
    assert_false(alters_again(ERR_OK));
}

static void a_change_that_has_timed_out_is_repeated(void **state)
{
    assert_true(alters_again(ERR_TIMEOUT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_administrators_return_to_the_old_value_stays),
        cmocka_unit_test(a_change_that_has_timed_out_is_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
