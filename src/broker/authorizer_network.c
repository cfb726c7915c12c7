// Converts an ACL for a network to and from its stored form.
// SPDX-License-Identifier: Apache-2.0
//
// The stored form has the host "*" and a principal such as "Network:10.0.0.0/8 User:alice". It is
// also the key by which any node of a cluster deletes the ACL, so it cannot change.
#include "broker/authorizer_network.h"

#include "broker/authorizer_state.h"
#include "lib/security/acl_host.h"

#define MARK "Network:"

void broker_authorizer_network_wrap(struct security_acl *acl, struct text *memory)
{
    if (security_acl_host_parse(acl->host).kind != SECURITY_ACL_HOST_NETWORK)
        return;
    text_add_text(memory, MARK);
    text_add(memory, acl->host);
    text_add_text(memory, " ");
    text_add(memory, acl->principal);
    acl->principal = text_slice(memory);
    acl->host = SLICE_LITERAL("*");
}

void broker_authorizer_network_unwrap(struct security_acl *acl)
{
    size_t start = strlen(MARK);
    if (acl->principal.size <= start || memcmp(acl->principal.data, MARK, start) != 0 ||
        !slice_equal_text(acl->host, "*"))
        return;
    struct slice rest = slice_make(acl->principal.data + start, acl->principal.size - start);
    const uint8_t *blank = memchr(rest.data, ' ', rest.size);
    struct slice host = slice_make(rest.data, blank ? (size_t)(blank - rest.data) : 0);
    if (security_acl_host_parse(host).kind != SECURITY_ACL_HOST_NETWORK)
        return;
    acl->host = host;
    acl->principal = slice_make(blank + 1, rest.size - host.size - 1);
}

bool broker_authorizer_network_denies(const struct core *core, const struct broker_caller *caller,
                                      enum security_acl_resource resource,
                                      enum security_acl_operation operation, struct slice name)
{
    const struct security_acl_query query = {.resource = resource,
                                             .operation = operation,
                                             .name = name,
                                             .user = caller->principal->name,
                                             .address = caller->address};
    return security_acl_denies_network(broker_authorizer_set(core, SLICE_NULL), &query);
}
