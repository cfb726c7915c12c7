// Compresses a leaf node connection with S2, as nats-server does.
// SPDX-License-Identifier: Apache-2.0
//
// Leaf nodes often connect over slow or metered networks. Each side names a compression mode in its
// INFO, and if they agree, all later bytes travel in the frames of S2, an extension of Snappy. This
// file negotiates the mode, and adds a layer below the NATS parser that writes and reads the
// frames.
//
// A link over WebSocket is never compressed here. nats-server would put the WebSocket frames inside
// the S2 stream, which no HTTP proxy passes.
#include <errno.h>
#include <stdlib.h>

#include "lib/reactor/layer.h"
#include "lib/record/s2.h"
#include "nats/leaf/state.h"

#define IN_SIZE 65536u /* bytes received at a time */

struct stream {
    struct conn_layer layer;
    struct buf_range in;    /* received frames; buf is NULL if there are none */
    struct buf_range plain; /* the rest of a frame for which the reader had no room */
    size_t wanted;          /* the size of the incomplete frame in `in` */
    bool has_input;
    bool has_begun;
    bool has_sent_start;
};

/* --- negotiation ------------------------------------------------------------------------------ */

bool nats_leaf_s2_negotiate(struct nats_leaf *leaf, struct slice name)
{
    enum nats_config_s2 *own = &leaf->compression.mode, other = NATS_CONFIG_S2_UNSUPPORTED;
    leaf->has_negotiated = true;
    if (!nats_config_leaf_s2_find(name, &other) || other == NATS_CONFIG_S2_UNSUPPORTED)
        *own = NATS_CONFIG_S2_UNSUPPORTED;
    else if (*own == NATS_CONFIG_S2_UNSUPPORTED || *own == NATS_CONFIG_S2_OFF)
        return false;
    else if (other == NATS_CONFIG_S2_OFF || MAX(*own, other) < NATS_CONFIG_S2_AUTO)
        *own = NATS_CONFIG_S2_OFF;
    else if (*own == NATS_CONFIG_S2_DEFAULT)
        *own = NATS_CONFIG_S2_AUTO;
    else if (*own == NATS_CONFIG_S2_ACCEPT)
        *own = other == NATS_CONFIG_S2_AUTO ? NATS_CONFIG_S2_FAST : other;
    nats_ping_guess(&leaf->client.conn);
    return *own >= NATS_CONFIG_S2_AUTO;
}

enum nats_config_s2 nats_leaf_s2_mode(const struct nats_leaf *leaf)
{
    return leaf->compression.mode == NATS_CONFIG_S2_AUTO
               ? nats_config_leaf_s2_select(&leaf->compression, leaf->client.conn.rtt_ns)
               : leaf->compression.mode;
}

/* --- output ----------------------------------------------------------------------------------- */

static size_t layer_head(struct conn_layer *layer, size_t size, uint8_t out[CONN_LAYER_HEAD_MAX])
{
    return 0; /* even an uncompressed frame has a checksum of its data */
}

static bool write_frame(struct conn *socket, struct nats_leaf_core *own, bool packs)
{
    own->frame.size = 0;
    if (s2_write_frame(slice_make(own->piece.data, own->piece.size), packs, &own->frame) != ERR_OK)
        return false;
    own->piece.size = 0;
    conn_layer_write(socket, slice_make(own->frame.data, own->frame.size));
    return true;
}

/* The parts are joined first, because small messages compress only together. */
static void layer_pack(struct conn_layer *layer, struct conn *socket, const struct iovec *parts,
                       int count)
{
    struct stream *stream = CONTAINER_OF(layer, struct stream, layer);
    const struct nats_conn *conn = conn_state(socket);
    struct nats_leaf_core *own = nats_state_leaf_core(conn->home);
    bool packs = nats_leaf_s2_mode(nats_state_leaf(conn)) != NATS_CONFIG_S2_UNCOMPRESSED;
    bool is_written = true;
    if (!stream->has_sent_start)
        conn_layer_write(socket, SLICE_LITERAL(S2_START));
    stream->has_sent_start = true;
    own->piece.size = 0;
    for (int i = 0; i < count; i++) {
        for (size_t done = 0; done < parts[i].iov_len && is_written;) {
            struct slice step =
                slice_make((const uint8_t *)parts[i].iov_base + done,
                           MIN(parts[i].iov_len - done, S2_PIECE - own->piece.size));
            is_written = codec_output_add(&own->piece, step) == ERR_OK &&
                         (own->piece.size < S2_PIECE || write_frame(socket, own, packs));
            done += step.size;
        }
    }
    if (!is_written || (own->piece.size > 0 && !write_frame(socket, own, packs)))
        conn_abort(socket, CONN_CLOSED_MEMORY);
}

static void layer_close_frame(struct conn_layer *layer, struct conn *socket,
                              enum conn_close_reason reason)
{
}

/* --- input ------------------------------------------------------------------------------------ */

/* An idle link holds no buffer. */
static void consume(struct buf_range *range, size_t size)
{
    range->offset += (uint32_t)size;
    range->size -= (uint32_t)size;
    if (range->size > 0)
        return;
    buf_unref(range->buf);
    *range = (struct buf_range){NULL, 0, 0};
}

/* Appends received bytes to the incomplete frame, in a buffer that holds all of it. */
static ssize_t fill(struct stream *stream, struct conn *socket, bool *out_more)
{
    struct buf_range *in = &stream->in;
    if (!in->buf || in->offset + stream->wanted > in->buf->capacity) {
        struct buf *buf =
            buf_pool_get(core_buffers(conn_core(socket)), MAX(stream->wanted, (size_t)IN_SIZE));
        if (!buf)
            return -ENOMEM;
        if (in->buf)
            (void)slice_put(buf->data, buf_range_slice(*in));
        buf_unref(in->buf);
        *in = (struct buf_range){buf, 0, in->size};
    }
    size_t end = in->offset + in->size, room = in->buf->capacity - end;
    ssize_t got = conn_layer_receive(socket, in->buf->data + end, room);
    in->size += (uint32_t)MAX(got, (ssize_t)0);
    consume(in, 0);
    *out_more = got == (ssize_t)room;
    return got;
}

/* Before its login, the other side has only CONNECT to send. */
static size_t frame_size_max(const struct nats_leaf *leaf)
{
    size_t line_size_max = (size_t)leaf->client.limits.control_line_max * NATS_LEAF_LINE_FACTOR;
    return leaf->spec || leaf->client.conn.is_connected
               ? S2_FRAME_SIZE_MAX
               : MIN(line_size_max + IN_SIZE, S2_FRAME_SIZE_MAX);
}

/* Decodes the next frame into data if it fits there, and otherwise into stream->plain. Returns the
 * bytes that it has written to data, or a negative errno. */
static ssize_t decode(struct stream *stream, struct conn *socket, uint8_t *data, size_t size)
{
    struct s2_frame frame;
    struct buf *buf = NULL;
    enum err err = s2_frame_parse(stream->in.buf ? buf_range_slice(stream->in) : SLICE_NULL,
                                  &stream->has_begun, &frame);
    if (err == ERR_CORRUPT ||
        MAX(frame.size, frame.plain_size) > frame_size_max(nats_state_leaf(conn_state(socket))))
        return -EBADMSG;
    stream->wanted = frame.size;
    if (err)
        return -EAGAIN;
    if (frame.plain_size > size &&
        (buf = buf_pool_get(core_buffers(conn_core(socket)), frame.plain_size)) == NULL)
        return -ENOMEM;
    if (frame.plain_size > 0 && !s2_frame_unpack(&frame, buf ? buf->data : data)) {
        buf_unref(buf);
        return -EBADMSG;
    }
    stream->plain = (struct buf_range){buf, 0, buf ? (uint32_t)frame.plain_size : 0};
    consume(&stream->in, frame.size);
    return buf ? 0 : (ssize_t)frame.plain_size;
}

static ssize_t drain(struct stream *stream, uint8_t *data, size_t size)
{
    size = MIN(size, (size_t)stream->plain.size);
    memcpy(data, buf_range_slice(stream->plain).data, size);
    consume(&stream->plain, size);
    return (ssize_t)size;
}

/* A failed frame stays in the input, so the next call reports it if this one has data to return. */
static ssize_t layer_receive(struct conn_layer *layer, struct conn *socket, uint8_t *data,
                             size_t size, bool *out_more)
{
    struct stream *stream = CONTAINER_OF(layer, struct stream, layer);
    size_t done = 0;
    *out_more = false;
    ssize_t got = stream->has_input ? 1 : fill(stream, socket, out_more);
    if (got <= 0)
        return got;
    while (done < size && got >= 0) {
        got = stream->plain.buf ? drain(stream, data + done, size - done)
                                : decode(stream, socket, data + done, size - done);
        done += (size_t)MAX(got, (ssize_t)0);
    }
    stream->has_input = got != -EAGAIN;
    *out_more |= stream->has_input;
    if (done == 0 && got == -EBADMSG)
        diag_set(&nats_state_leaf(conn_state(socket))->why, "its compressed data is invalid");
    return done > 0 ? (ssize_t)done : got;
}

static bool layer_has_input(const struct conn_layer *layer)
{
    return CONTAINER_OF(layer, struct stream, layer)->has_input;
}

static void layer_free(struct conn_layer *layer)
{
    struct stream *stream = CONTAINER_OF(layer, struct stream, layer);
    buf_unref(stream->in.buf);
    buf_unref(stream->plain.buf);
    free(stream);
}

bool nats_leaf_s2_start(struct nats_leaf *leaf)
{
    static const struct conn_layer_ops ops = {.receive = layer_receive,
                                              .has_input = layer_has_input,
                                              .head = layer_head,
                                              .pack = layer_pack,
                                              .close_frame = layer_close_frame,
                                              .free = layer_free};
    struct stream *stream = calloc(1, sizeof(*stream));
    if (!stream) {
        nats_conn_cut(&leaf->client.conn, NATS_REASON_OUT_OF_MEMORY);
        return false;
    }
    stream->layer.ops = &ops;
    conn_layer_put(leaf->client.conn.conn, &stream->layer);
    return true;
}
