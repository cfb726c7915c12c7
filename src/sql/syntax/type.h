// The names of data types, as SQLite, PostgreSQL and Flink write them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/syntax/token.h"

/* Parses the type at the token *at, and advances *at past it. Returns false, and changes nothing,
 * if the name is unknown or its parameters are out of range. DECIMAL and NUMERIC without parameters
 * have the precision 0. Arrays, maps and rows are SYNTAX_JSON. */
NODISCARD bool syntax_type_parse(const struct syntax_tokens *tokens, uint32_t *at,
                                 struct syntax_data_type *out);
/* Returns the type whose name begins with the word, or SYNTAX_ANY. */
enum syntax_type syntax_type_named(const struct syntax_token *token);
