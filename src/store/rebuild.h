// Rebuilds a lost catalogue from segments and journals.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

/* Reads all segments. Before the replay, with an empty catalogue open: it has everything or nothing
 * when this returns. Deletes nothing. */
NODISCARD enum err rebuild_catalogue(struct store *store, struct diag *diag);

/* Facts that an import stores beside the rebuilt catalogue. Adds copies of key and value to the
 * list facts. ERR_NO_MEMORY, also if key has failed. */
NODISCARD enum err rebuild_fact_add(struct list *facts, const struct text *key, struct slice value);
/* Stores all of them or none, durably, and empties the list. Before the reactor runs. */
NODISCARD enum err rebuild_facts_put(struct store *store, struct list *facts);
void rebuild_facts_free(struct list *facts);
