// Applies ACLs, permissions on subjects and the limits of accounts to continuous queries.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/rights.h"

#include <inttypes.h>

#include "broker/derived.h"
#include "broker/mask.h"
#include "broker/subject.h"
#include "broker/tenant.h"
#include "sql/continuous/task.h"

struct continuous_creator continuous_rights_creator(const struct broker_caller *caller)
{
    const struct security_principal *principal = caller->principal;
    struct continuous_creator creator = {
        .login = CONTINUOUS_LOGIN_KAFKA, .account = principal->account, .name = principal->name};
    /* Only principals of the NATS configuration have an owner. */
    if (principal->owner || principal->login == SECURITY_LOGIN_TOKEN)
        creator.login = CONTINUOUS_LOGIN_NATS;
    else if (principal->login == SECURITY_LOGIN_CERTIFICATE)
        creator.login = CONTINUOUS_LOGIN_CERTIFICATE;
    else if (principal->login == SECURITY_LOGIN_NONE)
        creator.login = CONTINUOUS_LOGIN_ANONYMOUS;
    memcpy(creator.address, caller->address, sizeof(creator.address));
    return creator;
}

bool continuous_rights_is_in_account(const struct continuous_definition *definition,
                                     struct slice account)
{
    return slice_equal(definition->creator.account, account);
}

bool continuous_rights_is_creator(const struct continuous_definition *definition,
                                  const struct broker_caller *caller)
{
    return continuous_rights_is_in_account(definition, caller->principal->account) &&
           slice_equal(definition->creator.name, caller->principal->name);
}

bool continuous_rights_is_external(const struct continuous_definition *definition)
{
    /* A definition that cannot be read has no inputs. */
    return definition->statement.object == SYNTAX_SINK && definition->input_count > 0 &&
           continuous_sink_of(definition, NULL)->is_external;
}

bool continuous_rights_allows(const struct continuous *continuous,
                              const struct broker_caller *caller,
                              enum security_acl_operation operation, struct slice stored)
{
    const struct core *core = continuous->core;
    bool asks_cluster = operation == SECURITY_ACL_CREATE || operation == SECURITY_ACL_DELETE;
    return broker_tenant_has_topic(caller->principal, stored) &&
           (broker_authorizer_allows(core, caller, SECURITY_ACL_TOPIC, operation, stored) ||
            (asks_cluster && broker_authorizer_allows(core, caller, SECURITY_ACL_CLUSTER, operation,
                                                      SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME))));
}

/* Applies the rules by which the console lets a NATS user publish. */
static bool may_publish(const struct continuous *continuous,
                        const struct security_principal *principal,
                        const struct continuous_topic *output)
{
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    if (principal->is_system || !principal->permissions)
        return !principal->is_system;
    const struct broker_topic *topic =
        broker_topic_find(continuous->core, BROKER_SCOPE_BOTH, output->stored);
    if (broker_tenant_is(principal)) /* only in a bucket is the subject of a record known */
        return topic && topic->stream_config &&
               broker_subject_bucket(slice_text(output->name), memory).data;
    return (topic && topic->binding) ||
           security_permissions_publish(
               principal->permissions,
               broker_subject_view(continuous->options.view_prefix, output->stored, -1, memory));
}

static bool may_read(const struct continuous *continuous, const struct broker_caller *caller,
                     struct slice stored)
{
    uint64_t mask;
    return broker_tenant_has_topic(caller->principal, stored) &&
           broker_mask_may_read(continuous->core, caller, stored, &mask);
}

static bool may_write(const struct continuous *continuous, const struct broker_caller *caller,
                      const struct continuous_topic *output)
{
    struct broker_caller by_acls = *caller;
    by_acls.by_subjects = false;
    return continuous_rights_allows(continuous, &by_acls, SECURITY_ACL_WRITE, output->stored) &&
           may_publish(continuous, caller->principal, output);
}

static enum err deny(const struct broker_caller *caller, const char *verb,
                     const struct continuous_topic *topic, struct diag *diag)
{
    struct slice user = caller->principal->name;
    diag_set(diag, "%.*s may not %s the topic %s.", (int)user.size, (const char *)user.data, verb,
             topic->name);
    return ERR_ACCESS;
}

/* Any client may subscribe to the messages of an MQTT sink, so they must be masked already. */
static enum err check_broadcast(const struct continuous *continuous,
                                const struct continuous_definition *definition,
                                const struct broker_caller *caller, struct diag *diag)
{
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct continuous_topic *input = &definition->inputs[i];
        if (broker_mask_find(continuous->core, caller, input->stored) ||
            !broker_derived_is_protected(continuous->core, input->stored))
            continue;
        diag_set(diag,
                 "The topic %s has masked data, which an MQTT sink would publish in clear. Create "
                 "the sink as a user who reads the topic through a mask.",
                 input->name);
        return ERR_ACCESS;
    }
    return ERR_OK;
}

enum err continuous_rights_check(const struct continuous *continuous,
                                 const struct continuous_definition *definition,
                                 const struct broker_caller *caller, struct diag *diag)
{
    const struct continuous_sink_ops *sink = continuous_sink_of(definition, NULL);
    for (size_t i = 0; i < definition->input_count; i++)
        if (!may_read(continuous, caller, definition->inputs[i].stored))
            return deny(caller, "read", &definition->inputs[i], diag);
    if (sink->authorize && sink->authorize(continuous, definition, caller, diag))
        return ERR_ACCESS;
    if (!sink->is_external && !may_write(continuous, caller, &definition->target))
        return deny(caller, "write to", &definition->target, diag);
    if (definition->statement.options.on_error == SYNTAX_DEAD_LETTER &&
        !may_write(continuous, caller, &definition->dead))
        return deny(caller, "write to", &definition->dead, diag);
    return definition->statement.options.connector == SYNTAX_CONNECTOR_MQTT
               ? check_broadcast(continuous, definition, caller, diag)
               : ERR_OK;
}

enum err continuous_rights_check_masks(const struct continuous *continuous,
                                       const struct continuous_definition *definition,
                                       const struct operator_plan *plan,
                                       const struct broker_caller *caller, struct diag *diag)
{
    const struct operator_summary *summary = operator_plan_summary(plan);
    /* Rows can wait in the outbox for days, and a receiver's refusal may quote them. */
    bool has_state =
        strcmp(summary->kind, "pass") != 0 || continuous_rights_is_external(definition);
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct continuous_topic *input = &definition->inputs[i];
        /* The users of a mask may read what a query has read through it. */
        bool is_shared = input->mask && continuous_sink_of(definition, NULL)->is_readable;
        bool is_kept = has_state || is_shared || summary->inputs[i].is_table;
        if (!is_kept || input->mask == broker_mask_find(continuous->core, caller, input->stored))
            continue;
        diag_set(diag,
                 "The query holds the topic %s in another form than %.*s may read "
                 "now, because a mask or an ACL has changed. Drop the query and create it again.",
                 input->name, (int)caller->principal->name.size,
                 (const char *)caller->principal->name.data);
        return ERR_ACCESS;
    }
    return ERR_OK;
}

enum err continuous_rights_renew(const struct continuous_query *query, struct broker_caller *caller,
                                 struct diag *diag)
{
    const struct continuous_options *options = &query->continuous->options;
    const struct continuous_creator *creator = &query->definition->creator;
    security_principal_unref(caller->principal);
    *caller = (struct broker_caller){
        .principal = options->creator_find(options->creator_arg, creator), .by_subjects = true};
    memcpy(caller->address, creator->address, sizeof(caller->address));
    if (caller->principal && continuous_rights_is_creator(query->definition, caller)) {
        enum err err = continuous_rights_check(query->continuous, query->definition, caller, diag);
        return err ? err
                   : continuous_rights_check_masks(query->continuous, query->definition,
                                                   query->plan, caller, diag);
    }
    diag_set(diag,
             "Its creator %.*s can no longer log in. CREATE OR REPLACE gives it a new creator.",
             (int)creator->name.size, (const char *)creator->name.data);
    return ERR_ACCESS;
}

/* Returns -1 if the account has no limit. */
static int64_t storage_size_max(struct bus *bus, struct slice name)
{
    struct bus_account account;
    size_t position = 0;
    if (slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL))
        return -1;
    while (bus->ops->account_next(bus, &position, &account))
        if (account.has_jetstream && slice_equal(account.name, name))
            return account.storage_size_max;
    return -1;
}

enum err continuous_rights_check_state(const struct continuous_query *query, struct diag *diag)
{
    struct continuous *continuous = query->continuous;
    struct slice account = query->definition->creator.account;
    int64_t size_max = storage_size_max(continuous->options.bus, account);
    uint64_t size = 0;
    if (size_max < 0)
        return ERR_OK;
    list_for_each (node, &continuous->queries) {
        const struct continuous_query *other = LIST_ENTRY(node, struct continuous_query, node);
        if (!continuous_rights_is_in_account(other->definition, account))
            continue;
        for (size_t i = 0; i < other->task_count; i++)
            size += other->tasks[i].status.state_size;
    }
    if (size <= (uint64_t)size_max)
        return ERR_OK;
    diag_set(diag,
             "The state of the account's queries exceeds its storage limit of %" PRId64 " bytes.",
             size_max);
    return ERR_LIMIT;
}
