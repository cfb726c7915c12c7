// The state machine for incoming frames; the output does not depend on how reads are split.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/reader.h"

#include <stdlib.h>
#include <zlib.h>

#include "lib/base/endian.h"
#include "lib/base/text.h"

#define INFLATER_SIZE  ((size_t)48 << 10) /* zlib's memory for a 32 KiB window */
#define INFLATE_STEP   4096u              /* bytes unmasked at a time */
#define STATUS_WRONG   1002
#define STATUS_NO_UTF8 1007

/* The end of a flushed deflate block, which senders omit. */
static const uint8_t message_tail[4] = {0x00, 0x00, 0xff, 0xff};

static enum websocket_event fail(struct websocket_reader *reader, const char *why)
{
    reader->is_over = true;
    reader->status = STATUS_WRONG;
    reader->why = why;
    return WEBSOCKET_INVALID;
}

/* --- compressed messages ---------------------------------------------------------------------- */

static void inflater_free(struct websocket_reader *reader)
{
    if (!reader->inflater)
        return;
    inflateEnd(reader->inflater);
    free(reader->inflater);
    reader->inflater = NULL;
    budget_release(reader->budget, INFLATER_SIZE);
}

static bool inflater_new(struct websocket_reader *reader)
{
    if (!budget_charge(reader->budget, INFLATER_SIZE))
        return false;
    z_stream *stream = calloc(1, sizeof(*stream));
    if (stream && inflateInit2(stream, -MAX_WBITS) == Z_OK) {
        reader->inflater = stream;
        return true;
    }
    free(stream);
    budget_release(reader->budget, INFLATER_SIZE);
    return false;
}

/* Returns false if the input is not valid deflate data. */
static bool inflate_some(struct websocket_reader *reader, struct slice in, uint8_t *out,
                         size_t out_size, struct websocket_taken *taken)
{
    z_stream *stream = reader->inflater;
    stream->next_in = (uint8_t *)(uintptr_t)in.data;
    stream->avail_in = (unsigned)in.size;
    stream->next_out = out;
    stream->avail_out = (unsigned)MIN(out_size, (size_t)INT32_MAX);
    unsigned room = stream->avail_out;
    int result = inflate(stream, Z_SYNC_FLUSH);
    taken->consumed = in.size - stream->avail_in;
    taken->written = room - stream->avail_out;
    reader->has_more = stream->avail_out == 0;
    if (result == Z_STREAM_END) /* a final block; another may follow */
        result = inflateReset(stream);
    return result == Z_OK || result == Z_BUF_ERROR;
}

/* Unmasks and inflates a compressed payload in steps. If the output is full, the inflater consumes
 * only part of a step, and the rest is unmasked again by the next call. */
static bool take_deflated(struct websocket_reader *reader, struct slice in, uint8_t *out,
                          size_t out_size, struct websocket_taken *taken)
{
    uint8_t plain[INFLATE_STEP];
    *taken = (struct websocket_taken){0, 0};
    do {
        struct websocket_taken part;
        size_t size = MIN(in.size - taken->consumed, sizeof(plain));
        wire_websocket_mask(reader->frame.mask, reader->frame_at + taken->consumed,
                            in.data + taken->consumed, plain, size);
        bool is_right = inflate_some(reader, slice_make(plain, size), out + taken->written,
                                     out_size - taken->written, &part);
        taken->consumed += part.consumed;
        taken->written += part.written;
        if (!is_right)
            return false;
        if (part.consumed == 0 && part.written == 0)
            break;
    } while (taken->written < out_size && taken->consumed < in.size);
    return true;
}

/* --- frames ----------------------------------------------------------------------------------- */

static const char *check_head(const struct websocket_reader *reader)
{
    const struct wire_websocket_head *frame = &reader->frame;
    if (frame->has_reserved)
        return "RSV2 and RSV3 must be clear";
    if (frame->is_compressed && !reader->allows_compressed)
        return "compressed frame received without negotiated permessage-deflate";
    if (!frame->is_masked && !reader->is_unmasked)
        return "mask bit missing";
    if (wire_websocket_is_control(frame->opcode)) {
        if (frame->opcode > WIRE_WEBSOCKET_PONG)
            return "unknown opcode";
        if (frame->size > WIRE_WEBSOCKET_CONTROL_MAX)
            return "control frame length bigger than maximum allowed of 125 bytes";
        if (!frame->is_final)
            return "control frame does not have final bit set";
        return frame->is_compressed ? "control frame must not be compressed" : NULL;
    }
    if (frame->opcode > WIRE_WEBSOCKET_BINARY)
        return "unknown opcode";
    if (frame->size >> 63)
        return "invalid 64-bit payload length";
    if (frame->opcode == WIRE_WEBSOCKET_CONTINUATION)
        return !reader->is_in_message || frame->is_compressed ? "invalid continuation frame" : NULL;
    return reader->is_in_message
               ? "new message started before final frame for previous message was received"
               : NULL;
}

/* Parses the next frame header. Returns false if it is incomplete. */
static bool read_head(struct websocket_reader *reader, struct slice in, size_t *out_consumed)
{
    size_t consumed = 0;
    if (reader->head_size == 0 && in.size >= WIRE_WEBSOCKET_HEAD_MAX) {
        *out_consumed = wire_websocket_head_size(in.data);
        wire_websocket_head_read(in.data, &reader->frame);
        return true;
    }
    while (reader->head_size < 2 || reader->head_size < wire_websocket_head_size(reader->head)) {
        if (consumed == in.size) {
            *out_consumed = consumed;
            return false;
        }
        reader->head[reader->head_size++] = in.data[consumed++];
    }
    wire_websocket_head_read(reader->head, &reader->frame);
    reader->head_size = 0;
    *out_consumed = consumed;
    return true;
}

static enum websocket_event begin_frame(struct websocket_reader *reader)
{
    const struct wire_websocket_head *frame = &reader->frame;
    const char *why = check_head(reader);
    if (why)
        return fail(reader, why);
    reader->is_in_frame = true;
    reader->frame_at = 0;
    if (wire_websocket_is_control(frame->opcode))
        return WEBSOCKET_MORE;
    if (frame->opcode != WIRE_WEBSOCKET_CONTINUATION)
        reader->is_deflated = frame->is_compressed;
    reader->is_in_message = true;
    reader->tail_at = 0;
    if (reader->is_deflated && !reader->inflater && !inflater_new(reader))
        return fail(reader, "out of memory");
    return WEBSOCKET_MORE;
}

static enum websocket_event end_control(struct websocket_reader *reader)
{
    size_t size = (size_t)reader->frame.size;
    reader->is_in_frame = false;
    reader->control_size = (uint8_t)size;
    if (reader->frame.opcode == WIRE_WEBSOCKET_PING)
        return WEBSOCKET_PING;
    if (reader->frame.opcode == WIRE_WEBSOCKET_PONG)
        return WEBSOCKET_MORE;
    if (size == 1)
        return fail(reader, "close frame payload cannot be 1 byte");
    reader->status = size > 0 ? be16_get(reader->control) : 0;
    if (size > 0 && !wire_websocket_status_is_valid(reader->status))
        return fail(reader, "invalid close status code");
    if (size > 2 && !text_is_utf8(slice_make(reader->control + 2, size - 2))) {
        (void)fail(reader, "invalid utf8 body in close frame");
        reader->status = STATUS_NO_UTF8;
        return WEBSOCKET_INVALID;
    }
    reader->is_over = true;
    return WEBSOCKET_CLOSED;
}

static enum websocket_event take_control(struct websocket_reader *reader, struct slice in,
                                         struct websocket_taken *taken)
{
    size_t size = MIN(in.size, (size_t)(reader->frame.size - reader->frame_at));
    wire_websocket_mask(reader->frame.mask, reader->frame_at, in.data,
                        reader->control + reader->frame_at, size);
    reader->frame_at += size;
    taken->consumed = size;
    return reader->frame_at == reader->frame.size ? end_control(reader) : WEBSOCKET_MORE;
}

/* Ends a compressed message: feeds the omitted tail and drains the inflater. */
static bool end_deflated(struct websocket_reader *reader, uint8_t *out, size_t out_size,
                         size_t *written)
{
    while (reader->tail_at < sizeof(message_tail) || reader->has_more) {
        struct websocket_taken part;
        if (*written == out_size)
            return true;
        struct slice tail =
            slice_make(message_tail + reader->tail_at, sizeof(message_tail) - reader->tail_at);
        bool is_right = inflate_some(reader, tail, out + *written, out_size - *written, &part);
        reader->tail_at += (uint8_t)part.consumed;
        *written += part.written;
        if (!is_right)
            return false;
    }
    inflater_free(reader);
    return true;
}

static enum websocket_event take_payload(struct websocket_reader *reader, struct slice in,
                                         uint8_t *out, size_t out_size,
                                         struct websocket_taken *taken)
{
    const struct wire_websocket_head *frame = &reader->frame;
    in.size = (size_t)MIN(in.size, frame->size - reader->frame_at);
    *taken = (struct websocket_taken){0, 0};
    if (wire_websocket_is_control(frame->opcode))
        return take_control(reader, in, taken);
    if (!reader->is_deflated) {
        taken->consumed = taken->written = MIN(in.size, out_size);
        wire_websocket_mask(frame->mask, reader->frame_at, in.data, out, taken->consumed);
    } else if (!take_deflated(reader, in, out, out_size, taken)) {
        return fail(reader, "invalid compressed data");
    }
    reader->frame_at += taken->consumed;
    if (reader->frame_at < frame->size)
        return WEBSOCKET_MORE;
    if (reader->is_deflated && frame->is_final &&
        !end_deflated(reader, out, out_size, &taken->written))
        return fail(reader, "invalid compressed data");
    if (reader->is_deflated && (reader->has_more || (frame->is_final && reader->inflater)))
        return WEBSOCKET_MORE;
    reader->is_in_frame = false;
    reader->is_in_message = !frame->is_final;
    return WEBSOCKET_MORE;
}

bool websocket_reader_has_output(const struct websocket_reader *reader)
{
    return !reader->is_over && reader->is_in_frame && reader->is_deflated &&
           !wire_websocket_is_control(reader->frame.opcode) &&
           (reader->has_more || reader->frame_at == reader->frame.size);
}

enum websocket_event websocket_reader_take(struct websocket_reader *reader, struct slice in,
                                           uint8_t *out, size_t out_size,
                                           struct websocket_taken *taken)
{
    enum websocket_event event = WEBSOCKET_MORE;
    *taken = (struct websocket_taken){0, 0};
    while (event == WEBSOCKET_MORE && !reader->is_over) {
        struct slice rest = slice_make(in.data + taken->consumed, in.size - taken->consumed);
        struct websocket_taken part = {0, 0};
        if (reader->is_in_frame) {
            event =
                take_payload(reader, rest, out + taken->written, out_size - taken->written, &part);
            taken->consumed += part.consumed;
            taken->written += part.written;
            if (event == WEBSOCKET_MORE && reader->is_in_frame)
                return part.consumed < rest.size || websocket_reader_has_output(reader)
                           ? WEBSOCKET_FULL
                           : WEBSOCKET_MORE;
            continue;
        }
        if (rest.size == 0)
            return WEBSOCKET_MORE;
        bool is_whole = read_head(reader, rest, &part.consumed);
        taken->consumed += part.consumed;
        if (!is_whole)
            return WEBSOCKET_MORE;
        event = begin_frame(reader);
    }
    if (reader->is_over)
        taken->consumed = in.size;
    return event;
}

void websocket_reader_deinit(struct websocket_reader *reader)
{
    inflater_free(reader);
}
