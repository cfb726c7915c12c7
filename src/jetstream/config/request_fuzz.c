// Fuzzes request bodies: the first byte selects the request, the rest is its body.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* An error must have a description that can be sent in a response. */
static void check_error(bool is_good, const struct jetstream_api_error *api_error)
{
    struct text text;
    if (is_good)
        return;
    text_init(&text);
    jetstream_api_error_write(JSON_WRITER(&text, JSON_GO), NULL, api_error);
    CHECK(api_error->error != JETSTREAM_ERROR_NONE && text_is_utf8(text_slice(&text)));
    text_deinit(&text);
}

static void read_messages(uint8_t kind, struct slice body, struct arena *arena)
{
    struct jetstream_api_error api_error = {0};
    struct jetstream_request_get get;
    struct jetstream_request_purge purge;
    struct slice subject = kind == '1' ? SLICE_LITERAL("a.b") : SLICE_NULL;
    uint64_t seq;
    switch (kind) {
    case '0':
    case '1':
        if (jetstream_request_direct_get(body, subject, arena, &get))
            return;
        CHECK(get.seq > 0 || get.last_by_subject.data || get.next_by_subject.data ||
              get.has_start_time || get.multi_last_count > 0);
        return;
    case '2':
        check_error(jetstream_request_get(body, arena, &get, &api_error), &api_error);
        return;
    case '3':
        check_error(jetstream_request_purge(body, arena, &purge, &api_error), &api_error);
        return;
    default:
        check_error(jetstream_request_delete(body, arena, &seq, &api_error), &api_error);
    }
}

static void read_consumers(uint8_t kind, struct slice body, struct arena *arena)
{
    struct jetstream_api_error api_error = {0};
    struct jetstream_request_pull pull;
    struct slice rest;
    int64_t time_ns;
    struct diag diag;
    switch (kind) {
    case '5':
        check_error(jetstream_request_pause(body, arena, &time_ns, &api_error), &api_error);
        return;
    case '6':
        check_error(jetstream_request_unpin(body, arena, &rest, &api_error), &api_error);
        return;
    case '7':
        if (!jetstream_request_pull(body, arena, &pull, &diag))
            CHECK(diag.text[0] && !strpbrk(diag.text, "\r\n")); /* it is sent in a header */
        return;
    default:
        if (jetstream_request_ack(body, &rest) == JETSTREAM_REQUEST_NAK)
            (void)!jetstream_request_nak_delay(rest, &time_ns);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct jetstream_api_error api_error = {0};
    struct jetstream_request_page page;
    struct jetstream_request_info info;
    struct jetstream_request_step_down step_down;
    struct slice peer;
    struct arena arena;
    if (size == 0)
        return 0;
    struct slice body = slice_make(data + 1, size - 1);
    arena_init(&arena, 0);
    if (data[0] == 's')
        check_error(jetstream_request_streams(body, &arena, &page, &api_error), &api_error);
    else if (data[0] == 'i')
        check_error(jetstream_request_info(body, &arena, &info, &api_error), &api_error);
    else if (data[0] == 'l')
        check_error(jetstream_request_step_down(body, &arena, &step_down, &api_error), &api_error);
    else if (data[0] == 'p')
        check_error(jetstream_request_peer(body, &arena, size % 2, &peer, &api_error), &api_error);
    else if (data[0] < '5')
        read_messages(data[0], body, &arena);
    else
        read_consumers(data[0], body, &arena);
    CHECK(arena.size_total <= 65536 + size * 64);
    arena_deinit(&arena);
    return 0;
}
