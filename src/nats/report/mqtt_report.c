// Describes the MQTT listener in /varz.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/units.h"
#include "nats/report/parts.h"

void nats_mqtt_report(const struct nats *nats, struct json_writer *w)
{
    const struct nats_config *view = nats_config_view(nats->cores[0].config, NATS_KIND_MQTT);
    json_object(w, "mqtt");
    if (nats->mqtt_port != 0) {
        json_text(w, "host", nats->mqtt_host);
        json_uint(w, "port", nats->mqtt_port);
        json_uint(w, "ack_wait", (uint64_t)view->mqtt.ack_wait_ms * NS_PER_MS);
        json_int(w, "max_ack_pending", view->mqtt.ack_pending_max);
    }
    json_end(w);
}
