// Leaf nodes on the path of a message: their interest, origins and queue groups.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice_prefix.h"
#include "nats/delivery/conn.h"

/* The members of a queue group that are behind leaf connections form a *far* group, whose name is
 * that of the group followed by this byte. It gets a message only if the group itself does not. */
#define NATS_LEAVES_FAR ' '
/* nats-server uses this on a route for the cluster of a leaf that has named none. */
#define NATS_LEAVES_UNNAMED "_"
/* Of "_GR_.<cluster>.<server>.", which a gateway puts before a reply subject. */
#define NATS_LEAVES_GATEWAY_PREFIX_SIZE 19

/* The owner of a subscription, which decides the leaf connections that announce it. */
enum nats_leaves_source {
    NATS_LEAVES_LOCAL,     /* a client or a service of this node */
    NATS_LEAVES_SHARED,    /* a service that every node has, and of which one must get a message */
    NATS_LEAVES_PEER,      /* a client of a peer */
    NATS_LEAVES_LEAF,      /* a leaf of this node */
    NATS_LEAVES_PEER_LEAF, /* a leaf of a peer */
    NATS_LEAVES_HUB,       /* a hub of this node */
    /* The following come from imports and mappings, and other accounts do not import them. */
    NATS_LEAVES_IMPORT,
    NATS_LEAVES_SHARED_IMPORT,
    NATS_LEAVES_PEER_IMPORT,
    NATS_LEAVES_VIEW, /* publishing to topics by their names */
    NATS_LEAVES_SOURCE_COUNT,
};

struct nats_leaves_change {
    uint32_t account;
    struct slice subject;
    struct slice queue; /* never that of a far group */
    enum nats_leaves_source source;
    uint64_t origin; /* nats_leaves_origin() of a leaf or a hub; otherwise 0 */
    int32_t delta;
};

static inline bool nats_leaves_is_far(struct slice queue)
{
    return queue.size > 0 && queue.data[queue.size - 1] == NATS_LEAVES_FAR;
}

/* Returns the name of a queue group as clients know it. */
static inline struct slice nats_leaves_group_name(struct slice queue)
{
    return slice_make(queue.data, queue.size - nats_leaves_is_far(queue));
}

/* Returns the subject on which a reply through a gateway arrives in the requester's cluster. */
static inline struct slice nats_leaves_unrouted(struct slice subject)
{
    size_t size = NATS_LEAVES_GATEWAY_PREFIX_SIZE;
    return subject.size > size && slice_has_prefix_text(subject, "_GR_.")
               ? slice_make(subject.data + size, subject.size - size)
               : subject;
}

/* Identifies the other side of the leaf connections of an account. It is never 0. */
uint64_t nats_leaves_origin(struct slice cluster, uint32_t account, bool is_hub);
/* Removes the account from an origin, or adds it again. Each node numbers the accounts itself. */
uint64_t nats_leaves_origin_flip(uint64_t origin, uint32_t account);
/* Returns the far group that belongs to this name, or NULL. */
const struct interest_group *nats_leaves_far_group(const struct interest_match *match,
                                                   struct slice name);
/* Returns whether the leaf node whose message is being published has chosen the group. */
bool nats_leaves_is_named(const struct nats_core *home, struct slice group);
/* Any core. Tells the cores that serve leaf connections, before any later message of this core. */
void nats_announce_for_leaves(struct nats_core *home, const struct nats_leaves_change *change);
