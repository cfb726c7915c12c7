// Inspects the data directory at startup and compares it with the catalogue.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "store/store.h"

/* Collected from names alone: no file under logs/ is examined. */
struct data_dir_contents {
    struct store_log_key *logs; /* logs that have a directory */
    size_t log_count;
    size_t log_capacity;
    struct map by_key; /* index of logs */
    size_t piece_count;
    size_t catalogue_count; /* catalogue files */
    uint64_t format;        /* format version of the directory; 0 if not stated */
    bool has_journal;
    bool has_manifest; /* a journal manifest shows whether the last stop was clean */
    bool is_rebuilt;   /* the catalogue was lost, so no coordinator knows the transactions */
    /* A release from before format 3 ran on this format 3 directory and was killed. Its catalogue
     * changes have no copy, so the loss of the last ones cannot be detected. */
    bool is_catalogue_unsure;
    enum err err;
};

/* Locks and inspects the data directory. Refuses a directory of another kind of server, and data
 * without a catalogue. Creates only the directory and its lock file. With STORE_RECOVER_CATALOGUE,
 * renames a catalogue that is damaged beyond repair. */
enum err data_dir_open(struct store *store, struct diag *diag);
/* Checks that the directory's contents match the open catalogue, and creates missing
 * subdirectories. A log without its directory is reported as damaged. */
enum err data_dir_check(struct store *store, struct diag *diag);
bool data_dir_has(const struct data_dir_contents *folder, const struct store_log_key *key);
/* Called once all logs are claimed. Finishes deleting the logs that have a catalogue entry but no
 * topic, warns about logs that the catalogue does not know, and frees the listing. */
void data_dir_claimed(struct store *store);
void data_dir_deinit(struct data_dir_contents *folder);
