// Gives each listener its TLS context, at the start and after every reload of certificates.
// SPDX-License-Identifier: Apache-2.0
#include "server/secure.h"

#include "nats/leaf/leaf.h"
#include "server/settings/settings_setup.h"
#include "server/setup/setup.h"

/* A node that runs its controller has its replication listener last. */
static void secure_kafka(struct server *server, const struct listener *listener,
                         struct security_tls *tls)
{
    size_t count = server->listener_count; /* 0 during a stop */
    if (server->setup && count > 0 && listener == server->listeners[count - 1])
        server_setup_restrict(server->setup, tls);
    kafka_secure(server->kafka, listener, tls);
}

void server_secure_subject_of(void *arg, const struct bus_peer *peer, struct text *out)
{
    const struct server *server = arg;
    nats_routes_subject(server->nats, peer->id, out);
}

enum err server_secure_secret_set(void *arg, struct slice secret)
{
    const struct server *server = arg;
    const struct kafka_sasl_user user = {.name = SLICE_LITERAL(SERVER_SETTINGS_SETUP_USER),
                                         .password = secret,
                                         .is_plaintext = true};
    size_t count = server->listener_count;
    return count > 0 ? kafka_users_change(server->kafka, server->listeners[count - 1], &user, 1)
                     : ERR_NOT_FOUND;
}

static void review_pins(struct server *server, const void *owner, struct security_tls *tls)
{
    struct core *core = reactor_core(server->reactor, 0);
    const struct listener *listener = NULL;
    for (size_t i = 0; i < server->listener_count; i++)
        if (owner == server->listeners[i])
            listener = server->listeners[i];
    if (owner == server->nats)
        listener = server->nats_listener;
    else if (owner == &server->websocket_listener)
        listener = server->websocket_listener;
    else if (owner == &server->mqtt_listener)
        listener = server->mqtt_listener;
    else if (owner == &server->leaf_listener)
        listener = server->leaf_listener;
    else if (owner == &server->routes.listener)
        listener = server->routes.listener;
    else if (owner == &server->gateways.listener)
        listener = server->gateways.listener;
    else if (owner == server->http.admin)
        listener = server->http.listener;
    else if (owner == server->http.registry.admin)
        listener = server->http.registry.listener;
    else if (owner == server->http.postgres)
        listener = server->http.postgres_listener;
    server_pins_review(&server->pins, core, listener, tls);
}

/* New connections get the context. Open ones keep theirs, but must satisfy the new pins. */
static void put_tls(void *arg, size_t door, struct security_tls *tls)
{
    struct server *server = arg;
    if (server->secured[door] == server->nats)
        nats_tls_set(server->nats, tls);
    else if (server->secured[door] == &server->websocket_listener)
        nats_websocket_set_tls(server->nats, tls);
    else if (server->secured[door] == &server->mqtt_listener)
        mqtt_set_tls(server->mqtt, tls);
    else if (server->secured[door] == &server->leaf_listener)
        nats_leaf_set_tls(server->nats, tls);
    else if (server->secured[door] == &server->routes.listener ||
             server->secured[door] == &server->routes.peers)
        nats_routes_set_tls(server->nats, server->secured[door] == &server->routes.peers, tls);
    else if (server->secured[door] == &server->gateways.listener ||
             server->secured[door] == &server->gateways.outbound)
        nats_gateways_set_tls(server->nats, server->secured[door] == &server->gateways.outbound,
                              tls);
    else if (server->secured[door] == server->http.admin)
        admin_secure(server->http.admin, tls);
    else if (server->secured[door] == server->http.registry.admin)
        admin_secure(server->http.registry.admin, tls);
    else if (server->secured[door] == server->http.postgres)
        postgres_secure(server->http.postgres, tls);
    else
        secure_kafka(server, server->secured[door], tls);
    server_staple_check(&server->staples, door);
    review_pins(server, server->secured[door], tls);
}

enum err server_secure_add(struct server *server, const void *room, const struct server_tls *wanted,
                           struct diag *diag)
{
    struct security_tls *tls;
    enum err err = server_tls_reload_add(&server->secure, wanted, &tls, diag);
    if (err)
        return err;
    server->secured[server->secure.count - 1] = room;
    put_tls(server, server->secure.count - 1, tls);
    return ERR_OK;
}

static void settled(void *arg)
{
    struct server *server = arg;
    server_reload_continue(&server->loading);
}

static void configure_cache(struct server *server, const struct server_settings *settings)
{
    struct security_ocsp_cache *cache = &server->secure.peers.cache;
    cache->is_on = !settings->skips_ocsp_cache;
    cache->is_needed = (settings->tls && settings->tls->peer.is_on) ||
                       (settings->websocket.tls && settings->websocket.tls->peer.is_on) ||
                       (settings->mqtt.tls && settings->mqtt.tls->peer.is_on) ||
                       (settings->leaf.tls && settings->leaf.tls->peer.is_on);
}

enum err server_secure_open(struct server *server, struct diag *diag)
{
    struct server_tls_reload_options options = {.core = reactor_core(server->reactor, 0),
                                                .put = put_tls,
                                                .settled = settled,
                                                .arg = server};
    enum err err = server_tls_reload_init(&server->secure, &options);
    configure_cache(server, server->options.settings);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    return err;
}

void server_secure_reload(struct server *server, const struct server_settings *settings)
{
    size_t door;
    configure_cache(server, settings);
    if (settings->added_tls) {
        nats_tls_set(server->nats, settings->added_tls);
        if (server_tls_reload_adopt(&server->secure, settings->tls, settings->added_tls, &door) ==
            ERR_OK)
            server->secured[door] = server->nats;
        else
            log_error(server->options.logger, "server",
                      "the certificate of tls is in use, but will not be reloaded: %s",
                      err_text(ERR_NO_MEMORY));
    }
    server_tls_reload_change(&server->secure, settings);
}
