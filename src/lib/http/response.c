// Parses responses strictly and rejects anything that two parsers could interpret differently.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/response.h"

#include "lib/base/hex.h"
#include "lib/base/text.h"

#define LINE_END "\r\n"

static enum http_response_next refuse(struct http_response *response, const char *why)
{
    response->why = why;
    return HTTP_RESPONSE_INVALID;
}

static void take(struct slice *input, size_t size)
{
    if (size > 0)
        *input = slice_make(input->data + size, input->size - size);
}

/* Control characters are rejected because another parser could treat a bare CR or LF as the end of
 * the line. */
static bool has_controls(struct slice line)
{
    for (size_t i = 0; i < line.size; i++)
        if (line.data[i] < ' ' && line.data[i] != '\t')
            return true;
    return false;
}

/* --- the header ------------------------------------------------------------------------------- */

/* "HTTP/1.1 200 OK" */
static bool read_status(const struct slice parts[3], unsigned *out)
{
    uint64_t status;
    if ((!slice_equal_text(parts[0], "HTTP/1.1") && !slice_equal_text(parts[0], "HTTP/1.0")) ||
        parts[1].size != 3 || !text_parse_u64(parts[1], &status) || status < 100)
        return false;
    *out = (unsigned)status;
    return true;
}

/* Checks one header field. Returns NULL or an error message. */
static const char *read_field(struct http_response *response, const struct http_head_field *field,
                              struct http_head_framing *framing)
{
    struct slice name = field->name;
    if (name.size == 0)
        return "a header line has no name";
    if (has_controls(field->line) || memchr(name.data, ' ', name.size))
        return "a header line contains invalid characters";
    if (http_head_equal(name, "location"))
        response->location = field->value;
    if (http_head_equal(name, "content-encoding") && !http_head_equal(field->value, "identity"))
        return "the body is compressed, which was not requested";
    enum err err = http_head_add_framing(framing, field);
    if (err)
        return err == ERR_INVALID ? "invalid Content-Length" : "unsupported Transfer-Encoding";
    return framing->has_length && framing->is_chunked
               ? "both Content-Length and Transfer-Encoding are present"
               : NULL;
}

static void begin_body(struct http_response *response, const struct http_head_framing *framing)
{
    response->left = framing->length;
    if (response->status == 204 || response->status == 304)
        response->stage = HTTP_RESPONSE_DONE;
    else if (framing->is_chunked)
        response->stage = HTTP_RESPONSE_CHUNK_LINE;
    else
        response->stage = framing->has_length ? HTTP_RESPONSE_SIZED : HTTP_RESPONSE_OPEN;
}

static enum http_response_next read_head(struct http_response *response, struct slice *input)
{
    struct http_head head;
    struct http_head_field field;
    struct http_head_framing framing = {0};
    /* A server of another protocol may never send an empty line. */
    if (input->size > 0 && memcmp(input->data, "HTTP/", MIN(input->size, (size_t)5)) != 0)
        return refuse(response, "not an HTTP/1.1 response");
    enum err err =
        http_head_parse(*input, HTTP_RESPONSE_HEAD_SIZE_MAX - response->head_size, &head);
    if (err)
        return err == ERR_AGAIN ? HTTP_RESPONSE_MORE : refuse(response, "the header is too large");
    take(input, head.size);
    response->head_size += head.size;
    response->location = SLICE_NULL;
    if (!read_status(head.parts, &response->status))
        return refuse(response, "not an HTTP/1.1 response");
    while (http_head_next_field(&head.fields, &field)) {
        const char *why = read_field(response, &field, &framing);
        if (why)
            return refuse(response, why);
        if (response->on_field)
            response->on_field(response, field);
    }
    if (response->status == 101)
        return refuse(response, "unexpected protocol switch");
    if (response->status < 200) /* interim; the final response follows */
        return HTTP_RESPONSE_MORE;
    begin_body(response, &framing);
    return HTTP_RESPONSE_BEGINS;
}

/* --- the body --------------------------------------------------------------------------------- */

/* Parses hexadecimal digits, optionally followed by a chunk extension. */
static bool read_chunk_size(struct slice line, uint64_t *out)
{
    size_t count = hex_span(line, HEX_ANY);
    if (count > 15 || !hex_read_number(slice_make(line.data, count), HEX_ANY, out))
        return false;
    struct slice rest = http_head_trim(slice_make(line.data + count, line.size - count));
    return rest.size == 0 || (rest.data[0] == ';' && !has_controls(rest));
}

static enum http_response_next read_chunk_line(struct http_response *response, struct slice *input)
{
    struct slice line, head = *input;
    head.size = MIN(head.size, (size_t)HTTP_RESPONSE_CHUNK_LINE_MAX);
    if (!http_head_cut(&head, LINE_END, &line))
        return head.size < HTTP_RESPONSE_CHUNK_LINE_MAX ? HTTP_RESPONSE_MORE
                                                        : refuse(response, "invalid chunk size");
    if (!read_chunk_size(line, &response->left))
        return refuse(response, "invalid chunk size");
    take(input, line.size + 2);
    response->stage = response->left > 0 ? HTTP_RESPONSE_CHUNK : HTTP_RESPONSE_TRAILER;
    return HTTP_RESPONSE_MORE;
}

static enum http_response_next read_trailer(struct http_response *response, struct slice *input)
{
    struct slice line;
    size_t size = input->size;
    bool is_there = http_head_cut(input, LINE_END, &line);
    response->head_size += is_there ? size - input->size : 0;
    if (response->head_size + (is_there ? 0 : size) > HTTP_RESPONSE_HEAD_SIZE_MAX)
        return refuse(response, "the header is too large");
    if (is_there && line.size > 0 && (has_controls(line) || !memchr(line.data, ':', line.size)))
        return refuse(response, "a trailer line is not a valid field");
    if (is_there && line.size == 0)
        response->stage = HTTP_RESPONSE_DONE;
    else if (is_there && response->on_field)
        response->on_field(response, http_head_field(line));
    return HTTP_RESPONSE_MORE;
}

static enum http_response_next read_body(struct http_response *response, struct slice *input,
                                         struct slice *out)
{
    bool is_open = response->stage == HTTP_RESPONSE_OPEN;
    *out = slice_make(input->data, is_open ? input->size : MIN(input->size, response->left));
    take(input, out->size);
    if (!is_open)
        response->left -= out->size;
    if (!is_open && response->left == 0)
        response->stage =
            response->stage == HTTP_RESPONSE_SIZED ? HTTP_RESPONSE_DONE : HTTP_RESPONSE_CHUNK_END;
    return out->size > 0 ? HTTP_RESPONSE_BODY : HTTP_RESPONSE_MORE;
}

static enum http_response_next step(struct http_response *response, struct slice *input,
                                    struct slice *out)
{
    switch (response->stage) {
    case HTTP_RESPONSE_HEAD:
        return read_head(response, input);
    case HTTP_RESPONSE_CHUNK_LINE:
        return read_chunk_line(response, input);
    case HTTP_RESPONSE_CHUNK_END:
        if (input->size < 2)
            return HTTP_RESPONSE_MORE;
        if (memcmp(input->data, LINE_END, 2) != 0)
            return refuse(response, "a chunk is longer than its declared size");
        take(input, 2);
        response->stage = HTTP_RESPONSE_CHUNK_LINE;
        return HTTP_RESPONSE_MORE;
    case HTTP_RESPONSE_TRAILER:
        return read_trailer(response, input);
    case HTTP_RESPONSE_DONE:
        return HTTP_RESPONSE_ENDS;
    default:
        return read_body(response, input, out);
    }
}

enum http_response_next http_response_next(struct http_response *response, struct slice *input,
                                           struct slice *out)
{
    enum http_response_stage stage;
    enum http_response_next next;
    size_t size;
    do {
        stage = response->stage;
        size = input->size;
        next = step(response, input, out);
    } while (next == HTTP_RESPONSE_MORE && (stage != response->stage || size != input->size));
    return next;
}

bool http_response_is_complete(const struct http_response *response)
{
    return response->stage == HTTP_RESPONSE_DONE || response->stage == HTTP_RESPONSE_OPEN;
}
