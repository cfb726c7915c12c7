// Usage counters of a partition since startup, for topic metrics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

struct broker_usage {
    uint64_t appends; /* including failed ones */
    uint64_t appends_failed;
    uint64_t bytes_in;
    uint64_t reads; /* including failed ones */
    uint64_t reads_failed;
    uint64_t bytes_out;
    uint64_t offsets_out;
};

struct broker_usage_call {
    struct broker_call call;
    struct broker_usage usage; /* out */
};
void broker_usage_get(struct core *core, struct broker_partition *partition,
                      struct broker_usage_call *call);
