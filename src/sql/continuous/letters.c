// Tells the authorizer from which topics each query's output and dead letters are derived.
// SPDX-License-Identifier: Apache-2.0
//
// A query's output and its dead letters can hold the clear data of a masked source, so the masks of
// its sources must protect them too. That includes former sources, whose data is still there.
//
// In a cluster, any node may serve such a topic, and it learns of a new source only by polling the
// definitions. It therefore trusts them for a lease, and a query that is new or gets another masked
// source waits for as long.
#include "sql/continuous/letters.h"

#include <stdlib.h>

#include "broker/derived.h"
#include "broker/mask.h"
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

/* Whether clients get the target from this server, as a topic or through the catalogue. */
static bool has_served_target(const struct continuous_definition *definition)
{
    return definition->target.stored.data && !continuous_sink_of(definition, NULL)->is_external;
}

static enum broker_derived_kind target_kind(const struct continuous_definition *definition)
{
    return continuous_sink_of(definition, NULL)->is_readable ? BROKER_DERIVED_TOPIC
                                                             : BROKER_DERIVED_TABLE;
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
            broker_derived_judge(core, NULL, source) == BROKER_DERIVED_MASKED;
    }
    draft->has_unknown_former |= draft->former_count > FORMER_MAX;
    return draft->former != NULL;
}

bool continuous_letters_has_masked_source(const struct continuous_query *query)
{
    for (size_t i = 0; i < query->definition->input_count; i++)
        if (broker_derived_is_protected(query->continuous->core,
                                        query->definition->inputs[i].stored))
            return true;
    return false;
}

/* --- announcing ------------------------------------------------------------------------------- */

/* Something that a query writes, and that this server passes on. */
struct output {
    const struct continuous_query *query;
    enum broker_derived_kind kind;
    const struct continuous_topic *topic; /* of MQTT: the input */
};

static int output_compare(const void *left, const void *right)
{
    const struct output *a = left, *b = right;
    return a->kind != b->kind ? (int)a->kind - (int)b->kind
                              : slice_compare(a->topic->stored, b->topic->stored);
}

static void source_add(struct slice stored, uint64_t mask, struct text *out)
{
    uint8_t end[1 + sizeof(mask)] = {0};
    be64_put(end + 1, mask);
    text_add(out, stored);
    text_add(out, slice_make(end, sizeof(end)));
}

static void sources_add(const struct output *output, struct text *out)
{
    const struct continuous_definition *definition = output->query->definition;
    if (output->kind == BROKER_DERIVED_MQTT) {
        source_add(output->topic->stored, output->topic->mask, out);
        return;
    }
    /* Dead letters need READ, even if they were read through a mask. */
    for (size_t i = 0; i < source_count(definition); i++)
        source_add(source_at(definition, i),
                   output->topic == &definition->target ? mask_at(definition, i) : 0, out);
}

/* Describes the first output, and returns the number of outputs that equal it. */
static size_t output_fill(const struct output *outputs, size_t count, struct arena *arena,
                          struct broker_derived_output *out)
{
    struct text sources = {0};
    size_t i = 0;
    *out = (struct broker_derived_output){.kind = outputs->kind, .name = outputs->topic->stored};
    for (; i < count && output_compare(outputs, &outputs[i]) == 0; i++) {
        const struct continuous_query *query = outputs[i].query;
        const struct continuous_definition *definition = query->definition;
        out->has_unknown_sources |= definition->has_unknown_former || definition->is_unreadable ||
                                    query->damage != continuous_damage(query->continuous);
        sources_add(&outputs[i], &sources);
    }
    if (!sources.failed)
        out->sources = arena_copy(arena, slice_or_empty(text_slice(&sources)));
    text_deinit(&sources);
    return i;
}

/* Returns the number of the query's outputs, which is at most that of its inputs plus 2. */
static size_t outputs_list(const struct continuous_query *query, struct output *out)
{
    const struct continuous_definition *definition = query->definition;
    bool is_mqtt = definition->statement.options.connector == SYNTAX_CONNECTOR_MQTT;
    size_t count = 0;
    if (definition->dead.stored.data)
        out[count++] = (struct output){query, BROKER_DERIVED_TOPIC, &definition->dead};
    if (has_served_target(definition))
        out[count++] = (struct output){query, target_kind(definition), &definition->target};
    for (size_t i = 0; is_mqtt && i < definition->input_count; i++)
        out[count++] = (struct output){query, BROKER_DERIVED_MQTT, &definition->inputs[i]};
    return count;
}

static enum err announce(struct continuous *continuous, struct arena *arena)
{
    struct broker_derived_queries queries = {.is_outdated = continuous->letters.is_outdated};
    size_t count_max = 1, count = 0;
    list_for_each (node, &continuous->queries)
        count_max += 2 + LIST_ENTRY(node, struct continuous_query, node)->definition->input_count;
    struct output *outputs = arena_alloc_array(arena, count_max, sizeof(*outputs));
    struct broker_derived_output *merged = arena_alloc_array(arena, count_max, sizeof(*merged));
    if (!outputs || !merged)
        return ERR_NO_MEMORY;
    list_for_each (node, &continuous->queries) {
        const struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        count += outputs_list(query, outputs + count);
        queries.digest += broker_derived_digest_of_state(query->definition->state.stored);
    }
    qsort(outputs, count, sizeof(*outputs), output_compare);
    queries.outputs = merged;
    for (size_t i = 0; i < count; queries.output_count++, merged++) {
        i += output_fill(outputs + i, count - i, arena, merged);
        if (!merged->sources.data)
            return ERR_NO_MEMORY;
    }
    return broker_derived_announce(continuous->core, &queries);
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
        definition && (has_served_target(definition) || (old && old->dead.stored.data));
    /* A node without the definition learns of a new query only from its state topic. */
    bool is_new = !old || old->phase == CONTINUOUS_CREATING;
    for (size_t i = 0; has_output && i < definition->input_count; i++)
        if (is_new || !has_source(old, definition->inputs[i].stored, definition->inputs[i].mask))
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
