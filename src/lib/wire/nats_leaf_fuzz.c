// Fuzz target of the leaf node protocol: a frame needs all its bytes, and names no account.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/nats_route.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A word is written into the lines of clients and of other servers as it is. */
static void check_word(struct slice word, struct slice frame)
{
    if (!word.data)
        return;
    CHECK(word.size > 0 && word.data > frame.data);
    CHECK(word.data + word.size < frame.data + frame.size);
    for (const char *at = " \t\r\n"; *at; at++)
        CHECK(!memchr(word.data, *at, word.size));
}

static void check_frame(const struct wire_nats_route_frame *frame, struct slice bytes)
{
    struct slice groups = frame->groups, name;
    CHECK(frame->subject.data && !frame->account.data);
    check_word(frame->subject, bytes);
    while (wire_nats_route_next_word(&groups, &name))
        check_word(name, bytes);
    if (frame->op == WIRE_NATS_ROUTE_INTEREST) {
        CHECK(frame->groups.data || frame->weight <= 1);
        return;
    }
    check_word(frame->reply, bytes);
    CHECK(!frame->leaf.data && frame->header_size <= frame->payload.size);
    CHECK(frame->payload.data + frame->payload.size + 2 == bytes.data + bytes.size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct wire_nats_route_limits limits = {
        .line_size_max = 256, .body_size_max = 4096, .is_leaf = true};
    struct slice rest = slice_make(data, size);
    struct wire_nats_route_frame frame, cut;
    while (wire_nats_route_next(rest, &limits, &frame) == WIRE_NATS_COMPLETE) {
        CHECK(frame.consumed > 0 && frame.consumed <= rest.size);
        CHECK(frame.op != WIRE_NATS_ROUTE_EXTENDED);
        CHECK(wire_nats_route_next(slice_make(rest.data, frame.consumed - 1), &limits, &cut) ==
              WIRE_NATS_INCOMPLETE);
        if (frame.op >= WIRE_NATS_ROUTE_INTEREST)
            check_frame(&frame, slice_make(rest.data, frame.consumed));
        rest = slice_make(rest.data + frame.consumed, rest.size - frame.consumed);
    }
    return 0;
}
