// Fuzzes the head parser: the lines must cover the head exactly, and a lower limit must reject it.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/head.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http_head head, again;
    struct http_head_field field;
    struct http_head_framing framing = {0};
    enum err err = ERR_OK;
    if (http_head_parse(slice_make(data, size), size, &head))
        return 0;
    CHECK(http_head_parse(slice_make(data, size), head.size - 1, &again) == ERR_TOO_LARGE);
    size_t spaces = (head.parts[1].data ? 1U : 0U) + (head.parts[2].data ? 1U : 0U);
    CHECK(head.parts[0].size + head.parts[1].size + head.parts[2].size + spaces == head.line.size);
    size_t covered = head.line.size + 2;
    while (http_head_next_field(&head.fields, &field)) {
        CHECK(field.line.data == data + covered);
        CHECK(field.name.size + field.value.size < field.line.size);
        covered += field.line.size + 2;
        if (!err)
            err = http_head_add_framing(&framing, &field);
    }
    CHECK(head.fields.size == 0 && covered + 2 == head.size);
    return 0;
}
