// Creates key-value and object buckets and stores objects, as NATS clients do.
// SPDX-License-Identifier: Apache-2.0
//
// /api/v1/buckets/create?bucket=B&holds=keys|objects[&history=N][&replicas=N]
// /api/v1/objects?bucket=B, with one of:
//   part=ID     The body is object data, which is appended in chunks. Response: {"pieces":8}.
//   about=NAME  The body is the object's metadata (JSON). NAME is its name in base64url.
//   purge=ID    Removes the object's chunks.
#include <ctype.h>
#include <stdlib.h>

#include "http/console/request.h"
#include "http/console/state.h"
#include "lib/json/json.h"

#define HISTORY_MAX 64                  /* the limit that NATS clients apply */
#define CHUNK_SIZE  ((size_t)512 << 10) /* chunk size of an object */

/* Header that replaces the object's previous metadata. */
#define ROLLUP "NATS/1.0\r\nNats-Rollup: sub\r\n\r\n"

struct op {
    struct console_request request;
    struct admin_call *call;
    uint8_t *memory[2];
    struct slice bucket;
    struct slice name; /* object name or id */
    struct text topic;
    struct text subject;
    struct text body;  /* if empty, the HTTP request body is sent */
    struct slice rest; /* payload not yet sent */
    size_t chunk_count;
    enum security_acl_operation operation;
    uint32_t account;
    bool has_rollup;
    bool is_chunked;
};

static void op_free(struct op *op)
{
    free(op->memory[0]);
    free(op->memory[1]);
    text_deinit(&op->topic);
    text_deinit(&op->subject);
    text_deinit(&op->body);
    free(op);
}

/* Returns the error description in a JetStream reply, or NULL if the reply has no error. */
static const char *reply_error(struct slice reply, struct arena *arena)
{
    struct json_reader json;
    struct json_token token;
    struct slice message = SLICE_NULL;
    bool is_next = false;
    json_reader_init(&json, reply);
    while (json_next(&json, &token)) {
        if (is_next) {
            enum err err = json_unescape(&token, arena, &message);
            message = err ? SLICE_NULL : arena_copy(arena, message);
            return message.data ? (const char *)message.data : "JetStream rejected the request.";
        }
        is_next = token.is_key && slice_equal_text(token.raw, "description");
    }
    return NULL;
}

static void op_done(struct console_request *request, enum err err);

/* Sends the next chunk, or the whole payload if it is not chunked. */
static void chunk_send(struct op *op)
{
    size_t size = op->is_chunked ? MIN(op->rest.size, CHUNK_SIZE) : op->rest.size;
    const struct bus_outbound_message outbound = {
        .account = op->account,
        .to = text_slice(&op->subject),
        .header = op->has_rollup ? SLICE_LITERAL(ROLLUP) : SLICE_NULL,
        .payload = slice_make(op->rest.data, size),
    };
    op->rest = slice_make(op->rest.data + size, op->rest.size - size);
    op->chunk_count++;
    op->request.done = op_done;
    console_request_send(&op->request, &outbound);
}

static void respond(const struct op *op)
{
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_uint(w, "pieces", op->chunk_count);
    console_respond(op->call, w);
}

static void op_done(struct console_request *request, enum err err)
{
    struct op *op = CONTAINER_OF(request, struct op, request);
    struct arena arena;
    arena_init(&arena, 0);
    const char *error = err ? NULL : reply_error(text_slice(&request->reply), &arena);
    if (err == ERR_NOT_FOUND)
        admin_refuse(op->call, 404, "The bucket does not exist, or JetStream is disabled.");
    else if (err)
        console_fail(op->call, err, "");
    else if (error)
        admin_refuse(op->call, 400, error);
    else if (op->rest.size == 0)
        respond(op);
    bool has_more = !err && !error && op->rest.size > 0;
    arena_deinit(&arena);
    text_deinit(&request->reply);
    if (has_more)
        chunk_send(op);
    else
        op_free(op);
}

/* Applies the same checks as for NATS clients: publish permissions and the ACLs of the topic. */
static bool is_allowed(const struct console *console, struct op *op)
{
    const struct security_principal *principal = admin_principal(op->call);
    const struct core *core = reactor_core(console->options.reactor, 0);
    struct broker_caller caller;
    struct arena arena;
    arena_init(&arena, 0);
    console_caller(op->call, &caller);
    struct slice topic = broker_tenant_topic(principal, text_slice(&op->topic), &arena);
    bool may = topic.data && !principal->is_system &&
               !console->options.lacks_nats_login(console->options.login_arg, op->call) &&
               console_account(console, op->call, &op->account) &&
               security_permissions_publish(principal->permissions, text_slice(&op->subject)) &&
               (broker_authorizer_allows(core, &caller, SECURITY_ACL_TOPIC, op->operation, topic) ||
                (op->operation == SECURITY_ACL_CREATE &&
                 broker_authorizer_allows(core, &caller, SECURITY_ACL_CLUSTER, op->operation,
                                          SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME))));
    arena_deinit(&arena);
    return may;
}

static void op_send(const struct console *console, struct op *op)
{
    if (op->topic.failed || op->subject.failed || op->body.failed) {
        console_fail(op->call, ERR_NO_MEMORY, "");
        op_free(op);
        return;
    }
    if (!is_allowed(console, op)) {
        admin_refuse(op->call, 403, "You are not authorized for this operation on the bucket.");
        op_free(op);
        return;
    }
    op->rest = op->body.size > 0 ? text_slice(&op->body) : admin_body(op->call);
    op->request.core = reactor_core(console->options.reactor, 0);
    op->request.bus = console->options.bus;
    op->request.is_for_jetstream = true;
    chunk_send(op);
}

/* Accepts the characters that NATS clients allow in bucket names, plus '=' for base64url. */
static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.size; i++)
        if (!isalnum(name.data[i]) && !strchr("-_=", name.data[i]))
            return false;
    return name.size > 0;
}

/* Returns NULL after sending an error response. */
static struct op *op_new(struct slice query, struct admin_call *call)
{
    struct op *op = calloc(1, sizeof(*op));
    if (!op) {
        console_fail(call, ERR_NO_MEMORY, "");
        return NULL;
    }
    op->call = call;
    text_init(&op->topic);
    text_init(&op->subject);
    text_init(&op->body);
    enum err err = console_parameter(query, "bucket", &op->memory[0], &op->bucket);
    if (!err && is_name(op->bucket) && !memchr(op->bucket.data, '=', op->bucket.size))
        return op;
    console_fail(call, err ? err : ERR_INVALID,
                 err ? "" : "A bucket name may contain only letters, digits, - and _.");
    op_free(op);
    return NULL;
}

/* --- buckets ---------------------------------------------------------------------------------- */

static void add_stream(struct op *op, bool has_keys, int64_t history, int64_t replicas)
{
    int size = (int)op->bucket.size;
    const char *name = (const char *)op->bucket.data;
    text_add_format(&op->topic, "%s%.*s", has_keys ? "KV_" : "OBJ_", size, name);
    text_add_format(&op->subject, "$JS.API.STREAM.CREATE.%s", op->topic.data);
    struct json_writer *w = JSON_WRITER(&op->body, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "name", text_slice(&op->topic));
    json_array(w, "subjects");
    if (has_keys)
        JSON_FORMAT(w, NULL, "\"$KV.%.*s.>\"", size, name);
    else
        JSON_FORMAT(w, NULL, "\"$O.%.*s.C.>\",\"$O.%.*s.M.>\"", size, name, size, name);
    json_end(w);
    if (has_keys)
        json_int(w, "max_msgs_per_subject", history);
    json_flag(w, "deny_delete", has_keys);
    json_text(w, "retention", "limits");
    json_text(w, "discard", "new");
    json_text(w, "storage", "file");
    json_int(w, "num_replicas", replicas);
    json_bool(w, "allow_rollup_hdrs", true);
    json_bool(w, "allow_direct", true);
    json_end(w);
}

void console_bucket_create(void *arg, struct slice query, struct admin_call *call)
{
    struct op *op = op_new(query, call);
    struct slice holds = SLICE_NULL, history, replicas;
    int64_t kept = 1, replica_count = 1;
    if (!op)
        return;
    (void)admin_http_query(query, "holds", &holds);
    bool has_keys = slice_equal_text(holds, "keys");
    bool is_right = (has_keys || slice_equal_text(holds, "objects")) &&
                    (!admin_http_query(query, "history", &history) ||
                     (text_parse_i64(history, &kept) && kept > 0 && kept <= HISTORY_MAX));
    bool is_count = !admin_http_query(query, "replicas", &replicas) ||
                    (text_parse_i64(replicas, &replica_count) && replica_count > 0);
    if (!is_right || !is_count) {
        admin_refuse(call, 400,
                     is_right ? "replicas must be a positive number."
                              : "holds must be keys or objects, and history must be from 1 to 64.");
        op_free(op);
        return;
    }
    op->operation = SECURITY_ACL_CREATE;
    add_stream(op, has_keys, kept, replica_count);
    op_send(arg, op);
}

/* --- objects ---------------------------------------------------------------------------------- */

void console_bucket_object(void *arg, struct slice query, struct admin_call *call)
{
    static const struct {
        const char *word;
        const char *kind; /* token in the subject */
        enum security_acl_operation operation;
    } all[] = {{"part", ".C.", SECURITY_ACL_WRITE},
               {"about", ".M.", SECURITY_ACL_WRITE},
               {"purge", ".C.", SECURITY_ACL_DELETE}};
    struct op *op = op_new(query, call);
    size_t which = 0;
    struct slice value;
    if (!op)
        return;
    while (which < COUNT_OF(all) && !admin_http_query(query, all[which].word, &value))
        which++;
    if (which == COUNT_OF(all) ||
        console_parameter(query, all[which].word, &op->memory[1], &op->name) ||
        !is_name(op->name)) {
        admin_refuse(call, 400, "Name the object with one of the parameters part, about or purge.");
        op_free(op);
        return;
    }
    struct text subject;
    text_init(&subject);
    text_add_text(&subject, "$O.");
    text_add(&subject, op->bucket);
    text_add_text(&subject, all[which].kind);
    text_add(&subject, op->name);
    text_add_text(&op->topic, "OBJ_");
    text_add(&op->topic, op->bucket);
    op->operation = all[which].operation;
    op->has_rollup = strcmp(all[which].word, "about") == 0;
    op->is_chunked = strcmp(all[which].word, "part") == 0;
    if (op->operation == SECURITY_ACL_DELETE) {
        text_add_text(&op->subject, "$JS.API.STREAM.PURGE.");
        text_add(&op->subject, text_slice(&op->topic));
        struct json_writer *w = JSON_WRITER(&op->body, JSON_PLAIN);
        json_object(w, NULL);
        json_string(w, "filter", text_slice(&subject));
        json_end(w);
    } else {
        text_add(&op->subject, text_slice(&subject));
    }
    op->subject.failed |= subject.failed;
    text_deinit(&subject);
    op_send(arg, op);
}
