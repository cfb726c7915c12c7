// Connects a client, runs it after each pause, and moves it when its server is silent.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/peer.h"

#define SILENCE_MS_MIN 1000
#define SILENCE_MS_MAX 6000
#define DEAF_MS_MAX    3000

static void patience_renew(struct peer *peer)
{
    peer->patient_until_ns = later_ns(&peer->sim->site, SILENCE_MS_MAX - SILENCE_MS_MIN) +
                             (SILENCE_MS_MIN + peer->more_patience_ms) * MS;
}

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct peer *peer = conn_state(conn);
    if (conn != peer->conn)
        return (struct conn_taken){range.size, 0};
    patience_renew(peer);
    return peer->ops->take(peer, buf_range_slice(range));
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct peer *peer = conn_state(conn);
    if (conn == peer->abandoned)
        peer->abandoned = NULL;
    if (conn != peer->conn)
        return;
    TRACE(&peer->sim->clients, "%s has lost its connection", peer->name);
    peer->conn = NULL;
}

static void dialed(void *arg, struct conn *conn, const char *why)
{
    struct peer *peer = arg;
    peer->dial = NULL;
    peer->conn = conn;
    peer->deaf_until_ns = 0;
    if (!conn)
        return;
    TRACE(&peer->sim->clients, "%s connects to %s", peer->name, peer->member->host.name);
    conn_set_state(conn, peer);
    patience_renew(peer);
    peer->ops->greet(peer);
}

static void dial(struct peer *peer)
{
    static const struct conn_ops ops = {.on_input = on_input, .on_close = on_close};
    static const struct conn_limits limits = {.output_size_max = 64 << 20};
    peer->member = peer->only ? peer->only : peer->next ? peer->next : sim_hub(peer->sim);
    peer->next = NULL;
    peer->dial =
        dial_start(peer->sim->clients.core,
                   &(struct dial_options){.host = FORMAT("10.0.0.%u", peer->member->host.address),
                                          .port = peer->ops->port,
                                          .timeout_ms = 1000,
                                          .ops = &ops,
                                          .limits = &limits,
                                          .done = dialed,
                                          .arg = peer});
}

static void reading_vary(struct peer *peer)
{
    struct sim *sim = peer->sim;
    if (!peer->deaf_until_ns && !sim->is_ending && sim_dice(sim, 100) == 0) {
        TRACE(&sim->clients, "%s stops reading for a while", peer->name);
        peer->deaf_until_ns = later_ns(&sim->site, DEAF_MS_MAX);
        conn_pause(peer->conn);
    } else if (peer->deaf_until_ns && sim_now_ns(sim) >= peer->deaf_until_ns) {
        peer->deaf_until_ns = 0;
        conn_resume(peer->conn);
    }
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct peer *peer = CONTAINER_OF(timer, struct peer, timer);
    struct sim *sim = peer->sim;
    sim_pause(sim, timer);
    if (!peer->conn && !peer->dial)
        dial(peer);
    if (!peer->conn)
        return;
    reading_vary(peer);
    if (!peer->act(peer))
        patience_renew(peer);
    if (peer->conn &&
        (sim_now_ns(sim) > peer->patient_until_ns || (!peer->stays && sim_dice(sim, 200) == 0)))
        peer_leave(peer, sim_dice(sim, 2));
}

void peer_start(struct peer *peer)
{
    core_timer_init(&peer->timer, timer_run);
    sim_wake_in(peer->sim, &peer->timer, 0);
}

void peer_stop(struct peer *peer)
{
    core_timer_cancel(peer->sim->clients.core, &peer->timer);
    if (peer->dial)
        dial_cancel(peer->dial);
    peer->dial = NULL;
    peer_leave(peer, true);
    peer_leave(peer, false); /* closes the abandoned connection */
    host_wake(&peer->sim->clients);
}

void peer_write(struct peer *peer, struct slice bytes)
{
    if (peer->conn)
        (void)conn_write(peer->conn, bytes);
    host_wake(&peer->sim->clients);
}

bool peer_gives_up(struct peer *peer, uint64_t rarity)
{
    return sim_dice(peer->sim, peer->member->is_retired ? 2 : rarity) == 0;
}

void peer_leave(struct peer *peer, bool closes)
{
    struct conn *closed = closes ? peer->conn : peer->abandoned;
    TRACE(&peer->sim->clients, "%s %s its connection", peer->name, closes ? "closes" : "abandons");
    if (!closes)
        peer->abandoned = peer->conn;
    peer->conn = NULL;
    if (closed)
        conn_abort(closed, CONN_CLOSED_BY_US);
}
