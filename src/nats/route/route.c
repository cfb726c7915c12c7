// Opens and closes routes, reads their frames, and pings the peers.
// SPDX-License-Identifier: Apache-2.0
#include "nats/route/route.h"

#include <stdlib.h>

#include "lib/base/units.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/peers.h"
#include "nats/view/view.h"

#define FIRST_PING_MS    1000u
#define PING_MS_MAX      30000u
#define FRAMES_PER_CHECK 64 /* between two looks at the clock */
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
    uint16_t port = nats_describe_address(conn_peer_address(route->conn), host);
    struct slice name = route->has_info ? route->info.peer.name : SLICE_LITERAL("a server");
    if (log_enabled(logger_of(route->routes), level))
        log_line(logger_of(route->routes), level, "nats", "route to %.*s at %s:%u %s%s rid=%llu",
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

static unsigned ping_interval_ms(const struct nats_config *config)
{
    return config->cluster.ping_interval_ms ? config->cluster.ping_interval_ms
                                            : MIN(config->ping_interval_ms, PING_MS_MAX);
}

void nats_route_join(struct nats_route *route)
{
    struct nats_routes *routes = route->routes;
    uint32_t place = routes->home->nats->core_count;
    while (place < INTEREST_CORES_MAX && routes->places[place])
        place++;
    if (place >= INTEREST_CORES_MAX) {
        nats_route_fail(route, "the cluster has too many servers");
        return;
    }
    routes->places[place] = route;
    routes->output.conns[place] = route->client;
    routes->peer_count++;
    route->place = place;
    route->is_peer = true;
    route->limits = (struct wire_nats_route_limits){.line_size_max = NATS_ROUTE_LINE_SIZE_MAX,
                                                    .body_size_max = NATS_ROUTE_BODY_SIZE_MAX,
                                                    .is_extended = route->info.peer.is_leat,
                                                    .names_leaf = route->info.names_leaf};
    log_route(route, LOG_INFO, "is open", "");
    set_timer(route, MIN(FIRST_PING_MS, ping_interval_ms(routes->config)));
    if (!route->is_solicited && route->info.peer.is_leat)
        nats_route_info_send(route);
    (void)nats_peers_measure(&routes->output, place);
    nats_route_announce_all(route);
    nats_route_info_gossip(route);
    nats_peers_publish(route, BUS_PEER_UP);
    nats_route_conns_join(route);
    nats_route_name_refresh(routes);
}

static void leave(struct nats_route *route)
{
    route->is_closing = true;
    if (!route->is_peer)
        return;
    route->is_peer = false;
    route->routes->output.conns[route->place] = NULL;
    route->routes->peer_count--;
    nats_route_conns_leave(route);
    nats_peers_publish(route, BUS_PEER_DOWN);
}

void nats_route_end(struct nats_route *route, const char *why)
{
    if (route->is_closing)
        return;
    /* A seed that keeps failing is reported once. */
    bool is_repeated = route->seed && route->seed->failures > 0 && !route->rtt_ns;
    if (why)
        log_route(route, is_repeated ? LOG_DEBUG : LOG_WARN, "is closed: ", why);
    conn_close(route->conn);
    leave(route);
}

void nats_route_fail(struct nats_route *route, const char *error)
{
    struct text line = {0};
    text_add_format(&line, "-ERR '%s'\r\n", error);
    nats_route_send(route, &line);
    nats_route_end(route, error);
}

void nats_route_send(struct nats_route *route, struct text *take_text)
{
    if (take_text->failed)
        conn_abort(route->conn, CONN_CLOSED_MEMORY);
    else
        (void)conn_write(route->conn, text_slice(take_text));
    text_deinit(take_text);
}

/* --- pings ------------------------------------------------------------------------------------ */

void nats_route_ping(struct nats_route *route)
{
    route->ping_ns = core_now_ns(route->routes->home->core);
    (void)conn_write(route->conn, SLICE_LITERAL("PING\r\n"));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct nats_route *route = CONTAINER_OF(timer, struct nats_route, timer);
    const struct nats_config *config = route->routes->config;
    unsigned ping_max = config->cluster.ping_max ? config->cluster.ping_max : config->ping_max;
    if (route->is_closing)
        return;
    if (!route->is_peer) {
        nats_route_fail(route, "Authentication Timeout");
    } else if (route->pings_out++ >= ping_max) {
        route->routes->stale_count++;
        nats_route_fail(route, "Stale Connection");
    } else {
        nats_route_ping(route);
        set_timer(route, ping_interval_ms(config));
    }
}

/* --- input ------------------------------------------------------------------------------------ */

static void receive_error(struct nats_route *route, struct slice error)
{
    struct text why = {0};
    text_add_format(&why, "it reports%.*s", (int)MIN(error.size, (size_t)256),
                    (const char *)error.data);
    /* A nats-server tries one more connection for its system account, and then gives that up. */
    bool is_expected = !route->is_peer && !route->is_solicited;
    nats_route_end(route, is_expected ? NULL : why.data);
    text_deinit(&why);
}

static void act(struct nats_route *route, const struct wire_nats_route_frame *frame,
                struct buf *buf)
{
    bool is_data = frame->op >= WIRE_NATS_ROUTE_INTEREST;
    if (is_data ? !route->is_peer
                : !route->is_authenticated && frame->op != WIRE_NATS_ROUTE_CONNECT) {
        nats_route_fail(route, "Authorization Violation");
        return;
    }
    switch (frame->op) {
    case WIRE_NATS_ROUTE_MESSAGE:
    case WIRE_NATS_ROUTE_EXTENDED:
        nats_route_receive(route, frame, buf);
        break;
    case WIRE_NATS_ROUTE_INTEREST:
        nats_route_interest_receive(route, frame);
        break;
    case WIRE_NATS_ROUTE_CONNECT:
        nats_route_handshake_connect(route, frame->args);
        break;
    case WIRE_NATS_ROUTE_INFO:
        nats_route_handshake_info(route, frame->args);
        break;
    case WIRE_NATS_ROUTE_PING:
        (void)conn_write(route->conn, SLICE_LITERAL("PONG\r\n"));
        break;
    case WIRE_NATS_ROUTE_PONG:
        route->rtt_ns = route->ping_ns ? MAX(route->input_ns - route->ping_ns, (uint64_t)1) : 0;
        break;
    case WIRE_NATS_ROUTE_ERR:
        receive_error(route, frame->args);
        break;
    default:
        break;
    }
}

static void refuse(struct nats_route *route, enum wire_nats_status status)
{
    const char *error = wire_nats_parser_error_text(status);
    if (error)
        nats_route_fail(route, error);
    else
        nats_route_end(route, "it sent a malformed frame");
}

static void input_ends(struct nats_route *route, size_t size)
{
    struct nats_conn *client = route->client;
    route->unstalled_size += size;
    if (client->met_full && route->unstalled_size >= STALL_SIZE_MIN) {
        route->unstalled_size = 0;
        client->met_full = false;
        nats_stall_pause(client, NULL);
    }
    nats_view_publish_flush(client);
    nats_conn_input_ends(client);
}

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct nats_route *route = conn_state(conn);
    struct slice rest = buf_range_slice(range);
    struct conn_taken taken = {0, 0};
    struct wire_nats_route_frame frame;
    route->input_ns = core_now_ns(conn_core(conn));
    route->pings_out = 0; /* a PONG may wait behind many messages */
    nats_conn_input_begins(route->client);
    for (unsigned count = 1; rest.size > 0 && !route->is_closing && !route->client->waits;
         count++) {
        enum wire_nats_status status = wire_nats_route_next(rest, &route->limits, &frame);
        if (status != WIRE_NATS_COMPLETE) {
            taken.wanted = frame.wanted;
            if (status != WIRE_NATS_INCOMPLETE)
                refuse(route, status);
            break;
        }
        rest = slice_make(rest.data + frame.consumed, rest.size - frame.consumed);
        act(route, &frame, range.buf);
        if (count % FRAMES_PER_CHECK == 0 && rest.size > 0 && !route->is_closing &&
            conn_time_is_up(conn))
            break;
    }
    taken.consumed = range.size - rest.size;
    input_ends(route, taken.consumed);
    return route->is_closing ? (struct conn_taken){.consumed = range.size} : taken;
}

/* --- connections ------------------------------------------------------------------------------ */

static void route_free(struct nats_route *route)
{
    if (route->place)
        route->routes->places[route->place] = NULL;
    list_remove(&route->node);
    core_task_cancel(&route->drop_task);
    nats_route_interest_deinit(route);
    nats_route_conns_leave(route);
    nats_route_resolve_deinit(route);
    arena_deinit(&route->info.arena);
    free(route);
}

static void drop_run(struct core *core, struct core_task *task)
{
    struct nats_route *route = CONTAINER_OF(task, struct nats_route, drop_task);
    if (nats_route_interest_drop(route))
        route_free(route);
    else
        core_task_post_long(core, task);
}

static void client_init(struct nats_route *route)
{
    struct nats_core *home = route->routes->home;
    *route->client = (struct nats_conn){.conn = route->conn,
                                        .home = home,
                                        .acc = &home->global,
                                        .config = nats_config_ref(home->config),
                                        .kind = NATS_KIND_STANDARD,
                                        .principal = &security_principal_anonymous,
                                        .id = route->id,
                                        .is_route = true};
    route->principal = security_principal_anonymous;
    list_init(&route->client->stalled);
    list_init(&route->client->stalling);
    core_timer_init(&route->client->stall_timer, nats_stall_run);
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
    route->conn = conn;
    route->client = client;
    route->seed = seed;
    route->is_solicited = route->is_authenticated = seed != NULL;
    route->id = ++home->nats->conn_id_last;
    route->opened_ns = route->input_ns = core_now_ns(home->core);
    route->limits.line_size_max = NATS_ROUTE_GREETING_SIZE_MAX;
    client_init(route);
    arena_init(&route->info.arena, 0);
    map_init(&route->interest, core_random(home->core));
    route->interest_overhead.budget = reactor_budget(core_reactor(home->core));
    map_init(&route->conn_counts, core_random(home->core));
    map_init(&route->fetches, core_random(home->core));
    core_timer_init(&route->timer, timer_run);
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
        conn_secure(conn, security_tls_context(route->tls), routes->config->cluster.tls_timeout_ms);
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
    else if (route->is_peer)
        log_route(route, LOG_INFO, "is closed", "");
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct nats_route *route = conn_state(conn);
    if (!route)
        return;
    struct nats_conn *client = route->client;
    struct core *core = client->home->core;
    if (!route->is_closing)
        log_close(route, reason);
    leave(route);
    nats_route_handshake_forget(route);
    nats_route_seed_closed(route);
    nats_account_state_count_conn(&route->routes->past, client);
    security_tls_unref(route->tls);
    core_timer_cancel(core, &route->timer);
    core_timer_cancel(core, &client->stall_timer);
    nats_config_unref(client->config);
    client->principal = &security_principal_anonymous;
    client->conn = route->conn = NULL;
    nats_conn_unref(client);
    route->client = NULL;
    drop_run(core, &route->drop_task);
}

static void on_drain(struct conn *conn)
{
    struct nats_route *route = conn_state(conn);
    if (route->is_peer)
        (void)nats_peers_measure(&route->routes->output, route->place);
}

static void on_shutdown(struct conn *conn)
{
    if (conn_state(conn))
        nats_route_end(conn_state(conn), NULL);
}

const struct conn_ops nats_route_ops = {
    .on_open = on_open,
    .on_input = on_input,
    .on_secure = on_secure,
    .on_drain = on_drain,
    .on_close = on_close,
    .on_shutdown = on_shutdown,
};

/* --- the whole -------------------------------------------------------------------------------- */

static bool is_same_rules(const struct security_rules *a, const struct security_rules *b)
{
    bool is_same = a->count == b->count && a->is_set == b->is_set;
    for (size_t i = 0; is_same && i < a->count; i++)
        is_same = slice_equal(a->items[i].subject, b->items[i].subject) &&
                  slice_equal(a->items[i].queue, b->items[i].queue);
    return is_same;
}

static bool is_same_access(const struct nats_config_cluster *a, const struct nats_config_cluster *b)
{
    const struct security_permissions *one = a->permissions, *two = b->permissions;
    if (!slice_equal(a->user, b->user) || !slice_equal(a->password, b->password) ||
        a->checks_known_urls != b->checks_known_urls || a->maps != b->maps)
        return false;
    if (!one || !two)
        return one == two;
    return is_same_rules(&one->publish_allow, &two->publish_allow) &&
           is_same_rules(&one->publish_deny, &two->publish_deny) &&
           is_same_rules(&one->subscribe_allow, &two->subscribe_allow) &&
           is_same_rules(&one->subscribe_deny, &two->subscribe_deny);
}

void nats_route_reload(struct nats_routes *routes)
{
    struct nats_config *config = routes->home->config, *before = routes->config;
    bool applies = config->cluster.is_on && slice_equal(config->cluster.name, before->cluster.name);
    bool must_close = applies && !is_same_access(&before->cluster, &config->cluster);
    if (applies) {
        routes->config = nats_config_ref(config);
        nats_config_unref(before);
    }
    nats_route_announce_imports(routes);
    list_for_each (node, &routes->all) {
        struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        if (route->is_closing)
            continue;
        nats_config_unref(route->client->config);
        route->client->config = nats_config_ref(config);
        if (must_close)
            nats_route_end(route, "the cluster's authorization or permissions have changed");
        else
            nats_route_interest_retry(route);
    }
    nats_route_conns_reload(routes);
    nats_route_seed_configure(routes);
}

void nats_route_enter_lame_duck(struct nats_routes *routes)
{
    routes->self.is_lame = true;
    nats_route_info_update(routes);
}

enum err nats_route_listen(struct nats_routes *routes, const struct sockaddr_storage *address,
                           socklen_t address_size, struct listener **out, struct diag *diag)
{
    const struct nats_config_cluster *cluster = &routes->first_config->cluster;
    struct listener_options options = {.address = *address,
                                       .address_size = address_size,
                                       .ops = &nats_route_ops,
                                       .arg = routes,
                                       .limits = routes->limits};
    enum err err = listener_open(routes->home->core, &options, out, diag);
    if (err)
        return err;
    struct sockaddr_storage bound;
    listener_address(*out, &bound);
    uint16_t port = nats_describe_address(&bound, routes->host);
    routes->self.host =
        cluster->advertise_host.data ? cluster->advertise_host : slice_text(routes->host);
    routes->self.port = cluster->advertise_port ? cluster->advertise_port : port;
    nats_route_seed_configure(routes);
    return ERR_OK;
}

void nats_route_set_tls(struct nats_routes *routes, bool is_outgoing, struct security_tls *tls)
{
    security_tls_unref(routes->tls[is_outgoing]);
    routes->tls[is_outgoing] = security_tls_ref(tls);
    list_for_each (node, &routes->all) {
        struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        if (route->is_peer)
            (void)nats_route_certificate_check_pin(route);
    }
}

enum err nats_route_open(struct nats *nats)
{
    struct nats_config *config = nats->options.config;
    struct nats_core *home = &nats->cores[0];
    if (!config->cluster.is_on)
        return ERR_OK;
    struct nats_routes *routes = calloc(1, sizeof(*routes));
    if (!routes)
        return ERR_NO_MEMORY;
    struct slice id = slice_text(nats->id);
    routes->home = home;
    routes->first_config = nats_config_ref(config);
    routes->config = nats_config_ref(config);
    routes->output.pending_size_max = config->pending_size_max;
    routes->self = (struct bus_peer){.name = config->server_name.data ? config->server_name : id,
                                     .id = id,
                                     .node_id = BUS_NODE_NONE,
                                     .is_leat = true,
                                     .has_jetstream = config->has_jetstream};
    nats_conn_set_listener_limits(config, &routes->limits);
    if (config->cluster.write_deadline_ms)
        routes->limits.output_timeout_ms = config->cluster.write_deadline_ms;
    routes->limits.connections_max = NATS_ROUTE_CONNECTIONS_MAX;
    routes->limits.is_spared = true;
    list_init(&routes->all);
    list_init(&routes->seeds);
    nats_route_announce_init(routes, core_random(reactor_core(nats->options.reactor, 0)));
    nats_route_interest_init(routes);
    nats_route_conns_init(routes);
    nats->routes = routes;
    return ERR_OK;
}

void nats_route_close(struct nats *nats)
{
    struct nats_routes *routes = nats->routes;
    if (!routes)
        return;
    list_for_each_safe (node, following, &routes->seeds)
        nats_route_seed_remove(LIST_ENTRY(node, struct nats_seed, node));
    list_for_each_safe (node, following, &routes->all)
        route_free(LIST_ENTRY(node, struct nats_route, node));
    core_timer_cancel(reactor_core(nats->options.reactor, 0), &routes->short_timer);
    list_remove(&routes->conns_endpoint.node);
    nats_route_announce_deinit(routes);
    text_deinit(&routes->info);
    security_tls_unref(routes->tls[0]);
    security_tls_unref(routes->tls[1]);
    nats_config_unref(routes->config);
    nats_config_unref(routes->first_config);
    free(routes);
    nats->routes = NULL;
}
