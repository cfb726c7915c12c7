// Builds this node's administrative requests to the controller, and interprets the responses.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/admin.h"

#include <stdio.h>

#include "cluster/metadata/image.h"
#include "cluster/state.h"
#include "cluster/voters.h"
#include "lib/wire/kafka_alter_partition_reassignments.h"
#include "lib/wire/kafka_create_partitions.h"
#include "lib/wire/kafka_create_topics.h"
#include "lib/wire/kafka_elect_leaders.h"
#include "lib/wire/kafka_incremental_alter_configs.h"
#include "lib/wire/kafka_unregister_broker.h"

#define TIMEOUT_MS       30000
#define CREATE_VERSION   7 /* the first version that returns the topic id */
#define AS_ASSIGNED      (-1)
#define BROKER_TEXT_SIZE 12
/* A reassignment or a cancellation overrides whichever reassignment is in progress when it arrives.
 * It is therefore given up early, and its sender decides again on newer metadata. */
#define REASSIGN_TIMEOUT_MS 5000

struct outcome {
    int16_t code;
    struct slice text;
};

/* --- requests --------------------------------------------------------------------------------- */

static void *create_build(struct cluster_rpc *rpc, struct cluster_admin *admin)
{
    struct kafka_create_topics_request_config *configs =
        cluster_rpc_alloc(rpc, admin->setting_count + 1, sizeof(*configs));
    for (size_t i = 0; configs && i < admin->setting_count; i++)
        configs[i] = (struct kafka_create_topics_request_config){admin->settings[i].name,
                                                                 admin->settings[i].value};
    void *assignment = CLUSTER_RPC_NEW(rpc, kafka_create_topics_request_assignment, 0,
                                       (int32_t *)admin->replicas, admin->replica_count);
    void *topic = CLUSTER_RPC_NEW(rpc, kafka_create_topics_request_topic, .name = admin->topic,
                                  .num_partitions = AS_ASSIGNED, .replication_factor = AS_ASSIGNED,
                                  .assignments = assignment, .assignments_count = 1,
                                  .configs = configs, .configs_count = admin->setting_count);
    return CLUSTER_RPC_NEW(rpc, kafka_create_topics_request, .topics = topic, .topics_count = 1,
                           .timeout_ms = TIMEOUT_MS);
}

static void *reassign_build(struct cluster_rpc *rpc, struct cluster_admin *admin)
{
    bool is_cancel = admin->kind == CLUSTER_ADMIN_CANCEL;
    void *partition = CLUSTER_RPC_NEW(rpc, kafka_alter_partition_reassignments_request_partition,
                                      .partition_index = admin->partition,
                                      .replicas = is_cancel ? NULL : (int32_t *)admin->replicas,
                                      .replicas_count = is_cancel ? 0 : admin->replica_count);
    void *topic =
        CLUSTER_RPC_NEW(rpc, kafka_alter_partition_reassignments_request_topic,
                        .name = admin->topic, .partitions = partition, .partitions_count = 1);
    return CLUSTER_RPC_NEW(rpc, kafka_alter_partition_reassignments_request,
                           .timeout_ms = TIMEOUT_MS,
                           .allow_replication_factor_change = !admin->keeps_replica_count,
                           .topics = topic, .topics_count = 1);
}

static void *elect_build(struct cluster_rpc *rpc, struct cluster_admin *admin)
{
    void *topic = CLUSTER_RPC_NEW(rpc, kafka_elect_leaders_request_topic, .topic = admin->topic,
                                  .partitions = &admin->partition, .partitions_count = 1);
    return CLUSTER_RPC_NEW(rpc, kafka_elect_leaders_request, .topic_partitions = topic,
                           .topic_partitions_count = 1, .timeout_ms = TIMEOUT_MS);
}

static void *configure_build(struct cluster_rpc *rpc, struct cluster_admin *admin)
{
    struct kafka_incremental_alter_configs_request_config *configs =
        cluster_rpc_alloc(rpc, admin->setting_count + 1, sizeof(*configs));
    char *broker = cluster_rpc_alloc(rpc, 1, BROKER_TEXT_SIZE);
    if (!configs || !broker)
        return NULL;
    for (size_t i = 0; i < admin->setting_count; i++)
        configs[i] = (struct kafka_incremental_alter_configs_request_config){
            admin->settings[i].name, (int8_t)admin->settings[i].operation,
            admin->settings[i].value};
    if (admin->broker >= 0)
        (void)snprintf(broker, BROKER_TEXT_SIZE, "%d", admin->broker);
    void *resource = CLUSTER_RPC_NEW(
        rpc, kafka_incremental_alter_configs_request_resource,
        .resource_type = admin->topic.data ? CLUSTER_RESOURCE_TOPIC : CLUSTER_RESOURCE_BROKER,
        .resource_name = admin->topic.data ? admin->topic : slice_text(broker), .configs = configs,
        .configs_count = admin->setting_count);
    return CLUSTER_RPC_NEW(rpc, kafka_incremental_alter_configs_request, .resources = resource,
                           .resources_count = 1);
}

static void *grow_build(struct cluster_rpc *rpc, struct cluster_admin *admin)
{
    void *topic = CLUSTER_RPC_NEW(rpc, kafka_create_partitions_request_topic, .name = admin->topic,
                                  .count = admin->partition);
    return CLUSTER_RPC_NEW(rpc, kafka_create_partitions_request, .topics = topic, .topics_count = 1,
                           .timeout_ms = TIMEOUT_MS);
}

static void *unregister_build(struct cluster_rpc *rpc, struct cluster_admin *admin)
{
    return CLUSTER_RPC_NEW(rpc, kafka_unregister_broker_request, .broker_id = admin->broker);
}

/* --- responses -------------------------------------------------------------------------------- */

static struct outcome create_outcome(const void *message)
{
    const struct kafka_create_topics_response *r = message;
    if (r->topics_count != 1)
        return (struct outcome){.code = KAFKA_UNKNOWN_SERVER_ERROR};
    return (struct outcome){r->topics->error_code, r->topics->error_message};
}

static struct outcome reassign_outcome(const void *message)
{
    const struct kafka_alter_partition_reassignments_response *r = message;
    if (r->error_code)
        return (struct outcome){r->error_code, r->error_message};
    if (r->responses_count != 1 || r->responses->partitions_count != 1)
        return (struct outcome){.code = KAFKA_UNKNOWN_SERVER_ERROR};
    return (struct outcome){r->responses->partitions->error_code,
                            r->responses->partitions->error_message};
}

static struct outcome elect_outcome(const void *message)
{
    const struct kafka_elect_leaders_response *r = message;
    const struct kafka_elect_leaders_response_topic *topic = r->replica_election_results;
    if (r->error_code)
        return (struct outcome){.code = r->error_code};
    if (r->replica_election_results_count != 1 || topic->partition_result_count != 1)
        return (struct outcome){.code = KAFKA_UNKNOWN_SERVER_ERROR};
    return (struct outcome){topic->partition_result->error_code,
                            topic->partition_result->error_message};
}

static struct outcome configure_outcome(const void *message)
{
    const struct kafka_incremental_alter_configs_response *r = message;
    if (r->responses_count != 1)
        return (struct outcome){.code = KAFKA_UNKNOWN_SERVER_ERROR};
    return (struct outcome){r->responses->error_code, r->responses->error_message};
}

static struct outcome grow_outcome(const void *message)
{
    const struct kafka_create_partitions_response *r = message;
    if (r->results_count != 1)
        return (struct outcome){.code = KAFKA_UNKNOWN_SERVER_ERROR};
    return (struct outcome){r->results->error_code, r->results->error_message};
}

static struct outcome unregister_outcome(const void *message)
{
    const struct kafka_unregister_broker_response *r = message;
    return (struct outcome){r->error_code, r->error_message};
}

/* --- sending ---------------------------------------------------------------------------------- */

#define KIND(api, name, version, timeout)                                                          \
    {                                                                                              \
        {CLUSTER_RPC_CODECS(api), .version_min = (version), .code = name##_code,                   \
         .timeout_ms = (timeout)},                                                                 \
            name##_build, name##_outcome                                                           \
    }
#define CODE(name)                                                                                 \
    static int16_t name##_code(const void *message)                                                \
    {                                                                                              \
        return name##_outcome(message).code;                                                       \
    }
CODE(create)
CODE(reassign)
CODE(elect)
CODE(configure)
CODE(grow)
CODE(unregister)

static const struct kind {
    struct cluster_rpc_api api;
    void *(*build)(struct cluster_rpc *rpc, struct cluster_admin *admin);
    struct outcome (*outcome)(const void *message);
} kinds[] = {
    [CLUSTER_ADMIN_CREATE] = KIND(create_topics, create, CREATE_VERSION, TIMEOUT_MS),
    [CLUSTER_ADMIN_REASSIGN] =
        KIND(alter_partition_reassignments, reassign, 0, REASSIGN_TIMEOUT_MS),
    [CLUSTER_ADMIN_CANCEL] = KIND(alter_partition_reassignments, reassign, 0, REASSIGN_TIMEOUT_MS),
    [CLUSTER_ADMIN_ELECT] = KIND(elect_leaders, elect, 0, TIMEOUT_MS),
    [CLUSTER_ADMIN_CONFIGURE] = KIND(incremental_alter_configs, configure, 0, TIMEOUT_MS),
    [CLUSTER_ADMIN_GROW] = KIND(create_partitions, grow, 0, TIMEOUT_MS),
    [CLUSTER_ADMIN_UNREGISTER] = KIND(unregister_broker, unregister, 0, TIMEOUT_MS),
};

static const struct cluster_rpc_error errors[] = {
    {KAFKA_ELECTION_NOT_NEEDED, ERR_OK},
    {KAFKA_NO_REASSIGNMENT_IN_PROGRESS, ERR_OK},
    {KAFKA_TOPIC_ALREADY_EXISTS, ERR_EXISTS},
    {KAFKA_UNKNOWN_TOPIC_OR_PARTITION, ERR_NOT_FOUND},
    {KAFKA_BROKER_ID_NOT_REGISTERED, ERR_NOT_FOUND},
    {KAFKA_TOPIC_AUTHORIZATION_FAILED, ERR_ACCESS},
    {KAFKA_CLUSTER_AUTHORIZATION_FAILED, ERR_ACCESS},
    {KAFKA_REQUEST_TIMED_OUT, ERR_TIMEOUT},
    {CLUSTER_RPC_OTHER, ERR_INVALID},
};

static void response_take(struct cluster_admin *admin, const void *response)
{
    struct outcome outcome = kinds[admin->kind].outcome(response);
    struct slice text = slice_or_empty(outcome.text);
    if (admin->kind == CLUSTER_ADMIN_UNREGISTER)
        cluster_voters_note_unregistration(admin->rpc.cluster->voters, outcome.code);
    admin->err = cluster_rpc_err(errors, outcome.code);
    if (admin->err)
        diag_set(&admin->error, "the controller responded to %s with error %d%s%.*s",
                 admin->rpc.api.request->name, outcome.code, text.size ? ": " : "", (int)text.size,
                 (const char *)text.data);
    else if (admin->kind == CLUSTER_ADMIN_CREATE)
        admin->topic_id = ((const struct kafka_create_topics_response *)response)->topics->topic_id;
}

static void admin_done(struct cluster_rpc *rpc, const void *response)
{
    struct cluster_admin *admin = CONTAINER_OF(rpc, struct cluster_admin, rpc);
    if (response) {
        response_take(admin, response);
    } else {
        admin->err = rpc->cluster->is_leaving ? ERR_CANCELLED : rpc->err;
        diag_set(&admin->error, "%s", rpc->why[0] ? rpc->why : err_text(admin->err));
    }
    admin->done(admin);
}

void cluster_admin_send(struct cluster *cluster, struct cluster_admin *admin)
{
    const struct kind *kind = &kinds[admin->kind];
    struct cluster_rpc *rpc = &admin->rpc;
    admin->error.text[0] = 0;
    cluster_rpc_init(rpc, cluster, &kind->api, admin_done);
    if (cluster->is_leaving)
        cluster_rpc_fail(rpc, ERR_CANCELLED);
    else
        cluster_rpc_send(rpc, cluster_routing_to_controller(), kind->build(rpc, admin));
}

uint64_t cluster_admin_fresh_ns(const struct cluster *cluster)
{
    return cluster->observer ? cluster_observer_fresh_ns(cluster->observer) : 0;
}

uint64_t cluster_admin_session_ms(const struct cluster *cluster)
{
    return cluster->options.session_ms;
}

bool cluster_admin_has_lease(const struct cluster *cluster)
{
    return cluster->lifecycle &&
           core_now_ns(cluster->core) <
               cluster_lease_until_ns(cluster_lifecycle_lease(cluster->lifecycle),
                                      cluster_admin_fresh_ns(cluster));
}

bool cluster_admin_is_current(const struct cluster *cluster, uint64_t age_ms_max)
{
    uint64_t fresh_ns = cluster_admin_fresh_ns(cluster);
    return fresh_ns > 0 && (core_now_ns(cluster->core) - fresh_ns) / 1000000 <= age_ms_max;
}
