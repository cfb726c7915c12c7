// Plans a view or a sink on a thread, and checks that it may be created.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "broker/mask.h"
#include "broker/mask_letters.h"
#include "sql/continuous/change.h"
#include "sql/continuous/follow.h"
#include "sql/continuous/port.h"
#include "sql/continuous/retention.h"
#include "sql/continuous/rights.h"
#include "sql/continuous/task.h"
#include "sql/continuous/trial.h"
#include "sql/frozen/frozen.h"
#include "sql/query/topic.h"

#define DELAY_VISITS_MAX 1000

static enum err fail_with_diag(struct continuous_change *change, enum err err)
{
    if (err == ERR_NO_MEMORY)
        return continuous_change_fail(change, err, "The server is low on memory. Try again later.");
    return continuous_change_fail(change, err, "%s", change->diag.text);
}

/* --- planning, on a thread -------------------------------------------------------------------- */

/* The topics that the statement names, opened as for an ad-hoc query by the same caller. */
struct planning {
    struct continuous_change *change;
    struct query_engine engine;
    bool uses_schemas;
    bool lacks_topic;
    struct continuous_follow_topic *typed;
};

static struct query_topic *topic_find(const struct planning *planning, struct slice name)
{
    struct query_topic *topic = planning->engine.topics;
    while (topic && !slice_equal(query_source_name(&topic->source), name))
        topic = topic->next;
    return topic;
}

static enum err topic_open(struct planning *planning, struct slice name, struct query_topic **out,
                           struct diag *diag)
{
    struct query_engine *engine = &planning->engine;
    enum query_source_status status = query_topic_open(engine, name, "", out);
    if (status == QUERY_SOURCE_UNKNOWN) {
        planning->lacks_topic = true;
        diag_set(diag, "There is no topic %.*s.", (int)name.size, (const char *)name.data);
        return ERR_INVALID;
    }
    if (status) {
        *diag = engine->meter->diag;
        return status == QUERY_SOURCE_FORBIDDEN    ? ERR_ACCESS
               : status == QUERY_SOURCE_UNREADABLE ? ERR_INVALID
                                                   : ERR_AGAIN;
    }
    (*out)->next = engine->topics;
    engine->topics = *out;
    return ERR_OK;
}

/* Returns the greatest delay of a view's sources, whose order it keeps unless it waits for the
 * watermark. Views can form many paths, so *left limits the visits. */
static int64_t delay_of(const struct continuous_query *view, size_t *left)
{
    const struct operator_summary *summary =
        view && view->plan ? operator_plan_summary(view->plan) : NULL;
    int64_t delay_ms = 0;
    for (size_t i = 0; summary && !summary->waits && i<summary->input_count && * left> 0; i++) {
        --*left;
        if (summary->inputs[i].is_table)
            continue;
        int64_t own_ms = summary->inputs[i].is_watermark_given
                             ? delay_of(continuous_find(view->continuous, CONTINUOUS_KEY_QUERY,
                                                        view->definition->inputs[i].stored),
                                        left)
                             : operator_plan_delay(view->plan, i);
        delay_ms = MAX(delay_ms, own_ms);
    }
    return delay_ms;
}

/* Returns the source as this query reads it, or NULL if out of memory. */
static const struct syntax_statement *source_for(struct continuous_change *change,
                                                 const struct continuous_query *source)
{
    struct syntax_statement *copy = arena_alloc(&change->arena, sizeof(*copy));
    if (copy) {
        *copy = source->definition->statement;
        copy->options.has_strict_types = change->statement.options.dialect == SYNTAX_POSTGRES;
    }
    return copy;
}

static enum err describe(void *arg, struct slice name, struct operator_topic *out,
                         struct diag *diag)
{
    struct planning *planning = arg;
    const struct continuous *continuous = planning->change->continuous;
    struct query_topic *opened = topic_find(planning, name);
    enum err err = opened ? ERR_OK : topic_open(planning, name, &opened, diag);
    if (err)
        return err;
    const struct broker_topic *topic = opened->source.topic;
    if (slice_equal_text(topic->name, "__transaction_state")) {
        diag_set(diag, "A query cannot read __transaction_state, because each step writes to it.");
        return ERR_INVALID;
    }
    if (continuous->shared && broker_query_names_has(topic->name)) {
        diag_set(diag, "A query cannot read the topics in which queries are stored.");
        return ERR_INVALID;
    }
    const struct continuous_query *source =
        continuous_find(continuous, CONTINUOUS_KEY_SOURCE, topic->name);
    const struct continuous_query *view = continuous_view_of(continuous, topic);
    if (source && source->definition->is_unreadable) {
        diag_set(diag, "The source %.*s cannot be used. " CONTINUOUS_UNREADABLE, (int)name.size,
                 (const char *)name.data);
        return ERR_INVALID;
    }
    if (view && !view->plan) {
        diag_set(diag, "The view %.*s has not started.", (int)name.size, (const char *)name.data);
        return ERR_AGAIN;
    }
    *out = (struct operator_topic){.name = query_source_name(&opened->source),
                                   .source = source ? source_for(planning->change, source) : NULL,
                                   .view = view ? view->plan : NULL,
                                   .delay_ms = delay_of(view, &(size_t){DELAY_VISITS_MAX}),
                                   .sample = &opened->fields};
    if (source && !out->source)
        return ERR_NO_MEMORY;
    return planning->uses_schemas ? continuous_follow_plan_describe(planning->change, opened,
                                                                    &planning->typed, out, diag)
                                  : ERR_OK;
}

/* Finds the first record of a partition whose timestamp is not before the option start. */
static enum err start_find(struct continuous_change *change, const struct query_source *source,
                           size_t partition, int64_t *out)
{
    const struct query_span *span = &source->spans[partition];
    const struct query_reader_options options = {
        .source = source,
        .meter = &change->job.meter,
        .partition = (int32_t)partition,
        .range = {span->low, span->high, change->statement.options.start_ms}};
    struct query_reader reader;
    enum err err = query_reader_open(&reader, &options);
    if (!err)
        err = query_reader_next(&reader);
    *out = err ? span->high : reader.offset;
    query_reader_close(&reader);
    change->diag = change->job.meter.diag;
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* The start is fixed now, so that no record is missed that arrives after the answer. */
static enum err input_fill(struct continuous_change *change, const struct query_source *source,
                           bool is_table, struct continuous_topic *out)
{
    enum syntax_start start = is_table ? SYNTAX_EARLIEST : change->statement.options.start;
    out->id = source->topic->id;
    out->start_count = start == SYNTAX_EARLIEST ? 0 : source->topic->partition_count;
    out->starts = arena_alloc_array(&change->arena, out->start_count, sizeof(*out->starts));
    if (!out->starts || !continuous_definition_name(out, source->topic->name, &change->arena))
        return ERR_NO_MEMORY;
    enum err err = ERR_OK;
    for (size_t i = 0; i < out->start_count && !err; i++) {
        out->starts[i] = source->spans[i].high;
        if (start == SYNTAX_AT_TIME)
            err = start_find(change, source, i, &out->starts[i]);
    }
    return err;
}

static enum err inputs_fill(const struct planning *planning)
{
    struct continuous_change *change = planning->change;
    struct continuous_definition *draft = &change->draft;
    const struct operator_summary *summary = operator_plan_summary(change->plan);
    draft->input_count = summary->input_count;
    draft->inputs = arena_alloc_array(&change->arena, draft->input_count, sizeof(*draft->inputs));
    draft->partition_count = 1;
    struct query_topic *topics[OPERATOR_INPUTS_MAX];
    enum err err = draft->inputs ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < draft->input_count && !err; i++) {
        const struct operator_input *input = &summary->inputs[i];
        const struct query_topic *topic = topics[i] = topic_find(planning, input->name);
        CHECK(topic);
        if (!summary->is_ordered &&
            (!input->is_table || (input->is_stored && summary->is_changing)))
            draft->partition_count =
                MAX(draft->partition_count, (int32_t)topic->source.topic->partition_count);
        err = input_fill(change, &topic->source, input->is_table, &draft->inputs[i]);
        if (!err && change->query)
            err = continuous_replace_input(change, &topic->source, i);
    }
    if (!err && change->needs_trial)
        change->trial_age_ms = continuous_trial_age_ms(change, topics);
    return err;
}

/* A statement gets the types of schemas only if it needs them, because they change the results of
 * some expressions. */
static enum err plan_make(struct planning *planning, const struct operator_plan_request *request,
                          struct syntax_error *error)
{
    struct continuous_change *change = planning->change;
    const struct continuous_sink_ops *sink = continuous_sink_of(&change->draft, NULL);
    planning->uses_schemas = continuous_follow_plan_is_kept(change);
    enum err err = operator_plan_new(request, &change->plan, error);
    if (planning->uses_schemas || request->meter->err || !sink->needs_schemas ||
        !sink->needs_schemas(change, err))
        return err;
    operator_plan_free(change->plan);
    change->plan = NULL;
    planning->uses_schemas = true;
    return operator_plan_new(request, &change->plan, error);
}

/* A replacement that keeps the state also keeps its fingerprint, unless that state is as valid as
 * if this server had computed it. */
static enum err library_record(struct continuous_change *change)
{
    const struct continuous_query *query = change->query;
    enum operator_library_verdict verdict = OPERATOR_LIBRARY_VALID;
    if (query && query->plan && !continuous_replace_rebuilds(change) &&
        continuous_definition_check_library(query->definition, query->plan,
                                            &change->continuous->options, &verdict, NULL))
        return ERR_NO_MEMORY;
    if (verdict == OPERATOR_LIBRARY_VALID)
        change->draft.library = operator_library_probe();
    return ERR_OK;
}

static void error_report(const struct planning *planning, struct syntax_error *error)
{
    struct continuous_change *change = planning->change;
    size_t start = (size_t)(change->statement.select.data - change->statement.text.data);
    if (error->offset != SIZE_MAX && error->offset >= start) {
        error->offset -= start;
        syntax_views_locate(&planning->engine.views, &error->offset, &error->diag);
        error->offset += start;
    }
    change->diag = error->diag;
    change->result.offset = error->offset;
    change->result.fault = planning->lacks_topic ? SYNTAX_FAULT_NO_TABLE : error->fault;
}

/* The plan has the expanded statement, and the definition the one that the user wrote. */
static enum err plan_expanded(struct planning *planning, const struct syntax_statement *expanded)
{
    struct continuous_change *change = planning->change;
    struct continuous_job *job = &change->job;
    const struct continuous_sink_ops *sink = continuous_sink_of(&change->draft, NULL);
    bool keeps_state = change->query && !continuous_replace_rebuilds(change);
    const struct operator_plan_request request = {
        .statement = expanded,
        .describe = describe,
        .arg = planning,
        .meter = &job->meter,
        .frozen = frozen_plan,
        .earlier = keeps_state ? change->query->plan : NULL,
        .earlier_meaning = keeps_state && change->query->definition->has_meaning
                               ? &change->query->definition->meaning
                               : NULL,
        .meaning = PLAN_MEANING_NEWEST};
    struct syntax_error error = {0};
    enum err err = plan_make(planning, &request, &error);
    if (!err) {
        change->draft.meaning = operator_plan_summary(change->plan)->meaning;
        change->draft.has_meaning = change->draft.meaning < PLAN_MEANING_COUNT;
    }
    if (err) {
        error_report(planning, &error);
    } else if (!keeps_state) {
        err = inputs_fill(planning);
    } else if (change->query->plan) {
        err = operator_plan_inherit(&change->plan, change->query->plan, &job->meter);
        change->diag = job->meter.diag;
    }
    if (!err)
        err = library_record(change);
    return !err && sink->planned ? sink->planned(change, planning->typed) : err;
}

static enum err plan_run(struct continuous_job *job)
{
    struct continuous_change *change = CONTAINER_OF(job, struct continuous_change, job);
    struct planning planning = {.change = change,
                                .engine = {.options = change->continuous->threads.host.options,
                                           .replies = job->replies,
                                           .meter = &job->meter,
                                           .typed_output = change->statement.options.typed_output,
                                           .caller = &change->caller}};
    struct syntax_statement expanded;
    enum err err = continuous_plain_expand(change, &planning.engine, &change->statement, &expanded);
    /* The samples of topics must not depend on the dialect. source_for() applies it. */
    planning.engine.dialect = SYNTAX_SQLITE;
    if (!err)
        err = plan_expanded(&planning, &expanded);
    arena_deinit(&planning.engine.arena);
    continuous_follow_plan_release(planning.typed);
    while (planning.engine.topics) {
        struct query_topic *topic = planning.engine.topics;
        planning.engine.topics = topic->next;
        query_topic_close(topic);
    }
    return err;
}

/* --- the topics that the query writes --------------------------------------------------------- */

static struct uuid id_new(struct core *core)
{
    struct os *os = core_os(core);
    uint8_t random[16];
    os->ops->random(os, random, sizeof(random));
    return uuid_from_random(random);
}

/* Names a topic that the query will create, and chooses its id. */
static enum err topic_reserve(struct continuous_change *change, struct slice name,
                              const char *advice, struct continuous_topic *out)
{
    struct core *core = change->continuous->core;
    enum err err = continuous_change_name(change, name, out);
    if (!err)
        err = continuous_change_authorize(change, SECURITY_ACL_CREATE, out);
    if (!err && broker_topic_find(core, BROKER_SCOPE_BOTH, out->stored)) {
        change->result.fault = SYNTAX_FAULT_EXISTS;
        err = continuous_change_fail(change, ERR_INVALID, "The topic %s already exists. %s",
                                     out->name, advice);
    }
    out->id = id_new(core);
    return err;
}

enum err continuous_create_dead_topic(struct continuous_change *change)
{
    struct continuous_definition *draft = &change->draft;
    char name[BROKER_TOPIC_NAME_SIZE_MAX + sizeof(BROKER_MASK_LETTERS_SUFFIX)];
    if (draft->statement.options.on_error != SYNTAX_DEAD_LETTER ||
        broker_topic_find_id(change->continuous->core, BROKER_SCOPE_BOTH, &draft->dead.id))
        return ERR_OK;
    (void)snprintf(name, sizeof(name), "%s" BROKER_MASK_LETTERS_SUFFIX,
                   (const char *)draft->statement.name.data);
    if (draft->phase == CONTINUOUS_READY)
        draft->phase = CONTINUOUS_REPAIRING;
    return topic_reserve(change, slice_text(name),
                         "The query needs this name for its dead letters: delete the topic, or "
                         "set on_error to 'skip' or 'pause'.",
                         &draft->dead);
}

/* Chooses the id and the hidden name of a topic that only the query's tasks use. */
static bool hidden_reserve(struct continuous_change *change, const char *suffix,
                           struct continuous_topic *out)
{
    char state[CONTINUOUS_PORT_NAME_SIZE], name[2 * CONTINUOUS_PORT_NAME_SIZE];
    out->id = id_new(change->continuous->core);
    (void)continuous_port_state_name(change->continuous, &change->draft.state.id, state);
    (void)snprintf(name, sizeof(name), "%s%s", state, suffix);
    return continuous_definition_name(out, slice_text(name), &change->arena);
}

static enum err topics_choose(struct continuous_change *change)
{
    struct continuous_definition *draft = &change->draft;
    draft->phase = CONTINUOUS_CREATING;
    /* The time exceeds the numbers of dropped queries, which a restart forgets. */
    draft->serial = MAX(draft->created_ms, change->continuous->serial + 1);
    if (!hidden_reserve(change, "", &draft->state) ||
        (operator_plan_summary(change->plan)->is_split &&
         !hidden_reserve(change, ".by-key", &draft->by_key)))
        return fail_with_diag(change, ERR_NO_MEMORY);
    if (change->statement.object == SYNTAX_SINK)
        return continuous_sink_of(draft, NULL)->resolve(change);
    return topic_reserve(change, change->statement.name,
                         "A view creates its own topic; CREATE SINK writes to an existing one.",
                         &draft->target);
}

/* --- checks ----------------------------------------------------------------------------------- */

static bool feeds(const struct continuous_definition *writer,
                  const struct continuous_definition *reader)
{
    bool is_readable = continuous_sink_of(writer, NULL)->is_readable;
    for (size_t i = 0; i < reader->input_count; i++)
        if ((is_readable && slice_equal(reader->inputs[i].stored, writer->target.stored)) ||
            slice_equal(reader->inputs[i].stored, writer->dead.stored))
            return true;
    return false;
}

/* Follows the draft's output through the other queries, breadth first. */
static enum err check_cycles(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    const struct continuous_definition **reached =
        arena_alloc_array(&change->arena, continuous->by_key.count + 1, sizeof(void *));
    size_t count = 0;
    if (!reached)
        return fail_with_diag(change, ERR_NO_MEMORY);
    reached[count++] = &change->draft;
    list_for_each (node, &continuous->queries)
        LIST_ENTRY(node, struct continuous_query, node)->is_reached = false;
    for (size_t i = 0; i < count; i++) {
        if (feeds(reached[i], &change->draft))
            return continuous_change_fail(
                change, ERR_INVALID, "The query would form a cycle: it would read what %s writes.",
                (const char *)reached[i]->statement.name.data);
        list_for_each (node, &continuous->queries) {
            struct continuous_query *other = LIST_ENTRY(node, struct continuous_query, node);
            if (other->is_reached || !feeds(reached[i], other->definition))
                continue;
            other->is_reached = true;
            reached[count++] = other->definition;
        }
    }
    return ERR_OK;
}

static enum err check_rights(struct continuous_change *change)
{
    const struct continuous *continuous = change->continuous;
    struct continuous_definition *draft = &change->draft;
    if (continuous_rights_check(continuous, draft, &change->caller, &change->diag) ||
        continuous_rights_check_masks(continuous, draft, change->plan, &change->caller,
                                      &change->diag))
        return fail_with_diag(change, ERR_ACCESS);
    return ERR_OK;
}

static enum err check(struct continuous_change *change)
{
    struct continuous_definition *draft = &change->draft;
    /* A replacement inherits the state, and with it the masks under which the query was created. */
    bool inherits = change->query && !continuous_replace_rebuilds(change);
    for (size_t i = 0; !inherits && i < draft->input_count; i++)
        draft->inputs[i].mask =
            broker_mask_find(change->continuous->core, &change->caller, draft->inputs[i].stored);
    draft->plan = operator_plan_saved(change->plan);
    enum err err = change->query ? continuous_replace_check(change) : topics_choose(change);
    if (!err)
        err = continuous_create_dead_topic(change);
    if (!err)
        err = check_rights(change);
    if (!err)
        err = continuous_sink_find(change->continuous->core, &change->draft)->check(change);
    for (size_t i = 0; i < change->draft.input_count && !err; i++)
        err = continuous_change_check_shared(change, &change->draft.inputs[i]);
    if (!err)
        err = check_cycles(change);
    return !err && change->query ? continuous_replace_check_rows(change) : err;
}

static void explain(struct continuous_change *change)
{
    const struct operator_summary *summary = operator_plan_summary(change->plan);
    struct continuous_result *result = &change->result;
    struct text *line = &change->value;
    result->plan = arena_alloc_array(&change->arena, summary->property_count, sizeof(struct slice));
    bool is_whole = result->plan != NULL;
    for (size_t i = 0; i < summary->property_count && is_whole; i++) {
        text_clear(line);
        text_add_format(line, "%s: %s", summary->properties[i].name, summary->properties[i].value);
        result->plan[result->plan_count++] = arena_copy(&change->arena, text_slice(line));
        is_whole = !line->failed && result->plan[i].data;
    }
    if (!is_whole)
        (void)fail_with_diag(change, ERR_NO_MEMORY);
}

static void plan_done(struct continuous_job *job, enum err err)
{
    struct continuous_change *change = CONTAINER_OF(job, struct continuous_change, job);
    if (err) {
        (void)fail_with_diag(change, err);
    } else if (change->statement.is_explain) {
        explain(change);
    } else if (check(change) == ERR_OK) {
        const char *note = operator_plan_summary(change->plan)->note;
        if (!change->result.message.text[0])
            diag_set(&change->result.message, "%s", note ? note : "");
        continuous_sink_of(&change->draft, NULL)->create(change);
        return;
    }
    continuous_change_end(change);
}

void continuous_create_begin(struct continuous_change *change)
{
    change->needs_trial = continuous_retention_needs_trial(change);
    change->trial_age_ms = 0;
    change->job.run = plan_run;
    change->job.done = plan_done;
    continuous_change_submit(change);
}
