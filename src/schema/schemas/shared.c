// Sends a batch of schema records to the leader of the cluster's topic, whichever broker that is.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/shared.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "lib/base/crc32c.h"

#define WAIT_NS UINT64_C(10000000000)

static void append_end(struct schemas_shared *shared, enum err err, const char *why)
{
    bool is_refused = err == ERR_TOO_LARGE || err == ERR_TIMESTAMP || err == ERR_RECORD_INVALID ||
                      err == ERR_ACCESS || err == ERR_LIMIT || err == ERR_DISK_FULL;
    shared->done(shared, is_refused ? err : ERR_OK,
                 why[0] ? why : broker_append_internal_text(err));
}

static void local_done(struct broker_call *call)
{
    struct schemas_shared *shared = CONTAINER_OF(call, struct schemas_shared, local.call);
    free(shared->local.faults);
    bool is_written = call->err == ERR_LIMIT && shared->local.base_offset >= 0;
    append_end(shared, is_written ? ERR_TIMEOUT : call->err, call->diag.text);
}

static void remote_done(struct cluster_append *remote)
{
    append_end(CONTAINER_OF(remote, struct schemas_shared, remote), remote->err,
               remote->error_text.text);
}

void schemas_shared_append(struct core *core, const struct broker_topic *topic,
                           struct buf_range batch, struct schemas_shared *shared)
{
    if (broker_partition_at(topic, 0)) {
        shared->local = (struct broker_append){
            .call.done = local_done, .batch = batch, .acks_all = true, .wait_ns = WAIT_NS};
        broker_append(core, topic, 0, &shared->local);
        return;
    }
    shared->remote = (struct cluster_append){
        .done = remote_done, .topic = topic->id, .batch = buf_range_slice(batch)};
    broker_cluster_append_send(core, &shared->remote);
}

uint32_t schemas_shared_digest(struct slice records)
{
    struct record record;
    uint32_t crc = 0;
    while (record_next(&records, &record) == ERR_OK) {
        const uint64_t sizes[] = {record.key.size, record.value.size};
        crc = crc32c(crc, sizes, sizeof(sizes));
        crc = crc32c(crc, slice_or_empty(record.key).data, record.key.size);
        crc = crc32c(crc, slice_or_empty(record.value).data, record.value.size);
    }
    return crc;
}

bool schemas_shared_has_members(const struct cluster_groups *groups, struct slice id)
{
    for (size_t i = 0; i < groups->count; i++)
        if (slice_equal(groups->list[i].id, id))
            return groups->list[i].member_count != 0;
    return false;
}
