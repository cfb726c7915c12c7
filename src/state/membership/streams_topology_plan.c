// Computes a topology's missing topics, their partition counts, and the number of tasks.
// SPDX-License-Identifier: Apache-2.0
//
// A repartition topic has the partition count that the application specifies, or else that of the
// largest source of the subtopology that writes it; those sources may be repartition topics too.
// Co-partitioned topics have equal counts. A changelog topic has one partition per task.
#include "lib/base/hash.h"
#include "lib/base/text.h"
#include "state/membership/streams_topology.h"

struct planning {
    struct consumer_env *env;
    const struct streams_topology *topology;
    struct streams_plan *plan;
    struct map repartitions; /* name -> struct streams_internal */
    struct diag *diag;
};

static enum err refuse(const struct planning *p, const char *message)
{
    diag_set(p->diag, "%s", message);
    return ERR_TOPOLOGY;
}

static void status_set(struct planning *p, enum streams_status_code status,
                       const struct text *message)
{
    p->plan->status = status;
    diag_set(&p->plan->message, "%s", message->data ? message->data : "");
}

/* Returns the topic's partition count, or 0 if it does not exist. */
static uint32_t count_named(const struct planning *p, struct slice name)
{
    struct consumer_topic topic;
    return p->env->topic_named(p->env, name, &topic) ? topic.partition_count : 0;
}

static uint32_t count_internal(const struct planning *p, struct slice name)
{
    const struct streams_internal *internal = map_get(&p->repartitions, name);
    return internal ? internal->partition_count : 0;
}

/* --- existing topics --- */

static void hash_add(struct planning *p, struct slice name)
{
    struct consumer_topic topic;
    if (!p->env->topic_named(p->env, name, &topic))
        return;
    const uint64_t key[2] = {p->plan->hash, topic.partition_count};
    p->plan->hash = hash_siphash(key, slice_make(topic.id.bytes, sizeof(topic.id.bytes)));
}

/* Returns false if source topics are missing. */
static bool sources_find(struct planning *p)
{
    struct text message;
    text_init(&message);
    for (size_t s = 0; s < p->topology->count; s++) {
        const struct streams_subtopology *sub = &p->topology->items[s];
        for (size_t i = 0; i < sub->source_count; i++) {
            hash_add(p, sub->sources[i]);
            if (count_named(p, sub->sources[i]) > 0)
                continue;
            text_add_text(&message, message.size > 0 ? ", " : "Source topics ");
            text_add(&message, sub->sources[i]);
        }
    }
    bool is_missing = message.size > 0;
    text_add_text(&message, " are missing.");
    if (is_missing)
        status_set(p, STREAMS_STATUS_MISSING_SOURCES, &message);
    text_deinit(&message);
    return !is_missing;
}

/* --- repartition topics --- */

static enum err internals_list(struct planning *p)
{
    struct streams_plan *plan = p->plan;
    size_t at = 0;
    for (size_t s = 0; s < p->topology->count; s++) {
        const struct streams_subtopology *sub = &p->topology->items[s];
        for (size_t i = 0; i < sub->repartition_count; i++, at++) {
            struct streams_internal *internal = &plan->internals[at];
            *internal = (struct streams_internal){
                .topic = &sub->repartitions[i],
                .partition_count = (uint32_t)MAX(sub->repartitions[i].partition_count, 0)};
            if (map_get(&p->repartitions, internal->topic->name))
                return refuse(p, "A repartition topic is the source of two subtopologies.");
            if (!map_put(&p->repartitions, internal->topic->name, internal, NULL))
                return ERR_NO_MEMORY;
        }
        for (size_t i = 0; i < sub->changelog_count; i++, at++)
            plan->internals[at] = (struct streams_internal){.topic = &sub->changelogs[i]};
    }
    return ERR_OK;
}

/* Returns the largest partition count known so far among the subtopology's sources, or 0. */
static uint32_t sources_max(const struct planning *p, const struct streams_subtopology *sub)
{
    uint32_t most = 0;
    for (size_t i = 0; i < sub->source_count; i++)
        most = MAX(most, count_named(p, sub->sources[i]));
    for (size_t i = 0; i < sub->repartition_count; i++)
        most = MAX(most, count_internal(p, sub->repartitions[i].name));
    return most;
}

/* Sets the partition counts of the subtopology's sinks. Returns true if some are still
 * undecided. */
static bool sinks_decide(struct planning *p, const struct streams_subtopology *sub, bool *is_moving)
{
    uint32_t most = 0;
    for (size_t i = 0; i < sub->sink_count; i++) {
        struct streams_internal *internal = map_get(&p->repartitions, sub->sinks[i]);
        if (!internal || internal->partition_count > 0)
            continue;
        if (most == 0)
            most = sources_max(p, sub);
        if (most == 0)
            return true;
        internal->partition_count = most;
        *is_moving = true;
    }
    return false;
}

static enum err repartitions_decide(struct planning *p)
{
    bool is_open = true;
    while (is_open) {
        bool is_moving = false;
        is_open = false;
        for (size_t s = 0; s < p->topology->count; s++)
            is_open |= sinks_decide(p, &p->topology->items[s], &is_moving);
        if (is_open && !is_moving)
            return refuse(p, "Failed to compute number of partitions for all repartition topics. "
                             "There may be loops in the topology that cannot be resolved.");
    }
    size_t position = 0;
    const struct streams_internal *internal;
    while ((internal = map_next(&p->repartitions, &position)) != NULL)
        if (internal->partition_count == 0)
            return refuse(p, "Failed to compute number of partitions for all repartition topics, "
                             "because a repartition source topic is never used as a sink topic.");
    return ERR_OK;
}

/* --- co-partitioned topics --- */

struct joined {
    uint32_t count; /* required partition count; 0: unknown */
    bool differs;
    struct text message;
};

static void joined_add(struct joined *joined, struct slice name, uint32_t count)
{
    text_add_format(&joined->message, "%s%.*s=%u", joined->message.size > 0 ? ", " : "",
                    (int)name.size, (const char *)name.data, count);
    joined->differs = joined->differs || (joined->count > 0 && joined->count != count);
    joined->count = count;
}

/* Takes the partition count from the source topics, else from repartition topics with an explicit
 * count, else from the largest repartition topic. */
static void joined_find(const struct planning *p, const struct streams_subtopology *sub,
                        const struct streams_copartition *group, struct joined *joined)
{
    uint32_t most = 0;
    for (size_t i = 0; i < group->source_count; i++) {
        struct slice name = sub->sources[group->sources[i]];
        joined_add(joined, name, count_named(p, name));
    }
    for (size_t i = 0; i < group->repartition_count; i++) {
        const struct streams_topic *topic = &sub->repartitions[group->repartitions[i]];
        most = MAX(most, count_internal(p, topic->name));
        if (topic->partition_count > 0 && group->source_count == 0)
            joined_add(joined, topic->name, (uint32_t)topic->partition_count);
    }
    if (joined->count == 0)
        joined->count = most;
}

static bool indexes_are_good(const int16_t *indexes, size_t count, size_t end)
{
    for (size_t i = 0; i < count; i++)
        if (indexes[i] < 0 || (size_t)indexes[i] >= end)
            return false;
    return true;
}

static void joined_apply(struct planning *p, const struct streams_subtopology *sub,
                         const struct streams_copartition *group, uint32_t count)
{
    for (size_t i = 0; i < group->repartition_count; i++) {
        const struct streams_topic *topic = &sub->repartitions[group->repartitions[i]];
        struct streams_internal *internal = map_get(&p->repartitions, topic->name);
        if (topic->partition_count == 0 || (uint32_t)topic->partition_count == count) {
            internal->partition_count = count;
            continue;
        }
        p->plan->status = STREAMS_STATUS_PARTITIONS;
        diag_set(&p->plan->message,
                 "Number of partitions [%d] of repartition topic [%.*s] doesn't match number of "
                 "partitions [%u] of the source topic.",
                 topic->partition_count, (int)topic->name.size, (const char *)topic->name.data,
                 count);
    }
}

static enum err group_join(struct planning *p, const struct streams_subtopology *sub,
                           const struct streams_copartition *group)
{
    if (!indexes_are_good(group->sources, group->source_count, sub->source_count) ||
        !indexes_are_good(group->repartitions, group->repartition_count, sub->repartition_count))
        return refuse(p, "A co-partition group names a topic that the subtopology does not have.");
    struct joined joined = {.count = 0};
    text_init(&joined.message);
    joined_find(p, sub, group, &joined);
    if (!joined.differs) {
        joined_apply(p, sub, group, joined.count);
    } else {
        p->plan->status = STREAMS_STATUS_PARTITIONS;
        diag_set(&p->plan->message,
                 "Following topics do not have the same number of partitions: [{%s}]",
                 joined.message.data ? joined.message.data : "");
    }
    text_deinit(&joined.message);
    return ERR_OK;
}

static enum err groups_join(struct planning *p)
{
    enum err err = ERR_OK;
    for (size_t s = 0; s < p->topology->count; s++) {
        const struct streams_subtopology *sub = &p->topology->items[s];
        for (size_t i = 0; i < sub->copartition_count && !err; i++)
            if (p->plan->status == STREAMS_STATUS_NONE)
                err = group_join(p, sub, &sub->copartitions[i]);
    }
    return err;
}

/* --- tasks, and the topics to create --- */

static enum err tasks_count(struct planning *p)
{
    size_t at = 0, total = 0;
    for (size_t s = 0; s < p->topology->count; s++) {
        const struct streams_subtopology *sub = &p->topology->items[s];
        uint32_t count = sources_max(p, sub);
        if (count == 0)
            return refuse(p, "A subtopology has no source topics.");
        p->plan->task_counts[s] = count;
        total += count;
        at += sub->repartition_count;
        for (size_t i = 0; i < sub->changelog_count; i++)
            p->plan->internals[at++].partition_count = count;
    }
    if (total <= STREAMS_TASKS_MAX)
        return ERR_OK;
    diag_set(p->diag, "The topology has %zu tasks; the limit is %zu.", total, STREAMS_TASKS_MAX);
    return ERR_TOPOLOGY;
}

static void internals_find(struct planning *p)
{
    struct text message;
    text_init(&message);
    for (size_t i = 0; i < p->plan->internal_count; i++) {
        struct streams_internal *internal = &p->plan->internals[i];
        struct slice name = internal->topic->name;
        uint32_t count = count_named(p, name);
        hash_add(p, name);
        internal->is_missing = count == 0;
        if (count > 0 && count != internal->partition_count) {
            text_clear(&message);
            text_add_format(&message,
                            "Existing topic %.*s has different number of partitions: expected %u, "
                            "found %u",
                            (int)name.size, (const char *)name.data, internal->partition_count,
                            count);
            status_set(p, STREAMS_STATUS_PARTITIONS, &message);
            break;
        }
        if (count > 0)
            continue;
        text_add_text(&message, message.size > 0 ? ", " : "Internal topics are missing: ");
        text_add(&message, name);
        status_set(p, STREAMS_STATUS_MISSING_INTERNALS, &message);
    }
    text_deinit(&message);
}

static enum err plan_compute(struct planning *p)
{
    enum err err = internals_list(p);
    if (err || !sources_find(p))
        return err;
    err = repartitions_decide(p);
    if (!err)
        err = groups_join(p);
    if (err || p->plan->status != STREAMS_STATUS_NONE)
        return err;
    err = tasks_count(p);
    if (!err)
        internals_find(p);
    return err;
}

enum err membership_streams_topology_plan(struct consumer_env *env,
                                          const struct streams_topology *topology,
                                          struct streams_plan *out, struct diag *diag)
{
    struct streams_plan plan = {.subtopology_count = topology->count,
                                .status = STREAMS_STATUS_NONE};
    for (size_t s = 0; s < topology->count; s++)
        plan.internal_count +=
            topology->items[s].repartition_count + topology->items[s].changelog_count;
    size_t counts_size = plan.subtopology_count * sizeof(*plan.task_counts);
    plan.task_counts = membership_parts_take(env->budget, counts_size);
    plan.internals =
        membership_parts_take(env->budget, plan.internal_count * sizeof(*plan.internals));
    struct planning planning = {.env = env, .topology = topology, .plan = &plan, .diag = diag};
    enum err err = plan.task_counts && plan.internals ? ERR_OK : ERR_NO_MEMORY;
    if (!err) {
        memset(plan.task_counts, 0, counts_size);
        map_init(&planning.repartitions, env->random(env));
        err = plan_compute(&planning);
        map_deinit(&planning.repartitions);
    }
    if (err)
        membership_streams_topology_plan_free(env->budget, &plan);
    else
        *out = plan;
    return err;
}

void membership_streams_topology_plan_free(struct budget *budget, struct streams_plan *plan)
{
    membership_parts_give(budget, plan->task_counts,
                          plan->subtopology_count * sizeof(*plan->task_counts));
    membership_parts_give(budget, plan->internals, plan->internal_count * sizeof(*plan->internals));
    *plan = (struct streams_plan){.status = STREAMS_STATUS_NONE};
}
