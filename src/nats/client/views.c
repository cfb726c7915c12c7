// Creates the view of a configuration for each listener that has its own logins.
// SPDX-License-Identifier: Apache-2.0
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

/* An `mqtt` block without logins must not open a WebSocket port that has some. */
static bool add_mqtt_over_websocket(struct nats_config *config, struct nats_config *first)
{
    struct nats_config_access *own = &first->mqtt.access;
    if (!add(config, NATS_KIND_MQTT_WS,
             nats_config_has_logins(own) ? own : &first->websocket.access))
        return false;
    nats_config_view(config, NATS_KIND_MQTT_WS)->tls = first->websocket.access.tls;
    return true;
}

enum err nats_views_add(const struct nats *nats, struct nats_config *config)
{
    struct nats_config *first = nats->options.config; /* listeners change only with a restart */
    bool has_websocket = first->websocket.is_on, has_mqtt = first->mqtt.is_on;
    if (config->has_views)
        return ERR_OK;
    if ((has_websocket && !add_websocket(config, &first->websocket)) ||
        (has_mqtt && !add(config, NATS_KIND_MQTT, &first->mqtt.access)) ||
        (has_mqtt && has_websocket && !add_mqtt_over_websocket(config, first)))
        return ERR_NO_MEMORY;
    config->has_views = true;
    return ERR_OK;
}
