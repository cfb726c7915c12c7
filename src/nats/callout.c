// Sends auth callout requests to their services and routes the responses back to the logins.
// SPDX-License-Identifier: Apache-2.0
//
// The connection's core builds the request, a worker thread signs it, and core 0 publishes it and
// waits. The response takes the same path back. A request without a subscriber is kept until a
// service subscribes or the request times out.
#include "nats/callout.h"

#include <stdio.h>
#include <stdlib.h>

#include "nats/resolver.h"
#include "nats/space.h"
#include "security/xkey.h"

#define NS_PER_MS   UINT64_C(1000000)
#define INBOX       "$SYS._INBOX." /* as in nats-server, so service permissions carry over */
#define INBOX_NAME  12             /* characters taken from the server id */
#define INBOX_SIZE  (sizeof(INBOX) - 1 + INBOX_NAME + 1 + SECURITY_NKEY_TEXT_SIZE)
#define TOKEN_START "ey" /* prefix of an unencrypted response */

/* A pending authorization request for one login. */
struct asking {
    struct nats_login login;
    struct core_message message;
    struct core_work work;
    struct core_timer timer;    /* core 0 */
    struct list node;           /* in its endpoint's waiting list until it is published */
    struct desk *desk;          /* core 0 */
    struct nats_config *config; /* owns callout; login.config may be newer */
    const struct nats_callout *callout;
    struct nats_resolver_wait wait; /* resolves the account that the service assigns */
    bool has_waited;
    struct nats *nats;
    unsigned core;
    size_t charged;
    struct text text;        /* the claims, later the signed request */
    struct buf_range answer; /* holds a reference */
    struct nats_verdict verdict;
    struct diag why;
    struct text name; /* the client's user name */
    int64_t now_ms;
    char peer[INET6_ADDRSTRLEN];
    uint8_t nonce[SECURITY_XKEY_NONCE_SIZE];
    char inbox[INBOX_SIZE]; /* ends with the user's nkey */
};

/* Per-account state for an account that hosts a callout service. */
struct desk {
    struct list node; /* in the list of endpoints */
    struct nats *nats;
    struct exchange_service service; /* receives the responses */
    struct exchange_watch watch;     /* detects when the service subscribes */
    struct core_task task;           /* publishes the waiting requests */
    struct list waiting;             /* requests not yet published */
};

struct nats_callouts {
    struct map asked; /* pending requests by inbox */
    struct list desks;
};

/* --- completion ------------------------------------------------------------------------------- */

static void asking_free(struct asking *asking)
{
    if (asking->text.data)
        explicit_bzero(asking->text.data, asking->text.size);
    text_deinit(&asking->text);
    text_deinit(&asking->name);
    buf_unref(asking->answer.buf);
    budget_release(reactor_budget(asking->nats->options.reactor), asking->charged);
    nats_config_unref(asking->login.config);
    nats_config_unref(asking->config);
    free(asking);
}

static void asking_end(struct asking *asking)
{
    nats_connect_decided(&asking->login, asking->verdict.principal, asking->why.text);
    asking_free(asking);
}

static struct slice key_of(const struct asking *asking)
{
    return slice_make(asking->inbox + INBOX_SIZE - SECURITY_NKEY_TEXT_SIZE,
                      SECURITY_NKEY_TEXT_SIZE);
}

/* --- responses, on the connection's core ------------------------------------------------------ */

static bool open_answer(const struct asking *asking, struct slice *token, uint8_t *room)
{
    size_t size;
    bool is_plain = token->size >= 2 && memcmp(token->data, TOKEN_START, 2) == 0;
    if (!asking->callout->has_xkey || is_plain)
        return true;
    if (!security_xkey_open(asking->nats->xkey_secret, asking->callout->xkey, *token, room, &size))
        return false;
    *token = slice_make(room, size);
    return true;
}

static void judge_run(struct core_work *work)
{
    struct asking *asking = CONTAINER_OF(work, struct asking, work);
    struct slice sealed = buf_range_slice(asking->answer);
    uint8_t *room = malloc(sealed.size + 1);
    struct nats_callout_answer answer = {
        .config = asking->login.config,
        .callout = asking->callout,
        .token = sealed,
        .server_id = slice_text(asking->nats->id),
        .key = key_of(asking),
        .name = text_slice(&asking->name),
        .given = {.address = slice_make(asking->peer, strlen(asking->peer) + 1),
                  .now_ms = asking->now_ms},
    };
    asking->verdict = (struct nats_verdict){0};
    if (!room)
        diag_set(&asking->why, "%s", err_text(ERR_NO_MEMORY));
    else if (!open_answer(asking, &answer.token, room))
        diag_set(&asking->why, "the callout response is not encrypted with the configured xkey");
    else {
        answer.is_sealed = answer.token.data != sealed.data;
        asking->verdict = nats_callout_judge(&answer, &asking->why);
    }
    free(room);
}

static void judge_done(struct core *core, struct core_work *work);

static void judge(struct core *core, struct asking *asking)
{
    asking->now_ms = core_wall_ms(core);
    asking->work = (struct core_work){.run = judge_run, .done = judge_done};
    core_work_submit(core, CORE_LANE_BULK, &asking->work);
}

static void account_resolved(struct core *core, struct nats_resolver_wait *wait)
{
    struct asking *asking = CONTAINER_OF(wait, struct asking, wait);
    if (!asking->login.conn) {
        asking_free(asking);
        return;
    }
    nats_config_unref(asking->login.config);
    asking->login.config = nats_config_ref(asking->login.conn->config);
    judge(core, asking);
}

static void judge_done(struct core *core, struct core_work *work)
{
    struct asking *asking = CONTAINER_OF(work, struct asking, work);
    if (asking->login.conn && asking->verdict.lacks_account && !asking->has_waited) {
        asking->has_waited = true;
        asking->wait.done = account_resolved;
        memcpy(asking->wait.account, asking->verdict.account, sizeof(asking->wait.account));
        nats_resolver_ask(asking->nats->resolver, core, &asking->wait);
        return;
    }
    asking_end(asking);
}

static void answer_arrives(struct core *core, struct core_message *message)
{
    struct asking *asking = CONTAINER_OF(message, struct asking, message);
    if (asking->login.conn && asking->answer.buf)
        judge(core, asking);
    else
        asking_end(asking);
}

/* --- core 0 ----------------------------------------------------------------------------------- */

/* Returns the request to the connection's core, with a response or an error. */
static void asking_return(struct asking *asking)
{
    struct core *core = asking->nats->cores[0].core;
    core_timer_cancel(core, &asking->timer);
    list_remove(&asking->node);
    (void)map_remove(&asking->nats->callouts->asked, slice_make(asking->inbox, INBOX_SIZE));
    asking->message.run = answer_arrives;
    core_send(core, asking->core, &asking->message);
}

static void asking_late(struct core *core, struct core_timer *timer)
{
    struct asking *asking = CONTAINER_OF(timer, struct asking, timer);
    diag_set(&asking->why, "%s within %u ms",
             list_empty(&asking->node) ? "the callout service did not respond"
                                       : "no callout service subscribed",
             asking->config->auth_timeout_ms);
    asking_return(asking);
}

static bool receive(struct exchange_service *service, struct exchange_message *message)
{
    struct desk *desk = CONTAINER_OF(service, struct desk, service);
    struct asking *asking = map_get(&desk->nats->callouts->asked, message->subject);
    if (!asking || asking->desk != desk)
        return false;
    asking->answer = message->payload;
    asking->answer.offset += message->header_size;
    asking->answer.size -= message->header_size;
    buf_ref(asking->answer.buf);
    asking_return(asking);
    return true;
}

/* Returns false if the service has not subscribed. */
static bool publish(struct asking *asking)
{
    struct exchange *exchange = nats_exchange(asking->nats);
    struct text header;
    text_init(&header);
    if (asking->callout->has_xkey)
        text_add_format(&header, "NATS/1.0\r\nNats-Server-Xkey: %s\r\n\r\n", asking->nats->xkey);
    bool is_taken =
        !header.failed &&
        exchange->ops->publish(exchange, &(struct exchange_letter){
                                             .account = asking->desk->service.account,
                                             .to = SLICE_LITERAL(NATS_CALLOUT_SUBJECT),
                                             .reply = slice_make(asking->inbox, INBOX_SIZE),
                                             .header = text_slice(&header),
                                             .payload = text_slice(&asking->text),
                                         });
    text_deinit(&header);
    exchange->ops->flush(exchange);
    return is_taken;
}

static void desk_run(struct core *core, struct core_task *task)
{
    struct desk *desk = CONTAINER_OF(task, struct desk, task);
    struct list *node;
    while ((node = list_pop_front(&desk->waiting)) != NULL) {
        if (publish(LIST_ENTRY(node, struct asking, node)))
            continue;
        list_push_front(&desk->waiting, node);
        return;
    }
}

static void desk_changed(struct exchange_watch *watch)
{
    struct desk *desk = CONTAINER_OF(watch, struct desk, watch);
    if (!list_empty(&desk->waiting))
        core_task_post(desk->nats->cores[0].core, &desk->task);
}

static struct desk *desk_of(struct nats *nats, uint32_t account)
{
    struct exchange *exchange = nats_exchange(nats);
    char filter[INBOX_SIZE];
    list_for_each (node, &nats->callouts->desks) {
        struct desk *desk = LIST_ENTRY(node, struct desk, node);
        if (desk->service.account == account)
            return desk;
    }
    struct desk *desk = calloc(1, sizeof(*desk));
    if (!desk)
        return NULL;
    desk->nats = nats;
    desk->service = (struct exchange_service){.account = account, .receive = receive};
    desk->watch = (struct exchange_watch){.account = account,
                                          .subject = SLICE_LITERAL(NATS_CALLOUT_SUBJECT),
                                          .changed = desk_changed};
    core_task_init(&desk->task, desk_run);
    list_init(&desk->waiting);
    int size = snprintf(filter, sizeof(filter), INBOX "%.*s.*", INBOX_NAME, nats->id);
    if (exchange->ops->subscribe(exchange, slice_make(filter, (size_t)size), &desk->service) !=
        ERR_OK) {
        free(desk);
        return NULL;
    }
    exchange->ops->watch(exchange, &desk->watch);
    list_push_back(&nats->callouts->desks, &desk->node);
    return desk;
}

static void request_arrives(struct core *core, struct core_message *message)
{
    struct asking *asking = CONTAINER_OF(message, struct asking, message);
    struct nats *nats = asking->nats;
    struct slice inbox = slice_make(asking->inbox, INBOX_SIZE);
    const struct nats_account *account =
        nats_config_account(asking->config, asking->callout->account);
    asking->desk = desk_of(nats, account ? account->tenant->number : 0);
    if (!asking->desk || !map_put(&nats->callouts->asked, inbox, asking, NULL)) {
        diag_set(&asking->why, "%s", err_text(ERR_NO_MEMORY));
        asking_return(asking);
        return;
    }
    core_timer_set(core, &asking->timer,
                   core_now_ns(core) + asking->config->auth_timeout_ms * NS_PER_MS);
    if (!publish(asking))
        list_push_back(&asking->desk->waiting, &asking->node);
}

/* --- requests, on the core of the connection -------------------------------------------------- */

/* Encrypts token in place. */
static bool seal(struct asking *asking, struct text *token)
{
    struct slice plain = text_slice(token);
    uint8_t *room = malloc(plain.size + SECURITY_XKEY_MORE);
    bool is_sealed = room && security_xkey_seal(asking->nats->xkey_secret, asking->callout->xkey,
                                                asking->nonce, plain, room);
    text_clear(token);
    if (is_sealed)
        text_add(token, slice_make(room, plain.size + SECURITY_XKEY_MORE));
    free(room);
    return is_sealed && !token->failed;
}

static void sign_run(struct core_work *work)
{
    struct asking *asking = CONTAINER_OF(work, struct asking, work);
    struct text claims = asking->text;
    text_init(&asking->text);
    if (!security_jwt_sign(text_slice(&claims), asking->nats->secret, &asking->text) ||
        (asking->callout->has_xkey && !seal(asking, &asking->text)))
        diag_set(&asking->why, "cannot sign or encrypt the callout request");
    explicit_bzero(claims.data, claims.size);
    text_deinit(&claims);
}

static void sign_done(struct core *core, struct core_work *work)
{
    struct asking *asking = CONTAINER_OF(work, struct asking, work);
    if (!asking->login.conn || asking->why.text[0]) {
        asking_end(asking);
        return;
    }
    asking->message.run = request_arrives;
    core_send(core, 0, &asking->message);
}

static struct asking *asking_new(struct nats_conn *conn, const struct nats_callout *callout)
{
    struct nats *nats = conn->home->nats;
    struct os *os = core_os(conn->home->core);
    uint8_t key[SECURITY_NKEY_BYTES];
    char inbox[INBOX_SIZE + 1];
    struct asking *asking = calloc(1, sizeof(*asking));
    if (!asking)
        return NULL;
    asking->nats = nats;
    asking->core = core_id(conn->home->core);
    asking->config = nats_config_ref(conn->config);
    asking->callout = callout;
    text_init(&asking->text);
    text_init(&asking->name);
    list_init(&asking->node);
    core_timer_init(&asking->timer, asking_late);
    nats_info_client_ip(conn, asking->peer);
    os->ops->random(os, key, sizeof(key));
    os->ops->random(os, asking->nonce, sizeof(asking->nonce));
    snprintf(inbox, sizeof(inbox), INBOX "%.*s.", INBOX_NAME, nats->id);
    memcpy(asking->inbox, inbox, INBOX_SIZE - SECURITY_NKEY_TEXT_SIZE);
    security_nkey_encode(SECURITY_NKEY_USER, key,
                         asking->inbox + INBOX_SIZE - SECURITY_NKEY_TEXT_SIZE);
    return asking;
}

void nats_callout_ask(struct nats_conn *conn, const struct nats_callout *callout, struct slice name,
                      bool is_silent)
{
    struct core *core = conn->home->core;
    struct budget *budget = reactor_budget(core_reactor(core));
    struct asking *asking = asking_new(conn, callout);
    bool is_made = asking != NULL;
    if (is_made) {
        text_add(&asking->name, name);
        is_made = nats_callout_describe(conn, callout, name, key_of(asking), &asking->text) &&
                  !asking->name.failed && budget_charge_passing(budget, asking->text.capacity * 2);
    }
    if (!is_made) {
        if (asking)
            asking_free(asking);
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    asking->charged = asking->text.capacity * 2;
    core_timer_cancel(core, &conn->timer);
    asking->login.is_silent = is_silent;
    nats_connect_wait(conn, &asking->login);
    asking->work = (struct core_work){.run = sign_run, .done = sign_done};
    core_work_submit(core, CORE_LANE_BULK, &asking->work);
}

/* --- opening and closing ---------------------------------------------------------------------- */

enum err nats_callout_open(struct nats *nats)
{
    struct nats_callouts *callouts = calloc(1, sizeof(*callouts));
    if (!callouts)
        return ERR_NO_MEMORY;
    map_init(&callouts->asked, core_random(reactor_core(nats->options.reactor, 0)));
    list_init(&callouts->desks);
    nats->callouts = callouts;
    return ERR_OK;
}

void nats_callout_close(struct nats *nats)
{
    struct nats_callouts *callouts = nats->callouts;
    struct exchange *exchange = callouts ? nats_exchange(nats) : NULL;
    struct asking *asking;
    struct list *node;
    size_t position = 0;
    if (!callouts)
        return;
    while ((asking = map_next(&callouts->asked, &position)) != NULL) {
        core_timer_cancel(nats->cores[0].core, &asking->timer);
        asking_free(asking);
    }
    while ((node = list_pop_front(&callouts->desks)) != NULL) {
        struct desk *desk = LIST_ENTRY(node, struct desk, node);
        core_task_cancel(&desk->task);
        exchange->ops->unsubscribe(exchange, &desk->service);
        exchange->ops->unwatch(exchange, &desk->watch);
        free(desk);
    }
    map_deinit(&callouts->asked);
    free(callouts);
}
