// Conversion between the properties of an MQTT 5 message and NATS headers.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/mqtt_headers.h"

#include <stdlib.h>
#include <strings.h>

#include "lib/base/base64.h"
#include "lib/wire/nats_headers.h"
#include "lib/wire/nats_record.h"

#define CONTENT_TYPE        "Content-Type"
#define CONTENT_TYPE_BASE64 "Mqtt-Content-Type-Base64"
#define PAYLOAD_FORMAT      "Mqtt-Payload-Format"
#define CORRELATION_DATA    "Mqtt-Correlation-Data"
#define EXPIRES             "Mqtt-Expires"
#define ESCAPED             "Leat-Header"

static bool begins(struct slice name, const char *start)
{
    return name.size >= strlen(start) &&
           strncasecmp((const char *)name.data, start, strlen(start)) == 0;
}

static bool is_named(struct slice name, const char *text)
{
    return name.size == strlen(text) && begins(name, text);
}

/* --- properties as headers -------------------------------------------------------------------- */

static void add_line(struct text *out, struct slice name, struct slice value, bool is_base64)
{
    text_add(out, name);
    text_add_text(out, ": ");
    if (is_base64)
        base64_add(out, value, BASE64_PADDED);
    else
        text_add(out, value);
    text_add_text(out, "\r\n");
}

static void add_user_property(struct text *out, struct slice name, struct slice value)
{
    bool is_reserved = is_named(name, CONTENT_TYPE) || begins(name, "Nats-") ||
                       begins(name, "Nmqtt-") || begins(name, "Mqtt-") || begins(name, "Leat-");
    if (!is_reserved && wire_nats_record_is_plain(name, value)) {
        add_line(out, name, value, false);
        return;
    }
    text_add_text(out, ESCAPED ": ");
    base64_add(out, name, BASE64_PADDED);
    text_add_text(out, ":");
    base64_add(out, value, BASE64_PADDED);
    text_add_text(out, "\r\n");
}

struct slice wire_mqtt_headers_write(const struct wire_mqtt_message *message, int64_t now_ms,
                                     struct text *out)
{
    struct slice response_topic = SLICE_NULL;
    struct wire_mqtt_property property;
    for (struct slice rest = message->properties; wire_mqtt_property_next(&rest, &property);) {
        if (property.id == WIRE_MQTT_USER_PROPERTY) {
            add_user_property(out, property.name, property.value);
        } else if (property.id == WIRE_MQTT_CONTENT_TYPE) {
            bool is_plain = wire_nats_record_is_plain(SLICE_LITERAL(CONTENT_TYPE), property.value);
            add_line(out, slice_text(is_plain ? CONTENT_TYPE : CONTENT_TYPE_BASE64), property.value,
                     !is_plain);
        } else if (property.id == WIRE_MQTT_CORRELATION_DATA) {
            add_line(out, SLICE_LITERAL(CORRELATION_DATA), property.value, true);
        } else if (property.id == WIRE_MQTT_PAYLOAD_FORMAT) {
            text_add_format(out, PAYLOAD_FORMAT ": %u\r\n", property.number);
        } else if (property.id == WIRE_MQTT_RESPONSE_TOPIC) {
            response_topic = property.value;
        }
    }
    if (message->has_expiry)
        text_add_format(out, EXPIRES ": %lld\r\n", (long long)now_ms + message->expiry_s * 1000LL);
    return response_topic;
}

/* --- headers as properties -------------------------------------------------------------------- */

struct reading {
    struct text *out;
    uint8_t *memory;  /* for what is decoded from one line */
    uint64_t present; /* the properties that may occur only once */
};

static void add_string(struct text *out, struct slice value)
{
    uint8_t size[2];
    CHECK(value.size <= WIRE_MQTT_STRING_MAX);
    be16_put(size, (uint16_t)value.size);
    text_add(out, slice_make(size, sizeof(size)));
    text_add(out, slice_or_empty(value));
}

void wire_mqtt_headers_add_property(struct text *properties, enum wire_mqtt_property_id id,
                                    struct slice value)
{
    uint8_t byte = (uint8_t)id;
    text_add(properties, slice_make(&byte, 1));
    add_string(properties, value);
}

/* Returns a null slice if the text is not base64. */
static struct slice decode(struct slice text, uint8_t *memory)
{
    size_t size;
    return base64_read(slice_or_empty(text), BASE64_PADDED, memory, &size)
               ? slice_make(memory, size)
               : SLICE_NULL;
}

static bool is_first(struct reading *reading, enum wire_mqtt_property_id id)
{
    bool is_present = reading->present >> id & 1;
    reading->present |= UINT64_C(1) << id;
    return !is_present;
}

/* Returns false if the header is not a property of its own. */
static bool read_known(struct reading *reading, struct slice name, struct slice value)
{
    enum wire_mqtt_property_id id = WIRE_MQTT_CONTENT_TYPE;
    if (is_named(name, PAYLOAD_FORMAT)) {
        uint8_t bytes[] = {WIRE_MQTT_PAYLOAD_FORMAT, slice_equal_text(value, "1")};
        if (is_first(reading, WIRE_MQTT_PAYLOAD_FORMAT))
            text_add(reading->out, slice_make(bytes, sizeof(bytes)));
        return true;
    }
    if (is_named(name, CORRELATION_DATA))
        id = WIRE_MQTT_CORRELATION_DATA;
    if (id == WIRE_MQTT_CORRELATION_DATA || is_named(name, CONTENT_TYPE_BASE64))
        value = decode(value, reading->memory);
    else if (!is_named(name, CONTENT_TYPE))
        return false;
    bool fits = id == WIRE_MQTT_CONTENT_TYPE ? wire_mqtt_is_string(value)
                                             : value.size <= WIRE_MQTT_STRING_MAX;
    if (!value.data || !fits || !is_first(reading, id))
        return false;
    wire_mqtt_headers_add_property(reading->out, id, value);
    return true;
}

static void read_line(struct reading *reading, struct slice name, struct slice value)
{
    const uint8_t *colon = is_named(name, ESCAPED) ? memchr(value.data, ':', value.size) : NULL;
    if (colon) {
        size_t size = (size_t)(colon - value.data);
        name = decode(slice_make(value.data, size), reading->memory);
        value = decode(slice_make(colon + 1, value.size - size - 1), reading->memory + name.size);
    } else if (read_known(reading, name, value)) {
        return;
    }
    if (!name.data || !value.data || !wire_mqtt_is_string(name) || !wire_mqtt_is_string(value))
        return;
    wire_mqtt_headers_add_property(reading->out, WIRE_MQTT_USER_PROPERTY, name);
    add_string(reading->out, value);
}

struct wire_mqtt_headers wire_mqtt_headers_read(struct slice block, struct text *properties)
{
    struct wire_mqtt_headers found = {.mark = SLICE_NULL};
    struct wire_nats_headers headers;
    struct wire_nats_header line;
    uint8_t small[512];
    struct reading reading = {.out = properties, .memory = small};
    if (wire_nats_headers_start(block, &headers) != ERR_OK)
        return found;
    if (properties && block.size > sizeof(small) && !(reading.memory = malloc(block.size))) {
        properties->failed = true;
        return found;
    }
    while (wire_nats_headers_next(&headers, &line)) {
        if (slice_equal_text(line.name, WIRE_MQTT_HEADERS_MARK))
            found.mark = line.value;
        else if (is_named(line.name, EXPIRES) && text_parse_i64(line.value, &found.expires_ms))
            found.expires_ms = MAX(found.expires_ms, (int64_t)1);
        else if (properties)
            read_line(&reading, line.name, slice_or_empty(line.value));
    }
    if (reading.memory != small)
        free(reading.memory);
    return found;
}
