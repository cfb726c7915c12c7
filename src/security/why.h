// Explains an authorization decision: which ACLs decide it, with a message for the user.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "security/acl.h"

struct security_why {
    bool is_allowed;
    const char *words;
    size_t count; /* the deciding ACLs are acls[0] to acls[count - 1] */
};

/* acls holds every ACL that applies to the query's resource, for any principal. The array is
 * overwritten. */
void security_why(struct security_acl *acls, size_t count, const struct security_acl_query *query,
                  struct security_why *out);
