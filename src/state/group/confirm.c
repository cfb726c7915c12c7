// Proves the leadership of a group's partition by the lease, or else by an append.
// SPDX-License-Identifier: Apache-2.0
//
// The lease also ends when no controller is active, and offsets must stay readable then. The
// successor comes from the in-sync replicas and stops fetching from this node, so a committed
// append is a proof too. The record is a tombstone for a partition that cannot exist, and has no
// effect.
#include "state/group/confirm.h"

#include "broker/leader.h"
#include "state/group/coordinator.h"
#include "state/group/offsets.h"

static void appended(struct broker_call *call)
{
    struct group_confirm *confirm = CONTAINER_OF(call, struct group_confirm, append.call);
    buf_unref(confirm->append.batch.buf);
    broker_call_finish(reactor_core(core_reactor(confirm->call.origin), 0), &confirm->call,
                       call->err);
}

static bool is_certain(const struct statelog_partition *log)
{
    const struct broker_partition *partition =
        broker_partition_at(statelog_topic(log), (int32_t)log->index);
    return partition && broker_leader_is_certain(partition);
}

static void serve(struct core *core, struct broker_call *call)
{
    struct group_confirm *confirm = CONTAINER_OF(call, struct group_confirm, call);
    struct group_partition *partition;
    if (group_coordinator_enter(core, call, confirm->group_id, false, &partition) == STATELOG_WAIT)
        return;
    if (!partition || is_certain(&partition->log)) {
        broker_call_finish(core, call, ERR_OK);
        return;
    }
    struct codec_output key;
    codec_output_init(&key, 2 * OFFSETS_STRING_SIZE_MAX);
    enum err err = group_offsets_key_write(&key, &(struct offsets_key){.group = confirm->group_id,
                                                                       .topic = SLICE_LITERAL(""),
                                                                       .partition = -1});
    const struct build_record record = {.timestamp_ms = core_wall_ms(core),
                                        .key = slice_make(key.data, key.size)};
    confirm->append = (struct broker_append){.call.done = appended};
    if (err)
        broker_call_finish(core, call, err);
    else
        statelog_append(partition->log.statelog, partition->log.index, &record, &confirm->append);
    codec_output_deinit(&key);
}

void group_confirm(struct core *core, struct group_confirm *call)
{
    broker_call_to_owner(core, &call->call, serve);
}
