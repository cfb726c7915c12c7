// Describes the gateways in /gatewayz, /varz, the metrics and the replies to server pings.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/exposition.h"
#include "lib/base/units.h"
#include "nats/delivery/describe.h"
#include "nats/gateway/gateway.h"
#include "nats/report/parts.h"
#include "nats/report/report.h"

/* --- /gatewayz -------------------------------------------------------------------------------- */

static void add_connection(struct json_writer *w, const struct nats_route *route)
{
    json_object(w, "connection");
    json_uint(w, "cid", route->id);
    json_string(w, "name", route->info.peer.id);
    json_string(w, "server_name", route->info.peer.name);
    nats_route_report_traffic_of(route, "pending_bytes", w);
    json_uint(w, "core", nats_peers_core(route->routes->home->peers, route->place));
    json_end(w);
}

/* The subscriptions that the other cluster has in one account. */
struct account_interest {
    struct slice account;
    uint64_t count;
    uint64_t queue_count;
    struct text subjects; /* each after a blank */
};

struct census {
    const struct nats_report_gateways *options;
    struct map by_account;
    struct arena arena;
    bool has_failed;
};

static void count_subscription(void *arg, struct slice account, struct slice subject, bool is_queue)
{
    struct census *census = arg;
    struct account_interest *entry = map_get(&census->by_account, account);
    if (census->options->account.data && !slice_equal(account, census->options->account))
        return;
    if (!entry) {
        entry = arena_alloc_array(&census->arena, 1, sizeof(*entry));
        if (!entry || !map_put(&census->by_account, account, entry, NULL)) {
            census->has_failed = true;
            return;
        }
        entry->account = account;
    }
    entry->count++;
    entry->queue_count += is_queue;
    if (census->options->has_subscriptions) {
        text_add_text(&entry->subjects, " ");
        text_add(&entry->subjects, subject);
    }
}

static void open_account(struct json_writer *w, struct slice name)
{
    json_object(w, NULL);
    json_string(w, "name", name);
    json_text(w, "interest_mode", "Interest-Only");
}

static void add_their_accounts(struct json_writer *w, const struct nats_route *route,
                               const struct nats_report_gateways *options)
{
    struct census census = {.options = options};
    struct account_interest *entry;
    map_init(&census.by_account, core_random(route->routes->home->core));
    arena_init(&census.arena, 0);
    nats_route_interest_visit(route, count_subscription, &census);
    for (size_t at = 0; (entry = map_next(&census.by_account, &at));) {
        open_account(w, entry->account);
        json_uint(w, "num_subs", entry->count);
        json_uint_nonzero(w, "num_queue_subs", entry->queue_count);
        if (options->has_subscriptions)
            nats_gateway_info_add_urls(w, "subscriptions_list", &entry->subjects);
        json_end(w);
        text_deinit(&entry->subjects);
    }
    w->out->failed |= census.has_failed;
    map_deinit(&census.by_account);
    arena_deinit(&census.arena);
}

static void add_own_accounts(struct json_writer *w, const struct nats_route *route,
                             struct slice only)
{
    const struct slice *name;
    for (size_t at = 0; (name = map_next(&route->told_accounts, &at));) {
        if (only.data && !slice_equal(*name, only))
            continue;
        open_account(w, *name);
        json_end(w);
    }
}

/* Adds the members of a gateway's object. */
static void add_gateway(struct json_writer *w, const struct nats_route *route,
                        const struct nats_report_gateways *options)
{
    json_bool(w, "configured", route->region && route->region->spec);
    add_connection(w, route);
    if (!options->has_accounts && !options->account.data)
        return;
    json_array(w, "accounts");
    if (route->is_solicited)
        add_their_accounts(w, route, options);
    else
        add_own_accounts(w, route, options->account);
    json_end(w);
}

static const struct nats_route *next_from(const struct nats_gateways *gateways,
                                          const struct nats_route *after, struct slice name)
{
    do
        after = nats_gateway_next(gateways, after, false);
    while (after && !slice_equal(after->info.cluster, name));
    return after;
}

static bool is_selected(const struct nats_report_gateways *options, struct slice name)
{
    return !options->name.data || slice_equal(options->name, name);
}

static void add_outbound(struct json_writer *w, const struct nats_gateways *gateways,
                         const struct nats_report_gateways *options)
{
    for (const struct nats_route *at = NULL; (at = nats_gateway_next(gateways, at, true));) {
        if (!is_selected(options, at->info.cluster))
            continue;
        json_key_string(w, at->info.cluster);
        json_object(w, NULL);
        add_gateway(w, at, options);
        json_end(w);
    }
}

static void add_inbound(struct json_writer *w, const struct nats_gateways *gateways,
                        const struct nats_report_gateways *options)
{
    for (const struct nats_route *at = NULL; (at = nats_gateway_next(gateways, at, false));) {
        struct slice name = at->info.cluster;
        if (!is_selected(options, name) || next_from(gateways, NULL, name) != at)
            continue;
        json_key_string(w, name);
        json_array(w, NULL);
        for (const struct nats_route *each = at; each; each = next_from(gateways, each, name)) {
            json_object(w, NULL);
            add_gateway(w, each, options);
            json_end(w);
        }
        json_end(w);
    }
}

static bool is_reached(const struct nats_region *region)
{
    return region->route && region->route->is_peer;
}

void nats_gateway_report_page(struct nats *nats, const struct nats_report_gateways *options,
                              nats_report_fn fn, void *arg)
{
    const struct nats_gateways *gateways = nats->gateways ? nats_gateway_of(nats->gateways) : NULL;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    nats_report_head(nats, w);
    json_object(w, "outbound_gateways");
    if (gateways)
        add_outbound(w, gateways, options);
    json_end(w);
    json_object(w, "inbound_gateways");
    if (gateways)
        add_inbound(w, gateways, options);
    json_end(w);
    if (gateways) {
        json_string(w, "name", gateways->routes.cluster_name);
        json_text(w, "host", gateways->routes.host);
        json_uint(w, "port", gateways->routes.self.port);
        json_array(w, "unreachable");
        list_for_each (node, &gateways->regions) {
            const struct nats_region *region = LIST_ENTRY(node, struct nats_region, node);
            if (!is_reached(region) && is_selected(options, nats_gateway_name(region)))
                json_string(w, NULL, nats_gateway_name(region));
        }
        json_end(w);
    }
    json_end(w);
    fn(arg, text.failed ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
}

/* --- other reports ---------------------------------------------------------------------------- */

void nats_gateway_report_varz(const struct nats *nats, struct json_writer *w)
{
    if (!nats->gateways)
        return;
    const struct nats_gateways *gateways = nats_gateway_of(nats->gateways);
    const struct nats_config_cluster *port = gateways->routes.settings;
    json_object(w, "gateway");
    json_string(w, "name", port->name);
    json_text(w, "host", gateways->routes.host);
    json_uint(w, "port", gateways->routes.self.port);
    JSON_FORMAT(w, "auth_timeout", "%g", port->auth_timeout_ms / 1000.0);
    JSON_FORMAT(w, "tls_timeout", "%g", port->tls_timeout_ms / 1000.0);
    json_flag(w, "tls_required", gateways->routes.tls[0] != NULL);
    json_flag(w, "tls_verify", gateways->routes.tls[0] != NULL);
    json_uint_nonzero(w, "connect_retries", port->connect_retries);
    json_flag(w, "reject_unknown", gateways->config->rejects_unknown);
    json_array(w, "gateways");
    list_for_each (node, &gateways->regions) {
        const struct nats_region *region = LIST_ENTRY(node, struct nats_region, node);
        struct text urls = {0};
        if (!region->spec)
            continue;
        nats_gateway_region_add_urls(region, &urls);
        json_object(w, NULL);
        json_string(w, "name", nats_gateway_name(region));
        nats_gateway_info_add_urls(w, "urls", &urls);
        json_end(w);
        text_deinit(&urls);
    }
    json_end(w);
    json_end(w);
}

/* Adds the traffic of the connections from a cluster, and returns their number. */
static unsigned count_inbound(const struct nats_gateways *gateways, struct slice name,
                              struct nats_traffic *sum)
{
    unsigned count = 0;
    for (const struct nats_route *at = NULL; (at = next_from(gateways, at, name)); count++)
        nats_route_count(at, sum);
    return count;
}

size_t nats_gateway_report_server_count(const struct nats *nats)
{
    const struct nats_gateways *gateways = nats->gateways ? nats_gateway_of(nats->gateways) : NULL;
    size_t count = 0;
    for (const struct nats_route *at = NULL;
         gateways && (at = nats_gateway_next(gateways, at, true));)
        count += MAX(at->region->server_count, (size_t)1);
    return count;
}

void nats_gateway_report_stats(const struct nats *nats, struct json_writer *w)
{
    const struct nats_gateways *gateways = nats->gateways ? nats_gateway_of(nats->gateways) : NULL;
    if (!gateways || !nats_gateway_next(gateways, NULL, true))
        return;
    json_array(w, "gateways");
    for (const struct nats_route *at = NULL; (at = nats_gateway_next(gateways, at, true));) {
        struct nats_traffic traffic = {0};
        nats_route_count(at, &traffic);
        json_object(w, NULL);
        json_uint(w, "gwid", at->id);
        json_string(w, "name", at->info.cluster);
        json_uint(w, "inbound_connections", count_inbound(gateways, at->info.cluster, &traffic));
        nats_describe_traffic(w, "sent", traffic.out_messages, traffic.out_bytes);
        nats_describe_traffic(w, "received", traffic.in_messages, traffic.in_bytes);
        json_end(w);
    }
    json_end(w);
}

static void add_sample(struct text *out, const char *name, const struct nats_region *region,
                       double value)
{
    text_add_format(out, "%s{gateway=", name);
    exposition_label(out, nats_gateway_name(region));
    text_add_format(out, "} %.15g\n", value);
}

void nats_gateway_report_metrics(const struct nats *nats, struct text *out)
{
    if (!nats->gateways)
        return;
    const struct list *regions = &nats_gateway_of(nats->gateways)->regions;
    exposition_family(out, "leat_nats_gateway_connected", "gauge",
                      "1 if this server has a gateway to the other cluster.");
    list_for_each (node, regions) {
        const struct nats_region *region = LIST_ENTRY(node, struct nats_region, node);
        add_sample(out, "leat_nats_gateway_connected", region, is_reached(region));
    }
    exposition_family(out, "leat_nats_gateway_rtt_seconds", "gauge",
                      "Round trip to the other cluster, as measured by the last ping.");
    list_for_each (node, regions) {
        const struct nats_region *region = LIST_ENTRY(node, struct nats_region, node);
        if (is_reached(region) && region->route->rtt_ns > 0)
            add_sample(out, "leat_nats_gateway_rtt_seconds", region,
                       (double)region->route->rtt_ns / NS_PER_S);
    }
    exposition_family(out, "leat_nats_gateway_pending_bytes", "gauge",
                      "Bytes that wait to be sent to the other cluster.");
    list_for_each (node, regions) {
        const struct nats_region *region = LIST_ENTRY(node, struct nats_region, node);
        if (is_reached(region))
            add_sample(out, "leat_nats_gateway_pending_bytes", region,
                       (double)nats_route_pending_size(region->route));
    }
}
