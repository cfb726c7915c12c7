// Accepts WebSocket clients and inserts the framing layer below the room that serves them.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/websocket.h"

#include <errno.h>
#include <stdlib.h>

#include "lib/reactor/layer.h"
#include "lib/websocket/deflate.h"
#include "lib/websocket/reader.h"

#define IN_SIZE 65536u /* compressed bytes received at a time */

struct websocket {
    struct websocket_options options;
    struct websocket_rules rules; /* those of the options, with the paths that are served */
    struct {
        const struct conn_ops *ops;
        void *arg;
    } services[WEBSOCKET_PATH_COUNT];
    struct security_tls *tls;
    struct list handshakes; /* core 0: clients still in the handshake, oldest first */
    unsigned handshake_count;
};

/* The state of one WebSocket connection. */
struct client {
    struct conn_layer layer;
    struct websocket *websocket;
    struct conn *conn;
    struct list node;         /* in the handshake list; unlinked once upgraded */
    struct core_timer timer;  /* handshake timeout */
    struct security_tls *tls; /* held during the handshake */
    struct websocket_reader reader;
    struct websocket_client_info info;
    char *text;     /* memory for the address and cookies */
    struct buf *in; /* compressed input not yet inflated, or NULL */
    uint32_t in_start;
    uint32_t in_end;
    bool compresses;
    bool has_sent_close;
};

/* --- output ----------------------------------------------------------------------------------- */

static void write_control(struct client *client, enum wire_websocket_opcode opcode,
                          struct slice body)
{
    uint8_t frame[WIRE_WEBSOCKET_SERVER_HEAD_MAX + WIRE_WEBSOCKET_CONTROL_MAX];
    struct wire_websocket_head head = {.opcode = opcode, .is_final = true, .size = body.size};
    size_t size = wire_websocket_head_write(&head, frame);
    if (body.size > 0)
        memcpy(frame + size, body.data, body.size);
    conn_layer_write(client->conn, slice_make(frame, size + body.size));
}

/* With status 0, the frame has no body. */
static void write_close(struct client *client, unsigned status, struct slice reason)
{
    uint8_t body[WIRE_WEBSOCKET_CONTROL_MAX];
    size_t size = MIN(reason.size, sizeof(body) - 2);
    if (client->has_sent_close)
        return;
    client->has_sent_close = true;
    be16_put(body, (uint16_t)status);
    if (size > 0)
        memcpy(body + 2, reason.data, size);
    write_control(client, WIRE_WEBSOCKET_CLOSE, slice_make(body, status > 0 ? 2 + size : 0));
}

static size_t layer_head(struct conn_layer *layer, size_t size, uint8_t out[CONN_LAYER_HEAD_MAX])
{
    const struct client *client = CONTAINER_OF(layer, struct client, layer);
    struct wire_websocket_head head = {
        .opcode = WIRE_WEBSOCKET_BINARY, .is_final = true, .size = size};
    if (client->compresses && size > WEBSOCKET_DEFLATE_SMALL_MAX)
        return 0;
    return wire_websocket_head_write(&head, out);
}

static struct websocket_deflate *compressor_of(struct core *core)
{
    struct websocket_deflate *compressor = core_slot_get(core, CORE_SLOT_WEBSOCKET);
    if (!compressor)
        core_slot_set(core, CORE_SLOT_WEBSOCKET, compressor = websocket_deflate_new());
    return compressor;
}

static void layer_pack(struct conn_layer *layer, struct conn *conn, const struct iovec *parts,
                       int count)
{
    struct websocket_deflate *compressor = compressor_of(conn_core(conn));
    if (!compressor) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    for (int i = 0; i < count; i++) {
        struct slice rest = slice_make(parts[i].iov_base, parts[i].iov_len);
        websocket_deflate_add(compressor, &rest);
        while (rest.size > 0) {
            conn_layer_write(conn, websocket_deflate_finish(compressor));
            websocket_deflate_add(compressor, &rest);
        }
    }
    conn_layer_write(conn, websocket_deflate_finish(compressor));
}

static void layer_close_frame(struct conn_layer *layer, struct conn *conn,
                              enum conn_close_reason reason)
{
    struct client *client = CONTAINER_OF(layer, struct client, layer);
    if (reason == CONN_CLOSED_BY_PEER || client->has_sent_close)
        return;
    struct websocket_close_frame last = client->websocket->options.close_frame(conn);
    write_close(client, last.status, slice_text(last.text));
}

/* --- input ------------------------------------------------------------------------------------ */

static void handle_control(struct client *client, enum websocket_event event)
{
    const struct websocket_reader *reader = &client->reader;
    struct slice control = slice_make(reader->control, reader->control_size);
    if (event == WEBSOCKET_PING)
        write_control(client, WIRE_WEBSOCKET_PONG, control);
    else if (event == WEBSOCKET_CLOSED)
        write_close(client, reader->status,
                    slice_make(control.data + 2, control.size > 2 ? control.size - 2 : 0));
    else if (event == WEBSOCKET_INVALID)
        write_close(client, reader->status, slice_text(reader->why));
}

/* Decodes frames until the input is consumed or the output is full. */
static struct websocket_taken take(struct client *client, struct slice in, uint8_t *out,
                                   size_t out_size)
{
    struct websocket_taken all = {0, 0};
    enum websocket_event event;
    do {
        struct websocket_taken part;
        event = websocket_reader_take(&client->reader,
                                      slice_make(in.data + all.consumed, in.size - all.consumed),
                                      out + all.written, out_size - all.written, &part);
        all.consumed += part.consumed;
        all.written += part.written;
        handle_control(client, event);
    } while (event == WEBSOCKET_PING);
    return all;
}

static ssize_t end_of(const struct client *client)
{
    return client->reader.why ? -EBADMSG : 0;
}

static void in_free(struct client *client)
{
    buf_unref(client->in);
    client->in = NULL;
    client->in_start = client->in_end = 0;
}

/* Compressed input may expand, so it is received into a separate buffer. */
static ssize_t receive_compressed(struct client *client, struct conn *conn, uint8_t *data,
                                  size_t size, bool *out_more)
{
    if (client->in_start == client->in_end && !websocket_reader_has_output(&client->reader)) {
        if (!client->in)
            client->in = buf_pool_get(core_buffers(conn_core(conn)), IN_SIZE);
        if (!client->in)
            return -ENOMEM;
        ssize_t got = conn_layer_receive(conn, client->in->data, client->in->capacity);
        if (got <= 0) {
            in_free(client);
            return got;
        }
        *out_more = got == (ssize_t)client->in->capacity;
        client->in_start = 0;
        client->in_end = (uint32_t)got;
    }
    struct slice in = client->in ? slice_make(client->in->data + client->in_start,
                                              client->in_end - client->in_start)
                                 : slice_text("");
    struct websocket_taken taken = take(client, in, data, size);
    client->in_start += (uint32_t)taken.consumed;
    if (client->in_start == client->in_end)
        in_free(client);
    *out_more |= client->in != NULL || websocket_reader_has_output(&client->reader);
    return taken.written > 0 ? (ssize_t)taken.written : -EAGAIN;
}

static ssize_t layer_receive(struct conn_layer *layer, struct conn *conn, uint8_t *data,
                             size_t size, bool *out_more)
{
    struct client *client = CONTAINER_OF(layer, struct client, layer);
    *out_more = false;
    if (client->reader.is_over)
        return end_of(client);
    if (client->reader.allows_compressed)
        return receive_compressed(client, conn, data, size, out_more);
    ssize_t got = conn_layer_receive(conn, data, size);
    if (got <= 0)
        return got;
    *out_more = got == (ssize_t)size;
    struct websocket_taken taken = take(client, slice_make(data, (size_t)got), data, size);
    return taken.written > 0 ? (ssize_t)taken.written : -EAGAIN;
}

static bool layer_has_input(const struct conn_layer *layer)
{
    const struct client *client = CONTAINER_OF(layer, struct client, layer);
    return client->reader.is_over || client->in || websocket_reader_has_output(&client->reader);
}

/* --- handshake and close ---------------------------------------------------------------------- */

static void client_free(struct client *client)
{
    websocket_reader_deinit(&client->reader);
    buf_unref(client->in);
    free(client->text);
    free(client);
}

static void layer_free(struct conn_layer *layer)
{
    client_free(CONTAINER_OF(layer, struct client, layer));
}

static const struct conn_layer_ops layer_ops = {
    .receive = layer_receive,
    .has_input = layer_has_input,
    .head = layer_head,
    .pack = layer_pack,
    .close_frame = layer_close_frame,
    .free = layer_free,
};

const struct websocket_client_info *websocket_client_info_of(const struct conn *conn)
{
    const struct conn_layer *layer = conn_layer_get(conn, &layer_ops);
    return layer ? &CONTAINER_OF(layer, struct client, layer)->info : NULL;
}

static void handshake_end(struct client *client)
{
    if (list_empty(&client->node))
        return;
    list_remove(&client->node);
    client->websocket->handshake_count--;
    core_timer_cancel(conn_core(client->conn), &client->timer);
    security_tls_unref(client->tls);
    client->tls = NULL;
}

static void handshake_timeout(struct core *core, struct core_timer *timer)
{
    conn_abort(CONTAINER_OF(timer, struct client, timer)->conn, CONN_CLOSED_SLOW);
}

/* Copies the address and cookies, because the request's buffer is released. */
static bool copy_client_info(struct client *client, const struct websocket_request *request)
{
    size_t size = request->address.size + 1;
    for (size_t i = 0; i < WEBSOCKET_COOKIE_COUNT; i++)
        size += request->cookies[i].size;
    char *at = client->text = malloc(size);
    if (!at)
        return false;
    for (size_t i = 0; i <= WEBSOCKET_COOKIE_COUNT; i++) {
        bool is_address = i == WEBSOCKET_COOKIE_COUNT;
        struct slice from = is_address ? request->address : request->cookies[i];
        struct slice *to = is_address ? &client->info.address : &client->info.cookies[i];
        if (!from.data)
            continue;
        memcpy(at, from.data, from.size);
        *to = slice_make(at, from.size);
        at += from.size;
    }
    return true;
}

static void refuse(struct client *client, const struct websocket_request *request)
{
    log_info(client->websocket->options.logger, "websocket", "handshake error: %s", request->why);
    conn_close(client->conn);
}

static void upgrade(struct client *client, const struct websocket_request *request)
{
    const struct websocket_options *options = &client->websocket->options;
    client->reader.budget = reactor_budget(options->reactor);
    client->reader.is_unmasked = request->is_unmasked;
    client->reader.allows_compressed = client->compresses = request->is_compressed;
    client->layer.ops = &layer_ops;
    handshake_end(client);
    conn_layer_put(client->conn, &client->layer);
    conn_hand_over(client->conn, client->websocket->services[request->path].ops,
                   client->websocket->services[request->path].arg);
}

static struct conn_taken client_input(struct conn *conn, struct buf_range range)
{
    struct client *client = conn_state(conn);
    const struct websocket_rules *rules = &client->websocket->rules;
    struct websocket_request request;
    struct text text;
    if (!websocket_request_read(buf_range_slice(range), rules, &request))
        return (struct conn_taken){0, 0};
    struct conn_taken all = {.consumed = range.size};
    if (!request.why && request.consumed < range.size) {
        request.why = "client sent data before handshake is complete";
        refuse(client, &request);
        return all;
    }
    text_init(&text);
    websocket_request_respond(&request, rules, &text);
    bool is_answered = !text.failed && conn_write(conn, text_slice(&text));
    text_deinit(&text);
    if (!is_answered || (!request.why && !copy_client_info(client, &request)))
        conn_abort(conn, CONN_CLOSED_MEMORY);
    else if (request.why)
        refuse(client, &request);
    else
        upgrade(client, &request);
    return all;
}

/* Starts the timeout for the upgrade request. The preceding TLS handshake has the same timeout. */
static void upgrade_timer_start(struct conn *conn)
{
    struct client *client = conn_state(conn);
    struct core *core = conn_core(conn);
    unsigned timeout_ms = client->websocket->options.handshake_timeout_ms;
    core_timer_set(core, &client->timer, core_now_ns(core) + timeout_ms * UINT64_C(1000000));
}

static void client_opened(struct conn *conn, void *arg)
{
    struct websocket *websocket = arg;
    struct client *client = calloc(1, sizeof(*client));
    unsigned timeout_ms = websocket->options.handshake_timeout_ms;
    if (!client) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    if (websocket->handshake_count == WEBSOCKET_HANDSHAKES_MAX) {
        struct client *oldest = LIST_ENTRY(websocket->handshakes.next, struct client, node);
        handshake_end(oldest); /* The abort takes effect only in a later task. */
        conn_abort(oldest->conn, CONN_CLOSED_SLOW);
    }
    client->websocket = websocket;
    client->conn = conn;
    core_timer_init(&client->timer, handshake_timeout);
    list_push_back(&websocket->handshakes, &client->node);
    websocket->handshake_count++;
    conn_set_state(conn, client);
    if (!websocket->tls) {
        upgrade_timer_start(conn);
        return;
    }
    client->tls = security_tls_ref(websocket->tls);
    conn_secure(conn, security_tls_context(client->tls), timeout_ms);
}

static void client_closed(struct conn *conn, enum conn_close_reason reason)
{
    struct client *client = conn_state(conn);
    if (!client)
        return;
    handshake_end(client);
    client_free(client);
}

static const struct conn_ops client_ops = {
    .on_open = client_opened,
    .on_input = client_input,
    .on_secure = upgrade_timer_start,
    .on_close = client_closed,
};

/* --- the listener ----------------------------------------------------------------------------- */

enum err websocket_open(const struct websocket_options *options, struct websocket **out)
{
    struct websocket *websocket = calloc(1, sizeof(*websocket));
    if (!websocket)
        return ERR_NO_MEMORY;
    websocket->options = *options;
    websocket->options.tls = NULL;
    websocket->rules = *options->rules;
    websocket_serve(websocket, WEBSOCKET_PATH_OTHER, options->ops, options->arg);
    list_init(&websocket->handshakes);
    websocket_set_tls(websocket, options->tls);
    *out = websocket;
    return ERR_OK;
}

void websocket_serve(struct websocket *websocket, enum websocket_path path,
                     const struct conn_ops *ops, void *arg)
{
    websocket->rules.serves[path] = true;
    websocket->services[path].ops = ops;
    websocket->services[path].arg = arg;
}

void websocket_set_tls(struct websocket *websocket, struct security_tls *tls)
{
    security_tls_unref(websocket->tls);
    websocket->tls = tls ? security_tls_ref(tls) : NULL;
}

void websocket_close(struct websocket *websocket)
{
    if (!websocket)
        return;
    for (unsigned i = 0; i < reactor_core_count(websocket->options.reactor); i++) {
        struct core *core = reactor_core(websocket->options.reactor, i);
        websocket_deflate_free(core_slot_get(core, CORE_SLOT_WEBSOCKET));
        core_slot_set(core, CORE_SLOT_WEBSOCKET, NULL);
    }
    security_tls_unref(websocket->tls);
    free(websocket);
}

enum err websocket_listen(struct websocket *websocket, struct listener_options *options,
                          struct listener **out, struct diag *diag)
{
    options->ops = &client_ops;
    options->arg = websocket;
    return listener_open(reactor_core(websocket->options.reactor, 0), options, out, diag);
}
