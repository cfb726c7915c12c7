// Combines the state of the replicas, the voters and the broker's registration.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/verdict.h"

#include "cluster/admin.h"
#include "cluster/state.h"
#include "cluster/voters.h"

#define SILENT_SESSIONS 2 /* an election takes less */

static const char no_quorum[] =
    "no controller is active: a majority of the voters is down, or this node cannot reach them";

enum cluster_verdict cluster_verdict_stop(const struct cluster *cluster,
                                          struct cluster_safe_stop *out)
{
    const struct cluster_voters *voters = cluster->voters;
    const struct cluster_image *image = cluster_state_image(cluster);
    cluster_safe_stop_check(image, cluster->options.node_id, cluster->options.in_sync_min, out);
    if (out->why.text[0])
        return CLUSTER_VERDICT_REPLICAS;
    /* During an election, the last report still counts the voter that has failed. */
    if (voters && (cluster->quorum.leader_id < 0 ||
                   cluster_voters_current_count(voters) <= voters->count / 2)) {
        diag_set(&out->why, "%s", no_quorum);
        return CLUSTER_VERDICT_NO_QUORUM;
    }
    if (voters && cluster_voters_need(voters, cluster->options.node_id)) {
        diag_set(&out->why, "the controllers would have no majority without this node's");
        return CLUSTER_VERDICT_VOTER;
    }
    return CLUSTER_VERDICT_SAFE;
}

const char *cluster_verdict_waiting(const struct cluster *cluster)
{
    if (cluster->voters && cluster->voters->moved.text[0] && !cluster_state_image(cluster))
        return cluster->voters->moved.text;
    return cluster->why.text[0] && !cluster_state_image(cluster) ? cluster->why.text : NULL;
}

const char *cluster_verdict_halt(const struct cluster *cluster)
{
    return cluster && cluster->halt.text[0] ? cluster->halt.text : NULL;
}

void cluster_verdict_on_halt(struct cluster *cluster, void (*fn)(void *arg, const char *why),
                             void *arg)
{
    cluster->on_halt = fn;
    cluster->halt_arg = arg;
}

bool cluster_verdict_is_unfenced(const struct cluster *cluster)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    struct kafka_register_broker_record broker;
    struct arena arena;
    if (!image || !cluster->lifecycle || !cluster_lifecycle_is_in_image(cluster->lifecycle, image))
        return false;
    arena_init(&arena, 0);
    bool is_unfenced =
        cluster_image_broker(image, cluster->options.node_id, &arena, &broker) && !broker.fenced;
    arena_deinit(&arena);
    return is_unfenced;
}

const char *cluster_verdict_health(const struct cluster *cluster)
{
    if (!cluster->voters)
        return NULL;
    if (!cluster_admin_is_current(cluster, SILENT_SESSIONS * cluster->options.session_ms))
        return no_quorum;
    if (cluster_voters_broker_state(cluster->voters, cluster->options.node_id) !=
        CLUSTER_VOTERS_BROKER_LIVE)
        return "the controllers do not count this node as a live broker";
    return NULL;
}

static bool has_id(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* After the replacement of a disk, the old controller seems current for some seconds. It is then
 * removed from the voters, and the new one joins them still later. */
static bool is_controller_behind(const struct cluster_voters *voters, int32_t node_id)
{
    for (size_t i = 0; i < voters->count; i++)
        if (voters->list[i].id == node_id + CLUSTER_VOTERS_ID_BASE)
            return !voters->list[i].is_current || !voters->list[i].has_advanced;
    return voters->count == 0 || voters->is_candidate;
}

const char *cluster_verdict_lag(const struct cluster *cluster, bool is_disk_full)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    const struct kafka_partition_record *partition;
    struct cluster_image_walk walk;
    int32_t node_id = cluster->options.node_id;
    if (!image || !cluster->lifecycle ||
        cluster_lifecycle_state(cluster->lifecycle) != CLUSTER_STATE_RUNNING)
        return "this node is not a running broker of its cluster";
    const char *why = cluster_verdict_health(cluster);
    if (why)
        return why;
    if (cluster->voters && is_controller_behind(cluster->voters, node_id))
        return "this node's controller is not current";
    cluster_image_walk_begin(image, &walk);
    while ((partition = cluster_image_walk_next(&walk)))
        if (partition->leader >= 0 && !has_id(partition->isr, partition->isr_count, node_id) &&
            has_id(partition->replicas, partition->replicas_count, node_id) &&
            (!is_disk_full || partition->isr_count > 1))
            why = "a replica on this node is not in sync";
    return why;
}
