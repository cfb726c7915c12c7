// Accepts WebSocket clients and inserts the framing layer below the room that serves them.
// SPDX-License-Identifier: Apache-2.0
#include "websocket/websocket.h"

#include <errno.h>
#include <stdlib.h>

#include "reactor/layer.h"
#include "websocket/packer.h"
#include "websocket/reader.h"

#define IN_SIZE 65536u /* compressed bytes received at a time */

struct websocket {
    struct websocket_options options;
    struct security_tls *tls;
    struct list arrivals; /* core 0: clients still in the handshake, oldest first */
    unsigned arrival_count;
};

/* The state of one WebSocket connection. */
struct guest {
    struct conn_layer layer;
    struct websocket *websocket;
    struct conn *conn;
    struct list node;         /* in the handshake list; unlinked once upgraded */
    struct core_timer timer;  /* handshake timeout */
    struct security_tls *tls; /* held during the handshake */
    struct websocket_reader reader;
    struct websocket_guest said;
    char *text;     /* memory for the address and cookies */
    struct buf *in; /* compressed input not yet inflated, or NULL */
    uint32_t in_start;
    uint32_t in_end;
    bool packs;
    bool has_said_goodbye;
};

/* --- output ----------------------------------------------------------------------------------- */

static void write_control(struct guest *guest, enum wire_websocket_opcode opcode, struct slice body)
{
    uint8_t frame[WIRE_WEBSOCKET_SERVER_HEAD_MAX + WIRE_WEBSOCKET_CONTROL_MAX];
    struct wire_websocket_head head = {.opcode = opcode, .is_final = true, .size = body.size};
    size_t size = wire_websocket_head_write(&head, frame);
    if (body.size > 0)
        memcpy(frame + size, body.data, body.size);
    conn_layer_write(guest->conn, slice_make(frame, size + body.size));
}

/* With status 0, the frame has no body. */
static void write_close(struct guest *guest, unsigned status, struct slice words)
{
    uint8_t body[WIRE_WEBSOCKET_CONTROL_MAX];
    size_t size = MIN(words.size, sizeof(body) - 2);
    if (guest->has_said_goodbye)
        return;
    guest->has_said_goodbye = true;
    be16_put(body, (uint16_t)status);
    if (size > 0)
        memcpy(body + 2, words.data, size);
    write_control(guest, WIRE_WEBSOCKET_CLOSE, slice_make(body, status > 0 ? 2 + size : 0));
}

static size_t layer_head(struct conn_layer *layer, size_t size, uint8_t out[CONN_LAYER_HEAD_MAX])
{
    const struct guest *guest = CONTAINER_OF(layer, struct guest, layer);
    struct wire_websocket_head head = {
        .opcode = WIRE_WEBSOCKET_BINARY, .is_final = true, .size = size};
    if (guest->packs && size > WEBSOCKET_PACKER_SMALL_MAX)
        return 0;
    return wire_websocket_head_write(&head, out);
}

static struct websocket_packer *packer_of(struct core *core)
{
    struct websocket_packer *packer = core_slot_get(core, CORE_SLOT_WEBSOCKET);
    if (!packer)
        core_slot_set(core, CORE_SLOT_WEBSOCKET, packer = websocket_packer_new());
    return packer;
}

static void layer_pack(struct conn_layer *layer, struct conn *conn, const struct iovec *parts,
                       int count)
{
    struct websocket_packer *packer = packer_of(conn_core(conn));
    if (!packer) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    for (int i = 0; i < count; i++) {
        struct slice rest = slice_make(parts[i].iov_base, parts[i].iov_len);
        websocket_packer_add(packer, &rest);
        while (rest.size > 0) {
            conn_layer_write(conn, websocket_packer_finish(packer));
            websocket_packer_add(packer, &rest);
        }
    }
    conn_layer_write(conn, websocket_packer_finish(packer));
}

static void layer_farewell(struct conn_layer *layer, struct conn *conn,
                           enum conn_close_reason reason)
{
    struct guest *guest = CONTAINER_OF(layer, struct guest, layer);
    if (reason == CONN_CLOSED_BY_PEER || guest->has_said_goodbye)
        return;
    struct websocket_farewell last = guest->websocket->options.farewell(conn);
    write_close(guest, last.status, slice_text(last.text));
}

/* --- input ------------------------------------------------------------------------------------ */

static void answer(struct guest *guest, enum websocket_event event)
{
    const struct websocket_reader *reader = &guest->reader;
    struct slice control = slice_make(reader->control, reader->control_size);
    if (event == WEBSOCKET_PING)
        write_control(guest, WIRE_WEBSOCKET_PONG, control);
    else if (event == WEBSOCKET_CLOSED)
        write_close(guest, reader->status,
                    slice_make(control.data + 2, control.size > 2 ? control.size - 2 : 0));
    else if (event == WEBSOCKET_WRONG)
        write_close(guest, reader->status, slice_text(reader->why));
}

/* Decodes frames until the input is consumed or the output is full. */
static struct websocket_taken take(struct guest *guest, struct slice in, uint8_t *out,
                                   size_t out_size)
{
    struct websocket_taken all = {0, 0};
    enum websocket_event event;
    do {
        struct websocket_taken part;
        event = websocket_reader_take(&guest->reader,
                                      slice_make(in.data + all.consumed, in.size - all.consumed),
                                      out + all.written, out_size - all.written, &part);
        all.consumed += part.consumed;
        all.written += part.written;
        answer(guest, event);
    } while (event == WEBSOCKET_PING);
    return all;
}

static ssize_t end_of(const struct guest *guest)
{
    return guest->reader.why ? -EBADMSG : 0;
}

static void in_free(struct guest *guest)
{
    buf_unref(guest->in);
    guest->in = NULL;
    guest->in_start = guest->in_end = 0;
}

/* Compressed input may expand, so it is received into a separate buffer. */
static ssize_t receive_packed(struct guest *guest, struct conn *conn, uint8_t *data, size_t size,
                              bool *out_more)
{
    if (guest->in_start == guest->in_end && !websocket_reader_has_output(&guest->reader)) {
        if (!guest->in)
            guest->in = buf_pool_get(core_buffers(conn_core(conn)), IN_SIZE);
        if (!guest->in)
            return -ENOMEM;
        ssize_t got = conn_layer_receive(conn, guest->in->data, guest->in->capacity);
        if (got <= 0) {
            in_free(guest);
            return got;
        }
        *out_more = got == (ssize_t)guest->in->capacity;
        guest->in_start = 0;
        guest->in_end = (uint32_t)got;
    }
    struct slice in =
        guest->in ? slice_make(guest->in->data + guest->in_start, guest->in_end - guest->in_start)
                  : slice_text("");
    struct websocket_taken taken = take(guest, in, data, size);
    guest->in_start += (uint32_t)taken.consumed;
    if (guest->in_start == guest->in_end)
        in_free(guest);
    *out_more |= guest->in != NULL || websocket_reader_has_output(&guest->reader);
    return taken.written > 0 ? (ssize_t)taken.written : -EAGAIN;
}

static ssize_t layer_receive(struct conn_layer *layer, struct conn *conn, uint8_t *data,
                             size_t size, bool *out_more)
{
    struct guest *guest = CONTAINER_OF(layer, struct guest, layer);
    *out_more = false;
    if (guest->reader.is_over)
        return end_of(guest);
    if (guest->reader.allows_compressed)
        return receive_packed(guest, conn, data, size, out_more);
    ssize_t got = conn_layer_receive(conn, data, size);
    if (got <= 0)
        return got;
    *out_more = got == (ssize_t)size;
    struct websocket_taken taken = take(guest, slice_make(data, (size_t)got), data, size);
    return taken.written > 0 ? (ssize_t)taken.written : -EAGAIN;
}

static bool layer_has_input(const struct conn_layer *layer)
{
    const struct guest *guest = CONTAINER_OF(layer, struct guest, layer);
    return guest->reader.is_over || guest->in || websocket_reader_has_output(&guest->reader);
}

/* --- handshake and close ---------------------------------------------------------------------- */

static void guest_free(struct guest *guest)
{
    websocket_reader_deinit(&guest->reader);
    buf_unref(guest->in);
    free(guest->text);
    free(guest);
}

static void layer_free(struct conn_layer *layer)
{
    guest_free(CONTAINER_OF(layer, struct guest, layer));
}

static const struct conn_layer_ops layer_ops = {
    .receive = layer_receive,
    .has_input = layer_has_input,
    .head = layer_head,
    .pack = layer_pack,
    .farewell = layer_farewell,
    .free = layer_free,
};

const struct websocket_guest *websocket_guest_of(const struct conn *conn)
{
    const struct conn_layer *layer = conn_layer_get(conn, &layer_ops);
    return layer ? &CONTAINER_OF(layer, struct guest, layer)->said : NULL;
}

static void arrival_ends(struct guest *guest)
{
    if (list_empty(&guest->node))
        return;
    list_remove(&guest->node);
    guest->websocket->arrival_count--;
    core_timer_cancel(conn_core(guest->conn), &guest->timer);
    security_tls_unref(guest->tls);
    guest->tls = NULL;
}

static void arrival_late(struct core *core, struct core_timer *timer)
{
    conn_abort(CONTAINER_OF(timer, struct guest, timer)->conn, CONN_CLOSED_SLOW);
}

/* Copies the address and cookies, because the request's buffer is released. */
static bool keep_texts(struct guest *guest, const struct websocket_request *request)
{
    size_t size = request->address.size + 1;
    for (size_t i = 0; i < WEBSOCKET_COOKIE_COUNT; i++)
        size += request->cookies[i].size;
    char *at = guest->text = malloc(size);
    if (!at)
        return false;
    for (size_t i = 0; i <= WEBSOCKET_COOKIE_COUNT; i++) {
        bool is_address = i == WEBSOCKET_COOKIE_COUNT;
        struct slice from = is_address ? request->address : request->cookies[i];
        struct slice *to = is_address ? &guest->said.address : &guest->said.cookies[i];
        if (!from.data)
            continue;
        memcpy(at, from.data, from.size);
        *to = slice_make(at, from.size);
        at += from.size;
    }
    return true;
}

static void refuse(struct guest *guest, const struct websocket_request *request)
{
    log_info(guest->websocket->options.logger, "websocket", "handshake error: %s", request->why);
    conn_close(guest->conn);
}

static void let_in(struct guest *guest, const struct websocket_request *request)
{
    const struct websocket_options *options = &guest->websocket->options;
    guest->reader.budget = reactor_budget(options->reactor);
    guest->reader.is_unmasked = request->is_unmasked;
    guest->reader.allows_compressed = guest->packs = request->is_compressed;
    guest->layer.ops = &layer_ops;
    arrival_ends(guest);
    conn_layer_put(guest->conn, &guest->layer);
    conn_hand_over(guest->conn, options->ops, options->arg);
}

static struct conn_taken guest_input(struct conn *conn, struct buf_range range)
{
    struct guest *guest = conn_state(conn);
    const struct websocket_rules *rules = guest->websocket->options.rules;
    struct websocket_request request;
    struct text text;
    if (!websocket_request_read(buf_range_slice(range), rules, &request))
        return (struct conn_taken){0, 0};
    struct conn_taken all = {.consumed = range.size};
    if (!request.why && request.consumed < range.size) {
        request.why = "client sent data before handshake is complete";
        refuse(guest, &request);
        return all;
    }
    text_init(&text);
    websocket_request_answer(&request, rules, &text);
    bool is_answered = !text.failed && conn_write(conn, text_slice(&text));
    text_deinit(&text);
    if (!is_answered || (!request.why && !keep_texts(guest, &request)))
        conn_abort(conn, CONN_CLOSED_MEMORY);
    else if (request.why)
        refuse(guest, &request);
    else
        let_in(guest, &request);
    return all;
}

/* Starts the timeout for the upgrade request. The preceding TLS handshake has the same timeout. */
static void guest_begins(struct conn *conn)
{
    struct guest *guest = conn_state(conn);
    struct core *core = conn_core(conn);
    unsigned timeout_ms = guest->websocket->options.handshake_timeout_ms;
    core_timer_set(core, &guest->timer, core_now_ns(core) + timeout_ms * UINT64_C(1000000));
}

static void guest_opened(struct conn *conn, void *arg)
{
    struct websocket *websocket = arg;
    struct guest *guest = calloc(1, sizeof(*guest));
    unsigned timeout_ms = websocket->options.handshake_timeout_ms;
    if (!guest) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    if (websocket->arrival_count == WEBSOCKET_ARRIVALS_MAX)
        conn_abort(LIST_ENTRY(websocket->arrivals.next, struct guest, node)->conn,
                   CONN_CLOSED_SLOW);
    guest->websocket = websocket;
    guest->conn = conn;
    core_timer_init(&guest->timer, arrival_late);
    list_push_back(&websocket->arrivals, &guest->node);
    websocket->arrival_count++;
    conn_set_state(conn, guest);
    if (!websocket->tls) {
        guest_begins(conn);
        return;
    }
    guest->tls = security_tls_ref(websocket->tls);
    conn_secure(conn, security_tls_context(guest->tls), timeout_ms);
}

static void guest_closed(struct conn *conn, enum conn_close_reason reason)
{
    struct guest *guest = conn_state(conn);
    if (!guest)
        return;
    arrival_ends(guest);
    guest_free(guest);
}

static const struct conn_ops guest_ops = {
    .on_open = guest_opened,
    .on_input = guest_input,
    .on_secure = guest_begins,
    .on_close = guest_closed,
};

/* --- the listener ----------------------------------------------------------------------------- */

enum err websocket_open(const struct websocket_options *options, struct websocket **out)
{
    struct websocket *websocket = calloc(1, sizeof(*websocket));
    if (!websocket)
        return ERR_NO_MEMORY;
    websocket->options = *options;
    websocket->options.tls = NULL;
    list_init(&websocket->arrivals);
    websocket_secure(websocket, options->tls);
    *out = websocket;
    return ERR_OK;
}

void websocket_secure(struct websocket *websocket, struct security_tls *tls)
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
        websocket_packer_free(core_slot_get(core, CORE_SLOT_WEBSOCKET));
        core_slot_set(core, CORE_SLOT_WEBSOCKET, NULL);
    }
    security_tls_unref(websocket->tls);
    free(websocket);
}

enum err websocket_listen(struct websocket *websocket, struct listener_options *options,
                          struct listener **out, struct diag *diag)
{
    options->ops = &guest_ops;
    options->arg = websocket;
    return listener_open(reactor_core(websocket->options.reactor, 0), options, out, diag);
}
