// Kafka's TLS and SASL settings, stored as written and looked up per listener.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Stores ssl.*, sasl.* and listener.name.* settings. Returns ERR_NOT_FOUND if the setting is not
 * implemented here and is left to other readers. On ERR_INVALID, diag has file, line and
 * message. */
enum err server_settings_security_apply(struct server_settings *settings,
                                        const struct conf_pair *pair, struct diag *diag);
/* Returns false for an ssl.* key, with or without listener.name.<name>., that Kafka does not
 * have. */
bool server_settings_security_is_known(struct slice key);
/* Returns listener.name.<name>.<setting> if present, else the plain setting. Returns NULL if
 * neither is set or the value is empty. */
const struct conf_pair *server_settings_security_get(const struct server_settings *settings,
                                                     const char *listener, const char *setting);
/* Configures TLS for an SSL or SASL_SSL listener. On ERR_INVALID, diag has file, line and
 * message. */
enum err server_settings_security_tls(struct server_settings *settings,
                                      struct server_kafka_listener *listener, bool has_login,
                                      struct diag *diag);
/* Configures TLS for connections to the listener of this name on other nodes; a client certificate
 * is optional. On ERR_INVALID, diag has file, line and message. */
enum err server_settings_security_outgoing(struct server_settings *settings, const char *listener,
                                           const struct server_tls **out, struct diag *diag);
/* Marks a listener's TLS settings, or its SASL settings if is_login, as used. */
void server_settings_security_use(struct server_settings *settings, const char *listener,
                                  bool is_login);
/* Reports the settings that no listener used as ignored. */
void server_settings_security_finish(struct server_settings *settings);
