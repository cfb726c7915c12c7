// Delivers a message to an internal service.
// SPDX-License-Identifier: Apache-2.0

#include "lib/wire/nats_headers.h"
#include "nats/delivery/bus.h"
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

bool nats_bus_receive(const struct nats_sub *sub, struct nats_message *message)
{
    if (message->peer != 0 && !is_in_reach(sub->service, message))
        return false;
    struct bus_message received = {
        .account = message->account,
        .subject = message->subject,
        .reply = message->reply,
        .header_size = message->header_size,
        .payload = message->payload,
        .is_forwarded = message->is_forwarded,
        .origin = message->origin.is_set ? &message->origin : NULL,
    };
    if (received.origin && !sub->service->handles_trace)
        return false; /* only streams check whether their creator may read the origin */
    if (message->to.data && message->to.data[0] == '$' && !sub->service->handles_trace)
        return false; /* a consumer's delivery is never a request, whatever its subject */
    if (message->source)
        return false; /* a record read from the log, which services already have */
    struct slice headers = slice_make(buf_range_slice(message->payload).data, message->header_size);
    if (message->names_client)
        (void)wire_nats_headers_find(headers, "Nats-Request-Info", &received.client);
    if (message->run_as_size > 0)
        received.run_as =
            slice_make(headers.data + message->payload.size + 2, message->run_as_size);
    bool is_taken = message->trace ? receive_traced(sub->service, message->trace, &received)
                                   : sub->service->receive(sub->service, &received);
    if (received.is_full) {
        message->met_full = true;
        if (message->publisher)
            nats_stall_begin(message->publisher, NULL);
    }
    return is_taken;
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
    received.payload = payload;
    received.is_forwarded = false;
    received.is_full = false;
    received.origin = NULL;
    received.trace = NULL;
    bool is_taken = service->receive(service, &received);
    if (received.is_full)
        nats_stall_begin(conn, NULL);
    metric_add(&conn->home->counters.out_messages, is_taken);
    metric_add(&conn->home->counters.out_bytes, is_taken ? payload.size : 0);
    return is_taken;
}
