// A NATS client of the model: its connection to any node, and its rounds of requests.
// SPDX-License-Identifier: Apache-2.0
//
// In each round a client sends some requests, and waits for their responses or a timeout. Responses
// that arrive after their round are still checked.
#pragma once

#include "lib/reactor/dial.h"
#include "lib/wire/nats_headers.h"
#include "sim/jetstream_model_history.h"
#include "sim/jetstream_model_node.h"

#define REQUESTS_MAX   262144
#define UNACKED_MAX    4
#define TIMEOUT_MS_MAX 6000
#define PAUSE_MS_MAX   800

struct client;
struct request;

struct response {
    struct slice subject;
    struct slice reply;
    struct slice headers;
    struct slice data;
    int status; /* 0 if it has none */
};

/* Checks a response, and returns true if it is the last one for the request. */
typedef bool (*response_fn)(struct client *client, struct request *request,
                            const struct response *response);

struct request {
    response_fn take;
    enum stream_id stream;
    int subject;
    uint64_t seq;
    uint64_t number; /* its meaning depends on take */
    uint64_t sent_at;
    bool is_done;
    bool is_ok; /* it has had a definite result */
};

struct clients {
    struct host host;
    struct history history;
    struct request requests[REQUESTS_MAX]; /* from 1 */
    uint32_t request_count;
    unsigned node_count;
    uint64_t hurry_until_ns; /* no client pauses before this time */
    bool is_ending;          /* clients only complete what they have begun */
    uint64_t ok_count;
    uint64_t timeout_count;
};

struct client {
    struct clients *all;
    unsigned number;
    enum stream_id stream;
    void (*act)(struct client *client); /* begins a round; NULL if the test sends the requests */
    void *arg;
    struct conn *conn;
    struct dial *dial;
    struct core_timer timer;
    uint32_t round_first; /* the first request of the round */
    unsigned waiting_count;
    uint64_t ok_at; /* sent_at of the last request that had a definite result */
    uint32_t unacked[UNACKED_MAX];
    uint64_t revisions[SUBJECTS];
};

static inline uint64_t client_dice(const struct client *client, uint64_t below)
{
    return dice(client->all->host.world, below);
}

static inline void client_wake_in(struct client *client, uint64_t ms)
{
    struct host *host = &client->all->host;
    core_timer_set(host->core, &client->timer, host->world->now_ns + ms * MS);
    host_wake(host);
}

static inline void client_pause(struct client *client)
{
    bool hurries = client->all->host.world->now_ns < client->all->hurry_until_ns;
    client_wake_in(client, 1 + client_dice(client, hurries ? 10 : PAUSE_MS_MAX));
}

/* --- requests --------------------------------------------------------------------------------- */

struct outgoing {
    const char *subject;
    const char *headers; /* lines with their ends, or NULL */
    const char *data;
    bool is_pull; /* its responses have other subjects, so it needs a subscription of its own */
};

/* Sends a message. With request.take, it has a reply subject and the round waits for it. */
static inline struct request *client_send(struct client *client, struct request request,
                                          struct outgoing out)
{
    struct clients *all = client->all;
    uint32_t id = ++all->request_count;
    char reply[32] = "";
    struct text text;
    ENSURE(all->host.world, id < REQUESTS_MAX);
    request.sent_at = ++all->history.clock;
    all->requests[id] = request;
    client->waiting_count += request.take != NULL;
    if (request.take)
        (void)snprintf(reply, sizeof(reply), "_%c.%u.%u", out.is_pull ? 'P' : 'I', client->number,
                       id);
    text_init(&text);
    if (out.is_pull)
        text_add_format(&text, "SUB %s %u\r\n", reply, id);
    size_t size = out.headers ? strlen(out.headers) + strlen("NATS/1.0\r\n\r\n") : 0;
    if (out.headers)
        text_add_format(&text, "HPUB %s %s %zu %zu\r\nNATS/1.0\r\n%s\r\n", out.subject, reply, size,
                        size + strlen(out.data), out.headers);
    else
        text_add_format(&text, "PUB %s %s %zu\r\n", out.subject, reply, strlen(out.data));
    text_add_format(&text, "%s\r\n", out.data);
    TRACE(&all->host, "%u > %u %s %.70s", client->number, id, out.subject, out.data);
    (void)conn_write(client->conn, text_slice(&text));
    text_deinit(&text);
    return &all->requests[id];
}

/* Returns the nth token of a subject or line, counted from its end. */
static inline struct slice token_from_end(struct slice text, char separator, unsigned n)
{
    size_t end = text.size, start;
    for (;; end = start - 1) {
        for (start = end; start > 0 && text.data[start - 1] != separator;)
            start--;
        if (n-- == 0 || start == 0)
            return slice_make(text.data + start, end - start);
    }
}

/* Returns the number at the start of the text, or 0. */
static inline uint64_t number_in(struct slice text)
{
    uint64_t number = 0;
    for (size_t i = 0; i < text.size && text.data[i] >= '0' && text.data[i] <= '9'; i++)
        number = number * 10 + (uint64_t)(text.data[i] - '0');
    return number;
}

static inline void response_take(struct client *client, uint64_t sid, struct response *response)
{
    struct clients *all = client->all;
    uint64_t id = sid ? sid : number_in(token_from_end(response->subject, '.', 0));
    struct wire_nats_headers headers;
    ENSURE(all->host.world, id > 0 && id <= all->request_count);
    struct request *request = &all->requests[id];
    if (wire_nats_headers_start(response->headers, &headers) == ERR_OK)
        response->status = headers.status;
    TRACE(&all->host, "%u < %u %d %.*s %.*s", client->number, (unsigned)id, response->status,
          (int)response->reply.size, (const char *)response->reply.data,
          (int)MIN(response->data.size, 150), (const char *)response->data.data);
    all->history.clock++;
    if (request->is_done || !request->take(client, request, response))
        return;
    request->is_done = true;
    all->ok_count += request->is_ok;
    client->ok_at = request->is_ok ? MAX(client->ok_at, request->sent_at) : client->ok_at;
    if (sid) {
        char line[32];
        (void)snprintf(line, sizeof(line), "UNSUB %u\r\n", (unsigned)sid);
        (void)conn_write(client->conn, slice_text(line));
    }
    if (id >= client->round_first && --client->waiting_count == 0)
        client_pause(client);
}

/* --- the connection --------------------------------------------------------------------------- */

/* Takes a MSG or HMSG whose first line has line.size bytes. */
static inline struct conn_taken message_take(struct client *client, struct slice input,
                                             struct slice line)
{
    unsigned sizes = line.data[0] == 'H' ? 2 : 1, spaces = 0;
    size_t size = number_in(token_from_end(line, ' ', 0));
    size_t headers_size = sizes == 2 ? number_in(token_from_end(line, ' ', 1)) : 0;
    const uint8_t *body = input.data + line.size + 2;
    if (input.size < line.size + size + 4)
        return (struct conn_taken){0, line.size + size + 4};
    for (size_t i = 0; i < line.size; i++)
        spaces += line.data[i] == ' ';
    struct response response = {.subject = token_from_end(line, ' ', spaces - 1),
                                .reply = spaces > sizes + 2 ? token_from_end(line, ' ', sizes)
                                                            : SLICE_LITERAL(""),
                                .headers = slice_make(body, headers_size),
                                .data = slice_make(body + headers_size, size - headers_size)};
    response_take(client, number_in(token_from_end(line, ' ', spaces - 2)), &response);
    return (struct conn_taken){line.size + size + 4, 0};
}

static inline struct conn_taken client_on_input(struct conn *conn, struct buf_range range)
{
    struct client *client = conn_state(conn);
    struct slice input = buf_range_slice(range);
    const uint8_t *end = memchr(input.data, '\n', input.size);
    if (!end)
        return (struct conn_taken){0, input.size + 1};
    struct slice line = slice_make(input.data, (size_t)(end - input.data) - 1);
    if (line.data[0] == 'M' || line.data[0] == 'H')
        return message_take(client, input, line);
    if (slice_equal(line, SLICE_LITERAL("PING")))
        (void)conn_write(conn, SLICE_LITERAL("PONG\r\n"));
    return (struct conn_taken){line.size + 2, 0};
}

static inline void round_end(struct client *client)
{
    client->waiting_count = 0;
    client->round_first = client->all->request_count + 1;
}

static inline void client_on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct client *client = conn_state(conn);
    client->conn = NULL;
    round_end(client);
    client_pause(client);
}

static inline void client_dialed(void *arg, struct conn *conn, const char *why)
{
    struct client *client = arg;
    char greeting[128];
    client->dial = NULL;
    client->conn = conn;
    client_wake_in(client, conn ? 0 : 100);
    if (!conn)
        return;
    conn_set_state(conn, client);
    (void)snprintf(greeting, sizeof(greeting),
                   "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\n"
                   "SUB _I.%u.* 0\r\n",
                   client->number);
    (void)conn_write(conn, slice_text(greeting));
}

/* The nodes are the hosts that follow the controller. */
static inline void client_dial(struct client *client)
{
    static const struct conn_ops ops = {.on_input = client_on_input, .on_close = client_on_close};
    static const struct conn_limits limits = {.output_size_max = 16 << 20};
    const struct host *node =
        client->all->host.world->hosts[1 + client_dice(client, client->all->node_count)];
    char host[16];
    (void)snprintf(host, sizeof(host), "10.0.0.%u", node->address);
    TRACE(&client->all->host, "%u connects to %s", client->number, node->name);
    client->dial = dial_start(client->all->host.core, &(struct dial_options){.host = host,
                                                                             .port = NATS_PORT,
                                                                             .timeout_ms = 1000,
                                                                             .ops = &ops,
                                                                             .limits = &limits,
                                                                             .done = client_dialed,
                                                                             .arg = client});
}

static inline void client_timer_run(struct core *core, struct core_timer *timer)
{
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    bool is_late = client->waiting_count > 0;
    if (!client->conn && !client->dial)
        client_dial(client);
    if (!client->conn || !client->act)
        return;
    client->all->timeout_count += is_late;
    round_end(client);
    if (client_dice(client, is_late ? 3 : 100) == 0) {
        conn_abort(client->conn, CONN_CLOSED_BY_US);
        return;
    }
    client->act(client);
    if (client->waiting_count > 0)
        client_wake_in(client, 1000 + client_dice(client, TIMEOUT_MS_MAX - 1000));
    else
        client_pause(client);
}

static inline void client_start(struct client *client, struct clients *all, unsigned number)
{
    client->all = all;
    client->number = number;
    core_timer_init(&client->timer, client_timer_run);
    client_pause(client);
}

/* Makes the clients that pause begin a round now, and keeps all of them busy for a while. */
static inline void clients_hurry(struct client *clients, size_t count, uint64_t ms)
{
    clients->all->hurry_until_ns = clients->all->host.world->now_ns + ms * MS;
    for (size_t i = 0; i < count; i++)
        if (clients[i].waiting_count == 0)
            client_pause(&clients[i]);
}
