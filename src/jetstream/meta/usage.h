// Collects the sizes of all streams, and tells every home the totals to which limits apply.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/meta/poll.h"

/* Returns NULL if out of memory. The caller releases the result with free(). */
struct jetstream_usage *jetstream_usage_new(struct jetstream_meta *meta);
/* At the meta leader, starts a round each second while an account or a node has a storage limit. */
void jetstream_usage_update(struct jetstream_usage *usage);
/* Sends a poll, of which the caller has set done, that updates the size and the consumer count in
 * the rows of one account, or of all if it is null. */
void jetstream_usage_collect(struct jetstream_meta *meta, struct jetstream_poll *poll,
                             struct slice account);
