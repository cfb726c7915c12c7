// A consistent cut through all journals and the catalogue, for copying a live data directory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/journal/journal.h"
#include "store/store.h"

struct backup;

/* Like store_backup_start(), but nothing becomes durable from the call of `held` until
 * store_backup_resume() or store_backup_end(). Several servers can thus take their cuts at the same
 * moment. `held` gets the folder for hard links. Core 0 only. */
typedef void (*store_backup_held_fn)(void *arg, const char *folder);
enum err store_backup_hold(struct store *store, store_backup_held_fn held, store_backup_fn done,
                           void *arg);
/* Does nothing unless the store is being held. */
void store_backup_resume(struct store *store);

/* Returns NULL if out of memory. */
struct backup *backup_new(struct store *store);
/* No backup work may be in flight. Accepts NULL. */
void backup_free(struct backup *backup);
/* Called when replay finds an entry in this journal file. A cut may need the file until checkpoints
 * cover it. */
enum err backup_piece_found(struct backup *backup, struct journal_piece *piece);
/* Frees the structs of the previous run's journal files that are no longer needed. Called
 * periodically on core 0. */
void backup_pieces_forget(struct backup *backup);
/* Removes, in the background, the links that a backup of an earlier run left. Core 0 only. */
void backup_clear_remnants(struct backup *backup);
/* Cancels the backup when the store drains, so that nothing waits for it. Core 0 only. */
void backup_cancel(struct backup *backup);
/* Like backup_cancel(), after all cores have stopped. */
void backup_close(struct store *store);
