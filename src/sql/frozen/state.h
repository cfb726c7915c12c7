// The functions that the files of this room share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/plan.h"

/* Text that is written in place of the tokens from one on. */
struct frozen_edit {
    const char *text;
    uint32_t end;
};

struct frozen_call {
    struct syntax_range range; /* with FILTER */
    struct syntax_range arguments;
    struct syntax_range filter;
    bool is_window; /* OVER follows */
};

/* sql.c. Strings are in the plan's arena, and empty after an error. */
const char *frozen_sql(struct operator_planner *planner, struct syntax_range range);
/* The same for an expression of the block's WHERE or GROUP BY, in which aliases are replaced. */
const char *frozen_sql_expression(struct operator_planner *planner,
                                  const struct syntax_block *block, struct syntax_range range);
const char *frozen_sql_name(struct operator_planner *planner, uint32_t at);
bool frozen_sql_is(const struct operator_planner *planner, uint32_t at, const char *words);
/* Returns the token of the name if the range is [table.]name, else 0. */
uint32_t frozen_sql_reference(const struct operator_planner *planner, struct syntax_range range);
bool frozen_sql_is_named(const struct operator_planner *planner, uint32_t at, const char *name);
/* Returns an item of a select list without its alias, whose token is stored in out_alias_at. */
struct syntax_range frozen_sql_unalias(const struct operator_planner *planner,
                                       struct syntax_range item, uint32_t *out_alias_at);
/* Returns the expression that a term of GROUP BY stands for. */
struct syntax_range frozen_sql_term(struct operator_planner *planner, struct syntax_range term);
/* Returns the first token that matches any of the words, or range.end. The search includes tokens
 * in parentheses. */
uint32_t frozen_sql_search(const struct operator_planner *planner, struct syntax_range range,
                           const char *words);
/* Takes the next call of an aggregate or window function outside subqueries. */
bool frozen_sql_next_call(const struct operator_planner *planner, struct syntax_range *rest,
                          struct frozen_call *out);
/* Takes the next operand of the outermost ANDs. A condition with OR has none. */
bool frozen_sql_next_conjunct(const struct operator_planner *planner, struct syntax_range *rest,
                              struct syntax_range *out);
/* Returns true if SQLite accepts the statement. */
bool frozen_sql_is_valid(struct operator_planner *planner, const char *sql);
/* Makes the query's names resolve, by adding fields, and reads its result columns. */
void frozen_sql_resolve(struct operator_planner *planner);
/* Returns a SELECT that leaves out the results that are not written. */
const char *frozen_sql_prune(struct operator_planner *planner, const char *sql);

/* kind.c */
bool frozen_kind_is_stream(const struct syntax_table *table);
void frozen_kind_choose(struct operator_planner *planner);
/* Makes the streams at the start of the block's FROM show new records. Refuses the query unless
 * each row below the block comes from one of these records. */
void frozen_kind_drive(struct operator_planner *planner, const struct syntax_block *block);
/* Refuses a block that a subquery in its result makes an aggregate. */
void frozen_kind_check_subqueries(struct operator_planner *planner,
                                  const struct syntax_block *block);
/* Refuses a changing view whose column _key does not use the columns that the range names. */
void frozen_kind_check_key(struct operator_planner *planner, struct syntax_range range);
void frozen_kind_show(struct operator_planner *planner, const struct syntax_table *table,
                      const char *name);
void frozen_kind_set_time(struct operator_planner *planner, const struct syntax_table *table,
                          uint32_t at);

/* Adds the key of the output to the signature, if later rows replace earlier ones by it. */
void frozen_kind_sign_key(struct operator_planner *planner);

/* fold.c, rank.c and spans.c */
/* Returns the reason why the query cannot run as a fold, or NULL if it can. */
const char *frozen_fold_obstacle(struct operator_planner *planner);
void frozen_fold(struct operator_planner *planner);
/* Returns false if the query does not have the form of a rank. */
bool frozen_rank(struct operator_planner *planner);
void frozen_spans(struct operator_planner *planner);

/* key.c */
/* Marks the fields of a changing view by which queries can look its rows up. */
void frozen_key_mark(struct operator_planner *planner);
