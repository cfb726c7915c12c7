// Checks the settings that give a share group a dead-letter topic, and the rights for them.
// SPDX-License-Identifier: Apache-2.0
//
// The server writes the dead letters in its own name, so the rights are checked when the settings
// change. Copies come from every topic that the group will ever read. Only a user who may change
// the ACLs, and so could read all topics, therefore decides where they go. That check does not
// depend on the group's current settings, which another request may be changing.
#include "broker/account.h"
#include "broker/features.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/settings.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/text_setting.h"

#define TOPIC "errors.deadletterqueue.topic.name"
#define COPY  "errors.deadletterqueue.copy.record.enable"

static const struct broker_setting_change *change_find(const struct kafka_settings_resource *one,
                                                       const char *name)
{
    for (size_t i = 0; i < one->alter.change_count; i++)
        if (slice_equal_text(one->alter.changes[i].name, name))
            return &one->alter.changes[i];
    return NULL;
}

static bool turns_off(const struct broker_setting_change *change)
{
    bool is_on;
    return change->op == BROKER_SETTING_DELETE ||
           (change->op == BROKER_SETTING_SET &&
            text_parse_bool(text_setting_trim(change->value), &is_on) && !is_on);
}

static void topic_check(struct kafka_settings_resource *one, struct slice name)
{
    struct kafka_request *request = one->request;
    struct slice stored =
        request->account ? broker_account_topic(request->account, name, &request->arena) : name;
    if (slice_has_prefix(name, SLICE_LITERAL("__")))
        kafka_settings_refuse(one, KAFKA_INVALID_CONFIG,
                              TOPIC ": DLQ topic name must not start with '__'");
    else if (broker_topic_name_validate(name) != BROKER_TOPIC_NAME_OK)
        kafka_settings_refuse(one, KAFKA_INVALID_CONFIG, TOPIC ": this is not a valid topic name");
    else if (!broker_features_has(request->core, BROKER_FEATURE_DEAD_LETTERS))
        kafka_settings_refuse(one, KAFKA_INVALID_CONFIG,
                              TOPIC ": raise the cluster's share.version to 2 first");
    else if (!stored.data)
        kafka_settings_refuse(one, kafka_error_of_change(ERR_NO_MEMORY), "Out of memory.");
    else if (kafka_authorizer_topic(request, SECURITY_ACL_WRITE, stored))
        kafka_settings_refuse(one, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                              TOPIC " needs WRITE on that topic");
}

void kafka_settings_check_dead_letters(struct kafka_settings_resource *one)
{
    const struct broker_setting_change *topic = change_find(one, TOPIC);
    const struct broker_setting_change *copy = change_find(one, COPY);
    struct slice name =
        topic && topic->op != BROKER_SETTING_DELETE ? text_setting_trim(topic->value) : SLICE_NULL;
    if (name.size > 0)
        topic_check(one, name);
    bool may_copy = copy ? !turns_off(copy) : name.size > 0 && !one->alter.replace_all;
    if (one->code || !may_copy || kafka_authorizer_allows_cluster(one->request, SECURITY_ACL_ALTER))
        return;
    kafka_settings_refuse(one, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                          copy ? COPY "=true needs ALTER on the cluster"
                               : TOPIC " needs ALTER on the cluster, or " COPY
                                       "=false in the same request");
}
