// Recognizes the transactional ids of continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/account.h"
#include "broker/query_names.h"

/* Takes the place of an account on a standalone server. No account has this stored name, because
 * '_' would be followed by two hexadecimal digits. */
#define BROKER_QUERY_IDS_ACCOUNT "_query."

/* Whether the server reserves this stored id for itself, standalone or in a cluster. */
static inline bool broker_query_ids_has(struct slice id)
{
    const struct slice account = SLICE_LITERAL(BROKER_QUERY_IDS_ACCOUNT);
    return broker_query_names_has(id) ||
           (id.size > account.size && id.data[0] == BROKER_ACCOUNT_MARK &&
            memcmp(id.data + 1, account.data, account.size) == 0);
}
