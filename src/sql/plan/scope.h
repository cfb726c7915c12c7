// Decides which parts of a query over windows relate different windows.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/syntax/tree.h"

/* The first columns of a window. */
enum plan_bound { PLAN_BOUND_START, PLAN_BOUND_END, PLAN_BOUND_TIME, PLAN_BOUND_COUNT };

/* Returns true for TUMBLE, HOP, CUMULATE and SESSION. */
bool plan_scope_is_window(const struct syntax_from *from);
/* Returns true if both values are window_start, window_end or window_time. Either may be NULL. */
bool plan_scope_are_same_bound(const struct syntax_expr *a, const struct syntax_expr *b);
/* Returns true for (..., window_start) IN (SELECT ..., window_start ...). expr has a query. */
bool plan_scope_is_tied_by_in(const struct syntax_expr *expr);
/* A function with OVER applies to each window, unless its order shows that it means several. */
bool plan_scope_spans_windows(const struct syntax_window *over);
/* Returns an aggregate of the core that names only outer columns, and in SQL therefore belongs to
 * the outer query, or NULL. */
const struct syntax_expr *plan_scope_outer_aggregate(const struct syntax_core *core);
