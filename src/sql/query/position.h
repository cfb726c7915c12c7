// The position of a subscription, as the text that progress rows carry.
// SPDX-License-Identifier: Apache-2.0
//
// The text is "ID.TIME.OFFSET.OFFSET...": the topic's id, the time in milliseconds at which the
// offsets were the ends of the partitions, and the next offset of each partition.
#pragma once

#include "lib/base/text.h"
#include "sql/query/source.h"

/* Appends the position at the end of the source's spans. */
void query_position_add(struct text *out, const struct query_source *source);
/* Moves the end of the spans of a source that has just been opened back to the position. Returns
 * false, with the reason in diag, if the text is not a valid position. */
NODISCARD bool query_position_apply(struct slice text, struct query_source *source,
                                    struct diag *diag);
