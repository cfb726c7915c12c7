// Parses requests, writes heads of answers.
// SPDX-License-Identifier: Apache-2.0
#include "service/admin/http.h"

/* Cuts up to the separator off *rest; the separator goes too. False: it is not there. */
static bool cut(struct slice *rest, const char *separator, struct slice *out)
{
    size_t size = strlen(separator);
    const uint8_t *found = rest->size ? memmem(rest->data, rest->size, separator, size) : NULL;
    if (!found)
        return false;
    *out = slice_make(rest->data, (size_t)(found - rest->data));
    *rest = slice_make(found + size, rest->size - out->size - size);
    return true;
}

static bool equal_nocase(struct slice a, const char *b)
{
    size_t size = strlen(b);
    if (a.size != size)
        return false;
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = a.data[i];
        if (byte >= 'A' && byte <= 'Z')
            byte |= 0x20;
        if (byte != (uint8_t)b[i])
            return false;
    }
    return true;
}

static struct slice trim(struct slice text)
{
    while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t'))
        text = slice_make(text.data + 1, text.size - 1);
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t'))
        text.size--;
    return text;
}

/* A proxy in front could take these bytes for the end of the line (RFC 9112, section 2.2). */
static bool has_line_end(struct slice line)
{
    return memchr(line.data, '\r', line.size) || memchr(line.data, '\n', line.size) ||
           memchr(line.data, 0, line.size);
}

/* The fields that earlier lines had. */
struct seen {
    bool has_host;
    bool has_length;
};

static enum err parse_field(struct slice line, struct seen *seen, struct admin_http_request *out)
{
    struct slice name;
    uint64_t size;
    if (has_line_end(line) || !cut(&line, ":", &name) || name.size == 0 ||
        trim(name).size != name.size)
        return ERR_INVALID;
    struct slice value = trim(line);
    if (equal_nocase(name, "host")) {
        if (seen->has_host)
            return ERR_INVALID;
        seen->has_host = true;
    }
    if (equal_nocase(name, "connection") && equal_nocase(value, "close"))
        out->keep_alive = false;
    if (equal_nocase(name, "connection") && equal_nocase(value, "keep-alive"))
        out->keep_alive = true;
    if (equal_nocase(name, "transfer-encoding")) {
        if (!equal_nocase(value, "chunked"))
            return ERR_UNSUPPORTED;
        if (out->has_chunks || out->is_old)
            return ERR_INVALID;
        out->has_chunks = true;
    }
    if (!equal_nocase(name, "content-length"))
        return ERR_OK;
    if (!text_parse_u64(value, &size) || (seen->has_length && size != out->body_size))
        return ERR_INVALID;
    seen->has_length = true;
    out->body_size = size;
    return ERR_OK;
}

/* Takes scheme and authority off a target in absolute form (RFC 9112, section 3.2.2). */
static bool take_authority(struct slice *target, struct slice *out)
{
    struct slice scheme;
    size_t size = 0;
    if (!cut(target, "://", &scheme) ||
        (!equal_nocase(scheme, "http") && !equal_nocase(scheme, "https")))
        return false;
    while (size < target->size && target->data[size] != '/' && target->data[size] != '?')
        size++;
    *out = slice_make(target->data, size);
    *target = slice_make(target->data + size, target->size - size);
    return size > 0 && !memchr(out->data, '@', size);
}

static enum err parse_line(struct slice line, struct admin_http_request *out)
{
    struct slice target;
    if (has_line_end(line) || !cut(&line, " ", &out->method) || !cut(&line, " ", &target))
        return ERR_INVALID;
    if (out->method.size == 0 || target.size == 0)
        return ERR_INVALID;
    if (target.data[0] != '/' && !take_authority(&target, &out->authority))
        return ERR_INVALID;
    if (slice_equal_text(line, "HTTP/1.1"))
        out->keep_alive = true;
    else if (slice_equal_text(line, "HTTP/1.0"))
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

enum err admin_http_parse(struct slice input, struct admin_http_request *out)
{
    struct slice rest = slice_make(input.data, MIN(input.size, (size_t)ADMIN_HTTP_HEAD_SIZE_MAX));
    struct slice head;
    struct slice line;
    if (input.size > 0 && input.data[0] == 0x16)
        return ERR_INVALID; /* a TLS handshake, whose client would wait for an answer */
    if (!cut(&rest, "\r\n\r\n", &head))
        return input.size >= ADMIN_HTTP_HEAD_SIZE_MAX ? ERR_TOO_LARGE : ERR_AGAIN;
    *out = (struct admin_http_request){.head_size = head.size + 4};
    head.size += 2; /* every line has its end */
    if (!cut(&head, "\r\n", &line))
        return ERR_INVALID;
    out->fields = head;
    struct seen seen = {0};
    enum err err = parse_line(line, out);
    while (!err && head.size > 0 && cut(&head, "\r\n", &line))
        err = parse_field(line, &seen, out);
    /* A proxy in front could choose the other length (RFC 9112, section 6.1). */
    if (!err && out->has_chunks && seen.has_length)
        return ERR_INVALID;
    return err;
}

struct slice admin_http_field(const struct admin_http_request *request, const char *name)
{
    struct slice rest = request->fields;
    struct slice line, key;
    if (request->authority.data && strcmp(name, "host") == 0)
        return request->authority;
    while (cut(&rest, "\r\n", &line))
        if (cut(&line, ":", &key) && equal_nocase(key, name))
            return trim(line);
    return SLICE_NULL;
}

bool admin_http_query(struct slice query, const char *name, struct slice *out)
{
    size_t size = strlen(name);
    while (query.size > 0) {
        struct slice part = query;
        if (!cut(&query, "&", &part))
            query = SLICE_NULL;
        if (part.size > size && memcmp(part.data, name, size) == 0 && part.data[size] == '=') {
            *out = slice_make(part.data + size + 1, part.size - size - 1);
            return true;
        }
    }
    return false;
}

static int hex_digit(uint8_t byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    byte |= 0x20;
    return byte >= 'a' && byte <= 'f' ? byte - 'a' + 10 : -1;
}

bool admin_http_decode(struct slice text, uint8_t *out, struct slice *out_text)
{
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte == '%') {
            if (text.size - i < 3)
                return false;
            int high = hex_digit(text.data[i + 1]);
            int low = hex_digit(text.data[i + 2]);
            if (high < 0 || low < 0)
                return false;
            byte = (uint8_t)(high << 4 | low);
            i += 2;
        } else if (byte == '+') {
            byte = ' ';
        }
        out[size++] = byte;
    }
    *out_text = slice_make(out, size);
    return true;
}

static const char *status_text(int status)
{
    static const struct {
        int status;
        const char *text;
    } texts[] = {
        {200, "OK"},
        {204, "No Content"},
        {304, "Not Modified"},
        {308, "Permanent Redirect"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {413, "Content Too Large"},
        {415, "Unsupported Media Type"},
        {422, "Unprocessable Content"},
        {431, "Request Header Fields Too Large"},
        {501, "Not Implemented"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        if (texts[i].status == status)
            return texts[i].text;
    return "Internal Server Error";
}

void admin_http_add_head(struct text *out, const struct admin_http_head *head, size_t size,
                         bool keep_alive)
{
    text_add_format(out, "HTTP/1.1 %d %s\r\n", head->status, status_text(head->status));
    if (head->content_type)
        text_add_format(out, "Content-Type: %s\r\n", head->content_type);
    if (size == ADMIN_HTTP_CHUNKS)
        text_add_text(out, "Transfer-Encoding: chunked\r\n");
    else if (size != ADMIN_HTTP_TO_END)
        text_add_format(out, "Content-Length: %zu\r\n", size);
    text_add_text(out, keep_alive ? "Connection: keep-alive\r\n" : "Connection: close\r\n");
    text_add_text(out, head->fields ? head->fields : "Cache-Control: no-store\r\n");
    text_add_text(out, "\r\n");
}
