// Performs the steps of a user's change as ordinary requests on an internal connection.
// SPDX-License-Identifier: Apache-2.0
//
// Each step is therefore authorized, routed and audited like a client's. The credentials come
// first, so that a DENY is never lifted for a user who can still log in. The ACLs come last,
// because a caller who deletes its own user needs them until then.
#include "kafka/user_change.h"

#include "broker/user_rights.h"
#include "cluster/call_envelope.h"
#include "kafka/conn.h"
#include "kafka/error.h"
#include "kafka/internal.h"
#include "lib/base/endian.h"
#include "lib/reactor/pair.h"
#include "lib/wire/kafka_delete_acls.h"

#define MECHANISMS   2
#define LENGTH_SIZE  4
#define ACLS_VERSION 3
#define ANY          1 /* in a filter of ACLs */

struct change {
    struct kafka_request *request;
    struct kafka_alter_user_scram_credentials_request asked; /* without is_whole */
    struct kafka_alter_user_scram_credentials_response_result result;
    struct conn *conn;                 /* NULL once it has closed */
    const struct kafka_codec *awaited; /* the codec of the next response, or NULL */
    int16_t version;                   /* of that response */
    size_t single_count;               /* requests with one mechanism that have been sent */
    bool has_changed;                  /* a request has succeeded */
    struct broker_user_rights_unmask unmask;
    struct diag summary;
};

static bool is_deletion(const struct change *change)
{
    return change->asked.deletions_count > 0;
}

static void change_close(struct change *change)
{
    struct conn *conn = change->conn;
    change->conn = NULL;
    if (!conn)
        return;
    conn_set_state(conn, NULL);
    conn_abort(conn, CONN_CLOSED_BY_US);
}

static void change_answer(struct change *change)
{
    struct kafka_alter_user_scram_credentials_response response;
    change_close(change);
    kafka_alter_user_scram_credentials_response_init(&response);
    response.results = &change->result;
    response.results_count = 1;
    response.is_whole = true;
    response.summary = slice_text(change->summary.text);
    kafka_request_answer(change->request, &kafka_alter_user_scram_credentials_response_codec,
                         &response);
}

/* Keeps the first failure after the credentials are gone. */
static void rights_fail(struct change *change, int16_t code, const char *rest, const char *why)
{
    struct diag message;
    if (change->result.error_code)
        return;
    diag_set(&message, "The user is deleted, but %s (%s)", rest, why);
    change->result.error_code = code;
    change->result.error_message = kafka_request_words(change->request, &message);
}

static void acls_fail(struct change *change, int16_t code, const char *why)
{
    rights_fail(change, code, "its ACLs may remain: remove them with leat acl delete", why);
    change_answer(change);
}

/* A client repeats its request at another node if the connection closes. */
static void step_fail(struct change *change, enum err err)
{
    if (change->awaited == &kafka_delete_acls_response_codec) {
        acls_fail(change, KAFKA_REQUEST_TIMED_OUT, "no response");
        return;
    }
    change_close(change);
    kafka_request_reject(change->request, err, "cannot change the user's credentials");
}

static void step_send(struct change *change, const struct kafka_codec *codec, const void *message)
{
    struct kafka_request *request = change->request;
    bool is_acls = codec == &kafka_delete_acls_request_codec;
    uint8_t length[LENGTH_SIZE];
    change->version = is_acls ? ACLS_VERSION : 0;
    change->awaited = is_acls ? &kafka_delete_acls_response_codec
                              : &kafka_alter_user_scram_credentials_response_codec;
    struct slice frame = cluster_call_write(codec, message, change->version,
                                            request->frame.header.client_id, &request->arena);
    be32_put(length, (uint32_t)frame.size);
    if (!frame.data || !change->conn)
        step_fail(change, frame.data ? ERR_CLOSED : ERR_NO_MEMORY);
    else if (conn_write(change->conn, slice_make(length, sizeof(length))))
        (void)conn_write(change->conn, frame); /* a failure closes the connection */
}

/* --- the rights ------------------------------------------------------------------------------- */

static void acls_take(struct change *change, const struct kafka_delete_acls_response *response)
{
    const struct kafka_delete_acls_response_filter_result *all = response->filter_results;
    int16_t code = response->filter_results_count == 1 ? all->error_code : KAFKA_CORRUPT_MESSAGE;
    for (size_t i = 0; !code && i < all->matching_acls_count; i++)
        code = all->matching_acls[i].error_code;
    if (code) {
        acls_fail(change, code, kafka_error_name(code));
        return;
    }
    size_t masks = change->unmask.mask_count;
    if (all->matching_acls_count + masks > 0)
        diag_set(&change->summary, "Removed %zu ACL%s, and the user's entries in %zu mask%s.",
                 all->matching_acls_count, all->matching_acls_count == 1 ? "" : "s", masks,
                 masks == 1 ? "" : "s");
    change_answer(change);
}

static void unmask_done(struct broker_call *call)
{
    struct change *change = CONTAINER_OF(call, struct change, unmask.call);
    struct kafka_request *request = change->request;
    uint8_t principal[sizeof("User:") + SECURITY_NAME_SIZE_MAX];
    if (call->err)
        rights_fail(change, KAFKA_UNKNOWN_SERVER_ERROR,
                    "masks may still name it: remove it with leat mask revoke",
                    call->diag.text[0] ? call->diag.text : err_text(call->err));
    if (broker_user_rights_protect_resources(request->core)) {
        diag_set(&change->summary, "The user's ACLs stay, because allow.everyone.if.no.acl.found "
                                   "would open a resource that loses its last ACL.");
        change_answer(change);
        return;
    }
    uint8_t *end = slice_put(slice_put(principal, SLICE_LITERAL("User:")), change->result.user);
    struct kafka_delete_acls_request_filter filter = {
        .resource_type_filter = ANY,
        .pattern_type_filter = ANY,
        .principal_filter = slice_make(principal, (size_t)(end - principal)),
        .operation = ANY,
        .permission_type = ANY};
    step_send(change, &kafka_delete_acls_request_codec,
              &(struct kafka_delete_acls_request){.filters = &filter, .filters_count = 1});
}

/* A Java broker may have created a user named "*", which in an ACL stands for everyone. */
static void rights_remove(struct change *change)
{
    struct kafka_request *request = change->request;
    if (!broker_authorizer_is_enabled(request->core) ||
        !security_principal_name_is_valid(change->result.user)) {
        change_answer(change);
        return;
    }
    change->unmask = (struct broker_user_rights_unmask){
        .call.done = unmask_done, .caller = &request->caller, .user = change->result.user};
    broker_user_rights_unmask(request->core, &change->unmask);
}

/* --- the credentials -------------------------------------------------------------------------- */

static void single_send(struct change *change)
{
    struct kafka_alter_user_scram_credentials_request single = change->asked;
    if (is_deletion(change)) {
        single.deletions += change->single_count++;
        single.deletions_count = 1;
    } else {
        single.upsertions += change->single_count++;
        single.upsertions_count = 1;
    }
    step_send(change, &kafka_alter_user_scram_credentials_request_codec, &single);
}

/* A node stores both mechanisms at once, but a controller accepts each user only once in a request.
 * A deletion also goes one by one if the user has only one mechanism. */
static void credentials_take(struct change *change,
                             const struct kafka_alter_user_scram_credentials_response *response)
{
    if (response->results_count == 0) {
        step_fail(change, ERR_INVALID);
        return;
    }
    int16_t code = response->results[0].error_code;
    bool is_absent = is_deletion(change) && code == KAFKA_RESOURCE_NOT_FOUND;
    change->has_changed |= !code;
    if (change->single_count == 0 ? is_absent || code == KAFKA_DUPLICATE_RESOURCE
                                  : change->single_count < MECHANISMS && (!code || is_absent)) {
        single_send(change);
    } else if (code && !(is_absent && change->has_changed)) {
        change->result.error_code = code;
        change->result.error_message = response->results[0].error_message;
        change_answer(change);
    } else if (is_deletion(change)) {
        rights_remove(change);
    } else {
        change_answer(change);
    }
}

/* --- the connection --------------------------------------------------------------------------- */

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct change *change = conn_state(conn);
    struct slice bytes = buf_range_slice(range);
    size_t size = LENGTH_SIZE + (bytes.size < LENGTH_SIZE ? 0 : (size_t)be32_get(bytes.data));
    if (!change || !change->awaited)
        return (struct conn_taken){.consumed = bytes.size};
    if (bytes.size < size)
        return (struct conn_taken){.wanted = size};
    struct arena *arena = &change->request->arena;
    const struct kafka_codec *codec = change->awaited;
    const struct kafka_envelope_response frame = {
        .response_data =
            arena_copy(arena, slice_make(bytes.data + LENGTH_SIZE, size - LENGTH_SIZE))};
    void *response = cluster_call_unwrap(&frame, codec, change->version, arena);
    if (response)
        change->awaited = NULL;
    if (!response)
        step_fail(change, ERR_NO_MEMORY);
    else if (codec == &kafka_delete_acls_response_codec)
        acls_take(change, response);
    else
        credentials_take(change, response);
    return (struct conn_taken){.consumed = size};
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct change *change = conn_state(conn);
    if (!change)
        return;
    change->conn = NULL;
    if (change->awaited)
        step_fail(change, ERR_CLOSED);
}

static bool has_both_mechanisms(const struct kafka_alter_user_scram_credentials_request *asked)
{
    if (asked->deletions_count == MECHANISMS && asked->upsertions_count == 0)
        return slice_equal(asked->deletions[0].name, asked->deletions[1].name) &&
               asked->deletions[0].mechanism == 1 && asked->deletions[1].mechanism == 2;
    return asked->upsertions_count == MECHANISMS && asked->deletions_count == 0 &&
           slice_equal(asked->upsertions[0].name, asked->upsertions[1].name) &&
           asked->upsertions[0].mechanism == 1 && asked->upsertions[1].mechanism == 2;
}

void kafka_user_change_handle(struct kafka_request *request,
                              const struct kafka_alter_user_scram_credentials_request *asked)
{
    static const struct conn_ops ops = {.on_input = on_input, .on_close = on_close};
    if (!has_both_mechanisms(asked)) {
        kafka_request_reject(request, ERR_INVALID, "is_whole needs both mechanisms of one user");
        return;
    }
    struct change *change = kafka_request_alloc(request, 1, sizeof(*change));
    if (!change)
        return;
    change->request = request;
    change->asked = *asked;
    change->asked.is_whole = false;
    change->result.user = is_deletion(change) ? asked->deletions->name : asked->upsertions->name;
    request->audit = NULL; /* the steps have their own events */
    const struct pair_options options = {
        .peer = conn_peer_address(kafka_conn_conn(request->conn)),
        .client_ops = &ops,
        .server_ops = &kafka_internal_ops,
        .server_arg = (void *)(uintptr_t)kafka_conn_principal(request->conn),
    };
    enum err err = pair_open(request->core, &options, &change->conn);
    if (err) {
        step_fail(change, err);
        return;
    }
    conn_set_state(change->conn, change);
    step_send(change, &kafka_alter_user_scram_credentials_request_codec, &change->asked);
}
