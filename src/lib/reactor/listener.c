// Listeners of core 0: accept within limits, and stay alive when descriptors run out.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "lib/reactor/conn_state.h"

#define LISTENER_CALM_NS 60000000000ull
#define WAY_OUT                                                                                    \
    "raise the limit (ulimit -n, LimitNOFILE of the systemd unit) or set max.connections lower"

static void listener_run(struct core *core, struct core_watch *watch, uint32_t events);
static void listener_pause_over(struct core *core, struct core_timer *timer);

static int spare_open(struct os *os)
{
    return os->ops->open(os, "/dev/null", OS_OPEN_READ);
}

static unsigned port_of(const struct sockaddr_storage *address)
{
    /* the port stands at the same place in both families */
    return ntohs(((const struct sockaddr_in *)address)->sin_port);
}

/* Binds 0.0.0.0 for both families. False: it is another address, or IPv6 is not available. */
static bool listener_bind_both(struct listener *listener)
{
    struct os *os = listener->core->os;
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)&listener->options.address;
    if (listener->options.is_ipv4_only || v4->sin_family != AF_INET ||
        v4->sin_addr.s_addr != htonl(INADDR_ANY))
        return false;
    int fd = os->ops->socket(os, AF_INET6, SOCK_STREAM);
    if (fd < 0)
        return false;
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = v4->sin_port};
    struct sockaddr_storage bound;
    int off = 0;
    if (os->ops->sockopt(os, fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) != 0 ||
        os->ops->bind_listen(os, fd, (struct sockaddr *)&v6, sizeof(v6), LISTENER_BACKLOG) != 0 ||
        os->ops->sockname(os, fd, &bound) != 0) {
        os->ops->close(os, fd);
        return false;
    }
    listener->watch.fd = fd;
    listener->address = listener->options.address;
    ((struct sockaddr_in *)&listener->address)->sin_port = htons((uint16_t)port_of(&bound));
    return true;
}

/* Replaces [::] by 0.0.0.0, for a kernel without IPv6. False: it is another address. */
static bool wildcard_narrow(struct listener_options *options)
{
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)&options->address;
    if (v6->sin6_family != AF_INET6 || !IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr))
        return false;
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = v6->sin6_port};
    *(struct sockaddr_in *)&options->address = v4;
    options->address_size = sizeof(v4);
    return true;
}

static enum err listener_bind(struct listener *listener, struct diag *diag)
{
    struct os *os = listener->core->os;
    const struct listener_options *options = &listener->options;
    if (listener_bind_both(listener))
        return ERR_OK;
    int fd = os->ops->socket(os, options->address.ss_family, SOCK_STREAM);
    if (fd == -EAFNOSUPPORT && wildcard_narrow(&listener->options))
        fd = os->ops->socket(os, AF_INET, SOCK_STREAM);
    if (fd < 0) {
        diag_set(diag, "cannot create a socket: %s", err_text(err_from_errno(-fd)));
        return err_from_errno(-fd);
    }
    listener->watch.fd = fd;
    int error = os->ops->bind_listen(os, fd, (const struct sockaddr *)&options->address,
                                     options->address_size, LISTENER_BACKLOG);
    if (error == 0)
        error = os->ops->sockname(os, fd, &listener->address);
    enum err err = error == 0 ? ERR_OK : err_from_errno(-error);
    if (error == -EADDRINUSE)
        diag_set(diag, "the address is in use already: stop the process that listens on it, or "
                       "choose another port");
    else if (error == -EADDRNOTAVAIL)
        diag_set(diag,
                 "this machine does not have the address: choose a local address, or ':%u' for "
                 "every interface",
                 port_of(&options->address));
    else if (error != 0)
        diag_set(diag, "cannot listen on the address: %s", err_text(err));
    return err;
}

static enum err crowd_join(struct listener *listener, const struct listener *other)
{
    struct listener_crowd *crowd = other ? other->crowd : calloc(1, sizeof(*crowd));
    if (!crowd)
        return ERR_NO_MEMORY;
    if (!other)
        map_init(&crowd->ips, core_random(listener->core));
    crowd->ref_count++;
    listener->crowd = crowd;
    return ERR_OK;
}

static void crowd_leave(struct listener_crowd *crowd)
{
    if (!crowd || --crowd->ref_count > 0)
        return;
    map_deinit(&crowd->ips);
    free(crowd);
}

enum err listener_open(struct core *core, const struct listener_options *options,
                       struct listener **out, struct diag *diag)
{
    CHECK(core->id == 0);
    struct listener *listener = calloc(1, sizeof(*listener));
    if (!listener)
        return ERR_NO_MEMORY;
    listener->core = core;
    listener->options = *options;
    listener->watch = (struct core_watch){listener_run, -1, 0};
    listener->spare_fd = spare_open(core->os);
    list_init(&listener->node);
    core_timer_init(&listener->pause_timer, listener_pause_over);
    enum err err = crowd_join(listener, options->counts_with);
    if (err == ERR_OK)
        err = listener_bind(listener, diag);
    if (err == ERR_OK)
        err = core_watch_add(core, &listener->watch, EPOLLIN);
    if (err != ERR_OK) {
        listener->is_closed = true;
        if (listener->watch.fd >= 0)
            core->os->ops->close(core->os, listener->watch.fd);
        listener_free(listener);
        return err;
    }
    list_push_back(&core->reactor->conns.listeners, &listener->node);
    *out = listener;
    return ERR_OK;
}

void listener_address(const struct listener *listener, struct sockaddr_storage *out)
{
    *out = listener->address;
}

enum err listener_hold(struct listener *listener)
{
    return core_watch_set(listener->core, &listener->watch, 0);
}

enum err listener_release(struct listener *listener)
{
    return core_watch_set(listener->core, &listener->watch, EPOLLIN);
}

void listener_close(struct listener *listener)
{
    struct core *core = listener->core;
    if (listener->is_closed)
        return;
    listener->is_closed = true;
    core_watch_remove(core, &listener->watch);
    core_timer_cancel(core, &listener->pause_timer);
    core->os->ops->close(core->os, listener->watch.fd);
    if (listener->count == 0)
        listener_free(listener);
}

void listener_free(struct listener *listener)
{
    struct core *core = listener->core;
    CHECK(listener->is_closed && listener->count == 0);
    if (listener->spare_fd >= 0)
        core->os->ops->close(core->os, listener->spare_fd);
    crowd_leave(listener->crowd);
    list_remove(&listener->node);
    free(listener);
}

void listener_free_all(struct reactor *reactor)
{
    list_for_each_safe (node, following, &reactor->conns.listeners)
        listener_close(LIST_ENTRY(node, struct listener, node));
}

/* IPv4 in its IPv6 form; false for families without addresses. */
static bool peer_key(const struct sockaddr_storage *peer, uint8_t out[16])
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (peer->ss_family == AF_INET) {
        memcpy(out, mapped, sizeof(mapped));
        memcpy(out + 12, &((const struct sockaddr_in *)peer)->sin_addr, 4);
        return true;
    }
    if (peer->ss_family != AF_INET6)
        return false;
    memcpy(out, &((const struct sockaddr_in6 *)peer)->sin6_addr, 16);
    return true;
}

/* Counts the peer's address; false: it has too many connections, or there is no memory. */
static bool ip_take(struct listener *listener, const struct sockaddr_storage *peer,
                    struct listener_ip **out)
{
    struct core_metrics *metrics = &listener->core->metrics;
    unsigned count_max = listener->options.limits.connections_per_ip_max;
    uint8_t key[16];
    *out = NULL;
    if (count_max == 0 || !peer_key(peer, key))
        return true;
    struct listener_ip *ip = map_get(&listener->crowd->ips, slice_make(key, sizeof(key)));
    if (!ip) {
        ip = calloc(1, sizeof(*ip));
        if (ip)
            memcpy(ip->address, key, sizeof(key));
        if (!ip ||
            !map_put(&listener->crowd->ips, slice_make(ip->address, sizeof(key)), ip, NULL)) {
            free(ip);
            metric_add(&metrics->refused_memory, 1);
            return false;
        }
    }
    if (ip->count >= count_max) {
        metric_add(&metrics->refused_ip, 1);
        return false;
    }
    ip->count++;
    *out = ip;
    return true;
}

void listener_forget(struct listener *listener, struct listener_ip *ip)
{
    if (ip && --ip->count == 0) {
        map_remove(&listener->crowd->ips, slice_make(ip->address, sizeof(ip->address)));
        free(ip);
    }
    listener->crowd->count--;
    if (--listener->count == 0 && listener->is_closed)
        listener_free(listener);
}

/* True once an episode, which is over after a minute without a refusal. */
static bool shortage_is_news(struct core *core)
{
    struct reactor_conns *conns = &core->reactor->conns;
    bool is_news = core->now_ns >= conns->short_until_ns;
    conns->short_until_ns = core->now_ns + LISTENER_CALM_NS;
    return is_news;
}

/* All connections together have the descriptors that files can do without. */
static bool lacks_files(const struct listener *listener)
{
    struct core *core = listener->core;
    unsigned count_max = core->reactor->options.connections_max;
    if (count_max == 0 || core->reactor->conns.count < count_max ||
        listener->options.limits.is_spared)
        return false;
    if (shortage_is_news(core))
        log_warn(
            core_logger(core), "reactor",
            "connections are refused: %u are open, and files need the other descriptors; " WAY_OUT,
            count_max);
    return true;
}

/* Whoever asks for nothing goes first; false: all are at work. */
static bool has_made_room(struct listener *listener)
{
    struct conn *silent = NULL;
    if (!listener->options.limits.makes_room)
        return false;
    list_for_each (node, &listener->core->conns.all) {
        struct conn *conn = LIST_ENTRY(node, struct conn, node);
        if (conn->listener == listener && conn->phase == CONN_OPEN && conn->held == 0 &&
            conn->out_size == 0 && (!silent || conn->active_ns < silent->active_ns))
            silent = conn;
    }
    if (silent)
        conn_abort(silent, CONN_CLOSED_IDLE);
    return silent != NULL;
}

static void listener_take(struct listener *listener, int fd, const struct sockaddr_storage *peer)
{
    struct core *core = listener->core;
    struct listener_ip *ip;
    if (listener->options.limits_now)
        listener->options.limits_now(listener->options.arg, &listener->options.limits);
    unsigned count_max = listener->options.limits.connections_max;
    bool draining = atomic_load(&core->reactor->conns.draining);
    if (draining || atomic_load(&listener->is_barred))
        metric_add(&core->metrics.refused_drain, 1);
    else if (count_max > 0 && listener->crowd->count >= count_max && !has_made_room(listener))
        metric_add(&core->metrics.refused_limit, 1);
    else if (lacks_files(listener))
        metric_add(&core->metrics.refused_files, 1);
    else if (ip_take(listener, peer, &ip)) {
        listener->count++;
        listener->crowd->count++;
        conn_open(listener, fd, peer, ip);
        return;
    }
    core->os->ops->close(core->os, fd);
}

/* The peer gets a quick end instead of silence; then the backlog waits a while. */
static void listener_out_of_files(struct listener *listener)
{
    struct os *os = listener->core->os;
    struct sockaddr_storage peer;
    metric_add(&listener->core->metrics.refused_files, 1);
    if (listener->spare_fd < 0)
        return;
    os->ops->close(os, listener->spare_fd);
    int fd = os->ops->accept(os, listener->watch.fd, &peer);
    if (fd >= 0)
        os->ops->close(os, fd);
    listener->spare_fd = spare_open(os);
}

static void listener_pause(struct listener *listener)
{
    struct core *core = listener->core;
    if (core_watch_set(core, &listener->watch, 0) != ERR_OK)
        log_warn(core_logger(core), "reactor", "cannot pause a listener");
    core_timer_set(core, &listener->pause_timer, core->now_ns + LISTENER_PAUSE_NS);
}

static void listener_pause_over(struct core *core, struct core_timer *timer)
{
    struct listener *listener = CONTAINER_OF(timer, struct listener, pause_timer);
    if (listener->spare_fd < 0)
        listener->spare_fd = spare_open(core->os);
    if (core_watch_set(core, &listener->watch, EPOLLIN) != ERR_OK)
        core_timer_set(core, timer, core->now_ns + LISTENER_PAUSE_NS);
}

static void listener_run(struct core *core, struct core_watch *watch, uint32_t events)
{
    struct listener *listener = CONTAINER_OF(watch, struct listener, watch);
    for (unsigned i = 0; i < LISTENER_ACCEPT_MAX && !listener->is_closed; i++) {
        struct sockaddr_storage peer;
        int fd = core->os->ops->accept(core->os, watch->fd, &peer);
        if (fd >= 0) {
            listener_take(listener, fd, &peer);
            continue;
        }
        if (fd == -EMFILE || fd == -ENFILE)
            listener_out_of_files(listener);
        if (fd == -EMFILE || fd == -ENFILE || fd == -ENOBUFS || fd == -ENOMEM) {
            if (shortage_is_news(core))
                log_warn(core_logger(core), "reactor", "cannot accept for now errno=%d: %s", -fd,
                         fd == -EMFILE || fd == -ENFILE ? "no descriptor is left; " WAY_OUT
                                                        : "the kernel is out of memory");
            listener_pause(listener);
        }
        return;
    }
}
