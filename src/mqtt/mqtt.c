// Opens and closes the MQTT front end, and its listener.
// SPDX-License-Identifier: Apache-2.0
#include "mqtt/mqtt.h"

#include <stdlib.h>

#include "lib/base/hash.h"
#include "lib/bus/peers.h"
#include "lib/websocket/websocket.h"
#include "mqtt/state.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/describe.h"

enum err mqtt_open(const struct mqtt_options *options, struct mqtt **out)
{
    static const uint64_t key[2] = {0, 0};
    struct nats *nats = options->nats;
    const struct nats_config_mqtt *own = &nats->options.config->mqtt;
    struct mqtt *mqtt = calloc(1, sizeof(*mqtt) + nats->core_count * sizeof(mqtt->cores[0]));
    if (!mqtt)
        return ERR_NO_MEMORY;
    mqtt->nats = nats;
    struct bus_peers *peers = options->cluster ? nats_bus_first(nats)->peers : NULL;
    mqtt->cluster_hash =
        hash_siphash(key, peers ? peers->cluster_name : slice_text(options->cluster_id));
    mqtt->core_count = nats->core_count;
    mqtt->service = mqtt_service_open(&(struct mqtt_service_options){
        .reactor = nats->options.reactor,
        .store = options->store,
        .cluster = options->cluster,
        .bus = nats_bus_first(nats),
        .peers = peers,
        .is_wanted = own->is_on,
        .replica_count = (int)own->replicas,
        .will_is_allowed = mqtt_will_is_allowed,
        .will_publish = mqtt_will_publish,
        .arg = mqtt,
    });
    if (!mqtt->service) {
        free(mqtt);
        return ERR_NO_MEMORY;
    }
    for (unsigned i = 0; i < mqtt->core_count; i++) {
        mqtt->cores[i] = (struct mqtt_core){.mqtt = mqtt, .home = &nats->cores[i]};
        mqtt_receipt_init(&mqtt->cores[i]);
        mqtt_deliver_init(&mqtt->cores[i]);
    }
    if (own->is_on && nats->ws.websocket)
        websocket_serve(nats->ws.websocket, WEBSOCKET_PATH_MQTT, &mqtt_conn_ops, mqtt);
    *out = mqtt;
    return ERR_OK;
}

enum err mqtt_listen(struct mqtt *mqtt, const struct sockaddr_storage *address,
                     socklen_t address_size, struct listener **out, struct diag *diag)
{
    struct nats *nats = mqtt->nats;
    struct listener_options options = {
        .address = *address, .address_size = address_size, .ops = &mqtt_conn_ops, .arg = mqtt};
    struct sockaddr_storage bound;
    nats_conn_set_listener_limits(nats->options.config, &options.limits);
    enum err err = listener_open(nats->cores[0].core, &options, out, diag);
    if (err)
        return err;
    listener_address(*out, &bound);
    nats->mqtt_port = nats_describe_address(&bound, nats->mqtt_host);
    return ERR_OK;
}

void mqtt_set_tls(struct mqtt *mqtt, struct security_tls *tls)
{
    security_tls_unref(mqtt->tls);
    mqtt->tls = security_tls_ref(tls);
}

struct mqtt_service *mqtt_service_of(const struct mqtt *mqtt)
{
    return mqtt ? mqtt->service : NULL;
}

void mqtt_stop(struct mqtt *mqtt)
{
    if (mqtt)
        mqtt_service_stop(mqtt->service);
}

void mqtt_close(struct mqtt *mqtt)
{
    if (!mqtt)
        return;
    mqtt->is_closed = true;
    mqtt_service_close(mqtt->service);
    for (unsigned i = 0; i < mqtt->core_count; i++) {
        struct mqtt_core *here = &mqtt->cores[i];
        struct text *const texts[] = {&here->subject, &here->mapped,    &here->topic,
                                      &here->reply,   &here->out_topic, &here->out_properties,
                                      &here->lines,   &here->share};
        for (size_t j = 0; j < COUNT_OF(texts); j++)
            text_deinit(texts[j]);
        mqtt_receipt_deinit(here);
        mqtt_deliver_deinit(here);
        buf_unref(here->buf);
        free(here->head);
    }
    security_tls_unref(mqtt->tls);
}

void mqtt_free(struct mqtt *mqtt)
{
    if (mqtt)
        mqtt_service_free(mqtt->service);
    free(mqtt);
}
