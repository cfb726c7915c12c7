// Finds leatd's HTTP port, logs in, and runs lib/http's exchange over a blocking connection.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/http.h"

#include <stdlib.h>

#include "cli/client/profiles.h"
#include "cli/client/property.h"
#include "cli/client/tls.h"
#include "lib/base/base64.h"
#include "lib/http/request.h"
#include "lib/json/json.h"

#define BODY_SIZE_MAX ((size_t)1 << 30) /* in memory at a time */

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

static enum cli_exit fail_unreachable(struct cli_http *http, const char *why)
{
    if (http->on_progress)
        http->on_progress(http, NULL);
    return cli_fail(http->cli, CLI_UNREACHABLE,
                    "leatd's http setting opens this port; specify another address with --http "
                    "HOST:PORT or LEAT_HTTP",
                    "request to http%s://%s:%s failed: %s", http->use_tls ? "s" : "", http->host,
                    http->port, why);
}

static enum cli_exit fail_io(struct cli_http *http, enum err err)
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
    struct text text = {0};
    const char *login = http->authorization
                            ? cli_words(http->cli, "Authorization: %s\r\n", http->authorization)
                            : "";
    struct http_request_parts parts = {
        .url = {.is_secure = http->use_tls,
                .port = (uint16_t)strtoul(http->port, NULL, 10),
                .host = slice_text(http->host),
                .path = slice_text(request)},
        .fields = cli_words(http->cli, "%s%sTE: trailers\r\nConnection: TE\r\n", login,
                            http->on_progress ? "Leat-Progress: ?1\r\n" : ""),
        .content_type = "application/json",
        .content = body,
    };
    CHECK(http_head_cut(&parts.url.path, " ", &parts.method));
    http_request_write(&parts, &text);
    enum err err = text.failed ? ERR_NO_MEMORY
                               : cli_conn_send(&http->conn, text_slice(&text),
                                               cli_conn_now_ms() + http->cli->timeout_ms);
    text_deinit(&text);
    return err ? fail_io(http, err) : CLI_OK;
}

/* --- response --------------------------------------------------------------------------------- */

static void on_field(struct http_response *response, struct http_head_field field)
{
    struct cli_http *http = CONTAINER_OF(response, struct cli_http, response);
    bool is_error = http_head_equal(field.name, "leat-error");
    if (is_error || http_head_equal(field.name, "leat-note")) {
        const char *object =
            cli_words(http->cli, "{\"text\":%s}", cli_string(http->cli, field.value));
        *(is_error ? &http->error : &http->note) =
            cli_http_json_member(http->cli, slice_text(object), "text");
    } else if (http_head_equal(field.name, "leat-progress") && http->on_progress) {
        response->head_size = 0; /* a long query sends any number of interim heads */
        http->on_progress(http, cli_string(http->cli, field.value));
    }
}

/* Receives until the parser has something to report. *out_part is valid until the next call. */
static enum cli_exit read_next(struct cli_http *http, enum http_response_next *out,
                               struct slice *out_part)
{
    for (;;) {
        struct slice input =
            slice_make(http->input + http->input_begin, http->input_end - http->input_begin);
        *out = http_response_next(&http->response, &input, out_part);
        http->input_begin = http->input_end - input.size;
        if (*out == HTTP_RESPONSE_INVALID)
            return http->response.status ? fail_unreachable(http, http->response.why)
                                         : fail_unreachable(http, "the response is not HTTP");
        if (*out != HTTP_RESPONSE_MORE)
            return CLI_OK;
        size_t size = 0;
        CHECK(input.size < sizeof(http->input));
        memmove(http->input, http->input + http->input_begin, input.size);
        enum err err =
            cli_conn_receive_some(&http->conn, http->input + input.size,
                                  sizeof(http->input) - input.size, http->deadline_ms, &size);
        http->input_begin = 0;
        http->input_end = input.size + size;
        if (err == ERR_CLOSED && http_response_is_complete(&http->response))
            http->response.stage = HTTP_RESPONSE_DONE;
        else if (err)
            return fail_io(http, err);
    }
}

static enum cli_exit start(struct cli_http *http, const char *request, struct slice body,
                           bool has_deadline)
{
    enum http_response_next next;
    struct slice part;
    http->response = (struct http_response){.on_field = on_field};
    http->input_begin = http->input_end = 0;
    http->error = http->note = SLICE_NULL;
    enum cli_exit result = open_connection(http);
    if (!result)
        result = send_all(http, request, body);
    http->deadline_ms = has_deadline ? cli_conn_now_ms() + http->cli->timeout_ms : INT64_MAX;
    if (!result)
        result = read_next(http, &next, &part);
    if (http->on_progress)
        http->on_progress(http, NULL);
    http->status = (int)http->response.status;
    return result;
}

enum cli_exit cli_http_post(struct cli_http *http, const char *path, struct slice body)
{
    /* A query may take a long time, so only an explicit --timeout applies. */
    return start(http, cli_words(http->cli, "POST %s", path), body,
                 cli_flags_has(&http->cli->flags, CLI_FLAG_TIMEOUT));
}

enum cli_exit cli_http_read(struct cli_http *http, struct text *out, bool *out_is_eof)
{
    enum http_response_next next;
    struct slice part;
    do {
        enum cli_exit result = read_next(http, &next, &part);
        if (result)
            return result;
        if (next == HTTP_RESPONSE_BODY)
            text_add(out, part);
        if (out->failed)
            cli_out_of_memory();
        if (out->size > BODY_SIZE_MAX)
            return fail_unreachable(http, "the response is too long");
    } while (http->response.left > 0 && next == HTTP_RESPONSE_BODY);
    *out_is_eof = next == HTTP_RESPONSE_ENDS;
    return CLI_OK;
}

enum cli_exit cli_http_call(struct cli_http *http, const char *request, struct slice body,
                            struct slice *out)
{
    struct text text = {0};
    bool is_eof = false;
    enum cli_exit result = start(http, request, body, true);
    while (!result && !is_eof)
        result = cli_http_read(http, &text, &is_eof);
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
