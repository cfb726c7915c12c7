// Authorizes background work as the user who created it.
// SPDX-License-Identifier: Apache-2.0
#include "broker/run_as.h"

#include <arpa/inet.h>

#include "broker/account.h"
#include "broker/authorizer_accounts.h"
#include "broker/mask.h"

void broker_run_as_write(const struct broker_run_as *run_as, struct text *out)
{
    text_add(out, run_as->address);
    if (run_as->subject.data) {
        text_add_text(out, "|");
        text_add(out, run_as->subject);
    }
    text_add_text(out, " ");
    text_add(out, run_as->name);
}

void broker_run_as_format(const struct broker_caller *caller, struct slice subject,
                          struct text *out)
{
    char address[INET6_ADDRSTRLEN] = "::";
    (void)inet_ntop(AF_INET6, caller->address, address, sizeof(address));
    broker_run_as_write(
        &(struct broker_run_as){slice_text(address), subject, caller->principal->name}, out);
}

bool broker_run_as_parse(struct slice text, struct broker_run_as *out)
{
    const uint8_t *blank = text.data ? memchr(text.data, ' ', text.size) : NULL;
    if (!blank)
        return false;
    size_t size = (size_t)(blank - text.data);
    const uint8_t *bar = memchr(text.data, '|', size);
    size_t address_size = bar ? (size_t)(bar - text.data) : size;
    *out = (struct broker_run_as){
        .address = slice_make(text.data, address_size),
        .subject = bar ? slice_make(bar + 1, size - address_size - 1) : SLICE_NULL,
        .name = slice_make(blank + 1, text.size - size - 1),
    };
    return true;
}

/* Returns false if the run-as string is malformed. */
static bool caller_fill(struct slice run_as, struct slice account,
                        struct security_principal *principal, struct broker_caller *caller)
{
    struct broker_run_as parsed;
    if (!broker_run_as_parse(run_as, &parsed))
        return false;
    *principal = (struct security_principal){
        .login = SECURITY_LOGIN_PASSWORD, .account = account, .name = parsed.name};
    *caller = (struct broker_caller){.principal = principal};
    return security_acl_address(parsed.address, caller->address);
}

bool broker_run_as_is_restricted(const struct core *core, struct slice run_as, struct slice account)
{
    const struct security_principal user = {.login = SECURITY_LOGIN_PASSWORD, .account = account};
    return run_as.data && broker_authorizer_is_enabled(core) &&
           (slice_equal_text(account, SECURITY_ACCOUNT_GLOBAL) ||
            broker_authorizer_accounts_restricts(core, &user));
}

uint64_t broker_run_as_mask(const struct core *core, struct slice run_as, struct slice account,
                            struct slice topic)
{
    struct security_principal principal;
    struct broker_caller caller;
    if (broker_table_count(core, BROKER_TABLE_MASK) == 0 ||
        !caller_fill(run_as, account, &principal, &caller))
        return 0;
    return broker_mask_find(core, &caller, topic);
}

bool broker_run_as_may_receive(const struct core *core, struct slice run_as, struct slice account,
                               const struct uuid *topic_id)
{
    struct security_principal principal;
    struct broker_caller caller;
    return !broker_run_as_is_restricted(core, run_as, account) ||
           (caller_fill(run_as, account, &principal, &caller) &&
            broker_mask_may_receive(core, &caller, topic_id, 0) != ERR_ACCESS);
}

bool broker_run_as_authorize(const struct core *core, struct slice run_as, struct slice account,
                             enum security_acl_operation operation, struct slice topic)
{
    struct security_principal principal;
    struct broker_caller caller;
    if (!run_as.data || !broker_authorizer_is_enabled(core))
        return true;
    if (!caller_fill(run_as, account, &principal, &caller))
        return false;
    if (!topic.data)
        return broker_authorizer_allows(core, &caller, SECURITY_ACL_CLUSTER, operation,
                                        SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
    return broker_authorizer_allows(core, &caller, SECURITY_ACL_TOPIC, operation, topic);
}

bool broker_run_as_allows(const struct core *core, struct slice run_as, struct slice account,
                          enum security_acl_operation operation, struct slice topic)
{
    return !broker_run_as_is_restricted(core, run_as, account) ||
           broker_run_as_authorize(core, run_as, account, operation, topic);
}

bool broker_run_as_allows_group(const struct core *core, struct slice run_as, struct slice account,
                                enum security_acl_operation operation, struct slice group)
{
    uint8_t stored[BROKER_ACCOUNT_PREFIX_SIZE_MAX + SECURITY_ACL_NAME_SIZE_MAX];
    struct security_principal principal;
    struct broker_caller caller;
    if (!broker_run_as_is_restricted(core, run_as, account))
        return true;
    if (!caller_fill(run_as, account, &principal, &caller) ||
        group.size > SECURITY_ACL_NAME_SIZE_MAX)
        return false;
    struct slice prefix = broker_account_prefix(&principal, stored);
    if (prefix.data && prefix.data != stored)
        return false; /* the account's name is too long for ACLs */
    (void)slice_put(stored + prefix.size, group);
    return broker_authorizer_allows(core, &caller, SECURITY_ACL_GROUP, operation,
                                    slice_make(stored, prefix.size + group.size));
}

bool broker_run_as_may_read(const struct core *core, struct slice run_as, struct slice account,
                            struct slice topic)
{
    return broker_run_as_allows(core, run_as, account, SECURITY_ACL_READ, topic);
}

bool broker_run_as_may_write(const struct core *core, struct slice run_as, struct slice account,
                             struct slice topic)
{
    return broker_run_as_allows(core, run_as, account, SECURITY_ACL_WRITE, topic);
}
