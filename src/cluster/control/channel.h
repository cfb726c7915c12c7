// A connection to one Kafka node, with one request in flight at a time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/quorum.h"
#include "lib/wire/kafka_codec.h"

struct cluster_channel; /* belongs to one core */

/* Kafka error codes used between nodes. */
enum cluster_code {
    CLUSTER_CODE_NONE = 0,
    CLUSTER_CODE_OFFSET_OUT_OF_RANGE = 1,
    CLUSTER_CODE_CORRUPT_MESSAGE = 2,
    CLUSTER_CODE_UNKNOWN_TOPIC = 3,
    CLUSTER_CODE_LEADER_NOT_AVAILABLE = 5,
    CLUSTER_CODE_NOT_LEADER = 6,
    CLUSTER_CODE_COORDINATOR_NOT_AVAILABLE = 15,
    CLUSTER_CODE_ILLEGAL_GENERATION = 22,
    CLUSTER_CODE_UNKNOWN_MEMBER = 25,
    CLUSTER_CODE_TOPIC_AUTHORIZATION_FAILED = 29,
    CLUSTER_CODE_GROUP_AUTHORIZATION_FAILED = 30,
    CLUSTER_CODE_AUTHORIZATION_FAILED = 31,
    CLUSTER_CODE_UNSUPPORTED_VERSION = 35,
    CLUSTER_CODE_NOT_CONTROLLER = 41,
    CLUSTER_CODE_INVALID_REQUEST = 42,
    CLUSTER_CODE_INVALID_PRODUCER_EPOCH = 47,
    CLUSTER_CODE_COORDINATOR_FENCED = 52,
    CLUSTER_CODE_OPERATION_NOT_ATTEMPTED = 55,
    CLUSTER_CODE_STORAGE_ERROR = 56,
    CLUSTER_CODE_SESSION_NOT_FOUND = 70,
    CLUSTER_CODE_INVALID_SESSION_EPOCH = 71,
    CLUSTER_CODE_LISTENER_NOT_FOUND = 72,
    CLUSTER_CODE_TOPIC_DELETION_DISABLED = 73,
    CLUSTER_CODE_FENCED_EPOCH = 74,
    CLUSTER_CODE_UNKNOWN_EPOCH = 75,
    CLUSTER_CODE_STALE_BROKER_EPOCH = 77,
    CLUSTER_CODE_RESOURCE_NOT_FOUND = 91,
    CLUSTER_CODE_DUPLICATE_RESOURCE = 92,
    CLUSTER_CODE_INVALID_UPDATE_VERSION = 95,
    CLUSTER_CODE_SNAPSHOT_NOT_FOUND = 98,
    CLUSTER_CODE_UNKNOWN_TOPIC_ID = 100,
    CLUSTER_CODE_DUPLICATE_REGISTRATION = 101,
    CLUSTER_CODE_INCONSISTENT_CLUSTER_ID = 104,
    CLUSTER_CODE_SESSION_TOPIC_ID_ERROR = 106,
    CLUSTER_CODE_INELIGIBLE_REPLICA = 107,
    CLUSTER_CODE_NEW_LEADER_ELECTED = 108,
    CLUSTER_CODE_MOVED_TO_TIERED_STORAGE = 109,
    CLUSTER_CODE_STALE_MEMBER_EPOCH = 113,
    CLUSTER_CODE_MISMATCHED_ENDPOINT_TYPE = 114,
    CLUSTER_CODE_UNSUPPORTED_ENDPOINT_TYPE = 115,
    CLUSTER_CODE_INVALID_REGISTRATION = 119,
    CLUSTER_CODE_FENCED_STATE_EPOCH = 124,
};

struct cluster_request {
    const struct kafka_codec *request;
    const void *message; /* unchanged until done is called */
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    unsigned timeout_ms; /* includes the time to connect */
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
/* Fails the pending request immediately. */
void cluster_channel_abort(struct cluster_channel *channel, const char *why);
/* Returns the broker epoch of the node that was last contacted. */
int64_t cluster_channel_epoch(const struct cluster_channel *channel);
bool cluster_channel_is_busy(const struct cluster_channel *channel);
struct cluster_traffic cluster_channel_traffic(const struct cluster_channel *channel);
