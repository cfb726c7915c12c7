// The statements that define continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

enum syntax_limit {
    SYNTAX_SIZE_MAX = 1 << 20, /* bytes of one statement */
    SYNTAX_COLUMNS_MAX = 1900, /* of a source */
    SYNTAX_PARALLELISM_MAX = 256,
};
#define SYNTAX_DURATION_MS_MAX (INT64_C(1) << 50)

struct syntax_error {
    struct diag diag;
    size_t offset; /* in the statement's text; SIZE_MAX if unknown */
};

enum syntax_verb { SYNTAX_QUERY, SYNTAX_CREATE, SYNTAX_DROP, SYNTAX_PAUSE, SYNTAX_RESUME };
enum syntax_object { SYNTAX_SOURCE, SYNTAX_VIEW, SYNTAX_SINK };
enum syntax_emit { SYNTAX_EMIT_DEFAULT, SYNTAX_EMIT_CHANGES, SYNTAX_EMIT_FINAL };
enum syntax_on_error { SYNTAX_DEAD_LETTER, SYNTAX_SKIP, SYNTAX_PAUSE_ON_ERROR };
enum syntax_start { SYNTAX_EARLIEST, SYNTAX_LATEST, SYNTAX_AT_TIME };
enum syntax_type {
    SYNTAX_ANY, /* a value has the type that its record gives it */
    SYNTAX_INTEGER,
    SYNTAX_REAL,
    SYNTAX_TEXT,
    SYNTAX_BOOLEAN,
    SYNTAX_JSON,
    SYNTAX_TIMESTAMP, /* an integer of milliseconds or microseconds since 1970 */
    SYNTAX_DATE,      /* an integer of days since 1970 */
    SYNTAX_DECIMAL,   /* a blob; see service/function/decimal.h */
    SYNTAX_BLOB,
    SYNTAX_SPAN, /* an interval: an integer of milliseconds */
};

struct syntax_data_type {
    enum syntax_type kind;
    uint8_t precision; /* TIMESTAMP: 3 or 6; DECIMAL: 1 to 38 */
    uint8_t scale;     /* DECIMAL */
    /* A BOOLEAN or TIMESTAMP that is written as an integer unless the option typed_output is set: a
     * condition, _timestamp, or a bound of a window over integers. */
    bool is_numeric;
};

/* The options of WITH, with the defaults filled in. */
struct syntax_options {
    enum syntax_start start;
    int64_t start_ms; /* for SYNTAX_AT_TIME */
    int64_t idle_ms;  /* 0: partitions never become idle */
    int64_t ttl_ms;   /* 0: keys are kept forever */
    int64_t commit_ms;
    enum syntax_on_error on_error;
    uint32_t parallelism;
};

struct syntax_column {
    struct slice name;
    enum syntax_type type;
};

/* Names are unquoted and end with a NUL byte beyond their size. All slices are in the arena. */
struct syntax_statement {
    enum syntax_verb verb;
    enum syntax_object object;
    bool is_explain; /* EXPLAIN CREATE */
    bool or_replace;
    bool if_not_exists;
    bool if_exists;
    struct slice text; /* the whole statement */
    struct slice name;
    size_t name_offset;
    /* CREATE MATERIALIZED VIEW and CREATE SINK */
    struct slice target; /* a view's target is its name */
    size_t target_offset;
    struct syntax_options options;
    struct slice select; /* part of text, without EMIT */
    enum syntax_emit emit;
    /* CREATE SOURCE */
    struct syntax_column *columns;
    size_t column_count;
    struct slice time_column; /* null without WATERMARK */
    int64_t delay_ms;
};

/* Returns true if the text begins with CREATE, ALTER, DROP or EXPLAIN CREATE. It allocates nothing
 * and reads only these words. */
bool syntax_is_definition(struct slice text);
/* Parses one statement, which may end with a semicolon. Any text that is not a definition gets the
 * verb SYNTAX_QUERY and is not checked. The SELECT of a definition is checked by the planner.
 * Errors: ERR_INVALID and ERR_NO_MEMORY, both described in error. */
NODISCARD enum err syntax_parse(struct arena *arena, struct slice text,
                                struct syntax_statement *out, struct syntax_error *error);
