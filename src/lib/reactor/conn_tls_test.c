// Tests TLS connections: data, files, slow peers and handshakes that never finish.
// SPDX-License-Identifier: Apache-2.0
#include <fcntl.h>
#include <openssl/err.h>

#include "lib/base/text.h"
#include "lib/reactor/conn_fixture.h"
#include "lib/reactor/conn_tls.h"

#define HANDSHAKE_MS 200

struct secure {
    struct app *app;
    SSL_CTX *server;
    SSL_CTX *client;
    unsigned secured;
};

/* A global, because the fixture's callbacks receive only the app. */
static struct secure *now;

static void on_open(struct conn *conn, void *arg)
{
    app_on_open(conn, arg);
    SSL_CTX_up_ref(now->server);
    conn_secure(conn, now->server, HANDSHAKE_MS);
}

static void on_secure(struct conn *conn)
{
    assert_non_null(conn_tls(conn));
    now->secured++;
}

static void certify(SSL_CTX *context)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
    assert_true(X509_set_pubkey(certificate, key));
    assert_true(X509_sign(certificate, key, EVP_sha256()) > 0);
    assert_int_equal(SSL_CTX_use_certificate(context, certificate), 1);
    assert_int_equal(SSL_CTX_use_PrivateKey(context, key), 1);
    X509_free(certificate);
    EVP_PKEY_free(key);
}

static int setup(void **state)
{
    struct secure *secure = calloc(1, sizeof(*secure));
    secure->server = SSL_CTX_new(TLS_server_method());
    secure->client = SSL_CTX_new(TLS_client_method());
    certify(secure->server);
    secure->app = app_new(NULL, 1);
    secure->app->conn_ops.on_open = on_open;
    secure->app->conn_ops.on_secure = on_secure;
    *state = now = secure;
    return 0;
}

static int teardown(void **state)
{
    struct secure *secure = *state;
    app_free(secure->app);
    SSL_CTX_free(secure->server);
    SSL_CTX_free(secure->client);
    free(secure);
    return 0;
}

/* A non-blocking step of the client; the server runs in between. */
#define STEP(client, call)                                                                         \
    ({                                                                                             \
        int result_ = 0;                                                                           \
        for (unsigned turns_ = 0; (result_ = (call)) <= 0; turns_++) {                             \
            int error_ = SSL_get_error(client, result_);                                           \
            if (error_ != SSL_ERROR_WANT_READ && error_ != SSL_ERROR_WANT_WRITE)                   \
                break;                                                                             \
            assert_true(turns_ < PUMP_TURNS_MAX);                                                  \
            core_run_once(now->app->core, 1000000);                                                \
        }                                                                                          \
        result_;                                                                                   \
    })

static SSL *dial(struct secure *secure)
{
    int fd = client_connect(secure->app);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    SSL *client = SSL_new(secure->client);
    assert_true(SSL_set_fd(client, fd));
    assert_int_equal(STEP(client, SSL_connect(client)), 1);
    return client;
}

static void hang_up(struct secure *secure, SSL *client)
{
    int fd = SSL_get_fd(client);
    unsigned closed = secure->app->closed;
    (void)SSL_shutdown(client);
    SSL_free(client);
    close(fd);
    PUMP_UNTIL(secure->app, secure->app->closed > closed);
}

static void send_all(SSL *client, const uint8_t *data, size_t size)
{
    while (size > 0) {
        int sent = STEP(client, SSL_write(client, data, (int)MIN(size, (size_t)16384)));
        assert_true(sent > 0);
        data += sent;
        size -= (size_t)sent;
    }
}

static void assert_echo(SSL *client, uint32_t payload_size)
{
    uint8_t *frame = frame_new(payload_size, payload_size);
    uint8_t *back = malloc(4 + (size_t)payload_size);
    send_all(client, frame, 4 + (size_t)payload_size);
    for (size_t at = 0; at < 4 + (size_t)payload_size;) {
        int got = STEP(client, SSL_read(client, back + at, (int)(4 + (size_t)payload_size - at)));
        assert_true(got > 0);
        at += (size_t)got;
    }
    assert_memory_equal(frame, back, 4 + (size_t)payload_size);
    free(frame);
    free(back);
}

static void test_frames_of_all_sizes(void **state)
{
    static const uint32_t sizes[] = {0, 1, 500, 16380, 16384, 65536, 200000, 3000000};
    struct secure *secure = *state;
    for (unsigned mode = APP_ECHO_COPY; mode <= APP_ECHO_RANGE; mode++) {
        secure->app->mode = (enum app_mode)mode;
        SSL *client = dial(secure);
        for (size_t i = 0; i < COUNT_OF(sizes); i++)
            assert_echo(client, sizes[i]);
        hang_up(secure, client);
        assert_int_equal(secure->app->reason, CONN_CLOSED_BY_PEER);
    }
    assert_int_equal(secure->secured, 2);
}

/* The part of a record that has been received must not count as missing from a large frame. */
static void test_a_large_frame_that_pauses_inside_a_record(void **state)
{
    const size_t size = 65504, first_size = 32000;
    struct secure *secure = *state;
    struct app *app = secure->app;
    uint8_t *frame = frame_new((uint32_t)size - 4, 1), *sealed = NULL;
    SSL *client = dial(secure);
    PUMP_UNTIL(app, secure->secured == 1);
    uint64_t before = metric_get(&core_metrics(app->core)->bytes_in);
    BIO *memory = BIO_new(BIO_s_mem());
    SSL_set0_wbio(client, memory);
    assert_int_equal(SSL_write(client, frame, (int)size), size);
    size_t sealed_size = (size_t)BIO_get_mem_data(memory, &sealed);
    client_send(app, SSL_get_fd(client), slice_make(sealed, first_size));
    PUMP_UNTIL(app, metric_get(&core_metrics(app->core)->bytes_in) > before);
    assert_in_range(app->conn->low_water, CONN_LOW_WATER_MIN, sealed_size - first_size);
    client_send(app, SSL_get_fd(client), slice_make(sealed + first_size, sealed_size - first_size));
    PUMP_UNTIL(app, app->frames == 1);
    free(frame);
    hang_up(secure, client);
}

/* Sizes that are copied, that share a record, and that get their own records. */
static const uint32_t piece_sizes[] = {1,    100,   16400, 4095, 4096, 4097, 16384, 3,     200,
                                       5000, 70000, 7,     1000, 8192, 513,  32768, 16385, 2};

static void answer_in_pieces(struct app *app, struct conn *conn, struct buf_range frame)
{
    uint32_t at = frame.offset;
    for (unsigned i = 0; i < 4 * COUNT_OF(piece_sizes); i++) {
        uint32_t size = piece_sizes[i * 5 % COUNT_OF(piece_sizes)];
        assert_true(at + size <= frame.offset + frame.size);
        assert_true(conn_write_buf(conn, (struct buf_range){buf_ref(frame.buf), at, size}));
        at += size + 1; /* a gap keeps the ranges from merging */
    }
}

static void test_pieces_of_all_sizes(void **state)
{
    struct secure *secure = *state;
    const uint32_t size = 1 << 20;
    uint8_t *frame = frame_new(size, 3), *back = malloc(size);
    secure->app->mode = APP_CUSTOM;
    secure->app->custom = answer_in_pieces;
    SSL *client = dial(secure);
    send_all(client, frame, 4 + (size_t)size);
    const uint8_t *at = frame;
    for (unsigned i = 0; i < 4 * COUNT_OF(piece_sizes); i++) {
        uint32_t piece = piece_sizes[i * 5 % COUNT_OF(piece_sizes)];
        for (uint32_t got = 0; got < piece;) {
            int more = STEP(client, SSL_read(client, back + got, (int)(piece - got)));
            assert_true(more > 0);
            got += (uint32_t)more;
        }
        assert_memory_equal(at, back, piece);
        at += piece + 1;
    }
    hang_up(secure, client);
    free(frame);
    free(back);
}

static void close_nothing(struct conn_file *file)
{
    close(file->fd);
    file->fd = -1;
}

static struct conn_file file;

static void answer_with_file(struct app *app, struct conn *conn, struct buf_range frame)
{
    atomic_store(&file.refs, 1);
    assert_true(conn_write(conn, SLICE_LITERAL("head")));
    assert_true(conn_write_file(conn, &file, 3, 100000));
    assert_true(conn_write(conn, SLICE_LITERAL("tail")));
}

/* After sending the file, the server closes with close_notify. */
static void test_files_and_the_end(void **state)
{
    struct secure *secure = *state;
    uint8_t *bytes = frame_new(100000, 7), back[1 << 14];
    char path[] = "/tmp/leat-tls-XXXXXX";
    file = (struct conn_file){.fd = mkstemp(path), .close = close_nothing};
    assert_int_equal(unlink(path), 0);
    assert_int_equal(write(file.fd, bytes, 100004), 100004);
    secure->app->mode = APP_CUSTOM;
    secure->app->custom = answer_with_file;
    SSL *client = dial(secure);
    send_all(client, (const uint8_t *)"\0\0\0\0", 4);
    struct text got;
    text_init(&got);
    while (got.size < 100008) {
        int size = STEP(client, SSL_read(client, back, sizeof(back)));
        assert_true(size > 0);
        text_add(&got, slice_make(back, (size_t)size));
    }
    assert_memory_equal(got.data, "head", 4);
    assert_memory_equal(got.data + 4, bytes + 3, 100000);
    assert_memory_equal(got.data + 100004, "tail", 4);
    assert_int_equal(file.fd, -1);
    conn_close(secure->app->conn);
    assert_int_equal(STEP(client, SSL_read(client, back, sizeof(back))), 0);
    assert_int_equal(SSL_get_shutdown(client), SSL_RECEIVED_SHUTDOWN);
    PUMP_UNTIL(secure->app, secure->app->closed == 1);
    int fd = SSL_get_fd(client);
    SSL_free(client);
    close(fd);
    text_deinit(&got);
    free(bytes);
}

/* Decrypted input and buffered complete records are delivered when the handler resumes. */
static void test_pauses(void **state)
{
    struct secure *secure = *state;
    struct app *app = secure->app;
    app->mode = APP_PAUSE;
    SSL *client = dial(secure);
    uint8_t *frame = frame_new(9000, 1);
    for (unsigned i = 0; i < 40; i++)
        send_all(client, frame, 9004);
    for (unsigned i = 1; i <= 40; i++) {
        PUMP_UNTIL(app, app->frames == i);
        conn_resume(app->conn);
    }
    free(frame);
    hang_up(secure, client);
}

static void test_a_peer_without_tls(void **state)
{
    struct secure *secure = *state;
    char byte;
    int fd = client_connect(secure->app);
    client_send(secure->app, fd, SLICE_LITERAL("GET / HTTP/1.1\r\n\r\n"));
    assert_int_equal(client_recv(secure->app, fd, &byte, 1), 0);
    PUMP_UNTIL(secure->app, secure->app->closed == 1);
    assert_int_equal(secure->app->reason, CONN_CLOSED_TLS);
    close(fd);
}

/* A handshake that stalls after its first bytes times out and releases its memory. */
static void test_a_handshake_that_never_ends(void **state)
{
    struct secure *secure = *state;
    int fds[20];
    for (unsigned i = 0; i < COUNT_OF(fds); i++) {
        fds[i] = client_connect(secure->app);
        client_send(secure->app, fds[i], slice_make("\x16\x03\x01\x02\x00\x01\x00", i % 8));
    }
    PUMP_UNTIL(secure->app, secure->app->closed == COUNT_OF(fds));
    assert_int_equal(secure->app->reason, CONN_CLOSED_TLS);
    assert_int_equal(secure->secured, 0);
    for (unsigned i = 0; i < COUNT_OF(fds); i++)
        close(fds[i]);
}

static void on_open_patient(struct conn *conn, void *arg)
{
    app_on_open(conn, arg);
    SSL_CTX_up_ref(now->server);
    conn_secure(conn, now->server, 3600000);
}

static void test_unfinished_handshakes_leave_room_for_a_client(void **state)
{
    struct secure *secure = *state;
    struct budget *budget = reactor_budget(core_reactor(secure->app->core));
    SSL *paused[80];
    budget->size_max = 64 * CONN_TLS_HANDSHAKE_SIZE;
    budget->spare_size = budget->size_max / 4;
    secure->app->conn_ops.on_open = on_open_patient;
    for (size_t i = 0; i < COUNT_OF(paused); i++) {
        uint8_t byte;
        int fd = client_connect(secure->app);
        assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
        paused[i] = SSL_new(secure->client);
        assert_true(SSL_set_fd(paused[i], fd));
        assert_int_equal(SSL_connect(paused[i]), -1);
        PUMP_UNTIL(secure->app, recv(fd, &byte, 1, MSG_PEEK) == 1);
        assert_true(budget_used(budget) < budget->size_max - budget->spare_size / 2);
    }
    hang_up(secure, dial(secure));
    for (size_t i = 0; i < COUNT_OF(paused); i++) {
        close(SSL_get_fd(paused[i]));
        SSL_free(paused[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_frames_of_all_sizes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_large_frame_that_pauses_inside_a_record, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_pieces_of_all_sizes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_files_and_the_end, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pauses, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_peer_without_tls, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_handshake_that_never_ends, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unfinished_handshakes_leave_room_for_a_client, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
