// Keeps the topic __queries of a standalone server usable by version 0.3.
// SPDX-License-Identifier: Apache-2.0
//
// That version takes a record that it cannot parse for damage, and pauses each query whose
// definition precedes it. Such a record stays in the topic after DROP or OR REPLACE. When the last
// newer definition is gone, the others are therefore appended again, before the statement is
// answered. Their tasks keep running. In a cluster, 0.3 ignores the record.
#include "sql/continuous/change.h"

void continuous_downgrade_note(struct continuous_query *query,
                               const struct continuous_definition *definition)
{
    query->continuous->newer_count += !continuous_definition_is_legacy(definition);
    query->newer_count = query->continuous->newer_count;
}

static bool are_all_legacy(struct continuous *continuous)
{
    list_for_each (node, &continuous->queries)
        if (!continuous_definition_is_legacy(
                LIST_ENTRY(node, struct continuous_query, node)->definition))
            return false;
    return true;
}

/* Continues after the last copy; no other change runs meanwhile. A copy would confirm a definition
 * that precedes real damage, so that one is left out. */
static struct continuous_query *distrusted_find(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    struct list *node = change->copied ? change->copied : &continuous->queries;
    bool is_first = !change->copied;
    change->copied = NULL;
    while ((node = node->next) != &continuous->queries) {
        struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        if (query->newer_count == continuous->newer_count ||
            query->damage != continuous_damage(continuous))
            continue;
        if (is_first && !are_all_legacy(continuous))
            return NULL;
        change->copied = node;
        return query;
    }
    return NULL;
}

static void copy_done(struct broker_call *call)
{
    struct continuous_change *change = CONTAINER_OF(call, struct continuous_change, append.call);
    struct continuous *continuous = change->continuous;
    buf_unref(change->append.batch.buf);
    if (call->err) {
        log_warn(
            core_logger(continuous->core), "continuous",
            "cannot store the definitions again: %s; restart the server before a downgrade to 0.3",
            err_text(call->err));
        list_for_each (node, &continuous->queries)
            LIST_ENTRY(node, struct continuous_query, node)->newer_count = continuous->newer_count;
    }
    continuous_settle(change);
}

bool continuous_downgrade_prepare(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    struct continuous_query *query = continuous->newer_count == 0 ? NULL : distrusted_find(change);
    if (!query)
        return false;
    query->newer_count = continuous->newer_count;
    text_clear(&change->value);
    continuous_definition_encode(query->definition, &change->value);
    const struct build_record record = {.timestamp_ms = core_wall_ms(continuous->core),
                                        .key = query->key,
                                        .value = text_slice(&change->value)};
    change->append = (struct broker_append){.call.done = copy_done};
    if (change->value.failed)
        broker_call_fail(continuous->core, &change->append.call, ERR_NO_MEMORY);
    else
        statelog_append(&continuous->log, 0, &record, &change->append);
    return true;
}
