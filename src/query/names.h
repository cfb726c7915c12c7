// Matches the column names of a query's text with the fields of its topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "query/topic.h"

/* Sets the spelling and the affinity of the topic's fields from the query's text. ERR_INVALID: the
 * query names two fields that differ only in case; the meter's diag has the message. */
NODISCARD enum err query_names_apply(struct query_topic *topic);
/* Adds a field that the samples lack to the topics that may have it, and marks those as changed.
 * ERR_NOT_FOUND: no record of the query's topics has the field. ERR_NO_MEMORY, and the errors of
 * the meter. */
NODISCARD enum err query_names_add(struct query_engine *engine, struct slice name);
