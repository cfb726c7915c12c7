// Creates and deletes topics: /api/v1/topics/create?topic=T[&partitions=N], /api/v1/topics/delete.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/routed.h"
#include "broker/topic_name.h"
#include "http/admin/not_yet.h"
#include "http/console/state.h"

struct change {
    union {
        struct broker_topic_create create;
        struct broker_topic_delete delete;
    };
    struct admin_call *call;
    uint8_t *memory; /* decoded topic name */
    struct slice name;
    struct slice stored;
    struct arena arena;
    struct broker_caller caller;
};

static void change_free(struct change *change)
{
    arena_deinit(&change->arena);
    free(change->memory);
    free(change);
}

static void change_end(struct change *change, const struct broker_call *done)
{
    enum err err = done->err;
    const char *message = done->diag.text[0] ? done->diag.text : err_text(err);
    if (!err)
        admin_answer(change->call, 200, SLICE_LITERAL("{}\n"));
    else if (err == ERR_EXISTS)
        admin_refuse(change->call, 409, "A topic with this name already exists.");
    else if (err == ERR_LIMIT || err == ERR_UNSUPPORTED || err == ERR_ACCESS)
        admin_refuse(change->call, 400, message);
    else
        console_fail(change->call, err, message);
    change_free(change);
}

static void topic_created(struct broker_call *call)
{
    struct change *change = CONTAINER_OF(call, struct change, create.call);
    broker_topic_create_release(&change->create);
    change_end(change, call);
}

static void topic_deleted(struct broker_call *call)
{
    change_end(CONTAINER_OF(call, struct change, delete.call), call);
}

/* As for Kafka clients, the operation must be allowed on the cluster or on the topic. */
static bool is_allowed(const struct console *console, const struct change *change,
                       enum security_acl_operation operation)
{
    struct core *core = reactor_core(console->options.reactor, 0);
    const struct broker_caller *caller = &change->caller;
    return !caller->principal->permissions &&
           (broker_authorizer_allows(core, caller, SECURITY_ACL_CLUSTER, operation,
                                     SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME)) ||
            broker_authorizer_allows(core, caller, SECURITY_ACL_TOPIC, operation, change->stored));
}

/* Returns NULL after sending an error response. */
static struct change *change_new(const struct console *console, struct slice query,
                                 struct admin_call *call, enum security_acl_operation operation)
{
    struct change *change = calloc(1, sizeof(*change));
    if (!change) {
        console_fail(call, ERR_NO_MEMORY, "");
        return NULL;
    }
    change->call = call;
    console_caller(call, &change->caller);
    arena_init(&change->arena, 0);
    enum err err = console_parameter(query, "topic", &change->memory, &change->name);
    if (!err && change->name.data) {
        change->stored = broker_tenant_topic(admin_principal(call), change->name, &change->arena);
        err = change->stored.data ? ERR_OK : ERR_NO_MEMORY;
    }
    if (!err && is_allowed(console, change, operation))
        return change;
    if (err)
        console_fail(call, err, "");
    else
        admin_refuse(call, 403, "You are not authorized for this operation on the topic.");
    change_free(change);
    return NULL;
}

/* Returns the reason why the topic cannot be created, or NULL. */
static const char *conflict_of(struct core *core, const struct change *change)
{
    if (broker_tenant_is(change->caller.principal) && broker_cluster_account_error(core))
        return "Topics of accounts can be created only while all brokers of the cluster run Leat.";
    return broker_topic_find(core, BROKER_SCOPE_BOTH, change->stored)
               ? "A topic with this name already exists."
               : NULL;
}

void console_topic_create(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    struct core *core = reactor_core(console->options.reactor, 0);
    struct change *change = change_new(console, query, call, SECURITY_ACL_CREATE);
    struct slice partitions;
    int64_t count = -1;
    if (!change)
        return;
    bool is_number = !admin_http_query(query, "partitions", &partitions) ||
                     (text_parse_i64(partitions, &count) && count > 0 && count <= INT32_MAX);
    if (!is_number || broker_topic_name_validate(change->name) != BROKER_TOPIC_NAME_OK ||
        change->stored.size > BROKER_TOPIC_NAME_SIZE_MAX) {
        admin_refuse(call, 400,
                     is_number ? "A topic name has at most 249 letters, digits, '.', '-' or '_', "
                                 "and must not be reserved."
                               : "A topic needs at least one partition.");
        change_free(change);
        return;
    }
    const char *error = conflict_of(core, change);
    if (error) {
        admin_refuse(call, 409, error);
        change_free(change);
        return;
    }
    change->create = (struct broker_topic_create){.call.done = topic_created,
                                                  .scope = BROKER_SCOPE_CLUSTER,
                                                  .caller = &change->caller,
                                                  .name = change->stored,
                                                  .partition_count = (int32_t)count,
                                                  .replication_factor = -1};
    broker_topic_create(core, &change->create);
}

void console_topic_delete(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    struct core *core = reactor_core(console->options.reactor, 0);
    struct change *change = change_new(console, query, call, SECURITY_ACL_DELETE);
    if (!change)
        return;
    const struct broker_topic *topic = broker_topic_find(core, BROKER_SCOPE_BOTH, change->stored);
    if (!topic || !broker_tenant_has_topic(admin_principal(call), change->stored)) {
        if (broker_cluster_is_known(core))
            admin_refuse(call, 404, "The topic does not exist.");
        else
            admin_refuse(call, 503, ADMIN_NOT_YET);
        change_free(change);
        return;
    }
    change->delete = (struct broker_topic_delete){.call.done = topic_deleted,
                                                  .scope = BROKER_SCOPE_BOTH,
                                                  .caller = &change->caller,
                                                  .id = topic->id};
    broker_topic_delete(core, &change->delete);
}
