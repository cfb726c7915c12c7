// Divides the changes of a cluster stream's topic: for the stream, for the controller, or refused.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/routing_streams.h"

#include "broker/binding.h"
#include "broker/cluster.h"
#include "broker/cluster_settings.h"
#include "broker/stream_config.h"
#include "kafka/authorizer.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/routing.h"
#include "kafka/settings.h"
#include "lib/wire/kafka_create_partitions.h"
#include "lib/wire/kafka_incremental_alter_configs.h"

/* A client that lacks the right does not learn that the topic is a stream. */
static void refuse_stream(struct kafka_request *request, enum security_acl_operation operation,
                          struct slice name)
{
    const struct broker_topic *topic = broker_topic_find(request->core, BROKER_SCOPE_CLUSTER, name);
    if (request->refusal || !topic || !topic->stream_config)
        return;
    request->refusal = kafka_authorizer_topic(request, operation, name);
    if (!request->refusal)
        request->refusal = KAFKA_POLICY_VIOLATION;
}

/* The stream's replication, subjects and order in time depend on these settings. */
static bool changes_owned(const struct broker_settings_alter *alter)
{
    static const char *const owned[] = {"min.insync.replicas", "unclean.leader.election.enable",
                                        "message.timestamp.type", BROKER_BINDING_NAME,
                                        BROKER_STREAM_CONFIG_NAME};
    for (size_t i = 0; i < alter->change_count; i++)
        for (size_t j = 0; j < COUNT_OF(owned); j++)
            if (slice_equal_text(alter->changes[i].name, owned[j]))
                return true;
    return alter->replace_all;
}

void kafka_routing_streams_check(struct kafka_request *request, const void *asked,
                                 const struct kafka_settings *settings)
{
    const struct kafka_create_partitions_request *grow = asked;
    int16_t key = request->frame.api->key;
    for (size_t i = 0; key == KAFKA_API_CREATE_PARTITIONS && i < grow->topics_count; i++)
        refuse_stream(request, SECURITY_ACL_ALTER, grow->topics[i].name);
    for (size_t i = 0; settings && i < settings->count; i++)
        if (settings->ones[i].type == KAFKA_RESOURCE_TOPIC &&
            changes_owned(&settings->ones[i].alter))
            refuse_stream(request, SECURITY_ACL_ALTER_CONFIGS, settings->ones[i].name);
}

/* --- retention -------------------------------------------------------------------------------- */

struct altering {
    struct broker_stream_config_retain retain;
    struct kafka_settings *settings;
    struct cluster_call *call;
    void (*done)(struct cluster_call *call);
    size_t at; /* the resource in progress */
    /* The audit log refers to the decoded request, so a copy is changed. */
    struct kafka_incremental_alter_configs_request asked;
    bool is_changed;
};

static void altering_next(struct altering *altering);

static void resource_end(struct kafka_settings_resource *one, enum err err, const struct diag *diag)
{
    one->code = kafka_error_of_change(err);
    one->words = kafka_request_words(one->request, diag);
}

static void retained(struct broker_call *call)
{
    struct altering *altering = CONTAINER_OF(call, struct altering, retain.call);
    resource_end(&altering->settings->ones[altering->at++], call->err, &call->diag);
    altering_next(altering);
}

/* The controller must keep -1 for both. Returns false if the request was rejected. */
static bool retention_omit(struct altering *altering)
{
    struct kafka_incremental_alter_configs_request_resource *in =
        &altering->asked.resources[altering->at];
    struct kafka_incremental_alter_configs_request_config *kept =
        kafka_request_alloc(altering->settings->request, in->configs_count, sizeof(*kept));
    size_t count = 0;
    if (!kept)
        return false;
    for (size_t i = 0; i < in->configs_count; i++)
        if (!slice_equal_text(in->configs[i].name, "retention.ms") &&
            !slice_equal_text(in->configs[i].name, "retention.bytes"))
            kept[count++] = in->configs[i];
    altering->is_changed |= count < in->configs_count;
    in->configs = kept;
    in->configs_count = count;
    return true;
}

static const struct broker_topic *stream_of(const struct kafka_settings_resource *one)
{
    const struct broker_topic *topic =
        one->type == KAFKA_RESOURCE_TOPIC && !one->code
            ? broker_topic_find(one->request->core, BROKER_SCOPE_CLUSTER, one->name)
            : NULL;
    return topic && topic->stream_config ? topic : NULL;
}

static void altering_end(struct altering *altering)
{
    struct cluster_call *call = altering->call;
    if (altering->is_changed) {
        call->asked = &altering->asked;
        call->bytes = cluster_call_write(call->request, call->asked, call->version, call->client_id,
                                         call->arena);
    }
    if (call->bytes.data)
        altering->done(call);
    else
        kafka_request_reject_memory(altering->settings->request);
}

/* All changes of a resource are checked first, so that the controller does not refuse the rest. */
static void altering_next(struct altering *altering)
{
    struct broker_stream_config_retain *retain = &altering->retain;
    struct kafka_request *request = altering->settings->request;
    for (; altering->at < altering->settings->count; altering->at++) {
        struct kafka_settings_resource *one = &altering->settings->ones[altering->at];
        const struct broker_topic *topic = stream_of(one);
        if (!topic)
            continue;
        *retain =
            (struct broker_stream_config_retain){.call.done = retained, .topic_id = topic->id};
        int16_t denied = kafka_authorizer_topic(request, SECURITY_ACL_ALTER_CONFIGS, one->name);
        if (denied)
            kafka_settings_refuse(one, denied, "Authorization failed.");
        else
            resource_end(one,
                         broker_settings_check_stream(request->core, topic, &one->alter, retain),
                         &one->alter.call.diag);
        if (!retention_omit(altering))
            return;
        if (!one->code && !one->alter.validate_only && (retain->has_ms || retain->has_bytes)) {
            broker_cluster_stream_retain(request->core, retain);
            return;
        }
    }
    altering_end(altering);
}

void kafka_routing_streams_alter(struct kafka_settings *settings, struct cluster_call *call,
                                 void (*done)(struct cluster_call *call))
{
    const struct kafka_incremental_alter_configs_request *asked = call->asked;
    size_t at = 0;
    while (at < settings->count && !stream_of(&settings->ones[at]))
        at++;
    if (at == settings->count || !settings->incremental) {
        done(call);
        return;
    }
    struct altering *altering = kafka_request_alloc(settings->request, 1, sizeof(*altering));
    size_t size = sizeof(*asked->resources);
    void *resources =
        altering ? kafka_request_alloc(settings->request, settings->count, size) : NULL;
    if (!resources)
        return;
    *altering =
        (struct altering){.settings = settings, .call = call, .done = done, .asked = *asked};
    altering->asked.resources = memcpy(resources, asked->resources, settings->count * size);
    altering_next(altering);
}
