// Opens the Kafka room: its state on each core, its listeners.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/kafka.h"
#include "kafka/endpoint.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "cluster/cluster.h"
#include "kafka/conn.h"
#include "kafka/gate.h"
#include "kafka/state.h"
#include "lib/base/shrinkable.h"

/* A request that has begun must go on at this rate, or its connection is closed (slow loris). */
#define KAFKA_FRAME_TIMEOUT_MS 30000
#define KAFKA_FRAME_RATE_MIN   1024
#define KAFKA_OUTPUT_SIZE_MAX  ((size_t)64 << 20)

static void cluster_topic_changed(struct broker_topic_listener *listener,
                                  const struct broker_topic *before,
                                  const struct broker_topic *after)
{
    struct kafka_core *here = CONTAINER_OF(listener, struct kafka_core, cluster_topics);
    struct core *core =
        reactor_core(kafka_reactor(here->kafka), (unsigned)(here - here->kafka->cores));
    bool is_led = false;
    for (uint32_t i = 0; after && i < after->partition_count; i++)
        is_led |= after->partitions[i] != NULL;
    if (is_led)
        kafka_session_cache_hurry(&here->sessions, core_now_ns(core));
}

enum err kafka_open(const struct kafka_options *options, struct kafka **out)
{
    unsigned count = reactor_core_count(options->reactor);
    struct kafka *kafka = calloc(1, sizeof(*kafka));
    struct kafka_core *cores = calloc(count, sizeof(*cores));
    if (!kafka || !cores) {
        free(kafka);
        free(cores);
        return ERR_NO_MEMORY;
    }
    kafka->options = *options;
    kafka->cores = cores;
    struct os *os = core_os(reactor_core(options->reactor, 0));
    os->ops->random(os, kafka->secret, sizeof(kafka->secret));
    for (unsigned i = 0; i < count; i++) {
        struct core *core = reactor_core(options->reactor, i);
        int slots = broker_settings_now(core)->max_incremental_fetch_session_cache_slots;
        cores[i].kafka = kafka;
        kafka_session_cache_init(
            &cores[i].sessions, reactor_budget(options->reactor),
            SHRINKABLE("kafka: fetch sessions", ((size_t)slots + count - 1) / count, 1),
            core_random(core));
        cores[i].cluster_topics.changed = cluster_topic_changed;
        broker_cluster_listen(core, &cores[i].cluster_topics);
        kafka_stall_open(&cores[i].stall, core);
        list_init(&cores[i].free_requests);
        list_init(&cores[i].usages);
        map_init(&cores[i].gates, core_random(core));
        kafka_sasl_core_init(&cores[i].logins);
        core_slot_set(core, CORE_SLOT_KAFKA, &cores[i]);
    }
    *out = kafka;
    return ERR_OK;
}

struct reactor *kafka_reactor(const struct kafka *kafka)
{
    return kafka->options.reactor;
}

void kafka_join(struct kafka *kafka, struct cluster *cluster, const struct cluster_options *options)
{
    kafka->inter_broker = options->between;
    kafka->node_user = options->between_login ? options->between_login->name : SLICE_NULL;
    kafka->cluster = cluster;
}

void kafka_close(struct kafka *kafka)
{
    unsigned count = reactor_core_count(kafka->options.reactor);
    for (unsigned i = 0; i < count; i++) {
        list_remove(&kafka->cores[i].cluster_topics.node);
        kafka_stall_close(&kafka->cores[i].stall);
        kafka_session_cache_deinit(&kafka->cores[i].sessions);
        kafka_gate_close(&kafka->cores[i].gates);
        security_throttle_deinit(&kafka->cores[i].logins.throttle);
        struct list *node;
        while ((node = list_pop_front(&kafka->cores[i].free_requests)) != NULL) {
            struct kafka_request *request = LIST_ENTRY(node, struct kafka_request, node);
            arena_deinit(&request->arena);
            free(request);
        }
    }
    for (struct kafka_listener *next, *each = kafka->listeners; each; each = next) {
        next = each->next;
        security_tls_unref(each->tls);
        kafka_jwks_close(each->keys);
        kafka_users_close(each);
        free(each);
    }
    free(kafka->cores);
    free(kafka);
}

static void limits_now(void *arg, struct conn_limits *limits)
{
    const struct kafka_listener *listener = arg;
    struct core *core = reactor_core(listener->kafka->options.reactor, 0);
    const struct broker_settings *settings = broker_settings_now(core);
    limits->connections_max = (unsigned)settings->max_connections;
    limits->connections_per_ip_max = (unsigned)settings->max_connections_per_ip;
    /* As in Kafka, the clients of other listeners cannot keep the other brokers out. */
    const struct kafka *kafka = listener->kafka;
    if (!kafka->inter_broker || !kafka->listeners->next ||
        strcmp(listener->name, kafka->inter_broker) != 0)
        return;
    limits->connections_max = INT32_MAX;
    if (kafka->options.node.has_only_leat) /* this listener has no clients */
        limits->connections_per_ip_max = INT32_MAX;
}

enum err kafka_listen(struct kafka *kafka, const struct kafka_listener_options *wanted,
                      struct listener **out, struct diag *diag)
{
    struct core *core = reactor_core(kafka->options.reactor, 0);
    const struct broker_settings *settings = broker_settings_now(core);
    int64_t idle_ms = settings->connections_max_idle_ms;
    struct kafka_listener *listener = calloc(1, sizeof(*listener));
    if (!listener) {
        diag_set(diag, "%s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    *listener = (struct kafka_listener){
        .kafka = kafka,
        .name = wanted->name ? wanted->name : "PLAINTEXT",
        .advertised_host = wanted->advertised_host,
        .advertised_port = wanted->advertised_port,
        .tls = wanted->tls ? security_tls_ref(wanted->tls) : NULL,
        .has_tls = wanted->tls != NULL,
        .sasl = wanted->sasl,
    };
    struct kafka_listener **last = &kafka->listeners;
    while (*last)
        last = &(*last)->next;
    *last = listener;
    const struct kafka_sasl_rules *sasl = wanted->sasl;
    if (sasl)
        listener->users =
            calloc(reactor_core_count(kafka->options.reactor), sizeof(*listener->users));
    if (sasl && !listener->users) {
        diag_set(diag, "%s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    if (sasl && sasl->source) {
        listener->keys = kafka_jwks_open(kafka->options.reactor, sasl->source, sasl->bearer);
        if (!listener->keys) {
            diag_set(diag, "%s", err_text(ERR_NO_MEMORY));
            return ERR_NO_MEMORY;
        }
    }
    struct listener_options options = {
        .address = *wanted->address,
        .address_size = wanted->address_size,
        .ops = &kafka_conn_ops,
        .arg = listener,
        .limits =
            {
                .idle_timeout_ms = idle_ms < 0 ? 0 : (unsigned)MIN(idle_ms, (int64_t)UINT32_MAX),
                .frame_timeout_ms = KAFKA_FRAME_TIMEOUT_MS,
                .frame_rate_min = KAFKA_FRAME_RATE_MIN,
                .output_size_max = KAFKA_OUTPUT_SIZE_MAX,
            },
        .limits_now = limits_now,
        .counts_with = kafka->first,
        .is_ipv4_only = !wanted->has_both_families,
    };
    enum err err = listener_open(core, &options, out, diag);
    if (err)
        return err;
    listener->listener = *out;
    kafka->first = kafka->first ? kafka->first : *out;
    struct sockaddr_storage bound;
    listener_address(*out, &bound);
    listener->port = kafka_endpoint_text(&bound, listener->address);
    return ERR_OK;
}

void kafka_secure(struct kafka *kafka, const struct listener *listener, struct security_tls *tls)
{
    for (struct kafka_listener *each = kafka->listeners; each; each = each->next) {
        if (each->listener != listener || !each->tls)
            continue;
        security_tls_unref(each->tls);
        each->tls = security_tls_ref(tls);
    }
}
