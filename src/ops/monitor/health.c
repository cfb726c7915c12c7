// Counts the nodes and voters in a member's report, and writes their metrics.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/health.h"

#include "cluster/voters.h"
#include "lib/base/exposition.h"
#include "lib/json/json.h"
#include "nats/auth/operator.h"
#include "nats/nats.h"
#include "ops/monitor/pages.h"

static const struct json_node *first_of(const struct json_node *report, const char *key)
{
    const struct json_node *list = json_get(report, key);
    return list ? list->first : NULL;
}

bool monitor_health_read(struct slice report, struct monitor_health *out)
{
    struct json_node *root = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    if (!report.data || json_parse(report, JSON_TREE_UNIQUE, &arena, &root)) {
        arena_deinit(&arena);
        return false;
    }
    int64_t node_id = json_get_int(root, "node_id"), controller = json_get_int(root, "controller");
    *out = (struct monitor_health){
        .lacks_controller = controller < 0 || json_is(json_get(root, "has_quorum"), JSON_FALSE),
        .is_controller = json_get(root, "voters") && controller == node_id + CLUSTER_VOTERS_ID_BASE,
        .is_first = true};
    for (const struct json_node *each = first_of(root, "brokers"); each; each = each->next) {
        bool is_fenced = json_is(json_get(each, "fenced"), JSON_TRUE);
        out->nodes++;
        out->nodes_fenced += is_fenced;
        out->is_first &= is_fenced || json_get_int(each, "id") >= node_id;
    }
    for (const struct json_node *each = first_of(root, "voters"); each; each = each->next) {
        out->voters++;
        out->voters_behind += !json_is(json_get(each, "current"), JSON_TRUE);
    }
    arena_deinit(&arena);
    return true;
}

void monitor_health_write(const struct monitor_health *health, enum admin_topics_names names,
                          struct text *out)
{
    if (names == ADMIN_TOPICS_REDPANDA) {
        exposition_gauge(out, "redpanda_cluster_brokers",
                         "Brokers of the cluster, including fenced ones.", health->nodes);
        return;
    }
    if (names == ADMIN_TOPICS_KAFKA) {
        exposition_gauge(out, "kafka_brokers", "Brokers of the cluster that are not fenced.",
                         health->nodes - health->nodes_fenced);
        exposition_gauge(out, "kafka_controller_kafkacontroller_activecontrollercount",
                         "Whether this node runs the active controller: 1 or 0.",
                         health->is_controller);
        return;
    }
    exposition_gauge(out, "leat_cluster_nodes",
                     "Nodes of the cluster, including fenced ones; 1 on a standalone server.",
                     health->nodes);
    exposition_gauge(out, "leat_cluster_nodes_fenced",
                     "Nodes of the cluster that are down or do not serve clients.",
                     health->nodes_fenced);
    exposition_gauge(out, "leat_cluster_voters",
                     "Voters of the controller quorum; 0 unless Leat runs the controllers.",
                     health->voters);
    exposition_gauge(out, "leat_cluster_voters_behind",
                     "Voters that are down, or not known to have the whole metadata log.",
                     health->voters_behind);
    exposition_gauge(out, "leat_cluster_controller_missing",
                     "Whether this node is a member that reaches no active controller: 1 or 0.",
                     health->lacks_controller);
}

bool monitor_health_has_lapsed(const struct monitor_pages *pages, struct diag *out_why)
{
    const struct core *core = reactor_core(pages->options.reactor, 0);
    struct nats_config *config = nats_config_now(pages->options.nats);
    bool has_lapsed = nats_operator_all_lapsed(config, core_wall_ms(core) / 1000, out_why);
    nats_config_unref(config);
    return has_lapsed;
}
