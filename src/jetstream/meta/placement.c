// Filters the nodes by state, tags and storage, and prefers those with the fewest replicas.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/meta/placement.h"

#include <stdlib.h>

#include "jetstream/lifecycle/admission.h"
#include "lib/bus/peers.h"

struct candidate {
    const struct jetstream_nodes_item *item;
    size_t replica_count;
    size_t replicated_count; /* the replicas of streams that have several */
    size_t leader_count;
    uint64_t reserved; /* bytes of the stream's kind of storage */
    uint64_t used;
};

/* Why nodes were passed over. */
struct reasons {
    bool is_offline;
    bool is_leaving;
    bool has_exclude_tag;
    bool lacks_storage;
    bool lacks_unique_tag;
    bool is_full;
    struct slice missing_tag;
    struct slice excluded_tag;
};

/* Returns the first tag of the placement that the node violates, or a null slice. */
static struct slice violated_tag(const struct broker_registry_node *node,
                                 const struct jetstream_stream_config *config)
{
    for (size_t i = 0; i < config->placement_tag_count; i++) {
        struct slice tag = slice_or_empty(config->placement_tags[i]);
        if (!broker_registry_node_satisfies(node, tag))
            return tag;
    }
    return SLICE_NULL;
}

bool jetstream_placement_matches(const struct broker_registry_node *node,
                                 const struct jetstream_stream_config *config)
{
    return !violated_tag(node, config).data;
}

struct jetstream_entry_nodes jetstream_placement_of(const struct jetstream_row *row)
{
    const struct jetstream_entry *entry = row->stream.entry;
    return entry->desired.count > 0 ? entry->desired
                                    : jetstream_nodes_of_members(row->members, true);
}

/* --- load ------------------------------------------------------------------------------------- */

/* Leadership returns to the first replica, so the present leader says little about the load. */
static int32_t preferred_leader(const struct jetstream_row *row,
                                const struct jetstream_entry_nodes *placed)
{
    for (size_t i = 0; row->stream.entry->desired.count == 0 && i < row->members->count; i++)
        if (!row->members->items[i].is_removing)
            return row->members->items[i].id;
    return placed->ids[0];
}

static void add_load(const struct jetstream_nodes *nodes, struct candidate *candidates,
                     const struct jetstream_row *row, enum jetstream_storage storage)
{
    const struct jetstream_stream_config *config = row->stream.entry->config;
    struct jetstream_entry_nodes placed = jetstream_placement_of(row);
    for (size_t i = 0; i < placed.count; i++) {
        const struct jetstream_nodes_item *item = jetstream_nodes_find(nodes, placed.ids[i]);
        if (!item)
            continue;
        struct candidate *candidate = &candidates[item - nodes->items];
        candidate->replica_count++;
        candidate->replicated_count += config->replicas > 1;
        candidate->leader_count += placed.ids[i] == preferred_leader(row, &placed);
        if (config->storage != storage)
            continue;
        candidate->used += row->size;
        if (__builtin_add_overflow(candidate->reserved, MAX(config->max_bytes, INT64_C(0)),
                                   &candidate->reserved))
            candidate->reserved = UINT64_MAX;
    }
}

static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *left = a, *right = b;
    if (left->item->is_online != right->item->is_online)
        return left->item->is_online ? -1 : 1;
    if (left->item->node.is_memory_full != right->item->node.is_memory_full)
        return left->item->node.is_memory_full ? 1 : -1;
    if (left->replica_count != right->replica_count)
        return left->replica_count < right->replica_count ? -1 : 1;
    if (left->leader_count != right->leader_count)
        return left->leader_count < right->leader_count ? -1 : 1;
    return left->item->node.id < right->item->node.id ? -1 : 1;
}

/* Returns all nodes, the best first, or NULL if out of memory. */
static struct candidate *candidates_new(const struct jetstream_directory *directory,
                                        const struct jetstream_placement *placement)
{
    const struct jetstream_nodes *nodes = directory->nodes;
    struct candidate *candidates = calloc(nodes->count + 1, sizeof(*candidates));
    if (!candidates)
        return NULL;
    for (size_t i = 0; i < nodes->count; i++)
        candidates[i].item = &nodes->items[i];
    const struct jetstream_directory_stream *at = jetstream_directory_first(directory, SLICE_NULL);
    for (; at; at = jetstream_directory_next(at, false))
        if (jetstream_state_row(at) != placement->row)
            add_load(nodes, candidates, jetstream_state_row(at), placement->config->storage);
    qsort(candidates, nodes->count, sizeof(*candidates), compare_candidates);
    return candidates;
}

/* --- filters ---------------------------------------------------------------------------------- */

/* A placement that itself names a tag with the unique prefix turns the check off. */
static bool is_unique(const struct jetstream_directory *directory,
                      const struct jetstream_placement *placement,
                      const struct broker_registry_node *node)
{
    const struct jetstream_stream_config *config = placement->config;
    struct slice prefix = directory->js->options.unique_tag;
    if (prefix.size == 0 ||
        broker_registry_node_prefixed(config->placement_tags, config->placement_tag_count, prefix)
            .data)
        return true;
    struct slice tag = broker_registry_node_prefixed(node->tags, node->tag_count, prefix);
    for (size_t i = 0; tag.data && i < placement->nodes.count; i++) {
        const struct broker_registry_node *other =
            jetstream_directory_node(directory, placement->nodes.ids[i]);
        if (other && broker_registry_node_has_tag(other, tag))
            return false;
    }
    return tag.data != NULL;
}

static bool has_room(const struct candidate *candidate,
                     const struct jetstream_stream_config *config)
{
    const struct broker_registry_node *node = &candidate->item->node;
    int64_t max = config->storage == JETSTREAM_STORAGE_MEMORY ? node->memory_size_max
                                                              : node->storage_size_max;
    return jetstream_admission_has_room(config, max, MAX(candidate->reserved, candidate->used));
}

/* Whether max_ha_assets keeps the node from getting a replica of this stream. */
static bool is_full(const struct jetstream_directory *directory, const struct candidate *candidate,
                    const struct jetstream_stream_config *config)
{
    int64_t max = directory->js->options.limits.replicated_max;
    return max > 0 && config->replicas > 1 && candidate->replicated_count >= (size_t)max;
}

/* Whether the nodes that keep their replicas allow the stream to become a replicated one. */
static bool may_replicate(const struct jetstream_directory *directory,
                          const struct jetstream_placement *placement,
                          const struct candidate *candidates)
{
    if (placement->row && placement->row->stream.entry->config->replicas > 1)
        return true;
    for (size_t i = 0; i < directory->nodes->count; i++)
        if (jetstream_entry_nodes_has(&placement->nodes, candidates[i].item->node.id) &&
            is_full(directory, &candidates[i], placement->config))
            return false;
    return true;
}

static bool qualifies(const struct jetstream_directory *directory,
                      const struct jetstream_placement *placement,
                      const struct candidate *candidate, struct reasons *reasons)
{
    const struct broker_registry_node *node = &candidate->item->node;
    struct slice tag = violated_tag(node, placement->config);
    bool has_majority = (int64_t)placement->nodes.count > placement->config->replicas / 2;
    if (node->wanted == BROKER_REGISTRY_REMOVED || node == placement->excluded ||
        jetstream_entry_nodes_has(&placement->nodes, node->id))
        return false;
    if (node->wanted != BROKER_REGISTRY_IN_SERVICE)
        reasons->is_leaving = true;
    else if (broker_registry_node_has_tag(node, SLICE_LITERAL(BROKER_REGISTRY_NODE_EXCLUDED)))
        reasons->has_exclude_tag = true;
    else if (tag.size > 0 && tag.data[0] == '!')
        reasons->excluded_tag = slice_make(tag.data + 1, tag.size - 1);
    else if (tag.data)
        reasons->missing_tag = tag;
    else if (!has_room(candidate, placement->config))
        reasons->lacks_storage = true;
    else if (is_full(directory, candidate, placement->config))
        reasons->is_full = true;
    else if (!is_unique(directory, placement, node))
        reasons->lacks_unique_tag = true;
    else if (!candidate->item->is_online && (placement->row || !has_majority))
        reasons->is_offline = true;
    else
        return true;
    return false;
}

static void refuse(const struct reasons *reasons, struct jetstream_api_error *api_error)
{
    struct slice missing = slice_or_empty(reasons->missing_tag);
    struct slice excluded = slice_or_empty(reasons->excluded_tag);
    jetstream_api_error_format(
        api_error, JETSTREAM_ERROR_CLUSTER_NO_PEERS,
        "no suitable peers for placement%s%s%s%s%s%s%s%.*s%s%s%.*s%s",
        reasons->is_offline ? ", peer offline" : "",
        reasons->is_leaving ? ", peer is being emptied (see leat cluster leave --cancel)" : "",
        reasons->has_exclude_tag ? ", exclude tag set" : "",
        reasons->lacks_storage ? ", insufficient storage" : "",
        reasons->is_full ? ", max_ha_assets reached" : "",
        reasons->lacks_unique_tag ? ", server tag not unique" : "",
        reasons->missing_tag.data ? ", tags not matched ['" : "", (int)missing.size,
        (const char *)missing.data, reasons->missing_tag.data ? "']" : "",
        reasons->excluded_tag.data ? ", tags excluded ['" : "", (int)excluded.size,
        (const char *)excluded.data, reasons->excluded_tag.data ? "']" : "");
}

/* --- choosing --------------------------------------------------------------------------------- */

static void choose(const struct jetstream_directory *directory,
                   struct jetstream_placement *placement, const struct candidate *candidates,
                   struct reasons *reasons)
{
    struct jetstream_entry_nodes *nodes = &placement->nodes;
    const struct candidate *leader = NULL;
    for (size_t i = 0;
         i < directory->nodes->count && (int64_t)nodes->count < placement->config->replicas; i++) {
        const struct candidate *candidate = &candidates[i];
        if (!qualifies(directory, placement, candidate, reasons))
            continue;
        size_t at = nodes->count++;
        nodes->ids[at] = candidate->item->node.id;
        if (placement->row || !candidate->item->is_online ||
            (leader && leader->leader_count <= candidate->leader_count))
            continue;
        leader = candidate;
        nodes->ids[at] = nodes->ids[0];
        nodes->ids[0] = candidate->item->node.id;
    }
}

bool jetstream_placement_fill(const struct jetstream_directory *directory,
                              struct jetstream_placement *placement,
                              struct jetstream_api_error *api_error)
{
    const struct jetstream_stream_config *config = placement->config;
    struct reasons reasons = {.is_offline = false};
    if (config->placement_cluster.size > 0 &&
        !slice_equal(config->placement_cluster, directory->js->bus->peers->cluster_name)) {
        refuse(&reasons, api_error);
        return false;
    }
    placement->nodes.count = MIN(placement->nodes.count, (size_t)config->replicas);
    if (placement->row && placement->nodes.count == (size_t)config->replicas)
        return true;
    struct candidate *candidates = candidates_new(directory, placement);
    if (!candidates || !may_replicate(directory, placement, candidates)) {
        free(candidates);
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return false;
    }
    choose(directory, placement, candidates, &reasons);
    free(candidates);
    if (placement->nodes.count < (size_t)config->replicas)
        refuse(&reasons, api_error);
    return placement->nodes.count == (size_t)config->replicas;
}

bool jetstream_placement_may_grow(const struct jetstream_directory *directory,
                                  const struct jetstream_placement *placement,
                                  struct jetstream_api_error *api_error)
{
    const struct jetstream_stream_config *config = placement->config;
    if (config->max_bytes <= MAX(placement->row->stream.entry->config->max_bytes, INT64_C(0)))
        return true;
    struct candidate *candidates = candidates_new(directory, placement);
    enum jetstream_error error =
        candidates ? JETSTREAM_ERROR_NONE : JETSTREAM_ERROR_INSUFFICIENT_RESOURCES;
    for (size_t i = 0; candidates && i < directory->nodes->count; i++)
        if (jetstream_entry_nodes_has(&placement->nodes, candidates[i].item->node.id) &&
            !has_room(&candidates[i], config))
            error = jetstream_admission_no_room(config);
    free(candidates);
    if (error)
        jetstream_api_error_set(api_error, error);
    return !error;
}
