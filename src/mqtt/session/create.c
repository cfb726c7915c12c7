// Creates the topic __mqtt, as a local topic or with replicas on the Leat nodes of the cluster.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "broker/query_names.h"
#include "cluster/query_nodes.h"
#include "lib/base/units.h"
#include "mqtt/session/state.h"

#define GATHER_MS 3000 /* for nodes that are starting together */
#define PAUSE_MS  500  /* after a request, so that the metadata can show its result */

/* Only the shard removes records, by moving the log's start. */
static const char *const settings[][2] = {
    {"cleanup.policy", "delete"},     {"retention.ms", "-1"},
    {"retention.bytes", "-1"},        {"segment.bytes", "134217728"},
    {"compression.type", "producer"}, {"max.message.bytes", "134217728"},
};

static void creation_end(struct mqtt_service *service, enum err err, const char *why)
{
    service->host.is_creating = false;
    if (err && err != ERR_EXISTS && err != ERR_CANCELLED && !service->is_closed)
        mqtt_host_complain(service, "create", err, why);
    mqtt_service_wake(service);
}

static void local_done(struct broker_call *call)
{
    creation_end(CONTAINER_OF(call, struct mqtt_service, host.create.call), call->err,
                 call->diag.text);
}

static void local_create(struct mqtt_service *service)
{
    struct mqtt_host *host = &service->host;
    for (size_t i = 0; i < COUNT_OF(settings); i++)
        host->settings[i] =
            (struct broker_setting_pair){slice_text(settings[i][0]), slice_text(settings[i][1])};
    host->create = (struct broker_topic_create){.call.done = local_done,
                                                .name = SLICE_LITERAL(BROKER_QUERY_NAMES_MQTT),
                                                .partition_count = 1,
                                                .replication_factor = -1,
                                                .settings = host->settings,
                                                .setting_count = COUNT_OF(settings),
                                                .internal = true};
    host->is_creating = true;
    broker_topic_create(service->core, &host->create);
}

static void cluster_done(struct cluster_admin *admin)
{
    struct mqtt_service *service = CONTAINER_OF(admin, struct mqtt_service, host.admin);
    if (!service->is_closed)
        service->host.gather_ns = core_now_ns(service->core) + PAUSE_MS * NS_PER_MS;
    creation_end(service, admin->err, admin->error.text);
}

/* Returns the number of replicas, or 0 while nodes are missing. A node that is down or cordoned
 * gets a replica if the others are too few, because the topic is not extended later. */
static size_t replicas_choose(struct mqtt_service *service, const struct cluster_query_nodes *nodes)
{
    struct mqtt_host *host = &service->host;
    uint64_t now_ns = core_now_ns(service->core);
    size_t count = (size_t)MIN(MAX(service->options.replica_count, 0), MQTT_REPLICAS_MAX);
    size_t node_count = nodes->count + nodes->cordoned_count;
    if (host->gather_ns == 0 &&
        nodes->live_count + nodes->cordoned_count < (count ? count : CLUSTER_QUERY_NODES_REPLICAS))
        host->gather_ns = now_ns + GATHER_MS * NS_PER_MS;
    if (count == 0)
        count = nodes->is_founded ? CLUSTER_QUERY_NODES_REPLICAS
                                  : MIN(node_count, (size_t)CLUSTER_QUERY_NODES_REPLICAS);
    if (now_ns < host->gather_ns || nodes->live_count == 0)
        return 0;
    if (node_count < count) {
        mqtt_host_complain(service, "create", ERR_LIMIT,
                           "it needs more replicas than there are nodes");
        return 0;
    }
    memcpy(host->replicas, nodes->ids, count * sizeof(*nodes->ids));
    return count;
}

static void cluster_create(struct mqtt_service *service, size_t replica_count)
{
    struct mqtt_host *host = &service->host;
    struct cluster_admin_setting *setting = host->cluster_settings;
    _Static_assert(COUNT_OF(settings) + 2 <= COUNT_OF(host->cluster_settings), "too many settings");
    (void)snprintf(host->in_sync_min, sizeof(host->in_sync_min), "%d", (int)replica_count / 2 + 1);
    for (size_t i = 0; i < COUNT_OF(settings); i++)
        *setting++ = (struct cluster_admin_setting){.name = slice_text(settings[i][0]),
                                                    .value = slice_text(settings[i][1])};
    *setting++ = (struct cluster_admin_setting){.name = SLICE_LITERAL("min.insync.replicas"),
                                                .value = slice_text(host->in_sync_min)};
    *setting++ = (struct cluster_admin_setting){
        .name = SLICE_LITERAL("unclean.leader.election.enable"), .value = SLICE_LITERAL("false")};
    host->admin =
        (struct cluster_admin){.done = cluster_done,
                               .kind = CLUSTER_ADMIN_CREATE,
                               .topic = SLICE_LITERAL(BROKER_QUERY_NAMES_MQTT),
                               .replicas = host->replicas,
                               .replica_count = replica_count,
                               .settings = host->cluster_settings,
                               .setting_count = (size_t)(setting - host->cluster_settings)};
    host->is_creating = true;
    cluster_admin_send(service->options.cluster, &host->admin);
}

void mqtt_create_topic(struct mqtt_service *service)
{
    struct cluster_query_nodes nodes;
    struct arena arena;
    size_t count;
    if (service->host.is_creating || core_now_ns(service->core) < service->host.retry_ns)
        return;
    if (!service->peers) {
        local_create(service);
        return;
    }
    arena_init(&arena, 0);
    if (broker_cluster_is_known(service->core) &&
        cluster_query_nodes_list(service->options.cluster, &arena, &nodes) &&
        (count = replicas_choose(service, &nodes)) > 0)
        cluster_create(service, count);
    arena_deinit(&arena);
}
