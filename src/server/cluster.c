// Passes a cluster member's settings to the cluster room.
// SPDX-License-Identifier: Apache-2.0
#include "server/cluster.h"

#include <errno.h>

#include "broker/authorizer.h"
#include "broker/authorizer_accounts.h"
#include "broker/cluster.h"
#include "broker/cluster_settings.h"
#include "broker/features.h"
#include "broker/leader.h"
#include "broker/registry/local.h"
#include "broker/registry/node.h"
#include "broker/registry/registry.h"
#include "broker/selector.h"
#include "cluster/create.h"
#include "cluster/describe.h"
#include "cluster/leaving.h"
#include "cluster/names.h"
#include "kafka/kafka.h"
#include "lib/base/data_format.h"
#include "schema/mask/mask.h"
#include "server/cluster_quotas.h"
#include "server/settings/settings_cluster.h"
#include "state/telemetry/telemetry.h"
#include "state/users/cluster.h"

static bool defaults_adopt(struct core *core, const struct cluster_image *image)
{
    return mask_table_adopt(core, image) && telemetry_adopt(core, image);
}

/* Only a standalone server uses the masks of its catalogue. */
static enum err masks_check(struct reactor *reactor, struct diag *diag)
{
    const char *refusal = mask_table_refusal(reactor_core(reactor, 0));
    if (refusal)
        diag_set(diag, "cannot start: the data directory has masks, and %s", refusal);
    return refusal ? ERR_INVALID : ERR_OK;
}

/* Certificates are read once; replacing them requires a restart. */
static enum err tls_open(const struct server_tls *tls, struct os *os, struct security_tls **out,
                         struct diag *diag)
{
    return tls ? server_tls_open(tls, os, out, diag) : ERR_OK;
}

/* The broker needs these to answer like a member, so a standalone server's gets them too. */
static void broker_prepare(struct broker *broker, const struct server_settings *settings)
{
    for (const struct server_diagnostics_note *note = settings->report.origins.first; note;
         note = note->next)
        broker_settings_written(broker, note->name);
    broker_features_limit(broker, settings->cluster.group_protocols);
    if (settings->cluster.selector && settings->cluster.holds_partitions)
        broker_selector_enable(broker, settings->cluster.rack);
}

/* The controllers of a founded cluster have the replication factor of their nodes. */
static void creation_prepare(struct cluster *cluster, const struct server_settings_cluster *wanted)
{
    cluster_create_defaults(cluster, broker_cluster_settings_partitions,
                            (int16_t)(wanted->is_self_managed ? 0 : wanted->own.replicas));
}

static bool is_node_leaving(struct core *core, int32_t node)
{
    return broker_registry_is_leaving(broker_registry_of(core), node);
}

static struct slice node_name(struct core *core, int32_t id, struct arena *arena)
{
    char key[BROKER_REGISTRY_NODE_KEY_SIZE];
    struct broker_registry_node node;
    const struct broker_registry_entry *entry = broker_registry_get(
        broker_registry_of(core), broker_registry_node_key(BROKER_REGISTRY_NODE_PREFIX, id, key));
    return entry && !broker_registry_node_parse(entry, arena, &node) ? node.name : SLICE_NULL;
}

static void registry_attach(struct cluster *cluster, struct reactor *reactor)
{
    cluster_leaving_set(cluster, is_node_leaving);
    cluster_names_set(cluster, node_name);
    broker_registry_local_guard(reactor_core(reactor, 0));
}

static void broker_attach(struct broker *broker, struct cluster *cluster)
{
    /* Only the directory of an earlier member may upgrade the cluster's accounts. */
    if (!cluster_describe_id(cluster)[0])
        broker_authorizer_accounts_close(broker);
    broker_cluster_join(broker, cluster, &cluster_ops);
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
        .has_side_logs =
            options->settings->nats->cluster.is_on && options->settings->jetstream.is_on,
        .controllers = wanted->controllers,
        .controller_count = wanted->controller_count,
        .endpoints = parts->endpoints ? parts->endpoints : wanted->endpoints,
        .endpoint_count = wanted->endpoint_count,
        .offsets_topic = {options->settings->broker.offsets_topic_num_partitions,
                          (int16_t)wanted->offsets_replicas, 0, false},
        .transactions_topic = {options->settings->broker.transaction_state_log_num_partitions,
                               (int16_t)wanted->transactions_replicas,
                               (int16_t)wanted->transactions_in_sync_min, false},
        .shares_topic = {options->settings->broker.share_coordinator_state_topic_num_partitions,
                         (int16_t)wanted->shares_replicas, (int16_t)wanted->shares_in_sync_min,
                         true},
        .homes = parts->homes,
        .controller_login = wanted->controller_login,
        .between_login = wanted->between_login,
        .between = wanted->between ? wanted->between : "PLAINTEXT",
        .leaders = wanted->holds_partitions ? &broker_leader_ops : NULL,
        .adopt_acls = broker_authorizer_adopt,
        .adopt_quotas = server_cluster_quotas_adopt,
        .adopt_users = users_cluster_adopt,
        .adopt_defaults = defaults_adopt,
        .adopt_arg = parts->broker,
        .log_config = broker_cluster_log_config,
        .node_setting = broker_cluster_node_setting,
        .in_sync_min = wanted->in_sync_min,
        .lag_ms = (unsigned)wanted->lag_ms,
        .stall_ms = (unsigned)wanted->stall_ms,
        .session_ms = (unsigned)wanted->session_ms,
        .heartbeat_ms = (unsigned)wanted->heartbeat_ms,
        .stays_fenced = wanted->stays_fenced,
        .is_cordoned = !wanted->holds_partitions || wanted->cordoned,
    };
    struct diag why = {""};
    broker_prepare(parts->broker, options->settings);
    if (!wanted->is_on)
        return masks_check(cluster.reactor, diag);
    enum err err =
        tls_open(wanted->controller_tls, options->os, &cluster.take_controller_tls, &why);
    if (!err)
        err = tls_open(wanted->between_tls, options->os, &cluster.take_between_tls, &why);
    if (err)
        security_tls_unref(cluster.take_controller_tls);
    else
        err = cluster_open(&cluster, out, &why);
    if (err) {
        diag_set(diag, "cannot join the cluster: %s", why.text);
        return err;
    }
    kafka_join(parts->kafka, *out, &cluster);
    creation_prepare(*out, wanted);
    if (!wanted->holds_partitions)
        return ERR_OK;
    broker_attach(parts->broker, *out);
    registry_attach(*out, cluster.reactor);
    return ERR_OK;
}

static void entry_found(void *arg, const char *name, bool is_directory)
{
    *(bool *)arg &= strcmp(name, "lost+found") == 0;
}

static int mark_set(struct os *os, const char *dir, const char *path, bool is_member)
{
    int fd = is_member ? os->ops->open(os, path, OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_EXCLUSIVE)
                       : os->ops->unlink(os, path);
    if (fd < 0)
        return fd == (is_member ? -EEXIST : -ENOENT) ? 0 : fd;
    if (is_member)
        (void)os->ops->close(os, fd);
    fd = os->ops->open(os, dir, OS_OPEN_READ | OS_OPEN_DIRECTORY);
    if (fd < 0)
        return fd;
    int error = os->ops->fsync(os, fd);
    (void)os->ops->close(os, fd);
    return error;
}

enum err server_cluster_mark(const struct server_options *options, bool is_open, struct diag *diag)
{
    struct os *os = options->os;
    bool is_member = options->settings->cluster.is_on, is_empty = true;
    struct text path;
    /* To a node that founds its cluster, the mark without cluster.setup means an earlier one. */
    if (!is_open && (!is_member || options->settings->cluster.is_self_managed ||
                     os->ops->mkdir(os, options->data_dir) < 0 ||
                     os->ops->list(os, options->data_dir, entry_found, &is_empty) < 0 || !is_empty))
        return ERR_OK; /* server_open() reports any problem with the directory */
    text_init(&path);
    text_add_format(&path, "%s/" DATA_MEMBER_FILE, options->data_dir);
    int error = path.failed ? -ENOMEM : mark_set(os, options->data_dir, path.data, is_member);
    text_deinit(&path);
    if (error == 0)
        return ERR_OK;
    diag_set(diag, "cannot %s %s/" DATA_MEMBER_FILE ": %s", is_member ? "create" : "remove",
             options->data_dir, err_text(err_from_errno(-error)));
    return err_from_errno(-error);
}

const char *server_cluster_notice(const struct server_settings *settings)
{
    if (!settings->cluster.is_implied)
        return NULL;
    if (settings->cluster.is_on)
        return "process.roles=broker: this node joins the cluster as a broker and waits for its "
               "controllers; set leat.cluster.member=no for a standalone server";
    return "the settings describe a broker of a cluster, but the data directory belongs to a "
           "standalone server: this node stays standalone, and the cluster does not see its "
           "records; set leat.cluster.member=no to confirm that, or leat.cluster.member=broker to "
           "join";
}
