// The state of the planning of pass, fold, hold and rank from a bound tree.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/plan.h"

#define OPERATOR_NO_INPUT SIZE_MAX

/* An item of a FROM. In the printed SQL it is named t and its number. */
struct operator_item {
    struct operator_item *next;
    const struct syntax_from *from;
    const struct syntax_core *core; /* whose FROM has it */
    const struct syntax_expr *on;   /* of the join whose right side it is, or NULL */
    int number;
    size_t input;   /* or OPERATOR_NO_INPUT */
    bool is_stream; /* a topic, or a window over one */
    bool is_new;    /* a stream that shows the current record instead of the held rows */
};

struct operator_fast {
    struct operator_planner *planner;
    const struct syntax_query *query;
    struct operator_item *items; /* begins with the items of the first FROM */
    /* If set, it gets each expression first, and returns true if it has printed it. */
    bool (*replace)(struct operator_fast *fast, const struct syntax_expr *expr, struct text *out);
    void *arg;
    bool is_defining; /* see operator_plan_fast_define() */
    /* Printing adds to these. */
    size_t defined_count; /* columns of subqueries */
    size_t window_count;
    size_t bound_count; /* names of the bounds of a window */
    size_t over_count;
    size_t subquery_count; /* in expressions */
    bool has_collation;
    bool has_reversed_join; /* RIGHT or FULL */
};

/* Returns false after an error. ERR_INVALID needs no message, because the planner then tries a
 * chain, which has its own error messages. */
static inline bool operator_plan_fast_require(struct operator_fast *fast, bool holds)
{
    if (!holds && !fast->planner->err)
        fast->planner->err = ERR_INVALID;
    return !fast->planner->err;
}

/* plan_fast_sql.c. Printing adds the items, inputs and fields that it meets. */
/* Returns NULL after an error. */
struct operator_item *operator_plan_fast_item(struct operator_fast *fast,
                                              const struct syntax_from *from);
/* Removes the conversion of ISO 8601 that the binder applies to an undeclared field in a span. */
const struct syntax_expr *operator_plan_fast_unconverted(const struct syntax_expr *expr);
const char *operator_plan_fast_expr(struct operator_fast *fast, const struct syntax_expr *expr);
/* Returns the expression in terms of topic fields. The text is not valid SQL, and does not change
 * if a subquery reorders or renames its columns. */
const char *operator_plan_fast_define(struct operator_fast *fast, const struct syntax_expr *expr);
/* Returns the FROM and the WHERE of a core. */
const char *operator_plan_fast_source(struct operator_fast *fast, const struct syntax_core *core);
/* Returns the results of the statement's first core, with NULL for each omitted column. */
const char *operator_plan_fast_results(struct operator_fast *fast);
/* Returns the statement. If the plan has keys, the terms of GROUP BY follow its results. */
const char *operator_plan_fast_query(struct operator_fast *fast);

/* plan_fast.c */
/* Returns the first item of the core's FROM, or NULL. */
const struct syntax_from *operator_plan_fast_first(const struct syntax_core *core);
/* Makes the streams at the start of FROM show new records. Requires that each row below the core
 * comes from one of these records. */
void operator_plan_fast_drive(struct operator_fast *fast, const struct syntax_core *core);
/* Returns the number of streams that show held rows. */
size_t operator_plan_fast_held_count(const struct operator_fast *fast);
bool operator_plan_fast_groups_by(const struct syntax_core *core, const struct syntax_from *from,
                                  size_t column);
void operator_plan_fast_set_time(struct operator_fast *fast, size_t input, struct slice name);
/* Adds the key of the output to the signature. Call it while the results can be printed. */
void operator_plan_fast_sign_key(struct operator_fast *fast);

/* These return false, and leave the plan as it is, if the query has another form. */
bool operator_plan_fast_fold(struct operator_fast *fast);
bool operator_plan_fast_rank(struct operator_fast *fast);

void operator_plan_fast_spans(struct operator_fast *fast);

/* plan_fast_saved.c */
/* Returns what the plan has besides its inputs and the names of its columns. signature is the part
 * that operator_plan_complete() does not give. */
struct slice operator_plan_fast_save(struct operator_planner *planner, struct slice signature);
