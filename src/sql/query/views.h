// The plain views that a query reads, and the functions that it calls.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/engine.h"

/* Sets engine->views to the expansion of a SELECT, in engine->arena. On an error, it sets the
 * meter's err and diag, and engine->error_at. */
enum err query_views_expand(struct query_engine *engine, struct slice select);
