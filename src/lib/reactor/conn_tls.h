// TLS between a connection and its socket; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <openssl/ssl.h>

#include "lib/reactor/conn_state.h"

#define CONN_TLS_HEAD_SIZE   5u             /* record header */
#define CONN_TLS_DATA_MAX    16384u         /* plaintext per record, in either direction */
#define CONN_TLS_DIRECT_MIN  4096u          /* shorter ranges are copied to share a record */
#define CONN_TLS_RECORD_MAX  (16384u + 512) /* including header, tag and padding */
#define CONN_TLS_RECORDS_MAX 4u             /* encrypted by one call */
/* limit on ciphertext that waits to be sent */
#define CONN_TLS_SEALED_MAX     (CONN_TLS_RECORDS_MAX * CONN_TLS_RECORD_MAX)
#define CONN_TLS_IDLE_SIZE      ((size_t)16 << 10) /* OpenSSL's idle memory, measured */
#define CONN_TLS_HANDSHAKE_SIZE ((size_t)64 << 10) /* OpenSSL's memory during a handshake */
#define CONN_TLS_HANDSHAKES_MAX 1024u              /* concurrent, per core */

struct conn_tls {
    struct conn *conn;
    SSL_CTX *context; /* owned reference */
    SSL *ssl;         /* NULL until the peer sends data */
    struct list node; /* in core->conns.handshakes during the handshake */
    bool is_ready;    /* the handshake is complete */
    bool is_over;     /* EOF or protocol error; reads return over_result */
    bool has_sent_close;
    int over_result;
    size_t charged;
    uint64_t deadline_ns; /* for the handshake */
    size_t plain_size;    /* output bytes queued before TLS started */
    void *verification;   /* the peer verification in progress, or NULL */
    struct diag *why; /* receives the handshake error of an outgoing connection; NULL if incoming */

    struct buf *in; /* received ciphertext, or NULL */
    uint32_t in_start;
    uint32_t in_whole; /* end of the complete records, which OpenSSL may read */
    uint32_t in_end;
    struct buf *out; /* encrypted records not yet sent, or NULL */
    uint32_t out_start;
    uint32_t out_end;
};

/* Starts the handshake of an outgoing connection; call it after conn_secure. The server must
 * present a certificate for host, signed by a CA that the context trusts. Returns false if the
 * connection is closing. */
bool conn_tls_connect(struct conn *conn, const char *host, struct diag *why);
/* Like recv(). Also returns -ENOMEM if over budget, and -EPROTO for non-TLS or invalid input. */
ssize_t conn_tls_recv(struct conn *conn, uint8_t *data, size_t size);
/* Returns whether input is buffered here, where epoll cannot see it. False without TLS. */
bool conn_tls_has_input(const struct conn *conn);
/* Call after reading. Shrinks the buffer of a partial record and starts its deadline. */
void conn_tls_after_read(struct conn *conn);
/* Moves the input that the handler had not consumed when it called conn_secure() into the TLS
 * buffer, as the start of the handshake. */
void conn_tls_take_input(struct conn *conn);
/* Encrypts and sends queued output. Returns the bytes sent or a negative errno. *out_asked is the
 * number of bytes that were offered to the socket. */
ssize_t conn_tls_send(struct conn *conn, size_t *out_asked);
/* Queues a close_notify alert. Returns false if there is none to send. */
bool conn_tls_shutdown(struct conn *conn);
void conn_tls_free(struct conn *conn);
void conn_tls_core_deinit(struct core *core);
