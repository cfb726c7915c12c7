// Builds the audit events of changes. Each is described explicitly, so no secret can leak.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/account.h"
#include "kafka/audit.h"
#include "kafka/configs.h"
#include "kafka/topic.h"
#include "lib/base/hash.h"
#include "lib/wire/kafka_add_raft_voter.h"
#include "lib/wire/kafka_alter_client_quotas.h"
#include "lib/wire/kafka_alter_configs.h"
#include "lib/wire/kafka_alter_partition_reassignments.h"
#include "lib/wire/kafka_alter_share_group_offsets.h"
#include "lib/wire/kafka_alter_user_scram_credentials.h"
#include "lib/wire/kafka_create_acls.h"
#include "lib/wire/kafka_create_delegation_token.h"
#include "lib/wire/kafka_create_partitions.h"
#include "lib/wire/kafka_create_topics.h"
#include "lib/wire/kafka_delete_acls.h"
#include "lib/wire/kafka_delete_groups.h"
#include "lib/wire/kafka_delete_records.h"
#include "lib/wire/kafka_delete_share_group_offsets.h"
#include "lib/wire/kafka_delete_topics.h"
#include "lib/wire/kafka_elect_leaders.h"
#include "lib/wire/kafka_expire_delegation_token.h"
#include "lib/wire/kafka_incremental_alter_configs.h"
#include "lib/wire/kafka_offset_commit.h"
#include "lib/wire/kafka_offset_delete.h"
#include "lib/wire/kafka_remove_raft_voter.h"
#include "lib/wire/kafka_renew_delegation_token.h"
#include "lib/wire/kafka_unregister_broker.h"
#include "lib/wire/kafka_unregister_controller.h"
#include "lib/wire/kafka_update_features.h"
#include "lib/wire/kafka_write_txn_markers.h"
#include "state/audit/audit.h"

/* The context for logging the changes that a response confirms. */
struct reporter {
    struct kafka_request *request;
    enum audit_action action;
    const void *asked;
    const void *response;
    struct json_writer *w;
    /* A controller lists its results in any order. These are the hashes of the successful ones. */
    uint64_t seed;
    uint64_t *done;
    size_t done_count;
};

static uint64_t hash_of(const struct reporter *reporter, uint64_t kind, struct slice name)
{
    return hash_siphash((const uint64_t[]){reporter->seed, kind}, name);
}

static int hash_compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

/* Without memory, every element of the request counts as successful, so that none is left out. */
static void done_reserve(struct reporter *reporter, size_t count)
{
    reporter->done = arena_alloc_array(&reporter->request->arena, count, sizeof(uint64_t));
}

static void done_add(struct reporter *reporter, int16_t code, uint64_t hash)
{
    if (reporter->done && !code)
        reporter->done[reporter->done_count++] = hash;
}

static void done_sort(struct reporter *reporter)
{
    if (reporter->done)
        qsort(reporter->done, reporter->done_count, sizeof(uint64_t), hash_compare);
}

static bool is_done(const struct reporter *reporter, uint64_t hash)
{
    return !reporter->done ||
           bsearch(&hash, reporter->done, reporter->done_count, sizeof(hash), hash_compare);
}

/* The request has the names that an account's client uses, and the response has stored names. */
static struct slice stored_name(const struct reporter *reporter, int8_t type, struct slice name)
{
    struct kafka_request *request = reporter->request;
    struct slice stored = SLICE_NULL;
    if (request->account && type == KAFKA_RESOURCE_TOPIC)
        stored = broker_account_topic(request->account, name, &request->arena);
    else if (request->account && type == KAFKA_RESOURCE_GROUP)
        stored = broker_account_id(request->account, name, &request->arena);
    return stored.data ? stored : name;
}

static void change_begin(struct reporter *reporter, const char *resource, struct slice name)
{
    kafka_audit_event_begin(reporter->request, "change", reporter->w);
    json_text(reporter->w, "resource", resource);
    json_string_nonnull(reporter->w, "name", name);
}

static void change_end(struct reporter *reporter)
{
    audit_change(reporter->request->core, reporter->action, reporter->w);
}

static void change(struct reporter *reporter, const char *resource, struct slice name)
{
    change_begin(reporter, resource, name);
    change_end(reporter);
}

static void report_create_topics(struct reporter *reporter)
{
    const struct kafka_create_topics_request *asked = reporter->asked;
    const struct kafka_create_topics_response *response = reporter->response;
    for (size_t i = 0; i < response->topics_count && !asked->validate_only; i++)
        if (!response->topics[i].error_code)
            change(reporter, "topic", response->topics[i].name);
}

static void report_delete_topics(struct reporter *reporter)
{
    const struct kafka_delete_topics_response *response = reporter->response;
    for (size_t i = 0; i < response->responses_count; i++)
        if (!response->responses[i].error_code)
            change(reporter, "topic", response->responses[i].name);
}

static void report_create_partitions(struct reporter *reporter)
{
    const struct kafka_create_partitions_request *asked = reporter->asked;
    const struct kafka_create_partitions_response *response = reporter->response;
    done_reserve(reporter, response->results_count);
    for (size_t i = 0; i < response->results_count; i++)
        done_add(reporter, response->results[i].error_code,
                 hash_of(reporter, 0, response->results[i].name));
    done_sort(reporter);
    for (size_t i = 0; i < asked->topics_count && !asked->validate_only; i++) {
        struct slice name = stored_name(reporter, KAFKA_RESOURCE_TOPIC, asked->topics[i].name);
        if (!is_done(reporter, hash_of(reporter, 0, name)))
            continue;
        change_begin(reporter, "topic", name);
        json_int(reporter->w, "partitions", asked->topics[i].count);
        change_end(reporter);
    }
}

static void report_delete_records(struct reporter *reporter)
{
    const struct kafka_delete_records_response *response = reporter->response;
    for (size_t i = 0; i < response->topics_count; i++) {
        const struct kafka_delete_records_response_topic *topic = &response->topics[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            if (topic->partitions[j].error_code)
                continue;
            change_begin(reporter, "topic", topic->name);
            json_int(reporter->w, "partition", topic->partitions[j].partition_index);
            if (topic->partitions[j].loss_next > 0) {
                json_int(reporter->w, "lost_first", topic->partitions[j].loss_first);
                json_int(reporter->w, "lost_last", topic->partitions[j].loss_next - 1);
            } else {
                json_int(reporter->w, "log_start", topic->partitions[j].low_watermark);
            }
            change_end(reporter);
        }
    }
}

static const char *resource_type_name(int8_t type)
{
    switch (type) {
    case KAFKA_RESOURCE_TOPIC:
        return "topic";
    case KAFKA_RESOURCE_BROKER:
        return "broker";
    case KAFKA_RESOURCE_LOGGER:
        return "logger";
    case KAFKA_RESOURCE_METRICS:
        return "client-metrics";
    default:
        return "group";
    }
}

/* Broker settings may contain passwords, so their values are omitted. */
static void add_setting(struct reporter *reporter, int8_t type, struct slice name,
                        struct slice value)
{
    struct text message;
    text_init(&message);
    text_add(&message, name);
    if (type != KAFKA_RESOURCE_BROKER && value.data) {
        text_add_text(&message, "=");
        text_add(&message, value);
    }
    json_string(reporter->w, NULL, text_slice(&message));
    reporter->w->out->failed |= message.failed;
    text_deinit(&message);
}

static void report_alter_configs(struct reporter *reporter)
{
    const struct kafka_alter_configs_request *asked = reporter->asked;
    const struct kafka_alter_configs_response *response = reporter->response;
    done_reserve(reporter, response->responses_count);
    for (size_t i = 0; i < response->responses_count; i++)
        done_add(reporter, response->responses[i].error_code,
                 hash_of(reporter, (uint8_t)response->responses[i].resource_type,
                         response->responses[i].resource_name));
    done_sort(reporter);
    for (size_t i = 0; i < asked->resources_count && !asked->validate_only; i++) {
        const struct kafka_alter_configs_request_resource *one = &asked->resources[i];
        struct slice name = stored_name(reporter, one->resource_type, one->resource_name);
        if (!is_done(reporter, hash_of(reporter, (uint8_t)one->resource_type, name)))
            continue;
        change_begin(reporter, resource_type_name(one->resource_type), one->resource_name);
        json_array(reporter->w, "settings");
        for (size_t j = 0; j < one->configs_count; j++)
            add_setting(reporter, one->resource_type, one->configs[j].name, one->configs[j].value);
        json_end(reporter->w);
        change_end(reporter);
    }
}

static void report_incremental_alter_configs(struct reporter *reporter)
{
    const struct kafka_incremental_alter_configs_request *asked = reporter->asked;
    const struct kafka_incremental_alter_configs_response *response = reporter->response;
    done_reserve(reporter, response->responses_count);
    for (size_t i = 0; i < response->responses_count; i++)
        done_add(reporter, response->responses[i].error_code,
                 hash_of(reporter, (uint8_t)response->responses[i].resource_type,
                         response->responses[i].resource_name));
    done_sort(reporter);
    for (size_t i = 0; i < asked->resources_count && !asked->validate_only; i++) {
        const struct kafka_incremental_alter_configs_request_resource *one = &asked->resources[i];
        struct slice name = stored_name(reporter, one->resource_type, one->resource_name);
        if (!is_done(reporter, hash_of(reporter, (uint8_t)one->resource_type, name)))
            continue;
        change_begin(reporter, resource_type_name(one->resource_type), one->resource_name);
        json_array(reporter->w, "settings");
        for (size_t j = 0; j < one->configs_count; j++)
            add_setting(reporter, one->resource_type, one->configs[j].name, one->configs[j].value);
        json_end(reporter->w);
        change_end(reporter);
    }
}

static void report_acl(struct reporter *reporter, const struct security_acl *acl)
{
    const char *resource = security_acl_resource_name(acl->resource);
    const char *operation = security_acl_operation_name(acl->operation);
    struct json_writer *w = reporter->w;
    change_begin(reporter, "acl", SLICE_NULL);
    json_object(w, "acl");
    json_text(w, acl->permission == SECURITY_ACL_DENY ? "deny" : "allow",
              operation ? operation : "?");
    json_text(w, "pattern", acl->pattern == SECURITY_ACL_PREFIXED ? "prefixed" : "literal");
    json_string_nonnull(w, "principal", acl->principal);
    json_string_nonnull(w, "host", acl->host);
    json_string_nonnull(w, resource ? resource : "?", acl->name);
    json_end(w);
    change_end(reporter);
}

static void report_create_acls(struct reporter *reporter)
{
    const struct kafka_create_acls_request *asked = reporter->asked;
    const struct kafka_create_acls_response *response = reporter->response;
    for (size_t i = 0; i < MIN(response->results_count, asked->creations_count); i++) {
        const struct kafka_create_acls_request_creation *one = &asked->creations[i];
        if (response->results[i].error_code)
            continue;
        report_acl(reporter, &(struct security_acl){
                                 .resource = (enum security_acl_resource)one->resource_type,
                                 .pattern = (enum security_acl_pattern)one->resource_pattern_type,
                                 .name = one->resource_name,
                                 .principal = one->principal,
                                 .host = one->host,
                                 .operation = (enum security_acl_operation)one->operation,
                                 .permission = (enum security_acl_permission)one->permission_type});
    }
}

static void report_delete_acls(struct reporter *reporter)
{
    const struct kafka_delete_acls_response *response = reporter->response;
    for (size_t i = 0; i < response->filter_results_count; i++) {
        const struct kafka_delete_acls_response_filter_result *result =
            &response->filter_results[i];
        for (size_t j = 0; j < result->matching_acls_count; j++) {
            const struct kafka_delete_acls_response_acl *one = &result->matching_acls[j];
            report_acl(reporter,
                       &(struct security_acl){
                           .resource = (enum security_acl_resource)one->resource_type,
                           .pattern = (enum security_acl_pattern)one->pattern_type,
                           .name = one->resource_name,
                           .principal = one->principal,
                           .host = one->host,
                           .operation = (enum security_acl_operation)one->operation,
                           .permission = (enum security_acl_permission)one->permission_type});
        }
    }
}

static uint64_t entity_hash(const struct reporter *reporter, struct slice type, struct slice name)
{
    return hash_of(reporter, hash_of(reporter, !name.data, type), name);
}

static void report_alter_client_quotas(struct reporter *reporter)
{
    const struct kafka_alter_client_quotas_request *asked = reporter->asked;
    const struct kafka_alter_client_quotas_response *response = reporter->response;
    struct json_writer *w = reporter->w;
    done_reserve(reporter, response->entries_count);
    for (size_t i = 0; i < response->entries_count; i++) {
        const struct kafka_alter_client_quotas_response_entry *one = &response->entries[i];
        uint64_t hash = 0;
        for (size_t j = 0; j < one->entity_count; j++)
            hash += entity_hash(reporter, one->entity[j].entity_type, one->entity[j].entity_name);
        done_add(reporter, one->error_code, hash);
    }
    done_sort(reporter);
    for (size_t i = 0; i < asked->entries_count && !asked->validate_only; i++) {
        const struct kafka_alter_client_quotas_request_entry *one = &asked->entries[i];
        uint64_t hash = 0;
        for (size_t j = 0; j < one->entity_count; j++)
            hash += entity_hash(reporter, one->entity[j].entity_type, one->entity[j].entity_name);
        if (!is_done(reporter, hash))
            continue;
        change_begin(reporter, "quota", SLICE_NULL);
        json_object(w, "of");
        for (size_t j = 0; j < one->entity_count; j++) {
            json_key_string(w, one->entity[j].entity_type);
            if (one->entity[j].entity_name.data)
                json_string(w, NULL, one->entity[j].entity_name);
            else
                json_null(w, NULL);
        }
        json_end(w);
        json_object(w, "limits");
        for (size_t j = 0; j < one->ops_count; j++) {
            json_key_string(w, one->ops[j].key);
            if (one->ops[j].remove)
                json_null(w, NULL);
            else
                JSON_FORMAT(w, NULL, "%.17g", one->ops[j].value);
        }
        json_end(w);
        change_end(reporter);
    }
}

static void report_alter_user_scram_credentials(struct reporter *reporter)
{
    const struct kafka_alter_user_scram_credentials_response *response = reporter->response;
    const struct kafka_alter_user_scram_credentials_request *asked = reporter->asked;
    /* The response has one result for each user. These hashes identify its operations. */
    done_reserve(reporter, asked->deletions_count + asked->upsertions_count);
    for (size_t i = 0; i < asked->deletions_count; i++)
        done_add(reporter, 0, hash_of(reporter, AUDIT_USER_DELETE, asked->deletions[i].name));
    for (size_t i = 0; i < asked->upsertions_count; i++)
        done_add(reporter, 0, hash_of(reporter, AUDIT_USER_CREATE, asked->upsertions[i].name));
    done_sort(reporter);
    for (size_t i = 0; i < 2 * response->results_count; i++) {
        struct slice user = response->results[i / 2].user;
        reporter->action = i % 2 ? AUDIT_USER_CREATE : AUDIT_USER_DELETE;
        if (!response->results[i / 2].error_code &&
            is_done(reporter, hash_of(reporter, reporter->action, user)))
            change(reporter, "user", user);
    }
}

static void report_create_delegation_token(struct reporter *reporter)
{
    const struct kafka_create_delegation_token_response *response = reporter->response;
    if (response->error_code)
        return;
    change_begin(reporter, "token", response->token_id);
    json_string_nonnull(reporter->w, "owner", response->principal_name);
    json_int(reporter->w, "expires_ms", response->expiry_timestamp_ms);
    change_end(reporter);
}

/* The token is not named, because the request identifies it by its secret. */
static void report_renew_delegation_token(struct reporter *reporter)
{
    const struct kafka_renew_delegation_token_response *response = reporter->response;
    if (response->error_code)
        return;
    change_begin(reporter, "token", SLICE_NULL);
    json_int(reporter->w, "expires_ms", response->expiry_timestamp_ms);
    change_end(reporter);
}

static void report_expire_delegation_token(struct reporter *reporter)
{
    const struct kafka_expire_delegation_token_response *response = reporter->response;
    if (response->error_code)
        return;
    change_begin(reporter, "token", SLICE_NULL);
    json_int(reporter->w, "expires_ms", response->expiry_timestamp_ms);
    change_end(reporter);
}

static void report_delete_groups(struct reporter *reporter)
{
    const struct kafka_delete_groups_response *response = reporter->response;
    for (size_t i = 0; i < response->results_count; i++)
        if (!response->results[i].error_code)
            change(reporter, "group", response->results[i].group_id);
}

static void report_group_topic(struct reporter *reporter, struct slice group, struct slice topic)
{
    change_begin(reporter, "group", group);
    json_string_nonnull(reporter->w, "topic", topic);
    change_end(reporter);
}

/* A reset looks like the commit of a consumer with manually assigned partitions. The event omits
 * the offsets, so that the commits of such a consumer are repetitions. */
static void report_offset_commit(struct reporter *reporter)
{
    const struct kafka_offset_commit_request *asked = reporter->asked;
    const struct kafka_offset_commit_response *response = reporter->response;
    for (size_t i = 0; i < response->topics_count && asked->generation_id_or_member_epoch < 0;
         i++) {
        const struct kafka_offset_commit_response_topic *out = &response->topics[i];
        const struct broker_topic *topic =
            reporter->request->version >= 10
                ? kafka_topic_find_id(reporter->request, &out->topic_id)
                : NULL;
        size_t done = 0;
        for (size_t j = 0; j < out->partitions_count; j++)
            done += !out->partitions[j].error_code;
        if (done > 0)
            report_group_topic(reporter, asked->group_id, topic ? topic->name : out->name);
    }
}

/* An operator ends a hanging transaction with the request that coordinators send. */
static void report_write_txn_markers(struct reporter *reporter)
{
    const struct kafka_write_txn_markers_response *response = reporter->response;
    for (size_t i = 0; i < response->markers_count && !reporter->request->is_of_node; i++)
        for (size_t j = 0; j < response->markers[i].topics_count; j++) {
            const struct kafka_write_txn_markers_response_topic *topic =
                &response->markers[i].topics[j];
            size_t done = 0;
            for (size_t k = 0; k < topic->partitions_count; k++)
                done += !topic->partitions[k].error_code;
            if (done > 0)
                change(reporter, "topic", topic->name);
        }
}

static void report_offset_delete(struct reporter *reporter)
{
    const struct kafka_offset_delete_request *asked = reporter->asked;
    const struct kafka_offset_delete_response *response = reporter->response;
    for (size_t i = 0; i < response->topics_count && !response->error_code; i++) {
        size_t done = 0;
        for (size_t j = 0; j < response->topics[i].partitions_count; j++)
            done += !response->topics[i].partitions[j].error_code;
        if (done > 0)
            report_group_topic(reporter, asked->group_id, response->topics[i].name);
    }
}

static void report_alter_share_group_offsets(struct reporter *reporter)
{
    const struct kafka_alter_share_group_offsets_request *asked = reporter->asked;
    const struct kafka_alter_share_group_offsets_response *response = reporter->response;
    for (size_t i = 0; i < response->responses_count && !response->error_code; i++) {
        size_t done = 0;
        for (size_t j = 0; j < response->responses[i].partitions_count; j++)
            done += !response->responses[i].partitions[j].error_code;
        if (done > 0)
            report_group_topic(reporter, asked->group_id, response->responses[i].topic_name);
    }
}

static void report_delete_share_group_offsets(struct reporter *reporter)
{
    const struct kafka_delete_share_group_offsets_request *asked = reporter->asked;
    const struct kafka_delete_share_group_offsets_response *response = reporter->response;
    for (size_t i = 0; i < response->responses_count && !response->error_code; i++)
        if (!response->responses[i].error_code)
            report_group_topic(reporter, asked->group_id, response->responses[i].topic_name);
}

static void report_elect_leaders(struct reporter *reporter)
{
    const struct kafka_elect_leaders_request *asked = reporter->asked;
    const struct kafka_elect_leaders_response *response = reporter->response;
    for (size_t i = 0; i < response->replica_election_results_count; i++) {
        const struct kafka_elect_leaders_response_topic *topic =
            &response->replica_election_results[i];
        for (size_t j = 0; j < topic->partition_result_count; j++) {
            if (topic->partition_result[j].error_code)
                continue;
            change_begin(reporter, "topic", topic->topic);
            json_int(reporter->w, "partition", topic->partition_result[j].partition_id);
            json_text(reporter->w, "election", asked->election_type ? "unclean" : "preferred");
            change_end(reporter);
        }
    }
}

static void report_alter_partition_reassignments(struct reporter *reporter)
{
    const struct kafka_alter_partition_reassignments_request *asked = reporter->asked;
    const struct kafka_alter_partition_reassignments_response *response = reporter->response;
    if (response->is_recorded) {
        change_begin(reporter, "broker", SLICE_NULL);
        json_int(reporter->w, "id", asked->leaving_node);
        audit_change(reporter->request->core,
                     asked->cancels_leaving ? AUDIT_BROKER_CANCEL_EVACUATION
                                            : AUDIT_BROKER_EVACUATE,
                     reporter->w);
    }
    for (size_t i = 0; i < response->responses_count && !response->error_code; i++) {
        const struct kafka_alter_partition_reassignments_response_topic *topic =
            &response->responses[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            if (topic->partitions[j].error_code)
                continue;
            change_begin(reporter, "topic", topic->name);
            json_int(reporter->w, "partition", topic->partitions[j].partition_index);
            change_end(reporter);
        }
    }
}

static void report_update_features(struct reporter *reporter)
{
    const struct kafka_update_features_request *asked = reporter->asked;
    const struct kafka_update_features_response *response = reporter->response;
    bool is_changed = !response->error_code && !asked->validate_only;
    for (size_t i = 0; i < response->results_count; i++)
        is_changed &= !response->results[i].error_code;
    for (size_t i = 0; is_changed && i < asked->feature_updates_count; i++) {
        change_begin(reporter, "feature", asked->feature_updates[i].feature);
        json_int(reporter->w, "level", asked->feature_updates[i].max_version_level);
        change_end(reporter);
    }
}

#define REPORT_NODE(api, resource, id)                                                             \
    static void report_##api(struct reporter *reporter)                                            \
    {                                                                                              \
        if (((const struct kafka_##api##_response *)reporter->response)->error_code)               \
            return;                                                                                \
        change_begin(reporter, resource, SLICE_NULL);                                              \
        json_int(reporter->w, "id", ((const struct kafka_##api##_request *)reporter->asked)->id);  \
        change_end(reporter);                                                                      \
    }
REPORT_NODE(unregister_broker, "broker", broker_id)
REPORT_NODE(unregister_controller, "controller", controller_id)
REPORT_NODE(add_raft_voter, "voter", voter_id)
REPORT_NODE(remove_raft_voter, "voter", voter_id)

/* By API key. */
static const struct change_api {
    enum audit_action action;
    const struct kafka_codec *request_codec;
    void (*report)(struct reporter *reporter);
} change_apis[] = {
// clang-format off
#define CHANGE(action, api) {AUDIT_##action, &kafka_##api##_request_codec, report_##api}
#define EXEMPT(reason) {AUDIT_EXEMPT_##reason, NULL, NULL}
// clang-format on
#define KAFKA_AUTHZ_CLUSTER(api, operation, request, response, audit) [KAFKA_API_##api] = audit,
#define KAFKA_AUTHZ_SERVER(api, operation, request, response, audit)  [KAFKA_API_##api] = audit,
#define KAFKA_AUTHZ_HANDLER(api, what, audit)                         [KAFKA_API_##api] = audit,
#include "kafka/authorizer.def"
};

/* Returns NULL if the request is exempt. */
static const struct change_api *change_api_of(const struct kafka_request *request)
{
    size_t key = (size_t)request->frame.api->key;
    return key < COUNT_OF(change_apis) && change_apis[key].report ? &change_apis[key] : NULL;
}

void kafka_audit_unanswered(const struct kafka_request *request)
{
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    if (!change_api_of(request))
        return;
    kafka_audit_event_begin(request, "request", w);
    json_text(w, "reason", "no controller responded, so the outcome is unknown");
    audit_refusal(request->core, w);
}

void kafka_audit_changes(struct kafka_request *request, const void *response)
{
    const struct change_api *api = change_api_of(request);
    if (!api || request->refusal)
        return;
    /* Decode the request again: the handler's copy may no longer exist. */
    void *asked = arena_alloc(&request->arena, api->request_codec->size);
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    struct reporter reporter = {.request = request,
                                .action = api->action,
                                .asked = asked,
                                .response = response,
                                .w = w,
                                .seed = core_random(request->core)};
    if (asked && wire_kafka_codec_decode(api->request_codec, request->frame.body, request->version,
                                         &request->arena, asked) == ERR_OK)
        api->report(&reporter);
}
