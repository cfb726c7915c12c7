// A connection to one Kafka node, on which one request at a time is asked and answered.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/quorum.h"
#include "wire/kafka_codec.h"

struct cluster_channel; /* belongs to one core */

/* Error codes of Kafka that nodes answer each other with. */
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

struct cluster_ask {
    const struct kafka_codec *request;
    const void *message; /* unchanged until done is called */
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest that says what is meant */
    unsigned timeout_ms; /* with connecting */
    /* Called once, never inside cluster_channel_ask(). response: valid during the call; NULL: why
     * says what failed. The channel may be asked again, or freed. */
    void (*done)(void *arg, const void *response, const char *why);
    void *arg;
};

/* Since the channel was made, logins and questions for versions included. */
struct cluster_traffic {
    uint64_t requests;
    uint64_t responses;
    uint64_t bytes_out;
    uint64_t bytes_in;
};

/* client_id and what secure names live as long as the channel. NULL: out of memory. */
struct cluster_channel *cluster_channel_new(struct core *core, const char *client_id,
                                            struct cluster_secure secure);
/* done of what was asked is not called any more. NULL is allowed. */
void cluster_channel_free(struct cluster_channel *channel);
/* Asks the node at this address; a connection to another one is closed. Nothing may be under way.
 */
void cluster_channel_ask(struct cluster_channel *channel, const struct cluster_address *address,
                         const struct cluster_ask *ask);
/* Something is under way, and fails at once. */
void cluster_channel_break(struct cluster_channel *channel, const char *why);
int64_t cluster_channel_epoch(const struct cluster_channel *channel); /* of the node asked last */
bool cluster_channel_is_busy(const struct cluster_channel *channel);
struct cluster_traffic cluster_channel_traffic(const struct cluster_channel *channel);
