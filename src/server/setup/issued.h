// Remembers which producer ids the cluster has issued, in case its metadata returns to a backup.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/setup/founding.h"

struct store;

struct server_issued {
    struct store *store;
    int64_t end;    /* all ids below it may be in use */
    int64_t stored; /* the last value that was given to the store, or 0 if that has failed */
};

/* Reads the stored value. Call before the reactor runs. */
void server_issued_init(struct server_issued *issued, struct store *store);
/* Raises `end` to the highest value in the metadata and in the other nodes' announcements. */
void server_issued_update(struct server_issued *issued, int64_t metadata_end,
                          const struct server_founding_view *view);
/* Begins to store `end` if it has changed. Do not call once the store drains. */
void server_issued_store(struct server_issued *issued);
