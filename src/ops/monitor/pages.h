// The monitoring pages: those of a nats-server, /metrics and its like.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "cluster/cluster.h"
#include "http/admin/admin.h"
#include "jetstream/jetstream.h"
#include "kafka/kafka.h"
#include "nats/nats.h"
#include "ops/monitor/log_ring.h"
#include "ops/monitor/sources.h"
#include "ops/monitor/usage.h"
#include "schema/schemas/schemas.h"

#define MONITOR_PAGES_COUNT 16

/* What the pages tell about. */
struct monitor_pages_options {
    const char *data_dir;
    const struct monitor_log_ring *recent; /* the newest warnings and errors; NULL: none are kept */
    struct reactor *reactor;
    struct store *store;
    struct broker *broker;
    struct kafka *kafka;
    struct nats *nats;
    struct jetstream *jetstream;   /* NULL: off */
    struct cluster *cluster;       /* NULL: this node is in none */
    struct repair *repair;         /* NULL unless the node holds cluster partitions */
    struct schemas *schemas;       /* NULL: there is no schema registry */
    struct continuous *continuous; /* may be NULL */
    struct mqtt_service *mqtt;     /* may be NULL */
    struct bucket *bucket;         /* may be NULL */
    struct postgres *postgres;     /* may be NULL */
    const struct monitor_registry_metrics *registry_metrics;
    const bool *draining; /* clients are being sent away; core 0's */
    const bool *starting; /* clients are not let in yet; core 0's */
    uint16_t http_port;
    uint64_t started_ns; /* when the process began */
    unsigned
        open_files_max; /* Reads the configuration again and then notifies the waiter, on core 0. */
    void (*reload_fn)(void *arg, struct monitor_reload_waiter *waiter);
    void *reload_arg;
    bool asks_login;     /* if false, any client can read the pages */
    bool is_nats_server; /* the pages that nats-server has are open, as they are there */
};

/* A page for those who may describe the server. */
struct monitor_pages_gate {
    struct monitor_pages *pages;
    admin_fn fn;
};

struct monitor_pages {
    struct admin_page pages[MONITOR_PAGES_COUNT];
    struct monitor_pages_gate gates[MONITOR_PAGES_COUNT];
    struct admin_pages set; /* the same */
    struct monitor_pages_options options;
    struct monitor_usage usage;
    uint64_t memory_used_max; /* at the scrapes so far */
};

void monitor_pages_init(struct monitor_pages *pages, const struct monitor_pages_options *options);
