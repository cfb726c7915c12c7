// One connection through libpq, whose calls have a time limit and can be cancelled.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <libpq-fe.h>
#include <stdatomic.h>

#include "lib/database/database.h"

// clang-format off
#define DATABASE_LINK_FUNCTIONS(F) \
    F(PQconndefaults) F(PQconninfoFree) F(PQconnectStartParams) F(PQconnectPoll) F(PQfinish) \
    F(PQstatus) F(PQsocket) F(PQerrorMessage) F(PQsetnonblocking) F(PQsetNoticeProcessor) \
    F(PQsendQuery) F(PQsendQueryParams) F(PQputCopyData) F(PQputCopyEnd) F(PQflush) \
    F(PQconsumeInput) F(PQisBusy) F(PQgetResult) F(PQresultStatus) F(PQresultErrorField) \
    F(PQntuples) F(PQgetvalue) F(PQclear)
// clang-format on

/* The server's 63 bytes for a name can grow in UTF-8. */
#define DATABASE_LINK_NAME_SIZE 256

struct database_link_library {
    struct database database;
    struct os *os;
#define FIELD(name) __typeof__(&(name)) name;
    DATABASE_LINK_FUNCTIONS(FIELD)
#undef FIELD
};

struct database_link {
    const struct database_link_library *lib;
    const struct endpoint *endpoint;
    PGconn *conn;     /* NULL while it is not connected */
    PGresult *result; /* of the last statement that has rows, until the next request */
    int poll_fd;
    int event_fd;
    uint64_t deadline_ns;
    _Atomic bool is_cancelled;
    /* Of the last error that the server has reported. A name is empty if the error has none. */
    struct database_link_fault {
        char state[6];
        bool is_indirect; /* it has occurred in a function that did not raise it */
        char column[DATABASE_LINK_NAME_SIZE];
        char constraint[DATABASE_LINK_NAME_SIZE];
    } fault;
};

struct database_link_request {
    const char *sql; /* several statements only without parameters */
    const char *const *parameters;
    size_t parameter_count;
    struct slice copied; /* the input of COPY */
    /* Optional. Gives further input, which is empty at the end. An error abandons the statement. */
    enum err (*copy_more)(void *arg, struct slice *out, struct diag *diag);
    void *arg;
};

/* Fills in the functions. Errors: ERR_UNSUPPORTED, ERR_NO_MEMORY. */
enum err database_link_load(struct database_link_library *lib, struct diag *diag);

/* Returns false if descriptors are short. The link must be deinitialized in either case. */
NODISCARD bool database_link_init(struct database_link *link,
                                  const struct database_link_library *lib);
void database_link_deinit(struct database_link *link);
void database_link_cancel(struct database_link *link); /* on any thread */

enum err database_link_connect(struct database_link *link, const struct endpoint *endpoint,
                               struct diag *diag);
/* The server then rolls back. The link need not be connected. */
void database_link_disconnect(struct database_link *link);
/* Errors: those of database_is_refusal(), ERR_INVALID for a name or a right, and others that may
 * pass. */
enum err database_link_run(struct database_link *link, const struct database_link_request *request,
                           struct diag *diag);
/* The same for a statement that only has parameters. */
enum err database_link_query(struct database_link *link, const char *sql,
                             const char *const *parameters, size_t count, struct diag *diag);
size_t database_link_row_count(const struct database_link *link);
const char *database_link_value(const struct database_link *link, size_t row, int column);
bool database_link_is_true(const struct database_link *link, size_t row, int column);
