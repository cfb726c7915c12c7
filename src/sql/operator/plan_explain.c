// Writes the rows of EXPLAIN.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/duration.h"
#include "sql/operator/plan.h"

#define PROPERTIES_MAX (8 + OPERATOR_INPUTS_MAX) /* without the rows of stages */

void operator_plan_explain(struct operator_planner *planner, const char *name, const char *value)
{
    struct operator_summary *summary = &planner->plan->summary;
    if (!planner->err)
        summary->properties[summary->property_count++] = (struct operator_property){name, value};
}

static const char *duration_of(struct operator_planner *planner, int64_t ms)
{
    struct text text = {0};
    duration_add(&text, ms);
    return operator_plan_keep(planner, &text);
}

void operator_plan_explain_inputs(struct operator_planner *planner, size_t stage_count)
{
    struct operator_plan *plan = planner->plan;
    struct operator_summary *summary = &plan->summary;
    summary->properties =
        operator_plan_allocate(planner, PROPERTIES_MAX + stage_count, sizeof(*summary->properties));
    operator_plan_explain(planner, "operator", summary->kind);
    for (size_t i = 0; i < summary->input_count; i++) {
        const struct operator_input *input = &summary->inputs[i];
        const struct operator_source *source = &plan->sources[i];
        operator_plan_explain(
            planner, input->is_table ? "table" : "stream",
            plan->kind == OPERATOR_CHAIN && (input->is_table || source->is_untimed)
                ? (const char *)input->name.data
            : input->is_table
                ? operator_plan_format(planner, "%s, with %d indexes", input->name.data,
                                       source->probe_count)
                : operator_plan_format(planner, "%s, with the time %s and a watermark %s behind %s",
                                       input->name.data,
                                       source->declared_time.data
                                           ? (const char *)source->declared_time.data
                                           : "_timestamp",
                                       duration_of(planner, source->delay_ms),
                                       input->is_watermark_given ? "that of its view" : "it"));
    }
}

void operator_plan_explain_output(struct operator_planner *planner)
{
    operator_plan_explain(planner, "output",
                          planner->plan->summary.is_changing
                              ? "changes, which replace earlier records of their key"
                              : "final records");
}

void operator_plan_explain_operator(struct operator_planner *planner)
{
    static const char *const texts[][3] = {
        [OPERATOR_PASS] = {"pass", "none", "nothing"},
        [OPERATOR_FOLD] = {"fold", "one entry for each group and each distinct value", "nothing"},
        [OPERATOR_RANK] = {"rank", "the best rows of each key", "nothing"},
        [OPERATOR_WINDOWS] = {"hold",
                              "the rows of open windows; the query sees one window at a time"},
        [OPERATOR_SESSIONS] = {"hold", "the rows of open sessions",
                               "the watermark to pass the end of a session"},
        [OPERATOR_SPANS] = {"hold", "the rows within the span",
                            "the watermark to pass the end of a driving row's span"}};
    struct operator_plan *plan = planner->plan;
    plan->summary.kind = texts[plan->kind][0];
    operator_plan_explain_inputs(planner, 0);
    if (plan->kind == OPERATOR_SPANS)
        operator_plan_explain(planner, "span",
                              operator_plan_format(planner, "%s before to %s after",
                                                   duration_of(planner, plan->before_ms),
                                                   duration_of(planner, plan->after_ms)));
    operator_plan_explain(planner, "state", texts[plan->kind][1]);
    operator_plan_explain(planner, "waits for",
                          plan->is_final && plan->kind != OPERATOR_SESSIONS
                              ? "the watermark to reach the end of a window"
                              : texts[plan->kind][2]);
    operator_plan_explain_output(planner);
}
