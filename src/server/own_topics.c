// Looks for a partition to extend after each change of the metadata, one request at a time.
// SPDX-License-Identifier: Apache-2.0
#include "server/own_topics.h"

#include "broker/query_names.h"
#include "broker/registry/registry.h"
#include "cluster/metadata/image.h"
#include "cluster/minimum.h"
#include "lib/base/units.h"

#define PAUSE_MS    200 /* for the metadata to show the result of a request */
#define RETRY_MS    5000
#define AGE_MS_MAX  3000 /* of the metadata; a request from older data could undo a later move */
#define NAME_PREFIX "_"  /* of all these topics */

/* One search for the next request. */
struct search {
    struct server_own_topics *topics;
    const struct cluster_image *image;
    struct cluster_query_nodes nodes;
    struct arena arena;
};

static void wake_in(struct server_own_topics *topics, uint64_t delay_ms)
{
    core_timer_set(topics->core, &topics->timer, core_now_ns(topics->core) + delay_ms * NS_PER_MS);
}

static bool is_own(struct slice name)
{
    return (broker_query_names_has(name) && !broker_query_names_is_private(name)) ||
           slice_equal_text(name, BROKER_QUERY_NAMES_AUDIT) || slice_equal_text(name, "_schemas");
}

static bool are_live(struct search *search, const int32_t *ids, size_t count)
{
    struct kafka_register_broker_record broker;
    for (size_t i = 0; i < count; i++)
        if (!cluster_image_broker(search->image, ids[i], &search->arena, &broker) || broker.fenced)
            return false;
    return true;
}

static void replicas_add(struct search *search, const struct kafka_partition_record *partition)
{
    struct server_own_topics *topics = search->topics;
    const struct broker_registry *registry = broker_registry_of(topics->core);
    size_t *count = &topics->admin.replica_count;
    size_t first = (size_t)partition->topic_id.bytes[0] + (size_t)partition->partition_id;
    for (*count = 0; *count < partition->replicas_count; ++*count)
        topics->replicas[*count] = partition->replicas[*count];
    for (size_t i = 0; i < search->nodes.live_count && *count < COUNT_OF(topics->replicas); i++) {
        int32_t id = search->nodes.ids[(first + i) % search->nodes.live_count];
        size_t at = 0;
        while (at < *count && topics->replicas[at] != id)
            at++;
        if (at == *count && !(registry && broker_registry_is_leaving(registry, id)))
            topics->replicas[(*count)++] = id;
    }
}

/* An extension to a node that has failed meanwhile is cancelled, because it might never complete,
 * and would keep repair away. */
static bool partition_plan(struct search *search, const struct kafka_partition_record *partition)
{
    struct cluster_admin *admin = &search->topics->admin;
    size_t adding = partition->adding_replicas_count;
    if (partition->leader != search->topics->node_id || partition->removing_replicas_count > 0 ||
        partition->replicas_count >= CLUSTER_QUERY_NODES_REPLICAS + adding)
        return false;
    admin->partition = partition->partition_id;
    admin->kind = adding > 0 ? CLUSTER_ADMIN_CANCEL : CLUSTER_ADMIN_REASSIGN;
    if (adding > 0)
        return !are_live(search, partition->adding_replicas, adding);
    replicas_add(search, partition);
    return admin->replica_count > partition->replicas_count;
}

/* Returns true if it has filled in a request. */
static bool topic_plan(struct search *search, const struct uuid *id)
{
    const struct cluster_entry *each = cluster_image_partition_first(search->image, id);
    bool is_complete = true, leads_first = false;
    for (; each; each = cluster_image_partition_next(each)) {
        struct cluster_record record;
        const struct kafka_partition_record *partition = &record.partition;
        if (cluster_record_decode(each->value, &search->arena, &record, NULL) != ERR_OK)
            return false;
        if (partition_plan(search, partition))
            return true;
        is_complete &= partition->isr_count >= CLUSTER_QUERY_NODES_REPLICAS;
        leads_first |= partition->partition_id == 0 && partition->leader == search->topics->node_id;
    }
    search->topics->admin.kind = CLUSTER_ADMIN_CONFIGURE;
    return is_complete && leads_first;
}

static void request_done(struct cluster_admin *admin)
{
    struct server_own_topics *topics = CONTAINER_OF(admin, struct server_own_topics, admin);
    topics->is_busy = false;
    if (admin->err == ERR_CANCELLED)
        return;
    if (admin->err && admin->err != ERR_NOT_FOUND && admin->err != topics->reported)
        log_warn(core_logger(topics->core), "cluster", "cannot add replicas to the topic %.*s: %s",
                 (int)admin->topic.size, (const char *)admin->topic.data, admin->error.text);
    topics->reported = admin->err;
    wake_in(topics, admin->err ? RETRY_MS : PAUSE_MS);
}

/* Returns the topic of the request that it has filled in, or null. */
static struct slice request_plan(struct search *search)
{
    struct slice name = SLICE_LITERAL(NAME_PREFIX);
    struct uuid id;
    while (cluster_image_topic_after(search->image, name, &name, &id) &&
           name.data[0] == NAME_PREFIX[0])
        if (is_own(name) && slice_equal_text(cluster_minimum_stored(search->image, name), "1") &&
            topic_plan(search, &id))
            return name;
    return SLICE_NULL;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct server_own_topics *topics = CONTAINER_OF(timer, struct server_own_topics, timer);
    struct search search = {.topics = topics, .image = cluster_ops.metadata(topics->cluster)};
    if (!search.image)
        return;
    topics->setting = (struct cluster_admin_setting){.name = SLICE_LITERAL(CLUSTER_MINIMUM_NAME),
                                                     .value = SLICE_LITERAL("2")};
    topics->admin = (struct cluster_admin){.done = request_done,
                                           .replicas = topics->replicas,
                                           .settings = &topics->setting,
                                           .setting_count = 1};
    text_clear(&topics->topic);
    arena_init(&search.arena, 0);
    if (cluster_query_nodes_list(topics->cluster, &search.arena, &search.nodes))
        text_add(&topics->topic, slice_or_empty(request_plan(&search)));
    arena_deinit(&search.arena);
    topics->admin.topic = text_slice(&topics->topic);
    topics->is_busy = topics->topic.size > 0 && cluster_admin_has_lease(topics->cluster) &&
                      cluster_admin_is_current(topics->cluster, AGE_MS_MAX);
    if (topics->is_busy)
        cluster_admin_send(topics->cluster, &topics->admin);
    else if (topics->topic.size > 0)
        wake_in(topics, RETRY_MS);
}

static void metadata_changed(struct cluster_listener *listener)
{
    struct server_own_topics *topics = CONTAINER_OF(listener, struct server_own_topics, listener);
    if (!topics->is_busy && !core_timer_is_set(&topics->timer))
        wake_in(topics, PAUSE_MS);
}

void server_own_topics_open(struct server_own_topics *topics, struct reactor *reactor,
                            struct cluster *cluster)
{
    struct core *core = reactor_core(reactor, 0);
    *topics = (struct server_own_topics){.core = core,
                                         .cluster = cluster,
                                         .node_id = broker_node_id(broker_of(core)),
                                         .listener.changed = metadata_changed};
    core_timer_init(&topics->timer, timer_run);
    cluster_listen(cluster, &topics->listener);
}

void server_own_topics_close(struct server_own_topics *topics)
{
    if (!topics->core)
        return;
    list_remove(&topics->listener.node);
    core_timer_cancel(topics->core, &topics->timer);
    text_deinit(&topics->topic);
}
