// Keeps the list of open accounts, and the state of the upgrade that fills it.
// SPDX-License-Identifier: Apache-2.0
#include "broker/authorizer_accounts.h"

#include "broker/authorizer_state.h"
#include "broker/state.h"
#include "broker/tenant.h"

/* --- the list --------------------------------------------------------------------------------- */

/* The entries are the ACLs of an account that cannot exist, so the nodes of an earlier release
 * store and ignore them. A server that joins a cluster must not open the cluster's accounts. */
static struct slice list_account(const struct core *core)
{
    return broker_of(core)->cluster ? SLICE_LITERAL("\1+cluster.") : SLICE_LITERAL("\1+server.");
}

/* Only a deny rule is found regardless of super users and allow.everyone.if.no.acl.found. */
void broker_authorizer_accounts_entry(const struct core *core, struct slice name,
                                      struct broker_authorizer_accounts_entry *out)
{
    CHECK(name.size <= BROKER_AUTHORIZER_ACCOUNTS_NAME_SIZE_MAX);
    out->account = list_account(core);
    out->acl = (struct security_acl){
        .resource = SECURITY_ACL_USER,
        .pattern = SECURITY_ACL_LITERAL,
        .name = slice_make(out->memory, broker_account_escape(name, out->memory)),
        .principal = SLICE_LITERAL("User:*"),
        .host = SLICE_LITERAL("*"),
        .operation = SECURITY_ACL_ALL,
        .permission = SECURITY_ACL_DENY};
}

bool broker_authorizer_accounts_is_listed(const struct core *core, struct slice name)
{
    struct broker_authorizer_accounts_entry entry;
    if (name.size > BROKER_AUTHORIZER_ACCOUNTS_NAME_SIZE_MAX || !broker_authorizer_is_enabled(core))
        return false;
    broker_authorizer_accounts_entry(core, name, &entry);
    const struct security_acl_query query = {.resource = entry.acl.resource,
                                             .operation = entry.acl.operation,
                                             .name = entry.acl.name,
                                             .user = SLICE_LITERAL("*")};
    return security_acl_denies(broker_authorizer_set(core, entry.account), &query);
}

void broker_authorizer_accounts_announce(struct core *core, bool has_operator)
{
    broker_core(core)->has_operator = has_operator;
}

/* A node of an earlier release creates ACLs without taking their account off the list. */
bool broker_authorizer_accounts_restricts(const struct core *core,
                                          const struct security_principal *principal)
{
    return broker_authorizer_is_enabled(core) && broker_tenant_is(principal) &&
           (broker_authorizer_has_acls(core, principal) ||
            !(broker_core(core)->has_operator || broker_authorizer_accounts_is_upgrading(core) ||
              broker_authorizer_accounts_is_listed(core, principal->account)));
}

struct slice broker_authorizer_accounts_next_open(const struct core *core, size_t *position,
                                                  uint8_t *memory)
{
    const struct security_acl *acl;
    while (broker_authorizer_is_enabled(core) &&
           (acl = broker_authorizer_next_of(core, list_account(core), position))) {
        const struct security_principal user = {
            .account = slice_make(memory, broker_account_unescape(acl->name, memory))};
        if (!broker_authorizer_has_acls(core, &user))
            return user.account;
    }
    return SLICE_NULL;
}

/* --- the upgrade ------------------------------------------------------------------------------ */

bool broker_authorizer_accounts_is_upgrading(const struct core *core)
{
    return atomic_load_explicit(&broker_of(core)->has_open_accounts, memory_order_acquire);
}

void broker_authorizer_accounts_add(struct core *core, struct slice name)
{
    if (!broker_authorizer_accounts_is_upgrading(core) || broker_core(core)->has_operator ||
        name.size == 0 || name.size > BROKER_AUTHORIZER_ACCOUNTS_NAME_SIZE_MAX)
        return;
    text_add(&broker_of(core)->open_accounts, name);
    text_add(&broker_of(core)->open_accounts, slice_make("", 1));
}

const struct text *broker_authorizer_accounts_added(const struct core *core)
{
    return &broker_of(core)->open_accounts;
}

static void fact_stored(void *arg, enum err err)
{
    struct logger *logger = arg;
    if (err)
        log_warn(logger, "broker", "cannot store that ACLs apply to every account error=%s",
                 err_name(err));
}

void broker_authorizer_accounts_close(struct broker *broker)
{
    if (!atomic_load_explicit(&broker->has_open_accounts, memory_order_acquire))
        return;
    /* The catalogue keeps the order of writes, so no later change of an ACL is durable before. */
    store_fact_put(broker->store, SLICE_LITERAL(BROKER_AUTHORIZER_ACCOUNTS_FACT),
                   SLICE_LITERAL("\1"), fact_stored, broker->logger);
    atomic_store_explicit(&broker->has_open_accounts, false, memory_order_release);
}
