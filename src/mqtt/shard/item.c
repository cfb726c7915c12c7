// Reads and writes items, and defines the format of the topic __mqtt.
// SPDX-License-Identifier: Apache-2.0
//
// Each Kafka record of the topic has no key, and its value is a sequence of items, which take
// effect together. An item is one byte with its code, followed by its fields without padding. A
// number is an unsigned LEB128 of at most 10 bytes. A string, in quotes below, is its size as a
// number followed by its bytes. Times are milliseconds since 1970. Sessions, messages and positions
// take their numbers from one counter that starts at 1.
//
//    1 MARK            counter: no lower number is ever assigned again
//    2 SESSION         session, flags, token of its connection (0: none), expiry interval in
//                      seconds (0xFFFFFFFF: never), time of its disconnection, limit on its queue,
//                      "account", "client identifier" or a group's "$share/name/filter", "user".
//                      Flags: 1 a shared subscription's group, 2 MQTT 3.1.1, 4 CONNACK had Session
//                      Present, 8 its will remains or follows, 16 its whole queue follows. From
//                      bit 8 on, they have the tag of the connection's latest refused message that
//                      an accepted one has followed, or 0
//    3 WILL            session, message flags, expiry interval, delay in seconds, "run-as
//                      identity", "topic", "properties", "payload"
//    4 END             session: it is deleted with all that belongs to it
//    5 SUBSCRIPTION    session, the options byte of SUBSCRIBE, subscription identifier, "filter"
//    6 UNSUBSCRIPTION  session, "filter"
//    7 MESSAGE         message, message flags, time of expiry (0: never), "account", "topic",
//                      "properties" as in MQTT 5 without their length, "payload"
//    8 ENTRY           session, position, message, packet identifier, message flags, subscription
//                      identifier, the low 32 bits of its group's session (0: none). It appends a
//                      message to the session's queue, in which positions increase
//    9 CURSOR          session, position, the last packet identifier assigned, "list". Entries up
//                      to the position have been sent, and only those of the list remain. The list
//                      has one number for each, in order: twice its distance from the position,
//                      plus 1 if PUBREC has arrived
//   10 RETAINED        message (0: deleted), hash of the publisher's identifier, "account", "topic"
//   11 INCOMING        session, packet identifier of a QoS 2 message that awaits PUBREL, its ticket
//                      (0: released), flags: 1 streams and topics have it. From bit 8 on, the flags
//                      have the tag of the connection's latest accepted QoS 2 message, or 0
//
// Message flags are the QoS in bits 0 and 1, 4 retain, and 8 the expiry interval is set. An entry
// also has 16 for a retained message that a subscription asked for, and 32 after PUBREC.
//
// The last record about a thing is its state. Since the log's start moves, a record may name a
// session or a message whose own record comes later. A message that nothing names is garbage.
#include "mqtt/shard/item.h"

#include "lib/base/varint.h"

#define FIELDS_MAX 10

_Static_assert(sizeof(struct mqtt_item) <= UINT8_MAX, "the offset of a field has one byte");
_Static_assert(MQTT_ITEM_INCOMING == 11 && MQTT_ITEM_IS_FULL == 16 && MQTT_ITEM_IS_RELEASED == 32,
               "codes and flags are stored");

/* For each code, the offsets of its fields, followed by 0. */
static const uint8_t layouts[UINT8_MAX + 1][FIELDS_MAX + 1] = {
#define F(field)              offsetof(struct mqtt_item, field)
#define ITEM(name, code, ...) [code] = {__VA_ARGS__},
#include "mqtt/shard/item.def"
#undef ITEM
#undef F
};

static bool is_string(uint8_t field)
{
    return field >= offsetof(struct mqtt_item, account);
}

void mqtt_item_write(struct text *out, const struct mqtt_item *item)
{
    uint8_t head[1 + FIELDS_MAX * VARINT_U64_SIZE_MAX] = {(uint8_t)item->kind};
    size_t size = 1;
    for (const uint8_t *field = layouts[item->kind]; *field; field++) {
        const void *value = (const uint8_t *)item + *field;
        const struct slice *string = is_string(*field) ? value : NULL;
        size += varint_u64_put(head + size, string ? string->size : *(const uint64_t *)value);
        if (!string || string->size == 0)
            continue;
        text_add(out, slice_make(head, size));
        text_add(out, *string);
        size = 0;
    }
    if (size > 0)
        text_add(out, slice_make(head, size));
}

enum err mqtt_item_read(struct slice *rest, struct mqtt_item *out)
{
    if (rest->size == 0)
        return ERR_NOT_FOUND;
    const uint8_t *field = layouts[rest->data[0]];
    size_t at = 1;
    if (!*field)
        return ERR_UNSUPPORTED;
    *out = (struct mqtt_item){.kind = (enum mqtt_item_kind)rest->data[0]};
    for (; *field; field++) {
        void *value = (uint8_t *)out + *field;
        uint64_t number;
        size_t used = varint_u64_get(rest->data + at, rest->size - at, &number);
        at += used;
        if (used == 0 || (is_string(*field) && number > rest->size - at))
            return ERR_CORRUPT;
        if (is_string(*field)) {
            *(struct slice *)value = slice_make(rest->data + at, number);
            at += number;
        } else {
            *(uint64_t *)value = number;
        }
    }
    *rest = slice_make(rest->data + at, rest->size - at);
    return ERR_OK;
}

void mqtt_item_set_message(struct mqtt_item *item, const struct wire_mqtt_message *message)
{
    item->flags |= message->qos | (message->is_retained ? MQTT_ITEM_RETAIN : 0u) |
                   (message->has_expiry ? MQTT_ITEM_EXPIRES : 0u);
    item->expiry_s = message->has_expiry ? message->expiry_s : 0;
    item->topic = message->topic;
    item->properties = message->properties;
    item->payload = message->payload;
}

struct wire_mqtt_message mqtt_item_message(const struct mqtt_item *item)
{
    return (struct wire_mqtt_message){.topic = item->topic,
                                      .properties = item->properties,
                                      .payload = item->payload,
                                      .expiry_s = (uint32_t)item->expiry_s,
                                      .qos = (uint8_t)MIN(item->flags & MQTT_ITEM_QOS, 2u),
                                      .is_retained = item->flags & MQTT_ITEM_RETAIN,
                                      .has_expiry = item->flags & MQTT_ITEM_EXPIRES};
}
