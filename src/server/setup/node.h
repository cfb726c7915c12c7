// A node's knowledge of its cluster, as it is stored in cluster.setup and announced to its peers.
// SPDX-License-Identifier: Apache-2.0
//
// Both are one JSON object. Readers ignore unknown members.
//
//   {"version":1, "node":7, "host":"a", "port":6223, "directory":UUID, "was_member":true,
//    "cluster":UUID, "voters":[{"id":1000007, "directory":UUID, "host":"a", "port":6223}, ...],
//    "choice":7, "fault":true, "needs_secret":true, "secret":UUID, "hosts":{"8":"b"}}
//
// Only announcements have the last five members. For each node that has no cluster yet, `hosts`
// has the host under which the announcing node's configuration lists it.
#pragma once

#include "cluster/voters.h"

#define SERVER_NODE_HOST_SIZE (DNS_CACHE_HOST_SIZE_MAX + 1)

struct server_node {
    int32_t id;
    struct cluster_address address; /* of its controller; the host is empty while it is unknown */
    /* The directory id with which its controller may found a cluster. It is zero once the cluster
     * is confirmed, so that a controller is never formatted twice as a founding voter. */
    struct uuid directory;
    bool was_member;     /* the data directory has belonged to a cluster */
    struct uuid cluster; /* zero if it has none */
    struct cluster_voter voters[CLUSTER_VOTERS_MAX];
    size_t voter_count;

    /* The remaining fields are not stored in cluster.setup. */
    bool needs_secret;                    /* see server_settings_setup_needs_secret() */
    struct uuid secret;                   /* zero until it has one */
    int32_t choice;                       /* the node that it accepts as the founder, or 0 */
    bool has_fault;                       /* see cluster_voters_have_fault() */
    char lists_us[SERVER_NODE_HOST_SIZE]; /* the host by which it lists the reader; may be empty */
    struct slice name;                    /* server_name */
    struct slice route_host;              /* the host by which this server lists it; may be empty */
};

static inline bool server_node_has_cluster(const struct server_node *node)
{
    return !uuid_is_zero(&node->cluster);
}

static inline bool server_node_is_confirmed(const struct server_node *node)
{
    return server_node_has_cluster(node) && uuid_is_zero(&node->directory);
}

static inline bool server_node_lacks_secret(const struct server_node *node)
{
    return node->needs_secret && uuid_is_zero(&node->secret);
}

/* Returns the node's controller among `voters`, or NULL. */
const struct cluster_voter *server_node_voter(int32_t id, const struct cluster_voter *voters,
                                              size_t count);
/* Copies a host name or an IP address. Returns false for any other text. */
bool server_node_host_set(char out[SERVER_NODE_HOST_SIZE], struct slice host);
/* Appends the JSON object. It is an announcement unless peers is NULL. */
void server_node_print(const struct server_node *node, const struct server_node *peers,
                       size_t peer_count, struct text *out);
/* Parses the object for the node reader_id. Returns ERR_INVALID or ERR_NO_MEMORY. */
enum err server_node_parse(struct slice json, int32_t reader_id, struct server_node *out);
