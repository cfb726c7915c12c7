// Authorizes HTTP requests against the schemas topic and passes them to the schema registry.
// SPDX-License-Identifier: Apache-2.0
#include "server/schemas_http.h"

#include <stdlib.h>

#include "broker/account.h"
#include "broker/mask.h"
#include "broker/subject.h"
#include "broker/tenant.h"
#include "lib/json/json.h"
#include "nats/auth/config.h"
#include "server/schemas_rights.h"
#include "server/settings/address.h"
#include "server/settings/ports.h"

/* A request in flight. */
struct pending {
    struct schemas_job ask;
    struct server_schemas_http *registry;
    uint64_t began_ns;
    struct admin_call *call;
    const char *content_type;
    struct text path;
    struct arena arena; /* has the topics of the masks */
};

struct server_schemas_http_tenant {
    struct server_schemas_http_tenant *next;
    struct schemas *schemas;
    size_t account_size;
    uint8_t account[] COUNTED_BY(account_size);
};

struct schemas *server_schemas_http_find(void *arg, const struct security_principal *principal)
{
    struct server_schemas_http *registry = arg;
    struct server_schemas_http_tenant *tenant = registry->tenants;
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
    if (registry->is_stopping)
        schemas_stop(tenant->schemas);
    return tenant->schemas;
}

/* --- authorization ---------------------------------------------------------------------------- */

/* Applies a NATS user's permissions on the topic's subject. In other accounts the topic has no
 * subject, so users with subject permissions are denied. */
static bool is_permitted(const struct server_schemas_http *registry,
                         const struct broker_caller *caller, bool is_change)
{
    const struct security_principal *principal = caller->principal;
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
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
    return is_right;
}

/* Copies the topics of the account's masks into the request. Returns false if out of memory. */
static bool masks_note(const struct core *core, const struct broker_caller *caller,
                       struct schemas_request *request, struct arena *arena)
{
    const struct broker_mask *mask;
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    size_t count = 0;
    struct slice account = broker_account_prefix(caller->principal, memory);
    for (size_t at = 0; broker_table_next(core, BROKER_TABLE_MASK, &at);)
        count++;
    struct schemas_masked *masked = arena_alloc_array(arena, count + 1, sizeof(*masked));
    if (!masked)
        return false;
    for (size_t at = 0; (mask = broker_table_next(core, BROKER_TABLE_MASK, &at));) {
        if (!slice_equal(mask->account, account))
            continue;
        struct slice topic = arena_copy(arena, slice_or_empty(mask->topic));
        if (!topic.data)
            return false;
        masked[request->masked_count++] = (struct schemas_masked){topic, mask->is_prefix};
    }
    request->masked = masked;
    request->may_alter_masks =
        broker_authorizer_allows(core, caller, SECURITY_ACL_CLUSTER, SECURITY_ACL_ALTER,
                                 SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
    return true;
}

enum err server_schemas_http_authorize(void *arg, const struct broker_caller *caller,
                                       struct schemas_request *request, struct arena *arena)
{
    const struct server_schemas_http *registry = arg;
    bool is_change = schemas_routes_is_change(request);
    const struct core *core = reactor_core(registry->reactor, 0);
    request->denied =
        is_change ? "Write on the topic " SCHEMAS_TOPIC : "Read on the topic " SCHEMAS_TOPIC;
    if (!is_permitted(registry, caller, is_change))
        return ERR_ACCESS;
    enum err err = server_schemas_rights_check(core, caller, request, arena);
    return err || !is_change || masks_note(core, caller, request, arena) ? err : ERR_NO_MEMORY;
}

static enum err authorize(struct pending *pending)
{
    static const struct sockaddr_storage nowhere = {0};
    const struct sockaddr_storage *peer = admin_peer(pending->call);
    struct broker_caller caller;
    broker_authorizer_caller(admin_principal(pending->call), peer ? peer : &nowhere, &caller);
    return server_schemas_http_authorize(pending->registry, &caller, &pending->ask.request,
                                         &pending->arena);
}

static void pending_free(struct pending *pending)
{
    arena_deinit(&pending->arena);
    text_deinit(&pending->path);
    free(pending);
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

static void respond(struct server_schemas_http *registry, struct admin_call *call, int status,
                    const char *type, struct slice body)
{
    const struct admin_http_head head = {.status = status, .content_type = type};
    if (status >= 300)
        metric_add(&registry->metrics.errors[MIN(status / 100, 5) - 3], 1);
    admin_answer_with(call, &head, body);
}

static void respond_error(struct server_schemas_http *registry, struct admin_call *call, int code,
                          const char *message)
{
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_object(w, NULL);
    json_int(w, "error_code", code);
    json_text(w, "message", message);
    json_end(w);
    respond(registry, call, code >= 1000 ? code / 100 : code, TYPES[0], text_slice(&text));
    text_deinit(&text);
}

static void respond_denied(struct pending *pending)
{
    struct diag diag;
    diag_set(&diag, "User is denied operation %s", pending->ask.request.denied);
    respond_error(pending->registry, pending->call, 40301, diag.text);
}

static void on_done(struct schemas_job *ask, int status, struct slice body)
{
    struct pending *pending = CONTAINER_OF(ask, struct pending, ask);
    struct server_schemas_http *registry = pending->registry;
    histogram_add(&registry->metrics.times,
                  core_now_ns(reactor_core(registry->reactor, 0)) - pending->began_ns);
    respond(registry, pending->call, status, pending->content_type, body);
    pending_free(pending);
}

static void serve(void *arg, struct slice query, struct admin_call *call)
{
    static const struct admin_act read = {.operation = "read", .resource = "schema"};
    static const struct admin_act write = {.operation = "write", .resource = "schema"};
    const struct server_schemas_http_page *page = arg;
    struct server_schemas_http *registry = page->registry;
    const struct admin_http_request *request = admin_request(call);
    bool is_read = admin_method(call) == ADMIN_GET; /* includes HEAD */
    struct slice method = is_read ? SLICE_LITERAL("GET") : request->method;
    const char *type = choose_type(admin_http_field(request, "accept"));
    struct pending *pending;
    if (!type) {
        respond_error(registry, call, 406, "HTTP 406 Not Acceptable");
        return;
    }
    if (admin_body(call).size > 0 && !is_body_type(admin_http_field(request, "content-type"))) {
        respond_error(registry, call, 415, "HTTP 415 Unsupported Media Type");
        return;
    }
    pending = calloc(1, sizeof(*pending));
    if (!pending) {
        respond_error(registry, call, 50301, "The server is out of memory");
        return;
    }
    arena_init(&pending->arena, 0);
    text_init(&pending->path);
    text_add_text(&pending->path, page->path);
    text_add(&pending->path, admin_rest(call));
    pending->registry = registry;
    pending->began_ns = core_now_ns(reactor_core(registry->reactor, 0));
    pending->call = call;
    pending->content_type = type;
    pending->ask.done = on_done;
    pending->ask.request = (struct schemas_request){.method = method,
                                                    .path = text_slice(&pending->path),
                                                    .query = query,
                                                    .body = admin_body(call)};
    bool is_change = schemas_routes_is_change(&pending->ask.request);
    admin_set_audit_action(call, is_change ? &write : &read);
    admin_set_change(call, schemas_routes_action(&pending->ask.request));
    if (is_change && page->is_read_only) {
        respond_error(registry, call, 40301,
                      "The console is read-only; use the schema_registry port");
        pending_free(pending);
        return;
    }
    enum err err = authorize(pending);
    struct schemas *schemas =
        err ? NULL : server_schemas_http_find(registry, admin_principal(call));
    if (pending->path.failed || !schemas) {
        if (err != ERR_ACCESS)
            respond_error(registry, call, 50301, "The server is out of memory");
        else
            respond_denied(pending);
        pending_free(pending);
        return;
    }
    schemas_serve(schemas, &pending->ask);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static void pages_init(struct server_schemas_http *registry)
{
    static const char *const paths[] = {"/subjects",    "/schemas",       "/config",
                                        "/mode",        "/compatibility", "/contexts",
                                        "/v1/metadata", "/associations",  "/"};
    for (size_t i = 0; i < COUNT_OF(paths); i++) {
        registry->places[i] =
            (struct server_schemas_http_page){.registry = registry, .path = paths[i]};
        registry->pages[i] = (struct admin_page){
            .path = paths[i],
            .content_type = TYPES[0],
            .fn = serve,
            .arg = &registry->places[i],
            .methods = {AUDIT_EXEMPT_READ, AUDIT_EXEMPT_HANDLER, AUDIT_EXEMPT_HANDLER,
                        AUDIT_EXEMPT_HANDLER},
            .rules = ADMIN_TREE | ADMIN_KNOWN | ADMIN_LOCAL,
            .body_size_max = SCHEMAS_BODY_SIZE_MAX,
        };
    }
    registry->set =
        (struct admin_pages){.pages = registry->pages, .count = SERVER_SCHEMAS_HTTP_PAGES};
    registry->own =
        (struct admin_pages){.pages = registry->pages + SERVER_SCHEMAS_HTTP_PAGES, .count = 1};
}

enum err server_schemas_http_open(struct server_schemas_http *registry,
                                  const struct admin_options *options, bool has_port)
{
    struct admin_options own = *options;
    own.base_path = SLICE_NULL;
    registry->reactor = options->reactor;
    registry->login = options->login_arg;
    pages_init(registry);
    enum err err = schemas_open(reactor_core(options->reactor, 0), SLICE_NULL, &registry->schemas);
    return err || !has_port ? err : admin_open(&own, &registry->admin);
}

enum err server_schemas_http_listen(struct server_schemas_http *registry, struct admin *other,
                                    const struct server_settings *settings, struct diag *diag)
{
    struct server_address address = settings->registry_address;
    for (size_t i = 0; i < SERVER_SCHEMAS_HTTP_PAGES; i++) /* the pages on the console's port */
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
        registry->pages[SERVER_SCHEMAS_HTTP_PAGES].rules = ADMIN_TREE | ADMIN_KNOWN;
    admin_add(registry->admin, &registry->own);
    if (!err)
        err = admin_listen(registry->admin, &address.socket, address.socket_size,
                           &registry->listener, diag);
    if (err)
        server_ports_complain(SERVER_PORT_REGISTRY, &address, false, diag);
    return err;
}

void server_schemas_http_stop(struct server_schemas_http *registry)
{
    registry->is_stopping = true;
    for (struct server_schemas_http_tenant *at = registry->tenants; at; at = at->next)
        schemas_stop(at->schemas);
    if (registry->schemas)
        schemas_stop(registry->schemas);
    if (registry->listener)
        listener_close(registry->listener);
    registry->listener = NULL;
}

void server_schemas_http_close(struct server_schemas_http *registry)
{
    if (registry->admin)
        admin_close(registry->admin);
    schemas_close(registry->schemas);
    for (struct server_schemas_http_tenant *at = registry->tenants, *next; at; at = next) {
        next = at->next;
        schemas_close(at->schemas);
        free(at);
    }
}
