// Relays JetStream API requests and subscriptions, as a NATS client of the calling user.
// SPDX-License-Identifier: Apache-2.0
//
// /api/v1/jetstream/describe?api=STREAM.INFO.S and /api/v1/jetstream/alter?api=STREAM.PURGE.S take
// the request as body and return the reply. /api/v1/subscribe?subject=S streams JSON lines:
//   {"subject":…,"reply":…,"size":…,"header":BASE64,"data":BASE64}   a message, or its beginning
//   {"skipped":N}   messages that were dropped since the last such line; also a heartbeat
//   {"error":…}     the reason why the subscription has ended
// /api/v1/events/nats?subject=S sends the messages as server-sent events (nats_event.c).
#include <inttypes.h>
#include <stdlib.h>

#include "http/admin/events.h"
#include "http/console/nats_event.h"
#include "http/console/nats_line.h"
#include "http/console/relay.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"

#define REPLY_SIZE_MAX   ((size_t)128 << 20)
#define SHOWN_SIZE_MAX   ((size_t)64 << 10) /* of a message in a subscription */
#define BACKLOG_SIZE_MAX ((size_t)1 << 20)  /* unread output above which messages are skipped */
#define RATE_MAX         1000               /* messages in a second; further ones are skipped */

#define EVENTS_BACKLOG_SIZE_MAX ((size_t)8 << 20) /* a stream of events ends above it */

/* Subscriptions must leave HTTP connections for other users and for health checks. */
#define SUBSCRIPTIONS_MAX      128
#define USER_SUBSCRIPTIONS_MAX 32
#define HEARTBEAT_TICKS        15

struct nats_relay {
    struct console_relay relay;
    size_t unread; /* rest of the current message, which is discarded */
    uint64_t skipped;
    unsigned sent; /* messages in this second */
    unsigned quiet_ticks;
    char publish[]; /* the PUB line of a request; empty for a subscription */
};

/* --- subscriptions ---------------------------------------------------------------------------- */

static void stream_begin(struct console_relay *relay)
{
    const struct admin_http_head head = {
        .status = 200,
        .content_type = relay->has_events ? ADMIN_EVENTS_TYPE : "application/x-ndjson"};
    if (!relay->has_begun)
        admin_begin(relay->call, &head);
    relay->has_begun = true;
}

/* Ends the open object and sends it as a line. */
static bool stream_write(struct console_relay *relay, struct json_writer *w)
{
    json_end(w);
    text_add_text(w->out, "\n");
    stream_begin(relay);
    bool is_written = !w->out->failed && admin_write(relay->call, text_slice(w->out));
    text_deinit(w->out);
    return is_written;
}

/* A slow browser loses messages. It never delays a publisher. */
static void stream_message(struct nats_relay *nats, const struct console_nats_message *message)
{
    if (nats->sent >= RATE_MAX || admin_output_size(nats->relay.call) > BACKLOG_SIZE_MAX ||
        admin_call_exceeds_share(nats->relay.call)) {
        nats->skipped++;
        return;
    }
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "subject", message->subject);
    json_string_nonnull(w, "reply", message->reply);
    json_uint(w, "size", message->size);
    json_base64(w, "header", message->header);
    json_base64(w, "data", message->data);
    nats->sent++;
    nats->skipped += !stream_write(&nats->relay, w);
}

static void stream_tick(struct console_relay *relay)
{
    struct nats_relay *nats = CONTAINER_OF(relay, struct nats_relay, relay);
    nats->sent = 0;
    if (!relay->has_begun || admin_output_size(relay->call) > BACKLOG_SIZE_MAX ||
        (nats->skipped == 0 && ++nats->quiet_ticks < HEARTBEAT_TICKS))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_uint(w, "skipped", nats->skipped);
    if (stream_write(relay, w))
        nats->skipped = nats->quiet_ticks = 0;
}

/* A client that cannot keep up is disconnected like a slow NATS client, so that it knows of the
 * gap.
 */
static void events_message(struct console_relay *relay, const struct console_nats_message *message)
{
    struct text event = {0};
    stream_begin(relay);
    if (message->data.size == message->size)
        console_nats_event_add(&event, message);
    if (event.size == 0 || event.size > EVENTS_BACKLOG_SIZE_MAX)
        console_relay_fail(relay, 503, "A message is too large for an event.");
    else if (admin_output_size(relay->call) + event.size > EVENTS_BACKLOG_SIZE_MAX ||
             admin_call_exceeds_share(relay->call))
        console_relay_fail(relay, 503, "The client reads too slowly.");
    else if (event.failed || !admin_write(relay->call, text_slice(&event)))
        console_relay_fail(relay, 503, err_text(ERR_NO_MEMORY));
    text_deinit(&event);
}

static void events_tick(struct console_relay *relay)
{
    struct nats_relay *nats = CONTAINER_OF(relay, struct nats_relay, relay);
    if (relay->has_begun && ++nats->quiet_ticks % HEARTBEAT_TICKS == 0)
        (void)admin_write(relay->call, SLICE_LITERAL(ADMIN_EVENTS_HEARTBEAT));
}

/* --- replies ---------------------------------------------------------------------------------- */

static void respond(struct console_relay *relay, const struct console_nats_message *reply)
{
    struct admin_http_head head = {.status = 200, .content_type = "application/json"};
    struct json_token error, code;
    if (reply->size == 0 || reply->data.size < reply->size) {
        console_relay_fail(relay, 503,
                           reply->size ? "The response is too large."
                                       : "JetStream is not enabled for this account.");
        return;
    }
    if (json_find(reply->data, "error", &error)) {
        bool is_denied =
            json_find(error.source, "code", &code) && slice_equal_text(code.raw, "403");
        head.status = is_denied ? 403 : 400;
    }
    admin_answer_with(console_relay_finish(relay), &head, reply->data);
}

/* --- input from this server's NATS front end -------------------------------------------------- */

static struct conn_taken take_message(struct nats_relay *nats, struct slice line,
                                      struct slice bytes)
{
    struct console_nats_line head;
    if (!console_nats_line_parse(line, &head)) {
        console_relay_fail(&nats->relay, 502, "A message could not be parsed.");
        return (struct conn_taken){.consumed = bytes.size};
    }
    size_t start = line.size + 2;
    size_t kept = MIN(head.size, nats->relay.has_events ? EVENTS_BACKLOG_SIZE_MAX
                                 : nats->relay.tick     ? SHOWN_SIZE_MAX
                                                        : REPLY_SIZE_MAX);
    if (bytes.size < start + kept)
        return (struct conn_taken){.wanted = start + kept};
    size_t header_kept = MIN(head.header_size, kept);
    const struct console_nats_message message = {
        .subject = head.subject,
        .reply = head.reply,
        .header = slice_make(bytes.data + start, header_kept),
        .data = slice_make(bytes.data + start + header_kept, kept - header_kept),
        .size = head.size - head.header_size,
    };
    if (nats->relay.has_events)
        events_message(&nats->relay, &message);
    else if (nats->relay.tick)
        stream_message(nats, &message);
    else
        respond(&nats->relay, &message);
    nats->unread = head.size - kept + 2;
    return (struct conn_taken){.consumed = start + kept};
}

/* The line is -ERR 'text'. */
static void take_error(struct console_relay *relay, struct slice line)
{
    struct diag diag;
    size_t start = strlen("-ERR '");
    diag_set(&diag, "%.*s", (int)(MAX(line.size, start + 1) - start - 1), line.data + start);
    int status = strstr(diag.text, "Violation") ? 403 : 400;
    bool is_full =
        strstr(diag.text, "connections exceeded") || strstr(diag.text, "subscriptions exceeded");
    if (is_full && admin_is_event_source(relay->call))
        status = 503;
    console_relay_fail(relay, slice_has_prefix_text(line, "-ERR 'Maximum Payload") ? 413 : status,
                       diag.text);
}

/* The subscription was accepted. A request is sent only now, because it would take effect even if
 * its inbox were refused. */
static void take_pong(struct nats_relay *nats)
{
    struct console_relay *relay = &nats->relay;
    if (relay->tick)
        stream_begin(relay);
    else if (conn_write(relay->conn, slice_text(nats->publish)) &&
             conn_write(relay->conn, admin_body(relay->call)))
        (void)conn_write(relay->conn, SLICE_LITERAL("\r\n"));
}

static struct conn_taken on_input(struct console_relay *relay, struct slice bytes)
{
    struct nats_relay *nats = CONTAINER_OF(relay, struct nats_relay, relay);
    if (nats->unread > 0) {
        size_t size = MIN(nats->unread, bytes.size);
        nats->unread -= size;
        return (struct conn_taken){.consumed = size};
    }
    const uint8_t *end = memmem(bytes.data, bytes.size, "\r\n", 2);
    if (!end)
        return (struct conn_taken){0, 0};
    struct slice line = slice_make(bytes.data, (size_t)(end - bytes.data));
    if (slice_has_prefix_text(line, "MSG ") || slice_has_prefix_text(line, "HMSG "))
        return take_message(nats, line, bytes);
    if (slice_has_prefix_text(line, "-ERR '"))
        take_error(relay, line);
    else if (slice_has_prefix_text(line, "PING"))
        (void)conn_write(relay->conn, SLICE_LITERAL("PONG\r\n"));
    else if (slice_has_prefix_text(line, "PONG"))
        take_pong(nats);
    return (struct conn_taken){.consumed = line.size + 2};
}

/* --- the endpoints ---------------------------------------------------------------------------- */

/* Connects and subscribes. `publish` is the PUB line of a request, or empty. */
static void start(struct console *console, struct admin_call *call, struct slice subject,
                  struct slice publish)
{
    const struct console_options *options = &console->options;
    if (!options->nats.admits(options->login_arg, call)) {
        admin_refuse(call, 403,
                     "This operation requires a user that can connect to the NATS port.");
        return;
    }
    struct nats_relay *nats = calloc(1, sizeof(*nats) + publish.size + 1);
    if (!nats) {
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    struct console_relay *relay = &nats->relay;
    *relay = (struct console_relay){
        .call = call, .input = on_input, .has_events = admin_method(call) == ADMIN_GET};
    if (publish.size == 0)
        relay->tick = relay->has_events ? events_tick : stream_tick;
    memcpy(nats->publish, publish.data, publish.size);
    if (!console_relay_open(relay, console, &options->nats))
        return;
    if (relay->tick)
        list_push_back(&console->subscriptions, &relay->node);
    if (conn_write(relay->conn, SLICE_LITERAL("SUB ")) && conn_write(relay->conn, subject))
        (void)conn_write(relay->conn, SLICE_LITERAL(" 1\r\nPING\r\n"));
}

/* Returns false if the text could end a word of a protocol line. */
static bool is_word(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ')
            return false;
    return true;
}

/* Decodes a parameter that becomes a word of a protocol line. Returns false if it is absent or
 * invalid. */
static bool read_subject(struct slice query, const char *name,
                         uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX], struct slice *out)
{
    return admin_http_query(query, name, out) && admin_http_decode(*out, memory, out) &&
           is_word(*out) && subject_is_filter(*out);
}

static bool has_room(struct console *console, const struct security_principal *principal)
{
    size_t count = 0, own_count = 0;
    list_for_each (node, &console->subscriptions) {
        const struct console_relay *relay = LIST_ENTRY(node, struct console_relay, node);
        count++;
        own_count += security_principal_is_same(admin_principal(relay->call), principal);
    }
    return count < SUBSCRIPTIONS_MAX && own_count < USER_SUBSCRIPTIONS_MAX;
}

void console_nats_relay_subscribe(void *arg, struct slice query, struct admin_call *call)
{
    static const struct admin_act denials = {
        .operation = "read", .resource = "subject", .name = "subject"};
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    struct slice subject;
    if (!read_subject(query, "subject", memory, &subject)) {
        admin_refuse(call, 400, "The subject is invalid.");
        return;
    }
    admin_set_audit_action(call, &denials);
    if (has_room(arg, admin_principal(call)))
        start(arg, call, subject, SLICE_LITERAL(""));
    else
        admin_refuse(call, 503, "There are too many open subscriptions. Close one first.");
}

/* The only requests that are relayed. A final dot means that names follow. */
static const struct {
    const char *name;
    enum audit_action action;
} relayed[] = {
    {"STREAM.LIST", AUDIT_EXEMPT_READ},           {"STREAM.INFO.", AUDIT_EXEMPT_READ},
    {"STREAM.WHY.", AUDIT_EXEMPT_READ},           {"STREAM.MSG.GET.", AUDIT_EXEMPT_READ},
    {"CONSUMER.LIST.", AUDIT_EXEMPT_READ},        {"CONSUMER.INFO.", AUDIT_EXEMPT_READ},
    {"STREAM.CREATE.", AUDIT_STREAM_CREATE},      {"STREAM.UPDATE.", AUDIT_STREAM_UPDATE},
    {"STREAM.PURGE.", AUDIT_STREAM_PURGE},        {"STREAM.DELETE.", AUDIT_STREAM_DELETE},
    {"STREAM.MSG.DELETE.", AUDIT_MESSAGE_DELETE}, {"CONSUMER.CREATE.", AUDIT_CONSUMER_CREATE},
    {"CONSUMER.DELETE.", AUDIT_CONSUMER_DELETE},
};

/* Also sets the call's audit action. */
static bool is_relayed(struct admin_call *call, struct slice api, bool is_change)
{
    for (size_t i = 0; i < COUNT_OF(relayed); i++) {
        const char *name = relayed[i].name;
        if (audit_action_is_change(relayed[i].action) == is_change &&
            slice_has_prefix_text(api, name) &&
            (api.size == strlen(name)) != (strrchr(name, '.')[1] == '\0')) {
            admin_set_change(call, relayed[i].action);
            return true;
        }
    }
    return false;
}

/* Prefers _INBOX.USER, the only prefix that a user with a protected inbox may subscribe to. */
static void make_inbox(const struct security_principal *principal, uint64_t id, struct text *out)
{
    text_add_format(out, "_INBOX.%.*s.console.%" PRIx64, (int)principal->name.size,
                    principal->name.data, id);
    struct slice own = text_slice(out);
    if (principal->permissions && is_word(own) && subject_is_literal(own) &&
        security_permissions_subscribe(principal->permissions, own, SLICE_NULL))
        return;
    text_clear(out);
    text_add_format(out, "_INBOX.console.%" PRIx64, id);
}

static void request(struct console *console, struct slice query, struct admin_call *call,
                    bool is_change)
{
    struct core *core = reactor_core(console->options.reactor, 0);
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    struct slice api;
    struct text inbox = {0}, publish = {0};
    if (!read_subject(query, "api", memory, &api) || !is_relayed(call, api, is_change)) {
        admin_refuse(call, 400, "The parameter api is not a request that this endpoint accepts.");
        return;
    }
    make_inbox(admin_principal(call), core_random(core), &inbox);
    text_add_format(&publish, "PUB $JS.API.%.*s ", (int)api.size, api.data);
    text_add(&publish, text_slice(&inbox));
    text_add_format(&publish, " %zu\r\n", admin_body(call).size);
    if (inbox.failed || publish.failed)
        console_fail(call, ERR_NO_MEMORY, "");
    else
        start(console, call, text_slice(&inbox), text_slice(&publish));
    text_deinit(&inbox);
    text_deinit(&publish);
}

void console_nats_relay_describe(void *arg, struct slice query, struct admin_call *call)
{
    static const struct admin_act denials = {
        .operation = "describe", .resource = "stream", .name = "api"};
    admin_set_audit_action(call, &denials);
    request(arg, query, call, false);
}

void console_nats_relay_alter(void *arg, struct slice query, struct admin_call *call)
{
    request(arg, query, call, true);
}
