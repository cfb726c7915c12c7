// Splits a SQL script into statements.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

struct cli_script_statement {
    struct slice text; /* from its first word on, without the semicolon */
    bool has_end;      /* a semicolon ends it */
    bool is_open;      /* it ends within quotes, parentheses or a comment, or with a comma */
};

/* Takes the next statement from *rest. Returns false if only white space and comments remain. */
NODISCARD bool cli_script_next(struct slice *rest, struct cli_script_statement *out);
/* Whether the statement begins with the word, in any case. */
bool cli_script_begins(struct slice statement, const char *word);
