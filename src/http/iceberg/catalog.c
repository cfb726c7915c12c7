// Serves the read-only requests of Iceberg's REST protocol.
// SPDX-License-Identifier: Apache-2.0
#include "http/iceberg/catalog.h"

#include <stdlib.h>

#include "broker/derived.h"
#include "broker/tenant.h"
#include "lib/iceberg/iceberg.h"
#include "lib/json/json.h"

#define REQUESTS_MAX  256
#define SEGMENTS_MAX  4
#define BODY_SIZE_MAX ((size_t)64 << 10) /* of a request that is refused anyway */
#define NAMESPACES    "/v1/{prefix}/namespaces"

/* Clients make only these requests, and so send no reports of their scans. */
static const char config[] =
    "{\"defaults\":{},\"overrides\":{},\"endpoints\":[\"GET " NAMESPACES "\",\"GET " NAMESPACES
    "/{namespace}\",\"HEAD " NAMESPACES "/{namespace}\",\"GET " NAMESPACES
    "/{namespace}/tables\",\"GET " NAMESPACES "/{namespace}/tables/{table}\",\"HEAD " NAMESPACES
    "/{namespace}/tables/{table}\"]}";

static const char no_oauth[] = "{\"error\":\"unsupported_grant_type\",\"error_description\":\"This "
                               "catalogue issues no tokens. Use basic authentication.\"}";

struct request {
    struct iceberg_catalog *catalog;
    struct list node;
    struct admin_call *call; /* NULL after iceberg_catalog_stop() */
    struct tier_job job;
    struct iceberg_table table;                /* without a name for a listing */
    char name[BROKER_TOPIC_NAME_SIZE_MAX + 1]; /* of the table */
    struct text names;                         /* of a listing; each ends with a NUL */
    size_t charged_size;
    bool wants_refs; /* only the snapshot of the branch main */
};

/* --- responses -------------------------------------------------------------------------------- */

static void refuse(struct admin_call *call, int status, const char *type, const char *message)
{
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_object(w, NULL);
    json_object(w, "error");
    json_text(w, "message", message);
    json_text(w, "type", type);
    json_int(w, "code", status);
    json_end(w);
    json_end(w);
    admin_answer_with(
        call, &(struct admin_http_head){.status = status, .content_type = "application/json"},
        text.failed ? SLICE_LITERAL("") : text_slice(&text));
    text_deinit(&text);
}

static void refuse_for_now(struct admin_call *call, const char *message)
{
    refuse(call, 503, "ServiceUnavailableException", message);
}

static void respond(struct admin_call *call, struct slice body)
{
    if (slice_equal_text(admin_request(call)->method, "HEAD"))
        admin_answer(call, 204, SLICE_LITERAL(""));
    else
        admin_answer(call, 200, body);
}

static void respond_with(struct admin_call *call, struct text *take_text)
{
    if (take_text->failed)
        refuse_for_now(call, "The server is low on memory.");
    else
        respond(call, text_slice(take_text));
    text_deinit(take_text);
}

static bool may_read(const struct iceberg_catalog *catalog, const struct admin_call *call,
                     struct slice name)
{
    static const struct sockaddr_storage nowhere;
    const struct sockaddr_storage *peer = admin_peer(call);
    struct broker_caller caller;
    broker_authorizer_caller(admin_principal(call), peer ? peer : &nowhere, &caller);
    caller.by_subjects = true;
    return broker_tenant_has_topic(caller.principal, name) &&
           broker_derived_allows_table(catalog->core, &caller, name);
}

static void names_respond(const struct request *request)
{
    const struct text *names = &request->names;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_object(w, NULL);
    json_array(w, "identifiers");
    for (size_t at = 0; at < names->size; at += strlen(names->data + at) + 1) {
        if (!may_read(request->catalog, request->call, slice_text(names->data + at)))
            continue;
        json_object(w, NULL);
        json_raw(w, "namespace", SLICE_LITERAL("[\"" ICEBERG_NAMESPACE "\"]"));
        json_text(w, "name", names->data + at);
        json_end(w);
    }
    json_end(w);
    json_end(w);
    respond_with(request->call, &text);
}

static void table_respond(const struct request *request)
{
    struct text text = {0}, location = {0}, current = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    if (request->table.version == 0) {
        refuse(request->call, 404, "NoSuchTableException", "There is no such table.");
        return;
    }
    iceberg_add_location(&request->table, &location);
    if (request->wants_refs)
        iceberg_add_current(&request->table, &current);
    json_object(w, NULL);
    json_string(w, "metadata-location", text_slice(&location));
    json_raw(w, "metadata", text_slice(current.size > 0 ? &current : &request->table.json));
    json_raw(w, "config", SLICE_LITERAL("{}"));
    json_end(w);
    text.failed |= location.failed || current.failed;
    text_deinit(&current);
    text_deinit(&location);
    respond_with(request->call, &text);
}

/* --- the bucket ------------------------------------------------------------------------------- */

static enum err name_note(void *arg, const struct s3_entry *entry)
{
    const size_t start = sizeof(ICEBERG_DIRECTORY) - 1;
    struct request *request = arg;
    if (!entry->is_directory || entry->key.size <= start)
        return ERR_OK;
    struct slice name = slice_make(entry->key.data + start, entry->key.size - start - 1);
    if (broker_topic_name_validate(name) != BROKER_TOPIC_NAME_OK)
        return ERR_OK;
    if (!budget_charge_passing(request->table.budget, entry->key.size))
        return ERR_NO_MEMORY;
    request->charged_size += entry->key.size;
    text_add(&request->names, name);
    text_add(&request->names, slice_make("", 1));
    return request->names.failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err request_run(struct tier_job *job, struct s3_client *client)
{
    struct request *request = CONTAINER_OF(job, struct request, job);
    const struct s3_listing listing = {
        .prefix = ICEBERG_DIRECTORY, .has_directories = true, .each = name_note, .arg = request};
    if (!request->name[0])
        return s3_list(client, &listing);
    request->table.client = client;
    enum err err = iceberg_load(&request->table);
    job->diag = request->table.diag;
    return err;
}

static void request_done(struct tier_job *job)
{
    struct request *request = CONTAINER_OF(job, struct request, job);
    struct diag diag;
    if (request->call && job->err) {
        diag_set(&diag, "The %s cannot be read: %s.", request->name[0] ? "table" : "bucket",
                 job->err == ERR_NO_MEMORY ? "the server is low on memory" : job->diag.text);
        refuse_for_now(request->call, diag.text);
    } else if (request->call && request->name[0]) {
        table_respond(request);
    } else if (request->call) {
        names_respond(request);
    }
    list_remove(&request->node);
    request->catalog->request_count--;
    budget_release(request->table.budget, request->charged_size);
    iceberg_deinit(&request->table);
    text_deinit(&request->names);
    free(request);
}

/* Loads the table, or lists all if the name is empty. */
static void request_start(struct iceberg_catalog *catalog, struct admin_call *call,
                          struct slice name, struct slice query)
{
    struct slice snapshots;
    struct request *request =
        catalog->request_count < REQUESTS_MAX ? calloc(1, sizeof(*request)) : NULL;
    if (!request) {
        refuse_for_now(call, "Too many requests are waiting for the bucket.");
        return;
    }
    *request = (struct request){.catalog = catalog,
                                .call = call,
                                .job = {.run = request_run, .done = request_done},
                                .table = {.os = core_os(catalog->core),
                                          .budget = reactor_budget(core_reactor(catalog->core)),
                                          .url = catalog->bucket->url,
                                          .name = request->name}};
    request->wants_refs =
        admin_http_query(query, "snapshots", &snapshots) && slice_equal_text(snapshots, "refs");
    CHECK(name.size < sizeof(request->name));
    memcpy(request->name, name.data, name.size);
    list_push_back(&catalog->requests, &request->node);
    catalog->request_count++;
    tier_pool_submit(catalog->pool, catalog->core, TIER_LANE_LIST, &request->job);
}

/* --- routes ----------------------------------------------------------------------------------- */

/* Returns the number of segments, or more than SEGMENTS_MAX. */
static size_t path_split(struct slice path, struct slice *out)
{
    size_t count = 0;
    for (; path.size > 1 && count < SEGMENTS_MAX; count++) {
        const uint8_t *slash = memchr(path.data + 1, '/', path.size - 1);
        size_t size = slash ? (size_t)(slash - path.data) : path.size;
        out[count] = slice_make(path.data + 1, size - 1);
        path = slice_make(path.data + size, path.size - size);
    }
    return count + (path.size > 1);
}

/* No character of a valid name is escaped in a path. */
static void table_serve(struct iceberg_catalog *catalog, struct admin_call *call, struct slice name,
                        struct slice query)
{
    if (broker_topic_name_validate(name) != BROKER_TOPIC_NAME_OK)
        refuse(call, 404, "NoSuchTableException", "There is no such table.");
    else if (!may_read(catalog, call, name))
        refuse(call, 403, "ForbiddenException", "Your user needs Read on the name of the table.");
    else
        request_start(catalog, call, name, query);
}

static void serve(void *arg, struct slice query, struct admin_call *call)
{
    struct slice path[SEGMENTS_MAX] = {{0}}, parent = SLICE_NULL;
    size_t count = path_split(admin_rest(call), path);
    bool has_namespace = !broker_tenant_is(admin_principal(call));
    bool has_parent = admin_http_query(query, "parent", &parent) && parent.size > 0;
    if (count == 2 && slice_equal_text(path[0], "oauth") && slice_equal_text(path[1], "tokens"))
        admin_answer_with(
            call, &(struct admin_http_head){.status = 400, .content_type = "application/json"},
            SLICE_LITERAL(no_oauth));
    else if (admin_method(call) != ADMIN_GET)
        refuse(call, 403, "ForbiddenException", "This catalogue is read-only.");
    else if (count == 1 && slice_equal_text(path[0], "config"))
        respond(call, SLICE_LITERAL(config));
    else if (count > SEGMENTS_MAX || !slice_equal_text(path[0], "namespaces") ||
             (count > 2 && !slice_equal_text(path[2], "tables")))
        refuse(call, 404, "NotFoundException", "The catalogue has no such path.");
    else if (count == 1 && !has_parent)
        respond(call, has_namespace
                          ? SLICE_LITERAL("{\"namespaces\":[[\"" ICEBERG_NAMESPACE "\"]]}")
                          : SLICE_LITERAL("{\"namespaces\":[]}"));
    else if (!has_namespace || !slice_equal_text(count == 1 ? parent : path[1], ICEBERG_NAMESPACE))
        /* For default.t.snapshots, clients first ask for a table in the namespace default.t. */
        refuse(call, 404,
               count == SEGMENTS_MAX ? "NoSuchTableException" : "NoSuchNamespaceException",
               "There is no such namespace.");
    else if (count == 1)
        respond(call, SLICE_LITERAL("{\"namespaces\":[]}"));
    else if (count == 2)
        respond(call,
                SLICE_LITERAL("{\"namespace\":[\"" ICEBERG_NAMESPACE "\"],\"properties\":{}}"));
    else if (count == 3)
        request_start(arg, call, SLICE_LITERAL(""), query);
    else
        table_serve(arg, call, path[3], query);
}

void iceberg_catalog_init(struct iceberg_catalog *catalog, struct reactor *reactor,
                          struct tier_pool *pool, const struct s3_options *bucket)
{
    *catalog = (struct iceberg_catalog){.core = reactor_core(reactor, 0),
                                        .pool = pool,
                                        .bucket = bucket,
                                        .page = {.path = "/iceberg/v1",
                                                 .content_type = "application/json",
                                                 .fn = serve,
                                                 .arg = catalog,
                                                 .methods = {.on_get = AUDIT_EXEMPT_READ,
                                                             .on_post = AUDIT_EXEMPT_READ,
                                                             .on_delete = AUDIT_EXEMPT_READ},
                                                 .rules = ADMIN_TREE | ADMIN_KNOWN | ADMIN_LOCAL,
                                                 .body_size_max = BODY_SIZE_MAX,
                                                 .act = {.operation = "read", .resource = "table"}},
                                        .pages = {.pages = &catalog->page, .count = 1}};
    list_init(&catalog->requests);
}

void iceberg_catalog_stop(struct iceberg_catalog *catalog)
{
    if (!catalog->core)
        return;
    list_for_each (node, &catalog->requests) {
        struct request *request = LIST_ENTRY(node, struct request, node);
        if (request->call)
            refuse_for_now(request->call, "The server is stopping.");
        request->call = NULL;
    }
}
