// The filters of DescribeAcls and DeleteAcls, sorted so that an ACL is compared with few of them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/acl.h"

/* Values that are valid only in filters. */
enum kafka_acls_filter_code { KAFKA_ACLS_FILTER_ANY = 1, KAFKA_ACLS_FILTER_MATCH = 2 };

struct kafka_acls_filter {
    int8_t resource;
    int8_t pattern;
    int8_t operation;
    int8_t permission;
    struct slice name; /* for name, principal and host, null matches any */
    struct slice principal;
    struct slice host;
    size_t index; /* in the request */
    size_t end;   /* private: the position after the last filter of the same shape */
};

bool kafka_acls_filter_matches(const struct kafka_acls_filter *filter,
                               const struct security_acl *acl);
void kafka_acls_filter_sort(struct kafka_acls_filter *filters, size_t count);
/* Returns the next of the sorted filters whose strings fit the ACL, or NULL. These include all
 * that match it. Start with *position 0. */
const struct kafka_acls_filter *kafka_acls_filter_next(const struct kafka_acls_filter *filters,
                                                       size_t count, const struct security_acl *acl,
                                                       size_t *position);
