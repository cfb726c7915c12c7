// A Leat node on a simulated machine: the real reactor, store, broker, cluster and Kafka rooms.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "broker/cluster.h"
#include "broker/leader.h"
#include "cluster/state.h"
#include "kafka/kafka.h"
#include "server/modules.h"
#include "sim/cluster_model_controller.h"

#define NODE_PORT     9092
#define LAG_MS        6000
#define SEGMENT_BYTES 65536
#define CLEAN_MS      1000
#define PIECE_BYTES   65536

struct node {
    struct host host;
    int32_t id;
    bool is_leaving;
    bool has_left; /* a graceful shutdown has completed */
    bool has_bad_disk;
    size_t direct_bytes; /* store options */
    size_t cache_bytes;
    uint64_t stall_ms;
    void (*on_start)(struct node *node); /* may be NULL */
    void (*on_stop)(struct node *node);  /* likewise; may be called twice */
    void (*on_close)(struct node *node); /* likewise; the cluster is closed */
    struct broker_settings settings;
    struct cluster_address controller;
    struct cluster_endpoint endpoint;
    char address[16];
    struct store *store;
    struct cluster_homes *homes;
    struct broker *broker;
    struct kafka *kafka;
    struct listener *listener;
    struct cluster *cluster;
};

/* Returns true on error, and fails the test unless a power loss or a bad disk explains the
 * error. */
static inline bool node_fails(const struct node *node, enum err err, const struct diag *diag)
{
    if (err && !os_fake_power_is_off(node->host.fake) && !node->has_bad_disk)
        fail_msg("LEAT_SEED=%llu at %.3f s: %s cannot start: %s %s",
                 (unsigned long long)node->host.world->seed, (double)node->host.world->now_ns / 1e9,
                 node->host.name, err_text(err), diag->text);
    return err != ERR_OK;
}

static inline bool node_store_open(struct node *node)
{
    struct diag diag = {""};
    struct store_options options = {
        .reactor = node->host.reactor,
        .os = node->host.os,
        .logger = host_logger(&node->host),
        .data_dir = "/data",
        .journal_size_max_bytes = 16 * PIECE_BYTES,
        .journal_piece_bytes = PIECE_BYTES,
        .direct_size_min_bytes = node->direct_bytes,
        .cache_size_max_bytes = node->cache_bytes,
        .free_space_min_bytes = PIECE_BYTES,
        .open_files_max = 64,
        .turn_interval_ms = 1000,
        .compaction = {.backoff_ms = CLEAN_MS, .keys_bytes_max = 1 << 20},
    };
    if (node_fails(node, store_open(&options, &node->store, &diag), &diag))
        return false;
    ENSURE(node->host.world,
           cluster_homes_open(node->host.reactor, node->store, &node->homes) == ERR_OK);
    return true;
}

static inline bool node_broker_open(struct node *node)
{
    struct diag diag = {""};
    struct broker_options broker = {
        .reactor = node->host.reactor,
        .store = node->store,
        .os = node->host.os,
        .logger = host_logger(&node->host),
        .data_dir = "/data",
        .settings = &node->settings,
        .modules = server_modules,
    };
    return !node_fails(node, broker_open(&broker, &node->broker, &diag), &diag);
}

static inline void node_kafka_open(struct node *node)
{
    struct diag diag = {""};
    struct kafka_options kafka = {.broker = node->broker,
                                  .reactor = node->host.reactor,
                                  .logger = host_logger(&node->host),
                                  .data_dir = "/data"};
    ENSURE(node->host.world, kafka_open(&kafka, &node->kafka) == ERR_OK);
    struct sockaddr_storage address;
    host_address(&node->host, NODE_PORT, &address);
    struct kafka_listener_options listen = {
        .name = ENDPOINT_NAME, .address = &address, .address_size = sizeof(struct sockaddr_in)};
    ENSURE(node->host.world, kafka_listen(node->kafka, &listen, &node->listener, &diag) == ERR_OK);
}

static inline bool node_cluster_open(struct node *node)
{
    struct diag diag = {""};
    struct cluster_options options = {
        .reactor = node->host.reactor,
        .data_dir = "/data",
        .node_id = node->id,
        .controllers = &node->controller,
        .controller_count = 1,
        .endpoints = &node->endpoint,
        .endpoint_count = 1,
        .offsets_topic = {1, BROKERS, 0, false},
        .transactions_topic = {1, BROKERS, IN_SYNC_MIN, false},
        .shares_topic = {1, BROKERS, IN_SYNC_MIN, true},
        .homes = node->homes,
        .between = ENDPOINT_NAME,
        .leaders = &broker_leader_ops,
        .adopt_acls = broker_authorizer_adopt,
        .adopt_arg = node->broker,
        .log_config = broker_cluster_log_config,
        .lag_ms = LAG_MS,
        .stall_ms = node->stall_ms,
        .session_ms = SESSION_MS,
    };
    if (node_fails(node, cluster_open(&options, &node->cluster, &diag), &diag))
        return false;
    kafka_join(node->kafka, node->cluster, &options);
    broker_cluster_join(node->broker, node->cluster, &cluster_ops);
    if (node->on_start)
        node->on_start(node);
    return true;
}

static inline void node_ignore(void *arg)
{
}

/* Tears the node down in the order of server_close(). It first ends appends that wait for replicas,
 * whose memory a real process would simply abandon at exit. */
static inline void node_close(struct node *node)
{
    if (node->cluster && node->cluster->observer) {
        cluster_client_end(node->cluster->client);
        cluster_replication_stop(node->cluster->replication, node_ignore, NULL);
    }
    host_settle(&node->host);
    if (node->listener)
        listener_close(node->listener);
    if (node->on_stop)
        node->on_stop(node);
    cluster_close(node->cluster);
    if (node->on_close)
        node->on_close(node);
    if (node->kafka)
        kafka_close(node->kafka);
    if (node->broker)
        broker_close(node->broker);
    cluster_homes_close(node->homes);
    if (node->store)
        store_close(node->store);
    host_halt(&node->host);
    node->listener = NULL;
    node->cluster = NULL;
    node->kafka = NULL;
    node->broker = NULL;
    node->homes = NULL;
    node->store = NULL;
}

/* Returns false if the power or the disk failed during startup. */
static inline bool node_start(struct node *node)
{
    os_fake_net_power(node->host.fake, true);
    node->is_leaving = node->has_left = false;
    node->host.more_cores = (unsigned)dice(node->host.world, CORES_MAX); /* for this run */
    host_boot(&node->host);
    bool is_there = node_store_open(node) && node_broker_open(node);
    if (is_there)
        node_kafka_open(node);
    if (is_there && node_cluster_open(node))
        return true;
    os_fake_net_power(node->host.fake, false);
    node_close(node);
    return false;
}

static inline void node_init(struct node *node, struct world *world, int32_t id,
                             const struct host *controller)
{
    static const char *const names[] = {"", "node1", "node2", "node3", "node4", "node5"};
    node->id = id;
    host_init(&node->host, world, names[id]);
    broker_settings_init(&node->settings);
    node->settings.node_id = id;
    node->settings.log_segment_bytes = SEGMENT_BYTES;
    node->settings.log_cleaner_backoff_ms = CLEAN_MS;
    node->direct_bytes = dice(world, 2) ? 0 : 8192;
    node->cache_bytes = dice(world, 2) ? 1 << 20 : 30000;
    (void)snprintf(node->address, sizeof(node->address), "10.0.0.%u", node->host.address);
    (void)snprintf(node->controller.host, sizeof(node->controller.host), "10.0.0.%u",
                   controller->address);
    node->controller.port = CONTROLLER_PORT;
    node->endpoint = (struct cluster_endpoint){ENDPOINT_NAME, node->address, NODE_PORT, 0};
}

/* --- graceful shutdown, as in server_stop() --------------------------------------------------- */

static inline void node_is_drained(void *arg)
{
    ((struct node *)arg)->has_left = true;
}

static inline void node_broker_is_drained(void *arg)
{
    store_drain(((struct node *)arg)->store, node_is_drained, arg);
}

static inline void node_conns_are_closed(void *arg)
{
    broker_drain(((struct node *)arg)->broker, node_broker_is_drained, arg);
}

static inline void node_clients_leave(void *arg)
{
    struct node *node = arg;
    listener_close(node->listener);
    node->listener = NULL;
    if (node->on_stop)
        node->on_stop(node);
    conn_shutdown_all(node->host.reactor, 10000, node_conns_are_closed, node);
}

static inline void node_leave(struct node *node)
{
    node->is_leaving = true;
    cluster_leave(node->cluster, node_clients_leave, node);
}
