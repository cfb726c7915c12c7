// Authorizes HTTP requests against the schemas topic and passes them to the schema registry.
// SPDX-License-Identifier: Apache-2.0
#include "server/registry.h"

#include <stdlib.h>

#include "broker/subject.h"
#include "broker/tenant.h"
#include "nats/config.h"
#include "server/address.h"

/* A request in flight. */
struct asked {
    struct schemas_ask ask;
    struct server_registry *registry;
    uint64_t began_ns;
    struct admin_call *call;
    const char *content_type;
    struct text path;
};

struct server_registry_tenant {
    struct server_registry_tenant *next;
    struct schemas *schemas;
    size_t account_size;
    uint8_t account[];
};

struct schemas *server_registry_find(void *arg, const struct security_principal *principal)
{
    struct server_registry *registry = arg;
    struct server_registry_tenant *tenant = registry->tenants;
    struct slice account = principal->account;
    if (!broker_tenant_is(principal))
        return registry->schemas;
    while (tenant && !slice_equal(slice_make(tenant->account, tenant->account_size), account))
        tenant = tenant->next;
    if (tenant)
        return tenant->schemas;
    tenant = malloc(sizeof(*tenant) + account.size);
    if (!tenant || schemas_open(reactor_core(registry->reactor, 0), account, &tenant->schemas)) {
        free(tenant);
        return NULL;
    }
    tenant->account_size = account.size;
    memcpy(tenant->account, account.data, account.size);
    tenant->next = registry->tenants;
    registry->tenants = tenant;
    if (registry->is_refusing)
        schemas_refuse(tenant->schemas);
    return tenant->schemas;
}

/* --- authorization ---------------------------------------------------------------------------- */

/* Applies the topic's ACLs, and a NATS user's permissions on the topic's subject. In other accounts
 * the topic has no subject, so users with subject permissions are denied. */
static bool may(const struct server_registry *registry, const struct admin_call *call,
                bool is_change)
{
    static const struct sockaddr_storage nowhere = {0};
    const struct sockaddr_storage *peer = admin_peer(call);
    const struct security_principal *principal = admin_principal(call);
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    const struct core *core = reactor_core(registry->reactor, 0);
    struct broker_caller caller;
    struct slice topic = SLICE_LITERAL(SCHEMAS_TOPIC);
    struct nats_config *config = nats_config_now(registry->login->nats);
    struct slice prefix = config->view_prefix.data ? config->view_prefix : SLICE_LITERAL("kafka");
    struct slice subject = broker_subject_view(prefix, topic, -1, memory);
    bool is_right =
        broker_tenant_is(principal) ? !principal->permissions
        : principal->is_system      ? false
        : is_change                 ? security_permissions_publish(principal->permissions, subject)
                    : security_permissions_subscribe(principal->permissions, subject, SLICE_NULL);
    nats_config_unref(config);
    broker_guard_caller(principal, peer ? peer : &nowhere, &caller);
    struct arena arena;
    arena_init(&arena, 0);
    topic = broker_tenant_topic(principal, topic, &arena);
    is_right &= topic.data &&
                broker_guard_allows(core, &caller, SECURITY_ACL_TOPIC,
                                    is_change ? SECURITY_ACL_WRITE : SECURITY_ACL_READ, topic);
    arena_deinit(&arena);
    return is_right;
}

/* --- media types ------------------------------------------------------------------------------ */

static const char *const TYPES[] = {"application/vnd.schemaregistry.v1+json",
                                    "application/vnd.schemaregistry+json", "application/json"};

static bool contains(struct slice text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part));
}

/* Returns NULL if the client accepts no supported media type. */
static const char *choose_type(struct slice accept)
{
    if (accept.size == 0 || contains(accept, "*/*"))
        return TYPES[0];
    for (size_t i = 0; i < COUNT_OF(TYPES); i++)
        if (contains(accept, TYPES[i]))
            return TYPES[i];
    return contains(accept, "application/*") ? TYPES[0] : NULL;
}

static bool is_body_type(struct slice type)
{
    for (size_t i = 0; i < COUNT_OF(TYPES); i++)
        if (contains(type, TYPES[i]))
            return true;
    return type.size == 0 || contains(type, "application/octet-stream") ||
           contains(type, "application/x-www-form-urlencoded"); /* the default of curl -d */
}

/* --- requests --------------------------------------------------------------------------------- */

static void answer(struct server_registry *registry, struct admin_call *call, int status,
                   const char *type, struct slice body)
{
    const struct admin_http_head head = {.status = status, .content_type = type};
    if (status >= 300)
        metric_add(&registry->metrics.errors[MIN(status / 100, 5) - 3], 1);
    admin_answer_with(call, &head, body);
}

static void refuse(struct server_registry *registry, struct admin_call *call, int code,
                   const char *words)
{
    struct text text;
    text_init(&text);
    text_add_format(&text, "{\"error_code\":%d,\"message\":\"%s\"}", code, words);
    answer(registry, call, code >= 1000 ? code / 100 : code, TYPES[0], text_slice(&text));
    text_deinit(&text);
}

static void asked_done(struct schemas_ask *ask, int status, struct slice body)
{
    struct asked *asked = CONTAINER_OF(ask, struct asked, ask);
    struct server_registry *registry = asked->registry;
    histogram_add(&registry->metrics.times,
                  core_now_ns(reactor_core(registry->reactor, 0)) - asked->began_ns);
    answer(registry, asked->call, status, asked->content_type, body);
    text_deinit(&asked->path);
    free(asked);
}

static void serve(void *arg, struct slice query, struct admin_call *call)
{
    static const struct admin_act read = {
        .operation = "read", .resource = "schema", .is_read = true};
    static const struct admin_act write = {.operation = "write", .resource = "schema"};
    const struct server_registry_page *page = arg;
    struct server_registry *registry = page->registry;
    const struct admin_http_request *request = admin_request(call);
    bool is_read = admin_method(call) == ADMIN_GET; /* includes HEAD */
    struct slice method = is_read ? SLICE_LITERAL("GET") : request->method;
    const char *type = choose_type(admin_http_field(request, "accept"));
    struct asked *asked;
    if (!type) {
        refuse(registry, call, 406, "HTTP 406 Not Acceptable");
        return;
    }
    if (admin_body(call).size > 0 && !is_body_type(admin_http_field(request, "content-type"))) {
        refuse(registry, call, 415, "HTTP 415 Unsupported Media Type");
        return;
    }
    asked = calloc(1, sizeof(*asked));
    if (!asked) {
        refuse(registry, call, 50301, "The server is out of memory");
        return;
    }
    text_init(&asked->path);
    text_add_text(&asked->path, page->path);
    text_add(&asked->path, admin_rest(call));
    asked->registry = registry;
    asked->began_ns = core_now_ns(reactor_core(registry->reactor, 0));
    asked->call = call;
    asked->content_type = type;
    asked->ask.done = asked_done;
    asked->ask.request = (struct schemas_request){.method = method,
                                                  .path = text_slice(&asked->path),
                                                  .query = query,
                                                  .body = admin_body(call)};
    bool is_change = schemas_routes_is_change(&asked->ask.request);
    admin_tell(call, is_change ? &write : &read);
    if (is_change && page->is_read_only) {
        refuse(registry, call, 40301, "The console is read-only; use the schema_registry port");
        text_deinit(&asked->path);
        free(asked);
        return;
    }
    bool is_allowed = may(registry, call, is_change);
    struct schemas *schemas =
        is_allowed ? server_registry_find(registry, admin_principal(call)) : NULL;
    if (asked->path.failed || !schemas) {
        if (is_allowed)
            refuse(registry, call, 50301, "The server is out of memory");
        else
            refuse(registry, call, 40301,
                   is_change ? "User is denied operation Write on the topic _schemas"
                             : "User is denied operation Read on the topic _schemas");
        text_deinit(&asked->path);
        free(asked);
        return;
    }
    schemas_serve(schemas, &asked->ask);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static void pages_init(struct server_registry *registry)
{
    static const char *const paths[] = {"/subjects",    "/schemas",       "/config",
                                        "/mode",        "/compatibility", "/contexts",
                                        "/v1/metadata", "/associations",  "/"};
    for (size_t i = 0; i < COUNT_OF(paths); i++) {
        registry->places[i] = (struct server_registry_page){.registry = registry, .path = paths[i]};
        registry->pages[i] = (struct admin_page){
            .path = paths[i],
            .content_type = TYPES[0],
            .fn = serve,
            .arg = &registry->places[i],
            .methods = ADMIN_GET | ADMIN_POST | ADMIN_PUT | ADMIN_DELETE,
            .rules = ADMIN_TREE | ADMIN_KNOWN | ADMIN_LOCAL,
            .body_size_max = SCHEMAS_BODY_SIZE_MAX,
        };
    }
    registry->set = (struct admin_pages){.pages = registry->pages, .count = SERVER_REGISTRY_PAGES};
    registry->own =
        (struct admin_pages){.pages = registry->pages + SERVER_REGISTRY_PAGES, .count = 1};
}

enum err server_registry_open(struct server_registry *registry, const struct admin_options *options,
                              bool has_port)
{
    struct admin_options own = *options;
    own.base_path = SLICE_NULL;
    registry->reactor = options->reactor;
    registry->login = options->login_arg;
    pages_init(registry);
    enum err err = schemas_open(reactor_core(options->reactor, 0), SLICE_NULL, &registry->schemas);
    return err || !has_port ? err : admin_open(&own, &registry->admin);
}

enum err server_registry_listen(struct server_registry *registry, struct admin *other,
                                const struct server_settings *settings, struct diag *diag)
{
    struct server_address address = settings->registry_address;
    for (size_t i = 0; i < SERVER_REGISTRY_PAGES; i++) /* the pages on the console's port */
        registry->places[i].is_read_only = settings->console_is_read_only;
    if (registry->schemas && other)
        admin_add(other, &registry->set);
    if (registry->schemas)
        schemas_load(registry->schemas);
    if (!registry->admin)
        return ERR_OK;
    struct os *os = core_os(reactor_core(registry->reactor, 0));
    enum err err = server_address_resolve(&address, os, diag);
    if (!err &&
        !server_address_is_loopback(&address.socket)) /* deliberately exposed to other machines */
        registry->pages[SERVER_REGISTRY_PAGES].rules = ADMIN_TREE | ADMIN_KNOWN;
    admin_add(registry->admin, &registry->own);
    if (!err)
        err = admin_listen(registry->admin, &address.socket, address.socket_size,
                           &registry->listener, diag);
    if (err)
        server_address_complain("schema registry", &address, false, diag);
    return err;
}

void server_registry_refuse(struct server_registry *registry)
{
    registry->is_refusing = true;
    for (struct server_registry_tenant *at = registry->tenants; at; at = at->next)
        schemas_refuse(at->schemas);
    if (registry->schemas)
        schemas_refuse(registry->schemas);
    if (registry->listener)
        listener_close(registry->listener);
    registry->listener = NULL;
}

void server_registry_close(struct server_registry *registry)
{
    if (registry->admin)
        admin_close(registry->admin);
    schemas_close(registry->schemas);
    for (struct server_registry_tenant *at = registry->tenants, *next; at; at = next) {
        next = at->next;
        schemas_close(at->schemas);
        free(at);
    }
}
