// The settings of a NATS cluster: the blocks 'cluster' and 'queue_groups', and 'client_advertise'.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* The name under which a cluster member registers its address for routes. */
#define SERVER_SETTINGS_ROUTE_LISTENER "NATS_ROUTE"

/* Reads a pair of the file's top level. Returns ERR_NOT_FOUND for any other key. */
NODISCARD enum err server_settings_nats_cluster(struct server_settings *settings,
                                                const struct conf_pair *pair, struct diag *diag);
/* Applies one of nats-server's command-line options; name may begin with dashes. */
NODISCARD enum err server_settings_nats_cluster_option(struct server_settings *settings,
                                                       const char *name, struct slice text,
                                                       struct diag *diag);
/* Call after all settings are read. Decides whether the server has routes. */
/* A block without routes may occur in the file of a single server, so it must neither need Java nor
 * open a way around the restrictions on clients. Given complete settings, this returns why they
 * must be loaded again with nats_route.objection set, or NULL. */
const char *server_settings_nats_cluster_objection(struct server_settings *settings,
                                                   const struct conf_source *source);

NODISCARD enum err server_settings_nats_cluster_finish(struct server_settings *settings,
                                                       struct diag *diag);
/* Reads a URL without a path, "host:port" or a host. Without a port, out->port stays. */
NODISCARD enum err server_settings_nats_cluster_url(struct server_settings *settings,
                                                    const char *name,
                                                    const struct conf_value *value,
                                                    struct nats_config_route *out,
                                                    struct diag *diag);
