// Evaluates the ACLs on the subjects of the schema registry.
// SPDX-License-Identifier: Apache-2.0
#include "broker/authorizer_schemas.h"

#include "broker/account.h"
#include "broker/authorizer_state.h"
#include "broker/state.h"
#include "lib/security/acl_explain.h"

static bool is_covered(const struct core *core, struct slice account,
                       const struct security_acl_query *query)
{
    const struct security_acl *acl;
    size_t position = 0;
    while ((acl = broker_authorizer_next_of(core, account, &position)))
        if (security_acl_explain_covers(acl, query))
            return true;
    return false;
}

/* The rules on the registry's topic can only restrict the rights on a subject. Otherwise a user who
 * is kept from the topic would still change all schemas through `*`, or for lack of a rule. */
static bool topic_permits(const struct core *core, struct slice account,
                          const struct security_acl_query *query)
{
    const struct security_acl_set *set = broker_authorizer_set(core, account);
    struct security_acl_query topic = *query;
    topic.name = SLICE_LITERAL(SECURITY_ACL_SCHEMAS);
    if (broker_of(core)->authorizer->allows_without && !security_acl_allows(set, &topic) &&
        !is_covered(core, account, query))
        return false;
    topic.operation = SECURITY_ACL_WRITE;
    return security_acl_allows(set, &topic) || !security_acl_denies(set, &topic);
}

bool broker_authorizer_schemas_allows(const struct core *core, const struct broker_caller *caller,
                                      enum security_acl_operation operation, struct slice name)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct slice account = broker_account_prefix(caller->principal, prefix);
    const struct security_acl_query query = {.resource = SECURITY_ACL_TOPIC,
                                             .operation = operation,
                                             .name = name,
                                             .user = caller->principal->name,
                                             .address = caller->address};
    if (caller->principal->login == SECURITY_LOGIN_INTERNAL)
        return true;
    return (!account.data || broker_table_has_shared(core)) &&
           broker_authorizer_subject_allows(core, caller, query.resource, operation, name) &&
           security_acl_allows(broker_authorizer_set(core, account), &query) &&
           topic_permits(core, account, &query);
}

const char *broker_authorizer_schemas_refusal(const struct core *core,
                                              const struct broker_caller *caller,
                                              struct slice topic)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX], memory[BROKER_TOPIC_NAME_SIZE_MAX];
    bool is_refused =
        broker_authorizer_is_enabled(core) &&
        broker_authorizer_is_in_account(broker_account_prefix(caller->principal, prefix),
                                        SECURITY_ACL_TOPIC, &topic, memory) &&
        slice_equal_text(topic, SECURITY_ACL_SCHEMAS) &&
        !broker_authorizer_grants(core, caller, SECURITY_ACL_CLUSTER, SECURITY_ACL_ALTER,
                                  SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME)) &&
        !broker_authorizer_is_node(core, caller);
    return is_refused ? SECURITY_ACL_SCHEMAS_REFUSAL : NULL;
}
