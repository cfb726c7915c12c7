// Fuzzes questions and their answers: an envelope must be written back unchanged.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/node/ask_frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_make(data, size), rest = input;
    uint8_t memory[JETSTREAM_ASK_FRAME_SIZE_MAX];
    struct jetstream_ask_frame frame;
    struct jetstream_answer answer;
    if (jetstream_ask_frame_read(input, &frame))
        CHECK(slice_equal(jetstream_ask_frame_write(&frame, memory), input));
    while (jetstream_ask_frame_next_answer(&rest, &answer))
        CHECK(answer.text.data + answer.text.size == rest.data && rest.size < size);
    return 0;
}
