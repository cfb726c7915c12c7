// Speaks the NATS protocol for the simulation's clients.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/nats_client.h"

#include <inttypes.h>

#include "lib/base/slice_prefix.h"
#include "lib/json/json.h"
#include "lib/wire/nats_headers.h"

struct slice json_member(struct slice object, const char *key)
{
    struct json_token token;
    if (!json_find(object, key, &token))
        return SLICE_LITERAL("");
    return token.kind == JSON_STRING ? token.raw : token.source;
}

struct slice token_from_end(struct slice text, char separator, unsigned n)
{
    size_t end = text.size, start;
    for (;; end = start - 1) {
        for (start = end; start > 0 && text.data[start - 1] != separator;)
            start--;
        if (n-- == 0 || start == 0)
            return slice_make(text.data + start, end - start);
    }
}

uint64_t number_in(struct slice text)
{
    uint64_t number;
    return text_parse_u64(text, &number) ? number : 0;
}

bool nats_is_success(const struct nats_received *response)
{
    return !response->status && json_member(response->data, "error").size == 0;
}

static struct conn_taken message_take(struct nats_peer *client, struct slice input,
                                      struct slice line)
{
    unsigned sizes = line.data[0] == 'H' ? 2 : 1, spaces = 0;
    size_t size = number_in(token_from_end(line, ' ', 0));
    size_t headers_size = sizes == 2 ? number_in(token_from_end(line, ' ', 1)) : 0;
    const uint8_t *body = input.data + line.size + 2;
    struct wire_nats_headers headers;
    if (input.size < line.size + size + 4)
        return (struct conn_taken){0, line.size + size + 4};
    for (size_t i = 0; i < line.size; i++)
        spaces += line.data[i] == ' ';
    struct nats_received message = {.subject = token_from_end(line, ' ', spaces - 1),
                                    .reply = spaces > sizes + 2 ? token_from_end(line, ' ', sizes)
                                                                : SLICE_LITERAL(""),
                                    .headers = slice_make(body, headers_size),
                                    .data = slice_make(body + headers_size, size - headers_size),
                                    .sid = number_in(token_from_end(line, ' ', spaces - 2))};
    if (wire_nats_headers_start(message.headers, &headers) == ERR_OK)
        message.status = headers.status;
    if (slice_has_prefix_text(message.subject, "_INBOX."))
        message.token = number_in(token_from_end(message.subject, '.', 0));
    client->receive(client, &message);
    return (struct conn_taken){line.size + size + 4, 0};
}

static struct conn_taken take(struct peer *peer, struct slice input)
{
    const uint8_t *end = memchr(input.data, '\n', input.size);
    if (!end)
        return (struct conn_taken){0, input.size + 1};
    struct slice line = slice_make(input.data, (size_t)(end - input.data) - 1);
    if (line.data[0] == 'M' || line.data[0] == 'H')
        return message_take(CONTAINER_OF(peer, struct nats_peer, peer), input, line);
    if (slice_equal(line, SLICE_LITERAL("PING")))
        peer_write(peer, SLICE_LITERAL("PONG\r\n"));
    if (line.data[0] == '-')
        TRACE(&peer->sim->clients, "%s gets %.*s", peer->name, (int)line.size,
              (const char *)line.data);
    return (struct conn_taken){line.size + 2, 0};
}

/* Each connection has an inbox of its own, so an abandoned one takes nothing from its successor. */
static void greet(struct peer *peer)
{
    struct nats_peer *client = CONTAINER_OF(peer, struct nats_peer, peer);
    const char *user = client->user;
    peer_write(peer, slice_text(FORMAT(
                         "CONNECT {%s\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\n"
                         "SUB _INBOX.%s.%" PRIu64 ".* 1\r\n%s",
                         user ? FORMAT("\"user\":\"%s\",\"pass\":\"%s\",", user, user) : "",
                         peer->name, ++client->connection_count,
                         client->filter ? FORMAT("SUB %s 2\r\n", client->filter) : "")));
}

void nats_peer_start(struct nats_peer *client, struct sim *sim, const char *name)
{
    static const struct peer_ops ops = {NATS_PORT, greet, take};
    client->peer.sim = sim;
    client->peer.name = name;
    client->peer.ops = &ops;
    peer_start(&client->peer);
}

void nats_peer_send(struct nats_peer *client, struct nats_outgoing message)
{
    const char *reply = FORMAT("_INBOX.%s.%" PRIu64 ".%" PRIu64, client->peer.name,
                               client->connection_count, message.token);
    const char *block = FORMAT("NATS/1.0\r\n%s\r\n", message.headers ? message.headers : "");
    const char *head = FORMAT("%s %s", message.subject, message.token ? reply : "");
    size_t size = message.data.size;
    peer_write(&client->peer,
               slice_text(message.headers ? FORMAT("HPUB %s %zu %zu\r\n%s", head, strlen(block),
                                                   strlen(block) + size, block)
                                          : FORMAT("PUB %s %zu\r\n", head, size)));
    peer_write(&client->peer, message.data);
    peer_write(&client->peer, SLICE_LITERAL("\r\n"));
}

/* --- the operator's requests ------------------------------------------------------------------ */

static struct {
    struct nats_peer client;
    struct nats_outgoing request; /* its token is 0 once it has succeeded */
    const struct core *core;      /* of the client; sim_clients_end() replaces it */
    uint64_t count;
    uint64_t repeat_ns;
    char lack[512];
} admin;

static bool admin_act(struct peer *peer)
{
    if (admin.request.token && sim_now_ns(peer->sim) >= admin.repeat_ns) {
        admin.repeat_ns = sim_now_ns(peer->sim) + 1000 * MS;
        nats_peer_send(&admin.client, admin.request);
    }
    return admin.request.token != 0;
}

static void admin_receive(struct nats_peer *client, const struct nats_received *message)
{
    if (message->token != admin.request.token)
        return;
    /* The response to an earlier attempt may have been lost. */
    bool is_deleted = strstr(admin.request.subject, ".STREAM.DELETE.") &&
                      number_in(json_member(json_member(message->data, "error"), "code")) == 404;
    if (!nats_is_success(message) && !is_deleted)
        (void)format_into(admin.lack, "%s fails: %d %.*s", admin.request.subject, message->status,
                          (int)message->data.size, (const char *)message->data.data);
    else
        admin.request.token = 0;
}

static const char *admin_lack(struct sim *sim, void *arg)
{
    return admin.request.token ? admin.lack : NULL;
}

void nats_insist(struct sim *sim, struct member *member, const char *verb, const char *body)
{
    struct peer *peer = &admin.client.peer;
    if (admin.core != sim->clients.core) {
        admin.core = sim->clients.core;
        *peer = (struct peer){.act = admin_act};
        admin.client.receive = admin_receive;
        nats_peer_start(&admin.client, sim, "operator");
    }
    if (peer->only != member && peer->dial) {
        dial_cancel(peer->dial);
        peer->dial = NULL;
    }
    if (peer->only != member)
        peer_leave(peer, true);
    peer->only = member;
    admin.request =
        (struct nats_outgoing){FORMAT("$JS.API.%s", verb), ++admin.count, NULL, slice_text(body)};
    admin.repeat_ns = 0;
    TRACE(&sim->clients, "operator sends %s %s", verb, body);
    (void)format_into(admin.lack, "%s gets no response", verb);
    sim_await(sim, admin_lack, NULL);
}
