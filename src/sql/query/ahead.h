// Lets a long scan have the fields of its next records located on other cores.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/cursor.h"

struct query_ahead;

/* Moves the cursor to the next record of the log, and sets cursor->at. */
typedef enum err (*query_ahead_read_fn)(struct query_cursor *cursor);

/* Returns NULL if the scan would gain nothing, or if there is no memory for it. The cursor's row
 * must have been set to a record. */
struct query_ahead *query_ahead_new(struct query_cursor *cursor, query_ahead_read_fn read);
/* Waits for the work that has begun. NULL is allowed. */
void query_ahead_free(struct query_ahead *ahead);
/* Has the effect of the function read, and also sets cursor->located. */
enum err query_ahead_next(struct query_ahead *ahead);
