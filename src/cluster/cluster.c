// Discovers and stores the cluster id, then starts the metadata observer and registers the broker.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/configs.h"
#include "cluster/control/identity.h"
#include "cluster/state.h"
#include "cluster/verdict.h"
#include "cluster/voters.h"
#include "lib/base/units.h"
#include "lib/wire/kafka_describe_cluster.h"

#define REQUEST_TIMEOUT_MS 2000
#define RETRY_MS           500
#define RECHECK_MS         100
#define CORDON_LEVEL       30 /* metadata.version 4.3 adds cordoning (KIP-1066) */
#define CONTROLLERS        2  /* endpoint_type of DescribeCluster (KIP-919) */

static struct logger *logger_of(const struct cluster *cluster)
{
    return core_logger(cluster->core);
}

static void retry(struct cluster *cluster)
{
    core_timer_set(cluster->core, &cluster->timer,
                   core_now_ns(cluster->core) + RETRY_MS * NS_PER_MS);
}

/* --- cluster identity ------------------------------------------------------------------------- */

static void begin(struct cluster *cluster)
{
    struct slice id = slice_text(cluster->identity.cluster_id);
    cluster_channel_free(cluster->channel);
    cluster->channel = NULL;
    if (!cluster->is_observing)
        cluster_observer_start(cluster->observer, id);
    cluster->is_observing = true;
    cluster_lifecycle_start(cluster->lifecycle, id);
}

/* A write of cluster.properties on a worker thread; it may outlive the cluster. */
struct writing {
    struct core_work work;
    struct cluster *cluster; /* NULL once the cluster is closed */
    struct cluster_identity identity;
    const char *data_dir;
    enum err err;
};

static void writing_run(struct core_work *work)
{
    struct writing *writing = CONTAINER_OF(work, struct writing, work);
    writing->err =
        cluster_identity_write(core_os(work->core), writing->data_dir, &writing->identity);
}

static void writing_done(struct core *core, struct core_work *work)
{
    struct writing *writing = CONTAINER_OF(work, struct writing, work);
    struct cluster *cluster = writing->cluster;
    enum err err = writing->err;
    free(writing);
    if (!cluster)
        return;
    cluster->writing = NULL;
    if (!err) {
        begin(cluster);
        return;
    }
    log_error(logger_of(cluster), "cluster", "cannot write cluster.properties: %s", err_text(err));
    cluster->identity.cluster_id[0] = 0;
    retry(cluster);
}

static void identity_store(struct cluster *cluster)
{
    struct writing *writing = calloc(1, sizeof(*writing));
    if (!writing) {
        cluster->identity.cluster_id[0] = 0;
        retry(cluster);
        return;
    }
    writing->work = (struct core_work){.run = writing_run, .done = writing_done};
    writing->cluster = cluster;
    writing->identity = cluster->identity;
    writing->data_dir = cluster->options.data_dir;
    cluster->writing = writing;
    core_work_submit(cluster->core, CORE_LANE_BULK, &writing->work);
}

/* Controllers are tried in turn and may fail in different ways; each kind is logged once. */
enum refusal { REFUSAL_SILENT = 1, REFUSAL_ERROR = 2, REFUSAL_OTHER = 4 };

static const char *describe_need(int16_t code)
{
    if (code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return " (the request needs Alter on the cluster)";
    return code == KAFKA_UNSUPPORTED_VERSION ? " (the request needs metadata.version 3.7)" : "";
}

static void identity_take(struct cluster *cluster, struct slice id)
{
    cluster->why.text[0] = 0;
    memcpy(cluster->identity.cluster_id, id.data, id.size);
    cluster->identity.cluster_id[id.size] = 0;
    log_info(logger_of(cluster), "cluster", "joining the cluster %s as broker %d",
             cluster->identity.cluster_id, cluster->options.node_id);
    identity_store(cluster);
}

/* Tries the configured cluster id. Controllers send metadata only to a node that gives the right
 * id, and the id is stored only after metadata has arrived, so a mistyped id does not persist. */
static void identity_try(struct cluster *cluster)
{
    struct slice id = slice_text(cluster->options.cluster_id);
    if (cluster->is_observing) { /* retry after a failed write */
        identity_take(cluster, id);
        return;
    }
    diag_set(&cluster->why, "waiting for a controller of the cluster %s",
             cluster->options.cluster_id);
    cluster->is_observing = cluster->is_unconfirmed = true;
    cluster_observer_start(cluster->observer, id);
}

static void described(void *arg, const void *message, const char *why)
{
    struct cluster *cluster = arg;
    const struct kafka_describe_cluster_response *response = message;
    struct diag refusal = {""};
    if (!response)
        diag_set(&refusal,
                 "waiting for a controller, since no controller responds: %s (set "
                 "leat.cluster.member=no for a standalone server)",
                 why);
    else if (response->error_code != KAFKA_NONE)
        diag_set(&refusal,
                 "the controller did not report the cluster id: error %d%s; set leat.cluster.id "
                 "to the cluster's id",
                 response->error_code, describe_need(response->error_code));
    else if (response->cluster_id.size == 0 || response->cluster_id.size > CLUSTER_ID_SIZE_MAX)
        diag_set(&refusal, "the controller reported an invalid cluster id");
    if (refusal.text[0]) {
        enum refusal kind = !response              ? REFUSAL_SILENT
                            : response->error_code ? REFUSAL_ERROR
                                                   : REFUSAL_OTHER;
        if (!(cluster->errors_logged & kind))
            log_warn(logger_of(cluster), "cluster", "%s", refusal.text);
        cluster->errors_logged |= kind;
        cluster->why = refusal;
        cluster_quorum_lose(&cluster->quorum);
        retry(cluster);
        return;
    }
    identity_take(cluster, response->cluster_id);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster *cluster = CONTAINER_OF(timer, struct cluster, timer);
    if (cluster->identity.cluster_id[0]) {
        begin(cluster);
        return;
    }
    if (cluster->options.cluster_id) {
        identity_try(cluster);
        return;
    }
    kafka_describe_cluster_request_init(&cluster->request);
    cluster->request.endpoint_type = CONTROLLERS;
    struct cluster_request outgoing = {
        .request = &kafka_describe_cluster_request_codec,
        .message = &cluster->request,
        .response = &kafka_describe_cluster_response_codec,
        .version_min = 1,
        .timeout_ms = REQUEST_TIMEOUT_MS,
        .done = described,
        .arg = cluster,
    };
    cluster_channel_send(cluster->channel, cluster_quorum_target(&cluster->quorum), &outgoing);
}

/* --- components ------------------------------------------------------------------------------- */

static bool must_fence(const struct cluster *cluster)
{
    bool is_idle = cluster->is_assigned && !cluster->can_lead;
    return cluster->halt.text[0] || cluster->has_failed || cluster->lacks_acls || is_idle;
}

static void fence(struct cluster *cluster)
{
    cluster->is_fencing = must_fence(cluster);
    cluster_lifecycle_fence(cluster->lifecycle, cluster->is_fencing);
}

/* Fences this node, so that other brokers take over and the operator can investigate. */
static void on_offline(void *arg)
{
    struct cluster *cluster = arg;
    if (cluster->has_failed)
        return;
    cluster->has_failed = true;
    diag_set(&cluster->why, "a log is no longer writable");
    log_error(logger_of(cluster), "cluster",
              "the log of a partition that broker %d leads is no longer writable: the broker "
              "fences itself until it is restarted",
              cluster->options.node_id);
    fence(cluster);
}

/* Returns a number that changes whenever the level of a feature does. */
static uint64_t features_of(const struct cluster_image *image)
{
    uint64_t levels = 0;
#define CLUSTER_FEATURE(name, low, high)                                                           \
    levels = levels << 8 | (uint8_t)cluster_image_feature(image, name);
#include "cluster/metadata/features.def"
#undef CLUSTER_FEATURE
    return levels;
}

/* Applies metadata changes to the replicas, and then to the topics that clients see. */
static void replicas_follow(struct cluster *cluster, const struct cluster_image *image, bool is_all)
{
    const struct cluster_leaders_ops *ops = cluster->options.leaders;
    uint64_t features = features_of(image);
    bool has_changed = cluster->here_changes != cluster_image_here_changes(image) ||
                       cluster->topic_changes != cluster_image_topic_changes(image) ||
                       cluster->features != features;
    cluster->features = features;
    cluster->here_changes = cluster_image_here_changes(image);
    cluster->topic_changes = cluster_image_topic_changes(image);
    cluster_replication_update(cluster->replication, is_all);
    if (ops && (is_all || has_changed) && !ops->updated(cluster->core, image))
        cluster_recheck(cluster);
}

/* The lease or this node's state may have changed. */
static void on_standing(void *arg)
{
    struct cluster *cluster = arg;
    /* Invariant 6: the heartbeats know of every reason to be fenced. */
    CHECK(cluster->is_fencing == must_fence(cluster));
    cluster_replication_update(cluster->replication, false);
}

void cluster_recheck(struct cluster *cluster)
{
    if (cluster->observer)
        core_timer_set(cluster->core, &cluster->recheck,
                       core_now_ns(cluster->core) + RECHECK_MS * NS_PER_MS);
}

static void acls_follow(struct cluster *cluster, const struct cluster_image *image)
{
    uint64_t changes = cluster_image_acl_changes(image);
    if (cluster->image_adopted == image && cluster->acl_changes == changes)
        return;
    cluster->acl_changes = changes;
    cluster->image_adopted =
        cluster->options.adopt_acls(cluster->options.adopt_arg, image) ? image : NULL;
    if (!cluster->image_adopted)
        cluster_recheck(cluster);
    /* A node without the current ACLs must not lead: it would deny clients or apply stale ACLs. */
    cluster->lacks_acls = !cluster->image_adopted;
    fence(cluster);
}

/* Passes the image to `adopt` unless it has seen this change. */
static void changes_follow(struct cluster *cluster, const struct cluster_image *image,
                           bool (*adopt)(struct core *core, const struct cluster_image *image),
                           uint64_t changes, uint64_t *seen)
{
    if (!adopt || *seen == changes)
        return;
    if (adopt(cluster->core, image))
        *seen = changes;
    else
        cluster_recheck(cluster);
}

/* Returns false while the node has never had the masks. It then shows no topic to its clients. */
static bool tables_follow(struct cluster *cluster, const struct cluster_image *image)
{
    /* The ACLs come after these, because clients are served as soon as the ACLs are known. */
    changes_follow(cluster, image, cluster->options.adopt_defaults,
                   cluster_image_default_changes(image) + 1, &cluster->default_changes);
    if (cluster->options.adopt_defaults && cluster->default_changes == 0)
        return false;
    changes_follow(cluster, image, cluster->options.adopt_users, cluster_image_user_changes(image),
                   &cluster->user_changes);
    acls_follow(cluster, image);
    changes_follow(cluster, image, cluster->options.adopt_quotas,
                   cluster_image_quota_changes(image), &cluster->quota_changes);
    return true;
}

static void recheck_run(struct core *core, struct core_timer *timer)
{
    struct cluster *cluster = CONTAINER_OF(timer, struct cluster, recheck);
    const struct cluster_image *image = cluster_observer_image(cluster->observer);
    if (image && tables_follow(cluster, image))
        replicas_follow(cluster, image, true);
}

static void cordon_check(struct cluster *cluster, const struct cluster_image *image)
{
    if (!cluster->options.is_cordoned || cluster->is_cordon_logged ||
        cluster_image_feature(image, "metadata.version") >= CORDON_LEVEL)
        return;
    cluster->is_cordon_logged = true;
    log_warn(
        logger_of(cluster), "cluster",
        "the controllers ignore cordoned log directories below metadata.version 4.3, so they may "
        "place new replicas on broker %d: upgrade metadata.version, or assign replicas explicitly",
        cluster->options.node_id);
}

/* An administrator can assign replicas to a node even if it is cordoned. A node that does not lead
 * stays fenced while it has any, so that its replicas never join the ISR and delay writes. */
static void on_change(void *arg)
{
    struct cluster *cluster = arg;
    const struct cluster_image *image = cluster_observer_image(cluster->observer);
    size_t count = image ? cluster_image_here(image) : 0;
    if (count > 0 && !cluster->is_assigned && !cluster->can_lead)
        log_warn(logger_of(cluster), "cluster",
                 "%zu %s a replica on broker %d, which copies them and fences itself: "
                 "with leat.cluster.member=live it does not lead, and is never in sync",
                 count, count == 1 ? "partition has" : "partitions have", cluster->options.node_id);
    if (image && cluster->is_unconfirmed) {
        cluster->is_unconfirmed = false;
        identity_take(cluster, slice_text(cluster->options.cluster_id));
    }
    if (image) {
        cordon_check(cluster, image);
        bool has_masks = tables_follow(cluster, image);
        cluster_client_renew(cluster->client);
        if (has_masks)
            replicas_follow(cluster, image, false);
    }
    /* Without a report, the node would claim until its next poll that no controller is active. */
    if (cluster->voters && cluster_voters_current_count(cluster->voters) == 0)
        cluster_voters_describe(cluster->voters);
    cluster->is_assigned = count > 0;
    fence(cluster);
    cluster_configs_wake(cluster);
    list_for_each (node, &cluster->listeners) {
        struct cluster_listener *listener = LIST_ENTRY(node, struct cluster_listener, node);
        listener->changed(listener);
    }
}

void cluster_verdict_set_halt(struct cluster *cluster, const char *state, const char *why)
{
    if (cluster->halt.text[0])
        return;
    diag_set(&cluster->halt, "this node %s, and refuses all clients: %s", state, why);
    log_error(logger_of(cluster), "cluster", "%s", cluster->halt.text);
    fence(cluster);
    if (cluster->on_halt)
        cluster->on_halt(cluster->halt_arg, cluster->halt.text);
}

static void on_stop(void *arg, const char *why)
{
    cluster_verdict_set_halt(arg, "has stopped reading the cluster's metadata", why);
}

/* Records, before the first side log is created, that the directory may have some. */
static enum err identity_mark(struct cluster *cluster, struct diag *diag)
{
    if (cluster->identity.has_side_logs || !cluster->options.has_side_logs)
        return ERR_OK;
    cluster->identity.has_side_logs = true;
    enum err err = cluster_identity_write(core_os(cluster->core), cluster->options.data_dir,
                                          &cluster->identity);
    if (err)
        diag_set(diag, "cannot write cluster.properties: %s", err_text(err));
    return err;
}

/* Reads the data directory's identity, or generates a directory id if it has none. */
static enum err identity_open(struct cluster *cluster, struct diag *diag)
{
    const struct cluster_options *options = &cluster->options;
    struct cluster_identity *identity = &cluster->identity;
    struct os *os = core_os(cluster->core);
    uint8_t random[sizeof(identity->directory_id.bytes)];
    if (options->cluster_id && strlen(options->cluster_id) > CLUSTER_ID_SIZE_MAX) {
        diag_set(diag, "leat.cluster.id is longer than %d bytes", CLUSTER_ID_SIZE_MAX);
        return ERR_INVALID;
    }
    enum err err = cluster_identity_read(os, options->data_dir, identity, diag);
    if (err == ERR_NOT_FOUND) {
        os->ops->random(os, random, sizeof(random));
        identity->directory_id = uuid_from_random(random);
        identity->node_id = options->node_id;
        identity->has_side_logs = options->has_side_logs;
        return ERR_OK;
    }
    if (err)
        return err;
    if (identity->node_id != options->node_id)
        diag_set(diag, "the data directory belongs to the node %d, but node.id is %d",
                 identity->node_id, options->node_id);
    else if (options->cluster_id && strcmp(options->cluster_id, identity->cluster_id) != 0)
        diag_set(diag, "the data directory belongs to the cluster %s, but cluster.id is %s",
                 identity->cluster_id, options->cluster_id);
    else
        return identity_mark(cluster, diag);
    return ERR_INVALID;
}

static struct cluster_replication *replication_new(struct cluster *cluster,
                                                   const struct cluster_inter_broker *between)
{
    const struct cluster_options *options = &cluster->options;
    struct cluster_replication_options replication = {
        .homes = options->homes,
        .observer = cluster->observer,
        .lifecycle = cluster->lifecycle,
        .client = cluster->client,
        .between = *between,
        .throttles = &cluster->throttles,
        .node_id = options->node_id,
        .directory_id = cluster->identity.directory_id,
        .data_dir = options->data_dir,
        .lag_ms = options->lag_ms,
        .stall_ms = options->stall_ms,
        .in_sync_min = options->in_sync_min,
        .log_config = options->log_config,
        .leaders = options->leaders,
        .on_offline = on_offline,
        .arg = cluster,
    };
    return cluster_replication_new(&replication);
}

static int64_t epoch_load(void *replicas)
{
    return cluster_replicas_epoch(replicas);
}

static bool epoch_store(void *replicas, int64_t epoch)
{
    return cluster_replicas_epoch_store(replicas, epoch);
}

static const struct cluster_lifecycle_epoch_ops epoch_ops = {epoch_load, epoch_store};

static bool parts_open(struct cluster *cluster)
{
    const struct cluster_options *options = &cluster->options;
    struct cluster_observer_options observer = {
        .core = cluster->core,
        .quorum = &cluster->quorum,
        .client_id = cluster->observer_name,
        .node_id = options->node_id,
        .directory_id = cluster->identity.directory_id,
        .on_change = on_change,
        .on_fresh = on_standing,
        .on_stop = on_stop,
        .arg = cluster,
    };
    cluster->observer = cluster_observer_new(&observer);
    struct cluster_lifecycle_options lifecycle = {
        .core = cluster->core,
        .quorum = &cluster->quorum,
        .observer = cluster->observer,
        .client_id = cluster->name,
        .node_id = options->node_id,
        .directory_id = cluster->identity.directory_id,
        .rack = options->rack,
        .endpoints = options->endpoints,
        .endpoint_count = options->endpoint_count,
        .session_ms = options->session_ms,
        .heartbeat_ms = options->heartbeat_ms,
        .epoch_ops = options->leaders ? &epoch_ops : NULL,
        .epoch_arg = cluster_homes_at(options->homes, 0)->replicas,
        .on_response = on_standing,
        .arg = cluster,
        .stays_fenced = options->stays_fenced,
        .runs_queries = options->leaders && !options->stays_fenced,
        .is_cordoned = options->is_cordoned,
    };
    cluster->lifecycle = cluster_lifecycle_new(&lifecycle);
    if (cluster->lifecycle)
        cluster->incarnation = cluster_lifecycle_incarnation(cluster->lifecycle);
    struct cluster_inter_broker between = {
        cluster->observer, options->between, {options->take_between_tls, options->between_login}};
    cluster->strays = cluster_strays_new(cluster->core, options->data_dir,
                                         cluster_homes_at(options->homes, 0)->replicas);
    cluster->client = cluster_client_new(cluster->core, cluster->name, &cluster->quorum, &between);
    cluster->channel = cluster_channel_new(cluster->core, cluster->name, cluster->quorum.secure);
    cluster->can_lead = options->leaders != NULL;
    cluster->replication = replication_new(cluster, &between);
    return cluster->observer && cluster->lifecycle && cluster->client && cluster->channel &&
           cluster->strays && cluster->replication;
}

/* Starts from a task, because the core's clock does not advance until the core runs. */
static void task_run(struct core *core, struct core_task *task)
{
    timer_run(core, &CONTAINER_OF(task, struct cluster, task)->timer);
}

static void parts_close(struct cluster *cluster)
{
    if (cluster->writing)
        cluster->writing->cluster = NULL;
    cluster->writing = NULL;
    core_timer_cancel(cluster->core, &cluster->timer);
    core_task_cancel(&cluster->task);
    cluster_channel_free(cluster->channel);
    cluster_strays_free(cluster->strays);
    /* The callbacks of failed requests may send new ones, which must find no client. */
    struct cluster_client *client = cluster->client;
    cluster->client = NULL;
    cluster->can_lead = false;
    cluster_client_free(client);
    cluster_rpc_close(cluster);
    cluster_configs_close(cluster);
    cluster_lifecycle_free(cluster->lifecycle);
    cluster_observer_free(cluster->observer);
    cluster->strays = NULL;
    cluster->channel = NULL;
    cluster->lifecycle = NULL;
    cluster->observer = NULL;
    core_timer_cancel(cluster->core, &cluster->recheck);
}

/* Runs as a task, so that the lifecycle is not freed inside its own callback. */
static void leaving_run(struct core *core, struct core_task *task)
{
    struct cluster *cluster = CONTAINER_OF(task, struct cluster, leaving);
    cluster_client_end(cluster->client);
    cluster_replication_stop(cluster->replication, cluster->done, cluster->done_arg);
    if (cluster->options.leaders)
        (void)cluster->options.leaders->updated(core, NULL);
    parts_close(cluster);
}

enum err cluster_open(const struct cluster_options *options, struct cluster **out,
                      struct diag *diag)
{
    struct cluster *cluster = calloc(1, sizeof(*cluster));
    if (!cluster) {
        security_tls_unref(options->take_controller_tls);
        security_tls_unref(options->take_between_tls);
        diag_set(diag, "%s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    cluster->options = *options;
    cluster->core = reactor_core(options->reactor, 0);
    core_timer_init(&cluster->timer, timer_run);
    core_timer_init(&cluster->recheck, recheck_run);
    core_task_init(&cluster->task, task_run);
    core_task_init(&cluster->leaving, leaving_run);
    cluster_create_open(cluster);
    list_init(&cluster->descriptions);
    list_init(&cluster->listeners);
    list_init(&cluster->rpcs);
    cluster_throttle_all_init(&cluster->throttles, options->node_id);
    cluster->throttles.node_setting = options->node_setting;
    cluster->throttles.node_setting_arg = options->adopt_arg;
    list_init(&cluster->producer_ids.waiting);
    cluster_quorum_init(&cluster->quorum, options->controllers, options->controller_count);
    cluster->quorum.secure =
        (struct cluster_security){options->take_controller_tls, options->controller_login};
    (void)snprintf(cluster->name, sizeof(cluster->name), "%d", options->node_id);
    (void)snprintf(cluster->observer_name, sizeof(cluster->observer_name), "raft-client-%d",
                   options->node_id);
    enum err err = identity_open(cluster, diag);
    if (!err && !parts_open(cluster)) {
        diag_set(diag, "%s", err_text(ERR_NO_MEMORY));
        err = ERR_NO_MEMORY;
    }
    if (err) {
        cluster_close(cluster);
        return err;
    }
    if (options->controller_count > 0)
        core_task_post(cluster->core, &cluster->task);
    *out = cluster;
    return ERR_OK;
}

void cluster_set_controllers(struct cluster *cluster, const char *cluster_id,
                             const struct cluster_address *controllers, size_t count)
{
    struct cluster_quorum *quorum = &cluster->quorum;
    if (quorum->bootstrap_count == 0 && !cluster->is_leaving) {
        cluster->options.cluster_id = cluster_id;
        cluster->why.text[0] = 0;
        core_task_post(cluster->core, &cluster->task);
    }
    quorum->bootstrap = controllers;
    quorum->bootstrap_count = count;
    quorum->bootstrap_next %= count;
}

void cluster_set_why(struct cluster *cluster, const struct diag *why)
{
    cluster->why = *why;
}

void cluster_listen(struct cluster *cluster, struct cluster_listener *listener)
{
    list_push_back(&cluster->listeners, &listener->node);
}

struct cluster_homes *cluster_homes_of(const struct cluster *cluster)
{
    return cluster->options.homes;
}

const struct cluster_ops cluster_ops = {
    .metadata = cluster_state_image,
    .write_marker = cluster_markers_write,
    .get_producer_id = cluster_producer_ids_allocate,
    .create_topic = cluster_create_topic,
    .delete_topic = cluster_remove,
    .append = cluster_appends_send,
    .read = cluster_reads_send,
    .get_size = cluster_sizes_get,
    .list_groups = cluster_groups_list,
    .commit = cluster_commits_send,
    .send_share = cluster_shares_send,
};

static void left(void *arg)
{
    struct cluster *cluster = arg;
    core_task_post(cluster->core, &cluster->leaving);
}

void cluster_leave(struct cluster *cluster, void (*done)(void *arg), void *arg)
{
    cluster->is_leaving = true;
    cluster->done = done;
    cluster->done_arg = arg;
    cluster_lifecycle_leave(cluster->lifecycle, left, cluster);
}

void cluster_close(struct cluster *cluster)
{
    if (!cluster)
        return;
    cluster->is_closed = true;
    parts_close(cluster);
    cluster_create_close(cluster);
    cluster_replication_free(cluster->replication);
    core_task_cancel(&cluster->leaving);
    security_tls_unref(cluster->options.take_controller_tls);
    security_tls_unref(cluster->options.take_between_tls);
    while (list_pop_front(&cluster->listeners))
        continue;
    free(cluster);
}
