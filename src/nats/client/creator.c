// Stores the latest JWT of each creator who is not a configured user, and reauthorizes creators.
// SPDX-License-Identifier: Apache-2.0
//
// A JWT is stored in the catalogue with its signature blanked, so that it cannot be used to log in.
// The key is the account, a 0 byte and the user name. The value is:
//   u8 (1: issued by a callout, 0: presented by the client), then the JWT as header.claims.AAA...
#include "nats/client/creator.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "broker/account.h"
#include "broker/query_names.h"
#include "broker/run_as.h"
#include "broker/subject.h"
#include "broker/table.h"
#include "nats/auth/config_leaf.h"
#include "nats/client/callout.h"
#include "nats/client/stored_user.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/state.h"
#include "nats/resolver/resolver.h"

#define CREATORS_MAX    100000
#define EXPIRY_GRACE_MS 60000
#define TOKEN_ARENA_MAX ((size_t)16 << 20)
#define GROUP_SIZE_MAX  ((size_t)512 << 10) /* of the tokens in one change */
/* The table takes new creators up to this fraction of the budget. The catalogue or the registry
 * holds as much again. No token is deleted, because any message on any node may be a schedule that
 * needs it. */
#define MEMORY_SHARE 4

struct creator {
    struct table_entry entry;
    struct slice value; /* points to bytes */
    uint8_t bytes[];
};

/* A JWT that is being stored. It takes effect before it is durable. */
struct pending {
    struct broker_call call;
    struct core_message message;
    struct nats *nats; /* NULL after nats_creator_close() */
    struct list node;
    struct slice key;
    struct slice value;
    uint8_t bytes[];
};

struct nats_creators {
    struct list pending;
};

/* --- the table -------------------------------------------------------------------------------- */

static enum err entry_new(struct core *core, struct slice key, struct slice value,
                          struct table_entry **out)
{
    struct creator *creator = broker_table_entry_new(core, sizeof(*creator) + value.size, key);
    if (!creator)
        return ERR_NO_MEMORY;
    memcpy(creator->bytes, value.data, value.size);
    creator->value = slice_make(creator->bytes, value.size);
    *out = &creator->entry;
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
    text_add(out, CONTAINER_OF(entry, struct creator, entry)->value);
}

/* The registry exists in every cluster that has replicated streams. */
static bool entry_is_shared(struct core *core, const struct table_entry *entry)
{
    return broker_topic_find(core, BROKER_SCOPE_CLUSTER,
                             SLICE_LITERAL(BROKER_QUERY_NAMES_REGISTRY)) != NULL;
}

/* The compiled form of the table is the size of its entries. Runs on any thread. */
static enum err table_compile(struct core *core, const struct map *entries, const void *base,
                              void **out)
{
    const struct table_entry *entry;
    size_t *size = malloc(sizeof(*size));
    if (!size)
        return ERR_NO_MEMORY;
    *size = base ? *(const size_t *)base : 0;
    for (size_t position = 0; (entry = map_next(entries, &position));)
        *size += entry->size_bytes;
    *out = size;
    return ERR_OK;
}

static bool table_is_full(struct core *core, size_t added_size)
{
    const size_t *size = broker_table_now(core, BROKER_TABLE_MAKER)->compiled;
    return *size + added_size >= reactor_budget(core_reactor(core))->size_max / MEMORY_SHARE;
}

/* The creator may have logged in at another node with fewer permissions. */
static void table_adopted(struct core *core)
{
    struct nats_core *home = nats_state_of(core);
    if (home && home->bus && home->bus->is_used)
        nats_bus_accounts_changed(home);
}

static void table_replaced(struct core *core, enum broker_table_id id)
{
    if (id == BROKER_TABLE_SCRAM || id == BROKER_TABLE_PASSWORD)
        nats_stored_user_changed(core);
}

static const struct broker_table_kind table = {
    .id = BROKER_TABLE_MAKER,
    .prefix = "maker/",
    .what = "the tokens of stream and consumer creators",
    .count_max = CREATORS_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
    .compile = table_compile,
    .release = free,
    .is_shared = entry_is_shared,
    .adopted = table_adopted,
    .replaced = table_replaced,
};

const struct broker_module nats_creator_module = {.table = &table};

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
    uint8_t by_callout = principal->login == SECURITY_LOGIN_CALLOUT;
    size_t size = dot ? (size_t)(dot - token.data) + 1 : token.size;
    text_add(out, slice_make(&by_callout, 1));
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

static bool is_stored(const struct broker_table_change *change, const struct pending *pending)
{
    const struct creator *known = broker_table_change_find(change, pending->key);
    return known && slice_equal(known->value, pending->value);
}

/* A known creator's newer token is always stored, because it may grant less. */
static bool is_admitted(const struct broker_table_change *change, const struct pending *pending,
                        size_t added_size)
{
    return broker_table_change_find(change, pending->key) ||
           !table_is_full(broker_table_change_core(change), added_size);
}

static enum err token_put(struct broker_table_change *change, const struct pending *pending,
                          size_t *added_size)
{
    struct table_entry *entry;
    enum err err =
        entry_new(broker_table_change_core(change), pending->key, pending->value, &entry);
    if (err)
        return err;
    *added_size += entry->size_bytes;
    return broker_table_change_put(change, entry);
}

/* A change also stores the later tokens, whose own calls then have nothing to do. With a sync for
 * each token, they would wait in memory without a bound. */
static enum err save_prepare(struct broker_table_change *change, struct broker_call *call)
{
    const struct pending *own = CONTAINER_OF(call, struct pending, call);
    size_t added_size = 0;
    if (is_stored(change, own))
        return ERR_OK;
    if (!is_admitted(change, own, 0))
        return ERR_NO_MEMORY;
    enum err err = token_put(change, own, &added_size);
    for (const struct list *node = own->node.prev;
         !err && own->nats && node != &own->nats->creators->pending && added_size < GROUP_SIZE_MAX;
         node = node->prev) {
        const struct pending *later = LIST_ENTRY(node, const struct pending, node);
        if (!is_stored(change, later) && is_admitted(change, later, added_size))
            err = token_put(change, later, &added_size);
    }
    return err;
}

static void save_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &table, .prepare = save_prepare};
    broker_table_serve(core, call, &request);
}

static void save_done(struct broker_call *call)
{
    struct pending *pending = CONTAINER_OF(call, struct pending, call);
    list_remove(&pending->node);
    if (call->err && pending->nats) {
        log_error(pending->nats->options.logger, "nats",
                  "cannot store the creator's token; their background work stops: %s",
                  call->err == ERR_NO_MEMORY ? "the tokens of creators need a larger 'memory'"
                                             : err_text(call->err));
        nats_bus_accounts_changed(&pending->nats->cores[0]); /* it has used the pending token */
    }
    if (pending->nats)
        nats_bus_accounts_changed_elsewhere(&pending->nats->cores[0]);
    free(pending);
}

/* Core 0. */
static void save_run(struct core *core, struct core_message *message)
{
    struct pending *pending = CONTAINER_OF(message, struct pending, message);
    struct nats *nats = pending->nats;
    if (!nats->creators && (nats->creators = calloc(1, sizeof(*nats->creators))) != NULL)
        list_init(&nats->creators->pending);
    if (!nats->creators) {
        free(pending);
        return;
    }
    list_push_front(&nats->creators->pending, &pending->node);
    nats_bus_accounts_changed(nats_state_of(core));
    broker_call_to_owner(core, &pending->call, save_serve);
}

static void save(struct nats_conn *conn, struct slice key, struct slice value)
{
    struct core *core = conn->home->core;
    struct pending *pending = malloc(sizeof(*pending) + key.size + value.size);
    if (!pending)
        return; /* the background work pauses until its creator connects again */
    *pending =
        (struct pending){.call.done = save_done, .message.run = save_run, .nats = conn->home->nats};
    pending->key = slice_make(memcpy(pending->bytes, key.data, key.size), key.size);
    pending->value =
        slice_make(memcpy(pending->bytes + key.size, value.data, value.size), value.size);
    list_init(&pending->node);
    if (core_id(core) == 0)
        save_run(core, &pending->message);
    else
        core_send(core, 0, &pending->message);
}

/* Stores the client's JWT if it is newer than the stored one. If none is stored, does so only if
 * is_creator is set, which means that the client is creating background work now. */
static void update_token(struct nats_conn *conn, bool is_creator)
{
    const struct security_principal *principal = conn->principal;
    struct text key, value;
    if (!has_token(principal))
        return;
    text_init(&key);
    text_init(&value);
    add_key(&key, principal->account, principal->name);
    const struct creator *known =
        key.failed ? NULL
                   : broker_table_find(conn->home->core, BROKER_TABLE_MAKER, text_slice(&key));
    if (known || is_creator)
        add_value(&value, principal);
    if (value.size > 0 && !value.failed && !key.failed &&
        (!known || (!slice_equal(known->value, text_slice(&value)) &&
                    issued_s(text_slice(&value)) >= issued_s(known->value))))
        save(conn, text_slice(&key), text_slice(&value));
    text_deinit(&key);
    text_deinit(&value);
}

void nats_creator_renew(struct nats_conn *conn)
{
    update_token(conn, false);
}

/* --- run-as identities ------------------------------------------------------------------------ */

bool nats_creator_is_tracked(const struct nats_conn *conn)
{
    return conn->home->is_guarded || conn->principal != &security_principal_anonymous;
}

void nats_creator_write_identity(const struct nats_conn *conn, struct slice subject,
                                 struct text *out)
{
    struct broker_caller caller;
    broker_authorizer_caller(conn->principal, conn_peer_address(conn->conn), &caller);
    broker_run_as_format(&caller, subject, out);
}

void nats_creator_write(struct nats_conn *conn, struct slice subject, struct text *out)
{
    update_token(conn, true);
    nats_creator_write_identity(conn, subject, out);
}

/* --- authorization ---------------------------------------------------------------------------- */

static struct slice find_token(const struct nats_core *home, struct slice key)
{
    /* The other cores learn of a token once it is stored. */
    const struct nats_creators *creators = core_id(home->core) == 0 ? home->nats->creators : NULL;
    for (struct list *node = creators ? creators->pending.next : NULL;
         node && node != &creators->pending; node = node->next) {
        const struct pending *pending = LIST_ENTRY(node, struct pending, node);
        if (slice_equal(pending->key, key))
            return pending->value;
    }
    const struct creator *creator = broker_table_find(home->core, BROKER_TABLE_MAKER, key);
    return creator ? creator->value : SLICE_NULL;
}

static void resolved(struct core *core, struct nats_resolver_wait *wait)
{
    free(wait);
}

/* Fetches the JWT of an account that has had no login since startup, to check its creator. */
static void fetch_account(struct nats_core *home, const struct nats_auth_result *auth)
{
    struct nats_resolver_wait *wait = calloc(1, sizeof(*wait));
    if (!wait)
        return;
    memcpy(wait->account, auth->account, sizeof(wait->account));
    wait->done = resolved;
    nats_resolver_request(home->nats->resolver, home->core, wait);
}

static const struct security_principal *authorize_token(struct nats_core *home,
                                                        const struct security_principal *creator,
                                                        const struct broker_run_as *run_as,
                                                        struct slice value, int64_t age_ms)
{
    char address[INET6_ADDRSTRLEN] = "";
    memcpy(address, run_as->address.data, MIN(run_as->address.size, sizeof(address) - 1));
    struct nats_credentials given = {
        .jwt = slice_make(value.data + 1, value.size - 1),
        .address = slice_make(address, strlen(address) + 1),
        .now_ms = core_wall_ms(home->core) - age_ms,
        .os = core_os(home->core),
        .zones = &home->zones,
    };
    bool by_callout = value.data[0] != 0;
    if (by_callout && !home->config->has_operator)
        return nats_callout_reauthenticate(home->config, creator, &given).principal;
    struct nats_auth_result auth = nats_operator_authenticate(
        home->config, &given, NATS_OPERATOR_KNOWN | (by_callout ? NATS_OPERATOR_BY_CALLOUT : 0));
    if (auth.lacks_account)
        fetch_account(home, &auth);
    return auth.principal;
}

/* The action that is checked against a creator's permissions. */
struct query {
    struct nats_core *home;
    struct slice account;
    struct broker_run_as run_as;
    struct slice token;   /* in the form of the table's values; null: that of the table applies */
    struct slice adopted; /* stored name of a topic that becomes a stream, or null */
    int64_t age_ms;       /* a token is checked as it was this long ago */
    struct broker_authorizer_binding *binding; /* subjects that the user wants to bind, or NULL */
};

/* The owner of a stream must be allowed to read, write and delete its topic. */
static bool may_own(const struct query *query, const struct security_permissions *permissions)
{
    const struct security_principal user = {.account = query->account, .permissions = permissions};
    const struct broker_caller caller = {.principal = &user, .by_subjects = true};
    uint8_t memory[BROKER_AUTHORIZER_SUBJECT_SIZE];
    struct slice topic = query->adopted, prefix = query->home->nats->view_prefix;
    struct text deletion;
    if (broker_authorizer_subject_missing(query->home->core, &caller, topic, memory).data)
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

static bool permits(const struct query *query, const struct security_permissions *permissions)
{
    if (query->binding)
        return broker_authorizer_binding_permits(query->binding, permissions);
    return query->adopted.data ? may_own(query, permissions)
                               : security_permissions_publish(permissions, query->run_as.subject);
}

static int64_t authorize_principal(const struct security_principal *principal,
                                   const struct query *query)
{
    bool is_allowed = principal && slice_equal(principal->account, query->account) &&
                      permits(query, principal->permissions);
    int64_t until_ms = is_allowed && principal->expires_ms > 0 ? principal->expires_ms : INT64_MAX;
    security_principal_unref(principal);
    return is_allowed ? until_ms : 0;
}

/* Checks a configured or a stored user. The WebSocket view may define other users. */
static bool is_user(const struct nats_config *config, const struct query *query)
{
    struct slice name = query->run_as.name;
    if (config->token.data) /* all clients with the token are one user */
        return slice_equal_text(name, "token");
    if (nats_stored_user_find(query->home->core, config, name))
        return slice_equal_text(query->account, SECURITY_ACCOUNT_GLOBAL) &&
               permits(query, config->default_permissions);
    const struct nats_user *user = nats_config_user(config, name);
    if (!user && config->no_auth_user && slice_equal(config->no_auth_user->name, name))
        user = config->no_auth_user; /* may be absent from this view's users */
    struct slice own =
        user && user->account ? user->account->name : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    return user && slice_equal(own, query->account) && permits(query, user->permissions);
}

static int64_t authorize(const struct query *query)
{
    struct nats_core *home = query->home;
    const struct nats_config *config = home->config;
    const struct broker_run_as *run_as = &query->run_as;
    struct text key;
    if (!nats_config_needs_login(config))
        return INT64_MAX; /* there are no permissions to check */
    text_init(&key);
    add_key(&key, query->account, run_as->name);
    struct slice value =
        query->token.data || key.failed ? query->token : find_token(home, text_slice(&key));
    text_deinit(&key);
    if (value.data && (config->has_operator || config->callout)) {
        const struct security_principal creator = {
            .login = SECURITY_LOGIN_CALLOUT, .account = query->account, .name = run_as->name};
        return authorize_principal(authorize_token(home, &creator, run_as, value, query->age_ms),
                                   query);
    }
    if (slice_equal(run_as->name, security_principal_anonymous.name) &&
        nats_config_leaf_has_anonymous(config, query->account))
        return INT64_MAX;
    for (size_t i = 0; i < NATS_KIND_COUNT; i++)
        if (config->views[i] && is_user(config->views[i], query))
            return INT64_MAX;
    return is_user(config, query) ? INT64_MAX : 0;
}

int64_t nats_creator_authorized_until(struct nats_core *home, struct slice account,
                                      struct slice text)
{
    struct query query = {.home = home, .account = account};
    if (!broker_run_as_parse(text, &query.run_as))
        return 0;
    /* Some stored identities have no subject to check. */
    return query.run_as.subject.data ? authorize(&query) : INT64_MAX;
}

/* The size of the run-as identity in four bytes, that identity, and the token if there is one. */
void nats_creator_write_portable(struct nats_conn *conn, struct slice subject, struct text *out)
{
    CHECK(out->size == 0);
    text_add(out, SLICE_LITERAL("size"));
    nats_creator_write_identity(conn, subject, out);
    if (!out->failed)
        be32_put(out->data, (uint32_t)out->size - 4);
    if (has_token(conn->principal))
        add_value(out, conn->principal);
}

struct slice nats_creator_identity(struct slice portable)
{
    return portable.size >= 4 && be32_get(portable.data) <= portable.size - 4
               ? slice_make(portable.data + 4, be32_get(portable.data))
               : SLICE_NULL;
}

struct slice nats_creator_check_portable(struct nats_core *home, struct slice account,
                                         struct slice portable)
{
    struct slice identity = nats_creator_identity(portable);
    struct query query = {.home = home, .account = account};
    if (!identity.data || !broker_run_as_parse(identity, &query.run_as) ||
        !query.run_as.subject.data)
        return SLICE_NULL;
    if (portable.size > identity.size + 4)
        query.token = slice_make(identity.data + identity.size, portable.size - identity.size - 4);
    /* The expiry of a token ends a connection, and that is what makes its will due. */
    for (; query.age_ms <= (query.token.data ? EXPIRY_GRACE_MS : 0);
         query.age_ms += EXPIRY_GRACE_MS)
        if (authorize(&query) > core_wall_ms(home->core) - query.age_ms)
            return identity;
    return SLICE_NULL;
}

bool nats_creator_may_adopt(struct nats_core *home, struct slice account, struct slice run_as,
                            struct slice topic)
{
    struct query query = {.home = home, .account = account, .adopted = topic};
    if (!broker_run_as_parse(run_as, &query.run_as))
        return !home->is_guarded && !nats_config_needs_login(home->config);
    return authorize(&query) > core_wall_ms(home->core);
}

enum err nats_creator_check_binding(struct core *core, struct broker_authorizer_binding *binding)
{
    struct query query = {
        .home = nats_state_of(core), .account = binding->account, .binding = binding};
    const struct nats_config *config = query.home->config;
    if (!broker_run_as_parse(binding->run_as, &query.run_as))
        return ERR_ACCESS;
    if (authorize(&query) > core_wall_ms(core))
        return ERR_OK;
    if (config->has_operator || config->callout) {
        /* Every valid login may bind no subjects. */
        query.binding = &(struct broker_authorizer_binding){.subject_count = 0};
        return authorize(&query) > core_wall_ms(core) ? ERR_ACCESS : ERR_AGAIN;
    }
    if (!config->no_auth_user)
        return ERR_ACCESS;
    query.run_as.name = config->no_auth_user->name; /* anyone can subscribe as this user */
    return is_user(config, &query) ? ERR_OK : ERR_ACCESS;
}

void nats_creator_close(struct nats *nats)
{
    struct list *node;
    while (nats->creators && (node = list_pop_front(&nats->creators->pending)) != NULL) {
        list_init(node);
        LIST_ENTRY(node, struct pending, node)->nats = NULL; /* the broker completes its call */
    }
    free(nats->creators);
}
