// Checks each change of nats.subjects with the broker's authorizer.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/binding.h"

#include "broker/authorizer_binding.h"
#include "broker/binding.h"
#include "broker/run_as.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/topic.h"

static int16_t subjects_check(const struct kafka_request *request, struct slice name,
                              const struct broker_binding *wanted, struct diag *diag)
{
    const struct broker_topic *topic = kafka_topic_find(request, name);
    const struct broker_binding *before = topic ? topic->binding : NULL;
    struct text run_as = {0};
    struct diag why = {""};
    broker_run_as_format(&request->caller, SLICE_NULL, &run_as);
    struct broker_authorizer_binding binding = {
        .account = SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL),
        .run_as = text_slice(&run_as),
        .name = name,
        .subjects = wanted->filters,
        .subject_count = wanted->count,
        .before = before ? before->filters : NULL,
        .before_count = before ? before->count : 0,
    };
    enum err err = run_as.failed ? ERR_NO_MEMORY
                                 : broker_authorizer_binding_check(request->core, &binding, &why);
    text_deinit(&run_as);
    /* The second check names the missing right in the audit log. */
    if (!err || kafka_authorizer_allows_cluster(request, SECURITY_ACL_ALTER))
        return KAFKA_NONE;
    *diag = why;
    return err == ERR_NO_MEMORY ? kafka_error_of_change(err) : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

/* The topics of other accounts than $G do not accept the setting at all. */
static bool may_add_subjects(const struct kafka_request *request,
                             const struct broker_setting_change *change)
{
    return slice_equal_text(change->name, BROKER_BINDING_NAME) && !request->account &&
           broker_authorizer_is_enabled(request->core);
}

static int16_t change_check(const struct kafka_request *request, struct slice topic,
                            const struct broker_setting_change *change, struct diag *diag)
{
    struct broker_binding *wanted = NULL;
    if (!may_add_subjects(request, change))
        return KAFKA_NONE;
    /* Applied to an empty list, the change yields the subjects that it sets or appends. */
    enum err err = broker_binding_change(&wanted, change, diag);
    if (!wanted)
        return kafka_error_of_change(err);
    int16_t code = subjects_check(request, topic, wanted, diag);
    broker_binding_unref(wanted);
    return code;
}

int16_t kafka_binding_check_creation(const struct kafka_request *request,
                                     const struct kafka_create_topics_request_topic *topic,
                                     struct diag *diag)
{
    int16_t code = KAFKA_NONE;
    for (size_t i = 0; i < topic->configs_count && !code; i++) {
        const struct broker_setting_change change = {topic->configs[i].name,
                                                     topic->configs[i].value, BROKER_SETTING_SET};
        code = change_check(request, topic->name, &change, diag);
    }
    return code;
}

void kafka_binding_check_settings(struct kafka_settings_resource *one)
{
    struct diag *diag = &one->alter.call.diag;
    for (size_t i = 0; i < one->alter.change_count && !one->code; i++) {
        int16_t code = change_check(one->request, one->name, &one->alter.changes[i], diag);
        if (code)
            kafka_settings_refuse(one, code, diag->text);
    }
}
