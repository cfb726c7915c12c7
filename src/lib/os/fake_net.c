// Sockets of the fake kernels: packets in flight, stream resets and wake-up times.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/fake_net.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "lib/os/fake_state.h"

#define NEVER        UINT64_MAX
#define DELAY_MIN_NS 50000
#define DELAY_MAX_NS 500000
#define WINDOW       ((size_t)256 << 10) /* bytes in flight per direction */
#define PORT_FIRST   30000
#define SHORT_ONE_IN 16 /* one in this many sends is partial */
#define FILE_PART    ((size_t)64 << 10)

enum packet_kind { PACKET_DATA, PACKET_END, PACKET_RESET };

struct packet {
    struct packet *next;
    uint64_t at_ns; /* arrival time; NEVER while the link is cut */
    enum packet_kind kind;
    size_t size;
    size_t taken;
    uint8_t data[] COUNTED_BY(size);
};

struct os_fake_socket {
    struct os_fake_socket *next; /* in net->sockets */
    struct os_fake *host;
    int fd;          /* 0 until it is accepted */
    unsigned remote; /* number of the remote host */
    uint16_t port;
    uint16_t remote_port;
    bool is_listening;
    bool is_dialing;
    bool is_shut;
    bool resets_on_close;        /* SO_LINGER with a time of 0 */
    bool is_orphaned;            /* sent data to a host that no longer knows the stream */
    int error;                   /* errno of connect */
    uint64_t ready_ns;           /* when connect succeeds or fails */
    struct os_fake_socket *peer; /* NULL if closed or not connected */
    /* in a listener, the head of the accept queue; in a queued socket, the next entry */
    struct os_fake_socket *waiter;
    struct packet *first; /* packets in flight to this socket */
    struct packet *last;
    size_t queued;
};

struct os_fake_net {
    struct os_fake_random random;
    struct os_fake *hosts[OS_FAKE_NET_HOSTS_MAX + 1];
    unsigned count;
    bool is_cut[OS_FAKE_NET_HOSTS_MAX + 1][OS_FAKE_NET_HOSTS_MAX + 1];
    bool is_powered_off[OS_FAKE_NET_HOSTS_MAX + 1];
    uint64_t delay_min_ns;
    uint64_t delay_max_ns;
    uint16_t port_next;
    struct os_fake_socket *sockets;
};

/* --- packets ---------------------------------------------------------------------------------- */

static void quiet_update(const struct os_fake_socket *socket)
{
    if (socket->fd)
        socket->host->fds[socket->fd].is_quiet =
            !socket->first && !socket->waiter && !socket->is_shut && !socket->error;
}

static uint64_t delay(struct os_fake_net *net)
{
    uint64_t spread = net->delay_max_ns - net->delay_min_ns + 1;
    return net->delay_min_ns + os_fake_random_below(&net->random, spread);
}

static bool is_silent(const struct os_fake_net *net, const struct os_fake *host)
{
    return net->is_powered_off[host->net_host] || host->power_is_off;
}

static void packet_time(struct os_fake_net *net, struct os_fake_socket *to, struct packet *packet,
                        uint64_t before_ns)
{
    bool is_held = net->is_cut[to->remote][to->host->net_host] || before_ns == NEVER;
    packet->at_ns = is_held ? NEVER : MAX(before_ns, to->host->mono_ns + delay(net));
}

static struct packet *packet_send(struct os_fake_net *net, struct os_fake_socket *to,
                                  enum packet_kind kind, size_t size)
{
    struct packet *packet = malloc(sizeof(*packet) + size);
    CHECK(packet);
    *packet = (struct packet){.kind = kind, .size = size};
    packet_time(net, to, packet, to->last ? to->last->at_ns : 0);
    if (to->last)
        to->last->next = packet;
    else
        to->first = packet;
    to->last = packet;
    to->queued += size;
    to->host->next_ns = 0;
    quiet_update(to);
    return packet;
}

static void packet_drop(struct os_fake_socket *socket)
{
    struct packet *packet = socket->first;
    socket->first = packet->next;
    if (!socket->first)
        socket->last = NULL;
    free(packet);
    quiet_update(socket);
}

/* Drops the packets to this socket that a cut link has held back, which are always the last. */
static void held_drop(struct os_fake_socket *socket)
{
    struct packet **at = &socket->first;
    socket->last = NULL;
    for (; *at && (*at)->at_ns != NEVER; at = &(*at)->next)
        socket->last = *at;
    while (*at) {
        struct packet *packet = *at;
        *at = packet->next;
        socket->queued -= packet->size;
        free(packet);
    }
    quiet_update(socket);
}

/* Handles a send on a stream that the remote host no longer knows. */
static void reset_orphan(struct os_fake_net *net, struct os_fake_socket *socket)
{
    socket->is_orphaned = true;
    if (!net->is_powered_off[socket->remote] &&
        (!socket->last || socket->last->kind != PACKET_RESET))
        (void)packet_send(net, socket, PACKET_RESET, 0);
}

static bool is_reset(const struct os_fake_socket *socket)
{
    const struct packet *last = socket->last;
    return last && last->kind == PACKET_RESET && last->at_ns <= socket->host->mono_ns;
}

/* --- sockets ---------------------------------------------------------------------------------- */

static struct os_fake_socket *socket_of(struct os *os, int fd)
{
    struct os_fake_fd *found = os_fake_fd_get(os_fake_of(os), fd, OS_FAKE_FD_SOCKET);
    return found ? found->socket : NULL;
}

static struct os_fake_socket *socket_new(struct os_fake *host)
{
    struct os_fake_net *net = host->net;
    struct os_fake_socket *socket = calloc(1, sizeof(*socket));
    CHECK(socket);
    socket->host = host;
    socket->ready_ns = NEVER;
    socket->next = net->sockets;
    net->sockets = socket;
    return socket;
}

void os_fake_net_socket_close(struct os_fake_socket *socket)
{
    struct os_fake_net *net = socket->host->net;
    struct os_fake_socket **at = &net->sockets;
    socket->fd = 0;
    while (socket->is_listening && socket->waiter) {
        struct os_fake_socket *waiter = socket->waiter;
        socket->waiter = waiter->waiter;
        os_fake_net_socket_close(waiter);
    }
    if (socket->peer) {
        socket->peer->peer = NULL;
        socket->peer->host->next_ns = 0;
        if (socket->resets_on_close)
            held_drop(socket->peer);
        bool resets = socket->queued || socket->resets_on_close;
        if (!is_silent(net, socket->host))
            (void)packet_send(net, socket->peer, resets ? PACKET_RESET : PACKET_END, 0);
    }
    while (socket->first)
        packet_drop(socket);
    while (*at != socket)
        at = &(*at)->next;
    *at = socket->next;
    free(socket);
}

static struct os_fake_socket *listener_find(struct os_fake_net *net, unsigned host, uint16_t port)
{
    for (struct os_fake_socket *each = net->sockets; each; each = each->next)
        if (each->is_listening && each->host->net_host == host && each->port == port)
            return each;
    return NULL;
}

static void dial(struct os_fake_net *net, struct os_fake_socket *socket)
{
    unsigned own = socket->host->net_host;
    uint64_t there_ns = socket->host->mono_ns + delay(net);
    if (is_silent(net, socket->host) || is_silent(net, net->hosts[socket->remote]) ||
        net->is_cut[own][socket->remote] || net->is_cut[socket->remote][own])
        return; /* stays in the dialing state and is retried */
    struct os_fake_socket *listener = listener_find(net, socket->remote, socket->remote_port);
    socket->is_dialing = false;
    socket->host->next_ns = net->hosts[socket->remote]->next_ns = 0;
    socket->ready_ns = there_ns + delay(net);
    if (!listener) {
        socket->error = ECONNREFUSED;
        quiet_update(socket);
        return;
    }
    struct os_fake_socket *accepted = socket_new(listener->host);
    struct os_fake_socket **last = &listener->waiter;
    while (*last)
        last = &(*last)->waiter;
    *last = accepted;
    quiet_update(listener);
    accepted->remote = own;
    accepted->port = listener->port;
    accepted->remote_port = socket->port;
    accepted->ready_ns = there_ns;
    accepted->peer = socket;
    socket->peer = accepted;
}

static void address_fill(unsigned host, uint16_t port, struct sockaddr_storage *out)
{
    struct sockaddr_in *address = (struct sockaddr_in *)out;
    memset(out, 0, sizeof(*out));
    address->sin_family = AF_INET;
    address->sin_port = htons(port);
    address->sin_addr.s_addr = htonl(10u << 24 | host);
}

/* --- os_ops functions ------------------------------------------------------------------------- */

int os_fake_net_socket(struct os *os, int domain, int type)
{
    struct os_fake *fake = os_fake_of(os);
    if (!fake->net || domain != AF_INET)
        return -ENOTSUP;
    int fd = os_fake_fd_new(fake, OS_FAKE_FD_SOCKET);
    fake->fds[fd].socket = socket_new(fake);
    fake->fds[fd].socket->fd = fd;
    quiet_update(fake->fds[fd].socket);
    return fd;
}

int os_fake_net_bind_listen(struct os *os, int fd, const struct sockaddr *addr, socklen_t size,
                            int backlog)
{
    struct os_fake_socket *socket = socket_of(os, fd);
    if (!socket)
        return -ENOTSUP;
    uint16_t port = ntohs(((const struct sockaddr_in *)addr)->sin_port);
    socket->port = port ? port : socket->host->net->port_next++;
    if (listener_find(socket->host->net, socket->host->net_host, socket->port))
        return -EADDRINUSE;
    socket->is_listening = true;
    return 0;
}

int os_fake_net_accept(struct os *os, int fd, struct sockaddr_storage *out_peer)
{
    struct os_fake_socket *listener = socket_of(os, fd);
    if (!listener)
        return -ENOTSUP;
    struct os_fake_socket *first = listener->waiter;
    if (!listener->is_listening || !first || first->ready_ns > listener->host->mono_ns)
        return -EAGAIN;
    listener->waiter = first->waiter;
    first->waiter = NULL;
    int accepted = os_fake_fd_new(listener->host, OS_FAKE_FD_SOCKET);
    listener->host->fds[accepted].socket = first;
    first->fd = accepted;
    quiet_update(first);
    quiet_update(listener);
    address_fill(first->remote, first->remote_port, out_peer);
    return accepted;
}

int os_fake_net_connect(struct os *os, int fd, const struct sockaddr *addr, socklen_t size)
{
    struct os_fake_socket *socket = socket_of(os, fd);
    const struct sockaddr_in *to = (const struct sockaddr_in *)addr;
    if (!socket)
        return -ENOTSUP;
    struct os_fake_net *net = socket->host->net;
    unsigned host = ntohl(to->sin_addr.s_addr) & 0xff;
    if (ntohl(to->sin_addr.s_addr) >> 8 != 10u << 16 || host < 1 || host > net->count)
        return -ENETUNREACH;
    socket->remote = host;
    socket->remote_port = ntohs(to->sin_port);
    socket->port = net->port_next++;
    socket->is_dialing = true;
    dial(net, socket);
    return -EINPROGRESS;
}

int os_fake_net_sockname(struct os *os, int fd, struct sockaddr_storage *out)
{
    struct os_fake_socket *socket = socket_of(os, fd);
    if (!socket)
        return -ENOTSUP;
    address_fill(socket->host->net_host, socket->port, out);
    return 0;
}

int os_fake_net_sockopt(struct os *os, int fd, int level, int name, const void *value,
                        socklen_t size)
{
    struct os_fake_socket *socket = socket_of(os, fd);
    if (socket && level == SOL_SOCKET && name == SO_LINGER) {
        const struct linger *linger = value;
        socket->resets_on_close = linger->l_onoff && linger->l_linger == 0;
    }
    return socket ? 0 : -ENOTSUP;
}

/* Supports only SO_ERROR, the one option that the server reads. */
int os_fake_net_sockopt_get(struct os *os, int fd, int level, int name, void *out, socklen_t *size)
{
    struct os_fake_socket *socket = socket_of(os, fd);
    if (!socket || level != SOL_SOCKET || name != SO_ERROR)
        return -ENOTSUP;
    *(int *)out = socket->error;
    return 0;
}

ssize_t os_fake_net_recv(struct os *os, int fd, void *data, size_t size)
{
    struct os_fake_socket *socket = socket_of(os, fd);
    size_t got = 0;
    if (!socket)
        return -ENOTSUP;
    if (is_reset(socket))
        return -ECONNRESET;
    if (socket->is_shut)
        return 0;
    while (socket->first && socket->first->at_ns <= socket->host->mono_ns && got < size) {
        struct packet *packet = socket->first;
        if (packet->kind == PACKET_END)
            return (ssize_t)got; /* the packet stays queued, so later calls also see EOF */
        size_t part = MIN(size - got, packet->size - packet->taken);
        memcpy((uint8_t *)data + got, packet->data + packet->taken, part);
        got += part;
        packet->taken += part;
        socket->queued -= part;
        if (socket->peer)
            socket->peer->host->next_ns = 0;
        if (packet->taken == packet->size)
            packet_drop(socket);
    }
    return got > 0 ? (ssize_t)got : -EAGAIN;
}

static size_t room_of(const struct os_fake_socket *socket)
{
    if (!socket->peer)
        return socket->is_orphaned ? 0 : WINDOW;
    return WINDOW - MIN(WINDOW, socket->peer->queued);
}

ssize_t os_fake_net_sendv(struct os *os, int fd, const struct iovec *parts, int count, bool more)
{
    struct os_fake_socket *socket = socket_of(os, fd);
    size_t size = 0, done = 0;
    if (!socket)
        return -ENOTSUP;
    struct os_fake_net *net = socket->host->net;
    if (is_reset(socket) || socket->is_shut)
        return -EPIPE;
    if (socket->ready_ns > socket->host->mono_ns || room_of(socket) == 0)
        return -EAGAIN;
    for (int i = 0; i < count; i++)
        size += parts[i].iov_len;
    size = MIN(size, room_of(socket));
    if (size > 1 && os_fake_random_below(&net->random, SHORT_ONE_IN) == 0)
        size = 1 + os_fake_random_below(&net->random, size);
    if (is_silent(net, socket->host))
        return (ssize_t)size;
    if (!socket->peer) {
        reset_orphan(net, socket);
        return (ssize_t)size;
    }
    struct packet *packet = packet_send(net, socket->peer, PACKET_DATA, size);
    for (int i = 0; done < size; i++) {
        size_t part = MIN(size - done, parts[i].iov_len);
        memcpy(packet->data + done, parts[i].iov_base, part);
        done += part;
    }
    return (ssize_t)size;
}

ssize_t os_fake_net_sendfile(struct os *os, int socket_fd, int file_fd, uint64_t offset,
                             size_t size)
{
    uint8_t *data = malloc(FILE_PART);
    CHECK(data);
    ssize_t got = os->ops->pread(os, file_fd, data, MIN(size, FILE_PART), offset);
    struct iovec part = {data, got > 0 ? (size_t)got : 0};
    if (got > 0)
        got = os_fake_net_sendv(os, socket_fd, &part, 1, false);
    free(data);
    return got;
}

int os_fake_net_shutdown(struct os *os, int fd)
{
    struct os_fake_socket *socket = socket_of(os, fd);
    if (!socket)
        return -ENOTSUP;
    if (!socket->is_shut && socket->peer && !is_silent(socket->host->net, socket->host))
        (void)packet_send(socket->host->net, socket->peer, PACKET_END, 0);
    socket->is_shut = true;
    quiet_update(socket);
    return 0;
}

int os_fake_net_resolve(struct os *os, const char *host, struct sockaddr_storage *out, int count)
{
    struct sockaddr_in *address = (struct sockaddr_in *)out;
    struct in_addr found;
    if (count < 1 || inet_pton(AF_INET, host, &found) != 1)
        return -ENOENT;
    memset(out, 0, sizeof(*out));
    address->sin_family = AF_INET;
    address->sin_addr = found;
    return 1;
}

/* --- readiness and wake-up times -------------------------------------------------------------- */

uint32_t os_fake_net_readiness(const struct os_fake_socket *socket, uint32_t events,
                               uint64_t *out_next_ns)
{
    uint64_t now_ns = socket->host->mono_ns, in_ns = NEVER, out_ns = NEVER, end_ns = NEVER;
    if (is_reset(socket) || (socket->error && socket->ready_ns <= now_ns))
        return EPOLLIN | EPOLLOUT | EPOLLERR | EPOLLHUP;
    if (socket->last && socket->last->kind == PACKET_RESET)
        end_ns = socket->last->at_ns;
    if (socket->is_listening && (events & EPOLLIN))
        in_ns = socket->waiter ? socket->waiter->ready_ns : NEVER;
    else if (events & EPOLLIN)
        in_ns = socket->is_shut ? now_ns : socket->first ? socket->first->at_ns : NEVER;
    if (!socket->is_listening && (events & EPOLLOUT) && room_of(socket) > 0)
        out_ns = socket->ready_ns;
    *out_next_ns = MIN(end_ns, MIN(in_ns, out_ns));
    return (in_ns <= now_ns ? EPOLLIN : 0U) | (out_ns <= now_ns ? EPOLLOUT : 0U);
}

uint64_t os_fake_net_timeout_ns(const struct os_fake *fake)
{
    return fake->wake_ns;
}

uint64_t os_fake_net_wake_ns(struct os_fake *fake)
{
    uint64_t first_ns = fake->wake_ns;
    if (fake->next_ns)
        return MAX(fake->next_ns, fake->mono_ns);
    for (size_t i = 0; i < MIN(fake->poll_end, fake->fd_count); i++) {
        const struct os_fake_fd *poll = &fake->fds[i];
        for (size_t j = 0; j < poll->watch_count; j++) {
            uint64_t next_ns = NEVER;
            if (poll->watch[j].events == EPOLLIN && fake->fds[poll->watch[j].fd].is_quiet)
                continue;
            if (os_fake_fd_readiness(fake, &poll->watch[j], &next_ns) != 0)
                return fake->mono_ns;
            first_ns = MIN(first_ns, next_ns);
        }
    }
    fake->next_ns = MAX(first_ns, fake->mono_ns);
    return fake->next_ns;
}

/* --- test controls ---------------------------------------------------------------------------- */

struct os_fake_net *os_fake_net_new(uint64_t seed)
{
    struct os_fake_net *net = calloc(1, sizeof(*net));
    CHECK(net);
    net->random.state = seed;
    net->delay_min_ns = DELAY_MIN_NS;
    net->delay_max_ns = DELAY_MAX_NS;
    net->port_next = PORT_FIRST;
    return net;
}

void os_fake_net_free(struct os_fake_net *net)
{
    CHECK(!net || !net->sockets);
    free(net);
}

unsigned os_fake_net_join(struct os_fake_net *net, struct os_fake *fake)
{
    CHECK(!fake->net && net->count < OS_FAKE_NET_HOSTS_MAX);
    fake->net = net;
    fake->net_host = ++net->count;
    fake->wake_ns = fake->mono_ns;
    net->hosts[fake->net_host] = fake;
    return fake->net_host;
}

void os_fake_net_advance(struct os_fake_net *net, uint64_t ns)
{
    for (unsigned i = 1; i <= net->count; i++)
        os_fake_advance(net->hosts[i], ns);
}

void os_fake_net_delay_set(struct os_fake_net *net, uint64_t min_ns, uint64_t max_ns)
{
    CHECK(min_ns <= max_ns);
    net->delay_min_ns = min_ns;
    net->delay_max_ns = max_ns;
}

/* Retransmits held packets and retries pending connects. */
static void repeat(struct os_fake_net *net)
{
    for (struct os_fake_socket *each = net->sockets; each; each = each->next) {
        uint64_t before_ns = 0;
        each->host->next_ns = 0;
        if (each->is_dialing)
            dial(net, each);
        for (struct packet *packet = each->first; packet; packet = packet->next) {
            if (packet->at_ns == NEVER)
                packet_time(net, each, packet, before_ns);
            before_ns = packet->at_ns;
        }
    }
}

void os_fake_net_cut(struct os_fake_net *net, unsigned from, unsigned to, bool is_cut)
{
    net->is_cut[from][to] = is_cut;
    if (!is_cut)
        repeat(net);
}

void os_fake_net_reset(struct os_fake_net *net, unsigned one, unsigned other)
{
    for (struct os_fake_socket *each = net->sockets; each; each = each->next) {
        unsigned host = each->host->net_host;
        if (each->peer &&
            ((host == one && each->remote == other) || (host == other && each->remote == one))) {
            (void)packet_send(net, each->peer, PACKET_RESET, 0);
            (void)packet_send(net, each, PACKET_RESET, 0);
            each->peer->peer = NULL;
            each->peer = NULL;
        }
    }
}

void os_fake_net_power(struct os_fake *fake, bool is_on)
{
    struct os_fake_net *net = fake->net;
    net->is_powered_off[fake->net_host] = !is_on;
    fake->wake_ns = is_on ? fake->mono_ns : NEVER;
    fake->next_ns = 0;
    if (!is_on)
        return;
    for (struct os_fake_socket *each = net->sockets; each; each = each->next)
        if (each->remote == fake->net_host && !each->peer && each->is_orphaned)
            reset_orphan(net, each);
    repeat(net);
}
