// Parses the parts of an ISO 8601 time, such as 2026-11-22T08:00:00.12+01:00.
// SPDX-License-Identifier: Apache-2.0
//
// SQL, JetStream and the command line permit different abbreviations, and stored queries depend on
// the refusals. Each caller therefore has its own form, and checks for its required parts.
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

enum iso8601_field {
    ISO8601_YEAR,
    ISO8601_MONTH,
    ISO8601_DAY,
    ISO8601_HOUR,
    ISO8601_MINUTE,
    ISO8601_SECOND,
    ISO8601_FIELD_COUNT,
};

struct iso8601_form {
    uint8_t digits_min[ISO8601_FIELD_COUNT]; /* an offset needs as many as the minute */
    const char *clock_marks;                 /* the characters that may precede the hour */
    const char *decimal_marks;
    bool has_leap_second;
    bool has_loose_offset; /* it may have 24 hours and 60 minutes */
};

struct iso8601 {
    int fields[ISO8601_FIELD_COUNT]; /* 0 if absent */
    enum iso8601_field end;          /* the first field that was not taken */
    enum iso8601_flaw { ISO8601_NO_SEPARATOR, ISO8601_NO_DIGITS, ISO8601_OUT_OF_RANGE } flaw;
};

/* Takes as many fields as possible from the front of the text, which begins with the field `first`.
 * The separator of the field `end` stays in the text, and `flaw` tells why it was not taken. */
struct iso8601 iso8601_take(struct slice *rest, const struct iso8601_form *form,
                            enum iso8601_field first);
/* Takes a decimal mark and its digits, if there are both. Returns whole nanoseconds. */
int32_t iso8601_take_fraction(struct slice *rest, const struct iso8601_form *form);
/* Takes +HH, +HHMM, +HH:MM or +HH:MM:SS, or the same with a minus, as seconds east of UTC. */
NODISCARD bool iso8601_take_offset(struct slice *rest, const struct iso8601_form *form,
                                   int32_t *out_s);
/* Returns the seconds since midnight. Unix time has no leap second, so that becomes the next. */
int32_t iso8601_clock_s(const struct iso8601 *time);
/* Counts the seconds since 1970. Returns false if the date is incomplete, or its month lacks the
 * day. */
NODISCARD bool iso8601_seconds(const struct iso8601 *time, int64_t *out_s);
