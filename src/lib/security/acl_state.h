// The layout of compiled ACLs; private to acl.c.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/security/acl_host.h"

#define NONE UINT32_MAX

/* A rule for an address or a network. next links the entries of the same pattern and user. */
struct host {
    uint32_t next;
    uint16_t allow;
    uint16_t deny;
    struct security_acl_host clients;
};

/* Operation masks: bit n is operation n. */
struct masks {
    uint16_t allow;
    uint16_t deny;
    uint32_t hosts; /* first host entry; NONE if all rules apply to every address */
};

#define NAME_SIZE_SHORT 36

struct pattern {
    struct masks all;    /* rules for User:* */
    struct masks first;  /* rules for first_user */
    uint32_t first_user; /* NONE if there are no per-user rules */
    uint16_t name_size;
    uint8_t resource;
    uint8_t kind;
    union {
        uint8_t name[NAME_SIZE_SHORT];   /* a short name, stored inline */
        uint8_t name_at[sizeof(void *)]; /* pointer to a longer name */
    };
    uint32_t grant_count; /* users with rules, other than first_user */
};
_Static_assert(sizeof(struct pattern) == 64, "one cache line");

/* The rules of a user other than the pattern's first_user. */
struct grant {
    uint32_t pattern;
    uint32_t user;
    struct masks masks;
};

/* A user who appears in a rule or is a super user. */
struct user {
    struct slice name; /* without "User:" */
    uint32_t links;    /* the first one, or NONE */
    bool is_super;
};

/* An entry in the list of the patterns that have rules for one user, or for User:*. */
struct link {
    uint32_t next;
    uint32_t pattern;
};

/* Open addressing: each cell holds index + 1 and some bits of the hash. */
struct table {
    uint64_t *cells;
    uint64_t mask;
};

#define START_SIZE 4

/* A filter on the first bytes of a name that rules out most prefixes without a table lookup. */
struct starts {
    /* lengths[position][byte] is the set of lengths of the prefixes that have this byte at this
     * position, or that end before the position. Bit n stands for length n; the last bit covers all
     * longer prefixes. */
    uint64_t lengths[START_SIZE][256];
};

/* Prefixes of one length. */
struct length {
    uint16_t size;
    uint64_t ends[4]; /* bit n is set if one of them ends with byte n */
};

struct security_acl_set {
    struct arena arena;
    const struct security_acl_set *base; /* has further rules; may be NULL */
    uint64_t seed;
    bool allows_without;
    struct table patterns_by_name;
    struct table grants_by_user;
    struct table users_by_name;
    uint64_t *prefix_bits; /* one bit per prefix hash; avoids the lookup for most lengths */
    uint64_t prefix_mask;
    struct pattern *patterns;
    struct grant *grants;
    struct host *hosts;
    struct user *users;
    struct link *links;
    uint32_t link_count;
    uint32_t links_of_all; /* the first one for User:*, or NONE */
    uint32_t user_count;
    uint32_t pattern_count;
    uint32_t grant_count;
    uint32_t host_count;
    uint32_t anything[SECURITY_ACL_RESOURCE_END]; /* the literal pattern "*", or NONE */
    /* The distinct prefix lengths of each resource type, in ascending order. */
    struct length *lengths[SECURITY_ACL_RESOURCE_END];
    struct starts *starts[SECURITY_ACL_RESOURCE_END]; /* only for types that have prefixes */
    uint32_t length_count[SECURITY_ACL_RESOURCE_END];
};
