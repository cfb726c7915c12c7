// Follows the registry and the cluster's metadata, and joins them into the table of streams.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/meta/directory.h"

#include <stdlib.h>

#include "broker/stream_config.h"
#include "broker/topic_name.h"
#include "cluster/metadata/image.h"
#include "jetstream/config/overlap.h"
#include "jetstream/meta/meta.h"
#include "jetstream/meta/state.h"
#include "jetstream/stream/reserved.h"
#include "lib/base/crc32c.h"
#include "lib/base/units.h"

struct jetstream_row_claim {
    struct subject_set_entry entry;
    const struct jetstream_row *row;
};

/* --- lookups ---------------------------------------------------------------------------------- */

static const struct jetstream_directory_stream *stream_at(const struct tree_node *node)
{
    return node ? CONTAINER_OF(node, const struct jetstream_directory_stream, node) : NULL;
}

static int compare_rows(const struct tree_node *a, const struct tree_node *b)
{
    const struct jetstream_entry *left = stream_at(a)->entry, *right = stream_at(b)->entry;
    int order = slice_compare(left->account, right->account);
    return order ? order : slice_compare(left->name, right->name);
}

static struct slice id_key(const struct uuid *id)
{
    return slice_make(id->bytes, sizeof(id->bytes));
}

void jetstream_directory_listen(struct jetstream_directory *directory,
                                struct jetstream_directory_listener *listener)
{
    (listener->is_first ? list_push_front : list_push_back)(&directory->listeners, &listener->node);
}

bool jetstream_directory_is_loaded(const struct jetstream_directory *directory)
{
    return directory->is_loaded;
}

const struct jetstream_directory_stream *
jetstream_directory_find(const struct jetstream_directory *directory, struct slice account,
                         struct slice name)
{
    struct jetstream_entry entry = {.account = account, .name = name};
    struct jetstream_directory_stream key = {.entry = &entry};
    return stream_at(tree_find(&directory->rows, &key.node));
}

const struct jetstream_directory_stream *
jetstream_directory_find_topic(const struct jetstream_directory *directory, const struct uuid *id)
{
    return map_get(&directory->by_id, id_key(id));
}

const struct jetstream_directory_stream *
jetstream_directory_first(const struct jetstream_directory *directory, struct slice account)
{
    struct jetstream_entry entry = {.account = slice_or_empty(account), .name = SLICE_LITERAL("")};
    struct jetstream_directory_stream key = {.entry = &entry};
    const struct jetstream_directory_stream *first =
        stream_at(tree_at_least(&directory->rows, &key.node));
    return first && (!account.data || slice_equal(first->entry->account, account)) ? first : NULL;
}

const struct jetstream_directory_stream *
jetstream_directory_next(const struct jetstream_directory_stream *stream, bool is_same_account)
{
    const struct jetstream_directory_stream *next = stream_at(tree_next(&stream->node));
    return next && (!is_same_account || slice_equal(next->entry->account, stream->entry->account))
               ? next
               : NULL;
}

static bool may_overlap(const struct jetstream_directory *directory, struct slice account,
                        const struct jetstream_stream_config *config)
{
    struct subject_set_search search = {.set = &directory->claims,
                                        .scope = crc32c(0, account.data, account.size),
                                        .steps_left = SUBJECT_SET_STEPS_SHORT};
    for (size_t i = 0; i < config->subject_count; i++) {
        search.filter = config->subjects[i];
        for (struct subject_set_entry *at = NULL; (at = subject_set_next(&search, at));) {
            const struct jetstream_row *row =
                CONTAINER_OF(at, struct jetstream_row_claim, entry)->row;
            if (!slice_equal(row->stream.entry->name, config->name))
                return true;
        }
    }
    return search.steps_left == 0;
}

bool jetstream_directory_overlaps(const struct jetstream_directory *directory, struct slice account,
                                  const struct jetstream_stream_config *config)
{
    const struct jetstream_directory_stream *at =
        may_overlap(directory, account, config) ? jetstream_directory_first(directory, account)
                                                : NULL;
    for (; at; at = jetstream_directory_next(at, true))
        if (!slice_equal(at->entry->name, config->name) &&
            jetstream_overlap_between(config->subjects, config->subject_count,
                                      at->entry->config->subjects,
                                      at->entry->config->subject_count))
            return true;
    return false;
}

int32_t jetstream_directory_meta_leader(const struct jetstream_directory *directory)
{
    return directory->meta_leader;
}

size_t jetstream_directory_node_count(const struct jetstream_directory *directory)
{
    return directory->nodes ? directory->nodes->count : 0;
}

const struct broker_registry_node *
jetstream_directory_node_at(const struct jetstream_directory *directory, size_t index)
{
    return index < jetstream_directory_node_count(directory) ? &directory->nodes->items[index].node
                                                             : NULL;
}

const struct broker_registry_node *
jetstream_directory_node(const struct jetstream_directory *directory, int32_t id)
{
    const struct jetstream_nodes_item *item = jetstream_nodes_find(directory->nodes, id);
    return item ? &item->node : NULL;
}

const struct broker_registry_node *
jetstream_directory_node_named(const struct jetstream_directory *directory, struct slice name)
{
    const struct jetstream_nodes_item *item = jetstream_nodes_find_named(directory->nodes, name);
    return item ? &item->node : NULL;
}

static bool find_settings(struct broker_cluster_streams *streams, const struct uuid *topic_id,
                          struct broker_stream_config_found *out)
{
    const struct jetstream_directory_stream *stream = jetstream_directory_find_topic(
        CONTAINER_OF(streams, struct jetstream_directory, topics), topic_id);
    if (!stream)
        return false;
    const struct jetstream_entry *entry = stream->entry;
    int64_t age_ns = entry->config->max_age_ns;
    text_add(&out->config, entry->config_json);
    if (!broker_topic_name_is_hidden(entry->topic))
        (void)jetstream_reserved_bind(entry->config, &out->subjects);
    out->retention_ms = age_ns > 0 ? MAX(age_ns / NS_PER_MS_SIGNED, INT64_C(1)) : -1;
    out->retention_bytes = entry->config->max_bytes > 0 ? entry->config->max_bytes : -1;
    if (entry->state == JETSTREAM_ENTRY_CREATING && entry->restore_seq > 0)
        out->phase = BROKER_STREAM_CONFIG_RESTORING;
    else if (jetstream_state_row(stream)->has_new_topic)
        out->phase = BROKER_STREAM_CONFIG_NEW;
    return true;
}

/* --- one row ---------------------------------------------------------------------------------- */

static void notify_stream(struct jetstream_directory *directory, const struct jetstream_row *row,
                          const struct jetstream_entry *before)
{
    list_for_each (node, &directory->listeners) {
        struct jetstream_directory_listener *listener =
            LIST_ENTRY(node, struct jetstream_directory_listener, node);
        if (listener->stream_changed)
            listener->stream_changed(listener, &row->stream, before);
    }
}

/* Returns whether the stream's leader has changed. */
static bool row_read_members(struct jetstream_directory *directory, struct jetstream_row *row)
{
    struct jetstream_directory_stream before = row->stream;
    const struct cluster_image *image = jetstream_state_image(directory->js);
    free(row->members);
    row->members = NULL;
    directory->is_incomplete |=
        jetstream_nodes_members(image, &before.entry->topic_id, &row->members) == ERR_NO_MEMORY;
    bool is_served = row->members && before.entry->state == JETSTREAM_ENTRY_READY;
    row->stream.leader = is_served ? row->members->leader : -1;
    row->stream.leader_epoch = is_served ? row->members->leader_epoch : -1;
    return row->stream.leader != before.leader || row->stream.leader_epoch != before.leader_epoch;
}

static void map_remove_row(struct map *map, struct slice key, const struct jetstream_row *row)
{
    if (map_get(map, key) == row)
        (void)map_remove(map, key);
}

static void row_unlink(struct jetstream_directory *directory, struct jetstream_row *row)
{
    const struct jetstream_entry *entry = row->stream.entry;
    tree_remove(&directory->rows, &row->stream.node);
    map_remove_row(&directory->by_id, id_key(&entry->topic_id), row);
    map_remove_row(&directory->by_topic, entry->topic, row);
    for (size_t i = 0; row->claims && i < entry->config->subject_count; i++)
        subject_set_remove(&directory->claims, &row->claims[i].entry);
    free(row->claims);
    row->claims = NULL;
}

static void row_link(struct jetstream_directory *directory, struct jetstream_row *row)
{
    const struct jetstream_entry *entry = row->stream.entry;
    const struct jetstream_stream_config *config = entry->config;
    uint32_t scope = crc32c(0, entry->account.data, entry->account.size);
    CHECK(!tree_insert(&directory->rows, &row->stream.node));
    row->claims = calloc(config->subject_count + 1, sizeof(*row->claims));
    for (size_t i = 0; row->claims && i < config->subject_count; i++) {
        row->claims[i] = (struct jetstream_row_claim){
            .entry = {.scope = scope, .subject = config->subjects[i]}, .row = row};
        subject_set_add(&directory->claims, &row->claims[i].entry);
    }
    directory->is_incomplete |= !row->claims ||
                                !map_put(&directory->by_topic, entry->topic, row, NULL) ||
                                (!uuid_is_zero(&entry->topic_id) &&
                                 !map_put(&directory->by_id, id_key(&entry->topic_id), row, NULL));
    /* The topic and the stream's home each hold another copy of the configuration. */
    budget_overhead_set(&row->overhead,
                        sizeof(*row) + 3 * entry->json.size + config->arena.size_total);
}

static void row_free(struct jetstream_row *row)
{
    budget_overhead_set(&row->overhead, 0);
    free(row->members);
    free(row);
}

static void row_remove(struct jetstream_directory *directory, struct jetstream_row *row)
{
    const struct jetstream_entry *before = row->stream.entry;
    row_unlink(directory, row);
    row->stream.entry = NULL;
    row->stream.leader = -1;
    broker_cluster_stream_changed(directory->js->core, &before->topic_id);
    notify_stream(directory, row, before);
    jetstream_entry_unref(before);
    row_free(row);
}

/* Whether the entry belongs to another stream than the one before it, which had the same name. */
static bool replaces(const struct jetstream_entry *before, const struct jetstream_entry *entry)
{
    return !uuid_is_zero(&before->topic_id) && !uuid_equal(&before->topic_id, &entry->topic_id);
}

static void row_put(struct jetstream_directory *directory, const struct jetstream_entry *take_entry)
{
    struct jetstream_row *row = jetstream_state_row(
        jetstream_directory_find(directory, take_entry->account, take_entry->name));
    if (row && replaces(row->stream.entry, take_entry)) {
        row_remove(directory, row);
        row = NULL;
    }
    if (row) {
        row_unlink(directory, row);
    } else if ((row = calloc(1, sizeof(*row)))) {
        list_init(&row->due);
        list_init(&row->waits);
        row->overhead.budget = directory->js->budget;
    } else {
        directory->is_incomplete = true;
        jetstream_entry_unref(take_entry);
        return;
    }
    const struct jetstream_entry *before = row->stream.entry;
    row->stream.entry = take_entry;
    row->is_sent = false;
    row->has_new_topic = directory->is_loaded && before && uuid_is_zero(&before->topic_id) &&
                         take_entry->state == JETSTREAM_ENTRY_CREATING;
    row_link(directory, row);
    (void)row_read_members(directory, row);
    if (!before || before->version != take_entry->version || uuid_is_zero(&before->topic_id) ||
        before->state == JETSTREAM_ENTRY_CREATING)
        broker_cluster_stream_changed(directory->js->core, &take_entry->topic_id);
    notify_stream(directory, row, before);
    jetstream_entry_unref(before);
}

/* --- the registry ----------------------------------------------------------------------------- */

static bool has_prefix(struct slice key, const char *prefix)
{
    return key.size > strlen(prefix) && memcmp(key.data, prefix, strlen(prefix)) == 0;
}

static void stream_entry_changed(struct jetstream_directory *directory,
                                 const struct broker_registry_entry *changed)
{
    const struct jetstream_entry *entry = NULL;
    const uint8_t *start = changed->key.data + strlen(JETSTREAM_ENTRY_PREFIX);
    const uint8_t *end = changed->key.data + changed->key.size;
    const uint8_t *slash = memrchr(start, '/', (size_t)(end - start));
    if (!slash)
        return;
    struct slice account = slice_make(start, (size_t)(slash - start));
    struct slice name = slice_make(slash + 1, (size_t)(end - slash - 1));
    enum err err = changed->value.data ? jetstream_entry_parse(changed->value, &entry) : ERR_OK;
    if (entry && slice_equal(entry->account, account) && slice_equal(entry->name, name)) {
        row_put(directory, entry);
        return;
    }
    jetstream_entry_unref(entry);
    if (err == ERR_NO_MEMORY) {
        directory->is_incomplete = true;
        return;
    }
    if (changed->value.data)
        log_error(core_logger(directory->js->core), "jetstream",
                  "cannot read the registry entry of a stream key=%.*s error=%s",
                  (int)changed->key.size, (const char *)changed->key.data,
                  err_text(err ? err : ERR_CORRUPT));
    struct jetstream_row *row =
        jetstream_state_row(jetstream_directory_find(directory, account, name));
    if (row)
        row_remove(directory, row);
}

static void entry_changed(struct broker_registry_listener *listener,
                          const struct broker_registry_entry *changed)
{
    struct jetstream_directory *directory =
        CONTAINER_OF(listener, struct jetstream_directory, entries);
    if (has_prefix(changed->key, JETSTREAM_ENTRY_PREFIX))
        stream_entry_changed(directory, changed);
    directory->has_new_nodes |= has_prefix(changed->key, BROKER_REGISTRY_NODE_PREFIX) ||
                                has_prefix(changed->key, BROKER_REGISTRY_LEAVING);
}

/* Returns whether the table of nodes has changed. */
static bool nodes_read(struct jetstream_directory *directory, const struct cluster_image *image)
{
    if (!image ||
        (!directory->has_new_nodes && directory->here_changes == cluster_image_here_changes(image)))
        return false;
    struct jetstream_nodes *nodes = jetstream_nodes_new(directory->registry, image);
    directory->is_incomplete |= !nodes;
    directory->here_changes = cluster_image_here_changes(image);
    if (!nodes || (!directory->has_new_nodes && jetstream_nodes_agree(nodes, directory->nodes))) {
        jetstream_nodes_unref(nodes);
        return false;
    }
    jetstream_nodes_unref(directory->nodes);
    directory->nodes = nodes;
    directory->has_new_nodes = false;
    return true;
}

static void nodes_update(struct jetstream_directory *directory)
{
    int32_t leader = broker_registry_leader(directory->registry);
    bool is_loaded = broker_registry_is_loaded(directory->registry);
    if (!nodes_read(directory, jetstream_state_image(directory->js)) &&
        leader == directory->meta_leader && is_loaded == directory->is_loaded)
        return;
    directory->meta_leader = leader;
    directory->is_loaded = is_loaded;
    list_for_each (node, &directory->listeners) {
        struct jetstream_directory_listener *listener =
            LIST_ENTRY(node, struct jetstream_directory_listener, node);
        if (listener->nodes_changed)
            listener->nodes_changed(listener);
    }
}

static void registry_updated(struct broker_registry_listener *listener)
{
    struct jetstream_directory *directory =
        CONTAINER_OF(listener, struct jetstream_directory, entries);
    nodes_update(directory);
    jetstream_meta_follow_term(directory->js->front->meta);
}

/* --- the cluster's metadata ------------------------------------------------------------------- */

static void row_follow(struct jetstream_directory *directory, struct jetstream_row *row)
{
    if (row_read_members(directory, row))
        notify_stream(directory, row, row->stream.entry);
    else
        jetstream_meta_row_changed(directory->js->front->meta, row);
}

static void topic_follow(struct jetstream_directory *directory, const struct cluster_image *image,
                         const struct uuid *id)
{
    struct jetstream_row *row = map_get(&directory->by_id, id_key(id));
    struct slice name;
    if (!row && cluster_image_topic_name(image, id, &name))
        row = map_get(&directory->by_topic, name);
    if (row)
        row_follow(directory, row);
}

static void metadata_changed(struct cluster_listener *listener)
{
    struct jetstream_directory *directory =
        CONTAINER_OF(listener, struct jetstream_directory, metadata);
    const struct cluster_image *image = jetstream_state_image(directory->js);
    uint64_t change = directory->state_changes;
    struct uuid id;
    if (!image)
        return;
    nodes_update(directory);
    directory->state_changes = cluster_image_state_changes(image);
    for (; change != directory->state_changes && cluster_image_state_changed(image, change, &id);
         change++)
        topic_follow(directory, image, &id);
    if (change == directory->state_changes)
        return;
    for (struct tree_node *at = tree_first(&directory->rows); at; at = tree_next(at))
        row_follow(directory, jetstream_state_row(stream_at(at)));
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void jetstream_directory_retry(struct jetstream_directory *directory)
{
    struct slice prefix = SLICE_LITERAL(JETSTREAM_ENTRY_PREFIX);
    if (!directory->is_incomplete)
        return;
    directory->is_incomplete = false;
    directory->has_new_nodes = true;
    const struct broker_registry_entry *at =
        broker_registry_after(directory->registry, prefix, SLICE_NULL);
    for (; at; at = broker_registry_after(directory->registry, prefix, at->key))
        stream_entry_changed(directory, at);
    nodes_update(directory);
}

struct jetstream_directory *jetstream_directory_new(struct jetstream *js)
{
    struct jetstream_directory *directory = calloc(1, sizeof(*directory));
    if (!directory)
        return NULL;
    directory->js = js;
    directory->registry = broker_registry_of(js->core);
    directory->meta_leader = -1;
    list_init(&directory->listeners);
    tree_init(&directory->rows, compare_rows);
    map_init(&directory->by_id, core_random(js->core));
    map_init(&directory->by_topic, core_random(js->core));
    subject_set_init(&directory->claims);
    directory->entries = (struct broker_registry_listener){
        .prefix = "", .changed = entry_changed, .updated = registry_updated};
    directory->metadata.changed = metadata_changed;
    directory->topics.find = find_settings;
    broker_registry_listen(directory->registry, &directory->entries);
    broker_registry_require(directory->registry);
    cluster_listen(js->options.cluster, &directory->metadata);
    broker_cluster_streams_set(js->core, &directory->topics);
    return directory;
}

void jetstream_directory_free(struct jetstream_directory *directory)
{
    struct tree_node *node;
    if (!directory)
        return;
    broker_cluster_streams_set(directory->js->core, NULL);
    list_remove(&directory->entries.node);
    list_remove(&directory->metadata.node);
    while (list_pop_front(&directory->listeners))
        continue;
    while ((node = tree_first(&directory->rows))) {
        struct jetstream_row *row = jetstream_state_row(stream_at(node));
        row_unlink(directory, row);
        jetstream_entry_unref(row->stream.entry);
        row_free(row);
    }
    map_deinit(&directory->by_id);
    map_deinit(&directory->by_topic);
    jetstream_nodes_unref(directory->nodes);
    free(directory);
}
