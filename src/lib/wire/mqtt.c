// Reads and writes the packets of MQTT 3.1.1 and MQTT 5.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/mqtt.h"

#include "lib/base/text.h"

enum form {
    FORM_NONE,
    FORM_FLAG,
    FORM_16,
    FORM_32,
    FORM_VARINT,
    FORM_STRING,
    FORM_BINARY,
    FORM_PAIR
};

#define IN(type) (1u << WIRE_MQTT_##type)
#define MESSAGES (IN(PUBLISH) | IN(WILL))
#define ACKS     (IN(PUBACK) | IN(PUBREC) | IN(PUBREL) | IN(PUBCOMP) | IN(DISCONNECT) | IN(AUTH))

/* The form of each property, and the packets in which a client may send it. */
static const struct {
    enum form form;
    unsigned types;
} rules[WIRE_MQTT_PROPERTY_COUNT] = {
    [WIRE_MQTT_PAYLOAD_FORMAT] = {FORM_FLAG, MESSAGES},
    [WIRE_MQTT_MESSAGE_EXPIRY] = {FORM_32, MESSAGES},
    [WIRE_MQTT_CONTENT_TYPE] = {FORM_STRING, MESSAGES},
    [WIRE_MQTT_RESPONSE_TOPIC] = {FORM_STRING, MESSAGES},
    [WIRE_MQTT_CORRELATION_DATA] = {FORM_BINARY, MESSAGES},
    [WIRE_MQTT_SUBSCRIPTION_ID] = {FORM_VARINT, IN(SUBSCRIBE)},
    [WIRE_MQTT_SESSION_EXPIRY] = {FORM_32, IN(CONNECT) | IN(DISCONNECT)},
    [WIRE_MQTT_ASSIGNED_ID] = {FORM_STRING, 0},
    [WIRE_MQTT_SERVER_KEEP_ALIVE] = {FORM_16, 0},
    [WIRE_MQTT_AUTH_METHOD] = {FORM_STRING, IN(CONNECT) | IN(AUTH)},
    [WIRE_MQTT_AUTH_DATA] = {FORM_BINARY, IN(CONNECT) | IN(AUTH)},
    [WIRE_MQTT_REQUEST_PROBLEM] = {FORM_FLAG, IN(CONNECT)},
    [WIRE_MQTT_WILL_DELAY] = {FORM_32, IN(WILL)},
    [WIRE_MQTT_REQUEST_RESPONSE] = {FORM_FLAG, IN(CONNECT)},
    [WIRE_MQTT_RESPONSE_INFO] = {FORM_STRING, 0},
    [WIRE_MQTT_SERVER_REFERENCE] = {FORM_STRING, IN(DISCONNECT)},
    [WIRE_MQTT_REASON_STRING] = {FORM_STRING, ACKS},
    [WIRE_MQTT_RECEIVE_MAXIMUM] = {FORM_16, IN(CONNECT)},
    [WIRE_MQTT_ALIAS_MAXIMUM] = {FORM_16, IN(CONNECT)},
    [WIRE_MQTT_TOPIC_ALIAS] = {FORM_16, IN(PUBLISH)},
    [WIRE_MQTT_MAXIMUM_QOS] = {FORM_FLAG, 0},
    [WIRE_MQTT_USER_PROPERTY] = {FORM_PAIR, ~0u},
    [WIRE_MQTT_PACKET_SIZE_MAXIMUM] = {FORM_32, IN(CONNECT)},
};

/* Keeps the first error; later reads return zero or null. */
struct reader {
    struct slice rest;
    const char *why;
    enum wire_mqtt_reason reason;
    uint8_t version;
};

/* The properties of a packet; numbers is valid where has() is true. */
struct properties {
    struct slice bytes;
    uint64_t present;
    uint32_t numbers[WIRE_MQTT_PROPERTY_COUNT];
};

/* --- primitive types -------------------------------------------------------------------------- */

static void fail(struct reader *r, enum wire_mqtt_reason reason, const char *why)
{
    if (r->why)
        return;
    r->reason = reason;
    r->why = why;
    r->rest.size = 0;
}

static inline struct slice take(struct reader *r, size_t size)
{
    struct slice part = {r->rest.data, size};
    if (size > r->rest.size) {
        fail(r, WIRE_MQTT_MALFORMED, "the packet ends too early");
        return SLICE_NULL;
    }
    r->rest = slice_make(r->rest.data + size, r->rest.size - size);
    return part;
}

static inline uint32_t take_number(struct reader *r, size_t size)
{
    struct slice bytes = take(r, size);
    uint32_t number = 0;
    for (size_t i = 0; i < bytes.size; i++)
        number = number << 8 | bytes.data[i];
    return number;
}

static uint32_t take_varint(struct reader *r)
{
    uint32_t number = 0;
    for (unsigned shift = 0; shift < 28; shift += 7) {
        uint32_t byte = take_number(r, 1);
        number |= (byte & 127) << shift;
        if (byte < 128)
            return number;
    }
    fail(r, WIRE_MQTT_MALFORMED, "a variable byte integer has more than four bytes");
    return 0;
}

static inline struct slice take_binary(struct reader *r)
{
    return take(r, take_number(r, 2));
}

bool wire_mqtt_is_string(struct slice text)
{
    unsigned all = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == 0)
            return false;
        all |= text.data[i];
    }
    return text.size <= WIRE_MQTT_STRING_MAX && (all < 128 || text_is_utf8(text));
}

static struct slice take_string(struct reader *r)
{
    struct slice text = take_binary(r);
    if (!wire_mqtt_is_string(text))
        fail(r, WIRE_MQTT_MALFORMED, "a string is not UTF-8, or contains U+0000");
    return text;
}

static uint16_t take_id(struct reader *r)
{
    uint16_t id = (uint16_t)take_number(r, 2);
    if (id == 0)
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "the packet identifier is 0");
    return id;
}

/* --- properties ------------------------------------------------------------------------------- */

static void take_property(struct reader *r, struct wire_mqtt_property *out)
{
    static const uint8_t sizes[] = {[FORM_FLAG] = 1, [FORM_16] = 2, [FORM_32] = 4};
    struct slice start = r->rest;
    uint32_t id = take_number(r, 1);
    enum form form = id < COUNT_OF(rules) ? rules[id].form : FORM_NONE;
    *out = (struct wire_mqtt_property){.id = form ? id : 0};
    if (form == FORM_PAIR)
        out->name = take_string(r);
    if (form == FORM_NONE)
        fail(r, WIRE_MQTT_MALFORMED, "a property is unknown");
    else if (form == FORM_VARINT)
        out->number = take_varint(r);
    else if (form < COUNT_OF(sizes))
        out->number = take_number(r, sizes[form]);
    else
        out->value = form == FORM_BINARY ? take_binary(r) : take_string(r);
    if (form == FORM_FLAG && out->number > 1)
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "a property must be 0 or 1");
    out->bytes = slice_make(start.data, start.size - r->rest.size);
}

bool wire_mqtt_property_next(struct slice *properties, struct wire_mqtt_property *out)
{
    struct reader r = {.rest = *properties};
    if (properties->size == 0)
        return false;
    take_property(&r, out);
    if (!r.why)
        *properties = r.rest;
    return !r.why;
}

static bool has(const struct properties *properties, enum wire_mqtt_property_id id)
{
    return properties->present >> id & 1;
}

static uint32_t number_or(const struct properties *properties, enum wire_mqtt_property_id id,
                          uint32_t otherwise)
{
    return has(properties, id) ? properties->numbers[id] : otherwise;
}

static void take_properties(struct reader *r, enum wire_mqtt_type type, struct properties *out)
{
    out->present = 0;
    out->bytes = r->version == WIRE_MQTT_V5 ? take(r, take_varint(r)) : SLICE_NULL;
    struct reader inner = {.rest = out->bytes};
    while (inner.rest.size > 0) {
        struct wire_mqtt_property property;
        take_property(&inner, &property);
        if (property.id == WIRE_MQTT_SUBSCRIPTION_ID && type == WIRE_MQTT_PUBLISH)
            fail(&inner, WIRE_MQTT_PROTOCOL_ERROR, "PUBLISH has a subscription identifier");
        if (!(rules[property.id].types >> type & 1))
            fail(&inner, WIRE_MQTT_MALFORMED, "a property does not belong in this packet");
        if (has(out, property.id) && property.id != WIRE_MQTT_USER_PROPERTY)
            fail(&inner, WIRE_MQTT_PROTOCOL_ERROR, "a property occurs twice");
        out->present |= UINT64_C(1) << property.id;
        out->numbers[property.id] = property.number;
    }
    if (inner.why)
        fail(r, inner.reason, inner.why);
}

static void set_properties(struct wire_mqtt_message *message, const struct properties *properties)
{
    message->properties = properties->bytes;
    message->has_expiry = has(properties, WIRE_MQTT_MESSAGE_EXPIRY);
    message->expiry_s = number_or(properties, WIRE_MQTT_MESSAGE_EXPIRY, 0);
}

/* --- packets ---------------------------------------------------------------------------------- */

enum connect_flag {
    CONNECT_RESERVED = 1,
    CONNECT_CLEAN = 2,
    CONNECT_WILL = 4,
    CONNECT_WILL_QOS = 24,
    CONNECT_WILL_RETAIN = 32,
    CONNECT_PASSWORD = 64,
    CONNECT_USER = 128,
};

static void take_connect_properties(struct reader *r, struct wire_mqtt_connect *out)
{
    struct properties properties;
    take_properties(r, WIRE_MQTT_CONNECT, &properties);
    out->session_expiry_s = number_or(&properties, WIRE_MQTT_SESSION_EXPIRY, 0);
    out->packet_size_max = number_or(&properties, WIRE_MQTT_PACKET_SIZE_MAXIMUM, UINT32_MAX);
    out->receive_max = (uint16_t)number_or(&properties, WIRE_MQTT_RECEIVE_MAXIMUM, UINT16_MAX);
    out->alias_max = (uint16_t)number_or(&properties, WIRE_MQTT_ALIAS_MAXIMUM, 0);
    out->wants_problems = number_or(&properties, WIRE_MQTT_REQUEST_PROBLEM, 1);
    out->has_auth_method = has(&properties, WIRE_MQTT_AUTH_METHOD);
    if (out->receive_max == 0 || out->packet_size_max == 0)
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "the receive maximum or the maximum packet size is 0");
    if (has(&properties, WIRE_MQTT_AUTH_DATA) && !out->has_auth_method)
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "the authentication data has no method");
}

#define LEVEL_OLDEST 3u
#define LEVEL_BRIDGE 0x80u

static void take_connect(struct reader *r, struct wire_mqtt_connect *out)
{
    struct slice name = take_binary(r);
    uint32_t byte = take_number(r, 1), level = byte & ~LEVEL_BRIDGE;
    bool is_current = slice_equal_text(name, "MQTT");
    if (!is_current && !slice_equal_text(name, "MQIsdp"))
        fail(r, WIRE_MQTT_MALFORMED, "the protocol name is not MQTT");
    else if (is_current ? level != WIRE_MQTT_V3 && level != WIRE_MQTT_V5 : level != LEVEL_OLDEST)
        fail(r, WIRE_MQTT_BAD_VERSION, "the protocol version is not 3.1, 3.1.1 or 5");
    level = is_current ? level : WIRE_MQTT_V3;
    *out = (struct wire_mqtt_connect){.version = r->why ? 0 : (uint8_t)level,
                                      .is_oldest = !is_current,
                                      .is_bridge = byte & LEVEL_BRIDGE};
    r->version = out->version;
    uint32_t flags = take_number(r, 1);
    if ((flags & CONNECT_RESERVED) || (flags & CONNECT_WILL_QOS) == CONNECT_WILL_QOS ||
        (!(flags & CONNECT_WILL) && (flags & (CONNECT_WILL_QOS | CONNECT_WILL_RETAIN))) ||
        (level == WIRE_MQTT_V3 && (flags & CONNECT_PASSWORD) && !(flags & CONNECT_USER)))
        fail(r, WIRE_MQTT_MALFORMED, "the flags of CONNECT are invalid");
    out->is_clean = flags & CONNECT_CLEAN;
    out->keep_alive_s = (uint16_t)take_number(r, 2);
    take_connect_properties(r, out);
    out->client_id = take_string(r);
    if (flags & CONNECT_WILL) {
        struct properties properties;
        take_properties(r, WIRE_MQTT_WILL, &properties);
        set_properties(&out->will, &properties);
        out->will_delay_s = number_or(&properties, WIRE_MQTT_WILL_DELAY, 0);
        out->will.topic = take_string(r);
        out->will.payload = take_binary(r);
        out->will.qos = (flags & CONNECT_WILL_QOS) >> 3;
        out->will.is_retained = flags & CONNECT_WILL_RETAIN;
    }
    out->user = flags & CONNECT_USER ? take_string(r) : SLICE_NULL;
    out->password = flags & CONNECT_PASSWORD ? take_binary(r) : SLICE_NULL;
}

static void take_publish(struct reader *r, uint8_t flags, struct wire_mqtt_publish *out)
{
    struct wire_mqtt_message *message = &out->message;
    struct properties properties;
    out->is_duplicate = flags & 8;
    out->subscription_ids = NULL;
    out->subscription_id_count = 0;
    message->qos = flags >> 1 & 3;
    message->is_retained = flags & 1;
    if (message->qos == 3 || (message->qos == 0 && out->is_duplicate))
        fail(r, WIRE_MQTT_MALFORMED, "the flags of PUBLISH are invalid");
    message->topic = take_string(r);
    out->id = message->qos > 0 ? take_id(r) : 0;
    take_properties(r, WIRE_MQTT_PUBLISH, &properties);
    set_properties(message, &properties);
    out->alias = (uint16_t)number_or(&properties, WIRE_MQTT_TOPIC_ALIAS, 0);
    if (out->alias == 0 && has(&properties, WIRE_MQTT_TOPIC_ALIAS))
        fail(r, WIRE_MQTT_BAD_ALIAS, "the topic alias is 0");
    message->payload = take(r, r->rest.size);
}

static void take_filters(struct reader *r, enum wire_mqtt_type type, struct wire_mqtt_filters *out)
{
    struct properties properties;
    *out = (struct wire_mqtt_filters){.id = take_id(r), .has_options = type == WIRE_MQTT_SUBSCRIBE};
    take_properties(r, type, &properties);
    out->subscription_id = number_or(&properties, WIRE_MQTT_SUBSCRIPTION_ID, 0);
    if (out->subscription_id == 0 && has(&properties, WIRE_MQTT_SUBSCRIPTION_ID))
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "the subscription identifier is 0");
    for (out->rest = r->rest; r->rest.size > 0; out->count++) {
        (void)take_string(r);
        uint32_t options = out->has_options ? take_number(r, 1) : 0;
        if (options > (r->version == WIRE_MQTT_V5 ? 63 : 2))
            fail(r, WIRE_MQTT_MALFORMED, "the options of a subscription have reserved bits");
        if ((options & WIRE_MQTT_OPTION_QOS) == 3 || options >> 4 == 3)
            fail(r, WIRE_MQTT_PROTOCOL_ERROR, "the QoS or the retain handling is 3");
    }
    if (out->count == 0)
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "the packet has no topic filter");
}

bool wire_mqtt_filter_next(struct wire_mqtt_filters *filters, struct slice *out_filter,
                           uint8_t *out_options)
{
    struct reader r = {.rest = filters->rest};
    if (r.rest.size == 0)
        return false;
    *out_filter = take_binary(&r);
    *out_options = filters->has_options ? (uint8_t)take_number(&r, 1) : 0;
    CHECK(!r.why);
    filters->rest = r.rest;
    return true;
}

/* MQTT 5 lets a sender omit the properties, and then also a reason of 0. */
static void take_ack(struct reader *r, enum wire_mqtt_type type, struct wire_mqtt_ack *out)
{
    struct properties properties;
    *out = (struct wire_mqtt_ack){.id = type < WIRE_MQTT_DISCONNECT ? take_id(r) : 0};
    if (r->version != WIRE_MQTT_V5 || r->rest.size == 0)
        return;
    out->reason = (uint8_t)take_number(r, 1);
    if (r->rest.size == 0)
        return;
    take_properties(r, type, &properties);
    out->has_session_expiry = has(&properties, WIRE_MQTT_SESSION_EXPIRY);
    out->session_expiry_s = number_or(&properties, WIRE_MQTT_SESSION_EXPIRY, 0);
}

bool wire_mqtt_frame(struct slice input, size_t *out_size)
{
    size_t size = 0;
    *out_size = 0;
    for (size_t i = 1; i < MIN(input.size, (size_t)WIRE_MQTT_FIXED_SIZE_MAX); i++) {
        size |= (size_t)(input.data[i] & 127) << (7 * (i - 1));
        if (input.data[i] < 128) {
            *out_size = size + i + 1;
            return true;
        }
    }
    return input.size < WIRE_MQTT_FIXED_SIZE_MAX;
}

static void take_body(struct reader *r, uint8_t flags, struct wire_mqtt_packet *out)
{
    enum wire_mqtt_type type = out->type;
    unsigned bit = 1u << type;
    bool has_flag = bit & (IN(PUBREL) | IN(SUBSCRIBE) | IN(UNSUBSCRIBE));
    if ((r->version == 0) != (type == WIRE_MQTT_CONNECT))
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "CONNECT must be the first packet, and only the first");
    else if (type == WIRE_MQTT_PUBLISH)
        take_publish(r, flags, &out->publish);
    else if (flags != (has_flag ? 2 : 0) || type == WIRE_MQTT_WILL)
        fail(r, WIRE_MQTT_MALFORMED, "the first byte of the packet is invalid");
    else if (type == WIRE_MQTT_CONNECT)
        take_connect(r, &out->connect);
    else if (bit & (IN(SUBSCRIBE) | IN(UNSUBSCRIBE)))
        take_filters(r, type, &out->filters);
    else if (type == WIRE_MQTT_AUTH)
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "AUTH needs an authentication method in CONNECT");
    else if (bit & ACKS)
        take_ack(r, type, &out->ack);
    else if (type != WIRE_MQTT_PINGREQ)
        fail(r, WIRE_MQTT_PROTOCOL_ERROR, "only a server may send this packet");
}

enum wire_mqtt_reason wire_mqtt_read(struct slice bytes, uint8_t version,
                                     struct wire_mqtt_packet *out)
{
    struct reader r = {.rest = bytes, .version = version};
    uint8_t first = (uint8_t)take_number(&r, 1);
    size_t size = take_varint(&r);
    CHECK(!r.why && size == r.rest.size);
    out->type = first >> 4;
    out->connect.version = 0;
    take_body(&r, first & 15, out);
    if (r.rest.size > 0)
        fail(&r, WIRE_MQTT_MALFORMED, "the packet has bytes after its last field");
    out->why = r.why;
    return r.reason;
}

/* --- writing ---------------------------------------------------------------------------------- */

size_t wire_mqtt_varint_size(size_t value)
{
    return 1u + (value >= 1 << 7) + (value >= 1 << 14) + (value >= 1 << 21);
}

uint8_t *wire_mqtt_put_varint(uint8_t *at, size_t value)
{
    CHECK(value <= WIRE_MQTT_VARINT_MAX);
    for (; value >= 128; value >>= 7)
        *at++ = (uint8_t)(value | 128);
    *at++ = (uint8_t)value;
    return at;
}

uint8_t *wire_mqtt_put_string(uint8_t *at, struct slice text)
{
    CHECK(text.size <= WIRE_MQTT_STRING_MAX);
    be16_put(at, (uint16_t)text.size);
    return slice_put(at + 2, text);
}

uint8_t *wire_mqtt_put_number(uint8_t *at, enum wire_mqtt_property_id id, uint32_t value)
{
    enum form form = rules[id].form;
    *at++ = (uint8_t)id;
    if (form == FORM_VARINT)
        return wire_mqtt_put_varint(at, value);
    for (int shift = form == FORM_32 ? 24 : form == FORM_16 ? 8 : 0; shift >= 0; shift -= 8)
        *at++ = (uint8_t)(value >> shift);
    return at;
}

uint8_t *wire_mqtt_put_text(uint8_t *at, enum wire_mqtt_property_id id, struct slice value)
{
    *at++ = (uint8_t)id;
    return wire_mqtt_put_string(at, value);
}

uint8_t *wire_mqtt_put_ack(uint8_t *at, uint8_t version, enum wire_mqtt_type type, uint16_t id,
                           uint8_t reason)
{
    bool has_reason = version == WIRE_MQTT_V5 && reason != WIRE_MQTT_OK;
    at[0] = (uint8_t)(type << 4 | (type == WIRE_MQTT_PUBREL ? 2 : 0));
    at[1] = has_reason ? 3 : 2;
    be16_put(at + 2, id);
    at[4] = reason;
    return at + 2 + at[1];
}

size_t wire_mqtt_publish_room(const struct wire_mqtt_publish *publish)
{
    const struct wire_mqtt_message *message = &publish->message;
    return 32 + message->topic.size + message->properties.size + 5 * publish->subscription_id_count;
}

/* Writes the properties of a message to `at`, or only counts them if that is NULL. */
static size_t put_properties(uint8_t *at, const struct wire_mqtt_publish *publish)
{
    const struct wire_mqtt_message *message = &publish->message;
    struct wire_mqtt_property property;
    uint8_t unused[8];
    size_t size = 0;
    for (struct slice rest = message->properties; wire_mqtt_property_next(&rest, &property);) {
        if ((rules[property.id].types & MESSAGES) != MESSAGES ||
            property.id == WIRE_MQTT_MESSAGE_EXPIRY)
            continue;
        if (at)
            slice_put(at + size, property.bytes);
        size += property.bytes.size;
    }
    for (size_t i = 0; i < publish->subscription_id_count; i++) {
        uint8_t *to = at ? at + size : unused;
        uint32_t id = publish->subscription_ids[i];
        size += (size_t)(wire_mqtt_put_number(to, WIRE_MQTT_SUBSCRIPTION_ID, id) - to);
    }
    if (message->has_expiry && at)
        wire_mqtt_put_number(at + size, WIRE_MQTT_MESSAGE_EXPIRY, message->expiry_s);
    size += message->has_expiry ? 5 : 0;
    if (publish->alias > 0 && at)
        wire_mqtt_put_number(at + size, WIRE_MQTT_TOPIC_ALIAS, publish->alias);
    return size + (publish->alias > 0 ? 3 : 0);
}

uint8_t *wire_mqtt_put_publish(uint8_t *at, uint8_t version,
                               const struct wire_mqtt_publish *publish)
{
    const struct wire_mqtt_message *message = &publish->message;
    bool has_properties = version == WIRE_MQTT_V5;
    size_t properties_size = has_properties ? put_properties(NULL, publish) : 0;
    size_t size = 2 + message->topic.size + (message->qos > 0 ? 2 : 0) + message->payload.size +
                  (has_properties ? wire_mqtt_varint_size(properties_size) + properties_size : 0);
    *at++ = (uint8_t)(WIRE_MQTT_PUBLISH << 4 | publish->is_duplicate << 3 | message->qos << 1 |
                      message->is_retained);
    at = wire_mqtt_put_string(wire_mqtt_put_varint(at, size), message->topic);
    if (message->qos > 0) {
        be16_put(at, publish->id);
        at += 2;
    }
    if (!has_properties)
        return at;
    at = wire_mqtt_put_varint(at, properties_size);
    return properties_size > 0 ? at + put_properties(at, publish) : at;
}
