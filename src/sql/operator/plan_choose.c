// Chooses the plan of a new query, or of a replacement.
// SPDX-License-Identifier: Apache-2.0
//
// Take "SELECT shop, sum(total) FROM orders GROUP BY shop":
//
// 1. The SELECT is bound with the newest meaning.
// 2. plan_fast.c finds that a fold can run it. If orders had a primary key, that would fail, and
//    the query would become a chain. Only a chain's refusal reaches the user, because a chain can
//    run the most forms, and so knows the nearest one that works.
// 3. The stages of a chain are built even for the fold, because they give the warnings.
// 4. If the query replaces one whose state this plan cannot continue, steps 1 to 3 are repeated
//    with each earlier meaning.
//
// This file itself refuses two things: a SELECT whose plan would be too large to store, and
// EMIT ON WINDOW CLOSE in a query that would not wait.
#include "sql/match/match.h"
#include "sql/operator/plan.h"

#define KEEPS_MEANING(release)                                                                     \
    "The query keeps the meaning of version " release                                              \
    ", on which its state depends. The option rebuild = true applies the corrections of later "    \
    "versions."

static enum err refuse(struct syntax_error *error, const char *message)
{
    diag_set(&error->diag, "%s", message);
    error->offset = SIZE_MAX;
    error->fault = SYNTAX_FAULT_OTHER;
    return ERR_INVALID;
}

static enum err plan_bound(struct operator_binding *binding, int64_t version,
                           struct operator_plan **out, struct syntax_error *error)
{
    const struct operator_plan_request *request = binding->request;
    struct operator_planner planner = {.request = request,
                                       .binding = binding,
                                       .frozen = request->frozen,
                                       .meter = request->meter,
                                       .version = version};
    return operator_plan_make(&planner, request->statement->text, out, error);
}

/* The version decides the layout of the state, so a replacement keeps it. */
static enum err plan_chain(struct operator_binding *binding, struct operator_plan **out,
                           struct syntax_error *error)
{
    const struct operator_plan_request *request = binding->request;
    bool is_old = request->earlier ? request->earlier->version < OPERATOR_PLAN_FUSED
                                   : !plan_has(&binding->bound, PLAN_FUSED_STAGES);
    enum err err = operator_plan_bind_chain(binding, error);
    return err ? err
               : plan_bound(binding, is_old ? OPERATOR_PLAN_STAGED : OPERATOR_PLAN_FUSED, out,
                            error);
}

/* Returns true if the plan reads a whole table for each record. */
static bool scans_table(const struct operator_plan *plan)
{
    for (size_t i = 0; i < plan->chain.stage_count; i++) {
        const struct plan_stage *stage = &plan->chain.stages[i];
        if (stage->kind == PLAN_JOIN && stage->is_lookup && stage->key_count == 0)
            return true;
    }
    for (size_t i = 0; i < plan->summary.input_count && plan->kind != OPERATOR_CHAIN; i++)
        if (plan->summary.inputs[i].is_table && plan->sources[i].probe_count == 0)
            return true;
    return false;
}

static bool joins_debezium(const struct operator_plan *plan)
{
    for (size_t i = 0; i < plan->summary.input_count; i++)
        if (plan->summary.inputs[i].is_table &&
            plan->sources[i].fields.envelope == SYNTAX_ENVELOPE_DEBEZIUM)
            return true;
    return false;
}

/* Only a chain indexes a table by an expression, and continues after every truncate event. The plan
 * stays if no chain can do better. */
static void plan_improve(struct operator_binding *binding, struct operator_plan **plan)
{
    const struct operator_plan_request *request = binding->request;
    struct operator_plan *chain = NULL;
    struct syntax_error error;
    /* A chain would write only the known fields of a record that must be copied. */
    if ((*plan)->is_copy && plan_has(&binding->bound, PLAN_WHOLE_COPIES))
        return;
    /* A chain would also choose other partitions than version 0.4 has for a parallel pass. */
    if ((*plan)->kind == OPERATOR_PASS && request->statement->options.parallelism > 1)
        return;
    if (request->earlier || !(scans_table(*plan) || joins_debezium(*plan)) ||
        plan_chain(binding, &chain, &error))
        return;
    bool is_better = (!scans_table(chain) || (scans_table(*plan) && joins_debezium(*plan))) &&
                     chain->summary.is_changing == (*plan)->summary.is_changing;
    operator_plan_free(is_better ? *plan : chain);
    *plan = is_better ? chain : *plan;
}

/* Only the frozen planner keeps the state of its plans. */
static int64_t operator_version(const struct operator_binding *binding)
{
    const struct operator_plan_request *request = binding->request;
    if (!request->earlier || request->earlier->version > OPERATOR_PLAN_TYPED)
        return OPERATOR_PLAN_FAST;
    return binding->is_extended ? OPERATOR_PLAN_TYPED : 1;
}

/* A chain runs every query that no cheaper operator can, and gives the reason for a refusal. */
static enum err plan_choose(struct operator_binding *binding, struct operator_plan **out,
                            struct syntax_error *error)
{
    const struct operator_plan *earlier = binding->request->earlier;
    if (binding->bound.match_count > 0)
        return plan_chain(binding, out, error);
    enum err err = plan_bound(binding, operator_version(binding), out, error);
    bool is_misfit =
        binding->request->needs_stages || (earlier && earlier->kind == OPERATOR_CHAIN) ||
        operator_plan_is_misfit(&binding->bound.tree) || binding->bound.has_random_column ||
        binding->request->statement->options.envelope == SYNTAX_ENVELOPE_DEBEZIUM;
    /* Only a chain knows all columns of its key, which a table needs. */
    is_misfit |= !err && (*out)->summary.is_changing &&
                 binding->request->statement->options.connector == SYNTAX_CONNECTOR_POSTGRES;
    if (!err && !is_misfit)
        plan_improve(binding, out);
    /* A chain takes a query that the cheaper operators refuse or would get wrong. */
    bool needs_chain = err == ERR_INVALID || (err == ERR_OK && is_misfit);
    if (!needs_chain)
        return err;
    operator_plan_free(*out);
    *out = NULL;
    /* An error that the meter has recorded would recur. */
    if (binding->request->meter->err)
        return binding->request->meter->err;
    return plan_chain(binding, out, error);
}

static bool has_clock(const struct plan_chain *chain)
{
    for (size_t i = 0; i < chain->stage_count; i++)
        if (chain->stages[i].kind == PLAN_CLOCK)
            return true;
    return false;
}

/* Only a chain evaluates a condition again while its group stays the same. The plan stays if a
 * chain refuses an option, because earlier releases accepted the statement. */
static void clock_adopt(struct operator_binding *binding, struct operator_plan **plan)
{
    struct operator_plan *chain = NULL;
    struct syntax_error unused;
    if (plan_chain(binding, &chain, &unused)) {
        (*plan)->summary.note = "With ttl or parallelism, a condition with now() is evaluated only "
                                "when a record changes its group.";
        return;
    }
    operator_plan_free(*plan);
    *plan = chain;
}

/* The stages give the warnings, and check that _key keeps the rows of a view apart. Their other
 * refusals do not count, because the other operators have always had a few further forms. */
static enum err stages_consult(struct operator_binding *binding, struct operator_plan **plan,
                               struct syntax_error *error)
{
    const struct operator_summary *summary = &(*plan)->summary;
    bool has_key = false;
    for (size_t i = 0; i < (*plan)->column_count; i++)
        has_key |= (*plan)->columns[i].role == OPERATOR_KEY;
    has_key &= summary->is_changing && (*plan)->statement.object == SYNTAX_VIEW;
    enum err err = operator_plan_bind_chain(binding, error);
    const struct plan_chain *chain = &binding->chain;
    if (!err && summary->is_changing && has_clock(chain) &&
        plan_has(&binding->bound, PLAN_CLOCK_HAVING)) {
        clock_adopt(binding, plan);
        return ERR_OK;
    }
    if (chain->note && (has_key || !summary->is_changing))
        (*plan)->summary.note = chain->note;
    if ((*plan)->version != OPERATOR_PLAN_FAST || !has_key) {
        bool is_tolerated = err == ERR_INVALID && !(has_key && chain->has_lossy_key);
        return is_tolerated ? ERR_OK : err;
    }
    if (err || chain->stages[chain->stage_count - 1].is_changing)
        return err;
    /* The stages append the groups of a GROUP BY without aggregates, and need no unique key. */
    operator_plan_free(*plan);
    *plan = NULL;
    return plan_chain(binding, plan, error);
}

/* EMIT FINAL is true of any row that never changes, but this spelling promises a wait. */
static bool lacks_window(const struct operator_plan *plan)
{
    const struct syntax_statement *statement = &plan->statement;
    const uint8_t *end = statement->select.data + statement->select.size;
    struct slice rest =
        slice_make(end, statement->text.size - (size_t)(end - statement->text.data));
    (void)syntax_token_next(&rest);
    struct syntax_token second = syntax_token_next(&rest);
    return statement->emit == SYNTAX_EMIT_FINAL && syntax_token_is(&second, "ON") &&
           !plan->summary.uses_watermark;
}

/* Whether the query writes a row when the time for its partner has passed. */
static bool awaits_absence(const struct plan_chain *chain)
{
    for (size_t i = 0; i < chain->stage_count; i++) {
        const struct plan_stage *stage = &chain->stages[i];
        if (stage->kind == PLAN_MATCH && stage->match->rows == SYNTAX_ROWS_TIMEOUTS)
            return true;
        if (stage->kind == PLAN_JOIN && stage->join == PLAN_ANTI && stage->time[0].column >= 0 &&
            stage->time[1].column >= 0)
            return true;
    }
    return false;
}

/* Neither value of on_idle is safe for an alert: one omits it, and the other may send a false one.
 */
static enum err absence_check(const struct operator_binding *binding, struct operator_plan *plan,
                              struct syntax_error *error)
{
    const struct syntax_options *options = &plan->statement.options;
    if (options->has_on_idle || options->advances_when_idle ||
        !awaits_absence(plan->kind == OPERATOR_CHAIN ? &plan->chain : &binding->chain))
        return ERR_OK;
    if (options->connector == SYNTAX_CONNECTOR_HTTP || options->connector == SYNTAX_CONNECTOR_MQTT)
        return refuse(error, "A sink that reports an absence needs the option on_idle. With "
                             "'advance' the clock proves an absence while the whole input is "
                             "silent, and a stalled producer causes false rows. With 'wait' only "
                             "later records prove it.");
    if (!plan->summary.note)
        plan->summary.note = "Only later records prove an absence, so no row appears while the "
                             "whole input is silent. With on_idle = 'advance' the clock decides "
                             "then, and a stalled producer causes false rows.";
    return ERR_OK;
}

static enum err plan_new(struct operator_binding *binding, struct operator_plan **out,
                         struct syntax_error *error)
{
    const struct operator_plan_request *request = binding->request;
    struct operator_plan *plan = NULL;
    enum err err = operator_plan_bind(binding, request->statement, error);
    if (!err)
        err = plan_choose(binding, &plan, error);
    if (!err && !plan->summary.note)
        plan->summary.note = binding->bound.warning;
    if (!err && plan->kind != OPERATOR_CHAIN)
        err = stages_consult(binding, &plan, error);
    if (!err)
        err = absence_check(binding, plan, error);
    if (!err && plan_has(&binding->bound, PLAN_WINDOW_CLOSE) && lacks_window(plan))
        err = refuse(error, "The query has no window, so its rows would be written at once. Remove "
                            "EMIT ON WINDOW CLOSE, or add ORDER BY on the column of the WATERMARK "
                            "to wait for it.");
    arena_deinit(&binding->arena);
    if (err)
        operator_plan_free(plan);
    else
        *out = plan;
    return err;
}

static enum err plan_meant(const struct operator_plan_request *request, enum plan_meaning meaning,
                           struct operator_plan **out, struct syntax_error *error)
{
    struct operator_binding binding = {.request = request, .meaning = meaning};
    enum err err = plan_new(&binding, out, error);
    if (!err && binding.has_iso_time && (binding.has_window || (*out)->summary.uses_watermark) &&
        (*out)->version > OPERATOR_PLAN_TYPED && plan_meaning_has(meaning, PLAN_TEXT_EVENT_TIMES)) {
        operator_plan_free(*out);
        *out = NULL;
        binding = (struct operator_binding){
            .request = request, .meaning = meaning, .converts_times = true};
        err = plan_new(&binding, out, error);
    }
    return err;
}

static bool continues(const struct operator_plan_request *request, struct operator_plan **plan)
{
    return !operator_plan_inherit(plan, request->earlier, request->meter) &&
           operator_plan_continues(*plan, request->earlier);
}

static struct slice options_and_select(const struct syntax_statement *statement)
{
    return slice_make(statement->text.data + statement->options_offset,
                      statement->text.size - statement->options_offset);
}

static bool is_same_option(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

/* A source without columns still declares its key, its time and its envelope. */
static bool differs_only_by_sample(const struct operator_source *source,
                                   const struct operator_source *earlier)
{
    const struct query_fields *own = &source->fields, *other = &earlier->fields;
    bool is_same = !own->is_declared && !other->is_declared && own->envelope == other->envelope &&
                   own->key_count == other->key_count && source->delay_ms == earlier->delay_ms &&
                   slice_equal(source->declared_time, earlier->declared_time) &&
                   is_same_option(own->time_zone, other->time_zone) &&
                   is_same_option(own->placeholder, other->placeholder);
    for (size_t i = 0; i < own->count && is_same; i++) {
        const struct query_field *field = &own->list[i];
        const struct query_field *old =
            field->key_place ? query_fields_find(other, slice_text(field->name)) : NULL;
        is_same = field->key_place == (old ? old->key_place : 0);
    }
    return is_same;
}

/* A script that repeats its definitions must not fail because the samples have changed. */
static void plan_retain(const struct operator_plan_request *request, struct operator_plan **plan)
{
    const struct operator_plan *earlier = request->earlier;
    struct operator_plan *kept = NULL;
    struct syntax_error unused;
    bool is_sampled = earlier->summary.input_count == (*plan)->summary.input_count;
    for (size_t i = 0; i < earlier->summary.input_count && is_sampled; i++)
        is_sampled = differs_only_by_sample(&(*plan)->sources[i], &earlier->sources[i]);
    if (!is_sampled || operator_plan_continues(*plan, earlier) ||
        !slice_equal(options_and_select(request->statement),
                     options_and_select(&earlier->statement)) ||
        operator_plan_load(earlier->saved, request->frozen, request->meter, &kept, &unused))
        return;
    kept->summary.note = "The query keeps the fields that its inputs had when it was created. The "
                         "option rebuild = true adopts the present ones.";
    kept->summary.meaning =
        request->earlier_meaning ? *request->earlier_meaning : PLAN_MEANING_COUNT;
    operator_plan_free(*plan);
    *plan = kept;
}

/* Returns a plan that has an earlier meaning and keeps the state, or NULL. */
static struct operator_plan *plan_older(const struct operator_plan_request *request)
{
    const struct operator_plan *earlier = request->earlier;
    /* No release that wrote later plans had the oldest meaning. */
    enum plan_meaning oldest =
        earlier->version >= OPERATOR_PLAN_FUSED ? PLAN_MEANING_0_5 : PLAN_MEANING_0_4;
    for (enum plan_meaning meaning = request->meaning + 1;
         meaning <= oldest && !request->meter->err; meaning++) {
        struct operator_plan *plan = NULL;
        struct syntax_error unused;
        if (request->earlier_meaning && meaning != *request->earlier_meaning)
            continue;
        if (!plan_meant(request, meaning, &plan, &unused) && continues(request, &plan)) {
            plan->summary.meaning = meaning;
            return plan;
        }
        operator_plan_free(plan);
    }
    return NULL;
}

/* A correction must not take the state from a query that is replaced, and must not refuse its
 * unchanged statement. */
enum err operator_plan_new(const struct operator_plan_request *request, struct operator_plan **out,
                           struct syntax_error *error)
{
    static const char *const kept[] = {
        [PLAN_MEANING_0_5] = KEEPS_MEANING("0.5"), [PLAN_MEANING_0_4] = KEEPS_MEANING("0.4")};
    const struct operator_plan *earlier = request->earlier;
    struct operator_plan *plan = NULL;
    if (request->statement->select.size > OPERATOR_SELECT_SIZE_MAX)
        return refuse(error, "A continuous query is a SELECT of at most 64 KiB.");
    enum err err = plan_meant(request, request->meaning, &plan, error);
    bool is_repeated = earlier && earlier->statement.emit == request->statement->emit &&
                       slice_equal(earlier->statement.select, request->statement->select);
    bool worked_before = err == ERR_INVALID && is_repeated;
    bool loses_state = !err && earlier && !continues(request, &plan);
    struct operator_plan *old = worked_before || loses_state ? plan_older(request) : NULL;
    if (old) {
        old->summary.note = kept[old->summary.meaning];
        operator_plan_free(plan);
        *out = old;
        return ERR_OK;
    }
    if (err)
        return err;
    plan->summary.meaning = request->meaning;
    if (earlier)
        plan_retain(request, &plan);
    *out = plan;
    return ERR_OK;
}
