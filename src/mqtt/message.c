// Converts the messages of MQTT clients into NATS messages.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/digits.h"
#include "lib/base/hash.h"
#include "lib/base/hex.h"
#include "lib/base/slice_prefix.h"
#include "lib/wire/mqtt_headers.h"
#include "lib/wire/mqtt_topic.h"
#include "mqtt/state.h"
#include "nats/delivery/mapping.h"

#define BUFFER_SIZE       16384
#define LINE_SPARE        128 /* of a route's control line, for its other words */
#define HEADER_START      "NATS/1.0\r\n"
#define HEADER_FRAME_SIZE 12 /* that line, and the empty one at the end */

static enum wire_mqtt_reason apply_mapping(struct mqtt_core *here,
                                           const struct nats_mapping *mappings,
                                           struct wire_mqtt_message *message, struct slice *subject)
{
    text_clear(&here->mapped);
    if (!nats_mapping_find(here->home, mappings, *subject, &here->mapped))
        return WIRE_MQTT_OK;
    *subject = text_slice(&here->mapped);
    text_clear(&here->topic);
    bool is_topic = subject->size == 0 || wire_mqtt_topic_from_subject(*subject, &here->topic);
    message->topic = text_slice(&here->topic);
    if (here->mapped.failed || here->topic.failed)
        return WIRE_MQTT_QUOTA;
    return is_topic ? WIRE_MQTT_OK : WIRE_MQTT_BAD_TOPIC;
}

enum wire_mqtt_reason mqtt_message_convert(struct mqtt_core *here, const struct nats_conn *mapper,
                                           struct wire_mqtt_message *message,
                                           struct mqtt_message *out)
{
    struct slice response = SLICE_NULL;
    text_clear(&here->subject);
    text_clear(&here->reply);
    text_clear(&here->lines);
    if (message->properties.size > 0 || message->has_expiry)
        response = wire_mqtt_headers_write(message, core_wall_ms(here->home->core), &here->lines);
    bool has_topic = wire_mqtt_topic_to_subject(message->topic, false, &here->subject);
    bool has_response = response.data && wire_mqtt_topic_to_subject(response, false, &here->reply);
    if (here->subject.failed || here->reply.failed || here->lines.failed)
        return WIRE_MQTT_QUOTA;
    *out = (struct mqtt_message){.subject = text_slice(&here->subject),
                                 .reply = has_response ? text_slice(&here->reply) : SLICE_NULL,
                                 .lines = text_slice(&here->lines),
                                 .payload = message->payload};
    if (response.data && (!has_response || slice_has_prefix_text(out->reply, MQTT_RESERVED)))
        return WIRE_MQTT_PROTOCOL_ERROR;
    if (!has_topic || slice_has_prefix_text(out->subject, MQTT_RESERVED) ||
        !mqtt_message_fits_line(here, out->subject.size + out->reply.size))
        return WIRE_MQTT_BAD_TOPIC;
    if (!mapper || (!mapper->mappings && out->subject.data[0] != '$'))
        return WIRE_MQTT_OK;
    return apply_mapping(here, mapper->mappings, message, &out->subject);
}

bool mqtt_message_fits_line(const struct mqtt_core *here, size_t size)
{
    size_t size_max = here->home->config->control_line_size_max;
    return size + MIN(size_max / 2, (size_t)LINE_SPARE) <= size_max;
}

/* The server's own header counts, because a hub closes a leaf connection above its max_payload. */
size_t mqtt_message_size(const struct mqtt_message *message,
                         const struct wire_mqtt_message *original)
{
    bool is_marked = original->qos > 0 || original->is_retained;
    size_t lines_size = message->lines.size + (is_marked ? MQTT_OWN_LINES_SIZE_MAX : 0);
    return message->payload.size + (lines_size > 0 ? lines_size + HEADER_FRAME_SIZE : 0);
}

uint32_t mqtt_message_packet_size_max(const struct mqtt_conn *conn)
{
    const uint32_t spare = MQTT_OWN_LINES_SIZE_MAX + HEADER_FRAME_SIZE;
    return MAX(conn->client.limits.payload_max, 2 * spare) - spare;
}

static struct slice put(uint8_t **at, struct slice bytes)
{
    struct slice copy = bytes.data ? slice_make(*at, bytes.size) : SLICE_NULL;
    *at = slice_put(*at, bytes);
    return copy;
}

static struct slice put_number(uint8_t **at, size_t number)
{
    const uint8_t *start = *at;
    *at = digits_put(*at, number);
    return slice_make(start, (size_t)(*at - start));
}

/* Returns a reference to a buffer with room at *out_at. Small messages share one. */
static struct buf *reserve(struct mqtt_core *here, size_t size, uint8_t **out_at)
{
    struct buf_pool *pool = core_buffers(here->home->core);
    if (size > BUFFER_SIZE / 2) {
        struct buf *own = buf_pool_get(pool, size);
        *out_at = own ? own->data : NULL;
        return own;
    }
    if (here->buf && buf_is_exclusive(here->buf))
        here->buf_used = 0;
    if (!here->buf || here->buf->capacity - here->buf_used < size) {
        buf_unref(here->buf);
        here->buf = buf_pool_get(pool, BUFFER_SIZE);
        here->buf_used = 0;
    }
    if (!here->buf)
        return NULL;
    *out_at = here->buf->data + here->buf_used;
    here->buf_used += (uint32_t)size;
    return buf_ref(here->buf);
}

struct buf *mqtt_message_request(struct mqtt_core *here, const struct mqtt_message *message,
                                 struct slice line, struct wire_nats_request *out)
{
    size_t lines_size = message->lines.size + line.size;
    size_t header_size = lines_size > 0 ? lines_size + HEADER_FRAME_SIZE : 0;
    size_t size = header_size + message->payload.size;
    uint8_t *at = NULL;
    struct buf *buf = reserve(here, message->subject.size + message->reply.size + size + 24, &at);
    if (!buf) {
        metric_add(&here->home->counters.dropped, 1);
        return NULL;
    }
    *out = (struct wire_nats_request){.op = header_size > 0 ? WIRE_NATS_HPUB : WIRE_NATS_PUB,
                                      .header_size = (uint32_t)header_size};
    out->subject = put(&at, message->subject);
    out->reply = put(&at, message->reply);
    out->size_text = put_number(&at, size);
    if (header_size > 0)
        out->header_text = put_number(&at, header_size);
    out->payload = slice_make(at, size);
    if (header_size > 0) {
        at = slice_put(slice_put(at, SLICE_LITERAL(HEADER_START)), message->lines);
        at = slice_put(slice_put(at, line), SLICE_LITERAL("\r\n"));
    }
    slice_put(slice_put(at, message->payload), SLICE_LITERAL("\r\n"));
    return buf;
}

/* A copy of the message on another subject, in another account or in another cluster keeps the
 * header, but no session there has it. */
static uint8_t *put_origin(uint8_t *at, const struct mqtt *mqtt, struct slice account,
                           struct slice subject)
{
    uint64_t key[2] = {mqtt->cluster_hash, 0};
    key[1] = hash_siphash(key, account);
    uint8_t hash[8];
    be64_put(hash, hash_siphash(key, subject));
    return at + hex_write(slice_make(hash, sizeof(hash)), HEX_LOWER, at);
}

struct slice mqtt_message_mark(const struct mqtt *mqtt, struct slice account, struct slice subject,
                               const struct wire_mqtt_message *message, uint8_t *memory)
{
    if (message->qos == 0 && !message->is_retained)
        return SLICE_NULL;
    uint8_t *at = slice_put(memory, SLICE_LITERAL(WIRE_MQTT_HEADERS_MARK ": "));
    *at++ = (uint8_t)('0' + message->qos);
    *at++ = (uint8_t)('0' + message->is_retained);
    *at++ = ' ';
    at = slice_put(put_origin(at, mqtt, account, subject), SLICE_LITERAL("\r\n"));
    return slice_make(memory, (size_t)(at - memory));
}

bool mqtt_message_is_marked(const struct mqtt *mqtt, struct slice account, struct slice subject,
                            struct slice mark)
{
    uint8_t expected[MQTT_MARK_SIZE - 3];
    if (mark.size != MQTT_MARK_SIZE)
        return false;
    (void)put_origin(expected, mqtt, account, subject);
    return memcmp(mark.data + 3, expected, sizeof(expected)) == 0;
}
