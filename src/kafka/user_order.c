// Finds the users whose SHA-512 credential a request has made the newer one.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/user_order.h"

#include "kafka/error.h"
#include "kafka/internal.h"
#include "lib/base/map.h"
#include "state/users/password.h"

struct order {
    struct users_password_note note;
    struct kafka_request *request;
    struct kafka_alter_user_scram_credentials_response *response;
};

static void note_done(struct broker_call *call)
{
    struct order *order = CONTAINER_OF(call, struct order, note.call);
    for (size_t i = 0; call->err && i < order->response->results_count; i++) {
        struct kafka_alter_user_scram_credentials_response_result *result =
            &order->response->results[i];
        if (result->error_code)
            continue;
        result->error_code = kafka_error_of(call->err);
        result->error_message = SLICE_LITERAL(
            "The change is stored, but a password login may accept the old password: repeat it");
    }
    kafka_request_answer(order->request, &kafka_alter_user_scram_credentials_response_codec,
                         order->response);
}

/* The second step of kafka/user_change.h has the salt and the password of the first. */
static bool is_second_step(const struct kafka_request *request,
                           const struct kafka_alter_user_scram_credentials_request_upsertion *one)
{
    const struct security_scram_keys *first =
        users_scram_find(request->core, one->name, SECURITY_SCRAM_SHA_256);
    return request->conn && kafka_conn_is_internal(request->conn) && first &&
           slice_equal(one->salt, slice_make(first->salt, first->salt_size));
}

/* `changes` has a struct users_password_change for each user whose changes have succeeded. */
static void supersedes_set(const struct kafka_request *request,
                           const struct kafka_alter_user_scram_credentials_request *asked,
                           const struct map *changes)
{
    struct users_password_change *change;
    for (size_t i = 0; i < asked->upsertions_count; i++)
        if (asked->upsertions[i].mechanism == SECURITY_SCRAM_SHA_512 &&
            (change = map_get(changes, asked->upsertions[i].name)))
            change->supersedes = !is_second_step(request, &asked->upsertions[i]);
    for (size_t i = 0; i < asked->upsertions_count; i++)
        if (asked->upsertions[i].mechanism == SECURITY_SCRAM_SHA_256 &&
            (change = map_get(changes, asked->upsertions[i].name)))
            change->supersedes = false;
}

void kafka_user_order_answer(struct kafka_request *request,
                             const struct kafka_alter_user_scram_credentials_request *asked,
                             struct kafka_alter_user_scram_credentials_response *response)
{
    struct order *order = kafka_request_alloc(request, 1, sizeof(*order));
    struct users_password_change *changes =
        order ? kafka_request_alloc(request, response->results_count, sizeof(*changes)) : NULL;
    struct map by_name;
    bool is_listed = true;
    if (!changes)
        return;
    *order = (struct order){{.call.done = note_done, .changes = changes}, request, response};
    map_init(&by_name, core_random(request->core));
    for (size_t i = 0; i < response->results_count && is_listed; i++) {
        if (response->results[i].error_code)
            continue;
        struct users_password_change *change = &changes[order->note.change_count++];
        change->name = response->results[i].user;
        is_listed = map_put(&by_name, change->name, change, NULL);
    }
    supersedes_set(request, asked, &by_name);
    map_deinit(&by_name);
    if (is_listed)
        users_password_note(request->core, &order->note);
    else
        kafka_request_reject_memory(request);
}
