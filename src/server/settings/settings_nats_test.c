// Tests of the NATS settings: numbers, addresses, users, permissions, and what is refused.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "server/settings/settings.h"

/* Throw-away keys, made only for tests. */
#define OPERATOR                                                                                   \
    "operator: "                                                                                   \
    "eyJ0eXAiOiJKV1QiLCJhbGciOiJlZDI1NTE5LW5rZXkifQ.eyJqdGkiOiI1RDNGT0lFV1E2MzZYTUZLUzQ1WTdLW"     \
    "UVJTTJQV1NTNVVJWkpSS0ZDSERTMkQzR0dVWjJBIiwiaWF0IjoxNzk3NjA3NjE2LCJpc3MiOiJPQzRVVVlFRFMzV"     \
    "VZPVzM0RVFCSEs0QVpCSDI1UElaNDdSWDdJTUxGSkhMVzI0UzNVT1hZUFJVSiIsIm5hbWUiOiJsZWF0LXRlc3QiL"     \
    "CJzdWIiOiJPQzRVVVlFRFMzVVZPVzM0RVFCSEs0QVpCSDI1UElaNDdSWDdJTUxGSkhMVzI0UzNVT1hZUFJVSiIsI"     \
    "m5hdHMiOnsic2lnbmluZ19rZXlzIjpbIk9BQUpYWVRSQldDT1A1NFNOTkMzWFRTQ1dUTE5OSDdXNFZIR1hBSVMyS"     \
    "VRETVJOT0dNQ0NTM0k2Il0sInN5c3RlbV9hY2NvdW50IjoiQUJVT1lGQ1dCMkZKWEdPWUlQNkRFT0JESjdTTlFGV"     \
    "UFRR083UVdQS0Y1VkhWNTJNVkNITEpaMzMiLCJ0eXBlIjoib3BlcmF0b3IiLCJ2ZXJzaW9uIjoyfX0.NUDpFl2EX"     \
    "i-SMmw-lCBscxNgQcVJyDCJfTfpO01CiQjGywVlVHCSWQbQI3qia2UbjTl8kp9-_2o0ZAC_0SsxBQ"                \
    "\nkafka { anonymous: true }\n"

struct fixture {
    const char *file;
    struct server_settings settings;
    struct diag diag;
};

static enum err fake_read(void *arg, const char *path, struct arena *arena, struct slice *out,
                          struct diag *diag)
{
    *out = arena_copy(arena, slice_text(((struct fixture *)arg)->file));
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err load(struct fixture *fixture, const char *program)
{
    const char *const arguments[] = {program, "-c", "nats.conf"};
    struct conf_source source = {.read = fake_read, .arg = fixture};
    struct server_settings_input input = {
        .argument_count = 3, .arguments = arguments, .source = &source};
    fixture->diag.text[0] = 0;
    return server_settings_load(&fixture->settings, &input, &fixture->diag);
}

static struct nats_config *load_file(struct fixture *fixture, const char *file)
{
    fixture->file = file;
    if (load(fixture, "leatd") != ERR_OK)
        fail_msg("%s: %s", file, fixture->diag.text);
    return fixture->settings.nats;
}

static void assert_refused(const char *file, const char *words)
{
    struct fixture fixture = {.file = file};
    assert_int_equal(load(&fixture, "leatd"), ERR_INVALID);
    if (!strstr(fixture.diag.text, words))
        fail_msg("'%s' lacks '%s'", fixture.diag.text, words);
    server_settings_deinit(&fixture.settings);
}

static void test_resolver(void **state)
{
    static const char *const addresses[][2] = {
        {"URL(http://a.example/jwt/v1/accounts/)", "http://a.example/jwt/v1/accounts/"},
        {"'url( \"http://127.0.0.1:9090/accounts\" )'", "http://127.0.0.1:9090/accounts/"},
    };
    char file[2048];
    for (size_t i = 0; i < COUNT_OF(addresses); i++) {
        struct fixture fixture;
        (void)snprintf(file, sizeof(file), OPERATOR "resolver: %s\n", addresses[i][0]);
        const struct nats_config *config = load_file(&fixture, file);
        assert_true(slice_equal_text(config->resolver_url, addresses[i][1]));
        assert_null(config->resolver_tls);
        server_settings_deinit(&fixture.settings);
    }
    assert_refused(OPERATOR, "operators require an account resolver");
    assert_refused("trusted_keys: [OCFIRY65OQE7DFP5KLNS2PF2LVZMUZYJX4OZIEQ36N2IQANUB5XVYOCS]\n"
                   "resolver_preload {}",
                   "operators require an account resolver");
    assert_refused(OPERATOR "resolver: URL(ftp://a.example/)",
                   "the resolver must be an address such as");
    assert_refused(OPERATOR "resolver: URL(http://a.example/)\nresolver_preload { A: b }",
                   "resolver_preload cannot be used with a URL resolver");
    assert_refused(OPERATOR "resolver: { type: disk, dir: jwt }", "must be full, cache or memory");
    assert_refused(OPERATOR "resolver: MEM, resolver_pinned_accounts: [A]", "pinned account key");
    assert_refused(OPERATOR "resolver: MEM, default_sentinel: x", "sentinel JWT not valid");
    assert_refused("default_sentinel: x", "default sentinel requires operators");
    assert_refused(OPERATOR "resolver: { type: full }", "dir has no value");
    assert_refused(OPERATOR "resolver: { type: full, dir: jwt }", "the resolver directory jwt");
    assert_refused(OPERATOR "resolver: URL(https://a.example/)\nresolver_tls { insecure: true }",
                   "'insecure' of resolver_tls is not implemented");
}

static void test_numbers(void **state)
{
    struct fixture fixture;
    struct nats_config *config =
        load_file(&fixture, "max_payload: 2mb, ping_interval: \"30s\", write_deadline: 5\n"
                            "max_connections: 10, no_header_support: true, server_name: one");
    assert_int_equal(config->payload_size_max, 2 << 20);
    assert_int_equal(config->ping_interval_ms, 30000);
    assert_int_equal(config->write_deadline_ms, 5000);
    assert_int_equal(config->connections_max, 10);
    assert_true(config->no_headers);
    assert_true(slice_equal_text(config->server_name, "one"));
    server_settings_deinit(&fixture.settings);
    assert_refused("max_payload: 1gb", "'max_payload' must be between");
    assert_refused("max_payload: lots", "'max_payload' must be a number");
    assert_refused("ping_interval: soon", "'ping_interval' must be a duration");
    assert_refused("max_pending: 2kb", "cannot be higher");
    assert_refused("server_name: \"a b\"", "or contain spaces");
}

static void test_view(void **state)
{
    struct fixture fixture;
    struct nats_config *config = load_file(&fixture, "max_payload: 2mb");
    assert_true(slice_equal_text(config->view_prefix, "kafka"));
    server_settings_deinit(&fixture.settings);
    config = load_file(&fixture, "leat_view: logs");
    assert_true(slice_equal_text(config->view_prefix, "logs"));
    server_settings_deinit(&fixture.settings);
    config = load_file(&fixture, "leat_view: false");
    assert_null(config->view_prefix.data);
    server_settings_deinit(&fixture.settings);
    assert_refused("leat_view: a.b", "'leat_view' must be one subject token");
    assert_refused("leat_view: \"*\"", "'leat_view' must be one subject token");
    assert_refused("leat_view: true", "'leat_view' must be one subject token");
}

static void test_where(void **state)
{
    struct fixture fixture;
    load_file(&fixture, "port: 5222\nhost: 127.0.0.2\nhttp: 127.0.0.1:8222");
    assert_true(fixture.settings.has_nats && fixture.settings.has_http);
    assert_false(fixture.settings.nats_is_default);
    assert_int_equal(server_address_port(&fixture.settings.nats_address.socket), 5222);
    assert_int_equal(server_address_port(&fixture.settings.http_address.socket), 8222);
    server_settings_deinit(&fixture.settings);
    load_file(&fixture, "listen: none");
    assert_false(fixture.settings.has_nats);
    server_settings_deinit(&fixture.settings);
    fixture.file = "";
    assert_int_equal(load(&fixture, "/usr/bin/nats-server"), ERR_OK);
    assert_int_equal(fixture.settings.kafka_listener_count, 0);
    assert_int_equal(server_address_port(&fixture.settings.nats_address.socket), 4222);
    server_settings_deinit(&fixture.settings);
    assert_refused("port: 70000", "a port must be a number");
}

/* The monitoring listens on the host that NATS clients are served on, unless it has its own. */
static void test_where_the_monitoring_is(void **state)
{
    static const struct {
        const char *file;
        const char *address;
    } files[] = {
        {"http: 8222", "127.0.0.1:8222"},
        {"http_port: 8222\nhost: 127.0.0.2", "127.0.0.2:8222"},
        {"http: \":8222\", listen: 127.0.0.3:4222", "127.0.0.3:8222"},
        {"http: 8222\nlisten: \"[::1]:4222\"", "[::1]:8222"},
        {"http: 8222\nlisten: 4222", "0.0.0.0:8222"},
        {"http: 0.0.0.0:8222", "0.0.0.0:8222"},
        {"http: 8222\nlisten: none", "127.0.0.1:8222"},
    };
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        struct fixture fixture;
        struct text text;
        text_init(&text);
        load_file(&fixture, files[i].file);
        server_address_add(&text, &fixture.settings.http_address.socket);
        assert_string_equal(text.data, files[i].address);
        text_deinit(&text);
        server_settings_deinit(&fixture.settings);
    }
}

static void test_where_the_schema_registry_is(void **state)
{
    static const struct {
        const char *file;
        const char *address;
    } files[] = {
        {"schema_registry: 8081", "127.0.0.1:8081"},
        {"schema_registry: \":8081\"\nhost: 127.0.0.2", "127.0.0.2:8081"},
        {"schema_registry: \"http://0.0.0.0:8081\"", "0.0.0.0:8081"},
    };
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        struct fixture fixture;
        struct text text;
        text_init(&text);
        load_file(&fixture, files[i].file);
        assert_true(fixture.settings.has_registry);
        server_address_add(&text, &fixture.settings.registry_address.socket);
        assert_string_equal(text.data, files[i].address);
        text_deinit(&text);
        server_settings_deinit(&fixture.settings);
    }
    assert_refused("schema_registry: { listen: 8081 }", "an address such as");
}

static void test_users(void **state)
{
    struct fixture fixture;
    struct nats_config *config =
        load_file(&fixture, "authorization { timeout: 1.5, default_permissions: {pub: d}\n"
                            "users: [ {user: a, pass: x}\n"
                            "{user: b, password: y, permissions: {subscribe: [\"s q\", t],\n"
                            "publish: {deny: [n.>]}, allow_responses: {max: 5, ttl: \"1m\"}}} ] }\n"
                            "no_auth_user: a, kafka { anonymous: true }");
    assert_int_equal(config->auth_timeout_ms, 1500);
    assert_int_equal(config->user_count, 2);
    assert_ptr_equal(config->no_auth_user, nats_config_user(config, SLICE_LITERAL("a")));
    const struct security_permissions *of_a =
        nats_config_user(config, SLICE_LITERAL("a"))->permissions;
    const struct security_permissions *of_b =
        nats_config_user(config, SLICE_LITERAL("b"))->permissions;
    assert_int_equal(of_a->publish_allow.count, 1);
    assert_int_equal(of_b->subscribe_allow.count, 2);
    assert_true(slice_equal_text(of_b->subscribe_allow.items[0].queue, "q"));
    assert_null(of_b->subscribe_allow.items[1].queue.data);
    assert_int_equal(of_b->publish_deny.count, 1);
    assert_true(of_b->publish_allow.is_set);
    assert_true(of_b->has_responses);
    assert_int_equal(of_b->responses_max, 5);
    assert_int_equal(of_b->response_ttl_ms, 60000);
    server_settings_deinit(&fixture.settings);
    config = load_file(&fixture, "listen: none, authorization { users: [{user: a, permissions: {\n"
                                 "allow_responses: {max: -1, expires: \"-1s\"}}}] }");
    assert_refused("authorization { users: [{user: a, permissions: {publish: {deny: true}}}] }",
                   "a subject is expected");
    assert_int_equal(nats_config_user(config, SLICE_LITERAL("a"))->permissions->responses_max, -1);
    assert_int_equal(nats_config_user(config, SLICE_LITERAL("a"))->permissions->response_ttl_ms,
                     -1);
    server_settings_deinit(&fixture.settings);
}

static void test_what_asks_for_nothing_is_fine(void **state)
{
    static const char *const files[] = {
        "jetstream: false",
        "jetstream: disabled",
        "jetstream { store_dir: /x, enabled: false }",
        "cluster { port: 6222, authorization { user: a, password: b }, routes = [] }",
        "cluster {}",
        "trace: true, server_tags: [\"a\"], feature_flags {}, log_size_limit: 1mb, system: SYS",
        "http_base_path: /nats/, allow_non_tls: false, write_timeout: close, prof_port: 1",
        ("authorization {users: [{user: a, pass: b, allowed_connection_types: [\"STANDARD\"]}]}\n"
         "kafka { anonymous: true }"),
    };
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        struct fixture fixture;
        (void)load_file(&fixture, files[i]);
        server_settings_deinit(&fixture.settings);
    }
}

#define SEED  "cluster { name: k, listen: 127.0.0.1:6222"
#define LOGIN "authorization { user: a, password: b }\n"
#define USERS LOGIN "kafka { anonymous: true }\n"

static void test_a_cluster_block_without_routes(void **state)
{
    static const struct {
        const char *file;
        bool is_on;
    } cases[] = {
        {SEED "}", true},
        {USERS SEED "}", false},
        {USERS SEED ", routes: []}", false},
        {SEED ", routes: [\"nats://127.0.0.1:6222\"]}", true},
        {USERS SEED "\n" LOGIN "}", true},
        {USERS SEED ", seed: true\n" LOGIN "}", true},
        {USERS SEED ", seed: false }", false},
        {SEED ", seed: \"nats://a:6222\", routes: [$seed] }", true},
        {"cluster { listen: 127.0.0.1:6222 }", false},
        {"server_name: a, jetstream {}\n" SEED "}", false},
        {"jetstream {}\n" SEED "\n" LOGIN "}", false},
        {"listen: 127.0.0.1:4222, cluster { name: k, listen: 0.0.0.0:6222 }", false},
        {"listen: 10.0.0.1:4222, cluster { name: k, listen: 10.0.0.1:6222 }", true},
        {"listen: 0.0.0.0:4222, cluster { name: k, listen: 10.0.0.1:6222 }", true},
        {SEED ", authorization { token: t } }", false},
        {USERS SEED ", tls { cert_file: c, key_file: k } }", false},
        {USERS SEED ", tls { cert_file: c, key_file: k, ca_file: a } }", true},
        {SEED ", tls { insecure: true } }", false},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct fixture fixture;
        if (load_file(&fixture, cases[i].file)->cluster.is_on != cases[i].is_on)
            fail_msg("%s", cases[i].file);
        assert_false(fixture.settings.cluster.is_on);
        server_settings_deinit(&fixture.settings);
    }
    assert_refused(SEED ", bogus: 1, routes: [\"nats://a:6222\"] }", "has no field 'bogus'");
    assert_refused(SEED ", bogus: 1, seed: true }", "has no field 'bogus'");
    assert_refused(USERS SEED ", seed: true }", "but routes need not");
    assert_refused(USERS SEED ", seed: true, tls { cert_file: c, key_file: k } }", "with ca_file");
    assert_refused("cluster { name: k, seed: true }", "it has no port");
    assert_refused("monitoring { allowed_origins: \"https://a/b\" }", "must list origins");
    assert_refused("console { event_origins: \"*\" }", "without wildcards");
}

static void test_jetstream(void **state)
{
    static const char *const on[] = {
        "jetstream: enabled",
        "jetstream {}",
        "jetstream { store_dir: /x, max_file_store: 10GB, max_mem: 1GB, sync_interval: always }",
        "store_dir: /x, jetstream: true",
    };
    struct fixture fixture;
    for (size_t i = 0; i < COUNT_OF(on); i++) {
        (void)load_file(&fixture, on[i]);
        assert_true(fixture.settings.jetstream.is_on);
        server_settings_deinit(&fixture.settings);
    }
    (void)load_file(&fixture, "jetstream { store_dir: /x, enabled: false }");
    assert_false(fixture.settings.jetstream.is_on);
    server_settings_deinit(&fixture.settings);
    (void)load_file(&fixture, "jetstream { max_file: '10G', max_mem: 10G }");
    assert_int_equal(fixture.settings.jetstream.storage_size_max, INT64_C(10) << 30);
    assert_int_equal(fixture.settings.jetstream.memory_size_max, INT64_C(10000000000));
    server_settings_deinit(&fixture.settings);
    assert_refused("jetstream { max_file: '16777216T' }", "'max_file' must be a size");
    assert_refused("jetstream: perhaps", "enabled, disabled or a block");
    assert_refused("jetstream { tpm { keys_file: k } }", "a key in a TPM is not supported");
    assert_refused("jetstream { max_file_store: much }", "'max_file_store' must be a size");
    assert_refused("jetstream { stor_dir: /x }", "'jetstream' has no setting 'stor_dir'");
}

#define ISSUER  "AB3XN2DQXEZVJ4VAWJGCH4VDNTCOQDRCGIMMDOLZE365AGBZNIVZXPA2"
#define CALLOUT "accounts {A: {users: [{user: s}, {user: o}]}, B: {}}, authorization {auth_callout "

static void test_callouts(void **state)
{
    struct fixture fixture;
    const struct nats_config *config =
        load_file(&fixture, CALLOUT "{issuer: " ISSUER ", account: A, auth_users: [s],"
                                    " allowed_accounts: [B, '$G']}}\nkafka {anonymous: true}");
    const struct slice subject = SLICE_LITERAL("$SYS.REQ.USER.AUTH");
    const struct nats_user *service = nats_config_user(config, SLICE_LITERAL("s"));
    const struct nats_user *other = nats_config_user(config, SLICE_LITERAL("o"));
    assert_true(slice_equal_text(config->callout->issuer, ISSUER));
    assert_int_equal(config->callout->account_count, 2);
    assert_false(security_permissions_publish(service->permissions, subject));
    assert_true(security_permissions_subscribe(service->permissions, subject, SLICE_NULL));
    assert_false(security_permissions_subscribe(other->permissions, subject, SLICE_NULL));
    server_settings_deinit(&fixture.settings);
    assert_refused(CALLOUT "{}}", ":1:83: Authorization callouts require an issuer");
    assert_refused(CALLOUT "3}", "auth_callout must be a map");
    assert_refused(CALLOUT "{issuer: " ISSUER "}}", "require authorized users");
    assert_refused(CALLOUT "{issuer: U}}", "not a valid public account nkey: \"U\"");
    assert_refused(CALLOUT "{account: C}}", "not a defined account: \"C\"");
    assert_refused(CALLOUT "{auth_users: s}}", "an array of names is expected");
    assert_refused(CALLOUT "{auth_users: [s, x]}}", "not a defined user: \"x\"");
    assert_refused(CALLOUT "{allowed_accounts: [C]}}", "not a defined account: \"C\"");
    assert_refused(CALLOUT "{xkey: " ISSUER "}}", "not a valid public xkey");
    assert_refused(CALLOUT "{isuer: a}}", "did you mean 'issuer'?");
    assert_refused(CALLOUT "{colour: a}}", "unknown field 'colour' in auth_callout");
}

static void assert_import_refused(const char *export, const char *subject, const char *more,
                                  const char *words)
{
    struct text file = {0};
    text_add_format(&file,
                    "accounts {A: {exports: [{%s}]},"
                    " B: {imports: [{stream {account: A, subject: \"%s\"}, %s}]}}",
                    export, subject, more);
    assert_refused(file.data, words);
    text_deinit(&file);
}

static void test_refused_imports(void **state)
{
    static const char own[] = "stream: \"a.*.>\", account_token_position: 2";
    static const char all[] = "stream: \">\"";
    assert_import_refused(own, "a.C.>", "", "not authorized");
    assert_import_refused(own, "a.*.>", "", "not authorized");
    assert_import_refused(own, "a.C.B", "", "not authorized");
    assert_refused("accounts {A: {exports: [{stream: \"a.*\", account_token_position: 2}]},"
                   " \"*\": {imports: [{stream {account: A, subject: \"a.*\"}}]}}",
                   "not authorized");
    assert_import_refused("stream: \"a.>\", account_token_position: 2", "a.B", "", "position of");
    assert_import_refused("stream: \"a.*\", account_token_position: 3", "a.B", "", "position of");
    assert_import_refused(all, "a.*.*", "to: \"b.$1\"", "does not use all wildcards");
    assert_import_refused(all, "a.*", "to: \"b.$2\"", "out of range");
    assert_import_refused(all, "a.*", "to: \"b.*.*\"", "too many wildcards");
    assert_import_refused(all, "a.*", "to: \"b.{{partition(2,1)}}\"", "only the function wildcard");
    assert_import_refused(all, "a.>", "to: \"b.*\"", "only one of the subjects");
    assert_import_refused("stream: a, latency: b", "a", "", "latency directive on non-service");
    assert_import_refused("service: a, latency: \"b.*\"", "a", "", "without wildcards");
    assert_import_refused("service: a, latency {subject: b, sampling: 0}", "a", "", "percentage");
    assert_import_refused("service: a, latency {sampling: 5}", "a", "", "subject required");
    assert_refused("accounts {A: {msg_trace: \"a.*\"}}", "must not have wildcards");
}

static void test_value_in_place_of_a_block(void **state)
{
    assert_refused("authorization: 5", "authorization must be a map");
    assert_refused("tls {certs: [a]}", "each entry of 'certs' needs a cert_file and a key_file");
    assert_refused("mappings {a: [b]}", "Expected an entry for the mapping destination");
}

static void test_variables_in_blocks(void **state)
{
    struct fixture fixture;
    const struct nats_config *config = load_file(
        &fixture,
        "accounts {most: 7, A: {limits: {max_conn: $most}}}\n"
        "no_auth_user: ANONYMOUS, kafka {listen: none}\n"
        "mqtt {port: 1883, leat_max_queued: $port, authorization {user: a, token: $user}}");
    assert_int_equal(nats_config_account(config, SLICE_LITERAL("A"))->connections_max, 7);
    assert_true(config->mqtt.is_on);
    assert_int_equal(config->mqtt.queued_max, 1883);
    assert_null(config->mqtt.access.user.name.data);
    assert_true(slice_equal_text(config->mqtt.access.token, "a"));
    server_settings_deinit(&fixture.settings);
    config = load_file(&fixture, "kafka {listen: none}\n"
                                 "authorization {PASS: b, users: [{user: a, password: $PASS}]}");
    assert_null(config->single_user);
    server_settings_deinit(&fixture.settings);
    assert_refused("authorization {password: b, users: []}", "only one of user, users and token");
    assert_refused("jetstream {most: 7, max_mem: $most}", "'jetstream' has no setting 'most'");
}

static void test_refused(void **state)
{
    assert_refused("no_auth_user: x", "not a configured user");
    assert_refused("authorization {user: a, pass: b, token: c}",
                   "only one of user, users and token");
    assert_refused("authorization {users: [{user: a}, {user: a}]}",
                   "Duplicate user \"a\" detected");
    assert_refused("authorization {users: [{nkey: U}]}", "Not a valid public nkey for a user");
    assert_refused("authorization {users: [{pass: U}]}", "needs a name");
    assert_refused("authorization {users: [{user: a, pasword: b}]}", "did you mean 'password'?");
    assert_refused("authorization {tokn: a}", "did you mean 'token'?");
    assert_refused("authorization {users: [{user: a, permissions: {pub: \"a..b\"}}]}",
                   "not a valid subject");
    assert_refused("leat_balancers: [\"lb.example\"]", "a list of addresses or networks");
    assert_refused("leat_balancers: []", "a list that is not empty");
    assert_refused("proxy_protocol: true, kafka {authorizer.class.name: "
                   "org.apache.kafka.metadata.authorizer.StandardAuthorizer}",
                   "needs leat_balancers");
    assert_refused("leafnodes {remotes: [{url: \"nats://a\", proxy {url: \"https://b\"}}]}",
                   "a URL such as http://");
    assert_refused(
        "leafnodes {remotes: [{url: \"nats://a\", proxy {url: \"http://b\", username: c}}]}",
        "must both be specified");
    assert_refused("trace: 3", "'trace' must be true or false");
    assert_refused("cluster { routes: [\"nats://a:6222\"] }",
                   "the cluster has routes, but it has no port");
    assert_refused("accounts {A: {users: [{user: a}]}, B: {users: [{user: a}]}}", "Duplicate user");
    assert_refused("accounts {$G: {}}", "\"$G\" is a Reserved Account");
    assert_refused("accounts {A: {users: [{user: a}]}}, authorization {token: t}",
                   "Can not have a token and accounts");
    assert_refused("accounts {A: {users: [{user: a}]}}, authorization {user: u, pass: p}",
                   "Can not have a single user/pass and accounts");
    assert_refused("accounts {A: {imports: [{stream {account: X, subject: a}}]}}",
                   "\"X\" account not defined for stream import");
    assert_refused("accounts {A: {exports: [{stream: a, accounts: [C]}]}, C: {},"
                   " B: {imports: [{stream {account: A, subject: a}}]}}",
                   "stream import not authorized");
    assert_refused(
        "accounts {A: {exports: [{service: a}], imports: [{service {account: B, subject: b}, to: "
        "a}]},"
        " B: {exports: [{service: b}], imports: [{service {account: A, subject: a}, to: b}]}}",
        "import forms a cycle");
    assert_refused("accounts {A: {exports: [{service: a, speed: x}]}}", "not implemented");
    assert_refused("accounts {A: {limit: {}}}", "did you mean 'limits'?");
    assert_refused("accounts {A: {limits: {max_conn: x}}}", "a number");
    assert_refused("accounts {A: {}}, system_account: S", "error resolving system account");
    assert_refused("authorization {users: [{user: a, connection_types: [HTTP]}]}",
                   "invalid connection types");
}

/* Two doors to one log: who locks one hears of the other. */
static void test_kafka_is_not_left_open_by_chance(void **state)
{
    struct fixture fixture;
    assert_refused("authorization {token: t}", "kafka { anonymous: true }");
    assert_refused("authorization {user: a, password: b}\nkafka { anonymous: false }", "anonymous");
    assert_refused("authorization {token: t}\nkafka { listen: 9093 }", "anonymous");
    assert_refused("kafka { anonymous: 2 }", "true or false");
    (void)load_file(&fixture, "authorization {token: t}\nkafka { anonymous: true }");
    assert_int_equal(fixture.settings.kafka_listener_count, 1);
    server_settings_deinit(&fixture.settings);
    (void)load_file(&fixture, "authorization {token: t}\nkafka { listen: none }");
    assert_int_equal(fixture.settings.kafka_listener_count, 0);
    server_settings_deinit(&fixture.settings);
    fixture.file = "authorization {token: t}";
    assert_int_equal(load(&fixture, "/usr/bin/nats-server"), ERR_OK);
    server_settings_deinit(&fixture.settings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_resolver),
        cmocka_unit_test(test_numbers),
        cmocka_unit_test(test_view),
        cmocka_unit_test(test_where),
        cmocka_unit_test(test_where_the_monitoring_is),
        cmocka_unit_test(test_where_the_schema_registry_is),
        cmocka_unit_test(test_users),
        cmocka_unit_test(test_what_asks_for_nothing_is_fine),
        cmocka_unit_test(test_a_cluster_block_without_routes),
        cmocka_unit_test(test_jetstream),
        cmocka_unit_test(test_callouts),
        cmocka_unit_test(test_value_in_place_of_a_block),
        cmocka_unit_test(test_variables_in_blocks),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_refused_imports),
        cmocka_unit_test(test_kafka_is_not_left_open_by_chance),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
