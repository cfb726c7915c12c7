// Makes the client of a pull request that has found no leader try again, after a pause.
// SPDX-License-Identifier: Apache-2.0
//
// After status 503, a client that consumes continuously sends its next request only when it has
// missed two heartbeats. It repeats the request at once after "409 Leadership Change", so that
// status is delayed.
#include <stdlib.h>

#include "jetstream/api.h"
#include "jetstream/config/request.h"
#include "jetstream/stream/drain.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"

#define PULL_PREFIX "$JS.API.CONSUMER.MSG.NEXT."
#define PAUSE_NS    (500 * NS_PER_MS)

struct postponed {
    struct core_timer timer;
    struct jetstream *js;
    uint32_t account;
    uint64_t asker;
    size_t reply_size;
    uint8_t reply[] COUNTED_BY(reply_size);
};

static void pause_end(struct core *core, struct core_timer *timer)
{
    struct postponed *postponed = CONTAINER_OF(timer, struct postponed, timer);
    struct jetstream *js = postponed->js;
    const struct bus_outbound_message status = {
        .account = postponed->account,
        .to = slice_make(postponed->reply, postponed->reply_size),
        .header = SLICE_LITERAL("NATS/1.0 409 Leadership Change\r\n\r\n"),
        .is_last = true,
        .asker = postponed->asker};
    (void)js->bus->ops->publish(js->bus, &status);
    budget_release(js->budget, sizeof(*postponed) + postponed->reply_size);
    free(postponed);
    jetstream_drain_release(js);
}

static bool expects_heartbeats(struct jetstream_request *request)
{
    struct jetstream_request_pull pull;
    struct diag diag;
    return slice_has_prefix_text(request->subject, PULL_PREFIX) &&
           jetstream_request_pull(request->body, &request->arena, &pull, &diag) &&
           pull.heartbeat_ns > 0 && !pull.no_wait;
}

bool jetstream_api_postpone(struct jetstream_request *request)
{
    struct jetstream *js = request->js;
    size_t size = sizeof(struct postponed) + request->reply.size;
    if (!request->reply.data || request->is_silent || js->is_draining ||
        !expects_heartbeats(request) || !budget_charge_passing(js->budget, size))
        return false;
    struct postponed *postponed = malloc(size);
    if (!postponed) {
        budget_release(js->budget, size);
        return false;
    }
    *postponed = (struct postponed){.js = js,
                                    .account = request->account->number,
                                    .asker = request->asker,
                                    .reply_size = request->reply.size};
    (void)slice_put(postponed->reply, request->reply);
    jetstream_drain_hold(js);
    core_timer_init(&postponed->timer, pause_end);
    core_timer_set(js->core, &postponed->timer, core_now_ns(js->core) + PAUSE_NS);
    jetstream_api_drop(request);
    return true;
}
