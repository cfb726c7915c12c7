// Parses the bodies of the REST Proxy's produce requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/produce/record.h"
#include "lib/base/arena.h"

/* The records of a body take at most this multiple of its size from the arena. */
#define PRODUCE_BODY_GROWTH 4

/* The elements of "records" in version 2, or the concatenated objects of version 3. */
struct produce_body {
    struct slice objects;
    size_t count;
    enum produce_format format; /* of version 2; PRODUCE_ABSENT for version 3 */
};

/* Checks the syntax and counts the records. Returns an error message, or NULL. */
const char *produce_body_open(struct slice input, enum produce_format format,
                              struct produce_body *out);
/* Reads the next record, whose slices point into the input or the arena. An invalid record gets a
 * status. */
void produce_body_next(struct produce_body *body, struct arena *arena, struct produce_record *out);
