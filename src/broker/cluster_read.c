// Reads partitions that other brokers of a cluster lead.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/lead_state.h"
#include "cluster/cluster.h"
#include "cluster/reads.h"

struct read_errand {
    struct cluster_read asked;
    struct core *core;
    struct broker_read *read; /* either read or state is set */
    struct broker_partition_state *state;
};

enum err broker_cluster_read_take(struct cluster_read *asked, struct broker_read *read)
{
    struct store_chunk *chunk = calloc(1, sizeof(*chunk));
    read->store.aborted = asked->aborted;
    read->store.aborted_count = asked->aborted_count;
    if (!chunk) {
        buf_unref(asked->records.buf);
        broker_read_release(read);
        return ERR_NO_MEMORY;
    }
    *chunk = (struct store_chunk){.bytes = asked->records, .size = asked->records.size};
    read->store.chunks = chunk;
    read->store.chunk_count = 1;
    read->store.size = chunk->size;
    read->store.offset_next = asked->offset_next;
    return ERR_OK;
}

static void read_done(struct cluster_read *asked)
{
    struct read_errand *errand = CONTAINER_OF(asked, struct read_errand, asked);
    struct broker_read *read = errand->read;
    enum err err = asked->err;
    read->high_watermark = asked->high_watermark;
    read->log_start = asked->log_start;
    /* An empty response may have hit the size limit, so the reader must not skip any offsets. */
    read->last_stable = read->limit = asked->records.buf ? asked->last_stable : read->offset;
    if (!err && asked->records.buf)
        err = broker_cluster_read_take(asked, read);
    broker_call_fail(errand->core, &read->call, err);
    free(errand);
}

static void state_done(struct cluster_read *asked)
{
    struct read_errand *errand = CONTAINER_OF(asked, struct read_errand, asked);
    errand->state->high_watermark = asked->high_watermark;
    broker_call_fail(errand->core, &errand->state->call, asked->err);
    free(errand);
}

/* Returns NULL if out of memory. */
static struct read_errand *errand_new(struct core *core, const struct broker_topic *topic,
                                      int32_t partition)
{
    struct read_errand *errand = calloc(1, sizeof(*errand));
    CHECK(core_id(core) == 0);
    if (!errand)
        return NULL;
    errand->core = core;
    errand->asked.topic = topic->id;
    errand->asked.partition = partition;
    return errand;
}

void broker_cluster_read(struct core *core, const struct broker_topic *topic, int32_t partition,
                         struct broker_read *read)
{
    const struct broker *broker = broker_core(core)->broker;
    struct read_errand *errand = errand_new(core, topic, partition);
    memset(&read->store, 0, sizeof(read->store));
    list_init(&read->store.node);
    read->store.offset_next = read->offset;
    if (!errand) {
        broker_call_fail(core, &read->call, ERR_NO_MEMORY);
        return;
    }
    errand->read = read;
    errand->asked.done = read_done;
    errand->asked.offset = read->offset;
    errand->asked.size_max = (uint32_t)MIN(read->size_max, (size_t)INT32_MAX);
    broker->cluster_work->read(broker->cluster, &errand->asked);
}

void broker_cluster_state(struct core *core, const struct broker_topic *topic, int32_t partition,
                          struct broker_partition_state *call)
{
    const struct broker *broker = broker_core(core)->broker;
    struct read_errand *errand = errand_new(core, topic, partition);
    if (!errand) {
        broker_call_fail(core, &call->call, ERR_NO_MEMORY);
        return;
    }
    errand->state = call;
    errand->asked.done = state_done;
    errand->asked.offset = -1;
    broker->cluster_work->read(broker->cluster, &errand->asked);
}
