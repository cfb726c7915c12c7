// Finds the deciding ACLs: the matching DENY rules if any, otherwise the matching ALLOW rules.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/acl_explain.h"

#include "lib/base/slice_prefix.h"

static bool is_for_subject(const struct security_acl_query *query)
{
    return query->resource == SECURITY_ACL_TOPIC &&
           slice_has_prefix_text(query->name, SECURITY_ACL_SUBJECTS);
}

bool security_acl_explain_covers(const struct security_acl *acl,
                                 const struct security_acl_query *query)
{
    if (acl->resource != query->resource ||
        (is_for_subject(query) && !slice_has_prefix_text(acl->name, SECURITY_ACL_SUBJECTS)))
        return false;
    return acl->pattern == SECURITY_ACL_PREFIXED
               ? slice_has_prefix(query->name, acl->name)
               : slice_equal(acl->name, query->name) || slice_equal_text(acl->name, "*");
}

static bool is_for_schema(const struct security_acl_query *query)
{
    return query->resource == SECURITY_ACL_TOPIC &&
           slice_has_prefix_text(query->name, SECURITY_ACL_SCHEMAS ":");
}

bool security_acl_explain_needs_others(const struct security_acl_query *query)
{
    return is_for_schema(query) ||
           (query->resource == SECURITY_ACL_TOPIC && query->operation == SECURITY_ACL_WRITE &&
            slice_equal_text(query->name, SECURITY_ACL_SCHEMAS));
}

static void swap(struct security_acl *a, struct security_acl *b)
{
    const struct security_acl kept = *a;
    *a = *b;
    *b = kept;
}

static void resource_explain(struct security_acl *acls, size_t count,
                             const struct security_acl_query *query,
                             struct security_acl_explain *out)
{
    size_t denying = 0, matching = 0;
    bool is_covered = false;
    for (size_t i = 0; i < count; i++) {
        if (!security_acl_explain_covers(&acls[i], query))
            continue;
        is_covered = true;
        if (security_acl_matches(&acls[i], query))
            swap(&acls[matching++], &acls[i]);
    }
    for (size_t i = 0; i < matching; i++)
        if (acls[i].permission == SECURITY_ACL_DENY)
            swap(&acls[denying++], &acls[i]);
    out->is_allowed = denying == 0 && matching > 0;
    out->count = denying ? denying : matching;
    out->message = out->is_allowed  ? "an ACL allows it"
                   : out->count > 0 ? "an ACL denies it"
                   : is_for_subject(query)
                       ? "no ACL allows it: only users with ALTER on the cluster have access"
                   : is_covered ? "no ACL allows it: only super users have access"
                   : is_for_schema(query)
                       ? "there is no ACL for it: only super users have access, or with "
                         "allow.everyone.if.no.acl.found the users with this right on _schemas"
                       : "there is no ACL for it: only super users have access, or all users "
                         "with allow.everyone.if.no.acl.found";
}

/* Replaces the explanation of an allowed change of a subject if the registry's topic forbids it. */
static void registry_explain(struct security_acl *acls, size_t count,
                             const struct security_acl_query *query,
                             struct security_acl_explain *out)
{
    struct security_acl_query topic = *query;
    size_t denying = 0;
    topic.name = SLICE_LITERAL(SECURITY_ACL_SCHEMAS);
    topic.operation = SECURITY_ACL_WRITE;
    for (size_t i = 0; i < count; i++)
        if (acls[i].permission == SECURITY_ACL_DENY &&
            security_acl_explain_covers(&acls[i], &topic) && security_acl_matches(&acls[i], &topic))
            swap(&acls[denying++], &acls[i]);
    if (denying > 0)
        *out = (struct security_acl_explain){
            .message = "an ACL denies WRITE on _schemas, and so every change of a schema",
            .count = denying};
}

static void rules_explain(struct security_acl *acls, size_t count,
                          const struct security_acl_query *query, struct security_acl_explain *out)
{
    struct security_acl_query of_cluster = *query;
    struct security_acl_explain cluster;
    resource_explain(acls, count, query, out);
    if (!out->is_allowed || !security_acl_explain_needs_others(query))
        return;
    if (is_for_schema(query)) {
        registry_explain(acls, count, query, out);
        return;
    }
    of_cluster.resource = SECURITY_ACL_CLUSTER;
    of_cluster.operation = SECURITY_ACL_ALTER;
    of_cluster.name = SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME);
    resource_explain(acls + out->count, count - out->count, &of_cluster, &cluster);
    out->count += cluster.count;
    out->is_allowed = cluster.is_allowed;
    if (!cluster.is_allowed)
        out->message = "an ACL allows WRITE, but producing to Leat's schema registry also needs "
                       "ALTER on the cluster";
}

static bool has_rules(const struct security_acl *acls, size_t count,
                      const struct security_acl_query *query)
{
    for (size_t i = 0; i < count; i++)
        if (security_acl_explain_covers(&acls[i], query))
            return true;
    return false;
}

void security_acl_explain(struct security_acl *acls, size_t count,
                          const struct security_acl_query *query,
                          struct security_acl_explain_exemptions exemptions,
                          struct security_acl_explain *out)
{
    bool is_plain = !is_for_subject(query) && !security_acl_explain_needs_others(query);
    if (exemptions.is_super)
        *out = (struct security_acl_explain){
            .is_allowed = true, .message = "the user is a super user, to whom ACLs do not apply"};
    else if (exemptions.allows_without && is_plain && !has_rules(acls, count, query))
        *out = (struct security_acl_explain){
            .is_allowed = true,
            .message = "there is no ACL for it, and allow.everyone.if.no.acl.found is true"};
    else if (exemptions.is_open && !exemptions.allows_without)
        *out = (struct security_acl_explain){
            .message = "the account has no ACLs: only super users have access, but its NATS "
                       "clients have every right on its streams until it gets one"};
    else
        rules_explain(acls, count, query, out);
}
