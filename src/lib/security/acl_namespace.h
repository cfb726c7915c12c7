// Decisions on names that stand for something other than a topic, such as "_subjects:orders.>".
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/acl.h"

/* Whether the rules whose names begin with the first prefix_size bytes of the query's name allow
 * it. Rules for wider patterns, super users and allows_without have no effect. prefix_size > 1. */
bool security_acl_namespace_allows(const struct security_acl_set *set,
                                   const struct security_acl_query *query, size_t prefix_size);
