// Passes the sources of each query's target and dead letters to the authorizer.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/state.h"

void continuous_letters_init(struct continuous *continuous);
/* Call before the query gets the definition, which is NULL if the query is removed. */
void continuous_letters_define(struct continuous_query *query,
                               const struct continuous_definition *definition);
/* Call when this node has read the definitions to their end. */
void continuous_letters_confirm(struct continuous *continuous);
/* Whether the query has a new masked source, and a node may still admit readers by the old ones. */
bool continuous_letters_must_wait(struct continuous_query *query);
/* Whether a source has a mask, or is derived from a topic that has one. */
bool continuous_letters_has_masked_source(const struct continuous_query *query);
/* Adds the sources that a rebuild removes, or reads through another mask, to draft->former. Returns
 * false if out of memory. */
NODISCARD bool continuous_letters_inherit(const struct core *core,
                                          struct continuous_definition *draft,
                                          const struct continuous_definition *old,
                                          struct arena *arena);
