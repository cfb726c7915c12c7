// Lets another workload use the bucket of the workload of tiered storage.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/s3_model.h"

/* Returns the bucket, or NULL if the history does not run that workload. */
struct s3_model *bucket_model(void);
/* Returns how many ledgers have been stored, and the end of the archive's objects since the last
 * call. */
unsigned bucket_ledger_count(void);
int64_t bucket_copied_take(void);
/* Whether a second server has started from the bucket or from a backup. */
bool bucket_has_twin(void);
