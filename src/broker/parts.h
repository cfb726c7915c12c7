// Reads unverified parts of the batches of one of the server's own topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/call.h"
#include "store/log/store_parts.h"

struct broker_parts {
    struct broker_call call;  /* after an error, no part has been read */
    struct store_parts store; /* the caller sets items and count */
};

/* Calls store_parts_read() on the partition's home core. It applies no mask and no isolation level,
 * so the caller must know that the parts are committed. */
void broker_parts_read(struct core *core, struct broker_partition *partition,
                       struct broker_parts *parts);
