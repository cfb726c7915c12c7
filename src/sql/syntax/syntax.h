// The statements that define continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

enum syntax_limit {
    SYNTAX_SIZE_MAX = 1 << 20, /* bytes of one statement */
    SYNTAX_COLUMNS_MAX = 1900, /* of a source */
    SYNTAX_PARALLELISM_MAX = 256,
    SYNTAX_SNAPSHOTS_MAX = 1000, /* that an Iceberg table keeps */
};
#define SYNTAX_DURATION_MS_MAX (INT64_C(1) << 50)

/* The class of an error in a statement, for the protocols that report one. */
enum syntax_fault {
    SYNTAX_FAULT_OTHER,
    SYNTAX_FAULT_GRAMMAR, /* need not be set for an error that has a position */
    SYNTAX_FAULT_NO_TABLE,
    SYNTAX_FAULT_NO_COLUMN,
    SYNTAX_FAULT_NO_FUNCTION,
    SYNTAX_FAULT_NO_PARAMETER,
    SYNTAX_FAULT_NO_OBJECT, /* a type or a time zone */
    SYNTAX_FAULT_AMBIGUOUS,
    SYNTAX_FAULT_EXISTS,
    SYNTAX_FAULT_READ_ONLY,
    SYNTAX_FAULT_OVERFLOW,
    SYNTAX_FAULT_ZERO_DIVISOR,
};

struct syntax_error {
    struct diag diag;
    size_t offset; /* in the statement's text; SIZE_MAX if unknown */
    enum syntax_fault fault;
};

enum syntax_verb {
    SYNTAX_QUERY,
    SYNTAX_CREATE,
    SYNTAX_DROP,
    SYNTAX_PAUSE,
    SYNTAX_RESUME,
    SYNTAX_RENAME,
    SYNTAX_REFRESH,
};
/* SYNTAX_VIEW is a materialized view. A plain view is only a stored SELECT; see views.h. */
enum syntax_object { SYNTAX_SOURCE, SYNTAX_VIEW, SYNTAX_SINK, SYNTAX_PLAIN_VIEW, SYNTAX_FUNCTION };
enum syntax_emit {
    SYNTAX_EMIT_DEFAULT,
    SYNTAX_EMIT_CHANGES,
    SYNTAX_EMIT_FINAL,
    SYNTAX_EMIT_IMMEDIATE
};
enum syntax_on_error { SYNTAX_DEAD_LETTER, SYNTAX_SKIP, SYNTAX_PAUSE_ON_ERROR };
/* It decides the forms that are valid in both systems but differ in meaning. */
enum syntax_dialect { SYNTAX_SQLITE, SYNTAX_POSTGRES };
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
    SYNTAX_DECIMAL,   /* a blob; see sql/function/decimal.h */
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

/* How a field of a record encodes its value. */
enum syntax_format {
    SYNTAX_FORMAT_DEFAULT,
    SYNTAX_FORMAT_ISO, /* also JSON: Connect's schema converts the elements of an array */
    SYNTAX_FORMAT_SECONDS,
    SYNTAX_FORMAT_MILLIS,
    SYNTAX_FORMAT_MICROS,
    SYNTAX_FORMAT_NANOS,
    SYNTAX_FORMAT_BASE64, /* also DECIMAL: the unscaled value in two's complement, big-endian */
    SYNTAX_FORMAT_HEX,
    SYNTAX_FORMAT_TEXT_KEY, /* the option key_format, for the field of the primary key */
    SYNTAX_FORMAT_BINARY_KEY,
};
/* With an envelope, a record replaces or deletes the row of its key. */
enum syntax_envelope { SYNTAX_ENVELOPE_NONE, SYNTAX_ENVELOPE_UPSERT, SYNTAX_ENVELOPE_DEBEZIUM };
enum syntax_encoding { SYNTAX_ENCODING_JSON, SYNTAX_ENCODING_AVRO, SYNTAX_ENCODING_PROTOBUF };
enum syntax_connector {
    SYNTAX_CONNECTOR_NONE,
    SYNTAX_CONNECTOR_ICEBERG,
    SYNTAX_CONNECTOR_HTTP,
    SYNTAX_CONNECTOR_POSTGRES,
    SYNTAX_CONNECTOR_MQTT,
};
enum syntax_partition { SYNTAX_UNPARTITIONED, SYNTAX_BY_HOUR, SYNTAX_BY_DAY, SYNTAX_BY_MONTH };

/* The options of WITH, with the defaults filled in. */
struct syntax_options {
    enum syntax_start start;
    bool has_start;   /* the statement names it */
    int64_t start_ms; /* for SYNTAX_AT_TIME */
    int64_t idle_ms;  /* 0: partitions never become idle */
    int64_t ttl_ms;   /* 0: keys are kept forever */
    int64_t commit_ms;
    bool advances_when_idle; /* the clock moves the watermark while all partitions are idle */
    bool has_on_idle;
    enum syntax_on_error on_error;
    uint32_t parallelism;
    struct slice time_zone;        /* null: UTC */
    enum syntax_envelope envelope; /* a source with a primary key always has one */
    enum syntax_format key_format;
    struct slice placeholder; /* the option unavailable_value, or null */
    enum syntax_dialect dialect;
    bool has_dialect;
    /* No option sets it. The reader of a source wants query_field.is_strict. */
    bool has_strict_types;
    enum syntax_encoding encoding; /* the option format */
    struct slice subject;          /* of the schema to write with; null: derive a schema */
    int32_t version;               /* of the subject; 0: the latest */
    bool typed_output;             /* also set by an encoding other than JSON, and by a connector */
    bool rebuild;
    bool keeps_old_rows;
    enum syntax_connector connector;
    struct slice endpoint; /* of PostgreSQL; followed by a NUL */
    bool has_on_delete;
    bool deletes_rows; /* on_delete is 'delete', and not 'clear' */
    bool has_on_conflict;
    bool rejects_conflicts;  /* on_conflict is 'reject', and not 'wait' */
    uint32_t batch_count;    /* the option batch: rows in a request; 0 sends each row alone */
    uint32_t snapshot_count; /* the option snapshots; 0 without an Iceberg table */
    bool is_unencrypted;
    bool has_adopt;
    bool adopts;
    enum syntax_partition partition_by;
    struct slice partition_column;
    int64_t retention_ms; /* 0: partitions are kept forever */
};

struct syntax_column {
    struct slice name;
    struct syntax_data_type type;
    enum syntax_format format;
    struct slice json_type; /* of JSON: its text, such as ARRAY<INT>; otherwise null */
    struct slice computed;  /* the expression after AS, as part of the statement's text, or null */
    size_t offset;          /* of the name */
};

/* Names are unquoted and end with a NUL byte beyond their size. All slices are in the arena. */
struct syntax_statement {
    enum syntax_verb verb;
    enum syntax_object object;
    bool is_explain; /* EXPLAIN CREATE */
    bool or_replace;
    bool if_not_exists;
    bool if_exists;
    bool cascades;
    struct slice text; /* the whole statement */
    struct slice name;
    size_t name_offset, name_end; /* with its schema */
    size_t options_offset;        /* of the first option, or where WITH would be */
    size_t misread_offset;        /* of an interval outside the SELECT that CREATE refuses, or 0 */
    bool has_options;
    /* Views and sinks */
    struct slice target; /* a view's target is its name, and that of RENAME the new name */
    size_t target_offset;
    struct syntax_options options;
    struct slice select; /* part of text, without EMIT */
    enum syntax_emit emit;
    struct slice column_names; /* of a plain view: a part of text such as "(a, b)", or null */
    struct syntax_function *function; /* see function.h; NULL for other objects */
    /* CREATE SOURCE */
    struct syntax_column *columns;
    size_t column_count;
    struct slice time_column; /* null without WATERMARK */
    int64_t delay_ms;
    struct slice *key; /* the names in PRIMARY KEY; none for PRIMARY KEY (_key) */
    size_t key_count;
    bool is_extended;  /* see syntax_is_extended() */
    bool is_after_0_6; /* version 0.6 cannot parse it */
};

static inline bool syntax_is_continuous(const struct syntax_statement *statement)
{
    return statement->object == SYNTAX_VIEW || statement->object == SYNTAX_SINK;
}

/* Returns true if the text begins with CREATE, ALTER, REFRESH, DROP or EXPLAIN CREATE. It
 * allocates nothing and reads only these words. */
bool syntax_is_definition(struct slice text);
/* Returns true if a plan of version 1 cannot have the statement. Its SELECT is not examined,
 * except for the EMIT clause. */
bool syntax_is_extended(const struct syntax_statement *statement);
/* Parses one statement, which may end with a semicolon. Any text that is not a definition gets the
 * verb SYNTAX_QUERY and is not checked. The SELECT of a definition is checked by the planner.
 * Errors: ERR_INVALID and ERR_NO_MEMORY, both described in error. */
enum err syntax_parse(struct arena *arena, struct slice text, struct syntax_statement *out,
                      struct syntax_error *error);

/* Reads the name of a dialect in any case. */
NODISCARD bool syntax_dialect_parse(struct slice name, enum syntax_dialect *out);
const char *syntax_dialect_name(enum syntax_dialect dialect);
/* Gives a parsed CREATE the option dialect, in its text too, unless it names one or would mean the
 * same without. The text grows at the former options_offset. Errors: as in syntax_parse(). */
enum err syntax_dialect_apply(struct arena *arena, enum syntax_dialect dialect,
                              struct syntax_statement *statement, struct syntax_error *error);
/* Gives the columns of a source that are declared as timestamptz the microseconds of PostgreSQL,
 * unless they have milliseconds in the source that it replaces, which may be NULL. The errors are
 * those of syntax_parse(). */
enum err syntax_dialect_widen(struct arena *arena, struct syntax_statement *source,
                              const struct syntax_statement *earlier, struct syntax_error *error);
