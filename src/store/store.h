// The face of the store: logs on disk that append, commit, read, recover, retain.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/options.h"
#include "store/log/store_log.h"

/* Locks the data folder, and reads catalogue and journals; the logs can be used at once, whatever
 * their size. Call before reactor_run(), on core 0's thread. ERR_BUSY: another process has locked
 * the folder. ERR_CORRUPT: a part of the folder is missing. ERR_UNSUPPORTED: the folder is another
 * server's. After an error the folder is unchanged. The caller stores a fact before the first log:
 * a folder that has logs but no fact has lost its catalogue. */
enum err store_open(const struct store_options *options, struct store **out, struct diag *diag);
/* Refuses appends from now on, commits all queued ones, and makes checkpoints for at most 5 s: the
 * journal keeps the rest. Then calls done on core 0. */
void store_drain(struct store *store, void (*done)(void *arg), void *arg);
/* Call after the reactor has stopped. Without a drain the next start recovers as after a crash. */
void store_close(struct store *store);

/* --- Catalogue: small durable facts of the broker, by key. On core 0. --- */
/* Stores a fact; a null value deletes it. done is called on core 0 when the change is durable, in
 * the order of the calls. Exception: without memory for the fact, done(ERR_NO_MEMORY) comes inside
 * this call. */
void store_fact_put(struct store *store, struct slice key, struct slice value, store_done_fn done,
                    void *arg);
/* Calls fn for every fact, in no order. Call between store_open() and the first store_fact_put().
 */
typedef void (*store_fact_fn)(void *arg, struct slice key, struct slice value);
void store_fact_each(struct store *store, store_fact_fn fn, void *arg);

/* --- Logs (log/store_log.h) --- */
/* Call after the store_log_new() of every log that has a topic. Logs that only the catalogue knows
 * were being deleted: their deletion ends now. Folders that the catalogue does not know stay, with
 * a warning. */
void store_logs_claimed(struct store *store);
/* Registers gather on core; struct store_gather says when it runs. */
void store_gather(struct store *store, struct core *core, struct store_gather *gather);

/* --- A backup: the whole store at one moment, while the server runs (backup.c). On core 0. --- */
struct store_backup_file {
    uint64_t size; /* bytes of the file that belong to the backup */
    char path[64]; /* in the data folder */
};
struct store_backup {
    const char *folder;                    /* empty folder in the data folder, for hard links */
    const struct store_backup_file *files; /* besides all files in the folders of logs */
    size_t file_count;
    struct slice logs; /* names of the folders below logs/, each with a NUL behind it */
};
/* backup: valid during the call; NULL after an error. */
typedef void (*store_backup_fn)(void *arg, enum err err, const struct store_backup *backup);
/* Begins a backup of all records acknowledged so far. When done is called the caller makes a hard
 * link to every file, then calls store_backup_release(), and reads the links for as long as it
 * needs. ERR_BUSY: a backup is under way. ERR_CLOSED. */
enum err store_backup_start(struct store *store, store_backup_fn done, void *arg);
/* All files have links. Before this call the store removes no file, and the disk fills. */
void store_backup_release(struct store *store);
/* Ends the backup at any time after its start: done is not called any more, and the links are
 * removed. */
void store_backup_end(struct store *store);

/* Adds the times that journal groups of all cores took to become durable, in ns. Any core. */
void store_commit_times(const struct store *store, struct histogram *into);
/* True when the disk has no space for appends, or for a journal that must grow. Any core. */
bool store_lacks_space(const struct store *store);
/* Returns the seconds for which a write has been waiting for the disk, or 0 while that is less
 * than STORE_STALL_S. Any core. */
#define STORE_STALL_S 5
uint32_t store_stalled_s(const struct store *store);
/* True while appends are refused for lack of space. Any core. */
bool store_is_full(const struct store *store);
