// An HTTP/1.1 client for leatd, with optional TLS and Basic authentication.
// SPDX-License-Identifier: Apache-2.0
#include "cli/web.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "cli/property.h"
#include "cli/secure.h"
#include "wire/nats_json.h"

#define LINE_SIZE_MAX  ((size_t)8 << 10)
#define PIECE_SIZE_MAX ((uint64_t)1 << 30)

/* --- address ---------------------------------------------------------------------------------- */

static bool take_scheme(struct slice *text, const char *scheme)
{
    size_t size = strlen(scheme);
    if (text->size < size || memcmp(text->data, scheme, size) != 0)
        return false;
    *text = slice_make(text->data + size, text->size - size);
    return true;
}

static const char *basic(struct cli *cli, struct slice login)
{
    uint8_t *text = cli_alloc(cli, base64_size(login.size) + 1, 1);
    (void)base64_write(login, BASE64_PADDED, text);
    return cli_words(cli, "Basic %s", (const char *)text);
}

enum cli_exit cli_web_find(struct cli *cli, struct cli_web *out)
{
    const char *told = cli_flags_text(&cli->flags, CLI_FLAG_HTTP, getenv("LEAT_HTTP"));
    const char *protocol = cli_property_get(cli, "security.protocol", "plaintext");
    const char *name = cli_property_get(cli, "sasl.username", "");
    struct cli_ask_address address;
    struct slice text = slice_text(told && *told ? told : cli->bootstrap);
    const uint8_t *comma = memchr(text.data, ',', text.size);
    if (comma)
        text.size = (size_t)(comma - text.data);
    *out = (struct cli_web){.cli = cli, .link.fd = -1};
    out->is_secure = strcasestr(protocol, "ssl") != NULL;
    if (take_scheme(&text, "http://"))
        out->is_secure = false;
    else if (take_scheme(&text, "https://"))
        out->is_secure = true;
    while (text.size > 0 && text.data[text.size - 1] == '/')
        text.size--;
    const uint8_t *at = text.size > 0 ? memrchr(text.data, '@', text.size) : NULL;
    if (at) {
        out->login = basic(cli, slice_make(text.data, (size_t)(at - text.data)));
        text = slice_make(at + 1, (size_t)(text.data + text.size - at - 1));
    } else if (*name) {
        const char *password = cli_property_get(cli, "sasl.password", "");
        out->login = basic(cli, slice_text(cli_words(cli, "%s:%s", name, password)));
    }
    if (!cli_ask_parse_address(text, "8222", &cli->arena, &address))
        return cli_fail(cli, CLI_USAGE, "use the form HOST:PORT or https://USER:PASSWORD@HOST:PORT",
                        "'%s' is not an HTTP address", told ? told : cli->bootstrap);
    out->host = address.host;
    out->port = told && *told ? address.port : "8222";
    return CLI_OK;
}

/* --- request ---------------------------------------------------------------------------------- */

static enum cli_exit unreachable(const struct cli_web *web, const char *why)
{
    return cli_fail(web->cli, CLI_UNREACHABLE,
                    "leatd's http setting opens this port; specify another address with --http "
                    "HOST:PORT or LEAT_HTTP",
                    "request to http%s://%s:%s failed: %s", web->is_secure ? "s" : "", web->host,
                    web->port, why);
}

static enum cli_exit lost(const struct cli_web *web, enum err err)
{
    return unreachable(web, err == ERR_TIMEOUT  ? "no response"
                            : err == ERR_CLOSED ? "the connection was closed"
                                                : err_text(err));
}

static enum cli_exit greet(struct cli_web *web)
{
    struct cli *cli = web->cli;
    struct diag diag = {""};
    struct cli_secure *secure = NULL;
    struct cli_ask_address address = {.host = web->host, .port = web->port};
    if (cli_link_connect(&address, cli->timeout_ms, &web->link, &diag))
        return unreachable(web, diag.text);
    if (!web->is_secure)
        return CLI_OK;
    enum cli_exit result = cli_secure_open(cli, &secure);
    if (!result && !secure)
        result = cli_fail(cli, CLI_USAGE, "add -X security.protocol=ssl -X ssl.ca.location=FILE",
                          "HTTPS requires TLS settings, but none are given");
    address.secure = secure;
    if (!result && cli_link_secure(&web->link, &address, cli->timeout_ms, &diag))
        result = cli_fail(cli, CLI_UNREACHABLE,
                          cli_words(cli,
                                    "leatd's https setting enables TLS on this port; if the port "
                                    "has no TLS, add --http http://HOST:%s",
                                    web->port),
                          "request to https://%s:%s failed: %s", web->host, web->port, diag.text);
    cli_secure_close(secure);
    return result;
}

static enum cli_exit send_all(struct cli_web *web, const char *path, struct slice body)
{
    struct text text;
    bool is_v6 = strchr(web->host, ':') != NULL;
    text_init(&text);
    text_add_format(&text, "POST %s HTTP/1.1\r\nHost: %s%s%s:%s\r\n", path, is_v6 ? "[" : "",
                    web->host, is_v6 ? "]" : "", web->port);
    if (web->login)
        text_add_format(&text, "Authorization: %s\r\n", web->login);
    text_add_format(
        &text,
        "User-Agent: leat/" LEAT_VERSION "\r\nContent-Type: application/json\r\n"
        "Content-Length: %zu\r\nTE: trailers\r\nConnection: TE\r\nConnection: close\r\n\r\n",
        body.size);
    text_add(&text, body);
    enum err err = text.failed ? ERR_NO_MEMORY
                               : cli_link_send(&web->link, text_slice(&text),
                                               cli_link_now_ms() + web->cli->timeout_ms);
    text_deinit(&text);
    return err ? lost(web, err) : CLI_OK;
}

static enum cli_exit read_head(struct cli_web *web)
{
    char *line = cli_alloc(web->cli, LINE_SIZE_MAX, 1);
    enum err err = cli_link_read_line(&web->link, web->deadline_ms, line, LINE_SIZE_MAX);
    web->status = !err && strncmp(line, "HTTP/1.1 ", 9) == 0 ? (int)strtol(line + 9, NULL, 10) : 0;
    if (err || web->status < 100)
        return err ? lost(web, err) : unreachable(web, "the response is not HTTP");
    while (!(err = cli_link_read_line(&web->link, web->deadline_ms, line, LINE_SIZE_MAX)) && *line)
        if (strncasecmp(line, "Content-Length:", 15) == 0)
            web->left = strtoull(line + 15, NULL, 10);
        else if (strncasecmp(line, "Transfer-Encoding:", 18) == 0)
            web->has_chunks = strcasestr(line, "chunked") != NULL;
    return err ? lost(web, err) : CLI_OK;
}

enum cli_exit cli_web_post(struct cli_web *web, const char *path, struct slice body)
{
    web->status = 0;
    web->left = 0;
    web->has_chunks = false;
    web->error = SLICE_NULL;
    enum cli_exit result = greet(web);
    if (!result)
        result = send_all(web, path, body);
    /* A query may take a long time, so only an explicit --timeout applies. */
    web->deadline_ms = cli_flags_has(&web->cli->flags, CLI_FLAG_TIMEOUT)
                           ? cli_link_now_ms() + web->cli->timeout_ms
                           : INT64_MAX;
    return result ? result : read_head(web);
}

/* --- response --------------------------------------------------------------------------------- */

static enum cli_exit read_bytes(struct cli_web *web, uint64_t size, struct text *out)
{
    uint8_t part[16384];
    while (size > 0) {
        size_t count = (size_t)MIN(size, sizeof(part));
        enum err err = cli_link_receive(&web->link, part, count, web->deadline_ms);
        if (err)
            return lost(web, err);
        text_add(out, slice_make(part, count));
        size -= count;
    }
    if (out->failed)
        cli_out_of_memory();
    return CLI_OK;
}

static enum cli_exit read_trailer(struct cli_web *web)
{
    static const char name[] = "Leat-Error:";
    char *line = cli_alloc(web->cli, LINE_SIZE_MAX, 1);
    enum err err;
    while (!(err = cli_link_read_line(&web->link, web->deadline_ms, line, LINE_SIZE_MAX)) && *line)
        if (strncasecmp(line, name, strlen(name)) == 0) {
            const char *object = cli_words(web->cli, "{\"error\":%s}", line + strlen(name));
            web->error = cli_web_text(web->cli, slice_text(object), "error");
        }
    return err ? lost(web, err) : CLI_OK;
}

enum cli_exit cli_web_read(struct cli_web *web, struct text *out, bool *out_is_over)
{
    char line[64];
    char *end;
    if (!web->has_chunks) {
        uint64_t size = web->left;
        *out_is_over = size == 0;
        web->left = 0;
        return size > PIECE_SIZE_MAX ? unreachable(web, "the response is too long")
                                     : read_bytes(web, size, out);
    }
    enum err err = cli_link_read_line(&web->link, web->deadline_ms, line, sizeof(line));
    if (err)
        return lost(web, err);
    uint64_t size = strtoull(line, &end, 16);
    if (end == line || size > PIECE_SIZE_MAX)
        return unreachable(web, "the response is not HTTP");
    *out_is_over = size == 0;
    if (size == 0)
        return read_trailer(web);
    enum cli_exit result = read_bytes(web, size, out);
    if (!result)
        err = cli_link_read_line(&web->link, web->deadline_ms, line, sizeof(line));
    return err ? lost(web, err) : result;
}

void cli_web_close(struct cli_web *web)
{
    cli_link_close(&web->link);
}

struct slice cli_web_text(struct cli *cli, struct slice json_text, const char *name)
{
    struct wire_nats_json json;
    struct wire_nats_json_token token;
    struct slice text;
    bool is_it = false;
    wire_nats_json_init(&json, json_text);
    while (wire_nats_json_next(&json, &token) == ERR_OK && token.kind != WIRE_NATS_JSON_DONE) {
        if (is_it && token.kind == WIRE_NATS_JSON_STRING &&
            wire_nats_json_unescape(&token, &cli->arena, &text) == ERR_OK)
            return text;
        if (is_it)
            return token.raw;
        is_it = token.is_key && slice_equal_text(token.raw, name);
    }
    return SLICE_NULL;
}
