// The HTTP port: who may ask there, and all that answers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "admin/sql.h"
#include "console/console.h"
#include "join/join.h"
#include "server/disconnect.h"
#include "server/login.h"
#include "server/pages.h"
#include "server/ready.h"
#include "server/registry.h"
#include "server/settings.h"
#include "server/tables.h"

struct server_http {
    struct admin *admin;       /* NULL: no HTTP */
    struct listener *listener; /* the same, and before server_http_listen() */
    struct server_login login;
    struct core_message review;
    bool is_reviewing;   /* the message is on its way */
    struct query *query; /* NULL: no HTTP */
    struct server_tables tables;
    struct admin_sql sql;
    struct console *console; /* NULL: none */
    struct join *join;       /* NULL: the node holds no partitions of a cluster */
    struct server_disconnect disconnect;
    struct server_registry registry;
    struct server_pages pages; /* there without HTTP too, for those who ask over NATS */
};

/* Makes the port, if the settings have one. */
NODISCARD enum err server_http_open(struct server_http *http, struct reactor *reactor,
                                    struct nats *nats, const struct server_settings *settings,
                                    struct diag *diag);
/* Adds what answers, and listens. http_port of the options is found out. */
NODISCARD enum err server_http_listen(struct server_http *http, struct server_pages_options *pages,
                                      const struct server_places *places,
                                      const struct server_settings *settings, struct diag *diag);
/* New connections speak TLS; those to the schema registry's own port too. */
void server_http_secure(struct server_http *http, struct security_tls *tls);
/* After nats_reload(), on core 0: what is under way for users who are gone ends. */
void server_http_reload(struct server_http *http);
/* Nobody new, and no more queries: the server stops. */
void server_http_refuse(struct server_http *http);
/* After the reactor has stopped. */
/* False: nothing was closed, because an abandoned query may still be running. */
bool server_http_close(struct server_http *http);
