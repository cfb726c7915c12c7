// Derives a cluster member's settings from the blocks `cluster` and `jetstream`.
// SPDX-License-Identifier: Apache-2.0
//
// With routes on port p, the controller listens on p + 1 and replication on p + 2. Both use the
// TLS and the authorization of the routes, or else a generated secret if clients must log in. Nodes
// of one machine often have adjacent route ports, and then use ports that are further away.
#include "server/settings/settings_setup.h"

#include <netinet/in.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "cluster/voters.h"
#include "kafka/kafka.h"
#include "lib/base/base64.h"
#include "lib/base/hash.h"
#include "lib/conf/conf_properties.h"
#include "lib/security/password.h"
#include "server/settings/ports.h"
#include "server/settings/sasl.h"
#include "server/settings/settings_cluster.h"

#define REPLICATION    "REPLICATION"
#define PORT_STEP_FAR  10000
#define SESSION_MS     2000
#define HEARTBEAT_MS   250
#define STALL_MS       500
#define REPLICAS       3
#define FRAME_SIZE_MAX 4096 /* of a login */

bool server_settings_setup_is_wanted(const struct server_settings *settings)
{
    /* In leat.conf, JetStream is on without being named, and is then local to each node. */
    bool is_asked_for =
        settings->is_nats_server || server_diagnostics_origin_of(&settings->report, "jetstream");
    return settings->nats->cluster.is_on && settings->jetstream.is_on && is_asked_for &&
           !settings->cluster.is_named && !settings->cluster.names_controllers;
}

void server_settings_setup_begin(struct server_settings *settings)
{
    settings->cluster = (struct server_settings_cluster){
        .is_on = true,
        .is_self_managed = true,
        .holds_partitions = true,
        .session_ms = SESSION_MS,
        .heartbeat_ms = HEARTBEAT_MS,
        .stall_ms = STALL_MS,
        .own.replicas = REPLICAS,
    };
}

bool server_settings_setup_is_this_machine(struct slice host)
{
    static const char *const names[] = {"localhost", "127.0.0.1", "0.0.0.0", "::1", "::"};
    bool is_found = false;
    for (size_t i = 0; i < COUNT_OF(names); i++)
        is_found |= slice_equal_text(host, names[i]);
    return is_found;
}

int64_t server_settings_setup_stored_id(struct server_settings *settings,
                                        const struct conf_source *source)
{
    struct conf_properties properties;
    struct conf_text text = {.name = ""};
    struct diag ignored;
    struct text path;
    int64_t id = 0;
    text_init(&path);
    text_add_format(&path, "%s/cluster.properties", settings->data);
    conf_properties_init(&properties, &settings->arena);
    if (path.failed || !source ||
        source->read(source->arg, path.data, &settings->arena, &text.bytes, &ignored) != ERR_OK ||
        conf_properties_parse(&properties, &text, &ignored) != ERR_OK ||
        !text_parse_i64(conf_properties_get(&properties, "node.id"), &id))
        id = 0;
    conf_properties_deinit(&properties);
    text_deinit(&path);
    return id;
}

/* The id follows from the name, so a node with an emptied disk returns to its old replicas. */
static enum err id_choose(struct server_settings *settings, const struct conf_source *source,
                          struct diag *diag)
{
    const struct conf_place *place = server_diagnostics_origin_of(&settings->report, "node.id");
    struct slice name = settings->nats->server_name;
    if (!name.data)
        return conf_complain(diag, &settings->cluster.place,
                             "jetstream cluster requires `server_name` to be set");
    int64_t id =
        place ? settings->broker.node_id : server_settings_setup_stored_id(settings, source);
    if (!place && id == 0)
        id = 1 + hash_murmur2(name) % (CLUSTER_VOTERS_ID_BASE - 1);
    if (id < 1 || id >= CLUSTER_VOTERS_ID_BASE)
        return conf_complain(diag, place ? place : &settings->cluster.place,
                             "node.id must be from 1 to %d when Leat runs the controllers",
                             CLUSTER_VOTERS_ID_BASE - 1);
    settings->broker.node_id = (int32_t)id;
    if (!place)
        server_diagnostics_origin(&settings->report, "node.id", &settings->cluster.place);
    return ERR_OK;
}

static void rack_choose(struct server_settings *settings)
{
    struct slice prefix = settings->jetstream.unique_tag;
    for (size_t i = 0; i < settings->jetstream.tag_count && prefix.size > 0; i++) {
        const char *tag = (const char *)settings->jetstream.tags[i].data;
        if (!settings->cluster.rack &&
            strncasecmp(tag, (const char *)prefix.data, prefix.size) == 0)
            settings->cluster.rack = tag;
    }
}

static enum err tls_share(struct server_settings *settings, struct server_kafka_listener *listener)
{
    const struct server_tls *route = settings->nats_route.tls;
    if (!route)
        return ERR_OK;
    struct server_tls *tls = arena_alloc(&settings->arena, sizeof(*tls));
    struct server_tls *outgoing = arena_alloc(&settings->arena, sizeof(*outgoing));
    if (!tls || !outgoing)
        return ERR_NO_MEMORY;
    *tls = *route;
    *outgoing = *settings->nats_route.tls_outgoing;
    tls->peer.is_on = outgoing->peer.is_on = false; /* the ocsp block concerns only NATS */
    tls->staples = SERVER_TLS_STAPLES_NEVER;
    tls->name = REPLICATION;
    tls->rules = SERVER_SETTINGS_SETUP_RULE;
    listener->tls = tls;
    settings->cluster.controller_tls = outgoing;
    settings->cluster.between_tls = outgoing;
    return ERR_OK;
}

/* Returns the password of the routes in plain text, or null if only its hash is known. */
static struct slice password_of(const struct nats_config_cluster *cluster)
{
    if (!security_password_is_hash(cluster->password))
        return slice_or_empty(cluster->password);
    for (size_t i = 0; i < cluster->route_count; i++)
        if (slice_equal(cluster->routes[i].user, cluster->user))
            return cluster->routes[i].password;
    return SLICE_NULL;
}

static struct slice secret_of(const struct core *core)
{
    struct security_credential credential;
    kafka_password_find(core, SLICE_LITERAL(SERVER_SETTINGS_SETUP_USER), &credential);
    return credential.password;
}

bool server_settings_setup_needs_secret(const struct server_settings *settings)
{
    return settings->cluster.controller_login && settings->cluster.controller_login->password_of;
}

bool server_settings_setup_gives_secret(const struct server_settings *settings)
{
    return server_settings_setup_needs_secret(settings) && server_ports_is_nats_server(settings);
}

/* With a null password, every login fails until the listener has got the generated secret. */
static enum err login_add(struct server_settings *settings, struct server_kafka_listener *listener,
                          struct slice password)
{
    struct login {
        struct cluster_login outgoing;
        struct server_sasl incoming;
        struct kafka_sasl_user user;
    } *login = arena_alloc_array(&settings->arena, 1, sizeof(*login));
    if (!login)
        return ERR_NO_MEMORY;
    login->user = (struct kafka_sasl_user){.name = SLICE_LITERAL(SERVER_SETTINGS_SETUP_USER),
                                           .password = password,
                                           .is_plaintext = true};
    login->outgoing = (struct cluster_login){"PLAIN", login->user.name, password,
                                             password.data ? NULL : secret_of};
    login->incoming = (struct server_sasl){.mechanisms = {SECURITY_SASL_PLAIN},
                                           .mechanism_count = 1,
                                           .users = &login->user,
                                           .user_count = 1,
                                           .frame_size_max = FRAME_SIZE_MAX,
                                           .failure_delay_ms = SERVER_SASL_FAILURE_DELAY_MS,
                                           .is_for_nodes = true};
    listener->sasl = &login->incoming;
    settings->cluster.controller_login = settings->cluster.between_login = &login->outgoing;
    return ERR_OK;
}

/* The SASL password is a digest, so that it needs no quoting, and the controller's file does not
 * contain the password of the routes. */
static enum err login_share(struct server_settings *settings,
                            struct server_kafka_listener *listener, struct diag *diag)
{
    struct slice password = password_of(&settings->nats->cluster);
    uint8_t digest[SHA256_DIGEST_LENGTH];
    if (!settings->nats->cluster.user.data)
        return ERR_OK;
    if (settings->nats->cluster.maps && password.data && password.size == 0)
        return conf_complain(diag, &settings->cluster.place,
                             "verify_and_map applies only to routes, so a cluster with JetStream "
                             "also needs a password in cluster.authorization");
    if (!password.data)
        return conf_complain(diag, &settings->cluster.place,
                             "the password in cluster.authorization is a hash, so a route must "
                             "have it in plain text: nats://user:password@host:port");
    uint8_t *text = arena_alloc_array(&settings->arena, 2, SHA256_DIGEST_LENGTH);
    if (!text || !SHA256(password.data, password.size, digest))
        return ERR_NO_MEMORY;
    size_t size = base64_write(slice_make(digest, sizeof(digest)), BASE64_URL, text);
    return login_add(settings, listener, slice_make(text, size));
}

static enum err super_user_add(struct server_settings *settings,
                               const struct server_kafka_listener *listener, struct diag *diag)
{
    const struct broker_authorizer_options *old = settings->authorizer;
    if (!old)
        return ERR_OK;
    if (!listener->tls && !listener->sasl)
        return conf_complain(diag, &settings->cluster.place,
                             "with an authorizer, the nodes must authenticate to each other: add "
                             "authorization or tls to the block cluster");
    struct broker_authorizer_options *options = arena_alloc(&settings->arena, sizeof(*options));
    struct slice *users =
        arena_alloc_array(&settings->arena, old->super_user_count + 1, sizeof(*users));
    if (!options || !users)
        return ERR_NO_MEMORY;
    *options = *old;
    for (size_t i = 0; i < old->super_user_count; i++)
        users[i] = old->super_users[i];
    users[options->super_user_count++] = SLICE_LITERAL("User:" SERVER_SETTINGS_SETUP_USER);
    options->super_users = users;
    settings->authorizer = options;
    return ERR_OK;
}

/* Returns the distance from the route port to the controller's, and from that to replication's. */
static int port_step(const struct server_settings *settings, int port)
{
    const struct nats_config_cluster *cluster = &settings->nats->cluster;
    for (size_t i = 0; i < cluster->route_count; i++) {
        const struct nats_config_route *route = &cluster->routes[i];
        if (route->port != port && abs(route->port - port) <= 2 &&
            server_settings_setup_is_this_machine(route->host))
            return port + 2 * PORT_STEP_FAR <= UINT16_MAX ? PORT_STEP_FAR : -PORT_STEP_FAR;
    }
    return 1;
}

/* Sets the addresses of the controller and of the replication listener. */
static enum err addresses_choose(struct server_settings *settings,
                                 struct server_kafka_listener *listener, struct diag *diag)
{
    const struct nats_config_cluster *routes = &settings->nats->cluster;
    struct server_settings_cluster *cluster = &settings->cluster;
    int port = server_address_port(&settings->nats_route.address.socket);
    int advertised = routes->advertise_port ? routes->advertise_port : port;
    int step = port_step(settings, port);
    if (port == 0 || MAX(port, advertised) + 2 * step > UINT16_MAX || advertised + 2 * step <= 0)
        return conf_complain(diag, &cluster->place,
                             "a cluster with JetStream needs a fixed port for its routes, and "
                             "uses the next two ports for the controller and for replication");
    listener->address = settings->nats_route.address;
    /* The port has the same place in an IPv4 and an IPv6 address. */
    ((struct sockaddr_in *)&listener->address.socket)->sin_port =
        htons((uint16_t)(port + 2 * step));
    cluster->own.listen_host =
        (const char *)arena_copy(&settings->arena,
                                 slice_text(server_settings_cluster_host(settings, listener)))
            .data;
    cluster->own.port = (uint16_t)(port + step);
    cluster->own.advertised_port = (uint16_t)(advertised + step);
    cluster->own.host = cluster->own.listen_host;
    if (routes->advertise_host.size > 0)
        cluster->own.host = (const char *)arena_copy(&settings->arena, routes->advertise_host).data;
    listener->advertised_host = cluster->own.host;
    listener->advertised_port = (uint16_t)(advertised + 2 * step);
    return ERR_OK;
}

/* An endpoint without a host gets the one that the server finds for the node. */
static enum err listener_add(struct server_settings *settings,
                             const struct server_kafka_listener *listener, struct diag *diag)
{
    struct server_settings_cluster *cluster = &settings->cluster;
    bool is_taken = cluster->between || cluster->between_protocol;
    for (size_t i = 0; i < settings->kafka_listener_count; i++)
        is_taken |= strcmp(settings->kafka_listeners[i].name, REPLICATION) == 0;
    if (is_taken || settings->kafka_listener_count == SERVER_SETTINGS_LISTENERS_MAX)
        return conf_complain(diag, &cluster->place,
                             "Leat adds the listener " REPLICATION " for the other brokers: leave "
                             "room for it and remove the inter-broker settings, or name your own "
                             "controllers in controller.quorum.bootstrap.servers");
    settings->kafka_listeners[settings->kafka_listener_count++] = *listener;
    cluster->between = REPLICATION;
    return server_settings_cluster_endpoints(settings, diag);
}

enum err server_settings_setup_finish(struct server_settings *settings,
                                      const struct conf_source *source, struct diag *diag)
{
    struct server_settings_cluster *cluster = &settings->cluster;
    if (!cluster->is_self_managed)
        return ERR_OK;
    cluster->place = settings->nats_route.place;
    server_diagnostics_origin(&settings->report, "leat.cluster.member", &cluster->place);
    if (settings->nats->cluster.is_unnamed)
        return conf_complain(diag, &cluster->place,
                             "jetstream cluster requires `cluster.name` to be set");
    if (cluster->in_sync_min == 0)
        cluster->in_sync_min = cluster->own.replicas / 2 + 1;
    if (2 * (int64_t)cluster->heartbeat_ms > cluster->session_ms)
        return conf_complain(diag, &cluster->place,
                             "broker.heartbeat.interval.ms must be at most half of "
                             "broker.session.timeout.ms (%d)",
                             cluster->session_ms);
    rack_choose(settings);
    struct server_kafka_listener listener = {.name = REPLICATION, .place = cluster->place};
    enum err err = id_choose(settings, source, diag);
    err = err ? err : addresses_choose(settings, &listener, diag);
    err = err ? err : tls_share(settings, &listener);
    err = err ? err : login_share(settings, &listener, diag);
    err = err ? err : super_user_add(settings, &listener, diag);
    if (!err && !listener.tls && !listener.sasl && server_ports_require_login(settings))
        err = login_add(settings, &listener, SLICE_NULL);
    if (!err && settings->nats->has_stored_users && server_settings_setup_gives_secret(settings))
        return conf_complain(diag, &settings->cluster.place,
                             "with stored_users, any host that opens a route could create users: "
                             "add authorization or tls to the block cluster");
    return err ? err : listener_add(settings, &listener, diag);
}
