// Reads and writes the packets of MQTT 3.1.1 and MQTT 5.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

enum wire_mqtt_limit {
    WIRE_MQTT_V3 = 4, /* the protocol level of 3.1.1 */
    WIRE_MQTT_V5 = 5,
    WIRE_MQTT_VARINT_MAX = 268435455,
    WIRE_MQTT_SEVERAL_IDS = WIRE_MQTT_VARINT_MAX + 1, /* not a valid subscription identifier */
    WIRE_MQTT_STRING_MAX = 65535,
    WIRE_MQTT_FIXED_SIZE_MAX = 5, /* the type and the remaining length */
    WIRE_MQTT_ACK_SIZE_MAX = 5,
};

enum wire_mqtt_type {
    WIRE_MQTT_WILL, /* not a packet: the properties of a will */
    WIRE_MQTT_CONNECT,
    WIRE_MQTT_CONNACK,
    WIRE_MQTT_PUBLISH,
    WIRE_MQTT_PUBACK,
    WIRE_MQTT_PUBREC,
    WIRE_MQTT_PUBREL,
    WIRE_MQTT_PUBCOMP,
    WIRE_MQTT_SUBSCRIBE,
    WIRE_MQTT_SUBACK,
    WIRE_MQTT_UNSUBSCRIBE,
    WIRE_MQTT_UNSUBACK,
    WIRE_MQTT_PINGREQ,
    WIRE_MQTT_PINGRESP,
    WIRE_MQTT_DISCONNECT,
    WIRE_MQTT_AUTH,
};

/* The reason codes of MQTT 5. Those from 0x80 are errors. */
enum wire_mqtt_reason {
    WIRE_MQTT_OK = 0x00,
    WIRE_MQTT_WITH_WILL = 0x04,
    WIRE_MQTT_NO_SUBSCRIBERS = 0x10,
    WIRE_MQTT_NO_SUBSCRIPTION = 0x11,
    WIRE_MQTT_UNSPECIFIED = 0x80,
    WIRE_MQTT_MALFORMED = 0x81,
    WIRE_MQTT_PROTOCOL_ERROR = 0x82,
    WIRE_MQTT_REFUSED = 0x83, /* "implementation specific error" */
    WIRE_MQTT_BAD_VERSION = 0x84,
    WIRE_MQTT_BAD_CLIENT_ID = 0x85,
    WIRE_MQTT_BAD_LOGIN = 0x86,
    WIRE_MQTT_NOT_AUTHORIZED = 0x87,
    WIRE_MQTT_UNAVAILABLE = 0x88,
    WIRE_MQTT_BUSY = 0x89,
    WIRE_MQTT_SHUTDOWN = 0x8B,
    WIRE_MQTT_BAD_AUTH_METHOD = 0x8C,
    WIRE_MQTT_KEEP_ALIVE = 0x8D,
    WIRE_MQTT_TAKEN_OVER = 0x8E,
    WIRE_MQTT_BAD_FILTER = 0x8F,
    WIRE_MQTT_BAD_TOPIC = 0x90,
    WIRE_MQTT_ID_IN_USE = 0x91,
    WIRE_MQTT_ID_NOT_FOUND = 0x92,
    WIRE_MQTT_RECEIVE_MAX = 0x93,
    WIRE_MQTT_BAD_ALIAS = 0x94,
    WIRE_MQTT_TOO_LARGE = 0x95,
    WIRE_MQTT_QUOTA = 0x97,
    WIRE_MQTT_ADMINISTRATIVE = 0x98,
    WIRE_MQTT_BAD_PAYLOAD = 0x99,
    WIRE_MQTT_BAD_QOS = 0x9B,
    WIRE_MQTT_USE_ANOTHER = 0x9C,
    WIRE_MQTT_CONNECT_RATE = 0x9F,
    WIRE_MQTT_CONNECT_TIME = 0xA0,
};

enum wire_mqtt_property_id {
    WIRE_MQTT_PAYLOAD_FORMAT = 1,
    WIRE_MQTT_MESSAGE_EXPIRY = 2,
    WIRE_MQTT_CONTENT_TYPE = 3,
    WIRE_MQTT_RESPONSE_TOPIC = 8,
    WIRE_MQTT_CORRELATION_DATA = 9,
    WIRE_MQTT_SUBSCRIPTION_ID = 11,
    WIRE_MQTT_SESSION_EXPIRY = 17,
    WIRE_MQTT_ASSIGNED_ID = 18,
    WIRE_MQTT_SERVER_KEEP_ALIVE = 19,
    WIRE_MQTT_AUTH_METHOD = 21,
    WIRE_MQTT_AUTH_DATA = 22,
    WIRE_MQTT_REQUEST_PROBLEM = 23,
    WIRE_MQTT_WILL_DELAY = 24,
    WIRE_MQTT_REQUEST_RESPONSE = 25,
    WIRE_MQTT_RESPONSE_INFO = 26,
    WIRE_MQTT_SERVER_REFERENCE = 28,
    WIRE_MQTT_REASON_STRING = 31,
    WIRE_MQTT_RECEIVE_MAXIMUM = 33,
    WIRE_MQTT_ALIAS_MAXIMUM = 34,
    WIRE_MQTT_TOPIC_ALIAS = 35,
    WIRE_MQTT_MAXIMUM_QOS = 36,
    WIRE_MQTT_USER_PROPERTY = 38,
    WIRE_MQTT_PACKET_SIZE_MAXIMUM = 39,
    WIRE_MQTT_PROPERTY_COUNT
};

struct wire_mqtt_property {
    enum wire_mqtt_property_id id;
    uint32_t number;
    struct slice name;  /* of a user property */
    struct slice value; /* a string or binary data */
    struct slice bytes; /* the whole property as it is encoded */
};

/* The options of a subscription, as in the byte of SUBSCRIBE. 3.1.1 has only the QoS. */
enum wire_mqtt_option {
    WIRE_MQTT_OPTION_QOS = 3,
    WIRE_MQTT_OPTION_NO_LOCAL = 4,
    WIRE_MQTT_OPTION_KEEP_RETAIN = 8,   /* Retain As Published */
    WIRE_MQTT_OPTION_RETAINED_NEW = 16, /* retained messages only for a new subscription */
    WIRE_MQTT_OPTION_RETAINED_NEVER = 32,
};

/* An application message, or a will. */
struct wire_mqtt_message {
    struct slice topic;
    /* Encoded as in MQTT 5, without their length. May be empty. The message expiry, the will delay,
     * topic aliases and subscription identifiers among them are never written again. */
    struct slice properties;
    struct slice payload;
    uint32_t expiry_s; /* if has_expiry */
    uint8_t qos;
    bool is_retained;
    bool has_expiry;
};

struct wire_mqtt_publish {
    struct wire_mqtt_message message;
    const uint32_t *subscription_ids; /* only towards a client */
    size_t subscription_id_count;
    uint16_t id;    /* 0 with QoS 0 */
    uint16_t alias; /* 0: none */
    bool is_duplicate;
};

struct wire_mqtt_connect {
    struct slice client_id;
    struct slice user;             /* null: none */
    struct slice password;         /* null: none */
    struct wire_mqtt_message will; /* topic null: none */
    uint32_t will_delay_s;
    uint32_t session_expiry_s;
    uint32_t packet_size_max; /* UINT32_MAX if the client names none */
    uint16_t receive_max;     /* 65535 if the client names none */
    uint16_t alias_max;
    uint16_t keep_alive_s;
    uint8_t version;
    bool is_clean;
    bool is_oldest; /* 3.1, for which version is that of 3.1.1 */
    bool is_bridge; /* another broker, by Mosquitto's convention */
    bool has_auth_method;
    bool wants_problems; /* reason strings are welcome in every packet */
};

/* SUBSCRIBE or UNSUBSCRIBE. */
struct wire_mqtt_filters {
    struct slice rest;        /* for wire_mqtt_filter_next() */
    size_t count;             /* at least 1 */
    uint32_t subscription_id; /* 0: none */
    uint16_t id;
    bool has_options; /* SUBSCRIBE */
};

/* PUBACK, PUBREC, PUBREL, PUBCOMP or DISCONNECT. */
struct wire_mqtt_ack {
    uint32_t session_expiry_s; /* if has_session_expiry */
    uint16_t id;
    uint8_t reason;
    bool has_session_expiry;
};

struct wire_mqtt_packet {
    enum wire_mqtt_type type;
    const char *why; /* static; the fault of a packet that was refused */
    union {
        struct wire_mqtt_connect connect;
        struct wire_mqtt_publish publish;
        struct wire_mqtt_filters filters;
        struct wire_mqtt_ack ack;
    };
};

/* --- reading ---------------------------------------------------------------------------------- */

/* Finds the size of the packet at the start of the input, which is 0 while its fixed header is
 * incomplete. Returns false if that header is malformed. */
bool wire_mqtt_frame(struct slice input, size_t *out_size);
/* Reads one whole packet from a client; slices point into it. version is 0 before CONNECT. After an
 * error only type, why and connect.version (0 if unknown) are set. Strings are checked as UTF-8,
 * but topics and filters are not interpreted. */
enum wire_mqtt_reason wire_mqtt_read(struct slice bytes, uint8_t version,
                                     struct wire_mqtt_packet *out);
/* Takes the next filter. Returns false at the end. */
bool wire_mqtt_filter_next(struct wire_mqtt_filters *filters, struct slice *out_filter,
                           uint8_t *out_options);
/* Takes the next property. Returns false at the end, and at a malformed one, which stays. */
bool wire_mqtt_property_next(struct slice *properties, struct wire_mqtt_property *out);
/* Returns whether the bytes may be a string: UTF-8 without U+0000, of at most 65535 bytes. */
bool wire_mqtt_is_string(struct slice text);

/* --- writing: each function returns the end of its output ------------------------------------- */

size_t wire_mqtt_varint_size(size_t value);
uint8_t *wire_mqtt_put_varint(uint8_t *at, size_t value);
uint8_t *wire_mqtt_put_string(uint8_t *at, struct slice text);
/* Writes a property that is a number, in at most 5 bytes. */
uint8_t *wire_mqtt_put_number(uint8_t *at, enum wire_mqtt_property_id id, uint32_t value);
/* Writes a property that is a string or binary data, in value.size + 3 bytes. */
uint8_t *wire_mqtt_put_text(uint8_t *at, enum wire_mqtt_property_id id, struct slice value);
/* Writes PUBACK, PUBREC, PUBREL or PUBCOMP. 3.1.1 has no reason. */
uint8_t *wire_mqtt_put_ack(uint8_t *at, uint8_t version, enum wire_mqtt_type type, uint16_t id,
                           uint8_t reason);
/* Returns an upper bound on the size of PUBLISH without its payload. */
size_t wire_mqtt_publish_room(const struct wire_mqtt_publish *publish);
/* Writes PUBLISH up to its payload, which must have less than 128 MiB. */
uint8_t *wire_mqtt_put_publish(uint8_t *at, uint8_t version,
                               const struct wire_mqtt_publish *publish);
