// An HTTP/1.1 client for leatd, with optional TLS and Basic authentication.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/http.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cli/client/profiles.h"
#include "cli/client/property.h"
#include "cli/client/tls.h"
#include "lib/base/base64.h"
#include "lib/http/head.h"
#include "lib/json/json.h"

#define LINE_SIZE_MAX  ((size_t)8 << 10)
#define CHUNK_SIZE_MAX ((uint64_t)1 << 30)

/* --- address ---------------------------------------------------------------------------------- */

static bool take_scheme(struct slice *text, const char *scheme)
{
    size_t size = strlen(scheme);
    if (text->size < size || memcmp(text->data, scheme, size) != 0)
        return false;
    *text = slice_make(text->data + size, text->size - size);
    return true;
}

static const char *basic(struct cli *cli, struct slice authorization)
{
    uint8_t *text = cli_alloc(cli, base64_size(authorization.size) + 1, 1);
    (void)base64_write(authorization, BASE64_PADDED, text);
    return cli_words(cli, "Basic %s", (const char *)text);
}

/* Selects the first of the remaining addresses. */
static enum cli_exit take_address(struct cli_http *out)
{
    struct cli *cli = out->cli;
    const char *protocol = cli_property_get(cli, "security.protocol", "plaintext");
    const char *name = cli_property_get(cli, "sasl.username", "");
    struct cli_ask_address address;
    struct slice text = cli_ask_next_address(&out->others);
    out->authorization = NULL;
    out->use_tls = strcasestr(protocol, "ssl") != NULL;
    if (take_scheme(&text, "http://"))
        out->use_tls = false;
    else if (take_scheme(&text, "https://"))
        out->use_tls = true;
    while (text.size > 0 && text.data[text.size - 1] == '/')
        text.size--;
    const uint8_t *at = text.size > 0 ? memrchr(text.data, '@', text.size) : NULL;
    if (at) {
        out->authorization = basic(cli, slice_make(text.data, (size_t)(at - text.data)));
        text = slice_make(at + 1, (size_t)(text.data + text.size - at - 1));
    } else if (*name) {
        const char *password = cli_property_get(cli, "sasl.password", "");
        out->authorization = basic(cli, slice_text(cli_words(cli, "%s:%s", name, password)));
    }
    /* A comma may be part of a password, which the message must not show. */
    const uint8_t *later =
        out->others.size > 0 ? memrchr(out->others.data, '@', out->others.size) : NULL;
    if (!cli_ask_parse_address(text, out->port_default ? out->port_default : "8222", &cli->arena,
                               &address))
        return cli_fail(cli, CLI_USAGE, "use the form HOST:PORT or https://USER:PASSWORD@HOST:PORT",
                        "'%s' is not an HTTP address",
                        later ? (const char *)later + 1 : cli_string(cli, text));
    out->host = address.host;
    out->port = out->port_default ? address.port : "8222";
    return CLI_OK;
}

/* `given` is the flag's list of addresses, or NULL. */
static enum cli_exit init(struct cli *cli, enum cli_flag flag, const char *given,
                          struct cli_http *out)
{
    cli_profiles_guard(cli, flag, given);
    *out = (struct cli_http){.cli = cli, .conn.fd = -1, .others = slice_text(cli->bootstrap)};
    if (given && *given) {
        out->others = slice_text(given);
        out->port_default = flag == CLI_FLAG_HTTP ? "8222" : "8081";
    }
    return take_address(out);
}

enum cli_exit cli_http_init(struct cli *cli, struct cli_http *out)
{
    return init(cli, CLI_FLAG_HTTP, cli_profiles_address(cli, CLI_FLAG_HTTP, "LEAT_HTTP"), out);
}

enum cli_exit cli_http_next_address(struct cli_http *http)
{
    return take_address(http);
}

enum cli_exit cli_http_init_registry(struct cli *cli, struct cli_http *out)
{
    const char *given = cli_profiles_address(cli, CLI_FLAG_REGISTRY, "LEAT_REGISTRY");
    return given ? init(cli, CLI_FLAG_REGISTRY, given, out) : cli_http_init(cli, out);
}

/* --- request ---------------------------------------------------------------------------------- */

static enum cli_exit fail_unreachable(const struct cli_http *http, const char *why)
{
    return cli_fail(http->cli, CLI_UNREACHABLE,
                    "leatd's http setting opens this port; specify another address with --http "
                    "HOST:PORT or LEAT_HTTP",
                    "request to http%s://%s:%s failed: %s", http->use_tls ? "s" : "", http->host,
                    http->port, why);
}

static enum cli_exit fail_io(const struct cli_http *http, enum err err)
{
    return fail_unreachable(http, err == ERR_TIMEOUT  ? "no response"
                                  : err == ERR_CLOSED ? "the connection was closed"
                                                      : err_text(err));
}

/* Nothing has been sent when a connection fails, so any request may go to the next address. */
static enum cli_exit connect_any(struct cli_http *http)
{
    for (;;) {
        struct diag diag = {""};
        struct cli_ask_address address = {.host = http->host, .port = http->port};
        if (!cli_conn_connect(&address, http->cli->timeout_ms, &http->conn, &diag))
            return CLI_OK;
        enum cli_exit result =
            http->others.size > 0 ? take_address(http) : fail_unreachable(http, diag.text);
        if (result)
            return result;
    }
}

static const char *handshake_fix(const struct cli_http *http)
{
    long verdict = http->conn.ssl ? SSL_get_verify_result(http->conn.ssl) : X509_V_OK;
    if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH)
        return "use a host name or address that the server's certificate contains; leat cert show "
               "FILE lists them";
    if (verdict != X509_V_OK)
        return NULL;
    return cli_words(http->cli,
                     "leatd's https setting enables TLS on this port; if the port has no TLS, add "
                     "--http http://HOST:%s",
                     http->port);
}

static enum cli_exit open_connection(struct cli_http *http)
{
    struct cli *cli = http->cli;
    struct diag diag = {""};
    struct cli_tls *tls = NULL;
    enum cli_exit result = connect_any(http);
    if (result || !http->use_tls)
        return result;
    result = cli_tls_open(cli, &tls);
    if (!result && !tls)
        result = cli_fail(cli, CLI_USAGE, "add -X security.protocol=ssl -X ssl.ca.location=FILE",
                          "HTTPS requires TLS settings, but none are given");
    struct cli_ask_address address = {.host = http->host, .port = http->port, .tls = tls};
    if (!result && cli_conn_start_tls(&http->conn, &address, cli->timeout_ms, &diag))
        result = cli_fail(cli, CLI_UNREACHABLE, handshake_fix(http),
                          "request to https://%s:%s failed: %s", http->host, http->port, diag.text);
    cli_tls_close(tls);
    return result;
}

static enum cli_exit send_all(struct cli_http *http, const char *request, struct slice body)
{
    struct text text;
    bool is_v6 = strchr(http->host, ':') != NULL;
    text_init(&text);
    text_add_format(&text, "%s HTTP/1.1\r\nHost: %s%s%s:%s\r\n", request, is_v6 ? "[" : "",
                    http->host, is_v6 ? "]" : "", http->port);
    if (http->authorization)
        text_add_format(&text, "Authorization: %s\r\n", http->authorization);
    if (http->on_progress)
        text_add_text(&text, "Leat-Progress: ?1\r\n");
    text_add_format(
        &text,
        "User-Agent: leat/" LEAT_VERSION "\r\nContent-Type: application/json\r\n"
        "Content-Length: %zu\r\nTE: trailers\r\nConnection: TE\r\nConnection: close\r\n\r\n",
        body.size);
    text_add(&text, body);
    enum err err = text.failed ? ERR_NO_MEMORY
                               : cli_conn_send(&http->conn, text_slice(&text),
                                               cli_conn_now_ms() + http->cli->timeout_ms);
    text_deinit(&text);
    return err ? fail_io(http, err) : CLI_OK;
}

/* Reads an interim or the final head. A status below 100 means that it is not HTTP. */
static enum err read_one_head(struct cli_http *http, char *line)
{
    enum err err = cli_conn_read_line(&http->conn, http->deadline_ms, line, LINE_SIZE_MAX);
    http->status = !err && strncmp(line, "HTTP/1.1 ", 9) == 0 ? (int)strtol(line + 9, NULL, 10) : 0;
    if (err || http->status < 100)
        return err;
    while (!(err = cli_conn_read_line(&http->conn, http->deadline_ms, line, LINE_SIZE_MAX)) &&
           *line) {
        struct http_head_field field = http_head_field(slice_text(line));
        if (http_head_equal(field.name, "content-length"))
            http->left = strtoull((const char *)field.value.data, NULL, 10);
        else if (http_head_equal(field.name, "transfer-encoding"))
            http->is_chunked = strcasestr(line, "chunked") != NULL;
        else if (http_head_equal(field.name, "leat-progress") && http->on_progress)
            http->on_progress(http, (const char *)field.value.data);
    }
    return err;
}

static enum cli_exit read_head(struct cli_http *http)
{
    char *line = cli_alloc(http->cli, LINE_SIZE_MAX, 1);
    enum err err;
    do
        err = read_one_head(http, line);
    while (!err && http->status >= 100 && http->status < 200);
    if (http->on_progress)
        http->on_progress(http, NULL);
    if (err)
        return fail_io(http, err);
    return http->status < 100 ? fail_unreachable(http, "the response is not HTTP") : CLI_OK;
}

static enum cli_exit start(struct cli_http *http, const char *request, struct slice body,
                           bool has_deadline)
{
    http->status = 0;
    http->left = 0;
    http->is_chunked = false;
    http->error = http->note = SLICE_NULL;
    enum cli_exit result = open_connection(http);
    if (!result)
        result = send_all(http, request, body);
    http->deadline_ms = has_deadline ? cli_conn_now_ms() + http->cli->timeout_ms : INT64_MAX;
    return result ? result : read_head(http);
}

enum cli_exit cli_http_post(struct cli_http *http, const char *path, struct slice body)
{
    /* A query may take a long time, so only an explicit --timeout applies. */
    return start(http, cli_words(http->cli, "POST %s", path), body,
                 cli_flags_has(&http->cli->flags, CLI_FLAG_TIMEOUT));
}

/* --- response --------------------------------------------------------------------------------- */

static enum cli_exit read_bytes(struct cli_http *http, uint64_t size, struct text *out)
{
    uint8_t part[16384];
    while (size > 0) {
        size_t count = (size_t)MIN(size, sizeof(part));
        enum err err = cli_conn_receive(&http->conn, part, count, http->deadline_ms);
        if (err)
            return fail_io(http, err);
        text_add(out, slice_make(part, count));
        size -= count;
    }
    if (out->failed)
        cli_out_of_memory();
    return CLI_OK;
}

static enum cli_exit read_trailer(struct cli_http *http)
{
    char *line = cli_alloc(http->cli, LINE_SIZE_MAX, 1);
    enum err err;
    while (!(err = cli_conn_read_line(&http->conn, http->deadline_ms, line, LINE_SIZE_MAX)) &&
           *line) {
        struct http_head_field field = http_head_field(slice_text(line));
        bool is_error = http_head_equal(field.name, "leat-error");
        if (is_error || http_head_equal(field.name, "leat-note")) {
            const char *object =
                cli_words(http->cli, "{\"text\":%s}", (const char *)field.value.data);
            *(is_error ? &http->error : &http->note) =
                cli_http_json_member(http->cli, slice_text(object), "text");
        }
    }
    return err ? fail_io(http, err) : CLI_OK;
}

enum cli_exit cli_http_read(struct cli_http *http, struct text *out, bool *out_is_eof)
{
    char line[64];
    char *end;
    if (!http->is_chunked) {
        uint64_t size = http->left;
        *out_is_eof = size == 0;
        http->left = 0;
        return size > CHUNK_SIZE_MAX ? fail_unreachable(http, "the response is too long")
                                     : read_bytes(http, size, out);
    }
    enum err err = cli_conn_read_line(&http->conn, http->deadline_ms, line, sizeof(line));
    if (err)
        return fail_io(http, err);
    uint64_t size = strtoull(line, &end, 16);
    if (end == line || size > CHUNK_SIZE_MAX)
        return fail_unreachable(http, "the response is not HTTP");
    *out_is_eof = size == 0;
    if (size == 0)
        return read_trailer(http);
    enum cli_exit result = read_bytes(http, size, out);
    if (!result)
        err = cli_conn_read_line(&http->conn, http->deadline_ms, line, sizeof(line));
    return err ? fail_io(http, err) : result;
}

enum cli_exit cli_http_call(struct cli_http *http, const char *request, struct slice body,
                            struct slice *out)
{
    struct text text = {0};
    bool is_eof = false;
    enum cli_exit result = start(http, request, body, true);
    while (!result && !is_eof)
        result = text.size > CHUNK_SIZE_MAX ? fail_unreachable(http, "the response is too long")
                                            : cli_http_read(http, &text, &is_eof);
    cli_http_close(http);
    *out = slice_text(cli_string(http->cli, text_slice(&text)));
    text_deinit(&text);
    return result;
}

enum cli_exit cli_http_fail_login(const struct cli_http *http)
{
    if (http->authorization)
        return cli_fail(http->cli, CLI_DENIED, NULL,
                        "the server rejected the user name or password");
    return cli_fail(http->cli, CLI_DENIED,
                    "log in with -X sasl.username=NAME -X sasl.password=PASSWORD",
                    "the server requires a login");
}

void cli_http_close(struct cli_http *http)
{
    cli_conn_close(&http->conn);
}

struct slice cli_http_json_member(struct cli *cli, struct slice body, const char *name)
{
    struct json_reader json;
    struct json_token token;
    struct slice text;
    bool is_it = false;
    json_reader_init(&json, body);
    while (json_next(&json, &token)) {
        if (is_it && token.kind == JSON_STRING &&
            json_unescape(&token, &cli->arena, &text) == ERR_OK)
            return text;
        if (is_it)
            return token.raw;
        is_it = token.is_key && slice_equal_text(token.raw, name);
    }
    return SLICE_NULL;
}
