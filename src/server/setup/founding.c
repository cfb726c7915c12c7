// Decides who founds a cluster, and when a node adopts and confirms a cluster id.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/founding.h"

#define NAME(node) (int)MIN((node)->name.size, (size_t)80), (const char *)(node)->name.data

/* Iterates over the peers and then self, for index 0 to peer_count. */
static const struct server_node *node_at(const struct server_founding_view *view, size_t index)
{
    return index < view->peer_count ? &view->peers[index] : view->self;
}

/* Returns the node with the smallest name after that of `after`, which may be NULL. */
static const struct server_node *node_after(const struct server_founding_view *view,
                                            const struct server_node *after)
{
    const struct server_node *best = NULL;
    for (size_t i = 0; i <= view->peer_count; i++) {
        const struct server_node *node = node_at(view, i);
        if ((!after || slice_compare(node->name, after->name) > 0) &&
            (!best || slice_compare(node->name, best->name) < 0))
            best = node;
    }
    return best;
}

static bool has_twin(const struct server_founding_view *view, struct diag *why)
{
    for (size_t i = 0; i < view->peer_count; i++) {
        const struct server_node *peer = &view->peers[i];
        if (peer->id != view->self->id && !slice_equal(peer->name, view->self->name))
            continue;
        diag_set(why,
                 "the server %.*s has the same name or node id (%d) as this one: change "
                 "server_name on the new server",
                 NAME(peer), peer->id);
        return true;
    }
    return false;
}

static bool has_missing(const struct server_founding_view *view, struct diag *why)
{
    if (view->missing_count > 0)
        diag_set(why,
                 "%zu of the configured routes %s not answered; a cluster is founded only when "
                 "all have%s%s",
                 view->missing_count, view->missing_count == 1 ? "has" : "have",
                 view->missing.text[0] ? "; waiting for " : "", view->missing.text);
    return view->missing_count > 0;
}

int32_t server_founding_choice(const struct server_founding_view *view, struct diag *why)
{
    for (size_t i = 0; i <= view->peer_count; i++) {
        const struct server_node *node = node_at(view, i);
        if (!node->was_member && !server_node_has_cluster(node))
            continue;
        diag_set(why,
                 "the data of %.*s belongs to an existing cluster, so no new one is founded: "
                 "start a node of that cluster, or restore its controllers' metadata",
                 NAME(node));
        return 0;
    }
    if (has_twin(view, why) || has_missing(view, why))
        return 0;
    if (view->peer_count + 1 < CLUSTER_VOTERS_FEW) {
        diag_set(why,
                 "a cluster needs %d Leat nodes with JetStream, and %zu %s connected: add a node, "
                 "or remove the cluster block to run a single server",
                 CLUSTER_VOTERS_FEW, view->peer_count + 1, view->peer_count ? "are" : "is");
        return 0;
    }
    return view->self->address.host[0] ? node_after(view, NULL)->id : 0;
}

/* The nodes with the smallest names become the voters. */
static enum server_founding_step propose(const struct server_founding_view *view,
                                         struct server_node *next, struct diag *why)
{
    const struct server_node *node = NULL;
    if (server_founding_choice(view, why) != view->self->id || !view->is_settled)
        return SERVER_FOUNDING_WAIT;
    for (size_t i = 0; i < view->peer_count; i++)
        if (view->peers[i].choice != view->self->id)
            return SERVER_FOUNDING_WAIT;
    size_t count = cluster_voters_wanted(view->peer_count + 1);
    for (size_t i = 0; i < count; i++) {
        node = node_after(view, node);
        if (!node || !node->address.host[0])
            return SERVER_FOUNDING_WAIT;
        next->voters[i] = (struct cluster_voter){.id = node->id + CLUSTER_VOTERS_ID_BASE,
                                                 .directory = node->directory,
                                                 .address = node->address};
    }
    next->voter_count = count;
    next->cluster = view->fresh;
    return SERVER_FOUNDING_PROPOSE;
}

static bool is_acceptable(const struct server_founding_view *view, const struct server_node *peer)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&peer->cluster, id);
    return server_node_has_cluster(peer) && (!view->required || strcmp(view->required, id) == 0);
}

/* Finds a peer whose cluster this node could use, and prefers a confirmed one. Returns false if
 * two peers have confirmed different clusters. */
static bool source_find(const struct server_founding_view *view, const struct server_node **out,
                        struct diag *why)
{
    const struct server_node *source = NULL;
    for (size_t i = 0; i < view->peer_count; i++) {
        const struct server_node *peer = &view->peers[i];
        if (!is_acceptable(view, peer) || (source && !server_node_is_confirmed(peer)))
            continue;
        if (source && server_node_is_confirmed(source) &&
            !uuid_equal(&source->cluster, &peer->cluster)) {
            diag_set(why,
                     "%.*s and %.*s belong to different clusters: correct the routes, or set "
                     "leat.cluster.id",
                     NAME(source), NAME(peer));
            return false;
        }
        source = peer;
    }
    *out = source;
    return true;
}

static bool is_unanimous(const struct server_founding_view *view, struct diag *why)
{
    for (size_t i = 0; i < view->peer_count; i++) {
        const struct server_node *peer = &view->peers[i];
        if (peer->route_host.size == 0 || uuid_equal(&peer->cluster, &view->self->cluster))
            continue;
        if (server_node_has_cluster(peer))
            diag_set(why,
                     "%.*s has another proposal for a cluster: stop the nodes, remove their files "
                     "cluster.setup and cluster.member, and start them again",
                     NAME(peer));
        return false;
    }
    return !has_missing(view, why);
}

enum server_founding_step server_founding_next(const struct server_founding_view *view,
                                               struct server_node *next, struct diag *why)
{
    const struct server_node *self = view->self, *source = NULL;
    *next = *self;
    diag_set(why, "waiting for the other nodes");
    if (has_twin(view, why) || !source_find(view, &source, why))
        return SERVER_FOUNDING_WAIT;
    bool is_vouched = source && server_node_is_confirmed(source);
    if (server_node_has_cluster(self) &&
        (is_vouched ? uuid_equal(&source->cluster, &self->cluster) : is_unanimous(view, why))) {
        next->directory = (struct uuid){0};
        return SERVER_FOUNDING_CONFIRM;
    }
    if (!source && !server_node_has_cluster(self))
        return propose(view, next, why);
    /* A proposal yields only to a confirmed cluster, since a peer may have relied on it. */
    if (!source || (server_node_has_cluster(self) && !is_vouched) || !view->is_settled ||
        !self->address.host[0])
        return SERVER_FOUNDING_WAIT;
    next->cluster = source->cluster;
    next->voter_count = source->voter_count;
    memcpy(next->voters, source->voters, sizeof(next->voters));
    return SERVER_FOUNDING_ADOPT;
}

static bool shares_secret(const struct server_founding_view *view, const struct server_node *node)
{
    return node->needs_secret && uuid_equal(&node->cluster, &view->self->cluster);
}

struct uuid server_founding_secret(const struct server_founding_view *view)
{
    struct uuid best = {0};
    size_t best_count = 0;
    bool is_first = true;
    if (!view->is_settled && !uuid_is_zero(&view->self->secret))
        return view->self->secret;
    for (size_t i = 0; i <= view->peer_count; i++) {
        const struct server_node *node = node_at(view, i);
        size_t count = 0;
        if (!shares_secret(view, node))
            continue;
        is_first &= node->id >= view->self->id;
        for (size_t k = i; !uuid_is_zero(&node->secret) && k <= view->peer_count; k++)
            count += shares_secret(view, node_at(view, k)) &&
                     uuid_equal(&node_at(view, k)->secret, &node->secret);
        if (count > best_count ||
            (count == best_count && memcmp(&node->secret, &best, sizeof(best)) < 0)) {
            best = node->secret;
            best_count = count;
        }
    }
    return best_count == 0 && is_first && view->is_settled ? view->fresh : best;
}
