// Measures the ACLs that the filters of a request match.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/request.h"
#include "lib/wire/kafka_delete_acls.h"

/* Returns the size of the names in the matching ACLs, plus overhead for each. An ACL counts once
 * for every filter that matches it. The count stops soon after it has exceeded size_max. */
size_t kafka_acls_matches_size(const struct kafka_request *request,
                               const struct kafka_delete_acls_request *asked, size_t overhead,
                               size_t size_max);
