// Tests pages that respond immediately, in chunks, later, or only to authorized clients.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/admin.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "http/admin/session.h"
#include "http/admin/state.h"

#define TURNS_MAX 20000
#define HEAD      "Host: localhost:8222\r\n\r\n"

struct world {
    struct budget budget;
    struct reactor *reactor;
    struct admin *admin;
    struct admin_page list[7];
    struct admin_pages pages;
    struct admin_call *waiting; /* a call that has no response yet */
    struct sockaddr_storage address;
    int client;
    unsigned gone;
    char got[4096];
};

static void echo(void *arg, struct slice query, struct admin_call *call)
{
    struct text text;
    text_init(&text);
    text_add(&text, admin_request(call)->method);
    text_add_text(&text, " ");
    text_add(&text, admin_rest(call));
    text_add_text(&text, " ");
    text_add(&text, admin_body(call));
    text_add_text(&text, " ");
    text_add(&text, admin_principal(call)->name);
    admin_answer(call, 200, text_slice(&text));
    text_deinit(&text);
}

static void count_letters(void *arg, struct slice query, struct admin_call *call)
{
    char text[24];
    size_t count = 0;
    struct slice body = admin_body(call);
    for (size_t i = 0; i < body.size; i++)
        count += body.data[i] == 'x';
    (void)snprintf(text, sizeof(text), "%zu", count);
    admin_answer(call, 200, slice_text(text));
}

static void pieces(void *arg, struct slice query, struct admin_call *call)
{
    admin_begin(call, &(struct admin_http_head){.status = 200, .content_type = "text/csv"});
    assert_true(admin_write(call, SLICE_LITERAL("a,b\n")));
    assert_true(admin_write(call, SLICE_LITERAL("1,2\n")));
    admin_end(call, query.size == 0);
}

static void has_gone(void *arg)
{
    struct world *world = arg;
    world->gone++;
}

static void later(void *arg, struct slice query, struct admin_call *call)
{
    struct world *world = arg;
    world->waiting = call;
    admin_watch(call, &(struct admin_watch){.gone = has_gone, .arg = world});
}

static void login(void *arg, struct slice authorization, struct admin_call *call)
{
    const struct security_principal *principal = NULL;
    if (slice_equal_text(authorization, "Basic right"))
        principal = security_principal_new(&(struct security_principal_options){
            .login = SECURITY_LOGIN_PASSWORD, .name = SLICE_LITERAL("ann")});
    else if (!authorization.data)
        principal = security_principal_ref(&security_principal_anonymous);
    admin_admit(call, principal);
}

static const struct security_principal *renew(void *arg, const struct security_principal *principal,
                                              uint64_t stamp)
{
    return security_principal_ref(principal);
}

static void start_session(void *arg, struct slice query, struct admin_call *call)
{
    uint8_t token[ADMIN_SESSION_TOKEN_SIZE + 1] = {[ADMIN_SESSION_TOKEN_SIZE] = '.'};
    admin_session_set_stamp(call, 1);
    assert_int_equal(admin_session_start(call, token), ERR_OK);
    admin_answer(call, 200, slice_make(token, sizeof(token)));
}

static int setup(void **state)
{
    struct world *world = calloc(1, sizeof(*world));
    struct sockaddr_in *address = (struct sockaddr_in *)&world->address;
    struct listener *listener;
    struct diag diag;
    signal(SIGPIPE, SIG_IGN);
    budget_init(&world->budget, 64 << 20);
    struct reactor_options reactor = {
        .os = os_posix(), .budget = &world->budget, .core_count = 1, .buffers_keep_bytes = 1 << 20};
    assert_int_equal(reactor_open(&reactor, &world->reactor), ERR_OK);
    struct admin_options options = {.reactor = world->reactor, .login = login, .renew = renew};
    assert_int_equal(admin_open(&options, &world->admin), ERR_OK);
    world->list[0] =
        (struct admin_page){.path = "/echo",
                            .content_type = "text/plain",
                            .fn = echo,
                            .methods = {.on_get = AUDIT_EXEMPT_READ, .on_post = AUDIT_EXEMPT_READ},
                            .rules = ADMIN_TREE | ADMIN_KNOWN | ADMIN_LOCAL,
                            .body_size_max = 100000};
    world->list[1] = (struct admin_page){.path = "/pieces", .fn = pieces, .rules = ADMIN_OPEN};
    world->list[2] =
        (struct admin_page){.path = "/later", .fn = later, .arg = world, .rules = ADMIN_OPEN};
    world->list[3] = (struct admin_page){.path = "/echo/deep", .fn = pieces, .rules = ADMIN_OPEN};
    world->list[4] = (struct admin_page){.path = "/unruled", .fn = pieces};
    world->list[5] =
        (struct admin_page){.path = "/login", .fn = start_session, .rules = ADMIN_KNOWN};
    world->list[6] = (struct admin_page){.path = "/size",
                                         .fn = count_letters,
                                         .methods = {.on_post = AUDIT_EXEMPT_READ},
                                         .rules = ADMIN_OPEN,
                                         .body_size_max = 1000000};
    world->pages = (struct admin_pages){.pages = world->list, .count = COUNT_OF(world->list)};
    admin_add(world->admin, &world->pages);
    address->sin_family = AF_INET;
    address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(
        admin_listen(world->admin, &world->address, sizeof(*address), &listener, &diag), ERR_OK);
    listener_address(listener, &world->address);
    world->client = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(world->client, (struct sockaddr *)address, sizeof(*address)), 0);
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;
    if (world->client >= 0)
        close(world->client);
    reactor_close(world->reactor);
    admin_close(world->admin);
    assert_int_equal(budget_used(&world->budget), 0);
    free(world);
    return 0;
}

/* Sends the request and runs the reactor until the client's input ends with end. */
static const char *send_request(struct world *world, const char *request, const char *end)
{
    size_t size = 0, end_size = strlen(end);
    assert_int_equal(send(world->client, request, strlen(request), 0), strlen(request));
    for (unsigned i = 0; i < TURNS_MAX; i++) {
        core_run_once(reactor_core(world->reactor, 0), 100000);
        ssize_t got =
            recv(world->client, world->got + size, sizeof(world->got) - size - 1, MSG_DONTWAIT);
        size += got > 0 ? (size_t)got : 0;
        world->got[size] = 0;
        if (size >= end_size && strcmp(world->got + size - end_size, end) == 0)
            return world->got;
    }
    print_error("%s\n", world->got);
    fail();
    return NULL;
}

static void test_bodies(void **state)
{
    struct world *world = *state;
    send_request(world, "POST /echo/a/b?c HTTP/1.1\r\nContent-Length: 5\r\n" HEAD "hello",
                 "\r\n\r\nPOST /a/b hello ANONYMOUS");
    send_request(world, "POST /echo HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n" HEAD,
                 "HTTP/1.1 100 Continue\r\n\r\n");
    send_request(world, "hi", "POST  hi ANONYMOUS");
    send_request(world, "GET /echo HTTP/1.1\r\nAuthorization: Basic right\r\n" HEAD, "GET   ann");
}

/* Starts a session with this lifetime, and formats a request that uses it. */
static void log_in(struct world *world, int64_t session_ms, char out[256])
{
    world->admin->options.session_ms = session_ms;
    const char *got =
        send_request(world, "GET /login HTTP/1.1\r\nAuthorization: Basic right\r\n" HEAD, ".");
    (void)snprintf(out, 256, "GET /echo HTTP/1.1\r\nLeat-Session: %.43s\r\n" HEAD,
                   strstr(got, "\r\n\r\n") + 4);
}

static void test_sessions_expire_and_are_limited(void **state)
{
    struct world *world = *state;
    char oldest[256], request[256];
    log_in(world, 0, request);
    assert_non_null(strstr(send_request(world, request, "security.md)\n"), " 401 "));
    log_in(world, INT32_MAX, oldest);
    for (int i = 1; i < 256; i++)
        log_in(world, INT32_MAX, request);
    send_request(world, oldest, "GET   ann");
    log_in(world, INT32_MAX, request);
    assert_non_null(strstr(send_request(world, oldest, "security.md)\n"), " 401 "));
    send_request(world, request, "GET   ann");
}

#define CHUNKED "POST /echo HTTP/1.1\r\nTransfer-Encoding: chunked\r\n"

static void test_chunked_bodies(void **state)
{
    struct world *world = *state;
    send_request(world, CHUNKED HEAD "2\r\nhe\r\n3;a=b\r\nllo\r\n0\r\nA: b\r\n\r\n",
                 "POST  hello ANONYMOUS");
    send_request(world, CHUNKED HEAD "1\t;a\r\nb\r\n0\r\n\r\n", "POST  b ANONYMOUS");
    send_request(world, CHUNKED "Expect: 100-continue\r\n" HEAD "3\r\na",
                 "HTTP/1.1 100 Continue\r\n\r\n");
    send_request(world, "bc\r\n0\r\n\r\n", "POST  abc ANONYMOUS");
    send_request(world, CHUNKED HEAD "0\r\n\r\nGET /echo/next HTTP/1.1\r\n" HEAD,
                 "GET /next  ANONYMOUS");
}

/* The next request arrives together with the end of a large one. */
static void test_requests_follow_large_ones(void **state)
{
    static const char *const framings[][2] = {
        {"POST /size HTTP/1.1\r\nContent-Length: 1000000\r\n" HEAD, ""},
        {"POST /size HTTP/1.1\r\nTransfer-Encoding: chunked\r\n" HEAD "f4240\r\n",
         "\r\n0\r\n\r\n"}};
    struct world *world = *state;
    char part[1000], last[128];
    memset(part, 'x', sizeof(part));
    for (size_t i = 0; i < 2 * COUNT_OF(framings); i++) {
        send_request(world, framings[i / 2][0], "");
        for (size_t sent = 1; sent < 1000000;) {
            ssize_t done =
                send(world->client, part, MIN(sizeof(part), 1000000 - sent), MSG_DONTWAIT);
            assert_true(done > 0 || errno == EAGAIN);
            sent += done > 0 ? (size_t)done : 0;
            core_run_once(reactor_core(world->reactor, 0), 0);
        }
        (void)snprintf(last, sizeof(last), "x%sGET /echo/next HTTP/1.1\r\n" HEAD,
                       framings[i / 2][1]);
        assert_non_null(
            strstr(send_request(world, last, "GET /next  ANONYMOUS"), "\r\n\r\n1000000HTTP/1.1"));
    }
}

static void test_absolute_targets(void **state)
{
    send_request(*state, "GET HTTP://localhost:1/echo/a?b HTTP/1.1\r\nHost: example.com\r\n\r\n",
                 "GET /a  ANONYMOUS");
}

static void test_pieces(void **state)
{
    struct world *world = *state;
    send_request(world, "GET /pieces HTTP/1.1\r\n" HEAD,
                 "\r\n\r\n4\r\na,b\n\r\n4\r\n1,2\n\r\n0\r\n\r\n");
    send_request(world, "GET /echo/deep HTTP/1.1\r\n" HEAD, "\r\n0\r\n\r\n");
    send_request(world, "HEAD /pieces HTTP/1.1\r\n" HEAD, "no-store\r\n\r\n");
    /* the final chunk is missing */
    send_request(world, "GET /pieces?broken HTTP/1.1\r\n" HEAD, "1,2\n\r\n");
}

static void test_a_page_without_a_rule_is_refused(void **state)
{
    const char *got = send_request(*state, "GET /unruled HTTP/1.1\r\n" HEAD, "no access rule\n");
    assert_non_null(strstr(got, " 403 "));
}

static void test_old_clients(void **state)
{
    send_request(*state, "GET /pieces HTTP/1.0\r\n" HEAD, "\r\n\r\na,b\n1,2\n");
}

struct refusal {
    const char *request;
    const char *status;
};

static void test_refused(void **state)
{
    static const struct refusal all[] = {
        {"GET /echo HTTP/1.1\r\nHost: example.com\r\n\r\n", "403"},
        {"GET /echo HTTP/1.1\r\nHost: 127.0.0.1.example.com\r\n\r\n", "403"},
        {"GET /echo HTTP/1.1\r\nHost: localhost.example.com:80\r\n\r\n", "403"},
        {"GET /echo HTTP/1.1\r\n\r\n", "403"},
        {"GET /echo HTTP/1.1\r\nAuthorization: Basic wrong\r\n" HEAD, "401"},
        {"POST /echo HTTP/1.1\r\nOrigin: http://example.com\r\n" HEAD, "403"},
        {"POST /echo HTTP/1.1\r\nOrigin: null\r\n" HEAD, "403"},
        {"POST /echo HTTP/1.1\r\nSec-Fetch-Site: cross-site\r\n" HEAD, "403"},
        {"POST /echo HTTP/1.1\r\nContent-Length: 100001\r\n" HEAD, "413"},
        {CHUNKED HEAD "186a1\r\n", "413"},
        {CHUNKED HEAD "x\r\n", "400"},
        {CHUNKED HEAD "1\r\nab\r\n", "400"},
        {CHUNKED HEAD "1;a\nb\r\n", "400"},
        {CHUNKED HEAD "1 zz\r\n", "400"},
        {CHUNKED HEAD "0\r\n\nGET /echo HTTP/1.1\r\n" HEAD, "400"},
        {CHUNKED HEAD "0\r\nA: b\nc\r\n\r\n", "400"},
        {"POST /echo HTTP/1.1\r\nContent-Length: 0\r\nContent-Length: 1\r\n" HEAD "a", "400"},
        {"GET /echo HTTP/1.1\r\nHost: localhost\r\n" HEAD, "400"},
        {"GET /echo HTTP/1.1\r\nA: b\nContent-Length: 1\r\n" HEAD, "400"},
        {"GET /echo?a\rb HTTP/1.1\r\n" HEAD, "400"},
        {CHUNKED "Content-Length: 0\r\n" HEAD, "400"},
        {CHUNKED "Transfer-Encoding: chunked\r\n" HEAD, "400"},
        {"POST /echo HTTP/1.0\r\nTransfer-Encoding: chunked\r\n" HEAD, "400"},
        {"POST /echo HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n" HEAD, "501"},
        {"GET http://example.com/echo HTTP/1.1\r\n" HEAD, "403"},
        {"GET http://a@localhost/echo HTTP/1.1\r\n" HEAD, "400"},
        {"GET ftp://localhost/echo HTTP/1.1\r\n" HEAD, "400"},
        {"GET http://localhost?echo HTTP/1.1\r\n" HEAD, "404"},
        {"POST /pieces HTTP/1.1\r\n" HEAD, "405"},
        {"PATCH /echo HTTP/1.1\r\n" HEAD, "405"},
        {"GET /echoes HTTP/1.1\r\n" HEAD, "404"},
    };
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        struct world *world;
        assert_int_equal(setup((void **)&world), 0);
        send_request(world, all[i].request, "\n");
        assert_memory_equal(world->got + 9, all[i].status, 3);
        if (strcmp(all[i].status, "413") == 0)
            assert_non_null(strstr(world->got, "which is 100000 bytes"));
        assert_int_equal(teardown((void **)&world), 0);
    }
}

static void test_own_pages_may_change(void **state)
{
    struct world *world = *state;
    send_request(world, "POST /echo HTTP/1.1\r\nOrigin: http://localhost:8222\r\n" HEAD,
                 "ANONYMOUS");
    send_request(world, "POST /echo HTTP/1.1\r\nHost: [::1]:1\r\nOrigin: http://[::1]:1\r\n\r\n",
                 "ANONYMOUS");
}

static void test_client_leaves(void **state)
{
    struct world *world = *state;
    const char *request = "GET /later HTTP/1.1\r\n" HEAD;
    assert_int_equal(send(world->client, request, strlen(request), 0), strlen(request));
    for (unsigned i = 0; i < TURNS_MAX && !world->waiting; i++)
        core_run_once(reactor_core(world->reactor, 0), 100000);
    assert_non_null(world->waiting);
    close(world->client);
    world->client = -1;
    for (unsigned i = 0; i < TURNS_MAX && !world->gone; i++)
        core_run_once(reactor_core(world->reactor, 0), 100000);
    assert_int_equal(world->gone, 1);
    admin_answer(world->waiting, 200, SLICE_LITERAL("too late"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_bodies, setup, teardown),
        cmocka_unit_test_setup_teardown(test_chunked_bodies, setup, teardown),
        cmocka_unit_test_setup_teardown(test_requests_follow_large_ones, setup, teardown),
        cmocka_unit_test_setup_teardown(test_absolute_targets, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pieces, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_page_without_a_rule_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(test_old_clients, setup, teardown),
        cmocka_unit_test_setup_teardown(test_sessions_expire_and_are_limited, setup, teardown),
        cmocka_unit_test(test_refused),
        cmocka_unit_test_setup_teardown(test_own_pages_may_change, setup, teardown),
        cmocka_unit_test_setup_teardown(test_client_leaves, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
