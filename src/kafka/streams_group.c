// The heartbeats and descriptions of streams groups. KIP-1071, KIP-1331.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/endpoint.h"
#include "kafka/error.h"
#include "kafka/group.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_streams_group_describe.h"
#include "lib/wire/kafka_streams_group_heartbeat.h"
#include "lib/wire/kafka_streams_group_topology_description_update.h"
#include "state/group/streams.h"

#define DESCRIPTION_NOT_STORED 1 /* a status of a topology's description */

/* --- StreamsGroupHeartbeat --- */

struct heartbeat_state {
    struct streams_heartbeat beat;
    struct streams_topology topology;
    struct kafka_request *request;
};

static void heartbeat_release(struct kafka_request *request)
{
    struct heartbeat_state *state = request->state;
    arena_deinit(&state->beat.arena);
}

/* Returns NULL if out of memory. */
static struct kafka_streams_group_heartbeat_response_task_ids *
heartbeat_tasks(struct arena *arena, const struct streams_parts_list *from, size_t *out_count)
{
    struct kafka_streams_group_heartbeat_response_task_ids *out =
        arena_alloc_array(arena, from->count, sizeof(*out));
    for (size_t i = 0; i < from->count && out; i++)
        out[i] = (struct kafka_streams_group_heartbeat_response_task_ids){
            .subtopology_id = from->items[i].name,
            .partitions = from->items[i].partitions,
            .partitions_count = from->items[i].partition_count};
    *out_count = from->count;
    return out;
}

static struct kafka_streams_group_heartbeat_response_topic *
heartbeat_topics(struct arena *arena, const struct streams_parts_list *from, size_t *out_count)
{
    struct kafka_streams_group_heartbeat_response_topic *out =
        arena_alloc_array(arena, from->count, sizeof(*out));
    for (size_t i = 0; i < from->count && out; i++)
        out[i] = (struct kafka_streams_group_heartbeat_response_topic){
            .topic = from->items[i].name,
            .partitions = from->items[i].partitions,
            .partitions_count = from->items[i].partition_count};
    *out_count = from->count;
    return out;
}

static bool heartbeat_endpoints(struct streams_heartbeat *beat,
                                struct kafka_streams_group_heartbeat_response *response)
{
    struct kafka_streams_group_heartbeat_response_endpoint_partitions *out =
        arena_alloc_array(&beat->arena, beat->endpoint_count, sizeof(*out));
    bool is_good = out != NULL;
    for (size_t i = 0; i < beat->endpoint_count && is_good; i++) {
        const struct streams_endpoint_view *from = &beat->endpoints[i];
        out[i].user_endpoint.host = from->endpoint.host;
        out[i].user_endpoint.port = from->endpoint.port;
        out[i].active_partitions =
            heartbeat_topics(&beat->arena, &from->active, &out[i].active_partitions_count);
        out[i].standby_partitions =
            heartbeat_topics(&beat->arena, &from->standby, &out[i].standby_partitions_count);
        is_good = out[i].active_partitions && out[i].standby_partitions;
    }
    response->partitions_by_user_endpoint = out;
    response->partitions_by_user_endpoint_count = beat->endpoint_count;
    return is_good;
}

static bool heartbeat_fill(struct streams_heartbeat *beat,
                           struct kafka_streams_group_heartbeat_response *response)
{
    struct arena *arena = &beat->arena;
    response->member_id = beat->member_id;
    response->member_epoch = beat->member_epoch_out;
    response->heartbeat_interval_ms = beat->heartbeat_ms;
    response->endpoint_information_epoch = beat->endpoint_epoch_out;
    if (beat->member_epoch >= 0) {
        response->task_offset_interval_ms = beat->offset_interval_ms;
        response->acceptable_recovery_lag = beat->recovery_lag;
    }
    for (size_t i = 0; i < beat->status_count; i++)
        response->status[response->status_count++] =
            (struct kafka_streams_group_heartbeat_response_status){
                .status_code = (int8_t)beat->statuses[i].code,
                .status_detail = beat->statuses[i].message};
    if (beat->has_tasks) {
        response->active_tasks =
            heartbeat_tasks(arena, &beat->tasks[STREAMS_ACTIVE], &response->active_tasks_count);
        response->standby_tasks =
            heartbeat_tasks(arena, &beat->tasks[STREAMS_STANDBY], &response->standby_tasks_count);
        response->warmup_tasks =
            heartbeat_tasks(arena, &beat->tasks[STREAMS_WARMUP], &response->warmup_tasks_count);
        if (!response->active_tasks || !response->standby_tasks || !response->warmup_tasks)
            return false;
    }
    return !beat->has_endpoints || heartbeat_endpoints(beat, response);
}

static void heartbeat_done(struct broker_call *call)
{
    struct heartbeat_state *state = CONTAINER_OF(call, struct heartbeat_state, beat.call);
    struct kafka_streams_group_heartbeat_response response;
    struct kafka_streams_group_heartbeat_response_status statuses[STREAMS_STATUSES_MAX];
    kafka_streams_group_heartbeat_response_init(&response);
    response.status = statuses; /* never null */
    response.error_code = kafka_error_of_group(call->err);
    if (call->err)
        response.error_message = kafka_group_error_message(call);
    else if (!heartbeat_fill(&state->beat, &response) ||
             !kafka_request_charge(state->request, 2 * state->beat.arena.size_total)) {
        kafka_request_reject_memory(state->request);
        return;
    }
    kafka_request_answer(state->request, &kafka_streams_group_heartbeat_response_codec, &response);
}

/* --- decoding the request --- */

/* These functions return NULL or false if the request was rejected. */
static struct streams_topic *
decode_topics(struct kafka_request *request,
              const struct kafka_streams_group_heartbeat_request_topic_info *from, size_t count)
{
    struct streams_topic *out = kafka_request_alloc(request, count, sizeof(*out));
    for (size_t i = 0; i < count && out; i++) {
        out[i] = (struct streams_topic){.name = from[i].name,
                                        .partition_count = from[i].partitions,
                                        .replication_factor = from[i].replication_factor,
                                        .setting_count = from[i].topic_configs_count};
        out[i].settings =
            kafka_request_alloc(request, out[i].setting_count, sizeof(*out[i].settings));
        if (!out[i].settings)
            return NULL;
        for (size_t j = 0; j < out[i].setting_count; j++)
            out[i].settings[j] =
                (struct streams_pair){from[i].topic_configs[j].key, from[i].topic_configs[j].value};
    }
    return out;
}

static struct streams_copartition *
decode_copartitions(struct kafka_request *request,
                    const struct kafka_streams_group_heartbeat_request_subtopology *from,
                    bool *has_regex)
{
    size_t count = from->copartition_groups_count;
    struct streams_copartition *out = kafka_request_alloc(request, count, sizeof(*out));
    for (size_t i = 0; i < count && out; i++) {
        const struct kafka_streams_group_heartbeat_request_copartition_group *group =
            &from->copartition_groups[i];
        *has_regex = *has_regex || group->source_topic_regex_count > 0;
        out[i] = (struct streams_copartition){.sources = group->source_topics,
                                              .source_count = group->source_topics_count,
                                              .repartitions = group->repartition_source_topics,
                                              .repartition_count =
                                                  group->repartition_source_topics_count};
    }
    return out;
}

static bool decode_topology(struct kafka_request *request, struct heartbeat_state *state,
                            const struct kafka_streams_group_heartbeat_request_topology *from)
{
    struct streams_topology *out = &state->topology;
    if (!from)
        return true;
    out->epoch = from->epoch;
    out->items = kafka_request_alloc(request, from->subtopologies_count, sizeof(*out->items));
    if (!out->items)
        return false;
    for (; out->count < from->subtopologies_count; out->count++) {
        const struct kafka_streams_group_heartbeat_request_subtopology *sub =
            &from->subtopologies[out->count];
        bool *has_regex = &state->beat.has_regex;
        *has_regex = *has_regex || sub->source_topic_regex_count > 0;
        struct streams_subtopology *to = &out->items[out->count];
        *to = (struct streams_subtopology){
            .id = sub->subtopology_id,
            .sources = sub->source_topics,
            .source_count = sub->source_topics_count,
            .sinks = sub->repartition_sink_topics,
            .sink_count = sub->repartition_sink_topics_count,
            .repartitions = decode_topics(request, sub->repartition_source_topics,
                                          sub->repartition_source_topics_count),
            .repartition_count = sub->repartition_source_topics_count,
            .changelog_count = sub->state_changelog_topics_count,
            .copartition_count = sub->copartition_groups_count};
        if (!to->repartitions)
            return false;
        to->changelogs =
            decode_topics(request, sub->state_changelog_topics, sub->state_changelog_topics_count);
        if (!to->changelogs)
            return false;
        to->copartitions = decode_copartitions(request, sub, has_regex);
        if (!to->copartitions)
            return false;
    }
    state->beat.topology = out;
    return true;
}

static bool decode_tasks(struct kafka_request *request, struct streams_parts_list *out,
                         const struct kafka_streams_group_heartbeat_request_task_ids *from,
                         size_t count)
{
    if (!from)
        return true;
    out->items = kafka_request_alloc(request, count, sizeof(*out->items));
    if (!out->items)
        return false;
    for (; out->count < count; out->count++)
        out->items[out->count] =
            (struct streams_parts){.name = from[out->count].subtopology_id,
                                   .partitions = from[out->count].partitions,
                                   .partition_count = from[out->count].partitions_count};
    return true;
}

static bool decode_tags(struct kafka_request *request, struct streams_heartbeat *beat,
                        const struct kafka_streams_group_heartbeat_request *asked)
{
    if (!asked->client_tags)
        return true;
    struct streams_pair *tags =
        kafka_request_alloc(request, asked->client_tags_count, sizeof(*tags));
    for (size_t i = 0; i < asked->client_tags_count && tags; i++)
        tags[i] = (struct streams_pair){asked->client_tags[i].key, asked->client_tags[i].value};
    beat->tags = tags;
    beat->tag_count = asked->client_tags_count;
    return tags != NULL;
}

static bool decode_offsets(struct kafka_request *request, struct streams_offsets *out,
                           const struct kafka_streams_group_heartbeat_request_task_offset *from,
                           size_t count)
{
    if (!from)
        return true;
    out->items = kafka_request_alloc(request, count, sizeof(*out->items));
    for (size_t i = 0; i < count && out->items; i++)
        out->items[out->count++] =
            (struct streams_offset){from[i].subtopology_id, from[i].partition, from[i].offset};
    return out->items != NULL;
}

/* The whole heartbeat is denied if the caller lacks DESCRIBE on any of its topics. */
static bool topology_is_refused(struct kafka_request *request,
                                const struct kafka_streams_group_heartbeat_request *asked)
{
    int16_t refused = KAFKA_NONE;
    for (size_t s = 0; asked->topology && s < asked->topology->subtopologies_count; s++) {
        const struct kafka_streams_group_heartbeat_request_subtopology *sub =
            &asked->topology->subtopologies[s];
        for (size_t i = 0; i < sub->source_topics_count && !refused; i++)
            refused = kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE, sub->source_topics[i]);
        for (size_t i = 0; i < sub->repartition_sink_topics_count && !refused; i++)
            refused = kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE,
                                             sub->repartition_sink_topics[i]);
        for (size_t i = 0; i < sub->repartition_source_topics_count && !refused; i++)
            refused = kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE,
                                             sub->repartition_source_topics[i].name);
        for (size_t i = 0; i < sub->state_changelog_topics_count && !refused; i++)
            refused = kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE,
                                             sub->state_changelog_topics[i].name);
    }
    if (refused)
        kafka_authorizer_refuse(request, refused, &kafka_streams_group_heartbeat_response_codec,
                                asked);
    return refused;
}

void kafka_streams_group_heartbeat_handle(struct kafka_request *request)
{
    struct kafka_streams_group_heartbeat_request asked;
    struct heartbeat_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_streams_group_heartbeat_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id,
                                       &kafka_streams_group_heartbeat_response_codec, &asked) ||
        topology_is_refused(request, &asked))
        return;
    state->request = request;
    struct streams_heartbeat *beat = &state->beat;
    *beat = (struct streams_heartbeat){.call.done = heartbeat_done,
                                       .group_id = asked.group_id,
                                       .member_id = asked.member_id,
                                       .instance_id = asked.instance_id,
                                       .rack_id = asked.rack_id,
                                       .process_id = asked.process_id,
                                       .client_id = slice_or_empty(request->frame.header.client_id),
                                       .client_host = kafka_endpoint_of_client(request),
                                       .member_epoch = asked.member_epoch,
                                       .endpoint_epoch = asked.endpoint_information_epoch,
                                       .rebalance_timeout_ms = asked.rebalance_timeout_ms,
                                       .knows_tag_status = request->version >= 1,
                                       .shuts_down = asked.shutdown_application,
                                       .caller = &request->caller};
    if (asked.user_endpoint)
        beat->endpoint = (struct streams_endpoint){.host = asked.user_endpoint->host,
                                                   .port = asked.user_endpoint->port};
    if (!decode_topology(request, state, asked.topology) ||
        !decode_tasks(request, &beat->owned[STREAMS_ACTIVE], asked.active_tasks,
                      asked.active_tasks_count) ||
        !decode_tasks(request, &beat->owned[STREAMS_STANDBY], asked.standby_tasks,
                      asked.standby_tasks_count) ||
        !decode_tasks(request, &beat->owned[STREAMS_WARMUP], asked.warmup_tasks,
                      asked.warmup_tasks_count) ||
        !decode_offsets(request, &beat->offsets[STREAMS_REACHED], asked.task_offsets,
                        asked.task_offsets_count) ||
        !decode_offsets(request, &beat->offsets[STREAMS_END], asked.task_end_offsets,
                        asked.task_end_offsets_count) ||
        !decode_tags(request, beat, &asked))
        return;
    arena_init(&beat->arena, KAFKA_RESULT_SIZE_MAX);
    request->state = state;
    request->release = heartbeat_release;
    group_streams_heartbeat(request->core, beat);
}

/* --- StreamsGroupDescribe --- */

static struct kafka_streams_group_describe_response_key_value *
describe_pairs(struct arena *arena, const struct streams_pair *from, size_t count)
{
    struct kafka_streams_group_describe_response_key_value *out =
        arena_alloc_array(arena, count, sizeof(*out));
    for (size_t i = 0; i < count && out; i++)
        out[i] =
            (struct kafka_streams_group_describe_response_key_value){from[i].key, from[i].value};
    return out;
}

static struct kafka_streams_group_describe_response_task_ids *
describe_tasks(struct arena *arena, const struct streams_parts_list *from, size_t *out_count)
{
    struct kafka_streams_group_describe_response_task_ids *out =
        arena_alloc_array(arena, from->count, sizeof(*out));
    for (size_t i = 0; i < from->count && out; i++)
        out[i] = (struct kafka_streams_group_describe_response_task_ids){
            .subtopology_id = from->items[i].name,
            .partitions = from->items[i].partitions,
            .partitions_count = from->items[i].partition_count};
    *out_count = out ? from->count : 0;
    return out;
}

static bool describe_assignment(struct arena *arena, const struct streams_parts_list *from,
                                struct kafka_streams_group_describe_response_assignment *out)
{
    out->active_tasks = describe_tasks(arena, &from[STREAMS_ACTIVE], &out->active_tasks_count);
    out->standby_tasks = describe_tasks(arena, &from[STREAMS_STANDBY], &out->standby_tasks_count);
    out->warmup_tasks = describe_tasks(arena, &from[STREAMS_WARMUP], &out->warmup_tasks_count);
    return out->active_tasks && out->standby_tasks && out->warmup_tasks;
}

static struct kafka_streams_group_describe_response_task_offset *
describe_offsets(struct arena *arena, const struct streams_offsets *from, size_t *out_count)
{
    struct kafka_streams_group_describe_response_task_offset *out =
        arena_alloc_array(arena, from->count, sizeof(*out));
    for (size_t i = 0; i < from->count && out; i++)
        out[i] = (struct kafka_streams_group_describe_response_task_offset){
            .subtopology_id = from->items[i].subtopology,
            .partition = from->items[i].partition,
            .offset = from->items[i].offset};
    *out_count = out ? from->count : 0;
    return out;
}

static bool describe_member(struct arena *arena, const struct group_member_description *member,
                            struct kafka_streams_group_describe_response_member *out)
{
    const struct streams_member_view *from = member->streams;
    kafka_streams_group_describe_response_member_init(out);
    out->member_id = member->member_id;
    out->member_epoch = member->epoch;
    out->instance_id = member->instance_id;
    out->rack_id = member->rack_id;
    out->client_id = member->client_id;
    out->client_host = member->client_host;
    out->topology_epoch = from->topology_epoch;
    out->process_id = from->process_id;
    if (from->endpoint.host.data) {
        out->user_endpoint = arena_alloc_array(arena, 1, sizeof(*out->user_endpoint));
        if (!out->user_endpoint)
            return false;
        out->user_endpoint->host = from->endpoint.host;
        out->user_endpoint->port = from->endpoint.port;
    }
    out->client_tags = describe_pairs(arena, from->tags, from->tag_count);
    out->client_tags_count = out->client_tags ? from->tag_count : 0;
    out->task_offsets =
        describe_offsets(arena, &from->offsets[STREAMS_REACHED], &out->task_offsets_count);
    out->task_end_offsets =
        describe_offsets(arena, &from->offsets[STREAMS_END], &out->task_end_offsets_count);
    return out->client_tags && out->task_offsets && out->task_end_offsets &&
           describe_assignment(arena, from->assigned, &out->assignment) &&
           describe_assignment(arena, from->target, &out->target_assignment);
}

/* Returns ERR_ACCESS if the caller lacks DESCRIBE on any topic. */
static enum err describe_topics(struct kafka_group_part *part, const struct streams_topic *from,
                                size_t count,
                                struct kafka_streams_group_describe_response_topic_info **out)
{
    struct arena *arena = &part->describe.arena;
    *out = arena_alloc_array(arena, count, sizeof(**out));
    for (size_t i = 0; i < count && *out; i++) {
        if (kafka_authorizer_topic(part->base.request, SECURITY_ACL_DESCRIBE, from[i].name))
            return ERR_ACCESS;
        (*out)[i] = (struct kafka_streams_group_describe_response_topic_info){
            .name = from[i].name,
            .partitions = from[i].partition_count,
            .replication_factor = from[i].replication_factor,
            .topic_configs = describe_pairs(arena, from[i].settings, from[i].setting_count),
            .topic_configs_count = from[i].setting_count};
        if (!(*out)[i].topic_configs)
            return ERR_NO_MEMORY;
    }
    return *out ? ERR_OK : ERR_NO_MEMORY;
}

static enum err describe_subtopology(struct kafka_group_part *part,
                                     const struct streams_subtopology *from,
                                     struct kafka_streams_group_describe_response_subtopology *out)
{
    if (!kafka_group_topics_are_visible(part->base.request, from->sources, from->source_count) ||
        !kafka_group_topics_are_visible(part->base.request, from->sinks, from->sink_count))
        return ERR_ACCESS;
    *out = (struct kafka_streams_group_describe_response_subtopology){
        .subtopology_id = from->id,
        .source_topics = from->sources,
        .source_topics_count = from->source_count,
        .repartition_sink_topics = from->sinks,
        .repartition_sink_topics_count = from->sink_count,
        .state_changelog_topics_count = from->changelog_count,
        .repartition_source_topics_count = from->repartition_count};
    enum err err = describe_topics(part, from->changelogs, from->changelog_count,
                                   &out->state_changelog_topics);
    return err ? err
               : describe_topics(part, from->repartitions, from->repartition_count,
                                 &out->repartition_source_topics);
}

static enum err describe_fill(struct kafka_group_part *part)
{
    struct group_describe *from = &part->describe;
    struct kafka_streams_group_describe_response *response = part->response;
    struct kafka_streams_group_describe_response_group *out = &response->groups[part->index];
    struct arena *arena = &from->arena;
    enum err err = ERR_OK;
    out->members = arena_alloc_array(arena, from->member_count, sizeof(*out->members));
    if (!out->members)
        return ERR_NO_MEMORY;
    for (; out->members_count < from->member_count; out->members_count++)
        if (!describe_member(arena, &from->members[out->members_count],
                             &out->members[out->members_count]))
            return ERR_NO_MEMORY;
    if (!from->topology.items)
        return ERR_OK;
    struct kafka_streams_group_describe_response_topology *topology =
        arena_alloc_array(arena, 1, sizeof(*topology));
    if (!topology)
        return ERR_NO_MEMORY;
    topology->epoch = from->topology.epoch;
    topology->subtopologies_count = from->topology.count;
    topology->subtopologies =
        arena_alloc_array(arena, from->topology.count, sizeof(*topology->subtopologies));
    if (!topology->subtopologies)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < from->topology.count && !err; i++)
        err = describe_subtopology(part, &from->topology.items[i], &topology->subtopologies[i]);
    out->topology = topology;
    return err;
}

static void describe_finish(struct kafka_group_part *part, int16_t code, struct slice message)
{
    struct kafka_streams_group_describe_response *response = part->response;
    struct kafka_streams_group_describe_response_group *out = &response->groups[part->index];
    out->error_code = code;
    out->error_message = message;
    if (code) {
        out->members_count = 0;
        out->topology = NULL;
        return;
    }
    out->group_state = slice_text(part->describe.state);
    out->group_epoch = part->describe.epoch;
    out->assignment_epoch = part->describe.assignment_epoch;
    out->assignor_name = SLICE_LITERAL("sticky");
    kafka_group_describe_operations(part, &out->authorized_operations);
}

/* Leat stores no descriptions of topologies, like a Kafka broker without a plugin for them. */
static void describe_finish_with_status(struct kafka_group_part *part, int16_t code,
                                        struct slice message)
{
    struct kafka_streams_group_describe_response *response = part->response;
    describe_finish(part, code, message);
    if (!code)
        response->groups[part->index].topology_description_status = DESCRIPTION_NOT_STORED;
}

void kafka_streams_group_describe_handle(struct kafka_request *request)
{
    static const struct kafka_group_describe_ops ops[] = {
        {.kind = GROUP_KIND_STREAMS,
         .response_codec = &kafka_streams_group_describe_response_codec,
         .fill = describe_fill,
         .finish = describe_finish},
        {.kind = GROUP_KIND_STREAMS,
         .response_codec = &kafka_streams_group_describe_response_codec,
         .fill = describe_fill,
         .finish = describe_finish_with_status}};
    struct kafka_streams_group_describe_request asked;
    if (kafka_request_decode(request, &kafka_streams_group_describe_request_codec, &asked))
        kafka_group_describe(request, &ops[asked.include_topology_description], &asked,
                             asked.group_ids, asked.include_authorized_operations);
}

/* --- StreamsGroupTopologyDescriptionUpdate --- */

/* No heartbeat of Leat asks for this request. The response is that of Kafka without a plugin. */
void kafka_streams_group_topology_description_update_handle(struct kafka_request *request)
{
    const struct kafka_codec *codec =
        &kafka_streams_group_topology_description_update_response_codec;
    struct kafka_streams_group_topology_description_update_request asked;
    struct kafka_streams_group_topology_description_update_response response = {
        .error_code = KAFKA_UNSUPPORTED_VERSION,
        .error_message = SLICE_LITERAL(
            "The broker has no streams group topology description plugin configured.")};
    if (kafka_request_decode(
            request, &kafka_streams_group_topology_description_update_request_codec, &asked) &&
        !kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id, codec, &asked))
        kafka_request_answer(request, codec, &response);
}
