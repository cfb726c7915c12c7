// The delegation token APIs and their authorization. A token authenticates as its owner. KIP-48.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/delegation_token.h"

#include "broker/account.h"
#include "kafka/authorizer.h"
#include "kafka/conn.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/base/map.h"
#include "lib/base/text.h"
#include "lib/wire/kafka_create_delegation_token.h"
#include "lib/wire/kafka_describe_delegation_token.h"
#include "lib/wire/kafka_expire_delegation_token.h"
#include "lib/wire/kafka_renew_delegation_token.h"
#include "state/users/token.h"

#define USER "User"

/* Anonymous clients cannot use these APIs. Nor can clients that authenticated with a token, because
 * they could extend their access forever. */
static int16_t check_login(const struct kafka_request *request)
{
    enum security_login login = kafka_conn_principal(request->conn)->login;
    if (login == SECURITY_LOGIN_NONE || login == SECURITY_LOGIN_DELEGATION_TOKEN)
        return KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    return KAFKA_NONE;
}

/* Returns the stored name of an owner or renewer, which has the account prefix as group ids do.
 * Returns null if out of memory. */
static struct slice stored(struct kafka_request *request, struct slice user)
{
    return request->account ? broker_account_id(request->account, user, &request->arena)
                            : arena_copy(&request->arena, user);
}

static struct slice caller_of(struct kafka_request *request)
{
    return stored(request, kafka_conn_principal(request->conn)->name);
}

/* Whether the caller is allowed this operation on another user's tokens. */
static bool allows_user(struct kafka_request *request, enum security_acl_operation operation,
                        struct slice user)
{
    struct text principal;
    text_init(&principal);
    text_add_text(&principal, USER ":");
    text_add(&principal, broker_account_id_plain(user));
    bool is_allowed =
        !principal.failed &&
        kafka_authorizer_allows(request, SECURITY_ACL_USER, operation, text_slice(&principal));
    text_deinit(&principal);
    return is_allowed;
}

/* --- create ----------------------------------------------------------------------------------- */

struct create_state {
    struct users_token_create create;
    struct kafka_request *request;
    struct kafka_create_delegation_token_response response;
};

static void create_answer(struct create_state *state, int16_t code)
{
    state->response.error_code = code;
    kafka_request_answer(state->request, &kafka_create_delegation_token_response_codec,
                         &state->response);
}

static void create_done(struct broker_call *call)
{
    struct create_state *state = CONTAINER_OF(call, struct create_state, create.call);
    const struct users_token *token = &state->create.out;
    if (!call->err) {
        state->response.issue_timestamp_ms = token->issued_ms;
        state->response.expiry_timestamp_ms = token->expires_ms;
        state->response.max_timestamp_ms = token->max_ms;
        state->response.token_id = token->id;
        state->response.hmac = slice_make(token->hmac, sizeof(token->hmac));
    }
    create_answer(state, kafka_error_of(call->err));
}

/* Validates the request, with the same order of checks as Kafka. */
static int16_t create_validate(struct kafka_request *request,
                               const struct kafka_create_delegation_token_request *asked,
                               bool is_on)
{
    struct slice caller = kafka_conn_principal(request->conn)->name;
    struct slice owner =
        asked->owner_principal_name.size > 0 ? asked->owner_principal_name : caller;
    int16_t code = check_login(request);
    if (code)
        return code;
    if (asked->owner_principal_name.size > 0 &&
        !slice_equal_text(asked->owner_principal_type, USER))
        return KAFKA_INVALID_PRINCIPAL_TYPE;
    if (!slice_equal(owner, caller) && !allows_user(request, SECURITY_ACL_CREATE_TOKENS, owner))
        return KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    for (size_t i = 0; i < asked->renewers_count; i++)
        if (!slice_equal_text(asked->renewers[i].principal_type, USER))
            return KAFKA_INVALID_PRINCIPAL_TYPE;
    if (!is_on)
        return KAFKA_DELEGATION_TOKEN_AUTH_DISABLED;
    bool is_fine = security_principal_name_is_valid(owner) &&
                   asked->renewers_count <= USERS_TOKEN_RENEWERS_MAX;
    for (size_t i = 0; i < asked->renewers_count && is_fine; i++)
        is_fine = security_principal_name_is_valid(asked->renewers[i].principal_name);
    return is_fine ? KAFKA_NONE : KAFKA_INVALID_REQUEST;
}

/* The controller decides whether tokens are enabled. */
bool kafka_delegation_token_may_forward(struct kafka_request *request, const void *asked)
{
    return request->frame.api->key == KAFKA_API_CREATE_DELEGATION_TOKEN
               ? !create_validate(request, asked, true)
               : !check_login(request);
}

void kafka_create_delegation_token_handle(struct kafka_request *request)
{
    struct kafka_create_delegation_token_request asked;
    if (!kafka_request_decode(request, &kafka_create_delegation_token_request_codec, &asked))
        return;
    struct create_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    struct slice *renewers =
        state ? kafka_request_alloc(request, asked.renewers_count, sizeof(*renewers)) : NULL;
    if (!renewers)
        return;
    struct slice caller = caller_of(request), owner = caller;
    bool is_whole = caller.data;
    if (asked.owner_principal_name.size > 0)
        owner = stored(request, asked.owner_principal_name);
    for (size_t i = 0; i < asked.renewers_count; i++) {
        renewers[i] = stored(request, slice_or_empty(asked.renewers[i].principal_name));
        is_whole &= renewers[i].data != NULL;
    }
    if (!is_whole || !owner.data) {
        kafka_request_reject_memory(request);
        return;
    }
    state->request = request;
    state->create = (struct users_token_create){
        .call.done = create_done,
        .owner = owner,
        .requester = caller,
        .renewers = renewers,
        .renewer_count = asked.renewers_count,
        .life_ms = asked.max_lifetime_ms,
    };
    struct kafka_create_delegation_token_response *response = &state->response;
    kafka_create_delegation_token_response_init(response);
    response->principal_type = response->token_requester_principal_type = SLICE_LITERAL(USER);
    response->principal_name = broker_account_id_plain(owner);
    response->token_requester_principal_name = broker_account_id_plain(caller);
    response->token_id = response->hmac = SLICE_LITERAL("");
    response->issue_timestamp_ms = response->expiry_timestamp_ms = response->max_timestamp_ms = -1;
    int16_t code = create_validate(request, &asked, users_token_is_on(request->core));
    if (code)
        create_answer(state, code);
    else
        users_token_create(request->core, &state->create);
}

/* --- renew and expire ------------------------------------------------------------------------- */

struct change_state {
    struct users_token_change change;
    struct kafka_request *request;
};

static void change_answer(struct kafka_request *request, int16_t code, int64_t expires_ms)
{
    struct kafka_renew_delegation_token_response renewed;
    struct kafka_expire_delegation_token_response expired;
    kafka_renew_delegation_token_response_init(&renewed);
    kafka_expire_delegation_token_response_init(&expired);
    renewed.error_code = expired.error_code = code;
    renewed.expiry_timestamp_ms = expired.expiry_timestamp_ms = code ? -1 : expires_ms;
    if (request->frame.api->key == KAFKA_API_RENEW_DELEGATION_TOKEN)
        kafka_request_answer(request, &kafka_renew_delegation_token_response_codec, &renewed);
    else
        kafka_request_answer(request, &kafka_expire_delegation_token_response_codec, &expired);
}

static int16_t change_code(enum err err)
{
    switch (err) {
    case ERR_NOT_FOUND:
        return KAFKA_DELEGATION_TOKEN_NOT_FOUND;
    case ERR_TIMEOUT:
        return KAFKA_DELEGATION_TOKEN_EXPIRED;
    case ERR_ACCESS:
        return KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH;
    default:
        return kafka_error_of(err);
    }
}

static void change_done(struct broker_call *call)
{
    const struct change_state *state = CONTAINER_OF(call, struct change_state, change.call);
    change_answer(state->request, change_code(call->err), state->change.out_expires_ms);
}

static void change(struct kafka_request *request, const struct users_token_change *wanted)
{
    int16_t code = check_login(request);
    if (!code && !users_token_is_on(request->core))
        code = KAFKA_DELEGATION_TOKEN_AUTH_DISABLED;
    if (code) {
        change_answer(request, code, -1);
        return;
    }
    struct change_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state)
        return;
    state->request = request;
    state->change = *wanted;
    state->change.call.done = change_done;
    state->change.user = caller_of(request);
    if (state->change.user.data)
        users_token_change(request->core, &state->change);
    else
        kafka_request_reject_memory(request);
}

void kafka_renew_delegation_token_handle(struct kafka_request *request)
{
    struct kafka_renew_delegation_token_request asked;
    if (kafka_request_decode(request, &kafka_renew_delegation_token_request_codec, &asked))
        change(request, &(struct users_token_change){.hmac = asked.hmac,
                                                     .period_ms = asked.renew_period_ms,
                                                     .is_renewal = true});
}

void kafka_expire_delegation_token_handle(struct kafka_request *request)
{
    struct kafka_expire_delegation_token_request asked;
    if (kafka_request_decode(request, &kafka_expire_delegation_token_request_codec, &asked))
        change(request, &(struct users_token_change){.hmac = asked.hmac,
                                                     .period_ms = asked.expiry_time_period_ms});
}

/* --- describe --------------------------------------------------------------------------------- */

/* Collects the owners that the request filters by. Returns false if out of memory. */
static bool collect_owners(struct kafka_request *request,
                           const struct kafka_describe_delegation_token_request *asked,
                           struct map *owners)
{
    bool is_fine = true;
    for (size_t i = 0; i < asked->owners_count && is_fine; i++) {
        struct slice owner = stored(request, slice_or_empty(asked->owners[i].principal_name));
        if (slice_equal_text(asked->owners[i].principal_type, USER))
            is_fine = owner.data && map_put(owners, owner, &asked->owners[i], NULL);
    }
    return is_fine;
}

static bool is_requested(const struct map *owners, const struct users_token *token)
{
    struct slice renewers = token->renewers, name;
    bool is_there = map_get(owners, token->owner);
    while (!is_there && users_token_renewer(&renewers, &name))
        is_there = map_get(owners, name);
    return is_there;
}

/* Owners and renewers see their tokens without an ACL. */
static bool is_visible(struct kafka_request *request, struct slice caller,
                       const struct users_token *token)
{
    if (!broker_account_has_id(request->account, token->owner))
        return false;
    return users_token_belongs(token, caller) ||
           kafka_authorizer_allows(request, SECURITY_ACL_DELEGATION_TOKEN, SECURITY_ACL_DESCRIBE,
                                   token->id) ||
           allows_user(request, SECURITY_ACL_DESCRIBE_TOKENS, token->owner);
}

static bool describe(struct kafka_request *request, const struct users_token *token,
                     struct kafka_describe_delegation_token_response_token *out)
{
    struct slice renewers = token->renewers, name;
    out->principal_type = out->token_requester_principal_type = SLICE_LITERAL(USER);
    out->principal_name = broker_account_id_plain(token->owner);
    out->token_requester_principal_name = broker_account_id_plain(token->requester);
    out->issue_timestamp = token->issued_ms;
    out->expiry_timestamp = token->expires_ms;
    out->max_timestamp = token->max_ms;
    out->token_id = token->id;
    out->hmac = slice_make(token->hmac, sizeof(token->hmac));
    out->renewers = kafka_request_alloc(request, token->renewer_count, sizeof(*out->renewers));
    while (out->renewers && users_token_renewer(&renewers, &name))
        out->renewers[out->renewers_count++] =
            (struct kafka_describe_delegation_token_response_renewer){
                .principal_type = SLICE_LITERAL(USER),
                .principal_name = broker_account_id_plain(name)};
    return out->renewers;
}

/* owners is NULL for the tokens of all users. Returns false if the request was rejected. */
static bool describe_all(struct kafka_request *request, const struct map *owners,
                         struct kafka_describe_delegation_token_response *response)
{
    const struct users_token *token;
    size_t position = 0, count = 0;
    struct slice caller = caller_of(request);
    if (!caller.data) {
        kafka_request_reject_memory(request);
        return false;
    }
    const struct users_token **shown =
        kafka_request_alloc(request, users_token_count(request->core), sizeof(*shown));
    while (shown && (token = users_token_next(request->core, &position)))
        if ((!owners || is_requested(owners, token)) && is_visible(request, caller, token))
            shown[count++] = token;
    response->tokens =
        shown ? kafka_request_alloc(request, count, sizeof(*response->tokens)) : NULL;
    while (response->tokens && response->tokens_count < count) {
        size_t at = response->tokens_count++;
        if (!describe(request, shown[at], &response->tokens[at]))
            return false;
    }
    return response->tokens;
}

void kafka_describe_delegation_token_handle(struct kafka_request *request)
{
    struct kafka_describe_delegation_token_request asked;
    struct kafka_describe_delegation_token_response response;
    struct map owners;
    if (!kafka_request_decode(request, &kafka_describe_delegation_token_request_codec, &asked))
        return;
    kafka_describe_delegation_token_response_init(&response);
    response.error_code = check_login(request);
    if (!response.error_code && !users_token_is_on(request->core))
        response.error_code = KAFKA_DELEGATION_TOKEN_AUTH_DISABLED;
    map_init(&owners, core_random(request->core));
    bool is_fine = collect_owners(request, &asked, &owners);
    if (!is_fine)
        kafka_request_reject_memory(request);
    else if (!response.error_code)
        is_fine = describe_all(request, asked.owners ? &owners : NULL, &response);
    map_deinit(&owners);
    if (is_fine)
        kafka_request_answer(request, &kafka_describe_delegation_token_response_codec, &response);
}
