// The S2 stream format, a superset of Snappy's, in which nats-server compresses backups.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/codec.h"

#define JETSTREAM_S2_PIECE 65536 /* maximum uncompressed bytes per written frame */

/* Appends the bytes as frames, after the stream header if is_first. Can fail with ERR_NO_MEMORY. */
NODISCARD enum err jetstream_s2_write(struct slice in, bool is_first, struct codec_output *out);

/* An incremental decoder. */
struct jetstream_s2 {
    struct codec_output rest;
    size_t at; /* read position in `rest` */
    bool has_begun;
};
void jetstream_s2_init(struct jetstream_s2 *stream);
void jetstream_s2_deinit(struct jetstream_s2 *stream);
NODISCARD enum err jetstream_s2_add(struct jetstream_s2 *stream, struct slice in);
/* Appends the contents of the next frame, up to 4 MiB. Returns ERR_AGAIN if more input is needed.
 * After ERR_CORRUPT or ERR_NO_MEMORY the stream is unusable. */
NODISCARD enum err jetstream_s2_next(struct jetstream_s2 *stream, struct codec_output *out);
