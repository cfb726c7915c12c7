// Announces the present and former sources of each topic that a query writes to the broker.
// SPDX-License-Identifier: Apache-2.0
//
// In a cluster, any node may serve such a topic, and it learns of a new source only by polling the
// definitions. It therefore trusts them for a lease, and a query that is new or gets another masked
// source waits for as long.
#include "sql/continuous/letters.h"

#include <stdlib.h>

#include "broker/mask.h"
#include "broker/mask_letters.h"
#include "lib/base/units.h"
#include "sql/continuous/shared.h"
#include "sql/continuous/sink.h"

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

/* A former source counts as read in clear. */
static uint64_t mask_at(const struct continuous_definition *definition, size_t index)
{
    return index < definition->input_count ? definition->inputs[index].mask : 0;
}

/* Whether the definition is protected at least as well as if it had the source with this mask. */
static bool has_source(const struct continuous_definition *definition, struct slice stored,
                       uint64_t mask)
{
    for (size_t i = 0; i < source_count(definition); i++)
        if (slice_equal(source_at(definition, i), stored) &&
            (mask_at(definition, i) == 0 || mask_at(definition, i) == mask))
            return true;
    return false;
}

static bool has_topic_as_target(const struct continuous_definition *definition)
{
    return definition->target.stored.data && continuous_sink_of(definition, NULL)->is_readable;
}

bool continuous_letters_inherit(const struct core *core, struct continuous_definition *draft,
                                const struct continuous_definition *old, struct arena *arena)
{
    draft->former_count = 0;
    draft->former = arena_alloc_array(arena, source_count(old), sizeof(*draft->former));
    for (size_t i = 0; draft->former && i < source_count(old); i++) {
        struct slice source = source_at(old, i);
        if (has_source(draft, source, mask_at(old, i)))
            continue;
        draft->former[draft->former_count++] = source;
        /* A view that is no longer read can be dropped, and its own sources with it. */
        draft->has_unknown_former |=
            broker_mask_letters_judge(core, NULL, source) == BROKER_MASK_LETTERS_MASKED;
    }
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

bool continuous_letters_guards_target(struct core *core,
                                      const struct continuous_definition *definition)
{
    if (!has_topic_as_target(definition) ||
        !broker_topic_find(core, BROKER_SCOPE_BOTH, definition->target.stored) ||
        broker_mask_any(core, definition->target.stored, false) ||
        !broker_mask_letters_judge(core, NULL, definition->target.stored))
        return false;
    for (size_t i = 0; i < source_count(definition); i++)
        if (!broker_mask_get(core, mask_at(definition, i)) &&
            broker_mask_letters_is_protected(core, source_at(definition, i)))
            return true;
    return definition->has_unknown_former;
}

/* --- announcing ------------------------------------------------------------------------------- */

/* A topic that a query writes. */
struct output {
    const struct continuous_query *query;
    const struct continuous_topic *topic;
};

static int output_compare(const void *a, const void *b)
{
    return slice_compare(((const struct output *)a)->topic->stored,
                         ((const struct output *)b)->topic->stored);
}

static void sources_add(const struct output *output, struct text *out)
{
    const struct continuous_definition *definition = output->query->definition;
    for (size_t i = 0; i < source_count(definition); i++) {
        uint8_t end[1 + sizeof(uint64_t)] = {0};
        /* Dead letters need READ, even if they were read through a mask. */
        if (output->topic == &definition->target)
            be64_put(end + 1, mask_at(definition, i));
        text_add(out, source_at(definition, i));
        text_add(out, slice_make(end, sizeof(end)));
    }
}

/* Describes the topic of the first output, and returns the number of outputs that have it. */
static size_t topic_fill(const struct output *outputs, size_t count, struct arena *arena,
                         struct broker_mask_letters_topic *out)
{
    struct text sources = {0};
    size_t i = 0;
    out->name = outputs->topic->stored;
    for (; i < count && output_compare(outputs, &outputs[i]) == 0; i++) {
        const struct continuous_query *query = outputs[i].query;
        const struct continuous_definition *definition = query->definition;
        bool is_created =
            definition->phase == CONTINUOUS_READY || definition->phase == CONTINUOUS_DROPPING;
        out->id = is_created && i == 0 ? outputs[i].topic->id : (struct uuid){{0}};
        out->has_unknown_sources |= definition->has_unknown_former || definition->is_unreadable ||
                                    query->damage != continuous_damage(query->continuous);
        sources_add(&outputs[i], &sources);
    }
    if (!sources.failed)
        out->sources = arena_copy(arena, slice_or_empty(text_slice(&sources)));
    text_deinit(&sources);
    return i;
}

static enum err announce(struct continuous *continuous, struct arena *arena)
{
    size_t count_max = 2 * continuous->by_key.count + 1, output_count = 0, count = 0;
    struct output *outputs = arena_alloc_array(arena, count_max, sizeof(*outputs));
    struct broker_mask_letters_topic *topics = arena_alloc_array(arena, count_max, sizeof(*topics));
    if (!outputs || !topics)
        return ERR_NO_MEMORY;
    list_for_each (node, &continuous->queries) {
        const struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        if (query->definition->dead.stored.data)
            outputs[output_count++] = (struct output){query, &query->definition->dead};
        if (has_topic_as_target(query->definition))
            outputs[output_count++] = (struct output){query, &query->definition->target};
    }
    qsort(outputs, output_count, sizeof(*outputs), output_compare);
    for (size_t i = 0; i < output_count; count++) {
        i += topic_fill(outputs + i, output_count - i, arena, &topics[count]);
        if (!topics[count].sources.data)
            return ERR_NO_MEMORY;
    }
    return broker_mask_letters_announce(continuous->core, topics, count,
                                        continuous->letters.is_outdated);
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
    bool has_output =
        definition && (has_topic_as_target(definition) || (old && old->dead.stored.data));
    for (size_t i = 0; has_output && i < definition->input_count; i++)
        if (!old || !has_source(old, definition->inputs[i].stored, definition->inputs[i].mask))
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
