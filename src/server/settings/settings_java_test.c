// Tests Kafka's own configuration: server.properties and the variables of its container images.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include "server/settings/settings.h"

#include <cmocka.h>

struct fixture {
    const char *file;
    const char *const *variables;
    struct server_settings settings;
    struct diag diag;
    bool is_loaded;
};

static enum err fake_read(void *arg, const char *path, struct arena *arena, struct slice *out,
                          struct diag *diag)
{
    struct fixture *fixture = arg;
    *out = arena_copy(arena, slice_text(fixture->file));
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

/* arguments is NULL-terminated. */
static enum err load(struct fixture *fixture, const char *const *arguments)
{
    struct conf_source source = {
        .read = fake_read,
        .arg = fixture,
        .variables = fixture->variables,
    };
    struct server_settings_input input = {.arguments = arguments, .source = &source};
    while (arguments[input.argument_count])
        input.argument_count++;
    if (fixture->is_loaded)
        server_settings_deinit(&fixture->settings);
    fixture->is_loaded = true;
    return server_settings_load(&fixture->settings, &input, &fixture->diag);
}

static void load_file(struct fixture *fixture, const char *file)
{
    static const char *const arguments[] = {"leatd", "--kafka-config", "server.properties", NULL};
    fixture->file = file;
    if (load(fixture, arguments) != ERR_OK)
        fail_msg("%s", fixture->diag.text);
}

static void load_variables(struct fixture *fixture, const char *const *variables)
{
    static const char *const arguments[] = {"leatd", "--kafka-env", NULL};
    fixture->variables = variables;
    if (load(fixture, arguments) != ERR_OK)
        fail_msg("%s", fixture->diag.text);
}

/* expected has "NAME://host:port -> host:port" for each listener. */
static void assert_listeners(const struct fixture *fixture, const char *expected)
{
    struct text text;
    text_init(&text);
    for (size_t i = 0; i < fixture->settings.kafka_listener_count; i++) {
        const struct server_kafka_listener *each = &fixture->settings.kafka_listeners[i];
        text_add_format(&text, "%s%s://", i > 0 ? ", " : "", each->name);
        if (each->address.host[0])
            text_add_format(&text, "%s:%u", each->address.host,
                            server_address_port(&each->address.socket));
        else
            server_address_add(&text, &each->address.socket);
        if (each->advertised_port)
            text_add_format(&text, " -> %s:%u", each->advertised_host ? each->advertised_host : "",
                            each->advertised_port);
    }
    assert_string_equal(text.size > 0 ? text.data : "", expected);
    text_deinit(&text);
}

static void assert_refused(struct fixture *fixture, const char *file, const char *words)
{
    static const char *const arguments[] = {"leatd", "--kafka-config", "server.properties", NULL};
    fixture->file = file;
    assert_int_equal(load(fixture, arguments), ERR_INVALID);
    if (!strstr(fixture->diag.text, words))
        fail_msg("'%s' lacks '%s'", fixture->diag.text, words);
}

static size_t unknown_count(const struct fixture *fixture)
{
    return fixture->settings.report.unknown.count;
}

/* The file that Kafka 4 ships: a combined broker and controller. */
static void test_a_single_node_of_kafka_4(void **state)
{
    struct fixture *fixture = *state;
    load_file(fixture,
              "process.roles=broker,controller\nnode.id=5\n"
              "controller.quorum.bootstrap.servers=localhost:9093\n"
              "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
              "inter.broker.listener.name=PLAINTEXT\n"
              "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n"
              "controller.listener.names=CONTROLLER\n"
              "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n"
              "num.network.threads=3\nsocket.send.buffer.bytes=102400\n"
              "log.dirs=/tmp/kraft-combined-logs\nnum.partitions=2\n"
              "offsets.topic.replication.factor=1\ntransaction.state.log.min.isr=1\n"
              "log.retention.hours=168\n");
    assert_listeners(fixture, "PLAINTEXT://0.0.0.0:9092 -> localhost:9092");
    assert_string_equal(fixture->settings.data, "/tmp/kraft-combined-logs");
    assert_int_equal(fixture->settings.broker.node_id, 5);
    assert_int_equal(fixture->settings.broker.num_partitions, 2);
    assert_int_equal(unknown_count(fixture), 0);
}

static void test_a_broker_with_zookeeper(void **state)
{
    struct fixture *fixture = *state;
    load_file(fixture, "broker.id=-1\nlog.dirs=/tmp/kafka-logs\nzookeeper.connect=a:2181,b:2181\n"
                       "zookeeper.connection.timeout.ms=18000\nport=9092\n");
    assert_listeners(fixture, "PLAINTEXT://0.0.0.0:9092"); /* Kafka's own default */
    assert_int_equal(fixture->settings.broker.node_id, 1);
    assert_int_equal(unknown_count(fixture), 0);
}

static void test_listeners_with_names(void **state)
{
    struct fixture *fixture = *state;
    load_file(fixture, "listeners=INTERNAL://0.0.0.0:29092, EXTERNAL://:9092,\n"
                       "advertised.listeners=INTERNAL://kafka:29092,external://localhost:19092\n"
                       "listener.security.protocol.map=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT\n"
                       "inter.broker.listener.name=INTERNAL\n");
    assert_listeners(fixture, "INTERNAL://0.0.0.0:29092 -> kafka:29092, "
                              "EXTERNAL://0.0.0.0:9092 -> localhost:19092");
    load_file(fixture, "listeners=PLAINTEXT://kafka-1:9092\nadvertised.listeners=PLAINTEXT://:9\n");
    assert_listeners(fixture, "PLAINTEXT://kafka-1:9092 -> :9");
    assert_refused(fixture, "listeners=A://:1\nlistener.security.protocol.map=A:TLS",
                   "server.properties:1:1: the listener A uses the unknown protocol TLS; Kafka's");
    assert_refused(fixture, "listeners=A://:1",
                   "add A:PLAINTEXT to listener.security.protocol.map");
}

static void test_what_changes_a_promise_is_refused(void **state)
{
    struct fixture *fixture = *state;
    static const char *const files[][2] = {
        {"default.replication.factor=3", "1:1: default.replication.factor can only be 1"},
        {"\n\noffsets.topic.replication.factor=3",
         "3:1: offsets.topic.replication.factor can only"},
        {"process.roles=controller", "Leat needs no separate controllers"},
        {"controller.quorum.voters=1@a:1,2@b:1", "names several controllers"},
        {"authorizer.class.name=org.Acl", "every client may do everything"},
        {"log.dirs=/a,/b", "Leat uses one data directory"},
        {"log.dirs=", "log.dirs is empty"},
        {"num.partitions=", "num.partitions is empty"},
        {"num.partitions=\"3\"", "quotes, which become part of the value"},
        {"log.dirs=\xe2\x80\x9c/a\xe2\x80\x9d", "a typographic quote"},
        {"log.dirs=/d\xe4ta", "saved in an old code page"},
    };
    for (size_t i = 0; i < COUNT_OF(files); i++)
        assert_refused(fixture, files[i][0], files[i][1]);
}

/* The cluster settings of a broker's file apply only if the node is a member. */
static void test_a_member_of_a_cluster(void **state)
{
    static const char file[] =
        "process.roles=broker\nnode.id=7\ncontroller.quorum.voters=1@c1:9093, 2@c2:9094\n"
        "controller.listener.names=CONTROLLER\nlisteners=A://:9092\n"
        "advertised.listeners=A://leat:9092\ninter.broker.listener.name=A\n"
        "listener.security.protocol.map=CONTROLLER:%s,A:PLAINTEXT\nbroker.rack=r\n"
        "default.replication.factor=3\nmin.insync.replicas=2\nleat.cluster.member=%s\n";
    struct fixture *fixture = *state;
    const struct server_settings_cluster *cluster = &fixture->settings.cluster;
    char text[sizeof(file) + 20];
    (void)snprintf(text, sizeof(text), file, "PLAINTEXT", "fenced");
    load_file(fixture, text);
    assert_true(cluster->is_on && cluster->stays_fenced);
    assert_int_equal(cluster->controller_count, 2);
    assert_string_equal(cluster->controllers[1].host, "c2");
    assert_int_equal(cluster->controllers[1].port, 9094);
    assert_int_equal(cluster->endpoint_count, 1);
    assert_string_equal(cluster->endpoints[0].host, "leat");
    assert_string_equal(cluster->rack, "r");
    assert_int_equal(unknown_count(fixture), 0);
    (void)snprintf(text, sizeof(text), file, "PLAINTEXT", "live");
    load_file(fixture, text);
    assert_false(cluster->stays_fenced || cluster->holds_partitions);
    (void)snprintf(text, sizeof(text), file, "PLAINTEXT", "broker");
    load_file(fixture, text);
    assert_true(cluster->holds_partitions && !cluster->stays_fenced);
    (void)snprintf(text, sizeof(text), file, "PLAINTEXT", "no");
    assert_refused(fixture, text, "names several controllers");
    assert_null(cluster->controller_tls);
    (void)snprintf(text, sizeof(text), file, "SASL_SSL", "live");
    assert_refused(fixture, text, "set sasl.mechanism.controller.protocol");
    (void)snprintf(text, sizeof(text), file, "SSL", "live");
    load_file(fixture, text);
    assert_true(cluster->controller_tls->is_outgoing);
    assert_null(cluster->between_tls);
    assert_refused(fixture, "leat.cluster.member=yes", "must be no, fenced, live or broker");
    assert_refused(fixture,
                   "leat.cluster.member=live\nlisteners=PLAINTEXT://:1\nnode.id=1\n"
                   "controller.quorum.bootstrap.servers=a:1",
                   "must advertise its address: add PLAINTEXT to advertised.listeners");
    load_file(fixture, "leat.cluster.member=live\nnode.id=1\n"
                       "listeners=PLAINTEXT://192.0.2.7:9092,OTHER://[2001:db8::1]:9093\n"
                       "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT\n"
                       "controller.quorum.bootstrap.servers=a:1\n");
    assert_int_equal(cluster->endpoint_count, 2);
    assert_string_equal(cluster->endpoints[0].host, "192.0.2.7");
    assert_string_equal(cluster->endpoints[1].host, "2001:db8::1");
    assert_int_equal(cluster->endpoints[1].port, 9093);
    load_file(fixture,
              "process.roles=broker\nnode.id=7\nbroker.rack=r\n"
              "controller.quorum.bootstrap.servers=localhost:9093\nleat.cluster.member=no");
    assert_false(cluster->is_on);
}

static void test_the_file_of_c_may_be_kafkas(void **state)
{
    struct fixture *fixture = *state;
    static const char *const arguments[] = {"leatd", "-c", "kafka.conf", NULL};
    fixture->file = "num.partitions=3\nauto.create.topics.enable=false\n";
    assert_int_equal(load(fixture, arguments), ERR_OK);
    assert_int_equal(fixture->settings.broker.num_partitions, 3);
    fixture->file = "cores: 1\nnum.partitions=3\n"; /* nats-server syntax, with a mistake */
    assert_int_equal(load(fixture, arguments), ERR_INVALID);
    assert_non_null(strstr(fixture->diag.text, "in a separate block"));
}

static void test_names_that_nobody_knows(void **state)
{
    struct fixture *fixture = *state;
    load_file(fixture, "advertised.isteners=PLAINTEXT://a:1\ncolour=blue\ncores=2");
    assert_int_equal(unknown_count(fixture), 3);
    const struct server_diagnostics_note *note = fixture->settings.report.unknown.first;
    assert_string_equal(note->name, "advertised.isteners");
    assert_string_equal(note->words, "did you mean 'advertised.listeners'?");
    assert_int_equal(note->next->place.line, 2);
    struct text words;
    text_init(&words);
    server_diagnostics_warning(&fixture->settings.report, &words);
    assert_non_null(strstr(words.data,
                           "advertised.isteners (did you mean 'advertised.listeners'?), "
                           "colour, cores (it is a setting of Leat"));
    text_deinit(&words);
    assert_string_equal(note->next->next->words,
                        "it is a setting of Leat: move it to Leat's file (-c)");
}

static void test_a_file_without_settings_is_told(void **state)
{
    struct fixture *fixture = *state;
    static const char *const arguments[] = {"leatd", "-c", "leat.conf", NULL};
    load_file(fixture, "num.partitions=3");
    assert_null(fixture->settings.report.empty_file);
    load_file(fixture, "# nothing\n");
    assert_string_equal(fixture->settings.report.empty_file, "server.properties");
    fixture->file = "";
    assert_int_equal(load(fixture, arguments), ERR_OK);
    assert_string_equal(fixture->settings.report.empty_file, "leat.conf");
}

static void test_variables(void **state)
{
    struct fixture *fixture = *state;
    static const char *const variables[] = {
        "PATH=/bin",
        "KAFKA_HEAP_OPTS=-Xmx1G",
        "KAFKA_NODE_ID=7",
        "KAFKA_PROCESS_ROLES=broker,controller",
        "KAFKA_LISTENERS=PLAINTEXT://broker:29092,CONTROLLER://broker:29093,HOST://0.0.0.0:9092",
        "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:29092,HOST://localhost:9092",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,"
        "HOST:PLAINTEXT",
        "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS=7@broker:29093",
        "KAFKA_NUM_PARTITIONS= 4 ",
        "KAFKA_A___B__C=1",
        NULL,
    };
    load_variables(fixture, variables);
    assert_listeners(fixture, "PLAINTEXT://broker:29092 -> broker:29092, "
                              "HOST://0.0.0.0:9092 -> localhost:9092");
    assert_int_equal(fixture->settings.broker.node_id, 7);
    assert_int_equal(fixture->settings.broker.num_partitions, 4);
    assert_int_equal(unknown_count(fixture), 1);
    assert_string_equal(fixture->settings.report.unknown.first->name, "a-b_c");
    assert_string_equal(fixture->settings.report.unknown.first->place.file, "KAFKA_A___B__C");
}

static void test_variables_say_where_to_listen_by_what_is_advertised(void **state)
{
    struct fixture *fixture = *state;
    static const char *const variables[] = {
        "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://[::1]:1,X://h:2",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=X:PLAINTEXT,PLAINTEXT:PLAINTEXT",
        NULL,
    };
    static const char *const none[] = {"KAFKA_HOME=/opt", NULL};
    load_variables(fixture, variables);
    assert_listeners(fixture, "PLAINTEXT://0.0.0.0:1 -> ::1:1, X://0.0.0.0:2 -> h:2");
    load_variables(fixture, none);
    assert_listeners(fixture, "PLAINTEXT://0.0.0.0:9092");
}

static void test_variables_count_only_when_asked_for(void **state)
{
    struct fixture *fixture = *state;
    static const char *const variables[] = {"KAFKA_NUM_PARTITIONS=9", "KAFKA_LISTENERS=:1", NULL};
    static const char *const somebody_elses[] = {
        "KAFKA_HOME=/opt", "KAFKA_PORT=tcp://10.0.0.1:9092", "KAFKA_BROKERS=a:9092", NULL};
    static const char *const alone[] = {"leatd", NULL};
    static const char *const both[] = {"leatd", "--kafka-config", "f", "--kafka-env", NULL};
    fixture->variables = variables;
    assert_int_equal(load(fixture, alone), ERR_OK);
    assert_string_equal(fixture->settings.report.unread_variable, "KAFKA_LISTENERS");
    assert_int_equal(fixture->settings.broker.num_partitions, 1);
    assert_listeners(fixture, "PLAINTEXT://127.0.0.1:9092");
    fixture->file = "num.partitions=3\nnode.id=2";
    assert_int_equal(load(fixture, both), ERR_OK);
    assert_int_equal(fixture->settings.broker.num_partitions, 9); /* overrides the file */
    assert_int_equal(fixture->settings.broker.node_id, 2);
    assert_null(fixture->settings.report.unread_variable);
    fixture->variables = somebody_elses;
    assert_int_equal(load(fixture, alone), ERR_OK);
    assert_null(fixture->settings.report.unread_variable);
}

static int setup(void **state)
{
    static struct fixture fixture;
    fixture = (struct fixture){0};
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    if (fixture->is_loaded)
        server_settings_deinit(&fixture->settings);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_single_node_of_kafka_4),
        TEST(test_a_broker_with_zookeeper),
        TEST(test_listeners_with_names),
        TEST(test_what_changes_a_promise_is_refused),
        TEST(test_a_member_of_a_cluster),
        TEST(test_the_file_of_c_may_be_kafkas),
        TEST(test_names_that_nobody_knows),
        TEST(test_a_file_without_settings_is_told),
        TEST(test_variables),
        TEST(test_variables_say_where_to_listen_by_what_is_advertised),
        TEST(test_variables_count_only_when_asked_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
