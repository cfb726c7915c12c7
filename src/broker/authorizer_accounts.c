// Keeps the state of the upgrade that closes the accounts without ACLs.
// SPDX-License-Identifier: Apache-2.0
#include "broker/authorizer_accounts.h"

#include "broker/state.h"
#include "broker/tenant.h"
#include "lib/base/slice_prefix.h"
#include "lib/security/acl_explain.h"

bool broker_authorizer_accounts_is_upgrading(const struct core *core)
{
    return atomic_load_explicit(&broker_of(core)->has_open_accounts, memory_order_acquire);
}

bool broker_authorizer_accounts_restricts(const struct core *core,
                                          const struct security_principal *principal)
{
    return broker_authorizer_is_enabled(core) && broker_tenant_is(principal) &&
           (!broker_authorizer_accounts_is_upgrading(core) ||
            broker_authorizer_has_acls(core, principal));
}

void broker_authorizer_accounts_add(struct core *core, struct slice name)
{
    /* An account with a longer name cannot have ACLs. */
    if (!broker_authorizer_accounts_is_upgrading(core) || name.size > BROKER_ACCOUNT_SIZE_MAX)
        return;
    text_add(&broker_of(core)->open_accounts, name);
    text_add(&broker_of(core)->open_accounts, slice_make("", 1));
}

const struct text *broker_authorizer_accounts_added(const struct core *core)
{
    return &broker_of(core)->open_accounts;
}

static struct security_acl rule(enum security_acl_permission permission,
                                enum security_acl_pattern pattern, struct slice name)
{
    return (struct security_acl){.resource = SECURITY_ACL_TOPIC,
                                 .pattern = pattern,
                                 .name = name,
                                 .principal = SLICE_LITERAL("User:*"),
                                 .host = SLICE_LITERAL("*"),
                                 .operation = SECURITY_ACL_ALL,
                                 .permission = permission};
}

/* Iterates over the account's topics that are not streams. Start with NULL. */
static const struct broker_topic *plain_after(struct core *core, struct slice prefix,
                                              const struct broker_topic *topic)
{
    do {
        topic = broker_topic_after(core, BROKER_SCOPE_BOTH, topic ? topic->name : prefix);
    } while (topic && slice_has_prefix(topic->name, prefix) && topic->stream_config);
    return topic && slice_has_prefix(topic->name, prefix) ? topic : NULL;
}

/* The users had streams and subjects. The deny rules keep what NATS could not reach closed. */
bool broker_authorizer_accounts_rules(struct core *core, const struct broker_account *account,
                                      struct arena *arena, struct broker_authorizer_alter *out)
{
    const struct security_acl fixed[] = {
        rule(SECURITY_ACL_ALLOW, SECURITY_ACL_LITERAL, SLICE_LITERAL("*")),
        rule(SECURITY_ACL_ALLOW, SECURITY_ACL_PREFIXED, SLICE_LITERAL(SECURITY_ACL_SUBJECTS)),
        rule(SECURITY_ACL_DENY, SECURITY_ACL_PREFIXED, SLICE_LITERAL(SECURITY_ACL_SCHEMAS)),
        rule(SECURITY_ACL_DENY, SECURITY_ACL_LITERAL, SLICE_LITERAL("_dashboards")),
    };
    const struct broker_topic *topic = NULL;
    size_t count = COUNT_OF(fixed);
    while ((topic = plain_after(core, account->topics, topic)))
        count++;
    struct security_acl *acls = arena_alloc_array(arena, count, sizeof(*acls));
    if (!acls)
        return false;
    memcpy(acls, fixed, sizeof(fixed));
    for (size_t i = COUNT_OF(fixed); (topic = plain_after(core, account->topics, topic)); i++) {
        uint8_t *memory = arena_alloc(arena, topic->name.size);
        if (!memory)
            return false;
        acls[i] = rule(SECURITY_ACL_DENY, SECURITY_ACL_LITERAL,
                       broker_account_topic_plain(topic->name, memory));
    }
    out->account = account->ids;
    out->add = acls;
    out->add_count = count;
    return true;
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
    /* The catalogue keeps the order of writes, so no later change of an ACL is durable before. */
    store_fact_put(broker->store, SLICE_LITERAL(BROKER_AUTHORIZER_ACCOUNTS_FACT),
                   SLICE_LITERAL("\1"), fact_stored, broker->logger);
    atomic_store_explicit(&broker->has_open_accounts, false, memory_order_release);
}
