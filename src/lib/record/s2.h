// The S2 stream format, a superset of Snappy's, in which nats-server compresses backups and links.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/codec.h"

#define S2_PIECE 65536 /* maximum uncompressed bytes per written frame */
#define S2_START "\xff\x06\x00\x00sNaPpY"
/* The limits of a frame with data. The second leaves room for incompressible data. */
#define S2_BLOCK_SIZE_MAX ((size_t)4 << 20)
#define S2_FRAME_SIZE_MAX (S2_BLOCK_SIZE_MAX + (S2_BLOCK_SIZE_MAX >> 3))

/* Appends the bytes as frames, after the stream header if is_first. Can fail with ERR_NO_MEMORY. */
enum err s2_write(struct slice in, bool is_first, struct codec_output *out);
/* Appends one frame for at most S2_PIECE bytes. It is compressed if packs is set and that makes it
 * smaller. Can fail with ERR_NO_MEMORY. */
enum err s2_write_frame(struct slice piece, bool packs, struct codec_output *out);

struct s2_frame {
    size_t size;       /* in the stream */
    size_t plain_size; /* of its data; 0 if it has none */
    struct slice block;
    uint32_t checksum;
    bool is_packed;
};

/* Describes the frame at the start of the input. *has_begun is false at the start of a stream, and
 * is set by its header. Returns ERR_CORRUPT, or ERR_AGAIN if the input is shorter than frame->size.
 */
enum err s2_frame_parse(struct slice in, bool *has_begun, struct s2_frame *frame);
/* Writes the plain_size bytes of a frame with data. Returns false if it is corrupt. */
bool s2_frame_unpack(const struct s2_frame *frame, uint8_t *out);

/* An incremental decoder. */
struct s2_decoder {
    struct codec_output rest;
    size_t at; /* read position in `rest` */
    bool has_begun;
};
void s2_init(struct s2_decoder *stream);
void s2_deinit(struct s2_decoder *stream);
enum err s2_add(struct s2_decoder *stream, struct slice in);
/* Appends the contents of the next frame, up to 4 MiB. Returns ERR_AGAIN if more input is needed.
 * After ERR_CORRUPT or ERR_NO_MEMORY the stream is unusable. */
enum err s2_next(struct s2_decoder *stream, struct codec_output *out);
