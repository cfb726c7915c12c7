// Traffic counters of each connection, for monitoring.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/kafka.h"
#include "lib/base/list.h"
#include "lib/base/text.h"

struct kafka_conn;
struct kafka_request;

/* Embedded in a connection, and accessed only on its core. */
struct kafka_usage {
    struct list node; /* in the core's list of connections */
    const struct kafka_conn *conn;
    uint64_t id; /* unique among the server's connections */
    int64_t opened_ms;
    uint64_t records_in;
    uint64_t records_out;
    uint64_t bytes_in;
    uint64_t bytes_out;
    struct text client_id; /* from the latest request */
};

void kafka_usage_open(struct kafka_usage *usage, const struct kafka_conn *conn);
void kafka_usage_close(struct kafka_usage *usage);
/* Call after the connection has moved to this core. */
void kafka_usage_move(struct kafka_usage *usage);
/* Counts a completed request. */
void kafka_usage_count(const struct kafka_request *request, size_t bytes_out);

/* Adds to the connection's record counters. The number of records sent to a client is taken from
 * their offset range. */
void kafka_usage_add_records(const struct kafka_request *request, int64_t in, int64_t out);

/* Called later on core 0 with a JSON array: id, address, name, user, account, opened_ms and the
 * counters of each connection. The slice is null if out of memory. */
typedef void (*kafka_usage_fn)(void *arg, struct slice connections);
/* Call on core 0. */
void kafka_usage_report(const struct kafka *kafka, kafka_usage_fn fn, void *arg);
