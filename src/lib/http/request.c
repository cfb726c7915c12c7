// Writes a request that asks for nothing which response.c would refuse.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/request.h"

void http_request_write(const struct http_request_parts *parts, struct text *out)
{
    struct slice path = parts->url.path;
    text_add(out, parts->method);
    text_add_text(out, path.size > 0 && path.data[0] == '/' ? " " : " /");
    text_add(out, path);
    text_add_text(out, " HTTP/1.1\r\nHost: ");
    http_url_add_host(&parts->url, out);
    text_add_format(out, "\r\n%s", parts->fields ? parts->fields : "");
    if (parts->content_type)
        text_add_format(out, "Content-Type: %s\r\nContent-Length: %zu\r\n", parts->content_type,
                        parts->content.size);
    text_add_text(out, "User-Agent: leat/" LEAT_VERSION "\r\nAccept: */*\r\n"
                       "Accept-Encoding: identity\r\nConnection: close\r\n\r\n");
    text_add(out, parts->content);
}
