// What the Kafka room keeps on each core, and what all its connections share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/endpoint.h"
#include "kafka/error.h"
#include "kafka/kafka.h"
#include "kafka/report.h"
#include "kafka/sasl.h"
#include "kafka/session.h"
#include "kafka/stall.h"
#include "kafka/users.h"

#define KAFKA_FREE_REQUESTS_MAX 256
#define KAFKA_API_KEYS_MAX      128 /* keys of APIs are below this */

struct kafka_api_counters {
    struct metric_counter requests; /* answered, or closed without an answer */
    struct metric_counter bytes_in;
    struct metric_counter bytes_out;
    struct metric_counter time_ns; /* from arrival to answer */
    /* Error codes in answers, several in one answer too, by code - KAFKA_ERROR_CODE_MIN. */
    struct metric_counter errors[KAFKA_ERROR_CODE_MAX - KAFKA_ERROR_CODE_MIN + 1];
};

/* What the connections of one listener share. */
struct kafka_listener {
    struct kafka_listener *next;
    struct kafka *kafka;
    const struct listener *listener;
    struct security_tls *tls; /* core 0; NULL: bytes are plain */
    bool has_tls;
    const char *name; /* as in struct kafka_listener_options, like the next two */
    const char *advertised_host;
    uint16_t advertised_port;
    uint16_t port;                          /* that it listens on */
    char address[KAFKA_ENDPOINT_PEER_SIZE]; /* the same with the host */
    const struct kafka_sasl_rules *sasl;    /* NULL: clients are not asked who they are */
    struct kafka_jwks *keys;                /* NULL: all are in sasl */
    struct kafka_users **users;             /* by core; NULL: those of sasl, as at the start */
};

struct kafka {
    struct kafka_options options;
    struct cluster *cluster;          /* NULL: this node is in none */
    const char *inter_broker;         /* the name of the cluster's inter-broker listener */
    struct slice node_user;           /* with which this node logs in there; null if it does not */
    struct kafka_listener *listeners; /* as long as the room, since connections outlive listening */
    struct listener *first;           /* the others count with it; NULL: none yet */
    struct kafka_core *cores;         /* one a core */
    uint8_t secret[32];               /* hides which users exist */

    const struct kafka_users_ops *users_ops; /* may be NULL */
};

struct kafka_core {
    struct kafka *kafka;
    struct list free_requests;
    unsigned free_count;
    size_t pending_size; /* the sum of kafka_request.pending_size */
    struct list usages;  /* struct kafka_usage: of each connection */
    uint64_t usage_last;
    struct kafka_sessions sessions;
    struct broker_topic_listener cluster_topics;
    struct kafka_stall stall;
    struct kafka_sasl_core logins;
    struct map gates; /* gate.c: of producers with transactional batches under way */
    struct kafka_api_counters apis[KAFKA_API_KEYS_MAX];
    struct metric_counter rejected; /* requests that closed their connection */
    struct metric_counter opened;   /* connections; they may be closed on another core */
    struct metric_counter closed;
    struct histogram times[KAFKA_REPORT_TIMES];
};

static inline struct kafka_core *kafka_core(const struct core *core)
{
    return core_slot_get(core, CORE_SLOT_KAFKA);
}
