// The partitions of a table, and their retention.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/change.h"

/* Returns when the next partition expires, or ICEBERG_NEVER. It makes no request. */
int64_t iceberg_partition_expiry_ms(const struct iceberg_change *change,
                                    const struct iceberg_writer *writer);
/* Makes the change remove some files of the partitions that have expired, unless the bucket is
 * held. Sets *out_is_due if it has removed any. */
enum err iceberg_partition_expire(struct iceberg_change *change,
                                  const struct iceberg_writer *writer, bool *out_is_due);
