// DescribeUserScramCredentials and AlterUserScramCredentials: manage SCRAM users. KIP-554.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/listing.h"
#include "kafka/sasl.h"
#include "kafka/state.h"
#include "kafka/user_change.h"
#include "kafka/user_order.h"
#include "lib/base/map.h"
#include "lib/wire/kafka_alter_user_scram_credentials.h"
#include "lib/wire/kafka_describe_user_scram_credentials.h"
#include "state/users/password.h"

#define TAKEN "This username is taken: usernames must be unique on the server"

/* --- describing ------------------------------------------------------------------------------- */

#define MECHANISMS 2 /* SCRAM-SHA-256, SCRAM-SHA-512 */

struct description {
    struct kafka_listing listing;
    struct kafka_describe_user_scram_credentials_request asked;
    struct kafka_describe_user_scram_credentials_response response;
    struct map results; /* by user, during users_fill() */
};

/* Returns NULL if out of memory. */
static struct kafka_describe_user_scram_credentials_response_result *
result_add(struct description *state, struct slice name)
{
    struct broker_listing *data = &state->listing.data;
    struct kafka_describe_user_scram_credentials_response_result *out =
        &state->response.results[state->response.results_count++];
    out->user = broker_listing_copy(data, name);
    out->credential_infos = broker_listing_alloc(data, MECHANISMS, sizeof(*out->credential_infos));
    data->has_failed = data->has_failed || !map_put(&state->results, out->user, out, NULL);
    return data->has_failed ? NULL : out;
}

/* Lists the mechanisms of a user in ascending order, but never the keys. */
static void credential_add(struct description *state, struct slice name, int8_t mechanism,
                           int32_t iterations, struct slice salt)
{
    struct kafka_describe_user_scram_credentials_response_result *out =
        map_get(&state->results, name);
    if (!out && state->asked.users_count == 0)
        out = result_add(state, name);
    if (!out || out->error_code || out->credential_infos_count == MECHANISMS)
        return;
    size_t at = out->credential_infos_count++;
    for (; at > 0 && out->credential_infos[at - 1].mechanism > mechanism; at--)
        out->credential_infos[at] = out->credential_infos[at - 1];
    const struct security_scram_keys *older =
        state->asked.wants_configured ? users_password_find_older(state->listing.data.core, name)
                                      : NULL;
    out->credential_infos[at] = (struct kafka_describe_user_scram_credentials_response_credential){
        .mechanism = mechanism,
        .iterations = iterations,
        .is_older = older && (int8_t)older->hash == mechanism};
    if (at == 0 && state->asked.wants_configured)
        out->salt = broker_listing_copy(&state->listing.data, salt);
}

/* The metadata also has the credentials with which a client cannot log in at this node. */
static void records_add(struct description *state)
{
    const struct cluster_entry *position = NULL;
    struct cluster_record record;
    const struct kafka_user_scram_credential_record *one = &record.user_scram_credential;
    while (broker_listing_record_next(&state->listing.data, CLUSTER_RECORD_USER_SCRAM_CREDENTIAL,
                                      &position, &record))
        credential_add(state, one->name, one->mechanism, one->iterations, one->salt);
}

static void keys_add(struct description *state, struct slice name, enum security_scram_hash hash)
{
    const struct core *core = state->listing.data.core;
    const struct security_scram_keys *keys = users_scram_find(core, name, hash);
    if (keys &&
        slice_equal(users_scram_account(core, name), kafka_account_name(state->listing.request)))
        credential_add(state, name, (int8_t)hash, keys->iterations,
                       slice_make(keys->salt, keys->salt_size));
}

static void table_add(struct description *state)
{
    const struct broker_listing *data = &state->listing.data;
    struct users_scram_user user;
    size_t position = 0;
    for (size_t i = 0; i < state->asked.users_count; i++) {
        keys_add(state, state->asked.users[i].name, SECURITY_SCRAM_SHA_256);
        keys_add(state, state->asked.users[i].name, SECURITY_SCRAM_SHA_512);
    }
    while (state->asked.users_count == 0 && !data->has_failed &&
           users_scram_next(data->core, &position, &user))
        keys_add(state, user.name, user.keys->hash);
}

/* Only counts while the response has no array. */
static void configured_add(void *arg, struct slice name, bool is_nkey)
{
    struct description *state = arg;
    struct kafka_describe_user_scram_credentials_response *response = &state->response;
    if (response->configured)
        response->configured[response->configured_count] =
            (struct kafka_describe_user_scram_credentials_response_configured){
                .name = broker_listing_copy(&state->listing.data, name), .is_nkey = is_nkey};
    response->configured_count++;
}

/* Leaves out the user with which the nodes of a founded cluster log in to each other. */
static void configured_add_own(void *arg, struct slice name)
{
    const struct core *core = ((struct description *)arg)->listing.data.core;
    const struct kafka_listener *at = kafka_core(core)->kafka->listeners;
    while (at && !(kafka_users_find(at, core, name) && !at->sasl->is_for_nodes))
        at = at->next;
    if (at)
        configured_add(arg, name, false);
}

static void configured_walk(struct description *state)
{
    const struct core *core = state->listing.data.core;
    const struct kafka *kafka = kafka_core(core)->kafka;
    struct slice account = kafka_account_name(state->listing.request);
    if (!account.data)
        kafka_users_each(kafka, core, configured_add_own, state);
    if (kafka->users_ops)
        kafka->users_ops->each(core, account, configured_add, state);
}

static void configured_fill(struct description *state)
{
    struct kafka_describe_user_scram_credentials_response *response = &state->response;
    configured_walk(state);
    response->configured = broker_listing_alloc(&state->listing.data, response->configured_count,
                                                sizeof(*response->configured));
    response->configured_count = 0;
    if (response->configured)
        configured_walk(state);
}

static void users_fill(struct kafka_listing *listing)
{
    struct description *state = CONTAINER_OF(listing, struct description, listing);
    struct broker_listing *data = &listing->data;
    size_t count = state->asked.users_count;
    if (count == 0)
        count = data->image
                    ? broker_listing_record_count(data, CLUSTER_RECORD_USER_SCRAM_CREDENTIAL)
                    : users_scram_count(data->core);
    state->response.results = broker_listing_alloc(data, count, sizeof(*state->response.results));
    if (!state->response.results)
        return;
    map_init(&state->results, core_random(data->core));
    for (size_t i = 0; i < state->asked.users_count && !data->has_failed; i++) {
        struct kafka_describe_user_scram_credentials_response_result *same =
            map_get(&state->results, state->asked.users[i].name);
        if (same) /* a duplicate gets a single result */
            same->error_code = KAFKA_DUPLICATE_RESOURCE;
        else
            (void)result_add(state, state->asked.users[i].name);
    }
    if (!data->has_failed)
        (data->image ? records_add : table_add)(state);
    map_deinit(&state->results);
    if (state->asked.wants_configured)
        configured_fill(state);
}

static void users_answer(struct kafka_request *request)
{
    struct kafka_describe_user_scram_credentials_response *response =
        &((struct description *)request->state)->response;
    for (size_t i = 0; i < response->results_count; i++) {
        struct kafka_describe_user_scram_credentials_response_result *one = &response->results[i];
        struct diag message;
        if (one->credential_infos_count > 0)
            continue;
        if (!one->error_code)
            one->error_code = KAFKA_RESOURCE_NOT_FOUND;
        diag_set(
            &message, "%s: %.*s",
            one->error_code == KAFKA_RESOURCE_NOT_FOUND
                ? "Attempt to describe a user credential that does not exist"
                : "Cannot describe SCRAM credentials for the same user twice in a single request",
            (int)MIN(one->user.size, sizeof(message.text)), (const char *)one->user.data);
        one->error_message = kafka_request_words(request, &message);
    }
    kafka_request_answer(request, &kafka_describe_user_scram_credentials_response_codec, response);
}

void kafka_describe_user_scram_credentials_handle(struct kafka_request *request)
{
    struct description *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (!state || !kafka_request_decode(
                      request, &kafka_describe_user_scram_credentials_request_codec, &state->asked))
        return;
    kafka_describe_user_scram_credentials_response_init(&state->response);
    /* The controllers do not know accounts, whose users are in this node's table. */
    state->listing = (struct kafka_listing){
        .fill = users_fill, .done = users_answer, .is_local = request->account != NULL};
    kafka_listing_run(request, &state->listing);
}

/* --- changing --------------------------------------------------------------------------------- */

struct alter_user {
    struct kafka_alter_user_scram_credentials_response_result *result;
    enum err err;
    unsigned hashes; /* bit set: each mechanism may change only once */
};

struct alter_state {
    struct users_scram_alter alter;
    struct kafka_request *request;
    struct kafka_alter_user_scram_credentials_request asked;
    struct kafka_alter_user_scram_credentials_response response;
    struct users_scram_change *changes;
    struct alter_user *users;
    struct map by_name;
};

/* Finds or adds the user's result. Returns NULL if out of memory. */
static struct alter_user *user_of(struct alter_state *state, struct slice name)
{
    struct alter_user *user = map_get(&state->by_name, name);
    if (user)
        return user;
    user = &state->users[state->response.results_count];
    user->result = &state->response.results[state->response.results_count];
    user->result->user = name;
    if (!map_put(&state->by_name, name, user, NULL))
        return NULL;
    state->response.results_count++;
    return user;
}

static void refuse(struct alter_user *user, int16_t code, const char *message)
{
    if (user->result->error_code)
        return;
    user->err = ERR_INVALID;
    user->result->error_code = code;
    user->result->error_message = slice_text(message);
}

/* The checks that Kafka applies to a change before it looks up the user. */
static void validate(struct alter_user *user, int8_t mechanism, int32_t iterations)
{
    if (user->result->user.size == 0)
        refuse(user, KAFKA_UNACCEPTABLE_CREDENTIAL, "Username must not be empty");
    else if (mechanism != SECURITY_SCRAM_SHA_256 && mechanism != SECURITY_SCRAM_SHA_512)
        refuse(user, KAFKA_UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
    else if (iterations < SECURITY_SCRAM_ITERATIONS_MIN)
        refuse(user, KAFKA_UNACCEPTABLE_CREDENTIAL, "Too few iterations");
    else if (iterations > SECURITY_SCRAM_ITERATIONS_MAX)
        refuse(user, KAFKA_UNACCEPTABLE_CREDENTIAL, "Too many iterations");
    else if (user->hashes >> mechanism & 1)
        refuse(user, KAFKA_DUPLICATE_RESOURCE,
               "A user credential cannot be altered twice in the same request");
    else
        user->hashes |= 1u << mechanism;
}

static void add_change(struct alter_state *state, struct alter_user *user, int8_t mechanism,
                       const struct security_scram_keys *keys)
{
    if (user->err)
        return;
    state->changes[state->alter.change_count++] =
        (struct users_scram_change){.name = user->result->user,
                                    .account = kafka_account_name(state->request),
                                    .hash = (enum security_scram_hash)mechanism,
                                    .keys = keys,
                                    .user_err = &user->err};
}

static void upsert(struct alter_state *state, struct alter_user *user,
                   const struct kafka_alter_user_scram_credentials_request_upsertion *asked,
                   struct security_scram_keys *keys)
{
    validate(user, asked->mechanism, asked->iterations);
    if (!user->err && !security_principal_name_is_valid(user->result->user))
        refuse(user, KAFKA_UNACCEPTABLE_CREDENTIAL, "The username is invalid");
    if (!user->err && kafka_sasl_is_configured(state->request->core, user->result->user))
        refuse(
            user, KAFKA_UNACCEPTABLE_CREDENTIAL,
            state->request->account
                ? TAKEN
                : "This user is defined in the server's configuration: change the password there");
    if (!user->err && (asked->salt.size == 0 || asked->salt.size > SECURITY_SCRAM_SALT_MAX))
        refuse(user, KAFKA_UNACCEPTABLE_CREDENTIAL, "The salt must be 1 to 128 bytes long");
    if (user->err)
        return;
    *keys = (struct security_scram_keys){.hash = (enum security_scram_hash)asked->mechanism,
                                         .iterations = asked->iterations,
                                         .salt_size = asked->salt.size};
    memcpy(keys->salt, asked->salt.data, asked->salt.size);
    if (!security_scram_derive_salted(keys, asked->salted_password))
        refuse(user, KAFKA_UNACCEPTABLE_CREDENTIAL,
               "The salted password does not have the size of the mechanism's hash");
    add_change(state, user, asked->mechanism, keys);
}

static void alter_done(struct broker_call *call)
{
    struct alter_state *state = CONTAINER_OF(call, struct alter_state, alter.call);
    for (size_t i = 0; i < state->response.results_count; i++) {
        struct alter_user *user = &state->users[i];
        if (user->err == ERR_NOT_FOUND)
            refuse(user, KAFKA_RESOURCE_NOT_FOUND,
                   "Attempt to delete a user credential that does not exist");
        else if (user->err == ERR_EXISTS)
            refuse(user, KAFKA_UNACCEPTABLE_CREDENTIAL, TAKEN);
        else if (call->err)
            refuse(user, kafka_error_of(call->err), err_text(call->err));
    }
    kafka_user_order_answer(state->request, &state->asked, &state->response);
}

static bool alter_read(struct alter_state *state,
                       const struct kafka_alter_user_scram_credentials_request *asked,
                       struct security_scram_keys *keys)
{
    for (size_t i = 0; i < asked->deletions_count; i++) {
        struct alter_user *user = user_of(state, asked->deletions[i].name);
        if (!user)
            return false;
        validate(user, asked->deletions[i].mechanism, SECURITY_SCRAM_ITERATIONS_MIN);
        add_change(state, user, asked->deletions[i].mechanism, NULL);
    }
    for (size_t i = 0; i < asked->upsertions_count; i++) {
        struct alter_user *user = user_of(state, asked->upsertions[i].name);
        if (!user)
            return false;
        upsert(state, user, &asked->upsertions[i], &keys[i]);
    }
    return true;
}

void kafka_alter_user_scram_credentials_handle(struct kafka_request *request)
{
    struct kafka_alter_user_scram_credentials_request asked;
    if (!kafka_request_decode(request, &kafka_alter_user_scram_credentials_request_codec, &asked))
        return;
    if (asked.is_whole) {
        kafka_user_change_handle(request, &asked);
        return;
    }
    size_t count = asked.deletions_count + asked.upsertions_count;
    struct alter_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    struct security_scram_keys *keys =
        state ? kafka_request_alloc(request, asked.upsertions_count, sizeof(*keys)) : NULL;
    if (keys)
        state->changes = kafka_request_alloc(request, count, sizeof(*state->changes));
    if (keys && state->changes)
        state->users = kafka_request_alloc(request, count, sizeof(*state->users));
    if (!keys || !state->changes || !state->users)
        return;
    kafka_alter_user_scram_credentials_response_init(&state->response);
    state->response.results = kafka_request_alloc(request, count, sizeof(*state->response.results));
    if (!state->response.results)
        return;
    state->request = request;
    state->asked = asked;
    map_init(&state->by_name, core_random(request->core));
    bool is_read = alter_read(state, &asked, keys);
    map_deinit(&state->by_name);
    if (!is_read) {
        kafka_request_reject_memory(request);
        return;
    }
    if (!kafka_authorizer_allows_cluster(request, SECURITY_ACL_ALTER))
        request->refusal = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (request->refusal) {
        kafka_request_answer(request, &kafka_alter_user_scram_credentials_response_codec,
                             &state->response);
        return;
    }
    state->alter.changes = state->changes;
    state->alter.call.done = alter_done;
    users_scram_alter(request->core, &state->alter);
}
