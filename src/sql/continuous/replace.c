// Decides whether CREATE OR REPLACE keeps the state of a query, rebuilds it, or is refused.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "sql/continuous/change.h"
#include "sql/continuous/letters.h"
#include "sql/continuous/revision.h"
#include "sql/continuous/task.h"

bool continuous_replace_rebuilds(const struct continuous_change *change)
{
    return change->query && change->statement.options.rebuild;
}

/* The state topic has neither the rows nor the positions of such a table. */
static bool is_copied(const struct operator_input *input)
{
    return input->is_table && !input->is_stored;
}

enum err continuous_replace_input(struct continuous_change *change,
                                  const struct query_source *source, size_t index)
{
    const struct continuous_definition *old = change->query->definition;
    const struct continuous_topic *earlier = NULL;
    struct continuous_topic *input = &change->draft.inputs[index];
    if (change->statement.options.has_start ||
        is_copied(&operator_plan_summary(change->plan)->inputs[index]))
        return ERR_OK;
    for (size_t i = 0; i < old->input_count; i++)
        if (slice_equal(old->inputs[i].stored, input->stored) &&
            (!earlier || old->inputs[i].start_count > 0))
            earlier = &old->inputs[i];
    if (!earlier)
        return ERR_OK;
    bool is_lost = !uuid_equal(&earlier->id, &input->id);
    if (!operator_plan_summary(change->plan)->inputs[index].is_table) {
        input->starts = earlier->starts;
        input->start_count = earlier->start_count;
    }
    for (size_t i = 0; i < source->topic->partition_count; i++)
        is_lost |= source->spans[i].low > (i < input->start_count ? input->starts[i] : 0);
    if (!is_lost || continuous_input_keeps_latest(source->topic, input->name))
        return ERR_OK;
    diag_set(&change->diag,
             "The oldest records of %s have been deleted, so the state cannot be rebuilt from all "
             "of the input. Add start = 'earliest' to rebuild it from the remaining records.",
             input->name);
    return ERR_INVALID;
}

static enum err rebuild(struct continuous_change *change)
{
    const struct continuous_definition *old = change->query->definition;
    const struct operator_summary *before = operator_plan_summary(change->query->plan);
    const struct operator_summary *after = operator_plan_summary(change->plan);
    struct continuous_definition *draft = &change->draft;
    if (before->is_split || after->is_split ||
        old->statement.options.parallelism != change->statement.options.parallelism)
        return continuous_change_fail(
            change, ERR_INVALID,
            "A rebuild cannot change the option parallelism, and needs parallelism = 1 for a query "
            "that keeps state. Drop the query and create it again.");
    if (before->is_changing != after->is_changing && change->statement.object == SYNTAX_VIEW)
        return continuous_change_fail(change, ERR_INVALID,
                                      "The topic of this view was created for %s, so its query "
                                      "cannot be replaced by one that %s. Drop the view and create "
                                      "it again.",
                                      before->is_changing ? "rows that change"
                                                          : "rows that never change",
                                      before->is_changing ? "only appends rows" : "changes rows");
    if (!before->is_changing && !after->is_changing && before->uses_watermark &&
        after->uses_watermark && before->waits != after->waits)
        return continuous_change_fail(
            change, ERR_INVALID,
            "The queries differ in whether they wait for the watermark, so a rebuild would lose or "
            "repeat the rows that are waiting. Drop the query and create it again.");
    draft->generations = arena_alloc_array(&change->arena, old->generation + 1, sizeof(int64_t));
    if (!draft->generations ||
        !continuous_letters_inherit(change->continuous->core, draft, old, &change->arena))
        return continuous_change_fail(change, ERR_NO_MEMORY,
                                      "The server is low on memory. Try again later.");
    for (size_t i = 0; i < old->generation; i++)
        draft->generations[i] = old->generations[i];
    int64_t layout = (int64_t)operator_revise_time_id(change->query->plan) << OPERATOR_INPUTS_MAX;
    for (size_t i = 0; i < before->input_count; i++)
        layout |= (int64_t)is_copied(&before->inputs[i]) << i;
    draft->generations[draft->generation++] = layout;
    draft->partition_count = old->partition_count;
    draft->serial = MAX(core_wall_ms(change->continuous->core), change->continuous->serial + 1);
    if (!after->is_changing && !change->result.message.text[0])
        diag_set(&change->result.message, "The rows that it has already written stay as they are.");
    else if (before->is_changing && change->statement.object == SYNTAX_SINK)
        diag_set(&change->result.message,
                 "Keys that only the previous query has written remain in the target.");
    return ERR_OK;
}

static bool has_same_options(const struct syntax_options *a, const struct syntax_options *b)
{
    return a->typed_output == b->typed_output && a->dialect == b->dialect &&
           slice_equal(a->time_zone, b->time_zone) && a->encoding == b->encoding &&
           a->version == b->version && slice_equal(a->subject, b->subject);
}

static bool has_same_rows(const struct operator_plan *plan, const struct operator_plan *earlier)
{
    return operator_plan_has_same_select(plan, earlier) &&
           has_same_options(&operator_plan_summary(plan)->statement->options,
                            &operator_plan_summary(earlier)->statement->options);
}

/* Only a view with one task can tell which rows of its target it has written. */
static bool can_rebuild_all(const struct continuous_change *change)
{
    return change->statement.object == SYNTAX_VIEW && change->statement.options.parallelism == 1 &&
           operator_plan_summary(change->plan)->is_changing;
}

/* Returns true if neither the target nor the state will differ from those of a new query. */
static bool corrects_all(const struct continuous_change *change)
{
    const struct operator_plan *plan = change->plan, *earlier = change->query->plan;
    const struct operator_summary *after = operator_plan_summary(plan);
    const struct syntax_options *options = &change->statement.options;
    const struct syntax_options *old = &change->query->definition->statement.options;
    bool has_same_columns = operator_plan_has_same_columns(plan, earlier);
    if (has_same_columns && has_same_rows(plan, earlier))
        return true;
    if (continuous_replace_rebuilds(change))
        return can_rebuild_all(change);
    /* Messages that have been sent are not rows of a target. */
    bool only_sends = !after->is_changing && (options->connector == SYNTAX_CONNECTOR_HTTP ||
                                              options->connector == SYNTAX_CONNECTOR_MQTT);
    if (only_sends && strcmp(after->kind, "pass") == 0)
        return true;
    if (!has_same_columns || !slice_equal(options->time_zone, old->time_zone) ||
        !operator_plan_has_same_state(plan, earlier))
        return false;
    if (strcmp(after->kind, "chain") == 0) /* it continues only with the same stages */
        return true;
    return only_sends || (after->can_restate && options->envelope != SYNTAX_ENVELOPE_DEBEZIUM);
}

/* A sink that follows a schema replaces itself, to add a column that earlier records lack. */
enum err continuous_replace_check_rows(struct continuous_change *change)
{
    if (change->statement.options.keeps_old_rows || change->request.addition ||
        corrects_all(change))
        return ERR_OK;
    return continuous_change_fail(
        change, ERR_INVALID,
        "This replacement would leave rows or state of the previous statement. Add the option "
        "keep_old_rows = true to keep them, or %s.",
        can_rebuild_all(change) ? "rebuild = true to compute all rows again"
        : change->statement.object == SYNTAX_VIEW
            ? "drop the view and create it again to compute all rows again"
            : "drop the sink and create it again with an empty target");
}

/* A reader keeps the types that the columns had when it was created. Earlier releases let a view
 * remove a column before its readers were replaced, so that is only a warning. */
static enum err readers_check(struct continuous_change *change)
{
    const struct continuous_query *view = change->query;
    list_for_each (node, &change->continuous->queries) {
        const struct continuous_query *reader = LIST_ENTRY(node, struct continuous_query, node);
        for (size_t i = 0; reader->plan && i < reader->definition->input_count; i++) {
            const char *column =
                slice_equal(reader->definition->inputs[i].stored, view->definition->target.stored)
                    ? operator_plan_lost_column(reader->plan, i, change->plan, view->plan)
                    : NULL;
            const char *name = (const char *)reader->definition->statement.name.data;
            if (column && query_fields_find(operator_plan_fields(change->plan), slice_text(column)))
                return continuous_change_fail(
                    change, ERR_INVALID,
                    "The query %s reads the column %s with its present type. Keep the type with "
                    "CAST, or drop that query first.",
                    name, column);
            if (column)
                diag_set(&change->result.message,
                         "The query %s reads the column %s, which is NULL from now on.", name,
                         column);
        }
    }
    return ERR_OK;
}

enum err continuous_replace_check(struct continuous_change *change)
{
    const struct continuous_definition *old = change->query->definition;
    const struct operator_summary *after = operator_plan_summary(change->plan);
    if (!change->query->plan || !slice_equal(change->statement.target, old->statement.target) ||
        change->statement.options.connector != old->statement.options.connector ||
        !slice_equal(change->statement.options.endpoint, old->statement.options.endpoint))
        return continuous_change_fail(change, ERR_INVALID, "%s Drop the query and create it again.",
                                      change->query->plan
                                          ? "A replacement must have the same target."
                                          : "The stored plan of the query is not loaded.");
    enum err err = change->statement.object == SYNTAX_VIEW ? readers_check(change) : ERR_OK;
    if (err || continuous_replace_rebuilds(change))
        return err ? err : rebuild(change);
    bool continues = operator_plan_continues(change->plan, change->query->plan);
    bool can_rebuild = !continuous_sink_of(old, NULL)->is_external;
    if (!continues && strcmp(after->kind, "chain") == 0)
        return continuous_change_fail(
            change, ERR_INVALID,
            "This query runs as a chain of stages, whose state depends on all of its SELECT. %s",
            can_rebuild ? "Add the option rebuild = true." : "Drop it and create it again.");
    if (!continues)
        return continuous_change_fail(
            change, ERR_INVALID,
            "A replacement continues with the state of the query, so it must have the same "
            "sources, window, keys and use of ttl, and no new aggregate. Drop the query and create "
            "it again%s.",
            can_rebuild ? ", or add the option rebuild = true" : "");
    change->draft.revision +=
        after->can_restate && !has_same_rows(change->plan, change->query->plan);
    return ERR_OK;
}
