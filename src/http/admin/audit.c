// Writes audit events for HTTP requests that changed something or were denied.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/audit.h"

#include <arpa/inet.h>

#include "http/admin/state.h"
#include "state/audit/audit.h"

#define MESSAGE "\"message\":" /* precedes the reason in the body of an error response */

static void begin(struct json_writer *w, const struct admin_actor *actor, bool is_refused)
{
    const struct security_principal *principal = actor->principal;
    const struct sockaddr_storage *peer = actor->peer;
    char address[INET6_ADDRSTRLEN] = "";
    const void *bytes = peer->ss_family == AF_INET6
                            ? (const void *)&((const struct sockaddr_in6 *)peer)->sin6_addr
                            : (const void *)&((const struct sockaddr_in *)peer)->sin_addr;
    (void)inet_ntop(peer->ss_family, bytes, address, sizeof(address));
    audit_begin(w, is_refused ? "refusal" : "change", actor->api, principal->name);
    if (!slice_equal_text(principal->account, SECURITY_ACCOUNT_GLOBAL))
        json_string(w, "account", principal->account);
    json_text(w, "address", address);
}

/* Adds the URL-decoded value of a query parameter. */
static void add_value(const struct admin_call *call, const char *name, const char *key,
                      struct json_writer *w)
{
    uint8_t memory[ADMIN_HTTP_HEAD_SIZE_MAX];
    struct slice value;
    if (name && admin_http_query(call->request.query, name, &value) &&
        admin_http_decode(value, memory, &value))
        json_string(w, key, value);
}

/* Copies the "message" string from the JSON response body, still escaped. */
static void add_reason(struct slice body, struct json_writer *w)
{
    const size_t size = sizeof(MESSAGE) - 1;
    const uint8_t *at = body.size > 0 ? memmem(body.data, body.size, MESSAGE "\"", size + 1) : NULL;
    if (!at)
        return;
    const uint8_t *start = at + size;
    const uint8_t *end = start + 1;
    while (end < body.data + body.size && *end != '"')
        end += *end == '\\' ? 2 : 1;
    if (end >= body.data + body.size)
        return;
    json_raw(w, "reason", slice_make(start, (size_t)(end - start) + 1));
}

enum audit_action admin_audit_action_of(const struct admin_page *page, enum admin_method method)
{
    struct admin_methods all = page ? page->methods : (struct admin_methods){0};
    if (!all.on_get && !all.on_post && !all.on_put && !all.on_delete)
        all.on_get = AUDIT_EXEMPT_READ;
    return method == ADMIN_GET    ? all.on_get
           : method == ADMIN_POST ? all.on_post
           : method == ADMIN_PUT  ? all.on_put
                                  : all.on_delete;
}

static void event_end(struct core *core, bool is_refused, enum audit_action action,
                      struct json_writer *w)
{
    if (is_refused)
        audit_refusal(core, w);
    else
        audit_change(core, action, w);
}

void admin_audit_response(const struct admin_call *call, int status, struct slice body)
{
    const struct admin_act *act = call->act ? call->act : &call->page->act;
    enum audit_action action =
        call->action ? call->action : admin_audit_action_of(call->page, call->method);
    bool is_refused = status == 403 && act->operation;
    bool is_change = status >= 200 && status < 300 && audit_action_is_change(action);
    if (!call->admin || !(is_refused || is_change))
        return;
    struct core *core = reactor_core(call->admin->options.reactor, 0);
    if (!audit_is_on(core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    begin(w, &(struct admin_actor){"HTTP", call->principal, &call->peer}, is_refused);
    if (act->operation) {
        json_text(w, "operation", act->operation);
        json_text(w, "resource", act->resource);
    }
    if (act->name)
        add_value(call, act->name, "name", w);
    else
        json_string(w, "name", call->request.path);
    add_value(call, act->more, act->more, w);
    if (is_refused)
        add_reason(body, w);
    event_end(core, is_refused, action, w);
}

void admin_audit_query(struct core *core, const struct admin_actor *actor, const char *reason)
{
    if (!audit_is_on(core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    begin(w, actor, true);
    json_text(w, "operation", "read");
    json_text(w, "resource", "query");
    json_text(w, "reason", reason);
    audit_refusal(core, w);
}

void admin_audit_definition(struct core *core, const struct admin_actor *actor,
                            const struct continuous_result *result)
{
    bool is_refused = result->err == ERR_ACCESS;
    if (!result->operation && is_refused)
        admin_audit_query(core, actor, result->message.text);
    if (!result->operation || !(is_refused || result->is_stored) || !audit_is_on(core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    begin(w, actor, is_refused);
    json_text(w, "operation", result->operation);
    json_text(w, "resource", result->kind);
    json_string(w, "name", result->name);
    if (is_refused)
        json_text(w, "reason", result->message.text);
    else
        json_string(w, "statement", result->statement);
    event_end(core, is_refused, result->audit_action, w);
}
