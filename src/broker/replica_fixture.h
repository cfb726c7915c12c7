// The fake store's functions for replicas: nothing is purged, and the disk always has room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/replica.h"
#include "store/reserve.h"

struct store_replica_purges store_replica_purges(const struct store_log *log)
{
    return (struct store_replica_purges){0};
}

void store_replica_purges_delay(struct store_log *log, uint64_t until_ns)
{
}

bool store_replica_is_empty(struct store_log *log)
{
    return store_log_start(log) == store_log_end(log);
}

bool store_reserve_has_room(const struct store_log *log, enum store_reserve_claim claim,
                            uint32_t size)
{
    return true;
}
