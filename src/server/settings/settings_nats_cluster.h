// The settings of a NATS cluster: the blocks 'cluster' and 'queue_groups'.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* The name under which a cluster member registers its address for routes. */
#define SERVER_SETTINGS_ROUTE_LISTENER "NATS_ROUTE"

/* These read the blocks 'cluster' and 'queue_groups'. */
enum err server_settings_nats_cluster(const struct server_field_walk *walk,
                                      const struct conf_value *value);
enum err server_settings_nats_cluster_queues(const struct server_field_walk *walk,
                                             const struct conf_value *value);
/* Applies one of nats-server's command-line options; name may begin with dashes. */
enum err server_settings_nats_cluster_option(struct server_settings *settings, const char *name,
                                             struct slice text, struct diag *diag);
/* Call after all settings are read. Decides whether the server has routes. */
/* A block without routes may occur in the file of a single server, so it must neither need Java nor
 * open a way around the restrictions on clients. Given complete settings, this returns why they
 * must be loaded again with nats_route.objection set, or NULL. */
const char *server_settings_nats_cluster_objection(struct server_settings *settings,
                                                   const struct conf_source *source);

enum err server_settings_nats_cluster_finish(struct server_settings *settings, struct diag *diag);
/* Reads a URL without a path, "host:port" or a host. Without a port, out->port stays. */
enum err server_settings_nats_cluster_url(const struct server_field_walk *walk,
                                          const struct conf_value *value,
                                          struct nats_config_route *out);
/* These read `authorization` and `advertise`. The target is a struct nats_config_cluster. */
enum err server_settings_nats_cluster_login(const struct server_field_walk *walk,
                                            const struct conf_value *value);
enum err server_settings_nats_cluster_advertise(const struct server_field_walk *walk,
                                                const struct conf_value *value);
