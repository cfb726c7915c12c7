// Applies a batch of rows to a table exactly once, however often it is attempted.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/database/database.h"
#include "lib/database/entries.h"

struct database_batch {
    struct database_target target; /* its columns are taken from the rows */
    int64_t previous_id;           /* 0 for the first batch of a sink */
    /* Positive. If it is previous_id, there are no rows, and this is a *check*: the transaction
     * only compares the progress, and tries the waiting rows again. */
    int64_t id;
    const struct database_row *rows; /* at most one for each key */
    size_t count;
    bool stops_at_refusal;  /* a row that is refused for good undoes the transaction */
    bool rejects_conflicts; /* no row waits; each refusal is for good */
    bool is_repeated;       /* the database has lost this batch once */
    int64_t reported_id;    /* the last repeated batch whose refused rows the caller has stored */
    uint64_t seed;          /* for hash tables */
};

struct database_outcome {
    int64_t found_id; /* of the progress afterwards, also after ERR_SEQUENCE */
    /* The dead letters of the batch, if found_id is its id. A check has none. */
    const struct database_entry **refused;
    size_t refused_count;
    size_t waiting_count;
    struct slice message; /* why one of these waits, or null if none was tried yet */
    bool has_doomed;      /* the next batch has further dead letters, even if it is empty */
    bool has_moved;       /* trying the waiting rows again at once may store some */
    bool has_new;         /* a row has begun to wait */
};

/* Runs one transaction, and blocks meanwhile. It applies the batch, unless an earlier one has, or
 * too many rows wait. The outcome is in the arena. Errors, described in diag:
 *   ERR_SEQUENCE: the progress has the id of neither this batch nor the previous one.
 *   ERR_NOT_FOUND: the progress is missing, and it is unknown which rows the table has.
 *   ERR_RECORD_INVALID: a row was refused, and the batch has stops_at_refusal.
 *   ERR_UNSUPPORTED: a deletion needs another on_delete.
 *   Any other: the batch should be attempted again, and may have taken effect. */
enum err database_batch_apply(struct database_session *session, const struct database_batch *batch,
                              struct arena *arena, struct database_outcome *out, struct diag *diag);
