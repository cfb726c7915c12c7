// Sends IncrementalAlterConfigs or CreateAcls to the active controller in an Envelope.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/alter.h"

#include "cluster/metadata/image.h"
#include "lib/wire/kafka_incremental_alter_configs.h"

/* The first flexible versions. */
#define ACLS_VERSION     2
#define SETTINGS_VERSION 1

#define OPERATION_SET    0
#define OPERATION_DELETE 1

static const struct cluster_rpc_error errors[] = {
    {KAFKA_CLUSTER_AUTHORIZATION_FAILED, ERR_ACCESS},
    {CLUSTER_RPC_OTHER, ERR_INVALID},
};

static void result_take(struct cluster_alter *alter, int16_t code, struct slice text)
{
    alter->err = cluster_rpc_err(errors, code);
    alter->error_text = slice_or_empty(text);
}

static void altered(struct cluster_rpc *rpc, const void *response)
{
    struct cluster_alter *alter = CONTAINER_OF(rpc, struct cluster_alter, rpc);
    const struct kafka_create_acls_response *acls = alter->acl ? response : NULL;
    const struct kafka_incremental_alter_configs_response *settings = alter->acl ? NULL : response;
    alter->err = response ? ERR_INVALID : rpc->err;
    alter->error_text = slice_text(response ? CLUSTER_RPC_UNDECODABLE : rpc->why);
    if (acls && acls->results_count == 1)
        result_take(alter, acls->results->error_code, acls->results->error_message);
    else if (settings && settings->responses_count == 1)
        result_take(alter, settings->responses->error_code, settings->responses->error_message);
    alter->done(alter);
}

void cluster_alter(struct cluster *cluster, struct cluster_alter *alter)
{
    static const struct cluster_rpc_api acls_api = {CLUSTER_RPC_CODECS(create_acls),
                                                    .version_min = ACLS_VERSION};
    static const struct cluster_rpc_api settings_api = {
        CLUSTER_RPC_CODECS(incremental_alter_configs), .version_min = SETTINGS_VERSION};
    struct cluster_requester requester = {.user = alter->user, .address = alter->address};
    struct kafka_create_acls_request acls = {.creations = alter->acl, .creations_count = 1};
    cluster_rpc_init(&alter->rpc, cluster, alter->acl ? &acls_api : &settings_api, altered);
    struct kafka_incremental_alter_configs_request_config *changes =
        alter->acl ? NULL : cluster_rpc_alloc(&alter->rpc, alter->setting_count, sizeof(*changes));
    for (size_t i = 0; changes && i < alter->setting_count; i++)
        changes[i] = (struct kafka_incremental_alter_configs_request_config){
            .name = alter->settings[i].name,
            .config_operation = alter->settings[i].value.data ? OPERATION_SET : OPERATION_DELETE,
            .value = alter->settings[i].value};
    struct kafka_incremental_alter_configs_request_resource resource = {
        .resource_type = alter->topic.data ? CLUSTER_RESOURCE_TOPIC : CLUSTER_RESOURCE_BROKER,
        .resource_name = slice_or_empty(alter->topic),
        .configs = changes,
        .configs_count = (uint32_t)alter->setting_count};
    struct kafka_incremental_alter_configs_request settings = {.resources = &resource,
                                                               .resources_count = 1};
    cluster_rpc_send_as(&alter->rpc, &requester, alter->acl ? (void *)&acls : &settings);
}
