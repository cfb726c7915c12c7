// Queries each coordinator: lists its groups, counts their members, and fetches their offsets.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/groups.h"

#include <stdlib.h>

#include "cluster/rpc.h"
#include "cluster/state.h"
#include "lib/base/hash.h"
#include "lib/base/shrinkable.h"
#include "lib/wire/kafka_consumer.h"
#include "lib/wire/kafka_consumer_group_describe.h"
#include "lib/wire/kafka_describe_groups.h"
#include "lib/wire/kafka_describe_share_group_offsets.h"
#include "lib/wire/kafka_list_groups.h"
#include "lib/wire/kafka_offset_fetch.h"
#include "lib/wire/kafka_share_group_describe.h"
#include "lib/wire/kafka_streams_group_describe.h"

#define REQUEST_ITEMS_MAX SHRINKABLE("cluster: groups in a request", 100u, 1)

struct cluster_coordinator_query {
    struct cluster_groups *groups;
    int32_t broker;
    struct cluster_rpc rpc;
    unsigned stage;
    struct cluster_group *list;
    size_t count;
    size_t next;                         /* index of the next group for the current stage */
    size_t found;                        /* index of the group that was last found */
    struct cluster_group_member *member; /* the one being read; NULL if members are only counted */
};

/* One kind of batched request, and the handler for its response. */
struct stage {
    struct cluster_rpc_api api;
    const char *type; /* the group type it applies to; NULL: all but share groups */
    bool is_of_members;
    void (*fill)(void *request, struct cluster_rpc *rpc, struct slice *ids, size_t count);
    void (*take)(struct cluster_coordinator_query *query, const void *response);
};

/* Responses are in request order, so the search resumes at the last match. May return NULL. */
static struct cluster_group *group_find(struct cluster_coordinator_query *query, struct slice id)
{
    for (size_t i = 0; i < query->count; i++) {
        size_t at = (query->found + i) % query->count;
        if (slice_equal(query->list[at].id, id)) {
            query->found = at;
            return &query->list[at];
        }
    }
    return NULL;
}

/* --- members ---------------------------------------------------------------------------------- */

/* Returns false if the response has an error or the group is not in the list. */
static bool members_take(struct cluster_coordinator_query *query, struct slice id, int16_t code,
                         size_t count)
{
    struct cluster_group *group = code == KAFKA_NONE ? group_find(query, id) : NULL;
    query->member = NULL;
    if (!group)
        return false;
    group->member_count = (int64_t)count;
    if (query->groups->only.data) {
        group->members = arena_alloc_array(&query->groups->arena, count, sizeof(*group->members));
        query->groups->fault.failed |= !group->members;
    }
    return true;
}

static struct slice name_copy(struct cluster_coordinator_query *query, struct slice name)
{
    struct slice copy = name.data ? arena_copy(&query->groups->arena, name) : SLICE_NULL;
    query->groups->fault.failed |= name.data && !copy.data;
    return copy;
}

/* Begins a member of the group that was last found. */
static void member_add(struct cluster_coordinator_query *query, size_t index,
                       struct cluster_group_member from)
{
    struct cluster_group *group = &query->list[query->found];
    if (!group->members)
        return;
    query->member = &group->members[index];
    *query->member = (struct cluster_group_member){.id = name_copy(query, from.id),
                                                   .instance = name_copy(query, from.instance),
                                                   .client = name_copy(query, from.client),
                                                   .host = name_copy(query, from.host)};
}

static void assigned_add(struct cluster_coordinator_query *query, struct slice name,
                         const int32_t *partitions, size_t count)
{
    struct slice copy = query->member && count > 0 ? name_copy(query, name) : SLICE_NULL;
    for (size_t i = 0; copy.data && i < count; i++) {
        struct cluster_group_assigned *each = arena_alloc(&query->groups->arena, sizeof(*each));
        query->groups->fault.failed |= !each;
        if (!each)
            return;
        *each = (struct cluster_group_assigned){query->member->assigned, copy, partitions[i]};
        query->member->assigned = each;
    }
}

/* Adds a topic to the group that was last found, and the partition, unless it is -1, to the current
 * member. */
static void topic_add(void *arg, struct slice name, int32_t partition)
{
    struct cluster_coordinator_query *query = arg;
    struct cluster_group *group = &query->list[query->found];
    assigned_add(query, name, &partition, partition >= 0);
    if (group->topics && slice_equal(group->topics->name, name))
        return;
    struct cluster_group_topic *topic = arena_alloc(&query->groups->arena, sizeof(*topic));
    struct slice copy = arena_copy(&query->groups->arena, name);
    if (!topic || !copy.data) {
        query->groups->fault.failed = true;
        return;
    }
    *topic = (struct cluster_group_topic){group->topics, copy};
    group->topics = topic;
}

#define MEMBER(from, instance_id)                                                                  \
    ((struct cluster_group_member){(from)->member_id, (instance_id), (from)->client_id,            \
                                   (from)->client_host, NULL})

static void describe_groups_members(struct cluster_coordinator_query *query,
                                    const struct kafka_describe_groups_response_group *from)
{
    bool has_consumers = slice_equal_text(from->protocol_type, "consumer");
    for (size_t i = 0; i < from->members_count; i++) {
        const struct kafka_describe_groups_response_member *member = &from->members[i];
        member_add(query, i, MEMBER(member, member->group_instance_id));
        if (!has_consumers)
            continue;
        (void)wire_kafka_consumer_subscription(member->member_metadata, topic_add, query);
        (void)wire_kafka_consumer_assignment(member->member_assignment, topic_add, query);
    }
}

static void
consumer_group_describe_members(struct cluster_coordinator_query *query,
                                const struct kafka_consumer_group_describe_response_group *from)
{
    for (size_t i = 0; i < from->members_count; i++) {
        const struct kafka_consumer_group_describe_response_member *member = &from->members[i];
        member_add(query, i, MEMBER(member, member->instance_id));
        for (size_t t = 0; t < member->subscribed_topic_names_count; t++)
            topic_add(query, member->subscribed_topic_names[t], -1);
        for (size_t t = 0; t < member->assignment.topic_partitions_count; t++) {
            const struct kafka_consumer_group_describe_response_topic *topic =
                &member->assignment.topic_partitions[t];
            topic_add(query, topic->topic_name, -1);
            assigned_add(query, topic->topic_name, topic->partitions, topic->partitions_count);
        }
    }
}

/* A list of all groups gets no topics, because a share group has no lag in a partition until it has
 * a start offset there. */
static void
share_group_describe_members(struct cluster_coordinator_query *query,
                             const struct kafka_share_group_describe_response_group *from)
{
    for (size_t i = 0; query->groups->only.data && i < from->members_count; i++) {
        const struct kafka_share_group_describe_response_member *member = &from->members[i];
        member_add(query, i, MEMBER(member, SLICE_NULL));
        for (size_t t = 0; t < member->subscribed_topic_names_count; t++)
            topic_add(query, member->subscribed_topic_names[t], -1);
        for (size_t t = 0; t < member->assignment.topic_partitions_count; t++) {
            const struct kafka_share_group_describe_response_topic *topic =
                &member->assignment.topic_partitions[t];
            assigned_add(query, topic->topic_name, topic->partitions, topic->partitions_count);
        }
    }
}

/* Task N of a subtopology reads partition N of each of its topics. */
static void tasks_add(struct cluster_coordinator_query *query,
                      const struct kafka_streams_group_describe_response_topology *topology,
                      const struct kafka_streams_group_describe_response_task_ids *tasks)
{
    for (size_t i = 0; i < topology->subtopologies_count; i++) {
        const struct kafka_streams_group_describe_response_subtopology *part =
            &topology->subtopologies[i];
        if (!slice_equal(part->subtopology_id, tasks->subtopology_id))
            continue;
        for (size_t t = 0; t < part->source_topics_count; t++)
            assigned_add(query, part->source_topics[t], tasks->partitions, tasks->partitions_count);
        for (size_t t = 0; t < part->repartition_source_topics_count; t++)
            assigned_add(query, part->repartition_source_topics[t].name, tasks->partitions,
                         tasks->partitions_count);
    }
}

static void
streams_group_describe_members(struct cluster_coordinator_query *query,
                               const struct kafka_streams_group_describe_response_group *from)
{
    size_t count = from->topology && from->members_count ? from->topology->subtopologies_count : 0;
    for (size_t i = 0; i < count; i++) {
        const struct kafka_streams_group_describe_response_subtopology *part =
            &from->topology->subtopologies[i];
        for (size_t t = 0; t < part->source_topics_count; t++)
            topic_add(query, part->source_topics[t], -1);
        for (size_t t = 0; t < part->repartition_source_topics_count; t++)
            topic_add(query, part->repartition_source_topics[t].name, -1);
    }
    for (size_t i = 0; i < from->members_count; i++) {
        const struct kafka_streams_group_describe_response_member *member = &from->members[i];
        member_add(query, i, MEMBER(member, member->instance_id));
        for (size_t t = 0; count > 0 && t < member->assignment.active_tasks_count; t++)
            tasks_add(query, from->topology, &member->assignment.active_tasks[t]);
    }
}

/* Each of the four group types has its own describe API, and all have the same shape. */
#define DESCRIBE(api, ids, ids_count)                                                              \
    static void api##_fill(void *message, struct cluster_rpc *rpc, struct slice *names,            \
                           size_t count)                                                           \
    {                                                                                              \
        struct kafka_##api##_request *request = message;                                           \
        request->ids = names;                                                                      \
        request->ids_count = count;                                                                \
    }                                                                                              \
    static void api##_take(struct cluster_coordinator_query *query, const void *message)           \
    {                                                                                              \
        const struct kafka_##api##_response *response = message;                                   \
        for (size_t i = 0; i < response->groups_count; i++)                                        \
            if (members_take(query, response->groups[i].group_id, response->groups[i].error_code,  \
                             response->groups[i].members_count))                                   \
                api##_members(query, &response->groups[i]);                                        \
    }

DESCRIBE(describe_groups, groups, groups_count)
DESCRIBE(consumer_group_describe, group_ids, group_ids_count)
DESCRIBE(share_group_describe, group_ids, group_ids_count)
DESCRIBE(streams_group_describe, group_ids, group_ids_count)

/* --- offsets ---------------------------------------------------------------------------------- */

/* Returns false if out of memory. */
static bool places_make(struct cluster_coordinator_query *query, struct cluster_group *group,
                        size_t count)
{
    group->places = arena_alloc_array(&query->groups->arena, count, sizeof(*group->places));
    group->has_places = group->places;
    return group->places;
}

static void place_add(struct cluster_group *group, struct slice topic, int32_t partition,
                      int64_t committed, int64_t lag)
{
    group->places[group->place_count++] =
        (struct cluster_group_offset){topic, partition, committed, lag};
}

/* Copies the topic's name. Returns null if the topic no longer exists or if out of memory. */
static struct slice topic_of(struct cluster_coordinator_query *query, struct slice name,
                             const struct uuid *id)
{
    const struct cluster_image *image = cluster_observer_image(query->groups->cluster->observer);
    if (name.size == 0 && (!image || !cluster_image_topic_name(image, id, &name)))
        return SLICE_NULL;
    return arena_copy(&query->groups->arena, name);
}

static void offset_fetch_fill(void *message, struct cluster_rpc *rpc, struct slice *ids,
                              size_t count)
{
    struct kafka_offset_fetch_request *request = message;
    request->groups = cluster_rpc_alloc(rpc, count, sizeof(*request->groups));
    for (size_t i = 0; request->groups && i < count; i++) {
        kafka_offset_fetch_request_group_init(&request->groups[i]);
        request->groups[i].group_id = ids[i];
    }
    request->groups_count = count;
}

static void offset_fetch_take(struct cluster_coordinator_query *query, const void *message)
{
    const struct kafka_offset_fetch_response *response = message;
    for (size_t g = 0; g < response->groups_count; g++) {
        const struct kafka_offset_fetch_response_group *from = &response->groups[g];
        struct cluster_group *group = group_find(query, from->group_id);
        size_t count = 0;
        for (size_t t = 0; t < from->topics_count; t++)
            count += from->topics[t].partitions_count;
        if (!group || from->error_code != KAFKA_NONE || !places_make(query, group, count))
            continue;
        for (size_t t = 0; t < from->topics_count; t++) {
            const struct kafka_offset_fetch_response_group_topic *topic = &from->topics[t];
            struct slice name = topic_of(query, topic->name, &topic->topic_id);
            for (size_t p = 0; name.data && p < topic->partitions_count; p++)
                place_add(group, name, topic->partitions[p].partition_index,
                          topic->partitions[p].committed_offset, -1);
        }
    }
}

static void share_offsets_fill(void *message, struct cluster_rpc *rpc, struct slice *ids,
                               size_t count)
{
    struct kafka_describe_share_group_offsets_request *request = message;
    request->groups = cluster_rpc_alloc(rpc, count, sizeof(*request->groups));
    for (size_t i = 0; request->groups && i < count; i++)
        request->groups[i] =
            (struct kafka_describe_share_group_offsets_request_group){.group_id = ids[i]};
    request->groups_count = count;
}

static void share_offsets_take(struct cluster_coordinator_query *query, const void *message)
{
    const struct kafka_describe_share_group_offsets_response *response = message;
    for (size_t g = 0; g < response->groups_count; g++) {
        const struct kafka_describe_share_group_offsets_response_group *from = &response->groups[g];
        struct cluster_group *group = group_find(query, from->group_id);
        size_t count = 0;
        for (size_t t = 0; t < from->topics_count; t++)
            count += from->topics[t].partitions_count;
        if (!group || from->error_code != KAFKA_NONE || !places_make(query, group, count))
            continue;
        for (size_t t = 0; t < from->topics_count; t++) {
            const struct kafka_describe_share_group_offsets_response_topic *topic =
                &from->topics[t];
            struct slice name = topic_of(query, topic->topic_name, &topic->topic_id);
            for (size_t p = 0; name.data && p < topic->partitions_count; p++)
                if (topic->partitions[p].error_code == KAFKA_NONE)
                    place_add(group, name, topic->partitions[p].partition_index,
                              topic->partitions[p].start_offset, topic->partitions[p].lag);
        }
    }
}

#define STAGE(api, version, type, is_of_members, name)                                             \
    {                                                                                              \
        {CLUSTER_RPC_CODECS(api), .version_min = (version)}, type, is_of_members, name##_fill,     \
            name##_take                                                                            \
    }

static const struct stage stages[] = {
    STAGE(describe_groups, 5, "classic", true, describe_groups),
    STAGE(consumer_group_describe, 0, "consumer", true, consumer_group_describe),
    STAGE(share_group_describe, 1, "share", true, share_group_describe),
    STAGE(streams_group_describe, 0, "streams", true, streams_group_describe),
    STAGE(offset_fetch, 8, NULL, false, offset_fetch),
    STAGE(describe_share_group_offsets, 0, "share", false, share_offsets),
};

/* --- completion ------------------------------------------------------------------------------- */

static void groups_end(struct cluster_groups *groups)
{
    size_t count = 0;
    for (size_t i = 0; i < groups->query_count; i++)
        count += groups->queries[i].count;
    groups->list = arena_alloc_array(&groups->arena, count, sizeof(*groups->list));
    for (size_t i = 0; i < groups->query_count; i++) {
        struct cluster_coordinator_query *query = &groups->queries[i];
        if (groups->list && query->count > 0)
            memcpy(groups->list + groups->count, query->list, query->count * sizeof(*query->list));
        groups->count += groups->list ? query->count : 0;
    }
    groups->fault.failed |= !groups->list;
    free(groups->queries);
    groups->queries = NULL;
    groups->done(groups);
}

static void groups_drop(struct cluster_groups *groups)
{
    CHECK(groups->left > 0); /* invariant 23 */
    if (--groups->left == 0)
        groups_end(groups);
}

static void query_fail(struct cluster_coordinator_query *query, const char *why)
{
    struct text *fault = &query->groups->fault;
    text_add_format(fault, "%sGroups that broker %d coordinates are missing or incomplete: %s.",
                    fault->size > 0 ? " " : "", query->broker, why);
    groups_drop(query->groups);
}

/* --- running the stages ----------------------------------------------------------------------- */

static bool concerns(const struct stage *stage, const struct cluster_group *group)
{
    if (stage->is_of_members && group->member_count >= 0)
        return false;
    return stage->type ? slice_equal_text(group->type, stage->type)
                       : !slice_equal_text(group->type, "share");
}

static void query_continue(struct cluster_coordinator_query *query);

/* Returns the query of a completed RPC, or fails the query and returns NULL. */
static struct cluster_coordinator_query *query_of(struct cluster_rpc *rpc)
{
    struct cluster_coordinator_query *query =
        CONTAINER_OF(rpc, struct cluster_coordinator_query, rpc);
    if (!rpc->err)
        return query;
    query_fail(query, rpc->why[0] ? rpc->why : err_text(rpc->err));
    return NULL;
}

/* Returns a request with the API's defaults, or NULL if out of memory. */
static void *request_new(struct cluster_coordinator_query *query, const struct cluster_rpc_api *api,
                         cluster_rpc_done_fn done)
{
    cluster_rpc_init(&query->rpc, query->groups->cluster, api, done);
    void *request = cluster_rpc_alloc(&query->rpc, 1, api->request->size);
    if (request)
        api->request->init(request);
    return request;
}

static void stage_done(struct cluster_rpc *rpc, const void *response)
{
    struct cluster_coordinator_query *query = query_of(rpc);
    if (!query)
        return;
    stages[query->stage].take(query, response);
    query_continue(query);
}

/* Sends the stage's request for the next groups. */
static void stage_send(struct cluster_coordinator_query *query, const struct stage *stage)
{
    void *request = request_new(query, &stage->api, stage_done);
    struct slice *ids = cluster_rpc_alloc(&query->rpc, REQUEST_ITEMS_MAX, sizeof(*ids));
    size_t count = 0;
    for (; ids && query->next < query->count && count < REQUEST_ITEMS_MAX; query->next++)
        if (concerns(stage, &query->list[query->next]))
            ids[count++] = query->list[query->next].id;
    if (request && ids)
        stage->fill(request, &query->rpc, ids, count);
    cluster_rpc_send(&query->rpc, cluster_routing_to_broker(query->broker), request);
}

static void query_continue(struct cluster_coordinator_query *query)
{
    for (; query->stage < COUNT_OF(stages); query->stage++, query->next = 0)
        for (; query->next < query->count; query->next++)
            if (concerns(&stages[query->stage], &query->list[query->next])) {
                stage_send(query, &stages[query->stage]);
                return;
            }
    groups_drop(query->groups);
}

/* --- ListGroups ------------------------------------------------------------------------------- */

/* Returns false if out of memory. */
static bool list_take(struct cluster_coordinator_query *query,
                      const struct kafka_list_groups_response *from)
{
    struct arena *arena = &query->groups->arena;
    struct slice only = query->groups->only;
    query->list = arena_alloc_array(arena, from->groups_count, sizeof(*query->list));
    for (size_t i = 0; query->list && i < from->groups_count; i++) {
        struct cluster_group *group = &query->list[query->count];
        if (only.data && !slice_equal(only, from->groups[i].group_id))
            continue;
        bool is_empty = slice_equal_text(from->groups[i].group_state, "Empty") ||
                        slice_equal_text(from->groups[i].group_state, "Dead");
        struct slice protocol = from->groups[i].protocol_type;
        *group = (struct cluster_group){
            .id = arena_copy(arena, from->groups[i].group_id),
            .type = arena_copy(arena, from->groups[i].group_type),
            .state = arena_copy(arena, from->groups[i].group_state),
            .member_count = is_empty ? 0 : -1,
            .is_foreign = slice_equal_text(from->groups[i].group_type, "classic") &&
                          protocol.size > 0 && !slice_equal_text(protocol, "consumer"),
        };
        if (!group->id.data || !group->type.data || !group->state.data)
            return false;
        query->count++;
    }
    return query->list || from->groups_count == 0;
}

static void list_done(struct cluster_rpc *rpc, const void *message)
{
    struct cluster_coordinator_query *query = query_of(rpc);
    const struct kafka_list_groups_response *response = message;
    if (!query)
        return;
    if (!list_take(query, response))
        query_fail(query, err_text(ERR_NO_MEMORY));
    else if (response->error_code != KAFKA_NONE)
        query_fail(query, "it is still loading them");
    else
        query_continue(query);
}

static void query_start(struct cluster_coordinator_query *query)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(list_groups), .version_min = 5};
    const void *request = request_new(query, &api, list_done);
    cluster_rpc_send(&query->rpc, cluster_routing_to_broker(query->broker), request);
}

/* --- finding the coordinators ----------------------------------------------------------------- */

static bool is_queried(const struct cluster_groups *groups, int32_t broker)
{
    for (size_t i = 0; i < groups->query_count; i++)
        if (groups->queries[i].broker == broker)
            return true;
    return broker == groups->cluster->options.node_id;
}

/* The coordinators are the leaders of the partitions of __consumer_offsets. */
static void coordinators_find(struct cluster_groups *groups)
{
    struct uuid topic;
    size_t count = cluster_routing_partitions(groups->cluster, CLUSTER_ROUTING_GROUPS, &topic);
    size_t lost = 0;
    groups->queries = calloc(count + 1, sizeof(*groups->queries));
    groups->fault.failed |= !groups->queries;
    for (size_t i = 0; groups->queries && i < count; i++) {
        if (groups->only.data && i != hash_java_magnitude(groups->only) % count)
            continue;
        int32_t leader = cluster_routing_leader(groups->cluster, &topic, (int32_t)i);
        lost += leader < 0;
        if (leader < 0 || is_queried(groups, leader))
            continue;
        struct cluster_coordinator_query *query = &groups->queries[groups->query_count++];
        query->groups = groups;
        query->broker = leader;
    }
    if (lost > 0)
        text_add_format(&groups->fault,
                        "Groups are missing: %zu of %zu partitions of __consumer_offsets have no "
                        "leader.",
                        lost, count);
}

static void all_started(struct core *core, struct core_message *message)
{
    groups_drop(CONTAINER_OF(message, struct cluster_groups, message));
}

void cluster_groups_list(struct cluster *cluster, struct cluster_groups *groups)
{
    groups->cluster = cluster;
    groups->list = NULL;
    groups->count = groups->query_count = 0;
    groups->queries = NULL;
    text_init(&groups->fault);
    if (cluster->can_lead)
        coordinators_find(groups);
    groups->left = groups->query_count + 1;
    for (size_t i = 0; i < groups->query_count; i++)
        query_start(&groups->queries[i]);
    groups->message.run = all_started;
    core_send(cluster->core, 0, &groups->message);
}
