// Authorizes the topic changes that go to a controller, where its own checks are not enough.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/routing_topics.h"

#include "broker/authorizer_network.h"
#include "broker/mask.h"
#include "broker/owned_settings.h"
#include "broker/query_names.h"
#include "broker/tier.h"
#include "broker/topic_name.h"
#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/binding.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/quota.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_alter_configs.h"
#include "lib/wire/kafka_create_partitions.h"
#include "lib/wire/kafka_delete_topics.h"
#include "lib/wire/kafka_incremental_alter_configs.h"

#define GROWTH_MAX 10000 /* Kafka's limit on the records of one operation */

/* --- authorization ---------------------------------------------------------------------------- */

/* Kafka's controller would delete the state in these topics, or change the partition of its keys.
 * The topics of continuous queries stay deletable, in case a client has created them wrongly. */
static bool is_protected(enum security_acl_operation operation, struct slice name)
{
    return (operation == SECURITY_ACL_DELETE || operation == SECURITY_ACL_ALTER) &&
           (broker_query_names_has(name) ? broker_query_names_is_private(name)
                                         : broker_topic_name_is_internal(name));
}

/* Whether the controller might allow a request only because it does not know networks. */
static bool network_denies(const struct kafka_request *request, enum security_acl_resource resource,
                           enum security_acl_operation operation, struct slice name)
{
    if (resource == SECURITY_ACL_CLUSTER)
        name = SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME);
    return broker_authorizer_network_denies(request->core, &request->caller, resource, operation,
                                            name);
}

/* The same for a topic on which the client lacks the right. The controller also accepts CREATE and
 * DELETE on the cluster. */
static bool network_denies_topic(const struct kafka_request *request,
                                 enum security_acl_operation operation, struct slice name)
{
    bool is_denied = network_denies(request, SECURITY_ACL_TOPIC, operation, name);
    if (operation != SECURITY_ACL_CREATE && operation != SECURITY_ACL_DELETE)
        return is_denied;
    return (is_denied || network_denies(request, SECURITY_ACL_CLUSTER, operation, name)) &&
           !kafka_authorizer_allows_cluster(request, operation);
}

/* The controller authorizes a client of $G, but not one of another account. Both are checked
 * here, so that the audit log can name the right that a refused request lacked. */
static bool allows(const struct kafka_request *request, enum security_acl_operation operation,
                   struct slice name)
{
    if (is_protected(operation, name))
        return false;
    if (broker_query_names_has(name))
        return broker_authorizer_is_enabled(request->core)
                   ? kafka_authorizer_allows_cluster(request, SECURITY_ACL_CLUSTER_ACTION)
                   : kafka_authorizer_topic(request, SECURITY_ACL_WRITE, name) == KAFKA_NONE;
    if (!kafka_account_has(request, SECURITY_ACL_TOPIC, name) ||
        (slice_equal_text(name, BROKER_QUERY_NAMES_AUDIT) &&
         operation != SECURITY_ACL_ALTER_CONFIGS))
        return false;
    bool is_allowed = operation == SECURITY_ACL_CREATE
                          ? kafka_authorizer_may_create(request, name)
                          : kafka_authorizer_topic(request, operation, name) == KAFKA_NONE;
    return is_allowed || (!request->account && !network_denies_topic(request, operation, name));
}

static bool allows_resource(const struct kafka_request *request, int8_t type, struct slice name)
{
    if (type == KAFKA_RESOURCE_TOPIC)
        return allows(request, SECURITY_ACL_ALTER_CONFIGS, name);
    bool is_allowed = !kafka_configs_refusal(request, type, name, SECURITY_ACL_ALTER_CONFIGS);
    if (request->account)
        return is_allowed;
    if (!is_allowed &&
        network_denies(request,
                       type == KAFKA_RESOURCE_GROUP ? SECURITY_ACL_GROUP : SECURITY_ACL_CLUSTER,
                       SECURITY_ACL_ALTER_CONFIGS, name))
        return false;
    return type != KAFKA_RESOURCE_GROUP || kafka_account_has(request, SECURITY_ACL_GROUP, name);
}

bool kafka_routing_topics_may_delete(const struct kafka_request *request, struct slice name)
{
    return allows(request, SECURITY_ACL_DELETE, name);
}

/* routing_deletion.c checks the ids. */
static int16_t deletion_refusal(const struct kafka_request *request,
                                const struct kafka_delete_topics_request *asked)
{
    bool is_allowed = true;
    for (size_t i = 0; i < asked->topic_names_count; i++)
        is_allowed &= allows(request, SECURITY_ACL_DELETE, asked->topic_names[i]);
    for (size_t i = 0; i < asked->topics_count; i++)
        if (asked->topics[i].name.data)
            is_allowed &= allows(request, SECURITY_ACL_DELETE, asked->topics[i].name);
    return is_allowed ? KAFKA_NONE : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

static size_t partitions_of(const struct broker_topic *topic)
{
    return topic ? topic->partition_count : 0;
}

/* The controller builds all new partitions in memory before it applies its own limit. */
static bool grows_too_much(const struct kafka_request *request,
                           const struct kafka_create_partitions_request *asked)
{
    int64_t count = 0;
    for (size_t i = 0; i < asked->topics_count; i++) {
        size_t has = partitions_of(kafka_topic_find(request, asked->topics[i].name));
        count += MAX(asked->topics[i].count - (int64_t)has, INT64_C(0));
    }
    return count > GROWTH_MAX;
}

/* The controller refuses a client without the right, which must not learn about the topic. */
static bool grows_table(const struct kafka_request *request,
                        const struct kafka_create_partitions_request *asked)
{
    for (size_t i = 0; i < asked->topics_count; i++) {
        const struct broker_topic *topic = kafka_topic_find(request, asked->topics[i].name);
        if (topic && broker_owned_settings_check_growth(request->core, topic, NULL) &&
            !kafka_authorizer_topic(request, SECURITY_ACL_ALTER, asked->topics[i].name))
            return true;
    }
    return false;
}

/* The controller has the same limit, but its sum overflows at 2^31. */
static bool creates_too_much(const struct kafka_request *request,
                             const struct kafka_create_topics_request *asked)
{
    int64_t count = 0;
    for (size_t i = 0; i < asked->topics_count; i++) {
        const struct kafka_create_topics_request_topic *one = &asked->topics[i];
        count += one->assignments_count > 0  ? (int64_t)one->assignments_count
                 : one->num_partitions == -1 ? broker_settings_now(request->core)->num_partitions
                                             : MAX(one->num_partitions, 0);
    }
    return count > GROWTH_MAX;
}

int16_t kafka_routing_topics_refusal(const struct kafka_request *request, const void *asked)
{
    const struct kafka_create_topics_request *create = asked;
    const struct kafka_create_partitions_request *grow = asked;
    int16_t key = request->frame.api->key;
    bool is_allowed = true;
    if (key == KAFKA_API_DELETE_TOPICS)
        return deletion_refusal(request, asked);
    for (size_t i = 0; key == KAFKA_API_CREATE_TOPICS && i < create->topics_count; i++)
        is_allowed &= allows(request, SECURITY_ACL_CREATE, create->topics[i].name);
    for (size_t i = 0; key == KAFKA_API_CREATE_PARTITIONS && i < grow->topics_count; i++)
        is_allowed &= allows(request, SECURITY_ACL_ALTER, grow->topics[i].name);
    if (is_allowed && key == KAFKA_API_CREATE_PARTITIONS &&
        (grows_too_much(request, grow) || grows_table(request, grow)))
        return KAFKA_INVALID_PARTITIONS;
    if (is_allowed && key == KAFKA_API_CREATE_TOPICS && creates_too_much(request, create))
        return KAFKA_POLICY_VIOLATION;
    return is_allowed ? KAFKA_NONE : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

/* Other settings could destroy the state in a private topic. Kafka's tool for reassignments sets
 * the throttles. */
static bool changes_private(const struct kafka_settings_resource *one)
{
    bool is_throttle = !one->alter.replace_all;
    for (size_t i = 0; i < one->alter.change_count; i++)
        is_throttle &=
            slice_equal_text(one->alter.changes[i].name, "leader.replication.throttled.replicas") ||
            slice_equal_text(one->alter.changes[i].name, "follower.replication.throttled.replicas");
    return !is_throttle && one->type == KAFKA_RESOURCE_TOPIC &&
           broker_query_names_is_private(one->name);
}

static bool names_mask(const struct kafka_settings_resource *one)
{
    for (size_t i = 0; i < one->alter.change_count; i++)
        if (broker_mask_setting_name(one->alter.changes[i].name).size > 0)
            return true;
    return false;
}

/* AlterConfigs deletes the settings that it omits, and the default account's masks are settings. */
static bool resets_masks(const struct kafka_settings_resource *one)
{
    const struct broker_mask *mask;
    if (one->type != KAFKA_RESOURCE_BROKER || one->name.size > 0 || !one->alter.replace_all)
        return false;
    for (size_t at = 0; (mask = broker_table_next(one->request->core, BROKER_TABLE_MASK, &at));)
        if (!mask->account.data)
            return true;
    return false;
}

/* The controller would store a change of a mask without its checks and its lock. */
static void masks_protect(struct kafka_settings_resource *one)
{
    if (!one->code && names_mask(one))
        kafka_settings_refuse(one, KAFKA_POLICY_VIOLATION,
                              "Change masks with leat mask, the console or the HTTP API.");
    else if (!one->code && resets_masks(one))
        kafka_settings_refuse(one, KAFKA_POLICY_VIOLATION,
                              "AlterConfigs would delete the masks. Use IncrementalAlterConfigs.");
}

int16_t kafka_routing_topics_settings_refusal(const struct kafka_settings *settings)
{
    for (size_t i = 0; i < settings->count; i++) {
        const struct kafka_settings_resource *one = &settings->ones[i];
        if (!allows_resource(settings->request, one->type, one->name) || changes_private(one))
            return one->type == KAFKA_RESOURCE_TOPIC   ? KAFKA_TOPIC_AUTHORIZATION_FAILED
                   : one->type == KAFKA_RESOURCE_GROUP ? KAFKA_GROUP_AUTHORIZATION_FAILED
                                                       : KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    }
    for (size_t i = 0; i < settings->count; i++)
        masks_protect(&settings->ones[i]);
    return KAFKA_NONE;
}

/* --- tiered and bound topics ------------------------------------------------------------------ */

/* An existing topic or an unauthorized client gets the controller's error instead. */
static bool tier_is_refused(const struct kafka_request *request,
                            const struct kafka_create_topics_request_topic *topic,
                            struct diag *diag)
{
    for (size_t i = 0; i < topic->configs_count; i++) {
        const struct broker_setting_pair pair = {topic->configs[i].name, topic->configs[i].value};
        if (broker_tier_refuses(request->core, pair, diag))
            return !kafka_topic_find(request, topic->name) &&
                   kafka_authorizer_may_create(request, topic->name);
    }
    return false;
}

struct refusal {
    int16_t code;
    struct diag diag;
};

/* routing_subjects.c binds nothing for a client that may not create the topic. */
static bool is_refused(const struct kafka_request *request,
                       const struct kafka_create_topics_request_topic *topic, struct refusal *why)
{
    *why = (struct refusal){.code = KAFKA_INVALID_CONFIG};
    if (tier_is_refused(request, topic, &why->diag))
        return true;
    why->code = kafka_binding_check_creation(request, topic, &why->diag);
    if (!why->code || !kafka_authorizer_may_create(request, topic->name))
        return false;
    /* The controller cannot give this answer, because it may have deleted the topic by now. */
    if (kafka_topic_find(request, topic->name)) {
        why->code = KAFKA_TOPIC_ALREADY_EXISTS;
        diag_set(&why->diag, "Topic '%.*s' already exists.", (int)topic->name.size,
                 (const char *)topic->name.data);
    }
    return true;
}

static bool refused_add(struct kafka_request *request, struct kafka_create_topics_response *refused,
                        size_t count_max, struct slice name, const struct refusal *why)
{
    struct slice words = kafka_request_words(request, &why->diag);
    if (!refused->topics)
        refused->topics = kafka_request_alloc(request, count_max, sizeof(*refused->topics));
    if (refused->topics)
        refused->topics[refused->topics_count++] =
            (struct kafka_create_topics_response_topic){.name = name,
                                                        .error_code = why->code,
                                                        .error_message = words,
                                                        .num_partitions = -1,
                                                        .replication_factor = -1};
    return refused->topics != NULL;
}

/* The audit log refers to the decoded request, so a copy is changed. */
bool kafka_routing_topics_omit_refused(struct kafka_request *request, struct cluster_call *call,
                                       struct kafka_create_topics_response *refused)
{
    const struct kafka_create_topics_request *create = call->asked;
    struct refusal why;
    size_t at = 0;
    if (request->frame.api->key != KAFKA_API_CREATE_TOPICS)
        return true;
    while (at < create->topics_count && !is_refused(request, &create->topics[at], &why))
        at++;
    if (at == create->topics_count)
        return true;
    struct kafka_create_topics_request *kept = kafka_request_alloc(request, 1, sizeof(*kept));
    if (!kept)
        return false;
    *kept = *create;
    kept->topics_count = 0;
    kept->topics = kafka_request_alloc(request, create->topics_count, sizeof(*kept->topics));
    if (!kept->topics)
        return false;
    kafka_create_topics_response_init(refused);
    for (size_t i = 0; i < create->topics_count; i++)
        if (!is_refused(request, &create->topics[i], &why))
            kept->topics[kept->topics_count++] = create->topics[i];
        else if (!refused_add(request, refused, create->topics_count, create->topics[i].name, &why))
            return false;
    if (kept->topics_count == 0) {
        kafka_request_answer(request, &kafka_create_topics_response_codec, refused);
        return false;
    }
    call->asked = kept;
    call->bytes =
        cluster_call_write(call->request, kept, call->version, call->client_id, call->arena);
    if (!call->bytes.data)
        kafka_request_reject_memory(request);
    return call->bytes.data != NULL;
}

bool kafka_routing_topics_add_refused(struct kafka_request *request,
                                      const struct kafka_create_topics_response *refused,
                                      void *response)
{
    struct kafka_create_topics_response *create = response;
    if (refused->topics_count == 0)
        return true;
    struct kafka_create_topics_response_topic *all =
        kafka_request_alloc(request, create->topics_count + refused->topics_count, sizeof(*all));
    if (!all)
        return false;
    for (size_t i = 0; i < create->topics_count; i++)
        all[i] = create->topics[i];
    for (size_t i = 0; i < refused->topics_count; i++)
        all[create->topics_count++] = refused->topics[i];
    create->topics = all;
    return true;
}

/* --- requests in this node's name ------------------------------------------------------------- */

/* A controller that is not active gives all elements the same code. */
#define CODE_OF(api, list)                                                                         \
    static int16_t api##_code(const void *message)                                                 \
    {                                                                                              \
        const struct kafka_##api##_response *response = message;                                   \
        return response->list##_count > 0 ? response->list[0].error_code : KAFKA_NONE;             \
    }
CODE_OF(create_topics, topics)
CODE_OF(create_partitions, results)
CODE_OF(delete_topics, responses)
CODE_OF(alter_configs, responses)
CODE_OF(incremental_alter_configs, responses)

/* Version 6 has the names in another field. */
static bool deletion_prepare(struct kafka_request *request,
                             struct kafka_delete_topics_request *asked)
{
    if (asked->topic_names_count == 0)
        return true;
    asked->topics = kafka_request_alloc(request, asked->topic_names_count, sizeof(*asked->topics));
    for (size_t i = 0; asked->topics && i < asked->topic_names_count; i++)
        asked->topics[asked->topics_count++].name = asked->topic_names[i];
    return asked->topics != NULL;
}

/* Returns the number of partitions that the request would create or delete. */
static size_t changes_count(const struct kafka_request *request, const void *asked)
{
    const struct kafka_create_topics_request *create = asked;
    const struct kafka_create_partitions_request *grow = asked;
    const struct kafka_delete_topics_request *drop = asked;
    int16_t key = request->frame.api->key;
    size_t count = 0;
    for (size_t i = 0; key == KAFKA_API_CREATE_TOPICS && i < create->topics_count; i++) {
        const struct kafka_create_topics_request_topic *one = &create->topics[i];
        int32_t wanted = one->num_partitions < 0
                             ? broker_settings_now(request->core)->num_partitions
                             : one->num_partitions;
        if (!create->validate_only && !kafka_topic_find(request, one->name))
            count += one->assignments_count > 0 ? one->assignments_count : (size_t)wanted;
    }
    for (size_t i = 0; key == KAFKA_API_CREATE_PARTITIONS && i < grow->topics_count; i++) {
        size_t has = partitions_of(kafka_topic_find(request, grow->topics[i].name));
        if (!grow->validate_only && has > 0 && grow->topics[i].count > (int64_t)has)
            count += (size_t)grow->topics[i].count - has;
    }
    for (size_t i = 0; key == KAFKA_API_DELETE_TOPICS && i < drop->topics_count; i++)
        count += partitions_of(drop->topics[i].name.data
                                   ? kafka_topic_find(request, drop->topics[i].name)
                                   : kafka_topic_find_id(request, &drop->topics[i].topic_id));
    return count;
}

bool kafka_routing_topics_prepare(struct kafka_request *request, void *asked,
                                  int16_t (**out_code)(const void *response))
{
    int16_t key = request->frame.api->key;
    *out_code = key == KAFKA_API_CREATE_TOPICS       ? create_topics_code
                : key == KAFKA_API_CREATE_PARTITIONS ? create_partitions_code
                : key == KAFKA_API_DELETE_TOPICS     ? delete_topics_code
                : key == KAFKA_API_ALTER_CONFIGS     ? alter_configs_code
                                                     : incremental_alter_configs_code;
    if (key == KAFKA_API_DELETE_TOPICS && !deletion_prepare(request, asked))
        return false;
    /* The controller does not know the account's quota. The client waits after the change. */
    size_t count = changes_count(request, asked);
    if (count > 0)
        kafka_quota_change(request, count, INT16_MAX);
    return true;
}
