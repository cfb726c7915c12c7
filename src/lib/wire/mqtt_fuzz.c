// Fuzz target of the MQTT codec: a message that was read is written and read again.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/subject.h"
#include "lib/wire/mqtt.h"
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
