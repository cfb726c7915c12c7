// Authorizes background work as the user who created it.
// SPDX-License-Identifier: Apache-2.0
#include "broker/mandate.h"

#include <arpa/inet.h>

void broker_mandate_write(const struct broker_caller *caller, struct slice subject,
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

bool broker_mandate_read(struct slice text, struct broker_mandate *out)
{
    const uint8_t *blank = text.data ? memchr(text.data, ' ', text.size) : NULL;
    if (!blank)
        return false;
    size_t size = (size_t)(blank - text.data);
    const uint8_t *bar = memchr(text.data, '|', size);
    size_t address_size = bar ? (size_t)(bar - text.data) : size;
    *out = (struct broker_mandate){
        .address = slice_make(text.data, address_size),
        .subject = bar ? slice_make(bar + 1, size - address_size - 1) : SLICE_NULL,
        .name = slice_make(blank + 1, text.size - size - 1),
    };
    return true;
}

bool broker_mandate_authorize(const struct core *core, struct slice mandate, struct slice account,
                              enum security_acl_operation operation, struct slice topic)
{
    struct security_principal principal = {.login = SECURITY_LOGIN_PASSWORD, .account = account};
    struct broker_caller caller = {.principal = &principal};
    if (!mandate.data || !broker_guard_is_on(core))
        return true;
    struct broker_mandate said;
    if (!broker_mandate_read(mandate, &said) || !security_acl_address(said.address, caller.address))
        return false;
    principal.name = said.name;
    if (!topic.data)
        return broker_guard_allows(core, &caller, SECURITY_ACL_CLUSTER, operation,
                                   SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
    return broker_guard_allows(core, &caller, SECURITY_ACL_TOPIC, operation, topic);
}

bool broker_mandate_allows(const struct core *core, struct slice mandate, struct slice account,
                           enum security_acl_operation operation, struct slice topic)
{
    const struct security_principal user = {.login = SECURITY_LOGIN_PASSWORD, .account = account};
    if (!mandate.data || !broker_guard_is_on(core))
        return true;
    /* An account other than $G is restricted only once it has ACLs. */
    if (!slice_equal_text(account, SECURITY_ACCOUNT_GLOBAL) && !broker_guard_has_acls(core, &user))
        return true;
    return broker_mandate_authorize(core, mandate, account, operation, topic);
}

bool broker_mandate_reads(const struct core *core, struct slice mandate, struct slice account,
                          struct slice topic)
{
    return broker_mandate_allows(core, mandate, account, SECURITY_ACL_READ, topic);
}

bool broker_mandate_writes(const struct core *core, struct slice mandate, struct slice account,
                           struct slice topic)
{
    return broker_mandate_allows(core, mandate, account, SECURITY_ACL_WRITE, topic);
}
