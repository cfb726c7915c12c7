// The addresses of the nodes' controllers, as the configuration and the routes show them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/peers.h"
#include "server/settings/settings.h"
#include "server/setup/founding.h"

/* Finds the host at which other nodes reach this one, and stores it in `node`. Returns false if the
 * host is not known. */
bool server_address_update(struct server_node *node, const struct server_settings *settings,
                           struct bus_peers *bus, const struct server_founding_view *view);
/* Returns true if the node's host is only a name that it has had before, and that its configuration
 * does not have. A route may still show that it has a new one. */
bool server_address_is_doubtful(const struct server_node *node,
                                const struct server_settings *settings);
/* Gives the other voters of `node` the addresses that their nodes announce. Returns true if that
 * changes any. */
bool server_address_follow(struct server_node *node, const struct server_founding_view *view);
/* Describes the difference if the voters know this node by another address. Otherwise the text
 * becomes empty. */
void server_address_explain(const struct server_node *node, struct diag *out);
