// Reads a partition's usage counters on its home core.
// SPDX-License-Identifier: Apache-2.0
#include "broker/usage.h"

#include "broker/state.h"

static void usage_serve(struct core *core, struct broker_call *call)
{
    struct broker_usage_call *usage = CONTAINER_OF(call, struct broker_usage_call, call);
    usage->usage = call->partition->usage;
    broker_call_finish(core, call, ERR_OK);
}

void broker_usage_get(struct core *core, struct broker_partition *partition,
                      struct broker_usage_call *call)
{
    broker_call_to_partition(core, partition, &call->call, usage_serve);
}
