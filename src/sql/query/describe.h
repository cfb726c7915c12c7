// Describes a topic's columns to the binder.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/plan/plan.h"
#include "sql/query/fields.h"

/* Sets columns, key and is_changing, and zeroes the rest. Column i is a column of every topic (enum
 * query_column), or field i - QUERY_COLUMN_FIELDS. For that, fields with the names of such columns
 * are dropped first, and an undeclared time column is added as a field.
 *
 * The event time is time_column if it is not null, else that of the source, else _timestamp.
 * is_changing is true for a source with an envelope; the caller sets it for a changing view. The
 * result is wholly in the arena. Errors: ERR_NO_MEMORY. */
enum err query_describe(struct query_fields *fields, struct slice time_column, struct arena *arena,
                        struct plan_topic *out);
