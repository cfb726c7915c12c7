// Parses chunked request bodies with the HTTP response parser, since the framing is the same.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/chunks.h"

enum err admin_chunks_scan(struct admin_chunks *chunks, struct slice input, size_t body_size_max)
{
    struct slice rest = slice_make(input.data + chunks->scanned, input.size - chunks->scanned);
    struct slice part;
    enum http_response_next next;
    if (chunks->scanned == 0)
        chunks->parser.stage = HTTP_RESPONSE_CHUNK_LINE;
    while ((next = http_response_next(&chunks->parser, &rest, &part)) == HTTP_RESPONSE_BODY)
        chunks->body_size += part.size;
    chunks->scanned = input.size - rest.size;
    if (next == HTTP_RESPONSE_INVALID)
        return ERR_INVALID;
    if (chunks->body_size + chunks->parser.left > body_size_max ||
        chunks->scanned - chunks->body_size > body_size_max + HTTP_RESPONSE_HEAD_SIZE_MAX)
        return ERR_TOO_LARGE;
    return next == HTTP_RESPONSE_ENDS ? ERR_OK : ERR_AGAIN;
}

struct slice admin_chunks_take(struct admin_chunks *chunks, struct slice input, uint8_t *memory)
{
    struct http_response parser = {.stage = HTTP_RESPONSE_CHUNK_LINE};
    struct slice part;
    size_t size = 0;
    input.size = chunks->scanned;
    while (http_response_next(&parser, &input, &part) == HTTP_RESPONSE_BODY) {
        CHECK(part.size <= chunks->body_size - size);
        memcpy(memory + size, part.data, part.size);
        size += part.size;
    }
    *chunks = (struct admin_chunks){0};
    return slice_make(memory, size);
}
