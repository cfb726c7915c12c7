// Tests the websocket block: addresses, authentication and invalid settings.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "server/settings/settings.h"

#define BLOCK(fields) "listen: '10.1.2.3:4222'\nkafka { anonymous: true }\nwebsocket { " fields " }"

static enum err fake_read(void *arg, const char *path, struct arena *arena, struct slice *out,
                          struct diag *diag)
{
    *out = arena_copy(arena, slice_text(arg));
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err load(const char *file, struct server_settings *out, struct diag *diag)
{
    static const char *const arguments[] = {"leatd", "-c", "nats.conf"};
    struct conf_source source = {.read = fake_read, .arg = (void *)(uintptr_t)file};
    struct server_settings_input input = {
        .argument_count = COUNT_OF(arguments), .arguments = arguments, .source = &source};
    diag->text[0] = 0;
    return server_settings_load(out, &input, diag);
}

static void load_file(const char *file, struct server_settings *out)
{
    struct diag diag;
    if (load(file, out, &diag) != ERR_OK)
        fail_msg("%s: %s", file, diag.text);
}

static void addresses(void **state)
{
    static const struct {
        const char *file;
        const char *address; /* NULL if there is no listener */
    } files[] = {
        {BLOCK("port: 8080, no_tls: true"), "10.1.2.3:8080"},
        {BLOCK("port: 8080, host: '127.0.0.1', no_tls: true"), "127.0.0.1:8080"},
        {BLOCK("host: '127.0.0.1', port: 8080, no_tls: true"), "127.0.0.1:8080"},
        {BLOCK("listen: 8080, no_tls: true"), "0.0.0.0:8080"},
        {BLOCK("listen: '127.0.0.1:-1', no_tls: true"), "127.0.0.1:0"},
        {BLOCK("port: -1, no_tls: true"), "10.1.2.3:0"},
        {BLOCK("compression: true"), NULL},
        {"websocket: false", NULL},
    };
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        struct server_settings settings;
        struct text text;
        text_init(&text);
        load_file(files[i].file, &settings);
        assert_int_equal(settings.nats->websocket.is_on, files[i].address != NULL);
        server_address_add(&text, &settings.websocket.address.socket);
        if (files[i].address)
            assert_string_equal(text.data, files[i].address);
        text_deinit(&text);
        server_settings_deinit(&settings);
    }
}

static void all_fields(void **state)
{
    struct server_settings settings;
    load_file("no_auth_user: ANONYMOUS\n" BLOCK(
                  "port: 1, no_tls: true, same_origin: true, compression: true\n"
                  "allowed_origins: ['https://a.example', 'http://b.example:81']\n"
                  "handshake_timeout: 3s, ping_interval: \"20s\", user_cookie: u, pass_cookie: p\n"
                  "headers { X-A: b, X-C: 'd e' }\n"
                  "authorization { user: me, password: secret, timeout: 1.5 }"),
              &settings);
    const struct nats_config_websocket *read = &settings.nats->websocket;
    assert_true(read->rules.same_origin && read->rules.compresses && !read->rules.is_secure);
    assert_int_equal(read->rules.origin_count, 2);
    assert_true(read->rules.origins[0].is_secure);
    assert_int_equal(read->rules.origins[1].port, 81);
    assert_int_equal(read->handshake_timeout_ms, 3000);
    assert_int_equal(read->ping_interval_ms, 20000);
    assert_int_equal(read->access.auth_timeout_ms, 1500);
    assert_true(slice_equal_text(read->rules.cookies[WEBSOCKET_COOKIE_PASS], "p"));
    assert_true(slice_equal_text(read->rules.headers, "X-A: b\r\nX-C: d e\r\n"));
    assert_true(slice_equal_text(read->access.user.name, "me"));
    assert_true(slice_equal_text(read->access.user.password, "secret"));
    server_settings_deinit(&settings);
}

static void refusals(void **state)
{
    static const char *const files[][2] = {
        {BLOCK("port: 1"), "requires TLS configuration"},
        {BLOCK("port: 1, no_tls: true, x: 1"), "has no field 'x'"},
        {BLOCK("port: 70000, no_tls: true"), "a port must be a number"},
        {BLOCK("port: 1, no_tls: maybe"), "'no_tls' must be true or false"},
        {BLOCK("port: 1, no_tls: true, origin: 'a.example'"), "an origin must be a URL"},
        {BLOCK("port: 1, no_tls: true, headers { 'Sec-WebSocket-X': a }"), "invalid header"},
        {BLOCK("port: 1, no_tls: true, headers { A: \"b\\r\\nC: d\" }"), "invalid header"},
        {BLOCK("port: 1, no_tls: true, handshake_timeout: 0"),
         "'handshake_timeout' must be a duration"},
        {BLOCK("port: 1, no_tls: true, no_auth_user: a"), "not a configured user"},
        {BLOCK("port: 1, no_tls: true, jwt_cookie: a"), "needs an operator"},
        {BLOCK("port: 1, no_tls: true, authorization { user: a, token: b }"), "not both"},
        {BLOCK("port: 1, no_tls: true, authorization { token: b }") "\nauthorization { users: "
                                                                    "[{user: a, password: b}] }",
         "server-wide users"},
        {BLOCK("port: 1, tls { cert_file: a }"), "no key_file"},
        {"websocket: 8080", "'websocket' must be a map"},
    };
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        struct server_settings settings;
        struct diag diag;
        assert_int_equal(load(files[i][0], &settings, &diag), ERR_INVALID);
        if (!strstr(diag.text, files[i][1]))
            fail_msg("'%s' lacks '%s'", diag.text, files[i][1]);
        server_settings_deinit(&settings);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(addresses),
        cmocka_unit_test(all_fields),
        cmocka_unit_test(refusals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
