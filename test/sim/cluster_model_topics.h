// Administrative requests to the model controller: topics, reassignments and elections.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/wire/kafka_allocate_producer_ids.h"
#include "lib/wire/kafka_alter_partition_reassignments.h"
#include "lib/wire/kafka_create_partitions.h"
#include "lib/wire/kafka_create_topics.h"
#include "lib/wire/kafka_delete_topics.h"
#include "lib/wire/kafka_elect_leaders.h"
#include "sim/cluster_model_settings.h"

/* Moves these brokers to the front of the order of preference; the others follow by their ids.
 * Returns them as a set, or 0 if one is not registered or is named twice. */
static inline unsigned replicas_order(const struct controller *c, struct model_partition *partition,
                                      const int32_t *ids, size_t count)
{
    struct model_partition old = *partition;
    unsigned set = 0;
    for (size_t i = 0; i < count; i++) {
        if (!is_known(c, ids[i]) || (set & 1u << ids[i]))
            return 0;
        set |= 1u << ids[i];
        partition->replicas[i] = ids[i];
    }
    (void)ids_fill(~set, partition->replicas + count);
    for (size_t i = 0; i < BROKERS && old.members; i++)
        partition->folders[i] = *dir_at(&old, partition->replicas[i]);
    return set;
}

/* --- topics ----------------------------------------------------------------------------------- */

/* Chooses the replicas of a new partition: active brokers in turn, and then fenced ones. Returns
 * their number, which is less than factor if there are too few. */
static inline size_t replicas_place(const struct controller *c, int32_t at, int factor,
                                    int32_t *out)
{
    size_t count = 0;
    for (int32_t i = 0; i < 2 * BROKERS && (int)count < factor; i++) {
        int32_t id = 1 + (at + i) % BROKERS;
        if (i < BROKERS ? is_active(c, id) : count > 0 && is_known(c, id) && !is_active(c, id))
            out[count++] = id;
    }
    return count;
}

/* Prepares a new partition in the unused position at. Without ids, it chooses factor replicas. */
static inline int16_t partition_prepare(struct controller *c, int32_t at, const int32_t *ids,
                                        size_t count, int factor)
{
    struct model_partition *partition = &c->partitions[at];
    int32_t placed[BROKERS];
    ENSURE(c->host.world, at < PARTITIONS_MAX);
    *partition = (struct model_partition){0};
    if (!ids && (factor < 1 || (int)replicas_place(c, at, factor, placed) < factor))
        return KAFKA_INVALID_REPLICATION_FACTOR;
    unsigned members =
        replicas_order(c, partition, ids ? ids : placed, ids ? count : (size_t)factor);
    members_set(c, partition, members);
    for (int32_t id = 1; id <= BROKERS; id++)
        if (is_active(c, id))
            partition->in_sync |= members & 1u << id;
    partition->leader = leader_find(c, partition, partition->in_sync);
    return partition->in_sync && __builtin_popcount(members) == factor
               ? KAFKA_NONE
               : KAFKA_INVALID_REPLICA_ASSIGNMENT;
}

/* Adds count prepared partitions to the topic of the first argument, from its index on. */
static inline void partitions_add(struct controller *c, const struct model_partition *first,
                                  int32_t count)
{
    int64_t in_sync_min = IN_SYNC_MIN;
    ENSURE(c->host.world,
           text_parse_i64(topic_setting(c, first->topic, IN_SYNC_SETTING), &in_sync_min));
    for (int32_t i = 0; i < count; i++) {
        struct model_partition *partition = &c->partitions[c->partition_count];
        partition->topic = first->topic;
        partition->topic_id = first->topic_id;
        partition->index = first->index + i;
        partition->in_sync_min = (int)in_sync_min;
        /* Nothing is committed yet, so the replicas on fenced brokers lack nothing. */
        if (__builtin_popcount(partition->in_sync) < in_sync_min)
            partition->complete = partition->members;
        partition_add(c, c->partition_count++);
    }
}

/* A number of partitions or replicas of -1 means 1, as with Kafka's default settings. */
static inline int16_t topic_begin(struct controller *c,
                                  const struct kafka_create_topics_request_topic *asked,
                                  bool is_trial, struct kafka_create_topics_response_topic *answer)
{
    const struct kafka_create_topics_request_assignment *given =
        asked->assignments_count > 0 ? asked->assignments : NULL;
    int32_t count = given ? (int32_t)asked->assignments_count : asked->num_partitions;
    int factor = given ? (int)given->broker_ids_count : asked->replication_factor;
    int16_t code = KAFKA_NONE;
    count = count == -1 ? 1 : count;
    factor = factor == -1 ? 1 : factor;
    if (partition_named(c, asked->name, 0) >= 0)
        return KAFKA_TOPIC_ALREADY_EXISTS;
    if (count < 1)
        return KAFKA_INVALID_PARTITIONS;
    for (int32_t i = 0; i < count && !code; i++)
        code = partition_prepare(c, c->partition_count + i, given ? given[i].broker_ids : NULL,
                                 given ? given[i].broker_ids_count : 0, factor);
    if (code)
        return code;
    answer->num_partitions = count;
    answer->replication_factor = (int16_t)factor;
    if (is_trial)
        return KAFKA_NONE;
    struct model_partition first = {.topic = name_keep(c, asked->name),
                                    .topic_id = {{8, (uint8_t)c->partition_count}}};
    be64_put(first.topic_id.bytes + 8, dice(c->host.world, UINT64_MAX));
    answer->topic_id = first.topic_id;
    record_add(c, &(struct cluster_record){.type = CLUSTER_RECORD_TOPIC,
                                           .topic = {asked->name, first.topic_id}});
    for (size_t i = 0; i < asked->configs_count; i++)
        config_add(c, CLUSTER_RESOURCE_TOPIC, asked->name, asked->configs[i].name,
                   asked->configs[i].value);
    if (setting_get(c, CLUSTER_RESOURCE_TOPIC, asked->name, slice_text(IN_SYNC_SETTING)).data)
        eligible_clear(c, asked->name);
    partitions_add(c, &first, count);
    return KAFKA_NONE;
}

static inline void on_create_topics(struct controller *c,
                                    const struct kafka_create_topics_request *request,
                                    struct kafka_create_topics_response *response,
                                    struct arena *arena)
{
    ANSWERS(response->topics, request->topics_count);
    for (size_t i = 0; i < request->topics_count; i++) {
        struct kafka_create_topics_response_topic *answer = &response->topics[i];
        kafka_create_topics_response_topic_init(answer);
        answer->name = request->topics[i].name;
        answer->error_code = topic_begin(c, &request->topics[i], request->validate_only, answer);
    }
}

static inline int16_t topic_grow(struct controller *c,
                                 const struct kafka_create_partitions_request_topic *asked,
                                 bool is_trial)
{
    const struct kafka_create_partitions_request_assignment *given = asked->assignments;
    int32_t at = partition_named(c, asked->name, 0);
    int16_t code = KAFKA_NONE;
    if (at < 0)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    struct model_partition first = c->partitions[at];
    while (partition_named(c, asked->name, first.index) >= 0)
        first.index++;
    int32_t count = asked->count - first.index;
    if (count < 1)
        return KAFKA_INVALID_PARTITIONS;
    if (given && asked->assignments_count != (size_t)count)
        return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    for (int32_t i = 0; i < count && !code; i++)
        code = partition_prepare(c, c->partition_count + i, given ? given[i].broker_ids : NULL,
                                 given ? given[i].broker_ids_count : 0,
                                 __builtin_popcount(first.members));
    if (!code && !is_trial)
        partitions_add(c, &first, count);
    return code;
}

static inline void on_create_partitions(struct controller *c,
                                        const struct kafka_create_partitions_request *request,
                                        struct kafka_create_partitions_response *response,
                                        struct arena *arena)
{
    ANSWERS(response->results, request->topics_count);
    for (size_t i = 0; i < request->topics_count; i++) {
        response->results[i].name = request->topics[i].name;
        response->results[i].error_code =
            topic_grow(c, &request->topics[i], request->validate_only);
    }
}

static inline void on_delete_topics(struct controller *c,
                                    const struct kafka_delete_topics_request *request,
                                    struct kafka_delete_topics_response *response,
                                    struct arena *arena)
{
    ANSWERS(response->responses, request->topics_count);
    for (size_t i = 0; i < request->topics_count; i++) {
        const struct kafka_delete_topics_request_topic *asked = &request->topics[i];
        struct kafka_delete_topics_response_topic *answer = &response->responses[i];
        int32_t at = asked->name.data ? partition_named(c, asked->name, 0)
                                      : partition_find(c, &asked->topic_id, 0);
        answer->name = at < 0 ? asked->name : slice_text(c->partitions[at].topic);
        answer->topic_id = at < 0 ? asked->topic_id : c->partitions[at].topic_id;
        if (at < 0) {
            answer->error_code =
                asked->name.data ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_UNKNOWN_TOPIC_ID;
            continue;
        }
        for (int32_t index = 0; (at = partition_find(c, &answer->topic_id, index)) >= 0; index++)
            c->partitions[at] = (struct model_partition){.leader = -1};
        record_add(c, &(struct cluster_record){.type = CLUSTER_RECORD_REMOVE_TOPIC,
                                               .remove_topic = {answer->topic_id}});
    }
}

/* --- reassignments ---------------------------------------------------------------------------- */

/* Starts a reassignment, or cancels one if the request has no replicas. As in Kafka, a second one
 * starts from all current replicas, and keeps a list of the first that it would leave empty. */
static inline int16_t
reassignment_take(struct controller *c, int32_t at,
                  const struct kafka_alter_partition_reassignments_request_partition *asked)
{
    struct model_partition next = c->partitions[at];
    unsigned before = next.members, settled = before & ~next.adding;
    if (!asked->replicas) {
        if (!(next.adding | next.removing))
            return KAFKA_NO_REASSIGNMENT_IN_PROGRESS;
        if (!(next.in_sync & settled))
            return KAFKA_INVALID_REPLICA_ASSIGNMENT;
        reassign(c, at, settled);
        return KAFKA_NONE;
    }
    unsigned target = replicas_order(c, &next, asked->replicas, asked->replicas_count);
    if (!target)
        return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    members_set(c, &next, before | target);
    next.adding = target & ~before ? target & ~before : next.adding;
    next.removing = before & ~target ? before & ~target : next.removing;
    (void)partition_update(c, at, &next, 0, ELECTION_ONLINE);
    return KAFKA_NONE;
}

static inline void on_alter_partition_reassignments(
    struct controller *c, const struct kafka_alter_partition_reassignments_request *request,
    struct kafka_alter_partition_reassignments_response *response, struct arena *arena)
{
    ANSWERS(response->responses, request->topics_count);
    for (size_t i = 0; i < request->topics_count; i++) {
        const struct kafka_alter_partition_reassignments_request_topic *asked = &request->topics[i];
        response->responses[i].name = asked->name;
        ANSWERS(response->responses[i].partitions, asked->partitions_count);
        for (size_t j = 0; j < asked->partitions_count; j++) {
            int32_t at = partition_named(c, asked->name, asked->partitions[j].partition_index);
            response->responses[i].partitions[j] =
                (struct kafka_alter_partition_reassignments_response_partition){
                    .partition_index = asked->partitions[j].partition_index,
                    .error_code = at < 0 ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                         : reassignment_take(c, at, &asked->partitions[j])};
        }
    }
}

/* --- elections and producer ids --------------------------------------------------------------- */

/* Makes the broker the leader if it is in sync. Returns whether it leads. */
static inline bool leader_set(struct controller *c, int32_t at, int32_t id)
{
    struct model_partition next = c->partitions[at];
    if (leader_find(c, &next, next.in_sync & 1u << id) == id) {
        next.leader = id;
        next.leader_last = 0;
        (void)partition_replace(c, at, &next);
        records_write(c);
    }
    return c->partitions[at].leader == id;
}

static inline int16_t election_take(struct controller *c, int32_t at, enum election election)
{
    struct model_partition next = c->partitions[at];
    bool is_preferred = election == ELECTION_PREFERRED;
    if (is_preferred ? next.leader == replica_preferred(&next) : next.leader > 0)
        return KAFKA_ELECTION_NOT_NEEDED;
    if (partition_update(c, at, &next, 0, election))
        return KAFKA_NONE;
    return is_preferred ? KAFKA_PREFERRED_LEADER_NOT_AVAILABLE
                        : KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE;
}

/* The request must name its partitions. */
static inline void on_elect_leaders(struct controller *c,
                                    const struct kafka_elect_leaders_request *request,
                                    struct kafka_elect_leaders_response *response,
                                    struct arena *arena)
{
    ENSURE(c->host.world, request->topic_partitions);
    ANSWERS(response->replica_election_results, request->topic_partitions_count);
    for (size_t i = 0; i < request->topic_partitions_count; i++) {
        const struct kafka_elect_leaders_request_topic *asked = &request->topic_partitions[i];
        struct kafka_elect_leaders_response_topic *answer = &response->replica_election_results[i];
        answer->topic = asked->topic;
        ANSWERS(answer->partition_result, asked->partitions_count);
        for (size_t j = 0; j < asked->partitions_count; j++) {
            int32_t at = partition_named(c, asked->topic, asked->partitions[j]);
            answer->partition_result[j].partition_id = asked->partitions[j];
            answer->partition_result[j].error_code =
                at < 0 ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                       : election_take(c, at, request->election_type);
        }
    }
}

static inline void
on_allocate_producer_ids(struct controller *c,
                         const struct kafka_allocate_producer_ids_request *request,
                         struct kafka_allocate_producer_ids_response *response, struct arena *arena)
{
    if (!has_epoch(c, request->broker_id, request->broker_epoch)) {
        response->error_code = KAFKA_STALE_BROKER_EPOCH;
        return;
    }
    response->producer_id_len = 1000;
    response->producer_id_start = c->producer_id_next;
    c->producer_id_next += response->producer_id_len;
    record_add(c,
               &(struct cluster_record){.type = CLUSTER_RECORD_PRODUCER_IDS,
                                        .producer_ids = {request->broker_id, request->broker_epoch,
                                                         c->producer_id_next}});
}
