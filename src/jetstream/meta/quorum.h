// Notices when a replicated stream has lost the majority of its replicas.
// SPDX-License-Identifier: Apache-2.0
//
// The controllers may have lost their own quorum at the same time, and the metadata then still
// shows a full ISR. A replica therefore counts only if its node also has a route to this one.
#pragma once

#include "jetstream/meta/state.h"

/* Returns NULL if out of memory. */
struct jetstream_quorum *jetstream_quorum_new(struct jetstream_meta *meta);
void jetstream_quorum_free(struct jetstream_quorum *quorum); /* accepts NULL */
/* Call when the replicas of the row may have changed. A loss is reported if it lasts a moment. */
void jetstream_quorum_follow(struct jetstream_quorum *quorum, struct jetstream_row *row);
