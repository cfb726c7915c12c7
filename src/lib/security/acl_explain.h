// Explains an authorization decision: which ACLs decide it, with a message for the user.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/acl.h"

/* The topic of the schema registry. Producing to it also needs ALTER on the cluster. */
#define SECURITY_ACL_SCHEMAS "_schemas"
#define SECURITY_ACL_SCHEMAS_REFUSAL                                                               \
    "Producing to _schemas needs ALTER on the cluster besides WRITE, because a record can "        \
    "replace or delete any schema."
/* Precedes a NATS subject in the name of the topic resource on which binding it needs CREATE. */
#define SECURITY_ACL_SUBJECTS "_subjects:"

struct security_acl_explain {
    bool is_allowed;
    const char *message;
    size_t count; /* the deciding ACLs are acls[0] to acls[count - 1] */
};

/* The exemptions from ACLs that apply to the user. Apache Kafka reports none. */
struct security_acl_explain_exemptions {
    bool is_super;
    bool allows_without; /* allow.everyone.if.no.acl.found */
    bool is_open;        /* ACLs do not apply to the NATS clients of the account yet */
};

/* Whether the ACL is about the query's resource. Rules for all topics do not cover subjects. */
bool security_acl_explain_covers(const struct security_acl *acl,
                                 const struct security_acl_query *query);
/* Whether the ACLs on other resources take part in the decision. */
bool security_acl_explain_needs_others(const struct security_acl_query *query);
/* acls holds at least the ACLs that take part in the decision, for any principal. The array is
 * reordered. */
void security_acl_explain(struct security_acl *acls, size_t count,
                          const struct security_acl_query *query,
                          struct security_acl_explain_exemptions exemptions,
                          struct security_acl_explain *out);
