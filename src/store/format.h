// The format version of a data directory, and the detection of a downgrade between two starts.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

/* Reads the directory's format version, or 0 if it has none. Changes nothing. Returns
 * ERR_UNSUPPORTED if the version is newer than this server's, or ERR_CORRUPT if the file is
 * damaged. */
NODISCARD enum err store_format_read(struct os *os, const char *dir, uint64_t *out_version,
                                     struct diag *diag);
/* Whether a catalogue key is that of the sentinel, which every earlier release deletes. */
bool store_format_is_sentinel(struct slice key);
/* Whether the catalogue has the sentinel, which means that no earlier release has run since the
 * last start. */
bool store_format_has_sentinel(const struct store *store);
/* Upgrades the directory to the current format and repairs the catalogue. Call it once the start
 * can no longer be refused. A step that fails is logged, and the next start repeats it. */
void store_format_upgrade(struct store *store);
/* With a bucket, makes the format at least 5 or 6. Without one, returns to 3 or 4 unless a log has
 * used it. Call it before the first log is claimed. It fails only with a bucket. */
NODISCARD enum err store_format_tier(struct store *store, bool has_bucket, struct diag *diag);
/* Then makes it 7 or 8. It blocks, and any thread may call it. */
NODISCARD enum err store_format_ledger(const struct store *store, struct diag *diag);
/* Whether this is the first start of a running server's backup. Call before the first log is
 * claimed. */
bool store_format_is_backup(const struct store *store);
