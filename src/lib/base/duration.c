// Writes a duration in at most two units.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/duration.h"

#include <inttypes.h>

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS   (60 * MINUTE_MS)
#define DAY_MS    (24 * HOUR_MS)

void duration_add(struct text *out, int64_t ms)
{
    if (ms < 0)
        text_add_text(out, "-");
    else if (ms < 1000)
        text_add_format(out, "%" PRId64 " ms", ms);
    else if (ms < MINUTE_MS && ms % 1000 == 0)
        text_add_format(out, "%" PRId64 " s", ms / 1000);
    else if (ms < MINUTE_MS)
        text_add_format(out, "%" PRId64 ".%" PRId64 " s", ms / 1000, ms % 1000 / 100);
    else if (ms < HOUR_MS)
        text_add_format(out, "%" PRId64 " min %" PRId64 " s", ms / MINUTE_MS, ms / 1000 % 60);
    else if (ms < DAY_MS)
        text_add_format(out, "%" PRId64 " h %" PRId64 " min", ms / HOUR_MS, ms / MINUTE_MS % 60);
    else
        text_add_format(out, "%" PRId64 " d %" PRId64 " h", ms / DAY_MS, ms / HOUR_MS % 24);
}
