// The format version of a data folder, and the detection of a downgrade between two starts.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

/* Reads the version that the folder states; 0: it states none. Changes nothing. ERR_UNSUPPORTED:
 * the version is newer than this server's. ERR_CORRUPT: the file is damaged. */
NODISCARD enum err store_format_read(struct os *os, const char *dir, uint64_t *out_version,
                                     struct diag *diag);
/* Whether a catalogue key is that of the sentinel, which every earlier release deletes. */
bool store_format_is_sentinel(struct slice key);
/* Whether the catalogue has the sentinel: no earlier release has run since the last start. */
bool store_format_has_sentinel(const struct store *store);
/* Brings the folder to the current format and repairs the catalogue. Call when the start can no
 * longer be refused. A step that fails is logged, and the next start repeats it. */
void store_format_upgrade(struct store *store);
