// Stores a change of a mask: in the catalogue, or on a cluster member through the controller.
// SPDX-License-Identifier: Apache-2.0
//
// The ACL is stored before the mask, so that a failure in between grants no access to records.
#include "schema/mask/change.h"
#include "schema/mask/version.h"

#define ADOPTION_WAIT_NS  UINT64_C(10000000000) /* for the change to reach this node's metadata */
#define ADOPTION_CHECK_NS UINT64_C(10000000)

/* The write of a released node has no version, so a late write could replace it. */
static bool may_write(struct mask_change *change)
{
    if (broker_registry_lock_is_safe(&change->lock))
        return true;
    diag_set(&change->request->diag, "The change took too long, and the mask is unchanged.");
    change->done(change, ERR_BUSY);
    return false;
}

/* --- on a standalone node --------------------------------------------------------------------- */

static enum err table_prepare(struct broker_table_change *table, struct broker_call *call)
{
    struct mask_change *change = CONTAINER_OF(call, struct mask_change, table_call);
    if (!change->entry)
        return broker_table_change_remove(table, change->request->key);
    return broker_table_change_put(table, broker_table_entry_ref(&change->entry->mask.entry));
}

static void table_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = mask_module.table,
                                                 .prepare = table_prepare};
    broker_table_serve(core, call, &request);
}

static void table_is_changed(struct broker_call *call)
{
    struct mask_change *change = CONTAINER_OF(call, struct mask_change, table_call);
    change->done(change, call->err);
}

static void table_change(struct mask_change *change)
{
    if (!may_write(change))
        return;
    change->table_call.done = table_is_changed;
    broker_call_to_owner(change->request->masks->core, &change->table_call, table_serve);
}

static void acl_is_added(struct broker_call *call)
{
    struct mask_change *change = CONTAINER_OF(call, struct mask_change, acl_alter.call);
    if (call->err)
        change->done(change, call->err);
    else
        table_change(change);
}

static void acl_add(struct mask_change *change)
{
    change->acl_alter = (struct broker_authorizer_alter){.call.done = acl_is_added,
                                                         .account = change->request->account,
                                                         .add = &change->acl,
                                                         .add_count = 1};
    broker_authorizer_alter(change->request->masks->core, &change->acl_alter);
}

/* --- on a cluster member ---------------------------------------------------------------------- */

/* The metadata log has the ACL before the setting, so the setting proves both. */
static void adoption_check(struct core *core, struct core_timer *timer)
{
    struct mask_change *change = CONTAINER_OF(timer, struct mask_change, timer);
    const struct mask_entry *now = mask_table_find(core, change->request->key);
    if (change->entry ? now && slice_equal(now->json, change->entry->json) : !now) {
        change->done(change, ERR_OK);
    } else if (core_now_ns(core) >= change->deadline_ns || change->request->masks->is_stopping) {
        diag_set(
            &change->request->diag,
            "The controllers have stored the change, but this node has not seen it, or another "
            "change has replaced it. Check the list of masks.");
        change->done(change, ERR_TIMEOUT);
    } else {
        core_timer_set(core, timer, core_now_ns(core) + ADOPTION_CHECK_NS);
    }
}

static void controller_send(struct mask_change *change, bool is_acl);

static void controller_has_responded(struct cluster_alter *alter)
{
    struct mask_change *change = CONTAINER_OF(alter, struct mask_change, alter);
    struct core *core = change->request->masks->core;
    if (alter->err == ERR_ACCESS)
        diag_set(&change->request->diag,
                 "The controller requires ALTER and ALTER_CONFIGS on the cluster.");
    else if (alter->err)
        diag_set(&change->request->diag, "The controller has not confirmed the change (%s): %.*s",
                 err_text(alter->err), (int)alter->error_text.size,
                 (const char *)alter->error_text.data);
    if (alter->err) {
        change->done(change, alter->err);
    } else if (alter->acl) {
        controller_send(change, false);
    } else {
        change->deadline_ns = core_now_ns(core) + ADOPTION_WAIT_NS;
        core_timer_init(&change->timer, adoption_check);
        core_timer_set(core, &change->timer, core_now_ns(core) + ADOPTION_CHECK_NS);
    }
}

static void controller_send(struct mask_change *change, bool is_acl)
{
    struct mask_request *request = change->request;
    if (!may_write(change))
        return;
    change->creation = (struct kafka_create_acls_request_creation){
        .resource_type = (int8_t)change->acl.resource,
        .resource_name = change->acl.name,
        .resource_pattern_type = (int8_t)change->acl.pattern,
        .principal = change->acl.principal,
        .host = change->acl.host,
        .operation = (int8_t)change->acl.operation,
        .permission_type = (int8_t)change->acl.permission};
    change->alter.acl = is_acl ? &change->creation : NULL;
    cluster_alter(request->masks->options.cluster, &change->alter);
}

/* Runs in the turn in which the change has read the mask, so it deletes no copy of a later one. */
static enum err controller_prepare(struct mask_change *change)
{
    struct mask_request *request = change->request;
    const struct cluster_image *image = cluster_ops.metadata(request->masks->options.cluster);
    struct mask_version *versions, version = {.name = request->name};
    size_t count = 0;
    enum err err =
        image ? mask_version_list(image, &request->arena, &versions, &count) : ERR_LOADING;
    for (size_t i = 0; i < count; i++)
        if (slice_equal(versions[i].name, request->name))
            version = versions[i];
    version.json = change->entry ? change->entry->json : SLICE_NULL;
    version.number = MAX(change->lock.version, 0);
    change->alter = (struct cluster_alter){
        .done = controller_has_responded,
        .user = request->caller.principal->name,
        .address = slice_make(request->caller.address, sizeof(request->caller.address))};
    return err ? err : mask_version_write(&version, &request->arena, &change->alter);
}

/* --- both ------------------------------------------------------------------------------------- */

static enum err acl_fill(struct mask_change *change)
{
    const struct broker_mask *mask = &change->entry->mask;
    change->acl = (struct security_acl){
        .resource = SECURITY_ACL_TOPIC,
        .pattern = mask->is_prefix ? SECURITY_ACL_PREFIXED : SECURITY_ACL_LITERAL,
        .name = mask->topic,
        .principal = mask_request_join(change->request, "User:", change->user),
        .host = SLICE_LITERAL("*"),
        .operation = SECURITY_ACL_DESCRIBE,
        .permission = SECURITY_ACL_ALLOW};
    return change->acl.principal.data ? security_acl_check(&change->acl, &change->request->diag)
                                      : ERR_NO_MEMORY;
}

void mask_commit_start(struct mask_change *change)
{
    enum err err = mask_check_removal(change->request, change->entry);
    if (!err && change->adds_describe)
        err = acl_fill(change);
    change->is_at_controller =
        change->request->masks->options.cluster && !change->request->account.data;
    if (!err && change->is_at_controller)
        err = controller_prepare(change);
    if (err)
        change->done(change, err);
    else if (change->is_at_controller)
        controller_send(change, change->adds_describe);
    else if (change->adds_describe)
        acl_add(change);
    else
        table_change(change);
}
