// Connects to a NATS server, authenticates, and sends one request or publishes messages.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/nats.h"

#include <stdlib.h>

#include "cli/client/cluster.h"
#include "cli/client/conn.h"
#include "cli/client/profiles.h"
#include "cli/client/tls.h"
#include "lib/json/json.h"

#define LINE_SIZE_MAX  ((size_t)64 << 10)
#define REPLY_SIZE_MAX ((uint64_t)64 << 20)

/* --- address ---------------------------------------------------------------------------------- */

/* Strips "nats://" or "tls://", and extracts the credentials before '@'. */
static struct slice parse_credentials(struct cli *cli, struct slice text,
                                      struct cli_nats_address *out)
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

/* Selects the first of the remaining addresses. Changes nothing if that is invalid. */
static bool take_address(struct cli *cli, struct cli_nats_address *place)
{
    struct cli_nats_address next = {.given = place->given, .others = place->others};
    struct cli_ask_address address = {.port = "4222"};
    struct slice text = parse_credentials(cli, cli_ask_next_address(&next.others), &next);
    if (!cli_ask_parse_address(text, "4222", &cli->arena, &address))
        return false;
    next.host = address.host;
    next.port = next.given ? address.port : "4222";
    *place = next;
    return true;
}

bool cli_nats_address_parse(struct cli *cli, struct cli_nats_address *out)
{
    const char *given = cli_profiles_address(cli, CLI_FLAG_NATS, "NATS_URL");
    *out = (struct cli_nats_address){.given = given && *given ? given : NULL};
    out->others = slice_text(out->given ? out->given : cli->bootstrap);
    return take_address(cli, out);
}

enum err cli_nats_connect(struct cli *cli, struct cli_nats_address *place, struct cli_conn *out,
                          struct diag *diag)
{
    enum err err;
    do {
        struct cli_ask_address address = {.host = place->host, .port = place->port};
        err = cli_conn_connect(&address, cli->timeout_ms, out, diag);
    } while (err && place->others.size > 0 && take_address(cli, place));
    return err;
}

/* --- protocol --------------------------------------------------------------------------------- */

struct cli_nats {
    struct cli *cli;
    struct cli_nats_address target;
    struct cli_conn conn;
    int64_t deadline_ms;
    char *line;
    struct text out; /* not sent yet */
};

static enum cli_exit fail_unreachable(const struct cli_nats *session, const char *why)
{
    const char *fix =
        session->target.given ? NULL : "specify another address with --nats HOST:PORT or NATS_URL";
    return cli_fail(session->cli, CLI_UNREACHABLE, fix,
                    "request to the NATS server at %s:%s failed: %s", session->target.host,
                    session->target.port, why);
}

/* Returns true if the named boolean field of the server's INFO is true. */
static bool info_has_flag(struct slice info, const char *name)
{
    struct json_token token;
    return json_find(info, name, &token) && token.kind == JSON_TRUE;
}

static enum cli_exit open_connection(struct cli_nats *session)
{
    struct cli *cli = session->cli;
    struct diag diag = {""};
    struct cli_tls *tls = NULL;
    if (cli_nats_connect(cli, &session->target, &session->conn, &diag))
        return fail_unreachable(session, diag.text);
    struct cli_ask_address address = {.host = session->target.host, .port = session->target.port};
    session->deadline_ms = cli_conn_now_ms() + cli->timeout_ms;
    enum err err =
        cli_conn_read_line(&session->conn, session->deadline_ms, session->line, LINE_SIZE_MAX);
    if (err || strncmp(session->line, "INFO ", 5) != 0)
        return fail_unreachable(
            session, err == ERR_TIMEOUT ? "no response" : "the response is not from a NATS server");
    if (!info_has_flag(slice_text(session->line + 5), "tls_required"))
        return CLI_OK;
    cli_profiles_guard(cli, CLI_FLAG_NATS, session->target.given);
    enum cli_exit result = cli_tls_open(cli, &tls);
    if (!result && !tls)
        result = cli_fail(cli, CLI_USAGE, "add -X security.protocol=ssl -X ssl.ca.location=FILE",
                          "the NATS server requires TLS");
    address.tls = tls;
    if (!result && cli_conn_start_tls(&session->conn, &address, cli->timeout_ms, &diag))
        result = fail_unreachable(session, diag.text);
    cli_tls_close(tls);
    return result;
}

static enum cli_exit flush(struct cli_nats *session)
{
    enum err err = session->out.failed ? ERR_NO_MEMORY
                                       : cli_conn_send(&session->conn, text_slice(&session->out),
                                                       session->deadline_ms);
    text_clear(&session->out);
    return err ? fail_unreachable(session, err_text(err)) : CLI_OK;
}

/* CONNECT is sent with the first operation, because a second write could fail before the server's
 * reason for refusing the login has been read. */
static void add_connect(struct cli_nats *session)
{
    struct json_writer *w = JSON_WRITER(&session->out, JSON_PLAIN);
    text_add_text(&session->out,
                  "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true,"
                  "\"protocol\":1,\"name\":\"leat\",\"lang\":\"c\",\"version\":\"" //
                  LEAT_VERSION "\"");
    json_string_nonnull(w, "user", session->target.user);
    json_string_nonnull(w, "pass", session->target.password);
    json_string_nonnull(w, "auth_token", session->target.token);
    text_add_text(&session->out, "}\r\n");
}

static enum cli_exit send_request(struct cli_nats *session, const char *subject, struct slice body)
{
    text_add_format(&session->out, "SUB _INBOX.leat.%lld 1\r\nPUB %s _INBOX.leat.%lld %zu\r\n",
                    (long long)session->deadline_ms, subject, (long long)session->deadline_ms,
                    body.size);
    text_add(&session->out, body);
    text_add_text(&session->out, "\r\n");
    return flush(session);
}

/* Reads the reply after its line "MSG subject sid size" or "HMSG subject sid headers size". */
static enum cli_exit read_reply(struct cli_nats *session, struct slice *out)
{
    bool has_header = session->line[0] == 'H';
    struct slice size_text = slice_text(strrchr(session->line, ' ') + 1);
    uint64_t size;
    if (!text_parse_u64(size_text, &size) || size > REPLY_SIZE_MAX)
        return fail_unreachable(session, "the response is not from a NATS server");
    uint8_t *data = cli_alloc(session->cli, size + 2, 1);
    enum err err = cli_conn_receive(&session->conn, data, size + 2, session->deadline_ms);
    if (err)
        return fail_unreachable(session, err_text(err));
    if (has_header) /* a status reply (no responders), without a payload */
        return fail_unreachable(session,
                                "JetStream is not enabled on the server, or not for this account");
    *out = slice_make(data, size);
    return CLI_OK;
}

/* Waits for a reply, or for a PONG if `out` is NULL. */
static enum cli_exit await_reply(struct cli_nats *session, struct slice *out)
{
    for (;;) {
        enum err err =
            cli_conn_read_line(&session->conn, session->deadline_ms, session->line, LINE_SIZE_MAX);
        if (err)
            return fail_unreachable(session, err == ERR_TIMEOUT ? "no response" : err_text(err));
        if (!out && strcmp(session->line, "PONG") == 0)
            return CLI_OK;
        if (out &&
            (strncmp(session->line, "MSG ", 4) == 0 || strncmp(session->line, "HMSG ", 5) == 0))
            return read_reply(session, out);
        if (strncmp(session->line, "-ERR ", 5) == 0)
            return cli_fail(
                session->cli, CLI_DENIED,
                strstr(session->line, "Permissions Violation")
                    ? "the user needs permission for this subject"
                    : "give credentials with --nats nats://USER:PASSWORD@HOST:PORT, or in NATS_URL",
                "the NATS server reported an error: %s", session->line + 5);
        if (strcmp(session->line, "PING") == 0 &&
            cli_conn_send(&session->conn, SLICE_LITERAL("PONG\r\n"), session->deadline_ms))
            return fail_unreachable(session, "the connection was lost");
    }
}

enum cli_exit cli_nats_open(struct cli *cli, struct cli_nats **out)
{
    struct cli_nats *session = cli_alloc(cli, 1, sizeof(*session));
    *session =
        (struct cli_nats){.cli = cli, .conn = {.fd = -1}, .line = cli_alloc(cli, LINE_SIZE_MAX, 1)};
    if (!cli_nats_address_parse(cli, &session->target))
        return cli_fail(cli, CLI_USAGE, "use the form HOST:PORT or nats://USER:PASSWORD@HOST:PORT",
                        "'%s' is not a NATS address", session->target.given);
    enum cli_exit result = open_connection(session);
    if (result) {
        cli_nats_close(session);
        return result;
    }
    add_connect(session);
    *out = session;
    return CLI_OK;
}

void cli_nats_close(struct cli_nats *session)
{
    if (!session)
        return;
    cli_conn_close(&session->conn);
    text_deinit(&session->out);
}

enum cli_exit cli_nats_send(struct cli_nats *session, struct slice operations)
{
    text_add(&session->out, operations);
    text_add_text(&session->out, "PING\r\n");
    session->deadline_ms = cli_conn_now_ms() + session->cli->timeout_ms;
    enum cli_exit result = flush(session);
    return result ? result : await_reply(session, NULL);
}

enum cli_exit cli_nats_request(struct cli *cli, const char *subject, struct slice body,
                               struct slice *out)
{
    struct cli_nats *session = NULL;
    enum cli_exit result = cli_nats_open(cli, &session);
    if (!session)
        return result;
    result = send_request(session, subject, body);
    if (!result)
        result = await_reply(session, out);
    cli_nats_close(session);
    return result;
}
