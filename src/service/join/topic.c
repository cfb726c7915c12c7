// Moves one topic: copies each partition, stops the writers, then copies the remainder.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/retire.h"
#include "cluster/cluster.h"
#include "service/join/state.h"

struct join_topic {
    struct join *join;
    const struct broker_topic *from; /* a reference */
    struct cluster_joining_topic *joiner;
    struct join_ids ids;
    struct join_copy *copies; /* one for each partition */
    uint32_t at;              /* index of the partition being copied */
    bool is_sealed;
    bool is_over;
    enum err err;
};

static void topic_free(struct join_topic *topic)
{
    for (uint32_t i = 0; i < topic->from->partition_count; i++)
        join_copy_drop(&topic->copies[i]);
    free(topic->copies);
    join_ids_deinit(&topic->ids);
    broker_topic_unref(topic->from);
    free(topic);
}

static const char *message_of(enum err err)
{
    return err == ERR_TXN_STATE ? "a transaction from before the node was a member is open: start "
                                  "the node once without leat.cluster.member to end it"
           : err == ERR_MOVED   ? "the cluster has reassigned the topic to another broker"
           : err == ERR_DISK_FULL ? "the disk has no space for a copy of the topic"
           : err == ERR_CLOSED    ? "the server is stopping"
                                  : err_text(err);
}

static void topic_end(struct join_topic *topic, enum err err)
{
    struct join *join = topic->join;
    topic->err = err;
    topic->is_over = true;
    if (err) {
        broker_topic_seal(topic->from, false);
        log_warn(core_logger(join->core), "cluster", "topic %.*s cannot join the cluster: %s",
                 (int)topic->from->name.size, (const char *)topic->from->name.data,
                 message_of(err));
    } else {
        log_info(core_logger(join->core), "cluster", "topic %.*s has joined the cluster",
                 (int)topic->from->name.size, (const char *)topic->from->name.data);
        core_task_post(join->core, &join->task);
    }
    broker_release(join->core);
}

/* The move is now durable in the catalogue. This is the commit point: before it, a restart uses the
 * local topic; after it, the cluster topic. */
static void moved(void *arg, enum err err)
{
    struct join_topic *topic = arg;
    if (!err) {
        topic->joiner->has_moved = true;
        cluster_recheck(topic->join->options.cluster);
    }
    topic_end(topic, err);
}

static void copy_done(struct join_copy *copy, enum err err);

static void copy_next(struct join_topic *topic)
{
    if (topic->at == topic->from->partition_count && !topic->is_sealed) {
        topic->is_sealed = true;
        topic->at = 0;
        broker_topic_seal(topic->from, true);
    }
    if (topic->at == topic->from->partition_count) {
        struct cluster_joining_topic joiner = *topic->joiner;
        joiner.has_moved = true;
        cluster_joining_store(topic->join->joining, &joiner, moved, topic);
        return;
    }
    struct join_copy *copy = &topic->copies[topic->at];
    if (topic->is_sealed)
        join_copy_finish(copy);
    else
        join_copy_start(copy);
}

static void copy_done(struct join_copy *copy, enum err err)
{
    struct join_topic *topic = CONTAINER_OF(copy->ids, struct join_topic, ids);
    topic->at++;
    if (err)
        topic_end(topic, err);
    else
        copy_next(topic);
}

/* --- starting a move -------------------------------------------------------------------------- */

/* Returns NULL if all replicas are here and idle, otherwise the reason to wait. */
static const char *replicas_take(struct join_topic *topic)
{
    struct join *join = topic->join;
    for (uint32_t i = 0; i < topic->from->partition_count; i++) {
        struct store_log_key key = {topic->joiner->topic, i};
        const struct join_replica *replica = join_survey_find(join, &key);
        if (!replica || !replica->home)
            return "the node's metadata does not have all partitions yet";
        if (replica->leader != broker_node_id(join->options.broker))
            return "another broker leads a partition of the cluster's topic";
        if (replica->is_busy)
            return "the node still serves the empty topic";
        if (!topic->joiner->is_empty && replica->has_records)
            return "a client has already written to the cluster's topic";
        topic->copies[i] = (struct join_copy){
            .home = replica->home,
            .from = topic->from->partitions[i],
            .key = key,
            .ids = &topic->ids,
            .is_stopping = &join->is_stopping,
            .done = copy_done,
        };
    }
    return NULL;
}

static void stored(void *arg, enum err err)
{
    struct join_topic *topic = arg;
    if (err)
        topic_end(topic, err);
    else
        copy_next(topic);
}

static struct join_topic *topic_new(struct join *join, const struct broker_topic *from,
                                    struct cluster_joining_topic *joiner)
{
    struct join_topic *topic = calloc(1, sizeof(*topic));
    struct join_copy *copies = calloc(from->partition_count, sizeof(*copies));
    if (!topic || !copies) {
        free(topic);
        free(copies);
        return NULL;
    }
    *topic = (struct join_topic){
        .join = join, .from = broker_topic_ref(from), .joiner = joiner, .copies = copies};
    join_ids_init(&topic->ids, core_random(join->core));
    return topic;
}

void join_topic_move(struct join *join, const struct broker_topic *from, struct join_progress *out)
{
    join_topic_close(join); /* the previous move has ended */
    struct cluster_joining_topic *joiner = cluster_joining_find(join->joining, &from->id);
    struct join_topic *topic = joiner ? topic_new(join, from, joiner) : NULL;
    *out = (struct join_progress){.state = JOIN_WAITS,
                                  .error_text = joiner ? err_text(ERR_NO_MEMORY)
                                                       : "it has not been announced"};
    if (!topic)
        return;
    out->error_text = replicas_take(topic);
    if (out->error_text) {
        topic_free(topic);
        return;
    }
    out->state = JOIN_COPIES;
    join->topic = topic;
    joiner->is_empty = true; /* from now on it contains only copied records */
    broker_hold(join->core);
    cluster_joining_store(join->joining, joiner, stored, topic);
}

bool join_topic_progress(struct join *join, struct slice name, struct join_progress *out)
{
    struct join_topic *topic = join->topic;
    *out = (struct join_progress){.state = JOIN_COPIES};
    if (!topic)
        return false;
    if (!slice_equal(topic->from->name, name)) {
        *out =
            (struct join_progress){.state = JOIN_WAITS, .error_text = "another topic is joining"};
        return !topic->is_over;
    }
    for (uint32_t i = 0; i < topic->from->partition_count; i++)
        out->bytes += topic->copies[i].bytes;
    if (!topic->is_over)
        return true;
    out->state = topic->err ? JOIN_HAS_FAILED : JOIN_HAS_MOVED;
    out->error_text = topic->err ? message_of(topic->err) : NULL;
    join_topic_close(join);
    return true;
}

void join_topic_close(struct join *join)
{
    if (join->topic)
        topic_free(join->topic);
    join->topic = NULL;
}
