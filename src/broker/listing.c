// Lists brokers, topics and partitions from the local topics or from the metadata image.
// SPDX-License-Identifier: Apache-2.0
#include "broker/listing.h"

#include "broker/owner.h"
#include "broker/query_names.h"
#include "cluster/cluster.h"
#include "cluster/describe.h"
#include "cluster/metadata/image.h"

void *broker_listing_alloc(struct broker_listing *listing, size_t count, size_t size)
{
    void *memory = arena_alloc_array(listing->arena, count, size);
    listing->has_failed |= !memory;
    return memory;
}

struct slice broker_listing_copy(struct broker_listing *listing, struct slice text)
{
    struct slice copy = arena_copy(listing->arena, text);
    listing->has_failed |= text.data && !copy.data;
    return copy;
}

/* --- records ---------------------------------------------------------------------------------- */

static bool record_decode(struct broker_listing *listing, const struct cluster_entry *entry,
                          struct cluster_record *out)
{
    if (entry && cluster_record_decode(entry->value, listing->arena, out, NULL) != ERR_OK)
        listing->has_failed = true;
    return entry && !listing->has_failed;
}

size_t broker_listing_record_count(const struct broker_listing *listing,
                                   enum cluster_record_type type)
{
    return listing->image ? cluster_image_count(listing->image, type) : 0;
}

bool broker_listing_record_next(struct broker_listing *listing, enum cluster_record_type type,
                                const struct cluster_entry **position, struct cluster_record *out)
{
    if (!listing->image)
        return false;
    *position =
        *position ? cluster_image_next(*position) : cluster_image_first(listing->image, type);
    return record_decode(listing, *position, out);
}

void broker_listing_features(struct broker_listing *listing, struct broker_listing_features *out)
{
    static const struct broker_listing_feature supported[] = {
#define CLUSTER_FEATURE(name, min, max) {SLICE_LITERAL(name), min, max, 0},
#include "cluster/metadata/features.def"
#undef CLUSTER_FEATURE
    };
    struct broker_listing_feature *items =
        listing->image ? broker_listing_alloc(listing, 1, sizeof(supported)) : NULL;
    if (!items)
        return;
    for (size_t i = 0; i < COUNT_OF(supported); i++) {
        items[i] = supported[i];
        items[i].level = cluster_image_feature(listing->image, (const char *)items[i].name.data);
    }
    *out = (struct broker_listing_features){items, COUNT_OF(supported),
                                            cluster_describe_offset(listing->cluster)};
}

/* --- brokers ---------------------------------------------------------------------------------- */

const struct broker_listing_node *broker_listing_node(const struct broker_listing *listing,
                                                      int32_t id)
{
    for (size_t i = 0; i < listing->node_count; i++)
        if (listing->nodes[i].id == id)
            return &listing->nodes[i];
    return NULL;
}

bool broker_listing_is_alive(const struct broker_listing_node *node)
{
    return node && !node->is_fenced && node->host.data;
}

static void node_add(struct broker_listing *listing, const struct kafka_register_broker_record *in)
{
    struct broker_listing_node *node = &listing->nodes[listing->node_count++];
    node->id = in->broker_id;
    node->is_fenced = in->fenced;
    node->rack = broker_listing_copy(listing, in->rack);
    for (size_t i = 0; i < in->end_points_count; i++) {
        if (!slice_equal_text(in->end_points[i].name, listing->listener))
            continue;
        node->host = broker_listing_copy(listing, in->end_points[i].host);
        node->port = in->end_points[i].port;
    }
}

static int32_t controller_choose(const struct broker_listing *listing)
{
    int32_t here = broker_node_id(broker_of(listing->core));
    if (broker_listing_is_alive(broker_listing_node(listing, here)))
        return here;
    size_t count = listing->node_count, start = count ? core_random(listing->core) % count : 0;
    for (size_t i = 0; i < count; i++)
        if (broker_listing_is_alive(&listing->nodes[(start + i) % count]))
            return listing->nodes[(start + i) % count].id;
    return -1;
}

enum err broker_listing_open(struct broker_listing *listing, struct core *core)
{
    const enum cluster_record_type type = CLUSTER_RECORD_REGISTER_BROKER;
    const struct cluster_entry *position = NULL;
    struct cluster_record record;
    listing->core = core;
    if (!listing->cluster) {
        listing->cluster_id = slice_text(broker_cluster_id(broker_of(core)));
        listing->nodes = &listing->self;
        listing->node_count = 1;
        listing->controller_id = listing->self.id;
        return ERR_OK;
    }
    CHECK(core_id(core) == 0);
    listing->image = cluster_ops.metadata(listing->cluster);
    if (!listing->image)
        return ERR_LOADING;
    listing->cluster_id = slice_text(cluster_describe_id(listing->cluster));
    listing->node_count = 0;
    listing->nodes = broker_listing_alloc(listing, broker_listing_record_count(listing, type),
                                          sizeof(*listing->nodes));
    while (listing->nodes && broker_listing_record_next(listing, type, &position, &record))
        node_add(listing, &record.register_broker);
    if (listing->has_failed)
        return ERR_NO_MEMORY;
    listing->controller_id = controller_choose(listing);
    return ERR_OK;
}

const struct broker_listing_node *broker_listing_coordinator(const struct broker_listing *listing,
                                                             enum broker_coordinator type,
                                                             struct slice key)
{
    if (!listing->image)
        return &listing->self;
    const struct broker_listing_node *node = broker_listing_node(
        listing, cluster_describe_coordinator(listing->cluster, (unsigned)type, key));
    return broker_listing_is_alive(node) ? node : NULL;
}

/* --- topics ----------------------------------------------------------------------------------- */

static bool local_topic(const struct broker_topic *topic, struct broker_listing_topic *out)
{
    if (topic)
        *out = (struct broker_listing_topic){
            .name = topic->name,
            .id = topic->id,
            .partition_count = topic->partition_count,
            .is_internal = topic->internal,
            .is_unlisted = topic->internal && broker_query_names_is_private(topic->name),
            .local = topic};
    return topic != NULL;
}

/* Always returns true. */
static bool cluster_topic(const struct broker_listing *listing, struct slice name,
                          const struct uuid *id, struct broker_listing_topic *out)
{
    *out = (struct broker_listing_topic){
        .name = name,
        .id = *id,
        .is_internal = cluster_image_topic_is_internal(name) || broker_query_names_has(name) ||
                       slice_equal_text(name, BROKER_QUERY_NAMES_AUDIT),
        .is_unlisted = broker_query_names_is_private(name),
    };
    for (const struct cluster_entry *each = cluster_image_partition_first(listing->image, id); each;
         each = cluster_image_partition_next(each))
        out->partition_count++;
    return true;
}

bool broker_listing_find(const struct broker_listing *listing, struct slice name,
                         struct broker_listing_topic *out)
{
    struct uuid id;
    if (!listing->image)
        return local_topic(broker_topic_find(listing->core, BROKER_SCOPE_LOCAL, name), out);
    return cluster_image_topic(listing->image, name, &id) && cluster_topic(listing, name, &id, out);
}

bool broker_listing_name(const struct broker_listing *listing, const struct uuid *id,
                         struct slice *out)
{
    return listing->image && cluster_image_topic_name(listing->image, id, out);
}

bool broker_listing_find_id(const struct broker_listing *listing, const struct uuid *id,
                            struct broker_listing_topic *out)
{
    struct slice name;
    if (!listing->image)
        return local_topic(broker_topic_find_id(listing->core, BROKER_SCOPE_LOCAL, id), out);
    return cluster_image_topic_name(listing->image, id, &name) &&
           cluster_topic(listing, name, id, out);
}

bool broker_listing_after(const struct broker_listing *listing, struct slice name,
                          struct broker_listing_topic *out)
{
    struct uuid id;
    if (!listing->image)
        return local_topic(broker_topic_after(listing->core, BROKER_SCOPE_LOCAL, name), out);
    return cluster_image_topic_after(listing->image, name, &name, &id) &&
           cluster_topic(listing, name, &id, out);
}

bool broker_listing_is_back(const struct broker_listing *listing, struct slice name)
{
    return broker_topic_name_is_back(listing->core, name);
}

size_t broker_listing_topic_count(const struct broker_listing *listing)
{
    return listing->image ? cluster_image_count(listing->image, CLUSTER_RECORD_TOPIC)
                          : broker_topic_count(listing->core);
}

/* --- partitions ------------------------------------------------------------------------------- */

static struct broker_listing_ids ids_of(struct broker_listing *listing, int32_t *ids, size_t count)
{
    return (struct broker_listing_ids){ids ? ids : &listing->self.id, ids ? count : 0};
}

static void local_partition(const struct broker_partition *partition, int32_t *self,
                            struct broker_listing_partition *out)
{
    bool is_offline = broker_partition_is_offline(partition);
    out->leader = is_offline ? -1 : *self;
    out->leader_epoch = broker_partition_epoch(partition);
    out->replicas = (struct broker_listing_ids){self, 1};
    *(is_offline ? &out->offline : &out->in_sync) = out->replicas;
}

static void cluster_partition(struct broker_listing *listing,
                              const struct kafka_partition_record *in,
                              struct broker_listing_partition *out)
{
    const struct broker_listing_node *leader = broker_listing_node(listing, in->leader);
    int32_t *offline = broker_listing_alloc(listing, in->replicas_count, sizeof(*offline));
    size_t count = 0;
    for (size_t i = 0; offline && i < in->replicas_count; i++)
        if (!broker_listing_is_alive(broker_listing_node(listing, in->replicas[i])))
            offline[count++] = in->replicas[i];
    *out = (struct broker_listing_partition){
        .leader = broker_listing_is_alive(leader) ? in->leader : -1,
        .leader_epoch = in->leader_epoch,
        .lacks_listener = leader && !leader->is_fenced && !leader->host.data,
        .replicas = ids_of(listing, in->replicas, in->replicas_count),
        .in_sync = ids_of(listing, in->isr, in->isr_count),
        .offline = ids_of(listing, offline, count),
        .eligible =
            ids_of(listing, in->eligible_leader_replicas, in->eligible_leader_replicas_count),
        .last_eligible = ids_of(listing, in->last_known_elr, in->last_known_elr_count),
    };
}

struct broker_listing_partition broker_listing_partition(struct broker_listing *listing,
                                                         const struct broker_listing_topic *topic,
                                                         uint32_t index)
{
    const struct broker_listing_ids none = ids_of(listing, NULL, 0);
    struct broker_listing_partition out = {-1, -1, false, none, none, none, none, none};
    struct cluster_record record;
    if (topic->local)
        local_partition(topic->local->partitions[index], &listing->self.id, &out);
    else if (record_decode(
                 listing, cluster_image_partition_entry(listing->image, &topic->id, (int32_t)index),
                 &record))
        cluster_partition(listing, &record.partition, &out);
    return out;
}
