// Builds the table of nodes and the list of a partition's replicas from the cluster's metadata.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/meta/nodes.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "cluster/metadata/image.h"

/* --- nodes ------------------------------------------------------------------------------------ */

static enum err add_broker(struct jetstream_nodes *nodes, const struct broker_registry *registry,
                           const struct kafka_register_broker_record *broker)
{
    char key[BROKER_REGISTRY_NODE_KEY_SIZE];
    struct jetstream_nodes_item *item = &nodes->items[nodes->count];
    const struct broker_registry_entry *entry = broker_registry_get(
        registry, broker_registry_node_key(BROKER_REGISTRY_NODE_PREFIX, broker->broker_id, key));
    enum err err =
        entry ? broker_registry_node_parse(entry, &nodes->arena, &item->node) : ERR_NOT_FOUND;
    if (err)
        return err;
    item->node.wanted = broker_registry_node_wanted(registry, broker->broker_id);
    item->is_online = !broker->fenced && !broker->in_controlled_shutdown;
    if (!jetstream_source_config_name_hash(item->node.name, item->peer_id))
        return ERR_NO_MEMORY;
    nodes->count++;
    return ERR_OK;
}

struct jetstream_nodes *jetstream_nodes_new(const struct broker_registry *registry,
                                            const struct cluster_image *image)
{
    struct jetstream_nodes *nodes = calloc(1, sizeof(*nodes));
    if (!nodes)
        return NULL;
    atomic_init(&nodes->refs, 1);
    arena_init(&nodes->arena, 0);
    nodes->items =
        arena_alloc_array(&nodes->arena, cluster_image_count(image, CLUSTER_RECORD_REGISTER_BROKER),
                          sizeof(*nodes->items));
    bool is_built = nodes->items != NULL;
    const struct cluster_entry *at = cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
    for (; at && is_built; at = cluster_image_next(at)) {
        struct cluster_record record;
        is_built = cluster_record_decode(at->value, &nodes->arena, &record, NULL) == ERR_OK &&
                   add_broker(nodes, registry, &record.register_broker) != ERR_NO_MEMORY;
    }
    if (is_built)
        return nodes;
    jetstream_nodes_unref(nodes);
    return NULL;
}

struct jetstream_nodes *jetstream_nodes_ref(struct jetstream_nodes *nodes)
{
    if (nodes)
        atomic_fetch_add_explicit(&nodes->refs, 1, memory_order_relaxed);
    return nodes;
}

void jetstream_nodes_unref(struct jetstream_nodes *nodes)
{
    if (!nodes || atomic_fetch_sub_explicit(&nodes->refs, 1, memory_order_acq_rel) > 1)
        return;
    arena_deinit(&nodes->arena);
    free(nodes);
}

bool jetstream_nodes_agree(const struct jetstream_nodes *a, const struct jetstream_nodes *b)
{
    bool is_same = a && b && a->count == b->count;
    for (size_t i = 0; is_same && i < a->count; i++)
        is_same = a->items[i].node.id == b->items[i].node.id &&
                  a->items[i].is_online == b->items[i].is_online;
    return is_same;
}

const struct jetstream_nodes_item *jetstream_nodes_find(const struct jetstream_nodes *nodes,
                                                        int32_t id)
{
    for (size_t i = 0; nodes && i < nodes->count; i++)
        if (nodes->items[i].node.id == id)
            return &nodes->items[i];
    return NULL;
}

const struct jetstream_nodes_item *jetstream_nodes_find_named(const struct jetstream_nodes *nodes,
                                                              struct slice name)
{
    for (size_t i = 0; nodes && i < nodes->count; i++)
        if (slice_equal(nodes->items[i].node.name, name) ||
            slice_equal_text(name, nodes->items[i].peer_id))
            return &nodes->items[i];
    return NULL;
}

bool jetstream_nodes_is_online(const struct jetstream_nodes *nodes, int32_t id)
{
    const struct jetstream_nodes_item *item = jetstream_nodes_find(nodes, id);
    return item && item->is_online;
}

/* --- replicas --------------------------------------------------------------------------------- */

static bool has_id(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static struct jetstream_members *members_new(const struct kafka_partition_record *p)
{
    struct jetstream_members *members =
        calloc(1, sizeof(*members) + p->replicas_count * sizeof(members->items[0]));
    if (!members)
        return NULL;
    members->leader = p->leader;
    members->leader_epoch = p->leader_epoch;
    members->is_moving = p->adding_replicas_count + p->removing_replicas_count > 0;
    members->count = p->replicas_count;
    for (size_t i = 0; i < p->replicas_count; i++) {
        int32_t id = p->replicas[i];
        members->items[i] = (struct jetstream_member){
            .id = id,
            .is_in_sync = has_id(p->isr, p->isr_count, id),
            .is_adding = has_id(p->adding_replicas, p->adding_replicas_count, id),
            .is_removing = has_id(p->removing_replicas, p->removing_replicas_count, id),
        };
    }
    return members;
}

enum err jetstream_nodes_members(const struct cluster_image *image, const struct uuid *topic_id,
                                 struct jetstream_members **out)
{
    struct kafka_partition_record partition;
    struct arena arena;
    if (!image || !cluster_image_partition_entry(image, topic_id, 0))
        return ERR_NOT_FOUND;
    arena_init(&arena, 0);
    struct jetstream_members *members =
        cluster_image_partition(image, topic_id, 0, &arena, &partition) ? members_new(&partition)
                                                                        : NULL;
    arena_deinit(&arena);
    if (!members)
        return ERR_NO_MEMORY;
    *out = members;
    return ERR_OK;
}

const struct jetstream_member *jetstream_nodes_member(const struct jetstream_members *members,
                                                      int32_t id)
{
    for (size_t i = 0; members && i < members->count; i++)
        if (members->items[i].id == id)
            return &members->items[i];
    return NULL;
}

struct jetstream_entry_nodes jetstream_nodes_of_members(const struct jetstream_members *members,
                                                        bool is_target)
{
    struct jetstream_entry_nodes nodes = {.count = 0};
    for (int rank = 0; members && rank < 3; rank++) {
        for (size_t i = 0; i < members->count && nodes.count < JETSTREAM_REPLICAS_MAX; i++) {
            const struct jetstream_member *member = &members->items[i];
            if (rank == (member->id != members->leader) + !member->is_in_sync &&
                !(is_target ? member->is_removing : member->is_adding))
                nodes.ids[nodes.count++] = member->id;
        }
    }
    return nodes;
}
