// TLS between a connection and its socket: handshake, decryption and encryption.
// SPDX-License-Identifier: Apache-2.0
//
// OpenSSL never accesses the socket. It reads only complete records from a receive buffer, so that
// it needs no buffer of its own between calls, and writes into a buffer that is sent with one
// sendv.
#include "lib/reactor/conn_tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/units.h"

#define TLS_HANDSHAKE 0x16 /* content type of the first record */

/* --- the BIO for OpenSSL ---------------------------------------------------------------------- */

static int bio_read(BIO *bio, char *data, int size)
{
    struct conn_tls *tls = BIO_get_data(bio);
    uint32_t count = MIN((uint32_t)size, tls->in_whole - tls->in_start);
    BIO_clear_retry_flags(bio);
    if (count == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(data, tls->in->data + tls->in_start, count);
    tls->in_start += count;
    return (int)count;
}

/* Reserves size bytes after the buffered records. */
static bool out_make_room(struct conn_tls *tls, size_t size)
{
    uint32_t used = tls->out_end - tls->out_start;
    if (tls->out && tls->out_end + size <= tls->out->capacity)
        return true;
    struct buf *buf = buf_pool_get(tls->conn->core->buffers, used + size);
    if (!buf)
        return false;
    if (tls->out)
        memcpy(buf->data, tls->out->data + tls->out_start, used);
    buf_unref(tls->out);
    tls->out = buf;
    tls->out_start = 0;
    tls->out_end = used;
    return true;
}

static int bio_write(BIO *bio, const char *data, int size)
{
    struct conn_tls *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (!out_make_room(tls, (size_t)size))
        return -1;
    memcpy(tls->out->data + tls->out_end, data, (size_t)size);
    tls->out_end += (uint32_t)size;
    tls->conn->out_size += (size_t)size;
    return size;
}

static long bio_ctrl(BIO *bio, int command, long number, void *arg)
{
    return command == BIO_CTRL_FLUSH;
}

static BIO *bio_new(struct conn_tls *tls)
{
    struct core *core = tls->conn->core;
    if (!core->conns.tls_method) {
        BIO_METHOD *method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "connection");
        if (!method || !BIO_meth_set_read(method, bio_read) ||
            !BIO_meth_set_write(method, bio_write) || !BIO_meth_set_ctrl(method, bio_ctrl)) {
            BIO_meth_free(method);
            return NULL;
        }
        core->conns.tls_method = method;
    }
    BIO *bio = BIO_new(core->conns.tls_method);
    if (bio) {
        BIO_set_data(bio, tls);
        BIO_set_init(bio, 1);
    }
    return bio;
}

void conn_tls_core_deinit(struct core *core)
{
    BIO_meth_free(core->conns.tls_method);
}

/* --- setup and teardown ----------------------------------------------------------------------- */

void conn_secure(struct conn *conn, struct ssl_ctx_st *take_context, unsigned timeout_ms)
{
    struct conn_tls *tls = NULL;
    CHECK(!conn->tls);
    if (conn->phase == CONN_OPEN)
        tls = calloc(1, sizeof(*tls));
    if (!tls) {
        SSL_CTX_free(take_context);
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    tls->conn = conn;
    tls->context = take_context;
    tls->plain_size = conn->out_size;
    tls->deadline_ns = conn->core->now_ns + timeout_ms * NS_PER_MS;
    list_init(&tls->node);
    conn->tls = tls;
    conn_arm_timer(conn);
}

struct ssl_st *conn_tls(const struct conn *conn)
{
    return conn->tls && conn->tls->is_ready ? conn->tls->ssl : NULL;
}

static bool tls_charge(struct conn_tls *tls, size_t size)
{
    struct budget *budget = tls->conn->core->reactor->options.budget;
    if (size > tls->charged && !budget_charge_passing(budget, size - tls->charged))
        return false;
    if (size < tls->charged)
        budget_release(budget, tls->charged - size);
    tls->charged = size;
    return true;
}

static void handshake_leave(struct conn_tls *tls)
{
    if (list_empty(&tls->node))
        return;
    list_remove(&tls->node);
    tls->conn->core->conns.handshake_count--;
}

void conn_tls_free(struct conn *conn)
{
    struct conn_tls *tls = conn->tls;
    if (!tls)
        return;
    if (tls->verification)
        conn->core->reactor->conns.verifier->end(tls->verification);
    handshake_leave(tls);
    SSL_free(tls->ssl);
    SSL_CTX_free(tls->context);
    buf_unref(tls->in);
    buf_unref(tls->out);
    (void)tls_charge(tls, 0);
    free(tls);
    conn->tls = NULL;
}

/* Clients that pause would otherwise take the spare part of the budget from new connections.
 */
static bool are_handshakes_at_limit(const struct core *core)
{
    enum { FULL_BUDGET_SHARE = 32, COUNT_MIN = 8 };
    const struct budget *budget = core->reactor->options.budget;
    size_t size_max = budget->size_max / FULL_BUDGET_SHARE / core->reactor->options.core_count;
    size_t count = core->conns.handshake_count;
    return count >= CONN_TLS_HANDSHAKES_MAX ||
           (count >= MAX(size_max / CONN_TLS_HANDSHAKE_SIZE, (size_t)COUNT_MIN) &&
            budget_is_full(budget));
}

/* Registers a handshake. At the limit, the oldest one is aborted. */
static void handshake_enter(struct conn_tls *tls)
{
    struct core_conns *conns = &tls->conn->core->conns;
    if (are_handshakes_at_limit(tls->conn->core)) {
        struct conn_tls *oldest = LIST_ENTRY(list_first(&conns->handshakes), struct conn_tls, node);
        handshake_leave(oldest);
        conn_abort(oldest->conn, CONN_CLOSED_TLS);
    }
    list_push_back(&conns->handshakes, &tls->node);
    conns->handshake_count++;
}

/* Creates the TLS session on top of this connection's buffers. */
static int tls_start(struct conn_tls *tls)
{
    if (!tls_charge(tls, CONN_TLS_HANDSHAKE_SIZE))
        return -ENOMEM;
    tls->ssl = SSL_new(tls->context);
    BIO *bio = tls->ssl ? bio_new(tls) : NULL;
    if (!bio) {
        SSL_free(tls->ssl);
        tls->ssl = NULL;
        (void)tls_charge(tls, 0);
        return -ENOMEM;
    }
    SSL_set_bio(tls->ssl, bio, bio);
    SSL_set_mode(tls->ssl, SSL_MODE_RELEASE_BUFFERS);
    return 0;
}

static int tls_accept(struct conn_tls *tls)
{
    int error = tls_start(tls);
    if (error)
        return error;
    SSL_set_accept_state(tls->ssl);
    handshake_enter(tls);
    return 0;
}

bool conn_tls_shutdown(struct conn *conn)
{
    struct conn_tls *tls = conn->tls;
    if (!tls || !tls->is_ready || tls->has_sent_close)
        return false;
    tls->has_sent_close = true;
    size_t size = conn->out_size;
    ERR_clear_error();
    (void)SSL_shutdown(tls->ssl); /* do not wait for the peer's close_notify */
    return conn->out_size > size;
}

/* --- input ------------------------------------------------------------------------------------ */

bool conn_tls_has_input(const struct conn *conn)
{
    const struct conn_tls *tls = conn->tls;
    return tls && (tls->is_over || tls->in_whole > tls->in_start ||
                   (tls->is_ready && SSL_pending(tls->ssl) > 0));
}

static void in_clear(struct conn_tls *tls)
{
    buf_unref(tls->in);
    tls->in = NULL;
    tls->in_start = tls->in_whole = tls->in_end = 0;
}

/* Moves the unread bytes to the start of buf. */
static void in_move_to(struct conn_tls *tls, struct buf *buf)
{
    uint32_t size = tls->in_end - tls->in_start;
    uint32_t whole = tls->in_whole - tls->in_start;
    if (tls->in)
        memmove(buf->data, tls->in->data + tls->in_start, size);
    if (buf != tls->in)
        buf_unref(tls->in);
    tls->in = buf;
    tls->in_start = 0;
    tls->in_whole = whole;
    tls->in_end = size;
}

/* Finds the end of the complete records. An oversized record is passed on for OpenSSL to reject. */
static void in_find_whole(struct conn_tls *tls)
{
    while (tls->in_end - tls->in_whole >= CONN_TLS_HEAD_SIZE) {
        uint32_t size = be16_get(tls->in->data + tls->in_whole + 3);
        if (size > CONN_TLS_RECORD_MAX) {
            tls->in_whole = tls->in_end;
            return;
        }
        if (tls->in_end - tls->in_whole < CONN_TLS_HEAD_SIZE + size)
            return;
        tls->in_whole += CONN_TLS_HEAD_SIZE + size;
    }
}

/* Like recv(), into the TLS input buffer. Sets *out_more if the socket may have more data. */
static ssize_t in_recv(struct conn_tls *tls, bool *out_more)
{
    struct core *core = tls->conn->core;
    if (!tls->in || tls->in->capacity < CONN_BUFFER_SIZE) {
        struct buf *buf = buf_pool_get(core->buffers, CONN_BUFFER_SIZE);
        if (!buf)
            return -ENOMEM;
        in_move_to(tls, buf);
    } else if (tls->in_start > 0) {
        in_move_to(tls, tls->in);
    }
    size_t room = tls->in->capacity - tls->in_end;
    ssize_t got =
        core->os->ops->recv(core->os, tls->conn->watch.fd, tls->in->data + tls->in_end, room);
    *out_more = got == (ssize_t)room;
    if (got <= 0)
        return got;
    tls->in_end += (uint32_t)got;
    in_find_whole(tls);
    return got;
}

void conn_tls_take_input(struct conn *conn)
{
    struct conn_tls *tls = conn->tls;
    uint32_t size = conn->in_end - conn->in_start;
    struct buf *buf = buf_pool_get(conn->core->buffers, MAX(size, CONN_BUFFER_SIZE));
    if (!buf) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    memcpy(buf->data, conn->in->data + conn->in_start, size);
    conn->in_start = conn->in_end;
    conn->wanted = 0;
    tls->in = buf;
    tls->in_end = size;
    in_find_whole(tls);
}

void conn_tls_after_read(struct conn *conn)
{
    struct conn_tls *tls = conn->tls;
    uint32_t size = tls->in_end - tls->in_start;
    if (tls->in && size == 0)
        in_clear(tls);
    if (tls->in && tls->in->capacity / 2 >= size) {
        struct buf *buf = buf_pool_get(conn->core->buffers, size);
        if (buf)
            in_move_to(tls, buf);
    }
    if (tls->is_ready && conn->in_end == conn->in_start && size == 0)
        conn->frame_ns = 0;
    if (tls->is_ready && size > 0 && conn->frame_ns == 0 && conn_input_is_running(conn)) {
        conn->frame_ns = conn->core->now_ns;
        conn_arm_timer(conn);
    }
}

/* --- the handshake ---------------------------------------------------------------------------- */

static void log_failure(const struct conn_tls *tls, const char *why)
{
    if (tls->why) {
        diag_set(tls->why, "TLS handshake error: %s", why);
        return;
    }
    const struct sockaddr_storage *peer = &tls->conn->peer;
    const void *bytes = peer->ss_family == AF_INET6
                            ? (const void *)&((const struct sockaddr_in6 *)peer)->sin6_addr
                            : &((const struct sockaddr_in *)peer)->sin_addr;
    char host[INET6_ADDRSTRLEN];
    if (!inet_ntop(peer->ss_family, bytes, host, sizeof(host)))
        host[0] = 0;
    log_info(core_logger(tls->conn->core), "reactor", "TLS handshake error: %s peer=%s", why, host);
}

/* Returns the message of OpenSSL's first error, which caused the others. */
static const char *reason_text(const struct conn_tls *tls)
{
    long verdict = SSL_get_verify_result(tls->ssl);
    if (tls->why && verdict != X509_V_OK)
        return X509_verify_cert_error_string(verdict);
    unsigned long error = ERR_peek_error();
    const char *text = error ? ERR_reason_error_string(error) : NULL;
    return text ? text : "the peer aborted the handshake";
}

void conn_set_verifier(struct reactor *reactor, const struct conn_verifier *verifier)
{
    reactor->conns.verifier = verifier;
}

static void notify_secure(struct conn *conn)
{
    if (conn->phase == CONN_OPEN && conn->ops->on_secure)
        conn->ops->on_secure(conn);
}

static void verify_peer(struct conn_tls *tls)
{
    struct conn *conn = tls->conn;
    const struct conn_verifier *verifier = conn->core->reactor->conns.verifier;
    if (verifier)
        tls->verification = verifier->begin(verifier->arg, conn);
    if (!tls->verification) {
        notify_secure(conn);
        return;
    }
    conn_hold(conn);
    conn_pause(conn);
}

void conn_admit(struct conn *conn)
{
    conn->tls->verification = NULL;
    conn_release(conn);
    notify_secure(conn);
    conn_resume(conn);
}

void conn_reject(struct conn *conn)
{
    conn_close_with(conn, CONN_CLOSED_TLS);
}

/* Returns 0 when the handshake is complete, or -EAGAIN if it needs more input. */
static ssize_t tls_handshake(struct conn_tls *tls)
{
    if (tls->in_end == tls->in_start)
        return -EAGAIN;
    if (!tls->ssl && tls->in->data[tls->in_start] != TLS_HANDSHAKE) {
        log_failure(tls, "the client does not speak TLS");
        return -EPROTO;
    }
    if (tls->in_whole == tls->in_start)
        return -EAGAIN;
    int error = tls->ssl ? 0 : tls_accept(tls);
    if (error)
        return error;
    ERR_clear_error();
    int result = SSL_do_handshake(tls->ssl);
    if (result != 1 && SSL_get_error(tls->ssl, result) == SSL_ERROR_WANT_READ)
        return -EAGAIN;
    if (result != 1) {
        log_failure(tls, reason_text(tls));
        return -EPROTO;
    }
    handshake_leave(tls);
    (void)tls_charge(tls, CONN_TLS_IDLE_SIZE);
    tls->deadline_ns = UINT64_MAX;
    tls->is_ready = true;
    verify_peer(tls);
    return 0;
}

static bool expect_host(SSL *ssl, const char *host)
{
    struct in6_addr address;
    bool is_address =
        inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
    SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL);
    if (is_address)
        return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1;
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return SSL_set1_host(ssl, host) == 1 && SSL_set_tlsext_host_name(ssl, host) == 1;
}

bool conn_tls_connect(struct conn *conn, const char *host, struct diag *why)
{
    struct conn_tls *tls = conn->tls;
    if (conn->phase != CONN_OPEN)
        return false;
    tls->why = why;
    ERR_clear_error();
    if (tls_start(tls) != 0 || !expect_host(tls->ssl, host)) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return false;
    }
    SSL_set_connect_state(tls->ssl);
    int result = SSL_do_handshake(tls->ssl);
    if (SSL_get_error(tls->ssl, result) != SSL_ERROR_WANT_READ) {
        log_failure(tls, reason_text(tls));
        conn_abort(conn, CONN_CLOSED_TLS);
        return false;
    }
    conn_output_queue_flush(conn);
    return true;
}

/* Returns the number of decrypted bytes, or -EAGAIN if no complete record is buffered. */
static ssize_t tls_decrypt(struct conn_tls *tls, uint8_t *data, size_t size)
{
    ERR_clear_error();
    int got = SSL_read(tls->ssl, data, (int)MIN(size, (size_t)INT32_MAX));
    if (got > 0)
        return got;
    switch (SSL_get_error(tls->ssl, got)) {
    case SSL_ERROR_WANT_READ:
        return -EAGAIN;
    case SSL_ERROR_ZERO_RETURN:
        return 0;
    default:
        return -EPROTO;
    }
}

static ssize_t tls_step(struct conn_tls *tls, uint8_t *data, size_t size)
{
    if (!tls->is_ready) {
        ssize_t result = tls_handshake(tls);
        if (result < 0)
            return result;
        if (!conn_input_is_running(tls->conn))
            return -EBUSY;
    }
    return tls_decrypt(tls, data, size);
}

ssize_t conn_tls_recv(struct conn *conn, uint8_t *data, size_t size)
{
    struct conn_tls *tls = conn->tls;
    size_t total = 0;
    bool has_more = true;
    ssize_t got = tls->over_result;
    while (!tls->is_over && total < size) {
        got = tls_step(tls, data + total, size - total);
        if (got > 0) {
            total += (size_t)got;
            continue;
        }
        if (got == -EAGAIN && has_more)
            got = in_recv(tls, &has_more);
        if (got > 0)
            continue;
        tls->is_over = got != -EAGAIN && got != -EINTR && got != -ENOMEM && got != -EBUSY;
        tls->over_result = (int)got;
        tls->has_sent_close |= got == -EPROTO; /* OpenSSL has already sent an alert */
        break;
    }
    if (tls->out)
        conn_output_queue_flush(conn);
    return total > 0 ? (ssize_t)total : got == -EBUSY ? -EAGAIN : got;
}

/* --- output ----------------------------------------------------------------------------------- */

/* Returns how much of the queue to copy into one record: the whole rest if it fits, otherwise the
 * bytes before the next range that is large enough for records of its own. */
static size_t out_copied(const struct conn *conn)
{
    size_t size = 0;
    if (conn_output_plain(conn) <= CONN_TLS_DATA_MAX)
        return CONN_TLS_DATA_MAX;
    for (const struct conn_chunk *chunk = conn->out_first; chunk; chunk = chunk->next) {
        for (unsigned i = chunk->first; i < chunk->end; i++) {
            const struct conn_segment *segment = &chunk->segments[i];
            if (size >= CONN_TLS_DATA_MAX || (segment->buf && segment->size >= CONN_TLS_DIRECT_MIN))
                return MIN(size, (size_t)CONN_TLS_DATA_MAX);
            size += segment->size;
        }
    }
    return CONN_TLS_DATA_MAX;
}

/* Returns the plaintext for the next records, either in place or gathered in scratch. A long range
 * fills several at once, because each call reads the file and allocates OpenSSL's buffer. */
static ssize_t out_next(struct conn *conn, size_t size_max, uint8_t *scratch, const uint8_t **out)
{
    const struct conn_segment *head = &conn->out_first->segments[conn->out_first->first];
    size_t plain = conn_output_plain(conn);
    bool is_long = head->size >= CONN_TLS_DIRECT_MIN && plain > CONN_TLS_DATA_MAX;
    if (head->buf && (is_long || head->size == plain)) {
        *out = head->buf->data + head->offset;
        return (ssize_t)MIN(head->size, size_max);
    }
    *out = scratch;
    size_t size = head->size > CONN_TLS_DATA_MAX ? MIN(head->size, size_max) : out_copied(conn);
    return conn_output_copy(conn, scratch, size);
}

/* Encrypts as much queued output as one send can carry. */
static int tls_encrypt(struct conn_tls *tls)
{
    struct conn *conn = tls->conn;
    uint8_t scratch[CONN_TLS_RECORDS_MAX * CONN_TLS_DATA_MAX];
    size_t plain = conn_output_plain(conn);
    size_t wanted = MIN(plain + plain / CONN_TLS_DATA_MAX * 512 + 512, CONN_TLS_SEALED_MAX);
    if (plain > 0 && !tls->out && !out_make_room(tls, wanted) &&
        !out_make_room(tls, MIN(wanted, CONN_TLS_RECORD_MAX)))
        return -ENOMEM;
    while (conn_output_plain(conn) > 0) {
        const uint8_t *data;
        uint32_t room = tls->out->capacity - tls->out_end;
        if (room < CONN_TLS_RECORD_MAX && room < conn_output_plain(conn) + 512)
            return 0;
        size_t count = MAX(MIN(room / CONN_TLS_RECORD_MAX, CONN_TLS_RECORDS_MAX), 1u);
        ssize_t size = out_next(conn, count * CONN_TLS_DATA_MAX, scratch, &data);
        if (size <= 0)
            return size < 0 ? (int)size : -EIO; /* the file is shorter than expected */
        ERR_clear_error();
        if (SSL_write(tls->ssl, data, (int)size) != size)
            return -EPROTO;
        conn_output_consume(conn, (size_t)size);
    }
    return 0;
}

ssize_t conn_tls_send(struct conn *conn, size_t *out_asked)
{
    struct conn_tls *tls = conn->tls;
    struct os *os = conn->core->os;
    int error = tls->is_ready ? tls_encrypt(tls) : 0;
    if (error)
        return error;
    *out_asked = tls->out_end - tls->out_start;
    if (*out_asked == 0)
        return -EAGAIN; /* output waits for the handshake */
    struct iovec part = {tls->out->data + tls->out_start, *out_asked};
    ssize_t sent = os->ops->sendv(os, conn->watch.fd, &part, 1, conn_output_plain(conn) > 0);
    if (sent <= 0)
        return sent;
    tls->out_start += (uint32_t)sent;
    conn->out_size -= (size_t)sent;
    if (tls->out_start == tls->out_end) {
        buf_unref(tls->out);
        tls->out = NULL;
        tls->out_start = tls->out_end = 0;
    }
    return sent;
}
