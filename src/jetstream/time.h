// Times and durations as Go reads and writes them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"

/* "2026-11-22T11:23:05.43+01:00" as ns since 1970; "0001-01-01T00:00:00Z" gives 0. A time before
 * 1678 or after 2262 becomes the first or last one that fits. False: see diag, which may be NULL.
 */
NODISCARD bool jetstream_time_read(struct slice text, int64_t *out_ns, struct diag *diag);
/* "1h30m", "1.5s", "-10ms", "0". False: not valid, or over 292 years. */
NODISCARD bool jetstream_time_read_duration(struct slice text, int64_t *out_ns);
/* Adds "1h30m0s". */
void jetstream_time_write_duration(struct text *out, int64_t ns);

/* Messages have the millisecond in which they were stored. A start time is therefore rounded down,
 * so that no message after it is skipped. */
static inline int64_t jetstream_time_start_ms(int64_t start_ns)
{
    return start_ns / 1000000;
}

/* A record's time in ns. Kafka producers may have written any: one that does not fit becomes the
 * first or the last one that does. */
static inline int64_t jetstream_time_ns(int64_t time_ms)
{
    int64_t ns = 0;
    if (__builtin_mul_overflow(time_ms, 1000000, &ns))
        return time_ms < 0 ? INT64_MIN : INT64_MAX;
    return ns;
}
