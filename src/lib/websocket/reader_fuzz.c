// Fuzzes frames: the output must not depend on how the input is split or on the buffer size.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/websocket/reader.h"

#define OUT_MAX (1u << 17)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The transcript of everything that a client's bytes produce. */
struct story {
    uint8_t *out;
    size_t size;
    unsigned pings;
    unsigned ends;
    const char *why;
};

static void read_all(struct slice in, uint8_t flags, size_t piece, size_t room, struct story *story)
{
    struct budget budget;
    budget_init(&budget, 1 << 20);
    struct websocket_reader reader = {
        .budget = &budget, .allows_compressed = flags & 1, .is_unmasked = flags & 2};
    size_t at = 0;
    size_t end = MIN(piece, in.size);
    while (story->size < OUT_MAX) {
        struct websocket_taken taken;
        size_t out_size = MIN(room, OUT_MAX - story->size);
        enum websocket_event event =
            websocket_reader_take(&reader, slice_make(in.data + at, end - at),
                                  story->out + story->size, out_size, &taken);
        CHECK(taken.consumed <= end - at && taken.written <= out_size);
        at += taken.consumed;
        story->size += taken.written;
        story->pings += event == WEBSOCKET_PING;
        story->ends += event == WEBSOCKET_CLOSED || event == WEBSOCKET_INVALID;
        if (event == WEBSOCKET_FULL)
            CHECK(taken.consumed + taken.written > 0);
        if (event == WEBSOCKET_MORE && at == end) {
            if (end == in.size)
                break;
            end += MIN(piece, in.size - end);
        }
    }
    story->why = reader.why;
    websocket_reader_deinit(&reader);
    CHECK(budget_used(&budget) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 3)
        return 0;
    struct slice in = slice_make(data + 3, size - 3);
    struct story whole = {.out = malloc(OUT_MAX)};
    struct story parts = {.out = malloc(OUT_MAX)};
    CHECK(whole.out && parts.out);
    read_all(in, data[0], SIZE_MAX, OUT_MAX, &whole);
    read_all(in, data[0], 1u + data[1], 1u + data[2], &parts);
    if (whole.size < OUT_MAX) {
        CHECK(parts.size == whole.size && memcmp(parts.out, whole.out, whole.size) == 0);
        CHECK(parts.pings == whole.pings && parts.ends == whole.ends && parts.why == whole.why);
    }
    free(whole.out);
    free(parts.out);
    return 0;
}
