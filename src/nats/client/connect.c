// CONNECT: what the client says of itself, and whether it may come in.
// SPDX-License-Identifier: Apache-2.0
#include <stdckdint.h>
#include <stdlib.h>

#include "lib/base/units.h"
#include "nats/auth/login.h"
#include "nats/auth/operator.h"
#include "nats/client/callout.h"
#include "nats/client/client.h"
#include "nats/client/creator.h"
#include "nats/client/stored_user.h"
#include "nats/client/websocket.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/streams.h"
#include "nats/report/events.h"
#include "nats/resolver/resolver.h"
#include "nats/route/route.h"

/* A check that takes long, on its way through a helper thread. */
struct check {
    struct nats_login login;
    struct core_work work;
    struct nats_credentials given;              /* in text */
    const struct security_principal *principal; /* a stored user's is set before the check */
    struct security_scram_keys keys;            /* of a stored user */
    struct nats_resolver_wait wait;             /* for its account */
    const char *why;                            /* a JWT was refused */
    bool lacks_account;
    bool is_unpinned;
    bool is_sentinel; /* default_sentinel stands for the client's JWT */
    bool has_waited;
    size_t text_size;
    uint8_t text[] COUNTED_BY(text_size);
};

void nats_connect_leave(struct nats_conn *conn)
{
    if (conn->shared)
        atomic_fetch_sub(&conn->shared->conn_count, 1);
    nats_events_count(conn->home, conn->shared);
    nats_route_conns_changed(conn->home, conn->shared);
    conn->shared = NULL;
}

void nats_connect_trim(struct nats_core *home)
{
    for (struct list *node = home->conns.prev; node != &home->conns;) {
        struct nats_conn *conn = LIST_ENTRY(node, struct nats_conn, node);
        const struct nats_account_shared *shared = conn->shared;
        node = node->prev;
        const struct nats_account *account =
            nats_config_account(home->config, conn->principal->account);
        if (!account || !shared || !nats_conn_is_open(conn) ||
            (int64_t)shared->conn_count + shared->preceding_count <= account->connections_max)
            continue;
        nats_connect_leave(conn);
        nats_conn_fail(conn, NATS_ERROR_MAX_ACCOUNT_CONNECTIONS);
    }
}

/* A refused client is not counted even briefly, because the peers would close theirs for it. */
static bool count_in(struct nats_account_shared *shared, int64_t count_max)
{
    uint32_t count = atomic_load(&shared->conn_count);
    do {
        if ((int64_t)count + atomic_load(&shared->remote_count) >= count_max)
            return false;
    } while (!atomic_compare_exchange_weak(&shared->conn_count, &count, count + 1));
    return true;
}

/* The account of its principal counts it, and its subjects are that account's. */
static enum nats_reason enter_account(struct nats_conn *conn)
{
    const struct nats_account *account =
        nats_config_account(conn->config, conn->principal->account);
    struct nats_account_shared *shared = account ? account->shared : NULL;
    uint32_t number = shared ? shared->number : 0;
    struct nats_account_state *acc = nats_account_state_open(conn->home, number);
    if (!acc)
        return NATS_REASON_OUT_OF_MEMORY;
    if (shared != conn->shared &&
        !nats_config_is_leaf(conn->kind)) { /* leaves have their own limit */
        nats_connect_leave(conn);
        if (shared && !count_in(shared, account->connections_max))
            return NATS_REASON_MAX_ACCOUNT_CONNECTIONS;
        conn->shared = shared;
        nats_events_count(conn->home, shared);
        nats_route_conns_changed(conn->home, shared);
    }
    conn->acc = acc;
    conn->account = number;
    conn->import_routes = account ? account->import_routes : NULL;
    return NATS_REASON_NONE;
}

bool nats_connect_use(struct nats_conn *conn, const struct security_principal *take_principal)
{
    security_principal_unref(conn->principal);
    conn->principal = take_principal;
    enum nats_reason reason = enter_account(conn);
    if (reason == NATS_REASON_MAX_ACCOUNT_CONNECTIONS)
        nats_conn_fail(conn, NATS_ERROR_MAX_ACCOUNT_CONNECTIONS);
    else if (reason != NATS_REASON_NONE)
        nats_conn_end(conn, reason);
    if (reason != NATS_REASON_NONE)
        return false;
    conn->is_connected = true;
    nats_conn_set_limits(conn);
    nats_replies_start(conn);
    nats_answers_identify(conn);
    nats_connect_watch(conn);
    return true;
}

void nats_connect_watch(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    struct core *core = conn->home->core;
    int64_t left_ms = conn->principal->expires_ms - core_wall_ms(core);
    int64_t left_ns;
    core_timer_cancel(core, &client->expiry_timer);
    /* A login that lasts for centuries needs no timer. */
    if (conn->principal->expires_ms > 0 && !ckd_mul(&left_ns, MAX(left_ms, 0), NS_PER_MS))
        core_timer_set(core, &client->expiry_timer, core_now_ns(core) + (uint64_t)left_ns);
}

void nats_connect_expired(struct core *core, struct core_timer *timer)
{
    struct nats_conn *conn = &CONTAINER_OF(timer, struct nats_client, expiry_timer)->conn;
    if (core_wall_ms(core) < conn->principal->expires_ms) {
        nats_connect_watch(conn); /* the wall clock was set back */
        return;
    }
    struct nats_auth_result auth = nats_connect_again(conn, conn->config);
    enum nats_error error = auth.why ? auth.error : NATS_ERROR_USER_EXPIRED;
    security_principal_unref(auth.principal);
    nats_conn_fail(conn, error == NATS_ERROR_AUTHORIZATION ? NATS_ERROR_USER_EXPIRED : error);
}

bool nats_connect_needs_proxy(const struct nats_conn *conn, const struct nats_config *config)
{
    const struct wire_nats_connect *connect = &conn->connect;
    const struct nats_credentials given = {.user = connect->user,
                                           .pass = connect->pass,
                                           .auth_token = connect->auth_token,
                                           .nkey = connect->nkey};
    return nats_login_needs_proxy(config, &given, conn_tls(conn->conn));
}

struct nats_auth_result nats_connect_again(const struct nats_conn *conn, struct nats_config *config)
{
    char peer[INET6_ADDRSTRLEN];
    nats_describe_client_ip(conn, peer);
    struct nats_credentials given = {
        .jwt = nats_operator_token(conn->principal),
        .address = slice_make(peer, strlen(peer) + 1),
        .now_ms = core_wall_ms(conn->home->core),
        .os = core_os(conn->home->core),
        .zones = &conn->home->zones,
    };
    bool is_vouched = conn->principal->login == SECURITY_LOGIN_CALLOUT;
    if (is_vouched && nats_connect_needs_proxy(conn, config))
        return (struct nats_auth_result){.error = NATS_ERROR_PROXY_REQUIRED,
                                         .why = NATS_LOGIN_NEEDS_PROXY};
    if (is_vouched && !config->has_operator)
        return nats_callout_reauthenticate(config, conn->principal, &given);
    return nats_operator_authenticate(
        config, &given, NATS_OPERATOR_KNOWN | (is_vouched ? NATS_OPERATOR_BY_CALLOUT : 0));
}

/* It comes in, as nobody or as somebody else until now. */
static bool connect_begin(struct nats_conn *conn, const struct security_principal *take_principal)
{
    if (!nats_connect_use(conn, take_principal))
        return false;
    nats_events_connect(conn);
    nats_creator_renew(conn);
    nats_streams_await_claims(conn);
    return true;
}

static void connect_accept(struct nats_conn *conn, const struct security_principal *take_principal)
{
    if (conn->connect.account.size > 0 || conn->connect.new_account) {
        security_principal_unref(take_principal);
        nats_conn_fail(conn, NATS_ERROR_AUTHORIZATION);
        return;
    }
    if (!connect_begin(conn, take_principal))
        return;
    if (nats_client_of(conn)->protocol) {
        nats_client_of(conn)->protocol->logged_in(conn);
        return;
    }
    if (conn->connect.protocol < 0 || conn->connect.protocol > 1) {
        nats_conn_fail(conn, NATS_ERROR_CLIENT_PROTOCOL);
        return;
    }
    if (conn->connect.no_responders && !conn->headers) {
        nats_conn_fail(conn, NATS_ERROR_NO_RESPONDERS_HEADERS);
        return;
    }
    if (conn->connect.verbose)
        nats_conn_send(conn, "+OK\r\n");
    nats_ping_start(conn);
}

static void connect_refuse(struct nats_conn *conn, const char *why, unsigned delay_ms)
{
    const struct wire_nats_connect *connect = &conn->connect;
    struct slice name = connect->nkey.size > 0 ? connect->nkey : connect->user;
    char peer[NATS_INFO_NAME_SIZE];
    nats_info_name_client(conn, peer);
    log_info(conn->home->nats->options.logger, "nats",
             "authentication failed%s%s peer=%s cid=%llu user=%.*s", why ? ": " : "",
             why ? why : "", peer, (unsigned long long)conn->id, (int)MIN(name.size, (size_t)256),
             (const char *)name.data);
    if (delay_ms == 0) {
        bool needs_proxy = why && strcmp(why, NATS_LOGIN_NEEDS_PROXY) == 0;
        nats_conn_fail(conn, needs_proxy ? NATS_ERROR_PROXY_REQUIRED : NATS_ERROR_AUTHORIZATION);
        return;
    }
    struct core *core = conn->home->core;
    nats_conn_wait(conn, NATS_WAIT_DELAY);
    core_timer_set(core, &nats_client_of(conn)->timer, core_now_ns(core) + delay_ms * NS_PER_MS);
}

/* Only a password or a token can be guessed. See security_throttle_count() for the result. */
static bool connect_count(struct nats_conn *conn, bool is_correct, unsigned *out_delay_ms)
{
    const struct wire_nats_connect *connect = &conn->connect;
    struct core *core = conn->home->core;
    /* Otherwise the name is not checked, and a client could change it with each guess. */
    bool has_user = connect->pass.size > 0 && !conn->config->token.data && !conn->config->tls.maps;
    const struct security_throttle_login login = {.peer = conn_peer_address(conn->conn),
                                                  .user = has_user ? connect->user : SLICE_NULL,
                                                  .is_correct = is_correct,
                                                  .now_ns = core_now_ns(core),
                                                  .random = core_random(core)};
    *out_delay_ms = 0;
    return connect->pass.size + connect->auth_token.size == 0 ||
           security_throttle_count(&conn->home->throttle, &login, out_delay_ms);
}

static void connect_conclude(struct nats_conn *conn,
                             const struct security_principal *take_principal, const char *why)
{
    unsigned delay_ms;
    if (!connect_count(conn, take_principal != NULL, &delay_ms)) {
        /* Clients give up after an authorization error, but connect again after this one. */
        security_principal_unref(take_principal);
        nats_conn_fail(conn, NATS_ERROR_AUTHENTICATION_TIMEOUT);
    } else if (take_principal) {
        connect_accept(conn, take_principal);
    } else {
        connect_refuse(conn, why, delay_ms);
    }
}

/* The configuration has decided, but a callout may have the last word. why may be NULL. */
static void connect_decide(struct nats_conn *conn, const struct security_principal *take_principal,
                           const char *why)
{
    const struct wire_nats_connect *connect = &conn->connect;
    struct slice name = take_principal           ? take_principal->name
                        : connect->nkey.size > 0 ? connect->nkey
                                                 : connect->user;
    const struct nats_callout *callout =
        nats_callout_policy_select(conn->config, take_principal, name);
    if (!callout) {
        if (!take_principal && nats_connect_needs_proxy(conn, conn->config))
            why = NATS_LOGIN_NEEDS_PROXY;
        connect_conclude(conn, take_principal, why);
        return;
    }
    nats_callout_request(conn, callout, name, false);
    security_principal_unref(take_principal);
}

/* --- logins that wait ------------------------------------------------------------------------- */

void nats_connect_wait(struct nats_conn *conn, struct nats_login *login)
{
    login->conn = conn;
    login->config = nats_config_ref(conn->config);
    nats_client_of(conn)->login = login;
    conn_hold(conn->conn);
    nats_conn_wait(conn, NATS_WAIT_LOGIN);
}

/* Who may come in has changed meanwhile. */
static void login_again(struct nats_conn *conn, bool is_silent)
{
    if (!is_silent)
        nats_connect_login(conn);
    else if (!nats_connect_without(conn))
        connect_refuse(conn, NULL, 0);
}

/* The connection of a login that is over; NULL: nothing is left to do. It may go on once more. */
static struct nats_conn *login_end(struct nats_login *login)
{
    struct nats_conn *conn = login->conn;
    if (!conn)
        return NULL;
    nats_client_of(conn)->login = NULL;
    conn_release(conn->conn);
    if (conn->config == login->config)
        return conn;
    login_again(conn, login->is_silent);
    if (!nats_client_of(conn)->login)
        nats_conn_resume(conn, NATS_WAIT_LOGIN);
    return NULL;
}

void nats_connect_decided(struct nats_login *login, const struct security_principal *take_principal,
                          const char *why)
{
    struct nats_conn *conn = login_end(login);
    if (!conn) {
        security_principal_unref(take_principal);
        return;
    }
    if (!login->is_silent || !take_principal)
        connect_conclude(conn, take_principal, why);
    else if (connect_begin(conn, take_principal))
        nats_ping_start(conn);
    nats_conn_resume(conn, NATS_WAIT_LOGIN);
}

void nats_connect_forget(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    if (client->login)
        client->login->conn = NULL;
    client->login = NULL;
}

/* --- checks that take long -------------------------------------------------------------------- */

static void check_run(struct core_work *work)
{
    struct check *check = CONTAINER_OF(work, struct check, work);
    if (check->keys.hash) {
        if (security_scram_check(&check->keys, check->given.pass))
            return;
        security_principal_unref(check->principal);
        check->principal = NULL;
        return;
    }
    if (!check->login.config->has_operator) {
        check->principal = nats_login_authenticate(check->login.config, &check->given);
        return;
    }
    const struct nats_config *config = check->login.config;
    struct nats_credentials given = check->given;
    check->is_sentinel = config->sentinel.data && !nats_operator_is_user(given.jwt);
    if (check->is_sentinel)
        given.jwt = config->sentinel;
    struct nats_auth_result auth = nats_operator_authenticate(config, &given, 0);
    check->principal = auth.principal;
    check->why = auth.why;
    check->is_unpinned = auth.is_unpinned;
    check->lacks_account = auth.lacks_account;
    memcpy(check->wait.account, auth.account, sizeof(auth.account));
}

static void check_done(struct core *core, struct core_work *work);

static void check_work(struct core *core, struct check *check)
{
    check->work = (struct core_work){.run = check_run, .done = check_done};
    core_work_submit(core, CORE_LANE_COMPUTE, &check->work);
}

static void check_free(struct check *check)
{
    explicit_bzero(check->text, check->text_size);
    explicit_bzero(&check->keys, sizeof(check->keys));
    nats_config_unref(check->login.config);
    free(check);
}

/* The account is there now, or cannot be had: it is judged again. */
static void check_resolved(struct core *core, struct nats_resolver_wait *wait)
{
    struct check *check = CONTAINER_OF(wait, struct check, wait);
    if (!check->login.conn) {
        check_free(check);
        return;
    }
    nats_config_unref(check->login.config);
    check->login.config = nats_config_ref(check->login.conn->config);
    check->given.now_ms = core_wall_ms(core);
    check_work(core, check);
}

static bool keep_texts(struct nats_conn *conn, struct wire_nats_connect *connect);

static void check_decide(struct nats_conn *conn, const struct check *check)
{
    struct wire_nats_connect connect = conn->connect;
    connect.jwt = conn->config->sentinel;
    if (check->is_unpinned)
        atomic_fetch_add(&conn->home->nats->unpinned_count, 1);
    /* A callout service relies on the JWT in the request having been verified. */
    if (!check->is_sentinel || keep_texts(conn, &connect)) {
        connect_decide(conn, check->principal, check->why);
        return;
    }
    security_principal_unref(check->principal);
    nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
}

static void check_done(struct core *core, struct core_work *work)
{
    struct check *check = CONTAINER_OF(work, struct check, work);
    struct nats_conn *conn = check->login.conn;
    if (conn && check->lacks_account && !check->has_waited) {
        check->has_waited = true;
        check->wait.done = check_resolved;
        nats_resolver_request(conn->home->nats->resolver, core, &check->wait);
        return;
    }
    if (check->principal && !nats_stored_user_is_current(core, check->principal)) {
        security_principal_unref(check->principal);
        check->principal = NULL;
    }
    conn = login_end(&check->login);
    if (conn) {
        check_decide(conn, check);
        if (!nats_client_of(conn)->login)
            nats_conn_resume(conn, NATS_WAIT_LOGIN);
    } else {
        security_principal_unref(check->principal);
    }
    check_free(check);
}

/* keys is NULL unless the client names a stored user. */
static void check_start(struct nats_conn *conn, const struct nats_credentials *given,
                        const struct security_scram_keys *keys)
{
    size_t size = 0;
    for (size_t i = 0; i < COUNT_OF(given->all); i++)
        size += given->all[i].size;
    struct check *check = malloc(sizeof(*check) + size);
    if (!check) {
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    *check = (struct check){.given = {.now_ms = given->now_ms, .os = core_os(conn->home->core)},
                            .text_size = size};
    uint8_t *at = check->text;
    for (size_t i = 0; i < COUNT_OF(given->all); i++) {
        struct slice text = given->all[i];
        if (text.size > 0)
            memcpy(at, text.data, text.size);
        check->given.all[i] = text.data ? slice_make(at, text.size) : SLICE_NULL;
        at += text.size;
    }
    if (keys) {
        check->keys = *keys;
        check->principal = nats_stored_user_admit(conn->home->core, conn->config, given->user);
    }
    nats_connect_wait(conn, &check->login);
    check_work(conn->home->core, check);
}

/* --- who may come in -------------------------------------------------------------------------- */

void nats_connect_login(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    const struct wire_nats_connect *connect = &conn->connect;
    char peer[INET6_ADDRSTRLEN];
    nats_describe_client_ip(conn, peer);
    struct nats_credentials given = {
        .jwt = connect->jwt,
        .address = slice_make(peer, strlen(peer) + 1),
        .now_ms = core_wall_ms(conn->home->core),
        .user = connect->user,
        .pass = connect->pass,
        .auth_token = connect->auth_token,
        .nkey = connect->nkey,
        .sig = connect->sig,
        .nonce = slice_make(client->nonce, sizeof(client->nonce)),
    };
    const struct ssl_st *ssl = conn_tls(conn->conn);
    const struct core *core = conn->home->core;
    struct slice name = given.pass.size > 0 && given.nkey.size == 0 ? given.user : SLICE_NULL;
    const struct security_scram_keys *keys = nats_stored_user_find(core, conn->config, name);
    if (ssl && conn->config->tls.maps && nats_config_needs_login(conn->config))
        connect_decide(conn, nats_login_certificate(conn->config, ssl, connect->pass), NULL);
    else if (keys || nats_login_is_slow(conn->config, &given))
        check_start(conn, &given, keys);
    else if (nats_stored_user_is_pending(core, conn->config, name))
        nats_conn_fail(conn, NATS_ERROR_AUTHENTICATION_TIMEOUT); /* clients try again */
    else
        connect_decide(conn, nats_login_authenticate(conn->config, &given), NULL);
}

bool nats_connect_without(struct nats_conn *conn)
{
    const struct security_principal *principal =
        conn->config->tls.maps ? NULL : nats_login_no_auth_user(conn->config);
    if (!principal)
        return false;
    const struct nats_callout *callout =
        nats_callout_policy_select(conn->config, principal, principal->name);
    if (callout) {
        nats_callout_request(conn, callout, principal->name, true);
        security_principal_unref(principal);
    } else if (connect_begin(conn, principal)) {
        nats_ping_start(conn);
    }
    return true;
}

/* --- what it says of itself ------------------------------------------------------------------- */

/* Moves the strings that are needed later into memory of the connection. */
static bool keep_texts(struct nats_conn *conn, struct wire_nats_connect *connect)
{
    struct nats_client *client = nats_client_of(conn);
    struct slice *const kept[] = {
        &connect->name,       &connect->lang, &connect->version, &connect->user, &connect->pass,
        &connect->auth_token, &connect->nkey, &connect->sig,     &connect->jwt,
    };
    size_t size = 1;
    for (size_t i = 0; i < COUNT_OF(kept); i++)
        size += kept[i]->size;
    char *text = malloc(size);
    if (!text)
        return false;
    char *at = text;
    for (size_t i = 0; i < COUNT_OF(kept); i++) {
        if (!kept[i]->data)
            continue;
        if (kept[i]->size > 0)
            memcpy(at, kept[i]->data, kept[i]->size);
        *kept[i] = slice_make(at, kept[i]->size);
        at += kept[i]->size;
    }
    connect->proxy_sig = connect->remote_account = SLICE_NULL;
    if (connect->account.data) /* that it is there is all that counts */
        connect->account = connect->account.size > 0 ? SLICE_LITERAL("?") : SLICE_NULL;
    free(client->text);
    client->text = text;
    conn->connect = *connect;
    return true;
}

void nats_connect_handle(struct nats_conn *conn, struct slice json)
{
    struct arena arena;
    struct wire_nats_connect connect = conn->connect;
    core_timer_cancel(conn->home->core, &nats_client_of(conn)->timer);
    nats_ping_guess(conn);
    arena_init(&arena, 0);
    enum err err = wire_nats_json_connect_decode(json, &arena, &connect);
    nats_websocket_add_cookies(conn, &connect);
    bool is_kept = !err && keep_texts(conn, &connect);
    arena_deinit(&arena);
    if (err == ERR_INVALID) {
        nats_conn_fail(conn, NATS_ERROR_PARSE);
        return;
    }
    if (!is_kept) {
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    if (conn->is_connected)
        nats_subs_remove_all(conn);
    nats_connect_login(conn);
}

void nats_connect_login_with(struct nats_conn *conn, const struct wire_nats_connect *given)
{
    struct wire_nats_connect connect = *given;
    core_timer_cancel(conn->home->core, &nats_client_of(conn)->timer);
    nats_websocket_add_cookies(conn, &connect);
    if (keep_texts(conn, &connect))
        nats_connect_login(conn);
    else
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
}
