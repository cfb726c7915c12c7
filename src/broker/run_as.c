// Authorizes background work as the user who created it.
// SPDX-License-Identifier: Apache-2.0
#include "broker/run_as.h"

#include <arpa/inet.h>

void broker_run_as_format(const struct broker_caller *caller, struct slice subject,
                          struct text *out)
{
    char address[INET6_ADDRSTRLEN] = "::";
    (void)inet_ntop(AF_INET6, caller->address, address, sizeof(address));
    text_add_text(out, address);
    if (subject.data) {
        text_add_text(out, "|");
        text_add(out, subject);
    }
    text_add_text(out, " ");
    text_add(out, caller->principal->name);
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

bool broker_run_as_authorize(const struct core *core, struct slice run_as, struct slice account,
                             enum security_acl_operation operation, struct slice topic)
{
    struct security_principal principal = {.login = SECURITY_LOGIN_PASSWORD, .account = account};
    struct broker_caller caller = {.principal = &principal};
    if (!run_as.data || !broker_authorizer_is_enabled(core))
        return true;
    struct broker_run_as parsed;
    if (!broker_run_as_parse(run_as, &parsed) ||
        !security_acl_address(parsed.address, caller.address))
        return false;
    principal.name = parsed.name;
    if (!topic.data)
        return broker_authorizer_allows(core, &caller, SECURITY_ACL_CLUSTER, operation,
                                        SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
    return broker_authorizer_allows(core, &caller, SECURITY_ACL_TOPIC, operation, topic);
}

bool broker_run_as_allows(const struct core *core, struct slice run_as, struct slice account,
                          enum security_acl_operation operation, struct slice topic)
{
    const struct security_principal user = {.login = SECURITY_LOGIN_PASSWORD, .account = account};
    if (!run_as.data || !broker_authorizer_is_enabled(core))
        return true;
    /* An account other than $G is restricted only once it has ACLs. */
    if (!slice_equal_text(account, SECURITY_ACCOUNT_GLOBAL) &&
        !broker_authorizer_has_acls(core, &user))
        return true;
    return broker_run_as_authorize(core, run_as, account, operation, topic);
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
