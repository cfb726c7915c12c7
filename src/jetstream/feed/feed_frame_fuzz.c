// Fuzzes the readers of polls and answers, and checks that the writers restore the size.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/feed/feed_frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_make(data, size);
    struct jetstream_feed_poll poll;
    struct jetstream_source_start start;
    struct jetstream_read_result message;
    struct text out = {0};
    uint64_t number;
    if (jetstream_feed_frame_read_poll(rest, &poll)) {
        jetstream_feed_frame_write_poll(&poll, &out);
        CHECK(out.size <= size);
        text_clear(&out);
    }
    if (jetstream_feed_frame_read_head(&rest, &start, &number)) {
        jetstream_feed_frame_write_head(&start, number, &out);
        while (jetstream_feed_frame_read_message(&rest, &number, &message)) {
            jetstream_feed_frame_write_message(number, &message, &out);
            CHECK(out.size + rest.size == size);
        }
    }
    text_deinit(&out);
    return 0;
}
