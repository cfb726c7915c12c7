// Reads the block 'mqtt' of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_mqtt.h"

#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_tls.h"
#include "server/settings/settings_nats_websocket.h"

#define HOUR_MS (3600 * 1000LL)

/* As in nats-server, a number or a time of 0 selects the default. */
#define RANGE(form, max, words) (&(struct server_field_range){form, 0, max, words, true})
#define NUMBER_UP_TO(max)       RANGE(SERVER_FIELD_INTEGER, max, "a number from 0 to " #max)
#define HOURS_UP_TO(max)                                                                           \
    RANGE(SERVER_FIELD_TIME, HOUR_MS *max, "a duration such as \"30s\", at most " #max "h")

/* An empty text selects the default in the same way. */
static enum err read_text(const struct server_field_walk *walk, const struct conf_value *value)
{
    bool is_empty = server_field_is_scalar(value) && value->text.size == 0;
    return is_empty ? ERR_OK : server_field_read_optional_text(walk, value, walk->target);
}

enum err server_settings_nats_mqtt(const struct server_field_walk *walk,
                                   const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    struct nats_config_mqtt *own = &settings->nats->mqtt;
    struct server_settings_nats_listener listener = {&settings->mqtt.address, &own->is_on,
                                                     &settings->mqtt.is_port};
    struct server_settings_nats_tls_owner owner = {"mqtt", &own->access.tls, &settings->mqtt.tls};
    /* These are for nats-server's consumers, which sessions do not use. */
    int64_t consumer_replicas = 0;
    bool is_consumer_in_memory = false;
    const struct server_field fields[] = {
        {{"listen"}, .read = server_settings_nats_listener_address, .target = &listener},
        {{"port"}, .read = server_settings_nats_listener_port, .target = &listener},
        {{"host", "net"}, .read = server_settings_nats_listener_host, .target = &listener},
        {{"tls"}, .read = server_settings_nats_tls_listener, .target = &owner},
        {{"authorization", "authentication"},
         .read = server_settings_nats_websocket_logins,
         .target = &own->access},
        {{"no_auth_user"}, .read = read_text, .target = &own->access.no_auth_name},
        {{"js_domain"}, .read = read_text, .target = &own->domain},
        {{"ack_wait", "ackwait"}, .number64 = &own->ack_wait_ms, .range = HOURS_UP_TO(24)},
        {{"js_api_timeout", "api_timeout"},
         .number64 = &own->api_timeout_ms,
         .range = HOURS_UP_TO(1)},
        {{"consumer_inactive_threshold", "consumer_auto_cleanup"},
         .number64 = &own->inactive_ms,
         .range = HOURS_UP_TO(876000)},
        {{"max_ack_pending", "max_pending", "max_inflight"},
         .number64 = &own->ack_pending_max,
         .range = NUMBER_UP_TO(65535)},
        {{"stream_replicas"}, .number64 = &own->replicas, .range = NUMBER_UP_TO(5)},
        {{"consumer_replicas"}, .number64 = &consumer_replicas, .range = NUMBER_UP_TO(5)},
        {{"consumer_memory_storage"}, .flag = &is_consumer_in_memory},
        {{"reject_qos2_publish"}, .flag = &own->rejects_qos2},
        {{"downgrade_qos2_subscribe"}, .flag = &own->downgrades_qos2},
        {{"leat_max_keep_alive"}, .number64 = &own->keep_alive_max_s, .range = NUMBER_UP_TO(65535)},
        {{"leat_max_queued"}, .number64 = &own->queued_max, .range = NUMBER_UP_TO(1000000)},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"mqtt", .fields = fields};
    if (value->type != CONF_MAP)
        return server_field_reject(walk, value, "a map: mqtt { port: 1883 }");
    enum err err = server_address_parse(SLICE_LITERAL("127.0.0.1:0"), listener.address, walk->diag);
    settings->mqtt.is_port = true;
    return err ? err : server_field_read_block(walk, &block, value);
}

enum err server_settings_nats_mqtt_finish(struct server_settings *settings, struct diag *diag)
{
    struct nats_config_mqtt *own = &settings->nats->mqtt;
    if (!own->is_on)
        return ERR_OK;
    if (settings->mqtt.is_port)
        server_settings_nats_share_host(settings, &settings->mqtt.address);
    own->access.tls.verifies =
        settings->mqtt.tls && settings->mqtt.tls->clients == SECURITY_TLS_CLIENTS_REQUIRED;
    const char *why = server_settings_nats_websocket_check(settings, &own->access);
    if (!why && own->domain.data && !slice_equal(own->domain, settings->nats->domain))
        why = "js_domain names another domain, but sessions are kept on this server; remove it";
    if (!why)
        return ERR_OK;
    diag_set(diag, "mqtt: %s", why);
    return ERR_INVALID;
}
