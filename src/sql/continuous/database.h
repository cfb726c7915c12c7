// The sink that keeps a table of PostgreSQL equal to the result, exactly once.
// SPDX-License-Identifier: Apache-2.0
//
// Each batch of the outbox is one transaction of the database. Its first record is not a row. The
// key of that record has the ids of the previous batch and of this one, as two big-endian 64-bit
// numbers, and its value is a JSON array with the names of the key columns. The value of each other
// record is a row as a JSON object. A deletion has the header below. A batch may have no rows.
#pragma once

#include "sql/continuous/delivery.h"

#define CONTINUOUS_DATABASE_IDS_SIZE         16
#define CONTINUOUS_DATABASE_HEADER_OPERATION "Leat-Operation" /* its value is "delete" */

struct database_target;

extern const struct continuous_sink_ops continuous_database_ops;

/* Describes the table of a sink with this plan, except for the columns. Returns false if out of
 * memory. The creator must have the right to use the endpoint. */
NODISCARD bool continuous_database_target(const struct continuous *continuous,
                                          const struct continuous_definition *definition,
                                          const struct operator_plan *plan, struct arena *arena,
                                          struct database_target *out);

/* --- database_deliver.c --- */
enum err continuous_database_open(struct continuous_task *task);
/* Returns true if the step must add a batch to the outbox even if it has no rows. */
bool continuous_database_needs_batch(const struct continuous_task *task);
