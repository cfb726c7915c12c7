// Stores the latest JWT of each creator who is not a configured user, and reauthorizes creators.
// SPDX-License-Identifier: Apache-2.0
//
// A JWT is stored in the catalogue with its signature blanked, so that it cannot be used to log in.
// The key is the account, a 0 byte and the user name. The value is:
//   u8 (1: issued by a callout, 0: presented by the client), then the JWT as header.claims.AAA...
#include "nats/maker.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "broker/account.h"
#include "broker/mandate.h"
#include "broker/subject.h"
#include "broker/table.h"
#include "nats/callout.h"
#include "nats/exchange.h"
#include "nats/resolver.h"
#include "nats/state.h"

#define MAKERS_MAX      100000
#define TOKEN_ARENA_MAX ((size_t)16 << 20)

struct maker {
    struct table_entry entry;
    struct slice value; /* points to bytes */
    uint8_t bytes[];
};

/* A JWT that is being stored. It takes effect before it is durable. */
struct learning {
    struct broker_call call;
    struct core_message message;
    struct nats *nats; /* NULL after nats_maker_close() */
    struct list node;
    struct slice key;
    struct slice value;
    uint8_t bytes[];
};

struct nats_makers {
    struct list learning;
};

/* --- the table -------------------------------------------------------------------------------- */

static enum err entry_new(struct core *core, struct slice key, struct slice value,
                          struct table_entry **out)
{
    struct maker *maker = broker_table_entry_new(core, sizeof(*maker) + value.size, key);
    if (!maker)
        return ERR_NO_MEMORY;
    memcpy(maker->bytes, value.data, value.size);
    maker->value = slice_make(maker->bytes, value.size);
    *out = &maker->entry;
    return ERR_OK;
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    return value.size < 2 || !memchr(key.data, 0, key.size) ? ERR_CORRUPT
                                                            : entry_new(core, key, value, out);
}

static void entry_encode(const struct table_entry *entry, struct text *out)
{
    text_add(out, CONTAINER_OF(entry, struct maker, entry)->value);
}

static const struct broker_table_kind table = {
    .id = BROKER_TABLE_MAKER,
    .prefix = "maker/",
    .what = "the tokens of stream and consumer creators",
    .count_max = MAKERS_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
};

const struct broker_module nats_maker_module = {.table = &table};

/* --- storing tokens --------------------------------------------------------------------------- */

static bool has_token(const struct security_principal *principal)
{
    return principal->login == SECURITY_LOGIN_JWT || principal->login == SECURITY_LOGIN_CALLOUT;
}

static void add_key(struct text *out, struct slice account, struct slice name)
{
    text_add(out, account);
    text_add(out, slice_make("", 1));
    text_add(out, name);
}

static void add_value(struct text *out, const struct security_principal *principal)
{
    struct slice token = nats_operator_token(principal);
    const uint8_t *dot = memrchr(token.data, '.', token.size);
    uint8_t is_vouched = principal->login == SECURITY_LOGIN_CALLOUT;
    size_t size = dot ? (size_t)(dot - token.data) + 1 : token.size;
    text_add(out, slice_make(&is_vouched, 1));
    text_add(out, slice_make(token.data, size));
    for (size_t i = size; i < token.size; i++)
        text_add_text(out, "A");
}

static int64_t issued_s(struct slice value)
{
    struct security_jwt jwt = {.issued_s = 0};
    struct arena arena;
    arena_init(&arena, TOKEN_ARENA_MAX);
    const char *why = security_jwt_decode(slice_make(value.data + 1, value.size - 1),
                                          SECURITY_JWT_USER, false, &arena, &jwt);
    int64_t found = why ? 0 : jwt.issued_s;
    arena_deinit(&arena);
    return found;
}

static enum err learn_prepare(struct broker_table_change *change, struct broker_call *call)
{
    const struct learning *learning = CONTAINER_OF(call, struct learning, call);
    struct table_entry *entry;
    enum err err =
        entry_new(broker_table_change_core(change), learning->key, learning->value, &entry);
    return err ? err : broker_table_change_put(change, entry);
}

static void learn_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &table, .prepare = learn_prepare};
    broker_table_serve(core, call, &request);
}

static void learn_done(struct broker_call *call)
{
    struct learning *learning = CONTAINER_OF(call, struct learning, call);
    if (call->err && learning->nats)
        log_error(learning->nats->options.logger, "nats",
                  "cannot store the creator's token; their background work stops: %s",
                  err_text(call->err));
    list_remove(&learning->node);
    free(learning);
}

/* Core 0. */
static void learn_run(struct core *core, struct core_message *message)
{
    struct learning *learning = CONTAINER_OF(message, struct learning, message);
    struct nats *nats = learning->nats;
    if (!nats->makers && (nats->makers = calloc(1, sizeof(*nats->makers))) != NULL)
        list_init(&nats->makers->learning);
    if (!nats->makers) {
        free(learning);
        return;
    }
    list_push_front(&nats->makers->learning, &learning->node);
    nats_exchange_accounts(nats_state_of(core));
    broker_call_to_owner(core, &learning->call, learn_serve);
}

static void learn(struct nats_conn *conn, struct slice key, struct slice value)
{
    struct core *core = conn->home->core;
    struct learning *learning = malloc(sizeof(*learning) + key.size + value.size);
    if (!learning)
        return; /* the background work pauses until its creator connects again */
    *learning = (struct learning){.call.done = learn_done,
                                  .message.run = learn_run,
                                  .nats = conn->home->nats,
                                  .key = slice_make(learning->bytes, key.size),
                                  .value = slice_make(learning->bytes + key.size, value.size)};
    memcpy(learning->bytes, key.data, key.size);
    memcpy(learning->bytes + key.size, value.data, value.size);
    list_init(&learning->node);
    if (core_id(core) == 0)
        learn_run(core, &learning->message);
    else
        core_send(core, 0, &learning->message);
}

/* Stores the client's JWT if it is new or newer. is_maker: the client is creating work now. */
static void look_at_token(struct nats_conn *conn, bool is_maker)
{
    const struct security_principal *principal = conn->principal;
    struct text key, value;
    if (!has_token(principal))
        return;
    text_init(&key);
    text_init(&value);
    add_key(&key, principal->account, principal->name);
    const struct maker *known =
        key.failed ? NULL
                   : broker_table_find(conn->home->core, BROKER_TABLE_MAKER, text_slice(&key));
    if (known || is_maker)
        add_value(&value, principal);
    if (value.size > 0 && !value.failed && !key.failed &&
        (!known || (!slice_equal(known->value, text_slice(&value)) &&
                    issued_s(text_slice(&value)) >= issued_s(known->value))))
        learn(conn, text_slice(&key), text_slice(&value));
    text_deinit(&key);
    text_deinit(&value);
}

void nats_maker_renew(struct nats_conn *conn)
{
    look_at_token(conn, false);
}

/* --- run-as identities ------------------------------------------------------------------------ */

bool nats_maker_is_named(const struct nats_conn *conn)
{
    return conn->home->is_guarded || conn->principal != &security_principal_anonymous;
}

void nats_maker_write(struct nats_conn *conn, struct slice subject, struct text *out)
{
    struct broker_caller caller;
    look_at_token(conn, true);
    broker_guard_caller(conn->principal, conn_peer_address(conn->conn), &caller);
    broker_mandate_write(&caller, subject, out);
}

/* --- authorization ---------------------------------------------------------------------------- */

static struct slice find_token(const struct nats_core *home, struct slice key)
{
    const struct nats_makers *makers = home->nats->makers;
    for (struct list *node = makers ? makers->learning.next : NULL;
         node && node != &makers->learning; node = node->next) {
        const struct learning *learning = LIST_ENTRY(node, struct learning, node);
        if (slice_equal(learning->key, key))
            return learning->value;
    }
    const struct maker *maker = broker_table_find(home->core, BROKER_TABLE_MAKER, key);
    return maker ? maker->value : SLICE_NULL;
}

static void resolved(struct core *core, struct nats_resolver_wait *wait)
{
    free(wait);
}

/* Fetches the JWT of an account that has had no login since startup, to check its creator. */
static void fetch_account(struct nats_core *home, const struct nats_verdict *verdict)
{
    struct nats_resolver_wait *wait = calloc(1, sizeof(*wait));
    if (!wait)
        return;
    memcpy(wait->account, verdict->account, sizeof(wait->account));
    wait->done = resolved;
    nats_resolver_ask(home->nats->resolver, home->core, wait);
}

static const struct security_principal *judge_token(struct nats_core *home,
                                                    const struct security_principal *maker,
                                                    const struct broker_mandate *mandate,
                                                    struct slice value)
{
    char address[INET6_ADDRSTRLEN] = "";
    memcpy(address, mandate->address.data, MIN(mandate->address.size, sizeof(address) - 1));
    struct nats_credentials given = {
        .jwt = slice_make(value.data + 1, value.size - 1),
        .address = slice_make(address, strlen(address) + 1),
        .now_ms = core_wall_ms(home->core),
    };
    bool is_vouched = value.data[0] != 0;
    if (is_vouched && !home->config->has_operator)
        return nats_callout_again(home->config, maker, &given).principal;
    struct nats_verdict verdict = nats_operator_judge(
        home->config, &given, NATS_OPERATOR_KNOWN | (is_vouched ? NATS_OPERATOR_VOUCHED : 0));
    if (verdict.lacks_account)
        fetch_account(home, &verdict);
    return verdict.principal;
}

/* The action that is checked against a creator's permissions. */
struct question {
    struct nats_core *home;
    struct slice account;
    struct broker_mandate mandate;
    struct slice adopted; /* stored name of a topic that becomes a stream, or null */
};

/* The owner of a stream must be allowed to read, write and delete its topic. */
static bool may_own(const struct question *question, const struct security_permissions *permissions)
{
    const struct security_principal user = {.account = question->account,
                                            .permissions = permissions};
    const struct broker_caller caller = {.principal = &user, .by_subjects = true};
    uint8_t memory[BROKER_GUARD_SUBJECT_SIZE];
    struct slice topic = question->adopted, prefix = question->home->nats->view_prefix;
    struct text deletion;
    if (broker_guard_subject_missing(question->home->core, &caller, topic, memory).data)
        return false;
    text_init(&deletion);
    text_add_text(&deletion, "$JS.API.STREAM.DELETE.");
    text_add(&deletion, broker_account_topic_plain(topic, memory));
    bool may = !deletion.failed && security_permissions_publish(permissions, text_slice(&deletion));
    text_deinit(&deletion);
    if (!may || broker_topic_name_is_hidden(topic)) /* an account's topic has no view subject */
        return may;
    return security_permissions_publish(
        permissions,
        broker_subject_view(prefix.data ? prefix : SLICE_LITERAL("kafka"), topic, -1, memory));
}

static bool permits(const struct question *question, const struct security_permissions *permissions)
{
    return question->adopted.data
               ? may_own(question, permissions)
               : security_permissions_publish(permissions, question->mandate.subject);
}

static int64_t judge_principal(const struct security_principal *principal,
                               const struct question *question)
{
    bool may_ask = principal && slice_equal(principal->account, question->account) &&
                   permits(question, principal->permissions);
    int64_t until_ms = may_ask && principal->expires_ms > 0 ? principal->expires_ms : INT64_MAX;
    security_principal_unref(principal);
    return may_ask ? until_ms : 0;
}

/* Checks a user defined in the configuration. The WebSocket view may define other users. */
static bool is_user(const struct nats_config *config, const struct question *question)
{
    struct slice name = question->mandate.name;
    if (config->token.data) /* all clients with the token are one user */
        return slice_equal_text(name, "token");
    const struct nats_user *user = nats_config_user(config, name);
    if (!user && config->no_auth_user && slice_equal(config->no_auth_user->name, name))
        user = config->no_auth_user; /* may be absent from this view's users */
    struct slice own =
        user && user->account ? user->account->name : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    return user && slice_equal(own, question->account) && permits(question, user->permissions);
}

static int64_t judge(const struct question *question)
{
    struct nats_core *home = question->home;
    const struct nats_config *config = home->config;
    const struct broker_mandate *mandate = &question->mandate;
    struct text key;
    if (!nats_config_needs_login(config))
        return INT64_MAX; /* there are no permissions to check */
    text_init(&key);
    add_key(&key, question->account, mandate->name);
    struct slice value = key.failed ? SLICE_NULL : find_token(home, text_slice(&key));
    text_deinit(&key);
    if (value.data && (config->has_operator || config->callout)) {
        const struct security_principal maker = {
            .login = SECURITY_LOGIN_CALLOUT, .account = question->account, .name = mandate->name};
        return judge_principal(judge_token(home, &maker, mandate, value), question);
    }
    return is_user(config, question) ||
                   (config->websocket_view && is_user(config->websocket_view, question))
               ? INT64_MAX
               : 0;
}

int64_t nats_maker_counts_until(struct nats_core *home, struct slice account, struct slice text)
{
    struct question question = {.home = home, .account = account};
    if (!broker_mandate_read(text, &question.mandate))
        return 0;
    /* Some stored identities have no subject to check. */
    return question.mandate.subject.data ? judge(&question) : INT64_MAX;
}

bool nats_maker_may_adopt(struct nats_core *home, struct slice account, struct slice mandate,
                          struct slice topic)
{
    struct question question = {.home = home, .account = account, .adopted = topic};
    if (!broker_mandate_read(mandate, &question.mandate))
        return !home->is_guarded && !nats_config_needs_login(home->config);
    return judge(&question) > core_wall_ms(home->core);
}

void nats_maker_close(struct nats *nats)
{
    struct list *node;
    while (nats->makers && (node = list_pop_front(&nats->makers->learning)) != NULL) {
        list_init(node);
        LIST_ENTRY(node, struct learning, node)->nats = NULL; /* the broker completes its call */
    }
    free(nats->makers);
}
