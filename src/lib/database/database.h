// Blocking transactions on a table of PostgreSQL, through functions that simulations replace.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/endpoint/endpoint.h"

/* This table has a row for each sink, in the schema of the sink's table. */
#define DATABASE_PROGRESS_TABLE "leat_progress"

/* The type that the query declares for the values of a column. */
struct database_type {
    enum database_kind { DATABASE_ANY, DATABASE_NUMBER, DATABASE_BOOLEAN, DATABASE_TIME } kind;
    int scale; /* the digits after the point or the seconds, or 0 if that is not known */
};

/* The effect of a deletion on the table. */
enum database_on_delete {
    DATABASE_ON_DELETE_SAFE,   /* deletes, but clears if the table has further columns */
    DATABASE_ON_DELETE_DELETE, /* deletes the row, also with the values of further columns */
    DATABASE_ON_DELETE_CLEAR,  /* sets the sink's columns outside the key to NULL or the default */
};

struct database_target {
    const struct endpoint *endpoint;
    const char *table; /* NAME or SCHEMA.NAME, without quotes */
    const char *sink;  /* names the row of the progress */
    enum database_on_delete on_delete;
    /* The columns that every row has, in this order. */
    const struct slice *columns;
    const struct database_type *types; /* one for each column, or NULL */
    size_t column_count;
    /* The columns that identify a row. Without any, rows are only added. */
    const struct slice *keys;
    size_t key_count;
};

struct database_progress {
    int64_t batch;        /* the id of the last batch; 0 before the first */
    struct slice entries; /* JSON with the rows that are not in the table; see entries.c */
    /* Of begin: the sink had no progress, although the table may have rows. */
    bool is_missing;
};

enum database_action {
    DATABASE_WRITE,  /* updates the rows that have these keys, and inserts the others */
    DATABASE_DELETE, /* as the target's on_delete says */
    /* Sets the sink's columns in these rows to NULL, so that the rows can exchange unique values.
     * It is refused if a trigger or a foreign key would act on that. Each row must then be written,
     * or undo must follow. */
    DATABASE_RELEASE,
    /* Writes in one statement, however many rows there are. It is refused unless the table has a
     * deferrable unique constraint, which is checked only at the end of a statement. */
    DATABASE_EXCHANGE,
};

/* The first member of an implementation's state for one connection. */
struct database_session {
    const struct database_session_ops *ops;
};

/* Returns true for the errors of write that concern rows, after which the transaction continues:
 *   ERR_RECORD_INVALID: the table can never store one of them.
 *   ERR_EXISTS: another row has one of their unique values.
 *   ERR_NOT_FOUND: one depends on something else, such as a partition or a row of another table. */
static inline bool database_is_refusal(enum err err)
{
    return err == ERR_RECORD_INVALID || err == ERR_EXISTS || err == ERR_NOT_FOUND;
}

/* Each error ends the transaction, unless it is a refusal of write. ERR_INVALID means that the
 * table or the rights do not fit. All but ERR_NO_MEMORY and ERR_CORRUPT are described in diag. */
struct database_session_ops {
    /* Connects if necessary, finds the table, begins a transaction and locks the sink's progress.
     * The target must outlive the transaction, and the result is valid until the next begin. */
    enum err (*begin)(struct database_session *session, const struct database_target *target,
                      struct database_progress *out, struct diag *diag);
    /* Matches the columns and keys that the target has now with the table. It precedes write. */
    enum err (*describe)(struct database_session *session, struct diag *diag);
    /* Applies all rows or none. Each is a JSON object with the target's columns. Without rows, it
     * only tests the statement. Returns ERR_UNSUPPORTED for a deletion that needs an option. */
    enum err (*write)(struct database_session *session, enum database_action action,
                      const struct slice *rows, size_t count, struct diag *diag);
    /* Takes back the last DATABASE_RELEASE, which has succeeded, and all writes after it. */
    enum err (*undo)(struct database_session *session, struct diag *diag);
    /* Stores the progress and commits. After an error the transaction may still take effect. */
    enum err (*commit)(struct database_session *session, const struct database_progress *progress,
                       struct diag *diag);
    void (*rollback)(struct database_session *session); /* does nothing after the end */
    /* Ends the current and all later calls. Any thread may call it. */
    void (*cancel)(struct database_session *session);
    void (*close)(struct database_session *session);
};

struct database {
    /* Does not connect yet. Returns NULL if memory or descriptors are short. */
    struct database_session *(*open)(struct database *database);
};

struct os;

/* Loads libpq, and removes the variables that it reads from the environment of the process. Call it
 * at the start. Returns ERR_UNSUPPORTED with a message if the library is not installed. */
enum err database_load(struct os *os, struct database **out, struct diag *diag);
/* Call after all its sessions have closed. NULL is allowed. */
void database_unload(struct database *database);
