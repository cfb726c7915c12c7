// The frame of a Kafka request: its API, its version and the start of its body.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_request_header.h"

struct wire_kafka_frame {
    const struct kafka_api *api; /* NULL: no codec for this key */
    struct kafka_request_header header;
    struct slice body;
};

/* Reads the header of a request without its 4-byte length. Does not check the version: header and
 * body are also found for versions above the supported ones. For a key without an API the header
 * ends with the correlation id and the body is null. ERR_TRUNCATED, ERR_INVALID. */
enum err wire_kafka_frame_parse(struct slice frame, struct wire_kafka_frame *out);
/* Whether requests of this version are decoded and answered. */
bool wire_kafka_frame_is_supported(const struct wire_kafka_frame *frame);

/* Bytes of a response before its body: the 4-byte length and the header. */
size_t wire_kafka_frame_response_start_size(const struct kafka_api *api, int16_t version);
/* Writes these bytes, for a body of body_size bytes (wire_kafka_codec_size), including gaps. Sets
 * ERR_TOO_LARGE in the writer if the length exceeds 31 bits. */
void wire_kafka_frame_response_start(struct wire_writer *w, const struct wire_kafka_frame *request,
                                     int16_t version, size_t body_size);
