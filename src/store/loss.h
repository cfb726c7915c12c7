// Reports losses that the list of damaged ranges does not show.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct store;
struct store_log;

/* Within the callback of a lookup with ERR_CORRUPT: a range with all the damage that it passed. */
void store_loss_passed(const struct store_log *log, int64_t *out_first, int64_t *out_next);

/* Returns a number that changes with each start that finds a part of the journal damaged or
 * missing, or 0 if none has. Any log may then lack its last records without a damaged range,
 * because only a later record of the same log reveals a gap. */
uint64_t store_loss_of_journal(const struct store *store);

/* Call after the replay. A new loss is stored durably. */
void store_loss_load(struct store *store, bool is_new);
