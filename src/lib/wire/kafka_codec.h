// A generic codec interface for code that handles any Kafka message.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/wire/kafka_names.h"
#include "lib/wire/reader.h"
#include "lib/wire/writer.h"

/* Each message has a constant of this type, such as kafka_produce_request_codec. `void *` points to
 * its struct. */
struct kafka_codec {
    const char *name; /* "kafka_produce_request" */
    int16_t key;      /* API key; -1 if there is none */
    bool is_response;
    int16_t version_min;
    int16_t version_max;
    size_t size;             /* size of the struct */
    void (*init)(void *out); /* the schema's defaults; every other field is zero, null or empty */
    void (*read)(struct wire_reader *r, int16_t version, void *out);
    void (*encode)(const void *in, int16_t version, struct wire_writer *w);
    /* Initializes a response with one element for each topic, partition or name of the request;
     * other fields get their defaults. out_count is the number of innermost elements. Returns false
     * if out of memory. NULL if the schema marks no field with `echo`. */
    bool (*echo)(const void *request, void *response, struct arena *arena, size_t *out_count);
    const struct kafka_names *names; /* fields with account-scoped names, or NULL */
};

/* Decodes a message. Slices in out point into body, and arrays are allocated in the arena. Errors:
 * ERR_UNSUPPORTED (the version), ERR_TRUNCATED, ERR_INVALID, ERR_NO_MEMORY. */
enum err wire_kafka_codec_decode(const struct kafka_codec *codec, struct slice body,
                                 int16_t version, struct arena *arena, void *out);
/* Returns the size of the message on the wire, including the records that the writer leaves out for
 * the sender to insert (struct wire_gap). */
size_t wire_kafka_codec_size(const struct kafka_codec *codec, const void *in, int16_t version);
