// Appends to a schema topic that all nodes of a cluster write; private to this room.
// SPDX-License-Identifier: Apache-2.0
//
// A change is valid only if no other change precedes it that its node has not read. The batch for
// the log end offset n therefore has the producer id SCHEMAS_SHARED_PRODUCER + n and the sequence
// number 0. The leader, Java or Leat, writes the first such batch, and takes any other for a
// duplicate or for a gap in the sequence. The writer then reads the log to see whose batch it has.
#pragma once

#include "broker/broker.h"
#include "cluster/appends.h"
#include "cluster/groups.h"

/* Controllers allocate producer ids from 0 upwards. */
#define SCHEMAS_SHARED_PRODUCER (INT64_C(1) << 62)

struct schemas_shared {
    /* Called once, never synchronously. ERR_OK means that the log must be read to see the outcome.
     * After any other result this attempt has written nothing, and why has the reason. */
    void (*done)(struct schemas_shared *shared, enum err err, const char *why);
    struct broker_append local;
    struct cluster_append remote;
};

/* Sends a sealed batch to the partition's leader. The batch must stay valid until done. */
void schemas_shared_append(struct core *core, const struct broker_topic *topic,
                           struct buf_range batch, struct schemas_shared *shared);
/* Returns a checksum of the keys and values of uncompressed records. */
uint32_t schemas_shared_digest(struct slice records);
/* Whether the result of broker_cluster_groups_list() has this group, with members. */
bool schemas_shared_has_members(const struct cluster_groups *groups, struct slice id);
