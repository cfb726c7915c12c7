// Parses responses strictly and rejects anything that two parsers could interpret differently.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/response.h"

#include <ctype.h>
#include <strings.h>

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

/* Returns false if the line is incomplete. */
static bool take_line(struct slice *input, struct slice *out)
{
    const uint8_t *end = input->size > 0 ? memmem(input->data, input->size, LINE_END, 2) : NULL;
    if (!end)
        return false;
    *out = slice_make(input->data, (size_t)(end - input->data));
    take(input, out->size + 2);
    return true;
}

static struct slice trimmed(struct slice text)
{
    while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t'))
        take(&text, 1);
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t'))
        text.size--;
    return text;
}

static bool is_word(struct slice text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

/* Another parser could take a bare CR or LF for the end of the line. */
static bool has_controls(struct slice line)
{
    for (size_t i = 0; i < line.size; i++)
        if (line.data[i] < ' ' && line.data[i] != '\t')
            return true;
    return false;
}

/* --- the header ------------------------------------------------------------------------------- */

struct fields {
    bool has_length;
    bool is_chunked;
    uint64_t length;
};

/* "HTTP/1.1 200 OK" */
static bool read_status(struct slice line, unsigned *out)
{
    const uint8_t *at = line.data;
    if (line.size < 12 || memcmp(at, "HTTP/1.", 7) != 0 || (at[7] != '0' && at[7] != '1') ||
        at[8] != ' ' || (line.size > 12 && at[12] != ' '))
        return false;
    *out = 0;
    for (size_t i = 9; i < 12; i++) {
        if (!isdigit(at[i]))
            return false;
        *out = *out * 10 + (unsigned)(at[i] - '0');
    }
    return *out >= 100;
}

/* Parses one header field. Returns NULL or an error message. */
static const char *read_field(struct http_response *response, struct slice line,
                              struct fields *fields)
{
    const uint8_t *colon = line.size > 0 ? memchr(line.data, ':', line.size) : NULL;
    struct slice name = slice_make(line.data, colon ? (size_t)(colon - line.data) : 0);
    uint64_t length;
    if (name.size == 0)
        return "a header line has no name";
    for (size_t i = 0; i < line.size; i++)
        if ((line.data[i] < ' ' && line.data[i] != '\t') || (i < name.size && line.data[i] == ' '))
            return "a header line contains invalid characters";
    struct slice value = trimmed(slice_make(colon + 1, line.size - name.size - 1));
    if (is_word(name, "location"))
        response->location = value;
    if (is_word(name, "content-encoding") && !is_word(value, "identity"))
        return "the body is compressed, which was not requested";
    if (is_word(name, "transfer-encoding")) {
        if (fields->is_chunked || !is_word(value, "chunked"))
            return "unsupported Transfer-Encoding";
        fields->is_chunked = true;
    }
    if (is_word(name, "content-length")) {
        if (!text_parse_u64(value, &length) || (fields->has_length && length != fields->length))
            return "invalid Content-Length";
        fields->has_length = true;
        fields->length = length;
    }
    return fields->has_length && fields->is_chunked
               ? "both Content-Length and Transfer-Encoding are present"
               : NULL;
}

static void begin_body(struct http_response *response, const struct fields *fields)
{
    response->left = fields->length;
    if (response->status == 204 || response->status == 304)
        response->stage = HTTP_RESPONSE_DONE;
    else if (fields->is_chunked)
        response->stage = HTTP_RESPONSE_CHUNK_LINE;
    else
        response->stage = fields->has_length ? HTTP_RESPONSE_SIZED : HTTP_RESPONSE_OPEN;
}

static enum http_response_next read_head(struct http_response *response, struct slice *input)
{
    size_t room = HTTP_RESPONSE_HEAD_SIZE_MAX - response->head_size;
    const uint8_t *end =
        input->size > 0 ? memmem(input->data, MIN(input->size, room), LINE_END LINE_END, 4) : NULL;
    if (!end)
        return input->size >= room ? refuse(response, "the header is too large")
                                   : HTTP_RESPONSE_MORE;
    struct slice head = slice_make(input->data, (size_t)(end - input->data) + 2), line;
    struct fields fields = {0};
    take(input, head.size + 2);
    response->head_size += head.size + 2;
    response->location = SLICE_NULL;
    if (!take_line(&head, &line) || !read_status(line, &response->status))
        return refuse(response, "not an HTTP/1.1 response");
    while (take_line(&head, &line)) {
        const char *why = read_field(response, line, &fields);
        if (why)
            return refuse(response, why);
    }
    if (response->status == 101)
        return refuse(response, "unexpected protocol switch");
    if (response->status < 200) /* interim; the final response follows */
        return HTTP_RESPONSE_MORE;
    begin_body(response, &fields);
    return HTTP_RESPONSE_BEGINS;
}

/* --- the body --------------------------------------------------------------------------------- */

/* Parses hexadecimal digits, optionally followed by a chunk extension. */
static bool read_chunk_size(struct slice line, uint64_t *out)
{
    size_t i = 0;
    for (*out = 0; i < line.size && isxdigit(line.data[i]); i++) {
        if (i == 15)
            return false;
        *out = *out << 4 | (uint64_t)(isdigit(line.data[i]) ? line.data[i] - '0'
                                                            : tolower(line.data[i]) - 'a' + 10);
    }
    struct slice rest = trimmed(slice_make(line.data + i, line.size - i));
    return i > 0 && (rest.size == 0 || (rest.data[0] == ';' && !has_controls(rest)));
}

static enum http_response_next read_chunk_line(struct http_response *response, struct slice *input)
{
    struct slice line, head = *input;
    head.size = MIN(head.size, (size_t)HTTP_RESPONSE_CHUNK_LINE_MAX);
    if (!take_line(&head, &line))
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
    bool is_there = take_line(input, &line);
    response->head_size += is_there ? size - input->size : 0;
    if (response->head_size + (is_there ? 0 : size) > HTTP_RESPONSE_HEAD_SIZE_MAX)
        return refuse(response, "the header is too large");
    if (is_there && line.size > 0 && (has_controls(line) || !memchr(line.data, ':', line.size)))
        return refuse(response, "a trailer line is not a valid field");
    if (is_there && line.size == 0)
        response->stage = HTTP_RESPONSE_DONE;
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
