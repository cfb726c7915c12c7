// The connection functions that a framing layer uses: raw input, and framing of the output.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/conn_tls.h"

void conn_layer_put(struct conn *conn, struct conn_layer *take_layer)
{
    CHECK(!conn->layer);
    take_layer->open = NULL;
    conn->layer = take_layer;
}

struct conn_layer *conn_layer_get(const struct conn *conn, const struct conn_layer_ops *ops)
{
    return conn->layer && conn->layer->ops == ops ? conn->layer : NULL;
}

void conn_hand_over(struct conn *conn, const struct conn_ops *ops, void *arg)
{
    if (conn->phase != CONN_OPEN)
        return;
    conn->ops = ops;
    conn->state = NULL;
    ops->on_open(conn, arg);
}

void conn_layer_set_ops(struct conn *conn, const struct conn_ops *ops)
{
    conn->ops = ops;
    conn->state = NULL;
}

ssize_t conn_layer_receive(struct conn *conn, uint8_t *data, size_t size)
{
    struct os *os = conn->core->os;
    return conn->tls ? conn_tls_recv(conn, data, size)
                     : os->ops->recv(os, conn->watch.fd, data, size);
}

void conn_layer_write(struct conn *conn, struct slice bytes)
{
    if (conn->phase == CONN_OPEN)
        (void)conn_output_copy_in(conn, NULL, bytes);
}

bool conn_has_input(const struct conn *conn)
{
    return conn_tls_has_input(conn) || (conn->layer && conn->layer->ops->has_input(conn->layer));
}

void conn_layer_seal(struct conn *conn)
{
    struct conn_layer *layer = conn->layer;
    if (!layer || !layer->open || conn->phase != CONN_OPEN)
        return;
    struct conn_chunk *chunk = layer->open;
    struct iovec parts[CONN_CHUNK_SEGMENTS];
    int count = 0;
    size_t size = 0;
    uint8_t head[CONN_LAYER_HEAD_MAX];
    layer->open = NULL;
    for (unsigned i = chunk->first; i < chunk->end; i++) {
        const struct conn_segment *segment = &chunk->segments[i];
        parts[count++] = (struct iovec){segment->buf->data + segment->offset, segment->size};
        size += segment->size;
    }
    size_t head_size = layer->ops->head(layer, size, head);
    if (head_size > 0) {
        conn_output_frame(conn, chunk, slice_make(head, head_size));
        return;
    }
    layer->ops->pack(layer, conn, parts, count);
    conn->out_size -= size;
    conn_output_chunk_free(conn->core, chunk);
}

void conn_layer_close(struct conn *conn, enum conn_close_reason reason)
{
    if (!conn->layer)
        return;
    conn_layer_seal(conn);
    conn->layer->ops->close_frame(conn->layer, conn, reason);
}

void conn_layer_free(struct conn *conn)
{
    struct conn_layer *layer = conn->layer;
    if (!layer)
        return;
    if (layer->open)
        conn_output_chunk_free(conn->core, layer->open);
    conn->layer = NULL;
    layer->ops->free(layer);
}
