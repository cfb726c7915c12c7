// The life of a connection: opened, timed, paused, closed, and what its readiness events do.
// SPDX-License-Identifier: Apache-2.0
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "lib/reactor/conn_tls.h"
#include "lib/reactor/dns_cache.h"

static void conn_event_run(struct core *core, struct core_watch *watch, uint32_t events);
/* So many connections end in a turn, even if its time is up. */
#define CONN_FINISHED_MIN SHRINKABLE("reactor: connections that end in a turn", 16u, 1)

static void conn_task_run(struct core *core, struct core_task *task);
static void conn_timer_run(struct core *core, struct core_timer *timer);

void conn_core_init(struct core *core)
{
    list_init(&core->conns.all);
    list_init(&core->conns.flush);
    list_init(&core->conns.flush_later);
    list_init(&core->conns.late);
    list_init(&core->conns.starved);
    list_init(&core->conns.handshakes);
    list_init(&core->conns.names);
    core_task_init(&core->conns.flush_task, conn_output_flush_run);
    core_timer_init(&core->conns.starved_timer, conn_input_starved_run);
}

void conn_core_deinit(struct core *core)
{
    struct conn_chunk *chunk;
    CHECK(list_empty(&core->conns.all));
    buf_unref(core->conns.input.buf);
    buf_unref(core->conns.output.buf);
    conn_tls_core_deinit(core);
    dns_cache_deinit(core);
    while ((chunk = core->conns.chunks_free)) {
        core->conns.chunks_free = chunk->next;
        free(chunk);
        budget_release(core->reactor->options.budget, sizeof(*chunk));
    }
}

void conn_core_turn(struct core *core)
{
    core->conns.had_input = false;
    core->conns.finished_count = 0;
    if (list_empty(&core->conns.flush_later))
        return;
    list_splice_back(&core->conns.flush, &core->conns.flush_later);
    core_task_post_end(core, &core->conns.flush_task, 1);
}

bool conn_attach(struct conn *conn, struct core *core)
{
    conn->core = core;
    conn->active_ns = core->now_ns;
    list_push_back(&core->conns.all, &conn->node);
    metric_add(&core->metrics.connections, 1);
    conn->events = EPOLLIN;
    if (core_watch_add(core, &conn->watch, conn->events) == ERR_OK)
        return true;
    conn->events = 0;
    conn_abort(conn, CONN_CLOSED_ERROR);
    return false;
}

void conn_detach(struct conn *conn)
{
    struct core *core = conn->core;
    if (conn->events)
        core_watch_remove(core, &conn->watch);
    conn->events = 0;
    core_timer_cancel(core, &conn->timer);
    core_task_cancel(&conn->task);
    list_remove(&conn->node);
    list_remove(&conn->flush_node);
    list_remove(&conn->late_node);
    list_remove(&conn->starved_node);
    metric_add(&core->metrics.connections, (uint64_t)-1);
}

static void conn_free(struct conn *conn, struct reactor *reactor)
{
    free(conn);
    budget_release(reactor->options.budget, sizeof(*conn));
}

/* Core 0: the address book and the memory are there. */
static void conn_home(struct conn *conn)
{
    struct reactor *reactor = conn->listener->core->reactor;
    listener_forget(conn->listener, conn->ip);
    conn_free(conn, reactor);
    reactor->conns.count--;
    if (reactor->conns.count == 0 && atomic_load(&reactor->conns.draining))
        core_task_post(reactor->cores[0], &reactor->conns.done_task);
}

static void conn_home_run(struct core *core, struct core_message *message)
{
    conn_home(CONTAINER_OF(message, struct conn, message));
}

static void conn_finish(struct conn *conn)
{
    struct core *core = conn->core;
    conn_detach(conn);
    conn->phase = CONN_GONE;
    if (conn->ops->on_close)
        conn->ops->on_close(conn, conn->reason);
    conn_layer_free(conn);
    conn_output_free(conn);
    conn_tls_free(conn);
    if (conn->reason == CONN_CLOSED_BY_US)
        conn_input_discard(conn);
    conn_input_free(conn);
    core->os->ops->close(core->os, conn->watch.fd);
    metric_add(&core->metrics.closed[conn->reason], 1);
    conn->message.run = conn_home_run;
    if (!conn->listener)
        conn_free(conn, core->reactor);
    else if (core->id == 0)
        conn_home(conn);
    else
        core_send(core, 0, &conn->message);
}

/* NULL: out of memory. */
/* A socket for both families reports an IPv4 address in its IPv6 form. */
static void address_unmap(struct sockaddr_storage *address)
{
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)address;
    if (address->ss_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
        return;
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = v6->sin6_port};
    memcpy(&v4.sin_addr, v6->sin6_addr.s6_addr + 12, sizeof(v4.sin_addr));
    memset(address, 0, sizeof(*address));
    memcpy(address, &v4, sizeof(v4));
}

static struct conn *conn_new(struct core *core, int fd, const struct sockaddr_storage *peer)
{
    struct os *os = core->os;
    struct conn *conn = NULL;
    int one = 1;
    if (budget_charge_passing(core->reactor->options.budget, sizeof(*conn))) {
        conn = calloc(1, sizeof(*conn));
        if (!conn)
            budget_release(core->reactor->options.budget, sizeof(*conn));
    }
    if (!conn)
        return NULL;
    conn->watch = (struct core_watch){conn_event_run, fd, 0};
    conn->peer = *peer;
    list_init(&conn->node);
    list_init(&conn->flush_node);
    list_init(&conn->late_node);
    list_init(&conn->starved_node);
    core_task_init(&conn->task, conn_task_run);
    core_timer_init(&conn->timer, conn_timer_run);
    if (os->ops->sockname(os, fd, &conn->local) != 0)
        conn->local.ss_family = AF_UNSPEC;
    address_unmap(&conn->peer);
    address_unmap(&conn->local);
    if (peer->ss_family == AF_INET || peer->ss_family == AF_INET6) {
        os->ops->sockopt(os, fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
        /* Nothing else notices that the host of a client that waits without a limit has gone. */
        os->ops->sockopt(os, fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
    }
    return conn;
}

struct conn *conn_open_out(struct core *core, int fd, const struct sockaddr_storage *peer,
                           const struct conn_ops *ops, const struct conn_limits *limits)
{
    struct conn *conn = conn_new(core, fd, peer);
    if (!conn)
        return NULL;
    conn->ops = ops;
    conn->limits = limits;
    if (conn_attach(conn, core))
        conn_arm_timer(conn);
    return conn;
}

void conn_open(struct listener *listener, int fd, const struct sockaddr_storage *peer,
               struct listener_ip *ip)
{
    struct core *core = listener->core;
    struct conn *conn = conn_new(core, fd, peer);
    if (!conn) {
        metric_add(&core->metrics.refused_memory, 1);
        core->os->ops->close(core->os, fd);
        listener_forget(listener, ip);
        return;
    }
    conn->listener = listener;
    conn->limits = &listener->options.limits;
    conn->ops = listener->options.ops;
    conn->ip = ip;
    if (conn->local.ss_family == AF_UNSPEC)
        conn->local = listener->address;
    core->reactor->conns.count++;
    metric_add(&core->metrics.accepted, 1);
    bool attached = conn_attach(conn, core);
    balance_place(core->reactor->balance, conn);
    conn->ops->on_open(conn, listener->options.arg);
    if (attached)
        conn_arm_timer(conn);
}

void conn_update_events(struct conn *conn)
{
    uint32_t events = conn->is_blocked ? EPOLLOUT : 0;
    if (conn->phase == CONN_OPEN && !conn->is_parked && !conn->is_starved)
        events |= EPOLLIN;
    if (conn->phase >= CONN_CLOSED || conn->events == 0)
        return;
    if (events == 0)
        events = EPOLLERR;
    if (events == conn->events)
        return;
    conn->events = events;
    if (core_watch_set(conn->core, &conn->watch, events) != ERR_OK)
        conn_abort(conn, CONN_CLOSED_ERROR);
}

static void conn_event_run(struct core *core, struct core_watch *watch, uint32_t events)
{
    struct conn *conn = CONTAINER_OF(watch, struct conn, watch);
    if (conn->phase >= CONN_CLOSED)
        return;
    if (events & EPOLLOUT) {
        conn->is_blocked = false;
        conn_output_queue_flush(conn);
    }
    bool is_late = !list_empty(&conn->late_node);
    if ((events & (EPOLLERR | EPOLLHUP)) && !(conn->events & EPOLLIN) && !is_late) {
        /* Nobody is there any more, and reading, which would tell why, is off. */
        conn_abort(conn, events & EPOLLERR ? CONN_CLOSED_ERROR : CONN_CLOSED_BY_PEER);
        return;
    }
    if (!(events & (EPOLLIN | EPOLLERR | EPOLLHUP)) || conn->phase != CONN_OPEN)
        return;
    if (conn->paused > 0 || is_late) {
        conn->is_parked = true;
        conn_update_events(conn);
        return;
    }
    conn->is_parked = conn_input_is_late(conn);
    if (!conn->is_parked)
        conn_input_read(conn);
}

static void conn_task_run(struct core *core, struct core_task *task)
{
    struct conn *conn = CONTAINER_OF(task, struct conn, task);
    if (conn->phase == CONN_CLOSED) {
        /* Closing a socket is slow. When thousands end at once, the input of the others, which is
         * behind theirs in the kernel's queue of events, must not wait for that. */
        if (core->conns.finished_count++ >= CONN_FINISHED_MIN && core_time_is_up(core))
            core_task_post_long(core, task);
        else
            conn_finish(conn);
        return;
    }
    if (conn->paused > 0 || conn->phase != CONN_OPEN || !list_empty(&conn->late_node))
        return;
    if (conn->in && conn_input_is_late(conn))
        return;
    conn->is_parked = false;
    conn_input_process(conn);
    if (conn_has_input(conn) && conn_input_is_running(conn))
        conn_input_read(conn);
    conn_update_events(conn);
}

/* What is paused meanwhile goes on when it is resumed. */
static void conn_late_run(struct conn *conn)
{
    bool is_readable = (conn->is_parked || conn_has_input(conn)) && !conn->is_starved;
    if (conn->paused > 0 || conn->phase != CONN_OPEN)
        return;
    conn->is_parked = false;
    conn_input_process(conn);
    if (is_readable && conn_input_is_running(conn))
        conn_input_read(conn);
    conn_update_events(conn);
}

/* Those who come with little are not behind those who want much: new input has its own slice. */
void conn_core_late(struct core *core)
{
    if (list_empty(&core->conns.late))
        return;
    core_slice_begin(core);
    do
        conn_late_run(LIST_ENTRY(list_pop_front(&core->conns.late), struct conn, late_node));
    while (!list_empty(&core->conns.late) && !core_time_is_up(core));
}

/* --- Deadlines. The timer is set when one may have come nearer, and looks again when it fires, so
 * that traffic moves times, not the heap. --- */

static uint64_t after_ms(uint64_t from_ns, uint64_t ms)
{
    return from_ns + ms * NS_PER_MS;
}

static uint64_t conn_frame_deadline(const struct conn *conn)
{
    const struct conn_limits *limits = conn->limits;
    if (!limits->frame_timeout_ms || !conn->frame_ns || conn->phase != CONN_OPEN)
        return UINT64_MAX;
    uint64_t extra_ms = 0;
    if (limits->frame_rate_min)
        extra_ms = (uint64_t)(conn->in_end - conn->in_start) * 1000 / limits->frame_rate_min;
    return after_ms(conn->frame_ns, limits->frame_timeout_ms + extra_ms);
}

static uint64_t conn_output_deadline(const struct conn *conn)
{
    const struct conn_limits *limits = conn->limits;
    unsigned timeout_ms = limits->output_timeout_ms;
    if (timeout_ms == 0)
        timeout_ms = limits->idle_timeout_ms;
    if (!timeout_ms || !conn->is_blocked)
        return UINT64_MAX;
    return after_ms(conn->output_ns, timeout_ms);
}

/* A busy connection is looked at again after as long. */
static uint64_t conn_idle_deadline(const struct conn *conn)
{
    const struct conn_limits *limits = conn->limits;
    if (!limits->idle_timeout_ms || conn->phase != CONN_OPEN)
        return UINT64_MAX;
    bool is_busy = conn->held > 0 || conn->paused > 0 || conn->is_starved || conn->out_size > 0;
    uint64_t from_ns = is_busy ? conn->core->now_ns : conn->active_ns;
    return after_ms(from_ns, limits->idle_timeout_ms);
}

static uint64_t conn_deadline(const struct conn *conn, enum conn_close_reason *out_reason)
{
    const struct {
        uint64_t deadline_ns;
        enum conn_close_reason reason;
    } all[] = {
        {conn_frame_deadline(conn), CONN_CLOSED_SLOW},
        {conn_output_deadline(conn), CONN_CLOSED_SLOW},
        {conn_idle_deadline(conn), CONN_CLOSED_IDLE},
        {conn->tls ? conn->tls->deadline_ns : UINT64_MAX, CONN_CLOSED_TLS},
        {conn->phase == CONN_CLOSING || conn->is_ending ? conn->linger_ns : UINT64_MAX,
         conn->reason},
    };
    unsigned first = 0;
    for (unsigned i = 1; i < COUNT_OF(all); i++)
        first = all[i].deadline_ns < all[first].deadline_ns ? i : first;
    *out_reason = all[first].reason;
    return all[first].deadline_ns;
}

void conn_arm_timer(struct conn *conn)
{
    enum conn_close_reason reason;
    if (conn->phase >= CONN_CLOSED)
        return;
    uint64_t deadline_ns = conn_deadline(conn, &reason);
    deadline_ns = MIN(deadline_ns, conn_stall_check_ns(conn));
    if (conn->is_blocked)
        deadline_ns = MIN(deadline_ns, after_ms(conn->core->now_ns, CONN_STALLED_MS));
    if (deadline_ns == UINT64_MAX)
        return;
    if (!core_timer_is_set(&conn->timer) || conn->timer.node.key > deadline_ns)
        core_timer_set(conn->core, &conn->timer, deadline_ns);
}

/* The output of peers that do not read must leave the margin of a full budget, without which no
 * client gets a subscription for its responses. */
static bool conn_is_in_the_way(const struct conn *conn)
{
    return conn->is_blocked && after_ms(conn->output_ns, CONN_STALLED_MS) <= conn->core->now_ns &&
           !conn_output_leaves(conn, conn->core->reactor->options.budget->spare_size / 16 * 13);
}

static void conn_timer_run(struct core *core, struct core_timer *timer)
{
    struct conn *conn = CONTAINER_OF(timer, struct conn, timer);
    enum conn_close_reason reason;
    /* Bytes below the low-water mark have caused no event, but they extend the deadlines. */
    if (conn->low_water > 0 && conn_input_is_running(conn) && !conn->is_starved)
        conn_input_read(conn);
    if (conn->phase >= CONN_CLOSED)
        return;
    if (conn_deadline(conn, &reason) <= core->now_ns)
        conn_abort(conn, reason);
    else if (conn_is_in_the_way(conn) || conn_stall_check(conn))
        conn_abort(conn, CONN_CLOSED_MEMORY);
    else
        conn_arm_timer(conn);
}

/* --- What rooms above call. --- */

struct core *conn_core(const struct conn *conn)
{
    return conn->core;
}

void conn_set_state(struct conn *conn, void *state)
{
    conn->state = state;
}

void *conn_state(const struct conn *conn)
{
    return conn->state;
}

const struct sockaddr_storage *conn_local_address(const struct conn *conn)
{
    return &conn->local;
}

const struct sockaddr_storage *conn_peer_address(const struct conn *conn)
{
    return &conn->peer;
}

void conn_set_peer_address(struct conn *conn, const struct sockaddr_storage *address)
{
    conn->peer = *address;
    address_unmap(&conn->peer);
}

void conn_pause(struct conn *conn)
{
    conn->paused++;
    conn->frame_ns = 0; /* the waiting is ours */
}

void conn_resume(struct conn *conn)
{
    CHECK(conn->paused > 0);
    if (--conn->paused == 0 && conn->phase == CONN_OPEN)
        core_task_post(conn->core, &conn->task);
}

void conn_hold(struct conn *conn)
{
    conn->held++;
}

void conn_release(struct conn *conn)
{
    CHECK(conn->held > 0);
    if (--conn->held == 0)
        conn->active_ns = conn->core->now_ns;
    if (conn->held == 0 && conn->is_ending)
        conn_close_with(conn, CONN_CLOSED_BY_PEER);
}

void conn_close_with(struct conn *conn, enum conn_close_reason reason)
{
    if (conn->phase != CONN_OPEN)
        return;
    conn_layer_close(conn, reason);
    if (conn->phase != CONN_OPEN)
        return;
    if (conn->out_size == 0 && !conn_tls_shutdown(conn)) {
        conn_abort(conn, reason);
        return;
    }
    conn_output_queue_flush(conn);
    conn->phase = CONN_CLOSING;
    conn->reason = reason;
    conn->frame_ns = 0;
    conn->linger_ns = after_ms(conn->core->now_ns, CONN_LINGER_MS);
    conn_update_events(conn);
    conn_arm_timer(conn);
}

void conn_close(struct conn *conn)
{
    conn_close_with(conn, CONN_CLOSED_BY_US);
}

void conn_abort(struct conn *conn, enum conn_close_reason reason)
{
    if (conn->phase >= CONN_CLOSED)
        return;
    conn->phase = CONN_CLOSED;
    conn->reason = reason;
    core_task_post(conn->core, &conn->task);
}

void conn_reset_on_close(struct conn *conn)
{
    struct os *os = conn->core->os;
    const struct linger none = {.l_onoff = 1, .l_linger = 0};
    os->ops->sockopt(os, conn->watch.fd, SOL_SOCKET, SO_LINGER, &none, sizeof(none));
}
