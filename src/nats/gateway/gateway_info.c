// Writes the INFO lines of gateways: about this server, another cluster, or an account.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/describe.h"
#include "nats/gateway/gateway.h"

void nats_gateway_info_add_urls(struct json_writer *w, const char *key, const struct text *urls)
{
    struct slice rest = text_slice(urls), url;
    json_array(w, key);
    while (wire_nats_route_next_word(&rest, &url))
        json_string(w, NULL, url);
    json_end(w);
    w->out->failed |= urls->failed;
}

/* If the listener is bound to all interfaces, this advertises the connection's local address. */
void nats_gateway_info_add_own_url(const struct nats_route *route, struct text *out)
{
    const struct bus_peer *self = &route->routes->home->nats->gateways->self;
    char local[INET6_ADDRSTRLEN];
    (void)nats_describe_address(&route->local_address, local);
    bool is_any = slice_equal_text(self->host, "0.0.0.0") || slice_equal_text(self->host, "::");
    nats_peers_add_address(out, is_any ? slice_text(local) : self->host, self->port);
}

static void add_cluster_urls(struct json_writer *w, const struct nats_route *route)
{
    struct text urls = {0};
    nats_gateway_info_add_own_url(route, &urls);
    json_string(w, "gateway_url", text_slice(&urls));
    list_for_each (node, &route->routes->home->nats->routes->all) {
        const struct nats_route *peer = LIST_ENTRY(node, struct nats_route, node);
        text_add_text(&urls, " ");
        text_add(&urls, peer->is_peer ? peer->info.gateway_url : SLICE_NULL);
    }
    nats_gateway_info_add_urls(w, "gateway_urls", &urls);
    text_deinit(&urls);
}

static void finish(struct nats_route *route, struct json_writer *w)
{
    json_end(w);
    nats_route_info_send_json(route, w->out);
    text_deinit(w->out);
}

void nats_gateway_info_send(struct nats_route *route)
{
    const struct nats_routes *routes = route->routes;
    struct text json = {0};
    struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "server_id", routes->self.id);
    json_string(w, "server_name", routes->self.name);
    json_text(w, "version", NATS_VERSION);
    json_int(w, "proto", NATS_ROUTE_PROTOCOL);
    json_text(w, "go", routes->home->nats->options.software);
    json_string(w, "host", routes->self.host);
    json_uint(w, "port", routes->self.port);
    json_bool(w, "headers", !routes->config->no_headers);
    json_flag(w, "auth_required", routes->settings->user.data != NULL);
    json_flag(w, "tls_required", routes->tls[0] != NULL);
    json_flag(w, "tls_verify", routes->tls[0] != NULL);
    json_uint(w, "max_payload", routes->home->config->payload_size_max);
    json_string(w, "gateway", routes->cluster_name);
    add_cluster_urls(w, route);
    json_bool(w, "gateway_nrp", true);
    json_bool(w, "gateway_iom", true);
    json_bool(w, "leat_unexported", true);
    json_flag(w, "leat_jetstream", routes->first_config->has_jetstream);
    json_flag(w, "leat_shared_users", routes->home->peers->bus.shares_users);
    finish(route, w);
}

void nats_gateway_info_gossip(struct nats_route *route, const struct nats_region *region)
{
    struct slice id = route->routes->self.id;
    struct text json = {0}, urls = {0};
    struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
    nats_gateway_region_add_urls(region, &urls);
    json_object(w, NULL);
    /* With its own id, the line would replace what a peer knows about this server. */
    JSON_FORMAT(w, "server_id", "\"GW%.*s\"", (int)id.size, (const char *)id.data);
    json_string(w, "gateway", nats_gateway_name(region));
    nats_gateway_info_add_urls(w, "gateway_urls", &urls);
    json_int(w, "gateway_cmd", NATS_GATEWAY_GOSSIP);
    text_deinit(&urls);
    finish(route, w);
}

/* nats-server discards the plain subscriptions of an account until it has got a list for it. An
 * empty list will do, because it sends nothing without interest. */
void nats_gateway_info_open_account(struct nats_route *route, struct slice account)
{
    for (int command = NATS_GATEWAY_LIST_BEGINS; command <= NATS_GATEWAY_LIST_ENDS; command++) {
        struct text json = {0};
        struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
        json_object(w, NULL);
        json_string(w, "gateway", route->routes->cluster_name);
        json_int(w, "gateway_cmd", command);
        json_base64(w, "gateway_cmd_payload", account);
        finish(route, w);
    }
}
