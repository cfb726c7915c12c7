// Finds the route for a method and a path.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/routes.h"

#include "schema/schemas/call.h"

void schemas_routes_response_init(struct schemas_response *response)
{
    *response = (struct schemas_response){.status = 200};
    text_init(&response->body);
    arena_init(&response->arena, 0);
}

void schemas_routes_response_deinit(struct schemas_response *response)
{
    text_deinit(&response->body);
    arena_deinit(&response->arena);
}

/* --- constant responses ----------------------------------------------------------------------- */

static void root(struct schemas_call *call)
{
    text_add_text(call->out, "{}");
}

static void cluster_id(struct schemas_call *call)
{
    text_add_text(call->out, "{\"scope\":{\"path\":[],\"clusters\":{}},\"id\":\"\"}");
}

static void server_version(struct schemas_call *call)
{
    text_add_text(call->out, "{\"version\":\"leat " LEAT_VERSION "\",\"commitId\":\"\"}");
}

static void deployment(struct schemas_call *call)
{
    text_add_text(call->out, "{\"attributes\":[]}");
}

static void associations(struct schemas_call *call)
{
    text_add_text(call->out, "[]");
}

/* --- routes ----------------------------------------------------------------------------------- */

#define READ AUDIT_EXEMPT_READ

/* '*' matches any one path segment. */
static const struct route {
    const char *method;
    const char *path;
    schemas_route_fn fn;
    enum audit_action action;
} ROUTES[] = {
    {"GET", "/", root, READ},
    {"POST", "/", root, READ},
    {"GET", "/subjects", schemas_routes_subjects, READ},
    {"GET", "/subjects/*/versions", schemas_routes_versions, READ},
    {"GET", "/subjects/*/versions/*", schemas_routes_version, READ},
    {"GET", "/subjects/*/versions/*/schema", schemas_routes_version_text, READ},
    {"GET", "/subjects/*/versions/*/referencedby", schemas_routes_version_referenced_by, READ},
    {"POST", "/subjects/*/versions/*/encode", schemas_routes_version_encode, READ},
    {"GET", "/subjects/*/metadata", schemas_routes_version_with_metadata, READ},
    {"POST", "/subjects/*/versions", schemas_routes_register, AUDIT_SCHEMA_REGISTER},
    {"POST", "/subjects/*", schemas_routes_lookup, READ},
    {"DELETE", "/subjects/*", schemas_routes_subject_delete, AUDIT_SCHEMA_DELETE},
    {"DELETE", "/subjects/*/versions/*", schemas_routes_version_delete, AUDIT_SCHEMA_DELETE},
    {"GET", "/schemas/ids/*", schemas_routes_id, READ},
    {"GET", "/schemas/ids/*/schema", schemas_routes_id_text, READ},
    {"GET", "/schemas/ids/*/subjects", schemas_routes_id_subjects, READ},
    {"GET", "/schemas/ids/*/versions", schemas_routes_id_versions, READ},
    {"GET", "/schemas/guids/*", schemas_routes_guid, READ},
    {"GET", "/schemas/guids/*/ids", schemas_routes_guid_ids, READ},
    {"GET", "/schemas/types", schemas_routes_types, READ},
    {"GET", "/schemas", schemas_routes_schemas, READ},
    {"POST", "/compatibility/subjects/*/versions", schemas_routes_check, READ},
    {"POST", "/compatibility/subjects/*/versions/*", schemas_routes_check_version, READ},
    {"GET", "/config", schemas_routes_config, READ},
    {"GET", "/config/*", schemas_routes_config, READ},
    {"PUT", "/config", schemas_routes_config_put, AUDIT_SCHEMA_SET_CONFIG},
    {"PUT", "/config/*", schemas_routes_config_put, AUDIT_SCHEMA_SET_CONFIG},
    {"DELETE", "/config", schemas_routes_config_delete, AUDIT_SCHEMA_DELETE_CONFIG},
    {"DELETE", "/config/*", schemas_routes_config_delete, AUDIT_SCHEMA_DELETE_CONFIG},
    {"GET", "/mode", schemas_routes_mode, READ},
    {"GET", "/mode/*", schemas_routes_mode, READ},
    {"PUT", "/mode", schemas_routes_mode_put, AUDIT_SCHEMA_SET_MODE},
    {"PUT", "/mode/*", schemas_routes_mode_put, AUDIT_SCHEMA_SET_MODE},
    {"DELETE", "/mode", schemas_routes_mode_delete, AUDIT_SCHEMA_DELETE_MODE},
    {"DELETE", "/mode/*", schemas_routes_mode_delete, AUDIT_SCHEMA_DELETE_MODE},
    {"GET", "/contexts", schemas_routes_contexts, READ},
    {"DELETE", "/contexts/*", schemas_routes_context_delete, AUDIT_SCHEMA_DELETE_CONTEXT},
    {"GET", "/v1/metadata/id", cluster_id, READ},
    {"GET", "/v1/metadata/version", server_version, READ},
    {"GET", "/v1/metadata/deployment", deployment, READ},
    {"GET", "/associations/resources/*/*", associations, READ},
};

/* Returns the next path segment without its slash, or a null slice at the end. */
static struct slice step_next(struct slice *path)
{
    while (path->size > 0 && path->data[0] == '/')
        *path = slice_make(path->data + 1, path->size - 1);
    if (path->size == 0)
        return SLICE_NULL;
    const uint8_t *end = memchr(path->data, '/', path->size);
    struct slice step = slice_make(path->data, end ? (size_t)(end - path->data) : path->size);
    *path = slice_make(path->data + step.size, path->size - step.size);
    return step;
}

static bool path_matches(const char *pattern, struct slice path, struct slice args[3])
{
    struct slice wanted = slice_text(pattern);
    size_t count = 0;
    for (;;) {
        struct slice step = step_next(&path);
        struct slice part = step_next(&wanted);
        if (!step.data || !part.data)
            return !step.data && !part.data;
        if (slice_equal_text(part, "*"))
            args[count++] = step;
        else if (!slice_equal(part, step))
            return false;
    }
}

/* Strips a /contexts/NAME prefix and returns the rest of the path. */
static struct slice context_take(struct slice path, struct slice *out_context)
{
    struct slice rest = path;
    if (!slice_equal_text(slice_or_empty(step_next(&rest)), "contexts"))
        return path;
    struct slice context = step_next(&rest);
    if (!context.data || rest.size < 2)
        return path;
    *out_context = context;
    return rest;
}

static const struct route *route_find(const struct schemas_request *request,
                                      struct slice *out_context, struct slice args[3],
                                      bool *out_has_path)
{
    struct slice path = context_take(request->path, out_context);
    for (size_t i = 0; i < COUNT_OF(ROUTES); i++) {
        struct slice found[3] = {SLICE_NULL};
        if (!path_matches(ROUTES[i].path, path, found))
            continue;
        *out_has_path = true;
        memcpy(args, found, sizeof(found));
        if (slice_equal_text(request->method, ROUTES[i].method))
            return &ROUTES[i];
    }
    return NULL;
}

enum audit_action schemas_routes_action(const struct schemas_request *request)
{
    struct slice context = SLICE_NULL;
    struct slice args[3];
    bool has_path = false;
    const struct route *route = route_find(request, &context, args, &has_path);
    if (!route || route->action != AUDIT_SCHEMA_DELETE)
        return route ? route->action : READ;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_permanent =
        schemas_call_flag(&(struct schemas_call){.request = request, .arena = &arena}, "permanent");
    arena_deinit(&arena);
    return is_permanent ? AUDIT_SCHEMA_DELETE_PERMANENTLY : AUDIT_SCHEMA_DELETE;
}

bool schemas_routes_is_change(const struct schemas_request *request)
{
    return audit_action_is_change(schemas_routes_action(request));
}

/* Fills in the call's context and arguments. */
static const struct route *route_enter(struct schemas_call *call, bool *out_has_path)
{
    const struct route *route = route_find(call->request, &call->context, call->args, out_has_path);
    struct slice *parts[] = {&call->context, &call->args[0], &call->args[1], &call->args[2]};
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        if (!parts[i]->data)
            continue;
        *parts[i] = schemas_call_decode(call, *parts[i]);
        call->out->failed |= !parts[i]->data;
    }
    return route;
}

/* A route that is not listed here needs the right for the whole registry. */
static enum schemas_change change_of(schemas_route_fn fn, struct slice subject)
{
    bool is_context = subject.data[0] == ':' && subject.data[subject.size - 1] == ':';
    if (fn == schemas_routes_register)
        return SCHEMAS_CHANGE_REGISTER;
    if (fn == schemas_routes_subject_delete || fn == schemas_routes_version_delete)
        return SCHEMAS_CHANGE_DELETE;
    bool is_setting = fn == schemas_routes_config_put || fn == schemas_routes_config_delete ||
                      fn == schemas_routes_mode_put || fn == schemas_routes_mode_delete;
    return is_setting && !is_context ? SCHEMAS_CHANGE_CONFIGURE : SCHEMAS_CHANGE_GLOBAL;
}

enum schemas_change schemas_routes_change(const struct schemas_request *request,
                                          struct arena *arena, struct slice *out_subject)
{
    struct schemas_response unused = {0};
    struct schemas_call call = {
        .request = request, .response = &unused, .arena = arena, .out = &unused.body};
    bool has_path = false;
    const struct route *route = route_enter(&call, &has_path);
    if (!route || route->action == READ)
        return SCHEMAS_CHANGE_NONE;
    *out_subject =
        call.args[0].data && !call.out->failed ? schemas_call_subject(&call) : SLICE_NULL;
    text_deinit(&unused.body);
    return out_subject->data ? change_of(route->fn, *out_subject) : SCHEMAS_CHANGE_GLOBAL;
}

void schemas_routes_serve(struct schemas_state *state, const struct schemas_request *request,
                          struct schemas_response *response)
{
    struct schemas_call call = {
        .state = state,
        .request = request,
        .response = response,
        .arena = &response->arena,
        .out = &response->body,
        .json = JSON_WRITER(&response->body, JSON_JAVA),
    };
    bool has_path = false;
    const struct route *route = route_enter(&call, &has_path);
    if (route)
        route->fn(&call);
    else if (has_path)
        schemas_call_fail(&call, SCHEMAS_CODE_METHOD, "HTTP 405 Method Not Allowed", SLICE_NULL);
    else
        schemas_call_fail(&call, SCHEMAS_CODE_NOT_FOUND, "HTTP 404 Not Found", SLICE_NULL);
    if (call.out->failed) {
        call.out->failed = false;
        schemas_call_fail(&call, SCHEMAS_CODE_NO_MEMORY, "The server is out of memory", SLICE_NULL);
    }
}
