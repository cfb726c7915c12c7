// Rebuilds a lost catalogue from segments and journals.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

/* Reads all segments and stores the rebuilt catalogue atomically. Deletes nothing. Call it before
 * the replay, with an empty catalogue open. */
enum err rebuild_catalogue(struct store *store, struct diag *diag);

/* Adds copies of key and value to facts, the list of records that an import stores in the rebuilt
 * catalogue. Returns ERR_NO_MEMORY if allocation fails or key has failed. */
enum err rebuild_fact_add(struct list *facts, const struct text *key, struct slice value);
/* Stores the records atomically and durably, and empties the list. Call it before the reactor
 * runs. */
enum err rebuild_facts_put(struct store *store, struct list *facts);
void rebuild_facts_free(struct list *facts);
