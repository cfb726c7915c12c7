// Reports a loss that startup has found but cannot attribute to particular logs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>

struct store;

/* Whether this start found a part of the journal damaged or missing. Any log may then lack its last
 * records without a damaged range, because only a later record of the same log reveals a gap. */
bool store_has_journal_loss(const struct store *store);
