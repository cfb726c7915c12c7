// Moves one topic: copies each partition, stops the writers, then copies the remainder.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/retire.h"
#include "cluster/cluster.h"
#include "ops/migrate/state.h"

struct migrate_topic {
    struct migrate *migrate;
    const struct broker_topic *from; /* a reference */
    struct cluster_joining_topic *joiner;
    struct migrate_ids ids;
    struct migrate_copy *copies; /* one for each partition */
    uint32_t at;                 /* index of the partition being copied */
    bool is_sealed;
    bool is_over;
    enum err err;
};

static void topic_free(struct migrate_topic *topic)
{
    for (uint32_t i = 0; i < topic->from->partition_count; i++)
        migrate_copy_drop(&topic->copies[i]);
    free(topic->copies);
    migrate_ids_deinit(&topic->ids);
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

static void topic_end(struct migrate_topic *topic, enum err err)
{
    struct migrate *migrate = topic->migrate;
    topic->err = err;
    topic->is_over = true;
    if (err) {
        broker_topic_seal(topic->from, false);
        log_warn(core_logger(migrate->core), "cluster", "topic %.*s cannot join the cluster: %s",
                 (int)topic->from->name.size, (const char *)topic->from->name.data,
                 message_of(err));
    } else {
        log_info(core_logger(migrate->core), "cluster", "topic %.*s has joined the cluster",
                 (int)topic->from->name.size, (const char *)topic->from->name.data);
        core_task_post(migrate->core, &migrate->task);
    }
    broker_release(migrate->core);
}

/* The move is now durable in the catalogue. This is the commit point: before it, a restart uses the
 * local topic; after it, the cluster topic. */
static void moved(void *arg, enum err err)
{
    struct migrate_topic *topic = arg;
    if (!err) {
        topic->joiner->has_moved = true;
        cluster_recheck(topic->migrate->options.cluster);
    }
    topic_end(topic, err);
}

static void copy_done(struct migrate_copy *copy, enum err err);

static void copy_next(struct migrate_topic *topic)
{
    if (topic->at == topic->from->partition_count && !topic->is_sealed) {
        topic->is_sealed = true;
        topic->at = 0;
        broker_topic_seal(topic->from, true);
    }
    if (topic->at == topic->from->partition_count) {
        struct cluster_joining_topic joiner = *topic->joiner;
        joiner.has_moved = true;
        cluster_joining_store(topic->migrate->joining, &joiner, moved, topic);
        return;
    }
    struct migrate_copy *copy = &topic->copies[topic->at];
    if (topic->is_sealed)
        migrate_copy_finish(copy);
    else
        migrate_copy_start(copy);
}

static void copy_done(struct migrate_copy *copy, enum err err)
{
    struct migrate_topic *topic = CONTAINER_OF(copy->ids, struct migrate_topic, ids);
    topic->at++;
    if (err)
        topic_end(topic, err);
    else
        copy_next(topic);
}

/* --- starting a move -------------------------------------------------------------------------- */

/* Returns NULL if all replicas are here and idle, otherwise the reason to wait. */
static const char *replicas_take(struct migrate_topic *topic)
{
    struct migrate *migrate = topic->migrate;
    for (uint32_t i = 0; i < topic->from->partition_count; i++) {
        struct store_log_key key = {topic->joiner->topic, i};
        const struct migrate_replica *replica = migrate_survey_find(migrate, &key);
        if (!replica || !replica->home)
            return "the node's metadata does not have all partitions yet";
        if (replica->leader != broker_node_id(migrate->options.broker))
            return "another broker leads a partition of the cluster's topic";
        if (replica->is_busy)
            return "the node still serves the empty topic";
        if (!topic->joiner->is_empty && replica->has_records)
            return "a client has already written to the cluster's topic";
        topic->copies[i] = (struct migrate_copy){
            .home = replica->home,
            .from = topic->from->partitions[i],
            .key = key,
            .ids = &topic->ids,
            .is_stopping = &migrate->is_stopping,
            .done = copy_done,
        };
    }
    return NULL;
}

static void stored(void *arg, enum err err)
{
    struct migrate_topic *topic = arg;
    if (err)
        topic_end(topic, err);
    else
        copy_next(topic);
}

static struct migrate_topic *topic_new(struct migrate *migrate, const struct broker_topic *from,
                                       struct cluster_joining_topic *joiner)
{
    struct migrate_topic *topic = calloc(1, sizeof(*topic));
    struct migrate_copy *copies = calloc(from->partition_count, sizeof(*copies));
    if (!topic || !copies) {
        free(topic);
        free(copies);
        return NULL;
    }
    *topic = (struct migrate_topic){
        .migrate = migrate, .from = broker_topic_ref(from), .joiner = joiner, .copies = copies};
    migrate_ids_init(&topic->ids, core_random(migrate->core));
    return topic;
}

void migrate_topic_move(struct migrate *migrate, const struct broker_topic *from,
                        struct migrate_progress *out)
{
    migrate_topic_close(migrate); /* the previous move has ended */
    struct cluster_joining_topic *joiner = cluster_joining_find(migrate->joining, &from->id);
    struct migrate_topic *topic = joiner ? topic_new(migrate, from, joiner) : NULL;
    *out = (struct migrate_progress){.state = MIGRATE_WAITS,
                                     .error_text = joiner ? err_text(ERR_NO_MEMORY)
                                                          : "it has not been announced"};
    if (!topic)
        return;
    out->error_text = replicas_take(topic);
    if (out->error_text) {
        topic_free(topic);
        return;
    }
    out->state = MIGRATE_COPIES;
    migrate->topic = topic;
    joiner->is_empty = true; /* from now on it contains only copied records */
    broker_hold(migrate->core);
    cluster_joining_store(migrate->joining, joiner, stored, topic);
}

bool migrate_topic_progress(struct migrate *migrate, struct slice name,
                            struct migrate_progress *out)
{
    struct migrate_topic *topic = migrate->topic;
    *out = (struct migrate_progress){.state = MIGRATE_COPIES};
    if (!topic)
        return false;
    if (!slice_equal(topic->from->name, name)) {
        *out = (struct migrate_progress){.state = MIGRATE_WAITS,
                                         .error_text = "another topic is joining"};
        return !topic->is_over;
    }
    for (uint32_t i = 0; i < topic->from->partition_count; i++)
        out->bytes += topic->copies[i].bytes;
    if (!topic->is_over)
        return true;
    out->state = topic->err ? MIGRATE_HAS_FAILED : MIGRATE_HAS_MOVED;
    out->error_text = topic->err ? message_of(topic->err) : NULL;
    migrate_topic_close(migrate);
    return true;
}

void migrate_topic_close(struct migrate *migrate)
{
    if (migrate->topic)
        topic_free(migrate->topic);
    migrate->topic = NULL;
}
