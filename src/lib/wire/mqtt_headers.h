// Conversion between the properties of an MQTT 5 message and NATS headers.
// SPDX-License-Identifier: Apache-2.0
//
// A user property is a header of its name. One that NATS cannot represent, or whose name is
// Content-Type or begins with Nats-, Nmqtt-, Mqtt- or Leat-, is a Leat-Header (nats_record.h). The
// other properties are
//   Content-Type: <text> or Mqtt-Content-Type-Base64: <bytes>, Mqtt-Payload-Format: <0 or 1>,
//   Mqtt-Correlation-Data: <base64>, Mqtt-Expires: <ms since 1970>.
#pragma once

#include "lib/base/text.h"
#include "lib/wire/mqtt.h"

/* The server's note on a message that it has also given to sessions. It is never a property. */
#define WIRE_MQTT_HEADERS_MARK "Mqtt-Published"

/* Appends one line for each property. Returns the response topic, which has no line, or null. */
struct slice wire_mqtt_headers_write(const struct wire_mqtt_message *message, int64_t now_ms,
                                     struct text *out);

struct wire_mqtt_headers {
    struct slice mark;  /* null: none */
    int64_t expires_ms; /* 0: never */
};

/* Reads a header block, and appends its encoded properties unless that text is NULL. A header that
 * no property can represent is left out. */
struct wire_mqtt_headers wire_mqtt_headers_read(struct slice block, struct text *properties);
/* Appends a property that is a string or binary data of at most 65535 bytes. */
void wire_mqtt_headers_add_property(struct text *properties, enum wire_mqtt_property_id id,
                                    struct slice value);
