// Kafka's ACLs, as its StandardAuthorizer decides by them, compiled for fast answers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/err.h"
#include "base/slice.h"

/* The values of these four are Kafka's, in requests and metadata records. */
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
    SECURITY_ACL_LITERAL = 3, /* the name "*" stands for all */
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
    SECURITY_ACL_NAME_SIZE_MAX = 1024, /* of a resource */
    SECURITY_ACL_ADDRESS_SIZE = 16,    /* IPv6, or IPv4 mapped into it */
};

/* One rule, as a client makes it. */
struct security_acl {
    enum security_acl_resource resource;
    enum security_acl_pattern pattern;
    struct slice name;
    struct slice principal; /* "User:alice", "User:*"; other types than User never fit */
    struct slice host;      /* an address, or "*" */
    enum security_acl_operation operation;
    enum security_acl_permission permission;
};

/* Whether it can be enforced. ERR_INVALID with words. */
NODISCARD enum err security_acl_check(const struct security_acl *acl, struct diag *diag);
/* Only the part of that check which a set needs, for ACLs that a controller has accepted: a host
 * that is not an address matches no client. A set also needs names of at most UINT16_MAX bytes,
 * and prefixes of at least one byte. */
NODISCARD enum err security_acl_check_kinds(const struct security_acl *acl, struct diag *diag);

/* Which operations Kafka asks for with resources of the kind: bit n is operation n, without ALL. */
uint32_t security_acl_operations(enum security_acl_resource resource);
/* "topic", "describe-configs"; NULL: there is no such number. */
const char *security_acl_resource_name(enum security_acl_resource resource);
const char *security_acl_operation_name(enum security_acl_operation operation);
/* "User:alice" without its type; null: another type. */
struct slice security_acl_user(struct slice principal);

/* An address as text becomes the bytes that a query has. False: it is none. */
NODISCARD bool security_acl_address(struct slice text, uint8_t out[SECURITY_ACL_ADDRESS_SIZE]);

struct security_acl_query;
/* For a rule whose name or prefix fits: whether it also fits the user, the address (NULL: one that
 * no rule names) and the operation. Of several that do, one that denies decides. */
bool security_acl_fits(const struct security_acl *acl, const struct security_acl_query *query);

struct security_acl_options {
    const struct security_acl *acls; /* each has passed security_acl_check */
    size_t count;
    const struct slice *super_users; /* "User:admin": may do everything, whatever is denied */
    size_t super_user_count;
    bool allows_without; /* allow.everyone.if.no.acl.found */
    uint64_t seed;       /* random */
};

/* What is asked. */
struct security_acl_query {
    enum security_acl_resource resource;
    enum security_acl_operation operation;
    struct slice name;
    struct slice user; /* without "User:" */
    const uint8_t *address;
};

/* Rules that never change: any core may ask. */
struct security_acl_set;

/* Copies all texts. NULL: out of memory, or more than SECURITY_ACL_COUNT_MAX rules. */
struct security_acl_set *security_acl_set_new(const struct security_acl_options *options);
/* NULL is allowed. */
void security_acl_set_free(struct security_acl_set *set);
bool security_acl_allows(const struct security_acl_set *set,
                         const struct security_acl_query *query);
/* Whether there is some resource of the kind, whatever its name, on which the user may do it: what
 * InitProducerId asks of WRITE on topics. Looks at all rules: for answers that are kept. */
bool security_acl_allows_any(const struct security_acl_set *set,
                             const struct security_acl_query *query);
