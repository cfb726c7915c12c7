// Checks that a materialized view or a sink may be dropped, and chooses the topics that go with it.
// SPDX-License-Identifier: Apache-2.0
#include "broker/mask_letters.h"
#include "sql/continuous/change.h"
#include "sql/continuous/rights.h"

static bool reads(const struct continuous_definition *query, const struct continuous_topic *topic)
{
    for (size_t i = 0; query->phase != CONTINUOUS_DROPPING && i < query->input_count; i++)
        if (slice_equal(query->inputs[i].stored, topic->stored))
            return true;
    return false;
}

/* Returns a query that reads the topic, or NULL. */
static const struct continuous_definition *reader_of(struct continuous *continuous,
                                                     const struct continuous_topic *topic)
{
    list_for_each (node, &continuous->queries) {
        const struct continuous_definition *other =
            LIST_ENTRY(node, struct continuous_query, node)->definition;
        if (reads(other, topic))
            return other;
    }
    return NULL;
}

/* Gives the draft a readable statement, of which dropping needs only the name and the number of
 * tasks. Topics that the record does not identify are left alone. */
static enum err prepare_unreadable(struct continuous_change *change)
{
    struct continuous_definition *draft = &change->draft;
    if (!draft->state.stored.data) {
        diag_set(&change->result.message, "Its topics are not known, and remain.");
        change->is_removing = true;
        return ERR_OK;
    }
    const struct broker_topic *state =
        broker_topic_find_id(change->continuous->core, BROKER_SCOPE_CLUSTER, &draft->state.id);
    uint32_t count = state ? state->partition_count / (draft->by_key.stored.data ? 2 : 1) : 1;
    bool is_view = draft->statement.object == SYNTAX_VIEW;
    text_clear(&change->value);
    text_add_format(&change->value, "CREATE %s \"%s\"%s WITH (parallelism = %u) AS SELECT 1",
                    is_view ? "MATERIALIZED VIEW" : "SINK",
                    (const char *)draft->statement.name.data, is_view ? "" : " INTO unknown",
                    MAX(MIN(count, (uint32_t)SYNTAX_PARALLELISM_MAX), 1u));
    draft->statement.text = arena_copy(&change->arena, text_slice(&change->value));
    return change->value.failed || !draft->statement.text.data
               ? continuous_change_fail_for_memory(change)
               : ERR_OK;
}

/* Returns true if dropping the view would delete a topic that the query reads. */
static bool depends(const struct continuous_query *query, const struct continuous_query *view)
{
    const struct continuous_topic *target = &view->definition->target;
    return reads(query->definition, target) &&
           broker_topic_find_id(view->continuous->core, BROKER_SCOPE_BOTH, &target->id);
}

/* Sets out to a view without readers that depends on the given one, which may be that view itself.
 * It checks all dependent queries first, so that a refusal leaves every one in place. The depth is
 * at most CONTINUOUS_DEFINITIONS_MAX, because queries form no cycle. */
static enum err last_reader_find(struct continuous_change *change, struct continuous_query *view,
                                 struct continuous_query **out)
{
    const struct continuous_definition *definition = view->definition;
    view->is_reached = true;
    if (definition->statement.object == SYNTAX_SINK)
        return continuous_change_fail(change, ERR_INVALID,
                                      "The sink %s depends on this view, and CASCADE drops no "
                                      "sink. Drop it first.",
                                      (const char *)definition->statement.name.data);
    enum err err = continuous_change_authorize(change, SECURITY_ACL_DELETE, &definition->target);
    list_for_each (node, &change->continuous->queries) {
        struct continuous_query *other = LIST_ENTRY(node, struct continuous_query, node);
        if (!err && !other->is_reached && depends(other, view))
            err = last_reader_find(change, other, out);
    }
    *out = *out ? *out : view;
    return err;
}

/* Turns the change into a part that drops one dependent view, if there is any. */
static enum err cascade(struct continuous_change *change)
{
    struct continuous_query *last = NULL;
    list_for_each (node, &change->continuous->queries)
        LIST_ENTRY(node, struct continuous_query, node)->is_reached = false;
    enum err err = last_reader_find(change, change->query, &last);
    if (err || last == change->query)
        return err;
    change->has_more = true;
    change->draft = *last->definition;
    return continuous_change_select(change, CONTINUOUS_KEY_QUERY, change->draft.target.stored);
}

enum err continuous_drop_prepare(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    struct continuous_definition *draft = &change->draft;
    if (change->statement.cascades && change->statement.object == SYNTAX_VIEW && cascade(change))
        return change->result.err;
    bool has_topic = broker_topic_find_id(continuous->core, BROKER_SCOPE_BOTH, &draft->target.id);
    const struct continuous_definition *reader =
        has_topic ? reader_of(continuous, &draft->target) : NULL;
    if (reader)
        return continuous_change_fail(change, ERR_INVALID,
                                      "The %s %s reads this view and must be dropped first.",
                                      continuous_change_noun(reader->statement.object),
                                      (const char *)reader->statement.name.data);
    bool can_delete = broker_settings_now(continuous->core)->delete_topic_enable;
    const struct broker_topic *letters =
        broker_topic_find_id(continuous->core, BROKER_SCOPE_BOTH, &draft->dead.id);
    bool keeps_letters = draft->dead.stored.data &&
                         (reader_of(continuous, &draft->dead) ||
                          !continuous_rights_allows(continuous, &change->caller,
                                                    SECURITY_ACL_DELETE, draft->dead.stored));
    bool letters_remain = letters && (keeps_letters || !can_delete);
    if (letters_remain && broker_mask_letters_needs_query(continuous->core, letters))
        return continuous_change_fail(
            change, ERR_INVALID,
            "The topic %s would remain without the protection of its source's mask. First delete "
            "it, or set " BROKER_MASK_LETTERS_SETTINGS ".",
            draft->dead.name);
    if (keeps_letters) {
        diag_set(&change->result.message, "The topic %s remains.", draft->dead.name);
        draft->dead = (struct continuous_topic){0};
    }
    draft->phase = CONTINUOUS_DROPPING;
    return draft->is_unreadable ? prepare_unreadable(change) : ERR_OK;
}
