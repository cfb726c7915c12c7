// Maps a request to the schema registry to the ACL that it needs.
// SPDX-License-Identifier: Apache-2.0
#include "server/schemas_rights.h"

#include "broker/authorizer_schemas.h"
#include "broker/tenant.h"
#include "schema/schemas/schemas.h"

#define SHOWN_SIZE_MAX 120 /* of a resource name in a message */

static const struct {
    enum security_acl_operation operation;
    const char *name;
} RIGHTS[] = {
    [SCHEMAS_CHANGE_REGISTER] = {SECURITY_ACL_WRITE, "Write"},
    [SCHEMAS_CHANGE_DELETE] = {SECURITY_ACL_DELETE, "Delete"},
    [SCHEMAS_CHANGE_CONFIGURE] = {SECURITY_ACL_ALTER_CONFIGS, "AlterConfigs"},
    [SCHEMAS_CHANGE_GLOBAL] = {SECURITY_ACL_ALTER_CONFIGS, "AlterConfigs"},
};

static enum err deny(struct schemas_request *request, enum schemas_change change, struct slice name,
                     struct arena *arena)
{
    struct diag *words = arena_alloc(arena, sizeof(*words));
    size_t size = MIN(name.size, (size_t)SHOWN_SIZE_MAX);
    if (!words)
        return ERR_NO_MEMORY;
    while (size < name.size && (name.data[size] & 0xc0) == 0x80) /* inside a character */
        size--;
    diag_set(words, "%s on the topic %.*s", RIGHTS[change].name, (int)size,
             (const char *)name.data);
    request->denied = words->text;
    return ERR_ACCESS;
}

static enum err change_check(const struct core *core, const struct broker_caller *caller,
                             struct schemas_request *request, struct arena *arena)
{
    struct slice subject;
    struct text name = {0};
    enum schemas_change change = schemas_routes_change(request, arena, &subject);
    text_add_text(&name, SCHEMAS_TOPIC);
    if (change != SCHEMAS_CHANGE_GLOBAL) {
        text_add_text(&name, ":");
        text_add(&name, subject);
    }
    enum err err = name.failed ? ERR_NO_MEMORY : ERR_OK;
    if (!err && !broker_authorizer_schemas_allows(core, caller, RIGHTS[change].operation,
                                                  text_slice(&name)))
        err = deny(request, change, text_slice(&name), arena);
    text_deinit(&name);
    /* An import chooses ids, which all subjects of a context share. */
    request->refuses_imports = !broker_authorizer_schemas_allows(
        core, caller, SECURITY_ACL_ALTER_CONFIGS, SLICE_LITERAL(SCHEMAS_TOPIC));
    return err;
}

enum err server_schemas_rights_check(const struct core *core, const struct broker_caller *caller,
                                     struct schemas_request *request, struct arena *arena)
{
    bool is_change = schemas_routes_is_change(request);
    if (is_change && broker_authorizer_is_enabled(core))
        return change_check(core, caller, request, arena);
    struct slice topic =
        broker_tenant_topic(caller->principal, SLICE_LITERAL(SCHEMAS_TOPIC), arena);
    return topic.data && broker_authorizer_allows(
                             core, caller, SECURITY_ACL_TOPIC,
                             is_change ? SECURITY_ACL_WRITE : SECURITY_ACL_READ, topic)
               ? ERR_OK
               : ERR_ACCESS;
}
