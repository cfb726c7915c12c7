// Shares the names of each node's local topics, so that no node creates one of them by itself.
// SPDX-License-Identifier: Apache-2.0
//
// The value of local/<id> has each name between two line feeds. A node with local topics registers
// with a feature, and the other nodes then create no topic automatically until that entry exists.
#include "broker/registry/local.h"
#include "broker/registry/node.h"
#include "broker/registry/state.h"
#include "broker/state.h"
#include "cluster/control/lifecycle.h"
#include "cluster/create.h"
#include "cluster/metadata/image.h"

#define PREFIX "local/"

static const struct broker_registry_entry *entry_of(const struct broker_registry *registry,
                                                    int32_t node)
{
    char key[BROKER_REGISTRY_NODE_KEY_SIZE];
    return broker_registry_get(registry, broker_registry_node_key(PREFIX, node, key));
}

/* --- this node's entry ------------------------------------------------------------------------ */

static void written(struct broker_registry_call *call)
{
    struct broker_registry *registry = CONTAINER_OF(call, struct broker_registry, local_write);
    registry->is_local_busy = false;
    registry->is_local_stored &= !call->err;
}

static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    CONTAINER_OF(listener, struct broker_registry, local_topics)->is_local_stored &=
        before && after;
}

void broker_registry_local_update(struct broker_registry *registry)
{
    struct core *core = registry->core;
    int32_t self = broker_node_id(broker_of(core));
    char key[BROKER_REGISTRY_NODE_KEY_SIZE];
    struct text names = {0};
    if (!registry->topic || !registry->is_current || registry->is_local_busy ||
        registry->is_local_stored)
        return;
    text_add_text(&names, "\n");
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
    for (; topic; topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, topic->name))
        if (!topic->internal)
            text_add_format(&names, "%.*s\n", (int)topic->name.size,
                            (const char *)topic->name.data);
    const struct broker_registry_entry *entry = entry_of(registry, self);
    const struct broker_registry_change change = {broker_registry_node_key(PREFIX, self, key),
                                                  text_slice(&names)};
    registry->is_local_stored = !names.failed;
    if (!names.failed && (entry ? !slice_equal(entry->value, change.value)
                                : names.size > 1 || registry->had_local_topics)) {
        registry->is_local_busy = true;
        broker_registry_write(registry, 0, &change, 1, &registry->local_write);
    }
    text_deinit(&names);
}

/* --- the entries of all nodes ----------------------------------------------------------------- */

static bool lists(struct slice names, struct slice name)
{
    const uint8_t *at = names.data, *end = names.data + names.size, *stop;
    for (; (stop = memchr(at, '\n', (size_t)(end - at))); at = stop + 1)
        if (slice_equal(slice_make(at, (size_t)(stop - at)), name))
            return true;
    return false;
}

static bool may_have(const struct broker_registry *registry,
                     const struct kafka_register_broker_record *node, struct slice name)
{
    const struct broker_registry_entry *entry = entry_of(registry, node->broker_id);
    if (entry)
        return lists(entry->value, name);
    if (node->fenced || (!registry->topic && !registry->is_required))
        return false;
    for (size_t i = 0; i < node->features_count; i++)
        if (slice_equal_text(node->features[i].name, CLUSTER_LIFECYCLE_LOCAL_TOPICS))
            return true;
    return false;
}

int32_t broker_registry_local_holder(struct core *core, const struct cluster_image *image,
                                     struct slice name)
{
    const struct broker *broker = broker_of(core);
    const struct broker_topic *local = broker_topic_find(core, BROKER_SCOPE_LOCAL, name);
    const struct cluster_entry *entry = cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
    int32_t self = broker_node_id(broker), holder = local && !local->internal ? self : -1;
    struct arena arena;
    arena_init(&arena, 0);
    for (; entry && holder < 0; entry = cluster_image_next(entry)) {
        struct cluster_record record;
        if (cluster_record_decode(entry->value, &arena, &record, NULL) == ERR_OK &&
            record.register_broker.broker_id != self &&
            may_have(broker->registry, &record.register_broker, name))
            holder = record.register_broker.broker_id;
    }
    arena_deinit(&arena);
    return holder;
}

void broker_registry_local_init(struct broker_registry *registry)
{
    registry->local_write.done = written;
    registry->local_topics.changed = topic_changed;
    broker_topic_listen(registry->core, &registry->local_topics);
}

void broker_registry_local_guard(struct core *core)
{
    struct broker *broker = broker_of(core);
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
    while (topic && topic->internal)
        topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, topic->name);
    broker->registry->had_local_topics = topic != NULL;
    cluster_create_guard(broker->cluster, broker_registry_local_holder, topic != NULL);
}
