// Fuzzes the parser of lists of throttled replicas.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/throttle.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_make(data, size);
    int32_t partition, broker;
    while (cluster_throttle_list_next(&rest, &partition, &broker))
        CHECK(partition >= 0 && broker >= 0 && rest.size < size);
    return 0;
}
