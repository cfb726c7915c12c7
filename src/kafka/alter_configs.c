// AlterConfigs and IncrementalAlterConfigs: settings of topics, of this broker, of groups.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/routing.h"
#include "lib/wire/kafka_alter_configs.h"
#include "lib/wire/kafka_incremental_alter_configs.h"

#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/loggers.h"
#include "kafka/settings.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "state/group/settings.h"
#include "state/telemetry/telemetry.h"

/* --- the answer ------------------------------------------------------------------------------- */

static void alter_answer(struct kafka_request *request)
{
    kafka_settings_answer(request->state);
}

static int16_t alter_configs_code(const struct broker_settings_alter *alter)
{
    return alter->is_misasked ? KAFKA_INVALID_REQUEST : kafka_error_of_change(alter->call.err);
}

static void alter_done(struct broker_call *call)
{
    struct kafka_settings_resource *one =
        CONTAINER_OF(call, struct kafka_settings_resource, alter.call);
    if (call->err) {
        one->code = alter_configs_code(&one->alter);
        one->words = kafka_request_words(one->request, &call->diag);
    }
    kafka_request_call_end(one->request);
}

/* --- the request ------------------------------------------------------------------------------ */

/* Done at once: the level is this server's alone, and forgotten when it stops. */
static void logger_alter(struct kafka_request *request, struct kafka_settings_resource *one)
{
    const struct kafka_settings *state = request->state;
    struct diag diag = {""};
    if (!kafka_configs_is_node(request->core, one->name)) {
        kafka_settings_refuse(one, KAFKA_INVALID_REQUEST,
                              "Unexpected broker id: a node can change only its own loggers");
        return;
    }
    if (!state->incremental) {
        kafka_settings_refuse(one, KAFKA_INVALID_REQUEST,
                              "Loggers can only be changed incrementally");
        return;
    }
    one->code = kafka_loggers_alter(request->core, &one->alter, &diag);
    one->words = kafka_request_words(request, &diag);
}

static void statics_refuse(struct kafka_request *request, struct kafka_settings_resource *one)
{
    struct diag diag;
    for (size_t i = 0; i < one->alter.change_count && !one->code; i++) {
        struct slice name = one->alter.changes[i].name;
        if (!kafka_configs_is_static(name))
            continue;
        diag_set(&diag, "%.*s cannot be changed while the server is running", (int)name.size,
                 (const char *)name.data);
        one->code = KAFKA_INVALID_REQUEST;
        one->words = kafka_request_words(request, &diag);
    }
}

/* Settings of listeners are kept elsewhere: a request has them alone. */
static void listeners_judge(struct kafka_request *request, struct kafka_settings_resource *one)
{
    size_t count = 0;
    for (size_t i = 0; i < one->alter.change_count; i++)
        count += kafka_configs_is_of_listener(one->alter.changes[i].name);
    one->is_of_listeners = count > 0 && kafka_core(request->core)->kafka->options.listeners.alter;
    if (!one->is_of_listeners)
        return;
    const struct kafka_settings *state = request->state;
    if (count < one->alter.change_count)
        kafka_settings_refuse(one, KAFKA_INVALID_REQUEST,
                              "Change listener settings and broker settings in separate requests");
    else if (!state->incremental)
        kafka_settings_refuse(one, KAFKA_INVALID_REQUEST,
                              "Listener settings can only be changed incrementally");
    else if (one->alter.cluster)
        kafka_settings_refuse(one, KAFKA_INVALID_REQUEST,
                              "Listener settings apply to a single broker: specify its id");
}

static void one_judge(struct kafka_request *request, struct kafka_settings_resource *one)
{
    const struct broker_topic *topic;
    if (one->type == KAFKA_RESOURCE_BROKER) {
        one->alter.for_broker = true;
        one->alter.cluster = one->name.size == 0;
        if (one->name.size > 0 && !kafka_configs_is_node(request->core, one->name))
            kafka_settings_refuse(one, KAFKA_INVALID_REQUEST,
                                  "Unexpected broker id: a node can change only its own settings");
        else
            statics_refuse(request, one);
        if (!one->code)
            listeners_judge(request, one);
    } else if (one->type == KAFKA_RESOURCE_METRICS) {
        one->alter.name = one->name; /* judged where it is changed */
    } else if (one->type == KAFKA_RESOURCE_GROUP) {
        one->alter.name = one->name;
        if (one->name.size == 0)
            kafka_settings_refuse(one, KAFKA_INVALID_REQUEST,
                                  "Default group resources are not allowed.");
    } else if (one->type != KAFKA_RESOURCE_TOPIC) {
        kafka_settings_refuse(one, KAFKA_INVALID_REQUEST, "Unsupported resource type");
    } else if ((topic = kafka_topic_find(request, one->name)) != NULL) {
        one->alter.topic_id = topic->id;
        for (size_t i = 0; i < one->alter.change_count && !one->code; i++) {
            const struct broker_setting_change *change = &one->alter.changes[i];
            const char *fault = kafka_account_setting_error(request, change->name, change->value);
            if (fault)
                kafka_settings_refuse(one, KAFKA_INVALID_CONFIG, fault);
        }
    } else {
        kafka_settings_refuse(one, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "The topic does not exist.");
    }
}

static void listeners_alter(struct core *core, struct broker_settings_alter *alter)
{
    const struct kafka_listener_settings *listeners = &kafka_core(core)->kafka->options.listeners;
    listeners->alter(listeners->arg, core, alter);
}

static void alter_start(struct kafka_request *request, const void *asked)
{
    struct kafka_settings *state = kafka_settings_read(request, asked);
    if (!state)
        return;
    request->state = state;
    for (size_t i = 0; i < state->count; i++) {
        struct kafka_settings_resource *one = &state->ones[i];
        int16_t refused = request->refusal; /* routing.c may have refused the whole request */
        if (!refused)
            refused =
                kafka_configs_refusal(request, one->type, one->name, SECURITY_ACL_ALTER_CONFIGS);
        if (refused)
            kafka_settings_refuse(one, refused,
                                  refused == KAFKA_POLICY_VIOLATION ? KAFKA_ROUTING_STREAM_REFUSAL
                                                                    : "Authorization failed.");
        if (!one->code && one->type == KAFKA_RESOURCE_LOGGER) {
            logger_alter(request, one);
            continue;
        }
        if (!one->code)
            one_judge(request, one);
        if (one->code)
            continue;
        one->alter.call.done = alter_done;
        kafka_request_call_begin(request);
        if (one->type == KAFKA_RESOURCE_METRICS)
            telemetry_alter(request->core, &one->alter);
        else if (one->type == KAFKA_RESOURCE_GROUP)
            group_settings_alter(request->core, &one->alter);
        else if (one->is_of_listeners)
            listeners_alter(request->core, &one->alter);
        else
            broker_settings_alter(request->core, &one->alter);
    }
    kafka_request_after_calls(request, alter_answer);
}

void kafka_alter_configs_handle(struct kafka_request *request)
{
    struct kafka_alter_configs_request asked;
    if (kafka_request_decode(request, &kafka_alter_configs_request_codec, &asked))
        alter_start(request, &asked);
}

void kafka_incremental_alter_configs_handle(struct kafka_request *request)
{
    struct kafka_incremental_alter_configs_request asked;
    if (kafka_request_decode(request, &kafka_incremental_alter_configs_request_codec, &asked))
        alter_start(request, &asked);
}
