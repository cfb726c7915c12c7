// Founds or joins a cluster over the routes, and keeps this node's controller running.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/peers.h"
#include "server/settings/settings.h"

struct server_setup; /* lives on core 0 */

struct server_setup_options {
    struct core *core;
    const struct server_settings *settings;
    const char *data_dir;
    unsigned pid;
    bool runs_controller; /* false if a service manager runs it */
    /* Returns the time after which a voter that is down is replaced, or 0 if it never is. */
    uint64_t (*dead_ms)(void *arg);
    /* Appends the subject of the certificate with which a peer has opened its route. */
    void (*subject_of)(void *arg, const struct bus_peer *peer, struct text *out);
    /* Makes the generated secret the password of the replication listener on every core. */
    enum err (*secret_set)(void *arg, struct slice secret);
    void *arg;
};

/* Call when the data directory is locked. Blocks, and describes a failure in diag. */
enum err server_setup_open(const struct server_setup_options *options, struct server_setup **out,
                           struct diag *diag);
/* Returns the endpoints of the settings. Their hosts are complete when the cluster is started. */
const struct cluster_endpoint *server_setup_endpoints(const struct server_setup *setup);
/* Call with each TLS context of the replication listener, before it is used. */
void server_setup_restrict(struct server_setup *setup, struct security_tls *tls);
/* Call before the reactor runs, with a cluster that was opened without controllers. */
enum err server_setup_start(struct server_setup *setup, struct cluster *cluster,
                            struct bus_peers *peers, struct diag *diag);
/* Call after the reactor has stopped, and before the cluster and the peers are closed. Blocks until
 * a child controller has exited. Accepts NULL. */
void server_setup_stop(struct server_setup *setup);
/* Call after the reactor is closed. Accepts NULL. */
void server_setup_close(struct server_setup *setup);
/* Returns an empty string until the node has joined its cluster. */
const char *server_setup_cluster_id(const struct server_setup *setup);
