// Moves the connection of a route to another core, when placement wishes that.
// SPDX-License-Identifier: Apache-2.0
//
// 1. The old core (the giver) pauses the input. The new core (the taker) agrees to expect the
//    connection if it knows the subscriptions of all cores.
// 2. The giver waits until the route's messages have been delivered, since later ones would
//    otherwise overtake them. It gives up if that takes long.
// 3. The giver names the taker as the route's core. The taker keeps the frames that it gets. A post
//    visits every core, and returns behind the last frames that this core has sent to the giver.
// 4. The connection leaves with its output, which the frames at the taker then follow.
#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/reactor/conn_carry.h"
#include "nats/route/route.h"

#define SETTLE_STEP_NS NS_PER_MS
#define SETTLE_NS_MAX  (100 * NS_PER_MS)

static struct nats_route *route_of(struct core_message *message)
{
    return CONTAINER_OF(message, struct nats_route, io.message);
}

static void send_step(struct core *core, unsigned to, struct nats_route *route,
                      void (*run)(struct core *core, struct core_message *message))
{
    route->io.message.run = run;
    core_send(core, to, &route->io.message);
}

static void cancel_returns(struct core *core, struct core_message *message)
{
    nats_route_continue(route_of(message), core);
}

static void cancel_arrives(struct core *core, struct core_message *message)
{
    struct nats_route *route = route_of(message);
    nats_peers_output_cancel(nats_state_of(core)->peers, &route->io.egress);
    send_step(core, route->io.giver, route, cancel_returns);
}

void nats_route_move_arrive(struct conn *conn, struct core *from)
{
    struct nats_route *route = conn_state(conn);
    struct nats_core *home = nats_state_of(conn_core(conn));
    route->io.client->home = home;
    route->io.client->acc = &home->global;
    nats_peers_output_open(home->peers, &route->io.egress);
    if (!home->peers->places[route->place]) /* core 0 has ended the route meanwhile */
        nats_peers_output_close(home->peers, route->place);
    nats_route_continue(route, home->core);
}

static void depart(struct nats_core *home, struct nats_route *route)
{
    struct nats_route_io *io = &route->io;
    if (nats_route_is_open(route))
        nats_peers_notify_moved(home->peers, route->place);
    if (nats_route_is_open(route)) {
        nats_peers_output_leave(home->peers, &io->egress);
        if (conn_carry(io->conn, io->taker))
            return;
        home->peers->egresses[route->place] = &io->egress; /* until it is closed */
    }
    send_step(home->core, io->taker, route, cancel_arrives);
}

static void post_returns(struct core *core, struct core_message *message)
{
    struct nats_route *route = CONTAINER_OF(message, struct nats_route_post, message)->route;
    if (--route->io.posts_missing == 0)
        depart(nats_state_of(core), route);
}

/* This is a task, so that it follows the messages that services hand over in their own tasks. */
static void post_run(struct core *core, struct core_task *task)
{
    struct nats_route_post *post = CONTAINER_OF(task, struct nats_route_post, task);
    nats_parcel_flush(nats_state_of(core));
    post->message.run = post_returns;
    core_send(core, post->route->io.giver, &post->message);
}

static void post_arrives(struct core *core, struct core_message *message)
{
    struct nats_route_post *post = CONTAINER_OF(message, struct nats_route_post, message);
    core_task_init(&post->task, post_run);
    core_task_post(core, &post->task);
}

static void switch_cores(struct nats_core *home, struct nats_route *route)
{
    struct nats_route_io *io = &route->io;
    io->egress.is_leaving = true;
    atomic_store(&home->peers->output->cores[route->place], io->taker);
    io->posts_missing = home->nats->core_count;
    for (unsigned to = 0; to < home->nats->core_count; to++) {
        io->posts[to].message.run = post_arrives;
        core_send(home->core, to, &io->posts[to].message);
    }
}

static void settle_run(struct core *core, struct core_timer *timer)
{
    struct nats_route *route = CONTAINER_OF(timer, struct nats_route, io.timer);
    const struct nats_conn *client = route->io.client;
    core_timer_cancel(core, timer);
    bool is_open = nats_route_is_open(route);
    if (is_open && client->parcels_out == 0 && client->appends_out == 0 &&
        !nats_conn_is_held(client))
        switch_cores(nats_state_of(core), route);
    else if (is_open && core_now_ns(core) < route->io.deadline_ns)
        core_timer_set(core, timer, core_now_ns(core) + SETTLE_STEP_NS);
    else
        send_step(core, route->io.taker, route, cancel_arrives);
}

static void offer_returns(struct core *core, struct core_message *message)
{
    struct nats_route *route = route_of(message);
    if (!route->io.is_welcome) {
        nats_route_continue(route, core);
        return;
    }
    route->io.deadline_ns = core_now_ns(core) + SETTLE_NS_MAX;
    core_timer_init(&route->io.timer, settle_run);
    settle_run(core, &route->io.timer);
}

static void offer_arrives(struct core *core, struct core_message *message)
{
    struct nats_route *route = route_of(message);
    struct nats_core *home = nats_state_of(core);
    route->io.is_welcome = nats_announce_is_complete(home);
    if (route->io.is_welcome)
        home->peers->expected[route->place] = &route->io.egress;
    send_step(core, route->io.giver, route, offer_returns);
}

bool nats_route_move_is_free(struct conn *conn)
{
    return false; /* every move needs the steps above */
}

static bool may_begin(const struct nats_route *route)
{
    const struct nats_route_io *io = &route->io;
    if (!route->place || !nats_route_is_open(route) || io->client->waits != 0)
        return false;
    const struct nats_core *home = io->client->home;
    if (home == route->routes->home && route->held_size > 0)
        return false;
    return !home->is_lame && io->client->holds[BUS_HOLD_WAITING] == 0 &&
           io->control.seen_size == 0 && io->control.verdict == NATS_ROUTE_UNASKED;
}

static bool make_posts(struct nats_route *route, unsigned count)
{
    route->io.posts = calloc(count, sizeof(*route->io.posts));
    for (unsigned i = 0; route->io.posts && i < count; i++)
        route->io.posts[i].route = route;
    return route->io.posts != NULL;
}

void nats_route_move_begin(struct conn *conn, unsigned to)
{
    struct nats_route *route = conn_state(conn);
    if (!route || !may_begin(route))
        return;
    struct nats_route_io *io = &route->io;
    struct nats_core *home = io->client->home;
    if (to == core_id(home->core) || (!io->posts && !make_posts(route, home->nats->core_count)))
        return;
    CHECK(!io->is_busy); /* the input would wait */
    io->is_busy = true;
    io->giver = core_id(home->core);
    io->taker = to;
    nats_conn_wait(io->client, NATS_WAIT_FENCE);
    send_step(home->core, to, route, offer_arrives);
}
