// Replays the journals into the logs at startup.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/journal/journal.h"
#include "store/store.h"

enum err recover_replay(struct store *store, struct journal_replay_result *out, struct diag *diag);
/* Epochs, producers and transactions learn of a batch that the log has. batch: all of it, or the
 * header alone: an extent has no markers, which are small. ERR_CORRUPT, ERR_NO_MEMORY. */
enum err recover_batch(struct store_log *log, const struct batch_header *header,
                       struct slice batch);
/* body: of a journal entry. ERR_CORRUPT, ERR_NO_MEMORY. */
enum err recover_holes(struct store_log *log, struct slice body);
