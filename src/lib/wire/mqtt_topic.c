// MQTT topics and filters, and the NATS subjects that stand for them.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/mqtt_topic.h"

#include <stdlib.h>

#include "lib/base/hex.h"
#include "lib/base/percent.h"
#include "lib/base/slice_prefix.h"
#include "lib/wire/mqtt.h"

#define SHARE "$share/"

bool wire_mqtt_topic_is_name(struct slice topic)
{
    bool has_wildcard = false;
    for (size_t i = 0; i < topic.size; i++)
        has_wildcard |= topic.data[i] == '+' || topic.data[i] == '#';
    return topic.size > 0 && !has_wildcard;
}

static bool is_whole_level(struct slice topic, size_t index)
{
    return (index == 0 || topic.data[index - 1] == '/') &&
           (index + 1 == topic.size || topic.data[index + 1] == '/');
}

bool wire_mqtt_topic_is_filter(struct slice filter)
{
    for (size_t i = 0; i < filter.size; i++) {
        uint8_t byte = filter.data[i];
        if (((byte == '+' || byte == '#') && !is_whole_level(filter, i)) ||
            (byte == '#' && i + 1 < filter.size))
            return false;
    }
    return filter.size > 0;
}

/* Takes the first level. After the last one, the rest is null. */
static struct slice take_level(struct slice *rest)
{
    struct slice level = *rest;
    const uint8_t *end = memchr(level.data, '/', level.size);
    level.size = end ? (size_t)(end - level.data) : level.size;
    *rest = end ? slice_make(end + 1, rest->size - level.size - 1) : SLICE_NULL;
    return level;
}

bool wire_mqtt_topic_split(struct slice text, struct slice *out_group, struct slice *out_filter)
{
    *out_group = SLICE_NULL;
    *out_filter = text;
    if (slice_has_prefix_text(text, SHARE)) {
        *out_filter = slice_make(text.data + strlen(SHARE), text.size - strlen(SHARE));
        *out_group = take_level(out_filter);
    }
    return (!out_group->data || wire_mqtt_topic_is_name(*out_group)) &&
           wire_mqtt_topic_is_filter(*out_filter);
}

bool wire_mqtt_topic_matches(struct slice filter, struct slice topic)
{
    if (filter.size == 0 || topic.size == 0 || (topic.data[0] == '$' && filter.data[0] != '$'))
        return false;
    while (filter.data) {
        struct slice wanted = take_level(&filter);
        if (slice_equal_text(wanted, "#"))
            return true;
        if (!topic.data)
            return false;
        if (!slice_equal(take_level(&topic), wanted) && !slice_equal_text(wanted, "+"))
            return false;
    }
    return !topic.data;
}

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n' || byte == '\f' ||
           byte == 127;
}

uint8_t *wire_mqtt_topic_put_subject(uint8_t *at, struct slice topic)
{
    const uint8_t *token = at;
    for (size_t i = 0; i < topic.size; i++) {
        uint8_t byte = topic.data[i];
        if (byte == '/') {
            if (at == token)
                *at++ = '/';
            *at++ = '.';
            token = at;
        } else if (byte == '.') {
            *at++ = '/';
            *at++ = '/';
        } else if (is_blank(byte) || ((byte == '*' || byte == '>') && is_whole_level(topic, i))) {
            *at++ = '/';
            at = percent_put(at, byte);
        } else {
            *at++ = byte == '+' ? '*' : byte == '#' ? '>' : byte;
        }
    }
    if (at == token)
        *at++ = '/';
    return at;
}

/* Returns the byte that the text begins by escaping, or 0. */
static uint8_t escaped(const uint8_t *text, size_t size)
{
    uint8_t byte;
    if (size < 4 || text[1] != '%' || !hex_read(slice_make(text + 2, 2), HEX_UPPER, &byte))
        return 0;
    return is_blank(byte) || byte == '*' || byte == '>' ? byte : 0;
}

uint8_t *wire_mqtt_topic_put_topic(uint8_t *at, struct slice subject)
{
    for (size_t i = 0; i < subject.size; i++) {
        uint8_t byte = subject.data[i];
        if (byte == '+' || byte == '#') {
            at = percent_put(at, byte);
            continue;
        }
        if (byte != '/') {
            *at++ = byte == '.' ? '/' : byte;
            continue;
        }
        uint8_t next = i + 1 < subject.size ? subject.data[i + 1] : '.';
        uint8_t hidden = escaped(subject.data + i, subject.size - i);
        if (next == '/' || hidden) {
            *at++ = hidden ? hidden : '.';
            i += hidden ? 3 : 1;
        } else if (next != '.' || (i > 0 && subject.data[i - 1] != '.')) {
            at = percent_put(at, '/'); /* a further level would not match the filter */
        }
    }
    return at;
}

/* Returns the part of the text that was added, or null if memory is short. */
static struct slice add(struct text *out, struct slice input,
                        uint8_t *(*put)(uint8_t *at, struct slice input))
{
    uint8_t small[512];
    size_t room = wire_mqtt_topic_room(input), before = out->size;
    uint8_t *start = room <= sizeof(small) ? small : malloc(room);
    out->failed |= !start;
    if (start)
        text_add(out, slice_make(start, (size_t)(put(start, input) - start)));
    if (start != small)
        free(start);
    return out->failed || !out->data ? SLICE_NULL
                                     : slice_make(out->data + before, out->size - before);
}

bool wire_mqtt_topic_to_subject(struct slice topic, bool is_filter, struct text *out)
{
    return (is_filter ? wire_mqtt_topic_is_filter(topic) : wire_mqtt_topic_is_name(topic)) &&
           add(out, topic, wire_mqtt_topic_put_subject).data;
}

bool wire_mqtt_topic_from_subject(struct slice subject, struct text *out)
{
    struct slice topic = add(out, subject, wire_mqtt_topic_put_topic);
    return topic.size > 0 && wire_mqtt_is_string(topic);
}
