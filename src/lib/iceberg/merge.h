// Merges the small data files of a table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/change.h"

#define ICEBERG_MERGE_COUNT 16 /* the number of similar files that starts a merge */

/* Returns true if iceberg_merge() may find work after a change that has been written. It makes no
 * request. */
bool iceberg_merge_is_due(struct iceberg_change *change, const struct iceberg_writer *writer);
/* Uploads some merged files, and makes the change replace their inputs. If there is nothing to
 * merge, it may only advance merged_count. */
enum err iceberg_merge(struct iceberg_change *change, const struct iceberg_writer *writer);
