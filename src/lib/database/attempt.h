// Writes as many entries as the table takes, and finds out why it refuses each of the others.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/database/database.h"
#include "lib/database/entries.h"

struct database_attempt {
    struct database_session *session; /* in a transaction, after describe */
    struct database_entries *entries;
    bool retries; /* also tries the waiting entries, and not only the untried ones */
    struct arena *arena;
    struct diag *diag;
};

/* Sets the state of each stored entry to DATABASE_ENTRY_GONE, and gives each refused one its
 * refusal and its message. After many refusals it leaves the rest as it is. Errors: ERR_NO_MEMORY,
 * and those of the session that are not refusals. */
enum err database_attempt_run(const struct database_attempt *attempt);
