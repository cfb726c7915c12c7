// Takes a read of parts to the partition's home core.
// SPDX-License-Identifier: Apache-2.0
#include "broker/parts.h"

#include "broker/state.h"

static void parts_done(struct store_parts *store)
{
    struct broker_call *call = &CONTAINER_OF(store, struct broker_parts, store)->call;
    struct broker_partition *partition = call->partition;
    struct core *core = broker_partition_core(partition);
    broker_call_finish(core, call, ERR_OK);
    broker_partition_pending_done(core, partition);
}

static void parts_serve(struct core *core, struct broker_call *call)
{
    struct broker_parts *parts = CONTAINER_OF(call, struct broker_parts, call);
    struct broker_partition *partition = call->partition;
    DCHECK(broker_partition_is_here(core, partition)); /* invariant 2 */
    if (broker_partition_is_gone(partition)) {
        broker_call_finish(core, call, broker_partition_absence(partition));
        return;
    }
    partition->pending++;
    parts->store.done = parts_done;
    store_parts_read(partition->log, &parts->store);
}

void broker_parts_read(struct core *core, struct broker_partition *partition,
                       struct broker_parts *parts)
{
    broker_call_to_partition(core, partition, &parts->call, parts_serve);
}
