// Items: the records of the shard's log, and the requests and events between it and its fronts.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "lib/wire/mqtt.h"

enum mqtt_item_kind {
#define ITEM(name, code, ...) MQTT_ITEM_##name = (code),
#include "mqtt/shard/item.def"
#undef ITEM
};

/* The flags of a message, a will and an entry. */
enum mqtt_item_message_flag {
    MQTT_ITEM_QOS = 3,
    MQTT_ITEM_RETAIN = 4,
    MQTT_ITEM_EXPIRES = 8,
    MQTT_ITEM_IS_COPY = 16,     /* ENTRY: a retained message for a new subscription */
    MQTT_ITEM_IS_RELEASED = 32, /* ENTRY: PUBREC has arrived */
    MQTT_ITEM_IS_DUPLICATE = 16,
    MQTT_ITEM_IS_SAME = 32,      /* DELIVER: topic, properties and payload are as in the last one */
    MQTT_ITEM_IS_ANONYMOUS = 16, /* PUBLISH: the publisher has no session */
};

/* The flags of SESSION, CONNECT and CONNECTED. */
enum mqtt_item_session_flag {
    MQTT_ITEM_IS_GROUP = 1,
    MQTT_ITEM_IS_V3 = 2,
    MQTT_ITEM_WAS_PRESENT = 4,
    MQTT_ITEM_HAS_WILL = 8,
    MQTT_ITEM_IS_FULL = 16,
    MQTT_ITEM_IS_CLEAN = 32,
};

enum mqtt_item_disconnect_flag {
    MQTT_ITEM_DROPS_WILL = 1,
    MQTT_ITEM_SETS_EXPIRY = 2,
    MQTT_ITEM_IS_UNCONFIRMED = 4, /* the front has not seen CONNECTED */
};

enum mqtt_item_result_flag {
    MQTT_ITEM_IS_FORWARDED = 1, /* also in INCOMING */
    MQTT_ITEM_IS_REPEATED = 2,
    MQTT_ITEM_OF_SUBSCRIBE = 4,
    MQTT_ITEM_HAS_COPIES = 8,    /* CAUGHT_UP will follow */
    MQTT_ITEM_KEEPS_COPIES = 16, /* no copy has QoS 0, so a new link gets the lost copies */
};

/* Each kind uses the fields that item.def names; the others are 0 after reading. */
struct mqtt_item {
    enum mqtt_item_kind kind;
    uint64_t token;
    uint64_t tag;
    uint64_t session;
    uint64_t number;
    uint64_t position;
    uint64_t id;
    uint64_t flags;
    uint64_t subscription_id;
    uint64_t time_ms;
    uint64_t expiry_s;
    uint64_t delay_s;
    uint64_t window;
    uint64_t wait_ms;
    uint64_t queued_max;
    struct slice account; /* the first of the strings */
    struct slice name;
    struct slice user;
    struct slice topic;
    struct slice properties;
    struct slice payload;
};

/* Appends the item. Lack of memory sets out->failed. */
void mqtt_item_write(struct text *out, const struct mqtt_item *item);
/* Takes the next item, whose strings point into the input. Errors leave the input unchanged:
 * ERR_NOT_FOUND at its end, ERR_UNSUPPORTED for an unknown kind, and ERR_CORRUPT. */
enum err mqtt_item_read(struct slice *rest, struct mqtt_item *out);

/* Convert between a message and the fields flags, expiry_s, topic, properties and payload. */
void mqtt_item_set_message(struct mqtt_item *item, const struct wire_mqtt_message *message);
struct wire_mqtt_message mqtt_item_message(const struct mqtt_item *item);

/* The bytes of a session's window that a delivery uses. */
static inline size_t mqtt_item_weight(const struct mqtt_item *item)
{
    return 16 + item->topic.size + item->properties.size + item->payload.size;
}
