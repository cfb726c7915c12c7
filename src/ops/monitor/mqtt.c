// Asks the node that serves the MQTT sessions on behalf of an administrator.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/mqtt.h"

#include <stdlib.h>

#include "broker/authorizer.h"
#include "broker/tenant.h"
#include "mqtt/session/session.h"

struct question {
    struct list node;
    struct mqtt_session *session;
    struct admin_call *call;
    uint8_t decoded[]; /* the values of the query */
};

static struct admin_call *question_free(struct question *take_question)
{
    struct admin_call *call = take_question->call;
    mqtt_session_close(take_question->session);
    list_remove(&take_question->node);
    free(take_question);
    return call;
}

static void answered(void *owner, const struct mqtt_session_result *result)
{
    struct admin_call *call = question_free(owner);
    if (result->reason != WIRE_MQTT_OK)
        admin_refuse(call, 404, "The account has no session with this client identifier.");
    else
        admin_answer(call, 200, result->text.size > 0 ? result->text : SLICE_LITERAL("{}"));
}

static void ended(void *owner, enum wire_mqtt_reason reason)
{
    admin_refuse(question_free(owner), 503, "No leader of the topic __mqtt responds.");
}

/* Sessions of every account are reachable, so the rights are those for the whole server. */
static const char *refusal_of(const struct monitor_mqtt *mqtt, const struct admin_call *call,
                              bool is_change)
{
    static const struct sockaddr_storage nowhere;
    const struct sockaddr_storage *peer = admin_peer(call);
    struct broker_caller caller;
    broker_authorizer_caller(admin_principal(call), peer ? peer : &nowhere, &caller);
    if (caller.principal->permissions ||
        !broker_tenant_allows_server(mqtt->core, &caller,
                                     is_change ? SECURITY_ACL_ALTER : SECURITY_ACL_DESCRIBE))
        return is_change ? "Your user needs Alter on the cluster to delete an MQTT session."
                         : "Your user needs Describe on the cluster to list MQTT sessions.";
    return is_change && mqtt->is_read_only ? "This server refuses changes over HTTP." : NULL;
}

static void ask(struct monitor_mqtt *mqtt, struct slice query, struct admin_call *call,
                bool is_change)
{
    static const struct mqtt_session_ops ops = {.done = answered, .ended = ended};
    struct slice account = SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL), name = SLICE_LITERAL("");
    const char *refusal = refusal_of(mqtt, call, is_change);
    if (refusal || !mqtt_service_is_on(mqtt->service)) {
        admin_refuse(call, refusal ? 403 : 404, refusal ? refusal : "MQTT is not configured.");
        return;
    }
    admin_http_query(query, "account", &account);
    admin_http_query(query, is_change ? "client" : "after", &name);
    struct question *question = malloc(sizeof(*question) + account.size + name.size);
    if (question && (!admin_http_decode(name, question->decoded + account.size, &name) ||
                     !admin_http_decode(account, question->decoded, &account))) {
        free(question);
        admin_refuse(call, 400, "A % in the query lacks its two digits.");
        return;
    }
    const struct mqtt_session_options options = {
        .ops = &ops, .owner = question, .account = account};
    if (!question ||
        !(question->session = mqtt_session_open(mqtt->service, mqtt->core, &options))) {
        free(question);
        admin_refuse(call, 503, "The server is out of memory.");
        return;
    }
    question->call = call;
    list_push_back(&mqtt->questions, &question->node);
    if (is_change)
        mqtt_session_delete(question->session, name, 0);
    else
        mqtt_session_list(question->session, name, 0);
}

static void list_page(void *arg, struct slice query, struct admin_call *call)
{
    ask(arg, query, call, false);
}

static void delete_page(void *arg, struct slice query, struct admin_call *call)
{
    ask(arg, query, call, true);
}

void monitor_mqtt_init(struct monitor_mqtt *mqtt)
{
    list_init(&mqtt->questions);
    mqtt->page[0] = (struct admin_page){.path = "/api/v1/mqtt/sessions",
                                        .content_type = "application/json",
                                        .fn = list_page,
                                        .arg = mqtt,
                                        .rules = ADMIN_KNOWN | ADMIN_LOCAL};
    mqtt->page[1] = (struct admin_page){
        .path = "/api/v1/mqtt/sessions/delete",
        .content_type = "application/json",
        .fn = delete_page,
        .arg = mqtt,
        .methods = {.on_post = AUDIT_SESSION_DELETE},
        .rules = ADMIN_KNOWN | ADMIN_LOCAL,
        .act = {.operation = "delete", .resource = "session", .name = "client", .more = "account"}};
    mqtt->pages = (struct admin_pages){.pages = mqtt->page, .count = COUNT_OF(mqtt->page)};
}

void monitor_mqtt_deinit(struct monitor_mqtt *mqtt)
{
    if (!mqtt->core)
        return;
    list_for_each_safe (node, following, &mqtt->questions)
        admin_refuse(question_free(LIST_ENTRY(node, struct question, node)), 503,
                     "The server is stopping.");
}
