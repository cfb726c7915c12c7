// Registers the console's pages and serves /api/v1/console, which describes the server.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/ignored_config.h"
#include "broker/tenant.h"
#include "http/console/state.h"
#include "lib/bus/bus.h"

#define SMALL_BODY_SIZE_MAX ((size_t)1 << 20)

bool console_is_available(void)
{
    return console_assets[0].path != NULL;
}

void console_fail(struct admin_call *call, enum err err, const char *message)
{
    bool is_bad_request = err == ERR_INVALID || err == ERR_RECORD_INVALID || err == ERR_TIMESTAMP;
    int status = is_bad_request         ? 400
                 : err == ERR_NOT_FOUND ? 404
                 : err == ERR_TOO_LARGE ? 413
                                        : 503;
    admin_refuse(call, status, message[0] ? message : err_text(err));
}

void console_respond(struct admin_call *call, struct json_writer *w)
{
    json_end(w);
    text_add_text(w->out, "\n");
    if (w->out->failed)
        console_fail(call, ERR_NO_MEMORY, "");
    else
        admin_answer(call, 200, text_slice(w->out));
    text_deinit(w->out);
}

enum err console_parameter(struct slice query, const char *name, uint8_t **out_memory,
                           struct slice *out)
{
    struct slice written;
    *out_memory = NULL;
    *out = SLICE_NULL;
    if (!admin_http_query(query, name, &written))
        return ERR_OK;
    *out_memory = malloc(written.size + 1);
    if (!*out_memory)
        return ERR_NO_MEMORY;
    return admin_http_decode(written, *out_memory, out) ? ERR_OK : ERR_INVALID;
}

void console_caller(const struct admin_call *call, struct broker_caller *out)
{
    static const struct sockaddr_storage nowhere;
    const struct sockaddr_storage *peer = admin_peer(call);
    broker_authorizer_caller(admin_principal(call), peer ? peer : &nowhere, out);
}

bool console_account(const struct console *console, const struct admin_call *call, uint32_t *out)
{
    struct bus *bus = console->options.bus;
    struct bus_account account;
    struct slice name = admin_principal(call)->account;
    size_t position = 0;
    *out = 0;
    if (slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL) || admin_principal(call)->is_system)
        return true;
    while (bus->ops->account_next(bus, &position, &account))
        if (slice_equal(account.name, name)) {
            *out = account.number;
            return true;
        }
    return false;
}

/* In a cluster, DescribeConfigs returns the controller's documentation, which is about Kafka. */
static void add_topic_settings(struct json_writer *w)
{
    json_object(w, "topic_settings");
#define TOPIC_CONFIG(kind, field, name, synonym, value, low, high, doc) json_text(w, name, doc);
#include "broker/topic_config.def"
#undef TOPIC_CONFIG
#define TOPIC_SWITCH(field, name, doc) json_text(w, name, doc);
#include "broker/topic_switches.def"
#undef TOPIC_SWITCH
    const struct config_rules ignored = broker_ignored_config_rules(true);
    for (unsigned i = 0; i < ignored.count; i++)
        json_text(w, ignored.rules[i].name, ignored.rules[i].doc);
    json_end(w);
}

void console_about(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    const struct security_principal *principal = admin_principal(call);
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    struct core *core = reactor_core(console->options.reactor, 0);
    struct broker_caller caller;
    console_caller(call, &caller);
    bool may_describe = broker_tenant_allows_server(core, &caller, SECURITY_ACL_DESCRIBE);
    json_object(w, NULL);
    json_text(w, "version", LEAT_VERSION);
    json_uint(w, "kafka_port", console->options.kafka_port);
    json_uint(w, "nats_port", console->options.nats_port);
    if (principal->login == SECURITY_LOGIN_NONE)
        json_null(w, "user");
    else
        json_string(w, "user", principal->name);
    json_string(w, "prefix", console->options.view_prefix);
    json_bool(w, "member", console->options.is_member);
    json_bool(w, "cluster", console->options.has_cluster);
    json_bool(w, "mqtt", console->options.has_mqtt);
    json_bool(w, "leaves", console->options.has_leaves);
    json_bool(w, "gateways", console->options.has_gateways);
    json_bool(w, "acls", broker_authorizer_is_enabled(core));
    json_bool(w, "may_describe", may_describe);
    json_int(w, "node_id", broker_node_id(broker_of(core)));
    console_nodes_add_names(console, may_describe, w);
    json_bool(w, "read_only", console->options.is_read_only);
    struct slice unused;
    if (admin_http_query(query, "settings", &unused))
        add_topic_settings(w);
    console_respond(call, w);
}

static size_t asset_count(void)
{
    size_t count = 0;
    while (console_assets[count].path)
        count++;
    return count;
}

static const struct {
    const char *path;
    admin_fn fn;
    const char *act[4];   /* fields of struct admin_act; set for endpoints that make changes */
    size_t body_size_max; /* 0: CONSOLE_BODY_SIZE_MAX for a change, and otherwise no POST */
    enum audit_action action;
} api_pages[CONSOLE_API_PAGES] = {
    {"/api/v1/console", console_about, {NULL}, 0, AUDIT_EXEMPT_READ},
    {"/api/v1/cluster/leaves", console_nodes_leaves, {NULL}, 0, AUDIT_EXEMPT_READ},
    {"/api/v1/acls/why", console_acl_why, {NULL}, 0, AUDIT_EXEMPT_READ},
    {"/api/v1/acls/review", console_acl_review, {NULL}, 0, AUDIT_EXEMPT_READ},
    {"/api/v1/groups/why", console_group_why, {NULL}, 0, AUDIT_EXEMPT_READ},
    {"/api/v1/publish/nats",
     console_nats_publish,
     {"write", "subject", "subject"},
     0,
     AUDIT_SUBJECT_PUBLISH},
    {"/api/v1/groups/offsets",
     console_offsets,
     {"alter", "group", "group", "topic"},
     0,
     AUDIT_OFFSETS_SET},
    {"/api/v1/connections/disconnect",
     console_disconnect,
     {"delete", "connection", "id"},
     0,
     AUDIT_CONNECTION_CLOSE},
    {"/api/v1/topics/create",
     console_topic_create,
     {"create", "topic", "topic"},
     0,
     AUDIT_TOPIC_CREATE},
    {"/api/v1/topics/delete",
     console_topic_delete,
     {"delete", "topic", "topic"},
     0,
     AUDIT_TOPIC_DELETE},
    {"/api/v1/buckets/create",
     console_bucket_create,
     {"create", "bucket", "bucket", "holds"},
     0,
     AUDIT_BUCKET_CREATE},
    {"/api/v1/objects",
     console_bucket_object,
     {"write", "bucket", "bucket"},
     0,
     AUDIT_OBJECT_WRITE},
    {"/api/v1/users/password",
     console_user_password,
     {"alter", "user"},
     SMALL_BODY_SIZE_MAX,
     AUDIT_EXEMPT_HANDLER},
    {"/api/v1/users/delete",
     console_user_delete,
     {"delete", "user"},
     SMALL_BODY_SIZE_MAX,
     AUDIT_EXEMPT_HANDLER},
    {"/api/v1/login", console_login, {NULL}, SMALL_BODY_SIZE_MAX, AUDIT_EXEMPT_SESSION},
    {"/api/v1/logout", console_login_end, {NULL}, SMALL_BODY_SIZE_MAX, AUDIT_EXEMPT_SESSION},
    {"/api/v1/kafka/describe",
     console_kafka_relay_describe,
     {NULL},
     SMALL_BODY_SIZE_MAX,
     AUDIT_EXEMPT_READ},
    {"/api/v1/kafka/alter",
     console_kafka_relay_alter,
     {"alter", "request"},
     SMALL_BODY_SIZE_MAX,
     AUDIT_EXEMPT_HANDLER},
    {"/api/v1/jetstream/describe",
     console_nats_relay_describe,
     {NULL},
     SMALL_BODY_SIZE_MAX,
     AUDIT_EXEMPT_READ},
    {"/api/v1/jetstream/alter",
     console_nats_relay_alter,
     {"alter", "stream", "api"},
     SMALL_BODY_SIZE_MAX,
     AUDIT_EXEMPT_HANDLER},
    {"/api/v1/subscribe",
     console_nats_relay_subscribe,
     {NULL},
     SMALL_BODY_SIZE_MAX,
     AUDIT_EXEMPT_READ},
    {"/api/v1/events/nats", console_nats_relay_subscribe, {NULL}, 0, AUDIT_EXEMPT_READ},
};

static void add_api_pages(struct console *console)
{
    for (size_t i = 0; i < COUNT_OF(api_pages); i++) {
        bool is_of_topics =
            api_pages[i].fn == console_topic_create || api_pages[i].fn == console_topic_delete;
        const char *const *act = api_pages[i].act;
        bool is_change = act[0];
        bool is_for_scripts = api_pages[i].fn == console_nats_publish ||
                              api_pages[i].fn == console_user_password ||
                              api_pages[i].fn == console_user_delete ||
                              api_pages[i].fn == console_nats_relay_subscribe;
        bool has_events =
            api_pages[i].fn == console_nats_relay_subscribe && !api_pages[i].body_size_max;
        if ((!is_for_scripts && !console_is_available()) ||
            (is_change && console->options.is_read_only) ||
            (is_of_topics && console->options.is_member && !console->options.has_cluster))
            continue;
        console->pages[console->set.count++] = (struct admin_page){
            .path = api_pages[i].path,
            .content_type = "application/json",
            .fn = api_pages[i].fn,
            .arg = console,
            .methods = is_change || api_pages[i].body_size_max
                           ? (struct admin_methods){.on_post = api_pages[i].action}
                           : (struct admin_methods){.on_get = api_pages[i].action},
            .rules = ADMIN_KNOWN | ADMIN_LOCAL | (has_events ? ADMIN_EVENTS : 0),
            .body_size_max = is_change && !api_pages[i].body_size_max ? CONSOLE_BODY_SIZE_MAX
                                                                      : api_pages[i].body_size_max,
            .act = {.operation = act[0], .resource = act[1], .name = act[2], .more = act[3]},
        };
    }
}

enum err console_open(const struct console_options *options, struct console **out)
{
    size_t count = asset_count();
    struct console *console =
        calloc(1, sizeof(*console) + (count + CONSOLE_API_PAGES) * sizeof(struct admin_page));
    if (!console)
        return ERR_NO_MEMORY;
    console->options = *options;
    list_init(&console->subscriptions);
    console->set.pages = console->pages;
    console->files = calloc(count + 1, sizeof(*console->files));
    enum err err = console->files ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < count && !err; i++)
        err = console_files_open(&console->files[i], &console_assets[i], options->base_path,
                                 &console->pages[console->set.count++]);
    if (err) {
        console_close(console);
        return err;
    }
    add_api_pages(console);
    *out = console;
    return ERR_OK;
}

struct admin_pages *console_pages(struct console *console)
{
    return &console->set;
}

void console_close(struct console *console)
{
    if (!console)
        return;
    for (size_t i = 0; console->files && i < asset_count(); i++)
        console_files_close(&console->files[i]);
    free(console->files);
    free(console);
}
