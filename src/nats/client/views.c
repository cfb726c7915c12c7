// Creates the view of a configuration for each listener that has its own logins.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/config_leaf.h"
#include "nats/client/client.h"

static bool add(struct nats_config *config, enum nats_kind kind, struct nats_config_access *access)
{
    return nats_config_view(config, kind) || nats_config_add_view(config, kind, access);
}

static bool add_websocket(struct nats_config *config, struct nats_config_websocket *own)
{
    if (!add(config, NATS_KIND_WEBSOCKET, &own->access))
        return false;
    if (own->ping_interval_ms > 0)
        nats_config_view(config, NATS_KIND_WEBSOCKET)->ping_interval_ms = own->ping_interval_ms;
    return true;
}

/* An MQTT port without logins must not open a WebSocket port that has some. */
static bool add_mqtt_over_websocket(struct nats_config *config, struct nats_config *first)
{
    struct nats_config_access *own = &first->mqtt.access;
    bool is_open =
        !nats_config_has_logins(own) && (!nats_config_needs_login(config) || config->no_auth_user);
    if (!add(config, NATS_KIND_MQTT_WS, is_open ? &first->websocket.access : own))
        return false;
    nats_config_view(config, NATS_KIND_MQTT_WS)->tls = first->websocket.access.tls;
    return true;
}

/* The listener stays open after a reload that removes it, and so must keep its logins. */
static bool add_leaf(struct nats_config *config, struct nats_config *first, enum nats_kind kind)
{
    struct nats_config_leaf *own =
        config->leaf && config->leaf->has_port ? config->leaf : first->leaf;
    /* A block without logins must not open a WebSocket port that has some. */
    bool is_open = own->user_count == 0 && !nats_config_needs_login(config);
    if (!add(config, kind,
             kind == NATS_KIND_LEAF_WS && is_open ? &first->websocket.access : &own->access))
        return false;
    struct nats_config *view = nats_config_view(config, kind);
    view->leaf = own;
    view->tls = kind == NATS_KIND_LEAF ? first->leaf->access.tls : first->websocket.access.tls;
    struct slice no_auth_name = first->websocket.access.no_auth_name;
    if (kind == NATS_KIND_LEAF_WS && own->user_count == 0 && no_auth_name.data)
        view->no_auth_user = nats_config_user(view, no_auth_name);
    if (own->user_count == 0 || view->has_own_users)
        return true;
    nats_config_forget_users(view);
    view->token = SLICE_NULL;
    view->no_auth_user = NULL;
    view->callout = NULL;
    for (size_t i = 0; i < own->user_count; i++)
        if (nats_config_add_user(view, &own->users[i]) != ERR_OK)
            return false;
    return true;
}

enum err nats_views_add(const struct nats *nats, struct nats_config *config)
{
    struct nats_config *first = nats->options.config; /* listeners change only with a restart */
    bool has_websocket = first->websocket.is_on, has_mqtt = first->mqtt.is_on;
    if (config->has_views)
        return ERR_OK;
    if ((has_websocket && !add_websocket(config, &first->websocket)) ||
        (first->leaf && !add_leaf(config, first, NATS_KIND_LEAF)) ||
        (first->leaf && has_websocket && !add_leaf(config, first, NATS_KIND_LEAF_WS)) ||
        (has_mqtt && !add(config, NATS_KIND_MQTT, &first->mqtt.access)) ||
        (has_mqtt && has_websocket && !add_mqtt_over_websocket(config, first)))
        return ERR_NO_MEMORY;
    config->has_views = true;
    return ERR_OK;
}
