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

/* Timestamps are whole milliseconds, and are reported as a time in their last microsecond.
 * A client's clock before a publish is then never later than the message, and a start after the
 * reported time excludes it. Libraries that round this value to microseconds keep both properties.
 */
#define JETSTREAM_TIME_REST_NS 999001

/* Returns the first timestamp whose reported time is not before start_ns. */
static inline int64_t jetstream_time_start_ms(int64_t start_ns)
{
    return start_ns / 1000000 + (start_ns % 1000000 > JETSTREAM_TIME_REST_NS);
}

/* Converts a record timestamp to ns. Kafka producers can write any value, so it is clamped. */
static inline int64_t jetstream_time_ns(int64_t time_ms)
{
    int64_t ns = 0;
    if (__builtin_mul_overflow(time_ms, 1000000, &ns))
        return time_ms < 0 ? INT64_MIN : INT64_MAX;
    return ns;
}

/* Returns a message's time as clients see it. 0 still means that there is none. */
static inline int64_t jetstream_time_reported_ns(int64_t time_ms)
{
    int64_t ns = jetstream_time_ns(time_ms);
    return ns > 0 && ns <= INT64_MAX - JETSTREAM_TIME_REST_NS ? ns + JETSTREAM_TIME_REST_NS : ns;
}
