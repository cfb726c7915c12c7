// A client's connection: the state of its protocol and login, and the functions of this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/auth/login.h"
#include "nats/delivery/conn.h"

enum nats_client_limit {
    NATS_NONCE_SIZE = 15,         /* 11 random bytes as text */
    NATS_FIRST_PING_MS = 2000,    /* after CONNECT, to measure the round trip */
    NATS_RTT_MS = 60 * 60 * 1000, /* it is measured again so often */
};

/* A login that waits for something; its memory belongs to whoever makes it wait. */
struct nats_login {
    struct nats_conn *conn;     /* NULL: it is gone */
    struct nats_config *config; /* under which it is judged; a reference */
    bool is_silent;             /* the client has sent no CONNECT */
};

/* The callbacks of a client of another protocol, such as MQTT. Called on its core. */
struct nats_protocol {
    /* The login has succeeded, possibly inside nats_connect_login_with(). nats_client.timer is now
     * the protocol's to set. */
    void (*logged_in)(struct nats_conn *conn);
    /* Writes the error in the protocol's words. The caller closes the connection if it must. */
    void (*failed)(struct nats_conn *conn, enum nats_error error);
    /* A fence for which nats_fence_begin() returned true is complete. */
    void (*fenced)(struct nats_conn *conn);
    /* nats_client.timer has expired after the login. */
    void (*tick)(struct nats_conn *conn);
    /* A reload has replaced the principal; the subscriptions must be checked again. */
    void (*renewed)(struct nats_conn *conn);
    /* Returns the principal under a new configuration, or NULL to close the connection. It is set
     * only for a connection that this server has opened, and that has therefore no login. */
    const struct security_principal *(*renew)(struct nats_conn *conn, struct nats_config *config);
};

/* The connections in nats_core.conns are of this kind. */
struct nats_client {
    struct nats_conn conn;
    const struct nats_protocol *protocol; /* NULL: NATS */
    struct security_tls *tls;       /* until the handshake is over; NULL: it is, or there is none */
    struct core_timer timer;        /* login, then pings */
    struct core_timer expiry_timer; /* end of the login */
    struct wire_nats_limits limits;
    uint8_t nonce[NATS_NONCE_SIZE]; /* for the client to sign; has_nonce */
    char *text;                     /* the strings of conn.connect */
    struct nats_login *login;       /* running, or NULL */
    struct nats_fence *fence;       /* running, or NULL */
    unsigned pings_out;
    bool has_nonce;
    bool is_checked;   /* publishes are looked at before they go anywhere */
    bool has_info;     /* was sent INFO */
    bool awaits_proxy; /* its input may begin with a header of the PROXY protocol */
    bool pong_sent;
    bool is_unwanted;     /* was asked to go elsewhere, though the server stays */
    bool knows_lame;      /* was told to go elsewhere, as far as it understands that */
    uint32_t urls_serial; /* of the peers' addresses in its latest INFO */
    uint64_t config_serial;
    uint64_t ping_ns;
    uint64_t rtt_at_ns;
};

_Static_assert(offsetof(struct nats_client, conn) == 0, "nats_conn_unref() frees the client");

/* conn must not be a route's, or a stand-in of a move. */
static inline struct nats_client *nats_client_of(const struct nats_conn *conn)
{
    return CONTAINER_OF(conn, struct nats_client, conn);
}

/* conn.c */
extern const struct conn_ops nats_conn_ops;
/* Core 0. Begins a client in zeroed memory from malloc(), which is freed after _closed(). The kind
 * must have a view. Returns false if max_connections is exceeded; the caller then fails it. Call
 * nats_ping_start() to limit the time until the login. */
bool nats_conn_open(struct nats_client *client, struct conn *conn, enum nats_kind kind,
                    const struct nats_protocol *protocol);
/* The callbacks on_close, on_drain, on_leave, on_move and on_shutdown of any protocol. */
void nats_conn_closed(struct conn *conn, enum conn_close_reason reason);
void nats_conn_drained(struct conn *conn);
void nats_conn_leaves(struct conn *conn);
void nats_conn_arrives(struct conn *conn, struct core *from);
void nats_conn_shutdown(struct conn *conn);
/* Says -ERR where there are words for it, and closes where the error does. */
void nats_conn_fail(struct nats_conn *conn, enum nats_error error);
/* The largest message that it may publish. */
size_t nats_conn_payload_max(const struct nats_conn *conn);
/* What the parser lets through, by configuration and CONNECT. */
void nats_conn_set_limits(struct nats_conn *conn);
/* PONG, and after the first one INFO for those who understand it. */
void nats_conn_pong(struct nats_conn *conn);

/* info.c */
/* The server's keys; the public one of the first is its id. */
enum err nats_info_make_keys(struct nats *nats, struct os *os);
/* What a client signs to log in by a key, if the configuration has keys. */
void nats_info_make_nonce(struct nats_conn *conn);
void nats_info_send(struct nats_conn *conn, bool is_connect_info);
/* What INFO tells as this server's address. */
void nats_info_set_address(struct nats *nats, const struct sockaddr_storage *address);
/* For log lines: "said/peer" when a proxy says where a WebSocket client comes from. Whoever sends
 * the request can say that too, so nothing else depends on it. */
#define NATS_INFO_NAME_SIZE (2 * INET6_ADDRSTRLEN)
void nats_info_name_client(const struct nats_conn *conn, char out[NATS_INFO_NAME_SIZE]);
/* Sends INFO to a client that does not know the current addresses of the peers. */
void nats_info_catch_up_urls(struct nats_conn *conn);
/* The same for all clients of the core. */
void nats_info_update_urls(struct nats_core *home);
/* Sends INFO to a client that does not know that the server is in lame duck mode. */
void nats_info_catch_up_lame(struct nats_conn *conn);

/* proxy.c */
/* Returns whether a new connection may begin with a header of the PROXY protocol. */
bool nats_proxy_is_permitted(const struct nats_conn *conn);
/* Reads that header, and returns the bytes consumed. It clears awaits_proxy unless it needs more
 * input or has closed the connection. */
size_t nats_proxy_input(struct nats_conn *conn, struct slice input);

/* ping.c */
void nats_ping_run(struct core *core, struct core_timer *timer);
void nats_ping_start(struct nats_conn *conn);
/* It has answered INFO with CONNECT: the first that is known of its round trip. */
void nats_ping_guess(struct nats_conn *conn);
void nats_ping_pong(struct nats_conn *conn);

/* tls.c */
/* The conversation begins: with TLS, with INFO, or with a wait for what the client does. */
void nats_tls_open(struct nats_conn *conn);
/* The first byte of a client that may speak TLS; false: what it sent is not for the parser. */
bool nats_tls_input(struct nats_conn *conn, uint8_t first);
/* The client has said nothing until now. */
void nats_tls_timeout(struct nats_conn *conn);
void nats_tls_done(struct conn *conn); /* on_secure */

/* connect.c */
void nats_connect_handle(struct nats_conn *conn, struct slice json);
/* The same for another protocol: copies the credentials and options. Input waits until the login
 * ends with nats_protocol.logged_in or .failed. */
void nats_connect_login_with(struct nats_conn *conn, const struct wire_nats_connect *given);
/* Lets it in, or not, by what its CONNECT said; perhaps later. */
void nats_connect_login(struct nats_conn *conn);
/* Lets it in as the user for those who say nothing, perhaps later; false: there is none. */
bool nats_connect_without(struct nats_conn *conn);
/* Makes input wait until nats_connect_decided(). */
void nats_connect_wait(struct nats_conn *conn, struct nats_login *login);
/* The last word on a login that has waited. principal NULL: refused; why: for the log, NULL: the
 * credentials are wrong. */
void nats_connect_decided(struct nats_login *login, const struct security_principal *take_principal,
                          const char *why);
/* Returns whether proxy_required applies to the user that the client has named. */
bool nats_connect_needs_proxy(const struct nats_conn *conn, const struct nats_config *config);
/* The connection is gone. */
void nats_connect_forget(struct nats_conn *conn);
/* That is who the connection acts for from now on. False: its account takes no more, or memory is
 * short; it has been told and closed. */
bool nats_connect_use(struct nats_conn *conn, const struct security_principal *take_principal);
/* Sets the timer that ends the login when it expires. */
void nats_connect_watch(struct nats_conn *conn);
void nats_connect_expired(struct core *core, struct core_timer *timer);
/* Judges a client that logged in by a token once more, under the configuration. */
struct nats_auth_result nats_connect_again(const struct nats_conn *conn,
                                           struct nats_config *config);
/* Its account does not count it any more. */
void nats_connect_leave(struct nats_conn *conn);
/* Closes this core's newest connections in the accounts that have more than their limit. */
void nats_connect_trim(struct nats_core *home);

/* subscribe.c */
/* Checks and adds a subscription, whose sid may be any bytes. Returns ERR_ACCESS after reporting
 * the denial, ERR_LIMIT, ERR_EXISTS if the sid is taken, ERR_INVALID or ERR_NO_MEMORY. */
enum err nats_subscribe_try(struct nats_conn *conn, const struct wire_nats_request *request);
void nats_subscribe_add(struct nats_conn *conn, const struct wire_nats_request *request);
void nats_subscribe_remove(struct nats_conn *conn, const struct wire_nats_request *request);
/* Those that the user may no longer have. */
void nats_subscribe_recheck(struct nats_conn *conn);

/* publish.c */
void nats_publish_handle(struct nats_conn *conn, const struct wire_nats_request *request,
                         struct buf *buf);
/* Its two halves, for a protocol that acts between them and has applied the mappings itself. The
 * first checks the permissions and ACLs, and uses up a permitted response. */
bool nats_publish_admit(struct nats_conn *conn, const struct wire_nats_request *request);
void nats_publish_admitted(struct nats_conn *conn, const struct wire_nats_request *request,
                           struct buf *buf);
/* Tells the publisher's subscription to the reply subject that nobody received the request. */
void nats_publish_unanswered(struct nats_conn *conn, struct slice subject, struct slice reply);

/* publish_account.c */
/* Publishes a message that another account imports, or that replies to a request from another
 * account. Returns false, without publishing, if only the client's own account is involved. */
bool nats_publish_account_handle(struct nats_conn *conn, const struct wire_nats_request *request,
                                 struct buf *buf);
/* Publishes a JetStream request with headers that identify the requester. Returns false, without
 * publishing, if no such headers are needed. */
bool nats_publish_account_identify(struct nats_conn *conn, const struct wire_nats_request *request,
                                   struct buf *buf);
/* Adds a header with the publisher's identity to the request. Returns the request's new buffer,
 * which the caller unrefs, or NULL if out of memory. */
struct buf *nats_publish_account_add_header(struct nats_conn *conn,
                                            struct wire_nats_request *request, struct buf *buf);

/* fence.c */
/* The connection waits until all cores know its subscriptions, and is answered PONG then. False:
 * they know already. */
bool nats_fence_begin(struct nats_conn *conn);
/* A service has released a hold of the connection, which is not closed. */
void nats_fence_released(struct nats_conn *conn);
void nats_fence_forget(struct nats_conn *conn);

/* views.c */
/* Call before other cores see the configuration. */
enum err nats_views_add(const struct nats *nats, struct nats_config *config);

/* reload_catch_up.c */
/* It has come from a core that had not heard of the newest configuration. */
void nats_reload_catch_up(struct nats_conn *conn);
