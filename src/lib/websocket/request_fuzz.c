// Fuzzes the upgrade request: any input is validated and gets a complete response.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct http_url origin = {
        .is_secure = true, .port = 443, .host = {(const uint8_t *)"a.example", 9}};
    struct websocket_rules rules = {
        .same_origin = size & 1,
        .compresses = true,
        .origins = &origin,
        .origin_count = size & 2 ? 1 : 0,
        .cookies = {SLICE_LITERAL("jwt"), SLICE_LITERAL("user"), SLICE_NULL, SLICE_LITERAL("t")},
    };
    struct websocket_request request;
    struct text answer;
    struct slice input = slice_make(data, size);
    if (!websocket_request_read(input, &rules, &request))
        return 0;
    CHECK(request.consumed <= size && (request.status == 101) == !request.why);
    for (size_t i = 0; i < WEBSOCKET_COOKIE_COUNT; i++) {
        struct slice cookie = request.cookies[i];
        CHECK(!cookie.data || (cookie.data >= data && cookie.data + cookie.size <= data + size));
    }
    text_init(&answer);
    websocket_request_respond(&request, &rules, &answer);
    CHECK(!answer.failed && memmem(answer.data, answer.size, "\r\n\r\n", 4));
    text_deinit(&answer);
    return 0;
}
