// Translates names for tenants, and denies them access to server-wide resources.
// SPDX-License-Identifier: Apache-2.0
#include "broker/tenant.h"

#include "broker/query_names.h"
#include "broker/state.h"

bool broker_tenant_is(const struct security_principal *principal)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    return broker_account_prefix(principal, memory).data != NULL;
}

/* Whether the account has a namespace. If not, the authorizer denies the untranslated names. */
static bool has_names(const struct security_principal *principal)
{
    return broker_tenant_is(principal) && principal->account.size <= BROKER_ACCOUNT_SIZE_MAX;
}

struct slice broker_tenant_topic(const struct security_principal *principal, struct slice name,
                                 struct arena *arena)
{
    struct broker_account account;
    if (!has_names(principal))
        return name;
    return broker_account_init(&account, principal->account, arena)
               ? broker_account_topic(&account, name, arena)
               : SLICE_NULL;
}

struct slice broker_tenant_id(const struct security_principal *principal, struct slice name,
                              struct arena *arena)
{
    struct broker_account account;
    if (!has_names(principal))
        return name;
    return broker_account_init(&account, principal->account, arena)
               ? broker_account_id(&account, name, arena)
               : SLICE_NULL;
}

struct slice broker_tenant_plain(const struct security_principal *principal, struct slice stored,
                                 uint8_t *memory)
{
    if (stored.size == 0 || !broker_tenant_is(principal))
        return stored;
    return stored.size <= BROKER_TOPIC_NAME_SIZE_MAX && broker_topic_name_is_hidden(stored)
               ? broker_account_topic_plain(stored, memory)
               : broker_account_id_plain(stored);
}

bool broker_tenant_has_topic(const struct security_principal *principal, struct slice stored)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct slice prefix = broker_account_prefix(principal, memory);
    size_t start = sizeof(BROKER_TOPIC_NAME_HIDDEN) - 1;
    if (principal->login == SECURITY_LOGIN_INTERNAL)
        return true;
    if (broker_query_names_is_private(stored))
        return false;
    if (!prefix.data || !broker_topic_name_is_hidden(stored))
        return !prefix.data && !broker_topic_name_is_hidden(stored);
    return stored.size >= start + prefix.size - 1 &&
           memcmp(stored.data + start, prefix.data + 1, prefix.size - 1) == 0;
}

void broker_tenant_announce(struct core *core, bool has_tenants)
{
    broker_core(core)->has_tenants = has_tenants;
}

bool broker_tenant_exists(const struct core *core)
{
    return broker_core(core)->has_tenants;
}

bool broker_tenant_is_exposed_by(const struct core *core,
                                 const struct security_principal *principal, struct slice topic)
{
    return broker_core(core)->has_tenants && !principal->is_system &&
           broker_topic_name_is_internal(topic);
}

bool broker_tenant_allows_server(const struct core *core, const struct broker_caller *caller,
                                 enum security_acl_operation operation)
{
    return !broker_tenant_is(caller->principal) &&
           broker_authorizer_allows(core, caller, SECURITY_ACL_CLUSTER, operation,
                                    SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
}
