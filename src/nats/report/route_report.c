// Describes the routes in /routez, /varz and the replies to $SYS.REQ.SERVER.PING.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/units.h"
#include "nats/delivery/describe.h"
#include "nats/report/parts.h"
#include "nats/report/report.h"
#include "nats/route/route.h"

/* Returns the next route to a peer. Start with NULL. */
static const struct nats_route *next_route(const struct nats *nats, const struct nats_route *after)
{
    if (!nats->routes)
        return NULL;
    const struct list *head = &nats->routes->all;
    for (struct list *node = after ? after->node.next : head->next; node != head; node = node->next)
        if (LIST_ENTRY(node, struct nats_route, node)->is_peer)
            return LIST_ENTRY(node, struct nats_route, node);
    return NULL;
}

void nats_route_report_traffic_of(const struct nats_route *route, const char *pending_key,
                                  struct json_writer *w)
{
    struct core *core = route->routes->home->core;
    uint64_t age_ns = core_now_ns(core) - route->opened_ns;
    uint64_t input_ns = route->input_ns; /* by the clock of the route's core */
    uint64_t idle_ns = core_now_ns(core) - MIN(input_ns, core_now_ns(core));
    struct nats_traffic traffic = {0};
    nats_route_count(route, &traffic);
    char ip[INET6_ADDRSTRLEN];
    uint16_t port = nats_describe_address(&route->peer_address, ip);
    json_text(w, "ip", ip);
    json_uint(w, "port", port);
    nats_describe_time(w, "start", core_wall_ms(core) - (int64_t)(age_ns / NS_PER_MS));
    nats_describe_time(w, "last_activity", core_wall_ms(core) - (int64_t)(idle_ns / NS_PER_MS));
    if (route->rtt_ns > 0)
        JSON_FORMAT(w, "rtt", "\"%lluµs\"", (unsigned long long)(route->rtt_ns / NS_PER_US));
    nats_report_duration(w, "uptime", age_ns / NS_PER_S);
    nats_report_duration(w, "idle", idle_ns / NS_PER_S);
    json_uint(w, pending_key, nats_route_pending_size(route));
    json_uint(w, "in_msgs", traffic.in_messages);
    json_uint(w, "out_msgs", traffic.out_messages);
    json_uint(w, "in_bytes", traffic.in_bytes);
    json_uint(w, "out_bytes", traffic.out_bytes);
    json_uint(w, "subscriptions", route->interest.count);
}

static void add_subject(void *arg, struct slice account, struct slice subject, bool is_queue)
{
    json_string(arg, NULL, subject);
}

static void add_route(const struct nats_route *route, bool has_subscriptions, struct json_writer *w)
{
    json_object(w, NULL);
    json_uint(w, "rid", route->id);
    json_string(w, "remote_id", route->info.peer.id);
    json_string(w, "remote_name", route->info.peer.name);
    json_bool(w, "did_solicit", route->is_solicited);
    json_bool(w, "is_configured",
              nats_route_seed_host(route->routes, route->info.peer.id).data != NULL);
    nats_route_report_traffic_of(route, "pending_size", w);
    if (has_subscriptions) {
        json_array(w, "subscriptions_list");
        nats_route_interest_visit(route, add_subject, w);
        json_end(w);
    }
    json_text(w, "compression", "off");
    json_uint(w, "core", nats_peers_core(route->routes->home->peers, route->place));
    const struct nats_core *home = route->routes->home;
    json_flag(w, "shares_replies",
              home->is_guarded && !home->shares_replies && !route->info.peer.names_askers);
    json_end(w);
}

static void add_rules(struct json_writer *w, const char *key, const struct security_rules *rules)
{
    if (!rules->is_set && rules->count == 0)
        return;
    json_array(w, key);
    for (size_t i = 0; i < rules->count; i++)
        json_string(w, NULL, rules->items[i].subject);
    json_end(w);
}

static void add_permission(struct json_writer *w, const char *key,
                           const struct security_rules *allow, const struct security_rules *deny)
{
    if (!allow->is_set && deny->count == 0)
        return;
    json_object(w, key);
    add_rules(w, "allow", allow);
    add_rules(w, "deny", deny);
    json_end(w);
}

void nats_route_report_page(struct nats *nats, bool has_subscriptions, bool shows_rules,
                            nats_report_fn fn, void *arg)
{
    struct nats_report_identity server;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    nats_report_identity(nats, &server);
    nats_report_head(nats, w);
    json_string(w, "server_name", server.name);
    const struct security_permissions *rules =
        nats->routes ? nats->routes->config->cluster.permissions : NULL;
    if (rules && shows_rules) {
        add_permission(w, "import", &rules->publish_allow, &rules->publish_deny);
        add_permission(w, "export", &rules->subscribe_allow, &rules->subscribe_deny);
    }
    json_uint(w, "num_routes", nats->routes ? nats->routes->peer_count : 0);
    json_array(w, "routes");
    for (const struct nats_route *route = NULL; (route = next_route(nats, route));)
        add_route(route, has_subscriptions, w);
    json_end(w);
    json_end(w);
    fn(arg, text.failed ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
}

void nats_route_report_stats(const struct nats *nats, struct json_writer *w)
{
    json_uint(w, "active_servers",
              1 + (nats->routes ? nats->routes->peer_count : 0) +
                  nats_gateway_report_server_count(nats));
    nats_gateway_report_stats(nats, w);
    if (!next_route(nats, NULL))
        return;
    json_array(w, "routes");
    for (const struct nats_route *route = NULL; (route = next_route(nats, route));) {
        struct nats_traffic traffic = {0};
        nats_route_count(route, &traffic);
        json_object(w, NULL);
        json_uint(w, "rid", route->id);
        json_string(w, "name", route->info.peer.name);
        nats_describe_traffic(w, "sent", traffic.out_messages, traffic.out_bytes);
        nats_describe_traffic(w, "received", traffic.in_messages, traffic.in_bytes);
        json_uint(w, "pending", nats_route_pending_size(route));
        json_end(w);
    }
    json_end(w);
}

uint64_t nats_route_report_subscriptions(const struct nats *nats)
{
    uint64_t sum = 0;
    for (const struct nats_route *route = NULL; (route = next_route(nats, route));)
        sum += route->client_sub_count + route->summarized_count;
    return sum;
}

static void count_all(const struct nats_routes *routes, struct nats_traffic *sum)
{
    if (!routes)
        return;
    sum->in_messages += routes->past.in_messages;
    sum->in_bytes += routes->past.in_bytes;
    sum->out_messages += routes->past.out_messages;
    sum->out_bytes += routes->past.out_bytes;
    list_for_each (node, &routes->all)
        if (LIST_ENTRY(node, struct nats_route, node)->is_peer)
            nats_route_count(LIST_ENTRY(node, struct nats_route, node), sum);
}

struct nats_traffic nats_route_report_traffic(const struct nats *nats)
{
    struct nats_traffic sum = {0};
    count_all(nats->routes, &sum);
    count_all(nats->gateways, &sum);
    return sum;
}

static void add_words(struct json_writer *w, const char *key, struct text *take_words)
{
    struct slice rest = text_slice(take_words), word;
    if (rest.size > 0) {
        json_array(w, key);
        while (wire_nats_route_next_word(&rest, &word))
            json_string(w, NULL, word);
        json_end(w);
    }
    text_deinit(take_words);
}

void nats_route_report_varz(const struct nats *nats, struct json_writer *w)
{
    const struct nats_routes *routes = nats->routes;
    json_uint(w, "routes", routes ? routes->peer_count : 0);
    json_uint(w, "remotes", routes ? routes->peer_count : 0);
    if (!routes) {
        json_raw(w, "cluster", SLICE_LITERAL("{}"));
        return;
    }
    const struct nats_config_cluster *cluster = &routes->config->cluster;
    struct text client_urls = {0}, urls = {0};
    nats_peers_add_urls(routes->home, NATS_KIND_STANDARD,
                        routes->local_host[0] ? routes->local_host : nats->host, &client_urls);
    add_words(w, "connect_urls", &client_urls);
    json_object(w, "cluster");
    json_string(w, "name", routes->cluster_name);
    json_text(w, "addr", routes->host);
    json_uint(w, "cluster_port", routes->self.port);
    JSON_FORMAT(w, "auth_timeout", "%g", cluster->auth_timeout_ms / 1000.0);
    for (size_t i = 0; i < cluster->route_count; i++) {
        text_add_text(&urls, " ");
        nats_peers_add_address(&urls, cluster->routes[i].host, cluster->routes[i].port);
    }
    add_words(w, "urls", &urls);
    json_flag(w, "tls_required", routes->tls[0] != NULL);
    json_flag(w, "tls_verify", routes->tls[0] != NULL);
    json_end(w);
}
