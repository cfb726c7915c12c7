// Gateways: the connections to the other clusters of a supercluster.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/auth/config_gateway.h"
#include "nats/route/route.h"

/* Another cluster. */
struct nats_region {
    struct list node;
    struct nats_gateways *gateways;
    const struct nats_config_gateway_remote *spec; /* NULL: it is known only from other servers */
    struct text discovered;   /* the addresses that other servers have named, each after a blank */
    struct nats_route *route; /* outbound; NULL between attempts */
    struct dial *dial;
    struct security_tls *tls; /* a reference, for the last dial; may be NULL */
    struct core_timer timer;  /* starts the next attempt, or repeats the gossip */
    const struct nats_config_route
        *login;                 /* the URL with this attempt's credentials; may be NULL */
    size_t server_count;        /* the number of addresses in the cluster's latest INFO */
    unsigned failures;          /* since the last connection that lasted */
    unsigned unconfirmed_count; /* attempts since a server has last named the cluster */
    unsigned position;          /* of the next address; it begins at random */
    size_t name_size;
    uint8_t name[] COUNTED_BY(name_size);
};

struct nats_gateways {
    struct nats_routes routes;
    const struct nats_config_gateway *config; /* in routes.first_config */
    struct list regions;
    size_t region_count;
};

static inline struct nats_gateways *nats_gateway_of(const struct nats_routes *routes)
{
    return CONTAINER_OF(routes, struct nats_gateways, routes);
}

static inline struct slice nats_gateway_name(const struct nats_region *region)
{
    return slice_make(region->name, region->name_size);
}

/* gateway.c; all on core 0 */
/* Call after nats_route_open(). Does nothing without a `gateway` block. */
enum err nats_gateway_open(struct nats *nats);
/* Call before nats_route_close(). */
void nats_gateway_close(struct nats *nats);
/* Opens the listener, and begins to dial the configured clusters. */
enum err nats_gateway_listen(struct nats *nats, const struct sockaddr_storage *address,
                             socklen_t address_size, struct listener **out, struct diag *diag);
/* Applies the interest in the accounts that core 0's new configuration has added. */
void nats_gateway_reload(struct nats *nats);
/* Returns the next open gateway in the given direction. Start with NULL. */
struct nats_route *nats_gateway_next(const struct nats_gateways *gateways,
                                     const struct nats_route *after, bool is_outbound);

/* gateway_region.c */
struct nats_region *nats_gateway_region_find(const struct nats_gateways *gateways,
                                             struct slice name);
/* Begins to dial. spec may be NULL. Returns NULL if memory is short or there are too many. */
struct nats_region *nats_gateway_region_add(struct nats_gateways *gateways, struct slice name,
                                            const struct nats_config_gateway_remote *spec);
void nats_gateway_region_free(struct nats_region *region);
/* Learns of a cluster and its addresses from an INFO. */
void nats_gateway_region_discover(struct nats_gateways *gateways, const struct json_node *info);
/* Announces a connected region to the peers and the inbound gateways, now and periodically. */
void nats_gateway_region_share(struct nats_region *region);
/* Appends all addresses of the region, each after a blank. */
void nats_gateway_region_add_urls(const struct nats_region *region, struct text *out);
/* These implement struct nats_route_gateway_ops. */
void nats_gateway_region_closed(struct nats_route *route);
bool nats_gateway_region_names_host(const struct nats_route *route, bool must_be_configured);

/* gateway_handshake.c: these implement struct nats_route_gateway_ops */
void nats_gateway_handshake_begin(struct nats_route *route);
bool nats_gateway_handshake_accepts(struct nats_route *route, const struct json_node *connect);
void nats_gateway_handshake_info(struct nats_route *route, struct slice json);

/* gateway_info.c */
enum nats_gateway_command {
    NATS_GATEWAY_GOSSIP = 1,
    NATS_GATEWAY_LIST_BEGINS = 2,
    NATS_GATEWAY_LIST_ENDS = 3,
};
/* Describes this server, and the addresses of its cluster. */
void nats_gateway_info_send(struct nats_route *route);
/* Describes another cluster to a peer or an inbound gateway. */
void nats_gateway_info_gossip(struct nats_route *route, const struct nats_region *region);
/* Adds blank-separated addresses as an array of strings. */
void nats_gateway_info_add_urls(struct json_writer *w, const char *key, const struct text *urls);
/* These implement struct nats_route_gateway_ops. */
void nats_gateway_info_open_account(struct nats_route *route, struct slice account);
void nats_gateway_info_add_own_url(const struct nats_route *route, struct text *out);
