// The interface of leaf nodes: the listener, the remotes, reloads and monitoring.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/json/json.h"
#include "nats/delivery/leaves.h"

/* Call before any subscription exists. Does nothing without a `leafnodes` block. */
enum err nats_leaf_open(struct nats *nats);
/* Call after the reactor has stopped. */
void nats_leaf_close(struct nats *nats);
/* Core 0. Opens the listener, and serves /leafnode on the WebSocket listener if there is one. */
enum err nats_leaf_listen(struct nats *nats, const struct sockaddr_storage *address,
                          socklen_t address_size, struct listener **out, struct diag *diag);
/* Core 0. Sets the certificates of the listener, and adds a reference. */
void nats_leaf_set_tls(struct nats *nats, struct security_tls *tls);
/* Core 0. Begins to connect to the remotes. */
void nats_leaf_start(struct nats *nats);
/* Core 0. Connects to no remote from now on. The open links stay. */
void nats_leaf_stop(struct nats *nats);
/* Core 0. Also closes all links, and makes nats_leaf_start() do nothing. */
void nats_leaf_disconnect(struct nats *nats);
/* Any core, after its connections have taken a new configuration. */
void nats_leaf_reload(struct nats_core *home);
/* Any core. Tells its links of changes in the addresses of the cluster's listeners. */
void nats_leaf_update_urls(struct nats_core *home);
/* Implements nats_ops.leaf_interest_changed. */
void nats_leaf_interest_change(struct nats_core *home, const struct nats_leaves_change *change);
/* Implements nats_ops.leaf_has_members. */
bool nats_leaf_interest_has_members(struct nats_core *home, const struct nats_message *message,
                                    struct slice group);

/* Core 0. Implements bus_ops.list_unlinked. */
void nats_leaf_list_unlinked(const struct nats *nats, void (*fn)(void *arg, struct slice account),
                             void *arg);
/* Core 0. Describes the remote with this index among those without a link, or returns false. */
bool nats_leaf_find_unconnected(const struct nats *nats, size_t index, struct diag *out);
/* Core 0. Calls fn with /leafz, or with a null slice if out of memory; possibly synchronously.
 * account selects the links of one account, unless it is null. */
void nats_leaf_report(struct nats *nats, struct slice account, bool has_subscriptions,
                      void (*fn)(void *arg, struct slice json), void *arg);
