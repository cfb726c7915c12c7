// Producer ids, which the controllers allocate in blocks so that they are unique in the cluster.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "lib/wire/kafka_allocate_producer_ids.h"

struct cluster_producer_ids {
    int64_t next;
    int64_t end;         /* end of the block; ids left at shutdown are never used */
    struct list waiting; /* pending InitProducerId calls */
    struct list own;     /* pending local requests, by cluster_producer_id.node */
    bool is_pending;
    struct cluster_client_request pending;
    struct kafka_allocate_producer_ids_request request;
};

void cluster_producer_ids_init(struct cluster_producer_ids *ids);
/* A request from this node's own transaction coordinator. */
struct cluster_producer_id {
    void (*done)(struct cluster_producer_id *local); /* called once, possibly synchronously */
    int64_t id;                                      /* out; -1 if no controller responded */
    struct list node;
};
void cluster_producer_ids_allocate(struct cluster *cluster, struct cluster_producer_id *local);
/* Serves an InitProducerId call without a transactional id, immediately or later. */
void cluster_producer_ids_get(struct cluster_call *call);
