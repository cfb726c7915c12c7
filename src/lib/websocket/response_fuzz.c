// Fuzzes the response to an upgrade request: only a complete head with status 101 is accepted.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/response.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct websocket_offer offer = {.is_unmasked = size & 1};
    struct websocket_response response;
    memcpy(offer.key, "the sample nonce", sizeof(offer.key));
    if (!websocket_response_read(slice_make(data, size), &offer, &response))
        return 0;
    CHECK(response.consumed <= size && (offer.is_unmasked || !response.is_unmasked));
    if (response.why)
        return 0;
    CHECK(response.status == 101 && memmem(data, size, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=", 28));
    CHECK(!websocket_response_read(slice_make(data, response.consumed - 1), &offer, &response));
    return 0;
}
