// Serves a read locally if this node leads the partition, else sends it to the leader.
// SPDX-License-Identifier: Apache-2.0
#include "broker/routed.h"

#include <stdlib.h>

#include "broker/leader_state.h"
#include "broker/loss.h"
#include "broker/mask.h"
#include "cluster/cluster.h"
#include "cluster/metadata/image.h"
#include "cluster/reads.h"
#include "cluster/replication/replicas.h"
#include "cluster/routing.h"
#include "cluster/sizes.h"

#define RETRY_TIMEOUT_NS UINT64_C(3000000000)
#define LOAD_TIMEOUT_NS  UINT64_C(30000000000) /* for records in the bucket */
#define RETRY_NS         UINT64_C(50000000)    /* retry delay, while waiting for a new leader */
#define CANCEL_NS        UINT64_C(100000000)   /* for polling is_cancelled and the leader */

/* --- leader and replicas ---------------------------------------------------------------------- */

static bool own_nodes(struct core *core, const struct broker_partition *partition,
                      struct arena *arena, struct broker_routed_nodes *out)
{
    int32_t *id = arena_alloc_array(arena, 1, sizeof(*id));
    if (!id || !partition)
        return false;
    *id = broker_node_id(broker_of(core));
    *out = (struct broker_routed_nodes){.leader = broker_partition_is_offline(partition) ? -1 : *id,
                                        .leader_epoch = broker_partition_epoch(partition),
                                        .replicas = id,
                                        .replica_count = 1,
                                        .in_sync = id,
                                        .in_sync_count = 1};
    return true;
}

bool broker_routed_nodes(struct core *core, const struct broker_topic *topic, int32_t partition,
                         struct arena *arena, struct broker_routed_nodes *out)
{
    const struct broker *broker = broker_core(core)->broker;
    struct kafka_partition_record found;
    if (!broker_topic_is_in_cluster(core, topic))
        return own_nodes(core, topic->partitions[partition], arena, out);
    const struct cluster_image *image = broker->cluster_ops->metadata(broker->cluster);
    if (!image || !cluster_image_partition(image, &topic->id, partition, arena, &found))
        return false;
    *out = (struct broker_routed_nodes){.leader = found.leader,
                                        .leader_epoch = found.leader_epoch,
                                        .replicas = found.replicas,
                                        .replica_count = found.replicas_count,
                                        .in_sync = found.isr,
                                        .in_sync_count = found.isr_count};
    return true;
}

int32_t broker_routed_leader(struct core *core, const struct uuid *topic_id, int32_t partition)
{
    const struct broker *broker = broker_of(core);
    return broker->cluster ? cluster_routing_leader(broker->cluster, topic_id, partition)
                           : broker_node_id(broker);
}

size_t broker_routed_in_sync_min(struct core *core, const struct broker_topic *topic)
{
    return broker_topic_is_in_cluster(core, topic)
               ? (size_t)cluster_routing_in_sync_min(broker_core(core)->broker->cluster,
                                                     topic->name)
               : 1;
}

bool broker_routed_is_replica_damaged(struct core *core, const struct broker_topic *topic,
                                      int32_t partition)
{
    const struct broker *broker = broker_core(core)->broker;
    struct store_log_key key = {topic->id, (uint32_t)partition};
    struct store_log_key side = {topic->id, key.partition | CLUSTER_SIDE_PARTITION};
    const struct map *damage =
        broker->cluster ? cluster_homes_damage(cluster_homes_of(broker->cluster)) : NULL;
    const struct cluster_damage *own =
        damage ? map_get(damage, slice_make(&key, sizeof(key))) : NULL;
    struct broker_loss loss = {topic->id, partition, {0, 0}};
    if (own)
        loss.span = (struct broker_span){own->span.first, own->span.next};
    return !broker_loss_is_accepted(core, &loss) ||
           (damage && map_get(damage, slice_make(&side, sizeof(side))));
}

size_t broker_routed_partition_count(struct core *core)
{
    return broker_partition_count_total(core) + broker_core(core)->cluster.partition_count;
}

/* --- completion ------------------------------------------------------------------------------- */

struct broker_routed_remote {
    struct cluster_read read;
    struct broker_routed_call *routed; /* NULL if the call was cancelled */
    int32_t leader;                    /* when the request was sent */
};

static int32_t leader_of(const struct broker_routed_call *routed)
{
    struct broker_routed_nodes nodes = {.leader = -1};
    struct arena arena;
    arena_init(&arena, 0);
    if (!broker_routed_nodes(routed->core, routed->topic, routed->partition, &arena, &nodes))
        nodes.leader = -1;
    arena_deinit(&arena);
    return nodes.leader;
}

static void routed_end(struct broker_routed_call *routed, enum err err)
{
    bool is_cluster_topic = broker_topic_is_in_cluster(routed->core, routed->topic);
    routed->leader =
        is_cluster_topic && (err == ERR_MOVED || err == ERR_ACCESS) ? leader_of(routed) : -1;
    routed->is_here = routed->leader == broker_node_id(broker_of(routed->core));
    core_timer_cancel(routed->core, &routed->timer);
    routed->err = err;
    routed->done(routed);
}

/* Retries only if the partition has a leader. A partition without a leader is waiting for an
 * offline replica to return, so a retry is unlikely to help. */
static void retry_or_end(struct broker_routed_call *routed, enum err err)
{
    uint64_t now_ns = core_now_ns(routed->core);
    if ((err == ERR_LOADING && now_ns - routed->begun_ns < LOAD_TIMEOUT_NS) ||
        (err == ERR_MOVED && routed->may_retry && now_ns - routed->begun_ns < RETRY_TIMEOUT_NS &&
         leader_of(routed) >= 0))
        core_timer_set(routed->core, &routed->timer, now_ns + RETRY_NS);
    else
        routed_end(routed, err);
}

void broker_routed_explain(const struct broker_routed_call *routed, struct diag *diag)
{
    if (routed->err == ERR_MOVED && routed->leader < 0)
        diag_set(diag, "it has no leader");
    else if (routed->err == ERR_MOVED && routed->is_here)
        diag_set(diag, "this node is its leader but does not yet know which records are committed");
    else if (routed->err == ERR_MOVED)
        diag_set(diag, "its leader, broker %d, does not respond", routed->leader);
    else if (routed->err == ERR_LOADING)
        diag_set(diag, "its old records do not arrive from the bucket; see /healthz");
    else if (routed->err == ERR_CORRUPT && routed->op == BROKER_ROUTED_READ &&
             broker_loss_refused_end(&routed->read) > 0)
        *diag = routed->read.call.diag;
    else if (routed->err == ERR_RECORD_INVALID)
        diag_set(diag, "a record cannot be parsed, and the mask stops at such records");
    else if (routed->err == ERR_ACCESS && routed->leader >= 0)
        diag_set(diag, "this node is not authorized to read the topic in the cluster");
    else
        diag_set(diag, "%s", err_text(routed->err));
}

/* --- remote partitions ------------------------------------------------------------------------ */

static void remote_lookup(struct broker_routed_call *routed, enum cluster_read_lookup lookup);

static enum err records_take(struct broker_routed_call *routed, struct cluster_read *result)
{
    struct broker_read *read = &routed->read;
    read->log_start = result->log_start;
    read->high_watermark = result->high_watermark;
    read->last_stable = read->limit = result->last_stable;
    read->compacted_end = result->compacted_end;
    if (result->err == ERR_OUT_OF_RANGE && result->log_start <= read->offset)
        return ERR_MOVED; /* the leader lacks the records but may get them soon */
    broker_cluster_read_refusal(routed->core, result, read);
    if (result->err)
        return result->err;
    if (result->records.buf)
        return broker_cluster_read_take(routed->core, result, read);
    if (read->offset < result->last_stable && read->size_max > 0)
        return ERR_LOADING;
    /* A new leader may not yet know that the records are committed. */
    return result->last_stable <= read->offset && read->offset < routed->end ? ERR_MOVED : ERR_OK;
}

static enum err offset_take(struct broker_routed_call *routed, const struct cluster_read *result)
{
    int64_t lookup = result->high_watermark;
    if (result->err)
        return result->err;
    if (routed->op == BROKER_ROUTED_TIME) {
        routed->offset = lookup < 0 ? -1 : MAX(lookup, routed->from);
    } else if (result->lookup == CLUSTER_READ_START) {
        routed->log_start = lookup;
        return ERR_AGAIN;
    } else {
        routed->end = lookup;
    }
    return ERR_OK;
}

static void records_are_masked(struct broker_call *call)
{
    routed_end(CONTAINER_OF(call, struct broker_routed_call, read.call), call->err);
}

/* The leader has sent the records in clear, because this node reads with its own identity. */
static void records_mask(struct broker_routed_call *routed)
{
    core_timer_cancel(routed->core, &routed->timer);
    routed->read.call = (struct broker_call){.done = records_are_masked, .origin = routed->core};
    broker_mask_finish(routed->core, &routed->read, &routed->topic->id, routed->partition, ERR_OK);
}

static void remote_done(struct cluster_read *result)
{
    struct broker_routed_remote *remote = CONTAINER_OF(result, struct broker_routed_remote, read);
    struct broker_routed_call *routed = remote->routed;
    if (!routed) {
        buf_unref(result->records.buf);
        free(result->aborted);
        free(remote);
        return;
    }
    routed->remote = NULL;
    enum err err = result->offset < 0 ? offset_take(routed, result) : records_take(routed, result);
    free(remote);
    if (err == ERR_AGAIN)
        remote_lookup(routed, CLUSTER_READ_END);
    else if (!err && routed->op == BROKER_ROUTED_READ && routed->read.mask)
        records_mask(routed);
    else
        retry_or_end(routed, err);
}

static struct broker_routed_remote *remote_new(struct broker_routed_call *routed)
{
    struct broker_routed_remote *remote = calloc(1, sizeof(*remote));
    if (!remote)
        return NULL;
    *remote = (struct broker_routed_remote){.routed = routed};
    remote->read.done = remote_done;
    remote->read.topic = routed->topic->id;
    remote->read.partition = routed->partition;
    remote->read.read_committed = routed->read_committed;
    remote->read.is_prompt = true;
    return remote;
}

static void remote_send(struct broker_routed_call *routed, struct broker_routed_remote *remote)
{
    const struct broker *broker = broker_core(routed->core)->broker;
    if (!remote) {
        routed_end(routed, ERR_NO_MEMORY);
        return;
    }
    routed->remote = remote;
    remote->leader = broker_routed_leader(routed->core, &routed->topic->id, routed->partition);
    if (routed->is_cancelled || routed->may_retry)
        core_timer_set(routed->core, &routed->timer, core_now_ns(routed->core) + CANCEL_NS);
    broker->cluster_ops->read(broker->cluster, &remote->read);
}

static void remote_lookup(struct broker_routed_call *routed, enum cluster_read_lookup lookup)
{
    struct broker_routed_remote *remote = remote_new(routed);
    if (remote) {
        remote->read.offset = -1;
        remote->read.lookup = lookup;
        remote->read.time_ms = routed->time_ms;
    }
    remote_send(routed, remote);
}

static void remote_fetch(struct broker_routed_call *routed)
{
    struct broker_routed_remote *remote = remote_new(routed);
    memset(&routed->read.store, 0, sizeof(routed->read.store));
    list_init(&routed->read.store.node);
    routed->read.store.offset_next = routed->read.offset;
    if (remote) {
        remote->read.offset = routed->read.offset;
        remote->read.size_max = (uint32_t)MIN(routed->read.size_max, (size_t)INT32_MAX);
    }
    remote_send(routed, remote);
}

/* --- local partitions ------------------------------------------------------------------------- */

static void local_end(struct broker_routed_call *routed, enum err err)
{
    broker_topic_unref(routed->local_topic);
    routed->local_topic = NULL;
    retry_or_end(routed, err);
}

/* A new leader may not yet know that the records are committed. */
static void records_are_read(struct broker_call *call)
{
    struct broker_routed_call *routed = CONTAINER_OF(call, struct broker_routed_call, read.call);
    const struct broker_read *read = &routed->read;
    bool is_unsure = !call->err && read->limit <= read->offset && read->offset < routed->end &&
                     broker_topic_is_in_cluster(routed->core, routed->topic);
    local_end(routed, is_unsure ? ERR_MOVED : call->err);
}

static void time_is_found(struct broker_call *call)
{
    struct broker_routed_call *routed = CONTAINER_OF(call, struct broker_routed_call, find.call);
    routed->offset = routed->find.offset;
    local_end(routed, call->err == ERR_AGAIN ? ERR_MOVED : call->err);
}

static void state_is_known(struct broker_call *call)
{
    struct broker_routed_call *routed = CONTAINER_OF(call, struct broker_routed_call, state.call);
    routed->log_start = routed->state.log_start;
    routed->end = routed->end < 0 ? routed->state.high_watermark : routed->end;
    routed->size_bytes = (int64_t)routed->state.size_bytes;
    routed->is_offline = routed->state.offline;
    local_end(routed, call->err);
}

/* The read returns no records, only the start and end offsets. */
static void ends_are_read(struct broker_call *call)
{
    struct broker_routed_call *routed = CONTAINER_OF(call, struct broker_routed_call, read.call);
    routed->log_start = routed->read.log_start;
    routed->end = routed->read.last_stable;
    if (!call->err)
        broker_read_release(&routed->read);
    local_end(routed, call->err == ERR_OUT_OF_RANGE ? ERR_OK : call->err);
}

static void state_request(struct broker_routed_call *routed, struct broker_partition *partition)
{
    routed->state = (struct broker_partition_state){.call.done = state_is_known};
    broker_partition_state(routed->core, partition, &routed->state);
}

/* Receives the end offset of a cluster partition. A new leader reports that offset only once it
 * knows which records are committed. */
static void end_is_found(struct broker_call *call)
{
    struct broker_routed_call *routed = CONTAINER_OF(call, struct broker_routed_call, find.call);
    routed->end = routed->find.offset;
    if (call->err)
        local_end(routed, call->err == ERR_AGAIN ? ERR_MOVED : call->err);
    else
        state_request(routed, routed->local_topic->partitions[routed->partition]);
}

static void local_start(struct broker_routed_call *routed, struct broker_partition *partition)
{
    struct core *core = routed->core;
    if (routed->op == BROKER_ROUTED_READ) {
        routed->read.call.done = records_are_read;
        routed->read.epoch = BROKER_EPOCH_ANY;
        routed->read.read_committed = true;
        broker_read(core, partition, &routed->read);
    } else if (routed->op == BROKER_ROUTED_TIME) {
        routed->find = (struct broker_offset_find){
            .call.done = time_is_found,
            .kind = routed->time_ms == BROKER_ROUTED_NEWEST ? BROKER_OFFSET_MAX_TIMESTAMP
                                                            : BROKER_OFFSET_TIMESTAMP,
            .timestamp_ms = routed->time_ms,
            .epoch = BROKER_EPOCH_ANY,
            .read_committed = true,
            .offset_min = routed->from,
            .is_rough = routed->time_ms != BROKER_ROUTED_NEWEST};
        broker_offset_find(core, partition, &routed->find);
    } else if (broker_topic_is_in_cluster(core, routed->topic)) {
        routed->find = (struct broker_offset_find){.call.done = end_is_found,
                                                   .kind = BROKER_OFFSET_LATEST,
                                                   .epoch = BROKER_EPOCH_ANY,
                                                   .read_committed = routed->read_committed};
        broker_offset_find(core, partition, &routed->find);
    } else if (routed->read_committed) {
        routed->read = (struct broker_read){.call.done = ends_are_read,
                                            .offset = INT64_MAX,
                                            .epoch = BROKER_EPOCH_ANY,
                                            .read_committed = true};
        broker_read(core, partition, &routed->read);
    } else {
        state_request(routed, partition);
    }
}

/* --- starting and retrying -------------------------------------------------------------------- */

static void routed_try(struct broker_routed_call *routed)
{
    const struct broker_topic *topic = routed->topic;
    if (broker_cluster_is_on(routed->core))
        topic = broker_topic_find_id(routed->core, BROKER_SCOPE_BOTH, &topic->id);
    if (!topic || (uint32_t)routed->partition >= topic->partition_count) {
        routed_end(routed, ERR_NOT_FOUND);
        return;
    }
    struct broker_partition *partition = topic->partitions[routed->partition];
    if (partition) {
        routed->local_topic = broker_topic_ref(topic);
        local_start(routed, partition);
    } else if (routed->op == BROKER_ROUTED_READ) {
        remote_fetch(routed);
    } else {
        enum cluster_read_lookup lookup =
            routed->time_ms == BROKER_ROUTED_NEWEST ? CLUSTER_READ_NEWEST : CLUSTER_READ_TIME;
        remote_lookup(routed, routed->op == BROKER_ROUTED_TIME ? lookup : CLUSTER_READ_START);
    }
}

/* A request to a leader that has failed would wait for its timeout. */
static bool has_new_leader(const struct broker_routed_call *routed)
{
    int32_t leader = broker_routed_leader(routed->core, &routed->topic->id, routed->partition);
    return routed->may_retry && leader >= 0 && leader != routed->remote->leader;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct broker_routed_call *routed = CONTAINER_OF(timer, struct broker_routed_call, timer);
    if (routed->is_cancelled && atomic_load(routed->is_cancelled)) {
        if (routed->remote)
            routed->remote->routed = NULL;
        routed_end(routed, ERR_CANCELLED);
    } else if (routed->remote && !has_new_leader(routed)) {
        core_timer_set(core, &routed->timer, core_now_ns(core) + CANCEL_NS);
    } else {
        if (routed->remote)
            routed->remote->routed = NULL;
        routed->remote = NULL;
        routed_try(routed);
    }
}

static void routed_start(struct core *core, struct broker_routed_call *routed,
                         enum broker_routed_op op)
{
    CHECK(core_id(core) == 0);
    routed->op = op;
    routed->core = core;
    routed->local_topic = NULL;
    routed->remote = NULL;
    routed->size_bytes = -1;
    routed->is_offline = false;
    routed->begun_ns = core_now_ns(core);
    core_timer_init(&routed->timer, timer_run);
    routed_try(routed);
}

void broker_routed_read(struct core *core, struct broker_routed_call *routed, int64_t end)
{
    routed->end = end;
    routed_start(core, routed, BROKER_ROUTED_READ);
}

void broker_routed_time(struct core *core, struct broker_routed_call *routed, int64_t timestamp_ms,
                        int64_t from)
{
    routed->time_ms = timestamp_ms;
    routed->from = from;
    routed->read_committed = true;
    routed_start(core, routed, BROKER_ROUTED_TIME);
}

void broker_routed_ends(struct core *core, struct broker_routed_call *routed)
{
    routed->log_start = routed->end = -1;
    routed_start(core, routed, BROKER_ROUTED_ENDS);
}

/* --- batches of calls ------------------------------------------------------------------------- */

struct broker_routed_size {
    struct cluster_size remote;
    struct broker_routed_call *routed;
};

static void batch_unref(struct broker_routed_batch *batch)
{
    if (--batch->left > 0)
        return;
    for (size_t i = 0; batch->sizes && i < batch->count; i++)
        if (batch->sizes[i].routed)
            batch->list[i].size_bytes = batch->sizes[i].remote.size_bytes;
    free(batch->sizes);
    batch->sizes = NULL;
    batch->done(batch);
}

static void one_is_done(struct broker_routed_call *routed)
{
    batch_unref(routed->batch);
}

static void size_is_known(struct cluster_size *remote)
{
    batch_unref(CONTAINER_OF(remote, struct broker_routed_size, remote)->routed->batch);
}

/* Runs concurrently with the offset requests. If memory runs out, the sizes stay unknown. */
static void sizes_request(struct core *core, struct broker_routed_batch *batch)
{
    const struct broker *broker = broker_core(core)->broker;
    batch->sizes = calloc(batch->count + 1, sizeof(*batch->sizes));
    for (size_t i = 0; batch->sizes && i < batch->count; i++) {
        struct broker_routed_size *size = &batch->sizes[i];
        const struct broker_topic *topic = batch->list[i].topic;
        if (topic->partitions[batch->list[i].partition] || !broker_topic_is_in_cluster(core, topic))
            continue;
        *size = (struct broker_routed_size){
            .remote = {.done = size_is_known,
                       .topic = topic->id,
                       .partition = batch->list[i].partition},
            .routed = &batch->list[i],
        };
        batch->left++;
        broker->cluster_ops->get_size(broker->cluster, &size->remote);
    }
}

void broker_routed_all_ends(struct core *core, struct broker_routed_batch *batch)
{
    batch->left = batch->count + 1;
    batch->sizes = NULL;
    for (size_t i = 0; i < batch->count; i++) {
        batch->list[i].done = one_is_done;
        batch->list[i].batch = batch;
    }
    if (batch->has_sizes && broker_cluster_is_on(core))
        sizes_request(core, batch);
    for (size_t i = 0; i < batch->count; i++)
        broker_routed_ends(core, &batch->list[i]);
    batch_unref(batch);
}
