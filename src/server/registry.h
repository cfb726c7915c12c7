// The schema registry on HTTP: on the port of the other pages, and on one of its own.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "admin/admin.h"
#include "base/metrics.h"
#include "schemas/schemas.h"
#include "server/login.h"
#include "server/settings.h"

#define SERVER_REGISTRY_PAGES 8

/* A page answers for a part of the paths. */
struct server_registry_page {
    struct server_registry *registry;
    const char *path;
    bool is_read_only;
};

/* Written by core 0. */
struct server_registry_metrics {
    struct histogram times;          /* of requests, in nanoseconds */
    struct metric_counter errors[3]; /* answers with status 3xx, 4xx, 5xx */
};

/* The registry of an account other than $G, made when it is first asked for. */
struct server_registry_tenant;

struct server_registry {
    struct schemas *schemas; /* NULL: there is no registry */
    struct server_registry_tenant *tenants;
    bool is_refusing;
    struct server_registry_metrics metrics;
    struct reactor *reactor;
    const struct server_login *login;
    struct admin *admin; /* its own port; NULL: none */
    struct listener *listener;
    struct server_registry_page places[SERVER_REGISTRY_PAGES + 1];
    struct admin_page pages[SERVER_REGISTRY_PAGES + 1]; /* the last is for its own port */
    struct admin_pages set;
    struct admin_pages own;
};

NODISCARD enum err server_registry_open(struct server_registry *registry,
                                        const struct admin_options *options, bool has_port);
/* Adds its pages to the other port too, unless that is NULL. */
NODISCARD enum err server_registry_listen(struct server_registry *registry, struct admin *other,
                                          const struct server_settings *settings,
                                          struct diag *diag);
/* The registry of the user's account; arg is the struct server_registry. NULL: out of memory, or
 * there is none. */
struct schemas *server_registry_find(void *arg, const struct security_principal *principal);
/* Nobody new: the server stops. */
void server_registry_refuse(struct server_registry *registry);
/* After the reactor has stopped. */
void server_registry_close(struct server_registry *registry);
