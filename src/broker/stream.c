// Begins and ends the terms of this core's stream replicas, and reports their progress.
// SPDX-License-Identifier: Apache-2.0
//
// Every event only marks its stream. A task then compares the stream's term with the state of its
// replica, so that the listener is never called from inside the replication code. The exception is
// the end of a leadership, which the listener must know before the first append fails.
#include "broker/stream.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/leader_state.h"
#include "cluster/cluster.h"
#include "cluster/replication/leaders.h"

#define RETRY_NS UINT64_C(100000000) /* after an allocation has failed */

/* A stream that has a term or is marked. */
struct term {
    struct broker_stream stream;
    struct core *core;
    struct list node;
    struct cluster_replica *replicas[BROKER_STREAM_LOG_COUNT]; /* NULL between two terms */
    int64_t first_ends[BROKER_STREAM_LOG_COUNT];
};

static const struct term *term_of(const struct broker_stream *stream)
{
    return CONTAINER_OF((struct broker_stream *)stream, struct term, stream);
}

static struct slice key_of(const struct uuid *id)
{
    return slice_make(id->bytes, sizeof(id->bytes));
}

static struct cluster_replicas *replicas_of(const struct core *core)
{
    struct cluster *cluster = broker_core(core)->broker->cluster;
    return cluster ? cluster_homes_at(cluster_homes_of(cluster), core_id(core))->replicas : NULL;
}

static void retry(struct broker_streams *streams)
{
    core_timer_set(streams->core, &streams->timer, core_now_ns(streams->core) + RETRY_NS);
}

/* --- terms ------------------------------------------------------------------------------------ */

/* Returns the replica of the stream's messages if it has a side log, or NULL. */
static struct cluster_replica *replica_find(const struct broker_streams *streams,
                                            const struct uuid *topic_id)
{
    struct cluster_replica *replica =
        cluster_replicas_find(streams->replicas, &(struct store_log_key){*topic_id, 0});
    return replica && replica->partner ? replica : NULL;
}

static bool is_followed(const struct core *core, const struct cluster_replica *replica)
{
    int32_t node_id = broker_node_id(broker_of(core));
    return cluster_replicas_is_readable(replica, node_id) &&
           cluster_replicas_is_readable(replica->partner, node_id);
}

/* Whether both logs are led, and the topic has their partitions. */
static bool is_led(const struct cluster_replica *replica, const struct broker_topic *topic)
{
    const struct broker_leader *main = replica->holder, *side = replica->partner->holder;
    return main && side && broker_partition_at(topic, 0) == main->partition &&
           broker_topic_version_of(topic)->side == side->partition;
}

/* give_back is broker_partition_close(), or its like for a reactor that has stopped. */
static void term_release(struct term *term,
                         void (*give_back)(struct core *core, struct broker_partition *partition))
{
    for (size_t i = 0; i < BROKER_STREAM_LOG_COUNT; i++) {
        if (term->stream.logs[i] && !term->stream.is_leader)
            give_back(term->core, term->stream.logs[i]);
        term->stream.logs[i] = NULL;
        term->replicas[i] = NULL;
    }
}

static void term_end(struct broker_streams *streams, struct term *term)
{
    streams->listener->end(streams->listener, &term->stream, !term->replicas[0]->is_assigned);
    term_release(term, broker_partition_close);
}

static void term_begin(struct broker_streams *streams, struct term *term,
                       struct cluster_replica *replica)
{
    struct broker_stream *stream = &term->stream;
    stream->is_leader = replica->holder != NULL;
    stream->user = NULL;
    for (size_t i = 0; i < BROKER_STREAM_LOG_COUNT; i++) {
        struct cluster_replica *each = i == BROKER_STREAM_SIDE ? replica->partner : replica;
        const struct broker_leader *leader = each->holder;
        term->replicas[i] = each;
        term->first_ends[i] = store_log_end(each->log);
        stream->logs[i] = leader ? leader->partition : broker_followed_open(streams->core, each);
        if (!stream->logs[i]) {
            term_release(term, broker_partition_close);
            retry(streams);
            return;
        }
    }
    streams->listener->begin(streams->listener, stream);
}

static void term_continue(struct broker_streams *streams, struct term *term)
{
    for (size_t i = 0; !term->stream.is_leader && i < BROKER_STREAM_LOG_COUNT; i++)
        broker_partition_high_watermark_set(term->stream.logs[i],
                                            term->replicas[i]->mark.high_watermark);
    streams->listener->moved(streams->listener, &term->stream);
}

static void term_check(struct broker_streams *streams, struct term *term)
{
    struct core *core = streams->core;
    if (term->replicas[0]) {
        if (term->stream.is_leader || is_followed(core, term->replicas[0]))
            term_continue(streams, term);
        else
            term_end(streams, term); /* giving the logs back marks the stream again */
        return;
    }
    struct cluster_replica *replica = replica_find(streams, &term->stream.topic_id);
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_CLUSTER, &term->stream.topic_id);
    if (!replica || !topic || replica->is_read || replica->partner->is_read)
        return;
    if (is_led(replica, topic) || is_followed(core, replica))
        term_begin(streams, term, replica);
}

static void task_run(struct core *core, struct core_task *task)
{
    struct broker_streams *streams = CONTAINER_OF(task, struct broker_streams, task);
    struct list due, *node;
    list_init(&due);
    list_splice_back(&due, &streams->marked);
    while ((node = list_pop_front(&due))) {
        struct term *term = LIST_ENTRY(node, struct term, node);
        term_check(streams, term);
        if (!term->replicas[0] && list_empty(&term->node))
            free(map_remove(&streams->terms, key_of(&term->stream.topic_id)));
    }
}

/* --- events ----------------------------------------------------------------------------------- */

static struct term *term_new(struct broker_streams *streams, const struct uuid *topic_id)
{
    struct term *term = calloc(1, sizeof(*term));
    if (!term)
        return NULL;
    term->stream.topic_id = *topic_id;
    term->core = streams->core;
    list_init(&term->node);
    if (map_put(&streams->terms, key_of(&term->stream.topic_id), term, NULL))
        return term;
    free(term);
    return NULL;
}

static void stream_mark(void *arg, const struct uuid *topic_id)
{
    struct broker_streams *streams = arg;
    struct term *term = map_get(&streams->terms, key_of(topic_id));
    if (!term)
        term = term_new(streams, topic_id);
    if (!term)
        retry(streams);
    else if (list_empty(&term->node))
        list_push_back(&streams->marked, &term->node);
    core_task_post(streams->core, &streams->task);
}

static void all_mark(struct core *core, struct core_timer *timer)
{
    struct broker_streams *streams = CONTAINER_OF(timer, struct broker_streams, timer);
    const struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(streams->replicas, &position)))
        cluster_replicas_stream_changed(replica);
}

static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    struct broker_streams *streams = CONTAINER_OF(listener, struct broker_streams, topics);
    if (after && replica_find(streams, &after->id))
        stream_mark(streams, &after->id);
}

void broker_stream_deposed(struct core *core, const struct uuid *topic_id)
{
    struct broker_streams *streams = &broker_core(core)->streams;
    struct term *term = streams->listener ? map_get(&streams->terms, key_of(topic_id)) : NULL;
    if (!term || !term->replicas[0])
        return;
    term_end(streams, term);
    stream_mark(streams, topic_id);
}

/* --- the listener ----------------------------------------------------------------------------- */

static void streams_free(struct core *core,
                         void (*give_back)(struct core *core, struct broker_partition *partition))
{
    struct broker_streams *streams = &broker_core(core)->streams;
    struct term *term;
    size_t position = 0;
    if (!streams->listener)
        return;
    cluster_replicas_watch_streams(streams->replicas, NULL, NULL);
    while ((term = map_next(&streams->terms, &position))) {
        term_release(term, give_back);
        free(term);
    }
    map_deinit(&streams->terms);
    list_remove(&streams->topics.node);
    core_task_cancel(&streams->task);
    core_timer_cancel(core, &streams->timer);
    streams->listener = NULL;
}

static void partition_drop(struct core *core, struct broker_partition *partition)
{
    broker_partition_drop(partition);
}

void broker_stream_close(struct core *core)
{
    streams_free(core, partition_drop);
}

void broker_stream_listen(struct core *core, struct broker_stream_listener *listener)
{
    streams_free(core, broker_partition_close);
    if (!listener || !replicas_of(core))
        return;
    struct broker_streams *streams = &broker_core(core)->streams;
    streams->core = core;
    streams->replicas = replicas_of(core);
    streams->listener = listener;
    streams->topics.changed = topic_changed;
    map_init(&streams->terms, core_random(core));
    list_init(&streams->marked);
    core_task_init(&streams->task, task_run);
    core_timer_init(&streams->timer, all_mark);
    broker_cluster_listen(core, &streams->topics);
    cluster_replicas_watch_streams(streams->replicas, stream_mark, streams);
    all_mark(core, &streams->timer);
}

unsigned broker_stream_home(const struct core *core, const struct uuid *topic_id)
{
    const struct cluster *cluster = broker_of(core)->cluster;
    return cluster ? cluster_homes_find(cluster_homes_of(cluster),
                                        &(struct store_log_key){*topic_id, 0})
                   : 0;
}

bool broker_stream_claim(struct core *core, const struct uuid *topic_id)
{
    return cluster_replicas_claim(replicas_of(core), topic_id);
}

bool broker_stream_is_here(const struct core *core, const struct uuid *topic_id)
{
    const struct core *home =
        reactor_core(broker_of(core)->reactor, broker_stream_home(core, topic_id));
    const struct store_log_key key = {*topic_id, CLUSTER_SIDE_PARTITION};
    return replicas_of(home) && cluster_replicas_find(replicas_of(home), &key);
}

void broker_stream_unclaim(struct core *core, const struct uuid *topic_id)
{
    cluster_replicas_unclaim(replicas_of(core), topic_id);
}

/* --- both roles ------------------------------------------------------------------------------- */

struct broker_stream_position broker_stream_position(const struct broker_stream *stream,
                                                     enum broker_stream_log log)
{
    const struct broker_partition *partition = stream->logs[log];
    return (struct broker_stream_position){
        .start = store_log_start(partition->log),
        .committed = broker_partition_visible(partition),
        .end = store_log_end(partition->log),
        .size_bytes = store_log_size(partition->log),
    };
}

int32_t broker_stream_epoch(const struct broker_stream *stream)
{
    return term_of(stream)->replicas[0]->leader_epoch;
}

bool broker_stream_is_following(const struct broker_stream *stream)
{
    const struct cluster_replica *side = term_of(stream)->replicas[BROKER_STREAM_SIDE];
    return !stream->is_leader && side->leader >= 0 && side->leader_end >= 0;
}

void broker_stream_copy_again(struct broker_stream *stream)
{
    for (size_t i = 0; i < BROKER_STREAM_LOG_COUNT; i++)
        cluster_marks_distrust(term_of(stream)->replicas[i]);
}

/* --- leaders ---------------------------------------------------------------------------------- */

bool broker_stream_is_caught_up(const struct broker_stream *stream)
{
    for (size_t i = 0; i < BROKER_STREAM_LOG_COUNT; i++)
        if (broker_partition_visible(stream->logs[i]) < term_of(stream)->first_ends[i])
            return false;
    return true;
}

bool broker_stream_lacks_replicas(const struct broker_stream *stream)
{
    return cluster_isr_lacks_replicas(term_of(stream)->replicas[0]->isr);
}

void broker_stream_side_append(struct broker_stream *stream, struct broker_append *append)
{
    if (append->is_open)
        batch_seal(append->batch.buf->data + append->batch.offset, append->batch.size);
    append->origin = BROKER_ORIGIN_COPY;
    broker_append_side(term_of(stream)->core, stream->logs[BROKER_STREAM_SIDE], append);
}

static void confirm_serve(struct core *core, struct broker_call *call)
{
    broker_rounds_join(call->partition->leader, call);
}

void broker_stream_confirm(struct broker_stream *stream, struct broker_call *call)
{
    broker_call_to_partition(term_of(stream)->core, stream->logs[BROKER_STREAM_SIDE], call,
                             confirm_serve);
}

bool broker_stream_peer(const struct broker_stream *stream, size_t index,
                        struct broker_stream_peer *out)
{
    const struct term *term = term_of(stream);
    const struct cluster_isr *main = term->replicas[0]->isr;
    if (index >= main->follower_count)
        return false;
    *out = (struct broker_stream_peer){.node_id = main->followers[index].id,
                                       .is_in_sync = main->followers[index].is_in_sync};
    for (size_t i = 0; i < BROKER_STREAM_LOG_COUNT; i++) {
        const struct cluster_replica *replica = term->replicas[i];
        const struct cluster_follower_state *follower = &replica->isr->followers[index];
        int64_t has = MAX(follower->end, store_log_start(replica->log));
        out->lag += MAX(store_log_durable(replica->log) - has, 0);
        out->fetched_ns = MAX(out->fetched_ns, follower->last_fetch_ns);
    }
    return true;
}

struct broker_partition *broker_stream_log_at(const struct broker_topic *topic, int32_t index)
{
    return (uint32_t)index == CLUSTER_SIDE_PARTITION ? broker_topic_version_of(topic)->side
                                                     : broker_partition_at(topic, index);
}
