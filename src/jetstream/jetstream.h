// JetStream: streams and consumers on the topics of the broker, for clients of NATS.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "interest/exchange.h"
#include "jetstream/server_limits.h"

struct jetstream;

struct jetstream_options {
    struct reactor *reactor;
    struct exchange *exchange;   /* outlives the room */
    struct slice server_name;    /* leader in responses; outlives the room */
    struct slice view_prefix;    /* of topics as subjects; null: none; outlives the room */
    struct slice domain;         /* null: none; outlives the room */
    struct slice system_account; /* its users may purge others; empty: none; outlives the room */
    const char *data_dir;        /* for who asks; outlives the room; NULL: none is told */
    uint64_t disk_size;          /* of its file system, for monitoring; 0: not known */
    int64_t payload_size_max;    /* of a message */
    int64_t storage_size_max;    /* of all streams on disk; -1: no limit */
    int64_t memory_size_max;     /* of all memory streams; -1: no limit */
    bool has_journal_loss;       /* the last records of any topic may be missing */
    struct jetstream_server_limits limits;
};

/* On core 0, after broker_open() and before the reactor runs. */
NODISCARD enum err jetstream_open(const struct jetstream_options *options, struct jetstream **out);
/* Reports the shutdown to waiting pull requests. Call on core 0 before connections are closed. */
void jetstream_dismiss(struct jetstream *js);
/* Core 0. Makes the state of consumers durable and refuses what comes later; then calls done.
 * Before broker_drain(). */
void jetstream_drain(struct jetstream *js, void (*done)(void *arg), void *arg);
/* After the reactor has stopped, before the exchange and the broker are closed. */
void jetstream_close(struct jetstream *js);
