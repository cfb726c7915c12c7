// Collects the state of the replicas that local topics could be copied into, from their home cores.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "ops/migrate/state.h"

struct migrate_replicas {
    struct cluster_survey survey;
    struct migrate *migrate;
    struct admin_call *call;
    admin_fn then;
    struct arena arena;
    struct slice query;
    struct map found; /* struct migrate_replica by key */
};

static void replicas_free(struct migrate_replicas *replicas)
{
    if (!replicas)
        return;
    map_deinit(&replicas->found);
    arena_deinit(&replicas->arena);
    free(replicas);
}

static void home_visit(struct cluster_survey *survey, const struct cluster_home *home)
{
    const struct migrate_replicas *replicas = CONTAINER_OF(survey, struct migrate_replicas, survey);
    struct migrate_replica *each;
    size_t position = 0;
    while ((each = map_next(&replicas->found, &position))) {
        const struct cluster_replica *replica = cluster_replicas_find(home->replicas, &each->key);
        if (!replica || !replica->log)
            continue;
        if (replica->is_assigned && replica->leader >= 0)
            each->home = cluster_homes_at(home->all, core_id(home->core));
        each->leader = replica->leader;
        each->is_busy = replica->isr || replica->in_flight > 0;
        each->has_records = store_log_end(replica->log) > 0;
    }
}

static void homes_visited(struct cluster_survey *survey)
{
    struct migrate_replicas *replicas = CONTAINER_OF(survey, struct migrate_replicas, survey);
    struct migrate *migrate = replicas->migrate;
    replicas_free(migrate->replicas);
    migrate->replicas = replicas;
    replicas->then(migrate, replicas->query, replicas->call);
}

/* Returns false if out of memory. */
static bool topic_add(struct migrate_replicas *replicas, const struct uuid *topic, uint32_t count)
{
    struct migrate_replica *all = arena_alloc_array(&replicas->arena, count, sizeof(*all));
    bool is_fine = all != NULL;
    for (uint32_t i = 0; is_fine && i < count; i++) {
        all[i].key = (struct store_log_key){*topic, i};
        is_fine =
            map_put(&replicas->found, slice_make(&all[i].key, sizeof(all[i].key)), &all[i], NULL);
    }
    return is_fine;
}

/* Returns false if out of memory. */
static bool topics_add(struct migrate_replicas *replicas)
{
    struct core *core = replicas->migrate->core;
    const struct cluster_image *image = migrate_image(replicas->migrate);
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
    struct uuid id;
    for (; image && topic; topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, topic->name))
        if (cluster_image_topic(image, topic->name, &id) &&
            !topic_add(replicas, &id, topic->partition_count))
            return false;
    return true;
}

void migrate_survey_start(struct migrate *migrate, struct slice query, struct admin_call *call,
                          admin_fn then)
{
    struct migrate_replicas *replicas = malloc(sizeof(*replicas));
    if (replicas) {
        *replicas =
            (struct migrate_replicas){.survey = {.visit = home_visit, .done = homes_visited},
                                      .migrate = migrate,
                                      .call = call,
                                      .then = then};
        arena_init(&replicas->arena, 0);
        map_init(&replicas->found, core_random(migrate->core));
        replicas->query = arena_copy(&replicas->arena, query);
    }
    if (replicas && replicas->query.size == query.size && topics_add(replicas)) {
        cluster_homes_survey(migrate->homes, &replicas->survey);
        return;
    }
    replicas_free(replicas);
    admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
}

const struct migrate_replica *migrate_survey_find(const struct migrate *migrate,
                                                  const struct store_log_key *key)
{
    return map_get(&migrate->replicas->found, slice_make(key, sizeof(*key)));
}

void migrate_survey_close(struct migrate *migrate)
{
    replicas_free(migrate->replicas);
}
