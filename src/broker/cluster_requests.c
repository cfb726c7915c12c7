// Cluster requests for the coordinators: producer ids, markers, groups and topic changes.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/authorizer.h"
#include "broker/cluster.h"
#include "broker/leader_state.h"
#include "broker/tenant.h"
#include "broker/tier.h"
#include "cluster/cluster.h"
#include "cluster/create.h"
#include "cluster/markers.h"
#include "cluster/producer_ids.h"
#include "cluster/remove.h"

#define TOPIC_POLL_NS UINT64_C(10000000)
#define TOPIC_WAIT_NS UINT64_C(5000000000)

/* --- producer ids ----------------------------------------------------------------------------- */

struct id_request {
    struct cluster_producer_id remote;
    struct core *core;
    struct broker_producer_id *call;
};

static void id_done(struct cluster_producer_id *remote)
{
    struct id_request *request = CONTAINER_OF(remote, struct id_request, remote);
    struct broker_producer_id *call = request->call;
    call->producer_id = remote->id;
    call->epoch = remote->id >= 0 ? 0 : -1;
    broker_call_finish(request->core, &call->call, remote->id >= 0 ? ERR_OK : ERR_TIMEOUT);
    free(request);
}

static void id_serve(struct core *core, struct broker_call *head)
{
    struct broker_producer_id *call = CONTAINER_OF(head, struct broker_producer_id, call);
    struct id_request *request = calloc(1, sizeof(*request));
    if (!request) {
        broker_call_finish(core, head, ERR_NO_MEMORY);
        return;
    }
    *request = (struct id_request){.remote.done = id_done, .core = core, .call = call};
    list_init(&request->remote.node);
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_ops->get_producer_id(broker->cluster, &request->remote);
}

void broker_cluster_producer_id_get(struct core *core, struct broker_producer_id *call)
{
    broker_call_to_owner(core, &call->call, id_serve);
}

/* --- markers ---------------------------------------------------------------------------------- */

struct marker_request {
    struct cluster_marker remote;
    struct core *core;
    struct broker_marker *marker;
    uint8_t name[]; /* a copy, since the topic version may be replaced meanwhile */
};

static void marker_done(struct cluster_marker *remote)
{
    struct marker_request *request = CONTAINER_OF(remote, struct marker_request, remote);
    broker_call_fail(request->core, &request->marker->call, remote->err);
    free(request);
}

void broker_cluster_marker_write(struct core *core, const struct broker_topic *topic,
                                 int32_t partition, struct broker_marker *marker)
{
    struct marker_request *request = calloc(1, sizeof(*request) + topic->name.size);
    if (!request) {
        broker_call_fail(core, &marker->call, ERR_NO_MEMORY);
        return;
    }
    *request = (struct marker_request){
        .remote = {.done = marker_done,
                   .topic = slice_make(request->name, topic->name.size),
                   .partition = partition,
                   .producer_id = marker->producer_id,
                   .producer_epoch = marker->epoch,
                   .commit = marker->commit,
                   .coordinator_epoch = marker->coordinator_epoch,
                   .transaction_version = marker->transaction_version},
        .core = core,
        .marker = marker,
    };
    memcpy(request->name, topic->name.data, topic->name.size);
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_ops->write_marker(broker->cluster, &request->remote);
}

/* --- share group state ------------------------------------------------------------------------ */

void broker_cluster_share_send(struct core *core, struct cluster_share *share)
{
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_ops->send_share(broker->cluster, share);
}

/* --- groups ----------------------------------------------------------------------------------- */

bool broker_cluster_groups_list(struct core *core, struct cluster_groups *groups)
{
    const struct broker *broker = broker_core(core)->broker;
    if (broker_cluster_is_on(core))
        broker->cluster_ops->list_groups(broker->cluster, groups);
    return broker_cluster_is_on(core);
}

void broker_cluster_commit(struct core *core, struct cluster_commit *commit)
{
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_ops->commit(broker->cluster, commit);
}

/* --- creating topics -------------------------------------------------------------------------- */

struct topic_request {
    struct cluster_create_request wanted;
    struct core_message message;
    struct core_timer timer;
    uint64_t deadline_ns;
    struct core *core;
    struct broker_topic_create *create;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
};

static void topic_setting(const struct cluster_create_request *wanted, size_t index,
                          struct slice *out_name, struct slice *out_value)
{
    const struct topic_request *request = CONTAINER_OF(wanted, const struct topic_request, wanted);
    *out_name = request->create->settings[index].name;
    *out_value = request->create->settings[index].value;
}

/* Polls until the topic that the controller created appears in this node's metadata. */
static void topic_poll(struct core *core, struct core_timer *timer)
{
    struct topic_request *request = CONTAINER_OF(timer, struct topic_request, timer);
    bool is_created = request->wanted.is_created;
    if (is_created && !broker_topic_find(core, BROKER_SCOPE_CLUSTER, request->create->name) &&
        core_now_ns(core) < request->deadline_ns) {
        core_timer_set(core, timer, core_now_ns(core) + TOPIC_POLL_NS);
        return;
    }
    bool may_pass = request->create->internal && !request->wanted.is_refused;
    broker_call_fail(core, &request->create->call,
                     is_created ? ERR_OK
                     : may_pass ? ERR_TIMEOUT
                                : ERR_INVALID);
    free(request);
}

static void topic_returns(struct core *core, struct core_message *message)
{
    struct topic_request *request = CONTAINER_OF(message, struct topic_request, message);
    request->deadline_ns = core_now_ns(core) + TOPIC_WAIT_NS;
    topic_poll(core, &request->timer);
}

static void topic_done(struct cluster_create_request *wanted)
{
    struct topic_request *request = CONTAINER_OF(wanted, struct topic_request, wanted);
    struct core *core = reactor_core(core_reactor(request->core), 0);
    if (!wanted->is_created)
        diag_set(&request->create->call.diag, "%.*s",
                 (int)MIN(wanted->error_text.size, (size_t)200),
                 (const char *)wanted->error_text.data);
    request->message.run = topic_returns;
    core_send(core, core_id(request->core), &request->message);
}

static void topic_arrives(struct core *core, struct core_message *message)
{
    struct topic_request *request = CONTAINER_OF(message, struct topic_request, message);
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_ops->create_topic(broker->cluster, &request->wanted);
}

/* An internal topic, and that of an account, is created in this node's own name. The first fails
 * with ERR_TIMEOUT unless the controller has refused it. */
void broker_cluster_topic_create(struct core *core, struct broker_topic_create *create)
{
    const struct broker_caller *caller = create->caller;
    for (size_t i = 0; i < create->setting_count; i++)
        if (broker_tier_refuses(core, create->settings[i], &create->call.diag)) {
            broker_call_fail(core, &create->call, ERR_INVALID);
            return;
        }
    struct topic_request *request = calloc(1, sizeof(*request));
    if (!request) {
        broker_call_fail(core, &create->call, ERR_NO_MEMORY);
        return;
    }
    bool is_known = caller && caller->principal;
    if (is_known)
        memcpy(request->address, caller->address, sizeof(request->address));
    bool is_by_node =
        create->internal || create->is_by_node || (is_known && broker_tenant_is(caller->principal));
    request->core = core;
    request->create = create;
    core_timer_init(&request->timer, topic_poll);
    request->wanted = (struct cluster_create_request){
        .done = topic_done,
        .user = is_by_node ? SLICE_NULL
                : is_known ? caller->principal->name
                           : SLICE_LITERAL("ANONYMOUS"),
        .address = slice_make(request->address, sizeof(request->address)),
        .name = create->name,
        .is_internal = create->internal,
        .partition_count = create->partition_count,
        .replication_factor = (int16_t)create->replication_factor,
        .setting_count = create->setting_count,
        .setting = topic_setting,
    };
    request->message.run = topic_arrives;
    core_send(core, 0, &request->message);
}

/* --- deleting topics -------------------------------------------------------------------------- */

struct removal_request {
    struct cluster_removal removal;
    struct core_message message;
    struct core_timer timer;
    uint64_t deadline_ns;
    struct core *core;
    struct broker_topic_delete *delete;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
};

/* Polls until the topic has left this node's metadata, so the caller's next listing omits it. */
static void removal_poll(struct core *core, struct core_timer *timer)
{
    struct removal_request *request = CONTAINER_OF(timer, struct removal_request, timer);
    if (!request->removal.err &&
        broker_topic_find_id(core, BROKER_SCOPE_CLUSTER, &request->delete->id) &&
        core_now_ns(core) < request->deadline_ns) {
        core_timer_set(core, timer, core_now_ns(core) + TOPIC_POLL_NS);
        return;
    }
    broker_call_fail(core, &request->delete->call, request->removal.err);
    free(request);
}

static void removal_returns(struct core *core, struct core_message *message)
{
    struct removal_request *request = CONTAINER_OF(message, struct removal_request, message);
    request->deadline_ns = core_now_ns(core) + TOPIC_WAIT_NS;
    removal_poll(core, &request->timer);
}

static void removal_done(struct cluster_removal *removal)
{
    struct removal_request *request = CONTAINER_OF(removal, struct removal_request, removal);
    struct core *core = reactor_core(core_reactor(request->core), 0);
    if (removal->err)
        diag_set(&request->delete->call.diag, "%s%.*s",
                 removal->err == ERR_TIMEOUT ? "The topic may be deleted later: " : "",
                 (int)MIN(removal->error_text.size, (size_t)200),
                 (const char *)removal->error_text.data);
    request->message.run = removal_returns;
    core_send(core, core_id(request->core), &request->message);
}

static void removal_arrives(struct core *core, struct core_message *message)
{
    struct removal_request *request = CONTAINER_OF(message, struct removal_request, message);
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_ops->delete_topic(broker->cluster, &request->removal);
}

/* Without a caller, or for a tenant, the topic is deleted in this node's own name. */
void broker_cluster_topic_delete(struct core *core, const struct broker_topic *topic,
                                 struct broker_topic_delete *delete)
{
    const struct broker_caller *caller = delete->caller;
    if (topic->internal) {
        diag_set(&delete->call.diag, "internal topics cannot be deleted");
        broker_call_fail(core, &delete->call, ERR_ACCESS);
        return;
    }
    struct removal_request *request = calloc(1, sizeof(*request));
    if (!request) {
        broker_call_fail(core, &delete->call, ERR_NO_MEMORY);
        return;
    }
    if (caller)
        memcpy(request->address, caller->address, sizeof(request->address));
    request->core = core;
    request->delete = delete;
    core_timer_init(&request->timer, removal_poll);
    request->removal = (struct cluster_removal){
        .done = removal_done,
        .user =
            caller && !broker_tenant_is(caller->principal) ? caller->principal->name : SLICE_NULL,
        .address = slice_make(request->address, sizeof(request->address)),
        .topic = delete->id,
    };
    request->message.run = removal_arrives;
    core_send(core, 0, &request->message);
}
