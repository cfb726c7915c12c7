// Checks the caller of a request with the broker's authorizer, and responds to denied requests.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"

#include "broker/derived.h"
#include "broker/mask.h"
#include "broker/tenant.h"
#include "kafka/account.h"
#include "kafka/audit.h"
#include "kafka/conn.h"
#include "kafka/error.h"
#include "kafka/state.h"
#include "lib/wire/kafka_add_raft_voter.h"
#include "lib/wire/kafka_alter_client_quotas.h"
#include "lib/wire/kafka_alter_partition_reassignments.h"
#include "lib/wire/kafka_create_acls.h"
#include "lib/wire/kafka_delete_acls.h"
#include "lib/wire/kafka_delete_share_group_state.h"
#include "lib/wire/kafka_describe_acls.h"
#include "lib/wire/kafka_describe_client_quotas.h"
#include "lib/wire/kafka_describe_log_dirs.h"
#include "lib/wire/kafka_describe_quorum.h"
#include "lib/wire/kafka_describe_user_scram_credentials.h"
#include "lib/wire/kafka_elect_leaders.h"
#include "lib/wire/kafka_initialize_share_group_state.h"
#include "lib/wire/kafka_list_config_resources.h"
#include "lib/wire/kafka_list_partition_reassignments.h"
#include "lib/wire/kafka_read_share_group_state.h"
#include "lib/wire/kafka_read_share_group_state_summary.h"
#include "lib/wire/kafka_remove_raft_voter.h"
#include "lib/wire/kafka_streams_group_heartbeat.h"
#include "lib/wire/kafka_unregister_broker.h"
#include "lib/wire/kafka_unregister_controller.h"
#include "lib/wire/kafka_update_features.h"
#include "lib/wire/kafka_write_share_group_state.h"
#include "lib/wire/kafka_write_txn_markers.h"
#include "state/audit/audit.h"

#define CLUSTER SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME)

/* Every API that has a handler has a row in authorizer.def. */
enum authorizer_row {
#define KAFKA_AUTHZ_CLUSTER(api, operation, request_codec, response_codec, audit) ROW_##api,
#define KAFKA_AUTHZ_SERVER(api, operation, request_codec, response_codec, audit)  ROW_##api,
#define KAFKA_AUTHZ_HANDLER(api, what, audit)                                     ROW_##api,
#include "kafka/authorizer.def"
};
#define KAFKA_HANDLER(api, handler, overlap)                                                       \
    _Static_assert(ROW_##api >= 0, "every API needs a row in the table of permissions");
#include "kafka/apis.def"
#undef KAFKA_HANDLER

struct cluster_api {
    int16_t key;
    enum security_acl_operation operation;
    bool is_server_wide;
    const struct kafka_codec *request_codec;
    const struct kafka_codec *response_codec;
};

static const struct cluster_api cluster_apis[] = {
#define KAFKA_AUTHZ_CLUSTER(api, operation, request_codec, response_codec, audit)                  \
    {KAFKA_API_##api, SECURITY_ACL_##operation, false, &request_codec, &response_codec},
#define KAFKA_AUTHZ_SERVER(api, operation, request_codec, response_codec, audit)                   \
    {KAFKA_API_##api, SECURITY_ACL_##operation, true, &request_codec, &response_codec},
#define KAFKA_AUTHZ_HANDLER(api, what, audit)
#include "kafka/authorizer.def"
};

/* --- permission checks ------------------------------------------------------------------------ */

static bool allows(const struct kafka_request *request, const struct core *core,
                   enum security_acl_resource resource, enum security_acl_operation operation,
                   struct slice name)
{
    if (!kafka_account_has(request, resource, name))
        return false;
    if (!request->caller.principal)
        return !broker_authorizer_is_for_mqtt(core, resource, operation, name);
    return broker_authorizer_allows(core, &request->caller, resource, operation, name);
}

bool kafka_authorizer_describes_on(const struct kafka_request *request, const struct core *core,
                                   struct slice topic)
{
    return allows(request, core, SECURITY_ACL_TOPIC, SECURITY_ACL_DESCRIBE, topic);
}

bool kafka_authorizer_allows(const struct kafka_request *request,
                             enum security_acl_resource resource,
                             enum security_acl_operation operation, struct slice name)
{
    if (allows(request, request->core, resource, operation, name))
        return true;
    if (request->audit && kafka_account_has(request, resource, name))
        kafka_audit_deny(request->audit, resource, operation, name);
    return false;
}

void kafka_authorizer_note_describe(const struct kafka_request *request, struct slice topic)
{
    if (request->audit && kafka_account_has(request, SECURITY_ACL_TOPIC, topic))
        kafka_audit_deny(request->audit, SECURITY_ACL_TOPIC, SECURITY_ACL_DESCRIBE, topic);
}

bool kafka_authorizer_allows_cluster(const struct kafka_request *request,
                                     enum security_acl_operation operation)
{
    return kafka_authorizer_allows(request, SECURITY_ACL_CLUSTER, operation, CLUSTER);
}

int16_t kafka_authorizer_topic(const struct kafka_request *request,
                               enum security_acl_operation operation, struct slice name)
{
    return kafka_authorizer_allows(request, SECURITY_ACL_TOPIC, operation, name)
               ? KAFKA_NONE
               : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

bool kafka_authorizer_may_create(const struct kafka_request *request, struct slice name)
{
    return kafka_authorizer_allows_cluster(request, SECURITY_ACL_CREATE) ||
           kafka_authorizer_topic(request, SECURITY_ACL_CREATE, name) == KAFKA_NONE;
}

int16_t kafka_authorizer_topic_by_id(const struct kafka_request *request,
                                     enum security_acl_operation operation,
                                     const struct broker_topic *topic)
{
    return topic ? kafka_authorizer_topic(request, operation, topic->name) : KAFKA_NONE;
}

int16_t kafka_authorizer_read(const struct kafka_request *request, struct slice name,
                              uint64_t *out_mask)
{
    uint64_t mask = broker_mask_find(request->core, &request->caller, name);
    if (mask && !kafka_account_has(request, SECURITY_ACL_TOPIC, name))
        mask = 0;
    if (out_mask)
        *out_mask = mask;
    /* A refusal would end the consumer, whereas clients retry after this error. */
    if (broker_derived_blame(request->core, &request->caller, name) == BROKER_DERIVED_PENDING)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return mask ? KAFKA_NONE : kafka_authorizer_topic(request, SECURITY_ACL_READ, name);
}

int16_t kafka_authorizer_read_by_id(const struct kafka_request *request,
                                    const struct broker_topic *topic, uint64_t *out_mask)
{
    return topic ? kafka_authorizer_read(request, topic->name, out_mask) : KAFKA_NONE;
}

uint64_t kafka_authorizer_generation(const struct kafka_request *request)
{
    return broker_authorizer_generation(request->core);
}

static int32_t operations(const struct kafka_request *request, enum security_acl_resource resource,
                          struct slice name)
{
    uint32_t possible = security_acl_operations(resource), allowed = 0;
    for (unsigned i = 0; i < SECURITY_ACL_OPERATION_END; i++)
        if (possible & 1u << i &&
            allows(request, request->core, resource, (enum security_acl_operation)i, name))
            allowed |= 1u << i;
    return (int32_t)allowed;
}

int32_t kafka_authorizer_topic_operations(const struct kafka_request *request, struct slice name)
{
    return operations(request, SECURITY_ACL_TOPIC, name);
}

int32_t kafka_authorizer_group_operations(const struct kafka_request *request, struct slice name)
{
    return operations(request, SECURITY_ACL_GROUP, name);
}

int32_t kafka_authorizer_cluster_operations(const struct kafka_request *request)
{
    return kafka_authorizer_allows_cluster(request, SECURITY_ACL_DESCRIBE)
               ? operations(request, SECURITY_ACL_CLUSTER, CLUSTER)
               : 0;
}

/* --- whole requests --------------------------------------------------------------------------- */

static int16_t code_of(enum security_acl_resource resource)
{
    switch (resource) {
    case SECURITY_ACL_TOPIC:
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    case SECURITY_ACL_GROUP:
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    case SECURITY_ACL_TRANSACTIONAL_ID:
        return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    default:
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    }
}

void kafka_authorizer_refuse(struct kafka_request *request, int16_t code,
                             const struct kafka_codec *response_codec, const void *asked)
{
    size_t count;
    void *response = kafka_request_alloc(request, 1, response_codec->size);
    if (!response)
        return;
    if (!response_codec->echo)
        response_codec->init(response);
    else if (!kafka_request_echo(request, response_codec, asked, response, &count))
        return;
    if (response_codec == &kafka_streams_group_heartbeat_response_codec) /* empty, not null */
        ((struct kafka_streams_group_heartbeat_response *)response)->status = response;
    request->refusal = code;
    kafka_request_answer(request, response_codec, response);
}

bool kafka_authorizer_refuses(struct kafka_request *request,
                              const struct kafka_authorizer_permission *need,
                              const struct kafka_codec *response_codec, const void *asked)
{
    if (kafka_authorizer_allows(request, need->resource, need->operation, need->name))
        return false;
    kafka_authorizer_refuse(request, code_of(need->resource), response_codec, asked);
    return true;
}

bool kafka_authorizer_refuses_group(struct kafka_request *request,
                                    enum security_acl_operation operation, struct slice group_id,
                                    const struct kafka_codec *response_codec, const void *asked)
{
    const struct kafka_authorizer_permission need = {SECURITY_ACL_GROUP, operation, group_id};
    return kafka_authorizer_refuses(request, &need, response_codec, asked);
}

bool kafka_authorizer_refuses_transaction(struct kafka_request *request, struct slice id,
                                          const struct kafka_codec *response_codec,
                                          const void *asked)
{
    const struct kafka_authorizer_permission need = {SECURITY_ACL_TRANSACTIONAL_ID,
                                                     SECURITY_ACL_WRITE, id};
    return kafka_authorizer_refuses(request, &need, response_codec, asked);
}

static const struct cluster_api *cluster_api_of(const struct kafka_request *request)
{
    for (size_t i = 0; i < COUNT_OF(cluster_apis); i++)
        if (cluster_apis[i].key == request->frame.api->key)
            return &cluster_apis[i];
    return NULL;
}

/* WriteTxnMarkers also accepts CLUSTER_ACTION, because coordinators on other brokers send it. */
static bool is_allowed(const struct kafka_request *request, const struct cluster_api *api)
{
    if (api->is_server_wide && request->account)
        return false;
    return kafka_authorizer_allows_cluster(request, api->operation) ||
           (api->key == KAFKA_API_WRITE_TXN_MARKERS &&
            kafka_authorizer_allows_cluster(request, SECURITY_ACL_CLUSTER_ACTION));
}

/* A node's client id is its id, or that of a fetcher. That proves nothing, but it keeps the
 * ordinary clients of a listener that also serves as the inter-broker listener within their
 * account. */
static bool has_node_client_id(const struct kafka_request *request)
{
    const struct slice fetcher = SLICE_LITERAL("broker-");
    struct slice name = request->frame.header.client_id;
    int64_t id;
    return text_parse_i64(name, &id) ||
           (name.size > fetcher.size && slice_equal(slice_make(name.data, fetcher.size), fetcher));
}

static void node_identify(struct kafka_request *request, const struct kafka *kafka)
{
    struct broker_caller *caller = &request->caller;
    caller->is_inter_broker =
        !request->account && kafka->inter_broker &&
        !strcmp(kafka_conn_listener(request->conn)->name, kafka->inter_broker);
    caller->may_be_node =
        caller->is_inter_broker && has_node_client_id(request) &&
        (broker_authorizer_is_enabled(request->core) || !broker_tenant_exists(request->core) ||
         !kafka->node_user.data || slice_equal(kafka->node_user, caller->principal->name));
    request->is_of_node = broker_authorizer_is_node(request->core, caller);
}

bool kafka_authorizer_admits(struct kafka_request *request)
{
    const struct kafka *kafka = kafka_core(request->core)->kafka;
    bool is_audited = audit_is_on(request->core);
    bool needs_caller = broker_authorizer_is_enabled(request->core) || is_audited ||
                        request->account || broker_tenant_exists(request->core) || kafka->cluster;
    if (!needs_caller || !request->frame.api)
        return true;
    broker_authorizer_caller(security_principal_ref(kafka_conn_principal(request->conn)),
                             conn_peer_address(kafka_conn_conn(request->conn)), &request->caller);
    if (kafka->cluster)
        node_identify(request, kafka);
    if (is_audited)
        kafka_audit_begin(request);
    const struct cluster_api *api = cluster_api_of(request);
    if (!api || is_allowed(request, api))
        return true;
    void *asked = kafka_request_alloc(request, 1, api->request_codec->size);
    if (asked && kafka_request_decode(request, api->request_codec, asked))
        kafka_authorizer_refuse(request, KAFKA_CLUSTER_AUTHORIZATION_FAILED, api->response_codec,
                                asked);
    return false;
}

void kafka_authorizer_release(struct kafka_request *request)
{
    security_principal_unref(request->caller.principal);
}
