// Compares the cluster-wide min.insync.replicas with the configuration whenever it changes.
// SPDX-License-Identifier: Apache-2.0
#include "server/in_sync.h"

#include <stdio.h>

#include "broker/cluster_settings.h"
#include "cluster/metadata/image.h"
#include "cluster/minimum.h"
#include "cluster/verdict.h"
#include "lib/conf/conf_file.h"
#include "lib/conf/conf_properties.h"
#include "server/setup/files.h"

#define NAME    CLUSTER_MINIMUM_NAME
#define COMMAND "leat config set broker default " NAME "="
#define ABSENT  0
#define INVALID (-1)

/* The controller's file still has the value of the previous start. Only a voter has that file. */
static int32_t previous_read(const struct server_options *options)
{
    struct conf_file file = {.os = options->os};
    struct conf_source source = conf_file_source(&file);
    struct conf_text text = {.name = ""};
    struct conf_properties properties;
    struct arena arena;
    struct text path;
    struct diag ignored;
    int32_t value = ABSENT;
    arena_init(&arena, 0);
    text_init(&path);
    text_add_format(&path, "%s/" SERVER_FILES_CONTROLLER "/" SERVER_FILES_PROPERTIES,
                    options->data_dir);
    conf_properties_init(&properties, &arena);
    if (path.failed ||
        source.read(source.arg, path.data, &arena, &text.bytes, &ignored) != ERR_OK ||
        conf_properties_parse(&properties, &text, &ignored) != ERR_OK ||
        !broker_cluster_settings_in_sync_min(conf_properties_get(&properties, NAME), &value))
        value = ABSENT;
    conf_properties_deinit(&properties);
    text_deinit(&path);
    arena_deinit(&arena);
    return value;
}

static int32_t stored_read(const struct cluster_image *image, const char *name)
{
    int32_t value = ABSENT;
    struct arena arena;
    arena_init(&arena, 0);
    for (const struct cluster_entry *each = cluster_image_default_first(image, false); each;
         each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        if (cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK &&
            slice_equal_text(record.config.name, name) &&
            !broker_cluster_settings_in_sync_min(record.config.value, &value))
            value = INVALID;
    }
    arena_deinit(&arena);
    return value;
}

static void altered(struct cluster_alter *alter)
{
    struct server_in_sync *in_sync = CONTAINER_OF(alter, struct server_in_sync, alter);
    struct logger *logger = in_sync->options->logger;
    in_sync->is_altering = false;
    /* An administrator may restore the old value before this node has seen the new one. */
    if (alter->err == ERR_OK)
        in_sync->previous = in_sync->reported = ABSENT;
    if (alter->err == ERR_OK)
        log_info(logger, "server", "set the cluster-wide " NAME " to %s, as in the configuration",
                 in_sync->value);
    else if (alter->err == ERR_TIMEOUT || alter->err == ERR_NO_MEMORY)
        in_sync->changes = 0; /* the next change of the metadata repeats the check */
    else if (alter->err != ERR_CANCELLED)
        log_error(logger, "server", "cannot set the cluster-wide " NAME ": %.*s; run " COMMAND "%s",
                  (int)alter->error_text.size, (const char *)alter->error_text.data,
                  in_sync->value);
}

static void stored_replace(struct server_in_sync *in_sync, int value)
{
    static const uint8_t loopback[16] = {[15] = 1};
    (void)snprintf(in_sync->value, sizeof(in_sync->value), "%d", value);
    in_sync->settings[0] =
        (struct cluster_alter_setting){SLICE_LITERAL(NAME), slice_text(in_sync->value)};
    in_sync->settings[1] = (struct cluster_alter_setting){SLICE_LITERAL(BROKER_IN_SYNC_APPLIED),
                                                          slice_text(in_sync->value)};
    in_sync->alter = (struct cluster_alter){.done = altered,
                                            .address = slice_make(loopback, sizeof(loopback)),
                                            .settings = in_sync->settings,
                                            .setting_count = COUNT_OF(in_sync->settings)};
    in_sync->is_altering = true;
    cluster_alter(in_sync->cluster, &in_sync->alter);
}

/* Before this node is unfenced, the image may show dead leaders. */
static bool may_change(const struct cluster *cluster)
{
    return cluster_verdict_is_unfenced(cluster) &&
           cluster_minimum_may_change(cluster_ops.metadata(cluster), SLICE_NULL, NULL);
}

/* A value that an administrator has set at run time is never replaced, unless it is invalid. */
static void stored_check(struct server_in_sync *in_sync, int32_t stored, int32_t applied)
{
    const struct server_settings *settings = in_sync->options->settings;
    struct logger *logger = in_sync->options->logger;
    bool is_founded = settings->cluster.is_self_managed, is_news = stored != in_sync->reported;
    int wanted = MAX(settings->cluster.in_sync_min, 1);
    in_sync->reported = stored;
    /* If another node has applied the change, only an administrator can have reverted it. */
    if (stored != in_sync->previous || applied == wanted)
        in_sync->previous = ABSENT;
    if (stored == INVALID && is_news)
        log_error(logger, "server",
                  "the cluster-wide " NAME " is invalid, so the controllers cannot elect leaders%s",
                  is_founded ? "" : ": run " COMMAND "NUMBER");
    if (!is_founded || stored == ABSENT || stored == wanted)
        return;
    if (stored == in_sync->previous && !may_change(in_sync->cluster)) {
        in_sync->changes = 0;
        if (is_news)
            log_info(logger, "server",
                     "will change the cluster-wide " NAME " when every partition has a leader");
    } else if (stored == INVALID || stored == in_sync->previous) {
        stored_replace(in_sync, wanted);
    } else if (is_news && server_diagnostics_origin_of(&settings->report, NAME)) {
        log_warn(logger, "server",
                 "the cluster-wide " NAME "=%d overrides the value in the configuration: to apply "
                 "that value, run " COMMAND "%d",
                 stored, wanted);
    }
}

static void metadata_changed(struct cluster_listener *listener)
{
    struct server_in_sync *in_sync = CONTAINER_OF(listener, struct server_in_sync, listener);
    const struct cluster_image *image = cluster_ops.metadata(in_sync->cluster);
    if (!image || in_sync->is_altering ||
        in_sync->changes == cluster_image_default_changes(image) + 1)
        return;
    in_sync->changes = cluster_image_default_changes(image) + 1;
    stored_check(in_sync, stored_read(image, NAME), stored_read(image, BROKER_IN_SYNC_APPLIED));
}

void server_in_sync_open(struct server_in_sync *in_sync, const struct server_options *options,
                         struct cluster *cluster)
{
    *in_sync = (struct server_in_sync){
        .options = options,
        .cluster = cluster,
        .listener.changed = metadata_changed,
        .previous = options->settings->cluster.is_self_managed ? previous_read(options) : ABSENT,
    };
    cluster_listen(cluster, &in_sync->listener);
}

void server_in_sync_close(struct server_in_sync *in_sync)
{
    if (in_sync->cluster)
        list_remove(&in_sync->listener.node);
}
