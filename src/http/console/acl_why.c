// Explains which ACLs allow or deny an operation, like leat acl why.
// SPDX-License-Identifier: Apache-2.0
//
// /api/v1/acls/why?user=U&operation=read&kind=topic&name=orders[&host=ADDRESS]
#include "lib/security/acl_explain.h"

#include <stdlib.h>

#include "broker/asker.h"
#include "broker/authorizer_accounts.h"
#include "broker/derived.h"
#include "broker/mask.h"
#include "broker/tenant.h"
#include "broker/user_rights.h"
#include "http/console/state.h"

/* Parsed query parameters. */
struct params {
    uint8_t *memory[5];
    struct slice user, operation, kind, name, host;
    struct security_acl_query query;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
};

static enum err parse_params(struct slice query, struct params *params)
{
    const struct {
        const char *name;
        struct slice *to;
    } all[] = {
        {"user", &params->user}, {"operation", &params->operation}, {"kind", &params->kind},
        {"name", &params->name}, {"host", &params->host},
    };
    enum err err = ERR_OK;
    for (size_t i = 0; i < COUNT_OF(all) && !err; i++)
        err = console_parameter(query, all[i].name, &params->memory[i], all[i].to);
    return err;
}

/* Builds the ACL query from the parameters. Returns an error message, or NULL. */
static const char *build_query(struct params *params)
{
    struct security_acl_query *query = &params->query;
    *query = (struct security_acl_query){.name = params->name, .user = params->user};
    for (int i = 0; i < SECURITY_ACL_RESOURCE_END; i++) {
        const char *name = security_acl_resource_name((enum security_acl_resource)i);
        if (name && slice_equal_text(params->kind, name))
            query->resource = (enum security_acl_resource)i;
    }
    for (int i = 0; i < SECURITY_ACL_OPERATION_END; i++) {
        const char *name = security_acl_operation_name((enum security_acl_operation)i);
        if (name && i != SECURITY_ACL_ALL && slice_equal_text(params->operation, name))
            query->operation = (enum security_acl_operation)i;
    }
    if (params->user.size == 0 || params->name.size == 0)
        return "The parameters user and name are required.";
    if (!query->resource || !query->operation ||
        !(security_acl_operations(query->resource) >> query->operation & 1))
        return "The operation is not valid for this resource type.";
    if (params->host.size == 0)
        return NULL;
    query->address = params->address;
    return security_acl_address(params->host, params->address) ? NULL
                                                               : "The host is not an IP address.";
}

static bool takes_part(const struct security_acl *acl, const struct security_acl_query *query)
{
    return security_acl_explain_covers(acl, query) || security_acl_explain_needs_others(query);
}

/* Returns the ACLs that take part in the decision, or NULL if out of memory. */
static struct security_acl *collect(const struct core *core, struct slice account,
                                    const struct security_acl_query *query, size_t *out_count)
{
    const struct security_acl *acl;
    size_t position = 0, count = 0;
    while ((acl = broker_authorizer_next_of(core, account, &position)))
        count += takes_part(acl, query);
    struct security_acl *acls = reallocarray(NULL, count + 1, sizeof(*acls));
    position = *out_count = 0;
    while (acls && (acl = broker_authorizer_next_of(core, account, &position)))
        if (takes_part(acl, query))
            acls[(*out_count)++] = *acl;
    return acls;
}

static void add_acl(struct json_writer *w, const struct security_acl *acl)
{
    struct slice user = security_acl_user(acl->principal);
    json_object(w, NULL);
    json_string(w, "user", user.data ? user : acl->principal);
    json_text(w, "access", acl->permission == SECURITY_ACL_DENY ? "deny" : "allow");
    json_text(w, "operation", security_acl_operation_name(acl->operation));
    json_text(w, "kind", security_acl_resource_name(acl->resource));
    json_string(w, "name", acl->name);
    json_text(w, "match", acl->pattern == SECURITY_ACL_PREFIXED ? "prefix" : "whole");
    json_string(w, "host", acl->host);
    json_end(w);
}

/* Adds the effect of masks to the decision of the ACLs. Returns false if out of memory. */
static bool masks_explain(const struct core *core, const struct params *params,
                          const struct security_principal *asker, struct security_acl_explain *why)
{
    if (params->query.resource != SECURITY_ACL_TOPIC ||
        params->query.operation != SECURITY_ACL_READ)
        return true;
    const struct security_principal principal = {.login = SECURITY_LOGIN_PASSWORD,
                                                 .account = asker->account,
                                                 .is_system = asker->is_system,
                                                 .name = params->user};
    struct broker_caller user = {.principal = &principal};
    struct arena arena;
    memcpy(user.address, params->address, sizeof(user.address));
    arena_init(&arena, 0);
    struct slice topic = broker_tenant_topic(asker, params->name, &arena);
    const char *reason = topic.data && why->is_allowed
                             ? broker_derived_reason(broker_derived_judge(core, &user, topic))
                             : NULL;
    if (topic.data && broker_mask_find(core, &user, topic))
        *why = (struct security_acl_explain){
            .is_allowed = true, .message = "only through a mask, which hides some fields"};
    else if (reason)
        *why = (struct security_acl_explain){.message = reason};
    arena_deinit(&arena);
    return topic.data != NULL;
}

static void respond(const struct core *core, const struct params *params, struct admin_call *call)
{
    struct security_acl_explain why = {0};
    size_t count;
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct slice account = broker_account_prefix(admin_principal(call), memory);
    struct security_acl *acls = collect(core, account, &params->query, &count);
    struct broker_caller caller;
    console_caller(call, &caller);
    const struct security_acl_explain_exemptions exemptions = {
        .is_super = broker_asker_is_super(core, params->query.user),
        .allows_without = broker_user_rights_protect_resources(core),
        .is_open = account.data && broker_authorizer_is_enabled(core) &&
                   !broker_authorizer_accounts_restricts(core, caller.principal)};
    if (acls)
        security_acl_explain(acls, count, &params->query, exemptions, &why);
    if (!acls || !masks_explain(core, params, caller.principal, &why)) {
        free(acls);
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_bool(w, "allowed", why.is_allowed);
    json_text(w, "why", why.message);
    json_array(w, "rules");
    for (size_t i = 0; i < why.count; i++)
        add_acl(w, &acls[i]);
    json_end(w);
    console_respond(call, w);
    free(acls);
}

void console_acl_why(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    struct core *core = reactor_core(console->options.reactor, 0);
    struct params params = {.memory = {NULL}};
    struct broker_caller caller;
    console_caller(call, &caller);
    enum err err = parse_params(query, &params);
    const char *error = err ? "" : build_query(&params);
    if (!broker_authorizer_allows(core, &caller, SECURITY_ACL_CLUSTER, SECURITY_ACL_DESCRIBE,
                                  SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME)))
        admin_refuse(call, 403, "Viewing ACLs requires DESCRIBE on the cluster.");
    else if (error)
        console_fail(call, err ? err : ERR_INVALID, error);
    else
        respond(core, &params, call);
    for (size_t i = 0; i < COUNT_OF(params.memory); i++)
        free(params.memory[i]);
}
