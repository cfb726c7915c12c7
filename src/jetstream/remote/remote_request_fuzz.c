// Fuzzes the parsers of what an origin sends: responses, and the subjects of its deliveries.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/remote/remote_request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memmem(data, size, "\r\n\r\n", 4) : NULL;
    struct slice header = slice_make(data, end ? (size_t)(end - data) + 4 : 0);
    struct slice body = slice_make(data + header.size, size - header.size);
    struct jetstream_remote_response response;
    struct jetstream_remote_delivery delivery;
    struct arena arena;
    arena_init(&arena, 0);
    if (jetstream_remote_request_read_response(header, body, &arena, &response) &&
        response.error_number == 0) {
        CHECK(response.consumer.size > 0 && response.first_seq <= INT64_MAX);
        for (size_t i = 0; i < sizeof(response.identity); i++)
            CHECK(response.identity[i] > ' ');
    }
    arena_deinit(&arena);
    bool is_delivery = jetstream_remote_request_read_delivery(body, &delivery);
    CHECK(!is_delivery || (delivery.stream_seq > 0 && delivery.time_ms >= 0));
    bool is_flow = jetstream_remote_request_is_flow(body, SLICE_LITERAL("S"), SLICE_LITERAL("C"));
    CHECK(!is_flow || !is_delivery);
    return 0;
}
