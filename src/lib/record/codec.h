// The compression codecs of record batches: gzip, snappy (raw and xerial framing), lz4 frame, zstd.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <limits.h>

#include "lib/record/batch.h"

/* The codec's default level. Gzip and lz4 also accept -1 for it; for zstd -1 is a real level. */
#define CODEC_LEVEL_DEFAULT  INT_MIN
#define CODEC_GZIP_LEVEL_MIN 1
#define CODEC_GZIP_LEVEL_MAX 9
#define CODEC_LZ4_LEVEL_MIN  1
#define CODEC_LZ4_LEVEL_MAX  17
#define CODEC_ZSTD_LEVEL_MIN (-131072)
#define CODEC_ZSTD_LEVEL_MAX 22

/* Output of a decompressor or builder. Grows as needed, up to size_max. The caller frees it with
 * codec_output_deinit, or frees data. */
struct codec_output {
    uint8_t *data;
    size_t size;
    size_t capacity;
    size_t size_max;
};

void codec_output_init(struct codec_output *output, size_t size_max);
void codec_output_deinit(struct codec_output *output);
/* Ensures capacity for size more bytes, even beyond size_max. ERR_NO_MEMORY. */
enum err codec_output_reserve(struct codec_output *output, size_t size);
/* Appends a copy. ERR_TOO_LARGE: size_max would be exceeded; ERR_NO_MEMORY; unchanged after an
 * error. */
enum err codec_output_add(struct codec_output *output, struct slice bytes);

/* Appends. A decompression bomb stops at size_max with ERR_TOO_LARGE; memory stays within size_max
 * plus one block (at most 4 MiB, lz4). ERR_CORRUPT also for trailing bytes after the last frame or
 * member, and for input without any. ERR_UNSUPPORTED: unknown codec. ERR_NO_MEMORY. After an error
 * out->size is unchanged. */
enum err codec_decompress(enum batch_codec codec, struct slice in, struct codec_output *out);
/* Whether bytes begin like the codec's output; a cheap hint, not a proof. */
bool codec_begins(enum batch_codec codec, struct slice bytes);
/* Appends. ERR_INVALID: level outside the codec's range (see codec_level_check). ERR_TOO_LARGE,
 * ERR_UNSUPPORTED, ERR_NO_MEMORY. After an error out->size is unchanged. */
enum err codec_compress(enum batch_codec codec, int level, struct slice in,
                        struct codec_output *out);
/* ERR_INVALID: the codec lacks this level; none and snappy accept any. */
enum err codec_level_check(enum batch_codec codec, int level);
/* The uncompressed records of a whole batch: in scratch (whose content is replaced) if compressed,
 * else pointing into the batch. ERR_TRUNCATED: incomplete batch; also the errors of
 * batch_header_read and codec_decompress. Does not check the CRC. */
enum err codec_batch_records(struct slice batch, struct codec_output *scratch,
                             struct slice *out_records);
