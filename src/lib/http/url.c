// Parses URLs and resolves redirect targets.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/url.h"

#include <ctype.h>
#include <strings.h>

#define HOST_SIZE_MAX 253 /* longest DNS name */
#define PORT_HTTP     80
#define PORT_HTTPS    443

static bool take_prefix(struct slice *text, const char *prefix)
{
    size_t size = strlen(prefix);
    if (text->size < size || strncasecmp((const char *)text->data, prefix, size) != 0)
        return false;
    *text = slice_make(text->data + size, text->size - size);
    return true;
}

/* Returns the number of bytes before the first occurrence of any character in `ends`. */
static size_t size_until(struct slice text, const char *ends)
{
    size_t size = 0;
    while (size < text.size && !strchr(ends, text.data[size]))
        size++;
    return size;
}

/* Consumes the host: a name, an IPv4 address, or an IPv6 address in brackets. */
static bool take_host(struct slice *text, struct slice *out)
{
    bool has_brackets = text->size > 0 && text->data[0] == '[';
    if (has_brackets)
        *text = slice_make(text->data + 1, text->size - 1);
    *out = slice_make(text->data, size_until(*text, has_brackets ? "]" : ":"));
    *text = slice_make(text->data + out->size, text->size - out->size);
    for (size_t i = 0; i < out->size; i++)
        if (has_brackets ? !isxdigit(out->data[i]) && !strchr(":.", out->data[i])
                         : !isalnum(out->data[i]) && !strchr("-._", out->data[i]))
            return false;
    return out->size > 0 && out->size <= HOST_SIZE_MAX && (!has_brackets || take_prefix(text, "]"));
}

bool http_url_parse(struct slice text, struct http_url *out)
{
    uint64_t port;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return false;
    out->is_secure = take_prefix(&text, "https://");
    if (!out->is_secure && !take_prefix(&text, "http://"))
        return false;
    text.size = size_until(text, "#");
    struct slice place = slice_make(text.data, size_until(text, "/?"));
    out->path = slice_make(text.data + place.size, text.size - place.size);
    out->port = out->is_secure ? PORT_HTTPS : PORT_HTTP;
    if (!take_host(&place, &out->host))
        return false;
    if (place.size == 0)
        return true;
    if (!take_prefix(&place, ":") || !text_parse_u64(place, &port) || port == 0 ||
        port > UINT16_MAX)
        return false;
    out->port = (uint16_t)port;
    return true;
}

void http_url_add_host(const struct http_url *url, struct text *out)
{
    bool is_ipv6 = memchr(url->host.data, ':', url->host.size) != NULL;
    text_add_text(out, is_ipv6 ? "[" : "");
    text_add(out, url->host);
    text_add_text(out, is_ipv6 ? "]" : "");
    if (url->port != (url->is_secure ? PORT_HTTPS : PORT_HTTP))
        text_add_format(out, ":%u", url->port);
}

void http_url_join(const struct http_url *base, struct slice to, struct text *out)
{
    struct slice rest = to;
    if (take_prefix(&rest, "http://") || take_prefix(&rest, "https://")) {
        text_add(out, to);
        return;
    }
    text_add_text(out, base->is_secure ? "https:" : "http:");
    if (take_prefix(&rest, "//")) {
        text_add(out, to);
        return;
    }
    text_add_text(out, "//");
    http_url_add_host(base, out);
    if (!take_prefix(&rest, "/")) { /* relative: replaces the last path segment */
        size_t size = size_until(base->path, "?");
        while (size > 0 && base->path.data[size - 1] != '/')
            size--;
        text_add(out, slice_make(base->path.data, size));
        text_add_text(out, size == 0 ? "/" : "");
    }
    text_add(out, to);
}
