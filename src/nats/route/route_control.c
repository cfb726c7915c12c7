// Passes the frames that change the state on core 0 there, from a route on another core.
// SPDX-License-Identifier: Apache-2.0
//
// The input pauses at such a frame until core 0 has handled it and every core knows the outcome, so
// a later message finds a peer's subscription on whatever path it takes. The changes of
// subscriptions further on in the input go along. A peer whose clients subscribe for each request
// then costs one pause for each read, and a change that applies early is only one that is no longer
// out of date.
#include "lib/base/shrinkable.h"
#include "nats/delivery/permit.h"
#include "nats/route/route.h"

#define GATHERED_SIZE_MAX SHRINKABLE("nats: gathered control frames", 32768, 1)

/* The frames of permits have no endpoint on core 0. The route's core handles them like messages. */
static bool is_addressed(const struct wire_nats_route_frame *frame)
{
    return frame->op == WIRE_NATS_ROUTE_EXTENDED && frame->extension.endpoint.data &&
           !(frame->extension.flags & WIRE_NATS_ROUTE_ANSWER) &&
           !slice_equal_text(frame->extension.endpoint, NATS_PERMIT_REQUEST) &&
           !slice_equal_text(frame->extension.endpoint, NATS_PERMIT_GRANT);
}

/* --- core 0 ----------------------------------------------------------------------------------- */

static void post_returns(struct core *core, struct core_message *message)
{
    struct nats_route *route = CONTAINER_OF(message, struct nats_route_post, message)->route;
    if (--route->io.posts_missing == 0)
        nats_route_continue(route, core);
}

static void post_arrives(struct core *core, struct core_message *message)
{
    const struct nats_route *route = CONTAINER_OF(message, struct nats_route_post, message)->route;
    message->run = post_returns;
    core_send(core, route->io.control.core, message);
}

static bool gets_post(const struct nats_route *route, unsigned core)
{
    const struct nats_route_control *control = &route->io.control;
    return core != control->core && control->concerns_all && route->routes->home->listeners[core];
}

/* This is a task, so that it follows the tasks that the endpoints have posted. */
static void answer_run(struct core *core, struct core_task *task)
{
    struct nats_route *route = CONTAINER_OF(task, struct nats_route, io.control.task);
    struct nats_core *home = route->routes->home;
    struct nats_route_post *posts = route->io.posts;
    nats_announce_flush(home);
    nats_parcel_flush(home);
    route->io.control.has_held = route->held_size > 0;
    route->io.posts_missing = 1;
    for (unsigned to = 1; to < home->nats->core_count; to++)
        route->io.posts_missing += gets_post(route, to);
    for (unsigned to = 1; to < home->nats->core_count; to++) {
        if (!gets_post(route, to))
            continue;
        posts[to].message.run = post_arrives;
        core_send(core, to, &posts[to].message);
    }
    post_arrives(core, &posts[0].message);
}

static void handle(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    struct nats_route_control *control = &route->io.control;
    if (frame->op == WIRE_NATS_ROUTE_MESSAGE)
        nats_route_conns_observe(route, frame);
    else if (frame->op != WIRE_NATS_ROUTE_EXTENDED)
        nats_route_act(route, WIRE_NATS_COMPLETE, frame);
    else if (control->is_deliverable && !nats_route_resolve_is_behind(route, frame->account))
        control->verdict = NATS_ROUTE_LEFT;
    else
        nats_route_resolve_deliver(route, frame, control->frames.buf);
}

static void frames_arrive(struct core *core, struct core_message *message)
{
    struct nats_route *route = CONTAINER_OF(message, struct nats_route, io.control.message);
    struct nats_route_control *control = &route->io.control;
    struct slice rest = buf_range_slice(control->frames);
    struct wire_nats_route_frame frame;
    while (rest.size > 0 && !route->is_closing) {
        enum wire_nats_status status = wire_nats_route_next(rest, &route->limits, &frame);
        if (status != WIRE_NATS_COMPLETE) {
            nats_route_act(route, status, &frame);
            break;
        }
        rest = slice_make(rest.data + frame.consumed, rest.size - frame.consumed);
        handle(route, &frame);
    }
    buf_unref(control->frames.buf);
    core_message_rest(core);
    core_task_init(&control->task, answer_run);
    core_task_post(core, &control->task);
}

/* --- the route's core ------------------------------------------------------------------------- */

static enum nats_route_step ask(struct nats_route *route, struct buf_range take_frames)
{
    struct nats_route_control *control = &route->io.control;
    struct nats_core *home = route->io.client->home;
    CHECK(!route->io.is_busy);
    route->io.is_busy = true;
    nats_conn_wait(route->io.client, NATS_WAIT_FENCE);
    nats_parcel_flush(home); /* the earlier messages come first */
    control->frames = take_frames;
    control->core = core_id(home->core);
    control->message.run = frames_arrive;
    core_send(home->core, 0, &control->message);
    return NATS_ROUTE_WAIT;
}

/* Returns whether core 0 only records the frame, which it may do before the earlier messages. */
static bool is_recorded(const struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    return frame->op == WIRE_NATS_ROUTE_INTEREST ||
           (frame->op == WIRE_NATS_ROUTE_MESSAGE && !nats_route_is_leat(route) &&
            nats_route_conns_is_report(route->io.client->home, frame));
}

/* Returns a reference to the frames to record, of which the first begins the input. */
static struct buf_range gather(struct nats_route *route, struct buf_range input, size_t first_size)
{
    struct nats_route_control *control = &route->io.control;
    size_t size_max = MIN((size_t)input.size, (size_t)GATHERED_SIZE_MAX);
    struct buf *buf = first_size < size_max
                          ? buf_pool_get(core_buffers(route->io.client->home->core), size_max)
                          : NULL;
    if (!buf) {
        control->seen_size = first_size;
        return (struct buf_range){buf_ref(input.buf), input.offset, (uint32_t)first_size};
    }
    struct buf_range gathered = {buf, 0, 0};
    struct slice rest = buf_range_slice(input);
    struct wire_nats_route_frame frame;
    while (rest.size > 0 &&
           wire_nats_route_next(rest, &route->limits, &frame) == WIRE_NATS_COMPLETE &&
           frame.op >= WIRE_NATS_ROUTE_INTEREST) {
        if (is_recorded(route, &frame)) {
            if (gathered.size + frame.consumed > size_max)
                break;
            memcpy(buf->data + gathered.size, rest.data, frame.consumed);
            gathered.size += (uint32_t)frame.consumed;
        }
        rest = slice_make(rest.data + frame.consumed, rest.size - frame.consumed);
    }
    control->seen_size = input.size - rest.size;
    return gathered;
}

/* Returns whether core 0 must see a frame that is not only recorded. */
static bool needs_verdict(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    struct nats_route_control *control = &route->io.control;
    const struct nats_core *home = route->io.client->home;
    uint32_t account;
    if (!is_addressed(frame))
        return frame->op == WIRE_NATS_ROUTE_CONNECT || frame->op == WIRE_NATS_ROUTE_INFO ||
               frame->op == WIRE_NATS_ROUTE_ERR;
    control->concerns_all = nats_route_receive_endpoint(home, frame) != NULL;
    control->is_deliverable =
        control->concerns_all && nats_route_receive_account(home, frame->account, &account);
    return !control->is_deliverable || control->has_held;
}

enum nats_route_step nats_route_control_check(struct nats_route *route,
                                              enum wire_nats_status status,
                                              const struct wire_nats_route_frame *frame,
                                              struct buf_range input)
{
    struct nats_route_control *control = &route->io.control;
    control->concerns_all = true;
    if (status != WIRE_NATS_COMPLETE)
        return ask(route, (struct buf_range){buf_ref(input.buf), input.offset, input.size});
    if (control->seen_size == 0 && is_recorded(route, frame))
        return ask(route, gather(route, input, frame->consumed));
    if (control->verdict == NATS_ROUTE_UNASKED && needs_verdict(route, frame)) {
        control->verdict = NATS_ROUTE_TAKEN;
        return ask(route,
                   (struct buf_range){buf_ref(input.buf), input.offset, (uint32_t)frame->consumed});
    }
    bool is_done = control->verdict == NATS_ROUTE_TAKEN || frame->op == WIRE_NATS_ROUTE_INTEREST;
    control->verdict = NATS_ROUTE_UNASKED;
    control->seen_size -= MIN(control->seen_size, frame->consumed);
    return is_done ? NATS_ROUTE_SKIP : NATS_ROUTE_HANDLE;
}
