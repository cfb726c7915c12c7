// Parses and formats times and durations as Go does.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* Parses "2026-11-22T11:23:05.43+01:00" into ns since the Unix epoch; "0001-01-01T00:00:00Z" gives
 * 0. Times before 1678 or after 2262 are clamped. On error, returns false and sets `diag`, which
 * may be NULL. */
NODISCARD bool jetstream_time_read(struct slice text, int64_t *out_ns, struct diag *diag);
/* Parses "1h30m", "1.5s", "-10ms" or "0". Returns false if invalid or longer than 292 years. */
NODISCARD bool jetstream_time_read_duration(struct slice text, int64_t *out_ns);
/* Appends a duration such as "1h30m0s". */
void jetstream_time_write_duration(struct text *out, int64_t ns);

/* Returns the first timestamp that a start time selects. Timestamps are whole milliseconds. A time
 * of at most one clock tick (100 ns) after one is a reported timestamp plus the smallest step, and
 * asks for the later messages. Any other is a reading of a clock, and is rounded down, because a
 * message that was stored after it can have the timestamp of the same millisecond. */
static inline int64_t jetstream_time_start_ms(int64_t start_ns)
{
    int64_t rest_ns = start_ns % 1000000;
    return start_ns / 1000000 + (rest_ns > 0 && rest_ns <= 100);
}

/* Converts a record timestamp to ns. Kafka producers can write any value, so it is clamped. */
static inline int64_t jetstream_time_ns(int64_t time_ms)
{
    int64_t ns = 0;
    if (__builtin_mul_overflow(time_ms, 1000000, &ns))
        return time_ms < 0 ? INT64_MIN : INT64_MAX;
    return ns;
}
