// Finds or registers the schema of a query that writes Avro or Protobuf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/change.h"

/* Sets the schema of the draft, which has passed all other checks, and then stores the draft or
 * ends the change with an error. */
void continuous_format_begin(struct continuous_change *change);
