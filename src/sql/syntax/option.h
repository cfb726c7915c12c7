// The options of a definition, for the parser of syntax.c.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/syntax/token.h"

#define SYNTAX_OPTION_COMMIT_RANGE                                                                 \
    "The option commit is a duration from '1ms' to '30s', or to '1h' for an Iceberg table."

/* Returns true if the token is the word, in any case and with or without quotes. */
bool syntax_option_is(const struct syntax_token *token, const char *word);
/* Returns the column of a source that has the name, or NULL. */
const struct syntax_column *syntax_option_column(const struct syntax_statement *statement,
                                                 struct slice name);
/* Applies the tokens "name = value" of a list. Returns NULL, the message for an invalid option, or
 * an empty string if out of memory. */
const char *syntax_option_set(struct syntax_statement *statement, const struct syntax_token *name,
                              struct arena *arena);
