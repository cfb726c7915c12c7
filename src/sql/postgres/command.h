// Splits a text into statements, and parses the statements that a session executes itself.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/syntax/token.h"

/* An error for the client. */
struct postgres_error {
    const char *code; /* the SQLSTATE; NULL if there is no error */
    struct diag message;
    size_t offset;       /* in the statement; SIZE_MAX if unknown */
    const char *routine; /* the function of PostgreSQL by which drivers recognize it, or NULL */
};
/* Sets an error without an offset, and returns false. */
bool postgres_command_fail(struct postgres_error *error, const char *code, const char *format, ...)
    PRINTF_LIKE(3, 4);

enum postgres_verb {
    POSTGRES_EMPTY,
    POSTGRES_QUERY, /* any statement that is none of the following */
    POSTGRES_DEFINE,
    POSTGRES_EXPLAIN, /* of a definition */
    POSTGRES_COPY,
    POSTGRES_DECLARE,
    POSTGRES_FETCH,
    POSTGRES_MOVE,
    POSTGRES_CLOSE,
    POSTGRES_SET,
    POSTGRES_SET_MODES, /* SET TRANSACTION, or SET SESSION CHARACTERISTICS if not is_local */
    POSTGRES_RESET,
    POSTGRES_SHOW,
    POSTGRES_DEALLOCATE,
    POSTGRES_DISCARD,
    POSTGRES_UNLISTEN,
    POSTGRES_BEGIN,
    POSTGRES_SAVEPOINT,
    POSTGRES_RELEASE,
    POSTGRES_COMMIT, /* this and the following are allowed in a failed transaction */
    POSTGRES_ROLLBACK,
    POSTGRES_ROLLBACK_TO,
};

struct postgres_command {
    enum postgres_verb verb;
    const char *tag;    /* of CommandComplete, without a number of rows */
    struct slice query; /* QUERY, COPY and DECLARE; null for other verbs */
    size_t query_offset;
    /* Of a cursor, setting, statement or savepoint, with a NUL after it. Null means ALL. */
    struct slice name;
    /* SET: the value, or null for DEFAULT. BEGIN and SET_MODES: "on" for READ ONLY, "off" for READ
     * WRITE, or null. */
    struct slice value;
    uint64_t count;     /* FETCH and MOVE; UINT64_MAX means ALL */
    int64_t timeout_ms; /* FETCH and MOVE; -1 without one */
    bool is_local;
    bool may_wait;  /* REFRESH: unlike other definitions, it can be cancelled */
    bool is_held;   /* DECLARE ... WITH HOLD */
    bool is_binary; /* DECLARE and COPY */
    bool is_csv;
    bool has_header;
};

/* Like syntax_token_next(), but E'...' and ARRAY[ are tokens of the kind SYNTAX_OTHER. */
struct syntax_token postgres_command_token(struct slice *rest);
/* Takes the next statement that is not empty, without its semicolon. Returns null after the last.
 */
struct slice postgres_command_next(struct slice *rest);
/* Parses one statement, which may be null. The result points into it and into the arena. */
NODISCARD bool postgres_command_parse(struct slice text, struct arena *arena,
                                      struct postgres_command *out, struct postgres_error *error);
