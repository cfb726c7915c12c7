// Translates the computed columns of a source into expressions for SQLite.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/fields.h"

struct os;

/* Sets computed and type of the fields, which must be the columns of the source. A stored source
 * may have expressions that only an earlier meaning accepts. Errors, described in error:
 * ERR_INVALID, ERR_NO_MEMORY. */
enum err query_computed_bind(struct query_fields *fields, const struct syntax_statement *source,
                             enum plan_meaning meaning, bool is_stored, struct syntax_error *error);
/* Checks what the parser of CREATE cannot: the time zone of any statement, and the computed columns
 * of a source. It may read the file of the zone. Errors: as above. */
enum err query_computed_check(const struct syntax_statement *statement, struct os *os,
                              struct syntax_error *error);
/* Takes the next use of a column from the rest of query_field.computed. */
NODISCARD bool query_computed_next(struct slice *rest, int *out_column);

/* In the dialect postgres, an expression takes a JSON field as JSON text. */
bool query_computed_takes_encoded(const char *sql, int column);
/* Returns true if the expression also returns such a field. Its result is JSON text, which a reader
 * without is_encoded must decode. */
bool query_computed_passes_field(const char *sql);
