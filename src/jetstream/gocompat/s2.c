// Reads and writes S2 streams.
// SPDX-License-Identifier: Apache-2.0
//
// A stream is a series of frames: a type byte, a three-byte payload size, and the payload. A data
// frame starts with a checksum. S2 extends Snappy's block format: a copy with offset 0 repeats the
// previous offset and may be long, and a block may hold up to 4 MiB.
#include "jetstream/gocompat/s2.h"

#include <snappy-c.h>
#include <string.h>

#include "lib/base/crc32c.h"
#include "lib/base/endian.h"
#include "lib/base/varint.h"

#define FRAME_HEAD     4
#define BLOCK_SIZE_MAX ((uint64_t)4 << 20)
#define PACKED_MAX     (BLOCK_SIZE_MAX + (BLOCK_SIZE_MAX >> 3)) /* for incompressible data */

enum frame {
    FRAME_PACKED = 0x00,
    FRAME_PLAIN = 0x01,
    FRAME_SKIPPED = 0x80, /* and above */
    FRAME_START = 0xff,
};

static uint32_t masked(uint32_t crc)
{
    return ((crc >> 15) | (crc << 17)) + 0xa282ead8;
}

/* Reserves output space. Returns NULL if out of memory. */
static uint8_t *room(struct codec_output *out, size_t size)
{
    return codec_output_reserve(out, size) == ERR_OK ? out->data + out->size : NULL;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void put_head(uint8_t *at, enum frame kind, size_t size)
{
    at[0] = (uint8_t)kind;
    at[1] = (uint8_t)size;
    at[2] = (uint8_t)(size >> 8);
    at[3] = (uint8_t)(size >> 16);
}

enum err jetstream_s2_write(struct slice in, bool is_first, struct codec_output *out)
{
    if (is_first && codec_output_add(out, SLICE_LITERAL("\xff\x06\x00\x00sNaPpY")) != ERR_OK)
        return ERR_NO_MEMORY;
    while (in.size > 0) {
        struct slice piece = slice_make(in.data, MIN(in.size, (size_t)JETSTREAM_S2_PIECE));
        size_t size = snappy_max_compressed_length(piece.size);
        uint8_t *at = room(out, FRAME_HEAD + 4 + size);
        if (!at)
            return ERR_NO_MEMORY;
        bool is_smaller = snappy_compress((const char *)piece.data, piece.size,
                                          (char *)at + FRAME_HEAD + 4, &size) == SNAPPY_OK &&
                          size < piece.size;
        if (!is_smaller) {
            size = piece.size;
            memcpy(at + FRAME_HEAD + 4, piece.data, size);
        }
        put_head(at, is_smaller ? FRAME_PACKED : FRAME_PLAIN, size + 4);
        le32_put(at + FRAME_HEAD, masked(crc32c(0, piece.data, piece.size)));
        out->size += FRAME_HEAD + 4 + size;
        in = slice_make(in.data + piece.size, in.size - piece.size);
    }
    return ERR_OK;
}

/* --- reading ---------------------------------------------------------------------------------- */

/* Reads a little-endian number of 1 to 4 bytes. Returns false if the input is too short. */
static bool take(struct slice *in, size_t size, uint32_t *out)
{
    if (in->size < size)
        return false;
    *out = 0;
    for (size_t i = 0; i < size; i++)
        *out |= (uint32_t)in->data[i] << (8 * i);
    *in = slice_make(in->data + size, in->size - size);
    return true;
}

struct copy {
    uint32_t offset; /* kept between copies, for repeats */
    size_t size;
};

/* Reads a repeat (a copy with offset 0), whose size may follow in up to three bytes. */
static bool read_repeat(struct slice *in, uint32_t code, struct copy *copy)
{
    static const size_t more[] = {4, 1 << 8, 1 << 16};
    uint32_t size = 0;
    if (code < 5) {
        copy->size = code + 4;
        return true;
    }
    if (!take(in, code - 4, &size))
        return false;
    copy->size = size + more[code - 5] + 4;
    return true;
}

static bool read_copy(struct slice *in, uint8_t tag, struct copy *copy)
{
    uint32_t low = 0;
    if ((tag & 3) != 1) {
        copy->size = (tag >> 2) + 1;
        return take(in, (tag & 3) == 2 ? 2 : 4, &copy->offset);
    }
    if (!take(in, 1, &low))
        return false;
    uint32_t offset = (uint32_t)(tag & 0xe0) << 3 | low;
    if (offset == 0)
        return read_repeat(in, tag >> 2 & 7, copy);
    copy->offset = offset;
    copy->size = (tag >> 2 & 7) + 4;
    return true;
}

static bool read_literal(struct slice *in, uint8_t tag, size_t *out)
{
    uint32_t size = tag >> 2;
    if (size >= 60 && !take(in, size - 59, &size))
        return false;
    *out = (size_t)size + 1;
    return *out <= in->size;
}

/* Decompresses a block that must yield exactly `size` bytes. */
static bool unpack(struct slice in, uint8_t *out, size_t size)
{
    struct copy copy = {.offset = 1};
    size_t at = 0;
    while (in.size > 0) {
        uint8_t tag = in.data[0];
        in = slice_make(in.data + 1, in.size - 1);
        if ((tag & 3) == 0) {
            size_t literal = 0;
            if (!read_literal(&in, tag, &literal) || literal > size - at)
                return false;
            memcpy(out + at, in.data, literal);
            in = slice_make(in.data + literal, in.size - literal);
            at += literal;
            continue;
        }
        if (!read_copy(&in, tag, &copy) || copy.offset == 0 || copy.offset > at ||
            copy.size > size - at)
            return false;
        for (size_t i = 0; i < copy.size; i++) /* source and target may overlap */
            out[at + i] = out[at + i - copy.offset];
        at += copy.size;
    }
    return at == size;
}

static enum err read_data(struct slice in, bool is_packed, struct codec_output *out)
{
    uint64_t size = in.size - 4;
    if (in.size < 4)
        return ERR_CORRUPT;
    uint32_t crc = le32_get(in.data);
    in = slice_make(in.data + 4, in.size - 4);
    size_t head = is_packed ? varint_u64_get(in.data, in.size, &size) : 0;
    if ((is_packed && head == 0) || size > BLOCK_SIZE_MAX)
        return ERR_CORRUPT;
    in = slice_make(in.data + head, in.size - head);
    uint8_t *at = room(out, MAX(size, 1));
    if (!at)
        return ERR_NO_MEMORY;
    if (!is_packed)
        memcpy(at, in.data, size);
    else if (!unpack(in, at, size))
        return ERR_CORRUPT;
    if (masked(crc32c(0, at, size)) != crc)
        return ERR_CORRUPT;
    out->size += size;
    return ERR_OK;
}

static enum err read_frame(struct jetstream_s2 *stream, uint8_t kind, struct slice in,
                           struct codec_output *out)
{
    if (kind == FRAME_START) {
        stream->has_begun = true;
        return slice_equal_text(in, "S2sTwO") || slice_equal_text(in, "sNaPpY") ? ERR_OK
                                                                                : ERR_CORRUPT;
    }
    if (!stream->has_begun)
        return ERR_CORRUPT;
    if (kind == FRAME_PACKED || kind == FRAME_PLAIN)
        return read_data(in, kind == FRAME_PACKED, out);
    return kind >= FRAME_SKIPPED ? ERR_OK : ERR_CORRUPT;
}

enum err jetstream_s2_add(struct jetstream_s2 *stream, struct slice in)
{
    struct codec_output *rest = &stream->rest;
    if (stream->at > 0)
        memmove(rest->data, rest->data + stream->at, rest->size - stream->at);
    rest->size -= stream->at;
    stream->at = 0;
    return codec_output_add(rest, in);
}

enum err jetstream_s2_next(struct jetstream_s2 *stream, struct codec_output *out)
{
    size_t left = stream->rest.size - stream->at;
    if (left < FRAME_HEAD)
        return ERR_AGAIN;
    const uint8_t *head = stream->rest.data + stream->at;
    size_t size = head[1] | (size_t)head[2] << 8 | (size_t)head[3] << 16;
    if (size > PACKED_MAX && head[0] < FRAME_SKIPPED)
        return ERR_CORRUPT;
    if (left - FRAME_HEAD < size)
        return ERR_AGAIN;
    stream->at += FRAME_HEAD + size;
    return read_frame(stream, head[0], slice_make(head + FRAME_HEAD, size), out);
}

void jetstream_s2_init(struct jetstream_s2 *stream)
{
    *stream = (struct jetstream_s2){.has_begun = false};
    codec_output_init(&stream->rest, SIZE_MAX / 2);
}

void jetstream_s2_deinit(struct jetstream_s2 *stream)
{
    codec_output_deinit(&stream->rest);
}
