// Parses any text as the line of a message. The words must lie within the line.
// SPDX-License-Identifier: Apache-2.0
#include "http/console/nats_line.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct console_nats_line line;
    if (!console_nats_line_parse(slice_make(data, size), &line))
        return 0;
    CHECK(line.subject.data > data && line.subject.data + line.subject.size < data + size);
    CHECK(!line.reply.data || line.reply.data + line.reply.size < data + size);
    return 0;
}
