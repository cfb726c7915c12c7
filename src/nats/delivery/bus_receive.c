// Delivers a message to an internal service.
// SPDX-License-Identifier: Apache-2.0

#include "lib/base/slice_prefix.h"
#include "lib/wire/nats_headers.h"
#include "nats/auth/config_leaf.h"
#include "nats/delivery/account_reply.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/trace.h"

/* Delivers a traced message to a service. Services that store messages report the outcome
 * themselves. Of the other services, the trace shows only the JetStream API, which nats-server
 * imports from the system account. */
static bool receive_traced(struct bus_service *service, struct nats_trace *trace,
                           struct bus_message *message)
{
    if (!service->handles_trace) {
        nats_trace_api(trace, message->subject);
        return nats_trace_is_only(trace) || service->receive(service, message);
    }
    message->trace = nats_trace_service(trace);
    if (!message->trace && nats_trace_is_only(trace))
        return true; /* out of memory */
    bool is_taken = service->receive(service, message);
    nats_trace_service_cancel(message->trace);
    return is_taken;
}

/* Returns whether the service gets this message from a peer. */
static bool is_in_reach(const struct bus_service *service, const struct nats_message *message)
{
    if ((message->via & NATS_VIA_CLIENTS_ONLY) ||
        (service->queue.data && !(message->via & NATS_VIA_SERVICE_GROUP)))
        return false;
    return service->reach == BUS_REACH_CLUSTER ||
           (service->reach == BUS_REACH_FOREIGN && (message->via & NATS_VIA_FOREIGN));
}

static void message_set(struct bus_message *out, const struct nats_message *message)
{
    *out = (struct bus_message){
        .account = message->account,
        .subject = message->subject,
        .reply = nats_gateways_reply(message),
        .header_size = message->header_size,
        .asker = message->asker,
        .payload = message->payload,
        .is_forwarded = message->is_forwarded,
        .is_imported = message->via & (NATS_VIA_IMPORT | NATS_VIA_SERVICE_IMPORT),
        .is_from_hub = message->via & NATS_VIA_SPOKE_LINK,
        .is_from_gateway = message->via & NATS_VIA_GATEWAY,
        .is_placed = message->via & NATS_VIA_PLACED,
        .origin = message->origin.is_set ? &message->origin : NULL,
        .sender = nats_bus_sender(message->publisher),
    };
    struct slice headers = slice_make(buf_range_slice(message->payload).data, message->header_size);
    if (message->names_client)
        (void)wire_nats_headers_find(headers, "Nats-Request-Info", &out->client);
    if (message->run_as_size > 0)
        out->run_as = slice_make(headers.data + message->payload.size + 2, message->run_as_size);
}

static bool receive(struct bus_service *service, struct nats_message *message,
                    struct bus_message *received)
{
    bool is_taken = message->trace ? receive_traced(service, message->trace, received)
                                   : service->receive(service, received);
    if (received->is_full) {
        message->met_full = true;
        if (message->publisher)
            nats_stall_begin(message->publisher, NULL);
    }
    return is_taken;
}

bool nats_bus_has_stream(const struct interest_match *match)
{
    for (uint32_t i = 0; i < match->plain_count; i++) {
        const struct nats_sub *sub =
            match->plain[i] ? CONTAINER_OF(match->plain[i], struct nats_sub, interest) : NULL;
        if (sub && !sub->conn && sub->service->is_stream)
            return true;
    }
    return false;
}

static inline bool is_for(struct nats_core *home, const struct bus_service *service,
                          const struct nats_message *message)
{
    if ((message->peer != 0 || (message->via & NATS_VIA_FOREIGN)) && !is_in_reach(service, message))
        return false;
    if ((message->via & NATS_VIA_UNCHOSEN) && service->queue.data)
        return false;
    if ((message->via & NATS_VIA_PLACED) && (service->is_stream || !service->queue.data))
        return false;
    if (service->is_on_every_core && (message->via & NATS_VIA_PARCEL))
        return false;
    if (service->is_stream && (message->via & (NATS_VIA_STORED | NATS_VIA_IMPORT |
                                               NATS_VIA_SERVICE_IMPORT)) == NATS_VIA_STORED)
        return false;
    if (message->origin.is_set && !service->handles_trace)
        return false; /* only streams check whether their creator may read the origin */
    if (message->to.data && message->to.data[0] == '$' && !service->handles_trace)
        return false; /* a consumer's delivery is never a request, whatever its subject */
    if (message->source)
        return false; /* a record read from the log, which services already have */
    if (home->config->leaf && slice_has_prefix_text(message->subject, "$JS.API.") &&
        nats_config_leaf_has_far_api(home->config, message->account))
        return false; /* its error would overtake the response from the other side of a link */
    return !service->is_for_other_domain || nats_answers_is_from_other_domain(home, message);
}

bool nats_bus_may_receive(struct nats_core *home, const struct nats_sub *sub,
                          const struct nats_message *message)
{
    const struct bus_service *service = sub->service;
    const struct bus_message asked = {.account = message->account,
                                      .subject = message->subject,
                                      .reply = message->reply,
                                      .asker = message->asker,
                                      .origin = message->origin.is_set ? &message->origin : NULL};
    return is_for(home, service, message) &&
           (!service->may_receive || service->may_receive(service, &asked));
}

bool nats_bus_receive(struct nats_core *home, const struct nats_sub *sub,
                      struct nats_message *message)
{
    struct bus_service *service = sub->service;
    if (!is_for(home, service, message))
        return false;
    struct bus_message received;
    message_set(&received, message);
    received.is_private = service->is_stream && (home->is_guarded || message->asker != 0) &&
                          nats_answers_is_private(home, message);
    if (received.is_private && (message->asker & BUS_ASKER_EXCLUSIVE) &&
        (message->via & NATS_VIA_ANSWER))
        return false;
    bool is_taken = receive(service, message, &received);
    if (!is_taken || received.pass_tag == 0)
        return is_taken;
    struct nats_trace *trace = message->trace;
    message->trace = service->handles_trace ? trace : NULL; /* otherwise its part is complete */
    is_taken = nats_parcel_add_passed(home, received.pass_core, message, received.pass_tag);
    message->trace = trace;
    return is_taken;
}

void nats_bus_receive_passed(struct nats_core *home, struct nats_message *message, uint64_t tag,
                             unsigned from)
{
    struct bus_message received;
    message_set(&received, message);
    received.pass_tag = tag;
    received.pass_core = from;
    if (home->bus->bus.receiver)
        (void)receive(home->bus->bus.receiver, message, &received);
}

void nats_bus_observe_imported(struct nats_core *home, const struct nats_message *message)
{
    struct bus_observer *observer = home->bus->bus.observer;
    struct slice to = nats_conn_address(message);
    if (observer && nats_account_reply_is_own(home, to))
        observer->arrived(observer, message->account, to,
                          slice_make(buf_range_slice(message->payload).data, message->header_size));
}

bool nats_bus_receive_direct(struct bus_service *service, struct nats_conn *conn,
                             const struct wire_nats_request *request, struct buf_range payload)
{
    struct bus_message received; /* setting every field is faster than zeroing first */
    received.account = conn->account;
    received.subject = request->subject;
    received.reply = request->reply;
    received.header_size = request->header_size;
    received.client = SLICE_NULL;
    received.run_as = SLICE_NULL;
    received.asker = conn->asker;
    received.is_private = false; /* a private request would match the API too */
    received.payload = payload;
    received.is_forwarded = false;
    received.is_imported = false;
    received.is_from_hub = conn->via & NATS_VIA_SPOKE_LINK;
    received.is_from_gateway = false;
    received.is_placed = false;
    received.is_full = false;
    received.origin = NULL;
    received.trace = NULL;
    received.sender = nats_bus_sender(conn);
    received.pass_tag = 0;
    received.pass_core = 0;
    bool is_taken = service->receive(service, &received);
    if (is_taken && received.pass_tag != 0) {
        struct nats_message message;
        nats_conn_message_init(&message, conn, payload);
        message.subject = request->subject;
        message.reply = request->reply;
        message.header_size = request->header_size;
        is_taken =
            nats_parcel_add_passed(conn->home, received.pass_core, &message, received.pass_tag);
    }
    if (received.is_full)
        nats_stall_begin(conn, NULL);
    metric_add(&conn->home->counters.out_messages, is_taken);
    metric_add(&conn->home->counters.out_bytes, is_taken ? payload.size : 0);
    return is_taken;
}
