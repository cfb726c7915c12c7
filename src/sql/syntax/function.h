// The statements CREATE FUNCTION and DROP FUNCTION, and the copy of a function that a call gets.
// SPDX-License-Identifier: Apache-2.0
//
// After CREATE FUNCTION twice(n INT) RETURNS INT RETURN n * 2, views.h turns twice(x) into
//
//   twice(leat_function(twice, 'DIGEST', sqlite, CALLED, CAST("n" AS INT), CAST((n * 2) AS INT))x)
//
// A function that is STRICT has that word in place of CALLED. Plans store this text, so its form
// and the digest must not change.
#pragma once

#include "sql/syntax/token.h"

#define SYNTAX_FUNCTION_MARK "leat_function"

enum syntax_function_limit {
    SYNTAX_FUNCTION_PARAMETERS_MAX = 100,      /* as in PostgreSQL */
    SYNTAX_FUNCTION_SIZE_MAX = 64 << 10,       /* bytes of a statement */
    SYNTAX_FUNCTION_COPY_SIZE_MAX = 128 << 10, /* with the copies in its body */
};

struct syntax_parameter {
    struct slice name;      /* unquoted; "$2" if the second parameter has none */
    struct slice type_name; /* as written, but TEXT for all types of text */
    enum syntax_type kind;
};

/* All slices are in the statement's arena. DROP sets only the first three members. */
struct syntax_function {
    struct slice signature; /* the text in the parentheses; null if DROP has none */
    struct syntax_parameter *parameters;
    size_t parameter_count;
    struct slice result_name; /* the type, like that of a parameter */
    struct slice body;        /* an expression, with names in place of $1, $2 and so on */
    size_t body_offset;       /* in the statement */
    bool is_strict;
    /* The copy is the head, the body and the tail. The digest changes with any part of it. */
    struct slice head, tail, digest;
};

/* Returns true if the text begins with CREATE [OR REPLACE] FUNCTION, DROP FUNCTION or ALTER
 * FUNCTION. */
bool syntax_function_is(struct slice text);
/* Parses the function statement in statement->text for syntax_parse(). The name is folded to lower
 * case, as in a call. Errors: ERR_INVALID, ERR_NO_MEMORY. */
enum err syntax_function_parse(struct arena *arena, struct syntax_statement *statement,
                               struct syntax_error *error);
/* If the next token begins a text in dollar quotes, such as $$...$$ or $body$...$body$, takes and
 * returns that text with its quotes. Otherwise it returns null. Call it only after the word AS,
 * because elsewhere $$ is a parameter of SQLite. */
struct slice syntax_function_take_quoted(struct slice *rest);
/* Returns true if the parameters of both have the same types, apart from their precision. */
bool syntax_function_is_alike(const struct syntax_function *a, const struct syntax_function *b);
/* Finds the next copy in a text that views.h has expanded, and takes the text up to its digest.
 * Returns false if there is none. */
bool syntax_function_next_copy(struct slice *rest, struct slice *out_name,
                               struct slice *out_digest);
