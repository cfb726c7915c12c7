// The rules by which a node founds or joins a cluster, as pure functions.
// SPDX-License-Identifier: Apache-2.0
//
// A node passes through three states, and stores each before it announces it:
//
//   new        It has a directory id, and names its choice of a founder.
//   proposed   It has a cluster id and the voters: its own proposal, or a copy of a peer's.
//   confirmed  Every node in its routes has that id, or a peer has confirmed it. Only now may its
//              controller and its broker use the id.
#pragma once

#include "server/setup/node.h"

/* A node's view of its peers. Announcements may be out of date. */
struct server_founding_view {
    const struct server_node *self;
    const struct server_node *peers; /* the connected nodes that set up their own controllers */
    size_t peer_count;
    size_t missing_count; /* configured routes that have not answered */
    struct diag missing;  /* their addresses, for the message */
    bool is_settled;      /* no peer has come or gone for a while */
    const char *required; /* the only cluster id that the node may have; NULL: any */
    struct uuid fresh;    /* a random id for a new cluster, or a new secret */
};

enum server_founding_step {
    SERVER_FOUNDING_WAIT,
    SERVER_FOUNDING_PROPOSE,
    SERVER_FOUNDING_ADOPT,
    SERVER_FOUNDING_CONFIRM,
};

/* Returns the node that self accepts as the founder, or 0 with the reason in why. */
int32_t server_founding_choice(const struct server_founding_view *view, struct diag *why);
/* Decides the next step of a node that is not confirmed. *next is its state after the step. A wait
 * has its reason in why. */
enum server_founding_step server_founding_next(const struct server_founding_view *view,
                                               struct server_node *next, struct diag *why);
/* Returns the secret that a confirmed node should use on the controller and replication ports, or
 * zero if it must wait for one. A node generates it when no connected node has one. Nodes that have
 * done so apart converge on the secret that most of them have. */
struct uuid server_founding_secret(const struct server_founding_view *view);
