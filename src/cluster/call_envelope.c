// Encodes a request and a principal for an Envelope, and decodes the response inside one.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/call_envelope.h"

#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_error.h"
#include "lib/wire/kafka_request_header.h"
#include "lib/wire/kafka_response_header.h"

struct slice cluster_call_write(const struct kafka_codec *codec, const void *message,
                                int16_t version, struct slice client_id, struct arena *arena)
{
    struct kafka_request_header header = {
        .request_api_key = codec->key,
        .request_api_version = version,
        .client_id = client_id,
    };
    struct wire_writer w;
    wire_writer_init_growing(&w);
    kafka_request_header_encode(
        &header, kafka_api_request_header_version(kafka_api_find(codec->key), version), &w);
    codec->encode(message, version, &w);
    struct slice bytes = SLICE_NULL;
    if (w.error == ERR_OK)
        bytes = arena_copy(arena, wire_writer_output(&w));
    wire_writer_deinit(&w);
    return bytes;
}

/* The format that Kafka's DefaultKafkaPrincipalBuilder reads: a version, then the principal. */
static bool principal_write(const struct cluster_requester *requester, struct arena *arena,
                            struct slice *out)
{
    struct wire_writer w;
    size_t size = requester->user.size + 32;
    uint8_t *bytes = arena_alloc(arena, size);
    if (!bytes)
        return false;
    wire_writer_init_fixed(&w, bytes, size);
    wire_writer_int16(&w, 0);
    w.flexible = true;
    wire_writer_string(&w, SLICE_LITERAL("User"));
    wire_writer_string(&w, requester->user);
    wire_writer_bool(&w, requester->has_token);
    wire_writer_tag_count(&w, 0);
    *out = wire_writer_output(&w);
    return w.error == ERR_OK;
}

struct kafka_envelope_request *cluster_call_wrap(const struct cluster_requester *requester,
                                                 struct slice request, struct arena *arena)
{
    struct kafka_envelope_request *envelope = arena_alloc(arena, sizeof(*envelope));
    struct slice address = arena_copy(arena, requester->address);
    if (!envelope || (requester->address.data && !address.data))
        return NULL;
    kafka_envelope_request_init(envelope);
    envelope->request_data = request;
    envelope->client_host_address = address;
    return principal_write(requester, arena, &envelope->request_principal) ? envelope : NULL;
}

void *cluster_call_unwrap(const struct kafka_envelope_response *envelope,
                          const struct kafka_codec *codec, int16_t version, struct arena *arena)
{
    struct kafka_response_header header;
    struct wire_reader r;
    void *response = arena_alloc(arena, codec->size);
    if (!response || envelope->error_code != KAFKA_NONE)
        return NULL;
    wire_reader_init(&r, envelope->response_data, arena);
    kafka_response_header_read(
        &r, kafka_api_response_header_version(kafka_api_find(codec->key), version), &header);
    codec->read(&r, version, response);
    return r.error == ERR_OK ? response : NULL;
}
