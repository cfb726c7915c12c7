// The body of a function as its statement has it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/syntax/function.h"

struct syntax_function_body {
    struct slice text; /* without its quotes */
    size_t offset;     /* in the statement */
    bool is_select;    /* it followed AS, and not RETURN */
};

/* Checks the body, and gives statement->function its body and the other parts of its copy. Errors:
 * ERR_INVALID, ERR_NO_MEMORY. */
enum err syntax_function_copy_make(struct arena *arena, const struct syntax_statement *statement,
                                   const struct syntax_function_body *body,
                                   struct syntax_error *error);
