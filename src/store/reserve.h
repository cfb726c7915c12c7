// The parts of a full disk's reserve that replicas may use.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

/* The purpose of a batch. Each may use more of the reserve than the one before. */
enum store_reserve_claim {
    STORE_RESERVE_RECORDS,
    STORE_RESERVE_STATE, /* of groups, transactions and sessions */
    STORE_RESERVE_DELETION,
};

/* Whether the part that the claim may use has room for a batch of this size. With may_use_reserve,
 * store_log_append_at() takes a batch above 64 KiB too, but not from the part for deletions. */
bool store_reserve_has_room(const struct store_log *log, enum store_reserve_claim claim,
                            uint32_t size);
