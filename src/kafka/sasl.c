// The SASL state machine of a connection: SaslHandshake and SaslAuthenticate.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/sasl.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/account.h"
#include "kafka/audit.h"
#include "kafka/conn.h"
#include "kafka/endpoint.h"
#include "kafka/handlers.h"
#include "kafka/state.h"
#include "lib/reactor/core_work.h"
#include "lib/wire/kafka_sasl_authenticate.h"
#include "lib/wire/kafka_sasl_handshake.h"
#include "state/users/password.h"
#include "state/users/token.h"

enum stage {
    STAGE_BEGIN,     /* expects ApiVersions or SaslHandshake */
    STAGE_HANDSHAKE, /* expects SaslHandshake */
    STAGE_TOKENS,    /* expects SaslAuthenticate */
    STAGE_RAW,       /* expects raw tokens, after SaslHandshake v0 */
    STAGE_DONE,      /* any request; SaslHandshake re-authenticates if sessions expire */
    STAGE_FAILED,
};

/* The contents of the response to the current request. */
struct outcome {
    int16_t code;
    struct slice message;
    struct slice bytes;
    int64_t session_ms;
    unsigned delay_ms; /* of a failure, if the client is throttled */
};

/* Freed when the connection has closed and no worker thread uses it. */
struct kafka_sasl {
    struct list node;        /* in kafka_sasl_core.open during a login */
    struct list waiting;     /* in kafka_sasl_core.waiting */
    struct kafka_conn *conn; /* NULL after it has closed */
    struct core *core;       /* core of the login in progress */
    const struct kafka_sasl_rules *rules;
    enum stage stage;
    enum security_sasl_mechanism mechanism;
    bool is_reauth;        /* re-authentication: this login replaces a session */
    bool is_new_mechanism; /* the re-authentication uses a different mechanism */
    bool is_raw;
    bool is_configured;             /* the user is defined in the configuration */
    struct users_scram_stamp stamp; /* zeroed unless the user has logged in with stored keys */
    /* The generation of the configured users (kafka/users.h) at login, and at the last check. */
    uint64_t generation;
    uint64_t generation_seen;
    bool is_working;   /* work is queued for or running on a worker thread */
    uint64_t ends_ns;  /* session expiry; 0: never */
    uint64_t began_ns; /* time of the last login */
    struct security_sasl *exchange;
    struct kafka_jwks_set *set;  /* last key set used for the token, or NULL */
    struct kafka_jwks_wait wait; /* wait for a newer key set */
    bool has_waited;
    struct kafka_request *request; /* pending while a worker or the timer holds it */
    struct outcome outcome;
    struct core_timer timer;
    struct core_work work;
    enum security_sasl_next next;
};

static struct kafka_sasl_core *logins_of(const struct core *core)
{
    return &kafka_core(core)->logins;
}

void kafka_sasl_core_init(struct kafka_sasl_core *logins)
{
    list_init(&logins->open);
    list_init(&logins->waiting);
    logins->open_max = KAFKA_SASL_OPEN_MAX;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static void login_close(struct kafka_sasl *sasl)
{
    struct kafka_sasl_core *logins = logins_of(sasl->core);
    if (!list_empty(&sasl->node)) {
        list_remove(&sasl->node);
        logins->open_count--;
    }
}

static void login_open(struct kafka_sasl *sasl)
{
    sasl->core = conn_core(kafka_conn_conn(sasl->conn));
    struct kafka_sasl_core *logins = logins_of(sasl->core);
    if (!list_empty(&sasl->node))
        return;
    if (logins->open_count >= logins->open_max) {
        struct kafka_sasl *oldest = LIST_ENTRY(list_first(&logins->open), struct kafka_sasl, node);
        login_close(oldest);
        conn_close(kafka_conn_conn(oldest->conn));
    }
    list_push_back(&logins->open, &sasl->node);
    logins->open_count++;
}

static void exchange_free(struct kafka_sasl *sasl)
{
    if (sasl->exchange)
        security_sasl_deinit(sasl->exchange);
    free(sasl->exchange);
    sasl->exchange = NULL;
    kafka_jwks_set_unref(sasl->set);
    sasl->set = NULL;
    sasl->has_waited = false;
}

static void fail_later(struct core *core, struct core_timer *timer);

struct kafka_sasl *kafka_sasl_new(struct kafka_conn *conn, const struct kafka_sasl_rules *rules)
{
    struct kafka_sasl *sasl = calloc(1, sizeof(*sasl));
    if (!sasl)
        return NULL;
    sasl->conn = conn;
    sasl->rules = rules;
    list_init(&sasl->node);
    list_init(&sasl->waiting);
    core_timer_init(&sasl->timer, fail_later);
    login_open(sasl);
    return sasl;
}

static void sasl_free(struct kafka_sasl *sasl)
{
    exchange_free(sasl);
    free(sasl);
}

void kafka_sasl_release(struct kafka_sasl *sasl)
{
    if (!sasl)
        return;
    login_close(sasl);
    sasl->conn = NULL;
    if (!sasl->is_working)
        sasl_free(sasl);
}

/* --- allowed requests ------------------------------------------------------------------------- */

bool kafka_sasl_is_open(const struct kafka_sasl *sasl)
{
    return sasl && sasl->stage != STAGE_DONE;
}

int32_t kafka_sasl_frame_size_max(const struct kafka_sasl *sasl, int32_t otherwise)
{
    return kafka_sasl_is_open(sasl) ? MIN(sasl->rules->frame_size_max, otherwise) : otherwise;
}

bool kafka_sasl_is_raw(const struct kafka_sasl *sasl)
{
    return sasl && sasl->stage == STAGE_RAW;
}

/* Whether a SaslHandshake may start a re-authentication: only if the session has an expiry and the
 * last login is not too recent. Otherwise the handler refuses the handshake. */
static bool may_reauth(const struct kafka_sasl *sasl)
{
    uint64_t now_ns = core_now_ns(conn_core(kafka_conn_conn(sasl->conn)));
    return sasl->ends_ns > 0 &&
           now_ns - sasl->began_ns >= (uint64_t)KAFKA_SASL_REAUTH_MIN_MS * 1000000;
}

/* A listener's users include an entry for each account. It has no password, and its name is the
 * account's id prefix, which is not a valid user name. Returns NULL if the account is gone. */
static const struct kafka_sasl_user *account_find(const struct kafka_listener *listener,
                                                  const struct core *core, struct slice account)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    return kafka_users_find(listener, core, broker_account_prefix_of(account, memory));
}

bool kafka_sasl_is_known(struct kafka_sasl *sasl)
{
    const struct kafka_listener *listener = kafka_conn_listener(sasl->conn);
    const struct core *core = conn_core(kafka_conn_conn(sasl->conn));
    const struct security_principal *principal = kafka_conn_principal(sasl->conn);
    if (sasl->stage == STAGE_DONE && kafka_users_is_revoked(core, principal->name, &sasl->stamp))
        return false;
    uint64_t generation = kafka_users_generation(listener, core);
    if (generation == sasl->generation_seen)
        return true;
    if (!sasl->is_configured && slice_equal_text(principal->account, SECURITY_ACCOUNT_GLOBAL))
        return true;
    const struct kafka_sasl_user *user = sasl->is_configured
                                             ? kafka_users_find(listener, core, principal->name)
                                             : account_find(listener, core, principal->account);
    if (!user || user->since > sasl->generation)
        return false;
    sasl->generation_seen = generation;
    return true;
}

bool kafka_sasl_admits(struct kafka_sasl *sasl, const struct wire_kafka_frame *frame,
                       const char **out_why)
{
    int16_t key = frame->header.request_api_key;
    *out_why = "the client must authenticate with SASL first";
    switch (sasl ? sasl->stage : STAGE_DONE) {
    case STAGE_BEGIN:
        /* The stage does not advance for an unsupported version, so the client can retry. */
        if (key == KAFKA_API_API_VERSIONS && wire_kafka_frame_is_supported(frame))
            sasl->stage = STAGE_HANDSHAKE;
        return key == KAFKA_API_API_VERSIONS || key == KAFKA_API_SASL_HANDSHAKE;
    case STAGE_HANDSHAKE:
        return key == KAFKA_API_SASL_HANDSHAKE;
    case STAGE_TOKENS:
        return key == KAFKA_API_SASL_AUTHENTICATE;
    case STAGE_FAILED:
        return false;
    default:
        break;
    }
    if (sasl && !kafka_sasl_is_known(sasl)) {
        *out_why =
            "the user or its account was removed from the configuration, or its password changed";
        return false;
    }
    *out_why = "the session expired and the client did not re-authenticate";
    return !sasl || sasl->ends_ns == 0 ||
           core_now_ns(conn_core(kafka_conn_conn(sasl->conn))) < sasl->ends_ns ||
           (key == KAFKA_API_SASL_HANDSHAKE && may_reauth(sasl));
}

/* --- responses -------------------------------------------------------------------------------- */

static struct kafka_sasl *sasl_of(const struct kafka_request *request)
{
    return request->conn ? kafka_conn_sasl(request->conn) : NULL;
}

/* Sends a raw token with a length prefix. A failure sends nothing. */
static void answer_raw(struct kafka_request *request, const struct outcome *outcome)
{
    uint8_t length[4];
    be32_put(length, (uint32_t)outcome->bytes.size);
    if (!outcome->code && request->conn) {
        struct conn *conn = kafka_conn_conn(request->conn);
        if (!conn_write(conn, slice_make(length, sizeof(length))) ||
            (outcome->bytes.size > 0 && !conn_write(conn, outcome->bytes)))
            request->close = true;
    }
    kafka_request_answer_none(request);
}

static void reply(struct kafka_request *request, const struct outcome *outcome, bool is_raw)
{
    struct kafka_sasl_authenticate_response response;
    if (is_raw) {
        answer_raw(request, outcome);
        return;
    }
    kafka_sasl_authenticate_response_init(&response);
    response.error_code = outcome->code;
    response.error_message = outcome->message;
    response.auth_bytes = outcome->bytes.data ? outcome->bytes : SLICE_LITERAL("");
    response.session_lifetime_ms = outcome->session_ms;
    kafka_request_answer(request, &kafka_sasl_authenticate_response_codec, &response);
}

/* --- failures --------------------------------------------------------------------------------- */

static void mechanisms_answer(struct kafka_request *request, const struct kafka_sasl_rules *rules,
                              int16_t code)
{
    struct kafka_sasl_handshake_response response;
    kafka_sasl_handshake_response_init(&response);
    response.error_code = code;
    response.mechanisms =
        kafka_request_alloc(request, SECURITY_SASL_COUNT, sizeof(*response.mechanisms));
    if (!response.mechanisms)
        return;
    for (size_t i = 0; rules && i < rules->mechanism_count; i++)
        response.mechanisms[response.mechanisms_count++] =
            slice_text(security_sasl_name(rules->mechanisms[i]));
    kafka_request_answer(request, &kafka_sasl_handshake_response_codec, &response);
}

static void fail_now(struct kafka_sasl *sasl)
{
    struct kafka_request *request = sasl->request;
    sasl->request = NULL;
    request->cancel = NULL;
    request->close = true;
    if (request->frame.api->key == KAFKA_API_SASL_HANDSHAKE)
        mechanisms_answer(request, sasl->rules, sasl->outcome.code);
    else
        reply(request, &sasl->outcome, sasl->is_raw);
}

static void fail_later(struct core *core, struct core_timer *timer)
{
    fail_now(CONTAINER_OF(timer, struct kafka_sasl, timer));
}

/* The connection closed during the failure delay. */
static void fail_cancelled(struct kafka_request *request)
{
    struct kafka_sasl *sasl = request->state;
    core_timer_cancel(request->core, &sasl->timer);
    sasl->request = NULL;
    request->cancel = NULL;
    kafka_request_answer_none(request);
}

static void log_failure(const struct kafka_request *request, const struct kafka_sasl *sasl,
                        struct slice message)
{
    char peer[KAFKA_ENDPOINT_PEER_SIZE];
    struct slice name = sasl->exchange ? sasl->exchange->name : SLICE_NULL;
    const char *why = sasl->exchange ? sasl->exchange->why : NULL;
    kafka_endpoint_of_peer(kafka_conn_conn(request->conn), peer);
    log_info(core_logger(request->core), "kafka",
             "login failed: %.*s%s%s user=%.*s mechanism=%s peer=%s listener=%s", (int)message.size,
             (const char *)message.data, why ? ": " : "", why ? why : "",
             (int)MIN(name.size, (size_t)256), name.data ? (const char *)name.data : "",
             sasl->exchange ? security_sasl_name(sasl->exchange->mechanism) : "unknown", peer,
             kafka_conn_listener(request->conn)->name);
    if (request->audit)
        kafka_audit_login(
            request, &(struct kafka_audit_login){
                         .user = name,
                         .mechanism = sasl->exchange ? security_sasl_name(sasl->mechanism) : NULL,
                         .message = message,
                         .why = why});
}

/* The response is sent a fixed time after the request arrived, however long the check took, so that
 * timing does not reveal the reason. */
static void fail(struct kafka_request *request, struct kafka_sasl *sasl, struct outcome outcome)
{
    uint64_t delay_ms = MAX((unsigned)sasl->rules->failure_delay_ms, outcome.delay_ms);
    uint64_t until_ns = request->arrived_ns + delay_ms * 1000000;
    metric_add(&logins_of(request->core)->failed, 1);
    log_failure(request, sasl, outcome.message);
    sasl->stage = STAGE_FAILED;
    sasl->outcome = outcome;
    sasl->request = request;
    request->state = sasl;
    if (core_now_ns(request->core) >= until_ns) {
        fail_now(sasl);
        return;
    }
    request->cancel = fail_cancelled;
    core_timer_set(request->core, &sasl->timer, until_ns);
}

/* --- SaslHandshake ---------------------------------------------------------------------------- */

static bool find_mechanism(const struct kafka_sasl_rules *rules, struct slice name,
                           enum security_sasl_mechanism *out)
{
    if (!security_sasl_find(name, out))
        return false;
    for (size_t i = 0; i < rules->mechanism_count; i++)
        if (rules->mechanisms[i] == *out)
            return true;
    return false;
}

static bool exchange_begin(struct kafka_sasl *sasl, struct kafka_request *request,
                           enum security_sasl_mechanism mechanism)
{
    struct os *os = core_os(request->core);
    struct security_sasl_options options = {
        .mechanism = mechanism,
        .bearer = sasl->rules->bearer,
        .gssapi = sasl->rules->gssapi,
        .now_ms = core_wall_ms(request->core),
    };
    os->ops->random(os, options.random, sizeof(options.random));
    exchange_free(sasl);
    sasl->exchange = malloc(sizeof(*sasl->exchange));
    if (!sasl->exchange)
        return false;
    security_sasl_init(sasl->exchange, &options);
    return true;
}

void kafka_sasl_handshake_handle(struct kafka_request *request)
{
    struct kafka_sasl_handshake_request asked;
    struct kafka_sasl *sasl = sasl_of(request);
    enum security_sasl_mechanism mechanism;
    if (!kafka_request_decode(request, &kafka_sasl_handshake_request_codec, &asked))
        return;
    if (!sasl || (sasl->stage == STAGE_DONE && !may_reauth(sasl))) {
        mechanisms_answer(request, NULL, KAFKA_ILLEGAL_SASL_STATE);
        return;
    }
    if (!find_mechanism(sasl->rules, asked.mechanism, &mechanism)) {
        fail(request, sasl,
             (struct outcome){.code = KAFKA_UNSUPPORTED_SASL_MECHANISM,
                              .message = SLICE_LITERAL("mechanism is not enabled")});
        return;
    }
    if (!exchange_begin(sasl, request, mechanism)) {
        kafka_request_reject(request, ERR_NO_MEMORY, "cannot authenticate the client");
        return;
    }
    sasl->is_reauth = sasl->stage == STAGE_DONE;
    sasl->is_new_mechanism = sasl->is_reauth && mechanism != sasl->mechanism;
    sasl->mechanism = mechanism;
    sasl->is_raw = request->version == 0;
    sasl->stage = sasl->is_raw ? STAGE_RAW : STAGE_TOKENS;
    login_open(sasl);
    mechanisms_answer(request, sasl->rules, KAFKA_NONE);
}

/* --- SaslAuthenticate ------------------------------------------------------------------------- */

static int64_t session_of(const struct kafka_sasl *sasl, int64_t now_ms)
{
    int64_t session_ms = sasl->rules->session_max_ms[sasl->mechanism];
    int64_t expires_ms = sasl->exchange->expires_ms;
    if (expires_ms > 0 && (session_ms == 0 || expires_ms - now_ms < session_ms))
        session_ms = MAX(expires_ms - now_ms, INT64_C(1));
    return session_ms;
}

static void finish(struct kafka_request *request, struct kafka_sasl *sasl)
{
    const struct security_sasl *exchange = sasl->exchange;
    const struct security_principal *before = kafka_conn_principal(request->conn);
    struct security_principal_options options = {.login = exchange->login,
                                                 .account = exchange->account,
                                                 .name = exchange->name,
                                                 .expires_ms = exchange->expires_ms};
    const struct security_principal *principal = security_principal_new(&options);
    struct outcome outcome = {.bytes = exchange->reply};
    if (!principal) {
        kafka_request_reject(request, ERR_NO_MEMORY, "cannot authenticate the client");
        return;
    }
    if (sasl->is_reauth && !security_principal_is_same(before, principal)) {
        char *message = kafka_request_alloc(request, 1, 128 + 2 * SECURITY_NAME_SIZE_MAX);
        int size = message ? snprintf(message, 128 + 2 * SECURITY_NAME_SIZE_MAX,
                                      "Cannot change principals during re-authentication from "
                                      "User.%.*s: User.%.*s",
                                      (int)before->name.size, (const char *)before->name.data,
                                      (int)principal->name.size, (const char *)principal->name.data)
                           : 0;
        security_principal_unref(principal);
        if (message)
            fail(request, sasl,
                 (struct outcome){.code = KAFKA_SASL_AUTHENTICATION_FAILED,
                                  .message = slice_make(message, (size_t)size)});
        return;
    }
    outcome.session_ms = session_of(sasl, core_wall_ms(request->core));
    sasl->began_ns = core_now_ns(request->core);
    sasl->ends_ns = outcome.session_ms > 0 && outcome.session_ms < INT64_MAX / 1000000
                        ? sasl->began_ns + (uint64_t)outcome.session_ms * 1000000
                        : 0;
    sasl->stage = STAGE_DONE;
    metric_add(&logins_of(request->core)->done, 1);
    kafka_conn_set_principal(request->conn, principal);
    login_close(sasl);
    reply(request, &outcome, sasl->is_raw);
    exchange_free(sasl);
}

static void work_start(struct kafka_sasl *sasl, struct kafka_request *request);

/* Configured users take precedence; clients cannot create SCRAM users with the same name. */
static void look_up(struct kafka_sasl *sasl, const struct core *core,
                    struct security_credential *out)
{
    struct slice name = sasl->exchange->name;
    const struct kafka_listener *listener = kafka_conn_listener(sasl->conn);
    const struct kafka_sasl_user *user = kafka_users_find(listener, core, name);
    unsigned hash = SECURITY_SCRAM_SHA_256 + (sasl->mechanism == SECURITY_SASL_SCRAM_SHA_512);
    sasl->is_configured = user != NULL;
    out->account = user ? user->account : users_scram_account(core, name);
    out->is_plaintext = user && user->is_plaintext;
    out->password = user ? user->password : SLICE_NULL;
    if (user || sasl->rules->is_for_nodes)
        return;
    out->keys = sasl->mechanism == SECURITY_SASL_PLAIN ? users_password_find(core, name)
                                                       : users_scram_find(core, name, hash);
}

static enum security_sasl_next supply_credential(struct kafka_sasl *sasl, const struct core *core)
{
    const struct kafka *kafka = kafka_core(core)->kafka;
    struct slice secret = users_scram_secret(core);
    struct kafka_users_token memory;
    struct security_credential credential = {
        .secret = secret.data ? secret : slice_make(kafka->secret, sizeof(kafka->secret))};
    const struct kafka_listener *listener = kafka_conn_listener(sasl->conn);
    sasl->generation = sasl->generation_seen = kafka_users_generation(listener, core);
    if (sasl->exchange->is_token)
        kafka_users_find_token(core, sasl->exchange->name, &memory, &credential);
    else
        look_up(sasl, core, &credential);
    sasl->stamp = credential.keys ? users_scram_stamp(core, sasl->exchange->name)
                                  : (struct users_scram_stamp){0};
    /* The users and tokens of a removed account stay stored, but fail like unknown ones. */
    if (credential.account.data && !account_find(listener, core, credential.account))
        credential = (struct security_credential){.secret = credential.secret};
    return security_sasl_set_credential(sasl->exchange, &credential);
}

bool kafka_sasl_is_configured(const struct core *core, struct slice name)
{
    const struct kafka *kafka = kafka_core(core)->kafka;
    for (const struct kafka_listener *each = kafka->listeners; each; each = each->next)
        if (kafka_users_find(each, core, name))
            return true;
    return false;
}

static struct kafka_jwks *keys_of(const struct kafka_sasl *sasl)
{
    return kafka_conn_listener(sasl->conn)->keys;
}

static void keys_find(struct kafka_sasl *sasl, struct kafka_request *request);

/* Ends an exchange. Only the mechanisms with a password are throttled. */
static void conclude(struct kafka_sasl *sasl, struct kafka_request *request, bool is_correct)
{
    const struct security_throttle_login login = {
        .peer = conn_peer_address(kafka_conn_conn(request->conn)),
        .user = sasl->exchange->name,
        .is_correct = is_correct,
        .now_ns = core_now_ns(request->core),
        .random = core_random(request->core)};
    struct outcome failure = {.code = KAFKA_SASL_AUTHENTICATION_FAILED,
                              .message = sasl->exchange->reply};
    bool has_password =
        sasl->mechanism != SECURITY_SASL_OAUTHBEARER && sasl->mechanism != SECURITY_SASL_GSSAPI;
    /* Clients give up after an authentication error, but connect again after a close. */
    if (has_password &&
        !security_throttle_count(&logins_of(request->core)->throttle, &login, &failure.delay_ms))
        kafka_request_reject(request, ERR_LIMIT, "too many logins of this user have failed");
    else if (is_correct)
        finish(request, sasl);
    else
        fail(request, sasl, failure);
}

static void advance(struct kafka_sasl *sasl, struct kafka_request *request,
                    enum security_sasl_next next)
{
    if (next == SECURITY_SASL_LOOKUP)
        next = supply_credential(sasl, request->core);
    switch (next) {
    case SECURITY_SASL_WORK:
        if (sasl->mechanism == SECURITY_SASL_OAUTHBEARER && keys_of(sasl))
            keys_find(sasl, request);
        else
            work_start(sasl, request);
        break;
    case SECURITY_SASL_RESPOND:
        reply(request, &(struct outcome){.bytes = sasl->exchange->reply}, sasl->is_raw);
        break;
    default:
        conclude(sasl, request, next == SECURITY_SASL_DONE);
    }
}

void kafka_sasl_authenticate_handle(struct kafka_request *request)
{
    struct kafka_sasl_authenticate_request asked;
    struct kafka_sasl *sasl = sasl_of(request);
    if (kafka_sasl_is_raw(sasl))
        asked.auth_bytes = request->bytes;
    else if (!kafka_request_decode(request, &kafka_sasl_authenticate_request_codec, &asked))
        return;
    if (!sasl || sasl->stage == STAGE_DONE) {
        reply(request,
              &(struct outcome){
                  .code = KAFKA_ILLEGAL_SASL_STATE,
                  .message = SLICE_LITERAL(
                      "SaslAuthenticate request received after successful authentication")},
              false);
        return;
    }
    if (sasl->is_new_mechanism) {
        kafka_request_reject(request, ERR_INVALID,
                             "the SASL mechanism changed during re-authentication");
        return;
    }
    advance(sasl, request, security_sasl_step(sasl->exchange, asked.auth_bytes));
}

/* --- JWKS keys -------------------------------------------------------------------------------- */

/* Switches to the newest key set. Returns false if none is newer than the one already tried. */
static bool keys_take(struct kafka_sasl *sasl, const struct core *core)
{
    struct kafka_jwks_set *set = kafka_jwks_current(keys_of(sasl), core);
    if (!set || set == sasl->set) {
        kafka_jwks_set_unref(set);
        return false;
    }
    kafka_jwks_set_unref(sasl->set);
    sasl->set = set;
    sasl->exchange->bearer = &set->bearer;
    return true;
}

static void on_keys(struct kafka_jwks_wait *wait)
{
    struct kafka_sasl *sasl = CONTAINER_OF(wait, struct kafka_sasl, wait);
    struct kafka_request *request = sasl->request;
    sasl->request = NULL;
    request->cancel = NULL;
    if (sasl->set && !keys_take(sasl, request->core))
        advance(sasl, request, sasl->next);
    else
        keys_find(sasl, request);
}

static void keys_cancelled(struct kafka_request *request)
{
    struct kafka_sasl *sasl = request->state;
    kafka_jwks_cancel(&sasl->wait);
    sasl->request = NULL;
    request->cancel = NULL;
    kafka_request_answer_none(request);
}

/* Waits for a newer key set, at most once per login. Returns false if it does not wait. */
static bool keys_wait(struct kafka_sasl *sasl, struct kafka_request *request)
{
    struct kafka_jwks *keys = keys_of(sasl);
    sasl->wait.done = on_keys;
    if (!keys || sasl->has_waited || !kafka_jwks_wait(keys, request->core, &sasl->wait))
        return false;
    sasl->has_waited = true;
    sasl->request = request;
    request->state = sasl;
    request->cancel = keys_cancelled;
    return true;
}

/* Validates the token as soon as a key set is available. */
static void keys_find(struct kafka_sasl *sasl, struct kafka_request *request)
{
    if (sasl->set || keys_take(sasl, request->core))
        work_start(sasl, request);
    else if (!keys_wait(sasl, request))
        fail(request, sasl,
             (struct outcome){.code = KAFKA_SASL_AUTHENTICATION_FAILED,
                              .message = SLICE_LITERAL("Authentication failed: the server has not "
                                                       "fetched the token signing keys yet")});
}

/* --- work on a worker thread ------------------------------------------------------------------ */

static void work_run(struct core_work *work)
{
    struct kafka_sasl *sasl = CONTAINER_OF(work, struct kafka_sasl, work);
    sasl->next = security_sasl_work(sasl->exchange);
}

static void work_next(struct core *core);

static void work_done(struct core *core, struct core_work *work)
{
    struct kafka_sasl *sasl = CONTAINER_OF(work, struct kafka_sasl, work);
    struct kafka_request *request = sasl->request;
    sasl->is_working = false;
    sasl->request = NULL;
    logins_of(core)->working_count--;
    if (sasl->conn) {
        if (sasl->exchange->why != security_bearer_lacks_key || !keys_wait(sasl, request))
            advance(sasl, request, sasl->next);
    } else {
        kafka_request_answer_none(request);
        sasl_free(sasl);
    }
    work_next(core);
}

static void work_next(struct core *core)
{
    struct list *waiting = &logins_of(core)->waiting;
    if (logins_of(core)->working_count >= core_work_threads(core) / 2 || list_empty(waiting))
        return;
    struct kafka_sasl *sasl = LIST_ENTRY(list_pop_front(waiting), struct kafka_sasl, waiting);
    logins_of(core)->working_count++;
    sasl->is_working = true;
    sasl->request->cancel = NULL;
    sasl->work = (struct core_work){.run = work_run, .done = work_done};
    core_work_submit(core, CORE_LANE_COMPUTE, &sasl->work);
}

/* Cancels work that is still queued. */
static void work_cancelled(struct kafka_request *request)
{
    struct kafka_sasl *sasl = request->state;
    list_remove(&sasl->waiting);
    sasl->request = NULL;
    request->cancel = NULL;
    kafka_request_answer_none(request);
}

static void work_start(struct kafka_sasl *sasl, struct kafka_request *request)
{
    sasl->request = request;
    request->state = sasl;
    request->cancel = work_cancelled;
    list_push_back(&logins_of(request->core)->waiting, &sasl->waiting);
    work_next(request->core);
}
