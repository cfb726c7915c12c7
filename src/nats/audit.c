// Formats audit events for the requests and denials of NATS clients.
// SPDX-License-Identifier: Apache-2.0
#include "nats/audit.h"

#include "lib/base/subject.h"
#include "nats/closed.h"
#include "state/audit/audit.h"

#define API_PREFIX "$JS.API."

static void add(struct text *out, const char *key, struct slice value)
{
    if (value.size == 0)
        return;
    text_add_format(out, ",\"%s\":", key);
    text_add_json(out, value);
}

static void event_begin(const struct nats_conn *conn, const char *what, const char *api,
                        struct text *out)
{
    struct nats_conn_facts facts;
    struct text user;
    nats_closed_facts(conn, &facts);
    text_init(out);
    text_init(&user);
    text_add_format(out, "{\"event\":\"%s\",\"api\":\"%s\"", what, api);
    text_add_text(&user, "User:");
    text_add(&user, conn->principal ? conn->principal->name : SLICE_LITERAL("ANONYMOUS"));
    add(out, "principal", text_slice(&user));
    out->failed |= user.failed;
    text_deinit(&user);
    if (conn->principal && !slice_equal_text(conn->principal->account, SECURITY_ACCOUNT_GLOBAL))
        add(out, "account", conn->principal->account);
    add(out, "address", slice_text(facts.ip));
    add(out, "client", facts.name);
}

static void event_end(const struct nats_conn *conn, enum audit_kind kind, struct text *event)
{
    text_add_text(event, "}");
    audit_write(conn->home->core, kind, event);
    text_deinit(event);
}

void nats_audit_refuse_login(const struct nats_conn *conn)
{
    struct text event;
    if (!audit_is_on(conn->home->core))
        return;
    event_begin(conn, "refusal", "CONNECT", &event);
    add(&event, "user", conn->connect.user);
    event_end(conn, AUDIT_REFUSAL, &event);
}

void nats_audit_refuse(const struct nats_conn *conn, const char *operation, struct slice subject)
{
    struct text event;
    if (!audit_is_on(conn->home->core))
        return;
    event_begin(conn, "refusal", "NATS", &event);
    add(&event, "operation", slice_text(operation));
    add(&event, "resource", SLICE_LITERAL("subject"));
    add(&event, "name", subject);
    event_end(conn, AUDIT_REFUSAL, &event);
}

void nats_audit_request(const struct nats_conn *conn, struct slice subject)
{
    /* Creating and deleting consumers is routine and not audited, like Kafka group membership. */
    static const char *const changes[] = {
        "STREAM.CREATE.",     "STREAM.UPDATE.",  "STREAM.DELETE.",  "STREAM.PURGE.",
        "STREAM.MSG.DELETE.", "STREAM.RESTORE.", "CONSUMER.PAUSE.", "CONSUMER.RESET.",
        "ACCOUNT.PURGE.",     "STREAM.CONFIRM.",
    };
    struct text event;
    struct slice stream, consumer = SLICE_NULL;
    size_t prefix = sizeof(API_PREFIX) - 1;
    if (!audit_is_on(conn->home->core))
        return;
    struct slice name = slice_make(subject.data + prefix, subject.size - prefix);
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        size_t size = strlen(changes[i]);
        if (name.size <= size || memcmp(name.data, changes[i], size) != 0)
            continue;
        struct slice rest = slice_make(name.data + size, name.size - size);
        char api[32];
        memcpy(api, changes[i], size - 1);
        api[size - 1] = 0;
        event_begin(conn, "request", api, &event);
        if (subject_token_next(&rest, &stream))
            add(&event, api[0] == 'A' ? "name" : "stream", stream);
        if (api[0] == 'C' && subject_token_next(&rest, &consumer))
            add(&event, "consumer", consumer);
        event_end(conn, AUDIT_CHANGE, &event);
        return;
    }
}
