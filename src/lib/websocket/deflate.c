// permessage-deflate (RFC 7692) without context takeover: each message is compressed separately.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/deflate.h"

#include <stdlib.h>
#include <zlib.h>

#define LEVEL 1
/* Each message clears an 8 KiB hash table; each higher memory level doubles its size. */
#define MEMORY_LEVEL 5
#define TAIL_SIZE    4 /* 00 00 ff ff, which the receiver appends */
/* Enough for incompressible input, following deflateBound(). */
#define OUT_SIZE (WEBSOCKET_DEFLATE_PIECE_MAX + WEBSOCKET_DEFLATE_PIECE_MAX / 7 + 64)

struct websocket_deflate {
    z_stream stream;
    size_t size; /* input bytes of the current message */
    uint8_t out[WIRE_WEBSOCKET_SERVER_HEAD_MAX + OUT_SIZE];
};

struct websocket_deflate *websocket_deflate_new(void)
{
    struct websocket_deflate *compressor = calloc(1, sizeof(*compressor));
    if (compressor && deflateInit2(&compressor->stream, LEVEL, Z_DEFLATED, -MAX_WBITS, MEMORY_LEVEL,
                                   Z_DEFAULT_STRATEGY) != Z_OK) {
        free(compressor);
        return NULL;
    }
    return compressor;
}

void websocket_deflate_free(struct websocket_deflate *compressor)
{
    if (compressor)
        deflateEnd(&compressor->stream);
    free(compressor);
}

void websocket_deflate_add(struct websocket_deflate *compressor, struct slice *bytes)
{
    z_stream *stream = &compressor->stream;
    size_t size = MIN(bytes->size, WEBSOCKET_DEFLATE_PIECE_MAX - compressor->size);
    if (compressor->size == 0) {
        deflateReset(stream);
        stream->next_out = compressor->out + WIRE_WEBSOCKET_SERVER_HEAD_MAX;
        stream->avail_out = OUT_SIZE;
    }
    stream->next_in = (uint8_t *)(uintptr_t)bytes->data;
    stream->avail_in = (unsigned)size;
    *bytes = slice_make(bytes->data + size, bytes->size - size);
    compressor->size += size;
    if (size > 0)
        CHECK(deflate(stream, Z_NO_FLUSH) == Z_OK && stream->avail_in == 0);
}

struct slice websocket_deflate_finish(struct websocket_deflate *compressor)
{
    z_stream *stream = &compressor->stream;
    uint8_t *data = compressor->out + WIRE_WEBSOCKET_SERVER_HEAD_MAX;
    if (compressor->size == 0)
        return SLICE_LITERAL("");
    compressor->size = 0;
    stream->avail_in = 0;
    CHECK(deflate(stream, Z_SYNC_FLUSH) == Z_OK && stream->avail_out > 0);
    struct wire_websocket_head head = {
        .opcode = WIRE_WEBSOCKET_BINARY,
        .is_final = true,
        .is_compressed = true,
        .size = OUT_SIZE - stream->avail_out - TAIL_SIZE,
    };
    uint8_t bytes[WIRE_WEBSOCKET_SERVER_HEAD_MAX];
    size_t size = wire_websocket_head_write(&head, bytes);
    memcpy(data - size, bytes, size);
    return slice_make(data - size, size + head.size);
}
