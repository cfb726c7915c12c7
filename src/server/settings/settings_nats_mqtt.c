// Reads the block 'mqtt' of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_mqtt.h"

#include "lib/conf/conf_scalar.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_tls.h"
#include "server/settings/settings_nats_websocket.h"

#define FIELD(name) offsetof(struct nats_config_mqtt, name)
#define NOWHERE     SIZE_MAX /* a setting of nats-server's consumers, which sessions do not use */
#define HOUR_MS     (3600 * 1000LL)

enum form { FORM_FLAG, FORM_NUMBER, FORM_TIME, FORM_TEXT };

/* As in nats-server, a number or a time of 0 selects the default. */
static const struct field {
    const char *names[3];
    enum form form;
    size_t offset; /* in struct nats_config_mqtt */
    int64_t max;
} fields[] = {
    {{"no_auth_user"}, FORM_TEXT, FIELD(access.no_auth_name), 0},
    {{"js_domain"}, FORM_TEXT, FIELD(domain), 0},
    {{"ack_wait", "ackwait"}, FORM_TIME, FIELD(ack_wait_ms), 24 * HOUR_MS},
    {{"js_api_timeout", "api_timeout"}, FORM_TIME, FIELD(api_timeout_ms), HOUR_MS},
    {{"consumer_inactive_threshold", "consumer_auto_cleanup"},
     FORM_TIME,
     FIELD(inactive_ms),
     876000 * HOUR_MS},
    {{"max_ack_pending", "max_pending", "max_inflight"},
     FORM_NUMBER,
     FIELD(ack_pending_max),
     UINT16_MAX},
    {{"stream_replicas"}, FORM_NUMBER, FIELD(replicas), 5},
    {{"consumer_replicas"}, FORM_NUMBER, NOWHERE, 5},
    {{"consumer_memory_storage"}, FORM_FLAG, NOWHERE, 0},
    {{"reject_qos2_publish"}, FORM_FLAG, FIELD(rejects_qos2), 0},
    {{"downgrade_qos2_subscribe"}, FORM_FLAG, FIELD(downgrades_qos2), 0},
    {{"leat_max_keep_alive"}, FORM_NUMBER, FIELD(keep_alive_max_s), UINT16_MAX},
    {{"leat_max_queued"}, FORM_NUMBER, FIELD(queued_max), 1000000},
};

static enum err apply_field(struct nats_config *config, const struct field *field,
                            const struct conf_value *value, struct diag *diag)
{
    union {
        bool flag;
        int64_t number;
    } unused;
    void *target =
        field->offset == NOWHERE ? (void *)&unused : (uint8_t *)&config->mqtt + field->offset;
    const char *name = field->names[0];
    int64_t number = value->type == CONF_INTEGER ? value->integer : -1;
    if (field->form == FORM_FLAG) {
        if (value->type != CONF_BOOL)
            return conf_complain(diag, &value->place, "'%s' must be true or false", name);
        *(bool *)target = value->boolean;
        return ERR_OK;
    }
    if (field->form == FORM_TEXT) {
        if (value->type == CONF_MAP || value->type == CONF_ARRAY)
            return conf_complain(diag, &value->place, "'%s' must be a string", name);
        if (value->text.size == 0)
            return ERR_OK;
        *(struct slice *)target = arena_copy(&config->arena, value->text);
        return ((struct slice *)target)->data ? ERR_OK : ERR_NO_MEMORY;
    }
    if (field->form == FORM_TIME &&
        (conf_scalar_time_ms(value, 1000, &number) != ERR_OK || number < 0 || number > field->max))
        return conf_complain(diag, &value->place,
                             "'%s' must be a duration such as \"30s\", at most %lldh", name,
                             (long long)(field->max / HOUR_MS));
    if (number < 0 || number > field->max)
        return conf_complain(diag, &value->place, "'%s' must be a number from 0 to %lld", name,
                             (long long)field->max);
    if (number > 0)
        *(int64_t *)target = number;
    return ERR_OK;
}

static enum err apply_host(struct server_settings *settings, const struct conf_value *value,
                           struct diag *diag)
{
    struct diag why;
    settings->mqtt.is_port = false;
    enum err err = server_settings_nats_set_host(&settings->mqtt.address, value->text, &why);
    return err ? conf_complain(diag, &value->place, "%s", why.text) : ERR_OK;
}

static enum err apply_pair(struct server_settings *settings, const struct conf_pair *pair,
                           struct diag *diag)
{
    struct nats_config_mqtt *own = &settings->nats->mqtt;
    const struct conf_value *value = &pair->value;
    const struct server_settings_nats_tls_owner owner = {"mqtt", &own->access.tls,
                                                         &settings->mqtt.tls};
    if (conf_key_equal(pair->key, "listen")) {
        own->is_on = true;
        settings->mqtt.is_port = false;
        return server_settings_nats_read_address(value, &settings->mqtt.address, diag);
    }
    if (conf_key_equal(pair->key, "port")) {
        uint16_t port = 0;
        enum err err = server_settings_nats_read_port(value, &port, diag);
        own->is_on = !err && value->integer != 0;
        server_settings_nats_set_port(&settings->mqtt.address, port);
        return err;
    }
    if (conf_key_equal(pair->key, "host") || conf_key_equal(pair->key, "net"))
        return apply_host(settings, value, diag);
    if (conf_key_equal(pair->key, "tls"))
        return server_settings_nats_tls_listener(settings, &owner, value, diag);
    if (conf_key_equal(pair->key, "authorization") || conf_key_equal(pair->key, "authentication"))
        return server_settings_nats_websocket_logins(settings, &own->access, value, diag);
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        for (size_t j = 0; j < COUNT_OF(fields[i].names) && fields[i].names[j]; j++)
            if (conf_key_equal(pair->key, fields[i].names[j]))
                return apply_field(settings->nats, &fields[i], value, diag);
    return pair->is_used ? ERR_OK
                         : conf_complain(diag, &pair->place, "'mqtt' has no field '%.80s'",
                                         (const char *)pair->key.data);
}

enum err server_settings_nats_mqtt(struct server_settings *settings, const struct conf_value *value,
                                   struct diag *diag)
{
    if (value->type != CONF_MAP)
        return conf_complain(diag, &value->place, "'mqtt' must be a map: mqtt { port: 1883 }");
    enum err err =
        server_address_parse(SLICE_LITERAL("127.0.0.1:0"), &settings->mqtt.address, diag);
    settings->mqtt.is_port = true;
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next)
        err = apply_pair(settings, pair, diag);
    return err;
}

enum err server_settings_nats_mqtt_finish(struct server_settings *settings, struct diag *diag)
{
    struct nats_config_mqtt *own = &settings->nats->mqtt;
    if (!own->is_on)
        return ERR_OK;
    if (settings->mqtt.is_port) {
        uint16_t port = server_address_port(&settings->mqtt.address.socket);
        settings->mqtt.address = settings->nats_address;
        server_settings_nats_set_port(&settings->mqtt.address, port);
    }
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
