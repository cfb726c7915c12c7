// A Kafka client of one partition, which finds the leader by Metadata requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/wire/kafka_metadata.h"
#include "sim/server/sim.h"

struct kafka_peer {
    struct sim *sim;
    const char *name;
    const struct log *log;
    /* Runs after each pause, once the leader is known. It calls kafka_peer_send() or
     * kafka_peer_done(). */
    void (*act)(struct kafka_peer *client);
    struct uuid topic_id;
    struct cluster_address leader; /* the port is 0 while it is unknown */
    int32_t leader_epoch;
    struct cluster_channel *channel;
    struct core_timer timer;
    struct cluster_address asked;
    struct kafka_metadata_request metadata;
    struct kafka_metadata_request_topic metadata_topic;
};

void kafka_peer_start(struct kafka_peer *client);
/* Sends a request to the leader. Its callback gets the client as arg. */
void kafka_peer_send(struct kafka_peer *client, struct cluster_request request);
/* Ends a round. The error code must be 0 or retriable; after an error the leader is looked up. */
void kafka_peer_done(struct kafka_peer *client, int16_t code);
bool kafka_peer_may_retry(int16_t code);

/* Starts an idempotent producer of the workload kafka, which need not be a part of the history. */
void kafka_producer_start(struct sim *sim, struct log *log);
