// Creates key-value and object buckets and stores objects, as NATS clients do.
// SPDX-License-Identifier: Apache-2.0
//
// /api/v1/buckets/create?bucket=B&holds=keys|objects[&history=N]
// /api/v1/objects?bucket=B, with one of:
//   part=ID     The body is object data, which is appended in chunks. Response: {"pieces":8}.
//   about=NAME  The body is the object's metadata (JSON). NAME is its name in base64url.
//   purge=ID    Removes the object's chunks.
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "console/request.h"
#include "console/state.h"
#include "wire/nats_json.h"

#define HISTORY_MAX 64                  /* the limit that NATS clients apply */
#define PIECE_SIZE  ((size_t)512 << 10) /* chunk size of an object */

/* Header that replaces the object's previous metadata. */
#define ROLLUP "NATS/1.0\r\nNats-Rollup: sub\r\n\r\n"

struct deed {
    struct console_request request;
    struct admin_call *call;
    uint8_t *memory[2];
    struct slice bucket;
    struct slice name; /* object name or id */
    struct text topic;
    struct text subject;
    struct text body;  /* if empty, the HTTP request body is sent */
    struct slice rest; /* payload not yet sent */
    size_t piece_count;
    enum security_acl_operation operation;
    uint32_t account;
    bool has_rollup;
    bool has_pieces;
};

static void deed_free(struct deed *deed)
{
    free(deed->memory[0]);
    free(deed->memory[1]);
    text_deinit(&deed->topic);
    text_deinit(&deed->subject);
    text_deinit(&deed->body);
    free(deed);
}

/* Returns the error description in a JetStream reply, or NULL if the reply has no error. */
static const char *fault_in(struct slice reply, struct arena *arena)
{
    struct wire_nats_json json;
    struct wire_nats_json_token token;
    struct slice words = SLICE_NULL;
    bool is_next = false;
    wire_nats_json_init(&json, reply);
    while (wire_nats_json_next(&json, &token) == ERR_OK && token.kind != WIRE_NATS_JSON_DONE) {
        if (is_next) {
            enum err err = wire_nats_json_unescape(&token, arena, &words);
            words = err ? SLICE_NULL : arena_copy(arena, words);
            return words.data ? (const char *)words.data : "JetStream rejected the request.";
        }
        is_next = token.is_key && slice_equal_text(token.raw, "description");
    }
    return NULL;
}

static void deed_done(struct console_request *request, enum err err);

/* Sends the next chunk, or the whole payload if it is not chunked. */
static void piece_send(struct deed *deed)
{
    size_t size = deed->has_pieces ? MIN(deed->rest.size, PIECE_SIZE) : deed->rest.size;
    const struct exchange_letter letter = {
        .account = deed->account,
        .to = text_slice(&deed->subject),
        .header = deed->has_rollup ? SLICE_LITERAL(ROLLUP) : SLICE_NULL,
        .payload = slice_make(deed->rest.data, size),
    };
    deed->rest = slice_make(deed->rest.data + size, deed->rest.size - size);
    deed->piece_count++;
    deed->request.done = deed_done;
    console_request_send(&deed->request, &letter);
}

static void answer(const struct deed *deed)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "{\"pieces\":%zu}\n", deed->piece_count);
    admin_answer(deed->call, 200, slice_text(text));
}

static void deed_done(struct console_request *request, enum err err)
{
    struct deed *deed = CONTAINER_OF(request, struct deed, request);
    struct arena arena;
    arena_init(&arena, 0);
    const char *fault = err ? NULL : fault_in(text_slice(&request->reply), &arena);
    if (err == ERR_NOT_FOUND)
        admin_refuse(deed->call, 404, "The bucket does not exist, or JetStream is disabled.");
    else if (err)
        console_fail(deed->call, err, "");
    else if (fault)
        admin_refuse(deed->call, 400, fault);
    else if (deed->rest.size == 0)
        answer(deed);
    bool has_more = !err && !fault && deed->rest.size > 0;
    arena_deinit(&arena);
    text_deinit(&request->reply);
    if (has_more)
        piece_send(deed);
    else
        deed_free(deed);
}

/* Applies the same checks as for NATS clients: publish permissions and the ACLs of the topic. */
static bool is_allowed(const struct console *console, struct deed *deed)
{
    const struct security_principal *principal = admin_principal(deed->call);
    const struct core *core = reactor_core(console->options.reactor, 0);
    struct broker_caller caller;
    struct arena arena;
    arena_init(&arena, 0);
    console_caller(deed->call, &caller);
    struct slice topic = broker_tenant_topic(principal, text_slice(&deed->topic), &arena);
    bool may = topic.data && !principal->is_system &&
               console_account(console, deed->call, &deed->account) &&
               security_permissions_publish(principal->permissions, text_slice(&deed->subject)) &&
               (broker_guard_allows(core, &caller, SECURITY_ACL_TOPIC, deed->operation, topic) ||
                (deed->operation == SECURITY_ACL_CREATE &&
                 broker_guard_allows(core, &caller, SECURITY_ACL_CLUSTER, deed->operation,
                                     SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME))));
    arena_deinit(&arena);
    return may;
}

static void deed_send(const struct console *console, struct deed *deed)
{
    if (deed->topic.failed || deed->subject.failed || deed->body.failed) {
        console_fail(deed->call, ERR_NO_MEMORY, "");
        deed_free(deed);
        return;
    }
    if (!is_allowed(console, deed)) {
        admin_refuse(deed->call, 403, "You are not authorized for this operation on the bucket.");
        deed_free(deed);
        return;
    }
    deed->rest = deed->body.size > 0 ? text_slice(&deed->body) : admin_body(deed->call);
    deed->request.core = reactor_core(console->options.reactor, 0);
    deed->request.exchange = console->options.exchange;
    piece_send(deed);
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
static struct deed *deed_new(struct slice query, struct admin_call *call)
{
    struct deed *deed = calloc(1, sizeof(*deed));
    if (!deed) {
        console_fail(call, ERR_NO_MEMORY, "");
        return NULL;
    }
    deed->call = call;
    text_init(&deed->topic);
    text_init(&deed->subject);
    text_init(&deed->body);
    enum err err = console_value(query, "bucket", &deed->memory[0], &deed->bucket);
    if (!err && is_name(deed->bucket) && !memchr(deed->bucket.data, '=', deed->bucket.size))
        return deed;
    console_fail(call, err ? err : ERR_INVALID,
                 err ? "" : "A bucket name may contain only letters, digits, - and _.");
    deed_free(deed);
    return NULL;
}

/* --- buckets ---------------------------------------------------------------------------------- */

static void add_stream(struct deed *deed, bool has_keys, int64_t history)
{
    int size = (int)deed->bucket.size;
    const char *name = (const char *)deed->bucket.data;
    text_add_format(&deed->topic, "%s%.*s", has_keys ? "KV_" : "OBJ_", size, name);
    text_add_format(&deed->subject, "$JS.API.STREAM.CREATE.%s", deed->topic.data);
    text_add_format(&deed->body, "{\"name\":\"%s\",\"subjects\":[", deed->topic.data);
    if (has_keys)
        text_add_format(&deed->body,
                        "\"$KV.%.*s.>\"],\"max_msgs_per_subject\":%" PRId64 ",\"deny_delete\":true",
                        size, name, history);
    else
        text_add_format(&deed->body, "\"$O.%.*s.C.>\",\"$O.%.*s.M.>\"]", size, name, size, name);
    text_add_text(&deed->body,
                  ",\"retention\":\"limits\",\"discard\":\"new\",\"storage\":\"file\","
                  "\"num_replicas\":1,\"allow_rollup_hdrs\":true,\"allow_direct\":true}");
}

void console_bucket_create(void *arg, struct slice query, struct admin_call *call)
{
    struct deed *deed = deed_new(query, call);
    struct slice holds = SLICE_NULL, history;
    int64_t kept = 1;
    if (!deed)
        return;
    (void)admin_http_query(query, "holds", &holds);
    bool has_keys = slice_equal_text(holds, "keys");
    bool is_right = (has_keys || slice_equal_text(holds, "objects")) &&
                    (!admin_http_query(query, "history", &history) ||
                     (text_parse_i64(history, &kept) && kept > 0 && kept <= HISTORY_MAX));
    if (!is_right) {
        admin_refuse(call, 400, "holds must be keys or objects, and history must be from 1 to 64.");
        deed_free(deed);
        return;
    }
    deed->operation = SECURITY_ACL_CREATE;
    add_stream(deed, has_keys, kept);
    deed_send(arg, deed);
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
    struct deed *deed = deed_new(query, call);
    size_t which = 0;
    struct slice value;
    if (!deed)
        return;
    while (which < COUNT_OF(all) && !admin_http_query(query, all[which].word, &value))
        which++;
    if (which == COUNT_OF(all) ||
        console_value(query, all[which].word, &deed->memory[1], &deed->name) ||
        !is_name(deed->name)) {
        admin_refuse(call, 400, "Name the object with one of the parameters part, about or purge.");
        deed_free(deed);
        return;
    }
    struct text subject;
    text_init(&subject);
    text_add_text(&subject, "$O.");
    text_add(&subject, deed->bucket);
    text_add_text(&subject, all[which].kind);
    text_add(&subject, deed->name);
    text_add_text(&deed->topic, "OBJ_");
    text_add(&deed->topic, deed->bucket);
    deed->operation = all[which].operation;
    deed->has_rollup = strcmp(all[which].word, "about") == 0;
    deed->has_pieces = strcmp(all[which].word, "part") == 0;
    if (deed->operation == SECURITY_ACL_DELETE) {
        text_add_text(&deed->subject, "$JS.API.STREAM.PURGE.");
        text_add(&deed->subject, text_slice(&deed->topic));
        text_add_text(&deed->body, "{\"filter\":");
        text_add_json(&deed->body, text_slice(&subject));
        text_add_text(&deed->body, "}");
    } else {
        text_add(&deed->subject, text_slice(&subject));
    }
    deed->subject.failed |= subject.failed;
    text_deinit(&subject);
    deed_send(arg, deed);
}
