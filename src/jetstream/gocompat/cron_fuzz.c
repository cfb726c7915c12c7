// Fuzzes schedule patterns: the next due time must be in the future.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/cron.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const int64_t now_ns = INT64_C(1798059570600000000);
    int64_t next_ns = 0;
    enum jetstream_cron kind =
        jetstream_cron_next(slice_make(data, size), NULL, now_ns, now_ns, &next_ns);
    CHECK(kind != JETSTREAM_CRON_REPEATED || next_ns > now_ns);
    CHECK(kind != JETSTREAM_CRON_NONE || size == 0);
    return 0;
}
