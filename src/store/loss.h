// Reports losses that the list of damaged ranges does not show.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct store;
struct store_log;

/* Within the callback of a lookup with ERR_CORRUPT: a range with all the damage that it passed. */
void store_damage_passed(const struct store_log *log, int64_t *out_first, int64_t *out_next);

/* Whether this start found a part of the journal damaged or missing. Any log may then lack its last
 * records without a damaged range, because only a later record of the same log reveals a gap. */
bool store_has_journal_loss(const struct store *store);
