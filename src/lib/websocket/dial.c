// Connects to a WebSocket server, and inserts the client's framing layer below the calling room.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/dial.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/http/url.h"
#include "lib/reactor/layer.h"
#include "lib/websocket/reader.h"
#include "lib/websocket/response.h"

#define MASK_SIZE     4u
#define MASK_STEP     16384u /* bytes masked at a time */
#define STATUS_NORMAL 1000

/* The attempt, and after the upgrade the layer of its connection. */
struct websocket_dial {
    struct conn_layer layer;
    struct core *core;
    struct dial *dial; /* until it is connected */
    struct conn *conn;
    struct core_timer timer; /* for the upgrade */
    uint64_t deadline_ns;
    const struct conn_ops *ops;
    void (*done)(void *arg, struct conn *conn, const char *why); /* NULL once called or cancelled */
    void *arg;
    struct websocket_offer offer;
    struct text request; /* empty if the host or path is invalid */
    struct websocket_reader reader;
    struct buf_range early; /* frames that arrived with the response */
    uint8_t masks[16 * MASK_SIZE];
    unsigned masks_size; /* unused bytes of masks */
    bool is_unmasked;
    bool has_sent_close;
};

/* --- output ----------------------------------------------------------------------------------- */

/* A proxy must not be able to predict a mask (RFC 6455, section 10.3), so core_random() would not
 * do. */
static void next_mask(struct websocket_dial *dial, uint8_t out[MASK_SIZE])
{
    struct os *os = core_os(conn_core(dial->conn));
    if (dial->masks_size == 0) {
        os->ops->random(os, dial->masks, sizeof(dial->masks));
        dial->masks_size = sizeof(dial->masks);
    }
    dial->masks_size -= MASK_SIZE;
    memcpy(out, dial->masks + dial->masks_size, MASK_SIZE);
}

static void write_frame(struct websocket_dial *dial, enum wire_websocket_opcode opcode,
                        const struct iovec *parts, int count)
{
    struct wire_websocket_head head = {.opcode = opcode, .is_final = true};
    uint8_t bytes[MASK_STEP];
    for (int i = 0; i < count; i++)
        head.size += parts[i].iov_len;
    size_t size = wire_websocket_head_write(&head, bytes);
    if (!dial->is_unmasked) {
        next_mask(dial, head.mask);
        size = wire_websocket_head_add_mask(bytes, size, head.mask);
    }
    uint64_t at = 0;
    for (int i = 0; i < count; i++) {
        for (size_t done = 0; done < parts[i].iov_len;) {
            size_t step = MIN(parts[i].iov_len - done, sizeof(bytes) - size);
            wire_websocket_mask(head.mask, at, (const uint8_t *)parts[i].iov_base + done,
                                bytes + size, step);
            at += step;
            done += step;
            size += step;
            if (size == sizeof(bytes)) {
                conn_layer_write(dial->conn, slice_make(bytes, size));
                size = 0;
            }
        }
    }
    if (size > 0)
        conn_layer_write(dial->conn, slice_make(bytes, size));
}

/* With status 0, the frame has no body. */
static void write_close(struct websocket_dial *dial, unsigned status)
{
    uint8_t body[2];
    if (dial->has_sent_close)
        return;
    dial->has_sent_close = true;
    be16_put(body, (uint16_t)status);
    write_frame(dial, WIRE_WEBSOCKET_CLOSE, &(struct iovec){body, sizeof(body)}, status > 0);
}

static size_t layer_head(struct conn_layer *layer, size_t size, uint8_t out[CONN_LAYER_HEAD_MAX])
{
    struct wire_websocket_head head = {
        .opcode = WIRE_WEBSOCKET_BINARY, .is_final = true, .size = size};
    /* Other connections may share the output's buffers, so it cannot be masked in place. */
    if (!CONTAINER_OF(layer, struct websocket_dial, layer)->is_unmasked)
        return 0;
    return wire_websocket_head_write(&head, out);
}

static void layer_pack(struct conn_layer *layer, struct conn *conn, const struct iovec *parts,
                       int count)
{
    write_frame(CONTAINER_OF(layer, struct websocket_dial, layer), WIRE_WEBSOCKET_BINARY, parts,
                count);
}

static void layer_close_frame(struct conn_layer *layer, struct conn *conn,
                              enum conn_close_reason reason)
{
    if (reason != CONN_CLOSED_BY_PEER)
        write_close(CONTAINER_OF(layer, struct websocket_dial, layer), STATUS_NORMAL);
}

/* --- input ------------------------------------------------------------------------------------ */

static ssize_t receive_early(struct websocket_dial *dial, uint8_t *data, size_t size)
{
    size = MIN(size, dial->early.size);
    memcpy(data, buf_range_slice(dial->early).data, size);
    dial->early.offset += (uint32_t)size;
    dial->early.size -= (uint32_t)size;
    if (dial->early.size == 0) {
        buf_unref(dial->early.buf);
        dial->early.buf = NULL;
    }
    return (ssize_t)size;
}

static ssize_t layer_receive(struct conn_layer *layer, struct conn *conn, uint8_t *data,
                             size_t size, bool *out_more)
{
    struct websocket_dial *dial = CONTAINER_OF(layer, struct websocket_dial, layer);
    struct websocket_reader *reader = &dial->reader;
    *out_more = false;
    if (reader->is_over)
        return reader->why ? -EBADMSG : 0;
    ssize_t got =
        dial->early.buf ? receive_early(dial, data, size) : conn_layer_receive(conn, data, size);
    if (got <= 0)
        return got;
    *out_more = got == (ssize_t)size;
    struct websocket_taken all = {0, 0};
    enum websocket_event event;
    do {
        struct websocket_taken part;
        struct slice rest = slice_make(data + all.consumed, (size_t)got - all.consumed);
        event = websocket_reader_take(reader, rest, data + all.written, size - all.written, &part);
        all.consumed += part.consumed;
        all.written += part.written;
        if (event == WEBSOCKET_PING)
            write_frame(dial, WIRE_WEBSOCKET_PONG,
                        &(struct iovec){reader->control, reader->control_size}, 1);
        else if (event == WEBSOCKET_CLOSED || event == WEBSOCKET_INVALID)
            write_close(dial, reader->status);
    } while (event == WEBSOCKET_PING);
    return all.written > 0 ? (ssize_t)all.written : -EAGAIN;
}

static bool layer_has_input(const struct conn_layer *layer)
{
    const struct websocket_dial *dial = CONTAINER_OF(layer, struct websocket_dial, layer);
    return dial->reader.is_over || dial->early.buf;
}

/* --- the handshake ---------------------------------------------------------------------------- */

static void dial_free(struct websocket_dial *dial)
{
    websocket_reader_deinit(&dial->reader);
    buf_unref(dial->early.buf);
    text_deinit(&dial->request);
    free(dial);
}

static void layer_free(struct conn_layer *layer)
{
    dial_free(CONTAINER_OF(layer, struct websocket_dial, layer));
}

static const struct conn_layer_ops layer_ops = {
    .receive = layer_receive,
    .has_input = layer_has_input,
    .head = layer_head,
    .pack = layer_pack,
    .close_frame = layer_close_frame,
    .free = layer_free,
};

static void finish(struct websocket_dial *dial, struct conn *conn, const char *why)
{
    void (*done)(void *arg, struct conn *conn, const char *why) = dial->done;
    dial->done = NULL;
    core_timer_cancel(dial->core, &dial->timer);
    if (done)
        done(dial->arg, conn, why);
}

static void fail(struct websocket_dial *dial, const char *why)
{
    conn_abort(dial->conn, CONN_CLOSED_ERROR);
    finish(dial, NULL, why);
}

static void upgrade_timeout(struct core *core, struct core_timer *timer)
{
    fail(CONTAINER_OF(timer, struct websocket_dial, timer), "the WebSocket upgrade timed out");
}

static struct conn_taken upgrade_input(struct conn *conn, struct buf_range range)
{
    struct websocket_dial *dial = conn_state(conn);
    struct websocket_response response;
    char why[160];
    if (!websocket_response_read(buf_range_slice(range), &dial->offer, &response))
        return (struct conn_taken){0, 0};
    struct conn_taken all = {.consumed = range.size};
    if (response.why) {
        int size = snprintf(why, sizeof(why), "the WebSocket upgrade failed: %s", response.why);
        if (response.status > 0 && response.status != 101)
            snprintf(why + size, sizeof(why) - (size_t)size, " with status %u", response.status);
        fail(dial, why);
        return all;
    }
    if (response.consumed < range.size) {
        buf_ref(range.buf);
        range.offset += (uint32_t)response.consumed;
        range.size -= (uint32_t)response.consumed;
        dial->early = range;
    }
    dial->is_unmasked = response.is_unmasked;
    dial->reader.is_unmasked = true;
    dial->layer.ops = &layer_ops;
    conn_layer_put(conn, &dial->layer);
    conn_layer_set_ops(conn, dial->ops);
    finish(dial, conn, NULL);
    return all;
}

static void upgrade_closed(struct conn *conn, enum conn_close_reason reason)
{
    struct websocket_dial *dial = conn_state(conn);
    finish(dial, NULL, "the connection was closed during the WebSocket upgrade");
    dial_free(dial);
}

static const struct conn_ops upgrade_ops = {.on_input = upgrade_input, .on_close = upgrade_closed};

static void connected(void *arg, struct conn *conn, const char *why)
{
    struct websocket_dial *dial = arg;
    dial->dial = NULL;
    dial->conn = conn;
    if (!conn) {
        finish(dial, NULL, why);
        dial_free(dial);
        return;
    }
    conn_set_state(conn, dial);
    core_timer_set(dial->core, &dial->timer, dial->deadline_ns);
    if (dial->request.failed || dial->request.size == 0)
        fail(dial, dial->request.failed ? "out of memory" : "the URL's host or path is invalid");
    else
        (void)conn_write(conn, text_slice(&dial->request));
}

static void request_write(struct websocket_dial *dial, const struct websocket_dial_options *options)
{
    struct os *os = core_os(dial->core);
    struct http_url url = {.is_secure = options->dial.take_context != NULL,
                           .port = options->dial.port,
                           .host = slice_text(options->dial.host)};
    struct text host;
    os->ops->random(os, dial->offer.key, sizeof(dial->offer.key));
    dial->offer.is_unmasked = options->is_unmasked;
    text_init(&host);
    http_url_add_host(&url, &host);
    if (websocket_response_ask(&dial->offer, text_slice(&host), slice_text(options->path),
                               &dial->request))
        dial->request.failed |= host.failed;
    text_deinit(&host);
}

struct websocket_dial *websocket_dial_start(struct core *core,
                                            const struct websocket_dial_options *options)
{
    struct dial_options plain = options->dial;
    struct websocket_dial *dial = calloc(1, sizeof(*dial));
    if (!dial) {
        SSL_CTX_free(plain.take_context);
        return NULL;
    }
    dial->core = core;
    dial->ops = plain.ops;
    dial->done = plain.done;
    dial->arg = plain.arg;
    dial->deadline_ns = core_now_ns(core) + plain.timeout_ms * UINT64_C(1000000);
    core_timer_init(&dial->timer, upgrade_timeout);
    text_init(&dial->request);
    request_write(dial, options);
    plain.ops = &upgrade_ops;
    plain.done = connected;
    plain.arg = dial;
    dial->dial = dial_start(core, &plain);
    if (dial->dial)
        return dial;
    dial_free(dial);
    return NULL;
}

void websocket_dial_cancel(struct websocket_dial *dial)
{
    dial->done = NULL;
    if (dial->conn) {
        fail(dial, NULL);
        return;
    }
    dial_cancel(dial->dial);
    dial_free(dial);
}
