// Creates the internal topics of Kafka Streams applications, on behalf of the requesting member.
// SPDX-License-Identifier: Apache-2.0
//
// A heartbeat does not wait for its topics. A topic whose creation is in flight is not requested
// again. A failure is reported for two heartbeat intervals; then the next heartbeat retries.
#include <stdlib.h>

#include "base/text.h"
#include "broker/guard.h"
#include "group/coordinator.h"

/* Short heartbeat interval while topics are being created, which takes little time. */
#define MAKING_HEARTBEAT_MS 100
#define MAKING_SIZE_MAX     ((size_t)1 << 20)

struct group_making {
    struct groups *groups;
    struct broker_topic_create create;
    struct arena arena; /* holds the data that create points to */
    size_t charged;
    int32_t heartbeat_ms;
    int64_t until_ms; /* a failure is reported until this time; 0: creation in flight */
};

static void making_free(struct group_making *making)
{
    struct groups *groups = making->groups;
    map_remove(&groups->makings, making->create.name);
    arena_deinit(&making->arena);
    budget_release(groups->env.budget, making->charged);
    free(making);
}

void group_making_stop(struct groups *groups)
{
    struct group_making *making;
    size_t position = 0;
    while ((making = map_next(&groups->makings, &position)) != NULL)
        making_free(making);
    map_deinit(&groups->makings);
}

/* Frees failed creations whose reporting period has passed. */
static void makings_tidy(struct groups *groups)
{
    struct group_making *making;
    size_t position = 0;
    while ((making = map_next(&groups->makings, &position)) != NULL)
        if (making->until_ms > 0 && making->until_ms <= groups->env.now_ms)
            making_free(making);
}

static void making_done(struct broker_call *call)
{
    struct group_making *making = CONTAINER_OF(call, struct group_making, create.call);
    struct groups *groups = making->groups;
    group_coordinator_now(groups);
    makings_tidy(groups);
    if (!call->err || call->err == ERR_EXISTS) {
        making_free(making);
        return;
    }
    if (!call->diag.text[0])
        diag_set(&call->diag, "%s", err_text(call->err));
    log_warn(core_logger(groups->core), "broker",
             "cannot create a topic for Kafka Streams: %s topic=%.*s", call->diag.text,
             (int)making->create.name.size, (const char *)making->create.name.data);
    making->until_ms = groups->env.now_ms + 2 * (int64_t)making->heartbeat_ms;
}

static bool settings_copy(struct group_making *making, const struct streams_topic *topic)
{
    struct broker_setting_pair *settings =
        arena_alloc_array(&making->arena, topic->setting_count, sizeof(*settings));
    if (!settings)
        return false;
    for (size_t i = 0; i < topic->setting_count; i++) {
        settings[i].name = arena_copy(&making->arena, topic->settings[i].key);
        settings[i].value = arena_copy(&making->arena, topic->settings[i].value);
        if (!settings[i].name.data || !settings[i].value.data)
            return false;
    }
    making->create.settings = settings;
    making->create.setting_count = topic->setting_count;
    return true;
}

/* Returns NULL if out of memory; the next heartbeat retries. */
static struct group_making *making_new(struct groups *groups,
                                       const struct streams_internal *internal)
{
    struct group_making *making = calloc(1, sizeof(*making));
    if (!making)
        return NULL;
    const struct streams_topic *topic = internal->topic;
    making->groups = groups;
    arena_init(&making->arena, MAKING_SIZE_MAX);
    making->create = (struct broker_topic_create){
        .call.done = making_done,
        .name = arena_copy(&making->arena, topic->name),
        .partition_count = (int32_t)internal->partition_count,
        .replication_factor = topic->replication_factor > 0 ? topic->replication_factor : -1};
    bool is_good = making->create.name.data && settings_copy(making, topic);
    size_t charged = sizeof(*making) + making->arena.size_total;
    if (is_good && budget_charge(groups->env.budget, charged)) {
        making->charged = charged;
        if (map_put(&groups->makings, making->create.name, making, NULL))
            return making;
        budget_release(groups->env.budget, charged);
    }
    arena_deinit(&making->arena);
    free(making);
    return NULL;
}

static bool may_create(struct core *core, const struct broker_caller *caller, struct slice name)
{
    return !caller || !caller->principal ||
           broker_guard_allows(core, caller, SECURITY_ACL_CLUSTER, SECURITY_ACL_CREATE,
                               SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME)) ||
           broker_guard_allows(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_CREATE, name);
}

static void fault_add(struct text *words, struct slice name, const char *why)
{
    text_add_format(words, "%s%.*s (%s)",
                    words->size > 0 ? ", " : "; Creation failed: ", (int)name.size,
                    (const char *)name.data, why);
}

/* Starts creating the topic, or appends the reason for a failure to the status message. */
static void topic_ask(struct groups *groups, const struct streams_internal *internal,
                      const struct streams_beat *beat, struct text *words)
{
    struct slice name = internal->topic->name;
    struct group_making *making = map_get(&groups->makings, name);
    if (making && making->until_ms > groups->env.now_ms) {
        fault_add(words, name, making->create.call.diag.text);
        return;
    }
    if (making && making->until_ms == 0)
        return;
    if (making)
        making_free(making);
    if (!may_create(groups->core, beat->caller, name)) {
        fault_add(words, name, "Authorization failed.");
        return;
    }
    making = making_new(groups, internal);
    if (!making)
        return;
    making->heartbeat_ms = beat->heartbeat_ms;
    broker_cluster_topic_create(groups->core, &making->create, beat->caller);
}

static void status_extend(struct streams_beat *beat, const struct text *words)
{
    for (size_t i = 0; i < beat->status_count; i++) {
        struct streams_status *status = &beat->statuses[i];
        struct text all;
        if (status->code != STREAMS_STATUS_MISSING_INTERNALS)
            continue;
        text_init(&all);
        text_add(&all, status->words);
        text_add(&all, text_slice(words));
        struct slice copy = arena_copy(&beat->arena, text_slice(&all));
        if (copy.data)
            status->words = copy;
        text_deinit(&all);
    }
}

void group_making_ask(struct group_entry *entry, struct streams_beat *beat)
{
    const struct streams_plan *plan = &entry->streams->plan;
    struct text words;
    if (plan->status != STREAMS_STATUS_MISSING_INTERNALS)
        return;
    text_init(&words);
    for (size_t i = 0; i < plan->internal_count; i++)
        if (plan->internals[i].is_missing)
            topic_ask(entry->partition->groups, &plan->internals[i], beat, &words);
    if (words.size > 0)
        status_extend(beat, &words);
    else if (entry->streams->delay_ms == CONSUMER_NEVER_MS)
        beat->heartbeat_ms = MIN(beat->heartbeat_ms, MAKING_HEARTBEAT_MS);
    text_deinit(&words);
}
