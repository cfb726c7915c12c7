// Posts statements to /api/v1/sql, and collects the responses.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/sql_client.h"

#define PATIENCE_STEP_MS 5000

#define BODY_HEAD "{\"format\":\"csv\",\"sql\":\""
#define BODY_END  "\"}"
#define LOGIN     "Authorization: Basic YXBwOmFwcA==\r\n" /* app:app, of the workload rights */

static void finish(struct sql_client *client, bool is_ok, const char *text)
{
    TRACE(&client->peer.sim->clients, "%s %s: %.200s", client->peer.name, is_ok ? "gets" : "fails",
          text);
    client->is_pending = false;
    client->done(client, is_ok, text);
}

static void greet(struct peer *peer)
{
    struct sql_client *client = CONTAINER_OF(peer, struct sql_client, peer);
    /* On a slow disk, a statement takes longer than a client waits, and repetitions queue up. */
    if (client->is_pending && peer->sim->awaited_since != UINT64_MAX)
        peer->more_patience_ms += PATIENCE_STEP_MS;
    if (client->is_pending)
        finish(client, false, "the connection has ended without a response");
}

static struct conn_taken take(struct peer *peer, struct slice input)
{
    struct sql_client *client = CONTAINER_OF(peer, struct sql_client, peer);
    struct slice rest = input, part;
    enum http_response_next next;
    while ((next = http_response_next(&client->response, &rest, &part)) != HTTP_RESPONSE_MORE) {
        REQUIRE(&peer->sim->site.world, client->is_pending && next != HTTP_RESPONSE_INVALID,
                "%s gets an invalid response", peer->name);
        if (next == HTTP_RESPONSE_BODY)
            text_add(&client->body, part);
        if (next != HTTP_RESPONSE_ENDS)
            continue;
        bool is_ok = client->response.status == 200;
        finish(client, is_ok, client->body.size ? client->body.data : "");
        /* A node that is cut off fails for good, or has only old rows. Each failure takes up to 10
         * seconds, so the time that the history allows has room for only a few. */
        if (sim_dice(peer->sim, 4) == 0 || (!is_ok && peer->member->is_retired))
            peer_leave(peer, true);
        return (struct conn_taken){input.size - rest.size, 0};
    }
    return (struct conn_taken){input.size - rest.size, rest.size + 1};
}

static bool act(struct peer *peer)
{
    struct sql_client *client = CONTAINER_OF(peer, struct sql_client, peer);
    if (!client->is_pending)
        client->act(client);
    return client->is_pending;
}

void sql_client_open(struct member *member)
{
    text_add_format(&member->config,
                    "http: 10.0.0.%u:%d\nconsole { trusted_networks: [\"10.0.0.0/8\"] }\n",
                    member->host.address, HTTP_PORT);
}

void sql_client_configure(struct sim *sim)
{
    static bool is_done;
    for (int32_t id = 1; !is_done && id <= sim->hub_count; id++)
        sql_client_open(&sim->site.members[id]);
    is_done = true;
}

void sql_client_start(struct sql_client *client, struct sim *sim, const char *name)
{
    static const struct peer_ops ops = {HTTP_PORT, greet, take};
    client->peer =
        (struct peer){.sim = sim, .name = name, .ops = &ops, .act = act, .only = client->peer.only};
    peer_start(&client->peer);
}

static void head_send(struct sql_client *client, const char *route, size_t body_size)
{
    struct peer *peer = &client->peer;
    client->is_pending = true;
    client->response = (struct http_response){0};
    text_clear(&client->body);
    peer_write(peer, slice_text(FORMAT(
                         "POST /api/v1/%s HTTP/1.1\r\nHost: 10.0.0.%u\r\n%s"
                         "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n",
                         route, peer->member->host.address,
                         strstr(peer->member->config.data, "user: app") ? LOGIN : "", body_size)));
}

void sql_client_send(struct sql_client *client, const char *sql)
{
    struct peer *peer = &client->peer;
    TRACE(&peer->sim->clients, "%s sends %s", peer->name, sql);
    head_send(client, "sql", strlen(BODY_HEAD BODY_END) + strlen(sql));
    peer_write(peer, SLICE_LITERAL(BODY_HEAD));
    peer_write(peer, slice_text(sql));
    peer_write(peer, SLICE_LITERAL(BODY_END));
}

void sql_client_release(struct sql_client *client)
{
    TRACE(&client->peer.sim->clients, "%s releases the bucket", client->peer.name);
    head_send(client, "bucket/release", strlen("{}"));
    peer_write(&client->peer, SLICE_LITERAL("{}"));
}
