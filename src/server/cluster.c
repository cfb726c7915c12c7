// Hands the settings of a member to the room that knows the controllers.
// SPDX-License-Identifier: Apache-2.0
#include "server/cluster.h"

#include "broker/cluster.h"
#include "broker/guard.h"
#include "broker/lead.h"
#include "kafka/kafka.h"

/* Kafka's defaults. */
#define REPLICAS    3
#define IN_SYNC_MIN 2
#define LAG_MS      30000
#define SESSION_MS  9000

static int or_default(int number, int value)
{
    return number > 0 ? number : value;
}

/* Certificates are read once: a new one counts from the next start on. */
static enum err tls_open(const struct server_tls *tls, struct os *os, struct security_tls **out,
                         struct diag *diag)
{
    return tls ? server_tls_open(tls, os, out, diag) : ERR_OK;
}

enum err server_cluster_open(const struct server_options *options,
                             const struct server_cluster_parts *parts, struct cluster **out,
                             struct diag *diag)
{
    const struct server_settings_cluster *wanted = &options->settings->cluster;
    struct cluster_options cluster = {
        .reactor = kafka_reactor(parts->kafka),
        .data_dir = options->data_dir,
        .node_id = options->settings->broker.node_id,
        .cluster_id = wanted->id,
        .rack = wanted->rack,
        .controllers = wanted->controllers,
        .controller_count = wanted->controller_count,
        .endpoints = wanted->endpoints,
        .endpoint_count = wanted->endpoint_count,
        .offsets_topic = {options->settings->broker.offsets_topic_num_partitions,
                          (int16_t)or_default(wanted->offsets_replicas, REPLICAS), 0, false},
        .transactions_topic = {options->settings->broker.transaction_state_log_num_partitions,
                               (int16_t)or_default(wanted->transactions_replicas, REPLICAS),
                               (int16_t)or_default(wanted->transactions_in_sync_min, IN_SYNC_MIN),
                               false},
        .shares_topic = {options->settings->broker.share_coordinator_state_topic_num_partitions,
                         (int16_t)or_default(wanted->shares_replicas, REPLICAS),
                         (int16_t)or_default(wanted->shares_in_sync_min, IN_SYNC_MIN), true},
        .replicas = parts->replicas,
        .controller_login = wanted->controller_login,
        .between_login = wanted->between_login,
        .between = wanted->between ? wanted->between : "PLAINTEXT",
        .leads = wanted->holds_partitions ? &broker_lead_ops : NULL,
        .leads_arg = parts->broker,
        .adopt_acls = broker_guard_adopt,
        .adopt_arg = parts->broker,
        .log_config = broker_cluster_log_config,
        .log_config_arg = parts->broker,
        .in_sync_min = wanted->in_sync_min,
        .lag_ms = (unsigned)or_default(wanted->lag_ms, LAG_MS),
        .session_ms = (unsigned)or_default(wanted->session_ms, SESSION_MS),
        .stays_fenced = wanted->stays_fenced,
        .is_cordoned = !wanted->holds_partitions || wanted->cordoned,
    };
    struct diag why = {""};
    if (!wanted->is_on)
        return ERR_OK;
    enum err err =
        tls_open(wanted->controller_tls, options->os, &cluster.take_controller_tls, &why);
    if (!err)
        err = tls_open(wanted->between_tls, options->os, &cluster.take_between_tls, &why);
    if (err)
        security_tls_unref(cluster.take_controller_tls);
    else
        err = cluster_open(&cluster, out, &why);
    if (err)
        diag_set(diag, "cannot join the cluster: %s", why.text);
    else
        kafka_join(parts->kafka, *out);
    if (!err && wanted->holds_partitions)
        broker_cluster_join(parts->broker, *out, &cluster_work);
    return err;
}

void server_cluster_leave(struct cluster *cluster, void (*done)(void *arg), void *arg)
{
    if (cluster)
        cluster_leave(cluster, done, arg);
    else
        done(arg);
}
