// Parses, authorizes and answers the HTTP requests about masks.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/tenant.h"
#include "lib/security/acl_host.h"
#include "schema/mask/state.h"
#include "state/audit/audit.h"

static void request_free(struct mask_request *request)
{
    security_principal_unref(request->caller.principal);
    arena_deinit(&request->arena);
    free(request);
}

static enum err request_parse(struct mask_request *request)
{
    struct slice body = admin_body(request->call);
    struct json_node *tree = NULL;
    enum err err = json_parse(body.size > 0 ? body : SLICE_LITERAL("{}"), JSON_TREE_VERBATIM,
                              &request->arena, &tree);
    if (err == ERR_NO_MEMORY)
        return err;
    if (err || !json_is(tree, JSON_OBJECT)) {
        diag_set(&request->diag, "The body of the request must be a JSON object.");
        return ERR_INVALID;
    }
    request->body = tree;
    request->name = json_get_string(tree, "name");
    if (request->name.size > 0 && request->name.data[0] == BROKER_ACCOUNT_MARK)
        request->name = SLICE_NULL; /* it would name a mask of another account */
    request->key =
        broker_tenant_id(request->caller.principal, slice_or_empty(request->name), &request->arena);
    return request->key.data ? ERR_OK : ERR_NO_MEMORY;
}

struct mask_request *mask_request_new(struct masks *masks, struct admin_call *call)
{
    static const struct sockaddr_storage nowhere;
    const struct sockaddr_storage *peer = admin_peer(call);
    struct mask_request *request = calloc(1, sizeof(*request));
    if (!request) {
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
        return NULL;
    }
    request->masks = masks;
    request->call = call;
    arena_init(&request->arena, 0);
    broker_authorizer_caller(security_principal_ref(admin_principal(call)), peer ? peer : &nowhere,
                             &request->caller);
    request->caller.by_subjects = true;
    request->account = broker_account_prefix(request->caller.principal, request->prefix);
    enum err err = request_parse(request);
    if (!err && masks->options.cluster && broker_authorizer_is_enabled(masks->core) &&
        !broker_authorizer_is_adopted(masks->core)) {
        diag_set(&request->diag, "This node has not loaded the metadata of its cluster yet.");
        err = ERR_BUSY;
    }
    if (!err)
        return request;
    mask_request_fail(request, err);
    return NULL;
}

struct mask_request *mask_request_new_own(struct masks *masks, const struct broker_caller *caller,
                                          const struct broker_mask *mask)
{
    struct mask_request *request = calloc(1, sizeof(*request));
    if (!request)
        return NULL;
    request->masks = masks;
    arena_init(&request->arena, 0);
    request->caller = *caller;
    request->caller.principal = security_principal_ref(caller->principal);
    request->account = broker_account_prefix(caller->principal, request->prefix);
    request->name = arena_copy(&request->arena, mask->name);
    request->key = arena_copy(&request->arena, mask->entry.key);
    if (request->name.data && request->key.data)
        return request;
    request_free(request);
    return NULL;
}

struct mask_request *mask_request_new_read(struct masks *masks, struct admin_call *call)
{
    if (broker_cluster_is_known(masks->core) && broker_table_has_shared(masks->core))
        return mask_request_new(masks, call);
    admin_refuse(call, 503, "This node has not loaded the masks of its cluster yet.");
    return NULL;
}

struct mask_request *mask_request_new_change(struct masks *masks, struct admin_call *call)
{
    struct mask_request *request = mask_request_new(masks, call);
    if (!request || !mask_request_is_allowed(request, SECURITY_ACL_ALTER))
        return NULL;
    if (!masks->options.is_read_only)
        return request;
    diag_set(&request->diag, "The HTTP port is read-only: console { read_only } is set.");
    mask_request_fail(request, ERR_ACCESS);
    return NULL;
}

void mask_request_audit_begin(const struct mask_request *request, const char *operation,
                              const char *resource, struct json_writer *w)
{
    const struct security_principal *principal = request->caller.principal;
    char address[SECURITY_ACL_HOST_TEXT_SIZE];
    audit_begin(w, "change", request->call ? "HTTP" : "AlterUserScramCredentials", principal->name);
    if (request->account.data)
        json_string(w, "account", principal->account);
    json_text(w, "address", security_acl_host_text(request->caller.address, address));
    json_text(w, "operation", operation);
    json_text(w, "resource", resource);
    json_string(w, "name", request->name);
}

bool mask_request_is_allowed(struct mask_request *request, enum security_acl_operation operation)
{
    if (broker_authorizer_allows(request->masks->core, &request->caller, SECURITY_ACL_CLUSTER,
                                 operation, SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME)))
        return true;
    diag_set(&request->diag, "This request requires %s on the cluster.",
             operation == SECURITY_ACL_ALTER ? "ALTER" : "DESCRIBE");
    mask_request_fail(request, ERR_ACCESS);
    return false;
}

static int status_of(enum err err)
{
    switch (err) {
    case ERR_INVALID:
    case ERR_LIMIT:
        return 400;
    case ERR_ACCESS:
        return 403;
    case ERR_NOT_FOUND:
        return 404;
    case ERR_EXISTS:
        return 409;
    default:
        return 503;
    }
}

void mask_request_fail(struct mask_request *request, enum err err)
{
    if (request->done)
        request->done(request, err);
    else
        admin_refuse(request->call, status_of(err),
                     request->diag.text[0] ? request->diag.text : err_text(err));
    request_free(request);
}

void mask_request_respond(struct mask_request *request, struct json_writer *w)
{
    json_end(w);
    text_add_text(w->out, "\n");
    if (request->done)
        request->done(request, ERR_OK);
    else if (w->out->failed)
        admin_refuse(request->call, 503, err_text(ERR_NO_MEMORY));
    else
        admin_answer(request->call, 200, text_slice(w->out));
    text_deinit(w->out);
    request_free(request);
}

const struct mask_entry *mask_request_entry(struct mask_request *request)
{
    const struct mask_entry *entry = mask_table_find(request->masks->core, request->key);
    struct slice name = slice_or_empty(request->name);
    if (!entry)
        diag_set(&request->diag, "There is no mask named \"%.*s\".",
                 (int)MIN(name.size, (size_t)MASK_NAME_SIZE_MAX), (const char *)name.data);
    return entry;
}

struct slice mask_request_topic(struct mask_request *request, struct slice name)
{
    return broker_tenant_topic(request->caller.principal, name, &request->arena);
}

struct slice mask_request_join(struct mask_request *request, const char *start, struct slice rest)
{
    size_t size = strlen(start) + rest.size;
    uint8_t *bytes = arena_alloc(&request->arena, size);
    if (!bytes)
        return SLICE_NULL;
    (void)slice_put(slice_put(bytes, slice_text(start)), rest);
    return slice_make(bytes, size);
}

void mask_request_as(const struct mask_request *request, struct slice user,
                     struct security_principal *principal, struct broker_caller *out)
{
    *principal = (struct security_principal){.login = SECURITY_LOGIN_PASSWORD,
                                             .account = request->caller.principal->account,
                                             .is_system = request->caller.principal->is_system,
                                             .name = user};
    *out = request->caller;
    out->principal = principal;
}
