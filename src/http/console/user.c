// Sets the password of a stored user or deletes the user: /api/v1/users/password and /delete.
// SPDX-License-Identifier: Apache-2.0
//
// Both send the Kafka request that leat sends, which changes both mechanisms in one step.
#include <stdlib.h>

#include "cluster/call_envelope.h"
#include "http/console/relay.h"
#include "lib/reactor/core_work.h"
#include "lib/security/scram_salted.h"
#include "lib/wire/kafka_alter_user_scram_credentials.h"
#include "lib/wire/kafka_error.h"
#include "state/users/scram.h"

#define MECHANISMS        2
#define PASSWORD_SIZE_MAX 1022 /* as in leat user create */

struct change {
    struct core_work work;
    const struct console *console;
    struct admin_call *call;
    struct arena arena;
    struct slice name;
    struct slice password;
    struct security_scram_keys keys; /* has the salt and the iterations */
    uint8_t salted[MECHANISMS][SECURITY_SCRAM_KEY_MAX];
    struct kafka_alter_user_scram_credentials_request_upsertion upsertions[MECHANISMS];
};

static void change_free(struct change *change)
{
    arena_deinit(&change->arena);
    explicit_bzero(change, sizeof(*change));
    free(change);
}

/* Returns NULL after responding with an error. */
static struct change *change_new(const struct console *console, struct admin_call *call,
                                 bool has_password)
{
    struct change *change = calloc(1, sizeof(*change));
    struct json_node *body = NULL;
    if (!change) {
        console_fail(call, ERR_NO_MEMORY, "");
        return NULL;
    }
    change->console = console;
    change->call = call;
    arena_init(&change->arena, 0);
    enum err err = json_parse(admin_body(call), JSON_TREE_UNIQUE, &change->arena, &body);
    change->name = arena_copy(&change->arena, json_get_string(body, "name"));
    change->password = arena_copy(&change->arena, json_get_string(body, "password"));
    if (err == ERR_NO_MEMORY)
        console_fail(call, err, "");
    else if (change->name.size == 0 || change->name.size > SECURITY_NAME_SIZE_MAX)
        admin_refuse(call, 400, "The body must be a JSON object with the name of a user.");
    else if (has_password &&
             (change->password.size == 0 || change->password.size > PASSWORD_SIZE_MAX))
        admin_refuse(call, 400, "The body must have a password of 1 to 1022 bytes.");
    else
        return change;
    change_free(change);
    return NULL;
}

static void result_respond(struct admin_call *call,
                           const struct kafka_alter_user_scram_credentials_response *response)
{
    const struct kafka_alter_user_scram_credentials_response_result *result = response->results;
    struct diag message;
    diag_set(&message, "%.*s", (int)result->error_message.size,
             (const char *)slice_or_empty(result->error_message).data);
    if (result->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED && !message.text[0]) {
        admin_refuse(call, 403, "Changing users requires ALTER on the cluster.");
    } else if (result->error_code == KAFKA_RESOURCE_NOT_FOUND) {
        admin_refuse(call, 404, "There is no stored user with this name.");
    } else if (result->error_code) {
        admin_refuse(call,
                     result->error_code == KAFKA_UNACCEPTABLE_CREDENTIAL        ? 400
                     : result->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED ? 403
                                                                                : 503,
                     message.text[0] ? message.text : "The change has failed. Try again.");
    } else {
        struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
        json_object(w, NULL);
        json_string(w, "name", result->user);
        json_string_nonempty(w, "summary", response->summary);
        console_respond(call, w);
    }
}

static void frame_respond(struct admin_call *call, struct slice frame)
{
    struct arena arena;
    arena_init(&arena, 0);
    const struct kafka_alter_user_scram_credentials_response *response =
        cluster_call_unwrap(&(struct kafka_envelope_response){.response_data = frame},
                            &kafka_alter_user_scram_credentials_response_codec, 0, &arena);
    if (response && response->results_count == 1)
        result_respond(call, response);
    else
        console_fail(call, ERR_NO_MEMORY, "");
    arena_deinit(&arena);
}

static void change_send(struct change *take_change,
                        struct kafka_alter_user_scram_credentials_request request)
{
    struct change *change = take_change;
    request.is_whole = true;
    struct slice frame =
        cluster_call_write(&kafka_alter_user_scram_credentials_request_codec, &request, 0,
                           SLICE_LITERAL("leat-http"), &change->arena);
    if (frame.data)
        console_kafka_relay_send(change->console, change->call, frame, frame_respond);
    else
        console_fail(change->call, ERR_NO_MEMORY, "");
    change_free(change);
}

static void salt_run(struct core_work *work)
{
    struct change *change = CONTAINER_OF(work, struct change, work);
    for (size_t i = 0; i < MECHANISMS; i++) {
        change->keys.hash = i == 0 ? SECURITY_SCRAM_SHA_256 : SECURITY_SCRAM_SHA_512;
        change->upsertions[i] = (struct kafka_alter_user_scram_credentials_request_upsertion){
            .name = change->name,
            .mechanism = (int8_t)change->keys.hash,
            .iterations = change->keys.iterations,
            .salt = slice_make(change->keys.salt, change->keys.salt_size),
            .salted_password =
                security_scram_salted_derive(&change->keys, change->password, change->salted[i])};
    }
}

static void salt_done(struct core *core, struct core_work *work)
{
    struct change *change = CONTAINER_OF(work, struct change, work);
    change_send(change, (struct kafka_alter_user_scram_credentials_request){
                            .upsertions = change->upsertions, .upsertions_count = MECHANISMS});
}

/* A user keeps its salt, so that an unchanged password gives the same keys and ends no session. */
void console_user_password(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    struct core *core = reactor_core(console->options.reactor, 0);
    struct change *change = change_new(console, call, true);
    struct os *os = core_os(core);
    uint8_t random[32];
    if (!change)
        return;
    const struct security_scram_keys *old =
        users_scram_find(core, change->name, SECURITY_SCRAM_SHA_256);
    old = old ? old : users_scram_find(core, change->name, SECURITY_SCRAM_SHA_512);
    os->ops->random(os, random, sizeof(random));
    if (old) {
        change->keys = *old;
    } else if (!security_scram_salt(&change->keys, slice_make(random, sizeof(random)),
                                    change->name)) {
        console_fail(call, ERR_NO_MEMORY, "");
        change_free(change);
        return;
    }
    change->work = (struct core_work){.run = salt_run, .done = salt_done};
    core_work_submit(core, CORE_LANE_COMPUTE, &change->work);
}

void console_user_delete(void *arg, struct slice query, struct admin_call *call)
{
    struct change *change = change_new(arg, call, false);
    if (!change)
        return;
    struct kafka_alter_user_scram_credentials_request_deletion both[MECHANISMS] = {
        {.name = change->name, .mechanism = SECURITY_SCRAM_SHA_256},
        {.name = change->name, .mechanism = SECURITY_SCRAM_SHA_512}};
    change_send(change, (struct kafka_alter_user_scram_credentials_request){
                            .deletions = both, .deletions_count = MECHANISMS});
}
