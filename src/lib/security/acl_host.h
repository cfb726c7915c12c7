// The host of an ACL: all clients, one address, or a network in CIDR notation (KIP-1276).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/acl.h"

enum security_acl_host_kind {
    SECURITY_ACL_HOST_ANY, /* "*" */
    SECURITY_ACL_HOST_ADDRESS,
    SECURITY_ACL_HOST_NETWORK,
    SECURITY_ACL_HOST_MALFORMED, /* an invalid network; a DENY matches every client */
    SECURITY_ACL_HOST_NAME,      /* anything else, which matches no client */
};

struct security_acl_host {
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
    uint8_t kind;
    uint8_t bit_count; /* of a network: the leading bits of address that must be equal */
};

/* As in Kafka, the address of a network may have bits after the prefix, and must not be an
 * IPv4-mapped IPv6 address. */
struct security_acl_host security_acl_host_parse(struct slice text);
/* Returns a client's address as text, which is in memory. */
#define SECURITY_ACL_HOST_TEXT_SIZE 46
const char *security_acl_host_text(const uint8_t address[SECURITY_ACL_ADDRESS_SIZE],
                                   char memory[SECURITY_ACL_HOST_TEXT_SIZE]);
/* Returns whether an ACL with this host and permission applies to a client. An IPv4 client is only
 * in IPv4 networks, also on an IPv6 socket. A client whose address is unknown, which NULL or the
 * address "::" stands for, is in no network. */
bool security_acl_host_matches(const struct security_acl_host *host,
                               enum security_acl_permission permission, const uint8_t *address);
/* Like security_acl_denies(), for only those rules whose host contains '/'. */
bool security_acl_denies_network(const struct security_acl_set *set,
                                 const struct security_acl_query *query);
