// Prints and parses times by the patterns of PostgreSQL and of Java's DateTimeFormatter.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/function/time.h"

#define FUNCTION_FORMAT_SIZE_MAX 1000 /* of a pattern */

enum function_format_dialect { FUNCTION_FORMAT_JAVA, FUNCTION_FORMAT_POSTGRES };

struct function_format {
    struct slice pattern;
    enum function_format_dialect dialect;
    struct function_time_zone zone;
};

/* Appends a valid time. Returns false if the pattern has an unknown field, or none. */
NODISCARD bool function_format_print(const struct function_format *format, int64_t time_us,
                                     struct text *out);
/* Sets the dialect to the first in which the pattern determines a time: it has a year, has no field
 * twice, and has none without the larger ones. Returns false if there is no such dialect. */
NODISCARD bool function_format_choose(struct function_format *format);
/* Parses a string by a chosen format. An offset in it replaces format->zone. Returns false if
 * the text does not match or is not a date of the calendar. */
NODISCARD bool function_format_parse(struct function_format *format, struct slice text,
                                     int64_t *out_local_us);
