// Requests and renews the permits of a push consumer.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/delivery/permit.h"

#include "jetstream/delivery/dispatcher.h"
#include "jetstream/stream/mask.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

/* The next permit is requested when half of these are left, so that a backlog flows steadily. */
#define DELIVERIES SHRINKABLE("jetstream/delivery: deliveries of a permit", 2048u, 1)

/* A subscriber that is moving to another core misses a request, so the first retry is early. */
#define RETRY_NS_MIN (10 * NS_PER_MS)
#define RETRY_NS_MAX NS_PER_S
#define OVERDUE_NS   (250 * NS_PER_MS)

static void add_grant(struct jetstream_permit *permit)
{
    permit->left += DELIVERIES;
    permit->is_used = false;
    permit->asked_ns = 0;
}

static void granted(struct bus_permit *request)
{
    struct jetstream_dispatcher *dispatcher =
        CONTAINER_OF(request, struct jetstream_dispatcher, permit.request);
    add_grant(&dispatcher->permit);
    if (dispatcher->is_refused)
        core_task_post(dispatcher->stream->js->core, &dispatcher->interest_task);
    else
        jetstream_dispatcher_wake(dispatcher);
}

static void ask(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_permit *permit = &dispatcher->permit;
    struct jetstream_stream *stream = dispatcher->stream;
    struct jetstream *js = stream->js;
    const struct jetstream_consumer_config *config =
        jetstream_consumer_config_of(dispatcher->consumer);
    const struct bus_outbound_message message = {
        .account = stream->account->number,
        .to = config->deliver_subject,
        .subject = dispatcher->found.parts.subject,
        /* Rights depend on the names in the ack subject, and not on its numbers. */
        .reply =
            jetstream_ack_subject_format(&js->ack_subject, stream->config->name, dispatcher->name,
                                         &(struct jetstream_delivery){.count = 1}, 0),
        .reader = dispatcher->reader,
        .origin = jetstream_mask_origin(stream, dispatcher->mask)};
    const struct bus_permit_request request = {.message = &message, .queue = config->deliver_group};
    uint64_t now_ns = core_now_ns(js->core);
    if (permit->asked_ns == 0)
        permit->asked_ns = now_ns;
    permit->retry_ns = now_ns + MAX(MIN(now_ns - permit->asked_ns, RETRY_NS_MAX), RETRY_NS_MIN);
    permit->request.granted = granted;
    if (message.reply.data && js->bus->ops->permit_request(js->bus, &permit->request, &request))
        add_grant(permit);
}

bool jetstream_permit_admit(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_permit *permit = &dispatcher->permit;
    if (permit->left <= DELIVERIES / 2 &&
        (permit->asked_ns == 0 || core_now_ns(dispatcher->stream->js->core) >= permit->retry_ns))
        ask(dispatcher);
    permit->is_blocking = permit->left == 0;
    return !permit->is_blocking;
}

bool jetstream_permit_rest(struct jetstream_dispatcher *dispatcher)
{
    const struct jetstream_permit *permit = &dispatcher->permit;
    if (permit->is_blocking)
        return core_now_ns(dispatcher->stream->js->core) - permit->asked_ns >= OVERDUE_NS;
    /* The message may have left the cache during the request. If its second read made the permit
     * lapse, the consumer might never send it. */
    bool is_rereading = !permit->is_used && !list_empty(&dispatcher->wait.node);
    if (!is_rereading && !(dispatcher->is_refused && permit->left == 0))
        jetstream_permit_drop(dispatcher);
    return false;
}

void jetstream_permit_drop(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_permit *permit = &dispatcher->permit;
    struct bus *bus = dispatcher->stream->js->bus;
    if (permit->request.id != 0)
        bus->ops->permit_cancel(bus, &permit->request);
    *permit = (struct jetstream_permit){.is_needed = permit->is_needed};
}
