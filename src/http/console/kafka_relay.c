// Relays administrative Kafka requests: /api/v1/kafka/describe and /api/v1/kafka/alter.
// SPDX-License-Identifier: Apache-2.0
//
// The bodies of the request and of the response are Kafka frames without their length.
#include <stdlib.h>

#include "http/console/relay.h"
#include "lib/base/endian.h"
#include "lib/wire/kafka_codecs.h"
#include "lib/wire/kafka_describe_configs.h"
#include "lib/wire/kafka_frame.h"
#include "lib/wire/kafka_incremental_alter_configs.h"

#define LENGTH_SIZE       4
#define RESOURCE_TOPIC    2
#define RESPONSE_SIZE_MAX ((size_t)256 << 20)
#define ARENA_SIZE_MAX    ((size_t)16 << 20)

/* The only APIs that are relayed. */
static const struct relayed_api {
    int16_t key;
    bool is_change;
    bool is_server_wide;
} apis[] = {
    {KAFKA_API_DESCRIBE_CONFIGS, false, false},
    {KAFKA_API_DESCRIBE_GROUPS, false, false},
    {KAFKA_API_CONSUMER_GROUP_DESCRIBE, false, false},
    {KAFKA_API_SHARE_GROUP_DESCRIBE, false, false},
    {KAFKA_API_STREAMS_GROUP_DESCRIBE, false, false},
    {KAFKA_API_DESCRIBE_CLUSTER, false, false},
    {KAFKA_API_LIST_PARTITION_REASSIGNMENTS, false, false},
    {KAFKA_API_CREATE_TOPICS, true, false},
    {KAFKA_API_INCREMENTAL_ALTER_CONFIGS, true, false},
    {KAFKA_API_CREATE_PARTITIONS, true, false},
    {KAFKA_API_DELETE_RECORDS, true, false},
    {KAFKA_API_DELETE_GROUPS, true, false},
    {KAFKA_API_ALTER_PARTITION_REASSIGNMENTS, true, true},
    {KAFKA_API_CREATE_ACLS, true, true},
    {KAFKA_API_DELETE_ACLS, true, true},
    {KAFKA_API_ALTER_USER_SCRAM_CREDENTIALS, true, true},
};

/* Returns false if the request is about the settings of anything but topics, or is malformed. */
static bool has_only_topic_settings(const struct wire_kafka_frame *frame)
{
    int16_t version = frame->header.request_api_version;
    struct kafka_describe_configs_request describe;
    struct kafka_incremental_alter_configs_request alter;
    struct arena arena;
    bool is_fine = true;
    arena_init(&arena, ARENA_SIZE_MAX);
    if (frame->api->key == KAFKA_API_DESCRIBE_CONFIGS) {
        is_fine = !kafka_describe_configs_request_decode(frame->body, version, &arena, &describe);
        for (size_t i = 0; is_fine && i < describe.resources_count; i++)
            is_fine = describe.resources[i].resource_type == RESOURCE_TOPIC;
    } else if (frame->api->key == KAFKA_API_INCREMENTAL_ALTER_CONFIGS) {
        is_fine =
            !kafka_incremental_alter_configs_request_decode(frame->body, version, &arena, &alter);
        for (size_t i = 0; is_fine && i < alter.resources_count; i++)
            is_fine = alter.resources[i].resource_type == RESOURCE_TOPIC;
    }
    arena_deinit(&arena);
    return is_fine;
}

/* The Kafka front end answers a malformed request by closing the connection. A request that only
 * exceeds the arena here is left to it. */
static bool is_malformed(const struct wire_kafka_frame *frame)
{
    const struct kafka_codec *codec = NULL;
    for (size_t i = 0; i < kafka_codecs_count; i++)
        if (kafka_codecs[i]->key == frame->api->key && !kafka_codecs[i]->is_response)
            codec = kafka_codecs[i];
    CHECK(codec);
    struct arena arena;
    arena_init(&arena, ARENA_SIZE_MAX);
    void *request = arena_alloc(&arena, codec->size);
    enum err err = request
                       ? wire_kafka_codec_decode(codec, frame->body,
                                                 frame->header.request_api_version, &arena, request)
                       : ERR_NO_MEMORY;
    arena_deinit(&arena);
    return err && err != ERR_NO_MEMORY;
}

/* Returns NULL if the frame is not a request that this route relays. */
static const struct relayed_api *api_of(struct slice bytes, bool is_change)
{
    struct wire_kafka_frame frame;
    if (wire_kafka_frame_parse(bytes, &frame) || !frame.api ||
        !wire_kafka_frame_is_supported(&frame))
        return NULL;
    for (size_t i = 0; i < COUNT_OF(apis); i++)
        if (apis[i].key == frame.api->key && apis[i].is_change == is_change)
            return has_only_topic_settings(&frame) && !is_malformed(&frame) ? &apis[i] : NULL;
    return NULL;
}

/* Kafka's authorizer knows nothing about NATS users. This returns the reason why such a user may
 * not send the request, or NULL. */
static const char *find_denial(const struct console *console, const struct admin_call *call,
                               const struct relayed_api *api)
{
    const struct console_options *options = &console->options;
    const struct security_principal *principal = admin_principal(call);
    if (principal->permissions || principal->is_system)
        return "This operation is not available to users with subject permissions or of the system "
               "account.";
    if (api->is_server_wide && !broker_authorizer_is_enabled(reactor_core(options->reactor, 0)) &&
        !options->kafka.admits(options->login_arg, call))
        return "This operation requires a user that can connect to the Kafka port.";
    return NULL;
}

struct exchange {
    struct console_relay relay;
    console_relay_respond_fn respond;
};

static void frame_respond(struct admin_call *call, struct slice frame)
{
    static const struct admin_http_head head = {.status = 200,
                                                .content_type = "application/octet-stream"};
    admin_answer_with(call, &head, frame);
}

static struct conn_taken on_response(struct console_relay *relay, struct slice bytes)
{
    console_relay_respond_fn respond = CONTAINER_OF(relay, struct exchange, relay)->respond;
    size_t size = LENGTH_SIZE + (bytes.size < LENGTH_SIZE ? 0 : (size_t)be32_get(bytes.data));
    if (size > RESPONSE_SIZE_MAX)
        console_relay_fail(relay, 502, "The response is too large.");
    else if (bytes.size < size)
        return (struct conn_taken){.wanted = size};
    else
        respond(console_relay_finish(relay),
                slice_make(bytes.data + LENGTH_SIZE, size - LENGTH_SIZE));
    return (struct conn_taken){.consumed = bytes.size};
}

static void relay_request(const struct console *console, struct admin_call *call, struct slice body,
                          bool is_change, console_relay_respond_fn respond)
{
    /* The Kafka handlers audit their changes and denials themselves. */
    static const struct admin_act denials = {.operation = "send", .resource = "request"};
    const struct relayed_api *api = api_of(body, is_change);
    const char *denial = api ? find_denial(console, call, api) : NULL;
    admin_set_audit_action(call, &denials);
    if (!api || denial) {
        admin_refuse(call, api ? 403 : 400,
                     api ? denial : "The body is not a Kafka request that this endpoint accepts.");
        return;
    }
    struct exchange *exchange = malloc(sizeof(*exchange));
    if (!exchange) {
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    *exchange = (struct exchange){{.call = call, .input = on_response}, respond};
    struct console_relay *relay = &exchange->relay;
    uint8_t length[LENGTH_SIZE];
    be32_put(length, (uint32_t)body.size);
    if (console_relay_open(relay, console, &console->options.kafka) &&
        conn_write(relay->conn, slice_make(length, sizeof(length))))
        (void)conn_write(relay->conn, body);
}

void console_kafka_relay_send(const struct console *console, struct admin_call *call,
                              struct slice frame, console_relay_respond_fn respond)
{
    relay_request(console, call, frame, true, respond);
}

void console_kafka_relay_describe(void *arg, struct slice query, struct admin_call *call)
{
    relay_request(arg, call, admin_body(call), false, frame_respond);
}

void console_kafka_relay_alter(void *arg, struct slice query, struct admin_call *call)
{
    console_kafka_relay_send(arg, call, admin_body(call), frame_respond);
}
