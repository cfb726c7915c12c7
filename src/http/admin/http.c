// Parses requests, writes heads of answers.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/http.h"

#include "lib/base/percent.h"
#include "lib/http/head.h"

/* A proxy in front could take these bytes for the end of the line (RFC 9112, section 2.2). */
static bool has_line_end(struct slice line)
{
    return memchr(line.data, '\r', line.size) || memchr(line.data, '\n', line.size) ||
           memchr(line.data, 0, line.size);
}

/* The fields that earlier lines had. */
struct seen {
    bool has_host;
    struct http_head_framing framing;
};

static enum err parse_field(const struct http_head_field *field, struct seen *seen,
                            struct admin_http_request *out)
{
    struct slice name = field->name;
    if (has_line_end(field->line) || name.size == 0 || http_head_trim(name).size != name.size)
        return ERR_INVALID;
    if (http_head_equal(name, "host")) {
        if (seen->has_host)
            return ERR_INVALID;
        seen->has_host = true;
    }
    if (http_head_equal(name, "connection") && http_head_equal(field->value, "close"))
        out->keep_alive = false;
    if (http_head_equal(name, "connection") && http_head_equal(field->value, "keep-alive"))
        out->keep_alive = true;
    enum err err = http_head_add_framing(&seen->framing, field);
    out->has_chunks = seen->framing.is_chunked;
    out->body_size = seen->framing.length;
    return err == ERR_EXISTS || (out->has_chunks && out->is_old) ? ERR_INVALID : err;
}

/* Takes scheme and authority off a target in absolute form (RFC 9112, section 3.2.2). */
static bool take_authority(struct slice *target, struct slice *out)
{
    struct slice scheme;
    size_t size = 0;
    if (!http_head_cut(target, "://", &scheme) ||
        (!http_head_equal(scheme, "http") && !http_head_equal(scheme, "https")))
        return false;
    while (size < target->size && target->data[size] != '/' && target->data[size] != '?')
        size++;
    *out = slice_make(target->data, size);
    *target = slice_make(target->data + size, target->size - size);
    return size > 0 && !memchr(out->data, '@', size);
}

static enum err parse_line(const struct http_head *head, struct admin_http_request *out)
{
    struct slice target = head->parts[1];
    out->method = head->parts[0];
    if (has_line_end(head->line) || out->method.size == 0 || target.size == 0)
        return ERR_INVALID;
    if (target.data[0] != '/' && !take_authority(&target, &out->authority))
        return ERR_INVALID;
    if (slice_equal_text(head->parts[2], "HTTP/1.1"))
        out->keep_alive = true;
    else if (slice_equal_text(head->parts[2], "HTTP/1.0"))
        out->is_old = true;
    else
        return ERR_INVALID;
    out->query = SLICE_NULL;
    out->path = target;
    const uint8_t *mark = memchr(target.data, '?', target.size);
    if (mark) {
        out->path.size = (size_t)(mark - target.data);
        out->query = slice_make(mark + 1, target.size - out->path.size - 1);
    }
    if (out->path.size == 0) /* it means "/", and one stands before the authority */
        out->path = slice_make(out->authority.data - 1, 1);
    return ERR_OK;
}

static enum err parse(struct slice input, size_t size_max, struct admin_http_request *out)
{
    struct http_head head;
    struct http_head_field field;
    if (input.size > 0 && input.data[0] == 0x16)
        return ERR_INVALID; /* a TLS handshake, whose client would wait for an answer */
    enum err err = http_head_parse(input, size_max, &head);
    if (err)
        return err;
    *out = (struct admin_http_request){.head_size = head.size, .fields = head.fields};
    struct seen seen = {0};
    err = parse_line(&head, out);
    while (!err && http_head_next_field(&head.fields, &field))
        err = parse_field(&field, &seen, out);
    /* A proxy in front could choose the other length (RFC 9112, section 6.1). */
    if (!err && out->has_chunks && seen.framing.has_length)
        return ERR_INVALID;
    return err;
}

enum err admin_http_parse(struct slice input, struct admin_http_request *out)
{
    return parse(input, ADMIN_HTTP_HEAD_SIZE_MAX, out);
}

enum err admin_http_parse_resume(struct slice input, struct admin_http_request *out)
{
    struct slice after = SLICE_NULL;
    enum err err = parse(input, ADMIN_HTTP_RESUME_SIZE_MAX, out);
    if (err)
        return err;
    (void)admin_http_query(out->query, "after", &after);
    size_t ids_size = after.size + admin_http_field(out, "last-event-id").size;
    return out->head_size - ids_size > ADMIN_HTTP_HEAD_SIZE_MAX ? ERR_TOO_LARGE : ERR_OK;
}

struct slice admin_http_field(const struct admin_http_request *request, const char *name)
{
    struct slice rest = request->fields;
    struct http_head_field field;
    if (request->authority.data && strcmp(name, "host") == 0)
        return request->authority;
    while (http_head_next_field(&rest, &field))
        if (http_head_equal(field.name, name))
            return field.value;
    return SLICE_NULL;
}

bool admin_http_query(struct slice query, const char *name, struct slice *out)
{
    size_t size = strlen(name);
    while (query.size > 0) {
        struct slice part = query;
        if (!http_head_cut(&query, "&", &part))
            query = SLICE_NULL;
        if (part.size > size && memcmp(part.data, name, size) == 0 && part.data[size] == '=') {
            *out = slice_make(part.data + size + 1, part.size - size - 1);
            return true;
        }
    }
    return false;
}

bool admin_http_flag(struct slice query, const char *name, bool *out_is_on)
{
    struct slice value;
    if (!admin_http_query(query, name, &value))
        value = SLICE_LITERAL("");
    *out_is_on = slice_equal_text(value, "1") || slice_equal_text(value, "true");
    return *out_is_on || value.size == 0 || slice_equal_text(value, "0") ||
           slice_equal_text(value, "false");
}

bool admin_http_decode(struct slice text, uint8_t *out, struct slice *out_text)
{
    if (!percent_is_valid(text))
        return false;
    *out_text = percent_read(text, PERCENT_QUERY, out);
    return true;
}

void admin_http_add_head(struct text *out, const struct admin_http_head *head, size_t size,
                         bool keep_alive)
{
    text_add_format(out, "HTTP/1.1 %d %s\r\n", head->status, http_head_reason(head->status));
    if (head->content_type)
        text_add_format(out, "Content-Type: %s\r\n", head->content_type);
    if (size == ADMIN_HTTP_CHUNKS)
        text_add_text(out, "Transfer-Encoding: chunked\r\n");
    else if (size != ADMIN_HTTP_TO_END)
        text_add_format(out, "Content-Length: %zu\r\n", size);
    text_add_text(out, keep_alive ? "Connection: keep-alive\r\n" : "Connection: close\r\n");
    if (head->allowed_origin.data)
        text_add_format(out, "Access-Control-Allow-Origin: %.*s\r\n",
                        (int)head->allowed_origin.size, (const char *)head->allowed_origin.data);
    text_add_text(out, head->fields ? head->fields : "Cache-Control: no-store\r\n");
    text_add_text(out, "\r\n");
}
