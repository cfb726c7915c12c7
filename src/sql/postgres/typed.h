// Translates the parameters and literals whose types Leat's SQL lacks, such as arrays and times.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/postgres/command.h"
#include "sql/query/postgres.h"

/* A string, a parameter, NULL or the end of ARRAY[...] in a query that is being translated. */
struct postgres_typed {
    struct syntax_token token;
    bool is_in_cast; /* it follows "CAST(" */
    bool is_in_any;  /* it follows "ANY(" or "ALL(" */
    const struct query_postgres *request;
    struct text *out;
    struct text *hints;
    struct postgres_error *error;
};

/* Writes a replacement for the token, and takes the part of the following text that it covers.
 * Returns false if the token needs none. If the query is only described, it notes in the hints
 * which type the client must send. */
bool postgres_typed_replace(const struct postgres_typed *value, struct slice *rest);
/* Corrects the described types of the parameters, which have four bytes each. */
void postgres_typed_apply(struct slice hints, uint8_t *types, size_t count);
