// Subscribes to an inbox, publishes, and waits for the first reply.
// SPDX-License-Identifier: Apache-2.0
#include "http/console/request.h"

#include <inttypes.h>
#include <stdio.h>

#include "lib/base/units.h"

static void request_end(struct console_request *request, enum err err)
{
    request->bus->ops->unsubscribe(request->bus, &request->service);
    request->done(request, request->reply.failed ? ERR_NO_MEMORY : err);
}

/* Timer callback: the reply has arrived, or the request has timed out. */
static void wait_end(struct core *core, struct core_timer *timer)
{
    struct console_request *request = CONTAINER_OF(timer, struct console_request, timer);
    request_end(request, request->has_reply ? ERR_OK : ERR_TIMEOUT);
}

static bool receive(struct bus_service *service, struct bus_message *message)
{
    struct console_request *request = CONTAINER_OF(service, struct console_request, service);
    struct slice payload = buf_range_slice(message->payload);
    if (request->has_reply)
        return true;
    request->has_reply = true;
    text_add(&request->reply,
             slice_make(payload.data + message->header_size, payload.size - message->header_size));
    request->time_ns = core_now_ns(request->core) - request->started_ns;
    /* A service must not unsubscribe inside this callback, so finish from the timer. */
    core_timer_set(request->core, &request->timer, core_now_ns(request->core));
    return true;
}

void console_request_send(struct console_request *request,
                          const struct bus_outbound_message *outbound)
{
    struct core *core = request->core;
    struct bus *bus = request->bus;
    struct bus_outbound_message message = *outbound;
    /* Where ACLs apply, no client may publish below $JSC.R. */
    const char *prefix = request->is_for_jetstream ? "$JSC.R" : "_INBOX";
    uint64_t timeout_s =
        request->is_for_jetstream ? CONSOLE_REQUEST_JETSTREAM_S : CONSOLE_REQUEST_CLIENT_S;
    (void)snprintf(request->inbox, sizeof(request->inbox), "%s.console.%016" PRIx64 "%016" PRIx64,
                   prefix, core_random(core), core_random(core));
    message.reply = slice_text(request->inbox);
    message.is_request = true;
    message.asker = core_random(core) | BUS_ASKER_EXCLUSIVE;
    text_init(&request->reply);
    request->service = (struct bus_service){
        .account = outbound->account, .receive = receive, .reach = BUS_REACH_CLUSTER};
    request->has_reply = false;
    request->started_ns = core_now_ns(core);
    core_timer_init(&request->timer, wait_end);
    enum err err = bus->ops->subscribe(bus, message.reply, &request->service);
    if (!err && !bus->ops->publish(bus, &message))
        err = ERR_NOT_FOUND;
    bus->ops->flush(bus);
    if (err)
        request_end(request, err);
    else if (!core_timer_is_set(&request->timer))
        core_timer_set(core, &request->timer, request->started_ns + timeout_s * NS_PER_S);
}
