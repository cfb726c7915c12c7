// Announces the present and former sources of each dead-letter topic to the broker.
// SPDX-License-Identifier: Apache-2.0
//
// In a cluster, any node may serve the letters, and it learns of a new source only by polling the
// definitions. It therefore trusts them for a lease, and a query that gets another masked source
// waits for as long.
#include "sql/continuous/letters.h"

#include "broker/mask_letters.h"
#include "lib/base/units.h"
#include "sql/continuous/shared.h"

#define RETRY_NS NS_PER_S
/* Limits the size of a definition. With more former sources, they count as unknown. */
#define FORMER_MAX 256

/* --- sources ---------------------------------------------------------------------------------- */

static size_t source_count(const struct continuous_definition *definition)
{
    return definition->input_count + definition->former_count;
}

static struct slice source_at(const struct continuous_definition *definition, size_t index)
{
    return index < definition->input_count ? definition->inputs[index].stored
                                           : definition->former[index - definition->input_count];
}

static bool has_source(const struct continuous_definition *definition, struct slice stored)
{
    for (size_t i = 0; i < source_count(definition); i++)
        if (slice_equal(source_at(definition, i), stored))
            return true;
    return false;
}

bool continuous_letters_inherit(struct continuous_definition *draft,
                                const struct continuous_definition *old, struct arena *arena)
{
    draft->former_count = 0;
    draft->former = arena_alloc_array(arena, source_count(old), sizeof(*draft->former));
    for (size_t i = 0; draft->former && i < source_count(old); i++)
        if (!has_source(draft, source_at(old, i)))
            draft->former[draft->former_count++] = source_at(old, i);
    draft->has_unknown_former |= draft->former_count > FORMER_MAX;
    return draft->former != NULL;
}

bool continuous_letters_has_masked_source(const struct continuous_query *query)
{
    for (size_t i = 0; i < query->definition->input_count; i++)
        if (broker_mask_letters_is_protected(query->continuous->core,
                                             query->definition->inputs[i].stored))
            return true;
    return false;
}

/* --- announcing ------------------------------------------------------------------------------- */

/* Returns a null slice if out of memory. */
static struct slice sources_join(const struct continuous_definition *definition,
                                 struct arena *arena)
{
    size_t size = 0;
    for (size_t i = 0; i < source_count(definition); i++)
        size += source_at(definition, i).size + 1;
    uint8_t *bytes = arena_alloc(arena, size), *at = bytes;
    if (!bytes)
        return SLICE_NULL;
    for (size_t i = 0; i < source_count(definition); i++) {
        at = slice_put(at, source_at(definition, i));
        *at++ = 0;
    }
    return slice_make(bytes, size);
}

static enum err announce(struct continuous *continuous, struct arena *arena)
{
    struct broker_mask_letters_topic *topics =
        arena_alloc_array(arena, continuous->by_key.count, sizeof(*topics));
    size_t count = 0;
    if (!topics)
        return ERR_NO_MEMORY;
    list_for_each (node, &continuous->queries) {
        const struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        const struct continuous_definition *definition = query->definition;
        if (!definition->dead.stored.data)
            continue;
        bool is_created =
            definition->phase == CONTINUOUS_READY || definition->phase == CONTINUOUS_DROPPING;
        topics[count] = (struct broker_mask_letters_topic){
            .name = definition->dead.stored,
            .id = is_created ? definition->dead.id : (struct uuid){{0}},
            .sources = sources_join(definition, arena),
            .has_unknown_sources = definition->has_unknown_former || definition->is_unreadable ||
                                   query->damage != continuous_damage(continuous),
            .is_outdated = continuous->letters.is_outdated};
        if (!topics[count++].sources.data)
            return ERR_NO_MEMORY;
    }
    return broker_mask_letters_announce(continuous->core, topics, count);
}

static void announce_at(struct continuous *continuous, uint64_t due_ns)
{
    if (!continuous->is_stopping && broker_authorizer_is_enabled(continuous->core))
        core_timer_set(continuous->core, &continuous->letters.timer, due_ns);
}

static void announce_run(struct core *core, struct core_timer *timer)
{
    struct continuous *continuous = CONTAINER_OF(timer, struct continuous, letters.timer);
    const struct continuous_shared *shared = continuous->shared;
    if (shared ? !shared->was_synced : continuous->load_err != ERR_OK)
        return;
    uint64_t end_ns = shared ? shared->known_ns + continuous->letters.lease_ns : UINT64_MAX;
    bool is_outdated = core_now_ns(core) >= end_ns;
    if (continuous->letters.is_due || is_outdated != continuous->letters.is_outdated) {
        struct arena arena;
        arena_init(&arena, 0);
        continuous->letters.is_outdated = is_outdated;
        continuous->letters.is_due = announce(continuous, &arena) != ERR_OK;
        arena_deinit(&arena);
    }
    if (continuous->letters.is_due)
        announce_at(continuous, core_now_ns(core) + RETRY_NS);
    else if (shared && !is_outdated)
        announce_at(continuous, end_ns);
}

void continuous_letters_init(struct continuous *continuous)
{
    core_timer_init(&continuous->letters.timer, announce_run);
    continuous->letters.is_due = true;
    announce_at(continuous, 0);
}

void continuous_letters_confirm(struct continuous *continuous)
{
    if (continuous->letters.is_due || continuous->letters.is_outdated)
        announce_at(continuous, 0);
}

void continuous_letters_define(struct continuous_query *query,
                               const struct continuous_definition *definition)
{
    struct continuous *continuous = query->continuous;
    const struct continuous_definition *old = query->definition;
    bool keeps_letters = old && definition && old->dead.stored.data;
    for (size_t i = 0; keeps_letters && i < definition->input_count; i++)
        if (!has_source(old, definition->inputs[i].stored))
            query->letters_ns = core_now_ns(continuous->core) + continuous->letters.lease_ns;
    continuous->letters.is_due = true;
    announce_at(continuous, 0);
}

bool continuous_letters_must_wait(struct continuous_query *query)
{
    const struct continuous *continuous = query->continuous;
    if (!continuous->letters.is_due && core_now_ns(continuous->core) >= query->letters_ns)
        query->letters_ns = 0;
    return query->letters_ns != 0 && broker_authorizer_is_enabled(continuous->core) &&
           continuous_letters_has_masked_source(query);
}
