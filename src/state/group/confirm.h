// Confirms that this node still coordinates a group, before the group's offsets are read.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

struct group_confirm {
    struct broker_call call;
    struct slice group_id;
    struct broker_append append; /* private */
};

/* On success, this node has every offset that any coordinator had confirmed before the call. A node
 * without its lease waits for the in-sync replicas, as for an offset commit, and has the same
 * errors. Any core. */
void group_confirm(struct core *core, struct group_confirm *call);
