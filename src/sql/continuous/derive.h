// Derives an Avro or Protobuf schema from the columns of a query.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/parsed.h"
#include "sql/query/fields.h"

/* Returns false, with the reason in diag, if the columns cannot be written with the schema. If that
 * is NULL, it checks that a schema can be derived. */
NODISCARD bool continuous_derive_check(const struct syntax_statement *statement,
                                       const struct query_fields *columns,
                                       const struct schemas_parsed *schema, struct diag *diag);
/* Appends the schema, whose fields are all optional. previous is the last derived schema, or NULL.
 * A column keeps its Protobuf field number unless its type changes, and no number is used again. */
void continuous_derive(const struct syntax_statement *statement, const struct query_fields *columns,
                       const struct schemas_parsed *previous, struct text *out);
