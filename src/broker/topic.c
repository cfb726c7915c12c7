// Topics: versions that never change, and each core's view of them.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/derived.h"
#include "broker/state.h"

/* --- versions --------------------------------------------------------------------------------- */

struct topic_version *broker_topic_version_of(const struct broker_topic *topic)
{
    return CONTAINER_OF((struct broker_topic *)topic, struct topic_version, topic);
}

/* Estimated bytes of settings, catalogue entries and table slots, which are not charged. */
#define TOPIC_OVERHEAD_SIZE     ((size_t)1024)
#define PARTITION_OVERHEAD_SIZE ((size_t)128)

static size_t topic_size(size_t name_size, uint32_t partition_count)
{
    return sizeof(struct topic_version) + partition_count * sizeof(struct broker_partition *) +
           name_size + 1;
}

struct topic_version *broker_topic_version_new(const struct topic_version_options *options)
{
    size_t size = topic_size(options->name.size, options->partition_count);
    struct budget *budget = reactor_budget(options->broker->reactor);
    if (!budget_charge(budget, size))
        return NULL;
    struct topic_version *version = calloc(1, size);
    if (!version) {
        budget_release(budget, size);
        return NULL;
    }
    struct broker_topic *topic = &version->topic;
    topic->partitions = (struct broker_partition **)(version + 1);
    char *name = (char *)(topic->partitions + options->partition_count);
    memcpy(name, options->name.data, options->name.size);
    atomic_init(&topic->refs, 1);
    topic->id = options->id;
    topic->name = slice_make(name, options->name.size);
    topic->internal = options->internal;
    topic->partition_count = options->partition_count;
    topic->created_ms = options->created_ms;
    topic->config = &options->settings->config;
    topic->binding = options->settings->binding;
    topic->stream_config = options->settings->stream_config;
    version->settings = broker_topic_config_ref(options->settings);
    version->broker = options->broker;
    version->overhead.budget = budget;
    budget_overhead_set(&version->overhead,
                        TOPIC_OVERHEAD_SIZE + options->partition_count * PARTITION_OVERHEAD_SIZE);
    for (uint32_t i = 0; options->partitions && i < topic->partition_count; i++)
        topic->partitions[i] = broker_partition_ref(options->partitions[i]);
    return version;
}

const struct broker_topic *broker_topic_ref(const struct broker_topic *topic)
{
    atomic_fetch_add_explicit(&((struct broker_topic *)topic)->refs, 1, memory_order_relaxed);
    return topic;
}

void broker_topic_unref(const struct broker_topic *topic)
{
    if (!topic)
        return;
    struct topic_version *version = broker_topic_version_of(topic);
    if (atomic_fetch_sub_explicit(&version->topic.refs, 1, memory_order_acq_rel) != 1)
        return;
    for (uint32_t i = 0; i < topic->partition_count; i++)
        broker_partition_unref(topic->partitions[i]);
    broker_partition_unref(version->side);
    broker_topic_config_unref(version->settings);
    budget_overhead_set(&version->overhead, 0);
    budget_release(reactor_budget(version->broker->reactor),
                   topic_size(topic->name.size, topic->partition_count));
    free(version);
}

/* --- the view of a core ----------------------------------------------------------------------- */

int broker_topic_compare(const struct tree_node *a, const struct tree_node *b)
{
    return slice_compare(CONTAINER_OF(a, struct view_entry, node)->name,
                         CONTAINER_OF(b, struct view_entry, node)->name);
}

struct view_entry *broker_topic_entry_new(struct slice name)
{
    struct view_entry *entry = calloc(1, sizeof(*entry) + name.size);
    if (!entry)
        return NULL;
    memcpy(entry + 1, name.data, name.size);
    entry->name = slice_make(entry + 1, name.size);
    return entry;
}

static struct slice topic_id_key(const struct uuid *id)
{
    return slice_make(id->bytes, sizeof(id->bytes));
}

static struct view_entry *entry_find(struct topic_view *view, struct slice name)
{
    struct view_entry *entry = map_get(&view->by_name, name);
    if (entry || !view->map_incomplete)
        return entry;
    struct view_entry key = {.name = name};
    struct tree_node *node = tree_find(&view->names, &key.node);
    return node ? CONTAINER_OF(node, struct view_entry, node) : NULL;
}

static void topic_settings_spread(struct core *core, const struct broker_topic *topic)
{
    struct topic_settings *settings = broker_topic_version_of(topic)->settings;
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i] && broker_partition_is_here(core, topic->partitions[i]))
            broker_partition_settings_set(topic->partitions[i], settings);
    }
}

static void change_announce(struct topic_view *view, const struct broker_topic *before,
                            const struct broker_topic *after)
{
    if (before) {
        view->states_digest -= broker_derived_digest_of_state(before->name);
        view->origins_digest -= broker_derived_digest_of_origins(before);
    }
    if (after) {
        view->states_digest += broker_derived_digest_of_state(after->name);
        view->origins_digest += broker_derived_digest_of_origins(after);
    }
    list_for_each_safe (node, following, &view->listeners) {
        struct broker_topic_listener *listener =
            LIST_ENTRY(node, struct broker_topic_listener, node);
        listener->changed(listener, before, after);
    }
}

void broker_topic_listen(struct core *core, struct broker_topic_listener *listener)
{
    list_push_back(&broker_core(core)->topics.listeners, &listener->node);
}

void broker_topic_view_put(struct core *core, struct topic_view *view,
                           struct view_entry *take_entry, const struct broker_topic *take_topic)
{
    struct view_entry *entry = entry_find(view, take_topic->name);
    const struct broker_topic *old = entry ? entry->topic : NULL;
    topic_settings_spread(core, take_topic);
    if (entry) {
        view->partition_count -= old->partition_count;
        entry->topic = take_topic;
        free(take_entry);
    } else {
        entry = take_entry;
        CHECK(entry);
        entry->topic = take_topic;
        entry->id = take_topic->id;
        CHECK(!tree_insert(&view->names, &entry->node));
        if (!map_put(&view->by_name, entry->name, entry, NULL) ||
            !map_put(&view->by_id, topic_id_key(&entry->id), entry, NULL))
            view->map_incomplete = true;
    }
    view->partition_count += take_topic->partition_count;
    change_announce(view, old, take_topic);
    broker_topic_unref(old);
}

void broker_topic_view_remove(struct core *core, struct topic_view *view,
                              const struct broker_topic *topic)
{
    struct view_entry *entry = entry_find(view, topic->name);
    if (!entry)
        return;
    const struct broker_topic *last = entry->topic;
    bool is_own = view == &broker_core(core)->topics;
    map_remove(&view->by_name, entry->name);
    map_remove(&view->by_id, topic_id_key(&entry->id));
    tree_remove(&view->names, &entry->node);
    view->partition_count -= last->partition_count;
    free(entry);
    for (uint32_t i = 0; is_own && i < last->partition_count; i++) {
        if (broker_partition_is_here(core, last->partitions[i]))
            broker_partition_close(core, last->partitions[i]);
    }
    change_announce(view, last, NULL);
    broker_topic_unref(last);
}

void broker_topic_view_init(struct topic_view *view, struct core *core)
{
    map_init(&view->by_name, core_random(core));
    map_init(&view->by_id, core_random(core));
    tree_init(&view->names, broker_topic_compare);
    list_init(&view->listeners);
}

void broker_topic_view_free(struct topic_view *view)
{
    struct tree_node *node;
    while ((node = tree_first(&view->names))) {
        struct view_entry *entry = CONTAINER_OF(node, struct view_entry, node);
        tree_remove(&view->names, node);
        broker_topic_unref(entry->topic);
        free(entry);
    }
    map_deinit(&view->by_name);
    map_deinit(&view->by_id);
}

/* --- what callers ask ------------------------------------------------------------------------- */

const struct broker_topic *broker_topic_view_find(struct topic_view *view, struct slice name)
{
    const struct view_entry *entry = entry_find(view, name);
    return entry ? entry->topic : NULL;
}

const struct broker_topic *broker_topic_view_find_id(struct topic_view *view, const struct uuid *id)
{
    const struct view_entry *entry = map_get(&view->by_id, topic_id_key(id));
    if (entry)
        return entry->topic;
    struct tree_node *node = view->map_incomplete ? tree_first(&view->names) : NULL;
    for (; node; node = tree_next(node)) {
        entry = CONTAINER_OF(node, struct view_entry, node);
        if (uuid_equal(&entry->id, id))
            return entry->topic;
    }
    return NULL;
}

const struct broker_topic *broker_topic_view_after(struct topic_view *view, struct slice name)
{
    struct view_entry key = {.name = name};
    struct tree_node *node =
        name.data ? tree_at_least(&view->names, &key.node) : tree_first(&view->names);
    if (node && name.data && slice_equal(CONTAINER_OF(node, struct view_entry, node)->name, name))
        node = tree_next(node);
    return node ? CONTAINER_OF(node, struct view_entry, node)->topic : NULL;
}

static struct topic_view *view_first(struct broker_core *here, enum broker_scope scope)
{
    return scope != BROKER_SCOPE_LOCAL && here->broker->cluster ? &here->cluster : &here->topics;
}

/* Whether the local topics are searched after view_first(). */
static bool has_second_view(const struct broker_core *here, enum broker_scope scope)
{
    return scope == BROKER_SCOPE_BOTH && here->broker->cluster;
}

const struct broker_topic *broker_topic_find(struct core *core, enum broker_scope scope,
                                             struct slice name)
{
    struct broker_core *here = broker_core(core);
    const struct broker_topic *topic = broker_topic_view_find(view_first(here, scope), name);
    if (!topic && has_second_view(here, scope))
        topic = broker_topic_view_find(&here->topics, name);
    return topic;
}

const struct broker_topic *broker_topic_find_id(struct core *core, enum broker_scope scope,
                                                const struct uuid *id)
{
    struct broker_core *here = broker_core(core);
    const struct broker_topic *topic = broker_topic_view_find_id(view_first(here, scope), id);
    if (!topic && has_second_view(here, scope))
        topic = broker_topic_view_find_id(&here->topics, id);
    return topic;
}

const struct broker_topic *broker_topic_after(struct core *core, enum broker_scope scope,
                                              struct slice name)
{
    struct broker_core *here = broker_core(core);
    const struct broker_topic *topic = broker_topic_view_after(view_first(here, scope), name);
    const struct broker_topic *local =
        has_second_view(here, scope) ? broker_topic_view_after(&here->topics, name) : NULL;
    return local && (!topic || slice_compare(local->name, topic->name) < 0) ? local : topic;
}

bool broker_topic_is_in_cluster(struct core *core, const struct broker_topic *topic)
{
    struct broker_core *here = broker_core(core);
    return here->broker->cluster && broker_topic_view_find_id(&here->cluster, &topic->id);
}

size_t broker_topic_count(struct core *core)
{
    return broker_core(core)->topics.names.count;
}
