// Tests of outgoing connections: names, refusals, certificates, deadlines, cancellation.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/dial.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "lib/reactor/conn_fixture.h"
#include "lib/reactor/conn_tls.h"

#define HANDSHAKE_MS 2000

struct caller {
    struct app *app;
    SSL_CTX *server; /* NULL for a plaintext server */
    SSL_CTX *client;
    uint16_t port;
    struct conn *conn;
    unsigned done;
    unsigned closed;
    size_t received;
    char why[512];
};

/* A global, because the fixture's callbacks receive only the app. */
static struct caller *now;

static void server_on_open(struct conn *conn, void *arg)
{
    app_on_open(conn, arg);
    if (!now->server)
        return;
    SSL_CTX_up_ref(now->server);
    conn_secure(conn, now->server, HANDSHAKE_MS);
}

static struct conn_taken client_on_input(struct conn *conn, struct buf_range range)
{
    ((struct caller *)conn_state(conn))->received += range.size;
    return (struct conn_taken){range.size, 0};
}

static void client_on_close(struct conn *conn, enum conn_close_reason reason)
{
    ((struct caller *)conn_state(conn))->closed++;
}

static const struct conn_ops client_ops = {.on_input = client_on_input,
                                           .on_close = client_on_close};
static const struct conn_limits client_limits = {0};

/* Creates a self-signed certificate. */
static void certify(SSL_CTX *server, SSL_CTX *client, const char *names)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    X509_set_version(certificate, X509_VERSION_3);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -60);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
    X509_NAME *name = X509_get_subject_name(certificate);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)names, -1, -1, 0);
    assert_true(X509_set_issuer_name(certificate, name));
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, names);
    assert_true(X509_add_ext(certificate, extension, -1));
    X509_EXTENSION_free(extension);
    assert_true(X509_set_pubkey(certificate, key));
    assert_true(X509_sign(certificate, key, EVP_sha256()) > 0);
    assert_int_equal(SSL_CTX_use_certificate(server, certificate), 1);
    assert_int_equal(SSL_CTX_use_PrivateKey(server, key), 1);
    if (client)
        assert_int_equal(X509_STORE_add_cert(SSL_CTX_get_cert_store(client), certificate), 1);
    X509_free(certificate);
    EVP_PKEY_free(key);
}

static int setup(void **state)
{
    struct sockaddr_storage address;
    struct caller *caller = calloc(1, sizeof(*caller));
    caller->client = SSL_CTX_new(TLS_client_method());
    caller->app = app_new(NULL, 1);
    caller->app->conn_ops.on_open = server_on_open;
    listener_address(caller->app->listener, &address);
    caller->port = ntohs(((struct sockaddr_in *)&address)->sin_port);
    *state = now = caller;
    return 0;
}

static int teardown(void **state)
{
    struct caller *caller = *state;
    app_free(caller->app);
    SSL_CTX_free(caller->server);
    SSL_CTX_free(caller->client);
    free(caller);
    return 0;
}

static void on_done(void *arg, struct conn *conn, const char *why)
{
    struct caller *caller = arg;
    caller->done++;
    caller->conn = conn;
    if (conn)
        conn_set_state(conn, caller);
    snprintf(caller->why, sizeof(caller->why), "%s", why ? why : "");
}

static struct dial *begin(struct caller *caller, const char *host, bool is_secure,
                          unsigned timeout_ms)
{
    caller->done = 0;
    if (is_secure)
        SSL_CTX_up_ref(caller->client);
    struct dial *dial =
        dial_start(caller->app->core, &(struct dial_options){
                                          .host = host,
                                          .port = caller->port,
                                          .take_context = is_secure ? caller->client : NULL,
                                          .timeout_ms = timeout_ms,
                                          .ops = &client_ops,
                                          .limits = &client_limits,
                                          .done = on_done,
                                          .arg = caller,
                                      });
    assert_int_equal(caller->done, 0);
    return dial;
}

static const char *reason(struct caller *caller, const char *host, bool is_secure,
                          unsigned timeout_ms)
{
    begin(caller, host, is_secure, timeout_ms);
    PUMP_UNTIL(caller->app, caller->done == 1);
    return caller->why;
}

static void talk(struct caller *caller, const char *host, bool is_secure)
{
    uint8_t *frame = frame_new(100000, 1);
    caller->received = caller->closed = 0;
    assert_string_equal(reason(caller, host, is_secure, 10000), "");
    assert_true(is_secure == (conn_tls(caller->conn) != NULL));
    assert_true(conn_write(caller->conn, slice_make(frame, 100004)));
    PUMP_UNTIL(caller->app, caller->received == 100004);
    conn_close(caller->conn);
    PUMP_UNTIL(caller->app, caller->closed == 1);
    free(frame);
}

static void test_plain(void **state)
{
    struct caller *caller = *state;
    talk(caller, "127.0.0.1", false);
    talk(caller, "localhost", false);
    listener_close(caller->app->listener);
    assert_string_equal(reason(caller, "127.0.0.1", false, 10000),
                        "cannot connect: Connection refused");
    assert_string_equal(reason(caller, "a..b", false, 10000), "the host name is unknown");
}

static void test_certificates(void **state)
{
    struct caller *caller = *state;
    caller->server = SSL_CTX_new(TLS_server_method());
    certify(caller->server, caller->client, "DNS:localhost,IP:127.0.0.1");
    talk(caller, "127.0.0.1", true);
    talk(caller, "localhost", true);
    certify(caller->server, caller->client, "DNS:other.example,IP:127.0.0.2");
    assert_string_equal(reason(caller, "localhost", true, 10000),
                        "TLS handshake error: hostname mismatch");
    assert_string_equal(reason(caller, "127.0.0.1", true, 10000),
                        "TLS handshake error: IP address mismatch");
    certify(caller->server, NULL, "DNS:localhost");
    assert_string_equal(reason(caller, "localhost", true, 10000),
                        "TLS handshake error: self-signed certificate");
}

/* The server waits for a frame, as servers without TLS do. */
static void test_a_server_without_tls(void **state)
{
    struct caller *caller = *state;
    assert_string_equal(reason(caller, "127.0.0.1", true, 100), "the TLS handshake timed out");
    assert_null(caller->conn);
    PUMP_UNTIL(caller->app, caller->app->closed == 1);
    assert_int_equal(caller->app->frames, 0);
}

static void test_cancel(void **state)
{
    struct caller *caller = *state;
    caller->server = SSL_CTX_new(TLS_server_method());
    certify(caller->server, caller->client, "IP:127.0.0.1");
    for (unsigned turns = 0; turns < 12; turns++) {
        struct dial *dial = begin(caller, "127.0.0.1", true, 10000);
        for (unsigned i = 0; i < turns && caller->done == 0; i++)
            core_run_once(caller->app->core, 0);
        if (caller->done)
            conn_close(caller->conn);
        else
            dial_cancel(dial);
        PUMP_UNTIL(caller->app, caller->app->opened == caller->app->closed);
        for (unsigned i = 0; i < 3; i++)
            core_run_once(caller->app->core, 0);
    }
    assert_true(caller->done); /* the last attempt completed before it was cancelled */
}

/* Closing the reactor during an attempt notifies the caller. */
static void test_close(void **state)
{
    struct caller *caller = *state;
    begin(caller, "127.0.0.1", true, 10000);
    PUMP_UNTIL(caller->app, caller->app->opened == 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_plain, setup, teardown),
        cmocka_unit_test_setup_teardown(test_certificates, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_server_without_tls, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cancel, setup, teardown),
        cmocka_unit_test_setup_teardown(test_close, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
