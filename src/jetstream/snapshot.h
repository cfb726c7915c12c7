// Stream snapshots, the backups that clients request.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Cancels all snapshots in progress. */
void jetstream_snapshot_close(struct jetstream *js);
