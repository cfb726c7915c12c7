// Parses the bodies of the REST Proxy's produce requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "service/rest/record.h"

/* The records of a body take at most this multiple of its size from the arena. */
#define REST_BODY_GROWTH 4

/* The elements of "records" in version 2, or the concatenated objects of version 3. */
struct rest_body {
    struct slice objects;
    size_t count;
    enum rest_format format; /* of version 2; REST_ABSENT for version 3 */
};

/* Checks the syntax and counts the records. Returns an error message, or NULL. */
const char *rest_body_open(struct slice input, enum rest_format format, struct rest_body *out);
/* Reads the next record, whose slices point into the input or the arena. An invalid record gets a
 * status. */
void rest_body_next(struct rest_body *body, struct arena *arena, struct rest_record *out);
