// Kafka ACLs with the semantics of StandardAuthorizer, compiled for fast lookups.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

/* These four enums use Kafka's values from requests and metadata records. */
enum security_acl_resource {
    SECURITY_ACL_TOPIC = 2,
    SECURITY_ACL_GROUP = 3,
    SECURITY_ACL_CLUSTER = 4, /* its only name is SECURITY_ACL_CLUSTER_NAME */
    SECURITY_ACL_TRANSACTIONAL_ID = 5,
    SECURITY_ACL_DELEGATION_TOKEN = 6,
    SECURITY_ACL_USER = 7,
    SECURITY_ACL_RESOURCE_END
};

enum security_acl_pattern {
    SECURITY_ACL_LITERAL = 3, /* the name "*" matches every resource */
    SECURITY_ACL_PREFIXED = 4,
};

enum security_acl_operation {
    SECURITY_ACL_ALL = 2,
    SECURITY_ACL_READ = 3,
    SECURITY_ACL_WRITE = 4,
    SECURITY_ACL_CREATE = 5,
    SECURITY_ACL_DELETE = 6,
    SECURITY_ACL_ALTER = 7,
    SECURITY_ACL_DESCRIBE = 8,
    SECURITY_ACL_CLUSTER_ACTION = 9,
    SECURITY_ACL_DESCRIBE_CONFIGS = 10,
    SECURITY_ACL_ALTER_CONFIGS = 11,
    SECURITY_ACL_IDEMPOTENT_WRITE = 12,
    SECURITY_ACL_CREATE_TOKENS = 13,
    SECURITY_ACL_DESCRIBE_TOKENS = 14,
    SECURITY_ACL_TWO_PHASE_COMMIT = 15,
    SECURITY_ACL_OPERATION_END
};

enum security_acl_permission { SECURITY_ACL_DENY = 2, SECURITY_ACL_ALLOW = 3 };

#define SECURITY_ACL_CLUSTER_NAME "kafka-cluster"

enum security_acl_limit {
    SECURITY_ACL_COUNT_MAX = 1 << 20,
    SECURITY_ACL_NAME_SIZE_MAX = 1024, /* resource name */
    SECURITY_ACL_ADDRESS_SIZE = 16,    /* IPv6 or IPv4-mapped */
};

/* One ACL, as a client creates it. */
struct security_acl {
    enum security_acl_resource resource;
    enum security_acl_pattern pattern;
    struct slice name;
    struct slice principal; /* "User:alice" or "User:*"; other types never match */
    struct slice host;      /* an address, a network, or "*" */
    enum security_acl_operation operation;
    enum security_acl_permission permission;
};

/* Validates that an ACL can be enforced. Returns ERR_INVALID with a message in diag. */
enum err security_acl_check(const struct security_acl *acl, struct diag *diag);
/* Validates only the enum fields. Use it for ACLs that a controller has already accepted; a host
 * may then be of any kind in acl_host.h. security_acl_set_new() also requires names of at
 * most UINT16_MAX bytes and prefixes of at least one byte. */
enum err security_acl_check_kinds(const struct security_acl *acl, struct diag *diag);

/* Returns the operations that Kafka checks on this resource type: bit n is operation n, and ALL is
 * excluded. */
uint32_t security_acl_operations(enum security_acl_resource resource);
/* Return names such as "topic" and "describe-configs", or NULL for an unknown value. */
const char *security_acl_resource_name(enum security_acl_resource resource);
const char *security_acl_operation_name(enum security_acl_operation operation);
/* Strips the type from "User:alice". Returns a null slice for any other principal type. */
struct slice security_acl_user(struct slice principal);

/* Parses an IP address into the form that a query uses. Returns false if it is invalid. */
NODISCARD bool security_acl_address(struct slice text, uint8_t out[SECURITY_ACL_ADDRESS_SIZE]);

struct security_acl_query;
/* Given an ACL whose name or prefix matches, returns whether its user, host and operation also
 * match. A NULL address is in no network. If several ACLs match, DENY wins. */
bool security_acl_matches(const struct security_acl *acl, const struct security_acl_query *query);

struct security_acl_options {
    const struct security_acl *acls; /* each has passed security_acl_check */
    size_t count;
    const struct slice *super_users; /* e.g. "User:admin"; exempt even from DENY */
    size_t super_user_count;
    bool allows_without; /* allow.everyone.if.no.acl.found */
    uint64_t seed;       /* random */
    /* A set whose ACLs the new one includes without copying them, or NULL. It must outlive the new
     * set, and have the same super users. */
    const struct security_acl_set *base;
};

/* An authorization request. */
struct security_acl_query {
    enum security_acl_resource resource;
    enum security_acl_operation operation;
    struct slice name;
    struct slice user; /* without "User:" */
    const uint8_t *address;
};

/* An immutable set of ACLs that any core may query. */
struct security_acl_set;

/* Copies all strings. Returns NULL if out of memory or above SECURITY_ACL_COUNT_MAX rules. */
struct security_acl_set *security_acl_set_new(const struct security_acl_options *options);
/* NULL is allowed. */
void security_acl_set_free(struct security_acl_set *set);
bool security_acl_allows(const struct security_acl_set *set,
                         const struct security_acl_query *query);
/* Returns whether a DENY rule matches the query, even if the user is a super user. */
bool security_acl_denies(const struct security_acl_set *set,
                         const struct security_acl_query *query);
/* Returns whether the user may perform the operation on at least one resource of the type, as
 * InitProducerId requires for WRITE on topics. Scans all rules, so cache the result. */
bool security_acl_allows_any(const struct security_acl_set *set,
                             const struct security_acl_query *query);
