// Keeps the entries of the registry in memory, calls their listeners, and tracks the term.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>
#include <stdlib.h>

#include "broker/leader.h"
#include "broker/query_names.h"
#include "broker/registry/state.h"
#include "broker/staleness.h"
#include "broker/state.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"

/* Nothing reports that the lease has changed, or the leader of a partition on another node. */
#define TICK_MS 250

struct stored {
    struct broker_registry_entry entry;
    struct tree_node node;
    struct list changed;
    uint64_t pass; /* in which its record was read */
    size_t size;   /* counted as overhead */
    uint8_t bytes[];
};

/* --- entries ---------------------------------------------------------------------------------- */

static struct stored *stored_of(const struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct stored, node) : NULL;
}

static int compare(const struct tree_node *a, const struct tree_node *b)
{
    return slice_compare(stored_of(a)->entry.key, stored_of(b)->entry.key);
}

static struct stored *find(const struct broker_registry *registry, struct slice key)
{
    const struct stored probe = {.entry.key = key};
    return stored_of(tree_find(&registry->entries, &probe.node));
}

static void stored_free(struct broker_registry *registry, struct stored *stored)
{
    tree_remove(&registry->entries, &stored->node);
    list_remove(&stored->changed);
    budget_overhead_set(&registry->overhead, registry->overhead.size - stored->size);
    free(stored);
}

enum err broker_registry_apply(struct broker_registry *registry, int64_t offset, struct slice key,
                               struct slice value)
{
    struct stored *old = find(registry, key);
    /* Invariant 1: an earlier record never replaces a later one. */
    CHECK(!old || old->pass != registry->pass || old->entry.offset < offset);
    if (key.size == 0 || (!old && !value.data))
        return ERR_OK;
    size_t size = sizeof(*old) + key.size + value.size;
    struct stored *stored = malloc(size);
    if (!stored)
        return ERR_NO_MEMORY;
    *stored = (struct stored){.entry = {key, value, offset, core_now_ns(registry->core)},
                              .pass = registry->pass,
                              .size = size + BUDGET_MALLOC_SIZE};
    budget_overhead_set(&registry->overhead, registry->overhead.size + stored->size);
    stored->entry.key.data = memcpy(stored->bytes, key.data, key.size);
    if (value.data)
        stored->entry.value.data = memcpy(stored->bytes + key.size, value.data, value.size);
    if (old)
        stored_free(registry, old);
    (void)tree_insert(&registry->entries, &stored->node);
    list_push_back(&registry->changed, &stored->changed);
    return ERR_OK;
}

const struct broker_registry_entry *broker_registry_get(const struct broker_registry *registry,
                                                        struct slice key)
{
    const struct stored *stored = registry->is_loaded ? find(registry, key) : NULL;
    return stored && stored->entry.value.data ? &stored->entry : NULL;
}

int64_t broker_registry_version(const struct broker_registry *registry, struct slice key)
{
    const struct broker_registry_entry *entry = broker_registry_get(registry, key);
    return entry ? entry->offset : -1;
}

const struct broker_registry_entry *broker_registry_after(const struct broker_registry *registry,
                                                          struct slice prefix, struct slice after)
{
    const struct stored probe = {.entry.key = after.data ? after : prefix};
    const struct tree_node *node =
        registry->is_loaded ? tree_at_least(&registry->entries, &probe.node) : NULL;
    for (; node && slice_has_prefix(stored_of(node)->entry.key, prefix); node = tree_next(node)) {
        const struct broker_registry_entry *entry = &stored_of(node)->entry;
        if (entry->value.data && !(after.data && slice_equal(entry->key, after)))
            return entry;
    }
    return NULL;
}

const struct broker_registry_entry *broker_registry_next(const struct broker_registry *registry,
                                                         struct slice prefix,
                                                         const struct broker_registry_entry *entry)
{
    if (!entry)
        return broker_registry_after(registry, prefix, SLICE_NULL);
    const struct stored *stored = CONTAINER_OF(entry, struct stored, entry);
    do {
        stored = stored_of(tree_next(&stored->node));
    } while (stored && !stored->entry.value.data);
    return stored && slice_has_prefix(stored->entry.key, prefix) ? &stored->entry : NULL;
}

bool broker_registry_is_leaving(const struct broker_registry *registry, int32_t node)
{
    char key[32];
    (void)snprintf(key, sizeof(key), BROKER_REGISTRY_LEAVING "%d", node);
    return broker_registry_get(registry, slice_text(key)) != NULL;
}

void broker_registry_restart(struct broker_registry *registry)
{
    registry->pass++;
    memset(registry->adopted_ends, 0, sizeof(registry->adopted_ends));
    broker_tracker_restart(&registry->tracker);
    registry->mark_end = 0;
    registry->is_current = registry->is_leading = false;
}

void broker_registry_pass_end(struct broker_registry *registry)
{
    for (struct tree_node *node = tree_first(&registry->entries); node; node = tree_next(node)) {
        struct stored *stored = stored_of(node);
        if (stored->pass == registry->pass)
            continue;
        stored->entry.value = SLICE_NULL;
        list_remove(&stored->changed);
        list_push_back(&registry->changed, &stored->changed);
    }
    if (!registry->is_loaded && registry->entries.root)
        budget_excuse(registry->overhead.budget);
    registry->is_current = registry->is_loaded = true;
    registry->term_seen = UINT64_MAX; /* makes the listeners learn of it */
}

/* --- the term --------------------------------------------------------------------------------- */

int32_t broker_registry_epoch(const struct broker_registry *registry)
{
    const struct broker_partition *partition =
        registry->topic ? broker_partition_at(registry->topic, 0) : NULL;
    return partition && broker_leader_is_established(partition) ? broker_partition_epoch(partition)
                                                                : -1;
}

uint64_t broker_registry_term(struct broker_registry *registry)
{
    registry->is_leading &= broker_registry_epoch(registry) == registry->epoch;
    return registry->is_leading ? registry->term_last : 0;
}

/* The result has only the leader and its epoch. */
static struct broker_routed_nodes leadership_of(const struct broker_registry *registry)
{
    struct broker_routed_nodes nodes;
    struct arena arena;
    if (!broker_cluster_is_on(registry->core))
        return (struct broker_routed_nodes){.leader = broker_node_id(broker_of(registry->core))};
    arena_init(&arena, 0);
    if (!registry->topic ||
        !broker_routed_nodes(registry->core, registry->topic, 0, &arena, &nodes))
        nodes.leader = nodes.leader_epoch = -1;
    arena_deinit(&arena);
    return (struct broker_routed_nodes){.leader = nodes.leader, .leader_epoch = nodes.leader_epoch};
}

int32_t broker_registry_leader(const struct broker_registry *registry)
{
    return leadership_of(registry).leader;
}

int32_t broker_registry_leader_epoch(const struct broker_registry *registry)
{
    return leadership_of(registry).leader_epoch;
}

const struct broker_topic *broker_registry_topic(const struct broker_registry *registry)
{
    return registry->topic;
}

bool broker_registry_is_loaded(const struct broker_registry *registry)
{
    return registry->is_loaded;
}

/* --- listeners -------------------------------------------------------------------------------- */

void broker_registry_listen(struct broker_registry *registry,
                            struct broker_registry_listener *listener)
{
    list_push_back(&registry->listeners, &listener->node);
}

static void entry_notify(struct broker_registry *registry, struct stored *stored)
{
    list_for_each (node, &registry->listeners) {
        struct broker_registry_listener *listener =
            LIST_ENTRY(node, struct broker_registry_listener, node);
        if (listener->changed && slice_has_prefix(stored->entry.key, slice_text(listener->prefix)))
            listener->changed(listener, &stored->entry);
    }
    if (!stored->entry.value.data)
        stored_free(registry, stored);
}

void broker_registry_notify(struct broker_registry *registry)
{
    uint64_t term = broker_registry_term(registry);
    int32_t leader = broker_registry_leader(registry);
    struct list *first;
    if (!registry->is_current || (list_empty(&registry->changed) && term == registry->term_seen &&
                                  leader == registry->leader))
        return;
    registry->term_seen = term;
    registry->leader = leader;
    while ((first = list_pop_front(&registry->changed)))
        entry_notify(registry, LIST_ENTRY(first, struct stored, changed));
    list_for_each (node, &registry->listeners) {
        struct broker_registry_listener *listener =
            LIST_ENTRY(node, struct broker_registry_listener, node);
        if (listener->updated)
            listener->updated(listener);
    }
}

/* --- the module ------------------------------------------------------------------------------- */

static void tick_in(struct broker_registry *registry, uint64_t delay_ms)
{
    if (!registry->is_stopping)
        core_timer_set(registry->core, &registry->tick,
                       core_now_ns(registry->core) + delay_ms * NS_PER_MS);
}

void broker_registry_tick_now(struct broker_registry *registry)
{
    tick_in(registry, 0);
}

/* Whether the node is in a cluster is not known when the module opens. A failure is retried with
 * the next call. */
static void catalogue_load(struct broker_registry *registry)
{
    enum err err = broker_registry_catalogue_load(registry);
    if (err && err != registry->load_err)
        log_error(core_logger(registry->core), "broker",
                  "cannot load the registry from the catalogue: %s", err_text(err));
    registry->load_err = err;
    if (err)
        return;
    /* The tables and the subjects of local topics are in the catalogue themselves. */
    list_remove(&registry->tables.node);
    list_remove(&registry->subjects.node);
    registry->is_leading = true;
    registry->epoch = broker_registry_epoch(registry);
    registry->term_last = 1;
    broker_registry_pass_end(registry);
    broker_registry_notify(registry);
}

static void tick(struct core *core, struct core_timer *timer)
{
    struct broker_registry *registry = CONTAINER_OF(timer, struct broker_registry, tick);
    if (!broker_cluster_is_on(core)) {
        if (!registry->is_loaded)
            catalogue_load(registry);
        broker_registry_write_proceed(registry);
        broker_registry_grants_update(registry);
        return;
    }
    tick_in(registry, registry->is_loaded ? TICK_MS : TICK_MS / 5);
    /* Nothing is written without a leader, and the leader has all that is. */
    if (broker_registry_leader(registry) < 0 || broker_registry_term(registry))
        registry->current_ns = core_now_ns(core);
    broker_staleness_update(core, MAX(registry->current_ns, registry->read_ns));
    if (!registry->topic && !registry->is_loaded && broker_cluster_is_known(core))
        broker_registry_pass_end(registry);
    if (!broker_registry_term(registry) && broker_registry_epoch(registry) >= 0)
        broker_registry_follow_wake(registry);
    broker_registry_notify(registry);
    broker_registry_write_proceed(registry);
    broker_registry_tables_update(registry);
    broker_registry_grants_update(registry);
    broker_registry_local_update(registry);
    broker_registry_replicas_update(registry);
}

static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    struct broker_registry *registry = CONTAINER_OF(listener, struct broker_registry, topics);
    if (!slice_equal_text((after ? after : before)->name, BROKER_QUERY_NAMES_REGISTRY))
        return;
    /* Without the topic, the entries stay as they are until a new one has been read. */
    if (after && !before)
        broker_registry_restart(registry);
    registry->is_local_stored &= before != NULL;
    broker_topic_unref(registry->topic);
    registry->topic = after ? broker_topic_ref(after) : NULL;
    broker_registry_follow_wake(registry);
    tick_in(registry, 0);
}

void broker_registry_require(struct broker_registry *registry)
{
    if (!registry->is_required)
        tick_in(registry, 0);
    registry->is_required = true;
}

struct broker_registry *broker_registry_of(struct core *core)
{
    return broker_of(core)->registry;
}

static enum err module_open(struct core *core)
{
    struct broker_registry *registry = calloc(1, sizeof(*registry));
    if (!registry)
        return ERR_NO_MEMORY;
    registry->core = core;
    registry->overhead.budget = reactor_budget(core_reactor(core));
    registry->topics.changed = topic_changed;
    tree_init(&registry->entries, compare);
    list_init(&registry->changed);
    list_init(&registry->listeners);
    list_init(&registry->operations);
    list_init(&registry->conditions);
    core_timer_init(&registry->tick, tick);
    broker_registry_follow_init(registry);
    broker_registry_catalogue_init(registry);
    broker_registry_tables_init(registry);
    broker_registry_local_init(registry);
    broker_registry_subjects_init(registry);
    broker_cluster_listen(core, &registry->topics);
    broker_of(core)->registry = registry;
    tick_in(registry, 0);
    return broker_registry_grants_init(registry);
}

static void module_drain(struct core *core)
{
    struct broker_registry *registry = broker_of(core)->registry;
    registry->is_stopping = true;
    registry->is_leading = false;
    core_timer_cancel(core, &registry->tick);
    broker_registry_follow_wake(registry);
    broker_registry_write_proceed(registry);
}

static void module_close(struct core *core)
{
    struct broker_registry *registry = broker_of(core)->registry;
    if (!registry)
        return;
    broker_registry_follow_deinit(registry);
    broker_registry_write_deinit(registry);
    broker_registry_condition_deinit(registry);
    text_deinit(&registry->lock_key);
    broker_registry_catalogue_deinit(registry);
    broker_registry_replicas_deinit(registry);
    broker_registry_subjects_deinit(registry);
    broker_registry_grants_deinit(registry);
    while (registry->entries.root)
        stored_free(registry, stored_of(registry->entries.root));
    while (list_pop_front(&registry->listeners))
        continue; /* their owners may close later */
    core_timer_cancel(core, &registry->tick);
    list_remove(&registry->topics.node);
    list_remove(&registry->local_topics.node);
    broker_topic_unref(registry->topic);
    broker_of(core)->registry = NULL;
    free(registry);
}

const struct broker_module broker_registry_module = {
    .open = module_open, .drain = module_drain, .close = module_close};
