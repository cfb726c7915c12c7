// Each core's view of the cluster's topics; core 0 rebuilds a topic when its metadata changes.
// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster.h"

#include <stdlib.h>

#include "broker/binding.h"
#include "broker/features.h"
#include "broker/leader_state.h"
#include "broker/owner.h"
#include "broker/query_names.h"
#include "broker/stream_config.h"
#include "broker/tier.h"
#include "cluster/cluster.h"
#include "cluster/query_nodes.h"
#include "lib/base/crc32c.h"

const struct broker_replica broker_cluster_self = {.id = -1, .epoch = -1};

/* --- lookups ---------------------------------------------------------------------------------- */

void broker_cluster_join(struct broker *broker, struct cluster *cluster,
                         const struct cluster_ops *work)
{
    broker->cluster = cluster;
    broker->cluster_ops = work;
    map_init(&broker->senders, core_random(reactor_core(broker->reactor, 0)));
}

bool broker_cluster_is_on(const struct core *core)
{
    return broker_core(core)->broker->cluster != NULL;
}

static bool has_topics(const struct core *core)
{
    return broker_core(core)->cluster_topics == CLUSTER_TOPICS_KNOWN;
}

bool broker_cluster_is_known(const struct core *core)
{
    return !broker_cluster_is_on(core) || has_topics(core);
}

bool broker_cluster_has_left(const struct core *core)
{
    return broker_core(core)->cluster_topics == CLUSTER_TOPICS_GONE;
}

const char *broker_cluster_account_error(const struct core *core)
{
    if (atomic_load_explicit(&broker_of(core)->has_other_brokers, memory_order_relaxed))
        return "the cluster has a broker that does not know accounts";
    return broker_cluster_is_known(core) && broker_table_has_shared(core)
               ? NULL
               : "the users and ACLs of accounts are not loaded yet";
}

bool broker_cluster_is_new(const struct core *core)
{
    return broker_core(core)->broker->cluster_changes.is_beginning;
}

void broker_cluster_listen(struct core *core, struct broker_topic_listener *listener)
{
    list_push_back(&broker_core(core)->cluster.listeners, &listener->node);
}

void broker_cluster_group_settings(const struct core *core, struct slice group_id,
                                   void (*found)(void *arg, struct slice name, struct slice value),
                                   void *arg)
{
    const struct broker *broker = broker_core(core)->broker;
    bool is_here = broker->cluster && core_id(core) == 0;
    const struct cluster_image *image =
        is_here ? broker->cluster_ops->metadata(broker->cluster) : NULL;
    const struct cluster_entry *each =
        image ? cluster_image_setting_first(image, CLUSTER_RESOURCE_GROUP, group_id) : NULL;
    struct arena arena;
    arena_init(&arena, 0);
    for (; each; each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        if (cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK)
            found(arg, record.config.name, record.config.value);
    }
    arena_deinit(&arena);
}

/* --- one topic -------------------------------------------------------------------------------- */

static uint32_t partitions_count(const struct cluster_image *image, const struct uuid *id)
{
    const struct cluster_entry *entry = cluster_image_partition_first(image, id);
    uint32_t count = 0;
    for (; entry; entry = cluster_image_partition_next(entry))
        count++;
    return count;
}

static bool has_replica(const struct cluster_image *image, const struct uuid *id)
{
    const struct cluster_entry *entry = cluster_image_partition_first(image, id);
    while (entry && list_empty(&entry->here))
        entry = cluster_image_partition_next(entry);
    return entry != NULL;
}

/* Builds the topic's settings. Warns once about ignored settings if the topic has a replica here.
 * Returns NULL if out of memory. */
static struct topic_settings *settings_get(struct core *core, const struct cluster_image *image,
                                           const struct uuid *id, struct slice name)
{
    struct broker_core *here = broker_core(core);
    const struct broker_topic *old = broker_topic_view_find_id(&here->cluster, id);
    struct text ignored;
    text_init(&ignored);
    struct topic_settings *settings =
        broker_cluster_settings_of(&here->broker->cluster_defaults, image, name, &ignored);
    if (settings && settings->config.remote_storage_enable && !settings->has_tier)
        text_add_format(&ignored, "%sremote.storage.enable", ignored.size > 0 ? ", " : "");
    if (settings && ignored.size > 0 && has_replica(image, id)) {
        settings->ignored_crc = crc32c(0, ignored.data, ignored.size);
        if (!old || broker_topic_version_of(old)->settings->ignored_crc != settings->ignored_crc)
            log_warn(core_logger(core), "broker",
                     "these settings of topic %.*s have no effect on this node: %s%s",
                     (int)name.size, (const char *)name.data, ignored.data,
                     strstr(ignored.data, "remote.storage.enable")
                         ? ". It has no tiered storage without a bucket, or in a cluster that Leat "
                           "has not founded, and keeps all retained records on its disk"
                         : "");
    }
    text_deinit(&ignored);
    return settings;
}

/* Returns a copy of the settings with these subjects, or NULL if out of memory. Versions with the
 * same subjects share their binding, so listeners can detect an unchanged binding. */
static struct topic_settings *settings_bind(struct core *core, const struct uuid *id,
                                            struct topic_settings *take_settings,
                                            struct slice subjects)
{
    const struct broker_topic *old = broker_topic_view_find_id(&broker_core(core)->cluster, id);
    struct broker_setting_change change = {.value = subjects};
    struct topic_settings *settings =
        broker_topic_config_copy(take_settings, broker_of(core)->cluster_defaults.version);
    broker_topic_config_unref(take_settings);
    if (!settings)
        return NULL;
    settings->log.async = false;
    if (old && old->binding && slice_equal_text(subjects, old->binding->text)) {
        settings->binding = broker_binding_ref(broker_topic_version_of(old)->settings->binding);
    } else if (broker_binding_change(&settings->binding, &change, NULL) == ERR_NO_MEMORY) {
        broker_topic_config_unref(settings);
        return NULL;
    }
    return settings;
}

/* Adds the settings of a stream, if the topic is one. Returns NULL if out of memory. */
static struct topic_settings *stream_add(struct core *core, const struct uuid *id,
                                         struct topic_settings *take_settings)
{
    struct broker_cluster_streams *streams = broker_of(core)->cluster_changes.streams;
    struct broker_stream_config_found found = {0};
    if (!take_settings || !streams || !streams->find(streams, id, &found))
        return take_settings;
    struct topic_settings *settings =
        settings_bind(core, id, take_settings, slice_or_empty(text_slice(&found.subjects)));
    struct broker_stream_config *stream_config =
        settings && !found.config.failed && !found.subjects.failed
            ? broker_stream_config_new(text_slice(&found.config))
            : NULL;
    text_deinit(&found.config);
    text_deinit(&found.subjects);
    if (!stream_config) {
        broker_topic_config_unref(settings);
        return NULL;
    }
    stream_config->phase = found.phase;
    broker_stream_config_unref(settings->stream_config);
    settings->stream_config = stream_config;
    settings->log.remote = false;
    /* The log keeps the controller's values, because the stream removes its messages itself. */
    settings->config.retention_ms = found.retention_ms;
    settings->config.retention_bytes = found.retention_bytes;
    return settings;
}

/* Adds the subjects of a topic that is not a stream. Returns NULL if out of memory. */
static struct topic_settings *subjects_add(struct core *core, const struct uuid *id,
                                           struct topic_settings *take_settings)
{
    const struct owner *owner = broker_owner_of(core);
    struct slice subjects =
        owner->cluster_subjects ? owner->cluster_subjects(core, id) : SLICE_NULL;
    if (!take_settings || take_settings->stream_config || !subjects.data)
        return take_settings;
    return settings_bind(core, id, take_settings, subjects);
}

/* Returns NULL if out of memory. */
static const struct broker_topic *topic_build(struct core *core, const struct cluster_image *image,
                                              const struct uuid *id, struct slice name)
{
    struct broker *broker = broker_core(core)->broker;
    struct topic_settings *settings =
        subjects_add(core, id, stream_add(core, id, settings_get(core, image, id, name)));
    struct topic_version_options options = {
        .broker = broker,
        .id = *id,
        .name = name,
        .internal = cluster_image_topic_is_internal(name) ||
                    slice_equal_text(name, BROKER_QUERY_NAMES_AUDIT),
        .settings = settings,
        .partition_count = partitions_count(image, id),
    };
    struct topic_version *version = settings ? broker_topic_version_new(&options) : NULL;
    broker_topic_config_unref(settings);
    if (!version)
        return NULL;
    broker_led_fill(broker, &version->topic);
    return &version->topic;
}

/* --- broadcasting to all cores ---------------------------------------------------------------- */

static void topic_spread(struct core *core, void *arg)
{
}

/* Adds or replaces take_topic on all cores, or removes it. Returns false if out of memory. */
static bool topic_publish(struct core *core, const struct broker_topic *take_topic, bool remove,
                          bool is_new)
{
    struct spread *spread =
        take_topic ? broker_owner_spread_new(core, is_new ? take_topic->name : SLICE_NULL) : NULL;
    if (!spread) {
        broker_topic_unref(take_topic);
        return false;
    }
    spread->topic = take_topic;
    spread->is_of_cluster = true;
    spread->remove = remove;
    spread->done = topic_spread;
    broker_owner_spread(core, spread);
    if (remove) { /* the spread holds the topic until a later turn */
        broker_cluster_append_forget(core, take_topic);
        broker_topic_name_deleted(core, take_topic->name);
    }
    return true;
}

/* image is NULL if this node has left the cluster. */
static bool topic_update(struct core *core, const struct cluster_image *image,
                         const struct uuid *id)
{
    struct topic_view *view = &broker_core(core)->cluster;
    const struct broker_topic *old = broker_topic_view_find_id(view, id);
    struct slice name;
    if (!image || !cluster_image_topic_name(image, id, &name))
        return !old || topic_publish(core, broker_topic_ref(old), true, false);
    const struct broker_topic *other = broker_topic_view_find(view, name);
    if (other && other != old && !topic_publish(core, broker_topic_ref(other), true, false))
        return false;
    return topic_publish(core, topic_build(core, image, id, name), false, !old);
}

void broker_cluster_streams_set(struct core *core, struct broker_cluster_streams *streams)
{
    broker_core(core)->broker->cluster_changes.streams = streams;
}

void broker_cluster_stream_changed(struct core *core, const struct uuid *topic_id)
{
    struct broker *broker = broker_core(core)->broker;
    const struct cluster_image *image = broker->cluster_ops->metadata(broker->cluster);
    if (!image || !broker_topic_view_find_id(&broker_core(core)->cluster, topic_id) ||
        topic_update(core, image, topic_id))
        return;
    broker->cluster_changes.has_missed = true;
    broker_cluster_settings_changed(broker);
}

static void retain_serve(struct core *core, struct broker_call *call)
{
    struct broker_cluster_streams *streams = broker_of(core)->cluster_changes.streams;
    const struct settings_version *defaults = broker_of(core)->cluster_defaults.version;
    struct broker_stream_config_retain *retain =
        CONTAINER_OF(call, struct broker_stream_config_retain, call);
    if (!streams || !defaults) {
        broker_call_finish(core, call, ERR_NOT_FOUND);
        return;
    }
    if (retain->retention_ms == BROKER_STREAM_CONFIG_DEFAULT)
        retain->retention_ms = defaults->values.log_retention_ms;
    if (retain->retention_bytes == BROKER_STREAM_CONFIG_DEFAULT)
        retain->retention_bytes = defaults->values.log_retention_bytes;
    streams->retain(streams, retain);
}

void broker_cluster_stream_retain(struct core *core, struct broker_stream_config_retain *retain)
{
    broker_call_to_owner(core, &retain->call, retain_serve);
}

/* --- changed topics --------------------------------------------------------------------------- */

/* A topic in which this node has gained or lost leadership of a partition. */
struct led_change {
    struct list node;
    struct uuid topic_id;
};

void broker_cluster_leader_changed(struct broker *broker, const struct uuid *topic_id)
{
    struct cluster_changes *changes = &broker->cluster_changes;
    struct list *last = changes->led.prev;
    if (last != &changes->led &&
        uuid_equal(&LIST_ENTRY(last, struct led_change, node)->topic_id, topic_id))
        return;
    struct led_change *change = malloc(sizeof(*change));
    changes->has_missed |= !change;
    if (!change)
        return;
    change->topic_id = *topic_id;
    list_push_back(&changes->led, &change->node);
}

static bool led_update(struct core *core, const struct cluster_image *image)
{
    struct cluster_changes *changes = &broker_core(core)->broker->cluster_changes;
    bool is_fine = true;
    struct list *node;
    while (is_fine && (node = list_first(&changes->led))) {
        struct led_change *change = LIST_ENTRY(node, struct led_change, node);
        is_fine = topic_update(core, image, &change->topic_id);
        if (is_fine) {
            list_remove(node);
            free(change);
        }
    }
    return is_fine;
}

static bool all_update(struct core *core, const struct cluster_image *image)
{
    struct topic_view *view = &broker_core(core)->cluster;
    const struct broker_topic *topic = broker_topic_view_after(view, SLICE_NULL);
    struct slice name = SLICE_NULL;
    struct uuid id;
    bool is_fine = true;
    while (topic && is_fine) {
        const struct broker_topic *next = broker_topic_view_after(view, topic->name);
        if (!image || !cluster_image_topic_name(image, &topic->id, &name))
            is_fine = topic_update(core, image, &topic->id);
        topic = next;
    }
    name = SLICE_NULL;
    while (is_fine && image && cluster_image_topic_after(image, name, &name, &id))
        is_fine = topic_update(core, image, &id);
    return is_fine;
}

/* Whether the next change is to the same topic. A new topic has one change per partition, and only
 * the last needs processing. */
static bool is_superseded(const struct cluster_image *image, uint64_t change, uint64_t last)
{
    struct uuid id, next;
    return change + 1 < last && cluster_image_topic_changed(image, change, &id) &&
           cluster_image_topic_changed(image, change + 1, &next) && uuid_equal(&id, &next);
}

static bool changed_update(struct core *core, const struct cluster_image *image)
{
    struct cluster_changes *changes = &broker_core(core)->broker->cluster_changes;
    uint64_t defaults = broker_core(core)->broker->cluster_defaults.serial;
    uint64_t last = image ? cluster_image_topic_changes(image) : 0;
    struct uuid id;
    bool is_fine = true;
    if (!image || changes->has_missed || changes->defaults != defaults ||
        !cluster_image_topic_changed(image, changes->seen, &id)) {
        is_fine = all_update(core, image);
    } else {
        for (uint64_t i = changes->seen; i < last && is_fine; i++)
            is_fine =
                is_superseded(image, i, last) ||
                (cluster_image_topic_changed(image, i, &id) && topic_update(core, image, &id));
    }
    if (!is_fine)
        return false;
    changes->seen = last;
    changes->defaults = defaults;
    changes->has_missed = false;
    return true;
}

/* Runs on each core after the topics have appeared there, and before they vanish. */
static void known_apply(struct core *core, void *arg)
{
    broker_core(core)->cluster_topics = arg ? CLUSTER_TOPICS_KNOWN : CLUSTER_TOPICS_GONE;
}

static bool known_publish(struct core *core, bool is_known)
{
    struct spread *spread =
        has_topics(core) != is_known ? broker_owner_spread_new(core, SLICE_NULL) : NULL;
    if (!spread)
        return has_topics(core) == is_known;
    spread->apply = known_apply;
    spread->done = topic_spread;
    spread->arg = is_known ? core : NULL;
    broker_owner_spread(core, spread);
    return true;
}

static bool has_other_brokers(const struct cluster_image *image)
{
    const struct cluster_entry *entry = cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
    struct arena arena;
    arena_init(&arena, 0);
    for (; entry; entry = cluster_image_next(entry)) {
        struct cluster_record record;
        if (cluster_record_decode(entry->value, &arena, &record, NULL) ||
            !cluster_query_nodes_is(&record.register_broker))
            break;
    }
    arena_deinit(&arena);
    return entry != NULL;
}

bool broker_cluster_update(struct core *core, const struct cluster_image *image)
{
    struct broker *broker = broker_of(core);
    if (image) {
        atomic_store_explicit(&broker->has_other_brokers, has_other_brokers(image),
                              memory_order_relaxed);
        broker_features_update(broker, image);
        broker_tier_update(core, image);
    }
    broker->cluster_changes.is_beginning = !has_topics(core);
    bool is_fine = (image ? broker_cluster_settings_update(core, &broker->cluster_defaults, image)
                          : known_publish(core, false)) &&
                   changed_update(core, image) && led_update(core, image) &&
                   known_publish(core, image != NULL);
    broker->cluster_changes.is_beginning = false;
    return is_fine;
}

void broker_cluster_settings_changed(struct broker *broker)
{
    if (broker->cluster)
        cluster_recheck(broker->cluster);
}

void broker_cluster_close(struct broker *broker)
{
    struct list *node;
    if (broker->cluster)
        broker_cluster_append_close(broker);
    broker_cluster_settings_close(&broker->cluster_defaults);
    broker_led_close(broker);
    while ((node = list_pop_front(&broker->cluster_changes.led)))
        free(LIST_ENTRY(node, struct led_change, node));
}
