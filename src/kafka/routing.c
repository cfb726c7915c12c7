// Serves requests in a cluster: with the API's handler, through a controller, or by redirecting.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/routing.h"

#include <arpa/inet.h>
#include <math.h>
#include <netinet/in.h>

#include "broker/cluster.h"
#include "broker/features.h"
#include "broker/query_names.h"
#include "cluster/configs.h"
#include "cluster/describe.h"
#include "cluster/routing.h"
#include "kafka/account.h"
#include "kafka/audit.h"
#include "kafka/authorizer.h"
#include "kafka/configs.h"
#include "kafka/delegation_token.h"
#include "kafka/error.h"
#include "kafka/routing_answers.h"
#include "kafka/routing_cost.h"
#include "kafka/routing_creation.h"
#include "kafka/routing_deletion.h"
#include "kafka/routing_minimum.h"
#include "kafka/routing_settings.h"
#include "kafka/routing_streams.h"
#include "kafka/routing_subjects.h"
#include "kafka/routing_topics.h"
#include "kafka/sasl.h"
#include "kafka/state.h"
#include "kafka/user_order.h"
#include "lib/security/acl_host.h"
#include "lib/wire/kafka_alter_client_quotas.h"
#include "lib/wire/kafka_alter_user_scram_credentials.h"
#include "lib/wire/kafka_codecs.h"
#include "lib/wire/kafka_create_acls.h"
#include "lib/wire/kafka_describe_acls.h"
#include "lib/wire/kafka_describe_configs.h"
#include "lib/wire/kafka_init_producer_id.h"
#include "lib/wire/kafka_metadata.h"
#include "lib/wire/kafka_response_header.h"
#include "state/users/scram.h"

struct route {
    struct cluster_call call;
    struct kafka_request *request;
    void *asked;
    struct kafka_routing_subjects *subjects; /* NULL unless the request changes nats.subjects */
    struct kafka_settings *settings;         /* NULL unless the request changes settings */
    struct kafka_create_topics_response refused;
    struct kafka_delete_topics_response unknown;
    void (*described)(struct kafka_request *request, void *response);
};

static const struct kafka_codec *codec_of(const struct kafka_request *request, bool is_response)
{
    for (size_t i = 0; i < kafka_codecs_count; i++)
        if (kafka_codecs[i]->key == request->frame.api->key &&
            kafka_codecs[i]->is_response == is_response)
            return kafka_codecs[i];
    CHECK(false); /* every API has both codecs */
    return NULL;
}

/* --- the caller ------------------------------------------------------------------------------- */

static struct slice address_of(struct kafka_request *request)
{
    const struct sockaddr_storage *peer = conn_peer_address(kafka_conn_conn(request->conn));
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)peer;
    struct slice bytes = slice_make(&((const struct sockaddr_in *)peer)->sin_addr, 4);
    if (peer->ss_family == AF_INET6)
        bytes = IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr) ? slice_make(v6->sin6_addr.s6_addr + 12, 4)
                                                     : slice_make(v6->sin6_addr.s6_addr, 16);
    return arena_copy(&request->arena, bytes);
}

/* Copies the caller's identity, since the connection may close while the call is in flight. Returns
 * NULL if the request was rejected. */
static struct route *route_new(struct kafka_request *request)
{
    const struct security_principal *principal = kafka_conn_principal(request->conn);
    struct route *route = kafka_request_alloc(request, 1, sizeof(*route));
    if (!route)
        return NULL;
    route->request = request;
    route->call = (struct cluster_call){
        .request = codec_of(request, false),
        .response = codec_of(request, true),
        .version = request->version,
        .arena = &request->arena,
        .bytes = request->bytes,
        .client_id = request->frame.header.client_id,
        .user = request->account ? SLICE_NULL : arena_copy(&request->arena, principal->name),
        .has_token = principal->login == SECURITY_LOGIN_DELEGATION_TOKEN,
        .address = address_of(request),
    };
    return route;
}

/* Returns NULL if the request was rejected. */
static struct route *route_decode(struct kafka_request *request)
{
    struct route *route = route_new(request);
    if (!route)
        return NULL;
    route->asked = kafka_request_alloc(request, 1, route->call.request->size);
    route->call.asked = route->asked;
    return route->asked && kafka_request_decode(request, route->call.request, route->asked) ? route
                                                                                            : NULL;
}

/* For a request that goes to a controller. Returns NULL if it was refused or rejected. */
static struct route *route_admit(struct kafka_request *request)
{
    struct route *route = route_decode(request);
    return route && !kafka_routing_cost_refuses(request, &route->call) ? route : NULL;
}

/* Closes the connection, so that the client tries another node. */
static void route_fail(struct route *route)
{
    if (route->request->audit)
        kafka_audit_unanswered(route->request);
    kafka_request_reject(route->request, route->call.err,
                         route->call.err == ERR_LOADING ? "the cluster metadata is not loaded yet"
                                                        : "no controller responded");
}

static struct cluster *cluster_of(const struct kafka_request *request)
{
    return kafka_core(request->core)->kafka->cluster;
}

/* --- served by other nodes -------------------------------------------------------------------- */

static void route_close(struct kafka_request *request, int16_t code)
{
    kafka_request_reject(request, ERR_MOVED, "this node holds no partitions of the cluster");
}

static void route_refuse(struct kafka_request *request, int16_t code)
{
    struct route *route = route_decode(request);
    if (!route)
        return;
    kafka_authorizer_refuse(request, code, route->call.response, route->asked);
}

/* --- served by this node as leader or coordinator --------------------------------------------- */

static void route_lead(struct kafka_request *request, int16_t code)
{
    kafka_handlers_find(request->frame.api->key)->handle(request);
}

/* A node that hosts no partitions leads and coordinates nothing. */
static void route_lead_or(struct kafka_request *request, int16_t code,
                          void (*otherwise)(struct kafka_request *request, int16_t code))
{
    if (broker_cluster_is_on(request->core))
        route_lead(request, code);
    else
        otherwise(request, code);
}

/* Without the metadata, the handlers would report every topic as unknown, which clients believe.
 * The listings, which have no code here, name no topic. */
static void route_coordinate(struct kafka_request *request, int16_t code)
{
    if (code && !broker_cluster_is_known(request->core))
        route_refuse(request, code);
    else
        route_lead_or(request, code, route_refuse);
}

static void route_offsets(struct kafka_request *request, int16_t code)
{
    route_lead_or(request, code, route_close);
}

static void route_feature(struct kafka_request *request, enum broker_feature feature, int16_t code)
{
    if (!broker_features_has(request->core, feature))
        route_refuse(request, KAFKA_UNSUPPORTED_VERSION);
    else
        (code ? route_coordinate : route_offsets)(request, code);
}

/* Only a transactional id has a coordinator. */
static void route_producer(struct kafka_request *request, int16_t code)
{
    struct route *route = route_decode(request);
    if (!route)
        return;
    const struct kafka_init_producer_id_request *asked = route->asked;
    (asked->transactional_id.data ? route_coordinate : route_lead)(request, code);
}

/* --- the cluster's part in a request that a handler serves ------------------------------------ */

static void described(struct cluster_call *call)
{
    struct route *route = CONTAINER_OF(call, struct route, call);
    if (call->err)
        route_fail(route);
    else
        route->described(route->request, call->answer);
}

bool kafka_routing_describe(struct kafka_request *request, const void *asked,
                            void (*done)(struct kafka_request *request, void *response))
{
    if (!cluster_of(request))
        return false;
    struct route *route = route_new(request);
    if (route) {
        route->described = done;
        route->call.asked = asked;
        route->call.done = described;
        cluster_describe_send(cluster_of(request), request->core, &route->call);
    }
    return true;
}

bool kafka_routing_create(struct kafka_request *request, const struct slice *names, size_t count,
                          void (*done)(struct kafka_request *request, void *response))
{
    if (!cluster_of(request))
        return false;
    struct kafka_metadata_request *asked = kafka_request_alloc(request, 1, sizeof(*asked));
    if (asked)
        asked->topics = kafka_request_alloc(request, count, sizeof(*asked->topics));
    if (!asked || !asked->topics)
        return true;
    for (size_t i = 0; i < count; i++)
        if (!broker_query_names_has(names[i]))
            asked->topics[asked->topics_count++].name = names[i];
    return kafka_routing_describe(request, asked, done);
}

/* --- served by the active controller ---------------------------------------------------------- */

static bool refused_add(struct route *route, void *response)
{
    return kafka_settings_add_refused(route->settings, response) &&
           kafka_routing_deletion_add_unknown(route->request, &route->unknown, response) &&
           kafka_routing_topics_add_refused(route->request, &route->refused, response);
}

static void answered(struct cluster_call *call)
{
    struct route *route = CONTAINER_OF(call, struct route, call);
    if (call->err) {
        route_fail(route);
        return;
    }
    kafka_routing_answers_finish(route->request, call);
    if (refused_add(route, call->answer))
        kafka_routing_creation_answer(route->request, call, call->answer);
}

/* The response is decoded, so that it is audited and counted like one of a single server. */
static void forwarded_answer(struct route *route)
{
    struct kafka_request *request = route->request;
    const struct kafka_codec *codec = route->call.response;
    struct kafka_response_header header;
    struct wire_reader r;
    void *response = kafka_request_alloc(request, 1, codec->size);
    if (!response)
        return;
    wire_reader_init(&r, route->call.output, &request->arena);
    kafka_response_header_read(
        &r, kafka_api_response_header_version(request->frame.api, route->call.version), &header);
    codec->read(&r, route->call.version, response);
    route->call.err = r.error;
    if (!r.error && !refused_add(route, response))
        return;
    if (r.error)
        route_fail(route);
    else if (route->subjects)
        kafka_routing_subjects_answer(route->subjects, response);
    else if (codec == &kafka_alter_user_scram_credentials_response_codec)
        kafka_user_order_answer(request, route->asked, response);
    else
        kafka_routing_creation_answer(request, &route->call, response);
}

/* If the controller does not support the version, the connection is closed, which makes the client
 * negotiate versions again. */
static void forwarded(struct cluster_call *call)
{
    struct route *route = CONTAINER_OF(call, struct route, call);
    if (call->err)
        route_fail(route);
    else if (!call->output.data)
        kafka_request_reject(route->request, ERR_UNSUPPORTED,
                             "the controller does not support this API version");
    else
        forwarded_answer(route);
}

static void route_forward(struct kafka_request *request, int16_t code)
{
    struct route *route = route_admit(request);
    if (!route)
        return;
    route->call.done = forwarded;
    cluster_call_forward(cluster_of(request), request->core, &route->call);
}

/* A controller of Kafka 4.3 could not even decode the request. */
static void route_controllers(struct kafka_request *request, int16_t code)
{
    if (broker_features_has(request->core, BROKER_FEATURE_CONTROLLER_REMOVAL))
        route_forward(request, code);
    else
        route_refuse(request, KAFKA_UNSUPPORTED_VERSION);
}

static void route_moves(struct kafka_request *request, int16_t code)
{
    struct route *route = route_decode(request);
    if (route && !kafka_routing_leave_handle(request, route->asked))
        route_forward(request, code);
}

/* The controller does not know accounts, so this node sends their requests in its own name. */
static void account_relay(struct route *route)
{
    if (!kafka_routing_topics_prepare(route->request, route->asked, &route->call.code))
        return;
    route->call.done = answered;
    cluster_call_relay(cluster_of(route->request), route->request->core, &route->call);
}

/* If the request is refused, the API's own handler builds the response and changes nothing. */
static void forward_unless_refused(struct route *route)
{
    struct kafka_request *request = route->request;
    if (request->refusal) {
        kafka_handlers_find(request->frame.api->key)->handle(request);
    } else if (request->account) {
        account_relay(route);
    } else {
        route->call.done = forwarded;
        if (!kafka_routing_subjects_forward(request, &route->call, &route->subjects))
            cluster_call_forward(cluster_of(request), request->core, &route->call);
    }
}

static void topics_forward(struct cluster_call *call)
{
    struct route *route = CONTAINER_OF(call, struct route, call);
    struct kafka_request *request = route->request;
    if (!request->refusal)
        request->refusal = kafka_routing_topics_refusal(request, route->asked);
    kafka_routing_streams_check(request, route->asked, NULL);
    if (request->refusal ||
        kafka_routing_topics_omit_refused(request, &route->call, &route->refused))
        forward_unless_refused(route);
}

static void route_topics(struct kafka_request *request, int16_t code)
{
    struct route *route = route_admit(request);
    if (route)
        kafka_routing_deletion_check(request, &route->call, &route->unknown, topics_forward);
}

static bool is_of_node(const struct kafka_request *request, int8_t type, struct slice name)
{
    return type == KAFKA_RESOURCE_LOGGER ||
           (type == KAFKA_RESOURCE_BROKER && kafka_configs_is_node(request->core, name));
}

/* here of the request's count resources are local to this node. Clients ask for each broker's own
 * settings in a separate request. */
static void node_handle(struct kafka_request *request, size_t here, size_t count)
{
    if (here == count)
        route_lead(request, KAFKA_NONE);
    else
        kafka_request_reject(request, ERR_INVALID,
                             "the request mixes settings of this node and of the cluster");
}

static void settings_forward(struct cluster_call *call)
{
    struct route *route = CONTAINER_OF(call, struct route, call);
    if (kafka_routing_settings_check(route->settings, call))
        forward_unless_refused(route);
}

static void minimum_check(struct cluster_call *call)
{
    kafka_routing_minimum_check(CONTAINER_OF(call, struct route, call)->settings, call,
                                settings_forward);
}

static void route_settings(struct kafka_request *request, int16_t code)
{
    struct route *route = route_admit(request);
    struct kafka_settings *settings = route ? kafka_settings_read(request, route->asked) : NULL;
    size_t here = 0;
    if (!settings)
        return;
    for (size_t i = 0; i < settings->count; i++)
        here += is_of_node(request, settings->ones[i].type, settings->ones[i].name);
    if (here > 0) {
        node_handle(request, here, settings->count);
        return;
    }
    route->settings = settings;
    /* Missing rights take precedence over invalid values. */
    request->refusal = kafka_routing_topics_settings_refusal(settings);
    kafka_routing_streams_check(request, route->asked, settings);
    if (request->refusal)
        forward_unless_refused(route);
    else
        kafka_routing_streams_alter(settings, &route->call, minimum_check);
}

static void route_relay(struct kafka_request *request, int16_t code)
{
    struct route *route = route_admit(request);
    size_t here = 0;
    if (!route)
        return;
    const struct kafka_describe_configs_request *asked = route->asked;
    bool has_resources = request->frame.api->key == KAFKA_API_DESCRIBE_CONFIGS;
    for (size_t i = 0; has_resources && i < asked->resources_count; i++)
        here += is_of_node(request, asked->resources[i].resource_type,
                           asked->resources[i].resource_name);
    route->call.done = answered;
    if (here > 0)
        node_handle(request, here, asked->resources_count);
    else if (has_resources)
        cluster_configs_describe(cluster_of(request), request->core, &route->call);
    else
        cluster_call_relay(cluster_of(request), request->core, &route->call);
}

/* --- users, tokens, ACLs and quotas ----------------------------------------------------------- */

/* Those of an account are in this node's tables, which share them through the registry. */
static void route_table(struct kafka_request *request,
                        void (*global)(struct kafka_request *request, int16_t code))
{
    (request->account ? route_lead : global)(request, KAFKA_NONE);
}

static void route_table_change(struct kafka_request *request, int16_t code)
{
    route_table(request, route_forward);
}

/* The controller would store a limit that is not a finite number, which every node then ignores. */
static void route_global_quotas(struct kafka_request *request, int16_t code)
{
    struct route *route = route_decode(request);
    if (!route)
        return;
    const struct kafka_alter_client_quotas_request *asked = route->asked;
    for (size_t i = 0; i < asked->entries_count; i++)
        for (size_t j = 0; j < asked->entries[i].ops_count; j++)
            if (!asked->entries[i].ops[j].remove && !isfinite(asked->entries[i].ops[j].value))
                request->refusal = KAFKA_INVALID_REQUEST;
    (request->refusal ? route_lead : route_forward)(request, code);
}

static void route_quotas(struct kafka_request *request, int16_t code)
{
    route_table(request, route_global_quotas);
}

/* The controller sees only how this node has logged in, and not how the client has. The API's own
 * handler responds to a refused request, so that the audit log has the refusal. */
static void route_tokens(struct kafka_request *request, int16_t code)
{
    struct route *route = route_decode(request);
    if (!route)
        return;
    bool may_forward = kafka_delegation_token_may_forward(request, route->asked);
    route_table(request, may_forward ? route_forward : route_lead);
}

/* The controller does not know the users of accounts and of the configuration, and would replace
 * them. Nor can it delete the users that this node had as a standalone server. */
static void route_global_users(struct kafka_request *request, int16_t code)
{
    struct route *route = route_decode(request);
    if (!route)
        return;
    const struct kafka_alter_user_scram_credentials_request *asked = route->asked;
    if (asked->is_whole) {
        route_lead(request, code);
        return;
    }
    for (size_t i = 0; i < asked->upsertions_count; i++) {
        struct slice name = asked->upsertions[i].name;
        if (!security_principal_name_is_valid(name) ||
            users_scram_account(request->core, name).data ||
            kafka_sasl_is_configured(request->core, name))
            request->refusal = KAFKA_UNACCEPTABLE_CREDENTIAL;
    }
    if (!kafka_authorizer_allows_cluster(request, SECURITY_ACL_ALTER))
        request->refusal = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    bool is_local = asked->upsertions_count == 0 && asked->deletions_count > 0;
    for (size_t i = 0; i < asked->deletions_count; i++)
        is_local &= users_scram_is_local(request->core, asked->deletions[i].name,
                                         (enum security_scram_hash)asked->deletions[i].mechanism);
    (request->refusal || is_local ? route_lead : route_forward)(request, code);
}

static void route_users(struct kafka_request *request, int16_t code)
{
    route_table(request, route_global_users);
}

/* The controller closes the connection at a filter with UNKNOWN (0), instead of responding. */
static void route_global_acls(struct kafka_request *request, int16_t code)
{
    struct route *route = route_decode(request);
    if (!route)
        return;
    const struct kafka_describe_acls_request *asked = route->asked;
    bool is_valid = asked->resource_type_filter > 0 && asked->pattern_type_filter > 0 &&
                    asked->operation > 0 && asked->permission_type > 0;
    (is_valid && !asked->explained_user.data ? route_relay : route_lead)(request, code);
}

static void route_acls(struct kafka_request *request, int16_t code)
{
    route_table(request, route_global_acls);
}

/* A controller of Kafka 4.3 would store a malformed network, and a DENY would match everyone. */
static void route_global_new_acls(struct kafka_request *request, int16_t code)
{
    struct route *route = route_decode(request);
    if (!route)
        return;
    const struct kafka_create_acls_request *asked = route->asked;
    for (size_t i = 0; i < asked->creations_count; i++)
        if (security_acl_host_parse(asked->creations[i].host).kind == SECURITY_ACL_HOST_MALFORMED &&
            broker_authorizer_is_enabled(request->core))
            request->refusal = KAFKA_INVALID_REQUEST;
    (request->refusal ? route_lead : route_forward)(request, code);
}

static void route_new_acls(struct kafka_request *request, int16_t code)
{
    route_table(request, route_global_new_acls);
}

/* --- the table -------------------------------------------------------------------------------- */

#define route_PRODUCER     route_producer
#define route_FORWARD      route_forward
#define route_RELAY        route_relay
#define route_REFUSE       route_refuse
#define route_COORDINATE   route_coordinate
#define route_OFFSETS      route_offsets
#define route_LEAD         route_lead
#define route_TABLE_CHANGE route_table_change
#define route_ACLS         route_acls
#define route_NEW_ACLS     route_new_acls
#define route_QUOTAS       route_quotas
#define route_TOKENS       route_tokens
#define route_USERS        route_users
#define route_MOVES        route_moves
#define route_CONTROLLERS  route_controllers
#define route_TOPICS       route_topics
#define route_SETTINGS     route_settings

#define route_CONSUMER(request, code) route_feature(request, BROKER_FEATURE_CONSUMER_GROUPS, code)
#define route_SHARE(request, code)    route_feature(request, BROKER_FEATURE_SHARE_GROUPS, code)
#define route_STREAMS(request, code)  route_feature(request, BROKER_FEATURE_STREAMS_GROUPS, code)

#define KAFKA_ROUTE(api, kind, code)                                                               \
    static void handle_##api(struct kafka_request *request)                                        \
    {                                                                                              \
        route_##kind(request, KAFKA_##code);                                                       \
    }
#include "kafka/routing.def"
#undef KAFKA_ROUTE

static const struct {
    int16_t key;
    kafka_handler_fn handle;
} routes[] = {
#define KAFKA_ROUTE(api, kind, code) {KAFKA_API_##api, handle_##api},
#include "kafka/routing.def"
#undef KAFKA_ROUTE
};

static void reject_without_cluster(struct kafka_request *request)
{
    kafka_request_reject(request, ERR_UNSUPPORTED, "this node is not in a cluster");
}

/* All requests are rejected until the cluster's ACLs are loaded. */
static void reject_without_acls(struct kafka_request *request)
{
    kafka_request_reject(request, ERR_LOADING, "the cluster's ACLs are not loaded yet");
}

/* A client asks other nodes for the metadata only when it has lost its connection. */
static void reject_when_cut_off(struct kafka_request *request)
{
    kafka_request_reject(request, ERR_MOVED, "this node reaches no controller");
}

static bool is_sent_away(const struct kafka_request *request)
{
    if (!cluster_of(request) || !request->conn)
        return false;
    int64_t age_ms = core_wall_ms(request->core) - kafka_conn_usage(request->conn)->opened_ms;
    return cluster_routing_sends_away(cluster_of(request), request->core,
                                      (uint64_t)MAX(age_ms, -age_ms));
}

/* Whether a client would go on repeating the request at a node that others have replaced. */
static bool is_repeated(int16_t key)
{
    return key == KAFKA_API_METADATA || key == KAFKA_API_PRODUCE || key == KAFKA_API_SHARE_FETCH ||
           key == KAFKA_API_HEARTBEAT || key == KAFKA_API_CONSUMER_GROUP_HEARTBEAT ||
           key == KAFKA_API_SHARE_GROUP_HEARTBEAT || key == KAFKA_API_STREAMS_GROUP_HEARTBEAT;
}

bool kafka_routing_fetch_reject(struct kafka_request *request, bool is_from_follower)
{
    if (is_from_follower && cluster_of(request))
        cluster_routing_fetched(cluster_of(request), request->core);
    if (is_from_follower || !is_sent_away(request))
        return false;
    reject_when_cut_off(request);
    return true;
}

/* Whether the API is used only between the brokers of a cluster. */
static bool is_between_brokers(int16_t key)
{
    return key >= KAFKA_API_INITIALIZE_SHARE_GROUP_STATE &&
           key <= KAFKA_API_READ_SHARE_GROUP_STATE_SUMMARY;
}

kafka_handler_fn kafka_routing_handler(const struct kafka_request *request,
                                       kafka_handler_fn handler)
{
    if (!cluster_of(request) && is_between_brokers(request->frame.api->key))
        return reject_without_cluster;
    if (is_repeated(request->frame.api->key) && is_sent_away(request))
        return reject_when_cut_off;
    for (size_t i = 0; cluster_of(request) && i < COUNT_OF(routes); i++)
        if (routes[i].key == request->frame.api->key)
            return !broker_authorizer_is_enabled(request->core) ||
                           broker_authorizer_is_adopted(request->core)
                       ? routes[i].handle
                       : reject_without_acls;
    return handler;
}

bool kafka_routing_advertises(const struct kafka_request *request, int16_t key)
{
    return cluster_of(request) || !is_between_brokers(key);
}
