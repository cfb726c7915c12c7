// The state of a running server, shared by its startup and its shutdown.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/backup.h"
#include "server/certs/keystore.h"
#include "server/certs/staple.h"
#include "server/certs/tls_reload.h"
#include "server/http.h"
#include "server/reload.h"
#include "server/server.h"
#include "server/settings/sasl.h"
#include "server/topics.h"
#include "service/monitor/system.h"

struct server {
    struct server_options options;
    struct budget budget;
    struct reactor *reactor;
    struct store *store;
    struct broker *broker;
    struct kafka *kafka;
    struct listener *listeners[SERVER_SETTINGS_LISTENERS_MAX];
    size_t listener_count;
    struct server_sasl_all sasl;
    struct server_tls_reload secure;
    struct server_staples staples;
    struct server_keystores keystores;
    const void *secured[SERVER_TLS_RELOAD_MAX]; /* by its doors: Kafka's listener, a room, or the
                                                     place of the listener for WebSocket */
    struct cluster *cluster;                    /* NULL: this node is in none */
    struct cluster_replicas *replicas;          /* also of a cluster that it has left */
    struct nats *nats;
    struct jetstream *jetstream;    /* NULL: off */
    struct listener *nats_listener; /* NULL: none */
    struct listener *websocket_listener;
    struct server_http http;
    struct monitor_system *system;
    struct core_watch signals;
    struct server_topics topics;
    unsigned waits; /* for what has to be there before clients are let in */
    struct server_backup backup;
    struct server_reload_state loading;
    struct diag failure; /* why it ends although nobody asked it to; empty: it does not */
    bool is_waiting;     /* clients are not let in yet */
    bool has_files;      /* pid and ports are written */
    bool watching;
    bool draining;
    bool sending_away;               /* draining, or before that as a lame duck */
    bool is_lame;                    /* until the end */
    _Atomic uint64_t short_until_ns; /* that memory is short has been told */
    uint64_t interrupted_ns; /* by SIGINT or SIGTERM: the next one does not wait for the drain */
    bool drained;
};
