// Opens and closes routes, reads their frames, and pings the peers.
// SPDX-License-Identifier: Apache-2.0
#include "nats/route/route.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "lib/reactor/conn_carry.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/peers.h"
#include "nats/view/view.h"

#define FIRST_PING_MS       1000u
#define PING_MS_MAX         30000u
#define GATEWAY_PING_MS_MAX 15000u
/* A gateway counts as so distant until its first PONG. */
#define UNKNOWN_RTT_NS (60 * NS_PER_S)
/* The frames between two looks at the clock. */
#define FRAMES_PER_CHECK SHRINKABLE("nats: steps of a route", 64u, 1)
/* A route serves many clients, so a slow one may stall it only once for this much input. */
#define STALL_SIZE_MIN (128 << 10)

static struct logger *logger_of(const struct nats_routes *routes)
{
    return routes->home->nats->options.logger;
}

static void log_route(const struct nats_route *route, enum log_level level, const char *event,
                      const char *why)
{
    char host[INET6_ADDRSTRLEN];
    uint16_t port = nats_describe_address(&route->peer_address, host);
    struct slice name = route->has_info ? route->info.peer.name : SLICE_LITERAL("a server");
    const char *kind = "route to";
    if (nats_route_is_gateway(route)) {
        kind = route->is_solicited ? "gateway to" : "gateway from";
        name = route->has_info ? route->info.cluster : name;
    }
    if (log_enabled(logger_of(route->routes), level))
        log_line(logger_of(route->routes), level, "nats", "%s %.*s at %s:%u %s%s rid=%llu", kind,
                 (int)MIN(name.size, (size_t)NATS_ROUTE_HOST_SIZE_MAX), (const char *)name.data,
                 host, port, event, why, (unsigned long long)route->id);
}

/* --- peers ------------------------------------------------------------------------------------ */

struct nats_route *nats_route_find(const struct nats_routes *routes, struct slice id)
{
    list_for_each (node, &routes->all) {
        struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        if (route->is_peer && slice_equal(route->info.peer.id, id))
            return route;
    }
    return NULL;
}

static void set_timer(struct nats_route *route, unsigned after_ms)
{
    struct core *core = route->routes->home->core;
    core_timer_set(core, &route->timer, core_now_ns(core) + after_ms * NS_PER_MS);
}

static unsigned ping_interval_ms(const struct nats_routes *routes)
{
    unsigned limit_ms = routes->gateway_ops ? GATEWAY_PING_MS_MAX : PING_MS_MAX;
    return routes->settings->ping_interval_ms ? routes->settings->ping_interval_ms
                                              : MIN(routes->config->ping_interval_ms, limit_ms);
}

/* Returns the routes that have the places and the output, also for a gateway. */
static struct nats_routes *cluster_of(const struct nats_route *route)
{
    return route->routes->home->nats->routes;
}

static void tell_gateways(struct nats_route *route)
{
    const struct nats_routes *gateways = route->routes->home->nats->gateways;
    if (gateways && !nats_route_is_gateway(route))
        gateways->gateway_ops->peer_changed(route);
}

static void greet_peer(struct nats_route *route)
{
    if (!route->is_solicited && route->info.peer.is_leat)
        nats_route_info_send(route);
    nats_route_announce_all(route);
    nats_route_info_gossip(route);
    nats_peers_publish(route, BUS_PEER_UP);
    nats_route_name_refresh(route->routes);
    tell_gateways(route);
}

void nats_route_join(struct nats_route *route)
{
    struct nats_routes *routes = route->routes, *cluster = cluster_of(route);
    uint32_t place = routes->home->nats->core_count;
    while (place < INTEREST_CORES_MAX && cluster->places[place])
        place++;
    if (place >= INTEREST_CORES_MAX) {
        nats_route_fail(route, "the cluster has too many servers");
        return;
    }
    DCHECK(!routes->home->peers->places[place]); /* invariant 3: the previous peer is gone */
    cluster->places[place] = route;
    routes->peer_count++;
    route->place = place;
    route->is_peer = true;
    route->joined_config = nats_config_ref(routes->config);
    route->io.egress.place = place;
    route->io.egress.is_gateway = nats_route_is_gateway(route) && route->is_solicited;
    conn_carry_set_gauge(route->io.conn, &cluster->output.pending[place]);
    atomic_store(&cluster->output.cores[place], 0);
    atomic_store(&cluster->output.rtts_ns[place], UNKNOWN_RTT_NS);
    nats_peers_output_open(routes->home->peers, &route->io.egress);
    bool is_extended =
        nats_route_is_gateway(route) ? route->info.peer.has_jetstream : route->info.peer.is_leat;
    route->limits = (struct wire_nats_route_limits){.line_size_max = NATS_ROUTE_LINE_SIZE_MAX,
                                                    .body_size_max = NATS_ROUTE_BODY_SIZE_MAX,
                                                    .is_extended = is_extended,
                                                    .is_gateway = nats_route_is_gateway(route),
                                                    .names_leaf = route->info.names_leaf};
    log_route(route, LOG_INFO, "is open", "");
    set_timer(route, MIN(FIRST_PING_MS, ping_interval_ms(routes)));
    if (nats_route_is_gateway(route))
        nats_peers_publish(route, BUS_PEER_UP);
    else
        greet_peer(route);
    nats_route_conns_join(route);
}

static void leave(struct nats_route *route)
{
    route->is_closing = true;
    if (!route->is_peer)
        return;
    route->is_peer = false;
    route->routes->peer_count--;
    nats_route_conns_leave(route);
    nats_peers_publish(route, BUS_PEER_DOWN);
    tell_gateways(route);
}

void nats_route_end(struct nats_route *route, const char *why)
{
    if (route->is_closing)
        return;
    /* A seed that keeps failing is reported once. */
    bool is_repeated =
        (route->seed ? route->seed->failures > 0 : route->is_retry) && !route->rtt_ns;
    if (why)
        log_route(route, is_repeated ? LOG_DEBUG : LOG_WARN, "is closed: ", why);
    if (!route->is_peer) /* otherwise its core closes it when the peer is down */
        conn_close(route->io.conn);
    leave(route);
}

void nats_route_fail(struct nats_route *route, const char *error)
{
    struct text line = {0};
    text_add_format(&line, "-ERR '%s'\r\n", error);
    nats_route_send(route, &line);
    nats_route_end(route, error);
}

void nats_route_starve(struct nats_route *route)
{
    route->is_starved = true;
    set_timer(route, 0);
}

static void send_lines(struct nats_route *route, struct slice lines)
{
    struct nats_core *home = route->routes->home;
    if (route->is_closing || route->is_starved)
        return;
    if (route->is_peer && !home->peers->egresses[route->place]) {
        if (!nats_peers_send_lines(home, route->place, lines, true))
            nats_route_starve(route);
    } else if (nats_route_is_gateway(route) &&
               conn_output_size(route->io.conn) / NATS_ROUTE_PENDING_FACTOR >
                   home->peers->output->pending_size_max) {
        conn_abort(route->io.conn, CONN_CLOSED_SLOW);
    } else {
        (void)conn_write(route->io.conn, lines);
    }
}

void nats_route_send(struct nats_route *route, struct text *take_text)
{
    if (take_text->failed && !route->is_closing)
        nats_route_starve(route);
    send_lines(route, text_slice(take_text));
    text_deinit(take_text);
}

void nats_route_count(const struct nats_route *route, struct nats_traffic *sum)
{
    sum->in_messages += metric_get(&route->in_messages);
    sum->in_bytes += metric_get(&route->in_bytes);
    sum->out_messages += metric_get(&route->io.egress.messages);
    sum->out_bytes += metric_get(&route->io.egress.bytes);
}

/* --- pings ------------------------------------------------------------------------------------ */

void nats_route_ping(struct nats_route *route)
{
    route->ping_ns = core_now_ns(route->routes->home->core);
    send_lines(route, SLICE_LITERAL("PING\r\n"));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct nats_route *route = CONTAINER_OF(timer, struct nats_route, timer);
    const struct nats_routes *routes = route->routes;
    unsigned ping_max =
        routes->settings->ping_max ? routes->settings->ping_max : routes->config->ping_max;
    if (route->is_closing)
        return;
    if (route->is_starved) {
        nats_route_end(route, err_text(ERR_NO_MEMORY));
    } else if (!route->is_peer) {
        nats_route_fail(route, "Authentication Timeout");
    } else if (route->pings_out++ >= ping_max) {
        route->routes->stale_count++;
        nats_route_fail(route, "Stale Connection");
    } else {
        set_timer(route, ping_interval_ms(routes));
        if (nats_route_is_gateway(route))
            nats_route_conns_forget(route, false);
        nats_route_ping(route);
    }
}

/* --- input ------------------------------------------------------------------------------------ */

static void receive_error(struct nats_route *route, struct slice error)
{
    struct text why = {0};
    text_add_format(&why, "it reports%.*s", (int)MIN(error.size, (size_t)256),
                    (const char *)error.data);
    /* A nats-server tries one more connection for its system account, and then gives that up. */
    bool is_expected = !route->is_peer && !route->is_solicited && !nats_route_is_gateway(route);
    nats_route_end(route, is_expected ? NULL : why.data);
    text_deinit(&why);
}

static void refuse(struct nats_route *route, enum wire_nats_status status)
{
    const char *error = wire_nats_parser_error_text(status);
    if (error)
        nats_route_fail(route, error);
    else
        nats_route_end(route, "it sent a malformed frame");
}

void nats_route_act(struct nats_route *route, enum wire_nats_status status,
                    const struct wire_nats_route_frame *frame)
{
    if (status != WIRE_NATS_COMPLETE)
        refuse(route, status);
    else if (frame->op == WIRE_NATS_ROUTE_INTEREST && nats_route_is_gateway(route) &&
             !route->is_solicited)
        nats_route_fail(route, "Protocol Violation");
    else if (frame->op == WIRE_NATS_ROUTE_INTEREST)
        nats_route_interest_receive(route, frame);
    else if (frame->op == WIRE_NATS_ROUTE_CONNECT)
        nats_route_handshake_connect(route, frame->args);
    else if (frame->op == WIRE_NATS_ROUTE_INFO && nats_route_is_gateway(route))
        route->routes->gateway_ops->info(route, frame->args);
    else if (frame->op == WIRE_NATS_ROUTE_INFO)
        nats_route_handshake_info(route, frame->args);
    else if (frame->op == WIRE_NATS_ROUTE_ERR)
        receive_error(route, frame->args);
}

bool nats_route_is_open(const struct nats_route *route)
{
    if (!route->place)
        return !route->is_closing;
    return route->io.conn && route->io.client->home->peers->egresses[route->place];
}

/* The response follows the subscriptions that precede it, like a message. */
static void pong(struct nats_route *route)
{
    struct slice line = SLICE_LITERAL("PONG\r\n");
    if (!route->place)
        (void)conn_write(route->io.conn, line);
    else if (!nats_peers_send_lines(route->io.client->home, route->place, line, false))
        conn_abort(route->io.conn, CONN_CLOSED_MEMORY);
}

static void handle(struct nats_route *route, const struct wire_nats_route_frame *frame,
                   struct buf *buf)
{
    if (!route->place && (frame->op >= WIRE_NATS_ROUTE_INTEREST ||
                          (!route->is_authenticated && frame->op != WIRE_NATS_ROUTE_CONNECT))) {
        nats_route_fail(route, "Authorization Violation");
    } else if (frame->op >= WIRE_NATS_ROUTE_MESSAGE) {
        nats_route_receive(route, frame, buf);
    } else if (frame->op == WIRE_NATS_ROUTE_PING) {
        pong(route);
    } else if (frame->op == WIRE_NATS_ROUTE_PONG) {
        uint64_t ping_ns = route->ping_ns; /* by core 0's clock, which may be ahead */
        route->rtt_ns = ping_ns ? MAX(route->input_ns, ping_ns + 1) - ping_ns : 0;
        if (route->place && ping_ns)
            cluster_of(route)->output.rtts_ns[route->place] = route->rtt_ns;
    } else if (frame->op != WIRE_NATS_ROUTE_OK) {
        nats_route_act(route, WIRE_NATS_COMPLETE, frame);
    }
}

static void count_input(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    if (frame->op < WIRE_NATS_ROUTE_MESSAGE || (frame->op == WIRE_NATS_ROUTE_EXTENDED &&
                                                (frame->extension.flags & WIRE_NATS_ROUTE_ANSWER)))
        return;
    metric_add(&route->in_messages, 1);
    metric_add(&route->in_bytes, frame->payload.size);
}

static void input_begins(struct nats_route *route)
{
    struct nats_conn *client = route->io.client;
    struct nats_core *home = client->home;
    atomic_store_explicit(&route->input_ns, core_now_ns(home->core), memory_order_relaxed);
    /* A PONG may wait behind many messages. */
    atomic_store_explicit(&route->pings_out, 0, memory_order_relaxed);
    if (client->config != home->config) {
        nats_config_unref(client->config);
        client->config = nats_config_ref(home->config);
    }
    nats_conn_input_begins(client);
}

static void input_ends(struct nats_route *route, size_t size)
{
    struct nats_conn *client = route->io.client;
    route->io.unstalled_size += size;
    if (client->met_full && route->io.unstalled_size >= STALL_SIZE_MIN) {
        route->io.unstalled_size = 0;
        client->met_full = false;
        nats_stall_pause(client, NULL);
    }
    nats_view_publish_flush(client);
    nats_conn_input_ends(client);
}

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct nats_route *route = conn_state(conn);
    const struct nats_conn *client = route->io.client;
    bool is_away = client->home != route->routes->home;
    struct buf_range rest = range;
    struct conn_taken taken = {0, 0};
    struct wire_nats_route_frame frame;
    input_begins(route);
    for (unsigned count = 1; rest.size > 0 && nats_route_is_open(route) && !client->waits;
         count++) {
        enum wire_nats_status status =
            wire_nats_route_next(buf_range_slice(rest), &route->limits, &frame);
        if (status == WIRE_NATS_INCOMPLETE) {
            taken.wanted = frame.wanted;
            break;
        }
        enum nats_route_step step =
            is_away ? nats_route_control_check(route, status, &frame, rest) : NATS_ROUTE_HANDLE;
        if (status != WIRE_NATS_COMPLETE && !is_away)
            refuse(route, status);
        if (status != WIRE_NATS_COMPLETE || step == NATS_ROUTE_WAIT)
            break;
        rest.offset += (uint32_t)frame.consumed;
        rest.size -= (uint32_t)frame.consumed;
        count_input(route, &frame);
        if (step == NATS_ROUTE_HANDLE)
            handle(route, &frame, range.buf);
        if (count % FRAMES_PER_CHECK == 0 && rest.size > 0 && nats_route_is_open(route) &&
            conn_time_is_up(conn))
            break;
    }
    taken.consumed = range.size - rest.size;
    input_ends(route, taken.consumed);
    return nats_route_is_open(route) ? taken : (struct conn_taken){.consumed = range.size};
}

/* --- connections ------------------------------------------------------------------------------ */

void nats_route_free(struct nats_route *route)
{
    if (route->place)
        cluster_of(route)->places[route->place] = NULL;
    list_remove(&route->node);
    core_task_cancel(&route->drop_task);
    nats_route_interest_deinit(route);
    nats_route_conns_leave(route);
    nats_route_resolve_deinit(route);
    map_deinit(&route->told_accounts);
    arena_deinit(&route->info.arena);
    text_deinit(&route->subject);
    text_deinit(&route->offered_name);
    nats_config_unref(route->joined_config);
    free(route->io.posts);
    free(route);
}

static void drop_run(struct core *core, struct core_task *task)
{
    struct nats_route *route = CONTAINER_OF(task, struct nats_route, drop_task);
    if (nats_route_interest_drop(route))
        nats_route_free(route);
    else
        core_task_post_long(core, task);
}

static void client_init(struct nats_route *route)
{
    struct nats_core *home = route->routes->home;
    *route->io.client = (struct nats_conn){.conn = route->io.conn,
                                           .home = home,
                                           .acc = &home->global,
                                           .config = nats_config_ref(home->config),
                                           .kind = NATS_KIND_STANDARD,
                                           .principal = &security_principal_anonymous,
                                           .id = route->id,
                                           .is_route = true};
    if (nats_route_is_gateway(route))
        route->io.client->via = NATS_VIA_GATEWAY;
    route->io.principal = security_principal_anonymous;
    list_init(&route->io.client->stalled);
    list_init(&route->io.client->stalling);
    core_timer_init(&route->io.client->stall_timer, nats_stall_run);
}

struct nats_route *nats_route_new(struct nats_routes *routes, struct conn *conn,
                                  struct nats_seed *seed)
{
    struct nats_core *home = routes->home;
    struct nats_route *route = calloc(1, sizeof(*route));
    struct nats_conn *client = malloc(sizeof(*client));
    if (!route || !client || conn_is_shutdown(core_reactor(home->core))) {
        free(route);
        free(client);
        conn_abort(conn, CONN_CLOSED_BY_US);
        return NULL;
    }
    route->routes = routes;
    route->io.conn = conn;
    route->io.client = client;
    route->local_address = *conn_local_address(conn);
    route->peer_address = *conn_peer_address(conn);
    route->seed = seed;
    route->is_solicited = route->is_authenticated = seed != NULL;
    route->id = ++home->nats->conn_id_last;
    route->opened_ns = core_now_ns(home->core);
    route->input_ns = route->opened_ns;
    route->limits.line_size_max = NATS_ROUTE_GREETING_SIZE_MAX;
    route->limits.is_gateway = nats_route_is_gateway(route);
    client_init(route);
    route->io.egress = (struct nats_egress){.conn = conn, .client = client, .route_id = route->id};
    list_init(&route->io.egress.node);
    arena_init(&route->info.arena, 0);
    map_init(&route->interest, core_random(home->core));
    route->interest_overhead.budget = reactor_budget(core_reactor(home->core));
    map_init(&route->conn_counts, core_random(home->core));
    map_init(&route->told_accounts, core_random(home->core));
    map_init(&route->fetches, core_random(home->core));
    core_timer_init(&route->timer, timer_run);
    core_timer_init(&route->io.timer, NULL);
    core_task_init(&route->drop_task, drop_run);
    list_push_back(&routes->all, &route->node);
    conn_set_state(conn, route);
    return route;
}

static void on_secure(struct conn *conn)
{
    nats_route_handshake_begin(conn_state(conn));
}

static void on_open(struct conn *conn, void *arg)
{
    struct nats_routes *routes = arg;
    struct nats_route *route = nats_route_new(routes, conn, NULL);
    if (route && routes->tls[0]) {
        route->tls = security_tls_ref(routes->tls[0]);
        conn_secure(conn, security_tls_context(route->tls), routes->settings->tls_timeout_ms);
    } else if (route) {
        nats_route_handshake_begin(route);
    }
}

static void log_close(struct nats_route *route, enum conn_close_reason reason)
{
    const char *why = reason == CONN_CLOSED_SLOW     ? "it does not read fast enough"
                      : reason == CONN_CLOSED_MEMORY ? err_text(ERR_NO_MEMORY)
                      : reason == CONN_CLOSED_TLS    ? "TLS failed"
                                                     : NULL;
    route->routes->slow_count += reason == CONN_CLOSED_SLOW;
    if (why)
        log_route(route, LOG_WARN, "is closed: ", why);
    else if (route->is_peer && !conn_is_shutdown(core_reactor(route->routes->home->core)))
        log_route(route, LOG_INFO, "is closed", "");
}

/* Runs on core 0. */
static void close_arrives(struct core *core, struct core_message *message)
{
    struct nats_route *route = CONTAINER_OF(message, struct nats_route, io.message);
    DCHECK(core_id(core) == 0 && !route->io.conn && !route->io.is_busy); /* invariant 8 */
    if (!route->is_closing)
        log_close(route, route->io.reason);
    leave(route);
    nats_route_handshake_forget(route);
    if (nats_route_is_gateway(route))
        route->routes->gateway_ops->closed(route);
    else
        nats_route_seed_closed(route);
    nats_route_count(route, &route->routes->past);
    security_tls_unref(route->tls);
    core_timer_cancel(core, &route->timer);
    drop_run(core, &route->drop_task);
}

static void report_close(struct nats_route *route, struct core *core)
{
    route->io.message.run = close_arrives;
    if (core_id(core) == 0)
        close_arrives(core, &route->io.message);
    else
        core_send(core, 0, &route->io.message);
}

void nats_route_continue(struct nats_route *route, struct core *core)
{
    CHECK(route->io.is_busy);
    route->io.is_busy = false;
    if (route->io.conn)
        nats_conn_resume(route->io.client, NATS_WAIT_FENCE);
    else
        report_close(route, core);
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct nats_route *route = conn_state(conn);
    if (!route)
        return;
    struct nats_route_io *io = &route->io;
    struct nats_conn *client = io->client;
    struct core *core = client->home->core;
    if (route->place)
        nats_peers_output_close(client->home->peers, route->place);
    core_timer_cancel(core, &client->stall_timer);
    nats_config_unref(client->config);
    client->principal = &security_principal_anonymous;
    client->conn = io->conn = NULL;
    nats_conn_unref(client);
    io->client = NULL;
    io->reason = reason;
    if (io->is_busy && core_timer_is_set(&io->timer)) /* a stopping server runs no timers */
        io->timer.run(core, &io->timer);
    else if (!io->is_busy)
        report_close(route, core);
}

static void on_drain(struct conn *conn)
{
    struct nats_route *route = conn_state(conn);
    if (route->place && nats_route_is_open(route))
        (void)nats_peers_output_measure(route->io.client->home->peers, &route->io.egress);
}

static void on_shutdown(struct conn *conn)
{
    struct nats_route *route = conn_state(conn);
    if (route && core_id(conn_core(conn)) == 0)
        nats_route_end(route, NULL);
    else if (route)
        nats_peers_output_close(route->io.client->home->peers, route->place);
}

const struct conn_ops nats_route_ops = {
    .on_open = on_open,
    .on_input = on_input,
    .on_secure = on_secure,
    .on_drain = on_drain,
    .on_close = on_close,
    .can_move = nats_route_move_is_free,
    .on_wish = nats_route_move_begin,
    .on_move = nats_route_move_arrive,
    .on_shutdown = on_shutdown,
};
