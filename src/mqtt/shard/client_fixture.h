// The requests of MQTT clients and their events, for the tests of the shard.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "mqtt/shard/shard_fixture.h"

#define NEVER       UINT32_MAX
#define LARGE       ((size_t)1 << 30)
#define ASK(f, ...) ask(f, (struct mqtt_item){__VA_ARGS__})

static inline void ask(struct fixture *f, struct mqtt_item request)
{
    struct text bytes = {0};
    mqtt_item_write(&bytes, &request);
    mqtt_request_input(f->shard, f->front, text_slice(&bytes), f->now_ms);
    text_deinit(&bytes);
    fixture_settle(f, 0);
}

/* Takes the events, and returns how many are of this kind and for this token. */
static inline size_t take(struct fixture *f, enum mqtt_item_kind kind, uint64_t token,
                          struct mqtt_item *out_last)
{
    struct slice rest = text_slice(&f->events);
    struct mqtt_item event;
    size_t count = 0;
    while (!mqtt_item_read(&rest, &event))
        if (event.kind == kind && event.token == token && ++count && out_last)
            *out_last = event;
    f->events.size = 0; /* the bytes stay for out_last */
    return count;
}

/* The client's identifier is the last digit of its token. */
static inline void join(struct fixture *f, uint64_t token, struct mqtt_item request)
{
    uint8_t name = (uint8_t)('0' + token % 10);
    request.kind = MQTT_ITEM_CONNECT;
    request.token = token;
    request.name = slice_make(&name, 1);
    request.window = request.window ? request.window : 1000;
    ask(f, request);
}
#define JOIN(f, token, ...) join(f, token, (struct mqtt_item){__VA_ARGS__})

static inline void subscribe(struct fixture *f, uint64_t token, const char *filter,
                             uint64_t options)
{
    ASK(f, .kind = MQTT_ITEM_SUBSCRIBE, .token = token, .flags = options,
        .topic = slice_text(filter));
}

static inline void publish(struct fixture *f, const char *topic, uint64_t flags,
                           const char *payload)
{
    ASK(f, .kind = MQTT_ITEM_PUBLISH, .flags = flags | MQTT_ITEM_IS_ANONYMOUS, .expiry_s = 10,
        .topic = slice_text(topic), .payload = slice_text(payload));
}

static inline void leave(struct fixture *f, uint64_t token)
{
    ASK(f, .kind = MQTT_ITEM_DISCONNECT, .token = token);
}

static inline void acknowledge(struct fixture *f, uint64_t token, uint64_t id)
{
    ASK(f, .kind = MQTT_ITEM_ACKNOWLEDGE, .token = token, .flags = WIRE_MQTT_PUBACK, .id = id);
}

static inline uint64_t reason_of(struct fixture *f, uint64_t token)
{
    struct mqtt_item result = {0};
    assert_true(take(f, MQTT_ITEM_RESULT, token, &result) > 0);
    return result.id;
}
