// Describes and removes the voters (KIP-853), and the registrations of former ones (KIP-1312).
// SPDX-License-Identifier: Apache-2.0
#include "cluster/voters.h"

#include <stdlib.h>

#include "cluster/control/lifecycle_fault.h"
#include "cluster/state.h"
#include "lib/base/units.h"
#include "lib/wire/kafka_controller_registration.h"
#include "lib/wire/kafka_describe_quorum.h"
#include "lib/wire/kafka_remove_raft_voter.h"
#include "lib/wire/kafka_unregister_controller.h"

#define DESCRIBE_VERSION 2      /* the first with directories and addresses */
#define UNREGISTER_LEVEL 33     /* of metadata.version */
#define FAULT_MS         300000 /* failed unregistrations within this time count as one fault */
#define REPORT_SESSIONS  2      /* a report older than this many sessions is outdated */

static int voter_compare(const void *a, const void *b)
{
    int32_t one = ((const struct cluster_voter *)a)->id;
    int32_t two = ((const struct cluster_voter *)b)->id;
    return (one > two) - (one < two);
}

static bool address_find(const struct kafka_describe_quorum_response *response,
                         struct cluster_voter *voter)
{
    for (size_t i = 0; i < response->nodes_count; i++) {
        const struct kafka_describe_quorum_response_node *node = &response->nodes[i];
        if (node->node_id != voter->id || node->listeners_count == 0 ||
            node->listeners->host.size == 0 || node->listeners->host.size > DNS_CACHE_HOST_SIZE_MAX)
            continue;
        memcpy(voter->address.host, node->listeners->host.data, node->listeners->host.size);
        voter->address.port = node->listeners->port;
        return true;
    }
    return false;
}

/* A time without reports counts as one session at most, since the voter's state is not known. */
static uint64_t behind_ms(const struct cluster_voters *voters, const struct cluster_voter *voter)
{
    uint64_t passed_ms = (core_now_ns(voters->cluster->core) - voters->described_ns) / NS_PER_MS;
    for (size_t i = 0; !voter->is_current && i < voters->count; i++)
        if (voters->list[i].id == voter->id)
            return voters->list[i].behind_ms + MIN(passed_ms, voters->cluster->options.session_ms);
    return 0;
}

static bool has_advanced(const struct cluster_voters *voters, const struct cluster_voter *voter)
{
    for (size_t i = 0; i < voters->count; i++) {
        const struct cluster_voter *known = &voters->list[i];
        if (known->id == voter->id && uuid_equal(&known->directory, &voter->directory))
            return known->has_advanced || voter->caught_up_ms > known->caught_up_ms;
    }
    return false;
}

/* The times are those of the active controller, whose own entry has the time of the response. */
static bool list_take(struct cluster_voters *voters,
                      const struct kafka_describe_quorum_response *response)
{
    const struct kafka_describe_quorum_response_partition *partition = response->topics->partitions;
    const struct kafka_describe_quorum_response_replica *replicas = partition->current_voters;
    struct cluster_voter list[CLUSTER_VOTERS_MAX] = {0};
    size_t count = partition->current_voters_count;
    int64_t now_ms = 0, lag_max_ms = (int64_t)voters->cluster->options.session_ms / 2;
    if (count == 0 || count > CLUSTER_VOTERS_MAX)
        return false;
    for (size_t i = 0; i < count; i++)
        now_ms = MAX(now_ms, replicas[i].last_caught_up_timestamp);
    for (size_t i = 0; i < count; i++) {
        list[i].id = replicas[i].replica_id;
        list[i].directory = replicas[i].replica_directory_id;
        list[i].caught_up_ms = replicas[i].last_caught_up_timestamp;
        list[i].is_current = list[i].caught_up_ms >= now_ms - lag_max_ms;
        list[i].has_advanced = has_advanced(voters, &list[i]);
        list[i].behind_ms = behind_ms(voters, &list[i]);
        if (!address_find(response, &list[i]))
            return false;
    }
    qsort(list, count, sizeof(*list), voter_compare);
    memcpy(voters->list, list, sizeof(list));
    voters->count = count;
    voters->described_ns = core_now_ns(voters->cluster->core);
    return true;
}

static void describe_done(struct cluster_rpc *rpc, const void *message)
{
    struct cluster_voters *voters = CONTAINER_OF(rpc, struct cluster_voters, rpc);
    const struct kafka_describe_quorum_response *response = message;
    voters->is_asking = false;
    if (response && response->error_code == KAFKA_NONE && response->topics_count == 1 &&
        response->topics->partitions_count == 1 &&
        response->topics->partitions->error_code == KAFKA_NONE && list_take(voters, response))
        voters->described(voters);
}

static void remove_done(struct cluster_rpc *rpc, const void *message)
{
    struct cluster_voters *voters = CONTAINER_OF(rpc, struct cluster_voters, rpc);
    const struct kafka_remove_raft_voter_response *response = message;
    voters->is_asking = false;
    if (response && response->error_code == KAFKA_NONE)
        log_info(core_logger(voters->cluster->core), "cluster",
                 "removed controller %d from the voters", voters->removed_id);
}

static bool may_ask(const struct cluster_voters *voters)
{
    return !voters->is_asking && !voters->cluster->is_leaving &&
           cluster_state_image(voters->cluster);
}

void cluster_voters_attach(struct cluster_voters *voters, struct cluster *cluster)
{
    voters->cluster = cluster;
    cluster->voters = voters;
}

void cluster_voters_describe(struct cluster_voters *voters)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(describe_quorum),
                                               .version_min = DESCRIBE_VERSION};
    struct cluster_rpc *rpc = &voters->rpc;
    if (!may_ask(voters))
        return;
    voters->is_asking = true;
    cluster_rpc_init(rpc, voters->cluster, &api, describe_done);
    void *topic = CLUSTER_RPC_NEW(
        rpc, kafka_describe_quorum_request_topic, SLICE_LITERAL("__cluster_metadata"),
        CLUSTER_RPC_NEW(rpc, kafka_describe_quorum_request_partition, 0), 1);
    cluster_rpc_send(rpc, cluster_routing_to_controller(),
                     CLUSTER_RPC_NEW(rpc, kafka_describe_quorum_request, topic, 1));
}

void cluster_voters_remove(struct cluster_voters *voters, const struct cluster_voter *voter)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(remove_raft_voter)};
    struct cluster_rpc *rpc = &voters->rpc;
    size_t current = 0;
    for (size_t i = 0; i < voters->count; i++)
        current += voters->list[i].id != voter->id && voters->list[i].is_current;
    /* Kafka applies the new set before it is committed, and does not check that it can be. */
    if (!may_ask(voters) || current <= (voters->count - 1) / 2)
        return;
    voters->is_asking = true;
    voters->removed_id = voter->id;
    cluster_rpc_init(rpc, voters->cluster, &api, remove_done);
    cluster_rpc_send(rpc, cluster_routing_to_controller(),
                     CLUSTER_RPC_NEW(rpc, kafka_remove_raft_voter_request,
                                     slice_text(voters->cluster->identity.cluster_id), voter->id,
                                     voter->directory));
}

/* --- former voters ---------------------------------------------------------------------------- */

static bool is_listed(const struct cluster_voters *voters, int32_t id)
{
    for (size_t i = 0; i < voters->count; i++)
        if (voters->list[i].id == id)
            return true;
    return false;
}

static bool is_former(const struct cluster_voters *voters, int32_t id, bool runs_controller)
{
    if (id < CLUSTER_VOTERS_ID_BASE || is_listed(voters, id))
        return false;
    int32_t node_id = id - CLUSTER_VOTERS_ID_BASE;
    if (node_id == voters->cluster->options.node_id)
        return !runs_controller;
    return cluster_voters_broker_state(voters, node_id) == CLUSTER_VOTERS_BROKER_UNREGISTERED;
}

/* Returns the highest metadata.version that a controller supports. */
static int16_t level_max(const struct kafka_register_controller_record *controller)
{
    for (size_t i = 0; i < controller->features_count; i++)
        if (slice_equal_text(controller->features[i].name, "metadata.version"))
            return controller->features[i].max_supported_version;
    return 0;
}

static void unregister_done(struct cluster_rpc *rpc, const void *message)
{
    struct cluster_voters *voters = CONTAINER_OF(rpc, struct cluster_voters, rpc);
    const struct kafka_unregister_controller_response *response = message;
    voters->is_asking = false;
    if (response && response->error_code == KAFKA_NONE)
        log_info(core_logger(voters->cluster->core), "cluster",
                 "unregistered controller %d, which is no longer a voter", voters->removed_id);
}

static void unregister_send(struct cluster_voters *voters, int32_t id)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(unregister_controller)};
    struct cluster_rpc *rpc = &voters->rpc;
    voters->is_asking = true;
    voters->removed_id = id;
    cluster_rpc_init(rpc, voters->cluster, &api, unregister_done);
    cluster_rpc_send(rpc, cluster_routing_to_controller(),
                     CLUSTER_RPC_NEW(rpc, kafka_unregister_controller_request, id));
}

static void renew_done(struct cluster_rpc *rpc, const void *message)
{
    struct cluster_voters *voters = CONTAINER_OF(rpc, struct cluster_voters, rpc);
    const struct kafka_controller_registration_response *response = message;
    voters->is_asking = false;
    if (response && response->error_code == KAFKA_NONE)
        log_info(core_logger(voters->cluster->core), "cluster",
                 "the former voter %d no longer prevents higher feature levels",
                 voters->removed_id);
}

/* The image may change while the request waits. */
static struct slice text_copy(struct cluster_rpc *rpc, struct slice text)
{
    return text.size == 0 ? text
                          : slice_make(cluster_rpc_copy(rpc, text.data, text.size), text.size);
}

/* Kafka raises a level only if every registered controller supports it, and cannot remove a
 * registration below UNREGISTER_LEVEL. The former voter is therefore registered again with the
 * levels of another. If it runs after all, the new incarnation id makes it restore its own. */
static void renew_send(struct cluster_voters *voters,
                       const struct kafka_register_controller_record *former,
                       const struct kafka_register_controller_record *newest)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(controller_registration)};
    struct cluster_rpc *rpc = &voters->rpc;
    struct os *os = core_os(voters->cluster->core);
    uint8_t random[sizeof(former->incarnation_id.bytes)];
    os->ops->random(os, random, sizeof(random));
    voters->is_asking = true;
    voters->removed_id = former->controller_id;
    cluster_rpc_init(rpc, voters->cluster, &api, renew_done);
    struct kafka_controller_registration_request request = {
        .controller_id = former->controller_id,
        .incarnation_id = uuid_from_random(random),
        .listeners =
            cluster_rpc_alloc(rpc, former->end_points_count + 1, sizeof(*request.listeners)),
        .listeners_count = former->end_points_count,
        .features = cluster_rpc_alloc(rpc, newest->features_count, sizeof(*request.features)),
        .features_count = newest->features_count};
    for (size_t i = 0; request.listeners && i < request.listeners_count; i++)
        request.listeners[i] = (struct kafka_controller_registration_request_listener){
            .name = text_copy(rpc, former->end_points[i].name),
            .host = text_copy(rpc, former->end_points[i].host),
            .port = former->end_points[i].port,
            .security_protocol = former->end_points[i].security_protocol};
    for (size_t i = 0; request.features && i < request.features_count; i++)
        request.features[i] = (struct kafka_controller_registration_request_feature){
            .name = text_copy(rpc, newest->features[i].name),
            .min_supported_version = newest->features[i].min_supported_version,
            .max_supported_version = newest->features[i].max_supported_version};
    cluster_rpc_send(rpc, cluster_routing_to_controller(),
                     cluster_rpc_copy(rpc, &request, sizeof(request)));
}

void cluster_voters_forget(struct cluster_voters *voters, bool runs_controller)
{
    if (!may_ask(voters))
        return;
    const struct cluster_image *image = cluster_state_image(voters->cluster);
    struct kafka_register_controller_record former = {0}, newest = {0};
    struct arena arena;
    arena_init(&arena, 0);
    for (const struct cluster_entry *entry =
             cluster_image_first(image, CLUSTER_RECORD_REGISTER_CONTROLLER);
         entry; entry = cluster_image_next(entry)) {
        struct cluster_record record;
        const struct kafka_register_controller_record *one = &record.register_controller;
        if (cluster_record_decode(entry->value, &arena, &record, NULL) != ERR_OK)
            continue;
        if (is_listed(voters, one->controller_id) && level_max(one) > level_max(&newest))
            newest = *one;
        if (is_former(voters, one->controller_id, runs_controller) &&
            (former.controller_id == 0 || level_max(one) < level_max(&former)))
            former = *one;
    }
    bool can_unregister = cluster_image_feature(image, "metadata.version") >= UNREGISTER_LEVEL;
    if (former.controller_id != 0 && can_unregister)
        unregister_send(voters, former.controller_id);
    else if (former.controller_id != 0 && level_max(&former) < level_max(&newest))
        renew_send(voters, &former, &newest);
    arena_deinit(&arena);
}

/* --- the state of the voters and their nodes -------------------------------------------------- */

void cluster_voters_doubt(struct cluster_voters *voters, bool is_doubtful)
{
    if (voters->cluster->lifecycle)
        cluster_lifecycle_doubt_quorum(voters->cluster->lifecycle, is_doubtful);
}

void cluster_voters_note_unregistration(struct cluster_voters *voters, int16_t error_code)
{
    if (voters && error_code == KAFKA_NONE)
        voters->fault_until_ns = 0;
    else if (voters && error_code == KAFKA_UNKNOWN_SERVER_ERROR)
        voters->fault_until_ns = core_now_ns(voters->cluster->core) + FAULT_MS * NS_PER_MS;
}

bool cluster_voters_have_fault(const struct cluster_voters *voters)
{
    const struct cluster *cluster = voters->cluster;
    return core_now_ns(cluster->core) < voters->fault_until_ns ||
           (cluster->lifecycle && cluster_lifecycle_has_fault(cluster->lifecycle));
}

enum cluster_voters_broker cluster_voters_broker_state(const struct cluster_voters *voters,
                                                       int32_t node_id)
{
    const struct cluster_image *image = cluster_state_image(voters->cluster);
    struct kafka_register_broker_record broker = {0};
    struct arena arena;
    if (!image || node_id < 0 || !cluster_lifecycle_is_in_image(voters->cluster->lifecycle, image))
        return CLUSTER_VOTERS_BROKER_UNKNOWN;
    arena_init(&arena, 0);
    bool is_registered = cluster_image_broker(image, node_id, &arena, &broker);
    arena_deinit(&arena);
    if (!is_registered)
        return CLUSTER_VOTERS_BROKER_UNREGISTERED;
    return broker.fenced || broker.in_controlled_shutdown ? CLUSTER_VOTERS_BROKER_FENCED
                                                          : CLUSTER_VOTERS_BROKER_LIVE;
}

size_t cluster_voters_broker_count(const struct cluster_voters *voters)
{
    const struct cluster_image *image = cluster_state_image(voters->cluster);
    return image ? cluster_image_count(image, CLUSTER_RECORD_REGISTER_BROKER) : 0;
}

static bool is_current(const struct cluster_voters *voters, const struct cluster_voter *voter)
{
    uint64_t age_ns = core_now_ns(voters->cluster->core) - voters->described_ns;
    return voter->is_current &&
           age_ns < REPORT_SESSIONS * voters->cluster->options.session_ms * NS_PER_MS;
}

size_t cluster_voters_current_count(const struct cluster_voters *voters)
{
    size_t count = 0;
    for (size_t i = 0; i < voters->count; i++)
        count += is_current(voters, &voters->list[i]);
    return count;
}

bool cluster_voters_need(const struct cluster_voters *voters, int32_t node_id)
{
    size_t others = 0;
    bool is_voter = voters->count == 0;
    for (size_t i = 0; i < voters->count; i++) {
        bool is_own = voters->list[i].id == node_id + CLUSTER_VOTERS_ID_BASE;
        is_voter |= is_own;
        others += !is_own && is_current(voters, &voters->list[i]);
    }
    return is_voter && others <= voters->count / 2;
}

void cluster_voters_report(const struct cluster_voters *voters, struct json_writer *w)
{
    json_bool(w, "has_quorum", cluster_voters_current_count(voters) > voters->count / 2);
    json_array(w, "voters");
    for (size_t i = 0; i < voters->count; i++) {
        const struct cluster_voter *voter = &voters->list[i];
        json_object(w, NULL);
        json_int(w, "id", voter->id);
        json_text(w, "host", voter->address.host);
        json_uint(w, "port", voter->address.port);
        json_bool(w, "current", is_current(voters, voter));
        json_end(w);
    }
    json_end(w);
}
