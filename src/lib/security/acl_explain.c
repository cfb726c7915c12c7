// Finds the deciding ACLs: the matching DENY rules if any, otherwise the matching ALLOW rules.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/acl_explain.h"

void security_acl_explain(struct security_acl *acls, size_t count,
                          const struct security_acl_query *query, struct security_acl_explain *out)
{
    size_t denying = 0, matching = 0;
    for (size_t i = 0; i < count; i++)
        if (security_acl_matches(&acls[i], query))
            acls[matching++] = acls[i];
    for (size_t i = 0; i < matching; i++)
        if (acls[i].permission == SECURITY_ACL_DENY)
            acls[denying++] = acls[i];
    out->is_allowed = denying == 0 && matching > 0;
    out->count = denying ? denying : matching;
    out->message = out->is_allowed  ? "an ACL allows it"
                   : out->count > 0 ? "an ACL denies it"
                   : count > 0
                       ? "no ACL allows it: only super users have access"
                       : "there is no ACL for it: only super users have access, or all users "
                         "with allow.everyone.if.no.acl.found";
}
