// The block 'tls' of nats-server.conf: certificates for NATS clients, HTTPS, and Kafka's listeners.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* On ERR_INVALID, diag has file, line and message. */
enum err server_settings_nats_tls(const struct server_field_walk *walk,
                                  const struct conf_value *value);
/* A listener for clients with a `tls` block of its own. */
struct server_settings_nats_tls_owner {
    const char *name; /* of its block; static */
    struct nats_config_tls *rules;
    struct server_tls **out;
};
/* Reads the same block inside that of such a listener, which is the target. */
enum err server_settings_nats_tls_listener(const struct server_field_walk *walk,
                                           const struct conf_value *value);
/* The port for routes or for gateways. The names are static. */
struct server_settings_nats_tls_port {
    const char *name;          /* of its block */
    const char *outgoing_name; /* of the connections that this server opens */
    const char *kind;          /* "routes" or "gateways" */
    struct nats_config_cluster *rules;
    struct server_tls **out;
    struct server_tls **out_outgoing;
};
/* Reads the same block for such a port, which is the target. Both ends verify the other's
 * certificate. */
enum err server_settings_nats_tls_servers(const struct server_field_walk *walk,
                                          const struct conf_value *value);
/* Reads the same block inside a remote of `leafnodes`. value may be NULL. */
enum err server_settings_nats_tls_remote(struct server_settings *settings,
                                         const struct conf_value *value, struct server_tls *out,
                                         struct nats_config_tls *options, struct diag *diag);
/* Applies a nats-server command-line option as the given key of the block. */
enum err server_settings_nats_tls_option(struct server_settings *settings, const char *key,
                                         struct slice text, struct diag *diag);
/* Reads 'resolver_tls', for connections to the account resolver. On ERR_INVALID, see diag. */
enum err server_settings_nats_tls_outgoing(struct server_settings *settings,
                                           const struct conf_value *value, struct server_tls *out,
                                           struct diag *diag);
/* Reads the key 'ocsp' (OCSP stapling). On ERR_INVALID, diag has file, line and message. */
enum err server_settings_nats_tls_staples(const struct server_field_walk *walk,
                                          const struct conf_value *value);
/* Call after all settings are read. Rejects inconsistent combinations. */
enum err server_settings_nats_tls_finish(struct server_settings *settings, struct diag *diag);
/* Applies the ocsp block to the listener for routes or leaf nodes, whose authority may have no
 * responder. tls may be NULL. */
void server_settings_nats_tls_offer_staples(const struct server_settings *settings,
                                            struct server_tls *tls);
/* The key ocsp_cache. */
enum err server_settings_nats_tls_cache(const struct server_field_walk *walk,
                                        const struct conf_value *value);
