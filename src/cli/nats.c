// Connects to a NATS server, authenticates and sends one request.
// SPDX-License-Identifier: Apache-2.0
#include "cli/nats.h"

#include <stdlib.h>

#include "cli/cluster.h"
#include "cli/link.h"
#include "cli/secure.h"
#include "wire/nats_json.h"

#define LINE_SIZE_MAX   ((size_t)64 << 10)
#define ANSWER_SIZE_MAX ((uint64_t)64 << 20)

/* --- address ---------------------------------------------------------------------------------- */

/* Strips "nats://" or "tls://", and extracts the credentials before '@'. */
static struct slice take_login(struct cli *cli, struct slice text, struct cli_nats_place *out)
{
    static const char *const schemes[] = {"nats://", "tls://"};
    for (size_t i = 0; i < COUNT_OF(schemes); i++) {
        size_t size = strlen(schemes[i]);
        if (text.size >= size && memcmp(text.data, schemes[i], size) == 0)
            text = slice_make(text.data + size, text.size - size);
    }
    const uint8_t *at = text.size > 0 ? memrchr(text.data, '@', text.size) : NULL;
    if (!at)
        return text;
    struct slice login = slice_make(text.data, (size_t)(at - text.data));
    const uint8_t *colon = login.size > 0 ? memchr(login.data, ':', login.size) : NULL;
    if (colon) {
        out->user = slice_make(login.data, (size_t)(colon - login.data));
        out->password = slice_make(colon + 1, (size_t)(at - colon - 1));
    } else {
        out->token = login;
    }
    return slice_make(at + 1, (size_t)(text.data + text.size - at - 1));
}

bool cli_nats_find(struct cli *cli, struct cli_nats_place *out)
{
    const char *told = cli_flags_text(&cli->flags, CLI_FLAG_NATS, getenv("NATS_URL"));
    struct cli_ask_address address = {.port = "4222"};
    *out = (struct cli_nats_place){.told = told && *told ? told : NULL};
    struct slice first = slice_text(out->told ? out->told : cli->bootstrap);
    const uint8_t *comma = memchr(first.data, ',', first.size);
    if (comma)
        first.size = (size_t)(comma - first.data);
    if (!cli_ask_parse_address(take_login(cli, first, out), "4222", &cli->arena, &address))
        return false;
    out->host = address.host;
    out->port = out->told ? address.port : "4222";
    return true;
}

/* --- protocol --------------------------------------------------------------------------------- */

struct talk {
    struct cli *cli;
    struct cli_nats_place place;
    struct cli_link link;
    int64_t deadline_ms;
    char *line;
};

static enum cli_exit unreachable(const struct talk *talk, const char *why)
{
    const char *fix =
        talk->place.told ? NULL : "specify another address with --nats HOST:PORT or NATS_URL";
    return cli_fail(talk->cli, CLI_UNREACHABLE, fix,
                    "request to the NATS server at %s:%s failed: %s", talk->place.host,
                    talk->place.port, why);
}

/* Returns true if the named boolean field of the server's INFO is true. */
static bool tells(struct slice info, const char *name)
{
    struct wire_nats_json json;
    struct wire_nats_json_token token;
    bool is_it = false;
    wire_nats_json_init(&json, info);
    while (wire_nats_json_next(&json, &token) == ERR_OK && token.kind != WIRE_NATS_JSON_DONE) {
        if (is_it)
            return token.kind == WIRE_NATS_JSON_TRUE;
        is_it = token.is_key && token.depth == 1 && slice_equal_text(token.raw, name);
    }
    return false;
}

static void add_option(struct text *out, const char *name, struct slice value)
{
    if (!value.data)
        return;
    text_add_format(out, ",\"%s\":", name);
    text_add_json(out, value);
}

static enum cli_exit greet(struct talk *talk)
{
    struct cli *cli = talk->cli;
    struct diag diag = {""};
    struct cli_secure *secure = NULL;
    struct cli_ask_address address = {.host = talk->place.host, .port = talk->place.port};
    if (cli_link_connect(&address, cli->timeout_ms, &talk->link, &diag))
        return unreachable(talk, diag.text);
    talk->deadline_ms = cli_link_now_ms() + cli->timeout_ms;
    enum err err = cli_link_read_line(&talk->link, talk->deadline_ms, talk->line, LINE_SIZE_MAX);
    if (err || strncmp(talk->line, "INFO ", 5) != 0)
        return unreachable(talk, err == ERR_TIMEOUT ? "no response"
                                                    : "the response is not from a NATS server");
    if (!tells(slice_text(talk->line + 5), "tls_required"))
        return CLI_OK;
    enum cli_exit result = cli_secure_open(cli, &secure);
    if (!result && !secure)
        result = cli_fail(cli, CLI_USAGE, "add -X security.protocol=ssl -X ssl.ca.location=FILE",
                          "the NATS server requires TLS");
    address.secure = secure;
    if (!result && cli_link_secure(&talk->link, &address, cli->timeout_ms, &diag))
        result = unreachable(talk, diag.text);
    cli_secure_close(secure);
    return result;
}

static enum cli_exit ask(struct talk *talk, const char *subject, struct slice body)
{
    struct text text;
    text_init(&text);
    text_add_text(&text, "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true,"
                         "\"protocol\":1,\"name\":\"leat\",\"lang\":\"c\",\"version\":\"" //
                  LEAT_VERSION "\"");
    add_option(&text, "user", talk->place.user);
    add_option(&text, "pass", talk->place.password);
    add_option(&text, "auth_token", talk->place.token);
    text_add_format(&text, "}\r\nSUB _INBOX.leat.%lld 1\r\nPUB %s _INBOX.leat.%lld %zu\r\n",
                    (long long)talk->deadline_ms, subject, (long long)talk->deadline_ms, body.size);
    text_add(&text, body);
    text_add_text(&text, "\r\n");
    enum err err = text.failed ? ERR_NO_MEMORY
                               : cli_link_send(&talk->link, text_slice(&text), talk->deadline_ms);
    text_deinit(&text);
    return err ? unreachable(talk, err_text(err)) : CLI_OK;
}

/* Reads the reply after its line "MSG subject sid size" or "HMSG subject sid headers size". */
static enum cli_exit read_answer(struct talk *talk, struct slice *out)
{
    bool has_header = talk->line[0] == 'H';
    struct slice size_text = slice_text(strrchr(talk->line, ' ') + 1);
    uint64_t size;
    if (!text_parse_u64(size_text, &size) || size > ANSWER_SIZE_MAX)
        return unreachable(talk, "the response is not from a NATS server");
    uint8_t *data = cli_alloc(talk->cli, size + 2, 1);
    enum err err = cli_link_receive(&talk->link, data, size + 2, talk->deadline_ms);
    if (err)
        return unreachable(talk, err_text(err));
    if (has_header) /* a status reply (no responders), without a payload */
        return unreachable(talk, "JetStream is not enabled on the server, or not for this account");
    *out = slice_make(data, size);
    return CLI_OK;
}

static enum cli_exit listen(struct talk *talk, struct slice *out)
{
    for (;;) {
        enum err err =
            cli_link_read_line(&talk->link, talk->deadline_ms, talk->line, LINE_SIZE_MAX);
        if (err)
            return unreachable(talk, err == ERR_TIMEOUT ? "no response" : err_text(err));
        if (strncmp(talk->line, "MSG ", 4) == 0 || strncmp(talk->line, "HMSG ", 5) == 0)
            return read_answer(talk, out);
        if (strncmp(talk->line, "-ERR ", 5) == 0)
            return cli_fail(
                talk->cli, CLI_DENIED,
                "give credentials with --nats nats://USER:PASSWORD@HOST:PORT, or in NATS_URL",
                "the NATS server reported an error: %s", talk->line + 5);
        if (strcmp(talk->line, "PING") == 0 &&
            cli_link_send(&talk->link, SLICE_LITERAL("PONG\r\n"), talk->deadline_ms))
            return unreachable(talk, "the connection was lost");
    }
}

enum cli_exit cli_nats_request(struct cli *cli, const char *subject, struct slice body,
                               struct slice *out)
{
    struct talk talk = {.cli = cli, .link = {.fd = -1}, .line = cli_alloc(cli, LINE_SIZE_MAX, 1)};
    if (!cli_nats_find(cli, &talk.place))
        return cli_fail(cli, CLI_USAGE, "use the form HOST:PORT or nats://USER:PASSWORD@HOST:PORT",
                        "'%s' is not a NATS address", talk.place.told);
    enum cli_exit result = greet(&talk);
    if (!result)
        result = ask(&talk, subject, body);
    if (!result)
        result = listen(&talk, out);
    cli_link_close(&talk.link);
    return result;
}
