// Fuzz target of the MQTT codec: a message that was read is written and read again.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/subject.h"
#include "lib/wire/mqtt.h"
#include "lib/wire/mqtt_headers.h"
#include "lib/wire/mqtt_topic.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_topic(struct slice topic)
{
    struct text subject = {0}, back = {0};
    (void)wire_mqtt_topic_from_subject(topic, &back);
    text_clear(&back);
    if (wire_mqtt_topic_to_subject(topic, false, &subject)) {
        CHECK(subject_is_literal(text_slice(&subject)));
        CHECK(wire_mqtt_topic_from_subject(text_slice(&subject), &back));
        CHECK(slice_equal(text_slice(&back), topic) && wire_mqtt_topic_matches(topic, topic));
    }
    text_deinit(&subject);
    text_deinit(&back);
}

/* Any header block gives valid properties. */
static void check_block(struct slice block)
{
    struct text properties = {0};
    struct wire_mqtt_property property;
    (void)wire_mqtt_headers_read(block, &properties);
    struct slice rest = text_slice(&properties);
    while (wire_mqtt_property_next(&rest, &property))
        CHECK(property.id != WIRE_MQTT_MESSAGE_EXPIRY);
    CHECK(rest.size == 0);
    text_deinit(&properties);
}

/* The properties survive as headers, and none of them passes for the server's mark. */
static void check_headers(const struct wire_mqtt_message *message)
{
    struct text block = {0}, back = {0};
    struct wire_mqtt_property sent, received;
    text_add_text(&block, "NATS/1.0\r\n");
    (void)wire_mqtt_headers_write(message, 1, &block);
    text_add_text(&block, "\r\n");
    CHECK(!wire_mqtt_headers_read(text_slice(&block), &back).mark.data);
    struct slice rest = text_slice(&back);
    for (struct slice all = message->properties; wire_mqtt_property_next(&all, &sent);)
        if (sent.id == WIRE_MQTT_USER_PROPERTY || sent.id == WIRE_MQTT_CONTENT_TYPE ||
            sent.id == WIRE_MQTT_CORRELATION_DATA || sent.id == WIRE_MQTT_PAYLOAD_FORMAT)
            CHECK(wire_mqtt_property_next(&rest, &received) &&
                  slice_equal(sent.bytes, received.bytes));
    CHECK(rest.size == 0);
    text_deinit(&block);
    text_deinit(&back);
}

static void check_message(const struct wire_mqtt_message *message, uint8_t version)
{
    struct wire_mqtt_publish publish = {.message = *message, .id = message->qos};
    struct wire_mqtt_packet again;
    size_t room = wire_mqtt_publish_room(&publish), size;
    uint8_t *bytes = malloc(room + message->payload.size);
    CHECK(bytes);
    uint8_t *end = wire_mqtt_put_publish(bytes, version, &publish);
    CHECK((size_t)(end - bytes) <= room);
    struct slice packet = slice_make(bytes, (size_t)(slice_put(end, message->payload) - bytes));
    CHECK(wire_mqtt_frame(packet, &size) && size == packet.size);
    CHECK(wire_mqtt_read(packet, version, &again) == WIRE_MQTT_OK);
    CHECK(slice_equal(again.publish.message.topic, message->topic));
    CHECK(slice_equal(again.publish.message.payload, message->payload));
    CHECK(again.publish.message.expiry_s == message->expiry_s);
    free(bytes);
    check_topic(message->topic);
    check_headers(message);
}

static void check_filters(struct wire_mqtt_filters filters)
{
    struct slice text, group, filter;
    uint8_t options;
    size_t count = 0;
    for (; wire_mqtt_filter_next(&filters, &text, &options); count++) {
        if (wire_mqtt_topic_split(text, &group, &filter))
            (void)wire_mqtt_topic_matches(filter, text);
        check_topic(text);
    }
    CHECK(count == filters.count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_mqtt_packet packet;
    uint8_t version = 0;
    size_t one;
    check_block(slice_make(data, size));
    for (; wire_mqtt_frame(slice_make(data, size), &one) && one > 0 && one <= size;
         data += one, size -= one) {
        if (wire_mqtt_read(slice_make(data, one), version, &packet) != WIRE_MQTT_OK) {
            CHECK(packet.why);
        } else if (packet.type == WIRE_MQTT_CONNECT) {
            version = packet.connect.version;
            if (packet.connect.will.topic.data)
                check_message(&packet.connect.will, version);
        } else if (packet.type == WIRE_MQTT_PUBLISH) {
            check_message(&packet.publish.message, version);
        } else if (packet.type == WIRE_MQTT_SUBSCRIBE || packet.type == WIRE_MQTT_UNSUBSCRIBE) {
            check_filters(packet.filters);
        }
    }
    return 0;
}
