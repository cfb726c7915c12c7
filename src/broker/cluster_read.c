// Routes reads by topic: to the local partition, or to the broker that leads it.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/leader_state.h"
#include "broker/loss.h"
#include "broker/mask.h"
#include "cluster/cluster.h"
#include "cluster/reads.h"

struct read_request {
    struct cluster_read remote;
    struct core *core;
    struct broker_read *read; /* either read or state is set */
    struct broker_partition_state *state;
};

enum err broker_cluster_read_take(struct core *core, struct cluster_read *remote,
                                  struct broker_read *read)
{
    bool is_withheld = broker_mask_withholds(core, &remote->topic);
    struct store_chunk *chunk = is_withheld ? NULL : calloc(1, sizeof(*chunk));
    read->store.aborted = remote->aborted;
    read->store.aborted_count = remote->aborted_count;
    if (!chunk) {
        buf_unref(remote->records.buf);
        broker_read_release(read);
        return is_withheld ? ERR_MOVED : ERR_NO_MEMORY;
    }
    *chunk = (struct store_chunk){.bytes = remote->records, .size = remote->records.size};
    read->store.chunks = chunk;
    read->store.chunk_count = 1;
    read->store.size = chunk->size;
    read->store.offset_next = remote->offset_next;
    return ERR_OK;
}

void broker_cluster_read_refusal(struct core *core, const struct cluster_read *remote,
                                 struct broker_read *read)
{
    const struct broker_loss loss = {
        remote->topic, remote->partition, {read->offset, remote->offset_next}};
    if (remote->err == ERR_CORRUPT && remote->offset_next > read->offset)
        broker_loss_refuse(core, &loss, read);
}

static void read_done(struct cluster_read *remote)
{
    struct read_request *request = CONTAINER_OF(remote, struct read_request, remote);
    struct broker_read *read = request->read;
    enum err err = remote->err;
    read->high_watermark = remote->high_watermark;
    read->log_start = remote->log_start;
    /* An empty response may have hit the size limit, so the reader must not skip any offsets. */
    read->last_stable = read->limit = remote->records.buf ? remote->last_stable : read->offset;
    if (!err && remote->records.buf)
        err = broker_cluster_read_take(request->core, remote, read);
    read->call = (struct broker_call){.done = read->call.done, .origin = request->core};
    broker_cluster_read_refusal(request->core, remote, read);
    broker_mask_finish(request->core, read, &remote->topic, remote->partition, err);
    free(request);
}

static void state_done(struct cluster_read *remote)
{
    struct read_request *request = CONTAINER_OF(remote, struct read_request, remote);
    request->state->high_watermark = remote->high_watermark;
    broker_call_fail(request->core, &request->state->call, remote->err);
    free(request);
}

/* Returns NULL if out of memory. */
static struct read_request *request_new(struct core *core, const struct broker_topic *topic,
                                        int32_t partition)
{
    struct read_request *request = calloc(1, sizeof(*request));
    CHECK(core_id(core) == 0 && broker_cluster_is_on(core));
    if (!request)
        return NULL;
    request->core = core;
    request->remote.topic = topic->id;
    request->remote.partition = partition;
    return request;
}

void broker_topic_read(struct core *core, const struct broker_topic *topic, int32_t partition,
                       struct broker_read *read)
{
    struct broker_partition *led = broker_partition_at(topic, partition);
    if (led) {
        broker_read(core, led, read);
        return;
    }
    const struct broker *broker = broker_core(core)->broker;
    struct read_request *request = request_new(core, topic, partition);
    memset(&read->store, 0, sizeof(read->store));
    list_init(&read->store.node);
    read->store.offset_next = read->offset;
    if (!request) {
        broker_call_fail(core, &read->call, ERR_NO_MEMORY);
        return;
    }
    request->read = read;
    request->remote.done = read_done;
    request->remote.offset = read->offset;
    request->remote.size_max = (uint32_t)MIN(read->size_max, (size_t)INT32_MAX);
    broker->cluster_ops->read(broker->cluster, &request->remote);
}

void broker_topic_state(struct core *core, const struct broker_topic *topic, int32_t partition,
                        struct broker_partition_state *call)
{
    struct broker_partition *led = broker_partition_at(topic, partition);
    if (led) {
        broker_partition_state(core, led, call);
        return;
    }
    const struct broker *broker = broker_core(core)->broker;
    struct read_request *request = request_new(core, topic, partition);
    if (!request) {
        broker_call_fail(core, &call->call, ERR_NO_MEMORY);
        return;
    }
    request->state = call;
    request->remote.done = state_done;
    request->remote.offset = -1;
    broker->cluster_ops->read(broker->cluster, &request->remote);
}
