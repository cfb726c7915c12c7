// A connection to one Kafka node, with one request in flight at a time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/quorum.h"
#include "lib/wire/kafka_codec.h"
#include "lib/wire/kafka_error.h"

struct cluster_channel; /* belongs to one core */

struct cluster_request {
    const struct kafka_codec *request;
    const void *message; /* unchanged until done is called */
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    unsigned timeout_ms; /* includes the time to connect */
    bool is_perishable;  /* the kernel must not retransmit it after the connection is closed */
    /* Called once, never inside cluster_channel_send(). response is valid during the call; if it is
     * NULL, why is the error message. The callback may send another request or free the channel. */
    void (*done)(void *arg, const void *response, const char *why);
    void *arg;
};

/* Counters since the channel was created, including SASL and ApiVersions requests. */
struct cluster_traffic {
    uint64_t requests;
    uint64_t responses;
    uint64_t bytes_out;
    uint64_t bytes_in;
};

/* client_id and the objects in secure must outlive the channel. Returns NULL if out of memory. */
struct cluster_channel *cluster_channel_new(struct core *core, const char *client_id,
                                            struct cluster_security secure);
/* A pending request's done callback is not called. Accepts NULL. */
void cluster_channel_free(struct cluster_channel *channel);
/* Sends a request to address, closing any connection to another node. The channel must be idle. */
void cluster_channel_send(struct cluster_channel *channel, const struct cluster_address *address,
                          const struct cluster_request *outgoing);
/* During a request's done callback, returns the place of bytes of the response in its buffer, so
 * that the caller can take a reference instead of a copy. */
struct buf_range cluster_channel_range(const struct cluster_channel *channel, struct slice part);
/* Fails the pending request immediately. */
void cluster_channel_abort(struct cluster_channel *channel, const char *why);
/* Returns the broker epoch of the node that was last contacted. */
int64_t cluster_channel_epoch(const struct cluster_channel *channel);
/* Returns whether the last request was sent, and the peer then closed the connection. */
bool cluster_channel_was_dropped(const struct cluster_channel *channel);
bool cluster_channel_is_busy(const struct cluster_channel *channel);
struct cluster_traffic cluster_channel_traffic(const struct cluster_channel *channel);
