// The format version of a data directory, which keeps older releases out.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

/* Reads the directory's format version, or 0 if it has none. Changes nothing. Returns
 * ERR_UNSUPPORTED if the version is newer than this server's, or ERR_CORRUPT if the file is
 * damaged. */
enum err store_format_read(struct os *os, const char *dir, uint64_t *out_version,
                           struct diag *diag);
/* Whether a catalogue key is that of the sentinel of the formats 3 to 8. */
bool store_format_is_sentinel(struct slice key);
/* Whether a release from before format 3 may have used the directory last. */
bool store_format_may_be_reverted(const struct store *store);
/* Raises the directory durably to the current format, and repairs the catalogue. Call it once
 * nothing else can refuse the start. */
enum err store_format_upgrade(struct store *store, struct diag *diag);
/* Whether this is the first start of a running server's backup. Call before the first log is
 * claimed. */
bool store_format_is_backup(const struct store *store);
