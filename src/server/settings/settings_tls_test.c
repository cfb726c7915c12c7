// Tests the TLS settings of Kafka and the tls block of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "server/settings/settings.h"

#define PAIR "cert_file: c, key_file: k"

struct fixture {
    const char *file;
    struct server_settings settings;
    struct diag diag;
    bool is_loaded;
};

static enum err fake_read(void *arg, const char *path, struct arena *arena, struct slice *out,
                          struct diag *diag)
{
    *out = arena_copy(arena, slice_text(((struct fixture *)arg)->file));
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static void unload(struct fixture *fixture)
{
    if (fixture->is_loaded)
        server_settings_deinit(&fixture->settings);
    fixture->is_loaded = false;
}

static enum err load(struct fixture *fixture, const char *option, const char *file)
{
    const char *const arguments[] = {"leatd", option, "file", "--nats-listen", "none"};
    struct conf_source source = {.read = fake_read, .arg = fixture};
    struct server_settings_input input = {
        .argument_count = COUNT_OF(arguments), .arguments = arguments, .source = &source};
    unload(fixture);
    fixture->is_loaded = true;
    fixture->file = file;
    return server_settings_load(&fixture->settings, &input, &fixture->diag);
}

/* Returns the TLS configuration of the first listener. */
static const struct server_tls *load_tls(struct fixture *fixture, const char *option,
                                         const char *file)
{
    if (load(fixture, option, file) != ERR_OK)
        fail_msg("%s: %s", file, fixture->diag.text);
    return fixture->settings.kafka_listeners[0].tls;
}

static void assert_refused(const char *option, const char *file, const char *words)
{
    struct fixture fixture = {0};
    assert_int_equal(load(&fixture, option, file), ERR_INVALID);
    if (!strstr(fixture.diag.text, words))
        fail_msg("'%s' says: %s", file, fixture.diag.text);
    unload(&fixture);
}

static void test_kafka(void **state)
{
    struct fixture fixture = {0};
    const struct server_tls *tls = load_tls(
        &fixture, "--kafka-config",
        "listeners=A://:1,B://:2\nlistener.security.protocol.map=A:SSL,B:PLAINTEXT\n"
        "ssl.keystore.location=/all.p12\nssl.keystore.password=one\nssl.client.auth=requested\n"
        "ssl.client.ocsp=requested\n"
        "listener.name.a.ssl.keystore.location=/a.pem\nssl.truststore.location=/ca.pem\n"
        "ssl.enabled.protocols=TLSv1.3\nssl.cipher.suites=TLS_AES_128_GCM_SHA256\n");
    assert_string_equal(tls->name, "A");
    assert_string_equal(tls->keys[0].certificates_file, "/a.pem");
    assert_string_equal(tls->keys[0].password, "one");
    assert_string_equal(tls->trusted.certificates_file, "/ca.pem");
    assert_int_equal(tls->clients, SECURITY_TLS_CLIENTS_REQUESTED);
    assert_true(tls->peer.is_on && tls->peer.allows_unreachable && tls->peer.allows_unknown);
    assert_int_equal(tls->version_min, SECURITY_TLS_1_3);
    assert_string_equal(tls->ciphers, "TLS_AES_128_GCM_SHA256");
    assert_null(fixture.settings.kafka_listeners[1].tls);
    assert_null(load_tls(&fixture, "--kafka-config", "ssl.keystore.location=/x\n"));
    assert_int_equal(fixture.settings.report.ignored.count, 1);
    unload(&fixture);
}

static void test_kafka_refuses(void **state)
{
    static const char *const wrong[][2] = {
        {"", "needs a certificate"},
        {"ssl.keystore.location=/x\nssl.client.auth=maybe\n", "none, requested or required"},
        {"ssl.keystore.location=/x\nssl.enabled.protocols=TLSv1.1\n", "TLSv1.2, TLSv1.3 or both"},
        {"ssl.keystore.location=/x\nssl.keystore.type=BKS\n", "PEM or PKCS12"},
        {"ssl.keystore.location=/x\nssl.client.ocsp=required\n", "needs ssl.client.auth"},
        {"ssl.keystore.location=/x\nssl.client.ocsp=yes\n", "none, requested or required"},
        {"ssl.keystore.location=/x\nssl.engine.factory.class=a.B\n", "cannot run Java classes"},
    };
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        char file[400] = "listeners=SSL://:1\n";
        strncat(file, wrong[i][0], sizeof(file) - 100);
        assert_refused("--kafka-config", file, wrong[i][1]);
    }
}

/* As in Kafka, a SASL_SSL listener requests a certificate only if its own setting asks for one. */
static void test_login_and_certificate(void **state)
{
    static const char head[] =
        "listeners=SASL_SSL://:1\nssl.keystore.location=/x\nsasl.enabled.mechanisms=PLAIN\n"
        "listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain."
        "PlainLoginModule required user_a=\"b\";\n";
    struct fixture fixture = {0};
    char file[600];
    (void)snprintf(file, sizeof(file), "%sssl.client.auth=required\n", head);
    assert_int_equal(load_tls(&fixture, "--kafka-config", file)->clients, SECURITY_TLS_CLIENTS_ANY);
    (void)snprintf(file, sizeof(file), "%slistener.name.sasl_ssl.ssl.client.auth=required\n", head);
    assert_int_equal(load_tls(&fixture, "--kafka-config", file)->clients,
                     SECURITY_TLS_CLIENTS_REQUIRED);
    unload(&fixture);
}

static void test_block(void **state)
{
    struct fixture fixture = {0};
    const struct server_tls *tls =
        load_tls(&fixture, "-c",
                 "tls { " PAIR ", ca_file: a, verify: true, timeout: 0.5, handshake_first: auto\n"
                 "cipher_suites: [TLS_AES_128_GCM_SHA256, TLS_CHACHA20_POLY1305_SHA256]\n"
                 "curve_preferences: [X25519MLKEM768, X25519, CurveP256], min_version: \"1.3\" }\n"
                 "kafka { listen: \"SSL://:1\" }");
    assert_string_equal(tls->keys[0].certificates_file, "c");
    assert_string_equal(tls->keys[0].key_file, "k");
    assert_int_equal(tls->clients, SECURITY_TLS_CLIENTS_REQUIRED);
    assert_string_equal(tls->ciphers, "TLS_AES_128_GCM_SHA256,TLS_CHACHA20_POLY1305_SHA256");
    assert_string_equal(tls->curves, "X25519:P-256");
    assert_int_equal(tls->version_min, SECURITY_TLS_1_3);
    assert_int_equal(fixture.settings.nats->tls.timeout_ms, 500);
    assert_int_equal(fixture.settings.nats->tls.first_ms, 50);
    (void)load_tls(&fixture, "-c", "tls { certs: [{" PAIR "}, {cert_file: d, key_file: l}] }");
    assert_int_equal(fixture.settings.tls->key_count, 2);
    assert_string_equal(fixture.settings.tls->keys[1].key_file, "l");
    unload(&fixture);
}

static void test_block_refuses(void **state)
{
    static const char *const wrong[][2] = {
        {"tls { cert_file: c }", "no key_file"},
        {"tls {}", "needs a certificate"},
        {"tls { verify: true }", "needs a certificate"},
        {"tls { verify: true }\nallow_non_tls: true", "needs a certificate"},
        {"tls { " PAIR ", certs: [{" PAIR "}] }", "cannot be used together"},
        {"tls { " PAIR ", min_version: \"1.1\" }", "\"1.2\" or \"1.3\""},
        {"tls { " PAIR ", pinned_certs: [\"AB\"] }", "64 digits"},
        {"tls { " PAIR ", curve_preferences: [Curve1] }", "unrecognized curve 'Curve1'"},
        {"tls { " PAIR ", handshake_first: maybe }", "'handshake_first' must be true"},
        {"tls { " PAIR ", ocsp_peer: true }", "ocsp_peer of tls needs verify: true"},
        {"tls { " PAIR ", ocsp_peer { ca_timeout: x } }", "'ca_timeout' must be a time in seconds"},
        {"tls { " PAIR ", ocsp_peer { cache: true } }", "'ocsp_peer' has no field 'cache'"},
        {"tls { " PAIR ", verfy: true }", "no field 'verfy'"},
        {"websocket { port: 1, tls { " PAIR ", ocsp_peer: true } }", "ocsp_peer in tls needs"},
        {"https: 1, monitoring { verify: true }, tls { " PAIR " }",
         "needs https, and tls { verify"},
        {"ocsp { mode: sometimes }", "auto, always, must or never"},
        {"ocsp { url: \"https://ca.example.org\" }", "must begin with http://"},
        {"ocsp { cache: true }", "no field 'cache'"},
        {"https: 8222", "https needs a certificate"},
        {"http: 1, https: 2, tls { " PAIR " }", "one port"},
    };
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_refused("-c", wrong[i][0], wrong[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_kafka),
        cmocka_unit_test(test_kafka_refuses),
        cmocka_unit_test(test_login_and_certificate),
        cmocka_unit_test(test_block),
        cmocka_unit_test(test_block_refuses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
