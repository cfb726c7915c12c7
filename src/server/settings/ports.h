// Checks that every listener and link requires a login if any listener does.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

enum server_port {
#define PORT(id, name, rule, parties, remedy) SERVER_PORT_##id,
#include "server/settings/ports.def"
#undef PORT
};

/* Adds a refusal to the settings' report for each port that would serve a party without a login,
 * although another requires one. Beside Kafka's logins, the default NATS port is closed instead. */
enum err server_ports_check(struct server_settings *settings, struct diag *diag);
/* Returns ERR_INVALID, with the reason in diag, if the settings that a reload has read would leave
 * such a port of the running server without a login. */
enum err server_ports_check_reload(const struct server_settings *started,
                                   const struct server_settings *read, struct diag *diag);
/* Returns whether the server runs as nats-server, and no Kafka client must log in. The ports that
 * nats-server has then keep the rules that they have there. */
bool server_ports_is_nats_server(const struct server_settings *settings);
/* Returns whether anonymous Kafka clients are meant to reach the data. The plain listener that a
 * file of Kafka declares beside one with logins does not count. */
bool server_ports_kafka_is_open(const struct server_settings *settings);
/* Returns whether NATS clients need a certificate. */
bool server_ports_nats_verifies(const struct server_settings *settings);
/* Returns whether any port requires a login of its clients. */
bool server_ports_require_login(const struct server_settings *settings);
/* Puts the port's name and address before the reason in diag for which it cannot listen. */
void server_ports_complain(enum server_port port, const struct server_address *address,
                           bool is_nats_server, struct diag *diag);
