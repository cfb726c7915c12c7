// The rows of a sink that are not in its table, as its progress in the database lists them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

struct database_row {
    struct slice key;   /* identifies the row if the target has keys; may be null otherwise */
    struct slice value; /* a JSON object with the target's columns */
    int64_t timestamp_ms;
    bool is_deletion;
};

enum database_entry_state {
    DATABASE_ENTRY_UNTRIED,
    DATABASE_ENTRY_WAITING,  /* was refused for a reason that may pass */
    DATABASE_ENTRY_DOOMED,   /* was refused for good; the next batch reports it */
    DATABASE_ENTRY_REPORTED, /* by the last batch */
    /* The same for a batch that was written again, whose reports the sink may not have stored. */
    DATABASE_ENTRY_REPEATED,
    DATABASE_ENTRY_GONE, /* has been stored or replaced, and is no longer listed */
};

struct database_entry {
    struct database_row row;
    enum database_entry_state state;
    struct slice message; /* of the last refusal, or null */
    size_t index;         /* in the last batch, or SIZE_MAX */
    /* Not stored: the result of the last attempt in this transaction, or ERR_OK. */
    enum err refusal;
};

struct database_entries {
    struct database_entry *list;
    size_t count;
    int64_t streak; /* the number of writes that were refused since the table took one */
};

/* Leaves room for spare_count further entries. An entry that has an index gets no row. Errors:
 * ERR_CORRUPT, ERR_NO_MEMORY. */
enum err database_entries_decode(struct slice json, size_t spare_count, struct arena *arena,
                                 struct database_entries *out);
void database_entries_encode(const struct database_entries *entries, struct text *out);
