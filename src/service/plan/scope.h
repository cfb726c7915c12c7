// Decides which parts of a query over windows relate different windows.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "service/syntax/tree.h"

/* Returns true for TUMBLE, HOP, CUMULATE and SESSION. */
bool plan_scope_is_window(const struct syntax_from *from);
/* Returns true if both values are window_start, window_end or window_time. Either may be NULL. */
bool plan_scope_are_same_bound(const struct syntax_expr *a, const struct syntax_expr *b);
/* Returns true for (..., window_start) IN (SELECT ..., window_start ...). expr has a query. */
bool plan_scope_is_tied_by_in(const struct syntax_expr *expr);
/* A function with OVER applies to each window, unless its order shows that it means several. */
bool plan_scope_spans_windows(const struct syntax_window *over);
