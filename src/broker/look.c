// Serves a read locally if this node leads the partition, else sends it to the leader.
// SPDX-License-Identifier: Apache-2.0
#include "broker/look.h"

#include <stdlib.h>

#include "broker/lead_state.h"
#include "cluster/cluster.h"
#include "cluster/image.h"
#include "cluster/reads.h"
#include "cluster/replicas.h"
#include "cluster/sizes.h"

#define PATIENCE_NS UINT64_C(3000000000)
#define AGAIN_NS    UINT64_C(50000000)  /* retry delay, while waiting for a new leader */
#define CANCEL_NS   UINT64_C(100000000) /* interval for polling is_cancelled */

/* --- topics ----------------------------------------------------------------------------------- */

const struct broker_topic *broker_look_topic(struct core *core, struct slice name)
{
    const struct broker_topic *topic = broker_cluster_topic(core, name);
    return topic || !broker_cluster_is_on(core) ? topic : broker_topic_find(core, name);
}

const struct broker_topic *broker_look_topic_with_id(struct core *core, const struct uuid *id)
{
    const struct broker_topic *topic = broker_cluster_topic_with_id(core, id);
    return topic || !broker_cluster_is_on(core) ? topic : broker_topic_find_id(core, id);
}

const struct broker_topic *broker_look_topic_after(struct core *core, struct slice name)
{
    const struct broker_topic *shared = broker_cluster_topic_after(core, name);
    if (!broker_cluster_is_on(core))
        return shared;
    const struct broker_topic *own = broker_topic_after(core, name);
    if (!shared || !own)
        return shared ? shared : own;
    return slice_compare(own->name, shared->name) < 0 ? own : shared;
}

bool broker_look_is_of_cluster(struct core *core, const struct broker_topic *topic)
{
    return broker_cluster_is_on(core) && broker_cluster_topic_with_id(core, &topic->id);
}

/* --- leader and replicas ---------------------------------------------------------------------- */

static bool own_nodes(struct core *core, const struct broker_partition *partition,
                      struct arena *arena, struct broker_look_nodes *out)
{
    int32_t *id = arena_alloc_array(arena, 1, sizeof(*id));
    if (!id || !partition)
        return false;
    *id = broker_node_id(broker_of(core));
    *out = (struct broker_look_nodes){.leader = broker_partition_is_offline(partition) ? -1 : *id,
                                      .replicas = id,
                                      .replica_count = 1,
                                      .in_sync = id,
                                      .in_sync_count = 1};
    return true;
}

bool broker_look_nodes(struct core *core, const struct broker_topic *topic, int32_t partition,
                       struct arena *arena, struct broker_look_nodes *out)
{
    const struct broker *broker = broker_core(core)->broker;
    struct kafka_partition_record found;
    if (!broker_look_is_of_cluster(core, topic))
        return own_nodes(core, topic->partitions[partition], arena, out);
    const struct cluster_image *image = broker->cluster_work->metadata(broker->cluster);
    if (!image || !cluster_image_partition(image, &topic->id, partition, arena, &found))
        return false;
    *out = (struct broker_look_nodes){.leader = found.leader,
                                      .replicas = found.replicas,
                                      .replica_count = found.replicas_count,
                                      .in_sync = found.isr,
                                      .in_sync_count = found.isr_count};
    return true;
}

bool broker_look_is_replica_damaged(struct core *core, const struct broker_topic *topic,
                                    int32_t partition)
{
    const struct broker *broker = broker_core(core)->broker;
    struct store_log_key key = {topic->id, (uint32_t)partition};
    const struct cluster_replica *replica =
        broker->cluster ? cluster_replicas_find(cluster_replicas_of(broker->cluster), &key) : NULL;
    return replica && cluster_marks_damage(replica).next > 0;
}

size_t broker_look_partition_count(struct core *core)
{
    return broker_partition_count_total(core) + broker_core(core)->cluster.partition_count;
}

/* --- completion ------------------------------------------------------------------------------- */

struct broker_look_asked {
    struct cluster_read read;
    struct broker_look *look; /* NULL if the call was cancelled */
};

static int32_t leader_of(const struct broker_look *look)
{
    struct broker_look_nodes nodes = {.leader = -1};
    struct arena arena;
    arena_init(&arena, 0);
    if (!broker_look_nodes(look->core, look->topic, look->partition, &arena, &nodes))
        nodes.leader = -1;
    arena_deinit(&arena);
    return nodes.leader;
}

static void look_end(struct broker_look *look, enum err err)
{
    bool is_far = broker_look_is_of_cluster(look->core, look->topic);
    look->leader = is_far && (err == ERR_MOVED || err == ERR_ACCESS) ? leader_of(look) : -1;
    look->is_here = look->leader == broker_node_id(broker_of(look->core));
    core_timer_cancel(look->core, &look->timer);
    look->err = err;
    look->done(look);
}

/* Retries if the partition has a leader. Without one it waits for an offline replica, so a retry is
 * unlikely to help. */
static void look_answered(struct broker_look *look, enum err err)
{
    uint64_t now_ns = core_now_ns(look->core);
    if (err == ERR_MOVED && look->is_patient && now_ns - look->begun_ns < PATIENCE_NS &&
        leader_of(look) >= 0)
        core_timer_set(look->core, &look->timer, now_ns + AGAIN_NS);
    else
        look_end(look, err);
}

void broker_look_explain(const struct broker_look *look, struct diag *diag)
{
    if (look->err == ERR_MOVED && look->leader < 0)
        diag_set(diag, "it has no leader");
    else if (look->err == ERR_MOVED && look->is_here)
        diag_set(diag, "this node is its leader but does not yet know which records are committed");
    else if (look->err == ERR_MOVED)
        diag_set(diag, "its leader, broker %d, does not respond", look->leader);
    else if (look->err == ERR_ACCESS && look->leader >= 0)
        diag_set(diag, "this node is not authorized to read the topic in the cluster");
    else
        diag_set(diag, "%s", err_text(look->err));
}

/* --- remote partitions ------------------------------------------------------------------------ */

static void look_ask(struct broker_look *look, enum cluster_read_place place);

static enum err records_take(struct broker_look *look, struct cluster_read *answer)
{
    struct broker_read *read = &look->read;
    read->log_start = answer->log_start;
    read->high_watermark = answer->high_watermark;
    read->last_stable = read->limit = answer->last_stable;
    if (answer->err == ERR_OUT_OF_RANGE && answer->log_start < 0)
        return ERR_AGAIN; /* request the log start offset next */
    if (answer->err)
        return answer->err;
    if (answer->records.buf)
        return broker_cluster_read_take(answer, read);
    /* A new leader may not yet know that the records are committed. */
    return answer->last_stable <= read->offset && read->offset < look->end ? ERR_MOVED : ERR_OK;
}

static enum err place_take(struct broker_look *look, const struct cluster_read *answer)
{
    int64_t place = answer->high_watermark;
    if (answer->err)
        return answer->err;
    if (look->verb == BROKER_LOOK_TIME) {
        look->offset = place < 0 ? -1 : MAX(place, look->from);
    } else if (look->verb == BROKER_LOOK_READ) {
        look->read.log_start = place; /* a leader that lacks the records may get them soon */
        return place > look->read.offset ? ERR_OUT_OF_RANGE : ERR_MOVED;
    } else if (answer->place == CLUSTER_READ_START) {
        look->log_start = place;
        return ERR_AGAIN;
    } else {
        look->end = place;
    }
    return ERR_OK;
}

static void look_told(struct cluster_read *answer)
{
    struct broker_look_asked *asked = CONTAINER_OF(answer, struct broker_look_asked, read);
    struct broker_look *look = asked->look;
    if (!look) {
        buf_unref(answer->records.buf);
        free(answer->aborted);
        free(asked);
        return;
    }
    look->asked = NULL;
    enum err err = answer->offset < 0 ? place_take(look, answer) : records_take(look, answer);
    free(asked);
    if (err == ERR_AGAIN)
        look_ask(look, look->verb == BROKER_LOOK_READ ? CLUSTER_READ_START : CLUSTER_READ_END);
    else
        look_answered(look, err);
}

static struct broker_look_asked *asked_new(struct broker_look *look)
{
    struct broker_look_asked *asked = calloc(1, sizeof(*asked));
    if (!asked)
        return NULL;
    *asked = (struct broker_look_asked){.look = look};
    asked->read.done = look_told;
    asked->read.topic = look->topic->id;
    asked->read.partition = look->partition;
    asked->read.is_committed = look->is_committed;
    asked->read.is_prompt = true;
    return asked;
}

static void asked_send(struct broker_look *look, struct broker_look_asked *asked)
{
    const struct broker *broker = broker_core(look->core)->broker;
    if (!asked) {
        look_end(look, ERR_NO_MEMORY);
        return;
    }
    look->asked = asked;
    if (look->is_cancelled)
        core_timer_set(look->core, &look->timer, core_now_ns(look->core) + CANCEL_NS);
    broker->cluster_work->read(broker->cluster, &asked->read);
}

static void look_ask(struct broker_look *look, enum cluster_read_place place)
{
    struct broker_look_asked *asked = asked_new(look);
    if (asked) {
        asked->read.offset = -1;
        asked->read.place = place;
        asked->read.time_ms = look->time_ms;
    }
    asked_send(look, asked);
}

static void look_fetch(struct broker_look *look)
{
    struct broker_look_asked *asked = asked_new(look);
    memset(&look->read.store, 0, sizeof(look->read.store));
    list_init(&look->read.store.node);
    look->read.store.offset_next = look->read.offset;
    if (asked) {
        asked->read.offset = look->read.offset;
        asked->read.size_max = (uint32_t)MIN(look->read.size_max, (size_t)INT32_MAX);
    }
    asked_send(look, asked);
}

/* --- local partitions ------------------------------------------------------------------------- */

static void here_end(struct broker_look *look, enum err err)
{
    broker_topic_unref(look->now);
    look->now = NULL;
    look_answered(look, err);
}

/* A new leader may not yet know that the records are committed. */
static void records_are_read(struct broker_call *call)
{
    struct broker_look *look = CONTAINER_OF(call, struct broker_look, read.call);
    const struct broker_read *read = &look->read;
    bool is_unsure = !call->err && read->limit <= read->offset && read->offset < look->end &&
                     broker_look_is_of_cluster(look->core, look->topic);
    here_end(look, is_unsure ? ERR_MOVED : call->err);
}

static void time_is_found(struct broker_call *call)
{
    struct broker_look *look = CONTAINER_OF(call, struct broker_look, find.call);
    look->offset = look->find.offset;
    here_end(look, call->err == ERR_AGAIN ? ERR_MOVED : call->err);
}

static void state_is_known(struct broker_call *call)
{
    struct broker_look *look = CONTAINER_OF(call, struct broker_look, state.call);
    look->log_start = look->state.log_start;
    look->end = look->end < 0 ? look->state.high_watermark : look->end;
    look->size_bytes = (int64_t)look->state.size_bytes;
    look->is_offline = look->state.offline;
    here_end(look, call->err);
}

/* The read returns no records, only the start and end offsets. */
static void ends_are_read(struct broker_call *call)
{
    struct broker_look *look = CONTAINER_OF(call, struct broker_look, read.call);
    look->log_start = look->read.log_start;
    look->end = look->read.last_stable;
    if (!call->err)
        broker_read_release(&look->read);
    here_end(look, call->err == ERR_OUT_OF_RANGE ? ERR_OK : call->err);
}

static void state_ask(struct broker_look *look, struct broker_partition *partition)
{
    look->state = (struct broker_partition_state){.call.done = state_is_known};
    broker_partition_state(look->core, partition, &look->state);
}

/* For a replicated partition: a new leader reports the end offset only once it is certain. */
static void end_is_found(struct broker_call *call)
{
    struct broker_look *look = CONTAINER_OF(call, struct broker_look, find.call);
    look->end = look->find.offset;
    if (call->err)
        here_end(look, call->err == ERR_AGAIN ? ERR_MOVED : call->err);
    else
        state_ask(look, look->now->partitions[look->partition]);
}

static void look_here(struct broker_look *look, struct broker_partition *partition)
{
    struct core *core = look->core;
    if (look->verb == BROKER_LOOK_READ) {
        look->read.call.done = records_are_read;
        look->read.epoch = BROKER_EPOCH_ANY;
        look->read.read_committed = true;
        broker_read(core, partition, &look->read);
    } else if (look->verb == BROKER_LOOK_TIME) {
        look->find = (struct broker_offset_find){.call.done = time_is_found,
                                                 .kind = look->time_ms == BROKER_LOOK_NEWEST
                                                             ? BROKER_OFFSET_MAX_TIMESTAMP
                                                             : BROKER_OFFSET_TIMESTAMP,
                                                 .timestamp_ms = look->time_ms,
                                                 .epoch = BROKER_EPOCH_ANY,
                                                 .read_committed = true,
                                                 .offset_min = look->from,
                                                 .is_rough = look->time_ms != BROKER_LOOK_NEWEST};
        broker_offset_find(core, partition, &look->find);
    } else if (broker_look_is_of_cluster(core, look->topic)) {
        look->find = (struct broker_offset_find){.call.done = end_is_found,
                                                 .kind = BROKER_OFFSET_LATEST,
                                                 .epoch = BROKER_EPOCH_ANY,
                                                 .read_committed = look->is_committed};
        broker_offset_find(core, partition, &look->find);
    } else if (look->is_committed) {
        look->read = (struct broker_read){.call.done = ends_are_read,
                                          .offset = INT64_MAX,
                                          .epoch = BROKER_EPOCH_ANY,
                                          .read_committed = true};
        broker_read(core, partition, &look->read);
    } else {
        state_ask(look, partition);
    }
}

/* --- starting and retrying -------------------------------------------------------------------- */

static void look_try(struct broker_look *look)
{
    const struct broker_topic *topic = look->topic;
    if (broker_cluster_is_on(look->core))
        topic = broker_look_topic_with_id(look->core, &topic->id);
    if (!topic || (uint32_t)look->partition >= topic->partition_count) {
        look_end(look, ERR_NOT_FOUND);
        return;
    }
    struct broker_partition *partition = topic->partitions[look->partition];
    if (partition) {
        look->now = broker_topic_ref(topic);
        look_here(look, partition);
    } else if (look->verb == BROKER_LOOK_READ) {
        look_fetch(look);
    } else {
        enum cluster_read_place place =
            look->time_ms == BROKER_LOOK_NEWEST ? CLUSTER_READ_NEWEST : CLUSTER_READ_TIME;
        look_ask(look, look->verb == BROKER_LOOK_TIME ? place : CLUSTER_READ_START);
    }
}

static void look_goes_on(struct core *core, struct core_timer *timer)
{
    struct broker_look *look = CONTAINER_OF(timer, struct broker_look, timer);
    if (look->is_cancelled && atomic_load(look->is_cancelled)) {
        if (look->asked)
            look->asked->look = NULL;
        look_end(look, ERR_CANCELLED);
    } else if (look->asked) {
        core_timer_set(core, &look->timer, core_now_ns(core) + CANCEL_NS);
    } else {
        look_try(look);
    }
}

static void look_start(struct core *core, struct broker_look *look, enum broker_look_verb verb)
{
    CHECK(core_id(core) == 0);
    look->verb = verb;
    look->core = core;
    look->now = NULL;
    look->asked = NULL;
    look->size_bytes = -1;
    look->is_offline = false;
    look->begun_ns = core_now_ns(core);
    core_timer_init(&look->timer, look_goes_on);
    look_try(look);
}

void broker_look_read(struct core *core, struct broker_look *look, int64_t end)
{
    look->end = end;
    look_start(core, look, BROKER_LOOK_READ);
}

void broker_look_time(struct core *core, struct broker_look *look, int64_t timestamp_ms,
                      int64_t from)
{
    look->time_ms = timestamp_ms;
    look->from = from;
    look->is_committed = true;
    look_start(core, look, BROKER_LOOK_TIME);
}

void broker_look_ends(struct core *core, struct broker_look *look)
{
    look->log_start = look->end = -1;
    look_start(core, look, BROKER_LOOK_ENDS);
}

/* --- batches of calls ------------------------------------------------------------------------- */

struct broker_looks_size {
    struct cluster_size asked;
    struct broker_look *look;
};

static void looks_drop(struct broker_looks *looks)
{
    if (--looks->left > 0)
        return;
    for (size_t i = 0; looks->sizes && i < looks->count; i++)
        if (looks->sizes[i].look)
            looks->list[i].size_bytes = looks->sizes[i].asked.size_bytes;
    free(looks->sizes);
    looks->sizes = NULL;
    looks->done(looks);
}

static void one_is_done(struct broker_look *look)
{
    looks_drop(look->looks);
}

static void size_is_known(struct cluster_size *asked)
{
    looks_drop(CONTAINER_OF(asked, struct broker_looks_size, asked)->look->looks);
}

/* Runs concurrently with the offset requests. If memory runs out, the sizes stay unknown. */
static void sizes_ask(struct core *core, struct broker_looks *looks)
{
    const struct broker *broker = broker_core(core)->broker;
    looks->sizes = calloc(looks->count + 1, sizeof(*looks->sizes));
    for (size_t i = 0; looks->sizes && i < looks->count; i++) {
        struct broker_looks_size *size = &looks->sizes[i];
        const struct broker_topic *topic = looks->list[i].topic;
        if (topic->partitions[looks->list[i].partition] || !broker_look_is_of_cluster(core, topic))
            continue;
        *size = (struct broker_looks_size){
            .asked = {.done = size_is_known,
                      .topic = topic->id,
                      .partition = looks->list[i].partition},
            .look = &looks->list[i],
        };
        looks->left++;
        broker->cluster_work->ask_size(broker->cluster, &size->asked);
    }
}

void broker_look_all_ends(struct core *core, struct broker_looks *looks)
{
    looks->left = looks->count + 1;
    looks->sizes = NULL;
    for (size_t i = 0; i < looks->count; i++) {
        looks->list[i].done = one_is_done;
        looks->list[i].looks = looks;
    }
    if (looks->has_sizes && broker_cluster_is_on(core))
        sizes_ask(core, looks);
    for (size_t i = 0; i < looks->count; i++)
        broker_look_ends(core, &looks->list[i]);
    looks_drop(looks);
}
