// The size of the tables that remember requests until a service answers them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"

/* A full table forgets its oldest request, which is the next one that a slow service answers. All
 * its replies would then be lost, so a table grows while half of the budget is free. The upper
 * limit keeps the time for resizing or freeing a table short. */
enum nats_pending_limit {
    NATS_PENDING_ASSURED = 65536,
    NATS_PENDING_MAX = 700000,
    NATS_PENDING_DROPS_MAX = 64, /* old requests that one new request removes */
};

/* Whether a table with count requests may take another one. */
static inline bool nats_pending_has_room(const struct budget *budget, size_t count)
{
    return count < NATS_PENDING_ASSURED ||
           (count < NATS_PENDING_MAX && budget_total(budget) < budget->size_max / 2);
}
