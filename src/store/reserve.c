// Compares a replica's batch with the part of the disk's reserve that it may use.
// SPDX-License-Identifier: Apache-2.0
#include "store/reserve.h"

#include "store/log/log.h"

bool store_reserve_has_room(const struct store_log *log, enum store_reserve_claim claim,
                            uint32_t size)
{
    unsigned kept =
        claim == STORE_RESERVE_STATE ? LOG_SPACE_KEPT_FROM_STATE : LOG_SPACE_KEPT_FROM_RECORDS;
    return claim == STORE_RESERVE_DELETION || log_space_leaves(log->store, size, kept);
}
