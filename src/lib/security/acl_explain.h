// Explains an authorization decision: which ACLs decide it, with a message for the user.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/acl.h"

struct security_acl_explain {
    bool is_allowed;
    const char *message;
    size_t count; /* the deciding ACLs are acls[0] to acls[count - 1] */
};

/* acls holds every ACL that applies to the query's resource, for any principal. The array is
 * overwritten. */
void security_acl_explain(struct security_acl *acls, size_t count,
                          const struct security_acl_query *query, struct security_acl_explain *out);
