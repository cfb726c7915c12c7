// Collects a traced message's events from all cores and publishes them as nats-server does.
// SPDX-License-Identifier: Apache-2.0
//
// A trace has one part for each place that the message reaches: the publisher's core, other cores
// and streams. Complete parts return to the publisher's core, and the last one publishes the event.
#include "nats/delivery/trace.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/subject.h"
#include "lib/bus/bus.h"
#include "lib/wire/nats_headers.h"
#include "nats/delivery/account_import.h"
#include "nats/delivery/account_interest.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/reply.h"
#include "nats/delivery/share.h"
#include "nats/delivery/trace_encoding.h"
#include "nats/delivery/trace_headers.h"

#define KIND_ROUTE   1
#define KIND_GATEWAY 2
#define HOP_HEADER   "Nats-Trace-Hop"
#define HOP_SIZE_MAX 64

/* State shared by all parts of a trace. */
struct root {
    uint32_t home;          /* the publisher's core */
    uint32_t account;       /* account in which the event is published */
    _Atomic uint32_t parts; /* number of incomplete parts */
    _Atomic uint32_t hops;  /* number of peers that got the message */
    bool is_only;
    enum nats_trace_encoding encoding;
    struct text error;  /* why the publish was refused; empty if it was not */
    struct text start;  /* the request and its ingress event, which is still open */
    struct text events; /* each preceded by a comma */
    size_t to_size;
    uint8_t to[] COUNTED_BY(to_size); /* destination subject of the event */
};

struct nats_trace {
    struct core_message message;
    struct root *root;
    struct core *core;
    struct text events;
    struct json_writer writer; /* appends to events */
    struct bus_trace service;
    uint32_t exporter; /* the account whose stream import the message has taken; 0 if none */
};

/* --- the message ------------------------------------------------------------------------------ */

static void add_start(struct json_writer *w, const char *type, struct core *core)
{
    json_object(w, NULL);
    json_text(w, "type", type);
    nats_describe_time(w, "ts", core_wall_ms(core));
}

static void add_conn(struct json_writer *w, const struct nats_conn *conn)
{
    int server_kind = conn->via & NATS_VIA_GATEWAY ? KIND_GATEWAY : KIND_ROUTE;
    json_int(w, "kind", conn->is_route ? server_kind : 0);
    json_uint(w, "cid", conn->id);
    json_string_nonempty(w, "name", conn->connect.name);
}

static void describe(const struct nats_conn *conn, const struct wire_nats_request *request,
                     struct json_writer *w)
{
    uint64_t size; /* only the headers of a message above max_payload are there */
    if (!text_parse_u64(request->size_text, &size))
        size = request->payload.size;
    json_object(w, "request");
    nats_trace_headers_write(w, "header", slice_make(request->payload.data, request->header_size));
    json_uint(w, "msgsize", size);
    json_end(w);
    json_array(w, "events");
    add_start(w, "in", conn->home->core);
    add_conn(w, conn);
    json_string(w, "acc", conn->principal->account);
    json_string(w, "subj", request->subject);
}

/* --- parts ------------------------------------------------------------------------------------ */

static struct nats_trace *part_new(struct root *root, struct core *core)
{
    struct nats_trace *part = calloc(1, sizeof(*part));
    if (!part)
        return NULL;
    part->root = root;
    part->core = core;
    part->writer = (struct json_writer){.out = &part->events, .style = JSON_PLAIN};
    atomic_fetch_add(&root->parts, 1);
    return part;
}

static void publish(struct nats_core *home, const struct root *root)
{
    struct nats_reply_sender sender = {.home = home, .account = root->account};
    struct text json = {0};
    struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
    json_object(w, NULL);
    nats_describe_server(home, false, w);
    json_raw(w, NULL, text_slice(&root->start));
    json_string_nonempty(w, "error", text_slice(&root->error));
    text_add_text(&json, "}");
    text_add(&json, text_slice(&root->events));
    text_add_text(&json, "]");
    json_uint_nonzero(w, "hops", atomic_load(&root->hops));
    text_add_text(&json, "}");
    struct slice header = nats_trace_encoding_apply(root->encoding, &json);
    struct bus_outbound_message outbound = {
        .account = root->account,
        .to = slice_make(root->to, root->to_size),
        .header = header,
        .payload = text_slice(&json),
    };
    if (json.failed || root->start.failed || root->events.failed)
        metric_add(&home->counters.dropped, 1);
    else
        (void)nats_reply_publish(&sender, &outbound);
    nats_reply_end(&sender);
    text_deinit(&json);
}

static void part_returns(struct core *core, struct core_message *message)
{
    struct nats_trace *part = CONTAINER_OF(message, struct nats_trace, message);
    struct root *root = part->root;
    text_add(&root->events, text_slice(&part->events));
    root->events.failed |= part->events.failed;
    text_deinit(&part->events);
    free(part);
    if (atomic_fetch_sub(&root->parts, 1) > 1)
        return;
    publish(nats_state_of(core), root);
    text_deinit(&root->start);
    text_deinit(&root->events);
    text_deinit(&root->error);
    free(root);
}

void nats_trace_end(struct nats_core *home, struct nats_trace *trace)
{
    if (!trace)
        return;
    trace->message.run = part_returns;
    if (trace->root->home == core_id(home->core))
        part_returns(home->core, &trace->message);
    else
        core_send(home->core, trace->root->home, &trace->message);
}

void nats_trace_arrive(struct nats_core *home, struct nats_trace *trace)
{
    trace->core = home->core;
}

struct nats_trace *nats_trace_fork(struct nats_trace *trace)
{
    struct nats_trace *part = trace ? part_new(trace->root, trace->core) : NULL;
    if (part)
        part->exporter = trace->exporter;
    return part;
}

void nats_trace_set_exporter(struct nats_trace *trace, uint32_t account)
{
    if (trace)
        trace->exporter = account;
}

bool nats_trace_is_only(const struct nats_trace *trace)
{
    return trace->root->is_only;
}

struct nats_trace *nats_trace_new(struct nats_conn *conn, const struct wire_nats_request *request,
                                  struct slice to, bool is_only)
{
    struct slice block = slice_make(request->payload.data, request->header_size);
    struct root *root = malloc(sizeof(*root) + to.size);
    if (!root)
        return NULL;
    *root = (struct root){.home = core_id(conn->home->core),
                          .account = conn->account,
                          .is_only = is_only,
                          .encoding = nats_trace_encoding_choose(block),
                          .to_size = to.size};
    memcpy(root->to, to.data, to.size);
    text_init(&root->start);
    text_init(&root->events);
    describe(conn, request, JSON_WRITER(&root->start, JSON_PLAIN));
    struct nats_trace *part = part_new(root, conn->home->core);
    if (!part) {
        text_deinit(&root->start);
        free(root);
    }
    return part;
}

/* --- events ----------------------------------------------------------------------------------- */

void nats_trace_refuse(struct nats_trace *trace, struct slice reason)
{
    if (trace->root->error.size == 0)
        text_add(&trace->root->error, reason);
}

static struct json_writer *event(struct nats_trace *trace, const char *type)
{
    text_add_text(&trace->events, ",");
    add_start(&trace->writer, type, trace->core);
    return &trace->writer;
}

void nats_trace_map(struct nats_trace *trace, struct slice subject)
{
    struct json_writer *w = event(trace, "sm");
    json_string(w, "to", subject);
    json_end(w);
}

void nats_trace_import(struct nats_trace *trace, bool is_service, struct slice account,
                       struct slice from, struct slice to)
{
    struct json_writer *w = event(trace, is_service ? "si" : "se");
    json_string(w, "acc", account);
    if (is_service)
        json_string(w, "from", from);
    json_string(w, "to", to);
    json_end(w);
}

void nats_trace_api(struct nats_trace *trace, struct slice subject)
{
    struct slice system = nats_state_of(trace->core)->config->system_account;
    struct slice prefix = SLICE_LITERAL("$JS.API.");
    if (subject.size > prefix.size && memcmp(subject.data, prefix.data, prefix.size) == 0)
        nats_trace_import(trace, true, system, subject, subject);
}

/* A subscription that an imported stream reaches is shown in the exporter's subjects. */
static void add_filter(struct nats_trace *trace, const struct nats_message *message,
                       struct slice filter)
{
    const struct nats_import_route *at =
        trace->exporter ? nats_account_state_routes(nats_state_of(trace->core), trace->exporter)
                        : NULL;
    while (at && (at->is_service || at->to->shared->number != message->account ||
                  !subject_matches(nats_conn_address(message), at->to_filter) ||
                  !subject_collide(filter, at->to_filter)))
        at = at->next;
    struct text exported = {0};
    if (at)
        nats_account_interest_unmap(at, filter, &exported);
    json_string(&trace->writer, "sub", at ? text_slice(&exported) : filter);
    text_deinit(&exported);
}

void nats_trace_deliver(struct nats_trace *trace, const struct nats_message *message,
                        const struct nats_sub *sub, const char *reason)
{
    struct json_writer *w = event(trace, "eg");
    add_conn(w, sub->conn);
    if (message->account != trace->root->account)
        json_string_nonempty(w, "acc",
                             nats_account_state_name(nats_state_of(trace->core), message->account));
    add_filter(trace, message, interest_subject(&sub->interest));
    json_string_nonempty(w, "queue", nats_share_group_name(interest_queue(&sub->interest)));
    if (reason)
        json_text(w, "error", reason);
    json_end(w);
}

/* The peer publishes its event in the account that the message has entered, where the client must
 * not choose a subject. Appends the header lines with a destination that leads back, and returns
 * the number of bytes of the block that they replace. */
static size_t redirect(struct nats_trace *trace, uint32_t account, struct slice block,
                       struct text *out)
{
    const struct root *root = trace->root;
    struct wire_nats_headers headers;
    struct wire_nats_header header;
    size_t size = 0;
    if (wire_nats_headers_start(block, &headers) != ERR_OK)
        return 0;
    text_add_text(out, NATS_TRACE_DEST ": ");
    nats_account_import_relay(nats_state_of(trace->core), account, root->account,
                              slice_make(root->to, root->to_size), out);
    text_add_text(out, "\r\n");
    while (wire_nats_headers_next(&headers, &header)) {
        size += header.line.size;
        if (!slice_equal_text(header.name, NATS_TRACE_DEST) &&
            (root->is_only || !slice_equal_text(header.name, NATS_TRACE_ONLY)))
            text_add(out, header.line);
    }
    return size;
}

/* parent is the number of the hop by which the message has come, or a null slice. */
static bool forward(struct nats_trace *trace, const struct nats_trace_route *route,
                    struct slice parent, struct slice payload, struct text *out)
{
    const uint8_t *end = memmem(payload.data, payload.size, "\r\n", 2);
    size_t first_size = end ? (size_t)(end - payload.data) + 2 : 0;
    bool is_sent = route->traces || !trace->root->is_only;
    struct json_writer *w = event(trace, "eg");
    json_int(w, "kind", route->is_gateway ? KIND_GATEWAY : KIND_ROUTE);
    json_uint(w, "cid", route->id);
    json_string(w, "name", route->name);
    text_add(out, slice_make(payload.data, first_size));
    if (route->traces) {
        unsigned hop = atomic_fetch_add(&trace->root->hops, 1) + 1;
        char number[HOP_SIZE_MAX + 16];
        (void)snprintf(number, sizeof(number), "%.*s%s%u", (int)parent.size,
                       (const char *)slice_or_empty(parent).data, parent.size > 0 ? "." : "", hop);
        json_text(w, "hop", number);
        text_add_format(out, HOP_HEADER ": %s\r\n", number);
    }
    if (is_sent && route->account != trace->root->account) {
        struct slice block = slice_make(payload.data, route->header_size);
        first_size += redirect(trace, route->account, block, out);
    }
    if (!is_sent)
        json_text(w, "error", "Not delivered because remote does not support message tracing");
    json_end(w);
    text_add(out, slice_make(payload.data + first_size, payload.size - first_size));
    return is_sent;
}

/* A message from a gateway has a hop already, below which the next ones are numbered. */
bool nats_trace_forward(struct nats_trace *trace, const struct nats_trace_route *route,
                        struct slice payload, struct text *out)
{
    struct wire_nats_headers headers;
    struct wire_nats_header hop;
    bool has_hop = false;
    if (wire_nats_headers_start(slice_make(payload.data, route->header_size), &headers) == ERR_OK)
        while (!has_hop && wire_nats_headers_next(&headers, &hop))
            has_hop = slice_equal_text(hop.name, HOP_HEADER) && hop.value.size <= HOP_SIZE_MAX;
    if (!has_hop)
        return forward(trace, route, SLICE_NULL, payload, out);
    struct nats_trace_route shorter = *route;
    struct text rest = {0};
    size_t start = (size_t)(hop.line.data - payload.data), end = start + hop.line.size;
    shorter.header_size -= (uint32_t)hop.line.size;
    text_add(&rest, slice_make(payload.data, start));
    text_add(&rest, slice_make(payload.data + end, payload.size - end));
    out->failed |= rest.failed;
    bool is_sent = rest.failed || forward(trace, &shorter, hop.value, text_slice(&rest), out);
    text_deinit(&rest);
    return is_sent;
}

/* --- services --------------------------------------------------------------------------------- */

static void served(struct bus_trace *service, const struct bus_store_result *stored)
{
    struct nats_trace *trace = CONTAINER_OF(service, struct nats_trace, service);
    struct json_writer *w = event(trace, "js");
    json_string(w, "stream", stored->stream);
    json_string(w, "subject", stored->subject);
    json_flag(w, "nointerest", stored->lacks_interest);
    json_string_nonempty(w, "error", stored->reason);
    json_end(w);
    nats_trace_end(nats_state_of(trace->core), trace);
}

struct bus_trace *nats_trace_service(struct nats_trace *trace)
{
    struct nats_trace *part = nats_trace_fork(trace);
    if (!part)
        return NULL;
    part->service = (struct bus_trace){.is_only = trace->root->is_only, .done = served};
    return &part->service;
}

void nats_trace_service_cancel(struct bus_trace *service)
{
    struct nats_trace *trace = service ? CONTAINER_OF(service, struct nats_trace, service) : NULL;
    if (trace)
        nats_trace_end(nats_state_of(trace->core), trace);
}
