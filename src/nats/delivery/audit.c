// Formats audit events for the requests and denials of NATS clients.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/audit.h"

#include <stdio.h>

#include "broker/tenant.h"
#include "lib/base/hash.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/body.h"
#include "nats/delivery/describe.h"
#include "state/audit/audit.h"

#define API_PREFIX         "$JS.API."
#define WITHHELD_PERIOD_NS (60 * NS_PER_S)

struct row {
    const char *name;
    enum audit_action action;
};

static void event_begin(const struct nats_conn *conn, const char *what, const char *api,
                        struct json_writer *w)
{
    struct nats_conn_facts facts;
    nats_describe_conn(conn, &facts);
    audit_begin(w, what, api, conn->principal ? conn->principal->name : SLICE_LITERAL("ANONYMOUS"));
    if (conn->principal && !slice_equal_text(conn->principal->account, SECURITY_ACCOUNT_GLOBAL))
        json_string_nonempty(w, "account", conn->principal->account);
    json_string_nonempty(w, "address", slice_text(facts.ip));
    json_string_nonempty(w, "client", facts.name);
}

void nats_audit_refuse_login(const struct nats_conn *conn)
{
    if (!audit_is_on(conn->home->core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    event_begin(conn, "refusal", "CONNECT", w);
    json_string_nonempty(w, "user", conn->connect.user);
    audit_refusal(conn->home->core, w);
}

void nats_audit_refuse(const struct nats_conn *conn, const char *operation, struct slice subject)
{
    if (!audit_is_on(conn->home->core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    event_begin(conn, "refusal", "NATS", w);
    json_string_nonempty(w, "operation", slice_text(operation));
    json_text(w, "resource", "subject");
    json_string_nonempty(w, "name", subject);
    audit_refusal(conn->home->core, w);
}

/* Publishers determine the rate of these denials, so a repetition must not cost an event. */
static bool note_withheld(struct nats_withheld *recent, uint64_t now_ns, struct slice topic)
{
    uint32_t hash = hash_murmur2(topic);
    if (now_ns >= recent->until_ns)
        *recent = (struct nats_withheld){.until_ns = now_ns + WITHHELD_PERIOD_NS};
    for (uint32_t i = 0; i < recent->count; i++)
        if (recent->hashes[i] == hash)
            return false;
    if (recent->count == COUNT_OF(recent->hashes))
        return false;
    recent->hashes[recent->count++] = hash;
    return true;
}

void nats_audit_withhold(struct nats_conn *conn, const char *resource, struct slice topic)
{
    struct core *core = conn->home->core;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (!audit_is_on(core) || !note_withheld(&conn->withheld, core_now_ns(core), topic))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    event_begin(conn, "refusal", "NATS", w);
    json_text(w, "operation", "read");
    json_text(w, "resource", resource);
    json_string(w, "name", broker_tenant_plain(conn->principal, topic, memory));
    audit_refusal(core, w);
}

/* --- JetStream -------------------------------------------------------------------------------- */

static bool names_durable(struct slice body)
{
    struct arena arena;
    struct nats_body_field name = {
        .body = body, .parent = "config", .name = "durable_name", .arena = &arena};
    bool is_named = false;
    arena_init(&arena, 0);
    while (nats_body_next(&name))
        is_named = name.text.size > 0;
    arena_deinit(&arena);
    return is_named || name.has_failed;
}

/* Every watcher of a bucket creates and deletes a consumer, so only durable ones are recorded. Only
 * JetStream knows whether a deleted one is durable, but it cannot name a user of another account.
 */
static bool is_routine(enum audit_action action, struct slice body, bool is_imported)
{
    return action == AUDIT_CONSUMER_CREATE ? !names_durable(body)
                                           : action == AUDIT_CONSUMER_DELETE && !is_imported;
}

static void api_request(const struct nats_conn *conn, struct slice name, struct slice body,
                        struct slice exporter)
{
    struct slice rest, token;
    const struct nats_api_right *row = nats_authorizer_right(name, &rest);
    if (!row || !audit_action_is_change(row->action) ||
        is_routine(row->action, body, exporter.data))
        return;
    size_t size = strlen(row->name);
    char api[32];
    (void)snprintf(api, sizeof(api), "%.*s", (int)size - (rest.size > 0), row->name);
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    event_begin(conn, "request", api, w);
    if (row->action == AUDIT_SYSTEM_REQUEST)
        json_string(w, "name", name);
    else if (api[0] == 'A' && subject_token_next(&rest, &token))
        json_string_nonempty(w, "name", token);
    if (row->action != AUDIT_SYSTEM_REQUEST && rest.size > 0 && subject_token_next(&rest, &token))
        json_string_nonempty(w, "stream", token);
    if (api[0] == 'C' && subject_token_next(&rest, &token))
        json_string_nonempty(w, "consumer", token);
    json_string_nonempty(w, "exporter", exporter);
    audit_change(conn->home->core, row->action, w);
}

/* --- the system account ----------------------------------------------------------------------- */

/* A request that has no row is recorded too, so that a new one cannot go unnoticed. */
static enum audit_action system_action_of(struct slice subject)
{
    static const struct row rows[] = {
        {"$SYS.REQ.SERVER.PING", AUDIT_EXEMPT_READ},
        {"$SYS.REQ.SERVER.*.KICK", AUDIT_CONNECTION_CLOSE},
        {"$SYS.REQ.SERVER.*.LDM", AUDIT_CONNECTION_LAME_DUCK},
        {"$SYS.REQ.SERVER.*.RELOAD", AUDIT_CONFIG_RELOAD},
        {"$SYS.REQ.CLAIMS.UPDATE", AUDIT_ACCOUNT_UPDATE},
        {"$SYS.REQ.CLAIMS.DELETE", AUDIT_ACCOUNT_DELETE},
        {"$SYS.REQ.CLAIMS.LIST", AUDIT_EXEMPT_READ},
        {"$SYS.REQ.CLAIMS.PACK", AUDIT_EXEMPT_READ},
        {"$SYS.REQ.ACCOUNT.*.CLAIMS.UPDATE", AUDIT_ACCOUNT_UPDATE},
        {"$SYS.ACCOUNT.*.CLAIMS.UPDATE", AUDIT_ACCOUNT_UPDATE},
        {"$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP", AUDIT_EXEMPT_READ},
        {"$SYS.REQ.ACCOUNT.*.INFO", AUDIT_EXEMPT_READ},
        {"$SYS.REQ.ACCOUNT.*.CONNS", AUDIT_EXEMPT_READ},
        {"$SYS.REQ.USER.>", AUDIT_EXEMPT_SESSION},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        if (subject_matches(subject, slice_text(rows[i].name)))
            return rows[i].action;
    bool is_page = subject.data[subject.size - 1] == 'Z'; /* VARZ, CONNZ and the like */
    return is_page || !slice_has_prefix_text(subject, "$SYS.REQ.") ? AUDIT_EXEMPT_READ
                                                                   : AUDIT_SYSTEM_REQUEST;
}

static void system_request(const struct nats_conn *conn, struct slice subject,
                           struct slice exporter)
{
    enum audit_action action = system_action_of(subject);
    if (!audit_action_is_change(action))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    event_begin(conn, "request", "SYS", w);
    json_text(w, "resource", "subject");
    json_string(w, "name", subject);
    json_string_nonempty(w, "exporter", exporter);
    audit_change(conn->home->core, action, w);
}

void nats_audit_request(const struct nats_conn *conn, struct slice subject, struct slice body,
                        struct slice exporter)
{
    size_t size = sizeof(API_PREFIX) - 1;
    if (!audit_is_on(conn->home->core))
        return;
    if (slice_has_prefix_text(subject, API_PREFIX))
        api_request(conn, slice_make(subject.data + size, subject.size - size), body, exporter);
    else if (slice_has_prefix_text(subject, "$SYS."))
        system_request(conn, subject, exporter);
}

bool nats_audit_needs_user(const struct nats_conn *conn, struct slice subject)
{
    return slice_has_prefix_text(subject, API_PREFIX "CONSUMER.DELETE.") &&
           audit_is_on(conn->home->core);
}
