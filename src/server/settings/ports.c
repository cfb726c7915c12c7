// Finds the ports that would let a party without a login bypass the logins of the others.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/ports.h"

#include "nats/auth/config_gateway.h"
#include "nats/auth/config_leaf.h"
#include "server/settings/settings_setup.h"

/* A port with several listeners may have both flags. A closed port has neither. */
enum access {
    ACCESS_LOGIN = 1, /* it requires a login of clients, so every other port must */
    ACCESS_OPEN = 2,  /* it needs no login, and the configuration names no user for that */
};

/* A reload changes the users, but no listener. At the start, both are the same settings. */
struct versions {
    const struct server_settings *started;
    const struct server_settings *now;
};

static bool verifies(const struct server_tls *tls)
{
    return tls && tls->clients == SECURITY_TLS_CLIENTS_REQUIRED;
}

/* A reload replaces the block tls of a listener other than that of NATS, but neither adds nor
 * removes it. */
static const struct server_tls *tls_of(const struct server_tls *started,
                                       const struct server_tls *now)
{
    return started && now ? now : started;
}

static bool has_kafka_login(const struct server_kafka_listener *listener,
                            const struct server_settings *now)
{
    const struct server_tls *tls = listener->tls;
    for (size_t i = 0; i < now->kafka_listener_count; i++)
        if (strcmp(now->kafka_listeners[i].name, listener->name) == 0)
            tls = tls_of(listener->tls, now->kafka_listeners[i].tls);
    return listener->sasl || verifies(tls);
}

static unsigned kafka_access(struct versions versions)
{
    unsigned access = 0;
    for (size_t i = 0; i < server_settings_kafka_client_count(versions.started); i++)
        access |= has_kafka_login(&versions.started->kafka_listeners[i], versions.now)
                      ? ACCESS_LOGIN
                      : ACCESS_OPEN;
    return access;
}

static unsigned kafka_rule(struct versions versions)
{
    unsigned access = kafka_access(versions);
    return versions.now->kafka_anonymous ? access & ACCESS_LOGIN : access;
}

/* The access of a listener that has no logins of its own. */
static unsigned users_access(const struct server_settings *now, bool names_anonymous)
{
    if (nats_config_needs_login(now->nats) && !now->nats->is_open)
        return ACCESS_LOGIN;
    return names_anonymous || now->nats_anonymous ? 0 : ACCESS_OPEN;
}

static unsigned nats_rule(struct versions versions)
{
    if (!versions.started->has_nats)
        return 0;
    return server_ports_nats_verifies(versions.now) ? ACCESS_LOGIN
                                                    : users_access(versions.now, false);
}

static bool has_own_login(const struct nats_config_access *access, const struct server_tls *tls)
{
    return access->token.data || access->user.name.data || verifies(tls);
}

static unsigned websocket_rule(struct versions versions)
{
    const struct server_settings *started = versions.started, *now = versions.now;
    if (!started->nats->websocket.is_on)
        return 0;
    if (has_own_login(&started->nats->websocket.access,
                      tls_of(started->websocket.tls, now->websocket.tls)))
        return ACCESS_LOGIN;
    return users_access(now, now->websocket.anonymous);
}

static unsigned mqtt_rule(struct versions versions)
{
    const struct server_settings *started = versions.started, *now = versions.now;
    if (!started->nats->mqtt.is_on)
        return 0;
    if (has_own_login(&started->nats->mqtt.access, tls_of(started->mqtt.tls, now->mqtt.tls)))
        return ACCESS_LOGIN;
    return users_access(now, now->mqtt.anonymous);
}

static unsigned leaf_rule(struct versions versions)
{
    const struct nats_config_leaf *started = versions.started->nats->leaf;
    const struct nats_config_leaf *now = versions.now->nats->leaf;
    if (!started || !started->has_port)
        return 0;
    if ((now && now->has_port ? now : started)->user_count > 0 ||
        verifies(tls_of(versions.started->leaf.tls, versions.now->leaf.tls)))
        return ACCESS_LOGIN;
    return users_access(versions.now, false);
}

static unsigned remote_rule(struct versions versions)
{
    return versions.now->leaf.has_remote_without_user ? ACCESS_OPEN : 0;
}

/* A password between servers does not mean that their clients need one. Without ca_file or a list
 * of peers, every certificate from a public authority would pass. */
static unsigned servers_access(const struct nats_config_cluster *port, const struct server_tls *tls)
{
    bool knows_peers =
        tls && (tls->trusted.certificates_file || port->has_pins || port->checks_known_urls);
    return port->user.data || knows_peers ? 0 : ACCESS_OPEN;
}

static unsigned route_rule(struct versions versions)
{
    if (!versions.started->nats->cluster.is_on)
        return 0;
    return servers_access(&versions.now->nats->cluster,
                          tls_of(versions.started->nats_route.tls, versions.now->nats_route.tls));
}

static unsigned gateway_rule(struct versions versions)
{
    const struct nats_config_gateway *gateway = versions.started->nats->gateway;
    const struct server_tls *tls = tls_of(versions.started->gateway.tls, versions.now->gateway.tls);
    return gateway ? servers_access(&gateway->port, tls) : 0;
}

/* The port takes its logins from another one, and has no setting that could open it. */
static unsigned derived_rule(struct versions versions)
{
    return 0;
}

static const struct port {
    const char *name;
    unsigned (*rule)(struct versions versions); /* returns enum access */
    const char *parties;
    const char *remedy;
} ports[] = {
#define PORT(id, name, rule, parties, remedy) {name, rule, parties, remedy},
#include "server/settings/ports.def"
#undef PORT
};

/* Returns a port that requires a login, if possible another than this one; or NULL. */
static const struct port *find_login(struct versions versions, const struct port *port)
{
    for (size_t i = 0; i < COUNT_OF(ports); i++)
        if (&ports[i] != port && (ports[i].rule(versions) & ACCESS_LOGIN))
            return &ports[i];
    return port && (port->rule(versions) & ACCESS_LOGIN) ? port : NULL;
}

/* Returns the port whose login this one bypasses, or NULL. A file of Kafka or of nats-server means
 * what it means there, as long as only that system's ports require a login. */
static const struct port *find_bypassed(struct versions versions, const struct port *port)
{
    if (!(port->rule(versions) & ACCESS_OPEN) ||
        (port != &ports[SERVER_PORT_KAFKA] && server_ports_is_nats_server(versions.started)))
        return NULL;
    const struct port *login = find_login(versions, port);
    const struct conf_value *properties = &versions.started->properties_map;
    return login == port && properties->pairs && conf_get(properties, "listeners") ? NULL : login;
}

static enum err refuse(const struct port *port, const struct port *login, struct diag *diag)
{
    diag_set(diag, "%s%s must authenticate, but %s need not and would reach the same data: %s",
             port == login ? "some " : "", login->parties, port == login ? "others" : port->parties,
             port->remedy);
    return ERR_INVALID;
}

static bool is_local(const struct server_address *address)
{
    return address->host[0] ? strcmp(address->host, "localhost") == 0
                            : server_address_is_loopback(&address->socket);
}

/* A file in which only the system account has users looks closed, but admits any client to $G. */
static enum err check_system_only(const struct server_settings *settings, struct diag *diag)
{
    const struct {
        enum server_port id;
        const struct server_address *address;
    } clients[] = {{SERVER_PORT_NATS, &settings->nats_address},
                   {SERVER_PORT_WEBSOCKET, &settings->websocket.address},
                   {SERVER_PORT_MQTT, &settings->mqtt.address},
                   {SERVER_PORT_LEAF, &settings->leaf.address}};
    if (!settings->nats->is_open || server_ports_is_nats_server(settings))
        return ERR_OK;
    for (size_t i = 0; i < COUNT_OF(clients); i++) {
        const struct port *port = &ports[clients[i].id];
        if (!(port->rule((struct versions){settings, settings}) & ACCESS_OPEN) ||
            is_local(clients[i].address))
            continue;
        diag_set(diag,
                 "only the system account has users, so %s from other machines would need no "
                 "login: configure users in authorization { users: [...] }, or allow anonymous "
                 "clients with no_auth_user: ANONYMOUS",
                 port->parties);
        return ERR_INVALID;
    }
    return ERR_OK;
}

enum err server_ports_check(struct server_settings *settings, struct diag *diag)
{
    const struct versions versions = {settings, settings};
    enum err err = ERR_OK;
    /* A file of Kafka cannot close this port. WebSocket clients need it. */
    if (settings->nats_is_default && !settings->nats->websocket.is_on &&
        find_bypassed(versions, &ports[SERVER_PORT_NATS]) == &ports[SERVER_PORT_KAFKA])
        settings->has_nats = false;
    for (size_t i = 0; i < COUNT_OF(ports) && !err; i++) {
        const struct port *login = find_bypassed(versions, &ports[i]);
        if (login)
            err =
                server_diagnostics_absorb(&settings->report, refuse(&ports[i], login, diag), diag);
    }
    return err ? err
               : server_diagnostics_absorb(&settings->report, check_system_only(settings, diag),
                                           diag);
}

/* The file has passed server_ports_check, so only a listener of the start can be open. Applying a
 * part would make the server look secured. */
enum err server_ports_check_reload(const struct server_settings *started,
                                   const struct server_settings *read, struct diag *diag)
{
    for (size_t i = 0; i < COUNT_OF(ports); i++) {
        const struct port *login = find_bypassed((struct versions){started, read}, &ports[i]);
        if (login) {
            diag_set(diag,
                     "%s must authenticate, but %s would not have to until the next start; "
                     "restart the server",
                     login->parties, &ports[i] == login ? "some of them" : ports[i].parties);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

bool server_ports_is_nats_server(const struct server_settings *settings)
{
    return settings->is_nats_server &&
           !(kafka_access((struct versions){settings, settings}) & ACCESS_LOGIN);
}

bool server_ports_require_login(const struct server_settings *settings)
{
    return find_login((struct versions){settings, settings}, NULL) != NULL;
}

bool server_ports_kafka_is_open(const struct server_settings *settings)
{
    unsigned access = kafka_access((struct versions){settings, settings});
    return settings->kafka_anonymous ? access & ACCESS_OPEN : access == ACCESS_OPEN;
}

bool server_ports_nats_verifies(const struct server_settings *settings)
{
    return verifies(settings->tls) && !settings->nats->tls.is_optional;
}

void server_ports_complain(enum server_port port, const struct server_address *address,
                           bool is_nats_server, struct diag *diag)
{
    struct diag why = *diag;
    struct text name;
    text_init(&name);
    if (address->host[0])
        text_add_format(&name, "%s:%u", address->host, server_address_port(&address->socket));
    else
        server_address_add(&name, &address->socket);
    if (!name.failed && is_nats_server)
        diag_set(diag, "Error listening on port: %s, \"%s\"", name.data, why.text);
    else if (!name.failed)
        diag_set(diag, "cannot listen for %s on %s: %s", ports[port].name, name.data, why.text);
    text_deinit(&name);
}
