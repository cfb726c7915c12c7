// Divides a share of the memory among the connections whose output waits.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

/* The output of all connections has this fraction of `memory`. */
#define NATS_OUTPUT_SHARE 4

/* Each level includes the ones before it. */
enum nats_output_level {
    NATS_OUTPUT_FREE,
    NATS_OUTPUT_BUSY,   /* stored messages should wait */
    NATS_OUTPUT_FULL,   /* publishers should wait too */
    NATS_OUTPUT_SLOW,   /* the client reads so slowly that publishers no longer wait for it */
    NATS_OUTPUT_CLOSED, /* it has exceeded its share, and was closed by this call */
};

/* The state of a connection whose output is large enough to be counted. */
struct nats_output {
    struct list node; /* in nats_core.outputs */
    struct nats_conn *conn;
    size_t memory_size;   /* its part of nats.output_size */
    size_t measured_size; /* of the queue when memory_size was measured */
    size_t busy_size;     /* the sizes of the queue at which the levels begin */
    size_t full_size;
    size_t closed_size;
    uint64_t sent_size; /* at the beginning of the period */
    uint64_t tick_ns;   /* an earlier run of the timer does not count as a tick */
    unsigned tick_count;
    bool is_slow; /* in the previous period */
};

void nats_output_init(struct nats_core *home);
void nats_output_deinit(struct nats_core *home);
enum nats_output_level nats_output_check(struct nats_conn *conn, size_t size);
/* Call when the connection closes or leaves its core. */
void nats_output_forget(struct nats_conn *conn);
void nats_output_metrics(const struct nats *nats, struct text *out);

static inline size_t nats_output_size(const struct nats_conn *conn)
{
    return conn_output_size(conn->conn) + conn->held_size;
}

/* Returns the level of an open connection, for which about size more bytes are to be queued. The
 * caller enforces max_pending. */
static inline enum nats_output_level nats_output_admit(struct nats_conn *conn, size_t size)
{
    return nats_output_size(conn) + size <= conn->quiet_size ? NATS_OUTPUT_FREE
                                                             : nats_output_check(conn, size);
}
