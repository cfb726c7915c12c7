// Stream connections and listeners of a core: buffered input, gathered output, back-pressure.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"

struct conn;
struct listener;
struct ssl_ctx_st; /* OpenSSL's SSL_CTX */
struct ssl_st;     /* OpenSSL's SSL */

enum conn_close_reason {
    CONN_CLOSED_BY_PEER,
    CONN_CLOSED_BY_US,    /* conn_close */
    CONN_CLOSED_ERROR,    /* error of the kernel */
    CONN_CLOSED_IDLE,     /* idle_timeout */
    CONN_CLOSED_SLOW,     /* a frame or the output exceeded its timeout */
    CONN_CLOSED_MEMORY,   /* over the memory budget for too long */
    CONN_CLOSED_SHUTDOWN, /* the server is stopping */
    CONN_CLOSED_TLS,      /* handshake failed or invalid TLS records */
};

/* An open file used by queued output. The last unref calls close. References may cross cores. */
struct conn_file {
    _Atomic uint32_t refs;
    int fd;
    void (*close)(struct conn_file *file);
};

/* The result of on_input. consumed <= size. wanted: contiguous bytes, from the first unconsumed
 * one, needed before on_input is called again (0: any); the handler must bound it. */
struct conn_taken {
    size_t consumed;
    size_t wanted;
};

/* Callbacks of a protocol room, in one static table; called on the connection's core. */
struct conn_ops {
    /* A new connection; call conn_set_state here. */
    void (*on_open)(struct conn *conn, void *listener_arg);
    /* New bytes in range. The handler may keep parts without copying: buf_ref(range.buf). Called
     * again until it consumes nothing, input is paused, conn_time_is_up returned true, or no bytes
     * are left. */
    struct conn_taken (*on_input)(struct conn *conn, struct buf_range range);
    /* The handshake begun by conn_secure is complete; called before any input. May be NULL. */
    void (*on_secure)(struct conn *conn);
    /* Output fell below the low mark after conn_output_full was true. May be NULL. */
    void (*on_drain)(struct conn *conn);
    /* Called once; the conn is freed afterwards. */
    void (*on_close)(struct conn *conn, enum conn_close_reason reason);
    /* Whether it may move to another core now (no requests in flight). NULL: never. */
    bool (*can_move)(struct conn *conn);
    /* Placement wants to move it to core `to`, but can_move was false: the room may prepare it
     * (conn_bind) and send it (conn_go). May be NULL. */
    void (*on_wish)(struct conn *conn, unsigned to);
    /* Called on the old core before a move, after can_move returned true: cancel the room's timers
     * here. May be NULL. */
    void (*on_leave)(struct conn *conn);
    /* Called on the new core (conn_core) before any input there. */
    void (*on_move)(struct conn *conn, struct core *from);
    /* The server drains: finish requests in flight, then conn_close. NULL: closed at once. */
    void (*on_shutdown)(struct conn *conn);
};

struct conn_limits {
    unsigned idle_timeout_ms; /* without bytes in either direction or requests in flight; 0: none */
    unsigned frame_timeout_ms; /* from the first to the last byte of a frame, extended while at
                                  least frame_rate_min bytes per second arrive; 0: none */
    unsigned frame_rate_min;
    unsigned output_timeout_ms;      /* without progress of queued output; 0: idle_timeout_ms */
    size_t output_size_max;          /* queued bytes above which conn_output_full is true */
    unsigned connections_max;        /* of this listener and those with shared counts; 0: none */
    unsigned connections_per_ip_max; /* 0: none */
    bool makes_room; /* when full, closes the connection that was silent longest; only if can_move
                        is NULL */
    bool is_spared;  /* accepts connections even when the total of all listeners is at its limit */
};

struct listener_options {
    struct sockaddr_storage address;
    socklen_t address_size;
    const struct conn_ops *ops;
    void *arg;
    struct conn_limits limits;
    /* Updates the two connection limits before each new connection; NULL: fixed. */
    void (*limits_now)(void *arg, struct conn_limits *limits);
    const struct listener *counts_with; /* shares its connection counts; NULL: none */
    bool is_ipv4_only;                  /* else 0.0.0.0 accepts IPv6 too, as it does in Go */
};

/* On core 0, before or while the reactor runs. Port 0: the kernel chooses a port, see
 * listener_address(). */
enum err listener_open(struct core *core, const struct listener_options *options,
                       struct listener **out, struct diag *diag);
void listener_address(const struct listener *listener, struct sockaddr_storage *out);
/* Holds new clients in the backlog until listener_release(). On core 0, before the first connection
 * is accepted; errors of the kernel. */
enum err listener_hold(struct listener *listener);
enum err listener_release(struct listener *listener);
/* Stops accepting; existing connections stay open. On core 0. reactor_close closes remaining
 * listeners. */
void listener_close(struct listener *listener);

struct core *conn_core(const struct conn *conn);
void conn_set_state(struct conn *conn, void *state);
void *conn_state(const struct conn *conn);
/* The local address of the connection, and the peer's. */
const struct sockaddr_storage *conn_local_address(const struct conn *conn);
const struct sockaddr_storage *conn_peer_address(const struct conn *conn);
/* Replaces the peer's address with that of a load balancer's client. The listener's limit for each
 * address still counts the balancer. */
void conn_set_peer_address(struct conn *conn, const struct sockaddr_storage *address);

/* Starts TLS with the next byte in either direction; output queued before is sent unencrypted. Call
 * in on_open or on_input: bytes not consumed by on_input are the peer's first record. Takes one
 * reference of take_context. A handshake longer than timeout_ms closes the connection. */
void conn_secure(struct conn *conn, struct ssl_ctx_st *take_context, unsigned timeout_ms);
/* The TLS session: cipher and peer certificate; NULL: no TLS, or handshake incomplete. */
struct ssl_st *conn_tls(const struct conn *conn);

/* Verifies the other side of each connection between its handshake and on_secure. Called on the
 * connection's core. */
struct conn_verifier {
    /* Returns the vetting under way, which ends with conn_admit() or conn_reject(), later than
     * this call; NULL: the client is admitted. */
    void *(*begin)(void *arg, struct conn *conn);
    /* The connection is gone, dismissed or not: frees the vetting. */
    void (*end)(void *verification);
    void *arg;
};
/* Before clients come; borrowed until reactor_close. */
void conn_set_verifier(struct reactor *reactor, const struct conn_verifier *verifier);
/* The vetting is the caller's again. */
void conn_admit(struct conn *conn);
void conn_reject(struct conn *conn);

/* Copies bytes to the output, which is sent in order at the end of the turn. False: out of memory;
 * the connection is closing. */
bool conn_write(struct conn *conn, struct slice bytes);
/* Takes one reference of take_range.buf; no copy. */
bool conn_write_buf(struct conn *conn, struct buf_range take_range);
/* For output sent to several connections: adds a reference, joins adjacent ranges, and copies small
 * ranges only if the peer does not read or the output has many pieces. */
bool conn_write_shared(struct conn *conn, struct buf_range range);
/* Takes one reference of take_file; sent with sendfile. */
bool conn_write_file(struct conn *conn, struct conn_file *take_file, uint64_t offset, size_t size);
/* Bytes queued but not yet accepted by the kernel. */
size_t conn_output_size(const struct conn *conn);
bool conn_output_full(const struct conn *conn);

/* Call in on_input between two requests. True: the turn's time is used up; return the consumed
 * size, and on_input gets the rest in a later turn. */
bool conn_time_is_up(struct conn *conn);

/* Pauses reading and delivery of input; counted: resume as often as paused. */
void conn_pause(struct conn *conn);
void conn_resume(struct conn *conn);
/* Counts requests in flight: while above 0, idle_timeout does not run and the connection does not
 * move. */
void conn_hold(struct conn *conn);
void conn_release(struct conn *conn);

/* Moves the connection to core `to` after its next output is flushed, if can_move allows it then.
 */
void conn_wish(struct conn *conn, unsigned to);
/* Prepares the connection for a move to core `to`: pauses its input and keeps placement away until
 * conn_unbind() or the arrival, where input resumes after on_move. */
void conn_bind(struct conn *conn, unsigned to);
/* Cancels conn_bind(); input resumes. */
void conn_unbind(struct conn *conn);
/* Moves a bound connection, now or after its output is flushed, if can_move allows it; else call
 * conn_go() again later. */
void conn_go(struct conn *conn);

/* Closes after sending queued output (at most 5 s); on_close follows, never inside this call. */
void conn_close(struct conn *conn);
/* Closes at once and drops output. */
void conn_abort(struct conn *conn, enum conn_close_reason reason);
/* Sets SO_LINGER to 0. When the socket is closed or the process dies, the kernel then resets the
 * connection and discards unacknowledged output instead of retransmitting it. */
void conn_reset_on_close(struct conn *conn);

/* Drains all connections (on_shutdown); calls done on core 0 when all are closed or timeout_ms has
 * passed. On core 0; listeners stay open and refuse connections. */
void conn_shutdown_all(struct reactor *reactor, unsigned timeout_ms, void (*done)(void *arg),
                       void *arg);
/* Whether that has begun, or the reactor has ended. Any core. */
bool conn_is_shutdown(struct reactor *reactor);
