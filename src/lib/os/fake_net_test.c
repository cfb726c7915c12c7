// Tests the simulated network: delays and ordering, cut links, resets and powered-off hosts.
// SPDX-License-Identifier: Apache-2.0
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "lib/os/fake_fixture.h"
#include "lib/os/fake_net.h"

#define PORT 9092
#define MS   1000000ull

struct world {
    struct os_fake_net *net;
    struct os_fake *fakes[2];
    struct os *client;
    struct os *server;
    int listener;
    int polls[2];
};

static int setup(void **state)
{
    struct world *w = calloc(1, sizeof(*w));
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    w->net = os_fake_net_new(1);
    for (unsigned i = 0; i < 2; i++) {
        w->fakes[i] = os_fake_new(i);
        assert_int_equal(os_fake_net_join(w->net, w->fakes[i]), i + 1);
    }
    w->client = os_fake_os(w->fakes[0]);
    w->server = os_fake_os(w->fakes[1]);
    w->listener = w->server->ops->socket(w->server, AF_INET, SOCK_STREAM);
    assert_int_equal(w->server->ops->bind_listen(w->server, w->listener,
                                                 (struct sockaddr *)&address, sizeof(address), 10),
                     0);
    w->polls[0] = w->client->ops->poll_create(w->client);
    w->polls[1] = w->server->ops->poll_create(w->server);
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    os_fake_free(w->fakes[0]);
    os_fake_free(w->fakes[1]);
    os_fake_net_free(w->net);
    free(w);
    return 0;
}

static int dial(struct world *w, uint16_t port)
{
    struct os *os = w->client;
    struct sockaddr_storage to;
    int fd = os->ops->socket(os, AF_INET, SOCK_STREAM);
    assert_int_equal(os->ops->resolve(os, "10.0.0.2", &to, 1), 1);
    ((struct sockaddr_in *)&to)->sin_port = htons(port);
    assert_int_equal(os->ops->connect(os, fd, (struct sockaddr *)&to, sizeof(struct sockaddr_in)),
                     -EINPROGRESS);
    return fd;
}

static int dial_error(struct world *w, int fd)
{
    int error = -1;
    socklen_t size = sizeof(error);
    assert_int_equal(
        w->client->ops->sockopt_get(w->client, fd, SOL_SOCKET, SO_ERROR, &error, &size), 0);
    return error;
}

static int take(struct world *w)
{
    struct sockaddr_storage peer;
    return w->server->ops->accept(w->server, w->listener, &peer);
}

static ssize_t put(struct os *os, int fd, const char *text)
{
    struct iovec part = {(void *)(uintptr_t)text, strlen(text)};
    size_t done = 0;
    while (done < strlen(text)) { /* a send may be partial */
        ssize_t sent = os->ops->sendv(os, fd, &part, 1, false);
        if (sent < 0)
            return sent;
        done += (size_t)sent;
        part = (struct iovec){(void *)(uintptr_t)(text + done), strlen(text) - done};
    }
    return (ssize_t)done;
}

static void assert_got(struct os *os, int fd, const char *text)
{
    char data[64] = "";
    assert_int_equal(os->ops->recv(os, fd, data, sizeof(data)), strlen(text));
    assert_string_equal(data, text);
}

static ssize_t got(struct os *os, int fd)
{
    char data[8];
    return os->ops->recv(os, fd, data, sizeof(data));
}

/* Opens and accepts a stream between the two hosts. */
static void connected(struct world *w, int *out_client, int *out_server)
{
    *out_client = dial(w, PORT);
    os_fake_net_advance(w->net, MS);
    *out_server = take(w);
    assert_true(*out_server >= 0);
    assert_int_equal(dial_error(w, *out_client), 0);
}

static void test_bytes_take_their_time(void **state)
{
    struct world *w = *state;
    int client, server;
    os_fake_net_delay_set(w->net, MS, 2 * MS);
    client = dial(w, PORT);
    assert_int_equal(take(w), -EAGAIN);
    assert_int_equal(put(w->client, client, "early"), -EAGAIN);
    os_fake_net_advance(w->net, 4 * MS);
    server = take(w);
    assert_true(server >= 0);
    assert_int_equal(put(w->client, client, "one "), 4);
    assert_int_equal(put(w->client, client, "two"), 3);
    assert_int_equal(got(w->server, server), -EAGAIN);
    os_fake_net_advance(w->net, 2 * MS);
    assert_got(w->server, server, "one two");
    assert_int_equal(got(w->server, server), -EAGAIN);
    assert_int_equal(w->client->ops->close(w->client, client), 0);
    assert_int_equal(got(w->server, server), -EAGAIN);
    os_fake_net_advance(w->net, 2 * MS);
    assert_int_equal(got(w->server, server), 0);
    assert_int_equal(got(w->server, server), 0);
}

static void test_nobody_listens(void **state)
{
    struct world *w = *state;
    int client = dial(w, PORT + 1);
    os_fake_net_advance(w->net, MS);
    assert_int_equal(dial_error(w, client), ECONNREFUSED);
}

static void test_a_cut_link_holds_bytes_back(void **state)
{
    struct world *w = *state;
    int client, server;
    connected(w, &client, &server);
    os_fake_net_cut(w->net, 1, 2, true);
    assert_int_equal(put(w->client, client, "held"), 4);
    assert_int_equal(put(w->server, server, "free"), 4);
    os_fake_net_advance(w->net, 1000 * MS);
    assert_int_equal(got(w->server, server), -EAGAIN);
    assert_got(w->client, client, "free");
    int other = dial(w, PORT);
    os_fake_net_advance(w->net, 1000 * MS);
    assert_int_equal(take(w), -EAGAIN);
    os_fake_net_cut(w->net, 1, 2, false);
    os_fake_net_advance(w->net, MS);
    assert_got(w->server, server, "held");
    assert_true(take(w) >= 0);
    assert_int_equal(put(w->client, other, "x"), 1);
}

static void test_a_close_without_linger_drops_held_bytes(void **state)
{
    struct world *w = *state;
    struct os *os = w->client;
    const struct linger none = {.l_onoff = 1};
    int client, server;
    connected(w, &client, &server);
    assert_int_equal(os->ops->sockopt(os, client, SOL_SOCKET, SO_LINGER, &none, sizeof(none)), 0);
    assert_int_equal(put(os, client, "sent"), 4);
    os_fake_net_cut(w->net, 1, 2, true);
    assert_int_equal(put(os, client, "held"), 4);
    assert_int_equal(os->ops->close(os, client), 0);
    os_fake_net_advance(w->net, MS);
    assert_got(w->server, server, "sent");
    os_fake_net_cut(w->net, 1, 2, false);
    for (int step = 0; step < 1000; step++) {
        assert_true(got(w->server, server) < 0);
        os_fake_net_advance(w->net, MS / 1000);
    }
    assert_int_equal(got(w->server, server), -ECONNRESET);
}

static void test_both_ends_hear_of_a_reset(void **state)
{
    struct world *w = *state;
    int client, server;
    connected(w, &client, &server);
    os_fake_net_reset(w->net, 2, 1);
    os_fake_net_advance(w->net, MS);
    assert_int_equal(got(w->client, client), -ECONNRESET);
    assert_int_equal(got(w->server, server), -ECONNRESET);
    assert_int_equal(put(w->client, client, "x"), -EPIPE);
}

static void test_a_host_without_power_is_silent(void **state)
{
    struct world *w = *state;
    int client, server;
    connected(w, &client, &server);
    os_fake_net_power(w->fakes[1], false);
    os_fake_crash(w->fakes[1], 1, OS_FAKE_CRASH_LOSE_ALL);
    os_fake_net_advance(w->net, 1000 * MS);
    assert_int_equal(got(w->client, client), -EAGAIN);
    assert_int_equal(put(w->client, client, "x"), 1);
    os_fake_net_advance(w->net, 1000 * MS);
    assert_int_equal(got(w->client, client), -EAGAIN);
    os_fake_net_power(w->fakes[1], true);
    os_fake_net_advance(w->net, MS);
    assert_int_equal(got(w->client, client), -ECONNRESET);
}

static void test_who_reads_slowly_stops_the_sender(void **state)
{
    struct world *w = *state;
    int client, server;
    char *data = calloc(1, 1 << 20);
    struct iovec part = {data, 1 << 20};
    ssize_t sent, all = 0;
    connected(w, &client, &server);
    while ((sent = w->client->ops->sendv(w->client, client, &part, 1, false)) > 0)
        all += sent;
    assert_int_equal(sent, -EAGAIN);
    assert_true(all < 1 << 20);
    os_fake_net_advance(w->net, MS);
    assert_int_equal(w->server->ops->recv(w->server, server, data, 1000), 1000);
    assert_true(w->client->ops->sendv(w->client, client, &part, 1, false) > 0);
    free(data);
}

/* Polls never block; the test queries which host wakes next. */
static void test_who_wakes_when(void **state)
{
    struct world *w = *state;
    struct os_event event;
    int client, server;
    uint64_t now_ns = w->client->ops->mono_ns(w->client);
    assert_int_equal(
        w->server->ops->poll_set(w->server, w->polls[1], w->listener, EPOLLIN, 7, true), 0);
    assert_int_equal(w->server->ops->poll_wait(w->server, w->polls[1], &event, 1, 5 * MS), 0);
    assert_int_equal(w->server->ops->mono_ns(w->server), now_ns);
    assert_int_equal(os_fake_net_wake_ns(w->fakes[1]), now_ns + 5 * MS);
    assert_int_equal(w->server->ops->poll_wait(w->server, w->polls[1], &event, 1, -1), 0);
    assert_true(os_fake_net_wake_ns(w->fakes[1]) == UINT64_MAX);
    client = dial(w, PORT);
    uint64_t wake_ns = os_fake_net_wake_ns(w->fakes[1]);
    assert_in_range(wake_ns, now_ns + 1, now_ns + MS);
    os_fake_net_advance(w->net, wake_ns - now_ns);
    assert_int_equal(w->server->ops->poll_wait(w->server, w->polls[1], &event, 1, -1), 1);
    assert_int_equal(event.tag, 7);
    server = take(w);
    assert_true(server >= 0);
    assert_int_equal(w->client->ops->poll_set(w->client, w->polls[0], client, EPOLLIN, 8, true), 0);
    assert_int_equal(w->client->ops->poll_wait(w->client, w->polls[0], &event, 1, -1), 0);
    assert_int_equal(put(w->server, server, "x"), 1);
    assert_in_range(os_fake_net_wake_ns(w->fakes[0]), wake_ns + 1, wake_ns + MS);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_bytes_take_their_time),
        TEST(test_nobody_listens),
        TEST(test_a_cut_link_holds_bytes_back),
        TEST(test_a_close_without_linger_drops_held_bytes),
        TEST(test_both_ends_hear_of_a_reset),
        TEST(test_a_host_without_power_is_silent),
        TEST(test_who_reads_slowly_stops_the_sender),
        TEST(test_who_wakes_when),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
