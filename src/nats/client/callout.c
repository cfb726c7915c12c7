// Sends auth callout requests to their services and routes the responses back to the logins.
// SPDX-License-Identifier: Apache-2.0
//
// The connection's core builds the request, a worker thread signs it, and core 0 publishes it and
// waits. The response takes the same path back. A request without a subscriber is kept until a
// service subscribes or the request times out.
#include "nats/client/callout.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/security/xkey.h"
#include "nats/client/client.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/describe.h"
#include "nats/report/events.h"
#include "nats/resolver/resolver.h"

#define INBOX       "$SYS._INBOX." /* as in nats-server, so service permissions carry over */
#define INBOX_NAME  12             /* characters taken from the server id */
#define INBOX_SIZE  (sizeof(INBOX) - 1 + INBOX_NAME + 1 + SECURITY_NKEY_TEXT_SIZE)
#define TOKEN_START "ey" /* prefix of an unencrypted response */

/* A pending authorization request for one login. */
struct request {
    struct nats_login login;
    struct core_message message;
    struct core_work work;
    struct core_timer timer;    /* core 0 */
    struct list node;           /* in its endpoint's waiting list until it is published */
    struct endpoint *endpoint;  /* core 0 */
    struct nats_config *config; /* owns callout; login.config may be newer */
    const struct nats_callout *callout;
    struct nats_resolver_wait wait; /* resolves the account that the service assigns */
    bool has_waited;
    struct nats *nats;
    unsigned core;
    size_t charged;
    struct text text;          /* the claims, later the signed request */
    struct buf_range response; /* holds a reference */
    struct nats_auth_result auth;
    struct diag why;
    struct text name; /* the client's user name */
    int64_t now_ms;
    char peer[INET6_ADDRSTRLEN];
    uint8_t nonce[SECURITY_XKEY_NONCE_SIZE];
    char inbox[INBOX_SIZE]; /* ends with the user's nkey */
};

/* Per-account state for an account that hosts a callout service. */
struct endpoint {
    struct list node; /* in the list of endpoints */
    struct nats *nats;
    struct bus_service service; /* receives the responses */
    struct bus_watch watch;     /* detects when the service subscribes */
    struct core_task task;      /* publishes the waiting requests */
    struct list waiting;        /* requests not yet published */
};

struct nats_callouts {
    struct map requests; /* pending requests by inbox */
    struct list endpoints;
};

/* --- completion ------------------------------------------------------------------------------- */

static void request_free(struct request *request)
{
    if (request->text.data)
        explicit_bzero(request->text.data, request->text.size);
    text_deinit(&request->text);
    text_deinit(&request->name);
    buf_unref(request->response.buf);
    budget_release(reactor_budget(request->nats->options.reactor), request->charged);
    nats_config_unref(request->login.config);
    nats_config_unref(request->config);
    free(request);
}

static void request_end(struct request *request)
{
    struct nats_conn *conn = request->login.conn;
    if (conn && request->auth.principal && nats_connect_needs_proxy(conn, conn->config)) {
        security_principal_unref(request->auth.principal);
        request->auth.principal = NULL;
        diag_set(&request->why, NATS_LOGIN_NEEDS_PROXY);
    }
    /* Under another configuration the login is repeated, so it has not failed yet. */
    if (conn && !request->auth.principal && conn->config == request->login.config)
        nats_events_refuse_callout(conn, request->callout->account, request->why.text);
    nats_connect_decided(&request->login, request->auth.principal, request->why.text);
    request_free(request);
}

static struct slice key_of(const struct request *request)
{
    return slice_make(request->inbox + INBOX_SIZE - SECURITY_NKEY_TEXT_SIZE,
                      SECURITY_NKEY_TEXT_SIZE);
}

/* --- responses, on the connection's core ------------------------------------------------------ */

static bool open_response(const struct request *request, struct slice *token, uint8_t *room)
{
    size_t size;
    bool is_plain = token->size >= 2 && memcmp(token->data, TOKEN_START, 2) == 0;
    if (!request->callout->has_xkey || is_plain)
        return true;
    if (!security_xkey_open(request->nats->xkey_secret, request->callout->xkey, *token, room,
                            &size))
        return false;
    *token = slice_make(room, size);
    return true;
}

static void validate_run(struct core_work *work)
{
    struct request *request = CONTAINER_OF(work, struct request, work);
    struct slice sealed = buf_range_slice(request->response);
    uint8_t *room = malloc(sealed.size + 1);
    struct nats_callout_response response = {
        .config = request->login.config,
        .callout = request->callout,
        .token = sealed,
        .server_id = slice_text(request->nats->id),
        .key = key_of(request),
        .name = text_slice(&request->name),
        .given = {.address = slice_make(request->peer, strlen(request->peer) + 1),
                  .now_ms = request->now_ms,
                  .os = core_os(work->core)},
    };
    request->auth = (struct nats_auth_result){0};
    if (!room)
        diag_set(&request->why, "%s", err_text(ERR_NO_MEMORY));
    else if (!open_response(request, &response.token, room))
        diag_set(&request->why, "the callout response is not encrypted with the configured xkey");
    else {
        response.is_sealed = response.token.data != sealed.data;
        request->auth = nats_callout_validate(&response, &request->why);
    }
    free(room);
}

static void validate_done(struct core *core, struct core_work *work);

static void validate(struct core *core, struct request *request)
{
    request->now_ms = core_wall_ms(core);
    request->work = (struct core_work){.run = validate_run, .done = validate_done};
    core_work_submit(core, CORE_LANE_COMPUTE, &request->work);
}

static void account_resolved(struct core *core, struct nats_resolver_wait *wait)
{
    struct request *request = CONTAINER_OF(wait, struct request, wait);
    if (!request->login.conn) {
        request_free(request);
        return;
    }
    nats_config_unref(request->login.config);
    request->login.config = nats_config_ref(request->login.conn->config);
    validate(core, request);
}

static void validate_done(struct core *core, struct core_work *work)
{
    struct request *request = CONTAINER_OF(work, struct request, work);
    if (request->login.conn && request->auth.lacks_account && !request->has_waited) {
        request->has_waited = true;
        request->wait.done = account_resolved;
        memcpy(request->wait.account, request->auth.account, sizeof(request->wait.account));
        nats_resolver_request(request->nats->resolver, core, &request->wait);
        return;
    }
    request_end(request);
}

static void response_arrives(struct core *core, struct core_message *message)
{
    struct request *request = CONTAINER_OF(message, struct request, message);
    if (request->login.conn && request->response.buf)
        validate(core, request);
    else
        request_end(request);
}

/* --- core 0 ----------------------------------------------------------------------------------- */

/* Returns the request to the connection's core, with a response or an error. */
static void request_return(struct request *request)
{
    struct core *core = request->nats->cores[0].core;
    core_timer_cancel(core, &request->timer);
    list_remove(&request->node);
    (void)map_remove(&request->nats->callouts->requests, slice_make(request->inbox, INBOX_SIZE));
    request->message.run = response_arrives;
    core_send(core, request->core, &request->message);
}

static void request_timeout(struct core *core, struct core_timer *timer)
{
    struct request *request = CONTAINER_OF(timer, struct request, timer);
    diag_set(&request->why, "%s within %u ms",
             list_empty(&request->node) ? "the callout service did not respond"
                                        : "no callout service subscribed",
             request->config->auth_timeout_ms);
    request_return(request);
}

static bool receive(struct bus_service *service, struct bus_message *message)
{
    struct endpoint *endpoint = CONTAINER_OF(service, struct endpoint, service);
    struct request *request = map_get(&endpoint->nats->callouts->requests, message->subject);
    if (!request || request->endpoint != endpoint)
        return false;
    request->response = message->payload;
    request->response.offset += message->header_size;
    request->response.size -= message->header_size;
    buf_ref(request->response.buf);
    request_return(request);
    return true;
}

/* Returns false if the service has not subscribed. */
static bool publish(struct request *request)
{
    struct bus *bus = nats_bus_first(request->nats);
    struct text header;
    text_init(&header);
    if (request->callout->has_xkey)
        text_add_format(&header, "NATS/1.0\r\nNats-Server-Xkey: %s\r\n\r\n", request->nats->xkey);
    bool is_taken = !header.failed &&
                    bus->ops->publish(bus, &(struct bus_outbound_message){
                                               .account = request->endpoint->service.account,
                                               .to = SLICE_LITERAL(NATS_CALLOUT_SUBJECT),
                                               .reply = slice_make(request->inbox, INBOX_SIZE),
                                               .header = text_slice(&header),
                                               .payload = text_slice(&request->text),
                                           });
    text_deinit(&header);
    return is_taken;
}

static void endpoint_run(struct core *core, struct core_task *task)
{
    struct endpoint *endpoint = CONTAINER_OF(task, struct endpoint, task);
    struct list *node;
    while ((node = list_pop_front(&endpoint->waiting)) != NULL) {
        if (publish(LIST_ENTRY(node, struct request, node)))
            continue;
        list_push_front(&endpoint->waiting, node);
        return;
    }
}

static void endpoint_changed(struct bus_watch *watch)
{
    struct endpoint *endpoint = CONTAINER_OF(watch, struct endpoint, watch);
    if (!list_empty(&endpoint->waiting))
        core_task_post(endpoint->nats->cores[0].core, &endpoint->task);
}

static struct endpoint *endpoint_of(struct nats *nats, uint32_t account)
{
    struct bus *bus = nats_bus_first(nats);
    char filter[INBOX_SIZE];
    list_for_each (node, &nats->callouts->endpoints) {
        struct endpoint *endpoint = LIST_ENTRY(node, struct endpoint, node);
        if (endpoint->service.account == account)
            return endpoint;
    }
    struct endpoint *endpoint = calloc(1, sizeof(*endpoint));
    if (!endpoint)
        return NULL;
    endpoint->nats = nats;
    endpoint->service =
        (struct bus_service){.account = account, .receive = receive, .reach = BUS_REACH_CLUSTER};
    endpoint->watch = (struct bus_watch){.account = account,
                                         .subject = SLICE_LITERAL(NATS_CALLOUT_SUBJECT),
                                         .changed = endpoint_changed};
    core_task_init(&endpoint->task, endpoint_run);
    list_init(&endpoint->waiting);
    int size = snprintf(filter, sizeof(filter), INBOX "%.*s.*", INBOX_NAME, nats->id);
    if (bus->ops->subscribe(bus, slice_make(filter, (size_t)size), &endpoint->service) != ERR_OK) {
        free(endpoint);
        return NULL;
    }
    bus->ops->watch(bus, &endpoint->watch);
    list_push_back(&nats->callouts->endpoints, &endpoint->node);
    return endpoint;
}

static void request_arrives(struct core *core, struct core_message *message)
{
    struct request *request = CONTAINER_OF(message, struct request, message);
    struct nats *nats = request->nats;
    struct slice inbox = slice_make(request->inbox, INBOX_SIZE);
    const struct nats_account *account =
        nats_config_account(request->config, request->callout->account);
    request->endpoint = endpoint_of(nats, account ? account->shared->number : 0);
    if (!request->endpoint || !map_put(&nats->callouts->requests, inbox, request, NULL)) {
        diag_set(&request->why, "%s", err_text(ERR_NO_MEMORY));
        request_return(request);
        return;
    }
    core_timer_set(core, &request->timer,
                   core_now_ns(core) + request->config->auth_timeout_ms * NS_PER_MS);
    if (!publish(request))
        list_push_back(&request->endpoint->waiting, &request->node);
}

/* --- requests, on the core of the connection -------------------------------------------------- */

/* Encrypts token in place. */
static bool seal(struct request *request, struct text *token)
{
    struct slice plain = text_slice(token);
    uint8_t *room = malloc(plain.size + SECURITY_XKEY_OVERHEAD);
    bool is_sealed = room && security_xkey_seal(request->nats->xkey_secret, request->callout->xkey,
                                                request->nonce, plain, room);
    text_clear(token);
    if (is_sealed)
        text_add(token, slice_make(room, plain.size + SECURITY_XKEY_OVERHEAD));
    free(room);
    return is_sealed && !token->failed;
}

static void sign_run(struct core_work *work)
{
    struct request *request = CONTAINER_OF(work, struct request, work);
    struct text claims = request->text;
    text_init(&request->text);
    if (!security_jwt_sign(text_slice(&claims), request->nats->secret, &request->text) ||
        (request->callout->has_xkey && !seal(request, &request->text)))
        diag_set(&request->why, "cannot sign or encrypt the callout request");
    explicit_bzero(claims.data, claims.size);
    text_deinit(&claims);
}

static void sign_done(struct core *core, struct core_work *work)
{
    struct request *request = CONTAINER_OF(work, struct request, work);
    if (!request->login.conn || request->why.text[0]) {
        request_end(request);
        return;
    }
    request->message.run = request_arrives;
    core_send(core, 0, &request->message);
}

static struct request *request_new(struct nats_conn *conn, const struct nats_callout *callout)
{
    struct nats *nats = conn->home->nats;
    struct os *os = core_os(conn->home->core);
    uint8_t key[SECURITY_NKEY_BYTES];
    char inbox[INBOX_SIZE + 1];
    struct request *request = calloc(1, sizeof(*request));
    if (!request)
        return NULL;
    request->nats = nats;
    request->core = core_id(conn->home->core);
    request->config = nats_config_ref(conn->config);
    request->callout = callout;
    text_init(&request->text);
    text_init(&request->name);
    list_init(&request->node);
    core_timer_init(&request->timer, request_timeout);
    nats_describe_client_ip(conn, request->peer);
    os->ops->random(os, key, sizeof(key));
    os->ops->random(os, request->nonce, sizeof(request->nonce));
    snprintf(inbox, sizeof(inbox), INBOX "%.*s.", INBOX_NAME, nats->id);
    memcpy(request->inbox, inbox, INBOX_SIZE - SECURITY_NKEY_TEXT_SIZE);
    security_nkey_encode(SECURITY_NKEY_USER, key,
                         request->inbox + INBOX_SIZE - SECURITY_NKEY_TEXT_SIZE);
    return request;
}

void nats_callout_request(struct nats_conn *conn, const struct nats_callout *callout,
                          struct slice name, bool is_silent)
{
    struct core *core = conn->home->core;
    struct budget *budget = reactor_budget(core_reactor(core));
    struct request *request = request_new(conn, callout);
    bool is_made = request != NULL;
    if (is_made) {
        text_add(&request->name, name);
        is_made = nats_callout_describe(conn, callout, name, key_of(request), &request->text) &&
                  !request->name.failed &&
                  budget_charge_passing(budget, request->text.capacity * 2);
    }
    if (!is_made) {
        if (request)
            request_free(request);
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    request->charged = request->text.capacity * 2;
    core_timer_cancel(core, &nats_client_of(conn)->timer);
    request->login.is_silent = is_silent;
    nats_connect_wait(conn, &request->login);
    request->work = (struct core_work){.run = sign_run, .done = sign_done};
    core_work_submit(core, CORE_LANE_COMPUTE, &request->work);
}

/* --- opening and closing ---------------------------------------------------------------------- */

enum err nats_callout_open(struct nats *nats)
{
    struct nats_callouts *callouts = calloc(1, sizeof(*callouts));
    if (!callouts)
        return ERR_NO_MEMORY;
    map_init(&callouts->requests, core_random(reactor_core(nats->options.reactor, 0)));
    list_init(&callouts->endpoints);
    nats->callouts = callouts;
    return ERR_OK;
}

void nats_callout_close(struct nats *nats)
{
    struct nats_callouts *callouts = nats->callouts;
    struct bus *bus = callouts ? nats_bus_first(nats) : NULL;
    struct request *request;
    struct list *node;
    size_t position = 0;
    if (!callouts)
        return;
    while ((request = map_next(&callouts->requests, &position)) != NULL) {
        core_timer_cancel(nats->cores[0].core, &request->timer);
        request_free(request);
    }
    while ((node = list_pop_front(&callouts->endpoints)) != NULL) {
        struct endpoint *endpoint = LIST_ENTRY(node, struct endpoint, node);
        core_task_cancel(&endpoint->task);
        bus->ops->unsubscribe(bus, &endpoint->service);
        bus->ops->unwatch(bus, &endpoint->watch);
        free(endpoint);
    }
    map_deinit(&callouts->requests);
    free(callouts);
}
