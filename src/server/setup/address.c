// Finds this node's host, and compares the voters' stored addresses with the announced ones.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/address.h"

#include <arpa/inet.h>
#include <strings.h>

static bool is_name(const char *host)
{
    struct in_addr address;
    return host[0] && !strchr(host, ':') && inet_pton(AF_INET, host, &address) != 1;
}

/* A name survives a change of address and matches a certificate, so it is preferred and kept. */
bool server_address_update(struct server_node *node, const struct server_settings *settings,
                           struct bus_peers *bus, const struct server_founding_view *view)
{
    char *host = node->address.host;
    if (server_node_host_set(host, slice_text(settings->cluster.own.host)) ||
        server_node_host_set(host, bus->ops->self(bus)->route_host) || is_name(host))
        return true;
    for (size_t i = 0; i < view->peer_count; i++)
        if (server_node_host_set(host, slice_text(view->peers[i].lists_us)))
            return true;
    size_t position = 0;
    for (const struct bus_peer *peer; (peer = bus->ops->next(bus, &position));)
        if (server_node_host_set(host, peer->local_host))
            return true;
    return false;
}

bool server_address_is_doubtful(const struct server_node *node,
                                const struct server_settings *settings)
{
    const struct nats_config_cluster *cluster = &settings->nats->cluster;
    const char *host = node->address.host;
    for (size_t i = 0; i < cluster->route_count; i++)
        if (slice_equal_text(cluster->routes[i].host, host))
            return false;
    return is_name(host) && !slice_equal_text(slice_text(settings->cluster.own.host), host);
}

/* Java may report an IPv6 address in another notation than it was given. */
static bool is_same(const struct cluster_address *a, const struct cluster_address *b)
{
    uint8_t one[sizeof(struct in6_addr)], two[sizeof(one)];
    if (a->port != b->port)
        return false;
    if (inet_pton(AF_INET6, a->host, one) == 1 && inet_pton(AF_INET6, b->host, two) == 1)
        return memcmp(one, two, sizeof(one)) == 0;
    return strcasecmp(a->host, b->host) == 0;
}

bool server_address_follow(struct server_node *node, const struct server_founding_view *view)
{
    bool has_changed = false;
    for (size_t i = 0; i < node->voter_count; i++) {
        struct cluster_voter *voter = &node->voters[i];
        const struct cluster_address *announced = NULL;
        size_t count = 0;
        for (size_t k = 0; k < view->peer_count; k++) {
            const struct server_node *peer = &view->peers[k];
            if (uuid_equal(&peer->cluster, &node->cluster) && peer->id != node->id &&
                server_node_voter(peer->id, voter, 1) && peer->address.host[0]) {
                announced = &peer->address;
                count++;
            }
        }
        /* Of two nodes with one id, neither is known to be the voter. */
        if (count != 1 || is_same(&voter->address, announced))
            continue;
        voter->address = *announced;
        has_changed = true;
    }
    return has_changed;
}

void server_address_explain(const struct server_node *node, struct diag *out)
{
    const struct cluster_voter *own = server_node_voter(node->id, node->voters, node->voter_count);
    out->text[0] = 0;
    if (own && node->address.host[0] && !is_same(&own->address, &node->address))
        diag_set(out,
                 "the address of this node's controller has changed from %s:%u to %s:%u; start a "
                 "majority of the voters with the new addresses in cluster.routes, and they resume "
                 "by themselves",
                 own->address.host, own->address.port, node->address.host, node->address.port);
}
