// Checks the credentials of an HTTP request, and the passwords of PostgreSQL clients.
// SPDX-License-Identifier: Apache-2.0
#include "server/login.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <strings.h>

#include "http/admin/session.h"
#include "kafka/users.h"
#include "lib/base/base64.h"
#include "lib/base/hash.h"
#include "lib/reactor/core_work.h"
#include "nats/client/stored_user.h"
#include "server/login_attempt.h"
#include "server/settings/settings.h"
#include "server/settings/settings_setup.h"
#include "state/audit/audit.h"

/* An HTTP login does not consult the callout, so it must not admit a user for whom the callout
 * decides. Returns the principal, or releases it and returns NULL. */
static const struct security_principal *
unless_callout(const struct nats_config *config, const struct security_principal *take_principal)
{
    const struct security_principal *principal = take_principal;
    if (!principal || !config->callout || !nats_login_has_moved(principal, config))
        return principal;
    security_principal_unref(principal);
    return NULL;
}

/* --- completion ------------------------------------------------------------------------------- */

void server_login_attempt_free(struct server_login_attempt *attempt)
{
    core_timer_cancel(reactor_core(attempt->login->reactor, 0), &attempt->timer);
    list_remove(&attempt->node);
    security_sasl_deinit(&attempt->sasl);
    nats_config_unref(attempt->config);
    explicit_bzero(attempt->text, sizeof(attempt->text));
    free(attempt);
}

static void attempt_end(struct server_login_attempt *attempt, bool is_throttled)
{
    attempt->ops->end(attempt, is_throttled);
    server_login_attempt_free(attempt);
}

static struct slice address_of(const struct sockaddr_storage *peer, char out[INET6_ADDRSTRLEN])
{
    const char *text = NULL;
    if (peer->ss_family == AF_INET)
        text = inet_ntop(AF_INET, &((const struct sockaddr_in *)peer)->sin_addr, out,
                         INET6_ADDRSTRLEN);
    else if (peer->ss_family == AF_INET6)
        text = inet_ntop(AF_INET6, &((const struct sockaddr_in6 *)peer)->sin6_addr, out,
                         INET6_ADDRSTRLEN);
    return text ? slice_text(text) : SLICE_LITERAL("unknown");
}

/* Logs and audits a failed login, without the password. */
static void report_failure(struct core *core, const struct server_login_attempt *attempt)
{
    char memory[INET6_ADDRSTRLEN];
    struct slice address = address_of(&attempt->peer, memory);
    struct slice name = attempt->given.user;
    const char *why =
        name.data ? "Invalid username or password" : "the request has no user name and password";
    log_info(core_logger(core), attempt->ops->room, "login failed: %s user=%.*s peer=%.*s", why,
             (int)MIN(name.size, (size_t)256), name.data ? (const char *)name.data : "",
             (int)address.size, (const char *)address.data);
    if (!audit_is_on(core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    audit_begin(w, "refusal", attempt->ops->api, SLICE_LITERAL("ANONYMOUS"));
    json_string(w, "address", address);
    json_string_nonnull(w, "user", name);
    json_text(w, "reason", why);
    audit_refusal(core, w);
}

static void delay_end(void *arg)
{
    attempt_end(arg, false);
}

static void fail_now(struct core *core, struct core_timer *timer)
{
    delay_end(CONTAINER_OF(timer, struct server_login_attempt, timer));
}

/* Sends the failure a fixed time after the request arrived, however long the check took, so that
 * the timing does not reveal the reason. */
static void fail(struct server_login_attempt *attempt, uint64_t delay_ms)
{
    struct core *core = reactor_core(attempt->login->reactor, 0);
    uint64_t until_ns = attempt->began_ns + delay_ms * 1000000;
    report_failure(core, attempt);
    if (core_now_ns(core) >= until_ns || attempt->login->is_stopping ||
        !attempt->ops->delay(attempt)) {
        attempt_end(attempt, false);
        return;
    }
    core_timer_set(core, &attempt->timer, until_ns);
    list_push_back(&attempt->login->delayed, &attempt->node);
}

static void finish(struct server_login_attempt *attempt)
{
    if (!attempt->is_nats && attempt->next == SECURITY_SASL_DONE)
        attempt->principal = security_principal_new(
            &(struct security_principal_options){.login = attempt->sasl.login,
                                                 .account = attempt->sasl.account,
                                                 .name = attempt->sasl.name});
    struct core *core = reactor_core(attempt->login->reactor, 0);
    const struct security_throttle_login login = {
        .peer = &attempt->peer,
        .user = attempt->given.auth_token.data ? SLICE_NULL : attempt->given.user,
        .is_correct = attempt->principal != NULL,
        .now_ns = core_now_ns(core),
        .random = core_random(core)};
    unsigned delay_ms;
    if (!security_throttle_count(&attempt->login->throttle, &login, &delay_ms)) {
        security_principal_unref(attempt->principal);
        attempt->principal = NULL;
        attempt_end(attempt, true);
    } else if (attempt->principal) {
        attempt_end(attempt, false);
    } else {
        fail(attempt, MAX(attempt->login->failure_delay_ms, delay_ms));
    }
}

/* --- password check on a worker thread -------------------------------------------------------- */

static void attempt_run(struct core_work *work)
{
    struct server_login_attempt *attempt = CONTAINER_OF(work, struct server_login_attempt, work);
    bool is_scram = attempt->sasl.mechanism != SECURITY_SASL_PLAIN;
    if (is_scram || !attempt->is_nats)
        attempt->next = security_sasl_work(&attempt->sasl);
    /* With SCRAM, given has the stored password, which the client must have proved to know. */
    if (attempt->is_nats && (!is_scram || attempt->next == SECURITY_SASL_DONE))
        attempt->principal = unless_callout(
            attempt->config, nats_login_authenticate(attempt->config, &attempt->given));
}

/* Uses at most half of the worker threads: hashing is slow, and other work shares them. */
static void work_next(struct core *core, struct server_login *login)
{
    bool is_full = login->working_count >= core_work_threads(core) / 2;
    struct list *node = is_full ? NULL : list_pop_front(&login->waiting);
    if (!node)
        return;
    login->working_count++;
    core_work_submit(core, CORE_LANE_COMPUTE,
                     &LIST_ENTRY(node, struct server_login_attempt, node)->work);
}

static void attempt_done(struct core *core, struct core_work *work)
{
    struct server_login_attempt *attempt = CONTAINER_OF(work, struct server_login_attempt, work);
    struct server_login *login = attempt->login;
    login->working_count--;
    attempt->is_checking = false;
    work_next(core, login);
    if (attempt->reloads != login->reloads && attempt->ops->repeat)
        attempt->ops->repeat(attempt);
    else
        finish(attempt);
}

void server_login_attempt_continue(struct server_login_attempt *attempt)
{
    struct server_login *login = attempt->login;
    if (attempt->next != SECURITY_SASL_WORK) {
        finish(attempt);
        return;
    }
    attempt->is_checking = true;
    list_push_back(&login->waiting, &attempt->node);
    work_next(reactor_core(login->reactor, 0), login);
}

struct server_login_attempt *server_login_attempt_new(struct server_login *login,
                                                      const struct server_login_attempt_ops *ops,
                                                      void *client)
{
    struct server_login_attempt *attempt = calloc(1, sizeof(*attempt));
    if (!attempt)
        return NULL;
    attempt->ops = ops;
    attempt->client = client;
    attempt->work = (struct core_work){.run = attempt_run, .done = attempt_done};
    attempt->login = login;
    attempt->began_ns = core_now_ns(reactor_core(login->reactor, 0));
    attempt->reloads = login->reloads;
    attempt->config = nats_config_now(login->nats);
    list_init(&attempt->node);
    core_timer_init(&attempt->timer, fail_now);
    return attempt;
}

/* --- credentials ------------------------------------------------------------------------------ */

/* Returns a nonzero fingerprint of a stored secret, by which a session notices a change. */
static uint64_t stamp_of(struct slice secret)
{
    static const uint64_t key[2];
    return hash_siphash(key, slice_or_empty(secret)) | 1;
}

/* Finds a Kafka user. As on the Kafka port, a user counts as unknown while its account is missing
 * from the configuration, is the system account, or belongs to an operator. */
static void credential_find(const struct server_login *login, struct slice name,
                            struct security_credential *out)
{
    struct nats_config *config = nats_config_now(login->nats);
    kafka_password_find(reactor_core(login->reactor, 0), name, out);
    /* The password of the nodes is only for the controller and replication ports. */
    if (slice_equal_text(name, SERVER_SETTINGS_SETUP_USER) ||
        (out->keys && login->ignores_stored_users))
        *out = (struct security_credential){.password = SLICE_NULL};
    for (size_t i = 0; i < login->user_count; i++)
        if (slice_equal(login->users[i].name, name))
            *out = (struct security_credential){.password = login->users[i].password};
    if (out->account.data && (config->has_operator || !nats_config_account(config, out->account) ||
                              slice_equal(out->account, config->system_account)))
        *out = (struct security_credential){.password = SLICE_NULL};
    nats_config_unref(config);
}

/* Returns 0 if the user does not exist. */
static uint64_t credential_stamp(const struct security_credential *credential)
{
    const struct security_scram_keys *keys = credential->keys;
    if (credential->password.data)
        return stamp_of(credential->password);
    return keys ? stamp_of(slice_make(keys->stored_key, security_scram_key_size(keys->hash))) : 0;
}

/* Parses "Basic " followed by name:password in Base64. */
static bool read_basic(struct slice authorization, struct server_login_attempt *attempt)
{
    struct slice text = authorization;
    size_t size;
    if (text.size < 6 || strncasecmp((const char *)text.data, "basic ", 6) != 0)
        return false;
    text = slice_make(text.data + 6, text.size - 6);
    if (text.size > SERVER_LOGIN_TEXT_SIZE_MAX ||
        !base64_read(text, BASE64_PADDED, attempt->text + 1, &size))
        return false;
    uint8_t *colon = memchr(attempt->text + 1, ':', size);
    if (!colon || memchr(attempt->text + 1, 0, size))
        return false;
    *colon = 0;
    attempt->given.user = slice_make(attempt->text + 1, (size_t)(colon - attempt->text) - 1);
    attempt->given.pass = slice_make(colon + 1, size - attempt->given.user.size - 1);
    return true;
}

/* Parses "Bearer TOKEN", where TOKEN is the NATS token. */
static bool read_bearer(struct slice authorization, struct server_login_attempt *attempt)
{
    size_t size = authorization.size - 7;
    if (authorization.size <= 7 || size > SERVER_LOGIN_TEXT_SIZE_MAX ||
        strncasecmp((const char *)authorization.data, "bearer ", 7) != 0)
        return false;
    attempt->given.auth_token =
        slice_make(memcpy(attempt->text, authorization.data + 7, size), size);
    return true;
}

/* If NATS clients need a certificate in addition to the token, HTTP clients do too. */
static bool accepts_token(const struct server_login_attempt *attempt)
{
    return attempt->config->token.data && attempt->login->has_nats &&
           (attempt->login->nats_asks_names || attempt->has_certificate);
}

static void check_token(struct server_login_attempt *attempt, struct slice token)
{
    attempt->is_nats = true;
    attempt->given.auth_token = token;
    attempt->stamp = stamp_of(attempt->config->token);
    attempt->next = SECURITY_SASL_WORK;
    server_login_attempt_continue(attempt);
}

/* Returns the user that the client certificate maps to on the NATS or a Kafka port, or NULL if a
 * certificate alone does not authenticate a client there. */
static const struct security_principal *certificate_user(const struct server_login *login,
                                                         struct nats_config *config,
                                                         const struct ssl_st *ssl,
                                                         struct security_tls *tls)
{
    const struct security_principal *principal = NULL;
    struct security_principal_options options = {.login = SECURITY_LOGIN_CERTIFICATE,
                                                 .name = security_principal_anonymous.name};
    struct text name;
    if (!ssl)
        return NULL;
    if (!login->has_kafka && !nats_config_needs_login(config))
        return security_principal_new(&options);
    if (login->has_nats && config->tls.maps)
        principal = unless_callout(config, nats_login_certificate(config, ssl, SLICE_NULL));
    text_init(&name);
    if (!principal && login->has_kafka_names && security_tls_user(tls, ssl, &name) == ERR_OK &&
        security_principal_name_is_valid(text_slice(&name))) {
        options.name = text_slice(&name);
        principal = security_principal_new(&options);
    }
    text_deinit(&name);
    return principal;
}

const struct security_principal *server_login_attempt_guest(const struct server_login *login,
                                                            const struct ssl_st *ssl,
                                                            struct security_tls *tls)
{
    struct nats_config *config = nats_config_now(login->nats);
    const struct security_principal *principal = certificate_user(login, config, ssl, tls);
    bool is_open =
        login->kafka_is_open || (login->nats_asks_names && !nats_config_needs_login(config));
    /* no_auth_user replaces no certificate, and the implicit one applies only beside NATS's port.
     */
    bool has_guests = login->nats_asks_names || (login->has_nats ? ssl != NULL : !config->is_open);
    if (!principal && is_open)
        principal = &security_principal_anonymous;
    else if (!principal && has_guests)
        principal = unless_callout(config, nats_login_no_auth_user(config));
    nats_config_unref(config);
    return principal;
}

bool server_login_attempt_has_password(const struct server_login *login, struct slice name)
{
    struct nats_config *config = nats_config_now(login->nats);
    const struct nats_user *user = nats_config_user(config, name);
    struct security_credential credential;
    credential_find(login, name, &credential);
    bool has_password = user ? user->password.size > 0
                             : credential.password.data || credential.keys ||
                                   (config->token.data && slice_equal_text(name, "token"));
    nats_config_unref(config);
    return has_password;
}

/* Browsers and PostgreSQL clients send only a user name and a password, so the NATS token is
 * accepted as the password of the user "token". */
static bool is_token(const struct server_login_attempt *attempt,
                     const struct security_credential *credential)
{
    return slice_equal_text(attempt->given.user, "token") && !credential->password.data &&
           !credential->keys && accepts_token(attempt);
}

void server_login_attempt_find(struct server_login_attempt *attempt,
                               struct security_credential *out)
{
    const struct nats_user *user = nats_config_user(attempt->config, attempt->given.user);
    credential_find(attempt->login, attempt->given.user, out);
    attempt->is_nats = user || is_token(attempt, out);
    attempt->stamp = credential_stamp(out);
    if (!attempt->is_nats)
        return;
    struct slice secret = user ? user->password : attempt->config->token;
    *(user ? &attempt->given.pass : &attempt->given.auth_token) = secret;
    *out = (struct security_credential){.password = secret.size > 0 ? secret : SLICE_NULL};
    attempt->stamp = stamp_of(user ? user->name : secret);
}

void server_login_attempt_check(struct server_login_attempt *attempt)
{
    struct slice name = attempt->given.user;
    struct security_credential credential;
    struct slice message = slice_make(attempt->text, 2 + name.size + attempt->given.pass.size);
    attempt->is_nats = nats_config_user(attempt->config, name) != NULL;
    attempt->next = SECURITY_SASL_WORK;
    if (attempt->is_nats) /* nats_login_renew() compares the passwords itself */
        attempt->stamp = stamp_of(name);
    else
        attempt->next = security_sasl_step(&attempt->sasl, message);
    if (attempt->next == SECURITY_SASL_LOOKUP) {
        credential_find(attempt->login, name, &credential);
        if (is_token(attempt, &credential)) {
            check_token(attempt, attempt->given.pass);
            return;
        }
        attempt->stamp = credential_stamp(&credential);
        attempt->next = security_sasl_set_credential(&attempt->sasl, &credential);
    }
    server_login_attempt_continue(attempt);
}

/* --- HTTP ------------------------------------------------------------------------------------- */

static bool http_delay(struct server_login_attempt *attempt)
{
    if (!admin_peer(attempt->client))
        return false;
    admin_watch(attempt->client, &(struct admin_watch){.gone = delay_end, .arg = attempt});
    return true;
}

static void http_end(struct server_login_attempt *attempt, bool is_throttled)
{
    struct admin_call *call = attempt->client;
    admin_session_set_stamp(call, attempt->stamp);
    if (is_throttled)
        admin_answer(call, 429, SLICE_LITERAL("too many logins have failed; try again later\n"));
    else
        admin_admit(call, attempt->principal);
}

static void http_check(struct server_login_attempt *attempt, struct slice authorization)
{
    security_sasl_init(&attempt->sasl,
                       &(struct security_sasl_options){.mechanism = SECURITY_SASL_PLAIN});
    if (read_basic(authorization, attempt))
        server_login_attempt_check(attempt);
    else if (accepts_token(attempt) && read_bearer(authorization, attempt))
        check_token(attempt, attempt->given.auth_token);
    else
        finish(attempt);
}

static void http_repeat(struct server_login_attempt *outdated)
{
    struct admin_call *call = outdated->client;
    struct server_login_attempt *attempt =
        server_login_attempt_new(outdated->login, outdated->ops, call);
    if (attempt) {
        attempt->peer = outdated->peer;
        attempt->has_certificate = outdated->has_certificate;
    }
    security_principal_unref(outdated->principal);
    server_login_attempt_free(outdated);
    if (attempt)
        http_check(attempt, admin_http_field(admin_request(call), "authorization"));
    else
        admin_answer(call, 503, SLICE_LITERAL("out of memory\n"));
}

void server_login(void *arg, struct slice authorization, struct admin_call *call)
{
    static const struct server_login_attempt_ops ops = {"http", "HTTP", http_delay, http_end,
                                                        http_repeat};
    struct server_login *login = arg;
    if (!authorization.data) {
        admin_admit(call,
                    server_login_attempt_guest(login, admin_verified_tls(call), admin_tls(call)));
        return;
    }
    struct server_login_attempt *attempt = server_login_attempt_new(login, &ops, call);
    if (!attempt) {
        admin_answer(call, 503, SLICE_LITERAL("out of memory\n"));
        return;
    }
    if (admin_peer(call))
        attempt->peer = *admin_peer(call);
    attempt->has_certificate = admin_verified_tls(call) != NULL;
    http_check(attempt, authorization);
}

/* --- users ------------------------------------------------------------------------------------ */

enum err server_login_set_users(struct server_login *login, const struct server_settings *settings)
{
    const struct conf_value *block = login->has_kafka ? NULL : settings->kafka_users;
    size_t count = 0;
    arena_deinit(&login->arena);
    arena_init(&login->arena, 0);
    login->user_count = 0;
    if (!block)
        return ERR_OK;
    for (const struct conf_pair *pair = block->pairs; pair; pair = pair->next)
        count++;
    login->users = arena_alloc_array(&login->arena, count + 1, sizeof(*login->users));
    if (!login->users)
        return ERR_NO_MEMORY;
    for (const struct conf_pair *pair = block->pairs; pair; pair = pair->next) {
        if (!security_principal_name_is_valid(pair->key) || pair->value.text.size == 0)
            continue;
        struct kafka_sasl_user user = {.name = arena_copy(&login->arena, pair->key),
                                       .password = arena_copy(&login->arena, pair->value.text)};
        if (!user.name.data || !user.password.data)
            return ERR_NO_MEMORY;
        login->users[login->user_count++] = user;
    }
    return ERR_OK;
}

void server_login_share_users(struct kafka *kafka)
{
    static const struct kafka_users_ops ops = {nats_stored_user_is_enabled,
                                               nats_stored_user_each_configured};
    kafka_users_set_ops(kafka, &ops);
}

void server_login_stop(struct server_login *login)
{
    struct list *node;
    login->is_stopping = true;
    while ((node = list_pop_front(&login->delayed)) != NULL)
        attempt_end(LIST_ENTRY(node, struct server_login_attempt, node), false);
}

void server_login_deinit(struct server_login *login)
{
    arena_deinit(&login->arena);
    security_throttle_deinit(&login->throttle);
}

bool server_login_is_valid(void *arg, const struct security_principal *principal)
{
    const struct server_login *login = arg;
    struct nats_config *config = nats_config_now(login->nats);
    struct security_credential credential = {.password = SLICE_NULL};
    bool is_valid = false;
    if (principal == &security_principal_anonymous) {
        is_valid =
            login->kafka_is_open || (login->nats_asks_names && !nats_config_needs_login(config));
    } else if (principal->owner) { /* the NATS configuration that defines the user */
        const struct security_principal *now =
            unless_callout(config, nats_login_renew(principal, principal->owner, config));
        is_valid = now && !now->permissions && !principal->permissions;
        security_principal_unref(now);
    } else {
        credential_find(login, principal->name, &credential);
        is_valid = credential.password.data || credential.keys;
    }
    nats_config_unref(config);
    return is_valid;
}

const struct security_principal *
server_login_renew(void *arg, const struct security_principal *principal, uint64_t stamp)
{
    const struct server_login *login = arg;
    struct nats_config *config = nats_config_now(login->nats);
    const struct security_principal *now = NULL;
    struct security_credential credential;
    if (principal->owner) {
        now = unless_callout(config, nats_login_renew(principal, principal->owner, config));
    } else if (principal->login == SECURITY_LOGIN_TOKEN) {
        if (config->token.data && stamp_of(config->token) == stamp)
            now = unless_callout(config, security_principal_ref(principal));
    } else if (!nats_config_user(config, principal->name)) { /* that user would take precedence */
        credential_find(login, principal->name, &credential);
        if (credential_stamp(&credential) == stamp)
            now = security_principal_new(&(struct security_principal_options){
                .login = principal->login, .account = credential.account, .name = principal->name});
    }
    nats_config_unref(config);
    if (now && security_principal_is_same(now, principal))
        return now;
    security_principal_unref(now);
    return NULL;
}

bool server_login_kafka_admits(void *arg, const struct admin_call *call)
{
    const struct server_login *login = arg;
    const struct security_principal *principal = admin_principal(call);
    struct security_credential credential;
    if (login->kafka_is_open || !login->has_kafka)
        return true;
    if (!principal->owner)
        return principal->login != SECURITY_LOGIN_NONE && principal->login != SECURITY_LOGIN_TOKEN;
    /* A NATS user, whom a Kafka listener may know by the same name and password. */
    const struct nats_user *user = nats_config_user(principal->owner, principal->name);
    credential_find(login, principal->name, &credential);
    return user && credential.password.data && slice_equal(credential.password, user->password);
}

bool server_login_nats_admits(void *arg, const struct admin_call *call)
{
    const struct server_login *login = arg;
    const struct security_principal *principal = admin_principal(call);
    struct nats_config *config = nats_config_now(login->nats);
    /* A principal from before a reload is refused, because its permissions may have changed. */
    bool is_stored =
        !principal->owner && principal->login == SECURITY_LOGIN_PASSWORD &&
        nats_stored_user_find(reactor_core(login->reactor, 0), config, principal->name);
    bool is_user = principal->owner == config || is_stored ||
                   (principal->login == SECURITY_LOGIN_TOKEN && config->token.data);
    bool is_admitted = nats_config_needs_login(config)
                           ? is_user && !nats_login_has_moved(principal, config)
                           : slice_equal_text(principal->account, SECURITY_ACCOUNT_GLOBAL);
    nats_config_unref(config);
    return is_admitted && login->has_nats && (login->nats_asks_names || admin_verified_tls(call));
}

bool server_login_lacks_nats_login(void *arg, const struct admin_call *call)
{
    const struct server_login *login = arg;
    struct nats_config *config = nats_config_now(login->nats);
    bool needs_login = nats_config_needs_login(config);
    nats_config_unref(config);
    return needs_login && admin_principal(call) == &security_principal_anonymous;
}

const struct security_principal *server_login_find_creator(void *arg,
                                                           const struct continuous_creator *creator)
{
    const struct server_login *login = arg;
    struct security_principal_options options = {.login = SECURITY_LOGIN_CERTIFICATE,
                                                 .name = creator->name};
    if (creator->login == CONTINUOUS_LOGIN_ANONYMOUS)
        return server_login_is_valid(arg, &security_principal_anonymous)
                   ? &security_principal_anonymous
                   : NULL;
    if (creator->login == CONTINUOUS_LOGIN_CERTIFICATE)
        return security_principal_new(&options);
    /* As at a login, a user of the NATS configuration hides a Kafka user of the same name. */
    const struct security_principal user = {.login = SECURITY_LOGIN_PASSWORD,
                                            .name = creator->name};
    struct nats_config *config = nats_config_now(login->nats);
    bool is_nats =
        creator->login == CONTINUOUS_LOGIN_NATS || nats_config_user(config, creator->name);
    const struct security_principal *found =
        is_nats ? nats_login_renew(&user, config, config) : NULL;
    nats_config_unref(config);
    if (is_nats)
        return found;
    struct security_credential credential;
    credential_find(login, creator->name, &credential);
    options.login = SECURITY_LOGIN_PASSWORD;
    options.account = credential.account;
    return credential.password.data || credential.keys ? security_principal_new(&options) : NULL;
}
