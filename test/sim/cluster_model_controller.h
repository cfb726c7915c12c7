// A model of Kafka's active controller: registrations, sessions, elections and ISR changes.
// SPDX-License-Identifier: Apache-2.0
//
// It speaks the Kafka protocol to real nodes. controller_test.c compares it with Kafka's own.
#pragma once

#include "lib/wire/kafka_alter_partition.h"
#include "lib/wire/kafka_assign_replicas_to_dirs.h"
#include "lib/wire/kafka_broker_heartbeat.h"
#include "lib/wire/kafka_broker_registration.h"
#include "lib/wire/kafka_unregister_broker.h"
#include "sim/cluster_model_metadata.h"

/* Allocates the list of a response, with an element for each of the request's. */
#define ANSWERS(list, count)                                                                       \
    ((list##_count) = (count), (list) = arena_alloc_array(arena, (count) + 1, sizeof(*(list))))

/* --- elections -------------------------------------------------------------------------------- */

enum election { ELECTION_PREFERRED, ELECTION_UNCLEAN, ELECTION_ONLINE }; /* as in ElectLeaders */

static inline struct uuid *dir_at(struct model_partition *partition, int32_t id)
{
    for (unsigned i = 0; i < BROKERS; i++)
        if (partition->replicas[i] == id)
            return &partition->folders[i];
    return NULL;
}

static inline bool is_known(const struct controller *c, int32_t id)
{
    return id >= 1 && id <= BROKERS && c->brokers[id].is_known;
}

static inline bool is_active(const struct controller *c, int32_t id)
{
    return is_known(c, id) && !c->brokers[id].is_fenced && !c->brokers[id].is_leaving;
}

static inline bool has_epoch(const struct controller *c, int32_t id, int64_t epoch)
{
    return is_known(c, id) && c->brokers[id].epoch == epoch;
}

/* The replica must be in the directory that its broker has registered, or in none yet. */
static inline bool can_lead(const struct controller *c, struct model_partition *partition,
                            int32_t id)
{
    return is_active(c, id) && (uuid_is_zero(dir_at(partition, id)) ||
                                uuid_equal(dir_at(partition, id), &c->brokers[id].folder));
}

/* Returns the most preferred replica of the set that can lead, or -1. */
static inline int32_t leader_find(const struct controller *c, struct model_partition *partition,
                                  unsigned from)
{
    for (unsigned i = 0; i < BROKERS; i++)
        if ((from & partition->members & 1u << partition->replicas[i]) &&
            can_lead(c, partition, partition->replicas[i]))
            return partition->replicas[i];
    return -1;
}

static inline int32_t replica_preferred(const struct model_partition *partition)
{
    const int32_t *first = partition->replicas;
    while (!(partition->members & 1u << *first))
        first++;
    return *first;
}

/* Elects from the ISR, else from the eligible replicas. Electing the last leader after that, or any
 * other replica, is unclean. */
static inline void leader_elect(struct controller *c, struct model_partition *next,
                                enum election election)
{
    unsigned clean = next->in_sync ? next->in_sync : next->eligible;
    unsigned first = election == ELECTION_PREFERRED ? 1u << replica_preferred(next) : 0;
    unsigned sets[] = {clean & first, clean & 1u << MAX(next->leader, 0), clean,
                       clean ? 0 : 1u << next->leader_last,
                       election == ELECTION_UNCLEAN ? next->members : 0};
    int32_t leader = -1;
    for (size_t i = 0; i < COUNT_OF(sets) && leader < 0; i++)
        leader = leader_find(c, next, sets[i]);
    if (leader > 0 && !(next->in_sync & 1u << leader)) {
        bool is_unclean = !(next->eligible & 1u << leader);
        next->in_sync = 1u << leader;
        next->eligible = is_unclean ? 0 : next->eligible & ~next->in_sync;
        next->is_recovering |= is_unclean;
        c->unclean_count += is_unclean;
    }
    if (leader > 0 || next->leader > 0)
        next->leader_last = leader > 0 ? 0 : next->leader;
    next->leader = leader;
}

/* A reassignment completes when all added replicas are in sync. If it lowers the replication
 * factor, all remaining replicas must be. */
static inline void reassignment_end(struct model_partition *next)
{
    unsigned members = next->members & ~next->removing, in_sync = next->in_sync & ~next->removing;
    bool shrinks = __builtin_popcount(next->removing) > __builtin_popcount(next->adding);
    if (!in_sync || ((next->adding | (shrinks ? members : 0)) & ~in_sync))
        return;
    next->members = members;
    next->in_sync = in_sync;
    next->adding = next->removing = 0;
}

/* Applies the changes in next, a copy of the partition, like Kafka's PartitionChangeBuilder.
 * unclean is the set of brokers that may have lost records. Returns false if nothing has changed.
 */
static inline bool partition_update(struct controller *c, int32_t index,
                                    struct model_partition *next, unsigned unclean,
                                    enum election election)
{
    const struct model_partition *old = &c->partitions[index];
    reassignment_end(next);
    bool is_short =
        __builtin_popcount(next->in_sync) < MIN(old->in_sync_min, __builtin_popcount(old->members));
    next->eligible = is_short ? (old->eligible | old->in_sync) & ~next->in_sync & ~unclean : 0;
    next->complete = is_short ? old->complete | old->in_sync : 0;
    if (election == ELECTION_ONLINE &&
        slice_equal_text(topic_setting(c, old->topic, "unclean.leader.election.enable"), "true"))
        election = ELECTION_UNCLEAN;
    leader_elect(c, next, election);
    return partition_replace(c, index, next);
}

/* in_sync is the new ISR, unless an election changes it. */
static inline void partition_change(struct controller *c, int32_t index, unsigned in_sync,
                                    unsigned unclean)
{
    struct model_partition next = c->partitions[index];
    next.in_sync = in_sync & next.members;
    if (next.topic)
        (void)partition_update(c, index, &next, unclean, ELECTION_ONLINE);
}

/* Gives the partition these replicas. A new one is in the directory of its broker. */
static inline void members_set(const struct controller *c, struct model_partition *next,
                               unsigned members)
{
    for (size_t i = 0; i < BROKERS; i++)
        if (!(next->members & 1u << next->replicas[i]))
            next->folders[i] = c->brokers[next->replicas[i]].folder;
    next->members = members;
    next->in_sync &= members;
}

/* Replaces any reassignment by one to the target set of brokers. */
static inline void reassign(struct controller *c, int32_t index, unsigned target)
{
    struct model_partition next = c->partitions[index];
    unsigned settled = next.members & ~next.adding;
    members_set(c, &next, settled | target);
    next.adding = target & ~settled;
    next.removing = settled & ~target;
    (void)partition_update(c, index, &next, 0, ELECTION_ONLINE);
    records_write(c);
}

/* Removes the broker from every ISR and from all leaderships. */
static inline void broker_remove(struct controller *c, int32_t id, bool is_unclean)
{
    unsigned gone = 1u << id, unclean = is_unclean ? gone : 0;
    for (int32_t i = 0; i < c->partition_count; i++)
        if ((c->partitions[i].in_sync & gone) || (c->partitions[i].eligible & unclean))
            partition_change(c, i, c->partitions[i].in_sync & ~gone, unclean);
}

static inline void broker_fence(struct controller *c, int32_t id)
{
    c->brokers[id].is_fenced = true;
    c->brokers[id].leave_offset = 0;
    broker_remove(c, id, false);
    broker_change_add(c, id, 1);
    records_write(c);
}

/* Kafka elects the broker even if it had begun to shut down. */
static inline void broker_unfence(struct controller *c, int32_t id)
{
    bool is_leaving = c->brokers[id].is_leaving;
    c->brokers[id].is_fenced = false;
    broker_change_add(c, id, -1);
    c->brokers[id].is_leaving = false;
    for (int32_t i = 0; i < c->partition_count; i++)
        if (c->partitions[i].leader < 0)
            partition_change(c, i, c->partitions[i].in_sync, 0);
    c->brokers[id].is_leaving = is_leaving;
}

/* The broker stays among the eligible replicas until it registers again. */
static inline void broker_unregister(struct controller *c, int32_t id)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_UNREGISTER_BROKER};
    kafka_unregister_broker_record_init(&record.unregister_broker);
    record.unregister_broker.broker_id = id;
    record.unregister_broker.broker_epoch = c->brokers[id].epoch;
    c->brokers[id] = (struct model_broker){.has_registered = true};
    broker_remove(c, id, false);
    record_add(c, &record);
    records_write(c);
}

static inline void sessions_expire(struct controller *c)
{
    for (int32_t id = 1; id <= BROKERS; id++) {
        struct model_broker *broker = &c->brokers[id];
        if (!broker->has_session ||
            core_now_ns(c->host.core) - broker->heartbeat_ns < c->session_ms * MS)
            continue;
        broker->has_session = false;
        broker_fence(c, id);
    }
}

/* --- requests from brokers -------------------------------------------------------------------- */

static inline void on_broker_registration(struct controller *c,
                                          const struct kafka_broker_registration_request *request,
                                          struct kafka_broker_registration_response *response,
                                          struct arena *arena)
{
    int32_t id = request->broker_id;
    ENSURE(c->host.world, id >= 1 && id <= BROKERS && request->listeners_count > 0);
    struct model_broker *broker = &c->brokers[id];
    bool is_same = broker->is_known && uuid_equal(&broker->incarnation, &request->incarnation_id);
    if (!slice_equal_text(request->cluster_id, CLUSTER_ID))
        response->error_code = KAFKA_INCONSISTENT_CLUSTER_ID;
    else if (!is_same && broker->has_session)
        response->error_code = KAFKA_DUPLICATE_BROKER_REGISTRATION;
    if (response->error_code)
        return;
    if (!is_same) {
        broker->is_fenced = true;
        /* The topic TOPIC_NAME has its ISR before the first registration. */
        if (broker->has_registered)
            broker_remove(c, id, !has_epoch(c, id, request->previous_broker_epoch));
        *broker = (struct model_broker){.has_registered = true,
                                        .is_known = true,
                                        .is_fenced = true,
                                        .incarnation = request->incarnation_id,
                                        .epoch = c->end};
    }
    const struct kafka_broker_registration_request_listener *listener = &request->listeners[0];
    (void)snprintf(broker->host, sizeof(broker->host), "%.*s", (int)listener->host.size,
                   (const char *)listener->host.data);
    broker->port = listener->port;
    broker->rack = request->rack.size > 0 ? name_keep(c, request->rack) : NULL;
    broker->folder = request->log_dirs[0];
    broker->feature_count = request->features_count;
    ENSURE(c->host.world, broker->feature_count <= FEATURES_MAX);
    for (size_t i = 0; i < broker->feature_count; i++)
        broker->features[i] = (struct kafka_register_broker_record_broker_feature){
            slice_text(name_keep(c, request->features[i].name)),
            request->features[i].min_supported_version, request->features[i].max_supported_version};
    broker->registered = c->end + c->added;
    broker->seen = -1;
    broker->has_session = true;
    broker->heartbeat_ns = core_now_ns(c->host.core);
    broker_add(c, id);
    response->broker_epoch = broker->epoch;
}

static inline bool leads_any(const struct controller *c, int32_t id)
{
    for (int32_t i = 0; i < c->partition_count; i++)
        if (c->partitions[i].leader == id)
            return true;
    return false;
}

/* A broker may shut down once it leads no partition and every active broker has seen that. */
static inline bool may_shut_down(const struct controller *c, int32_t id)
{
    for (int32_t other = 1; other <= BROKERS; other++)
        if (is_active(c, other) && c->brokers[id].leave_offset &&
            c->brokers[other].seen < c->brokers[id].leave_offset)
            return false;
    return !leads_any(c, id);
}

static inline void leave_begin(struct controller *c, int32_t id)
{
    c->brokers[id].is_leaving = true;
    broker_change_add(c, id, 0);
    broker_remove(c, id, false);
    c->brokers[id].leave_offset = c->end + c->added - 1;
}

static inline void on_broker_heartbeat(struct controller *c,
                                       const struct kafka_broker_heartbeat_request *request,
                                       struct kafka_broker_heartbeat_response *response,
                                       struct arena *arena)
{
    int32_t id = request->broker_id;
    if (!has_epoch(c, id, request->broker_epoch)) {
        response->error_code = KAFKA_STALE_BROKER_EPOCH;
        return;
    }
    struct model_broker *broker = &c->brokers[id];
    broker->heartbeat_ns = core_now_ns(c->host.core);
    broker->seen = request->current_metadata_offset;
    response->is_caught_up = broker->seen >= broker->registered;
    if (broker->leave_offset)
        response->should_shut_down = may_shut_down(c, id);
    else if (request->want_shut_down)
        response->should_shut_down = request->want_fence || !leads_any(c, id);
    broker->has_session = true; /* also after a shutdown, so a successor must wait for its end */
    bool is_serving = !broker->is_fenced && !broker->leave_offset;
    if (response->should_shut_down || (is_serving && request->want_fence))
        broker_fence(c, id);
    else if (is_serving && request->want_shut_down)
        leave_begin(c, id);
    else if (broker->is_fenced && !request->want_fence && response->is_caught_up)
        broker_unfence(c, id);
    response->is_fenced = broker->is_fenced;
}

static inline void on_unregister_broker(struct controller *c,
                                        const struct kafka_unregister_broker_request *request,
                                        struct kafka_unregister_broker_response *response,
                                        struct arena *arena)
{
    if (is_known(c, request->broker_id))
        broker_unregister(c, request->broker_id);
    else
        response->error_code = KAFKA_BROKER_ID_NOT_REGISTERED;
}

/* Follows ReplicationControlManager.validateAlterPartitionData(). */
static inline int16_t change_check(struct controller *c, int32_t broker,
                                   const struct model_partition *partition,
                                   const struct kafka_alter_partition_request_partition *asked,
                                   unsigned *out_in_sync)
{
    unsigned in_sync = 0;
    bool is_eligible = true;
    if (asked->leader_epoch > partition->leader_epoch ||
        asked->partition_epoch > partition->partition_epoch)
        return KAFKA_NOT_CONTROLLER;
    if (asked->leader_epoch < partition->leader_epoch)
        return KAFKA_FENCED_LEADER_EPOCH;
    if (broker != partition->leader)
        return KAFKA_INVALID_REQUEST;
    if (asked->partition_epoch < partition->partition_epoch)
        return KAFKA_INVALID_UPDATE_VERSION;
    for (size_t i = 0; i < asked->new_isr_with_epochs_count; i++) {
        int32_t id = asked->new_isr_with_epochs[i].broker_id;
        int64_t epoch = asked->new_isr_with_epochs[i].broker_epoch;
        if (id < 1 || id > BROKERS || !(partition->members & ~in_sync & 1u << id))
            return KAFKA_INVALID_REQUEST;
        in_sync |= 1u << id;
        is_eligible &= is_active(c, id) && (epoch < 0 || has_epoch(c, id, epoch));
    }
    if (!(in_sync & 1u << broker) ||
        (asked->leader_recovery_state && (!partition->is_recovering || in_sync != 1u << broker)))
        return KAFKA_INVALID_REQUEST;
    *out_in_sync = in_sync;
    return is_eligible ? KAFKA_NONE : KAFKA_INELIGIBLE_REPLICA;
}

/* The response has the partition's state only if the change succeeds. */
static inline int16_t change_take(struct controller *c, int32_t at, int32_t broker,
                                  const struct kafka_alter_partition_request_partition *asked)
{
    struct model_partition next = c->partitions[at];
    int16_t code = change_check(c, broker, &c->partitions[at], asked, &next.in_sync);
    if (code)
        return code;
    next.is_recovering = asked->leader_recovery_state;
    (void)partition_update(c, at, &next, 0, ELECTION_ONLINE);
    return next.leader == broker ? KAFKA_NONE : KAFKA_NEW_LEADER_ELECTED;
}

static inline int16_t unknown_code(const struct controller *c, const struct uuid *id)
{
    return partition_find(c, id, 0) < 0 ? KAFKA_UNKNOWN_TOPIC_ID : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static inline void on_alter_partition(struct controller *c,
                                      const struct kafka_alter_partition_request *request,
                                      struct kafka_alter_partition_response *response,
                                      struct arena *arena)
{
    if (!has_epoch(c, request->broker_id, request->broker_epoch)) {
        response->error_code = KAFKA_STALE_BROKER_EPOCH;
        return;
    }
    ANSWERS(response->topics, request->topics_count);
    for (size_t i = 0; i < request->topics_count; i++) {
        const struct kafka_alter_partition_request_topic *topic = &request->topics[i];
        response->topics[i].topic_id = topic->topic_id;
        ANSWERS(response->topics[i].partitions, topic->partitions_count);
        for (size_t j = 0; j < topic->partitions_count; j++) {
            struct kafka_alter_partition_response_partition *answer =
                &response->topics[i].partitions[j];
            answer->partition_index = topic->partitions[j].partition_index;
            int32_t at = partition_find(c, &topic->topic_id, answer->partition_index);
            answer->error_code =
                at < 0 ? unknown_code(c, &topic->topic_id)
                       : change_take(c, at, request->broker_id, &topic->partitions[j]);
            if (answer->error_code)
                continue;
            const struct model_partition *partition = &c->partitions[at];
            answer->leader_id = partition->leader;
            answer->leader_epoch = partition->leader_epoch;
            answer->leader_recovery_state = partition->is_recovering;
            answer->partition_epoch = partition->partition_epoch;
            answer->isr = arena_alloc_array(arena, BROKERS, sizeof(*answer->isr));
            answer->isr_count = ids_fill(partition->in_sync, answer->isr);
        }
    }
}

/* A replica in a directory that its broker has not registered leaves the ISR. */
static inline int16_t dir_assign(struct controller *c, int32_t at, int32_t id,
                                 const struct uuid *folder)
{
    struct model_partition next = c->partitions[at];
    if (!(next.members & 1u << id))
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    *dir_at(&next, id) = *folder;
    (void)partition_replace(c, at, &next);
    if (!uuid_equal(folder, &c->brokers[id].folder))
        partition_change(c, at, next.in_sync & ~(1u << id), 0);
    return KAFKA_NONE;
}

static inline void on_assign_replicas_to_dirs(
    struct controller *c, const struct kafka_assign_replicas_to_dirs_request *request,
    struct kafka_assign_replicas_to_dirs_response *response, struct arena *arena)
{
    if (!has_epoch(c, request->broker_id, request->broker_epoch)) {
        response->error_code = KAFKA_STALE_BROKER_EPOCH;
        return;
    }
    ANSWERS(response->directories, request->directories_count);
    for (size_t i = 0; i < request->directories_count; i++) {
        const struct kafka_assign_replicas_to_dirs_request_directory *folder =
            &request->directories[i];
        response->directories[i].id = folder->id;
        ANSWERS(response->directories[i].topics, folder->topics_count);
        for (size_t j = 0; j < folder->topics_count; j++) {
            struct kafka_assign_replicas_to_dirs_response_topic *answer =
                &response->directories[i].topics[j];
            ENSURE(c->host.world, folder->topics[j].partitions_count == 1);
            ANSWERS(answer->partitions, 1);
            answer->topic_id = folder->topics[j].topic_id;
            answer->partitions->partition_index = folder->topics[j].partitions->partition_index;
            int32_t at = partition_find(c, &answer->topic_id, answer->partitions->partition_index);
            answer->partitions->error_code =
                at < 0 ? unknown_code(c, &answer->topic_id)
                       : dir_assign(c, at, request->broker_id, &folder->id);
        }
    }
}
