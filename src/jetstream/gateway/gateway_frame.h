// The formats of the questions and answers between the meta leaders of regions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/distant/shard.h"

/* The values are part of the protocol between regions. */
enum jetstream_gateway_kind {
    JETSTREAM_GATEWAY_ANSWER,
    JETSTREAM_GATEWAY_FAILURE, /* in place of an answer */
    JETSTREAM_GATEWAY_POLL,
    JETSTREAM_GATEWAY_PUSH,
    JETSTREAM_GATEWAY_CLAIM,
};

/* The flags that begin the answer to a poll. */
enum jetstream_gateway_flag {
    JETSTREAM_GATEWAY_HAS_MORE = 1,   /* further shards may differ */
    JETSTREAM_GATEWAY_HAS_CLAIMS = 2, /* streams may be about to be created */
};

struct jetstream_gateway_frame {
    uint8_t kind; /* a later release may add to enum jetstream_gateway_kind */
    uint64_t id;
    struct slice region; /* of the sender; empty until an entry node passes the frame on */
};

void jetstream_gateway_frame_write(const struct jetstream_gateway_frame *frame, struct text *out);
NODISCARD bool jetstream_gateway_frame_read(struct slice envelope,
                                            struct jetstream_gateway_frame *out);
/* Appends a shard to a list. */
void jetstream_gateway_frame_add_shard(unsigned index, struct slice value, struct text *out);
/* Reads a list into an array of null slices. Returns ERR_CORRUPT if it or a shard is malformed, or
 * ERR_NO_MEMORY. */
enum err jetstream_gateway_frame_read_shards(struct slice list,
                                             struct slice out[JETSTREAM_SHARD_COUNT]);
