// What a data folder holds at a start, held against what the catalogue knows.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/map.h"
#include "store/store.h"

/* Names alone: no file under logs/ is looked at. */
struct folder_found {
    struct store_log_key *logs; /* that have a folder */
    size_t log_count;
    size_t log_capacity;
    struct map by_key; /* of logs */
    size_t piece_count;
    size_t catalogue_count; /* its files */
    uint64_t format;        /* the version that the folder states; 0: none */
    bool has_journal;
    bool has_tallies; /* it can be known whether the last stop was clean */
    bool is_rebuilt;  /* the catalogue was lost: no coordinator knows of transactions */
    /* An earlier release has run on format 3 and was killed. Its changes of the catalogue have no
     * copy, so the loss of the last ones cannot be detected. */
    bool is_catalogue_unsure;
    enum err err;
};

/* Refuses what belongs to another server, locks the folder, looks what is there, and refuses data
 * without a catalogue. Makes nothing but the folder itself and its lock. With
 * STORE_RECOVER_CATALOGUE it renames a catalogue that is damaged beyond repair. */
NODISCARD enum err folder_open(struct store *store, struct diag *diag);
/* The catalogue is open: does the rest belong to it? Makes the folders that are missing. Logs that
 * lack theirs are damage then. */
NODISCARD enum err folder_check(struct store *store, struct diag *diag);
bool folder_has(const struct folder_found *folder, const struct store_log_key *key);
/* All logs are claimed: ends the deletion of those that have an entry in the catalogue and no topic
 * any more, names those that the catalogue does not know, and forgets what was found. */
void folder_claimed(struct store *store);
void folder_deinit(struct folder_found *folder);
/* The names in any folder become durable. Negative errno. */
NODISCARD int folder_sync(struct os *os, const char *path);
