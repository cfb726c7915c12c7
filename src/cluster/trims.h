// Deletes the oldest records of a partition that another broker leads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/client.h"
#include "lib/wire/kafka_delete_records.h"

struct cluster;

/* One attempt, which neither waits for the replicas nor reports its outcome. The struct and the
 * name must stay valid until done. */
struct cluster_trim {
    void (*done)(struct cluster_trim *trim); /* called once, possibly synchronously */
    struct uuid topic_id;
    struct slice name;
    int32_t partition;
    int64_t offset; /* the new log start offset */
    /* private */
    struct cluster_client_request pending;
    struct kafka_delete_records_request request;
    struct kafka_delete_records_request_topic request_topic;
    struct kafka_delete_records_request_partition request_partition;
};
/* Core 0 only. */
void cluster_trims_send(struct cluster *cluster, struct cluster_trim *trim);
