// Cluster requests for the coordinators: producer ids, markers, groups and topic changes.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/guard.h"
#include "broker/state.h"
#include "cluster/cluster.h"
#include "cluster/create.h"
#include "cluster/markers.h"
#include "cluster/producer_ids.h"
#include "cluster/remove.h"

#define TOPIC_LOOK_NS UINT64_C(10000000)
#define TOPIC_WAIT_NS UINT64_C(5000000000)

/* --- producer ids ----------------------------------------------------------------------------- */

struct id_errand {
    struct cluster_producer_id asked;
    struct core *core;
    struct broker_producer_id *call;
};

static void id_done(struct cluster_producer_id *asked)
{
    struct id_errand *errand = CONTAINER_OF(asked, struct id_errand, asked);
    struct broker_producer_id *call = errand->call;
    call->producer_id = asked->id;
    call->epoch = asked->id >= 0 ? 0 : -1;
    broker_call_fail(errand->core, &call->call, asked->id >= 0 ? ERR_OK : ERR_TIMEOUT);
    free(errand);
}

void broker_cluster_producer_id_get(struct core *core, struct broker_producer_id *call)
{
    if (!broker_cluster_is_on(core)) {
        broker_producer_id_get(core, call);
        return;
    }
    struct id_errand *errand = calloc(1, sizeof(*errand));
    if (!errand) {
        broker_call_fail(core, &call->call, ERR_NO_MEMORY);
        return;
    }
    *errand = (struct id_errand){.asked.done = id_done, .core = core, .call = call};
    list_init(&errand->asked.node);
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_work->get_producer_id(broker->cluster, &errand->asked);
}

/* --- markers ---------------------------------------------------------------------------------- */

struct marker_errand {
    struct cluster_marker asked;
    struct core *core;
    struct broker_marker *marker;
};

static void marker_done(struct cluster_marker *asked)
{
    struct marker_errand *errand = CONTAINER_OF(asked, struct marker_errand, asked);
    broker_call_fail(errand->core, &errand->marker->call, asked->err);
    free(errand);
}

void broker_cluster_marker_write(struct core *core, struct slice name, int32_t partition,
                                 struct broker_marker *marker)
{
    const struct broker_topic *topic = broker_cluster_topic(core, name);
    bool is_there = topic && partition >= 0 && (uint32_t)partition < topic->partition_count;
    if (!is_there) {
        broker_call_fail(core, &marker->call, ERR_NOT_FOUND);
        return;
    }
    if (broker_partition_at(topic, partition)) {
        broker_marker_write(core, topic, partition, marker);
        return;
    }
    struct marker_errand *errand = calloc(1, sizeof(*errand));
    if (!errand) {
        broker_call_fail(core, &marker->call, ERR_NO_MEMORY);
        return;
    }
    *errand = (struct marker_errand){
        .asked = {.done = marker_done,
                  .topic = name,
                  .partition = partition,
                  .producer_id = marker->producer_id,
                  .producer_epoch = marker->epoch,
                  .commit = marker->commit,
                  .coordinator_epoch = marker->coordinator_epoch,
                  .transaction_version = marker->transaction_version},
        .core = core,
        .marker = marker,
    };
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_work->write_marker(broker->cluster, &errand->asked);
}

/* --- share group state ------------------------------------------------------------------------ */

void broker_cluster_share_ask(struct core *core, struct cluster_share *share)
{
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_work->ask_share(broker->cluster, share);
}

/* --- groups ----------------------------------------------------------------------------------- */

bool broker_cluster_groups_ask(struct core *core, struct cluster_groups *groups)
{
    const struct broker *broker = broker_core(core)->broker;
    if (broker_cluster_is_on(core))
        broker->cluster_work->ask_groups(broker->cluster, groups);
    return broker_cluster_is_on(core);
}

void broker_cluster_commit(struct core *core, struct cluster_commit *commit)
{
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_work->commit(broker->cluster, commit);
}

/* --- creating topics -------------------------------------------------------------------------- */

struct topic_errand {
    struct cluster_wanted wanted;
    struct core_message message;
    struct core_timer timer;
    uint64_t deadline_ns;
    struct core *core;
    struct broker_topic_create *create;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
};

static void topic_setting(const struct cluster_wanted *wanted, size_t index, struct slice *out_name,
                          struct slice *out_value)
{
    const struct topic_errand *errand = CONTAINER_OF(wanted, const struct topic_errand, wanted);
    *out_name = errand->create->settings[index].name;
    *out_value = errand->create->settings[index].value;
}

/* Polls until the topic that the controller created appears in this node's metadata. */
static void topic_look(struct core *core, struct core_timer *timer)
{
    struct topic_errand *errand = CONTAINER_OF(timer, struct topic_errand, timer);
    bool is_made = errand->wanted.is_made;
    if (is_made && !broker_cluster_topic(core, errand->create->name) &&
        core_now_ns(core) < errand->deadline_ns) {
        core_timer_set(core, timer, core_now_ns(core) + TOPIC_LOOK_NS);
        return;
    }
    broker_call_fail(core, &errand->create->call, is_made ? ERR_OK : ERR_INVALID);
    free(errand);
}

static void topic_returns(struct core *core, struct core_message *message)
{
    struct topic_errand *errand = CONTAINER_OF(message, struct topic_errand, message);
    errand->deadline_ns = core_now_ns(core) + TOPIC_WAIT_NS;
    topic_look(core, &errand->timer);
}

static void topic_done(struct cluster_wanted *wanted)
{
    struct topic_errand *errand = CONTAINER_OF(wanted, struct topic_errand, wanted);
    struct core *core = reactor_core(core_reactor(errand->core), 0);
    if (!wanted->is_made)
        diag_set(&errand->create->call.diag, "%.*s", (int)MIN(wanted->words.size, (size_t)200),
                 (const char *)wanted->words.data);
    errand->message.run = topic_returns;
    core_send(core, core_id(errand->core), &errand->message);
}

static void topic_arrives(struct core *core, struct core_message *message)
{
    struct topic_errand *errand = CONTAINER_OF(message, struct topic_errand, message);
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_work->create_topic(broker->cluster, &errand->wanted);
}

void broker_cluster_topic_create(struct core *core, struct broker_topic_create *create,
                                 const struct broker_caller *caller)
{
    if (!broker_cluster_is_on(core)) {
        broker_topic_create(core, create);
        return;
    }
    struct topic_errand *errand = calloc(1, sizeof(*errand));
    if (!errand) {
        broker_call_fail(core, &create->call, ERR_NO_MEMORY);
        return;
    }
    bool is_known = caller && caller->principal;
    if (is_known)
        memcpy(errand->address, caller->address, sizeof(errand->address));
    errand->core = core;
    errand->create = create;
    core_timer_init(&errand->timer, topic_look);
    errand->wanted = (struct cluster_wanted){
        .done = topic_done,
        .user = is_known ? caller->principal->name : SLICE_LITERAL("ANONYMOUS"),
        .address = slice_make(errand->address, sizeof(errand->address)),
        .name = create->name,
        .partition_count = create->partition_count,
        .replication_factor = (int16_t)create->replication_factor,
        .setting_count = create->setting_count,
        .setting = topic_setting,
    };
    errand->message.run = topic_arrives;
    core_send(core, 0, &errand->message);
}

/* --- deleting topics -------------------------------------------------------------------------- */

struct removal_errand {
    struct cluster_removal removal;
    struct core_message message;
    struct core_timer timer;
    uint64_t deadline_ns;
    struct core *core;
    struct broker_topic_delete *delete;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
};

/* Polls until the topic has left this node's metadata, so the caller's next listing omits it. */
static void removal_look(struct core *core, struct core_timer *timer)
{
    struct removal_errand *errand = CONTAINER_OF(timer, struct removal_errand, timer);
    if (!errand->removal.err && broker_cluster_topic_with_id(core, &errand->delete->id) &&
        core_now_ns(core) < errand->deadline_ns) {
        core_timer_set(core, timer, core_now_ns(core) + TOPIC_LOOK_NS);
        return;
    }
    broker_call_fail(core, &errand->delete->call, errand->removal.err);
    free(errand);
}

static void removal_returns(struct core *core, struct core_message *message)
{
    struct removal_errand *errand = CONTAINER_OF(message, struct removal_errand, message);
    errand->deadline_ns = core_now_ns(core) + TOPIC_WAIT_NS;
    removal_look(core, &errand->timer);
}

static void removal_done(struct cluster_removal *removal)
{
    struct removal_errand *errand = CONTAINER_OF(removal, struct removal_errand, removal);
    struct core *core = reactor_core(core_reactor(errand->core), 0);
    if (removal->err)
        diag_set(&errand->delete->call.diag, "%s%.*s",
                 removal->err == ERR_TIMEOUT ? "The topic may be deleted later: " : "",
                 (int)MIN(removal->words.size, (size_t)200), (const char *)removal->words.data);
    errand->message.run = removal_returns;
    core_send(core, core_id(errand->core), &errand->message);
}

static void removal_arrives(struct core *core, struct core_message *message)
{
    struct removal_errand *errand = CONTAINER_OF(message, struct removal_errand, message);
    const struct broker *broker = broker_core(core)->broker;
    broker->cluster_work->delete_topic(broker->cluster, &errand->removal);
}

void broker_cluster_topic_delete(struct core *core, struct broker_topic_delete *delete,
                                 const struct broker_caller *caller)
{
    const struct broker_topic *topic = broker_cluster_topic_with_id(core, &delete->id);
    if (!broker_cluster_is_on(core) || !topic) {
        broker_topic_delete(core, delete);
        return;
    }
    delete->call.diag.text[0] = 0;
    if (topic->internal) {
        diag_set(&delete->call.diag, "internal topics cannot be deleted");
        broker_call_fail(core, &delete->call, ERR_ACCESS);
        return;
    }
    struct removal_errand *errand = calloc(1, sizeof(*errand));
    if (!errand) {
        broker_call_fail(core, &delete->call, ERR_NO_MEMORY);
        return;
    }
    memcpy(errand->address, caller->address, sizeof(errand->address));
    errand->core = core;
    errand->delete = delete;
    core_timer_init(&errand->timer, removal_look);
    errand->removal = (struct cluster_removal){
        .done = removal_done,
        .user = caller->principal->name,
        .address = slice_make(errand->address, sizeof(errand->address)),
        .topic = delete->id,
    };
    errand->message.run = removal_arrives;
    core_send(core, 0, &errand->message);
}
