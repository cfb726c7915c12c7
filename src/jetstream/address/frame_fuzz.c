// Fuzzes envelopes and subjects: an envelope is written back unchanged, and a name is one token.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/address/frame.h"

#include "lib/base/slice_prefix.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t memory[JETSTREAM_FRAME_SIZE_MAX];
    struct jetstream_frame frame;
    if (jetstream_frame_read(slice_make(data, size), &frame))
        CHECK(slice_has_prefix(slice_make(data, size), jetstream_frame_write(&frame, memory)));
    for (enum jetstream_frame_kind kind = JETSTREAM_FRAME_API; kind <= JETSTREAM_FRAME_FLOW;
         kind++) {
        struct slice name = jetstream_frame_names(kind, slice_make(data, size)).stream;
        CHECK(!name.data ||
              (name.data + name.size <= data + size && !memchr(name.data, '.', name.size)));
    }
    return 0;
}
