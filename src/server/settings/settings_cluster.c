// Reads and validates a cluster member's settings: controllers, endpoints and required values.
// SPDX-License-Identifier: Apache-2.0
//
// leat.cluster.member decides membership. Without it, the configuration of a broker with separate
// controllers makes the node a member, unless the data directory belongs to a standalone server.
#include "server/settings/settings_cluster.h"

#include <arpa/inet.h>
#include <strings.h>

#include "lib/base/data_format.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_login.h"
#include "server/settings/settings_nats_cluster.h"
#include "server/settings/settings_security.h"
#include "server/settings/settings_unsupported.h"

#define MEMBER        "leat.cluster.member"
#define SELECTOR      "replica.selector.class"
#define RACK_SELECTOR "org.apache.kafka.common.replica.RackAwareReplicaSelector"

static bool is_text(const struct conf_value *value)
{
    return value->type != CONF_MAP && value->type != CONF_ARRAY;
}

struct dir_contents {
    bool has_data;
    bool is_of_member;
};

static void entry_found(void *arg, const char *name, bool is_directory)
{
    struct dir_contents *contents = arg;
    contents->has_data |= strcmp(name, "catalogue") == 0 || strcmp(name, "journal") == 0;
    contents->is_of_member |= strcmp(name, DATA_MEMBER_FILE) == 0;
}

bool server_settings_cluster_has_own_data(const struct conf_source *source, const char *dir)
{
    struct dir_contents contents = {0};
    return dir && source && source->list &&
           source->list(source->arg, dir, entry_found, &contents) == ERR_OK && contents.has_data &&
           !contents.is_of_member;
}

static bool is_quorum(struct slice key)
{
    return conf_key_equal(key, "controller.quorum.bootstrap.servers") ||
           conf_key_equal(key, "controller.quorum.voters");
}

/* Infers membership from process.roles=broker and a list of controllers. If such a node ran
 * standalone, it would accept writes at the broker's address that the cluster never sees. */
static void member_imply(struct server_settings_cluster *cluster, const struct conf_value *map)
{
    const struct conf_pair *roles = NULL;
    bool has_controllers = false;
    for (const struct conf_pair *pair = map->pairs; pair; pair = pair->next) {
        if (conf_key_equal(pair->key, "process.roles"))
            roles = pair;
        has_controllers |=
            is_quorum(pair->key) && is_text(&pair->value) && pair->value.text.size > 0;
    }
    cluster->names_controllers |= has_controllers;
    if (!has_controllers || !roles || !is_text(&roles->value) ||
        !slice_equal_text(server_settings_listeners_trim(roles->value.text), "broker"))
        return;
    cluster->is_implied = true;
    cluster->is_on = cluster->holds_partitions = !cluster->has_own_data;
    cluster->place = roles->place;
}

enum err server_settings_cluster_detect(struct server_settings *settings,
                                        const struct conf_value *map, struct diag *diag)
{
    struct server_settings_cluster *cluster = &settings->cluster;
    for (const struct conf_pair *pair = map->pairs; pair; pair = pair->next) {
        if (!conf_key_equal(pair->key, MEMBER))
            continue;
        struct slice text = is_text(&pair->value) ? pair->value.text : SLICE_NULL;
        cluster->is_named = true;
        cluster->is_implied = false;
        cluster->is_on = !slice_equal_text(text, "no");
        cluster->holds_partitions = slice_equal_text(text, "broker");
        cluster->stays_fenced = !cluster->holds_partitions && !slice_equal_text(text, "live");
        cluster->place = pair->place;
        if (cluster->is_on && cluster->stays_fenced && !slice_equal_text(text, "fenced"))
            return conf_complain(diag, &pair->value.place,
                                 MEMBER " must be no, fenced, live or broker");
    }
    if (!cluster->is_named)
        member_imply(cluster, map);
    return ERR_OK;
}

/* --- controllers ------------------------------------------------------------------------------ */

/* Parses "host:port", or "id@host:port" as in controller.quorum.voters. */
static enum err controller_add(struct server_settings *settings, struct slice text,
                               struct diag *diag)
{
    struct server_settings_cluster *cluster = &settings->cluster;
    const uint8_t *at = text.size > 0 ? memchr(text.data, '@', text.size) : NULL;
    struct slice host;
    uint16_t port;
    if (at)
        text = slice_make(at + 1, text.size - (size_t)(at + 1 - text.data));
    enum err err = server_address_parse_name(text, &settings->arena, &host, &port, diag);
    if (err)
        return err;
    if (host.size == 0 || host.size > DNS_CACHE_HOST_SIZE_MAX || port == 0) {
        diag_set(diag, "'%.*s' is not the address of a controller, as host:port",
                 (int)MIN(text.size, 80), (const char *)text.data);
        return ERR_INVALID;
    }
    struct cluster_address *address = &cluster->controllers[cluster->controller_count++];
    memcpy(address->host, host.data, host.size);
    address->host[host.size] = 0;
    address->port = port;
    return ERR_OK;
}

static enum err controllers_apply(struct server_settings *settings, const struct conf_value *value,
                                  struct diag *diag)
{
    struct slice rest = value->text;
    size_t count = 1;
    if (!is_text(value) || rest.size == 0)
        return ERR_OK;
    for (size_t i = 0; i < rest.size; i++)
        count += rest.data[i] == ',';
    settings->cluster.controller_count = 0;
    settings->cluster.controllers =
        arena_alloc_array(&settings->arena, count, sizeof(struct cluster_address));
    if (!settings->cluster.controllers)
        return ERR_NO_MEMORY;
    while (count-- > 0) {
        const uint8_t *comma = memchr(rest.data, ',', rest.size);
        size_t size = comma ? (size_t)(comma - rest.data) : rest.size;
        struct slice part = server_settings_listeners_trim(slice_make(rest.data, size));
        enum err err = part.size > 0 ? controller_add(settings, part, diag) : ERR_OK;
        struct diag why = *diag;
        if (err == ERR_INVALID)
            return conf_complain(diag, &value->place, "%s", why.text);
        if (err)
            return err;
        rest = slice_make(rest.data + size + (comma != NULL), rest.size - size - (comma != NULL));
    }
    return ERR_OK;
}

/* --- one setting ------------------------------------------------------------------------------ */

static enum err roles_apply(const struct conf_pair *pair, struct diag *diag)
{
    if (is_text(&pair->value) &&
        slice_equal_text(server_settings_listeners_trim(pair->value.text), "broker"))
        return ERR_OK;
    return conf_complain(diag, &pair->value.place,
                         "a cluster member runs as a broker under Kafka's controllers: "
                         "process.roles can only be broker");
}

static enum err text_apply(const char **out, const struct conf_pair *pair, struct diag *diag)
{
    if (!is_text(&pair->value) || memchr(pair->value.text.data, 0, pair->value.text.size))
        return conf_complain(diag, &pair->value.place, "%s must be a string",
                             (const char *)pair->key.data);
    *out = pair->value.text.size > 0 ? (const char *)pair->value.text.data : NULL;
    return ERR_OK;
}

/* Returns ERR_NOT_FOUND if the setting is not one of these numbers. */
static enum err number_apply(struct server_settings_cluster *cluster, const struct conf_pair *pair,
                             struct diag *diag)
{
    const struct {
        const char *name;
        int *out;
        int max;
    } numbers[] = {
        {"offsets.topic.replication.factor", &cluster->offsets_replicas, INT16_MAX},
        {"transaction.state.log.replication.factor", &cluster->transactions_replicas, INT16_MAX},
        {"transaction.state.log.min.isr", &cluster->transactions_in_sync_min, INT16_MAX},
        {"share.coordinator.state.topic.replication.factor", &cluster->shares_replicas, INT16_MAX},
        {"share.coordinator.state.topic.min.isr", &cluster->shares_in_sync_min, INT16_MAX},
        {"min.insync.replicas", &cluster->in_sync_min, INT32_MAX},
        {"replica.lag.time.max.ms", &cluster->lag_ms, INT32_MAX},
        {"leat.replica.stall.time.max.ms", &cluster->stall_ms, INT32_MAX},
        {"broker.heartbeat.interval.ms", &cluster->heartbeat_ms, INT32_MAX},
        {"broker.session.timeout.ms", &cluster->session_ms, INT32_MAX},
        {"default.replication.factor", &cluster->own.replicas, INT16_MAX},
    };
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        int64_t number;
        if (!conf_key_equal(pair->key, numbers[i].name))
            continue;
        if (!is_text(&pair->value) || !text_parse_i64(pair->value.text, &number) || number < 1 ||
            number > numbers[i].max)
            return conf_complain(diag, &pair->value.place, "%s must be a number from 1 to %d",
                                 numbers[i].name, numbers[i].max);
        *numbers[i].out = (int)number;
        return ERR_OK;
    }
    return ERR_NOT_FOUND;
}

/* Returns ERR_NOT_FOUND for other settings. */
static enum err repair_apply(struct server_settings_cluster *cluster, const struct conf_pair *pair,
                             struct diag *diag)
{
    struct slice text = is_text(&pair->value) ? pair->value.text : SLICE_NULL;
    struct diag why;
    enum err err = repair_settings_apply(&cluster->repair, pair->key, text, &why);
    return err == ERR_INVALID ? conf_complain(diag, &pair->value.place, "%s", why.text) : err;
}

/* Returns ERR_NOT_FOUND for another class, which is then reported as ignored. */
static enum err selector_apply(struct server_settings *settings, const struct conf_pair *pair)
{
    struct slice text = is_text(&pair->value) ? pair->value.text : SLICE_NULL;
    bool is_known = slice_equal_text(server_settings_listeners_trim(text), RACK_SELECTOR);
    settings->cluster.selector = is_known ? RACK_SELECTOR : NULL;
    if (!is_known)
        return ERR_NOT_FOUND;
    server_diagnostics_origin(&settings->report, SELECTOR, &pair->place);
    return ERR_OK;
}

enum err server_settings_cluster_apply(struct server_settings *settings,
                                       const struct conf_pair *pair, struct diag *diag)
{
    static const char *const shown[] = {MEMBER, "controller.quorum.bootstrap.servers",
                                        "broker.rack"};
    struct server_settings_cluster *cluster = &settings->cluster;
    for (size_t i = 0; i < COUNT_OF(shown); i++)
        if (cluster->is_on && conf_key_equal(pair->key, shown[i]))
            server_diagnostics_origin(&settings->report, shown[i], &pair->place);
    if (conf_key_equal(pair->key, MEMBER))
        return ERR_OK;
    if (conf_key_equal(pair->key, "leat.cluster.id"))
        return text_apply(&cluster->id, pair, diag);
    if (!cluster->is_on)
        return ERR_NOT_FOUND;
    if (conf_key_equal(pair->key, "process.roles"))
        return roles_apply(pair, diag);
    if (is_quorum(pair->key))
        return controllers_apply(settings, &pair->value, diag);
    if (conf_key_equal(pair->key, "broker.rack"))
        return text_apply(&cluster->rack, pair, diag);
    if (conf_key_equal(pair->key, SELECTOR))
        return selector_apply(settings, pair);
    if (conf_key_equal(pair->key, "cordoned.log.dirs"))
        return text_apply(&cluster->cordoned, pair, diag);
    if (conf_key_equal(pair->key, "group.coordinator.rebalance.protocols") && is_text(&pair->value))
        return text_apply(&cluster->group_protocols, pair, diag);
    if (conf_key_equal(pair->key, "inter.broker.listener.name"))
        return text_apply(&cluster->between, pair, diag);
    if (conf_key_equal(pair->key, "security.inter.broker.protocol"))
        return text_apply(&cluster->between_protocol, pair, diag);
    enum err err = repair_apply(cluster, pair, diag);
    return err == ERR_NOT_FOUND ? number_apply(cluster, pair, diag) : err;
}

/* --- final validation ------------------------------------------------------------------------- */

static void reject(struct server_settings *settings, const char *message, struct diag *diag)
{
    (void)conf_complain(diag, &settings->cluster.place, "%s", message);
    server_diagnostics_error(&settings->report, diag);
}

static enum err controller_security(struct server_settings *settings, struct diag *diag)
{
    struct server_settings_cluster *cluster = &settings->cluster;
    const char *name;
    struct slice protocol;
    server_settings_listeners_controller(settings, &name, &protocol);
    bool has_login =
        conf_key_equal(protocol, "SASL_PLAINTEXT") || conf_key_equal(protocol, "SASL_SSL");
    enum err err = ERR_OK;
    if (conf_key_equal(protocol, "SSL") || conf_key_equal(protocol, "SASL_SSL"))
        err = server_settings_security_outgoing(settings, name, &cluster->controller_tls, diag);
    if (!err && has_login)
        err = server_settings_login(settings, name, "sasl.mechanism.controller.protocol",
                                    &cluster->controller_login, diag);
    return server_diagnostics_absorb(&settings->report, err, diag);
}

/* Sets up TLS and SASL for replication, which uses the other brokers' listener of the same name. */
static enum err inter_broker_security(struct server_settings *settings,
                                      const struct server_kafka_listener *listener,
                                      struct diag *diag)
{
    struct server_settings_cluster *cluster = &settings->cluster;
    const char *between = cluster->between ? cluster->between : "PLAINTEXT";
    enum err err = ERR_OK;
    if (cluster->is_self_managed || strcasecmp(between, listener->name) != 0)
        return ERR_OK;
    if (listener->tls)
        err = server_settings_security_outgoing(settings, listener->name, &cluster->between_tls,
                                                diag);
    if (!err && listener->sasl)
        err =
            server_settings_login(settings, listener->name, "sasl.mechanism.inter.broker.protocol",
                                  &cluster->between_login, diag);
    return server_diagnostics_absorb(&settings->report, err, diag);
}

const char *server_settings_cluster_host(struct server_settings *settings,
                                         const struct server_kafka_listener *listener)
{
    char text[INET6_ADDRSTRLEN] = "";
    const struct sockaddr_storage *socket = &listener->address.socket;
    const struct in_addr *v4 = &((const struct sockaddr_in *)socket)->sin_addr;
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)socket)->sin6_addr;
    if (listener->advertised_host || listener->address.host[0])
        return listener->advertised_host ? listener->advertised_host : listener->address.host;
    if (listener->is_localhost) /* a certificate may have only the name */
        return "localhost";
    if (socket->ss_family == AF_INET && v4->s_addr != INADDR_ANY)
        (void)inet_ntop(AF_INET, v4, text, sizeof(text));
    if (socket->ss_family == AF_INET6 && !IN6_IS_ADDR_UNSPECIFIED(v6))
        (void)inet_ntop(AF_INET6, v6, text, sizeof(text));
    if (!text[0])
        return NULL;
    return (const char *)arena_copy(&settings->arena, slice_make(text, strlen(text) + 1)).data;
}

/* Lets the other members open a route to this one without being told its address. */
static void route_endpoint_add(struct server_settings *settings)
{
    const struct nats_config_cluster *routes = &settings->nats->cluster;
    struct server_settings_cluster *cluster = &settings->cluster;
    uint16_t port = routes->advertise_port
                        ? routes->advertise_port
                        : server_address_port(&settings->nats_route.address.socket);
    if (!routes->is_on || port == 0 || cluster->endpoint_count == 0)
        return;
    const char *host = cluster->is_self_managed ? cluster->own.host : cluster->endpoints[0].host;
    cluster->endpoints[cluster->endpoint_count++] = (struct cluster_endpoint){
        .name = SERVER_SETTINGS_ROUTE_LISTENER,
        .host = routes->advertise_host.data ? (const char *)routes->advertise_host.data : host,
        .port = port,
    };
}

/* Other nodes connect to the registered endpoints, so each must have a host. */
enum err server_settings_cluster_endpoints(struct server_settings *settings, struct diag *diag)
{
    struct server_settings_cluster *cluster = &settings->cluster;
    bool has_between = !cluster->between;
    cluster->endpoints = arena_alloc_array(&settings->arena, settings->kafka_listener_count + 1,
                                           sizeof(*cluster->endpoints));
    if (!cluster->endpoints)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < settings->kafka_listener_count; i++) {
        const struct server_kafka_listener *listener = &settings->kafka_listeners[i];
        struct diag message;
        enum err err = inter_broker_security(settings, listener, diag);
        if (err)
            return err;
        if (cluster->between && strcasecmp(cluster->between, listener->name) == 0) {
            cluster->between = listener->name;
            has_between = true;
        }
        const char *host = server_settings_cluster_host(settings, listener);
        uint16_t port = listener->advertised_port ? listener->advertised_port
                                                  : server_address_port(&listener->address.socket);
        if (((!host || !host[0]) && !cluster->is_self_managed) || port == 0) {
            diag_set(
                &message,
                "a cluster member must advertise its address: add %.80s to advertised.listeners",
                listener->name);
            reject(settings, message.text, diag);
        }
        cluster->endpoints[cluster->endpoint_count++] = (struct cluster_endpoint){
            .name = listener->name,
            .host = host,
            .port = port,
            .protocol = (int16_t)((listener->tls ? 1 : 0) + (listener->sasl ? 2 : 0)),
        };
    }
    route_endpoint_add(settings);
    if (!has_between)
        reject(settings,
               "no listener matches inter.broker.listener.name or security.inter.broker.protocol",
               diag);
    return ERR_OK;
}

enum err server_settings_cluster_finish(struct server_settings *settings, struct diag *diag)
{
    struct server_settings_cluster *cluster = &settings->cluster;
    if (!cluster->is_on || cluster->is_self_managed)
        return ERR_OK;
    if (cluster->controller_count == 0)
        reject(settings, "a member of a cluster needs controller.quorum.bootstrap.servers", diag);
    if (!server_diagnostics_origin_of(&settings->report, "node.id"))
        reject(settings, "a member of a cluster needs node.id", diag);
    if (cluster->is_implied)
        server_diagnostics_origin(&settings->report, MEMBER, &cluster->place);
    if (!cluster->between)
        cluster->between = cluster->between_protocol;
    enum err err = controller_security(settings, diag);
    return err ? err : server_settings_cluster_endpoints(settings, diag);
}
