// Turns the voters of a combined KRaft node into the routes over which Leat founds a cluster.
// SPDX-License-Identifier: Apache-2.0
//
// A node needs three adjacent ports, and those after a controller's usual 9093 often belong to
// clients. The routes therefore use 6222 as in every other cluster, and three more for each voter
// that has the same host and a lower port.
#include "server/settings/settings_quorum.h"

#include <strings.h>

#include "cluster/voters.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_cluster.h"

#define ROUTE_PORT    6222
#define PORTS_OF_NODE 3
#define VOTERS_MAX    1024
#define CLUSTER_NAME  "kafka"
#define ZERO_ID       "999999"

struct voter {
    struct slice id; /* null in controller.quorum.bootstrap.servers */
    struct slice host;
    uint16_t port;
};

struct quorum {
    struct server_settings *settings;
    struct conf_properties *properties;
    struct diag *diag;
    struct conf_place place; /* of the voters */
    struct slice id;
    struct slice listener; /* the name of the controller's */
    struct voter *voters;
    size_t count;
};

static const struct conf_pair *pair_find(const struct conf_properties *properties, const char *key)
{
    for (const struct conf_pair *pair = properties->first; pair; pair = pair->next)
        if (slice_equal_text(pair->key, key) && pair->value.text.size > 0)
            return pair;
    return NULL;
}

static size_t item_count(struct slice list)
{
    size_t count = 0;
    while (server_settings_listeners_take(&list, ",").data)
        count++;
    return count;
}

static bool is_combined(struct slice roles)
{
    struct slice first = server_settings_listeners_take(&roles, ",");
    struct slice second = server_settings_listeners_take(&roles, ",");
    return item_count(roles) == 0 &&
           ((slice_equal_text(first, "broker") && slice_equal_text(second, "controller")) ||
            (slice_equal_text(first, "controller") && slice_equal_text(second, "broker")));
}

static bool is_same_name(struct slice a, struct slice b)
{
    return a.size == b.size && a.size > 0 &&
           strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

/* Returns what follows "NAME:" in an item of the list, or null. */
static struct slice entry_of(const struct quorum *quorum, const char *key, struct slice name)
{
    struct slice list = conf_properties_get(quorum->properties, key);
    for (struct slice item; (item = server_settings_listeners_take(&list, ",")).data;)
        if (is_same_name(server_settings_listeners_take(&item, ":"), name))
            return server_settings_listeners_trim(item);
    return SLICE_NULL;
}

static enum err voters_read(struct quorum *quorum, struct slice list)
{
    struct arena *arena = &quorum->settings->arena;
    if (quorum->count > VOTERS_MAX)
        return conf_complain(quorum->diag, &quorum->place, "more than %d controllers", VOTERS_MAX);
    quorum->voters = arena_alloc_array(arena, quorum->count, sizeof(*quorum->voters));
    if (!quorum->voters)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < quorum->count; i++) {
        struct voter *voter = &quorum->voters[i];
        struct slice item = server_settings_listeners_take(&list, ","), address = item;
        if (memchr(item.data, '@', item.size))
            voter->id = server_settings_listeners_take(&address, "@");
        enum err err =
            server_address_parse_name(address, arena, &voter->host, &voter->port, quorum->diag);
        if (err == ERR_NO_MEMORY)
            return err;
        if (err || voter->host.size == 0 || voter->port == 0)
            return conf_complain(quorum->diag, &quorum->place,
                                 "'%.*s' is not the address of a controller, as id@host:port",
                                 (int)MIN(item.size, (size_t)80), (const char *)item.data);
    }
    return ERR_OK;
}

static unsigned route_port(const struct quorum *quorum, const struct voter *voter)
{
    unsigned port = ROUTE_PORT;
    for (size_t i = 0; i < quorum->count; i++)
        if (is_same_name(quorum->voters[i].host, voter->host) &&
            quorum->voters[i].port < voter->port)
            port += PORTS_OF_NODE;
    return port;
}

/* Applies and frees the text. */
static enum err option_apply(struct quorum *quorum, const char *name, struct text *take_text)
{
    struct slice copy = arena_copy(&quorum->settings->arena, text_slice(take_text));
    bool has_failed = take_text->failed || !copy.data;
    text_deinit(take_text);
    if (has_failed)
        return ERR_NO_MEMORY;
    if (strcmp(name, "server_name") == 0)
        return server_settings_nats_set(quorum->settings, name, copy, quorum->diag);
    return server_settings_nats_cluster_option(quorum->settings, name, copy, quorum->diag);
}

/* Without ids, the port of the controller's listener distinguishes the nodes on one host. */
static const struct voter *own_find(const struct quorum *quorum, struct slice port_text)
{
    uint64_t port = 0;
    if (!text_parse_u64(port_text, &port))
        port = 0;
    for (size_t i = 0; i < quorum->count; i++) {
        const struct voter *voter = &quorum->voters[i];
        if (voter->id.data ? slice_equal(voter->id, quorum->id) : voter->port == port)
            return voter;
    }
    return NULL;
}

/* The routes listen on the interface of the controller's listener, so no other one is exposed. */
static enum err routes_apply(struct quorum *quorum)
{
    struct slice address = entry_of(quorum, "listeners", quorum->listener);
    struct slice host = SLICE_LITERAL(""), port = SLICE_LITERAL("");
    const uint8_t *colon =
        address.size > 2 ? memrchr(address.data + 2, ':', address.size - 2) : NULL;
    if (colon) {
        host = slice_make(address.data + 2, (size_t)(colon - address.data) - 2);
        port = slice_make(colon + 1, address.size - host.size - 3);
    }
    const struct voter *own = own_find(quorum, port);
    if (!own)
        return conf_complain(quorum->diag, &quorum->place,
                             "no controller has this node's id, or the port of its controller "
                             "listener: list the node, or correct node.id");
    struct text text = {0};
    text_add_format(&text, "%.*s:%u", (int)host.size, (const char *)host.data,
                    route_port(quorum, own));
    enum err err = option_apply(quorum, "cluster", &text);
    if (err)
        return err;
    text_init(&text);
    for (size_t i = 0; i < quorum->count; i++) {
        const char *name = (const char *)quorum->voters[i].host.data;
        text_add_format(&text, strchr(name, ':') ? "%s[%s]:%u" : "%s%s:%u", i > 0 ? "," : "", name,
                        route_port(quorum, &quorum->voters[i]));
    }
    return option_apply(quorum, "routes", &text);
}

static enum err names_apply(struct quorum *quorum)
{
    const struct nats_config *nats = quorum->settings->nats;
    struct text text = {0};
    enum err err = ERR_OK;
    if (nats->cluster.name.size == 0) {
        text_add_text(&text, CLUSTER_NAME);
        err = option_apply(quorum, "cluster_name", &text);
    }
    if (err || nats->server_name.size > 0)
        return err;
    text_init(&text);
    text_add_format(&text, "node-%.*s", (int)quorum->id.size, (const char *)quorum->id.data);
    return option_apply(quorum, "server_name", &text);
}

/* The ports between the nodes must be protected as well as the listener that they replace. */
static enum err protection_check(struct quorum *quorum, struct slice listener)
{
    const struct server_settings *settings = quorum->settings;
    struct slice protocol = entry_of(quorum, "listener.security.protocol.map", listener);
    protocol = protocol.data ? protocol : listener;
    bool needs_tls = conf_key_equal(protocol, "SSL") || conf_key_equal(protocol, "SASL_SSL");
    bool needs_login =
        conf_key_equal(protocol, "SASL_PLAINTEXT") || conf_key_equal(protocol, "SASL_SSL");
    if ((!needs_tls || settings->nats_route.tls) &&
        (!needs_login || settings->nats->cluster.user.data))
        return ERR_OK;
    return conf_complain(quorum->diag, &quorum->place,
                         "the listener %.*s is protected, but Leat nodes reach each other on ports "
                         "of their own: pass a file with cluster { %s%s%s } to -c",
                         (int)MIN(listener.size, (size_t)80), (const char *)listener.data,
                         needs_tls ? "tls" : "", needs_tls && needs_login ? ", " : "",
                         needs_login ? "authorization" : "");
}

/* An empty value counts as not set. */
static enum err replace(struct quorum *quorum, const char *key, const char *value, const char *why)
{
    const struct conf_pair *pair = pair_find(quorum->properties, key);
    if (!pair)
        return ERR_OK;
    struct conf_place place = pair->place;
    if (why)
        server_diagnostics_ignored_once(&quorum->settings->report, key, why, &place);
    return conf_properties_set(quorum->properties, pair->key, slice_text(value), &place);
}

static enum err properties_replace(struct quorum *quorum)
{
    static const char between[] = "the nodes replicate through a listener that Leat adds";
    const char *const rows[][3] = {
        {"process.roles", "broker"},
        {"controller.quorum.voters", ""},
        {"controller.quorum.bootstrap.servers", ""},
        {"inter.broker.listener.name", "", between},
        {"security.inter.broker.protocol", "", between},
    };
    enum err err = ERR_OK;
    for (size_t i = 0; i < COUNT_OF(rows) && !err; i++)
        err = replace(quorum, rows[i][0], rows[i][1], rows[i][2]);
    if (quorum->settings->has_cluster_id)
        server_diagnostics_ignored_once(&quorum->settings->report, "CLUSTER_ID",
                                        "the founding nodes choose the cluster's id",
                                        &quorum->place);
    quorum->settings->has_cluster_id = false;
    if (err || !slice_equal_text(quorum->id, "0"))
        return err;
    static const char zero[] = "the ids of founding nodes begin at 1, so this node has " ZERO_ID;
    err = replace(quorum, "node.id", ZERO_ID, zero);
    return err ? err : replace(quorum, "broker.id", ZERO_ID, zero);
}

enum err server_settings_quorum_apply(struct server_settings *settings,
                                      struct conf_properties *properties, struct diag *diag)
{
    const struct conf_pair *list = pair_find(properties, "controller.quorum.voters");
    const struct conf_pair *id = pair_find(properties, "node.id");
    list = list ? list : pair_find(properties, "controller.quorum.bootstrap.servers");
    id = id ? id : pair_find(properties, "broker.id");
    if (!list || item_count(list->value.text) < CLUSTER_VOTERS_FEW ||
        !is_combined(conf_properties_get(properties, "process.roles")) ||
        pair_find(properties, "leat.cluster.member") || settings->cluster.is_named ||
        settings->cluster.names_controllers || !settings->jetstream.is_on)
        return ERR_OK;
    if (!id)
        return conf_complain(diag, &list->place, "a member of a cluster needs node.id");
    struct slice names = conf_properties_get(properties, "controller.listener.names");
    struct slice between = conf_properties_get(properties, "inter.broker.listener.name");
    if (between.size == 0)
        between = conf_properties_get(properties, "security.inter.broker.protocol");
    struct quorum quorum = {
        .settings = settings,
        .properties = properties,
        .diag = diag,
        .place = list->place,
        .id = id->value.text,
        .listener = item_count(names) > 0 ? server_settings_listeners_take(&names, ",")
                                          : SLICE_LITERAL("CONTROLLER"),
        .count = item_count(list->value.text),
    };
    enum err err = voters_read(&quorum, list->value.text);
    err = err ? err : protection_check(&quorum, quorum.listener);
    err = err ? err : protection_check(&quorum, between);
    if (!err && settings->nats->cluster.route_count == 0)
        err = routes_apply(&quorum);
    err = err ? err : names_apply(&quorum);
    if (err)
        return err;
    settings->nats_route.place = quorum.place;
    /* This makes server_settings_setup_is_wanted() true. */
    server_diagnostics_origin(&settings->report, "jetstream", &quorum.place);
    return properties_replace(&quorum);
}
