// The state of a running server, shared by its startup and its shutdown.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "mqtt/mqtt.h"
#include "ops/bucket/bucket.h"
#include "ops/monitor/system.h"
#include "ops/repair/repair.h"
#include "server/backup.h"
#include "server/certs/keystore.h"
#include "server/certs/pins.h"
#include "server/certs/staple.h"
#include "server/certs/tls_reload.h"
#include "server/http.h"
#include "server/in_sync.h"
#include "server/own_topics.h"
#include "server/ready.h"
#include "server/reload.h"
#include "server/routes.h"
#include "server/server.h"
#include "server/settings/sasl.h"
#include "server/topics.h"

struct server {
    struct server_options options;
    struct budget budget;
    struct reactor *reactor;
    struct store *store;
    struct bucket *bucket; /* NULL unless one is configured */
    struct broker *broker;
    struct kafka *kafka;
    struct listener *listeners[SERVER_SETTINGS_LISTENERS_MAX];
    size_t listener_count;
    struct server_sasl_all sasl;
    struct server_tls_reload secure;
    struct server_pins pins;
    struct server_staples staples;
    struct server_keystores keystores;
    /* The owner of each TLS context in secure: a Kafka listener, a room, or &websocket_listener. */
    const void *secured[SERVER_TLS_RELOAD_MAX];
    struct cluster *cluster;     /* NULL on a standalone server */
    struct cluster_homes *homes; /* also set after the node has left its cluster */
    struct repair *repair;       /* NULL unless the node holds cluster partitions */
    struct server_setup *setup;  /* NULL unless Leat runs the controllers */
    struct server_in_sync in_sync;
    struct server_own_topics own_topics;
    struct server_ready ready;
    struct nats *nats;
    struct jetstream *jetstream;    /* NULL: off */
    struct listener *nats_listener; /* NULL: none */
    struct listener *websocket_listener;
    struct mqtt *mqtt; /* NULL on a standalone server without a listener for it */
    struct listener *mqtt_listener;
    struct listener *leaf_listener;
    struct server_routes routes;
    struct {
        struct listener *listener; /* NULL without a `gateway` block */
        char outbound;             /* its address is the owner of the context for dialling */
    } gateways;
    struct server_http http;
    struct monitor_system *system;
    struct core_watch signals;
    struct server_topics topics;
    unsigned waits; /* startup steps that must finish before clients are accepted */
    struct server_backup backup;
    struct server_reload_state loading;
    struct text pid_file; /* the path of the file that has been written; empty if there is none */
    struct diag failure;  /* the error that stops the server; empty if there is none */
    bool is_waiting;      /* clients are not accepted yet */
    bool has_files;       /* the pid and ports files exist */
    bool watching;
    bool draining;
    bool sending_away;               /* draining, or in lame duck mode */
    bool is_lame;                    /* lame duck mode has begun */
    _Atomic uint64_t short_until_ns; /* no further warning about memory before this time */
    uint64_t interrupted_ns; /* time of SIGINT or SIGTERM; a second signal skips the drain */
    bool drained;
};
